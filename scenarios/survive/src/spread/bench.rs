//! Runs one question under the steady load, and measures what it does to one set of replicas.

pub(super) use super::course::ReplicaSet;
use super::course::{Course, Recorder};
use crate::cluster::stand_ins;
use crate::question::{Kind, Question};
use crate::roles::{self, Restart, Role};
use crate::seen::{Seen, Watcher, Watching};
use crate::start::Start;
use crate::system::{Activity, System, unshared};
use crate::targets::Targets;
use crate::timetable;
use anyhow::Result;
use catalogue::spread::{Back, Dragged, Trial, words};
use invariants::effects::Damage;
use invariants::outage::Window;
use scenarios::campaign::Campaign;
use scenarios::runner::{self, Options};
use scenarios::sandbox::{Budget, Cut};
use sim::description::{self, Work, Workload};
use sim::fault::{Deadly, Fault, Inject};
use sim::history::Observer;
use sim::plan::Plan;
use sim::world::{CutOff, Limits};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};

/// The seconds of the run that shows which processes end without any fault.
const CALM: u64 = 70;
const TOO_BUSY: &str = "its programs stay so busy that the run was ended";
/// Why a cause has no run.
pub(super) const OUT_OF_TIME: &str = "the time was up";

/// A system that serves, and the time for one cause.
pub(super) struct Bench<'a> {
    pub(super) system: &'a System<'a>,
    pub(super) start: &'a Start,
    pub(super) campaign: Campaign,
    /// The roles that serve.
    pub(super) roles: Vec<Role>,
    /// For how long the system runs without load before a question.
    pub(super) age_ns: u64,
    /// By role, how often one of its processes ends by itself without any fault, once a run has shown that.
    usual_exits: OnceLock<BTreeMap<String, usize>>,
}

/// Why a run tells nothing. Other runs may.
#[derive(Debug)]
pub(super) struct Void(pub(super) String);

impl std::fmt::Display for Void {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl std::error::Error for Void {}

/// A run that is over.
pub(super) struct Ran {
    pub(super) course: Course,
    /// From the question's first fault until the question is over.
    pub(super) window: Window,
    pub(super) seen: Seen,
    /// The confirmed writes or messages that are gone in the end.
    lost: u64,
    /// Its work, which is the same on every host.
    pub(super) polls: u64,
    seed: u64,
    run: Option<String>,
}

impl<'a> Bench<'a> {
    pub(super) fn new(system: &'a System<'a>, start: &'a Start, campaign: Campaign) -> Self {
        Self {
            system,
            start,
            campaign,
            roles: roles::serving(&system.plan, &system.idle),
            age_ns: 0,
            usual_exits: OnceLock::new(),
        }
    }

    /// The same system, which first runs for `age_ns`.
    pub(super) fn aged(&self, age_ns: u64) -> Self {
        Self { age_ns, ..Self::new(self.system, self.start, self.campaign.clone()) }
    }

    /// The plan without faults.
    pub(super) fn plan(&self) -> &Plan {
        &self.system.plan
    }

    pub(super) fn has_only_stand_ins(&self) -> bool {
        stand_ins::replace_application(self.plan(), &self.start.usage) && self.replica_sets().is_empty()
    }

    pub(super) fn is_pipeline(&self) -> bool {
        Workload::of(&self.plan().settings).work == Work::Flows
    }

    /// The role of `node`, unless that is a client or a job.
    pub(super) fn role_of(&self, node: &str) -> Option<&Role> {
        self.roles.iter().find(|role| role.nodes.iter().any(|own| own == node))
    }

    /// The sets of the team's real programs: those of the description, and roles that run the same program in the same way.
    pub(super) fn replica_sets(&self) -> Vec<ReplicaSet> {
        let (described, stand_ins) = (description::System::of(self.plan()), stand_ins::all(self.plan()));
        let is_real = |role: &&Role| role.is_program && !role.is_outside && !stand_ins.contains(&role.name);
        let are_replicas = |one: &Role, other: &Role| {
            described
                .replicas
                .iter()
                .any(|set| set.roles.contains(&one.name) && set.roles.contains(&other.name))
                || self.are_twins(one, other)
        };
        let mut sets: Vec<Vec<&Role>> = Vec::new();
        for role in self.roles.iter().filter(is_real) {
            match sets.iter_mut().find(|set| are_replicas(set[0], role)) {
                Some(set) => set.push(role),
                None => sets.push(vec![role]),
            }
        }
        sets.iter().map(|set| ReplicaSet::of(set.iter().copied())).collect()
    }

