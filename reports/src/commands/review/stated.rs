//! Fits a team's inputs to its system: checks their names, finds the quorums, and lists what no figure has.

use anyhow::{Result, bail, ensure};
use programs::cluster::{Fleet, Kind, Objects, Quorum, Setup, Workload};
use review::file::{Inputs, Needed, Review, Unsimulated};
use scenarios::case::Case;
use scenarios::diagnostics::{nearest, one_of};
use sim::description::{Replicas, System};
use sim::plan::Plan;
use sim::text::{counted, harmless};
use survive::roles;
use survive::trial::{Stop, Subject};

const ELSEWHERE: &str = "it isn't on the way of these requests";

/// The workloads that `inputs` name, each with its key.
pub(super) fn workloads(inputs: &Inputs) -> impl Iterator<Item = (&str, &String)> {
    let rates = inputs.frequencies.iter().filter(|one| one.kind != "bad-configmap");
    let rates = rates.filter_map(|one| Some((one.kind, one.of.as_ref()?)));
    let canaries = inputs.safeguards.canaries.iter().map(|role| ("canary", role));
    rates.chain(canaries).chain(inputs.quorums.keys().map(|role| ("quorums", role)))
}

/// Checks that `plan` has each workload and ConfigMap that `inputs` name.
pub(super) fn check_names(inputs: &Inputs, plan: &Plan) -> Result<()> {
    let (names, configs): (Vec<String>, Vec<String>) = match Setup::of(plan) {
        Some(Setup { objects, .. }) => (
            objects.workloads.into_iter().map(|one| one.role).collect(),
            objects
                .configs
                .iter()
                .filter_map(|one| Some(one.id.strip_prefix("configmap/")?.to_owned()))
                .collect(),
        ),
        None => (roles::all(plan).into_iter().map(|role| role.name).collect(), Vec::new()),
    };
    let check = |key: &str, name: &str, sort: &str, known: &[String]| {
        let known = || known.iter().map(String::as_str);
        let help = match nearest(name, known()) {
            _ if known().any(|one| one == name) => return Ok(()),
            Some(near) => format!("did you mean `{near}`?"),
            None if known().len() == 0 => "there is none".to_owned(),
            None => format!("did you mean {}?", one_of(known())),
        };
        bail!("`{key}` names `{}`, which is no {sort}; {help}", harmless(name))
    };
    workloads(inputs).try_for_each(|(key, name)| check(key, name, "workload that runs here", &names))?;
    let mut mapped = inputs.records.components.values().flatten();
    mapped.try_for_each(|name| check("components", name, "workload that runs here", &names))?;
    let mut named = inputs
        .frequencies
        .iter()
        .filter_map(|one| Some((one.kind, one.of.as_ref()?.strip_prefix("configmap/")?)));
    named.try_for_each(|(key, name)| check(key, name, "ConfigMap that a workload uses", &configs))
}

fn members(subject: &Subject, roles: &[String]) -> u32 {
    subject.replicas(&Stop { roles: roles.to_vec(), pod: String::new(), ..subject.way[0].clone() })
}

/// Whether `own` only joins a cluster in which another group of its image votes.
fn joins_voters(own: &Workload, objects: &Objects, plan: &Plan) -> bool {
    let image = |one: &Workload| plan.settings.get(&format!("{}.image", one.role));
    !own.lists_own_pods
        && objects.callees(own).any(|other| other.lists_own_pods && image(other) == image(own))
}

/// How many nodes of `set` users need, if these take over from each other.
pub(super) fn needed(set: &Replicas) -> Option<u32> {
    let needed = u32::try_from(set.nodes.len() - set.may_fail.value).ok()?;
    (set.fails_over() && needed > 1).then_some(needed)
}

/// Makes one stop of those on a compose file's `way` that are in one of the `sets` of replicas.
pub(super) fn join_replicas<'a>(way: &mut Vec<Stop>, sets: impl IntoIterator<Item = &'a Vec<String>>) {
    for roles in sets {
        let is_own = |stop: &Stop| roles.contains(&stop.roles[0]);
        let Some(first) = way.iter().position(is_own) else { continue };
        let own = way[first].roles[0].clone();
        way[first].roles =
            [own.clone()].into_iter().chain(roles.iter().filter(|role| **role != own).cloned()).collect();
        way.retain(|stop| !is_own(stop) || stop.roles[0] == own);
    }
}

/// The quorums on the way of `subject`: those that the team states, those of known products, and those of the description.
pub(super) fn quorums(subject: &Subject, inputs: &Inputs) -> Vec<Quorum> {
    let objects = Setup::of(subject.plan()).map(|setup| setup.objects).unwrap_or_default();
    let is_known = |role: &String| {
        // Members need names of their own, so the pods of one Deployment or DaemonSet are none.
        objects.workload_of(role).is_some_and(|one| {
            (one.kind == Kind::StatefulSet || one.kind == Kind::Deployment && one.replicas == 1)
                && !joins_voters(one, &objects, subject.plan())
        }) && subject
            .plan()
            .settings
            .get(&format!("{role}.image"))
            .is_some_and(|image| sim::description::Product::image_needs_majority(image))
    };
    let sets = System::of(subject.plan()).replicas;
    let quorum = |Stop { roles, .. }: &Stop| {
        let stated = roles.iter().find_map(|role| inputs.quorums.get(role).copied());
        let set = sets.iter().find(|set| objects.workloads.is_empty() && set.roles.contains(&roles[0]));
        let described = set.and_then(needed).map(Needed::Replicas);
        let pods = stated
            .or(described)
            .or(roles.iter().all(is_known).then_some(Needed::Majority))?
            .among(members(subject, roles));
        (pods > 1).then(|| Quorum { roles: roles.clone(), pods, is_enforced: subject.has_stand_ins })
    };
    subject.way.iter().filter_map(quorum).collect()
}

