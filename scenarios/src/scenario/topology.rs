//! Nodes, workload and settings without faults, for reviews, which bring their own events.

use super::{
    DRAIN_NS, Injection, Scenario, Variant, World, faults, nodes, overlay, programs, settings, workload,
};
use crate::diagnostics::{Diagnostic, one_of};
use crate::error::ScenarioError;
use crate::section::Section;
use crate::value;
use sim::plan::NodePlan;
use sim::stack::{Stack, program_roles};
use std::collections::{BTreeMap, BTreeSet};

/// Reads a topology: either another scenario (`scenario`, `variant`), looked up with `find`, with `nodes`,
/// `workload`, `network`, `disk` and `settings` replaced where given, or all of it from these tables. That
/// scenario's faults are removed.
pub fn topology(
    section: &Section<'_>,
    stack: &dyn Stack,
    find: &dyn Fn(&str) -> Result<Scenario, ScenarioError>,
) -> Option<Scenario> {
    let base = base(section, stack, find)?;
    let mut programs = programs::roles(section, stack);
    programs.extend(program_roles(&base.scenario.settings).map(str::to_owned));
    let changes = nodes::changes(section, stack, &programs);
    let mut change = Variant {
        name: String::new(),
        why: String::new(),
        settings: settings(section, "settings", stack),
        nodes: changes.roles,
        expect: BTreeMap::new(),
    };
    change.settings.extend(changes.settings);
    let mut scenario = base.scenario;
    if !base.found {
        scenario.nodes = nodes::of_stack(stack, &change.nodes, &programs);
    }
    scenario = scenario.with(&change);
    programs::add_commands(&mut scenario.settings, &programs);
    if !base.found || section.raw("workload").is_some() {
        let (workload, clients) = workload(section, None, stack, !programs.is_empty());
        scenario.workload = workload?;
        scenario.settings.extend(clients);
    }
    programs::check(section, &scenario.settings, stack, &programs);
    if let Some(network) = section.section("network", "the network") {
        scenario.network = overlay(&network, false)?;
    }
    if let Some(disk) = section.section("disk", "the disk") {
        scenario.disk = overlay(&disk, false)?;
    }
    section.finish();
    Some(scenario)
}

struct Base {
    scenario: Scenario,
    /// Whether it comes from another scenario, which has a workload.
    found: bool,
}

fn base(
    section: &Section<'_>,
    stack: &dyn Stack,
    find: &dyn Fn(&str) -> Result<Scenario, ScenarioError>,
) -> Option<Base> {
    let name = section.get("scenario", value::text);
    let variant = section.get("variant", value::text);
    let Some(name) = name else {
        if let Some(variant) = variant {
            let problem =
                Diagnostic::new(variant.span(), "`variant` goes with `scenario`", "of which scenario?");
            section.log.push(problem);
        }
        return Some(Base { scenario: bare(stack), found: false });
    };
    let mut scenario = match find(name.get_ref()) {
        Ok(scenario) => scenario,
        Err(ScenarioError::Invalid(_)) => {
            let label = format!("it has errors: `hogwash check {}` shows them", name.get_ref());
            section.log.push(Diagnostic::new(name.span(), "the scenario cannot be used", label));
            return None;
        }
        Err(error) => {
            section.log.push(Diagnostic::new(name.span(), "the scenario cannot be used", error.to_string()));
            return None;
        }
    };
    if let Some(variant) = variant {
        let Some(found) = scenario.variant(variant.get_ref()).cloned() else {
            let title = format!("`{}` has no variant `{}`", scenario.name, variant.get_ref());
            let names = one_of(scenario.variants.iter().map(|variant| variant.name.as_str()));
            section.log.push(Diagnostic::new(variant.span(), title, format!("it has {names}")));
            return None;
        };
        scenario = scenario.with(&found);
    }
    scenario.faults.clear();
    scenario.expect.clear();
    scenario.objectives = sim::plan::Objectives::default();
    scenario.variants.clear();
    Some(Base { scenario, found: true })
}

/// The service's default nodes without a workload.
fn bare(stack: &dyn Stack) -> Scenario {
    Scenario {
        name: "topology".to_owned(),
        why: String::new(),
        incident: None,
        duration_ns: DRAIN_NS,
        drain_ns: DRAIN_NS,
        nodes: nodes::of_stack(stack, &BTreeMap::new(), &BTreeSet::new()),
        workload: sim::plan::Workload::default(),
        network: sim::plan::NetworkPlan::default(),
        disk: sim::plan::DiskPlan::default(),
        byte_scale: 1,
        settings: BTreeMap::new(),
        secrets: BTreeMap::new(),
        faults: Vec::new(),
        expect: BTreeMap::new(),
        objectives: sim::plan::Objectives::default(),
        variants: Vec::new(),
    }
}

/// The fault in `section`. Its target must exist in each of `worlds`; all but the first have the name of the
/// change that made them.
pub fn events_injection(
    section: &Section<'_>,
    worlds: &[(Option<String>, Vec<NodePlan>)],
) -> Option<Injection> {
    let worlds: Vec<World> =
        worlds.iter().map(|(variant, nodes)| World::new(nodes.clone(), variant.clone())).collect();
    faults::inject(section, &worlds)
}

impl Scenario {
    /// The scenario with the changes in `change`.
    #[must_use]
    pub fn with(&self, change: &Variant) -> Self {
        let mut changed = self.clone();
        changed.nodes = self.nodes_of(Some(change));
        changed.settings.extend(change.settings.clone());
        changed
    }

    /// Its nodes for seed 0. Names and domains are the same for every seed.
    pub fn plan_nodes(&self) -> Vec<NodePlan> {
        nodes::expand(&self.nodes, 0)
    }
}
