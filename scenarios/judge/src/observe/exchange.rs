//! A recorded request, with its answer, steps and effects.

use super::jobs::FailedJob;
use super::step::Step;
use super::unseen::Unseen;
use crate::requests::hurl::{Callback, Served};
use crate::requests::mail::Mail;
use crate::stores::Snapshot;
use decode::{HttpRequest, HttpResponse};
use invariants::outcomes::Entry;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

/// One request of the recording.
#[derive(Clone)]
pub(crate) struct Exchange {
    pub(crate) request: HttpRequest,
    pub(crate) response: HttpResponse,
    pub(crate) before: Rc<Snapshot>,
    pub(crate) after: Rc<Snapshot>,
    pub(crate) path: Vec<Step>,
    pub(crate) entries: Vec<Entry>,
    /// Its changes of those keys that expire and are judged.
    pub(crate) expiring: Vec<Entry>,
    /// All its calls. `entries` lack those whose receiver has a store.
    pub(crate) calls: Vec<Entry>,
    /// What `entries` lack.
    pub(crate) unseen: BTreeSet<Unseen>,
    pub(crate) failed_jobs: Vec<FailedJob>,
    /// The longest time without a step, from its answer to its last one.
    pub(crate) longest_pause: Duration,
    pub(crate) label: Label,
    /// The role and port behind a proxy that have served it.
    pub(crate) server: Option<(String, u16)>,
}

/// What its source says about a request, and what a report needs.
#[derive(Clone, Debug, Default)]
pub(crate) struct Label {
    /// Its operation.
    pub(crate) name: Option<String>,
    /// The time after which something may happen by itself.
    pub(crate) timer: Duration,
    /// Whether it only prepares others, and gets no experiments.
    pub(crate) is_setup: bool,
    /// Whether hogwash has found it in the repository.
    pub(crate) is_collected: bool,
    /// Its line in a Hurl file, the status that it must get, and why it isn't as the file says.
    pub(super) line: Option<Line>,
    pub(super) expected: Option<u16>,
    pub(super) problem: Option<String>,
    /// The assertions that fail without a `retry`: the line of each, and what tells it from others if lines move.
    pub(super) failed_assertions: Vec<(usize, String)>,
    /// The times of its sending, and of the end of its work.
    pub(super) during_ns: [u64; 2],
    /// The time until its answer.
    pub(crate) took_ns: u64,
    /// The [work](super::work_done) that it has taken.
    pub(crate) cost: u64,
    /// What it has synced before its answer, if the run records that. Files that only its job changes count at the end of that.
    pub(crate) synced: Option<crate::stores::files::SyncedFiles>,
    pub(crate) mails: Vec<Mail>,
    /// How far the clocks were set ahead just before it, and in all.
    pub(crate) skipped: Duration,
    pub(crate) ahead: Duration,
    /// The variables of its Hurl file after its answer.
    pub(super) variables: std::collections::BTreeMap<String, String>,
    /// Its HTTP calls.
    pub(super) served: Vec<Served>,
    /// Set if a provider sends it, with the index of the exchange whose call causes that.
    pub(crate) callback: Option<(usize, Rc<Callback>)>,
}

/// A line of a Hurl file. The file is named only if there are several.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Line {
    pub(super) file: Option<String>,
    pub(super) number: usize,
}

impl std::fmt::Display for Line {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "line {}", self.number)?;
        self.file.iter().try_for_each(|file| write!(formatter, " of {file}"))
    }
}
