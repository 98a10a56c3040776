//! The data and events of a TCP connection.

use super::Settings;
use crate::machine::cost::Talk;
use crate::machine::errno::Answer;
use crate::machine::host::Host;
use crate::machine::io::open::event;
use crate::machine::net::urgent::{self, Urgent, Way};
use crate::machine::process::thread::Thread;
use bytes::Bytes;
use sim::net::socket::{Status, Stream};
use sim::time::Instant;
use std::cell::Cell;
use std::net::SocketAddr;
use std::rc::Rc;
use std::task::{Context, Poll};
use std::time::Duration;

/// Smaller send buffers get their data one call at a time, not through the page.
const PAGE_SEND_MOST: usize = 64 * 1024;

/// A connection, or an attempt.
pub(crate) struct Connection {
    pub(super) stream: Stream,
    /// Received data that the program hasn't read.
    pub(super) inbox: Bytes,
    /// Its own address and the peer's.
    pub(crate) addresses: [SocketAddr; 2],
    /// When the program connected or accepted.
    pub(crate) made: Instant,
    /// Whether reading and writing were shut down.
    pub(super) shut: [bool; 2],
    /// Whether `connect` has returned 0.
    pub(super) is_reported: bool,
    resets: bool,
    /// As of the last look.
    status: Status,
    is_small: bool,
    /// Its node, if the peer is there too, and whether it is the same process.
    pub(super) local: Option<usize>,
    is_own: bool,
    /// Numbers of bytes that were taken from the stream, and written to it.
    pulled: u64,
    pub(super) written: Cell<u64>,
    pub(super) urgent: Urgent,
    /// Its requests and answers, if they cost CPU time or are measured.
    pub(crate) talk: Option<Talk>,
}

impl Connection {
    pub(super) fn new(thread: &Thread, stream: Stream, settings: &Settings) -> Answer<Self> {
        let addresses = stream.addresses()?;
        let [own, peer] = addresses;
        let local = (peer.ip().is_loopback() || peer.ip() == own.ip()).then_some(thread.process.host.me);
        let mut connection = Self {
            stream,
            inbox: Bytes::new(),
            addresses,
            made: Instant::now(),
            shut: [false; 2],
            is_reported: false,
            resets: false,
            status: Status::default(),
            is_small: false,
            local,
            is_own: local.is_some() && thread.process.host.tcp_ports.meets(thread.process.number, addresses),
            pulled: 0,
            written: Cell::new(0),
            urgent: Urgent::default(),
            talk: Talk::new(&thread.process.host, peer.ip()),
        };
        connection.apply(settings);
        Ok(connection)
    }

    pub(super) fn apply(&mut self, settings: &Settings) {
        self.urgent.is_inline = settings.keeps_urgent;
        self.resets = settings.linger == Some(Duration::ZERO);
        self.is_small = settings.buffers.send.is_some_and(|bytes| bytes < PAGE_SEND_MOST);
        self.stream.set_buffers(settings.buffers);
        self.stream.set_patience(settings.patience);
    }

    /// The direction in which it receives.
    fn incoming(&self) -> Way {
        (self.local, [self.addresses[1], self.addresses[0]])
    }

    /// Number of bytes before the urgent one, if that has arrived.
    pub(super) fn before_urgent(&self) -> Option<usize> {
        let mark = self.urgent.mark.filter(|mark| *mark < self.pulled + self.status.received as u64)?;
        mark.checked_sub(self.pulled - self.inbox.len() as u64).map(|count| count as usize)
    }

    pub(super) fn look(&mut self, context: &Context<'_>) -> Status {
        self.status = self.stream.status(context.waker());
        if let Some(mark) = urgent::take_mark(&self.incoming()) {
            (self.urgent.mark, self.urgent.is_taken) = (Some(mark), false);
        }
        self.status
    }

    /// Whether the page can answer reads and writes, as of the last look.
    pub(crate) fn is_plain(&self) -> bool {
        let Status { is_calling, has_failed, has_ended, is_writable, .. } = self.status;
        !is_calling
            && !has_failed
            && !has_ended
            && is_writable
            && self.shut == [false; 2]
            && !self.is_small
            && !self.is_own
            && self.urgent.mark.is_none()
    }

