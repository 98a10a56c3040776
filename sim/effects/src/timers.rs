//! Requests whose delay or deadline ends within seconds, so that what a worker does then is learned and judged too.

use crate::aim::Aim;
use crate::app::{App, nanos, now_ns};
use crate::infer::{Noise, Repeats};
use crate::learn::{self, Pace};
use crate::learned::{Behaviour, Learned};
use crate::race::HOLD;
use crate::round::{self, Round, Sent};
use crate::rules::{Count, Rule};
use crate::script::{Script, USUAL};
use crate::things;
use crate::trap::Prey;
use futures_util::future::join;
use sim::history::{Fact, Limit, Manner};
use sim::time::sleep;
use std::collections::BTreeSet;
use std::time::Duration;
use users::{Operation, Timer};

/// How long after its end a timer may be noticed: by a job that runs each minute.
const SWEEP_MAX: Duration = Duration::from_secs(65);
/// How long before its end a timer may be noticed, since deadlines are whole seconds.
const EARLY: Duration = Duration::from_millis(1250);

/// Adds those of the `variants` at whose timer's end something happens. `sweep` is the longest pause of a poll.
pub(crate) async fn learn(
    app: &App,
    learned: &mut Learned,
    noise: &mut Noise,
    variants: Vec<Operation>,
    sweep: Duration,
) -> Vec<Repeats> {
    let mut all = Vec::new();
    for variant in variants {
        let Some(timer) = variant.timer else { continue };
        let index = learned.behaviours.len();
        learned.api.operations.push(variant);
        learned.behaviours.push(Behaviour::default());
        let repeats = async {
            let lateness = lateness(app, learned, index, timer).await?;
            if lateness > sweep {
                // The step may have been a periodic job that the watch of the idle system has missed.
                let since_ns = now_ns();
                sleep(SWEEP_MAX).await;
                (app.traffic.borrow().last_step_ns <= since_ns).then_some(())?;
            }
            let wait = Duration::from_secs(timer.seconds) + if lateness <= sweep { sweep } else { SWEEP_MAX };
            let repeats = learn::repeat(app, learned, index, noise, Pace::Timed(wait)).await.ok();
            let repeats = repeats.filter(|_| learned.timed_step(index).is_some());
            if repeats.is_none() {
                // What is left would be taken for the effects of the next one.
                sleep(Duration::from_secs(timer.seconds) + SWEEP_MAX).await;
            }
            repeats
        };
        match repeats.await {
            Some(repeats) => all.push(repeats),
            None => drop((learned.api.operations.pop(), learned.behaviours.pop())),
        }
    }
    all
}

/// Sends one request, and measures how long after its timer's end the next step comes; `None` if it is refused, or none does.
async fn lateness(app: &App, learned: &Learned, operation: usize, timer: Timer) -> Option<Duration> {
    let parents = things::parents(app, learned, operation, USUAL.1, 1).await.ok()?.pop()?;
    things::send(app, learned, operation, parents, USUAL.1).await.ok()?;
    let end_ns = now_ns() + nanos(Duration::from_secs(timer.seconds));
    sleep(Duration::from_secs(timer.seconds).saturating_sub(EARLY)).await;
    let since_ns = now_ns();
    while app.traffic.borrow().last_step_ns <= since_ns {
        (now_ns() < end_ns + nanos(SWEEP_MAX)).then_some(())?;
        sleep(EARLY / 5).await;
    }
    let lateness = Duration::from_nanos(app.traffic.borrow().last_step_ns.saturating_sub(end_ns));
    app.until_quiet(learn::AFTERMATH).await;
    Some(lateness)
}

impl Learned {
    /// Adds a rule for each sum that an operation moves, and that the end of its timer moves back, as for a hold that expires.
    pub(crate) fn add_returns(&mut self) {
        for (index, operation) in self.api.operations.iter().enumerate() {
            let Some(Timer { usual, .. }) = operation.timer else { continue };
            let moved = round::counts(&self.behaviours[index].rules);
            let sums =
                self.behaviours[usual].counts().filter(|(count, _)| matches!(count, Count::Sum { .. }));
            let returns = sums.filter(|(count, _)| !moved.contains(count));
            let rules = Vec::from_iter(returns.map(|(count, _)| Rule::Moves {
                count: count.clone(),
                limit: Limit::Exactly,
                amount: 0,
            }));
            self.behaviours[index].rules.extend(rules);
        }
    }

