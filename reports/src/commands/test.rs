//! `hogwash test`: finds out what a system is, and runs each strategy that fits it.
#![expect(clippy::disallowed_types, reason = "people wait in real time")]

mod strategy;
mod verdict;

use super::survive::{NoQuestion, SurviveArgs, say};
use super::{fuzz, spread, survive};
use crate::batch::exercised;
use crate::cli::{CampaignArgs, ComposeArgs, FuzzArgs};
use crate::compose;
use crate::entry::Entry;
use crate::exit::Exit;
use crate::program::Program;
use anyhow::{Result, ensure};
use clap::Args;
use import::Load;
use scenarios::fuzz::Summary;
use scenarios::scope::{self, FaultClass};
use serde_json::json;
use sim::text::harmless;
use std::collections::BTreeSet;
use std::path::Path;
use std::time::Instant;
use strategy::{SWEEP_RUNS, Strategy, Subject, seeds};
use verdict::{Ended, Verdict};

/// `test`.
#[derive(Clone, Debug, Args)]
#[non_exhaustive]
pub struct TestArgs {
    /// A compose file, Kubernetes manifests, their folder, or a scenario
    #[arg(default_value = ".", conflicts_with = "program")]
    pub path: String,
    /// Check the change from this version of the system: a git revision such as `origin/main`, a folder or a file
    #[arg(long, value_name = "OLD", conflicts_with = "program")]
    pub from: Option<String>,
    /// Inject only these kinds of fault: partitions, crashes, power, disks, clocks, poison or config, with commas between them
    #[arg(long, value_name = "KINDS", value_delimiter = ',', value_parser = strategy::class, conflicts_with_all = ["program", "from"])]
    pub faults: Vec<FaultClass>,
    /// The command that runs your tests, such as `go test ./...`, `cargo test`, `pytest`, `mvn test` or `node --test`
    #[arg(last = true, value_name = "COMMAND")]
    pub program: Vec<String>,
    /// The first seed
    #[arg(long, default_value_t = 0)]
    pub seed: u64,
    /// Take the first seed from a commit's hash: new for each commit, and the same on every machine
    #[arg(long, value_name = "HASH", conflicts_with = "seed")]
    pub seed_from_commit: Option<String>,
    /// Change a setting of the system
    #[arg(long, value_name = "KEY=VALUE", value_parser = crate::cli::setting)]
    pub set: Vec<(String, String)>,
    /// The flags of all strategies.
    #[command(flatten)]
    pub campaign: CampaignArgs,
    /// Flags for compose files.
    #[command(flatten)]
    pub compose: ComposeArgs,
}

/// A call of `test`.
struct Test<'a> {
    program: &'a Program,
    arguments: &'a TestArgs,
    /// The flags of its system, which is built unless they forbid that.
    compose: ComposeArgs,
    /// What `fuzz` takes for its system.
    operand: String,
    seed: u64,
    begun: Instant,
    /// Whether its clients write data of their own.
    needs_writes: bool,
}

pub(crate) fn test(program: &Program, arguments: &TestArgs) -> Result<Exit> {
    let seed = arguments.seed_from_commit.as_deref().map(scenarios::fuzz::seed_of_commit);
    let seed = seed.transpose().map_err(anyhow::Error::msg)?.unwrap_or(arguments.seed);
    let compose = ComposeArgs { wants_build: true, ..arguments.compose.clone() };
    let mut test = Test {
        program,
        arguments,
        compose,
        operand: arguments.path.clone(),
        seed,
        begun: Instant::now(),
        needs_writes: false,
    };
    let subject = test.subject()?;
    // A build may have taken all the time.
    test.begun = Instant::now();
    let wanted = Vec::from_iter(BTreeSet::from_iter(arguments.faults.iter().copied()));
    let strategies = fitted(subject.strategies(&wanted), &arguments.campaign)?;
    test.announce(subject, &strategies);
    let mut verdict = Verdict { wanted, needs_writes: test.needs_writes, ..Verdict::default() };
    for (index, strategy) in strategies.iter().enumerate() {
        let surveys_left = match strategy {
            Strategy::Spread(_) => strategies.len().min(2),
            _ => strategies[index..].iter().filter(|one| matches!(one, Strategy::Survey(_))).count(),
        };
        let ended = match test.time_left_ns() {
            _ if verdict.ended.iter().any(|(_, ended)| test.is_last(*ended)) => Ended::Skipped,
            Some(0) if index > 0 => Ended::OutOfTime,
            left_ns => {
                if strategies.len() > 1 {
                    say(program, &format!("\n{} …", strategy.name()));
                }
                // Each class of faults must get its turn.
                let share_ns = left_ns.map(|left_ns| left_ns / surveys_left.max(1) as u64);
                test.run(strategy, share_ns, &mut verdict)?
            }
        };
        verdict.ended.push((strategy.clone(), ended));
    }
    match verdict.lines() {
        _ if program.json() => println!("{}", verdict.json()),
        lines if lines.is_empty() => {}
        lines => println!("\n{}", lines.join("\n")),
    }
    Ok(verdict.exit())
}

