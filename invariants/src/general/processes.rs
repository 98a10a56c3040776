//! `processes`: no process ends by itself, unless its machine caused that, and none of its threads or tasks panics.

mod panics;
mod registration;

use crate::bounds::{Bound, Keepers};
use crate::formation::Formation;
use crate::logs::without_colours;
use crate::names::Names;
use crate::reason::{self, defect};
use crate::tolerances::{LOG_LAST_NS, LOG_RECENT_NS, LOG_SIGNAL_NS};
use crate::verdict::Violations;
use crate::{Invariant, Law, Outcome};
use panics::Panics;
use registration::RegistrationTimeout;
use sim::description::{Work, Workload};
use sim::fault::Inject;
use sim::history::{Down, Event, Fact, NodeIndex, ProgramEnd};
use sim::plan::Plan;
use sim::stack::{RESTART, program_roles};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// Only faults may end processes. Exempt are processes that decide to end because their disk fails, or that lack
/// memory because of other programs. So are Kafka's brokers that give up waiting for the others.
pub const LAW: Law = Law {
    name: "processes",
    sentence: "no process crashes, exits or runs out of memory by itself",
    needs: "a process that starts",
    // If too many replicas lost data, the others may refuse to continue.
    survives: &[Bound::MinorityOfDisks(Keepers::Replicas)],
    make: |plan| Box::new(Processes::new(plan)),
};

/// Number of a node's last events in the evidence.
const LAST_EVENTS: usize = 20;
/// Number of lines that are kept of a stack trace, so that a long one doesn't displace its exception.
const FRAMES_MAX: usize = 100;

struct Processes {
    names: Names,
    /// Faults of the plan that may end a process, and how.
    excuses: Vec<Option<Down>>,
    /// Nodes hit by one of these faults, how, and by which. Most count for the rest of the run, since they may damage data.
    excused: BTreeSet<(NodeIndex, Down, u32)>,
    /// The faults that fill disks, and whether each is over. They excuse no program that starts afterwards.
    full_disks: BTreeMap<u32, bool>,
    /// By node, whether nobody restarts its process.
    stays_down: Vec<bool>,
    /// Whether the team's messages are judged. Their programs may end, and leave the restart to their supervisor.
    may_restart: bool,
    /// Whether it is a harness, whose containers may end well.
    may_end_well: bool,
    /// By node, its role if that is an unedited program.
    programs: Vec<Option<String>>,
    /// Last events by node.
    last: Vec<VecDeque<Event>>,
    /// By node, what its process logged last.
    log: Vec<Log>,
    /// By node, its number of events in the current batch.
    to_come: Vec<usize>,
    panics: Panics,
    registration: RegistrationTimeout,
    formation: Formation,
    violations: Violations,
    booted: u64,
    /// The first command of an operator that failed. The run lacks what that was to do.
    failed_command: Option<String>,
}

impl Processes {
    fn new(plan: &Plan) -> Self {
        let restart = |role: &str| plan.settings.get(&format!("{role}.{RESTART}")).map(String::as_str);
        let programs: BTreeSet<&str> = program_roles(&plan.settings).collect();
        let program = |role: &String| programs.contains(role.as_str()).then(|| role.clone());
        let full_disks =
            (0..).zip(&plan.faults).filter(|(_, fault)| matches!(fault.inject, Inject::FullDisk(_)));
        Self {
            full_disks: full_disks.map(|(index, _)| (index, false)).collect(),
            programs: plan.nodes.iter().map(|node| program(&node.role)).collect(),
            names: Names::of(plan),
            may_restart: Workload::of(&plan.settings).work == Work::Flows,
            may_end_well: Workload::of(&plan.settings).work == Work::Harness,
            stays_down: plan.nodes.iter().map(|node| restart(&node.role) == Some("never")).collect(),
            excuses: plan.faults.iter().map(|fault| fault.inject.kind().excuses).collect(),
            excused: BTreeSet::new(),
            last: vec![VecDeque::with_capacity(LAST_EVENTS); plan.nodes.len()],
            log: vec![Log::default(); plan.nodes.len()],
            to_come: vec![0; plan.nodes.len()],
            panics: Panics::new(plan),
            registration: RegistrationTimeout::new(plan),
            formation: Formation::new(plan),
            violations: Violations::default(),
            booted: 0,
            failed_command: None,
        }
    }

