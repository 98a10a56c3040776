//! The system that is asked, and its runs.

mod pace;
mod studied;
mod trunks;

pub use pace::Pace;
pub(crate) use pace::{Activity, Stopwatch};
pub use studied::{Failure, Studied};
pub(crate) use studied::{Learning, Programs, Suspects, Watched};

use super::answer::Broken;
use super::caches::Keys;
use super::logs::short;
use super::routes::Routes;
use super::seen::{Seen, Watcher, Watching};
use super::timetable::Slot;
use super::usage::Traffic;
use super::{certificates, roles, setting, stores};
use anyhow::{Result, anyhow};
use programs::known_products::{Kind, Protocol};
use scenarios::campaign::Campaign;
use scenarios::runner::{LawReport, Options, RunReport, Until};
use scenarios::sandbox::{self, Budget, Cut};
use scenarios::store::Store;
use sim::description::{Work, Workload};
use sim::net::tap::{Reader, Written};
use sim::plan::Plan;
use sim::stack::Stack;
use sim::world::{self, Limits, PowerLoss};
use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

/// The setting with the time for which users wait for an answer, and its value unless the scenario has one.
pub(crate) const TIMEOUT: (&str, &str) = ("workload.timeout", "2s");
/// The setting with the ports that clients try if the first one serves no HTTP.
pub(crate) const OTHER_PORTS: &str = "workload.other-ports";
/// What built-in clients do unless the scenario says otherwise: users see each error, no loss stays unseen, and requests that
/// wait don't hold back the next ones.
const CLIENTS: [(&str, &str); 3] = [("workload.retries", "0"), ("workload.pool", "64"), TIMEOUT];
const OF_KEYS: [(&str, &str); 2] = [("workload.order", "in-turn"), ("workload.keys", "20")];
/// Number of a violation's events in the evidence.
const EVIDENCE_MOST: usize = 3;
/// Laws about what the table shows in other ways, or about promises that few systems make.
const SHOWN: [&str; 12] = [
    "effects",
    "outages",
    "processes",
    "recovers",
    "service",
    "store",
    "errors",
    "retries",
    "resilience",
    "leaders",
    "rollbacks",
    "linearizable",
];

/// A system that is asked.
pub struct System<'a> {
    /// What runs it.
    pub stack: &'a Arc<dyn Stack>,
    /// Its plan without faults.
    pub plan: Plan,
    /// Where runs that show a failure are kept.
    pub store: Store,
    /// Its jobs and its time limit. A signal ends it early, with the answers so far.
    pub campaign: Campaign,
    /// Roles that end even without faults.
    pub idle: BTreeSet<String>,
    /// The limits of one run. Memory isn't among them, since runs share it.
    pub budget: Budget,
    /// Why a run couldn't be stored, such as a full disk.
    pub unstored: OnceLock<String>,
    /// What its requests have shown.
    pub studied: Studied,
}

/// `plan` without its faults, and with clients that can answer questions.
pub fn prepared(mut plan: Plan) -> Plan {
    // A container that ignores its stop signal is killed just the same, only later. Questions time their faults from that moment.
    for role in Vec::from_iter(
        plan.settings.keys().filter_map(|name| name.strip_suffix(".container")).map(str::to_owned),
    ) {
        plan.settings.entry(format!("{role}.init")).or_insert_with(|| "true".to_owned());
    }
    plan.faults.clear();
    plan.expect.clear();
    plan.workload.steps.clear();
    let workload = Workload::of(&plan.settings);
    if workload.has_users() {
        let of_keys = OF_KEYS.into_iter().filter(|_| workload.work != Work::Messages);
        for (key, value) in CLIENTS.into_iter().chain(of_keys) {
            plan.settings.entry(key.to_owned()).or_insert_with(|| value.to_owned());
        }
    }
    // Without `http-create`, users would ignore this write and only visit pages.
    let write = setting(&plan, "workload.http-write").to_owned();
    if workload.work == Work::Pages && write.contains("{key}") {
        plan.settings.entry("workload.http-create".to_owned()).or_insert(write);
    }
    stores::spare_caches(&mut plan);
    certificates::make_valid(&mut plan);
    remember_brokers(&mut plan);
    plan
}

/// A migration may queue jobs in Redis, and could else not be kept.
fn remember_brokers(plan: &mut Plan) {
    let all = roles::all(plan);
    for job in all.iter().filter(|role| role.is_once) {
        let is_broker = |role: &&roles::Role| {
            let saves = role
                .instance
                .as_ref()
                .is_some_and(|own| own.product.protocol == Protocol::Redis && own.kind() == Kind::Store);
            saves
                && role.nodes.len() == 1
                && role.after.is_empty()
                && role.position_in(&job.revealed_env).is_some()
        };
        let brokers = Vec::from_iter(all.iter().filter(is_broker).map(|role| role.name.as_str()));
        if !brokers.is_empty() {
            plan.settings.entry(job.key("remember-with")).or_insert(brokers.join(" "));
        }
    }
}

