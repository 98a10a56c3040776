//! Finds out which of some lines of source code run in unmodified programs.
//!
//! A probe knows a file by its name and content, wherever a program has it. Node's also knows it by its text within any script.
//! It tells the functions and statements around the wanted lines, and then each statement that runs, once until [`rearm`].
//! As with stacks, such a run has another history: never judge it.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

/// A runtime that has a probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Runtime {
    /// From version 3.8.
    Python,
    /// Also through source maps.
    Node,
    /// CRuby.
    Ruby,
    /// From version 1.18.
    Go,
    /// From version 7.
    Php,
    /// Java and Kotlin.
    Jvm,
}

impl Runtime {
    /// The one that runs a file with this `name`.
    pub fn of(name: &str) -> Option<Self> {
        Some(match name.rsplit('.').next()? {
            "py" => Self::Python,
            "js" | "cjs" | "mjs" | "jsx" | "ts" | "cts" | "mts" | "tsx" => Self::Node,
            "rb" | "rake" => Self::Ruby,
            "go" => Self::Go,
            "php" => Self::Php,
            "java" | "kt" => Self::Jvm,
            _ => return None,
        })
    }
}

/// A file with lines to watch.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Source {
    /// Only its name must be the same on a node. Its folders tell equal files apart.
    pub path: String,
    /// All of the file.
    pub content: Vec<u8>,
    /// They count from 1.
    pub lines: BTreeSet<usize>,
    /// The indexes of the nodes that may have it.
    pub nodes: BTreeSet<usize>,
    /// Whether a run [is complete](is_complete) without it.
    pub is_library: bool,
}

/// A function that has a wanted line.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Function {
    /// Empty if it has none.
    pub name: String,
    /// Its last line.
    pub last: usize,
    /// The first and last line of its first statement, and of those with wanted lines. Of an `if` or a loop, only the head counts.
    pub statements: BTreeMap<usize, usize>,
}

/// The functions of a file by their first line. The top level of a program's main script is at [`TOP_LEVEL`].
pub type Outline = BTreeMap<usize, Function>;

/// See [`Outline`].
pub const TOP_LEVEL: usize = 0;

/// A statement: the index of its source, the first line of its function, and its own.
pub type Statement = [usize; 3];

/// What the probes of a run have told.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Coverage {
    /// Each with the index of a node on which its probe works.
    pub runtimes: BTreeSet<(Runtime, usize)>,
    /// By index, the sources that a program has loaded.
    pub outlines: BTreeMap<usize, Outline>,
    /// Those that were built from others, which are watched in their place.
    pub generated: BTreeSet<usize>,
    /// Those that a program has loaded, and that its probe can't follow.
    pub unreadable: BTreeSet<usize>,
    /// Those that any program has opened. Without an outline, it may have run them in a way that no probe sees.
    pub opened: BTreeSet<usize>,
    /// The true times at which a statement has run, each with the index of its node.
    pub hits: BTreeMap<Statement, Vec<(u64, usize)>>,
}

/// How long a run looks for further requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Extent {
    /// Until the wanted lines have run.
    UntilCovered,
    /// Until none is left, since a line that works for one request may fail for another.
    Whole,
}

pub(crate) struct Wanted {
    pub(crate) sources: Vec<Source>,
    pub(crate) nodes: BTreeSet<usize>,
    coverage: Arc<Mutex<Coverage>>,
    extent: Extent,
}

thread_local! {
    pub(crate) static WANTED: RefCell<Option<Wanted>> = const { RefCell::new(None) };
    /// The number of calls of [`rearm`].
    pub(crate) static ROUND: Cell<u64> = const { Cell::new(0) };
}

/// Watches `sources` in the world that begins on this thread: see [`sim::world::run_prepared`].
pub fn begin(sources: Vec<Source>, extent: Extent, coverage: Arc<Mutex<Coverage>>) {
    let nodes = sources.iter().flat_map(|source| source.nodes.clone()).collect();
    WANTED.set(Some(Wanted { sources, nodes, coverage, extent }));
}

/// From now on, each statement is told again when it next runs.
pub fn rearm() {
    ROUND.set(ROUND.get() + 1);
}

/// Whether this world is watched only until all wanted lines outside libraries have run, and they have.
pub fn is_complete() -> bool {
    let own = WANTED.with_borrow(|wanted| {
        let all = wanted
            .as_ref()
            .filter(|wanted| wanted.extent == Extent::UntilCovered)?
            .sources
            .iter()
            .enumerate();
        Some(Vec::from_iter(all.filter(|(_, source)| !source.is_library).map(|(index, _)| index)))
    });
    let Some(own) = own else { return false };
    let is_covered = |coverage: &Coverage, source: usize| {
        let has_run = |(first, function): (&usize, &Function)| {
            function.statements.keys().all(|line| coverage.hits.contains_key(&[source, *first, *line]))
        };
        coverage.generated.contains(&source)
            || coverage.outlines.get(&source).is_some_and(|outline| outline.iter().all(has_run))
    };
    with_coverage(|coverage| own.into_iter().all(|source| is_covered(coverage, source))).unwrap_or(false)
}

pub(crate) fn with_coverage<T>(use_it: impl FnOnce(&mut Coverage) -> T) -> Option<T> {
    WANTED.with_borrow(|wanted| {
        Some(use_it(&mut wanted.as_ref()?.coverage.lock().unwrap_or_else(PoisonError::into_inner)))
    })
}
