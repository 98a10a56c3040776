//! What the servers of a sweep have done, going by their logs: faults alone don't say whether a snapshot was ever taken.

use super::Run;
use crate::log_line::{message, words};
use invariants::logs::{Lines, Severity, without_colours};
use serde::{Deserialize, Serialize};
use sim::description::{Activity, Phase, System};
use sim::history::{Event, Fact, NodeIndex, Observer};
use sim::plan::Plan;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

/// A line is rare if at most this many runs have it.
const RARE_MOST: u64 = 3;
/// The most patterns of a scenario's lines that are counted.
const PATTERNS_MOST: usize = 20_000;
/// The most rare lines of a scenario that are reported.
const REPORTED_MOST: usize = 30;
/// Messages that begin with this many equal words say the same.
const SAME_WORDS: usize = 8;
/// The most characters of a line that are kept.
const LINE_MOST: usize = 300;
/// A peer logs the end of the same activity within this time.
const ECHO_NS: u64 = 1_000_000_000;

/// How often servers did something.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Occurred {
    /// The product of the servers.
    pub product: String,
    /// The name of the [`Activity`].
    pub activity: String,
    /// How often it was done.
    pub times: u64,
    /// In how many runs.
    pub runs: u64,
    /// Number of faults that began on a node while it was at this; `None` if the logs don't show its start.
    pub faults_inside: Option<u64>,
}

/// A line of a server's log that few runs have.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct RareLine {
    /// The role that logs it in the first of these runs.
    pub role: String,
    /// The line, as in the first of these runs.
    pub line: String,
    /// The number of runs with such a line.
    pub runs: u64,
    /// The first of them.
    pub first: Run,
}

/// What the logs of all runs of a scenario show.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Exercised {
    /// Each activity of its known products, also if it never happened.
    pub activities: Vec<Occurred>,
    /// The rarest lines, and among those the worst first.
    pub rare_lines: Vec<RareLine>,
}

/// What the logs of one run show.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Logged {
    activities: Vec<Occurred>,
    lines: Vec<Line>,
}

/// One of the lines that say the same, without its time and logger. Replicas may have a role each, so the role doesn't count.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Line {
    role: String,
    pattern: String,
    text: String,
    is_error: bool,
}

impl Logged {
    pub(super) fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// Adds up the runs of a scenario.
#[derive(Default)]
pub(super) struct Logs {
    runs: u64,
    activities: Vec<Occurred>,
    /// By pattern: whether it is an error, and the batch index of its first run.
    lines: BTreeMap<String, (bool, u64, RareLine)>,
}

impl Logs {
    pub(super) fn add(&mut self, batch_index: u64, run: &Run, logged: &Logged) {
        self.runs += 1;
        for more in &logged.activities {
            let is_same =
                |all: &&mut Occurred| (&all.product, &all.activity) == (&more.product, &more.activity);
            let Some(all) = self.activities.iter_mut().find(is_same) else {
                self.activities.push(more.clone());
                continue;
            };
            (all.times, all.runs) = (all.times + more.times, all.runs + more.runs);
            all.faults_inside = all.faults_inside.zip(more.faults_inside).map(|(all, more)| all + more);
        }
        for Line { role, pattern, text, is_error } in &logged.lines {
            let own = |runs| {
                (
                    *is_error,
                    batch_index,
                    RareLine { role: role.clone(), line: text.clone(), runs, first: run.clone() },
                )
            };
            let has_room = self.lines.len() < PATTERNS_MOST;
            match self.lines.get_mut(pattern) {
                Some(known) if batch_index < known.1 => *known = own(known.2.runs + 1),
                Some((_, _, known)) => known.runs += 1,
                None if has_room => drop(self.lines.insert(pattern.clone(), own(1))),
                None => {}
            }
        }
    }

    /// Removes from a run that was added the lines that earlier runs have shown to be common, to keep the journal small.
    pub(super) fn trim(&self, logged: &mut Logged) {
        logged.lines.retain(|line| {
            self.lines.get(&line.pattern).is_some_and(|(_, _, known)| known.runs <= RARE_MOST + 1)
        });
    }

