//! The content of `steps.json`: the servers, the faults and requests that remain, and what shows the failure.

use super::Server;
use super::talks::{Talks, Turn};
use crate::run::happened::Happened;
use crate::run::past::PastRun;
use invariants::logs::Severity;
use scenarios::describe;
use scenarios::store::Broken;
use scenarios::twin::Comparison;
use serde::Serialize;
use sim::fault::{Cause, Group, Inject};
use sim::history::{Down, Event, Fact, NodeIndex};
use std::collections::BTreeMap;

#[derive(Serialize)]
pub(super) struct Script {
    pub(super) nodes: Vec<Node>,
    pub(super) signs: Signs,
    /// The faults that real processes can't be given, in words.
    pub(super) left_out: Vec<String>,
    /// The earlier faults that may have made the failure, in words. Real processes only get the files that those have left.
    pub(super) simulated: Vec<String>,
    /// The time of the run at which it begins.
    #[serde(skip)]
    pub(super) from_ns: u64,
    pub(super) steps: Vec<Step>,
}

#[derive(Serialize)]
pub(super) struct Node {
    pub(super) name: String,
    address: String,
    pub(super) command: Vec<String>,
    environment: BTreeMap<String, String>,
    folder: String,
    port: Option<u16>,
    is_up: bool,
}

/// The real servers have failed too if they show one of these.
#[derive(Serialize)]
pub(super) struct Signs {
    /// Whether a server ends by itself.
    pub(super) exit: bool,
    /// Whether each connection gets the values that it got in the run.
    pub(super) values: bool,
    /// The worst line that only the failing run logs, and its words without digits.
    pub(super) line: Option<[String; 2]>,
}

