//! The workload of isolation levels: transactions that append to lists and read them, in SQL.

use super::About;
use super::operations::{Ask, Caller, LAST_CLIENT};
use super::reread::Reading;
use super::settings::{Endpoint, Levels, Settings};
use super::settings::{ISOLATION, MUST_KEEP};
use super::wire::strange;
use super::{Connection, Trouble, lacks};
use sim::history::{Digest, Fact, Id, ListStep};
use sim::node::record;
use sim::rng::Stream;
use sim::time::sleep;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

const TABLE: &str = "hogwash_lists";
const STEPS: Range<u64> = 2..5;
/// The pause after each step, so that transactions overlap.
const PAUSE: Range<Duration> = Duration::ZERO..Duration::from_millis(30);
/// Each key is used this much less than the one before, so that a few are contended.
const COLDER: f64 = 0.7;
/// One of this many transactions is rolled back, so that dirty reads show.
const ROLLS_BACK_ONE_IN: u64 = 10;
/// A key moves on to a new list after this many appends, which keeps reads short.
const ELEMENTS_MOST: u64 = 32;

/// A connection that takes SQL.
pub(super) trait Sql {
    /// The words between an insertion and the change that it makes if the row exists.
    const ON_CONFLICT: &str;

    /// The statements that begin a transaction at `level`.
    fn begin(level: &str) -> Vec<String>;

    /// The value that `statement` gives, if any.
    async fn run(&mut self, statement: &str) -> Result<Option<String>, Rejection>;
}

/// Why a statement failed.
pub(super) enum Rejection {
    /// The database keeps its isolation level by aborting this transaction.
    Conflict,
    NoTable,
    Other(Trouble),
}

impl From<Trouble> for Rejection {
    fn from(trouble: Trouble) -> Self {
        Self::Other(trouble)
    }
}

/// What the clients of a world share.
#[derive(Default)]
struct Shared {
    has_table: bool,
    /// The last element of each list.
    lists: BTreeMap<u64, u64>,
    /// The list that each key stands for now, if it has moved on.
    moved: BTreeMap<u64, u64>,
}

thread_local! {
    /// Each world has its own thread.
    static SHARED: RefCell<Shared> = RefCell::default();
}

/// A transaction without its elements, which differ in each attempt.
pub(super) struct Script {
    steps: Vec<Step>,
    rolls_back: bool,
}

struct Step {
    list: u64,
    is_read: bool,
    pause: Duration,
}

impl Script {
    pub(super) fn draw(settings: &Settings, rng: &mut Stream) -> Self {
        let count = rng.below(STEPS);
        let step = |_| {
            let key = (1..settings.keys).take_while(|_| rng.chance(COLDER)).last().unwrap_or(0);
            let is_read = rng.below(0..100) < settings.reads_percent;
            Step { list: list_of(key, settings.keys), is_read, pause: rng.duration(PAUSE) }
        };
        let mut steps: Vec<Step> = (0..count).map(step).collect();
        // Rows are locked in one order. PostgreSQL needs a second to notice a deadlock, and all clients would wait for that.
        let mut locked: Vec<u64> = steps.iter().filter(|step| !step.is_read).map(|step| step.list).collect();
        locked.sort_unstable();
        steps.iter_mut().filter(|step| !step.is_read).zip(locked).for_each(|(step, list)| step.list = list);
        Self { steps, rolls_back: rng.below(0..ROLLS_BACK_ONE_IN) == 0 }
    }

    /// One attempt. A conflict is an answer, like a commit.
    pub(super) async fn run(
        &self,
        connection: &mut Connection,
        settings: &Settings,
        id: Id,
    ) -> Result<Digest, Trouble> {
        match (connection, &settings.levels) {
            (Connection::Postgres(sql), Some(levels)) => self.attempt(sql, levels, id).await?,
            (Connection::Mysql(sql), Some(levels)) => self.attempt(sql, levels, id).await?,
            (Connection::Adapter(adapter), _) => {
                adapter.transact(id, self.steps.iter().map(Step::with_element).collect()).await?;
            }
            _ => return Err(lacks("transactions")),
        }
        Ok(id.digest())
    }

