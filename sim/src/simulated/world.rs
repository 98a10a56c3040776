//! Runs a plan in a new world on a new thread.

pub use super::account::CpuAccount;
pub use super::activity::{Activity, Listener};
pub use super::block_on::block_on;
pub use super::disk::{LostFile, PowerLoss};
#[doc(hidden)]
pub use super::forked;
pub use super::limits::{CutOff, FreshChance, Limits};
pub use super::open_world::{Interruption, OpenWorld, WorldId};
pub use super::statics::{allow_static, changed_statics, watch_statics};
pub use super::watch::Progress;

use super::event_queue::QueuedEvent;
use super::kernel::{self, Kernel};
use super::limits::Budget;
use super::net::tap;
use super::task::Origin;
use super::watch::{self, Pulse};
use super::{
    activity, boot, executor, faults, guest, libc_calls, limits, panics, reached, task, time, tokio_rng,
};
use crate::coverage::Coverage;
use crate::history::{Fact, NodeIndex, Observer, Recorder, Sink, WORLD};
use crate::host::Pinned;
use crate::plan::Plan;
use crate::rng::Stream;
use crate::stack::{Client, Deployment, Process, RUN, SettingError, Stack};
use crate::{memo, trace, workload};
use std::cell::{Cell, RefCell};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Poll, Waker};
use std::time::Duration;

/// Interval of the check whether the service has drained.
const DRAIN_POLL: Duration = Duration::from_millis(250);

/// The result of a run.
pub struct Outcome {
    /// BLAKE3 digest of the history in hexadecimal; equal for equal runs.
    pub digest: String,
    /// Number of events.
    pub events: u64,
    /// Number of network messages.
    pub messages: u64,
    /// Simulated duration in nanoseconds.
    pub simulated_ns: u64,
    /// CPU time by node, during load and faults, in nanoseconds.
    pub busy_ns: Vec<u64>,
    /// The observers, after the last event.
    pub observers: Vec<Box<dyn Observer>>,
    /// Why the run was cut off, if it was.
    pub cut_off: Option<CutOff>,
    /// Coverage marks.
    pub coverage: Coverage,
    /// The trace, if [`Limits::trace`] was set.
    pub trace: Option<Vec<u8>>,
    /// The files that power losses changed.
    pub power_losses: Vec<PowerLoss>,
}

/// Runs `stack` by `plan` on a new thread, because std's hash order differs on a reused one. Writes the
/// encoded history to `sink` and passes each event to `observers`.
///
/// # Errors
/// If the plan has settings that the stack doesn't.
///
/// # Panics
/// If hogwash has a bug. A panic of the stack becomes a [`Fact::Panic`].
pub fn run(
    plan: &Plan,
    stack: Arc<dyn Stack>,
    sink: Option<Sink>,
    observers: Vec<Box<dyn Observer>>,
) -> Result<Outcome, SettingError> {
    run_within(plan, stack, sink, observers, Limits::default())
}

/// Like [`run`], with `limits`. A run that exceeds them is cut off, and so is its history.
///
/// # Errors
/// Those of [`run`].
///
/// # Panics
/// Those of [`run`].
pub fn run_within(
    plan: &Plan,
    stack: Arc<dyn Stack>,
    sink: Option<Sink>,
    observers: Vec<Box<dyn Observer>>,
    limits: Limits,
) -> Result<Outcome, SettingError> {
    run_heard(plan, stack, sink, observers, limits, None)
}

/// Like [`run_within`]; `listener` also receives activities that aren't in the history. The run is the same.
///
/// # Errors
/// Those of [`run`].
///
/// # Panics
/// Those of [`run`].
pub fn run_heard(
    plan: &Plan,
    stack: Arc<dyn Stack>,
    sink: Option<Sink>,
    observers: Vec<Box<dyn Observer>>,
    limits: Limits,
    listener: Option<Listener>,
) -> Result<Outcome, SettingError> {
    run_on_thread(plan, stack, (sink, observers), limits, move || activity::listen(listener))
}

/// Like [`run_heard`], without a sink; `reader` also sees all that is written to connections. The run is the same.
///
/// # Errors
/// Those of [`run`].
///
/// # Panics
/// Those of [`run`].
pub fn run_tapped(
    plan: &Plan,
    stack: Arc<dyn Stack>,
    observers: Vec<Box<dyn Observer>>,
    limits: Limits,
    (listener, reader): (Listener, tap::Reader),
) -> Result<Outcome, SettingError> {
    run_on_thread(plan, stack, (None, observers), limits, move || {
        activity::listen(Some(listener));
        tap::read_all(reader);
    })
}

