//! The jobs that programs have acknowledged. A run uses its drain to wait for them.

use sim::history::{Fact, Id};
use sim::{control, fault, node, stack, time, world};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::time::Duration;

const POLL: Duration = Duration::from_millis(100);
/// After the drain, open jobs get this many times as long again, and at least TCP's longest pause.
const TIMES_LONGER: u32 = 3;
const LONGER_LEAST: Duration = Duration::from_secs(120);

#[derive(Default)]
struct Jobs {
    /// Those that were acknowledged before the faults were over, and haven't ended. A producer may never stop.
    open: BTreeSet<Id>,
    /// A job may be done before its acknowledgement arrives.
    done: BTreeSet<Id>,
    /// The nodes that have reported the end of a job.
    watchers: BTreeSet<String>,
}

thread_local! {
    /// Each world has its own thread.
    static JOBS: RefCell<Jobs> = RefCell::default();
}

/// Takes note of a fact that the current node's program has printed.
pub(crate) fn notice(fact: &Fact) {
    JOBS.with_borrow_mut(|Jobs { open, done, watchers }| match *fact {
        Fact::Acknowledge { id } if !done.contains(&id) && !fault::are_over() => _ = open.insert(id),
        Fact::Done { id } => {
            open.remove(&id);
            done.insert(id);
            watchers.insert(node::name());
        }
        Fact::Receive { id, .. } | Fact::Refuse { id, .. } | Fact::Written { id } | Fact::GiveUp { id } => {
            watchers.extend(open.remove(&id).then(node::name));
        }
        _ => {}
    });
}

/// Waits until no job is open, or nobody is left to report an end. If the drain doesn't suffice, it waits several times longer
/// once, so that the law `jobs` can tell a late job from a lost one.
pub(crate) async fn all_done(is_finished: fn(&str) -> bool) {
    let is_awaited =
        |jobs: &Jobs| !jobs.open.is_empty() && jobs.watchers.iter().any(|node| !is_finished(node));
    if !JOBS.with_borrow(is_awaited) {
        return;
    }
    let longer = (world::drain_ends().saturating_sub(control::now()) * TIMES_LONGER).max(LONGER_LEAST);
    stack::prolong_drain(longer);
    while JOBS.with_borrow(is_awaited) && control::now() + 2 * POLL < world::drain_ends() + longer {
        time::sleep(POLL).await;
    }
}
