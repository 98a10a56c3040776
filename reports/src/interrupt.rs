//! Handles Ctrl-C: the first ends a command with its results so far, the second ends it at once.

use crate::exit::Exit;
use anyhow::{Context, Result};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// A flag that the first Ctrl-C (or SIGTERM) sets, after printing `what`. The second ends the program.
pub(crate) fn flag(what: &'static str) -> Result<Arc<AtomicBool>> {
    let stop = Arc::new(AtomicBool::new(false));
    let stop_asked = stop.clone();
    let handler = move || {
        if stop_asked.swap(true, Ordering::Relaxed) {
            std::process::exit(Exit::Interrupted as i32);
        }
        eprintln!("interrupted: {what}; press Ctrl-C again to quit now");
    };
    ctrlc::set_handler(handler).context("Ctrl-C cannot be caught")?;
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
