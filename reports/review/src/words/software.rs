//! Formats what stands beside the headline: lost data, causes in software, and what helps against them.

use super::{TIME, input, table, verdict};
use crate::answer::{Answer, ClaimAnswer, ClaimVerdict, Figure, Saving, SoftwareCause};
use crate::figures::{Unit, two_digits};
use crate::file::{Measure, Unsimulated};
use sim::text::harmless;

/// The head of [`with_guesses`].
pub(crate) const GUESSED: &str = "with guessed causes in software";
/// The heads of [`cause`].
pub(crate) const CAUSE: [&str; 6] =
    ["cause", "counted", "downtime a year", "a year (input)", "until a person ends it (input)", "source"];

/// The warning for a deployed system whose runs lost data.
pub(crate) fn loss(answer: &Answer) -> Option<String> {
    answer.loss.value().filter(|_| !answer.way.is_empty())?;
    let mut causes = answer.contributors.iter().filter(|one| one.measure == Measure::Loss);
    let (per_year, first) = (causes.clone().map(|one| one.per_year).sum::<f64>(), causes.next()?);
    let fix = answer.mitigations.first().filter(|one| one.losses.value < 0.0);
    let fix = fix.map(|one| format!(". The first fix: {}", one.names.join(" and ")));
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

/// Why a deployed system gets no tick although it meets `claim`, as the end of the verdict.
pub(crate) fn reservation(claim: &ClaimAnswer, answer: &Answer) -> Option<&'static str> {
    let software = &answer.software;
    let guessed = software.with_guesses.as_ref().and_then(|all| all.verdicts.get(&claim.name));
    match () {
        () if answer.has_file() || claim.correlated.verdict != ClaimVerdict::Met => None,
        () if claim.measure != Measure::Loss && loss(answer).is_some() => Some(", but data is lost"),
        () if software.grounds.doubt.is_some() => Some(", but it rests on a guess"),
        () if claim.measure == Measure::Loss => None,
        () if software.unsimulated.iter().any(|one| one.hours.is_some()) => {
            Some(", but without some of your events")
        }
        () if software.grounds.has_unrated_poison => Some(", but the survey found poison"),
        () if guessed.is_some_and(|verdict| *verdict != ClaimVerdict::Met) => {
            Some(", but only without the guessed causes")
        }
        () => (!software.grounds.unrated.is_empty()).then_some(", but some dependencies have no figures"),
    }
}

/// The downtime with the guessed causes, and the verdict of `claim` then.
pub(crate) fn with_guesses(claim: &ClaimAnswer, answer: &Answer) -> Option<String> {
    let all = answer.software.with_guesses.as_ref()?;
    // More causes can't settle a claim in its favour.
    let then = all
        .verdicts
        .get(&claim.name)
        .map(|then| if *then == ClaimVerdict::Met { claim.correlated.verdict } else { *then });
    let then = then.map(|then| format!(": {}", verdict(then))).unwrap_or_default();
    // The mean can keep a promise that too many single months break.
    if let Some(broken) =
        answer.software.claims_with_guesses.get(&claim.name).filter(|_| claim.promise.is_some())
    {
        return Some(super::number(claim, broken) + &then);
    }
    Some(super::summary::a_year(&crate::compose::share_of_time(all.down_hours.clone()))? + &then)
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
    if answer.way.is_empty() {
        "Guesses for the roles of the claims, with probes and a rolling update. They change no verdict, and don't know of the file's own events"
    } else {
        "Played against the rules of rollouts and probes, without programs. A guess joins the headline and the exit code with an `[[event]]` of yours, or with `count-guesses = true`"
    }
}

/// The cells of a cause.
pub(crate) fn cause(one: &SoftwareCause) -> [String; 6] {
    let flaws = Vec::from_iter(one.by_flaw.iter().map(|(flaw, hours)| format!("{flaw}: {}", amount(*hours))));
    let flaws = if flaws.is_empty() { String::new() } else { format!(" ({})", flaws.join(", ")) };
    [
        format!("{} (`{}`) at {}", one.name, one.kind, one.places.join(", ")),
        if one.in_headline { "in the headline" } else { "beside the headline" }.to_owned(),
        amount(one.down_hours) + &flaws,
        input(Unit::Plain, one.per_year, one.per_year_interval),
        input(TIME, one.hours, one.hours_interval),
        harmless(&one.source),
    ]
}

fn amount(hours: f64) -> String {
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
    let all = all_hours(answer).map(|hours| format!(", of {} from all causes", TIME.with(hours, 2)));
    format!("a further replica and each safeguard would save a year{}", all.unwrap_or_default())
}

/// The amount of `saving`. Its first figure is what it saves of the headline, as in the advice.
pub(crate) fn saved(saving: &Saving, answer: &Answer) -> String {
    if let Figure::None { reason } = &saving.hours {
        return reason.clone();
    }
    let alone = saving.hours.value().unwrap_or(0.0);
    let counted = answer.software.headline_savings.get(&saving.name).copied().unwrap_or(alone);
    let guessed = match (alone - counted) * 3_600.0 {
        1.0.. => format!(", and {} of guessed causes", amount(alone - counted)),
        ..-1.0 => format!(", but {} in guessed causes", amount(alone - counted)),
        _ => String::new(),
    };
    let with_others = saving.hours_with_others.filter(|hours| *hours > 1.25 * alone.max(1.0 / 3_600.0));
    let with_others = with_others.map(|hours| format!("; with the others, {} of all causes", amount(hours)));
    amount(counted) + &guessed + &with_others.unwrap_or_default()
}

/// The hours of downtime a year, with the guessed causes.
pub(crate) fn all_hours(answer: &Answer) -> Option<f64> {
    answer.software.with_guesses.as_ref().map_or(&answer.down_hours, |all| &all.down_hours).value()
}

/// What the start time of stand-ins may change.
pub(crate) fn slow_start(answer: &Answer) -> Option<String> {
    let ((seconds, more), hours) = (answer.software.slow_start?, all_hours(answer).unwrap_or(0.0));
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
        lines.push(format!("shared causes in software. {}", method(answer)));
    }
    for [name, counted, down, per_year, lasting, source] in answer.software.causes.iter().map(cause) {
        lines.push(format!("  {name}: {per_year} a year, ended after {lasting}; source: {source}"));
        lines.push(format!("    downtime a year, {counted}: {down}"));
    }
    let rows = Vec::from_iter(savings(answer).map(|one| vec![one.name.clone(), saved(one, answer)]));
    lines.extend((!rows.is_empty()).then(|| format!("what {}", savings_title(answer))));
    lines.into_iter().chain(table(&rows)).chain(slow_start(answer)).collect()
}
