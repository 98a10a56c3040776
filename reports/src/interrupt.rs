//! Handles Ctrl-C: the first ends a command with its results so far, the second ends it at once.

use crate::exit::Exit;
use anyhow::{Context, Result};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

/// The flag of the process's one handler, and what that prints.
static CURRENT: Mutex<Option<(Arc<AtomicBool>, &str)>> = Mutex::new(None);

static HAS_COME: AtomicBool = AtomicBool::new(false);

/// Whether a signal has set the [`flag`], which a command may also set itself.
pub(crate) fn has_come() -> bool {
    HAS_COME.load(Ordering::Relaxed)
}

/// A flag that the first Ctrl-C (or SIGTERM) sets, after printing `what`. The second ends the program.
/// A later call gets the same flag, and replaces `what`.
pub(crate) fn flag(what: &'static str) -> Result<Arc<AtomicBool>> {
    let current = || CURRENT.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some((stop, words)) = current().as_mut() {
        *words = what;
        return Ok(stop.clone());
    }
    let stop = Arc::new(AtomicBool::new(false));
    let stop_asked = stop.clone();
    let handler = move || {
        stop_asked.store(true, Ordering::Relaxed);
        if HAS_COME.swap(true, Ordering::Relaxed) {
            std::process::exit(Exit::Interrupted as i32);
        }
        let what = current().as_ref().map_or(what, |(_, words)| words);
        eprintln!("interrupted: {what}; press Ctrl-C again to quit now");
    };
    ctrlc::set_handler(handler).context("Ctrl-C cannot be caught")?;
    *current() = Some((stop.clone(), what));
    Ok(stop)
}

/// Leaves Ctrl-C to a child on the same terminal, while `wait` waits for that.
pub(crate) fn ignored<T>(wait: impl FnOnce() -> T) -> T {
    static IS_OVER: AtomicBool = AtomicBool::new(false);
    // Without a handler, Ctrl-C only ends the program as usual.
    let _ = ctrlc::set_handler(|| {
        if IS_OVER.load(Ordering::Relaxed) {
            std::process::exit(Exit::Interrupted as i32);
        }
    });
    let result = wait();
    IS_OVER.store(true, Ordering::Relaxed);
    result
}
