//! Masks the values of branches, which repeat even random numbers.

use invariants::outcomes::{Entry, Part, VOLATILE};
use std::collections::BTreeSet;

/// The columns and fields whose values depend on time, chance or sequences.
#[derive(Default)]
pub(super) struct Volatile {
    places: BTreeSet<(Part, String)>,
    /// What two runs agree on. One column may hold both kinds of values.
    stable: BTreeSet<(Part, (String, Option<String>))>,
}

impl Volatile {
    /// Adds the places at which two runs of the same requests each have a value that the other lacks.
    pub(super) fn learn(&mut self, runs: [&[Entry]; 2]) {
        let values = |entry: &Entry| {
            Vec::from_iter(entry.fields.iter().map(|field| (entry.part.clone(), field.clone())))
        };
        let [one, other] = runs.map(|entries| BTreeSet::from_iter(entries.iter().flat_map(values)));
        self.stable.extend(&one & &other);
        let [one, other] = [&one - &other, &other - &one]
            .map(|own| BTreeSet::from_iter(own.into_iter().map(|(part, (path, _))| (part, path))));
        self.places.extend(&one & &other);
    }

    pub(super) fn mask(&self, Entry { part, fields, .. }: &mut Entry) {
        for field in fields {
            if self.places.contains(&(part.clone(), field.0.clone()))
                && !self.stable.contains(&(part.clone(), field.clone()))
            {
                field.1.iter_mut().for_each(|value| VOLATILE.clone_into(value));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use invariants::outcomes::Change;

    #[test]
    fn only_a_place_with_other_values_in_both_runs_is_masked() {
        let row = |id: &str, credit: &str| Entry {
            part: Part::Table("accounts".to_owned()),
            change: Change::Added,
            fields: [("id", id), ("credit", credit)]
                .map(|(path, value)| (path.to_owned(), Some(value.to_owned())))
                .into(),
            before: Vec::new(),
        };
        let (mut volatile, mut masked) = (Volatile::default(), row("c3", "1000"));
        volatile.learn([&[row("a1", "500")], &[row("b2", "500"), row("d4", "0")]]);
        volatile.mask(&mut masked);
        assert_eq!(masked, row(VOLATILE, "1000"));
    }
}
