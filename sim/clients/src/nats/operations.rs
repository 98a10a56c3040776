//! What clients and operators of JetStream do beside plain messages.

use super::stream::ROLLUP;
use super::{CONSUMER, Connection, Delivered, description, entry};
use crate::leader::Replica as _;
use crate::messages::{self, Place};
use crate::mix::{self, one_of, operations};
use crate::{QUEUE, Trouble, value};
use serde_json::json;
use sim::history::{Entry, Fact, Id, Risk};
use sim::node::record;
use sim::rng::Stream;
use std::cell::Cell;
use std::time::Duration;

operations! {
    first prepare
    users {
        "compare" 25 => compare,
        "batch" 8 => batch,
        "rollup" 6 => rollup,
        "get" 15 => get,
        "replay" 3 => replay,
        "delete" 12 => delete,
        "purge" 2 => purge,
    }
    operators {
        "step-down" 5 => step_down,
        "scale" 3 => scale,
        "update" 2 => update,
        "other-streams" 3 => make_or_delete_other,
    }
}

const COMPARED: &str = "hogwash.compared";
/// JetStream's error for a subject whose last message isn't the expected one.
const WRONG_LAST: u64 = 10_071;
/// What a further consumer reads at most, and in which time.
const REPLAYED_MOST: usize = 50;
const REPLAY_TIME: Duration = Duration::from_millis(500);

thread_local! {
    /// The last known message on [`COMPARED`]. Each world has its own thread.
    static LAST_COMPARED: Cell<u64> = const { Cell::new(0) };
    static IS_SHRUNK: Cell<bool> = const { Cell::new(false) };
}

/// The confirmed message after which one of these numbers of others were confirmed.
fn aged(rng: &mut Stream, ages: &[usize]) -> Result<Entry, Trouble> {
    messages::confirmed_lately(one_of(rng, ages))
        .ok_or_else(|| Trouble::unavailable("too little is confirmed yet"))
}

fn recent(rng: &mut Stream) -> Result<Entry, Trouble> {
    aged(rng, &[0, 0, 1, 3, 10, 30, 60])
}

impl Connection {
    fn needs(&self, word: &str) -> Result<(), Trouble> {
        self.obstacle(word).map_or(Ok(()), |why| Err(Trouble::refused(501, why)))
    }

    fn confirm(&self, id: Id, position: u64) {
        messages::confirm(id, Some(Place { position, replica: self.node.clone() }), &self.settings);
    }

    /// Publishes only if no other message has come on the subject.
    async fn compare(&mut self, _: &mut Stream) -> Result<(), Trouble> {
        self.needs("compare")?;
        let (id, expected) = (mix::next_id(), LAST_COMPARED.get().to_string());
        messages::send(id, QUEUE);
        let body = value::of(id, self.settings.value_bytes);
        match self.append(id, COMPARED, &[("Nats-Expected-Last-Subject-Sequence", &expected)], &body).await? {
            Ok(position) => {
                LAST_COMPARED.set(position);
                self.confirm(id, position);
            }
            Err(error) if error["err_code"] == WRONG_LAST => {
                record(Fact::Abort { id, failed: false });
                self.count_settled(COMPARED);
                LAST_COMPARED.set(
                    description(&error).rsplit(' ').next().and_then(|last| last.parse().ok()).unwrap_or(0),
                );
            }
            Err(_) => {}
        }
        Ok(())
    }

    /// Publishes several messages atomically. Only the last has an answer.
    async fn batch(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        self.needs("batch")?;
        let ids = Vec::from_iter((0..one_of(rng, &[2, 4, 10])).map(|_| mix::next_id()));
        let name = ids[0].to_string();
        for (number, id) in (1..).zip(&ids) {
            let (body, subject, sequence) =
                (value::of(*id, self.settings.value_bytes), self.subject(*id), number.to_string());
            let headers =
                [("Nats-Batch-Id", &*name), ("Nats-Batch-Sequence", &sequence), ("Nats-Batch-Commit", "1")];
            messages::send(*id, QUEUE);
            if number < ids.len() {
                self.count_attempt(*id, &subject);
                self.wire
                    .send(self.packet(&subject, &headers[..2], &body, false))
                    .await
                    .map_err(Trouble::unknown)?;
            } else if let Ok(last) = self.append(*id, &subject, &headers, &body).await? {
                ids[..number - 1].iter().for_each(|id| self.count_settled(&self.subject(*id)));
                ids.iter()
                    .zip((last + 1).saturating_sub(number as u64)..)
                    .for_each(|(id, position)| self.confirm(*id, position));
            }
        }
        Ok(())
    }

    async fn rollup(&mut self, _: &mut Stream) -> Result<(), Trouble> {
        self.needs("rollup")?;
        let id = mix::next_id();
        messages::send(id, QUEUE);
        let body = value::of(id, self.settings.value_bytes);
        if let Ok(position) = self.append(id, ROLLUP, &[("Nats-Rollup", "sub")], &body).await? {
            self.confirm(id, position);
        }
        Ok(())
    }

