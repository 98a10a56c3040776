//! How the entries of one part differ from those of a reference, and the words for that.

use super::mask::VOLATILE;
use super::{Change, Class, Context, Entry, Fields, Part, Reason, Severity, label};
use crate::damage::Damage;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The most values that a sentence shows, and the most letters of each.
const SHOWN_VALUES: usize = 4;
const SHOWN_LETTERS: usize = 48;

/// A column or path whose values differ.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Value {
    /// The column or JSON path.
    pub path: String,
    /// `None` for null, and for what isn't there.
    pub found: Option<String>,
    /// What the reference has.
    pub expected: Option<String>,
    /// Its value before the requests, if its row is an old one.
    pub before: Option<String>,
}

/// How a change of a row, a call or a read differs from the reference.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Mismatch {
    /// Only the reference has it.
    Missing,
    /// Only the outcome has it.
    Extra,
    /// The outcome has it once more.
    Doubled,
    /// It has other values.
    Changed,
    /// It is about no single row or call.
    Other,
}

/// One difference from the nearest reference, with its grade.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Difference {
    /// `None` for answers, and for what wasn't seen.
    pub part: Option<Part>,
    /// The key of its row, if that is an old one.
    pub row: Option<String>,
    /// How it differs.
    pub kind: Mismatch,
    /// The columns that differ, or all of a missing or extra entry.
    pub values: Vec<Value>,
    /// Its word in the rules file.
    pub damage: Damage,
    /// Why it has its severity.
    pub reason: Reason,
    /// How bad it is.
    pub severity: Severity,
    /// It in words.
    pub sentence: String,
    /// The line of the rules file that accepts it; empty for what wasn't seen.
    pub accept: String,
}

impl Difference {
    /// One that is about no single row or call, without its `accept` line.
    pub fn new(damage: Damage, reason: Reason, sentence: String) -> Self {
        let severity = reason.severity();
        Self {
            part: None,
            row: None,
            kind: Mismatch::Other,
            values: Vec::new(),
            damage,
            reason,
            severity,
            sentence,
            accept: String::new(),
        }
    }

    /// Whether a person should look at it.
    pub fn is_finding(&self) -> bool {
        !matches!(self.reason, Reason::Trace | Reason::Unseen)
    }

    /// Whether it names a place that only the team can judge.
    pub(super) fn is_doubt(&self) -> bool {
        self.reason == Reason::Unseen && self.part.is_none() && !self.accept.is_empty()
    }

    pub(super) fn class(&self) -> Class {
        match (self.severity, self.reason, &self.part) {
            _ if !self.is_finding() => Class::Note,
            (Severity::Low, ..) => Class::Decision,
            (_, _, Some(Part::Call(_))) => Class::Call,
            (Severity::High, ..) | (_, Reason::NoBackoff | Reason::Amplified, _) => Class::WrongResult,
            (_, Reason::Unexplained | Reason::SideEffect, Some(part)) if part.is_lasting() => {
                Class::WrongResult
            }
            _ => Class::Call,
        }
    }

    /// The worst has the lowest.
    pub(super) fn rank(&self) -> (bool, Severity, Class) {
        (!self.is_finding(), self.severity, self.class())
    }

    /// Its sentence with one value at most; empty if it has no part.
    pub(super) fn gist(&self, context: &Context) -> String {
        let Some(part) = self.part.clone() else { return String::new() };
        if self.kind == Mismatch::Changed {
            let first = self
                .values
                .iter()
                .min_by_key(|value| (value.found == value.expected, value.is_volatile(), !value.is_number()));
            return format!("{} in {}", listed(first.map_or(&[], std::slice::from_ref)), part.name());
        } else if self.row.is_some() || self.kind == Mismatch::Other {
            return self.sentence.clone();
        }
        let bare = Entry { part, change: Change::Added, fields: Vec::new(), before: Vec::new() };
        Delta::whole(self.kind, bare).sentence(context)
    }
}

/// A difference that has no grade yet.
#[derive(Clone, Debug)]
pub(super) struct Delta {
    pub(super) kind: Mismatch,
    /// The outcome's, unless it is missing.
    pub(super) entry: Entry,
    /// Empty unless it is changed.
    pub(super) values: Vec<Value>,
}

