//! `mutex` and `fencing`: one lock holder at a time, and protection against outdated holders where that can't
//! be guaranteed.

use crate::names::{Names, Stamp};
use crate::table::{Series, Table};
use crate::verdict::Violations;
use crate::{Bound, Invariant, Keepers, Law, Outcome};
use sim::duration_text;
use sim::history::{Event, Fact, NodeIndex};
use std::collections::VecDeque;
use std::sync::Arc;

/// No two holders at the same true time.
///
/// A lease depends on clocks: its holder stops by its own clock, and the queue reassigns it by another. So
/// this holds only while clocks agree within the lease's margin and no holder sleeps through its end, which
/// is what the bounds say. [`FENCING`] must hold beyond them.
pub const MUTEX: Law = Law {
    name: "mutex",
    sentence: "no two nodes hold the same lock at once",
    needs: "a node that acquires a lock",
    survives: &[
        Bound::ClockDrift { parts_per_million_max: 10_000 },
        Bound::Pause { ns_max: 500_000_000 },
        Bound::MinorityOfDisks(Keepers::Queue),
    ],
    make: |plan| {
        Box::new(Mutex {
            names: Names::of(plan),
            clients: plan.nodes.iter().map(sim::plan::NodePlan::is_client).collect(),
            holders: Table::default(),
            violations: Violations::default(),
            acquired: 0,
        })
    },
};

/// Nothing accepts a command from an outdated holder. The issuer of leases must remember their tokens, which
/// a queue that loses its disks doesn't.
pub const FENCING: Law = Law {
    name: "fencing",
    sentence: "writes with an outdated lease token are rejected",
    needs: "a write with a lease token",
    survives: &[Bound::MinorityOfDisks(Keepers::Queue)],
    make: |plan| {
        Box::new(Fencing {
            names: Names::of(plan),
            leases: Table::default(),
            order: VecDeque::new(),
            violations: Violations::default(),
            taken: 0,
        })
    },
};

struct Mutex {
    names: Names,
    /// By node, whether the built-in clients run on it. Each of their requests is a holder of its own.
    clients: Vec<bool>,
    /// By lease, the nodes that act as its holder; each other node at most once.
    holders: Table<String, Vec<Holder>>,
    violations: Violations,
    acquired: u64,
}

/// A node that acts as holder, since this event and with this token.
#[derive(Clone, Copy)]
struct Holder {
    token: u64,
    stamp: Stamp,
}

impl Mutex {
    fn acquire(&mut self, event: &Event, lease: &str, token: u64) {
        self.acquired += 1;
        let new = Holder { token, stamp: Stamp::of(event) };
        let Some(holders) = self.holders.get_mut(lease) else {
            self.holders.insert(lease.to_owned(), vec![new]);
            return;
        };
        let is_client = |node: NodeIndex| self.clients.get(node.0 as usize) == Some(&true);
        holders.retain(|holder| {
            holder.stamp.node != event.node || is_client(event.node) && holder.token != token
        });
        let other = holders.iter().min_by_key(|holder| holder.stamp.node).copied();
        holders.push(new);
        if let Some(Holder { token, stamp }) = other {
            let name = |node: NodeIndex, token: u64| match is_client(node) {
                true => format!("the client with token {token}"),
                false => self.names.name(node).to_string(),
            };
            let (one, two) = (name(stamp.node, token), name(event.node, new.token));
            let since = duration_text::readable(stamp.at_ns);
            let message = format!("{two} holds `{lease}`, which {one} has held since {since}");
            let earlier = stamp.event(Fact::Acquire { lease: lease.to_owned(), token });
            let lines = vec![self.names.line(&earlier), self.names.line(event)];
            self.violations.add_all(event.at_ns, "two holders", None, message, lines);
        }
    }

    fn release(&mut self, node: NodeIndex, lease: &str, token: u64) {
        let Some(holders) = self.holders.get_mut(lease) else { return };
        holders.retain(|holder| (holder.stamp.node, holder.token) != (node, token));
        if holders.is_empty() {
            self.holders.remove(lease);
        }
    }
}

impl Invariant for Mutex {
    fn observe(&mut self, event: &Event) {
        match &event.fact {
            Fact::Acquire { lease, token } => self.acquire(event, lease, *token),
            Fact::Release { lease, token } => self.release(event.node, lease, *token),
            // A dead process holds nothing.
            Fact::Exit { .. } => {
                self.holders.retain(|_, holders| {
                    holders.retain(|holder| holder.stamp.node != event.node);
                    !holders.is_empty()
                });
            }
            _ => {}
        }
    }

