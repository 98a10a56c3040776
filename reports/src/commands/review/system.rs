//! `hogwash review` of manifests or a compose file: finds the dependencies of each entrance, and then studies it.

use super::deployed::{Context, Entrance};
use super::needs::{self, Way};
use super::records::{self, with_keys};
use super::{Reviewed, as_survey, shards, stated};
use crate::cli::ReviewArgs;
use crate::commands::spread;
use crate::commands::survive::{Opened, SurviveArgs, again, opened, say};
use crate::exit::Exit;
use crate::program::Program;
use anyhow::{Context as _, Result, bail, ensure};
use catalogue::spread::SharedCause;
use programs::cluster::Setup;
use review::file::Inputs;
use review::words;
use sim::plan::Plan;
use sim::text::harmless;
use std::collections::BTreeSet;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;
use survive::cluster::is_cluster;
use survive::costs::Source;
use survive::journal::Journal;
use survive::start::Start;
use survive::system::System;
use survive::trial::{Reason, Stop, Subject};

/// After this time, a start is reported. It goes on, since a grown application may need minutes.
const SLOW_START: Duration = Duration::from_secs(45);
/// The most warnings about records, without `-v`.
const WARNINGS_MOST: usize = 5;
const GUESSED_RESTORE: &str = "note: a claim is missed only with the guessed time of a restore; that counts for the exit code once you give `restore`";
const STAND_INS: &str =
    "to review the manifests without their programs, add `stand-ins = true` to the file of `--inputs`";

pub(super) fn review(
    program: &Program,
    arguments: &ReviewArgs,
    entry: crate::entry::Entry,
) -> Result<Result<Reviewed, Exit>> {
    let mut reviewed = Reviewed::default();
    let mut inputs = records::inputs(arguments, &mut reviewed.sources)?;
    let survey = as_survey(arguments, &inputs).at(entry);
    let arguments = &as_found(arguments, &survey);
    reviewed.command = again(program, "review", &SurviveArgs { set: Vec::new(), ..survey.clone() });
    let Some((mut opened, journal)) = opened(program, &survey, with_keys)? else {
        return Ok(Err(Exit::NothingRan));
    };
    let imported = opened.system.plan.clone();
    check_inputs(&inputs, &imported)?;
    let surveyed = records::add(&mut inputs, &imported, &mut reviewed.sources)?;
    reviewed.sources.push(scenarios::plan_file::write(&imported).into_bytes());
    let warnings = warn(program, &inputs);
    let mut entrances = entrances_of(&opened.system, &inputs)?;
    let elsewhere = surveyed.elsewhere();
    let target = imported.settings.get("workload.target");
    let surveyed_at = |entrances: &[Stop], index: usize| {
        let asked = entrances.iter().position(|stop| target.is_some_and(|role| stop.roles.contains(role)));
        if index == asked.unwrap_or(0) { &surveyed } else { &elsewhere }
    };
    let way = |entrances: &[Stop], index, subject| {
        Way::new(subject, entrances, &inputs, surveyed_at(entrances, index))
    };
    let mut start = Start::default();
    let declared = declared(&opened.system, &entrances, &inputs).into_iter().enumerate();
    let mut ways = Vec::from_iter(declared.map(|(index, subject)| way(&entrances, index, subject)));
    show(program, arguments, &ways)?;
    if !inputs.wants_stand_ins && !opened.system.needs_no_start(&entrances) {
        start = match started(program, &mut opened, &journal)? {
            Ok(start) => start,
            Err(exit) => return Ok(Err(exit)),
        };
        entrances = entrances_of(&opened.system, &inputs)?;
        ways.clear();
        for index in 0..entrances.len() {
            let subject =
                observed(program, (&opened.system, &start), &imported, (&entrances, index), &inputs)?;
            ways.push(way(&entrances, index, subject));
        }
        show(program, arguments, &ways)?;
    }
    ensure!(!ways.is_empty(), "no workload serves users");
    check_claims(&inputs, &Vec::from_iter(entrances.iter().flat_map(|stop| stop.roles.clone())))?;
    let notes = Vec::from_iter(opened.notes().iter().map(|note| with_keys(note)));
    notes.iter().for_each(|note| say(program, &format!("note: {note}")));
    reviewed.notes = [warnings, start.warnings.clone(), notes].concat();
    let campaign = &super::campaign(program, arguments)?;
    let mut measured = Vec::new();
    if arguments.campaign.shard.is_none() && ways.iter().any(|way| !way.subject.has_stand_ins) {
        opened.system.campaign = campaign.share(2);
        measured = spread::measure_started(program, &opened, &start, &SharedCause::ALL)?;
    }
    let (measured, idle, ready_ns) = (&measured, opened.idle_safeguards(), start.ready_ns);
    let entrances = ways.iter().enumerate().map(|(index, way)| {
        let surveyed = surveyed_at(&entrances, index);
        let context = Context { program, campaign, given: &inputs, surveyed, ready_ns, measured, idle };
        Ok((Entrance::new(context, &way.subject)?, way))
    });
    study_all(program, arguments, &entrances.collect::<Result<Vec<_>>>()?, reviewed)
}

