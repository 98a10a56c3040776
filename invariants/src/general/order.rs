//! `order`: the queue is FIFO, as far as clients can know. Items of one group are delivered one after
//! another, and only that lets an item be overtaken. Every delivery is counted, and no token repeats.

mod groups;
mod messages;
mod stairs;

use crate::names::{Names, Stamp};
use crate::table::{Series, Table};
use crate::verdict::Violations;
use crate::{Bound, Invariant, Keepers, Law, Outcome};
use groups::Groups;
use messages::Messages;
use sim::duration_text;
use sim::history::{Event, Fact, Id};
use sim::plan::Plan;
use stairs::{HandOut, Stairs};

/// First in, first out: items are delivered in the order of their acknowledgements, those of one group one after
/// another, and every delivery is counted.
pub const LAW: Law = Law {
    name: "order",
    sentence: "jobs leave the queue in order, one at a time per group",
    needs: "two items that are handed out",
    survives: &[Bound::MinorityOfDisks(Keepers::Queue)],
    make: |plan| Box::new(Order::new(plan)),
};

/// Number of recent deliveries whose tokens are compared.
const RECENT: usize = 1 << 16;

/// The law's state: checks linearizability of a queue whose order is known.
///
/// An item's position is its linearization point, so the order is right if it respects real time: an item
/// sent after another's acknowledgement must be behind it. Deliveries are right if their tokens have the
/// order of the positions. Each new one only needs to fit between its neighbours, so no search is needed (the
/// patterns of Bouajjani, Emmi, Enea and Hamza 2015 that remain when the order is known). Lost answers leave
/// gaps. A redelivered item keeps its position, which says nothing about order.
///
/// An item must be overtaken while an earlier one of its group is unfinished. The first report of an end is
/// made as it happens, so the next item can't have been delivered before it.
struct Order {
    names: Names,
    items: Table<Id, Item>,
    handed: Stairs,
    groups: Groups,
    /// Deliveries by token.
    tokens: Series<(Id, u32, Stamp)>,
    /// The highest acknowledged position.
    acknowledged: Option<Acknowledged>,
    violations: Violations,
    compared: u64,
    messages: Messages,
}

/// An acknowledged item.
#[derive(Clone, Copy)]
struct Acknowledged {
    position: u64,
    id: Id,
    stamp: Stamp,
}

/// An item, until its client has finished and it was delivered.
#[derive(Default)]
struct Item {
    position: Option<u64>,
    group: Option<u32>,
    /// The log position from which it was ready.
    ready: u64,
    is_over: bool,
    /// Whether it is quarantined and may be redriven.
    is_aside: bool,
    /// Tokens up to this one belong to its position before a redrive.
    since: u64,
    /// The highest position acknowledged before it was sent, which it must be behind.
    behind: Option<Acknowledged>,
    /// The latest delivery: token and number.
    latest: Option<(u64, u32, Stamp)>,
    settled: bool,
}

impl Order {
    fn new(plan: &Plan) -> Self {
        Self {
            names: Names::of(plan),
            items: Table::default(),
            handed: Stairs::default(),
            groups: Groups::default(),
            tokens: Series::default(),
            acknowledged: None,
            violations: Violations::default(),
            compared: 0,
            messages: Messages::default(),
        }
    }

    fn enqueue(&mut self, event: &Event, id: Id, position: u64) {
        let Some(item) = self.items.get_mut(&id).filter(|item| item.position.is_none()) else { return };
        (item.position, item.ready) = (Some(position), position);
        if let Some(group) = item.group {
            self.groups.join(group, position, id, event);
        }
        if let Some(first) = item.behind.take().filter(|first| first.position > position) {
            let acknowledged = first.stamp.event(Fact::Acknowledge { id: first.id });
            let (before, acknowledged_at) = (first.position, duration_text::readable(acknowledged.at_ns));
            let message = format!(
                "request {id} was sent after another was acknowledged at {acknowledged_at}, but overtook it: position {position} \
                 instead of above {before}"
            );
            let lines = vec![self.names.line(&acknowledged), self.names.line(event)];
            self.violations.add_all(event.at_ns, "overtaken", Some(id), message, lines);
        }
    }

