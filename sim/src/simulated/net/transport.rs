//! Transport of a connection's bytes: windows, losses and retransmissions, closes and resets.

use super::capture::Payload;
use super::connection::{Connection, SEGMENT_BYTES, Segment};
use super::connections::Token;
use super::network::{NetEvent, Network};
use super::window::PACKET_BYTES;
use crate::history::NodeIndex;
use crate::simulated::activity::{self, Activity};
use crate::simulated::event_queue::{self, EventQueue};
use bytes::Bytes;
use std::io;

/// Retransmission timeouts, which double each time (RFC 6298, with Linux's bounds).
const RETRY_NS: u64 = 200_000_000;
const RETRY_NS_MAX: u64 = 120_000_000_000;
/// Duplicate acknowledgements that signal a loss (RFC 5681, section 3.2).
const DUPLICATES: usize = 3;

impl Network {
    /// Writes `bytes` to the pipe of `side`. They are sent when the task yields, together with later writes, like small writes
    /// that kernels join while the card is busy.
    pub(super) fn write(&mut self, token: Token, side: usize, bytes: Bytes, now_ns: u64) {
        if self.is_tapped && !bytes.is_empty() {
            self.tap(token, side, &bytes, now_ns);
        }
        let Some(connection) = self.connection(token) else { return };
        let pipe = &mut connection.pipes[side];
        pipe.chunks.write(bytes);
        if !std::mem::replace(&mut pipe.corked, true) {
            self.corked.push((token, side));
        }
    }

    /// Sends everything that the current task wrote.
    #[inline]
    pub(crate) fn uncork(&mut self, event_queue: &mut EventQueue) {
        if !self.corked.is_empty() {
            self.send_corked(event_queue);
        }
    }

    fn send_corked(&mut self, event_queue: &mut EventQueue) {
        for index in 0..self.corked.len() {
            let (token, side) = self.corked[index];
            if let Some(connection) = self.connection(token) {
                connection.pipes[side].corked = false;
                self.pump(event_queue, token, side);
            }
        }
        self.corked.clear();
    }

    /// Sends as much from the pipe of `side` as the windows allow, with the end of the stream after the last byte.
    pub(super) fn pump(&mut self, event_queue: &mut EventQueue, token: Token, side: usize) {
        loop {
            let Some(connection) = self.connection(token) else { return };
            let ends = (connection.ends[side].node, connection.ends[1 - side].node);
            let pipe = &mut connection.pipes[side];
            // Retransmissions come first.
            if pipe.stalled_since_ns.is_some() {
                return;
            }
            let room = pipe.receive_most.saturating_sub(pipe.window_used_bytes()).min(SEGMENT_BYTES);
            if room == 0 && pipe.chunks.unsent_bytes() > 0 && pipe.full_since_ns.is_none() {
                return self.wait_for_reader(event_queue, token, side);
            }
            let wanted = pipe.chunks.unsent_bytes().saturating_sub(pipe.held_bytes.unwrap_or(0)).min(room);
            let window = pipe.window.room(event_queue.now_ns(), pipe.chunks.in_flight_bytes());
            if window < wanted.min(PACKET_BYTES) {
                return self.wait_for_room(event_queue, token, side);
            }
            let length = pipe.chunks.send(wanted.min(window));
            let is_all = pipe.chunks.unsent_bytes() == 0;
            let is_last = is_all && pipe.finished && !pipe.finish_sent;
            if length == 0 && !is_last {
                return;
            }
            pipe.finish_sent |= is_last;
            self.transmit(event_queue, token, side, ends, length, is_last);
            if is_all {
                return;
            }
        }
    }

    /// The peer's buffer is full: waits until its process reads, at most for the user timeout.
    fn wait_for_reader(&mut self, event_queue: &mut EventQueue, connection: Token, side: usize) {
        let now_ns = event_queue.now_ns();
        let Some(one) = self.connection(connection) else { return };
        one.pipes[side].full_since_ns = Some(now_ns);
        if let Some(timeout_ns) = one.ends[side].user_timeout_ns {
            let step = NetEvent::Unread { connection, side: number(side), since_ns: now_ns };
            event_queue.push(now_ns.saturating_add(timeout_ns), event_queue::QueuedEvent::Net(step));
        }
    }

