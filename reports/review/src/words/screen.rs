//! The result of a review on one screen.

use super::claims::{SEEDS_MAX, is_unproven, lacking, result};
use super::summary::{YEAR, time_a_year};
use super::{
    SUMMARY, TIME, cell, effects, grounds, interrupted, limit, say, software, summary, table, verdict,
};
use crate::answer::{Answer, ClaimAnswer, ClaimVerdict, Column, EventAnswer, HEADS, MitigationAnswer, Open};
use crate::compose::share_of_time;
use crate::figures::{percent, two_digits};
use crate::file::{Measure, USUAL_LOSS_CLAIM};
use sim::text::{counted, harmless, quoted};

/// The most items of a list, and the most entrances beside the first.
const ITEMS_MOST: usize = 2;
const OTHERS_MOST: usize = 4;
/// The most workloads off the way.
const UNCOUNTED_MOST: usize = 4;

/// The verdicts of all entrances, with the causes and advice of one: the first that misses a claim, or else the first.
/// `call` starts hogwash.
pub fn screen(answers: &[Answer], call: &str) -> Vec<String> {
    let mut all = Vec::from_iter(answers);
    all.sort_by_key(|answer| {
        answer.claims.iter().all(|claim| claim.correlated.verdict != ClaimVerdict::Missed)
    });
    let Some((first, others)) = all.split_first() else { return Vec::new() };
    let mut lines = Vec::from_iter(answers.iter().find_map(interrupted));
    lines.extend(verdicts(first, headline));
    lines.extend(if first.way.is_empty() { of_file(first) } else { of_entrance(first) });
    lines.extend(others.iter().take(OTHERS_MOST).flat_map(|answer| in_short(answer)));
    lines.extend(
        (others.len() > OTHERS_MOST)
            .then(|| format!("and {}", counted(others.len() - OTHERS_MOST, "further entrance"))),
    );
    let failed = answers.iter().flat_map(|answer| &answer.failed);
    lines.extend(some(failed.map(|why| format!("warning: a run has no outcome: {why}")).collect()));
    lines.push(format!(
        "in brackets: {} intervals; -v and the page have all events, and what isn't counted",
        percent(first.confidence)
    ));
    lines.extend(
        next(first, call)
            .or_else(|| others.iter().find_map(|one| to_answer(one)))
            .map(|text| format!("next: {text}")),
    );
    lines
}

fn to_answer(answer: &Answer) -> Option<String> {
    let own = &answer.software.grounds;
    own.doubt.as_ref()?;
    Some(format!("`cp {} needs.toml`, correct that file, and add `--inputs needs.toml`", quoted(&own.file)))
}

/// What settles the first open point of `answer`, or else improves its figure.
fn next(answer: &Answer, call: &str) -> Option<String> {
    let settles = |claim: &ClaimAnswer| match claim.open.as_ref()? {
        Open::Runs { seeds, .. } => {
            (*seeds <= SEEDS_MAX).then(|| format!("run it again with `--seeds {seeds}`"))
        }
        Open::Frequency { event, .. } | Open::Duration { event, .. } => Some(if answer.has_file() {
            format!("narrow the range of `{event}` in the review file")
        } else {
            format!(
                "narrow the range of `{event}`, by an `[[event]]` or a longer log in the file of `--inputs`"
            )
        }),
        Open::Recovery { event } => {
            let own = answer.events.iter().filter(|one| event.starts_with(&one.name));
            let plan = own.max_by_key(|one| one.name.len())?.replay.as_ref()?;
            Some(format!("see its worst run: {call} replay {}", quoted(plan)))
        }
        Open::Unfinished { .. } => None,
    };
    let has_patches = answer.mitigations.iter().any(|one| one.patch.is_some());
    // Real servers can't be run often enough to prove a default claim about losses.
    to_answer(answer)
        .or_else(|| answer.claims.iter().filter(|claim| claim.name != USUAL_LOSS_CLAIM).find_map(settles))
        .or_else(|| {
            let patches = if has_patches { "; -v and the page have patches" } else { "" };
            answer
                .software
                .advice
                .first()
                .map(|_| format!("for less downtime, take the first advice{patches}"))
        })
}

