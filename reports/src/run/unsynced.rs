//! The files that power losses took from programs.

use super::analysis::{Analysis, Block, Subject, Topic};
use super::likely::{self, Likely};
use serde_json::json;
use sim::duration_text::readable;
use sim::plan::Plan;
use sim::world::PowerLoss;
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// Introduces a [`sentence`].
pub(crate) const LOST: &str = "lost with the power, since it wasn't on disk yet";
const USUAL_FIX: &str =
    "The power can fail before any sync ends, so confirm work only after that, and make it safe to repeat";
/// Number of files in a sentence.
const FILES_MOST: usize = 3;
/// Number of power losses in a summary.
const LOSSES_MOST: usize = 2;

pub(super) fn analysis(run: &Subject<'_>) -> Analysis {
    let mut found = Analysis::new("unsynced", Topic::Cause, "Unsynced data");
    let all = &run.summary.power_losses;
    let entry =
        |loss: &PowerLoss| json!({"at-ns": loss.at_ns, "node": run.node(loss.node), "files": loss.files});
    found.field("power-losses", Vec::from_iter(all.iter().map(entry)));
    if !run.plan.is_programs() || all.is_empty() {
        return found;
    }
    let told = |loss: &PowerLoss| sentence(run.plan, loss);
    found.details.push(Block::Code(all.iter().map(told).collect()));
    let shown = match likely::first(run) {
        Some(likely) => {
            let blamed = Vec::from_iter(blamed(run, &likely).into_iter().map(told));
            found.lead = (!blamed.is_empty()).then(|| format!("{LOST}: {}. {USUAL_FIX}", blamed.join("; ")));
            blamed
        }
        None => all.iter().filter(|_| run.has_harm()).map(told).collect(),
    };
    shown.into_iter().take(LOSSES_MOST).for_each(|text| found.short_line("unsynced", text, 2));
    found
}

/// Who lost which files, and when.
pub(crate) fn sentence(plan: &Plan, PowerLoss { at_ns, node, files }: &PowerLoss) -> String {
    let named: Vec<String> = files.iter().take(FILES_MOST).map(ToString::to_string).collect();
    let more = if files.len() > FILES_MOST { ", and more files" } else { "" };
    let name = plan.nodes.get(node.0 as usize).map_or("?", |node| &node.name);
    format!("{name} at {}: {}{more}", readable(*at_ns), named.join(", "))
}

/// The power losses of a `likely` cause: for each role, that of the node which lost most. No one role is known to keep the data.
fn blamed<'a>(run: &Subject<'a>, likely: &Likely) -> Vec<&'a PowerLoss> {
    let is_blamed = |loss: &&PowerLoss| {
        let mut faults = run.happened.struck().filter(|fault| likely.faults.contains(&fault.index));
        likely.node.is_none_or(|node| node == loss.node)
            && faults.any(|fault| fault.overlaps(loss.at_ns, loss.at_ns) && fault.nodes.contains(&loss.node))
    };
    let mut losses = Vec::from_iter(run.summary.power_losses.iter().filter(is_blamed));
    losses.sort_by_key(|loss| Reverse(loss.files.iter().map(|file| file.bytes).sum::<u64>()));
    let mut roles = BTreeSet::new();
    losses.retain(|loss| roles.insert(run.plan.nodes.get(loss.node.0 as usize).map(|node| &node.role)));
    losses
}
