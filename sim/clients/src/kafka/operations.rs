//! What producers, readers and operators of Kafka do beside plain messages.

use super::requests::trouble;
use super::{Connection, known, topic};
use crate::leader::Replica as _;
use crate::mix::{self, one_of, operations};
use crate::{Trouble, messages, value};
use sim::history::{Fact, Lag};
use sim::rng::Stream;
use sim::time::Instant;
use std::cell::Cell;
use std::time::Duration;

operations! {
    first prepare
    users {
        "acks-0" 15 => produce_unanswered,
        "acks-1" 25 => produce_to_leader,
        "reread" 15 => reread,
        "follow" 15 => follow,
    }
    operators {
        "delete-records" 2 => delete_records,
        "move-leader" 3 => move_leader,
        "replace-replica" 2 => replace_replica,
    }
}

const FOLLOW_WAIT_MS: i32 = 500;

thread_local! {
    /// Whether a replica is taken away. Each world has its own thread.
    static IS_SHRUNK: Cell<bool> = const { Cell::new(false) };
}

impl Connection {
    /// A partition with its replicas, as they are now.
    async fn any_partition(&mut self, rng: &mut Stream) -> Result<(i32, Vec<i32>), Trouble> {
        let partition = one_of(rng, &self.partitions().await?);
        Ok((partition, self.metadata().await?.partitions[&partition].replicas.clone()))
    }

    /// Kafka doesn't promise to keep such a message, so its answer is no confirmation. Once it was read, it must stay.
    async fn produce_with(&mut self, acks: i16, rng: &mut Stream) -> Result<(), Trouble> {
        let (id, (partition, _)) = (mix::next_id(), self.any_partition(rng).await?);
        self.produce(id, &value::of(id, self.settings.value_bytes), partition, acks).await.map(drop)
    }

    async fn produce_unanswered(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        self.produce_with(0, rng).await
    }

    async fn produce_to_leader(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        self.produce_with(1, rng).await
    }

    /// Reads old or recent messages from any replica.
    async fn reread(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        let (partition, replicas) = self.any_partition(rng).await?;
        let broker = self.broker(one_of(rng, &replicas)).await?;
        let (first, top) = known(partition, |it| (it.deleted_before, it.top));
        let offsets = [top, top.saturating_sub(10).max(first), rng.below(first..top.max(first) + 1)];
        self.read(&broker, partition, one_of(rng, &offsets), 0, Lag::Follower).await.map(drop)
    }

    /// Waits at the end of one replica, as a consumer in its rack does. So it gets a message at the moment when that replica shows it.
    async fn follow(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        let (partition, replicas) = self.any_partition(rng).await?;
        let (id, begun) = (one_of(rng, &replicas), Instant::now());
        let broker = self.broker(id).await?;
        while begun.elapsed() < mix::WAITS_AT_MOST / 2 {
            let offset = known(partition, |it| it.deleted_before.max(*it.followed.entry(id).or_default()));
            let records = self
                .read(&broker, partition, offset, FOLLOW_WAIT_MS, Lag::Follower)
                .await?
                .map_err(trouble)?;
            let next = records.last().map_or(offset, |(last, _)| last + 1);
            known(partition, |it| it.followed.insert(id, next));
        }
        Ok(())
    }

    /// Deletes a part of what the reader has handled, and then asks for the last of that.
    async fn delete_records(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        let (partition, _) = self.any_partition(rng).await?;
        let (before, leader) =
            (known(partition, |it| it.position.min(it.top) / 2), self.leader(partition).await?);
        let doomed = topic::allow_deletion(partition, before);
        let request = format!("delete the records of partition {partition} before {before}");
        let deleting =
            async { self.link(&leader).await?.delete_records(partition, before).await?.map_err(trouble) };
        mix::recorded(leader.node.clone(), request, deleting).await?;
        doomed.into_iter().for_each(messages::confirm_removal);
        let Some(last) = before.checked_sub(1) else { return Ok(()) };
        self.read(&leader, partition, last, 0, Lag::Leader).await.map(drop)
    }

    /// The partition whose replicas an operator may change now.
    async fn replicated(&mut self, rng: &mut Stream, least: usize) -> Result<(i32, Vec<i32>), Trouble> {
        self.metadata = None;
        let (partition, mut replicas) = self.any_partition(rng).await?;
        if IS_SHRUNK.get() {
            return Err(Trouble::unavailable("a replica is being replaced"));
        } else if replicas.len() < least {
            let why = format!("the topic has fewer than {least} replicas");
            // This broker may not know yet that a replica is back.
            return Err(if topic::replicas(partition) < least {
                Trouble::refused(400, why)
            } else {
                Trouble::unavailable(why)
            });
        }
        rng.shuffle(&mut replicas);
        Ok((partition, replicas))
    }

    pub(super) async fn reassign(&mut self, partition: i32, replicas: &[i32]) -> Result<(), Trouble> {
        let controller = self.controller().await?;
        sim::node::record(Fact::Handover {});
        let request = format!("reassign partition {partition} to {replicas:?}");
        let assigning =
            async { self.link(&controller).await?.reassign(partition, replicas).await?.map_err(trouble) };
        mix::recorded(controller.node.clone(), request, assigning).await
    }

    async fn move_leader(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        let (partition, replicas) = self.replicated(rng, topic::replicas(0).max(2)).await?;
        self.reassign(partition, &replicas).await?;
        let controller = self.controller().await?;
        let electing = async { self.link(&controller).await?.elect_preferred(partition).await };
        mix::recorded(
            controller.node.clone(),
            format!("elect the preferred leader of partition {partition}"),
            electing,
        )
        .await
    }

    /// Takes a replica away, and gives it back empty.
    async fn replace_replica(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        let (partition, replicas) = self.replicated(rng, 3).await?;
        let (all, pause) = (replicas.clone(), rng.duration(Duration::from_millis(300)..mix::WAITS_AT_MOST));
        IS_SHRUNK.set(true);
        mix::undo_later(&self.settings, pause, move |settings, endpoint| {
            let all = all.clone();
            async move {
                Self::connect(&settings, &endpoint).await?.reassign(partition, &all).await?;
                IS_SHRUNK.set(false);
                Ok(())
            }
        });
        self.reassign(partition, &replicas[1..]).await
    }
}
