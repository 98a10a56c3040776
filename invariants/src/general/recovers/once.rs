//! Programs that end. A test or a client that ends well has passed, and a job has only prepared the others.

use sim::description::{Kind, System};
use sim::history::{Event, Fact, NodeIndex};
use sim::plan::{NodePlan, Plan};
use std::collections::BTreeMap;

/// The programs with `once` of a run.
#[derive(Default)]
pub(super) struct Once(BTreeMap<NodeIndex, Program>);

struct Program {
    is_test: bool,
    is_running: bool,
    ended_well_ns: Option<u64>,
}

impl Once {
    pub(super) fn of(plan: &Plan) -> Self {
        let system = System::of(plan);
        let program = |(index, node): (u32, &NodePlan)| {
            let is_test = system.role(&node.role).filter(|role| role.ends)?.kind.value != Kind::Job;
            Some((NodeIndex(index), Program { is_test, is_running: false, ended_well_ns: None }))
        };
        Self((0..).zip(&plan.nodes).filter_map(program).collect())
    }

    pub(super) fn observe(&mut self, event: &Event) {
        let Some(program) = self.0.get_mut(&event.node) else { return };
        match &event.fact {
            Fact::Boot { .. } => program.is_running = true,
            Fact::Exit { .. } => program.is_running = false,
            Fact::Complete {} => {
                (program.is_running, program.ended_well_ns) = (false, Some(event.at_ns));
            }
            _ => {}
        }
    }

    /// When the last test passed.
    pub(super) fn passed_ns(&self) -> Option<u64> {
        self.0.values().filter(|program| program.is_test).filter_map(|program| program.ended_well_ns).max()
    }

    pub(super) fn is_running(&self) -> bool {
        self.0.values().any(|program| program.is_running)
    }

    pub(super) fn running_test(&self) -> Option<NodeIndex> {
        self.0.iter().find(|(_, program)| program.is_test && program.is_running).map(|(node, _)| *node)
    }

    /// A node whose program never ended well.
    pub(super) fn unfinished(&self) -> Option<NodeIndex> {
        self.0.iter().find(|(_, program)| program.ended_well_ns.is_none()).map(|(node, _)| *node)
    }
}
