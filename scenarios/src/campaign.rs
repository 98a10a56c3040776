//! The one runner of all searches.
//!
//! A [`Strategy`] proposes jobs and hears their results. A [`Campaign`] runs these jobs on its threads, until none is left or it
//! comes to an [`End`]. A [`Journal`] lets the next command continue, and a [`Shard`] is one host's part of the work.
#![expect(clippy::disallowed_types, reason = "campaigns have time limits")]

mod journal;
mod progress;
mod shard;

pub use journal::Journal;
pub use progress::Progress;
pub use shard::Shard;

use std::collections::BTreeMap;
use std::iter::Peekable;
use std::ops::Deref;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError, mpsc};
use std::time::{Duration, Instant};

/// How often a strategy is asked for a job while a thread is idle.
const POLL: Duration = Duration::from_millis(50);

/// Decides what a campaign runs. Only the thread that has called [`Campaign::run`] calls it.
pub trait Strategy {
    /// The work of one thread, usually a run.
    type Job: Send;
    /// What a job has found out.
    type Result: Send;

    /// A job for an idle thread. After `None`, it is asked again as long as other jobs are under way.
    fn propose(&mut self) -> Option<Self::Job>;

    /// Takes a result. Results come in the order in which their jobs end.
    fn hear(&mut self, result: Self::Result);

    /// Whether it may propose jobs even after this end, such as those that confirm a failure.
    fn outlasts(&self, _: End) -> bool {
        false
    }
}

/// Why a campaign starts no further job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum End {
    /// A failure has decided the result.
    FailedFast,
    /// The process has got a signal.
    Interrupted,
    /// The time is up.
    TimeLimit,
}

/// The threads and the limits of a search. Its clones end with it, at a signal or a failure.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Campaign<Stop = Arc<AtomicBool>> {
    /// The number of jobs at once.
    pub jobs: usize,
    /// The flag that a signal sets.
    pub stop: Stop,
    /// No job starts after this.
    pub deadline: Option<Instant>,
    has_failed: Arc<AtomicBool>,
}

impl<Stop: Deref<Target = AtomicBool> + Clone> Campaign<Stop> {
    /// A campaign whose `time_limit` counts from now.
    pub fn new(jobs: usize, time_limit: Option<Duration>, stop: Stop) -> Self {
        let deadline = time_limit.and_then(|limit| Instant::now().checked_add(limit));
        Self { jobs, stop, deadline, has_failed: Arc::default() }
    }

    /// The same campaign with one of `parts` equal parts of the time that is left.
    #[must_use]
    pub fn share(&self, parts: u32) -> Self {
        Self { deadline: self.time_left().map(|left| Instant::now() + left / parts.max(1)), ..self.clone() }
    }

    /// The time until its deadline, if it has one.
    pub fn time_left(&self) -> Option<Duration> {
        self.deadline.map(|deadline| deadline.saturating_duration_since(Instant::now()))
    }

    /// Ends it because of a failure. The jobs that are under way go on.
    pub fn fail_fast(&self) {
        self.has_failed.store(true, Ordering::Relaxed);
    }

    /// Whether a failure has ended it.
    pub fn has_failed_fast(&self) -> bool {
        self.has_failed.load(Ordering::Relaxed)
    }

