//! What a reader signs: the claims with their verdicts, what they rest on, and where the review is from.

use super::{Cell, earned, list, plain, table, unbroken};
use crate::answer::{Answer, ClaimAnswer, HEADS};
use crate::words::opening::Opening;
use crate::words::{self, SUMMARY, interrupted, software};
use render::markup::Markup;

/// Where a review is from.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct Stamp {
    /// The day on which it was made.
    pub date: String,
    /// The version of hogwash.
    pub version: String,
    /// A hash of the system and of all other inputs.
    pub inputs: String,
    /// The command that makes it again.
    pub command: String,
}

pub(super) fn head(body: &mut Markup, answers: &[Answer], call: &str, stamp: Option<&Stamp>) {
    answers
        .iter()
        .filter_map(interrupted)
        .take(1)
        .for_each(|text| body.leaf("p", &[("class", &"missed")], text));
    for answer in answers.iter().take(1) {
        body.leaf("h1", &[], format!("{}: reliability review", answer.review));
    }
    Opening::of(answers, call).iter().for_each(|opening| super::opening::draw(body, opening));
    body.leaf("h2", &[("id", &"details")], "Details");
    for answer in answers.iter().take(1).filter(|answer| answer.way.is_empty()) {
        body.leaf("p", &[], &answer.why);
        if let Some(text) = words::grounds::deciding(answer) {
            body.element("p", &[], |line| line.prose(&format!("The answer hangs most on {text}.")));
        }
    }
    for (answer, text) in answers.iter().filter_map(|answer| Some((answer, software::loss(answer)?))) {
        body.element("p", &[("class", &"missed")], |line| {
            line.leaf("strong", &[], format!("✗ Data is lost behind {}: ", answer.why));
            line.prose(&format!("{text}."));
        });
    }
    summary(body, answers);
    for answer in answers {
        let details = answer.rows.iter().flat_map(|row| {
            words::rows::details(row).into_iter().map(|text| format!("{}: {text}", row.cause.word()))
        });
        Some(Vec::from_iter(details)).filter(|all| !all.is_empty()).iter().for_each(|all| list(body, all));
        super::grounds::grounds(body, answer);
        let about = if answers.len() > 1 { format!(" for {}", answer.why) } else { String::new() };
        if !answer.software.unsimulated.is_empty() {
            body.element("p", &[], |line| {
                line.leaf("strong", &[("class", &"open")], format!("Given, but not simulated{about}:"))
            });
            list(body, &software::unsimulated(answer));
        }
        if let Some(text) = answer.claims.first().and_then(|claim| words::difference(claim, answer)) {
            body.element("p", &[], |line| {
                line.leaf("strong", &[], format!("The difference{about}: "));
                line.prose(&text);
            });
        }
    }
    if let [answer] = answers {
        super::software::savings(body, answer);
    }
    let mut caveats: Vec<String> = Vec::new();
    for answer in answers {
        let is_common = |text: &String| answers.iter().all(|other| other.caveats.contains(text));
        let own = answer
            .caveats
            .iter()
            .map(|text| if is_common(text) { text.clone() } else { format!("{}: {text}", answer.why) });
        caveats.extend(Vec::from_iter(own.filter(|text| !caveats.contains(text))));
    }
    if !caveats.is_empty() {
        body.element("p", &[], |line| {
            line.leaf("strong", &[("class", &"open")], "Not counted, so the real downtime may be longer:")
        });
        list(body, &caveats);
    }
    if let Some(Stamp { date, version, inputs, command }) = stamp {
        body.element("p", &[("class", &"quiet")], |line| {
            line.prose(&format!(
                "Made on {date} by hogwash {version}, from inputs with the hash `{inputs}`: "
            ));
            line.leaf("code", &[], command);
        });
    }
}

/// A row for each claim.
fn summary(body: &mut Markup, answers: &[Answer]) {
    let has_production = answers.iter().any(|answer| answer.production.is_some());
    let row = |(answer, claim): (&Answer, &ClaimAnswer)| {
        let (word, class) = earned(claim, answer, words::limit(answer));
        let name = if answer.way.is_empty() {
            claim.name.clone()
        } else {
            format!("{}: {}", answer.why, claim.name)
        };
        let mut figures = words::summary(claim, answer).to_vec();
        figures.splice(2..2, has_production.then(|| words::production(claim, answer).unwrap_or_default()));
        let first = [plain(name), Cell { class, ..plain(word.replacen(' ', "\u{a0}", 1)) }];
        first.into_iter().chain(figures.iter().map(|text| plain(unbroken(text)))).collect()
    };
    let rows = answers.iter().flat_map(|answer| answer.claims.iter().map(move |claim| (answer, claim)));
    let mut heads = SUMMARY.to_vec();
    heads.splice(2..2, has_production.then_some(HEADS.production));
    body.element("div", &[("class", &"summary")], |summary| {
        table(summary, &[&["claim", "verdict"][..], &heads].concat(), rows.map(row))
    });
}

/// The workloads that the figures are about.
pub(super) fn way(body: &mut Markup, answer: &Answer) {
    if !answer.way.is_empty() {
        body.leaf("h2", &[], format!("What {} need", answer.why));
        let rows = words::way(answer).into_iter().map(|row| row.into_iter().map(plain).collect());
        table(body, &["workload", "N", "P^N", "why it counts"], rows);
    }
}
