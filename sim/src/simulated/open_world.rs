//! A world that runs on its caller's thread, and whose nodes are made during the run.

use super::event_queue::process_due;
use super::executor::{self, Tasks};
use super::kernel::{self, Kernel};
use super::libc_calls::{self, Answers};
use super::watch::Started;
use super::{block_on, task, tokio_rng, watch};
use crate::history::{NodeIndex, Observer, Recorder, WORLD};
use crate::plan::{DiskPlan, NetworkPlan, Plan};
use crate::rng::Stream;
use std::any::Any;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::net::IpAddr;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

/// Events after this time, some 292 years, never happen.
const END_OF_TIME_NS: u64 = 1 << 63;

thread_local! {
    /// The open world whose kernel and tasks are this thread's; 0 if there is none.
    static INSTALLED: Cell<u32> = const { Cell::new(0) };
    /// This thread's other open worlds.
    static PARKED: RefCell<BTreeMap<u32, (Kernel, Tasks)>> = const { RefCell::new(BTreeMap::new()) };
}

/// What only the kernel of an open world has.
pub(crate) struct Opening {
    /// For the nodes to come.
    pub(crate) plan: Plan,
    pub(crate) addresses: BTreeMap<IpAddr, NodeIndex>,
    /// The first panic that [`OpenWorld::run`] hasn't returned yet.
    pub(crate) panic: Option<(NodeIndex, Box<dyn Any + Send>)>,
}

/// A world without a plan: it begins empty, and [`control`](crate::control) adds its nodes and faults. It belongs to the thread
/// that made it, and its time passes only in [`OpenWorld::run`].
///
/// `HashMap`s have an order that depends on the seed alone if the thread has made none before.
pub struct OpenWorld {
    id: WorldId,
    rng: RefCell<Stream>,
    answers: Cell<Answers>,
    on_poll: RefCell<Option<OnPoll>>,
    /// [`OpenWorld::run`] ends when true time has passed this.
    pub time_limit: Option<Duration>,
    /// Whether tasks may start system threads, and wait for them. Such a run isn't deterministic.
    pub allows_threads: bool,
}

type OnPoll = Box<dyn FnMut(Started)>;

/// Names an [`OpenWorld`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WorldId(u32);

/// Why [`OpenWorld::run`] ended before its future.
#[derive(Debug)]
pub enum Interruption {
    /// A task of this node panicked with this payload. Its process is still running.
    Panic(NodeIndex, Box<dyn Any + Send>),
    /// All tasks wait, and nothing is left to happen.
    Deadlock,
    /// [`OpenWorld::time_limit`] has passed.
    TimeLimit,
}

impl OpenWorld {
    /// A world without nodes. `boot` is called at each start of a node's process, and spawns its first tasks.
    ///
    /// # Panics
    /// In a task of another world.
    pub fn new(
        seed: u64,
        (network, disk): (NetworkPlan, DiskPlan),
        observers: Vec<Box<dyn Observer>>,
        boot: impl Fn(NodeIndex) + 'static,
    ) -> Self {
        static LAST: AtomicU32 = AtomicU32::new(0);
        assert!(kernel::current() == WORLD, "a world can't be made by a task of another one");
        let id = WorldId(LAST.fetch_add(1, Ordering::Relaxed) + 1);
        let guard = libc_calls::answer_from(Stream::named(seed, "entropy").next_u64());
        let plan = Plan { network, disk, nodes: Vec::new(), ..block_on::plan(seed) };
        let mut kernel = Kernel::new(&plan, Recorder::new(None, observers), Arc::new(boot));
        kernel.opening = Some(Box::new(Opening { plan, addresses: BTreeMap::new(), panic: None }));
        PARKED.with_borrow_mut(|parked| parked.insert(id.0, (kernel, Tasks::open(id.0))));
        watch::keep_origins();
        let answers = Cell::new(libc_calls::answers());
        drop(guard);
        let rng = RefCell::new(Stream::named(seed, "scheduler").untraced());
        Self { id, rng, answers, on_poll: RefCell::new(None), time_limit: None, allows_threads: false }
    }

    /// Its id.
    pub fn id(&self) -> WorldId {
        self.id
    }

    /// Calls `on_poll` after each poll of a task.
    pub fn watch_polls(&self, on_poll: impl FnMut(Started) + 'static) {
        self.on_poll.replace(Some(Box::new(on_poll)));
    }

