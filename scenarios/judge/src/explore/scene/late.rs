//! Accepted work is lost only once nothing is due any more.

use super::Scene;
use crate::branch::in_branch;
use crate::clock::now;
use crate::observe::step::Step;
use crate::stores::Snapshot;
use crate::timeline::Late;
use invariants::effects::Damage;
use invariants::outcomes::{Comparison, Entry, Outcome};
use std::time::Duration;

/// The most simulated time that really passes. A run has room for that.
const REAL_MAX: Duration = Duration::from_secs(2 * 3600);

fn is_unfinished(comparison: &Comparison) -> bool {
    let differences = comparison.verdict().into_iter().flat_map(|verdict| verdict.differences);
    differences
        .filter(|one| one.severity.fails())
        .any(|one| matches!(one.damage, Damage::Lost | Damage::HalfDone))
}

impl Scene<'_> {
    /// The outcome of its one accepted request in the end, if the `first` lacks work or has a job that is still taken. The fault
    /// was at `struck`.
    pub(in crate::explore) async fn in_the_end(
        &self,
        first: Outcome,
        struck: Duration,
        compared: impl Fn(&Outcome) -> Comparison,
    ) -> Outcome {
        let application = &self.lab.application;
        let may_go_on = self.has_jobs() || !application.wire.borrow().idle.polls.is_empty();
        let lacks_work = is_unfinished(&compared(&first));
        let is_due = may_go_on && (lacks_work || self.holds_job(&self.last_state()));
        if !is_due || !application.waits_for_late_work() || self.lab.only_shows_calls() {
            return first;
        }
        let look = async || {
            application.until_quiet(self.quiet()).await;
            let entries = self.without_timers(&first.entries, self.effects().await.ok()?);
            let outcome = Outcome { answers: first.answers.clone(), entries };
            (!is_unfinished(&compared(&outcome)) && (lacks_work || !self.holds_job(&self.last_state())))
                .then_some(outcome)
        };
        let waited = Late { is_done: false, after: now() - struck, has_skipped: false };
        let (late, last) =
            in_branch(application.await_late(struck, REAL_MAX, look)).await.unwrap_or((waited, None));
        let recorder = &mut application.wire.borrow_mut().recorder;
        // A job that only runs again delays nothing, unless that does harm.
        recorder.late = (lacks_work || last.as_ref().is_some_and(|last| !super::is_right(&compared(last))))
            .then_some(late);
        let last = last.unwrap_or(first);
        recorder.changes(&Vec::from_iter(last.entries.iter().filter(|entry| !entry.part.expires()).cloned()));
        last
    }

    /// Whether a key in which its job is noted while it runs is still there. Its queue may deliver it again.
    fn holds_job(&self, state: &Snapshot) -> bool {
        let recorded = self.recorded(0);
        let rows = |state: &Snapshot, name: &String| state.get(name).map_or(0, |table| table.rows.len());
        let is_of_job = |step: &&Step| step.is_background && step.is_write && !step.is_sql;
        let mut notes = recorded.path.iter().filter(is_of_job).flat_map(|step| step.targets(state));
        notes.any(|name| rows(&recorded.after, &name) == 0 && rows(state, &name) > 0)
    }

    /// The `late` changes without those that only the hours have brought: in other tables, and by the expiry of keys.
    fn without_timers(&self, first: &[Entry], mut late: Vec<Entry>) -> Vec<Entry> {
        let recorded = self.recorded(0);
        let known = || recorded.entries.iter().chain(&recorded.expiring).chain(first);
        late.retain(|entry| known().any(|own| own.part == entry.part));
        let is_expired =
            |entry: &&Entry| entry.part.expires() && late.iter().all(|own| own.part != entry.part);
        let expired = Vec::from_iter(first.iter().filter(is_expired).cloned());
        [late, expired].concat()
    }
}