impl System<'_> {
    /// Whether its answers are compared with those of another version.
    pub(crate) fn is_compared(&self) -> bool {
        !setting(&self.plan, judge::COMPARED).is_empty()
    }

    /// Its plan as the judge's runs take it.
    pub(crate) fn plan_for_judge(&self) -> Plan {
        let mut plan = crate::costs::without(&self.plan);
        plan.settings.remove(OTHER_PORTS);
        stores::leave_to_commands(&mut plan);
        plan
    }

    /// What is seen in each slot of a run, and the run's name if it `is_stored`.
    pub(crate) fn seen(
        &self,
        plan: &Plan,
        slots: &[Slot],
        is_stored: bool,
    ) -> Result<(Vec<Seen>, Option<String>)> {
        self.seen_by(0, plan, slots, is_stored)
    }

    /// What is seen in each slot of a run, as far as it gets, and the limit that it reaches.
    pub(crate) fn seen_so_far(&self, plan: &Plan, slots: &[Slot]) -> Result<(Vec<Seen>, Option<Cut>)> {
        let stop = Arc::new(AtomicBool::new(false));
        let watching = Watching::new(plan, slots.to_vec(), &self.idle, stop.clone());
        let (watching, report, cut) = self.run_so_far(plan, watching, &stop, false)?;
        Ok((by_slot(plan, slots, watching, &report), cut))
    }

    /// The same, where the clients of the store with the index `witness` count as users.
    pub(crate) fn seen_by(
        &self,
        witness: usize,
        plan: &Plan,
        slots: &[Slot],
        is_stored: bool,
    ) -> Result<(Vec<Seen>, Option<String>)> {
        let stop = Arc::new(AtomicBool::new(false));
        // A stored history has its end.
        let ends = if is_stored { Arc::default() } else { stop.clone() };
        let mut watching = Watching::new(plan, slots.to_vec(), &self.idle, ends);
        watching.witness = witness;
        let (watching, report) = self.run(plan, watching, &stop, is_stored)?;
        Ok((by_slot(plan, slots, watching, &report), report.stored.map(|stored| stored.name())))
    }

    /// The error is a [`Cut`] if the run reaches a limit.
    pub(crate) fn run(
        &self,
        plan: &Plan,
        watching: Watching,
        stop: &Arc<AtomicBool>,
        is_stored: bool,
    ) -> Result<(Watching, RunReport)> {
        let (watching, report, cut) = self.run_so_far(plan, watching, stop, is_stored)?;
        cut.map_or(Ok((watching, report)), |cut| Err(cut.into()))
    }

    /// Like [`Self::run`], but a run that reaches a limit keeps what it has shown until then.
    pub(crate) fn run_so_far(
        &self,
        plan: &Plan,
        watching: Watching,
        stop: &Arc<AtomicBool>,
        is_stored: bool,
    ) -> Result<(Watching, RunReport, Option<Cut>)> {
        let watching = Arc::new(Mutex::new(watching));
        let (report, cut) = self.watched(stop, |limits| {
            let store = is_stored.then_some(&self.store);
            let options = Options {
                store,
                observers: vec![Box::new(Watcher(watching.clone()))],
                limits,
                until: Until::Ended,
            };
            self.run_or_branch(plan, options)
        })?;
        let mut report = report?;
        if let Some(why) = &report.unstored {
            self.unstored.get_or_init(|| why.clone());
        }
        // A program that is cut off ends with an error, which the questions before it don't have.
        report.is_error &= cut.is_none();
        Ok((unshared(watching), report, cut))
    }

    /// Runs `plan` to its end, counts its traffic, and reads what the application asks of its stores, and where proxies send requests.
    pub(crate) fn listen(
        &self,
        plan: &Plan,
        slots: Vec<Slot>,
        traffic: Traffic,
        (meter, mapper): (programs::costs::Meter, judge::map::Mapper),
    ) -> Result<(Watching, Traffic, (Keys, Routes))> {
        let watching = Arc::new(Mutex::new(Watching::new(plan, slots, &self.idle, Arc::default())));
        let roles = roles::all(plan);
        let readers = (Keys::new(plan, &roles), Routes::new(plan, &roles, traffic.busy()));
        let (traffic, readers) = (Arc::new(Mutex::new(traffic)), Arc::new(Mutex::new(readers)));
        let heard = traffic.clone();
        let listener =
            move |at_ns, activity| heard.lock().unwrap_or_else(PoisonError::into_inner).hear(at_ns, activity);
        let (read, mapping) = (readers.clone(), mapper.clone());
        let reader = move |written: Written<'_>| {
            let (keys, routes) = &mut *read.lock().unwrap_or_else(PoisonError::into_inner);
            keys.read(written);
            routes.read(written);
            mapping.read(written);
        };
        self.limited(&Arc::default(), |limits| {
            let observers: Vec<Box<dyn sim::history::Observer>> =
                vec![Box::new(Watcher(watching.clone())), Box::new(meter), Box::new(mapper)];
            let taps: (world::Listener, Reader) = (Box::new(listener), Box::new(reader));
            world::run_tapped(plan, self.stack.clone(), observers, limits, taps)
        })??;
        Ok((unshared(watching), unshared(traffic), unshared(readers)))
    }

    /// Calls `run` with the limits of a run, which also ends when `stop` is set. The error is a [`Cut`] if it reaches one.
    pub(crate) fn limited<T>(&self, stop: &Arc<AtomicBool>, run: impl FnOnce(Limits) -> T) -> Result<T> {
        let (result, cut) = self.watched(stop, run)?;
        cut.map_or(Ok(result), |cut| Err(cut.into()))
    }

    pub(crate) fn watched<T>(
        &self,
        stop: &Arc<AtomicBool>,
        run: impl FnOnce(Limits) -> T,
    ) -> Result<(T, Option<Cut>)> {
        self.watched_within(self.budget, stop, run)
    }

    pub(crate) fn watched_within<T>(
        &self,
        budget: sandbox::Budget,
        stop: &Arc<AtomicBool>,
        run: impl FnOnce(Limits) -> T,
    ) -> Result<(T, Option<Cut>)> {
        let limits = Limits { stop: Some(stop.clone()), polls: Some(budget.polls), ..Limits::default() };
        let run = || catch_unwind(AssertUnwindSafe(|| run(limits)));
        let activity = Activity::own();
        let is_over = || {
            activity.tell_if_long(&self.studied.pace);
            self.is_stopped()
        };
        let (result, cut) = sandbox::within(budget, stop, &is_over, run);
        // Nothing of it may be judged, not even its beginning.
        if cut == Some(Cut::Disturbed) && !self.is_stopped() {
            return Err(Cut::Disturbed.into());
        }
        let result = result.map_err(|_| anyhow!("a bug in hogwash ended a run: see the message above"))?;
        Ok((result, cut.filter(|_| !self.is_stopped())))
    }
}

