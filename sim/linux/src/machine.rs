//! The machine that a program sees.
//!
//! A [`Host`] is a booted node. Its processes are real, and each of their threads has a task on the node. The task lets the
//! thread run until its next system call, and [answers](answer) that as Linux would in this world.

mod answer;
pub(crate) mod branch;
mod conversation;
mod cost;
mod disk;
mod errno;
mod gaps;
mod here;
mod host;
mod image;
pub mod inside;
pub(crate) mod inspect;
mod io;
mod ipc;
mod memory;
mod net;
mod observe;
mod page;
mod process;
mod pseudo;
mod requirements;
mod sdk;
mod stacks;
mod stalls;
pub(crate) mod suites;
mod system;
mod time;
mod wait;

pub(crate) use disk::tapped;
pub use image::{
    check as check_in_image, command as command_in_image, complete as complete_in_image,
    enter as enter_image, open as open_image,
};
pub(crate) use process::elf::check;
pub use process::obstacles::check_start;
pub(crate) use requirements::supported;

use crate::{End, Line, Program, Refusal};
use here::Here;
use host::Host;
use process::{cores, elf, footprint, launch};
use std::rc::Rc;
use std::task::Poll;

impl Program {
    /// Its user and group, unless they are the plan's.
    fn ids(&self) -> Option<[u32; 2]> {
        self.user.map(|user| [user, self.group.unwrap_or(user)])
    }
}

/// See [`crate::run`].
pub(crate) fn run(
    program: Program,
    names: Vec<String>,
    me: usize,
    say: impl Fn(Line<'_>) + 'static,
) -> impl Future<Output = Result<End, Refusal>> + Send + 'static {
    Here::new(live(program, names, me, Box::new(say), sim::node::stopping()))
}

/// Like [`crate::run`], but it is asked to stop after `stopping`, and not when its node is.
pub fn run_until(
    program: Program,
    names: Vec<String>,
    me: usize,
    say: impl Fn(Line<'_>) + 'static,
    stopping: impl Future<Output = ()> + 'static,
) -> impl Future<Output = Result<End, Refusal>> + Send + 'static {
    Here::new(live(program, names, me, Box::new(say), stopping))
}

/// Like [`crate::run`], for a step of a rehearsal. It is asked to stop after `stopping`, and then the simulated disk has all
/// that it wrote.
pub fn rehearse(
    program: Program,
    names: Vec<String>,
    me: usize,
    say: impl Fn(Line<'_>) + 'static,
    stopping: impl Future<Output = ()> + 'static,
) -> impl Future<Output = Result<End, Refusal>> + Send + 'static {
    Here::new(async move {
        let end = live(program.clone(), names, me, Box::new(say), stopping).await?;
        disk::Disk::of_this_node(&program).await.map(|_| end)
    })
}

async fn live(
    mut program: Program,
    names: Vec<String>,
    me: usize,
    say: Box<dyn Fn(Line<'_>)>,
    stopping: impl Future<Output = ()>,
) -> Result<End, Refusal> {
    supported()?;
    cores::settle();
    let disk = disk::Disk::of_this_node(&program).await?;
    disk.mount(&program)?;
    disk::bytecode::learned::prepare(&mut program);
    stacks::add_probes(&mut program, &disk, me);
    let has_probes = stalls::add_probes(&mut program, &disk, me);
    sdk::prepare(&mut program, &disk);
    let executable = elf::find(&program, &disk)?;
    let host = Rc::new(Host::new(names, me, say, disk, &program)?);
    host.stalls.has_probes.set(has_probes);
    host.stalls.runs_once.set(program.runs_once);
    host.stalls.is_suite.set(program.is_suite);
    host.stalls.reports_tests.set(program.reports_tests);
    let running = Running(host.clone());
    inspect::note(&host, &program);
    host.costs.start().await;
    if program.is_idle {
        // The end of the process with the first number would end all others.
        host.next_number();
    } else {
        host.begin_thread(launch::launch(&host, &program, &executable)?);
    }
    let _watching = sim::task::spawn(Here::new(footprint::watch_limit(Rc::downgrade(&host))));
    host.run_beside(observe::record_gauges(Rc::downgrade(&host)));
    let mut stopping = Box::pin(stopping);
    let mut asked = false;
    let outcome = std::future::poll_fn(|context| {
        if let Some(outcome) = host.outcome.take() {
            return Poll::Ready(outcome);
        }
        if !asked && stopping.as_mut().poll(context).is_ready() {
            asked = true;
            host.ask_to_stop(program.stop_signal.unwrap_or(libc::SIGTERM), program.is_init);
        }
        host.changes.add(context.waker());
        Poll::Pending
    })
    .await;
    drop(running);
    outcome
}

/// Ends all processes of a host when it is dropped, however the node's process ended.
struct Running(Rc<Host>);

impl Drop for Running {
    fn drop(&mut self) {
        self.0.end();
    }
}