    async fn attempt(&self, sql: &mut impl Sql, levels: &Levels, id: Id) -> Result<(), Trouble> {
        let created = create_table(sql).await;
        let mut steps: Vec<ListStep> = self.steps.iter().map(Step::with_element).collect();
        record(Fact::Transact { id, level: levels.must_keep, steps: steps.clone() });
        let mut open = Open { id, may_commit: false, failed: true };
        let mut done = self.work(sql, &levels.asked, &mut steps).await;
        if done.is_ok() && !self.rolls_back {
            open.may_commit = true;
            done = sql.run("commit").await.map(drop);
        }
        match done {
            Ok(()) if open.may_commit => record(Fact::Commit { id, steps }),
            Ok(()) | Err(Rejection::Conflict) => {
                // Without an answer to this, the connection is closed, which rolls back too.
                open.may_commit = false;
                if let Err(Rejection::Other(trouble)) = sql.run("rollback").await {
                    return Err(trouble);
                }
                open.failed = id.client() == LAST_CLIENT;
                if open.failed {
                    return Err(Trouble::unavailable("the last read of a list conflicts with a transaction"));
                }
            }
            Err(Rejection::NoTable) => {
                SHARED.with_borrow_mut(|shared| shared.has_table = false);
                return created.and(Err(Trouble::unavailable(format!("the table `{TABLE}` is gone"))));
            }
            Err(Rejection::Other(trouble)) => return Err(trouble),
        }
        Ok(())
    }

    /// Begins the transaction and does its steps.
    async fn work<S: Sql>(&self, sql: &mut S, level: &str, steps: &mut [ListStep]) -> Result<(), Rejection> {
        for statement in S::begin(level) {
            sql.run(&statement).await?;
        }
        for (step, Step { pause, .. }) in steps.iter_mut().zip(&self.steps) {
            match step {
                ListStep::Append { key, element } => {
                    let change = format!("{} v = concat({TABLE}.v, ',{element}')", S::ON_CONFLICT);
                    sql.run(&format!("insert into {TABLE} values ({key}, '{element}') {change}")).await?;
                }
                ListStep::Read { key, found } => {
                    let text =
                        sql.run(&format!("select v from {TABLE} where k = {key}")).await?.unwrap_or_default();
                    let elements = text.split_terminator(',').map(str::parse).collect::<Result<_, _>>();
                    *found = Some(elements.map_err(|_| Trouble::unknown(strange("list of numbers", &text)))?);
                }
            }
            sleep(*pause).await;
        }
        Ok(())
    }
}

/// Makes the table, unless it is known to exist. If two clients do so at the same time, one gets an error, so an error only counts
/// if the table is missing afterwards.
async fn create_table(sql: &mut impl Sql) -> Result<(), Trouble> {
    if SHARED.with_borrow(|shared| shared.has_table) {
        return Ok(());
    }
    let create = format!("create table if not exists {TABLE} (k bigint primary key, v text not null)");
    match sql.run(&create).await {
        Ok(_) => SHARED.with_borrow_mut(|shared| shared.has_table = true),
        Err(Rejection::Other(trouble)) => return Err(trouble),
        Err(Rejection::Conflict | Rejection::NoTable) => {}
    }
    Ok(())
}

impl Step {
    fn with_element(&self) -> ListStep {
        if self.is_read {
            return ListStep::Read { key: self.list, found: None };
        }
        let next =
            |shared: &mut Shared| *shared.lists.entry(self.list).and_modify(|last| *last += 1).or_insert(1);
        ListStep::Append { key: self.list, element: SHARED.with_borrow_mut(next) }
    }
}

/// The list that `key` of `keys` stands for now.
fn list_of(key: u64, keys: u64) -> u64 {
    SHARED.with_borrow_mut(|shared| {
        let list = shared.moved.entry(key).or_insert(key);
        if shared.lists.get(list).is_some_and(|last| *last >= ELEMENTS_MOST) {
            *list += keys;
        }
        *list
    })
}

