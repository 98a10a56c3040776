//! Makes one plan of two versions. A service that differs gets a role for each, and one more for the control.

use super::data::{self, Data};
use super::differences::Differences;
use super::{Description, contents, joined};
use anyhow::{Context, Result, ensure};
use judge::change::{Change, Condition, Container, Group, Hook, Kind, Rule, Unit, Update, Version};
use programs::cluster::{self, Form, OBJECTS, Objects, Probe, Setup, Strategy, Workload};
use sim::plan::{NodePlan, Plan};
use std::path::{Path, PathBuf};

/// The keys that say which requests users send.
const REQUESTS: [&str; 2] = ["traffic", "description"];
/// Those, and all others in which the users of two versions may differ.
const USERS: [&str; 8] =
    ["traffic", "description", "prepare", "folder", "published", "user", "password", "http-headers"];
/// The keys of a role that the rehearsal replaces.
const REPLACED: [&str; 8] =
    ["after", "remember-with", "changes", "next", "next-during", "bad-env", "bad-setting", "bad-during"];
/// The longest wait for a liveness probe.
const LIVENESS_SECONDS_MAX: u64 = 1800;

/// `old`, with other names for the secrets that have another value in `new`.
pub fn with_own_secrets(mut old: Plan, new: &Plan) -> Plan {
    for (name, mut secret) in old.secrets.clone() {
        if new.secrets.get(&name).is_some_and(|other| other.value != secret.value) {
            secret.variable = secret.variable.or(Some(name.clone())).filter(|_| secret.file.is_none());
            old.secrets.remove(&name);
            old.secrets.insert(format!("{name}~old"), secret);
            let within = old.secrets.values_mut().flat_map(|secret| secret.with.values_mut());
            for text in old.settings.values_mut().chain(within) {
                for end in ['}', '|', '#'] {
                    *text =
                        text.replace(&format!("{{secret:{name}{end}"), &format!("{{secret:{name}~old{end}"));
                }
            }
        }
    }
    old
}

/// `old`, with the requests of `new`.
pub fn with_users_of(old: Plan, new: &Plan) -> Plan {
    let mut old = with_own_secrets(old, new);
    old.secrets.extend(new.secrets.clone());
    for key in USERS.map(|key| format!("workload.{key}")) {
        match new.settings.get(&key) {
            Some(value) => old.settings.insert(key, value.clone()),
            None => old.settings.remove(&key),
        };
    }
    old
}

/// The plan of all versions. It gives the units of `change` their groups.
pub(super) fn plan(
    [old, new]: [&Description; 2],
    change: &mut Change,
    all: &[Differences],
    skipped: &[PathBuf],
) -> Result<Plan> {
    let is_cut_off =
        change.objections.iter().any(|one| one.rule == Rule::NoWay && one.condition == Condition::Always);
    let mut merged =
        Merged { is_cut_off, plan: new.plan.clone(), objects: Objects::default(), versions: [old, new] };
    let is_of_unit = |role: &str| {
        new.units().contains(&role) || new.objects.as_ref().is_some_and(|all| all.workload_of(role).is_some())
    };
    merged.plan.nodes.retain(|node| !is_of_unit(&node.role));
    merged.plan.settings.retain(|name, _| name.rsplit_once('.').is_none_or(|(role, _)| !is_of_unit(role)));
    merged.plan.secrets = old.plan.secrets.clone().into_iter().chain(new.plan.secrets.clone()).collect();
    let is_outside = |version: &Description, role: &str| version.key(role, crate::outside::KEY) == "true";
    if let Some(node) =
        old.plan.nodes.iter().find(|node| is_outside(old, &node.role) && !is_outside(new, &node.role))
    {
        merged.add_role(old, &node.role, &node.role, 1);
    }
    for (unit, own) in change.units.iter_mut().zip(all) {
        let [is_old, is_new] = [old, new].map(|version| !version.roles(&unit.name).is_empty());
        let is_new = is_new && unit.hook != Some(Hook::Rollback);
        let versions = [(Version::Old, is_old), (Version::New, is_new), (Version::Control, is_old && is_new)];
        for (version, _) in versions.into_iter().filter(|(_, exists)| *exists) {
            let same = unit.groups.get(&Version::Old).filter(|_| own.words.is_empty()).cloned();
            let group = same.map_or_else(|| merged.add_group(unit, version, own), Ok)?;
            unit.groups.insert(version, group);
        }
    }
    let has_entrance = |version| {
        change.units.iter().any(|unit| unit.groups.get(&version).is_some_and(|one| one.is_entrance))
    };
    ensure!(
        has_entrance(Version::Old) && (has_entrance(Version::New) || is_cut_off),
        "no service gets HTTP requests from clients: name one in `target`, and its `port`"
    );
    merged.add_users(change, skipped);
    if new.objects.is_some() {
        merged.plan.settings.insert(Setup::setting(OBJECTS), merged.objects.json());
        merged
            .plan
            .settings
            .retain(|name, _| ![cluster::ACTIONS, cluster::PACKED].map(Setup::setting).contains(name));
    }
    merged.plan.nodes.sort_by_key(NodePlan::is_client);
    Ok(merged.plan)
}

