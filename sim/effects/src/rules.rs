//! What an operation leads to, as lines that a team can keep, strike and add to.

use crate::state::{Row, State, amount};
use invariants::effects::{ONE, signed};
use invariants::outcomes::ACCEPT;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use sim::history::Limit;
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

const LIMITS: [(Limit, &str); 3] =
    [(Limit::AtLeast, "at least "), (Limit::AtMost, "at most "), (Limit::Exactly, "")];

/// A number that can be read from a [`State`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Count {
    /// The rows of a table whose columns have these values as JSON, or any but null.
    Rows {
        table: String,
        having: Vec<(String, Option<String>)>,
    },
    Sum {
        table: String,
        column: String,
    },
    Calls(String),
}

/// One effect of an operation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub(crate) enum Rule {
    Moves {
        count: Count,
        limit: Limit,
        amount: i64,
    },
    /// The request's text arrives in this table or kind of call.
    Reaches(String),
    /// A field in the answer to a read gets this value.
    Shows {
        view: String,
        field: String,
        value: String,
    },
}

impl Count {
    pub(crate) fn rows(table: &str) -> Self {
        Self::Rows { table: table.to_owned(), having: Vec::new() }
    }

    fn of(&self, state: &State) -> i64 {
        let whole = |count: usize| i64::try_from(count).unwrap_or(i64::MAX).saturating_mul(ONE);
        match self {
            Self::Rows { table, having } => {
                let having: Vec<(&String, Option<Value>)> = having
                    .iter()
                    .map(|(column, value)| {
                        (column, value.as_ref().and_then(|value| serde_json::from_str(value).ok()))
                    })
                    .collect();
                let has = |row: &&Row| {
                    having.iter().all(|(column, wanted)| match (row.get(*column), wanted) {
                        (Some(value), Some(wanted)) => value == wanted,
                        (value, _) => value.is_some_and(|value| !value.is_null()),
                    })
                };
                whole(state.rows(table).iter().filter(has).count())
            }
            Self::Sum { table, column } => {
                state.rows(table).iter().filter_map(|row| amount(row.get(column)?)).fold(0, i64::wrapping_add)
            }
            Self::Calls(kind) => whole(state.calls.get(kind).map_or(0, |calls| calls.count)),
        }
    }

    pub(crate) fn between(&self, before: &State, after: &State) -> i64 {
        self.of(after).wrapping_sub(self.of(before))
    }
}

impl fmt::Display for Count {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Rows { table, having } => {
                write!(formatter, "rows in {table}")?;
                for (index, (column, value)) in having.iter().enumerate() {
                    let word = if index == 0 { "where" } else { "and" };
                    match value {
                        Some(value) => write!(formatter, " {word} {column} = {value}")?,
                        None => write!(formatter, " {word} {column} is set")?,
                    }
                }
                Ok(())
            }
            Self::Sum { table, column } => write!(formatter, "sum of {table}.{column}"),
            Self::Calls(kind) => write!(formatter, "{kind}"),
        }
    }
}

impl Count {
    pub(crate) fn read(text: &str) -> Option<Self> {
        if let Some(rest) = text.strip_prefix("sum of ") {
            let (table, column) = rest.rsplit_once('.')?;
            return Some(Self::Sum { table: table.to_owned(), column: column.to_owned() });
        }
        let Some(rest) = text.strip_prefix("rows in ") else {
            return text.contains(" to ").then(|| Self::Calls(text.to_owned()));
        };
        let (table, mut rest) = rest.split_once(" where ").unwrap_or((rest, ""));
        let mut having = Vec::new();
        while !rest.is_empty() {
            let end = [" = ", " is set"].iter().filter_map(|sign| rest.find(sign)).min()?;
            let (column, test) = rest.split_at(end);
            let (value, after) = match test.strip_prefix(" = ") {
                Some(json) => {
                    let mut values = serde_json::Deserializer::from_str(json).into_iter::<Value>();
                    (Some(values.next()?.ok()?.to_string()), &json[values.byte_offset()..])
                }
                None => (None, test.strip_prefix(" is set")?),
            };
            having.push((column.to_owned(), value));
            rest = if after.is_empty() { after } else { after.strip_prefix(" and ")? };
        }
        Some(Self::Rows { table: table.to_owned(), having })
    }
}

