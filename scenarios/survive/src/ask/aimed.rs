//! Asks questions that aim at single requests. The users of one run try them in turn, and judge each before the next.
#![expect(clippy::disallowed_types, reason = "a survey has a time limit")]

use super::experiments::{answer, is_stuck, last_poison, of_fact};
use super::{Job, Work};
use crate::answer::{Answer, Broken, Outcome};
use crate::logs::Logged;
use crate::question::Question;
use crate::seen::Watching;
use crate::system::System;
use crate::system::{Activity, Stopwatch};
use anyhow::Result;
use judge::timeline::Timelines;
use scenarios::sandbox::Cut;
use scenarios::store::StoredRun;
use sim::history::Fact;
use sim::plan::Plan;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

/// How often a run checks whether its time is up.
const LOOK: Duration = Duration::from_millis(250);

/// Makes the plan of a run from that of the system, and the IDs of its experiments.
type Planning = fn(&Plan, &[&str]) -> Plan;

/// A failure that isn't confirmed yet.
pub(super) struct Screened {
    pub(super) failure: Answer,
    /// The questions of its run up to it.
    so_far: Vec<usize>,
    pub(super) took: Duration,
}

/// A run with experiments.
struct Ran {
    watching: Watching,
    stored: Option<StoredRun>,
    cut: Option<Cut>,
    /// Whether it has left its time to confirmations and lines.
    has_yielded: bool,
}

/// The new lines of the run that has given `answer`. Those of other poison that it has tried are left out.
fn logged(watching: &Watching, answer: &Answer) -> Vec<Logged> {
    watching.logged(answer.broken.iter().find_map(|broken| broken.story.as_ref()?.poisoned_ns))
}

impl System<'_> {
    /// The run of `ids`, whose races begin where they have failed.
    pub(crate) fn focused(&self, planning: Planning, ids: &[&str]) -> Plan {
        let mut plan = planning(&self.plan_for_judge(), ids);
        let mut known = self.studied.focus().clone();
        known.retain(|id, _| ids.contains(&id.as_str()));
        judge::focus(&mut plan, known);
        plan
    }

    fn note_focus(&self, fact: &Fact) {
        if let Fact::Compare { experiment, json } = fact
            && let Ok(Timelines { focus: Some(focus), .. }) = serde_json::from_str(json)
        {
            self.studied.focus().insert(experiment.clone(), focus);
        }
    }
}

