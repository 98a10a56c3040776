//! Which programs keep running, end well or don't start, and when a start has shown enough.

use invariants::processes::Exits;
use sim::description::map::Life;
use sim::description::{Basis, Kind, System, Work, Workload};
use sim::history::{Down, Event, Fact, NodeIndex, ProgramEnd};
use sim::net::tap::Written;
use sim::plan::Plan;
use sim::stack::{CLUSTER, RESTART};
use std::collections::BTreeMap;

const SECOND_NS: u64 = 1_000_000_000;
/// A working system's map is complete once it hasn't grown for this long.
const QUIET_NS: u64 = 3 * SECOND_NS;
/// How long a program of a working system is given to connect, and a restarted one to fail again.
const PATIENCE_NS: u64 = 10 * SECOND_NS;
/// The longest that a working system is watched.
const WATCH_NS: u64 = 60 * SECOND_NS;
/// The deliveries that are enough to see where the values of messages go.
const DELIVERIES: usize = 8;
/// A program that fails this often is in a loop.
const FAILURES: usize = 3;

/// A program that doesn't start, even without faults.
#[derive(Clone, Debug)]
pub struct Unstarted {
    /// The name of its node.
    pub node: String,
    /// Its last error, and how it ended.
    pub why: String,
    /// When that was.
    pub at_ns: u64,
}

pub(super) struct Start {
    work: Work,
    programs: BTreeMap<NodeIndex, Program>,
    exits: Exits,
    /// When the workload first succeeded.
    working_ns: Option<u64>,
    /// When a write was first confirmed, and when a node first said that it leads.
    pub(super) written_ns: Option<u64>,
    pub(super) led_ns: Option<u64>,
    /// Whether the plan asks its nodes that.
    seeks_leader: bool,
    /// Whether the judge of messages has seen enough of them.
    is_learned: bool,
    /// The size of the map, and when that or a program's state last changed.
    size: usize,
    changed_ns: u64,
    /// Set by what no waiting can cure.
    failure: Option<Unstarted>,
    /// Whether the others wait for a job as if it were a server.
    is_blocked: bool,
}

struct Program {
    node: String,
    role: String,
    life: Life,
    kind: Kind,
    is_own: bool,
    restart: String,
    /// What it is if it ends well.
    then: Then,
    has_worked: bool,
    end: Option<ProgramEnd>,
    /// The start of its process, while that runs.
    booted_ns: Option<u64>,
    /// The start of each process that failed before any had worked, and the failure.
    failures: Vec<(u64, Unstarted)>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Then {
    /// It is restarted, or may end anyway.
    Unchanged,
    Job,
    /// A job that the clients of an adapter take for a server.
    AwaitedJob,
    /// A server that doesn't start.
    Failure,
}

impl Start {
    pub(super) fn new(plan: &Plan, system: &System) -> Self {
        let program = |(index, node): (u32, &sim::plan::NodePlan)| {
            let role = system.role(&node.role).filter(|role| role.is_program && !role.is_outside)?;
            let key =
                |key: &str| plan.settings.get(&format!("{}.{key}", role.name)).map_or("", String::as_str);
            let is_awaited = !["", "0"].contains(&key("ready")) || !key(CLUSTER).is_empty();
            let then = match key(RESTART) {
                _ if system.workload.work == Work::Harness || role.kind.value != Kind::Server => {
                    Then::Unchanged
                }
                "never" | "on-failure" if role.kind.basis == Basis::Declared => Then::Failure,
                "never" | "on-failure" if !is_awaited => Then::Job,
                "never" | "on-failure" if *system.workload == Workload::ADAPTER && role.product.is_none() => {
                    Then::AwaitedJob
                }
                "never" | "on-failure" => Then::Failure,
                _ => Then::Unchanged,
            };
            let program = Program {
                node: node.name.clone(),
                role: role.name.clone(),
                life: if role.ends { Life::Ends } else { Life::Runs },
                kind: role.kind.value,
                is_own: role.product.is_none(),
                restart: key(RESTART).to_owned(),
                then,
                has_worked: false,
                end: None,
                booted_ns: None,
                failures: Vec::new(),
            };
            Some((NodeIndex(index), program))
        };
        Self {
            work: system.workload.work,
            programs: (0..).zip(&plan.nodes).filter_map(program).collect(),
            exits: Exits::default(),
            working_ns: None,
            written_ns: None,
            led_ns: None,
            seeks_leader: plan.faults.iter().any(|fault| !plan.leaders_needed(fault).is_empty()),
            is_learned: false,
            size: 0,
            changed_ns: 0,
            failure: None,
            is_blocked: false,
        }
    }

    pub(super) fn lives(&self) -> BTreeMap<String, Life> {
        self.programs.values().map(|program| (program.role.clone(), program.life)).collect()
    }

    /// `written` shows that both ends of its connection work.
    pub(super) fn note_work(&mut self, written: &Written<'_>) {
        for node in [written.caller, written.callee] {
            if let Some(program) = self.programs.get_mut(&node).filter(|program| program.kind != Kind::Job) {
                program.has_worked = true;
                program.failures.clear();
            }
        }
    }

    pub(super) fn note_size(&mut self, size: usize, now_ns: u64) {
        if std::mem::replace(&mut self.size, size) != size {
            self.changed_ns = now_ns;
        }
    }

