//! Tells whether a fault has lost writes that the disks have had for long.

use super::{Load, Sent};
use crate::rules::{self, Rule};
use crate::stores::Snapshot;
use invariants::effects::Damage;
use invariants::outcomes::{Comparison, Disturbance, Harm, Lasting, Outcome, Part, Reference, Trial};
use invariants::release::Release;
use sim::history::Fact;
use std::collections::BTreeSet;

impl Load {
    /// A comparison for the first operation whose old writes are neither in `state`, nor in its read.
    /// Reads count only if the round `has_loss`, since they don't tell what has merely expired.
    pub(super) async fn lost_old_data(&self, state: &Snapshot, has_loss: bool) -> Vec<Fact> {
        let mut old = self.round.borrow().old.clone();
        old.retain(|one| one.response.is_some() && one.mark.is_some());
        let traces =
            if has_loss { self.read_back(old.clone()).await.unwrap_or_default() } else { Vec::new() };
        let missing = |fact| if let Fact::Trace { id, found: false, .. } = fact { Some(id) } else { None };
        let (hidden, round) =
            (BTreeSet::from_iter(traces.into_iter().filter_map(missing)), self.round.borrow());
        let is_lost = |Sent { id, position, mark, .. }: &&Sent| {
            let lacks = |rule: &Rule| match (rule, mark) {
                // Time may have removed it.
                (Rule::Reaches(table), Some(mark)) => {
                    !round.is_pruned(table)
                        && !Part::Table(table.clone()).expires()
                        && !rules::has_text(state, table, mark)
                }
                _ => false,
            };
            hidden.contains(id) || self.writes[*position].1.rules.iter().any(lacks)
        };
        let Some(first) = old.iter().find(is_lost) else { return Vec::new() };
        let (name, own) =
            (&self.writes[first.position].1.name, old.iter().filter(|one| one.position == first.position));
        let sentence = format!(
            "{} of {} {name} are gone that were confirmed over 40 s before the fault",
            own.clone().filter(is_lost).count(),
            own.count()
        );
        let harms = vec![Harm { damage: Damage::Lost, subject: name.clone(), sentence, has_expired: false }];
        let trial = Trial {
            observed: Outcome::default(),
            references: vec![Reference::new("", vec![Outcome::default()])],
        };
        let mut comparison =
            Comparison::new(name.clone(), Disturbance::Aftermath { cause: Lasting::Fault, harms }, trial);
        (comparison.accepted, comparison.setup.since) = (self.accepted.clone(), Some(Release::V0_10));
        let json = serde_json::to_string(&comparison).expect("its keys are texts");
        vec![Fact::Compare { experiment: String::new(), json }]
    }
}