/// The way of each of `entrances` as manifests declare it. A compose file has none.
fn declared(system: &System<'_>, entrances: &[Stop], inputs: &Inputs) -> Vec<Subject> {
    let Some(Setup { objects, .. }) = Setup::of(&system.plan) else { return Vec::new() };
    let subject = |entrance| {
        let subject = system.subject(&Start::default(), entrance, entrances, &inputs.needs);
        subject.with_stand_ins(objects.way(entrance, entrances, &inputs.needs))
    };
    entrances.iter().map(subject).collect()
}

/// Adds the answers of `entrances` to `reviewed`.
fn study_all(
    program: &Program,
    arguments: &ReviewArgs,
    entrances: &[(Entrance<'_>, &Way<'_>)],
    mut reviewed: Reviewed,
) -> Result<Result<Reviewed, Exit>> {
    let flags = &arguments.campaign;
    if let Some(shard) = flags.shard {
        let troubles = entrances.iter().map(|(entrance, _)| entrance.run_share(arguments, shard));
        let trouble = troubles.collect::<Result<Vec<_>>>()?.into_iter().flatten().max();
        return shards::end(program, flags, shard, trouble).map(Err);
    }
    for (index, (entrance, way)) in entrances.iter().enumerate() {
        let (answer, trouble, missed_by_guess) = entrance.study(arguments, way)?;
        if !missed_by_guess.is_empty() {
            say(program, GUESSED_RESTORE);
        }
        reviewed.missed_by_guess.insert(index, missed_by_guess);
        reviewed.answers.push(answer);
        reviewed.trouble = reviewed.trouble.max(trouble);
        reviewed.has_skipped = entrance.context.campaign.end().is_some();
        if reviewed.has_skipped {
            break;
        }
    }
    Ok(Ok(reviewed))
}

/// `arguments` with the system and the flags that `survey` has found.
fn as_found(arguments: &ReviewArgs, survey: &SurviveArgs) -> ReviewArgs {
    ReviewArgs { file: survey.system.clone().into(), compose: survey.compose.clone(), ..arguments.clone() }
}

/// Where users enter. If that is a guess, a claim about another workload shows a further entrance.
fn entrances_of(system: &System<'_>, inputs: &Inputs) -> Result<Vec<Stop>> {
    let mut all = system.entrances(&inputs.entrances, &inputs.needs)?;
    let is_guess = is_cluster(&system.plan) && all.iter().all(|stop| stop.reason == Reason::Guessed);
    for claim in inputs.claims.iter().filter(|claim| is_guess && !claim.role.is_empty()) {
        if all.iter().all(|stop| !stop.roles.contains(&claim.role)) {
            all.extend(system.entrances(std::slice::from_ref(&claim.role), &inputs.needs)?);
        }
    }
    Ok(all)
}

fn check_inputs(inputs: &Inputs, imported: &Plan) -> Result<()> {
    ensure!(
        is_cluster(imported) || !inputs.wants_stand_ins,
        "`stand-ins` is for manifests: a compose file needs its programs"
    );
    stated::check_names(inputs, imported)
}

/// Says what may have been read wrongly in the team's records, and returns all of that.
fn warn(program: &Program, inputs: &Inputs) -> Vec<String> {
    let all = Vec::from_iter(inputs.records.warnings.iter().map(|text| harmless(&with_keys(text))));
    let most = if program.common.verbose > 0 { all.len() } else { WARNINGS_MOST };
    all.iter().take(most).for_each(|text| say(program, &format!("warning: {text}")));
    if all.len() > most {
        say(program, &format!("and {} more, on the page or with -v", all.len() - most));
    }
    all
}

