//! The bad changes and the poison that a fleet can get, and how they share the work with runs.

use super::surveyed::Surveyed;
use catalogue::spread::{self, Losses, Row, SharedCause, Trial};
use programs::cluster::{Cause, Flaw, Fleet, Workload};
use review::deployed::{frequency_of, subject};
use review::file::{FLAWS, Frequency, Inputs};
use review::software::{self, Exposure, Standing};
use scenarios::case::Case;
use std::time::Duration;

/// A guess: what fails later does so after one of these numbers of seconds, each as likely.
const LATER: [u64; 3] = [30, 300, 3_600];
/// The kinds of event for applications, and for stores.
pub(super) const IMAGES: [&str; 2] = ["bad-image", "bad-store-image"];
const RELEASES: [&str; 2] = ["bad-release", "bad-store-release"];
const CONFIG: &str = "bad-configmap";
const SETTING: &str = "bad-setting";
const POISON: &str = "poison";
/// The kinds of event that take the power of all containers, if these share one host.
pub(super) const BLACKOUTS: [&str; 3] = ["host-lost", "zone-lost", "cluster-restart"];

/// The frequency of the bad releases of `workload`. One that names it holds whether it is a store or not.
fn releases(inputs: &Inputs, workload: &Workload) -> Option<Frequency> {
    let named = inputs
        .frequencies
        .iter()
        .find(|one| RELEASES.contains(&one.kind) && one.of.as_ref() == Some(&workload.role));
    named.cloned().or_else(|| inputs.frequency_of(RELEASES[usize::from(workload.is_store)], &workload.role))
}

/// Whether runs can't show a bad image of `workload`, since they know no pause, analysis or automatic rollback.
fn is_guarded(fleet: &Fleet, workload: &Workload) -> bool {
    workload.has_analysis() || fleet.rollback_seconds.is_some()
}

/// The share of the events of `case` that its runs stand for.
pub(super) fn share_of_runs(exposed: Exposed<'_>, case: &Case) -> f64 {
    let Exposed { fleet, inputs, .. } = exposed;
    let Some(frequency) = frequency_of(inputs, case).filter(|one| one.rate.per_year > 0.0 && !one.is_logged)
    else {
        return 0.0;
    };
    match fleet.objects.workload_of(subject(case)).filter(|_| IMAGES.contains(&case.kind)) {
        Some(workload) => {
            // The team's bad releases include those that never get ready.
            let is_replaced =
                frequency.is_default && releases(inputs, workload).is_some_and(|one| !one.is_default);
            f64::from(!is_replaced && !is_guarded(fleet, workload))
        }
        None if exposed.trials(&frequency, subject(case)).is_some() => 0.0,
        // The programs show what wrong values do to their start.
        None if case.kind == CONFIG && !frequency.is_default => frequency.flaws[0],
        None => 1.0,
    }
}

/// An event at one place.
struct Source<'a> {
    frequency: Frequency,
    place: &'a str,
    standing: Standing,
}

/// A fleet whose review has runs of these `cases`, and what is known of its events.
#[derive(Clone, Copy)]
pub(super) struct Exposed<'a> {
    pub(super) fleet: &'a Fleet,
    pub(super) inputs: &'a Inputs,
    pub(super) surveyed: &'a Surveyed,
    pub(super) cases: &'a [Case],
    /// What the shared causes did to its programs.
    pub(super) measured: &'a [Row],
    /// Those of the [`BLACKOUTS`] that take all its containers.
    pub(super) blackouts: &'a [&'static str],
}

impl<'a> Exposed<'a> {
    /// The runs that show what the event of `frequency` does at `place`; `None` if the model must tell. There are none where
    /// nothing can be pushed.
    pub(super) fn trials(&self, frequency: &Frequency, place: &str) -> Option<Vec<&'a Trial>> {
        let cause = frequency.cause().filter(|cause| *cause != SharedCause::Power && !frequency.is_logged)?;
        let row = self.measured.iter().find(|row| row.cause == cause)?;
        let roles = self.roles_at(place);
        let own =
            Vec::from_iter(row.trials.iter().filter(|one| one.roles.iter().any(|role| roles.contains(role))));
        let is_whole = row.standing == spread::Standing::NothingToPush
            || row.standing == spread::Standing::Measured && row.untried == 0 && row.unjudged.is_empty();
        (!own.is_empty() || cause == SharedCause::Config && is_whole && frequency.is_default).then_some(own)
    }

    /// The roles of the workload `place`, or of the users of that ConfigMap.
    pub(super) fn roles_at(&self, place: &str) -> Vec<String> {
        let objects = &self.fleet.objects;
        objects
            .workload_of(place)
            .into_iter()
            .chain(objects.users_of(place))
            .map(|one| one.role.clone())
            .collect()
    }

    /// Whether the survey's poison for `role` is stored; `None` if it has found none.
    fn poison(&self, role: &str) -> Option<bool> {
        let entrance = self.fleet.way.first()?.roles.first()?;
        let own = self.surveyed.poisons.iter().filter(|one| one.role.as_ref().unwrap_or(entrance) == role);
        own.map(|one| one.is_stored).max()
    }
}

