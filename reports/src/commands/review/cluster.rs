//! `hogwash review` of Kubernetes manifests: runs each event with several seeds, and then with the cures that fit.
#![expect(clippy::disallowed_methods, reason = "the frequencies and the page are files of the machine")]

use crate::cli::ReviewArgs;
use crate::commands::survive::{SurviveArgs, again, say, started};
use crate::exit::Exit;
use crate::program::Program;
use anyhow::{Context, Result, ensure};
use programs::cluster::Cure;
use review::cluster::{Answer, Frequencies, Runs, SEEDS_LEAST, Sample, Trial};
use serde_json::json;
use sim::plan::Plan;
use sim::text::quoted;
use std::sync::atomic::Ordering;
use survive::cluster;
use survive::roles;
use survive::start::Start;
use survive::system::System;
use survive::trial::{Event, Loss};

/// Each seed has its own placement and delays.
const SEEDS: u64 = 6;
/// A cure that leaves less than this share of an event's downtime makes larger ones needless.
const CURED: f64 = 0.1;
const WITH_STAND_INS: &str = "they call no other workload, and serve on after their stop signal, so the real downtime can only be longer";

/// A system that serves, and the number of runs of each event.
struct Study<'a> {
    program: &'a Program,
    system: System<'a>,
    start: Start,
    seeds: u64,
}

pub(super) fn review(program: &Program, arguments: &ReviewArgs) -> Result<Exit> {
    let read = |path: &std::path::PathBuf| {
        let name = path.display().to_string();
        let text =
            sim::encoding::lines(&std::fs::read(path).with_context(|| format!("`{name}` can't be read"))?);
        Frequencies::read(&text, &name).with_context(|| format!("`{name}` has no frequencies"))
    };
    let frequencies = arguments.frequencies.as_ref().map(read).transpose()?.unwrap_or_default();
    let seeds = arguments.seeds.unwrap_or(SEEDS);
    ensure!(seeds >= SEEDS_LEAST, "an interval needs at least {SEEDS_LEAST} seeds");
    let survey = SurviveArgs {
        system: arguments.file.display().to_string(),
        jobs: arguments.jobs,
        compose: arguments.compose.clone(),
        ..SurviveArgs::default()
    };
    let (system, mut start, notes) = match started(program, &survey)? {
        Ok(started) => started,
        Err(exit) => return Ok(exit),
    };
    if cluster::stand_ins::replace_application(&system.plan, &start.usage) {
        let replaced = cluster::stand_ins::workloads(&system.plan).join(", ");
        start.warnings.push(format!(
            "the application doesn't run here, and stand-ins replace {replaced}: {WITH_STAND_INS}"
        ));
    }
    start.warnings.iter().for_each(|warning| say(program, &format!("warning: {warning}")));
    let study = Study { program, system, start, seeds };
    let (mut events, mut trials) = (Vec::new(), Vec::new());
    let all = study.system.events(&study.start);
    for event in &all {
        let places = all.iter().filter(|other| other.kind == event.kind).map(Event::places).sum::<usize>();
        let frequency =
            frequencies.of(event.kind.word()).context("an event has no frequency")?.among(places as u64);
        let losses = study.losses(&study.system.plan, event, "")?;
        let runs = Runs {
            name: event.name.clone(),
            frequency,
            places: event.places() as u64,
            samples: samples(&losses),
        };
        study.try_cures((events.len(), event, &runs), &losses, &mut trials)?;
        events.push(runs);
        if study.system.stop.load(Ordering::Relaxed) {
            return Ok(Exit::Interrupted);
        }
    }
    let needed = roles::serving(&study.system.plan, &study.system.idle)
        .into_iter()
        .filter(|role| study.start.usage.roles.contains(&role.name));
    let workloads: Vec<(String, u64)> = needed.map(|role| (role.name, role.replicas as u64)).collect();
    let answer = review::cluster::answer(&workloads, &events[0].frequency, &events, &trials)?;
    let answer = Answer { warnings: study.start.warnings.clone(), ..answer };
    let name = &study.system.plan.scenario;
    let page = program.common.store.join("reviews").join(format!("{}.html", super::file_name(name)));
    let html = review::page::of_cluster(name, &answer, &command(program, &survey, arguments), &notes);
    std::fs::create_dir_all(page.with_file_name(""))
        .and_then(|()| std::fs::write(&page, html))
        .with_context(|| format!("cannot write `{}`", page.display()))?;
    if program.json() {
        println!(
            "{}",
            json!({"v": 1, "type": "cluster-review-finished", "system": name, "page": page, "review": answer})
        );
    } else {
        review::cluster::lines(&answer).iter().for_each(|line| println!("{line}"));
        println!("the page: {}", page.display());
    }
    Ok(Exit::Success)
}

/// The command that makes this review again.
fn command(program: &Program, survey: &SurviveArgs, arguments: &ReviewArgs) -> String {
    let seeds = arguments.seeds.map(|seeds| format!(" --seeds {seeds}"));
    let frequencies = arguments
        .frequencies
        .iter()
        .map(|path| format!(" --frequencies {}", quoted(&path.display().to_string())));
    [again(program, "review", survey)].into_iter().chain(seeds).chain(frequencies).collect()
}

fn samples(losses: &[Loss]) -> Vec<Sample> {
    losses
        .iter()
        .map(|loss| Sample {
            seconds: loss.seconds,
            lasted_seconds: loss.lasted_seconds,
            lasting_share: loss.lasting_share,
        })
        .collect()
}

impl Study<'_> {
    /// What `event` costs with each seed.
    fn losses(&self, plan: &Plan, event: &Event, with: &str) -> Result<Vec<Loss>> {
        say(self.program, &format!("{}{with}: {} runs …", event.name, self.seeds));
        let (system, start) = (&self.system, &self.start);
        let mut losses = Vec::new();
        for numbers in Vec::from_iter(0..self.seeds).chunks(system.jobs.max(1)) {
            std::thread::scope(|scope| {
                let runs = Vec::from_iter(
                    numbers.iter().map(|number| scope.spawn(|| system.trial(plan, start, event, *number))),
                );
                losses.extend(
                    runs.into_iter()
                        .map(|run| run.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))),
                );
            });
        }
        losses.into_iter().collect()
    }

    /// Runs the event with this index again with each cure that its `losses` suggest, until one is enough.
    fn try_cures(
        &self,
        (index, event, runs): (usize, &Event, &Runs),
        losses: &[Loss],
        trials: &mut Vec<Trial>,
    ) -> Result<()> {
        let total = |samples: &[Sample]| samples.iter().map(|sample| runs.hours(sample)).sum::<f64>();
        let mut tried: Vec<Vec<Cure>> = Vec::new();
        for (plan, cures, patch) in losses
            .iter()
            .flat_map(|loss| &loss.cures)
            .filter_map(|cures| cluster::cured(&self.system.plan, cures))
        {
            if tried.contains(&cures) || self.system.stop.load(Ordering::Relaxed) {
                continue;
            }
            let name = cluster::named(&cures);
            let cured = samples(&self.losses(&plan, event, &format!(", with {name}"))?);
            let is_enough = total(&cured) <= CURED * total(&runs.samples);
            match trials.iter_mut().find(|trial| trial.name == name) {
                Some(trial) => trial.samples.push((index, cured)),
                None => trials.push(Trial { name, patch, samples: vec![(index, cured)] }),
            }
            if is_enough {
                break;
            }
            tried.push(cures);
        }
        Ok(())
    }
}