    /// Runs the world, with `future` as a task of `node`, until that is ready. After an interruption, the same future can be
    /// run on.
    ///
    /// # Errors
    /// What interrupted it.
    ///
    /// # Panics
    /// If `future` panics; in a task of any world.
    #[track_caller]
    pub fn run<F: Future>(
        &self,
        node: NodeIndex,
        mut future: Pin<&mut F>,
    ) -> Result<F::Output, Interruption> {
        assert!(kernel::current() == WORLD, "a task can't block on a future: await it");
        let _running = self.enter();
        // The future borrows from the caller, so a task takes its turns for it.
        let turn = Rc::new(Cell::new(None::<Waker>));
        let proxy = poll_fn({
            let turn = turn.clone();
            move |context| {
                turn.set(Some(context.waker().clone()));
                Poll::<()>::Pending
            }
        });
        let proxy = task::spawn_on(node, task::Origin::Code(std::panic::Location::caller()), proxy);
        let seed = self.rng.borrow_mut().next_u64();
        let output = tokio_rng::seeded(seed, || {
            self.until(&mut || {
                let waker = turn.take()?;
                match kernel::enter(node, || future.as_mut().poll(&mut Context::from_waker(&waker))) {
                    Poll::Ready(output) => Some(output),
                    Poll::Pending => None,
                }
            })
        });
        proxy.task().end();
        output
    }

    /// Runs the event loop until `output`, which is called after each poll, returns something.
    fn until<T>(&self, output: &mut dyn FnMut() -> Option<T>) -> Result<T, Interruption> {
        let limit_ns =
            self.time_limit.map_or(u64::MAX, |limit| limit.as_nanos().try_into().unwrap_or(u64::MAX));
        executor::take_strays(Duration::ZERO);
        loop {
            while let Some(control) = kernel::with(process_due) {
                control();
            }
            let (now_ns, panic) = kernel::with(|kernel| {
                (kernel.event_queue.now_ns(), kernel.opening.as_mut().and_then(|open| open.panic.take()))
            });
            if let Some((node, payload)) = panic {
                return Err(Interruption::Panic(node, payload));
            }
            if now_ns > limit_ns {
                return Err(Interruption::TimeLimit);
            }
            let Some(watched) = executor::poll_one(&mut self.rng.borrow_mut()) else {
                self.wait()?;
                continue;
            };
            let output = output();
            executor::after_poll();
            if let Some(on_poll) = self.on_poll.borrow_mut().as_mut() {
                on_poll(watch::started(watched));
            }
            if let Some(output) = output {
                return Ok(output);
            }
        }
    }

    /// No task is ready: advances time, or waits for a system thread.
    fn wait(&self) -> Result<(), Interruption> {
        if self.allows_threads && executor::take_strays(Duration::ZERO) {
            return Ok(());
        }
        if kernel::with(|kernel| kernel.event_queue.next_ns()) < END_OF_TIME_NS {
            kernel::with(|kernel| kernel.event_queue.go_on());
        } else if self.allows_threads {
            // The timeout is in real time.
            let answers = libc_calls::resume(Answers::Machine, true);
            executor::take_strays(Duration::from_secs(1));
            libc_calls::resume(answers, true);
        } else if !executor::take_strays(Duration::ZERO) {
            return Err(Interruption::Deadlock);
        }
        Ok(())
    }

    /// Makes it this thread's world, which also answers libc's calls while the result lives.
    fn enter(&self) -> impl Drop {
        struct Leave<'a>(&'a Cell<Answers>);
        impl Drop for Leave<'_> {
            fn drop(&mut self) {
                self.0.set(libc_calls::resume(Answers::Machine, false));
            }
        }
        self.id.install();
        libc_calls::show_time(kernel::with(|kernel| kernel.event_queue.now_ns()));
        libc_calls::resume(self.answers.get(), self.allows_threads);
        Leave(&self.answers)
    }
}

impl Drop for OpenWorld {
    fn drop(&mut self) {
        // Another world's task can't leave its own.
        if kernel::current() != WORLD {
            return;
        }
        let _running = self.enter();
        kernel::with(|kernel| kernel.nodes.iter_mut().for_each(|node| node.running = false));
        executor::end_tasks(None);
        INSTALLED.set(0);
        executor::replace_tasks(Tasks::new()).close();
        if let Some(kernel) = kernel::replace(None) {
            kernel.recorder.finish();
        }
    }
}

impl WorldId {
    /// Makes it the world that this thread's calls of this crate act on, until another one is.
    ///
    /// # Panics
    /// If it has ended or belongs to another thread; in a task of another world.
    #[inline]
    pub fn install(self) {
        if INSTALLED.get() != self.0 {
            self.unpark();
        }
    }

    fn unpark(self) {
        assert!(kernel::current() == WORLD, "a task can't act on another world than its own");
        let parked = PARKED.with_borrow_mut(|parked| parked.remove(&self.0));
        let (kernel, tasks) = parked.expect("this world has ended, or belongs to another thread");
        let (before, tasks) = (INSTALLED.replace(self.0), executor::replace_tasks(tasks));
        if let Some(kernel) = kernel::replace(Some(kernel)) {
            PARKED.with_borrow_mut(|parked| parked.insert(before, (kernel, tasks)));
        }
    }
}

/// Whether this thread's world is an open one.
pub(crate) fn is_open() -> bool {
    INSTALLED.get() != 0
}
