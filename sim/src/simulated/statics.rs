//! Finds the `static`s of a service that have changed. All nodes share them, and they survive a crash.

#[cfg(has_std_fs)]
mod memory;
mod workspace;

use super::{guest, reached};
use crate::history::WORLD;
use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

#[cfg(not(has_std_fs))]
mod memory {
    pub(super) fn remember() {}

    pub(super) fn is_stripped() -> bool {
        false
    }

    pub(super) fn changed(_: &std::collections::BTreeSet<&str>) -> Vec<String> {
        Vec::new()
    }
}

/// The crates that run a service's code, and are none of it.
const RUNTIME: [&str; 7] = ["std", "core", "alloc", "tokio", "madsim", "madsim_tokio", "hogwash"];

static ALLOWED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

fn is_own(name: &&str) -> bool {
    !RUNTIME.contains(name) && !name.starts_with("hogwash_")
}

fn crates() -> MutexGuard<'static, BTreeSet<&'static str>> {
    static CRATES: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());
    CRATES.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Says that `T`, such as a future, is code of the service. If a `static` of a crate that its type names, or of its
/// workspace, has changed when a node's process starts again, a warning names it.
pub fn watch_statics<T: ?Sized>() {
    let paths =
        std::any::type_name::<T>().split(|letter: char| !letter.is_alphanumeric() && !"_:".contains(letter));
    let named = paths.filter_map(|path| Some(path.split_once("::")?.0));
    crates().extend(named.filter(|name| !name.is_empty()).filter(is_own));
}

/// Says that the `static` at `path`, such as `shop::PATTERN`, holds no state of a node, so it may survive a crash. The path
/// of a module or a crate allows all in it.
pub fn allow_static(path: &str) {
    ALLOWED.lock().unwrap_or_else(PoisonError::into_inner).insert(format!("{path}::"));
}

fn is_allowed(name: &str) -> bool {
    let name = format!("{name}::");
    ALLOWED.lock().unwrap_or_else(PoisonError::into_inner).iter().any(|path| name.starts_with(path))
}

/// The [watched](watch_statics) `static`s that have changed since the first node of this process started, and the calling
/// thread's thread-locals. Empty if the program has no symbols.
pub fn changed_statics() -> Vec<String> {
    let mut crates = crates().clone();
    if crates.is_empty() {
        return Vec::new();
    }
    // A node may ask, and these files are the host's.
    let _entered = guest::enter(WORLD);
    crates.extend(workspace::crates().filter(is_own));
    memory::changed(&crates)
}

/// A guest starts its process with this number.
pub(crate) fn at_start(incarnation: u32) {
    if crates().is_empty() {
        return;
    }
    memory::remember();
    if incarnation == 1 {
        return;
    }
    if memory::is_stripped() {
        guest::warn("this program has no symbols, so a static that survives the restart of a node goes unseen: don't strip it".to_owned());
    }
    for name in changed_statics().into_iter().filter(|name| !is_allowed(name)) {
        guest::warn(format!(
            "the static `{name}` has changed, and survived the restart of a node; all nodes share it too. If it holds \
             state, a pass proves nothing: keep that in values which the process makes at its start, or run it as a program. \
             If it holds none, call `sim::world::allow_static(\"{name}\")`"
        ));
        reached::kept_static(name);
    }
}
