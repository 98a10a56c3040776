//! Runs a plan, checks every law, and stores the history if wanted.
#![expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "runs are timed and kept on the machine"
)]

use crate::assertions;
use crate::error::ScenarioError;
use crate::expectation::{Expectation, Judgement};
use crate::requests::Obstacles;
use crate::statics;
use crate::store::{self, Broken, Hits, Partial, Provenance, RunSummary, SUMMARY_VERSION, Store, StoredRun};
use crate::trunk::{self, Mode};
use invariants::books::{Accountant, Books};
use invariants::outage::{Outage, Requests};
use invariants::{Finding, Law, Verdict, Watch, recovers, service};
use sim::coverage::Coverage;
use sim::description::Workload;
use sim::history::{Event, Observer, Sink};
use sim::plan::Plan;
use sim::stack::{CannotRun, Deployment, PROGRAMS, Stack};
use sim::world::{self, CutOff, Limits, Outcome};
use std::fs::File;
use std::io::Write;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

/// Options of a run besides its plan.
#[derive(Default)]
pub struct Options<'a> {
    /// Where to keep the plan, history and summary, if anywhere.
    pub store: Option<&'a Store>,
    /// More observers of events, such as a progress bar.
    pub observers: Vec<Box<dyn Observer>>,
    /// Its budget, and how random draws are made and traced.
    pub limits: Limits,
    /// When to stop early.
    pub until: Until<'a>,
}

/// When a run stops early.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Until<'a> {
    /// Never.
    #[default]
    Ended,
    /// As soon as this law is broken.
    Broken(&'a str),
    /// As soon as a law is broken that the plan expects to hold.
    AnyBroken,
}

impl Until<'_> {
    /// The laws that stop a run of `plan` when they are broken.
    pub(crate) fn laws(self, plan: &Plan) -> Vec<&'static str> {
        let ends = |law: &&Law| match self {
            Self::Ended => false,
            Self::Broken(name) => law.name == name,
            Self::AnyBroken => !Expectation::of_plan(plan.expect.get(law.name)).allows(Verdict::Violated),
        };
        invariants::laws_of(&plan.stack).filter(ends).map(|law| law.name).collect()
    }
}

/// The result of a run.
#[derive(Clone)]
pub struct RunReport {
    /// The plan.
    pub plan: Plan,
    /// BLAKE3 hash of the history; identifies the run.
    pub digest: String,
    /// Number of events in the history.
    pub events: u64,
    /// Number of messages on the network.
    pub messages: u64,
    /// Simulated time in nanoseconds.
    pub simulated_ns: u64,
    /// By node: CPU time used until load and faults ended, in nanoseconds.
    pub busy_ns: Vec<u64>,
    /// Real time.
    pub wall: Duration,
    /// Each law's result, in the order of `invariants::laws_of`.
    pub laws: Vec<LawReport>,
    /// Why no request was served, if none was and the plan doesn't expect that.
    pub nothing_served: Option<String>,
    /// Whether that is an error of the run, such as a limit of hogwash, and no behaviour of the system.
    pub is_error: bool,
    /// The longest outage, if any request failed.
    pub outage: Option<Outage>,
    /// The files that power losses changed.
    pub power_losses: Vec<world::PowerLoss>,
    /// The marks that it reached.
    pub coverage: Coverage,
    /// Why it was cut off, if it was.
    pub cut_off: Option<CutOff>,
    /// Where it is stored.
    pub stored: Option<StoredRun>,
    /// Why it couldn't be written to its [optional](Store::optional) store.
    pub unstored: Option<String>,
    /// Every random draw, if [`Limits::trace`] is set.
    pub trace: Option<Arc<Vec<u8>>>,
    pub(crate) books: Books,
}

