//! Finds the port at which a service speaks HTTP. Compose files list ports without their protocols.

use super::{Failure, Phase, Start, requests};
use crate::seen::Watching;
use crate::setting;
use crate::system::{OTHER_PORTS, System};
use anyhow::Result;
use sim::description::{Work, Workload};
use sim::history::FailureKind;
use sim::plan::Plan;

const PORT: &str = "workload.port";

impl System<'_> {
    /// Runs the system without faults until it serves. What clients find out becomes part of the plan.
    pub fn start(&mut self, on: &dyn Fn(Phase)) -> Result<Result<Start, Failure>> {
        if crate::cluster::is_cluster(&self.plan) {
            return self.start_cluster(on);
        }
        let others = self.plan.settings.remove(OTHER_PORTS).unwrap_or_default();
        let before = self.plan.clone();
        let (role, mut tried) = (setting(&before, "workload.target"), vec![setting(&before, PORT)]);
        let mut first = match self.start_at_port(on)? {
            Err(failure) if failure.lacks_http && !others.is_empty() => failure,
            result => return Ok(result),
        };
        for port in others.split_whitespace() {
            if self.is_stopped() {
                return Ok(Err(first));
            }
            self.plan = before.clone();
            self.plan.settings.insert(PORT.to_owned(), port.to_owned());
            match self.start_at_port(on)? {
                Ok(mut start) => {
                    let note = format!(
                        "clients go to port {port} of {role}, since no HTTP came from {}: `x-hogwash: {{ port: {port} }}` saves the search",
                        tried.join(" or ")
                    );
                    start.warnings.insert(0, note);
                    return Ok(Ok(start));
                }
                Err(_) => tried.push(port),
            }
        }
        first.reasons.insert(0, format!("no port of {role} serves users: {}", tried.join(", ")));
        Ok(Err(first))
    }
}

/// Whether a program takes the connections of users, and ends each without HTTP. One that hangs or refuses them is only broken.
pub(super) fn lacks_http(plan: &Plan, watching: &Watching) -> bool {
    let seen = watching.all();
    let is_taken =
        |kind: &FailureKind| matches!(kind, FailureKind::Closed | FailureKind::Reset | FailureKind::Other);
    Workload::of(&plan.settings).work == Work::Pages
        && requests(watching).is_none()
        && seen.endings.iter().all(|ending| ending.is_success)
        && seen.failed.keys().any(is_taken)
        && seen.failed.keys().all(|kind| is_taken(kind) || *kind == FailureKind::Refused)
}

/// What to do if it [`lacks_http`].
pub(super) fn advice(plan: &Plan, watching: &Watching) -> Option<String> {
    lacks_http(plan, watching).then(|| {
        format!(
            "clients speak HTTP, and {} doesn't at their port: `target`, `port` and `client` in `x-hogwash` or `[workload]` send them elsewhere",
            setting(plan, "workload.target")
        )
    })
}
