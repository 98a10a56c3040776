//! What a run shows during each question: requests that fail, data that is lost, and what programs say.

mod cluster;

use super::SECOND_NS;
use super::answer::{Broken, Logged, Outage, Served};
use super::logs::{Ending, Logs};
use super::rounds::{Round, Rounds};
use super::stores::{self, Store};
use super::timetable::{self, Slot};
use invariants::logs::Repeated;
use invariants::outage::{Availability, Failed, Requests, Window};
use invariants::store::{Losses, Summary};
use invariants::tolerances::{CALM_NS, ERRORS_SETTLED_NS};
use judge::Reply;
use sim::history::{Down, Event, Fact, FailureKind, Gauge, Observer};
use sim::plan::Plan;
use sim::world::LostFile;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

/// A start has failed once a program has ended this often.
const ENDINGS_MOST: usize = 5;
/// A start has failed once a program that clients need has been down for this time.
const GONE_NS: u64 = 15 * SECOND_NS;
/// A request that fails this close to the end of a program has likely caused it.
const FATAL_NS: u64 = SECOND_NS / 10;
/// What a program may leak when a call fails, and how many more of them look like that.
const HANDLES: [Gauge; 4] =
    [Gauge::Connections, Gauge::ClosedConnections, Gauge::Descriptors, Gauge::Threads];
const GROWTH_LEAST: u64 = 5;

/// What was seen in one window.
#[derive(Default)]
pub(crate) struct Seen {
    /// Whether the run got to the window's end.
    pub(crate) is_over: bool,
    /// The limit of hogwash, or the defect of the host, that makes the run worthless.
    pub(crate) error: Option<String>,
    /// The number of users' requests, and the failed ones by reason.
    pub(crate) sent: u64,
    pub(crate) failed: BTreeMap<FailureKind, u64>,
    pub(crate) operations: BTreeMap<String, Served>,
    pub(crate) outages: Vec<Outage>,
    /// The one that began when the fault ended.
    pub(crate) relapse: Option<Outage>,
    /// What a cluster reports.
    pub(crate) cluster: cluster::Reports,
    /// From the start of the first outage to the end of the last.
    pub(crate) out_ns: u64,
    /// From the end of the faults until all requests succeed, also probes; `None` if that never happened.
    pub(crate) back_ns: Option<u64>,
    /// From the end of the faults to the end of the window.
    pub(crate) waited_ns: u64,
    /// The last failure, and the store that it was sent to.
    pub(crate) last_failure: Option<(String, Failed)>,
    pub(crate) data: Vec<(Store, Summary)>,
    /// The files that power losses changed, by node.
    pub(crate) lost_files: Vec<(String, Vec<LostFile>)>,
    /// The nodes that hold more handles than before, which may be a leak.
    pub(crate) growing: BTreeSet<String>,
    /// The nodes whose process was killed after its grace period, with that period.
    pub(crate) overstayed: Vec<(String, u64)>,
    /// The processes that ended by themselves, and all that are down at the end.
    pub(crate) endings: Vec<Ending>,
    pub(crate) down: Vec<Ending>,
    /// The frequent lines that are new since the fault. Without a recovery, only those that go on.
    pub(crate) new_lines: Vec<Repeated>,
    /// All lines that are new since the fault, and the time by which those that only echo it should have ended.
    pub(crate) all_new_lines: Vec<Repeated>,
    pub(crate) settled_ns: u64,
    /// The most telling of them.
    pub(crate) logged: Vec<Logged>,
    pub(crate) is_logged_out: bool,
    /// The first poisonous request that ends a program, or else that gets no answer.
    pub(crate) poison: Option<String>,
    /// The role of the program that it ends.
    pub(crate) poisoned: Option<String>,
    /// Whether its first fault hit nothing, such as a full disk to which nobody writes.
    pub(crate) met_nothing: bool,
    pub(crate) broken: Vec<Broken>,
    /// The round in which an application's users judged its requests.
    pub(crate) round: Option<Round>,
}

impl Seen {
    /// Whether a confirmed write wasn't read again.
    pub(crate) fn has_unchecked(&self) -> bool {
        self.data.iter().any(|(_, data)| data.unchecked > 0 && data.lost == 0)
            || self.round.as_ref().is_some_and(|round| round.to_ns.is_none() || round.obstacle.is_some())
    }

    /// Whether most failed requests of users got no answer in time.
    pub(crate) fn times_out(&self) -> bool {
        self.failed.get(&FailureKind::Timeout).is_some_and(|late| 2 * late > self.failed.values().sum())
    }
}

