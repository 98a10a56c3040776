//! Connections: ordered byte streams, like TCP.
//!
//! A connection has two ends, the caller's (0) and the listener's (1), with a pipe in each direction. Bytes
//! move from the send buffer in segments over the link into the receive buffer. Both buffers are bounded.

use super::bound::Place;
use super::chunks::Chunks;
use super::socket::nanos;
use super::window::Window;
use crate::history::NodeIndex;
use std::collections::VecDeque;
use std::io;
use std::net::IpAddr;
use std::task::{Poll, Waker};

/// Maximum segment size, so that connections share a network card.
pub(super) const SEGMENT_BYTES: usize = 64 * 1024;

pub(super) struct Connection {
    pub(super) generation: u32,
    pub(super) state: State,
    pub(super) ends: [End; 2],
    /// From end 0 to end 1, and back.
    pub(super) pipes: [Pipe; 2],
    /// Woken when the connection is established or fails.
    pub(super) caller: Option<Waker>,
    /// When the call is sent again, if it has no answer by then.
    pub(super) calls_again_ns: u64,
    /// The listener's port, and the caller's own.
    pub(super) port: u16,
    pub(super) from_port: u16,
    /// The caller's address, and the one that it called.
    pub(super) ips: [IpAddr; 2],
    /// Whether no node has the address that was called.
    pub(super) is_void: bool,
    /// Whether its packets get lost for good, and when the last one passed.
    pub(super) is_forgotten: bool,
    pub(super) carried_ns: u64,
    /// The listener that answered.
    pub(super) listener: Option<Place>,
    /// Whether the caller's acknowledgement has arrived. Only then can the connection be accepted.
    pub(super) confirmed: bool,
    /// The side that was closed first, whose port stays in use for a while.
    pub(super) closed_first: Option<usize>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    Free,
    /// Waiting for the listener.
    Calling,
    /// The listener's kernel has answered. The caller may not have received that yet.
    Answered,
    Established,
    /// The attempt failed.
    Failed(io::ErrorKind),
}

pub(super) struct End {
    pub(super) node: NodeIndex,
    /// Whether a process has it open.
    pub(super) open: bool,
    /// Why the kernel has dropped it. Packets that still arrive are answered with a reset.
    pub(super) error: Option<io::ErrorKind>,
    /// Whether the process has received the error, which is returned once.
    pub(super) error_returned: bool,
    /// Number of segments, ends and errors that its process could notice.
    pub(super) arrivals: u64,
    /// When the latest packet from the peer arrived.
    pub(super) heard_ns: u64,
    pub(super) keepalive: Option<Keepalive>,
    /// The user timeout, if it isn't the plan's.
    pub(super) user_timeout_ns: Option<u64>,
    /// The last bytes that its process has read, while it is watched for a mark.
    pub(super) last_read: Vec<u8>,
}

/// Keep-alive.
#[derive(Clone, Copy, Debug)]
pub(super) struct Keepalive {
    pub(super) idle_ns: u64,
    pub(super) interval_ns: u64,
    /// Number of unanswered probes that end the connection.
    pub(super) probes: u32,
    pub(super) unanswered: u32,
    /// Time of the next probe. An event for another time belongs to earlier settings.
    pub(super) next_ns: u64,
}

impl From<super::Keepalive> for Keepalive {
    fn from(settings: super::Keepalive) -> Self {
        let super::Keepalive { idle, interval, probes } = settings;
        Self { idle_ns: nanos(idle), interval_ns: nanos(interval), probes, unanswered: 0, next_ns: 0 }
    }
}

impl Keepalive {
    /// Whether two ends have the same settings.
    pub(super) fn are_equal(one: Option<Self>, other: Option<Self>) -> bool {
        let settings = |keepalive: Self| (keepalive.idle_ns, keepalive.interval_ns, keepalive.probes);
        one.map(settings) == other.map(settings)
    }
}

#[derive(Default)]
pub(super) struct Pipe {
    pub(super) chunks: Chunks,
    /// Sizes of the sender's buffer and of the receiver's.
    pub(super) send_most: usize,
    pub(super) receive_most: usize,
    /// Whether it will be sent when the current task yields.
    pub(super) corked: bool,
    /// If a [tap](super::tap) holds it: how many of the last bytes must wait.
    pub(super) held_bytes: Option<usize>,
    /// Segments in flight, in order of arrival.
    pub(super) in_flight: VecDeque<Segment>,
    /// Arrived, but the acknowledgement was lost.
    pub(super) unacknowledged_bytes: usize,
    pub(super) window: Window,
    /// Whether an event is scheduled for when the window has room again.
    pub(super) waits_for_window: bool,
    /// Since when the peer's buffer has been full.
    pub(super) full_since_ns: Option<u64>,
    /// The end of the stream was sent.
    pub(super) finished: bool,
    pub(super) finish_sent: bool,
    /// The end of the stream was read.
    pub(super) ended: bool,
    pub(super) last_arrival_ns: u64,
    /// Since when the first segment has been retransmitted, and the next interval.
    pub(super) stalled_since_ns: Option<u64>,
    pub(super) retry_ns: u64,
    /// Time of the next retransmission, if one is scheduled.
    pub(super) retry_at_ns: Option<u64>,
    pub(super) reader: Option<Waker>,
    pub(super) writer: Option<Waker>,
}

