//! The same request again, as after a lost answer or a repeated delivery.

use super::scene::{Actor, Order, Scene, is_right};
use super::{Lab, Obstacle};
use crate::requests;
use invariants::outcomes::{Comparison, Disturbance};
use std::time::Duration;

impl Lab {
    /// Sends a request again that must act only once.
    pub(super) async fn twice(&self, exchange: usize) -> Result<Comparison, Obstacle> {
        let mut scene = Scene::new(
            self,
            self.operations.exchanges[exchange].before.clone(),
            vec![Actor::recorded(self, exchange)],
        )
        .without_reads();
        for _ in 0..2 {
            scene.refer(&Order::of(&[0]), None).await?;
        }
        let observed = scene.serial(&Order::of(&[0, 0])).await?;
        let has_key = requests::key_header(&scene.actors[0].request).is_some();
        let compared = |scene: &Scene<'_>| {
            scene.comparison(Disturbance::Repeat { has_key }, scene.trial(&observed, |_| true))
        };
        if !is_right(&compared(&scene)) {
            scene.complete(&[], Duration::ZERO).await?;
        }
        let told = observed.answers[0]
            .as_ref()
            .map(|answer| format!("the same request is sent again, and gets {}", answer.words()));
        Ok(Comparison { story: Vec::from_iter(told), ..compared(&scene) })
    }
}