struct Merged<'a> {
    plan: Plan,
    objects: Objects,
    /// Whether users can't reach the new version, so that its target is a poor guess.
    is_cut_off: bool,
    versions: [&'a Description; 2],
}

/// Whether a version names its requests. The old one doesn't in the pull request that adopts hogwash.
fn has_requests(version: &Description) -> bool {
    REQUESTS.iter().any(|key| !version.key("workload", key).is_empty())
}

impl Merged<'_> {
    fn add_role(&mut self, from: &Description, name: &str, role: &str, count: u32) {
        let nodes = from.plan.nodes.iter().filter(|node| node.role == name).cycle();
        let node = |(number, node): (u32, &NodePlan)| NodePlan {
            name: format!("{role}-{number}"),
            role: role.to_owned(),
            ..node.clone()
        };
        self.plan.nodes.extend((1..=count).zip(nodes).map(node));
        for key in from.keys(name).filter(|key| !REPLACED.contains(key)) {
            self.set(role, key, from.key(name, key).replace("{node}", &format!("{name}-{{number}}")));
        }
    }

    fn set(&mut self, role: &str, key: &str, value: String) {
        self.plan.settings.insert(format!("{role}.{key}"), value);
    }

    fn add_group(&mut self, unit: &Unit, version: Version, own: &Differences) -> Result<Group> {
        let ([old, new], name) = (self.versions, unit.name.as_str());
        let from = if version == Version::New { new } else { old };
        let suffix = match version {
            Version::New if unit.is_in(Version::Old) => "_new",
            Version::Control => "_copy",
            Version::Old | Version::New => "",
        };
        let (replicas, mut containers) = (from.replicas(name).max(1), Vec::new());
        for name in from.roles(name) {
            let role = format!("{name}{suffix}");
            ensure!(
                self.plan.nodes.iter().all(|node| node.role != role),
                "a service is called `{role}`, which a rehearsal needs: rename it"
            );
            // Two replicas of a new version may migrate at once.
            self.add_role(
                from,
                name,
                &role,
                replicas.max(if version == Version::New && !unit.is_stateful { 2 } else { 1 }),
            );
            if unit.kind != Kind::Store || version != Version::Old {
                self.set(&role, "remember", false.to_string());
            }
            containers.push(self.add_container(unit, version, [name, &role], own));
        }
        from.workload(name).into_iter().for_each(|workload| self.add_workload(from, workload, suffix));
        let users = if self.is_cut_off {
            old
        } else if has_requests(from) || new.key("workload", "target") == from.key("workload", "target") {
            from
        } else {
            new
        };
        let target = users.key("workload", "target").split([',', ' ']).next().unwrap_or_default();
        let (target, port) = target.split_once(':').unwrap_or((target, users.key("workload", "port")));
        let is_entrance = target == name || target.is_empty() && users.units().first() == Some(&name);
        let of_service = || from.objects.as_ref()?.port_of(name).filter(|_| unit.kind != Kind::Job);
        let known = || from.key(name, "ready").parse().ok().filter(|port| *port != 0).or_else(of_service);
        let port = if is_entrance {
            Some(port.parse().ok().or_else(known).context("the `target` needs a `port`")?)
        } else {
            known()
        };
        let unready_seconds = from.workload(name).map_or(0, Workload::unready_seconds);
        Ok(Group {
            role: format!("{name}{suffix}"),
            containers,
            replicas,
            port,
            is_entrance,
            unready_seconds,
            liveness_seconds: from.workload(name).map_or(0, liveness_seconds),
        })
    }

    /// Gives the container `name`, which runs as `role` in `version`, its volumes and its health check.
    fn add_container(
        &mut self,
        unit: &Unit,
        version: Version,
        [name, role]: [&str; 2],
        own: &Differences,
    ) -> Container {
        let versions @ [old, new] = self.versions;
        let is_new = version == Version::New;
        let data = Data::of(versions, name);
        if unit.kind != Kind::Store {
            self.set(
                role,
                "shared",
                joined(&if is_new { data.new_volumes() } else { data::volumes(old, name) }),
            );
        }
        let checks =
            versions.map(|version| version.declared.service(name).and_then(|one| one.health.as_ref()));
        let is_checked = unit.is_rolling() || is_new && checks[0] != checks[1];
        if let Some(check) = checks[usize::from(is_new)].filter(|_| is_checked) {
            let mask = sim::secrets::Mask::of(&versions[usize::from(is_new)].plan.secrets);
            self.set(role, "health", mask.conceal(check).into_owned());
        }
        let is_pushed = |path: &&String| match updating(new, name, path) {
            // The old pods of a rolling update get the new files too.
            config @ Some(_) if unit.is_rolling() => config == updating(old, name, path),
            config => unit.update == Update::Push && (config.is_some() || new.objects.is_none()),
        };
        let pushed = own.files.get(name).into_iter().flatten().filter(is_pushed).cloned().collect();
        let is_replaced = match new.objects {
            Some(_) => super::platform::has_other_template(versions, &unit.name),
            None => unit.update != Update::Push,
        };
        let (kept, moved) = data.inheritance(version, is_replaced);
        Container { role: role.to_owned(), name: name.to_owned(), kept, moved, pushed }
    }

    /// The rehearsal itself scales it, and places its pods anywhere.
    fn add_workload(&mut self, from: &Description, workload: &Workload, suffix: &str) {
        let (name, mut own) = (&workload.role, workload.clone());
        own.containers.iter_mut().for_each(|container| container.role += suffix);
        own.role += suffix;
        own.kind = if own.kind == cluster::Kind::DaemonSet { cluster::Kind::Deployment } else { own.kind };
        (own.form, own.strategy, own.job.completions) = (Form::Usual, Strategy::Recreate, 1);
        (
            own.replicas,
            own.autoscaler,
            own.steps,
            own.affinities,
            own.spreads,
            own.cpu_millis,
            own.memory_bytes,
            own.checks_data,
        ) = Default::default();
        for service in from.objects.iter().flat_map(|objects| &objects.services) {
            let all = &mut self.objects.services;
            let at = all
                .iter()
                .position(|one| (&one.name, &one.namespace) == (&service.name, &service.namespace))
                .unwrap_or_else(|| {
                    all.push(cluster::Service { roles: Vec::new(), ports: Vec::new(), ..service.clone() });
                    all.len() - 1
                });
            let merged = &mut all[at];
            merged.roles.extend(service.roles.contains(name).then(|| own.role.clone()));
            for port in &service.ports {
                if merged.ports.iter().all(|known| known.port != port.port) {
                    merged.ports.push(cluster::ServicePort { port: port.port, ..Default::default() });
                }
                for known in merged.ports.iter_mut().filter(|known| known.port == port.port) {
                    known.targets.extend(port.targets.get(name).map(|target| (own.role.clone(), *target)));
                }
            }
        }
        self.objects.workloads.push(own);
    }

    /// Clients don't upgrade with the servers, so the plan's are the old ones.
    fn add_users(&mut self, change: &mut Change, skipped: &[PathBuf]) {
        let versions @ [old, new] = self.versions;
        for key in ["beside", "cache-urls"] {
            self.set("workload", key, old.key("workload", key).to_owned());
        }
        if !has_requests(old) {
            return;
        }
        for key in USERS.into_iter().filter(|key| old.key("workload", key) != new.key("workload", key)) {
            self.set("workload", key, old.key("workload", key).to_owned());
            change.new_users.insert(format!("workload.{key}"), new.key("workload", key).to_owned());
        }
        let [before, after] = versions.map(|version| {
            let folder = Path::new(version.key("workload", "folder"));
            let named = version.words("workload", "traffic").into_iter().map(|word| folder.join(word));
            let described = version.key("workload", "description").lines().map(PathBuf::from);
            Vec::from_iter(
                named
                    .chain(described)
                    .chain(judge::recording_files(&version.plan))
                    .filter(|path| path.exists()),
            )
        });
        let differ =
            |(one, other): (&PathBuf, &PathBuf)| !contents::differing([one, other], skipped).is_empty();
        let has_other_files = before.len() != after.len() || before.iter().zip(&after).any(differ);
        change.has_new_requests = has_requests(new)
            && (has_other_files || old.clear("workload", "traffic") != new.clear("workload", "traffic"));
    }
}

/// The ConfigMap or Secret whose changes a running container of `role` sees in its file `path`.
/// Kubernetes doesn't update one that is mounted by `subPath`.
fn updating<'a>(version: &'a Description, role: &str, path: &String) -> Option<&'a str> {
    let containers = &version.objects.as_ref()?.workload_of(role)?.containers;
    let uses = &containers.iter().find(|container| container.role == role)?.uses;
    Some(&uses.iter().find(|used| used.files.contains(path))?.config)
}

/// How long a pod of `workload` can run until a liveness probe that never passes has ended it.
fn liveness_seconds(workload: &Workload) -> u64 {
    let seconds = |probe: &Probe| {
        let tries =
            u64::from(probe.period_seconds.max(probe.timeout_seconds)) * (u64::from(probe.failures) + 1);
        u64::from(probe.delay_seconds) + tries + u64::from(workload.grace_seconds)
    };
    let probes = workload.containers.iter().filter_map(|container| container.liveness.as_ref());
    probes.filter(|_| !workload.kind.ends()).map(seconds).max().unwrap_or(0).min(LIVENESS_SECONDS_MAX)
}
