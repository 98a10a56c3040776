//! The requests to an adapter beside plain reads, writes and transactions, and their facts.
//!
//! Each attempt is an operation of its own, since the laws would take a repeated addition for the same one.

use super::workers::Worker;
use super::{Connection, counters};
use crate::{Trouble, mix, value};
use serde_json::json;
use sim::history::{Entry, Fact, Ground, Id};
use sim::node::record;
use sim::rng::Stream;
use sim::time::{Instant, sleep_until, timeout};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::sync::oneshot;

/// The keys of each kind. With few, requests meet.
const KEYS: usize = 2;
/// Requests that compete wait for the next multiple of this time, so that they arrive together.
const BEAT_NS: u64 = 200_000_000;
/// A lock is asked to last for this time, and is held for a part of it.
pub(super) const LOCK_LASTS: Duration = Duration::from_secs(5);
const LOCK_HELD: std::ops::Range<Duration> = Duration::from_millis(20)..Duration::from_secs(3);
/// Another owner asks for the last lock of a run after these times, or earlier if its answers are slow. Clocks may
/// differ, so the lock needn't last beyond the second constant.
const LOCK_TRIED_AFTER_MS: [u64; 3] = [0, 3000, 4500];
const LOCK_SURE_FOR: Duration = Duration::from_millis(4900);
/// The kinds whose keys only grow. One of this many of their requests is a read.
const GROWING: [&str; 3] = ["add", "insert", "append"];
const READS_ONE_IN: u64 = 4;

/// The compare-and-sets of one key.
#[derive(Default)]
struct Swaps {
    /// The number of all, and of those that have surely had their effect or none.
    sent: u64,
    ended: u64,
    replaced: BTreeSet<Option<String>>,
}

thread_local! {
    /// By key. Each world has its own thread.
    static SWAPS: RefCell<BTreeMap<String, Swaps>> = RefCell::default();
}

/// A request.
pub(crate) struct Step {
    /// One of [`Step::KINDS`].
    kind: &'static str,
    key: String,
    is_read: bool,
    /// Whether it is one of those after the faults.
    is_last: bool,
    held: Duration,
}

/// The keys of the steps of this `kind`.
pub(super) fn keys(kind: &str) -> Vec<String> {
    let name = match kind {
        "cas" => "swapped",
        "add" => return counters::keys(),
        "insert" => "set",
        "append" => "log",
        _ => "lock",
    };
    (0..KEYS).map(|number| format!("{name}{number}")).collect()
}

/// The messages of a log that has these `values`.
pub(super) fn entries(values: &[String], bytes: usize) -> Vec<Entry> {
    (0..).zip(values).map(|(position, text)| Entry::new(position, value::owner(text, bytes))).collect()
}

async fn await_beat() {
    sleep_until(Instant::from_nanos(Instant::now().as_nanos().next_multiple_of(BEAT_NS))).await;
}

/// Records what `answer` says of the change `id`: whether it has had its effect, or surely none.
fn settle(id: Id, answer: Result<bool, Trouble>) -> Result<(), Trouble> {
    match answer {
        Ok(true) => record(Fact::Written { id }),
        Ok(false) | Err(Trouble::Unavailable(_)) => record(Fact::NotWritten { id }),
        Err(_) => {}
    }
    answer.map(drop)
}

impl Step {
    /// The operations by which an adapter offers them.
    pub(super) const KINDS: [&str; 5] = ["add", "insert", "append", "cas", "lock"];

    pub(super) fn draw(kind: &'static str, rng: &mut Stream) -> Self {
        let key = rng.pick(&keys(kind)[..KEYS]).cloned().unwrap_or_default();
        Self {
            kind,
            key,
            is_read: GROWING.contains(&kind) && rng.below(0..READS_ONE_IN) == 0,
            is_last: false,
            held: rng.duration(LOCK_HELD),
        }
    }

    /// A write for each of the first keys of this `kind`.
    pub(super) fn last(kind: &'static str) -> Vec<Self> {
        let keys = if Self::KINDS.contains(&kind) { keys(kind) } else { Vec::new() };
        keys.into_iter()
            .take(KEYS)
            .map(|key| Self { kind, key, is_read: false, is_last: true, held: Duration::ZERO })
            .collect()
    }

