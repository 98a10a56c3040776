//! The runs that a deployed system brings to its review.

use sim::plan::Plan;
use std::ops::Range;

/// A kind of event at some of its places.
#[derive(Clone, Debug)]
pub struct Case {
    /// The kind, such as `host-lost`.
    pub kind: &'static str,
    /// What tells it from the others of its kind, with and without a cure.
    pub id: String,
    /// Its places, as a phrase.
    pub place: String,
    /// Their mean number.
    pub places: f64,
    /// The number of all places that can have its kind, if they aren't all in cases.
    pub all_places: Option<usize>,
    /// Whether its duration is that in its runs, and no input.
    pub ends_by_itself: bool,
    /// Each run, and the time for which the event lasts in it.
    pub runs: Vec<(Plan, Range<u64>)>,
    /// The workloads that may be to blame.
    pub roles: Vec<String>,
}
