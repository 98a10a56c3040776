//! Rehearses the change of a cluster, or of another system whose load isn't HTTP.
//!
//! One run replaces the changed nodes one by one, takes a member away in the middle and afterwards, and rolls back. A second one
//! ends the rollout with a shared power loss. If a stage shows harm, the old version takes the same steps without a change, and
//! only what it doesn't show, or shows much less of, counts.
//!
//! The new version then starts on empty disks, under the faults of its first seeds. Its map shows whether the load checks each
//! changed program at all.
//!
//! A cluster is healthy when each server answers on its port, passes its health check, and has caught up by its product's own
//! account. The next step follows 5 s later.
//!
//! Before and after the rollout, the clients also send values of many sizes.
//!
//! If the messages of a flow lack the ID by which hogwash found their effects, it starts the versions of that stage afresh.
//! The rollout fails if the messages have no effect there either.

mod afresh;
mod amounts;
mod books;
mod certificates;
mod course;
mod habits;
mod routes;
mod trial;
mod verdict;

pub use afresh::{Mapping, seeds};
pub use books::ACCEPT;
pub use verdict::Verdict;

use crate::setting;
use crate::system::System;
use anyhow::Result;
use course::Afresh;
use import::change::Members;
use programs::known_products::Product;
use scenarios::planner::rolling::{self, Step};
use sim::description::{self, Work};
use sim::fault::LEADER_OF;
use sim::plan::Plan;
use sim::stack::{Stack, listed_roles};
use std::cell::OnceCell;
use std::collections::BTreeSet;
use trial::{Trial, Tried};

/// The cause of harm that ends if each new container gets the whole disk of the old one.
const DISCARDED: &str =
    "any that replaces the container: its data lies outside its volumes, and Compose discards that";
/// The requests a second for a file that names no rate. Requests cost more CPU time than faults.
const RATE_PER_S: f64 = 6.0;
/// With fewer, the last seconds of a stage couldn't tell up from down.
const RATE_LEAST_PER_S: f64 = 4.0;

/// A change, ready to be rehearsed.
pub struct Rehearsal {
    /// What differs.
    pub members: Members,
    /// The releases that differ, in words.
    releases: Vec<String>,
    steps: Vec<Step>,
    /// The step that ends the second run, unless only jobs change.
    power_loss: Option<Step>,
    /// The plans of the old and the new version for their [`seeds`], with their faults.
    seeded: [Vec<Plan>; 2],
}

/// `plan` without its faults. If its rate `is_guessed`, it gets a low one.
pub fn prepared(mut plan: Plan, is_guessed: bool) -> Plan {
    plan.faults.clear();
    plan.expect.clear();
    plan.workload.steps.clear();
    // Both versions start differently, so no run could share its boot.
    plan.settings.retain(|name, _| ![sim::boot::BOOT, sim::boot::LATE].contains(&name.as_str()));
    lightened(plan, is_guessed)
}

/// `plan` with the load of a rollout.
pub fn lightened(mut plan: Plan, is_guessed: bool) -> Plan {
    if is_guessed {
        plan.workload.rate_per_s = plan.workload.rate_per_s.min(RATE_PER_S);
    }
    plan.workload.rate_per_s = plan.workload.rate_per_s.max(RATE_LEAST_PER_S);
    // Threads that poll would take much of the CPU time.
    plan.settings.entry("workload.timer-slack".to_owned()).or_insert_with(|| "1ms".to_owned());
    crate::certificates::make_valid(&mut plan);
    plan
}

impl Rehearsal {
    /// The rehearsal of `members`, whose versions have these plans for their [`seeds`].
    pub fn new(mut members: Members, seeded: [Vec<Plan>; 2], stack: &dyn Stack) -> Self {
        let [old, new] = members.plans.each_ref().map(|plan| programs::software(plan, stack));
        let mut releases = Vec::new();
        for (before, now) in
            new.iter().filter_map(|now| Some((old.iter().find(|it| it.role == now.role)?, now)))
        {
            let [from, to] = [before, now].map(|it| it.version.as_deref().unwrap_or("of an unknown version"));
            if from != to {
                releases.push(format!("{} {to} in place of {from}", now.product));
            } else if before.image != now.image && before.is_from_host && now.is_from_host {
                let (role, product, image) = (&now.role, now.product, &now.image);
                members.unapplied.push(format!(
                    "{role}: the image {image}, since the host's {product} {to} runs for both"
                ));
            }
        }
        releases.dedup();
        // A new certificate is valid only from its own date on.
        let [old, new] = &mut members.plans;
        for node in &mut old.nodes {
            let later = new.nodes.iter().filter(|own| own.name == node.name).map(|own| own.clock_offset_ns);
            node.clock_offset_ns = later.fold(node.clock_offset_ns, i64::max);
        }
        // The runs begin with the old version, and the new one says what the team accepts.
        for key in [invariants::accepted::SETTING, invariants::messages::ACCEPT] {
            old.settings.remove(key);
            old.settings.extend(new.settings.get(key).map(|lines| (key.to_owned(), lines.clone())));
        }
        let mut rehearsal = Self { members, releases, steps: Vec::new(), power_loss: None, seeded };
        let plan = rehearsal.declared(&rehearsal.members.plans[1], false, stack);
        (rehearsal.steps, rehearsal.power_loss) = (steps(&plan), power_loss(&plan));
        rehearsal
    }

