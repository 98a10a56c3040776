//! The first screen of a review, for the terminal and the page: one verdict, one sentence, one picture, the three shared causes, and
//! what to do first.

use super::picture::{Picture, Sort, risk};
use super::rows::{self, RowWords};
use super::software::{self, amount};
use super::{YEAR, limit, verdict, years};
use crate::answer::{Answer, ClaimAnswer, ClaimVerdict, Idle, MitigationAnswer};
use crate::file::{Measure, USUAL_CLAIM, USUAL_LOSS_CLAIM};
use catalogue::spread::{Remedy, Row, Standing, words};
use sim::text::quoted;

/// A change that saves a smaller share of the downtime isn't the first thing to do.
const SAVED_LEAST: f64 = 0.05;

pub(crate) struct Opening<'a> {
    /// The answer that it is about, and the claim that decides its verdict.
    pub(crate) answer: &'a Answer,
    pub(crate) claim: &'a ClaimAnswer,
    pub(crate) verdict: String,
    pub(crate) sentence: String,
    pub(crate) picture: Picture,
    pub(crate) rows: Vec<RowWords>,
    /// The safeguards that do nothing.
    pub(crate) idle: Vec<String>,
    /// What to do first.
    pub(crate) first: String,
}

/// How much `claim` matters for the one verdict. A default about losses is open whenever the runs are few, so that counts only if
/// one has lost data.
fn weight(claim: &ClaimAnswer) -> (bool, bool, bool, bool) {
    let (verdict, is_own) =
        (claim.correlated.verdict, ![USUAL_CLAIM, USUAL_LOSS_CLAIM].contains(&&*claim.name));
    let has_loss = claim.measure == Measure::Loss && claim.correlated.figure.value() > Some(0.0);
    let (is_missed, is_open) = (verdict == ClaimVerdict::Missed, verdict == ClaimVerdict::Open);
    (is_missed && is_own, is_missed, is_open && (is_own || has_loss), claim.name != USUAL_LOSS_CLAIM)
}

/// The entrance with the worst verdict, and among those the one with most downtime.
pub(super) fn leading(answers: &[Answer]) -> Option<&Answer> {
    let key = |answer: &Answer| (answer.claims.iter().map(weight).max(), answer.down_hours.value());
    answers.iter().reduce(|most, one| if key(one) > key(most) { one } else { most })
}

impl<'a> Opening<'a> {
    /// That of the `answers` for all entrances. `call` starts hogwash.
    pub(crate) fn of(answers: &'a [Answer], call: &str) -> Option<Self> {
        let answer = leading(answers)?;
        let claim = answer.claims.iter().rev().max_by_key(|claim| weight(claim))?;
        let shown = answer.claims.iter().find(|one| one.measure == Measure::Downtime).unwrap_or(claim);
        let picture = Picture::of(shown, answer);
        let subject = match answers.len() {
            1 => answer.review.clone(),
            _ => format!("{}, for {},", answer.review, answer.why),
        };
        let reservation = software::reservation(claim, answer).unwrap_or_default();
        Some(Self {
            answer,
            claim,
            verdict: format!("{}{}{reservation}", verdict(claim.correlated.verdict), limit(answer)),
            sentence: format!("{subject} {}, {}", found(shown, answer, &picture), against(claim, answer)),
            rows: answer.rows.iter().map(|row| RowWords::of(row, answer, call)).collect(),
            idle: answer.software.grounds.idle.iter().map(idle).collect(),
            first: first(answer, &picture, call),
            picture,
        })
    }
}

/// The total beside P^N, and the risk of losing data if any was lost.
fn found(shown: &ClaimAnswer, answer: &Answer, picture: &Picture) -> String {
    let loses = |risk: &str| {
        format!("loses data within {} with a probability of {risk}", years(answer.horizon_hours))
    };
    let total = match (&picture.total, shown.measure) {
        _ if answer.down_hours.below().is_none() => return "has no total, since runs are missing".to_owned(),
        (None, Measure::Downtime) => "had no downtime in any run".to_owned(),
        (None, Measure::Loss) => "lost no data in any run".to_owned(),
        (Some(total), Measure::Downtime) => format!("is down {total} a year"),
        (Some(total), Measure::Loss) => loses(total),
    };
    let predicted = picture.predicted.as_ref().map(|figure| format!(" where P^N predicts {figure}"));
    let loss = answer.loss.value().filter(|_| shown.measure == Measure::Downtime);
    let loss = loss.map(|probability| format!(", and {}", loses(&risk(probability))));
    total + &predicted.unwrap_or_default() + &loss.unwrap_or_default()
}

