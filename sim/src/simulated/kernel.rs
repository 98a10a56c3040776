//! The state of a world. Each thread has at most one.

use super::clock::Clock;
use super::cpu::Cpu;
use super::disk::Disk;
use super::event_queue::{EventQueue, QueuedEvent};
use super::executor;
use super::faults::commands::Commands;
use super::faults::{self, Armed};
use super::host_data::HostData;
use super::names::Names;
use super::net::{self, Network};
use super::open_world::Opening;
use super::time::Timers;
use super::{guest, inspect, statics};
use crate::history::{Down, Event, Fact, NodeIndex, Recorder, WORLD};
use crate::plan::{NodePlan, Plan};
use crate::profile::{self, Part};
use crate::restart::Supervisor;
use crate::rng::Stream;
use crate::secrets::Mask;
use crate::trace;
use crate::trigger::member::Leaders;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

/// Delay before a process that restarts itself is started.
const RESTART: Duration = Duration::from_secs(1);

/// "Too many open files", on Linux as on macOS.
const EMFILE: i32 = 24;

thread_local! {
    static KERNEL: RefCell<Option<Kernel>> = const { RefCell::new(None) };
    static CURRENT: Cell<NodeIndex> = const { Cell::new(WORLD) };
    /// The running node's clock, cached for the current poll: time doesn't pass during a poll, and services
    /// often ask for it.
    static CLOCK_NS: Cell<Option<u64>> = const { Cell::new(None) };
}

/// Starts a node's process.
pub(crate) type Boot = Arc<dyn Fn(NodeIndex)>;

/// The state of a world.
pub(crate) struct Kernel {
    pub(crate) seed: u64,
    boot: Boot,
    pub(crate) event_queue: EventQueue,
    pub(crate) timers: Timers,
    pub(crate) nodes: Vec<Node>,
    pub(crate) net: Network,
    pub(crate) recorder: Recorder,
    /// Keeps secrets out of the history.
    pub(crate) mask: Mask,
    pub(crate) leaders: Leaders,
    /// Client nodes with open or coming requests.
    pub(crate) clients_at_work: u32,
    /// Faults that wait for a trigger.
    pub(crate) armed: Armed,
    /// The first power losses that changed files.
    pub(crate) power_losses: Vec<super::disk::PowerLoss>,
    /// Whether a broker may lose unsynced messages, so that laws must know how old those are.
    dates_unsynced: bool,
    /// `None` in a world with a plan.
    pub(crate) opening: Option<Box<Opening>>,
    #[cfg(has_std_fs)]
    pub(crate) descriptors: super::std_fs::descriptors::Descriptors,
}

/// A simulated machine.
pub(crate) struct Node {
    pub(crate) plan: NodePlan,
    /// Whether its process runs.
    pub(crate) running: bool,
    /// Number of processes started so far.
    pub(crate) incarnation: u32,
    pub(crate) clock: Clock,
    pub(crate) cpu: Cpu,
    pub(crate) disk: Disk,
    pub(crate) memory_used_bytes: u64,
    /// Active faults that pause its process.
    pub(crate) paused_by: BTreeSet<u32>,
    /// Active faults that keep its process down.
    pub(crate) crashed_by: BTreeSet<u32>,
    /// Active faults that cut its power.
    pub(crate) dark_by: BTreeSet<u32>,
    /// Memory taken by other tenants, by fault.
    pub(crate) memory_taken_bytes: BTreeMap<u32, u64>,
    /// Its name resolution.
    pub(crate) names: Names,
    /// Whether its process was asked to stop, and the waiting tasks.
    pub(crate) stopping: bool,
    pub(crate) stop_wakers: Vec<Waker>,
    /// How long its supervisor lets it stop, if that and not the fault decides.
    pub(crate) stop_grace_ns: Option<u64>,
    /// Maximum number of open files and sockets of its process.
    pub(crate) open_files_most: Option<u32>,
    /// Restarts processes that end by themselves.
    pub(crate) supervisor: Supervisor,
    /// What an operator wants to run on it.
    pub(crate) commands: Commands,
    /// Active faults that stall its threads.
    pub(crate) stalls: Vec<Arc<faults::stalls::Active>>,
    /// What its process mustn't read.
    pub(crate) marks: faults::marks::Marks,
    /// Whether it is a [`guest`], and the true time at which its last blocking call ends.
    pub(crate) is_guest: bool,
    pub(crate) ahead_ns: u64,
    pub(super) host_data: HostData,
}

