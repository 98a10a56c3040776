//! The workload of brokers: all clients publish, one consumer lags behind them and sometimes fails, and a final drain takes the rest.

use super::operations::{Ask, Caller};
use super::patience::Patience;
use super::pool::Pool;
use super::settings::{Retention, Settings};
use super::{Connection, Trouble, Why, value};
use sim::history::{Digest, Entry, Fact, Ground, Id};
use sim::node::record;
use sim::task::JoinHandle;
use sim::text::counted;
use sim::time::{Instant, sleep, timeout};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

/// The consumer fails at one of this many first deliveries.
const FAILS_ONE_IN: u64 = 20;
/// How often it looks whether a message is due.
const POLL: Duration = Duration::from_millis(20);
/// Its pause after an error or an empty queue.
const PAUSE: Duration = Duration::from_millis(250);

/// Where a broker has put a message in its log, and who says so.
pub(super) struct Place {
    pub(super) position: u64,
    pub(super) replica: String,
}

/// A message that was sent.
#[derive(Default)]
pub(super) struct Sent {
    queue: String,
    /// The highest position that was confirmed before, and its own.
    after: u64,
    position: Option<u64>,
    /// The attempts that weren't refused.
    copies: u32,
    /// How many requests or limits may remove it, and whether one surely has.
    removals: u32,
    is_removed: bool,
}

impl Sent {
    pub(super) fn may_be_before(&self, position: u64) -> bool {
        self.position.unwrap_or(self.after) < position
    }
}

/// What the clients of a world share.
#[derive(Default)]
struct Shared {
    /// When the consumer takes its next messages: one for each confirmation.
    due: VecDeque<Instant>,
    confirmed: BTreeSet<Id>,
    handled: BTreeSet<Id>,
    sent: BTreeMap<Id, Sent>,
    /// By queue, its highest confirmed position.
    queues: BTreeMap<String, u64>,
    /// The confirmed positions, in the order of their confirmation.
    places: Vec<Entry>,
    /// Whether a log has given a position away again, so that it has surely lost a message.
    is_rewound: bool,
    consumer: Option<JoinHandle<()>>,
    syncing: BTreeSet<String>,
}

impl Shared {
    /// The number of confirmed messages that the consumer must still get.
    fn missing(&self) -> usize {
        let is_kept = |id: &&Id| self.sent.get(id).is_none_or(|sent| sent.removals == 0);
        self.confirmed.difference(&self.handled).filter(is_kept).count()
    }
}

thread_local! {
    /// Each world has its own thread.
    static SHARED: RefCell<Shared> = RefCell::default();
}

/// Notes the `nodes` whose brokers sync each message before they confirm it. No client can ask them that.
pub fn note_syncing(nodes: BTreeSet<String>) {
    SHARED.with_borrow_mut(|shared| shared.syncing = nodes);
}

/// Whether all targets do so. Then no manual excuses what a power loss takes.
pub(super) fn are_synced(settings: &Settings) -> bool {
    SHARED.with_borrow(|shared| settings.targets.iter().all(|target| shared.syncing.contains(&target.node)))
}

/// One attempt to publish the message of operation `id`.
pub(super) async fn publish(
    connection: &mut Connection,
    settings: &Settings,
    id: Id,
) -> Result<Digest, Trouble> {
    let place = connection.publish(id, &value::of(id, settings.value_bytes)).await?;
    confirm(id, place, settings);
    Ok(id.digest())
}

/// Records that message `id` is sent, and that `queue` may get one more copy of it.
pub(super) fn send(id: Id, queue: &str) {
    record(Fact::Publish { id, queue: queue.to_owned() });
    SHARED.with_borrow_mut(|shared| {
        let after = *shared.queues.entry(queue.to_owned()).or_default();
        let new = Sent { queue: queue.to_owned(), after, ..Sent::default() };
        shared.sent.entry(id).or_insert(new).copies += 1;
    });
}

/// Records that the broker has refused the attempt that was sent last.
pub(super) fn reject(id: Id, ground: Ground) {
    record(Fact::Reject { id, ground });
    SHARED.with_borrow_mut(|shared| shared.sent.get_mut(&id).into_iter().for_each(|sent| sent.copies -= 1));
}

