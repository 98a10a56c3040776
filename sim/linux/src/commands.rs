//! The commands that programs run, such as the lines of a start script. Watching them doesn't change a run.

use crate::End;
use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// The most commands that are kept for each node.
const COMMANDS_MAX: usize = 2000;

/// A process below a node's program that has executed another program, and has ended.
#[derive(Clone, Debug)]
pub struct Command {
    /// Its program and arguments.
    pub words: Vec<String>,
    /// Those of its parent and further ancestors.
    pub callers: Vec<Vec<String>>,
    /// When it began and ended, in true time.
    pub span: [Duration; 2],
    /// How it ended.
    pub end: End,
    /// Whether it has locked a file, as SQLite does.
    pub has_locked: bool,
}

thread_local! {
    /// By node. Each world has its own thread.
    static ENDED: RefCell<Option<BTreeMap<usize, VecDeque<Command>>>> = const { RefCell::new(None) };
    /// By node, its latest [`failed_forks`], and when the last of them ended.
    static FAILED: RefCell<BTreeMap<usize, (u32, Duration)>> = const { RefCell::new(BTreeMap::new()) };
}

/// Keeps the commands that end from now on, and forgets earlier ones.
pub fn watch() {
    ENDED.set(Some(BTreeMap::new()));
    FAILED.take();
}

/// Whether they are kept.
pub fn are_watched() -> bool {
    ENDED.with_borrow(Option::is_some)
}

/// Those of the node with this index that began at `since` or later, in the order of their ends.
pub fn ended(node: usize, since: Duration) -> Vec<Command> {
    ENDED.with_borrow(|all| {
        let own = all.iter().filter_map(|all| all.get(&node)).flatten();
        own.filter(|command| command.span[0] >= since).cloned().collect()
    })
}

/// How many forks of one process of this node have failed in a row, each replaced by the next, if the last has at `since` or later.
/// A master that keeps replacing its workers never ends itself.
pub fn failed_forks(node: usize, since: Duration) -> u32 {
    FAILED.with_borrow(|all| all.get(&node).filter(|(_, at)| *at >= since).map_or(0, |(count, _)| *count))
}

pub(crate) fn set_failed_forks(node: usize, count: u32) {
    FAILED.with_borrow_mut(|all| all.insert(node, (count, sim::control::now())));
}

/// Keeps a `command` of `node`, if they are watched.
pub fn add(node: usize, command: Command) {
    ENDED.with_borrow_mut(|all| {
        let Some(own) = all.as_mut().map(|all| all.entry(node).or_default()) else { return };
        own.push_back(command);
        own.drain(..own.len().saturating_sub(COMMANDS_MAX));
    });
}