impl Kernel {
    /// A world with all nodes powered and nothing started.
    pub(crate) fn new(plan: &Plan, recorder: Recorder, boot: Boot) -> Self {
        super::net::address::fix(plan);
        let nodes = plan.nodes.iter().map(|node| Node::new(node, plan)).collect();
        Self {
            seed: plan.seed,
            boot,
            event_queue: EventQueue::new(),
            timers: Timers::default(),
            nodes,
            net: Network::new(plan),
            recorder,
            mask: Mask::of_plan(plan),
            leaders: Leaders::default(),
            clients_at_work: 0,
            armed: Armed::default(),
            power_losses: Vec::new(),
            dates_unsynced: false,
            opening: None,
            #[cfg(has_std_fs)]
            descriptors: Default::default(),
        }
    }

    /// Applies a power loss to the disk of `node`; returns the number of bytes lost.
    pub(crate) fn lose_unsynced(&mut self, node: NodeIndex, appends: super::disk::Appends) -> u64 {
        const KEPT_MOST: usize = 256;
        let at_ns = self.event_queue.now_ns();
        let oldest_ns = self.dates_unsynced.then(|| self.node(node).disk.oldest_unsynced_ns(at_ns));
        let (bytes, files) = inspect::around_loss(self, node, |disk| disk.power_loss(at_ns, appends));
        if let Some(oldest_ns) = oldest_ns {
            self.record(node, Fact::Unsynced { since_ns: super::disk::reach_ns(oldest_ns, &files, at_ns) });
        }
        if !files.is_empty() && self.power_losses.len() < KEPT_MOST {
            self.power_losses.push(super::disk::PowerLoss { at_ns, node, files });
        }
        bytes
    }

    /// Closes a file of `node`.
    pub(crate) fn close_file(&mut self, node: NodeIndex, handle: super::disk::Handle) {
        let now_ns = self.event_queue.now_ns();
        let machine = self.node(node);
        machine.disk.close(handle, machine.time_ns(now_ns));
    }

    /// Makes all that has been written durable.
    pub(crate) fn settle_disks(&mut self) {
        let now_ns = self.event_queue.now_ns();
        for node in &mut self.nodes {
            node.disk.write_back(now_ns);
            node.disk.settle();
        }
    }

    /// The node at `index`, which must not be [`WORLD`].
    pub(crate) fn node(&mut self, index: NodeIndex) -> &mut Node {
        &mut self.nodes[index.0 as usize]
    }

    /// Looks up a node by name.
    pub(crate) fn index_of(&self, name: &str) -> Option<NodeIndex> {
        let position = self.nodes.iter().position(|node| node.plan.name == name)?;
        Some(NodeIndex(u32::try_from(position).expect("fewer than 2^32 nodes")))
    }

    /// Records an event on `node` at the current time.
    pub(crate) fn record(&mut self, node: NodeIndex, mut fact: Fact) {
        self.mask.conceal_fact(&mut fact);
        self.dates_unsynced |= matches!(fact, Fact::Caveat { risk: crate::history::Risk::UnsyncedData, .. });
        let at_ns = self.event_queue.now_ns();
        let event = Event { at_ns, node, fact };
        trace::event(&event);
        self.leaders.observe(&event);
        let set_off = self.armed.hear(&event, &self.nodes);
        self.recorder.record(event);
        if !set_off.is_empty() {
            faults::set_off(self, set_off);
        }
    }

    /// Number of the running process of `node`. Calls from destructors of an ended process are refused, since
    /// a killed process can't make any.
    ///
    /// # Errors
    /// If it has ended.
    pub(crate) fn alive(&mut self, node: NodeIndex) -> io::Result<u32> {
        let machine = self.node(node);
        let ended = || io::Error::new(io::ErrorKind::Interrupted, "the process has ended");
        machine.running.then_some(machine.incarnation).ok_or_else(ended)
    }

    /// Like [`Kernel::alive`], for a process that opens a file or socket.
    ///
    /// # Errors
    /// `EMFILE` if it has too many open already.
    pub(crate) fn may_open(&mut self, node: NodeIndex) -> io::Result<u32> {
        if let Some(most) = self.node(node).open_files_most
            && self.net.open_sockets(node) + self.node(node).disk.open_files() >= most as usize
        {
            return Err(io::Error::from_raw_os_error(EMFILE));
        }
        self.alive(node)
    }