/// Whether an attempt to publish message `id` may have been stored.
pub(super) fn is_sent(id: Id) -> bool {
    SHARED.with_borrow(|shared| shared.sent.get(&id).is_some_and(|sent| sent.copies > 0))
}

pub(super) fn is_handled(id: Id) -> bool {
    SHARED.with_borrow(|shared| shared.handled.contains(&id))
}

/// The confirmed positions, in the order of their confirmation.
pub(super) fn places() -> Vec<Entry> {
    SHARED.with_borrow(|shared| shared.places.clone())
}

/// The time since `asked`, for a fact.
pub(super) fn took_ns(asked: Instant) -> u64 {
    Instant::now().as_nanos() - asked.as_nanos()
}

/// Records that the broker has confirmed message `id`.
pub(super) fn confirm(id: Id, place: Option<Place>, settings: &Settings) {
    record(Fact::Confirm { id });
    SHARED.with_borrow_mut(|shared| {
        shared.confirmed.insert(id);
        shared.due.push_back(Instant::now() + settings.queue.lag);
        if let (Some(Place { position, .. }), Some(sent)) = (&place, shared.sent.get_mut(&id)) {
            sent.position = Some(*position);
            shared.is_rewound |= 0 < sent.after && *position <= sent.after;
            shared.queues.entry(sent.queue.clone()).and_modify(|top| *top = (*top).max(*position));
            shared.places.push(Entry::new(*position, id));
        }
    });
    if let Some(Place { position, replica }) = place.filter(|_| settings.rereads) {
        record(Fact::Append { id, position, replica });
    }
}

/// The confirmed message after which `age` others were confirmed.
pub(super) fn confirmed_lately(age: usize) -> Option<Entry> {
    SHARED.with_borrow(|shared| shared.places.iter().nth_back(age).copied())
}

/// Records that the broker may remove message `id`, so that nobody waits for it.
pub(super) fn allow_removal_of(id: Id) {
    let removals = SHARED.with_borrow_mut(|shared| {
        let sent = shared.sent.get_mut(&id)?;
        sent.removals += 1;
        Some(sent.removals)
    });
    if removals == Some(1) {
        record(Fact::Remove { id });
    }
}

/// The same for the messages of `queue` that are `doomed`. Returns those of them whose position is known.
pub(super) fn allow_removal(queue: &str, doomed: impl Fn(&Sent) -> bool) -> Vec<Id> {
    let mut all = SHARED.with_borrow(|shared| {
        let all = shared.sent.iter().filter(|(_, sent)| sent.queue == queue && doomed(sent));
        Vec::from_iter(all.map(|(id, sent)| (*id, sent.position)))
    });
    all.iter().for_each(|(id, _)| allow_removal_of(*id));
    all.retain(|(_, position)| position.is_some());
    all.into_iter().map(|(id, _)| id).collect()
}

/// Records that the broker has removed message `id`.
pub(super) fn confirm_removal(id: Id) {
    let is_new = SHARED.with_borrow_mut(|shared| {
        shared.sent.get_mut(&id).is_some_and(|sent| !std::mem::replace(&mut sent.is_removed, true))
    });
    if is_new {
        record(Fact::Removed { id });
    }
}

/// Records that the broker has refused one request to remove message `id`.
pub(super) fn reject_removal(id: Id) {
    if SHARED.with_borrow(|shared| shared.sent.get(&id).is_some_and(|sent| sent.removals == 1)) {
        SHARED.with_borrow_mut(|shared| {
            shared.sent.get_mut(&id).into_iter().for_each(|sent| sent.removals = 0)
        });
        record(Fact::Retain { id });
    }
}

/// Starts the consumer, which runs until the final drain.
pub(super) fn start_consumer(settings: Settings) {
    let consumer = sim::task::spawn(async move {
        let (consumer, mut rng) = (Consumer::new(&settings), sim::node::stream("consumer"));
        loop {
            if SHARED.with_borrow(|shared| shared.due.front().is_none_or(|due| *due > Instant::now())) {
                sleep(POLL).await;
                continue;
            }
            match consumer.take(rng.below(0..FAILS_ONE_IN) == 0).await {
                Ok(Taken::Dropped) => {}
                Ok(Taken::Handled | Taken::Nothing) => {
                    SHARED.with_borrow_mut(|shared| shared.due.pop_front());
                }
                Err(_) => sleep(PAUSE).await,
            }
        }
    });
    SHARED.with_borrow_mut(|shared| shared.consumer = Some(consumer));
}

