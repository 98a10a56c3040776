//! Looks at the programs of a node during a [visit](sim::inspect::Visitor), or runs another one there.
//!
//! All but [`update`] and [`search_memory`] work on the current node: call them within [`sim::control::on`].

pub use crate::machine::inspect::{
    debuggee, execute, handles, host_path, is_looping, last_program, memory_kills, processes, search_memory,
    update,
};

use std::path::PathBuf;

/// A process of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Process {
    /// Its process id in the simulation.
    pub number: i32,
    /// That of its parent.
    pub parent: i32,
    /// Its name, as `ps` has it.
    pub name: String,
    /// Its arguments, with spaces between them. They may hold secrets.
    pub command: String,
    /// Its simulated CPU time, in nanoseconds.
    pub cpu_ns: u64,
    /// Its threads, by id.
    pub threads: Vec<Thread>,
}

/// A thread of a process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Thread {
    /// Its thread id in the simulation.
    pub number: i32,
    /// Its thread id on the host, which a debugger shows.
    pub host_number: i32,
    /// Its name.
    pub name: String,
    /// The system call that it is in.
    pub call: Option<&'static str>,
    /// When it made its last call, in nanoseconds of true time.
    pub since_ns: u64,
    /// What it waits for.
    pub wait: Wait,
    /// Whether that call has a timeout.
    pub is_timed: bool,
}

/// What a thread waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Wait {
    /// It computes, or waits for a core.
    Core,
    /// A signal has stopped its process.
    Continuation,
    /// Data, a connection or any other event at one of these.
    Input(Vec<Object>),
    /// Room to write, or the answer to its attempt to connect.
    Output(Object),
    /// The disk, for this file if one is known.
    Disk(Option<Object>),
    /// A lock on a file.
    FileLock(Object),
    /// A mutex that the thread with this id holds.
    Mutex(i32),
    /// The end of the thread with this id.
    Thread(i32),
    /// A wake at the futex with this address: a condition variable, a semaphore, or a lock without a known owner.
    Futex(u64),
    /// A change of a child process.
    Child,
    /// A signal.
    Signal,
    /// Only for time to pass.
    Time,
    /// What its call says.
    Other,
}

/// What a descriptor stands for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Object {
    /// A TCP connection to this port of a node or an address.
    ConnectionTo(String, u16),
    /// An accepted TCP connection from a node or an address.
    ConnectionFrom(String),
    /// A TCP port that it listens on.
    Listener(u16),
    /// A UDP port.
    Datagrams(u16),
    /// A Unix socket, with its name if it has one.
    Unix(String),
    /// The pipe with this inode.
    Pipe(u64),
    /// A terminal.
    Terminal,
    /// A file of the node's disk.
    File(String),
    /// Anything else, as `/proc/PID/fd` names it.
    Other(String),
}

/// What a debugger needs to attach to a process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Debuggee {
    /// Its process id on the host.
    pub pid: i32,
    /// A copy of hogwash's library, which lasts as long as the run, and the library's address in the process.
    pub library: (PathBuf, u64),
    /// The unpacked image that has its program and libraries, if it runs from one.
    pub image: Option<PathBuf>,
}
