//! The partitions that `survive` and sweeps try on replicas that talk to each other.
//!
//! They cut only links among the replicas and their managers. Clients and applications still reach both sides.

use sim::description::{Group, System};
use sim::fault::{After, Cause, Cut, Fault, Flap, Inject, Member, On};
use sim::plan::Plan;

/// A flapping link is down for longer than most heartbeats wait, and up for too short to settle.
const FLAP_NS: (u64, u64) = (3_000_000_000, 2_000_000_000);

/// The shape of a partition. Without a leader, the first node stands for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Shape {
    /// The leader is cut off.
    Leader,
    /// A follower is cut off.
    Follower,
    /// The leader is cut off with as many others as are still a minority.
    Minority,
    /// Two sides don't reach each other, and one follower reaches both.
    Bridge,
    /// The leader's packets are lost, but it receives.
    Mute,
    /// Packets to the leader are lost, but it sends.
    Deaf,
    /// The leader's links go down and up.
    Flapping,
}

/// Replicas that talk to each other.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cluster {
    /// Its nodes.
    pub group: Group,
    /// Whether a run has shown a leader of its role.
    pub has_leader: bool,
}

impl Cluster {
    /// The name of its first role.
    pub fn name(&self) -> &str {
        &self.group.roles[0]
    }

    /// All its roles, as targets and triggers list them.
    pub(crate) fn roles(&self) -> String {
        self.group.roles.join(", ")
    }

    /// Whether a target can name its leader.
    pub(crate) fn names_leader(&self) -> bool {
        self.has_leader
    }

    /// The target for the leader, with `rank` 0, or for a follower.
    pub fn member(&self, rank: usize) -> String {
        if self.names_leader() {
            Member { role: &self.roles(), rank }.to_string()
        } else {
            self.group.nodes[rank].clone()
        }
    }

    /// The same as a part of a sentence.
    pub fn words(&self, rank: usize) -> String {
        let target = self.member(rank);
        Member::of(&target).map_or_else(|| target.clone(), |member| member.words())
    }

    /// The fault for `shape`; `None` if the cluster is too small to make it differ from another.
    pub fn partition(&self, shape: Shape) -> Option<Inject> {
        let Group { nodes, managers, .. } = &self.group;
        let members = |ranks: std::ops::Range<usize>| Vec::from_iter(ranks.map(|rank| self.member(rank)));
        let (all, leader, minority) = ([&nodes[..], managers].concat(), members(0..1), (nodes.len() - 1) / 2);
        let cut = |from, to, both_ways| Inject::Cut(Cut { from, to, both_ways });
        Some(match shape {
            Shape::Leader => cut(leader, all, true),
            Shape::Follower => cut(members(1..2), all, true),
            Shape::Minority => {
                let mut side = members(0..minority.max(1));
                side.extend_from_slice(&managers[..managers.len().saturating_sub(1) / 2]);
                (side.len() > 1).then(|| cut(side, all, true))?
            }
            Shape::Bridge if minority == 0 => return None,
            Shape::Bridge => cut(members(0..minority), members(minority..nodes.len() - 1), true),
            Shape::Mute => cut(leader, all, false),
            Shape::Deaf => cut(all, leader, false),
            Shape::Flapping => {
                let (down_ns, up_ns) = FLAP_NS;
                Inject::Flap(Flap { from: leader, to: all, both_ways: true, down_ns, up_ns })
            }
        })
    }
}

/// Whether nodes that share a domain of this kind also share a network, as those of a zone or a host do.
pub fn is_network(kind: &str) -> bool {
    !matches!(kind, "power" | "release" | "config")
}

/// `plan` with a fault that never happens, but makes its run find the leaders of all groups of replicas.
pub fn finding_leaders(mut plan: Plan) -> Plan {
    let leader = |group: Group| Member { role: &group.roles.join(", "), rank: 0 }.to_string();
    let nodes = Vec::from_iter(System::of(&plan).groups().into_iter().map(leader));
    if !nodes.is_empty() {
        let event = Cause::Mark("a mark that no program has".to_owned());
        plan.faults.push(Fault {
            name: "finds-leaders".to_owned(),
            start_ns: plan.duration_ns - 1,
            end_ns: plan.duration_ns,
            after: Some(After { event, delay_ns: 0, length_ns: 1 }),
            shared: None,
            inject: Inject::Crash(On { nodes }),
        });
    }
    plan
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sides(count: usize, managers: usize, shape: Shape) -> Option<[String; 2]> {
        let names = |role: &str, count| Vec::from_iter((1..=count).map(|number| format!("{role}{number}")));
        let mut group = Group::default();
        (group.roles, group.nodes, group.managers) =
            (vec!["db".to_owned()], names("d", count), names("m", managers));
        let inject = Cluster { group, has_leader: false }.partition(shape)?;
        inject.links().map(|(from, to)| [from.join(" "), to.join(" ")])
    }

    #[test]
    fn a_minority_has_the_leader_and_no_quorum() {
        assert_eq!(sides(3, 0, Shape::Minority), None, "that is the leader alone");
        assert_eq!(sides(5, 0, Shape::Minority).unwrap()[0], "d1 d2");
        assert_eq!(sides(2, 3, Shape::Minority).unwrap(), ["d1 m1", "d1 d2 m1 m2 m3"]);
    }

    #[test]
    fn a_bridge_is_on_neither_side() {
        assert_eq!(sides(2, 0, Shape::Bridge), None);
        assert_eq!(sides(3, 0, Shape::Bridge).unwrap(), ["d1", "d2"]);
        assert_eq!(sides(5, 0, Shape::Bridge).unwrap(), ["d1 d2", "d3 d4"]);
    }
}
