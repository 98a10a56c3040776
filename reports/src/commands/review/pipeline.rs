//! `hogwash review` of a pipeline. It has no requests whose share could be counted, so its total follows from the three rows.

use super::exposures::{self, BLACKOUTS, Exposed};
use super::surveyed::Surveyed;
use super::{Reviewed, fleet, records, rows, stated};
use crate::cli::ReviewArgs;
use crate::commands::spread;
use crate::commands::survive::{SurviveArgs, again};
use crate::compose::{self, Faults};
use crate::entry::Entry;
use crate::exit::Exit;
use crate::program::Program;
use anyhow::{Context, Result, bail, ensure};
use catalogue::spread::{Row, SharedCause, Trial};
use import::{Load, Project, Selection};
use review::batch::Runs;
use review::deployed::{Deployed, Stop};
use review::file::{Inputs, Lasting};
use review::outcome::Outcome;
use review::software::{self, Exposure, Software, Standing};
use review::study::Study;
use scenarios::{library, planner};
use sim::description::{Kind, System, Work, Workload};
use sim::plan::Plan;

const CAVEAT: &str = "each cause has one run for each role or setting, and all services share one host. A pipeline is down while its messages wait";
const NO_LOSS: &str = "no confirmed message was lost, but the runs are too few for a bound";

/// Whether the team's own producers put the system of `entry` to work.
pub(super) fn is_pipeline(program: &Program, entry: &Entry) -> bool {
    if !entry.is_deployed() {
        let scenario = library::find(&entry.system.display().to_string(), program.stack.as_ref());
        return scenario.is_ok_and(|scenario| Workload::of(&scenario.settings).work == Work::Flows);
    }
    let selection = Selection { tests_cluster: true, follows_messages: true, ..entry.selection(program) };
    import::is_compose(&entry.system)
        && Project::read(&entry.system, &selection).is_ok_and(|project| project.load() == Load::Messages)
}

pub(super) fn review(
    program: &Program,
    arguments: &ReviewArgs,
    entry: Entry,
) -> Result<Result<Reviewed, Exit>> {
    let (stack, mut sources) = (program.stack.as_ref(), Vec::new());
    let mut inputs = records::inputs(arguments, &mut sources)?;
    check(arguments, &entry, &inputs)?;
    let word = entry.system.display().to_string();
    let scenario = match entry.is_deployed() {
        true => compose::scenario(
            program,
            &arguments.file.display().to_string(),
            &arguments.compose,
            Faults::None,
            &inputs.settings,
        )?,
        false => library::find(&word, stack)?,
    };
    let plan = planner::plan(&scenario, stack, None, 0, &inputs.settings)?;
    stated::check_names(&inputs, &plan)?;
    records::add(&mut inputs, &plan, &mut sources)?;
    sources.push(scenarios::plan_file::write(&plan).into_bytes());
    let survey = super::as_survey(arguments, &inputs).at(entry);
    let mut limited = survey.clone();
    limited.campaign.time_limit = arguments.campaign.time_limit;
    let measured = match spread::measure(program, &limited, &[])? {
        Ok(rows) => rows,
        Err(exit) => return Ok(Err(exit)),
    };
    let power = measured.iter().find(|row| row.cause == SharedCause::Power).and_then(Row::worst);
    let Some(power) = power.filter(|_| !crate::interrupt::has_come()) else {
        eprintln!("nothing was reviewed: the run in which the pipeline loses power has no outcome");
        return Ok(Err(if crate::interrupt::has_come() { Exit::Interrupted } else { Exit::NothingRan }));
    };
    let (deployed, mut software) = deployed(&plan, &inputs, &measured);
    let inputs =
        inputs.with_outages_of(&Vec::from_iter(deployed.way.iter().flat_map(|stop| stop.roles.clone())));
    let (fleet, surveyed) = (&fleet::of_plan(&plan, &deployed.way, &inputs), &Surveyed::default());
    let exposed =
        Exposed { fleet, inputs: &inputs, surveyed, cases: &[], measured: &measured, blackouts: &BLACKOUTS };
    software.exposures = [of_power(&inputs, power), exposures::all(exposed)].concat();
    let review = deployed.review_with(&inputs, &software, &plan);
    let mut review = review.context("no event can happen: all have the frequency 0")?;
    "its messages".clone_into(&mut review.why);
    let mut answer =
        Study::of(&review, stack, &deployed)?.with_software(&software).answer(&Runs::default())?;
    answer.mark_guessed(inputs.frequencies.iter().filter(|one| one.has_guess()).map(|one| one.title()));
    answer.software.unsimulated =
        stated::left_out(&inputs, &review, "a pipeline only gets power losses, bad changes and poison here");
    rows::complete(&mut answer, exposed, &measured);
    std::fs::create_dir_all(super::folder(program)).context("cannot write the folder of reviews")?;
    let command = again(program, "review", &SurviveArgs { set: Vec::new(), ..survey });
    Ok(Ok(Reviewed {
        answers: vec![answer],
        sources,
        command,
        notes: inputs.records.warnings.clone(),
        ..Reviewed::default()
    }))
}

