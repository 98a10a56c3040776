//! The requests of a producer: its records, and its transactions.

use super::fields::{Body, Partition};
use super::records::Records;
use super::{call, error, is_internal, place};
use crate::broker::{Destination, Event, Sent};
use crate::context::remember;
use crate::{Call, MAX_BATCH, Output, Reply, Step, Verb};
use std::collections::{BTreeMap, BTreeSet};

/// The first version of `Produce` that names topics by ID.
const BY_ID: i16 = 13;

/// The call and the sends of each partition of a `Produce`.
pub(super) type Batches = BTreeMap<Partition, (u64, Vec<u64>)>;

/// The transaction that a transactional ID has open.
pub(super) struct Transaction {
    number: u64,
    /// Its producer has asked to commit it.
    may_be_committed: bool,
}

/// The number of the transaction that `id` has open. Its first record or offset begins it.
pub(super) fn transaction(id: &str, out: &Output) -> u64 {
    let mut shared = out.context.shared();
    // A producer goes on only after its commit has ended, even if no answer said so.
    if let Some(open) = shared.kafka.transactions.get(id).filter(|open| !open.may_be_committed) {
        return open.number;
    }
    let number = shared.number();
    remember(&mut shared.kafka.transactions, id.to_owned(), Transaction { number, may_be_committed: false });
    number
}

/// Returns the batches that wait for an answer, unless `acks` is 0.
pub(super) fn produce(body: &mut Body<'_>, out: &mut Output) -> Step<Option<Batches>> {
    let id = if body.version >= 3 { body.text()? } else { String::new() };
    let (asks_confirmation, _timeout) = (body.int(2)? != 0, body.skip(4)?);
    let is_one_way = !asks_confirmation;
    let transaction = (!id.is_empty()).then(|| transaction(&id, out));
    let (mut batches, mut room) = (Batches::new(), MAX_BATCH);
    body.partitions(BY_ID, &out.context.clone(), |body, partition| {
        let (bytes, topic) = (body.block()?, &partition.0);
        if is_internal(topic) {
            return Ok(());
        }
        let records = Records::of(bytes, BTreeSet::new(), &mut room);
        let call = out.call(Call { is_one_way, ..call(Verb::Write, "publish", topic, &records) });
        let mut sends = Vec::new();
        let has_events = out.context.has_events;
        for (_, content) in records.all.into_iter().filter(|_| has_events) {
            let (number, destination) = (out.number(), Destination::Topic(topic.clone()));
            out.event(Event::Sent(Sent { number, destination, content, asks_confirmation, transaction }));
            sends.push(number);
        }
        records.trouble.into_iter().for_each(|why| out.event(Event::Unreadable(why)));
        batches.insert(partition, (call, sends));
        Ok(())
    })?;
    Ok(asks_confirmation.then_some(batches))
}

pub(super) fn produced(body: &mut Body<'_>, mut batches: Batches, out: &mut Output) -> Step {
    body.partitions(BY_ID, &out.context.clone(), |body, partition| {
        let (code, first) = (body.int(2)?, u64::try_from(body.int(8)?).ok());
        body.skip_from(2, 8)?;
        body.skip_from(5, 8)?;
        if body.version >= 8 {
            body.each(|body| body.skip(4).and_then(|()| body.text()).map(drop))?;
            body.text()?;
        }
        let Some((call, sends)) = batches.remove(&partition) else { return Ok(()) };
        // DUPLICATE_SEQUENCE_NUMBER says that the broker has the batch, though no longer where.
        let error = error(code).filter(|_| code != 46);
        let at = |index: u64| first.map(|first| place(&partition, first.saturating_add(index)));
        out.reply(match &error {
            Some(error) => Reply::error(call, error.clone()),
            None => Reply::ok(call, false, at(0).map(|place| place.to_string()).unwrap_or_default()),
        });
        for (index, sent) in (0..).zip(sends) {
            out.answer(sent, error.as_ref().map_or_else(|| Ok(at(index)), Err));
        }
        Ok(())
    })
}

/// A request that ends the transaction of a transactional ID.
pub(super) struct Ending {
    id: String,
    /// What its success means, if that is known.
    event: Option<Event>,
}

/// Takes an `EndTxn`, and returns whether it commits.
pub(super) fn end(body: &mut Body<'_>, out: &Output) -> Step<(Ending, bool)> {
    let (id, _producer, commits) = (body.text()?, body.skip(10)?, body.int(1)? != 0);
    let event = out.context.shared().kafka.transactions.get_mut(&id).map(|open| {
        open.may_be_committed = commits;
        if commits { Event::Committed(open.number) } else { Event::Aborted(open.number) }
    });
    Ok((Ending { id, event }, commits))
}

/// Takes an `InitProducerId`, which aborts what an earlier producer with that ID has left open.
pub(super) fn begin_anew(body: &mut Body<'_>, out: &Output) -> Step<Ending> {
    let (id, shared) = (body.text()?, out.context.shared());
    let open = shared.kafka.transactions.get(&id).filter(|open| !open.may_be_committed);
    Ok(Ending { event: open.map(|open| Event::Aborted(open.number)), id })
}

/// Takes the answer to either, and returns its error.
pub(super) fn ended(body: &mut Body<'_>, ending: Ending, out: &mut Output) -> Step<Option<String>> {
    let (_throttled, error) = (body.skip(4)?, error(body.int(2)?));
    if error.is_none() && out.context.shared().kafka.transactions.remove(&ending.id).is_some() {
        ending.event.into_iter().for_each(|event| out.event(event));
    }
    Ok(error)
}
