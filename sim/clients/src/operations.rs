//! The operations of clients, and how they are recorded.

use super::pool::Pool;
use super::restraint::{Restraint, SHED};
use super::settings::{self, Endpoint, Settings};
use super::{
    Protocol, Trouble, Why, adapter, generations, messages, mix, revisions, staying, transactions, value,
    watched,
};
use sim::history::{Digest, Fact, Id, Then};
use sim::node::record;
use sim::rng::Stream;
use sim::stack::{Client, Operation, Task};
use sim::time::{Instant, sleep, sleep_until, timeout};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// One of this many writes is a deletion, where the service has them.
const DELETES_ONE_IN: u32 = 5;
/// Reads before writes are numbered from here on, apart from the workload's operations.
const CHECKS_FROM: u32 = 1_000_000_000;

/// How far the clients of a store are with its keys, if they take them in turn.
#[derive(Default)]
struct Turn {
    /// The number of reads so far.
    reads: u64,
    /// The key that was just read, and may be written.
    checked: Option<String>,
}

/// Keys that were written, and are read after a fault before they are written again. A write would hide that the last one was lost.
#[derive(Default)]
struct Written {
    /// By a key's name: its last writer, and how many faults had ended when that write began.
    keys: BTreeMap<String, (u32, u64)>,
    checks: u32,
}

thread_local! {
    /// By store. Each world has its own thread.
    static TURNS: RefCell<BTreeMap<String, Turn>> = const { RefCell::new(BTreeMap::new()) };
    static WRITTEN: RefCell<Written> = RefCell::default();
}

/// Runs one client: each operation reads or writes a random key, publishes a message or is a transaction, at its time, on a
/// connection of the pool.
pub fn client(client: Client) -> Task {
    client_with(client, None)
}

/// The same with a sender of poison, which the first client runs.
pub fn client_with(client: Client, poison: Option<Task>) -> Task {
    Box::pin(async move {
        // Clients spread over the stores.
        let mut all = Settings::all(&client.deployment);
        if all.is_empty() {
            return;
        }
        let settings = all.swap_remove(client.index as usize % all.len());
        if settings.is_trial {
            if client.index == 0 {
                adapter::run_trial(&settings).await;
                #[cfg(not(live))]
                sim::control::end_load();
            }
            return;
        }
        let _poisoning = poison.filter(|_| client.index == 0).map(sim::task::spawn);
        let mut operations = client.operations;
        let last_ns = operations.last().map_or(0, |last| last.at_ns);
        let end = Instant::from_nanos(client.deployment.plan().map_or(last_ns, |plan| plan.duration_ns));
        if settings.is_mixed() || settings.protocol.about().needs_preparation {
            // The requests that were due meanwhile would all come at once. But a run without any would show nothing.
            if mix::prepare(&settings, end).await {
                operations.retain(|operation| operation.at_ns >= Instant::now().as_nanos());
                adapter::begin(&settings, client.index);
            }
        }
        if let Some(begin) = settings.protocol.about().begin.filter(|_| client.index == 0 && settings.rereads)
        {
            begin(&settings);
        }
        if client.index == 0 && settings.protocol.is_broker() {
            messages::start_consumer(settings.clone());
        }
        let caller = Arc::new(Caller::new(settings, client.index));
        let mut under_way = Vec::new();
        for operation in operations {
            if adapter::is_broken() {
                return;
            }
            sleep_until(Instant::from_nanos(operation.at_ns)).await;
            if super::rollouts::has_load_ended() {
                break;
            }
            let caller = caller.clone();
            under_way.push(sim::task::spawn(async move { caller.make(operation).await }));
            under_way.retain(|task| !task.is_finished());
        }
        // It waits as for a further request, so that the run until then is the same with and without one.
        if !super::rollouts::has_load_ended() {
            sleep_until(end).await;
        }
        for task in under_way {
            let _ = task.await;
        }
    })
}

/// The client that writes after the faults.
pub(super) const LAST_CLIENT: u32 = u32::MAX;

/// A client's request.
pub(super) enum Ask {
    Read { key: String },
    Write { key: String, value: String },
    Publish,
    Transact(transactions::Script),
    Step(adapter::Step),
}

fn record_confirmed(settings: &Settings, key: &str, id: Id) {
    watched::confirm(&settings.store, key, id);
    record(Fact::Written { id });
    record(Fact::Acknowledge { id });
}

