//! The assertions of Antithesis's SDKs, and the exit codes of a harness's commands.

use crate::general::skips::Skips;
use crate::names::Names;
use crate::verdict::Violations;
use sim::description::{Work, Workload};
use sim::fault::{Fault, Group, Inject};
use sim::history::{Event, Fact, NodeIndex};
use sim::plan::Plan;
use std::collections::BTreeMap;

pub(super) struct Assertions {
    is_harness: bool,
    /// By fault, its kind if a command can't be blamed for what it leaves on a node.
    excuses: Vec<Option<&'static str>>,
    /// The nodes that those have hit, with the first one's kind.
    excused: BTreeMap<NodeIndex, &'static str>,
    /// The node and name of each that runs, and whether it is the last, for which there is no excuse.
    commands: BTreeMap<u32, (NodeIndex, String, bool)>,
    /// Whether a driver has ended by itself since they began, with a result that counts.
    has_ended: bool,
    /// Why nothing has checked their work.
    unchecked: Option<String>,
    /// By command, its first failure that is excused.
    warnings: BTreeMap<String, String>,
    skips: Skips,
    /// The number of evaluated assertions, and of commands that have ended.
    pub(super) seen: u64,
}

/// A kill or a failed disk may damage the files in which commands keep their books. A slow disk doesn't.
fn excuse(fault: &Fault) -> Option<&'static str> {
    let (inject, kind) = (&fault.inject, fault.inject.kind());
    let is_slow = matches!(inject, Inject::SlowDisk(_) | Inject::StuckDisk(_));
    (inject.restarts() || kind.group == Group::Disk && !is_slow).then_some(kind.word)
}

impl Assertions {
    pub(super) fn new(plan: &Plan) -> Self {
        Self {
            is_harness: Workload::of(&plan.settings).work == Work::Harness,
            excuses: plan.faults.iter().map(excuse).collect(),
            excused: BTreeMap::new(),
            commands: BTreeMap::new(),
            has_ended: false,
            unchecked: None,
            warnings: BTreeMap::new(),
            skips: Skips::default(),
            seen: 0,
        }
    }

    pub(super) fn observe(&mut self, event: &Event, names: &Names, violations: &mut Violations) {
        match &event.fact {
            // A harness may have only marks, and leave the rest to the law `processes`.
            Fact::Assertion { hit: true, is_mark: true, .. } => self.seen += u64::from(self.is_harness),
            Fact::Assertion { hit: true, name, place, ok, detail, .. } => {
                self.seen += 1;
                if !ok {
                    let [at, colon] = [(place, " at "), (detail, ": ")]
                        .map(|(text, sign)| if text.is_empty() { "" } else { sign });
                    let node = names.name(event.node);
                    let message = format!("the assertion `{name}` fails on {node}{at}{place}{colon}{detail}");
                    violations.add(event.at_ns, name, None, message, names.line(event));
                }
            }
            Fact::FaultStart { fault, nodes } => {
                if let Some(Some(kind)) = self.excuses.get(*fault as usize) {
                    nodes.iter().for_each(|node| _ = self.excused.entry(*node).or_insert(kind));
                }
            }
            Fact::Command { number, name, is_last } => {
                self.commands.insert(*number, (event.node, name.clone(), *is_last));
                self.unchecked.take_if(|_| *is_last);
            }
            Fact::Drive { .. } => self.has_ended = false,
            Fact::Exit { .. } => self.commands.retain(|_, (node, ..)| *node != event.node),
            Fact::CommandEnd { number, failure, output } => {
                let Some((_, name, is_last)) = self.commands.remove(number) else { return };
                let excuse = self.excused.get(&event.node).filter(|_| !is_last);
                let is_driver = !name.rsplit('/').next().is_some_and(|file| file.starts_with("anytime_"));
                self.has_ended |= is_driver && (failure.is_empty() || excuse.is_none());
                let text = format!("the command `{name}` ends with {failure}");
                match excuse {
                    _ if failure.is_empty() => self.seen += 1,
                    Some(kind) => {
                        let warning = format!(
                            "warning: {text}, which the `{kind}` of {} may explain",
                            names.name(event.node)
                        );
                        self.warnings.entry(name).or_insert(warning);
                    }
                    None => {
                        self.seen += 1;
                        let last = output
                            .lines()
                            .rfind(|line| !line.trim().is_empty())
                            .map(|line| format!(": {line}"));
                        violations.add(
                            event.at_ns,
                            &name,
                            None,
                            text + &last.unwrap_or_default(),
                            names.line(event),
                        );
                    }
                }
            }
            Fact::Skip { what, why } if self.is_harness => self.observe_skip(event, what, why),
            _ => {}
        }
    }

    /// A run counts without its last command only if kills have ended the commands that didn't end, and others did.
    fn observe_skip(&mut self, event: &Event, what: &str, why: &str) {
        self.skips.observe(event);
        let why = match self.commands.values().next() {
            Some((_, name, _)) => format!("`{name}` hasn't ended within `finish-within` after the faults"),
            None if self.has_ended => return,
            None => why.to_owned(),
        };
        self.unchecked.get_or_insert(format!("{what} is left out, since {why}"));
    }

    /// Why the run of a harness is undecided, if it has made this many other `checks`.
    pub(super) fn doubt(&self, checks: u64) -> Option<String> {
        let is_silent = self.is_harness && self.seen + checks == 0;
        let silence = "the harness evaluated no assertion, and none of its commands ended by itself";
        self.unchecked.clone().or_else(|| is_silent.then(|| silence.to_owned()))
    }

    pub(super) fn remark(&self) -> Option<String> {
        self.skips.after(self.warnings.values().cloned())
    }
}
