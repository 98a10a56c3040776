//! The strategy of a survey: asks questions, several in one run, and confirms their failures.

mod aimed;
mod alone;
mod experiments;
mod leaks;
mod limits;
mod operated;
mod order;

use super::answer::{Answer, Outcome};
use super::capacity::Study;
use super::diagnosis::Case;
use super::question::{Kind, Question, Spare};
use super::roles::{self, Role};
use super::seen::Seen;
use super::start::Start;
use super::system::{Activity, System};
use super::targets::Targets;
use super::{questions, timetable};
use anyhow::Result;
use scenarios::campaign::{End, Strategy};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::atomic::Ordering;
use std::sync::{Mutex, MutexGuard, PoisonError, mpsc};

/// About how long a confirmation of an earlier call has taken.
const CONFIRMATION: std::time::Duration = std::time::Duration::from_secs(5);

/// A run to make.
#[derive(Clone)]
enum Job {
    Shared(Vec<usize>),
    Aimed(Vec<usize>),
    /// An experiment, with its failure in a screening.
    Confirm(usize, Box<Answer>),
    /// A question, with its answer in a shared run.
    Alone(usize, Option<Box<Answer>>),
    /// A question whose requests timed out while a role was silent: a failure if users do without that role while it is down.
    Silent(usize, Box<Answer>),
    /// A survived question after which a program holds more handles: a failure if they pile up when the fault is repeated.
    Leaks(usize, Box<Answer>),
}

impl Job {
    fn first(&self) -> usize {
        match self {
            Self::Shared(indexes) | Self::Aimed(indexes) => indexes[0],
            Self::Confirm(index, _)
            | Self::Alone(index, _)
            | Self::Silent(index, _)
            | Self::Leaks(index, _) => *index,
        }
    }

    /// Whether it is about a failure that was seen.
    fn confirms(&self) -> bool {
        matches!(self, Self::Alone(_, Some(before)) | Self::Confirm(_, before) if before.has_failed())
    }
}

struct State {
    jobs: VecDeque<Job>,
    /// The failures that are being confirmed.
    confirming: BTreeMap<usize, Answer>,
    /// The failures of screenings.
    screened: BTreeMap<usize, aimed::Screened>,
    answers: Vec<Answer>,
    error: Option<anyhow::Error>,
}

struct Work<'a> {
    system: &'a System<'a>,
    start: &'a Start,
    roles: Vec<Role>,
    targets: Targets,
    study: Study<'a>,
    /// By role, what its repeated restarts have shown. Locked during their run, so that it isn't made twice.
    repeated: Mutex<BTreeMap<String, leaks::Leaked>>,
    questions: &'a [Question],
    on: &'a (dyn Fn(&Answer) + Sync),
    state: Mutex<State>,
}

/// Chooses the jobs of a [`Work`].
struct Asking<'a, 'b> {
    work: &'a Work<'b>,
    /// The number of further jobs that may run now.
    idle: usize,
    /// Starts the run that finds lines of code. It takes the place of one job, and outlasts all others.
    watch: &'a mut dyn FnMut(),
}

impl Strategy for Asking<'_, '_> {
    type Job = Job;
    type Result = ();

    fn propose(&mut self) -> Option<Job> {
        let system = self.work.system;
        if self.idle == 0 || system.is_stopped() || self.work.lock().error.is_some() {
            return None;
        } else if system.takes_lines() {
            (self.watch)();
            self.idle -= 1;
            return self.propose();
        }
        self.work.take().inspect(|_| self.idle -= 1)
    }

    fn hear(&mut self, (): ()) {
        self.idle += 1;
    }

    /// Failures that were seen in time are still confirmed.
    fn outlasts(&self, end: End) -> bool {
        end == End::TimeLimit
    }
}