/// Like [`run_within`], without a sink, and with an `inspection`. The run is the same, at least up to its visit.
///
/// # Errors
/// Those of [`run`].
///
/// # Panics
/// Those of [`run`].
pub fn run_inspected(
    plan: &Plan,
    stack: Arc<dyn Stack>,
    observers: Vec<Box<dyn Observer>>,
    limits: Limits,
    inspection: super::inspect::Inspection,
) -> Result<Outcome, SettingError> {
    run_on_thread(plan, stack, (None, observers), limits, move || inspection.begin())
}

/// Like [`run_within`], without a sink. `prepare` is called on the world's thread, before the world begins.
///
/// # Errors
/// Those of [`run`].
///
/// # Panics
/// Those of [`run`].
pub fn run_prepared(
    plan: &Plan,
    stack: Arc<dyn Stack>,
    observers: Vec<Box<dyn Observer>>,
    limits: Limits,
    prepare: Box<dyn FnOnce() + Send>,
) -> Result<Outcome, SettingError> {
    run_on_thread(plan, stack, (None, observers), limits, prepare)
}

/// `prepare` is called on the world's thread, before the world begins.
fn run_on_thread(
    plan: &Plan,
    stack: Arc<dyn Stack>,
    (sink, observers): (Option<Sink>, Vec<Box<dyn Observer>>),
    limits: Limits,
    prepare: impl FnOnce() + Send + 'static,
) -> Result<Outcome, SettingError> {
    let plan = Arc::new(plan.clone().to_scale());
    let mut deployment = Deployment::of_plan(stack.as_ref(), &plan)?;
    let first = plan.boot().map(Arc::new);
    if let Some(first) = &first {
        deployment = Deployment::of_plan(stack.as_ref(), first)?;
        deployment.is_booting = true;
    }
    let known = first.unwrap_or_else(|| plan.clone());
    let host = Pinned::of(&plan.settings);
    let prepared = host.clone().within(|| stack.prepare(&known, &deployment, limits.stop.as_ref()));
    deployment.plan = Some(known);
    deployment.prepared = prepared.map(|prepared| Arc::new(std::panic::AssertUnwindSafe(prepared)));
    let progress = limits.progress.clone().unwrap_or_default();
    let (pulse, watch) = watch::new(&plan, progress.clone());
    let account = CpuAccount::current();
    let thread = std::thread::Builder::new()
        .name(format!("world-{}", plan.seed))
        .stack_size(8 << 20)
        .spawn(move || {
            if limits.trace {
                trace::begin();
            }
            forked::begin(limits.stop.clone(), progress);
            prepare();
            let recorder = Recorder::new(sink, observers);
            let run = || run_here(&plan, &stack, Arc::new(deployment), recorder, &limits, &pulse);
            host.within(|| match account {
                Some(account) => account.charge_thread(true, run),
                None => run(),
            })
        })
        .expect("the machine has a thread to spare");
    watch.until_it_ends();
    Ok(thread.join().unwrap_or_else(|payload| std::panic::resume_unwind(payload)))
}

fn run_here(
    plan: &Arc<Plan>,
    stack: &Arc<dyn Stack>,
    deployment: Arc<Deployment>,
    recorder: Recorder,
    limits: &Limits,
    pulse: &Pulse,
) -> Outcome {
    panics::install();
    reached::begin();
    let seed = plan_of(&deployment).seed;
    memo::worlds::begin(seed);
    pulse.begin();
    let libc_answers = libc_calls::answer_from(Stream::named(seed, "entropy").next_u64());
    let run = || tokio_rng::seeded(seed, || happen(plan, stack, deployment, recorder, limits, pulse));
    let (cut_off, messages, world) = std::panic::catch_unwind(std::panic::AssertUnwindSafe(run))
        .unwrap_or_else(|payload| {
            forked::end(Err(panics::message(payload.as_ref())));
            std::panic::resume_unwind(payload)
        });
    drop(libc_answers);
    let busy_ns = world.nodes.iter().map(|node| node.cpu.busy_ns()).collect();
    let simulated_ns = world.event_queue.now_ns();
    let (digest, events, observers) = world.recorder.finish();
    let (trace, mut coverage) = (trace::end(), reached::end());
    coverage.learned = world.mask.into_learned();
    let power_losses = world.power_losses;
    let outcome = Outcome {
        digest,
        events,
        messages,
        simulated_ns,
        busy_ns,
        observers,
        cut_off,
        coverage,
        trace,
        power_losses,
    };
    forked::end(Ok(&outcome));
    memo::worlds::end();
    outcome
}

