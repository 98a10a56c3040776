//! Valid text that carries a request's mark.

use crate::{Inputs, is_default, pattern, timers, words};
use base64::Engine;
use serde::{Deserialize, Serialize};

/// The password of the accounts that hogwash registers.
pub(crate) const PASSWORD: &str = "Tr0ugh-Swill9!";
/// No text is longer, whatever the description allows or demands.
pub(crate) const LONGEST: usize = 10_000;
const DAY: u64 = 86_400;

/// The rules for a string.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Wording {
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) format: Format,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) min: usize,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) max: Option<usize>,
    /// Whether it is the deadline of a short [timer](crate::timers).
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) is_soon: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Format {
    #[default]
    Free,
    /// Letters and digits only, because it may end up in a path.
    Word,
    Email,
    Url,
    Host,
    Uuid,
    Phone,
    Password,
    Base64,
    Date,
    DateTime,
    /// Without a time zone. Only plans of older versions have it.
    LocalDateTime,
    Pattern(String),
}

impl Format {
    /// The format that a description names.
    pub(crate) fn declared(format: &str) -> Option<Self> {
        Some(match format {
            "email" | "idn-email" => Self::Email,
            "uri" | "url" | "iri" | "uri-reference" => Self::Url,
            "hostname" | "idn-hostname" => Self::Host,
            "password" => Self::Password,
            "byte" | "base64" => Self::Base64,
            "date" => Self::Date,
            "date-time" | "datetime" => Self::DateTime,
            "slug" => Self::Word,
            _ if format.starts_with("uuid") || format == "guid" => Self::Uuid,
            _ => return None,
        })
    }

    /// The format that a field's name suggests.
    pub(crate) fn named(name: &str) -> Self {
        let ends = |wanted: &[&str]| words::ends_with(name, wanted);
        match () {
            () if words::is_password(name) => Self::Password,
            () if words::is_email(name) => Self::Email,
            () if ends(&["url", "uri", "link", "href", "website", "homepage"]) => Self::Url,
            () if ends(&["host", "hostname", "domain"]) => Self::Host,
            () if ends(&["uuid", "guid"]) => Self::Uuid,
            () if words::has(name, &["phone", "telephone", "mobile"]) => Self::Phone,
            () if ends(&["date", "birthday"]) => Self::Date,
            () if ends(&["at", "timestamp", "datetime"]) => Self::DateTime,
            () if words::is_identifier(name) || words::is_user(name) => Self::Word,
            () => Self::Free,
        }
    }
}

/// A constant for fields whose name or format stands for a well-known set of values.
pub(crate) fn well_known(name: &str) -> Option<&'static str> {
    let name = words::joined(name);
    let known: [(&[&str], &str); 11] = [
        (&["currency"], "USD"),
        (&["country"], "US"),
        (&["language", "locale"], "en"),
        (&["timezone", "tz"], "UTC"),
        (&["color", "colour"], "#336699"),
        (&["zip", "postal", "postcode"], "10001"),
        (&["ipv4", "ipaddress"], "192.0.2.1"),
        (&["ipv6"], "2001:db8::1"),
        (&["cron"], "0 0 1 1 *"),
        (&["mimetype", "contenttype", "mediatype"], "text/plain"),
        (&["iban"], "DE89370400440532013000"),
    ];
    let fits = |ending: &&str| name.ends_with(ending) || name.ends_with(&format!("{ending}code"));
    known.iter().find(|(endings, _)| endings.iter().any(fits)).map(|(_, value)| *value)
}

impl Wording {
    pub(crate) fn of(format: Format) -> Self {
        Self { format, ..Self::default() }
    }

    pub(crate) fn text(&self, name: &str, inputs: &Inputs<'_>) -> String {
        let mark = inputs.mark;
        match &self.format {
            Format::Free | Format::Word => self.framed("", mark, ""),
            Format::Email => self.framed("", mark, "@example.com"),
            Format::Url => self.framed("https://example.com/", mark, ""),
            Format::Host => self.framed("", mark, ".example.com"),
            Format::Uuid => uuid(mark, name),
            Format::Phone => format!("+1202{}", 2_000_000 + hash(mark) % 7_000_000),
            Format::Password => self.framed("", PASSWORD, ""),
            Format::Base64 => base64::engine::general_purpose::STANDARD.encode(mark),
            Format::Date => date(name, inputs.unix_seconds),
            Format::DateTime => format!("{}Z", self.moment(name, inputs.unix_seconds)),
            Format::LocalDateTime => self.moment(name, inputs.unix_seconds),
            Format::Pattern(regex) => pattern::generate(regex, mark, self.min, self.max)
                .unwrap_or_else(|| self.framed("", mark, "")),
        }
    }

    fn moment(&self, name: &str, unix_seconds: u64) -> String {
        match self.is_soon {
            true => written(unix_seconds.saturating_add(timers::SOON), "%Y-%m-%dT%H:%M:%S"),
            false => format!("{}T12:00:00", date(name, unix_seconds)),
        }
    }

    /// Pads or shortens `middle` to fit the limits. A short text keeps its end, where marks differ.
    fn framed(&self, before: &str, middle: &str, after: &str) -> String {
        let frame = before.len() + after.len();
        let room = self.max.map_or(usize::MAX, |max| max.saturating_sub(frame));
        let kept: String = middle.chars().skip(middle.chars().count().saturating_sub(room)).collect();
        let width = self.min.min(LONGEST).saturating_sub(frame);
        format!("{before}{kept:x<width$}{after}")
    }
}

/// FNV-1a, then mixed so that similar marks differ in all digits.
pub(crate) fn hash(text: &str) -> u64 {
    let step = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3);
    let hash = text.bytes().fold(0xcbf2_9ce4_8422_2325, step);
    let hash = (hash ^ hash >> 32).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    hash ^ hash >> 29
}

pub(crate) fn uuid(mark: &str, name: &str) -> String {
    let hex = format!("{:016x}{:016x}", hash(mark), hash(&format!("{name}{mark}.")));
    format!("{}-{}-4{}-8{}-{}", &hex[..8], &hex[8..12], &hex[13..16], &hex[17..20], &hex[20..])
}

/// A day next month. Ends follow beginnings, and births are in the past.
fn date(name: &str, unix_seconds: u64) -> String {
    if words::has(name, &["birth", "birthday", "birthdate", "born", "dob"]) {
        return "1990-01-15".into();
    }
    let ends =
        ["end", "to", "until", "out", "checkout", "due", "return", "expire", "expiry", "finish", "before"];
    let days = if words::has(name, &ends) { 32 } else { 30 };
    written(unix_seconds.saturating_add(days * DAY), "%Y-%m-%d")
}

fn written(unix_seconds: u64, format: &str) -> String {
    let second = i64::try_from(unix_seconds).unwrap_or_default();
    jiff::Timestamp::from_second(second).unwrap_or_default().strftime(format).to_string()
}
