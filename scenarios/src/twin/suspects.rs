//! The code and the log lines that a failing run has and its twins lack, and the stacks around its decisive step.
//!
//! A suspect is a function with lines that first ran after the decisive step, and that the nearest twin never runs. Unless
//! that twin has the delayed fault, another twin must lack them too, and the step may only reveal older damage. So every second
//! suspect then has lines that ran before it, and that the twin without an earlier step lacks. A line that also runs
//! without any fault or request is housekeeping, and no suspect, and so is a function that timers run then.

use super::Step;
use super::traced::Traced;
use invariants::logs::{Lines, Repeated};
use linux::executed::{Hit, Stack};
use serde::{Deserialize, Serialize};
use sim::fault::stalls::Frame;
use sim::history::{Fact, NodeIndex};
use sim::plan::Plan;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

const FUNCTIONS_MOST: usize = 100;
/// A function of up to this many lines, none of which a twin runs, is taken for a helper.
const HELPER_LINES: usize = 4;
const LOGGED_MOST: usize = 40;
const SYNCS_MOST: usize = 2;
/// An answer takes no longer than this from its server to the client.
const ANSWER_NS: u64 = 5_000_000;

/// A function with lines that a twin doesn't execute.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Function {
    /// Empty without a symbol.
    pub name: String,
    /// The name of its source file, or else of its program.
    pub file: String,
    /// Those lines, or else the addresses of those branches, in the order in which they first ran.
    pub places: Vec<String>,
    /// When the first of them ran, and on which node.
    pub at_ns: u64,
    /// See `at_ns`.
    pub node: String,
    /// The number of twins that lack them.
    pub lacking: usize,
    /// Whether the decisive fault interrupts it. Its `places` are then its calls that lead to syncs.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_interrupted: bool,
    /// Whether it is in the stack trace of a crash.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_crashed: bool,
    /// Whether other parts of it run before the first request and fault, as those of timers and allocators do.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub runs_unasked: bool,
}

/// A kind of log line.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Logged {
    /// When it was first logged.
    pub at_ns: u64,
    /// The node that logged it then.
    pub node: String,
    /// That line.
    pub line: String,
    /// Its words without digits.
    pub pattern: String,
}

/// A sync, or an answer to a client.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub struct Call {
    /// When it began.
    pub at_ns: u64,
    /// Its node.
    pub node: String,
    /// The file that it syncs; `None` for an answer.
    pub synced: Option<String>,
    /// Its callers, the innermost first.
    pub stack: Vec<String>,
}

pub(super) fn name(plan: &Plan, node: usize) -> String {
    plan.nodes.get(node).map(|node| node.name.clone()).unwrap_or_default()
}

/// A line has several sites, such as one for the garbage collector.
fn line_of(hit: &Hit) -> (&str, u32, u64) {
    (&hit.frame.file, hit.frame.line, hit.frame.offset)
}

/// The suspects that ran after the step of the nearest twin, which is the first of `twins`.
pub(super) fn after(plan: &Plan, failing: &Traced, twins: &[Traced]) -> Vec<Function> {
    let Some(nearest) = twins.first() else { return Vec::new() };
    let executed = BTreeSet::from_iter(nearest.trace.hits.iter().map(line_of));
    let is_own = |hit: &Hit| hit.at_ns >= nearest.from_ns && !executed.contains(&line_of(hit));
    ranked(plan, failing, twins, is_own, &BTreeSet::new())
}

/// Those that ran before it. Damage that lasts has mostly been written to a file, so the callers of syncs come first.
pub(super) fn before(plan: &Plan, failing: &Traced, twins: &[Traced]) -> Vec<Function> {
    let [nearest, .., earliest] = twins else { return Vec::new() };
    let times = earliest.from_ns..nearest.from_ns;
    let syncs =
        failing.trace.stacks.iter().filter(|stack| stack.synced.is_some() && times.contains(&stack.at_ns));
    let writers =
        syncs.flat_map(|stack| stack.frames.iter().map(|frame| (stack.node, frame.function.as_str())));
    ranked(plan, failing, twins, |hit| times.contains(&hit.at_ns), &writers.collect())
}

/// One of each list by turns, and each function once.
pub(super) fn in_turn(one: Vec<Function>, other: Vec<Function>) -> Vec<Function> {
    let mut all = Vec::from_iter(one.into_iter().enumerate().chain(other.into_iter().enumerate()));
    all.sort_by_key(|(rank, _)| *rank);
    let mut seen = BTreeSet::new();
    all.retain(|(_, function)| seen.insert((function.name.clone(), function.file.clone())));
    all.into_iter().take(FUNCTIONS_MOST).map(|(_, function)| function).collect()
}

