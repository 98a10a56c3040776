//! What the logs of programs say since the first fault: their rare lines, and their frequent new ones.

use super::analysis::{Analysis, Block, Column, Row, Subject, Topic};
use super::logs::{self, Rare};
use super::words::{moment, one_line};
use invariants::logs::{Repeated, Severity};
use serde_json::json;
use sim::duration_text::readable;

/// Number of frequent lines in a summary, and of rare ones.
const LINES_MOST: usize = 3;
const RARE_MOST: usize = 4;
/// Number of rare lines that the details show at once, and of those that are folded.
const SHOWN_MOST: usize = 8;
const FOLDED_MOST: usize = 40;
/// Maximum length of a line in the details.
const LETTERS_MOST: usize = 400;

pub(super) fn analysis(run: &Subject<'_>) -> Analysis {
    let mut frequent = new_lines(run);
    let mut found = Analysis::new("logs", Topic::Cause, "Frequent new log lines");
    let entry = |line: &Repeated| json!({"role": line.role, "count": line.count, "line": line.line});
    found.field("new-log-lines", Vec::from_iter(frequent.iter().map(entry)));
    if !run.plan.is_programs() {
        return found;
    }
    let all = logs::rare(run.plan, run.happened, run.broken.first(), run.summary.outage);
    let mut rare = Vec::from_iter(all.iter().filter(|line| line.is_telling).take(RARE_MOST));
    rare.sort_by_key(|line| line.at_ns);
    let entry = |one: &&Rare| json!({"node": run.node(one.node), "at-ns": one.at_ns, "count": one.count, "line": one.line});
    found.field("rare-log-lines", Vec::from_iter(rare.iter().map(entry)));
    if !all.is_empty() {
        (found.title, found.details) = ("Rare log lines of that time".to_owned(), details(run, &all));
    }
    if !run.has_harm() {
        return found;
    }
    for one in &rare {
        let text = format!("{} at {}{}: {}", run.node(one.node), readable(one.at_ns), again(one), one.line);
        found.short_line("rare log", text, 2);
    }
    frequent.retain(|_| !run.is_explained());
    frequent.retain(|line| rare.iter().all(|one| one.pattern != line.pattern));
    for line in frequent.iter().take(LINES_MOST.saturating_sub(rare.len()).max(1)) {
        found.short_line("new log", format!("{}, {} times: {}", line.role, line.count, line.line.trim()), 2);
    }
    found
}

fn again(line: &Rare) -> String {
    if line.count > 1 { format!(", the first of {}", line.count) } else { String::new() }
}

/// The frequent lines that are new since the first fault. Ordinary ones only if no program complains.
fn new_lines(run: &Subject<'_>) -> Vec<Repeated> {
    let Some((first_ns, healed_ns)) = run.happened.span() else { return Vec::new() };
    let mut lines = run.happened.lines.new_since(&run.plan.nodes, first_ns, 0);
    // What goes on after the faults is more likely a cause than their echo.
    lines.sort_by_key(|line| (line.severity == Severity::Plain, line.last_ns <= healed_ns));
    let complaints = lines.iter().filter(|line| line.severity > Severity::Plain).count();
    lines.truncate(complaints.clamp(1, LINES_MOST));
    lines
}

/// `all` has the most telling lines first.
fn details(run: &Subject<'_>, all: &[Rare]) -> Vec<Block> {
    let table = |lines: &[Rare]| {
        let mut lines = Vec::from_iter(lines);
        lines.sort_by_key(|line| line.at_ns);
        let row = |one: &Rare| {
            let who = format!("{}{}", run.node(one.node), again(one));
            Row::of([moment(one.at_ns), who, one_line(&one.line, LETTERS_MOST)])
        };
        Block::table(
            &[Column::Short("time"), Column::Short("node"), Column::Quote("line")],
            lines.into_iter().map(row),
        )
    };
    let telling = all.iter().filter(|line| line.is_telling).count();
    let (first, further) = all.split_at(if telling > 0 { telling } else { all.len() }.min(SHOWN_MOST));
    let further = &further[..further.len().min(FOLDED_MOST)];
    let text = "No server had logged these before the faults. Rare warnings and errors come first, and lines that name a queue which lost messages.";
    let mut blocks = vec![Block::Text(text.to_owned()), table(first)];
    if !further.is_empty() {
        let title = format!("{} more of {} new lines", further.len(), all.len());
        blocks.push(Block::Folded(title, vec![table(further)]));
    }
    blocks
}
