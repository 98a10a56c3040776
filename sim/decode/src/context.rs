//! What the connections of one system tell about each other.

use crate::{Decoder, MAX_PENDING, Output, kafka, nats, redis};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Makes the decoders of one system. A client of Kafka learns a topic's ID on one connection, and uses it on another.
#[derive(Clone, Default)]
pub struct Context {
    pub(crate) has_events: bool,
    shared: Arc<Mutex<Shared>>,
}

#[derive(Default)]
pub(crate) struct Shared {
    numbers: u64,
    pub(crate) kafka: kafka::Cluster,
    pub(crate) consumers: nats::Consumers,
    /// The queues of AMQP that have a dead-letter exchange, each with its delivery limit.
    pub(crate) dead_lettering: BTreeMap<String, u64>,
    pub(crate) taken: redis::Taken,
}

impl Shared {
    /// The number of the next send, delivery or transaction.
    pub(crate) fn number(&mut self) -> u64 {
        self.numbers += 1;
        self.numbers
    }
}

impl Context {
    /// Its decoders also report [events](crate::broker::Event), for which they copy every payload.
    pub fn with_events() -> Self {
        Self { has_events: true, ..Self::default() }
    }

    /// A decoder for one more connection.
    pub fn decoder(&self) -> Decoder {
        Decoder { out: Output { context: self.clone(), ..Output::default() }, ..Decoder::default() }
    }

    pub(crate) fn shared(&self) -> MutexGuard<'_, Shared> {
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Adds an entry to a map that peers may never empty. A full map forgets its first entry.
pub(crate) fn remember<K: Ord, V>(map: &mut BTreeMap<K, V>, key: K, value: V) {
    if map.len() >= MAX_PENDING {
        map.pop_first();
    }
    map.insert(key, value);
}
