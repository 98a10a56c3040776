//! The settings that choose the troubles of a pipeline, beside the faults of its plan.

/// Whether poison follows the faults.
pub const POISON: &str = "workload.poison-messages";
/// The roles that stand in for managed services, and so never crash.
pub const MANAGED: &str = "workload.managed";
/// Whether stores and services refuse writes for a while.
pub const REFUSE_WRITES: &str = "workload.refuse-writes";
/// Whether a second consumer joins.
pub const SECOND_CONSUMER: &str = "workload.second-consumer";
/// Whether neighbouring seeds share out the faults, and the troubles that aren't set.
pub const TAKE_TURNS: &str = "workload.take-turns";
/// The roles that have a [second copy](second_of).
pub const SCALABLE: &str = "workload.scalable";

/// The role of the second copy of `role`.
pub fn second_of(role: &str) -> String {
    format!("second-{role}")
}

/// `role`, or the one of the `scalable` roles that it is a copy of.
pub fn first_of<'a>(role: &'a str, scalable: &'a str) -> &'a str {
    sim::stack::listed_roles(scalable).find(|first| second_of(first) == role).unwrap_or(role)
}
