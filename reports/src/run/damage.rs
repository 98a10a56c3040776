//! When the first damage was done, and in which faults.

use super::analysis::{Analysis, Subject, Topic};
use scenarios::damage::Damage;
use scenarios::expectation::Judgement;
use scenarios::store::Broken;
use serde_json::json;
use sim::duration_text::readable;

/// The first damage, if programs had several faults.
pub(super) fn first(run: &Subject<'_>) -> Option<Damage> {
    let judgements = &run.summary.judgements;
    let is_unexpected = |one: &Broken| judgements.get(&one.invariant) == Some(&Judgement::Unexpected);
    let has_unexpected = judgements.values().any(|judgement| *judgement == Judgement::Unexpected);
    let broken = run.summary.violations.iter().filter(|one| !has_unexpected || is_unexpected(one));
    let damages = broken.filter_map(|one| run.happened.dated(one, run.summary.outage));
    damages.min_by_key(|damage| damage.to_ns).filter(|_| run.plan.is_programs() && run.happened.begun() > 1)
}

pub(super) fn analysis(run: &Subject<'_>) -> Analysis {
    let mut found = Analysis::new("damage", Topic::Harm, "The damage");
    let Some(damage) = first(run) else { return found };
    let names =
        Vec::from_iter(damage.faults.iter().filter_map(|index| Some(&run.plan.faults.get(*index)?.name)));
    found.field("damage", json!({"from-ns": damage.from_ns, "to-ns": damage.to_ns, "faults": names}));
    if run.is_explained() {
        return found;
    }
    let [from, to] = [damage.from_ns, damage.to_ns].map(readable);
    let when = if from == to { format!("shows at {to}") } else { format!("done between {from} and {to}") };
    let faults = any_fault(&Vec::from_iter(names.iter().map(|name| format!("`{name}`"))));
    // The terminal lists these faults next.
    found.line("damage", format!("{when}, in or after {faults}:"));
    found.lead = Some(format!("{when}, in or after {faults}"));
    found
}

/// A dense run has dozens of faults in a few seconds, whose names would say nothing.
fn any_fault(names: &[String]) -> String {
    const NAMES_MOST: usize = 4;
    if names.len() > NAMES_MOST {
        format!("one of {} faults", names.len())
    } else {
        format!("the fault {}", names.join(" or "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_faults_that_may_have_done_damage_are_only_counted() {
        let names = Vec::from_iter((0..29).map(|number| format!("`{number}`")));
        assert_eq!(any_fault(&names[..2]), "the fault `0` or `1`");
        assert_eq!(any_fault(&names), "one of 29 faults");
    }
}