    /// Remembers what a node's process logs.
    fn hear(&mut self, event: &Event) {
        if let Some(text) = crate::run_error::failed_command(&event.fact) {
            self.failed_command.get_or_insert(format!("{}: {text}", self.names.name(event.node)));
        }
        match &event.fact {
            Fact::Note { text } => self.panics.hear(event, text),
            Fact::Exit { cause: Down::Returned } => self.panics.forget(event.node),
            _ => {}
        }
        if !self.panics.is_empty() {
            self.judge_panics(event.at_ns, matches!(event.fact, Fact::Exit { .. }).then_some(event.node));
        }
        let Some(log) = self.log.get_mut(event.node.0 as usize) else { return };
        match &event.fact {
            Fact::Boot { .. } => *log = Log::default(),
            other => log.hear(event.at_ns, other),
        }
    }

    /// Reports the panics that haven't ended their process by `now_ns`, which is `u64::MAX` after the last event. A fault that
    /// may end a process may end its thread too.
    fn judge_panics(&mut self, now_ns: u64, ended: Option<NodeIndex>) {
        for panic in self.panics.take(now_ns, ended) {
            let (event, text) = (&panic.event, panic.text());
            let is_excused = self.may_end(event.node, Down::Returned) && !defect::names_bug(&text);
            if !is_excused && !self.panics.allows(event.node, &text) {
                let message = format!("a thread or task of {} panicked: {text}", self.names.name(event.node));
                let (shape, evidence) = (format!("panic at {}", panic.place()), vec![self.names.line(event)]);
                // The law is broken when it is known that the process survives.
                let at_ns = if now_ns == u64::MAX { event.at_ns } else { now_ns };
                self.violations.add_all(at_ns, &shape, None, message, evidence);
            }
        }
    }

    /// Whether a fault allows the process of `node` to end in this way.
    fn may_end(&self, node: NodeIndex, cause: Down) -> bool {
        self.excused.iter().any(|(hit, how, _)| (*hit, *how) == (node, cause))
    }

    /// Whether the process that ends with `exit` has died of its own bug, which nothing excuses.
    fn has_bug(&self, exit: &Event) -> bool {
        self.log.get(exit.node.0 as usize).is_some_and(|log| log.shows_bug(exit.at_ns))
    }

    fn ended(&mut self, event: &Event, cause: &str, shape: &str) {
        let mut message = format!("{} ended by itself: {cause}", self.names.name(event.node));
        if self.stays_down.get(event.node.0 as usize) == Some(&true) {
            message.push_str("; with `restart = \"never\"`, it stays down");
        }
        let last = self.last.get_mut(event.node.0 as usize).map(std::mem::take).unwrap_or_default();
        let evidence = last.iter().chain([event]).map(|event| self.names.line(event)).collect();
        self.violations.add_all(event.at_ns, shape, None, message, evidence);
    }
}

impl Processes {
    /// Whether a process ended by itself; if so, it is reported.
    fn judge(&mut self, event: &Event) -> bool {
        self.registration.observe(event);
        let is_set_up_wrongly = self.formation.error(event, &self.names).is_some();
        match &event.fact {
            Fact::Exit { .. } if !is_set_up_wrongly && self.formation.may_retry(event.node) => {}
            Fact::Exit { cause: Down::Returned } if self.registration.has_timed_out(event) => {}
            Fact::Exit { cause: Down::Returned } if self.is_planned(event.node.0 as usize) => {}
            Fact::Boot { .. } => {
                self.booted += 1;
                if self.programs.get(event.node.0 as usize).is_some_and(Option::is_some) {
                    self.excused.retain(|(node, _, fault)| {
                        *node != event.node || self.full_disks.get(fault) != Some(&true)
                    });
                }
            }
            Fact::FaultEnd { fault } => {
                _ = self.full_disks.entry(*fault).and_modify(|is_over| *is_over = true)
            }
            // The position of the panic identifies the bug; ids and numbers in the message don't.
            Fact::Panic { message } if !self.panics.allows(event.node, message) => {
                let location = event.fact.panic_location().unwrap_or("an unknown place");
                self.ended(event, message, &format!("panic at {location}"));
                return true;
            }
            Fact::FaultStart { fault, nodes } => {
                if let Some(Some(cause)) = self.excuses.get(*fault as usize) {
                    self.excused.extend(nodes.iter().map(|node| (*node, *cause, *fault)));
                    self.full_disks.entry(*fault).and_modify(|is_over| *is_over = false);
                }
            }
            Fact::Exit { cause: cause @ (Down::OutOfMemory | Down::Returned) }
                if !self.may_end(event.node, *cause) || *cause == Down::Returned && self.has_bug(event) =>
            {
                let node = event.node.0 as usize;
                let log = self.log.get(node).filter(|_| *cause == Down::Returned);
                let end = log.and_then(|log| log.end(event.at_ns));
                let End { why, kind } =
                    end.unwrap_or_else(|| End { why: cause.to_string(), kind: cause.to_string() });
                // Each program has bugs of its own.
                let shape = match self.programs.get(node).and_then(Option::as_ref) {
                    Some(role) => format!("exit of {role}: {kind}"),
                    None => format!("exit: {cause}"),
                };
                self.ended(event, &why, &shape);
                return true;
            }
            _ => {}
        }
        false
    }