    fn broken(&self) -> bool {
        !self.violations.is_empty()
    }

    fn finish(self: Box<Self>) -> Outcome {
        Outcome { violations: self.violations.into_vec(), exercised: self.acquired, unknown: None }
    }
}

/// Number of leases that are remembered, by first use.
const RECENT: usize = 1 << 14;

struct Fencing {
    names: Names,
    leases: Table<Arc<str>, Seen>,
    /// Leases in order of first use.
    order: VecDeque<Arc<str>>,
    violations: Violations,
    taken: u64,
}

/// What was seen of one lease.
#[derive(Default)]
struct Seen {
    /// First use of each token.
    owners: Series<Stamp>,
    /// Accepted commands by position, with the holder's token.
    taken: Series<(u64, Stamp)>,
}

impl Seen {
    /// Evidence that a later token was in use when this command was accepted: a later command was accepted
    /// before, or a later holder had started. The first report of a command is made as it is accepted.
    fn later(&self, lease: &str, token: u64, position: u64) -> Option<Event> {
        let before = self.taken.before(position).filter(|(_, (other, _))| *other > token);
        let acquire = |(token, stamp): &(u64, Stamp)| {
            stamp.event(Fact::Acquire { lease: lease.to_owned(), token: *token })
        };
        before.map(|taken| guard(lease, taken)).or_else(|| self.owners.after(token).map(acquire))
    }

    /// A later command that was accepted from an earlier holder.
    fn earlier(&self, lease: &str, token: u64, position: u64) -> Option<(u64, Event)> {
        let after = self.taken.after(position).filter(|(_, (other, _))| *other < token);
        after.map(|taken| (taken.1.0, guard(lease, taken)))
    }
}

/// The event of an accepted command.
fn guard(lease: &str, (position, (token, stamp)): &(u64, (u64, Stamp))) -> Event {
    stamp.event(Fact::Guard { lease: lease.to_owned(), token: *token, position: *position })
}

impl Fencing {
    fn seen(&mut self, lease: &str) -> &mut Seen {
        if !self.leases.contains_key(lease) {
            let name: Arc<str> = lease.into();
            self.leases.insert(name.clone(), Seen::default());
            self.order.push_back(name);
            if self.order.len() > RECENT {
                self.order.pop_front().and_then(|oldest| self.leases.remove(&oldest));
            }
        }
        self.leases.get_mut(lease).expect("it is there, or was just made")
    }

    fn acquire(&mut self, event: &Event, lease: &str, token: u64) {
        let first = *self.seen(lease).owners.get_or_insert_with(token, || Stamp::of(event));
        if first.node != event.node {
            let first = first.event(Fact::Acquire { lease: lease.to_owned(), token });
            let message = format!("two nodes have the same lease token {token} of `{lease}`");
            let lines = vec![self.names.line(&first), self.names.line(event)];
            self.violations.add_all(event.at_ns, "one number for two holders", None, message, lines);
        }
    }

    fn guard(&mut self, event: &Event, lease: &str, token: u64, position: u64) {
        self.taken += 1;
        let seen = self.seen(lease);
        if seen.taken.get(position).is_some() {
            // Another replica reports the same command.
            return;
        }
        let later = seen.later(lease, token, position).map(|later| (token, later));
        let other = later.or_else(|| seen.earlier(lease, token, position));
        seen.taken.insert(position, (token, Stamp::of(event)));
        if let Some((past, other)) = other {
            let message = format!("a write with the outdated lease token {past} of `{lease}` was accepted");
            let lines = vec![self.names.line(&other), self.names.line(event)];
            self.violations.add_all(event.at_ns, "taken from a past holder", None, message, lines);
        }
    }
}

impl Invariant for Fencing {
    fn observe(&mut self, event: &Event) {
        match &event.fact {
            Fact::Acquire { lease, token } => self.acquire(event, lease, *token),
            Fact::Guard { lease, token, position } => self.guard(event, lease, *token, *position),
            _ => {}
        }
    }

    fn broken(&self) -> bool {
        !self.violations.is_empty()
    }

    fn finish(self: Box<Self>) -> Outcome {
        Outcome { violations: self.violations.into_vec(), exercised: self.taken, unknown: None }
    }
}
