//! The stories of a value that is lost, doubled or stale, or that two updates have replaced.

use super::causes::{self, DIRECTLY_NS, Gap};
use super::record::{Copy, Kind, Operation, Record};
use super::{Found, Harm, Loss, Place, Step, TAKEOVER_NS, What};
use crate::run::loss::{Said, Trail};
use invariants::store::{Fate, Miss};
use invariants::{delivery, linearizable, store, updates};
use scenarios::store::Broken;
use sim::history::{Fact, NodeIndex};

pub(super) type Told = (Harm, Vec<Step>);

/// Maximum number of values whose stories are compared.
const TRIED_MOST: usize = 20;

/// The story of one of the requests that `broken` names.
pub(super) fn of(record: &Record, broken: &Broken) -> Option<Told> {
    let law = broken.invariant.as_str();
    if law == store::LAW.name && broken.ids.is_empty() && record.is_programs {
        return super::replicas::of(record);
    }
    let told = |named: &Operation| match named.kind {
        Kind::Publish | Kind::Request if law == delivery::LAW.name => doubled(record, named)
            .or_else(|| lost_message(record, named))
            .or_else(|| lost_request(record, named)),
        Kind::Count { .. } => super::counters::of(record, named),
        _ if law == updates::LAW.name => conflict(record, named),
        _ if law == linearizable::LAW.name => {
            let on_key = |miss: &&Miss| miss.write.key == named.key && read_of(record, miss).is_some();
            let misses = miss_of(record, named).into_iter().chain(record.misses.iter().filter(on_key));
            best(misses.filter_map(|miss| missed(record, miss))).or_else(|| inversion(record, &named.key))
        }
        _ => missed(record, miss_of(record, named)?),
    };
    best(broken.ids.iter().filter_map(|id| told(record.operation(*id)?)))
}

/// The first that has a cause, or else the first.
pub(super) fn best(all: impl Iterator<Item = Told>) -> Option<Told> {
    let has_cause = |(_, steps): &Told| steps.iter().any(|step| matches!(step.what, What::Fault(_)));
    let mut all = all.take(TRIED_MOST);
    let first = all.next()?;
    Some(if has_cause(&first) { first } else { all.find(has_cause).unwrap_or(first) })
}

/// The miss of the write `named`, or the one that the read `named` shows.
fn miss_of<'a>(record: &'a Record, named: &Operation) -> Option<&'a Miss> {
    let shows = |miss: &&Miss| {
        let is_later = named.sent_ns >= miss.write.acknowledged_ns;
        is_later && record.found(named) == miss.write.older.map_or(Found::Nothing, Found::Value)
    };
    let mut on_key = record.misses.iter().filter(|miss| miss.write.key == named.key);
    match named.kind {
        // A read can miss several writes. A violation names the one of its own session.
        Kind::Read { .. } => on_key.filter(shows).max_by_key(|miss| {
            let is_own = read_of(record, miss).is_some_and(|read| read.id == named.id);
            (is_own, miss.write.id.client() == named.id.client())
        }),
        _ => on_key.find(|miss| miss.write.id == named.id && miss.fate == Fate::Lost),
    }
}

fn read_of<'a>(record: &'a Record, miss: &Miss) -> Option<&'a Operation> {
    let Fact::Found { id, .. } = miss.write.noticed.fact else { return None };
    record.operation(id)
}

