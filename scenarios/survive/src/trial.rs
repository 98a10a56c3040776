//! The runs of a review of a deployed system: what a request needs, what can happen to that, and what may cure it.

mod containers;
mod gaps;
mod pods;

pub use gaps::Gaps;
pub use programs::cluster::{Needs, Reason, Stop};

use crate::cluster::stand_ins;
use crate::question::Question;
use crate::roles::{self, Link};
use crate::start::Start;
use crate::system::System;
use crate::{SECOND_NS, setting, stores, timetable};
use anyhow::{Result, ensure};
use programs::cluster::{Setup, Workload};
use scenarios::case::Case;
use scenarios::diagnostics::nearest;
use sim::description::{self, Work};
use sim::plan::{Arrivals, Plan};
use std::collections::BTreeSet;
use std::ops::Range;

/// Requests a second of users, and to each store. Fewer couldn't tell up from down, and more would only slow runs down.
const RATE_PER_S: u32 = 2;
/// The keys that clients write. All are read before and after an event.
const KEYS: &str = "4";

/// One entrance of a system.
#[derive(Clone, Debug)]
pub struct Subject {
    plan: Plan,
    /// What a request needs, the entrance first.
    pub way: Vec<Stop>,
    /// Whether stand-ins run for all of that.
    pub has_stand_ins: bool,
    ready_ns: u64,
    links: BTreeSet<Link>,
    idle: BTreeSet<String>,
}

/// How a review tries events.
#[derive(Clone, Copy)]
pub struct Effort<'a> {
    /// Runs of each case of hosts and zones. Others get half as many.
    pub seeds: u64,
    /// For how many seconds an event of a kind lasts. No run has it for longer.
    pub seconds: &'a dyn Fn(&str) -> u64,
}

/// A changed system.
#[derive(Clone, Debug)]
pub struct Remedy {
    /// The change as a phrase.
    pub name: String,
    /// The change as a patch.
    pub patch: String,
    /// The names of the smaller remedies that it contains.
    pub contains: Vec<String>,
    /// The system with it.
    pub subject: Subject,
}

impl Effort<'_> {
    fn few(&self) -> u64 {
        self.seeds.div_ceil(2).max(2).min(self.seeds)
    }
}

