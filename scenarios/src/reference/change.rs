//! The keys of `inject.change`.

use super::keys::{key, of_program};
use super::{Key, OWN_NAME, Shape};
use crate::scenario::{CHANGE, CHANGEABLE};
use sim::stack::Stack;

/// `None` if `stack` runs no programs.
pub(super) fn of(stack: &dyn Stack) -> Option<Key> {
    let keys = stack.program_settings().iter().filter(|key| CHANGEABLE.contains(&key.name));
    let keys = Some(Vec::from_iter(keys.map(of_program))).filter(|keys| !keys.is_empty())?;
    let role = key(OWN_NAME, "a role that runs a program", Shape::Table(keys), "api = { run = \"./api-2\" }");
    let keys = vec![
        key(
            "nodes",
            "the new keys by role; `env` and `texts` add to the old ones",
            Shape::Table(vec![role]),
            "nodes.api = { run = \"./api-2\" }",
        )
        .needed(),
        key("together", "whether all nodes of a role are replaced at once", Shape::Flag, "together = true")
            .or("false"),
        key(
            "roll-back-after",
            "the time from the end of the rollout until it is rolled back at the same pace",
            Shape::Written("a duration, or a range"),
            "roll-back-after = \"20s\"",
        ),
    ];
    let why = "nodes restart one by one with a new version or configuration, which stays; `for` is the time of the rollout";
    Some(key(CHANGE, why, Shape::Table(keys), "inject.change.nodes.api = { run = \"./api-2\" }"))
}
