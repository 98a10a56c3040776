//! The result of a review in a terminal: its first screen, and what a reader must know beside that.

use super::claims::SEEDS_MAX;
use super::opening::{self, Opening};
use super::picture::{Bar, Sort};
use super::{grounds, interrupted, limit, sentence, software, table, verdict};
use crate::answer::{Answer, ClaimAnswer, Open};
use crate::file::USUAL_LOSS_CLAIM;
use sim::text::{counted, harmless, quoted};

/// The most items of a list, and the most entrances beside the first.
const ITEMS_MOST: usize = 2;
const OTHERS_MOST: usize = 4;
/// The most workloads off the way.
const UNCOUNTED_MOST: usize = 4;

/// The columns of the longest bar.
const BAR_COLUMNS: f64 = 40.0;
/// The end of a bar, by its eighths of a column.
const EIGHTHS: [&str; 8] = ["", "▏", "▎", "▍", "▌", "▋", "▊", "▉"];

/// One verdict, one picture, the three shared causes, and what to do first. `call` starts hogwash.
pub fn first_screen(answers: &[Answer], call: &str) -> Vec<String> {
    let Some(opening) = Opening::of(answers, call) else { return Vec::new() };
    let mut lines = Vec::from_iter(answers.iter().find_map(interrupted));
    lines.extend([harmless(&format!("{}: {}", opening.verdict, opening.sentence)), String::new()]);
    let longest = opening.picture.longest();
    lines.extend(table(&Vec::from_iter(opening.picture.bars.iter().map(|one| bar(one, longest)))));
    lines.extend(opening.picture.notes.iter().map(|note| format!("  {}", harmless(note))));
    let each = opening.rows.iter().flat_map(|row| {
        let found = Vec::from_iter(row.found.iter().filter(|text| !text.is_empty()).cloned()).join("; ");
        let run = Vec::from_iter([row.seed.clone()].into_iter().chain(row.replay.clone())).join(": ");
        rows(row.cause, [row.event.clone(), found, row.remedy.clone(), run])
    });
    lines.extend([String::new()].into_iter().chain(table(&Vec::from_iter(each))).chain([String::new()]));
    lines.extend(opening.idle.iter().map(|text| harmless(&format!("does nothing: {text}"))));
    lines.push(harmless(&format!("do first: {}", opening.first)));
    lines
}

fn bar(one: &Bar, longest: f64) -> Vec<String> {
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a few columns")]
    let eighths = (8.0 * BAR_COLUMNS * one.value / longest).round() as usize;
    let indent = if one.sort == Sort::Part { "  " } else { "" };
    let drawn = "█".repeat(eighths / 8) + EIGHTHS[eighths % 8];
    vec![format!("{indent}{}", harmless(&one.name)), format!("│{drawn} {}", one.label())]
}

/// The first screen, and below it the open questions, and the other entrances in short.
pub fn screen(answers: &[Answer], call: &str) -> Vec<String> {
    let Some(first) = opening::leading(answers) else { return Vec::new() };
    let others = Vec::from_iter(answers.iter().filter(|one| !std::ptr::eq(*one, first)));
    let mut lines = first_screen(answers, call);
    lines.push(String::new());
    lines.extend(warnings(first));
    let all = [
        rows(grounds::UNCOUNTED, self::first(grounds::uncounted(first), UNCOUNTED_MOST)),
        rows("from the survey", some(first.software.grounds.surveyed.clone())),
        rows("taken never to fail", [grounds::some_names(&first.software.grounds.unrated, 4)]),
        rows("given, but not simulated", some(software::unsimulated(first))),
    ];
    lines.extend(table(&all.concat()));
    lines.extend(others.iter().take(OTHERS_MOST).flat_map(|answer| in_short(answer)));
    lines.extend(
        (others.len() > OTHERS_MOST)
            .then(|| format!("and {}", counted(others.len() - OTHERS_MOST, "further entrance"))),
    );
    let failed = answers.iter().flat_map(|answer| &answer.failed);
    lines.extend(some(failed.map(|why| format!("warning: a run has no outcome: {why}")).collect()));
    lines.push(
        "-v and the page have each claim with its interval, all events, and what isn't counted".to_owned(),
    );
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

/// What settles the first open point of `answer`.
fn next(answer: &Answer, call: &str) -> Option<String> {
    let settles = |claim: &ClaimAnswer| match claim.open.as_ref()? {
        Open::Runs { seeds, .. } => {
            (*seeds <= SEEDS_MAX).then(|| format!("run it again with `--seeds {seeds}`"))
        }
        Open::Frequency { event, .. } | Open::Duration { event, .. } => {
            Some(if answer.has_file() && answer.software.grounds.guessed.contains(event) {
                format!("replace the guess `{event}` by an event with its `cause` in the review file")
            } else if answer.has_file() {
                format!("narrow the range of `{event}` in the review file")
            } else {
                format!(
                    "narrow the range of `{event}`, by an `[[event]]` or a longer log in the file of `--inputs`"
                )
            })
        }
        Open::Recovery { event } => {
            let own = answer.events.iter().filter(|one| event.starts_with(&one.name));
            let plan = own.max_by_key(|one| one.name.len())?.replay.as_ref()?;
            Some(format!("see its worst run: {call} replay {}", quoted(plan)))
        }
        Open::Unfinished { .. } => None,
    };
    // Real servers can't be run often enough to prove a default claim about losses.
    to_answer(answer)
        .or_else(|| answer.claims.iter().filter(|claim| claim.name != USUAL_LOSS_CLAIM).find_map(settles))
}

fn earned(claim: &ClaimAnswer, answer: &Answer) -> String {
    let reservation = software::reservation(claim, answer).unwrap_or_default();
    format!("{}{}{reservation}: {}", verdict(claim.correlated.verdict), limit(answer), claim.name)
}

/// The title, and each claim in a sentence.
pub(super) fn verdicts(answer: &Answer) -> Vec<String> {
    let mut lines = vec![format!("{}: {}", answer.review, answer.why)];
    lines.extend(
        answer.claims.iter().map(|claim| format!("{}: {}", earned(claim, answer), sentence(claim, answer))),
    );
    [lines, warnings(answer)].concat()
}

/// Lost data, and the questions that matter most.
fn warnings(answer: &Answer) -> Vec<String> {
    let questions = some(grounds::questions(answer).map(|text| format!("QUESTION: {text}")).collect());
    software::loss(answer).map(|text| format!("DATA IS LOST: {text}")).into_iter().chain(questions).collect()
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
