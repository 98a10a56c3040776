//! Built-in clients for programs: they read and write keys with Redis, HTTP, PostgreSQL and other protocols, send
//! messages through brokers, or run transactions.
//!
//! They run in the simulated world, on [`sim::net`], and record requests and answers for the laws `store`, `service`,
//! `recovers`, `linearizable`, `delivery`, `order` and `isolation`. After the faults, they also record what is left: see
//! [`attend`] and [`drained`].
//!
//! To add a protocol, write a file with its `ABOUT` and its `Speak` or `Broker` (`memcached.rs` and `redis_streams.rs` are
//! short), add a line to `protocols!`, and test it in `sim/programs/tests/clients.rs`. The compiler reports what is missing.

mod about;
pub mod access;
pub mod adapter;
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
mod patience;
pub mod poison;
mod pool;
mod postgres;
mod publish;
pub mod query;
mod redis;
mod redis_streams;
mod reread;
pub mod restraint;
mod revisions;
mod rollouts;
mod rsa;
mod s3;
#[cfg(not(live))]
pub mod scout;
mod session;
mod settings;
#[cfg(not(live))]
mod silence;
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
pub use rollouts::{end_load, lagging, send_sizes};
pub use settings::SETTINGS;
pub use staying::stay;
pub use value::size;
pub use web::{FAILING_PAGES, HOME_ANSWER, LANDING_PAGE, LOOPING_PAGES, NO_DESCRIPTION};

use about::About;
use messages::Place;
use settings::{Endpoint, Settings};
use sim::description::Workload;
use sim::history::Id;
use sim::rng::Stream;
use trouble::{Trouble, Why};

/// A connection that makes the operations of its protocol's repertoire. [`mix::operations!`] implements it for those that have any.
trait Operate {
    /// Makes what the workload needs, such as its topic.
    async fn get_ready(&mut self) -> Result<(), Trouble> {
        Ok(())
    }

    /// Makes the operation that has this `word`.
    async fn operate(&mut self, word: &str, _rng: &mut Stream) -> Result<(), Trouble> {
        Err(lacks(word))
    }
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
            const WORDS: &[&str] = &[Workload::NONE.name, $($word,)+ $($broker_word,)+ Workload::APP.name, Workload::MESSAGES.name, Workload::HARNESS.name];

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
                match self { $(Self::$name(connection) => connection.get(key, is_local).await,)+ $(Self::$broker(_))|+ => Err(lacks("keys")) }
            }

            async fn set(&mut self, key: &str, value: &str) -> Result<(), Trouble> {
                match self { $(Self::$name(connection) => connection.set(key, value).await,)+ $(Self::$broker(_))|+ => Err(lacks("keys")) }
            }

            fn can_delete(&self) -> bool {
                match self { $(Self::$name(connection) => connection.can_delete(),)+ $(Self::$broker(_))|+ => false }
            }

            async fn delete(&mut self, key: &str) -> Result<(), Trouble> {
                match self { $(Self::$name(connection) => connection.delete(key).await,)+ $(Self::$broker(_))|+ => Err(lacks("keys")) }
            }

            async fn admit(&mut self) -> Result<(), Trouble> {
                match self { $(Self::$name(connection) => connection.admit().await,)+ $(Self::$broker(_))|+ => Ok(()) }
            }

            fn is_idle(&mut self) -> bool {
                match self {
                    $(Self::$name(connection) => connection.is_idle(),)+
                    $(Self::$broker(connection) => connection.is_idle(),)+
                }
            }

            fn keeps_data(&self) -> bool {
                match self { $(Self::$name(connection) => connection.keeps_data(),)+ $(Self::$broker(_))|+ => false }
            }

            async fn prepare(&mut self) -> Result<(), Trouble> {
                match self {
                    $(Self::$name(connection) => connection.get_ready().await,)+
                    $(Self::$broker(connection) => connection.get_ready().await,)+
                }
            }

            async fn operate(&mut self, word: &str, rng: &mut Stream) -> Result<(), Trouble> {
                match self {
                    $(Self::$name(connection) => connection.operate(word, rng).await,)+
                    $(Self::$broker(connection) => connection.operate(word, rng).await,)+
                }
            }

            async fn publish(&mut self, id: Id, body: &str) -> Result<Option<Place>, Trouble> {
                match self { $(Self::$broker(connection) => connection.publish(id, body).await,)+ $(Self::$name(_))|+ => Err(lacks("queues")) }
            }

            async fn fetch(&mut self) -> Result<Option<Delivery>, Trouble> {
                match self { $(Self::$broker(connection) => connection.fetch().await,)+ $(Self::$name(_))|+ => Err(lacks("queues")) }
            }

            async fn acknowledge(&mut self, receipt: &str) -> Result<(), Trouble> {
                match self { $(Self::$broker(connection) => connection.acknowledge(receipt).await,)+ $(Self::$name(_))|+ => Err(lacks("queues")) }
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
        Adapter = "adapter" in adapter
    }
}

impl Connection {
    /// Whether the read `id` must show what its client has written or read before.
    fn is_in_session(&self, id: Id) -> bool {
        !matches!(self, Self::Adapter(adapter) if !adapter.takes_writes() || id.client() == mix::TESTER)
    }

    /// Records the node that has just answered request `id`, if the asked one has sent its client there.
    fn record_redirection(&mut self, id: Id) {
        if let Self::Redis(connection) = self
            && let Some(endpoint) = connection.redirected.take()
        {
            sim::node::record(revisions::invocation(
                id,
                &redis::named(endpoint),
                "the same, after a redirection",
            ));
        }
    }

    /// One attempt of `step`, which only an adapter can make.
    async fn step(&self, step: &adapter::Step, next_id: impl Fn() -> Id) -> Result<(), Trouble> {
        let Self::Adapter(adapter) = self else { return Err(lacks("such requests")) };
        step.run(adapter, next_id).await
    }
}

fn lacks(what: &str) -> Trouble {
    Trouble::refused(501, format!("this protocol has no {what}"))
}

impl Protocol {
    fn workload(self) -> &'static Workload {
        Workload::named(self.about().name).expect("a test finds a protocol without its row")
    }

    /// `None` for `none`.
    fn of(name: &str) -> Option<Self> {
        // Both are in use for URLs of PostgreSQL.
        let name = if name == "postgresql" { "postgres" } else { name };
        Self::ALL.iter().copied().find(|protocol| protocol.about().name == name)
    }

    /// That of a store whose URL has this `scheme`.
    fn of_store(scheme: &str) -> Option<Self> {
        Self::of(scheme).filter(|protocol| !protocol.is_broker() && *protocol != Self::Adapter)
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

    #[test]
    fn the_rows_of_workloads_and_of_protocols_agree() {
        let rows = std::collections::BTreeSet::from_iter(Workload::all().map(|workload| workload.name));
        assert_eq!(rows, Protocol::WORDS.iter().copied().collect());
        for protocol in Protocol::ALL {
            let (about, workload) = (protocol.about(), protocol.workload());
            assert_eq!(
                protocol.is_broker(),
                workload.work == sim::description::Work::Messages,
                "{protocol:?}"
            );
            // Transactions are read again only if the scenario has them.
            let rereads = about.read_replicas.is_some() && !about.settings.contains(&settings::ISOLATION);
            assert_eq!(rereads, workload.rereads, "{protocol:?}");
            assert!(
                workload.cure.is_none_or(|cure| about.repertoire.options.contains(&cure.option)),
                "{protocol:?}"
            );
        }
    }
}
