//! Sends the start of the recording without a look at its steps, since a steady load only needs what it makes.

use super::exchange::Exchange;
use super::idle::{RETRY, START};
use super::recording::{Brisk, Recorder, Recording};
use super::{Application, Failure, Shell};
use crate::clock::now;
use crate::lesson::{Lesson, Spot, Steady};
use crate::requests;
use decode::{HttpRequest, HttpResponse};
use sim::time::sleep;
use std::time::Duration;

impl Spot {
    /// That of the last of `exchanges`.
    pub(crate) fn of(exchanges: &[Exchange]) -> Option<Self> {
        let (last, earlier) = exchanges.split_last()?;
        let kind = requests::kind(&last.request);
        let earlier = successes(earlier, &kind).count();
        Some(Self(kind, earlier))
    }

    /// Its index in `exchanges`.
    pub(crate) fn find(&self, exchanges: &[Exchange]) -> Option<usize> {
        successes(exchanges, &self.0).nth(self.1)
    }
}

/// The indexes of the requests of `kind` that have succeeded.
pub(crate) fn successes<'a>(
    exchanges: &'a [Exchange],
    kind: &'a str,
) -> impl DoubleEndedIterator<Item = usize> + 'a {
    let is_one = move |one: &Exchange| one.response.status < 400 && requests::kind(&one.request) == kind;
    (0..exchanges.len()).filter(move |index| is_one(&exchanges[*index]))
}

impl Application {
    /// Waits for the start, and sends the requests that come before the steady load of `lesson`.
    pub(crate) async fn record_briskly(
        &self,
        shell: &Shell,
        lesson: &Lesson,
    ) -> Result<Vec<Exchange>, Failure> {
        self.until_up(START).await.map_err(Failure::Down)?;
        // Elsewhere, a cost profile may count the logins.
        if self.is_compared() {
            self.speed_up_logins().await;
        }
        let localhost = self.prepare(shell).await?;
        let (recording, brisk) = (
            Recording {
                api: lesson.api.clone(),
                collected: lesson.collected.clone(),
                ..Recording::default()
            },
            Brisk { steady: &lesson.steady, is_over: false, starts_until: now() + START / 4 },
        );
        let recording = Recorder::new(self, recording, Some(brisk)).play(shell, localhost).await?;
        sleep(lesson.steady.settling).await;
        Ok(recording.exchanges)
    }
}

impl Recorder<'_> {
    /// A write that is refused may need the job of an earlier one, so it is sent once more after that.
    pub(super) async fn add_briskly(
        &mut self,
        request: HttpRequest,
        hand_over: impl FnOnce((HttpResponse, Vec<u8>)),
    ) {
        let (Some(brisk), exchanges) = (&mut self.brisk, &mut self.recording.exchanges) else { return };
        let (is_write, Steady { last, settling, .. }) = (!requests::is_read(&request), brisk.steady);
        brisk.is_over = is_write && last.as_ref().is_none_or(|last| last.find(exchanges).is_some());
        if brisk.is_over {
            return;
        }
        let mut answer = self.application.exchange(&request).await;
        let has_started =
            exchanges.iter().any(|one| !requests::is_read(&one.request) && one.response.status < 400);
        let is_starting = |(HttpResponse { status, .. }, _): &(HttpResponse, _)| {
            matches!(status, 502 | 503) && !has_started && self.label.expected != Some(*status)
        };
        while answer.as_ref().is_ok_and(is_starting) && now() < brisk.starts_until {
            sleep(RETRY).await;
            answer = self.application.exchange(&request).await;
        }
        let follows_write = exchanges
            .iter()
            .rfind(|one| !requests::is_read(&one.request))
            .is_some_and(|one| one.response.status < 400);
        if is_write
            && follows_write
            && !settling.is_zero()
            && answer.as_ref().is_ok_and(|(response, _)| response.status >= 400)
        {
            sleep(*settling).await;
            answer = self.application.exchange(&request).await;
        }
        let Ok((response, bytes)) = answer else { return };
        hand_over((response.clone(), bytes));
        let (before, after, path, entries, expiring, calls, unseen, failed_jobs) = Default::default();
        let (label, longest_pause, server) = (std::mem::take(&mut self.label), Duration::ZERO, None);
        exchanges.push(Exchange {
            request,
            response,
            before,
            after,
            path,
            entries,
            expiring,
            calls,
            unseen,
            failed_jobs,
            longest_pause,
            label,
            server,
        });
    }
}