/// Runs a world. Returns why it was cut off, its number of messages, and its results.
fn happen(
    plan: &Arc<Plan>,
    stack: &Arc<dyn Stack>,
    deployment: Arc<Deployment>,
    recorder: Recorder,
    limits: &Limits,
    pulse: &Pulse,
) -> (Option<CutOff>, u64, Kernel) {
    let boot = {
        let (stack, deployment) = (stack.clone(), deployment.clone());
        Arc::new(move |node| {
            let process = process(node, stack.clone(), boot::whole().unwrap_or_else(|| deployment.clone()));
            task::spawn_on(node, Origin::World("the node's start"), process);
        })
    };
    let mut kernel = Kernel::new(plan_of(&deployment), recorder, boot);
    limits::schedule_fresh_chance(&mut kernel, &limits.fresh_chance);
    kernel::replace(Some(kernel));
    for (index, node) in (0..).zip(&plan.nodes) {
        let is_own = stack.roles().iter().any(|role| role.name == node.role);
        if is_own && !node.is_client() && deployment.program(&node.role, RUN).is_none() {
            guest::admit(NodeIndex(index));
        }
    }
    let mut rng = Stream::named(plan_of(&deployment).seed, "scheduler").untraced();
    let over = Arc::new(AtomicBool::new(false));
    task::spawn_on(WORLD, Origin::World("the world's life"), {
        let (over, life) = (over.clone(), live(plan.clone(), stack.clone(), deployment));
        async move {
            life.await;
            over.store(true, Ordering::Relaxed);
        }
    });
    let cut_off = executor::run(&mut rng, &mut Budget::new(limits), pulse, || over.load(Ordering::Relaxed));
    let messages = kernel::with(|kernel| kernel.net.messages());
    // Drop them while the kernel exists, which their destructors use. Tasks that these start end at once.
    kernel::with(|kernel| kernel.nodes.iter_mut().for_each(|node| node.running = false));
    executor::end_tasks(None);
    (cut_off, messages, kernel::replace(None).expect("the kernel of this world"))
}

fn plan_of(deployment: &Deployment) -> &Plan {
    deployment.plan().expect("a world's deployment has its plan")
}

/// The phases of a run: perhaps a boot, then load and faults, then healing, then draining.
async fn live(mut plan: Arc<Plan>, stack: Arc<dyn Stack>, mut deployment: Arc<Deployment>) {
    for index in 0..plan.nodes.len() {
        kernel::start(NodeIndex(u32::try_from(index).expect("fewer than 2^32 nodes")));
    }
    let mut booted_ns = 0;
    if deployment.is_booting() {
        (plan, deployment) = boot::finish(plan, stack.as_ref(), &deployment).await;
        booted_ns = kernel::with(|kernel| kernel.event_queue.now_ns());
    }
    kernel::with(|kernel| {
        kernel.armed.waits.leaders = plan.faults.iter().map(|fault| plan.leaders_needed(fault)).collect();
        faults::schedule(kernel, &plan.faults);
    });
    if plan.disk.warm_ns > 0 {
        let warm = QueuedEvent::Control(Box::new(|| kernel::with(Kernel::settle_disks)));
        kernel::with(|kernel| kernel.event_queue.push(plan.disk.warm_ns, warm));
    }
    load(Duration::from_nanos(plan.duration_ns.saturating_sub(booted_ns))).await;
    // Faults end with the plan's duration; this lets their ends run first.
    task::yield_now().await;
    kernel::with(|kernel| kernel.record(WORLD, Fact::Healed {}));
    let limit_ns = kernel::with(|kernel| drain_limit_ns(kernel, &plan));
    let is_drained = in_drain(limit_ns, drain(&plan, stack.as_ref(), &deployment)).await;
    kernel::with(|kernel| {
        if is_drained {
            kernel.record(WORLD, Fact::Drained {});
        }
        let end = Fact::End { messages: kernel.net.messages(), steps: kernel.event_queue.steps() };
        kernel.record(WORLD, end);
    });
}

/// How long the drain may take that begins now.
fn drain_limit_ns(kernel: &Kernel, plan: &Plan) -> u64 {
    let now_ns = kernel.event_queue.now_ns();
    let is_client = |node: NodeIndex| plan.nodes.get(node.0 as usize).is_some_and(|node| node.is_client());
    let from_ns = match plan.network.drain_after_retransmissions {
        true => kernel.net.retransmitted_ns(is_client).max(now_ns),
        false => now_ns,
    };
    DRAIN_ENDS_NS.set(from_ns.saturating_add(plan.drain_ns));
    DRAIN_ENDS_NS.get() - now_ns
}

/// The true time at which the drain is over, unless it is prolonged. It is known once all faults are over.
pub fn drain_ends() -> Duration {
    Duration::from_nanos(DRAIN_ENDS_NS.get())
}

thread_local! {
    static DRAIN_ENDS_NS: Cell<u64> = const { Cell::new(u64::MAX) };
    /// Whether the load was ended early, and the task that waits for its end. Each world has its own thread.
    static LOAD: RefCell<(bool, Option<Waker>)> = const { RefCell::new((false, None)) };
    /// The time that the drain gets after its own.
    static OVERTIME: RefCell<Duration> = const { RefCell::new(Duration::ZERO) };
}

