//! Shared by the files of all kinds: targets, and their descriptions.

pub(super) use super::kind::{Field, Group, Hits, Kind, Outage, Range, Text};
use super::{Member, WHERE_IT_HAPPENED};
pub(super) use crate::duration_text::{self, readable as duration};
pub(super) use crate::fault_effect::{Counted, Effect};
pub(super) use crate::history::Down;
#[cfg(not(live))]
pub(super) use crate::simulated::faults::{Heal, Injection, strikes};
pub(super) use serde::{Deserialize, Serialize};

pub(super) const MS: u64 = 1_000_000;
pub(super) const S: u64 = 1000 * MS;

/// Defines the fields of a fault: those of its target, and its own.
macro_rules! fields {
    ($(#[doc = $doc:literal])+ $name:ident on nodes { $($fields:tt)* }) => {
        $(#[doc = $doc])+
        #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
        #[serde(rename_all = "kebab-case", deny_unknown_fields)]
        pub struct $name {
            /// Names of nodes. `leader of ROLE` is the latest leader of that role when the fault begins.
            pub nodes: Vec<String>,
            $($fields)*
        }
    };
    ($(#[doc = $doc:literal])+ $name:ident on links { $($fields:tt)* }) => {
        $(#[doc = $doc])+
        #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
        #[serde(rename_all = "kebab-case", deny_unknown_fields)]
        pub struct $name {
            /// Nodes that send.
            pub from: Vec<String>,
            /// Nodes that receive; nodes named on both sides keep their links among themselves.
            pub to: Vec<String>,
            /// False: only packets from `from` to `to` are hit.
            pub both_ways: bool,
            $($fields)*
        }
    };
}
pub(super) use fields;

fields! {
    /// A fault of nodes that has no fields of its own.
    On on nodes {}
}
fields! {
    /// A fault of nodes that hits operations at random.
    OnChance on nodes {
        /// Probability, 0 to 1.
        pub probability: f64,
    }
}
fields! {
    /// A fault of nodes that takes a share of something.
    Share on nodes {
        /// The share, 0 to 1.
        pub share: f64,
    }
}
fields! {
    /// A fault of links that has no fields of its own.
    Links on links {}
}
fields! {
    /// A fault of links that hits packets at random.
    Chance on links {
        /// Probability, 0 to 1.
        pub probability: f64,
    }
}

/// The field that all faults of links have.
pub(super) const BOTH_WAYS: Field = Field::new(
    "both-ways",
    "whether packets from `to` to `from` are hit too",
    "both-ways = false",
    Range::Flag(true),
)
.or(Range::Flag(true));

/// `what`, followed by the nodes of the links.
pub(super) fn on_links(what: &str, from: &[String], to: &[String], both_ways: bool) -> String {
    let others = others(from, to);
    let (one, other) = (list(from), list(&others));
    if both_ways && (from.len() > 1 || others.len() > 1) {
        format!("{what} between {one} on one side and {other} on the other")
    } else if both_ways {
        format!("{what} between {one} and {other}")
    } else {
        format!("{what} from {one} to {other}")
    }
}

/// The nodes of `to` that aren't in `from` too. Nodes on both sides keep their links to each other, so "from a rack to all" means
/// from the rack to all others.
pub(super) fn others(from: &[String], to: &[String]) -> Vec<String> {
    let within = from.iter().all(|node| to.contains(node));
    to.iter().filter(|node| !(within && from.contains(node))).cloned().collect()
}

/// `a is`, `a and b are`.
pub(super) fn are(nodes: &[String]) -> String {
    format!("{} {}", list(nodes), verb(nodes, "is", "are"))
}

/// `the disk of a`, `the disks of a and b`.
pub(super) fn thing(noun: &str, nodes: &[String]) -> String {
    let plural = match nodes {
        [_] | [] => "",
        _ if noun.ends_with('s') => "es",
        _ => "s",
    };
    format!("the {noun}{plural} of {}", list(nodes))
}

/// The verb of a sentence about `nodes`.
pub(super) fn verb<'a>(nodes: &[String], one: &'a str, many: &'a str) -> &'a str {
    if nodes.len() > 1 { many } else { one }
}

/// `a`, `a and b`, `a, b and c`.
pub(super) fn list(names: &[String]) -> String {
    let names: Vec<String> = names.iter().map(|name| node(name)).collect();
    match &names[..] {
        [] => "nothing".to_owned(),
        [one] => one.clone(),
        [most @ .., last] => format!("{} and {last}", most.join(", ")),
    }
}

/// A node's name, or its description in the plan.
fn node(name: &str) -> String {
    match Member::of(name) {
        Some(member) => member.words(),
        None if name == WHERE_IT_HAPPENED => "the same node".to_owned(),
        None => name.to_owned(),
    }
}

/// A probability of packets.
pub(super) fn of_packets(probability: f64) -> String {
    format!("{:.3} %", probability * 100.0)
}

/// A probability of operations.
pub(super) fn percent(probability: f64) -> String {
    format!("{:.2} %", probability * 100.0)
}
