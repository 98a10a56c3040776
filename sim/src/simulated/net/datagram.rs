//! Datagrams, which can be lost or reordered, or dropped when a buffer is full.

use super::bound::Place;
use super::link::damaged;
use super::network::Network;
use crate::history::NodeIndex;
use crate::simulated::activity::{self, Activity};
use crate::simulated::event_queue::{self, EventQueue};
use crate::simulated::faults::marks;
use crate::simulated::kernel::Kernel;
use crate::simulated::names::Address;
use bytes::Bytes;
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::task::Waker;

/// Linux's hop limit and traffic class.
pub(super) const MARKS: [u8; 2] = [64, 0];

/// Bytes of a refused datagram that ICMP returns, and the number of refusals that a socket keeps.
const QUOTED_BYTES: usize = 520;
const ERRORS_MAX: usize = 256;

/// A datagram in flight.
#[derive(Clone)]
pub(crate) struct Datagram {
    pub(super) nodes: [NodeIndex; 2],
    /// The sender's address, and the receiver's.
    pub(super) addresses: [SocketAddr; 2],
    /// Its hop limit and traffic class.
    pub(super) marks: [u8; 2],
    pub(super) bytes: Bytes,
    /// Whether it is an ICMP message: no socket receives datagrams at that port.
    pub(super) refuses: bool,
    /// Whether it overtakes no earlier one of this kind, unless a fault reorders packets.
    pub(super) is_in_order: bool,
}

/// A bound port with its received datagrams.
#[derive(Default)]
pub(super) struct Socket {
    pub(super) received: VecDeque<Datagram>,
    pub(super) received_bytes: usize,
    /// Size of its receive buffer; `None`: the plan's.
    pub(super) receive_most: Option<usize>,
    /// The only other end, if connected.
    pub(super) peer: Option<(Address, SocketAddr)>,
    /// Whether the peer's host refused a datagram, until that is reported.
    pub(super) refused: bool,
    /// The refusals, if it keeps them. It gets them also if it isn't connected then.
    pub(super) errors: Option<VecDeque<Datagram>>,
    /// Number of datagrams and refusals that have arrived.
    pub(super) arrivals: u64,
    pub(super) waker: Option<Waker>,
}

impl Socket {
    /// How well it suits a sender: a connected socket only gets datagrams of its peer, and those before others.
    fn rate(&self, from: SocketAddr) -> Option<u8> {
        match self.peer {
            None => Some(0),
            Some((_, peer)) => (peer == from).then_some(1),
        }
    }
}

impl Network {
    pub(super) fn send_datagram(&mut self, event_queue: &mut EventQueue, datagram: &Datagram) {
        let ([from, to], length) = (datagram.nodes, datagram.bytes.len());
        let times = if self.links.get(from, to).duplicates() { 2 } else { 1 };
        for _ in 0..times {
            self.messages += 1;
            self.capture_datagram(event_queue.now_ns(), datagram);
            let is_lost = self.links.get(from, to).loses();
            activity::tell(|| {
                let lost = is_lost || !self.passes(from, to);
                let port = datagram.addresses[1].port();
                (event_queue.now_ns(), Activity::Message { from, to, port, bytes: length, lost })
            });
            if is_lost {
                continue;
            }
            let mut copy = Box::new(datagram.clone());
            if let Some(bit) = self.links.get(from, to).damages(length) {
                copy.bytes = damaged(&copy.bytes, bit);
            }
            let mut arrives_ns = self.arrival_ns(event_queue.now_ns(), from, to, length);
            if datagram.is_in_order {
                arrives_ns = self.links.get(from, to).in_order_ns(arrives_ns);
            }
            event_queue.push(arrives_ns, event_queue::QueuedEvent::Net(super::NetEvent::Datagram(copy)));
        }
    }

    pub(super) fn datagram_arrives(&mut self, event_queue: &mut EventQueue, datagram: Datagram) {
        let ([from, to], [source, target]) = (datagram.nodes, datagram.addresses);
        let cut = self.links.get(from, to).cut;
        let buffer_bytes = self.buffer_bytes;
        let host = self.host(to);
        if cut || !host.powered {
            return;
        }
        let place = host
            .sockets
            .find((target.ip(), target.port()), (from, source.port()), |socket| socket.rate(source));
        let Some(socket) = place.and_then(|place| host.sockets.get(place)) else {
            if !datagram.refuses {
                self.refuse_datagram(event_queue, &datagram);
            }
            return;
        };
        let length = datagram.bytes.len();
        if datagram.refuses {
            socket.refused = true;
            if let Some(errors) = socket.errors.as_mut().filter(|errors| errors.len() < ERRORS_MAX) {
                errors.push_back(datagram);
            }
        } else if socket.received_bytes + length <= socket.receive_most.unwrap_or(buffer_bytes) {
            socket.received_bytes += length;
            socket.received.push_back(datagram);
        } else {
            return;
        }
        socket.arrivals += 1;
        socket.waker.take().into_iter().for_each(Waker::wake);
    }

    /// No socket is bound to the target. Only a sender that is connected or keeps errors gets one.
    fn refuse_datagram(&mut self, event_queue: &mut EventQueue, datagram: &Datagram) {
        let ([from, to], [source, target]) = (datagram.nodes, datagram.addresses);
        let is_connected = self
            .host(from)
            .sockets
            .at(source.port())
            .any(|socket| socket.peer == Some((Address::Node(to), target)));
        let keeps_errors = self.host(from).sockets.at(source.port()).any(|socket| socket.errors.is_some());
        if is_connected || keeps_errors {
            let quoted_bytes = if keeps_errors { datagram.bytes.len().min(QUOTED_BYTES) } else { 0 };
            let refusal = Datagram {
                nodes: [to, from],
                addresses: [target, source],
                marks: MARKS,
                bytes: datagram.bytes.slice(..quoted_bytes),
                refuses: true,
                is_in_order: false,
            };
            self.send_datagram(event_queue, &refusal);
        }
    }

    /// Takes the next datagram of a socket.
    fn take_datagram(&mut self, node: NodeIndex, place: Place) -> Option<Datagram> {
        let socket = self.host(node).sockets.get(place)?;
        let datagram = socket.received.pop_front()?;
        socket.received_bytes -= datagram.bytes.len();
        Some(datagram)
    }
}

/// Takes the next datagram of a socket, unless the process of `node` dies of reading it.
pub(super) fn read(kernel: &mut Kernel, node: NodeIndex, place: Place) -> Option<Datagram> {
    let datagram = kernel.net.take_datagram(node, place)?;
    let dies = kernel.armed.has_marks
        && marks::read(kernel, node, marks::Source::Peer(datagram.nodes[0]), &[], &datagram.bytes);
    (!dies).then_some(datagram)
}
