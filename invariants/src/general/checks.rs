//! `checks`: the conditions that clients check by themselves hold.

mod assertions;

use crate::names::Names;
use crate::verdict::Violations;
use crate::{Invariant, Law, Outcome};
use assertions::Assertions;
use sim::history::{Event, Fact};

/// Each `check` fact is `ok`. Checks with the same name are one violation.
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
        })
    },
};

struct Checks {
    assertions: Assertions,
    names: Names,
    violations: Violations,
    seen: u64,
}

impl Invariant for Checks {
    fn observe(&mut self, event: &Event) {
        self.assertions.observe(event, &self.names, &mut self.violations);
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

    fn finish(self: Box<Self>) -> Outcome {
        Outcome {
            violations: self.violations.into_vec(),
            exercised: self.seen + self.assertions.seen,
            unknown: None,
        }
    }
}
