//! What an answer or a store holds, in a form that can be compared across versions.

use super::sent::{Input, Sent, words};
use crate::outcomes::Fields;
use std::collections::{BTreeMap, BTreeSet};

/// The place of an answer that has no fields.
pub const WHOLE: &str = "the answer";
pub(super) const NULL: &str = "null";
/// The most values that a sentence names, and the most letters of each.
const NAMED_MAX: usize = 3;
const LETTERS_MAX: usize = 60;

pub(super) fn is_blank(value: &str) -> bool {
    [NULL, "", "[]", "{}"].contains(&value)
}

/// Whether `place` is `outer`, or a part of it.
pub(super) fn is_within(place: &str, outer: &str) -> bool {
    outer == WHOLE
        || place.strip_prefix(outer).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
}

/// Whether `place` is a script or a style sheet in a page.
pub(super) fn is_code(place: &str) -> bool {
    place.rsplit_once('>').is_some_and(|(_, last)| matches!(last.split('.').next(), Some("script" | "style")))
}

fn short(value: &str) -> String {
    let line = Vec::from_iter(value.split_whitespace()).join(" ");
    line.char_indices().nth(LETTERS_MAX).map_or_else(|| line.clone(), |(end, _)| format!("{}…", &line[..end]))
}

/// How often each value occurs. The order of a list doesn't count.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Values(pub(super) BTreeMap<String, usize>);

impl Values {
    pub(super) fn of<'a>(all: impl IntoIterator<Item = &'a str>) -> Self {
        let mut values = Self::default();
        all.into_iter().for_each(|value| values.add(value, 1));
        values
    }

    pub(super) fn add(&mut self, value: &str, count: usize) {
        *self.0.entry(value.to_owned()).or_default() += count;
    }

    pub(super) fn count(&self, value: &str) -> usize {
        self.0.get(value).copied().unwrap_or(0)
    }

    pub(super) fn total(&self) -> usize {
        self.0.values().sum()
    }

    pub(super) fn distinct(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    fn recounted(&self, count: impl Fn(&str, usize) -> usize) -> Self {
        let counts = self.0.iter().map(|(value, own)| (value, count(value, *own)));
        Self(counts.filter(|(_, count)| *count > 0).map(|(value, count)| (value.clone(), count)).collect())
    }

    pub(super) fn only(&self, is_kept: impl Fn(&str) -> bool) -> Self {
        self.recounted(|value, count| if is_kept(value) { count } else { 0 })
    }

    pub(super) fn common(&self, other: &Self) -> Self {
        self.recounted(|value, count| count.min(other.count(value)))
    }

    /// Those that are left once each of `other` is taken away.
    pub fn without(&self, other: &Self) -> Self {
        self.recounted(|value, count| count.saturating_sub(other.count(value)))
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn joined(&self) -> Option<String> {
        let all = self.0.iter().flat_map(|(value, count)| std::iter::repeat_n(short(value), *count));
        (!self.is_empty()).then(|| Vec::from_iter(all.take(NAMED_MAX)).join(", "))
    }

    /// The first few, for a sentence.
    pub fn words(&self) -> String {
        let word = |(value, count): (&String, &usize)| match count {
            1 => format!("`{}`", short(value)),
            _ => format!("`{}` {count} times", short(value)),
        };
        let mut words = Vec::from_iter(self.0.iter().take(NAMED_MAX).map(word));
        words.extend((self.0.len() > NAMED_MAX).then(|| format!("and {} more", self.0.len() - NAMED_MAX)));
        if words.is_empty() { "nothing".to_owned() } else { words.join(", ") }
    }
}

/// The places and values of one row or list item, sorted.
pub(super) type Entity = Vec<(String, String)>;

pub(super) fn entity(fields: Fields) -> Entity {
    let mut entity =
        Entity::from_iter(fields.into_iter().map(|(path, value)| (path, value.unwrap_or(NULL.to_owned()))));
    entity.sort();
    entity
}

/// Values by field, column or element, and which of them belong together.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct View {
    pub(super) places: BTreeMap<String, Values>,
    pub(super) entities: Vec<Entity>,
    /// The places whose values don't repeat. They keep only those that users have sent.
    pub(super) volatile: BTreeSet<String>,
    /// Those whose order doesn't.
    pub(super) unordered: BTreeSet<String>,
    /// An answer's places and values in order, also the volatile ones.
    pub(super) fields: Vec<(String, String)>,
    /// All its words in order, also the volatile ones.
    pub(super) text: String,
    pub(super) is_page: bool,
}

