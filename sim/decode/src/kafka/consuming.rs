//! The requests of a consumer: its fetches, and its commits of offsets.

use super::fields::{Body, Partition};
use super::producing::transaction;
use super::records::Records;
use super::{call, error, is_internal, place};
use crate::broker::{Delivered, Destination, Event, Outcome, Settled, Which};
use crate::context::remember;
use crate::{Call, MAX_BATCH, Output, Protocol, Reply, Step, Verb, pattern};
use std::collections::{BTreeMap, BTreeSet};

/// The first version of `Fetch` that names topics by ID.
const BY_ID: i16 = 13;
/// The tag of the field in which a follower names itself.
const REPLICA_STATE: u64 = 1;

/// Where a connection's consumer is in each partition. A fetch within a session names only those that have changed.
pub(super) type Positions = BTreeMap<Partition, u64>;

/// Returns the positions that a `Fetch` names, unless a follower sends it.
pub(super) fn fetch(body: &mut Body<'_>, out: &Output) -> Step<Option<Positions>> {
    let mut replica = if body.version < 15 { body.int(4)? } else { -1 };
    // The wait, two sizes, the isolation level and the session.
    [(0, 8), (3, 4), (4, 1), (7, 8)].into_iter().try_for_each(|(from, bytes)| body.skip_from(from, bytes))?;
    let mut positions = Positions::new();
    body.partitions(BY_ID, &out.context, |body, partition| {
        body.skip_from(9, 4)?;
        remember(&mut positions, partition, u64::try_from(body.int(8)?).unwrap_or(0));
        [(12, 4), (5, 8), (0, 4)].into_iter().try_for_each(|(from, bytes)| body.skip_from(from, bytes))
    })?;
    if body.version >= 15 {
        body.each(|forgotten| forgotten.skip(16).and_then(|()| forgotten.skip_numbers()))?;
        body.text()?;
        if let Some(mut state) = body.tagged(REPLICA_STATE)? {
            replica = state.signed(4)?;
        }
    }
    Ok((replica < 0).then_some(positions))
}

/// Takes the answer to a consumer's `Fetch`, and returns the number of its records.
pub(super) fn fetched(body: &mut Body<'_>, positions: &Positions, out: &mut Output) -> Step<usize> {
    body.skip_from(1, 4)?;
    body.skip_from(7, 6)?;
    let (mut room, mut count) = (MAX_BATCH, 0);
    body.partitions(BY_ID, &out.context.clone(), |body, partition| {
        // The error, and three offsets.
        [(0, 10), (4, 8), (5, 8)].into_iter().try_for_each(|(from, bytes)| body.skip_from(from, bytes))?;
        // Only a consumer with `read_committed` gets these.
        let mut aborted = BTreeSet::new();
        if body.version >= 4 {
            body.each(|body| {
                let (producer, first) = (body.int(8)?, body.fields.big_endian(8)?);
                aborted.insert((first, producer));
                Ok(())
            })?;
        }
        body.skip_from(11, 4)?;
        let bytes = body.block()?;
        if !is_internal(&partition.0) {
            let mut records = Records::of(bytes, aborted, &mut room);
            // The broker sends whole batches.
            let position = positions.get(&partition).copied().unwrap_or(0);
            records.all.retain(|(offset, _)| *offset >= position);
            count += records.all.len();
            deliver(&partition, records, out);
        }
        Ok(())
    })?;
    Ok(count)
}

fn deliver(partition: &Partition, records: Records, out: &mut Output) {
    if !records.all.is_empty() || records.trouble.is_some() {
        out.delivery(Call { is_one_way: true, ..call(Verb::Read, "deliver", &partition.0, &records) });
    }
    let has_events = out.context.has_events;
    for (offset, content) in records.all.into_iter().filter(|_| has_events) {
        out.event(Event::Delivered(Delivered {
            number: out.number(),
            source: Destination::Topic(partition.0.clone()),
            content,
            place: Some(place(partition, offset)),
            needs_acknowledgement: true,
            is_redelivery: false,
        }));
    }
    records.trouble.into_iter().for_each(|why| out.event(Event::Unreadable(why)));
}

/// A commit of offsets that waits for its answer.
pub(super) struct Commit {
    group: String,
    is_transactional: bool,
    /// The call and the offset of each partition in which the group has moved.
    pub(super) moved: BTreeMap<Partition, (u64, u64)>,
}

impl Commit {
    /// The first version that names topics by ID.
    fn by_id(&self) -> i16 {
        if self.is_transactional { 6 } else { 10 }
    }
}

/// Takes an `OffsetCommit` or a `TxnOffsetCommit`. Clients repeat their offsets on a timer, which acknowledges nothing.
pub(super) fn commit(body: &mut Body<'_>, is_transactional: bool, out: &mut Output) -> Step<Commit> {
    let transaction = if is_transactional { Some(transaction(&body.text()?, out)) } else { None };
    let mut commit = Commit { group: body.text()?, is_transactional, moved: BTreeMap::new() };
    // The first versions with the member, its instance, and the leader's epoch.
    let [member, instance, epoch] = if is_transactional { [3, 3, 2] } else { [1, 7, 6] };
    body.skip(if is_transactional { 10 } else { 0 })?;
    body.skip_from(member, 4)?;
    for from in [member, instance] {
        if body.version >= from {
            body.text()?;
        }
    }
    body.skip(if !is_transactional && (2..=4).contains(&body.version) { 8 } else { 0 })?;
    body.partitions(commit.by_id(), &out.context.clone(), |body, partition| {
        let next = u64::try_from(body.int(8)?).unwrap_or(0);
        body.skip_from(epoch, 4)?;
        body.skip(if !is_transactional && body.version == 1 { 8 } else { 0 })?;
        body.text()?;
        let known =
            out.context.shared().kafka.offsets.get(&(commit.group.clone(), partition.clone())).copied();
        if next > 0 && known != Some(next) {
            let last = place(&partition, next - 1);
            let text = format!("up to {last} for {}", commit.group);
            let call = out.call(Call::new(Protocol::Kafka, Verb::Write, "ack", pattern(&partition.0), text));
            let (which, outcome) = (Which::UpTo(last), Outcome::Acknowledged);
            out.event(Event::Settled(Settled { which, outcome, transaction }));
            remember(&mut commit.moved, partition, (call, next));
        }
        Ok(())
    })?;
    Ok(commit)
}

pub(super) fn committed(body: &mut Body<'_>, mut commit: Commit, out: &mut Output) -> Step {
    body.skip_from(if commit.is_transactional { 0 } else { 3 }, 4)?;
    body.partitions(commit.by_id(), &out.context.clone(), |body, partition| {
        let error = error(body.int(2)?);
        let Some((call, next)) = commit.moved.remove(&partition) else { return Ok(()) };
        // A transaction may still be aborted.
        if error.is_none() && !commit.is_transactional {
            remember(&mut out.context.shared().kafka.offsets, (commit.group.clone(), partition), next);
        }
        out.reply(
            error.map_or_else(|| Reply::ok(call, false, String::new()), |error| Reply::error(call, error)),
        );
        Ok(())
    })
}