fn check(arguments: &ReviewArgs, entry: &Entry, inputs: &Inputs) -> Result<()> {
    let given = [
        ("--shard", arguments.campaign.shard.is_some()),
        ("--seeds", arguments.seeds.is_some_and(|seeds| seeds > 1)),
        ("--zones", entry.flags.zones.is_some()),
        ("--hosts", entry.flags.hosts.is_some()),
        ("entrances", !inputs.entrances.is_empty()),
        ("needs", !inputs.needs.is_empty()),
        ("stand-ins", inputs.wants_stand_ins),
        ("restore", inputs.restore_seconds.is_some()),
        ("canary", !inputs.safeguards.canaries.is_empty()),
        ("survey", records::has_survey(inputs)),
    ];
    if let Some((key, _)) = given.into_iter().find(|(_, is_given)| *is_given) {
        bail!("`{key}` isn't for a pipeline, whose review has one seed and one host");
    }
    ensure!(
        inputs.claims.iter().all(|claim| claim.role.is_empty()),
        "a claim about a pipeline has no `role`"
    );
    Ok(())
}

/// The sets of replicas that its messages need, and their quorums.
fn deployed(plan: &Plan, inputs: &Inputs, measured: &[Row]) -> (Deployed, Software) {
    let system = System::of(plan);
    let serves =
        |role: &String| system.role(role).is_some_and(|role| role.kind.value == Kind::Server && !role.ends);
    let (mut way, mut software) = (Vec::<Stop>::new(), Software::default());
    for set in system.replicas.iter().filter(|set| set.is_needed() && set.roles.iter().all(serves)) {
        // The rows also know the roles that differ only by their names.
        let tried = measured.iter().flat_map(|row| &row.trials).find(|one| one.roles.contains(&set.roles[0]));
        let (roles, replicas) = tried.map_or((&set.roles, set.nodes.len()), |one| (&one.roles, one.replicas));
        if way.iter().any(|stop| stop.roles == *roles) {
            continue;
        }
        let replicas = u32::try_from(replicas).unwrap_or(1);
        let stop = Stop { roles: roles.clone(), replicas, why: "a part of the pipeline".to_owned() };
        let stated =
            set.roles.iter().find_map(|role| inputs.quorums.get(role)).map(|rule| rule.among(replicas));
        software
            .quorums
            .extend(stated.or(stated::needed(set)).map(|needed| (stop.name(), needed.min(replicas))));
        way.push(stop);
    }
    let deployed = Deployed {
        name: plan.scenario.clone(),
        way,
        cases: Vec::new(),
        uncured: Vec::new(),
        cures: Vec::new(),
        seeds: 1,
        has_stand_ins: false,
        caveats: vec![CAVEAT.to_owned()],
        unchecked_writes: measured
            .iter()
            .flat_map(|row| &row.trials)
            .all(|one| one.losses.writes == 0)
            .then(|| NO_LOSS.to_owned()),
    };
    (deployed, software)
}

/// The losses of its host: nothing runs while they last, and then it goes as in the run with `power`.
fn of_power(inputs: &Inputs, power: &Trial) -> Vec<Exposure> {
    let outcome = Outcome {
        lost: power.losses.writes,
        down_after_seconds: power.losses.down_seconds,
        ..software::outcome(2, &[(0..2, 1.0)])
    };
    let frequencies = BLACKOUTS.into_iter().filter_map(|kind| inputs.frequency(kind));
    let exposure = |frequency: &review::file::Frequency| Exposure {
        frequency: {
            let mut own = frequency.clone();
            own.lasting.get_or_insert(Lasting::always(outcome.fault_seconds / 3_600.0));
            own
        },
        place: "the host".to_owned(),
        flaw: "",
        per_year: frequency.rate.per_year,
        standing: Standing::Headline,
        outcome: outcome.clone(),
    };
    frequencies.filter(|one| one.rate.per_year > 0.0).map(exposure).collect()
}
