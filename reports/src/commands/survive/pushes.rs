//! Rehearses the changes that a system's own keys describe, `next` and `bad-env`, for its survey.

use super::change::{outline, stages};
use super::{Described, Opened, SurviveArgs, chosen, say};
use crate::program::Program;
use crate::survive::forms;
use anyhow::Result;
use import::change::{Description, compare};
use judge::change::Change;
use sim::description::Workload;
use sim::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};
use survive::answer::Answer;
use survive::change::{Rehearsal, Sources, Subject, subject};
use survive::question::Question;
use survive::system::System;

/// Each with the plan of both versions.
#[derive(Default)]
pub(super) struct Rehearsed(BTreeMap<Subject, (Rehearsal, Plan, Change)>);

impl Opened<'_> {
    /// Under a time limit, the team's bad configurations come before all experiments. Returns whether any was rehearsed.
    pub(super) fn rehearse_pushes(&mut self, program: &Program, arguments: &SurviveArgs) -> Result<bool> {
        let (plan, whole) = (&self.described.plan, self.system.campaign.clone());
        if whole.time_left().is_none_or(|left| left.is_zero()) {
            return Ok(false);
        }
        let asked = chosen(survive::questions::guessed(plan), Vec::new(), arguments, None);
        let mut pushes = Vec::from_iter(asked.iter().filter_map(|question| subject(plan, question)));
        pushes.retain(|own| *own != Subject::Next);
        // A shard doesn't know yet which questions it gets. Each call repeats the upgrade, so it must leave time for others.
        self.system.campaign = whole.share(3);
        for own in pushes.iter().filter(|_| arguments.campaign.shard.is_none()) {
            self.rehearsed.add(program, arguments, &self.system, &self.described, own.clone())?;
            if self.system.is_late() {
                // It is tried again at the end, unless it has found something.
                self.rehearsed.0.retain(|other, (rehearsal, ..)| other != own || rehearsal.has_findings());
                break;
            }
        }
        self.system.campaign = whole;
        Ok(!self.rehearsed.0.is_empty())
    }
}

impl Rehearsed {
    fn add(
        &mut self,
        program: &Program,
        arguments: &SurviveArgs,
        system: &System<'_>,
        described: &Described,
        own: Subject,
    ) -> Result<()> {
        if self.0.contains_key(&own) {
            return Ok(());
        }
        let plan = &described.plan;
        let old = || Description::new(plan.clone(), described.declared.clone());
        let (new, only) = match &own {
            Subject::Next => (old().next(), Vec::new()),
            Subject::BadEnv(role) => (old().misconfigured(role), vec![catalogue::Kind::Upgraded.id(&[])]),
        };
        let mut comparison = compare(old(), &new, std::slice::from_ref(&program.common.store));
        let mut rehearsal = Rehearsal::default();
        match &mut comparison {
            Ok(_) if !Workload::of(&plan.settings).is_http => {
                rehearsal.unusable = Some("that needs clients which send HTTP".to_owned());
            }
            Ok(comparison) => {
                (comparison.change.only, comparison.change.is_thorough) = (only, arguments.all);
                outline(comparison).iter().for_each(|line| say(program, line));
                let asked = stages::ask(program, arguments, system, comparison, || None)?;
                asked
                    .journal
                    .iter()
                    .filter(|_| asked.left.is_none())
                    .for_each(survive::journal::Journal::close);
                rehearsal = asked.staged.rehearsal();
                rehearsal.add_gaps(&comparison.unapplied);
            }
            Err(why) => rehearsal.unusable = Some(why.to_string()),
        }
        let (both, change) =
            comparison.map_or((plan.clone(), Change::default()), |own| (own.plan, own.change));
        self.0.insert(own, (rehearsal, both, change));
        Ok(())
    }

    /// Adds the rehearsals that a survey has `asked` about to its `answers`.
    pub(super) fn amend(
        mut self,
        program: &Program,
        arguments: &SurviveArgs,
        system: &System<'_>,
        described: &Described,
        asked: &[Question],
        answers: &mut [Answer],
    ) -> Result<()> {
        let asked = Vec::from_iter(
            asked.iter().filter_map(|question| Some((question, subject(&described.plan, question)?))),
        );
        for (question, own) in &asked {
            for answer in
                answers.iter_mut().filter(|answer| answer.id == question.id && !answer.has_stand_ins)
            {
                self.add(program, arguments, system, described, own.clone())?;
                let (rehearsal, plan, change) = &self.0[own];
                rehearsal.amend(answer, question.kind, change, &Sources { plan, added: &[], checkout: None });
            }
        }
        let ids = BTreeSet::from_iter(asked.iter().map(|(question, _)| &question.id));
        for answer in answers.iter().filter(|answer| program.json() && ids.contains(&answer.id)) {
            println!("{}", forms::line(answer));
        }
        Ok(())
    }
}