impl Work<'_> {
    /// Screens several in one run, and takes each answer as it comes.
    pub(super) fn aimed(&self, indexes: &[usize]) -> Result<()> {
        // A comparison of two versions asks one at a time, and most of those pass.
        let is_screened = |one: &Question| self.system.is_compared() && !one.is_last && !one.is_lasting();
        if let [index] = indexes
            && !is_screened(&self.questions[*index])
        {
            return self.confirm(*index, None);
        }
        let (mut open, activity) = (indexes.to_vec(), Activity::own());
        let Ran { watching, cut, has_yielded, .. } =
            self.run(&self.plan(judge::screening, indexes), None, true, |fact, took| {
                let of = |(at, index): (usize, &usize)| Some((at, of_fact(&self.questions[*index], fact)?));
                if let Some((at, answer)) = open.iter().enumerate().find_map(of) {
                    self.screened(indexes, open.remove(at), answer, took);
                    open.iter().take(1).for_each(|next| self.announce(&activity, *next));
                }
            })?;
        let mut rest = Vec::new();
        for index in open {
            let answer = answer(&self.questions[index], &watching);
            match (answer.outcome, cut) {
                (Outcome::Undecided, _) if index != indexes[0] || has_yielded => rest.push(index),
                (Outcome::Undecided, Some(cut)) => self.cut_off_at(index, cut, None, last_poison(&watching)),
                _ => self.screened(indexes, index, answer, Duration::ZERO),
            }
        }
        if !rest.is_empty() {
            self.add_urgent(Job::Aimed(rest));
        }
        Ok(())
    }

    /// Calls `on` with each result, and the time that it took. The run is stored if it is `named` after a question. If it `yields`,
    /// it ends once the rest of the time is needed for the failures so far.
    fn run(
        &self,
        plan: &Plan,
        named: Option<usize>,
        yields: bool,
        mut on: impl FnMut(&Fact, Duration) + Send,
    ) -> Result<Ran> {
        let plan = Plan { variant: named.map(|index| self.questions[index].name.clone()), ..plan.clone() };
        let (system, stop) = (self.system, Arc::<AtomicBool>::default());
        let ((results, arriving), mut watching) =
            (mpsc::channel(), Watching::for_script(&plan, &system.idle));
        watching.results = Some(results);
        let (flag, mut stopwatch, mut last) = (stop.clone(), Stopwatch::default(), Instant::now());
        let mut may_stop = yields;
        let listen = move || loop {
            match arriving.recv_timeout(LOOK) {
                Ok(fact) => {
                    stopwatch.hear(&fact, &system.studied.pace);
                    system.note_focus(&fact);
                    // Between two experiments, nothing is lost.
                    flag.fetch_or(may_stop && named.is_none() && system.are_lines_due(), Ordering::Relaxed);
                    // A stored run needs its end.
                    may_stop &= named.is_none() || !matches!(fact, Fact::Compare { .. });
                    on(&fact, std::mem::replace(&mut last, Instant::now()).elapsed());
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }
            flag.fetch_or(may_stop && system.is_late(), Ordering::Relaxed);
        };
        std::thread::scope(|scope| {
            scope.spawn(listen);
            let (mut watching, report, cut) = system.run_so_far(&plan, watching, &stop, named.is_some())?;
            watching.results = None;
            let has_yielded = yields && cut.is_none() && report.cut_off == Some(sim::world::CutOff::Stopped);
            Ok(Ran { watching, stored: report.stored, cut, has_yielded })
        })
    }

    /// A failure is asked again alone, which rules out that an earlier experiment is to blame.
    fn screened(&self, run: &[usize], index: usize, answer: Answer, took: Duration) {
        if !answer.has_failed() || answer.is_tolerated() {
            // Its lines need only one of its schedules.
            self.system.studied.pace.reserve_lines(if answer.has_failed() {
                took / 2
            } else {
                Duration::ZERO
            });
            return self.answered(answer);
        }
        let failure = Answer { is_unconfirmed: true, ..answer.clone() };
        (self.on)(&failure);
        let so_far = run.iter().copied().take_while(|other| *other != index).chain([index]).collect();
        self.system.studied.pace.reserve(took);
        self.lock().screened.insert(index, Screened { failure, so_far, took });
        self.add_urgent(Job::Confirm(index, answer.into()));
    }

    /// Whether a run of its own has shown each of its causes already. Later questions don't count, so that a finding has the same
    /// evidence whichever run ends first.
    fn is_known(&self, index: usize, answer: &Answer) -> bool {
        let state = self.lock();
        let is_earlier = |other: &&Answer| self.questions[..index].iter().any(|asked| asked.id == other.id);
        let confirmed = state.answers.iter().filter(|other| other.run.is_some()).filter(is_earlier);
        has_causes_of(answer, &Vec::from_iter(confirmed))
    }

    /// Makes one experiment in a run of its own. `before` is its failure in a screening.
    pub(super) fn confirm(&self, index: usize, before: Option<&Answer>) -> Result<()> {
        if let Some(known) = before.filter(|before| self.is_known(index, before)) {
            self.answered(known.clone());
            return Ok(());
        }
        let (plan, mut took) =
            (self.system.focused(judge::experiments, &[&self.questions[index].id]), Duration::ZERO);
        let Ran { mut watching, stored: mut run, mut cut, has_yielded } =
            self.run(&plan, Some(index), before.is_none(), |_, own| took = own)?;
        let alone = answer(&self.questions[index], &watching);
        if has_yielded && alone.outcome == Outcome::Undecided {
            run.into_iter().for_each(StoredRun::discard);
            self.add_urgent(Job::Aimed(vec![index]));
            return Ok(());
        }
        // What programs remember is part of the state, and only the same run has it again.
        let so_far = self.lock().screened.get(&index).map(|one| one.so_far.clone()).unwrap_or_default();
        let needs_real_faults = before.is_some_and(has_fault) && !alone.outcome.is_untested();
        let needs_same_state = before.is_some()
            && !self.questions[index].is_stage()
            && (!needs_real_faults || so_far.len() > 1)
            && (!alone.has_failed() || alone.is_tolerated() && !has_fault(&alone))
            && cut.is_none()
            && !self.system.is_stopped();
        if needs_same_state {
            run.into_iter().for_each(StoredRun::discard);
            let planning = if needs_real_faults { judge::experiments } else { judge::screening };
            Ran { watching, stored: run, cut, .. } =
                self.run(&self.plan(planning, &so_far), Some(index), false, |_, _| {})?;
        }
        if let Some(cut) = cut {
            self.cut_off_at(index, cut, before, last_poison(&watching));
            return Ok(());
        }
        let mut answer = answer(&self.questions[index], &watching);
        // A confirmation tries only the worst schedule.
        answer.other_schedules = answer.other_schedules.or_else(|| before?.other_schedules.clone());
        match run {
            Some(run) if answer.has_failed() && (before.is_some() || !answer.is_tolerated()) => {
                answer.run = Some(run.name());
                let for_lines = if answer.is_aftermath { Duration::ZERO } else { took };
                self.system.studied.pace.reserve_lines(for_lines);
            }
            // It shows what the old version does instead.
            Some(run) if self.system.is_compared() => answer.run = Some(run.name()),
            run => run.into_iter().for_each(StoredRun::discard),
        }
        if answer.has_failed() && !self.questions[index].is_stage() {
            let lines = logged(&watching, &answer);
            answer.logged = self.telling(lines, is_stuck(&self.questions[index], &answer));
        }
        // The story of an aftermath has its error.
        let complaint = watching.complaint(answer.roles.first()).filter(|_| !answer.is_aftermath);
        if let Some((broken, line)) = answer.broken.first_mut().zip(complaint) {
            broken.evidence.push(line.clone());
            answer.causes.push(line);
        }
        if let Some(broken) = answer.broken.first_mut().filter(|_| needs_same_state) {
            broken.evidence.push("it shows only after the earlier experiments of its stored run".to_owned());
        }
        match before {
            // A screening may mislead, as where a real restart repairs what a crash has left.
            Some(before) if matches!(answer.outcome, Outcome::Survived | Outcome::NotJudged) => {
                answer.causes.push(format!("its own run doesn't confirm this: {}", before.brief()));
            }
            Some(before) if !answer.has_failed() => {
                answer.outcome = Outcome::Undecided;
                answer.causes =
                    vec![format!("it fails only after other faults: {}; try other seeds", before.brief())];
            }
            _ => {}
        }
        self.answered(answer);
        Ok(())
    }

    fn plan(&self, planning: Planning, indexes: &[usize]) -> Plan {
        let ids = Vec::from_iter(indexes.iter().map(|index| self.questions[*index].id.as_str()));
        planning(&self.system.plan_for_judge(), &ids)
    }
}

