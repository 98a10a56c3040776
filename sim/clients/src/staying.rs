//! Clients that stay with one node each during faults, however it answers.
//!
//! Users leave a node at its first timeout, so they would miss a deposed leader that still answers. These clients aren't users:
//! their answers are judged, and their failures are no outage. Each writes only its own keys, so it hides no lost write.

use super::leader::{Replica, Standing};
use super::operations::Ask;
use super::pool::Pool;
use super::settings::{self, Endpoint, Settings};
use super::{Connection, Protocol, adapter, generations, value, watched};
use futures_util::future::join;
use sim::description::FAILOVER;
use sim::fault::{self, Cause, Fault, Inject, Member};
use sim::history::{Digest, Fact, Id};
use sim::node::record;
use sim::plan::Plan;
use sim::stack::{CLUSTER, Deployment};
use sim::time::{Instant, sleep, timeout};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

/// The client that stays with the plan's first node; the others follow. The laws know this number.
const FIRST_CLIENT: u32 = 1_000_000;
/// The time between two requests to a node that fails, and to one that works.
const SOON: Duration = Duration::from_millis(400);
const SELDOM: Duration = Duration::from_secs(2);
/// Reads go on for this time after a fault, since a node that returns may answer before it has caught up.
const AFTER_NS: u64 = 1_500_000_000;

/// What the clients of the main store know of its nodes.
#[derive(Default)]
struct Known {
    /// By node, when it last confirmed a write, and of which key.
    confirmed: BTreeMap<String, (Instant, String)>,
    /// The nodes that confirmed a write before the first fault.
    writers: BTreeSet<String>,
    /// The indexes of the faults that wait for no call or mark, and of those during which these clients ask.
    timed: BTreeSet<u32>,
    asked: BTreeSet<u32>,
    /// The keys of the clients that stay.
    keys: BTreeSet<String>,
    requests: u32,
}

thread_local! {
    /// Each world has its own thread.
    static KNOWN: RefCell<Known> = RefCell::default();
}

/// `node` has confirmed a write of `key`.
pub(super) fn confirm(settings: &Settings, node: &str, key: &str) {
    if !settings.is_spread {
        return;
    }
    KNOWN.with_borrow_mut(|known| {
        let (now, begun) = (Instant::now(), fault::begun());
        let last = known.confirmed.get(node);
        let takes_turns = last.is_some_and(|(last, _)| known.confirmed.values().any(|(at, _)| at > last));
        known.confirmed.insert(node.to_owned(), (now, key.to_owned()));
        if begun.is_empty() {
            known.writers.insert(node.to_owned());
        } else if takes_turns
            && fault::ended() == 0
            && !begun.iter().any(|(index, _)| known.timed.contains(index))
        {
            // A fault has begun, but one failover doesn't give the lead back.
            known.writers.extend(known.confirmed.keys().cloned());
        }
    });
}

/// Whether only a leader serves, as far as the time without faults has shown.
pub(super) fn serves_only_leader(settings: &Settings) -> bool {
    settings.may_have_leader && KNOWN.with_borrow(|known| known.writers.len() <= 1)
}

/// The first keys of those of these clients that have written.
pub(super) fn keys(settings: &Settings) -> BTreeSet<String> {
    if settings.is_spread { KNOWN.with_borrow(|known| known.keys.clone()) } else { BTreeSet::new() }
}

/// Runs `users`, and beside them a client for each target during the faults of `plan`.
pub async fn stay(deployment: &Deployment, plan: &Plan, users: impl Future<Output = ()>) {
    let main = Settings::all(deployment).into_iter().find(|settings| settings.is_spread);
    // The steps of a rollout cut nobody off, and its operator ends the load before the plan's time.
    let is_rollout = !plan.faults.is_empty() && plan.faults.iter().all(|it| fault::turns::of(it).is_some());
    let main = main.filter(|_| deployment.setting(settings::STAY) == "true" && !is_rollout);
    KNOWN.with_borrow_mut(|known| {
        known.timed =
            (0..).zip(&plan.faults).filter(|(_, fault)| !is_counted(fault)).map(|(index, _)| index).collect();
        known.asked = main.iter().flat_map(|settings| asked(plan, settings)).collect();
    });
    let Some(settings) = main else { return users.await };
    let staying = async {
        if !settings.protocol.about().has_sessions && window(0, plan.duration_ns).await.is_none() {
            return;
        }
        let start = |(number, node): (u32, &sim::plan::NodePlan)| {
            let key = |key| deployment.program(&node.role, key).unwrap_or_default();
            let client = Arc::new(Staying {
                number,
                is_peer: !key(CLUSTER).is_empty() && ["", "auto", "election"].contains(&key(FAILOVER)),
                slot: settings.keys + u64::from(number - FIRST_CLIENT),
                endpoint: settings.targets.iter().find(|target| target.node == node.name)?.clone(),
                pool: Pool::new(&settings, number),
                settings: settings.clone(),
            });
            Some(sim::task::spawn(client.run(plan.duration_ns)))
        };
        for client in Vec::from_iter((FIRST_CLIENT..).zip(&plan.nodes).filter_map(start)) {
            let _ = client.await;
        }
    };
    join(users, staying).await;
}