/// A law's result.
#[derive(Clone)]
pub struct LawReport {
    /// The law.
    pub law: &'static Law,
    /// Its finding.
    pub finding: Finding,
    /// The expected verdict: from the plan, otherwise `held`.
    pub expected: Expectation,
    /// Whether the plan names the law, or has an objective for it. Programs that confirm writes ask for `store`.
    pub named: bool,
    /// The verdict compared with the expected one.
    pub judgement: Judgement,
}

impl LawReport {
    /// Takes back a pass that may rest on these `statics`.
    #[doc(hidden)]
    pub fn doubt(&mut self, statics: &str) {
        statics::doubt(self.law.name, &mut self.finding, statics);
        self.judgement = self.expected.judge(self.finding.verdict);
    }

    /// Whether the law was not exercised.
    pub fn is_idle(&self) -> bool {
        self.finding.verdict == Verdict::NotExercised
    }

    /// Whether the plan asks for the law, and the run didn't exercise it.
    pub fn is_untested(&self) -> bool {
        self.named && self.is_idle() && self.judgement == Judgement::Weak
    }

    /// Whether it says that the run served nobody. `any` doesn't allow that: such a run says nothing of any law.
    pub fn serves_nobody(&self) -> bool {
        let is_expected = self.expected.allows(Verdict::NotExercised) && !self.expected.is_any();
        self.law.name == recovers::LAW.name && self.is_idle() && !is_expected && !self.finding.lacks_stalls()
    }
}

impl RunReport {
    /// What became of each part of the plan's map. They are empty if the run has no verdict anyway.
    pub fn books(&self) -> &Books {
        &self.books
    }

    /// All violations of all laws, with fingerprints.
    pub fn broken(&self) -> Vec<Broken> {
        let laws = self.laws.iter();
        laws.flat_map(|law| law.finding.violations.iter().map(|one| Broken::of(law.law.name, one.clone())))
            .collect()
    }

    /// Whether any law has this judgement.
    pub fn has(&self, judgement: Judgement) -> bool {
        self.laws.iter().any(|law| law.judgement == judgement)
    }

    /// Why nothing has checked it, if it is the run of a harness without an error or a violation.
    pub fn unchecked(&self) -> Option<&str> {
        let is_open = *Workload::of(&self.plan.settings) == Workload::HARNESS
            && !self.is_error
            && self.laws.iter().all(|law| law.finding.violations.is_empty());
        let checks = self.laws.iter().find(|law| law.law.name == invariants::checks::LAW.name)?;
        checks.finding.because.as_deref().filter(|_| is_open && checks.finding.verdict == Verdict::Undecided)
    }

    /// The plan with what its programs got of the host, which gives this run on others too.
    pub fn pinned_plan(&self) -> Plan {
        sim::host::pin(&self.plan, &self.coverage.files)
    }

    /// The summary that the store keeps.
    pub fn summary(&self) -> RunSummary {
        let (mask, mut power_losses) =
            (sim::secrets::Mask::of(&self.plan.secrets), self.power_losses.clone());
        for file in power_losses.iter_mut().flat_map(|loss| &mut loss.files) {
            file.path = mask.conceal(&file.path).into_owned();
        }
        RunSummary { programs: store::digests(&self.coverage.files), power_losses, ..self.results() }
    }

