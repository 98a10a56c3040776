//! `hogwash fuzz`: runs scenarios with many seeds on all cores, and groups violations.
#![expect(clippy::disallowed_methods, reason = "reports are written to the machine's disk")]

mod around;
mod causes;
mod failures;
mod lines;
mod suite;

pub(crate) use suite::{Today, move_store};

use super::{outputs, set};
use crate::batch::selection::{self, Selection};
use crate::batch::{exercised, remote};
use crate::cli::{CampaignArgs, FuzzArgs};
use crate::compose::Faults;
use crate::exit::Exit;
use crate::forms::{batch, sweep_page, swept};
use crate::interrupt;
use crate::program::Program;
use crate::run::cause::described;
use crate::run::conclusion::{self, listed};
use crate::run::reproduce::{self, Started};
use crate::run::software;
use crate::run::words::{brief, law_in_words};
use anyhow::Result;
use failures::failure;
use lines::Lines;
use scenarios::fuzz::sweep::{self, Count, Family, Find, Swept};
use scenarios::fuzz::{self, Batch, Distinct, Results, Run, RunResult, Summary, Target};
use scenarios::planner;
use scenarios::store::Store;
use serde_json::{Value, json};
use sim::text::{counted, harmless};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

pub(crate) fn fuzz(program: &Program, arguments: &FuzzArgs) -> Result<Exit> {
    if !arguments.program.is_empty() {
        arguments.compose.refuse_for("a command of tests")?;
    } else if !crate::compose::with_declared(&arguments.scenarios)
        .iter()
        .any(|word| crate::compose::is_file(word))
    {
        arguments.compose.refuse_for("scenarios, plans or stored runs")?;
    }
    if arguments.around {
        return around::around(program, arguments);
    }
    let suites =
        (!arguments.program.is_empty()).then(|| suite::Suites::build(program, arguments)).transpose()?;
    if let Some(suites) = suites.as_ref().filter(|suites| suites.has_verdicts()) {
        return suites.fuzz();
    }
    run(program, arguments, suites.as_ref()).map(|(exit, _)| exit)
}

/// Runs the batch or the sweep of the scenarios that `arguments` name.
#[cfg(not(hogwash_lean))]
pub(super) fn of_scenarios(program: &Program, arguments: &FuzzArgs) -> Result<(Exit, Summary)> {
    run(program, arguments, None)
}

fn run(
    program: &Program,
    arguments: &FuzzArgs,
    suites: Option<&suite::Suites<'_>>,
) -> Result<(Exit, Summary)> {
    let mut selection = select(program, arguments, suites)?;
    let _builds = Today::of_all(program, selection.regressions.iter_mut().map(|(_, plan)| plan))?;
    let shrink_for = causes::time(arguments)?;
    let mut started = started(arguments, &selection)?;
    started.baseline.accepted.extend(suites.into_iter().flat_map(suite::Suites::accepted_in_batch));
    let batch = batch(program, arguments, selection, started.seed_of_commit)?;
    show_software(program, &batch, arguments.sweep)?;
    if let Some(url) = &arguments.publish {
        remote::fetch(url, &program.common.store)?;
    }
    let name = if arguments.sweep {
        sweep::name(&batch, program.stack.as_ref())
    } else {
        batch.name(program.stack.as_ref())
    };
    started.keep(&program.store(), &name);
    let stop = interrupt::flag("the results so far follow")?;
    let is_compose = matches!(&crate::compose::with_declared(&arguments.scenarios)[..], [word] if crate::compose::is_file(word));
    let lines = Lines::new(program, arguments, &started, is_compose);
    let ended = if arguments.sweep {
        if !program.common.quiet {
            eprintln!("the sweep's base seed is {}; another `--base` gives other runs", batch.base);
        }
        lines.progress.begin_open();
        sweep::sweep(&batch, &program.stack, &lines, &stop)
    } else {
        fuzz::fuzz(&batch, &program.stack, &lines, &stop).map(|summary| (summary, Vec::new()))
    };
    lines.progress.finish();
    let (summary, sweeps) = ended?;
    let left = if arguments.sweep {
        sweeps.iter().map(Swept::untried).sum()
    } else {
        batch.runs().saturating_sub(summary.runs)
    };
    let how = Finish {
        stores: &[program.store()],
        name: Some(&name),
        flags: &arguments.campaign,
        started: &started,
        left,
        is_capped: arguments.set.iter().any(|(name, _)| name == scenarios::scope::SWEEP_RUNS),
        all_marks: arguments.require_coverage,
        sweeps: &sweeps,
    };
    let finished = finish(program, &summary, &how)?;
    let is_new = |one: &&fuzz::Failure| !started.baseline.has(&failures::acceptance(one));
    causes::trace(program, &Vec::from_iter(summary.failures.iter().filter(is_new).cloned()), shrink_for)?;
    suites.iter().try_for_each(|suites| suites.explain(&summary))?;
    if let Some(url) = &arguments.publish {
        let files = remote::publish(&program.common.store, url)?;
        eprintln!("{} of this results folder are in {url} now", counted(files, "file"));
    }
    Ok((exit(program, &summary, &how, &finished), summary))
}

