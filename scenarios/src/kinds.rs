//! The kinds of faults in scenario files, with their targets and fields, types and bounds.
//!
//! They are those of [`sim::fault::KINDS`], where each kind has a file.

mod rows;

pub use rows::KINDS;
pub use sim::fault::{Group, Hits, Text};

use crate::diagnostics::one_of;
use crate::value::DURATION_MAX_NS;
use crate::value::{self, Between, Wrong};
use sim::duration_text;
use sim::fault::FilePattern;
use toml::de::DeValue;

/// A kind of fault.
#[derive(Debug, PartialEq)]
pub struct Kind {
    /// Its name: the key below `inject`.
    pub word: &'static str,
    /// Its effect in one sentence.
    pub why: &'static str,
    /// Its group, such as `disk`. An open `inject` can name groups.
    pub group: Group,
    /// Its type of target.
    pub hits: Hits,
    /// Its fields besides its targets.
    pub fields: &'static [Field],
}

impl Kind {
    /// Whether a seed can choose all its fields, so that a scenario may leave it open.
    pub fn is_open(&self) -> bool {
        !self.fields.iter().any(|field| matches!(field.kind, FieldKind::Text(_)) && field.default.is_none())
    }
}

/// A field of a kind of fault.
#[derive(Debug, PartialEq)]
pub struct Field {
    /// Its key.
    pub name: &'static str,
    /// Its description.
    pub why: &'static str,
    /// Its type and bounds.
    pub kind: FieldKind,
    /// Its default; `None` if it is required.
    pub default: Option<FieldValue>,
    /// An example, as written in a file.
    pub example: &'static str,
    /// The range for an open value (`"any"`).
    pub open: FieldValue,
}

/// Types of fields.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum FieldKind {
    /// A duration.
    Duration,
    /// A signed duration.
    SignedDuration,
    /// A number between `.0` and `.1`.
    Number(f64, f64),
    /// `true` or `false`.
    Flag,
    /// Text, which is never open.
    Text(Text),
}

/// A field's value or open range.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum FieldValue {
    /// Nanoseconds.
    Duration(Between<u64>),
    /// Signed nanoseconds.
    SignedDuration(Between<i64>),
    /// A number.
    Number(Between<f64>),
    /// A flag.
    Flag(bool),
    /// Text, which is in [`Injection::texts`](crate::scenario::Injection::texts).
    Text,
}

/// Maximum duration in a fault: that of a run, so that sums of times can't overflow.
fn within_longest(duration_ns: u64) -> Result<(), Wrong> {
    if duration_ns <= DURATION_MAX_NS {
        return Ok(());
    }
    Err(Wrong::expected(format!("a duration of at most {}", duration_text::format(DURATION_MAX_NS))))
}

impl FieldKind {
    pub(crate) fn read(self, value: &DeValue<'_>) -> Result<FieldValue, Wrong> {
        Ok(match self {
            Self::Duration => {
                let durations = value::durations(value)?;
                within_longest(durations.most)?;
                FieldValue::Duration(durations)
            }
            Self::SignedDuration => {
                let durations = value::signed_durations(value)?;
                within_longest(durations.least.unsigned_abs().max(durations.most.unsigned_abs()))?;
                FieldValue::SignedDuration(durations)
            }
            Self::Number(least, most) => FieldValue::Number(value::numbers(least, most)(value)?),
            Self::Flag => FieldValue::Flag(value::flag(value)?),
            Self::Text(kind) => text(kind, value).map(|_| FieldValue::Text)?,
        })
    }

    /// Reads a value as plans store it. Ranges aren't allowed.
    pub(crate) fn read_fixed(self, value: &DeValue<'_>) -> Result<toml::Value, Wrong> {
        if let Self::Text(kind) = self {
            return text(kind, value).map(toml::Value::String);
        }
        let read = Some(self.read(value)?).filter(|read| read.is_fixed()).and_then(FieldValue::to_toml);
        read.ok_or_else(|| Wrong::expected("one value: plans have no open values"))
    }
}

/// A shorter mark would come by chance.
const MARK_BYTES_LEAST: usize = 6;

/// Reads a field of text.
pub(crate) fn text(kind: Text, value: &DeValue<'_>) -> Result<String, Wrong> {
    let text = value::text(value)?;
    match kind {
        Text::Command
            if shell_words::split(&text.replace('#', "_")).map_or(true, |words| words.is_empty()) =>
        {
            Err(Wrong::expected("a command whose quotation marks are closed"))
        }
        Text::Files if FilePattern::new(&text).is_none() => {
            Err(Wrong::expected("a path, or a pattern such as `/data/*.log`"))
        }
        Text::Stalls if sim::fault::stalls::Pick::list(&text).is_none() => Err(Wrong::expected(
            "stalls such as `queue-1/9f3a12c4.7/850us` with spaces between them, or `none`",
        )),
        Text::Mark if text.len() < MARK_BYTES_LEAST => {
            Err(Wrong::expected(format!("a text of at least {MARK_BYTES_LEAST} characters")))
        }
        Text::OneOf(words) if !words.contains(&text.as_str()) => {
            Err(Wrong::expected(one_of(words.iter().copied())))
        }
        _ => Ok(text),
    }
}

