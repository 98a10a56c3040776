//! `updates`: no confirmed update is lost to another one.

mod counting;

use crate::names::Names;
use crate::verdict::Violations;
use crate::{Invariant, Law, Outcome};
use counting::{Client, Counting};
use sim::description::Workload;
use sim::history::{Digest, Event, Fact, Id};
use sim::plan::Plan;
use std::collections::BTreeMap;

/// A counter, which starts at 0, ends as the sum of its additions. A value is replaced only once for each time it was written.
/// A plain write replaces what its client has read, if each write of the key adds the same amount to that.
pub const LAW: Law = Law {
    name: "updates",
    sentence: "no update is lost: counters add up, and only one update replaces each value",
    needs: "a `sum` after an `add`, or two confirmed updates that name or count up the value that they replace",
    survives: &[],
    make: |plan| Box::new(Updates::new(plan)),
};

/// A key with one of its values; `None` for an empty key.
type Version = (String, Option<Digest>);

struct Updates {
    names: Names,
    /// A service that runs in the simulation says with `over` what its siblings replace, and `store` judges that.
    programs: bool,
    /// Whether the last sum may lag. An adapter's final reads come at the end of the drain.
    may_lag: bool,
    open: BTreeMap<Id, Operation>,
    counters: BTreeMap<String, Counter>,
    versions: BTreeMap<Version, Uses>,
    /// When the last answered read of each key began.
    read_ns: BTreeMap<String, u64>,
    /// The texts of values that programs have printed.
    texts: BTreeMap<Digest, String>,
    /// What each client found last in each key, until it writes that.
    found: BTreeMap<(Client, String), Digest>,
    countings: BTreeMap<String, Counting>,
    /// Whether a read has found concurrent values, so that two writes over one value both stay.
    has_siblings: bool,
    violations: Violations,
    judged: u64,
}

enum Operation {
    Add {
        key: String,
        amount: i64,
    },
    Change {
        to: Version,
        from: Option<Version>,
        event: Event,
    },
    /// With the confirmed additions of all clients, and those that it must find in any case.
    Read {
        key: String,
        begun_ns: u64,
        confirmed: Sums,
        own: Sums,
    },
}

/// The sums of positive and of negative amounts.
#[derive(Clone, Copy, Default)]
struct Sums(i128, i128);

impl Sums {
    fn add(&mut self, amount: i64, times: i128) {
        *(if amount < 0 { &mut self.1 } else { &mut self.0 }) += times * i128::from(amount);
    }
}

/// A read, its answer and sum, and the least and the most that this could be.
type Answer = (Id, Event, i64, i128, i128);

#[derive(Default)]
struct Counter {
    /// Additions that may have had an effect, and those that have.
    possible: Sums,
    confirmed: Sums,
    /// By client, its confirmed ones.
    sessions: BTreeMap<u32, Sums>,
    /// The first answer that not even a lag explains.
    wrong: Option<Answer>,
    /// The last answer, which must not be stale.
    last: Option<Answer>,
}

#[derive(Default)]
struct Uses {
    /// How often the key may have got this value.
    set: usize,
    /// The confirmed updates that replaced it, and when the last of them was confirmed.
    replaced: Vec<(Id, Event)>,
    replaced_ns: u64,
}

impl Updates {
    fn new(plan: &Plan) -> Self {
        Self {
            names: Names::of(plan),
            programs: sim::stack::program_roles(&plan.settings).next().is_some(),
            may_lag: *Workload::of(&plan.settings) == Workload::ADAPTER,
            open: BTreeMap::new(),
            counters: BTreeMap::new(),
            versions: BTreeMap::new(),
            read_ns: BTreeMap::new(),
            texts: BTreeMap::new(),
            found: BTreeMap::new(),
            countings: BTreeMap::new(),
            has_siblings: false,
            violations: Violations::default(),
            judged: 0,
        }
    }

    /// `from` is the value that it replaces, if it says so.
    fn change(&mut self, event: &Event, id: Id, to: Version, from: Option<Option<Digest>>) {
        let from = from.map(|from| (to.0.clone(), from));
        if let Some(from) = &from {
            // The key may have had it from the start.
            self.versions.entry(from.clone()).or_insert_with(|| Uses { set: 1, ..Uses::default() });
        }
        let at_start = usize::from(to.1.is_none());
        self.versions.entry(to.clone()).or_insert_with(|| Uses { set: at_start, ..Uses::default() }).set += 1;
        self.open.insert(id, Operation::Change { to, from, event: event.clone() });
    }

    /// The value that the client of a plain write has just read.
    fn read_before(&mut self, client: Client, key: &str, value: Digest) -> Option<Digest> {
        let found = self.found.remove(&(client, key.to_owned()))?;
        let (before, after) = (self.texts.get(&found)?, self.texts.get(&value)?);
        self.countings.entry(key.to_owned()).or_default().note(client, before, after);
        Some(found)
    }

    fn end(&mut self, at_ns: u64, id: Id, is_written: bool) {
        match self.open.remove(&id) {
            Some(Operation::Add { key, amount }) => {
                let counter = self.counters.entry(key).or_default();
                if is_written {
                    counter.confirmed.add(amount, 1);
                    counter.sessions.entry(id.client()).or_default().add(amount, 1);
                } else {
                    counter.possible.add(amount, -1);
                }
            }
            Some(Operation::Change { from: Some(from), event, .. }) if is_written => {
                let uses = self.versions.entry(from).or_default();
                uses.replaced.push((id, event));
                uses.replaced_ns = at_ns;
            }
            Some(Operation::Change { to, .. }) if !is_written => {
                self.versions.entry(to).or_default().set -= 1
            }
            _ => {}
        }
    }

