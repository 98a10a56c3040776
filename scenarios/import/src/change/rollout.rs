//! Derives the steps of a rollout from Compose's, Helm's, Argo CD's and Kubernetes' rules, and from what the team says.

use super::Description;
use super::differences::Differences;
use anyhow::{Context, Result, ensure};
use judge::change::{Change, Hook, Kind, Unit, Update, Version};
use programs::cluster::{self, Strategy, Workload};
use std::collections::BTreeSet;

fn listed(text: &str) -> impl Iterator<Item = &str> {
    text.split([',', ' ']).filter(|word| !word.is_empty())
}

/// The kind of rollout that the team has named, or that its files hint at.
fn said(new: &Description) -> &str {
    Some(new.key("workload", "rollout")).filter(|said| *said != "guessed").unwrap_or("rolling")
}

/// Whether only such a hint makes the services with these `names` roll.
fn is_guessed(new: &Description, names: &[&str]) -> bool {
    new.key("workload", "rollout") == "guessed"
        && names.iter().all(|name| new.declared.value(name)["deploy"]["update_config"].is_null())
}

/// The change of the units with these `names`, without their groups.
pub(super) fn derive(
    versions @ [old, new]: [&Description; 2],
    names: &[&str],
    all: &[Differences],
) -> Result<Change> {
    let order = Vec::from_iter(
        listed(new.key("workload", "rollout-order")).map(|name| crate::role_name(name).unwrap_or_default()),
    );
    for name in &order {
        ensure!(
            names.contains(&name.as_str()),
            "`rollout-order` names `{name}`, which isn't one of {}",
            names.join(", ")
        );
    }
    let latest = |name: &str| if new.roles(name).is_empty() { old } else { new };
    let ranks = Vec::from_iter(names.iter().map(|name| rank(latest(name), name, &order)));
    let has_job = names
        .iter()
        .zip(all)
        .any(|(name, own)| latest(name).kind(name) == Kind::Job && !own.words.is_empty());
    let unit = |((name, own), rank): ((&&str, &Differences), _)| {
        let (version, kind) = (latest(name), latest(name).kind(name));
        let has_own_data =
            |workload: &Workload| workload.has_claim || workload.kind == cluster::Kind::StatefulSet;
        // The nodes of a scenario keep their whole disks.
        let is_machine = version.objects.is_none()
            && version.key(name, "container") != "true"
            && version.replicas(name) > 1;
        Unit {
            name: (*name).to_owned(),
            kind,
            update: update(versions, name, own, has_job),
            hook: hook(version, name).filter(|_| kind == Kind::Job),
            skips_install: kind == Kind::Job && skips_install(versions, name),
            is_stateful: kind == Kind::Store
                || version.workload(name).is_some_and(has_own_data)
                || is_machine && !version.key(name, "setup").is_empty(),
            step: BTreeSet::from_iter(ranks.iter().filter(|other| *other < rank)).len(),
            ..Unit::default()
        }
    };
    let mut units = Vec::from_iter(names.iter().zip(all).zip(&ranks).map(unit));
    repeat_jobs(new, &mut units);
    let requirement = |word: &str| {
        let known =
            "`rollback`, `resume`, `no-waits`, `links`, `known-values` or a share such as `reach=80%`";
        let share = word.strip_prefix("reach=").and_then(|share| share.strip_suffix('%')?.parse().ok());
        serde_json::from_value(word.into())
            .ok()
            .or(share.filter(|share| *share <= 100).map(judge::change::Requirement::Reach))
            .with_context(|| format!("`require` has `{word}`, which isn't {known}"))
    };
    let has_downtime = said(new) == "downtime";
    let is_rolled = new.objects.is_some() || said(new) == "rolling" || units.iter().any(Unit::is_rolling);
    Ok(Change {
        is_overlap_guessed: is_guessed(new, names),
        units,
        stops_first: has_downtime || !is_rolled,
        has_downtime,
        required: listed(new.key("workload", "require")).map(requirement).collect::<Result<_>>()?,
        ..Change::default()
    })
}

