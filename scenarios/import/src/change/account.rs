//! Accounts for each field in which two versions of a compose file or manifests differ, whatever else has changed.
//!
//! Another spelling of the same meaning is no difference: a command written as a list, `1Gi` for `1024Mi`, or a default that is
//! written out. A setting that a new service copies from the existing services, such as their `nodeSelector`, is no difference
//! either.

use super::Description;
use crate::fields::{self, Effect, Fields};
use crate::model::Document;
use crate::notes::some_of;
use crate::{compose, kubernetes};
use programs::cluster::{self, StandIn};
use std::collections::BTreeSet;

/// Sentences about the fields that don't show in the plans. They have no values, which may be secrets.
#[derive(Default)]
pub(super) struct Account {
    pub(super) judged: Vec<String>,
    pub(super) inert: Vec<String>,
    pub(super) unapplied: Vec<String>,
}

/// Each document in both versions.
fn pairs([old, new]: [&Description; 2]) -> Vec<[Option<&Document>; 2]> {
    let mut all = Vec::from_iter(new.declared.documents.iter().map(|document| [None, Some(document)]));
    for document in &old.declared.documents {
        let namespace = |one: &Document| one.value["metadata"]["namespace"].clone();
        let open = all.iter_mut().filter(|[earlier, next]| {
            earlier.is_none() && next.is_some_and(|next| next.title == document.title)
        });
        match open.min_by_key(|[_, next]| next.map(namespace) != Some(namespace(document))) {
            Some(pair) => pair[0] = Some(document),
            None => all.push([Some(document), None]),
        }
    }
    all
}

impl Description {
    pub(super) fn fields(&self, document: Option<&Document>) -> Fields {
        match document {
            None => Fields::new(),
            Some(document) if self.objects.is_some() => kubernetes::meaning::fields(&document.value),
            Some(document) => compose::meaning::fields(&document.value, &self.declared.folder()),
        }
    }

    /// `path` in `document`, without what tells one service or container from another.
    fn general(&self, document: &Document, path: &[&str]) -> String {
        match document.value["kind"].as_str().filter(|_| self.objects.is_some()) {
            Some(kind) => kubernetes::meaning::scoped(kind, path).join("."),
            None => path.join("."),
        }
    }

    /// The [general](Self::general) fields of all its services, with their values.
    fn habits(&self) -> BTreeSet<(String, String)> {
        let services = self.declared.documents.iter().filter(|document| document.role.is_some());
        let of = |document| {
            self.fields(Some(document))
                .into_iter()
                .map(move |(path, value)| (self.general(document, &fields::keys(&path)), value))
        };
        services.flat_map(of).collect()
    }

    fn runs(&self, role: &str) -> bool {
        self.units().contains(&role) && self.key(role, cluster::STAND_IN) != StandIn::Always.word()
    }

    /// Whether a program that runs uses the ConfigMap or Secret `document`.
    fn uses(&self, document: &Document) -> bool {
        let Some(objects) = &self.objects else { return false };
        let running = objects.workloads.iter().filter(|workload| self.runs(&workload.role));
        let mut used =
            running.flat_map(|workload| &workload.containers).flat_map(|container| &container.uses);
        let id = document.title.to_lowercase();
        let namespace = document.value["metadata"]["namespace"].as_str().unwrap_or("default");
        used.any(|used| used.config == id || used.config == format!("{id}.{namespace}"))
    }

    /// The effect of the field at `path` of its `document`, which is `other` in the other version.
    fn effect(&self, document: &Document, other: Option<&Document>, path: &[&str], value: &str) -> Effect {
        let role = document.role.as_deref();
        if self.objects.is_none() {
            let is_added = matches!(path, [kind, name, ..] if other.is_some_and(|other| other.value[kind].get(name).is_none()));
            return match role.map(|role| self.declared.service(role)) {
                None => compose::meaning::effect_in_project(path, is_added),
                Some(Some(service)) => compose::meaning::effect(path, service, &document.value),
                Some(None) => {
                    match compose::meaning::effect(path, &crate::service::Service::default(), &document.value)
                    {
                        Effect::Inert => Effect::Inert,
                        _ => Effect::Unknown,
                    }
                }
            };
        }
        let kind = document.value["kind"].as_str().unwrap_or_default();
        let effect = kubernetes::meaning::effect(kind, path, value, other.is_none());
        let is_lost = match role {
            Some(role) => !self.runs(role) || !self.has_field(role, kind, path),
            // A program that doesn't run here may read it, also through the API.
            None if ["data", "stringData"].contains(&path[0]) => other.is_some() && !self.uses(document),
            None => false,
        };
        if is_lost && effect != Effect::Inert { Effect::Unknown } else { effect }
    }