/// The times of the faults so far during which these clients ask. They know of no later one.
fn windows() -> Vec<Range<u64>> {
    let is_asked = |index: &u32| KNOWN.with_borrow(|known| known.asked.contains(index));
    fault::begun().into_iter().filter(|(index, _)| is_asked(index)).map(|(_, times)| times).collect()
}

/// Waits for the one of [`windows`] with this `index`, but not beyond `until_ns`.
async fn window(index: usize, until_ns: u64) -> Option<Range<u64>> {
    let begins = async {
        loop {
            match windows().get(index) {
                Some(window) => return window.clone(),
                None => fault::more_than(fault::begun().len()).await,
            }
        }
    };
    timeout(Duration::from_nanos(until_ns.saturating_sub(Instant::now().as_nanos())), begins).await.ok()
}

/// Whether `fault` waits for a call or a mark. Further requests would change which one that is.
fn is_counted(fault: &Fault) -> bool {
    fault
        .after
        .iter()
        .flat_map(|after| after.event.parts())
        .any(|part| matches!(part, Cause::Call(_) | Cause::Mark(_)))
}

/// The faults that cut the targets off from each other. If reads must be linearizable, or each write is kept, also those that take
/// one down or pause it: a write that meets a leader without its quorum is the likeliest to reach only some replicas.
fn asked(plan: &Plan, settings: &Settings) -> Vec<u32> {
    let targets = &settings.targets;
    let is_target = |name: &str| {
        let is_meant = |node: &&sim::plan::NodePlan| {
            node.name == name || Member::of(name).is_some_and(|member| member.has(&node.role))
        };
        name == sim::fault::WHERE_IT_HAPPENED
            || plan
                .nodes
                .iter()
                .filter(is_meant)
                .any(|node| targets.iter().any(|target| target.node == node.name))
    };
    let is_strict = settings.writes_per_key > 0
        || settings.is_mixed()
        || plan.expect.get("linearizable").is_some_and(|verdict| verdict == "held" || verdict == "violated");
    let matters = |fault: &Fault| match (&fault.inject, fault.inject.links()) {
        (Inject::Cut(_) | Inject::Flap(_) | Inject::Clog(_), Some((from, to))) => {
            [from, to].iter().all(|side| side.iter().any(|name| is_target(name)))
        }
        (inject, _) => {
            let is_away = inject.kind().takes_down || matches!(inject, Inject::Pause(_));
            is_strict && is_away && inject.targets().into_iter().any(is_target)
        }
    };
    (0..)
        .zip(&plan.faults)
        .filter(|(_, fault)| !is_counted(fault) && matters(fault))
        .map(|(index, _)| index)
        .collect()
}

struct Staying {
    number: u32,
    /// The [slot](generations) of its keys.
    slot: u64,
    endpoint: Endpoint,
    /// Whether its node is in a cluster that needs no operator or manager to let it take writes.
    is_peer: bool,
    settings: Settings,
    pool: Pool,
}

impl Staying {
    async fn run(self: Arc<Self>, duration_ns: u64) {
        let now_ns = || Instant::now().as_nanos();
        let mut is_reading = false;
        // A session can't be opened without a quorum, so it must exist before the first fault.
        while self.settings.protocol.about().has_sessions && !is_reading {
            let next_ns = (Instant::now() + SOON).as_nanos().min(duration_ns);
            if window(0, next_ns).await.is_some() || now_ns() >= duration_ns {
                break;
            }
            is_reading = self.read(self.key()).await;
        }
        for index in 0.. {
            let Some(own) = window(index, duration_ns).await else { return };
            while now_ns() < (own.end + AFTER_NS).min(duration_ns) {
                let (begun, known) = (Instant::now(), windows());
                let is_on = known.iter().any(|window| window.contains(&begun.as_nanos()));
                let has_failed = is_on && self.may_write(is_reading) && !self.write_while_reading().await;
                is_reading = self.read(self.newest()).await;
                let works = is_reading && !has_failed;
                let next_ns = (begun + if works { SELDOM } else { SOON }).as_nanos().min(duration_ns);
                // A request to the others at each fault's end would always start the catch-up, and hide the bugs of a quiet one.
                let ends = known
                    .iter()
                    .map(|window| window.end + 1)
                    .filter(|end_ns| !works && *end_ns > begun.as_nanos());
                window(known.len(), ends.fold(next_ns, u64::min)).await;
            }
        }
    }

