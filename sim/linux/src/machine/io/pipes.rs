//! Pipes.

use super::open::{FileKind, Open, event, next_number};
use crate::machine::errno::{Answer, Errno};
use crate::machine::process::thread::Thread;
use bytes::{Buf, Bytes};
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;
use std::task::Poll;

/// Capacity of a new pipe, and the most that others than root can ask for: `/proc/sys/fs/pipe-max-size`.
const CAPACITY: usize = 64 << 10;
const CAPACITY_MOST: usize = 1 << 20;
/// Writes up to this size are never divided.
const WHOLE: usize = libc::PIPE_BUF;

/// What all ends of a pipe share.
pub(crate) struct Channel {
    number: u64,
    bytes: RefCell<VecDeque<u8>>,
    capacity: Cell<usize>,
    /// Number of writes, and of closed writers.
    arrivals: Cell<u64>,
    /// Numbers of readers and writers: now, and ever.
    open: [Cell<usize>; 2],
    opened: [Cell<u64>; 2],
}

/// One end, for reading, writing or both.
pub(crate) struct Pipe {
    channel: Rc<Channel>,
    /// Whether it reads, and whether it writes.
    ways: [bool; 2],
    /// Numbers of readers and writers that were closed before it was opened.
    missed: [u64; 2],
}

impl Channel {
    pub(crate) fn new() -> Rc<Self> {
        Rc::new(Self {
            number: next_number(),
            bytes: RefCell::default(),
            capacity: Cell::new(CAPACITY),
            arrivals: Cell::new(0),
            open: Default::default(),
            opened: Default::default(),
        })
    }

    pub(crate) fn has_reader(&self) -> bool {
        self.open[0].get() > 0
    }

    /// Adds `bytes` that hogwash itself writes, however many they are.
    pub(crate) fn feed(&self, bytes: &[u8]) {
        self.bytes.borrow_mut().extend(bytes);
        self.arrivals.set(self.arrivals.get() + 1);
    }

    fn has_writer(&self) -> bool {
        self.open[1].get() > 0
    }

    fn room(&self) -> usize {
        self.capacity.get().saturating_sub(self.bytes.borrow().len())
    }

    /// A new end, with the access mode of `flags`.
    pub(crate) fn end(self: &Rc<Self>, flags: i32) -> Rc<Open> {
        let access = flags & libc::O_ACCMODE;
        let ways = [access != libc::O_WRONLY, access != libc::O_RDONLY];
        let missed = [0, 1].map(|way| self.opened[way].get() - self.open[way].get() as u64);
        for way in [0, 1].into_iter().filter(|way| ways[*way]) {
            self.open[way].set(self.open[way].get() + 1);
            self.opened[way].set(self.opened[way].get() + 1);
        }
        Open::new(FileKind::Pipe(Pipe { channel: self.clone(), ways, missed }), flags & libc::O_NONBLOCK != 0)
    }
}

impl Pipe {
    pub(crate) fn channel(&self) -> &Rc<Channel> {
        &self.channel
    }

    /// Its inode number.
    pub(crate) fn number(&self) -> u64 {
        self.channel.number
    }

    /// `O_RDONLY`, `O_WRONLY` or `O_RDWR`.
    pub(crate) fn access(&self) -> i32 {
        match self.ways {
            [true, true] => libc::O_RDWR,
            [true, false] => libc::O_RDONLY,
            _ => libc::O_WRONLY,
        }
    }

    /// Whether the other end was open at any time since this one is.
    pub(crate) fn has_met(&self) -> bool {
        let other = usize::from(self.ways[0]);
        self.channel.opened[other].get() > self.missed[other]
    }

    pub(crate) fn ready(&self) -> u32 {
        let (channel, [reads, writes]) = (&self.channel, self.ways);
        event::when(reads && self.arrived() > 0, event::IN)
            | event::when(reads && !channel.has_writer() && self.has_met(), event::HANGUP)
            | event::when(writes && channel.room() >= WHOLE, event::OUT)
            | event::when(writes && !channel.has_reader(), event::ERROR)
    }

