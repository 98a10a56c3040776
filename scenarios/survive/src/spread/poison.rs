//! Sends one deadly request, and lets each set of replicas that it reaches die of it in turn.
//!
//! ```text
//! a run without faults --> marks --a run in which nobody dies--> who reads each --> a run for each set of readers
//! ```

mod remedies;
mod requests;

use super::bench::{Bench, OUT_OF_TIME, ReplicaSet};
use super::carriers;
use super::course::{Sighting, Source};
use crate::SECOND_NS;
use crate::cluster::stand_ins;
use crate::question::{Harm, Kind, Question};
use crate::roles::{Link, Role};
use anyhow::Result;
use catalogue::spread::{Back, Carrier, Fall, Remedy, Row, SharedCause, Trial, Unjudged, words};
use requests::{Found, Request};
use sim::fault::{Deadly, Inject, On};
use sim::plan::Plan;
use std::collections::BTreeSet;

/// The seconds in which the mark of a read is followed, and those for which it stays deadly. Usual redeliveries come after 30 s.
const FOLLOWED: u64 = 12;
const WATCHED: u64 = 70;
/// The same for a message that may come again.
const WATCHED_LONGER: u64 = 200;
/// The most replicas that read a mark unharmed. A follower may pass a write to its leader, and only that replicates it.
const SPARED_MOST: usize = 2;
/// A mark turns deadly this long before a read. That is less than any packet takes.
const JUST_BEFORE_NS: u64 = 10_000;

const UNREACHED: &str = "no marked request reaches it";
const UNREAD: &str = "no replica has read the mark while it was deadly";
const STAND_IN: &str = "a stand-in runs for it";
const BEHIND_TLS: &str = "it gets requests or answers over TLS, where no mark can be seen";
const BETWEEN_MEMBERS: &str =
    "no mark is seen between its members, whose traffic may be encrypted or compressed";
const NOT_REDELIVERED: &str = "the message isn't delivered again during the run, but may be after a longer lease, or if a replica dies in its handler";

/// One request that is deadly for one set.
#[derive(Clone, Copy)]
struct Attempt<'a> {
    request: &'a Request,
    set: &'a ReplicaSet,
    /// The number of replicas that read it first, unharmed, and the time from which it kills.
    spared: usize,
    after_ns: u64,
    /// Whether all replicas restart then.
    restarts: bool,
    /// The seconds for which it kills.
    watched: u64,
}

pub(super) fn row(bench: &Bench<'_>) -> Result<Row> {
    let Some(found) = bench.each(&[()], |()| requests::find(bench))?.pop() else {
        return Ok(without_runs(OUT_OF_TIME.to_owned()));
    };
    let Found { requests, untried, behind_tls } = match found {
        Ok(found) => found,
        Err(why) => return Ok(without_runs(why)),
    };
    let followed = bench.each(&requests, |request| follow(bench, request))?;
    let sets = bench.replica_sets();
    let seen =
        requests.iter().zip(&followed).filter_map(|(request, seen)| Some((request, seen.as_ref().ok()?)));
    let mut all = Vec::from_iter(
        seen.flat_map(|(request, seen)| sets.iter().flat_map(|set| attempts(bench, request, set, seen))),
    );
    all.sort_by_key(|attempt| attempt.spared);
    // A single replica shows no spread, so it comes last, with one request. A write may come back to it.
    let singles = Vec::from_iter(sets.iter().filter_map(|set| {
        all.iter()
            .filter(|one| one.set == set && set.replicas < 2)
            .min_by_key(|one| !one.request.writes)
            .copied()
    }));
    all.retain(|attempt| attempt.set.replicas > 1);
    all.extend(singles);
    let results = results(bench, &mut all)?;
    // A restart that kills nobody shows that nobody reads the mark at a start.
    let trials = results.iter().flatten().filter(|trial| trial.fallen() > 0);
    let mut row = Row::of(SharedCause::Poison, trials.cloned().collect());
    row.untried = untried + all.len() - results.len();
    let unfollowed = followed.iter().find_map(|seen| seen.as_ref().err().cloned());
    let unfollowed = unfollowed.or((followed.len() < requests.len()).then(|| OUT_OF_TIME.to_owned()));
    row.unjudged.extend(unfollowed.map(|why| Unjudged { role: String::new(), why }));
    row.unjudged.extend(
        stand_ins::all(bench.plan()).into_iter().map(|role| Unjudged { role, why: STAND_IN.to_owned() }),
    );
    for set in &sets {
        let own = (0..all.len())
            .filter(|index| all[*index].set == set)
            .map(|index| (&all[index], results.get(index)));
        let is_sealed = set.nodes.iter().any(|node| behind_tls.contains(node));
        let why = doubt(&Vec::from_iter(own), is_sealed)
            .or(is_unseen_inside(bench, set, &followed).then_some(BETWEEN_MEMBERS));
        // What only sends marks has none to read.
        let why = why
            .filter(|why| *why != UNREACHED || requests.iter().all(|one| !set.nodes.contains(&one.sender)));
        row.unjudged.extend(why.map(|why| Unjudged { role: words::roles(&set.roles), why: why.to_owned() }));
    }
    let worst = all.iter().zip(&results).find(|(_, result)| result.as_ref().ok() == row.worst());
    if let Some((attempt, Ok(worst))) = worst {
        let remedy = |(change, plan): &(String, Plan)| {
            Ok(Remedy { change: change.clone(), then: attempt.trial(bench, plan)? })
        };
        let tried = bench.each(&remedies::fitting(bench, worst), remedy)?;
        // With another history, the mark may never be sent.
        tried.into_iter().flatten().filter(|one| one.then.fallen() > 0).for_each(|one| row.add_remedy(one));
    }
    Ok(row)
}