/// Whether its experiment has a fault, which a screening may only imitate.
fn has_fault(answer: &Answer) -> bool {
    !answer.roles.is_empty()
}

/// The answer for a `failure` of a screening that there was no time to confirm.
pub(super) fn unconfirmed(failure: Answer) -> Answer {
    // A stage still lacks its control.
    if !has_fault(&failure) && failure.stage.is_none() {
        return failure;
    }
    let causes = vec![format!("it failed in a run with other experiments: {}", failure.brief())];
    Answer { outcome: Outcome::Undecided, broken: Vec::new(), causes, ..failure }
}

/// Whether each cause of `answer` is one of those that `others` have at the same role.
pub(super) fn has_causes_of(answer: &Answer, others: &[&Answer]) -> bool {
    let others = || others.iter().filter(|other| other.roles.first() == answer.roles.first());
    answer.broken.iter().all(|broken| {
        others().flat_map(|other| &other.broken).any(|other| {
            let is_same_step = !other.step.is_empty() && other.step == broken.step;
            let kind = |broken: &Broken| broken.damage.as_ref().map(|(damage, _)| *damage);
            (other.cause == broken.cause || is_same_step && kind(other) == kind(broken))
                && (other.severity(), other.needs_decision) <= (broken.severity(), broken.needs_decision)
        })
    })
}