/// Says what the systems of the batch are taken for, and which versions of known products they run. Drawn limits are in each run's own summary.
fn show_software(program: &Program, batch: &Batch, is_sweep: bool) -> Result<()> {
    let stack = program.stack.as_ref();
    for Target { scenario, variant } in &batch.targets {
        let Ok(mut plan) = planner::plan(scenario, stack, variant.as_deref(), 0, &batch.overrides) else {
            continue;
        };
        if !is_sweep {
            set::warn_without_sweep(&plan);
        }
        let is_given = |name: &String| {
            scenario.settings.contains_key(name) || batch.overrides.iter().any(|(key, _)| key == name)
        };
        plan.settings.retain(|name, _| !name.ends_with(".limits") || is_given(name));
        software::check_release(program, &plan)?;
        let all = programs::software(&plan, stack);
        let lines =
            [crate::run::system::of(&plan), software::of(&all)].map(|it| conclusion::summary(&it)).concat();
        if lines.is_empty() || program.json() && all.is_empty() {
            continue;
        }
        if program.json() {
            let (software, system) =
                (software::json(&all), crate::run::system::json(&sim::description::System::of(&plan)));
            println!(
                "{}",
                json!({"v": 1, "type": "software", "scenario": scenario.name, "software": software, "system": system})
            );
        } else {
            println!("{}", harmless(&format!("{} runs:\n{}", scenario.name, lines.join("\n"))));
        }
    }
    Ok(())
}

fn select(program: &Program, arguments: &FuzzArgs, suites: Option<&suite::Suites<'_>>) -> Result<Selection> {
    let faults = if arguments.sweep { Faults::OfOneStyle } else { Faults::All };
    let (flags, overrides) = (&arguments.compose, &arguments.overrides());
    let import = |word: &str| {
        #[cfg(not(hogwash_lean))]
        if let Some(old) = arguments.from.as_deref().filter(|old| std::path::Path::new(old).exists()) {
            return crate::compose::rolled_out(program, [old, word], flags, overrides);
        }
        crate::compose::scenario(program, word, flags, faults, overrides)
    };
    if let Some(suites) = suites {
        let selection = selection::select(program.stack.as_ref(), &suites.files(), &[], import)?;
        return Ok(Selection { regressions: Vec::new(), unreadable: Vec::new(), ..selection });
    }
    let wanted =
        Vec::from_iter(arguments.scenarios.iter().map(|word| selection::or_stored(word, &program.store())));
    let wanted = crate::compose::with_declared(&wanted);
    let selection = selection::select(program.stack.as_ref(), &wanted, &arguments.exclude, import)?;
    if !wanted.is_empty() && selection.scenarios.is_empty() && !program.common.quiet {
        eprintln!(
            "note: a plan runs once, as it is; with `--around`, it is varied, and `--seeds` and `--set` apply"
        );
    }
    if wanted.is_empty() && !selection.scenarios.is_empty() && !program.common.quiet {
        eprintln!("these are hogwash's own scenarios: name your files or their folder to test your system");
    }
    #[cfg(not(hogwash_lean))]
    let selection = super::survive::begin_with(program, arguments, selection)?;
    let mut selection = selection;
    for scenario in &mut selection.scenarios {
        crate::compose::add_map(program, scenario, overrides)?;
    }
    Ok(selection)
}