/// Observes a run.
pub(crate) struct Watching {
    slots: Vec<Slot>,
    requests: Requests,
    losses: Losses,
    pub(crate) logs: Logs,
    pub(crate) rounds: Rounds,
    stores: Vec<Store>,
    /// The index of the store whose clients count as users.
    pub(crate) witness: usize,
    /// Whether programs end until what they need is there, since nothing waits for others.
    is_cluster: bool,
    /// The roles that clients send requests to.
    needed: Vec<String>,
    are_clients: Vec<bool>,
    /// Roles whose processes may end.
    idle: BTreeSet<String>,
    /// The rare events that are looked up later.
    events: Vec<Event>,
    /// What the judge has learned.
    pub(crate) replies: Vec<Reply>,
    /// For each window that is over, the processes that were down at its end, and the new lines.
    ends: Vec<(Vec<Ending>, Vec<Repeated>)>,
    now_ns: u64,
    /// When a fault has first hit a call, or ended a process.
    disturbed_ns: Option<u64>,
    stop: Arc<AtomicBool>,
    has_begun: bool,
    /// Gets the first fact, each result of an experiment and each learned operation as it comes, until the run has an error.
    pub(crate) results: Option<std::sync::mpsc::Sender<Fact>>,
    /// Without slots: how long all requests must succeed, and when that is checked next.
    start: Option<(u64, u64)>,
}

impl Watching {
    /// Sets `stop` when a slot ends before the system has recovered. Without slots, sets it once the system serves, or has
    /// failed to start.
    pub(crate) fn new(plan: &Plan, slots: Vec<Slot>, idle: &BTreeSet<String>, stop: Arc<AtomicBool>) -> Self {
        let stores = stores::stores(plan);
        Self {
            start: slots.is_empty().then(|| (CALM_NS + timetable::round_ns(plan), 0)),
            slots,
            requests: Requests::new(plan),
            losses: Losses::new(plan),
            logs: Logs::new(plan),
            rounds: Rounds::default(),
            witness: 0,
            is_cluster: crate::roles::is_cluster(plan),
            needed: stores.iter().map(|store| store.name.clone()).chain(stores::entrances(plan)).collect(),
            stores,
            are_clients: plan.nodes.iter().map(|node| node.is_client()).collect(),
            idle: idle.clone(),
            events: Vec::new(),
            replies: Vec::new(),
            ends: Vec::new(),
            now_ns: 0,
            disturbed_ns: None,
            has_begun: false,
            results: None,
            stop,
        }
    }

    /// For a run that its users end.
    pub(crate) fn for_script(plan: &Plan, idle: &BTreeSet<String>) -> Self {
        Self { start: None, ..Self::new(plan, Vec::new(), idle, Arc::default()) }
    }

    /// The time from which all requests have succeeded, if that is long enough ago.
    pub(crate) fn ready_ns(&self) -> Option<u64> {
        let (calm_ns, _) = self.start?;
        self.served_from_ns(self.requests.whole()).filter(|from_ns| from_ns + calm_ns <= self.now_ns)
    }

    /// What was seen in the whole run.
    pub(crate) fn all(&self) -> Seen {
        Seen { down: self.down(), ..self.seen(self.requests.whole(), |_| true) }
    }

    /// The first of the rare facts of which `pick` makes something.
    pub(crate) fn find<T>(&self, pick: impl Fn(&Fact) -> Option<T>) -> Option<T> {
        self.events.iter().find_map(|event| pick(&event.fact))
    }

    /// The last of them.
    pub(crate) fn find_last<T>(&self, pick: impl Fn(&Fact) -> Option<T>) -> Option<T> {
        self.events.iter().rev().find_map(|event| pick(&event.fact))
    }

    /// The first error that `role` logs after the first aimed fault, and never before.
    pub(crate) fn complaint(&self, role: Option<&String>) -> Option<String> {
        let strike = self.events.iter().find(|event| matches!(event.fact, Fact::Strike { .. }))?;
        self.logs.first_new_line(role, strike.at_ns, u64::MAX)
    }

