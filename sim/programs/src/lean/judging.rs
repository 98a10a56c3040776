//! A lean build has no judge of applications. It refuses the plans that need one, and nothing listens to its programs.

use crate::effects::{Lesson, Shell, lean_lacks};
use crate::{End, Refusal, lessons, rehearsal};
use sim::history::{Fact, NodeIndex};
use sim::plan::Plan;
use sim::stack::{CannotRun, Client, Deployment, Process, Stack, Task};
use std::sync::Arc;

/// Refuses a rehearsal, the users of an application, and poison that the judge would make for `stack`.
pub(crate) fn check(stack: &dyn Stack, deployment: &Deployment) -> Result<(), CannotRun> {
    let refuse = |what| Err(CannotRun { program: "the users".to_owned(), reason: lean_lacks(what) });
    if rehearsal::is_rehearsed(deployment) {
        return refuse("the rehearsal of a change");
    }
    if !deployment.setting("workload.poison-at").is_empty()
        && !clients::poison::targets(deployment).is_empty()
        && stack.poison(Arc::new(deployment.clone())).is_none()
    {
        return refuse("the poison of HTTP clients");
    }
    if deployment.workload().work == sim::description::Work::Flows {
        return refuse("`client = \"messages\"`");
    }
    if lessons::has_users(deployment) { refuse("`client = \"app\"`") } else { Ok(()) }
}

pub(crate) fn client(_: Client, _: Option<Lesson>, _: Task, _: Shell) -> Task {
    unreachable!("`check` refuses the users of an application")
}

pub(crate) fn has_flows() -> bool {
    false
}

pub(crate) fn follow(_: Client, _: Task) -> Task {
    unreachable!("`check` refuses to follow messages")
}

pub(crate) fn learn_flows(_: Arc<Deployment>, _: Task) -> Task {
    unreachable!("`check` refuses to follow messages")
}

pub(crate) fn learning(_: &Plan) -> Option<Plan> {
    None
}

pub(crate) fn poison(_: Arc<Deployment>) -> Option<Task> {
    None
}

pub(crate) fn start(_: &Process, _: bool) {}

pub(crate) fn may_surge(_: &str, _: u32) {}

pub(crate) fn hear(_: NodeIndex, _: &str) {}

pub(crate) fn end(_: Option<&Result<End, Refusal>>) {}

pub(crate) fn end_unremarked() {}

pub(crate) fn refuse(refusal: &Refusal) {
    sim::node::record(Fact::RunError { reason: refusal.to_string() });
}
