//! What may explain a violation of programs: the files that power losses took, and what the logs say since the first fault.

use crate::run::happened::Happened;
use invariants::logs::{Repeated, Severity};
use scenarios::runner::RunReport;
use serde_json::{Value, json};
use sim::duration_text::readable;
use sim::history::NodeIndex;
use sim::world::PowerLoss;

/// Introduces a sentence of [`lost_files`].
pub(crate) const UNSYNCED: &str = "lost with the power, since it wasn't on disk yet";
/// Number of files in a sentence.
const FILES_MOST: usize = 3;
/// Number of log lines that are quoted.
const LINES_MOST: usize = 3;

fn name(report: &RunReport, node: NodeIndex) -> &str {
    report.plan.nodes.get(node.0 as usize).map_or("?", |node| &node.name)
}

/// A sentence for each power loss that changed files.
pub(crate) fn lost_files(report: &RunReport) -> impl Iterator<Item = String> {
    report.power_losses.iter().map(|PowerLoss { at_ns, node, files }| {
        let named: Vec<String> = files.iter().take(FILES_MOST).map(ToString::to_string).collect();
        let more = if files.len() > FILES_MOST { ", and more files" } else { "" };
        format!("{} at {}: {}{more}", name(report, *node), readable(*at_ns), named.join(", "))
    })
}

/// The frequent lines that are new since the first fault. Ordinary ones only if no program complains.
fn new_lines(report: &RunReport, happened: &Happened) -> Vec<Repeated> {
    let Some((first_ns, healed_ns)) = happened.span() else { return Vec::new() };
    let mut lines = happened.lines.new_since(&report.plan.nodes, first_ns, 0);
    // What goes on after the faults is more likely a cause than their echo.
    lines.sort_by_key(|line| (line.severity == Severity::Plain, line.last_ns <= healed_ns));
    let complaints = lines.iter().filter(|line| line.severity > Severity::Plain).count();
    lines.truncate(complaints.clamp(1, LINES_MOST));
    lines
}

/// A sentence for each of these lines.
pub(crate) fn quotes(report: &RunReport, happened: &Happened) -> impl Iterator<Item = String> {
    let quote = |line: Repeated| format!("{}, {} times: {}", line.role, line.count, line.line.trim());
    new_lines(report, happened).into_iter().map(quote)
}

/// Adds both to the JSON line of a run.
pub(crate) fn add_to(line: &mut Value, report: &RunReport, happened: &Happened) {
    let loss =
        |loss: &PowerLoss| json!({"at-ns": loss.at_ns, "node": name(report, loss.node), "files": loss.files});
    line["power-losses"] = report.power_losses.iter().map(loss).collect();
    let quote = |line: Repeated| json!({"role": line.role, "count": line.count, "line": line.line});
    line["new-log-lines"] = new_lines(report, happened).into_iter().map(quote).collect();
}