fn started(arguments: &FuzzArgs, selection: &Selection) -> Result<Started> {
    Ok(Started {
        files: selection.files.clone(),
        // The commands that repeat single runs refuse that setting.
        set: suite::dated(arguments)
            .into_iter()
            .filter(|(name, _)| ![set::OF_SWEEPS, scenarios::scope::SWEEP_RUNS].contains(&name.as_str()))
            .collect(),
        seed_of_commit: arguments.seed_of_commit()?,
        commit: reproduce::commit().map(str::to_owned),
        open: selection.scenarios.iter().flat_map(|one| &one.faults).any(|fault| fault.harm.kind().is_none()),
        unreadable: selection.unreadable.clone(),
        arguments: std::env::args().skip(1).collect(),
        program: suite::portable(&arguments.program),
        system: arguments.compose.line(),
        baseline: arguments.campaign.known.clone(),
    })
}

fn batch(
    program: &Program,
    arguments: &FuzzArgs,
    selection: Selection,
    seed_of_commit: Option<u64>,
) -> Result<Batch> {
    let stack = program.stack.as_ref();
    let Selection { scenarios, mut regressions, .. } = selection;
    let variant = &arguments.variant;
    // Regressions of a service say nothing about programs, and vice versa.
    let stack_of = |scenario| {
        planner::plan(scenario, stack, variant.as_deref(), 0, &arguments.set).map(|plan| plan.stack)
    };
    let stacks = scenarios.iter().map(stack_of).collect::<Result<BTreeSet<String>, _>>()?;
    regressions.retain(|(_, plan)| !arguments.sweep && (stacks.is_empty() || stacks.contains(&plan.stack)));
    let target = |scenario| Target { scenario, variant: variant.clone() };
    Ok(Batch {
        targets: scenarios.into_iter().map(target).collect(),
        regressions,
        base: seed_of_commit.unwrap_or(arguments.base),
        seeds: arguments.seeds,
        shard: arguments.campaign.shard.unwrap_or_default(),
        overrides: arguments.overrides(),
        jobs: program.jobs(arguments.campaign.jobs),
        time_limit: arguments.campaign.time_limit.map(Duration::from_nanos),
        budget: program.budget(),
        twice: arguments.check_determinism,
        store: Some(program.store()),
    })
}

/// Maximum number of failing runs with a page.
const PAGES_MOST: usize = 10;

/// The results of a batch, and how to report them.
pub(super) struct Finish<'a> {
    pub(super) stores: &'a [Store],
    /// The batch's name, if the stores may have others.
    pub(super) name: Option<&'a str>,
    pub(super) flags: &'a CampaignArgs,
    pub(super) started: &'a Started,
    /// Number of runs left out.
    pub(super) left: u64,
    /// Whether it is a sweep that was to make only some of its runs.
    pub(super) is_capped: bool,
    /// Whether every coverage mark must be reached.
    pub(super) all_marks: bool,
    /// What it covered, if the batch is a sweep.
    pub(super) sweeps: &'a [Swept],
}

/// What a report found out.
pub(super) struct Finished {
    /// Whether the batch left something untested, which `--strict` doesn't allow.
    pub(super) is_weak: bool,
    /// Whether a file couldn't be written.
    pub(super) unwritten: bool,
}

/// Prints the results. Failures come last, because that is where readers of a log start. Pages take long, so they follow all else.
pub(super) fn finish(program: &Program, summary: &Summary, how: &Finish<'_>) -> Result<Finished> {
    let failures = summary.failures.iter().enumerate();
    let failures =
        Vec::from_iter(failures.map(|(index, one)| failure(program, one, how.started, index < PAGES_MOST)));
    let mut report =
        batch::Batch::new(summary, failures, how.flags.junit.is_some(), how.started, program.call());
    let mut add = |run: &Run, result: &RunResult, is_missed: bool| report.add(run, result, is_missed);
    // The summary of a sweep has all its runs.
    let results = if how.sweeps.is_empty() {
        fuzz::outcomes(how.stores, how.name, &mut add)
    } else {
        Ok(Results::default())
    };
    for (run, result) in &summary.unwritten {
        add(run, result, run.strike.as_ref().is_some_and(|strike| strike.missed));
    }
    // Without its journal, a batch still has what it kept in memory.
    let mut results = match results {
        Err(_) if summary.lost > 0 => Results::default(),
        results => results?,
    };
    results.untried.retain(|run| !summary.unwritten.iter().any(|(ran, _)| ran == run));
    report.add_untried(&results.untried);
    let owed = if how.is_capped { 0 } else { how.left };
    let errors = outputs::write(program, how.flags, report.report(owed, how.sweeps));
    // That takes another run, so the files come first. The sources are at hand only where the batch has run.
    if how.name.is_some() && !summary.interrupted {
        crate::compose::add_lines_of_flows(program, &summary.failures, &mut report.failures);
    }
    if program.json() {
        println!("{}", finished(program, summary, how, &report, &results));
    } else {
        show(program, summary, how, &report, &results);
    }
    errors.iter().for_each(|error| eprintln!("error: {error:#}"));
    write_sweep_page(program, &report, how);
    failures::write_pages(program, &report.failures, !summary.timed_out);
    let is_idle =
        [&results.idle, &results.without_effect, &summary.untested].iter().any(|list| !list.is_empty());
    let has_gaps = |swept: &Swept| {
        // A dense run waits for moments that it has drawn blindly, and that the system may not have.
        let is_gap = |(family, count): (&Family, &Count)| {
            count.errors > 0 || count.missed > 0 && *family != Family::Dense
        };
        swept.counted_until_ns.is_some() || swept.strikes.iter().any(is_gap)
    };
    let is_idle = is_idle || how.sweeps.iter().any(has_gaps);
    let unwritten = !errors.is_empty();
    Ok(Finished { is_weak: is_idle || how.left > 0 || summary.timed_out || summary.undecided > 0, unwritten })
}