    /// Whether the end of the program on `node` is one that a pipeline provides for: it is restarted, or has done its work.
    fn is_planned(&self, node: usize) -> bool {
        let is_done = self.log.get(node).is_some_and(|log| log.ended == Some(ProgramEnd::Exited(0)));
        self.may_restart && (is_done || self.stays_down.get(node) == Some(&false))
            || self.may_end_well && is_done
    }

    /// Remembers a node's last events.
    fn remember(&mut self, event: &Event) {
        let Some(last) = self.last.get_mut(event.node.0 as usize) else { return };
        if last.len() == LAST_EVENTS {
            last.pop_front();
        }
        last.push_back(event.clone());
    }
}

/// The end of a node's process.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Exit {
    /// When it ended.
    pub at_ns: u64,
    /// Its node.
    pub node: NodeIndex,
    /// When it had started.
    pub booted_ns: u64,
    /// How it ended.
    pub cause: Down,
    /// If it ended by itself: why, as far as its log tells.
    pub why: Option<String>,
    /// The same for all victims of one bug.
    pub kind: String,
}

/// Lists all exits of a run, also those that the law excuses.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Exits {
    /// By node, the start of its process and what that logged last.
    running: BTreeMap<NodeIndex, (u64, Log)>,
    all: Vec<Exit>,
}

impl Exits {
    /// Reads the next event.
    pub fn observe(&mut self, event: &Event) {
        let Event { at_ns, node, .. } = *event;
        match &event.fact {
            Fact::Boot { .. } => drop(self.running.insert(node, (at_ns, Log::default()))),
            Fact::Note { .. } => self.running.entry(node).or_default().1.hear(at_ns, &event.fact),
            Fact::Exit { cause } => {
                let (booted_ns, log) = self.running.remove(&node).unwrap_or_default();
                let end =
                    log.ended.as_ref().filter(|_| *cause == Down::Returned).and_then(|_| log.end(at_ns));
                let End { why, kind } =
                    end.unwrap_or_else(|| End { why: cause.to_string(), kind: cause.to_string() });
                let why = matches!(cause, Down::Returned | Down::OutOfMemory | Down::Panic).then_some(why);
                self.all.push(Exit { at_ns, node, booted_ns, cause: *cause, why, kind });
            }
            _ => {}
        }
    }

    /// The exits so far, in order.
    pub fn all(&self) -> &[Exit] {
        &self.all
    }
}

/// The last lines of a process.
#[derive(Clone, Debug, Default)]
pub(crate) struct Log {
    /// With their times.
    lines: VecDeque<(u64, String)>,
    /// Number of the last ones that may be a stack trace.
    frames: usize,
    /// How the program ended, if the last line says so.
    ended: Option<ProgramEnd>,
}

/// The end of a program.
struct End {
    /// Why and how it ended.
    why: String,
    /// The same for all victims of one bug.
    kind: String,
}

impl Log {
    /// Why the program has ended at `now_ns`.
    pub(crate) fn why_ended(&self, now_ns: u64) -> Option<String> {
        self.end(now_ns).map(|end| end.why)
    }

    pub(crate) fn hear(&mut self, at_ns: u64, fact: &Fact) {
        let Some(line) = fact.message() else { return };
        self.add(at_ns, &line);
        self.ended = fact.program_end();
    }

    fn add(&mut self, at_ns: u64, line: &str) {
        self.frames = if reason::is_frame(line) { self.frames + 1 } else { 0 };
        if self.frames > FRAMES_MAX {
            // The end of a trace can name a cause.
            self.lines.remove(self.lines.len() - FRAMES_MAX / 2);
        } else if self.lines.len() > reason::LINES {
            self.lines.pop_front();
        }
        self.lines.push_back((at_ns, line.to_owned()));
    }

    /// Whether the program has ended at `now_ns` by a bug, and not by its own decision.
    pub(crate) fn shows_bug(&self, now_ns: u64) -> bool {
        let last = self.lines.iter().filter(|(at_ns, _)| now_ns <= at_ns + LOG_LAST_NS);
        let lines = Vec::from_iter(last.map(|(_, line)| without_colours(line)));
        self.ended.as_ref().is_some_and(defect::is_fatal_bug)
            || defect::shows_bug(&Vec::from_iter(lines.iter().map(String::as_str)))
    }

