//! Worlds with programs, for tests.

use hogwash_programs as programs;
use hogwash_programs::{End, Line, Program};
use sim::fault::Fault;
use sim::history::{Event, Fact, Observer};
use sim::plan::{DiskPlan, NetworkPlan, NodePlan, Objectives, PLAN_VERSION, Plan, Workload};
use sim::stack::{Client, Deployment, Process, Role, Setting, Stack, Task};
use sim::world::Limits;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

/// A world whose nodes each run a program.
#[derive(Clone)]
pub(crate) struct World {
    nodes: Vec<(String, Program)>,
    faults: Vec<Fault>,
    pub(crate) seconds: u64,
    cores: u32,
    memory_bytes: u64,
}

/// The result of a run.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Run {
    /// Each line as `12.345678 node text`, with a `!` before error output, and `= end` when a program ended.
    pub(crate) lines: Vec<String>,
    pub(crate) digest: String,
}

impl World {
    pub(crate) fn new(seconds: u64) -> Self {
        Self { nodes: Vec::new(), faults: Vec::new(), seconds, cores: 1, memory_bytes: 1 << 30 }
    }

    pub(crate) fn program_of(command: &[&str]) -> Program {
        Program { command: command.iter().map(|word| (*word).to_owned()).collect(), ..Program::default() }
    }

    /// Adds a node that runs `command`, whose words are separated by spaces.
    pub(crate) fn node(self, name: &str, command: &str) -> Self {
        self.program(name, Self::program_of(&command.split(' ').collect::<Vec<_>>()))
    }

    /// Adds a node that runs a script of `sh`.
    pub(crate) fn script(self, name: &str, script: &str) -> Self {
        self.program(name, Self::program_of(&["sh", "-c", script]))
    }

    /// Adds a node that runs a script of python.
    pub(crate) fn python(self, name: &str, script: &str) -> Self {
        self.program(name, Self::program_of(&["/usr/bin/python3", "-c", script]))
    }

    pub(crate) fn program(mut self, name: &str, program: Program) -> Self {
        self.nodes.push((name.to_owned(), program));
        self
    }

    /// Adds a fault as in scenario files: the time `1s..2s`, and `inject` as JSON.
    pub(crate) fn fault(mut self, when: &str, inject: &str) -> Self {
        let (start, end) = when.split_once("..").unwrap();
        let [start_ns, end_ns] = [start, end].map(|time| sim::duration_text::parse(time).unwrap());
        let (name, inject) = (format!("fault-{}", self.faults.len()), serde_json::from_str(inject).unwrap());
        self.faults.push(Fault { name, start_ns, end_ns, after: None, shared: None, inject });
        self
    }

    pub(crate) fn cores(mut self, cores: u32) -> Self {
        self.cores = cores;
        self
    }

    pub(crate) fn memory(mut self, bytes: u64) -> Self {
        self.memory_bytes = bytes;
        self
    }

    fn plan(&self, seed: u64) -> Plan {
        let node = |(name, _): &(String, Program)| NodePlan {
            name: name.clone(),
            // The role `client` is reserved.
            role: format!("{name}-role"),
            cores: self.cores,
            memory_bytes: self.memory_bytes,
            domains: BTreeMap::new(),
            clock_offset_ns: 0,
            clock_drift_parts_per_million: 0.0,
        };
        Plan {
            version: PLAN_VERSION,
            stack: "programs".to_owned(),
            scenario: "test".to_owned(),
            variant: None,
            seed,
            duration_ns: self.seconds * 1_000_000_000,
            drain_ns: 1_000_000_000,
            expect: BTreeMap::new(),
            objectives: Objectives::default(),
            settings: BTreeMap::new(),
            workload: Workload::default(),
            // Shorter than the programs' own timeouts.
            network: NetworkPlan { connect_timeout_ns: 2_000_000_000, ..NetworkPlan::default() },
            disk: DiskPlan::default(),
            usual: BTreeMap::new(),
            secrets: BTreeMap::new(),
            byte_scale: 1,
            nodes: self.nodes.iter().map(node).collect(),
            faults: self.faults.clone(),
        }
    }

    /// Everything that a run did, as compared by `--check-determinism`.
    pub(crate) fn trace(&self, seed: u64) -> Vec<u8> {
        let (stack, limits) =
            (Arc::new(Programs(self.nodes.clone())), Limits { trace: true, ..Limits::default() });
        sim::world::run_within(&self.plan(seed), stack, None, Vec::new(), limits).unwrap().trace.unwrap()
    }

