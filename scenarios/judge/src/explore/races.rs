//! Tries the schedules of two actors in one state, and keeps the worst outcome.

use super::exact::{Remembered, in_branch};
use super::harmful::HarmfulSchedules;
use super::scene::{Order, Scene, is_right, letter};
use super::schedule::Hold;
use super::{Lab, Skip};
use crate::lesson::Focus;
use crate::observe::operations::Access;
use crate::observe::step::{Address, Kind, Step, site};
use crate::observe::wire::Moment;
use crate::timeline::OtherSchedules;
use invariants::effects::Damage;
use invariants::outcomes::{Class, Comparison, Disturbance, Reason, Release, Schedule, Severity};
use sim::history::Digest;
use std::time::Duration;

/// The most steps at which one actor is held.
const HOLDS_MAX: usize = 8;
/// The most files at which it is held between `open` and `write`.
const OPENS_MAX: usize = 2;
/// 0.7.0 may have taken a rival for blocked if it took longer.
const RELEASED_RIVAL_MAX: Duration = Duration::from_millis(200);
/// How long a sweeper or the retry of a job gets to repair what a race has left.
const REPAIR: Duration = Duration::from_secs(30);

/// The worst comparison has the lowest. Of two equally bad ones, that with a step says better which actor is to blame.
type Rank = (bool, Severity, Class, bool);

fn rank(comparison: &Comparison) -> Rank {
    let (severity, class) =
        comparison.verdict().map_or((Severity::Low, Class::Note), |one| (one.severity, one.class));
    (class == Class::Note, severity, class, comparison.step.is_empty())
}

/// The worst comparison so far.
#[derive(Default)]
pub(super) struct Worst {
    found: Option<(Rank, Comparison)>,
    /// The number of scenes whose actors work.
    pub(super) scenes: usize,
    /// The [kinds](Scene::kind) of those that were raced.
    kinds: Vec<Digest>,
    void: Option<Skip>,
    /// The first scene that lacks an effect for what programs remember.
    pub(super) remembered: Option<Remembered>,
    /// If it is set, nothing else is tried.
    wanted: Option<Focus>,
    /// See [`Focus::scenes`].
    offered: Vec<usize>,
    /// Where the worst comparison is from.
    pub(super) focus: Option<Focus>,
    /// If it is set, no harm ends the search.
    harmful: Option<HarmfulSchedules>,
}

impl Worst {
    pub(super) fn at(wanted: Option<Focus>) -> Self {
        Self { wanted, ..Self::default() }
    }

    pub(super) fn of_all_schedules() -> Self {
        Self { harmful: Some(HarmfulSchedules::default()), ..Self::default() }
    }

    pub(super) fn other_schedules(&self, is_whole: bool) -> Option<OtherSchedules> {
        Some(self.harmful.as_ref()?.beside(&self.found.as_ref()?.1, is_whole))
    }

    /// Whether no further schedule could change the answer.
    pub(super) fn is_final(&self) -> bool {
        self.is_high() && self.harmful.is_none() || self.wanted.is_some() && self.is_tried()
    }

    fn is_high(&self) -> bool {
        matches!(self.found, Some(((_, Severity::High, ..), _)))
    }

    /// Counts a scene, and returns whether it is to be raced.
    fn takes_scene(&mut self) -> bool {
        self.offered.push(self.scenes);
        let Some(Focus { scenes, .. }) = &self.wanted else { return !self.is_final() };
        self.scenes = scenes.get(self.offered.len()).copied().unwrap_or(self.scenes);
        scenes.len() == self.offered.len()
    }

    fn is_worse(&self, comparison: &Comparison) -> bool {
        self.found.as_ref().is_none_or(|(known, _)| rank(comparison) < *known)
    }

    /// Takes note of one attempt. An obstacle ends the search, unless there was only nothing to test.
    pub(super) fn add(&mut self, result: Result<Comparison, Skip>) -> Result<(), Skip> {
        match result {
            Ok(comparison) if self.is_worse(&comparison) => {
                self.found = Some((rank(&comparison), comparison))
            }
            Err(void @ Skip::NotApplicable(_)) => self.void = Some(void),
            other => drop(other?),
        }
        Ok(())
    }

    /// Keeps it from passing.
    pub(super) fn add_unseen(&mut self, why: String) -> Result<(), Skip> {
        let Some((_, comparison)) = &mut self.found else { return Err(Skip::NeedsFreshRun(why)) };
        comparison.context.unseen.insert(why);
        Ok(())
    }

    pub(super) fn is_tried(&self) -> bool {
        self.found.is_some()
    }

