//! `hogwash review` of a cluster's compose file or scenario: its real servers run under the built-in client.

use super::exposures::{self, BLACKOUTS, Exposed};
use super::surveyed::Surveyed;
use super::{Reviewed, Simulation, as_survey, campaign, file_name, fleet, folder, records, rows, set_seeds};
use crate::cli::ReviewArgs;
use crate::commands::spread;
use crate::commands::survive::{SurviveArgs, again, say};
use crate::compose;
use crate::entry::Entry;
use crate::exit::Exit;
use crate::program::Program;
use crate::run::words::brief;
use anyhow::{Result, bail, ensure};
use catalogue::spread::Row;
use invariants::outage::{Requests, Window};
use programs::known_products::Durable;
use review::failing::UNSERVED_MAX;
use review::file::{Inputs, Safeguards};
use review::servers::Servers;
use scenarios::expectation::Judgement;
use scenarios::runner::LawReport;
use scenarios::sandbox::{self, Ending, Sandbox};
use scenarios::scenario::Scenario;
use scenarios::{library, planner};
use sim::duration_text::readable;
use sim::history::{Digest, Event, Observer};
use sim::plan::Plan;
use sim::text::harmless;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

const SECOND: u64 = 1_000_000_000;
/// The time before an event in which the cluster must serve.
const SERVING_NS: u64 = 3 * SECOND;
/// The load for a compose file. Requests cost more CPU time than faults.
const RATE_PER_S: f64 = 6.0;

/// Whether `entry` is a compose file with a cluster and no application, or a scenario.
pub(super) fn is_cluster(program: &Program, entry: &Entry) -> Result<bool> {
    if entry.is_deployed() {
        return Ok(
            import::is_compose(&entry.system) && compose::is_cluster_alone(program, &without_zones(entry))?
        );
    }
    let has = |source: &[u8], keys: [&str; 3]| keys.iter().any(|key| review::file::states(source, key));
    Ok(library::read_file(&entry.system).is_ok_and(|source| {
        has(&source, ["duration", "nodes", "fault"])
            && !has(&source, ["topology", "claim", "initiating-event"])
    }))
}

/// The feeds are the review's own.
fn without_zones(entry: &Entry) -> Entry {
    let flags = crate::cli::ComposeArgs { zones: None, ..entry.flags.clone() };
    Entry { system: entry.system.clone(), flags, file: entry.file.clone() }
}