impl fmt::Display for Rule {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Moves { count, limit, amount } => match LIMITS.iter().find(|(known, _)| known == limit) {
                Some((_, words)) => write!(formatter, "{words}{} {count}", signed(*amount)),
                None => write!(formatter, "any {count}"),
            },
            Self::Reaches(place) => write!(formatter, "text in {place}"),
            Self::Shows { view, field, value } => write!(formatter, "{view} shows {field} = {value}"),
        }
    }
}

impl FromStr for Rule {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let moves = |(limit, words): &(Limit, &str)| {
            let (number, count) = text.strip_prefix(words)?.split_once(' ')?;
            Some(Self::Moves { amount: amount(&number.into())?, count: Count::read(count)?, limit: *limit })
        };
        let any = || {
            Some(Self::Moves {
                count: Count::read(text.strip_prefix("any ")?)?,
                limit: Limit::Any,
                amount: 0,
            })
        };
        let shows = || {
            let (view, rest) = text.split_once(" shows ")?;
            let (field, value) = rest.split_once(" = ")?;
            Some(Self::Shows { view: view.to_owned(), field: field.to_owned(), value: value.to_owned() })
        };
        let reaches = || text.strip_prefix("text in ").map(|place| Self::Reaches(place.to_owned()));
        LIMITS.iter().find_map(moves).or_else(any).or_else(reaches).or_else(shows).ok_or_else(|| {
            format!(
                "`{text}` isn't a rule such as `+1 rows in db.things`, `-2 sum of db.things.left`, `+1 POST /things to other`, \
                 `text in db.things` or `GET /things/{{id}} shows state = \"done\"`"
            )
        })
    }
}

impl From<Rule> for String {
    fn from(rule: Rule) -> Self {
        rule.to_string()
    }
}

impl TryFrom<String> for Rule {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

/// The rules of a file by operation. An error names its line.
pub(crate) fn read(text: &str) -> Result<BTreeMap<String, Vec<Rule>>, String> {
    let mut all: BTreeMap<String, Vec<Rule>> = BTreeMap::new();
    let mut operation = None;
    for (number, line) in (1..).zip(text.trim_start_matches('\u{feff}').lines().map(str::trim)) {
        let is_accepting = |line: &str| match Vec::from_iter(line.split_whitespace())[..] {
            [ACCEPT, _, "in", _, ref rest @ .., _] if rest.contains(&"for") => Ok(true),
            [ACCEPT, ..] => {
                Err(format!("line {number}: write it as `{ACCEPT} DAMAGE in PART for OPERATION`"))
            }
            _ => Ok(false),
        };
        if let Some(name) = line.strip_prefix('[').and_then(|line| line.strip_suffix(']')) {
            operation = Some(all.entry(name.trim().to_owned()).or_default());
        } else if !line.is_empty() && !line.starts_with('#') && !is_accepting(line)? {
            let rules = operation.as_mut().ok_or(format!(
                "line {number}: a rule needs an operation above it, such as `[POST /things]`"
            ))?;
            rules.push(line.parse().map_err(|why| format!("line {number}: {why}"))?);
        }
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::tests::state;
    use serde_json::json;

    #[test]
    fn a_rule_is_read_as_it_is_written() {
        for line in [
            "+1 rows in db.a",
            "at least +2 rows in redis.a:*",
            r#"at most +1 rows in db.a where kind = "x and y = 1" and at is set and done = true"#,
            "-7.5 sum of db.a.left",
            "any sum of db.a.left",
            "+1 POST /a/* to other",
            "text in mail to outside",
            r#"GET /a/{id} (2) shows b.state = "x = y""#,
        ] {
            assert_eq!(line.parse::<Rule>().unwrap().to_string(), line);
        }
    }

    #[test]
    fn a_wrong_line_is_named() {
        assert!(
            read("\u{feff}# a\r\n[POST /a]\r\n\r\n+1 rows\r\n")
                .unwrap_err()
                .starts_with("line 4: `+1 rows` isn't")
        );
        assert!(read("+1 rows in db.a").unwrap_err().contains("needs an operation"));
        assert_eq!(read("[POST /a]").unwrap()["POST /a"], []);
    }

    #[test]
    fn counts_read_rows_and_sums() {
        let after = state(
            &json!({"a": [{"s": "x", "at": 1, "n": "2.5"}, {"s": "x", "at": null, "n": 1}, {"s": "y"}]}),
        );
        let of = |text| Count::read(text).unwrap().between(&State::default(), &after);
        assert_eq!(
            ["rows in a", r#"rows in a where s = "x""#, "rows in a where at is set", "sum of a.n"].map(of),
            [3000, 2000, 1000, 3500]
        );
    }
}
