//! The scheduler: holds one actor at a step that conflicts with another, runs that one until it ends or blocks, and releases the first.

use super::scene::{Order, Scene, delayed, is_right, letter};
use super::{Lab, Obstacle};
use crate::observe::now;
use crate::observe::operations::Access;
use crate::observe::step::{Address, Kind, Step, site};
use crate::observe::wire::Moment;
use futures_util::future::{Either, join, select};
use invariants::effects::Damage;
use invariants::outcomes::{Answer, Class, Comparison, Disturbance};
use sim::history::Digest;
use sim::net::tap;
use sim::time::{sleep, timeout};
use std::cell::Cell;
use std::pin::pin;
use std::time::Duration;

/// The most steps at which one actor is held.
const HOLDS_MAX: usize = 8;
/// The most files at which it is held between `open` and `write`.
const OPENS_MAX: usize = 2;
/// The time in which the parallel calls of a held actor arrive, and that of one turn.
const TURN: Duration = Duration::from_millis(10);
/// An actor without a step for the first time, or without an answer for the second, waits for the held one.
pub(super) const BLOCKED: [Duration; 2] = [Duration::from_millis(200), Duration::from_millis(900)];
/// How long a sweeper or the retry of a job gets to repair what a race has left.
const REPAIR: Duration = Duration::from_secs(30);

#[derive(Clone)]
enum Schedule {
    /// This actor waits before the step with this index of its path.
    Hold(usize, Vec<Step>, usize),
    /// The same at its commit, while the job of the other runs too. A worker that remembers where it was then skips its row.
    Overtaken(usize, Vec<Step>, usize),
    /// It has opened the file of that step, and waits before it writes.
    Opened(usize, Vec<Step>, usize),
    /// The actors take their steps in turns. That also reaches those that share a connection, or that deadlock.
    Turns,
}

impl Schedule {
    /// Whether it holds the same actor later in the same transaction. If the other had to wait before, it has to again.
    fn keeps_locks_of(&self, earlier: &Self) -> bool {
        let (Self::Hold(held, path, at), Self::Hold(other, _, from)) = (self, earlier) else { return false };
        let is_within = |step: &Step| step.is_sql && !step.is_lasting;
        held == other && from < at && path[*from..*at].iter().all(is_within) && path[*at].is_sql
    }
}

/// The worst comparison so far.
#[derive(Default)]
pub(super) struct Worst {
    found: Option<(Class, Comparison)>,
    /// The number of scenes whose actors work.
    pub(super) scenes: usize,
    /// The [kinds](Scene::kind) of those that were raced.
    kinds: Vec<Digest>,
    void: Option<Obstacle>,
}

impl Worst {
    /// Whether no further schedule could change the answer.
    pub(super) fn is_final(&self) -> bool {
        self.found.as_ref().is_some_and(|(class, _)| *class == Class::WrongResult)
    }

    /// Of two equally bad ones, that with a step says better which actor is to blame.
    fn is_worse(&self, comparison: &Comparison) -> Option<Class> {
        let class = comparison.verdict().map_or(Class::Note, |verdict| verdict.class);
        let rank = |class, comparison: &Comparison| (class, comparison.step.is_empty());
        self.found
            .as_ref()
            .is_none_or(|(known, other)| rank(class, comparison) < rank(*known, other))
            .then_some(class)
    }

    pub(super) fn is_tried(&self) -> bool {
        self.found.is_some()
    }

    /// A finding stands, even if the search has `ended` at an obstacle after it.
    pub(super) fn finish(self, ended: Result<(), Obstacle>) -> Result<Comparison, Obstacle> {
        if self.found.as_ref().is_none_or(|(class, _)| *class == Class::Note) {
            ended?;
        }
        let none = || Obstacle::Void("no step of one request conflicts with the other".to_owned());
        self.found
            .map(|(_, comparison)| comparison)
            .ok_or_else(|| self.void.filter(|_| self.scenes == 0).unwrap_or_else(none))
    }

