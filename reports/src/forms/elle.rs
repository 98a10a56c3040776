//! Exports a run's transactions as a history of Jepsen, for Elle's checker `list-append`: one EDN map per line.

use crate::run::past::PastRun;
use anyhow::{Result, ensure};
use invariants::isolation::{Ending, Transaction, Transactions};
use sim::history::ListStep;
use std::collections::BTreeSet;

/// The complete file.
///
/// # Errors
/// If the run has no transactions.
pub fn history(run: &PastRun) -> Result<String> {
    let (mut transactions, mut end_ns) = (Transactions::default(), 0);
    for event in run.events() {
        transactions.observe(&event);
        end_ns = event.at_ns;
    }
    let all = transactions.all();
    ensure!(!all.is_empty(), "the run has no transactions: set `isolation` in its scenario's `[workload]`");
    Ok(lines(all, end_ns))
}

fn lines(all: &[Transaction], end_ns: u64) -> String {
    let both = |(index, one): (usize, &Transaction)| {
        let (at_ns, kind) = match one.ending {
            Ending::Committed(at_ns) => (at_ns, "ok"),
            Ending::Aborted(at_ns) => (at_ns, "fail"),
            Ending::Unknown => (end_ns, "info"),
        };
        [(one.begun_ns, false, index, "invoke"), (at_ns, true, index, kind)]
    };
    let mut operations: Vec<_> = all.iter().enumerate().flat_map(both).collect();
    operations.sort_unstable();
    // A process of Jepsen has one transaction at a time, and a client here has several.
    let (mut processes, mut free) = (vec![0; all.len()], (0..all.len()).collect::<BTreeSet<_>>());
    let mut text = String::new();
    for (line, (at_ns, is_end, index, kind)) in operations.into_iter().enumerate() {
        if is_end {
            free.insert(processes[index]);
        } else {
            processes[index] = free.pop_first().unwrap_or_default();
        }
        let steps: Vec<String> = all[index].steps.iter().map(|one| step(one, kind == "ok")).collect();
        let (process, id, steps) = (processes[index], all[index].id, steps.join(" "));
        text.push_str(&format!(
            "{{:index {line}, :time {at_ns}, :type :{kind}, :process {process}, :f :txn, :value [{steps}], :id \"{id}\"}}\n"
        ));
    }
    text
}

fn step(step: &ListStep, has_results: bool) -> String {
    match step {
        ListStep::Append { key, element } => format!("[:append {key} {element}]"),
        ListStep::Read { key, found: Some(found) } if has_results => {
            format!("[:r {key} [{}]]", found.iter().map(u64::to_string).collect::<Vec<_>>().join(" "))
        }
        ListStep::Read { key, .. } => format!("[:r {key} nil]"),
    }
}