    /// A finding stands, even if the search has `ended` at an obstacle after it.
    pub(super) fn finish(self, ended: Result<(), Skip>) -> Result<Comparison, Skip> {
        if self.found.as_ref().is_none_or(|(_, comparison)| is_right(comparison)) {
            ended?;
        }
        let none = || Skip::NotApplicable("no step of one request conflicts with the other".to_owned());
        self.found
            .map(|(_, comparison)| comparison)
            .ok_or_else(|| self.void.filter(|_| self.scenes == 0).unwrap_or_else(none))
    }

    /// Tries all schedules of two actors, if both work in the state of `scene`. The first is the one that may not.
    pub(super) async fn race(&mut self, mut scene: Scene<'_>) -> Result<(), Skip> {
        if !self.takes_scene() {
            return Ok(());
        }
        scene.spare_reads().await;
        let sides: &[[usize; 2]] = if scene.are_equal() { &[[0, 1]] } else { &[[0, 1], [1, 0]] };
        for order in sides {
            if let Err(obstacle) = scene.record_reference(&Order::of(order), None).await {
                return self.add(Err(obstacle));
            }
        }
        self.scenes += 1;
        self.remembered = self.remembered.take().or_else(|| scene.remembered());
        let (kind, accesses) = (scene.kind(), scene.accesses());
        if self.kinds.contains(&kind) && scene.exact.is_none() {
            return Ok(());
        }
        self.kinds.push(kind);
        let mut schedules = Vec::new();
        for [held, other] in sides.iter().copied() {
            let points = hold_points(scene.lab, &scene.usual.paths[held], &accesses[other], false);
            schedules.extend(
                points
                    .into_iter()
                    .filter(|at| !scene.is_unaffected(held, *at))
                    .take(HOLDS_MAX)
                    .enumerate()
                    .map(|(rank, at)| (rank, Hold::before(held, &scene.usual.paths[held], at))),
            );
        }
        schedules.sort_by_key(|(rank, _)| *rank);
        for [held, other] in sides.iter().copied() {
            let (path, rival) = (&scene.usual.paths[held], scene.whole_access(other));
            let is_shared = |step: &Step| step.objects.iter().any(|table| rival.writes.contains(table));
            let opens = (0..path.len()).filter(|at| path[*at].opens_to_write() && is_shared(&path[*at]));
            let opened = |at| (0, Hold { moment: Moment::Answer, ..Hold::before(held, path, at) });
            schedules.extend(opens.take(OPENS_MAX).map(opened));
        }
        let mut further =
            Vec::from_iter(sides.iter().map(|order| Order::of(&order[..1])).chain([Order::of(&[])]));
        further.extend(sides.iter().filter(|_| scene.has_jobs()).map(|order| Order::deferring(order)));
        let has_two_jobs = !scene.are_equal() && (0..2).all(|actor| scene.recorded(actor).has_job());
        let commit = scene.usual.paths[0]
            .iter()
            .rposition(|step| step.is_commit() && step.is_sql && !step.is_background);
        // A worker that remembers where it was skips a row that is committed after a later one.
        let job_time = Some(scene.lab.terms.within);
        let overtaken = commit
            .filter(|_| has_two_jobs)
            .map(|at| Hold { job_time, ..Hold::before(0, &scene.usual.paths[0], at) });
        if schedules.is_empty() && overtaken.is_none() && !scene.is_crossed() && self.is_tried() {
            return Ok(());
        }
        scene.record_reference(&Order::of(&sides[0]), None).await?;
        let schedules =
            schedules.into_iter().map(|(_, hold)| Some(hold)).chain([None]).chain(overtaken.map(Some));
        self.try_all(&mut scene, schedules, &further).await
    }

    /// Holds the job of the first actor of `scene` while the second runs, which may name what the first has made.
    pub(super) async fn race_with_job(&mut self, mut scene: Scene<'_>) -> Result<(), Skip> {
        if !self.takes_scene() {
            return Ok(());
        }
        scene.spare_reads().await;
        let orders = [Order::of(&[0, 1]), Order::deferring(&[0, 1])];
        for order in orders.iter().chain(&orders[..1]) {
            scene.record_reference(order, None).await?;
        }
        let usual = scene.recorded(1);
        if orders.iter().all(|order| scene.status(order, 1) != Some(usual.response.status)) {
            self.void =
                Some(Skip::NotApplicable("the second request doesn't work just after the first".to_owned()));
            return Ok(());
        }
        // Equal jobs that are released together may race with each other.
        if scene.are_equal() && scene.calls(&orders[1]) > scene.calls(&orders[0]) {
            scene.discard(&orders[1]);
        }
        self.scenes += 1;
        let points = hold_points(
            scene.lab,
            &scene.usual.paths[0],
            &scene.lab.operations.access(&usual.path, &usual.entries),
            true,
        );
        let job_time = usual.has_job().then_some(scene.lab.terms.within);
        let hold = |at| Some(Hold { job_time, ..Hold::before(0, &scene.usual.paths[0], at) });
        let schedules = Vec::from_iter(points.into_iter().take(HOLDS_MAX).map(hold));
        self.try_all(&mut scene, schedules, &[Order::of(&[0])]).await
    }

