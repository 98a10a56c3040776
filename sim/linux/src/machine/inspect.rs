//! See [`crate::inspect`].

mod console;
mod search;
mod waits;

pub use search::search_memory;

use super::Running;
use super::disk::paths::os_path;
use super::disk::{self, Disk};
use super::here::Here;
use super::host::Host;
use super::page::{call, notice};
use super::process::{elf, launch};
use crate::inspect::{Debuggee, Process};
use crate::{End, Program, Refusal};
use console::Console;
use sim::inspect::Files;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::rc::{Rc, Weak};

/// Who may attach to a process, under the security module Yama.
const YAMA: &str = "/proc/sys/kernel/yama/ptrace_scope";

/// The last start of a node's program.
#[derive(Clone)]
struct Start {
    program: Program,
    names: Vec<String>,
    me: usize,
    host: Weak<Host>,
}

thread_local! {
    /// By node, in this thread's world.
    static STARTS: RefCell<BTreeMap<String, Start>> = const { RefCell::new(BTreeMap::new()) };
}

/// Notes that `host` runs `program`.
pub(super) fn note(host: &Rc<Host>, program: &Program) {
    let start =
        Start { program: program.clone(), names: host.names.clone(), me: host.me, host: Rc::downgrade(host) };
    STARTS.with_borrow_mut(|starts| starts.insert(host.name().to_owned(), start));
}

/// The program that the current node has last started.
pub fn last_program() -> Option<Program> {
    STARTS.with_borrow(|starts| Some(starts.get(&sim::node::name())?.program.clone()))
}

pub(super) fn running_host() -> Option<Rc<Host>> {
    let host = STARTS.with_borrow(|starts| starts.get(&sim::node::name())?.host.upgrade());
    host.filter(|host| !host.is_over())
}

/// The processes of the current node, by id.
pub fn processes() -> Vec<Process> {
    let Some(host) = running_host() else { return Vec::new() };
    let processes = host.processes.borrow();
    processes.values().filter(|process| !process.is_over()).map(|process| process.inspected()).collect()
}

/// The number of the current node's processes that were killed for lack of memory, since its program started.
pub fn memory_kills() -> u64 {
    running_host().map_or(0, |host| host.figures.kills.get())
}

/// Whether a thread of the current node is in a loop that can't end by itself.
pub fn is_looping() -> bool {
    let Some(host) = running_host() else { return false };
    let processes = host.processes.borrow();
    processes.values().any(|process| process.threads.borrow().values().any(|thread| thread.is_looping()))
}

/// The connections, descriptors, threads and processes that the current node holds.
pub fn handles() -> Vec<(sim::history::Gauge, u64)> {
    running_host().map(|host| super::observe::handles(&host).into()).unwrap_or_default()
}

/// Adds to the `files` of `node` what only its page cache has: writes through shared maps, and `/dev/shm`.
pub fn update(node: &str, files: &mut Files) {
    disk::cache::update(node, files);
}

/// A path of a node's disk with the bytes that programs use for it.
pub fn host_path(path: &str) -> PathBuf {
    os_path(path)
}

/// Runs `command` on the current node, with the user, environment and folder of the node's program, and with hogwash's own input
/// and output. The simulation stands still while it only waits for input.
///
/// # Errors
/// If the node has never started a program, or the command can't run.
pub fn execute(command: Vec<String>) -> impl Future<Output = Result<End, Refusal>> {
    Here::new(async move {
        let node = sim::node::name();
        let start = STARTS.with_borrow(|starts| starts.get(&node).cloned());
        let Start { program, names, me, .. } = start.ok_or_else(|| {
            Refusal::new(format!("{node} hasn't started a program by then, so no command can run there"))
        })?;
        let mut program = Program { command, computing: None, ..program };
        program.environment.extend(console::variables());
        let (host, _running) = match running_host() {
            Some(host) => (host, None),
            None => {
                let disk = Disk::of_this_node(&program).await?;
                disk.mount(&program)?;
                let host = Rc::new(Host::new(names, me, Box::new(|_| ()), disk, &program)?);
                (host.clone(), Some(Running(host)))
            }
        };
        let thread = launch::launch(&host, &program, &elf::find(&program, &host.disk)?)?;
        let console = Console::attach(&thread);
        host.begin_thread(thread);
        console.serve().await
    })
}

/// Whether a debugger is attached to the host's process `pid`.
pub(super) fn is_traced(pid: i32) -> bool {
    std::fs::read_to_string(format!("/proc/{pid}/status"))
        .is_ok_and(|status| !status.contains("TracerPid:\t0\n"))
}

/// Lets any debugger of this user attach to the process `number` of the current node. While it stops the process, the run stands still.
///
/// # Errors
/// If there is no such process, or this host forbids that.
#[expect(clippy::disallowed_methods, reason = "a debugger reads the host's files")]
pub fn debuggee(number: i32) -> Result<Debuggee, Refusal> {
    let process = running_host().and_then(|host| host.process(number)).filter(|process| !process.is_over());
    let process = process.ok_or_else(|| Refusal::new(format!("there is no process {number}")))?;
    // SAFETY: a system call on nothing.
    let is_root = unsafe { libc::geteuid() } == 0;
    match std::fs::read_to_string(YAMA).unwrap_or_default().trim() {
        "2" if !is_root => Err("run hogwash as root, or `sysctl kernel.yama.ptrace_scope=1`"),
        "3" => Err("boot it with a `kernel.yama.ptrace_scope` below 3"),
        _ => Ok(()),
    }
    .map_err(|way_out| Refusal::new(format!("this host lets no debugger attach: {way_out}")))?;
    // Yama's usual rule admits only a process's ancestors. A thread that is yet to take its first step takes no orders.
    let takes_orders = |last| !matches!(last, notice::ATTACHED | call::execve | call::execveat);
    let threads = process.threads.borrow().clone();
    if let Some(thread) = threads.values().find(|thread| takes_orders(thread.last_call.get().number)) {
        // The run goes on as without this turn.
        let shared = &process.host.shared;
        let clocks = shared.with(|page| (page.ahead_ns, page.monotonic_ns, page.wall_ns));
        thread.perform(call::prctl, [libc::PR_SET_PTRACER as u64, libc::PR_SET_PTRACER_ANY, 0, 0, 0, 0]);
        shared.with(|page| (page.ahead_ns, page.monotonic_ns, page.wall_ns) = clocks);
    }
    process.host.is_debugged.set(true);
    let maps = process.machines("maps");
    let library = [("hogwash-inside", shim::LIBRARY), ("hogwash-bare", shim::BARE)].into_iter().find_map(
        |(name, content)| {
            let line = maps.lines().find(|line| line.contains(&format!("/memfd:{name}")))?;
            Some((name, content, u64::from_str_radix(line.split('-').next()?, 16).ok()?))
        },
    );
    let (name, content, at) =
        library.ok_or_else(|| Refusal::new(format!("process {number} is just being loaded")))?;
    let disk = &process.host.disk;
    let path = disk.beside(&format!("{name}.so"));
    std::fs::write(&path, content)
        .map_err(|error| Refusal::new(format!("`{}` can't be written: {error}", path.display())))?;
    Ok(Debuggee { pid: process.thawed(), library: (path, at), image: disk.lower.image.clone() })
}
