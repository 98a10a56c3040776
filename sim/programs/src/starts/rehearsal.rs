//! Runs steps in a world of their own, which depends on neither the seed nor the faults of a run.

use super::Start;
use super::snapshot::Snapshot;
use crate::{End, Line, Program, facts, health};
use linux::inputs::Inputs;
use sim::plan::{DiskPlan, NetworkPlan, NodePlan, Objectives, Plan, Workload};
use sim::stack::{Client, Process, Role, Setting, Stack, Task};
use sim::time;
use sim::world::{self, Activity, Limits};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Simulated time after which a rehearsal fails.
const DURATION_NS: u64 = 60_000_000_000;
/// Interval of checks whether others have ended.
const POLL: Duration = Duration::from_millis(5);
/// The time in which a server [beside](Kind::Beside) a migration gets ready.
const HEAD_START: Duration = Duration::from_millis(200);
const SECOND_NS: i64 = 1_000_000_000;

/// What a node does in a rehearsal.
#[derive(Debug)]
pub(super) struct Job {
    pub(super) program: Program,
    pub(super) kind: Kind,
    /// The nodes that it waits for, with the port that each answers on; 0 for none.
    pub(super) after: Vec<(String, u16)>,
}

/// How a job ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// By itself, before the node's program would start.
    Setup,
    /// By itself, for good.
    Migration,
    /// By its stop signal, after all migrations.
    Database,
    /// The same, but it counts only if another node calls it.
    Beside,
    /// By its stop signal, once it answers on this port: a database has made its files by then.
    FirstStart(u16),
}

/// A world with jobs on some nodes. The others are there for their names and addresses.
#[derive(Debug)]
pub(super) struct Rehearsal {
    plan: Plan,
    /// By node.
    jobs: BTreeMap<String, Job>,
}

/// The result of a rehearsal.
pub(super) struct Rehearsed {
    /// By node; none if it failed.
    pub(super) starts: BTreeMap<String, Arc<Start>>,
    pub(super) inputs: Inputs,
}

impl Rehearsal {
    /// Takes from `plan` only what programs can tell from a healthy machine.
    pub(super) fn new(plan: &Plan, jobs: BTreeMap<String, Job>) -> Self {
        let node = |node: &NodePlan| {
            let works = jobs.contains_key(&node.name);
            NodePlan {
                name: node.name.clone(),
                role: node.role.clone(),
                cores: if works { node.cores } else { 1 },
                memory_bytes: if works { node.memory_bytes } else { 1 << 30 },
                domains: BTreeMap::new(),
                // Whole seconds, so that seeds with slightly different clocks share a rehearsal.
                clock_offset_ns: if works { node.clock_offset_ns / SECOND_NS * SECOND_NS } else { 0 },
                clock_drift_parts_per_million: 0.0,
            }
        };
        let matters = |setting: &str| match setting.rsplit_once('.') {
            Some((role, "health")) => {
                plan.nodes.iter().any(|node| node.role == role && jobs.contains_key(&node.name))
            }
            other => other.is_some_and(|(_, key)| {
                ["aliases", "container", "networks", outside::KEY].contains(&key)
                    || setting == "workload.absent"
            }),
        };
        let DiskPlan { capacity_bytes, sector_bytes, .. } = plan.disk;
        let plan = Plan {
            scenario: "the start of programs".to_owned(),
            variant: None,
            seed: 0,
            duration_ns: DURATION_NS,
            drain_ns: 0,
            expect: BTreeMap::new(),
            objectives: Objectives::default(),
            settings: plan.settings.clone().into_iter().filter(|(name, _)| matters(name)).collect(),
            workload: Workload { clients: 0, ..Workload::default() },
            network: NetworkPlan::default(),
            disk: DiskPlan { capacity_bytes, sector_bytes, ..DiskPlan::default() },
            byte_scale: 1,
            nodes: plan.nodes.iter().map(node).collect(),
            faults: Vec::new(),
            usual: BTreeMap::new(),
            ..plan.clone()
        };
        Self { plan, jobs }
    }

    pub(super) fn has_secrets(&self) -> bool {
        !self.plan.secrets.is_empty()
    }

    /// Runs it. `None` if `interrupt` was set meanwhile, or the host has disturbed it.
    pub(super) fn run(self, interrupt: Option<&Arc<AtomicBool>>) -> Option<Rehearsed> {
        let Self { plan, jobs } = self;
        let names = Vec::from_iter(plan.nodes.iter().map(|node| node.name.clone()));
        let state = Arc::new(State { jobs, interrupt: interrupt.cloned(), ..State::default() });
        let heard = state.clone();
        let listener = move |_, activity| {
            let (Activity::Connect { from, to, .. } | Activity::Message { from, to, .. }) = activity else {
                return;
            };
            let Some(name) = names.get(to.0 as usize) else { return };
            match heard.jobs.get(name) {
                // The step needs a node whose state a disk can't pass on.
                None => heard.fail(),
                Some(job) if job.kind == Kind::Beside && from != to => {
                    _ = lock(&heard.called).insert(name.clone())
                }
                Some(_) => {}
            }
        };
        let limits = Limits { stop: Some(state.is_over.clone()), ..Limits::default() };
        let stack = Arc::new(Jobs(state.clone()));
        let outcome = world::run_heard(&plan, stack, None, Vec::new(), limits, Some(Box::new(listener)))
            .expect("its settings are those of programs");
        if state.is_interrupted() || world::CpuAccount::is_current_disturbed() {
            return None;
        }
        let ran = Vec::from_iter(outcome.coverage.files);
        let inputs = std::mem::take(&mut *lock(&state.inputs)).with_programs(&ran);
        let is_whole = !state.has_failed.load(Relaxed) && state.is_whole();
        let mut disks = std::mem::take(&mut *lock(&state.disks));
        disks.retain(|node, _| is_whole && state.counts(node));
        let start = |(node, disk): (String, Snapshot)| {
            let lines = lock(&state.lines).remove(&node).unwrap_or_default();
            let is_finished = state.jobs[&node].kind == Kind::Migration;
            let took = Duration::from_nanos(outcome.simulated_ns);
            (node, Arc::new(Start { lines, took, disk, ran: ran.clone(), is_finished }))
        };
        Some(Rehearsed { starts: disks.into_iter().map(start).collect(), inputs })
    }
}

