//! `hogwash fuzz -- COMMAND`: builds a project's tests on the host, runs them in the simulation, and gives each a verdict.
#![expect(clippy::disallowed_types, reason = "the search for causes has a time limit")]

mod build;
mod capture;
mod cause;
mod doctests;
mod hosted;
mod kept;
mod maven;
mod project;
mod results;
mod today;
mod unit;

pub(crate) use hosted::move_store;
pub(super) use project::{dated, portable};
pub(crate) use today::Today;

use crate::baseline::Acceptance;
use crate::batch::progress::Steps;
use crate::cli::FuzzArgs;
use crate::exit::Exit;
use crate::interrupt;
use crate::program::Program;
use anyhow::{Result, ensure};
use hosted::Host;
use project::Project;
use results::Results;
use scenarios::scenario::Scenario;
use scenarios::store::fingerprint;
use scenarios::suite::{self, Bench, Cause, Drafts, Examined, Options, Suite, Trial};
use scenarios::{fuzz, planner};
use serde_json::json;
use sim::suite::Runner;
use sim::text::{counted, harmless};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};
use unit::{ScenarioFile, Unit};

/// The most failures of a program without a known runner whose cause is looked for, and the time for all.
const CAUSES_MAX: usize = 3;
const CAUSES_TIME: Duration = Duration::from_secs(60);

/// The test programs of a command, built and ready to run.
pub(super) struct Suites<'a> {
    program: &'a Program,
    arguments: &'a FuzzArgs,
    project: Project,
    units: Vec<Unit>,
    /// The scenario of each, and its file.
    scenarios: Vec<Scenario>,
    files: Vec<PathBuf>,
    /// When the build has ended.
    begun: Instant,
    /// The build tool that has started hogwash in place of a test binary.
    host: Option<Host>,
}

/// The folder for what has to be built or kept. Most commands get their verdicts even if it can't be made.
fn built(program: &Program) -> PathBuf {
    let folder = program.store().folder().join(".tests");
    let made = std::fs::create_dir_all(&folder).and_then(|()| folder.canonicalize());
    made.or_else(|_| std::path::absolute(&folder)).unwrap_or(folder)
}

/// The programs that `command` runs as tests. `built` gets what has to be built or kept.
fn units(command: &[String], built: &Path) -> Result<Vec<Unit>> {
    let name = command[0].rsplit('/').next().unwrap_or_default();
    let verb = command.iter().position(|word| word == "test" || word == "surefire:test");
    let is_first_verb =
        |verb: usize| command[1..verb].iter().all(|word| word.starts_with(['+', '-'])) || command[1] == "-C";
    let mut units = match (name, verb) {
        ("go", Some(verb)) if is_first_verb(verb) => build::go(command, verb, built)?,
        ("cargo", Some(verb)) if is_first_verb(verb) => build::cargo(command, verb, built)?,
        ("mvn" | "mvnw", Some(_)) => maven::units(command, built)?,
        _ => {
            ensure!(
                !command[0].contains('/') || Path::new(&command[0]).is_file(),
                "there is no test program `{}`",
                command[0]
            );
            programs::check(command)?;
            vec![Unit::of(portable(command))]
        }
    };
    for index in 1..units.len() {
        let is_taken = |label: &String| units[..index].iter().any(|unit| unit.label == *label);
        let numbered = (2..).map(|number| format!("{}-{number}", units[index].label));
        let label =
            std::iter::once(units[index].label.clone()).chain(numbered).find(|label| !is_taken(label));
        units[index].label = label.unwrap_or_default();
    }
    Ok(units)
}