/// `subject` with its quorums.
pub(super) fn with_quorums(subject: &Subject, inputs: &Inputs) -> Result<Subject> {
    let quorums = quorums(subject, inputs);
    for Quorum { roles, pods, .. } in &quorums {
        let replicas = members(subject, roles);
        ensure!(
            *pods <= replicas,
            "the quorum of `{}` is {pods}, but it runs {} here",
            roles[0],
            counted(replicas, "replica")
        );
    }
    Ok(super::variants::changed(subject, |objects| objects.quorums = quorums))
}

/// The team's events that `review` lacks, for the reason `why`.
pub(super) fn left_out(inputs: &Inputs, review: &Review, why: &'static str) -> Vec<Unsimulated> {
    let given = inputs.frequencies.iter().filter(|one| !one.is_default && one.rate.per_year > 0.0);
    let lacking =
        given.filter(|one| review.events.iter().all(|event| event.name != one.title())).map(|one| {
            Unsimulated {
                what: format!("`{}`", one.key()),
                why,
                hours: one.lasting.map(|lasting| lasting.hours_mean() * one.rate.per_year),
            }
        });
    inputs.unsimulated.iter().cloned().chain(lacking).collect()
}

/// The inputs that no figure of `review` has. Its runs are those of `cases`.
pub(super) fn unsimulated(
    inputs: &Inputs,
    (subject, fleet): (&Subject, &Fleet),
    review: &Review,
    cases: &[Case],
) -> Vec<Unsimulated> {
    let objects = &fleet.objects;
    let is_elsewhere =
        |name: &String| objects.index_of(name).is_none() && objects.configs.iter().all(|one| one.id != *name);
    let mut all = inputs.unsimulated.clone();
    for one in inputs.frequencies.iter().filter(|one| !one.is_default && one.rate.per_year > 0.0) {
        let what = format!("`{}`", one.key());
        if review.events.iter().any(|event| event.name == one.title()) {
            let mut own = cases.iter().filter(|case| case.kind == one.kind).peekable();
            if one.lasting.is_some() && own.peek().is_some() && own.all(|case| case.ends_by_itself) {
                all.push(Unsimulated::new(
                    format!("the duration of {what}"),
                    "the restart policies decide it",
                ));
            }
        } else if one.of.as_ref().is_some_and(is_elsewhere) {
            all.push(Unsimulated::new(what, ELSEWHERE));
        } else if one.of.is_none() && review.events.iter().any(|event| event.injection.kind == one.kind) {
            all.push(Unsimulated::new(what, "your rates with `of` replace it everywhere on the way"));
        } else {
            let why = match one.kind {
                "slow-dependency" if subject.has_stand_ins => "it needs the programs, and stand-ins run",
                "crash" if !fleet.hosts.is_empty() => "it is simulated only for compose files",
                "slow-dependency" | "drain" | "cluster-restart" if fleet.hosts.is_empty() => {
                    "it is simulated only for Kubernetes"
                }
                "bad-configmap" if objects.configs.is_empty() => {
                    "no ConfigMap is on the way; other settings have `bad-setting`"
                }
                _ => "nothing on the way gets this rate; stores have their own kinds of event",
            };
            all.push(Unsimulated {
                what,
                why,
                hours: one.lasting.map(|lasting| lasting.hours_mean() * one.rate.per_year),
            });
        }
    }
    for (role, needed) in &inputs.quorums {
        let is_alone = *needed != Needed::Replicas(1) && objects.quorum_of(role).is_none();
        let why =
            if is_elsewhere(role) { Some(ELSEWHERE) } else { is_alone.then_some("it has one member here") };
        all.extend(why.map(|why| Unsimulated::new(format!("the quorum of {role}"), why)));
    }
    for role in &inputs.safeguards.canaries {
        let why = match objects.workload_of(role) {
            Some(workload) if workload.has_analysis() => continue,
            Some(_) => "only a Deployment without data can have one",
            None => ELSEWHERE,
        };
        all.push(Unsimulated::new(format!("the canary of {role}"), why));
    }
    let stated = || subject.roles().filter_map(|role| inputs.needs.get(role)).flatten();
    let agrees = stated().all(|name| subject.roles().any(|role| role == name))
        && subject.way[1..].iter().all(|stop| stated().any(|name| stop.roles.contains(name)));
    let is_observed = !inputs.needs.is_empty() && !subject.has_stand_ins && !agrees;
    all.extend(
        is_observed
            .then(|| Unsimulated::new("`needs`".to_owned(), "the programs run, and show what they need")),
    );
    all
}
