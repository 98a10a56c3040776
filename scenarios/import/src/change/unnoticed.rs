//! The differences that a rollout of members applies, or seems to, and that none of its steps could notice.

use super::differences::{assignments, unequal};
use super::{Description, limits};
use crate::model::Restart;
use crate::service::Service;
use sim::secrets::Mask;

/// One such difference.
#[non_exhaustive]
pub struct Unnoticed {
    /// The role, and the name of its setting.
    pub subject: String,
    /// Why no step could notice it, as a sentence.
    pub why: String,
    /// What tells it from other changes of that setting. It has no secrets.
    pub values: String,
}

/// Those of `role`.
pub(super) fn of(versions: [&Description; 2], role: &str) -> Vec<Unnoticed> {
    let [Some(old), Some(new)] = versions.map(|version| version.declared.service(role)) else {
        return Vec::new();
    };
    let mut all = variables(versions, [old, new], role);
    all.extend(settings(versions, [old, new], role));
    let policies = [old, new].map(|service| service.deployment.rules.restart);
    if policies[0] != policies[1] && policies[1] != Restart::Always {
        let why = format!("no step makes {role} end by itself, which its new `restart` is about");
        all.push(Unnoticed { subject: format!("{role} restart"), why, values: format!("{policies:?}") });
    }
    let [before, after] = versions.map(|version| {
        let document = version.declared.documents.iter().find(|one| one.role.as_deref() == Some(role));
        let ports = version.fields(document).into_keys().filter(|path| path.len() == 2 && path[0] == "ports");
        Vec::from_iter(ports.map(|path| path[1].clone()))
    });
    all.extend(before.into_iter().filter(|port| !after.contains(port)).map(|port| Unnoticed {
        subject: format!("{role} ports"),
        why: format!("no client here comes through the port `{port}`, which {role} no longer publishes"),
        values: port,
    }));
    all
}

/// The changed settings of a known server that hogwash overrides, or that matter only beyond the load of a rollout.
fn settings(versions: [&Description; 2], services: [&Service; 2], role: &str) -> Vec<Unnoticed> {
    let [Some(old), Some(new)] = services.map(|service| service.instance().filter(|_| service.runs_server()))
    else {
        return Vec::new();
    };
    let told = [(versions[0], &old), (versions[1], &new)].map(|(version, instance)| {
        Mask::of(&version.plan.secrets).conceal(&instance.config.told()).into_owned()
    });
    let unnoticed = |changed: limits::Changed| {
        let name = &changed.name;
        let why = if services[1].runs_package() && new.overrides(name) {
            format!("hogwash overrides `{name}` of {role} on the host's package: add `--pull`")
        } else if changed.may_tighten() {
            format!("`{name}` of {role} is a limit that your load may reach, and the rollout's doesn't")
        } else {
            return None;
        };
        Some(Unnoticed { subject: format!("{role} {name}"), why, values: format!("{:?}", changed.values) })
    };
    limits::changed(&told).into_iter().filter_map(unnoticed).collect()
}

/// The changed variables that only a script of the image would read.
fn variables(versions: [&Description; 2], [old, new]: [&Service; 2], role: &str) -> Vec<Unnoticed> {
    let Some(instance) = new.instance().filter(|_| new.runs_package()) else { return Vec::new() };
    let shown = versions.map(|version| assignments(version.key(role, "env")));
    let changed = unequal(&versions.map(|version| assignments(version.clear(role, "env"))));
    let unnoticed = |name: String| Unnoticed {
        why: format!(
            "the variable {name} of {role} is for the scripts of `{}`, which don't run on the host's package: add `--pull`",
            new.image
        ),
        values: format!("{:?}", shown.each_ref().map(|all| all.get(&name))),
        subject: format!("{role} {name}"),
    };
    changed
        .into_iter()
        .filter(|name| !instance.applies(name, old.environment.get(name)))
        .map(unnoticed)
        .collect()
}
