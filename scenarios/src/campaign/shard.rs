//! The parts of a campaign that several hosts share.

use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

/// More shards mean that a file is damaged.
const SHARDS_MAX: u64 = 1_000_000;

/// Part `k` of `n` of a campaign that several hosts share, counting from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Shard {
    pub(crate) part: u64,
    pub(crate) of: u64,
}

impl fmt::Display for Shard {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}/{}", self.part, self.of)
    }
}

impl Default for Shard {
    fn default() -> Self {
        Self { part: 1, of: 1 }
    }
}

impl Shard {
    /// Its number, and the number of all shards.
    pub fn numbers(self) -> (u64, u64) {
        (self.part, self.of)
    }

    /// All shards of its split.
    pub fn all(self) -> impl Iterator<Item = Self> {
        (1..=self.of).map(move |part| Self { part, ..self })
    }

    /// Whether the job with this `index` is its own, if they are dealt in turn.
    pub fn owns(self, index: u64) -> bool {
        index % self.of + 1 == self.part
    }

    pub(crate) fn is_sound(self) -> bool {
        (1..=self.of).contains(&self.part) && self.of <= SHARDS_MAX
    }

    /// Its number of runs.
    pub(crate) fn runs(self, of_all: u64) -> u64 {
        of_all / self.of + u64::from(of_all % self.of >= self.part)
    }

    /// The index in the whole batch of the shard's run number `job`.
    pub(crate) fn batch_index(self, job: u64) -> u64 {
        job * self.of + self.part - 1
    }
}

impl FromStr for Shard {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let wrong = || format!("`{text}` isn't a shard: use K/N with K from 1 to N, such as `1/4`");
        let (part, of) = text.split_once('/').ok_or_else(wrong)?;
        let shard = Self { part: part.parse().map_err(|_| wrong())?, of: of.parse().map_err(|_| wrong())? };
        (1..=shard.of).contains(&shard.part).then_some(shard).ok_or_else(wrong)
    }
}