/// Prints the dependencies, and writes them as inputs.
fn show(program: &Program, arguments: &ReviewArgs, ways: &[Way<'_>]) -> Result<()> {
    let Some(first) = ways.first() else { return Ok(()) };
    let path = super::needs_file(program, first.subject.name());
    say(
        program,
        if first.subject.has_stand_ins {
            "the dependencies:"
        } else {
            "the dependencies, as the programs show them:"
        },
    );
    ways.iter().flat_map(|way| words::needs(&way.needs())).for_each(|line| say(program, &line));
    let mut given =
        arguments.inputs.iter().chain(&arguments.frequencies).filter_map(|file| file.canonicalize().ok());
    // A team may have corrected it in its place.
    if !path.canonicalize().is_ok_and(|path| given.any(|file| file == path)) {
        std::fs::create_dir_all(super::folder(program))
            .and_then(|()| std::fs::write(&path, needs::file(ways)))
            .with_context(|| format!("cannot write `{}`", path.display()))?;
        say(
            program,
            &format!("to correct them, edit a copy of {}, and pass it with `--inputs`", path.display()),
        );
    }
    Ok(())
}

/// Starts the programs, or says why they don't serve.
fn started(program: &Program, opened: &mut Opened<'_>, journal: &Journal) -> Result<Result<Start, Exit>> {
    let way_out = is_cluster(&opened.system.plan).then_some(STAND_INS);
    let (running, watched) = channel::<()>();
    let is_quiet = program.common.quiet;
    let result = std::thread::scope(|scope| {
        scope.spawn(move || {
            if watched.recv_timeout(SLOW_START) == Err(RecvTimeoutError::Timeout) && !is_quiet {
                eprintln!("warning: after {} s, the programs haven't finished a run without faults, and a review takes dozens", SLOW_START.as_secs());
                way_out.inspect(|text| eprintln!("{text}"));
            }
        });
        let _running = running;
        opened.start_anew(program, journal)
    });
    let reword = |texts: &mut Vec<String>| texts.iter_mut().for_each(|text| *text = with_keys(text));
    let failed = match result {
        Ok(Ok(mut start)) => {
            reword(&mut start.warnings);
            start.warnings.iter().for_each(|warning| say(program, &format!("warning: {warning}")));
            return Ok(Ok(start));
        }
        Ok(Err(mut failure)) => {
            reword(&mut failure.reasons);
            Ok(Err(opened.not_served(program, &failure)))
        }
        Err(error) => Err(error),
    };
    way_out.inspect(|text| eprintln!("{text}"));
    failed
}

/// The entrance with this `index`, and the way that the programs of a started `system` show.
fn observed(
    program: &Program,
    (system, start): (&System<'_>, &Start),
    imported: &Plan,
    (entrances, index): (&[Stop], usize),
    inputs: &Inputs,
) -> Result<Subject> {
    let entrance = &entrances[index];
    let subject = |system: &System<'_>, start: &Start| {
        let mut subject = system.subject(start, entrance, entrances, &inputs.needs);
        if !is_cluster(&system.plan) {
            stated::join_replicas(&mut subject.way, &survive::spread::replica_sets(system, start));
        }
        subject
    };
    let Some(plan) = system.redirected(start, imported, entrance) else {
        return Ok(subject(system, start));
    };
    let mut other = System {
        plan,
        store: system.store.clone(),
        campaign: system.campaign.clone(),
        idle: BTreeSet::new(),
        unstored: Default::default(),
        studied: Default::default(),
        ..*system
    };
    let mut start = match other.start(&|_| {})? {
        Ok(start) => start,
        Err(failure) => bail!(
            "users aren't served at {}: {}\n`entrances` in the file of `--inputs` names those to review",
            entrance.roles[0],
            with_keys(&failure.reasons.join("; "))
        ),
    };
    let journal = Journal::of(&program.common.store, other.plan.clone(), "");
    other.charge(&mut start, Source::None, true, &journal)?;
    Ok(subject(&other, &start))
}

/// Checks that each claim is about one of the entrances with these `names`.
fn check_claims(inputs: &Inputs, names: &[String]) -> Result<()> {
    for claim in inputs.claims.iter().filter(|claim| !claim.role.is_empty()) {
        ensure!(
            names.contains(&claim.role),
            "`{}` of the claim `{}` is no entrance; there are {}",
            claim.role,
            claim.name,
            names.join(", ")
        );
    }
    Ok(())
}
