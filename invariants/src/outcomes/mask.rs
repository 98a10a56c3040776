//! Hides the values that differ between repeats of one reference, such as times and generated IDs.

use super::{Entry, Outcome, Part, Reference};
use std::collections::{BTreeMap, BTreeSet};

/// Stands for a volatile value.
pub const VOLATILE: &str = "…";

/// If only one in this many values of one length and place is repeated, that is chance.
const CHANCE: usize = 5;
/// A longer random value is hardly ever repeated.
const SHORT_MAX: usize = 3;

/// A part, and a column or JSON path.
type Place<'a> = (&'a Part, &'a str);

/// Masked entries, sorted, by their part.
pub(super) type Parts = BTreeMap<Part, Vec<Entry>>;

pub(super) fn entries<'a>(parts: &'a Parts, part: &Part) -> &'a [Entry] {
    parts.get(part).map_or(&[], Vec::as_slice)
}

pub(super) fn values_at<'a>(parts: &'a Parts, part: &Part, path: &str) -> Vec<&'a str> {
    let fields = entries(parts, part).iter().flat_map(|entry| &entry.fields);
    fields.filter(|(other, _)| other == path).filter_map(|(_, value)| value.as_deref()).collect()
}

pub(super) struct Mask<'a> {
    /// For each volatile place, the values on which all repeats of some reference agree. One column may hold both kinds.
    stable: BTreeMap<Place<'a>, BTreeSet<&'a str>>,
}

impl<'a> Mask<'a> {
    pub(super) fn of(references: impl Iterator<Item = &'a Reference>) -> Self {
        let repeated = references.filter(|reference| reference.repeats.len() > 1);
        let groups: Vec<Vec<_>> =
            repeated.map(|reference| reference.repeats.iter().map(values).collect()).collect();
        let (mut stable, mut volatile) = (BTreeMap::<Place<'_>, BTreeSet<&str>>::new(), BTreeSet::new());
        for group in &groups {
            for (place, value) in group.iter().flatten() {
                if group.iter().all(|repeat| repeat.contains(&(*place, *value))) {
                    stable.entry(*place).or_default().insert(value);
                } else {
                    volatile.insert(*place);
                }
            }
        }
        // What one reference repeats and another doesn't was chance, as for a choice of few colours.
        for group in &groups {
            for (place, value) in group.iter().flatten() {
                if !group.iter().all(|repeat| repeat.contains(&(*place, *value))) {
                    stable.entry(*place).or_default().remove(value);
                }
            }
        }
        // Among many short random values, two repeats share a few.
        for first in groups.iter().map(|group| &group[0]) {
            let mut alike = BTreeMap::<_, Vec<&str>>::new();
            first
                .iter()
                .for_each(|(place, value)| alike.entry((*place, value.len())).or_default().push(value));
            for ((place, _), values) in alike.into_iter().filter(|((_, length), _)| *length <= SHORT_MAX) {
                let stable = stable.entry(place).or_default();
                if values.iter().filter(|value| stable.contains(*value)).count() * CHANCE <= values.len() {
                    stable.retain(|value| !values.contains(value));
                }
            }
        }
        stable.retain(|place, _| volatile.contains(place));
        for (part, path) in &volatile {
            tracing::debug!(part = part.name(), path, "masked: repeats of one reference differ");
        }
        Self { stable }
    }

    pub(super) fn hides(&self, place: Place<'a>, value: &str) -> bool {
        self.stable.get(&place).is_some_and(|stable| !stable.contains(value))
    }

    pub(super) fn apply(&self, entries: &[Entry]) -> Parts {
        let mut parts = Parts::new();
        for entry in entries {
            let mut masked = entry.clone();
            for (path, value) in &mut masked.fields {
                let stable = self.stable.get(&(&entry.part, path.as_str()));
                if let Some((value, stable)) = value.as_mut().zip(stable)
                    && !stable.contains(value.as_str())
                {
                    VOLATILE.clone_into(value);
                }
            }
            masked.fields.sort();
            parts.entry(entry.part.clone()).or_default().push(masked);
        }
        parts.values_mut().for_each(|entries| entries.sort());
        parts
    }
}

fn values(outcome: &Outcome) -> BTreeSet<(Place<'_>, &str)> {
    fields(&outcome.entries).collect()
}

/// The values of `entries` that aren't null.
pub(super) fn fields(entries: &[Entry]) -> impl Iterator<Item = (Place<'_>, &str)> {
    let fields = entries.iter().flat_map(|entry| entry.fields.iter().map(move |field| (entry, field)));
    fields.filter_map(|(entry, (path, value))| Some(((&entry.part, path.as_str()), value.as_deref()?)))
}
