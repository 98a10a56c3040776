//! A lean build rehearses no change.

use sim::stack::{Deployment, Stack, Task};
use std::sync::Arc;

pub(crate) fn rehearsal(_: &dyn Stack, _: &Arc<Deployment>) -> Option<Task> {
    None
}
