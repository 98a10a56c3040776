//! How the entries of one part differ from those of a reference, and the words for that.

use super::mask::VOLATILE;
use super::{Change, Entry, Fields, Part};
use std::collections::BTreeSet;

/// The most values that a sentence shows, and the most letters of each.
const SHOWN_VALUES: usize = 4;
const SHOWN_LETTERS: usize = 48;

/// A column or path whose values differ.
#[derive(Clone, Debug)]
pub(super) struct Value {
    pub(super) path: String,
    /// `None` for null, and for what isn't there.
    pub(super) found: Option<String>,
    pub(super) expected: Option<String>,
    /// Its value before the requests, if its row is an old one.
    pub(super) before: Option<String>,
}

#[derive(Clone, Debug)]
pub(super) enum Difference {
    Missing(Entry),
    Extra(Entry),
    /// An entry of the reference is there once more.
    Doubled(Entry),
    Changed(Entry, Vec<Value>),
}

/// The differences between the masked entries of one part.
pub(super) fn between(found: &[Entry], expected: &[Entry]) -> Vec<Difference> {
    let (mut extra, mut missing) = (found.to_vec(), expected.to_vec());
    extra.retain(|entry| {
        missing.iter().position(|other| other == entry).map(|at| missing.remove(at)).is_none()
    });
    let mut differences = Vec::new();
    for wanted in missing {
        let alike = extra.iter().enumerate().filter(|(_, entry)| entry.change == wanted.change);
        let nearest = alike.min_by_key(|(_, entry)| values(entry, &wanted).len()).map(|(at, _)| at);
        let found = nearest.map(|at| extra.remove(at)).or_else(|| {
            // Another change of the same row says what became of it.
            let is_replaced = extra.iter().any(|entry| row(entry).is_some() && row(entry) == row(&wanted));
            untouched(&wanted).filter(|_| !is_replaced)
        });
        differences.push(match found {
            Some(found) => changed(found, &wanted),
            None => Difference::Missing(wanted),
        });
    }
    differences.extend(extra.into_iter().map(|entry| match untouched(&entry) {
        Some(wanted) => changed(entry, &wanted),
        None if expected.contains(&entry) => Difference::Doubled(entry),
        None => Difference::Extra(entry),
    }));
    differences
}

fn row(entry: &Entry) -> Option<&str> {
    if let Change::Updated(key) | Change::Removed(key) = &entry.change { Some(key) } else { None }
}

/// The row of an update, as if nothing had changed it.
fn untouched(entry: &Entry) -> Option<Entry> {
    matches!(entry.change, Change::Updated(_)).then(|| Entry {
        fields: Vec::new(),
        before: Vec::new(),
        ..entry.clone()
    })
}

fn changed(found: Entry, expected: &Entry) -> Difference {
    let values = values(&found, expected);
    Difference::Changed(found, values)
}

fn values(found: &Entry, expected: &Entry) -> Vec<Value> {
    let at = |fields: &Fields, path: &str| -> Vec<Option<String>> {
        fields.iter().filter(|(other, _)| other == path).map(|(_, value)| value.clone()).collect()
    };
    let joined = |values: &[Option<String>]| {
        let texts: Vec<&str> = values.iter().flatten().map(String::as_str).collect();
        (!texts.is_empty()).then(|| texts.join(", "))
    };
    let paths: BTreeSet<&String> =
        found.fields.iter().chain(&expected.fields).map(|(path, _)| path).collect();
    let value = |path: &String| {
        let (mut one, mut other) = (at(&found.fields, path), at(&expected.fields, path));
        // Of a long list or a page, only what differs is worth telling.
        if matches!(found.part, Part::Read(_)) && one.len() > SHOWN_VALUES {
            one.retain(|value| {
                other.iter().position(|own| own == value).map(|at| other.remove(at)).is_none()
            });
        }
        let before = joined(&at(&found.before, path)).or_else(|| joined(&at(&expected.before, path)));
        // An update lists only the columns that it has changed.
        let now = |entry: &Entry, values: &[Option<String>]| match values.is_empty() {
            true if at(&entry.before, path).is_empty() => before.clone(),
            _ => joined(values),
        };
        let (found, expected) = (now(found, &one), now(expected, &other));
        (one != other).then(|| Value { path: path.clone(), found, expected, before: before.clone() })
    };
    paths.into_iter().filter_map(value).collect()
}

fn number(value: Option<&str>) -> Option<f64> {
    value?.parse().ok().filter(|number: &f64| number.is_finite())
}

impl Value {
    /// Whether a time or an ID is set on one side.
    pub(super) fn is_volatile(&self) -> bool {
        [&self.found, &self.expected].iter().any(|value| value.as_deref() == Some(VOLATILE))
    }

    pub(super) fn is_number(&self) -> bool {
        number(self.found.as_deref()).and(number(self.expected.as_deref())).is_some()
    }

    /// Whether it is 1 instead of 0, or 2 instead of 1.
    pub(super) fn is_one_more(&self) -> bool {
        matches!(
            (self.found.as_deref(), self.expected.as_deref()),
            (Some("1"), Some("0")) | (Some("2"), Some("1"))
        )
    }