    /// The old version, whose changed roles can become those of `new`. Unless it `replaces` their containers, they keep their disks.
    fn declared(&self, new: &Plan, replaces: bool, stack: &dyn Stack) -> Plan {
        let (mut plan, mut settings) = (self.members.plans[0].clone(), new.settings.clone());
        settings.extend(self.members.replacements.clone().into_iter().filter(|_| replaces));
        rolling::declare(&mut plan.settings, &settings, &self.members.roles, stack);
        plan
    }

    /// What differs, and the steps.
    pub fn outline(&self) -> Vec<String> {
        let changed =
            self.releases.iter().chain(&self.members.differences).map(|line| format!("changed: {line}"));
        let unapplied = self.members.unapplied.iter().map(|line| format!("not applied: {line}"));
        let unnoticed = self.members.unnoticed.iter().map(|one| format!("not judged: {}", one.why));
        let steps = (1..)
            .zip(&self.steps)
            .map(|(number, step): (u32, _)| format!("step {number}: {}", verdict::order(step)));
        let power =
            self.power_loss.iter().map(|step| format!("after a second rollout: {}", verdict::order(step)));
        let afresh =
            (!self.steps.is_empty()).then(|| "then: start the new version afresh, under faults".to_owned());
        let lines = changed.chain(unapplied).chain(unnoticed).chain(steps).chain(power).chain(afresh);
        lines.map(|line| sim::text::harmless(&line)).collect()
    }

    /// Makes the runs, and `tell`s what comes next. `keep` may complete the plan of a stored run. The old version is called `from`.
    ///
    /// # Errors
    /// [`Stopped`], the limit that a run reaches, or why a program can't run.
    pub fn rehearse(
        &self,
        system: &System<'_>,
        from: &str,
        keep: &dyn Fn(&mut Plan),
        map: Mapping<'_>,
        tell: &dyn Fn(&str),
    ) -> Result<Verdict> {
        if self.members.roles.is_empty() {
            return Ok(Verdict::unchanged(&self.members, from));
        }
        let habits = &OnceCell::new();
        let mut trial = Trial { rehearsal: self, system, keep, tell, habits, replaces: true };
        tell("rolling the change out and back …");
        let mut tried = trial.out_and_back()?;
        if tried.course.obstacle.is_some() {
            return Ok(Verdict::of(&tried.course, &self.members));
        }
        let (mut warning, mut causes) = (None, None);
        if let Some((stage, harm)) = tried.course.first_harm().filter(|(_, harm)| self.may_be_of_disks(harm))
        {
            tell("rolling out with the old containers' disks …");
            let with_disks = Trial { replaces: false, ..trial };
            let other = with_disks.out_and_back()?;
            match other.course.first_harm() {
                Some((own, same)) if (own.index, &same.kind) == (stage.index, &harm.kind) => {}
                // A volume would only uncover the next harm.
                Some(_) if other.course.fails_forward() => {
                    warning = Some(format!("{}. Which change? {DISCARDED}", verdict::headline(stage, harm)));
                    (trial, tried) = (with_disks, other);
                }
                _ => causes = Some(vec![DISCARDED.to_owned()]),
            }
        }
        let mut power = None;
        if let Some(loss) = self.power_loss.as_ref().filter(|_| !tried.course.fails_forward()) {
            tell("rolling the change out, and cutting the power …");
            power = Some(trial.power_loss(loss)?);
        }
        let worst = power.as_ref().filter(|power| power.course.fails_forward());
        let causes = causes.filter(|_| worst.is_none());
        let worst = worst.unwrap_or(&tried);
        let afresh = if worst.course.fails_forward() { Afresh::default() } else { trial.afresh(map)? };
        let (harm, run, causes) = match &afresh.harm {
            Some(harm) => (Some(harm.clone()), afresh.run.clone(), trial.suspects(|_| Ok(false))?),
            None => (
                worst.course.first_harm().map(|(_, harm)| harm.clone()),
                worst.course.run.clone(),
                causes.unwrap_or_else(|| trial.blame(worst).unwrap_or_default()),
            ),
        };
        let Tried { mut course, .. } = tried;
        (course.run, course.afresh) = (run, afresh);
        power.into_iter().for_each(|power| course.insert(power.course));
        let mut verdict = Verdict::of(&course, &self.members);
        harm.iter().for_each(|harm| verdict.blame(harm, &causes));
        verdict.warn(warning);
        Ok(verdict)
    }

