//! Which requests leave their jobs in the queue for the new version. No worker runs meanwhile, so none of them may need a job's result.
//!
//! The result names any kind of job that this leaves out.

use super::outcome::{Outcome, effects};
use super::rig::Rig;
use super::script::{Script, TOKEN_MIN};
use crate::observe::exchange::Exchange;
use crate::observe::sender::LATE;
use crate::observe::step::Kind;
use crate::requests::{self, vary};
use sim::time::sleep;
use std::collections::BTreeSet;
use std::ops::Range;

/// Waits for the jobs that are queued after `sent` requests, and returns what they have done.
pub(super) async fn drain(rig: &Rig, script: &Script, sent: usize) -> Outcome {
    let application = &rig.application;
    sleep(script.exchanges.iter().map(|exchange| exchange.longest_pause).sum()).await;
    application.until_quiet(LATE + application.job_delay).await;
    let outcome = effects(rig, None);
    // Jobs end in any order, and the next client expects the latest mail to be its own, as in the recording.
    if sent < script.cuts.full {
        let recorded = Vec::from_iter(script.exchanges[..sent].iter().flat_map(|one| &one.label.mails));
        application
            .wire
            .borrow_mut()
            .mails
            .sort_by_key(|mail| recorded.iter().rposition(|own| own.to == mail.to));
    }
    outcome
}

impl Exchange {
    fn mails_from_job(&self) -> bool {
        self.path.iter().any(|step| step.kind == Kind::Mail && step.is_background)
    }

    /// Whether `value` is in a mail that its job sends, or in a table that only its job writes.
    fn has_from_job(&self, value: &str) -> bool {
        let writes = |table: &str, is_job: bool| {
            let mut steps = self.path.iter().filter(|step| step.is_write && step.is_background == is_job);
            steps.any(|step| step.targets(&self.after).contains(table))
        };
        let rows = self
            .entries
            .iter()
            .filter(|one| writes(one.part.name(), true) && !writes(one.part.name(), false));
        let mails = self.label.mails.iter().filter(|_| self.mails_from_job());
        let stored = rows.flat_map(|row| &row.fields).flat_map(|(_, value)| value);
        mails.flat_map(|mail| [&mail.text, &mail.html]).chain(stored).any(|text| text.contains(value))
    }
}

impl Script {
    /// Whether `request` needs what the job of the earlier request `cause` makes, such as a token in a mail.
    fn needs_job(&self, request: usize, cause: usize) -> bool {
        let of_cause = &self.exchanges[cause];
        let is_known = |value: &str| {
            self.exchanges[..=cause].iter().any(|one| {
                requests::gives(&one.response, value)
                    || vary::values(&one.request).iter().any(|(_, own)| own == value)
            })
        };
        let is_made = |value: &str| {
            value.len() >= TOKEN_MIN
                && decode::pattern(value) != value
                && of_cause.has_from_job(value)
                && !is_known(value)
        };
        let mut captures = self.captures.iter().filter(|one| one.position == request);
        of_cause.mails_from_job() && captures.any(|one| one.reads_mail && one.has_captures())
            || vary::values(&self.exchanges[request].request).iter().any(|(_, value)| is_made(value))
    }

    /// The operations of these `requests` that have jobs.
    fn with_jobs(&self, requests: Range<usize>) -> BTreeSet<String> {
        requests.filter(|index| self.exchanges[*index].has_job()).map(|index| self.name(index)).collect()
    }

    /// The row of requests with the most kinds of jobs in which none needs the job of another. `None` if no request needs any.
    pub(super) fn queued(&self) -> Option<Range<usize>> {
        let mut starts = vec![0];
        for request in 0..self.cuts.full {
            let mut causes = starts[starts.len() - 1]..request;
            if causes.any(|cause| self.exchanges[cause].has_job() && self.needs_job(request, cause)) {
                starts.push(request);
            }
        }
        let ends = starts.iter().skip(1).chain([&self.cuts.full]);
        let rows = starts.iter().zip(ends).map(|(start, end)| *start..*end);
        rows.min_by_key(|row| std::cmp::Reverse(self.with_jobs(row.clone()).len()))
            .filter(|_| starts.len() > 1)
    }

    /// A sentence about the jobs that the `queued` requests lack.
    pub(super) fn note_of_unqueued(&self, queued: Range<usize>) -> Option<String> {
        let names = Vec::from_iter(&self.with_jobs(0..self.cuts.full) - &self.with_jobs(queued));
        let why = "since the requests after them need their results";
        (!names.is_empty())
            .then(|| format!("the new version gets no queued jobs of {}, {why}", names.join(" and ")))
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::script;

    #[test]
    fn workers_stop_only_between_requests_that_need_a_jobs_result_and_a_note_names_the_other_jobs() {
        let recording = |code: &str| {
            script(&format!(
                r#"POST /signup; 202; job set users 1 code=Zx81Kq02Lm93
                POST /confirm {{"code": "{code}"}}; 204
                POST /like; 202; job set likes 1 note=1
                POST /tag; 202; job set tags 1 note=1"#
            ))
        };
        assert_eq!(recording("Tk11aa22bb33").queued(), None);
        let (script, from_confirmation) = (recording("Zx81Kq02Lm93"), 3..6);
        assert_eq!(script.queued(), Some(from_confirmation.clone()));
        let note = script.note_of_unqueued(from_confirmation).unwrap();
        assert!(note.contains("no queued jobs of POST /signup, since"), "{note}");
    }
}