    /// Without a hold, the actors take turns. The references of the `further` orders are made only once an outcome differs.
    async fn try_all(
        &mut self,
        scene: &mut Scene<'_>,
        schedules: impl IntoIterator<Item = Option<Hold>>,
        further: &[Order],
    ) -> Result<(), Skip> {
        let (mut blocking, mut failing) = (Vec::new(), None);
        for schedule in schedules {
            let hold = schedule.as_ref();
            let focus = Focus { scenes: self.offered.clone(), hold: hold.map(Hold::address), poison: None };
            if self.wanted.as_ref().is_some_and(|wanted| wanted.hold != focus.hold)
                || hold.is_some_and(|hold| blocking.iter().any(|earlier| hold.keeps_locks_of(earlier)))
            {
                continue;
            }
            let Some(mut comparison) = observe(scene, hold, Duration::ZERO).await? else { continue };
            let is_blocked =
                matches!(comparison.setup.schedule, Schedule::Hold { until: Release::Blocked, .. });
            blocking.extend(hold.filter(|_| is_blocked).cloned());
            let needs_verdict = self.wanted.is_none() || !scene.lab.only_shows_calls();
            let is_worst = !is_right(&comparison) && self.is_worse(&comparison) && !self.is_high();
            let is_other = self.harmful.as_ref().is_some_and(|all| all.lack(&comparison));
            let focus = scene.exact.is_none().then_some(focus);
            if needs_verdict && (is_worst || is_other) {
                comparison = examine(scene, hold, comparison, further).await?;
                self.harmful.iter_mut().for_each(|all| all.add(focus.clone(), &comparison));
            }
            if self.is_worse(&comparison) {
                self.focus = focus;
                failing = (scene.exact.is_some() && !is_right(&comparison)).then_some(schedule);
            }
            self.add(Ok(comparison))?;
            let has_step = self.found.iter().all(|(_, comparison)| !comparison.step.is_empty());
            if self.is_high() && has_step && self.harmful.is_none() {
                break;
            }
        }
        if let Some(schedule) = failing {
            // The history and the story have no events of branches.
            observe_here(scene, schedule.as_ref(), Duration::ZERO).await?;
        }
        Ok(())
    }
}

/// Whether all is right but the answer of a loser, which no wait changes.
fn has_right_effects(comparison: &Comparison) -> bool {
    let mut all = comparison.verdict().into_iter().flat_map(|verdict| verdict.differences);
    let has_loser = (0..2).any(|actor| !comparison.trial.is_success(actor));
    all.all(|one| !one.is_finding() || has_loser && one.reason == Reason::AnswerOnly)
}

/// Tries whether the `further` orders, time or later requests explain an outcome that differs.
async fn examine(
    scene: &mut Scene<'_>,
    hold: Option<&Hold>,
    mut comparison: Comparison,
    further: &[Order],
) -> Result<Comparison, Skip> {
    let (mut end, had_loser) = (scene.last_state(), scene.lab.has_loser.get());
    // An order without an acknowledged request explains nothing. Of equal ones, either stands for the other.
    let is_done = |actor| comparison.trial.is_success(actor) && !comparison.trial.may_be_refused(actor);
    let has_successes = |order: &Order, turn: usize| order.has_all(2, |actor| is_done((actor + turn) % 2));
    let explains = |order: &&Order| has_successes(order, 0) || scene.are_equal() && has_successes(order, 1);
    let explaining = Vec::from_iter(further.iter().filter(explains).cloned());
    scene.complete(&explaining, Duration::ZERO).await?;
    // The references have needed a restart. An earlier loser may have broken this schedule too, so it gets fresh programs.
    let has_error = comparison.trial.observed.answers.iter().flatten().any(|answer| answer.is_server_error());
    if has_error
        && had_loser
        && !scene.lab.has_loser.get()
        && let Some(again) = observe(scene, hold, Duration::ZERO).await?
    {
        (comparison, end) = (again, scene.last_state());
    }
    comparison.trial = scene.trial(&comparison.trial.observed, |_| true);
    let may_go_on = scene.has_jobs() || !scene.lab.operations.queues.is_empty();
    let wait = comparison.verdict().and_then(|verdict| match verdict.damage {
        Damage::Stale => Some(scene.lab.terms.within),
        _ => (may_go_on && verdict.severity.fails()).then_some(REPAIR.min(scene.lab.terms.within)),
    });
    if let Some(wait) = wait {
        // Only an outcome that has become right replaces it: other things happen in that time too.
        comparison = observe(scene, hold, wait).await?.filter(has_right_effects).unwrap_or(comparison);
    }
    comparison.context.sequel = scene.sequel(&comparison, end).await;
    Ok(comparison)
}

