//! What the strategies of `hogwash test` have shown together.

use super::strategy::Strategy;
use crate::exit::Exit;
use scenarios::scope::FaultClass;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// How a strategy has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ended {
    With(Exit),
    /// The system has nothing for it to try.
    Unfit,
    OutOfTime,
    /// An earlier strategy has ended the command.
    Skipped,
}

/// The strategies so far, and the classes of fault that they have injected.
#[derive(Default)]
pub(super) struct Verdict {
    pub(super) ended: Vec<(Strategy, Ended)>,
    pub(super) wanted: Vec<FaultClass>,
    pub(super) injected: BTreeSet<FaultClass>,
}

impl Ended {
    /// Its word in JSON, and the same for people.
    fn words(self) -> (&'static str, &'static str) {
        match self {
            Self::With(Exit::Success) => ("passed", "passed"),
            Self::With(Exit::Violation) => ("failed", "failed"),
            Self::With(Exit::NotDeterministic) => ("not-deterministic", "not deterministic"),
            Self::With(Exit::NothingRan | Exit::Undecided) => {
                ("not-judged", "not judged, for the reason above")
            }
            Self::With(Exit::Usage | Exit::Bug) => ("error", "ended with the error above"),
            Self::With(Exit::Interrupted) => ("interrupted", "interrupted"),
            Self::Unfit => ("unfit", "not tried: this system has no place for its faults"),
            Self::OutOfTime => ("out-of-time", "not tried: the time was up"),
            Self::Skipped => ("skipped", "not tried after that"),
        }
    }
}

impl Verdict {
    fn exits(&self) -> impl Iterator<Item = Exit> {
        self.ended.iter().filter_map(|(_, ended)| match ended {
            Ended::With(exit) => Some(*exit),
            _ => None,
        })
    }

    /// The wanted classes that no run has had.
    fn missing(&self) -> Vec<&'static str> {
        self.wanted.iter().filter(|class| !self.injected.contains(class)).map(|class| class.word()).collect()
    }

    /// A pass needs a strategy that has passed, none that hasn't, and each wanted class of fault.
    pub(super) fn exit(&self) -> Exit {
        match self.exits().find(|exit| *exit != Exit::Success) {
            _ if self.exits().any(|exit| exit == Exit::Interrupted) => Exit::Interrupted,
            Some(exit) => exit,
            None if self.exits().next().is_none() || !self.missing().is_empty() => Exit::NothingRan,
            None => Exit::Success,
        }
    }

    /// The last lines of the command. A single strategy has said all that there is.
    pub(super) fn lines(&self) -> Vec<String> {
        let has_own_reason =
            self.exit() == Exit::NothingRan && self.exits().all(|exit| exit == Exit::Success);
        if self.ended.len() == 1 && !has_own_reason {
            return Vec::new();
        }
        let first = match (self.exit(), &self.missing()[..]) {
            (Exit::Success, _) => "PASSED".to_owned(),
            (Exit::Violation, _) => "FAILED".to_owned(),
            (_, []) if has_own_reason => "NOT JUDGED: no run was made".to_owned(),
            (_, missing) if has_own_reason => {
                format!("NOT JUDGED: no run had a fault of the kind {}", missing.join(" or "))
            }
            _ => "NOT JUDGED".to_owned(),
        };
        let rows =
            self.ended.iter().map(|(strategy, ended)| format!("  {}: {}", strategy.name(), ended.words().1));
        [first].into_iter().chain(rows).collect()
    }

    pub(super) fn json(&self) -> Value {
        let strategy = |(strategy, ended): &(Strategy, Ended)| json!({"name": strategy.name(), "result": ended.words().0});
        json!({"v": 1, "type": "test-finished", "result": Ended::With(self.exit()).words().0,
            "strategies": Vec::from_iter(self.ended.iter().map(strategy)), "faults-not-injected": self.missing()})
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PASSED: Ended = Ended::With(Exit::Success);

    fn verdict(ended: &[Ended]) -> Verdict {
        let ended = ended.iter().map(|ended| (Strategy::Seeds(Vec::new()), *ended)).collect();
        Verdict { ended, ..Verdict::default() }
    }

    #[test]
    fn a_pass_needs_a_strategy_that_has_passed_and_none_that_has_not() {
        assert_eq!(verdict(&[PASSED, Ended::OutOfTime]).exit(), Exit::Success);
        assert_eq!(verdict(&[Ended::Unfit, Ended::OutOfTime]).exit(), Exit::NothingRan);
        assert_eq!(verdict(&[]).exit(), Exit::NothingRan);
        assert_eq!(verdict(&[Ended::With(Exit::Violation), PASSED]).exit(), Exit::Violation);
        assert_eq!(verdict(&[PASSED, Ended::With(Exit::NothingRan)]).exit(), Exit::NothingRan);
    }

    #[test]
    fn a_wanted_class_that_no_run_had_is_named_and_gives_no_pass() {
        let wanted = vec![FaultClass::Crashes, FaultClass::Clocks];
        let verdict = Verdict { wanted, injected: [FaultClass::Crashes].into(), ..verdict(&[PASSED]) };
        assert_eq!(verdict.exit(), Exit::NothingRan);
        assert_eq!(verdict.lines()[0], "NOT JUDGED: no run had a fault of the kind clocks");
    }
}
