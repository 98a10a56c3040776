//! The workload of brokers: all clients publish, one consumer lags behind them and sometimes fails, and a final drain takes the rest.

use super::operations::{Ask, Caller};
use super::pool::Pool;
use super::settings::Settings;
use super::{Connection, QUEUE, Trouble, Why, value};
use sim::history::{Digest, Fact, Id};
use sim::node::record;
use sim::task::JoinHandle;
use sim::time::{Instant, sleep, timeout};
use std::cell::RefCell;
use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

/// The consumer fails at one of this many first deliveries.
const FAILS_ONE_IN: u64 = 20;
/// How often it looks whether a message is due.
const POLL: Duration = Duration::from_millis(20);
/// Its pause after an error or an empty queue.
const PAUSE: Duration = Duration::from_millis(250);

/// What the clients of a world share.
#[derive(Default)]
struct Shared {
    /// When the consumer takes its next messages: one for each confirmation.
    due: VecDeque<Instant>,
    confirmed: BTreeSet<Id>,
    handled: BTreeSet<Id>,
    consumer: Option<JoinHandle<()>>,
}

thread_local! {
    /// Each world has its own thread.
    static SHARED: RefCell<Shared> = RefCell::default();
}

/// One attempt to publish the message of operation `id`.
pub(super) async fn publish(
    connection: &mut Connection,
    settings: &Settings,
    id: Id,
) -> Result<Digest, Trouble> {
    record(Fact::Publish { id, queue: QUEUE.to_owned() });
    connection.publish(&value::of(id, settings.value_bytes)).await?;
    record(Fact::Confirm { id });
    SHARED.with_borrow_mut(|shared| {
        shared.confirmed.insert(id);
        shared.due.push_back(Instant::now() + settings.queue.lag);
    });
    Ok(id.digest())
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

/// Publishes a last message, and then takes all. While confirmed ones are missing, the queue must stay empty for
/// `workload.converge`, since a broker may still wait for an earlier consumer.
pub(super) async fn drain(caller: &Caller, settings: &Settings, id: Id) -> bool {
    if !caller.ask(id, &Ask::Publish, u32::MAX, sim::node::stream("drained")).await {
        return false;
    }
    if let Some(consumer) = SHARED.with_borrow_mut(|shared| shared.consumer.take()) {
        consumer.abort();
    }
    let (consumer, mut empty_for, mut noted) = (Consumer::new(settings), Duration::ZERO, None);
    loop {
        match consumer.take(false).await {
            Ok(Taken::Handled | Taken::Dropped) => {
                empty_for = Duration::ZERO;
                continue;
            }
            Ok(Taken::Nothing) => {
                let is_complete = SHARED.with_borrow(|shared| shared.confirmed.is_subset(&shared.handled));
                if is_complete || empty_for >= settings.converge {
                    record(Fact::Empty { queue: QUEUE.to_owned() });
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
            // A damaged message gets an id that nobody has published.
            let id =
                value::id(&delivery.body, settings.value_bytes).unwrap_or_else(|| Id::of_key(&delivery.body));
            let (redelivered, handled) = (delivery.is_redelivered, !fails || delivery.is_redelivered);
            record(Fact::Consume { id, queue: QUEUE.to_owned(), redelivered, handled });
            if handled {
                SHARED.with_borrow_mut(|shared| shared.handled.insert(id));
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