/// The indexes of the steps of `path` before which an actor with the access `rival` may do harm, the likeliest first.
pub(super) fn hold_points(
    Lab { operations, .. }: &Lab,
    path: &[Step],
    rival: &Access,
    of_job: bool,
) -> Vec<usize> {
    let conflicts = |step: &Step| {
        let writes_input = step.is_write && !operations.targets(step).is_disjoint(&rival.reads);
        // A script that names no key may touch any.
        let is_blind = step.words.starts_with("EVAL") && operations.targets(step).is_empty();
        let is_there =
            |table: &String| operations.catalogue.get(table).is_some_and(|table| table.role == step.to);
        is_blind && rival.writes.iter().any(is_there)
            || writes_input
            || !operations.tables(step).is_disjoint(&rival.writes)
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

/// `None` if the held actor doesn't come to its step, or doesn't wait there.
async fn observe(scene: &Scene<'_>, hold: Option<&Hold>, wait: Duration) -> Result<Option<Comparison>, Skip> {
    let observing = observe_here(scene, hold, wait);
    if scene.exact.is_some() { in_branch(observing).await } else { observing.await }
}

async fn observe_here(
    scene: &Scene<'_>,
    hold: Option<&Hold>,
    wait: Duration,
) -> Result<Option<Comparison>, Skip> {
    scene.begin().await?;
    let begun = crate::clock::now();
    let (responses, schedule, step, what) = match hold {
        None => (
            scene.in_turns().await,
            Schedule::Turns,
            String::new(),
            "A and B take turns, call by call".to_owned(),
        ),
        Some(hold) => {
            let Some((responses, until)) = scene.with_hold(hold).await else { return Ok(None) };
            // An actor that had to wait may be the one that goes on with what it read before.
            let step = if until == Release::Blocked { String::new() } else { site(&hold.path, hold.at) };
            (responses, Schedule::Hold { at: hold.breakpoint(), until }, step, story(hold, until))
        }
    };
    let (answers, failed_jobs) =
        (responses.map(|response| scene.answer(response.as_ref())), scene.failed_jobs());
    scene
        .lab
        .has_loser
        .update(|had| had || answers.iter().any(|one| one.status.is_none_or(|status| status >= 400)));
    let has_error = answers.iter().any(|answer| answer.is_server_error());
    let error = has_error.then(|| scene.lab.application.compared_error(begun)).flatten();
    let actors = match (scene.name(0), scene.name(1)) {
        (one, other) if one != other => format!("A is {one}, and B is {other}"),
        _ if scene.are_equal() => "A and B are the same request".to_owned(),
        _ => "A and B differ in their values".to_owned(),
    };
    let story =
        vec![actors, what, format!("A gets {}, and B gets {}", answers[0].words(), answers[1].words())];
    let compared = |outcome: &_| scene.comparison(Disturbance::Race, scene.trial(outcome, |_| true));
    let answers = answers.into_iter().map(Some).collect();
    let outcome = scene
        .outcome(answers, wait, true, |outcome| wait.is_zero() || has_right_effects(&compared(outcome)))
        .await?;
    let mut comparison = Comparison { step, story, ..compared(&outcome) };
    (comparison.setup.schedule, comparison.context.failed_jobs) = (schedule, failed_jobs);
    comparison.context.error = error;
    comparison.setup.is_new_check |=
        hold.is_some_and(|hold| scene.duration(1 - hold.actor) > RELEASED_RIVAL_MAX);
    Ok(Some(comparison))
}

fn story(hold: &Hold, until: Release) -> String {
    let (step, earlier) = (hold.step(), &hold.path[..hold.at]);
    let actor = if step.is_background { "the job of A" } else { letter(hold.actor) };
    let same =
        earlier.iter().rfind(|earlier| earlier.objects.iter().any(|object| step.objects.contains(object)));
    let place = match (hold.moment, same.or(earlier.last())) {
        (Moment::Answer, _) => "after it has opened the file of".to_owned(),
        (Moment::Call, Some(earlier)) => format!("between its {} and", earlier.words),
        (Moment::Call, None) => "before".to_owned(),
    };
    let meanwhile = if until == Release::Blocked { "runs until it must wait" } else { "runs to its end" };
    format!("{actor} waits {place} its {}, while {} {meanwhile}", step.words, letter(1 - hold.actor))
}
