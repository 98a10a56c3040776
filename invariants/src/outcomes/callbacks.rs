//! How much a difference weighs after a callback has come at an awkward time.
//!
//! A correct application may take another way then, and leave other traces. So only an effect that is lost, undone or doubled counts.

use super::difference::{Difference, Value};
use super::grade::{Masked, is_touch, is_word, of, values_at};
use super::mask::Parts;
use super::{Change, Circumstance, Class, Comparison, Delivery, Disturbance, Part, Verdict};
use crate::damage::Damage;

impl Comparison {
    /// Whether a callback that has come early is refused for good. Its effects then equal those of its cause alone.
    pub(super) fn of_refused_callback(&self) -> Option<Verdict> {
        let is_early = matches!(
            self.disturbance,
            Disturbance::Circumstance { what: Circumstance::Callback(Delivery::Early), .. }
        );
        let answer = self.trial.observed.answers.get(1)?.as_ref()?;
        (is_early && self.trial.is_success(0) && answer.status >= Some(400)).then_some(())?;
        let evidence = format!("long after its cause is over, the callback still gets {}", answer.words());
        self.of_answers(Class::Call, Damage::Fails, evidence)
    }
}

impl Masked<'_> {
    /// `expected` is the reference that `difference` is from.
    pub(super) fn after_callback(
        &self,
        delivery: Delivery,
        difference: &Difference,
        expected: &Parts,
    ) -> Class {
        let part = &difference.entry().part;
        let is_call = matches!(part, Part::Call(_));
        let class = match delivery {
            Delivery::Again { is_noticed } => self.after_redelivery(difference, is_noticed),
            _ if !self.is_known(part) || is_touch(difference) => Class::Note,
            // In the other order, there may be nothing to take back.
            Delivery::OutOfOrder if self.is_as_without_last(part) && of(&self.observed, part).is_empty() => {
                Class::Decision
            }
            // Another way may skip a log.
            _ if self.is_as_without_last(part) && !is_call && !self.is_input(part) => Class::Decision,
            Delivery::Early
                if self.is_as_without_last(part) && !is_call && !difference.values().is_empty() =>
            {
                Class::WrongResult
            }
            _ if self.is_as_without_last(part) || self.has_stale_word(difference, expected) => Class::Call,
            _ if is_call && matches!(difference, Difference::Doubled(_)) => Class::Call,
            _ => Class::Note,
        };
        // What a user has done meanwhile may change what the callback means.
        if self.has_failure || delivery == Delivery::Late { class.max(Class::Decision) } else { class }
    }

    /// A log or a count of deliveries looks like an effect that is doubled, so only the team can tell.
    fn after_redelivery(&self, difference: &Difference, is_noticed: bool) -> Class {
        let row = difference.entry();
        let is_count = |values: &[Value]| values.iter().all(|one| one.is_one_more() || one.is_volatile());
        match (&row.part, difference) {
            _ if !self.is_known(&row.part) || is_touch(difference) => Class::Note,
            (Part::Call(_), _) => Class::Call,
            (_, Difference::Changed(_, values)) if row.change == Change::Added && is_count(values) => {
                Class::Note
            }
            (_, Difference::Doubled(_)) if !is_noticed && self.is_input(&row.part) => Class::Call,
            (_, Difference::Doubled(_)) if !is_noticed => Class::Decision,
            (_, Difference::Extra(_) | Difference::Doubled(_)) if self.is_input(&row.part) => Class::Decision,
            (_, Difference::Extra(_) | Difference::Doubled(_)) => Class::Note,
            _ => Class::Call,
        }
    }

    /// The outcomes without the actor that should come last.
    fn without_last(&self) -> impl Iterator<Item = &Parts> {
        let all = self.comparison.trial.references.iter().zip(&self.references);
        all.filter(|(reference, _)| reference.repeats[0].answers.last().is_some_and(Option::is_none))
            .flat_map(|(_, (repeats, _))| repeats)
    }

    /// Whether that actor has left no trace in `part`.
    fn is_as_without_last(&self, part: &Part) -> bool {
        self.without_last().any(|without| of(without, part) == of(&self.observed, part))
    }

    /// Whether a row is in the state that it has without that actor. Rows that it adds, as to a history, may name that state too.
    fn has_stale_word(&self, difference: &Difference, expected: &Parts) -> bool {
        let part = &difference.entry().part;
        let is_stale = |without: &Parts, value: &Value| {
            let found = value.found.as_deref().filter(is_word);
            of(without, part).len() == of(expected, part).len()
                && value.expected.as_deref().filter(is_word).is_some()
                && found.is_some_and(|word| values_at(without, part, &value.path).any(|own| own == word))
        };
        matches!(part, Part::Table(_))
            && self.without_last().any(|without| difference.values().iter().any(|one| is_stale(without, one)))
    }
}