impl System<'_> {
    /// Where users enter: at the `stated` workloads, or else where the manifests say.
    ///
    /// # Errors
    /// If a name in `stated` or `needs` is no workload.
    pub fn entrances(&self, stated: &[String], needs: &Needs) -> Result<Vec<Stop>> {
        let names = Vec::from_iter(roles::serving(&self.plan, &self.idle).into_iter().map(|role| role.name));
        let objects = Setup::of(&self.plan).map(|setup| setup.objects);
        let names = Vec::from_iter(
            names.into_iter().filter(|name| objects.as_ref().is_none_or(|all| all.index_of(name).is_some())),
        );
        let objects = objects.unwrap_or_default();
        let needed = needs.values().flatten().filter(|name| objects.stop_at_pod(name).is_none());
        for name in stated.iter().chain(needs.keys()).chain(needed) {
            ensure!(
                names.contains(name),
                "`{name}` is no workload that runs here; {}",
                nearest(name, names.iter().map(String::as_str)).map_or_else(
                    || format!("there are {}", names.join(", ")),
                    |near| format!("did you mean `{near}`?")
                )
            );
        }
        let mut all = Vec::from_iter(stated.iter().map(|role| objects.stop_at(role, Reason::Stated)));
        if all.is_empty() {
            all = objects.reviewed_entrances(needs);
        }
        if all.is_empty() {
            // Before the start, users don't go to a stand-in yet.
            let mut plan = self.plan.clone();
            stand_ins::replace(&mut plan, &stand_ins::all(&self.plan));
            all.extend(stores::entrances(&plan).first().map(|role| objects.stop_at(role, Reason::Guessed)));
        }
        Ok(all)
    }

    /// The plan in which users go to `entrance`, if its program runs and they go elsewhere now. It must be started to see their way.
    pub fn redirected(&self, start: &Start, unstarted: &Plan, entrance: &Stop) -> Option<Plan> {
        let role = &entrance.roles[0];
        if self.needs_stand_ins(start, entrance)
            || entrance.roles.contains(stores::entrances(&self.plan).first()?)
        {
            return None;
        }
        let mut plan = unstarted.clone();
        let port = Setup::of(&plan).and_then(|setup| setup.objects.port_of(role));
        let port = port.map_or(setting(&plan, &format!("{role}.ready")).to_owned(), |port| port.to_string());
        plan.settings
            .retain(|name, _| !["workload.description", "workload.other-ports"].contains(&name.as_str()));
        plan.settings.insert("workload.target".to_owned(), role.clone());
        plan.settings.extend(port.parse::<u16>().is_ok().then(|| ("workload.port".to_owned(), port)));
        Some(plan)
    }

    /// Whether stand-ins will serve all `entrances`, whatever a start of the remaining programs shows.
    pub fn needs_no_start(&self, entrances: &[Stop]) -> bool {
        let replaced = stand_ins::workloads(&self.plan);
        let objects = Setup::of(&self.plan).map(|setup| setup.objects).unwrap_or_default();
        let has_own = roles::serving(&self.plan, &self.idle).iter().any(|role| {
            role.instance.is_none()
                && objects.index_of(&role.name).is_some()
                && !replaced.contains(&role.name)
        });
        let is_replaced = |stop: &Stop| stop.roles.iter().any(|role| replaced.contains(role));
        !replaced.is_empty() && (!has_own || entrances.iter().all(is_replaced))
    }

    fn needs_stand_ins(&self, start: &Start, entrance: &Stop) -> bool {
        let replaced = stand_ins::workloads(&self.plan);
        stand_ins::replace_application(&self.plan, &start.usage)
            || entrance.roles.iter().any(|role| replaced.contains(role))
    }

    /// What is reviewed of `entrance`, which is one of `entrances`.
    pub fn subject(&self, start: &Start, entrance: &Stop, entrances: &[Stop], needs: &Needs) -> Subject {
        let objects = Setup::of(&self.plan).map(|setup| setup.objects).unwrap_or_default();
        let (has_stand_ins, mut way) = (self.needs_stand_ins(start, entrance), vec![entrance.clone()]);
        if has_stand_ins {
            way = objects.way(entrance, entrances, needs);
        }
        let serving = roles::serving(&self.plan, &self.idle);
        for role in serving
            .iter()
            .filter(|role| !has_stand_ins && !role.is_outside && start.usage.roles.contains(&role.name))
        {
            let role = objects.workload_of(&role.name).map_or(&role.name, |workload| &workload.role);
            if way.iter().all(|stop| !stop.roles.contains(role)) {
                way.push(Stop { caller: Some(0), ..objects.stop_at(role, Reason::Observed) });
            }
        }
        let (plan, links, idle) = (self.plan.clone(), start.links.clone(), self.idle.clone());
        Subject { plan, way, has_stand_ins, ready_ns: start.ready_ns, links, idle }
    }
}

impl Subject {
    /// The name of its system.
    pub fn name(&self) -> &str {
        &self.plan.scenario
    }

    /// Its plan without events.
    pub fn plan(&self) -> &Plan {
        &self.plan
    }

    /// The same entrance in a changed `plan`.
    #[must_use]
    pub fn with_plan(&self, plan: Plan) -> Self {
        Self { plan, ..self.clone() }
    }

    /// The same system, in which stand-ins pass requests along `way`.
    #[must_use]
    pub fn with_stand_ins(&self, way: Vec<Stop>) -> Self {
        Self { way, has_stand_ins: true, ..self.clone() }
    }

    /// The number of replicas of which a request needs one at `stop`.
    pub fn replicas(&self, stop: &Stop) -> u32 {
        let of_cluster = |setup: Setup| {
            let cluster = programs::cluster::Cluster::new(setup.objects, setup.hosts, 0);
            stop.roles
                .iter()
                .filter_map(|role| cluster.objects.index_of(role))
                .map(|index| cluster.wanted(index))
                .sum()
        };
        let nodes = self.plan.nodes.iter().filter(|node| stop.roles.contains(&node.role)).count();
        let all = Setup::of(&self.plan).map_or(u32::try_from(nodes).unwrap_or(1), of_cluster);
        if stop.pod.is_empty() { all } else { 1 }
    }

    /// Each n-th client is a user. The others write probe keys to stores.
    pub fn users_apart(&self) -> u32 {
        if self.has_stand_ins { 1 } else { u32::try_from(stores::stores(&self.plan).len()).unwrap_or(1) }
    }

