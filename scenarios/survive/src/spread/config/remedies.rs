//! The changes of a deployment that may stop a wrong value, the smallest first.

use super::choice::{Mistake, Source};
use super::route::Deployment;
use crate::{cluster, roles, setting};
use catalogue::spread::words;
use programs::cluster::{Cure, Setup};
use programs::misconfig::BATCH;
use sim::description::Workload;
use sim::plan::Plan;

/// Those against `mistake`, each with its words.
pub(super) fn all(deployment: &Deployment, mistake: &Mistake) -> Vec<(String, Deployment)> {
    let mut all = match Setup::of(&deployment.plan) {
        Some(setup) => of_cluster(deployment, &setup, mistake),
        None => of_nodes(deployment, mistake),
    };
    all.dedup_by(|one, other| one.0 == other.0);
    all
}

/// A path that users request, if they speak HTTP.
fn users_path(plan: &Plan) -> Option<&str> {
    let words = ["workload.pages", "workload.http-read"].map(|key| setting(plan, key));
    let mut paths = words.into_iter().flat_map(str::split_whitespace);
    let path = paths.find(|word| word.starts_with('/') && !word.contains('{'));
    Workload::of(&plan.settings).is_http.then(|| path.unwrap_or("/"))
}

/// The port of `role`: its own, the one that another role calls, or that of users. A probe that never passes stops the run before
/// the push.
fn port(plan: &Plan, role: &roles::Role) -> Option<u16> {
    let given = |key: &str| setting(plan, key).parse().ok().filter(|port| *port > 0);
    let called = || {
        let revealed = plan.revealed_settings();
        roles::all(plan).iter().flat_map(|other| other.settings(&revealed)).find_map(|one| {
            let (_, rest) = one.value.split_once(&format!("{}:", role.host_in(&one.value)?.name))?;
            rest.split(|sign: char| !sign.is_ascii_digit()).next()?.parse().ok()
        })
    };
    given(&role.key("ready")).or_else(called).or_else(|| given("workload.port"))
}

fn of_cluster(deployment: &Deployment, setup: &Setup, mistake: &Mistake) -> Vec<(String, Deployment)> {
    let mut users = Vec::from_iter(mistake.targets.keys().filter_map(|role| setup.objects.workload_of(role)));
    users.dedup_by_key(|user| user.role.clone());
    let each =
        |cure: &dyn Fn(String) -> Cure| Vec::from_iter(users.iter().map(|user| cure(user.role.clone())));
    let versioned = match &mistake.source {
        Source::Object(id) => vec![Cure::Versioned(id.clone())],
        Source::Container | Source::File => Vec::new(),
    };
    let gated =
        |probe: &dyn Fn(String) -> Cure| [versioned.clone(), each(probe), each(&Cure::Surge)].concat();
    let mut sets = vec![versioned.clone(), gated(&Cure::Readiness)];
    sets.extend(
        users_path(&deployment.plan).map(|path| gated(&|role| Cure::UsersProbe(role, path.to_owned()))),
    );
    let cured = |cures: &Vec<Cure>| {
        let (plan, fitting, _) = cluster::cured(&deployment.plan, cures)?;
        Some((format!("use {}", cluster::named(&fitting)), Deployment { plan, ..deployment.clone() }))
    };
    sets.iter().filter_map(cured).collect()
}

fn of_nodes(deployment: &Deployment, mistake: &Mistake) -> Vec<(String, Deployment)> {
    let mut roles = roles::all(&deployment.plan);
    roles.retain(|role| mistake.targets.contains_key(&role.name));
    if roles.iter().map(|role| role.nodes.len()).sum::<usize>() < 2 {
        return Vec::new();
    }
    let names = words::roles(&Vec::from_iter(roles.iter().map(|role| role.name.clone())));
    let is_file = mistake.source == Source::File;
    let is_rolled = !is_file && roles.iter().all(|role| deployment.batch(role) == Some(1));
    let mut rolled = Deployment { restarts_for_files: true, ..deployment.clone() };
    rolled.plan.settings.extend(roles.iter().map(|role| (role.key(BATCH), "1".to_owned())));
    let rolling = match is_file {
        true => format!("after each change of the file, restart {names} one replica at a time"),
        false => format!("replace {names} one replica at a time"),
    };
    let mut all = Vec::from_iter(
        (!is_rolled).then(|| (format!("{rolling}, and stop if one doesn't get healthy"), rolled.clone())),
    );
    let plan = &deployment.plan;
    let probe = |role: &roles::Role| {
        let port = port(plan, role)?;
        Some((role.key("readiness"), format!("{port}{}", users_path(plan)?)))
    };
    if let (Some(probes), Some(path)) =
        (roles.iter().map(probe).collect::<Option<Vec<_>>>(), users_path(plan))
    {
        rolled.plan.settings.extend(probes);
        rolled.plan.settings.extend(roles.iter().map(|role| (role.key("readiness-every"), "2s".to_owned())));
        let check = match is_rolled {
            true => format!("let the health check of {names} request `GET {path}`"),
            false => format!("{rolling}, and stop if one fails a health check of `GET {path}`"),
        };
        all.push((check, rolled));
    }
    all
}