    /// The user timeout is over, and the peer's buffer is still full.
    pub(super) fn unread(&mut self, event_queue: &EventQueue, token: Token, side: usize, since_ns: u64) {
        if let Some(connection) = self.connection(token)
            && connection.pipes[side].full_since_ns == Some(since_ns)
        {
            connection.fail(side, io::ErrorKind::TimedOut);
            self.collect(event_queue, token);
        }
    }

    /// Continues the pipe from `side` at the next acknowledgement. If none is in flight, the next arrival will cause one.
    fn wait_for_room(&mut self, event_queue: &mut EventQueue, connection: Token, side: usize) {
        let Some(one) = self.connection(connection) else { return };
        let pipe = &mut one.pipes[side];
        if let Some(at_ns) = pipe.window.next_ns().filter(|_| !pipe.waits_for_window) {
            pipe.waits_for_window = true;
            event_queue.push(
                at_ns,
                event_queue::QueuedEvent::Net(NetEvent::Room { connection, side: number(side) }),
            );
        }
    }

    pub(super) fn has_room(&mut self, event_queue: &mut EventQueue, token: Token, side: usize) {
        if let Some(connection) = self.connection(token) {
            connection.pipes[side].waits_for_window = false;
            self.pump(event_queue, token, side);
        }
    }

    fn transmit(
        &mut self,
        event_queue: &mut EventQueue,
        token: Token,
        side: usize,
        (from, to): (NodeIndex, NodeIndex),
        length: usize,
        ends: bool,
    ) {
        self.messages += 1;
        let link = self.links.get(from, to);
        let lost = link.loses_of(length.div_ceil(PACKET_BYTES).max(1));
        let (twice, damage) = (link.duplicates(), link.damages(length));
        let arrives_ns = self.arrival_ns(event_queue.now_ns(), from, to, length);
        if twice {
            // The peer's kernel drops the copy, but it has used bandwidth.
            self.messages += 1;
            self.arrival_ns(event_queue.now_ns(), from, to, length);
        }
        let Some(connection) = self.connection(token) else { return };
        let (port, is_lost) = (connection.port, lost.is_some());
        let pipe = &mut connection.pipes[side];
        if let Some(bit) = damage {
            pipe.chunks.damage(length, bit);
        }
        let arrives_ns = arrives_ns.max(pipe.last_arrival_ns);
        pipe.last_arrival_ns = arrives_ns;
        pipe.in_flight.push_back(Segment { arrives_ns, lost, length, ends });
        event_queue.push(
            arrives_ns,
            event_queue::QueuedEvent::Net(NetEvent::Arrive { connection: token, side: number(side) }),
        );
        self.capture(event_queue.now_ns(), (token, side), |connection| {
            let chunks = &connection.pipes[side].chunks;
            Some(Payload::Data(chunks.in_flight(chunks.in_flight_bytes() - length, length), ends))
        });
        activity::tell(|| {
            let lost = is_lost || !self.passes(from, to);
            (event_queue.now_ns(), Activity::Message { from, to, port, bytes: length, lost })
        });
    }

    /// Delivers all due segments of the pipe from `side`, up to the first lost one.
    pub(super) fn deliver(&mut self, event_queue: &mut EventQueue, token: Token, side: usize) {
        let now_ns = event_queue.now_ns();
        let Some(connection) = self.connection(token) else { return };
        let (from, to) = (connection.ends[side].node, connection.ends[1 - side].node);
        let pipe = &connection.pipes[side];
        let due = pipe.in_flight.front().filter(|segment| segment.arrives_ns <= now_ns);
        if let Some(first) = due {
            // All others wait behind a retransmission.
            if pipe.stalled_since_ns.is_some() && pipe.retry_at_ns.is_some_and(|at_ns| at_ns > now_ns) {
                return;
            }
            let receiver = &connection.ends[1 - side];
            let is_refused = receiver.error.is_some() || !receiver.open && first.length > 0;
            let (is_lost, is_confirmed) = (first.lost.is_some(), connection.confirmed);
            if !self.carries(token, (from, to), now_ns) {
                return self.stall(event_queue, token, side, None);
            }
            if is_lost {
                return self.lose(event_queue, token, side);
            }
            if side == 0 && !is_confirmed {
                self.confirmed(event_queue, token);
                if self.connection(token).is_some_and(|one| !one.confirmed) {
                    // The backlog is full, so its host drops the data.
                    return self.stall(event_queue, token, side, None);
                }
            }
            if is_refused {
                // Until a reset arrives, the data is sent again and refused again.
                self.send_reset(event_queue, token, 1 - side);
                return self.stall(event_queue, token, side, None);
            }
        }
        self.take_in(event_queue, token, side);
    }

