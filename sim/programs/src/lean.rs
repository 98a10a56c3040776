//! A build with `--cfg hogwash_lean` has no judge of applications, and refuses the plans that need it.

use crate::effects::Judge;
use crate::rehearsal;
use sim::stack::{CannotRun, Deployment, Stack};
use std::sync::Arc;

/// The error for `what`, which this build can't do.
pub fn lacks(what: &str) -> String {
    format!(
        "{what} isn't in this lean build: use the installed `hogwash`, or build without `--cfg hogwash_lean`"
    )
}

/// Its check refuses every plan, so no client runs.
pub(crate) const JUDGE: Judge = Judge {
    check: |_| Err(lacks("`client = \"app\"`")),
    learning: |_| None,
    client: |_, _, _, _| Box::pin(async { panic!("{}", lacks("`client = \"app\"`")) }),
};

/// Refuses a rehearsal, and poison that the judge would make for `stack`.
pub(crate) fn check(stack: &dyn Stack, deployment: &Deployment) -> Result<(), CannotRun> {
    let refuse = |what| Err(CannotRun { program: "the users".to_owned(), reason: lacks(what) });
    if rehearsal::is_rehearsed(deployment) {
        return refuse("the rehearsal of a change");
    }
    if !deployment.setting("workload.poison-at").is_empty()
        && !clients::poison::targets(deployment).is_empty()
        && stack.poison(Arc::new(deployment.clone())).is_none()
    {
        return refuse("the poison of HTTP clients");
    }
    Ok(())
}

/// No judge listens to the starts and ends of programs.
pub(crate) mod lives {
    use crate::{End, Refusal};

    pub(crate) fn start(_: &sim::stack::Process, _: bool) {}

    pub(crate) fn end(_: Option<&Result<End, Refusal>>) {}

    pub(crate) fn refuse(refusal: &Refusal) {
        sim::node::record(sim::history::Fact::RunError { reason: refusal.to_string() });
    }
}
