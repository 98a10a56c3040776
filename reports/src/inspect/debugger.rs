//! Attaches gdb to a process of a node, or holds the node for a debugger of the user's.
#![expect(clippy::disallowed_methods, reason = "people debug in real time")]

use super::Printer;
use anyhow::{Context, Result, anyhow};
use programs::inspect::{self, Debuggee, Process};
use serde_json::json;
use sim::text::quoted;
use std::process::Command;
use std::thread::JoinHandle;
use std::time::Duration;

/// The interval of looks whether a process runs, and how many in a row must say so.
const LOOK: Duration = Duration::from_millis(20);
const LOOKS: u32 = 4;

/// The process with this id or name; by default the one that has computed most, since the first is often a script.
fn chosen<'a>(processes: &'a [Process], wanted: Option<&str>) -> Result<&'a Process> {
    let is_wanted = |process: &&Process| {
        wanted.is_none_or(|wanted| wanted == process.name || wanted == process.number.to_string())
    };
    processes.iter().filter(is_wanted).max_by_key(|process| process.cpu_ns).with_context(|| {
        let all = processes.iter().map(|process| format!("{} ({})", process.number, process.name));
        format!(
            "there is no process `{}` then; there are {}",
            wanted.unwrap_or_default(),
            Vec::from_iter(all).join(", ")
        )
    })
}

/// The arguments of gdb that attach it, with readable backtraces.
fn arguments(Debuggee { pid, library: (library, at), image }: &Debuggee) -> Vec<String> {
    let before = [
        // libc knows its threads by their simulated ids.
        Some("set libthread-db-search-path /dev/null".to_owned()),
        image.as_ref().map(|image| format!("set sysroot {}", image.display())),
    ];
    let after = [
        // System calls and some instructions reach the simulation as signals.
        "pipe handle SIGSYS SIGSEGV SIGILL SIGPIPE nostop noprint pass | cat >/dev/null".to_owned(),
        // Each thread waits in this library, whose frames gdb must unwind to reach the program's.
        format!("with confirm off -- add-symbol-file {} -o {at:#x}", quoted(&library.display().to_string())),
    ];
    let before = before.into_iter().flatten().flat_map(|command| ["-iex".to_owned(), command]);
    let after = after.into_iter().flat_map(|command| ["-ex".to_owned(), command]);
    // The kernel runs a copy of an image's program, which gdb would look for in the image.
    let program = image.as_ref().map(|_| format!("/proc/{pid}/exe"));
    ["-q".to_owned(), "-p".to_owned(), pid.to_string()]
        .into_iter()
        .chain(program)
        .chain(before)
        .chain(after)
        .collect()
}

/// Says which of gdb's threads are which of the simulation's.
fn thread_ids(process: &Process) -> String {
    let ids = process.threads.iter().map(|thread| format!("{} is LWP {}", thread.number, thread.host_number));
    format!("process {} ({}): thread {}", process.number, process.name, Vec::from_iter(ids).join(", "))
}

/// A debugger at work.
pub(crate) struct Session {
    pids: Vec<i32>,
    /// Ends when the user is done, with the debugger's exit code.
    user: JoinHandle<i32>,
}

impl Session {
    /// Waits until the debugger lets a process run; false if the user is done before.
    pub(crate) fn resumes(&self) -> bool {
        // Without a turn, a process that runs sleeps at once.
        let runs = |pid: &i32| {
            let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
            status.contains("State:\tS") && !status.contains("TracerPid:\t0\n")
        };
        // It looks so for a moment while a debugger attaches.
        let mut looks = 0;
        while !self.user.is_finished() && looks < LOOKS {
            std::thread::sleep(LOOK);
            looks = if self.pids.iter().any(runs) { looks + 1 } else { 0 };
        }
        looks == LOOKS
    }

    /// Waits until the user is done, and returns the debugger's exit code.
    pub(crate) fn end(self) -> i32 {
        self.user.join().unwrap_or(1)
    }
}

/// Starts gdb on a process.
pub(crate) fn gdb(processes: &[Process], wanted: Option<&str>, further: &[String]) -> Result<Session> {
    let process = chosen(processes, wanted)?;
    let debuggee = inspect::debuggee(process.number)?;
    eprintln!("{}", sim::text::harmless(&thread_ids(process)));
    let mut gdb = Command::new("gdb").args(arguments(&debuggee)).args(further).spawn().map_err(|error| {
        anyhow!("gdb can't be started ({error}): install it, or attach another debugger with `--hold`")
    })?;
    let user = std::thread::spawn(move || {
        crate::interrupt::ignored(|| gdb.wait()).ok().and_then(|status| status.code()).unwrap_or(1)
    });
    Ok(Session { pids: vec![debuggee.pid], user })
}

/// Prints a command that attaches gdb for each process. A line of input ends the session.
pub(crate) fn hold(printer: &Printer, processes: &[Process], wanted: Option<&str>) -> Result<Session> {
    let held = if wanted.is_some() { std::slice::from_ref(chosen(processes, wanted)?) } else { processes };
    let mut pids = Vec::new();
    for process in held {
        let debuggee = inspect::debuggee(process.number)?;
        pids.push(debuggee.pid);
        let arguments = arguments(&debuggee);
        let words = Vec::from_iter(arguments.iter().map(|word| quoted(word))).join(" ");
        let fields =
            json!({"process": process.number, "name": process.name, "pid": debuggee.pid, "gdb": arguments});
        printer.line(&format!("{}\n  gdb {words}", thread_ids(process)), "held", fields);
    }
    eprintln!(
        "The run stands still until your debugger steps or continues. When you have quit that, press Enter here."
    );
    Ok(Session {
        pids,
        user: std::thread::spawn(|| i32::from(std::io::stdin().read_line(&mut String::new()).is_err())),
    })
}