/// Those of `strategies` that suit the flags. A merge joins the shards of one strategy.
fn fitted(mut strategies: Vec<Strategy>, flags: &CampaignArgs) -> Result<Vec<Strategy>> {
    if flags.shard.is_some() {
        // Its runs depend on each other.
        strategies.retain(|strategy| !matches!(strategy, Strategy::Spread(_)));
        // A sweep has the faults of seeds and partitions one at a time too.
        if strategies.iter().any(|strategy| matches!(strategy, Strategy::Sweep(_))) {
            strategies.retain(|strategy| matches!(strategy, Strategy::Sweep(_)));
        }
        ensure!(
            strategies.len() <= 1,
            "`--shard` takes one survey: name one kind in `--faults`, or use `survive --only`"
        );
    }
    Ok(strategies)
}

impl Test<'_> {
    fn subject(&mut self) -> Result<Subject> {
        if !self.arguments.program.is_empty() {
            return Ok(Subject::Suite);
        }
        let entry = Entry::find(self.program, Path::new(&self.arguments.path), &self.compose)?;
        if self.arguments.from.is_some() {
            return Ok(Subject::Change);
        }
        let subject = Subject::of(self.program, &entry, &self.arguments.set)?;
        self.needs_writes = subject.needs_writes(self.program, &entry);
        let is_batch = !matches!(subject, Subject::System(Load::Requests, _));
        // `fuzz` takes a folder that also has scenario files for those.
        if is_batch && entry.is_deployed() && !compose::is_file(&self.operand) {
            self.operand = entry.unbuilt_project(self.program)?.path.display().to_string();
        }
        Ok(subject)
    }

    /// Says what the system is taken for, and what will be tried.
    fn announce(&self, subject: Subject, strategies: &[Strategy]) {
        let (word, words) = subject.words();
        if self.program.json() {
            let names = Vec::from_iter(strategies.iter().map(Strategy::name));
            return println!(
                "{}",
                json!({"v": 1, "type": "test-started", "subject": word, "strategies": names})
            );
        }
        let what = match (subject, self.arguments.path.as_str()) {
            (Subject::Suite, _) => format!("`{}`", self.arguments.program.join(" ")),
            (_, ".") => "this folder".to_owned(),
            (_, path) => format!("`{path}`"),
        };
        say(self.program, &harmless(&format!("hogwash takes {what} for {words}, and will try:")));
        for strategy in strategies {
            let purpose = strategy.purpose(self.arguments.campaign.time_limit.is_some());
            say(self.program, &format!("  {}: {purpose}", strategy.name()));
        }
    }

    fn time_left_ns(&self) -> Option<u64> {
        let used_ns = u64::try_from(self.begun.elapsed().as_nanos()).unwrap_or(u64::MAX);
        self.arguments.campaign.time_limit.map(|limit_ns| limit_ns.saturating_sub(used_ns))
    }

    /// Whether no strategy follows one that has `ended` so. With a time limit, the search for further failures goes on.
    fn is_last(&self, ended: Ended) -> bool {
        let campaign = &self.arguments.campaign;
        match ended {
            Ended::With(Exit::Violation) => campaign.time_limit.is_none() || campaign.fail_fast,
            Ended::With(exit) => exit != Exit::Success,
            _ => false,
        }
    }

    /// Runs `strategy`, and tells `verdict` what it has tried.
    fn run(&self, strategy: &Strategy, limit_ns: Option<u64>, verdict: &mut Verdict) -> Result<Ended> {
        let (program, arguments) = (self.program, self.arguments);
        match strategy {
            Strategy::Suite => {
                let batch = self.batch(&[], limit_ns);
                let suite = FuzzArgs { scenarios: Vec::new(), program: arguments.program.clone(), ..batch };
                fuzz::fuzz(program, &suite).map(Ended::With)
            }
            Strategy::Rehearsal | Strategy::Survey(None) => {
                survive::survive(program, &self.survey(limit_ns)).map(Ended::With)
            }
            Strategy::Survey(Some((class, family))) => {
                let survey = SurviveArgs { only: vec![family.name().to_owned()], ..self.survey(limit_ns) };
                match survive::survive(program, &survey) {
                    Err(error) if error.is::<NoQuestion>() => Ok(Ended::Unfit),
                    exit => {
                        verdict.injected.insert(*class);
                        exit.map(Ended::With)
                    }
                }
            }
            Strategy::Spread(causes) => {
                let (exit, measured) = spread::test(program, &self.survey(limit_ns), causes)?;
                verdict.injected.extend(measured.into_iter().map(strategy::class_of));
                Ok(exit.map_or(Ended::Unfit, Ended::With))
            }
            Strategy::Poison => {
                let batch = FuzzArgs { seeds: seeds(&[]), ..self.batch(&[FaultClass::Poison], limit_ns) };
                Ok(ended(fuzz::of_scenarios(program, &batch)?, verdict))
            }
            Strategy::Seeds(classes) => {
                let batch = FuzzArgs { seeds: seeds(classes), ..self.batch(classes, limit_ns) };
                let (exit, summary) = fuzz::of_scenarios(program, &batch)?;
                // A scenario may have no fault of the wanted kinds, and the sweep still adds its own.
                let lacks_faults = !classes.is_empty() && summary.without_fault == summary.runs;
                Ok(match ended((exit, summary), verdict) {
                    Ended::With(Exit::NothingRan) if lacks_faults => Ended::Unfit,
                    ended => ended,
                })
            }
            Strategy::Sweep(classes) => {
                let mut sweep = FuzzArgs { sweep: true, seeds: 1, ..self.batch(classes, limit_ns) };
                sweep.campaign.strict = false;
                match limit_ns {
                    // Looking for causes would take time beyond the limit.
                    Some(_) => sweep.shrink_for = Some(0),
                    None => sweep.set.insert(0, (scope::SWEEP_RUNS.to_owned(), SWEEP_RUNS.to_string())),
                }
                Ok(ended(fuzz::of_scenarios(program, &sweep)?, verdict))
            }
        }
    }

    fn campaign(&self, time_limit: Option<u64>) -> CampaignArgs {
        CampaignArgs { time_limit, ..self.arguments.campaign.clone() }
    }

    fn batch(&self, classes: &[FaultClass], time_limit: Option<u64>) -> FuzzArgs {
        let set = self.arguments.set.clone();
        let words = Vec::from_iter(classes.iter().map(|class| class.word())).join(",");
        let only = (!classes.is_empty()).then(|| (scope::FAULTS.to_owned(), words));
        let (set, compose) = (set.into_iter().chain(only).collect(), self.compose.clone());
        FuzzArgs {
            scenarios: vec![self.operand.clone()],
            base: self.seed,
            set,
            campaign: self.campaign(time_limit),
            compose,
            ..FuzzArgs::default()
        }
    }

    fn survey(&self, time_limit: Option<u64>) -> SurviveArgs {
        let TestArgs { path: system, from, set, .. } = self.arguments.clone();
        let (seed, compose, campaign) = (self.seed, self.compose.clone(), self.campaign(time_limit));
        SurviveArgs {
            system,
            from,
            seed,
            set,
            campaign,
            compose,
            spares_one_replica: true,
            ..SurviveArgs::default()
        }
    }
}

/// How a batch has ended. One that has only lacked the time for a run with a fault takes nothing from the other strategies.
fn ended((exit, summary): (Exit, Summary), verdict: &mut Verdict) -> Ended {
    let hit = exercised::hits(&summary).into_keys().filter_map(|word| FaultClass::of_fault(&word));
    // A cut of links that carry nothing shows nothing.
    verdict
        .injected
        .extend(hit.filter(|class| *class != FaultClass::Partitions || summary.tried.partitions > 0));
    verdict.injected.extend((summary.tried.poison > 0).then_some(FaultClass::Poison));
    *verdict.tried.get_or_insert_default() += summary.tried;
    match exit {
        Exit::NothingRan if summary.without_fault == summary.runs && summary.timed_out => Ended::OutOfTime,
        exit => Ended::With(exit),
    }
}
