//! The messages on one channel.

use super::settle;
use crate::broker::{Content, Delivered, Destination, Event, Outcome, Sent, Settled, Which};
use crate::context::remember;
use crate::text::digest;
use crate::{MAX_PENDING, Output};
use std::collections::BTreeMap;

/// The queue that a consumer or a get reads.
#[derive(Clone, Default)]
pub(super) struct Source {
    pub(super) queue: String,
    pub(super) is_automatic: bool,
}

#[derive(Default)]
struct Transaction {
    number: u64,
    sends: Vec<u64>,
    /// A rollback leaves these unacknowledged.
    settled: Vec<(u64, Delivery)>,
}

struct Delivery {
    number: u64,
    queue: String,
    /// How often a quorum queue has got it back. Other queues don't count that.
    returns: Option<u64>,
}

#[derive(Default)]
pub(super) struct Messages {
    /// By consumer tag. One whose tag the server chooses has none at first.
    pub(super) consumers: BTreeMap<String, Source>,
    /// That of the last get.
    pub(super) asked: Source,
    /// By publish sequence number.
    unconfirmed: BTreeMap<u64, u64>,
    /// The mandatory sends without an answer: their digests, and the reverse.
    digests: BTreeMap<u64, u64>,
    returnable: BTreeMap<(u64, u64), ()>,
    /// The sends that came back. The broker still confirms them.
    returned: BTreeMap<u64, ()>,
    /// By delivery tag.
    unacknowledged: BTreeMap<u64, Delivery>,
    open: Option<Transaction>,
    /// The transaction whose commit or rollback waits for its answer.
    ending: Option<Transaction>,
}

/// How a channel publishes.
#[derive(Clone, Copy)]
pub(super) struct Mode {
    /// The publish sequence number, if confirms are on.
    pub(super) sequence: Option<u64>,
    pub(super) is_transactional: bool,
    pub(super) is_mandatory: bool,
}

impl Messages {
    fn transaction(&mut self, out: &Output) -> &mut Transaction {
        self.open.get_or_insert_with(|| Transaction { number: out.number(), ..Transaction::default() })
    }

    pub(super) fn publish(
        &mut self,
        destination: Destination,
        content: Content,
        mode: Mode,
        out: &mut Output,
    ) {
        let number = out.number();
        let transaction = mode.is_transactional.then(|| {
            let transaction = self.transaction(out);
            transaction.sends.extend((transaction.sends.len() < MAX_PENDING).then_some(number));
            transaction.number
        });
        self.unconfirmed.extend(mode.sequence.map(|sequence| (sequence, number)));
        if mode.is_mandatory {
            let digest = identity(&destination, &content);
            remember(&mut self.digests, number, digest);
            remember(&mut self.returnable, (digest, number), ());
        }
        let asks_confirmation = mode.sequence.is_some() || mode.is_transactional;
        out.event(Event::Sent(Sent { number, destination, content, asks_confirmation, transaction }));
    }

    /// A returned message has no number, so it is known by its content.
    pub(super) fn returns(
        &mut self,
        destination: &Destination,
        content: &Content,
        why: &str,
        out: &mut Output,
    ) {
        let digest = identity(destination, content);
        if let Some((&(_, sent), ())) = self.returnable.range((digest, 0)..=(digest, u64::MAX)).next() {
            self.answer(sent, Err(why), out);
            remember(&mut self.returned, sent, ());
        }
    }

    fn answer(&mut self, sent: u64, result: Result<(), &str>, out: &mut Output) {
        if let Some(digest) = self.digests.remove(&sent) {
            self.returnable.remove(&(digest, sent));
        }
        if self.returned.remove(&sent).is_none() {
            out.answer(sent, result.map(|()| None));
        }
    }

    pub(super) fn confirm(
        &mut self,
        tag: u64,
        is_multiple: bool,
        result: Result<(), &str>,
        out: &mut Output,
    ) {
        for (_, sent) in settle(&mut self.unconfirmed, tag, is_multiple) {
            self.answer(sent, result, out);
        }
    }

    /// Takes the message with `tag`, which the broker may have delivered before, from the queue `from`.
    pub(super) fn deliver(
        &mut self,
        (tag, is_redelivery): (u64, bool),
        from: Source,
        (source, content): (Destination, Content),
        out: &mut Output,
    ) {
        let (number, needs_acknowledgement) = (out.number(), !from.is_automatic);
        if needs_acknowledgement {
            let returns = super::properties::number(&content.headers, "x-delivery-count");
            remember(&mut self.unacknowledged, tag, Delivery { number, queue: from.queue, returns });
        }
        let delivered =
            Delivered { number, source, content, place: None, needs_acknowledgement, is_redelivery };
        out.event(Event::Delivered(delivered));
    }

    pub(super) fn settle(
        &mut self,
        which: (u64, bool),
        outcome: Outcome,
        is_transactional: bool,
        out: &mut Output,
    ) {
        for (tag, delivery) in settle(&mut self.unacknowledged, which.0, which.1) {
            let which = Which::Delivery(delivery.number);
            let limit = out.context.shared().dead_lettering.get(&delivery.queue).copied();
            let outcome = match (outcome, limit) {
                (Outcome::Rejected, Some(_)) => Outcome::DeadLettered,
                (Outcome::Requeued, Some(limit)) if delivery.returns >= Some(limit) => Outcome::DeadLettered,
                _ => outcome,
            };
            let transaction = is_transactional.then(|| {
                let transaction = self.transaction(out);
                transaction
                    .settled
                    .extend((transaction.settled.len() < MAX_PENDING).then_some((tag, delivery)));
                transaction.number
            });
            out.event(Event::Settled(Settled { which, outcome, transaction }));
        }
    }

    pub(super) fn asks_to_end(&mut self, commits: bool) {
        self.ending = self.open.take();
        if let Some(transaction) = self.ending.as_mut().filter(|_| !commits) {
            self.unacknowledged.extend(transaction.settled.drain(..));
        }
    }

    /// Takes the end of a transaction, which is committed unless there is a reason.
    pub(super) fn end(&mut self, result: Result<(), &str>, out: &mut Output) {
        let Some(Transaction { number, sends, .. }) = self.ending.take() else { return };
        sends.into_iter().for_each(|sent| self.answer(sent, result, out));
        out.event(if result.is_ok() { Event::Committed(number) } else { Event::Aborted(number) });
    }

    /// The server has closed the channel.
    pub(super) fn close(mut self, error: &str, out: &mut Output) {
        self.confirm(0, true, Err(error), out);
        self.end(Err(error), out);
        self.asks_to_end(false);
        self.end(Err(error), out);
    }
}

fn identity(destination: &Destination, content: &Content) -> u64 {
    digest(destination.to_string().as_bytes()) ^ digest(&content.payload).rotate_left(1)
}