/// Whether the consumer runs. Afterwards, the final drain could miss a newly confirmed message.
pub(super) fn is_consuming() -> bool {
    SHARED.with_borrow(|shared| shared.consumer.is_some())
}

/// Publishes a last message, and then takes all. While confirmed ones are missing, it waits with [`Patience`], since a
/// broker may still wait for an earlier consumer.
pub(super) async fn drain(caller: &Caller, settings: &Settings, id: Id) -> bool {
    if !caller.ask(id, &Ask::Publish, u32::MAX, sim::node::stream("drained")).await {
        return false;
    }
    if let Some(consumer) = SHARED.with_borrow_mut(|shared| shared.consumer.take()) {
        consumer.abort();
    }
    let (consumer, mut empty_for, mut noted) = (Consumer::new(settings), Duration::ZERO, None);
    let (mut patience, mut late, mut late_by) = (Patience::new(settings), 0, None);
    loop {
        let missing = patience.late_by().map(|_| SHARED.with_borrow(Shared::missing));
        let taken = consumer.take(false).await;
        if missing.is_some_and(|before| SHARED.with_borrow(Shared::missing) < before) {
            (late, late_by) = (late + 1, patience.late_by());
        }
        match taken {
            Ok(Taken::Handled | Taken::Dropped) => {
                empty_for = Duration::ZERO;
                continue;
            }
            Ok(Taken::Nothing) => {
                let (missing, is_rewound) =
                    SHARED.with_borrow(|shared| (shared.missing(), shared.is_rewound));
                let is_over = if is_rewound {
                    empty_for >= settings.converge
                } else {
                    missing > 0 && patience.is_spent(empty_for)
                };
                if missing == 0 || is_over {
                    patience.record(&format!("{} arrived", counted(late, "confirmed message")), late_by);
                    let queues = SHARED.with_borrow(|shared| Vec::from_iter(shared.queues.keys().cloned()));
                    queues.into_iter().for_each(|queue| record(Fact::Empty { queue }));
                    return true;
                }
                empty_for += PAUSE;
            }
            Err(trouble) if noted.as_ref() != Some(&trouble) => {
                record(Fact::Note { text: format!("the consumer still fails: {}", trouble.why()) });
                noted = Some(trouble);
            }
            Err(_) => {}
        }
        sleep(PAUSE).await;
    }
}

struct Consumer<'a> {
    settings: &'a Settings,
    pool: Pool,
}

enum Taken {
    Handled,
    /// The consumer failed before its work, and its connection is closed.
    Dropped,
    Nothing,
}

impl<'a> Consumer<'a> {
    fn new(settings: &'a Settings) -> Self {
        Self { settings, pool: Pool::new(settings, 0) }
    }

    /// Takes one message. If it `fails`, it drops one that is delivered for the first time.
    async fn take(&self, fails: bool) -> Result<Taken, Trouble> {
        let (settings, pool) = (self.settings, &self.pool);
        let endpoint = &settings.targets[pool.writer()];
        let taken = timeout(settings.timeout, async {
            let mut connection = pool.take(settings, endpoint).await?;
            let Some(delivery) = connection.fetch().await? else {
                pool.give_back(endpoint, connection);
                return Ok(Taken::Nothing);
            };
            let id = value::owner(&delivery.body, settings.value_bytes);
            let (redelivered, handled) = (delivery.is_redelivered, !fails || delivery.is_redelivered);
            record(Fact::Consume { id, queue: delivery.queue, redelivered, handled });
            if handled {
                SHARED.with_borrow_mut(|shared| shared.handled.insert(id));
            }
            if handled && settings.queue.retention != Retention::Limits {
                allow_removal_of(id);
            }
            if handled || settings.queue.acknowledges_on_receipt {
                connection.acknowledge(&delivery.receipt).await?;
            }
            if !handled {
                return Ok(Taken::Dropped);
            }
            pool.give_back(endpoint, connection);
            Ok(Taken::Handled)
        });
        let late = |_| Trouble::Unknown(Why::timeout(format!("no answer of {} in time", endpoint.node)));
        taken.await.map_err(late).flatten().inspect_err(|_| pool.avoid(pool.writer(), settings.targets.len()))
    }
}
