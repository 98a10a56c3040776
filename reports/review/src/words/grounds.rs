//! Formats what a headline rests on, and the advice that follows from it.

use super::{TIME, rough_share, table};
use crate::answer::{Answer, Doubt, Guess, Need, Saving, Uncounted};
use crate::compose::share_of_time;
use crate::file::Measure;
use sim::text::{counted, harmless};

/// Advice that saves a smaller share of the largest cause doesn't answer it.
const ANSWERING_SHARE: f64 = 0.25;

/// The first `most` of `names`, and how many follow. A single further one is named too.
pub fn some_names(names: &[String], most: usize) -> String {
    if names.len() <= most + 1 {
        return names.join(", ");
    }
    format!("{} and {} more", names[..most].join(", "), names.len() - most)
}

/// The replicas of `need`, or that it isn't counted.
pub(crate) fn size(need: &Need) -> String {
    need.replicas.map_or("not counted".to_owned(), |replicas| counted(replicas, "replica"))
}

/// The dependencies of an entrance as a tree, each with its evidence.
pub fn needs(all: &[Need]) -> Vec<String> {
    fn add(rows: &mut Vec<Vec<String>>, all: &[Need], caller: Option<usize>, depth: usize) {
        for (index, need) in all.iter().enumerate().filter(|(_, need)| need.caller == caller) {
            let evidence = format!("{}: {}", need.certainty.word(), need.evidence);
            rows.push(vec!["  ".repeat(depth) + &harmless(&need.name), size(need), harmless(&evidence)]);
            add(rows, all, Some(index), depth + 1);
        }
    }
    let mut rows = Vec::new();
    add(&mut rows, all, None, 0);
    table(&rows)
}

/// The head of [`uncounted`].
pub(crate) const UNCOUNTED: &str = "do requests need these?";

/// Each workload that isn't counted with what it would cost, the costliest first.
pub(crate) fn uncounted(answer: &Answer) -> Vec<String> {
    let line = |Uncounted { name, hours }: &Uncounted| match hours {
        Some(hours) if *hours > 0.0 => format!("{name}: would add up to {} a year", TIME.with(*hours, 2)),
        Some(_) => format!("{name}: adds nothing that was seen"),
        None => format!("{name}: its runs don't tell what it would add"),
    };
    answer.software.grounds.uncounted.iter().map(line).collect()
}

/// The questions whose answers matter, the most important first.
pub(crate) fn questions(answer: &Answer) -> impl Iterator<Item = String> {
    let own = &answer.software.grounds;
    own.doubt.iter().chain(&own.further_doubts).map(|doubt| question(doubt, answer))
}

/// A question with the figure for each answer.
fn question(Doubt { workloads, guess, other_hours }: &Doubt, answer: &Answer) -> String {
    let amount =
        |hours: f64| if hours > 0.0 { TIME.with(hours, 2) + " a year" } else { "none seen".to_owned() };
    let own = amount(answer.down_hours.value().unwrap_or(0.0)) + ", as counted here";
    let other = amount(*other_hours);
    let names = some_names(workloads, 4);
    let requests = &answer.why;
    let question = match guess {
        Guess::Needed | Guess::Unneeded => format!("Do {requests} need {names}?"),
        Guess::NoEntrance => format!("Do users go straight to {names}?"),
        Guess::AnyPod => format!("Do {requests} need all pods of {names}, as with shards?"),
        Guess::NamedPod => {
            format!("Can {requests} use other pods of {names} than the one that a setting names?")
        }
    };
    let [yes, no] = if *guess == Guess::Needed { [own, other] } else { [other, own] };
    format!("{question} If so: {yes}. If not: {no}")
}

/// The downtime a year, and how much of it is a guess.
pub(crate) fn downtime(answer: &Answer) -> Option<String> {
    let mut text = super::summary::a_year(&share_of_time(answer.down_hours.clone()))?;
    text.extend(guessed(answer).map(|share| format!("; {share}")));
    Some(text)
}

/// How much of the downtime is a guess.
fn guessed(answer: &Answer) -> Option<String> {
    let share = answer.software.grounds.guessed_share?;
    let share = if share > 0.0 { rough_share(share) } else { "none".to_owned() };
    Some(format!("{share} of it rests on guessed rates"))
}

/// The assumption whose range moves the downtime most.
pub(crate) fn deciding(answer: &Answer) -> Option<String> {
    let widest = answer.curves.tornado.first().filter(|bar| bar.high > bar.low)?;
    let (how, verb) = if widest.of_duration { ("long", "lasts") } else { ("often", "happens") };
    Some(format!(
        "how {how} `{}` {verb}: within its range, the downtime is {} to {} a year",
        widest.event,
        TIME.with(widest.low, 2),
        TIME.with(widest.high, 2)
    ))
}

/// What saves most of the headline. If nothing answers its largest cause, that comes first.
pub(crate) fn advice(answer: &Answer) -> Vec<String> {
    let hours = |one: &Saving| one.hours.value().unwrap_or(0.0);
    let best = answer.software.advice.first().map_or(0.0, hours);
    let largest = answer.contributors.iter().find(|one| one.measure == Measure::Downtime);
    let unanswered = largest
        .filter(|cause| !answer.way.is_empty() && best < ANSWERING_SHARE * cause.per_year)
        .map(|cause| format!("nothing that was tried helps much against the largest cause: {}", cause.name));
    let each = answer
        .software
        .advice
        .iter()
        .map(|one| format!("saves {} a year: {}", TIME.with(hours(one), 2), one.name));
    unanswered.into_iter().chain(each).collect()
}