    /// Whether `harm` may be due to files that the new containers lack.
    fn may_be_of_disks(&self, harm: &course::Harm) -> bool {
        harm.kind.needs_control() && !self.members.replacements.is_empty()
    }
}

/// The user or the time limit has ended a run.
#[derive(Debug)]
#[non_exhaustive]
pub struct Stopped;

impl std::fmt::Display for Stopped {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("the rehearsal was stopped before its end")
    }
}

/// The steps for `plan`, which has both versions.
fn steps(plan: &Plan) -> Vec<Step> {
    let (nodes, system) = (rolling::nodes(plan), description::System::of(plan));
    let mut steps = Vec::from_iter(nodes.iter().cloned().map(Step::Forward));
    let has_changed = |set: &&description::Replicas| set.nodes.iter().any(|node| nodes.contains(node));
    let spare = system.replicas.iter().filter(has_changed).filter(|set| set.may_fail.value > 0);
    let target = listed_roles(setting(plan, "workload.target")).next().and_then(|one| one.split(':').next());
    let is_used = |set: &description::Replicas| {
        target.is_none_or(|role| role.is_empty() || set.roles.iter().any(|own| own == role))
    };
    if let Some(set) = spare.min_by_key(|set| !is_used(set)) {
        let own = Vec::from_iter((0..nodes.len()).filter(|at| set.nodes.contains(&nodes[*at])));
        // Without the last old member, the first new one is needed for a quorum of three.
        let old = set.nodes.iter().rfind(|node| **node != nodes[own[0]]);
        let mixed = old.filter(|_| own.len() > 1).map(|node| Step::Stop(node.clone()));
        mixed.into_iter().for_each(|step| steps.insert(own[0] + 1, step));
        let has_leader = system.workload.work != Work::Flows
            && is_used(set)
            && Product::clustered().any(|it| it.shows_leader && system.workload.product() == Some(it.row));
        let leader = || format!("{LEADER_OF}{}", set.roles.join(", "));
        steps.push(Step::Crash(if has_leader { leader() } else { nodes[own[0]].clone() }));
    }
    // A job isn't undone by running it again.
    let lasts = |name: &String| plan.nodes.iter().any(|node| node.name == *name && !system.ends(&node.role));
    let mut back = Vec::from_iter(nodes.into_iter().filter(lasts));
    // Otherwise only the rollback would show what the new version loses when it stops.
    let is_only_copy = |name: &&String| {
        system.roles.iter().any(|role| role.holds_data.value && role.nodes.contains(name))
            && system.replicas.iter().any(|set| set.may_fail.value == 0 && set.nodes.contains(name))
    };
    steps.extend(back.iter().filter(is_only_copy).cloned().map(Step::Restart));
    // In the same order, a pipeline's producers and consumers meet in the other mix of versions.
    if system.workload.work != Work::Flows {
        back.reverse();
    }
    steps.extend(back.into_iter().map(Step::Back));
    steps
}

/// The loss of power of all that `plan` changes, with their replicas, which could otherwise restore what those lose.
fn power_loss(plan: &Plan) -> Option<Step> {
    let (changed, system) = (rolling::nodes(plan), description::System::of(plan));
    let sets = system.replicas.iter().filter(|set| set.nodes.iter().any(|node| changed.contains(node)));
    let hit = BTreeSet::from_iter(sets.flat_map(|set| &set.nodes).chain(&changed));
    let nodes = plan.nodes.iter().filter(|node| hit.contains(&node.name) && !system.ends(&node.role));
    let nodes = Vec::from_iter(nodes.map(|node| node.name.clone()));
    (!nodes.is_empty()).then_some(Step::PowerLoss(nodes))
}