    /// Takes at most `most` received bytes.
    pub(crate) fn take(&mut self, context: &mut Context<'_>, most: usize) -> Bytes {
        let status = self.look(context);
        let taken = self.inbox.split_to(self.inbox.len().min(most));
        if taken.len() == most || status.received == 0 {
            return taken;
        }
        let more = self.stream.read(most - taken.len());
        self.pulled += more.len() as u64;
        self.talk.iter_mut().for_each(|talk| talk.receive(&more));
        if taken.is_empty() { more } else { [taken, more].concat().into() }
    }

    pub(crate) fn give_back(&mut self, bytes: Bytes) {
        if self.inbox.is_empty() {
            self.inbox = bytes;
        } else if !bytes.is_empty() {
            self.inbox = [bytes, std::mem::take(&mut self.inbox)].concat().into();
        }
    }

    /// Sends data that the page has accepted, even if the send buffer is full.
    pub(crate) fn send(&self, _: &Rc<Host>, mut bytes: Bytes) {
        // No time has passed since the page was told that the connection is well.
        self.written.set(self.written.get() + bytes.len() as u64);
        let _ = self.stream.write(&mut bytes, true);
    }

    pub(super) fn ready(&mut self, context: &Context<'_>) -> u32 {
        let status = self.look(context);
        if status.is_calling {
            return 0;
        }
        let no_reads = status.has_ended || status.has_failed || self.shut[0];
        let no_writes = status.has_failed || self.shut[1];
        let before_urgent = self.before_urgent();
        let apart = usize::from(before_urgent == Some(0) && !self.urgent.is_inline);
        event::when(no_reads || status.received + self.inbox.len() > apart, event::IN)
            | event::when(before_urgent.is_some() && !self.urgent.is_taken, event::URGENT)
            | event::when(no_writes || status.is_writable, event::OUT)
            | event::when(no_reads, event::READ_HANGUP)
            | event::when(no_reads && no_writes, event::HANGUP)
            | event::when(status.has_error, event::ERROR)
    }

    /// Like [`Connection::take`]: a read ends before the urgent byte, and the next one skips that.
    fn take_around_urgent(&mut self, context: &mut Context<'_>, most: usize, peek: bool) -> Bytes {
        self.look(context);
        match self.before_urgent() {
            Some(0) if most > 0 => {
                let has_more = self.status.received + self.inbox.len() > 1;
                if !self.urgent.is_inline && !has_more && !self.urgent.is_taken {
                    return Bytes::new();
                }
                if !self.urgent.is_inline {
                    self.take(context, 1);
                }
                self.urgent.mark = self.urgent.mark.filter(|_| peek && self.urgent.is_inline);
                self.take(context, most)
            }
            before => self.take(context, most.min(before.unwrap_or(most))),
        }
    }

    pub(super) fn poll_read(
        &mut self,
        context: &mut Context<'_>,
        most: usize,
        peek: bool,
    ) -> Poll<Answer<Bytes>> {
        let mut taken = self.take(context, most);
        if self.urgent.mark.is_some() {
            self.give_back(taken);
            taken = self.take_around_urgent(context, most, peek);
        }
        if !taken.is_empty() || most == 0 {
            if peek {
                self.give_back(taken.clone());
            }
            return Poll::Ready(Ok(taken));
        }
        if !self.status.has_ended
            && let Some(error) = self.stream.take_error()
        {
            return Poll::Ready(Err(error.into()));
        }
        let is_over = self.status.has_ended || self.status.has_failed || self.shut[0];
        if is_over { Poll::Ready(Ok(taken)) } else { Poll::Pending }
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        urgent::take_mark(&self.incoming());
        self.talk.iter().filter(|_| self.inbox.is_empty()).for_each(Talk::abandon);
        // Linux resets a connection whose received data nobody has read.
        if self.resets || !self.inbox.is_empty() {
            self.stream.abort();
        }
    }
}
