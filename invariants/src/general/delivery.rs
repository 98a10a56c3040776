//! `delivery`: every acknowledged request is done, exactly once. Every message that a broker confirms is handled, at least once.

mod messages;

pub use super::log::AS_DOCUMENTED;
use crate::ids::IdSet;
use crate::names::{Names, Stamp};
use crate::table::Table;
use crate::verdict::Violations;
use crate::{Bound, Invariant, Keepers, Law, Outcome};
use messages::Messages;
pub use messages::{Confirmed, confirmations};
use sim::duration_text;
use sim::history::{Digest, Event, Fact, Id, NodeIndex};
use sim::plan::Plan;
use std::collections::BTreeMap;
use std::collections::hash_map::Entry;

/// Every acknowledged request is done, takes effect once, and nothing is done that no client requested.
pub const LAW: Law = Law {
    name: "delivery",
    sentence: "every accepted request is done exactly once, and every confirmed message arrives",
    needs: "an acknowledged request, and a service that finishes requests; or a confirmed message",
    survives: &[Bound::MinorityOfDisks(Keepers::Queue)],
    make: |plan| Box::new(Delivery::new(plan)),
};

/// A request that isn't settled yet.
#[derive(Clone, Debug, Default)]
struct Item {
    acknowledged_ns: Option<u64>,
    /// Number of acknowledgements, without repetitions before a quarantine. Each after the first is for a redrive.
    acknowledgements: u64,
    /// The position of its enqueueing.
    enqueued: Option<(u64, Stamp)>,
    finished: Option<Finished>,
    /// Changes between queue and quarantine, by the position of their command. Few requests have any.
    quarantine: BTreeMap<u64, (QuarantineChange, Event)>,
    /// Whether its client is done with it.
    settled: bool,
    last_seen: Option<(u64, NodeIndex, &'static str)>,
}

/// How a request was finished.
#[derive(Clone, Copy, Debug)]
struct Finished {
    /// The command's position.
    position: u64,
    output: Option<Digest>,
    stamp: Stamp,
}

/// A move into or out of quarantine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum QuarantineChange {
    /// This ends the request, unless it is redriven.
    Quarantined,
    /// It must be done after all.
    Redriven,
}

impl Item {
    fn is_over(&self) -> bool {
        self.finished.is_some() || self.is_quarantined()
    }

    fn is_quarantined(&self) -> bool {
        self.quarantined_by().is_some()
    }

    /// The command that finished or quarantined the request `id`.
    fn ended_by(&self, id: Id) -> Option<Event> {
        let finish =
            |Finished { position, output, stamp }| stamp.event(Fact::Finish { id, position, output });
        self.finished.map(finish).or_else(|| self.quarantined_by().cloned())
    }

    fn quarantined_by(&self) -> Option<&Event> {
        self.quarantine
            .values()
            .next_back()
            .filter(|(change, _)| *change == QuarantineChange::Quarantined)
            .map(|(_, event)| event)
    }

    /// Whether a redrive was acknowledged that never happened.
    fn lacks_a_redrive(&self) -> bool {
        let redrives = self.quarantine.values().filter(|(change, _)| *change == QuarantineChange::Redriven);
        !self.quarantine.is_empty() && self.acknowledgements > 1 + redrives.count() as u64
    }

    fn quarantine_change(&self, position: u64) -> Option<QuarantineChange> {
        self.quarantine.get(&position).map(|(change, _)| *change)
    }
}

/// The state of the law.
///
/// To save memory, a finished and settled request is only remembered in a set of id ranges. A lagging replica
/// repeats old steps, with positions up to the highest one seen; that distinguishes them from new ones. The
/// first replica to report a step has just applied it, so new steps come in the order of their positions.
struct Delivery {
    names: Names,
    items: Table<Id, Item>,
    /// Finished requests.
    over: IdSet,
    highest_position: Option<u64>,
    violations: Violations,
    acknowledged: u64,
    /// Whether any node reports what happens to requests.
    has_queue: bool,
    /// Whether any client got an answer.
    has_answers: bool,
    /// Writes and reads that weren't submitted.
    of_store: IdSet,
    drained: bool,
    messages: Messages,
}

impl Delivery {
    fn new(plan: &Plan) -> Self {
        Self {
            names: Names::of(plan),
            items: Table::default(),
            over: IdSet::default(),
            highest_position: None,
            violations: Violations::default(),
            acknowledged: 0,
            has_queue: false,
            has_answers: false,
            of_store: IdSet::default(),
            drained: false,
            messages: Messages::default(),
        }
    }

