//! What a harness has run, and what hogwash did to keep that cheap.

use super::analysis::{Analysis, Subject, Topic};
use sim::description::Workload;
use sim::duration_text::readable;
use sim::fault::{Group, Inject};
use sim::history::Fact;
use sim::text::counted;
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn analysis(run: &Subject<'_>) -> Analysis {
    let mut found = Analysis::new("harness", Topic::Setup, "What the harness ran");
    if *Workload::of(&run.plan.settings) != Workload::HARNESS {
        return found;
    }
    let (mut commands, mut latency) = (BTreeMap::<String, u64>::new(), None);
    let (mut unusual, mut pauses) = (BTreeSet::new(), 0);
    for event in run.events() {
        match event.fact {
            Fact::FaultStart { fault, .. } => {
                let inject = run.plan.faults.get(fault as usize).map(|fault| &fault.inject);
                let is_unusual = |inject: &&Inject| {
                    matches!(inject, Inject::PowerLoss(_)) || inject.kind().group == Group::Disk
                };
                unusual.extend(inject.filter(is_unusual).map(|inject| inject.kind().word));
            }
            Fact::Command { name, .. } => *commands.entry(name).or_default() += 1,
            Fact::Note { text } if text == programs::DRIVERS_PAUSED => pauses += 1,
            Fact::Throttle { by_ns } => {
                latency = Some((latency.map_or(event.at_ns, |(from_ns, _)| from_ns), by_ns))
            }
            _ => {}
        }
    }
    if let Some((template, _)) = commands.keys().find_map(|name| name.split_once('/')) {
        let each = |(name, times): (&String, &u64)| {
            let file = name.split_once('/').map_or(name.as_str(), |(_, file)| file);
            if *times == 1 { file.to_owned() } else { format!("{file} {}", counted(*times, "time")) }
        };
        found.short_line(
            "template",
            format!("{template}: {}", Vec::from_iter(commands.iter().map(each)).join(", ")),
            3,
        );
    }
    if !unusual.is_empty() && !run.broken.is_empty() {
        let kinds = Vec::from_iter(unusual).join(", ");
        found.line(
            "disks",
            format!(
                "a harness may not expect these faults: {kinds}; shrinking shows whether they are needed"
            ),
        );
    }
    if let Some((from_ns, by_ns)) = latency {
        let (from, by) = (readable(from_ns), readable(by_ns));
        let paused =
            if pauses > 0 { format!(", and paused them {}", counted(pauses, "time")) } else { String::new() };
        found.line(
            "latency",
            format!("the drivers sent so much that hogwash added up to {by} to each message from {from} on{paused}"),
        );
    }
    found.field("commands", commands);
    found
}
