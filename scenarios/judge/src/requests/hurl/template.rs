//! Texts with `{{variables}}`.

use serde_json::Value;
use std::collections::BTreeMap;
use std::fmt;

pub(super) type Variables = BTreeMap<String, Value>;

thread_local! {
    /// How many this thread's run has made.
    static UUIDS: std::cell::Cell<u64> = const { std::cell::Cell::new(0) };
}

#[derive(Debug, PartialEq, Eq)]
enum Piece {
    Text(String),
    Variable(String),
    Uuid,
    Date,
}

#[derive(Debug, Default)]
pub(super) struct Template(Vec<Piece>);

/// The value that `text` stands for in an option or in the environment.
pub(super) fn typed(text: &str) -> Value {
    let value = serde_json::from_str::<Value>(text).ok();
    value
        .filter(|value| value.is_string() || value.to_string().as_str() == text)
        .unwrap_or_else(|| text.into())
}

pub(super) fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// Calls `render` for a request that isn't sent, and so must leave the next `newUuid` as it is.
pub(super) fn on_trial<T>(render: impl FnOnce() -> T) -> T {
    let (count, result) = (UUIDS.get(), render());
    UUIDS.set(count);
    result
}

/// `text` without Hurl's escapes.
pub(super) fn unescaped(text: &str) -> String {
    let (mut plain, mut rest) = (String::new(), text);
    while let Some((before, after)) = rest.split_once('\\') {
        let coded = after.strip_prefix("u{").and_then(|after| after.split_once('}'));
        let coded = coded.and_then(|(digits, after)| {
            Some((char::from_u32(u32::from_str_radix(digits, 16).ok()?)?, after))
        });
        let mut letters = after.chars();
        let letter = match letters.next().unwrap_or('\\') {
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'b' => '\u{8}',
            'f' => '\u{c}',
            other => other,
        };
        let (letter, after) = coded.unwrap_or((letter, letters.as_str()));
        plain.extend(before.chars().chain([letter]));
        rest = after;
    }
    plain + rest
}

impl Template {
    pub(super) fn literal(text: &str) -> Self {
        Self(vec![Piece::Text(text.to_owned())])
    }

    /// `plain` gives the text between variables.
    pub(super) fn parse(mut rest: &str, plain: fn(&str) -> String) -> Result<Self, String> {
        let mut pieces = Vec::new();
        while let Some((text, after)) = rest.split_once("{{") {
            let (name, after) = after.split_once("}}").ok_or("`{{` has no `}}`")?;
            let is_name = |name: &str| {
                !name.is_empty()
                    && name.chars().all(|letter| letter.is_alphanumeric() || "_-".contains(letter))
            };
            let piece = match name.trim() {
                "newUuid" => Piece::Uuid,
                "newDate" => Piece::Date,
                name if is_name(name) => Piece::Variable(name.to_owned()),
                _ => return Err("only the name of a variable may stand between `{{` and `}}`".to_owned()),
            };
            pieces.extend([Piece::Text(plain(text)), piece]);
            rest = after;
        }
        pieces.push(Piece::Text(plain(rest)));
        Ok(Self(pieces))
    }

    pub(super) fn variables(&self) -> impl Iterator<Item = &String> {
        self.0.iter().filter_map(|piece| if let Piece::Variable(name) = piece { Some(name) } else { None })
    }

    pub(super) fn render(&self, variables: &Variables) -> Result<String, String> {
        self.0.iter().map(|piece| piece.render(variables)).collect()
    }

    /// Within a string, values are escaped.
    pub(super) fn render_json(&self, variables: &Variables) -> Result<String, String> {
        let (mut json, mut is_in_string, mut is_escaped) = (String::new(), false, false);
        for piece in &self.0 {
            let text = piece.render(variables)?;
            if let Piece::Text(_) = piece {
                for letter in text.chars() {
                    (is_in_string, is_escaped) =
                        (is_in_string != (letter == '"' && !is_escaped), letter == '\\' && !is_escaped);
                }
            } else if is_in_string {
                let quoted = Value::from(text).to_string();
                json += &quoted[1..quoted.len() - 1];
                continue;
            }
            json += &text;
        }
        Ok(json)
    }
}

impl Piece {
    fn render(&self, variables: &Variables) -> Result<String, String> {
        Ok(match self {
            Self::Text(text) => text.clone(),
            Self::Variable(name) => {
                text(variables.get(name).ok_or_else(|| format!("`{name}` has no value"))?)
            }
            Self::Uuid => {
                // The clock may stand still between two.
                let seed = format!("{:?} {}", sim::control::now(), UUIDS.replace(UUIDS.get() + 1));
                let hex = sim::history::Digest::of(seed.as_bytes()).to_string();
                format!("{}-{}-4{}-a{}-{}", &hex[..8], &hex[8..12], &hex[13..16], &hex[17..20], &hex[20..32])
            }
            Self::Date => format!("{:.6}", jiff::Timestamp::UNIX_EPOCH + sim::time::wall_now()),
        })
    }
}

impl fmt::Display for Template {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|piece| match piece {
            Piece::Text(text) => formatter.write_str(text),
            Piece::Variable(name) => write!(formatter, "{{{{{name}}}}}"),
            Piece::Uuid => formatter.write_str("{{newUuid}}"),
            Piece::Date => formatter.write_str("{{newDate}}"),
        })
    }
}
