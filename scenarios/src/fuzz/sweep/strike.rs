//! A strike: the faults that one run adds to the plan.

use super::census;
use super::system::{REPLICAS_MIN, System};
use super::times::{MILLISECOND, Pace, SECOND};
use crate::fuzz::RunResult;
use crate::retime::{retime, span};
use crate::scope::Scope;
use invariants::tolerances::{FAILOVER_OUTAGE_NS, SERVED_WITHIN_NS};
use invariants::{errors, outages, processes, recovers, service};
use serde::{Deserialize, Serialize};
use sim::fault::{After, Cause, Fault, Inject, SWEPT};
use sim::plan::Plan;
use sim::stack::PROGRAMS;
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

/// The load goes on for at least this time after a strike, so that requests show what it did.
const AFTER_NS: u64 = 2 * SECOND;
/// The same if that was too short to decide whether the system recovers.
const PROLONGED_NS: u64 = 20 * SECOND;
/// The same for a cluster, which has the time of a failover.
const CLUSTER_PROLONGED_NS: u64 = FAILOVER_OUTAGE_NS + SERVED_WITHIN_NS;

/// The rate of requests that doubles the work of an idle system, and the work of a restart.
const BUSY_PER_S: f64 = 20.0;
const RESTART_MS: u64 = 2_000;

/// A family of strikes. Families take turns, so that each has had its likeliest strikes when time is up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Family {
    /// A crash at a point.
    Crash,
    /// A power loss at a point.
    PowerLoss,
    /// Crashes at many points, in one run.
    CrashSeries,
    /// Power losses at many points, in one run.
    PowerLossSeries,
    /// A power loss when a changed name is durable, and unsynced data isn't.
    LatePowerLoss,
    /// Nodes go down or are cut off, at a time.
    Outage,
    /// Steps of clocks.
    Clock,
    /// A disk is full, fails or hangs.
    Disk,
    /// Damage to a file or the disk of one replica.
    Damage,
    /// A crash or power loss without a warm start.
    FirstStart,
    /// A second strike while a node recovers from the first.
    Recovery,
    /// A second strike at another point.
    Pair,
    /// Several random faults. Only stored sweeps of earlier versions have it.
    Mix,
    /// Cuts among the replicas of a cluster.
    Partition,
    /// Many short faults, under a drawn workload.
    Dense,
    /// Threads lose their cores for moments.
    Stall,
}