#[derive(Serialize)]
pub(super) struct Step {
    /// In seconds from the script's start.
    pub(super) at: f64,
    #[serde(flatten)]
    pub(super) action: Action,
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case", tag = "do")]
pub(super) enum Action {
    Start {
        node: String,
    },
    Signal {
        node: String,
        signal: &'static str,
    },
    /// `node` can't reach `peer` any more, or can again.
    Cut {
        node: String,
        peer: String,
    },
    Heal {
        node: String,
        peer: String,
    },
    /// The faults are over, and the final reads begin.
    Settle,
    /// Each letter of these texts is one byte.
    Send {
        connection: usize,
        node: String,
        port: u16,
        bytes: String,
        answer: String,
    },
    Close {
        connection: usize,
    },
}

/// Whether real processes can't be given `inject`, but its effect is in their files.
fn changes_files(inject: &Inject) -> bool {
    inject.restarts()
        && !matches!(
            inject,
            Inject::Crash(_) | Inject::CrashLoop(_) | Inject::Restart(_) | Inject::GracefulStop(_)
        )
}

/// The faults that have begun in `run`, each with its start, its end and its nodes.
fn faults(run: &PastRun) -> Vec<(&sim::fault::Fault, [u64; 2], Vec<NodeIndex>)> {
    let mut all = BTreeMap::new();
    for Event { at_ns, fact, .. } in run.events() {
        match fact {
            Fact::FaultStart { fault, nodes } => drop(all.insert(fault as usize, ([at_ns; 2], nodes))),
            Fact::FaultEnd { fault } => {
                all.get_mut(&(fault as usize)).into_iter().for_each(|(times, _)| times[1] = at_ns)
            }
            _ => {}
        }
    }
    all.into_iter()
        .filter_map(|(index, (times, nodes))| Some((run.plan.faults.get(index)?, times, nodes)))
        .collect()
}

/// The moment after the last kill that has waited for a system call. No script hits that call, so it needs the files that the kill left.
pub(super) fn after_aimed_kill_ns(run: &PastRun) -> Option<u64> {
    let is_aimed = |fault: &sim::fault::Fault| {
        let mut causes = fault.after.iter().flat_map(|after| after.event.parts());
        matches!(fault.inject, Inject::Crash(_)) && causes.any(|cause| matches!(cause, Cause::Call(_)))
    };
    faults(run)
        .into_iter()
        .filter(|(fault, ..)| is_aimed(fault))
        .map(|(_, [start_ns, _], _)| start_ns + 1)
        .max()
}

/// When the script takes over: just before `wanted_ns`, but not before the servers are ready, or before the last power loss.
pub(super) fn start_ns(run: &PastRun, wanted_ns: Option<u64>) -> u64 {
    let is_load = |event: &Event| {
        matches!(
            event.fact,
            Fact::Submit { .. } | Fact::Invoke { .. } | Fact::FaultStart { .. } | Fact::Healed {}
        )
    };
    let first_ns = run.events().find(is_load).map_or(0, |event| event.at_ns);
    let losses = faults(run).into_iter().filter(|(fault, ..)| changes_files(&fault.inject));
    losses
        .map(|(_, [start_ns, _], _)| start_ns)
        .fold(first_ns.max(wanted_ns.unwrap_or(0)).saturating_sub(1), u64::max)
}

fn text(bytes: &[u8]) -> String {
    bytes.iter().copied().map(char::from).collect()
}

impl Script {
    pub(super) fn of(
        run: &PastRun,
        (broken, comparison, happened): (&Broken, Option<&Comparison>, &Happened),
        from_ns: u64,
        servers: &[Server],
        talks: &Talks,
    ) -> Self {
        let node = |Server { index, address, program, is_up, .. }: &Server| Node {
            name: run.node(*index).to_owned(),
            address: address.to_string(),
            command: program.command.clone(),
            environment: program.environment.clone(),
            folder: program.folder.clone().unwrap_or_else(|| "/".to_owned()),
            port: talks.port(*index),
            is_up: *is_up,
        };
        let is_own = |pattern: &String| {
            comparison.iter().flat_map(|twin| &twin.logged).any(|one| one.pattern == *pattern)
        };
        let lines = happened.lines.ranked(&run.plan.nodes, |_, last_ns| last_ns > from_ns);
        let line = lines.into_iter().find(|line| line.severity > Severity::Plain && is_own(&line.pattern));
        // A law may excuse such an end, and blame the outage that follows.
        let is_own_end = |event: &Event| {
            matches!(event.fact, Fact::Exit { cause: Down::Returned | Down::Panic | Down::Abort })
                && event.at_ns > from_ns
                && [invariants::processes::LAW.name, invariants::recovers::LAW.name]
                    .contains(&&*broken.invariant)
                && servers.iter().any(|server| server.index == event.node)
        };
        let signs = Signs {
            exit: run.events().any(|event| is_own_end(&event)),
            // The answers after a violation may be right.
            values: scenarios::shrink::is_about_data(&broken.invariant) && from_ns < broken.at_ns,
            line: line.map(|line| [line.line, line.pattern]),
        };
        let nodes = servers.iter().map(node).collect();
        let (left_out, simulated, steps) = Default::default();
        let mut script = Self { nodes, signs, left_out, simulated, from_ns, steps };
        script.add_faults(run);
        script.add_processes(run);
        script.add_requests(run, talks);
        script.simulated = script.simulated_faults(run);
        script.steps.sort_by(|one, other| one.at.total_cmp(&other.at));
        script
    }

    fn add(&mut self, at_ns: u64, action: Action) {
        let at = std::time::Duration::from_micros(at_ns.saturating_sub(self.from_ns) / 1000).as_secs_f64();
        self.steps.push(Step { at, action });
    }

    fn has(&self, name: &str) -> bool {
        self.nodes.iter().any(|node| node.name == name)
    }

    /// The faults before the script's start that damage files. If the script makes no fault itself, all before its start count.
    fn simulated_faults(&self, run: &PastRun) -> Vec<String> {
        let is_fault = |step: &Step| matches!(step.action, Action::Signal { .. } | Action::Cut { .. });
        let makes_fault = self.steps.iter().any(is_fault);
        let counts =
            |inject: &Inject| !makes_fault || changes_files(inject) || inject.kind().group == Group::Disk;
        let earlier = faults(run)
            .into_iter()
            .filter(|(fault, [start_ns, _], _)| *start_ns <= self.from_ns && counts(&fault.inject));
        earlier.map(|(fault, ..)| describe::fault_in(&run.plan, fault)).collect()
    }