    /// Tries all schedules of two actors, if both work in the state of `scene`. The first is the one that may not.
    pub(super) async fn race(&mut self, mut scene: Scene<'_>) -> Result<(), Obstacle> {
        if self.is_final() {
            return Ok(());
        }
        scene.spare_reads().await;
        let sides: &[[usize; 2]] = if scene.are_equal() { &[[0, 1]] } else { &[[0, 1], [1, 0]] };
        for order in sides {
            match scene.refer(&Order::of(order), None).await {
                Err(void @ Obstacle::Void(_)) => {
                    self.void = Some(void);
                    return Ok(());
                }
                other => other?,
            }
        }
        self.scenes += 1;
        let (kind, accesses) = (scene.kind(), scene.accesses());
        if self.kinds.contains(&kind) {
            return Ok(());
        }
        self.kinds.push(kind);
        let mut schedules = Vec::new();
        for [held, other] in sides.iter().copied() {
            let points = hold_points(scene.lab, &scene.paths[held], &accesses[other], false);
            schedules.extend(
                points
                    .into_iter()
                    .filter(|at| !scene.is_unaffected(held, *at))
                    .take(HOLDS_MAX)
                    .enumerate()
                    .map(|(rank, at)| (rank, Schedule::Hold(held, scene.paths[held].clone(), at))),
            );
        }
        schedules.sort_by_key(|(rank, _)| *rank);
        for [held, other] in sides.iter().copied() {
            let (path, rival) = (&scene.paths[held], scene.whole_access(other));
            let is_shared = |step: &Step| step.objects.iter().any(|table| rival.writes.contains(table));
            let opens = (0..path.len()).filter(|at| path[*at].opens_to_write() && is_shared(&path[*at]));
            schedules.extend(opens.take(OPENS_MAX).map(|at| (0, Schedule::Opened(held, path.clone(), at))));
        }
        let mut further =
            Vec::from_iter(sides.iter().map(|order| Order::of(&order[..1])).chain([Order::of(&[])]));
        further.extend(sides.iter().filter(|_| scene.has_jobs()).map(|order| Order::deferring(order)));
        let has_two_jobs = !scene.are_equal() && (0..2).all(|actor| scene.recorded(actor).has_job());
        let commit =
            scene.paths[0].iter().rposition(|step| step.is_commit() && step.is_sql && !step.is_background);
        let overtaken =
            commit.filter(|_| has_two_jobs).map(|at| Schedule::Overtaken(0, scene.paths[0].clone(), at));
        if schedules.is_empty() && overtaken.is_none() && !scene.is_crossed() && self.is_tried() {
            return Ok(());
        }
        scene.refer(&Order::of(&sides[0]), None).await?;
        let schedules =
            schedules.into_iter().map(|(_, schedule)| schedule).chain([Schedule::Turns]).chain(overtaken);
        self.try_all(&mut scene, schedules, &further).await
    }

    /// Holds the job of the first actor of `scene` while the second runs, which may name what the first has made.
    pub(super) async fn race_with_job(&mut self, mut scene: Scene<'_>) -> Result<(), Obstacle> {
        scene.spare_reads().await;
        let orders = [Order::of(&[0, 1]), Order::deferring(&[0, 1])];
        for order in orders.iter().chain(&orders[..1]) {
            scene.refer(order, None).await?;
        }
        let usual = scene.recorded(1);
        if orders.iter().all(|order| scene.status(order, 1) != Some(usual.response.status)) {
            self.void =
                Some(Obstacle::Void("the second request doesn't work just after the first".to_owned()));
            return Ok(());
        }
        // Equal jobs that are released together may race with each other.
        if scene.are_equal() && scene.calls(&orders[1]) > scene.calls(&orders[0]) {
            scene.discard(&orders[1]);
        }
        self.scenes += 1;
        let points = hold_points(
            scene.lab,
            &scene.paths[0],
            &scene.lab.operations.access(&usual.path, &usual.entries),
            true,
        );
        let schedules = Vec::from_iter(
            points.into_iter().take(HOLDS_MAX).map(|at| Schedule::Hold(0, scene.paths[0].clone(), at)),
        );
        self.try_all(&mut scene, schedules, &[Order::of(&[0])]).await
    }

    /// The references of the `further` orders are made only once an outcome differs.
    async fn try_all(
        &mut self,
        scene: &mut Scene<'_>,
        schedules: impl IntoIterator<Item = Schedule>,
        further: &[Order],
    ) -> Result<(), Obstacle> {
        let mut blocking = Vec::new();
        for schedule in schedules {
            if blocking.iter().any(|earlier| schedule.keeps_locks_of(earlier)) {
                continue;
            }
            let Some(mut comparison) = observe(scene, &schedule, Duration::ZERO).await? else { continue };
            blocking.extend(comparison.step.is_empty().then(|| schedule.clone()));
            if !is_right(&comparison) && self.is_worse(&comparison).is_some() && !self.is_final() {
                // An order without an acknowledged request explains nothing. Of equal ones, either stands for the other.
                let is_done =
                    |actor| comparison.trial.is_success(actor) && !comparison.trial.may_be_refused(actor);
                let has_successes =
                    |order: &Order, turn: usize| order.has_all(2, |actor| is_done((actor + turn) % 2));
                let explains =
                    |order: &&Order| has_successes(order, 0) || scene.are_equal() && has_successes(order, 1);
                let explaining = Vec::from_iter(further.iter().filter(explains).cloned());
                scene.complete(&explaining, Duration::ZERO).await?;
                comparison.trial = scene.trial(&comparison.trial.observed, |_| true);
                let may_go_on = scene.has_jobs() || !scene.lab.operations.queues.is_empty();
                let wait = comparison.verdict().and_then(|verdict| match verdict.damage {
                    Damage::Stale => Some(scene.lab.within),
                    _ => {
                        (may_go_on && verdict.class < Class::Decision).then_some(REPAIR.min(scene.lab.within))
                    }
                });
                if let Some(wait) = wait {
                    // Only an outcome that has become right replaces it: other things happen in that time too.
                    comparison =
                        observe(scene, &schedule, wait).await?.filter(is_right).unwrap_or(comparison);
                }
            }
            if let Some(class) = self.is_worse(&comparison) {
                self.found = Some((class, comparison));
            }
            if self.is_final() && self.found.iter().all(|(_, comparison)| !comparison.step.is_empty()) {
                break;
            }
        }
        Ok(())
    }
}