/// Where the page of a sweep is, if the batch is one and has runs.
fn sweep_page(program: &Program, summary: &Summary, how: &Finish<'_>) -> Option<PathBuf> {
    (!how.sweeps.is_empty() && summary.runs > 0).then(|| program.common.store.join("sweep.html"))
}

fn write_sweep_page(program: &Program, report: &batch::Batch<'_>, how: &Finish<'_>) {
    let Some(path) = sweep_page(program, report.summary, how) else { return };
    let (store, replay) =
        (&program.common.store, |run: &Run| how.started.command(&program.call(), run, None));
    let html = sweep_page::html(report, how.sweeps, store, &replay);
    if let Err(error) = std::fs::create_dir_all(store).and_then(|()| std::fs::write(&path, html)) {
        eprintln!("warning: `{}` cannot be written: {error}", path.display());
    }
}

/// The last JSON line of a batch.
fn finished(
    program: &Program,
    summary: &Summary,
    how: &Finish<'_>,
    report: &batch::Batch<'_>,
    results: &Results,
) -> Value {
    let again = |run: &Run, plan: Option<&str>| how.started.command(&program.call(), run, plan);
    let reproduce = |one: &Distinct| (!one.expected).then(|| again(&one.first, one.plan.as_deref()));
    let distinct = summary.distinct.iter().map(|one| {
        json!({"invariant": one.broken.invariant, "fingerprint": one.broken.fingerprint, "message": one.broken.message,
            "expected": one.expected, "runs": one.runs, "seed": one.first.seed,
            "seed-text": one.first.seed.to_string(), "scenario": one.first.scenario, "variant": one.first.variant,
            "plan": one.plan, "reproduce": reproduce(one)})
    });
    let distinct: Vec<Value> = distinct.collect();
    let failures = summary.failures.iter().zip(&report.failures).map(|(one, shown)| {
        let mut failure = json!({"scenario": one.first.scenario, "variant": one.first.variant, "seed": one.first.seed,
            "seed-text": one.first.seed.to_string(), "runs": one.runs, "laws": shown.laws, "message": shown.message,
            "reproduce": shown.reproduce, "plan": one.plan, "page": shown.page, "accept-with": report.accepting(shown),
            "outage": shown.outage.map(crate::forms::json::outage)});
        if how.started.baseline.is_used() {
            failure["is-new"] = json!(!shown.is_known);
        }
        failure
    });
    let failures: Vec<Value> = failures.collect();
    let mut line = json!({"v": 1, "type": "fuzz-finished", "runs": summary.runs, "held": summary.held,
        "violated": summary.violated, "expected": summary.expected, "cut-off": summary.cut_off, "errors": summary.errors,
        "bugs": summary.bugs, "not-deterministic": summary.not_deterministic, "distinct": distinct,
        "failures": failures, "unreadable": how.started.unreadable, "missing": summary.missing, "marks": summary.marks,
        "assertions": summary.assertions,
        "never-reached": never_reached(program, summary), "faults": exercised::hits(summary),
        "never-tried": crate::batch::untried::json(&crate::batch::untried::tables(program.stack.as_ref(), summary)),
        "never-fired": exercised::never_fired(program, summary), "never-happened": results.idle,
        "without-effect": results.without_effect, "untested": summary.untested,
        "nothing-served": summary.nothing_served, "undecided": summary.undecided,
        "without-fault": summary.without_fault, "books": summary.books, "sweeps": how.sweeps,
        "exercised": summary.exercised, "page": sweep_page(program, summary, how),
        "tried": summary.tried, "partitions": summary.partitions, "minorities-asked": summary.minorities_asked,
        "longest-outage": report.longest.as_ref().map(|(outage, _)| crate::forms::json::outage(*outage)), "sim-ns": summary.sim_ns,
        "wall-ns": summary.wall_ns, "guided": summary.guided,
        "timed-out": summary.timed_out, "not-tried": how.left, "lost": summary.lost, "interrupted": summary.interrupted});
    if !summary.lost_shards.is_empty() {
        line["lost-shards"] = summary.lost_shards.iter().map(ToString::to_string).collect();
    }
    line
}

