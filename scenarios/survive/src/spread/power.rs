//! Takes the power of hosts that share it.

use super::bench::{Bench, OUT_OF_TIME, Ran, ReplicaSet};
use crate::question::{Harm, Kind, Question};
use crate::roles::Role;
use crate::{SECOND_NS, cluster, questions};
use anyhow::Result;
use catalogue::spread::{Back, Remedy, Row, SharedCause, Trial, Unjudged, words};
use programs::known_products::Durable;
use sim::fault::{Inject, On};
use sim::plan::Plan;
use std::collections::BTreeSet;

/// The seconds without power, and those in which the system may come back.
const DARK: u64 = 3;
const WATCHED: u64 = 45;
/// A program may save what it needs for a restart, such as its peers, only once a minute. Linux writes that within half a minute.
const AGE: u64 = 100;

pub(super) fn row(bench: &Bench<'_>) -> Result<Row> {
    let all = questions(bench);
    let results = bench.each(&all, |question| trial(bench, question, bench.plan()))?;
    let (mut trials, mut unjudged) = (Vec::new(), Vec::new());
    let late = results.is_empty().then(|| Err(OUT_OF_TIME.to_owned()));
    for result in results.iter().cloned().chain(late) {
        match result {
            Ok(trial) => trials.push(trial),
            Err(why) => unjudged.push(Unjudged { role: String::new(), why }),
        }
    }
    let mut row = Row { unjudged, untried: all.len() - results.len(), ..Row::of(SharedCause::Power, trials) };
    let worst = row.worst().cloned();
    if let Some((question, worst)) =
        worst.and_then(|worst| Some((all.iter().find(|one| one.name == worst.event)?, worst)))
    {
        let try_out = |question, change: Option<(String, Plan)>| -> Result<Option<Remedy>> {
            let remedy = |(change, plan): &(String, Plan)| {
                Ok(Remedy { change: change.clone(), then: trial(bench, question, plan)? })
            };
            Ok(bench.each(change.as_slice(), remedy)?.into_iter().flatten().next())
        };
        // Only a store that starts again shows what it has lost.
        let restarts = bench.with_restarts(&worst);
        let restarted = try_out(question, restarts.clone())?;
        let one_feed = on_first_feed(bench, question);
        let has_loss = restarted.as_ref().map_or(&worst, |one| &one.then).losses.writes > 0;
        let further = if let Some(synced) = has_loss.then(|| durable(bench, restarts.clone())).flatten() {
            try_out(question, Some(synced))?
        } else if let Some(one_feed) = &one_feed {
            let feeds = format!("give each replica of {} its own power feed", words::roles(&worst.roles));
            let change = restarts.map(|(first, plan)| (format!("{first}, and {feeds}"), plan));
            try_out(one_feed, change.or(Some((feeds, bench.plan().clone()))))?
        } else {
            None
        };
        restarted.into_iter().chain(further).for_each(|one| row.add_remedy(one));
    }
    // All that is on the feed falls by its nature.
    row.trials
        .iter_mut()
        .chain(row.remedies.iter_mut().map(|one| &mut one.then))
        .for_each(|trial| trial.dragged.clear());
    Ok(row)
}

/// The loss of all power, and that of one of each kind of domain.
fn questions(bench: &Bench<'_>) -> Vec<Question> {
    let mut all = questions::questions(bench.plan(), &bench.system.idle, bench.start);
    let is_likely = |question: &Question| question.concern.as_ref().is_none_or(|concern| !concern.is_worst);
    all.retain(|one| {
        matches!(one.kind, Kind::ClusterRestart | Kind::ZoneLost | Kind::DomainPowerLoss) && is_likely(one)
    });
    all.dedup_by_key(|question| question.kind);
    if !cluster::is_cluster(bench.plan()) {
        for domain in &mut all {
            let nodes = Vec::from_iter(domain.harms.iter().flat_map(|harm| harm.inject.targets()));
            domain.harms = outage(bench, |node| nodes.contains(&node));
        }
        let whole = Question::new(Kind::AllLosePower, &[], "all hosts lose power".to_owned()).lasting(DARK);
        all.insert(0, Question { harms: outage(bench, |_| true), ..whole });
    }
    all.into_iter()
        .map(|one| (one.length_ns / SECOND_NS, one))
        .map(|(dark, one)| one.lasting(dark + WATCHED))
        .collect()
}

