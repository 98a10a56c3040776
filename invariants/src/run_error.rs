//! Errors of a run: limits of hogwash, defects of the host and faults without a target. What follows one is no verdict.

use crate::names::Names;
use crate::tolerances::LOG_LAST_NS;
use sim::fault::Member;
use sim::history::{Down, Event, Fact, NodeIndex};
use sim::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};

/// How programs report `ENOSYS`.
const NOT_IMPLEMENTED: [&str; 2] = ["unction not implemented", "ENOSYS"];

/// Finds the first error of a run.
pub(crate) struct RunErrors {
    names: Names,
    roles: Vec<String>,
    /// By fault, the roles whose leader must be known.
    targets: Vec<Vec<String>>,
    /// Roles that have had a leader.
    led: BTreeSet<String>,
    /// By node, its last unsupported call, and when its program last complained of one.
    unsupported: BTreeMap<NodeIndex, (String, Option<u64>)>,
    /// Its time and reason.
    pub(crate) first: Option<(u64, String)>,
}

impl RunErrors {
    pub(crate) fn new(plan: &Plan) -> Self {
        let programs: BTreeSet<&str> = sim::stack::program_roles(&plan.settings).collect();
        let leaders = |fault: &sim::fault::Fault| {
            // The only node of a role is its leader.
            let is_open = |role: &str| plan.nodes.iter().filter(|node| node.role == role).count() > 1;
            let needs_one = |member: &Member<'_>| {
                member.rank > 0 || programs.contains(member.role) && is_open(member.role)
            };
            let members = fault.inject.targets().into_iter().filter_map(Member::of);
            members.filter(needs_one).map(|member| member.role.to_owned()).collect()
        };
        Self {
            names: Names::of(plan),
            roles: plan.nodes.iter().map(|node| node.role.clone()).collect(),
            targets: plan.faults.iter().map(leaders).collect(),
            led: BTreeSet::new(),
            unsupported: BTreeMap::new(),
            first: None,
        }
    }

    pub(crate) fn observe(&mut self, event: &Event) {
        if let Some(reason) = self.error(event) {
            self.first.get_or_insert((event.at_ns, reason));
        }
    }

    fn error(&mut self, event: &Event) -> Option<String> {
        match &event.fact {
            Fact::RunError { reason } => return Some(format!("{}: {reason}", self.names.name(event.node))),
            Fact::Lead { .. } => self.led.extend(self.roles.get(event.node.0 as usize).cloned()),
            Fact::FaultStart { fault, .. } => {
                let role =
                    self.targets.get(*fault as usize)?.iter().find(|role| !self.led.contains(*role))?;
                return Some(format!(
                    "no leader of {role} is known when the fault begins: begin it later, or set the role's `leader` to a command that succeeds only on the leader"
                ));
            }
            Fact::Unsupported { .. } => {
                self.unsupported.insert(event.node, (event.fact.message()?.into_owned(), None));
            }
            Fact::Note { text } => {
                let (_, complained) = self.unsupported.get_mut(&event.node)?;
                if NOT_IMPLEMENTED.iter().any(|sign| text.contains(sign)) {
                    *complained = Some(event.at_ns);
                }
            }
            Fact::Exit { cause: Down::Returned } => {
                let (call, complained_ns) = self.unsupported.remove(&event.node)?;
                return (event.at_ns <= complained_ns? + LOG_LAST_NS)
                    .then(|| format!("{call}; then it ends"));
            }
            _ => {}
        }
        None
    }
}
