//! What the new version must still do. It isn't right by definition.

use super::computed::{parent, unless_guessed};
use super::sent::{Input, digits, is_figure, number, words};
use super::view::{is_blank, is_within};
use super::{Deviation, Sent, Tables, Values, View};
use crate::outcomes::{Change, Entry, Mismatch, Part, Reason};
use sim::text::counted;
use std::collections::{BTreeMap, BTreeSet};

/// Each sent value in `view`, with its place.
fn shown<'a>(view: &'a View, sent: &'a Sent) -> BTreeSet<(&'a Input, &'a str)> {
    let values = view
        .places
        .iter()
        .flat_map(|(place, values)| values.distinct().map(move |value| (place.as_str(), value)));
    values
        .flat_map(|(place, value)| sent.found_in(value).into_iter().map(move |input| (input, place)))
        .collect()
}

/// Whether `view` has an empty list where `place` would be, outside any other list.
pub(super) fn has_empty_list(view: &View, place: &str) -> bool {
    view.places
        .iter()
        .any(|(list, values)| !list.contains("[]") && values.count("[]") > 0 && is_within(place, list))
}

/// What the new version's reads do to users' values, each with the index of its read.
///
/// A read has its operation, the old version's masked answer, and two of the new one. A value may move to another field or read.
/// But a read that still lists such values must list the same ones: else a filter, an update or a deletion has stopped working.
pub fn compare_reads(reads: &[(Part, [&View; 3])], sent: &Sent) -> Vec<(usize, Deviation)> {
    let found = Vec::from_iter(reads.iter().map(|(_, views)| views.map(|view| shown(view, sent))));
    let [listed_before, listed_now] = [0, 1].map(|version| {
        let all = reads.iter().zip(&found);
        BTreeSet::from_iter(all.flat_map(|((part, _), found)| {
            found[version].iter().map(move |(input, place)| (part, *place, &input.field))
        }))
    });
    let nothing = Values::default();
    let mut all = Vec::new();
    for (index, ((part, views @ [old, new, _]), [before, now, again])) in reads.iter().zip(&found).enumerate()
    {
        all.extend(doubled(part, *views, sent).map(|one| (index, one)));
        let is_gone = |(input, place): &&(&Input, &str)| {
            !input.may_be_in(&new.text) && !again.contains(&(*input, *place))
        };
        for (input, place) in before.iter().filter(is_gone) {
            let value = Values::of([input.value.as_str()]);
            let is_listed = listed_now.contains(&(part, *place, &input.field))
                || has_empty_list(new, place)
                || has_lost_entry([old, new], input, place, sent);
            let text = if reads.iter().all(|(_, [_, new, _])| !input.may_be_in(&new.text)) {
                format!(
                    "no read shows {} any more, which a user has sent as `{}`",
                    value.words(),
                    input.field
                )
            } else if is_listed && !old.volatile.contains(*place) && !has_excerpt(new, input) {
                format!(
                    "it leaves out {}{}, which the old version shows here",
                    value.words(),
                    old.within(place)
                )
            } else {
                continue;
            };
            // A page may spell a date in words.
            let reason = if old.is_page && is_figure(&input.value) {
                Reason::MayBeIntended
            } else {
                Reason::LostWrite
            };
            all.push((
                index,
                Deviation::new(part, &input.value, Mismatch::Missing, reason, text)
                    .at(place, &nothing, &value, sent),
            ));
        }
        for (input, place) in now
            .intersection(again)
            .filter(|(input, _)| !is_figure(&input.value) && !input.may_be_in(&old.text))
        {
            if (listed_before.contains(&(part, *place, &input.field)) || has_empty_list(old, place))
                && !old.volatile.contains(*place)
            {
                let value = Values::of([input.value.as_str()]);
                let text = format!(
                    "it shows {}{}, which the old version doesn't show here",
                    value.words(),
                    new.within(place)
                );
                all.push((
                    index,
                    Deviation::new(part, &input.value, Mismatch::Extra, Reason::Unexplained, text)
                        .at(place, &value, &nothing, sent),
                ));
            }
        }
    }
    let mut of_pages = off_pages(reads, sent);
    of_pages.retain(|(_, one)| all.iter().all(|(_, known)| known.key != one.key));
    [all, of_pages].concat()
}

