//! What open faults (`inject = "any"`) hit in a system of unedited programs.
//!
//! A system has a few faults that every operator has seen: a crash, a power loss and a cut of each of its services. They come
//! first, and nodes that hold data before others. Clients, and programs that run only once, are the test and not the system.

use super::deal::LIKELY;
use crate::kinds::{self, Group, Kind};
use crate::scenario::{Injection, MEMORY_BYTES};
use crate::stratified;
use sim::description::System;
use sim::plan::NodePlan;
use sim::rng::Stream;

/// How much more often each of the [`LIKELY`] kinds is drawn than another kind.
const LIKELY_WEIGHT: usize = 4;
/// One of this many seeds begins with a kind that isn't likely.
const RARE_ONE_IN: u64 = 4;
/// How much more often a node that holds data is hit than another; by a fault of its disk, as much more again.
const DATA_WEIGHT: usize = 3;

/// Kinds without an effect on unedited programs, whose computing takes no time.
const WITHOUT_EFFECT: [&str; 2] = ["slow-cpu", "stolen-cpu"];

/// The roles that open faults hit. Empty if the system isn't one of unedited programs.
#[derive(Default)]
pub(super) struct Prey {
    /// With whether their nodes hold data.
    roles: Vec<(String, bool)>,
    /// Whether programs find each other by name.
    has_names: bool,
    /// Whether a node has so little memory that others can use it up.
    has_memory_limit: bool,
}

impl Prey {
    pub(super) fn of(nodes: &[NodePlan], system: &System) -> Self {
        if system.roles.iter().any(|role| !role.is_program) {
            return Self::default();
        }
        let servers = system.roles.iter().filter(|role| role.is_server());
        let roles = servers.map(|role| (role.name.clone(), role.holds_data.value)).collect();
        let has_names = system.roles.iter().any(|role| role.names_others);
        let has_memory_limit = nodes.iter().any(|node| !node.is_client() && node.memory_bytes < MEMORY_BYTES);
        Self { roles, has_names, has_memory_limit }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.roles.is_empty()
    }

    /// A fault of one of `kinds`. With a seed, it is the first of a block: neighbouring seeds take the likely faults in turn,
    /// and between them the other kinds.
    pub(super) fn injection(
        &self,
        kinds: &[&'static Kind],
        name: &str,
        seed: Option<u64>,
        stream: &impl Fn(&str) -> Stream,
    ) -> Injection {
        let open = self.that_matter(kinds);
        let (likely, rare): (Vec<&'static Kind>, Vec<_>) =
            open.iter().partition(|kind| LIKELY.contains(&kind.word));
        let rare_in_turn = |turn| rare[stratified::turn(turn, &format!("{name}/rare"), rare.len())];
        let on_any = |kind| (kind, self.drawn_role(kind, &mut stream("role")));
        let (kind, role) = match seed {
            None => on_any(drawn_kind(&open, &mut stream("kind"))),
            Some(seed) if rare.is_empty() => self.likely(&likely, name, seed),
            Some(seed) if likely.is_empty() => on_any(rare_in_turn(seed)),
            Some(seed) => {
                match stratified::turn(seed, &format!("{name}/share"), RARE_ONE_IN as usize).checked_sub(1) {
                    None => on_any(rare_in_turn(seed / RARE_ONE_IN)),
                    Some(place) => {
                        self.likely(&likely, name, seed / RARE_ONE_IN * (RARE_ONE_IN - 1) + place as u64)
                    }
                }
            }
        };
        super::deal::injection(kind, role)
    }

    /// The pair of one of `kinds` and a role whose `turn` it is. Roles that hold data have at least every second one.
    fn likely(&self, kinds: &[&'static Kind], name: &str, turn: u64) -> (&'static Kind, &str) {
        let pairs = |with_data: bool| -> Vec<(&'static Kind, &str)> {
            let roles = self.roles.iter().filter(|(_, holds_data)| *holds_data == with_data);
            roles.flat_map(|(role, _)| kinds.iter().map(move |kind| (*kind, role.as_str()))).collect()
        };
        let (data, others) = (pairs(true), pairs(false));
        // A round has each of the others once, and as many turns for data, or each of its pairs once.
        let of_others = others.len() as u64;
        let of_data = if data.is_empty() { 0 } else { of_others.max(data.len() as u64) };
        let (round, place) = (turn / (of_data + of_others), turn % (of_data + of_others));
        let (pairs, turn) = match place {
            _ if data.is_empty() => (others, turn),
            _ if place >= 2 * of_others => (data, round * of_data + place - of_others),
            // Which of the two is first differs between blocks, so that they don't hit alike.
            _ if stratified::turn(place, &format!("{name}/{round}"), 2) == 0 => {
                (data, round * of_data + place / 2)
            }
            _ => (others, round * of_others + place / 2),
        };
        pairs[stratified::turn(turn, name, pairs.len())]
    }

    pub(super) fn roles(&self) -> impl Iterator<Item = &str> {
        self.roles.iter().map(|(role, _)| role.as_str())
    }

    /// `kinds`; if they are all, and the system is one of programs, only those that can matter in it.
    pub(super) fn that_matter(&self, kinds: &[&'static Kind]) -> Vec<&'static Kind> {
        let is_chosen = kinds.len() < kinds::open().count() || self.is_empty();
        let can_matter = |kind: &&'static Kind| match (kind.group, kind.word) {
            (Group::Names, _) => self.has_names,
            (_, "memory-pressure") => self.has_memory_limit,
            (_, word) => !WITHOUT_EFFECT.contains(&word),
        };
        kinds.iter().copied().filter(|kind| is_chosen || can_matter(kind)).collect()
    }

    /// Any role: one that isn't known to hold data may have files of its own.
    fn drawn_role(&self, kind: &Kind, rng: &mut Stream) -> &str {
        let of_data = DATA_WEIGHT.pow(if kind.group == Group::Disk { 2 } else { 1 });
        let weight = |holds_data: bool| if holds_data { of_data } else { 1 };
        let roles = self.roles.iter().flat_map(|(role, holds_data)| vec![role.as_str(); weight(*holds_data)]);
        rng.pick(&roles.collect::<Vec<_>>()).expect("a system has a role")
    }
}

fn drawn_kind(kinds: &[&'static Kind], rng: &mut Stream) -> &'static Kind {
    let weight = |kind: &Kind| if LIKELY.contains(&kind.word) { LIKELY_WEIGHT } else { 1 };
    let kinds: Vec<&'static Kind> = kinds.iter().flat_map(|kind| vec![*kind; weight(kind)]).collect();
    rng.pick(&kinds).expect("a block has a kind")
}
