//! The state that all processes of a booted node share.

use super::cost::Account;
use super::disk::Disk;
use super::disk::watches::Queue;
use super::here::Here;
use super::io::fifos::Ends;
use super::ipc::Ipc;
use super::net::ports::Ports;
use super::net::unix::Listeners;
use super::page::{SLOTS, Shared, answered_bit};
use super::process::futex::Sleepers;
use super::process::spin;
use super::process::thread::{self, Thread};
use super::process::{FIRST, Process};
use super::wait::Changes;
use crate::{End, Line, Program, Refusal};
use sim::plan::NodePlan;
use sim::rng::Stream;
use sim::task::{self, JoinHandle};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::task::Waker;

/// Directories that the world always answers for.
const ANSWERED: [&str; 7] = ["dev", "etc", "proc", "run", "sys", "tmp", "var"];

type Say = Box<dyn Fn(Line<'_>)>;

pub(crate) struct Host {
    pub(crate) shared: Shared,
    pub(crate) plan: NodePlan,
    /// All nodes of the world, and the index of this one.
    pub(crate) names: Vec<String>,
    pub(crate) me: usize,
    pub(crate) hostname: String,
    pub(crate) disk: Rc<Disk>,
    pub(crate) changes: Arc<Changes>,
    /// Wakes all tasks that wait for a change.
    pub(crate) waker: Waker,
    pub(crate) processes: RefCell<BTreeMap<i32, Rc<Process>>>,
    pub(crate) sleepers: RefCell<Sleepers>,
    pub(crate) spins: RefCell<spin::Known>,
    /// How much longer a thread computes before it is checked for a loop, after checks that found none.
    pub(crate) spin_delay: Cell<std::time::Duration>,
    /// The CPU time of threads that were stopped in a loop.
    pub(crate) looped_ns: Cell<u64>,
    /// Number of turns for which loops are still looked for early.
    pub(crate) wary_turns: Cell<u32>,
    /// Number of threads that use a core, or wait for one.
    pub(crate) computing: Cell<u32>,
    pub(crate) costs: Rc<Account>,
    /// Number of calls that weren't a way to wait.
    pub(crate) calls: Cell<u64>,
    pub(crate) entropy: RefCell<Stream>,
    pub(crate) unix: RefCell<Listeners>,
    pub(crate) tcp_ports: Ports,
    /// Whether the DNS server runs.
    pub(crate) has_dns: Cell<bool>,
    pub(crate) udp_ports: Ports,
    pub(crate) ipc: Ipc,
    /// Open named pipes, by inode.
    pub(crate) fifos: RefCell<BTreeMap<u64, Ends>>,
    /// Instances of inotify.
    pub(crate) watches: RefCell<Vec<std::rc::Weak<Queue>>>,
    /// Number of times that each file is open, by inode.
    pub(crate) open_counts: RefCell<BTreeMap<u64, u32>>,
    /// How the first process ended, or why the programs can't continue.
    pub(crate) outcome: Cell<Option<Result<End, Refusal>>>,
    /// The user and group of its first process.
    pub(crate) ids: [u32; 2],
    pub(crate) processes_max: u32,
    /// Whether a file that is being executed may have lost its mode bits for that.
    pub(crate) has_hidden_program: Cell<bool>,
    pub(crate) timer_slack: std::time::Duration,
    pub(crate) is_hurried: bool,
    pub(crate) is_inspected_often: bool,
    /// In a suite, the random number from which follows how late the timeouts of each thread are.
    pub(crate) lateness: Option<u64>,
    /// The files to which Antithesis's SDKs write.
    pub(crate) sdk_files: Vec<String>,
    pub(crate) figures: super::process::usage::Figures,
    pub(crate) terminals: super::io::terminals::Terminals,
    pub(crate) gap: super::gaps::Gap,
    pub(crate) stalls: super::stalls::OfHost,
    /// Whether a debugger may stop its processes, for any time.
    pub(crate) is_debugged: Cell<bool>,
    over: Cell<bool>,
    say: Say,
    threads: RefCell<Vec<JoinHandle<()>>>,
    /// CPU time of each process.
    pub(super) used_ns: RefCell<BTreeMap<i32, u64>>,
    last_number: Cell<i32>,
    last_cookie: Cell<u32>,
    /// What isn't modelled, each of which is logged once.
    refused: RefCell<BTreeSet<String>>,
    /// Ports that other nodes couldn't reach, each of which is logged once.
    unreachable: RefCell<BTreeSet<u16>>,
}

impl Host {
    pub(crate) fn new(
        names: Vec<String>,
        me: usize,
        say: Say,
        disk: Rc<Disk>,
        program: &Program,
    ) -> Result<Self, Refusal> {
        let shared = Shared::new().map_err(|error| {
            Refusal::new(format!(
                "no memory can be shared with programs; is `ulimit -v` too low for so many nodes? {error}"
            ))
        })?;
        let changes = Arc::new(Changes::default());
        let costs = Account::new(program.computing.clone(), &names[me]);
        shared.with(|page| page.jitter = sim::node::stream("jitter").next_u64());
        let clock_read_ns = if program.reports_tests { super::suites::CLOCK_READ_NS } else { 0 };
        shared.with(|page| (page.wall_read_ns, page.clock_read_ns) = (program.wall_read_ns, clock_read_ns));
        let host = Self {
            costs,
            shared,
            plan: sim::node::plan(),
            hostname: program.hostname.clone().unwrap_or_else(|| names[me].clone()),
            names,
            me,
            disk,
            waker: changes.clone().into(),
            changes,
            processes: RefCell::default(),
            sleepers: RefCell::default(),
            spins: RefCell::default(),
            spin_delay: Cell::default(),
            looped_ns: Cell::default(),
            wary_turns: Cell::default(),
            computing: Cell::new(0),
            calls: Cell::new(0),
            entropy: RefCell::new(sim::node::stream("entropy")),
            unix: RefCell::default(),
            tcp_ports: Ports::default(),
            has_dns: Cell::new(false),
            has_hidden_program: Cell::new(false),
            timer_slack: program.timer_slack,
            is_hurried: program.is_hurried,
            is_inspected_often: program.is_inspected_often,
            lateness: program.is_suite.then(|| sim::node::stream("lateness").next_u64()),
            sdk_files: super::sdk::files(program),
            udp_ports: Ports::default(),
            ipc: Ipc::default(),
            fifos: RefCell::default(),
            watches: RefCell::default(),
            open_counts: RefCell::default(),
            outcome: Cell::new(None),
            ids: program.ids().unwrap_or_else(sim::host::user),
            processes_max: program.processes.unwrap_or(crate::PROCESSES),
            figures: super::process::usage::Figures::new(),
            terminals: super::io::terminals::Terminals::default(),
            gap: super::gaps::Gap::default(),
            stalls: super::stalls::OfHost::default(),
            is_debugged: Cell::new(false),
            over: Cell::new(false),
            say,
            threads: RefCell::default(),
            used_ns: RefCell::default(),
            last_number: Cell::new(FIRST - 1),
            last_cookie: Cell::new(0),
            refused: RefCell::default(),
            unreachable: RefCell::default(),
        };
        host.shared.with(|page| page.random = sim::node::stream("rdrand").next_u64());
        host.shared.with(|page| host.disk.lower.describe(&mut page.lower));
        super::conversation::apply_seed(&host);
        host.answer_for_own_folders();
        Ok(host)
    }

    fn answer_for_own_folders(&self) {
        ANSWERED.into_iter().for_each(|name| self.answer_for(name));
        let tops = self.sdk_files.iter().filter_map(|path| path.split('/').nth(1));
        tops.for_each(|name| self.answer_for(name));
        self.disk.roots().iter().for_each(|name| self.answer_for(name));
        self.disk.lower.checkouts.names().for_each(|name| self.answer_for(&name));
        let top = self.disk.lower.checkouts.own().and_then(|own| own.iter().nth(1)?.to_str());
        top.inspect(|name| self.answer_for(name));
        if crate::inputs::are_noted() {
            self.answer_for_all();
        }
    }

    pub(crate) fn name(&self) -> &str {
        &self.names[self.me]
    }

    /// From now on the world answers for the directory `name` below `/`.
    pub(crate) fn answer_for(&self, name: &str) {
        let bit = answered_bit(name.bytes());
        self.shared.with(|page| page.answered[bit / 64] |= 1 << (bit % 64));
    }

    /// From now on the world answers for all directories.
    pub(crate) fn answer_for_all(&self) {
        self.shared.with(|page| page.answered = [u64::MAX; 4]);
    }

    /// A number that connects two events of inotify.
    pub(crate) fn next_cookie(&self) -> u32 {
        self.last_cookie.set(self.last_cookie.get() + 1);
        self.last_cookie.get()
    }

    pub(crate) fn say(&self, line: Line<'_>) {
        (self.say)(line);
    }

    /// Logs once that the system call or instruction `name` isn't modelled, and what that means for `program`.
    pub(crate) fn report_gap(&self, program: &str, name: &str, effect: &str) {
        let [caller, call, program, effect] = [self.name(), name, program, effect].map(str::to_owned);
        let fact = sim::history::Fact::Unsupported { caller, call, program, effect };
        // Callers of `run` get it as a line; a history has it as the fact again.
        self.say_once(&fact.message().unwrap_or_default());
    }

    /// Logs a message of hogwash, unless it has done so before.
    pub(crate) fn say_once(&self, text: &str) {
        if self.refused.borrow_mut().insert(text.to_owned()) {
            self.say(Line::Error(text));
        }
    }

    /// Logs once that other nodes can't reach `port`, because its program listens on the loopback address.
    pub(crate) fn out_of_reach(&self, port: u16) {
        if self.unreachable.borrow_mut().insert(port) {
            let text = format!(
                "{} listens on 127.0.0.1:{port}, where other nodes can't reach it: have it listen on 0.0.0.0",
                self.name()
            );
            self.say(Line::Error(&text));
        }
    }

    /// The next process or thread id.
    pub(crate) fn next_number(&self) -> i32 {
        self.last_number.set(self.last_number.get() + 1);
        self.last_number.get()
    }

    /// A free slot.
    pub(crate) fn free_slot(&self) -> Option<usize> {
        let mut used = vec![false; SLOTS];
        for process in self.processes.borrow().values() {
            process.threads.borrow().keys().for_each(|slot| used[*slot] = true);
        }
        used.iter().position(|used| !used)
    }

    /// Notes CPU time of a process.
    pub(crate) fn use_cpu(&self, process: i32, span_ns: u64) {
        *self.used_ns.borrow_mut().entry(process).or_default() += span_ns;
    }

    /// CPU time of a process.
    pub(crate) fn used_cpu(&self, process: i32) -> u64 {
        self.used_ns.borrow().get(&process).copied().unwrap_or(0)
    }

    /// Time that reads of the clock took, and that hasn't passed yet.
    pub(crate) fn ahead_ns(&self) -> u64 {
        self.shared.with(|page| page.ahead_ns)
    }

    pub(crate) fn begin_thread(self: &Rc<Self>, thread: Rc<Thread>) {
        self.run_beside(thread::live(thread));
    }

    /// Runs `task` until this host ends.
    pub(crate) fn run_beside(&self, task: impl Future<Output = ()> + 'static) {
        let handle = task::spawn(Here::new(task));
        let mut threads = self.threads.borrow_mut();
        threads.retain(|thread| !thread.is_finished());
        threads.push(handle);
    }

    pub(crate) fn process(&self, number: i32) -> Option<Rc<Process>> {
        self.processes.borrow().get(&number).cloned()
    }

    /// Whether no thread may run any more.
    pub(crate) fn is_over(&self) -> bool {
        self.over.get()
    }

    pub(crate) fn finish(&self, outcome: Result<End, Refusal>) {
        if !self.over.replace(true) {
            self.outcome.set(Some(outcome));
        }
        self.waker.wake_by_ref();
    }

    /// Why the host can't go on, if that has ended it.
    pub(crate) fn refusal(&self) -> Option<Refusal> {
        let outcome = self.outcome.take();
        let refusal = outcome.clone().and_then(Result::err);
        self.outcome.set(outcome);
        refusal
    }

    /// Sends `signal` to the first process. If that `is_init`, Linux drops a signal that it doesn't expect.
    pub(crate) fn ask_to_stop(&self, signal: i32, is_init: bool) {
        if let Some(first) = self.process(FIRST).filter(|first| !is_init || first.expects(signal)) {
            first.signal(signal);
        }
    }

    /// Kills all processes, and drops their state.
    pub(crate) fn end(&self) {
        self.over.set(true);
        drop(self.sleepers.take());
        let processes = self.processes.take();
        for process in processes.values() {
            process.prepare_end();
            process.kill();
        }
        for process in processes.values() {
            process.reap();
            process.forget();
        }
        self.threads.take().iter().for_each(JoinHandle::abort);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn common_folders_of_programs_are_left_to_the_machine() {
        for name in ["usr", "opt", "srv", "home", "root"] {
            let shares = |answered: &str| answered_bit(answered.bytes()) == answered_bit(name.bytes());
            assert!(!ANSWERED.into_iter().any(shares), "{name}");
        }
    }
}