/// The loss of the power of the nodes that are `hit`. After a reboot, Docker starts only the containers that have a restart policy.
fn outage(bench: &Bench<'_>, hit: impl Fn(&str) -> bool) -> Vec<Harm> {
    let harm = |role: &Role| {
        let nodes = Vec::from_iter(role.nodes.iter().filter(|node| hit(node)).cloned());
        (!nodes.is_empty()).then(|| Harm {
            after_ns: 0,
            length_ns: DARK * SECOND_NS,
            inject: Inject::PowerLoss(On { nodes }),
            supervised: Some(role.name.clone()),
        })
    };
    bench.roles.iter().filter(|role| !role.is_outside).filter_map(harm).collect()
}

/// What is left of `question` if no two replicas share a feed. `None` if they are apart already, or a single replica would still fall.
fn on_first_feed(bench: &Bench<'_>, question: &Question) -> Option<Question> {
    let sets = bench.replica_sets();
    let shares_feed = |set: &ReplicaSet| {
        let own = bench.plan().nodes.iter().filter(|node| set.nodes.contains(&node.name));
        let feeds = own.map(|node| node.domains.get("power").or(node.domains.get("zone")));
        BTreeSet::from_iter(feeds).len() == 1
    };
    let fits = question.kind == Kind::AllLosePower
        && sets.iter().all(|set| set.replicas > 1)
        && sets.iter().any(shares_feed);
    let harms = outage(bench, |node| sets.iter().any(|set| set.nodes[0] == node));
    fits.then(|| Question { harms, ..question.clone() })
}

/// The most telling run of `question`.
fn trial(bench: &Bench<'_>, question: &Question, plan: &Plan) -> Result<Trial> {
    let ran = bench.run(question, plan)?;
    let first = measured(bench, question, &ran)?;
    let later = |age_ns: u64| -> Result<Option<Trial>> {
        let aged = bench.aged(age_ns);
        let runs = aged.each(&[()], |()| measured(&aged, question, &aged.run(question, plan)?))?;
        Ok(runs.into_iter().flatten().next())
    };
    // A system that starts again and doesn't serve may only have been too young.
    if first.back >= Back::Partly && ran.course.have_all_returned(ran.window) {
        return Ok(later(AGE * SECOND_NS)?.filter(|old| old.back < first.back).unwrap_or(first));
    }
    // Clients write just before the power fails, but a producer keeps its pace, and its store may sync once a second.
    if bench.is_pipeline() && first.losses.writes == 0 && first.back < Back::Partly {
        for third in [1, 2] {
            if let Some(lossy) = later(third * SECOND_NS / 3)?.filter(|one| one.losses.writes > 0) {
                return Ok(lossy);
            }
        }
    }
    Ok(first)
}

/// What `ran` has done to the largest set of replicas that it hits. Stores count first, since only they can lose data.
fn measured(bench: &Bench<'_>, question: &Question, ran: &Ran) -> Result<Trial> {
    let rank = |set: &ReplicaSet| {
        let is_store = bench.role_of(&set.nodes[0]).is_some_and(|role| role.is_store() && !role.is_cache);
        (!ran.course.falls(&set.nodes, ran.window).is_empty(), set.replicas, is_store)
    };
    let roles = bench.replica_sets().into_iter().max_by_key(rank).map(|set| set.roles).unwrap_or_default();
    bench.measured(ran, &roles, question.name.clone())
}

/// The plan in which stores confirm only what is on disk, `beside` another change; `None` if no such setting is known.
fn durable(bench: &Bench<'_>, beside: Option<(String, Plan)>) -> Option<(String, Plan)> {
    let (first, mut plan) = beside.map_or_else(
        || ("set".to_owned(), bench.plan().clone()),
        |(words, plan)| (format!("{words}, and"), plan),
    );
    let mut changes = Vec::new();
    let software = programs::software(&plan, bench.system.stack.as_ref());
    for set in bench.replica_sets() {
        let mut title = None;
        for role in &set.roles {
            let version =
                software.iter().find(|one| one.role == *role).and_then(|one| one.version.as_deref());
            let Some(Ok(durable)) = Durable::of(&bench.plan().settings, role, version) else { continue };
            durable.apply(&mut plan.settings, role);
            title = Some(durable.title);
        }
        changes.extend(title.map(|title| format!("`{title}` for {}", words::roles(&set.roles))));
    }
    (!changes.is_empty()).then(|| (format!("{first} {}", changes.join(" and ")), plan))
}
