//! Holds back the jobs of a scene's requests, and waits for their end.

use super::Scene;
use crate::explore::{Lab, Skip};
use crate::observe::exchange::Exchange;
use crate::observe::sender::{Code, Jobs};
use crate::observe::step::{Kind, Step};
use crate::stores::Snapshot;
use decode::HttpResponse;
use std::time::Duration;

/// The longest that a worker may rest between two jobs.
pub(in crate::explore) const REST_MAX: Duration = Duration::from_secs(7);

impl Scene<'_> {
    pub(in crate::explore) fn has_jobs(&self) -> bool {
        (0..self.actors.len()).any(|actor| self.recorded(actor).has_job())
    }

    fn jobs(&self) -> Jobs<'_> {
        let recorded = (0..self.actors.len()).map(|actor| self.recorded(actor)).collect();
        Jobs { application: &self.lab.application, recorded, code: Code::Recorded }
    }

    pub(in crate::explore) fn park(&self) {
        self.jobs().park();
    }

    pub(in crate::explore) fn quiet(&self) -> Duration {
        self.jobs().quiet()
    }

    /// Lets all jobs run, and waits for their end.
    pub(in crate::explore) async fn settle(&self) {
        self.jobs().settle().await;
    }

    /// The same for one undisturbed request, whose steps begin at `sent`. No work follows once it has made all its recorded writes and
    /// no other, or if it is refused without any.
    pub(super) async fn settle_after(&self, actor: usize, sent: usize, response: Option<&HttpResponse>) {
        let Lab { application, operations, .. } = self.lab;
        let writes = |steps: &[Step]| {
            let own =
                steps.iter().filter(|step| (step.is_write || step.is_http()) && !operations.is_routine(step));
            let mut keys = Vec::from_iter(own.map(|step| step.key.clone()));
            keys.sort();
            keys
        };
        let is_refused = response.is_some_and(|response| (400..500).contains(&response.status));
        let due = if is_refused && self.recorded(actor).response.status < 400 {
            Vec::new()
        } else {
            writes(&self.recorded(actor).path)
        };
        // In another state, a worker that polls may find more to do.
        let poll = if sent == 0 && self.is_in_recorded_state(actor) || due.is_empty() {
            Duration::ZERO
        } else {
            application.poll
        };
        let is_seen = application.wire.borrow().undecodable.is_empty();
        application.unpark();
        application
            .until_complete([Code::Recorded.margin() + poll, self.quiet()], sent, |steps| {
                is_seen && writes(steps) == due
            })
            .await;
    }

    /// Waits for a job that is still in its queue. The recording doesn't show how long a worker rests before it takes the next.
    pub(in crate::explore) async fn drain(&self) -> Result<(), Skip> {
        let recorded = (0..self.actors.len()).map(|actor| self.recorded(actor));
        let steps = recorded.flat_map(|exchange| exchange.path.iter().map(move |step| (exchange, step)));
        let takes = Vec::from_iter(steps.filter(|(_, step)| step.kind == Kind::Take && !step.is_sql));
        if takes.is_empty() {
            return Ok(());
        }
        let now = self.now().await?;
        let rows = |state: &Snapshot, name: &String| state.get(name).map_or(0, |table| table.rows.len());
        let waits = |(exchange, take): &(&Exchange, &Step)| {
            take.targets(&now).iter().any(|name| rows(&now, name) > rows(&exchange.after, name))
        };
        if takes.iter().any(waits) {
            self.lab.application.until_quiet(REST_MAX).await;
        }
        Ok(())
    }
}
