//! What is tried with single requests: odd values, equal requests at once, and a fault at each step of their path.

use crate::learned::{Behaviour, Learned};
use crate::traffic::{Step, StepKind};
use std::collections::BTreeSet;
use users::{Numbers, ODD_TEXTS};

/// One experiment with one operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Aim {
    /// Its name in `workload.aims` and in baselines.
    pub id: String,
    /// The experiment as a sentence.
    pub question: String,
    /// The operation's name; empty for the start of the system.
    pub operation: String,
    /// The role that the fault hits, and the one that it calls then.
    pub roles: Vec<String>,
    /// Whether it has a fault, and not only unusual requests.
    pub has_fault: bool,
    /// What it means if its request fails, if that says more than the operation's name.
    pub failure: Option<String>,
    pub(crate) index: usize,
    pub(crate) trial: Trial,
}

impl Aim {
    /// Whether it may leave connections in pools that fail a later request.
    pub(crate) fn is_last(&self) -> bool {
        matches!(self.trial, Trial::AfterRestart(_) | Trial::Strike(_, Strike::CalleeCrashes))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Trial {
    Start,
    Plain,
    OddText(usize),
    AtOnce(Numbers),
    SameKey,
    /// At the step with this index.
    Strike(usize, Strike),
    /// A store restarts before the request.
    AfterRestart(String),
}

/// A fault at one step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Strike {
    CrashBefore,
    CrashAfter,
    Unreachable,
    AnswerLost,
    Slow,
    Unavailable,
    /// The caller is paused until another node has taken over its job.
    Pause,
    /// The callee crashes while the message waits in it.
    CalleeCrashes,
    /// The caller is asked to stop, as in a deployment.
    Stop,
}

impl Strike {
    fn word(self) -> &'static str {
        match self {
            Self::CrashBefore => "crash-before",
            Self::CrashAfter => "crash-after",
            Self::Unreachable => "unreachable",
            Self::AnswerLost => "answer-lost",
            Self::Slow => "slow",
            Self::Unavailable => "unavailable",
            Self::Pause => "pause",
            Self::CalleeCrashes => "callee-crashes",
            Self::Stop => "stop",
        }
    }

    /// What happens at `step`, whose caller is called `caller`.
    pub(crate) fn describe(self, caller: &str, step: &Step) -> String {
        let Step { to, words, .. } = step;
        match self {
            Self::CrashBefore => format!("{caller} crashes before its {words} to {to}"),
            Self::CrashAfter => format!("{caller} crashes after its {words} to {to}"),
            Self::Unreachable => format!("{caller} can't reach {to} for its {words}"),
            Self::AnswerLost => format!("the answer of {to} to {words} of {caller} is lost"),
            Self::Slow => format!("{to} answers {words} of {caller} late"),
            Self::Unavailable => format!("{to} answers {words} of {caller} with 503"),
            Self::Pause => format!("{caller} is paused beyond its lease after its {words} to {to}"),
            Self::CalleeCrashes => format!("{to} crashes after {words} of {caller}"),
            Self::Stop => format!("{caller} is asked to stop during its {words} to {to}"),
        }
    }
}

impl Learned {
    /// All experiments. Those that need an undisturbed system come first, and those that leave marks on it last.
    pub fn aims(&self) -> Vec<Aim> {
        let judged: Vec<_> = self.writes().filter(|(_, _, behaviour)| behaviour.is_seen()).collect();
        let mut aims = Vec::new();
        if !self.start.is_empty()
            && self.nodes.iter().any(|(role, count)| *count > 1 && role != sim::plan::CLIENT_ROLE)
        {
            aims.push(self.aim(usize::MAX, Trial::Start, "start", "all replicas start at the same time"));
        }
        judged.iter().for_each(|(index, _, behaviour)| aims.extend(self.of_requests(*index, behaviour)));
        // The longest path of a role stands for its others.
        let mut by_length = judged.clone();
        by_length.sort_by_key(|(_, _, behaviour)| std::cmp::Reverse(behaviour.path.len()));
        let steps = || {
            by_length.iter().flat_map(|(index, _, behaviour)| {
                behaviour.path.iter().enumerate().map(|step| (*index, step))
            })
        };
        let mut known = BTreeSet::new();
        let awaited = steps().filter(|(_, (_, step))| !step.is_background && step.kind == StepKind::Sql);
        aims.extend(
            awaited
                .filter(|(_, (_, step))| known.insert(&step.from))
                .map(|(index, (at, _))| self.strike(index, at, Strike::Stop)),
        );
        for (index, behaviour) in self.behaviours.iter().enumerate() {
            let is_judged = judged.iter().any(|(other, ..)| *other == index);
            for (at, step) in behaviour.path.iter().enumerate() {
                let strikes = self
                    .strikes(behaviour, at)
                    .into_iter()
                    .filter(|_| is_judged || step.kind == StepKind::HttpRead);
                aims.extend(strikes.map(|strike| self.strike(index, at, strike)));
            }
        }
        let mut known = BTreeSet::new();
        for (index, (_, step)) in
            steps().filter(|(_, (_, step))| !step.kind.is_http() && step.kind != StepKind::Mail)
        {
            if known.insert(&step.to) {
                let (role, trial) = (&step.to, Trial::AfterRestart(step.to.clone()));
                let aim = self.aim(
                    index,
                    trial,
                    &format!("after-restart:{role}"),
                    &format!("{role} has restarted while all was idle"),
                );
                let failure =
                    Some(format!("The first request after a restart of {role} fails, though {role} is back"));
                aims.push(Aim { roles: vec![role.clone()], has_fault: true, failure, ..aim });
            }
        }
        aims
    }