    /// Moves all due data up to the first loss to the reader, and continues with the data behind it.
    fn take_in(&mut self, event_queue: &mut EventQueue, token: Token, side: usize) {
        let now_ns = event_queue.now_ns();
        let Some(connection) = self.connection(token) else { return };
        let (from, to) = (connection.ends[side].node, connection.ends[1 - side].node);
        let is_answered = self.passes(to, from);
        self.capture(now_ns, (token, 1 - side), |connection| {
            let is_due = |segment: &&Segment| segment.arrives_ns <= now_ns && segment.lost.is_none();
            let due = connection.pipes[side].in_flight.iter().take_while(is_due);
            let ends = due.clone().last()?.ends;
            Some(Payload::Arrived(due.map(|segment| segment.length).sum(), ends))
        });
        let back_ns = now_ns.saturating_add(self.links.get(to, from).usual_ns());
        let Some(connection) = self.connection(token) else { return };
        connection.ends[1 - side].heard_ns = now_ns;
        connection.ends[1 - side].arrivals += 1;
        if is_answered {
            connection.ends[side].heard_ns = now_ns;
        }
        let pipe = &mut connection.pipes[side];
        while pipe
            .in_flight
            .front()
            .is_some_and(|segment| segment.arrives_ns <= now_ns && segment.lost.is_none())
        {
            let segment = pipe.in_flight.pop_front().expect("it has a front");
            pipe.chunks.arrive(segment.length);
            pipe.ended |= segment.ends;
            if is_answered {
                let waits = pipe.chunks.unsent_bytes() > 0;
                pipe.window.arrived(back_ns, segment.length, pipe.chunks.in_flight_bytes(), waits);
            } else {
                pipe.unacknowledged_bytes += segment.length;
            }
        }
        if is_answered {
            (pipe.stalled_since_ns, pipe.unacknowledged_bytes) = (None, 0);
        }
        pipe.wake();
        let is_lost = pipe.in_flight.front().is_some_and(|segment| segment.arrives_ns <= now_ns);
        if is_lost {
            self.lose(event_queue, token, side);
        } else if pipe.unacknowledged_bytes > 0 {
            self.stall(event_queue, token, side, None);
        } else if pipe.chunks.unsent_bytes() > 0 || pipe.finished && !pipe.finish_sent {
            self.pump(event_queue, token, side);
        }
        self.collect(event_queue, token);
    }

    /// A loss costs the time until the sender notices it and a retransmission arrives, which may be lost too. No bytes are lost.
    fn lose(&mut self, event_queue: &mut EventQueue, token: Token, side: usize) {
        let Some(connection) = self.connection(token) else { return };
        let (from, to) = (connection.ends[side].node, connection.ends[1 - side].node);
        let round_trip_ns = self.round_trip_ns(from, to);
        let is_lost_again = self.links.get(from, to).loses();
        let Some(connection) = self.connection(token) else { return };
        let pipe = &mut connection.pipes[side];
        let Some(first) = pipe.in_flight.front_mut() else { return };
        let behind =
            first.lost.unwrap_or(0) + (pipe.chunks.in_flight_bytes() - first.length).div_ceil(PACKET_BYTES);
        first.lost = is_lost_again.then_some(0);
        let wait_ns = match behind {
            // The retransmission was lost too.
            _ if pipe.stalled_since_ns.is_some() => None,
            0 => Some(round_trip_ns.saturating_add(RETRY_NS)),
            // Without an acknowledgement, the sender probes after two round trips (RFC 8985, section 7).
            1..DUPLICATES => Some(round_trip_ns.saturating_mul(2)),
            _ => Some(round_trip_ns),
        };
        self.stall(event_queue, token, side, wait_ns);
    }