/// Adds the jobs that run although they haven't changed. Compose and hooks repeat all, but that tells something only with a new store.
fn repeat_jobs(new: &Description, units: &mut [Unit]) {
    let is_changed = units.iter().any(Unit::is_changed);
    let has_new_store = units.iter().any(|unit| unit.kind == Kind::Store && unit.update == Update::Recreate);
    for job in units.iter_mut().filter(|unit| unit.kind == Kind::Job) {
        let is_repeated = new.objects.is_none()
            || job.hook.is_some()
            || !annotation(new, &job.name, "argocd.argoproj.io/hook").is_empty();
        if is_repeated && has_new_store || is_changed && matches!(job.hook, Some(Hook::Rollback | Hook::Both))
        {
            job.update = Update::Recreate;
        }
    }
}

pub(super) fn hook(version: &Description, name: &str) -> Option<Hook> {
    match ["upgrade", "rollback", "install"]
        .map(|word| annotation(version, name, "helm.sh/hook").contains(word))
    {
        [true, true, _] => Some(Hook::Both),
        [true, false, _] => Some(Hook::Upgrade),
        [false, true, false] => Some(Hook::Rollback),
        [false, ..] => None,
    }
}

/// Whether the job `name` is a hook of upgrades alone. Unless another job sets the stores up, an old one is taken to have done that.
fn skips_install([old, new]: [&Description; 2], name: &str) -> bool {
    let has = |version: &Description, name: &str, word: &str| {
        annotation(version, name, "helm.sh/hook").contains(word)
    };
    let is_only_for_upgrades = |version| has(version, name, "upgrade") && !has(version, name, "install");
    let has_installer = old.units().iter().any(|other| has(old, other, "install"));
    is_only_for_upgrades(new) && (old.roles(name).is_empty() || is_only_for_upgrades(old) && has_installer)
}

fn annotation<'a>(version: &'a Description, name: &str, key: &str) -> &'a str {
    version.declared.value(name)["metadata"]["annotations"][key].as_str().unwrap_or_default()
}

/// Units with a lower one start first.
fn rank(version: &Description, name: &str, order: &[String]) -> [i64; 4] {
    let [helm, argo] = ["helm.sh/hook", "argocd.argoproj.io/hook"].map(|key| annotation(version, name, key));
    let phase = match version.kind(name) {
        Kind::Store => -2,
        _ if helm.contains("post-upgrade") && !helm.contains("pre-upgrade")
            || ["post-install", "post-rollback"].contains(&helm)
            || listed(argo).filter(|hook| hook.ends_with("Sync")).eq(["PostSync"]) =>
        {
            1
        }
        _ if helm.contains("pre-") || argo.contains("PreSync") => -1,
        _ => 0,
    };
    let weights = ["helm.sh/hook-weight", "argocd.argoproj.io/sync-wave"]
        .map(|key| annotation(version, name, key).parse().ok());
    let awaited = awaited(version, name);
    // What the team's order doesn't name follows what it waits for.
    let named = |name: &str| (1..).zip(order).find(|(_, own)| *own == name).map(|(place, _)| place);
    let place = named(name).or_else(|| awaited.iter().flatten().filter_map(|other| named(other)).max());
    let depth = awaited
        .iter()
        .filter(|level| phase == -2 || level.iter().any(|other| version.kind(other) != Kind::Store));
    [phase, weights.into_iter().flatten().next().unwrap_or(0), place.unwrap_or(0), depth.map(|_| 1).sum()]
}

/// What `name` waits for, then what those wait for, and so on.
fn awaited<'a>(version: &'a Description, name: &str) -> Vec<BTreeSet<&'a str>> {
    let after = |name: &str| version.key(name, "after").split_whitespace();
    let next = |level: &BTreeSet<&'a str>| Some(level.iter().flat_map(|name| after(name)).collect());
    std::iter::successors(Some(after(name).collect()), next)
        .take_while(|level| !level.is_empty())
        .take(version.units().len())
        .collect()
}

