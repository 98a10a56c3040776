//! Races in a state that includes what programs remember, such as a cache that the first use fills.
//!
//! No restore takes that back. So the programs restart and get the earlier requests again, and each attempt is a branch from there.
//! Branches repeat even random numbers, so they can't show what is volatile. The recording and a repeat after a restore do.

use super::Skip;
use super::scene::{APART, Actor, Order, Scene};
use crate::observe::recorder::Attempt;
use crate::observe::step::Step;
use invariants::outcomes::{Change, Entry, Outcome, Part};
use serde::Serialize;
use serde::de::DeserializeOwned;
use sim::time::sleep;
use std::collections::BTreeSet;

/// Two actors in the state before the second was recorded.
pub(super) struct Remembered {
    pub(super) actors: Vec<Actor>,
    /// The keys of the writes that the second no longer makes after a restore.
    pub(super) lacking: BTreeSet<String>,
}

/// Does `work` in a copy of the whole system.
pub(super) async fn in_branch<T: Serialize + DeserializeOwned>(
    work: impl Future<Output = Result<T, Skip>>,
) -> Result<T, Skip> {
    crate::branch::in_branch(work).await.map_err(Skip::NeedsFreshRun)?
}

impl Scene<'_> {
    /// Its actors, if its references lack a recorded effect in a table or call that both use.
    pub(super) fn remembered(&self) -> Option<Remembered> {
        let (recorded, operations) = (self.recorded(1), &self.lab.operations);
        let kind = |entry: &Entry| (entry.part.clone(), entry.change == Change::Added);
        let repeats = self.references.iter().flat_map(|(_, reference, _)| &reference.repeats);
        let repeated = BTreeSet::from_iter(repeats.flat_map(|repeat| &repeat.entries).map(kind));
        let is_shared = |part: &Part| {
            self.name(0) == self.name(1)
                || operations.accesses[self.actors[0].exchange].writes.contains(part.name())
        };
        let lacks_effect =
            recorded.entries.iter().any(|entry| !repeated.contains(&kind(entry)) && is_shared(&entry.part));
        let is_lacking = |step: &&Step| {
            step.is_write
                && !operations.is_routine(step)
                // A timer may have come by.
                && (!step.is_background || recorded.label.timer.is_zero() && self.usual.paths.iter().flatten().any(|own| own.is_background))
                && self.usual.paths.iter().flatten().all(|own| own.key != step.key)
        };
        let lacking =
            BTreeSet::from_iter(recorded.path.iter().filter(is_lacking).map(|step| step.key.clone()));
        (lacks_effect && !lacking.is_empty() && self.is_in_recorded_state(1))
            .then(|| Remembered { actors: self.actors.clone(), lacking })
    }

    /// The outcome of `order`, which is the same each time.
    pub(super) async fn serial_in_branch(&mut self, order: &Order) -> Result<Outcome, Skip> {
        if let Some(known) = self.reference(order) {
            return Ok(known.clone());
        }
        let wire = &self.lab.application.wire;
        let (outcome, usual, events) = in_branch(async {
            let outcome = self.serial(order).await?;
            let events = wire.borrow().recorder.latest(1).pop().unwrap_or_default().into_events();
            Ok((outcome, self.usual.clone(), events))
        })
        .await?;
        wire.borrow_mut().recorder.adopt(vec![Attempt::serial(events, &outcome.entries)]);
        self.usual = usual;
        Ok(outcome)
    }

    /// Its effects if the actors come again after a restore, twice. Time, sequences and random numbers move on between those.
    pub(super) async fn restored_repeats(&self, order: [usize; 2]) -> Result<[Vec<Entry>; 2], Skip> {
        let application = &self.lab.application;
        let repeat = async || {
            application.wire.borrow_mut().clear();
            for actor in order {
                self.send(actor).await;
                self.settle().await;
            }
            let effects = self.effects().await;
            sleep(APART).await;
            application.restore(&self.state).await.map_err(Skip::NeedsFreshRun)?;
            effects
        };
        // The first use has other effects.
        repeat().await?;
        Ok([repeat().await?, repeat().await?])
    }
}
