//! Keeps a survey within its time limit, and says what a long step is doing.
#![expect(clippy::disallowed_types, reason = "people wait in real time")]

use crate::system::System;
use sim::history::Fact;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// How long after the time limit a run may still end by itself: at least, and as a part of that limit.
const OVERTIME: (Duration, u32) = (Duration::from_secs(10), 14);
/// A shorter limit leaves no time for anything, so it asks for the runs before the first question.
const SHORTEST: Duration = Duration::from_secs(1);
/// Under this limit, the poison of one operation may take all the time.
const BRIEF: Duration = Duration::from_secs(300);
/// A steady load and its first question take about three starts, and get half of such a limit at most.
const LOAD_STARTS: u32 = 6;
/// The longest that a step says nothing.
const SILENCE_MAX: Duration = Duration::from_secs(20);

/// How a survey spends real time.
#[derive(Default)]
pub struct Pace {
    limit: Duration,
    wants_lines: bool,
    tell: Option<fn(&str)>,
    needs: Mutex<Needs>,
    /// Whether the first question has begun.
    pub(crate) is_asking: AtomicBool,
}

/// The time that the failures so far will still take.
#[derive(Default)]
struct Needs {
    /// The longest start with its recording. The search for lines needs one more, which its probes slow down.
    start: Duration,
    confirmations: Duration,
    lines: Duration,
    /// Whether a job makes that further start while the others ask on.
    is_starting: bool,
    has_ended: bool,
}

impl Pace {
    /// For a survey with this time `limit`. `tell` gets lines for the user.
    pub fn new(limit: Option<Duration>, wants_lines: bool, tell: Option<fn(&str)>) -> Self {
        Self { limit: limit.unwrap_or_default(), wants_lines, tell, ..Self::default() }
    }

    /// A new one with the same limit, which keeps no time for lines of code.
    pub(crate) fn without_lines(&self) -> Self {
        Self::new(Some(self.limit), false, self.tell)
    }

    pub(crate) fn is_brief(&self) -> bool {
        !self.limit.is_zero() && self.limit < BRIEF
    }

    pub(crate) fn tell(&self, line: &str) {
        self.tell.iter().for_each(|tell| tell(line));
    }

    /// Keeps time free for the confirmation of a failure whose screening `took` so long.
    pub(crate) fn reserve(&self, took: Duration) {
        lock(&self.needs).confirmations += took;
    }

    pub(crate) fn release(&self, took: Duration) {
        let mut needs = lock(&self.needs);
        needs.confirmations = needs.confirmations.saturating_sub(took);
    }

    /// The same for the lines of a failure whose confirmation `took` so long. They need only its first part.
    pub(crate) fn reserve_lines(&self, took: Duration) {
        lock(&self.needs).lines += took / 2;
    }

    /// Questions get at least half of the limit.
    fn reserved(&self, jobs: usize) -> Duration {
        let Needs { start, confirmations, lines, is_starting, .. } = *lock(&self.needs);
        let (start, jobs) = if is_starting { (Duration::ZERO, jobs - 1) } else { (start, jobs) };
        let lines =
            if self.needs_lines() { start * 5 / 4 + lines + confirmations / 4 } else { Duration::ZERO };
        (lines + confirmations / u32::try_from(jobs.max(1)).unwrap_or(1)).min(self.limit / 2)
    }

    /// Whether the run for lines waits for the last answers.
    pub(crate) fn are_lines_waiting(&self) -> bool {
        lock(&self.needs).is_starting
    }

    /// From now on it is too late for another start.
    pub(crate) fn end_lines(&self) {
        let mut needs = lock(&self.needs);
        (needs.is_starting, needs.has_ended) = (false, true);
    }

    fn needs_lines(&self) -> bool {
        let needs = lock(&self.needs);
        self.wants_lines && !(needs.confirmations + needs.lines).is_zero()
    }

    /// Whether one of several `jobs` should turn to the lines, with this time `left`. That is a little before all would have to stop.
    fn are_lines_due(&self, left: Duration, jobs: usize) -> bool {
        let Needs { start, is_starting, has_ended, .. } = *lock(&self.needs);
        jobs > 1
            && !(is_starting || has_ended)
            && self.needs_lines()
            && (start..=self.reserved(jobs) + start / 8).contains(&left)
    }

