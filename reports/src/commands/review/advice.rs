//! What would save most of a headline: a patch, a safeguard, a further zone or a standby.

use super::deployed::Entrance;
use super::{exposures, gaps, variants};
use anyhow::Result;
use catalogue::spread::{Remedy, Row, SharedCause};
use programs::cluster::Safeguard;
use review::answer::{Answer, Figure, Saving};
use review::batch::Runs;
use review::deployed::{down_hours, paired};
use review::file::{Measure, Review};
use scenarios::case::Case;
use survive::question::Kind;

/// A change that saves a smaller share of the downtime is no advice.
const SAVED_LEAST: f64 = 0.05;
/// A zone or a standby is tried if lost hosts and zones have this share of it.
const LOST_LEAST: f64 = 0.2;

fn is_loss_of_hosts(kind: &str) -> bool {
    [Kind::HostLost, Kind::ZoneLost].map(Kind::word).contains(&kind)
}

/// The advice for the `answer` of a `review`, the best first. `played` are the cases that it has run. Its row of power gets
/// the changes that are tried for that.
pub(super) fn all(
    entrance: &Entrance<'_>,
    review: &Review,
    played: &[Case],
    answer: &mut Answer,
) -> Result<Vec<Saving>> {
    let fleet = &entrance.fleet;
    let whole = answer.down_hours.value().unwrap_or(0.0);
    let mut all =
        Vec::from_iter(answer.mitigations.iter().map(|one| (one.names.join(" and "), -one.down_hours.value)));
    let counted = |changed: &_| exposures::down_hours(entrance.exposed(played), changed);
    let now = counted(fleet);
    let safeguards = Safeguard::ALL.into_iter().filter(|one| !fleet.hosts.is_empty() || !one.needs_cluster());
    all.extend(safeguards.map(|one| (one.to_string(), now - counted(&fleet.clone().with(one)))));
    let of_hosts = answer.contributors.iter().filter(|one| {
        one.measure == Measure::Downtime
            && answer.events.iter().any(|event| event.name == one.name && is_loss_of_hosts(event.mechanism))
    });
    let lost: f64 = of_hosts.map(|one| one.per_year).sum();
    if fleet.hosts.is_empty() {
        all.push(("a standby on a second host in another zone, at best".to_owned(), lost));
    } else if lost > LOST_LEAST * whole {
        all.extend(rebuilt(
            entrance,
            review,
            lost,
            answer.rows.iter_mut().find(|row| row.cause == SharedCause::Power),
        )?);
    }
    all.retain(|(_, hours)| *hours > SAVED_LEAST * whole);
    all.sort_by(|one, other| other.1.total_cmp(&one.1));
    let saving = |(name, value)| Saving { name, hours: Figure::Computed { value }, hours_with_others: None };
    Ok(all.into_iter().map(saving).collect())
}

/// What further zones and standbys save of the hours that are `lost` with hosts. Stand-ins show it, since the programs know no standby.
fn rebuilt(
    entrance: &Entrance<'_>,
    review: &Review,
    lost: f64,
    mut power: Option<&mut Row>,
) -> Result<Vec<(String, f64)>> {
    let base = entrance.subject.with_stand_ins(entrance.subject.way.clone());
    let mut saved = |name: &String, subject| -> Result<f64> {
        let changed = entrance.with(subject)?;
        let mut cases = changed.cases(&changed.subject, review.seeds.div_ceil(3));
        cases.retain(|case| is_loss_of_hosts(case.kind));
        let runs = changed.run(
            cases.iter().flat_map(|case| &case.runs),
            Runs::default(),
            "trying zones and standbys",
        )?;
        // Stand-ins say nothing about a run of the programs.
        if let Some(row) = power.as_mut().filter(|_| entrance.subject.has_stand_ins)
            && let Some(then) = row
                .worst()
                .and_then(|worst| paired(review, &gaps::way(&changed.subject), &cases, &runs, worst))
        {
            row.add_remedy(Remedy { change: name.clone(), then });
        }
        Ok(down_hours(review, &cases, &runs).map_or(0.0, |left| lost - left))
    };
    let zones = variants::with_three_zones(&base);
    let both = zones.as_ref().and_then(|(first, subject)| {
        variants::with_standbys(subject).map(|(second, subject)| (format!("{first}, and {second}"), subject))
    });
    let standbys = variants::with_standbys(&base);
    let mut all = Vec::new();
    for (name, subject) in zones.iter().chain(&standbys) {
        all.push((name.clone(), saved(name, subject)?));
    }
    if let Some((name, subject)) = &both {
        let hours = saved(name, subject)?;
        if all.iter().all(|(_, alone)| hours - alone > SAVED_LEAST * lost) {
            all.push((name.clone(), hours));
        }
    }
    Ok(all)
}
