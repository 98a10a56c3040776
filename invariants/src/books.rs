//! The books of a run or a survey: each part of the [map](sim::description::map) is judged, holds no work, is accepted by the
//! user, or is not judged.
//!
//! The laws say whether what was judged came out right. The books say whether that was all. Only books without a gap give a [`Pass`].

mod accountant;
#[cfg(test)]
mod tests;
mod words;

pub use accountant::Accountant;

use crate::accepted::{Accepted, lines_of};
use serde::{Deserialize, Serialize};
use sim::description::map::{Protocol, Sort};
use sim::plan::Plan;
use std::collections::BTreeSet;

/// The word of a line in [`accept`](crate::accepted::SETTING) that accepts a gap, as in `unjudged: worker`.
pub const UNJUDGED: &str = "unjudged";

/// An entry for each part of a map. A plan without a map has none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
#[non_exhaustive]
pub struct Books {
    entries: BTreeSet<Entry>,
    /// The lines that the user has in `accept`, which a new value must keep.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    accepted: BTreeSet<String>,
}

/// The proof that nothing is left unjudged. Only [`Books::close`] makes one.
#[derive(Debug)]
#[non_exhaustive]
pub struct Pass;

/// One part of a system, and what became of it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Entry {
    /// The part.
    pub subject: Subject,
    /// What became of it.
    pub standing: Standing,
}

/// A part of a system. It is displayed as `accept` names it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Subject {
    /// The program of a role.
    Program(String),
    /// Connections.
    Link {
        /// The role that connects.
        from: String,
        /// The role that accepts.
        to: String,
        /// Its port.
        port: u16,
    },
    /// Where a program writes.
    Place {
        /// Its role.
        writer: String,
        /// The role that gets the writes.
        store: String,
        /// What kind of thing it is.
        sort: Sort,
        /// Its name in the map.
        name: String,
    },
    /// The messages of a topic, or with an empty name, some whose topic isn't known.
    Topic(String),
    /// A command of a harness, by its template and file.
    Command(String),
}

/// What became of a [`Subject`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Standing {
    /// The laws have judged its work.
    Judged,
    /// It holds no work, as health checks, metrics, logs, caches and temporary files don't.
    NoWork,
    /// It isn't judged, and the user has said that this is fine.
    Accepted,
    /// It isn't judged.
    NotJudged(Reason),
}

/// Why something isn't judged.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Reason {
    /// It is a link or place of a program that isn't judged, and that program's entry says why.
    OfProgram,
    /// hogwash's own clients have tested these stores, and not the program.
    BesideStores(Vec<String>),
    /// No request of the clients leads to the program's work.
    BesideRequests,
    /// The program takes part in no flow of messages.
    BesideFlows,
    /// The clients have only read from the program.
    OnlyRead,
    /// The same for a server that talks to others in a protocol of its own.
    OnlyReadOfPeers,
    /// The bytes of a connection to a store or broker can't be read.
    Unreadable(Protocol),
    /// Messages leave their values in the place, and no flow has it as an effect.
    NoEffect,
    /// A flow has the place as an effect, without a number.
    Uncounted,
    /// The judge of messages can't follow the topic, for this reason.
    Unfollowed(String),
    /// No fault kills the program, since it counts as a driver of a harness, but it is a server.
    TakenForDriver,
    /// The command has failed after a kill of its own container, and hasn't ended well since.
    Unsettled,
    /// The command doesn't end after the faults, and so nothing has checked the run.
    Hangs,
}

impl Books {
    /// Those of the programs of `plan` with these `roles`, which no request passes.
    pub fn of_unused(plan: &Plan, roles: impl Iterator<Item = String>) -> Self {
        let accepted = Accepted::of(plan);
        let entry = |role: String| {
            let standing = match accepted.has(UNJUDGED, &role) {
                true => Standing::Accepted,
                false => Standing::NotJudged(Reason::BesideRequests),
            };
            Entry { subject: Subject::Program(role), standing }
        };
        Self { entries: roles.map(entry).collect(), accepted: lines_of(plan).map(str::to_owned).collect() }
    }

    /// The same without the subjects that hold no work by the `other` books.
    #[must_use]
    pub fn with_work_in(mut self, other: &Self) -> Self {
        let is_idle = |subject: &Subject| {
            other.entries.contains(&Entry { subject: subject.clone(), standing: Standing::NoWork })
        };
        self.entries.retain(|entry| !is_idle(&entry.subject));
        self
    }

    /// All entries: programs, links, places, topics and then commands.
    pub fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.entries.iter()
    }

    /// Whether there is no entry.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// What isn't judged, and why. A program stands for its links and places.
    pub fn gaps(&self) -> impl Iterator<Item = (&Subject, &Reason)> {
        self.entries.iter().filter_map(|entry| match &entry.standing {
            Standing::NotJudged(reason) if *reason != Reason::OfProgram => Some((&entry.subject, reason)),
            _ => None,
        })
    }

    /// A pass, unless there is a [gap](Self::gaps).
    pub fn close(&self) -> Option<Pass> {
        self.gaps().next().is_none().then_some(Pass)
    }

    /// Adds the gaps of another run, which no number of runs without them can close.
    pub fn add_gaps(&mut self, other: &Self) {
        for (subject, reason) in other.gaps() {
            let standing = Standing::NotJudged(reason.clone());
            let known = self.entries.iter().find(|entry| entry.subject == *subject).cloned();
            // Reasons may have numbers. One is enough, and it must not depend on the order of the runs.
            if known.as_ref().is_none_or(|known| standing < known.standing) {
                self.entries.retain(|entry| entry.subject != *subject);
                self.entries.insert(Entry { subject: subject.clone(), standing });
            }
            self.accepted.extend(other.accepted.iter().cloned());
        }
    }
}
