//! A running system with its recording. Each part of it belongs to the module that needs it.

use super::list::{self, Listed};
use super::memory::Repeatability;
use super::promises::{self, Promises};
use super::report::Reporter;
use super::states::States;
use super::strikes::Striker;
use super::throttle::Throttle;
use super::{aftermath, context, released, rivals, screen, shared};
use crate::lesson::Lesson;
use crate::observe::operations::Operations;
use crate::observe::{Application, Failure, Shell};
use crate::study::Experiment;
use crate::terms::Terms;
use sim::net::tap::Stream;
use sim::stack::{Deployment, Task};
use std::cell::{Cell, OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// A service that keeps crashing at its start would else be awaited for hours.
const READY_MAX: Duration = Duration::from_secs(300);

/// This run's start.
pub(super) struct Start {
    /// The number of rows by table after it.
    pub(super) rows: BTreeMap<String, usize>,
    /// Its [work](crate::observe::work_done).
    pub(super) cost: u64,
}

pub(crate) struct Lab {
    pub(super) application: Application,

    // Fixed once the recording is made.
    pub(super) terms: Terms,
    pub(super) start: Start,
    pub(super) operations: Operations,
    /// Without a load in the run that learns it.
    pub(super) lesson: Lesson,
    /// All its experiments, in the order that they have without a lesson.
    pub(super) listed: Vec<Listed>,
    /// The tables to which several operations only append.
    pub(super) logs: BTreeSet<String>,
    /// By exchange, those that have made what it names.
    pub(super) sources: OnceCell<Vec<BTreeSet<usize>>>,
    /// Whether its failures are confirmed by another run.
    pub(super) is_screening: bool,

    // What experiments learn for later ones.
    pub(super) repeatability: Repeatability,
    pub(super) states: States,
    pub(super) uncached: screen::UncachedReads,
    pub(super) references: RefCell<shared::References>,
    /// By exchange.
    pub(super) probed: RefCell<BTreeMap<usize, rivals::Probed>>,
    pub(super) lasting: aftermath::Memory,

    // What the current one does to the system.
    pub(super) throttle: Throttle,
    /// The connections that stay without an answer until it is judged.
    pub(super) silent: RefCell<Vec<Stream>>,
    /// Whether a fault has left the system so that later experiments would be blamed.
    pub(super) is_harmed: Cell<bool>,
    /// Whether a request has failed in a race since programs were restarted for that. It may have left a transaction open.
    pub(super) has_loser: Cell<bool>,
}

impl Lab {
    pub(super) fn striker(&self) -> Striker<'_> {
        Striker { application: &self.application, silent: &self.silent }
    }

    pub(super) fn promises(&self) -> Promises<'_> {
        Promises { operations: &self.operations, rules: &self.terms.rules }
    }

    pub(crate) fn reporter(&self) -> Reporter<'_> {
        Reporter { application: &self.application, operations: &self.operations }
    }

    /// See [`promises::with_broken_rules`]. A run before has `listed` its experiments.
    pub(crate) fn with_broken_rules(
        &self,
        ids: &str,
        mut listed: Vec<Experiment>,
    ) -> Result<String, Failure> {
        listed.extend(self.list().into_iter().map(|one| one.experiment));
        promises::with_broken_rules(ids, &listed)
    }

    /// All experiments, with their released names and the rules that they show broken.
    pub(super) fn list(&self) -> Vec<Listed> {
        let mut all = list::all(self);
        released::add_aliases(self, &mut all);
        self.promises().mark_broken_rules(&mut all);
        all
    }

    /// Starts the system, and records. An earlier run may have `taught` which requests work.
    pub(crate) async fn open(
        deployment: Arc<Deployment>,
        taught: &Lesson,
        starts_at_once: bool,
        ready: Task,
        shell: &Shell,
    ) -> Result<Self, Failure> {
        let terms = Terms::read(&deployment).map_err(Failure::Unusable)?;
        let mut application = Application::new(deployment);
        application.tells_operations = !starts_at_once;
        let lasting = aftermath::Memory::default();
        if !starts_at_once {
            lasting.watch_start(&application);
            application.start_in_turn().await;
        }
        let unready = |_| Failure::Down("a service doesn't get ready within five minutes".to_owned());
        sim::time::timeout(READY_MAX, ready).await.map_err(unready)?;
        let recording = application.record(shell, taught.api.clone(), taught.collected.clone()).await?;
        let start = Start { rows: recording.start.clone(), cost: recording.start_cost };
        let lesson = Lesson {
            api: recording.api.clone(),
            collected: recording.collected.clone(),
            start: start.rows.clone(),
            failing: recording.failures().collect(),
            ..Lesson::default()
        };
        let operations = Operations::new(recording, &mut application);
        let mut lab = Self {
            application,
            terms,
            start,
            operations,
            lesson,
            listed: Vec::new(),
            logs: BTreeSet::new(),
            sources: OnceCell::new(),
            is_screening: false,
            repeatability: Repeatability::default(),
            states: States::default(),
            uncached: screen::UncachedReads::default(),
            references: RefCell::default(),
            probed: RefCell::default(),
            lasting,
            throttle: Throttle::default(),
            silent: RefCell::default(),
            is_harmed: Cell::new(false),
            has_loser: Cell::new(false),
        };
        lab.rename_headings()?;
        context::add_unseen_operations(&mut lab.operations);
        promises::add_idle_operations(&mut lab.operations, &lab.terms.rules);
        lab.logs = context::find_logs(&lab.operations);
        lab.listed = lab.list();
        let Operations { all, names, exchanges, .. } = &lab.operations;
        assert_eq!(names.len(), exchanges.len(), "each exchange has a name");
        assert!(all.iter().all(|one| !one.exchanges.is_empty()), "each operation has been recorded");
        Ok(lab)
    }

    pub(crate) fn taught(self, lesson: Lesson) -> Self {
        Self { repeatability: Repeatability::of(&lesson), lesson, ..self }
    }
}
