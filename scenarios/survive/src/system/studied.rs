//! What a system remembers of its runs.

use super::System;
use super::pace::Pace;
use super::trunks::Trunks;
use crate::seen::Watching;
use judge::Study;
use programs::stacks::Sent;
use scenarios::sandbox::Cut;
use sim::history::Digest;
use sim::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The digests of the machine's files that a run has used, by path.
pub(crate) type Programs = BTreeMap<String, String>;

/// The roles that may be why a system doesn't work, each with what it shows.
pub(crate) type Suspects = BTreeMap<String, String>;

/// A system that doesn't serve.
#[derive(Clone)]
pub struct Failure {
    /// Why, the likeliest cause first.
    pub reasons: Vec<String>,
    /// The programs that were called, and that this machine lacks.
    pub missing: BTreeSet<String>,
    /// The stored run that shows it.
    pub run: Option<String>,
    /// Whether users may only have gone to the wrong port.
    pub(crate) lacks_http: bool,
    pub(crate) suspects: Suspects,
    /// The roles whose programs this machine can't run.
    pub(crate) refused: BTreeSet<String>,
}

/// A run with probes, and all that the application's programs have sent in it.
pub(crate) struct Watched {
    pub(crate) watching: Watching,
    pub(crate) sent: Vec<Sent>,
}

/// What the run that records the requests has led to.
#[derive(Clone)]
pub(crate) enum Learning {
    Done(Box<Study>),
    /// It reached a limit after the recording, whose experiments can be made.
    Cut(Box<Study>, Cut),
    /// Nothing says which requests the application takes.
    Skipped,
    /// No request that the repository shows has an effect: what came of each write, and what wasn't sent.
    NoWork(Vec<String>, Vec<String>),
    /// The system didn't start, or a store failed.
    Down(String),
    Failed(Failure),
}

/// What the runs of a system have shown, so that none is made twice.
#[derive(Default)]
pub struct Studied {
    pub(crate) last: Mutex<Option<(Plan, Learning)>>,
    /// The files that the survey itself writes.
    pub(crate) written: Vec<PathBuf>,
    pub(crate) takes_earlier: bool,
    /// The machine's programs and libraries that the system has used.
    programs: Mutex<Programs>,
    pub(crate) pace: Pace,
    pub(crate) trunks: Trunks,
    /// Whether its answers are only the parts of a result. They may lead to further questions, which need those trunks.
    pub is_part: bool,
    /// Whether further experiments follow those that are being made, and need those trunks too.
    pub(crate) has_more: AtomicBool,
    focus: Mutex<BTreeMap<String, judge::Focus>>,
    /// The run for the lines, if a job has made it already.
    pub(crate) watched: Mutex<Option<Watched>>,
}

impl Studied {
    /// Unless it `is_fresh`, it takes what earlier calls have left in the store. The files in `written` are no input of the system.
    pub fn new(written: Vec<PathBuf>, is_fresh: bool, pace: Pace) -> Self {
        Self { written, takes_earlier: !is_fresh, pace, ..Self::default() }
    }

    /// A digest of the machine's programs and libraries that the system has used.
    pub fn programs(&self) -> Digest {
        Digest::of(format!("{:?}", self.used()).as_bytes())
    }

    /// By question, where its race has failed.
    pub(crate) fn focus(&self) -> MutexGuard<'_, BTreeMap<String, judge::Focus>> {
        self.focus.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn used(&self) -> MutexGuard<'_, Programs> {
        self.programs.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl System<'_> {
    /// Another system with the same limits, which is asked in several rounds.
    #[must_use]
    pub fn with_plan(&self, plan: Plan) -> Self {
        let Studied { written, takes_earlier, pace, .. } = &self.studied;
        Self {
            plan,
            store: self.store.clone(),
            idle: self.idle.clone(),
            campaign: self.campaign.clone(),
            unstored: std::sync::OnceLock::new(),
            studied: Studied {
                is_part: true,
                ..Studied::new(written.clone(), !takes_earlier, pace.without_lines())
            },
            ..*self
        }
    }
}
