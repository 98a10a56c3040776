//! When the damage behind a violation was done, and in which faults, as far as the history tells.
//!
//! Most laws judge at the end of a run. But a write is lost between the last read that finds it and the first that misses it.

use crate::store::Broken;
use invariants::outage::Outage;
use sim::history::{Digest, Event, Fact, Id, Observer};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

/// The time in which damage was done.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Damage {
    /// When all was last known to be well.
    pub from_ns: u64,
    /// When the damage first showed.
    pub to_ns: u64,
    /// The faults in that time, or else the last before it, by their index in the plan. The earliest comes first.
    pub faults: Vec<usize>,
}

/// Reads a history, and dates its violations.
#[derive(Clone, Debug, Default)]
pub struct Timeline {
    /// Index, start and end of each fault, by start.
    faults: Vec<(usize, u64, u64)>,
    healed_ns: Option<u64>,
    /// When each message was sent.
    published: BTreeMap<Id, u64>,
    open: BTreeMap<Id, (String, Operation)>,
    keys: BTreeMap<String, Key>,
    /// By key and write, the time in which reads began to miss it, and when it was sent.
    misses: BTreeMap<(String, Id), ([u64; 2], u64)>,
    /// The writes that a replica holds in the end. If another lacks one, the reads that found it may all have asked the first.
    held: BTreeSet<(String, Id)>,
}

#[derive(Clone, Copy, Debug)]
enum Operation {
    Write(Write),
    /// With the write that it must find.
    Read(Option<Write>),
}

#[derive(Clone, Copy, Debug)]
struct Write {
    id: Id,
    value: Option<Digest>,
    sent_ns: u64,
    /// When it was last sent or found.
    seen_ns: u64,
}

#[derive(Clone, Debug, Default)]
struct Key {
    last: Option<Write>,
    /// When each value was confirmed; `None` while it may still take effect.
    confirmed: BTreeMap<Option<Digest>, Option<u64>>,
}

impl Timeline {
    /// Reads the next event.
    pub fn observe(&mut self, event: &Event) {
        let at_ns = event.at_ns;
        match &event.fact {
            Fact::FaultStart { fault, nodes } if !nodes.is_empty() => {
                self.faults.push((*fault as usize, at_ns, u64::MAX))
            }
            Fact::FaultEnd { fault } => {
                self.faults.iter_mut().filter(|one| one.0 == *fault as usize).for_each(|one| one.2 = at_ns);
            }
            Fact::Healed {} => self.healed_ns = Some(at_ns),
            Fact::Publish { id, .. } => _ = self.published.entry(*id).or_insert(at_ns),
            Fact::Write { id, key, value, over } if *over == [Digest::ANY] => {
                self.write(at_ns, *id, key, Some(*value))
            }
            Fact::Delete { id, key, over } if *over == [Digest::ANY] => self.write(at_ns, *id, key, None),
            Fact::Read { id, key, .. } => {
                let read = self.keys.get(key).map(|state| (*id, (key.clone(), Operation::Read(state.last))));
                self.open.extend(read);
            }
            Fact::Written { id } => {
                let Some((key, Operation::Write(write))) = self.open.remove(id) else { return };
                let state = self.keys.entry(key).or_default();
                state.confirmed.insert(write.value, Some(at_ns));
                state.last = Some(write);
            }
            Fact::Found { id, values } => {
                let Some((key, Operation::Read(Some(due)))) = self.open.remove(id) else { return };
                self.found(at_ns, key, due, values.first().copied());
            }
            Fact::Hold { key, values } => {
                let Some(due) = self.keys.get(key).and_then(|state| state.last) else { return };
                self.held.extend((due.value == values.first().copied()).then(|| (key.clone(), due.id)));
                self.found(at_ns, key.clone(), due, values.first().copied());
            }
            _ => {}
        }
    }

    fn write(&mut self, at_ns: u64, id: Id, key: &str, value: Option<Digest>) {
        self.keys.entry(key.to_owned()).or_default().confirmed.insert(value, None);
        self.open.insert(
            id,
            (key.to_owned(), Operation::Write(Write { id, value, sent_ns: at_ns, seen_ns: at_ns })),
        );
    }

    fn found(&mut self, at_ns: u64, key: String, due: Write, value: Option<Digest>) {
        let Some(state) = self.keys.get_mut(&key) else { return };
        if let Some(last) = state.last.as_mut().filter(|last| last.value == value) {
            last.seen_ns = at_ns;
        } else if state
            .confirmed
            .get(&value)
            .is_none_or(|ended| ended.is_some_and(|end_ns| end_ns < due.sent_ns))
        {
            self.misses.entry((key, due.id)).or_insert(([due.seen_ns, at_ns], due.sent_ns));
        }
    }