    pub(crate) fn poll_read(&self, thread: &Thread, most: usize, peek: bool) -> Poll<Answer<Bytes>> {
        if !self.ways[0] {
            return Poll::Ready(Err(Errno(libc::EBADF)));
        }
        let mut bytes = self.channel.bytes.borrow_mut();
        if bytes.is_empty() && self.channel.has_writer() && most > 0 {
            return Poll::Pending;
        }
        let (count, (first, second)) = (most.min(bytes.len()), bytes.as_slices());
        let taken = [&first[..count.min(first.len())], &second[..count.saturating_sub(first.len())]].concat();
        if !peek {
            bytes.drain(..count);
            thread.process.host.waker.wake_by_ref();
        }
        Poll::Ready(Ok(taken.into()))
    }

    pub(crate) fn poll_write(&self, thread: &Thread, bytes: &mut Bytes) -> Poll<Answer<()>> {
        let channel = &self.channel;
        if !self.ways[1] {
            return Poll::Ready(Err(Errno(libc::EBADF)));
        }
        if !channel.has_reader() && !bytes.is_empty() {
            return Poll::Ready(Err(Errno(libc::EPIPE)));
        }
        let count = bytes.len().min(channel.room());
        if count > 0 && (count == bytes.len() || bytes.len() > WHOLE) {
            channel.bytes.borrow_mut().extend(&bytes[..count]);
            channel.arrivals.set(channel.arrivals.get() + 1);
            bytes.advance(count);
            thread.process.host.waker.wake_by_ref();
        }
        if bytes.is_empty() { Poll::Ready(Ok(())) } else { Poll::Pending }
    }

    /// Each write, and the end, is an event for an edge-triggered epoll.
    pub(crate) fn arrivals(&self) -> u64 {
        self.channel.arrivals.get()
    }

    /// Number of bytes that can be read.
    pub(crate) fn arrived(&self) -> usize {
        self.channel.bytes.borrow().len()
    }

    /// Number of bytes that writes are certain to take.
    pub(crate) fn certain_room(&self) -> usize {
        if self.ways[1] && self.channel.has_reader() { self.channel.room() } else { 0 }
    }

    /// `F_GETPIPE_SZ`.
    pub(crate) fn capacity(&self) -> usize {
        self.channel.capacity.get()
    }

    /// `F_SETPIPE_SZ`.
    pub(crate) fn resize(&self, thread: &Thread, bytes: u32) -> Answer<usize> {
        let capacity =
            bytes.checked_next_power_of_two().filter(|bytes| *bytes as i32 > 0).ok_or(Errno(libc::EINVAL))?;
        let capacity = (capacity as usize).max(WHOLE);
        if capacity > CAPACITY_MOST.max(self.capacity()) && thread.process.user() != 0 {
            return Err(Errno(libc::EPERM));
        }
        if capacity < self.arrived() {
            return Err(Errno(libc::EBUSY));
        }
        self.channel.capacity.set(capacity);
        thread.process.host.waker.wake_by_ref();
        Ok(capacity)
    }
}

impl Drop for Pipe {
    fn drop(&mut self) {
        let channel = &self.channel;
        for way in [0, 1].into_iter().filter(|way| self.ways[*way]) {
            channel.open[way].set(channel.open[way].get() - 1);
        }
        if self.ways[1] && !channel.has_writer() {
            channel.arrivals.set(channel.arrivals.get() + 1);
        }
    }
}

impl Thread {
    /// `pipe` and `pipe2`.
    pub(crate) fn pipe(&self, at: u64, flags: i32) -> Answer {
        if flags & !(libc::O_NONBLOCK | libc::O_CLOEXEC | libc::O_DIRECT) != 0 {
            return Err(Errno(libc::EINVAL));
        }
        if flags & libc::O_DIRECT != 0 {
            self.lacks(libc::SYS_pipe2, "a pipe with O_DIRECT joins its packets");
        }
        let channel = Channel::new();
        self.create_pair(
            at,
            [libc::O_RDONLY, libc::O_WRONLY].map(|access| channel.end(flags | access)),
            flags,
        )
    }
}