    /// If clients get answers but nothing is enqueued or finished, the service has no queue, like most
    /// services.
    fn is_exercised(&self) -> bool {
        self.has_queue || !self.has_answers
    }

    /// The request's entry, for events that need a submitted request; `None` if it is finished. A request
    /// that wasn't submitted is a violation.
    fn asked(&mut self, event: &Event, id: Id) -> Option<&mut Item> {
        let item = match self.items.entry(id) {
            Entry::Occupied(item) => item.into_mut(),
            // A request is either open or finished.
            Entry::Vacant(_) if self.over.contains(id) => return None,
            Entry::Vacant(vacant) => {
                let line = self.names.line(event);
                let word = event.fact.word();
                let message = format!("request {id} was never submitted, but there is an event: {word}");
                self.violations.add(event.at_ns, &format!("invented {word}"), Some(id), message, line);
                vacant.insert(Item::default())
            }
        };
        item.last_seen = Some((event.at_ns, event.node, event.fact.word()));
        Some(item)
    }

    fn enqueue(&mut self, event: &Event, id: Id, position: u64) {
        let Some(item) = self.asked(event, id) else { return };
        let (before, stamp) = *item.enqueued.get_or_insert((position, Stamp::of(event)));
        if before != position {
            let first = stamp.event(Fact::Enqueue { id, position: before });
            let lines = vec![self.names.line(&first), self.names.line(event)];
            let message = format!("request {id} was enqueued at position {before} and again at {position}");
            self.violations.add_all(event.at_ns, "enqueued twice", Some(id), message, lines);
        }
    }

    /// Whether the command at `position` is newer than all seen so far.
    fn reach(&mut self, position: u64) -> bool {
        let is_new = self.highest_position.is_none_or(|highest| position > highest);
        self.highest_position = self.highest_position.max(Some(position));
        is_new
    }

    /// The request ends: it is done or quarantined.
    fn end(&mut self, event: &Event, id: Id, position: u64, quarantines: bool) {
        let is_new = self.reach(position);
        let again = match self.asked(event, id) {
            Some(item)
                if quarantines && item.quarantine_change(position) == Some(QuarantineChange::Quarantined) =>
            {
                None
            }
            Some(item) if !quarantines && item.finished.is_some_and(|first| first.position == position) => {
                None
            }
            Some(item) => {
                let first = item.ended_by(id);
                if let Fact::Finish { output, .. } = event.fact {
                    item.finished = Some(Finished { position, output, stamp: Stamp::of(event) });
                } else {
                    item.quarantine.insert(position, (QuarantineChange::Quarantined, event.clone()));
                }
                first.map(Some)
            }
            // It was finished already, and a new command finishes it again.
            None => is_new.then_some(None),
        };
        if let Some(first) = again {
            let lines = first.iter().chain([event]).map(|event| self.names.line(event)).collect();
            let message = format!("request {id} was done twice, the second time at position {position}");
            self.violations.add_all(event.at_ns, "effect twice", Some(id), message, lines);
        }
        self.forget(id);
    }

    /// A quarantined request is redriven, so it must be done after all.
    fn put_back(&mut self, event: &Event, id: Id, position: u64) {
        let is_new = self.reach(position);
        let in_vain = match self.asked(event, id) {
            Some(item) if item.quarantine_change(position) == Some(QuarantineChange::Redriven) => false,
            Some(item) => {
                let was_quarantined = item.is_quarantined() && item.finished.is_none();
                item.quarantine.insert(position, (QuarantineChange::Redriven, event.clone()));
                !was_quarantined
            }
            None => is_new,
        };
        if in_vain {
            let line = self.names.line(event);
            let message = format!("request {id} was redriven at position {position}, but wasn't quarantined");
            self.violations.add(event.at_ns, "put back and not aside", Some(id), message, line);
        }
    }

    fn settle(&mut self, event: &Event, id: Id) {
        if let Some(item) = self.asked(event, id) {
            item.settled = true;
        }
        self.forget(id);
    }

    /// Forgets a request if no later event can concern it.
    fn forget(&mut self, id: Id) {
        // A quarantined request can still be redriven.
        let done = |item: &Item| item.settled && item.finished.is_some();
        if self.items.get(&id).is_some_and(done) {
            self.items.remove(&id);
            self.over.insert(id);
        }
    }