    /// Whether a signal has come.
    pub fn is_interrupted(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    /// Why it has ended, if it has.
    pub fn end(&self) -> Option<End> {
        if self.has_failed_fast() {
            Some(End::FailedFast)
        } else if self.is_interrupted() {
            Some(End::Interrupted)
        } else {
            self.time_left().is_some_and(|left| left.is_zero()).then_some(End::TimeLimit)
        }
    }

    /// Calls `work` for the jobs of `strategy`, until it proposes none and none is under way. A job's panic is passed on.
    pub fn run<S: Strategy>(&self, strategy: &mut S, work: impl Fn(S::Job) -> S::Result + Sync) {
        let ((give, given), (reply, replies)) = (mpsc::channel::<S::Job>(), mpsc::channel());
        let given = Mutex::new(given);
        let take = || given.lock().unwrap_or_else(PoisonError::into_inner).recv().ok();
        let serve = || {
            while let Some(job) = take() {
                // Nobody listens after a panic.
                let _ = reply.send(catch_unwind(AssertUnwindSafe(|| work(job))));
            }
        };
        std::thread::scope(|scope| {
            // The threads end when this is dropped.
            let give = give;
            let (mut threads, mut open) = (0, 0);
            loop {
                while open < self.jobs.max(1)
                    && self.end().is_none_or(|end| strategy.outlasts(end))
                    && let Some(job) = strategy.propose()
                {
                    open += 1;
                    if threads < open {
                        threads += 1;
                        scope.spawn(serve);
                    }
                    give.send(job).expect("the threads wait for jobs");
                }
                if open == 0 {
                    return;
                }
                if let Ok(result) = replies.recv_timeout(POLL) {
                    open -= 1;
                    strategy.hear(result.unwrap_or_else(|panic| resume_unwind(panic)));
                }
            }
        });
    }

    /// Runs `jobs` that don't depend on each other's results, and lets `hear` take these. Returns whether all were started.
    pub fn each<Job: Send, R: Send>(
        &self,
        jobs: impl IntoIterator<Item = Job>,
        work: impl Fn(Job) -> R + Sync,
        mut hear: impl FnMut(R),
    ) -> bool {
        let mut list = List { jobs: jobs.into_iter().peekable(), hear: &mut hear };
        self.run(&mut list, work);
        list.jobs.peek().is_none()
    }

    /// The results of `work` for those `items` that start before it ends, in their order.
    pub fn map<T: Send, R: Send>(
        &self,
        items: impl IntoIterator<Item = T>,
        work: impl Fn(T) -> R + Sync,
    ) -> Vec<R> {
        let (mut results, work) = (BTreeMap::new(), |(index, item): (usize, T)| (index, work(item)));
        self.each(items.into_iter().enumerate(), work, |(index, result)| _ = results.insert(index, result));
        results.into_values().collect()
    }
}

/// The results of `work` for all `items`, in their order, from `jobs` threads.
pub(crate) fn map<T: Send, R: Send>(
    jobs: usize,
    items: impl IntoIterator<Item = T>,
    work: impl Fn(T) -> R + Sync,
) -> Vec<R> {
    Campaign::new(jobs, None, &AtomicBool::new(false)).map(items, work)
}

/// The strategy of [`Campaign::each`].
struct List<'a, I: Iterator, R> {
    jobs: Peekable<I>,
    hear: &'a mut dyn FnMut(R),
}

impl<I: Iterator<Item: Send>, R: Send> Strategy for List<'_, I, R> {
    type Job = I::Item;
    type Result = R;

    fn propose(&mut self) -> Option<I::Item> {
        self.jobs.next()
    }

    fn hear(&mut self, result: R) {
        (self.hear)(result);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Barrier;

    fn campaign(jobs: usize, time_limit: Option<Duration>) -> Campaign {
        Campaign::new(jobs, time_limit, Arc::default())
    }

    #[test]
    fn jobs_run_at_once_and_each_result_is_heard() {
        let (all, mut sum) = (Barrier::new(3), 0);
        assert!(campaign(3, None).each(1..=6, |job| (all.wait(), job).1, |job| sum += job));
        assert_eq!(sum, 21);
    }

    #[test]
    fn no_job_starts_after_a_failure_a_signal_or_the_time_limit() {
        let heard = |campaign: Campaign, at_second: fn(&Campaign)| {
            let mut count = 0;
            let is_whole =
                campaign.each(1..=4, |job| _ = (job == 2).then(|| at_second(&campaign)), |()| count += 1);
            (count, is_whole, campaign.end())
        };
        assert_eq!(heard(campaign(1, None), |_| ()), (4, true, None));
        assert_eq!(
            heard(campaign(1, None), |own| own.share(2).fail_fast()),
            (2, false, Some(End::FailedFast))
        );
        let interrupt: fn(&Campaign) = |own| own.stop.store(true, Ordering::Relaxed);
        assert_eq!(heard(campaign(1, None), interrupt), (2, false, Some(End::Interrupted)));
        assert_eq!(heard(campaign(1, Some(Duration::ZERO)), |_| ()), (0, false, Some(End::TimeLimit)));
    }

    #[test]
    #[should_panic = "a bug"]
    fn the_panic_of_a_job_ends_the_campaign() {
        campaign(2, None).each(0..9, |job| assert!(job != 4, "a bug"), drop);
    }
}