/// The texts that no page shows any more. People don't read an API, and markup may split a text over several elements.
fn off_pages(reads: &[(Part, [&View; 3])], sent: &Sent) -> Vec<(usize, Deviation)> {
    let pages = || reads.iter().enumerate().filter(|(_, (_, [old, ..]))| old.is_page);
    let gone = |input: &Input| {
        let (index, (part, _)) = pages().find(|(_, (_, [old, ..]))| input.may_be_in(&old.text))?;
        pages()
            .all(|(_, (_, [_, new, again]))| {
                !has_excerpt(new, input) && !input.may_be_in(&new.text) && !input.may_be_in(&again.text)
            })
            .then(|| {
                let value = Values::of([input.value.as_str()]);
                let text = format!(
                    "no page shows {} any more, which a user has sent as `{}`",
                    value.words(),
                    input.field
                );
                let one = Deviation::new(part, &input.value, Mismatch::Missing, Reason::LostWrite, text);
                (index, one.at(&input.field, &Values::default(), &value, sent))
            })
    };
    sent.all.iter().filter(|input| input.is_sentence()).filter_map(gone).collect()
}

/// Whether `view` has the start of `input`, and marks it as cut.
fn has_excerpt(view: &View, input: &Input) -> bool {
    let mut starts =
        view.fields.iter().filter_map(|(_, value)| value.strip_suffix('…').or(value.strip_suffix("...")));
    view.is_page && starts.any(|start| !start.is_empty() && input.value.starts_with(start.trim_end()))
}

/// Whether a read has lost the whole entry that had `input` at `place`, as when a search finds nothing. One field may leave a read.
fn has_lost_entry([old, new]: [&View; 2], input: &Input, place: &str, sent: &Sent) -> bool {
    let is_telling = |one: &&Input| if old.is_page { one.is_sentence() } else { sent.is_in(&one.value) };
    let left = Vec::from_iter(sent.all.iter().filter(is_telling).filter(|one| one.may_be_in(&new.text)));
    // A link names its entry.
    let is_link = place.split(['>', '.']).any(|name| name == "a");
    let is_replaced = left.iter().any(|one| one.request == input.request || !one.may_be_in(&old.text));
    let is_own = |(own, value): &(String, String)| own == place && sent.found_in(value).contains(&input);
    let row = old.entities.iter().filter(|row| row.iter().any(is_own)).min_by_key(|row| row.len());
    let keeps_rest = match old.is_page {
        true => row.is_some_and(|row| {
            !row.iter().all(is_own) && row.iter().all(|field| is_own(field) || new.fields.contains(field))
        }),
        false => {
            !new.places.contains_key(place)
                && new.places.keys().any(|own| parent(own) == parent(place) && old.places.contains_key(own))
        }
    };
    input.is_sentence() && (left.is_empty() && !keeps_rest || old.is_page && is_link && !is_replaced)
}

pub(super) fn format_of(figure: &str) -> String {
    figure.replace(|sign: char| sign.is_ascii_digit(), "0")
}

/// The fields of an answer or a call that passed on a sent value, in any unit, and now have another.
pub fn compare_echoes(part: &Part, views: [&View; 3], sent: &Sent) -> Vec<Deviation> {
    altered(part, views, sent).chain(converted(part, views, sent)).collect()
}

