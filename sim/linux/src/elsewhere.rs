//! Stands in for [`machine`](crate::machine) where programs can't run.

use crate::{End, Line, Program, Refusal};
use std::env::consts::{ARCH, OS};

fn refusal() -> Refusal {
    if cfg!(live) {
        return Refusal::new(
            "programs run in the simulated world only: this hogwash is built for the live one (`--cfg live`); build it without that flag",
        );
    }
    Refusal::of_platform(OS, ARCH)
}

pub(crate) fn run(
    _: Program,
    _: Vec<String>,
    _: usize,
    _: impl Fn(Line<'_>) + 'static,
) -> impl Future<Output = Result<End, Refusal>> + Send + 'static {
    std::future::ready(Err(refusal()))
}

/// Refuses, as programs can't run here.
#[cfg(not(live))]
pub fn rehearse(
    program: Program,
    names: Vec<String>,
    me: usize,
    say: impl Fn(Line<'_>) + 'static,
    _: impl Future<Output = ()> + 'static,
) -> impl Future<Output = Result<End, Refusal>> + Send + 'static {
    run(program, names, me, say)
}

#[cfg(not(live))]
pub use rehearse as run_until;

pub(crate) fn supported() -> Result<(), Refusal> {
    Err(refusal())
}

pub(crate) fn check(_: &[String]) -> Result<(), Refusal> {
    Err(refusal())
}

/// Refuses, as programs can't run here.
#[cfg(not(live))]
pub fn command_in_image(_: &std::path::Path, _: Vec<String>) -> Result<Vec<String>, Refusal> {
    Err(refusal())
}

/// Refuses, as programs can't run here.
#[cfg(not(live))]
pub fn complete_in_image(_: &std::path::Path, _: &mut Program) -> Result<(), Refusal> {
    Err(refusal())
}

/// Refuses, as programs can't run here.
#[cfg(not(live))]
pub fn check_in_image(_: &Program) -> Result<(), Refusal> {
    Err(refusal())
}

/// Refuses, as programs can't run here.
#[cfg(not(live))]
pub fn open_image(_: &std::path::Path) -> Result<std::sync::Arc<images::Image>, Refusal> {
    Err(refusal())
}

/// Refuses, as programs can't run here.
#[cfg(not(live))]
pub fn enter_image(_: &images::Image, _: &str, _: &mut Program) -> Result<(), Refusal> {
    Err(refusal())
}

/// Like [`check`].
#[cfg(not(live))]
pub fn check_start(program: &Program) -> Result<(), Refusal> {
    check(&program.command)
}

/// No program runs here, so none has tests.
#[cfg(not(live))]
pub(crate) mod suites {
    use crate::suites::Waiter;
    use sim::fault::stalls::Frame;

    /// Does nothing.
    pub fn begin_test(_: &str) {}

    /// Does nothing.
    pub fn hold_printer(_: std::time::Duration, _: Box<dyn FnOnce()>) {}

    /// Does nothing.
    pub fn signal_handlers(_: i32) {}

    /// None.
    pub fn author() -> Option<crate::suites::Author> {
        None
    }

    /// None.
    pub fn printer() -> Vec<Frame> {
        Vec::new()
    }

    /// None.
    pub fn goroutines() -> Vec<u64> {
        Vec::new()
    }

    /// None.
    pub fn waiters() -> Vec<Waiter> {
        Vec::new()
    }
}

/// No program runs here, so nothing is inside one.
#[cfg(not(live))]
pub mod inside {
    use crate::{End, Refusal};
    use std::collections::BTreeMap;

    /// Refuses, as programs can't run here.
    pub fn execute(_: Vec<String>) -> impl Future<Output = Result<End, Refusal>> + Send + 'static {
        std::future::ready(Err(super::refusal()))
    }

    pub use execute as execute_aloud;

    /// Refuses, as programs can't run here.
    pub fn converse(
        command: Vec<String>,
        _: impl FnMut(&mut std::task::Context<'_>) -> std::task::Poll<Option<String>> + 'static,
        _: impl Fn(crate::Line<'_>) + 'static,
    ) -> impl Future<Output = Result<End, Refusal>> + Send + 'static {
        execute(command)
    }

    /// Does nothing.
    pub fn reseed(_: u64) {}

    /// Does nothing.
    pub fn preempt(_: Option<u64>) {}

    /// Does nothing.
    pub fn replace_texts(_: &BTreeMap<String, String>) {}

    /// Does nothing.
    pub fn replace_disk() {}

    /// Does nothing.
    pub fn share_bytecode() {}

    /// Refuses, as programs can't run here.
    ///
    /// # Errors
    /// Always.
    pub async fn add_files(_: crate::Program, _: Vec<(String, crate::files::Entry)>) -> Result<(), Refusal> {
        Err(super::refusal())
    }

    /// There are none here.
    pub fn save_volumes() -> crate::files::Volumes {
        BTreeMap::new()
    }

    /// Does nothing.
    pub fn restore_volumes(_: &crate::files::Volumes) {}

    /// There are no volumes here.
    ///
    /// # Errors
    /// Never.
    pub async fn share_volumes(_: crate::Program) -> Result<(), crate::Refusal> {
        Ok(())
    }
}

