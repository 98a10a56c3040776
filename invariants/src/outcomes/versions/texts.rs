//! Users' values, sign by sign. The other comparisons know a text by its first words, and so miss its escaping, punctuation and end.

use super::alone::{field_name, format_of};
use super::computed::unless_guessed;
use super::sent::{Input, digits, is_figure, number};
use super::view::is_code;
use super::{Deviation, Renumbering, Sent, Tables, Values, View};
use crate::outcomes::{Mismatch, Part, Reason};

/// The length of the character reference, tag, percent code, quoted sign or misread UTF-8 with which `text` begins.
fn escape(text: &str) -> Option<usize> {
    let mut signs = text.chars();
    let first = signs.next()?;
    let second = signs.next()?;
    match first {
        '&' => text
            .find(';')
            .filter(|end| text[1..*end].chars().all(|sign| sign.is_ascii_alphanumeric() || sign == '#'))
            .map(|end| end + 1),
        '<' if second.is_ascii_alphabetic() || second == '/' => {
            text.find('>').filter(|end| !text[..*end].contains('@')).map(|end| end + 1)
        }
        '%' if second.is_ascii_hexdigit() && signs.next()?.is_ascii_hexdigit() => Some(3),
        '\\' if "'\"".contains(second) => Some(2),
        'Â'..='ô' if ('\u{80}'..='¿').contains(&second) => Some(4),
        _ => None,
    }
}

/// The ASCII letters and digits of `text` outside its escapes, and the number of those.
fn unescaped(mut text: &str) -> (String, usize) {
    let mut plain = String::new();
    let mut count = 0;
    while let Some(sign) = text.chars().next() {
        let length = escape(text);
        count += usize::from(length.is_some());
        plain.extend((length.is_none() && sign.is_ascii_alphanumeric()).then_some(sign));
        text = &text[length.unwrap_or(sign.len_utf8())..];
    }
    (plain, count)
}

/// Whether `new` is `old` with more escapes.
fn is_escaped(old: &str, new: &str) -> bool {
    // An address needs its percent codes.
    if old.contains('/') && new.contains('/') && new.contains('%') {
        return false;
    }
    let [(old, usual), (new, count)] = [old, new].map(unescaped);
    usual == 0 && count > 0 && !old.is_empty() && old == new
}

/// Whether `found` has all of the `sent` text. Case doesn't matter in a single word, such as a tag or a mail address.
fn is_intact(sent: &str, found: &str) -> bool {
    let lines = |text: &str| {
        let lines = text.lines().map(|line| Vec::from_iter(line.split_whitespace()).join(" "));
        Vec::from_iter(lines.filter(|line| !line.is_empty())).join("\n")
    };
    let [sent, found] = [sent.trim_end_matches('/'), found].map(lines);
    let keeps_capitals = !sent.contains([' ', '/']) || found.contains(char::is_uppercase);
    found.contains(&sent) || keeps_capitals && found.to_lowercase().contains(&sent.to_lowercase())
}

/// Whether `value` is just what was sent. A long one is kept as its start and its digest.
fn is_echo(input: &Input, value: &str) -> bool {
    input.value == value || value.rsplit_once("… ").is_some_and(|(start, _)| input.value.starts_with(start))
}

pub(super) fn deviation(
    part: &Part,
    [place, within]: [&str; 2],
    found: &Values,
    lost: &str,
    reason: Reason,
    sent: &Sent,
) -> Deviation {
    let lost = Values::of([lost]);
    let text = format!("it has {} instead of {}{within}", sent.quote(found), sent.quote(&lost));
    Deviation::new(part, place, Mismatch::Changed, reason, text).at(place, found, &lost, sent)
}

/// A user's text that the new version escapes once more or once less, or gives back with other signs.
pub(super) fn garbled(part: &Part, [old, new, repeat]: [&View; 3], sent: &Sent) -> Option<Deviation> {
    let in_place = |place: &String| {
        let now = new.at(place).common(repeat.at(place));
        let found = Some(now.without(old.at(place))).filter(|found| !found.is_empty())?;
        let lost = old.at(place).without(&now);
        let value = lost.distinct().find(|value| {
            let is_own_field = |one: &Input| one.field == field_name(place) && is_echo(one, value);
            let is_cut = !old.is_page
                && now.total() == old.at(place).total()
                && sent.all.iter().any(is_own_field)
                && now.distinct().all(|now| !is_intact(value, now))
                && new.anywhere().count(value) == 0;
            sent.is_in(value)
                && !is_figure(value)
                && (is_cut || found.distinct().any(|now| is_escaped(value, now)))
        })?;
        Some(deviation(part, [place, &old.within(place)], &found, value, Reason::Unexplained, sent))
    };
    let found = old.differing(new).iter().filter(|place| !is_code(place)).find_map(in_place);
    found.or_else(|| of_markup(part, [old, new], sent))
}

