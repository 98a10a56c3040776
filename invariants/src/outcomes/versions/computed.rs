//! What the application makes of users' data: counts, totals, flags, states and order.
//!
//! A rule that goes by a value's looks is a guess. It may lower a failure to a warning, and no further: [`super::rest`] warns of all
//! that these rules leave out.

use super::alone::{compare_echoes, field_name, format_of, has_empty_list};
use super::sent::{is_figure, number};
use super::view::{is_blank, is_code};
use super::{Deviation, Renumbering, Sent, Values, View, answers, texts};
use crate::outcomes::{Mismatch, Part, Reason};
use std::collections::{BTreeMap, BTreeSet};

/// A shorter list isn't cut by a page size.
const PAGE_MIN: usize = 10;
/// A longer text with a number is a hint, and no label of a count.
const LABEL_WORDS_MAX: usize = 4;

/// What a request reads or writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Source {
    /// No store.
    Code,
    /// Only what the stores have from the start.
    Seed,
    /// What recorded requests write.
    Users,
}

/// A request that succeeds with both versions.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Served<'a> {
    /// Its operation.
    pub part: Part,
    /// The old version's masked answer, and two of the new one.
    pub views: [&'a View; 3],
    /// Where its answer comes from.
    pub source: Source,
    /// Its own values.
    pub asked: BTreeSet<String>,
    /// Whether it repeats a recorded read. The times in such a page aren't masked.
    pub is_repeat: bool,
}

impl<'a> Served<'a> {
    /// A recorded one without values.
    pub fn new(part: Part, views: [&'a View; 3], source: Source) -> Self {
        Self { part, views, source, asked: BTreeSet::new(), is_repeat: false }
    }
}

/// Where the new version gives other results for the same data, each with the index of its request.
pub fn compare_results(all: &[Served], sent: &Sent, keys: &Renumbering) -> Vec<(usize, Deviation)> {
    let mut found = Vec::new();
    for (index, one @ Served { part, views, .. }) in all.iter().enumerate() {
        let [old, new, _] = *views;
        let results = Results { one, all, sent, keys };
        let mut own = compare_echoes(part, *views, sent);
        own.extend(texts::garbled(part, *views, sent));
        own.extend(old.places.keys().find_map(|place| results.reordered(place)));
        own.extend(results.shortened());
        if one.source == Source::Users && !(old.is_page && one.is_repeat) {
            for place in old.differing(new).iter().filter(|place| !is_code(place)) {
                let state = results.restated(place, |value| template(value).1.is_empty());
                let all = [results.recomputed(place), state, results.blanked(place)];
                own.extend(worst(all.into_iter().flatten()));
            }
            own.extend(answers::swapped_by_new(part, *views, sent, keys));
        }
        found.extend(own.into_iter().map(|one| (index, one)));
    }
    found
}

pub(super) fn worst(all: impl Iterator<Item = Deviation>) -> Option<Deviation> {
    all.min_by_key(|one| one.difference.severity)
}

/// `reason`, unless a guess says that the difference may be intended.
pub(super) fn unless_guessed(is_excused: bool, reason: Reason) -> Reason {
    if is_excused { Reason::MayBeIntended } else { reason }
}

/// A flag counts as 0 or 1.
pub(super) fn quantity(word: &str) -> Option<f64> {
    word.parse::<bool>().ok().map(f64::from).or_else(|| number(&word.replace(',', "")))
}

/// `text` without its figures and flags, and those.
pub(super) fn template(text: &str) -> (Vec<&str>, Vec<&str>) {
    let words = text.split_whitespace();
    let words = words.map(|word| word.trim_matches(|sign: char| !sign.is_alphanumeric() && sign != '-'));
    words.partition(|word| quantity(word).is_none() && !(is_figure(word) && word.contains(char::is_numeric)))
}

/// Whether two figures differ only in how they are written, or rounded to cents or less.
fn is_respelled(old: &str, new: &str) -> bool {
    let readings = |word: &str| {
        quantity(word)
            .into_iter()
            .chain(number(&word.replace('.', "").replace(',', ".")).filter(|_| word.contains(',')))
    };
    let decimals = |word: &str| word.rsplit_once('.').map_or(0, |(_, rest)| rest.len());
    let error = (0..decimals(old).min(decimals(new)).max(2)).fold(0.5, |error, _| error / 10.0);
    old == new || readings(old).any(|old| readings(new).any(|new| (old - new).abs() <= error))
}

pub(super) fn parent(place: &str) -> &str {
    place.rsplit_once('.').map_or("", |(parent, _)| parent)
}

/// The number of entries in each list of objects.
fn lengths(view: &View) -> BTreeMap<&str, usize> {
    let mut totals = BTreeMap::<&str, usize>::new();
    view.fields.iter().for_each(|(place, _)| *totals.entry(place).or_default() += 1);
    let mut lists = BTreeMap::<&str, usize>::new();
    for (place, total) in totals {
        if parent(place).ends_with("[]") && !place.ends_with("[]") && !view.is_page {
            let length = lists.entry(parent(place)).or_default();
            *length = total.max(*length);
        }
    }
    lists
}

pub(super) struct Results<'a> {
    pub(super) one: &'a Served<'a>,
    pub(super) all: &'a [Served<'a>],
    pub(super) sent: &'a Sent,
    pub(super) keys: &'a Renumbering,
}