    /// What programs first log within `span_ns`, or else since an experiment has first hit or stopped one.
    pub(crate) fn logged(&self, span_ns: Option<[u64; 2]>) -> Vec<Logged> {
        let Some([from_ns, to_ns]) = span_ns.or(self.disturbed_ns.map(|at_ns| [at_ns, u64::MAX])) else {
            return Vec::new();
        };
        // A supervisor may just have started it once more.
        let mut down = self.down();
        let repeats = |one: &&Ending| {
            let alike = self
                .logs
                .endings
                .iter()
                .filter(|other| (&other.node, &other.words) == (&one.node, &one.words));
            alike.filter(|other| other.at_ns >= from_ns && !other.is_success).count() >= ENDINGS_MOST - 2
        };
        down.extend(self.logs.endings.iter().filter(repeats).cloned());
        down.retain(|one| one.at_ns >= from_ns && !one.is_success);
        self.logs.news([from_ns, to_ns], &down)
    }

    /// The roles that have had a leader.
    pub(crate) fn led(&self) -> BTreeSet<String> {
        let leads = self.events.iter().filter(|event| matches!(event.fact, Fact::Lead { .. }));
        leads.map(|event| self.logs.role_of(event).to_owned()).collect()
    }

    fn down(&self) -> Vec<Ending> {
        self.logs.down().into_iter().filter(|ending| !self.idle.contains(&ending.role)).collect()
    }

    fn note(&mut self, event: &Event) {
        self.now_ns = event.at_ns;
        if matches!(event.fact, Fact::Strike { .. } | Fact::Exit { cause: Down::Crash | Down::Stop }) {
            self.disturbed_ns.get_or_insert(event.at_ns);
        }
        if matches!(event.fact, Fact::Lesson { .. }) {
            match Reply::read(&event.fact) {
                Ok(reply) => self.replies.extend(reply),
                Err(reason) => return self.note(&Event { fact: Fact::RunError { reason }, ..event.clone() }),
            }
        }
        self.requests.observe(event);
        self.decide();
        self.losses.observe(event);
        self.rounds.observe(event);
        match (&event.fact, &self.results) {
            (Fact::RunError { .. }, _) => self.results = None,
            (
                Fact::Compare { .. } | Fact::Untested { .. } | Fact::Rule { .. } | Fact::Lesson { .. },
                Some(results),
            ) => drop(results.send(event.fact.clone())),
            (first, Some(results)) if !std::mem::replace(&mut self.has_begun, true) => {
                drop(results.send(first.clone()))
            }
            _ => {}
        }
        match &event.fact {
            Fact::FaultEffect { times: 0, .. }
            | Fact::Gauge { .. }
            | Fact::Overstay { .. }
            | Fact::Replicas { .. }
            | Fact::Blocked { .. }
            | Fact::Operated {}
            | Fact::Lead { .. }
            | Fact::Uses { .. }
            | Fact::Discover { .. }
            | Fact::Lesson { .. }
            | Fact::Strike { .. }
            | Fact::Compare { .. }
            | Fact::Untested { .. }
            | Fact::LoggedOut { .. }
            | Fact::Poison { .. }
            | Fact::Unanswered { .. }
            | Fact::RunError { .. } => self.events.push(event.clone()),
            Fact::Unhealthy { .. } => {
                self.events.push(event.clone());
                self.logs.note(event);
            }
            _ if self.are_clients.get(event.node.0 as usize) == Some(&true) => {}
            _ => self.logs.note(event),
        }
    }

    /// Stops the run if the rest of it would tell nothing.
    fn decide(&mut self) {
        while let Some(Slot { window, .. }) =
            self.slots.get(self.ends.len()).copied().filter(|slot| slot.window.to_ns <= self.now_ns)
        {
            let (down, is_back) = (self.down(), self.served_from_ns(window).is_some());
            if !is_back || !down.is_empty() {
                self.stop.store(true, Ordering::Relaxed);
            }
            let still_ns = if is_back { 0 } else { window.to_ns.saturating_sub(2 * CALM_NS) };
            self.ends.push((down, self.logs.new_lines(window.from_ns, still_ns)));
        }
        if let Some((calm_ns, _)) = self.start.filter(|(_, next_ns)| *next_ns <= self.now_ns) {
            self.start = Some((calm_ns, self.now_ns + SECOND_NS));
            let is_gone = |ending: &Ending| {
                self.needed.contains(&ending.role)
                    && !ending.is_success
                    && ending.at_ns + GONE_NS <= self.now_ns
            };
            let failures = || self.logs.endings.iter().filter(|ending| !ending.is_success);
            let has_failed = match self.is_cluster {
                true => failures()
                    .any(|one| failures().filter(|other| other.node == one.node).count() >= ENDINGS_MOST),
                false => failures().count() >= ENDINGS_MOST || self.logs.down().iter().any(is_gone),
            };
            let is_stuck = has_failed && self.served_from_ns(self.requests.whole()).is_none();
            if is_stuck || self.ready_ns().is_some() {
                self.stop.store(true, Ordering::Relaxed);
            }
        }
    }