    /// The peer of `side` doesn't answer: retries after `wait_ns`, or by default after growing intervals.
    pub(super) fn stall(
        &mut self,
        event_queue: &mut EventQueue,
        connection: Token,
        side: usize,
        wait_ns: Option<u64>,
    ) {
        let now_ns = event_queue.now_ns();
        let Some(one) = self.connection(connection) else { return };
        let user_timeout_ns = one.ends[side].user_timeout_ns;
        let is_given_up = one.ends[side].error.is_some();
        let pipe = &mut one.pipes[side];
        if is_given_up {
            // The sender is gone, so it can't be sent again.
            pipe.purge();
            return self.collect(event_queue, connection);
        }
        if pipe.stalled_since_ns.is_none() {
            pipe.stalled_since_ns = Some(now_ns);
            (pipe.retry_ns, pipe.retry_at_ns) = (RETRY_NS, None);
            pipe.window.lose(wait_ns.is_none_or(|wait_ns| wait_ns >= RETRY_NS));
        }
        if pipe.retry_at_ns.is_none() {
            let wait_ns = wait_ns.unwrap_or_else(|| {
                let next_ns = (pipe.retry_ns * 2).min(RETRY_NS_MAX);
                std::mem::replace(&mut pipe.retry_ns, next_ns)
            });
            let mut retry_at_ns = now_ns.saturating_add(wait_ns);
            if let (Some(timeout_ns), Some(since_ns)) = (user_timeout_ns, pipe.stalled_since_ns) {
                retry_at_ns = retry_at_ns.min(since_ns.saturating_add(timeout_ns)).max(now_ns + 1);
            }
            pipe.retry_at_ns = Some(retry_at_ns);
            event_queue.push(
                retry_at_ns,
                event_queue::QueuedEvent::Net(NetEvent::Retry { connection, side: number(side) }),
            );
        }
    }

    /// The time by which each connection that somebody waits for has sent again what was lost; 0 if nothing was. Nobody waits
    /// for one that a client has closed.
    pub(crate) fn retransmitted_ns(&self, is_client: impl Fn(NodeIndex) -> bool) -> u64 {
        let is_awaited = |one: &&Connection| {
            one.ends.iter().any(|end| end.open) && one.ends.iter().all(|end| end.open || !is_client(end.node))
        };
        let awaited = self.connections.iter().map(|(_, one)| one).filter(is_awaited);
        let retries_ns = awaited.flat_map(|one| {
            let stalled = one.pipes.iter().filter(|pipe| pipe.stalled_since_ns.is_some());
            stalled.filter_map(|pipe| pipe.retry_at_ns).chain(one.is_calling().then_some(one.calls_again_ns))
        });
        retries_ns.max().unwrap_or(0)
    }

    pub(super) fn retry(&mut self, event_queue: &mut EventQueue, token: Token, side: usize) {
        let timeout_ns = self.retransmit_timeout_ns;
        let now_ns = event_queue.now_ns();
        let Some(connection) = self.connection(token) else { return };
        let timeout_ns = connection.ends[side].user_timeout_ns.unwrap_or(timeout_ns);
        let pipe = &mut connection.pipes[side];
        let Some(since_ns) = pipe.stalled_since_ns else { return };
        // An event of an earlier stall is outdated.
        if pipe.retry_at_ns.is_none_or(|at_ns| at_ns > now_ns) {
            return;
        }
        pipe.retry_at_ns = None;
        self.messages += 1;
        self.capture(now_ns, (token, side), |connection| {
            let pipe = &connection.pipes[side];
            pipe.in_flight
                .front()
                .map(|first| Payload::Again(pipe.chunks.in_flight(0, first.length), first.ends))
        });
        self.deliver(event_queue, token, side);
        let Some(connection) = self.connection(token) else { return };
        if connection.pipes[side].stalled_since_ns.is_some() && now_ns >= since_ns.saturating_add(timeout_ns)
        {
            connection.fail(side, io::ErrorKind::TimedOut);
            self.collect(event_queue, token);
        }
    }

