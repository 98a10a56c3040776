//! What recovery means in a harness: its last command ends. The law `checks` judges what that finds.

use crate::names::Names;
use crate::verdict::Violations;
use crate::{Invariant, Outcome};
use sim::duration_text::readable;
use sim::history::{Event, Fact};
use sim::plan::Plan;

pub(super) struct LastCommand {
    names: Names,
    /// The number and name of the one that runs, and its start.
    running: Option<(u32, String, Event)>,
    ended: u64,
    violations: Violations,
}

impl LastCommand {
    pub(super) fn new(plan: &Plan) -> Self {
        Self { names: Names::of(plan), running: None, ended: 0, violations: Violations::default() }
    }
}

impl Invariant for LastCommand {
    fn observe(&mut self, event: &Event) {
        match &event.fact {
            Fact::Command { number, name, is_last: true } => {
                self.running = Some((*number, name.clone(), event.clone()))
            }
            Fact::CommandEnd { number, .. } => {
                self.ended += u64::from(self.running.take_if(|(own, ..)| own == number).is_some());
            }
            // The law `processes` reports that.
            Fact::Exit { .. } => drop(self.running.take_if(|(.., start)| start.node == event.node)),
            Fact::End { .. } => {
                let Some((_, name, start)) = self.running.take() else { return };
                let message = format!(
                    "`{name}` hasn't ended after {} without faults; if it needs longer, raise `finish-within`",
                    readable(event.at_ns - start.at_ns)
                );
                self.violations.add(
                    event.at_ns,
                    "the last command hangs",
                    None,
                    message,
                    self.names.line(&start),
                );
            }
            _ => {}
        }
    }

    fn broken(&self) -> bool {
        !self.violations.is_empty()
    }

    fn finish(self: Box<Self>) -> Outcome {
        Outcome { violations: self.violations.into_vec(), exercised: self.ended, unknown: None }
    }
}
