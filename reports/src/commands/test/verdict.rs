//! What the strategies of `hogwash test` have shown together.

use super::strategy::Strategy;
use crate::exit::Exit;
use scenarios::fuzz::Tried;
use scenarios::scope::FaultClass;
use serde_json::{Value, json};
use sim::text::counted;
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
    /// What the seeds and the sweep have tried, if there were any.
    pub(super) tried: Option<Tried>,
    /// Whether a pass of those needs a confirmed write.
    pub(super) needs_writes: bool,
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

    fn lacks_writes(&self) -> bool {
        self.needs_writes && self.tried.is_some_and(|tried| tried.writes == 0)
    }

    /// What a test of partitions rests on.
    fn counts(&self) -> Option<String> {
        let tried = self.tried.filter(|_| self.wanted.contains(&FaultClass::Partitions))?;
        let mut counts = vec![counted(tried.partitions, "partition")];
        if self.needs_writes {
            let failovers = match tried.failovers {
                0 => "no failover that a node reported".to_owned(),
                count => counted(count, "failover"),
            };
            counts.extend([failovers, counted(tried.writes, "checked write")]);
        }
        Some(format!("  tried: {}", counts.join(", ")))
    }

    /// A pass needs a strategy that has passed, none that hasn't, each wanted class of fault, and a write if clients make any.
    pub(super) fn exit(&self) -> Exit {
        match self.exits().find(|exit| *exit != Exit::Success) {
            _ if self.exits().any(|exit| exit == Exit::Interrupted) => Exit::Interrupted,
            Some(exit) => exit,
            None if self.exits().next().is_none() || !self.missing().is_empty() => Exit::NothingRan,
            None if self.lacks_writes() => Exit::NothingRan,
            None => Exit::Success,
        }
    }

    /// The last lines of the command. A single strategy has said all that there is.
    pub(super) fn lines(&self) -> Vec<String> {
        let has_own_reason =
            self.exit() == Exit::NothingRan && self.exits().all(|exit| exit == Exit::Success);
        if self.ended.len() == 1 && !has_own_reason {
            return Vec::from_iter(self.counts());
        }
        let first = match (self.exit(), &self.missing()[..]) {
            (Exit::Success, _) => "PASSED".to_owned(),
            (Exit::Violation, _) => "FAILED".to_owned(),
            (_, []) if has_own_reason && self.lacks_writes() => {
                "NOT JUDGED: no write was confirmed".to_owned()
            }
            (_, []) if has_own_reason => "NOT JUDGED: no run was made".to_owned(),
            (_, missing) if has_own_reason => {
                format!("NOT JUDGED: no run had a fault of the kind {}", missing.join(" or "))
            }
            _ => "NOT JUDGED".to_owned(),
        };
        let rows =
            self.ended.iter().map(|(strategy, ended)| format!("  {}: {}", strategy.name(), ended.words().1));
        [first].into_iter().chain(rows).chain(self.counts()).collect()
    }

    pub(super) fn json(&self) -> Value {
        let strategy = |(strategy, ended): &(Strategy, Ended)| json!({"name": strategy.name(), "result": ended.words().0});
        json!({"v": 1, "type": "test-finished", "result": Ended::With(self.exit()).words().0,
            "strategies": Vec::from_iter(self.ended.iter().map(strategy)), "faults-not-injected": self.missing(),
            "tried": self.tried})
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
    fn partitions_without_a_write_give_no_pass_and_the_result_counts_both() {
        let (mut tried, class) = (Tried::default(), FaultClass::Partitions);
        tried.partitions = 8;
        let of = |tried| Verdict {
            wanted: vec![class],
            injected: [class].into(),
            tried: Some(tried),
            needs_writes: true,
            ..verdict(&[PASSED, PASSED])
        };
        assert_eq!(of(tried).exit(), Exit::NothingRan);
        assert_eq!(of(tried).lines()[0], "NOT JUDGED: no write was confirmed");
        (tried.writes, tried.failovers) = (90, 1);
        assert_eq!(of(tried).exit(), Exit::Success);
        assert_eq!(of(tried).lines()[3], "  tried: 8 partitions, 1 failover, 90 checked writes");
    }

    #[test]
    fn a_wanted_class_that_no_run_had_is_named_and_gives_no_pass() {
        let wanted = vec![FaultClass::Crashes, FaultClass::Clocks];
        let verdict = Verdict { wanted, injected: [FaultClass::Crashes].into(), ..verdict(&[PASSED]) };
        assert_eq!(verdict.exit(), Exit::NothingRan);
        assert_eq!(verdict.lines()[0], "NOT JUDGED: no run had a fault of the kind clocks");
    }
}
