//! Compares an answer in a stage with those that each version gives alone.

use super::rows::unmatched;
use super::view::{Entity, is_blank, is_within};
use super::{Deviation, Renumbering, Sent, Values, View};
use crate::outcomes::{Mismatch, Part, Reason};

/// All in which `got` differs from both versions, the worst first. `references` are the old version's masked answer, and two of the new one.
pub fn compare_answer(
    part: &Part,
    references: [&View; 3],
    got: &View,
    sent: &Sent,
    keys: &Renumbering,
) -> Vec<Deviation> {
    let answers = Answers { part, references, got, sent, keys };
    let mut all = answers.lost();
    all.extend(references[0].differing(got).iter().filter_map(|place| answers.at(place)));
    all.extend(answers.swapped());
    all.sort_by_key(|one| one.difference.severity);
    all
}

/// An entity to which the new version alone gives a value of another. A page may group its texts anew.
pub(super) fn swapped_by_new(
    part: &Part,
    references: [&View; 3],
    sent: &Sent,
    keys: &Renumbering,
) -> Option<Deviation> {
    let [old, new, repeat] = references;
    (!old.is_page && old.unordered.is_empty()).then_some(())?;
    let swapped = |got| Answers { part, references, got, sent, keys }.swapped_from(&[old]);
    swapped(new).filter(|one| swapped(repeat).as_ref() == Some(one))
}

struct Answers<'a> {
    part: &'a Part,
    references: [&'a View; 3],
    got: &'a View,
    sent: &'a Sent,
    keys: &'a Renumbering,
}

impl Answers<'_> {
    /// The values that both versions show anywhere, and the stage doesn't.
    fn lost(&self) -> Vec<Deviation> {
        let [old, new, _] = self.references;
        let lost = self.keys.missing(&old.anywhere().common(&new.anywhere()), &self.got.anywhere());
        let mut lost = Vec::from_iter(lost.distinct());
        lost.sort_by_key(|value| !self.sent.is_in(value));
        let deviation = |value: &str| {
            let place = old.place_of(value);
            let expected = Values::of([value]);
            let text = format!(
                "it lacks {}{}, which both versions give",
                self.sent.quote(&expected),
                old.within(place)
            );
            Deviation::new(self.part, value, Mismatch::Missing, Reason::LostWrite, text).at(
                place,
                &Values::default(),
                &expected,
                self.sent,
            )
        };
        lost.into_iter().map(deviation).collect()
    }

    fn at(&self, place: &str) -> Option<Deviation> {
        let is_vague =
            self.got.is_page || self.references[..2].iter().any(|view| view.volatile.contains(place));
        let [old, new, repeat] = self.references.map(|view| view.at(place));
        let got = self.got.at(place);
        let quote = |values: &Values| self.sent.quote(values);
        let (kind, reason, text) = if is_vague {
            let is_doubled = |value: &str| {
                let usual = old.count(value);
                usual > 0 && usual == new.count(value) && got.count(value) > usual && self.sent.is_in(value)
            };
            let doubled = Some(got.only(is_doubled)).filter(|doubled| !doubled.is_empty())?;
            let text = format!(
                "it has {}{}, more often than either version",
                quote(&doubled),
                self.got.within(place)
            );
            (Mismatch::Extra, Reason::Unexplained, text)
        } else if [old, new]
            .iter()
            .any(|usual| usual.total() == got.total() && self.keys.missing(usual, got).is_empty())
        {
            return None;
        } else if old == new && (!old.is_empty() || got.distinct().any(|value| self.sent.is_in(value))) {
            // Any other place that neither has is an unfilled part of something that one of them has.
            (
                Mismatch::Changed,
                Reason::Unexplained,
                format!("`{place}` has {}, and both versions give {}", quote(got), quote(old)),
            )
        } else {
            let third = got.only(|value| old.count(value) + new.count(value) == 0);
            (!third.is_empty() && repeat == new).then_some(())?;
            let [third, old, new] = [&third, old, new].map(quote);
            (
                Mismatch::Changed,
                Reason::MayBeIntended,
                format!("`{place}` has {third}; the old version gives {old}, and the new one {new}"),
            )
        };
        Some(Deviation::new(self.part, place, kind, reason, text).at(place, got, old, self.sent))
    }

    /// An entity with a value of another. If the versions name their fields differently, the one that has answered decides.
    fn swapped(&self) -> Option<Deviation> {
        let [old, new, repeat] = self.references;
        let has_its_places = |view: &View| view.places.keys().eq(self.got.places.keys());
        match [old, new].map(has_its_places) {
            [false, true] if new != self.got => self.swapped_from(&[new, repeat]),
            [true, false] => self.swapped_from(&[old]),
            _ => None,
        }
        .or_else(|| self.swapped_from(&[old, new]))
    }

    fn swapped_from(&self, references: &[&View]) -> Option<Deviation> {
        let is_compared = |(place, value): &&(String, String)| {
            let is_equal = |view: &&View| view.at(place).count(value) == self.got.at(place).count(value);
            references.iter().all(is_equal) && self.got.at(place).count(value) > 0
        };
        let entities = |view: &View| {
            let all = view
                .entities
                .iter()
                .map(|entity| Entity::from_iter(entity.iter().filter(is_compared).cloned()));
            let mut all = Vec::from_iter(all.map(|mut entity| {
                entity.retain(|(_, value)| self.sent.is_in(value) || !self.keys.may_be_in(value));
                entity
            }));
            all.retain(|entity| !entity.is_empty());
            all.sort();
            all
        };
        let expected = entities(references[0]);
        let found = entities(self.got);
        (expected.len() == found.len() && references[1..].iter().all(|view| entities(view) == expected))
            .then_some(())?;
        let [missing, extra] = unmatched(expected, found, self.keys);
        let wanted = missing.first()?;
        let weight = |(_, value): &&(String, String)| {
            usize::from(self.sent.is_in(value)) + usize::from(value.contains(char::is_alphabetic))
        };
        let name =
            wanted.iter().filter(|field| extra.iter().any(|own| own.contains(field))).max_by_key(weight)?;
        let found = extra.iter().find(|own| own.contains(name))?;
        let (place, _) = wanted.iter().filter(|field| !found.contains(field)).max_by_key(weight)?;
        let [found, expected] = [found, wanted].map(|entity| super::rows::column([entity], place));
        let [name, has, usual] =
            [&Values::of([name.1.as_str()]), &found, &expected].map(|values| self.sent.quote(values));
        let text = format!(
            "the entry with {name} has {has}{} instead of {usual}, which another entry has now",
            self.got.within(place)
        );
        Some(
            Deviation::new(self.part, "(entities)", Mismatch::Changed, Reason::WrongEntity, text)
                .at(place, &found, &expected, self.sent),
        )
    }
}