/// What a run shows in each of its slots.
fn by_slot(plan: &Plan, slots: &[Slot], watching: Watching, report: &RunReport) -> Vec<Seen> {
    let mut all = watching.finish();
    let laws = report.laws.iter().filter(|law| !SHOWN.contains(&law.law.name) && report.cut_off.is_none());
    for (seen, slot) in all.iter_mut().zip(slots) {
        seen.broken = laws.clone().flat_map(|law| broken(law, slot.window.from_ns)).collect();
        let is_within = |loss: &&PowerLoss| (slot.window.from_ns..slot.window.to_ns).contains(&loss.at_ns);
        let named = |loss: &PowerLoss| (plan.nodes[loss.node.0 as usize].name.clone(), loss.files.clone());
        seen.lost_files = report.power_losses.iter().filter(is_within).map(named).collect();
        // Such as a program that ends for want of a call that isn't modelled.
        seen.error = seen.error.take().or_else(|| report.nothing_served.clone().filter(|_| report.is_error));
    }
    all
}

/// The value that a run has filled.
pub(crate) fn unshared<T>(shared: Arc<Mutex<T>>) -> T {
    Arc::into_inner(shared).expect("the run is over").into_inner().unwrap_or_else(PoisonError::into_inner)
}

/// The violations of a law that a fault at `from_ns` may have caused, one for each shape. They may show long after it.
fn broken(report: &LawReport, from_ns: u64) -> Vec<Broken> {
    let mut all: Vec<Broken> = Vec::new();
    for violation in report.finding.violations.iter().filter(|violation| from_ns <= violation.at_ns) {
        let cause = format!("{}:{}", report.law.name, violation.shape);
        match all.iter_mut().find(|broken| broken.cause == cause) {
            Some(broken) => broken.count += 1,
            None => all.push(Broken {
                law: report.law.name.to_owned(),
                cause,
                headline: short(&violation.message),
                evidence: violation.evidence.iter().take(EVIDENCE_MOST).map(|line| short(line)).collect(),
                count: 1,
                ..Broken::default()
            }),
        }
    }
    all
}