    /// Whether two roles do the same work. Their names are numbered, or others use them in the same way. With both, their variables
    /// may have other values.
    fn are_twins(&self, one: &Role, other: &Role) -> bool {
        let callers = |role: &Role| {
            let links = self.start.links.iter().filter(|link| link.to == role.name && link.from != role.name);
            Vec::from_iter(links.map(|link| &link.from))
        };
        let [stem, other_stem] =
            [one, other].map(|role| role.name.trim_end_matches(|sign: char| sign.is_ascii_digit()));
        let is_used_alike = !callers(one).is_empty() && callers(one) == callers(other);
        // Two stores have other data, unless they form a cluster.
        let is_alike = match (stem == other_stem, is_used_alike) {
            (true, true) => one.runs_like(other),
            (false, false) => false,
            _ => one.is_twin_of(other),
        };
        is_alike && !one.is_store() && one.shares() == other.shares()
    }

    /// The results of `work` for those `items` that begin in time, in their order. The inner error says why one tells nothing.
    pub(super) fn each<T: Sync, R: Send>(
        &self,
        items: &[T],
        work: impl Fn(&T) -> Result<R> + Sync,
    ) -> Result<Vec<Result<R, String>>> {
        let sorted = |result: Result<R>| match result {
            Ok(done) => Ok(Ok(done)),
            Err(error) if error.is::<Void>() || error.is::<Cut>() => Ok(Err(error.to_string())),
            Err(error) => Err(error),
        };
        self.campaign.map(items, work).into_iter().map(sorted).collect()
    }

    /// The plan that asks `question` of `base`, and its window.
    pub(super) fn planned(&self, question: &Question, base: &Plan) -> (Plan, timetable::Slot) {
        let (mut plan, slots) = timetable::plan(base, &[question], self.start.ready_ns + self.age_ns, 0);
        plan.variant = Some(question.id.clone());
        // A pipeline's run ends with its last fault, so it gets one that does nothing.
        plan.faults.extend(self.is_pipeline().then(|| {
            let (nodes, end_ns) =
                (self.roles.iter().flat_map(|role| role.nodes.clone()).collect(), slots[0].window.healed_ns);
            let inject = Inject::Deadly(Deadly::on(nodes, "the end of the load").harmless());
            Fault { name: "end".to_owned(), start_ns: end_ns - 1, end_ns, after: None, shared: None, inject }
        }));
        (plan, slots[0])
    }

    /// Asks `question` of `base` in a run that is stored. A process that ends about as often without it hasn't fallen.
    pub(super) fn run(&self, question: &Question, base: &Plan) -> Result<Ran> {
        self.run_within(question, base, u64::MAX)
    }

    /// The same, unless it takes more than these `polls`.
    pub(super) fn run_within(&self, question: &Question, base: &Plan, polls: u64) -> Result<Ran> {
        let mut ran = self.run_as_it_is(question, base, polls)?;
        for (role, node) in self.roles.iter().flat_map(|role| role.nodes.iter().map(move |node| (role, node)))
        {
            let exits = ran.course.own_exits(node, ran.window);
            if exits > 0 && self.usual_exits().get(&role.name).is_some_and(|usual| exits <= 2 * usual) {
                ran.course.forgive(node);
            }
        }
        Ok(ran)
    }

    fn usual_exits(&self) -> &BTreeMap<String, usize> {
        self.usual_exits.get_or_init(|| {
            let question = Question::new(Kind::Poison, &[], "there is no fault".to_owned()).lasting(CALM);
            // Without that run, each end counts.
            let Ok(ran) = self.run_as_it_is(&question, self.plan(), u64::MAX) else {
                return BTreeMap::new();
            };
            let most =
                |role: &Role| role.nodes.iter().map(|node| ran.course.own_exits(node, ran.window)).max();
            self.roles.iter().filter_map(|role| Some((role.name.clone(), most(role)?))).collect()
        })
    }