impl Ask {
    fn words(&self) -> String {
        match self {
            Self::Read { key } => format!("get {key}"),
            Self::Write { key, .. } => format!("write {key}"),
            Self::Publish => "publish".to_owned(),
            Self::Transact(_) => "transaction".to_owned(),
            Self::Step(step) => if step.is_read() { "read" } else { "change" }.to_owned(),
        }
    }
}

/// What may be silent if `endpoint` gives no answer.
fn way_to(endpoint: &Endpoint, settings: &Settings) -> String {
    let through = if settings.protocol == Protocol::Adapter { " through the adapter" } else { "" };
    format!("{}{through}", endpoint.node)
}

/// A client with its connections.
pub(super) struct Caller {
    settings: Settings,
    pool: Pool,
}

impl Caller {
    pub(super) fn new(settings: Settings, client: u32) -> Self {
        let pool = Pool::new(&settings, client);
        Self { settings, pool }
    }

    async fn make(&self, operation: Operation) {
        let mut rng = operation.chance();
        if let Some(further) = mix::pick(&self.settings, &mut rng) {
            return mix::make(operation.id, further, &self.settings, &self.pool, rng).await;
        }
        if let Some(ask) = self.without_key(&mut rng) {
            self.ask(operation.id, &ask, self.settings.restraint.retries, rng).await;
            return;
        }
        if self.settings.is_in_turn {
            return self.take_turn(operation.id, rng).await;
        }
        let slot = rng.below(0..self.settings.keys);
        let key = generations::to_read(&self.settings, slot);
        let Settings { reads_percent, restraint: Restraint { retries, .. }, .. } = self.settings;
        let id = operation.id;
        if rng.below(0..100) < reads_percent || self.is_watched(&key) {
            self.ask(id, &Ask::Read { key }, retries, rng).await;
            return;
        }
        let key = generations::to_write(&self.settings, slot);
        let (name, faults) = (self.settings.name(&key), sim::fault::ended());
        if let Some(check) = self.check_of(&name, id.client(), faults)
            && !self.ask(check, &Ask::Read { key: key.clone() }, retries, operation.chance()).await
        {
            return;
        }
        if self.is_watched(&key) {
            return;
        }
        if self.write(id, key, retries, rng).await {
            WRITTEN.with_borrow_mut(|written| written.keys.insert(name, (id.client(), faults)));
        }
    }

    /// The next request, if clients don't read and write keys.
    fn without_key(&self, rng: &mut Stream) -> Option<Ask> {
        if self.settings.protocol.is_broker() {
            return Some(Ask::Publish);
        }
        if self.settings.protocol == Protocol::Adapter {
            return adapter::draw(&self.settings, rng);
        }
        self.settings.levels.as_ref().map(|_| Ask::Transact(transactions::Script::draw(&self.settings, rng)))
    }

    fn is_watched(&self, key: &str) -> bool {
        watched::is_watched(&self.settings.store, key)
    }

    /// The id for a read of the key `name` before `client` writes it, if a fault has ended since its last write.
    fn check_of(&self, name: &str, client: u32, faults: u64) -> Option<Id> {
        WRITTEN.with_borrow_mut(|written| {
            let (writer, _) = written
                .keys
                .get(name)
                .filter(|(_, then)| *then < faults && self.settings.reads_percent > 0)?;
            // Only the writer's session must find the write. But with several targets, this client may talk to a node that the
            // writer never used. Then it reads in its own session, and sees fewer losses.
            let session = if self.settings.targets.len() == 1 { *writer } else { client };
            written.checks += 1;
            Some(Id::new(session, CHECKS_FROM + written.checks))
        })
    }

    /// Writes the key that was just read, or else reads the next one.
    async fn take_turn(&self, id: Id, rng: Stream) {
        let Settings { store, keys, restraint: Restraint { retries, .. }, .. } = &self.settings;
        let next = TURNS.with_borrow_mut(|turns| {
            let turn = turns.entry(store.clone()).or_default();
            turn.checked.take().ok_or_else(|| {
                turn.reads += 1;
                settings::key(turn.reads % keys)
            })
        });
        match next {
            Ok(key) => drop(self.write(id, key, *retries, rng).await),
            Err(key) => {
                if self.ask(id, &Ask::Read { key: key.clone() }, *retries, rng).await
                    && !self.is_watched(&key)
                {
                    TURNS
                        .with_borrow_mut(|turns| turns.entry(store.clone()).or_default().checked = Some(key));
                }
            }
        }
    }

