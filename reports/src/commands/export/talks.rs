//! What hogwash's clients have sent to servers, and what they got back, as bytes. So the script needs to know no protocol.

use crate::run::past::PastRun;
use sim::description::Workload;
use sim::history::{Fact, NodeIndex};
use sim::inspect::{Packet, Payload};
use sim::net::tap::Stream;
use sim::plan::Plan;
use std::collections::BTreeMap;

/// One connection.
pub(super) struct Talk {
    pub(super) server: NodeIndex,
    pub(super) port: u16,
    pub(super) turns: Vec<Turn>,
    /// When the client has closed it.
    pub(super) closed_ns: Option<u64>,
}

/// Bytes that a client sends, and all that the server sends until the client's next.
pub(super) struct Turn {
    pub(super) at_ns: u64,
    pub(super) sent: Vec<u8>,
    pub(super) answer: Vec<u8>,
}

#[derive(Default)]
pub(super) struct Talks {
    pub(super) all: Vec<Talk>,
    open: BTreeMap<Stream, usize>,
    /// The nodes of hogwash's clients, and that of their adapter.
    pub(super) clients: Vec<NodeIndex>,
    healed_ns: u64,
}

impl Talks {
    pub(super) fn of(run: &PastRun) -> Self {
        let Plan { nodes, settings, .. } = &run.plan;
        let adapter =
            Workload::of(settings).adapter(settings.get(Workload::ADAPTER_KEY).map_or("", String::as_str));
        Self {
            clients: (0..)
                .map(NodeIndex)
                .zip(nodes)
                .filter(|(_, node)| node.is_client() || adapter == Some(&node.role))
                .map(|(index, _)| index)
                .collect(),
            healed_ns: run
                .events()
                .find(|event| event.fact == Fact::Healed {})
                .map_or(u64::MAX, |event| event.at_ns),
            ..Self::default()
        }
    }

    pub(super) fn add(&mut self, Packet { at_ns, nodes: [from, to], addresses, stream, payload }: Packet) {
        let Some((stream, is_of_caller)) = stream else { return };
        if payload == Payload::Open && is_of_caller {
            let port = addresses[1].port();
            // After the faults, an agent on each node reads what its replica holds.
            let is_agent =
                from == to && at_ns >= self.healed_ns && self.all.iter().any(|talk| talk.port == port);
            // Those agents listen on a privileged port.
            if is_agent || self.clients.contains(&from) && port > 1 {
                self.open.insert(stream, self.all.len());
                self.all.push(Talk { server: to, port, turns: Vec::new(), closed_ns: None });
            }
        }
        let Some(talk) = self.open.get(&stream).map(|index| &mut self.all[*index]) else { return };
        let (bytes, ends) = match &payload {
            Payload::Data(bytes, ends) => (&bytes[..], *ends),
            other => (&[][..], *other == Payload::Reset),
        };
        match (is_of_caller, talk.turns.last_mut()) {
            _ if bytes.is_empty() => {}
            (true, _) => talk.turns.push(Turn { at_ns, sent: bytes.to_vec(), answer: Vec::new() }),
            (false, Some(turn)) => turn.answer.extend(bytes),
            // The server speaks first.
            (false, None) => talk.turns.push(Turn { at_ns, sent: Vec::new(), answer: bytes.to_vec() }),
        }
        if ends && is_of_caller {
            talk.closed_ns.get_or_insert(at_ns);
        }
    }

    /// The port at which clients have first asked `server`.
    pub(super) fn port(&self, server: NodeIndex) -> Option<u16> {
        self.all.iter().find(|talk| talk.server == server).map(|talk| talk.port)
    }

    /// The number of turns with which `talk` begins as most connections to its port do. A new connection needs that greeting.
    pub(super) fn greeting(&self, talk: &Talk) -> usize {
        let others =
            Vec::from_iter(self.all.iter().filter(|other| other.port == talk.port && other.has_spoken()));
        let is_usual = |count: &usize| {
            let sent =
                |talk: &Talk| Vec::from_iter(talk.turns.iter().take(*count).map(|turn| turn.sent.clone()));
            let own = sent(talk);
            2 * others.iter().filter(|other| sent(other) == own).count() > others.len().max(2)
        };
        (1..=talk.turns.len()).take_while(is_usual).count()
    }
}

impl Talk {
    /// A check whether a server is ready says nothing.
    pub(super) fn has_spoken(&self) -> bool {
        self.turns.iter().any(|turn| !turn.sent.is_empty())
    }
}