    pub(super) fn observe(&mut self, event: &Event) {
        self.exits.observe(event);
        let is_learned = matches!(event.fact, Fact::Flow { .. } | Fact::Unfollowed { .. });
        let works = match (self.work, &event.fact) {
            (Work::Flows, _) => is_learned,
            (Work::Harness, fact) => matches!(fact, Fact::Drive { .. }),
            (_, fact) => matches!(fact, Fact::Receive { .. } | Fact::Written { .. } | Fact::Confirm { .. }),
        };
        self.is_learned |= is_learned;
        self.led_ns = self.led_ns.or(matches!(event.fact, Fact::Lead { .. }).then_some(event.at_ns));
        if self.written_ns.is_none() && invariants::outage::confirms_write(&event.fact) {
            (self.written_ns, self.changed_ns) = (Some(event.at_ns), event.at_ns);
        }
        self.working_ns = self.working_ns.or(works.then_some(event.at_ns));
        let Some(program) = self.programs.get_mut(&event.node) else { return };
        match &event.fact {
            Fact::Boot { .. } => (program.booted_ns, program.end) = (Some(event.at_ns), None),
            Fact::Complete {} => program.failures.clear(),
            Fact::RunError { reason } => {
                let failure =
                    Unstarted { node: program.node.clone(), why: reason.clone(), at_ns: event.at_ns };
                self.failure = self.failure.take().or((!program.has_worked).then_some(failure));
            }
            Fact::Exit { cause: Down::Returned | Down::OutOfMemory } => self.note_exit(event),
            Fact::Exit { .. } => program.booted_ns = None,
            fact => program.end = fact.program_end().or(program.end.take()),
        }
    }

    fn note_exit(&mut self, event: &Event) {
        let Some((program, exit)) = self.programs.get_mut(&event.node).zip(self.exits.all().last()) else {
            return;
        };
        program.booted_ns = None;
        let is_success = program.end == Some(ProgramEnd::Exited(0));
        if is_success && matches!(program.then, Then::Job | Then::AwaitedJob) {
            (program.life, self.changed_ns) = (Life::Job, event.at_ns);
            self.is_blocked |= program.then == Then::AwaitedJob;
            return program.failures.clear();
        }
        // Otherwise the laws judge its end: it is a test, or it has started.
        let is_set_up = self.work == Work::Harness && self.working_ns.is_some();
        let must_start =
            matches!(program.kind, Kind::Server | Kind::Job) && !program.has_worked && !is_set_up;
        if must_start && (!is_success || program.then == Then::Failure) {
            let why = exit.why.clone().unwrap_or_default();
            let failure = Unstarted { node: program.node.clone(), why, at_ns: event.at_ns };
            if is_success || program.restart == "never" {
                self.failure.get_or_insert_with(|| failure.clone());
            }
            program.failures.push((exit.booted_ns, failure));
        }
    }

    /// Whether to stop. `is_linked` says whether a role has a connection, and `deliveries` is the number of delivered messages.
    pub(super) fn is_over(
        &mut self,
        now_ns: u64,
        is_linked: impl Fn(&str) -> bool,
        deliveries: usize,
    ) -> bool {
        if self.failure.is_some() || self.is_blocked {
            return true;
        }
        self.working_ns = self.working_ns.or((self.work == Work::Flows && deliveries > 0).then_some(now_ns));
        let Some(working_ns) = self.working_ns else { return false };
        let (is_patient, mut is_waiting) = (now_ns < working_ns + PATIENCE_NS, false);
        for program in self.programs.values_mut() {
            if program.booted_ns.is_some_and(|booted_ns| now_ns > booted_ns + PATIENCE_NS) {
                program.failures.clear();
            }
            // Until the system worked, it may have lacked a server.
            let is_in_loop = program.failures.len() >= FAILURES
                && program.failures.last().is_some_and(|(booted_ns, _)| *booted_ns > working_ns + QUIET_NS);
            if is_in_loop && !is_patient {
                self.failure = program.failures.pop().map(|(_, failure)| failure);
                return true;
            }
            let is_silent = program.is_own
                && program.booted_ns.is_some()
                && program.life == Life::Runs
                && !is_linked(&program.role);
            is_waiting |= !program.failures.is_empty() || is_silent && is_patient;
        }
        is_waiting |= self.work == Work::Flows && !self.is_learned && deliveries < DELIVERIES;
        is_waiting |= self.work == Work::Keys && self.written_ns.is_none();
        is_waiting |= self.seeks_leader && self.led_ns.is_none() && is_patient;
        now_ns >= working_ns + WATCH_NS || !is_waiting && now_ns >= self.changed_ns.max(working_ns) + QUIET_NS
    }

    pub(super) fn unstarted(&self) -> Option<Unstarted> {
        let is_down = |program: &&Program| program.booted_ns.is_none() && !self.is_blocked;
        let last = self
            .programs
            .values()
            .filter(is_down)
            .filter_map(|program| program.failures.first().zip(program.failures.last()));
        // The others may fail only for lack of the first.
        let first = last.min_by_key(|((_, first), _)| first.at_ns).map(|(_, (_, last))| last.clone());
        self.failure.clone().or(first)
    }
}
