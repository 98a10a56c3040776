//! Sockets as a kernel has them: no call waits, and addresses, buffers and options are Linux's.
//!
//! `hogwash-programs` gives them to unedited programs. Services use [`TcpStream`](super::TcpStream) and its like.

pub use super::bound::Scope;

use super::connection::{self, State};
use super::handshake::Attempt;
use super::stream::Handle;
use super::{Keepalive, TcpListener, UdpSocket, address};
use crate::simulated::kernel;
use crate::simulated::names::{self, Address};
use bytes::Bytes;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::task::Waker;
use std::time::Duration;

/// Buffers of connections within a node, as a multiple of the plan's. Linux takes some 4 MB for a loopback peer that doesn't
/// read, most of it in the send buffer.
const LOOPBACK_SEND: usize = 11;
const LOOPBACK_RECEIVE: usize = 4;

/// Patience of a connection; `None`: off, or Linux's default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Patience {
    /// `SO_KEEPALIVE` with its times.
    pub keepalive: Option<Keepalive>,
    /// `TCP_USER_TIMEOUT`.
    pub user_timeout: Option<Duration>,
    /// `TCP_SYNCNT`.
    pub calls: Option<u32>,
}

/// Bytes that a buffer holds; `None`: Linux's default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Buffers {
    /// The send buffer.
    pub send: Option<usize>,
    /// The receive buffer.
    pub receive: Option<usize>,
}

/// The address from which this node sends to `to`, and the only one of the network that it can bind.
pub fn own_address(to: IpAddr) -> IpAddr {
    address::source(kernel::current(), to)
}

/// The loopback address of the same family.
pub fn loopback(like: IpAddr) -> IpAddr {
    if like.is_ipv4() { Ipv4Addr::LOCALHOST.into() } else { Ipv6Addr::LOCALHOST.into() }
}

/// One end of a TCP connection, or of an attempt.
#[derive(Debug)]
pub struct Stream(pub(super) Handle);

/// The current state of a [`Stream`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Status {
    /// Whether the peer hasn't answered yet.
    pub is_calling: bool,
    /// Whether the connection, or the attempt, has failed.
    pub has_failed: bool,
    /// Whether [`Stream::take_error`] returns something.
    pub has_error: bool,
    /// Number of bytes that can be read.
    pub received: usize,
    /// Whether nothing follows those.
    pub has_ended: bool,
    /// Number of bytes that the peer hasn't acknowledged.
    pub unacknowledged: usize,
    /// Whether the send buffer has room at all, and enough for Linux to report it.
    pub has_room: bool,
    /// As above.
    pub is_writable: bool,
}

impl Stream {
    /// Starts to connect from an address and port, if given, to `to`.
    ///
    /// # Errors
    /// `AddrNotAvailable` if no port is free, `NetworkUnreachable` for an address outside the simulation.
    pub fn connect(
        from: (Option<IpAddr>, Option<u16>),
        to: SocketAddr,
        patience: Patience,
    ) -> io::Result<Self> {
        let (node, route) = (kernel::current(), super::overlay::route(to));
        kernel::with(|kernel| {
            kernel.may_open(node)?;
            let target = names::locate(kernel, node, to.ip())?;
            let linear = kernel.net.syn_linear_timeouts;
            let attempt = Attempt {
                from: node,
                from_ip: from.0.unwrap_or_else(|| address::source(node, to.ip())),
                from_port: from.1,
                to: target,
                ip: to.ip(),
                port: to.port(),
                timeout_ns: patience.calls_ns(linear),
            };
            let attempt = attempt.on(route, kernel);
            let token = kernel.net.call(&mut kernel.event_queue, &attempt)?;
            if attempt.to == Address::Node(node)
                && let Some(connection) = kernel.net.connection(token)
            {
                for pipe in &mut connection.pipes {
                    pipe.send_most *= LOOPBACK_SEND;
                    pipe.receive_most *= LOOPBACK_RECEIVE;
                }
            }
            Ok(Self(Handle { token, side: 0 }))
        })
    }

    /// Its own address and the peer's.
    ///
    /// # Errors
    /// If the connection is over.
    pub fn addresses(&self) -> io::Result<[SocketAddr; 2]> {
        Ok([self.0.address(self.0.side)?, self.0.address(1 - self.0.side)?])
    }