/// A page that shows its markup around a user's text, or takes a user's text for markup.
fn of_markup(part: &Part, [old, new]: [&View; 2], sent: &Sent) -> Option<Deviation> {
    (old.is_page && new.is_page).then_some(())?;
    let [before, now] = [old, new].map(|view| {
        let texts = view.fields.iter().filter(|(place, value)| !is_code(place) && value.contains('<'));
        Vec::from_iter(texts.map(|(_, value)| value.as_str()).filter(|value| unescaped(value).1 > 0))
    });
    (before != now).then_some(())?;
    sent.all.iter().filter(|input| input.is_sentence()).find_map(|input| {
        let (plain, _) = unescaped(&input.value);
        let [had_tags, has_tags] =
            [&before, &now].map(|all| all.iter().any(|text| unescaped(text).0.contains(&plain)));
        let shows =
            |view: &View| !plain.is_empty() && unescaped(&view.text).0.contains(&plain.to_lowercase());
        let value = Values::of([input.value.as_str()]);
        let text = match input.value.contains('<') {
            true if had_tags && !has_tags && shows(new) => {
                format!("it no longer escapes or shows the tags in {}", value.words())
            }
            false if has_tags && !had_tags && shows(old) => {
                format!("it shows HTML tags as text around {}", value.words())
            }
            _ => return None,
        };
        Some(Deviation::new(part, &input.value, Mismatch::Changed, Reason::Unexplained, text))
    })
}

/// The columns of users' rows in which the new version stores a sent value wrongly, or the opposite flag. No read needs to show them.
/// Any other number warns, since only a guess would take it for a setting or another unit.
pub fn compare_stored([old, new, repeat]: [&Tables; 3], sent: &Sent) -> Vec<Deviation> {
    let mut keys = Renumbering::default();
    keys.learn(old, new, sent);
    let mut all = Vec::new();
    for (name, old) in old.iter().filter(|(_, table)| !table.is_transient) {
        let Some((new, repeat)) = new.get(name).zip(repeat.get(name)) else { continue };
        for column in old.columns() {
            let [before, now, again] = [old, new, repeat].map(|table| table.column(column));
            if now != again || now.total() != before.total() {
                continue;
            }
            let is_flag = [["0", "1"], ["f", "t"], ["false", "true"]]
                .iter()
                .any(|pair| before.distinct().chain(now.distinct()).all(|value| pair.contains(&value)));
            let may_be_counter = before.count("0") == before.total()
                && now.count("1") == now.total()
                && sent.all.iter().all(|one| one.field != column);
            let found = now.without(&before);
            let is_wrong = |value: &&str| {
                let is_sent = sent
                    .all
                    .iter()
                    .any(|one| one.field == field_name(column) && digits(&one.value) == digits(value));
                // Another unit keeps the digits.
                let is_other_figure = |now: &str| {
                    digits(now) != digits(value)
                        && (format_of(now) == format_of(value) || number(now).and(number(value)).is_some())
                };
                is_flag
                    || is_sent && is_figure(value) && found.distinct().all(is_other_figure)
                    || sent.is_in(value) && found.distinct().any(|now| is_escaped(value, now))
            };
            let part = Part::Table(name.clone());
            let lost = before.without(&now);
            let wrong = lost.distinct().find(is_wrong);
            let unexplained = keys.missing(&before, &now);
            let is_other_number = |value: &&str| {
                number(value)
                    .is_some_and(|old| found.distinct().all(|now| number(now).is_some_and(|now| now != old)))
            };
            all.extend(wrong.or_else(|| unexplained.distinct().find(is_other_number)).map(|value| {
                let may_be_key = !is_flag && value.parse::<u64>().is_ok() && keys.may_be_in(value);
                let reason =
                    unless_guessed(may_be_counter || may_be_key || wrong.is_none(), Reason::Unexplained);
                deviation(&part, [column, ", after the same requests"], &found, value, reason, sent)
            }));
        }
    }
    all
}