/// No node has programs here.
#[cfg(not(live))]
pub(crate) mod inspect {
    use super::{End, Refusal, refusal};
    use crate::inspect::{Debuggee, Process};

    /// None, as programs can't run here.
    pub fn processes() -> Vec<Process> {
        Vec::new()
    }

    /// None either.
    pub fn handles() -> Vec<(sim::history::Gauge, u64)> {
        Vec::new()
    }

    /// None has started.
    pub fn last_program() -> Option<crate::Program> {
        None
    }

    /// Changes nothing, as only programs have a page cache on the host.
    pub fn update(_: &str, _: &mut sim::inspect::Files) {}

    /// Finds nothing.
    pub fn search_memory(_: &str, _: [u8; 8], _: u64, _: &mut dyn FnMut(&[u8]) -> bool) {}

    /// The path as it is.
    pub fn host_path(path: &str) -> std::path::PathBuf {
        path.into()
    }

    /// Refuses, as programs can't run here.
    pub fn execute(_: Vec<String>) -> impl Future<Output = Result<End, Refusal>> {
        std::future::ready(Err(refusal()))
    }

    /// Refuses, as programs can't run here.
    pub fn debuggee(_: i32) -> Result<Debuggee, Refusal> {
        Err(refusal())
    }
}

/// No program has files here.
#[cfg(not(live))]
pub(crate) mod tapped {
    use crate::files::{Entry, Watcher};
    use std::io;

    /// Does nothing.
    pub fn watch(_: std::collections::BTreeSet<sim::history::NodeIndex>, _: Watcher) {}

    /// Does nothing.
    pub fn report_locks_as_busy(_: bool) {}

    /// Never.
    pub fn is_ready() -> bool {
        false
    }

    /// Never.
    pub fn is_open(_: &str) -> bool {
        false
    }

    /// None.
    pub fn shared_name(_: &str) -> Option<String> {
        None
    }

    /// None.
    pub fn stamp(_: &str) -> Option<(u64, u64, std::time::Duration)> {
        None
    }

    /// None.
    pub fn get(_: &str) -> Option<Entry> {
        None
    }

    /// None.
    pub fn names(_: &str) -> Vec<String> {
        Vec::new()
    }

    /// None.
    pub fn part(_: &str, _: usize) -> Option<Vec<u8>> {
        None
    }

    /// Fails.
    pub fn put(_: &str, _: Option<&Entry>) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Fails.
    pub fn set_part(_: &str, _: &[(u64, &[u8])], _: Option<u64>) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

/// No world can be branched here.
#[cfg(not(live))]
pub(crate) mod branch {
    use crate::branch::{Lost, Unbranchable};
    use sim::world::CpuAccount;
    use std::sync::atomic::AtomicBool;

    pub(crate) fn fix_shares() {}

    pub(crate) fn freeze() -> Result<(), Unbranchable> {
        Err(Unbranchable("branches need Linux on x86_64".to_owned()))
    }

    pub(crate) fn split(
        _: &AtomicBool,
        _: Option<CpuAccount>,
        _: &mut dyn FnMut(&[u8]),
    ) -> Option<Result<Vec<u8>, Lost>> {
        unreachable!("no world is frozen here")
    }

    pub(crate) fn end(_: Result<&[u8], &str>) -> ! {
        unreachable!("there are no branches here")
    }

    /// Calls `wait`.
    pub fn idle<T>(wait: impl FnOnce() -> T) -> T {
        wait()
    }

    /// Never.
    pub fn is_damaged() -> bool {
        false
    }

    /// Does nothing.
    pub fn tell(_: &[u8]) {}
}