    /// By store.
    fn availabilities(&self, window: Window) -> Vec<Availability> {
        let of =
            |index| self.requests.availability(window, |id| stores::of_request(&self.stores, id) == index);
        (0..self.stores.len()).map(of).collect()
    }

    /// The time from which the requests to all stores succeed.
    fn served_from_ns(&self, window: Window) -> Option<u64> {
        self.availabilities(window)
            .iter()
            .try_fold(0, |latest_ns, one| Some(one.served_from_ns?.max(latest_ns)))
    }

    /// What was seen in each slot.
    pub(crate) fn finish(&self) -> Vec<Seen> {
        let end_ns = self.slots.last().map_or(0, |last| last.window.to_ns);
        let seen = |(index, slot): (usize, &Slot)| {
            let next_ns = self.slots.get(index + 1).map_or(end_ns, |next| next.window.from_ns);
            // What is missed only at the end of the run may have been lost in any window.
            let counts =
                |missed_ns: u64| (slot.window.from_ns..next_ns).contains(&missed_ns) || missed_ns >= end_ns;
            let (down, new_lines) = self.ends.get(index).cloned().unwrap_or_default();
            let is_harmless = |event: &Event| matches!(event.fact, Fact::FaultEffect { fault, .. } if Some(fault) == slot.fault);
            let met_nothing = self.events.iter().any(is_harmless);
            Seen {
                is_over: index < self.ends.len(),
                logged: self.logs.news([slot.window.from_ns, slot.window.to_ns], &down),
                down,
                new_lines,
                all_new_lines: self.logs.first_logged(slot.window.from_ns, slot.window.to_ns),
                settled_ns: slot.window.healed_ns + ERRORS_SETTLED_NS,
                met_nothing,
                ..self.seen(slot.window, counts)
            }
        };
        self.slots.iter().enumerate().map(seen).collect()
    }

    /// Compares the last count in `window` with the last before it, or else with the first.
    fn growing(&self, window: Window) -> BTreeSet<String> {
        let mut counts: BTreeMap<(&str, &String), (u64, u64)> = BTreeMap::new();
        for event in self.events.iter().filter(|event| event.at_ns <= window.to_ns) {
            if let Fact::Gauge { what, amount } = &event.fact
                && Gauge::of(what).is_some_and(|gauge| HANDLES.contains(&gauge))
            {
                let (before, last) = counts.entry((self.logs.node_of(event), what)).or_insert((*amount, 0));
                (*before, *last) = (if event.at_ns <= window.from_ns { *amount } else { *before }, *amount);
            }
        }
        let grown = counts.into_iter().filter(|(_, (before, last))| *last >= before + GROWTH_LEAST);
        grown.map(|((node, _), _)| node.to_owned()).collect()
    }