/// What the nodes of a rehearsal share.
#[derive(Default)]
struct State {
    jobs: BTreeMap<String, Job>,
    lines: Mutex<BTreeMap<String, Vec<(Duration, String)>>>,
    /// Of the nodes that have ended well.
    disks: Mutex<BTreeMap<String, Snapshot>>,
    /// The nodes [beside](Kind::Beside) the migrations that were called.
    called: Mutex<BTreeSet<String>>,
    inputs: Arc<Mutex<Inputs>>,
    has_failed: AtomicBool,
    is_over: Arc<AtomicBool>,
    interrupt: Option<Arc<AtomicBool>>,
}

impl State {
    fn fail(&self) {
        self.has_failed.store(true, Relaxed);
        self.is_over.store(true, Relaxed);
    }

    fn counts(&self, node: &str) -> bool {
        self.jobs[node].kind != Kind::Beside || lock(&self.called).contains(node)
    }

    fn is_whole(&self) -> bool {
        self.jobs.keys().all(|node| !self.counts(node) || lock(&self.disks).contains_key(node))
    }

    fn is_interrupted(&self) -> bool {
        self.interrupt.as_ref().is_some_and(|interrupt| interrupt.load(Relaxed))
    }

    /// Waits until the migrations among these nodes have ended.
    async fn migrated(&self, counts: impl Fn(&str) -> bool) {
        let migrations = self.jobs.iter().filter(|(node, job)| job.kind == Kind::Migration && counts(node));
        for (node, _) in migrations {
            while !lock(&self.disks).contains_key(node) {
                time::sleep(POLL).await;
            }
        }
    }

    /// Does a node's job, and returns its disk if it ended well.
    async fn work(self: &Arc<Self>, job: &Job, process: &Process) -> Option<Snapshot> {
        let begun = time::Instant::now();
        for (node, port) in job.after.iter().filter(|(_, port)| *port != 0) {
            facts::until_ready(node, *port).await;
        }
        if job.kind == Kind::Migration && self.jobs.values().any(|other| other.kind == Kind::Beside) {
            // A probe of its port would count as a call.
            time::sleep(HEAD_START.saturating_sub(begun.elapsed())).await;
        }
        self.migrated(|node| job.after.iter().any(|(other, _)| other == node)).await;
        let awaited = process
            .deployment
            .nodes
            .iter()
            .filter(|node| job.after.iter().any(|(other, _)| *other == node.name));
        health::all_passed(&process.deployment, &awaited.map(|node| &*node.role).collect::<Vec<_>>()).await;
        linux::aliases::publish(&process.deployment);
        let names: Vec<String> = process.deployment.nodes.iter().map(|node| node.name.clone()).collect();
        let me = names.iter().position(|name| *name == process.node.name)?;
        let (state, node) = (self.clone(), process.node.name.clone());
        let say = move |line: Line<'_>| {
            let (Line::Output(text) | Line::Error(text)) = line;
            health::hear(text);
            if clients::fact(text).is_some() {
                // It is a client, which laws judge.
                state.fail();
            }
            lock(&state.lines).entry(node.clone()).or_default().push((begun.elapsed(), text.to_owned()));
        };
        let (state, kind, node) = (self.clone(), job.kind, process.node.name.clone());
        let stop = async move {
            match kind {
                Kind::Database | Kind::Beside => state.migrated(|_| true).await,
                Kind::FirstStart(port) => facts::until_ready(&node, port).await,
                Kind::Setup | Kind::Migration => std::future::pending().await,
            }
        };
        let end = linux::rehearse(job.program.clone(), names, me, say, stop).await;
        health::pass();
        (end == Ok(End::Exited(0))).then(Snapshot::take)?
    }
}

struct Jobs(Arc<State>);

impl Stack for Jobs {
    fn name(&self) -> &'static str {
        sim::stack::PROGRAMS
    }

    fn roles(&self) -> &'static [Role] {
        &[]
    }

    fn settings(&self) -> &'static [Setting] {
        clients::SETTINGS
    }

    fn program_settings(&self) -> &'static [Setting] {
        crate::keys::PROGRAM
    }

    fn boot(&self, process: Process) -> Task {
        let state = self.0.clone();
        Box::pin(async move {
            let Some(job) = state.jobs.get(&process.node.name) else { return std::future::pending().await };
            if process.incarnation > 1 {
                return state.fail();
            }
            Inputs::note_in(state.inputs.clone());
            let watched = state.clone();
            let _watching = sim::task::spawn(async move {
                while !watched.is_interrupted() {
                    time::sleep(POLL).await;
                }
                watched.fail();
            });
            match state.work(job, &process).await {
                Some(disk) => _ = lock(&state.disks).insert(process.node.name, disk),
                None if state.counts(&process.node.name) => return state.fail(),
                None => {}
            }
            if state.is_whole() {
                state.is_over.store(true, Relaxed);
            }
            std::future::pending().await
        })
    }

    fn client(&self, _: Client) -> Task {
        Box::pin(async {})
    }
}

pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
