//! The references of a single request. All its faults have the same, so a run makes them once.

use super::scene::{Actor, Order, Scene, Usual};
use super::{Lab, Skip};
use crate::clock::now;
use crate::observe::recorder::Attempt;
use invariants::outcomes::Reference;
use std::time::Duration;

#[derive(Clone)]
struct Known {
    actor: Actor,
    references: Vec<(Order, Reference, Duration)>,
    usual: Usual,
    attempts: Vec<Attempt>,
    /// When the request has last had its usual outcome.
    worked_at: Option<Duration>,
}

/// Those of the latest request only, since a survey asks by operation.
#[derive(Default)]
pub(super) struct References(Option<Known>);

impl References {
    pub(super) fn has_worked(&mut self, actor: &Actor) {
        self.0
            .iter_mut()
            .filter(|known| known.actor == *actor)
            .for_each(|known| known.worked_at = Some(now()));
    }
}

impl Lab {
    /// The scene of one request, with the references of sending it and of not sending it.
    pub(super) async fn alone(&self, actor: Actor) -> Result<Scene<'_>, Skip> {
        let mut scene = Scene::new(self, self.exchange(actor.exchange).before.clone(), vec![actor.clone()]);
        scene.spare_reads().await;
        let known =
            self.references.borrow().0.clone().filter(|known| known.actor == actor && self.is_screening);
        if let Some(Known { references, usual, attempts, worked_at, .. }) = known {
            (scene.references, scene.usual) = (references, usual);
            self.application.wire.borrow_mut().recorder.adopt(attempts);
            // Its login may have expired.
            if worked_at != Some(now()) {
                scene.serial(&Order::of(&[0])).await?;
            }
            return Ok(scene);
        }
        for order in [&[0][..], &[], &[0]] {
            scene.record_reference(&Order::of(order), None).await?;
        }
        let attempts = self.application.wire.borrow().recorder.latest(3);
        let (references, usual) = (scene.references.clone(), scene.usual.clone());
        self.references.borrow_mut().0 = Some(Known { actor, references, usual, attempts, worked_at: None });
        Ok(scene)
    }
}
