//! The content of `steps.json`: the servers, the faults and requests that remain, and what shows the failure.

use super::Server;
use super::talks::{Talks, Turn};
use super::writes::{self, Harm, Write};
use crate::run::happened::Happened;
use crate::run::past::PastRun;
use crate::run::story;
use invariants::logs::Severity;
use scenarios::describe;
use scenarios::store::Broken;
use scenarios::twin::Comparison;
use serde::Serialize;
use sim::description::{Kind, System};
use sim::fault::{Cause, Group, Inject, Leaders};
use sim::history::{Down, Event, Fact, NodeIndex};
use sim::plan::NodePlan;
use std::collections::BTreeMap;

/// The script's time before a partition.
const CALM_NS: u64 = 3_000_000_000;

#[derive(Serialize)]
pub(super) struct Script {
    pub(super) nodes: Vec<Node>,
    pub(super) signs: Signs,
    /// By request, the writes from which the script tells a [`Harm`].
    writes: BTreeMap<String, Write>,
    misses: Vec<(String, f64, f64)>,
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
    hostname: String,
    /// The further names by which others reach it.
    aliases: Vec<String>,
    address: String,
    pub(super) command: Vec<String>,
    environment: BTreeMap<String, String>,
    folder: String,
    /// The numbers of its user and group.
    user: [u32; 2],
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
    /// What the script looks for in the real answers themselves.
    pub(super) harm: Option<Harm>,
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

/// A fault that has begun.
struct Begun<'a> {
    /// Its index in the plan.
    index: usize,
    fault: &'a sim::fault::Fault,
    start_ns: u64,
    end_ns: u64,
    nodes: Vec<NodeIndex>,
    sides: Option<[Vec<NodeIndex>; 2]>,
}

fn faults(run: &PastRun) -> Vec<Begun<'_>> {
    let (mut all, mut leaders) = (BTreeMap::new(), Leaders::default());
    for event in run.events() {
        leaders.observe(&event);
        match event.fact {
            Fact::FaultStart { fault, nodes } => {
                let index = fault as usize;
                let Some(fault) = run.plan.faults.get(index) else { continue };
                let sides = story::sides(&run.plan, &fault.inject, &nodes, &leaders);
                all.insert(
                    index,
                    Begun { index, fault, start_ns: event.at_ns, end_ns: event.at_ns, nodes, sides },
                );
            }
            Fact::FaultEnd { fault } => {
                all.get_mut(&(fault as usize)).into_iter().for_each(|begun| begun.end_ns = event.at_ns)
            }
            _ => {}
        }
    }
    all.into_values().collect()
}

/// When the first of the `blamed` faults begins. Real processes must live through all of them, and a partition needs some
/// requests before it, whose answers show who leads.
pub(super) fn first_ns(run: &PastRun, blamed: &[usize]) -> Option<u64> {
    let start_ns =
        |one: &Begun<'_>| one.start_ns.saturating_sub(if one.sides.is_some() { CALM_NS } else { 0 });
    faults(run).iter().filter(|one| blamed.contains(&one.index)).map(start_ns).min()
}

/// The moment after the last kill that has waited for a system call. No script hits that call, so it needs the files that the kill left.
pub(super) fn after_aimed_kill_ns(run: &PastRun) -> Option<u64> {
    let is_aimed = |fault: &sim::fault::Fault| {
        let mut causes = fault.after.iter().flat_map(|after| after.event.parts());
        matches!(fault.inject, Inject::Crash(_)) && causes.any(|cause| matches!(cause, Cause::Call(_)))
    };
    faults(run).iter().filter(|one| is_aimed(one.fault)).map(|one| one.start_ns + 1).max()
}

/// When the script takes over: just before `wanted_ns`, but not before the servers are ready and the jobs are done, or before the last power loss.
pub(super) fn start_ns(run: &PastRun, wanted_ns: Option<u64>) -> u64 {
    let is_load = |event: &Event| {
        matches!(
            event.fact,
            Fact::Submit { .. } | Fact::Invoke { .. } | Fact::FaultStart { .. } | Fact::Healed {}
        )
    };
    let first_ns = run.events().find(is_load).map_or(0, |event| event.at_ns);
    let system = System::of(&run.plan);
    let is_job_done = |event: &Event| {
        let node = run.plan.nodes.get(event.node.0 as usize);
        let role = node.and_then(|node| system.role(&node.role));
        matches!(event.fact, Fact::Complete { .. }) && role.is_some_and(|role| role.kind.value == Kind::Job)
    };
    let calm =
        run.events().take_while(|event| !matches!(event.fact, Fact::FaultStart { .. } | Fact::Healed {}));
    // The script starts a nanosecond before this time.
    let first_ns = calm.filter(is_job_done).map(|event| event.at_ns + 2).fold(first_ns, u64::max);
    let losses = faults(run).into_iter().filter(|one| changes_files(&one.fault.inject));
    losses.map(|one| one.start_ns).fold(first_ns.max(wanted_ns.unwrap_or(0)).saturating_sub(1), u64::max)
}

pub(super) fn seconds(time_ns: u64) -> f64 {
    std::time::Duration::from_micros(time_ns / 1000).as_secs_f64()
}

fn text(bytes: &[u8]) -> String {
    bytes.iter().copied().map(char::from).collect()
}

