//! The three-way handshake: a call, an answer, and its acknowledgement. Lost packets are sent again.

use super::address;
use super::bound::Place;
use super::capture::Payload;
use super::connection::State;
use super::connections::Token;
use super::network::{Listener, NetEvent, Network};
use crate::history::NodeIndex;
use crate::simulated::activity::{self, Activity};
use crate::simulated::event_queue::{self, EventQueue};
use crate::simulated::names::Address;
use std::io;
use std::net::IpAddr;
use std::task::Waker;

/// First retransmission timeout, which doubles each time (RFC 6298, section 2).
const AGAIN_NS: u64 = 1_000_000_000;
/// After five retransmissions, an unacknowledged answer is dropped (Linux's `tcp_synack_retries`).
const ANSWER_AGAIN_NS_MAX: u64 = 32 * AGAIN_NS;

/// A connection attempt.
pub(super) struct Attempt {
    pub(super) from: NodeIndex,
    /// Its address, and its port; `None`: any free one.
    pub(super) from_ip: IpAddr,
    pub(super) from_port: Option<u16>,
    pub(super) to: Address,
    pub(super) ip: IpAddr,
    pub(super) port: u16,
    /// `None`: the plan's.
    pub(super) timeout_ns: Option<u64>,
}

impl Attempt {
    pub(super) fn new(from: NodeIndex, to: Address, port: u16) -> Self {
        let [from_ip, ip] = [Address::Node(from), to].map(|to| address::to(to, 0).ip());
        Self { from, from_ip, from_port: None, to, ip, port, timeout_ns: None }
    }
}

impl Network {
    /// Starts to connect.
    ///
    /// # Errors
    /// `AddrNotAvailable` if the caller has no free port.
    pub(super) fn call(&mut self, event_queue: &mut EventQueue, attempt: &Attempt) -> io::Result<Token> {
        let Attempt { from, from_ip, to, ip, port, .. } = *attempt;
        let now_ns = event_queue.now_ns();
        let (to, is_void) = match to {
            Address::Node(to) => (self.listening_mate(to, (ip, port)), false),
            Address::Nobody => (from, true),
        };
        let ports = &mut self.host(from).ports;
        let from_port = match attempt.from_port {
            None => ports.take((to, port), now_ns),
            Some(own) => ports.take_this((to, port), own, now_ns).then_some(own),
        };
        let from_port = from_port.ok_or_else(|| {
            let text = "no local port is left for another connection to there";
            io::Error::new(io::ErrorKind::AddrNotAvailable, text)
        })?;
        let addresses = [(from_ip, from_port), (ip, port)];
        let token = self.connections.add((from, to), addresses, self.buffer_bytes);
        self.connection(token).expect("just added").is_void = is_void;
        let gives_up_ns = now_ns.saturating_add(attempt.timeout_ns.unwrap_or(self.connect_timeout_ns));
        self.send_call(event_queue, token, 0, gives_up_ns);
        Ok(token)
    }

    /// Sends a call for the `repeated + 1`st time.
    pub(super) fn send_call(
        &mut self,
        event_queue: &mut EventQueue,
        connection: Token,
        repeated: u32,
        gives_up_ns: u64,
    ) {
        let Some(one) = self.connection(connection) else { return };
        let (from, to, port) = (one.ends[0].node, one.ends[1].node, one.port);
        let (now_ns, is_void) = (event_queue.now_ns(), one.is_void);
        self.messages += 1;
        self.capture(now_ns, (connection, 0), |_| Some(Payload::Open));
        let is_lost = is_void || self.links.get(from, to).loses();
        if !is_void {
            activity::tell(|| {
                let lost = is_lost || !self.passes(from, to);
                (now_ns, Activity::Connect { from, to, port, lost })
            });
        }
        if !is_lost {
            let arrives_ns = self.arrival_ns(now_ns, from, to, 0);
            event_queue.push(arrives_ns, event_queue::QueuedEvent::Net(NetEvent::Call { connection }));
        }
        let again_ns = AGAIN_NS << repeated.saturating_sub(self.syn_linear_timeouts).min(20);
        let again = NetEvent::CallAgain { connection, repeated: repeated + 1, gives_up_ns };
        let at_ns = gives_up_ns.min(now_ns + again_ns);
        self.connection(connection).into_iter().for_each(|one| one.calls_again_ns = at_ns);
        event_queue.push(at_ns, event_queue::QueuedEvent::Net(again));
    }

    /// A call arrives at its host, unless it is lost.
    pub(super) fn called(&mut self, event_queue: &mut EventQueue, token: Token) {
        let Some(connection) = self.connection(token) else { return };
        let (from, to, port) = (connection.ends[0].node, connection.ends[1].node, connection.port);
        let (is_new, ip, from_port) =
            (connection.state == State::Calling, connection.ips[1], connection.from_port);
        if !self.passes(from, to) {
            return;
        }
        if is_new {
            let listeners = &mut self.host(to).listeners;
            let Some(place) = listeners.find((ip, port), (from, from_port), |_| Some(0)) else {
                // Somebody may have bound it to other addresses by mistake.
                for listener in listeners.at(port) {
                    listener.missed = true;
                    listener.waker.take().into_iter().for_each(Waker::wake);
                }
                self.capture(event_queue.now_ns(), (token, 1), |_| Some(Payload::Reset));
                let told_ns = self.arrival_ns(event_queue.now_ns(), to, from, 0);
                if self.answer_passes(to, from) {
                    event_queue.push(
                        told_ns,
                        event_queue::QueuedEvent::Net(NetEvent::Refusal { connection: token }),
                    );
                }
                return;
            };
            if listeners.get(place).is_some_and(|listener| listener.is_full()) {
                return;
            }
            let connection = self.connection(token).expect("it was there");
            connection.listener = Some(place);
            connection.state = State::Answered;
            connection.ends[1].open = true;
        }
        self.send_answer(event_queue, token);
    }