impl<'a> Suites<'a> {
    /// Those of the command after `--`.
    pub(super) fn build(program: &'a Program, arguments: &'a FuzzArgs) -> Result<Self> {
        let note = |text: &str| {
            if !program.common.quiet {
                eprintln!("note: {}", harmless(text));
            }
        };
        let (command, built) = (&arguments.program, built(program));
        program.store().sweep();
        let (project, host) = (Project::around(&portable(command))?, Host::of(command));
        let units = match host {
            Some(host) => vec![host.unit(command, &built)?],
            None => units(command, &built)?,
        };
        if host.is_none() && units.iter().any(|unit| !unit.results.is_empty()) {
            note("no profile is written; for that, use hogwash as `go test -exec` or as Cargo's runner");
        }
        for unit in units.iter().filter(|unit| unit.runner == Runner::ExitCode) {
            ensure!(
                units.len() > 1 || arguments.test.is_empty() && arguments.skip.is_empty(),
                "hogwash doesn't know the runner of `{}`, so it can't choose tests: use the program's own filter",
                unit.label
            );
            note(&format!(
                "hogwash doesn't know the runner of `{}`, and judges it by its exit code",
                unit.label
            ));
        }
        let (mut scenarios, mut files) = (Vec::new(), Vec::new());
        for unit in &units {
            let file = unit.scenario(&project, &built);
            let scenario = file.parse(unit, program.stack.as_ref())?;
            if unit.is_built() {
                today::remember(&project, unit, &scenario, if host.is_some() { &[] } else { command });
            }
            scenarios.push(scenario);
            files.push(file);
        }
        let paths = files.iter().map(|file| file.path.clone()).collect();
        let suites =
            Self { program, arguments, project, units, scenarios, files: paths, begun: Instant::now(), host };
        // Only a batch reads them.
        files
            .iter()
            .try_for_each(ScenarioFile::write)
            .or_else(|error| if suites.has_verdicts() { Ok(()) } else { Err(error) })?;
        Ok(suites)
    }

    /// The files of their scenarios.
    pub(super) fn files(&self) -> Vec<String> {
        self.files.iter().map(|file| file.display().to_string()).collect()
    }

    /// Whether the result has a verdict for each test. Otherwise they are a batch like any other, with one for each seed.
    pub(super) fn has_verdicts(&self) -> bool {
        let FuzzArgs { campaign, publish, require_coverage, .. } = self.arguments;
        let is_batch =
            campaign.shard.unwrap_or_default().numbers().1 > 1 || publish.is_some() || *require_coverage;
        self.units.is_empty() || !is_batch && self.units.iter().any(|unit| unit.runner != Runner::ExitCode)
    }