/// What follows from that for the claims with the verdict of `claim`.
fn against(claim: &ClaimAnswer, answer: &Answer) -> String {
    let verdict = claim.correlated.verdict;
    let name = |one: &ClaimAnswer| {
        let is_mean = one.measure == Measure::Downtime && one.promise.is_none();
        let allowed = is_mean.then(|| format!(" ({} a year)", YEAR.with(one.target, 2)));
        match &*one.name {
            USUAL_CLAIM => "the default target of 99.9 %".to_owned(),
            USUAL_LOSS_CLAIM => "the default target for lost data".to_owned(),
            name => format!("“{name}”{}", allowed.unwrap_or_default()),
        }
    };
    let alike =
        answer.claims.iter().filter(|one| one.correlated.verdict == verdict && weight(one) == weight(claim));
    let names = match &Vec::from_iter(alike.map(name))[..] {
        few @ ([_] | [_, _]) => few.join(" and "),
        all if all.len() == answer.claims.len() => format!("all {} claims", all.len()),
        all => format!("{} of its {} claims", all.len(), answer.claims.len()),
    };
    // A year's sum may be within a promise that its outages break.
    let breaks = claim.promise.as_ref().is_some_and(|kept| {
        answer.down_hours.value() < Some((1.0 - kept.promise.availability) * crate::models::HOURS_PER_YEAR)
    });
    match verdict {
        ClaimVerdict::Met => format!("which meets {names}"),
        ClaimVerdict::Missed if breaks => format!("in outages that are too long for {names}"),
        ClaimVerdict::Missed => format!("which misses {names}"),
        ClaimVerdict::Open => format!("which is too uncertain to judge {names}"),
    }
}

fn idle(Idle { name, why, saved_hours }: &Idle) -> String {
    let saved = saved_hours.map(|hours| format!("; correcting it saves {} a year", amount(hours)));
    format!("{name} {why}{}", saved.unwrap_or_default())
}

/// The change that prevents most losses of data, or else saves most downtime. Two changes must do clearly more than one.
fn first(answer: &Answer, picture: &Picture, call: &str) -> String {
    if answer.made < answer.runs {
        return "run the same command again, which continues from here".to_owned();
    }
    let best = |saved: fn(&MitigationAnswer) -> f64| {
        let worth = |one: &MitigationAnswer| saved(one) / if one.names.len() > 1 { 2.0 } else { 1.0 };
        answer.mitigations.iter().rev().max_by(|one, other| worth(one).total_cmp(&worth(other)))
    };
    let removed = |one: &MitigationAnswer| Some(-one.losses.value / one.losses_before.value()?);
    if let Some(one) = best(|one| -one.losses.value).filter(|one| removed(one) >= Some(0.5)) {
        let share = if removed(one) >= Some(0.99) { "the" } else { "most of the" };
        return format!("{}, which prevents {share} losses of data that runs showed", software::briefly(one));
    }
    let prevents_loss = |row: &'_ Row| {
        let remedy = rows::helpful(row).filter(|one| one.then.losses.writes == 0)?;
        (row.worst()?.losses.writes > 0).then(|| remedy.change.clone())
    };
    if let Some(change) = answer.rows.iter().find_map(prevents_loss) {
        return format!("{change}, which prevents the loss of data that a run showed");
    }
    let tried = best(|one| -one.down_hours.value).map(|one| (software::briefly(one), -one.down_hours.value));
    let advised =
        answer.software.advice.iter().filter_map(|one| Some((one.name.clone(), one.hours.value()?)));
    let least = SAVED_LEAST * answer.down_hours.value().unwrap_or(0.0);
    match tried.into_iter().chain(advised).max_by(|one, other| one.1.total_cmp(&other.1)) {
        Some((name, hours)) if hours > least => format!("{name}, which saves {} a year", amount(hours)),
        _ => next_step(answer, picture, call),
    }
}

/// What to do if no change saves much of the total: what has helped against the largest shared cause, or else what tells more.
fn next_step(answer: &Answer, picture: &Picture, call: &str) -> String {
    let parts = || picture.bars.iter().filter(|bar| bar.sort == Sort::Part);
    let mut all = Vec::from_iter(&answer.rows);
    all.sort_by_key(|row| parts().position(|bar| bar.name == row.cause.word()).unwrap_or(usize::MAX));
    let tried = |row: &&Row| {
        let Remedy { change, then } = rows::helpful(row).filter(|_| row.standing == Standing::Measured)?;
        Some(format!("{change}; in the run of {}, {}", row.cause.word(), rows::changed(row.worst()?, then)))
    };
    if let Some(change) = all.iter().find_map(tried) {
        return change;
    }
    let untried = |row: &&Row| {
        let (change, cause) = (words::untried(row)?, row.cause.word());
        let is_shown = row.standing == Standing::Measured || parts().next()?.name == cause;
        is_shown
            .then(|| format!("{change}; that wasn't tried, but is aimed at what the row of {cause} shows"))
    };
    if let Some(change) = all.iter().find_map(untried) {
        return change;
    }
    let Some(largest) = parts().next() else { return "nothing that the runs show".to_owned() };
    let (name, row) = (&largest.name, all.into_iter().find(|row| row.cause.word() == largest.name));
    let own = answer.events.iter().find(|event| event.name == *name).and_then(|event| event.replay.as_ref());
    match row.and_then(|row| row.worst()?.run.as_ref()).or(own) {
        _ if answer.has_file() && answer.mitigations.is_empty() => {
            format!("try a `[[mitigation]]` against the largest cause: {name}")
        }
        Some(run) if !largest.is_guessed => {
            format!("see why the largest cause, {name}, costs so much: {call} replay {}", quoted(run))
        }
        _ => format!(
            "count in your incident log how often and for how long this happens, and give that in {}: {name}",
            if answer.has_file() { "the review file" } else { "`--inputs`" }
        ),
    }
}
