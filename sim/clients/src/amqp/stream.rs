//! Publishers that keep their channels through faults, and don't wait for one confirmation before the next message.

use super::{ACK, Connection, HEARTBEAT_SECONDS, NACK, unexpected};
use crate::mix::{self, operations};
use crate::{Broker as _, Trouble, messages, value};
use sim::history::Id;
use sim::rng::Stream;
use sim::time::timeout;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

operations! {
    users {
        "stream" 20 => start_stream,
    }
    operators {}
}

/// Messages come often enough to count as heartbeats.
const PERIOD: Duration = Duration::from_secs(HEARTBEAT_SECONDS as u64 / 2);

thread_local! {
    /// The nodes that have such a publisher. Each world has its own thread.
    static SERVING: RefCell<BTreeSet<String>> = const { RefCell::new(BTreeSet::new()) };
}

impl Connection {
    async fn start_stream(&mut self, _rng: &mut Stream) -> Result<(), Trouble> {
        if SERVING.with_borrow(|nodes| !nodes.contains(&self.endpoint.node)) {
            let mut own = Self::open(&self.settings, &self.endpoint).await?;
            sim::task::spawn(async move {
                if SERVING.with_borrow_mut(|nodes| nodes.insert(own.endpoint.node.clone())) {
                    // After an error, a later operation opens a new channel.
                    let _ = own.stream().await;
                    SERVING.with_borrow_mut(|nodes| nodes.remove(&own.endpoint.node));
                }
            });
        }
        Ok(())
    }

    /// Publishes until the final drain, or until the channel ends. The broker numbers a channel's messages from 1.
    async fn stream(&mut self) -> Result<(), Trouble> {
        let (mut unconfirmed, mut number) = (BTreeMap::new(), 0);
        while messages::is_consuming() {
            let id = mix::next_id();
            number += 1;
            unconfirmed.insert(number, id);
            let body = value::of(id, self.settings.value_bytes);
            self.send_message(id, &body).await?;
            timeout(PERIOD, self.take_answers(&mut unconfirmed)).await.unwrap_or(Ok(()))?;
        }
        Ok(())
    }

    /// An answer is about one message, or about all up to that one.
    async fn take_answers(&mut self, unconfirmed: &mut BTreeMap<u64, Id>) -> Result<(), Trouble> {
        loop {
            let (answer, fields) = self.method().await?;
            let (ACK | NACK, Some((number, [flags, ..]))) = (answer, fields.split_first_chunk::<8>()) else {
                return Err(unexpected(&answer));
            };
            let last = u64::from_be_bytes(*number);
            let first = if flags & 1 == 1 { 0 } else { last };
            for (_, id) in unconfirmed.extract_if(first..=last, |_, _| true) {
                if answer == ACK && messages::is_consuming() {
                    messages::confirm(id, None, &self.settings);
                }
            }
        }
    }
}