/// The indexes of the steps of `path` before which an actor with the access `rival` may do harm, the likeliest first.
pub(super) fn hold_points(
    Lab { operations, .. }: &Lab,
    path: &[Step],
    rival: &Access,
    of_job: bool,
) -> Vec<usize> {
    let conflicts = |step: &Step| {
        let writes_input = step.is_write && !step.targets(&operations.catalogue).is_disjoint(&rival.reads);
        // A script that names no key may touch any.
        let is_blind = step.words.starts_with("EVAL") && step.targets(&operations.catalogue).is_empty();
        let is_there =
            |table: &String| operations.catalogue.get(table).is_some_and(|table| table.role == step.to);
        is_blind && rival.writes.iter().any(is_there)
            || writes_input
            || !step.tables(&operations.catalogue).is_disjoint(&rival.writes)
    };
    let (mut writes, mut reads) = (Vec::new(), Vec::new());
    // Whether a step has conflicted at all, and since the last point; and whether one has had a lasting effect.
    let (mut has_begun, mut is_due, mut has_committed) = (false, false, false);
    for (at, step) in path.iter().enumerate().filter(|(_, step)| !operations.is_routine(step)) {
        let is_conflict = conflicts(step);
        if has_begun
            && step.is_background == of_job
            && step.kind != Kind::Take
            && Address::of(path, at).earlier < 2
        {
            if step.is_write && (is_conflict || is_due) {
                writes.push(at);
                is_due = false;
            } else if is_conflict && has_committed {
                reads.push(at);
            }
        }
        (has_begun, is_due, has_committed) =
            (has_begun || is_conflict, is_due || is_conflict, has_committed || step.is_lasting);
    }
    writes.into_iter().chain(reads).collect()
}

/// Sets the trap for the step at `address`.
pub(super) fn aim(lab: &Lab, Address { key, mut earlier }: Address, wanted: Moment, holds_rest: bool) {
    let mut is_sprung = false;
    lab.application.wire.borrow_mut().trap = Some(Box::new(move |step, moment| {
        if is_sprung || moment != wanted || step.key != key {
            return is_sprung && holds_rest && moment == Moment::Call && !step.is_background;
        }
        is_sprung = earlier == 0;
        earlier = earlier.saturating_sub(1);
        is_sprung
    }));
}

/// `None` if the held actor doesn't come to its step, or doesn't wait there.
async fn observe(
    scene: &Scene<'_>,
    schedule: &Schedule,
    wait: Duration,
) -> Result<Option<Comparison>, Obstacle> {
    scene.begin().await?;
    let (answers, step, mut story) = match schedule {
        Schedule::Hold(held, path, at) | Schedule::Overtaken(held, path, at) => {
            let lets_job_run = matches!(schedule, Schedule::Overtaken(..));
            let point = (&path[..], *at, Moment::Call);
            let Some((answers, is_blocked)) = hold(scene, *held, point, lets_job_run).await else {
                return Ok(None);
            };
            // An actor that had to wait may be the one that goes on with what it read before.
            let step = (!is_blocked).then(|| site(path, *at));
            (answers, step.unwrap_or_default(), vec![story(*held, path, *at, is_blocked)])
        }
        Schedule::Opened(held, path, at) => {
            let Some((answers, false)) = hold(scene, *held, (path, *at, Moment::Answer), false).await else {
                scene.settle().await;
                return Ok(None);
            };
            let (one, other, words) = (letter(*held), letter(1 - *held), &path[*at].words);
            let story =
                format!("{one} has opened the file of its {words}, and waits while {other} runs to its end");
            (answers, site(path, *at), vec![story])
        }
        Schedule::Turns => {
            scene.park();
            let to_next_turn =
                |now: Duration| TURN - Duration::from_nanos((now.as_nanos() % TURN.as_nanos()) as u64);
            let (one, other) = delayed(scene.lab, to_next_turn, join(scene.send(0), scene.send(1))).await;
            let answers = [one, other].map(|response| scene.answer(response.as_ref()));
            (answers, String::new(), vec!["A and B take turns, call by call".to_owned()])
        }
    };
    scene.settle().await;
    let actors = match (scene.name(0), scene.name(1)) {
        (one, other) if one != other => format!("A is {one}, and B is {other}"),
        _ if scene.are_equal() => "A and B are the same request".to_owned(),
        _ => "A and B differ in their values".to_owned(),
    };
    story.insert(0, actors);
    story.push(format!("A gets {}, and B gets {}", answers[0].words(), answers[1].words()));
    let compared = |outcome: &_| scene.comparison(Disturbance::Race, scene.trial(outcome, |_| true));
    let answers = answers.into_iter().map(Some).collect();
    let outcome =
        scene.outcome(answers, wait, true, |outcome| wait.is_zero() || is_right(&compared(outcome))).await?;
    Ok(Some(Comparison { step, story, ..compared(&outcome) }))
}

