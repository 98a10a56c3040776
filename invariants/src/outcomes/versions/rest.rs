//! The differences that no other rule names. A value that repeats in the old version never passes in the new one for its looks.

use super::alone::unstored_unless;
use super::computed::{Results, quantity, template};
use super::sent::number;
use super::texts::deviation;
use super::view::{is_blank, is_code, is_within};
use super::{Deviation, Renumbering, Sent, Served, Source, Tables, Values, View};
use crate::outcomes::{Difference, Mismatch, Part, Reason};

/// `value` without the zeros at the end of its decimals, which change no number.
fn trimmed(value: &str) -> &str {
    let has_decimals = value.contains('.') && !value.contains(['e', 'E']) && number(value).is_some();
    if has_decimals { value.trim_end_matches('0').trim_end_matches('.') } else { value }
}

/// Those of `values` that `others` has no equal of.
fn unequalled(values: &Values, others: &Values) -> Values {
    values.only(|value| others.distinct().all(|other| trimmed(other) != trimmed(value)))
}

fn of_part<'a>(known: &'a [&Difference], part: &Part) -> Vec<&'a Difference> {
    known.iter().copied().filter(|one| one.part.as_ref() == Some(part)).collect()
}

fn names(known: &[&Difference], place: &str) -> bool {
    known.iter().flat_map(|one| &one.values).any(|value| value.path == place)
}

/// Each field that differs in the new version, and that none of the `known` differences explains, with the index of its request.
///
/// Of a page, that is a text in a user's entry, or one with another figure.
pub fn compare_other_fields(
    all: &[Served],
    sent: &Sent,
    keys: &Renumbering,
    known: &[&Difference],
) -> Vec<(usize, Deviation)> {
    let mut found = Vec::new();
    for (index, one @ Served { part, views: [old, new, _], .. }) in all.iter().enumerate() {
        let (results, known) = (Results { one, all, sent, keys }, of_part(known, part));
        for place in old.differing(new).iter().filter(|place| !is_code(place) && !names(&known, place)) {
            // An entry that comes or goes changes each field of its list, and each text of a page after it.
            let may_follow = old.is_page || old.at(place).total() != new.at(place).total();
            let own = match () {
                () if may_follow && !known.is_empty() || old.is_page != new.is_page => None,
                () if old.is_page => results.other_text(place),
                () => results.other_value(place),
            };
            found.extend(own.map(|one| (index, one)));
        }
    }
    found
}

impl Results<'_> {
    /// The values at `place` that no run of the new version has, and those that only the new version has.
    fn replaced(&self, place: &str) -> [Values; 2] {
        let [before, now, again] = self.one.views.map(|view| view.at(place));
        let lost = self.keys.missing(before, now).common(&before.without(again));
        let found = now.without(before);
        [unequalled(&lost, &found), unequalled(&found, &before.without(now))]
    }

    fn other_value(&self, place: &str) -> Option<Deviation> {
        let [old, new, repeat] = self.one.views;
        let is_volatile = self.of_operation().any(|one| one.views[0].volatile.contains(place));
        (old.places.contains_key(place) && !is_volatile).then_some(())?;
        if self.one.source == Source::Users
            && let Some(stale) = self.restated(place, |value| quantity(value).is_none())
        {
            return Some(stale);
        }
        let [mut lost, found] = self.replaced(place);
        // A field may be renamed, or left empty for its successor.
        if found.distinct().all(is_blank) {
            let added = || new.places.iter().filter(|(own, _)| !old.places.contains_key(*own));
            lost = added().fold(lost, |lost, (_, values)| unequalled(&lost, values));
            let is_filled = added().any(|(own, _)| is_within(own, place));
            lost = lost.only(|value| !is_blank(value) || is_filled || !found.is_empty());
        }
        let has_grown = [new, repeat].iter().all(|view| view.at(place).total() > old.at(place).total());
        if lost.is_empty() && !has_grown {
            return None;
        }
        let mut one = self.changed(place, &found, &lost, Reason::MayBeIntended);
        if found.distinct().all(is_blank) && !lost.distinct().all(is_blank) {
            one.difference.kind = Mismatch::Missing;
        }
        Some(one)
    }

    fn other_text(&self, place: &str) -> Option<Deviation> {
        // The times in a repeated page aren't masked.
        (!self.one.is_repeat).then_some(())?;
        let [lost, found] = self.replaced(place);
        let found = found.common(self.one.views[2].at(place));
        lost.distinct().find_map(|before| {
            let (words, figures) = template(before);
            let has_other_figure = |now: &str| {
                let (own_words, own) = template(now);
                own_words == words && own.into_iter().map(trimmed).ne(figures.iter().copied().map(trimmed))
            };
            let is_in_entry = !self.sent.is_in(before) && self.is_in_entry(place, before);
            let alike = found.only(|now| is_in_entry || has_other_figure(now));
            (!alike.is_empty())
                .then(|| self.changed(place, &alike, &Values::of([before]), Reason::MayBeIntended))
        })
    }
}

/// Each column of users' rows that differs in the new version, and that none of the `known` differences explains.
///
/// That includes a sent figure which is stored only in another unit, unless it stands `elsewhere`.
pub fn compare_other_columns(
    [old, new, repeat]: [&Tables; 3],
    sent: &Sent,
    elsewhere: &[&View],
    known: &[&Difference],
) -> Vec<Deviation> {
    let mut keys = Renumbering::default();
    keys.learn(old, new, sent);
    let mut all = Vec::new();
    for (name, old) in old.iter().filter(|(_, table)| !table.is_transient) {
        let Some((new, repeat)) = new.get(name).zip(repeat.get(name)) else { continue };
        let part = Part::Table(name.clone());
        let known = of_part(known, &part);
        // A write that is lost or doubled may change any column.
        let has_other_writes = known.iter().any(|one| one.values.is_empty());
        for column in old.columns().into_iter().filter(|column| !has_other_writes && !names(&known, column)) {
            let [before, now, again] = [old, new, repeat].map(|table| table.column(column));
            let found = now.without(&before);
            let lost = unequalled(&keys.missing(&before, &now), &found);
            let first = lost.distinct().next().filter(|_| now == again && now.total() == before.total());
            all.extend(first.map(|value| {
                let place = [column, ", after the same requests"];
                deviation(&part, place, &found, value, Reason::MayBeIntended, sent)
            }));
        }
    }
    let converted = unstored_unless(&[old], new, sent, elsewhere, false).into_iter().map(|(_, one)| one);
    let is_told = |one: &Deviation| {
        let mut told = known.iter().copied().chain(all.iter().map(|own| &own.difference));
        told.any(|own| own.part == one.difference.part)
    };
    let converted = Vec::from_iter(converted.filter(|one| !one.difference.severity.fails() && !is_told(one)));
    [all, converted].concat()
}