impl Family {
    /// Its strikes, in words.
    pub fn words(self) -> &'static str {
        match self {
            Self::Crash => "crash points",
            Self::PowerLoss => "power-loss points",
            Self::CrashSeries => "series of crashes",
            Self::PowerLossSeries => "series of power losses",
            Self::LatePowerLoss => "power losses after a changed name",
            Self::Outage => "outages",
            Self::Clock => "clock steps",
            Self::Disk => "failing disks",
            Self::Damage => "damaged files",
            Self::FirstStart => "points of the first start",
            Self::Recovery => "points during recovery",
            Self::Pair => "pairs of points",
            Self::Mix => "mixes of faults",
            Self::Partition => "partitions",
            Self::Dense => "chaos runs",
            Self::Stall => "stalled threads",
        }
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Strike {
    pub(super) family: Family,
    /// Strikes of a lower rank are likelier to find a bug.
    pub(super) rank: u32,
    /// With only the ends of their names. One that waits until the load ends has no end yet.
    faults: Vec<Fault>,
    /// When its last fault begins, and when all are over.
    pub(super) at_ns: u64,
    pub(super) over_ns: u64,
    /// The role that its last fault is about, and the nodes that this takes down.
    pub(super) role: String,
    pub(super) down: Vec<String>,
    is_cold: bool,
    is_prolonged: bool,
    /// Whether it is one fault after another, or one that no failover ends.
    pub(super) is_lasting: bool,
    /// The faults of each series, of which only one must happen.
    pub(super) series: Vec<Range<usize>>,
    /// How long the load goes on after it.
    after_ns: u64,
    /// How much longer the drain may take, since that load was cut short.
    owed_ns: u64,
    /// The strikes that it has one after another, if it is a chain.
    #[serde(skip)]
    pub(super) parts: Vec<Self>,
    /// The number of dense runs before it, if it is one.
    #[serde(skip)]
    pub(super) number: u64,
    /// The style of a dense run, and its recipe in words.
    #[serde(skip)]
    pub(super) recipe: Option<(&'static str, String)>,
    /// The plan that it adds its faults to, if that isn't the system's.
    #[serde(skip)]
    base: Option<Arc<Plan>>,
}

impl Strike {
    /// A strike without faults yet.
    pub(super) fn new(family: Family, rank: u32, role: &str) -> Self {
        let (faults, down, is_cold) = (Vec::new(), Vec::new(), family == Family::FirstStart);
        let (role, after_ns) = (role.to_owned(), AFTER_NS);
        Self {
            family,
            rank,
            faults,
            at_ns: 0,
            over_ns: 0,
            role,
            down,
            is_cold,
            is_prolonged: false,
            is_lasting: false,
            series: Vec::new(),
            after_ns,
            owed_ns: 0,
            parts: Vec::new(),
            number: 0,
            recipe: None,
            base: None,
        }
    }

    /// Makes it a strike at `plan`, in place of the system's.
    pub(super) fn on(self, plan: Arc<Plan>) -> Self {
        Self { base: Some(plan), ..self }
    }

    pub(super) fn of_recipe(self, number: u64, style: &'static str, words: String) -> Self {
        Self { number, recipe: Some((style, words)), ..self }
    }

    /// Adds `number` to the name of its last fault, which then draws other random numbers than in other strikes.
    pub(super) fn numbered(mut self, number: u64) -> Self {
        self.faults.last_mut().into_iter().for_each(|fault| fault.name = format!("-{number}"));
        self
    }

    pub(super) fn lasting(self) -> Self {
        Self { is_lasting: true, ..self }
    }

    /// Lets the load go on for this time after it.
    pub(super) fn followed_by(self, after_ns: u64) -> Self {
        Self { after_ns, ..self }
    }

    /// Names the domain of each of its faults.
    pub(super) fn sharing(mut self, domains: impl Iterator<Item = String>) -> Self {
        self.faults.iter_mut().zip(domains).for_each(|(fault, domain)| fault.shared = Some(domain));
        self
    }

    /// Makes all its faults one series, if it has any.
    pub(super) fn into_series(mut self) -> Self {
        if self.faults.is_empty() {
            return self;
        }
        self.series.clear();
        self.series.push(0..self.faults.len());
        self.lasting()
    }

    pub(super) fn is_prolonged(&self) -> bool {
        self.is_prolonged
    }

    /// The same with a longer load after it, unless it has that or more.
    pub(super) fn prolonged(&self, system: &System) -> Option<Self> {
        let after_ns = if system.is_cluster { CLUSTER_PROLONGED_NS } else { PROLONGED_NS };
        (self.after_ns < after_ns).then(|| Self { rank: 0, after_ns, is_prolonged: true, ..self.clone() })
    }

    /// The same at this `pace`, if that saves much. Only strikes without a
    /// limit for their outages have one.
    pub(super) fn hurried(&self, system: &System, pace: Pace) -> Option<Self> {
        let (first_ns, _) = span(&self.faults).filter(|_| self.is_lasting && self.faults.len() > 1)?;
        let mut faults = self.faults.clone();
        retime(&mut faults, first_ns, |length_ns, active| {
            let most_ns = |fault: &&Fault| match &fault.inject {
                Inject::Flap(flap) => pace.fault_ns.max(2 * flap.down_ns + flap.up_ns),
                _ => pace.fault_ns,
            };
            length_ns.min(active.iter().map(most_ns).max().unwrap_or(pace.calm_ns))
        });
        let (at_ns, (_, over_ns), after_ns) =
            (faults.last()?.start_ns, span(&faults)?, self.after_ns.min(pace.fault_ns));
        // In a chain, it needs no start of its own.
        let short_ns = over_ns + after_ns - first_ns;
        let long_ns = (self.over_ns + self.after_ns).max(system.plan.duration_ns);
        (3 * short_ns <= 2 * long_ns).then(|| Self {
            faults,
            at_ns,
            over_ns,
            after_ns,
            owed_ns: self.after_ns - after_ns,
            ..self.clone()
        })
    }

    /// Adds the faults of `next` after its own, unless that makes more than `most`, or a law would go unjudged.
    pub(super) fn chain(&mut self, next: &Self, system: &System, most: usize) -> bool {
        let is_judged = |strike: &Self| {
            !strike.excused(system).iter().any(|law| [processes::LAW.name, recovers::LAW.name].contains(law))
        };
        if self.family != next.family
            || self.faults.len() + next.faults.len() > most
            || !is_judged(self)
            || !is_judged(next)
        {
            return false;
        }
        if self.parts.is_empty() {
            self.parts.push(self.clone());
        }
        self.parts.push(next.clone());
        let (mut faults, first) = (next.faults.clone(), self.faults.len());
        retime(&mut faults, self.over_ns + self.after_ns, |length_ns, _| length_ns);
        self.series.extend(next.series.iter().map(|series| first + series.start..first + series.end));
        for fault in faults {
            (self.at_ns, self.over_ns) = (fault.start_ns, self.over_ns.max(fault.end_ns));
            self.faults.push(fault);
        }
        (self.after_ns, self.owed_ns) = (next.after_ns, self.owed_ns.max(next.owed_ns));
        (self.role, self.down) = (next.role.clone(), next.down.clone());
        true
    }

    /// Whether it is of a kind after which the calls are counted again, for second strikes.
    pub(super) fn has_seconds(&self) -> bool {
        use Family as F;
        !self.is_lasting
            && !matches!(self.family, F::Recovery | F::Pair | F::Clock | F::FirstStart | F::Partition)
    }

    /// Whether its run shows no recovery, although it is prolonged.
    pub(super) fn hangs(&self, result: &RunResult) -> bool {
        self.is_prolonged() && matches!(result, RunResult::Ended(summary) if census::is_undecided(summary))
    }

    /// A strike that begins with the faults of this one.
    pub(super) fn then(&self, family: Family, rank: u32, role: &str) -> Self {
        // The empty series keeps later faults from joining an earlier one.
        let series = self.series.iter().cloned().chain(std::iter::once(0..0)).collect();
        Self {
            family,
            rank,
            role: role.to_owned(),
            after_ns: AFTER_NS,
            is_prolonged: false,
            series,
            parts: Vec::new(),
            ..self.clone()
        }
    }

    /// Adds a fault at a time.
    pub(super) fn at(self, start_ns: u64, length_ns: u64, inject: Inject) -> Self {
        let hit = inject.targets().into_iter().map(str::to_owned).collect();
        let end_ns = start_ns + length_ns;
        let fault = Fault { name: String::new(), start_ns, end_ns, after: None, shared: None, inject };
        self.with(fault, [start_ns, end_ns], hit)
    }

    /// Adds a fault that waits from `start_ns` on for an event, which comes at `event_ns`, and then hits the nodes `hit`.
    pub(super) fn after(
        self,
        [start_ns, event_ns]: [u64; 2],
        after: After,
        inject: Inject,
        hit: Vec<String>,
    ) -> Self {
        let at_ns = event_ns + after.delay_ns;
        let times = [at_ns, at_ns + after.length_ns];
        let fault =
            Fault { name: String::new(), start_ns, end_ns: 0, after: Some(after), shared: None, inject };
        self.with(fault, times, hit)
    }

    /// Adds a fault to its series. It happens between two times, if its event comes.
    pub(super) fn within(mut self, [start_ns, end_ns]: [u64; 2], after: After, inject: Inject) -> Self {
        let next = self.faults.len();
        match self.series.last_mut().filter(|series| series.end == next) {
            Some(series) => series.end += 1,
            None => self.series.push(next..next + 1),
        }
        self.is_lasting = true;
        let fault = Fault { name: String::new(), start_ns, end_ns, after: Some(after), shared: None, inject };
        self.with(fault, [end_ns, end_ns], Vec::new())
    }

    /// Adds a fault that a scenario has drawn.
    pub(super) fn and(self, fault: Fault) -> Self {
        let times_ns = [fault.start_ns, fault.end_ns];
        self.with(Fault { name: format!("-{}", fault.name), ..fault }, times_ns, Vec::new())
    }

    fn with(mut self, fault: Fault, [at_ns, end_ns]: [u64; 2], hit: Vec<String>) -> Self {
        self.down = if fault.inject.restarts() { hit } else { Vec::new() };
        self.faults.push(fault);
        Self { at_ns, over_ns: self.over_ns.max(end_ns), ..self }
    }

    /// Whether `scope` allows all its faults. A program may need its restart after a disk has failed.
    pub(super) fn is_within(&self, scope: &Scope) -> bool {
        let own = if self.family == Family::Disk { 1 } else { self.faults.len() };
        self.faults.iter().take(own).all(|fault| scope.allows(fault.inject.word()))
    }

    /// The number of its faults.
    pub(super) fn len(&self) -> usize {
        self.faults.len()
    }

    /// The kind of its last fault.
    pub(super) fn kind(&self) -> &'static str {
        self.faults.last().map_or("", |fault| fault.inject.word())
    }

    /// What it does, without the times and numbers that each change of a program moves.
    pub(super) fn likeness(&self) -> String {
        let fault = |fault: &Fault| {
            // A series has too many events for all to stay.
            let after = fault.after.as_ref().filter(|_| !self.is_lasting);
            format!(
                "{} {:?}",
                fault.inject.word(),
                after.map(|after| sim::fault::Trigger::from(&after.event).event)
            )
        };
        let faults = BTreeSet::from_iter(self.faults.iter().map(fault));
        format!("{:?} {} {faults:?}", self.family, self.role).replace(|sign: char| sign.is_ascii_digit(), "")
    }

    /// The kinds of its faults, and whether each hits several nodes.
    pub(super) fn means(&self) -> BTreeSet<(&'static str, bool)> {
        self.faults.iter().map(|fault| (fault.inject.word(), fault.inject.targets().len() > 1)).collect()
    }

    /// Whether its run must be longer than `duration_ns`.
    pub(super) fn is_late(over_ns: u64, duration_ns: u64) -> bool {
        over_ns + AFTER_NS > duration_ns
    }

    pub(super) fn has_own_plan(&self, system: &System) -> bool {
        *self.base(system) != system.plan
    }

    fn base<'a>(&'a self, system: &'a System) -> &'a Plan {
        self.base.as_deref().unwrap_or(&system.plan)
    }

    fn duration_ns(&self, system: &System) -> u64 {
        let own_ns = self.base(system).duration_ns;
        let end_ns =
            if self.is_prolonged() { self.over_ns.max(own_ns) } else { self.over_ns } + self.after_ns;
        if end_ns > own_ns { end_ns.next_multiple_of(SECOND) } else { own_ns }
    }

    /// About what its run costs, in milliseconds of an idle system. No host changes that, so it can decide the order of strikes.
    pub(super) fn work(&self, system: &System) -> u64 {
        let load = &self.base(system).workload;
        let rate_per_s = load.steps.last().map_or(load.rate_per_s, |step| step.rate_per_s);
        let running_ms = (self.duration_ns(system) / MILLISECOND) as f64 * (1.0 + rate_per_s / BUSY_PER_S);
        running_ms as u64 + self.restarts() * RESTART_MS
    }

    /// How many nodes restart if all its faults happen.
    pub(super) fn restarts(&self) -> u64 {
        let downs = self.faults.iter().filter(|fault| fault.inject.kind().takes_down);
        downs.map(|fault| fault.inject.targets().len() as u64).sum()
    }

    /// The plan of its run.
    pub(super) fn plan(&self, system: &System) -> Plan {
        let mut plan = Plan { duration_ns: self.duration_ns(system), ..self.base(system).clone() };
        plan.drain_ns += self.owed_ns;
        if self.is_cold {
            plan.disk.warm_ns = 0;
            plan = crate::boot::without(plan);
        }
        for (number, fault) in (1..).zip(&self.faults) {
            let end_ns = if fault.end_ns == 0 { plan.duration_ns } else { fault.end_ns };
            let mut fault = Fault { name: format!("{SWEPT}{number}{}", fault.name), end_ns, ..fault.clone() };
            if let Some(After { event: Cause::FaultStart(first) | Cause::FaultEnd(first), .. }) =
                &mut fault.after
            {
                *first = self.name_of(first).unwrap_or_else(|| first.clone());
            }
            plan.faults.push(fault);
        }
        // TCP's pauses double, so what a cut has dropped may be sent again long after its end.
        let is_cut = |fault: &Fault| matches!(fault.inject, Inject::Cut(_) | Inject::Flap(_));
        plan.network.drain_after_retransmissions |= system.is_cluster && plan.faults.iter().any(is_cut);
        if self.faults.iter().any(|fault| matches!(fault.inject, Inject::Stall(_))) {
            crate::planner::stalls::prepare(&mut plan);
        }
        let excused = self.excused(system);
        plan.expect.extend(excused.into_iter().map(|law| (law.to_owned(), "any".to_owned())));
        plan
    }

    /// The name in its plan of the first fault that a scenario has called `name`.
    fn name_of(&self, name: &str) -> Option<String> {
        let is_it =
            |fault: &Fault| fault.name.strip_prefix('-').and_then(|own| own.split('.').next()) == Some(name);
        let (number, fault) = (1..).zip(&self.faults).find(|(_, fault)| is_it(fault))?;
        Some(format!("{SWEPT}{number}{}", fault.name))
    }

    /// The laws that a correct system may break under this strike.
    fn excused(&self, system: &System) -> Vec<&'static str> {
        let has = |is_it: fn(&Inject) -> bool| self.faults.iter().any(|fault| is_it(&fault.inject));
        let is_emptied = system.plan.stack == PROGRAMS && has(|inject| matches!(inject, Inject::LostDisk(_)));
        // A failed sync leaves a hole in a file, which is damage if other replicas have the data.
        let is_replica =
            system.roles.iter().any(|role| role.name == self.role && role.nodes.len() >= REPLICAS_MIN);
        let has_hole =
            system.is_cluster && is_replica && has(|inject| matches!(inject, Inject::FailedSync(_)));
        // A node may refuse to start without its data, though its clients wait for it.
        let may_refuse = is_emptied || has_hole || has(|inject| matches!(inject, Inject::Damage(_)));
        // Limits of outages are meant for one fault.
        let tests_failover =
            self.faults.iter().all(|fault| fault.end_ns > fault.start_ns + FAILOVER_OUTAGE_NS);
        let is_repeated = self.is_lasting || self.family == Family::Disk && !tests_failover;
        // A program may refuse to start without the names of its peers.
        let starts_without_names = self.faults.iter().any(
            |fault| matches!(&fault.inject, Inject::NoNames(on) if on.nodes.iter().any(|node| self.down.contains(node))),
        );
        [
            (processes::LAW.name, is_emptied || starts_without_names),
            (recovers::LAW.name, may_refuse),
            (errors::LAW.name, may_refuse),
            (outages::LAW.name, may_refuse || is_repeated),
            (service::SERVICE.name, is_repeated),
            (service::RESILIENCE.name, is_repeated),
        ]
        .into_iter()
        .filter_map(|(law, is_excused)| is_excused.then_some(law))
        .collect()
    }
}
