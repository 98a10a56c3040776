//! Watches what programs do to their files, holds single calls, and changes files under running programs.
//!
//! All but [`watch`], [`overhear`] and [`report_locks_as_busy`] work on the current node: call them within [`sim::control::on`]. Watching alone changes nothing in a run.

pub use crate::machine::tapped::{
    get, is_open, is_ready, names, overhear, part, put, report_locks_as_busy, set_part, shared_name, stamp,
    watch,
};

use bytes::Bytes;
use sim::net::tap::Stream;
use std::time::Duration;

/// A file, folder or link.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// Its type and permissions.
    pub mode: u32,
    /// Its user and group.
    pub owner: [u32; 2],
    /// Of a link, its target.
    pub content: Bytes,
    /// Its time of modification. Without one, [`put`] takes the present.
    pub written: Option<Duration>,
}

impl Entry {
    /// Whether it is a folder.
    pub fn is_folder(&self) -> bool {
        self.mode & 0o170_000 == 0o040_000
    }
}

/// What shared volumes hold, by volume and path within it.
pub type Volumes = std::collections::BTreeMap<(String, String), Entry>;

/// A call of a program on the current node.
#[derive(Clone, Copy, Debug)]
pub struct Touch<'a> {
    /// Its process id in the simulation.
    pub process: i32,
    /// Its thread id there.
    pub thread: i32,
    /// The number of calls that were shown before it at the same instant.
    pub number: usize,
    /// The file, without links in its path.
    pub path: &'a str,
    /// What it does.
    pub action: Action<'a>,
}

/// What is about to happen to a file, or has happened to its lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action<'a> {
    /// It is opened for reading.
    Read,
    /// It is created, or opened for writing.
    Write,
    /// It is opened for appending.
    Append,
    /// It is made as a folder.
    MakeFolder,
    /// It is removed.
    Remove,
    /// It gets what has this name, by `rename` or `link`.
    Replace(&'a str),
    /// A lock for reading is asked for, from this offset on.
    ReadLock(u64),
    /// One for writing is asked for.
    WriteLock(u64),
    /// That has been granted.
    WriteLocked(u64),
    /// A lock has been given back.
    Unlocked(u64),
    /// The call that has waited at this gate goes on. That isn't shown for locks.
    Passed(Stream),
    /// It is synced.
    Sync,
}

/// The [gate](sim::net::tap::gate) at which a call waits.
#[derive(Clone, Copy, Debug)]
pub enum Hold {
    /// Before it has any effect. If the gate is reset, the call fails with `EIO`.
    Before(Stream),
    /// Before it returns.
    After(Stream),
}

/// Hears the node and the path of each file that is opened for writing, and whether it is only appended to.
pub type Overhearer = Box<dyn FnMut(sim::history::NodeIndex, &str, bool)>;

/// Sees each call. It may use the functions of this module.
pub type Watcher = Box<dyn FnMut(Touch<'_>) -> Option<Hold>>;
