//! Leads from each failure of a sweep to its cause, once the results are written: shrinks it, and compares it with its twins.
//!
//! Failures have one cause if they need the same operations, options and kinds of fault, and share a suspect or a fingerprint.

use super::failures::write_page;
use crate::cli::FuzzArgs;
use crate::commands::shrink::{WORK, needs};
use crate::interrupt;
use crate::program::Program;
use crate::run::twin;
use crate::run::words::brief;
use anyhow::{Result, anyhow};
use scenarios::fuzz::Failure;
use scenarios::shrink::{self, ShrinkOptions, Shrunk};
use scenarios::twin::Comparison;
use scenarios::{describe, replay};
use sim::text::{counted, harmless};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// The variable with the default of `--shrink-for`, and the default without it.
const VARIABLE: &str = "HOGWASH_SHRINK_FOR";
const USUAL_NS: u64 = 90_000_000_000;
/// Two failures with one cause share one of this many first suspects.
const SUSPECTS: usize = 3;

/// What is left of a failure.
struct Cause {
    /// The failure's message.
    message: String,
    needs: String,
    fingerprint: String,
    suspects: Vec<String>,
}

impl Cause {
    fn is_same(&self, other: &Self) -> bool {
        let shares_code = self.suspects.iter().any(|suspect| other.suspects.contains(suspect));
        self.needs == other.needs && (shares_code || self.fingerprint == other.fingerprint)
    }
}

/// The time for each failure: that of the flag, or else of the variable. Only a sweep has any.
pub(super) fn time(arguments: &FuzzArgs) -> Result<Duration> {
    let given_ns = if arguments.sweep { arguments.shrink_for } else { Some(0) };
    let of_variable = || {
        let Ok(text) = std::env::var(VARIABLE) else { return Ok(USUAL_NS) };
        crate::cli::duration(&text).map_err(|why| anyhow!("{VARIABLE}: {why}"))
    };
    Ok(Duration::from_nanos(given_ns.map_or_else(of_variable, Ok)?))
}

/// Spends up to `each` on each of `failures`.
pub(super) fn trace(program: &Program, failures: &[Failure], each: Duration) -> Result<()> {
    if each.is_zero() || failures.is_empty() {
        return Ok(());
    }
    let stop = interrupt::flag("no further failure is shrunk")?;
    // A sweep's last line of JSON is its result.
    let say = |line: String| {
        if program.json() { eprintln!("{}", harmless(&line)) } else { println!("{}", harmless(&line)) }
    };
    let (latest, mut causes, mut repeated) = (program.store().find("latest"), Vec::<Cause>::new(), 0);
    for failure in failures.iter().take(super::PAGES_MOST).take_while(|_| !stop.load(Ordering::Relaxed)) {
        let Some((broken, _)) = failure.broken.first() else { continue };
        let (shrunk, comparison) = match follow(program, failure, each, &stop) {
            Ok(Some(found)) => found,
            Ok(None) => continue,
            Err(error) => {
                eprintln!(
                    "warning: no cause is found for `{}`: {error:#}",
                    harmless(&brief(&broken.message))
                );
                continue;
            }
        };
        let kinds = || {
            format!(
                "needs {}{}",
                if shrunk.complete { "" } else { "at most " },
                describe::kinds(&shrunk.plan.faults)
            )
        };
        let cause = Cause {
            message: brief(&broken.message),
            needs: needs(&shrunk, program.stack.as_ref()).unwrap_or_else(kinds),
            fingerprint: shrunk.broken.fingerprint.clone(),
            suspects: comparison
                .functions
                .iter()
                .take(SUSPECTS)
                .filter(|function| !function.name.is_empty())
                .map(|function| function.name.clone())
                .collect(),
        };
        say(format!("the cause of: {}", cause.message));
        if let Some(same) = causes.iter().find(|known| shrunk.complete && known.is_same(&cause)) {
            say(format!("  is that of: {}", same.message));
            repeated += 1;
            continue;
        }
        say(format!("  it {}", cause.needs));
        twin::lead(&comparison).into_iter().for_each(|lead| say(format!("  the decisive step: {lead}")));
        shrunk.report.stored.iter().for_each(|run| say(format!("  see {}", run.page_path().display())));
        causes.push(cause);
    }
    if repeated > 0 {
        let distinct = counted(failures.len() - repeated, "distinct failure");
        say(format!("by their causes, these {} are {distinct}", failures.len()));
    }
    if let Some(latest) = latest.ok().filter(|_| !causes.is_empty()) {
        latest.make_latest()?;
    }
    Ok(())
}

/// Stores the shrunk run of `failure`, and puts its comparison on both pages. `None` if it has no stored run of programs.
fn follow(
    program: &Program,
    failure: &Failure,
    time: Duration,
    stop: &AtomicBool,
) -> Result<Option<(Shrunk, Comparison)>> {
    let Some((path, (broken, _))) = failure.plan.as_deref().zip(failure.broken.first()) else {
        return Ok(None);
    };
    let recorded = replay::find(path, &program.store(), program.stack.as_ref())?;
    let Some((first, summary)) = recorded.run.filter(|_| recorded.plan.is_programs()) else {
        return Ok(None);
    };
    if !program.common.quiet {
        eprintln!("shrinking {}; Ctrl-C skips that", first.name());
    }
    let options = ShrinkOptions {
        fingerprint: Some(broken.invariant.clone()),
        known: summary.violations,
        jobs: program.jobs(None),
        time_limit: Some(time * 3 / 5),
        work_max: WORK,
        store: Some(program.store().keeping_plans()),
        budget: program.budget(),
        ..ShrinkOptions::default()
    };
    let shrunk = shrink::shrink(&recorded.plan, &program.stack, &options, &|_| (), stop)?;
    let compared =
        scenarios::twin::compare(&shrunk, &program.stack, (program.budget(), Some(time * 2 / 5)), stop);
    let Some((comparison, run)) = compared.zip(shrunk.report.stored.clone()) else { return Ok(None) };
    run.keep_comparison(&comparison)?;
    write_page(program, &run.folder, true)?;
    if run != first {
        let mut of_first = comparison.clone();
        of_first.of_shrunk = Some(run.name());
        first.keep_comparison(&of_first)?;
        write_page(program, &first.folder, false)?;
    }
    Ok(Some((shrunk, comparison)))
}