    /// Schedules something that needs the kernel released.
    pub(crate) fn control(&mut self, control: impl FnOnce() + Send + 'static) {
        let now_ns = self.event_queue.now_ns();
        self.event_queue.push(now_ns, QueuedEvent::Control(Box::new(control)));
    }
}

impl Node {
    pub(crate) fn new(plan: &NodePlan, world: &Plan) -> Self {
        Self {
            running: false,
            incarnation: 0,
            clock: Clock::new(plan.clock_offset_ns, plan.clock_drift_parts_per_million),
            cpu: Cpu::new(plan.cores, world.duration_ns),
            disk: Disk::new(&world.disk, Stream::named(world.seed, &format!("disk/{}", plan.name))),
            memory_used_bytes: 0,
            paused_by: BTreeSet::new(),
            crashed_by: BTreeSet::new(),
            dark_by: BTreeSet::new(),
            memory_taken_bytes: BTreeMap::new(),
            names: Names::default(),
            stopping: false,
            stop_wakers: Vec::new(),
            stop_grace_ns: None,
            open_files_most: None,
            supervisor: Supervisor::default(),
            commands: Commands::default(),
            stalls: Vec::new(),
            marks: faults::marks::Marks::default(),
            is_guest: false,
            ahead_ns: 0,
            host_data: HostData::default(),
            plan: plan.clone(),
        }
    }

    /// The true time as its process sees it at `now_ns`.
    pub(crate) fn time_ns(&self, now_ns: u64) -> u64 {
        now_ns.max(self.ahead_ns)
    }

    /// Whether it has power.
    pub(crate) fn powered(&self) -> bool {
        self.dark_by.is_empty()
    }

    /// Memory available to its process.
    pub(crate) fn memory_bytes(&self) -> u64 {
        self.plan.memory_bytes.saturating_sub(self.memory_taken_bytes.values().sum())
    }
}

/// Borrows this thread's kernel. Not reentrant.
pub(crate) fn with<T>(use_it: impl FnOnce(&mut Kernel) -> T) -> T {
    let _at_work = profile::during(Part::Kernel);
    KERNEL.with_borrow_mut(|kernel| {
        use_it(kernel.as_mut().expect("called outside a world: run the code under sim::world::run"))
    })
}

/// Like [`with`]; `None` without a world. For destructors, which also run while a world is dropped.
pub(crate) fn try_with<T>(use_it: impl FnOnce(&mut Kernel) -> T) -> Option<T> {
    KERNEL.try_with(|kernel| kernel.try_borrow_mut().ok()?.as_mut().map(use_it)).ok().flatten()
}

/// Replaces this thread's kernel.
pub(crate) fn replace(kernel: Option<Kernel>) -> Option<Kernel> {
    KERNEL.replace(kernel)
}

/// The node of the running task.
#[inline]
pub(crate) fn current() -> NodeIndex {
    CURRENT.get()
}

/// The running node's clock; calls `look` if it isn't cached.
#[inline]
pub(crate) fn clock_ns(look: impl FnOnce(&mut Kernel, NodeIndex) -> u64) -> u64 {
    let node = current();
    match CLOCK_NS.get() {
        Some(clock_ns) => clock_ns,
        None => {
            let clock_ns = with(|kernel| look(kernel, node));
            if node != WORLD {
                CLOCK_NS.set(Some(clock_ns));
            }
            clock_ns
        }
    }
}

/// Time has passed for the running node.
pub(crate) fn forget_clock() {
    CLOCK_NS.set(None);
}

/// Runs `run` as `node`.
pub(crate) fn enter<T>(node: NodeIndex, run: impl FnOnce() -> T) -> T {
    struct Leave(NodeIndex);
    impl Drop for Leave {
        fn drop(&mut self) {
            CURRENT.set(self.0);
            CLOCK_NS.set(None);
        }
    }
    let _leave = Leave(CURRENT.replace(node));
    CLOCK_NS.set(None);
    let _guest = guest::enter(node);
    let _at_work = profile::during(if node == WORLD { Part::Outside } else { Part::Node(node) });
    run()
}

