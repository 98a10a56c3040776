//! TCP sockets, on the world's connections.

mod connection;

use super::dns;
use super::ports::Binding;
use super::urgent;
use crate::machine::errno::{Answer, Errno};
use crate::machine::io::open::event;
use crate::machine::process::thread::Thread;
use bytes::Bytes;
use connection::Connection;
use sim::net::socket::{Buffers, Listener, Patience, Stream};
use std::cell::{Cell, RefCell};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::rc::Rc;
use std::task::{Context, Poll};
use std::time::Duration;

/// Interval in which a lingering `close` looks for acknowledgements.
const LINGER_LOOK: Duration = Duration::from_millis(1);

/// Linux's numbers of a connection's states.
const ESTABLISHED: u8 = 1;
const SYN_SENT: u8 = 2;
const FIN_WAIT: u8 = 5;
const CLOSE: u8 = 7;
const CLOSE_WAIT: u8 = 8;
const LISTEN: u8 = 10;

pub(crate) struct Tcp {
    state: RefCell<State>,
    pub(crate) binding: RefCell<Option<Rc<Binding>>>,
    pub(crate) is_v6: bool,
    pub(crate) settings: RefCell<Settings>,
    /// The error of an attempt that has failed, until it is reported.
    error: Cell<i32>,
}

/// What `setsockopt` changes.
#[derive(Clone, Copy, Default)]
pub(crate) struct Settings {
    pub(crate) only_v6: bool,
    /// `SO_REUSEADDR` and `SO_REUSEPORT`.
    pub(crate) shares: [bool; 2],
    pub(crate) patience: Patience,
    pub(crate) buffers: Buffers,
    /// How long `close` waits until the peer has all data (`SO_LINGER`). With a time of 0, it resets the connection.
    pub(crate) linger: Option<Duration>,
    /// `SO_OOBINLINE`.
    pub(crate) keeps_urgent: bool,
}

enum State {
    Idle,
    Listening {
        listener: Listener,
        /// Holds the address for the connections that it accepts.
        accepted: Rc<Binding>,
    },
    Connected(Box<Connection>),
}

impl Tcp {
    pub(crate) fn new(is_v6: bool) -> Self {
        let (state, binding, settings) = (RefCell::new(State::Idle), RefCell::default(), RefCell::default());
        Self { state, binding, is_v6, settings, error: Cell::new(0) }
    }

    /// Calls `use_it` with the connection, if there is one.
    pub(crate) fn with_connection<T>(&self, use_it: impl FnOnce(&mut Connection) -> T) -> Option<T> {
        match &mut *self.state.borrow_mut() {
            State::Connected(connection) => Some(use_it(connection)),
            _ => None,
        }
    }

    pub(crate) fn ready(&self, context: &mut Context<'_>) -> u32 {
        match &mut *self.state.borrow_mut() {
            State::Idle => event::OUT | event::HANGUP | event::when(self.error.get() != 0, event::ERROR),
            State::Listening { listener, .. } => {
                event::when(listener.status(context.waker()).count > 0, event::IN)
            }
            State::Connected(connection) => connection.ready(context),
        }
    }

    /// Number of segments, ends, errors and callers so far.
    pub(crate) fn arrivals(&self) -> u64 {
        match &*self.state.borrow() {
            State::Idle => 0,
            State::Listening { listener, .. } => listener.arrivals(),
            State::Connected(connection) => connection.stream.arrivals(),
        }
    }

    /// The socket's own address.
    pub(crate) fn own_address(&self) -> SocketAddr {
        if let Some(own) = self.with_connection(|connection| connection.addresses[0]) {
            return own;
        }
        let any = if self.is_v6 { Ipv6Addr::UNSPECIFIED.into() } else { Ipv4Addr::UNSPECIFIED.into() };
        self.binding.borrow().as_ref().map_or(SocketAddr::new(any, 0), |binding| binding.address)
    }

    /// The peer's address.
    pub(crate) fn peer_address(&self, context: &Context<'_>) -> Answer<SocketAddr> {
        let peer = self.with_connection(|connection| {
            let status = connection.look(context);
            (!status.is_calling && !status.has_failed).then_some(connection.addresses[1])
        });
        peer.flatten().ok_or(Errno(libc::ENOTCONN))
    }

