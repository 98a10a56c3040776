//! The scheduler: holds one actor at a step, runs another until it ends or blocks, and releases the first.

use super::scene::{Scene, delayed};
use crate::clock::now;
use crate::observe::Application;
use crate::observe::step::{Address, Kind, Step};
use crate::observe::wire::{Held, Moment};
use decode::HttpResponse;
use futures_util::future::join;
use invariants::outcomes::{Breakpoint, Release};
use sim::net::tap;
use sim::time::{sleep, timeout};
use std::cell::Cell;
use std::pin::{Pin, pin};
use std::time::Duration;

/// The time in which the parallel calls of a held actor arrive, and that of one turn.
const TURN: Duration = Duration::from_millis(10);
/// How much longer than in serial order a call or a pause may take.
const JITTER: Duration = Duration::from_millis(200);
/// How much later still an actor may be. Beyond that, it waits for a lock in its own process, or polls for one.
pub(super) const SLACK: Duration = Duration::from_millis(700);

/// The answers to both actors.
pub(super) type Responses = [Option<HttpResponse>; 2];

/// Where an actor waits for the other.
#[derive(Clone)]
pub(super) struct Hold {
    pub(super) actor: usize,
    pub(super) path: Vec<Step>,
    /// An index into `path`.
    pub(super) at: usize,
    pub(super) moment: Moment,
    /// For how long at most the other actor's job runs too.
    pub(super) job_time: Option<Duration>,
}

impl Hold {
    pub(super) fn before(actor: usize, path: &[Step], at: usize) -> Self {
        assert!(actor < 2, "a race has two actors");
        Self { actor, path: path.to_vec(), at, moment: Moment::Call, job_time: None }
    }

    pub(super) fn step(&self) -> &Step {
        &self.path[self.at]
    }

    /// Whether it holds the same actor later in the same transaction. If the other had to wait before, it has to again.
    pub(super) fn keeps_locks_of(&self, earlier: &Self) -> bool {
        (self.actor, self.job_time) == (earlier.actor, earlier.job_time)
            && earlier.at < self.at
            && self.path[earlier.at..self.at].iter().all(|step| step.is_sql && !step.is_lasting)
            && self.step().is_sql
    }

    /// What names it in another run.
    pub(super) fn address(&self) -> (usize, String, usize) {
        let Address { key, earlier } = Address::of(&self.path, self.at);
        (self.actor, key, earlier)
    }

    pub(super) fn breakpoint(&self) -> Breakpoint {
        let (step, Address { key, earlier }) = (self.step(), Address::of(&self.path, self.at));
        Breakpoint {
            actor: self.actor,
            from: step.from.clone(),
            to: step.to.clone(),
            statement: step.statement().to_owned(),
            key,
            occurrence: earlier + 1,
            is_at_answer: self.moment == Moment::Answer,
        }
    }
}

impl Application {
    /// Holds the step at `address` when it comes. If it `holds_rest`, the parallel calls of its request wait too.
    pub(super) fn set_breakpoint(
        &self,
        Address { key, mut earlier }: Address,
        wanted: Moment,
        holds_rest: bool,
    ) {
        let mut is_hit = false;
        self.wire.borrow_mut().trap = Some(Box::new(move |step, moment| {
            if is_hit || moment != wanted || step.key != key {
                return is_hit && holds_rest && moment == Moment::Call && !step.is_background;
            }
            is_hit = earlier == 0;
            earlier = earlier.saturating_sub(1);
            is_hit
        }));
    }

    /// Waits for the step at the breakpoint, which is `due` after that time, and clears the breakpoint.
    pub(super) async fn until_held(&self, due: Duration) -> Option<Held> {
        let held = self.held(due + SLACK).await;
        self.clear_breakpoint();
        held
    }