/// The results of those of `all` that begin in time. It gets the further attempts that these call for.
fn results(bench: &Bench<'_>, all: &mut Vec<Attempt<'_>>) -> Result<Vec<Result<Trial, String>>> {
    let mut results = bench.each(all, |attempt| attempt.trial(bench, bench.plan()))?;
    if results.len() < all.len() {
        return Ok(results);
    }
    let mut further = Vec::new();
    for set in bench.replica_sets().iter().filter(|set| set.replicas > 1) {
        let own = all.iter().zip(&results).filter(|(attempt, _)| attempt.set == set);
        let own = Vec::from_iter(own.filter_map(|(attempt, result)| Some((attempt, result.as_ref().ok()?))));
        if own.iter().any(|(_, trial)| trial.fallen() == set.replicas || trial.back == Back::No) {
            continue;
        }
        // The next lease may run out only after the run.
        let waits = own.iter().find(|(_, trial)| trial.back != Back::Partly && is_delivered(trial));
        further.extend(waits.map(|(attempt, _)| Attempt { watched: WATCHED_LONGER, ..**attempt }));
        // Members that have survived a write still have it on their disks.
        let write = own.iter().find(|(attempt, _)| attempt.request.writes && talk(bench, set));
        let write = write.filter(|_| own.iter().all(|(attempt, _)| !attempt.restarts));
        further.extend(write.map(|(attempt, _)| Attempt::after_restart(attempt.request, attempt.set)));
    }
    results.extend(bench.each(&further, |attempt| attempt.trial(bench, bench.plan()))?);
    all.extend(further);
    Ok(results)
}

/// Whether a replica has fetched the mark that killed it.
fn is_delivered(trial: &Trial) -> bool {
    trial.falls.iter().any(|fall| matches!(fall.carrier, Some(Carrier::Delivery(_) | Carrier::Redelivery(_))))
}

/// Whether the members of `set` connect to each other.
fn talk(bench: &Bench<'_>, set: &ReplicaSet) -> bool {
    bench.start.links.iter().any(|Link { from, to }| set.roles.contains(from) && set.roles.contains(to))
}

/// Why the attempts on one set, each with its result if it had the time, don't tell all. The set `is_sealed` if it gets bytes over TLS.
fn doubt<'a>(own: &[(&Attempt<'_>, Option<&'a Result<Trial, String>>)], is_sealed: bool) -> Option<&'a str> {
    let mut trials = Vec::new();
    for (attempt, result) in own {
        match result {
            None => return Some(OUT_OF_TIME),
            Some(Err(why)) => return Some(why),
            Some(Ok(trial)) if trial.fallen() > 0 => trials.push(trial),
            Some(Ok(_)) if attempt.restarts || attempt.spared > 0 => {}
            Some(Ok(_)) => return Some(UNREAD),
        }
    }
    let is_fetched_once = |trial: &&Trial| {
        matches!(trial.falls[..], [Fall { carrier: Some(Carrier::Delivery(_)), again: None, .. }])
    };
    match trials.first() {
        None => Some(if is_sealed { BEHIND_TLS } else { UNREACHED }),
        Some(first) if trials.iter().any(|trial| trial.fallen() > 1) || first.replicas < 2 => None,
        _ if is_sealed => Some(BEHIND_TLS),
        _ => trials.iter().any(is_fetched_once).then_some(NOT_REDELIVERED),
    }
}

fn without_runs(why: String) -> Row {
    Row { unjudged: vec![Unjudged { role: String::new(), why }], ..Row::of(SharedCause::Poison, Vec::new()) }
}

/// The question in which `request` is sent, and all nodes are watched for its mark for some `seconds`.
fn watching(bench: &Bench<'_>, request: &Request, name: String, seconds: u64) -> Question {
    let nodes = bench.roles.iter().flat_map(|role| role.nodes.clone()).collect();
    let question = Question { settings: request.settings.clone(), ..Question::new(Kind::Poison, &[], name) };
    let question = question.lasting(request.after_ns.div_ceil(SECOND_NS) + seconds);
    until_end(question, request.after_ns, Deadly::on(nodes, &request.mark).harmless())
}