    /// Its state. `waker` is woken when more data arrives, and when the send buffer has room again.
    pub fn status(&self, waker: &Waker) -> Status {
        kernel::with(|kernel| {
            let side = self.0.side;
            let Some(connection) = kernel.net.connection(self.0.token) else {
                return Status { has_failed: true, has_ended: true, ..Status::default() };
            };
            if side == 0 && connection.is_calling() {
                connection.caller = Some(waker.clone());
                return Status { is_calling: true, ..Status::default() };
            }
            let end = &connection.ends[side];
            let (has_failed, has_error) = (end.error.is_some(), end.error.is_some() && !end.error_returned);
            let has_ended = connection.pipes[1 - side].ended;
            let incoming = &mut connection.pipes[1 - side];
            let received = incoming.chunks.received_bytes();
            if !has_ended
                && !has_failed
                && !incoming.reader.as_ref().is_some_and(|known| known.will_wake(waker))
            {
                incoming.reader = Some(waker.clone());
            }
            let outgoing = &mut connection.pipes[side];
            let unacknowledged = outgoing.send_buffer_bytes();
            // `sk_stream_is_writeable`: a third is free.
            let is_writable = unacknowledged * 3 <= outgoing.send_most * 2;
            if !is_writable {
                outgoing.writer = Some(waker.clone());
            }
            let has_room = unacknowledged < outgoing.send_most;
            let has_failed = has_failed || matches!(connection.state, State::Failed(_));
            Status {
                is_calling: false,
                has_failed,
                has_error,
                received,
                has_ended,
                unacknowledged,
                has_room,
                is_writable,
            }
        })
    }

    /// Number of segments, ends and errors so far.
    pub fn arrivals(&self) -> u64 {
        let arrivals = kernel::with(|kernel| {
            let connection = kernel.net.connection(self.0.token)?;
            Some(connection.ends[self.0.side].arrivals)
        });
        arrivals.unwrap_or(u64::MAX)
    }

    /// Takes at most `most` received bytes.
    pub fn read(&self, most: usize) -> Bytes {
        kernel::with(|kernel| {
            let Some(connection) = kernel.net.connection(self.0.token) else { return Bytes::new() };
            let pipe = &mut connection.pipes[1 - self.0.side];
            let Some(mut bytes) = pipe.chunks.read(most) else { return Bytes::new() };
            if bytes.len() < most && pipe.chunks.received_bytes() > 0 {
                let mut all = Vec::from(bytes);
                while let Some(next) = pipe.chunks.read(most - all.len()).filter(|next| !next.is_empty()) {
                    all.extend(next);
                }
                bytes = all.into();
            }
            // The peer may send more.
            pipe.full_since_ns = None;
            if pipe.chunks.unsent_bytes() > 0 {
                kernel.net.pump(&mut kernel.event_queue, self.0.token, 1 - self.0.side);
            }
            if self.0.is_deadly(kernel, &bytes) { Bytes::new() } else { bytes }
        })
    }

    /// Moves as much of `bytes` into the send buffer as fits, or all of it `beyond` its size.
    ///
    /// # Errors
    /// The connection's error once, afterwards `BrokenPipe`.
    pub fn write(&self, bytes: &mut Bytes, beyond: bool) -> io::Result<()> {
        if let Some(error) = self.take_error() {
            return Err(error);
        }
        kernel::with(|kernel| {
            let connection = kernel.net.connection(self.0.token).ok_or(io::ErrorKind::BrokenPipe)?;
            let pipe = &connection.pipes[self.0.side];
            if pipe.finished {
                return Err(io::ErrorKind::BrokenPipe.into());
            }
            let room =
                if beyond { bytes.len() } else { pipe.send_most.saturating_sub(pipe.send_buffer_bytes()) };
            let part = bytes.split_to(bytes.len().min(room));
            if !part.is_empty() {
                kernel.net.write(self.0.token, self.0.side, part, kernel.event_queue.now_ns());
            }
            Ok(())
        })
    }

    /// Sends the end of the stream after the last byte.
    pub fn finish(&self) {
        kernel::with(|kernel| kernel.net.finish(&mut kernel.event_queue, self.0.token, self.0.side));
    }

    /// Resets the connection.
    pub fn abort(&self) {
        kernel::try_with(|kernel| {
            let (token, side) = (self.0.token, self.0.side);
            if kernel
                .net
                .connection(token)
                .is_some_and(|one| one.ends[side].error.is_none() && !one.is_calling())
            {
                kernel.net.abort(&mut kernel.event_queue, token, side);
            }
        });
    }

