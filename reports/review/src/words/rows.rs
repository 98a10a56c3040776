//! The rows of the three shared causes, in words.

use super::software::amount;
use crate::answer::Answer;
use catalogue::spread::{Back, Reach, Remedy, Row, SharedCause, Standing, Trial, words};
use sim::text::{counted, quoted};

/// A change that leaves a larger share of a run's downtime doesn't help.
const LEFT_MOST: f64 = 0.5;

/// The cells of a row. Those that it lacks are empty.
#[derive(Default)]
pub(crate) struct RowWords {
    pub(crate) cause: &'static str,
    /// What happens, and how that is known.
    pub(crate) event: String,
    /// The replicas that fell, what was lost, and whether it came back.
    pub(crate) found: [String; 3],
    pub(crate) remedy: String,
    pub(crate) seed: String,
    pub(crate) replay: Option<String>,
}

impl RowWords {
    pub(super) fn of(row: &Row, answer: &Answer, call: &str) -> Self {
        let cause = row.cause.word();
        let Some(worst) = row.worst() else {
            return Self { cause, event: absence(row), ..Self::default() };
        };
        let standing = if row.standing == Standing::Measured { "measured" } else { "assumed" };
        let remedy = match helpful(row) {
            Some(Remedy { change, then }) => format!("helps most: {change}; then {}", changed(worst, then)),
            None if row.best_remedy().is_some() => match words::untried(row) {
                Some(change) => format!("not tried: {change}"),
                None => "no change that was tried helps much".to_owned(),
            },
            None => words::advice(row)
                .filter(|_| worst.fallen() > 1 || worst.losses.failed > 0)
                .unwrap_or_default(),
        };
        // A review's own run has only the beginning and the end of its event.
        let own = answer.events.iter().find(|event| event.name == worst.event && event.runs > 0);
        let lasting = own.map(|event| format!(", for {}", amount(event.hours)));
        let of_power = answer.events.iter().filter(|one| one.cause == Some(SharedCause::Power));
        let longest =
            of_power.map(|one| one.hours).reduce(f64::max).filter(|_| row.cause == SharedCause::Power);
        let longest =
            longest.map(|hours| format!(", for seconds here and up to {} in the total", amount(hours)));
        let latent = worst.push.as_ref().filter(|push| push.reach == Reach::Latent);
        let latent = latent.map(|_| ", which strikes at the next restart".to_owned());
        let lasting = lasting.or(longest).or(latent).unwrap_or_default();
        let back = match worst.back {
            Back::Unaided(_) if own.is_some() => format!("{}, once that was over", back(worst)),
            _ => back(worst),
        };
        let is_open = row.cause == SharedCause::Poison && worst.fallen() < worst.replicas;
        let doubt = row.unjudged.iter().find(|one| is_open && one.role == words::roles(&worst.roles));
        let doubt = doubt.map(|one| format!(", and more may: {}", one.why)).unwrap_or_default();
        Self {
            cause,
            event: format!("{standing}: {}{lasting}", worst.event),
            found: [words::fallen(worst) + &doubt, lost(worst), back],
            remedy,
            seed: if is_modelled(worst) { String::new() } else { format!("seed {}", worst.seed) },
            replay: worst.run.as_ref().map(|run| format!("{call} replay {}", quoted(run))),
        }
    }
}

fn absence(row: &Row) -> String {
    let roles = row.unjudged.first().filter(|one| !one.role.is_empty());
    words::absence(row) + &roles.map(|one| format!(": {}: {}", one.role, one.why)).unwrap_or_default()
}

/// What the first screen leaves out of `row`.
pub(crate) fn details(row: &Row) -> Vec<String> {
    let carried = row.worst().and_then(words::carried);
    let others = row.trials.iter().skip(1).filter(|one| one.push.is_none());
    let others = others.map(|one| format!("also, {}: {}, and {}", one.event, words::fallen(one), back(one)));
    let unjudged = row.unjudged.iter().filter(|one| !one.role.is_empty());
    let unjudged = unjudged.map(|one| format!("not judged: {}: {}", one.role, one.why));
    let untried = (row.untried > 0)
        .then(|| format!("a longer `--time-limit` would make {}", counted(row.untried as u64, "more run")));
    let pushed = row.worst().filter(|one| one.push.is_some()).into_iter().flat_map(|_| words::pushed(row));
    carried.into_iter().chain(pushed).chain(others).chain(unjudged).chain(untried).collect()
}

fn is_modelled(trial: &Trial) -> bool {
    trial.run.is_none() && trial.losses.sent == 0
}

/// The change that has helped most against the worst run of `row`, if one clearly has.
pub(super) fn helpful(row: &Row) -> Option<&Remedy> {
    row.remedies.iter().find(|one| row.worst().is_some_and(|worst| helps(worst, &one.then)))
}

/// Whether the run `then` is better by more than chance makes it.
fn helps(before: &Trial, then: &Trial) -> bool {
    let is_clear = then.fallen() < before.fallen()
        || then.losses.writes == 0 && before.losses.writes > 0
        || then.back < before.back && before.back >= Back::Partly;
    is_clear && then.harm() < before.harm()
        || then.losses.down_seconds < LEFT_MOST * before.losses.down_seconds
}

/// What is better in the run `then`.
pub(super) fn changed(before: &Trial, then: &Trial) -> String {
    match () {
        () if then.fallen() < before.fallen() => words::fallen(then),
        () if then.losses.writes == 0 && before.losses.writes > 0 => "nothing confirmed was lost".to_owned(),
        () if then.back < before.back && before.back >= Back::Partly => back(then),
        () => lost(then),
    }
}

fn lost(trial: &Trial) -> String {
    match is_modelled(trial) {
        true => format!("downtime each time: {}", amount(trial.losses.down_seconds / 3_600.0)),
        false => words::lost(trial),
    }
}

fn back(trial: &Trial) -> String {
    match trial.back {
        _ if !is_modelled(trial) => words::back(trial),
        Back::NeverDown | Back::Unaided(_) => "it came back unaided".to_owned(),
        Back::Partly | Back::No => "it needed a person".to_owned(),
    }
}
