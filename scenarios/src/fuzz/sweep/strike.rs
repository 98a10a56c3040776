//! A strike: the faults that one run adds to the plan.

use super::system::System;
use serde::Serialize;
use sim::fault::{After, Fault, Inject};
use sim::plan::Plan;

pub(super) const MILLISECOND: u64 = 1_000_000;
pub(super) const SECOND: u64 = 1_000 * MILLISECOND;

/// How long a struck node is down.
pub(super) const DOWN_NS: u64 = SECOND;
/// The load goes on for at least this time after a strike, so that requests show what it did.
const AFTER_NS: u64 = 2 * SECOND;

/// A family of strikes. Families take turns, so that each has had its likeliest strikes when time is up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Family {
    /// A crash at a point.
    Crash,
    /// A power loss at a point.
    PowerLoss,
    /// A power loss when a changed name is durable, and unsynced data isn't.
    LatePowerLoss,
    /// Nodes go down or are cut off, at a time.
    Outage,
    /// A step of clocks that stays.
    Clock,
    /// Damage to a file of one replica.
    Damage,
    /// A crash or power loss without a warm start.
    FirstStart,
    /// A second strike while a node recovers from the first.
    Recovery,
    /// A second strike at another point.
    Pair,
}

impl Family {
    /// Its strikes, in words.
    pub fn words(self) -> &'static str {
        match self {
            Self::Crash => "crash points",
            Self::PowerLoss => "power-loss points",
            Self::LatePowerLoss => "power losses after a changed name",
            Self::Outage => "outages",
            Self::Clock => "clock steps",
            Self::Damage => "damaged files",
            Self::FirstStart => "points of the first start",
            Self::Recovery => "points during recovery",
            Self::Pair => "pairs of points",
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Strike {
    pub(super) family: Family,
    /// Strikes of a lower rank are likelier to find a bug.
    pub(super) rank: u32,
    /// Without names. One with a trigger has no end yet.
    faults: Vec<Fault>,
    /// When its last fault begins, and when all are over.
    pub(super) at_ns: u64,
    pub(super) over_ns: u64,
    /// The role that its last fault is about, and the nodes that this takes down.
    pub(super) role: String,
    pub(super) down: Vec<String>,
    is_cold: bool,
}

impl Strike {
    /// A strike without faults yet.
    pub(super) fn new(family: Family, rank: u32, role: &str) -> Self {
        let (faults, down, is_cold) = (Vec::new(), Vec::new(), family == Family::FirstStart);
        Self { family, rank, faults, at_ns: 0, over_ns: 0, role: role.to_owned(), down, is_cold }
    }

    /// A strike that begins with the faults of this one.
    pub(super) fn then(&self, family: Family, rank: u32, role: &str) -> Self {
        Self { family, rank, role: role.to_owned(), ..self.clone() }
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

    fn with(mut self, fault: Fault, [at_ns, end_ns]: [u64; 2], hit: Vec<String>) -> Self {
        let restarts = matches!(
            fault.inject,
            Inject::Crash(_) | Inject::PowerLoss(_) | Inject::GracefulStop(_) | Inject::Damage(_)
        );
        self.down = if restarts { hit } else { Vec::new() };
        self.faults.push(fault);
        Self { at_ns, over_ns: self.over_ns.max(end_ns), ..self }
    }

    /// The kind of its last fault.
    pub(super) fn kind(&self) -> &'static str {
        self.faults.last().map_or("", |fault| fault.inject.word())
    }

    /// Whether its run must be longer than `duration_ns`.
    pub(super) fn is_late(over_ns: u64, duration_ns: u64) -> bool {
        over_ns + AFTER_NS > duration_ns
    }

    /// The plan of its run.
    pub(super) fn plan(&self, system: &System) -> Plan {
        let mut plan = system.plan.clone();
        if Self::is_late(self.over_ns, plan.duration_ns) {
            plan.duration_ns = (self.over_ns + AFTER_NS).next_multiple_of(SECOND);
        }
        if self.is_cold {
            plan.disk.warm_ns = 0;
        }
        for (number, fault) in (1..).zip(&self.faults) {
            let end_ns = if fault.after.is_some() { plan.duration_ns } else { fault.end_ns };
            plan.faults.push(Fault { name: format!("sweep-{number}"), end_ns, ..fault.clone() });
        }
        if self.faults.iter().any(|fault| matches!(fault.inject, Inject::Damage(_))) {
            // A node that refuses to start with a damaged file is right, though its clients wait for it.
            for law in [&invariants::recovers::LAW, &invariants::outages::LAW] {
                plan.expect.insert(law.name.to_owned(), "any".to_owned());
            }
        }
        plan
    }
}
