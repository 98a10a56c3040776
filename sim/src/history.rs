//! Histories: events in order, their encoding, and the digest that identifies a run.
//!
//! A [`Recorder`] encodes each [`Event`] once, hashes the bytes with BLAKE3 and passes them to a sink, so a
//! history needn't fit into memory. Laws observe events as they happen, or read them later with [`read`].

mod effects;
mod fact;
mod failure;
mod fields;
mod flows;
mod gauge;
mod logs;
mod released;
mod replicas;
mod revisions;
mod text;
mod transactions;
mod wire;

pub use effects::{Limit, Manner};
pub use fact::Fact;
pub use failure::{FailureKind, Then};
pub use fields::{Down, Stage};
pub use flows::{Channel, Hop, Upset};
pub use gauge::Gauge;
pub use logs::{Ground, Lag};
pub use released::ProgramEnd;
pub use replicas::{Entry, Risk, Version};
pub use revisions::{Condition, Refusal};
pub use text::{TextError, from_text, to_text};
pub use transactions::{Isolation, ListStep};
pub use wire::{Malformed, Wire};

#[cfg(not(live))]
use crate::profile::{self, Part};
use serde::{Deserialize, Serialize};
use std::fmt;

/// Version of the encoding, the first byte of a history.
pub const HISTORY_VERSION: u8 = 1;

/// For events that happen on no node.
pub const WORLD: NodeIndex = NodeIndex(u32::MAX);

/// Index of a node in the plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct NodeIndex(pub u32);

/// A request's id in all tiers: client in the upper half, operation in the lower.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Id(pub u64);

impl Id {
    /// The id of a client's operation.
    pub fn new(client: u32, operation: u32) -> Self {
        Self(u64::from(client) << 32 | u64::from(operation))
    }

    /// The id for an idempotency key: parses `CLIENT.OPERATION` and hashes any other text.
    pub fn of_key(key: &str) -> Self {
        let numbers = key.split_once('.').and_then(|(client, operation)| {
            // Only the canonical spelling.
            let plain = |digits: &str| {
                digits.bytes().all(|byte| byte.is_ascii_digit())
                    && (digits == "0" || !digits.starts_with('0'))
            };
            if !plain(client) || !plain(operation) {
                return None;
            }
            Some(Self::new(client.parse().ok()?, operation.parse().ok()?))
        });
        numbers.unwrap_or_else(|| {
            let digest = Digest::of(key.as_bytes());
            Self(u64::from_le_bytes(*digest.0.first_chunk().expect("a digest has 16 bytes")))
        })
    }

    /// Digest of the id itself, for requests without other content.
    pub fn digest(self) -> Digest {
        Digest::of(&self.0.to_le_bytes())
    }

    /// The client.
    pub fn client(self) -> u32 {
        u32::try_from(self.0 >> 32).expect("32 bits")
    }

    /// The client's operation.
    pub fn operation(self) -> u32 {
        u32::try_from(self.0 & u64::from(u32::MAX)).expect("32 bits")
    }
}

impl fmt::Display for Id {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}.{}", self.client(), self.operation())
    }
}

impl fmt::Debug for Id {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, formatter)
    }
}

/// First 16 bytes of a BLAKE3 hash.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Digest(pub [u8; 16]);

impl Digest {
    /// In the `over` of a [`Fact::Write`] or a [`Fact::Delete`]: any value, as in a store where the last
    /// write wins.
    pub const ANY: Self = Self([0; 16]);

    /// Hashes `content`.
    pub fn of(content: &[u8]) -> Self {
        Self(*blake3::hash(content).as_bytes().first_chunk().expect("a BLAKE3 hash has 32 bytes"))
    }
}

impl fmt::Display for Digest {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:032x}", u128::from_be_bytes(self.0))
    }
}

impl fmt::Debug for Digest {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, formatter)
    }
}

/// An event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    /// True time since the start, in nanoseconds.
    pub at_ns: u64,
    /// The node, or [`WORLD`].
    pub node: NodeIndex,
    /// What happened.
    pub fact: Fact,
}

/// Observes events as they happen, like a law or a live report.
pub trait Observer: Send {
    /// Observes an event. Events arrive in order.
    fn observe(&mut self, event: &Event);

    /// Observes several events in order; faster than one by one.
    fn observe_all(&mut self, events: &[Event]) {
        events.iter().for_each(|event| self.observe(event));
    }

    /// Whether events may be delivered in batches with a delay. Not for an observer that ends the run.
    fn is_patient(&self) -> bool {
        false
    }
}

