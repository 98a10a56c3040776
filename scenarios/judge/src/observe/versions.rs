//! What an application needs when its programs and disks are replaced within a run.

use super::exchange::{Exchange, Line};
use super::recording::Recording;
use super::{Application, Shell};
use crate::requests::{self, Trace};
use decode::HttpRequest;
use std::time::Duration;

/// Long enough to see the polls of a new version, and for the jobs of `prepare` to end.
const WATCH: Duration = Duration::from_secs(11);

impl Application {
    /// Runs the team's `prepare` now, and not before the next recording.
    pub(crate) async fn seed(&mut self, shell: &Shell) -> Result<(), String> {
        self.is_seeded = false;
        self.prepare(shell).await.map_err(|failure| failure.to_string())?;
        // Some applications create their schema at the first request. Without one, the upgrade would find no old schema.
        drop(self.until_up(Duration::ZERO).await);
        sim::time::sleep(WATCH).await;
        self.is_seeded = true;
        Ok(())
    }

    /// Takes what happens now for polls and heartbeats.
    pub(crate) async fn learn_habits(&self) {
        self.wire.borrow_mut().is_learning_idle = true;
        sim::time::sleep(WATCH).await;
        self.wire.borrow_mut().end_idle();
    }

    /// The disks have been replaced.
    pub(crate) fn forget_disks(&self) {
        let mut wire = self.wire.borrow_mut();
        wire.disks.forget_transactions();
        wire.mails.clear();
        let mut local = wire.local.borrow_mut();
        local.databases.clear();
        local.locked.clear();
        local.files.forget_contents();
    }

    /// If `request` follows a link in a mail, `trace` learns the one that was mailed this time.
    pub(crate) fn trace_links(&self, request: &HttpRequest, trace: &mut Trace) {
        trace.learn_link(request, &self.wire.borrow().mails);
    }
}

impl Exchange {
    /// Why it doesn't work.
    pub(crate) fn problem(&self) -> Option<String> {
        let is_error = self.response.status >= 500 && self.label.expected.is_none();
        self.label
            .problem
            .clone()
            .or_else(|| is_error.then(|| format!("it gets {}", requests::brief(&self.response))))
    }

    /// The status that the team's test demands of it, if it has got another.
    pub(crate) fn missed_status(&self) -> Option<u16> {
        self.label.expected.filter(|expected| *expected != self.response.status)
    }
}

/// One thing in which the team's test fails.
#[derive(Clone)]
pub(crate) struct TestFailure {
    /// The index of its exchange, if it has one.
    pub(crate) request: Option<usize>,
    pub(crate) subject: String,
    /// Equal if another version fails in the same way.
    pub(crate) check: String,
    pub(crate) why: String,
}

impl Recording {
    pub(crate) fn test_failures(&self) -> Vec<TestFailure> {
        let mut all = Vec::new();
        for (index, exchange @ Exchange { label, request, response, .. }) in self.exchanges.iter().enumerate()
        {
            let subject = label.name.clone().unwrap_or_else(|| requests::kind(request));
            let mut add = |check, why| {
                all.push(TestFailure { request: Some(index), subject: subject.clone(), check, why })
            };
            if let Some(why) = exchange.problem() {
                let line =
                    label.line.as_ref().map(|line| format!(" ({line} in your test)")).unwrap_or_default();
                add(format!("{:?} {}", label.expected, response.status), why + &line);
            }
            for (number, check) in &label.failed_assertions {
                let line =
                    Line { number: *number, file: label.line.as_ref().and_then(|line| line.file.clone()) };
                add(
                    check.clone(),
                    format!("the assertion in {line} fails; the answer is `{}`", requests::brief(response)),
                );
            }
            exchange.failed_jobs.iter().for_each(|job| add(job.role.clone(), job.to_string()));
        }
        let unanswered = self.unanswered.iter().map(|one| (decode::pattern(&one.name), one.why.clone()));
        let others =
            unanswered.chain(self.command_failure.clone().map(|why| ("the application".to_owned(), why)));
        all.extend(others.map(|(subject, why)| TestFailure {
            request: None,
            subject,
            check: String::new(),
            why,
        }));
        all
    }

    /// A sentence for each request that has no exchange.
    pub(crate) fn unanswered(&self) -> impl Iterator<Item = String> {
        self.unanswered.iter().map(|one| format!("{} fails in the recording: {}", one.name, one.why))
    }
}

#[cfg(test)]
mod tests;
