//! Asks questions that aim at single requests. The users of one run try them in turn, and judge each before the next.

use super::experiments::{answer, last_poison, of_fact};
use super::{Job, Work};
use crate::answer::{Answer, Broken, Outcome};
use crate::seen::Watching;
use anyhow::Result;
use scenarios::sandbox::Cut;
use scenarios::store::StoredRun;
use sim::history::Fact;
use sim::plan::Plan;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};

impl Work<'_> {
    /// Screens several in one run, and takes each answer as it comes.
    pub(super) fn aimed(&self, indexes: &[usize]) -> Result<()> {
        if let [index] = indexes {
            return self.confirm(*index, None);
        }
        let (plan, stop) = (self.plan_of(indexes, judge::screening), Arc::<AtomicBool>::default());
        let ((results, arriving), mut watching) =
            (mpsc::channel(), Watching::for_script(&plan, &self.system.idle));
        watching.results = Some(results);
        let (run, open) = std::thread::scope(|scope| {
            let taking = scope.spawn(|| self.take_results(indexes, arriving, &stop));
            let run = self.system.run_so_far(&plan, watching, &stop, false).map(|(mut watching, _, cut)| {
                watching.results = None;
                (watching, cut)
            });
            (run, taking.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
        });
        let ((watching, cut), mut rest) = (run?, Vec::new());
        for index in open {
            let answer = answer(&self.questions[index], &watching);
            match (answer.outcome, cut) {
                (Outcome::Undecided, _) if index != indexes[0] => rest.push(index),
                (Outcome::Undecided, Some(cut)) => self.cut_off_at(index, cut, None, last_poison(&watching)),
                _ => self.screened(indexes, index, answer),
            }
        }
        if !rest.is_empty() {
            self.add_urgent(Job::Aimed(rest));
        }
        Ok(())
    }

    /// Ends the run once the time is up. Returns those of `indexes` that have got no result.
    fn take_results(
        &self,
        indexes: &[usize],
        arriving: mpsc::Receiver<Fact>,
        stop: &AtomicBool,
    ) -> Vec<usize> {
        let mut open = indexes.to_vec();
        for fact in arriving {
            let of = |(at, index): (usize, &usize)| Some((at, of_fact(&self.questions[*index], &fact)?));
            if let Some((at, answer)) = open.iter().enumerate().find_map(of) {
                self.screened(indexes, open.remove(at), answer);
            }
            if self.system.is_late() {
                stop.store(true, Ordering::Relaxed);
            }
        }
        open
    }

    /// A failure is asked again alone, which rules out that an earlier experiment is to blame.
    fn screened(&self, run: &[usize], index: usize, answer: Answer) {
        if !answer.has_failed() || answer.is_tolerated() {
            return self.answered(answer);
        }
        let marked = Answer { is_unconfirmed: true, ..answer.clone() };
        (self.on)(&marked);
        let so_far = run.iter().copied().take_while(|other| *other != index).chain([index]).collect();
        self.lock().screened.insert(index, (marked, so_far));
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
        let (mut watching, mut run, mut cut) =
            self.system.reserving(|| self.stored_run(&[index], judge::experiments))?;
        let alone = answer(&self.questions[index], &watching);
        // What programs remember is part of the state, and only the same run has it again.
        let needs_same_state = before.is_some_and(|before| !has_fault(before) || alone.outcome.is_untested())
            && (!alone.has_failed() || alone.is_tolerated() && !has_fault(&alone))
            && cut.is_none()
            && !self.system.is_stopped();
        if needs_same_state {
            run.into_iter().for_each(StoredRun::discard);
            let so_far = self.lock().screened[&index].1.clone();
            (watching, run, cut) = self.stored_run(&so_far, judge::screening)?;
        }
        if let Some(cut) = cut {
            self.cut_off_at(index, cut, before, last_poison(&watching));
            return Ok(());
        }
        let mut answer = answer(&self.questions[index], &watching);
        match run {
            Some(run) if answer.has_failed() && (before.is_some() || !answer.is_tolerated()) => {
                answer.run = Some(run.name());
            }
            run => run.into_iter().for_each(StoredRun::discard),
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

    fn plan_of(&self, indexes: &[usize], making: fn(&Plan, &[&str]) -> Plan) -> Plan {
        let ids = Vec::from_iter(indexes.iter().map(|index| self.questions[*index].id.as_str()));
        making(&crate::costs::without(&self.system.plan), &ids)
    }

    /// A run that is named after the last of its questions.
    fn stored_run(
        &self,
        indexes: &[usize],
        making: fn(&Plan, &[&str]) -> Plan,
    ) -> Result<(Watching, Option<StoredRun>, Option<Cut>)> {
        let variant = indexes.last().map(|index| self.questions[*index].name.clone());
        let plan = Plan { variant, ..self.plan_of(indexes, making) };
        let watching = Watching::for_script(&plan, &self.system.idle);
        let (watching, report, cut) = self.system.run_so_far(&plan, watching, &Arc::default(), true)?;
        Ok((watching, report.stored, cut))
    }
}

/// Whether its experiment has a fault, which a screening may only imitate.
fn has_fault(answer: &Answer) -> bool {
    !answer.roles.is_empty()
}

/// The answer for a `failure` of a screening that there was no time to confirm.
pub(super) fn unconfirmed(failure: Answer) -> Answer {
    if !has_fault(&failure) {
        return failure;
    }
    let causes = vec![format!("it failed in a screening: {}", failure.brief())];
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
