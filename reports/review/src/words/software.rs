//! Formats lost data, causes in software, and what helps against them.

use super::{TIME, input, table};
use crate::answer::{Answer, ClaimAnswer, ClaimVerdict, Figure, MitigationAnswer, Saving, SoftwareCause};
use crate::figures::{Unit, two_digits};
use crate::file::{Measure, Unsimulated};
use sim::text::harmless;

/// The heads of [`cause`].
pub(crate) const CAUSE: [&str; 6] =
    ["cause", "rate", "downtime a year", "a year (input)", "until a person ends it (input)", "source"];

/// The warning for a deployed system whose runs lost data.
pub(crate) fn loss(answer: &Answer) -> Option<String> {
    answer.loss.value().filter(|_| !answer.way.is_empty() || answer.software.grounds.is_cluster)?;
    let mut causes = answer.contributors.iter().filter(|one| one.measure == Measure::Loss);
    let (per_year, first) = (causes.clone().map(|one| one.per_year).sum::<f64>(), causes.next()?);
    let fix = answer.mitigations.first().filter(|one| one.losses.value < 0.0);
    let fix = fix.map(|one| format!(". The first fix: {}", briefly(one)));
    let grounds = &answer.software.grounds;
    let restore = grounds.restore.map(|(hours, is_given)| {
        let whose = if is_given { "as you say" } else { "a guess, which `restore` replaces" };
        format!(". An emptied store counts as down for {} ({whose})", TIME.with(hours, 2))
    });
    let unpatched = (!grounds.unpatched_stores.is_empty()).then(|| {
        format!(". Run {} as a StatefulSet with a volume claim", grounds.unpatched_stores.join(", "))
    });
    let rest = String::from_iter([restore, unpatched, fix].into_iter().flatten());
    Some(format!("about {} times a year, most often when {}{rest}", two_digits(per_year), first.name))
}

/// The name of a mitigation. That of a long patch has only its first changes.
pub(super) fn briefly(one: &MitigationAnswer) -> String {
    const SHOWN: usize = 2;
    let name = one.names.join(" and ");
    match Vec::from_iter(name.split("; ")).split_at_checked(SHOWN) {
        Some((first, rest @ [_, _, ..])) if one.patch.is_some() => {
            format!("apply the patch on the page ({}; and {} more changes)", first.join("; "), rest.len())
        }
        _ => name,
    }
}

/// Why a deployed system gets no tick although it meets `claim`, as the end of the verdict.
pub(crate) fn reservation(claim: &ClaimAnswer, answer: &Answer) -> Option<&'static str> {
    let software = &answer.software;
    match () {
        () if answer.has_file() || claim.correlated.verdict != ClaimVerdict::Met => None,
        () if claim.measure != Measure::Loss && loss(answer).is_some() => Some(", but data is lost"),
        () if software.grounds.doubt.is_some() => Some(", but it rests on a guess"),
        () if claim.measure == Measure::Loss => None,
        () if software.unsimulated.iter().any(|one| one.hours.is_some()) => {
            Some(", but without some of your events")
        }
        () if software.grounds.has_unrated_poison => Some(", but the survey found poison"),
        () => (!software.grounds.unrated.is_empty()).then_some(", but some dependencies have no figures"),
    }
}

/// The team's inputs that no figure has.
pub(crate) fn unsimulated(answer: &Answer) -> Vec<String> {
    let line = |Unsimulated { what, why, hours }: &Unsimulated| {
        let cost =
            hours.map(|hours| format!("; as a full outage, it would add {} a year", TIME.with(hours, 2)));
        harmless(&format!("{what}: {why}{}", cost.unwrap_or_default()))
    };
    answer.software.unsimulated.iter().map(line).collect()
}

/// How the causes are counted.
pub(crate) fn method(answer: &Answer) -> &'static str {
    if answer.has_file() {
        "Guesses for the roles of the claims, with probes and a rolling update. An event with that `cause` in the file replaces them"
    } else {
        "What no run has measured is played against the rules of rollouts and probes. A guess counts for the exit code only with `count-guesses = true`"
    }
}

/// The cells of a cause.
pub(crate) fn cause(one: &SoftwareCause, answer: &Answer) -> [String; 6] {
    let flaws = Vec::from_iter(one.by_flaw.iter().map(|(flaw, hours)| format!("{flaw}: {}", amount(*hours))));
    let flaws = if flaws.is_empty() { String::new() } else { format!(" ({})", flaws.join(", ")) };
    [
        format!("{} (`{}`) at {}", one.name, one.kind, one.places.join(", ")),
        if answer.software.grounds.guessed.contains(&one.name) { "guessed" } else { "given" }.to_owned(),
        amount(one.down_hours) + &flaws,
        input(Unit::Plain, one.per_year, one.per_year_interval),
        input(TIME, one.hours, one.hours_interval),
        harmless(&one.source),
    ]
}

/// Hours, without an exponent.
pub(super) fn amount(hours: f64) -> String {
    match hours * 3_600.0 {
        ..-1.0 => format!("costs {}", TIME.with(-hours, 2)),
        ..1.0 => "below 1 s".to_owned(),
        _ => TIME.with(hours, 2),
    }
}

/// What a further replica saves, and then each safeguard.
pub(crate) fn savings(answer: &Answer) -> impl Iterator<Item = &Saving> {
    answer.software.replica.iter().flatten().chain(&answer.software.safeguards)
}

/// The title of [`savings`].
pub(crate) fn savings_title(answer: &Answer) -> String {
    let all = answer.down_hours.value().map(|hours| format!(", of {} from all causes", TIME.with(hours, 2)));
    format!("a further replica and each safeguard would save a year{}", all.unwrap_or_default())
}

/// The amount of `saving`.
pub(crate) fn saved(saving: &Saving) -> String {
    if let Figure::None { reason } = &saving.hours {
        return reason.clone();
    }
    let alone = saving.hours.value().unwrap_or(0.0);
    let with_others = saving.hours_with_others.filter(|hours| *hours > 1.25 * alone.max(1.0 / 3_600.0));
    let with_others = with_others.map(|hours| format!("; {} once the others are in place", amount(hours)));
    amount(alone) + &with_others.unwrap_or_default()
}

/// What the start time of stand-ins may change.
pub(crate) fn slow_start(answer: &Answer) -> Option<String> {
    let ((seconds, more), hours) = (answer.software.slow_start?, answer.down_hours.value().unwrap_or(0.0));
    Some(format!(
        "if programs take {seconds} s to start, all causes cost {} a year in place of {}; the annotation `hogwash/start` gives a workload's own time",
        amount(hours + more),
        amount(hours)
    ))
}

/// The causes and the savings.
pub(super) fn lines(answer: &Answer) -> Vec<String> {
    let mut lines = Vec::new();
    if !answer.software.causes.is_empty() {
        lines.push(format!("causes in software. {}", method(answer)));
    }
    for [name, rate, down, per_year, lasting, source] in
        answer.software.causes.iter().map(|one| cause(one, answer))
    {
        lines.push(format!("  {name}: {per_year} a year, ended after {lasting}; source: {source}"));
        lines.push(format!("    downtime a year, at the {rate} rate: {down}"));
    }
    let rows = Vec::from_iter(savings(answer).map(|one| vec![one.name.clone(), saved(one)]));
    lines.extend((!rows.is_empty()).then(|| format!("what {}", savings_title(answer))));
    lines.into_iter().chain(table(&rows)).chain(slow_start(answer)).collect()
}
