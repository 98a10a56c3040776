//! The starts, logs and exits of programs. Whoever runs them reports it here, for aftermaths and
//! for rehearsals of changes.

use crate::clock::{now, now_ns};
use crate::service::{Clues, Kind};
use invariants::logs::{Lines, Repeated, Severity};
use sim::control;
use sim::history::NodeIndex;
use sim::plan::NodePlan;
use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::time::Duration;

/// The most lines that are kept of all programs, and for one failure; and the most letters of each.
const LINES_MAX: usize = 10_000;
const CLUES_MAX: usize = 150;
const LETTERS_MAX: usize = 8000;
const CLUE_LETTERS_MAX: usize = 400;

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    /// It has failed, is asked to stop, or is about to start.
    Down,
    /// In the process of its node with this number.
    Running(Option<u32>),
    Finished,
}

/// How a program has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ending {
    /// With exit code 0.
    Success,
    /// With an error, such as `exit code 1`.
    Failure(String),
    /// hogwash has given up waiting for its next system call.
    Endless,
}

impl fmt::Display for Ending {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Success => formatter.write_str("ends with exit code 0"),
            Self::Failure(error) => write!(formatter, "ends with {error}"),
            Self::Endless => formatter.write_str("computes for over a minute without a system call"),
        }
    }
}

/// A program has ended without being asked to.
#[derive(Clone)]
pub(crate) struct Exit {
    pub(crate) node: NodeIndex,
    pub(crate) at: Duration,
    pub(crate) how: Ending,
}

#[derive(Default)]
struct Programs {
    states: BTreeMap<NodeIndex, (Kind, State)>,
    exits: Vec<Exit>,
    log: VecDeque<(NodeIndex, u64, String)>,
    /// By node, the number of all its lines.
    logged: BTreeMap<NodeIndex, usize>,
    /// The number of lines since the last [`take_log`].
    untaken: usize,
    judges_loops: bool,
    surges: BTreeMap<String, u32>,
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

/// That program has ended; without `how`, on request.
pub fn end(how: Option<Ending>) {
    let Some(node) = control::current().filter(|node| state(*node) != Some(State::Down)) else { return };
    set(node, if matches!(how, None | Some(Ending::Success)) { State::Finished } else { State::Down });
    ALL.with_borrow_mut(|all| all.exits.extend(how.map(|how| Exit { node, at: now(), how })));
}

/// A rolling update runs this many more `replicas` of `role`.
pub fn may_surge(role: &str, replicas: u32) {
    ALL.with_borrow_mut(|all| all.surges.insert(role.to_owned(), replicas));
}

/// That number. Compose stops a container before it starts the next.
pub(crate) fn surge(role: &str) -> u32 {
    ALL.with_borrow(|all| all.surges.get(role).copied().unwrap_or(0))
}

/// Whether [`Ending::Endless`] is a finding now. Otherwise it is an error of the run.
pub fn judges_loops() -> bool {
    ALL.with_borrow(|all| all.judges_loops)
}

pub(crate) fn judge_loops(is_on: bool) {
    ALL.with_borrow_mut(|all| all.judges_loops = is_on);
}

/// Asks the program of `node` to stop, kills it after `grace`, and keeps it down.
pub fn stop(node: NodeIndex, grace: Duration) {
    set(node, State::Down);
    control::ask_to_stop(node, grace);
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

pub(crate) fn is_store(node: NodeIndex) -> bool {
    kind(node) == Some(Kind::Store)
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
pub fn launch(node: NodeIndex) {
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

/// The number of all exits that are `such`.
pub(crate) fn count_exits(such: impl Fn(&Exit) -> bool) -> u32 {
    ALL.with_borrow(|all| all.exits.iter().map(|exit| u32::from(such(exit))).sum())
}

/// Adds a `line` to the log of `node`.
pub fn hear(node: NodeIndex, line: &str) {
    ALL.with_borrow_mut(|all| {
        *all.logged.entry(node).or_default() += 1;
        all.untaken += 1;
        let line =
            if line.len() > LETTERS_MAX { crate::secrets::cut(line, LETTERS_MAX) } else { line.to_owned() };
        all.log.push_back((node, now_ns(), line));
        all.log.drain(..all.log.len().saturating_sub(LINES_MAX));
    });
}

/// The number of lines that `node` has logged.
pub(crate) fn logged(node: NodeIndex) -> usize {
    ALL.with_borrow(|all| all.logged.get(&node).copied().unwrap_or(0))
}

/// What programs have logged since the last call. Secrets aren't masked.
pub(crate) fn take_log() -> Vec<(NodeIndex, String)> {
    ALL.with_borrow_mut(|all| {
        let first = all.log.len().saturating_sub(std::mem::take(&mut all.untaken));
        all.log.range(first..).map(|(node, _, line)| (*node, line.clone())).collect()
    })
}

fn lines(since: Duration) -> Vec<(NodeIndex, u64, String)> {
    ALL.with_borrow(|all| {
        let first = all.log.partition_point(|(_, at_ns, _)| Duration::from_nanos(*at_ns) < since);
        let cut = |line: &str| crate::secrets::cut(line, CLUE_LETTERS_MAX);
        all.log.range(first..).map(|(node, at_ns, line)| (*node, *at_ns, cut(line))).collect()
    })
}

/// What the application's own programs have complained of, the worst first.
pub(crate) fn complaints(since: Duration, nodes: &[NodePlan]) -> Vec<Repeated> {
    logged_by_servers(since, nodes).into_iter().filter(|line| line.severity > Severity::Plain).collect()
}

/// All that they have logged, the worst first.
pub(crate) fn logged_by_servers(since: Duration, nodes: &[NodePlan]) -> Vec<Repeated> {
    logged_by(Kind::Server, since, nodes)
}

/// The same for the programs of any kind.
pub(crate) fn logged_by(wanted: Kind, since: Duration, nodes: &[NodePlan]) -> Vec<Repeated> {
    let mut all = Lines::default();
    for (node, at_ns, line) in lines(since).iter().filter(|line| kind(line.0) == Some(wanted)) {
        all.add(*node, *at_ns, line);
    }
    all.ranked(nodes, |_, _| true)
}

/// What `node` has logged from one time to the other.
pub(crate) fn clues(node: NodeIndex, [from, to]: [Duration; 2], nodes: &[NodePlan]) -> Clues {
    let own = lines(from).into_iter().filter(|line| line.0 == node && Duration::from_nanos(line.1) <= to);
    clues_in(own.map(|(.., text)| text).collect(), &nodes[node.0 as usize].role)
}

/// The end of a `log` of `role`, and the error in it.
pub(crate) fn clues_in(mut log: Vec<String>, role: &str) -> Clues {
    log.drain(..log.len().saturating_sub(CLUES_MAX));
    let error = invariants::reason_in_log(&Vec::from_iter(log.iter().map(String::as_str)));
    Clues { error, statement: None, role: Some(role.to_owned()), log }
}