pub(super) struct Segment {
    pub(super) arrives_ns: u64,
    /// Number of packets after the first lost one; `None` if all arrive.
    pub(super) lost: Option<usize>,
    /// Number of bytes of the stream.
    pub(super) length: usize,
    /// Whether it is the last one.
    pub(super) ends: bool,
}

impl End {
    fn new(node: NodeIndex, open: bool) -> Self {
        Self {
            node,
            open,
            error: None,
            error_returned: false,
            arrivals: 0,
            heard_ns: 0,
            keepalive: None,
            user_timeout_ns: None,
            last_read: Vec::new(),
        }
    }

    /// The error, if it wasn't returned yet.
    pub(super) fn take_error(&mut self) -> Option<io::ErrorKind> {
        let error = self.error.filter(|_| !self.error_returned);
        self.error_returned |= error.is_some();
        error
    }
}

impl Pipe {
    pub(super) fn new(buffer_bytes: usize) -> Self {
        Self { send_most: buffer_bytes, receive_most: buffer_bytes, ..Self::default() }
    }

    /// Bytes in the send buffer.
    pub(super) fn send_buffer_bytes(&self) -> usize {
        self.chunks.unsent_bytes() + self.chunks.in_flight_bytes() + self.unacknowledged_bytes
    }

    /// Bytes of the peer's receive buffer that are used or reserved.
    pub(super) fn window_used_bytes(&self) -> usize {
        self.chunks.in_flight_bytes() + self.chunks.received_bytes()
    }

    /// Whether everything was sent and acknowledged.
    pub(super) fn is_idle(&self) -> bool {
        self.chunks.unsent_bytes() == 0 && self.in_flight.is_empty() && self.unacknowledged_bytes == 0
    }

    /// Sends no more. Packets in flight still arrive.
    fn stop(&mut self) {
        self.chunks.drop_unsent();
        self.held_bytes = None;
        self.unacknowledged_bytes = 0;
        (self.finished, self.finish_sent) = (true, true);
        self.stalled_since_ns = None;
    }

    /// Clears the send buffer, with what is in flight.
    pub(super) fn purge(&mut self) {
        self.stop();
        self.in_flight.clear();
        self.chunks.drop_in_flight();
    }

    pub(super) fn wake(&mut self) {
        if let Some(reader) = self.reader.take() {
            reader.wake();
        }
        if let Some(writer) = self.writer.take() {
            writer.wake();
        }
    }
}

impl Connection {
    pub(super) fn new(
        generation: u32,
        (from, to): (NodeIndex, NodeIndex),
        [(from_ip, from_port), (ip, port)]: [(IpAddr, u16); 2],
        buffer_bytes: usize,
    ) -> Self {
        Self {
            generation,
            state: State::Calling,
            ends: [End::new(from, true), End::new(to, false)],
            pipes: [Pipe::new(buffer_bytes), Pipe::new(buffer_bytes)],
            caller: None,
            calls_again_ns: 0,
            port,
            from_port,
            ips: [from_ip, ip],
            is_void: false,
            is_forgotten: false,
            carried_ns: 0,
            listener: None,
            confirmed: false,
            closed_first: None,
        }
    }

    /// The process at the end `side` reads, but nothing is left: waits for more, unless this is the end of the stream or the
    /// connection has failed. The error is returned once.
    pub(super) fn poll_end(&mut self, side: usize, waker: Option<&Waker>) -> Poll<io::Result<()>> {
        let (pipe, end) = (&mut self.pipes[1 - side], &mut self.ends[side]);
        if pipe.ended {
            return Poll::Ready(Ok(()));
        }
        if end.error.is_some() {
            return Poll::Ready(end.take_error().map_or(Ok(()), |error| Err(error.into())));
        }
        if let Some(waker) = waker {
            pipe.reader = Some(waker.clone());
        }
        Poll::Pending
    }

    /// Whether the caller is still waiting for the answer.
    pub(super) fn is_calling(&self) -> bool {
        matches!(self.state, State::Calling | State::Answered)
    }

    /// Like [`Connection::fail`], but packets in flight still arrive.
    pub(super) fn abandon(&mut self, side: usize) {
        self.drop_end(side, io::ErrorKind::ConnectionAborted, Pipe::stop);
    }

    /// Drops an end: its process gets the error once, and nothing more is sent.
    pub(super) fn fail(&mut self, side: usize, error: io::ErrorKind) {
        self.drop_end(side, error, Pipe::purge);
    }

    fn drop_end(&mut self, side: usize, error: io::ErrorKind, end_pipe: impl FnOnce(&mut Pipe)) {
        self.ends[side].error.get_or_insert(error);
        self.ends[side].arrivals += 1;
        end_pipe(&mut self.pipes[side]);
        if self.is_calling() && side == 0 {
            self.state = State::Failed(error);
        }
        self.pipes.iter_mut().for_each(Pipe::wake);
        self.caller.take().into_iter().for_each(Waker::wake);
    }

    /// Whether it is closed on both sides and nothing is in flight.
    #[inline]
    pub(super) fn is_over(&self) -> bool {
        let done = |side: usize| {
            let pipe = &self.pipes[side];
            !self.ends[side].open && pipe.is_idle() && (pipe.finish_sent || self.ends[side].error.is_some())
        };
        done(0) && (done(1) || matches!(self.state, State::Calling | State::Failed(_)))
    }
}