fn show(
    program: &Program,
    summary: &Summary,
    how: &Finish<'_>,
    report: &batch::Batch<'_>,
    results: &Results,
) {
    show_marks(program, summary, how.all_marks);
    // Only the batch knows what open faults were.
    if program.common.verbose > 0 || how.started.open {
        exercised::show(summary);
        let tables = crate::batch::untried::tables(program.stack.as_ref(), summary);
        tables.iter().flat_map(crate::batch::untried::Table::lines).for_each(|line| println!("{line}"));
    }
    let gaps = [
        ("never happened", &results.idle),
        ("never had an effect", &results.without_effect),
        ("never tested", &summary.untested),
    ];
    for (what, gaps) in gaps {
        for of_scenario in gaps.chunk_by(|one, next| one.0 == next.0) {
            let names: Vec<&str> = of_scenario.iter().map(|(_, name)| name.as_str()).collect();
            println!("{}: {what}: {}", of_scenario[0].0, listed(&names));
        }
    }
    for one in how.sweeps {
        // The first run of each failure follows below.
        let replay = |find: &Find| {
            let run = Run { strike: Some(find.strike.clone()), ..one.run.clone() };
            let is_shown = summary.failures.iter().any(|failure| failure.first == run);
            (!is_shown).then(|| how.started.command(&program.call(), &run, None))
        };
        swept::lines(one, replay).iter().for_each(|line| println!("{line}"));
    }
    for (target, one) in &summary.exercised {
        let replay = |run: &Run| how.started.command(&program.call(), run, None);
        swept::exercised(target, one, replay).iter().for_each(|line| println!("{line}"));
    }
    if let Some(page) = sweep_page(program, summary, how) {
        println!("the sweep's page: {}", page.display());
    }
    if summary.partitions > 0 {
        println!(
            "built-in clients stayed with the minority in {} of {}",
            summary.minorities_asked,
            counted(summary.partitions, "partition")
        );
    }
    show_expected(program, summary, how.started);
    report.lines().iter().for_each(|line| println!("{line}"));
    summary.books.complaint().iter().for_each(|line| println!("{}", harmless(line)));
    println!("{}", report.outcome());
    let left = counted(how.left, "run");
    if summary.failed_fast && how.left > 0 {
        println!("stopped at the first failure: {left} not tried");
    } else if summary.interrupted || summary.timed_out {
        let why = if summary.interrupted { "interrupted" } else { "time limit reached" };
        if how.left > 0 {
            println!("{why}: {left} not tried; the same command continues");
        } else if !how.sweeps.is_empty() {
            println!("{why}; the same command continues");
        }
    }
    if summary.lost > 0 {
        let lost = counted(summary.lost, "result");
        println!("{lost} not stored, for the reasons above; the same command tries these runs again");
    }
}

