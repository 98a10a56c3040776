//! What the nodes do side by side before the first fault. They must do the same after the last.

use super::{shards, workers};
use crate::settings::{Endpoint, Settings};
use futures_util::future::join_all;
use serde_json::Value;
use sim::fault;
use sim::time::{sleep, timeout};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::time::Duration;

/// Confirmations must change their node this often. Neither a new leader nor a few lucky requests to shards look like that.
const TURNS_LEAST: u32 = 6;
/// The pause between two local reads of all replicas, and their number. A replica may need seconds for its first copy.
const PAUSE: Duration = Duration::from_millis(500);
const ROUNDS: u32 = 30;

#[derive(Default)]
struct Seen {
    /// The nodes that have ever confirmed a write, and the last of them before the faults.
    writers: BTreeSet<Endpoint>,
    last: Option<Endpoint>,
    turns: u32,
    /// Whether any node has refused a write between the first confirmation and the first fault.
    has_refused: bool,
    do_followers_serve: bool,
}

thread_local! {
    /// Each world has its own thread.
    static SEEN: RefCell<Seen> = RefCell::default();
}

/// `endpoint` has confirmed a write, or refused it.
pub(super) fn note_write(endpoint: &Endpoint, is_confirmed: bool) {
    let is_early = fault::begun().is_empty();
    SEEN.with_borrow_mut(|seen| {
        seen.writers.extend(is_confirmed.then(|| endpoint.clone()));
        if is_early && is_confirmed {
            seen.turns +=
                u32::from(seen.last.replace(endpoint.clone()).is_some_and(|last| last != *endpoint));
        } else if is_early {
            seen.has_refused |= seen.last.is_some();
        }
    });
}

/// Whether `endpoint` is one of several nodes that take the same requests.
pub(super) fn is_peer(endpoint: &Endpoint) -> bool {
    SEEN.with_borrow(|seen| seen.turns >= TURNS_LEAST && !seen.has_refused && seen.writers.contains(endpoint))
}

/// Whether several replicas have answered local reads at the same time.
pub(crate) fn do_followers_serve() -> bool {
    SEEN.with_borrow(|seen| seen.do_followers_serve)
}

/// Finds that out, between the first confirmed write and the first fault.
pub(super) async fn ask_followers(settings: Settings) {
    let Some([_, read]) = shards::probes(&settings).into_iter().next() else { return };
    let mut rounds = 0;
    while rounds < ROUNDS && fault::begun().is_empty() && !do_followers_serve() {
        if SEEN.with_borrow(|seen| seen.last.is_some()) {
            rounds += 1;
            let answers = join_all(settings.replicas.iter().map(|one| serves(&settings, one, &read))).await;
            let do_serve = answers.iter().filter(|serves| **serves).count() > 1 && fault::begun().is_empty();
            SEEN.with_borrow_mut(|seen| seen.do_followers_serve = do_serve);
        }
        sleep(PAUSE).await;
    }
}

async fn serves(settings: &Settings, replica: &Endpoint, read: &Value) -> bool {
    let answer =
        async { workers::take(settings, replica).await?.call(read.clone(), "anything", |_| Some(())).await };
    timeout(settings.timeout, answer).await.is_ok_and(|answer| answer.is_ok())
}
