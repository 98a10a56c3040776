//! A restore doesn't take back what programs remember, such as a cached session. Time or a restart does.

use super::scene::{Actor, Order, Scene, elsewhere};
use super::{Lab, Obstacle};
use crate::lesson::Forgetting;
use crate::observe::idle::START;
use invariants::outcomes::Part;
use sim::control;
use sim::time::sleep;
use std::collections::BTreeSet;
use std::time::Duration;

/// The waits outlast the usual times of caches: ten seconds, a minute, and five minutes.
const WAYS: [Forgetting; 4] = [
    Forgetting::Wait(Duration::from_secs(11)),
    Forgetting::Wait(Duration::from_secs(61)),
    Forgetting::Wait(Duration::from_secs(310)),
    Forgetting::Restart,
];
/// The time from a restarted program's first answer until it has started all its work.
const WARM_UP: Duration = Duration::from_secs(3);

impl Lab {
    /// Checks that a request does again what it did in the recording, and finds the cheapest way to that.
    pub(super) async fn make_repeatable(&self, exchange: usize) -> Result<(), Obstacle> {
        let (name, mut ways) = (&self.operations.names[exchange], WAYS.into_iter());
        loop {
            // The first may have found its cache expired, and fills it.
            let twice = async || self.replay(exchange).await.and(self.replay(exchange).await);
            match (self.insist(twice).await, ways.next()) {
                (Ok(()), _) => return Ok(()),
                (Err(Obstacle::Spent(_)), Some(way)) => {
                    self.forgetting.borrow_mut().insert(name.clone(), way);
                }
                (Err(obstacle), _) => {
                    self.forgetting.borrow_mut().remove(name);
                    return Err(obstacle);
                }
            }
        }
    }

    async fn replay(&self, exchange: usize) -> Result<(), Obstacle> {
        let recorded = self.exchange(exchange);
        let mut scene =
            Scene::new(self, recorded.before.clone(), vec![Actor::recorded(self, exchange)]).without_reads();
        let outcome = scene.serial(&Order::of(&[0])).await?;
        let is_repeated = |part: &Part| outcome.entries.iter().any(|entry| entry.part == *part);
        match recorded.entries.is_empty() || recorded.entries.iter().any(|entry| is_repeated(&entry.part)) {
            true => Ok(()),
            false => Err(Obstacle::Spent(elsewhere("it changes nothing"))),
        }
    }

    /// What the programs need after a restore, before the requests of these `exchanges` work.
    pub(super) fn forgetting(&self, exchanges: impl IntoIterator<Item = usize>) -> Option<Forgetting> {
        let known = self.forgetting.borrow();
        exchanges.into_iter().filter_map(|index| known.get(&self.operations.names[index]).copied()).max()
    }
}

impl Scene<'_> {
    pub(super) async fn forget(&self) -> Result<(), Obstacle> {
        let (lab, exchanges) = (self.lab, || self.actors.iter().map(|actor| actor.exchange));
        match lab.forgetting(exchanges()) {
            None => {}
            Some(Forgetting::Wait(time)) => sleep(time).await,
            Some(Forgetting::Restart) => {
                let steps = exchanges().flat_map(|index| &lab.exchange(index).path);
                let roles = BTreeSet::from_iter(steps.map(|step| &step.from));
                let nodes = Vec::from_iter(roles.into_iter().flat_map(|role| lab.application.nodes(role)));
                nodes.iter().copied().for_each(control::crash);
                nodes.into_iter().for_each(control::bring_up);
                lab.application.until_up(START).await.map_err(Obstacle::Spent)?;
                sleep(WARM_UP).await;
                // A start may write too.
                lab.application.restore(&self.state).await.map_err(Obstacle::Spent)?;
            }
        }
        Ok(())
    }
}