impl System<'_> {
    /// Those of the `experiments` that come even before the start of a steady load. Others follow in a later call of [`Self::ask`].
    pub fn leading(&self, experiments: &[Question]) -> Vec<Question> {
        let poison = order::leading(experiments).into_iter().take(1).map(|index| &experiments[index]);
        let first =
            Vec::from_iter(experiments.iter().filter(|one| one.is_about_job()).chain(poison).cloned());
        self.studied.has_more.store(!first.is_empty(), Ordering::Relaxed);
        first
    }

    /// Asks all `questions` but those in `known`, and calls `on` with each answer, and before that with a failure that is unconfirmed.
    /// Returns all answers in the order of questions,
    /// fewer if it was stopped or its time ran out, or with the error that ended it.
    pub fn ask(
        &self,
        questions: &[Question],
        known: Vec<Answer>,
        start: &Start,
        on: &(dyn Fn(&Answer) + Sync),
    ) -> (Vec<Answer>, Option<anyhow::Error>) {
        let answered = BTreeSet::from_iter(known.iter().map(|answer| &answer.id));
        let is_open = |index: &usize| !answered.contains(&questions[*index].id);
        let (skipped, open): (Vec<usize>, Vec<usize>) =
            (0..questions.len()).filter(is_open).partition(|index| questions[*index].is_skipped);
        for _ in known.iter().filter(|answer| answer.run.is_some() && answer.is_aimed && !answer.is_aftermath)
        {
            self.studied.pace.reserve_lines(CONFIRMATION);
        }
        let is_rehearsal = judge::change::is_rehearsal(&self.plan);
        // A rehearsal's agenda gives its own reasons.
        for Question { id, kind, cost, is_rare, .. } in
            open.iter().map(|at| &questions[*at]).filter(|_| !is_rehearsal)
        {
            let why = if *is_rare {
                "it is rare, and asked for"
            } else {
                "it ranks among the usual ones for this system"
            };
            tracing::info!(id, ?kind, cost, "chosen: {why}");
        }
        let work = Work {
            system: self,
            start,
            roles: roles::serving(&self.plan, &self.idle),
            targets: Targets::of(&self.plan),
            study: Study::new(self, start),
            repeated: Mutex::default(),
            questions,
            on,
            state: Mutex::new(State {
                jobs: match is_rehearsal {
                    true => order::stages(questions, open, self.campaign.jobs),
                    false => order::jobs(questions, open, self.studied.pace.is_brief()),
                },
                confirming: BTreeMap::new(),
                screened: BTreeMap::new(),
                answers: known,
                error: None,
            }),
        };
        skipped.into_iter().for_each(|index| work.answered(Answer::untested(&questions[index])));
        if !self.is_late() {
            self.studied.pace.is_asking.store(true, Ordering::Relaxed);
        }
        let (order, ordered) = mpsc::channel();
        let mut ordered = Some(ordered);
        std::thread::scope(|scope| {
            let mut watch = || {
                let ordered = ordered.take();
                scope.spawn(move || self.watch_early(ordered));
            };
            let mut asking = Asking { work: &work, idle: self.campaign.jobs.max(1), watch: &mut watch };
            self.campaign.run(&mut asking, |job| work.make(job));
            if !self.studied.is_part && !self.studied.has_more.swap(false, Ordering::Relaxed) {
                self.end_trunks();
            }
            let (answers, error) = work.finish();
            self.order_lines(&answers, order);
            (answers, error)
        })
    }
}

/// Marks failures whose parts are survived alone. A loss that one part causes doesn't hide an outage that needs all.
pub(crate) fn together(questions: &[Question], answers: &mut [Answer]) {
    let alone = answers.to_vec();
    for answer in answers.iter_mut().filter(|answer| answer.has_failed()) {
        let question = questions.iter().find(|question| question.id == answer.id);
        let Some(parts) = question.map(|question| &question.parts).filter(|parts| parts.len() > 1) else {
            continue;
        };
        let all = |is: fn(&Answer) -> bool| {
            parts.iter().all(|part| alone.iter().any(|other| other.id == *part && is(other)))
        };
        answer.only_together = all(Answer::has_come_through);
        let recovers = |part: &Answer| {
            part.has_come_through() || part.has_failed() && part.is_back_in_time && !part.lost.is_empty()
        };
        if !answer.only_together && !answer.is_back_in_time && all(recovers) {
            answer.only_together = true;
            let why = "alone, the service is back after each of these faults, though one of them loses data";
            answer.causes.insert(0, why.to_owned());
        }
    }
}

