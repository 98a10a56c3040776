//! Asks questions that aim at single requests. The users of one run try them in turn, and judge each before the next.

use super::experiments::answer;
use super::{Job, Work};
use crate::answer::{Answer, Broken, Outcome};
use crate::seen::Watching;
use anyhow::Result;
use scenarios::sandbox::Cut;
use std::sync::Arc;

impl Work<'_> {
    /// Asks several in one run. A failure with a cause that is new is asked again alone, which rules out that an earlier one is to blame.
    pub(super) fn aimed(&self, indexes: &[usize]) -> Result<()> {
        let (watching, _, cut) = self.try_aims(indexes, false)?;
        let mut rest = Vec::new();
        for (position, index) in indexes.iter().copied().enumerate() {
            let answer = answer(&self.questions[index], &watching);
            match (answer.outcome, cut) {
                (Outcome::Undecided, _) if position > 0 => rest.push(index),
                (Outcome::Undecided, Some(cut)) => self.cut_off(index, cut, None),
                (Outcome::Failed, _) if !answer.is_tolerated() && !self.is_known(index, &answer) => {
                    self.confirm(index, &answer)?;
                }
                _ => self.answered(answer),
            }
        }
        if !rest.is_empty() {
            self.lock().jobs.push_front(Job::Aimed(rest));
        }
        Ok(())
    }

    /// Whether a run of its own has shown each of its causes already, for an earlier aim at the same role.
    /// Later ones don't count, so that a finding has the same evidence whichever run ends first.
    fn is_known(&self, index: usize, answer: &Answer) -> bool {
        let state = self.lock();
        let is_earlier = |other: &&Answer| self.questions[..index].iter().any(|asked| asked.id == other.id);
        let confirmed = || {
            state
                .answers
                .iter()
                .filter(|other| other.run.is_some() && other.roles.first() == answer.roles.first())
                .filter(is_earlier)
        };
        answer.broken.iter().all(|broken| {
            confirmed().flat_map(|other| &other.broken).any(|other| {
                let is_same_step = !other.step.is_empty() && other.step == broken.step;
                let kind = |broken: &Broken| broken.damage.as_ref().map(|(damage, _)| *damage);
                (other.cause == broken.cause || is_same_step && kind(other) == kind(broken))
                    && other.needs_decision <= broken.needs_decision
            })
        })
    }

    fn confirm(&self, index: usize, before: &Answer) -> Result<()> {
        let (watching, run, cut) = self.try_aims(&[index], true)?;
        if let Some(cut) = cut {
            self.cut_off(index, cut, Some(before));
            return Ok(());
        }
        let mut answer = Answer { run, ..answer(&self.questions[index], &watching) };
        if let Some((broken, line)) = answer.broken.first_mut().zip(watching.complaint(answer.roles.first()))
        {
            broken.evidence.push(line.clone());
            answer.causes.push(line);
        }
        if answer.outcome == Outcome::Survived {
            // A screening may mislead, as where a real restart repairs what a crash has left.
            answer.causes.push(format!("its own run doesn't confirm this: {}", before.brief()));
        } else if !answer.has_failed() {
            answer.outcome = Outcome::Undecided;
            answer.causes =
                vec![format!("it fails only after other faults: {}; try other seeds", before.brief())];
        }
        self.answered(answer);
        Ok(())
    }

    fn try_aims(
        &self,
        indexes: &[usize],
        is_stored: bool,
    ) -> Result<(Watching, Option<String>, Option<Cut>)> {
        let ids: Vec<&str> = indexes.iter().map(|index| self.questions[*index].id.as_str()).collect();
        let plan_of = if ids.len() > 1 { judge::screening } else { judge::experiments };
        let mut plan = plan_of(&crate::costs::without(&self.system.plan), &ids);
        plan.variant = is_stored.then(|| self.questions[indexes[0]].name.clone());
        let (watching, report, cut) = self.system.run_so_far(
            &plan,
            Watching::for_script(&plan, &self.system.idle),
            &Arc::default(),
            is_stored,
        )?;
        Ok((watching, report.stored.map(|stored| stored.name()), cut))
    }
}