    fn bench(&self) -> Bench<'_> {
        Bench {
            stack: &self.program.stack,
            budget: self.program.budget(),
            is_interrupted: &interrupt::has_come,
            drafts: None,
        }
    }

    /// The tests among `names` that are meant for the unit `index`. With several units, a name may begin with a label and a colon.
    fn own(&self, index: usize, names: &[String]) -> Vec<String> {
        let below = |unit: &Unit, name: &str| {
            Some(
                name.strip_prefix(&unit.label)?
                    .strip_prefix(':')
                    .filter(|rest| !rest.starts_with(':'))?
                    .to_owned(),
            )
        };
        let own = |name: &String| match self.units.iter().any(|unit| below(unit, name).is_some()) {
            true => below(&self.units[index], name),
            false => (self.units[index].runner != Runner::ExitCode).then(|| name.clone()),
        };
        names.iter().filter_map(own).map(|name| project::PRIVATE.conceal_test(name)).collect()
    }

    /// The suite of the unit `index`, unless the chosen tests are those of others.
    fn suite(&self, index: usize) -> Option<(usize, Suite)> {
        let (mut only, skipped) =
            (self.own(index, &self.arguments.test), self.own(index, &self.arguments.skip));
        if only.is_empty() && !self.arguments.test.is_empty() {
            return None;
        } else if only.iter().any(String::is_empty) {
            only.clear();
        }
        let known = std::fs::read(self.files[index].with_extension("known"))
            .ok()
            .and_then(|text| serde_json::from_slice(&text).ok());
        let (scenario, runner) = (self.scenarios[index].clone(), self.units[index].runner);
        Some((index, Suite { scenario, runner, only, skipped, known }))
    }

    /// Notes which tests the unit `index` has, so that the next call knows the new ones.
    fn remember(&self, index: usize, suite: &Suite, examined: &Examined) {
        if self.arguments.seeds > 1 && suite.only.is_empty() && examined.left == 0 && !examined.never_starts()
        {
            let names = BTreeSet::from_iter(examined.tests.keys().chain(suite.known.iter().flatten()));
            let _ = std::fs::write(self.files[index].with_extension("known"), json!(names).to_string());
        }
    }

    /// What accepts the failure of the test `name` of the unit `index`.
    fn acceptance(&self, index: usize, name: &str) -> Acceptance {
        Acceptance::new(&self.units[index].label, [name.to_owned()])
    }

    /// The same in a batch, which knows a test only as a violation of its scenario.
    fn acceptance_in_batch(&self, index: usize, name: &str) -> Acceptance {
        let violation = fingerprint(invariants::checks::LAW.name, &format!("test {name}"));
        Acceptance::new(&self.scenarios[index].name, [violation])
    }

    /// The tests of the baseline, as a batch knows them.
    pub(super) fn accepted_in_batch(&self) -> Vec<Acceptance> {
        let all = self.units.iter().enumerate().flat_map(|(index, unit)| {
            let names = self.arguments.campaign.known.names(&unit.label);
            names.map(move |name| self.acceptance_in_batch(index, name))
        });
        all.collect()
    }

    fn is_known(&self, index: usize, name: &str) -> bool {
        let known = &self.arguments.campaign.known;
        known.has(&self.acceptance(index, name)) || known.has(&self.acceptance_in_batch(index, name))
    }

    /// Runs them, and reports each test.
    pub(super) fn fuzz(&self) -> Result<Exit> {
        let (program, arguments) = (self.program, self.arguments);
        if let Some(exit) = hosted::list(&arguments.program, &self.units) {
            return exit;
        }
        let chosen = (0..self.units.len()).filter_map(|index| self.suite(index));
        let (indexes, suites): (Vec<usize>, Vec<Suite>) = chosen.collect();
        let stop = interrupt::flag("the results so far follow")?;
        let steps = Steps::new(program.common.quiet || self.host.is_some() || arguments.seeds == 1);
        let ran = |suite: usize, trial: &Trial| {
            let (plan, label) = (&trial.plan, &self.units[indexes[suite]].label);
            steps.step(&harmless(&format!(
                "{label}, seed {}: {}",
                plan.seed,
                counted(trial.tests.len(), "test")
            )));
            if program.json() {
                let line = json!({"v": 1, "type": "run-finished", "scenario": plan.scenario, "seed": plan.seed,
                    "seed-text": plan.seed.to_string(), "digest": trial.digest});
                println!("{line}");
            }
        };
        let drafts = Drafts::new(program.store());
        let options = Options {
            bench: Bench { drafts: Some(&drafts), ..self.bench() },
            base: arguments.seed_of_commit()?.unwrap_or(arguments.base),
            seeds: arguments.seeds,
            overrides: &arguments.overrides(),
            campaign: arguments.campaign.begin(program, stop),
            is_known: &|suite, name| self.is_known(indexes[suite], name),
            fails_fast: arguments.campaign.fail_fast,
            twice: arguments.check_determinism,
            ran: &ran,
        };
        let all = suite::examine(&suites, &options, |so_far| {
            steps.clear();
            Results::new(self, &indexes, so_far).report_so_far();
        });
        steps.clear();
        let all = all?;
        for ((index, examined), suite) in indexes.iter().zip(&all).zip(&suites) {
            self.remember(*index, suite, examined);
        }
        Results::new(self, &indexes, &all).report()
    }

    /// Says which kind of flake the failures of a batch are.
    pub(super) fn explain(&self, summary: &fuzz::Summary) -> Result<()> {
        let is_flaky = summary.held + summary.without_fault > 0 && !summary.timed_out && !summary.interrupted;
        let limit =
            self.arguments.campaign.time_limit.map(|limit_ns| self.begun + Duration::from_nanos(limit_ns));
        let until = limit.into_iter().fold(Instant::now() + CAUSES_TIME, Instant::min);
        let failures = summary.failures.iter().filter(|failure| !failure.is_error && self.units.len() == 1);
        for seed in
            failures.map(|failure| failure.first.seed).take(CAUSES_MAX).take_while(|_| Instant::now() < until)
        {
            let plan = planner::plan(
                &self.scenarios[0],
                self.program.stack.as_ref(),
                None,
                seed,
                &self.arguments.overrides(),
            )?;
            let Ok(trial) = self.bench().run(plan).map(Arc::new) else { continue };
            let Some((name, end)) = trial.tests.iter().find(|(_, end)| end.step.is_failure()) else {
                continue;
            };
            let cause = is_flaky.then(|| Cause::of(self.bench(), &trial, name, until)).flatten();
            let mut lines = cause::waiters(&self.project, &trial, end);
            lines.extend(cause.iter().flat_map(|cause| cause::flake(&self.project, cause, name).lines()));
            if self.program.json() {
                let cause = cause.map(|cause| cause::json(&self.project, &cause));
                println!(
                    "{}",
                    json!({"v": 1, "type": "test-cause", "seed": seed, "seed-text": seed.to_string(), "cause": cause, "text": lines})
                );
            } else if !lines.is_empty() {
                println!("{}", harmless(&format!("seed {seed}:\n     {}", lines.join("\n     "))));
            }
        }
        Ok(())
    }
}
