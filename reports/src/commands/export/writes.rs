//! What the script must know of the clients' writes to see a lost or stale value by itself, whatever its timing is.

use crate::run::past::PastRun;
use invariants::{linearizable, store};
use scenarios::store::Broken;
use serde::Serialize;
use sim::history::{Digest, Fact};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Harm {
    /// In the end, no server has a confirmed write, or they differ.
    Lost,
    /// That, or a read returns what a confirmed write had replaced before it was sent.
    Stale,
}

/// A write that replaces the value of its key.
#[derive(Serialize)]
pub(super) struct Write {
    key: String,
    /// Whether the simulation has confirmed it, and whether that was before the script's start.
    is_confirmed: bool,
    is_earlier: bool,
    /// Whether clients also delete its key, so that an absent one shows nothing.
    may_vanish: bool,
}

impl Harm {
    /// That of a run with these `violations`, the first of which is exported.
    pub(super) fn of(violations: &[Broken]) -> Option<Self> {
        let is_stale = |broken: &Broken| broken.invariant == linearizable::LAW.name;
        violations.first().filter(|first| is_stale(first) || first.invariant == store::LAW.name)?;
        Some(if violations.iter().any(is_stale) { Self::Stale } else { Self::Lost })
    }
}

/// Those of `run`, by their request, for a script that starts at `from_ns`.
pub(super) fn all(run: &PastRun, from_ns: u64) -> BTreeMap<String, Write> {
    let (mut all, mut deleted) = (BTreeMap::new(), BTreeSet::new());
    for event in run.events() {
        match event.fact {
            Fact::Write { id, key, over, .. } if over == [Digest::ANY] => {
                all.insert(id, Write { key, is_confirmed: false, is_earlier: false, may_vanish: false });
            }
            Fact::Written { id } => all.get_mut(&id).into_iter().for_each(|write| {
                (write.is_confirmed, write.is_earlier) = (true, event.at_ns <= from_ns);
            }),
            Fact::Delete { key, .. } => _ = deleted.insert(key),
            _ => {}
        }
    }
    let named = |(id, write): (sim::history::Id, Write)| {
        (id.to_string(), Write { may_vanish: deleted.contains(&write.key), ..write })
    };
    all.into_iter().map(named).collect()
}

/// The reads of `run` since `from_ns` that found nothing: their key, and their start and end in the script's seconds.
pub(super) fn misses(run: &PastRun, from_ns: u64) -> Vec<(String, f64, f64)> {
    let (mut open, mut all) = (BTreeMap::new(), Vec::new());
    for event in run.events().filter(|event| event.at_ns > from_ns) {
        let at = super::script::seconds(event.at_ns - from_ns);
        match event.fact {
            Fact::Read { id, key, .. } => _ = open.insert(id, (key, at)),
            Fact::Found { id, values } if values.is_empty() => {
                all.extend(open.remove(&id).map(|(key, start)| (key, start, at)));
            }
            _ => {}
        }
    }
    all
}
