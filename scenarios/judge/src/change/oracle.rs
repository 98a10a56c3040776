//! Compares what a stage gives with what each version gives alone. It knows no names.

use super::{Clues, Harm};
use crate::fields::cut;
use invariants::outcomes::Fields;
use std::collections::{BTreeMap, BTreeSet};

/// The place of an answer that has no fields.
pub(super) const WHOLE: &str = "the answer";
const NULL: &str = "null";
const EMPTY: [&str; 4] = [NULL, "", "[]", "{}"];
/// The most values that a sentence names, and the most letters of each.
const NAMED_MAX: usize = 3;
const LETTERS_MAX: usize = 60;

/// How often each value occurs. The order of a list doesn't count.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Values(BTreeMap<String, usize>);

impl Values {
    fn combined(&self, other: &Self, count: impl Fn(usize, usize) -> usize) -> Self {
        let counts =
            self.0.iter().map(|(value, own)| (value, count(*own, other.0.get(value).copied().unwrap_or(0))));
        Self(counts.filter(|(_, count)| *count > 0).map(|(value, count)| (value.clone(), count)).collect())
    }

    pub(super) fn without(&self, other: &Self) -> Self {
        self.combined(other, usize::saturating_sub)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn count(&self) -> usize {
        self.0.values().sum()
    }

    pub(super) fn words(&self) -> String {
        let short = |value: &str| cut(&Vec::from_iter(value.split_whitespace()).join(" "), LETTERS_MAX);
        let word = |(value, count): (&String, &usize)| match count {
            1 => format!("`{}`", short(value)),
            _ => format!("`{}` {count} times", short(value)),
        };
        let mut words = Vec::from_iter(self.0.iter().take(NAMED_MAX).map(word));
        words.extend((self.0.len() > NAMED_MAX).then(|| format!("and {} more", self.0.len() - NAMED_MAX)));
        if words.is_empty() { "nothing".to_owned() } else { words.join(", ") }
    }
}

/// Values by field or column.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Places(BTreeMap<String, Values>);

impl Places {
    pub(super) fn add(&mut self, prefix: &str, fields: Fields) {
        // An empty table has its place too.
        self.0.entry(prefix.to_owned()).or_default();
        for (path, value) in fields {
            let values = self.0.entry(format!("{prefix}{path}")).or_default();
            *values.0.entry(value.unwrap_or_else(|| NULL.to_owned())).or_default() += 1;
        }
    }

    pub(super) fn at(&self, place: &str) -> &Values {
        static NOTHING: Values = Values(BTreeMap::new());
        self.0.get(place).unwrap_or(&NOTHING)
    }

    /// The places at which `other` has other values.
    pub(super) fn differing(&self, other: &Self) -> BTreeSet<String> {
        self.0
            .keys()
            .chain(other.0.keys())
            .filter(|place| self.at(place) != other.at(place))
            .cloned()
            .collect()
    }

    /// All values that say something, wherever they stand, but for those at the places `left_out`.
    fn anywhere(&self, left_out: &BTreeSet<String>) -> Values {
        let mut all = Values::default();
        let values =
            self.0.iter().filter(|(place, _)| !left_out.contains(*place)).flat_map(|(_, values)| &values.0);
        for (value, count) in values.filter(|(value, _)| !EMPTY.contains(&value.as_str())) {
            *all.0.entry(value.clone()).or_default() += count;
        }
        all
    }
}

/// What comes of one request.
#[derive(Clone, Debug, Default)]
pub(super) struct Outcome {
    /// The address that it was sent to.
    pub(super) target: String,
    /// Whether it had hidden fields that the recording lacks.
    pub(super) has_new_fields: bool,
    pub(super) status: Option<u16>,
    /// The pattern of the address that it redirects to.
    pub(super) location: Option<String>,
    /// Its status and first words, or why it has no answer.
    pub(super) brief: String,
    pub(super) is_page: bool,
    /// The values of its answer, and of its outgoing calls and mails.
    pub(super) places: Places,
    /// The names of those calls.
    pub(super) calls: BTreeSet<String>,
    /// The stores that it writes to while its user waits.
    pub(super) written: BTreeSet<String>,
    /// The stores from which its job is taken.
    pub(super) queues: BTreeSet<String>,
    pub(super) job_error: Option<String>,
    pub(super) clues: Clues,
}

impl Outcome {
    pub(super) fn class(&self) -> u16 {
        self.status.map_or(5, |status| status / 100)
    }
}

/// What the versions make of one request, each alone.
#[derive(Clone, Copy)]
pub(super) struct References<'a> {
    pub(super) old: &'a Outcome,
    /// Without it, only failures count: a bad configuration must not become the reference.
    pub(super) new: Option<&'a Outcome>,
    /// The new version once more, which shows what is stable there.
    pub(super) repeat: Option<&'a Outcome>,
    /// The places that differ between repeats of the old version.
    pub(super) volatile: &'a BTreeSet<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Difference {
    pub(super) harm: Harm,
    /// The field or value that it is about; empty for the whole request.
    pub(super) place: String,
    pub(super) text: String,
}

