//! Branches: copies of the whole running simulation, with its tasks, programs, network and disks.
//!
//! A branch runs while its original stands still, and leaves nothing behind but its result.

use crate::machine::branch as machine;
use sim::history::{Event, Fact, Observer};
use sim::world::{CpuAccount, forked};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};

pub use machine::{idle, is_damaged, tell};

/// Why a world can't be branched.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Unbranchable(pub(crate) String);

/// Why a branch has no result.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a branch of the simulation is lost: {0}")]
pub struct Lost(pub(crate) String);

/// Where [`fork`] has returned.
#[derive(Debug)]
pub enum Side {
    /// In the copy.
    Branch(Branch),
    /// In the original, with what the copy has passed to [`Branch::end`].
    Trunk(Result<Vec<u8>, Lost>),
}

/// The running branch. If this is dropped, the branch is [`Lost`].
#[derive(Debug)]
pub struct Branch(());

/// How a run goes on from its [`point`].
pub enum Next {
    /// As an ordinary run.
    GoOn,
    /// As a branch with these settings.
    Branch(BTreeMap<String, String>),
    /// Not at all: it has been told to stop.
    End,
}

/// Keeps a world at its [`point`], and [splits](split) branches off.
pub type Keeper = Box<dyn FnOnce() -> Next>;

thread_local! {
    static KEEPER: Cell<Option<Keeper>> = const { Cell::new(None) };
    /// Whether the task that had the [`Branch`] has panicked.
    static HAS_PANICKED: Cell<bool> = const { Cell::new(false) };
}

/// Returns first in a copy of this world, and after its end in the original, for which nothing has happened. The copy's events reach
/// no history. Branches nest.
///
/// # Errors
/// If the host, or something that a program has, doesn't allow it. The world goes on unchanged.
pub async fn fork() -> Result<Side, Unbranchable> {
    let stop = forked::stop().unwrap_or_default();
    if stop.load(Ordering::Relaxed) {
        return Ok(Side::Trunk(Err(Lost::stopped())));
    }
    freeze()?;
    Ok(split(&stop, CpuAccount::current(), &mut |_| ()))
}

/// The branch point of a run, which calls it at most once. In a trunk, it returns in each branch, with the settings of the plan to
/// finish, whose secrets are revealed. In an ordinary run, it returns `None`.
///
/// In both, memory that forked processes share is no longer divided anew between them, since no branch could tell how.
pub async fn point() -> Option<BTreeMap<String, String>> {
    sim::fs::use_host_files();
    machine::fix_shares();
    let next = KEEPER.take()?();
    match next {
        Next::GoOn => None,
        Next::Branch(settings) => Some(settings),
        Next::End => std::future::pending().await,
    }
}

/// Makes the world that begins on this thread a trunk.
pub fn keep_with(keeper: Keeper) {
    KEEPER.set(Some(keeper));
}

/// The first half of [`fork`]: stops this world's programs until it needs them, and saves what a branch may change.
///
/// # Errors
/// Those of [`fork`].
pub fn freeze() -> Result<(), Unbranchable> {
    sim::fs::use_host_files();
    forked::standing_still(machine::freeze)
}

/// The second half of [`fork`]. The branch ends soon after `stop` is set, and is charged to `account`. It waits while `hear` gets
/// what it [tells](tell).
///
/// # Panics
/// If the world isn't [frozen](freeze).
pub fn split(stop: &AtomicBool, account: Option<CpuAccount>, hear: &mut dyn FnMut(&[u8])) -> Side {
    if let Some(result) = forked::standing_still(|| machine::split(stop, account, hear)) {
        return Side::Trunk(result);
    }
    std::mem::forget(KEEPER.take());
    let branch = Branch(());
    forked::detach(
        Box::new(Panics),
        Box::new(|outcome| match outcome {
            Ok(_) => drop(branch),
            Err(message) => branch.panicked(&message),
        }),
    );
    Side::Branch(Branch(()))
}

impl Branch {
    /// Ends the branch with all its programs. No destructor runs.
    pub fn end(self, result: &[u8]) -> ! {
        machine::end(Ok(result))
    }

    /// Ends it as [`Lost`] by a panic.
    pub fn panicked(self, message: &str) -> ! {
        machine::end(Err(&format!("it has panicked: {message}")))
    }
}

impl Drop for Branch {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            machine::end(Err("its task or its run has ended before it"));
        }
        // The message follows as an event.
        HAS_PANICKED.set(true);
    }
}

impl Lost {
    pub(crate) fn stopped() -> Self {
        Self("its run was stopped".to_owned())
    }
}

/// Ends a branch whose task has panicked.
struct Panics;

impl Observer for Panics {
    fn observe(&mut self, event: &Event) {
        if let Fact::Panic { message } = &event.fact
            && HAS_PANICKED.get()
        {
            Branch(()).panicked(message);
        }
    }
}
