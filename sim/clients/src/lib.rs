//! Built-in clients for programs: they read and write keys with Redis, HTTP, PostgreSQL and other protocols.
//!
//! They run in the simulated world, on [`sim::net`], and record requests and answers for the laws `store`, `service`,
//! `recovers` and `linearizable`. After the faults, they also record the content of each replica: see [`attend`] and
//! [`drained`].
//!
//! To add a protocol, write a file with its `Speak` and `ABOUT` (`memcached.rs` is short), add a line to `protocols!`, and test
//! it in `sim/programs/tests/clients.rs`. The compiler reports what is missing.

mod agent;
mod api;
mod etcd;
mod guess;
mod http;
mod lines;
mod memcached;
mod mongodb;
mod mysql;
mod operations;
mod passwords;
mod poison;
mod pool;
mod postgres;
pub mod query;
mod redis;
pub mod restraint;
mod session;
mod settings;
mod trouble;
mod value;
mod watched;
mod web;
mod wire;

pub use agent::{attend, drained};
pub use lines::{fact, notice};
pub use operations::client;
pub use settings::{PROTOCOL, SETTINGS};
pub use web::{FAILING_PAGES, HOME_ANSWER, LANDING_PAGE, LOOPING_PAGES};

/// The start of the message of a [`Fact::Unanswered`](sim::history::Fact::Unanswered).
#[deprecated(note = "match `Fact::Unanswered`")]
pub const UNANSWERED: &str = "no answer to the poisonous request ";
/// The message of a [`Fact::LoggedOut`](sim::history::Fact::LoggedOut).
#[deprecated(note = "match `Fact::LoggedOut`")]
pub const LOGGED_OUT: &str = "users are logged out, and log in again";
/// The start of the message of a [`Fact::Discover`](sim::history::Fact::Discover).
#[deprecated(note = "match `Fact::Discover`")]
pub const FOUND: &str = "found by trial: ";
/// The start of the message of a [`Fact::Uses`](sim::history::Fact::Uses).
#[deprecated(note = "match `Fact::Uses`")]
pub const USES: &str = "users send ";

use settings::{Endpoint, Settings};
use trouble::{Trouble, Why};

/// A protocol's properties.
struct About {
    /// Its name in scenarios, and as the scheme of a URL.
    name: &'static str,
    /// The default port.
    port: u16,
    /// Whether only one node takes writes, and the others refuse them.
    has_one_writer: bool,
    /// Whether several targets are replicas of one store, rather than servers that may each have their own.
    is_one_store: bool,
}

/// A connection that reads and writes keys.
trait Speak: Sized {
    async fn open(settings: &Settings, endpoint: &Endpoint) -> Result<Self, Trouble>;

    /// The value under `key`. A node that doesn't take writes is [`Trouble::Unavailable`], unless it may answer for itself.
    async fn get(&mut self, key: &str, is_local: bool) -> Result<Option<String>, Trouble>;

    async fn set(&mut self, key: &str, value: &str) -> Result<(), Trouble>;

    /// Whether [`Speak::delete`] does anything.
    fn can_delete(&self) -> bool {
        false
    }

    async fn delete(&mut self, _key: &str) -> Result<(), Trouble> {
        Ok(())
    }

    /// Whether it can be used again.
    fn is_idle(&mut self) -> bool;

    /// Makes the program accept clients from other nodes, with a request over loopback.
    async fn admit(&mut self) -> Result<(), Trouble> {
        Ok(())
    }

    /// Whether the service keeps values; otherwise it is only visited.
    fn keeps_data(&self) -> bool {
        true
    }
}

macro_rules! protocols {
    ($($name:ident $(= $word:literal)? in $file:ident)+) => {
        /// The protocol of clients.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        enum Protocol { $($name),+ }

        impl Protocol {
            const ALL: &[Self] = &[$(Self::$name),+];
            /// The choices of `workload.client`. Protocols without a word are only for `workload.beside`.
            const WORDS: &[&str] = &["none", $($($word,)?)+ query::CLIENT];

            fn about(self) -> &'static About {
                match self { $(Self::$name => &$file::ABOUT),+ }
            }
        }

        /// A connection in any of the protocols.
        #[derive(Debug)]
        enum Connection { $($name($file::Connection)),+ }

        impl Connection {
            async fn open(settings: &Settings, endpoint: &Endpoint) -> Result<Self, Trouble> {
                let opened = match settings.protocol {
                    $(Protocol::$name => $file::Connection::open(settings, endpoint).await.map(Self::$name)),+
                };
                // A failed greeting has no effect on keys.
                opened.map_err(|trouble| match trouble {
                    Trouble::Unknown(why) => Trouble::Unavailable(why),
                    other => other,
                })
            }

            async fn get(&mut self, key: &str, is_local: bool) -> Result<Option<String>, Trouble> {
                match self { $(Self::$name(connection) => connection.get(key, is_local).await),+ }
            }

            async fn set(&mut self, key: &str, value: &str) -> Result<(), Trouble> {
                match self { $(Self::$name(connection) => connection.set(key, value).await),+ }
            }

            fn can_delete(&self) -> bool {
                match self { $(Self::$name(connection) => connection.can_delete()),+ }
            }

            async fn delete(&mut self, key: &str) -> Result<(), Trouble> {
                match self { $(Self::$name(connection) => connection.delete(key).await),+ }
            }

            async fn admit(&mut self) -> Result<(), Trouble> {
                match self { $(Self::$name(connection) => connection.admit().await),+ }
            }

            fn is_idle(&mut self) -> bool {
                match self { $(Self::$name(connection) => connection.is_idle()),+ }
            }

            fn keeps_data(&self) -> bool {
                match self { $(Self::$name(connection) => connection.keeps_data()),+ }
            }
        }
    };
}

protocols! {
    Redis = "redis" in redis
    Http = "http" in http
    Postgres = "postgres" in postgres
    Etcd = "etcd" in etcd
    Memcached = "memcached" in memcached
    Mysql = "mysql" in mysql
    Web = "web" in web
    Mongodb in mongodb
}

impl Protocol {
    /// `None` for `none`.
    fn of(name: &str) -> Option<Self> {
        // Both are in use for URLs of PostgreSQL.
        let name = if name == "postgresql" { "postgres" } else { name };
        Self::ALL.iter().copied().find(|protocol| protocol.about().name == name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_protocol_is_found_by_the_word_that_scenarios_use() {
        for (protocol, word) in Protocol::ALL.iter().zip(&Protocol::WORDS[1..Protocol::WORDS.len() - 1]) {
            assert_eq!(Protocol::of(word), Some(*protocol));
        }
        assert_eq!(Protocol::of("none"), None);
    }
}