impl Difference {
    pub(super) fn new(harm: Harm, place: &str, text: String) -> Self {
        Self { harm, place: place.to_owned(), text }
    }
}

/// How `got` fails where `usual` doesn't.
fn failure(usual: &Outcome, got: &Outcome) -> Option<Difference> {
    let missing = usual.calls.difference(&got.calls).next();
    let untaken = usual.queues.iter().find(|queue| got.written.contains(*queue) && got.queues.is_empty());
    let (harm, text) = if got.class() != usual.class() && (usual.class() < 4 || got.class() == 5) {
        (Harm::Fails, format!("it gets {}, in place of status {}", got.brief, usual.status.unwrap_or(0)))
    } else if let Some(error) = got.job_error.as_ref().filter(|_| usual.job_error.is_none()) {
        (Harm::JobFails, error.clone())
    } else if let Some(queue) = untaken {
        (Harm::JobFails, format!("no worker takes its job from {queue}"))
    } else {
        let call = missing.filter(|_| got.clues.error.is_some() && usual.clues.error.is_none())?;
        (Harm::Fails, format!("it logs an error, and leaves out the {call}"))
    };
    Some(Difference::new(harm, "", text))
}

impl References<'_> {
    /// All in which `got` differs from both versions, the worst first.
    pub(super) fn judge(&self, got: &Outcome) -> Vec<Difference> {
        let old = self.old;
        let Some(new) = self.new else { return Vec::from_iter(failure(old, got)) };
        if let Some(failure) = failure(old, got).filter(|_| failure(new, got).is_some()) {
            return vec![failure];
        } else if (old.class(), &old.location) != (new.class(), &new.location) {
            return Vec::new();
        } else if (got.class(), &got.location) != (old.class(), &old.location) {
            let harm = if old.class() < 4 { Harm::Fails } else { Harm::Differs };
            return vec![Difference::new(
                harm,
                "",
                format!("it gets {}, in place of {}", got.brief, old.brief),
            )];
        }
        let common =
            old.places.anywhere(self.volatile).combined(&new.places.anywhere(self.volatile), usize::min);
        let lost = common.without(&got.places.anywhere(&BTreeSet::new()));
        let mut all = Vec::from_iter(lost.0.keys().map(|value| {
            let place = old.places.0.iter().find(|(_, values)| !old.is_page && values.0.contains_key(value));
            let place = place.map(|(place, _)| format!(" in `{place}`")).unwrap_or_default();
            let text = format!("it lacks `{}`{place}, which both versions give", cut(value, LETTERS_MAX));
            Difference::new(Harm::Lost, value, text)
        }));
        let places = old.places.differing(&got.places);
        let stable = places.difference(self.volatile).filter(|_| !got.is_page);
        all.extend(stable.filter_map(|place| self.at_place(place, new, got)));
        all.sort_by_key(|difference| difference.harm);
        all
    }

    fn at_place(&self, place: &str, new: &Outcome, got: &Outcome) -> Option<Difference> {
        let [old, new, got] = [self.old, new, got].map(|outcome| outcome.places.at(place));
        // A place that neither has is an unfilled part of something that one of them has.
        if old == new && !old.is_empty() {
            let text = format!("`{place}` has {}, and both versions give {}", got.words(), old.words());
            return Some(Difference::new(Harm::Differs, place, text));
        }
        let unknown = |own, theirs| if theirs == 0 { own } else { 0 };
        let third = got.combined(old, unknown).combined(new, unknown);
        (!third.is_empty() && self.repeat?.places.at(place) == new).then(|| {
            let [third, old, new] = [&third, old, new].map(Values::words);
            let text = format!("`{place}` has {third}; the old version gives {old}, and the new one {new}");
            Difference::new(Harm::ThirdValue, place, text)
        })
    }

    /// What the new version does differently, in a few words each.
    pub(super) fn intended(&self) -> Vec<String> {
        let (old, Some(new), Some(repeat)) = (self.old, self.new, self.repeat) else { return Vec::new() };
        if old.status != new.status {
            return vec![format!(
                "status {} in place of {}",
                new.status.unwrap_or(0),
                old.status.unwrap_or(0)
            )];
        }
        let words = |place: &String| match [old, new, repeat].map(|outcome| outcome.places.at(place)) {
            [before, now, again] if old.is_page => {
                let added = now.combined(again, usize::min).without(before);
                (!added.is_empty()).then(|| "other texts".to_owned())
            }
            [before, ..] if before.is_empty() => Some(format!("adds `{place}`")),
            [_, now, _] if now.is_empty() => Some(format!("drops `{place}`")),
            [before, now, again] => (now == again && !self.volatile.contains(place)).then(|| {
                format!("`{place}` has {} for {}", now.without(before).words(), before.without(now).words())
            }),
        };
        old.places.differing(&new.places).iter().filter_map(words).collect()
    }

    /// A field that the new version still has, but leaves empty. Such a loss would else become the reference.
    pub(super) fn emptied(&self) -> Option<Difference> {
        let (new, vanished) = (
            &self.new.filter(|new| new.status == self.old.status && new.class() == 2)?.places,
            self.vanished(),
        );
        new.0.iter().find_map(|(place, now)| {
            let is_within = |own: &str| {
                place == WHOLE
                    || own
                        .strip_prefix(place)
                        .is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
            };
            (!now.is_empty() && now.0.keys().all(|value| EMPTY.contains(&value.as_str()))).then_some(())?;
            let before = self.old.places.0.iter().filter(|(own, _)| is_within(own));
            let lost = before
                .map(|(_, values)| values.combined(&vanished, usize::min))
                .find(|lost| !lost.is_empty())?;
            let text = format!("`{place}` is empty, and the old version gives {}", lost.words());
            Some(Difference::new(Harm::Emptied, place, text))
        })
    }

    /// The stable values that only the old version shows.
    pub(super) fn vanished(&self) -> Values {
        let new = self.new.filter(|new| !new.is_page).unwrap_or(self.old);
        self.old.places.anywhere(self.volatile).without(&new.places.anywhere(&BTreeSet::new()))
    }
}

