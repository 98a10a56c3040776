//! Built-in clients for programs: they read and write keys with Redis, HTTP, PostgreSQL and other protocols, send
//! messages through brokers, or run transactions.
//!
//! They run in the simulated world, on [`sim::net`], and record requests and answers for the laws `store`, `service`,
//! `recovers`, `linearizable`, `delivery`, `order` and `isolation`. After the faults, they also record what is left: see
//! [`attend`] and [`drained`].
//!
//! To add a protocol, write a file with its `ABOUT` and its `Speak` or `Broker` (`memcached.rs` and `redis_streams.rs` are
//! short), add a line to `protocols!`, and test it in `sim/programs/tests/clients.rs`. The compiler reports what is missing.

mod agent;
mod amqp;
mod binary;
mod etcd;
mod fit;
mod generations;
mod http;
mod json;
mod kafka;
mod leader;
mod lines;
pub mod logs;
mod memcached;
mod messages;
mod mix;
mod mongodb;
mod mysql;
mod nats;
mod operations;
mod passwords;
pub mod poison;
mod pool;
mod postgres;
mod publish;
pub mod query;
mod redis;
mod redis_streams;
mod reread;
pub mod restraint;
mod rsa;
mod s3;
mod session;
mod settings;
mod staying;
mod transactions;
mod trouble;
mod value;
mod watched;
mod web;
mod wire;
mod zookeeper;

pub use agent::{attend, drained};
pub use fit::check_settings;
pub use lines::{fact, notice};
pub use messages::note_syncing;
pub use mix::choices;
pub use operations::{client, client_with};
pub use publish::publish;
pub use settings::{PROTOCOL, SETTINGS};
pub use staying::stay;
pub use web::{FAILING_PAGES, HOME_ANSWER, LANDING_PAGE, LOOPING_PAGES, NO_DESCRIPTION};

use messages::Place;
use mix::Repertoire;
use reread::Reading;
use settings::{Endpoint, Settings};
use sim::history::Id;
use sim::rng::Stream;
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

/// A connection that sends and receives the messages of [`QUEUE`].
trait Broker: Sized {
    /// Also makes the queue if it is missing, as applications do.
    async fn open(settings: &Settings, endpoint: &Endpoint) -> Result<Self, Trouble>;

    /// Records the attempt with [`messages::send`], and returns once the broker has confirmed the message.
    async fn publish(&mut self, id: Id, body: &str) -> Result<Option<Place>, Trouble>;

    /// The next message, if one is ready. Without its acknowledgement, the broker must deliver it again.
    async fn fetch(&mut self) -> Result<Option<Delivery>, Trouble>;

    /// Acknowledges the delivery with this `receipt`.
    async fn acknowledge(&mut self, receipt: &str) -> Result<(), Trouble>;

    /// Whether it can be used again.
    fn is_idle(&mut self) -> bool;
}

/// The name of the queue or stream.
const QUEUE: &str = "hogwash";
/// Brokers that don't notice a consumer's end deliver its message again after this time.
const REDELIVER_AFTER: std::time::Duration = std::time::Duration::from_secs(1);

/// A message from a broker.
struct Delivery {
    queue: String,
    body: String,
    /// The broker's name for this delivery.
    receipt: String,
    is_redelivered: bool,
}