    /// Runs a `rival` of the actor that is held at `step`; `None` once it waits for that one. In serial order, the rival takes the
    /// time `usual`. So a call or a lock that it awaits for longer is blocked, and a pause of its own isn't.
    pub(super) async fn unless_blocked<T>(
        &self,
        step: &Step,
        usual: Duration,
        mut rival: Pin<&mut impl Future<Output = T>>,
    ) -> Option<T> {
        let begun = now();
        let usual = usual + JITTER;
        let (logged, is_sqlite) = (self.logged(), step.kind == Kind::Disk && step.is_sql);
        let is_blocked = || self.wire.borrow().waits_since(begun).is_some_and(|since| since + usual < now());
        let mut result = None;
        while result.is_none() && now() < begun + usual + SLACK && !is_blocked() {
            // SQLite takes its lock within a mutex, which may keep the rival from its first read.
            if is_sqlite && !step.is_background && self.logged() == logged && now() > begun + usual {
                linux::files::report_locks_as_busy(true);
            }
            result = timeout(TURN, rival.as_mut()).await.ok();
        }
        linux::files::report_locks_as_busy(false);
        result
    }
}

impl Scene<'_> {
    /// The time after which the step `at` of `path` has come.
    pub(super) fn due(&self, path: &[Step], at: usize) -> Duration {
        let steps = Duration::from_nanos(path[at].at_ns - path[0].at_ns);
        self.usual.durations.iter().copied().fold(steps, Duration::max) + self.quiet()
    }

    /// Lets both actors take their steps in turns. That also reaches those that share a connection, or that deadlock.
    pub(super) async fn in_turns(&self) -> Responses {
        self.park();
        let to_next_turn =
            |now: Duration| TURN - Duration::from_nanos((now.as_nanos() % TURN.as_nanos()) as u64);
        let responses = delayed(self.lab, to_next_turn, join(self.send(0), self.send(1))).await;
        self.settle().await;
        responses.into()
    }

    /// Runs both actors and their jobs. `None` if the held one doesn't come to its step, or doesn't wait there.
    pub(super) async fn with_hold(&self, hold: &Hold) -> Option<(Responses, Release)> {
        let (application, step, is_answered) = (&self.lab.application, hold.step(), Cell::new(false));
        // A service that is called must be free to make its own calls.
        let holds_rest = !step.is_background && (hold.moment == Moment::Call || step.kind == Kind::Disk);
        self.lab.application.set_breakpoint(Address::of(&hold.path, hold.at), hold.moment, holds_rest);
        self.park();
        let first = async {
            let response = self.send(hold.actor).await;
            is_answered.set(true);
            if step.is_background {
                application.unpark();
            }
            response
        };
        let (own, rest) = join(first, self.overtake(hold, &is_answered)).await;
        application.clear_breakpoint();
        self.settle().await;
        let (other, release) = rest?;
        Some((if hold.actor == 0 { [own, other] } else { [other, own] }, release))
    }

    /// Runs the rival once the other actor waits at `hold`, and then releases that one.
    async fn overtake(
        &self,
        hold: &Hold,
        is_answered: &Cell<bool>,
    ) -> Option<(Option<HttpResponse>, Release)> {
        let (application, is_job, rival) = (&self.lab.application, hold.step().is_background, 1 - hold.actor);
        let caught = application.held(self.due(&hold.path, hold.at) + SLACK).await?;
        sleep(TURN).await;
        let end = now() + SLACK;
        while is_job && !is_answered.get() && now() < end {
            sleep(TURN).await;
        }
        let (waiting, mut sending) =
            ([vec![caught], application.clear_breakpoint()].concat(), pin!(self.send(rival)));
        let answered =
            self.lab.application.unless_blocked(hold.step(), self.duration(rival), sending.as_mut()).await;
        let release = match (&answered, hold.job_time) {
            (None, _) => Release::Blocked,
            (Some(_), None) => Release::Answered,
            (Some(_), Some(most)) => {
                let recorded = self.recorded(rival);
                let pause =
                    if recorded.label.timer.is_zero() { recorded.longest_pause } else { Duration::ZERO };
                application.unpark();
                let _ = timeout(most, application.until_quiet(application.poll.max(pause) + JITTER)).await;
                Release::JobDone
            }
        };
        // A request that gives up while it is held has met a slow store, and no rival.
        let has_waited = is_job || !is_answered.get();
        waiting.iter().for_each(|held| tap::release(held.stream));
        let response = match answered {
            Some(response) => response,
            None => sending.await,
        };
        has_waited.then_some((response, release))
    }
}
