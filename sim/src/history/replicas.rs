//! Fields of the facts about logs and about stores with revisions.

use super::Id;
use super::effects::words;
use super::fields::Show;
use super::transactions::{put_all, take_all};
use super::wire::{Malformed, Wire};
use serde::{Deserialize, Serialize};
use std::fmt;

words! {
    /// When a product's manual allows it to lose confirmed messages.
    #[non_exhaustive]
    Risk {
        /// A node loses what it hadn't synced.
        UnsyncedData = 0 "unsynced-data",
        /// A node loses its disk.
        LostDisk = 1 "lost-disk",
        /// Any fault happens.
        AnyFault = 2 "any-fault",
        /// A consumer has handled a message. Each replica then drops it in its own time.
        Handled = 3 "handled",
    }
}

/// A message at its position in a log. As text: `7=0.4`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Entry {
    /// Its offset or sequence number.
    pub position: u64,
    /// The message.
    pub id: Id,
}

impl Entry {
    /// Message `id` at `position`.
    pub fn new(position: u64, id: Id) -> Self {
        Self { position, id }
    }
}

impl fmt::Display for Entry {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}={}", self.position, self.id)
    }
}

impl Show for Vec<Entry> {
    fn show(&self) -> String {
        self.iter().map(Entry::to_string).collect::<Vec<_>>().join(",")
    }

    fn read(text: &str) -> Option<Self> {
        let read = |entry: &str| {
            let (position, id) = entry.split_once('=')?;
            Some(Entry::new(position.parse().ok()?, Id::read(id)?))
        };
        text.split_terminator(',').map(read).collect()
    }
}

impl Wire for Entry {
    fn put(&self, bytes: &mut Vec<u8>) {
        self.position.put(bytes);
        self.id.put(bytes);
    }

    fn take(bytes: &mut &[u8]) -> Result<Self, Malformed> {
        Ok(Self::new(u64::take(bytes)?, Id::take(bytes)?))
    }
}

impl Wire for Vec<Entry> {
    fn put(&self, bytes: &mut Vec<u8>) {
        put_all(self, bytes);
    }

    fn take(bytes: &mut &[u8]) -> Result<Self, Malformed> {
        take_all(bytes)
    }
}

/// What a revision of a store did to one key. As text: `k1=0.4@7`, and `k1=@9` for a deletion.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Version {
    /// The revision.
    pub revision: u64,
    /// The key.
    pub key: String,
    /// The request whose value the key got; `None` if it was deleted.
    pub value: Option<Id>,
}

impl Version {
    /// `key` got `value` at `revision`.
    pub fn new(key: impl Into<String>, value: Option<Id>, revision: u64) -> Self {
        Self { revision, key: key.into(), value }
    }
}

impl fmt::Display for Version {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = self.value.map(|id| id.to_string()).unwrap_or_default();
        write!(formatter, "{}={value}@{}", self.key, self.revision)
    }
}

impl Show for Vec<Version> {
    fn show(&self) -> String {
        self.iter().map(Version::to_string).collect::<Vec<_>>().join(",")
    }

    fn read(text: &str) -> Option<Self> {
        let read = |version: &str| {
            let (rest, revision) = version.rsplit_once('@')?;
            let (key, value) = rest.rsplit_once('=')?;
            let value = if value.is_empty() { None } else { Some(Id::read(value)?) };
            Some(Version::new(key, value, revision.parse().ok()?))
        };
        text.split_terminator(',').map(read).collect()
    }
}

impl Wire for Version {
    fn put(&self, bytes: &mut Vec<u8>) {
        self.key.put(bytes);
        self.revision.put(bytes);
        self.value.is_some().put(bytes);
        self.value.iter().for_each(|id| id.put(bytes));
    }

    fn take(bytes: &mut &[u8]) -> Result<Self, Malformed> {
        let (key, revision) = (String::take(bytes)?, u64::take(bytes)?);
        Ok(Self::new(key, bool::take(bytes)?.then(|| Id::take(bytes)).transpose()?, revision))
    }
}

impl Wire for Vec<Version> {
    fn put(&self, bytes: &mut Vec<u8>) {
        put_all(self, bytes);
    }

    fn take(bytes: &mut &[u8]) -> Result<Self, Malformed> {
        take_all(bytes)
    }
}