    pub(crate) fn poll_read(
        &self,
        context: &mut Context<'_>,
        most: usize,
        peek: bool,
    ) -> Poll<Answer<Bytes>> {
        let read = self.with_connection(|connection| connection.poll_read(context, most, peek));
        read.unwrap_or(Poll::Ready(Err(Errno(libc::ENOTCONN))))
    }

    pub(crate) fn poll_write(&self, thread: &Thread, bytes: &mut Bytes) -> Poll<Answer<()>> {
        let written = self.with_connection(|connection| {
            let context = Context::from_waker(&thread.process.host.waker);
            if connection.look(&context).is_calling {
                return Poll::Pending;
            }
            if connection.shut[1] {
                return Poll::Ready(Err(Errno(libc::EPIPE)));
            }
            let length = bytes.len();
            connection.stream.write(bytes, false)?;
            connection.written.set(connection.written.get() + (length - bytes.len()) as u64);
            if bytes.is_empty() {
                return Poll::Ready(Ok(()));
            }
            // It is woken when the buffer has room again.
            connection.look(&context);
            Poll::Pending
        });
        written.unwrap_or(Poll::Ready(Err(Errno(libc::EPIPE))))
    }

    /// Makes the last byte that was written urgent.
    pub(crate) fn mark_urgent(&self) {
        self.with_connection(|connection| {
            urgent::set_mark((connection.local, connection.addresses), connection.written.get() - 1)
        });
    }

    /// The urgent byte, for `MSG_OOB`.
    pub(crate) fn take_urgent(&self, context: &mut Context<'_>, peek: bool) -> Answer<Bytes> {
        let taken = self.with_connection(|connection| {
            connection.look(context);
            let before = connection
                .before_urgent()
                .filter(|_| !connection.urgent.is_taken && !connection.urgent.is_inline)?;
            let bytes = connection.take(context, before + 1);
            connection.give_back(bytes.clone());
            connection.urgent.is_taken = !peek;
            Some(bytes.slice(before..))
        });
        taken.flatten().ok_or(Errno(libc::EINVAL))
    }

    /// Whether the urgent byte comes next.
    pub(crate) fn is_at_mark(&self, context: &Context<'_>) -> bool {
        let before = self.with_connection(|connection| {
            connection.look(context);
            connection.before_urgent()
        });
        before == Some(Some(0))
    }

    /// Whether its peer is on the same node.
    pub(crate) fn is_local(&self) -> bool {
        self.with_connection(|connection| connection.local.is_some()) == Some(true)
    }

    /// The error of `SO_ERROR`.
    pub(crate) fn pending_error(&self) -> i32 {
        let error = self.with_connection(|connection| connection.stream.take_error()).flatten();
        error.map_or_else(|| self.error.take(), |error| Errno::from(error).0)
    }

    pub(crate) fn listen(&self, thread: &Thread, backlog: usize) -> Answer {
        if let State::Listening { listener, .. } = &*self.state.borrow() {
            listener.set_backlog(backlog);
            return Ok(0);
        }
        if self.with_connection(|_| ()).is_some() {
            return Err(Errno(libc::EINVAL));
        }
        if self.binding.borrow().is_none() {
            self.bind(thread, self.own_address())?;
        }
        let ports = &thread.process.host.tcp_ports;
        let binding = self.binding.borrow();
        let binding = binding.as_ref().expect("bound above");
        if !ports.may_listen(binding) {
            return Err(Errno(libc::EADDRINUSE));
        }
        let listener = Listener::open(binding.scope, binding.address.port(), backlog)?;
        binding.listens.set(true);
        ports.is_opened(thread.process.number, binding.address.port());
        *self.state.borrow_mut() = State::Listening { listener, accepted: ports.for_accepted(binding) };
        Ok(0)
    }

