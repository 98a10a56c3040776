//! What a container's runtime does to the current node's program: it runs commands beside it, and replaces its files.

pub use super::conversation::{converse, preempt, reseed};

use super::disk::Disk;
use super::here::Here;
use super::inspect;
use super::process::{Process, elf, launch};
use crate::files::{Entry, Volumes};
use crate::{End, Program, Refusal};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::task::Poll;

/// Runs its arguments without output, which would fill the log.
const QUIETLY: [&str; 4] = ["sh", "-c", r#"exec "$@" >/dev/null 2>&1"#, "exec"];

/// Runs `command` among the processes of the program, with its environment and user, as `kubectl exec` does. Dropping the future
/// kills it.
///
/// # Errors
/// If no program runs, or the command can't start.
pub fn execute(command: Vec<String>) -> impl Future<Output = Result<End, Refusal>> + Send + 'static {
    execute_after(&QUIETLY, command)
}

/// Like [`execute`]; its output goes to the program's.
///
/// # Errors
/// Those of [`execute`].
pub fn execute_aloud(command: Vec<String>) -> impl Future<Output = Result<End, Refusal>> + Send + 'static {
    execute_after(&[], command)
}

fn execute_after(
    wrapper: &'static [&str],
    command: Vec<String>,
) -> impl Future<Output = Result<End, Refusal>> + Send + 'static {
    Here::new(async move {
        let ended = || Refusal::new("the program has ended");
        let (host, program) = inspect::running_host().zip(inspect::last_program()).ok_or_else(ended)?;
        let wrapped = wrapper.iter().map(|word| (*word).to_owned()).chain(command.iter().cloned()).collect();
        let mut program = Program { command: wrapped, ..program };
        // An image may have no shell.
        let executable = elf::find(&program, &host.disk).or_else(|_| {
            program.command = command;
            elf::find(&program, &host.disk)
        })?;
        let thread = launch::launch(&host, &program, &executable)?;
        let process = Killed(thread.process.clone());
        host.begin_thread(thread);
        std::future::poll_fn(|context| match process.0.end.get() {
            Some(end) => Poll::Ready(Ok(end)),
            None if host.is_over() => Poll::Ready(Err(ended())),
            None => {
                host.changes.add(context.waker());
                Poll::Pending
            }
        })
        .await
    })
}

/// Kills a process when it is dropped.
struct Killed(Rc<Process>);

impl Drop for Killed {
    fn drop(&mut self) {
        // The node itself may be ending, with all its tasks.
        let is_alive = sim::control::current().and_then(sim::control::process).is_some();
        if is_alive && self.0.end.get().is_none() && !self.0.host.is_over() {
            self.0.signal(libc::SIGKILL);
        }
    }
}

/// Gives files of the disk these contents, by path. A disk that no program has used gets them from [`Program::texts`].
pub fn replace_texts(texts: &BTreeMap<String, String>) {
    let Some(disk) = Disk::in_use() else { return };
    for (path, text) in texts {
        // On a full or broken disk, the old file stays.
        let _ = disk.replace_text(path, text);
    }
}

/// Gives the node an empty disk, which the next program fills as at a first start.
pub fn replace_disk() {
    Disk::forget();
    sim::control::current().into_iter().for_each(sim::control::replace_disk);
}

/// Fills the node's new disk for `program`, and adds `files`. They, and all that it writes, are younger than the rest.
///
/// # Errors
/// If they can't be written.
pub fn add_files(
    program: Program,
    files: Vec<(String, Entry)>,
) -> impl Future<Output = Result<(), Refusal>> + Send {
    Here::new(async move {
        let disk = Disk::of_this_node(&program).await?;
        sim::time::sleep(std::time::Duration::from_millis(1)).await;
        files.iter().try_for_each(|(path, entry)| {
            disk.put(path, Some(entry))
                .map_err(|error| Refusal::new(format!("`{path}` can't be kept: {error}")))
        })
    })
}

/// From now on, what Python compiles in this world serves all its later processes, whatever disks they have.
pub fn share_bytecode() {
    super::disk::bytecode::learned::begin();
}

/// Brings all simulated disks up to date, and returns what the shared volumes hold. No program may run.
pub fn save_volumes() -> Volumes {
    Disk::save_volumes()
}

/// Lets the shared volumes hold that. All disks must have been [replaced](replace_disk).
pub fn restore_volumes(volumes: &Volumes) {
    Disk::restore_volumes(volumes);
}

/// Shows other nodes what a rehearsal of `program` has left in its shared volumes.
///
/// # Errors
/// If they can't be mounted.
pub fn share_volumes(program: Program) -> impl Future<Output = Result<(), Refusal>> + Send {
    Here::new(async move {
        if !program.shared.is_empty() {
            let disk = Disk::of_this_node(&program).await?;
            disk.mount(&program)?;
            disk.publish_all();
        }
        Ok(())
    })
}