impl<'a> Results<'a> {
    pub(super) fn of_operation(&self) -> impl Iterator<Item = &'a Served<'a>> {
        self.all.iter().filter(|other| other.part == self.one.part)
    }

    /// The values at `place` that only the old version gives, and those that only the new one does.
    fn exchanged(&self, place: &str) -> Option<[Values; 2]> {
        let [before, now, again] = self.one.views.map(|view| view.at(place));
        let is_stable =
            self.of_operation().flat_map(|one| one.views).all(|view| !view.volatile.contains(place));
        (self.one.views[0].is_page || is_stable && now == again && now.total() == before.total()).then(|| {
            [self.keys.missing(before, now).common(&before.without(again)), now.common(again).without(before)]
        })
    }

    pub(super) fn changed(&self, place: &str, found: &Values, lost: &Values, reason: Reason) -> Deviation {
        let [has, had] = [found, lost].map(|values| self.sent.quote(values));
        let text =
            format!("it gives {has} instead of {had}{}, for the same data", self.one.views[0].within(place));
        Deviation::new(&self.one.part, place, Mismatch::Changed, reason, text)
            .at(place, found, lost, self.sent)
    }

    /// The fields of the old answer that belong to the same object or row as `value` at `place`.
    fn neighbours(&self, place: &str, value: &str) -> Vec<&'a (String, String)> {
        let old = self.one.views[0];
        if !old.is_page {
            return old.fields.iter().filter(|(own, _)| parent(own) == parent(place)).collect();
        }
        let own =
            old.entities.iter().filter(|entity| entity.iter().any(|one| one.0 == place && one.1 == value));
        own.min_by_key(|entity| entity.len()).into_iter().flatten().collect()
    }

    pub(super) fn is_in_entry(&self, place: &str, value: &str) -> bool {
        let mut neighbours = self.neighbours(place, value).into_iter();
        neighbours.any(|(own, value)| self.sent.is_in(value) || self.sent.has_number(field_name(own), value))
    }

    /// Whether the entry with `value` has another field with a number that a user has sent.
    fn is_beside_amount(&self, place: &str, value: &str) -> bool {
        let mut others = self.neighbours(place, value).into_iter().filter(|(own, _)| own != place);
        others.any(|(own, value)| self.sent.has_number(field_name(own), value))
    }

    /// A number, a flag or a sent date that is another, among the same words.
    fn recomputed(&self, place: &str) -> Option<Deviation> {
        let [lost, found] = self.exchanged(place)?;
        worst(lost.distinct().filter_map(|before| {
            let (words, old) = template(before);
            let alike = found.only(|now| template(now).0 == words && template(now).1.len() == old.len());
            let grade = |now: &str| {
                let pairs = old.iter().zip(template(now).1).filter(|(old, new)| !is_respelled(old, new));
                let reasons = pairs.filter_map(|(old, new)| match quantity(old).zip(quantity(new)) {
                    Some(pair) => self.grade(place, before, pair.into()),
                    None => (format_of(old) == format_of(new)
                        && self.sent.has_time(old)
                        && !self.sent.has_time(new))
                    .then_some(Reason::Unexplained),
                });
                reasons.min()
            };
            let mildest = alike.distinct().map(grade).collect::<Option<Vec<_>>>()?.into_iter().max()?;
            // Ordinary commits change what is counted, but seldom to nothing. An amount may equal a count by chance.
            let is_count = |word: &&str| word.parse::<u32>().is_ok_and(|count| self.is_count(count.into()));
            let is_recounted = old.iter().all(is_count)
                && alike.distinct().all(|now| !template(now).1.contains(&"0"))
                && !self.is_beside_amount(place, before);
            Some(self.changed(place, &alike, &Values::of([before]), unless_guessed(is_recounted, mildest)))
        }))
    }

    /// Another number in `text` fails if it comes from users' data. What may be a setting, such as a page size, warns.
    fn grade(&self, place: &str, text: &str, [old, new]: [f64; 2]) -> Option<Reason> {
        let [before, now, _] = self.one.views.map(lengths);
        // The list itself is judged apart.
        let is_length = before.iter().any(|(list, length)| {
            now.get(list).is_some_and(|now| {
                [*length, *now].map(|count| count.to_string()) == [old, new].map(|count| count.to_string())
            })
        });
        let (words, _) = template(text);
        let varies = self.of_operation().any(|other| {
            let mut values = other.views[0].at(place).distinct();
            values.any(|value| {
                value != text
                    && !is_blank(value)
                    && template(value).0 == words
                    && !other.asked.contains(value)
            })
        });
        let is_result = match text.parse::<bool>() {
            Ok(_) => parent(place).is_empty() || self.is_in_entry(place, text),
            // A label stands before or after its number.
            Err(_)
                if words.len() > 1
                    && text.starts_with(words[0])
                    && text.trim_end_matches('.').ends_with(words[words.len() - 1]) =>
            {
                false
            }
            Err(_) => {
                new == 0.0
                    || self.is_count(old)
                    || self.is_amount(place, text, old)
                    || self.is_in_entry(place, text)
            }
        };
        let follows = varies || is_result && words.len() <= LABEL_WORDS_MAX;
        tracing::debug!(
            part = self.one.part.name(),
            varies,
            is_length,
            is_result,
            follows,
            "does a changed number follow users' data?"
        );
        (!is_length).then_some(unless_guessed(!follows, Reason::Unexplained))
    }

    /// Whether users have made so many entries: of those that the old answer lists, or else of any kind.
    fn is_count(&self, count: f64) -> bool {
        let old = self.one.views[0];
        let listed = lengths(old);
        let sent_in = |field: &str| self.sent.all.iter().filter(|one| one.field == field).count();
        let shown = old.places.keys().filter(|_| old.is_page).map(|place| old.order(place, self.sent).len());
        let made =
            self.sent.all.iter().map(|one| sent_in(&one.field)).filter(|made| *made > 1 || listed.is_empty());
        listed.values().copied().chain(shown).chain(made).any(|own| own as f64 == count)
    }

    /// Whether `total`, which stands in `text`, is a sum of sent amounts, or a product of one with a number beside it.
    fn is_amount(&self, place: &str, text: &str, total: f64) -> bool {
        let sent = Vec::from_iter(self.sent.all.iter().filter_map(|one| number(&one.value)));
        let others = self.neighbours(place, text).into_iter().filter(|(own, _)| own != place);
        let mut factors = others.filter_map(|(_, value)| number(value));
        let has_cents = template(text)
            .1
            .iter()
            .any(|word| word.rsplit_once('.').is_some_and(|(_, cents)| cents.len() == 2));
        self.sent.adds_up_to(total)
            || has_cents && sent.iter().any(|amount| amount.fract() != 0.0)
            || factors.any(|factor| sent.iter().any(|amount| (amount * factor - total).abs() < 0.005))
    }

    /// A field of a user's entry with a value that the old version gives only to other entries, or at other times.
    /// Only values that are `such` count.
    pub(super) fn restated(&self, place: &str, such: fn(&str) -> bool) -> Option<Deviation> {
        let [lost, found] = self.exchanged(place).filter(|_| !self.one.views[0].is_page)?;
        let counts = |value: &str| !is_blank(value) && such(value);
        let is_known = |value: &str| {
            let mut fields = self.all.iter().flat_map(|one| &one.views[0].fields);
            fields.any(|(own, known)| known == value && field_name(own) == field_name(place))
        };
        let lost = lost.only(|value| counts(value) && self.is_in_entry(place, value));
        let found = found.only(|value| {
            counts(value) && is_known(value) && lost.distinct().all(|old| !old.eq_ignore_ascii_case(value))
        });
        (!lost.is_empty() && !found.is_empty())
            .then(|| self.changed(place, &found, &lost, Reason::Unexplained))
    }

    /// A field of a user's entry that is left empty. A new field may be its successor. Its value may be volatile, as a time is.
    fn blanked(&self, place: &str) -> Option<Deviation> {
        let [old, new, repeat] = self.one.views;
        let value = old.in_order(place).find(|value| !is_blank(value) && quantity(value) != Some(0.0))?;
        let is_empty = |view: &View| !view.at(place).is_empty() && view.in_order(place).all(is_blank);
        let has_successor = new.places.keys().any(|own| !old.places.contains_key(own));
        let has_moved = has_successor && new.anywhere().count(value) > 0;
        (!old.is_page && is_empty(new) && is_empty(repeat) && !has_moved && self.is_in_entry(place, value))
            .then(|| {
                let text = format!("`{place}` is empty, and the old version fills it");
                let reason = unless_guessed(has_successor, Reason::LostWrite);
                Deviation::new(&self.one.part, place, Mismatch::Missing, reason, text).at(
                    place,
                    new.at(place),
                    old.at(place),
                    self.sent,
                )
            })
    }

    /// A list of stored entries that has fewer of them.
    fn shortened(&self) -> Option<Deviation> {
        let [old, new, _] = self.one.views;
        let [before, now, again] = self.one.views.map(lengths);
        worst(before.into_iter().filter(|_| self.one.source > Source::Code).filter_map(|(list, usual)| {
            let length = now.get(list).copied().or(has_empty_list(new, list).then_some(0))?;
            let is_stable =
                old.places.keys().any(|place| parent(place) == list && !old.volatile.contains(place));
            // A list beside a user's entry may be hard-coded, as its links are.
            let users = Vec::from_iter(
                old.fields.iter().filter(|(_, value)| length < usual && self.sent.is_in(value)),
            );
            let is_stored =
                length == 0 || users.is_empty() || users.iter().any(|(place, _)| place.starts_with(list));
            // A longer list may be cut by a new page size.
            let is_paged = length >= PAGE_MIN && length % 5 == 0;
            (length < usual && now.get(list) == again.get(list) && is_stable).then(|| {
                let text = format!("`{list}` has {length} of the old version's {usual} entries");
                let [found, expected] = [length, usual].map(|count| Values::of([count.to_string().as_str()]));
                let reason = unless_guessed(is_paged || !is_stored, Reason::LostWrite);
                Deviation::new(&self.one.part, list, Mismatch::Missing, reason, text)
                    .at(list, &found, &expected, self.sent)
            })
        }))
    }

    /// Users' entries in another order.
    fn reordered(&self, place: &str) -> Option<Deviation> {
        let views @ [old, new, _] = self.one.views;
        (old.at(place).total() > 1 && old.in_order(place).ne(new.in_order(place))).then_some(())?;
        let [before, now, again] = views.map(|view| view.order(place, self.sent));
        let is_stable =
            self.of_operation().flat_map(|one| one.views).all(|view| !view.unordered.contains(place));
        let is_same_set = BTreeSet::from_iter(&before) == BTreeSet::from_iter(&now);
        (before != now && now == again && is_stable && is_same_set).then_some(())?;
        // The values of one request, such as tags, are a set. Different fields in one place are a layout.
        let is_list = BTreeSet::from_iter(before.iter().map(|one| one.request)).len() == before.len()
            && before.iter().all(|one| one.field == before[0].field);
        let is_by_random_key = old.volatile.iter().filter(|key| parent(key) == parent(place)).any(|key| {
            views.iter().all(|view| view.in_order(key).is_sorted() && !view.in_order(key).all(is_figure))
        });
        let (usual, first) = before.iter().zip(&now).find(|(old, new)| old != new)?;
        (is_list && !is_by_random_key).then(|| {
            let [found, expected] = [first, usual].map(|one| Values::of([one.value.as_str()]));
            let text = format!(
                "its order changes: {} now comes before {}{}",
                found.words(),
                expected.words(),
                old.within(place)
            );
            Deviation::new(&self.one.part, "(order)", Mismatch::Changed, Reason::MayBeIntended, text)
                .at(place, &found, &expected, self.sent)
        })
    }
}
