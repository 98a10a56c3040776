//! Experiments with a fault at one step of a request.

use super::{Aim, Trial};
use crate::learned::{Behaviour, Learned};
use crate::rules::Rule;
use crate::traffic::{Step, StepKind};
use std::collections::BTreeSet;

/// A fault at one step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Strike {
    CrashBefore,
    CrashAfter,
    Unreachable,
    /// The same, and then the caller crashes with what it has buffered.
    UnreachableCrash,
    AnswerLost,
    Slow,
    /// The callee takes the call, and neither answers nor closes the connection.
    Silent,
    Unavailable,
    /// The caller is paused until another node has taken over its job.
    Pause,
    /// The callee crashes while the message waits in it.
    CalleeCrashes,
    /// The callee loses power just after its answer.
    PowerLoss,
    /// The caller is asked to stop, as in a deployment.
    Stop,
    /// The caller takes its job while its clock is ahead, and crashes.
    ClockAhead,
}

impl Strike {
    fn word(self) -> &'static str {
        match self {
            Self::CrashBefore => "crash-before",
            Self::CrashAfter => "crash-after",
            Self::Unreachable => "unreachable",
            Self::UnreachableCrash => "unreachable-crash",
            Self::AnswerLost => "answer-lost",
            Self::Slow => "slow",
            Self::Silent => "silent",
            Self::PowerLoss => "power-loss",
            Self::Unavailable => "unavailable",
            Self::Pause => "pause",
            Self::CalleeCrashes => "callee-crashes",
            Self::Stop => "stop",
            Self::ClockAhead => "clock-ahead",
        }
    }

    /// What happens at `step`, whose caller is called `caller`.
    pub(crate) fn describe(self, caller: &str, step: &Step) -> String {
        let Step { to, words, .. } = step;
        match self {
            Self::CrashBefore => format!("{caller} crashes before its {words} to {to}"),
            Self::CrashAfter => format!("{caller} crashes after its {words} to {to}"),
            Self::Unreachable => format!("{caller} can't reach {to} for its {words}"),
            Self::UnreachableCrash => format!("{caller} crashes while {to} is out of reach for {words}"),
            Self::AnswerLost => format!("the answer of {to} to {words} of {caller} is lost"),
            Self::Slow => format!("{to} answers {words} of {caller} late"),
            Self::Silent => format!("{to} never answers {words} of {caller}"),
            Self::PowerLoss => format!("{to} loses power just after {words} of {caller}"),
            Self::Unavailable => format!("{to} answers {words} of {caller} with 503"),
            Self::Pause => format!("{caller} is paused beyond its lease after its {words} to {to}"),
            Self::CalleeCrashes => format!("{to} crashes after {words} of {caller}"),
            Self::Stop => format!("{caller} is asked to stop during its {words} to {to}"),
            Self::ClockAhead => {
                format!("{caller} crashes after its {words} to {to}, while its clock is 1 h ahead")
            }
        }
    }
}

