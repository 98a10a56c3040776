//! What the programs of a run do beside their calls: they start, log and end. Whoever runs them reports it here.

use crate::change::{Clues, Kind};
use crate::observe::{now, now_ns};
use invariants::logs::{Lines, Repeated, Severity};
use sim::control;
use sim::history::NodeIndex;
use sim::plan::NodePlan;
use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// The most lines that are kept of all programs, and for one failure; and the most letters of each.
const LINES_MAX: usize = 10_000;
const CLUES_MAX: usize = 150;
const LETTERS_MAX: usize = 400;

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    /// It has failed, or is about to start.
    Down,
    /// In the process of its node with this number.
    Running(Option<u32>),
    Finished,
}

/// A program has ended with an error.
#[derive(Clone)]
pub(crate) struct Exit {
    pub(crate) node: NodeIndex,
    pub(crate) at: Duration,
    pub(crate) how: String,
}

#[derive(Default)]
struct Programs {
    states: BTreeMap<NodeIndex, (Kind, State)>,
    exits: Vec<Exit>,
    log: VecDeque<(NodeIndex, u64, String)>,
    /// By node, the number of all its lines.
    logged: BTreeMap<NodeIndex, usize>,
}

thread_local! {
    /// Each world has its own thread.
    static ALL: RefCell<Programs> = RefCell::default();
}

/// The current node starts its program.
pub fn start(kind: Kind) {
    let entry = control::current().map(|node| (node, (kind, State::Running(control::process(node)))));
    ALL.with_borrow_mut(|all| all.states.extend(entry));
}

/// That program has ended, with an `error` such as `exit code 1`.
pub fn end(error: Option<String>) {
    let Some(node) = control::current() else { return };
    set(node, if error.is_some() { State::Down } else { State::Finished });
    ALL.with_borrow_mut(|all| all.exits.extend(error.map(|how| Exit { node, at: now(), how })));
}

fn set(node: NodeIndex, state: State) {
    ALL.with_borrow_mut(|all| all.states.get_mut(&node).into_iter().for_each(|known| known.1 = state));
}

fn state(node: NodeIndex) -> Option<State> {
    ALL.with_borrow(|all| Some(all.states.get(&node)?.1))
}

pub(crate) fn kind(node: NodeIndex) -> Option<Kind> {
    ALL.with_borrow(|all| Some(all.states.get(&node)?.0))
}

/// The nodes that have had a program.
pub(crate) fn nodes() -> Vec<NodeIndex> {
    ALL.with_borrow(|all| all.states.keys().copied().collect())
}

pub(crate) fn is_running(node: NodeIndex) -> bool {
    state(node) == Some(State::Running(control::process(node)))
}

/// Whether it runs, or has done its work.
pub(crate) fn is_up(node: NodeIndex) -> bool {
    state(node) == Some(State::Finished) || is_running(node) && kind(node) != Some(Kind::Job)
}

/// Starts the program of `node` by hand, unless it has a process.
pub(crate) fn launch(node: NodeIndex) {
    if control::process(node).is_none() {
        set(node, State::Down);
        control::forgive(node);
        control::bring_up(node);
    }
}

/// Those after the time `since`.
pub(crate) fn exits(since: Duration) -> Vec<Exit> {
    ALL.with_borrow(|all| all.exits[all.exits.partition_point(|exit| exit.at <= since)..].to_vec())
}

pub(crate) fn hear(node: NodeIndex, line: &str) {
    ALL.with_borrow_mut(|all| {
        *all.logged.entry(node).or_default() += 1;
        all.log.push_back((node, now_ns(), crate::secrets::cut(line, LETTERS_MAX)));
        all.log.drain(..all.log.len().saturating_sub(LINES_MAX));
    });
}

/// The number of lines that `node` has logged.
pub(crate) fn logged(node: NodeIndex) -> usize {
    ALL.with_borrow(|all| all.logged.get(&node).copied().unwrap_or(0))
}

fn lines(since: Duration) -> Vec<(NodeIndex, u64, String)> {
    ALL.with_borrow(|all| {
        let first = all.log.partition_point(|(_, at_ns, _)| Duration::from_nanos(*at_ns) < since);
        all.log.range(first..).cloned().collect()
    })
}

/// What the application's own programs have complained of, the worst first.
pub(crate) fn complaints(since: Duration, nodes: &[NodePlan]) -> Vec<Repeated> {
    let mut all = Lines::default();
    for (node, at_ns, line) in lines(since).iter().filter(|line| kind(line.0) == Some(Kind::Server)) {
        all.add(*node, *at_ns, line);
    }
    all.ranked(nodes, |_, _| true).into_iter().filter(|line| line.severity > Severity::Plain).collect()
}

/// What `node` has logged from one time to the other.
pub(crate) fn clues(node: NodeIndex, [from, to]: [Duration; 2], nodes: &[NodePlan]) -> Clues {
    let own = lines(from).into_iter().filter(|line| line.0 == node && Duration::from_nanos(line.1) <= to);
    let mut log = Vec::from_iter(own.map(|(.., text)| text));
    log.drain(..log.len().saturating_sub(CLUES_MAX));
    let error = invariants::reason_in_log(&Vec::from_iter(log.iter().map(String::as_str)));
    Clues { error, statement: None, role: Some(nodes[node.0 as usize].role.clone()), log }
}