    fn report_missing(&mut self, at_ns: u64) {
        let items = std::mem::take(&mut self.items);
        let missing = |(_, item): &(&Id, &Item)| {
            item.acknowledged_ns.is_some() && !item.is_over() || item.lacks_a_redrive()
        };
        for (id, item) in items.sorted().into_iter().filter(missing) {
            let acknowledged = duration_text::readable(item.acknowledged_ns.unwrap_or_default());
            if item.lacks_a_redrive() {
                let message =
                    format!("a redrive of request {id} was acknowledged at {acknowledged}, but never done");
                let lines = item.quarantined_by().map(|event| self.names.line(event)).into_iter().collect();
                self.violations.add_all(at_ns, "redrive never done", Some(*id), message, lines);
                continue;
            }
            let (seen_ns, node, word) = item.last_seen.unwrap_or((0, NodeIndex(u32::MAX), "nothing"));
            let seen = format!("{word} on {} at {}", self.names.name(node), duration_text::readable(seen_ns));
            let enqueued = item
                .enqueued
                .map_or("never enqueued".to_owned(), |(at, _)| format!("enqueued at position {at}"));
            let shape =
                if item.enqueued.is_some() { "missing after enqueue" } else { "missing without enqueue" };
            let message = format!("request {id} was acknowledged at {acknowledged}, but never done");
            let line = format!("{id}: acknowledged at {acknowledged}, {enqueued}, last seen: {seen}");
            self.violations.add(at_ns, shape, Some(*id), message, line);
        }
        self.items = items;
    }
}

impl Invariant for Delivery {
    fn observe(&mut self, event: &Event) {
        self.messages.observe(event, &self.names, &mut self.violations);
        self.has_queue |=
            matches!(event.fact, Fact::Enqueue { .. } | Fact::Finish { .. } | Fact::Quarantine { .. });
        match event.fact {
            Fact::Submit { id, .. } if !self.over.contains(id) => {
                let item = self.items.entry(id).or_default();
                item.last_seen = Some((event.at_ns, event.node, "submit"));
            }
            Fact::Acknowledge { id } => {
                if let Some(item) = self.asked(event, id) {
                    let is_first = item.acknowledged_ns.replace(event.at_ns).is_none();
                    item.acknowledgements += u64::from(is_first || !item.quarantine.is_empty());
                    self.acknowledged += u64::from(is_first);
                }
            }
            Fact::Enqueue { id, position } => self.enqueue(event, id, position),
            Fact::Deliver { id, .. } => {
                self.asked(event, id);
            }
            Fact::Finish { id, position, .. } => self.end(event, id, position, false),
            Fact::Quarantine { id, position, .. } => self.end(event, id, position, true),
            Fact::Redrive { id, position, .. } => self.put_back(event, id, position),
            Fact::Done { .. } => self.has_answers = true,
            Fact::Receive { id, output } => {
                self.has_answers = true;
                // An answer without content is no result.
                let is_made = !self.has_queue || output == id.digest();
                if !is_made && self.items.get(&id).is_some_and(|item| item.finished.is_none()) {
                    let line = self.names.line(event);
                    let message =
                        format!("the client of request {id} received a result that no worker produced");
                    self.violations.add(event.at_ns, "result never made", Some(id), message, line);
                }
                self.settle(event, id);
            }
            // A write or a read needs no `submit`.
            Fact::Write { id, .. }
            | Fact::Delete { id, .. }
            | Fact::Read { id, .. }
            | Fact::Add { id, .. }
            | Fact::Publish { id, .. }
            | Fact::Transact { id, .. }
            | Fact::CompareAndSet { id, .. }
                if !self.items.contains_key(&id) =>
            {
                self.of_store.insert(id);
            }
            Fact::Refuse { id, .. } | Fact::GiveUp { id }
                if !self.items.contains_key(&id) && self.of_store.contains(id) => {}
            Fact::Refuse { id, .. } | Fact::GiveUp { id } => self.settle(event, id),
            Fact::Drained {} => {
                self.drained = true;
                if self.is_exercised() {
                    self.report_missing(event.at_ns);
                }
            }
            _ => {}
        }
    }

    fn broken(&self) -> bool {
        !self.violations.is_empty()
    }

    fn remark(&self) -> Option<String> {
        self.messages.remark()
    }

    fn finish(self: Box<Self>) -> Outcome {
        let open = |item: &&Item| item.acknowledged_ns.is_some() && !item.is_over();
        let exercised = if self.is_exercised() { self.acknowledged } else { 0 };
        let open = if self.is_exercised() { self.items.values().filter(open).count() } else { 0 };
        let unknown = (!self.drained && open > 0).then(|| {
            format!("the run ended before the service had drained: {open} acknowledged requests aren't done")
        });
        Outcome {
            violations: self.violations.into_vec(),
            exercised: exercised + self.messages.confirmed(),
            unknown: unknown.or_else(|| self.messages.unknown()),
        }
    }
}
