//! Keys that expire. An application has agreed to lose them some time, so they are judged apart, and only the team can say whether
//! a difference matters.

use super::difference::{self, Difference, Value};
use super::grade::of;
use super::mask::Mask;
use super::{Class, Comparison, Disturbance, Part, Reference, Verdict, accepting};
use crate::damage::Damage;
use std::collections::BTreeSet;

impl Comparison {
    /// Whether requests that have all succeeded leave other values there than in any order.
    pub(super) fn of_expiring(&self) -> Option<Verdict> {
        let trial = &self.trial;
        let repeats = trial.references.iter().flat_map(|reference| &reference.repeats);
        let parts = BTreeSet::from_iter(repeats.flat_map(|repeat| &repeat.entries).map(|entry| &entry.part));
        // Beside other effects, a key may be a cache or a lock that the application can do without.
        let is_all = parts.iter().all(|part| part.expires() || matches!(part, Part::Read(_)));
        let damage = match self.disturbance {
            Disturbance::Race => Damage::Race,
            Disturbance::Fault { .. } if is_all => Damage::HalfDone,
            _ => return None,
        };
        let is_done = (0..trial.observed.answers.len()).all(|request| trial.is_success(request));
        (is_done && parts.iter().any(|part| part.expires())).then_some(())?;
        let mask = Mask::of(trial.references.iter());
        let observed = mask.apply_to_expiring(&trial.observed.entries);
        let counts = |one: &Difference| match one {
            _ if self.is_accepted(damage, one.entry().part.name()) => false,
            Difference::Changed(_, values) => !values.iter().all(Value::is_volatile),
            Difference::Missing(_) | Difference::Doubled(_) => is_all,
            Difference::Extra(_) => false,
        };
        let first_difference = |reference: &Reference| {
            let repeats =
                Vec::from_iter(reference.repeats.iter().map(|one| mask.apply_to_expiring(&one.entries)));
            let is_steady = |part: &&&Part| repeats.iter().all(|one| of(one, part) == of(&repeats[0], part));
            let between = |part: &&Part| difference::between(of(&observed, part), of(&repeats[0], part));
            parts.iter().filter(is_steady).flat_map(between).find(counts)
        };
        let fitting =
            trial.references.iter().filter(|one| one.repeats.iter().any(|repeat| trial.fits(repeat)));
        let all: Vec<_> =
            fitting.map(|one| Some((first_difference(one)?, &one.order))).collect::<Option<_>>()?;
        let (difference, order) = all.first()?;
        Some(Verdict {
            class: Class::Decision,
            damage,
            gist: difference.gist(),
            evidence: vec![difference.sentence(), format!("that is compared with {order}")],
            accepting: vec![accepting(damage.word(), difference.entry().part.name(), &self.operation)],
        })
    }
}