    fn key(&self) -> String {
        generations::to_read(&self.settings, self.slot)
    }

    /// A replica of MySQL may answer without saying that it is one, so only a peer is asked, or a node that users have written to.
    fn may_ask(&self) -> bool {
        self.settings.protocol != Protocol::Mysql
            || self.is_peer
            || KNOWN.with_borrow(|known| known.confirmed.contains_key(&self.endpoint.node))
    }

    /// Where only one node takes writes, the others refuse reads too.
    fn may_write(&self, is_reading: bool) -> bool {
        let Settings { protocol, store, reads_percent, .. } = &self.settings;
        (is_reading || !protocol.about().has_one_writer)
            && *reads_percent < 100
            && !watched::is_watched(store, &self.key())
    }

    /// The key that another node has confirmed last, which a stale node is likeliest to lack.
    fn newest(&self) -> String {
        KNOWN.with_borrow(|known| {
            let others = known.confirmed.iter().filter(|(node, _)| **node != self.endpoint.node);
            others.map(|(_, last)| last).max().map_or_else(|| self.key(), |(_, key)| key.clone())
        })
    }

    fn next_id(&self) -> Id {
        KNOWN.with_borrow_mut(|known| {
            known.requests += 1;
            Id::new(self.number, known.requests)
        })
    }

    /// Whether a write was confirmed. A deposed leader lets it wait, and may answer reads meanwhile.
    async fn write_while_reading(self: &Arc<Self>) -> bool {
        let (this, begun) = (self.clone(), Instant::now());
        let reading = sim::task::spawn(async move {
            loop {
                sleep(SOON).await;
                this.read(this.newest()).await;
            }
        });
        let is_written = timeout(self.settings.timeout, self.write()).await.is_ok_and(|done| done.is_some());
        reading.abort();
        if is_written && begun.elapsed() > SOON / 8 {
            // The leader may have changed meanwhile, and the next write would hide a loss.
            self.read(self.key()).await;
        }
        is_written
    }

    async fn write(&self) -> Option<()> {
        let (Self { settings, endpoint, slot, pool, .. }, id) = (self, self.next_id());
        let mut connection = pool.take(settings, endpoint).await.ok()?;
        // Plain writes matter most, since the other clients that stay read them.
        if settings.protocol == Protocol::Adapter && (id.operation() % 2 == 0 || !adapter::has_keys(settings))
        {
            match adapter::draw(settings, &mut sim::node::stream(&format!("stay/{id}"))) {
                Some(Ask::Step(step)) => return connection.step(&step, || self.next_id()).await.ok(),
                Some(Ask::Transact(script)) => {
                    return script.run(&mut connection, settings, id).await.ok().map(drop);
                }
                _ => {}
            }
        }
        let text = value::of(id, settings.value_bytes);
        let value = value::digest(&text, settings.value_bytes);
        let key = &generations::to_write(settings, *slot);
        KNOWN.with_borrow_mut(|known| known.keys.insert(settings::key(*slot)));
        record(Fact::Write { id, key: key.clone(), value, over: vec![Digest::ANY] });
        watched::send(&settings.store, key, id, Some(value));
        connection.set(key, &text).await.ok()?;
        connection.record_redirection(id);
        watched::confirm(&settings.store, key, id);
        confirm(settings, &endpoint.node, key);
        record(Fact::Written { id });
        pool.give_back(endpoint, connection);
        Some(())
    }

    /// Whether a read was answered.
    async fn read(&self, key: String) -> bool {
        let Self { settings, endpoint, pool, .. } = self;
        let read = async {
            let (mut connection, id) = (pool.take(settings, endpoint).await.ok()?, self.next_id());
            if let Connection::Mysql(peer) = &mut connection
                && self.is_peer
                && peer.standing().await == Ok(Standing::Follows)
            {
                return None;
            }
            record(Fact::Read { id, key: key.clone(), session: false });
            let expected = watched::expected(&settings.store, &key);
            let answer = connection.get(&key, settings.read_anywhere).await;
            let (found, mut connection) = pool.after(answer, settings, endpoint, connection).ok()?;
            connection.record_redirection(id);
            found.iter().for_each(|text| value::record_if_foreign(text, settings.value_bytes));
            let found = found.map(|text| value::digest(&text, settings.value_bytes));
            watched::find(settings, &key, expected, found);
            record(Fact::Found { id, values: Vec::from_iter(found) });
            pool.give_back(endpoint, connection);
            Some(())
        };
        self.may_ask()
            && adapter::has_keys(settings)
            && timeout(settings.timeout, read).await.is_ok_and(|done| done.is_some())
    }
}
