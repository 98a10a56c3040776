//! What clients and operators of JetStream do beside plain messages.

use super::limits::ROLLUP;
use super::{CONSUMER, Connection, description};
use crate::leader::Replica as _;
use crate::messages::{self, Place};
use crate::mix::{self, one_of, operations};
use crate::{QUEUE, Trouble, value};
use serde_json::{Value, json};
use sim::history::{Entry, Fact, Ground, Id, Lag, Risk};
use sim::node::record;
use sim::rng::Stream;
use sim::time::Instant;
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
/// Its error while another message of the subject is being stored.
const CONTENDED: u64 = 10_164;
/// Its errors for a batch of which it stores nothing: batches are off, or this one is incomplete, invalid or too large.
const BATCH_REFUSED: [u64; 8] = [10_174, 10_175, 10_176, 10_177, 10_179, 10_199, 10_201, 10_210];
/// The share of comparisons that expect another message than the last known one.
const WRONG_ON_PURPOSE: f64 = 0.2;

thread_local! {
    /// The last two known messages on [`COMPARED`]. Each world has its own thread.
    static LAST_COMPARED: Cell<[u64; 2]> = const { Cell::new([0; 2]) };
    static IS_SHRUNK: Cell<bool> = const { Cell::new(false) };
}

/// The confirmed message after which one of these numbers of others were confirmed.
fn aged(rng: &mut Stream, ages: &[usize]) -> Result<Entry, Trouble> {
    messages::confirmed_lately(one_of(rng, ages))
        .ok_or_else(|| Trouble::unavailable("too little is confirmed yet"))
}

pub(super) fn recent(rng: &mut Stream) -> Result<Entry, Trouble> {
    aged(rng, &[0, 0, 1, 3, 10, 30, 60])
}

/// Whether a deletion has failed since there is no such message. Other failures have the same code.
fn is_not_found(error: &Value) -> bool {
    ["not found", "no message found", "EOF"].iter().any(|words| description(error).ends_with(words))
        && !description(error).starts_with("stream not")
}

impl Connection {
    pub(super) fn needs(&self, word: &str) -> Result<(), Trouble> {
        self.obstacle(word).map_or(Ok(()), |why| Err(Trouble::refused(501, why)))
    }

    /// Asks JetStream's API for a change, and records that.
    async fn administer(&mut self, request: &str, body: &str) -> Result<Value, Trouble> {
        mix::recorded(self.node.clone(), format!("{request} {body}"), self.demand(request, body)).await
    }

    fn confirm(&self, id: Id, position: u64) {
        messages::confirm(id, Some(Place { position, replica: self.node.clone() }), &self.settings);
    }

    /// Publishes only if no other message has come on the subject. Sometimes it expects a wrong one on purpose.
    async fn compare(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        self.needs("compare")?;
        let [before, known] = LAST_COMPARED.get();
        let wrong = one_of(rng, &[0, before, known + 1, known + 1000]);
        let (id, last) = (mix::next_id(), if rng.chance(WRONG_ON_PURPOSE) { wrong } else { known });
        messages::send(id, QUEUE);
        record(Fact::PublishIf { id, subject: COMPARED.to_owned(), last });
        let (body, expected) = (value::of(id, self.settings.value_bytes), last.to_string());
        let headers = [("Nats-Expected-Last-Subject-Sequence", &*expected)];
        let learn = |last| LAST_COMPARED.set([if last == known { before } else { known }, last]);
        match self.append(id, true, COMPARED, &headers, &body).await? {
            Ok(position) => {
                learn(position);
                self.confirm(id, position);
            }
            Err(error) if error["err_code"] == WRONG_LAST => {
                self.count_settled(COMPARED);
                match description(&error).rsplit(' ').next().and_then(|last| last.parse().ok()) {
                    Some(last) => {
                        learn(last);
                        record(Fact::Mismatch { id, last, lag: self.lag(Lag::Leader) });
                    }
                    None => messages::reject(id, Ground::Contention),
                }
            }
            Err(error) if error["err_code"] == CONTENDED => {
                self.count_settled(COMPARED);
                messages::reject(id, Ground::Contention);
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
            record(Fact::Batch { id: *id, first: ids[0] });
            if number < ids.len() {
                self.count_attempt(*id, &subject);
                self.wire
                    .send(self.packet(&subject, &headers[..2], &body, false))
                    .await
                    .map_err(Trouble::unknown)?;
                continue;
            }
            match self.append(*id, true, &subject, &headers, &body).await? {
                Ok(last) => {
                    for (own, position) in ids.iter().zip((last + 1).saturating_sub(number as u64)..) {
                        if own != id {
                            self.count_stored(Entry::new(position, *own), &self.subject(*own));
                        }
                        self.confirm(*own, position);
                    }
                }
                Err(error) if BATCH_REFUSED.iter().any(|code| error["err_code"] == *code) => {
                    for own in &ids {
                        self.count_settled(&self.subject(*own));
                        messages::reject(*own, Ground::Other);
                    }
                }
                Err(_) => {}
            }
        }
        Ok(())
    }

    async fn rollup(&mut self, _: &mut Stream) -> Result<(), Trouble> {
        self.needs("rollup")?;
        let id = mix::next_id();
        messages::send(id, QUEUE);
        let body = value::of(id, self.settings.value_bytes);
        if let Ok(position) = self.append(id, true, ROLLUP, &[("Nats-Rollup", "sub")], &body).await? {
            self.confirm(id, position);
        }
        Ok(())
    }

    async fn delete(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        let (Entry { position, id, .. }, asked) = (recent(rng)?, Instant::now());
        messages::allow_removal_of(id);
        let request = json!({"seq": position, "no_erase": rng.chance(0.5)}).to_string();
        match self.call(&format!("$JS.API.STREAM.MSG.DELETE.{QUEUE}"), &request).await? {
            Ok(_) => messages::confirm_removal(id),
            Err(error) if Self::is_own() && is_not_found(&error) => {
                messages::reject_removal(id);
                self.record_read(position..=position, Vec::new(), asked, None);
            }
            Err(error) => return Err(Trouble::unavailable(description(&error))),
        }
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
        self.administer(&format!("STREAM.PURGE.{QUEUE}"), &json!({"seq": before}).to_string()).await?;
        doomed.into_iter().for_each(messages::confirm_removal);
        Ok(())
    }

    async fn step_down(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        self.needs("step-down")?;
        let request = match rng.chance(0.7) {
            true => format!("STREAM.LEADER.STEPDOWN.{QUEUE}"),
            false => format!("CONSUMER.LEADER.STEPDOWN.{QUEUE}.{CONSUMER}"),
        };
        record(Fact::Handover {});
        self.administer(&request, "").await.map(drop)
    }

    pub(super) async fn set_replicas(&mut self, replicas: usize) -> Result<(), Trouble> {
        if self.uses("scale") {
            record(Fact::Handover {});
        }
        let mut config = self.stream_config();
        (config["num_replicas"], config["description"]) =
            (json!(replicas), json!(mix::next_id().to_string()));
        self.administer(&format!("STREAM.UPDATE.{QUEUE}"), &config.to_string()).await.map(drop)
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
            true => self.administer(&format!("STREAM.CREATE.{name}"), &config.to_string()).await.map(drop),
            false => self.administer(&format!("STREAM.DELETE.{name}"), "").await.map(drop),
        }
    }
}