    /// Whether the value of operation `id` was written.
    pub(super) async fn write(&self, id: Id, key: String, retries: u32, rng: Stream) -> bool {
        let value = value::of(id, self.settings.value_bytes);
        self.ask(id, &Ask::Write { key, value }, retries, rng).await
    }

    /// Retries until there is an answer, and records the outcome.
    pub(super) async fn ask(&self, id: Id, ask: &Ask, retries: u32, mut rng: Stream) -> bool {
        let restraint = self.settings.restraint;
        restraint.earn();
        let (mut noted, mut last) = (String::new(), None);
        // Whether the operation may still take effect, and whether that was recorded.
        let (mut in_doubt, mut is_recorded) = (false, false);
        for attempt in 1..=retries.saturating_add(1) {
            record(Fact::Submit { id, attempt });
            let was_writable = adapter::is_writable();
            let answer = self.attempt(id, ask, &mut is_recorded, &mut rng).await;
            // Record why the run doesn't end.
            if let Err(trouble) = &answer
                && id.client() == LAST_CLIENT
                && noted != trouble.why()
            {
                trouble.why().clone_into(&mut noted);
                record(Fact::Note { text: format!("writes still fail: {}", noted.trim()) });
            }
            last = answer.clone().err();
            match answer {
                Ok(output) => {
                    record(Fact::Receive { id, output });
                    return true;
                }
                // A follower may refuse with any status.
                Err(Trouble::Refused { .. })
                    if attempt <= retries
                        && (id.client() == LAST_CLIENT
                            || (attempt as usize) < self.settings.targets.len())
                        && staying::serves_only_leader(&self.settings) => {}
                Err(trouble @ Trouble::Refused { status, .. }) if !in_doubt => {
                    record(trouble.fact(id, Then::Refuse));
                    record(Fact::Refuse { id, status });
                    return false;
                }
                Err(Trouble::Unknown(_)) => {
                    in_doubt |= !matches!(ask, Ask::Read { .. });
                    // A retry that may take effect again is recorded again.
                    is_recorded = false;
                }
                // A retry would hide that the failed write has had its effect.
                Err(Trouble::Unavailable(_))
                    if was_writable && attempt == 1 && is_recorded && id.client() != LAST_CLIENT =>
                {
                    if self.shows(ask, &mut rng).await {
                        break;
                    }
                }
                Err(Trouble::Unavailable(_) | Trouble::Refused { .. }) => {}
            }
            if attempt > retries || id.client() != LAST_CLIENT && !restraint.pay() {
                break;
            }
            sleep(restraint.pause(attempt, &mut rng)).await;
        }
        if let Some(trouble) = last {
            record(trouble.fact(id, Then::GiveUp));
        }
        // Only an adapter promises that for each `failed`.
        if is_recorded && !in_doubt && self.settings.protocol == Protocol::Adapter {
            record(Fact::NotWritten { id });
        }
        record(Fact::GiveUp { id });
        false
    }

    /// Whether a read finds the value that `ask` writes.
    async fn shows(&self, ask: &Ask, rng: &mut Stream) -> bool {
        let Ask::Write { key, value } = ask else { return false };
        let found = self.attempt(mix::next_id(), &Ask::Read { key: key.clone() }, &mut false, rng).await;
        found == Ok(value::digest(value, self.settings.value_bytes))
    }

    /// Sends one request to one node.
    async fn attempt(
        &self,
        id: Id,
        ask: &Ask,
        is_recorded: &mut bool,
        rng: &mut Stream,
    ) -> Result<Digest, Trouble> {
        let settings = &self.settings;
        let _admitted =
            settings.restraint.admit().ok_or_else(|| Trouble::Unavailable(Why::status(503, SHED)))?;
        let anywhere = matches!(ask, Ask::Read { .. }) && settings.read_anywhere;
        let count = settings.targets.len();
        let index = if anywhere {
            usize::try_from(rng.below(0..count as u64)).unwrap_or_default()
        } else if settings.is_in_turn && !settings.protocol.about().has_one_writer {
            // As with a name that has several addresses. A client that stays with one instance wouldn't miss the others.
            id.operation() as usize % count
        } else {
            self.pool.writer()
        };
        let deadline = Instant::now() + settings.timeout;
        // The clients of stores with revisions record their requests themselves.
        let is_recording = count > 1 && (settings.protocol.is_broker() || !settings.rereads);
        if is_recording {
            record(revisions::invocation(id, &settings.targets[index], ask.words()));
        }
        let answer = self.exchange(id, ask, &settings.targets[index], deadline, is_recorded).await;
        let answer = if is_recording { revisions::noting(id, answer) } else { answer };
        match (&answer, ask) {
            (Ok(_), Ask::Write { key, .. }) => staying::confirm(settings, &settings.targets[index].node, key),
            (Ok(_), Ask::Step(step)) if !adapter::has_keys(settings) && !step.is_read() => {
                staying::confirm(settings, &settings.targets[index].node, "");
            }
            (Err(Trouble::Refused { .. }), _) if !staying::serves_only_leader(settings) => {}
            (Err(_), _) if !anywhere => self.pool.avoid(index, count),
            _ => {}
        }
        answer
    }