    /// Takes note of how long a start with its recording `took`.
    pub(crate) fn has_started(&self, took: Duration) {
        let mut needs = lock(&self.needs);
        needs.start = needs.start.max(took);
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// What a job is doing, and since when the user hasn't heard of it.
#[derive(Clone)]
pub(crate) struct Activity(Arc<Mutex<(String, Instant)>>);

thread_local! {
    static ACTIVITY: Activity = Activity(Arc::new(("starting the system".to_owned(), Instant::now()).into()));
}

impl Activity {
    /// That of this thread, which its runs tell.
    pub(crate) fn own() -> Self {
        ACTIVITY.with(Self::clone)
    }

    pub(crate) fn set(&self, words: impl Into<String>) {
        *lock(&self.0) = (words.into(), Instant::now());
    }

    pub(crate) fn tell_if_long(&self, pace: &Pace) {
        let (words, since) = &mut *lock(&self.0);
        if since.elapsed() >= SILENCE_MAX {
            *since = Instant::now();
            pace.tell(&format!("still {words} …"));
        }
    }
}

/// Measures a start by the facts that its run passes on. Migrations that are kept come before the first.
#[derive(Default)]
pub(crate) struct Stopwatch {
    begun: Option<Instant>,
    is_over: bool,
}

impl Stopwatch {
    pub(crate) fn hear(&mut self, fact: &Fact, pace: &Pace) {
        let begun = *self.begun.get_or_insert_with(Instant::now);
        self.is_over |= matches!(fact, Fact::Compare { .. } | Fact::Untested { .. });
        if !self.is_over && matches!(fact, Fact::Rule { .. }) {
            pace.has_started(begun.elapsed());
        }
    }
}

impl System<'_> {
    /// Whether all runs must end now: the user has interrupted, or the time limit is overrun.
    pub fn is_stopped(&self) -> bool {
        let pace = &self.studied.pace;
        let overtime = OVERTIME.0.max(pace.limit / OVERTIME.1);
        let is_overrun = self.campaign.deadline.is_some_and(|deadline| deadline.elapsed() >= overtime);
        self.campaign.is_interrupted()
            || is_overrun && (pace.limit >= SHORTEST || pace.is_asking.load(Ordering::Relaxed))
    }

    /// Whether a job should now start the system in which lines are found.
    pub(crate) fn are_lines_due(&self) -> bool {
        self.campaign
            .time_left()
            .is_some_and(|left| self.studied.pace.are_lines_due(left, self.campaign.jobs))
    }

    /// Whether the calling job is that one.
    pub(crate) fn takes_lines(&self) -> bool {
        self.are_lines_due() && !std::mem::replace(&mut lock(&self.studied.pace.needs).is_starting, true)
    }

    /// Whether a steady load starts before most experiments, so that all nodes lose power early. A short time limit must leave
    /// room for its starts.
    pub fn needs_load_first(&self) -> bool {
        let pace = &self.studied.pace;
        !pace.is_brief() || lock(&pace.needs).start * LOAD_STARTS <= pace.limit
    }

    /// Whether no further question may begin.
    pub fn is_late(&self) -> bool {
        let reserved = self.studied.pace.reserved(self.campaign.jobs);
        self.campaign.has_failed_fast() || self.campaign.time_left().is_some_and(|left| left <= reserved)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_keep_time_for_their_confirmations_and_lines_but_never_over_half() {
        let seconds = Duration::from_secs;
        let [with, without] = [true, false].map(|lines| Pace::new(Some(seconds(600)), lines, None));
        let reserved = |change: &dyn Fn(&Pace)| {
            [&with, &without].map(|pace| {
                change(pace);
                pace.reserved(2).as_secs()
            })
        };
        assert_eq!(reserved(&|pace| pace.has_started(seconds(60))), [0, 0]);
        assert_eq!(reserved(&|pace| pace.reserve(seconds(40))), [105, 20]);
        assert_eq!(reserved(&|pace| pace.release(seconds(40))), [0, 0]);
        assert_eq!(reserved(&|pace| pace.reserve_lines(seconds(1000))), [300, 0]);
    }

    #[test]
    fn while_one_job_starts_for_the_lines_the_others_ask_on() {
        let (seconds, pace) = (Duration::from_secs, Pace::new(Some(Duration::from_secs(600)), true, None));
        pace.has_started(seconds(80));
        assert!(!pace.are_lines_due(seconds(100), 2), "nothing has failed");
        pace.reserve_lines(seconds(40));
        let due = [(131, 2), (130, 2), (130, 1), (79, 2)]
            .map(|(left, jobs)| pace.are_lines_due(seconds(left), jobs));
        assert_eq!((due, pace.reserved(2)), ([false, true, false, false], seconds(120)));
        lock(&pace.needs).is_starting = true;
        assert_eq!((pace.are_lines_due(seconds(100), 2), pace.reserved(2)), (false, seconds(20)));
    }
}
