//! The plans of single runs.

use super::{Cause, Strata};
use crate::file::{Event, Place};
use crate::{harm, replicas, restarts};
use scenarios::ScenarioError;
use scenarios::planner;
use scenarios::scenario::{FaultSpec, Harm, Injection, Scenario, When};
use scenarios::value::Between;
use sim::fault::Fault;
use sim::plan::Plan;
use sim::rng::Stream;

impl Strata<'_> {
    /// A run in which `nodes` lose power and nothing else happens.
    pub fn without_power(
        &self,
        topology: &Scenario,
        nodes: &[String],
        seed: u64,
    ) -> Result<Plan, ScenarioError> {
        let run = &self.review.run;
        let mut plan = planner::plan(&self.world(topology), self.stack, None, seed, &[])?;
        let inject = sim::fault::Inject::PowerLoss(sim::fault::On { nodes: nodes.to_vec() });
        let (start_ns, end_ns) = (run.at_ns, run.at_ns + run.fault_ns);
        plan.faults = vec![Fault {
            name: inject.word().to_owned(),
            start_ns,
            end_ns,
            after: None,
            shared: None,
            inject,
        }];
        Ok(plan)
    }

    /// A run in which `event` hits only `node`, while the nodes `gone` have no power.
    pub(crate) fn critical(
        &self,
        event: &Event,
        place: &Place,
        node: &String,
        gone: &[String],
        seed: u64,
    ) -> Result<Plan, ScenarioError> {
        let topology = &self.review.topology;
        let mut plan = self.alone(topology, event, place, node, seed)?;
        if !gone.is_empty() {
            plan.faults.extend(self.without_power(topology, gone, seed)?.faults);
        }
        Ok(plan)
    }

    /// The scenario of a run, without faults.
    fn world(&self, topology: &Scenario) -> Scenario {
        let run = &self.review.run;
        Scenario {
            name: format!("review/{}", self.review.name),
            why: self.review.why.clone(),
            duration_ns: run.duration_ns(),
            drain_ns: run.drain_ns,
            ..topology.clone()
        }
    }

    /// A run of `event` at one of its locations.
    pub(super) fn plan(
        &self,
        topology: &Scenario,
        event: &Event,
        place: &Place,
        seed: u64,
    ) -> Result<Plan, ScenarioError> {
        self.plan_and_share(topology, event, place, seed).map(|(plan, _)| plan)
    }

    /// Mean duration of `event` in hours, without the time between the crashes of a loop.
    pub(super) fn hours(
        &self,
        topology: &Scenario,
        event: &Event,
        place: &Place,
    ) -> Result<f64, ScenarioError> {
        let (_, share) = self.plan_and_share(topology, event, place, self.review.base)?;
        Ok(event.lasting.hours_mean() * share)
    }

    /// A run of `event`, and the share of its duration that counts.
    fn plan_and_share(
        &self,
        topology: &Scenario,
        event: &Event,
        place: &Place,
        seed: u64,
    ) -> Result<(Plan, f64), ScenarioError> {
        let mut plan = self.with_fault(topology, &event.name, &place.injection, seed)?;
        let share = restarts::share_down(&mut plan, event.lasting.hours_mean());
        plan.faults.iter_mut().filter(|fault| harm::hit(&fault.inject).len() == 1).for_each(forget_cause);
        Ok((plan, share))
    }

    /// A run in which `injection` happens and nothing else.
    pub(crate) fn with_fault(
        &self,
        topology: &Scenario,
        name: &str,
        injection: &Injection,
        seed: u64,
    ) -> Result<Plan, ScenarioError> {
        let run = &self.review.run;
        let mut scenario = self.world(topology);
        scenario.faults = vec![FaultSpec {
            name: name.to_owned(),
            why: None,
            when: When::At(Between::exactly(run.at_ns)),
            length_ns: Between::exactly(run.fault_ns),
            chance: 1.0,
            times: Between::exactly(1),
            harm: Harm::One(injection.clone()),
        }];
        planner::plan(&scenario, self.stack, None, seed, &[])
    }

    /// A run of `event` on only one of the nodes that it hits at `place`.
    pub(super) fn alone(
        &self,
        topology: &Scenario,
        event: &Event,
        place: &Place,
        node: &String,
        seed: u64,
    ) -> Result<Plan, ScenarioError> {
        let mut plan = self.plan(topology, event, place, seed)?;
        for fault in &mut plan.faults {
            fault.inject = harm::only(&fault.inject, std::slice::from_ref(node));
            forget_cause(fault);
        }
        Ok(plan)
    }

    /// A run in which `down` nodes of `role` fail shortly after one another, each of its own cause. All recover together.
    pub(super) fn coincidence(
        &self,
        topology: &Scenario,
        role: &str,
        causes: &[Cause<'_>],
        down: u32,
        seed: u64,
    ) -> Result<Plan, ScenarioError> {
        let run = &self.review.run;
        let stream = |what: &str| Stream::named(seed, &format!("review/{role}/{down}/{what}"));
        let mut plan = planner::plan(&self.world(topology), self.stack, None, seed, &[])?;
        let mut names: Vec<String> = plan
            .nodes
            .iter()
            .filter(|node| replicas::has(topology, role, &node.role))
            .map(|node| node.name.clone())
            .collect();
        stream("which").shuffle(&mut names);
        let mut rng = stream("cause");
        for (place, node) in (0..u64::from(down)).zip(&names) {
            let cause = pick(causes, rng.unit());
            let drawn = self.plan(topology, cause.event, &cause.place, seed)?;
            let Some(fault) = drawn.faults.first() else { continue };
            plan.faults.push(Fault {
                name: format!("coincidence-{}", place + 1),
                start_ns: run.at_ns + run.fault_ns / 4 * place / u64::from(down),
                end_ns: run.at_ns + run.fault_ns,
                after: None,
                shared: None,
                inject: harm::only(&fault.inject, std::slice::from_ref(node)),
            });
        }
        Ok(plan)
    }
}

/// Names a fault by its kind, so that events with the same effect share their runs.
pub(crate) fn forget_cause(fault: &mut Fault) {
    fault.shared = None;
    fault.inject.word().clone_into(&mut fault.name);
}

/// Draws a cause, weighted by the downtime that it brings.
fn pick<'a>(causes: &'a [Cause<'a>], unit: f64) -> &'a Cause<'a> {
    let whole: f64 = causes.iter().map(|cause| cause.per_year * cause.hours).sum();
    let mut left = unit * whole;
    for cause in causes {
        left -= cause.per_year * cause.hours;
        if left < 0.0 {
            return cause;
        }
    }
    causes.last().expect("nothing coincides without causes")
}