/// The fields that give a sent time or amount in another unit, and now have other digits.
fn converted(part: &Part, [old, new, repeat]: [&View; 3], sent: &Sent) -> impl Iterator<Item = Deviation> {
    let formats = |values: &Values| BTreeSet::from_iter(values.distinct().map(format_of));
    let stable = old.places.iter().filter(|(place, _)| !old.is_page && !old.volatile.contains(*place));
    stable.filter_map(move |(place, before)| {
        let now = new.at(place);
        (now != before && now == repeat.at(place) && now.total() == before.total()).then_some(())?;
        let input = sent.all.iter().find(|one| one.field == field_name(place) && is_figure(&one.value))?;
        // An amount with other digits is computed, as a tax is.
        let is_amount = input.value.parse::<f64>().is_ok();
        (!is_amount || before.distinct().any(|value| digits(value) == digits(&input.value))).then_some(())?;
        let lost = before.without(now);
        let found = now.without(before);
        let is_echoed = before.distinct().any(|value| value == input.value);
        let has_other_digits = |now: &str| lost.distinct().all(|old| digits(old) != digits(now));
        let is_other_amount =
            is_amount && found.distinct().all(|now| number(now).is_some() && has_other_digits(now));
        (!is_echoed && (formats(&lost) == formats(&found) || is_other_amount)).then(|| {
            let [has, had] = [&found, &lost].map(|values| sent.quote(values));
            let text = format!(
                "`{place}` has {has} instead of {had}, though users have sent the same `{}`",
                input.field
            );
            Deviation::new(part, place, Mismatch::Changed, Reason::Unexplained, text)
                .at(place, &found, &lost, sent)
        })
    })
}

pub(super) fn field_name(place: &str) -> &str {
    place.trim_end_matches("[]").rsplit('.').next().unwrap_or(place)
}

/// Whether `found` is the `sent` value in another spelling.
fn is_same(sent: &str, found: &str) -> bool {
    match number(sent) {
        Some(sent) => number(found) == Some(sent),
        None if is_figure(sent) => digits(sent) == digits(found),
        None => words(found).contains(&words(sent)),
    }
}

/// The fields that gave back what was sent, and now have something else. Under the same name, that also covers flags and small numbers.
fn altered(part: &Part, [old, new, repeat]: [&View; 3], sent: &Sent) -> impl Iterator<Item = Deviation> {
    old.places.iter().filter(|(place, _)| !old.is_page && !old.volatile.contains(*place)).filter_map(
        move |(place, before)| {
            let now = new.at(place);
            (now != before && now == repeat.at(place) && now.total() == before.total()).then_some(())?;
            // Under another name, a text may give way to another that a user has sent, as a login does to a full name.
            let is_excerpt =
                |value: &str| before.distinct().any(|old| words(old).contains(words(value).trim_end()));
            let is_invented = now
                .without(before)
                .distinct()
                .all(|value| !is_blank(value) && !sent.is_in(value) && !is_excerpt(value));
            let is_its_field = |one: &Input| {
                one.field == field_name(place)
                    || is_invented && !is_figure(&one.value) && sent.is_in(&one.value)
            };
            // A field that is left empty for its successor loses nothing.
            let has_moved = |value: &str| {
                new.places
                    .iter()
                    .any(|(other, values)| !old.places.contains_key(other) && values.count(value) > 0)
            };
            let lost = before.only(|value| {
                let times = sent
                    .all
                    .iter()
                    .filter(|one| {
                        is_its_field(one) && is_same(&one.value, value) && is_same(value, &one.value)
                    })
                    .count();
                now.only(|found| is_same(value, found)).total() < times.min(before.count(value))
                    && !has_moved(value)
            });
            (!lost.is_empty()).then(|| {
                let found = now.without(before);
                let text = format!(
                    "`{place}` has {} instead of {}, which a user has sent",
                    sent.quote(&found),
                    sent.quote(&lost)
                );
                Deviation::new(part, place, Mismatch::Changed, Reason::LostWrite, text)
                    .at(place, &found, &lost, sent)
            })
        },
    )
}