    /// The index of the first step that only the timer of `operation` leads to.
    pub(crate) fn timed_step(&self, operation: usize) -> Option<usize> {
        let usual = &self.behaviours[self.api.operations[operation].timer?.usual].path;
        let mut path = self.behaviours[operation].path.iter();
        path.position(|step| step.is_background && usual.iter().all(|other| other.key != step.key))
    }
}

impl Script<'_> {
    /// One worker waits before step `at`, so that another finds the request still due: briefly, and for a whole sweep.
    pub(crate) async fn slow_worker(&self, aim: &Aim, at: usize) -> Result<bool, String> {
        let (users, behaviour) = (self.users, &self.users.learned.behaviours[aim.index]);
        let timer = users.learned.api.operations[aim.index].timer.map_or(0, |timer| timer.seconds);
        let sweep = Duration::from_nanos(behaviour.takes_ns).saturating_sub(Duration::from_secs(timer));
        for length in BTreeSet::from([HOLD, sweep.max(HOLD)]) {
            let mut all = [self.fresh(aim.index, USUAL).await?];
            let before = self.begin(aim, Manner::Struck, &all).await?;
            users.set_trap(Some(Prey::call(&behaviour.path, at)));
            let held = users.hold_first(users.reach(behaviour), length);
            if let Some(node) = join(self.send(&mut all[0], false), held).await.1 {
                let (node, wait) = (users.app.name(node), sim::text::length(nanos(length)));
                users.tell(Fact::Strike {
                    what: format!("{node} waits {wait} for {}", behaviour.path[at].to),
                });
            }
            sleep(length).await;
            if !self.end(aim, Round::thorough(before, all.into())).await {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// A request for a new thing just as its timer ends: when the worker has found it, before its first write, and before it commits.
    /// It must end as if it came before the timer's end, or after it.
    pub(crate) async fn when_due(&self, aim: &Aim, at: usize, action: usize) -> Result<bool, String> {
        let (users, learned) = (self.users, &self.users.learned);
        let (behaviour, counts) =
            (&learned.behaviours[aim.index], users.counts([aim.index, action].into_iter()));
        let timer = learned.api.operations[aim.index].timer.map_or(0, |timer| timer.seconds);
        let make = async |manner| {
            let mut made = self.fresh(aim.index, USUAL).await?;
            let before = self.begin(aim, manner, std::slice::from_ref(&made)).await?;
            self.send(&mut made, false).await;
            Ok::<_, String>((before, made))
        };
        let end = async |before, sent: Vec<Sent>| {
            self.end(aim, Round::counting(before, sent, counts.clone())).await
        };

        let (before, made) = make(Manner::First).await?;
        end(before, vec![made.clone()]).await;
        let before = self.begin(aim, Manner::InTurn, &[]).await?;
        end(before, vec![self.follow(aim, &made, action).await?]).await;
        let (before, made) = make(Manner::First).await?;
        let early = self.follow(aim, &made, action).await?;
        end(before, vec![made, early]).await;

        let step = &behaviour.path[at];
        for prey in
            [Prey::Find(step.from.clone()), Prey::WritesTo(step.to.clone()), Prey::call(&behaviour.path, at)]
        {
            let (before, made) = make(Manner::AtOnce).await?;
            sleep(Duration::from_secs(timer).saturating_sub(EARLY)).await;
            users.set_trap(Some(prey));
            if let Some(node) = users.hold_first(users.reach(behaviour), HOLD).await {
                users.tell(Fact::Strike { what: format!("{} waits for {}", users.app.name(node), step.to) });
            }
            let rival = self.follow(aim, &made, action).await?;
            if !end(before, vec![made, rival]).await {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