/// A confirmed write that a read or the final contents lack.
fn missed(record: &Record, miss: &Miss) -> Option<Told> {
    let (write, read) = (record.operation(miss.write.id)?, read_of(record, miss));
    let (missed_ns, is_lost) = (miss.write.noticed.at_ns, miss.fate == Fate::Lost);
    let finds_it =
        |one: &&Operation| one.key == write.key && one.finds(write) && one.ended_ns < Some(missed_ns);
    let other = read.and_then(|read| read.server);
    // A stale server may lag for long while others have the value.
    let sightings = record.answered().filter(finds_it).filter(|one| is_lost || one.server == other);
    let seen_ns = sightings.map(|one| one.sent_ns).fold(miss.write.acknowledged_ns, u64::max);
    let mut steps =
        Gap { first: write, other, missed_ns, window: [seen_ns, missed_ns], is_lost }.causes(record);
    if steps.is_empty() && is_lost {
        steps = interrupted(record, write, [seen_ns, missed_ns]).unwrap_or_default();
    }
    let is_empty = read.is_some_and(|read| record.found(read) == Found::Nothing);
    let result = miss.write.older.filter(|_| !is_empty).map_or(Found::Nothing, Found::Older);
    steps.push(Step::answer(write, Found::Done, record));
    steps.extend(read.map(|read| Step::answer(read, result, record)));
    if is_lost {
        let lost = record.misses.iter().filter(|miss| miss.fate == Fate::Lost && !miss.is_deletion).count();
        let loss = Loss { noun: "write", lost, is_final: read.is_none(), ..Loss::default() };
        steps.push(end(record, &steps, write.server, missed_ns, loss));
    }
    (is_lost || read.is_some()).then_some((if is_lost { Harm::Lost } else { Harm::Stale }, steps))
}

/// The first attempt to replace `lost` in the time in which that vanished, if it got no answer during a single fault.
fn interrupted(record: &Record, lost: &Operation, [from_ns, to_ns]: [u64; 2]) -> Option<Vec<Step>> {
    let is_open = |one: &&Operation| one.key == lost.key && one.is_write() && one.ended_ns.is_none();
    let attempt =
        record.operations.iter().filter(is_open).find(|one| (from_ns..to_ns).contains(&one.sent_ns))?;
    let faults = Vec::from_iter(record.faults.iter().filter(|hit| hit.overlaps(from_ns, to_ns)));
    let [fault] = faults[..] else { return None };
    let steps = vec![
        causes::fault(fault),
        Step { node: attempt.asked, ..Step::answer(attempt, Found::Done, record) },
    ];
    fault.overlaps(attempt.sent_ns, attempt.sent_ns).then_some(steps)
}

/// The last step of a loss. If the fault that hit `server` has ended after all other `steps`, it tells of that too.
fn end(record: &Record, steps: &[Step], server: Option<NodeIndex>, missed_ns: u64, loss: Loss) -> Step {
    let ends = steps.iter().filter_map(|step| match &step.what {
        What::Fault(hit) if server.is_some_and(|node| hit.nodes.contains(&node) || hit.isolates(node)) => {
            (hit.disables || hit.is_cut).then_some(hit.to_ns)
        }
        _ => None,
    });
    let back = ends.max().filter(|at_ns| *at_ns < u64::MAX).map(|back_ns| {
        let own = |(at_ns, node, _): &&(u64, NodeIndex, bool)| *at_ns >= back_ns && Some(*node) == server;
        let follows = record.standings.iter().find(own).filter(|(.., leads)| !leads);
        (follows.map_or(back_ns, |(at_ns, ..)| *at_ns), follows.is_some())
    });
    let last_ns = steps.iter().map(|step| step.at_ns).max().unwrap_or(0);
    // Servers are asked one after another whether they lead.
    match back.filter(|(at_ns, follows)| last_ns <= at_ns + if *follows { TAKEOVER_NS } else { 0 }) {
        Some((at_ns, follows)) => {
            let what = What::Loss(Loss { is_back: true, follows, ..loss });
            Step { at_ns: at_ns.max(last_ns), node: server, what }
        }
        None => Step { at_ns: missed_ns, node: None, what: What::Loss(loss) },
    }
}