    fn aim(&self, index: usize, trial: Trial, id: &str, question: &str) -> Aim {
        let operation =
            self.api.operations.get(index).map(|operation| operation.name.clone()).unwrap_or_default();
        let (id, question) = match operation.is_empty() {
            true => (id.to_owned(), question.to_owned()),
            false => (format!("{operation}:{id}"), format!("{operation}: {question}")),
        };
        Aim { id, question, operation, roles: Vec::new(), has_fault: false, failure: None, index, trial }
    }

    /// Experiments without a fault.
    fn of_requests(&self, index: usize, behaviour: &Behaviour) -> Vec<Aim> {
        let operation = &self.api.operations[index];
        let mut aims = vec![self.aim(index, Trial::Plain, "plain", "it is read back at each replica")];
        if behaviour.has_text() {
            let odd = |kind| {
                self.aim(
                    index,
                    Trial::OddText(kind),
                    &format!("odd-text:{kind}"),
                    &format!("it has unusual text ({})", kind + 1),
                )
            };
            aims.extend((0..ODD_TEXTS).map(odd));
        }
        aims.push(self.aim(index, Trial::AtOnce(Numbers::Usual), "at-once", "equal requests come at once"));
        if !operation.parents.is_empty() {
            aims.push(self.aim(
                index,
                Trial::AtOnce(Numbers::Scarce),
                "scarce",
                "equal requests come at once, with enough for one",
            ));
        }
        if operation.takes_key {
            aims.push(self.aim(
                index,
                Trial::SameKey,
                "same-key",
                "it is retried with its idempotency key while it runs",
            ));
        }
        aims
    }

    fn strike(&self, index: usize, at: usize, strike: Strike) -> Aim {
        let path = &self.behaviours[index].path;
        let step = &path[at];
        let is_alike =
            |other: &&Step| (&other.from, &other.to, &other.words) == (&step.from, &step.to, &step.words);
        let again = match path[..at].iter().filter(is_alike).count() {
            0 => String::new(),
            earlier => format!(" ({})", earlier + 1),
        };
        let id = format!("{}:{}>{}:{}{again}", strike.word(), step.from, step.to, step.words);
        let aim = self.aim(
            index,
            Trial::Strike(at, strike),
            &id,
            &format!("{}{again}", strike.describe(&step.from, step)),
        );
        let failure =
            Some(format!("Each deployment drops requests: {} doesn't finish them after SIGTERM", step.from));
        Aim { roles: vec![step.from.clone(), step.to.clone()], has_fault: true, failure, ..aim }
    }

    /// The faults that make a difference at the step with index `at`.
    fn strikes(&self, behaviour: &Behaviour, at: usize) -> Vec<Strike> {
        let step = &behaviour.path[at];
        let is_last = behaviour.path[at + 1..].iter().all(|later| later.from != step.from);
        let mut strikes = match step.kind {
            StepKind::HttpRead => return vec![Strike::Unreachable, Strike::Slow, Strike::Unavailable],
            StepKind::Take => vec![Strike::CrashAfter, Strike::AnswerLost],
            StepKind::HttpWrite => vec![
                Strike::CrashBefore,
                Strike::Unreachable,
                Strike::AnswerLost,
                Strike::Slow,
                Strike::Unavailable,
            ],
            StepKind::Sql | StepKind::Message | StepKind::Mail => {
                vec![Strike::CrashBefore, Strike::Unreachable, Strike::AnswerLost]
            }
        };
        // Elsewhere this is the crash before the next step.
        if is_last && step.kind != StepKind::Take {
            strikes.push(Strike::CrashAfter);
        }
        if step.is_background && !is_last && self.nodes.get(&step.from) > Some(&1) {
            strikes.push(Strike::Pause);
        }
        let is_taken =
            behaviour.path[at + 1..].iter().any(|later| later.to == step.to && later.is_background);
        if step.kind == StepKind::Message
            && is_taken
            && behaviour.path[..at].iter().all(|earlier| earlier.to != step.to)
        {
            strikes.push(Strike::CalleeCrashes);
        }
        strikes
    }
}
