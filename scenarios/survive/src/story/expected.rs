//! Says what the references have where an outcome is wrong.

use invariants::outcomes::{
    Change, Circumstance, Comparison, Difference, Disturbance, Entry, Fields, Mismatch, Outcome, Part,
    Reference, STATUS, Verdict, label,
};
use std::collections::BTreeSet;

/// The most parts and orders that a story shows, values of a row, and letters of a value.
const TOLD_MAX: usize = 2;
const VALUES_MAX: usize = 3;
const LETTERS_MAX: usize = 40;

/// A row, a column or path in it, and its value.
type Value<'a> = (&'a Change, &'a str, &'a str);

/// The parts in which `verdict` finds a difference, the worst first.
pub(super) fn wrong_parts(verdict: &Verdict) -> Vec<&Part> {
    let (findings, mut seen) = (verdict.differences.iter().filter(|one| one.is_finding()), BTreeSet::new());
    findings.flat_map(|one| &one.part).filter(|part| seen.insert(*part)).collect()
}

/// A sentence for each serial order of all requests. It has the values that the `differences` name, if any.
pub(super) fn sentences(comparison: &Comparison, parts: &[&Part], differences: &[Difference]) -> Vec<String> {
    let count = |reference: &Reference| reference.repeats[0].answers.iter().flatten().count();
    let references = || comparison.trial.references.iter().filter(|reference| !reference.repeats.is_empty());
    let most = references().map(count).max().unwrap_or(0);
    let (mut orders, mut sentences) = (BTreeSet::new(), Vec::new());
    for reference in references().filter(|one| count(one) == most && orders.insert(one.first)).take(TOLD_MAX)
    {
        let when = match &comparison.disturbance {
            Disturbance::Race => match reference.first {
                Some(0) => "if A comes first".to_owned(),
                Some(_) => "if B comes first".to_owned(),
                None => "one after the other".to_owned(),
            },
            Disturbance::Fault { .. } | Disturbance::Aftermath { .. } => "without the fault".to_owned(),
            Disturbance::Repeat { .. } => "if it is sent once".to_owned(),
            Disturbance::Circumstance { what, .. } => without(what).to_owned(),
        };
        let answers =
            Vec::from_iter(reference.repeats[0].answers.iter().flatten().map(|answer| answer.words()));
        let is_checked = parts.first().is_some_and(|part| comparison.context.guards.contains(part.name()));
        let is_refused = matches!(&reference.repeats[0].answers[..], [Some(one), Some(other)] if one.wording != other.wording);
        let answers = match &answers[..] {
            [one, other] if one == other && is_checked => {
                let fate = if is_refused { "is refused" } else { "stops at its check" };
                Some(format!("the second request {fate}, though both get {one}"))
            }
            [one] => Some(format!("the user gets {one}")),
            [one, other] if one == other => Some(format!("both get {one}")),
            [one, other] => Some(format!("A gets {one} and B gets {other}")),
            [one, rest @ ..] if rest.iter().all(|other| other == one) => Some(format!("all get {one}")),
            _ => None,
        };
        let told = parts.iter().take(TOLD_MAX).map(|part| of_part(part, reference, comparison, differences));
        let all = Vec::from_iter(answers.into_iter().chain(told));
        sentences.extend((!all.is_empty()).then(|| (when, all.join("; "))));
    }
    match &sentences[..] {
        [(_, one), (_, other)] if one == other && comparison.disturbance == Disturbance::Race => {
            vec![format!("in either order, {one}")]
        }
        all => all.iter().map(|(when, what)| format!("{when}, {what}")).collect(),
    }
}

/// When the reference of a circumstance holds.
fn without(circumstance: &Circumstance) -> &'static str {
    match circumstance {
        Circumstance::Restart(_) => "without the restart",
        Circumstance::Stop(_) => "without the deployment",
        Circumstance::Requests => "without the earlier requests",
        Circumstance::Reads => "without the earlier read",
        Circumstance::Replica => "at the replica that gets the request",
        Circumstance::Midway => "without the overlap",
        Circumstance::Burst => "one after the other",
        Circumstance::Text => "with ordinary text",
        Circumstance::Lag(_) => "without the lag",
        Circumstance::Start => "if one replica starts first",
        Circumstance::Callback(_) => "if each callback comes once and in order",
    }
}

