//! Watches the programs during an experiment: whether one ends or spins, and the trail that leads there.

use super::{Found, Habit, Stop, harm};
use crate::clock::{first, now};
use crate::observe::Application;
use crate::programs::{self, Ending, Exit};
use crate::service::{Clues, Kind};
use crate::supervisor::{NoStart, STEADY, TICK};
use crate::timeline::{self, Hop, Trail};
use invariants::effects::Damage;
use invariants::outcomes::Harm;
use invariants::release::Release;
use sim::control;
use sim::history::NodeIndex;
use sim::time::sleep;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A program that has ended this often is kept down, since each start is costly.
const EXITS_MAX: usize = 3;
/// How long a broker may take to give the job of a dead worker to the next.
const REDELIVERY: Duration = Duration::from_secs(70);
/// A program spins if it makes this many calls in this time beyond the usual, or logs ten times as many lines.
const WINDOW: Duration = Duration::from_secs(5);
const CALLS_MAX: usize = 1500;
/// It also spins if it computes for most of this time. Experiments charge only loops and system calls, so other work takes far less.
const BUSY_MAX: Duration = Duration::from_secs(1);
/// A large request may rightly cause this many times as much work.
const LARGE_WORK_FACTOR: u32 = 20;
/// One request may have fewer processes killed for lack of memory, if their programs replace them: a broker needs a few deliveries
/// to set a job aside. The next kill comes within that time.
const KILLS_MAX: u64 = 6;
const KILLS_APART: Duration = Duration::from_secs(20);
/// How long after the system serves a program may still be starting.
const LATE: Duration = Duration::from_secs(60);

pub(in crate::explore) struct Watch<'a> {
    application: &'a Application,
    /// The nodes whose programs work without the experiment.
    pub(in crate::explore) nodes: Vec<NodeIndex>,
    /// The most calls that are no sign of spinning.
    calls_max: usize,
    /// When its trail begins, and since when no program may end.
    pub(in crate::explore) begun: Cell<Duration>,
    calm: Cell<Duration>,
    hops: RefCell<Vec<Hop>>,
    /// What the system does anyway; `None` until that is known.
    habits: RefCell<Option<BTreeSet<Habit>>>,
    /// By node, when it was last idle, and its CPU time then.
    idle: RefCell<BTreeMap<NodeIndex, [Duration; 2]>>,
    /// Whether the system is answering a large request, or has kept one.
    pub(in crate::explore) has_large_request: Cell<bool>,
    /// By node, its [kills](kills_of) before the latest poison; `None` without any.
    earlier_kills: RefCell<Option<BTreeMap<NodeIndex, u64>>>,
}

/// The number of processes of `node` that were killed for lack of memory, since its program started.
fn kills_of(node: NodeIndex) -> u64 {
    control::on(node, linux::inspect::memory_kills)
}

impl<'a> Watch<'a> {
    /// Ordinary requests make up to this many `calls`.
    pub(in crate::explore) fn new(application: &'a Application, calls: usize) -> Self {
        let mut nodes = programs::nodes();
        nodes.retain(|node| programs::is_running(*node) && programs::kind(*node) != Some(Kind::Job));
        let (begun, calm) = (now().into(), now().into());
        let (hops, habits, has_large_request, earlier_kills) = Default::default();
        let idle =
            RefCell::new(nodes.iter().map(|node| (*node, [now(), control::cpu_time(*node)])).collect());
        Self {
            application,
            nodes,
            calls_max: CALLS_MAX + 20 * calls,
            begun,
            calm,
            hops,
            habits,
            idle,
            has_large_request,
            earlier_kills,
        }
    }

    /// How many times the usual work is no sign of spinning.
    pub(in crate::explore) fn work_factor(&self) -> u32 {
        if self.has_large_request.get() { LARGE_WORK_FACTOR } else { 1 }
    }

    /// How long `node` may compute. No size of a request excuses an endless loop, and each second of one costs many real ones.
    fn busy_max(&self, node: NodeIndex) -> Duration {
        if control::on(node, linux::inspect::is_looping) { BUSY_MAX } else { BUSY_MAX * self.work_factor() }
    }

    /// From now on, counts the processes that are killed for lack of memory while their program goes on.
    pub(in crate::explore) fn count_kills(&self) {
        let counts = self.nodes.iter().map(|node| (*node, kills_of(*node)));
        self.earlier_kills.replace(Some(counts.collect()));
    }