impl Learned {
    /// The faults for the `judged` writes, and for the calls that reads make.
    pub(super) fn of_faults(&self, judged: &[(usize, &Behaviour)]) -> Vec<Aim> {
        let steps = || {
            judged
                .iter()
                .flat_map(|(index, behaviour)| behaviour.path.iter().enumerate().map(|step| (*index, step)))
        };
        // For these, the longest path of a role stands for its others.
        let (mut callers, mut links, mut callees) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
        let (mut aims, mut commits) = (Vec::new(), BTreeSet::new());
        for (index, (at, step)) in
            steps().filter(|(_, (_, step))| step.kind == StepKind::Sql && !step.is_background)
        {
            aims.extend(callers.insert(&step.from).then(|| self.strike(index, at, Strike::Stop)));
            // Each transaction may choose not to wait for the disk.
            if !self.is_timed(index) && commits.insert((index, &step.to)) {
                aims.push(self.strike(index, at, Strike::PowerLoss));
            }
            aims.extend(links.insert((&step.from, &step.to)).then(|| self.broken_often(index, at)));
        }
        aims.extend(self.wrong_clocks(steps().map(|(index, (at, step))| (index, at, step)).collect()));
        let untimed = || judged.iter().filter(|(index, _)| !self.is_timed(*index));
        aims.extend(untimed().filter_map(|(index, behaviour)| self.late(*index, behaviour)));
        let others = self
            .behaviours
            .iter()
            .enumerate()
            .filter(|(index, _)| judged.iter().all(|(other, _)| other != index));
        let mut asked = BTreeSet::new();
        for (index, behaviour) in judged.iter().copied().chain(others) {
            let key = |at: Option<usize>| {
                behaviour.path.get(at?).filter(|step| step.is_background).map(|step| &step.key)
            };
            for (at, step) in behaviour.path.iter().enumerate() {
                // Operations that share a worker's code share its faults.
                let is_new = self.is_worth_striking(index, at)
                    && (!step.is_background
                        || asked.insert([at.checked_sub(1), Some(at), Some(at + 1)].map(key)));
                if is_new && (behaviour.is_seen() || step.kind == StepKind::HttpRead) {
                    aims.extend(
                        self.strikes(behaviour, at).into_iter().map(|strike| self.strike(index, at, strike)),
                    );
                }
            }
        }
        let mut workers = BTreeSet::new();
        let calls = steps().filter(|(_, (_, step))| step.kind == StepKind::HttpWrite && step.is_background);
        let firsts = calls.filter(|(_, (_, step))| workers.insert(&step.from));
        aims.extend(firsts.map(|(index, (at, _))| self.strike(index, at, Strike::Stop)));
        let mut declined = BTreeSet::new();
        for (index, (at, Step { key, from, to, words, kind, is_background })) in steps() {
            // An application whose things can't fail expects no such answer.
            let may_fail =
                self.api.has_failure_states() && self.can_overlap(index) && !crate::given_up::is_undo(words);
            let is_traced =
                self.behaviours[index].rules.iter().any(|rule| !matches!(rule, Rule::Moves { .. }));
            if may_fail && is_traced && *kind == StepKind::HttpWrite && *is_background && declined.insert(key)
            {
                let (id, question) = (
                    format!("declined:{from}>{to}:{words}"),
                    format!("{to} declines {words} of {from} for good"),
                );
                let aim = self.aim(index, Trial::Declined(at), &id, &question);
                aims.push(Aim { roles: vec![from.clone(), to.clone()], has_fault: true, ..aim });
            }
        }
        aims.extend(untimed().flat_map(|(index, behaviour)| self.keyless(*index, behaviour)));
        for (index, (_, step)) in
            steps().filter(|(_, (_, step))| !step.kind.is_http() && step.kind != StepKind::Mail)
        {
            aims.extend(callees.insert(&step.to).then(|| self.after_restart(index, &step.to)));
        }
        aims
    }

    /// Whether step `at` gets faults. With a timer, only the steps after it do, and a handover from one store to another: if the
    /// request's own job were late, the timer could rightly overtake it.
    fn is_worth_striking(&self, index: usize, at: usize) -> bool {
        let Some(timer) = self.api.operations[index].timer else { return true };
        let usual = &self.behaviours[timer.usual];
        self.timed_step(index).is_some_and(|first| at >= first)
            || (usual.path.len() > 1 && !usual.has_background())
    }

    /// One for each read that fills a cache in a store that has jobs too. Users may need that store, so its outage is no finding.
    pub(super) fn without_caches(&self) -> Vec<Aim> {
        let has_jobs = |role: &String| {
            let mut steps = self.behaviours.iter().flat_map(|behaviour| &behaviour.path);
            steps.any(|step| step.kind == StepKind::Take && step.to == *role)
        };
        let is_fill = |step: &Step| {
            step.kind == StepKind::Message
                && step.words.starts_with("SET")
                && !step.is_background
                && has_jobs(&step.to)
        };
        let reads =
            self.behaviours.iter().enumerate().filter(|(index, _)| !self.api.operations[*index].is_write);
        let aim = |(index, behaviour): (usize, &Behaviour)| {
            let at = behaviour.path.iter().position(is_fill)?;
            let Step { from, to, .. } = &behaviour.path[at];
            let question = format!("{from} can't reach its cache in {to}");
            let aim = self.aim(index, Trial::WithoutCache(at), "without-cache", &question);
            Some(Aim { roles: vec![from.clone(), to.clone()], has_fault: true, ..aim })
        };
        reads.filter_map(aim).collect()
    }