/// Waits until the rival of an actor that is held at `step` gets no further.
async fn until_blocked(Lab { application, .. }: &Lab, step: &Step) {
    let (logged, quiet) = (application.logged(), || timeout(BLOCKED[1], application.until_quiet(BLOCKED[0])));
    let _ = quiet().await;
    // SQLite takes its lock within a mutex, which may keep the rival from its first read.
    if step.kind == Kind::Disk && step.is_sql && !step.is_background && application.logged() == logged {
        linux::files::report_locks_as_busy(true);
        let _ = quiet().await;
    }
}

/// The answers, and whether the other actor had to wait for the held one.
async fn hold(
    scene: &Scene<'_>,
    held: usize,
    (path, at, moment): (&[Step], usize, Moment),
    lets_job_run: bool,
) -> Option<([Answer; 2], bool)> {
    let (application, is_job, is_answered) =
        (&scene.lab.application, path[at].is_background, Cell::new(false));
    let has_timed_out = Cell::new(false);
    aim(scene.lab, Address::of(path, at), moment, !is_job);
    scene.park();
    let first = async {
        let response = scene.send(held).await;
        is_answered.set(true);
        if is_job {
            application.unpark();
        }
        response
    };
    let second = async {
        let reach = Duration::from_nanos(path[at].at_ns - path[0].at_ns) + scene.quiet() + BLOCKED[1];
        let Some(caught) = application.held(reach).await else {
            application.open_trap();
            return None;
        };
        sleep(TURN).await;
        let end = now() + BLOCKED[1];
        while is_job && !is_answered.get() && now() < end {
            sleep(TURN).await;
        }
        let waiting = Vec::from_iter([caught].into_iter().chain(application.open_trap()));
        let release = || {
            linux::files::report_locks_as_busy(false);
            has_timed_out.set(!is_job && is_answered.get());
            waiting.iter().for_each(|held| tap::release(held.stream));
        };
        let blocked = pin!(until_blocked(scene.lab, &path[at]));
        Some(match select(pin!(scene.send(1 - held)), blocked).await {
            Either::Left((response, _)) => {
                if lets_job_run {
                    application.unpark();
                }
                if lets_job_run || is_job && scene.recorded(1).has_job() {
                    application.until_quiet(application.poll + BLOCKED[0]).await;
                }
                release();
                (response, false)
            }
            Either::Right((_, sending)) => {
                release();
                (sending.await, true)
            }
        })
    };
    let (own, rest) = join(first, second).await;
    // A request that gives up while it is held has met a slow store, and no rival.
    let Some((other, is_blocked)) = rest.filter(|_| !has_timed_out.get()) else {
        scene.settle().await;
        return None;
    };
    let mut answers = [own, other].map(|response| scene.answer(response.as_ref()));
    answers.rotate_left(held);
    Some((answers, is_blocked))
}

fn story(held: usize, path: &[Step], at: usize, is_blocked: bool) -> String {
    let step = &path[at];
    let actor = if step.is_background { "the job of A" } else { letter(held) };
    let same =
        path[..at].iter().rfind(|earlier| earlier.objects.iter().any(|object| step.objects.contains(object)));
    let after = same.or(path[..at].last()).map(|earlier| format!("between its {} and its", earlier.words));
    let meanwhile = if is_blocked { "runs until it must wait" } else { "runs to its end" };
    format!(
        "{actor} waits {} {}, while {} {meanwhile}",
        after.unwrap_or("before its".to_owned()),
        step.words,
        letter(1 - held)
    )
}
