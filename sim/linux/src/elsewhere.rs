//! Stands in for [`machine`](crate::machine) where programs can't run.

use crate::{End, Line, Program, Refusal};

fn refusal() -> Refusal {
    Refusal::new(if cfg!(live) {
        "programs run in the simulated world only: this hogwash is built for the live one (`--cfg live`); build it without that flag"
    } else {
        "programs run on Linux on x86_64 only: run hogwash there, in a virtual machine or a container; stacks written in Rust run \
         here too"
    })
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