/// A read finds a value, and a later one finds an older value, though the newer one wasn't confirmed by then.
fn inversion(record: &Record, key: &str) -> Option<Told> {
    let reads = record.answered().filter(|one| one.key == key && one.is_read());
    let reads = Vec::from_iter(reads.map(|read| (read, record.write_of(read))));
    let is_deleted = |one: &Operation| one.key == key && matches!(one.kind, Kind::Write { value: None, .. });
    let has_deletions = record.operations.iter().any(is_deleted);
    let (first, newer, second, result) = reads.iter().find_map(|(second, older)| {
        let result = match older {
            Some(older) => (older.attempts == 1).then_some(Found::Older(older.id))?,
            None => Some(record.found(second)).filter(|found| *found == Found::Nothing && !has_deletions)?,
        };
        let is_newer = |write: &&Operation| {
            older.is_none_or(|older| older.ended_ns.is_some_and(|ended_ns| ended_ns < write.sent_ns))
        };
        let earlier = reads.iter().rev().filter(|(first, _)| first.ended_ns < Some(second.sent_ns));
        let mut pairs = earlier.filter_map(|(first, newer)| Some((*first, newer.filter(is_newer)?)));
        pairs.next().map(|(first, newer)| (first, newer, *second, result))
    })?;
    let missed_ns = second.ended_ns?;
    let gap =
        Gap { first, other: second.server, missed_ns, window: [first.sent_ns, missed_ns], is_lost: false };
    let mut steps = gap.causes(record);
    steps.extend([Step::answer(first, Found::Value(newer.id), record), Step::answer(second, result, record)]);
    Some((Harm::Stale, steps))
}

/// Two confirmed updates have expected the same value.
fn conflict(record: &Record, named: &Operation) -> Option<Told> {
    let Kind::Write { expected: Some(expected), .. } = &named.kind else { return None };
    let is_rival = |one: &&Operation| {
        let is_alike = matches!(&one.kind, Kind::Write { expected: Some(own), .. } if own == expected);
        is_alike && one.key == named.key && one.id != named.id
    };
    let mut both = [record.answered().rfind(is_rival)?, named];
    both.sort_by_key(|one| one.ended_ns);
    let ([first, second], missed_ns) = (both, both[1].ended_ns?);
    let gap =
        Gap { first, other: second.server, missed_ns, window: [first.ended_ns?, missed_ns], is_lost: true };
    let mut steps = gap.causes(record);
    steps.extend([Step::answer(first, Found::Done, record), Step::answer(second, Found::SameValue, record)]);
    Some((Harm::Conflict, steps))
}

/// A fault takes the messages that were confirmed last before it. So a server's series of lost ones has vanished between its end and the
/// next one that is kept. `later` has the times and the fates of the confirmations from the story's own on.
fn window(later: impl Iterator<Item = (u64, bool)> + Clone, seen_ns: u64, missed_ns: u64) -> [u64; 2] {
    let series = later.clone().take_while(|(_, is_lost)| *is_lost);
    let last_ns = series.map(|(at_ns, _)| at_ns).filter(|at_ns| *at_ns <= missed_ns).fold(seen_ns, u64::max);
    let kept_ns = later.into_iter().find(|(_, is_lost)| !is_lost).map_or(missed_ns, |(at_ns, _)| at_ns);
    [last_ns, kept_ns.max(last_ns + DIRECTLY_NS).min(missed_ns)]
}