/// The values that `got` lacks in the columns on which both versions agree. An application may note its upgrade in a table that no
/// request `writes`, so another value there only warns.
pub(super) fn lost_rows(
    [old, new]: [&Places; 2],
    got: &Places,
    writes: impl Fn(&str) -> bool,
) -> Vec<Difference> {
    let lost = |(place, values): (&String, &Values)| {
        let got = got.0.get(place).filter(|_| values == new.at(place))?;
        let (mut lost, mut gained) = (values.without(got), got.without(values));
        lost.0.remove(NULL);
        gained.0.retain(|value, _| !EMPTY.contains(&value.as_str()));
        let (harm, text) = match gained.count() < lost.count() || writes(place) {
            true => (Harm::Lost, format!("it lacks {}, which both versions store", lost.words())),
            false => (
                Harm::ThirdValue,
                format!("it has {}, and a new installation of either {}", gained.words(), lost.words()),
            ),
        };
        (!lost.is_empty()).then(|| Difference::new(harm, place, text))
    };
    let mut all = Vec::from_iter(old.0.iter().filter_map(lost));
    all.sort_by_key(|difference| difference.harm);
    all
}

/// The columns in which both runs of the new version store the same, and the old one as many other values.
pub(super) fn changed_columns(old: &Places, [new, repeat]: [&Places; 2]) -> Vec<String> {
    let is_changed =
        |place: &String| old.at(place).count() == new.at(place).count() && new.at(place) == repeat.at(place);
    old.differing(new).into_iter().filter(is_changed).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome(status: u16, json: &str) -> Outcome {
        let mut places = Places::default();
        places.add("", crate::fields::of_body(json.as_bytes()));
        Outcome { status: Some(status), places, ..Outcome::default() }
    }

    fn worst(old: &Outcome, new: Option<&Outcome>, got: &Outcome) -> Option<Harm> {
        let references = References { old, new, repeat: new, volatile: &["at".to_owned()].into() };
        references.judge(got).first().map(|difference| difference.harm)
    }

    #[test]
    fn a_stage_must_agree_where_the_versions_do() {
        let old = outcome(200, r#"{"name": "tea", "version": 1, "tags": ["a"], "at": 5}"#);
        let new = outcome(200, r#"{"title": "tea", "version": 2, "tags": ["a"], "at": 5}"#);
        for (got, expected) in [
            (r#"{"title": "tea", "version": 1, "tags": ["a"], "at": 6}"#, None),
            (r#"{"title": null, "version": 2, "tags": ["a"]}"#, Some(Harm::Lost)),
            (r#"{"name": "tea", "version": 2, "tags": ["a", "a"]}"#, Some(Harm::Differs)),
            (r#"{"name": "tea", "version": 3, "tags": ["a"]}"#, Some(Harm::ThirdValue)),
        ] {
            assert_eq!(worst(&old, Some(&new), &outcome(200, got)), expected, "{got}");
        }
        assert_eq!(worst(&old, Some(&new), &outcome(500, "{}")), Some(Harm::Fails));
    }

    #[test]
    fn a_new_version_that_fails_is_no_reference_until_it_is_accepted() {
        let (old, broken) = (outcome(200, "{}"), outcome(503, "{}"));
        assert_eq!(worst(&old, None, &broken), Some(Harm::Fails));
        assert_eq!(worst(&old, Some(&broken), &broken), None);
        assert_eq!(worst(&outcome(404, "{}"), None, &old), None);
    }

    #[test]
    fn a_field_that_is_left_empty_is_no_intended_change_but_one_that_is_dropped_or_moved_is() {
        let old = outcome(200, r#"{"name": "tea", "tags": [{"id": 7}]}"#);
        for (new, expected) in [
            (r#"{"name": null, "tags": [{"id": 7}]}"#, Some("name")),
            (r#"{"name": "tea", "tags": []}"#, Some("tags")),
            (r#"{"name": null, "title": "tea", "note": ""}"#, None),
        ] {
            let new = outcome(200, new);
            let references =
                References { old: &old, new: Some(&new), repeat: None, volatile: &BTreeSet::new() };
            assert_eq!(references.emptied().map(|one| one.place).as_deref(), expected);
        }
    }

    #[test]
    fn an_upgrade_may_change_a_row_that_no_request_writes_but_not_empty_it() {
        let rows = |value: &str| outcome(200, &format!(r#"{{"revision": {value}}}"#)).places;
        for (value, is_written, expected) in
            [("1", false, Harm::ThirdValue), ("null", false, Harm::Lost), ("1", true, Harm::Lost)]
        {
            assert_eq!(lost_rows([&rows("0"); 2], &rows(value), |_| is_written)[0].harm, expected);
        }
    }

    #[test]
    fn a_job_must_be_taken_if_it_is_still_queued() {
        let queued = Outcome { written: ["redis".to_owned()].into(), ..outcome(202, "{}") };
        let done = Outcome { queues: queued.written.clone(), ..queued.clone() };
        assert_eq!(worst(&done, None, &queued), Some(Harm::JobFails));
        assert_eq!(worst(&done, None, &outcome(202, "{}")), None);
    }
}