    /// When `broken` came about, in a run with this longest `outage`. `None` if that is unknown, or was before all faults.
    pub fn damage(&self, broken: &Broken, outage: Option<Outage>) -> Option<Damage> {
        let law = broken.invariant.as_str();
        let published = Vec::from_iter(broken.ids.iter().filter_map(|id| self.published.get(id)));
        let windows = if [invariants::store::LAW.name, invariants::linearizable::LAW.name].contains(&law) {
            // Other misses may be those of a replica that is allowed to lag.
            let is_any_named = self.misses.keys().any(|(_, id)| broken.ids.contains(id));
            let named = self.misses.iter().filter(|((_, id), _)| !is_any_named || broken.ids.contains(id));
            let window = |(write, ([seen_ns, missed_ns], sent_ns)): (_, &([u64; 2], u64))| {
                [if self.held.contains(write) { *sent_ns } else { *seen_ns }, *missed_ns]
            };
            named.map(window).collect()
        } else if is_about_service(law) {
            // An outage that ended before the faults did is not why the system hasn't recovered.
            let is_past = |outage: &Outage| {
                law == invariants::recovers::LAW.name && outage.is_over && Some(outage.to_ns) < self.healed_ns
            };
            Vec::from_iter(
                outage.filter(|outage| !is_past(outage)).map(|outage| [outage.from_ns, outage.to_ns]),
            )
        } else if !published.is_empty() {
            published.into_iter().map(|sent_ns| [*sent_ns, broken.at_ns]).collect()
        } else {
            let is_dated = law == invariants::processes::LAW.name
                || self.healed_ns.is_none_or(|end_ns| broken.at_ns < end_ns);
            Vec::from_iter(is_dated.then_some([broken.at_ns; 2]))
        };
        let damages = windows.into_iter().filter_map(|window| self.within(window));
        damages.min_by_key(|damage| (damage.faults.len(), damage.to_ns))
    }

    fn within(&self, [from_ns, to_ns]: [u64; 2]) -> Option<Damage> {
        let begun = || self.faults.iter().filter(|(_, start_ns, _)| *start_ns <= to_ns);
        let last_ns = begun().map(|(.., end_ns)| *end_ns).max()?;
        let faults = begun().filter(|(.., end_ns)| *end_ns >= from_ns.min(last_ns)).map(|(index, ..)| *index);
        Some(Damage { from_ns, to_ns, faults: faults.collect() })
    }
}

/// Whether `law` is about requests that fail, and so needs time to show.
pub(crate) fn is_about_service(law: &str) -> bool {
    use invariants::{outages, recovers, service};
    [recovers::LAW.name, outages::LAW.name, service::SERVICE.name, service::RESILIENCE.name].contains(&law)
}

/// Fills a [`Timeline`] during a run.
#[derive(Clone, Default)]
pub(crate) struct Dating(Arc<Mutex<Timeline>>);

impl Dating {
    pub(crate) fn take(&self) -> Timeline {
        std::mem::take(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

impl Observer for Dating {
    fn observe(&mut self, event: &Event) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).observe(event);
    }

    fn is_patient(&self) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sim::history::{NodeIndex, WORLD};

    #[test]
    fn an_outage_that_has_ended_does_not_date_a_failure_to_recover() {
        let mut timeline = Timeline::default();
        let start = Fact::FaultStart { fault: 0, nodes: vec![NodeIndex(0)] };
        for (at_ns, fact) in [(10, start), (50, Fact::FaultEnd { fault: 0 }), (50, Fact::Healed {})] {
            timeline.observe(&Event { at_ns, node: WORLD, fact });
        }
        let dated = |law: &str, to_ns, is_over| {
            let broken = serde_json::json!({"invariant": law, "fingerprint": "", "at-ns": 99, "message": "", "shape": "",
                "ids": [], "evidence": []});
            let outage = Outage { from_ns: 20, to_ns, sent: 5, failed: 5, is_over };
            timeline.damage(&serde_json::from_value(broken).unwrap(), Some(outage)).map(|damage| damage.to_ns)
        };
        assert_eq!([dated("recovers", 30, true), dated("recovers", 99, false)], [None, Some(99)]);
        assert_eq!(dated("outages", 30, true), Some(30));
    }
}