    /// The connection's error, which is returned once.
    pub fn take_error(&self) -> Option<io::Error> {
        kernel::with(|kernel| {
            let connection = kernel.net.connection(self.0.token)?;
            connection.ends[self.0.side].take_error().map(io::Error::from)
        })
    }

    /// Changes the sizes of its buffers.
    pub fn set_buffers(&self, buffers: Buffers) {
        kernel::with(|kernel| {
            let Some(connection) = kernel.net.connection(self.0.token) else { return };
            let side = self.0.side;
            connection.pipes[side].send_most = buffers.send.unwrap_or(connection.pipes[side].send_most);
            let incoming = &mut connection.pipes[1 - side];
            incoming.receive_most = buffers.receive.unwrap_or(incoming.receive_most);
        });
    }

    /// Changes its patience.
    pub fn set_patience(&self, patience: Patience) {
        kernel::with(|kernel| {
            let (token, side) = (self.0.token, self.0.side);
            let Some(connection) = kernel.net.connection(token) else { return };
            connection.ends[side].user_timeout_ns = patience.user_timeout.map(nanos);
            let keepalive = patience.keepalive.map(connection::Keepalive::from);
            if !connection::Keepalive::are_equal(connection.ends[side].keepalive, keepalive) {
                kernel.net.keep_alive(&mut kernel.event_queue, token, side, keepalive);
            }
        });
    }
}

impl Patience {
    /// How long a connection attempt lasts; `None`: as long as the plan says.
    fn calls_ns(self, linear: u32) -> Option<u64> {
        let calls_ns = self.calls.map(|calls| {
            let doublings = (calls + linear).min(40);
            (0..=doublings)
                .map(|repeated| 1_000_000_000 << repeated.saturating_sub(linear).min(20))
                .sum::<u64>()
        });
        // The shorter one counts.
        calls_ns.into_iter().chain(self.user_timeout.map(nanos)).min()
    }
}

pub(crate) fn nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}

/// Accepts connections at some addresses of its node.
#[derive(Debug)]
pub struct Listener(TcpListener);

/// The current state of a [`Listener`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Waiting {
    /// Number of connections that can be accepted.
    pub count: usize,
    /// Whether a connection attempt to its port used another address since the last call.
    pub missed: bool,
}

impl Listener {
    /// Opens `port`. Others may have it too: the caller checks that.
    ///
    /// # Errors
    /// If the process has too many open files.
    pub fn open(scope: Scope, port: u16, backlog: usize) -> io::Result<Self> {
        TcpListener::share(port, scope, backlog).map(Self)
    }

    /// Changes the length of its backlog.
    pub fn set_backlog(&self, backlog: usize) {
        self.0.with(|listener| listener.backlog_most = backlog);
    }

    /// Number of connections that could be accepted so far.
    pub fn arrivals(&self) -> u64 {
        self.0.with(|listener| listener.arrivals).unwrap_or(0)
    }

    /// Its state. `waker` is woken when another connection can be accepted.
    pub fn status(&self, waker: &Waker) -> Waiting {
        let status = self.0.with(|listener| {
            listener.waker = Some(waker.clone());
            let missed = std::mem::take(&mut listener.missed);
            Waiting { count: listener.backlog.len(), missed }
        });
        status.unwrap_or_default()
    }

    /// The next connection, if there is one.
    ///
    /// # Errors
    /// If the process has too many open files. The connection keeps waiting.
    pub fn accept(&self) -> io::Result<Option<Stream>> {
        if self.0.with(|listener| listener.backlog.is_empty()).unwrap_or(true) {
            return Ok(None);
        }
        kernel::with(|kernel| kernel.may_open(kernel::current()))?;
        let token = self.0.with(|listener| listener.backlog.pop_front()).flatten();
        Ok(token.map(|token| Stream(Handle { token, side: 1 })))
    }
}

/// A UDP socket.
#[derive(Debug)]
pub struct Datagrams(UdpSocket);

/// A received datagram.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Received {
    /// Its content.
    pub bytes: Bytes,
    /// Its sender.
    pub from: SocketAddr,
    /// The address that it was sent to.
    pub to: SocketAddr,
    /// Its hop limit and traffic class.
    pub marks: [u8; 2],
}

impl Datagrams {
    /// Opens `port`. Others may have it too: the caller checks that.
    ///
    /// # Errors
    /// If the process has too many open files.
    pub fn open(scope: Scope, port: u16) -> io::Result<Self> {
        UdpSocket::share(port, scope).map(Self)
    }