    async fn get(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        let request = json!({"seq": recent(rng)?.position}).to_string();
        let answer = self.demand(&format!("STREAM.MSG.GET.{QUEUE}"), &request).await?;
        let entries = vec![entry(&answer["message"], &self.settings)];
        record(Fact::Fetch { queue: QUEUE.to_owned(), replica: self.node.clone(), entries });
        Ok(())
    }

    /// Reads again through an ephemeral push consumer, which any replica may serve.
    async fn replay(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        self.needs("replay")?;
        let newest = recent(rng)?.position;
        let from = rng.below(0..newest.max(1)) + 1;
        let config = json!({
            "deliver_subject": self.inbox, "deliver_policy": "by_start_sequence", "opt_start_seq": from, "ack_policy": "none"
        });
        let request = json!({"stream_name": QUEUE, "config": config}).to_string();
        let packet = self.packet(&format!("$JS.API.CONSUMER.CREATE.{QUEUE}"), &[], &request, true);
        self.wire.send(packet).await.map_err(Trouble::unknown)?;
        let mut entries = Vec::new();
        let reading = async {
            while let (true, Ok(message)) = (entries.len() < REPLAYED_MOST, self.next().await) {
                let Some(Delivered { position, number, .. }) = Delivered::of(&message.reply) else {
                    continue;
                };
                // A route between servers may drop what is pushed.
                if number != entries.len() as u64 + 1 {
                    return;
                }
                entries.push(Entry::new(position, value::owner(&message.body, self.settings.value_bytes)));
            }
        };
        let _ = sim::time::timeout(REPLAY_TIME, reading).await;
        self.wire.close();
        if !entries.is_empty() {
            record(Fact::Fetch { queue: QUEUE.to_owned(), replica: self.node.clone(), entries });
        }
        Ok(())
    }

    async fn delete(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        let Entry { position, id, .. } = recent(rng)?;
        messages::allow_removal_of(id);
        let request = json!({"seq": position, "no_erase": rng.chance(0.5)});
        self.demand(&format!("STREAM.MSG.DELETE.{QUEUE}"), &request.to_string()).await?;
        record(Fact::Removed { id });
        Ok(())
    }

    /// Deletes all before a message. Mostly that is an old one, or the consumer would get hardly any.
    async fn purge(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        // A purge up to the first message is one of all.
        let Some(before) =
            Some(aged(rng, &[1, 60, 120, 120, 250, 250])?.position).filter(|before| *before > 1)
        else {
            return Ok(());
        };
        let doomed = messages::allow_removal(QUEUE, |message| message.may_be_before(before));
        self.demand(&format!("STREAM.PURGE.{QUEUE}"), &json!({"seq": before}).to_string()).await?;
        doomed.into_iter().for_each(|id| record(Fact::Removed { id }));
        Ok(())
    }

    async fn step_down(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        self.needs("step-down")?;
        let request = match rng.chance(0.7) {
            true => format!("STREAM.LEADER.STEPDOWN.{QUEUE}"),
            false => format!("CONSUMER.LEADER.STEPDOWN.{QUEUE}.{CONSUMER}"),
        };
        self.demand(&request, "").await.map(drop)
    }

    pub(super) async fn set_replicas(&mut self, replicas: usize) -> Result<(), Trouble> {
        let mut config = self.stream_config();
        (config["num_replicas"], config["description"]) =
            (json!(replicas), json!(mix::next_id().to_string()));
        self.demand(&format!("STREAM.UPDATE.{QUEUE}"), &config.to_string()).await.map(drop)
    }

    /// Takes replicas away, and gives them back.
    async fn scale(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        self.needs("scale")?;
        if IS_SHRUNK.replace(true) {
            return Ok(());
        }
        let (all, pause) = (self.replicas(), rng.duration(Duration::from_millis(300)..mix::WAITS_AT_MOST));
        let text =
            "an operator has taken replicas away for a moment; the workload's operation `scale` does so"
                .to_owned();
        record(Fact::Caveat { queue: QUEUE.to_owned(), risk: Risk::LostDisk, text });
        mix::undo_later(&self.settings, pause, move |settings, endpoint| async move {
            Self::connect(&settings, &endpoint).await?.set_replicas(all).await?;
            IS_SHRUNK.set(false);
            Ok(())
        });
        self.set_replicas(usize::try_from(rng.below(1..all as u64)).unwrap_or(1)).await
    }

    /// Changes only the stream's description.
    async fn update(&mut self, _: &mut Stream) -> Result<(), Trouble> {
        self.needs("update")?;
        self.set_replicas(self.replicas()).await
    }

    /// Keeps the cluster's own log of streams busy.
    async fn make_or_delete_other(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        let name = format!("{QUEUE}-other-{}", rng.below(0..3));
        let config = json!({"name": name, "num_replicas": one_of(rng, &[1, self.replicas()])});
        match rng.chance(0.6) {
            true => self.demand(&format!("STREAM.CREATE.{name}"), &config.to_string()).await.map(drop),
            false => self.demand(&format!("STREAM.DELETE.{name}"), "").await.map(drop),
        }
    }
}
