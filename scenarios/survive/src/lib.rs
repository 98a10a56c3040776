//! What a system survives: asks it one [question](questions) after the other in simulated runs, and ranks the [findings](finding).
//!
//! A survey [starts](start) the system without faults, and measures what its requests [depend on](usage). Questions share runs,
//! since starting a system takes longer than asking it. A failure is repeated alone in a run of its own, which is stored, and the
//! safeguards that fit its evidence are tried with the same seed.
//!
//! The modules below stand in layers, the lowest first. A module imports only from its own layer and from lower ones.
#![cfg(not(live))]

// What a plan says of a system.
mod certificates;
pub mod costs;
pub mod inputs;
pub mod roles;
pub mod stores;

// What the programs of a run say and send.
mod caches;
mod logs;
mod queues;
mod routes;
pub mod usage;

// Questions and answers, as data.
pub mod answer;
pub mod cause;
pub mod finding;
pub mod hops;
pub mod journal;
pub mod question;
pub mod story;
pub mod targets;

// One run: its plan, what it shows, and why that is so.
mod diagnosis;
mod rounds;
mod seen;
pub mod system;
mod timetable;

// The subjects of a survey, each with its own questions and runs.
pub mod capacity;
pub mod change;
pub mod cluster;
mod lines;
mod passwords;
pub mod questions;
mod safeguards;
pub mod start;

// A whole change.
pub mod members;
pub mod reach;
pub mod rollout;
pub mod worse;

// A whole survey, and its comparison with earlier ones.
mod ask;
pub mod baseline;
pub mod check;
pub mod released;
pub mod shards;
pub mod spread;
pub mod trial;

pub use lines::{FlowLine, flow_lines};

const SECOND_NS: u64 = 1_000_000_000;

/// The value of a setting in `plan`; empty if it has none.
fn setting<'a>(plan: &'a sim::plan::Plan, name: &str) -> &'a str {
    plan.settings.get(name).map_or("", String::as_str)
}

/// The plan of a scenario with the nodes and workload in `text`.
#[cfg(test)]
fn plan_of(text: &str) -> sim::plan::Plan {
    let stack = programs::Hosting::new(programs::Alone, Vec::new());
    let text = format!("name = 'a'\nduration = '1s'\n{text}");
    let scenario = scenarios::scenario::Scenario::parse(text.as_bytes(), "a.toml", &stack).unwrap();
    scenarios::planner::plan(&scenario, &stack, None, 0, &[]).unwrap()
}
