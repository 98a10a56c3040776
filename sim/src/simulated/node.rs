//! The node of the current task.

use super::kernel;
use crate::history::{Down, Fact, WORLD};
use crate::plan::NodePlan;
use crate::rng::Stream;
use std::future::poll_fn;
use std::task::Poll;

pub use crate::restart::Restart;

/// Its name, such as `queue-2`.
pub fn name() -> String {
    let node = kernel::current();
    if node == WORLD {
        "world".to_owned()
    } else {
        kernel::with(|kernel| kernel.node(node).plan.name.clone())
    }
}

/// Its plan: cores, memory, domains.
pub fn plan() -> NodePlan {
    let node = kernel::current();
    assert!(node != WORLD, "only nodes have a plan: ask from a node's process");
    kernel::with(|kernel| kernel.node(node).plan.clone())
}

/// A random stream for `purpose`, different for each process of the node.
pub fn stream(purpose: &str) -> Stream {
    let node = kernel::current();
    kernel::with(|kernel| {
        let seed = kernel.seed;
        let machine = kernel.node(node);
        Stream::named(seed, &format!("node/{}/{}/{purpose}", machine.plan.name, machine.incarnation))
    })
}

/// Records an event on this node. Destructors of a killed process record nothing.
pub fn record(fact: Fact) {
    let node = kernel::current();
    kernel::with(|kernel| {
        if node == WORLD || kernel.alive(node).is_ok() {
            kernel.record(node, fact);
        }
    });
}

/// Sets how this node's supervisor restarts processes that end by themselves. The default is
/// [`Restart::KUBERNETES`].
pub fn set_restart(restart: Restart) {
    let node = kernel::current();
    kernel::with(|kernel| kernel.node(node).supervisor.restart = restart);
}

/// Sets how long this node's process may take to stop before it is killed, whatever time the fault gives it.
pub fn set_stop_grace(grace: std::time::Duration) {
    let (node, grace_ns) = (kernel::current(), u64::try_from(grace.as_nanos()).unwrap_or(u64::MAX));
    kernel::with(|kernel| kernel.node(node).stop_grace_ns = Some(grace_ns));
}

/// Uses the mask that keeps secrets out of this world's history. `use_it` must call nothing of the simulation.
pub fn with_mask<T>(use_it: impl FnOnce(&mut crate::secrets::Mask) -> T) -> T {
    kernel::with(|kernel| use_it(&mut kernel.mask))
}

/// Notes that an unedited program ran or read a file of the machine, on which the run depends.
pub fn runs_file(path: std::path::PathBuf) {
    super::reached::ran_file(path);
}

/// Notes that the run depends on what a folder of the machine lists, or on where a link leads.
pub fn uses_name(path: std::path::PathBuf) {
    super::reached::used_name(path);
}

/// Limits the open files and sockets of this process, like `ulimit -n`. Beyond the limit, opening fails with
/// `EMFILE`. Without this call there is no limit, as in most containers.
pub fn limit_open_files(most: u32) {
    let node = kernel::current();
    kernel::with(|kernel| kernel.node(node).open_files_most = Some(most));
}

/// Aborts this process, like a fatal bug. Its supervisor restarts it as [`Restart`] says. The caller must
/// then await something, since the process ends at its next await.
pub fn abort() {
    let node = kernel::current();
    kernel::with(|kernel| kernel.control(move || kernel::stop(node, Down::Abort)));
}

/// Ends this process without a failure. Its supervisor restarts it a second later. The caller must then await
/// something, since the process ends at its next await.
pub fn restart() {
    let node = kernel::current();
    kernel::with(|kernel| kernel.control(move || kernel::stop(node, Down::Restart)));
}

/// Waits until this process is asked to stop, as by SIGTERM. It should then finish its work and return. If
/// that takes too long, it is killed.
pub async fn stopping() {
    let node = kernel::current();
    poll_fn(|context| {
        kernel::with(|kernel| {
            let machine = kernel.node(node);
            if machine.stopping {
                return Poll::Ready(());
            }
            if !machine.stop_wakers.iter().any(|waker| waker.will_wake(context.waker())) {
                machine.stop_wakers.push(context.waker().clone());
            }
            Poll::Pending
        })
    })
    .await;
}

/// True simulated time in nanoseconds and the node of the current task; `None` outside a world. For logs: a
/// service that uses true time has a clock that no real one has.
pub fn stamp() -> Option<(u64, String)> {
    let node = kernel::current();
    kernel::try_with(|kernel| {
        let name = if node == WORLD { "world".to_owned() } else { kernel.node(node).plan.name.clone() };
        (kernel.event_queue.now_ns(), name)
    })
}
