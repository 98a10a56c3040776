//! `linearizable`: reads and writes of clients fit one order in real time.

mod growth;

use crate::linearizability::models::{Register, RegisterCall, RegisterReturn};
use crate::linearizability::{Checker, History, Interval, Verdict, Violation};
use crate::names::Names;
use crate::table::Table;
use crate::verdict::Violations;
use crate::{Invariant, Law, Outcome};
use growth::{Growth, Part};
use sim::description::Workload;
use sim::history::{Digest, Event, Fact, Id};
use sim::plan::Plan;
use std::collections::BTreeMap;

/// Each key is a register, or only grows. Checked only if a scenario names it, since stores with asynchronous replicas don't
/// promise it.
pub const LAW: Law = Law {
    name: "linearizable",
    sentence: "each read finds the latest write, whichever replica answers",
    needs: "a scenario that names it in `[expect]`, and a read that is answered",
    survives: &[],
    make: |plan| Box::new(Linearizable::new(plan)),
};

/// Step budget of the search per key: at most a second.
const BUDGET_STEPS: u64 = 2_000_000;

type Call = RegisterCall<Option<Digest>>;
type Return = RegisterReturn<Option<Digest>>;

struct Linearizable {
    names: Names,
    keys: BTreeMap<String, Vec<Operation>>,
    /// Operations in progress: key and index.
    open: Table<Id, (String, usize)>,
    growth: Growth,
    /// An adapter's writes that replace nothing are insertions into a set. Elsewhere they are a key's first ones.
    has_sets: bool,
    violations: Violations,
    answered: u64,
    undecided: Vec<String>,
}

/// An operation on a key.
struct Operation {
    call: Call,
    called: Event,
    returned: Option<(Return, Event)>,
    /// False if the client knows that it had no effect.
    happened: bool,
}

impl Linearizable {
    fn new(plan: &Plan) -> Self {
        Self {
            names: Names::of(plan),
            keys: BTreeMap::new(),
            open: Table::default(),
            growth: Growth::default(),
            has_sets: *Workload::of(&plan.settings) == Workload::ADAPTER,
            violations: Violations::default(),
            answered: 0,
            undecided: Vec::new(),
        }
    }

    /// If a client retries, the earlier attempt can still take effect at any time.
    fn call(&mut self, event: &Event, id: Id, key: &str, call: Call) {
        let operations = self.keys.entry(key.to_owned()).or_default();
        self.open.insert(id, (key.to_owned(), operations.len()));
        operations.push(Operation { call, called: event.clone(), returned: None, happened: true });
    }

    fn end(&mut self, id: Id) -> Option<&mut Operation> {
        let (key, index) = self.open.remove(&id)?;
        self.keys.get_mut(&key)?.get_mut(index)
    }

    fn found(&mut self, event: &Event, id: Id, values: &[Digest]) {
        let Some(read) = self.end(id) else { return };
        read.returned = Some((RegisterReturn::Value(Some(values.first().copied())), event.clone()));
        self.answered += 1;
        if values.len() > 1 {
            let line = self.names.line(event);
            let message = format!("read {id} found {} values, but only one is the latest", values.len());
            self.violations.add(event.at_ns, "several values", Some(id), message, line);
        }
    }

    fn judge(&mut self, at_ns: u64) {
        for (key, operations) in std::mem::take(&mut self.keys) {
            // A read without an answer proves nothing.
            let is_known = |one: &Operation| one.returned.is_some() || one.call != Call::Read;
            let operations: Vec<_> =
                operations.into_iter().filter(|one| one.happened && is_known(one)).collect();
            let intervals = operations.iter().map(|one| Interval {
                call: one.call.clone(),
                returned: one.returned.as_ref().map(|(value, _)| value.clone()),
                called_at: one.called.at_ns,
                returned_at: one.returned.as_ref().map(|(_, event)| event.at_ns),
            });
            let history = History::from_intervals(intervals).expect("answers come after questions");
            let checker = Checker::new().budget_steps(BUDGET_STEPS);
            match checker.check(&Register::holding(None), &history) {
                Verdict::Linearizable { .. } => {}
                Verdict::Undecided { .. } => self.undecided.push(format!("`{key}`")),
                Verdict::Violated(violation) => self.violated(at_ns, &key, &operations, &violation),
            }
        }
    }

    fn violated(&mut self, at_ns: u64, key: &str, operations: &[Operation], violation: &Violation) {
        let mut named = violation.operations();
        if let Violation::Stuck(stuck) = violation {
            named.extend(stuck.prefix.iter().rev().take(5));
        }
        let id =
            named.first().and_then(|first| operations.get(first.index())).and_then(|one| id_of(&one.called));
        named.sort_unstable();
        named.dedup();
        let mut events: Vec<_> = named
            .iter()
            .filter_map(|operation| operations.get(operation.index()))
            .flat_map(|one| std::iter::once(&one.called).chain(one.returned.as_ref().map(|(_, event)| event)))
            .collect();
        events.sort_by_key(|event| event.at_ns);
        let lines = events.into_iter().map(|event| self.names.line(event)).collect();
        let message = format!("no order of the writes of `{key}` explains what clients read");
        self.violations.add_all(at_ns, "not linearizable", id, message, lines);
    }
}

fn id_of(event: &Event) -> Option<Id> {
    match event.fact {
        Fact::Write { id, .. }
        | Fact::CompareAndSet { id, .. }
        | Fact::Delete { id, .. }
        | Fact::Read { id, .. } => Some(id),
        _ => None,
    }
}

impl Invariant for Linearizable {
    fn observe(&mut self, event: &Event) {
        if let Some((id, key, events)) = self.growth.observe(event) {
            let message =
                format!("read {id} of `{key}` lacks a write that was confirmed or read before it began");
            let lines = events.iter().map(|event| self.names.line(event)).collect();
            self.violations.add_all(event.at_ns, "not linearizable", Some(id), message, lines);
        }
        match &event.fact {
            Fact::Write { id, key, value, over } if self.has_sets && over.is_empty() => {
                self.growth.write(*id, key, Part::Value(*value));
                self.keys.remove(key);
            }
            Fact::Read { key, .. } if self.growth.has(key) => {}
            Fact::Write { id, key, value, .. } | Fact::CompareAndSet { id, key, value, .. } => {
                self.call(event, *id, key, Call::Write(Some(*value)))
            }
            Fact::Delete { id, key, .. } => self.call(event, *id, key, Call::Write(None)),
            Fact::Read { id, key, .. } => self.call(event, *id, key, Call::Read),
            Fact::Written { id } => {
                if let Some(write) = self.end(*id) {
                    write.returned = Some((RegisterReturn::Written, event.clone()));
                }
            }
            Fact::Found { id, values } => self.found(event, *id, values),
            Fact::Refuse { id, .. } | Fact::NotWritten { id } => {
                if let Some(refused) = self.end(*id) {
                    refused.happened = false;
                }
            }
            Fact::End { .. } => self.judge(event.at_ns),
            _ => {}
        }
    }

    fn broken(&self) -> bool {
        !self.violations.is_empty()
    }

    fn finish(self: Box<Self>) -> Outcome {
        let keys = self.undecided.join(", ");
        let unknown = (!keys.is_empty()).then(|| format!("the search for {keys} would take too long"));
        Outcome {
            violations: self.violations.into_vec(),
            exercised: self.answered + self.growth.answered,
            unknown,
        }
    }
}