impl Work<'_> {
    fn finish(self) -> (Vec<Answer>, Option<anyhow::Error>) {
        let State { mut answers, screened, error, .. } =
            self.state.into_inner().unwrap_or_else(PoisonError::into_inner);
        for aimed::Screened { failure, .. } in screened.into_values() {
            if answers.iter().all(|answer| answer.id != failure.id) {
                answers.push(aimed::unconfirmed(failure));
            }
        }
        let places =
            BTreeMap::from_iter(self.questions.iter().enumerate().map(|(index, one)| (&one.id, index)));
        let index = |answer: &Answer| places.get(&answer.id).copied();
        answers.retain(|answer| index(answer).is_some());
        answers.sort_by_key(index);
        together(self.questions, &mut answers);
        (answers, error)
    }

    fn make(&self, job: Job) {
        self.announce(&Activity::own(), job.first());
        let result = match job.clone() {
            Job::Shared(indexes) => self.shared(&indexes),
            Job::Aimed(indexes) => self.aimed(&indexes),
            Job::Confirm(index, before) => self.confirm(index, Some(&before)),
            Job::Alone(index, before) => self.alone(index, before.as_deref()),
            Job::Silent(index, answer) => self.silent(index, *answer),
            Job::Leaks(index, answer) => self.leaks(index, *answer),
        };
        let result = result.or_else(|error| error.downcast().map(|cut| self.reached(job.clone(), cut)));
        let mut state = self.lock();
        if let Job::Confirm(index, _) = job {
            state.confirming.remove(&index);
            self.system.studied.pace.release(state.screened[&index].took);
        }
        // A run that was ended early may fail for that.
        if let Some(error) = result.err().filter(|_| !self.system.is_stopped()) {
            state.error.get_or_insert(error);
        }
    }

    fn announce(&self, activity: &Activity, index: usize) {
        activity.set(format!("asking: {}", self.questions[index].name));
    }

    /// The next job that may begin now. Jobs that are under way may add others.
    fn take(&self) -> Option<Job> {
        let mut state = self.lock();
        // Confirmations may leave time for more.
        let (is_late, must_yield) = (self.system.is_late(), self.system.studied.pace.are_lines_waiting());
        let has_time = |job: &Job| !is_late && (!must_yield || matches!(job, Job::Aimed(_)));
        // A run that is under way may confirm the same cause.
        let confirming = Vec::from_iter(state.confirming.values());
        let waits = |job: &Job| matches!(job, Job::Confirm(_, one) if aimed::has_causes_of(one, &confirming));
        let next = state.jobs.iter().position(|job| !waits(job) && (has_time(job) || job.confirms()))?;
        let job = state.jobs.remove(next)?;
        if let Job::Confirm(index, answer) = &job {
            state.confirming.insert(*index, Answer::clone(answer));
        }
        Some(job)
    }

    /// Puts `job` before all others but confirmations.
    fn add_urgent(&self, job: Job) {
        let mut state = self.lock();
        let at = state.jobs.iter().take_while(|job| matches!(job, Job::Confirm(..))).count();
        state.jobs.insert(at, job);
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn case<'b>(&'b self, question: &'b Question, seen: &'b Seen, answer: &'b Answer) -> Case<'b> {
        Case { roles: &self.roles, targets: &self.targets, question, seen, answer }
    }

    /// Asks several questions in one run. Failures are asked again alone, and a run that a failure ended is continued by another.
    fn shared(&self, indexes: &[usize]) -> Result<()> {
        let questions: Vec<&Question> = indexes.iter().map(|index| &self.questions[*index]).collect();
        let (plan, slots) = timetable::plan(&self.system.plan, &questions, self.start.ready_ns, 0);
        let (seen, cut) = self.system.seen_so_far(&plan, &slots)?;
        let (mut rest, mut alone, mut is_broken) = (Vec::new(), Vec::new(), false);
        for (position, (index, seen)) in indexes.iter().zip(seen).enumerate() {
            let answer = Answer::new(&self.targets, &self.questions[*index], &seen);
            // What a later fault leaves behind may have made up for a loss.
            let is_late = seen.round.as_ref().zip(slots.get(position + 1)).is_some_and(|(round, next)| {
                let is_own = slots[..position].iter().all(|earlier| earlier.window.from_ns < round.from_ns);
                is_own && round.judged > 0 && round.to_ns > Some(next.window.from_ns)
            });
            if is_broken || (!seen.is_over && position > 0) {
                rest.push(*index);
            } else if let Some(cut) = cut.filter(|_| !seen.is_over) {
                self.cut_off(*index, cut, None);
            } else if matches!(answer.outcome, Outcome::Failed | Outcome::Undecided)
                || seen.has_unchecked()
                || is_late
            {
                // A round that isn't right goes on through the later questions.
                is_broken = answer.back_ns.is_none()
                    || seen.round.as_ref().is_some_and(|round| !round.broken.is_empty());
                alone.push(Job::Alone(*index, Some(answer.into())));
            } else {
                self.passed(*index, &seen, answer);
            }
        }
        // Earlier questions matter more.
        let mut state = self.lock();
        let jobs = alone.into_iter().chain((!rest.is_empty()).then_some(Job::Shared(rest)));
        jobs.rev().for_each(|job| state.jobs.push_front(job));
        Ok(())
    }

    /// Takes an answer that hasn't failed.
    fn passed(&self, index: usize, seen: &Seen, mut answer: Answer) {
        let question = &self.questions[index];
        let reasons = match answer.outcome {
            Outcome::NotTested => Vec::from_iter(question.untested.clone()),
            _ => self.case(question, seen, &answer).remarks(),
        };
        answer.causes.extend(reasons);
        let is_silent = matches!(question.kind, Kind::Hang | Kind::Unreachable) && question.spare.is_none();
        let is_long =
            answer.outage.is_some_and(|outage| self.targets.is_too_long(outage, Some(Spare::Optional)));
        if is_silent && is_long && seen.times_out() {
            // By then, the answer about the role being down is likely to be there.
            self.lock().jobs.push_back(Job::Silent(index, answer.into()));
        } else if answer.outcome == Outcome::Survived && self.may_leak(question, seen) {
            self.lock().jobs.push_back(Job::Leaks(index, answer.into()));
        } else {
            self.answered(answer);
        }
    }

    /// Whether piles have judged the timeout of each call to `role`. At a store, they only measure it.
    fn have_piles_judged(&self, role: &str) -> bool {
        let mut piles = questions::experiments(self.start);
        piles.retain(|one| {
            one.kind == Kind::Pile && !one.is_rare && one.roles.last().is_some_and(|to| to == role)
        });
        let state = self.lock();
        let is_judged = |pile: &Question| {
            let strains = state.answers.iter().filter(|one| one.id == pile.id).flat_map(|one| &one.strain);
            let mut rows = strains.flat_map(|strain| &strain.dependencies).filter(|row| !row.call.is_empty());
            rows.any(|row| {
                row.is_job
                    || row.works_without == Some(true)
                        && row.deadline_ms.or(row.no_deadline_within_ms).is_some()
            })
        };
        !piles.is_empty() && piles.iter().all(is_judged)
    }

    fn silent(&self, index: usize, answer: Answer) -> Result<()> {
        let question = &self.questions[index];
        if question.subject().is_some_and(|role| self.have_piles_judged(role)) {
            self.answered(answer);
            return Ok(());
        }
        let id = Kind::Down.id(&Vec::from_iter(question.subject()));
        let mut down = self.lock().answers.iter().find(|answer| answer.id == id).cloned();
        if down.is_none() {
            let all = questions::questions(&self.system.plan, &self.system.idle, self.start);
            down =
                all.iter().find(|question| question.id == id).map(|down| self.briefly(down)).transpose()?;
        }
        let is_served = |down: Answer| {
            down.is_back_in_time
                && down.outage.is_none_or(|outage| !self.targets.is_too_long(outage, Some(Spare::Optional)))
        };
        if !down.is_some_and(is_served) {
            self.answered(answer);
            return Ok(());
        }
        let before = Answer { outcome: Outcome::Failed, is_out_too_long: true, ..answer };
        let (_, answer) = self.examine(&question.clone().sparing(Some(Spare::Optional)), Some(&before))?;
        self.answered(answer);
        Ok(())
    }

    /// Asks one question in a run of its own. `before` is its answer in a shared run.
    fn alone(&self, index: usize, before: Option<&Answer>) -> Result<()> {
        if let Some(concern) = &self.questions[index].concern {
            self.answered(self.operated(&self.questions[index], concern)?);
            return Ok(());
        }
        if let Some(answer) = self.study.answer(&self.questions[index])? {
            self.answered(answer);
            return Ok(());
        }
        let (seen, answer) = self.examine(&self.questions[index], before)?;
        match answer.outcome {
            Outcome::Failed | Outcome::Undecided | Outcome::NotJudged => self.answered(answer),
            Outcome::Survived | Outcome::NoEffect | Outcome::NotTested => self.passed(index, &seen, answer),
        }
        Ok(())
    }

    /// A run that the user stopped answers nothing.
    fn answered(&self, mut answer: Answer) {
        let stories = answer.broken.iter_mut().flat_map(|broken| &mut broken.story);
        let sources = crate::change::Sources { plan: &self.system.plan, added: &[], checkout: None };
        stories.for_each(|story| story.locate_error(|role, clues| sources.failing_line(role, clues)));
        if !self.system.is_stopped() {
            (self.on)(&answer);
            self.lock().answers.push(answer);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_loss_of_one_part_hides_no_outage_that_needs_both() {
        let is_marked = |all: [(Outcome, bool); 3]| {
            let answer = |((outcome, is_back_in_time), id): (_, &str)| Answer {
                id: id.to_owned(),
                outcome,
                is_back_in_time,
                lost: (outcome == Outcome::Failed).then(|| ("db".to_owned(), 1)).into_iter().collect(),
                ..Answer::default()
            };
            let mut answers: Vec<Answer> = all.into_iter().zip(["a", "b", "all-crash"]).map(answer).collect();
            let both =
                Question::new(Kind::AllCrash, &[], String::new()).combining(["a", "b"].map(str::to_owned));
            together(&[both], &mut answers);
            answers[2].only_together
        };
        let (fine, loses, stays_down) =
            ((Outcome::Survived, true), (Outcome::Failed, true), (Outcome::Failed, false));
        assert!(is_marked([fine, fine, loses]) && is_marked([fine, loses, stays_down]));
        assert!(!is_marked([fine, loses, loses]) && !is_marked([fine, stays_down, stays_down]));
        assert!(!is_marked([fine, (Outcome::NoEffect, true), stays_down]), "one part wasn't tested");
    }
}
