//! The study of a deployed system: it brings its strata, and has no nodes to count.

use super::Study;
use crate::answer::{Answer, ClaimVerdict, Column, Figure, MitigationAnswer};
use crate::compose::Seen;
use crate::deployed::{self, Deployed};
use crate::file::{Measure, Review};
use crate::strata::Strata;
use scenarios::ScenarioError;
use sim::stack::Stack;

/// A cure that saves a smaller share of the downtime may only have had luck.
const SAVED_LEAST: f64 = 0.02;

impl<'a> Study<'a> {
    /// Plans the `review` of a `deployed` system.
    ///
    /// # Errors
    /// If a setting isn't one of the stack.
    pub fn of(
        review: &'a Review,
        stack: &'a dyn Stack,
        deployed: &'a Deployed,
    ) -> Result<Self, ScenarioError> {
        let strata = Strata::of(review, stack, deployed);
        let (shared, rest) =
            (deployed::strata(review, &deployed.cases), strata.rest(&review.topology, true, 0, 0)?);
        let cured = |cure: &deployed::Cure| {
            (vec![cure.name.clone()], [deployed::strata(review, &cure.cases), rest.clone()].concat())
        };
        Ok(Self {
            mitigated: deployed.cures.iter().map(cured).collect(),
            unmitigated: [deployed::strata(review, &deployed.uncured), rest.clone()].concat(),
            shared,
            shared_rest: rest,
            ..Self::empty(strata)
        })
    }

    /// `answer` with what a deployed system adds, and without what its runs can't tell.
    pub(super) fn of_system(&self, shared: &[Seen<'_>], mut answer: Answer) -> Answer {
        let Some(deployed) = self.strata.deployed else { return answer };
        let none = |reason: &str| Figure::None { reason: reason.to_owned() };
        let open = |reason: &str| Column { figure: none(reason), verdict: ClaimVerdict::Open, replay: None };
        for claim in &mut answer.claims {
            claim.twin = open("replicas fail only with their hosts here");
            (claim.replicas_down[2], claim.effective_replicas) = (none("replicas are replaced"), None);
            if deployed.way.iter().all(|stop| stop.replicas == 1) {
                (claim.formula, claim.chain) = (open("one replica has no P^N"), Vec::new());
            } else if claim.measure == Measure::Loss {
                (claim.formula, claim.chain) = (open("replicas don't say what is durable"), Vec::new());
            }
        }
        if let Some(why) = &deployed.unchecked_writes {
            answer.loss = none(why);
            answer.events.iter_mut().for_each(|event| event.loss = none("not measured"));
            answer.mitigations.iter_mut().for_each(|one| one.losses_before = none("not measured"));
            for claim in answer.claims.iter_mut().filter(|claim| claim.measure == Measure::Loss) {
                (claim.correlated, claim.open) = (open(why), None);
            }
        }
        let all = std::mem::take(&mut answer.mitigations);
        let saved = |one: &MitigationAnswer| -one.down_hours.value;
        // Lost data comes before any downtime.
        let keeps_data = |one: &MitigationAnswer| {
            one.losses_before.value().is_some_and(|before| -one.losses.value > before / 2.0)
        };
        for (one, cure) in all
            .iter()
            .filter_map(|one| Some((one, deployed.cures.iter().find(|cure| one.names.contains(&cure.name))?)))
        {
            let parts = all.iter().filter(|part| part.names.iter().any(|name| cure.contains.contains(name)));
            if keeps_data(one)
                || saved(one) - parts.map(saved).fold(0.0, f64::max)
                    > SAVED_LEAST * one.down_hours_before.value().unwrap_or(0.0)
            {
                answer.mitigations.push(MitigationAnswer {
                    patch: Some(cure.patch.clone()).filter(|patch| !patch.is_empty()),
                    ..one.clone()
                });
            }
        }
        answer.mitigations.sort_by(|one, other| {
            keeps_data(other).cmp(&keeps_data(one)).then(saved(other).total_cmp(&saved(one)))
        });
        let stuck = Some(self.unrecovered(shared).join("; ")).filter(|events| !events.is_empty());
        let stuck = stuck.map(|events| {
            format!(
                "the time until a person helps, since the service wasn't back at the end of a run: {events}"
            )
        });
        (answer.curves.down_at_once, answer.curves.served) = Default::default();
        Answer {
            way: deployed.way.clone(),
            has_stand_ins: deployed.has_stand_ins,
            caveats: stuck.into_iter().chain(deployed.caveats.clone()).collect(),
            blast_radius: None,
            common_causes: Vec::new(),
            ..answer
        }
    }
}