    fn run_as_it_is(&self, question: &Question, base: &Plan, polls: u64) -> Result<Ran> {
        let (system, (plan, slot)) = (self.system, self.planned(question, base));
        Activity::own().set(format!("measuring: {}", question.name));
        let course = Arc::new(Mutex::new(Course::new(&plan)));
        let watching = Arc::new(Mutex::new(Watching::new(&plan, vec![slot], &system.idle, Arc::default())));
        let budget = Budget { polls: polls.min(system.budget.polls), ..system.budget };
        let polled = Arc::new(AtomicU64::new(0));
        let (report, cut) = system.watched_within(budget, &Arc::default(), |limits| {
            let observers: Vec<Box<dyn Observer>> =
                vec![Box::new(Recorder(course.clone())), Box::new(Watcher(watching.clone()))];
            let limits = Limits { polled: Some(polled.clone()), ..limits };
            let options = Options { store: Some(&system.store), observers, limits, ..Options::default() };
            runner::run(&plan, system.stack, options)
        })?;
        let report = match cut {
            Some(cut) => return Err(cut.into()),
            None => report?,
        };
        if system.is_stopped() {
            return Err(Void(OUT_OF_TIME.to_owned()).into());
        } else if report.cut_off == Some(CutOff::Polls) {
            return Err(Void(TOO_BUSY.to_owned()).into());
        } else if let Some(why) = report.nothing_served.clone().filter(|_| report.is_error) {
            return Err(Void(format!("its run had an error: {why}")).into());
        }
        let (course, seen) = (unshared(course), unshared(watching).finish().remove(0));
        let first_ns = question.harms.iter().map(|harm| harm.after_ns).min().unwrap_or(0);
        let window =
            Window { from_ns: slot.window.from_ns + first_ns, to_ns: slot.window.healed_ns, ..slot.window };
        let lost = if self.is_pipeline() { course.lost_messages(&report) } else { self.lost_writes(&seen) };
        Ok(Ran {
            course,
            window,
            seen,
            lost,
            polls: polled.load(Ordering::Relaxed),
            seed: plan.seed,
            run: report.stored.map(|stored| stored.name()),
        })
    }

    /// What `ran` has done to the replicas of `roles`, and to their users.
    pub(super) fn measured(&self, ran: &Ran, roles: &[String], event: String) -> Result<Trial> {
        let set = ReplicaSet::of(self.roles.iter().filter(|role| roles.contains(&role.name)));
        if ran.course.losses(ran.window).is_none() {
            return Err(Void("no request or message came during its run".to_owned()).into());
        }
        let of = |set: &ReplicaSet| {
            ran.course.trial(set, ran.window, set.roles.iter().all(|role| self.start.workers.contains(role)))
        };
        let mut trial = of(&set);
        let others = self
            .replica_sets()
            .into_iter()
            .filter(|other| other.roles.iter().all(|role| !roles.contains(role)));
        for other in others.map(|other| of(&other)).filter(|other| other.fallen() > 0) {
            trial.back = trial.back.max(other.back);
            if other.losses.lasting_share > trial.losses.lasting_share {
                trial.losses = other.losses;
            }
            trial.dragged.push(Dragged {
                fallen: other.fallen(),
                roles: other.roles,
                replicas: other.replicas,
            });
        }
        let half_done = damaged(&ran.seen, Damage::HalfDone);
        (trial.losses.writes, trial.losses.are_half_done) =
            (ran.lost + half_done, ran.lost == 0 && half_done > 0);
        Ok(Trial { event, age_ns: self.age_ns, seed: ran.seed, run: ran.run.clone(), ..trial })
    }

    /// The plan in which the roles that stay down in `trial` have a restart policy, with words for that.
    pub(super) fn with_restarts(&self, trial: &Trial) -> Option<(String, Plan)> {
        let has_fallen = |role: &String| {
            trial.roles.contains(role) || trial.dragged.iter().any(|set| set.roles.contains(role))
        };
        let roles =
            self.roles.iter().filter(|role| has_fallen(&role.name) && role.restart != Restart::Always);
        let (names, mut plan) =
            (Vec::from_iter(roles.clone().map(|role| role.name.clone())), self.plan().clone());
        plan.settings.extend(roles.map(|role| (role.key("restart"), "docker".to_owned())));
        (trial.back >= Back::Partly && !names.is_empty())
            .then(|| (format!("set `restart: always` for {}", words::roles(&names)), plan))
    }

    fn lost_writes(&self, seen: &Seen) -> u64 {
        let caches = Targets::of(self.plan()).caches;
        let of_stores = seen.data.iter().filter(|(store, _)| !caches.contains(&store.name));
        of_stores.map(|(_, data)| data.lost as u64).sum::<u64>() + damaged(seen, Damage::Lost)
    }
}

/// The number of confirmed requests that have this `damage`.
fn damaged(seen: &Seen, damage: Damage) -> u64 {
    let broken = seen.round.iter().flat_map(|round| &round.broken);
    broken
        .filter(|one| one.damage.as_ref().is_some_and(|(own, _)| *own == damage))
        .map(|one| one.count as u64)
        .sum()
}
