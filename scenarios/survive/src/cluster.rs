//! An operator's questions about a Kubernetes cluster, what they show, and the changes of manifests that cure it.

mod latent;
mod questions;
mod risk;
pub mod stand_ins;

pub use crate::roles::is_cluster;
pub(crate) use latent::SYNCED;
pub(crate) use questions::{all, domain, rollout_seconds, topology};

use crate::question::{Concern, Kind};
use crate::roles::Link;
use programs::cluster::{Check, Cure, Objects, Patch, Setup, StandIn, Workload};
use programs::known_products::Product;
use sim::plan::Plan;
use std::collections::BTreeSet;

/// Whether `cure` would run two instances of what may be a store. They would have different data.
fn splits_data(plan: &Plan, objects: &Objects, cure: &Cure) -> bool {
    let (Cure::SecondReplica(name) | Cure::Surge(name)) = cure else { return false };
    let is_opaque = stand_ins::mode(plan, name) == StandIn::Always;
    crate::roles::all(plan).iter().any(|role| role.name == *name && role.is_store())
        || objects.workload_of(name).is_some_and(|one| is_opaque && one.may_keep_data)
        || Product::find(crate::setting(plan, &format!("{name}.image")))
            .is_some_and(|product| product.kind.holds_data())
}

/// Those of `cures` that fit `plan` one after the other, and do no harm.
pub(crate) fn harmless(plan: &Plan, cures: &[Cure]) -> Vec<Cure> {
    let mut objects = Setup::of(plan).map(|setup| setup.objects).unwrap_or_default();
    let mut fits = |cure: &&Cure| {
        let is_single = objects.workload_of(cure.subject()).is_some_and(|one| one.replicas < 2);
        // A budget would only let the drain take a single pod sooner.
        !(splits_data(plan, &objects, cure) || is_single && matches!(cure, Cure::Budget(_)))
            && cure.change(&mut objects).is_some()
    };
    cures.iter().filter(&mut fits).cloned().collect()
}

/// `plan` with those of `cures` that fit it, these, and their patch. `None` if none fits.
pub fn cured(plan: &Plan, cures: &[Cure]) -> Option<(Plan, Vec<Cure>, String)> {
    let mut objects = Setup::of(plan)?.objects;
    let safe = Vec::from_iter(cures.iter().filter(|cure| !splits_data(plan, &objects, cure)));
    let (fitting, patches): (Vec<Cure>, Vec<Patch>) =
        safe.into_iter().filter_map(|cure| Some((cure.clone(), cure.change(&mut objects)?))).unzip();
    // The rest of such a set only serves the second replica.
    if cures.iter().any(|cure| matches!(cure, Cure::SecondReplica(_)) && !fitting.contains(cure)) {
        return None;
    }
    let mut plan = plan.clone();
    plan.settings.insert(Setup::setting(programs::cluster::OBJECTS), objects.json());
    (!fitting.is_empty()).then(|| (plan, fitting, Patch::from_iter(patches).to_string()))
}

/// Why dropped requests prove nothing about the workload `role`, if its main container stops without a hook that it has.
pub(crate) fn without_hook(setup: &Setup, role: &str) -> Option<String> {
    let container = setup.objects.workload_of(role)?.main().filter(|container| container.lacks_pre_stop)?;
    Some(format!("the preStop hook of {} needs its image, and requests fail without it", container.role))
}

/// What a program must do like its stand-in, so that no request fails when `concern` replaces its pods.
pub(crate) fn needs_lingering(plan: &Plan, Concern { kind, role, .. }: &Concern) -> Option<String> {
    let has_hook = Setup::of(plan)?
        .objects
        .workload_of(role)?
        .containers
        .iter()
        .any(|one| one.pre_stop.as_ref().and_then(Check::sleep_seconds) >= Some(2));
    (*kind == Kind::Rollout && !has_hook).then(|| {
        "without a preStop sleep, requests fail unless the program serves for 2 s after its stop signal"
            .to_owned()
    })
}

/// `cures` as a phrase.
pub fn named(cures: &[Cure]) -> String {
    phrases(cures).join(" and ")
}

/// A phrase for each kind among `cures`.
pub(crate) fn phrases(cures: &[Cure]) -> Vec<String> {
    let subjects = |alike: &[Cure]| match alike {
        [_, _, _, _, ..] => format!("{} workloads", alike.len()),
        _ => Vec::from_iter(alike.iter().map(Cure::subject)).join(", "),
    };
    let groups = cures.chunk_by(|one, other| one.phrase("") == other.phrase(""));
    groups.map(|alike| alike[0].phrase(&subjects(alike))).collect()
}

fn connects(links: &BTreeSet<Link>, one: &Workload, other: &Workload) -> bool {
    let has =
        |workload: &Workload, role: &str| workload.containers.iter().any(|container| container.role == role);
    links.iter().any(|link| has(one, &link.from) && has(other, &link.to))
}