    /// A loss belongs to the window if `counts` says so for the time at which it was missed.
    fn seen(&self, window: Window, counts: impl Fn(u64) -> bool) -> Seen {
        let is_within = |at_ns: u64| (window.from_ns..window.to_ns).contains(&at_ns);
        let all = self.availabilities(window);
        let users = &all[self.witness];
        let failures =
            all.iter().enumerate().filter_map(|(index, one)| Some((index, one, one.last_failure.clone()?)));
        // A store that still fails at the end explains why the service does.
        let last = failures
            .max_by_key(|(index, one, failed)| (one.recovery_ns.is_none().then_some(*index), failed.sent_ns));
        let data = |(index, store): (usize, &Store)| {
            let has = |key: &str| stores::of_key(&self.stores, key) == index;
            (store.clone(), self.losses.summary(window.healed_ns, has, &counts))
        };
        let is_own = |ending: &&Ending| is_within(ending.at_ns) && !self.idle.contains(&ending.role);
        let brief = |one: &invariants::outage::Outage| Outage {
            length_ns: one.length_ns(),
            sent: one.sent,
            failed: one.failed,
        };
        let relapse =
            self.requests.relapse(window, |id| stores::of_request(&self.stores, id) == self.witness);
        let mut seen = Seen {
            sent: users.sent,
            round: self.rounds.at(window.healed_ns).cloned(),
            failed: users.reasons.clone(),
            outages: users.outages.iter().map(brief).collect(),
            relapse: relapse.as_ref().map(brief),
            out_ns: users
                .outages
                .first()
                .zip(users.outages.last())
                .map_or(0, |(first, last)| last.to_ns - first.from_ns),
            back_ns: all.iter().try_fold(0, |latest_ns, one| Some(one.recovery_ns?.max(latest_ns))),
            waited_ns: window.to_ns - window.healed_ns,
            last_failure: last.map(|(index, _, failed)| (self.stores[index].name.clone(), failed)),
            data: self.stores.iter().enumerate().map(data).collect(),
            endings: self.logs.endings.iter().filter(is_own).cloned().collect(),
            growing: self.growing(window),
            ..Seen::default()
        };
        for reply in &self.replies {
            if let Reply::Served(one) = reply
                && is_within(one.sent_ns)
            {
                let served = seen.operations.entry(one.operation.clone()).or_default();
                served.sent += 1;
                served.failed += usize::from(!one.is_served);
            }
        }
        let mut unanswered = Vec::new();
        for event in self.events.iter().filter(|event| event.at_ns <= window.to_ns) {
            seen.cluster.note(event, self.logs.role_of(event), event.at_ns >= window.from_ns);
            match &event.fact {
                Fact::RunError { reason } => drop(seen.error.get_or_insert_with(|| reason.clone())),
                _ if event.at_ns < window.from_ns => {}
                Fact::Overstay { grace_ns } => {
                    seen.overstayed.push((self.logs.node_of(event).to_owned(), *grace_ns))
                }
                Fact::LoggedOut { .. } => seen.is_logged_out = true,
                Fact::Unanswered { request } => unanswered.push((event.at_ns, request)),
                _ => {}
            }
        }
        let victim = |at_ns: u64| seen.endings.iter().find(|ending| ending.at_ns.abs_diff(at_ns) < FATAL_NS);
        let poison = unanswered.iter().find(|(at_ns, _)| victim(*at_ns).is_some()).or(unanswered.first());
        seen.poisoned = poison.and_then(|(at_ns, _)| Some(victim(*at_ns)?.role.clone()));
        seen.poison = poison.map(|(_, request)| (*request).clone());
        seen
    }
}

/// Hands events to [`Watching`], which stays with the caller.
pub(crate) struct Watcher(pub(crate) Arc<Mutex<Watching>>);

impl Observer for Watcher {
    fn observe(&mut self, event: &Event) {
        self.observe_all(std::slice::from_ref(event));
    }

    fn observe_all(&mut self, events: &[Event]) {
        let mut watching = self.0.lock().expect("no observer panics");
        events.iter().for_each(|event| watching.note(event));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What is seen from 10 s to 30 s of a fault that ends at 12 s, with a store beside the service.
    fn seen(history: &str) -> Seen {
        let plan =
            crate::plan_of("nodes.db.run = 'true'\nworkload = { client = 'web', beside = 'redis://db' }");
        let window = Window { from_ns: 10 * SECOND_NS, healed_ns: 12 * SECOND_NS, to_ns: 30 * SECOND_NS };
        let mut watching =
            Watching::new(&plan, vec![Slot { window, fault: None }], &BTreeSet::new(), Arc::default());
        let store =
            "28s client submit id=1.1 attempt=1\n28s client receive id=1.1 output=aa\n31s client healed";
        let events = sim::history::from_text(&format!("{history}{store}"), &["db", "client"]).unwrap();
        events.iter().for_each(|event| watching.note(event));
        watching.finish().remove(0)
    }

    #[test]
    fn failed_probes_are_no_outage_of_users() {
        let seen = seen(
            "10s client submit id=1.0 attempt=1\n11s client give-up id=1.0\n\
             15s client submit id=0.3 attempt=1\n16s client receive id=0.3 output=aa\n",
        );
        assert_eq!((seen.sent, seen.out_ns, seen.failed.len()), (1, 0, 0));
        assert!(seen.is_over && seen.back_ns.is_some() && seen.last_failure.is_some());
    }

    #[test]
    fn users_that_got_no_answer_are_not_back_because_a_store_is() {
        assert_eq!(seen("").back_ns, None);
        assert_eq!(seen("13s client submit id=0.2 attempt=1\n").back_ns, None);
    }

    #[test]
    fn a_limit_of_hogwash_is_an_error_of_the_run() {
        assert_eq!(seen("11s db run-error reason=limit\n").error.as_deref(), Some("limit"));
    }
}
