//! UDP sockets, on the world's datagrams.

use super::dns;
use super::groups::{Member, is_for_many};
use super::ports::{Binding, scope};
use crate::machine::errno::{Answer, Errno};
use crate::machine::io::open::event;
use crate::machine::process::thread::Thread;
use bytes::Bytes;
use sim::net::socket::{Datagrams, Received};
use std::cell::{Cell, RefCell};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::rc::Rc;
use std::task::{Context, Poll};

/// Linux's hop limit and traffic class.
pub(crate) const MARKS: [u8; 2] = [64, 0];

/// How a datagram is sent.
pub(crate) struct How {
    /// The address that it comes from, if it isn't the usual one.
    pub(crate) from: Option<IpAddr>,
    pub(crate) marks: [u8; 2],
    /// Whether more of it follows (`MSG_MORE`).
    pub(crate) more: bool,
    /// The size of the datagrams into which it is split, in place of the socket's (`UDP_SEGMENT`).
    pub(crate) segment: Option<usize>,
}

impl Default for How {
    fn default() -> Self {
        Self { from: None, marks: MARKS, more: false, segment: None }
    }
}

/// Maximum content of a datagram.
const MOST: usize = 65_507;
/// Maximum number of datagrams into which a call is split.
const SEGMENTS_MOST: usize = 128;

pub(crate) struct Udp {
    /// `None` until it is bound or sends.
    socket: RefCell<Option<(Datagrams, Rc<Binding>)>>,
    peer: Cell<Option<SocketAddr>>,
    pub(crate) is_v6: bool,
    pub(crate) only_v6: Cell<bool>,
    /// `SO_REUSEADDR` and `SO_REUSEPORT`.
    pub(crate) shares: Cell<[bool; 2]>,
    /// Size of its receive buffer, if it was set.
    buffer: Cell<Option<usize>>,
    /// The beginning of a datagram that was sent with `MSG_MORE`.
    begun: RefCell<Vec<u8>>,
    /// The size of the datagrams into which each call is split; 0 for one datagram.
    pub(crate) segment: Cell<usize>,
    /// Whether it has a queue of errors (`IP_RECVERR`).
    keeps_errors: Cell<bool>,
    /// Whether reading was shut down.
    shut: Cell<bool>,
    pub(crate) member: Rc<Member>,
}

impl Udp {
    pub(crate) fn new(is_v6: bool) -> Self {
        Self {
            socket: RefCell::default(),
            peer: Cell::new(None),
            is_v6,
            only_v6: Cell::new(false),
            shares: Cell::default(),
            buffer: Cell::new(None),
            begun: RefCell::default(),
            segment: Cell::new(0),
            keeps_errors: Cell::new(false),
            shut: Cell::new(false),
            member: Rc::default(),
        }
    }

    /// Binds it to `address`; port 0 is any free one.
    pub(crate) fn bind(&self, thread: &Thread, address: SocketAddr) -> Answer {
        if self.socket.borrow().is_some() {
            return Err(Errno(libc::EINVAL));
        }
        let binding = thread.process.host.udp_ports.bind(address, self.only_v6.get(), self.shares.get())?;
        // Datagrams for many arrive at the node's own address.
        let scope = if is_for_many(address.ip()) {
            scope(self.any().ip(), self.only_v6.get())
        } else {
            binding.scope
        };
        let socket = Datagrams::open(scope, binding.address.port())?;
        self.member.port.set(binding.address.port());
        if let Some(bytes) = self.buffer.get() {
            socket.set_buffer(bytes);
        }
        socket.keep_errors(self.keeps_errors.get());
        *self.socket.borrow_mut() = Some((socket, binding));
        Ok(0)
    }

    /// Binds it to any port, if it isn't bound yet.
    fn bind_any(&self, thread: &Thread) -> Answer {
        if self.socket.borrow().is_some() { Ok(0) } else { self.bind(thread, self.any()) }
    }

    fn any(&self) -> SocketAddr {
        let any = if self.is_v6 { Ipv6Addr::UNSPECIFIED.into() } else { Ipv4Addr::UNSPECIFIED.into() };
        SocketAddr::new(any, 0)
    }

    /// Connects it to `peer`, or to nobody.
    pub(crate) fn connect(&self, thread: &Thread, peer: Option<SocketAddr>) -> Answer {
        let peer = peer.map(own_instead_of_any);
        if peer.is_some() {
            self.bind_any(thread)?;
        }
        if let Some((socket, _)) = &*self.socket.borrow() {
            socket.connect(peer.filter(|peer| !is_for_many(peer.ip())))?;
        }
        self.peer.set(peer);
        Ok(0)
    }

    pub(crate) fn peer(&self) -> Answer<SocketAddr> {
        self.peer.get().ok_or(Errno(libc::ENOTCONN))
    }

    pub(crate) fn own_address(&self) -> SocketAddr {
        let bound = self.socket.borrow().as_ref().map_or_else(|| self.any(), |(_, binding)| binding.address);
        match self.peer.get() {
            // A connected socket has the address from which it sends.
            Some(peer) if bound.ip().is_unspecified() => {
                SocketAddr::new(sim::net::socket::own_address(peer.ip()), bound.port())
            }
            _ => bound,
        }
    }

    /// Like [`Tcp::row`](super::tcp::Tcp::row).
    pub(crate) fn row(&self) -> Option<(SocketAddr, SocketAddr, u8)> {
        let (own, peer) = (self.own_address(), self.peer.get());
        (own.port() != 0).then(|| (own, peer.unwrap_or(self.any()), if peer.is_some() { 1 } else { 7 }))
    }