    /// The summary without the files that it used, which only a replay needs.
    pub(crate) fn results(&self) -> RunSummary {
        let by_law = || self.laws.iter().map(|law| (law.law.name.to_owned(), law));
        // Programs have no marks. Those of their clients are only triggers.
        let marks = self.coverage.marks.iter().filter(|_| !self.plan.is_programs());
        let assertions = self
            .coverage
            .assertions
            .iter()
            .map(|(name, times)| (format!("{}{name}", assertions::PREFIX), *times));
        RunSummary {
            v: SUMMARY_VERSION,
            scenario: self.plan.scenario.clone(),
            variant: self.plan.variant.clone(),
            seed: self.plan.seed,
            digest: self.digest.clone(),
            plan_digest: store::plan_digest(&self.plan),
            events: self.events,
            messages: self.messages,
            sim_ns: self.simulated_ns,
            wall_ns: u64::try_from(self.wall.as_nanos()).unwrap_or(u64::MAX),
            verdicts: by_law().map(|(name, law)| (name, law.finding.verdict)).collect(),
            exercised: by_law().map(|(name, law)| (name, law.finding.exercised)).collect(),
            judgements: by_law().map(|(name, law)| (name, law.judgement)).collect(),
            marks: marks.map(|(mark, times)| ((*mark).to_owned(), *times)).chain(assertions).collect(),
            faults: hits(&self.coverage),
            cases: self.coverage.cases.iter().map(sim::coverage::Case::name).collect(),
            violations: self.broken(),
            nothing_served: self.nothing_served.clone(),
            unchecked: self.unchecked().map(str::to_owned),
            outage: self.outage,
            power_losses: Vec::new(),
            untested: by_law().filter(|(_, law)| law.is_untested()).map(|(name, _)| name).collect(),
            flows: self
                .laws
                .iter()
                .filter(|law| law.law.name == invariants::messages::LAW.name && law.finding.exercised > 0)
                .flat_map(|law| law.finding.because.iter().flat_map(|text| text.lines()).map(str::to_owned))
                .collect(),
            books: self.books.clone(),
            provenance: Provenance::here(),
            programs: std::collections::BTreeMap::new(),
        }
    }
}

/// By kind of fault and role: number of nodes hit.
fn hits(coverage: &Coverage) -> Hits {
    let mut hits = Hits::new();
    for ((kind, role), times) in &coverage.faults {
        hits.entry((*kind).to_owned()).or_default().insert(role.clone(), *times);
    }
    hits
}

/// Runs `plan` on `stack` and checks every law.
///
/// # Errors
/// If a setting isn't one of the service, or the store can't be written and isn't [optional](Store::optional).
///
/// # Panics
/// If there is a bug in hogwash.
pub fn run(plan: &Plan, stack: &Arc<dyn Stack>, options: Options<'_>) -> Result<RunReport, ScenarioError> {
    if Mode::chosen()? == Mode::Check {
        return trunk::checked(plan, stack, options);
    }
    let Options { store, mut observers, mut limits, until } = options;
    stored(plan, stack, store, |sink| {
        let laws = Watching::new(plan, until.laws(plan), limits.stop.get_or_insert_default().clone());
        observers.push(Box::new(laws.clone()));
        let outcome = world::run_within(plan, stack.clone(), sink, observers, limits)?;
        Ok(laws.report(plan, &outcome))
    })
}

/// Checks that `plan` can run. That asks the host's programs for their versions, which can't be done inside a run.
///
/// # Errors
/// If a setting is wrong, or a program or file is missing.
pub fn check_programs(plan: &Plan, stack: &dyn Stack) -> Result<(), ScenarioError> {
    let deployment = Deployment::of_plan(stack, plan)?;
    sim::host::of_plan(plan, || stack.check(&deployment)).map_err(|CannotRun { program, reason }| {
        let mask = sim::secrets::Mask::of(&plan.secrets);
        CannotRun { program: mask.conceal(&program).into(), reason: mask.conceal(&reason).into() }.into()
    })
}

/// Checks that `plan` can run, times `run`, and keeps in `store` what that returns and writes to its sink.
pub(crate) fn stored(
    plan: &Plan,
    stack: &Arc<dyn Stack>,
    store: Option<&Store>,
    run: impl FnOnce(Option<Sink>) -> Result<RunReport, ScenarioError>,
) -> Result<RunReport, ScenarioError> {
    check_programs(plan, stack.as_ref())?;
    let mut unstored = None;
    let mut without_store = |error: ScenarioError| {
        if !store.is_some_and(Store::is_optional) {
            return Err(error);
        }
        unstored = Some(error.to_string());
        Ok(())
    };
    let recording = store.map(|store| Recording::begin(store, plan)).transpose();
    let recording = recording.or_else(|error| without_store(error).map(|()| None))?;
    let begun = Instant::now();
    let mut report = run(recording.as_ref().map(Recording::sink))?;
    report.wall = begun.elapsed();
    let recording = recording.filter(|_| !world::CpuAccount::is_current_disturbed());
    let stored = recording.map(|recording| recording.keep(&report)).transpose();
    report.stored = stored.or_else(|error| without_store(error).map(|()| None))?;
    report.unstored = unstored;
    Ok(report)
}