    fn answer(&mut self, event: &Event, id: Id) {
        let Some(Operation::Read { key, begun_ns, confirmed, own }) = self.open.remove(&id) else { return };
        if let (Fact::Sum { amount, .. }, Some(counter)) = (&event.fact, self.counters.get_mut(&key)) {
            let [current, stale] = [confirmed, own].map(|sure| {
                (id, event.clone(), *amount, sure.0 + counter.possible.1, counter.possible.0 + sure.1)
            });
            counter.wrong = counter.wrong.take().or(Some(stale).filter(|stale| !fits(stale)));
            counter.last = Some(current);
        }
        if let (Fact::Found { values, .. }, false) = (&event.fact, self.texts.is_empty()) {
            let place = ((event.node, id.client()), key.clone());
            match values[..] {
                [value] => self.found.insert(place, value),
                _ => self.found.remove(&place),
            };
        }
        self.read_ns.insert(key, begun_ns);
    }

    fn judge(&mut self, at_ns: u64) {
        for (key, counter) in &self.counters {
            let last = counter.last.as_ref().filter(|_| !self.may_lag);
            let worst = last.filter(|last| !fits(last)).or(counter.wrong.as_ref());
            let Some((id, event, amount, least, most)) = worst.or(last) else { continue };
            self.judged += 1;
            let (shape, why) = match i128::from(*amount) {
                amount if amount < *least => ("a counter is too low", format!("at least {least}")),
                amount if amount > *most => ("a counter is too high", format!("at most {most}")),
                _ => continue,
            };
            let message = format!("`{key}` is {amount}, but its updates add up to {why}");
            self.violations.add(at_ns, shape, Some(*id), message, self.names.line(event));
        }
        let mut updates = 0;
        for ((key, value), Uses { set, replaced, replaced_ns }) in &self.versions {
            // Two plain writes over one value are right in a store that keeps both.
            let is_single = !self.has_siblings && self.read_ns.get(key) >= Some(replaced_ns);
            let is_counter = self.countings.get(key).is_some_and(Counting::is_counter);
            let counts = |(_, event): &&(Id, Event)| match &event.fact {
                Fact::Write { over, .. } => is_single && (is_counter || named(over).is_some()),
                _ => true,
            };
            let replaced: Vec<_> = replaced.iter().filter(counts).collect();
            updates += replaced.len() as u64;
            if let [.., (one, first), (other, second)] = replaced[..]
                && replaced.len() > *set
            {
                let text = value.and_then(|value| self.texts.get(&value));
                let value = text.map_or_else(|| "the same value".to_owned(), |text| format!("{text:?}"));
                let message =
                    format!("an update of `{key}` is lost: {one} and {other} both replaced {value}");
                let lines = vec![self.names.line(first), self.names.line(second)];
                self.violations.add_all(at_ns, "a lost update", Some(*other), message, lines);
            }
        }
        self.judged += updates.saturating_sub(1);
    }
}

fn fits((_, _, amount, least, most): &Answer) -> bool {
    (*least..=*most).contains(&i128::from(*amount))
}

/// The one value that a write says it replaces.
fn named(over: &[Digest]) -> Option<Digest> {
    if let [one] = over { Some(*one).filter(|one| *one != Digest::ANY) } else { None }
}

impl Invariant for Updates {
    fn observe(&mut self, event: &Event) {
        match &event.fact {
            // A retry is the same addition.
            Fact::Add { id, key, amount } if !self.open.contains_key(id) => {
                self.counters.entry(key.clone()).or_default().possible.add(*amount, 1);
                self.open.insert(*id, Operation::Add { key: key.clone(), amount: *amount });
            }
            Fact::CompareAndSet { id, key, expected, value } => {
                self.change(event, *id, (key.clone(), Some(*value)), Some(expected.first().copied()));
            }
            Fact::Write { id, key, value, over } if self.programs || !self.versions.is_empty() => {
                let from = named(over).or_else(|| self.read_before((event.node, id.client()), key, *value));
                self.change(
                    event,
                    *id,
                    (key.clone(), Some(*value)),
                    from.filter(|_| self.programs).map(Some),
                );
            }
            Fact::Delete { id, key, .. } if self.programs || !self.versions.is_empty() => {
                self.change(event, *id, (key.clone(), None), None);
            }
            Fact::Value { value, text } => drop(self.texts.insert(*value, text.clone())),
            Fact::Written { id } => self.end(event.at_ns, *id, true),
            Fact::NotWritten { id } => self.end(event.at_ns, *id, false),
            Fact::Read { id, key, session } => {
                let counter = self.counters.get(key);
                let confirmed = counter.map(|counter| counter.confirmed).unwrap_or_default();
                let own = counter.filter(|_| *session).and_then(|counter| counter.sessions.get(&id.client()));
                let (key, own) = (key.clone(), own.copied().unwrap_or_default());
                self.open.insert(*id, Operation::Read { key, begun_ns: event.at_ns, confirmed, own });
            }
            Fact::Found { id, values } => {
                self.has_siblings |= values.len() > 1;
                self.answer(event, *id);
            }
            Fact::Sum { id, .. } => self.answer(event, *id),
            Fact::Drained {} => self.may_lag = false,
            Fact::End { .. } => self.judge(event.at_ns),
            _ => {}
        }
    }

    fn broken(&self) -> bool {
        !self.violations.is_empty()
    }

    fn finish(self: Box<Self>) -> Outcome {
        Outcome { violations: self.violations.into_vec(), exercised: self.judged, unknown: None }
    }
}