fn is_mean(claim: &ClaimAnswer) -> bool {
    claim.measure == Measure::Downtime && claim.promise.is_none() && claim.correlated.figure.below().is_some()
}

/// The result of `claim` in the unit of the rows below it. The reason for an open verdict has its own line.
fn headline(claim: &ClaimAnswer, answer: &Answer) -> String {
    let figure = &claim.correlated.figure;
    let text = match () {
        () if !is_mean(claim) => result(claim, answer),
        () => {
            format!("down {} a year; the target allows {}", time_a_year(figure), YEAR.with(claim.target, 2))
        }
    };
    let leaning = figure.value().filter(|_| is_mean(claim) && claim.open.is_some()).map(|value| {
        let word = if value > claim.target { "misses" } else { "meets" };
        format!(". The estimate {word} the target, but is too uncertain")
    });
    text + &leaning.unwrap_or_default() + &lacking(claim, answer).replacen(". ", "\n  ", 1)
}

fn earned(claim: &ClaimAnswer, answer: &Answer) -> String {
    let reservation = software::reservation(claim, answer).unwrap_or_default();
    format!("{}{}{reservation}: {}", verdict(claim.correlated.verdict), limit(answer), claim.name)
}

/// The title, and each claim in a sentence.
pub(super) fn verdicts(answer: &Answer, sentence: fn(&ClaimAnswer, &Answer) -> String) -> Vec<String> {
    let mut lines = vec![format!("{}: {}", answer.review, answer.why)];
    lines.extend(software::loss(answer).map(|text| format!("DATA IS LOST: {text}")));
    lines.extend(
        answer.claims.iter().map(|claim| format!("{}: {}", earned(claim, answer), sentence(claim, answer))),
    );
    lines.extend(some(grounds::questions(answer).map(|text| format!("QUESTION: {text}")).collect()));
    lines
}

/// The first `items`, and how many follow.
fn some(items: Vec<String>) -> Vec<String> {
    first(items, ITEMS_MOST)
}

fn first(mut items: Vec<String>, most: usize) -> Vec<String> {
    if items.len() > most {
        let more = items.drain(most..).count();
        items[most - 1] += &format!(" (and {more} more)");
    }
    items
}

/// A row for each of `texts`, of which the first has the `head`.
pub(super) fn rows(head: &str, texts: impl IntoIterator<Item = String>) -> Vec<Vec<String>> {
    let heads = [head].into_iter().chain(std::iter::repeat(""));
    heads
        .zip(texts)
        .filter(|(_, text)| !text.is_empty())
        .map(|(head, text)| vec![head.to_owned(), harmless(&text)])
        .collect()
}

fn of_entrance(answer: &Answer) -> Vec<String> {
    let of_downtime = answer.claims.iter().find(|claim| claim.measure == Measure::Downtime);
    let Some(claim) = of_downtime.or(answer.claims.first()) else { return Vec::new() };
    let [formula, simulated, loss] = summary(claim, answer);
    let is_mean = is_mean(claim);
    let all = [
        rows("downtime", if is_mean { grounds::guessed(answer) } else { grounds::downtime(answer) }),
        rows("P^N (independent failures)", [formula]),
        rows(SUMMARY[1], (!is_mean).then_some(simulated)),
        rows(software::GUESSED, software::with_guesses(claim, answer)),
        rows(HEADS.production, summary::production(claim, answer)),
        rows(SUMMARY[2], [loss]),
        rows("largest causes", [summary::largest_causes(claim, answer)]),
        rows(grounds::UNCOUNTED, first(grounds::uncounted(answer), UNCOUNTED_MOST)),
        rows("advice", some(grounds::advice(answer))),
        rows("from the survey", some(answer.software.grounds.surveyed.clone())),
        rows("taken never to fail", [grounds::some_names(&answer.software.grounds.unrated, 4)]),
        rows("given, but not simulated", some(software::unsimulated(answer))),
    ];
    table(&all.concat())
}

