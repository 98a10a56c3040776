//! Counters, sets and logs only grow. So a read must find all that was confirmed or read before it began.

use sim::history::{Digest, Event, Fact, Id};
use std::collections::BTreeMap;

#[derive(Default)]
pub(super) struct Growth {
    keys: BTreeMap<String, Key>,
    /// The writes without an answer, with their keys.
    writes: BTreeMap<Id, (String, Part)>,
    /// The reads without an answer: key, start, and the least sum.
    reads: BTreeMap<Id, (String, u64, Sum)>,
    /// The last read of a log. A `return` then says which read that was.
    fetch: Option<Event>,
    pub(super) answered: u64,
}

/// What a write adds.
#[derive(Clone, Copy)]
pub(super) enum Part {
    Amount(i64),
    Value(Digest),
}

/// A sum, and the first event that has shown it.
type Sum = Option<(i128, Event)>;

#[derive(Default)]
struct Key {
    /// Its values, each with the first event that has shown it.
    values: BTreeMap<Digest, Event>,
    sum: Sum,
    confirmed: i128,
    has_subtraction: bool,
}

impl Key {
    fn reach(&mut self, sum: i128, event: &Event) {
        if self.sum.as_ref().is_none_or(|(known, _)| *known < sum) {
            self.sum = Some((sum, event.clone()));
        }
    }
}

/// A read that lacks something: its id and key, the event that had shown that, and its own answer.
pub(super) type Stale = (Id, String, [Event; 2]);

impl Growth {
    /// Whether `key` is a counter, set or log.
    pub(super) fn has(&self, key: &str) -> bool {
        self.keys.contains_key(key)
    }

    /// The write `id` begins to add `what` to `key`.
    pub(super) fn write(&mut self, id: Id, key: &str, what: Part) {
        self.keys.entry(key.to_owned()).or_default().has_subtraction |= matches!(what, Part::Amount(..0));
        self.writes.insert(id, (key.to_owned(), what));
    }

    pub(super) fn observe(&mut self, event: &Event) -> Option<Stale> {
        match &event.fact {
            Fact::Add { id, key, amount } => self.write(*id, key, Part::Amount(*amount)),
            Fact::Publish { id, queue } => self.write(*id, queue, Part::Value(id.digest())),
            Fact::Written { id } | Fact::Confirm { id } => {
                let (key, what) = self.writes.remove(id)?;
                let key = self.keys.get_mut(&key)?;
                match what {
                    Part::Amount(amount) => {
                        key.confirmed += i128::from(amount);
                        key.reach(key.confirmed, event);
                    }
                    Part::Value(value) => drop(key.values.entry(value).or_insert_with(|| event.clone())),
                }
            }
            Fact::Read { id, key, .. } => {
                let least = self.keys.get(key)?.sum.clone();
                self.reads.insert(*id, (key.clone(), event.at_ns, least));
            }
            Fact::Sum { id, amount } => {
                let (name, _, least) = self.reads.remove(id)?;
                let key = self.keys.get_mut(&name).filter(|key| !key.has_subtraction)?;
                key.reach(i128::from(*amount), event);
                self.answered += 1;
                let (_, shown) = least.filter(|(least, _)| i128::from(*amount) < *least)?;
                return Some((*id, name, [shown, event.clone()]));
            }
            Fact::Found { id, values } => return self.find(*id, values, event),
            Fact::Fetch { .. } => self.fetch = Some(event.clone()),
            Fact::Return { id, .. } => {
                let fetch = self.fetch.take()?;
                let Fact::Fetch { entries, .. } = &fetch.fact else { return None };
                return self.find(
                    *id,
                    &Vec::from_iter(entries.iter().map(|entry| entry.id.digest())),
                    &fetch,
                );
            }
            _ => {}
        }
        None
    }

    fn find(&mut self, id: Id, found: &[Digest], answer: &Event) -> Option<Stale> {
        let (name, begun_ns, _) = self.reads.remove(&id)?;
        let values = &mut self.keys.get_mut(&name)?.values;
        self.answered += 1;
        for value in found {
            values.entry(*value).or_insert_with(|| answer.clone());
        }
        let (_, shown) =
            values.iter().find(|(value, shown)| shown.at_ns < begun_ns && !found.contains(value))?;
        Some((id, name, [shown.clone(), answer.clone()]))
    }
}