    /// The kernel of the end `side` answers with a reset. Returns whether that arrives.
    pub(super) fn send_reset(
        &mut self,
        event_queue: &mut EventQueue,
        connection: Token,
        side: usize,
    ) -> bool {
        let Some(one) = self.connection(connection) else { return false };
        let (from, to) = (one.ends[side].node, one.ends[1 - side].node);
        self.messages += 1;
        self.capture(event_queue.now_ns(), (connection, side), |_| Some(Payload::Reset));
        let passes =
            self.carries(connection, (from, to), event_queue.now_ns()) && !self.links.get(from, to).loses();
        if passes {
            let behind_ns = self.connection(connection).map_or(0, |one| one.pipes[side].last_arrival_ns);
            let arrives_ns = self.arrival_ns(event_queue.now_ns(), from, to, 0).max(behind_ns);
            let side = number(1 - side);
            event_queue.push(arrives_ns, event_queue::QueuedEvent::Net(NetEvent::Reset { connection, side }));
        }
        passes
    }

    pub(super) fn reset(&mut self, event_queue: &EventQueue, token: Token, side: usize) {
        let Some(connection) = self.connection(token) else { return };
        let (from, to) = (connection.ends[1 - side].node, connection.ends[side].node);
        if !self.passes(from, to) {
            return;
        }
        let Some(connection) = self.connection(token) else { return };
        let error = match connection.pipes[1 - side].ended {
            // The peer had closed its side, so it refuses data written after that.
            true => io::ErrorKind::BrokenPipe,
            false => io::ErrorKind::ConnectionReset,
        };
        connection.fail(side, error);
        self.collect(event_queue, token);
    }

    /// Aborts the end `side`: sends a reset, and nothing more.
    pub(super) fn abort(&mut self, event_queue: &mut EventQueue, token: Token, side: usize) {
        // Data written before is sent first.
        self.pump(event_queue, token, side);
        let Some(connection) = self.connection(token) else { return };
        connection.ends[side].open = false;
        connection.pipes[1 - side].chunks.drop_received();
        connection.abandon(side);
        if !self.send_reset(event_queue, token, side)
            && let Some(connection) = self.connection(token)
            && connection.ends[1 - side].error.is_none()
            && connection.pipes[1 - side].in_flight.is_empty()
        {
            // The reset was lost, so the peer sends its latest data again, which is refused again.
            let last = Segment { arrives_ns: event_queue.now_ns(), lost: None, length: 0, ends: false };
            connection.pipes[1 - side].in_flight.push_back(last);
            self.stall(event_queue, token, 1 - side, None);
        }
        self.collect(event_queue, token);
    }

    /// The end `side` writes no more: sends the rest, and the end of the stream.
    pub(super) fn finish(&mut self, event_queue: &mut EventQueue, token: Token, side: usize) {
        if self.is_tapped {
            self.tap(token, side, &[], event_queue.now_ns());
        }
        let Some(connection) = self.connection(token) else { return };
        connection.closed_first.get_or_insert(side);
        connection.pipes[side].finished = true;
        self.pump(event_queue, token, side);
    }

    /// A process closes an end: the kernel sends the rest and the end of the stream, or a reset if received data wasn't read.
    pub(super) fn close(&mut self, event_queue: &mut EventQueue, token: Token, side: usize) {
        let Some(connection) = self.connection(token) else { return };
        if !std::mem::replace(&mut connection.ends[side].open, false) {
            return;
        }
        let is_unread = connection.pipes[1 - side].chunks.received_bytes() > 0;
        if side == 0 && connection.is_calling() || side == 1 && !connection.confirmed {
            connection.fail(side, io::ErrorKind::ConnectionAborted);
        } else if is_unread && connection.ends[side].error.is_none() {
            self.abort(event_queue, token, side);
        } else {
            connection.pipes[1 - side].chunks.drop_received();
            self.finish(event_queue, token, side);
        }
        self.collect(event_queue, token);
    }
}

fn number(side: usize) -> u8 {
    u8::from(side == 1)
}
