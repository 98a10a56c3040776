//! What a sweep covered, in words.

use super::batch::target;
use crate::run::words::brief;
use scenarios::fuzz::sweep::{Avoided, Count, Family, Find, Notice, State, StyleCount, Swept};
use scenarios::fuzz::{Exercised, Occurred, Run};
use sim::duration_text::readable;
use sim::text::{counted, harmless};

/// A shorter wait needs no estimate.
const WAIT_S: u64 = 30;
/// The number of rare lines that a terminal gets. The page has more.
const RARE_SHOWN: usize = 3;
const REPEATS: &str = "this sweep was finished before with the same programs, so its runs are the same; another `--base` gives new ones";

/// A line about the sweep, and one for each family of strikes. Below it stand its finds, if `replay` has a command for them.
pub(crate) fn lines(swept: &Swept, replay: impl Fn(&Find) -> Option<String>) -> Vec<String> {
    let title = harmless(&format!("{}, seed {}", target(&swept.run), swept.run.seed));
    let nothing = if swept.strikes.is_empty() { "nothing" } else { "nothing more" };
    let what = match swept.state {
        State::NotCounted => "stopped before its calls were counted, so nothing was tried".to_owned(),
        State::FailsAlone => format!("it fails without any added fault, so {nothing} was tried"),
        State::Error => format!("a run without any added fault reached a limit, so {nothing} was tried"),
        _ if swept.roles.is_empty() => "it has only clients, so nothing was tried".to_owned(),
        State::Stopped if swept.moments == 0 && swept.strikes.keys().eq([&Family::Dense]) => {
            "stopped after its first chaos runs, before its calls were counted".to_owned()
        }
        _ => {
            let since = match swept.warm_ns {
                0 => "without a warm start".to_owned(),
                warm_ns => format!("after a warm start at {}", readable(warm_ns)),
            };
            let until = swept
                .counted_until_ns
                .map(|until_ns| format!("; there were too many to count after {}", readable(until_ns)));
            let until = until.unwrap_or_default();
            format!("{} of {} {since}{until}", counted(swept.moments, "moment"), swept.roles.join(", "))
        }
    };
    let width = swept.strikes.keys().map(|family| family.words().len()).max().unwrap_or(0);
    let mut lines = vec![format!("{title}: {what}")];
    if let Some(what) = &swept.changed {
        lines.push(format!("  it began anew, since {} has changed", harmless(what)));
    } else if swept.continued > 0 && swept.state != State::NotCounted {
        lines.push(format!("  it continued after {}", counted(swept.continued, "run")));
    }
    if swept.is_repeated {
        lines.push(format!("  {REPEATS}"));
    }
    if swept.postponed > 0 && swept.state == State::Stopped {
        lines.push(format!(
            "  what earlier versions have survived comes last: {}",
            counted(swept.postponed, "run")
        ));
    }
    if swept.is_undecided {
        lines.push(
            "  `recovers` is not judged even without an added fault: `hogwash run` says why".to_owned(),
        );
    }
    for (family, count) in &swept.strikes {
        lines.push(format!("  {:width$}  {}", family.words(), numbers(count)));
        for find in swept.finds.iter().filter(|find| find.family == *family) {
            let Some(command) = replay(find) else { continue };
            lines.push(format!("    {}: {}", find.law, harmless(&brief(&find.message))));
            lines.extend(find.strike.faults.iter().map(|fault| format!("      {}", harmless(fault))));
            lines.push(format!("      {command}"));
        }
    }
    if !swept.styles.is_empty() {
        let styles =
            Vec::from_iter(swept.styles.iter().map(|(name, count)| format!("{name} {}", of_style(*count))));
        lines.push(format!("  chaos runs by style: {}", harmless(&styles.join(", "))));
    }
    for one @ Avoided { law, message, .. } in &swept.avoided {
        lines.push(format!(
            "  chaos runs have left out {} after {law}: {}",
            need(one),
            harmless(&brief(message))
        ));
    }
    lines
}

/// The line for news of a sweep, other than a failure.
pub(crate) fn notice(notice: &Notice<'_>) -> Option<String> {
    Some(match notice {
        Notice::Avoids(avoided) => {
            let (runs, had) = (counted(avoided.pause, "chaos run"), counted(avoided.runs, "run"));
            format!(
                "the next {runs} leave out {}, which a failure of `{}` seems to need after {had}",
                need(avoided),
                avoided.law
            )
        }
        Notice::Unbranched(why) => {
            format!("note: each run starts the system anew, since it can't be branched: {}", harmless(why))
        }
        Notice::Repeats => format!("note: {REPEATS}"),
        Notice::Fills => {
            "all planned faults are tried; chaos runs with new faults take the rest of the time".to_owned()
        }
        Notice::Left(time) if time.as_secs() >= WAIT_S => {
            let unit_s = if time.as_secs() < 2 * 3600 { 60 } else { 3600 };
            let time = readable(time.as_secs().div_ceil(unit_s).saturating_mul(unit_s * 1_000_000_000));
            format!(
                "the planned faults will take about {time} more; `--time-limit` ends it earlier, and the same command continues"
            )
        }
        _ => return None,
    })
}

/// What the logs of a scenario's runs show. `replay` gives the command of a run.
pub(crate) fn exercised(target: &str, exercised: &Exercised, replay: impl Fn(&Run) -> String) -> Vec<String> {
    let (seen, unseen): (Vec<&Occurred>, _) = exercised.activities.iter().partition(|one| one.times > 0);
    let width = seen.iter().map(|one| activity(one).len()).max().unwrap_or(0);
    let mut lines = Vec::from_iter(seen.iter().map(|one| {
        let inside = one.faults_inside.map(|faults| format!("; {} fell inside", counted(faults, "fault")));
        let (runs, inside) = (counted(one.runs, "run"), inside.unwrap_or_default());
        format!("  {:width$}  {} in {runs}{inside}", activity(one), one.times)
    }));
    if !unseen.is_empty() {
        lines
            .push(format!("  never logged: {}", Vec::from_iter(unseen.into_iter().map(activity)).join(", ")));
    }
    for rare in exercised.rare_lines.iter().take(RARE_SHOWN) {
        let (runs, line) = (counted(rare.runs, "run"), brief(&rare.line));
        lines.push(harmless(&format!("  only in {runs}: {}: {line}", rare.role)));
        lines.push(format!("    {}", replay(&rare.first)));
    }
    if !lines.is_empty() {
        lines.insert(0, harmless(&format!("{target}: what its servers did, going by their logs")));
    }
    lines
}

/// The name of an activity, with its product.
pub(crate) fn activity(occurred: &Occurred) -> String {
    format!("{} ({})", occurred.activity, occurred.product)
}

fn need(avoided: &Avoided) -> String {
    harmless(&avoided.need.to_string())
}

pub(crate) fn of_style(StyleCount { runs, failed, .. }: StyleCount) -> String {
    if failed > 0 { format!("{runs} ({failed} failed)") } else { runs.to_string() }
}

pub(crate) fn numbers(count: &Count) -> String {
    let others = [(count.failed, "failed"), (count.missed, "missed"), (count.errors, "reached a limit")]
        .into_iter()
        .filter(|(number, _)| *number > 0);
    let others: String = others.map(|(number, what)| format!(", {number} {what}")).collect();
    format!("{} of {} tried{others}", count.struck, count.planned)
}