/// The functions with wanted lines that some of the `twins` lack.
///
/// The program's own code comes before its dependencies, and its `writers` come first. A line that more twins lack needs more of the
/// failure's steps together. A helper says less than its caller, which has decided to call it. Among equals, the earlier one is likelier
/// to be a cause than an effect.
fn ranked(
    plan: &Plan,
    failing: &Traced,
    twins: &[Traced],
    is_wanted: impl Fn(&Hit) -> bool,
    writers: &BTreeSet<(usize, &str)>,
) -> Vec<Function> {
    let executed = Vec::from_iter(
        twins.iter().map(|twin| (twin.from_ns, BTreeSet::from_iter(twin.trace.hits.iter().map(line_of)))),
    );
    let lacking = |hit: &Hit| {
        executed
            .iter()
            .filter(|(from_ns, lines)| *from_ns <= hit.at_ns && !lines.contains(&line_of(hit)))
            .count()
    };
    let routine = BTreeSet::from_iter(failing.routine.iter().map(line_of));
    // Unless the programs bring their own load, only timers make them take new branches in such a run.
    let is_timed = |hit: &&Hit| {
        let has_clients = plan.workload.clients > 0 && plan.workload.rate_per_s > 0.0;
        has_clients && twins.iter().any(|twin| (twin.from_ns..plan.duration_ns).contains(&hit.at_ns))
    };
    let timed = BTreeSet::from_iter(failing.routine.iter().filter(is_timed).map(|hit| &hit.frame.function));
    let is_routine = |hit: &Hit| {
        routine.contains(&line_of(hit))
            || !hit.frame.function.is_empty() && timed.contains(&hit.frame.function)
    };
    let is_step = |fact: &Fact| matches!(fact, Fact::Submit { .. } | Fact::FaultStart { .. });
    let asked_ns = failing.events.iter().find(|event| is_step(&event.fact)).map_or(0, |event| event.at_ns);
    let (mut seen, mut by_function) = (BTreeSet::new(), BTreeMap::<_, Vec<_>>::new());
    for (order, hit) in failing.trace.hits.iter().filter(|hit| seen.insert(line_of(hit))).enumerate() {
        let lacking = if is_wanted(hit) && !is_routine(hit) { lacking(hit) } else { 0 };
        by_function.entry((&hit.frame.function, &hit.frame.file)).or_default().push((order, lacking, hit));
    }
    let suspect = |lines: Vec<(usize, usize, &Hit)>| {
        let most = lines.iter().map(|(_, lacking, _)| *lacking).max().filter(|most| *most > 0)?;
        let own = Vec::from_iter(lines.iter().filter(|(_, lacking, _)| *lacking == most));
        let (order, _, Hit { frame, at_ns, node, is_library, .. }) = own[0];
        let is_helper = own.len() == lines.len() && lines.len() <= HELPER_LINES;
        let rank =
            (*is_library, !writers.contains(&(*node, &frame.function)), Reverse(most), is_helper, *order);
        let function = Function {
            name: short(&frame.function),
            file: short(&frame.file),
            places: own.iter().map(|(.., hit)| place(&hit.frame)).collect(),
            at_ns: *at_ns,
            node: name(plan, *node),
            lacking: most,
            runs_unasked: !frame.function.is_empty() && lines.iter().any(|(.., hit)| hit.at_ns < asked_ns),
            ..Function::default()
        };
        Some((rank, function))
    };
    let all = BTreeMap::from_iter(by_function.into_values().filter_map(suspect));
    all.into_values().take(FUNCTIONS_MOST).collect()
}

pub(super) fn place(frame: &Frame) -> String {
    if frame.line > 0 { frame.line.to_string() } else { format!("{:#x}", frame.offset) }
}

/// A file or a function of Go without its folders.
pub(super) fn short(path: &str) -> String {
    path.split('[').next().and_then(|path| path.rsplit('/').next()).unwrap_or_default().to_owned()
}

fn logs(plan: &Plan, run: &Traced) -> Vec<(NodeIndex, Repeated)> {
    let mut lines = Lines::default();
    for event in &run.events {
        if let Fact::Note { text } = &event.fact {
            lines.add(event.node, event.at_ns, text);
        }
    }
    lines.by_node(&plan.nodes).map(|(node, line, _)| (node, line)).collect()
}

pub(super) fn logged(plan: &Plan, failing: &Traced, twins: &[Traced]) -> Vec<Logged> {
    let mut known =
        BTreeSet::from_iter(twins.iter().flat_map(|twin| logs(plan, twin)).map(|(_, line)| line.pattern));
    let mut own = if twins.is_empty() { Vec::new() } else { logs(plan, failing) };
    own.sort_by_key(|(_, line)| line.first_ns);
    own.retain(|(_, line)| known.insert(line.pattern.clone()));
    let logged = |(node, line): (NodeIndex, Repeated)| Logged {
        at_ns: line.first_ns,
        node: name(plan, node.0 as usize),
        line: line.line,
        pattern: line.pattern,
    };
    own.into_iter().take(LOGGED_MOST).map(logged).collect()
}

/// The last syncs of different files on the nodes that a `decisive` fault hits, and the answer just before `shown_ns`.
pub(super) fn calls(plan: &Plan, failing: &Traced, decisive: Option<&Step>, shown_ns: u64) -> Vec<Call> {
    let latest = || failing.trace.stacks.iter().rev().filter(|stack| !stack.frames.is_empty());
    let is_hit = |stack: &&Stack| {
        decisive.is_some_and(|step| stack.at_ns <= step.at_ns && step.nodes.contains(&name(plan, stack.node)))
    };
    let mut files = BTreeSet::new();
    let syncs =
        latest().filter(is_hit).filter(|stack| stack.synced.as_ref().is_some_and(|file| files.insert(file)));
    let is_last =
        |stack: &&Stack| stack.synced.is_none() && (stack.at_ns..stack.at_ns + ANSWER_NS).contains(&shown_ns);
    let answer = latest().find(is_last).filter(|_| decisive.is_none_or(|step| step.at_ns <= shown_ns));
    let call = |stack: &Stack| {
        let words = |frame: &Frame| {
            let mut frame = frame.clone();
            frame.function = short(&frame.function);
            // A method that the JVM has compiled has neither a line nor an address.
            if (frame.line, frame.offset) == (0, 0) { frame.function } else { frame.to_string() }
        };
        let Stack { at_ns, node, synced, frames } = stack;
        Call {
            at_ns: *at_ns,
            node: name(plan, *node),
            synced: synced.clone(),
            stack: frames.iter().map(words).collect(),
        }
    };
    syncs.take(SYNCS_MOST).chain(answer).map(call).collect()
}
