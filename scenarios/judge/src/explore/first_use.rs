//! Brings the programs into an [exact state](super::exact), and races there.

use super::exact::{Remembered, in_branch};
use super::races::Worst;
use super::scene::{Actor, Order, Scene};
use super::volatile::Volatile;
use super::{Lab, Skip};
use crate::observe::operations::Operation;
use crate::requests::{self, Trace};
use invariants::outcomes::Comparison;
use std::collections::BTreeSet;

impl Lab {
    /// Races an operation with itself that doesn't work after a restore.
    pub(super) async fn at_once_with_memory(&self, operation: &Operation) -> Option<Comparison> {
        let (actor, mut worst) = (Actor::recorded(self, operation.exchanges[0]), Worst::default());
        self.application.wire.borrow_mut().recorder.begin_experiment();
        worst.remembered = Some(Remembered { actors: vec![actor; 2], lacking: BTreeSet::new() });
        let ended = self.race_with_memory(&mut worst).await;
        worst.finish(ended).ok()
    }

    /// Races again where `worst` has missed an effect.
    pub(super) async fn race_with_memory(&self, worst: &mut Worst) -> Result<(), Skip> {
        let Some(remembered) = worst.remembered.take().filter(|_| !worst.is_final()) else { return Ok(()) };
        let ended = self.race_exactly(worst, &remembered).await;
        // The recorded logins may have ended with the restart.
        self.is_harmed
            .set(self.replay(remembered.actors[1].exchange).await.is_err() && !self.only_shows_calls());
        ended
    }

    async fn race_exactly(&self, worst: &mut Worst, remembered: &Remembered) -> Result<(), Skip> {
        let host = remembered.actors[1].exchange;
        // A command leaves nothing in the memory of servers.
        let first = (0..host).find(|index| self.exchange(*index).request.method != requests::RUN);
        let mut obstacle = None;
        // If the earlier requests don't work again, programs that remember nothing are the next best.
        for from in first.into_iter().chain([host]) {
            match self.exact_scene(remembered, from).await {
                Ok(Some(scene)) => return worst.race(scene).await,
                Ok(None) => return Ok(()),
                Err(why) => obstacle = Some(why.words()),
            }
        }
        let (name, why) = (&self.operations.names[host], obstacle.unwrap_or_default());
        worst.add_unseen(format!(
            "{name} lacks an effect after a restore, and can't be raced after a restart: {why}"
        ))
    }

    /// The scene of the actors after a restart, and the requests since the one with the index `from`. `None` if the writes are still
    /// lacking, so that memory isn't the reason.
    async fn exact_scene(
        &self,
        Remembered { actors, lacking }: &Remembered,
        from: usize,
    ) -> Result<Option<Scene<'_>>, Skip> {
        let recorded = self.exchange(actors[1].exchange);
        let trace = self.send_again(from..actors[1].exchange, actors).await?;
        let reached = self.application.snapshot(false).await.map_err(Skip::NeedsFreshRun)?;
        let traced = actors
            .iter()
            .map(|Actor { exchange, request }| Actor { exchange: *exchange, request: trace.apply(request) });
        let mut scene =
            Scene::new(self, self.derived(&recorded.before, &[], reached), traced.collect()).without_reads();
        (scene.exact, scene.is_new_check) = (Some(Volatile::default()), true);
        let (alone, mut volatile) = (scene.serial_in_branch(&Order::of(&[1])).await?, Volatile::default());
        let is_back =
            lacking.is_empty() || scene.usual.paths[1].iter().any(|step| lacking.contains(&step.key));
        if !is_back || alone.entries.is_empty() {
            return Ok(None);
        }
        volatile.learn([&alone.entries, &[&recorded.entries[..], &recorded.expiring].concat()]);
        for order in [[0, 1], [1, 0]].into_iter().take(if scene.are_equal() { 1 } else { 2 }) {
            let [one, other] = in_branch(scene.restored_repeats(order)).await?;
            volatile.learn([&one, &other]);
        }
        scene.exact = Some(volatile);
        Ok(Some(scene))
    }

    /// Restarts the programs that serve `actors`, and sends these recorded requests from their state on.
    async fn send_again(&self, indexes: std::ops::Range<usize>, actors: &[Actor]) -> Result<Trace, Skip> {
        let (state, mut trace) = (&self.exchange(indexes.start).before, Trace::default());
        let start = Scene::new(self, state.clone(), Vec::new()).without_reads();
        let steps = actors.iter().flat_map(|actor| &self.exchange(actor.exchange).path);
        start.begin().await?;
        start.restart(steps.map(|step| step.from.clone()).collect()).await?;
        // A start may write too.
        start.begin().await?;
        for exchange in indexes {
            let recorded = self.exchange(exchange);
            trace.learn_link(&recorded.request, &self.application.wire.borrow().mails);
            let scene = Scene::new(
                self,
                state.clone(),
                vec![Actor { exchange, request: trace.apply(&recorded.request) }],
            );
            scene
                .send(0)
                .await
                .iter()
                .for_each(|live| trace.learn(&recorded.request, &recorded.response, live));
            scene.settle().await;
        }
        Ok(trace)
    }
}