/// The differences between the masked entries of one part.
pub(super) fn between(found: &[Entry], expected: &[Entry]) -> Vec<Delta> {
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
            None => Delta::whole(Mismatch::Missing, wanted),
        });
    }
    let count = |all: &[Entry], entry: &Entry| all.iter().filter(|other| *other == entry).count();
    differences.extend(extra.iter().cloned().map(|entry| match untouched(&entry) {
        Some(wanted) => changed(entry, &wanted),
        None if count(found, &entry) > count(&extra, &entry) => Delta::whole(Mismatch::Doubled, entry),
        None => Delta::whole(Mismatch::Extra, entry),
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

fn changed(found: Entry, expected: &Entry) -> Delta {
    let values = values(&found, expected);
    Delta { kind: Mismatch::Changed, entry: found, values }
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

pub(super) fn number(value: Option<&str>) -> Option<f64> {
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

    /// By how much a number is too large.
    pub(super) fn excess(&self) -> Option<f64> {
        Some(number(self.found.as_deref())? - number(self.expected.as_deref())?)
    }

    /// Whether a number has moved twice as far as it should, or a text was appended twice. A new row starts from nothing.
    pub(super) fn is_doubled(&self) -> bool {
        let (Some(found), Some(expected)) = (&self.found, &self.expected) else { return false };
        let before = self.before.as_deref();
        match self.excess().zip(number(Some(expected))) {
            Some((excess, expected)) => (excess - expected + number(before).unwrap_or(0.0)).abs() < 1e-9,
            None => expected
                .strip_prefix(before.unwrap_or_default())
                .is_some_and(|added| !added.is_empty() && found.strip_prefix(expected) == Some(added)),
        }
    }
}

impl Delta {
    pub(super) fn whole(kind: Mismatch, entry: Entry) -> Self {
        Self { kind, entry, values: Vec::new() }
    }

    pub(super) fn is_doubled(&self) -> bool {
        self.kind == Mismatch::Doubled || self.values.iter().any(Value::is_doubled)
    }

    pub(super) fn graded(
        self,
        reason: Reason,
        damage: Damage,
        accept: String,
        context: &Context,
    ) -> Difference {
        let (sentence, row) = (self.sentence(context), row(&self.entry).map(str::to_owned));
        let Self { kind, entry: Entry { part, fields, .. }, mut values } = self;
        values.extend(fields.into_iter().filter(|_| kind != Mismatch::Changed).map(|(path, value)| {
            let (found, expected) = if kind == Mismatch::Missing { (None, value) } else { (value, None) };
            Value { path, found, expected, before: None }
        }));
        let severity = reason.severity();
        tracing::debug!(part = part.name(), ?kind, ?severity, "graded: {}", reason.words());
        Difference { part: Some(part), row, kind, values, damage, reason, severity, sentence, accept }
    }

    fn sentence(&self, context: &Context) -> String {
        use Mismatch::{Changed, Doubled, Extra, Missing, Other};
        let Self { kind, entry: Entry { part, change, fields, .. }, values } = self;
        let (name, noun, is_row) = (part.name(), context.noun(part), matches!(part, Part::Table(_)));
        match (kind, change) {
            (Other, _) => {
                format!("the request is stored as failed, but {name} isn't undone{}", shown(fields))
            }
            (Changed, Change::Updated(key)) => format!("{name}, {noun} {}: {}", cut(key), listed(values)),
            (Changed, _) if is_row => format!("{name}, new {noun}: {}", listed(values)),
            (Changed, _) => format!("{name}: {}", listed(values)),
            (Missing, Change::Removed(key)) => format!("{name} still has {noun} {}", cut(key)),
            (_, Change::Removed(key) | Change::Updated(key)) => {
                format!("{name} has lost {noun} {}", cut(key))
            }
            (Missing, _) if is_row => format!("{name} lacks a new {noun}{}", shown(fields)),
            (Missing, _) => format!("{name} is missing{}", shown(fields)),
            (Doubled, _) if is_row => format!("{name} has a new {noun} twice{}", shown(fields)),
            (Doubled, _) => format!("{name} happens twice{}", shown(fields)),
            (Extra, _) if is_row => format!("{name} has a {noun} too many{}", shown(fields)),
            (Extra, _) => format!("{name} happens, and shouldn't{}", shown(fields)),
        }
    }
}

fn listed(values: &[Value]) -> String {
    let mut values = Vec::from_iter(values);
    values.sort_by_key(|value| value.is_volatile());
    values.retain(|value| value.found != value.expected);
    let sentence = |Value { path, found, expected, before }: &&Value| {
        let path = label(path);
        match (found.as_deref(), expected.as_deref()) {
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
        }
    };
    let more = if values.len() > SHOWN_VALUES { "; …" } else { "" };
    format!("{}{more}", Vec::from_iter(values.iter().take(SHOWN_VALUES).map(sentence)).join("; "))
}

fn shown(fields: &Fields) -> String {
    let telling = fields
        .iter()
        .filter(|(_, value)| value.as_deref().is_some_and(|text| !["", VOLATILE].contains(&text)));
    let all = Vec::from_iter(
        telling.map(|(path, value)| format!("{} = {}", label(path), quoted(value.as_deref()))),
    );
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