/// Checks all laws during a run.
#[derive(Clone)]
pub(crate) struct Watching {
    laws: Arc<Mutex<Option<Judge>>>,
    /// Laws that stop the run when broken.
    last: Arc<[&'static str]>,
    stop: Arc<AtomicBool>,
}

impl Watching {
    pub(crate) fn new(plan: &Plan, last: Vec<&'static str>, stop: Arc<AtomicBool>) -> Self {
        Self { laws: Arc::new(Mutex::new(Some(Judge::new(plan)))), last: last.into(), stop }
    }

    /// The report of the run that it has watched, without its real time.
    pub(crate) fn report(self, plan: &Plan, outcome: &Outcome) -> RunReport {
        let judge = self.laws.lock().expect("no law panics").take().expect("a run ends once");
        let (outage, error) = (judge.requests.longest_outage(), judge.watch.error().map(str::to_owned));
        let why = judge.obstacles.why(plan);
        let mut coverage = Coverage { assertions: judge.reached.counts.clone(), ..outcome.coverage.clone() };
        let books = judge.watch.books(&judge.accountant, plan);
        let mut laws = judge.finish(plan);
        if let Some(names) = statics::mark(&mut coverage) {
            laws.iter_mut().for_each(|law| law.doubt(&names));
        }
        let is_error = error.is_some();
        let mut nothing_served = error.or_else(|| laws.iter().any(LawReport::serves_nobody).then_some(why));
        let violations = laws.iter_mut().flat_map(|law| &mut law.finding.violations);
        crate::learned::conceal_findings(&coverage.learned, violations, &mut nothing_served);
        RunReport {
            plan: plan.clone(),
            digest: outcome.digest.clone(),
            events: outcome.events,
            messages: outcome.messages,
            simulated_ns: outcome.simulated_ns,
            busy_ns: outcome.busy_ns.clone(),
            wall: Duration::ZERO,
            laws,
            books: if nothing_served.is_none() && outcome.cut_off.is_none() {
                books
            } else {
                Books::default()
            },
            nothing_served,
            is_error,
            outage,
            power_losses: outcome.power_losses.clone(),
            coverage,
            cut_off: outcome.cut_off,
            stored: None,
            unstored: None,
            trace: outcome.trace.clone().map(Arc::new),
        }
    }
}

impl Observer for Watching {
    fn observe(&mut self, event: &Event) {
        self.observe_all(std::slice::from_ref(event));
    }

    fn observe_all(&mut self, events: &[Event]) {
        let mut laws = self.laws.lock().expect("no law panics");
        let judge = laws.as_mut().expect("nothing happens after a run's end");
        judge.observe_all(events);
        if !self.last.is_empty() && judge.watch.broken().any(|law| self.last.contains(&law.name)) {
            self.stop.store(true, Ordering::Relaxed);
        }
    }

    fn is_patient(&self) -> bool {
        self.last.is_empty()
    }
}

/// Checks the stored history of a run of `plan` against every law, with the same verdicts as during the run.
pub fn check(plan: &Plan, events: impl IntoIterator<Item = Event>) -> Vec<LawReport> {
    let mut judge = Judge::new(plan);
    events.into_iter().for_each(|event| judge.observe_all(&[event]));
    judge.finish(plan)
}

/// All laws, and what keeps them from being exercised.
struct Judge {
    watch: Watch,
    obstacles: Obstacles,
    requests: Requests,
    reached: assertions::Reached,
    accountant: Accountant,
}

impl Judge {
    fn new(plan: &Plan) -> Self {
        Self {
            watch: Watch::new(plan),
            obstacles: Obstacles::default(),
            requests: Requests::new(plan),
            reached: assertions::Reached::default(),
            accountant: Accountant::default(),
        }
    }

