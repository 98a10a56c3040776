//! The picture with which a review opens: what P^N predicts, the total of all causes, and its parts, on one scale from zero.

use super::grounds::some_names;
use super::software::amount;
use super::summary::causes_of;
use super::years;
use crate::answer::{Answer, ClaimAnswer, Contributor};
use crate::figures::Unit;
use crate::file::Measure;
use catalogue::spread::{SharedCause, words};
use sim::text::counted;

/// The number of causes beside the three shared ones that get a bar of their own.
const OTHERS_MOST: usize = 3;
/// Those with a smaller share of the whole share a bar.
const SHARE_LEAST: f64 = 0.02;
/// With less than this share in all, they have none.
const VISIBLE_LEAST: f64 = 0.002;
/// A smaller probability would need an exponent.
const RISK_LEAST: f64 = 1e-4;

pub(crate) struct Picture {
    /// What the bars show.
    pub(crate) title: String,
    pub(crate) bars: Vec<Bar>,
    pub(crate) notes: Vec<String>,
    /// What P^N predicts, if it applies.
    pub(super) predicted: Option<String>,
    /// The total, if anything was seen.
    pub(super) total: Option<String>,
}

pub(crate) struct Bar {
    pub(crate) name: String,
    pub(crate) sort: Sort,
    pub(crate) value: f64,
    text: String,
    pub(crate) is_guessed: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Sort {
    Formula,
    Total,
    Part,
}

impl Bar {
    /// Its value in words, with the mark of a guess.
    pub(crate) fn label(&self) -> String {
        format!("{}{}", self.text, if self.is_guessed { " *" } else { "" })
    }
}

/// A probability without an exponent.
pub(super) fn risk(probability: f64) -> String {
    match probability < RISK_LEAST {
        true => format!("below {}", Unit::Percent.with(RISK_LEAST, 1)),
        false => Unit::Percent.with(probability, 2),
    }
}

/// The causes of `claim` with their names: first each shared one as a whole, and then the largest of the others.
fn parts<'a>(claim: &'a ClaimAnswer, answer: &'a Answer) -> Vec<(String, Vec<&'a Contributor>)> {
    let cause = |one: &Contributor| answer.events.iter().find(|event| event.name == one.name)?.cause;
    let of = |wanted| Vec::from_iter(causes_of(claim, answer).filter(|one| cause(one) == wanted));
    let mut all = Vec::from_iter(SharedCause::ALL.map(|one| (one.word().to_owned(), of(Some(one)))));
    let mut others = of(None);
    let own = others.iter().take(OTHERS_MOST).take_while(|one| one.share >= SHARE_LEAST).count();
    let rest = others.split_off(if own + 1 == others.len() { own + 1 } else { own });
    all.extend(others.into_iter().map(|one| (one.name.clone(), vec![one])));
    all.sort_by(|(_, one), (_, other)| sum(other).total_cmp(&sum(one)));
    let is_visible = rest.iter().map(|one| one.share).sum::<f64>() >= VISIBLE_LEAST;
    all.extend(is_visible.then(|| (counted(rest.len(), "other cause"), rest)));
    all.retain(|(_, causes)| !causes.is_empty());
    all
}

fn sum(causes: &[&Contributor]) -> f64 {
    causes.iter().map(|one| one.per_year).sum()
}

/// Names the roles that no run of poison has hit. The model gives them far more downtime than most runs show.
fn unmeasured(answer: &Answer) -> Option<String> {
    let row = answer.rows.iter().find(|row| row.cause == SharedCause::Poison && !row.trials.is_empty())?;
    let has_run = |name: &str| row.trials.iter().any(|trial| words::roles(&trial.roles) == name);
    let mut roles = Vec::from_iter(row.unjudged.iter().map(|one| one.role.clone()));
    roles.retain(|name| !name.is_empty() && !has_run(name));
    (!roles.is_empty()).then(|| {
        format!(
            "poison has no run for {}, so the total can only assume what it does there",
            some_names(&roles, 3)
        )
    })
}

impl Picture {
    /// That of the measure of `claim`.
    pub(super) fn of(claim: &ClaimAnswer, answer: &Answer) -> Self {
        let (grounds, parts) = (&answer.software.grounds, parts(claim, answer));
        let whole = sum(&Vec::from_iter(causes_of(claim, answer)));
        let (title, formula, total, say): (_, _, _, fn(f64) -> String) = match claim.measure {
            Measure::Downtime => {
                let total = answer.down_hours.value().map(|_| whole);
                ("Downtime a year".to_owned(), grounds.formula_hours, total, amount)
            }
            Measure::Loss => {
                let title = format!("Risk of losing data within {}", years(answer.horizon_hours));
                (title, claim.formula.figure.value(), claim.correlated.figure.value(), risk)
            }
        };
        let (formula, total) = (formula.filter(|_| grounds.single.is_empty()), total.filter(|_| whole > 0.0));
        let bar = |name: &str, sort, value, is_guessed| Bar {
            name: name.to_owned(),
            sort,
            value,
            text: say(value),
            is_guessed,
        };
        // Alone, its bar would fill the picture.
        let formula = formula.filter(|_| total.is_some());
        let mut bars = Vec::from_iter(formula.map(|value| bar("P^N predicts", Sort::Formula, value, false)));
        if let Some(total) = total {
            bars.push(bar("all causes", Sort::Total, total, false));
            for (name, causes) in &parts {
                let is_guessed = causes.iter().any(|one| grounds.guessed.contains(&one.name));
                bars.push(bar(name, Sort::Part, total * sum(causes) / whole, is_guessed));
            }
        }
        let whose = if answer.has_file() {
            "an event with that `cause` replaces it"
        } else {
            "`--inputs` takes your own rates"
        };
        let guessed = bars
            .iter()
            .any(|one| one.is_guessed)
            .then(|| format!("* how often it happens, or for how long, is guessed; {whose}"));
        let single = (!grounds.single.is_empty()).then(|| {
            let has = if grounds.single.len() == 1 { "has" } else { "each have" };
            format!("{} {has} one replica, so there is no P^N", some_names(&grounds.single, 3))
        });
        let notes = guessed.into_iter().chain(single).chain(unmeasured(answer)).collect();
        Self { title, bars, notes, predicted: formula.map(say), total: total.map(say) }
    }

    /// The value of the longest bar.
    pub(crate) fn longest(&self) -> f64 {
        self.bars.iter().map(|one| one.value).fold(f64::MIN_POSITIVE, f64::max)
    }
}