    /// Whether the container with the field at `path` runs, and with that field. Those of a pod are its main container's.
    fn has_field(&self, role: &str, kind: &str, path: &[&str]) -> bool {
        let name = kubernetes::meaning::container_of(kind, path);
        let mut containers = self.workload(role).into_iter().flat_map(|workload| &workload.containers);
        containers.find(|one| name.map_or(one.role == role, |name| one.name == name)).is_some_and(
            |container| {
                let service = self.declared.service(&container.role);
                service
                    .is_some_and(|service| !kubernetes::meaning::is_left_out(kind, path, container, service))
            },
        )
    }
}

pub(super) fn of(versions: [&Description; 2]) -> Account {
    let mut account = Account::default();
    let habits = versions[0].habits();
    for pair in pairs(versions) {
        let mut both = [0, 1].map(|at| versions[at].fields(pair[at]));
        let latest = usize::from(pair[1].is_some());
        let Some(document @ Document { title, role, .. }) = pair[latest] else { continue };
        let runs = role.as_ref().map(|role| versions.iter().any(|version| version.runs(role)));
        let is_tool = |at: usize| {
            pair[at].is_none() || role.as_ref().is_some_and(|role| versions[at].declared.is_tool(role))
        };
        // The fields of a service that is removed go with it.
        if is_tool(0) && is_tool(1) || runs == Some(true) && pair[1].is_none() {
            continue;
        }
        if runs == Some(true) && pair[0].is_none() {
            // What an added service takes over from the others, such as their `nodeSelector`, is nothing new.
            both[1].retain(|path, value| {
                !habits.contains(&(versions[1].general(document, &fields::keys(path)), value.clone()))
            });
        }
        let effect = |path: &[&str]| {
            let key = Vec::from_iter(path.iter().map(|key| (*key).to_owned()));
            [1, 0]
                .into_iter()
                .find_map(|at| Some(versions[at].effect(pair[at]?, pair[1 - at], path, both[at].get(&key)?)))
        };
        let effects =
            Vec::from_iter(fields::differing(&both).iter().map(|path| (effect(path), path.join("."))));
        let names = |wanted| {
            let own = Vec::from_iter(
                effects.iter().filter(|(effect, _)| *effect == Some(wanted)).map(|(_, name)| name.clone()),
            );
            (!own.is_empty()).then(|| some_of(&own))
        };
        let whole = pair.iter().position(Option::is_none).map(|at| ["is added", "is removed"][at]);
        let is_all = |wanted| {
            whole.is_some()
                && effects.iter().all(|(effect, _)| [Some(wanted), Some(Effect::Inert)].contains(effect))
        };
        account.unapplied.extend(names(Effect::Unknown).map(|names| match runs {
            Some(false) => format!("{title}: its program doesn't run in a rehearsal"),
            _ if is_all(Effect::Unknown) => format!("{title}: it has no effect in a rehearsal"),
            _ => format!("{names} of {title}: that has no effect in a rehearsal"),
        }));
        if whole.is_none() || role.is_none() {
            account
                .judged
                .extend(names(Effect::Judged).map(|names| format!("{title}: {}", whole.unwrap_or(&names))));
        }
        match names(Effect::Inert) {
            Some(_) if is_all(Effect::Inert) => account.inert.push(title.clone()),
            Some(names) if whole.is_none() => account.inert.push(format!("{names} of {title}")),
            _ => {}
        }
    }
    for service in &versions[1].declared.services {
        let earlier = versions[0].declared.service(&service.role()).and_then(|earlier| earlier.fallback);
        account.unapplied.extend(service.fallback.filter(|_| earlier.is_none()).map(|variable| {
            format!("the variables of {}: its image would refuse them at a first start, so it gets `{variable}` here", service.name)
        }));
    }
    account
}