    /// By node, those since then.
    fn kills(&self) -> BTreeMap<NodeIndex, u64> {
        let earlier = self.earlier_kills.borrow();
        let all =
            earlier.iter().flatten().map(|(node, count)| (*node, kills_of(*node).saturating_sub(*count)));
        all.filter(|(_, count)| *count > 0).collect()
    }

    /// The harm if these go on. It stops their role, since each start is costly.
    fn kill_loop(&self) -> Option<Stop> {
        let kills = self.kills();
        let count = Some(kills.values().sum::<u64>()).filter(|count| *count >= KILLS_MAX)?;
        let (node, _) = kills.iter().max_by_key(|(_, count)| **count)?;
        let role = self.role(*node);
        let mut clues = programs::clues(*node, [self.begun.get(), now()], &self.application.deployment.nodes);
        clues.error = Some("the kernel kills its process for lack of memory".to_owned());
        let sentence =
            format!("a process of {role} runs out of memory {count} times, and each new one does too");
        let mut found = self.with_trail(harm(Damage::Crash, &role, sentence), clues);
        found.trail.replicas[0] = kills.keys().filter(|node| self.role(**node) == role).count();
        found.since = Some(Release::V0_10);
        found.is_traced = true;
        self.replicas(&role).into_iter().for_each(control::crash);
        Some(Stop::Harm(found.into()))
    }

    /// From now on, programs may end with exit code 0, or stay busy, only if they have done so before.
    pub(in crate::explore) fn learn_habits(&self) {
        let ends = programs::exits(Duration::ZERO).into_iter().filter_map(|exit| self.habit_in(&exit));
        self.habits.replace(Some(ends.collect()));
        self.idle
            .borrow_mut()
            .retain(|node, [_, used]| control::cpu_time(*node).saturating_sub(*used) < BUSY_MAX);
    }

    pub(in crate::explore) fn forget_habits(&self) {
        self.habits.take();
    }

    pub(in crate::explore) fn may_have(&self, habit: &Habit) -> bool {
        self.habits.borrow().as_ref().is_none_or(|all| all.contains(habit))
    }

    /// Returns whether it is new.
    pub(in crate::explore) fn allow(&self, habit: Habit) -> bool {
        self.habits.borrow_mut().get_or_insert_default().insert(habit)
    }

    fn habit_in(&self, exit: &Exit) -> Option<Habit> {
        (exit.how == Ending::Success).then(|| Habit::Ends(self.role(exit.node)))
    }

    fn is_failure(&self, exit: &Exit) -> bool {
        self.nodes.contains(&exit.node) && self.habit_in(exit).is_none_or(|habit| !self.may_have(&habit))
    }

    /// The node that is in a loop without system calls. Each further one would cost a minute of CPU time.
    pub(in crate::explore) fn endless(&self) -> Option<NodeIndex> {
        Some(self.exits().into_iter().find(|exit| exit.how == Ending::Endless)?.node)
    }

    /// The node that has been computing for longest, and that time.
    fn busiest(&self) -> Option<(Duration, NodeIndex)> {
        self.habits.borrow().as_ref()?;
        let mut idle = self.idle.borrow_mut();
        for (node, [since, used]) in idle.iter_mut() {
            if control::cpu_time(*node).saturating_sub(*used) < (now() - *since) / 2 {
                (*since, *used) = (now(), control::cpu_time(*node));
            }
        }
        idle.iter()
            .map(|(node, [since, _])| (now() - *since, *node))
            .max()
            .filter(|(time, _)| !time.is_zero())
    }

    pub(in crate::explore) fn begin(&self) {
        self.begun.set(now());
        self.calm.set(now());
        self.hops.take();
    }

    pub(in crate::explore) fn role(&self, node: NodeIndex) -> String {
        self.application.wire.borrow().role(node).to_owned()
    }

    pub(in crate::explore) fn name(&self, node: NodeIndex) -> &str {
        &self.application.deployment.nodes[node.0 as usize].name
    }

    pub(in crate::explore) fn replicas(&self, role: &str) -> Vec<NodeIndex> {
        self.nodes.iter().copied().filter(|node| self.role(*node) == role).collect()
    }

    /// All but the stores.
    pub(in crate::explore) fn own(&self) -> Vec<NodeIndex> {
        let stores = crate::stores::services::products(&self.application.deployment);
        let is_own = |node: &NodeIndex| {
            programs::kind(*node) >= Some(Kind::Server) && !stores.contains_key(&self.role(*node))
        };
        self.nodes.iter().copied().filter(is_own).collect()
    }

    pub(in crate::explore) fn add(&self, hop: Hop) {
        self.hops.borrow_mut().push(hop);
    }