/// Starts the process of `node`, unless it runs, has no power, or a fault or its supervisor keeps it down.
pub(crate) fn start(node: NodeIndex) {
    guest::between_polls(move || start_now(node));
}

fn start_now(node: NodeIndex) {
    let boot = with(|kernel| {
        let now_ns = kernel.event_queue.now_ns();
        let machine = kernel.node(node);
        let is_kept_down = !machine.crashed_by.is_empty() || !machine.supervisor.allows_start(now_ns);
        if machine.running || !machine.powered() || is_kept_down {
            return None;
        }
        machine.running = true;
        machine.stopping = false;
        machine.open_files_most = None;
        machine.supervisor.started(now_ns);
        machine.incarnation += 1;
        let (incarnation, is_guest) = (machine.incarnation, machine.is_guest);
        kernel.record(node, Fact::Boot { incarnation });
        Some((kernel.boot.clone(), incarnation, is_guest))
    });
    if let Some((boot, incarnation, is_guest)) = boot {
        guest::release(node);
        if is_guest {
            statics::at_start(incarnation);
        }
        boot(node);
    }
}

/// Ends the process of `node`: drops its tasks, and closes its sockets and files as `cause` requires. The
/// supervisor restarts a process that ended by itself.
pub(crate) fn stop(node: NodeIndex, cause: Down) {
    if halt(node, cause) {
        guest::between_polls(move || executor::end_tasks(Some(node)));
    }
}

/// Like [`stop`], but leaves the tasks to the caller. Returns whether the process was running.
pub(crate) fn halt(node: NodeIndex, cause: Down) -> bool {
    with(|kernel| {
        let now_ns = kernel.event_queue.now_ns();
        let machine = kernel.node(node);
        if !machine.running {
            return false;
        }
        let is_overdue = machine.stopping && machine.stop_grace_ns.is_some() && machine.crashed_by.is_empty();
        machine.running = false;
        machine.memory_used_bytes = 0;
        machine.stop_wakers.clear();
        machine.cpu.clear(now_ns);
        machine.disk.process_ended(cause, now_ns);
        if std::mem::take(&mut machine.ahead_ns) > now_ns {
            kernel.net.send_from(node, now_ns);
        }
        kernel.record(node, Fact::Exit { cause });
        if cause == Down::PowerLoss {
            net::host_lost(kernel, node);
        } else {
            net::process_ended(kernel, node);
        }
        let wait = match cause {
            Down::Panic | Down::OutOfMemory | Down::Returned | Down::Abort | Down::Mark => {
                kernel.node(node).supervisor.ended(now_ns)
            }
            Down::Restart => Some(RESTART),
            // The fault that asked it to stop is over.
            Down::Crash | Down::Stop if is_overdue => Some(RESTART),
            Down::Crash | Down::Stop | Down::PowerLoss => None,
        };
        if let Some(wait) = wait {
            start_after(kernel, node, wait);
        }
        true
    })
}

/// Starts the ended process of `node` after `wait`, unless another one was started meanwhile.
pub(crate) fn start_after(kernel: &mut Kernel, node: NodeIndex, wait: Duration) {
    let incarnation = kernel.node(node).incarnation;
    let restart = move || {
        if with(|kernel| kernel.node(node).incarnation == incarnation) {
            start(node);
        }
    };
    let wait_ns = u64::try_from(wait.as_nanos()).unwrap_or(u64::MAX);
    let starts_ns = kernel.event_queue.now_ns().saturating_add(wait_ns);
    kernel.event_queue.push(starts_ns, QueuedEvent::Control(Box::new(restart)));
}

/// A fault kills the process of `node` and keeps it down.
pub(crate) fn crash(node: NodeIndex, fault: u32) {
    stop(node, Down::Crash);
    with(|kernel| kernel.node(node).crashed_by.insert(fault));
}

/// Ends that crash.
pub(crate) fn uncrash(node: NodeIndex, fault: u32) {
    with(|kernel| kernel.node(node).crashed_by.remove(&fault));
    start(node);
}

