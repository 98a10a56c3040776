//! Measures what the three shared causes do to a system: power, config and poison.
//!
//! Each cause makes [questions](crate::question) of its own, and a `Bench` runs them under the steady load. They aren't judged:
//! a wrong value and a deadly request assume a flaw, so the result says how far each gets.

mod bench;
mod carriers;
mod config;
mod course;
mod marks;
mod pipeline;
mod poison;
mod power;
mod stored;

pub use pipeline::start as start_pipeline;
pub use stored::of_run;

use crate::start::Start;
use crate::system::System;
use anyhow::Result;
use bench::Bench;
use catalogue::spread::{Row, SharedCause, Standing};
use std::collections::BTreeMap;

/// The setting with the most replicas that one wrong value or one deadly request may take.
pub const LIMIT: &str = "workload.spread-limit";

/// A row for each of the `causes`, which share the time that is left. `tell` hears which one comes next.
/// `lasting` has the key `inherits` of each role that is a container.
///
/// # Errors
/// Why a program can't run.
pub fn measure(
    system: &System<'_>,
    start: &Start,
    lasting: &BTreeMap<String, String>,
    causes: &[SharedCause],
    tell: &dyn Fn(SharedCause),
) -> Result<Vec<Row>> {
    // Wrong values take any time that they get.
    let mut causes = causes.to_vec();
    causes.sort_by_key(|cause| *cause == SharedCause::Config);
    let mut rows = Vec::new();
    for (done, cause) in causes.iter().copied().enumerate() {
        let parts = u32::try_from(causes.len() - done)?;
        // Only the last has a use for an equal share.
        let bench = Bench::new(system, start, system.campaign.share(parts.min(2)));
        if bench.has_only_stand_ins() {
            rows.push(Row::without_runs(cause, Standing::Assumed));
            continue;
        }
        tell(cause);
        rows.push(match cause {
            SharedCause::Power => power::row(&bench),
            SharedCause::Config => config::row(&bench, lasting),
            SharedCause::Poison => poison::row(&bench),
        }?);
    }
    rows.sort_by_key(|row| row.cause);
    Ok(rows)
}

/// The roles whose nodes are replicas of each other, as the rows have them.
pub fn replica_sets(system: &System<'_>, start: &Start) -> Vec<Vec<String>> {
    let bench = Bench::new(system, start, system.campaign.clone());
    bench.replica_sets().into_iter().map(|set| set.roles).collect()
}