fn in_short(answer: &Answer) -> Vec<String> {
    let claims = Vec::from_iter(answer.claims.iter().map(|claim| earned(claim, answer)));
    let loss = software::loss(answer).map(|text| format!("DATA IS LOST: {text}"));
    let figures = grounds::questions(answer).next().or_else(|| grounds::downtime(answer));
    let names = Vec::from_iter(answer.software.grounds.uncounted.iter().map(|one| one.name.clone()));
    let uncounted = (!names.is_empty()).then(|| {
        format!("{} {}", grounds::UNCOUNTED, harmless(&grounds::some_names(&names, UNCOUNTED_MOST)))
    });
    let details = loss.into_iter().chain(figures).chain(uncounted).map(|text| format!("  {text}"));
    [format!("{}: {}", answer.why, claims.join("; "))].into_iter().chain(details).collect()
}

/// How often the largest cause happens, and for how long.
fn largest_event(claim: &ClaimAnswer, answer: &Answer) -> Option<String> {
    let largest = answer.contributors.iter().find(|one| one.measure == claim.measure)?;
    let event = answer.events.iter().find(|event| event.name == largest.name)?;
    Some(format!(
        "{}: {} times a year, for {}",
        event.name,
        two_digits(event.per_year),
        TIME.with(event.hours, 2)
    ))
}

/// How often `event` happens at all its places, and who says so.
fn rate(event: &EventAnswer) -> String {
    let (per_year, hours) = (two_digits(event.per_year), TIME.with(event.hours, 2));
    format!("{}: {per_year} a year, for {hours} ({})", event.name, event.source)
}

fn of_file(answer: &Answer) -> Vec<String> {
    let mut lines = Vec::new();
    for claim in answer.claims.iter().take(ITEMS_MOST) {
        let is_downtime = claim.measure == Measure::Downtime;
        let change =
            |one: &MitigationAnswer| if is_downtime { one.down_hours.value } else { one.losses.value };
        let best = answer.mitigations.iter().min_by(|one, other| change(one).total_cmp(&change(other)));
        let best = best.filter(|one| change(one) < 0.0);
        let row = |(name, column): (&str, &Column)| {
            let mark = if std::ptr::eq(column, &claim.correlated) { "  ← the verdict" } else { "" };
            vec![format!("  {name}"), cell(claim, column) + mark]
        };
        let bound = |event: &EventAnswer| format!("{}: {}", event.name, grounds::losses(event));
        let mut all = match is_unproven(claim, answer) {
            true => rows("  lost", answer.events.iter().filter(|event| event.runs > 0).map(bound)),
            false => claim.columns().map(row).to_vec(),
        };
        let guessed = answer.software.with_guesses.as_ref().filter(|_| is_downtime);
        all.extend(rows(
            &format!("  {}", software::GUESSED),
            guessed.map(|all| {
                format!(
                    "{} a year, with bad releases, configs and poison at default rates; not part of the verdict",
                    say(&share_of_time(all.down_hours.clone()), YEAR)
                )
            }),
        ));
        all.extend(rows("  largest causes", [summary::largest_causes(claim, answer)]));
        let effect = |one: &MitigationAnswer| {
            format!("{}: {}", one.names.join(" and "), effects(one)[usize::from(is_downtime)])
        };
        if answer.has_file() {
            all.extend(rows("  your input", largest_event(claim, answer)));
            all.extend(rows("  advice", best.map(effect)));
        } else {
            all.extend(rows("  cures", answer.mitigations.iter().map(effect)));
        }
        lines.push(claim.name.clone());
        lines.extend(table(&all));
    }
    if !answer.has_file() {
        let all = [
            rows("it hangs on", grounds::deciding(answer)),
            rows("rates", answer.events.iter().map(rate)),
            rows("assumed", answer.caveats.clone()),
            rows("given, but not simulated", some(software::unsimulated(answer))),
        ];
        lines.push("what it rests on; `--inputs` takes your own rates and claims".to_owned());
        lines.extend(table(&all.concat()).into_iter().map(|line| format!("  {line}")));
    }
    lines
}
