//! A flow and its effects, as the time without faults shows them.

use super::trail::Naming;
use invariants::messages::Framework;
use invariants::outcomes::Fields;
use sim::history::{Channel, Limit};
use std::collections::{BTreeMap, BTreeSet};

pub(super) struct Flow {
    pub(super) topic: String,
    pub(super) channel: Channel,
    pub(super) producers: BTreeSet<String>,
    pub(super) brokers: BTreeSet<String>,
    pub(super) consumers: BTreeSet<String>,
    /// The roles whose writes are the work of its consumers.
    pub(super) direct: BTreeSet<String>,
    pub(super) naming: Naming,
    /// Earlier messages were sent before all its consumers listened, and aren't owed.
    pub(super) from_ns: u64,
    /// Whether two consumers can share its messages and its effects.
    pub(super) is_shareable: bool,
    /// Whether a store or service other than its broker has one of its effects.
    pub(super) has_remote_effect: bool,
    pub(super) framework: Option<&'static Framework>,
    /// Whether all its effects are the books of its framework or its carrier.
    pub(super) has_only_books: bool,
    pub(super) effects: Vec<Effect>,
    pub(super) totals: Vec<Total>,
    /// The places that had anything then, each with whether that included its IDs.
    pub(super) usual: BTreeMap<String, bool>,
}

/// Where a value of each message turns up.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Effect {
    /// The name of its shelf.
    pub(super) name: String,
    /// That in writes, such as `db.orders`, if programs write there over the network.
    pub(super) place: Option<String>,
    pub(super) consumer: String,
    /// The value's path in the message; its column and form on the shelf.
    pub(super) path: String,
    pub(super) column: String,
    pub(super) form: String,
    /// If the effect is an update, the columns that it sets: to this value, or to any.
    pub(super) state: Fields,
    pub(super) limit: Limit,
    pub(super) times: u64,
    /// If it is there once for each item of a list in the message, the path of those.
    pub(super) items: Option<String>,
    /// Whether its number differs from message to message, and no list explains that.
    pub(super) varies: bool,
    /// If only some messages have it, the path that tells them, and the values of the others there.
    pub(super) condition: Option<(String, BTreeSet<String>)>,
}

/// An effect that carries no value of its message.
pub(super) struct Total {
    pub(super) name: String,
    pub(super) shelf: String,
    pub(super) place: Option<String>,
    /// The path of the amount by which each message moves it; without one, that is 1.
    pub(super) path: Option<String>,
    /// -1 if messages lower it.
    pub(super) sign: i64,
    /// What the messages of its flow don't explain.
    pub(super) base: i64,
}
