//! The assertions of Antithesis's SDKs, and the exit codes of a harness's commands.

use super::doubts::{Command, Doubts, Failure};
use crate::books::{Reason, Subject};
use crate::general::skips::Skips;
use crate::names::Names;
use crate::verdict::Violations;
use sim::description::{Work, Workload};
use sim::history::{Down, Event, Fact, NodeIndex};
use sim::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};

pub(super) struct Assertions {
    is_harness: bool,
    doubts: Doubts,
    /// Those that run, by their numbers.
    commands: BTreeMap<u32, Command>,
    /// Since the drivers began: whether one has ended by itself with a result that counts, and whether an `always` was evaluated.
    has_ended: bool,
    has_asserted: bool,
    /// Why nothing has checked their work, and the commands that are the reason, unless they have ended since.
    unchecked: Option<String>,
    hung: BTreeSet<String>,
    has_template: bool,
    /// The nodes that have evaluated an assertion, each with the time at which its program has ended by itself.
    checkers: BTreeMap<NodeIndex, Option<u64>>,
    first_fault_ns: Option<u64>,
    skips: Skips,
    /// The number of evaluated assertions, and of commands that have ended.
    pub(super) seen: u64,
}

impl Assertions {
    pub(super) fn new(plan: &Plan) -> Self {
        Self {
            is_harness: Workload::of(&plan.settings).work == Work::Harness,
            doubts: Doubts::new(plan),
            commands: BTreeMap::new(),
            has_ended: false,
            has_asserted: false,
            unchecked: None,
            hung: BTreeSet::new(),
            has_template: false,
            checkers: BTreeMap::new(),
            first_fault_ns: None,
            skips: Skips::default(),
            seen: 0,
        }
    }

    pub(super) fn observe(&mut self, event: &Event, names: &Names, violations: &mut Violations) {
        self.doubts.observe(event, violations);
        self.observe_checkers(event);
        match &event.fact {
            // A harness may have only marks, and leave the rest to the law `processes`.
            Fact::Assertion { hit: true, is_mark: true, .. } => self.seen += u64::from(self.is_harness),
            Fact::Assertion { hit: true, name, place, ok, detail, .. } => {
                self.seen += 1;
                self.has_asserted = true;
                if !ok {
                    let [at, colon] = [(place, " at "), (detail, ": ")]
                        .map(|(text, sign)| if text.is_empty() { "" } else { sign });
                    let node = names.name(event.node);
                    let message = format!("the assertion `{name}` fails on {node}{at}{place}{colon}{detail}");
                    violations.add(event.at_ns, name, None, message, names.line(event));
                }
            }
            Fact::Command { number, name, is_last } => {
                let command = Command {
                    node: event.node,
                    name: name.clone(),
                    begun_ns: event.at_ns,
                    is_last: *is_last,
                };
                self.commands.insert(*number, command);
                if *is_last {
                    (self.unchecked, self.hung) = Default::default();
                }
            }
            Fact::Drive { template } => {
                (self.has_template, self.has_ended, self.has_asserted) = (!template.is_empty(), false, false);
            }
            Fact::Exit { .. } => {
                for (_, killed) in self.commands.extract_if(.., |_, command| command.node == event.node) {
                    self.doubts.note_killed(&killed);
                }
            }
            Fact::CommandEnd { number, failure, output } => {
                let Some(command) = self.commands.remove(number) else { return };
                let name = &command.name;
                self.hung.remove(name);
                if failure.is_empty() {
                    self.doubts.note_success(&command);
                } else {
                    let last = output.lines().rfind(|line| !line.trim().is_empty());
                    let last = last.map(|line| format!(": {line}")).unwrap_or_default();
                    let message = format!("the command `{name}` ends with {failure}{last}");
                    let failure = Failure { at_ns: event.at_ns, message, line: names.line(event) };
                    let Some(failure) = self.doubts.note_failure(&command, failure, names) else { return };
                    violations.add(failure.at_ns, name, None, failure.message, failure.line);
                }
                self.seen += 1;
                self.has_ended |= !name.rsplit('/').next().is_some_and(|file| file.starts_with("anytime_"));
            }
            Fact::Skip { what, why } if self.is_harness => self.observe_skip(event, what, why),
            _ => {}
        }
    }

    fn observe_checkers(&mut self, event: &Event) {
        let ended_ns = match event.fact {
            Fact::Assertion { hit: true, .. } | Fact::Boot { .. } => None,
            Fact::FaultStart { .. } => {
                return self.first_fault_ns = self.first_fault_ns.or(Some(event.at_ns));
            }
            Fact::Exit { cause: Down::Returned } | Fact::Complete {} => Some(event.at_ns),
            _ => return,
        };
        if matches!(event.fact, Fact::Assertion { .. }) || self.checkers.contains_key(&event.node) {
            self.checkers.insert(event.node, ended_ns);
        }
    }

    /// A run counts without its last command only if kills have ended the commands that didn't end, and others have checked.
    fn observe_skip(&mut self, event: &Event, what: &str, why: &str) {
        self.skips.observe(event);
        if self.unchecked.is_none() {
            self.hung.extend(self.commands.values().map(|command| command.name.clone()));
        }
        let why = match self.commands.values().next() {
            Some(Command { name, .. }) => {
                format!("`{name}` hasn't ended within `finish-within` after the faults")
            }
            None if self.has_ended && self.has_asserted => return,
            None => why.to_owned(),
        };
        self.unchecked.get_or_insert(format!("{what} is left out, since {why}"));
    }

    /// Why the run of a harness is undecided, if it has made this many other `checks`.
    pub(super) fn doubt(&self, checks: u64) -> Option<String> {
        let is_silent = self.is_harness && self.seen + checks == 0;
        let silence = "the harness evaluated no assertion, and none of its commands ended by itself";
        let is_early = |ended_ns: &Option<u64>| ended_ns.is_some() && *ended_ns < self.first_fault_ns;
        let is_gone =
            self.is_harness && !self.has_template && checks == 0 && self.checkers.values().all(is_early);
        let gone = "each program that evaluated an assertion had ended before the first fault: let the workload go on";
        self.doubts
            .undecided()
            .or_else(|| self.unchecked.clone())
            .or_else(|| is_silent.then(|| silence.to_owned()))
            .or_else(|| is_gone.then(|| gone.to_owned()))
    }

    /// The commands that fail or hang, and for which the system may be to blame. No other run makes up for that.
    pub(super) fn gaps(&self) -> Vec<(Subject, Reason)> {
        let failed = self.doubts.unsettled().map(|name| (name, Reason::Unsettled));
        let all = failed.chain(self.hung.iter().map(|name| (name, Reason::Hangs)));
        all.map(|(name, reason)| (Subject::Command(name.clone()), reason)).collect()
    }

    pub(super) fn remark(&self) -> Option<String> {
        self.skips.after(self.doubts.warnings.values().cloned())
    }
}