impl FieldValue {
    fn is_fixed(self) -> bool {
        match self {
            Self::Duration(range) => range.fixed().is_some(),
            Self::SignedDuration(range) => range.fixed().is_some(),
            Self::Number(range) => range.fixed().is_some(),
            Self::Flag(_) | Self::Text => true,
        }
    }

    /// The lower bound, as plans store it; `None` for text.
    pub(crate) fn to_toml(self) -> Option<toml::Value> {
        Some(match self {
            Self::Duration(range) => toml::Value::String(duration_text::format(range.least)),
            Self::SignedDuration(range) => {
                let sign = if range.least < 0 { "-" } else { "" };
                toml::Value::String(format!("{sign}{}", duration_text::format(range.least.unsigned_abs())))
            }
            Self::Number(range) => toml::Value::Float(range.least),
            Self::Flag(flag) => toml::Value::Boolean(flag),
            Self::Text => return None,
        })
    }
}

/// The kind called `word`.
pub fn find(word: &str) -> Option<&'static Kind> {
    KINDS.iter().find(|kind| kind.word == word)
}

/// The kinds that `inject = "any"` and groups draw from. `stall` must be named, since it changes how its nodes start.
pub fn open() -> impl Iterator<Item = &'static Kind> {
    KINDS.iter().filter(|kind| kind.is_open() && kind.word != "stall")
}

/// The names of all kinds.
pub fn words() -> impl Iterator<Item = &'static str> {
    KINDS.iter().map(|kind| kind.word)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde::Deserialize as _;
    use sim::fault::Inject;

    /// The table of a fault of `kind` with the example of each field.
    fn example(kind: &Kind) -> toml::Value {
        let lines: Vec<&str> = kind.fields.iter().map(|field| field.example).collect();
        let mut table: toml::Table = toml::from_str(&lines.join("\n")).expect("examples are TOML");
        for key in if kind.hits == Hits::Nodes { &["nodes"][..] } else { &["from", "to"] } {
            table.insert((*key).to_owned(), toml::Value::Array(vec!["queue-1".into()]));
        }
        for field in kind.fields {
            let text = table[field.name].to_string();
            let value = DeValue::parse(&text).expect("written by toml");
            let read = field.kind.read_fixed(value.get_ref());
            let read = read.unwrap_or_else(|_| panic!("`{}` is no example for {}", field.example, kind.word));
            table.insert(field.name.to_owned(), read);
        }
        toml::Value::Table([(kind.word.to_owned(), toml::Value::Table(table))].into_iter().collect())
    }

    #[test]
    fn every_row_is_a_fault_of_the_simulator() {
        for kind in KINDS {
            let inject = Inject::deserialize(example(kind));
            let inject = inject.unwrap_or_else(|error| panic!("{}: {error}", kind.word));
            assert_eq!(inject.word(), kind.word);
            assert_eq!(inject.targets().len(), if kind.hits == Hits::Nodes { 1 } else { 2 });
        }
    }

    #[test]
    fn no_duration_is_longer_than_a_run_may_be() {
        let read = |kind: FieldKind, text: &str| {
            let text = format!("\"{text}\"");
            kind.read(DeValue::parse(&text).expect("a string").get_ref()).is_ok()
        };
        for (kind, good, bad) in [
            (FieldKind::Duration, "3650d", "3651d"),
            (FieldKind::Duration, "1s..3650d", "1s..18446744073s"),
            (FieldKind::SignedDuration, "-3650d", "-3651d"),
        ] {
            assert!(read(kind, good), "{good}");
            assert!(!read(kind, bad), "{bad}");
        }
    }

    #[test]
    fn every_fault_of_the_simulator_has_a_row() {
        let unknown = toml::Value::Table([("?".to_owned(), true.into())].into_iter().collect());
        let error = Inject::deserialize(unknown).expect_err("no fault is called `?`").to_string();
        // Serde lists the variants: "unknown variant `?`, expected one of `power-loss`, `crash`, …".
        let known: Vec<&str> = error.split('`').skip(3).step_by(2).collect();
        assert_eq!(known, words().collect::<Vec<_>>(), "{error}");
    }
}