    /// One for each role that takes jobs from a SQL database, whose clock could time their leases. A broker's client library
    /// often has no other clock than its own, and a role that also serves users would take their sessions for expired.
    fn wrong_clocks(&self, steps: Vec<(usize, usize, &Step)>) -> Vec<Aim> {
        let all = || steps.iter().map(|(.., step)| *step);
        let is_database = |role: &String| all().any(|step| step.kind == StepKind::Sql && step.to == *role);
        let mut done: BTreeSet<&String> =
            all().filter(|step| !step.is_background).map(|step| &step.from).collect();
        let firsts = steps.iter().filter(|(.., step)| done.insert(&step.from) && is_database(&step.to));
        firsts.map(|(index, at, _)| self.strike(*index, *at, Strike::ClockAhead)).collect()
    }

    /// A driver or a proxy may repeat a request's last commit, and only its key would hide that.
    fn keyless(&self, index: usize, behaviour: &Behaviour) -> Vec<Aim> {
        let last = |kind| behaviour.path.iter().rposition(|step| step.kind == kind && !step.is_background);
        let commit = last(StepKind::Sql).or(last(StepKind::Message)).filter(|_| behaviour.is_key_optional);
        let aim = |at: usize, strike: Strike| {
            let aim = self.strike(index, at, strike);
            let (id, question) = (format!("{}:no-key", aim.id), format!("{}, without a key", aim.question));
            Aim { id, question, trial: Trial::Keyless(at, strike), ..aim }
        };
        commit.into_iter().flat_map(|at| [aim(at, Strike::AnswerLost), aim(at, Strike::CrashAfter)]).collect()
    }

    fn broken_often(&self, index: usize, at: usize) -> Aim {
        let Step { from, to, .. } = &self.behaviours[index].path[at];
        let question = format!("the connection of {from} to {to} has broken in many requests");
        let aim = self.aim(index, Trial::BrokenOften(at), &format!("broken-often:{from}>{to}"), &question);
        Aim { roles: vec![from.clone(), to.clone()], has_fault: true, ..aim }
    }

    fn after_restart(&self, index: usize, role: &String) -> Aim {
        let question = format!("{role} has restarted while all was idle");
        let aim =
            self.aim(index, Trial::AfterRestart(role.clone()), &format!("after-restart:{role}"), &question);
        let failure =
            Some(format!("The first request after a restart of {role} fails, though {role} is back"));
        Aim { roles: vec![role.clone()], has_fault: true, failure, ..aim }
    }

    /// A late commit matters if a worker or a cache may see the request before it.
    fn late(&self, index: usize, behaviour: &Behaviour) -> Option<Aim> {
        let at = behaviour.path.iter().rposition(|step| step.kind == StepKind::Sql && !step.is_background)?;
        let Step { from, to, words, .. } = behaviour.path.get(at).filter(|_| behaviour.path.len() > 1)?;
        let question = format!("{words} of {from} reaches {to} late, while others read and write");
        let aim = self.aim(index, Trial::Late(at), &format!("late:{from}>{to}:{words}"), &question);
        Some(Aim { roles: vec![from.clone(), to.clone()], has_fault: true, ..aim })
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
        let failure = (strike == Strike::Stop).then(|| {
            format!("Each deployment drops requests: {} doesn't finish them after SIGTERM", step.from)
        });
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
        if step.is_background && step.kind == StepKind::HttpWrite {
            strikes.push(Strike::Silent);
        }
        // Elsewhere this is the crash before the next step.
        if is_last && step.kind != StepKind::Take {
            strikes.push(Strike::CrashAfter);
        }
        if step.is_background && !is_last && self.nodes.get(&step.from) > Some(&1) {
            strikes.push(Strike::Pause);
        }
        let is_taken =
            behaviour.path[at + 1..].iter().any(|later| later.to == step.to && later.is_background);
        if step.kind == StepKind::Message && is_taken && !step.is_background {
            strikes.push(Strike::UnreachableCrash);
        }
        if step.kind == StepKind::Message
            && is_taken
            && behaviour.path[..at].iter().all(|earlier| earlier.to != step.to)
        {
            strikes.push(Strike::CalleeCrashes);
        }
        strikes
    }
}
