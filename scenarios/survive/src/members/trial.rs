//! The runs of one itinerary of steps: those of the new version, and the controls that show what the old one does anyway.

use super::course::{Course, Harm, Kind, Observed, Recorder};
use super::habits::Habits;
use super::{Rehearsal, Stopped, certificates};
use crate::system::{System, unshared};
use crate::worse::Parts;
use crate::{SECOND_NS, setting};
use anyhow::{Result, bail, ensure};
use import::change::Members;
use programs::certificates::Succession;
use scenarios::planner::rolling::{self, Step};
use scenarios::runner::{self, Options, RunReport};
use sim::plan::{NodePlan, Plan};
use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

/// The most time that a step may take, with the operator's wait for health. A run ends with its last step.
const STEP_NS: u64 = 100 * SECOND_NS;
/// The most seeds for one version, where chance decides how much harm it shows.
const SEEDS: u64 = 3;
/// A route with fewer messages may be too slow to be learned again.
const MESSAGES_LEAST: u64 = 4;

/// What the runs of a rehearsal share.
#[derive(Clone, Copy)]
pub(super) struct Trial<'a> {
    pub(super) rehearsal: &'a Rehearsal,
    pub(super) system: &'a System<'a>,
    /// May complete the plan of a run that is to be stored.
    pub(super) keep: &'a dyn Fn(&mut Plan),
    /// Says what comes next.
    pub(super) tell: &'a dyn Fn(&str),
    /// Those of the new version, once a harm has called for them.
    pub(super) habits: &'a OnceCell<Habits>,
    /// Whether new containers get only the volumes of the old ones, as from Compose.
    pub(super) replaces: bool,
}

/// The course of the new version, after it was compared with those of the old one.
pub(super) struct Tried {
    pub(super) course: Course,
    pub(super) controls: Vec<Course>,
}

