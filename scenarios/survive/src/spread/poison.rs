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
use crate::question::{Harm, Kind, Question};
use crate::roles::Link;
use anyhow::Result;
use catalogue::spread::{Remedy, Row, SharedCause, Trial, Unjudged, words};
use requests::Request;
use sim::fault::{Deadly, Inject};
use sim::plan::Plan;

/// The seconds in which a mark is followed, and those for which it stays deadly. Usual redeliveries come after 30 s.
const FOLLOWED: u64 = 12;
const WATCHED: u64 = 70;
/// The most replicas that read a mark unharmed. A follower may pass a write to its leader, and only that replicates it.
const SPARED_MOST: usize = 2;

const UNREACHED: &str = "no marked request reaches it";
const BEHIND_TLS: &str = "its requests come over TLS, where no mark can be seen";
const BETWEEN_MEMBERS: &str =
    "no mark is seen between its members, whose traffic may be encrypted or compressed";

/// One request that is deadly for one set.
#[derive(Clone, Copy)]
struct Attempt<'a> {
    request: &'a Request,
    set: &'a ReplicaSet,
    /// The number of replicas that read it first, unharmed, and the time from which it kills.
    spared: usize,
    after_ns: u64,
}

pub(super) fn row(bench: &Bench<'_>) -> Result<Row> {
    let Some(found) = bench.each(&[()], |()| requests::find(bench))?.pop() else {
        return Ok(without_runs(OUT_OF_TIME.to_owned()));
    };
    let (requests, behind_tls) = match found {
        Ok(found) => found,
        Err(why) => return Ok(without_runs(why)),
    };
    let followed = bench.each(&requests, |request| follow(bench, request))?;
    let sets = bench.replica_sets();
    let seen =
        requests.iter().zip(&followed).filter_map(|(request, seen)| Some((request, seen.as_ref().ok()?)));
    let mut all = Vec::from_iter(
        seen.flat_map(|(request, seen)| sets.iter().flat_map(|set| attempts(request, set, seen))),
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
    let results = bench.each(&all, |attempt| attempt.trial(bench, bench.plan()))?;
    let mut row = Row::of(SharedCause::Poison, results.iter().flatten().cloned().collect());
    row.untried = all.len() - results.len();
    for set in &sets {
        let own = || all.iter().zip(&results).filter(|(attempt, _)| attempt.set == set);
        let why = match own().find_map(|(_, result)| result.as_ref().err()) {
            Some(why) => why.as_str(),
            None if own().next().is_some() && !is_unseen_inside(bench, set, &followed) => continue,
            None if own().next().is_some() => BETWEEN_MEMBERS,
            None if all.iter().any(|attempt| attempt.set == set) || followed.len() < requests.len() => {
                OUT_OF_TIME
            }
            None if set.nodes.iter().any(|node| behind_tls.contains(node)) => BEHIND_TLS,
            None => followed.iter().find_map(|seen| seen.as_ref().err()).map_or(UNREACHED, String::as_str),
        };
        // What only sends marks has none to read.
        if why != UNREACHED || requests.iter().all(|request| !set.nodes.contains(&request.sender)) {
            row.unjudged.push(Unjudged { role: words::roles(&set.roles), why: why.to_owned() });
        }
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
    let question = watching(bench, request, format!("{} has a harmless mark", request.words), FOLLOWED);
    let mut ran = bench.run(&question, bench.plan())?;
    let start_ns = ran.window.from_ns - request.after_ns;
    ran.course.sightings.iter_mut().for_each(|one| one.at_ns -= start_ns);
    Ok(ran.course.sightings)
}

/// The ways in which `request` can kill `set`: at once, or only after some replicas have passed it on or stored it.
fn attempts<'a>(request: &'a Request, set: &'a ReplicaSet, seen: &[Sighting]) -> Vec<Attempt<'a>> {
    // A sender that reads its own request again isn't reached by it.
    let is_reached = request.is_from_outside || !set.nodes.contains(&request.sender);
    let own = Vec::from_iter(seen.iter().filter(|one| is_reached && set.nodes.contains(&one.node)));
    let is_from_peer = |one: &Sighting| matches!(&one.source, Source::Node(peer) if set.nodes.contains(peer));
    let attempt = |spared: usize| {
        let next = own.get(spared)?;
        let after_ns = match spared.checked_sub(1).map(|last| own[last]) {
            None => request.after_ns,
            Some(last)
                if set.replicas < 2 || last.at_ns == next.at_ns || spared > 1 && !is_from_peer(next) =>
            {
                return None;
            }
            Some(last) => last.at_ns + 1,
        };
        Some(Attempt { request, set, spared, after_ns })
    };
    (0..=SPARED_MOST).filter_map(attempt).collect()
}

/// Whether the members of `set` talk to each other, and none reads a mark from another.
fn is_unseen_inside(bench: &Bench<'_>, set: &ReplicaSet, followed: &[Result<Vec<Sighting>, String>]) -> bool {
    let is_inside = |Link { from, to }: &Link| set.roles.contains(from) && set.roles.contains(to);
    let is_passed = |one: &Sighting| {
        set.nodes.contains(&one.node) && matches!(&one.source, Source::Node(peer) if set.nodes.contains(peer))
    };
    set.replicas > 1
        && bench.start.links.iter().any(is_inside)
        && !followed.iter().flatten().flatten().any(is_passed)
}

impl Attempt<'_> {
    fn trial(&self, bench: &Bench<'_>, plan: &Plan) -> Result<Trial> {
        let Self { request, set, spared, after_ns } = *self;
        let event = match spared {
            0 => format!("{} kills each replica that reads it", request.words),
            _ => format!("{} is accepted, and then kills each replica that reads it", request.words),
        };
        let question = watching(bench, request, event.clone(), WATCHED);
        let ran =
            bench.run(&until_end(question, after_ns, Deadly::on(set.nodes.clone(), &request.mark)), plan)?;
        let mut trial = bench.measured(&ran, &set.roles, event)?;
        carriers::name(&mut trial, &ran.course.sightings, &bench.roles, &bench.start.links, &request.sender);
        Ok(trial)
    }
}