    pub(super) fn operation(&self) -> &'static str {
        self.kind
    }

    pub(super) fn words(&self) -> String {
        format!("`{}` of `{}`", self.operation(), self.key)
    }

    /// One attempt after the faults. No other request competes then, so an answer of `false` is a failure too.
    pub(super) async fn succeed(&self, connection: &Connection) -> Result<(), Trouble> {
        let is_done = match self.kind {
            "cas" => {
                let (ids, bytes) = ([mix::next_id(), mix::next_id()], connection.settings.value_bytes);
                swap(connection.worker().await?, self.key.clone(), ids, bytes).await?
            }
            "lock" => {
                let (mut worker, mut is_taken) = (connection.worker().await?, true);
                // The second owner shows that `unlock` has its effect.
                for owner in [mix::next_id(), mix::next_id()].map(|id| id.to_string()) {
                    is_taken = is_taken && worker.lock(&self.key, &owner, LOCK_LASTS).await?;
                    if is_taken {
                        worker.unlock(&self.key, &owner).await?;
                    }
                }
                is_taken
            }
            _ => return self.run(connection, mix::next_id).await,
        };
        is_done.then_some(()).ok_or_else(|| Trouble::unavailable("it gives `false`, and nothing competes"))
    }

    pub(super) fn writing(self) -> Self {
        Self { is_read: false, ..self }
    }

    pub(crate) fn is_read(&self) -> bool {
        self.is_read
    }

    /// One attempt, whose operations get their ids from `next_id`.
    pub(crate) async fn run(&self, connection: &Connection, next_id: impl Fn() -> Id) -> Result<(), Trouble> {
        let (mut worker, bytes) = (connection.worker().await?, connection.settings.value_bytes);
        let is_chosen = self.kind == "add" && !self.is_last;
        let (id, key) =
            (next_id(), if is_chosen { counters::choose(&self.key, self.is_read) } else { self.key.clone() });
        let text = value::of(id, bytes);
        match self.kind {
            _ if self.is_read => self.read(worker, connection, id, &key).await,
            "add" => {
                let amount = i64::from(id.operation() % 9 + 1);
                record(Fact::Add { id, key: key.clone(), amount });
                let answer = worker.change(json!({"op": "add", "key": key, "amount": amount})).await;
                counters::note(&key, &answer);
                settle(id, answer.map(|()| true))
            }
            "insert" => {
                // It replaces no value, so all must stay.
                record(Fact::Write { id, key, value: value::digest(&text, bytes), over: Vec::new() });
                let answer = worker.change(json!({"op": "insert", "key": self.key, "value": text}));
                settle(id, answer.await.map(|()| true))
            }
            "append" => {
                record(Fact::Publish { id, queue: key });
                let answer = worker.change(json!({"op": "append", "key": self.key, "value": text})).await;
                match answer {
                    Ok(()) => record(Fact::Confirm { id }),
                    Err(Trouble::Unavailable(_)) => record(Fact::Reject { id, ground: Ground::Other }),
                    Err(_) => {}
                }
                answer
            }
            "cas" => swap(worker, key, [id, next_id()], bytes).await.map(drop),
            _ => {
                let (answer, answered) = oneshot::channel();
                // It goes on after its client's timeout, since only this process may be able to unlock.
                sim::task::spawn(hold(worker, key, self.held, answer));
                answered.await.unwrap_or_else(|_| Err(Trouble::unknown("no answer in time")))
            }
        }
    }

    async fn read(
        &self,
        mut worker: Worker,
        connection: &Connection,
        id: Id,
        key: &str,
    ) -> Result<(), Trouble> {
        let bytes = connection.settings.value_bytes;
        record(Fact::Read { id, key: key.to_owned(), session: false });
        match self.kind {
            "add" => record(Fact::Sum { id, amount: worker.count(key, false).await? }),
            "insert" => {
                let members = worker.list("members", key, false).await?;
                members.iter().for_each(|text| value::record_if_foreign(text, bytes));
                record(Fact::Found {
                    id,
                    values: members.iter().map(|text| value::digest(text, bytes)).collect(),
                });
                if BTreeSet::from_iter(&members).len() < members.len() {
                    let detail = format!("read {id} of `{key}` finds one twice");
                    record(Fact::Check { name: "a set has each value once".to_owned(), ok: false, detail });
                }
            }
            _ => {
                let entries = entries(&worker.list("read", key, false).await?, bytes);
                record(Fact::Fetch {
                    queue: key.to_owned(),
                    replica: connection.endpoint.node.clone(),
                    entries,
                });
                record(Fact::Return { id, error: String::new() });
            }
        }
        Ok(())
    }
}

