//! `hogwash fuzz --around`: searches around failures, and says whether a change has fixed them.

use super::Today;
use crate::batch::progress::Steps;
use crate::batch::selection;
use crate::cli::FuzzArgs;
use crate::exit::Exit;
use crate::interrupt;
use crate::program::Program;
use crate::run::conclusion::{lines_of, listed};
use crate::run::reproduce::quoted;
use crate::run::words::{brief, law_in_words};
use anyhow::{Result, ensure};
use review::models::intervals::clopper_pearson;
use scenarios::describe;
use scenarios::fuzz::around::{Around, Conclusion, Example, RUNS_LEAST, Rate, Search};
use scenarios::replay;
use serde_json::{Value, json};
use sim::plan::Plan;
use sim::text::{counted, harmless, length};
use std::sync::atomic::Ordering;
use std::time::Duration;

pub(super) fn around(program: &Program, arguments: &FuzzArgs) -> Result<Exit> {
    let (store, names) = (program.store(), selection::plans(&arguments.scenarios)?);
    let find = |name: &String| replay::find(name, &store, program.stack.as_ref());
    let mut plans = names.iter().map(find).collect::<Result<Vec<_>, _>>()?;
    let builds = Today::of_all(program, plans.iter_mut().map(|recorded| &mut recorded.plan))?;
    // A failure that needs such a variable would look fixed.
    ensure!(
        builds.iter().all(|build| build.lacking.is_empty()),
        "a search needs the variables of its run: set them, or `replay` the run without them, and search around that one"
    );
    let (stop, steps) = (interrupt::flag("current runs will be finished")?, Steps::new(program.common.quiet));
    let search = Search {
        stack: &program.stack,
        store: &store,
        base: arguments.seed_of_commit()?.unwrap_or(arguments.base),
        runs: arguments.seeds,
        fail_fast: arguments.campaign.fail_fast,
        jobs: program.jobs(arguments.campaign.jobs),
        time_limit: arguments
            .campaign
            .time_limit
            .map(|limit_ns| Duration::from_nanos(limit_ns / plans.len() as u64)),
        budget: program.budget(),
        stop: &stop,
        progress: &|rate| {
            steps.step(&format!("{} of {} fail so far", rate.failed, counted(rate.runs, "variation")));
        },
    };
    let mut exits = Vec::new();
    for (name, recorded) in names.iter().zip(&plans).take_while(|_| !stop.load(Ordering::Relaxed)) {
        let around = search.around(recorded, &arguments.set);
        steps.clear();
        let around = around?;
        if program.json() {
            println!("{}", line(name, &around));
        } else {
            lines(&program.call(), name, &around, &recorded.plan)
                .iter()
                .for_each(|line| println!("{}", harmless(line)));
        }
        exits.extend(match around.conclusion() {
            Conclusion::Fails | Conclusion::Hidden | Conclusion::FailsOtherwise => Some(Exit::Violation),
            Conclusion::NoVerdict => Some(Exit::NothingRan),
            Conclusion::Unproven => arguments.campaign.strict.then_some(Exit::Undecided),
            Conclusion::Fixed => (arguments.campaign.strict && around.now.is_cut).then_some(Exit::Undecided),
        });
    }
    Ok(if stop.load(Ordering::Relaxed) {
        Exit::Interrupted
    } else {
        exits.into_iter().min().unwrap_or(Exit::Success)
    })
}

/// The 95 % interval of a rate.
fn interval(rate: &Rate) -> Option<[f64; 2]> {
    clopper_pearson(rate.failed, rate.runs, 0.95)
        .ok()
        .filter(|_| rate.runs > 0)
        .map(|interval| [interval.low, interval.high])
}

fn line(name: &str, around: &Around) -> Value {
    let rate = |rate: &Rate| {
        let mut fields = json!(rate);
        fields["interval"] = json!(interval(rate));
        fields
    };
    json!({"v": 1, "type": "around-finished", "plan": name, "conclusion": around.conclusion(), "now": rate(&around.now),
        "before": around.before.as_ref().map(rate), "changed": around.changed})
}

fn rate(rate: &Rate) -> String {
    let plan = rate.plan_fails.map_or("is not judged", |fails| if fails { "fails" } else { "passes" });
    let Some([low, high]) = interval(rate) else {
        return format!("the original run {plan}; no variation has a verdict");
    };
    let (low, high) = ((100.0 * low).floor(), (100.0 * high).ceil());
    format!(
        "the original run {plan}; {} of {} fail ({low} to {high} %, at 95 % confidence)",
        rate.failed,
        counted(rate.runs, "variation")
    )
}

