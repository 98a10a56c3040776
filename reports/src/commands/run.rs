//! `hogwash run`: runs one scenario once.

use super::show::{self, Shown};
use crate::cli::{ComposeArgs, RunArgs};
use crate::compose;
use crate::exit::Exit;
use crate::forms::ledger;
use crate::interrupt;
use crate::program::Program;
use crate::run::conclusion::RunVerdict;
use crate::run::costs;
use crate::run::happened::{Happened, HappenedObserver};
use crate::run::ledger::Ledger;
use crate::run::measures::{Figures, FiguresObserver};
use crate::run::pace::Pace;
use crate::run::past::PastRun;
use crate::run::reproduce::{self, Reproduce};
use crate::run::sharing::{Sharing, SharingObserver};
use anyhow::{Result, bail};
use invariants::{Verdict, recovers};
use programs::costs::Meter;
use scenarios::runner::{LawReport, Options, RunReport, Until};
use scenarios::sandbox::{self, Budget, Cut};
use scenarios::scenario::Scenario;
use scenarios::{ScenarioError, library, planner, runner};
use serde_json::json;
use sim::duration_text::readable;
use sim::history::Observer;
use sim::plan::Plan;
use sim::world::Limits;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// A system bears its load if this share of requests succeeds without faults.
const BORNE_SHARE: f64 = 0.99;

pub(crate) fn run(program: &Program, arguments: &RunArgs) -> Result<Exit> {
    if let Some(note) = arguments.commit.as_deref().and_then(reproduce::other_commit) {
        eprintln!("note: {note}");
    }
    let is_compose = compose::is_file(&arguments.scenario);
    let scenario = scenario(program, &arguments.scenario, &arguments.compose, &arguments.set)?;
    crate::needs::require([&scenario])?;
    let variant = arguments.variant.as_deref();
    let mut overrides = crate::cli::runs::overrides(&arguments.set, arguments.errors_for);
    overrides.extend(arguments.costs.iter().map(|path| (scenarios::costs::COSTS.to_owned(), path.clone())));
    let stop = interrupt::flag("the run so far is stored")?;
    if let Some(exit) = costs::measure_if_missing(program, &scenario, variant, &overrides, &stop)? {
        return Ok(exit);
    }
    let plan = planner::plan(&scenario, program.stack.as_ref(), variant, arguments.seed, &overrides)?;
    crate::run::software::check_release(program, &plan)?;
    super::set::warn_without_sweep(&plan);
    let until = if arguments.until_broken { Until::AnyBroken } else { Until::Ended };
    let run = |plan: &Plan| Watched::run(program, plan, arguments.check_determinism, until, Some(&stop));
    let mut watched = run(&plan)?;
    // Built-in scenarios, and those that say what they expect, have the same result on every host.
    let is_open =
        library::file(&arguments.scenario).is_none() && plan.expect.is_empty() && !plan.faults.is_empty();
    if is_open && !is_compose && scenarios::costs::named(&scenario, variant, &overrides).is_none() {
        watched = watched.or_overloaded(program, run, &stop)?;
    }
    let report = &watched.report;
    if stop.load(Ordering::Relaxed) && report.cut_off.is_some() {
        return Ok(watched.interrupted(program));
    }
    let mut reproduce =
        Reproduce::of(program, &report.plan, Some(&arguments.scenario), report.stored.as_ref());
    // Only the stored plan has the measured costs.
    reproduce.anywhere = reproduce.anywhere.filter(|_| !watched.is_measured);
    // In JSON the run's line comes last; as text, verdicts come first.
    if arguments.ledger && program.json() {
        show_ledger(program, report)?;
    }
    show::run(program, &watched.shown(&reproduce));
    if arguments.ledger && !program.json() {
        show_ledger(program, report)?;
    }
    if arguments.check_determinism && report.stored.is_some() {
        let again = super::replay::in_another_process(program, report)?;
        if again != Exit::Success {
            return Ok(again);
        }
    }
    if let Some(busy) = watched.free_computing.as_ref().filter(|_| !program.common.quiet) {
        eprintln!(
            "warning: {busy}, and that was free, so it couldn't be overloaded: add `--costs costs.toml`"
        );
    }
    show::further_commands(program, report, &reproduce);
    Ok(show::exit(report, &watched.happened, arguments.strict))
}