/// Receives the encoded history in chunks.
pub type Sink = Box<dyn FnMut(&[u8]) + Send>;

/// Records a history: encodes, hashes and distributes events.
pub struct Recorder {
    hasher: blake3::Hasher,
    chunk: Vec<u8>,
    previous_ns: u64,
    events: u64,
    sink: Option<Sink>,
    observers: Vec<Box<dyn Observer>>,
    /// Events that aren't encoded yet.
    waiting: Vec<Event>,
    /// Batch size.
    together: usize,
}

const CHUNK_BYTES: usize = 64 * 1024;
/// A batch that stays in the processor's cache while all observers read it.
const EVENTS_TOGETHER: usize = 512;

impl Recorder {
    /// A recorder that computes the digest and writes to `sink`, if any.
    pub fn new(sink: Option<Sink>, observers: Vec<Box<dyn Observer>>) -> Self {
        let chunk = vec![HISTORY_VERSION];
        let is_patient = observers.iter().all(|observer| observer.is_patient());
        let together = if is_patient { EVENTS_TOGETHER } else { 1 };
        let (hasher, waiting) = (blake3::Hasher::new(), Vec::with_capacity(together));
        Self { hasher, chunk, previous_ns: 0, events: 0, sink, observers, waiting, together }
    }

    /// Adds an event. Times never decrease.
    #[inline]
    pub fn record(&mut self, event: Event) {
        self.events += 1;
        // Observers see what a reader of the stored history will see.
        self.waiting.push(Event { fact: event.fact.migrated(), ..event });
        if self.waiting.len() >= self.together {
            self.catch_up();
        }
    }

    /// Encodes and distributes the waiting events.
    fn catch_up(&mut self) {
        self.encode();
        self.show();
        self.waiting.clear();
    }

    fn encode(&mut self) {
        #[cfg(not(live))]
        let _at_work = profile::during(Part::History);
        for event in &self.waiting {
            let elapsed_ns = event.at_ns.checked_sub(self.previous_ns).expect("true time never goes back");
            self.previous_ns = event.at_ns;
            elapsed_ns.put(&mut self.chunk);
            event.node.put(&mut self.chunk);
            event.fact.put(&mut self.chunk);
        }
        if self.chunk.len() >= CHUNK_BYTES {
            self.flush();
        }
    }

    fn show(&mut self) {
        #[cfg(not(live))]
        let _at_work = profile::during(Part::Observers);
        for observer in &mut self.observers {
            observer.observe_all(&self.waiting);
        }
    }

    /// Shows each further event at once to `observer` alone. The sink and the other observers are leaked.
    #[cfg(not(live))]
    pub(crate) fn divert(&mut self, observer: Box<dyn Observer>) {
        std::mem::forget((self.sink.take(), std::mem::take(&mut self.observers)));
        self.catch_up();
        (self.observers, self.together) = (vec![observer], 1);
    }

    /// Number of events so far.
    pub fn events(&self) -> u64 {
        self.events
    }

    /// Ends the history. Returns its digest (BLAKE3 in hexadecimal), its length and the observers.
    pub fn finish(mut self) -> (String, u64, Vec<Box<dyn Observer>>) {
        self.catch_up();
        self.flush();
        (self.hasher.finalize().to_hex().to_string(), self.events, self.observers)
    }

    fn flush(&mut self) {
        self.hasher.update(&self.chunk);
        if let Some(sink) = &mut self.sink {
            sink(&self.chunk);
        }
        self.chunk.clear();
    }
}

/// Decodes a history.
///
/// # Errors
/// The iterator ends with [`Malformed`] at the first invalid byte.
pub fn read(bytes: &[u8]) -> Result<impl Iterator<Item = Result<Event, Malformed>> + '_, Malformed> {
    let mut rest = bytes;
    let version = u8::take(&mut rest)?;
    if version != HISTORY_VERSION {
        return Err(Malformed::Version(version));
    }
    let mut at_ns = 0_u64;
    Ok(std::iter::from_fn(move || {
        if rest.is_empty() {
            return None;
        }
        let event = take_event(&mut rest, &mut at_ns);
        if event.is_err() {
            rest = &[];
        }
        Some(event)
    }))
}

fn take_event(rest: &mut &[u8], at_ns: &mut u64) -> Result<Event, Malformed> {
    let elapsed_ns = u64::take(rest)?;
    *at_ns = at_ns.checked_add(elapsed_ns).ok_or(Malformed::Number)?;
    Ok(Event { at_ns: *at_ns, node: NodeIndex::take(rest)?, fact: Fact::take(rest)? })
}