/// What `reference` has in `part`.
fn of_part(
    part: &Part,
    reference: &Reference,
    comparison: &Comparison,
    differences: &[Difference],
) -> String {
    let own = |outcome| entries(outcome, part);
    let (mut values, noun) =
        (values(part, reference, &comparison.trial.observed), comparison.context.noun(part));
    let is_named = |(_, path, _): &Value<'_>| {
        let changed =
            differences.iter().filter(|one| one.kind == Mismatch::Changed && one.part.as_ref() == Some(part));
        changed.flat_map(|one| &one.values).any(|value| value.path == *path)
    };
    if values.iter().any(is_named) {
        values.retain(is_named);
    }
    let has_one_row = values.iter().all(|(row, ..)| values.first().is_some_and(|(first, ..)| first == row));
    let told = |(row, path, value): Value<'_>| match row {
        Change::Updated(key) if !has_one_row => format!("{} in {noun} {key}", assignment(path, value)),
        _ => assignment(path, value),
    };
    let values = Vec::from_iter(values.into_iter().take(VALUES_MAX).map(told));
    let count =
        |is: fn(&Change) -> bool| own(&reference.repeats[0]).filter(|entry| is(&entry.change)).count();
    let (added, removed) =
        (count(|change| *change == Change::Added), count(|change| matches!(change, Change::Removed(_))));
    let what = match (part, added) {
        (Part::Call(_), 0) => "doesn't happen".to_owned(),
        (Part::Call(_), 1) => "happens once".to_owned(),
        (Part::Call(_), _) => format!("happens {added} times"),
        (Part::Read(_), _) if values.is_empty() => "shows something else".to_owned(),
        (Part::Read(_), _) => {
            return format!("{} shows {}", part.name(), values.join(", "));
        }
        (_, 1..) => format!("gets {}", sim::text::counted(added, &format!("new {noun}"))),
        _ if removed > 0 => format!("loses {}", sim::text::counted(removed, noun)),
        _ if count(|_| true) == 0 => "stays as it was".to_owned(),
        _ => "is updated".to_owned(),
    };
    let with = if values.is_empty() { "" } else { ", with " };
    format!("{} {what}{with}{}", part.name(), values.join(", "))
}

/// The values that all repeats of `reference` have in `part`, and `observed` lacks.
fn values<'a>(part: &'a Part, reference: &'a Reference, observed: &'a Outcome) -> BTreeSet<Value<'a>> {
    let fields = |outcome: &'a Outcome, of: fn(&Entry) -> &Fields| {
        let all = entries(outcome, part)
            .flat_map(|entry| of(entry).iter().map(move |field| (&entry.change, field)));
        BTreeSet::from_iter(
            all.filter_map(|(row, (path, value))| Some((row, path.as_str(), value.as_deref()?))),
        )
    };
    let repeats =
        Vec::from_iter(reference.repeats.iter().map(|repeat| fields(repeat, |entry| &entry.fields)));
    let steady =
        repeats[0].iter().filter(|field| repeats.len() > 1 && repeats.iter().all(|all| all.contains(field)));
    // An update lists only the columns that it has changed.
    let mut kept = fields(observed, |entry| &entry.before);
    kept.retain(|(row, path, _)| !repeats.iter().flatten().any(|other| (other.0, other.1) == (*row, *path)));
    let found = fields(observed, |entry| &entry.fields);
    let lacking = steady.chain(&kept).filter(|field| !found.contains(field) && !["", "…"].contains(&field.2));
    lacking.copied().collect()
}

fn assignment(path: &str, value: &str) -> String {
    let short =
        String::from_iter(value.chars().take(LETTERS_MAX).chain(value.chars().nth(LETTERS_MAX).map(|_| '…')));
    match label(path) {
        _ if path == STATUS => format!("HTTP status {short}"),
        name if value.parse::<f64>().is_ok() => format!("{name} = {short}"),
        name => format!("{name} = {short:?}"),
    }
}

fn entries<'a>(outcome: &'a Outcome, part: &'a Part) -> impl Iterator<Item = &'a Entry> {
    outcome.entries.iter().filter(move |entry| entry.part == *part)
}