impl View {
    /// That of an answer with these `fields`, of which each of `entities` has a part. They come in its order.
    pub fn new(fields: Fields, entities: Vec<Fields>, is_page: bool) -> Self {
        let text = words(&Vec::from_iter(fields.iter().filter_map(|(_, value)| value.as_deref())).join(" "));
        let mut view =
            Self { entities: entities.into_iter().map(entity).collect(), text, is_page, ..Self::default() };
        view.fields.extend(
            fields.iter().map(|(path, value)| (path.clone(), value.as_deref().unwrap_or(NULL).to_owned())),
        );
        view.add("", fields);
        view
    }

    /// Adds `fields`, with `prefix` before each path.
    pub fn add(&mut self, prefix: &str, fields: Fields) {
        for (path, value) in fields {
            let place = if prefix.is_empty() && path.is_empty() {
                WHOLE.to_owned()
            } else {
                format!("{prefix}{path}")
            };
            self.places.entry(place).or_default().add(value.as_deref().unwrap_or(NULL), 1);
        }
    }

    /// Whether it is a page, in which only texts count, wherever they stand.
    pub fn is_page(&self) -> bool {
        self.is_page
    }

    /// The values at `place`.
    pub fn at(&self, place: &str) -> &Values {
        static NOTHING: Values = Values(BTreeMap::new());
        self.places.get(place).unwrap_or(&NOTHING)
    }

    pub(super) fn in_order<'a>(&'a self, place: &'a str) -> impl Iterator<Item = &'a str> {
        self.fields.iter().filter(move |(own, _)| own == place).map(|(_, value)| value.as_str())
    }

    /// The longest sent value in each of those.
    pub(super) fn order<'a>(&self, place: &str, sent: &'a Sent) -> Vec<&'a Input> {
        let longest = |value| sent.found_in(value).into_iter().max_by_key(|input| input.value.len());
        self.in_order(place).filter_map(longest).collect()
    }

    /// The places at which `other` has other values.
    pub fn differing(&self, other: &Self) -> BTreeSet<String> {
        let all = self.places.keys().chain(other.places.keys());
        all.filter(|place| self.at(place) != other.at(place)).cloned().collect()
    }

    /// Keeps only the values that a `repeat` by the same version has too. Returns the places that lose any.
    pub fn mask(&mut self, repeat: &Self, sent: &Sent) -> BTreeSet<String> {
        let moved = self.fields.iter().zip(&repeat.fields).filter(|(own, other)| own != other);
        let mut unordered = BTreeSet::from_iter(moved.map(|((place, _), _)| place.clone()));
        unordered.retain(|place| self.order(place, sent) != repeat.order(place, sent));
        self.unordered.extend(unordered);
        let places = self.differing(repeat);
        for place in &places {
            self.places.insert(place.clone(), self.at(place).common(repeat.at(place)));
        }
        self.mask_places(&places, sent);
        places
    }

    /// Takes `places` for volatile. In a page, many texts share a place, so they stay.
    pub fn mask_places(&mut self, places: &BTreeSet<String>, sent: &Sent) {
        for place in places.iter().filter(|_| !self.is_page) {
            self.places
                .entry(place.clone())
                .and_modify(|values| *values = values.only(|value| sent.is_in(value)));
            self.volatile.insert(place.clone());
        }
    }

    /// All values that aren't blank, wherever they stand.
    pub fn anywhere(&self) -> Values {
        let mut all = Values::default();
        let values = self.places.values().flat_map(|values| &values.0);
        values.filter(|(value, _)| !is_blank(value)).for_each(|(value, count)| all.add(value, *count));
        all
    }

    /// The first place with `value`.
    pub(super) fn place_of(&self, value: &str) -> &str {
        self.places.iter().find(|(_, values)| values.count(value) > 0).map_or(WHOLE, |(place, _)| place)
    }

    /// Names `place` at the end of a clause.
    pub(super) fn within(&self, place: &str) -> String {
        if self.is_page || place == WHOLE { String::new() } else { format!(" in `{place}`") }
    }
}