    fn observe_all(&mut self, events: &[Event]) {
        self.watch.observe_all(events);
        for event in events {
            self.obstacles.observe(event);
            self.requests.observe(event);
            self.reached.observe(event);
            self.accountant.hear(&event.fact);
        }
    }

    fn finish(self, plan: &Plan) -> Vec<LawReport> {
        let promises_data = plan.stack == PROGRAMS && self.obstacles.written;
        let judge = |(law, finding): (&'static Law, Finding)| {
            let expected = Expectation::of_plan(plan.expect.get(law.name));
            let judgement = expected.judge(finding.verdict);
            let named = plan.expect.contains_key(law.name)
                || service::is_promised(law.name, &plan.objectives)
                || promises_data && law.name == invariants::store::LAW.name;
            LawReport { law, finding, expected, named, judgement }
        };
        let mut reports = Vec::from_iter(self.watch.finish().into_iter().map(judge));
        // Experiments send their own requests, and judge the recovery too.
        let has_experiments = crate::aims::are_set(plan)
            && reports
                .iter()
                .any(|report| report.law.name == invariants::effects::LAW.name && !report.is_idle());
        // The team's own messages need no requests.
        let has_messages = reports
            .iter()
            .any(|report| report.law.name == invariants::messages::LAW.name && report.finding.exercised > 0);
        // Nor do the assertions of a harness.
        let has_assertions = *Workload::of(&plan.settings) == Workload::HARNESS
            && reports
                .iter()
                .any(|report| report.law.name == invariants::checks::LAW.name && !report.is_idle());
        reports.retain(|report| {
            !((has_experiments || has_messages || has_assertions) && report.serves_nobody())
        });
        reports
    }
}

/// Writes a run to a store. Errors of its history, such as a full disk, are reported at the end.
struct Recording {
    partial: Partial,
    state: Arc<Mutex<(File, std::io::Result<()>)>>,
}

impl Recording {
    fn begin(store: &Store, plan: &Plan) -> Result<Self, ScenarioError> {
        let partial = store.begin(plan)?;
        let path = partial.history();
        let file = File::create(&path).map_err(|error| store::cannot("write", &path, &error))?;
        Ok(Self { partial, state: Arc::new(Mutex::new((file, Ok(())))) })
    }

    fn sink(&self) -> Sink {
        let state = self.state.clone();
        Box::new(move |bytes| {
            let mut state = state.lock().expect("writing does not panic");
            let (file, result) = &mut *state;
            if result.is_ok() {
                *result = file.write_all(bytes);
            }
        })
    }

    fn keep(self, report: &RunReport) -> Result<StoredRun, ScenarioError> {
        let result = std::mem::replace(&mut self.state.lock().expect("writing does not panic").1, Ok(()));
        result.map_err(|error| store::cannot("write", &self.partial.history(), &error))?;
        // Some systems can't rename a folder with an open file.
        drop(self.state);
        crate::learned::conceal_history(&report.coverage.learned, &self.partial.history())?;
        let plan = report.pinned_plan();
        self.partial.keep(&plan, &RunSummary { plan_digest: store::plan_digest(&plan), ..report.summary() })
    }
}

pub(crate) fn panic_text(payload: &(dyn std::any::Any + Send)) -> String {
    let owned = payload.downcast_ref::<String>().cloned();
    owned.or_else(|| payload.downcast_ref::<&str>().map(ToString::to_string)).unwrap_or_default()
}