/// The lists that have a user's entry twice as often. Entries that differ in a word, as events do, aren't copies.
fn doubled(part: &Part, [old, new, repeat]: [&View; 3], sent: &Sent) -> impl Iterator<Item = Deviation> {
    old.places.iter().filter_map(move |(place, before)| {
        let kinds = |view: &View, value: &str| {
            let own = view
                .entities
                .iter()
                .filter(|entity| entity.iter().any(|field| field.0 == *place && field.1 == value));
            let wording = own.map(|entity| {
                Vec::from_iter(entity.iter().filter(|(_, value)| !value.contains(char::is_numeric)))
            });
            BTreeSet::from_iter(wording).len().max(1)
        };
        let is_doubled = |value: &str| {
            [new, repeat].iter().all(|view| view.at(place).count(value) >= 2 * before.count(value))
                && sent.is_in(value)
                && kinds(new, value) <= kinds(old, value)
        };
        let expected = Some(before.only(is_doubled)).filter(|values| !values.is_empty())?;
        let found = new.at(place).only(|value| expected.count(value) > 0);
        let text = format!(
            "it shows {}{}, and the old version {}",
            sent.quote(&found),
            new.within(place),
            sent.quote(&expected)
        );
        Some(
            Deviation::new(part, place, Mismatch::Doubled, Reason::DoneTwice, text)
                .at(place, &found, &expected, sent),
        )
    })
}

/// The sent values that all `references` store, and that are neither in `got` nor `elsewhere`, each with the index of its request.
pub fn unstored(
    references: &[&Tables],
    got: &Tables,
    sent: &Sent,
    elsewhere: &[&View],
) -> Vec<(usize, Deviation)> {
    unstored_unless(references, got, sent, elsewhere, true)
}

/// The same. A new figure with the digits of a sent one stands for it only if `digits_suffice`.
pub(super) fn unstored_unless(
    references: &[&Tables],
    got: &Tables,
    sent: &Sent,
    elsewhere: &[&View],
    digits_suffice: bool,
) -> Vec<(usize, Deviation)> {
    let stored = Vec::from_iter(references.iter().map(|tables| {
        let lasting = tables.iter().filter(|(_, table)| !table.is_transient);
        let values = lasting.flat_map(|(name, table)| table.values().map(move |value| (name, value)));
        BTreeMap::from_iter(
            values.flat_map(|(name, value)| sent.found_in(value).into_iter().map(move |input| (input, name))),
        )
    }));
    let kept = BTreeSet::from_iter(
        got.values().flat_map(|table| table.values()).flat_map(|value| sent.found_in(value)),
    );
    let lost = |(input, table): (&&Input, &&String)| {
        // One version may store an amount or a time in another unit, which mostly keeps its digits.
        let may_be_converted = references.len() == 1 && is_figure(&input.value);
        let is_new =
            |value: &str| !references[0].values().flat_map(|table| table.values()).any(|old| old == value);
        let has_its_digits = |value: &str| {
            digits_suffice && is_figure(value) && digits(value) == digits(&input.value) && is_new(value)
        };
        let is_lost = !kept.contains(input)
            && stored.iter().all(|own| own.contains_key(input))
            // A database that no program has opened yet isn't seen.
            && stored.iter().any(|own| got.contains_key(own[input]))
            && !(may_be_converted && got.values().flat_map(|table| table.values()).any(has_its_digits))
            && !elsewhere.iter().any(|view| input.may_be_in(&view.text));
        is_lost.then(|| {
            let value = Values::of([input.value.as_str()]);
            let text = format!(
                "no store has {}, which a user has sent as `{}`; the old version keeps it in {table}",
                value.words(),
                input.field
            );
            let one = Deviation::new(
                &Part::Table((*table).clone()),
                &input.value,
                Mismatch::Missing,
                unless_guessed(may_be_converted, Reason::LostWrite),
                text,
            );
            (input.request, one.at(&input.field, &Values::default(), &value, sent))
        })
    };
    stored.first().into_iter().flatten().filter_map(lost).collect()
}