    /// Whether a number has moved twice as far as it should.
    pub(super) fn is_doubled(&self) -> bool {
        let [found, expected, before] =
            [&self.found, &self.expected, &self.before].map(|value| number(value.as_deref()));
        found.zip(expected).zip(before).is_some_and(|((found, expected), before)| {
            (found - before - 2.0 * (expected - before)).abs() < 1e-9
        })
    }
}

impl Difference {
    pub(super) fn entry(&self) -> &Entry {
        let (Self::Missing(entry) | Self::Extra(entry) | Self::Doubled(entry) | Self::Changed(entry, _)) =
            self;
        entry
    }

    pub(super) fn values(&self) -> &[Value] {
        if let Self::Changed(_, values) = self { values } else { &[] }
    }

    /// Its sentence with one value at most.
    pub(super) fn gist(&self) -> String {
        let bare = Entry { fields: Vec::new(), ..self.entry().clone() };
        match self {
            Self::Changed(_, values) => {
                let first = values.iter().min_by_key(|value| {
                    (value.found == value.expected, value.is_volatile(), !value.is_number())
                });
                format!("{} in {}", listed(first.map_or(&[], std::slice::from_ref)), bare.part.name())
            }
            Self::Missing(_) => Self::Missing(bare).sentence(),
            Self::Extra(_) => Self::Extra(bare).sentence(),
            Self::Doubled(_) => Self::Doubled(bare).sentence(),
        }
    }

    pub(super) fn sentence(&self) -> String {
        let Entry { part, change, fields, .. } = self.entry();
        let name = part.name();
        let is_row = matches!(part, Part::Table(_));
        match (self, change) {
            (Self::Changed(_, values), Change::Updated(key)) => {
                format!("{name}, row {}: {}", cut(key), listed(values))
            }
            (Self::Changed(_, values), _) if is_row => format!("{name}, new row: {}", listed(values)),
            (Self::Changed(_, values), _) => format!("{name}: {}", listed(values)),
            (Self::Missing(_), Change::Removed(key)) => format!("{name} still has row {}", cut(key)),
            (Self::Missing(_), Change::Updated(key)) => format!("{name} lacks row {}", cut(key)),
            (_, Change::Removed(key) | Change::Updated(key)) => format!("{name} has lost row {}", cut(key)),
            (Self::Missing(_), _) if is_row => format!("{name} lacks a new row{}", shown(fields)),
            (Self::Missing(_), _) => format!("{name} is missing{}", shown(fields)),
            (Self::Doubled(_), _) if is_row => format!("{name} has a new row twice{}", shown(fields)),
            (Self::Doubled(_), _) => format!("{name} happens twice{}", shown(fields)),
            (Self::Extra(_), _) if is_row => format!("{name} has a row too many{}", shown(fields)),
            (Self::Extra(_), _) => format!("{name} happens, and shouldn't{}", shown(fields)),
        }
    }
}

fn listed(values: &[Value]) -> String {
    let mut values = Vec::from_iter(values);
    values.sort_by_key(|value| value.is_volatile());
    values.retain(|value| value.found != value.expected);
    let sentence =
        |Value { path, found, expected, before }: &&Value| match (found.as_deref(), expected.as_deref()) {
            (_, Some(VOLATILE)) if found.is_some() && found == before => format!("{path} has its old value"),
            (Some(VOLATILE), _) if expected.is_some() && expected == before => format!("{path} has changed"),
            (Some(found), Some(expected)) if cut(found) == cut(expected) => {
                let shared =
                    found.chars().zip(expected.chars()).take_while(|(one, other)| one == other).count();
                let [found, expected] = [found, expected].map(|text| {
                    cut(&String::from_iter(text.chars().skip(shared.saturating_sub(SHOWN_LETTERS / 4))))
                });
                format!("{path} is \"…{found}\" instead of \"…{expected}\"")
            }
            (found, expected) => format!("{path} is {} instead of {}", quoted(found), quoted(expected)),
        };
    let more = if values.len() > SHOWN_VALUES { "; …" } else { "" };
    format!("{}{more}", Vec::from_iter(values.iter().take(SHOWN_VALUES).map(sentence)).join("; "))
}

fn shown(fields: &Fields) -> String {
    let telling = fields
        .iter()
        .filter(|(_, value)| value.as_deref().is_some_and(|text| !["", VOLATILE].contains(&text)));
    let all = Vec::from_iter(telling.map(|(path, value)| format!("{path} = {}", quoted(value.as_deref()))));
    match all.len() {
        0 => String::new(),
        1..=SHOWN_VALUES => format!(": {}", all.join(", ")),
        _ => format!(": {}, …", all[..SHOWN_VALUES].join(", ")),
    }
}

fn quoted(value: Option<&str>) -> String {
    match value {
        None => "empty".to_owned(),
        Some(VOLATILE) => "a varying value".to_owned(),
        Some(text) if number(value).is_some() => text.to_owned(),
        Some(text) => format!("\"{}\"", cut(text)),
    }
}

fn cut(text: &str) -> String {
    let letters = text.chars().map(|letter| if letter.is_control() { ' ' } else { letter });
    letters.take(SHOWN_LETTERS).chain(text.chars().nth(SHOWN_LETTERS).map(|_| '…')).collect()
}