macro_rules! protocols {
    (
        brokers { $($broker:ident = $broker_word:literal in $broker_file:ident)+ }
        stores { $($name:ident = $word:literal in $file:ident)+ }
    ) => {
        /// The protocol of clients.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        enum Protocol { $($name,)+ $($broker),+ }

        impl Protocol {
            const ALL: &[Self] = &[$(Self::$name,)+ $(Self::$broker),+];
            const BROKERS: &[Self] = &[$(Self::$broker),+];
            /// The choices of `workload.client`.
            const WORDS: &[&str] = &["none", $($word,)+ $($broker_word,)+ query::CLIENT];

            fn about(self) -> &'static About {
                match self { $(Self::$name => &$file::ABOUT,)+ $(Self::$broker => &$broker_file::ABOUT),+ }
            }

            fn is_broker(self) -> bool {
                Self::BROKERS.contains(&self)
            }
        }

        /// A connection in any of the protocols.
        #[derive(Debug)]
        enum Connection { $($name($file::Connection),)+ $($broker($broker_file::Connection)),+ }

        impl Connection {
            async fn open(settings: &Settings, endpoint: &Endpoint) -> Result<Self, Trouble> {
                let opened = match settings.protocol {
                    $(Protocol::$name => $file::Connection::open(settings, endpoint).await.map(Self::$name),)+
                    $(Protocol::$broker => $broker_file::Connection::open(settings, endpoint).await.map(Self::$broker),)+
                };
                // A failed greeting has no effect on keys.
                opened.map_err(|trouble| match trouble {
                    Trouble::Unknown(why) => Trouble::Unavailable(why),
                    other => other,
                })
            }

            async fn get(&mut self, key: &str, is_local: bool) -> Result<Option<String>, Trouble> {
                match self { $(Self::$name(connection) => connection.get(key, is_local).await,)+ _ => Err(lacks("keys")) }
            }

            async fn set(&mut self, key: &str, value: &str) -> Result<(), Trouble> {
                match self { $(Self::$name(connection) => connection.set(key, value).await,)+ _ => Err(lacks("keys")) }
            }

            fn can_delete(&self) -> bool {
                match self { $(Self::$name(connection) => connection.can_delete(),)+ _ => false }
            }

            async fn delete(&mut self, key: &str) -> Result<(), Trouble> {
                match self { $(Self::$name(connection) => connection.delete(key).await,)+ _ => Err(lacks("keys")) }
            }

            async fn admit(&mut self) -> Result<(), Trouble> {
                match self { $(Self::$name(connection) => connection.admit().await,)+ _ => Ok(()) }
            }

            fn is_idle(&mut self) -> bool {
                match self {
                    $(Self::$name(connection) => connection.is_idle(),)+
                    $(Self::$broker(connection) => connection.is_idle(),)+
                }
            }

            fn keeps_data(&self) -> bool {
                match self { $(Self::$name(connection) => connection.keeps_data(),)+ _ => false }
            }

            async fn publish(&mut self, id: Id, body: &str) -> Result<Option<Place>, Trouble> {
                match self { $(Self::$broker(connection) => connection.publish(id, body).await,)+ _ => Err(lacks("queues")) }
            }

            async fn fetch(&mut self) -> Result<Option<Delivery>, Trouble> {
                match self { $(Self::$broker(connection) => connection.fetch().await,)+ _ => Err(lacks("queues")) }
            }

            async fn acknowledge(&mut self, receipt: &str) -> Result<(), Trouble> {
                match self { $(Self::$broker(connection) => connection.acknowledge(receipt).await,)+ _ => Err(lacks("queues")) }
            }
        }
    };
}

protocols! {
    brokers {
        Amqp = "amqp" in amqp
        Kafka = "kafka" in kafka
        Nats = "nats" in nats
        RedisStreams = "redis-streams" in redis_streams
    }
    stores {
        Redis = "redis" in redis
        Http = "http" in http
        Postgres = "postgres" in postgres
        Etcd = "etcd" in etcd
        Memcached = "memcached" in memcached
        Mysql = "mysql" in mysql
        Web = "web" in web
        S3 = "s3" in s3
        Mongodb = "mongodb" in mongodb
        Zookeeper = "zookeeper" in zookeeper
    }
}

fn lacks(what: &str) -> Trouble {
    Trouble::refused(501, format!("this protocol has no {what}"))
}

impl Connection {
    /// Makes what the workload needs, such as its topic.
    async fn prepare(&mut self) -> Result<(), Trouble> {
        match self {
            Self::Kafka(connection) => connection.prepare().await,
            Self::Nats(connection) => connection.prepare().await,
            Self::Zookeeper(connection) => connection.prepare().await,
            _ => Ok(()),
        }
    }

    /// Makes the operation of its [`Repertoire`] that has this `word`.
    async fn operate(&mut self, word: &str, rng: &mut Stream) -> Result<(), Trouble> {
        match self {
            Self::Etcd(connection) => connection.operate(word, rng).await,
            Self::Kafka(connection) => connection.operate(word, rng).await,
            Self::Nats(connection) => connection.operate(word, rng).await,
            Self::Zookeeper(connection) => connection.operate(word, rng).await,
            _ => Err(lacks(word)),
        }
    }
}

impl Protocol {
    fn repertoire(self) -> &'static Repertoire {
        match self {
            Self::Etcd => &etcd::REPERTOIRE,
            Self::Kafka => &kafka::REPERTOIRE,
            Self::Nats => &nats::REPERTOIRE,
            Self::Zookeeper => &zookeeper::REPERTOIRE,
            _ => &Repertoire::PLAIN,
        }
    }

    /// The logs or revisions of each replica. The [agents](agent) read keys.
    async fn read_replicas(self, settings: &Settings) -> Vec<Reading> {
        match self {
            Self::Amqp => {
                let why = "AMQP has no request that reads one replica of a queue";
                vec![Reading::failed("each replica", Trouble::refused(501, why))]
            }
            Self::Etcd => etcd::read_replicas(settings).await,
            Self::Kafka => kafka::read_replicas(settings).await,
            Self::Nats => nats::read_replicas(settings).await,
            Self::RedisStreams => redis_streams::read_replicas(settings).await,
            Self::Zookeeper => zookeeper::read_replicas(settings).await,
            Self::Mysql | Self::Postgres if settings.levels.is_some() => {
                transactions::read_replicas(settings).await
            }
            _ => Vec::new(),
        }
    }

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
        for (protocol, word) in Protocol::ALL.iter().zip(&Protocol::WORDS[1..]) {
            assert_eq!(Protocol::of(word), Some(*protocol));
        }
        assert_eq!(Protocol::of("none"), None);
    }
}