    /// The end at `now_ns`, which the last line reports.
    fn end(&self, now_ns: u64) -> Option<End> {
        let (_, how) = self.lines.back()?;
        let unexplained = |why| Some(End { why, kind: how.clone() });
        if self.ended == Some(ProgramEnd::Exited(0)) {
            return unexplained(format!("{how}; one that is meant to end needs `once = true`"));
        }
        let lines = self.lines.range(..self.lines.len() - 1);
        let (times, lines): (Vec<u64>, Vec<String>) =
            lines.map(|(at_ns, line)| (*at_ns, without_colours(line))).unzip();
        let lines: Vec<&str> = lines.iter().map(String::as_str).collect();
        let within = |length_ns: u64| &lines[times.partition_point(|at_ns| at_ns + length_ns < now_ns)..];
        let found = if matches!(self.ended, Some(ProgramEnd::Signalled(_))) {
            reason::reason(within(LOG_SIGNAL_NS))
        } else {
            reason::error(within(LOG_LAST_NS)).or_else(|| reason::reason(within(LOG_RECENT_NS)))
        };
        // An earlier complaint may have been handled, and what was said at the very end may have a form that we don't know.
        let is_stale = reason::reason(within(LOG_LAST_NS)).is_none();
        let last = reason::last_words(within(LOG_SIGNAL_NS)).filter(|_| is_stale);
        let last = last.map(|line| format!("; its last line was: {line}")).unwrap_or_default();
        match (found, reason::last_words(within(LOG_RECENT_NS))) {
            (Some(found), _) => {
                Some(End { why: format!("{found}; then {how}{last}"), kind: reason::kind(&found) })
            }
            (None, Some(line)) => unexplained(format!("{how}; its last line was: {line}")),
            (None, None) => unexplained(how.clone()),
        }
    }
}

impl Invariant for Processes {
    /// Skips events that later ones in the batch would displace.
    fn observe_all(&mut self, events: &[Event]) {
        if events.iter().any(|event| matches!(event.fact, Fact::Panic { .. } | Fact::Exit { .. })) {
            return events.iter().for_each(|event| self.observe(event));
        }
        self.to_come.fill(0);
        for event in events {
            if let Some(count) = self.to_come.get_mut(event.node.0 as usize) {
                *count += 1;
            }
        }
        for event in events {
            self.hear(event);
            self.judge(event);
            if let Some(count) = self.to_come.get_mut(event.node.0 as usize) {
                *count -= 1;
                if *count < LAST_EVENTS {
                    self.remember(event);
                }
            }
        }
    }

    fn observe(&mut self, event: &Event) {
        self.hear(event);
        if !self.judge(event) {
            self.remember(event);
        }
    }

    fn broken(&self) -> bool {
        !self.violations.is_empty()
    }

    fn finish(mut self: Box<Self>) -> Outcome {
        self.judge_panics(u64::MAX, None);
        Outcome {
            violations: self.violations.into_vec(),
            exercised: self.booted,
            unknown: self.failed_command,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000_000_000;

    fn why(lines: &[(u64, &str)], how: ProgramEnd) -> String {
        let (mut log, end_ns) = (Log::default(), 5 * SECOND);
        for (at, text) in lines {
            text.lines().for_each(|line| log.add(at * SECOND, line));
        }
        log.hear(end_ns, &how.into());
        log.end(end_ns).unwrap().why
    }

    #[test]
    fn an_exception_that_was_handled_is_not_blamed() {
        let handled = (1, "Traceback (most recent call last):\n  File \"a.py\"\nKeyError: 'warm'");
        let exited = || ProgramEnd::Exited(1);
        assert!(why(&[handled, (5, "ERROR no lease")], exited()).starts_with("ERROR no lease; then"));
        assert!(why(&[handled, (5, "could not remove a.pid")], exited()).starts_with("KeyError"));
        assert_eq!(
            why(&[handled, (4, "GET /")], ProgramEnd::Signalled("SIGSEGV".to_owned())),
            "the program was ended by SIGSEGV; its last line was: GET /"
        );
    }

    #[test]
    fn an_earlier_complaint_does_not_hide_the_last_line() {
        let lines = [(1, "failed to connect to a peer"), (5, "F> transaction rolled back")];
        assert_eq!(
            why(&lines, ProgramEnd::Exited(1)),
            "failed to connect to a peer; then the program exited with code 1; its last line was: F> transaction rolled back"
        );
    }

    #[test]
    fn a_long_trace_keeps_its_exception() {
        let java = format!("java.lang.StackOverflowError\n{}", "\tat A.f(A.java:5)\n".repeat(5000));
        let goroutine = "\ngoroutine 7 [select]:\nmain.f(0x1, 0x2)\n\t/a.go:3\ncreated by main.main\n";
        let go = format!("fatal error: concurrent map writes\n{}", goroutine.repeat(5000));
        for log in [java, go] {
            let why = why(&[(5, &log)], ProgramEnd::Exited(2));
            assert!(why.starts_with(log.lines().next().unwrap()), "{why}");
        }
    }
}