    pub(in crate::explore) fn into_hops(self) -> Vec<Hop> {
        self.hops.into_inner()
    }

    pub(in crate::explore) fn tell(&self, kind: timeline::Kind, actor: &str, text: String) {
        self.add(Hop { at: now(), kind, actor: actor.to_owned(), to: String::new(), text });
    }

    pub(in crate::explore) fn fault(&self, text: String) {
        self.tell(timeline::Kind::Fault, "fault", text);
    }

    fn exits(&self) -> Vec<Exit> {
        programs::exits(self.calm.get()).into_iter().filter(|exit| self.is_failure(exit)).collect()
    }

    pub(in crate::explore) fn found(&self, harm: Harm, clues: Clues) -> Stop {
        Stop::Harm(self.with_trail(harm, clues).into())
    }

    /// `harm` with its trail. The `clues` name the role that fails.
    pub(in crate::explore) fn with_trail(&self, harm: Harm, clues: Clues) -> Found {
        let (mut hops, exits) = (self.hops.borrow().clone(), self.exits());
        hops.extend(exits.iter().map(|Exit { node, at, how }| Hop {
            at: *at,
            kind: timeline::Kind::Answer,
            actor: self.name(*node).to_owned(),
            to: String::new(),
            text: how.to_string(),
        }));
        hops.sort_by_key(|hop| hop.at);
        let has_role = |node: &&NodeIndex| {
            Some(&self.application.deployment.nodes[node.0 as usize].role) == clues.role.as_ref()
        };
        let all =
            self.nodes.iter().find(has_role).map(|node| self.replicas(&self.role(*node))).unwrap_or_default();
        let ended = BTreeSet::from_iter(exits.iter().map(|exit| exit.node).filter(|node| all.contains(node)));
        let trail = Trail { hops, clues, replicas: [ended.len(), all.len()], ..Trail::default() };
        Found { harm, trail, habit: None, since: None, is_traced: false }
    }

    /// The log of a server that has had an error `since` then. Those of `role` are preferred.
    pub(in crate::explore) fn clues(&self, role: Option<&str>, since: Duration) -> Clues {
        let of = |node: &NodeIndex| {
            let clues = programs::clues(*node, [since, now()], &self.application.deployment.nodes);
            ((clues.error.is_some(), Some(&*self.role(*node)) == role), clues)
        };
        let servers = self.nodes.iter().rev().filter(|node| programs::kind(**node) == Some(Kind::Server));
        servers.map(of).max_by_key(|(rank, _)| *rank).map(|(_, clues)| clues).unwrap_or_default()
    }

    fn last_words(&self, Exit { node, at, .. }: &Exit) -> Clues {
        programs::clues(*node, [self.calm.get(), *at], &self.application.deployment.nodes)
    }

    /// Does `work`, unless a program spins meanwhile. That one is killed.
    pub(in crate::explore) async fn during<T>(&self, work: impl Future<Output = T>) -> Result<T, Stop> {
        let spinning = async {
            let (node, how) = self.until_spinning().await;
            let role = self.role(node);
            let clues = match programs::kind(node) {
                Some(Kind::Server) => self.clues(Some(&role), self.begun.get()),
                _ => programs::clues(node, [self.begun.get(), now()], &self.application.deployment.nodes),
            };
            self.replicas(&role).into_iter().for_each(control::crash);
            Err(self.found(harm(Damage::Spin, &role, format!("{role} {how}")), clues))
        };
        let killing = async {
            while self.earlier_kills.borrow().is_some() {
                if let Some(stop) = self.kill_loop() {
                    return Err(stop);
                }
                sleep(TICK).await;
            }
            std::future::pending().await
        };
        first(async { Ok(work.await) }, first(spinning, killing)).await
    }

    async fn until_spinning(&self) -> (NodeIndex, String) {
        let servers = self.nodes.iter().copied().filter(|node| programs::kind(*node) == Some(Kind::Server));
        loop {
            let before = Vec::from_iter(servers.clone().map(|node| (node, programs::logged(node))));
            let window = WINDOW * self.work_factor();
            let calls_max = self.calls_max * self.work_factor() as usize;
            let (end, calls, seconds) = (now() + window, self.application.logged(), window.as_secs());
            while now() < end {
                sleep(TICK / 2).await;
                self.loops().into_iter().for_each(control::crash);
                if let Some(node) = self.endless() {
                    return (node, Ending::Endless.to_string());
                } else if let Some((time, node)) = self.busiest()
                    && time > self.busy_max(node)
                {
                    let seconds = self.busy_max(node).as_secs();
                    return (node, format!("computes for {seconds} s without a pause, and goes on"));
                }
                let wire = self.application.wire.borrow();
                let caller = wire.steps.get(calls + calls_max).map(|step| step.from.as_str());
                for (node, lines) in before.iter().copied() {
                    // A start may be that busy.
                    if self.exits().iter().any(|exit| exit.node == node) {
                        continue;
                    }
                    if caller == Some(wire.role(node)) {
                        return (node, format!("makes over {calls_max} calls within {seconds} s"));
                    } else if programs::logged(node) > lines + 10 * calls_max {
                        return (node, format!("logs over {} lines within {seconds} s", 10 * calls_max));
                    }
                }
            }
        }
    }

