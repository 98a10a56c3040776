//! Causes in software, which are strata without runs, and the verdicts without those whose rates are guesses.

use super::Study;
use super::basis::Basis;
use crate::answer::{ClaimVerdict, SoftwareAnswer, SoftwareCause};
use crate::batch::Runs;
use crate::file::Claim;
use crate::software::{Exposure, Software, Standing};
use crate::strata::{Origin, Stratum};
use std::collections::{BTreeMap, BTreeSet};

impl<'a> Study<'a> {
    /// The same with `software`. The review must have its events.
    #[must_use]
    pub fn with_software(mut self, software: &'a Software) -> Self {
        let events = &self.review.events;
        let stratum = |one: &Exposure| {
            let index = events.iter().position(|event| event.name == one.frequency.title())?;
            (one.standing != Standing::InRuns).then(|| one.stratum(index))
        };
        self.shared.extend(software.exposures.iter().filter_map(stratum));
        self.shared.sort_by_key(Stratum::input);
        self.unmitigated.extend(software.exposures.iter().filter_map(stratum));
        for ((_, strata), cured) in self.mitigated.iter_mut().zip(&software.cured) {
            strata.extend(cured.iter().filter_map(stratum));
        }
        Self { software: Some(software), ..self }
    }

    /// The events of the causes in software whose rates are guesses.
    pub(super) fn guessed(&self) -> BTreeSet<String> {
        let all = self.software.iter().flat_map(|software| &software.exposures);
        all.filter(|one| one.standing == Standing::Guessed).map(|one| one.frequency.title()).collect()
    }

    /// All that goes wrong without those, as `judge` weighs it.
    pub(super) fn without_guesses<'s>(&'s self, judge: &'s Study<'s>, runs: &'s Runs) -> Basis<'s> {
        let guessed = self.guessed();
        Basis::some_of(judge, [&self.shared, &self.shared_rest], runs, |one| {
            !matches!(one.origin, Origin::Modelled(..))
                || one.event.as_ref().is_none_or(|it| !guessed.contains(it))
        })
    }

    pub(super) fn software(&self, runs: &Runs) -> SoftwareAnswer {
        let Some(software) = self.software else { return SoftwareAnswer::default() };
        let mut events = BTreeMap::<String, Vec<&Exposure>>::new();
        software.counted().for_each(|one| events.entry(one.frequency.title()).or_default().push(one));
        let mut causes = Vec::from_iter(events.values().map(|event| cause(event)));
        causes.sort_by(|one, other| other.down_hours.total_cmp(&one.down_hours));
        let (basis, has_guesses) = (self.without_guesses(self, runs), !self.guessed().is_empty());
        let verdict = |claim: &Claim| {
            let part = basis.counted(claim);
            let verdict = part.judged(claim, 1).against(claim.target);
            let is_open = verdict == ClaimVerdict::Met && self.open(claim, part).is_some();
            (claim.name.clone(), if is_open { ClaimVerdict::Open } else { verdict })
        };
        SoftwareAnswer {
            causes,
            quorums: software.quorums.clone(),
            verdicts_without_guesses: self
                .review
                .claims
                .iter()
                .filter(|_| has_guesses)
                .map(verdict)
                .collect(),
            ..SoftwareAnswer::default()
        }
    }
}

/// The sum of the exposures of one `event`.
fn cause(event: &[&Exposure]) -> SoftwareCause {
    let (frequency, lasting) = (&event[0].frequency, event[0].lasting());
    let (rate, per_year) = (frequency.rate, event.iter().map(|one| one.per_year).sum::<f64>());
    let mut by_flaw = BTreeMap::new();
    for one in event.iter().filter(|one| !one.flaw.is_empty()) {
        *by_flaw.entry(one.flaw).or_default() += one.down_hours();
    }
    SoftwareCause {
        name: frequency.title(),
        kind: frequency.kind,
        places: Vec::from_iter(BTreeSet::from_iter(event.iter().map(|one| one.place.clone()))),
        in_headline: true,
        per_year,
        per_year_interval: [rate.per_year_low, rate.per_year_high]
            .map(|end| end.map(|end| end * per_year / rate.per_year)),
        hours: lasting.hours_mean(),
        hours_interval: lasting.hours_range,
        source: frequency.credit(),
        down_hours: event.iter().map(|one| one.down_hours()).sum(),
        by_flaw,
    }
}