/// The mails and calls that `got` makes less often than all `references`, or twice as often. Each is named by its recipient or route.
pub fn compare_calls(references: &[&[String]], got: &[String]) -> Vec<Deviation> {
    let compare = |name: &String| {
        let count = |calls: &[String]| calls.iter().filter(|own| own.eq_ignore_ascii_case(name)).count();
        let least = references.iter().map(|calls| count(calls)).min().filter(|least| *least > 0)?;
        let most = references.iter().map(|calls| count(calls)).max()?;
        let (kind, reason) = match count(got) {
            found if found < least => (Mismatch::Missing, Reason::Unexplained),
            found if found >= 2 * most => (Mismatch::Doubled, Reason::Unexplained),
            _ => return None,
        };
        let text = match count(got) {
            0 => format!("the {name} is never sent"),
            found => format!("the {name} is sent {} instead of {least}", counted(found, "time")),
        };
        Some(Deviation::new(&Part::Call(name.clone()), "(count)", kind, reason, text))
    };
    BTreeSet::from_iter(references.first().into_iter().copied().flatten())
        .into_iter()
        .filter_map(compare)
        .collect()
}

/// How the rows that one request writes differ in the tables that are `shared` by both schemas.
///
/// A vanished update fails only if it `is_felt`: a later read gives something else. So does one of several deletions.
pub fn compare_writes(
    old: &[Entry],
    new: &[Entry],
    shared: &BTreeSet<String>,
    is_felt: bool,
) -> Vec<Deviation> {
    const ADDS: &str = "adds a row to";
    const DELETES: &str = "deletes a row of";
    let [before, now] = [old, new].map(|entries| {
        let mut counts = BTreeMap::<_, usize>::new();
        for Entry { part, change, .. } in entries.iter().filter(|entry| matches!(entry.part, Part::Table(_)))
        {
            let verb = match change {
                Change::Added => ADDS,
                Change::Updated(_) => "updates a row of",
                Change::Removed(_) => DELETES,
            };
            *counts.entry((part, verb)).or_default() += 1;
        }
        counts
    });
    let gained = Vec::from_iter(now.keys().filter(|write| !before.contains_key(write)));
    let compare = |(write @ (part, verb), usual): (&(&Part, &str), &usize)| {
        let name = part.name();
        let instead = gained.iter().find(|(other, own)| *verb != ADDS || *own == ADDS || other == part);
        let (kind, reason, text) = match (now.get(write), instead) {
            (None, Some((other, own))) => (
                Mismatch::Missing,
                Reason::MayBeIntended,
                format!("it no longer {verb} {name}, but {own} {}", other.name()),
            ),
            (None, None) => {
                // Rows that were deleted and added again may now stay.
                let was_rewritten = before.get(&(*part, ADDS)) == before.get(&(*part, DELETES))
                    && now.keys().all(|(own, _)| own != part);
                let is_its_work =
                    *verb == ADDS || *verb == DELETES && now.keys().all(|(_, own)| *own != DELETES);
                let reason = if is_its_work && !was_rewritten || is_felt {
                    Reason::LostWrite
                } else {
                    Reason::MayBeIntended
                };
                (Mismatch::Missing, reason, format!("it no longer {verb} {name}"))
            }
            (Some(found), _) if *verb == DELETES && found > usual && !now.contains_key(&(*part, ADDS)) => (
                Mismatch::Other,
                Reason::Unexplained,
                format!("it deletes {found} rows of {name} instead of {usual}"),
            ),
            (Some(found), _) if *found >= 2 * usual => (
                Mismatch::Doubled,
                Reason::MayBeIntended,
                format!("it {verb} {name} {found} times instead of {usual}"),
            ),
            (Some(_), _) => return None,
        };
        Some(Deviation::new(part, verb, kind, reason, text))
    };
    let mut all = Vec::from_iter(
        before.iter().filter(|((part, _), _)| shared.contains(part.name())).filter_map(compare),
    );
    all.sort_by_key(|one| one.difference.severity);
    all
}