/// All events. Logs and surveys replace the guesses that they answer.
fn sources(exposed: Exposed<'_>) -> Vec<Source<'_>> {
    let Exposed { fleet, inputs, surveyed, .. } = exposed;
    let logged = inputs.frequencies.iter().filter(|one| one.is_logged);
    let logged = Vec::from_iter(logged.filter_map(|one| {
        Some(Source { frequency: one.clone(), place: one.of.as_ref()?, standing: Standing::Headline })
    }));
    let is_answered = |Source { frequency, place, .. }: &Source<'_>| match frequency.kind {
        POISON => surveyed.resists_poison(),
        CONFIG => fleet
            .objects
            .users_of(place)
            .any(|user| logged.iter().any(|one| one.frequency.kind == CONFIG && one.place == user.role)),
        _ => false,
    };
    let mut all = rated(exposed);
    all.retain(|one| {
        !(one.frequency.is_logged
            || surveyed.is_optional(one.place)
            || one.frequency.is_default && is_answered(one))
    });
    all.into_iter().chain(logged).collect()
}

fn rated<'a>(exposed: Exposed<'a>) -> Vec<Source<'a>> {
    let Exposed { fleet, inputs, cases, .. } = exposed;
    let is_run =
        |kind: &str, place: &str| cases.iter().any(|case| case.kind == kind && subject(case) == place);
    let source = |frequency: Frequency, place: &'a str| {
        let standing = if frequency.is_default && !inputs.counts_guesses {
            Standing::Guessed
        } else {
            Standing::Headline
        };
        Source { frequency, place, standing }
    };
    let (objects, mut all) = (&fleet.objects, Vec::new());
    for workload in &objects.workloads {
        let role = workload.role.as_str();
        let image = inputs.frequency_of(IMAGES[usize::from(workload.is_store)], role);
        let (Some(mut image), Some(mut release)) = (image, releases(inputs, workload)) else { continue };
        let has_runs = is_run(image.kind, role);
        let replaces_runs = release.is_default && !fleet.hosts.is_empty() && is_guarded(fleet, workload);
        if has_runs || replaces_runs || !image.is_default {
            if release.is_default {
                // Only a team with more rollouts than usual has further ones that never get ready.
                let usual = inputs.frequency(release.kind).map_or(0.0, |usual| usual.rate.per_year);
                release.flaws[0] *=
                    if image.is_default { (1.0 - usual / release.rate.per_year).max(0.0) } else { 0.0 };
            }
            image.flaws = [1.0, 0.0, 0.0];
            let standing = if has_runs { Standing::InRuns } else { Standing::Headline };
            all.push(Source { frequency: image, place: role, standing });
        }
        all.push(source(release, role));
        let is_exposed = !workload.is_store || fleet.way[0].roles.contains(&workload.role);
        let has_config =
            objects.configs.iter().any(|one| objects.users_of(&one.id).any(|user| user.role == role));
        for kind in [SETTING, POISON] {
            // The guess for wrong settings is that of the ConfigMap, where there is one.
            let applies = |one: &Frequency| {
                one.of.is_some()
                    || kind == POISON && exposed.poison(role).is_some()
                    || (is_exposed || exposed.trials(one, role).is_some_and(|all| !all.is_empty()))
                        && !(kind == SETTING && one.is_default && has_config)
            };
            all.extend(inputs.frequency_of(kind, role).filter(applies).map(|one| source(one, role)));
        }
    }
    for config in &objects.configs {
        let Some(mut frequency) = inputs.frequency_of(CONFIG, &config.id) else { continue };
        frequency.flaws[0] *= f64::from(!is_run(CONFIG, &config.id));
        all.push(source(frequency, &config.id));
    }
    all
}

/// All that can happen to a fleet.
pub(super) fn all(exposed: Exposed<'_>) -> Vec<Exposure> {
    played(exposed, exposed.fleet, &sources(exposed))
}

/// The same, in the same order, if the fleet is `changed`.
pub(super) fn with(exposed: Exposed<'_>, changed: &Fleet) -> Vec<Exposure> {
    played(exposed, changed, &sources(exposed))
}

