//! The fields of one operation, or the columns of tables, that vary by chance, however seldom.

use super::view::is_within;
use super::{Sent, Tables, View};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// What repeats of the old version have shown to vary, and what the team says does.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Noise {
    places: BTreeSet<String>,
    /// Many texts of a page share a place, so each is named with its own.
    texts: BTreeSet<(String, String)>,
    /// The fields that the team has named: by their path, or by its end.
    named: BTreeSet<String>,
}

impl Noise {
    /// Adds all in which a `repeat` of the same version differs from the `usual` answer.
    pub fn learn(&mut self, usual: &View, repeat: &View) {
        for place in usual.differing(repeat).into_iter().filter(|place| !usual.volatile.contains(place)) {
            if usual.is_page {
                let gone = usual.at(&place).without(repeat.at(&place));
                self.texts.extend(gone.distinct().map(|text| (place.clone(), text.to_owned())));
            } else {
                self.places.insert(place);
            }
        }
    }

    /// Adds the columns in which a `repeat` of the same version stores other values than the `usual` run.
    pub fn learn_rows(&mut self, usual: &Tables, repeat: &Tables) {
        for (name, table) in usual {
            let Some(again) = repeat.get(name).filter(|again| again.kept() == table.kept()) else { continue };
            let varying =
                table.columns().into_iter().filter(|column| table.column(column) != again.column(column));
            self.places.extend(varying.map(|column| format!("{name}.{column}")));
        }
    }

    /// Takes the noise out of `tables`. A column with a value that users have sent stays.
    pub fn mask_rows(&self, tables: &mut Tables, sent: &Sent) {
        for (name, table) in tables {
            let is_noise = |column: &&str| {
                self.has(&format!("{name}.{column}"))
                    && !table.column(column).distinct().any(|value| sent.is_in(value))
            };
            let columns = Vec::from_iter(table.columns().into_iter().filter(is_noise).map(str::to_owned));
            columns.iter().for_each(|column| table.remove(column));
        }
    }

    /// Adds a `field` that the team has named, with all that it contains.
    pub fn name(&mut self, field: &str) {
        self.named.insert(field.to_owned());
    }

    /// Adds all of `other`.
    pub fn join(&mut self, other: Self) {
        self.places.extend(other.places);
        self.texts.extend(other.texts);
        self.named.extend(other.named);
    }

    /// The fields that are known to vary.
    pub fn places(&self) -> impl Iterator<Item = &str> {
        self.places.iter().map(String::as_str)
    }

    fn has(&self, place: &str) -> bool {
        let mut ends = place.match_indices(['.', '>']).map(|(at, _)| &place[at + 1..]).chain([place]);
        self.places.contains(place) || ends.any(|end| self.named.iter().any(|field| is_within(end, field)))
    }

    /// Takes the noise out of `view`. What users have sent stays.
    pub fn mask(&self, view: &mut View, sent: &Sent) {
        let named = view.places.keys().filter(|place| self.has(place));
        let places = BTreeSet::from_iter(named.chain(&self.places).cloned());
        view.mask_places(&places, sent);
        for (place, texts) in view.places.iter_mut().filter(|_| view.is_page) {
            let is_noise =
                |text: &str| places.contains(place) || self.texts.contains(&(place.clone(), text.to_owned()));
            *texts = texts.only(|text| !is_noise(text) || sent.is_in(text));
        }
    }
}
