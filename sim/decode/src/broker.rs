//! What happens to messages at a broker, in the same words for Kafka, AMQP, NATS and Redis.
//!
//! The numbers of sends, deliveries and transactions are unique among the decoders of one [`Context`](crate::Context).

use std::fmt;

/// One step of a message. A client's step is reported with its bytes, and the broker's with the answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A client gives a message to the broker. A retry is another send.
    Sent(Sent),
    /// The broker has accepted a message. One in a transaction also needs [`Event::Committed`].
    Confirmed {
        /// [`Sent::number`].
        sent: u64,
        /// Where the broker has put it, if it says so.
        place: Option<Place>,
    },
    /// The broker answers with an error, or returns the message. After a timeout it may have the message anyway.
    Refused {
        /// [`Sent::number`].
        sent: u64,
        /// The broker's error.
        reason: String,
    },
    /// The broker gives a message to a client, which may only buffer it.
    Delivered(Delivered),
    /// A client says what has become of delivered messages.
    Settled(Settled),
    /// The broker answers that the acknowledgement of the message at this place has settled nothing.
    Ignored(Place),
    /// The broker has committed the transaction with this number.
    Committed(u64),
    /// The transaction with this number has ended without effect.
    Aborted(u64),
    /// Messages pass that can't be read, for this reason. The connection's later events are still reported.
    Unreadable(&'static str),
}

/// Where a producer sends a message.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Destination {
    /// A topic of Kafka.
    Topic(String),
    /// A subject of NATS.
    Subject(String),
    /// A stream of Redis.
    Stream(String),
    /// A list of Redis.
    List(String),
    /// A channel of Redis.
    Channel(String),
    /// An exchange of AMQP. With the default exchange, which has no name, the key names a queue.
    Route {
        /// The exchange's name.
        exchange: String,
        /// The routing key.
        key: String,
    },
}

impl fmt::Display for Destination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Route { exchange, key } if exchange.is_empty() || key.is_empty() => {
                write!(f, "{exchange}{key}")
            }
            Self::Route { exchange, key } => write!(f, "{exchange}/{key}"),
            Self::Topic(name)
            | Self::Subject(name)
            | Self::Stream(name)
            | Self::List(name)
            | Self::Channel(name) => f.write_str(name),
        }
    }
}

/// What a message holds. Each part is cut at 1 MiB.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Content {
    /// The key of a record in Kafka.
    pub key: Option<Vec<u8>>,
    /// Its headers, AMQP's properties such as `message_id`, or the fields of an entry in a stream of Redis.
    pub headers: Vec<(String, Vec<u8>)>,
    /// Without the broker's compression. An entry in a stream of Redis has none.
    pub payload: Vec<u8>,
}

/// A message's place in a log: a partition of Kafka, or a stream of JetStream or Redis.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    /// The topic or stream.
    pub log: String,
    /// Only Kafka has partitions.
    pub partition: Option<u32>,
    /// The offset, the sequence number, or the first half of Redis's ID.
    pub offset: u64,
    /// The second half of Redis's ID.
    pub sequence: Option<u64>,
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { log, offset, .. } = self;
        match (self.partition, self.sequence) {
            (Some(partition), _) => write!(f, "offset {offset} of {log}-{partition}"),
            (_, Some(sequence)) => write!(f, "entry {offset}-{sequence} of {log}"),
            _ => write!(f, "sequence {offset} of {log}"),
        }
    }
}

/// A message on its way to the broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sent {
    /// Later events name it by this number.
    pub number: u64,
    /// Where it goes.
    pub destination: Destination,
    /// What it holds.
    pub content: Content,
    /// False with Kafka's `acks=0`, AMQP without confirms or a transaction, NATS without a reply subject, and Redis's channels.
    pub asks_confirmation: bool,
    /// The number of its transaction.
    pub transaction: Option<u64>,
}

/// A message on its way to a consumer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Delivered {
    /// Later events name it by this number.
    pub number: u64,
    /// Where its producer sent it.
    pub source: Destination,
    /// What it holds.
    pub content: Content,
    /// Its place, if it comes from a log.
    pub place: Option<Place>,
    /// The broker keeps it until it is settled.
    pub needs_acknowledgement: bool,
    /// The broker says that it has delivered it before. Kafka and lists never say so.
    pub is_redelivery: bool,
}

/// A consumer's word on messages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settled {
    /// The messages.
    pub which: Which,
    /// What becomes of them.
    pub outcome: Outcome,
    /// The number of its transaction.
    pub transaction: Option<u64>,
}

/// The messages that a consumer settles.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Which {
    /// The one with this [`Delivered::number`], in AMQP and lists.
    Delivery(u64),
    /// The one at this place.
    At(Place),
    /// The one at this place, and all before it in the same log and partition.
    UpTo(Place),
}

/// What becomes of a settled message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Outcome {
    /// It is done.
    Acknowledged,
    /// It is to be delivered again.
    Requeued,
    /// It is given up. The broker drops it, unless a policy says otherwise.
    Rejected,
    /// It is given up or has used up its deliveries, and a client has declared its queue with a dead-letter exchange.
    DeadLettered,
}