    fn send_answer(&mut self, event_queue: &mut EventQueue, connection: Token) {
        let Some(one) = self.connection(connection) else { return };
        let (from, to) = (one.ends[0].node, one.ends[1].node);
        self.capture(event_queue.now_ns(), (connection, 1), |_| Some(Payload::Open));
        let told_ns = self.arrival_ns(event_queue.now_ns(), to, from, 0);
        if self.answer_passes(to, from) {
            event_queue.push(told_ns, event_queue::QueuedEvent::Net(NetEvent::Answer { connection }));
        }
    }

    /// Whether the answer to a call gets through. If not, the faults of its link have had an effect.
    fn answer_passes(&mut self, from: NodeIndex, to: NodeIndex) -> bool {
        let passes = self.passes(from, to) && !self.links.get(from, to).loses();
        if !passes {
            crate::simulated::faults::handshake_lost(from, to);
        }
        passes
    }

    /// The answer arrives at the caller, who acknowledges it.
    pub(super) fn answered(&mut self, event_queue: &mut EventQueue, token: Token) {
        let Some(connection) = self.connection(token) else { return };
        if connection.state == State::Answered {
            connection.state = State::Established;
            connection.carried_ns = event_queue.now_ns();
            connection.caller.take().into_iter().for_each(Waker::wake);
        }
        if connection.state != State::Established || connection.confirmed {
            return;
        }
        let (from, to) = (connection.ends[0].node, connection.ends[1].node);
        self.capture(event_queue.now_ns(), (token, 0), |_| Some(Payload::Arrived(0, false)));
        if from == to {
            // Over loopback, Linux does all this before `connect` returns.
            return self.confirmed(event_queue, token);
        }
        if self.links.get(from, to).loses() {
            return self.confirm_later(event_queue, token, AGAIN_NS);
        }
        let arrives_ns = self.arrival_ns(event_queue.now_ns(), from, to, 0);
        event_queue.push(arrives_ns, event_queue::QueuedEvent::Net(NetEvent::Confirm { connection: token }));
    }

    /// The acknowledgement was lost, so the listener's host will answer again.
    fn confirm_later(&mut self, event_queue: &mut EventQueue, connection: Token, again_ns: u64) {
        let at_ns = event_queue.now_ns().saturating_add(again_ns);
        event_queue
            .push(at_ns, event_queue::QueuedEvent::Net(NetEvent::AnswerAgain { connection, again_ns }));
    }

    pub(super) fn answer_again(&mut self, event_queue: &mut EventQueue, token: Token, again_ns: u64) {
        let Some(connection) = self.connection(token).filter(|one| !one.confirmed) else { return };
        if again_ns >= ANSWER_AGAIN_NS_MAX {
            connection.ends[1].open = false;
            connection.fail(1, io::ErrorKind::TimedOut);
            return self.collect(event_queue, token);
        }
        let (from, to) = (connection.ends[0].node, connection.ends[1].node);
        // Answer and acknowledgement in one step: it matters only whether both arrive.
        let lost = self.links.get(to, from).loses() || self.links.get(from, to).loses();
        if lost || !self.passes(to, from) || !self.passes(from, to) {
            return self.confirm_later(event_queue, token, again_ns * 2);
        }
        let arrives_ns = event_queue.now_ns().saturating_add(self.round_trip_ns(to, from));
        event_queue.push(arrives_ns, event_queue::QueuedEvent::Net(NetEvent::Confirm { connection: token }));
    }

    /// The acknowledgement, or data that implies it, arrives at the listener's host. The connection can be accepted.
    pub(super) fn confirmed(&mut self, event_queue: &mut EventQueue, token: Token) {
        let Some(connection) = self.connection(token).filter(|one| !one.confirmed) else { return };
        let (from, to, place) = (connection.ends[0].node, connection.ends[1].node, connection.listener);
        let is_given_up = connection.ends[1].error.is_some();
        let is_full = !is_given_up && self.listener(to, place).is_some_and(|listener| listener.is_full());
        if is_full || !self.passes(from, to) {
            return self.confirm_later(event_queue, token, AGAIN_NS);
        }
        self.connection(token).expect("it was there").confirmed = true;
        match self.listener(to, place).filter(|_| !is_given_up) {
            Some(listener) => {
                listener.backlog.push_back(token);
                listener.arrivals += 1;
                listener.waker.take().into_iter().for_each(Waker::wake);
            }
            None => self.abort(event_queue, token, 1),
        }
    }

    fn listener(&mut self, node: NodeIndex, place: Option<Place>) -> Option<&mut Listener> {
        self.host(node).listeners.get(place?)
    }

    pub(super) fn call_fails(&mut self, event_queue: &EventQueue, token: Token, error: io::ErrorKind) {
        if let Some(connection) = self.connection(token).filter(|one| one.is_calling()) {
            connection.fail(0, error);
            self.collect(event_queue, token);
        }
    }
}