fn update(versions @ [old, new]: [&Description; 2], name: &str, own: &Differences, has_job: bool) -> Update {
    let (hook, kind, said) = (annotation(new, name, "helm.sh/hook"), new.kind(name), said(new));
    if own.words.is_empty() || !hook.is_empty() && !hook.contains("upgrade") {
        return Update::Never;
    } else if kind == Kind::Job
        || said == "downtime"
        || versions.iter().any(|version| version.roles(name).is_empty())
    {
        return Update::Recreate;
    }
    let one_by_one = Update::Rolling { first: 1, unavailable: 0 };
    let Some(workload) = new.workload(name) else {
        let config = &new.declared.value(name)["deploy"]["update_config"];
        let first = config["parallelism"].as_u64().and_then(|count| u32::try_from(count).ok()).unwrap_or(1);
        let first = if first == 0 { new.replicas(name) } else { first };
        return match kind {
            // Compose doesn't notice that a mounted file has changed. With new code, a team restarts all the same.
            _ if !own.has_settings
                && (kind != Kind::Server || !own.has_code && !has_job && said != "rolling") =>
            {
                Update::Push
            }
            Kind::Store => Update::Recreate,
            _ if config["order"] == "start-first" => Update::Rolling { first, unavailable: 0 },
            _ if !config.is_null() && first < new.replicas(name) => {
                Update::Rolling { first, unavailable: first }
            }
            _ if said == "rolling" => one_by_one,
            _ => Update::Recreate,
        };
    };
    let replicas = workload.replicas;
    let mut uses = workload.containers.iter().flat_map(|container| &container.uses);
    let configs = new.objects.iter().flat_map(|objects| &objects.configs);
    let is_unwatched =
        uses.any(|used| configs.clone().any(|config| config.id == used.config && !config.rolls_users));
    let is_same = !super::platform::has_other_template(versions, name)
        && own.sources.is_empty()
        && !own.has_code
        && [("next", "run"), ("bad-env", "env")]
            .iter()
            .all(|(own, key)| new.key(name, own).is_empty() || old.key(name, key) == new.key(name, key));
    match workload.strategy {
        Strategy::OnDelete => Update::Push,
        _ if is_same && is_unwatched && said != "rolling" => Update::Push,
        _ if kind == Kind::Store => Update::Recreate,
        Strategy::Recreate if said == "rolling" => one_by_one,
        Strategy::Recreate => Update::Recreate,
        Strategy::Rolling { .. } if workload.kind == cluster::Kind::StatefulSet && replicas == 1 => {
            Update::Recreate
        }
        Strategy::Rolling { .. } if workload.kind != cluster::Kind::Deployment => {
            Update::Rolling { first: 1, unavailable: 1 }
        }
        Strategy::Rolling { surge, unavailable, .. } => {
            let unavailable = unavailable.down(replicas).max(u32::from(surge.up(replicas) == 0));
            Update::Rolling { first: surge.up(replicas) + unavailable, unavailable }
        }
    }
}

/// The steps of `change`.
pub(super) fn sentences(change: &Change) -> Vec<String> {
    let names = |such: &dyn Fn(&Unit) -> bool| {
        let own =
            change.units.iter().filter(|unit| unit.is_changed() && unit.kind != Kind::Job && such(unit));
        Some(Vec::from_iter(own.map(|unit| unit.name.as_str())).join(", ")).filter(|names| !names.is_empty())
    };
    let words = |index: &usize| {
        let unit @ Unit { name, .. } = &change.units[*index];
        match unit.update {
            _ if unit.kind == Kind::Job => format!("run {name}"),
            Update::Push => format!("change the configuration of {name}, which nothing restarts"),
            Update::Rolling { .. } => format!("start the new {name} beside the old one, and then stop that"),
            _ if change.stops_first || !unit.is_in(Version::Old) => format!("start {name}"),
            _ => format!("stop the old {name}, and start the new one"),
        }
    };
    let step = |units: Vec<usize>| {
        format!(
            "{}{}",
            if units.len() > 1 { "in any order: " } else { "" },
            Vec::from_iter(units.iter().map(words)).join("; ")
        )
    };
    let stopped =
        names(&|unit| change.stops_first && unit.is_in(Version::Old) && unit.update != Update::Push);
    let removed = names(&|unit| !change.stops_first && !unit.is_in(Version::New));
    let steps = change.steps(|unit| unit.is_changed() && unit.is_in(Version::New)).into_iter().map(step);
    stopped
        .map(|names| format!("stop {names}"))
        .into_iter()
        .chain(steps)
        .chain(removed.map(|names| format!("remove {names}")))
        .collect()
}