    pub(crate) fn ready(&self, context: &mut Context<'_>) -> u32 {
        let socket = self.socket.borrow();
        let (length, refused) = match &*socket {
            Some((socket, _)) => {
                (socket.status(context.waker()), socket.is_refused(false) || socket.has_errors())
            }
            None => (None, false),
        };
        event::OUT
            | event::when(length.is_some() || self.shut.get(), event::IN)
            | event::when(self.shut.get(), event::READ_HANGUP)
            | event::when(refused, event::ERROR)
    }

    /// Number of datagrams and errors so far.
    pub(crate) fn arrivals(&self) -> u64 {
        self.socket.borrow().as_ref().map_or(0, |(socket, _)| socket.arrivals())
    }

    /// Length of the next datagram.
    pub(crate) fn arrived(&self, context: &Context<'_>) -> usize {
        let socket = self.socket.borrow();
        socket.as_ref().and_then(|(socket, _)| socket.status(context.waker())).unwrap_or(0)
    }

    /// The error of `SO_ERROR`.
    pub(crate) fn pending_error(&self) -> i32 {
        let refused = self.socket.borrow().as_ref().is_some_and(|(socket, _)| socket.is_refused(true));
        if refused { libc::ECONNREFUSED } else { 0 }
    }

    fn check(&self) -> Answer<()> {
        match self.pending_error() {
            0 => Ok(()),
            error => Err(Errno(error)),
        }
    }

    /// The next datagram.
    pub(crate) fn poll_receive(&self, context: &mut Context<'_>, peek: bool) -> Poll<Answer<Received>> {
        self.check()?;
        let socket = self.socket.borrow();
        if let Some((socket, _)) = &*socket
            && let Some(received) = socket.receive(peek)
        {
            return Poll::Ready(Ok(received));
        }
        if self.shut.get() {
            let (from, to) = (self.any(), self.any());
            return Poll::Ready(Ok(Received { bytes: Bytes::new(), from, to, marks: MARKS }));
        }
        if let Some((socket, _)) = &*socket {
            socket.status(context.waker());
        }
        Poll::Pending
    }

    /// Sends `bytes` to `to` or to its peer.
    pub(crate) fn send(
        &self,
        thread: &Thread,
        bytes: &mut Bytes,
        how: &How,
        to: Option<SocketAddr>,
    ) -> Answer<()> {
        self.check()?;
        let to = to.map(own_instead_of_any).or(self.peer.get()).ok_or(Errno(libc::EDESTADDRREQ))?;
        if to.port() == 0 {
            return Err(Errno(libc::EINVAL));
        }
        self.bind_any(thread)?;
        let mut begun = self.begun.borrow_mut();
        if begun.len() + bytes.len() > MOST {
            begun.clear();
            return Err(Errno(libc::EMSGSIZE));
        }
        let mut bytes = std::mem::take(bytes);
        if how.more || !begun.is_empty() {
            begun.extend(&bytes);
            if how.more {
                return Ok(());
            }
            bytes = std::mem::take(&mut *begun).into();
        }
        if to.ip() == dns::SERVER {
            dns::start(&thread.process.host)?;
        }
        let socket = self.socket.borrow();
        let (socket, binding) = socket.as_ref().expect("bound above");
        let own = Some(binding.address.ip()).filter(|ip| !ip.is_unspecified() && !is_for_many(*ip));
        let segment = Some(how.segment.unwrap_or(self.segment.get())).filter(|segment| *segment > 0);
        let segment = segment.unwrap_or(MOST);
        if bytes.len() > segment * SEGMENTS_MOST {
            return Err(Errno(libc::EINVAL));
        }
        for start in (0..bytes.len().max(1)).step_by(segment) {
            let bytes = bytes.slice(start..bytes.len().min(start + segment));
            if is_for_many(to.ip()) {
                for to in self.member.receivers(thread, to)? {
                    // A node that can't be reached keeps it from no other.
                    let _ = socket.send_in_order(bytes.clone(), how.marks, None, to);
                }
            } else if to.ip() == dns::SERVER {
                // A resolver answers in any order.
                socket.send(bytes, how.marks, how.from.or(own), to)?;
            } else {
                socket.send_in_order(bytes, how.marks, how.from.or(own), to)?;
            }
        }
        Ok(())
    }

    pub(crate) fn keep_errors(&self, keeps: bool) {
        self.keeps_errors.set(keeps);
        if let Some((socket, _)) = &*self.socket.borrow() {
            socket.keep_errors(keeps);
        }
    }

    /// The next datagram in its queue of errors, from the address that has refused it.
    pub(crate) fn take_error(&self) -> Option<Received> {
        self.socket.borrow().as_ref()?.0.take_error()
    }

    pub(crate) fn shut(&self, thread: &Thread, how: i32) -> Answer {
        self.peer()?;
        if how != libc::SHUT_WR {
            self.shut.set(true);
            thread.process.host.waker.wake_by_ref();
        }
        Ok(0)
    }

    pub(crate) fn set_buffer(&self, bytes: usize) {
        self.buffer.set(Some(bytes));
        if let Some((socket, _)) = &*self.socket.borrow() {
            socket.set_buffer(bytes);
        }
    }
}

/// The unspecified address means the node itself.
fn own_instead_of_any(mut address: SocketAddr) -> SocketAddr {
    if address.ip().is_unspecified() {
        address.set_ip(sim::net::socket::loopback(address.ip()));
    }
    address
}