/// The hours a year that they cost then.
pub(super) fn down_hours(exposed: Exposed<'_>, changed: &Fleet) -> f64 {
    with(exposed, changed).iter().map(Exposure::down_hours).sum()
}

/// The wait for a person after each blackout, if the row of power shows that the system doesn't come back by itself.
fn staying_down(Exposed { inputs, measured, blackouts, .. }: Exposed<'_>) -> Option<Exposure> {
    let worst = measured.iter().find(|row| row.cause == SharedCause::Power)?.worst()?;
    let all = blackouts.iter().filter_map(|kind| inputs.frequency(kind));
    let commonest = all.clone().max_by(|one, other| one.rate.per_year.total_cmp(&other.rate.per_year))?;
    let per_year = all.map(|one| one.rate.per_year).sum();
    let mut frequency = inputs.frequency("crash")?.clone();
    (frequency.kind, frequency.name, frequency.rate) =
        (BLACKOUTS[2], "it stays down after a power loss", commonest.rate);
    let is_guess = frequency.has_guess() && !inputs.counts_guesses;
    (worst.losses.lasting_share > 0.0 && per_year > 0.0).then(|| Exposure {
        frequency,
        place: "all hosts".to_owned(),
        flaw: software::MEASURED,
        per_year,
        standing: if is_guess { Standing::Guessed } else { Standing::Headline },
        // The blackouts themselves have what is lost.
        outcome: software::measured(&Losses { writes: 0, ..worst.losses }),
    })
}

/// The share of a logged outage that is left with the safeguards which `changed` adds to `fleet`.
fn share_left(fleet: &Fleet, changed: &Fleet, kind: &str, cause: Cause<'_>, seconds: u64) -> f64 {
    if fleet == changed || !(RELEASES.contains(&kind) || [SETTING, POISON].contains(&kind)) {
        return 1.0;
    }
    let [before, after] = [fleet, changed].map(|fleet| {
        let harm = fleet.harm(cause, seconds);
        software::outcome(harm.seconds, &harm.failures)
            .down_hours(Duration::from_secs(seconds).as_secs_f64() / 3_600.0)
    });
    if after < before { after / before } else { 1.0 }
}

fn played(exposed: Exposed<'_>, fleet: &Fleet, sources: &[Source<'_>]) -> Vec<Exposure> {
    let mut all = Vec::new();
    for Source { frequency, place, standing } in sources {
        let places = sources.iter().filter(|other| other.frequency.key() == frequency.key()).count();
        let per_year = frequency.among(places as u64).per_year;
        if let Some(trials) = exposed.trials(frequency, place).filter(|_| per_year > 0.0) {
            all.extend(trials.iter().map(|trial| Exposure {
                frequency: frequency.clone(),
                place: (*place).to_owned(),
                flaw: software::MEASURED,
                per_year: per_year / trials.len() as f64,
                standing: *standing,
                outcome: software::measured(&trial.losses),
            }));
            continue;
        }
        let lasts = Duration::from_secs_f64(frequency.lasting.map_or(0.0, |one| one.hours_mean()) * 3_600.0);
        let mut add = |cause: Cause<'_>, flaw: &'static str, per_year: f64| {
            all.extend((per_year > 0.0).then(|| {
                let seconds = lasts.as_secs().max(1);
                let throughout = |share: f64| software::outcome(seconds, &[(0..seconds, share)]);
                let outcome = if frequency.kind == POISON && exposed.poison(place) == Some(true) {
                    throughout(1.0)
                } else if frequency.is_logged {
                    throughout(share_left(exposed.fleet, fleet, frequency.kind, cause, seconds))
                } else {
                    let harm = fleet.harm(cause, seconds);
                    software::outcome(harm.seconds, &harm.failures)
                };
                Exposure {
                    frequency: frequency.clone(),
                    place: (*place).to_owned(),
                    flaw: if frequency.is_logged { "" } else { flaw },
                    per_year,
                    standing: *standing,
                    outcome,
                }
            }));
        };
        if frequency.kind == POISON {
            add(Cause::Poison(place), "", per_year);
            continue;
        }
        let flaws: [&[Flaw]; 3] =
            [&[Flaw::NeverReady], &[Flaw::Errors(frequency.share)], &LATER.map(Flaw::Later)];
        for ((flaws, share), (_, phrase, _)) in flaws.into_iter().zip(frequency.flaws).zip(FLAWS) {
            for flaw in flaws {
                let cause = if frequency.kind == CONFIG {
                    Cause::Config(place, *flaw)
                } else {
                    Cause::Release(place, *flaw)
                };
                add(cause, phrase, per_year * share / flaws.len() as f64);
            }
        }
    }
    all.extend(staying_down(exposed));
    all
}