impl Node {
    fn of(run: &PastRun, Server { index, address, program, is_up, .. }: &Server, talks: &Talks) -> Self {
        let NodePlan { name, role, .. } = &run.plan.nodes[index.0 as usize];
        let own = run
            .plan
            .settings
            .get(&format!("{role}.aliases"))
            .into_iter()
            .flat_map(|all| all.split_whitespace());
        let own = own.map(|alias| sim::text::fill_placeholders(alias, name));
        Self {
            name: name.clone(),
            hostname: program.hostname.as_ref().unwrap_or(name).clone(),
            aliases: own.chain([role.clone()]).chain(program.hostname.clone()).collect(),
            address: address.to_string(),
            command: program.command.clone(),
            environment: program.environment.clone(),
            folder: program.folder.clone().unwrap_or_else(|| "/".to_owned()),
            user: [program.user, program.group.or(program.user)].map(Option::unwrap_or_default),
            port: talks.port(*index),
            is_up: *is_up,
        }
    }
}

impl Script {
    pub(super) fn of(
        run: &PastRun,
        (violations, comparison, happened): (&[Broken], Option<&Comparison>, &Happened),
        (from_ns, blamed): (u64, &[usize]),
        servers: &[Server],
        talks: &Talks,
    ) -> Self {
        let broken = &violations[0];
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
        let harm = Harm::of(violations).filter(|_| from_ns < broken.at_ns);
        let writes = harm.map(|_| writes::all(run, from_ns)).unwrap_or_default();
        let signs = Signs {
            harm: harm.filter(|_| !writes.is_empty()),
            exit: run.events().any(|event| is_own_end(&event)),
            // The answers after a violation may be right.
            values: scenarios::shrink::is_about_data(&broken.invariant) && from_ns < broken.at_ns,
            line: line.map(|line| [line.line, line.pattern]),
        };
        let nodes = servers.iter().map(|server| Node::of(run, server, talks)).collect();
        let (left_out, simulated, steps) = Default::default();
        let misses = harm.map(|_| writes::misses(run, from_ns)).unwrap_or_default();
        let mut script = Self { nodes, signs, writes, misses, left_out, simulated, from_ns, steps };
        script.add_faults(run);
        script.add_processes(run);
        script.add_requests(run, talks);
        script.simulated = script.simulated_faults(run, blamed);
        script.steps.sort_by(|one, other| one.at.total_cmp(&other.at));
        script
    }

    fn add(&mut self, at_ns: u64, action: Action) {
        self.steps.push(Step { at: seconds(at_ns.saturating_sub(self.from_ns)), action });
    }

    fn has(&self, name: &str) -> bool {
        self.nodes.iter().any(|node| node.name == name)
    }

    /// The faults before the script's start that damage files, or that the story blames. If the script makes no fault itself, all
    /// before its start count.
    fn simulated_faults(&self, run: &PastRun, blamed: &[usize]) -> Vec<String> {
        let is_fault = |step: &Step| matches!(step.action, Action::Signal { .. } | Action::Cut { .. });
        let makes_fault = self.steps.iter().any(is_fault);
        let counts = |Begun { index, fault, .. }: &Begun<'_>| {
            let damages = changes_files(&fault.inject) || fault.inject.kind().group == Group::Disk;
            !makes_fault || damages || blamed.contains(index)
        };
        let earlier = faults(run).into_iter().filter(|one| one.start_ns <= self.from_ns && counts(one));
        earlier.map(|one| describe::fault_in(&run.plan, one.fault)).collect()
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
        for Begun { fault, start_ns, end_ns, nodes, sides, .. } in faults(run) {
            let hit = Vec::from_iter(nodes.iter().map(|node| run.node(*node).to_owned()));
            let servers = Vec::from_iter(hit.iter().filter(|node| self.has(node)).cloned());
            let signals =
                |signal| servers.iter().map(move |node| Action::Signal { node: node.clone(), signal });
            match (&fault.inject, sides.and_then(|sides| links(run, &fault.inject, &sides))) {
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
                    for [down_ns, up_ns] in outages(&fault.inject, start_ns, end_ns) {
                        for [node, peer] in links.iter().cloned() {
                            self.add(down_ns, Action::Cut { node: node.clone(), peer: peer.clone() });
                            self.add(up_ns, Action::Heal { node, peer });
                        }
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

/// The senders and receivers that `inject` parts, if it is a partition. TCP sends again what a cut has dropped, so that stands for
/// packets that are held back.
fn links(run: &PastRun, inject: &Inject, [from, to]: &[Vec<NodeIndex>; 2]) -> Option<Vec<[String; 2]>> {
    let both_ways = match inject {
        Inject::Cut(cut) => cut.both_ways,
        Inject::Clog(clog) => clog.both_ways,
        Inject::Flap(flap) => flap.both_ways,
        _ => return None,
    };
    let pairs = from.iter().flat_map(|one| to.iter().map(move |other| [*one, *other]));
    let both = pairs.flat_map(|[one, other]| [Some([one, other]), both_ways.then_some([other, one])]);
    Some(both.flatten().map(|pair| pair.map(|node| run.node(node).to_owned())).collect())
}

/// The times in which the links of a partition are down.
fn outages(inject: &Inject, start_ns: u64, end_ns: u64) -> Vec<[u64; 2]> {
    let Inject::Flap(flap) = inject else { return vec![[start_ns, end_ns]] };
    // The simulation doesn't swing faster either.
    let [down_ns, up_ns] = [flap.down_ns, flap.up_ns].map(|length_ns| length_ns.max(1_000_000));
    let starts =
        std::iter::successors(Some(start_ns), |at_ns| at_ns.checked_add(down_ns)?.checked_add(up_ns));
    starts
        .take_while(|at_ns| *at_ns < end_ns)
        .map(|at_ns| [at_ns, at_ns.saturating_add(down_ns).min(end_ns)])
        .collect()
}
