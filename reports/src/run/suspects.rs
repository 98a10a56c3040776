//! What came before a violation that has no [likely](super::likely) cause. It names suspects, and `shrink` tries them.

use super::analysis::{Analysis, Subject, Topic};
use super::{cause, flake, likely, twin};
use scenarios::store::Broken;
use sim::duration_text::readable;
use sim::plan::Plan;
use sim::text::counted;

/// Number of suspects that are named.
const NAMED_MOST: usize = 2;

pub(super) fn analysis(run: &Subject<'_>) -> Analysis {
    let mut found = Analysis::new("possible-cause", Topic::Cause, "Possible cause");
    let has_lead = |all: &[fn(&Subject<'_>) -> Analysis]| all.iter().any(|one| one(run).lead.is_some());
    let Some(broken) = run.broken.first().filter(|_| !run.happened.has_own_faults) else { return found };
    if run.is_explained() || likely::first(run).is_some() || has_lead(&[flake::analysis, twin::analysis]) {
        return found;
    }
    let lag = run.story().filter(|story| story.is_only_lag() && run.plan.is_programs());
    let all = suspects(run, broken);
    if all.is_empty() || lag.is_some() {
        let text = match lag.zip(run.record()).map(|(story, record)| story.ends_on_follower(record)) {
            Some(true) => "a follower answers from its own data, and the events tie no fault to its lag",
            Some(false) if !all.is_empty() => "the events tie no fault to the stale answer",
            _ => "no fault, since none took effect before the violation",
        };
        found.line("cause", text);
        return Analysis { title: "Cause".to_owned(), lead: Some(text.to_owned()), ..found };
    }
    // The top of the page names these already.
    let is_named = has_lead(&[cause::poisoned, cause::pushed, cause::power]);
    if all.len() == 1 && run.is_example() {
        if has_lead(&[cause::poisoned]) {
            return found;
        }
        found.title = "Cause".to_owned();
        found.short_line("cause", &all[0], 3);
    } else {
        found.short_line("cause", format!("possibly {}", any_of(all.clone())), 3);
    }
    if is_named {
        found.is_only_summary = true;
    } else {
        found.lead = Some(any_of(all));
    }
    found
}

/// Poison, a pushed version, the faults at the time of the damage, and what else the plan changes. If that time is unknown, all
/// faults before the violation count.
fn suspects(run: &Subject<'_>, broken: &Broken) -> Vec<String> {
    let (plan, happened) = (run.plan, run.happened);
    let is_poison_late = happened.has_poison(0..=u64::MAX) && !happened.has_poison(0..=broken.at_ns);
    let poison =
        cause::poison(plan, happened).filter(|_| !is_poison_late).map(|what| format!("poison ({what})"));
    let push = happened
        .versions_until(plan, broken.at_ns)
        .into_iter()
        .next()
        .map(|what| format!("the config push ({what})"));
    let mut faults = Vec::from_iter(happened.struck().filter(|fault| fault.from_ns <= broken.at_ns));
    let near = happened.dated(broken, run.summary.outage).map(|damage| damage.faults).unwrap_or_default();
    if faults.iter().any(|fault| near.contains(&fault.index)) {
        faults.retain(|fault| near.contains(&fault.index));
    }
    faults.sort_by_key(|fault| fault.from_ns);
    let faults = faults.iter().map(|fault| likely::named(plan, happened, &[fault.index]));
    poison.into_iter().chain(push).chain(faults).chain(changes(plan, broken.at_ns)).collect()
}

/// What operators do in a cluster of Kubernetes, and the last rise of the load until `at_ns`.
fn changes(plan: &Plan, at_ns: u64) -> impl Iterator<Item = String> {
    let actions = plan.settings.iter().filter(|(name, what)| name.ends_with(".actions") && !what.is_empty());
    let step = plan
        .workload
        .steps
        .iter()
        .rfind(|step| step.at_ns <= at_ns && step.rate_per_s > plan.workload.rate_per_s);
    let load = step
        .map(|step| format!("the load ({} requests/s from {} on)", step.rate_per_s, readable(step.at_ns)));
    actions.map(|(_, what)| format!("what operators do ({what})")).chain(load)
}

fn any_of(mut all: Vec<String>) -> String {
    let others = all.split_off(all.len().min(NAMED_MOST)).len();
    all.extend((others > 0).then(|| counted(others, "other suspect")));
    all.join(", or ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_suspects_are_named() {
        let of = |names: &str| any_of(names.split(' ').map(str::to_owned).collect());
        assert_eq!([of("a"), of("a b"), of("a b c d")], ["a", "a, or b", "a, or b, or 2 other suspects"]);
    }
}