/// `fault` asks the process of `node` to stop within `grace_ns`, and keeps it down. A process that doesn't
/// handle this ends at once, as by SIGTERM.
pub(crate) fn ask_to_stop(node: NodeIndex, fault: u32, grace_ns: u64) {
    let listens = with(|kernel| {
        let machine = kernel.node(node);
        machine.crashed_by.insert(fault);
        machine.stopping = machine.running;
        machine.supervisor.stopped_by_hand();
        !machine.stop_wakers.is_empty()
    });
    if !listens {
        return stop(node, Down::Stop);
    }
    let wakers = with(|kernel| {
        let machine = kernel.node(node);
        let (incarnation, wakers) = (machine.incarnation, std::mem::take(&mut machine.stop_wakers));
        let own_ns = machine.stop_grace_ns;
        let late = move || {
            if with(|kernel| kernel.alive(node).is_ok_and(|now| now == incarnation)) {
                if let Some(grace_ns) = own_ns {
                    with(|kernel| kernel.record(node, Fact::Overstay { grace_ns }));
                }
                stop(node, Down::Crash);
            }
        };
        let late_ns = kernel.event_queue.now_ns().saturating_add(own_ns.unwrap_or(grace_ns));
        kernel.event_queue.push(late_ns, QueuedEvent::Control(Box::new(late)));
        wakers
    });
    wakers.into_iter().for_each(Waker::wake);
}

/// Ends that request. A process that is still there is killed, so that a fresh one starts, unless it has a grace period of its own.
pub(crate) fn end_stop(node: NodeIndex, fault: u32) {
    if !with(|kernel| kernel.node(node).stopping && kernel.node(node).stop_grace_ns.is_some()) {
        stop(node, Down::Crash);
    }
    uncrash(node, fault);
}

/// The process of `node` returned, as requested or not.
pub(crate) fn returned(node: NodeIndex) {
    let asked = with(|kernel| kernel.node(node).stopping);
    stop(node, if asked { Down::Stop } else { Down::Returned });
}

/// A fault takes memory from `node`; kills its process if that uses more than the rest.
pub(crate) fn take_memory(node: NodeIndex, fault: u32, bytes: u64) {
    let over = with(|kernel| {
        let machine = kernel.node(node);
        machine.memory_taken_bytes.insert(fault, bytes);
        machine.memory_used_bytes > machine.memory_bytes()
    });
    if over {
        stop(node, Down::OutOfMemory);
    }
}

/// A fault replaces `node` by a machine with an empty disk, without power yet.
pub(crate) fn lose_disk(node: NodeIndex, fault: u32) {
    power_off(node, fault);
    with(|kernel| {
        inspect::around_loss(kernel, node, Disk::replace);
        kernel.record(node, Fact::DiskLoss { unsynced_bytes: 0, synced: true });
    });
}

/// A fault cuts the power of `node`: ends its process and applies the power loss to its disk.
pub(crate) fn power_off(node: NodeIndex, fault: u32) {
    stop(node, Down::PowerLoss);
    with(|kernel| {
        if kernel.node(node).powered() {
            let unsynced_bytes = kernel.lose_unsynced(node, super::disk::Appends::Usual);
            // Also drops the sockets of an earlier process.
            net::host_lost(kernel, node);
            let synced = kernel.node(node).disk.take_damage();
            kernel.record(node, Fact::DiskLoss { unsynced_bytes, synced });
        }
        kernel.node(node).dark_by.insert(fault);
    });
}

/// Ends that power loss.
pub(crate) fn power_on(node: NodeIndex, fault: u32) {
    with(|kernel| {
        let now_ns = kernel.event_queue.now_ns();
        let machine = kernel.node(node);
        let was_dark = !machine.powered();
        machine.dark_by.remove(&fault);
        if was_dark && machine.powered() {
            machine.supervisor.rebooted();
            // Operations are planned on the clock of their client: its node stands for many machines.
            if !machine.plan.is_client() {
                machine.clock.reboot(now_ns);
            }
            net::host_restored(kernel, node);
        }
    });
    start(node);
}

/// A fault pauses the process of `node`.
pub(crate) fn pause(node: NodeIndex, fault: u32) {
    with(|kernel| kernel.node(node).paused_by.insert(fault));
    executor::pause(node);
}

/// Ends that pause.
pub(crate) fn resume(node: NodeIndex, fault: u32) {
    let goes_on = with(|kernel| {
        let machine = kernel.node(node);
        machine.paused_by.remove(&fault);
        machine.paused_by.is_empty()
    });
    if goes_on {
        executor::resume(node);
    }
}
