//! The one way into the judge of applications. A lean build has `lean/judging.rs` in its place.

pub(crate) use judge::flows::{follow, has_flows, learn_flows};
pub(crate) use judge::poison::beside_clients as poison;
pub(crate) use judge::programs::{hear, launch, may_surge, stop};
pub(crate) use judge::{change, client, learning};

use crate::effects::CHANGE;
use crate::known_products::{self, Instance, Product};
use crate::rehearsal::is_rehearsed;
use crate::{End, Refusal, lessons};
use judge::change::Kind;
use judge::programs::Ending;
use sim::stack::{CannotRun, Deployment, Process, RUN, Stack};

/// Checks the change that `deployment` rehearses, and the team's files.
pub(crate) fn check(_: &dyn Stack, deployment: &Deployment) -> Result<(), CannotRun> {
    if let Some(Err(error)) = rehearsed(deployment) {
        return Err(CannotRun { program: CHANGE.to_owned(), reason: error.to_string() });
    }
    judge::flows::check(deployment)
        .map_err(|reason| CannotRun { program: "the workload".to_owned(), reason })?;
    if !lessons::has_users(deployment) {
        return Ok(());
    }
    judge::check(deployment).map_err(|reason| CannotRun { program: "the users".to_owned(), reason })
}

/// The change that `deployment` rehearses.
pub(crate) fn rehearsed(deployment: &Deployment) -> Option<serde_json::Result<change::Change>> {
    is_rehearsed(deployment).then(|| serde_json::from_str(deployment.setting(CHANGE)))
}

/// The program of the current node starts. It `is_job` if it is meant to end.
pub(crate) fn start(process: &Process, is_job: bool) {
    let key = |key: &str| process.deployment.program(&process.node.role, key).unwrap_or_default();
    let product = Product::of_role(key).or_else(|| Product::of_program(key(RUN).split(' ').next()?));
    let clustered = || Some(Instance::clustered_in_role(key)?.product);
    let product =
        product.or_else(|| clustered().filter(|product| product.kind == known_products::Kind::Broker));
    judge::programs::start(match product {
        _ if is_job => Kind::Job,
        Some(product) if product.kind.holds_data() => Kind::Store,
        Some(_) => Kind::Proxy,
        None => Kind::Server,
    });
}

/// It has ended. Without an `end`, it was killed.
pub(crate) fn end(end: Option<&Result<End, Refusal>>) {
    judge::programs::end(Some(match end {
        Some(Ok(End::Exited(0))) => Ending::Success,
        Some(Ok(End::Exited(code))) => Ending::Failure(format!("exit code {code}")),
        Some(Ok(End::Signalled(signal))) => Ending::Failure(linux::signal_name(*signal)),
        Some(Err(refusal)) if refusal.is_endless() => Ending::Endless,
        Some(Err(_)) => Ending::Failure("an error of hogwash".to_owned()),
        None => Ending::Failure("SIGKILL".to_owned()),
    }));
}

/// It was meant to end, so the way in which it did is no clue.
pub(crate) fn end_unremarked() {
    judge::programs::end(None);
}

/// Records why the program can't go on, unless the judge reports that as a finding.
pub(crate) fn refuse(refusal: &Refusal) {
    if !(refusal.is_endless() && judge::programs::judges_loops()) {
        sim::node::record(sim::history::Fact::RunError { reason: refusal.to_string() });
    }
}

#[cfg(test)]
mod tests {
    use crate::effects::{CHANGE, COMPARED, START_DATE};

    #[test]
    fn settings_have_the_names_that_the_judge_reads() {
        assert_eq!(
            [CHANGE, START_DATE, COMPARED],
            [judge::change::SETTING, judge::START_DATE, judge::COMPARED]
        );
    }
}
