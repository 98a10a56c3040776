//! Asks questions that aim at single requests. The users of one run try them in turn, and judge each before the next.

use super::{Job, Work};
use crate::answer::{Answer, Broken, Outcome};
use crate::logs::short;
use crate::question::{Kind, Question};
use crate::rounds;
use crate::seen::Watching;
use anyhow::Result;
use invariants::effects::Damage;
use programs::effects;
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
        // A screening may mislead, as where a real restart repairs what a crash has left.
        let is_refuted =
            self.questions[index].kind == Kind::Experiment && answer.outcome == Outcome::Survived;
        if !answer.has_failed() && !is_refuted {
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
        let mut plan = crate::costs::without(&self.system.plan);
        let ids: Vec<&str> = indexes.iter().map(|index| self.questions[*index].id.as_str()).collect();
        if self.questions[indexes[0]].kind == Kind::Experiment {
            plan = if ids.len() > 1 { judge::screening(&plan, &ids) } else { judge::plan(&plan, &ids) };
        } else {
            plan.settings.insert(effects::AIMS.to_owned(), ids.join("\n"));
            (plan.duration_ns, plan.workload.rate_per_s) = (effects::SCRIPT_NS, 0.0);
        }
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

/// What the last round of `question` in a run shows.
fn answer(question: &Question, watching: &Watching) -> Answer {
    if question.kind == Kind::Experiment {
        return super::experiments::answer(question, watching);
    }
    let unasked = Answer { outcome: Outcome::Undecided, is_aimed: true, ..Answer::untested(question) };
    let round = watching.rounds.all.iter().rfind(|round| round.aim == question.id && round.to_ns.is_some());
    // What goes wrong after an error of hogwash says nothing about the system.
    let round = round.filter(|round| !round.follows_error);
    let (Some(round), Some(aim)) = (round, &question.aim) else {
        let why = watching
            .all()
            .error
            .or(watching.rounds.obstacle.clone())
            .unwrap_or_else(|| "its run didn't get to it".to_owned());
        return Answer { causes: vec![short(&why)], ..unasked };
    };
    let mut broken = round.broken.clone();
    let failed =
        broken.iter_mut().find(|broken| broken.cause == rounds::cause(Damage::Fails, &aim.operation));
    if let Some((broken, failure)) = failed.zip(aim.failure.as_ref()) {
        (broken.cause, broken.headline) = (rounds::cause(Damage::Fails, &aim.roles[0]), failure.clone());
        broken.is_transient = true;
    }
    let has_given_up = watching.rounds.all.iter().any(|round| round.aim == question.id && round.has_given_up);
    let (outcome, causes) = match &round.obstacle {
        Some(why) if round.requests == 0 => (Outcome::NotTested, vec![short(why)]),
        Some(why) => {
            broken.push(stuck(why));
            (Outcome::Failed, Vec::new())
        }
        None if !broken.is_empty() => (Outcome::Failed, Vec::new()),
        None if aim.has_fault && !round.is_struck => (Outcome::NoEffect, Vec::new()),
        None if !aim.has_fault && round.requests > 0 && round.judged == 0 => (
            Outcome::NotTested,
            vec!["no request was accepted and had an effect that can be seen".to_owned()],
        ),
        None if has_given_up => (
            Outcome::Survived,
            vec!["the request is acknowledged, and then stored as failed and taken back".to_owned()],
        ),
        None => (Outcome::Survived, Vec::new()),
    };
    // In a race, programs complain of the delays that make requests overlap.
    broken.iter_mut().take(1).filter(|broken| !matches!(broken.damage, Some((Damage::Race, _)))).for_each(
        |broken| {
            broken.evidence.extend(
                round
                    .to_ns
                    .and_then(|to_ns| watching.logs.first_new_line(aim.roles.first(), round.from_ns, to_ns)),
            )
        },
    );
    let causes = causes.into_iter().chain(
        broken.iter().flat_map(|broken| [vec![broken.headline.clone()], broken.evidence.clone()].concat()),
    );
    Answer {
        outcome,
        causes: causes.collect(),
        effects: (round.obstacle.is_none() && broken.is_empty()).then_some(if has_given_up {
            0
        } else {
            round.judged
        }),
        back_ns: round.obstacle.is_none().then_some(0),
        is_back_in_time: round.obstacle.is_none(),
        requests: round.requests,
        broken,
        ..unasked
    }
}

fn stuck(why: &str) -> Broken {
    Broken {
        law: invariants::effects::LAW.name.to_owned(),
        cause: "effects:unreadable".to_owned(),
        headline: "Reads keep failing after a fault that hit one request".to_owned(),
        evidence: vec![short(why)],
        ..Broken::default()
    }
}