pub(super) fn review(
    program: &Program,
    arguments: &ReviewArgs,
    entry: Entry,
) -> Result<Result<Reviewed, Exit>> {
    let (stack, mut reviewed) = (program.stack.as_ref(), Reviewed::default());
    let inputs = records::inputs(arguments, &mut reviewed.sources)?;
    let of_applications = key_of_applications(&inputs).or(entry.flags.hosts.map(|_| "--hosts"));
    if let Some(key) = of_applications.filter(|_| entry.is_deployed()) {
        say(program, &format!("note: because of `{key}`, this cluster is reviewed as an application"));
        return super::system::review(program, arguments, entry);
    }
    check_inputs(&inputs)?;
    let (mut servers, inputs) = servers(program, &entry, inputs, &mut reviewed.sources)?;
    set_seeds(arguments, &mut servers.review, true);
    let plan = servers.calm_plan(stack)?;
    crate::run::software::check_release(program, &plan)?;
    offer_syncs(&mut servers, &plan, &programs::software(&plan, stack));
    let versions =
        crate::run::conclusion::summary(&crate::run::software::of(&programs::software(&plan, stack)));
    reviewed.notes = [inputs.records.warnings.clone(), versions].concat();
    reviewed.notes.iter().for_each(|note| say(program, &harmless(note)));
    let campaign = campaign(program, arguments)?;
    say(program, "starting the cluster without any event …");
    let history = match serves(program, &plan, servers.review.run.at_ns)? {
        Ok(history) => history,
        Err(why) => {
            eprintln!("nothing was reviewed: {}", harmless(&why));
            return Ok(Err(Exit::NothingRan));
        }
    };
    let mut survey = as_survey(arguments, &inputs).at(without_zones(&entry));
    survey.campaign.time_limit =
        campaign.time_left().and_then(|left| u64::try_from(left.as_nanos() / 2 + 1).ok());
    let mut placed = servers.review.topology.plan_nodes();
    let feeds = BTreeSet::from_iter(placed.iter().filter_map(|node| node.domains.get("power"))).len();
    placed.retain(|_| feeds > 1);
    // A merge measures them. Where they can't be measured, the model stands in, and the rows say so.
    let measured = match arguments.campaign.shard {
        None => spread::measure(program, &survey, &placed)?.unwrap_or_default(),
        Some(_) => Vec::new(),
    };
    // A cluster that was too young for the row of power would be so for the review's own runs.
    let trials = measured.iter().flat_map(|row| &row.trials);
    servers.review.run.at_ns += trials.map(|trial| trial.age_ns).max().unwrap_or(0);
    let (fleet, surveyed) = (&fleet::of_clusters(&servers), &Surveyed::default());
    let (own, blackouts) = (&by_cluster(&servers, &measured), &BLACKOUTS[if feeds > 1 { 2 } else { 1 }..]);
    let exposed = Exposed { fleet, inputs: &inputs, surveyed, cases: &[], measured: own, blackouts };
    let software = servers.expose(exposures::all(exposed));
    let simulation = Simulation {
        program,
        arguments,
        campaign: &campaign,
        software: &software,
        ledger: &ledger(program, &plan, &history),
        is_file: false,
        has_seeds: false,
        complete: &|answer| {
            servers.complete(answer);
            rows::complete(answer, exposed, &measured);
            Ok(())
        },
    };
    let command =
        again(program, "review", &SurviveArgs { set: Vec::new(), ..as_survey(arguments, &inputs) }.at(entry));
    Ok(simulation.of(&servers.review)?.map(|own| Reviewed {
        sources: [reviewed.sources, own.sources].concat(),
        command,
        notes: reviewed.notes,
        ..own
    }))
}

/// The cluster of `entry`, and `inputs` with what its records say. `sources` gets those.
fn servers(
    program: &Program,
    entry: &Entry,
    mut inputs: Inputs,
    sources: &mut Vec<Vec<u8>>,
) -> Result<(Servers, Inputs)> {
    let (stack, feeds) = (program.stack.as_ref(), entry.flags.zones);
    ensure!(feeds != Some(0), "`--zones` is the number of power feeds, and must be at least 1");
    ensure!(
        entry.flags.hosts.is_none(),
        "`--hosts` is for manifests: each node of a cluster has its own host"
    );
    let scenario = scenario(program, entry)?;
    records::add(&mut inputs, &planner::plan(&scenario, stack, None, 0, &[])?, sources)?;
    let inputs =
        inputs.with_outages_of(&Vec::from_iter(scenario.nodes.iter().map(|nodes| nodes.role.clone())));
    Ok((Servers::of(&scenario, stack, &inputs, feeds)?, inputs))
}

/// Offers the product's own setting by which members confirm only what is on disk, or says why it isn't tried.
fn offer_syncs(servers: &mut Servers, plan: &Plan, software: &[programs::Software]) {
    let (mut title, mut settings) = ("", plan.settings.clone());
    for role in &servers.roles {
        let version = software.iter().find(|one| one.role == *role).and_then(|one| one.version.as_deref());
        let durable = match Durable::of(&plan.settings, role, version) {
            Some(Ok(durable)) => durable,
            Some(Err(why)) => return servers.assumptions.push(why),
            None => continue,
        };
        title = durable.title;
        durable.apply(&mut settings, role);
    }
    settings.retain(|name, value| plan.settings.get(name) != Some(value));
    if !settings.is_empty() {
        servers.offer(format!("`{title}`"), "A confirmation waits for the disk.", settings);
    }
}

/// `rows` with the names of clusters in place of their members' roles.
fn by_cluster(servers: &Servers, rows: &[Row]) -> Vec<Row> {
    let mut rows = rows.to_vec();
    for trial in rows.iter_mut().flat_map(|row| &mut row.trials) {
        trial.roles = trial.roles.iter().filter_map(|role| servers.cluster_of(role)).collect();
    }
    rows
}

