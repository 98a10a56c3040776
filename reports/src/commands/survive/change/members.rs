//! `hogwash survive --from` for a cluster or a pipeline: its nodes are replaced one by one, under its usual load.

use super::say_unusable;
use super::versions::{by_keys, check_ambiguity, describe_both, is_same, old_arguments, without_link};
use crate::batch::selection::Selection as Selected;
use crate::cli::FuzzArgs;
use crate::commands::survive::described::{Described, own_files};
use crate::commands::survive::{Files, SurviveArgs, about, call, despite, judge, open, say, say_notes, show};
use crate::exit::Exit;
use crate::mapping::{self, Started};
use crate::program::Program;
use crate::run::software;
use crate::survive::{Rollout, Survey};
use anyhow::{Result, bail, ensure};
use import::change::{Checkout, Description, Members};
use import::{Charts, Images, Project, Selection};
use scenarios::planner::rolling;
use sim::description::Workload;
use sim::description::map::Map;
use sim::plan::Plan;
use std::path::Path;
use std::time::Instant;
use survive::answer::Answer;
use survive::members::{Rehearsal, Stopped, Verdict};
use survive::shards::About;
use survive::start::Start;

/// Whether the system of `arguments` gets no HTTP requests, but has another load.
pub(in crate::commands) fn is_for(program: &Program, arguments: &SurviveArgs) -> bool {
    let path = Path::new(&arguments.system);
    if import::is_kubernetes(path) {
        return false;
    }
    if !import::is_compose(path) {
        let scenario = scenarios::library::find(&arguments.system, program.stack.as_ref());
        let workload = scenario.map(|scenario| Workload::of(&scenario.settings));
        return workload.is_ok_and(|workload| workload.has_users() && !workload.is_http);
    }
    let selection = arguments.compose.selection(&own_files(program, arguments), arguments.file.as_ref());
    let selection = Selection { tests_cluster: true, follows_messages: true, ..selection };
    let images = Images { sources: &program.images, may_build: false };
    // An application may run only from its image. Copying one takes long, so the files are asked first.
    let is_without_http = |project: Result<Project>| project.is_ok_and(|project| project.is_without_http());
    let plain = Project::read(path, &selection);
    let may_be = plain.as_ref().map_or(true, Project::is_without_http);
    let names_requests = arguments.set.iter().any(|(key, _)| key == programs::effects::DESCRIPTION);
    may_be && !names_requests && is_without_http(Project::read_with(path, &selection, Some(images)))
}

/// Refuses the flags that only the rehearsal of an application has.
fn check_flags(SurviveArgs { only, check, campaign, dump, rules, .. }: &SurviveArgs) -> Result<()> {
    let flags = [
        ("--check", !check.is_empty()),
        ("--only", !only.is_empty()),
        ("--shard", campaign.shard.is_some()),
        ("--dump", dump.is_some()),
        ("--rules", rules.is_some()),
    ];
    match flags.into_iter().find(|(_, is_given)| *is_given) {
        Some((flag, _)) => {
            bail!("`{flag}` is for an application: one run has all stages of a cluster's rollout")
        }
        None => Ok(()),
    }
}

/// Both versions compared, the new one's description, and the checkout that has the old one's files.
struct Versions {
    rehearsal: Rehearsal,
    new: Described,
    checkout: Option<Checkout>,
}

fn read(program: &Program, arguments: &SurviveArgs, from: &str) -> Result<Versions> {
    let system = without_link(&arguments.system, from);
    let arguments = &SurviveArgs { system, rolls_members: true, ..arguments.clone() };
    let (system, skipped) = (Path::new(&arguments.system), own_files(program, arguments));
    let checkout = (!Path::new(from).exists())
        .then(|| Checkout::new(system, from, &skipped, &|line| say(program, line)))
        .transpose()?;
    let earlier = old_arguments(arguments, from, checkout.as_ref())?;
    check_ambiguity(system, from)?;
    let [mut old, mut new] = describe_both(program, [&earlier, arguments], &Charts::default())?;
    if let Some(checkout) = &checkout {
        old.seeded.iter_mut().chain([&mut old.plan]).for_each(|plan| checkout.redirect(plan));
        [&mut old, &mut new].into_iter().for_each(|version| checkout.store(&mut version.plan, false));
    }
    if !arguments.list {
        [&old, &new].into_iter().try_for_each(|version| software::check_release(program, &version.plan))?;
    }
    let [previous, mut next] = [&old, &new].map(|it| Description::new(it.plan.clone(), it.declared.clone()));
    if is_same(Path::new(&earlier.system), system) {
        next = by_keys(next, &mut new.notes);
    }
    let members = Members::compare(previous, &next, &own_files(program, &earlier));
    // What a file lacks for an application doesn't matter to a cluster.
    new.missing_application = None;
    let seeded = [old.seeded, std::mem::take(&mut new.seeded)];
    Ok(Versions { rehearsal: Rehearsal::new(members, seeded, program.stack.as_ref()), new, checkout })
}