/// What the new version answers differently, in a few words each.
pub fn changes([old, new, repeat]: [&View; 3], sent: &Sent) -> Vec<String> {
    if old.is_page {
        let added = new.anywhere().common(&repeat.anywhere()).without(&old.anywhere());
        return Vec::from_iter((!added.is_empty()).then(|| "other texts".to_owned()));
    }
    let words = |place: &String| match [old, new, repeat].map(|view| view.at(place)) {
        _ if !old.places.contains_key(place) => Some(format!("adds `{place}`")),
        _ if !new.places.contains_key(place) => Some(format!("drops `{place}`")),
        [before, now, again] => (now == again && !old.volatile.contains(place)).then(|| {
            format!(
                "`{place}` has {} for {}",
                sent.quote(&now.without(before)),
                sent.quote(&before.without(now))
            )
        }),
    };
    old.differing(new).iter().filter_map(words).collect()
}

/// A field that the new version still has, but leaves empty. Such a loss would else become the reference.
pub fn emptied(part: &Part, old: &View, new: &View, sent: &Sent) -> Option<Deviation> {
    let vanished = old.anywhere().without(&new.anywhere());
    let mut blank =
        new.places.iter().filter(|(_, now)| !new.is_page && !now.is_empty() && now.distinct().all(is_blank));
    blank.find_map(|(place, now)| {
        let before = old.places.iter().filter(|(own, _)| is_within(own, place));
        let lost = before.map(|(_, values)| values.common(&vanished)).find(|lost| !lost.is_empty())?;
        let text = format!("`{place}` is empty, and the old version gives {}", sent.quote(&lost));
        Some(
            Deviation::new(part, place, Mismatch::Missing, Reason::MayBeIntended, text)
                .at(place, now, &lost, sent),
        )
    })
}
