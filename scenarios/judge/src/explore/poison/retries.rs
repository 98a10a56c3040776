//! Finds a job that is retried without end: by its errors in the log, or else by its calls and deliveries.

use super::{Client, Tries};
use crate::aftermath::Phase;
use crate::clock::now;
use crate::explore::aftermath::{Habit, Stop, harm};
use crate::observe::step::Step;
use crate::requests::damage::Poison;
use invariants::effects::Damage;
use sim::time::sleep;
use std::time::Duration;

/// A job is retried without end if it is tried in `PERIODS_MIN` periods in a row, and `TRIES_MIN` times in all.
const PERIOD: Duration = Duration::from_secs(70);
const PERIODS_MIN: u32 = 10;
const TRIES_MIN: usize = 30;
/// The number of tries per job at which retries count as endless at once.
const TRIES_MAX: usize = 300;
/// The most periods between two tries of a failing job: Celery waits three minutes. With such gaps, `SPARSE_PERIODS_MIN` applies.
const QUIET_MAX: u32 = 2;
const SPARSE_PERIODS_MIN: u32 = 30;

impl Client<'_> {
    /// Watches a period without poison: a timer may use the queue of the operation's job, or complain.
    pub(super) async fn learn_timers(&self) -> Result<(), Stop> {
        let begun = now();
        self.ordinary.watch.forget_habits();
        self.timers.replace(self.period().await?);
        self.ordinary.watch.learn_habits();
        let patterns = self.ordinary.complaints(begun).into_iter().map(|line| line.pattern);
        self.ordinary.lab.lasting.complaints.borrow_mut().get_or_insert_default().extend(patterns);
        Ok(())
    }

    /// Notes the `counts` of a period in a control. A known timer may have done less at first, if it began late or had fewer rows.
    fn raise_timers(&self, counts: &Tries) {
        for (kind, known) in self.timers.borrow_mut().iter_mut() {
            *known = counts.get(kind).copied().unwrap_or(0).max(*known);
        }
    }

    /// Waits for a period, and counts its deliveries, and the writes and calls that are like those of the operation's job.
    async fn period(&self) -> Result<Tries, Stop> {
        let (wire, watch, deliveries) =
            (&self.ordinary.lab.application.wire, &self.ordinary.watch, self.follow_deliveries());
        wire.borrow_mut().clear();
        watch.during(sleep(PERIOD)).await?;
        watch.check()?;
        wire.borrow_mut().probe = None;
        let (wire, mut counts) = (wire.borrow(), Tries::new());
        let receivers =
            deliveries.take().into_iter().filter(|one| one.is_message).map(|one| watch.role(one.ends[1]));
        // A poll may well keep finding a row that isn't due.
        let is_of_job = |step: &&Step| {
            let is_alike = |own: &Step| {
                own.key == step.key
                    || own.is_write && own.objects.iter().any(|one| step.objects.contains(one))
            };
            (step.is_write || step.is_http()) && self.steps().any(is_alike)
        };
        let calls = wire.steps.iter().filter(is_of_job).map(|step| (step.from.clone(), step.statement()));
        for (role, statement) in calls.chain(receivers.map(|role| (role, ""))) {
            *counts.entry((role, statement.to_owned())).or_default() += 1;
        }
        Ok(counts)
    }

    /// Fails if ordinary jobs wait behind one that is retried without end, which is the greater harm.
    async fn check_work_behind(&self) -> Result<(), Stop> {
        let ordinary = &self.ordinary;
        // A team that has accepted such retries keeps its verdict.
        let is_accepted =
            ordinary.lab.terms.accepted.iter().any(|line| line.contains(Damage::EndlessRetry.word()));
        if is_accepted {
            return Ok(());
        }
        let state = ordinary.snapshot().await?;
        ordinary.has_endless_job.set(true);
        let result = ordinary.judge(Phase::AtOnce, &state, &[]).await;
        ordinary.has_endless_job.set(false);
        match result {
            Err(Stop::Harm(found)) if found.harm.damage == Damage::Blocked => Err(Stop::Harm(found)),
            _ => Ok(()),
        }
    }

    /// Waits until no job is tried any more, or only seldom.
    pub(super) async fn until_given_up(&self) -> Result<(), Stop> {
        let (ordinary, watch, jobs) = (&self.ordinary, &self.ordinary.watch, self.doses.borrow().len());
        // A control must wait as long as any trial.
        let is_control = self.doses.borrow().iter().all(|dose| dose.poison == Poison::none());
        let quiet_max =
            if !is_control && ordinary.complaints(watch.begun.get()).is_empty() { 0 } else { QUIET_MAX };
        let (mut tries, mut busy, mut last) = (0, 0, 0);
        for periods in 1.. {
            let (begun, counts) = (now(), self.period().await?);
            if is_control {
                self.raise_timers(&counts);
            }
            let logged = ordinary.complaints(begun).into_iter().next().map(|line| (line.count, line.role));
            let (verb, habit) =
                if logged.is_some() { ("fails", None) } else { ("repeats a job", Some(Habit::Works)) };
            let silent = || beyond(counts, &self.timers.borrow()).filter(|_| !watch.may_have(&Habit::Works));
            let Some((count, role)) = logged.or_else(silent) else {
                if periods > last + quiet_max {
                    break;
                }
                continue;
            };
            (tries, busy, last) = (tries + count, busy + 1, periods);
            let needed = if busy == periods { PERIODS_MIN } else { SPARSE_PERIODS_MIN };
            if tries >= TRIES_MAX * jobs * watch.work_factor() as usize
                || busy >= needed && tries >= TRIES_MIN
            {
                self.check_work_behind().await?;
                let seconds = (PERIOD * periods).as_secs();
                let sentence =
                    format!("{role} {verb} {tries} times in {seconds} s without a request, and goes on");
                let harm = harm(Damage::EndlessRetry, &role, sentence);
                return Err(watch.found(harm, watch.clues(Some(&role), begun)).unless(habit));
            }
        }
        Ok(())
    }
}

/// The most `tries` that the `timers` don't explain, and their role. A timer may fire twice as often in another period.
fn beyond(tries: Tries, timers: &Tries) -> Option<(usize, String)> {
    let more = |(kind, count): (_, usize)| (count.saturating_sub(2 * timers.get(&kind).unwrap_or(&0)), kind);
    tries.into_iter().map(more).filter(|(count, _)| *count > 0).map(|(count, (role, _))| (count, role)).max()
}