    /// The nodes whose programs keep ending.
    pub(in crate::explore) fn loops(&self) -> BTreeSet<NodeIndex> {
        let all = Vec::from_iter(self.exits().iter().map(|exit| exit.node));
        all.iter()
            .copied()
            .filter(|node| all.iter().filter(|other| *other == node).count() >= EXITS_MAX)
            .collect()
    }

    /// If a program has ended, waits until no other does. If one computes, waits until it is done.
    pub(in crate::explore) async fn until_spread(&self) -> Result<(), Stop> {
        while self.busiest().is_some() {
            self.during(sleep(TICK)).await?;
        }
        let mut kills = BTreeMap::new();
        while kills != self.kills() {
            kills = self.kills();
            self.during(sleep(KILLS_APART)).await?;
        }
        let goes_on = |last: &Exit| {
            now() < last.at + REDELIVERY && self.loops().len() < self.replicas(&self.role(last.node)).len()
        };
        while self.exits().last().is_some_and(goes_on) {
            self.during(sleep(WINDOW)).await?;
        }
        Ok(())
    }

    /// Fails if a program has ended.
    pub(in crate::explore) fn check(&self) -> Result<(), Stop> {
        let Some(exit) = self.exits().into_iter().next() else { return Ok(()) };
        let (role, again) =
            (self.role(exit.node), if self.loops().is_empty() { "" } else { ", again and again" });
        let damage = if exit.how == Ending::Endless { Damage::Spin } else { Damage::Crash };
        let harm = harm(damage, &role, format!("{role} {}{again}", exit.how));
        Err(self.found(harm, self.last_words(&exit)).unless(self.habit_in(&exit)))
    }

    /// Starts the programs that are down. A `role` whose start is in question is watched for longer, and blamed for silence.
    pub(in crate::explore) async fn start(&self, role: Option<&str>) -> Result<(), Stop> {
        self.calm.set(now());
        let steady = if role.is_some() { LATE } else { STEADY };
        let started = self.application.start_again(&self.nodes, steady, |exit| self.is_failure(exit)).await;
        let (role, how, clues) = match started {
            Ok(()) => {
                self.calm.set(now());
                // A start may compute for long.
                for (node, idle) in self.idle.borrow_mut().iter_mut() {
                    *idle = [now(), control::cpu_time(*node)];
                }
                return Ok(());
            }
            Err(NoStart::Ends(exit, tries)) => {
                let starts =
                    if tries > 1 { format!("each of {tries} starts") } else { "its start".to_owned() };
                let how = format!("{} at {starts}", exit.how);
                (self.role(exit.node), how, self.last_words(&exit))
            }
            Err(NoStart::Silent(why)) => {
                let clues = self.clues(role, self.calm.get());
                let role = role.or(clues.role.as_deref()).unwrap_or("the system").to_owned();
                (role, format!("hasn't started after five minutes: {why}"), clues)
            }
        };
        Err(self.found(harm(Damage::NoStart, &role, format!("{role} {how}")), clues))
    }

    /// Does `work` with the files of all programs. Only a node with a process can write, so the others get one that never runs.
    pub(in crate::explore) async fn with_disks<T>(&self, work: impl Future<Output = T>) -> T {
        let down = Vec::from_iter(self.own().into_iter().filter(|node| control::process(*node).is_none()));
        for node in &down {
            programs::launch(*node);
            control::pause(*node);
        }
        let output = work.await;
        for node in down {
            control::resume(node);
            control::crash(node);
        }
        output
    }

    /// Starts the programs if any is down, or has been.
    pub(in crate::explore) async fn revive(&self) -> Result<(), Stop> {
        let is_whole = self.exits().is_empty() && self.nodes.iter().copied().all(programs::is_running);
        if is_whole { Ok(()) } else { self.start(None).await }
    }
}