/// How far a search has looked.
fn reach(rate: &Rate, rate_per_s: f64) -> String {
    let mut text = format!("faults of up to {}", length(rate.longest_fault_ns));
    text.extend(
        (rate.long_runs > 0).then(|| format!(" (in {})", counted(rate.long_runs, "further long run"))),
    );
    text.extend((rate_per_s > 0.0).then(|| format!(", at {rate_per_s} requests/s")));
    text + "; a bug that needs more stays hidden"
}

/// The run that is varied: its faults, and its values of the `changed` settings.
fn original(plan: &Plan, changed: &[String]) -> String {
    let values = changed.iter().filter_map(|name| Some(format!("{name} was {}", plan.settings.get(name)?)));
    let parts = Vec::from_iter(
        plan.faults
            .iter()
            .map(|fault| describe::fault_in(plan, fault))
            .chain(values)
            .map(|part| brief(&part)),
    );
    parts.join("; ")
}

fn lines(call: &str, name: &str, around: &Around, plan: &Plan) -> Vec<String> {
    let (Around { now, before, changed, .. }, conclusion) = (around, around.conclusion());
    let title = match conclusion {
        Conclusion::Fails if before.is_some() => "STILL FAILS",
        Conclusion::Fails => "FAILS",
        Conclusion::Hidden => "HIDDEN, not fixed",
        Conclusion::FailsOtherwise => "FAILS in another way",
        Conclusion::Fixed => "FIXED",
        Conclusion::Unproven => "HELD, but no fix is shown",
        Conclusion::NoVerdict => "ERROR, not judged",
    };
    let mut rows = Vec::new();
    if let Some(before) = before {
        rows.extend([
            ("before", rate(before)),
            ("changed", listed(&Vec::from_iter(changed.iter().map(String::as_str)))),
        ]);
    }
    rows.push(("now", rate(now)));
    rows.extend((conclusion == Conclusion::Hidden).then(|| ("original", original(plan, changed))));
    if matches!(conclusion, Conclusion::Fixed | Conclusion::Unproven) && now.longest_fault_ns > 0 {
        rows.push(("tried", reach(now, plan.workload.rate_per_s)));
    }
    rows.extend(
        now.unjudged
            .iter()
            .map(|(why, runs)| ("left out", format!("{}: {}", counted(*runs, "variation"), brief(why)))),
    );
    rows.extend(now.is_cut.then(|| ("left out", "the other variations, for lack of time".to_owned())));
    let next = match (conclusion, before) {
        (Conclusion::Fails, None) => {
            Some("change the program and repeat this command, or try a setting with `--set`".to_owned())
        }
        (Conclusion::Hidden, _) => Some(
            "the original run passes now, but with longer faults or other timing the same failure returns, as below. So the program still doesn't recover from that fault. Replay it, make the program recover whenever the fault comes and however long it lasts, and repeat this command".to_owned(),
        ),
        (Conclusion::Unproven, _) if now.lacks_verdicts() => Some(
            "the plan or many variations are not judged: replay the plan, and remove any reasons above"
                .to_owned(),
        ),
        (Conclusion::Unproven, None) => Some(
            "the rate before the change is unknown: run this command on the old version first".to_owned(),
        ),
        (Conclusion::Unproven, _) if now.runs < RUNS_LEAST => {
            Some(format!("a fix needs {RUNS_LEAST} variations or more"))
        }
        (Conclusion::Unproven, _) => {
            Some("the failure was too rare to tell: search both versions with more `--seeds`".to_owned())
        }
        _ => None,
    };
    rows.extend(next.map(|next| ("next", next)));
    let mut lines = vec![format!("{title}: {name}")];
    lines.extend(rows.into_iter().flat_map(|(label, text)| lines_of(label, &text)));
    lines.extend(now.example.iter().flat_map(|one| example(call, one)));
    if let Some(other) = &now.other {
        lines.extend(lines_of(
            "besides",
            &format!("other failures in {}, such as:", counted(now.others, "run")),
        ));
        lines.extend(example(call, other));
    }
    lines
}

fn example(call: &str, Example { law, message, faults, plan, .. }: &Example) -> Vec<String> {
    let mut lines = Vec::from_iter(faults.iter().flat_map(|fault| lines_of("fault", fault)));
    lines.extend(lines_of("leads to", &brief(message)));
    lines.extend(lines_of("breaks", &law_in_words(law)));
    lines.push(format!("Reproduce with: {call} replay {}", quoted(plan)));
    lines
}