    /// Accepts the next connection.
    pub(crate) fn poll_accept(&self, thread: &Thread, context: &mut Context<'_>) -> Poll<Answer<Self>> {
        let State::Listening { listener, accepted } = &*self.state.borrow() else {
            return Poll::Ready(Err(Errno(libc::EINVAL)));
        };
        let status = listener.status(context.waker());
        if status.missed && accepted.address.ip().is_loopback() {
            thread.process.host.out_of_reach(accepted.address.port());
        }
        let Some(stream) = listener.accept()? else { return Poll::Pending };
        let settings = *self.settings.borrow();
        let new = Self::new(self.is_v6);
        let mut connection = Connection::new(thread, stream, &settings)?;
        connection.is_reported = true;
        connection.talk.iter_mut().for_each(|talk| talk.accept());
        *new.state.borrow_mut() = State::Connected(Box::new(connection));
        *new.binding.borrow_mut() = Some(accepted.clone());
        *new.settings.borrow_mut() = settings;
        Poll::Ready(Ok(new))
    }

    /// Binds it to `address`; port 0 is any free one.
    pub(crate) fn bind(&self, thread: &Thread, address: SocketAddr) -> Answer {
        if self.binding.borrow().is_some() || self.with_connection(|_| ()).is_some() {
            return Err(Errno(libc::EINVAL));
        }
        let settings = self.settings.borrow();
        let binding = thread.process.host.tcp_ports.bind(address, settings.only_v6, settings.shares)?;
        *self.binding.borrow_mut() = Some(binding);
        Ok(0)
    }

    /// Starts to connect to `peer`. Returns whether the last attempt has succeeded.
    pub(crate) fn call(&self, thread: &Thread, mut peer: SocketAddr) -> Answer<bool> {
        let context = Context::from_waker(&thread.process.host.waker);
        let mut state = self.state.borrow_mut();
        match &mut *state {
            State::Idle => {}
            State::Listening { .. } => return Err(Errno(libc::EISCONN)),
            State::Connected(connection) => {
                let status = connection.look(&context);
                if status.is_calling {
                    return Err(Errno(libc::EALREADY));
                }
                if std::mem::replace(&mut connection.is_reported, true) {
                    return Err(Errno(libc::EISCONN));
                }
                if !status.has_failed {
                    return Ok(true);
                }
                let error = connection.stream.take_error();
                *state = State::Idle;
                return Err(error.map_or(Errno(libc::ECONNABORTED), Errno::from));
            }
        }
        if peer.ip().is_unspecified() {
            // This means the node itself.
            peer.set_ip(sim::net::socket::loopback(peer.ip()));
        }
        if peer.ip() == dns::SERVER {
            dns::start(&thread.process.host)?;
        }
        let settings = self.settings.borrow();
        let binding = self.binding.borrow();
        let own = binding.as_ref().map(|binding| binding.address);
        let from = (own.map(|own| own.ip()).filter(|ip| !ip.is_unspecified()), own.map(|own| own.port()));
        let stream = Stream::connect(from, super::sockets::routed(peer), settings.patience)?;
        *state = State::Connected(Box::new(Connection::new(thread, stream, &settings)?));
        Ok(false)
    }

    /// The result of a connection attempt.
    pub(crate) fn poll_called(&self, context: &mut Context<'_>) -> Poll<Answer> {
        let called = self.with_connection(|connection| {
            let status = connection.look(context);
            connection.is_reported = !status.is_calling && !status.has_failed;
            match (status.is_calling, status.has_failed) {
                (true, _) => Poll::Pending,
                (_, false) => Poll::Ready(Ok(0)),
                _ => {
                    let error = connection.stream.take_error();
                    Poll::Ready(Err(error.map_or(Errno(libc::ECONNABORTED), Errno::from)))
                }
            }
        });
        if let Some(Poll::Ready(Err(_))) = called {
            *self.state.borrow_mut() = State::Idle;
        }
        called.unwrap_or(Poll::Ready(Err(Errno(libc::ECONNABORTED))))
    }

    /// Ends the connection or the listener, so that the socket can be used again.
    pub(crate) fn disconnect(&self) {
        *self.state.borrow_mut() = State::Idle;
        let mut binding = self.binding.borrow_mut();
        if binding.as_ref().is_some_and(|binding| !binding.is_chosen) {
            *binding = None;
        } else if let Some(binding) = &*binding {
            binding.listens.set(false);
        }
    }