    fn acknowledge(&mut self, event: &Event, id: Id) {
        let Some(position) = self.items.get(&id).and_then(|item| item.position) else { return };
        if self.acknowledged.is_none_or(|highest| highest.position < position) {
            self.acknowledged = Some(Acknowledged { position, id, stamp: Stamp::of(event) });
        }
    }

    fn deliver(&mut self, event: &Event, id: Id, delivery: u32, token: u64) {
        self.distinguish(event, id, delivery, token);
        if self.items.get(&id).is_some_and(|item| token <= item.since) {
            return;
        }
        self.count(event, id, delivery, token);
        if self.deliver_in_turn(event, id, token) && delivery == 1 {
            self.deliver_first(event, id, token);
        }
        self.forget(id);
    }

    /// Each token belongs to one delivery.
    fn distinguish(&mut self, event: &Event, id: Id, delivery: u32, token: u64) {
        let (first, counted, stamp) =
            *self.tokens.get_or_insert_with(token, || (id, delivery, Stamp::of(event)));
        if (first, counted) != (id, delivery) {
            let message = format!("two deliveries have the same token {token}");
            let before = stamp.event(Fact::Deliver { id: first, delivery: counted, token });
            let lines = vec![self.names.line(&before), self.names.line(event)];
            self.violations.add_all(event.at_ns, "one token twice", Some(id), message, lines);
        }
        self.tokens.keep_last(RECENT);
    }

    /// An item's delivery numbers must increase with the tokens.
    fn count(&mut self, event: &Event, id: Id, delivery: u32, token: u64) {
        let Some(item) = self.items.get_mut(&id) else { return };
        let (latest, counted, stamp) = *item.latest.get_or_insert((token, delivery, Stamp::of(event)));
        if (latest, counted) < (token, delivery) {
            item.latest = Some((token, delivery, Stamp::of(event)));
        }
        if delivery == 0 || (latest < token) != (counted < delivery) {
            let message = format!("delivery {delivery} of request {id} follows delivery {counted}");
            let before = stamp.event(Fact::Deliver { id, delivery: counted, token: latest });
            let lines = vec![self.names.line(&before), self.names.line(event)];
            self.violations.add_all(event.at_ns, "hand-outs not counted", Some(id), message, lines);
        }
    }

    /// Whether a delivered item was the first of its group.
    fn deliver_in_turn(&mut self, event: &Event, id: Id, token: u64) -> bool {
        let Some(Item { position: Some(position), group: Some(group), .. }) = self.items.get(&id) else {
            return true;
        };
        let (position, group) = (*position, *group);
        let (message, other) = if let Some((earlier, enqueued)) = self.groups.earlier(group, position) {
            let message = format!(
                "request {id} was delivered before the earlier request {earlier} of its group had ended"
            );
            (message, enqueued.clone())
        } else if let Some(other) = self.groups.hand_out(group, position, token, event) {
            (format!("the deliveries of group {group} are out of order, by their tokens"), other)
        } else {
            self.compared += 1;
            return true;
        };
        let lines = vec![self.names.line(&other), self.names.line(event)];
        self.violations.add_all(event.at_ns, "out of turn", Some(id), message, lines);
        false
    }

    fn deliver_first(&mut self, event: &Event, id: Id, token: u64) {
        let Some(Item { position: Some(position), ready, .. }) = self.items.get(&id) else { return };
        let new = HandOut { position: *position, ready: *ready, id, stamp: Stamp::of(event) };
        self.compared += u64::from(!self.handed.is_empty());
        if let Some(pair) = self.handed.add(token, new) {
            let [first, second] = pair.map(|(_, item)| item.position);
            let message =
                format!("the item at position {first} was delivered before the one at position {second}");
            let lines = pair.map(|(token, item)| self.names.line(&item.event(token))).to_vec();
            self.violations.add_all(event.at_ns, "out of order", Some(id), message, lines);
        }
    }

