//! Which of the assertions of Antithesis's SDKs a run has reached, and which of a harness's commands have ended well.

use sim::history::{Event, Fact};
use std::collections::BTreeMap;

/// What precedes their names among the marks of a run's summary.
pub(crate) const PREFIX: &str = "assertion: ";
/// The mark of a run in which hogwash has added latency.
pub const THROTTLED: &str = "hogwash: latency was added";

/// How often each was true.
#[derive(Default)]
pub(crate) struct Reached {
    pub(crate) counts: BTreeMap<String, u64>,
    commands: BTreeMap<u32, String>,
}

impl Reached {
    pub(crate) fn observe(&mut self, event: &Event) {
        let (name, is_reached) = match &event.fact {
            // One that must always be true is reached if it fails, too.
            Fact::Assertion { name, is_due: true, is_mark, hit, ok, .. } => {
                (name.clone(), *ok || *hit && !is_mark)
            }
            Fact::Command { number, name, .. } => {
                let name = format!("{name} ends well");
                self.commands.insert(*number, name.clone());
                (name, false)
            }
            Fact::CommandEnd { number, failure, .. } => {
                let Some(name) = self.commands.remove(number) else { return };
                (name, failure.is_empty())
            }
            Fact::Throttle { .. } => (THROTTLED.to_owned(), true),
            _ => return,
        };
        *self.counts.entry(name).or_default() += u64::from(is_reached);
    }
}