/// A transaction that has begun. If it ends before its commit is sent, also by a timeout, it is aborted.
struct Open {
    id: Id,
    may_commit: bool,
    failed: bool,
}

impl Drop for Open {
    fn drop(&mut self) {
        if !self.may_commit {
            record(Fact::Abort { id: self.id, failed: self.failed });
        }
    }
}

/// The lists that transactions have appended to.
pub(super) fn lists() -> Vec<u64> {
    SHARED.with_borrow(|shared| shared.lists.keys().copied().collect())
}

/// Appends to each list and reads it, after the faults. That read can't be stale, so it shows every lost commit.
pub(super) async fn read_all(caller: &Caller) -> bool {
    let mut lists = lists();
    if lists.is_empty() {
        // It still shows whether the database takes writes.
        lists.push(0);
    }
    for (number, list) in (0..).zip(lists) {
        let steps = [false, true].map(|is_read| Step { list, is_read, pause: Duration::ZERO }).into();
        let last = Ask::Transact(Script { steps, rolls_back: false });
        if !caller.ask(Id::new(LAST_CLIENT, number), &last, u32::MAX, sim::node::stream("drained")).await {
            return false;
        }
    }
    true
}

/// The row of a database of SQL.
pub(super) const fn database(name: &'static str, port: u16) -> About {
    About {
        has_one_writer: true,
        settings: &[ISOLATION, MUST_KEEP],
        choices: |setting| match &*setting(ISOLATION) {
            "" | "none" => super::mix::of_keys(setting),
            _ => vec![super::mix::choice("workload.keys", &["40", "8", "3"])],
        },
        read_replicas: Some(|settings| match settings.levels {
            Some(_) => Box::pin(read_replicas(settings)),
            None => Box::pin(std::future::ready(Vec::new())),
        }),
        ..About::plain(name, port)
    }
}

/// Compares the lists of all targets, once each has the elements that [`read_all`] has appended.
async fn read_replicas(settings: &Settings) -> Vec<Reading> {
    let (mut readings, mut first) = (Vec::new(), None);
    for endpoint in &settings.targets {
        let compared = async {
            let lists = lists_of(settings, endpoint).await?;
            let (other, theirs) = first.get_or_insert_with(|| (&endpoint.node, lists.clone()));
            let difference = lists.iter().zip(&*theirs).find(|(own, theirs)| own != theirs);
            let detail = difference.map(|((list, own), (_, theirs))| {
                format!("list {list} is [{own}] on {}, and [{theirs}] on {other}", endpoint.node)
            });
            let name = "replicas have equal lists".to_owned();
            Ok(vec![Fact::Check { name, ok: detail.is_none(), detail: detail.unwrap_or_default() }])
        };
        readings.push(Reading::of(&endpoint.node, compared).await);
    }
    readings
}

/// Each list of one replica, up to its last element. A transaction that had no answer may still append to it.
async fn lists_of(settings: &Settings, endpoint: &Endpoint) -> Result<Vec<(u64, String)>, Trouble> {
    let (mut connection, mut lists) = (Connection::open(settings, endpoint).await?, Vec::new());
    for (list, last) in SHARED.with_borrow(|shared| shared.lists.clone()) {
        let statement = format!("select v from {TABLE} where k = {list}");
        let found = match &mut connection {
            Connection::Postgres(sql) => sql.run(&statement).await,
            Connection::Mysql(sql) => sql.run(&statement).await,
            _ => return Err(lacks("transactions")),
        };
        let text = match found {
            Ok(text) => text.unwrap_or_default(),
            Err(Rejection::Other(trouble)) => return Err(trouble),
            Err(Rejection::Conflict | Rejection::NoTable) => String::new(),
        };
        let elements = Vec::from_iter(text.split(','));
        let end = elements.iter().position(|element| element.parse() == Ok(last));
        let end =
            end.ok_or_else(|| Trouble::unavailable(format!("it lacks the last element of list {list}")))?;
        lists.push((list, elements[..=end].join(",")));
    }
    Ok(lists)
}
