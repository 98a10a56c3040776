//! What a sweep makes of a scenario: the plan that all its runs begin with, and what is left to its dense runs.

use super::dense::{Given, SKIPPED};
use crate::error::ScenarioError;
use crate::fuzz::{Batch, Target};
use crate::planner;
use crate::scenario::Scenario;
use crate::scope::Scope;
use sim::fault::Fault;
use sim::plan::Plan;
use sim::stack::Stack;

/// The setting with the names of the scenario's faults that only the dense runs of the style `plain` have.
pub const PLAIN_FAULTS: &str = "workload.plain-faults";

pub(super) struct Setup<'a> {
    /// The scenario without those faults, and with only those.
    scenarios: [Scenario; 2],
    variant: Option<&'a str>,
    overrides: &'a [(String, String)],
    stack: &'a dyn Stack,
}

impl<'a> Setup<'a> {
    pub(super) fn of(
        Target { scenario, variant }: &'a Target,
        batch: &'a Batch,
        stack: &'a dyn Stack,
    ) -> Self {
        let (mut usual, mut plain) = (scenario.clone(), scenario.clone());
        let names = usual.settings.remove(PLAIN_FAULTS).unwrap_or_default();
        let faults = scenario.faults.iter().cloned();
        (plain.faults, usual.faults) =
            faults.partition(|fault| names.split_whitespace().any(|name| name == fault.name));
        Self { scenarios: [usual, plain], variant: variant.as_deref(), overrides: &batch.overrides, stack }
    }

    /// The plan of `seed` without its draws, what is left to draw, and whether `run` gives that plan too.
    pub(super) fn plan<'f>(
        &self,
        seed: u64,
        plain_faults: &'f (dyn Fn(u64) -> Vec<Fault> + Sync),
    ) -> Result<(Plan, Given<'f>, bool), ScenarioError> {
        let Self { scenarios: [usual, plain], variant, overrides, stack } = self;
        let (mut plan, open) = planner::plain(usual, *stack, *variant, seed, overrides, true)?;
        let is_of_seed =
            plain.faults.is_empty() && planner::plan(usual, *stack, *variant, seed, overrides)? == plan;
        // It has no effect on a run.
        plan.usual.remove(SKIPPED);
        let skipped = plan.settings.remove(SKIPPED).unwrap_or_default();
        let scope = Scope::of(overrides)?;
        let given =
            Given { open, skipped, scope, plain_faults: (!plain.faults.is_empty()).then_some(plain_faults) };
        given.check()?;
        Ok((plan, given, is_of_seed))
    }

    /// The faults of the style `plain` for `seed`.
    pub(super) fn plain_faults(&self, seed: u64) -> Vec<Fault> {
        let plain = &self.scenarios[1];
        let is_own =
            |fault: &Fault| plain.faults.iter().any(|own| fault.name.split('.').next() == Some(&own.name));
        // All else that could fail is the same as in the sweep's own plan.
        let plan = planner::plain(plain, self.stack, self.variant, seed, self.overrides, true);
        plan.into_iter().flat_map(|(plan, _)| plan.faults).filter(is_own).collect()
    }
}