    /// Connects to `peer`, or to nobody.
    ///
    /// # Errors
    /// If its process has ended.
    pub fn connect(&self, peer: Option<SocketAddr>) -> io::Result<()> {
        let peer = peer.map(|peer| self.locate(peer));
        self.0.with(|socket| socket.peer = peer)
    }

    /// Datagrams to addresses outside the simulation get lost, as behind a router without a line.
    fn locate(&self, address: SocketAddr) -> (Address, SocketAddr) {
        let to = kernel::with(|kernel| names::locate(kernel, self.0.node, address.ip()));
        (to.unwrap_or(Address::Nobody), address)
    }

    /// Changes the size of its receive buffer.
    pub fn set_buffer(&self, bytes: usize) {
        let _ = self.0.with(|socket| socket.receive_most = Some(bytes));
    }

    /// Sends `bytes` to `to` with a hop limit and traffic class, from an address of its own if given.
    ///
    /// # Errors
    /// `InvalidInput` if the bytes don't fit into a datagram.
    pub fn send(&self, bytes: Bytes, marks: [u8; 2], from: Option<IpAddr>, to: SocketAddr) -> io::Result<()> {
        self.transmit((bytes, marks, false), from, to)
    }

    /// Like [`Datagrams::send`], but the datagram overtakes no earlier one that was sent in this way, unless a fault reorders them.
    ///
    /// # Errors
    /// As for [`Datagrams::send`].
    pub fn send_in_order(
        &self,
        bytes: Bytes,
        marks: [u8; 2],
        from: Option<IpAddr>,
        to: SocketAddr,
    ) -> io::Result<()> {
        self.transmit((bytes, marks, true), from, to)
    }

    fn transmit(
        &self,
        content: (Bytes, [u8; 2], bool),
        from: Option<IpAddr>,
        to: SocketAddr,
    ) -> io::Result<()> {
        let target = self.locate(to);
        let from = from.unwrap_or_else(|| address::source(self.0.node, to.ip()));
        let from = SocketAddr::new(from, self.0.place.port);
        kernel::with(|kernel| self.0.send_through(kernel, content, from, target))
    }

    /// Takes the next datagram, or leaves it there if `peek`.
    pub fn receive(&self, peek: bool) -> Option<Received> {
        let datagram = if peek {
            self.0.with(|socket| socket.received.front().cloned()).ok().flatten()
        } else {
            kernel::with(|kernel| super::datagram::read(kernel, self.0.node, self.0.place))
        };
        datagram.map(|datagram| {
            let [from, to] = datagram.addresses;
            Received { bytes: datagram.bytes, from, to, marks: datagram.marks }
        })
    }

    /// Length of the next datagram. `waker` is woken when another one arrives.
    pub fn status(&self, waker: &Waker) -> Option<usize> {
        let status = self.0.with(|socket| {
            socket.waker = Some(waker.clone());
            socket.received.front().map(|datagram| datagram.bytes.len())
        });
        status.ok().flatten()
    }

    /// Sets whether it keeps the datagrams that others refuse, as with `IP_RECVERR`.
    pub fn keep_errors(&self, keeps: bool) {
        let _ = self.0.with(|socket| socket.errors = keeps.then(|| socket.errors.take().unwrap_or_default()));
    }

    /// Whether it has kept any.
    pub fn has_errors(&self) -> bool {
        self.0.with(|socket| socket.errors.as_ref().is_some_and(|errors| !errors.is_empty())).unwrap_or(false)
    }

    /// Takes the first of them, as coming from the address that has refused it.
    pub fn take_error(&self) -> Option<Received> {
        let taken = self.0.with(|socket| {
            let errors = socket.errors.as_mut()?;
            let refusal = errors.pop_front()?;
            socket.refused = !errors.is_empty();
            let [from, to] = refusal.addresses;
            Some(Received { bytes: refusal.bytes, from, to, marks: refusal.marks })
        });
        taken.ok().flatten()
    }

    /// Number of datagrams and refusals so far.
    pub fn arrivals(&self) -> u64 {
        self.0.with(|socket| socket.arrivals).unwrap_or(0)
    }

    /// Whether the peer has refused a datagram since the last call; without `take`, the next call says it too.
    pub fn is_refused(&self, take: bool) -> bool {
        let refused =
            self.0.with(|socket| if take { std::mem::take(&mut socket.refused) } else { socket.refused });
        refused.unwrap_or(false)
    }
}