    /// All that can happen to it.
    pub fn cases(&self, effort: Effort<'_>) -> Vec<Case> {
        if crate::cluster::is_cluster(&self.plan) {
            pods::cases(self, effort)
        } else {
            containers::cases(self, effort)
        }
    }

    /// The changes that may help against the cases that `hurt`, the smaller ones first.
    pub fn remedies(&self, hurt: &[&Case]) -> Vec<Remedy> {
        if crate::cluster::is_cluster(&self.plan) {
            pods::remedies(self, hurt)
        } else {
            containers::remedies(self, hurt)
        }
    }

    /// Whether clients write and read again, so that they see lost data.
    fn checks_writes(&self) -> bool {
        let writes = stores::stores(&self.plan).len() > 1
            || description::Workload::of(&self.plan.settings).work != Work::Pages
            || !setting(&self.plan, "workload.http-create").is_empty();
        let writes = if stores::has_app_users(&self.plan) { judge::has_load(&self.plan) } else { writes };
        writes && !self.has_stand_ins
    }

    /// The stores on its way whose data must last.
    fn keepers(&self) -> Vec<String> {
        let keeps =
            |role: &&String| self.is_store(role) && !self.is_cache(role) && !self.stores_elsewhere(role);
        self.roles().filter(keeps).cloned().collect()
    }

    /// Whether `role` has no lasting volume, and leaves its data to a store that it calls and that has one.
    fn stores_elsewhere(&self, role: &str) -> bool {
        let Some(Setup { objects, .. }) = Setup::of(&self.plan) else { return false };
        let Some(own) = objects.workload_of(role).filter(|own| !own.has_lasting_volume()) else {
            return false;
        };
        let image = |one: &Workload| setting(&self.plan, &format!("{}.image", one.role));
        let is_product = own.is_known_store || sim::description::Product::image_needs_majority(image(own));
        // Other stores keep only their metadata in the likes of ZooKeeper.
        let has_data = |other: &Workload| {
            image(other) == image(own)
                || !is_product && !sim::description::Product::image_needs_majority(image(other))
        };
        objects
            .callees(own)
            .any(|other| other.is_store && !other.is_cache && other.has_lasting_volume() && has_data(other))
    }

    /// Whether `role` is a store that may start empty.
    pub fn is_cache(&self, role: &str) -> bool {
        roles::all(&self.plan).iter().any(|one| one.name == role && one.is_cache)
            || Setup::of(&self.plan)
                .is_some_and(|setup| setup.objects.workload_of(role).is_some_and(|one| one.is_cache))
    }

    /// The workloads on its way.
    pub fn roles(&self) -> impl Iterator<Item = &String> {
        self.way.iter().flat_map(|stop| &stop.roles)
    }

    /// Whether `role` is a store, which is upgraded far less often than an application.
    pub fn is_store(&self, role: &str) -> bool {
        let is_product = roles::all(&self.plan).iter().any(|one| one.name == role && one.is_store());
        is_product
            || Setup::of(&self.plan)
                .is_some_and(|setup| setup.objects.workload_of(role).is_some_and(|one| one.is_store))
    }
}

/// The run of `question` with the seed of this `number`, and the time for which it lasts there. The system is ready after `ready`
/// seconds, and gets `wait` seconds to recover.
fn run(base: &Plan, question: &Question, number: u64, ready: u64, wait: u64) -> (Plan, Range<u64>) {
    let mut base = Plan { seed: base.seed.wrapping_add(number), ..base.clone() };
    let stores = u32::try_from(stores::stores(&base).len()).unwrap_or(1);
    base.workload.rate_per_s = f64::from(stores * RATE_PER_S);
    base.settings.entry("workload.keys".to_owned()).and_modify(|keys| KEYS.clone_into(keys));
    base.workload.arrivals = Arrivals::Even;
    // Downtime is counted by the second, so the event begins with one.
    let round_ns = timetable::round_ns(&base);
    let ready_ns = ready * SECOND_NS + round_ns.next_multiple_of(SECOND_NS) - round_ns;
    let (mut plan, slots) = timetable::plan(&base, &[question], ready_ns, wait * SECOND_NS);
    plan.variant = Some(question.name.clone());
    (plan, slots[0].window.from_ns..slots[0].window.healed_ns)
}
