//! Communication between replicas: Paxos messages and snapshots.

use super::shared::Shared;
use crate::config::Agent;
use crate::queue::log::Snapshot;
use crate::queue::paxos::{Message, Replica, Slot};
use crate::queue::protocol::PEERS_PORT;
use crate::rpc::{self, Incoming, Remote};
use bytes::{Bytes, BytesMut};
use serde::{Deserialize, Serialize};
use sim::history::NodeIndex;
use sim::net::TcpListener;
use sim::stack::Deployment;
use sim::time::Instant;
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

/// Minimum interval between snapshots to one peer, since the last may still be in flight.
const SNAPSHOT_EVERY: Duration = Duration::from_secs(3);

/// A frame between replicas, with the sender's index.
#[derive(Serialize, Deserialize)]
pub(super) struct PeerFrame {
    from: Replica,
    content: Content,
}

#[derive(Serialize, Deserialize)]
enum Content {
    /// A Paxos message; a proposed value is attached.
    Paxos(Message),
    /// Part of a snapshot; its bytes are attached.
    Part { slot: Slot, part: u32, parts: u32 },
}

/// Connections to the other replicas.
pub(super) struct Peers {
    me: Replica,
    remotes: BTreeMap<Replica, Remote<PeerFrame, ()>>,
    /// Nodes of all replicas, including this one.
    nodes: Vec<NodeIndex>,
    sent_snapshot: BTreeMap<Replica, Instant>,
    /// Size of a snapshot's parts, unless that makes too many.
    part_bytes: usize,
}

impl Peers {
    /// Connections from replica `me`. A peer that is silent for `silence_max` is reconnected.
    pub(super) fn new(
        deployment: &Deployment,
        me: Replica,
        silence_max: Duration,
        part_bytes: usize,
    ) -> Self {
        let nodes = (0..).zip(deployment.of_role("queue"));
        let others = nodes.filter(|(replica, _)| *replica != me);
        let remotes =
            others.map(|(replica, node)| (replica, Remote::new(&node.name, PEERS_PORT, silence_max)));
        let all = (0..).zip(&deployment.nodes).filter(|(_, node)| node.role == "queue");
        let nodes = all.map(|(index, _)| NodeIndex(index)).collect();
        Self { me, remotes: remotes.collect(), nodes, sent_snapshot: BTreeMap::new(), part_bytes }
    }

    /// A replica's node, for histories.
    pub(super) fn node(&self, replica: Replica) -> Option<NodeIndex> {
        self.nodes.get(replica as usize).copied()
    }

    pub(super) fn send(&self, to: Replica, mut message: Message) {
        let value = value_of(&mut message).map(std::mem::take).unwrap_or_default();
        self.remotes[&to].tell(PeerFrame { from: self.me, content: Content::Paxos(message) }, value);
    }

    /// Whether the peer may get a snapshot now.
    pub(super) fn may_send_snapshot(&mut self, to: Replica) -> bool {
        let now = Instant::now();
        let before = self.sent_snapshot.get(&to);
        let may = before.is_none_or(|before| now - *before >= SNAPSHOT_EVERY);
        if may {
            self.sent_snapshot.insert(to, now);
        }
        may
    }

    pub(super) fn send_snapshot(&self, to: Replica, snapshot: &Snapshot) {
        // All parts are queued at once, and the snapshot is lost with any of them: a large one has larger parts.
        let part_bytes = self.part_bytes.max(snapshot.state.len().div_ceil(rpc::burst_max()));
        let parts = snapshot.state.len().div_ceil(part_bytes).max(1);
        for part in 0..parts {
            let end = ((part + 1) * part_bytes).min(snapshot.state.len());
            let bytes = snapshot.state.slice(part * part_bytes..end);
            let number = |count| u32::try_from(count).expect("a snapshot has fewer than 2^32 parts");
            let content = Content::Part { slot: snapshot.slot, part: number(part), parts: number(parts) };
            self.remotes[&to].tell(PeerFrame { from: self.me, content }, bytes);
        }
    }
}

/// A proposed value, which is attached to the message instead of copied.
fn value_of(message: &mut Message) -> Option<&mut Bytes> {
    match message {
        Message::Accept { value, .. } => Some(value),
        _ => None,
    }
}

/// Receives frames of other replicas until the port fails.
pub(super) async fn listen(
    listener: TcpListener,
    replicas: u32,
    replica: Shared,
    agent: &Arc<Agent>,
) -> io::Result<()> {
    let door = agent.door(
        move |incoming: Incoming<PeerFrame, ()>| {
            let PeerFrame { from, content } = incoming.request;
            if from >= replicas {
                return;
            }
            replica.event(|replica, now| match content {
                Content::Paxos(mut message) => {
                    if let Some(value) = value_of(&mut message) {
                        *value = incoming.blob;
                    }
                    replica.message(now, from, message);
                }
                Content::Part { slot, part, parts } => replica.part(slot, part, parts, incoming.blob),
            });
        },
        |()| false,
    );
    rpc::listen(listener, door).await
}

/// An incoming snapshot.
#[derive(Default)]
pub(super) struct Assembly {
    slot: Slot,
    parts: Vec<Bytes>,
}

impl Assembly {
    /// Adds the next part, in order. Returns the snapshot when it is complete.
    pub(super) fn add(&mut self, slot: Slot, part: u32, parts: u32, bytes: Bytes) -> Option<Snapshot> {
        if part == 0 {
            (self.slot, self.parts) = (slot, Vec::new());
        }
        if slot != self.slot || part as usize != self.parts.len() {
            return None;
        }
        self.parts.push(bytes);
        if self.parts.len() < parts as usize {
            return None;
        }
        let mut state = BytesMut::new();
        self.parts.drain(..).for_each(|part| state.extend_from_slice(&part));
        Some(Snapshot { slot, state: state.freeze() })
    }
}

#[cfg(test)]
mod message_tests {
    use super::*;
    use crate::wire::messages::{are_no_reason_to_panic, is_never_misread};
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn messages_are_read_as_they_were_written_or_not_at_all(
            at: prop::sample::Index,
            bytes in prop::collection::vec(prop_oneof![0_u8..4, any::<u8>()], 0..80),
        ) {
            let content = Content::Part { slot: 9, part: 1, parts: 300 };
            is_never_misread(&PeerFrame { from: 2, content }, at);
            are_no_reason_to_panic::<PeerFrame>(&bytes);
        }
    }
}