    pub(crate) fn run(&self, seed: u64) -> Run {
        self.run_on(&self.plan(seed), Arc::new(Programs(self.nodes.clone())))
    }

    /// Like [`World::run`], but ends with the program of `node`.
    #[allow(dead_code, clippy::allow_attributes, reason = "benches use it")]
    pub(crate) fn run_until_end_of(&self, node: &str, seed: u64) -> Run {
        self.run_until(&self.plan(seed), Arc::new(Programs(self.nodes.clone())), Some(node))
    }

    /// Runs the programs like scenario files do, with these settings for the role of node `a`, `a-role`, such
    /// as `restart`.
    pub(crate) fn hosted(&self, settings: &[(&str, &str)]) -> Run {
        let named = |(key, value): &(&str, &str)| (format!("a-role.{key}"), (*value).to_owned());
        let plan = Plan { settings: settings.iter().map(named).collect(), ..self.plan(1) };
        self.run_on(&plan, Arc::new(programs::Hosting::new(programs::Alone, Vec::new())))
    }

    fn run_on(&self, plan: &Plan, stack: Arc<dyn Stack>) -> Run {
        self.run_until(plan, stack, None)
    }

    fn run_until(&self, plan: &Plan, stack: Arc<dyn Stack>, last: Option<&str>) -> Run {
        let stop = Arc::new(AtomicBool::new(false));
        let lines = Arc::new(Mutex::new(Vec::new()));
        let names = self.nodes.iter().map(|(name, _)| name.clone()).collect();
        let watch = Watch(names, lines.clone(), last.map(|node| (node.to_owned(), stop.clone())));
        let limits = Limits { stop: Some(stop), ..Limits::default() };
        let outcome = sim::world::run_within(plan, stack, None, vec![Box::new(watch)], limits);
        let digest = outcome.unwrap().digest;
        let lines = std::mem::take(&mut *lines.lock().unwrap());
        Run { lines, digest }
    }
}

impl Run {
    /// A node's output, without times.
    pub(crate) fn output(&self, node: &str) -> Vec<&str> {
        let of_node = |line: &&str| line.split(' ').nth(1) == Some(node);
        let text = |line: &'_ String| line.splitn(3, ' ').nth(2).map(str::len).unwrap_or(0);
        let lines = self.lines.iter().map(String::as_str).filter(of_node);
        lines.map(|line| &line[line.len() - text(&line.to_owned())..]).collect()
    }
}

/// The names of nodes, their lines, and the node whose end stops the run.
struct Watch(Vec<String>, Arc<Mutex<Vec<String>>>, Option<(String, Arc<AtomicBool>)>);

impl Observer for Watch {
    fn observe(&mut self, event: &Event) {
        if let Some(text) = event.fact.message() {
            let line = format!("{:.6} {} {text}", event.at_ns as f64 / 1e9, self.0[event.node.0 as usize]);
            self.1.lock().unwrap().push(line);
            if let Some((last, stop)) = &self.2
                && *last == self.0[event.node.0 as usize]
                && text.starts_with("= ")
            {
                stop.store(true, Ordering::Relaxed);
            }
        }
    }
}

struct Programs(Vec<(String, Program)>);

impl Stack for Programs {
    fn name(&self) -> &'static str {
        "programs"
    }

    fn roles(&self) -> &'static [Role] {
        &[]
    }

    fn settings(&self) -> &'static [Setting] {
        &[]
    }

    fn boot(&self, process: Process) -> Task {
        let names: Vec<_> = process.deployment.nodes.iter().map(|node| node.name.clone()).collect();
        let me = names.iter().position(|name| *name == process.node.name).unwrap();
        let program = self.0[me].1.clone();
        Box::pin(async move {
            let note = |text: String| sim::node::record(Fact::Note { text });
            let end = programs::run(program, names, me, move |line| match line {
                Line::Output(text) => note(text.to_owned()),
                Line::Error(text) => note(format!("! {text}")),
            });
            let end = match end.await {
                Ok(End::Exited(code)) => format!("= exited {code}"),
                Ok(End::Signalled(signal)) => format!("= signal {signal}"),
                Err(refusal) => format!("= {refusal}"),
            };
            sim::node::record(Fact::Note { text: end });
            std::future::pending::<()>().await;
        })
    }

    fn client(&self, _: Client) -> Task {
        Box::pin(async {})
    }

    fn drained(&self, _: Arc<Deployment>) -> Task<bool> {
        Box::pin(async { true })
    }
}
