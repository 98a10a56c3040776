//! A bad config: settings in turn get a wrong value, which spreads as the deployment would spread it.

mod choice;
mod push;
mod remedies;
mod route;

use super::bench::{Bench, OUT_OF_TIME};
use crate::cluster::stand_ins;
use crate::{SECOND_NS, roles};
use anyhow::Result;
use catalogue::spread::{Reach, Remedy, Row, SharedCause, Standing, Trial, Unjudged, words};
use choice::{Mistake, Settings};
use push::Pusher;
use route::Deployment;
use std::collections::BTreeMap;

/// The wrong values that are tried without a time limit.
const TRIED: usize = 12;
/// The seconds that count as the start of a pipeline, which is ready only once its flows are learned.
const START_MAX: u64 = 10;
/// The keys of a role with a bad configuration of the team's own, which would join ours.
const DECLARED: [&str; 3] = ["bad-env", programs::misconfig::KEY, "bad-during"];

/// What wrong values do to the system on `bench`.
pub(super) fn row(bench: &Bench<'_>, lasting: &BTreeMap<String, String>) -> Result<Row> {
    let mut plan = bench.plan().clone();
    plan.settings.retain(|name, _| !name.rsplit_once('.').is_some_and(|(_, key)| DECLARED.contains(&key)));
    let replaced = stand_ins::all(&plan);
    let roles = Vec::from_iter(bench.roles.iter().filter(|role| !role.is_outside).cloned());
    let stand_in = |role: &roles::Role| Unjudged {
        role: role.name.clone(),
        why: "a stand-in runs for it, which reads no setting".to_owned(),
    };
    let mut unjudged =
        Vec::from_iter(roles.iter().filter(|role| replaced.contains(&role.name)).map(stand_in));
    let sets = Vec::from_iter(bench.replica_sets().into_iter().map(|set| set.roles));
    let mistakes = Settings::of(&plan, &roles, &bench.start.links).mistakes(&sets);
    if mistakes.is_empty() {
        let standing = if unjudged.is_empty() { Standing::NothingToPush } else { Standing::Assumed };
        return Ok(Row { unjudged, ..Row::without_runs(SharedCause::Config, standing) });
    }
    let start =
        bench.start.ready_ns.div_ceil(SECOND_NS).min(if bench.is_pipeline() { START_MAX } else { u64::MAX });
    let pusher =
        Pusher::new(bench, Deployment { plan, start, lasting: lasting.clone(), restarts_for_files: false });
    let (first, rest) = mistakes.split_at(TRIED.min(mistakes.len()));
    let (mut row, mut tried) = (Row::of(SharedCause::Config, Vec::new()), 0);
    // A fifth of a time limit is left for remedies, and those of the likeliest values come before further values.
    let mut timed = Bench::new(bench.system, bench.start, bench.campaign.clone());
    let reserve = bench.campaign.time_left().map(|left| left / 5);
    timed.campaign.deadline = bench.campaign.deadline.zip(reserve).map(|(end, reserve)| end - reserve);
    for part in [first, if reserve.is_some() { rest } else { &[] }] {
        let mut trials = row.trials.clone();
        for (mistake, result) in part.iter().zip(timed.each(part, |mistake| pusher.push(mistake))?) {
            match result {
                Ok(trial) => trials.push(trial),
                Err(why) if why == OUT_OF_TIME => continue,
                Err(why) => unjudged.push(Unjudged { role: words::roles(&mistake.roles), why }),
            }
            tried += 1;
        }
        let old = std::mem::replace(&mut row, Row::of(SharedCause::Config, trials));
        if row.worst() == old.worst() {
            row.remedies = old.remedies;
        } else {
            try_remedies(&mut row, &pusher, &mistakes);
        }
    }
    unjudged.extend((tried == 0).then(|| Unjudged { role: String::new(), why: OUT_OF_TIME.to_owned() }));
    unjudged.sort_by(|one, other| (&one.role, &one.why).cmp(&(&other.role, &other.why)));
    unjudged.dedup();
    Ok(Row { untried: mistakes.len() - tried, unjudged, ..row })
}

fn is_contained(trial: &Trial) -> bool {
    trial.push.as_ref().is_some_and(|push| push.reach <= Reach::Stopped)
}

/// Tries changes against the worst run of `row`, until one stops its value at the first replica.
fn try_remedies(row: &mut Row, pusher: &Pusher<'_>, mistakes: &[Mistake]) {
    let worst = row.worst().filter(|worst| !is_contained(worst));
    let Some(mistake) = worst.and_then(|worst| mistakes.iter().find(|one| one.event == worst.event)) else {
        return;
    };
    for (change, deployment) in remedies::all(&pusher.deployment, mistake) {
        // A change with which the system doesn't even work is no remedy.
        let Ok(then) = Pusher::new(pusher.bench, deployment).push(mistake) else { continue };
        let is_enough = is_contained(&then);
        row.add_remedy(Remedy { change, then });
        if is_enough {
            break;
        }
    }
}