    async fn exchange(
        &self,
        id: Id,
        ask: &Ask,
        endpoint: &Endpoint,
        deadline: Instant,
        is_recorded: &mut bool,
    ) -> Result<Digest, Trouble> {
        let settings = &self.settings;
        let left = || Duration::from_nanos(deadline.as_nanos().saturating_sub(Instant::now().as_nanos()));
        let way = || way_to(endpoint, settings);
        let late = || Trouble::Unavailable(Why::timeout(format!("no connection to {} in time", way())));
        let _room = timeout(left(), self.pool.room()).await.map_err(|_| late())?;
        let mut connection =
            timeout(left(), self.pool.take(settings, endpoint)).await.map_err(|_| late())??;
        let unanswered = |_| Trouble::Unknown(Why::timeout(format!("no answer of {} in time", way())));
        let output = match ask {
            Ask::Publish => timeout(left(), messages::publish(&mut connection, settings, id))
                .await
                .map_err(unanswered)??,
            Ask::Transact(script) => {
                timeout(left(), script.run(&mut connection, settings, id)).await.map_err(unanswered)??
            }
            Ask::Step(step) => {
                timeout(left(), connection.step(step, mix::next_id)).await.map_err(unanswered)??;
                id.digest()
            }
            Ask::Write { key, .. } | Ask::Read { key } if !connection.keeps_data() => {
                timeout(left(), connection.get(key, false)).await.map_err(unanswered)??;
                Digest::of(b"")
            }
            Ask::Write { key, .. }
                if connection.can_delete() && id.operation() % DELETES_ONE_IN == DELETES_ONE_IN - 1 =>
            {
                if !std::mem::replace(is_recorded, true) {
                    record(Fact::Delete { id, key: settings.name(key), over: vec![Digest::ANY] });
                }
                watched::send(&settings.store, key, id, None);
                timeout(left(), connection.delete(key)).await.map_err(unanswered)??;
                record_confirmed(settings, key, id);
                Digest::of(b"")
            }
            Ask::Write { key, value } => {
                let output = value::digest(value, settings.value_bytes);
                if !std::mem::replace(is_recorded, true) {
                    let (key, over) = (settings.name(key), vec![Digest::ANY]);
                    record(Fact::Write { id, key, value: output, over });
                }
                watched::send(&settings.store, key, id, Some(output));
                let answer = timeout(left(), connection.set(key, value)).await.map_err(unanswered)?;
                ((), connection) = self.pool.after(answer, settings, endpoint, connection)?;
                connection.record_redirection(id);
                record_confirmed(settings, key, id);
                output
            }
            Ask::Read { key } => {
                // Several HTTP servers may be separate stores.
                let is_one = settings.targets.len() == 1 || settings.protocol.about().is_one_store;
                let session = !settings.read_anywhere && is_one && connection.is_in_session(id);
                record(Fact::Read { id, key: settings.name(key), session });
                let expected = watched::expected(&settings.store, key);
                let get = connection.get(key, settings.read_anywhere);
                let answer = timeout(left(), get).await.map_err(unanswered)?;
                let found;
                (found, connection) = self.pool.after(answer, settings, endpoint, connection)?;
                connection.record_redirection(id);
                let values = Vec::from_iter(found.iter().map(|it| value::digest(it, settings.value_bytes)));
                found.iter().for_each(|text| value::record_if_foreign(text, settings.value_bytes));
                let output = values.first().copied().unwrap_or(Digest::of(b""));
                watched::find(settings, key, expected, values.first().copied());
                record(Fact::Found { id, values });
                output
            }
        };
        self.pool.give_back(endpoint, connection);
        Ok(output)
    }
}
