//! What a failing run has and its passing twins lack, if `shrink` or a sweep has compared them.

use super::analysis::{Analysis, Block, Column, Row, Subject, Topic};
use super::story::Story;
use super::words::{moment, one_line};
use scenarios::twin::{Call, Comparison, Function, Logged};
use sim::duration_text::readable;
use sim::plan::Plan;
use sim::text::counted;

/// Number of functions and of log lines that are shown at once, and of the lines of one function.
const SHOWN_MOST: usize = 8;
const PLACES_MOST: usize = 4;
const LETTERS_MOST: usize = 200;

pub(super) fn analysis(run: &Subject<'_>) -> Analysis {
    let mut found = Analysis::new("twin", Topic::Cause, "The decisive step");
    let Some(mut comparison) = run.stored.as_ref().and_then(|run| run.comparison().ok()?) else {
        return found;
    };
    if let Some(story) = run.story().filter(|_| comparison.of_shrunk.is_none()) {
        follow(&mut comparison, story, run.plan);
    }
    found.lead = lead(&comparison);
    found.details = details(&comparison, true);
    found.field("twin", &comparison);
    found
}

/// If a server takes over in the `story`, puts first what that executes and logs as it does. What runs unasked is then
/// housekeeping, unless it is a part of that, or runs on the server that did the harm.
pub(crate) fn follow(comparison: &mut Comparison, story: &Story, plan: &Plan) {
    let Some((node, times_ns)) = story.takeover() else { return };
    let heir = plan.nodes.get(node.0 as usize).map(|node| &node.name);
    let is_elsewhere = |node: &String, at_ns: &u64| Some(node) != heir || !times_ns.contains(at_ns);
    let culprit = story.culprit().and_then(|node| plan.nodes.get(node.0 as usize)).map(|node| &node.name);
    comparison.functions.retain(|one| {
        !one.runs_unasked || !is_elsewhere(&one.node, &one.at_ns) || Some(&one.node) == culprit
    });
    comparison.functions.sort_by_key(|one| is_elsewhere(&one.node, &one.at_ns));
    comparison.logged.sort_by_key(|one| is_elsewhere(&one.node, &one.at_ns));
}

/// The decisive step and the first suspect.
pub(crate) fn lead(comparison: &Comparison) -> Option<String> {
    let step = comparison.decisive.as_ref()?;
    let suspect = match (comparison.functions.first(), comparison.logged.first()) {
        (Some(function), _) => format!("; the first suspect is `{}`", place(function)),
        (None, Some(line)) => format!("; only the failing run logs `{}`", one_line(&line.line, LETTERS_MOST)),
        (None, None) => String::new(),
    };
    let run =
        comparison.of_shrunk.as_ref().map(|run| format!("in the shrunk run `{run}`, ")).unwrap_or_default();
    Some(format!("{run}at {}, {}{suspect}", moment(step.at_ns), step.what))
}

/// All of `comparison` but its decisive step. Only if it `is_whole` does it have the less likely suspects.
pub(crate) fn details(comparison: &Comparison, is_whole: bool) -> Vec<Block> {
    let Comparison { invariant, functions, logged, calls, gaps, twins, .. } = comparison;
    let mut blocks = Vec::new();
    if comparison.decisive.is_some() {
        let later = match (comparison.harmless_after_ns, comparison.harmful_after_ns) {
            (Some(by_ns), _) => format!(", nor if it comes {} later", readable(by_ns)),
            (None, Some(by_ns)) => format!(", but it is if it comes {} later", readable(by_ns)),
            (None, None) => String::new(),
        };
        blocks.push(Block::Text(format!("without that step, `{invariant}` isn't violated{later}")));
    }
    let function = |one: &Function| {
        let others = match twins - one.lacking {
            _ if one.is_interrupted => ", which is writing when the fault comes".to_owned(),
            _ if one.has_crashed => ", which is in the trace of the crash".to_owned(),
            0 => String::new(),
            count => format!(", also run by {} of {}", count, counted(*twins, "twin")),
        };
        Row::of([moment(one.at_ns), one.node.clone(), format!("{}{others}", place(one))])
    };
    let title = match functions.iter().any(|one| one.is_interrupted || one.has_crashed) {
        true => "suspects: code that a control run doesn't execute, or that is cut short",
        false => "suspects: code that a control run doesn't execute",
    };
    blocks.extend(listed(title, "function", functions.iter().map(function).collect(), is_whole));
    if functions.is_empty() && *twins > 0 && gaps.is_empty() {
        blocks.push(Block::Text("no code is a suspect, since control runs execute all of it too".to_owned()));
    }
    let line =
        |one: &Logged| Row::of([moment(one.at_ns), one.node.clone(), one_line(&one.line, LETTERS_MOST)]);
    blocks.extend(listed(
        "suspects: lines that the nearest control run doesn't log",
        "line",
        logged.iter().map(line).collect(),
        is_whole,
    ));
    for Call { at_ns, node, synced, stack, .. } in calls {
        blocks.push(Block::Heading(match synced {
            Some(file) => format!("{node} last syncs {file} at {}, from", moment(*at_ns)),
            None => format!("{node} sends the last answer before the violation at {}, from", moment(*at_ns)),
        }));
        blocks.push(Block::Code(
            stack.iter().take(if is_whole { usize::MAX } else { SHOWN_MOST }).cloned().collect(),
        ));
    }
    blocks.extend(gaps.iter().map(|gap| Block::Text(format!("note: {gap}"))));
    blocks
}

fn listed(title: &str, heading: &'static str, mut rows: Vec<Row>, is_whole: bool) -> Vec<Block> {
    if rows.is_empty() {
        return Vec::new();
    }
    let columns = [Column::Short("time"), Column::Short("node"), Column::Quote(heading)];
    let further = rows.split_off(rows.len().min(SHOWN_MOST));
    let more = format!("{} more", further.len());
    let rest = match further.len() {
        0 => None,
        _ if is_whole => Some(Block::Folded(more, vec![Block::table(&columns, further)])),
        _ => Some(Block::Text(format!("and {more} on the run's page"))),
    };
    [Block::Heading(title.to_owned()), Block::table(&columns, rows)].into_iter().chain(rest).collect()
}

/// Such as `mvcc.(*store).restore (kvstore.go:380, 381)`.
fn place(Function { name, file, places, .. }: &Function) -> String {
    let more = if places.len() > PLACES_MOST { ", …" } else { "" };
    let separator = if places.first().is_some_and(|place| place.starts_with("0x")) { '+' } else { ':' };
    let place = format!("{file}{separator}{}{more}", places[..places.len().min(PLACES_MOST)].join(", "));
    if name.is_empty() { place } else { format!("{name} ({place})") }
}