    pub(super) fn exercised(self) -> Exercised {
        // Among few runs, every line is in few.
        let is_rare = |line: &RareLine| line.runs <= RARE_MOST && 4 * line.runs <= self.runs;
        let mut lines = Vec::from_iter(self.lines.into_values().filter(|(_, _, line)| is_rare(line)));
        lines.sort_by_key(|(is_error, batch_index, line)| (line.runs, Reverse(*is_error), *batch_index));
        // One rare event has many lines, so each run shows one before any shows a second.
        let mut shown = BTreeSet::new();
        let (first, further): (Vec<_>, Vec<_>) =
            lines.into_iter().partition(|(_, run, _)| shown.insert(*run));
        let rare_lines =
            first.into_iter().chain(further).map(|(_, _, line)| line).take(REPORTED_MOST).collect();
        Exercised { activities: self.activities, rare_lines }
    }
}

/// An activity during a run.
struct Watched {
    activity: &'static Activity,
    /// The nodes of its product, and those that are at it.
    nodes: BTreeSet<NodeIndex>,
    busy: BTreeSet<NodeIndex>,
    /// The recent ends that no peer has logged yet: their times, nodes and patterns.
    unechoed: Vec<(u64, NodeIndex, String)>,
    occurred: Occurred,
}

/// What the messages that say the same as `text` have in common.
fn pattern(text: &str) -> String {
    let plain = words(text).filter(|word| !word.contains(char::is_numeric));
    Vec::from_iter(plain.take(SAME_WORDS)).join(" ")
}

impl Watched {
    /// Whether `line` of `event` only repeats an end that another node has just logged.
    fn is_echo(&mut self, event: &Event, line: &str) -> bool {
        if !self.activity.is_echoed {
            return false;
        }
        let own = pattern(&message(&without_colours(line)));
        self.unechoed.retain(|(at_ns, ..)| event.at_ns <= at_ns + ECHO_NS);
        let first = self.unechoed.iter().position(|(_, node, other)| *node != event.node && *other == own);
        match first {
            Some(index) => drop(self.unechoed.remove(index)),
            None => self.unechoed.push((event.at_ns, event.node, own)),
        }
        first.is_some()
    }

    fn observe(&mut self, event: &Event) {
        match &event.fact {
            Fact::Note { text } if self.nodes.contains(&event.node) => match self.activity.phase(text) {
                Some(Phase::Begins) => drop(self.busy.insert(event.node)),
                Some(phase) => {
                    self.busy.remove(&event.node);
                    let is_new = phase == Phase::Done && !self.is_echo(event, text);
                    self.occurred.times += u64::from(is_new);
                }
                None => {}
            },
            Fact::FaultStart { nodes, .. } if nodes.iter().any(|node| self.busy.contains(node)) => {
                self.occurred.faults_inside.iter_mut().for_each(|faults| *faults += 1);
            }
            Fact::Exit { .. } => drop(self.busy.remove(&event.node)),
            _ => {}
        }
    }
}

/// Reads the logs of a run.
#[derive(Clone)]
pub(super) struct LogsObserver(Arc<Mutex<(Vec<Watched>, Lines)>>);

impl LogsObserver {
    pub(super) fn new(plan: &Plan) -> Self {
        let system = System::of(plan);
        let mut products = BTreeMap::new();
        for (index, node) in (0..).zip(&plan.nodes) {
            if let Some(product) = system.role(&node.role).and_then(|role| role.product) {
                let (_, nodes) =
                    products.entry(product.value.name()).or_insert((product.value, BTreeSet::new()));
                nodes.insert(NodeIndex(index));
            }
        }
        let watched = products.into_iter().flat_map(|(name, (product, nodes))| {
            product.activities.iter().map(move |activity| Watched {
                activity,
                nodes: nodes.clone(),
                busy: BTreeSet::new(),
                unechoed: Vec::new(),
                occurred: Occurred {
                    product: name.to_owned(),
                    activity: activity.name.to_owned(),
                    times: 0,
                    runs: 0,
                    faults_inside: (!activity.begins.is_empty()).then_some(0),
                },
            })
        });
        Self(Arc::new(Mutex::new((watched.collect(), Lines::default()))))
    }

    /// What the run of `plan` has shown, once it has ended.
    pub(super) fn logged(&self, plan: &Plan) -> Logged {
        let (watched, lines) = &*self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let occurred = |one: &Watched| Occurred { runs: one.occurred.times.min(1), ..one.occurred.clone() };
        let lines = lines.ranked(&plan.nodes, |_, _| true).into_iter().map(|one| {
            let text = message(&without_colours(&one.line));
            Line {
                pattern: pattern(&text),
                text: text.chars().take(LINE_MOST).collect(),
                is_error: one.severity == Severity::Error,
                role: one.role,
            }
        });
        let mut seen = BTreeSet::new();
        let lines = lines.filter(|line| seen.insert(line.pattern.clone())).collect();
        Logged { activities: watched.iter().map(occurred).collect(), lines }
    }
}

impl Observer for LogsObserver {
    fn observe(&mut self, event: &Event) {
        self.observe_all(std::slice::from_ref(event));
    }

    fn observe_all(&mut self, events: &[Event]) {
        let (watched, lines) = &mut *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        for event in events {
            match &event.fact {
                Fact::Note { text } if event.fact.program_end().is_none() => {
                    lines.add(event.node, event.at_ns, text)
                }
                Fact::FaultStart { .. } | Fact::Exit { .. } => {}
                _ => continue,
            }
            watched.iter_mut().for_each(|one| one.observe(event));
        }
    }

    fn is_patient(&self) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sim::description::products;

    fn run(seed: u64) -> Run {
        Run { scenario: "x".to_owned(), variant: None, seed, guided: false, strike: None }
    }

    /// An observer of `activity` on the nodes 0 and 1.
    fn watch(activity: &'static Activity) -> Watched {
        let (product, name) = (String::new(), activity.name.to_owned());
        let occurred = Occurred { product, activity: name, times: 0, runs: 0, faults_inside: Some(0) };
        let nodes = [0, 1].map(NodeIndex).into();
        Watched { activity, nodes, busy: BTreeSet::new(), unechoed: Vec::new(), occurred }
    }

