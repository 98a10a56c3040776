//! The ways in which a value can be wrong. Its shape decides which of them it can have.

use super::span_in;
use std::fmt;
use std::ops::Range;
use std::str::FromStr;

/// What a misspelt name begins with. The right one stays a word of it, and so is still masked if it is a secret.
const WRONG: &str = "wrong-";
const SWITCHES: [&str; 6] = ["true", "false", "yes", "no", "on", "off"];
/// The longest unit, as in `10MiB`.
const UNIT_LETTERS_MAX: usize = 3;

/// How a value is wrong.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// The host with this name is misspelt.
    Host(String),
    /// The password in a URL or a connection string, or else the whole value, is another.
    Password,
    /// An amount loses its unit, or a plain number is a thousand times off.
    Unit,
    /// A plain number gets a unit, or a switch is another word.
    Type,
    /// The value is empty.
    Empty,
}

/// A word of a value that may name a host.
pub struct Host<'a> {
    /// The word.
    pub name: &'a str,
    /// Whether it has a port or is part of a URL, so that it can't be anything else.
    pub is_address: bool,
}

fn tokens(value: &str) -> impl Iterator<Item = (&str, &str, &str)> {
    let all = value.split(|sign: char| !sign.is_alphanumeric() && !"_-.".contains(sign));
    all.filter(|token| !token.is_empty()).map(move |token| {
        let span = span_in(value, token);
        (&value[..span.start], token, &value[span.end..])
    })
}

/// The words of `value` that may name hosts: no scheme, login, path, variable or key.
pub fn hosts(value: &str) -> impl Iterator<Item = Host<'_>> {
    tokens(value).filter_map(|(before, name, rest)| {
        let is_path = before.ends_with('/') && !before.ends_with("//");
        let is_login = rest.split([' ', '/', ',']).next().is_some_and(|rest| rest.contains('@'));
        let has_port = rest.strip_prefix(':').is_some_and(|port| port.starts_with(char::is_numeric));
        let is_other = is_path || is_login || before.ends_with(['$', '{']) || rest.starts_with("://");
        let is_address = has_port || before.ends_with("//") || before.ends_with('@');
        (!is_other && !rest.starts_with('=')).then_some(Host { name, is_address })
    })
}

/// The first amount in `value` that is a word of its own or follows a `=`: where it is, its number, and its unit.
fn amount(value: &str) -> Option<(Range<usize>, &str, &str)> {
    tokens(value).find_map(|(before, token, rest)| {
        let number = token.trim_end_matches(|sign: char| sign.is_ascii_alphabetic());
        let is_number = number.starts_with(|sign: char| sign.is_ascii_digit())
            && number.parse::<f64>().is_ok()
            && token.len() - number.len() <= UNIT_LETTERS_MAX;
        let is_alone = (before.is_empty() || before.ends_with([' ', '\t', '=']))
            && (rest.is_empty() || rest.starts_with([' ', '\t', '&']));
        (is_number && is_alone).then(|| (span_in(value, token), number, &token[number.len()..]))
    })
}

impl Flaw {
    /// Where the password in the URL or connection string `value` begins.
    pub fn password_in(value: &str) -> Option<usize> {
        let of_url = || {
            let (login, _) = value.split_once("://")?.1.split([' ', ',']).next()?.rsplit_once('@')?;
            Some(login.split_once(':')?.1)
        };
        let password = of_url().or_else(|| Some(sim::secrets::password_fields(value).next()?.1))?;
        Some(span_in(value, password).start)
    }

    /// `value` with this flaw; `None` if its shape doesn't allow that.
    pub fn apply(&self, value: &str) -> Option<String> {
        let with = |span: Range<usize>, new: &str| [&value[..span.start], new, &value[span.end..]].concat();
        let misspelt = |at: usize| with(at..at, WRONG);
        match self {
            _ if value.is_empty() => None,
            Self::Host(name) => {
                let own = hosts(value).filter(|host| host.name == name);
                let host = own.min_by_key(|host| !host.is_address)?;
                Some(misspelt(span_in(value, host.name).start))
            }
            Self::Password => Some(misspelt(Self::password_in(value).unwrap_or(0))),
            Self::Unit => match amount(value)? {
                (span, number, "") => {
                    let number = number.parse::<u64>().ok().filter(|number| *number > 0)?;
                    let other = if number % 1000 == 0 { number / 1000 } else { number.checked_mul(1000)? };
                    Some(with(span, &other.to_string()))
                }
                (span, number, _) => Some(with(span, number)),
            },
            Self::Type if SWITCHES.iter().any(|word| word.eq_ignore_ascii_case(value)) => {
                Some("enabled".to_owned())
            }
            Self::Type => {
                let (span, number, unit) = amount(value)?;
                unit.is_empty().then(|| with(span, &format!("{number}s")))
            }
            Self::Empty => Some(String::new()),
        }
    }
}

impl fmt::Display for Flaw {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Host(name) => write!(formatter, "host:{name}"),
            Self::Password => formatter.write_str("password"),
            Self::Unit => formatter.write_str("unit"),
            Self::Type => formatter.write_str("type"),
            Self::Empty => formatter.write_str("empty"),
        }
    }
}

impl FromStr for Flaw {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut plain = [Self::Password, Self::Unit, Self::Type, Self::Empty].into_iter();
        let host = text.strip_prefix("host:").map(|name| Self::Host(name.to_owned()));
        host.or_else(|| plain.find(|flaw| flaw.to_string() == text))
            .ok_or_else(|| format!("`{text}` isn't `host:NAME`, `password`, `unit`, `type` or `empty`"))
    }
}
