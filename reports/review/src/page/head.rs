//! What a reader signs: the claims with their verdicts, what they rest on, and where the review is from.

use super::{Cell, list, plain, sign, table, unbroken};
use crate::answer::Answer;
use crate::words::{self, SUMMARY, interrupted};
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

pub(super) fn head(body: &mut Markup, answers: &[Answer], stamp: Option<&Stamp>) {
    answers
        .iter()
        .filter_map(interrupted)
        .take(1)
        .for_each(|text| body.leaf("p", &[("class", &"missed")], text));
    for answer in answers.iter().take(1) {
        body.leaf("h1", &[], format!("{}: reliability review", answer.review));
        if answer.way.is_empty() {
            body.leaf("p", &[], &answer.why);
        }
    }
    let rows = answers.iter().flat_map(|answer| answer.claims.iter().map(move |claim| (answer, claim))).map(
        |(answer, claim)| {
            let (word, class) = sign(claim.correlated.verdict);
            let name = if answer.way.is_empty() {
                claim.name.clone()
            } else {
                format!("{}: {}", answer.why, claim.name)
            };
            let figures = words::summary(claim, answer).map(|text| plain(unbroken(&text)));
            [plain(name), Cell { class, ..plain(word.replace(' ', "\u{a0}") + words::limit(answer)) }]
                .into_iter()
                .chain(figures)
                .collect()
        },
    );
    body.element("div", &[("class", &"summary")], |summary| {
        table(summary, &[&["claim", "verdict"][..], &SUMMARY].concat(), rows)
    });
    for answer in answers {
        let about = if answers.len() > 1 { format!(" for {}", answer.why) } else { String::new() };
        if let Some(text) = answer.claims.first().and_then(|claim| words::difference(claim, answer)) {
            body.element("p", &[], |line| {
                line.leaf("strong", &[], format!("The difference{about}: "));
                line.prose(&text);
            });
        }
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

/// The workloads that the figures are about.
pub(super) fn way(body: &mut Markup, answer: &Answer) {
    if !answer.way.is_empty() {
        body.leaf("h2", &[], format!("What {} need", answer.why));
        let rows = words::way(answer).into_iter().map(|row| row.into_iter().map(plain).collect());
        table(body, &["workload", "N", "P^N", "why it counts"], rows);
    }
}
