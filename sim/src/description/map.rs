//! The map: what a run without faults has shown of a system.
//!
//! It is part of the plan, so a seed replays from its plan alone. A plan without one is described by its keys alone.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// Which programs keep running, who connects to whom, and where each one writes. All names are those of roles.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
#[non_exhaustive]
pub struct Map {
    /// The roles that run programs.
    pub programs: BTreeMap<String, Life>,
    /// Their connections, and those of hogwash's clients, in order.
    pub links: Vec<Link>,
    /// Where they write, in order.
    pub places: Vec<Place>,
    /// Whether the user has named the client or its target, and so has left the other programs out of the test.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_aimed: bool,
}

/// How long a program runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Life {
    /// It keeps running.
    Runs,
    /// The system's files say that it ends.
    Ends,
    /// Nothing says so, but it does its work and ends well.
    Job,
}

/// The connections of one role to a port of another, or of its own other nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
#[non_exhaustive]
pub struct Link {
    /// The role that connects.
    pub from: String,
    /// The role that accepts.
    pub to: String,
    /// Its port.
    pub port: u16,
    /// What their bytes show.
    pub protocol: Protocol,
    /// The most that they carry.
    pub traffic: Traffic,
    /// Whether a page on them has a form that posts.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_form: bool,
}

/// The protocol of a [`Link`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Protocol {
    /// No decoder knows it.
    #[default]
    Unknown,
    /// TLS, with any protocol inside.
    Tls,
    /// HTTP/2, such as gRPC.
    Http2,
    /// HTTP/1.
    Http,
    /// That of PostgreSQL.
    Postgres,
    /// That of MySQL.
    Mysql,
    /// That of Redis.
    Redis,
    /// That of MongoDB.
    Mongodb,
    /// AMQP 0-9-1.
    Amqp,
    /// That of Kafka.
    Kafka,
    /// That of NATS.
    Nats,
    /// SMTP.
    Smtp,
}

/// What a [`Link`] carries. A later variant may include the earlier ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Traffic {
    /// Logins and pings.
    #[default]
    Idle,
    /// Calls that change nothing.
    Reads,
    /// Calls that change something.
    Writes,
    /// Messages, or a wait for them.
    Messages,
    /// Bytes that can't be decoded, and so may be anything.
    Unreadable,
}

/// Where one role writes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
#[non_exhaustive]
pub struct Place {
    /// The role that writes.
    pub writer: String,
    /// The role that gets the writes; for files, the writer.
    pub store: String,
    /// What kind of thing it is.
    pub sort: Sort,
    /// The table, topic or folder, or the pattern of the keys or paths, with `*` for each ID.
    pub name: String,
    /// What it is there for.
    pub holds: Holds,
    /// Whether it grows by values of the messages that reach its writer, so that it is an effect of those.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_effect: bool,
}

/// What kind of thing a [`Place`] is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Sort {
    /// A table, a collection, or keys.
    #[default]
    Data,
    /// A topic, queue, subject, stream or list.
    Topic,
    /// Requests or mails.
    Calls,
    /// A folder on the writer's disk.
    Files,
}

/// What a [`Place`] is there for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Holds {
    /// What the system must not lose or double.
    #[default]
    Work,
    /// Keys that expire, or those of a cache.
    Cache,
    /// One key that is overwritten or counted up, as heartbeats and metrics are.
    Status,
    /// Files that are only appended to.
    Log,
    /// Files of which nothing is expected at the next start.
    Temporary,
}

impl Map {
    /// The setting that has it, as JSON.
    pub const KEY: &str = "workload.map";

    /// That of a plan with these `settings`, if it has one.
    pub fn of(settings: &BTreeMap<String, String>) -> Option<Self> {
        Self::parse(settings.get(Self::KEY)?).ok()
    }

    /// Reads a value of [`Self::KEY`].
    ///
    /// # Errors
    /// Why `text` is no map.
    pub fn parse(text: &str) -> Result<Self, String> {
        serde_json::from_str(text).map_err(|error| format!("`{}` is no map: {error}", Self::KEY))
    }

    /// Makes it the map of a plan with these `settings`.
    pub fn put(&self, settings: &mut BTreeMap<String, String>) {
        settings.insert(Self::KEY.to_owned(), serde_json::to_string(self).expect("a map is JSON"));
    }

    /// The links that `role` opens.
    pub fn links_of<'a>(&'a self, role: &'a str) -> impl Iterator<Item = &'a Link> {
        self.links.iter().filter(move |link| link.from == role)
    }

    /// The places that `role` writes to.
    pub fn places_of<'a>(&'a self, role: &'a str) -> impl Iterator<Item = &'a Place> {
        self.places.iter().filter(move |place| place.writer == role)
    }

    /// Whether a program writes work to `role`.
    pub fn keeps_work(&self, role: &str) -> bool {
        let is_kept =
            |place: &Place| matches!(place.sort, Sort::Data | Sort::Topic) && place.holds == Holds::Work;
        self.places.iter().any(|place| place.store == role && is_kept(place))
    }
}

impl Protocol {
    /// Whether hogwash has a decoder for it.
    pub fn is_decoded(self) -> bool {
        !matches!(self, Self::Unknown | Self::Tls | Self::Http2)
    }
}

impl fmt::Display for Protocol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Unknown => "an unknown protocol",
            Self::Tls => "TLS",
            Self::Http2 => "HTTP/2",
            Self::Http => "HTTP",
            Self::Postgres => "PostgreSQL",
            Self::Mysql => "MySQL",
            Self::Redis => "Redis",
            Self::Mongodb => "MongoDB",
            Self::Amqp => "AMQP",
            Self::Kafka => "Kafka",
            Self::Nats => "NATS",
            Self::Smtp => "SMTP",
        })
    }
}

impl fmt::Display for Traffic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Idle => "logins and pings",
            Self::Reads => "reads",
            Self::Writes => "writes",
            Self::Messages => "messages",
            Self::Unreadable => "can't be read",
        })
    }
}

impl fmt::Display for Holds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Work => "work",
            Self::Cache => "a cache",
            Self::Status => "a status or metric",
            Self::Log => "a log",
            Self::Temporary => "temporary files",
        })
    }
}