/// The map of `plan`, which is that of the version `described`, or else why it doesn't start.
fn map_of(program: &Program, described: &Described, plan: &Plan) -> Result<Result<Map, String>> {
    let (Started { mut map, .. }, unstarted) = mapping::start(program, plan)?;
    // The author of a scenario has chosen its clients.
    map.is_aimed = described.is_aimed || !described.is_mapped;
    Ok(unstarted.map_or(Ok(map), |one| Err(format!("{} doesn't start: {}", one.node, one.why))))
}

pub(in crate::commands::survive) fn rehearse(
    program: &Program,
    arguments: &SurviveArgs,
    from: &str,
    before: Option<Vec<Answer>>,
) -> Result<Exit> {
    check_flags(arguments)?;
    let Versions { rehearsal, new, checkout } = read(program, arguments, from)?;
    let (begun, outline) = (Instant::now(), rehearsal.outline());
    if arguments.list {
        say_notes(program, &new.notes);
        println!(
            "{}",
            if outline.is_empty() { format!("nothing differs from {from}") } else { outline.join("\n") }
        );
        return Ok(Exit::Success);
    }
    outline.iter().for_each(|line| say(program, line));
    Files::of(arguments).make_folders()?;
    let Some(opened) = open(program, arguments, new)? else { return Ok(Exit::NothingRan) };
    let plans = &rehearsal.members.plans;
    let mut notes = opened.described.notes.clone();
    let ran = software::of(&programs::software(&plans[1], program.stack.as_ref()));
    notes.extend(crate::run::conclusion::summary(&ran));
    let keep = |plan: &mut Plan| checkout.iter().for_each(|checkout| checkout.store(plan, true));
    let map = |plan: &Plan| map_of(program, &opened.described, plan);
    let verdict = rehearsal.rehearse(&opened.system, from, &keep, &map, &|line| say(program, line));
    let Verdict { summary, stages, answers, unusable, run, is_decided, .. } = match verdict {
        Err(error) if error.is::<Stopped>() && opened.system.campaign.is_interrupted() => {
            return Ok(Exit::Interrupted);
        }
        Err(error) if error.is::<Stopped>() => {
            eprintln!(
                "error: the change is not judged, since the time limit has ended its rollout: raise `--time-limit`"
            );
            return Ok(Exit::NothingRan);
        }
        verdict => verdict?,
    };
    notes.extend(
        run.map(|run| format!("all that the programs say: {} events {run} --kind note", call(program))),
    );
    if let Some(why) = unusable {
        say_notes(program, &notes);
        say_unusable(program, &why, None);
        return Ok(Exit::NothingRan);
    }
    let about = about(program, arguments, &plans[1], (before, &answers), begun);
    let about = About { notes, file: opened.described.file.clone(), ..about };
    let (start, rollout) = (
        Start::default(),
        Rollout {
            summary,
            outline,
            stages,
            differences: Vec::new(),
            is_one_run: true,
            complaint: Vec::new(),
        },
    );
    let survey = Survey::of(&plans[1], &start, &answers, answers.len(), &about, call(program)).with(&rollout);
    let unwritten = show(program, &Files::of(arguments), &survey);
    let exit = match judge(&survey, false, arguments.campaign.strict) {
        Exit::Success if !is_decided => Exit::NothingRan,
        exit => exit,
    };
    Ok(despite(exit, unwritten))
}

/// With `--from`, makes the one scenario of `selection` begin with that version, and have its own as a second one.
pub(crate) fn begin_with(program: &Program, fuzz: &FuzzArgs, mut selection: Selected) -> Result<Selected> {
    let Some(from) = &fuzz.from else { return Ok(selection) };
    let ([file], [scenario]) = (&fuzz.scenarios[..], &mut selection.scenarios[..]) else {
        bail!("`--from` takes one system: name its new file")
    };
    ensure!(
        Path::new(from).exists(),
        "there is no file `{from}`: a sweep takes the old version's file, and no revision"
    );
    let arguments =
        SurviveArgs { system: file.clone(), compose: fuzz.compose.clone(), ..SurviveArgs::default() };
    let Members { plans: [old, mut new], roles, unapplied, replacements, .. } =
        read(program, &arguments, from)?.rehearsal.members;
    if let Some(what) = unapplied.first() {
        bail!("this difference can't be rolled out: {what}");
    }
    ensure!(!roles.is_empty(), "nothing differs from {from}");
    let is_changed = |name: &String| name.rsplit_once('.').is_some_and(|(role, _)| roles.contains(role));
    scenario.settings.retain(|name, _| !is_changed(name));
    scenario.settings.extend(old.settings.into_iter().filter(|(name, _)| is_changed(name)));
    scenario.secrets.extend(old.secrets);
    new.settings.extend(replacements);
    rolling::declare(&mut scenario.settings, &new.settings, &roles, program.stack.as_ref());
    Ok(selection)
}