/// The first key of `inputs` that only the review of an application applies to a compose file.
fn key_of_applications(inputs: &Inputs) -> Option<&'static str> {
    let given = [
        ("entrances", !inputs.entrances.is_empty()),
        ("needs", !inputs.needs.is_empty()),
        ("safeguards", inputs.safeguards != Safeguards::default()),
        ("count-guesses", inputs.counts_guesses),
        ("survey", records::has_survey(inputs)),
    ];
    given.into_iter().find(|(_, is_given)| *is_given).map(|(key, _)| key)
}

fn check_inputs(inputs: &Inputs) -> Result<()> {
    let key = key_of_applications(inputs)
        .or(inputs.wants_stand_ins.then_some("stand-ins"))
        .or(inputs.restore_seconds.map(|_| "restore"));
    match key {
        Some(key) => bail!("the input `{key}` is for an application, and this is a cluster without one"),
        None => Ok(()),
    }
}

fn scenario(program: &Program, entry: &Entry) -> Result<Scenario> {
    if !entry.is_deployed() {
        let scenario = library::find(&entry.system.display().to_string(), program.stack.as_ref())?;
        crate::needs::require([&scenario])?;
        return Ok(scenario);
    }
    let mut scenario = compose::of_entry(program, &without_zones(entry))?;
    scenario.workload.rate_per_s = scenario.workload.rate_per_s.min(RATE_PER_S);
    Ok(scenario)
}

struct Served(Arc<Mutex<Requests>>);

impl Observer for Served {
    fn observe(&mut self, event: &Event) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).observe(event);
    }
}

/// Runs `plan`, and returns the digest of its history; or else why the cluster doesn't serve just before `at_ns`, or which law it violates.
fn serves(program: &Program, plan: &Plan, at_ns: u64) -> Result<Result<String, String>> {
    let requests = Arc::new(Mutex::new(Requests::new(plan)));
    let sandbox = Sandbox { budget: program.budget(), ..Sandbox::default() };
    let report = match sandbox::run_observed(
        plan,
        &program.stack,
        &sandbox,
        vec![Box::new(Served(requests.clone()))],
    )? {
        Ending::Ended(report) => report,
        Ending::CutOff(cut) => return Ok(Err(cut.to_string())),
        Ending::Bug(message) => bail!("a bug of hogwash: {message}"),
    };
    let window = Window { from_ns: at_ns - SERVING_NS, healed_ns: 0, to_ns: at_ns };
    let seen = requests.lock().unwrap_or_else(PoisonError::into_inner).availability(window, |_| true);
    #[expect(clippy::cast_precision_loss, reason = "a few requests")]
    let is_up = seen.sent > 0 && seen.failed as f64 <= UNSERVED_MAX * seen.sent as f64;
    let is_violated = |law: &&LawReport| law.judgement == Judgement::Unexpected;
    let violated =
        report.laws.iter().filter(is_violated).find_map(|law| Some((law, law.finding.violations.first()?)));
    let violated = violated.filter(|_| is_up).map(|(law, first)| {
        format!("without any event, the system violates `{}`: {}", law.law.name, brief(&first.message))
    });
    Ok(match report.nothing_served.or(violated) {
        Some(why) => Err(why),
        None if is_up => Ok(report.digest),
        None => Err(format!(
            "after {}, the cluster doesn't serve its clients{}. If it starts slowly, give its scenario a longer `disk.warm`",
            readable(at_ns),
            seen.last_failure.map(|last| format!(" ({})", last.detail)).unwrap_or_default()
        )),
    })
}

/// The file for the runs of `plan`'s servers. It changes with their files and with the `history` of their start, and the one before
/// is removed.
fn ledger(program: &Program, plan: &Plan, history: &str) -> PathBuf {
    let files = survive::inputs::digest(plan, &[&program.common.store]);
    let software = programs::software(plan, program.stack.as_ref());
    let versions = crate::run::software::json(&software);
    let start = format!(".{}.", file_name(&plan.scenario));
    let path = folder(program)
        .join(format!("{start}{}.jsonl", Digest::of(format!("{files}{versions}{history}").as_bytes())));
    for file in folder(program).read_dir().into_iter().flatten().flatten() {
        if file.file_name().to_string_lossy().starts_with(&start) && file.path() != path {
            // One that stays only takes room.
            let _ = std::fs::remove_file(file.path());
        }
    }
    path
}
