//! `checks`: the conditions that clients check by themselves hold.

mod assertions;
mod doubts;

use crate::books::{Reason, Subject};
use crate::names::Names;
use crate::verdict::Violations;
use crate::{Invariant, Law, Outcome};
use assertions::Assertions;
use sim::history::{Event, Fact};
use sim::suite::Step;

/// Each `check` fact is `ok`, and no `test` fails. Checks or tests with the same name are one violation.
pub const LAW: Law = Law {
    name: "checks",
    sentence: "every condition that a client checks is true",
    needs: "a client that prints a `check`",
    survives: &[],
    make: |plan| {
        Box::new(Checks {
            assertions: Assertions::new(plan),
            names: Names::of(plan),
            violations: Violations::default(),
            seen: 0,
            waiters: Vec::new(),
        })
    },
};

struct Checks {
    assertions: Assertions,
    names: Names,
    violations: Violations,
    seen: u64,
    /// The threads that wait, for the test that ends next.
    waiters: Vec<String>,
}

impl Checks {
    fn observe_test(&mut self, event: &Event) {
        match &event.fact {
            Fact::Waiter { .. } => self.waiters.push(self.names.line(event)),
            Fact::Test { name, step, detail } => {
                let Some(step) = Step::named(step).filter(|step| step.has_run()) else { return };
                self.seen += 1;
                let mut evidence = std::mem::take(&mut self.waiters);
                if step.is_failure() {
                    evidence.insert(0, self.names.line(event));
                    let subject = match name.as_str() {
                        "" => format!("the program of {}", self.names.name(event.node)),
                        name => format!("the test `{name}`"),
                    };
                    let why = detail.lines().next().map_or(String::new(), |line| format!(": {line}"));
                    let message = format!("{subject} {}{why}", step.verb());
                    self.violations.add_all(event.at_ns, &format!("test {name}"), None, message, evidence);
                }
            }
            _ => {}
        }
    }
}

impl Invariant for Checks {
    fn observe(&mut self, event: &Event) {
        self.assertions.observe(event, &self.names, &mut self.violations);
        self.observe_test(event);
        let Fact::Check { name, ok, detail } = &event.fact else { return };
        self.seen += 1;
        if !ok {
            let colon = if detail.is_empty() { "" } else { ": " };
            let message = format!("the check `{name}` fails{colon}{detail}");
            self.violations.add(event.at_ns, name, None, message, self.names.line(event));
        }
    }

    fn broken(&self) -> bool {
        !self.violations.is_empty()
    }

    fn remark(&self) -> Option<String> {
        self.assertions.remark()
    }

    fn gaps(&self) -> Vec<(Subject, Reason)> {
        self.assertions.gaps()
    }

    fn finish(self: Box<Self>) -> Outcome {
        Outcome {
            exercised: self.seen + self.assertions.seen,
            unknown: self.assertions.doubt(self.seen),
            violations: self.violations.into_vec(),
        }
    }
}