    /// How often these `lines` of nodes show an activity, and whether a node is still at it.
    fn counted(product: &str, name: &str, lines: &[(NodeIndex, &str)]) -> (u64, bool) {
        let activities = products::all().find(|one| one.name() == product).unwrap().activities;
        let mut watched = watch(activities.iter().find(|one| one.name == name).unwrap());
        for &(node, text) in lines {
            watched.observe(&Event { at_ns: 0, node, fact: Fact::Note { text: text.to_owned() } });
        }
        (watched.occurred.times, !watched.busy.is_empty())
    }

    #[test]
    fn a_catch_up_that_both_sides_log_counts_once() {
        let catch_ups = |lines: &[(NodeIndex, &str)]| counted("nats", "catch-ups by snapshot", lines).0;
        let [leader, follower] = [0, 1].map(NodeIndex);
        let done = "[7] 2026/01/01 00:00:11.973699 [INF] Catchup for stream '$G > a' complete (took 0s)";
        assert_eq!(catch_ups(&[(leader, done), (follower, done)]), 1);
        assert_eq!(catch_ups(&[(leader, done), (leader, done)]), 2);
        assert_eq!(catch_ups(&[(leader, done), (follower, &done.replace("> a", "> b"))]), 2);
    }

    #[test]
    fn a_full_sync_of_redis_begins_with_or_without_an_rdb_channel() {
        for line in ["Full resync from master: 99e7:0", "PSYNC is not possible, initialize RDB channel."] {
            let lines = [(NodeIndex(0), line)];
            assert_eq!(counted("redis", "catch-ups by snapshot", &lines), (0, true), "{line}");
        }
    }

    #[test]
    fn the_lines_of_products_end_their_activities() {
        for (product, name, lines, times) in [
            ("nats", "snapshots of the metadata", "Metalayer blocking snapshot took 0.001s", 1),
            ("redis", "snapshots", "Saving the final RDB snapshot before exiting.|DB saved on disk", 1),
            (
                "redis",
                "snapshots",
                "Background saving started|DB saved on disk|Background saving terminated with success",
                1,
            ),
            ("redis", "truncations", "Successfully truncated AOF appendonly.aof.6.incr.aof", 1),
            (
                "redis",
                "elections",
                "Starting a failover election for epoch 5.|Clear FAIL state for node 7",
                0,
            ),
            ("zookeeper", "snapshots", "Snapshotting: 0x0 to snapshot.0|Snapshot loaded in 0 ms", 0),
        ] {
            let all = Vec::from_iter(lines.split('|').map(|line| (NodeIndex(0), line)));
            assert_eq!(counted(product, name, &all), (times, false), "{lines}");
        }
    }

    #[test]
    fn only_a_fault_on_a_node_that_is_at_an_activity_falls_inside_it() {
        let mut all = products::all().flat_map(|product| product.activities);
        let activity = all.find(|one| !one.left.is_empty()).unwrap();
        let mut watched = watch(activity);
        let line = |texts: &[&str]| Fact::Note { text: format!("INFO {} 7", texts[0]) };
        let fault = |node| Fact::FaultStart { fault: 0, nodes: vec![NodeIndex(node)] };
        let (begins, done, left) = (|| line(activity.begins), || line(activity.done), line(activity.left));
        let facts = [(0, begins()), (0, fault(1)), (0, fault(0)), (0, done()), (0, fault(0))];
        for (node, fact) in facts.into_iter().chain([(1, begins()), (1, left), (1, fault(1)), (2, done())]) {
            watched.observe(&Event { at_ns: 0, node: NodeIndex(node), fact });
        }
        assert_eq!((watched.occurred.times, watched.occurred.faults_inside), (1, Some(1)));
    }

    #[test]
    fn the_stored_lines_of_shards_give_the_same_rare_lines_as_all_lines() {
        let line = |text: &str| Line {
            role: "db".to_owned(),
            pattern: text.to_owned(),
            text: text.to_owned(),
            is_error: false,
        };
        let (mut whole, mut merged, mut shards) = <(Logs, Logs, [Logs; 2])>::default();
        for seed in 0..40 {
            let periods = [("always", 1), ("often", 8), ("twice", 20), ("once", 39)];
            let lines =
                periods.iter().filter(|(_, period)| (seed + 1) % period == 0).map(|(text, _)| line(text));
            let mut logged = Logged { activities: Vec::new(), lines: lines.collect() };
            let shard = &mut shards[usize::from(seed % 2 == 0)];
            whole.add(seed, &run(seed), &logged);
            shard.add(seed, &run(seed), &logged);
            shard.trim(&mut logged);
            merged.add(seed, &run(seed), &logged);
        }
        let whole = whole.exercised();
        let rare =
            Vec::from_iter(whole.rare_lines.iter().map(|one| (one.line.as_str(), one.runs, one.first.seed)));
        assert_eq!(rare, [("once", 1, 38), ("twice", 2, 19)]);
        assert_eq!(merged.exercised(), whole);
    }
}