/// The laws that broke without a failure. A known failure covers its whole law, so each way in which that broke is shown, since
/// one may be new; for variants, which exist to break laws, only with `-v` or if the batch has no other.
fn show_expected(program: &Program, summary: &Summary, started: &Started) {
    let mut expected: BTreeMap<String, Vec<&Distinct>> = BTreeMap::new();
    for one in summary.distinct.iter().filter(|one| one.expected) {
        expected.entry(batch::target(&one.first)).or_default().push(one);
    }
    let is_alone = expected.len() == 1;
    let all = is_alone || program.common.verbose > 0;
    for (target, distinct) in expected {
        let laws: BTreeSet<&str> = distinct.iter().map(|one| one.broken.invariant.as_str()).collect();
        let laws: Vec<&str> = laws.into_iter().collect();
        println!(
            "counts as passed: {target} breaks these checks, and its scenario allows that: {}",
            listed(&laws)
        );
        for one in distinct.iter().filter(|one| all || one.first.variant.is_none()) {
            let (runs, message) = (counted(one.runs, "run"), harmless(&brief(&one.broken.message)));
            println!("     {runs}, such as seed {}: {message}", one.first.seed);
            println!("         that breaks {}", law_in_words(&one.broken.invariant));
        }
        let Distinct { first, plan, .. } = distinct[0];
        if is_alone && first.variant.is_some() {
            let described = described(&first.scenario, first.variant.as_deref(), program.stack.as_ref());
            for (label, text) in ["scenario", "variant"].into_iter().zip(&described) {
                println!("     {label}: {}", text.replace('\n', " "));
            }
            let example = if described.is_empty() {
                ""
            } else {
                "this is a built-in example, so you have nothing to fix; "
            };
            println!("     next: {example}to see what the variant changes, run it without `--variant`");
            println!("     See one: {}", started.command(&program.call(), first, plan.as_deref()));
        }
    }
}

/// The service's marks that no run reached, in the service's order.
fn never_reached(program: &Program, summary: &Summary) -> Vec<&'static str> {
    // A batch of programs has assertions in their place.
    let marks = program
        .stack
        .marks()
        .iter()
        .copied()
        .filter(|_| summary.assertions.is_empty() || !summary.marks.is_empty());
    marks.filter(|mark| !summary.marks.contains_key(*mark)).collect()
}

fn show_marks(program: &Program, summary: &Summary, required: bool) {
    crate::batch::assertions::show(&summary.assertions, required || program.common.verbose > 0);
    let listed = program.stack.marks().len();
    // Unedited programs have none.
    if summary.marks.is_empty() && (listed == 0 || !required || !summary.assertions.is_empty()) {
        return;
    }
    let never = never_reached(program, summary);
    println!(
        "coverage of the service's code: {} of {} reached",
        listed - never.len(),
        counted(listed, "mark")
    );
    if required || program.common.verbose > 0 {
        never.iter().for_each(|mark| println!("  never: {mark}"));
    }
    for mark in summary.marks.keys().filter(|mark| !program.stack.marks().contains(&mark.as_str())) {
        println!("  reached, and not among the marks that the stack lists: {mark}");
    }
}

/// The exit code. With `all_marks`, an unreached mark counts like a violation.
pub(super) fn exit(program: &Program, summary: &Summary, how: &Finish<'_>, finished: &Finished) -> Exit {
    let unreached = never_reached(program, summary).len()
        + crate::batch::assertions::never_reached(&summary.assertions).len();
    let blind = how.all_marks && unreached > 0;
    let unreadable = !how.started.unreadable.is_empty();
    let is_doubted = summary.undecided > 0 && summary.marks.contains_key(scenarios::statics::MARK);
    let capped: u64 = how.sweeps.iter().map(Swept::capped).sum();
    let is_known = |one: &Distinct| how.started.baseline.has(&batch::acceptance(&one.first, [&one.broken]));
    let mut unexpected = summary.distinct.iter().filter(|one| !one.expected).peekable();
    let is_known = unexpected.peek().is_some() && unexpected.all(is_known);
    // A known failure without any added fault still keeps a sweep from trying anything.
    let is_unswept = how.sweeps.iter().any(|swept| swept.state == sweep::State::FailsAlone);
    if summary.interrupted {
        Exit::Interrupted
    } else if summary.not_deterministic > 0 {
        Exit::NotDeterministic
    } else if summary.bugs > 0 {
        Exit::Bug
    } else if summary.violated > 0 && !is_known
        || summary.cut_off > summary.errors
        || !summary.missing.is_empty()
        || blind
        || unreadable
    {
        Exit::Violation
    } else if summary.lost > 0 || finished.unwritten {
        Exit::Usage
    } else if summary.without_fault == summary.runs
        || is_doubted
        || is_unswept
        || !summary.lost_shards.is_empty()
        || summary.nothing_served > 0
        || summary.errors > capped
    {
        Exit::NothingRan
    } else if how.flags.strict && finished.is_weak {
        Exit::Undecided.with(&summary.books)
    } else if summary.runs <= summary.without_fault + summary.undecided + summary.errors {
        // No run has passed.
        Exit::NothingRan
    } else {
        Exit::Success.with(&summary.books)
    }
}
