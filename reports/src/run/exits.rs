//! The exits of servers that no fault has ordered. A law may excuse them, but a reader must know of each.

use super::analysis::{Analysis, Block, Column, Row, Subject, Topic, VIOLATIONS_MOST};
use super::happened::Happened;
use super::words::moment;
use invariants::processes::{self, Exit};
use serde_json::json;
use sim::duration_text::readable;
use sim::history::Down;
use sim::plan::Plan;

/// Number of a node's exits whose times are listed.
const TIMES_MOST: usize = 4;
/// Number of reasons that a summary quotes, and of the rows for each.
const REASONS_MOST: usize = 3;
pub(super) const REASON_ROWS_MOST: usize = 3;
/// Number of exits that the details show at once.
const EXITS_MOST: usize = 8;

pub(super) fn analysis(run: &Subject<'_>) -> Analysis {
    let mut found = Analysis::new("exits", Topic::Harm, "Exits of servers");
    let unordered = run.happened.unordered_exits(run.plan);
    if run.plan.is_programs() {
        let entry = |one: &&Exit| json!({"node": run.node(one.node), "at-ns": one.at_ns, "why": one.why});
        found.field("exits", Vec::from_iter(unordered.iter().map(entry)));
        found.details = details(run);
    }
    let shown = || run.broken.iter().take(VIOLATIONS_MOST).filter(|one| one.invariant == processes::LAW.name);
    let is_told = |exit: &Exit| shown().any(|one| one.at_ns == exit.at_ns);
    // Members that needed several starts to join have no part in what later becomes of a value.
    let first_ns = run.happened.struck().map(|fault| fault.from_ns).min().unwrap_or(0);
    let are_early = !unordered.is_empty() && unordered.iter().all(|exit| exit.at_ns < first_ns);
    let are_aside =
        are_early && run.broken.iter().all(super::story::is_about_values) && run.story().is_some();
    if are_aside || matches!(unordered[..], [only] if is_told(only)) {
        return found;
    }
    for (index, (who, first)) in by_reason(run.plan, run.happened).into_iter().enumerate() {
        found.line("exit", who);
        if let Some(why) = first.why.as_ref().filter(|_| index < REASONS_MOST && !is_told(first)) {
            found.short_line("", why, REASON_ROWS_MOST);
        }
    }
    found
}

/// Every exit. Of many, those that no fault has ordered come first.
fn details(run: &Subject<'_>) -> Vec<Block> {
    let mut all = Vec::from_iter(run.happened.own_exits(run.plan));
    if all.len() > EXITS_MOST {
        all.sort_by_key(|exit| exit.why.is_none());
    }
    let row = |exit: &&Exit| {
        let why = match (&exit.why, exit.cause) {
            (Some(why), _) => format!("it ends by itself: {why}"),
            (None, Down::PowerLoss) => "it loses power".to_owned(),
            (None, Down::Crash) => "a fault kills it".to_owned(),
            (None, Down::Mark) => "it reads a deadly mark".to_owned(),
            (None, Down::Stop) => "it is asked to stop".to_owned(),
            (None, cause) => cause.to_string(),
        };
        Row::of([moment(exit.at_ns), run.node(exit.node).to_owned(), why])
    };
    let columns = [Column::Short("time"), Column::Short("node"), Column::Quote("why")];
    let table = |exits: &[&Exit]| (!exits.is_empty()).then(|| Block::table(&columns, exits.iter().map(row)));
    let (first, further) = all.split_at(all.len().min(EXITS_MOST));
    let folded = table(further).map(|table| Block::Folded(format!("{} more", further.len()), vec![table]));
    table(first).into_iter().chain(folded).collect()
}

/// For each reason: which nodes ended for it and when, and the first of these exits.
fn by_reason<'a>(plan: &Plan, happened: &'a Happened) -> Vec<(String, &'a Exit)> {
    let (mut left, mut groups) = (happened.unordered_exits(plan), Vec::new());
    while let Some(first) = left.first().copied() {
        let mut same = Vec::from_iter(left.extract_if(.., |exit| exit.kind == first.kind));
        same.sort_by_key(|exit| exit.node);
        let nodes = same
            .chunk_by(|one, other| one.node == other.node)
            .map(|exits| format!("{} {}", plan.nodes[exits[0].node.0 as usize].name, times(exits)));
        groups.push((Vec::from_iter(nodes).join("; "), first));
    }
    groups
}

fn times(exits: &[&Exit]) -> String {
    let times = Vec::from_iter(exits.iter().map(|exit| readable(exit.at_ns)));
    match &times[..] {
        [only] => format!("exits at {only}"),
        [first, .., last] if times.len() > TIMES_MOST => {
            format!("exits {} times, from {first} to {last}", times.len())
        }
        _ => format!("exits {} times, at {}", times.len(), times.join(", ")),
    }
}