/// See [`stack::prolong_drain`](crate::stack::prolong_drain).
pub(crate) fn prolong_drain(by: Duration) {
    OVERTIME.with_borrow_mut(|overtime| *overtime = overtime.saturating_add(by));
}

/// Whether `work` ends within `drain_ns` and the overtime.
async fn in_drain(drain_ns: u64, work: impl Future<Output = ()>) -> bool {
    let (mut work, mut left) = (std::pin::pin!(work), Duration::from_nanos(drain_ns));
    while time::timeout(left, work.as_mut()).await.is_err() {
        left = OVERTIME.take();
        if left.is_zero() {
            return false;
        }
    }
    true
}

/// See [`control::end_load`](crate::control::end_load).
pub(crate) fn end_load() {
    LOAD.replace((true, None)).1.into_iter().for_each(Waker::wake);
}

/// Waits for `duration`, or until [`end_load`].
async fn load(duration: Duration) {
    let mut sleep = std::pin::pin!(time::sleep(duration));
    std::future::poll_fn(|context| {
        let has_ended = LOAD.with_borrow_mut(|(has_ended, waker)| {
            *waker = Some(context.waker().clone());
            *has_ended
        });
        if has_ended { Poll::Ready(()) } else { sleep.as_mut().poll(context) }
    })
    .await;
}

/// Waits until all clients are done and the service reports that it has drained. Asked from a client's node.
async fn drain(plan: &Plan, stack: &dyn Stack, deployment: &Arc<Deployment>) {
    let asker = plan
        .nodes
        .iter()
        .position(|node| node.is_client())
        .map(|index| NodeIndex(u32::try_from(index).expect("few")));
    loop {
        let clients_rest = kernel::with(|kernel| kernel.clients_at_work == 0);
        if let (true, Some(asker)) = (clients_rest, asker) {
            let answer = Arc::new(AtomicBool::new(false));
            let (result, question) = (answer.clone(), stack.drained(deployment.clone()));
            let origin = Origin::World("the drain, to ask whether all is done");
            let asked = task::spawn_on(asker, origin, async move {
                result.store(question.await, Ordering::Relaxed);
            });
            let _ = asked.await;
            if answer.load(Ordering::Relaxed) {
                return;
            }
        }
        time::sleep(DRAIN_POLL).await;
    }
}

/// A node's process: the stack's, or its clients.
async fn process(node: NodeIndex, stack: Arc<dyn Stack>, mut deployment: Arc<Deployment>) {
    let incarnation = kernel::with(|kernel| kernel.node(node).incarnation);
    let spec = deployment.nodes[node.0 as usize].clone();
    if spec.is_client() || plan_of(&deployment).is_late(&spec.role) {
        deployment = deployment.booted().await;
    }
    if spec.is_client() {
        clients(node, plan_of(&deployment), stack.as_ref(), &deployment).await;
        // Keep running: the node may have to ask whether the service has drained.
        return std::future::pending().await;
    }
    stack.boot(Process { node: spec, deployment, incarnation }).await;
    kernel::with(|kernel| kernel.control(move || kernel::returned(node)));
    std::future::pending().await
}

/// Runs the clients of one client node: every n-th of all, for n client nodes. After a crash, each continues
/// with its next request.
async fn clients(node: NodeIndex, plan: &Plan, stack: &dyn Stack, deployment: &Arc<Deployment>) {
    let homes: Vec<_> = (0..)
        .zip(&plan.nodes)
        .filter(|(_, spec)| spec.is_client())
        .map(|(index, _)| NodeIndex(index))
        .collect();
    let offset = homes.iter().position(|home| *home == node).expect("it is a client node");
    let now_ns = kernel::with(|kernel| kernel.event_queue.now_ns());
    let at_work = AtWork::new();
    let mut tasks = Vec::new();
    for index in (0..plan.workload.clients).skip(offset).step_by(homes.len()) {
        let mut operations =
            workload::operations(&plan.workload, plan.workload_seed(), index, plan.duration_ns);
        operations.retain(|operation| operation.at_ns >= now_ns);
        let client = stack.client(Client { index, deployment: deployment.clone(), operations });
        tasks.push(task::spawn_on(node, Origin::Client(index), client));
    }
    for task in tasks {
        let _ = task.await;
    }
    drop(at_work);
}

/// Counts a client node as busy until dropped, by its end or a crash.
struct AtWork;

impl AtWork {
    fn new() -> Self {
        kernel::with(|kernel| kernel.clients_at_work += 1);
        Self
    }
}

impl Drop for AtWork {
    fn drop(&mut self) {
        kernel::try_with(|kernel| kernel.clients_at_work -= 1);
    }
}