    pub(crate) fn shut(&self, thread: &Thread, how: i32) -> Answer {
        if !(libc::SHUT_RD..=libc::SHUT_RDWR).contains(&how) {
            return Err(Errno(libc::EINVAL));
        }
        if self.is_listening() {
            if how != libc::SHUT_WR {
                // Threads that wait for callers get EINVAL.
                self.disconnect();
                thread.process.host.waker.wake_by_ref();
            }
            return Ok(0);
        }
        let context = Context::from_waker(&thread.process.host.waker);
        let shut = self.with_connection(|connection| {
            if connection.look(&context).has_failed {
                return Err(Errno(libc::ENOTCONN));
            }
            connection.shut[0] |= how != libc::SHUT_WR;
            if how != libc::SHUT_RD && !std::mem::replace(&mut connection.shut[1], true) {
                connection.stream.finish();
            }
            Ok(0)
        });
        thread.process.host.waker.wake_by_ref();
        shut.unwrap_or(Err(Errno(libc::ENOTCONN)))
    }

    /// Its last descriptor was closed: waits as `SO_LINGER` asks.
    pub(crate) async fn linger(&self, thread: &Thread) {
        let mut left = self.settings.borrow().linger.unwrap_or_default();
        let context = || Context::from_waker(&thread.process.host.waker);
        let is_sending = |connection: &mut Connection| {
            let status = connection.look(&context());
            // With unread data, it is reset.
            status.unacknowledged > 0
                && !status.has_failed
                && status.received == 0
                && connection.inbox.is_empty()
        };
        let mut waited = Duration::ZERO;
        while !left.is_zero() && self.with_connection(is_sending) == Some(true) {
            let span = (waited / 16).max(LINGER_LOOK).min(left);
            if thread.wait::<()>(Some(span), |_| Poll::Pending).await.is_err() {
                return;
            }
            (left, waited) = (left - span, waited + span);
        }
    }

    pub(crate) fn is_listening(&self) -> bool {
        matches!(&*self.state.borrow(), State::Listening { .. })
    }

    /// Number of bytes that can be read, and of those that the peer hasn't acknowledged.
    pub(crate) fn counts(&self, context: &Context<'_>) -> [usize; 2] {
        let counts = self.with_connection(|connection| {
            let status = connection.look(context);
            [status.received + connection.inbox.len(), status.unacknowledged]
        });
        counts.unwrap_or_default()
    }

    pub(crate) fn arrived(&self, context: &mut Context<'_>) -> usize {
        self.counts(context)[0]
    }

    /// Linux's number of its state, for `TCP_INFO`.
    pub(crate) fn state_number(&self, context: &Context<'_>) -> u8 {
        if self.is_listening() {
            return LISTEN;
        }
        let number = self.with_connection(|connection| {
            let status = connection.look(context);
            match (status.has_ended, connection.shut[1]) {
                _ if status.is_calling => SYN_SENT,
                _ if status.has_failed => CLOSE,
                (false, false) => ESTABLISHED,
                (true, false) => CLOSE_WAIT,
                (false, true) => FIN_WAIT,
                (true, true) => CLOSE,
            }
        });
        number.unwrap_or(CLOSE)
    }

    /// Its own address, the peer's and the number of its state, as in `/proc/net/tcp`; `None` if it has no address.
    pub(crate) fn row(&self, context: &Context<'_>) -> Option<(SocketAddr, SocketAddr, u8)> {
        let own = self.own_address();
        let nobody = SocketAddr::new(
            if self.is_v6 { Ipv6Addr::UNSPECIFIED.into() } else { Ipv4Addr::UNSPECIFIED.into() },
            0,
        );
        let peer = self.with_connection(|connection| connection.addresses[1]).unwrap_or(nobody);
        (own.port() != 0).then(|| (own, peer, self.state_number(context)))
    }

    /// Applies changed settings.
    pub(crate) fn change(&self, change: impl FnOnce(&mut Settings)) {
        change(&mut self.settings.borrow_mut());
        let settings = *self.settings.borrow();
        if let Some(binding) = &*self.binding.borrow() {
            binding.reuses.set(settings.shares[0]);
            binding.shares.set(settings.shares[1]);
        }
        self.with_connection(|connection| connection.apply(&settings));
    }
}