    /// Kills and starts, as the history has them.
    fn add_processes(&mut self, run: &PastRun) {
        let from_ns = self.from_ns;
        for Event { at_ns, node, fact } in run.events().filter(|event| event.at_ns > from_ns) {
            let node = run.node(node).to_owned();
            match fact {
                Fact::Healed {} => self.add(at_ns, Action::Settle),
                _ if !self.has(&node) => {}
                Fact::Exit { cause: Down::Crash | Down::OutOfMemory } => {
                    self.add(at_ns, Action::Signal { node, signal: "KILL" })
                }
                Fact::Boot { .. } => self.add(at_ns, Action::Start { node }),
                _ => {}
            }
        }
    }

    fn add_faults(&mut self, run: &PastRun) {
        for (fault, [start_ns, end_ns], hit) in faults(run) {
            let hit = Vec::from_iter(hit.iter().map(|node| run.node(*node).to_owned()));
            let servers = Vec::from_iter(hit.iter().filter(|node| self.has(node)).cloned());
            let signals =
                |signal| servers.iter().map(move |node| Action::Signal { node: node.clone(), signal });
            match (&fault.inject, links(&fault.inject, &hit)) {
                _ if end_ns <= self.from_ns => {}
                (Inject::GracefulStop(_), _) if start_ns > self.from_ns => {
                    signals("TERM").for_each(|it| self.add(start_ns, it))
                }
                (inject, _) if inject.restarts() => {}
                (Inject::Pause(_), _) => {
                    signals("STOP").for_each(|action| self.add(start_ns, action));
                    signals("CONT").for_each(|action| self.add(end_ns, action));
                }
                (_, Some(links)) => {
                    for [node, peer] in links {
                        self.add(start_ns, Action::Cut { node: node.clone(), peer: peer.clone() });
                        self.add(end_ns, Action::Heal { node, peer });
                    }
                }
                _ => self.left_out.push(describe::fault_in(&run.plan, fault)),
            }
        }
    }

    fn add_requests(&mut self, run: &PastRun, talks: &Talks) {
        for (connection, talk) in talks.all.iter().enumerate().filter(|(_, talk)| talk.has_spoken()) {
            let node = run.node(talk.server);
            let (earlier, later) =
                talk.turns.split_at(talk.turns.partition_point(|turn| turn.at_ns <= self.from_ns));
            let Some(first) = later.first().filter(|_| self.has(node)) else { continue };
            let greeting = earlier.iter().take(talks.greeting(talk)).map(|turn| (first.at_ns, turn));
            for (at_ns, Turn { sent, answer, .. }) in
                greeting.chain(later.iter().map(|turn| (turn.at_ns, turn)))
            {
                let (node, port) = (node.to_owned(), talk.port);
                self.add(
                    at_ns,
                    Action::Send { connection, node, port, bytes: text(sent), answer: text(answer) },
                );
            }
            talk.closed_ns.into_iter().for_each(|at_ns| self.add(at_ns, Action::Close { connection }));
        }
    }
}

/// The senders and receivers that `inject` parts, if it is a cut of these nodes. One side may say only which role they had then.
fn links(inject: &Inject, hit: &[String]) -> Option<Vec<[String; 2]>> {
    let Inject::Cut(cut) = inject else { return None };
    let is_named = |side: &[String]| side.iter().all(|name| hit.contains(name));
    let resolved = |side: &[String], other: &[String]| match () {
        () if is_named(side) => Some(side.to_vec()),
        () => is_named(other).then(|| hit.iter().filter(|name| !other.contains(name)).cloned().collect()),
    };
    let (from, to): (Vec<String>, Vec<String>) =
        (resolved(&cut.from, &cut.to)?, resolved(&cut.to, &cut.from)?);
    let pairs = from.iter().flat_map(|one| to.iter().map(move |other| [one.clone(), other.clone()]));
    let both = |[one, other]: [String; 2]| {
        [Some([one.clone(), other.clone()]), cut.both_ways.then_some([other, one])]
    };
    Some(pairs.filter(|[one, other]| one != other).flat_map(both).flatten().collect::<Vec<_>>())
        .filter(|all| !all.is_empty())
}