fn until_end(mut question: Question, after_ns: u64, deadly: Deadly) -> Question {
    let length_ns = question.length_ns - after_ns;
    question.harms.push(Harm { after_ns, length_ns, inject: Inject::Deadly(deadly), supervised: None });
    question
}

/// Who reads the mark of `request` if nobody dies. Times count from the start of the question.
fn follow(bench: &Bench<'_>, request: &Request) -> Result<Vec<Sighting>> {
    // Replicas may poll for what is stored.
    let seconds = if request.writes { WATCHED } else { FOLLOWED };
    let question = watching(bench, request, format!("{} has a harmless mark", request.words), seconds);
    let mut ran = bench.run(&question, bench.plan())?;
    let start_ns = ran.window.from_ns - request.after_ns;
    ran.course.sightings.iter_mut().for_each(|one| one.at_ns -= start_ns);
    Ok(ran.course.sightings)
}

/// The ways in which `request` can kill `set`: at once, or only after some replicas have passed it on or stored it.
fn attempts<'a>(
    bench: &Bench<'_>,
    request: &'a Request,
    set: &'a ReplicaSet,
    seen: &[Sighting],
) -> Vec<Attempt<'a>> {
    // A sender that reads its own request again isn't reached by it.
    let is_reached = request.is_from_outside || !set.nodes.contains(&request.sender);
    let own = Vec::from_iter(seen.iter().filter(|one| is_reached && set.nodes.contains(&one.node)));
    let readers = |count: usize| BTreeSet::from_iter(own[..count].iter().map(|one| &one.node)).len();
    let attempt = |count: usize| {
        let after_ns = match count.checked_sub(1).map(|last| own[last].at_ns) {
            None => request.after_ns,
            Some(last_ns) if set.replicas < 2 || last_ns == own[count].at_ns => return None,
            Some(last_ns) => (last_ns + 1).max(own[count].at_ns.saturating_sub(JUST_BEFORE_NS)),
        };
        // The first replica may read it several times before it has stored it.
        let is_telling = count < 2 || readers(count) <= SPARED_MOST && readers(count + 1) > readers(count);
        is_telling.then(|| Attempt {
            request,
            set,
            spared: readers(count),
            after_ns,
            restarts: false,
            watched: WATCHED,
        })
    };
    let mut all = Vec::from_iter((0..own.len()).filter_map(attempt));
    let is_used = |store: &Role| {
        bench.start.links.iter().any(|link| set.roles.contains(&link.from) && link.to == store.name)
    };
    let is_stored =
        seen.iter().filter_map(|one| bench.role_of(&one.node)).any(|role| role.is_store() && is_used(role));
    // Replicas may read what is stored only when they start.
    if is_stored && request.writes && set.replicas > 1 && readers(own.len()) < 2 && !bench.is_pipeline() {
        all.push(Attempt::after_restart(request, set));
    }
    all
}

/// Whether the members of `set` talk to each other, and none reads a mark from another.
fn is_unseen_inside(bench: &Bench<'_>, set: &ReplicaSet, followed: &[Result<Vec<Sighting>, String>]) -> bool {
    let is_passed = |one: &Sighting| {
        set.nodes.contains(&one.node) && matches!(&one.source, Source::Node(peer) if set.nodes.contains(peer))
    };
    set.replicas > 1 && talk(bench, set) && !followed.iter().flatten().flatten().any(is_passed)
}

impl<'a> Attempt<'a> {
    /// The one in which `request` is stored, and kills only when `set` restarts.
    fn after_restart(request: &'a Request, set: &'a ReplicaSet) -> Self {
        let after_ns = request.after_ns + FOLLOWED * SECOND_NS;
        Self { request, set, spared: SPARED_MOST + 1, after_ns, restarts: true, watched: WATCHED }
    }

    fn trial(&self, bench: &Bench<'_>, plan: &Plan) -> Result<Trial> {
        let Self { request, set, spared, after_ns, restarts, watched } = *self;
        let event = match spared {
            _ if restarts => {
                format!("{} is stored, and kills each replica that reads it after a restart", request.words)
            }
            0 => format!("{} kills each replica that reads it", request.words),
            _ => format!("{} is accepted, and then kills each replica that reads it", request.words),
        };
        let mut question =
            watching(bench, request, event.clone(), watched + (after_ns - request.after_ns) / SECOND_NS);
        if restarts {
            question = question.and(
                after_ns.div_ceil(SECOND_NS),
                1,
                Inject::Restart(On { nodes: set.nodes.clone() }),
            );
        }
        let ran =
            bench.run(&until_end(question, after_ns, Deadly::on(set.nodes.clone(), &request.mark)), plan)?;
        let mut trial = bench.measured(&ran, &set.roles, event)?;
        carriers::name(&mut trial, &ran.course.sightings, &bench.roles, &bench.start.links, &request.sender);
        Ok(trial)
    }
}