/// The scenario that `word` names: a compose file, a scenario's file, or a built-in one.
pub(super) fn scenario(
    program: &Program,
    word: &str,
    flags: &ComposeArgs,
    set: &[(String, String)],
) -> Result<Scenario> {
    if compose::is_file(word) {
        return compose::scenario(program, word, flags, compose::Faults::All, set);
    }
    flags.refuse_for("a scenario")?;
    let mut scenario = library::find(word, program.stack.as_ref())?;
    compose::add_map(program, &mut scenario, set)?;
    Ok(scenario)
}

/// The ledger, computed from the history if that could be stored.
fn show_ledger(program: &Program, report: &RunReport) -> Result<()> {
    let Some(stored) = &report.stored else { return Ok(()) };
    let folder = stored.folder.display().to_string();
    let run = PastRun::find(&folder, &program.store(), program.stack.as_ref())?;
    if program.json() {
        println!("{}", json!({"v": 1, "type": "ledger", "run": folder, "ledger": Ledger::of_run(&run)}));
    } else {
        print!("{}", ledger::of_run(&run));
    }
    Ok(())
}

/// A run with its measurements.
pub(crate) struct Watched {
    pub(crate) report: RunReport,
    pub(crate) happened: Happened,
    pub(crate) sharing: Vec<Sharing>,
    pub(crate) figures: Figures,
    /// The node that kept the run busy at its end, in words.
    busy: Option<String>,
    /// The program that has computed much, and for free, in words.
    free_computing: Option<String>,
    /// Whether its costs were just measured on this host.
    is_measured: bool,
}

impl Watched {
    /// Runs `plan` and stores the run, with all random draws if `trace` is set. It ends early once it is `interrupted`.
    pub(crate) fn run(
        program: &Program,
        plan: &Plan,
        trace: bool,
        until: Until<'_>,
        interrupted: Option<&Arc<AtomicBool>>,
    ) -> Result<Self> {
        let (sharing, measured) = SharingObserver::new(plan);
        let (figures, seen) = FiguresObserver::new(plan);
        let (happened, recorded) = HappenedObserver::new();
        let mut observers: Vec<Box<dyn Observer>> =
            vec![Box::new(sharing), Box::new(figures), Box::new(happened)];
        let meter = Meter::coarse();
        if sim::stack::program_roles(&plan.settings).next().is_some() {
            observers.push(Box::new(meter.clone()));
        }
        let (store, mut busy) = (program.store().optional(), None);
        let run = |limits: Limits| {
            let pace = Pace::new(program.common.quiet, plan, interrupted.cloned().zip(limits.stop.clone()));
            let limits = Limits { trace, progress: Some(pace.progress.clone()), ..limits };
            let report =
                runner::run(plan, &program.stack, Options { store: Some(&store), observers, limits, until });
            busy = pace.finish();
            report
        };
        let report = within_limits(program, run, |report| report);
        let report = report?;
        let sharing = measured.lock().expect("no observer panics").clone();
        let figures = seen.lock().expect("no observer panics").figures(plan, &report.busy_ns);
        let happened = recorded.lock().expect("no observer panics").clone();
        Ok(Self {
            report,
            happened,
            sharing,
            figures,
            busy,
            free_computing: costs::free_computing(plan, &meter),
            is_measured: false,
        })
    }