/// Reads `key`, and replaces the value that it has found. Returns whether it has.
async fn swap(mut worker: Worker, key: String, [read, id]: [Id; 2], bytes: usize) -> Result<bool, Trouble> {
    record(Fact::Read { id: read, key: key.clone(), session: false });
    let found = worker.get(&key, false).await?;
    found.iter().for_each(|text| value::record_if_foreign(text, bytes));
    let expected = Vec::from_iter(found.iter().map(|text| value::digest(text, bytes)));
    record(Fact::Found { id: read, values: expected.clone() });
    await_beat().await;
    let text = value::of(id, bytes);
    let request = json!({"op": "cas", "key": key, "expected": found, "value": text});
    record(Fact::CompareAndSet { id, key: key.clone(), expected, value: value::digest(&text, bytes) });
    let ended_before = SWAPS.with_borrow_mut(|all| {
        let swaps = all.entry(key.clone()).or_default();
        swaps.sent += 1;
        swaps.ended
    });
    let answer = worker.flag(request).await;
    let has_value = SWAPS.with_borrow_mut(|all| {
        let swaps = all.entry(key.clone()).or_default();
        swaps.ended += u64::from(matches!(answer, Ok(_) | Err(Trouble::Unavailable(_))));
        swaps.replaced.extend((answer == Ok(true)).then(|| found.clone()));
        swaps.sent == ended_before + 1 && !swaps.replaced.contains(&found)
    });
    // After a fault the value may be lost, which the law `store` reports.
    if answer == Ok(false) && has_value && sim::fault::begun().is_empty() {
        let detail =
            format!("`cas` {id} gives `false`, but `{key}` has the expected value, and nothing competes");
        record(Fact::Check { name: "cas is false only for another value".to_owned(), ok: false, detail });
    }
    settle(id, answer.clone()).and(answer)
}

/// Tries to take the lock `key`, and holds it for this time.
async fn hold(mut worker: Worker, key: String, held: Duration, answer: oneshot::Sender<Result<(), Trouble>>) {
    await_beat().await;
    let (id, asked) = (mix::next_id(), Instant::now());
    let (owner, token) = (id.to_string(), u64::from(id.operation()));
    let Ok(got) = timeout(LOCK_LASTS, worker.lock(&key, &owner, LOCK_LASTS)).await else { return };
    let _ = answer.send(got.clone().map(drop));
    match got {
        Ok(false) | Err(Trouble::Unavailable(_)) => return,
        // Counted from the request, so the lock can't have expired.
        Ok(true) if asked.elapsed() < held => {
            record(Fact::Acquire { lease: key.clone(), token });
            sleep_until(asked + held).await;
            record(Fact::Release { lease: key.clone(), token });
        }
        Ok(true) | Err(_) => {}
    }
    let _ = timeout(LOCK_LASTS, worker.unlock(&key, &owner)).await;
}

/// Holds the free lock `key` for almost as long as it lasts, while another owner tries to free it and to take it. The law `mutex`
/// judges that. It fails if a request does, or if the lock stays after its owner has freed it.
pub(super) async fn try_lease(connection: &Connection, key: &str) -> Result<(), Trouble> {
    let (mut holder, mut rival) = (connection.worker().await?, connection.worker().await?);
    let ([id, other], asked) = ([mix::next_id(), mix::next_id()], Instant::now());
    let [owner, stranger] = [id, other].map(|id| id.to_string());
    if !holder.lock(key, &owner, LOCK_LASTS).await? {
        return Err(Trouble::unavailable("it gives `false` for a new lock"));
    }
    let held = Held::new(key, id);
    // It isn't the owner, so it may fail.
    let _ =
        rival.call(json!({"op": "unlock", "key": key, "owner": stranger}), "anything", |_| Some(())).await;
    let mut took = Duration::ZERO;
    for after in LOCK_TRIED_AFTER_MS.map(Duration::from_millis) {
        let after = after.min(LOCK_SURE_FOR.saturating_sub(took + took / 10));
        if !after.is_zero() && asked.elapsed() > after {
            continue;
        }
        let why =
            if after.is_zero() { "after an `unlock` by another owner" } else { "before its time is over" };
        sleep_until(asked + after).await;
        let sent = Instant::now();
        if !rival.lock(key, &stranger, LOCK_LASTS).await? {
            took = sent.elapsed();
            continue;
        }
        if asked.elapsed() > LOCK_SURE_FOR {
            // The answers took so long that the lock may have expired.
            return rival.unlock(key, &stranger).await;
        }
        record(Fact::Note { text: format!("hogwash: the lock `{key}` is free {why}") });
        drop(Held::new(key, other));
        return Ok(());
    }
    drop(held);
    holder.unlock(key, &owner).await?;
    if !rival.lock(key, &stranger, LOCK_LASTS).await? {
        return Err(Trouble::unavailable("it gives `false` after the owner's `unlock`"));
    }
    rival.unlock(key, &stranger).await
}

/// A lock that a client holds in the history, until this is dropped.
struct Held(String, u64);

impl Held {
    fn new(key: &str, id: Id) -> Self {
        let token = u64::from(id.operation());
        record(Fact::Acquire { lease: key.to_owned(), token });
        Self(key.to_owned(), token)
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        record(Fact::Release { lease: std::mem::take(&mut self.0), token: self.1 });
    }
}
