//! Reads of the stream beside those of its consumer.

use super::operations::recent;
use super::stream::NO_MESSAGE;
use super::{Connection, Delivered, description, entry};
use crate::{QUEUE, Trouble, messages, value};
use serde_json::{Value, json};
use sim::history::{Entry, Fact, Lag};
use sim::node::record;
use sim::rng::Stream;
use sim::time::Instant;
use std::ops::RangeInclusive;
use std::time::Duration;

/// What a further consumer reads at most, and in which time.
const REPLAYED_MOST: usize = 50;
const REPLAY_TIME: Duration = Duration::from_millis(500);

impl Connection {
    /// Records that a request at `asked` has got these `entries` as all within `positions`, from the leader or a `follower`.
    pub(super) fn record_read(
        &self,
        positions: RangeInclusive<u64>,
        entries: Vec<Entry>,
        asked: Instant,
        follower: Option<String>,
    ) {
        let lag = if follower.is_some() { Lag::Follower } else { Lag::Leader };
        let (queue, replica) = (QUEUE.to_owned(), follower.unwrap_or_else(|| self.node.clone()));
        if Self::is_own() {
            let (from, to) = positions.into_inner();
            let (took_ns, lag) = (messages::took_ns(asked), self.lag(lag));
            record(Fact::Scan { queue, replica, from, to, entries, took_ns, lag });
        } else if !entries.is_empty() {
            record(Fact::Fetch { queue, replica, entries });
        }
    }

    /// The message that `request` names, unless the stream has none.
    async fn stored(&mut self, request: &Value) -> Result<Option<Entry>, Trouble> {
        match self.call(&format!("$JS.API.STREAM.MSG.GET.{QUEUE}"), &request.to_string()).await? {
            Ok(answer) => Ok(Some(entry(&answer["message"], &self.settings))),
            Err(error) if error["err_code"] == NO_MESSAGE => Ok(None),
            Err(error) => Err(Trouble::unavailable(description(&error))),
        }
    }

    pub(super) async fn get(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        let (position, asked) = (recent(rng)?.position, Instant::now());
        let found = self.stored(&json!({"seq": position})).await?;
        self.record_read(position..=position, Vec::from_iter(found), asked, None);
        // A leader that has a later message can't be behind.
        if found.is_none()
            && let Some(next) = self.stored(&json!({"seq": position, "next_by_subj": ">"})).await?
        {
            self.record_read(position..=next.position.max(position), vec![next], asked, None);
        }
        Ok(())
    }

    /// Reads again through an ephemeral push consumer, which any replica may serve.
    pub(super) async fn replay(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        self.needs("replay")?;
        let (newest, asked) = (recent(rng)?.position, Instant::now());
        let from = rng.below(0..newest.max(1)) + 1;
        let config = json!({
            "deliver_subject": self.inbox, "deliver_policy": "by_start_sequence", "opt_start_seq": from, "ack_policy": "none"
        });
        let request = json!({"stream_name": QUEUE, "config": config}).to_string();
        let packet = self.packet(&format!("$JS.API.CONSUMER.CREATE.{QUEUE}"), &[], &request, true);
        self.wire.send(packet).await.map_err(Trouble::unknown)?;
        let (mut entries, mut server) = (Vec::new(), (self.replicas() == 1).then(|| self.node.clone()));
        let reading = async {
            while let (true, Ok(message)) = (entries.len() < REPLAYED_MOST, self.next().await) {
                let Some(Delivered { position, number, .. }) = Delivered::of(&message.reply) else {
                    let created = serde_json::from_str::<Value>(&message.body).unwrap_or_default();
                    server = created["cluster"]["leader"].as_str().map(str::to_owned).or(server.take());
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
        // A node passes on the leader's answers too, so its own name would say nothing of how far its replica has come.
        if let Some((last, server)) = entries.iter().map(|entry| entry.position).max().zip(server) {
            self.record_read(from..=last, entries, asked, Some(format!("a consumer on {server}")));
        }
        Ok(())
    }
}
