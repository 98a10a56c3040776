//! What the operator of a rollout asks of the built-in clients: whether the members have caught up, and which sizes they take.

use super::operations::{Ask, Caller};
use super::settings::{LAST_KEY, Settings};
use super::{Connection, Trouble, value};
use sim::stack::Deployment;
use std::cell::Cell;
use std::time::Duration;

/// The time for a large value.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Enough for an election, and for each member to be asked.
const RETRIES: u32 = 7;

thread_local! {
    /// How often all sizes were sent. Each world has its own thread.
    static ROUNDS: Cell<u32> = const { Cell::new(0) };
    static HAS_ENDED: Cell<bool> = const { Cell::new(false) };
}

/// Which of the clients' targets isn't a full member now, and why.
pub async fn lagging(deployment: &Deployment) -> Option<String> {
    let main =
        Settings::all(deployment).into_iter().next().filter(|it| it.protocol.workload().has_own_data())?;
    // These questions are no requests of users.
    let settings = Settings { rereads: false, ..main };
    for target in &settings.targets {
        let answer = match settings.protocol.about().health {
            Some(health) => health(&settings, target).await,
            None => Connection::open(&settings, target).await.map(drop),
        };
        if let Err(trouble) = answer {
            return Some(format!("{} isn't healthy: {}", target.node, Trouble::why(&trouble)));
        }
    }
    None
}

/// Writes or publishes one value of each of some [sizes](value::size), the largest first. The laws judge them like all others.
pub async fn send_sizes(deployment: &Deployment) {
    let can_send = |it: &Settings| it.protocol.workload().has_own_data() && it.levels.is_none();
    let Some(main) = Settings::all(deployment).into_iter().next().filter(can_send) else { return };
    let (is_broker, bytes) = (main.protocol.is_broker(), main.value_bytes);
    let settings = Settings { timeout: main.timeout.max(TIMEOUT), ..main };
    for id in value::sized(ROUNDS.replace(ROUNDS.get() + 1)) {
        let write = || Ask::Write { key: LAST_KEY.to_owned(), value: value::of(id, bytes) };
        let ask = if is_broker { Ask::Publish } else { write() };
        Caller::new(settings.clone(), 0).ask(id, &ask, RETRIES, sim::node::stream("sizes")).await;
    }
}

/// Keeps the clients from beginning further requests, before the plan's duration is over.
pub fn end_load() {
    HAS_ENDED.set(true);
}

pub(super) fn has_load_ended() -> bool {
    HAS_ENDED.get()
}
