//! The three rows of a review: measured on the programs, shown by the review's own runs, or else assumed.

use super::exposures::{self, Exposed};
use catalogue::spread::{Back, Fall, Losses, Remedy, Row, SharedCause, Standing, Trial, Unjudged};
use programs::cluster::{Fleet, Safeguard};
use review::answer::{Answer, Figure, Saving};
use review::software::{self, Exposure, MEASURED};

/// Gives `answer` the rows that its own runs haven't, and the advice that follows from the `measured` ones.
pub(super) fn complete(answer: &mut Answer, exposed: Exposed<'_>, measured: &[Row]) {
    let (own, all) = (std::mem::take(&mut answer.rows), exposures::all(exposed));
    let row = |cause: SharedCause| {
        let [measured, own] =
            [measured, &own].map(|rows| rows.iter().find(|row| row.cause == cause).cloned());
        let measured = measured.filter(|row| row.standing != Standing::Assumed);
        // The review's own runs of programs start all of them again with their power, which Docker doesn't.
        let own = own.filter(|_| cause != SharedCause::Power || measured.is_none());
        let known = measured.clone().filter(|row| row.standing != Standing::NotJudged).or(own).or(measured);
        known.or_else(|| assumed(exposed, &all, cause)).unwrap_or_else(|| {
            let has_event = answer.events.iter().any(|event| event.cause == Some(cause));
            let why = if has_event { "none of its runs ended" } else { "the review has no such event" };
            let unjudged = vec![Unjudged { role: String::new(), why: why.to_owned() }];
            Row { unjudged, ..Row::without_runs(cause, Standing::NotJudged) }
        })
    };
    answer.rows = SharedCause::ALL.map(row).into();
    let advice = &mut answer.software.advice;
    advice.extend(exposed.measured.iter().filter_map(|row| saving(row, exposed, &all)));
    advice.sort_by(|one, other| {
        other.hours.value().unwrap_or(0.0).total_cmp(&one.hours.value().unwrap_or(0.0))
    });
}

/// What the best change of a measured `row` saves. It was tried only against the worst run, so only that counts.
fn saving(row: &Row, exposed: Exposed<'_>, all: &[Exposure]) -> Option<Saving> {
    let (worst, Remedy { change, then }) = (row.worst()?, row.best_remedy()?);
    let is_of_worst = |one: &&Exposure| {
        one.flaw == MEASURED
            && one.frequency.cause() == Some(row.cause)
            && (row.cause == SharedCause::Power
                || exposed.roles_at(&one.place).iter().any(|role| worst.roles.contains(role))
                    && one.outcome == software::measured(&worst.losses))
    };
    let saved = |one: &Exposure| {
        one.down_hours() - Exposure { outcome: software::measured(&then.losses), ..one.clone() }.down_hours()
    };
    let value = all.iter().find(is_of_worst).map(saved).filter(|hours| *hours > 0.0)?;
    Some(Saving { name: change.clone(), hours: Figure::Computed { value }, hours_with_others: None })
}

/// The row of the costliest of `all` exposures to `cause`, with the safeguards that the model says would help.
fn assumed(exposed: Exposed<'_>, all: &[Exposure], cause: SharedCause) -> Option<Row> {
    let own = all.iter().enumerate().filter(|(_, one)| one.frequency.cause() == Some(cause));
    let (index, worst) =
        own.rev().max_by(|(_, one), (_, other)| one.down_hours().total_cmp(&other.down_hours()))?;
    let fleet = exposed.fleet;
    let mut row =
        Row { standing: Standing::Assumed, ..Row::of(cause, vec![modelled(exposed, fleet, worst)]) };
    for safeguard in Safeguard::ALL.into_iter().filter(|one| !fleet.hosts.is_empty() || !one.needs_cluster())
    {
        let changed = fleet.clone().with(safeguard);
        let then = exposures::with(exposed, &changed).swap_remove(index);
        if then.down_hours() < worst.down_hours() {
            row.remedies
                .push(Remedy { change: safeguard.to_string(), then: modelled(exposed, &changed, &then) });
        }
    }
    row.remedies
        .sort_by(|one, other| one.then.losses.down_seconds.total_cmp(&other.then.losses.down_seconds));
    Some(row)
}

/// What the model says of `exposure` in `fleet`. It sends no requests, and has no seed.
fn modelled(exposed: Exposed<'_>, fleet: &Fleet, exposure: &Exposure) -> Trial {
    let (roles, outcome) = (exposed.roles_at(&exposure.place), &exposure.outcome);
    let replicas = roles
        .iter()
        .filter_map(|role| fleet.objects.workload_of(role))
        .map(|one| one.replicas as usize)
        .sum();
    let fallen = match exposure.frequency.cause() {
        Some(SharedCause::Poison) => fleet.retries.map_or(usize::MAX, |most| most as usize + 1),
        // A change that is stopped at its first replica never takes most of the requests.
        _ if outcome.below.within_seconds == 0.0 && exposure.frequency.share == 1.0 => 1,
        _ => usize::MAX,
    };
    let fall = |number| Fall {
        node: format!("replica {number}"),
        after_ns: 0,
        times: 1,
        carrier: None,
        again: None,
    };
    let (lasting_share, flaw) = (outcome.settled_share(), exposure.flaw);
    Trial {
        event: format!("{}{}{flaw}", exposure.frequency.name, if flaw.is_empty() { "" } else { ", and " }),
        falls: (1..=fallen.min(replicas)).map(fall).collect(),
        losses: Losses {
            watched_seconds: outcome.fault_seconds,
            down_seconds: 3_600.0 * exposure.down_hours() / exposure.per_year,
            lasting_share,
            ..Losses::default()
        },
        back: if lasting_share > 0.0 { Back::No } else { Back::Unaided(0) },
        roles,
        replicas,
        ..Trial::default()
    }
}
