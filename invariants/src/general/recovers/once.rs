//! Programs with `once`. One that ends well is a test that has passed, unless it prepares the start of others, as a migration
//! does.

use sim::history::{Event, Fact, NodeIndex};
use sim::plan::Plan;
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
        let setting = |role: &str, key: &str| plan.settings.get(&format!("{role}.{key}")).map(String::as_str);
        let afters = plan.settings.iter().filter(|(name, _)| name.ends_with(".after"));
        let awaited: Vec<&str> = afters.flat_map(|(_, roles)| roles.split_whitespace()).collect();
        let nodes = (0..).zip(&plan.nodes).filter(|(_, node)| setting(&node.role, "once") == Some("true"));
        let program = |role: &str| Program {
            is_test: !awaited.contains(&role),
            is_running: false,
            ended_well_ns: None,
        };
        Self(nodes.map(|(index, node)| (NodeIndex(index), program(&node.role))).collect())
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
