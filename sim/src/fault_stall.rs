//! The fields of the fault `stall`, which the kernel hands to programs.

use crate::duration_text;
use serde::{Deserialize, Serialize};

/// [`Inject::Stall`](crate::fault::Inject::Stall). Start with [`Stall::on`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
#[non_exhaustive]
pub struct Stall {
    /// Names of nodes. `leader of ROLE` is the latest leader of that role when the fault begins.
    pub nodes: Vec<String>,
    /// The largest share of the time in which a thread of a node is held, 0 to 1.
    pub share: f64,
    /// The longest stall, in nanoseconds.
    #[serde(with = "duration_text", rename = "longest")]
    pub longest_ns: u64,
    /// Whether atomic instructions are sites. That changes the code in memory.
    pub atomics: bool,
    /// Whether all threads of a node are held together, as on a slow machine.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub together: bool,
    /// The only stalls, as [`Pick::list`](crate::fault::stalls::Pick::list) reads them; empty if the seed chooses.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub only: String,
}

pub(crate) const SHARE: f64 = 0.5;
pub(crate) const LONGEST_NS: u64 = 16_000_000;

impl Stall {
    /// The fault with its defaults.
    pub fn on(nodes: Vec<String>) -> Self {
        Self {
            nodes,
            share: SHARE,
            longest_ns: LONGEST_NS,
            atomics: true,
            together: false,
            only: String::new(),
        }
    }
}
