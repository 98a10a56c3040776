//! Requests of all clients: those that hogwash runs, and programs that print facts.

use sim::history::{Event, Fact, Id, NodeIndex};
use sim::plan::Plan;

/// What an event means for a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    Sent(Id),
    /// With the right result.
    Good(Id),
    /// With a refusal.
    Refused(Id, u32),
    GivenUp(Id),
}

impl Step {
    pub(crate) fn id(self) -> Id {
        let (Self::Sent(id) | Self::Good(id) | Self::Refused(id, _) | Self::GivenUp(id)) = self;
        id
    }
}

/// Tells the requests of a run's clients from the internal ones of its servers.
#[derive(Clone, Debug, Default)]
pub(crate) struct Clients {
    /// Whether the run has only programs. Then each write or read that a program prints is a client's request.
    programs: bool,
    /// The nodes of built-in clients, which submit each request before they write or read.
    built_in: Vec<bool>,
}

impl Clients {
    pub(crate) fn of(plan: &Plan) -> Self {
        let built_in = plan.nodes.iter().map(sim::plan::NodePlan::is_client).collect();
        Self { programs: plan.is_programs(), built_in }
    }

    pub(crate) fn step(&self, event: &Event) -> Option<Step> {
        Some(match event.fact {
            Fact::Submit { id, .. } => Step::Sent(id),
            Fact::Receive { id, .. } | Fact::Done { id } => Step::Good(id),
            Fact::Refuse { id, status } => Step::Refused(id, status),
            Fact::GiveUp { id } => Step::GivenUp(id),
            Fact::Write { id, .. }
            | Fact::Delete { id, .. }
            | Fact::Read { id, .. }
            | Fact::Add { id, .. }
            | Fact::CompareAndSet { id, .. }
                if self.is_own(event.node) =>
            {
                Step::Sent(id)
            }
            Fact::Written { id } | Fact::Found { id, .. } | Fact::Sum { id, .. }
                if self.is_own(event.node) =>
            {
                Step::Good(id)
            }
            _ => return None,
        })
    }

    fn is_own(&self, node: NodeIndex) -> bool {
        self.programs && self.built_in.get(node.0 as usize) == Some(&false)
    }
}

/// Whether all requests come from programs: the scenario has no clients of hogwash's.
pub(crate) fn brings_own_clients(plan: &Plan) -> bool {
    plan.is_programs() && (plan.workload.clients == 0 || plan.workload.rate_per_s <= 0.0)
}
