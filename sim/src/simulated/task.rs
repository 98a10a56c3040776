//! Tasks of a process.

use super::executor;
use super::kernel;
use super::watch;
use crate::history::{NodeIndex, WORLD};
use crate::trace;
use pin_project_lite::pin_project;
use std::fmt;
use std::future::{Future, poll_fn};
use std::panic::Location;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};

pub use crate::join_set::JoinSet;

/// Spawns a task of the current process. It ends with the process at the latest; a panic ends the process.
#[track_caller]
pub fn spawn<F>(future: F) -> JoinHandle<F::Output>
where
    F: Future + Send + 'static,
    F::Output: Send + 'static,
{
    spawn_on(kernel::current(), Origin::Code(Location::caller()), future)
}

/// Where a task comes from.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Origin {
    /// A call of [`spawn`].
    Code(&'static Location<'static>),
    /// The simulator.
    World(&'static str),
    /// The simulator, for the client with this number.
    Client(u32),
}

impl fmt::Display for Origin {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Code(location) => location.fmt(formatter),
            Self::World(what) => formatter.write_str(what),
            Self::Client(index) => write!(formatter, "the node's start, as client {index}"),
        }
    }
}

/// Like [`spawn`], as a task of `node`. If that isn't running, the task ends at once.
pub(crate) fn spawn_on<F: Future + 'static>(
    node: NodeIndex,
    origin: Origin,
    future: F,
) -> JoinHandle<F::Output> {
    let traced = trace::task(node, || origin.to_string());
    let watched = watch::task(node, origin);
    let end = Arc::new(Mutex::new(End::Pending(None)));
    let body = Running { future: Some(future), end: Ending(end.clone()) };
    let task = executor::begin(node, traced, watched, Box::pin(body));
    // A destructor may start something while its process ends.
    if node != WORLD && !kernel::with(|kernel| kernel.node(node).running) {
        task.end();
    }
    JoinHandle(Handle { task, end })
}

/// Lets other ready tasks run.
pub async fn yield_now() {
    let mut yielded = false;
    poll_fn(|context| {
        if std::mem::replace(&mut yielded, true) {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

/// Waits for a task's output. Dropping it doesn't end the task.
pub struct JoinHandle<T>(Handle<T>);

/// A task, and the place of its output.
struct Handle<T> {
    task: Arc<executor::Task>,
    end: Arc<Mutex<End<T>>>,
}

/// The task was aborted, panicked, or ended with its process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the task ended before it had an output")]
pub struct JoinError;

impl<T> JoinHandle<T> {
    pub(crate) fn task(&self) -> Arc<executor::Task> {
        self.0.task.clone()
    }

    /// Cancels the task at its next await.
    pub fn abort(&self) {
        self.0.task.clone().abort();
    }

    /// Whether the task has ended.
    pub fn is_finished(&self) -> bool {
        matches!(&*lock(&self.0.end), End::Done(_))
    }
}

impl<T> Future for JoinHandle<T> {
    type Output = Result<T, JoinError>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        match &mut *lock(&self.0.end) {
            End::Pending(waker) => {
                *waker = Some(context.waker().clone());
                Poll::Pending
            }
            End::Done(output) => Poll::Ready(output.take().ok_or(JoinError)),
            End::Detached => Poll::Ready(Err(JoinError)),
        }
    }
}

impl<T> Drop for JoinHandle<T> {
    fn drop(&mut self) {
        let before = std::mem::replace(&mut *lock(&self.0.end), End::Detached);
        drop(before);
    }
}

impl<T> fmt::Debug for JoinHandle<T> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("JoinHandle").field("is_finished", &self.is_finished()).finish()
    }
}

/// State of a task's output.
enum End<T> {
    /// Running, with the waiting task.
    Pending(Option<Waker>),
    /// Nobody is waiting.
    Detached,
    /// Ended; `None` if it had no output or that was taken.
    Done(Option<T>),
}

pin_project! {
    /// What a task does, and who hears of its end. The future is dropped first: it may hold a connection.
    struct Running<F: Future> {
        #[pin]
        future: Option<F>,
        end: Ending<F::Output>,
    }
}

impl<F: Future> Future for Running<F> {
    type Output = ();

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let mut this = self.project();
        let Some(future) = this.future.as_mut().as_pin_mut() else { return Poll::Ready(()) };
        let Poll::Ready(output) = future.poll(context) else { return Poll::Pending };
        this.future.set(None);
        this.end.come(Some(output));
        Poll::Ready(())
    }
}

/// Tells the handle of a task that it has ended, at the latest when dropped.
struct Ending<T>(Arc<Mutex<End<T>>>);

impl<T> Ending<T> {
    fn come(&self, output: Option<T>) {
        let mut end = lock(&self.0);
        if let End::Pending(waker) = &mut *end {
            let waker = waker.take();
            *end = End::Done(output);
            drop(end);
            waker.into_iter().for_each(Waker::wake);
        }
    }
}

impl<T> Drop for Ending<T> {
    fn drop(&mut self) {
        self.come(None);
    }
}

/// Poisoning is harmless: panics are caught before anything is half changed.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