    /// An item ended at position `ended`.
    fn end(&mut self, event: &Event, id: Id, ended: u64) {
        let Some(item) = self.items.get_mut(&id) else { return };
        let Some(position) = item.position.filter(|position| *position < ended && !item.is_over) else {
            return;
        };
        item.is_over = true;
        item.is_aside = matches!(event.fact, Fact::Quarantine { .. });
        if let Some(group) = item.group {
            if let Some((earlier, enqueued)) = self.groups.earlier(group, position) {
                let message = format!("request {id} ended before the earlier request {earlier} of its group");
                let lines = vec![self.names.line(enqueued), self.names.line(event)];
                self.violations.add_all(event.at_ns, "over out of turn", Some(id), message, lines);
            }
            let next = self.groups.leave(group, position);
            if let Some(next) = next.and_then(|next| self.items.get_mut(&next)) {
                next.ready = next.ready.max(ended);
            }
        }
        self.forget(id);
    }

    /// A quarantined item is redriven; from `position` on it counts as a new one.
    fn put_back(&mut self, event: &Event, id: Id, position: u64, token: u64) {
        let Some(item) = self.items.get_mut(&id) else { return };
        if item.position.is_none_or(|before| before >= position) {
            return;
        }
        (item.position, item.ready) = (Some(position), position);
        (item.is_over, item.is_aside, item.since, item.latest) = (false, false, token, None);
        if let Some(group) = item.group {
            self.groups.join(group, position, id, event);
        }
    }

    /// Forgets a finished item.
    fn forget(&mut self, id: Id) {
        let waited_for = |item: &Item| item.group.is_some() && !item.is_over;
        let done = |item: &Item| item.latest.is_some() && item.settled && !waited_for(item) && !item.is_aside;
        if self.items.get(&id).is_some_and(done) {
            self.items.remove(&id);
        }
    }
}

impl Invariant for Order {
    fn observe(&mut self, event: &Event) {
        self.messages.observe(event, &self.names, &mut self.violations);
        match event.fact {
            Fact::Submit { id, attempt: 1 } => {
                let behind = self.acknowledged;
                self.items.insert(id, Item { behind, ..Item::default() });
            }
            Fact::Join { id, group } => {
                if let Some(item) = self.items.get_mut(&id).filter(|item| item.position.is_none()) {
                    item.group = Some(group);
                }
            }
            Fact::Enqueue { id, position } => self.enqueue(event, id, position),
            Fact::Finish { id, position, .. } | Fact::Quarantine { id, position, .. } => {
                self.end(event, id, position);
            }
            Fact::Acknowledge { id } => self.acknowledge(event, id),
            Fact::Deliver { id, delivery, token } => self.deliver(event, id, delivery, token),
            Fact::Redrive { id, position, token } => self.put_back(event, id, position, token),
            Fact::Receive { id, .. } | Fact::Refuse { id, .. } | Fact::GiveUp { id } => {
                if let Some(item) = self.items.get_mut(&id) {
                    item.settled = true;
                }
                self.forget(id);
            }
            _ => {}
        }
    }

    fn broken(&self) -> bool {
        !self.violations.is_empty()
    }

    fn finish(self: Box<Self>) -> Outcome {
        let exercised = self.compared + self.messages.compared;
        let unknown = (self.messages.retaken > 0).then(|| {
            let late = sim::text::counted(self.messages.retaken, "message");
            format!("{late} came out of order, which a pull whose answer was lost may explain")
        });
        Outcome { violations: self.violations.into_vec(), exercised, unknown }
    }
}