impl Trial<'_> {
    pub(super) fn members(&self) -> &Members {
        &self.rehearsal.members
    }

    /// Runs `plan`. The error says which limit has cut it short.
    pub(super) fn observe(
        &self,
        mut plan: Plan,
        is_stored: bool,
    ) -> Result<(Observed, RunReport, Option<anyhow::Error>)> {
        let system = self.system;
        if is_stored {
            (self.keep)(&mut plan);
        }
        let observed = Arc::new(Mutex::new(Observed::new(&plan)));
        let (report, cut) = system.watched(&Arc::default(), |limits| {
            let observers: Vec<Box<dyn sim::history::Observer>> = vec![Box::new(Recorder(observed.clone()))];
            let store = is_stored.then_some(&system.store);
            runner::run(&plan, system.stack, Options { store, observers, limits, ..Options::default() })
        })?;
        let report = report?;
        if cut.is_none() && report.cut_off.is_some() {
            bail!(Stopped);
        }
        Ok((unshared(observed), report, cut.map(|cut| anyhow::anyhow!(cut))))
    }

    /// Takes `steps` towards `new`, with the seed that comes `later` than the plan's.
    fn run(&self, new: &Plan, steps: &[Step], later: u64, is_stored: bool) -> Result<Course> {
        let mut plan = self.rehearsal.declared(new, self.replaces, self.system.stack.as_ref());
        plan.seed = plan.seed.wrapping_add(later);
        plan.duration_ns = plan.disk.warm_ns + STEP_NS * (2 + steps.len() as u64);
        plan.faults = rolling::faults(&plan, steps, [plan.disk.warm_ns, plan.duration_ns]);
        let (observed, report, cut) = self.observe(plan, is_stored)?;
        let (effects, unchecked) = (observed.traffic.effects.clone(), self.unchecked(&observed, steps));
        let mut course = observed.course(steps, &report);
        course.unseen.extend(unchecked);
        if !effects.is_empty() && Habits::may_explain(&course) {
            self.habits()?.explain(&mut course, &effects);
        }
        if let Some(cut) = cut {
            // What the earlier stages of the rollout have shown still holds. A rollback counts only as a whole.
            let last = course.stages.last().map_or(0, |stage| stage.index);
            course.stages.retain(|stage| stage.index < last && !stage.is_back());
            course.unseen = vec![cut.to_string()];
            course.routes.clear();
            ensure!(course.first_harm().is_some(), cut);
        }
        Ok(course)
    }

    fn habits(&self) -> Result<&Habits> {
        if let Some(habits) = self.habits.get() {
            return Ok(habits);
        }
        (self.tell)("watching the new version without faults …");
        let mut plan = self.members().plans[1].clone();
        plan.duration_ns = plan.disk.warm_ns + 2 * STEP_NS;
        plan.settings.insert(invariants::messages::POISON.to_owned(), false.to_string());
        let (observed, report, cut) = self.observe(plan, false)?;
        let has_failed = cut.is_some() || !report.broken().is_empty();
        Ok(self.habits.get_or_init(|| Habits::of(observed.traffic, has_failed)))
    }

    /// Why a changed health check hasn't run in `steps`.
    fn unchecked(&self, observed: &Observed, steps: &[Step]) -> Option<String> {
        let plans @ [old, _] = &self.members().plans;
        observed.skipped_checks.iter().find_map(|(index, node)| {
            let NodePlan { name, role, .. } = old.nodes.get(node.0 as usize)?;
            let [before, now] = plans.each_ref().map(|plan| setting(plan, &format!("{role}.health")));
            (before != now && steps[*index] == Step::Forward(name.clone()))
                .then(|| format!("the host lacks a program of the new health check of {role}: add `--pull`"))
        })
    }

    /// The same as [`Self::run`], with what clients make of the new certificates.
    fn verified(&self, new: &Plan, steps: &[Step], is_stored: bool) -> Result<Course> {
        let mut course = self.run(new, steps, 0, is_stored)?;
        for (index, step) in steps.iter().enumerate() {
            let node =
                self.members().plans[0].nodes.iter().find(|it| *step == Step::Forward(it.name.clone()));
            if let Some((Succession::Refused(why), _)) =
                node.map(|node| certificates::succession(self.members(), new, node))
            {
                let what = "Clients that verify the server refuse it".to_owned();
                course.add(index, Harm::new(Kind::Certificate, what, [why]));
            }
        }
        Ok(course)
    }

    /// Takes `steps` with the change, and without it if they show harm. The old version always keeps its disks, so that a
    /// loss by the replacement of a container counts.
    fn compared(&self, steps: &[Step]) -> Result<Tried> {
        let [old, new] = &self.members().plans;
        let (mut course, mut controls) = (self.verified(new, steps, true)?, Vec::new());
        for later in 0..SEEDS {
            let is_open =
                course.obstacle.is_none() && controls.last().is_none_or(|old| course.may_be_chance(old));
            let Some(count) = course.steps_to_compare().filter(|_| is_open) else { break };
            (self.tell)("taking the same steps without the change …");
            let control = Self { replaces: false, ..*self }.run(old, &steps[..count], later, false)?;
            course.compare(&control);
            controls.push(control);
        }
        Ok(Tried { course, controls })
    }

    /// Rolls the change out and back.
    pub(super) fn out_and_back(&self) -> Result<Tried> {
        let steps = &self.rehearsal.steps;
        let Tried { mut course, controls } = self.compared(steps)?;
        if course.hides_rollout() {
            (self.tell)("rolling out without the rollback …");
            let forward = steps.iter().take_while(|step| !matches!(step, Step::Back(_))).count();
            course.end_rollout(&self.run(&self.members().plans[1], &steps[..forward], 0, false)?, &controls);
        }
        if course.obstacle.is_none() && !course.fails_forward() {
            self.learn_again(&mut course)?;
        }
        Ok(Tried { course, controls })
    }

    /// Rolls the change out, and ends with the step `loss` of power. Harm counts only if a second seed shows it too.
    pub(super) fn power_loss(&self, loss: &Step) -> Result<Tried> {
        let forward = self.rehearsal.steps.iter().filter(|step| matches!(step, Step::Forward(_)));
        let steps = Vec::from_iter(forward.chain([loss]).cloned());
        let Tried { mut course, controls } = self.compared(&steps)?;
        let Some((stage, harm)) = course.first_harm() else { return Ok(Tried { course, controls }) };
        let (index, doubt) = (stage.index, format!("only one of {SEEDS} seeds shows this: {}", harm.what));
        for later in 1..SEEDS {
            (self.tell)("repeating that with another seed …");
            if self.run(&self.members().plans[1], &steps, later, false)?.shows(harm, &controls) {
                return Ok(Tried { course, controls });
            }
        }
        let doubtful =
            course.stages.iter_mut().filter(|stage| stage.index >= index && !stage.harms.is_empty());
        doubtful.for_each(|stage| stage.doubt = Some(doubt.clone()));
        Ok(Tried { course, controls })
    }

    /// For each route that `course` has lost sight of, starts the versions of that stage afresh, and looks for its effects.
    fn learn_again(&self, course: &mut Course) -> Result<()> {
        let lost =
            course.routes.iter().filter(|(_, route)| route.is_suspect() && route.untallied >= MESSAGES_LEAST);
        let stages =
            lost.flat_map(|(topic, route)| route.lost_in.iter().map(move |index| (*index, topic.clone())));
        let mut stages = BTreeSet::from_iter(stages);
        stages.retain(|(index, _)| matches!(course.steps[*index], Step::Forward(_)));
        for (index, topic) in stages {
            (self.tell)("looking for the effects of the new messages …");
            let (observed, ..) = self.observe(self.state(&course.steps[..=index]), false)?;
            if let Some(why) = observed.traffic.without_effect(&topic) {
                let what = format!("Messages of {topic} lose their effect");
                let evidence = [format!("with these versions, and without any fault: {why}")];
                course.add(index, Harm::new(Kind::Effects(topic), what, evidence));
                break;
            }
        }
        Ok(())
    }

    /// The system whose roles are new from the start, if `steps` replace any of their nodes.
    fn state(&self, steps: &[Step]) -> Plan {
        let [old, new] = &self.members().plans;
        let replaced = old.nodes.iter().filter(|node| steps.contains(&Step::Forward(node.name.clone())));
        let roles = BTreeSet::from_iter(replaced.map(|node| node.role.as_str()));
        let is_new = |name: &str| name.rsplit_once('.').is_some_and(|(role, _)| roles.contains(role));
        let mut plan = old.clone();
        plan.settings.retain(|name, _| !is_new(name));
        plan.settings.extend(new.settings.clone().into_iter().filter(|(name, _)| is_new(name)));
        plan.duration_ns = plan.disk.warm_ns + 2 * STEP_NS;
        plan
    }

    /// The part of the change without which the first harm of `tried` ends, or else the suspects.
    pub(super) fn blame(&self, Tried { course, controls }: &Tried) -> Result<Vec<String>> {
        let Some((stage, harm)) = course.first_harm() else { return Ok(Vec::new()) };
        self.suspects(|plan| {
            (self.tell)("taking a part of the change back …");
            // Half of a change may be no valid system.
            let Ok(mut own) = self.verified(&plan, &course.steps[..=stage.index], false) else {
                return Ok(false);
            };
            Ok(match &harm.kind {
                Kind::Effects(topic) => own.routes.remove(topic).is_some_and(|route| route.untallied == 0),
                _ => own.is_free_of(harm, controls),
            })
        })
    }

    /// The part of the change without which the new version `cures` a harm, or else all that may cause it.
    pub(super) fn suspects(&self, cures: impl Fn(Plan) -> Result<bool>) -> Result<Vec<String>> {
        let Members { plans, roles, files, is_single, .. } = self.members();
        let (plans, scratch) = (plans.each_ref(), tempfile::tempdir()?);
        let parts = Parts::between(plans, roles, files, *is_single);
        let releases = self.rehearsal.releases.iter().map(|words| format!("the release: {words}"));
        let (releases, suspects) = (Vec::from_iter(releases), parts.words(plans));
        if !releases.is_empty() && (suspects.is_empty() || *is_single && suspects.len() == 1) {
            return Ok(releases);
        }
        if let Some(only) = parts.only(plans).filter(|_| releases.is_empty()) {
            return Ok(vec![only]);
        }
        Ok(match parts.blame(plans, scratch.path(), cures)? {
            Some((words, _)) => vec![words],
            None => releases
                .into_iter()
                .chain(suspects)
                .map(|words| format!("{words}; not shown to be the cause"))
                .collect(),
        })
    }
}
