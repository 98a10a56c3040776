//! The machine's programs, libraries and other files that a run uses, and on which its history depends.

use crate::machine::disk::paths::text_of;
use crate::machine::disk::{Disk, checkout, read};
use crate::machine::sdk;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// Number of system calls from which a process is asked for its libraries again.
const CALLS_LEAST: u64 = 32;

thread_local! {
    /// Programs whose libraries are known, in this thread's world.
    static KNOWN: RefCell<BTreeSet<PathBuf>> = RefCell::default();
}

/// Notes the program that a process has just loaded, and its libraries.
pub(crate) fn note(pid: i32, disk: &Disk) {
    let Ok(program) = std::fs::read_link(format!("/proc/{pid}/exe")) else { return };
    if KNOWN.with_borrow_mut(|known| known.insert(program)) {
        note_maps(pid, disk);
    }
}

/// Notes the libraries that an ending process has loaded while it ran, such as Python's modules. Short-lived tools load none.
pub(crate) fn note_libraries(process: &super::Process) {
    if process.calls.get() >= CALLS_LEAST && process.pid.get() > 0 {
        note_maps(process.pid.get(), &process.host.disk);
    }
}

/// Notes a file that a program runs or reads. An image is known by its digest.
pub(crate) fn note_file(real: &Path, disk: &Disk) {
    if disk.lower.image.is_none() && real.is_file() && !sdk::is_library(real) {
        sim::node::runs_file(checkout::direct(real).unwrap_or_else(|| real.to_owned()));
    }
}

/// Notes a folder that a program lists, or a link that it follows.
pub(crate) fn note_name(real: &Path, disk: &Disk) {
    if disk.lower.image.is_none() {
        sim::node::uses_name(checkout::direct(real).unwrap_or_else(|| real.to_owned()));
    }
}

fn note_maps(pid: i32, disk: &Disk) {
    let maps = text_of(&read(format!("/proc/{pid}/maps").as_ref()).unwrap_or_default());
    // Address, access, offset, device, inode and path.
    let code = maps.lines().filter(|line| line.split(' ').nth(1).is_some_and(|access| access.contains('x')));
    for path in code.filter_map(|line| line.find('/').map(|start| &line[start..])) {
        let real = disk.lower.real(&disk.seen(path.as_ref()));
        if disk.path_of(path.as_ref()).is_none() && real.is_file() && !sdk::is_library(&real) {
            sim::node::runs_file(real);
        }
    }
}
