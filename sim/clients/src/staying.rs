//! Clients that stay with one node each during faults, however it answers.
//!
//! Users leave a node at its first timeout, so they would miss a deposed leader that still answers. These clients aren't users:
//! their answers are judged, and their failures are no outage. Each writes only its own keys, so it hides no lost write.

use super::operations::Ask;
use super::pool::Pool;
use super::settings::{self, Endpoint, Settings};
use super::{Protocol, adapter, generations, value, watched};
use sim::fault::{Cause, Fault, Inject, Member};
use sim::history::{Digest, Fact, Id};
use sim::node::record;
use sim::plan::Plan;
use sim::stack::Deployment;
use sim::time::{Instant, sleep, sleep_until, timeout};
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
    /// When the first fault may begin, and the first that waits for no call or mark.
    first_fault_ns: Option<u64>,
    first_timed_ns: Option<u64>,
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
        let now = Instant::now();
        let is_before = |fault_ns: Option<u64>| fault_ns.is_none_or(|fault_ns| now.as_nanos() < fault_ns);
        let last = known.confirmed.get(node);
        let takes_turns = last.is_some_and(|(last, _)| known.confirmed.values().any(|(at, _)| at > last));
        known.confirmed.insert(node.to_owned(), (now, key.to_owned()));
        if is_before(known.first_fault_ns) {
            known.writers.insert(node.to_owned());
        } else if takes_turns && is_before(known.first_timed_ns) && sim::fault::ended() == 0 {
            // A fault may have begun, but one failover doesn't give the lead back.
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
    let first_fault_ns = plan.faults.iter().map(|fault| fault.start_ns).min();
    let first_timed_ns =
        plan.faults.iter().filter(|fault| !is_counted(fault)).map(|fault| fault.start_ns).min();
    KNOWN.with_borrow_mut(|known| {
        (known.first_fault_ns, known.first_timed_ns) = (first_fault_ns, first_timed_ns)
    });
    let mut clients = Vec::new();
    if let Some(settings) = main.filter(|_| deployment.setting(settings::STAY) == "true") {
        let windows = windows(plan, &settings);
        for (number, node) in (FIRST_CLIENT..).zip(&plan.nodes).filter(|_| !windows.is_empty()) {
            let Some(endpoint) = settings.targets.iter().find(|target| target.node == node.name) else {
                continue;
            };
            let client = Arc::new(Staying {
                number,
                slot: settings.keys + u64::from(number - FIRST_CLIENT),
                endpoint: endpoint.clone(),
                pool: Pool::new(&settings, number),
                settings: settings.clone(),
            });
            clients.push(sim::task::spawn(client.run(windows.clone(), plan.duration_ns)));
        }
    }
    users.await;
    for client in clients {
        let _ = client.await;
    }
}

/// Whether `fault` waits for a call or a mark. Further requests would change which one that is.
fn is_counted(fault: &Fault) -> bool {
    fault
        .after
        .iter()
        .flat_map(|after| after.event.parts())
        .any(|part| matches!(part, Cause::Call(_) | Cause::Mark(_)))
}

/// When the targets are cut off from each other, by start. If reads must be linearizable, or each write is kept, also when one is
/// down or paused: a write that meets a leader without its quorum is the likeliest to reach only some replicas.
fn windows(plan: &Plan, settings: &Settings) -> Vec<Range<u64>> {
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
    let matters = |fault: &&Fault| match (&fault.inject, fault.inject.links()) {
        (Inject::Cut(_) | Inject::Flap(_) | Inject::Clog(_), Some((from, to))) => {
            [from, to].iter().all(|side| side.iter().any(|name| is_target(name)))
        }
        (inject, _) => {
            let is_away = inject.kind().takes_down || matches!(inject, Inject::Pause(_));
            is_strict && is_away && inject.targets().into_iter().any(is_target)
        }
    };
    let faults = plan.faults.iter().filter(|fault| !is_counted(fault)).filter(matters);
    let mut windows = Vec::from_iter(faults.map(|fault| fault.start_ns..fault.end_ns));
    windows.sort_by_key(|window| window.start);
    windows
}

struct Staying {
    number: u32,
    /// The [slot](generations) of its keys.
    slot: u64,
    endpoint: Endpoint,
    settings: Settings,
    pool: Pool,
}

impl Staying {
    async fn run(self: Arc<Self>, windows: Vec<Range<u64>>, duration_ns: u64) {
        let mut is_reading = false;
        // A session can't be opened without a quorum, so it must exist before the first fault.
        let is_early = || windows.iter().all(|window| (Instant::now() + SOON).as_nanos() < window.start);
        while self.settings.protocol.about().has_sessions && !is_reading && is_early() {
            sleep(SOON).await;
            is_reading = self.read(self.key()).await;
        }
        for window in &windows {
            sleep_until(Instant::from_nanos(window.start + 1)).await;
            while Instant::now().as_nanos() < (window.end + AFTER_NS).min(duration_ns) {
                let begun = Instant::now();
                let is_on = windows.iter().any(|window| window.contains(&begun.as_nanos()));
                let has_failed = is_on && self.may_write(is_reading) && !self.write_while_reading().await;
                is_reading = self.read(self.newest()).await;
                let works = is_reading && !has_failed;
                let next = begun + if works { SELDOM } else { SOON };
                // A request to the others at each fault's end would always start the catch-up, and hide the bugs of a quiet one.
                let ends = windows.iter().filter(|_| !works).map(|window| window.end + 1);
                let changes = windows.iter().map(|window| window.start + 1).chain(ends);
                let change = changes.map(Instant::from_nanos).filter(|change| *change > begun).min();
                sleep_until(next.min(change.unwrap_or(next)).min(Instant::from_nanos(duration_ns))).await;
            }
        }
    }

    fn key(&self) -> String {
        generations::to_read(&self.settings, self.slot)
    }

    /// A replica of MySQL answers without saying that it is one, so only a node that users have written to is asked.
    fn may_ask(&self) -> bool {
        self.settings.protocol != Protocol::Mysql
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
            record(Fact::Read { id, key: key.clone(), session: false });
            let expected = watched::expected(&settings.store, &key);
            let found = connection.get(&key, settings.read_anywhere).await.ok()?;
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