fn lost_message(record: &Record, sent: &Operation) -> Option<Told> {
    let messages = &record.messages;
    let message = messages.find_lost(sent.id)?;
    let trail = Trail::of(message, &record.about_messages);
    let replaced = trail.sightings.iter().find_map(|one| match one.said {
        Said::Replaced(entry) if one.at_ns >= trail.seen_ns => {
            let what = What::Position { position: entry.position, of: entry.id, place: Place::Taken };
            Some(Step { at_ns: one.at_ns, node: record.node(&one.replica), what })
        }
        _ => None,
    });
    let [keeping, lacking] = [Said::Keeps, Said::Lacks].map(|said| trail.replicas(said));
    let (other, missed_ns) =
        replaced.as_ref().map_or((None, message.missed_ns?), |step| (step.node, step.at_ns));
    let other = other.or_else(|| record.node(lacking.first().filter(|_| !keeping.is_empty())?));
    let later = messages.all.iter().filter(|one| one.queue == message.queue && one.at_ns >= message.at_ns);
    let is_its = |id| record.operation(id).is_some_and(|one| one.server == sent.server);
    let later = later.map(|one| (one.at_ns, one.missed_ns.is_some() && is_its(one.id)));
    // A replica that lacks it may never have had it.
    let seen_ns = if keeping.is_empty() { trail.seen_ns } else { message.at_ns };
    let gap = Gap { first: sent, other, missed_ns, window: window(later, seen_ns, missed_ns), is_lost: true };
    let has_vanished = keeping.is_empty() || !lacking.is_empty();
    let mut steps = if has_vanished { gap.causes(record) } else { Vec::new() };
    steps.push(Step::answer(sent, Found::Done, record));
    steps.extend(replaced);
    let (lost, of, is_final) = (messages.lost().count(), Some(messages.all.len()), !lacking.is_empty());
    let loss = Loss { noun: "message", lost, of, is_final, keeping, lacking, ..Loss::default() };
    steps.push(end(record, &steps, sent.server, missed_ns, loss));
    Some((Harm::Lost, steps))
}

/// An acknowledged request that is never done. It may only be stuck, so it has no story unless a fault has taken data.
fn lost_request(record: &Record, sent: &Operation) -> Option<Told> {
    let (acknowledged_ns, is_lost) = (sent.ended_ns?, |one: &Operation| !record.done.contains(&one.id));
    (sent.kind == Kind::Request && is_lost(sent)).then_some(())?;
    let all = record.answered().filter(|one| one.kind == Kind::Request);
    let blow = record.faults.iter().find(|hit| {
        let is_there = sent.server.is_none_or(|node| hit.nodes.contains(&node));
        hit.takes_data && is_there && hit.from_ns >= sent.sent_ns
    })?;
    let first = Step { node: sent.server.or(blow.nodes.first().copied()), ..causes::fault(blow) };
    let mut steps = vec![first, Step { at_ns: acknowledged_ns, ..Step::answer(sent, Found::Done, record) }];
    let (lost, of) = (all.clone().filter(|one| is_lost(one)).count(), Some(all.count()));
    let loss = Loss { noun: "request", lost, of, ..Loss::default() };
    steps.push(end(record, &steps, sent.server, blow.from_ns.max(acknowledged_ns), loss));
    Some((Harm::Lost, steps))
}

/// A message that is in more places than it was sent to, or a request that is enqueued or done twice.
fn doubled(record: &Record, sent: &Operation) -> Option<Told> {
    let copies = record.copies.get(&sent.id)?;
    let allowed = if sent.kind == Kind::Publish { sent.attempts } else { 1 };
    let too_many = |is_done: bool| {
        Some(Vec::from_iter(copies.iter().filter(|one| one.is_done == is_done)))
            .filter(|all| all.len() > allowed)
    };
    let all = too_many(true).or_else(|| too_many(false))?;
    let (first, second) = (*all.first()?, *all.last()?);
    let step = |Copy { at_ns, node, position, is_done }: &Copy, is_again| {
        let place = if is_again { Place::Second } else { Place::First };
        let what = match sent.kind {
            Kind::Publish => What::Position { position: *position, of: sent.id, place },
            _ => What::Applies { id: sent.id, is_done: *is_done, is_again },
        };
        Step { at_ns: *at_ns, node: *node, what }
    };
    let held = Operation { server: first.node, ..sent.clone() };
    let from_ns = if sent.kind == Kind::Publish { sent.sent_ns } else { first.at_ns };
    let missed_ns = second.at_ns;
    let gap =
        Gap { first: &held, other: second.node, missed_ns, window: [from_ns, missed_ns], is_lost: true };
    let mut steps = gap.causes(record);
    steps.extend([step(first, false), step(second, true)]);
    Some((Harm::Doubled, steps))
}