    /// This run, unless it held only because computing is free: then the one in which requests take their measured CPU time.
    fn or_overloaded(
        self,
        program: &Program,
        run: impl Fn(&Plan) -> Result<Self>,
        stop: &Arc<AtomicBool>,
    ) -> Result<Self> {
        let has_held = RunVerdict::of(&self.report.laws) == RunVerdict::Held && self.report.cut_off.is_none();
        let Some(busy) = self.free_computing.as_ref().filter(|_| has_held && self.figures.requests > 0)
        else {
            return Ok(self);
        };
        if !program.common.quiet {
            eprintln!(
                "{busy}, so the run is repeated with the measured costs of requests; `--costs none` skips that …"
            );
        }
        let Some(plan) = costs::charged(program, &self.report.plan, stop)? else { return Ok(self) };
        let charged = run(&plan)?;
        let is_stuck =
            |law: &LawReport| law.law.name == recovers::LAW.name && law.finding.verdict == Verdict::Violated;
        if stop.load(Ordering::Relaxed) && charged.report.cut_off.is_some() {
            return Ok(charged);
        }
        if !charged.report.laws.iter().any(is_stuck) {
            charged.discard();
            return Ok(Self { free_computing: None, ..self });
        }
        // If this host is too slow for the load even without faults, they aren't to blame.
        let control = run(&Plan { faults: Vec::new(), ..plan })?;
        let bears_load =
            control.report.cut_off.is_none() && control.figures.availability >= Some(BORNE_SHARE);
        control.discard();
        if bears_load {
            return Ok(Self { is_measured: true, ..charged });
        }
        charged.discard();
        Ok(self)
    }

    /// Removes the stored run, since `latest` must name the one that is shown.
    fn discard(self) {
        self.report.stored.into_iter().for_each(|stored| drop(std::fs::remove_dir_all(stored.folder)));
    }

    /// Says how far the run got. It has no verdict, since laws judge whole runs.
    fn interrupted(&self, program: &Program) -> Exit {
        let folder = self.report.stored.as_ref().map(|stored| stored.folder.display().to_string());
        if program.json() {
            println!(
                "{}",
                json!({"v": 1, "type": "interrupted", "sim-ns": self.report.simulated_ns, "run": folder})
            );
        }
        let busy = self.busy.as_ref().map(|busy| format!("; {busy}")).unwrap_or_default();
        eprintln!("stopped after {} of simulated time{busy}", readable(self.report.simulated_ns));
        if let Some(folder) = folder {
            eprintln!("what happened until then: {} events {}", program.call(), reproduce::quoted(&folder));
        }
        Exit::Interrupted
    }

    pub(crate) fn shown<'a>(&'a self, reproduce: &'a Reproduce) -> Shown<'a> {
        let Self { report, happened, sharing, figures, .. } = self;
        Shown { report, happened, sharing, figures: Some(figures), reproduce, is_measured: self.is_measured }
    }
}

/// Calls `run` with limits that end it before the machine is out of memory, and at `--cpu-limit`. `report` finds the run in its result.
pub(super) fn within_limits<T>(
    program: &Program,
    run: impl FnOnce(Limits) -> Result<T, ScenarioError>,
    report: impl Fn(&T) -> &RunReport,
) -> Result<T> {
    let stop = Arc::new(AtomicBool::new(false));
    let limits = Limits { stop: Some(stop.clone()), ..Limits::default() };
    let budget = program.limited(Budget::of_host());
    let (result, cut) = sandbox::within(budget, &stop, &|| false, || run(limits));
    let result = result?;
    let at = readable(report(&result).simulated_ns);
    match cut {
        None => Ok(result),
        Some(Cut::Memory) if program.common.memory_limit.is_none() => bail!(
            "after {at}, the run needs more than {} MB, most of this machine's free memory: lower its rate, clients or nodes",
            budget.memory_bytes / 1_000_000
        ),
        Some(cut) => Err(anyhow::Error::new(cut).context(format!("not judged after {at} of simulated time"))),
    }
}
