//! Waiting for many descriptors: epoll, `poll` and `select`.

use super::open::{FileKind, Open, event};
use crate::machine::errno::{Answer, Errno};
use crate::machine::page::call;
use crate::machine::process::Process;
use crate::machine::process::thread::Thread;
use crate::machine::time::now;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::{Rc, Weak};
use std::task::{Context, Poll};
use std::time::Duration;

const EDGE: u32 = libc::EPOLLET as u32;
const ONCE: u32 = libc::EPOLLONESHOT as u32;
const ALWAYS: u32 = event::ERROR | event::HANGUP;
/// The event of `poll` for a descriptor that isn't open.
const INVALID: u32 = libc::POLLNVAL as u32;
/// Maximum number of epolls that watch each other in a row.
const DEPTH_MOST: usize = 5;

/// The descriptors that an epoll watches.
#[derive(Default)]
pub(crate) struct Epoll {
    /// By descriptor and inode: a file stays while it is open, also if its descriptor is used again.
    all: RefCell<BTreeMap<(i32, u64), Interest>>,
    /// Where the next search begins, if the last one found more than the program asked for.
    next: Cell<(i32, u64)>,
}

struct Interest {
    open: Weak<Open>,
    events: Cell<u32>,
    data: u64,
    /// Events that were reported, as of these counts of [`Open::edges`].
    reported: Cell<u32>,
    edges: Cell<[u64; 2]>,
}

impl Interest {
    /// The events to report now.
    fn news(&self, thread: &Thread, context: &mut Context<'_>) -> u32 {
        let Some(open) = self.open.upgrade() else { return 0 };
        let events = self.events.get();
        if events & !EDGE == ONCE {
            return 0;
        }
        let ready = open.ready(thread, context) & (events | ALWAYS);
        if events & EDGE == 0 {
            return ready;
        }
        let edges = open.edges();
        for ((before, now), events) in
            self.edges.replace(edges).into_iter().zip(edges).zip([event::IN, event::OUT])
        {
            if before != now {
                self.reported.set(self.reported.get() & !events);
            }
        }
        let news = ready & !self.reported.get();
        self.reported.set(self.reported.get() & ready);
        if news == 0 { 0 } else { ready }
    }

    fn report(&self, events: u32) {
        self.reported.set(events);
        if self.events.get() & ONCE != 0 {
            // No more events until it is armed again.
            self.events.set(ONCE);
        }
    }
}

impl Epoll {
    pub(crate) fn is_ready(&self, thread: &Thread, context: &mut Context<'_>) -> bool {
        self.all.borrow().values().any(|interest| interest.news(thread, context) != 0)
    }

    /// The descriptors that it watches.
    pub(crate) fn descriptors(&self) -> Vec<i32> {
        let all = self.all.borrow();
        all.iter().filter(|(_, interest)| interest.open.strong_count() > 0).map(|((at, _), _)| *at).collect()
    }

    /// Whether adding it to `outer` would form a cycle, or a row of more than `most` epolls below that.
    fn is_too_deep(&self, outer: &Self, most: usize) -> bool {
        let leads_on = |interest: &Interest| match interest.open.upgrade().as_ref().map(|open| &open.kind) {
            Some(FileKind::Epoll(inner)) => inner.is_too_deep(outer, most - 1),
            _ => false,
        };
        std::ptr::eq(self, outer) || most == 0 || self.all.borrow().values().any(leads_on)
    }

    fn collect(&self, thread: &Thread, context: &mut Context<'_>, most: usize) -> Vec<u8> {
        let mut found = Vec::new();
        let mut all = self.all.borrow_mut();
        let mut has_closed = false;
        let next = self.next.take();
        for ((descriptor, inode), interest) in all.range(next..).chain(all.range(..next)) {
            has_closed |= interest.open.strong_count() == 0;
            let events = interest.news(thread, context);
            if events != 0 {
                interest.report(events);
                thread.process.use_stream(*descriptor);
                found.extend(events.to_le_bytes());
                found.extend(interest.data.to_le_bytes());
                if found.len() >= most * 12 {
                    // The others come first the next time, so that none starves.
                    self.next.set((*descriptor, inode + 1));
                    break;
                }
            }
        }
        if has_closed {
            all.retain(|_, interest| interest.open.strong_count() > 0);
        }
        found
    }

    fn control(&self, operation: i32, descriptor: i32, open: &Rc<Open>, events: u32, data: u64) -> Answer {
        let mut all = self.all.borrow_mut();
        let descriptor = (descriptor, open.number);
        let known =
            all.get(&descriptor).is_some_and(|interest| Weak::ptr_eq(&interest.open, &Rc::downgrade(open)));
        match operation {
            libc::EPOLL_CTL_ADD if known => return Err(Errno(libc::EEXIST)),
            libc::EPOLL_CTL_MOD | libc::EPOLL_CTL_DEL if !known => return Err(Errno(libc::ENOENT)),
            libc::EPOLL_CTL_DEL => {
                all.remove(&descriptor);
            }
            _ => {
                let interest = Interest {
                    open: Rc::downgrade(open),
                    events: Cell::new(events),
                    data,
                    reported: Cell::new(0),
                    edges: Cell::new(open.edges()),
                };
                if events & EDGE != 0 {
                    open.has_edges.set(true);
                }
                all.insert(descriptor, interest);
            }
        }
        Ok(0)
    }
}

impl Process {
    /// Executes an `epoll_ctl` that can't fail.
    pub(crate) fn change_interest(
        &self,
        epoll: i32,
        operation: i32,
        descriptor: i32,
        events: u32,
        data: u64,
    ) {
        let descriptors = self.descriptors.borrow();
        let open = |number| descriptors.get(&number).map(|descriptor| &descriptor.open);
        if let (Some(FileKind::Epoll(epoll)), Some(open)) =
            (open(epoll).map(|open| &open.kind), open(descriptor))
        {
            let _ = epoll.control(operation, descriptor, open, events, data);
            // Other threads may wait for this epoll already.
            self.host.waker.wake_by_ref();
        }
    }
}

impl Thread {
    pub(crate) fn epoll_control(&self, args: [u64; 6]) -> Answer {
        let operation = args[1] as i32;
        let (mut events, mut data) = (0, 0);
        if operation != libc::EPOLL_CTL_DEL {
            let bytes = self.peek(args[3], 12)?;
            events = u32::from_le_bytes(*bytes.first_chunk().expect("twelve bytes"));
            data = u64::from_le_bytes(*bytes.last_chunk().expect("twelve bytes"));
        }
        let outer = self.open_as(args[0], libc::EINVAL)?;
        // Files are always ready, so they can't be watched.
        let open = self.open_as(args[2], libc::EPERM)?;
        if matches!(
            open.kind,
            FileKind::File(_) | FileKind::Folder(_) | FileKind::Listing(_) | FileKind::Random
        ) {
            return Err(Errno(libc::EPERM));
        }
        let FileKind::Epoll(epoll) = &outer.kind else { return Err(Errno(libc::EINVAL)) };
        let is_exclusive = events & libc::EPOLLEXCLUSIVE as u32 != 0;
        if Rc::ptr_eq(&outer, &open)
            || !(1..=3).contains(&operation)
            || is_exclusive && (operation == libc::EPOLL_CTL_MOD || events & ONCE != 0)
        {
            return Err(Errno(libc::EINVAL));
        }
        if let (libc::EPOLL_CTL_ADD, FileKind::Epoll(inner)) = (operation, &open.kind)
            && inner.is_too_deep(epoll, DEPTH_MOST - 1)
        {
            return Err(Errno(libc::ELOOP));
        }
        let result = epoll.control(args[1] as i32, args[2] as i32, &open, events, data);
        // Other threads may wait for this epoll already.
        self.process.host.waker.wake_by_ref();
        result
    }

    pub(crate) async fn epoll_wait(&self, number: i64, args: [u64; 6]) -> Answer {
        let open = self.open_as(args[0], libc::EINVAL)?;
        let FileKind::Epoll(epoll) = &open.kind else { return Err(Errno(libc::EINVAL)) };
        let limit = match number {
            call::epoll_pwait2 if args[3] == 0 => None,
            call::epoll_pwait2 => Some(self.span(args[3])?),
            _ => milliseconds(args[3]),
        };
        // Runtimes round their timeouts down, and would wait once more for the rest.
        let slack = if self.process.host.is_hurried { self.process.host.timer_slack } else { Duration::ZERO };
        let limit = limit.map(|limit| if limit.is_zero() { limit } else { limit.saturating_add(slack) });
        let most =
            usize::try_from(args[2] as i32).ok().filter(|most| *most > 0).ok_or(Errno(libc::EINVAL))?;
        let found = self.wait(limit, |context| {
            let found = epoll.collect(self, context, most);
            if found.is_empty() { Poll::Pending } else { Poll::Ready(found) }
        });
        let found = found.await?.unwrap_or_default();
        open.was_read(self);
        self.fill(args[1], &found);
        Ok((found.len() / 12) as isize)
    }

    /// `poll` and `ppoll`.
    pub(crate) async fn poll_all(&self, number: i64, args: [u64; 6]) -> Answer {
        let limit = match number {
            call::poll => milliseconds(args[2]),
            _ if args[2] == 0 => None,
            _ => Some(self.span(args[2])?),
        };
        let entries = args[1] & 0xFFFF_FFFF;
        if entries > self.process.limit(libc::RLIMIT_NOFILE) {
            return Err(Errno(libc::EINVAL));
        }
        let mut all = self.peek(args[0], entries as usize * 8)?;
        let begun = now(false);
        let ready = self.wait(limit, |context| {
            let mut count = 0;
            for entry in all.as_chunks_mut::<8>().0 {
                let descriptor = i32::from_le_bytes(*entry.first_chunk().expect("four bytes"));
                let wanted = u32::from(u16::from_le_bytes([entry[4], entry[5]]));
                let ready = if descriptor < 0 {
                    0
                } else {
                    self.is_ready(descriptor, context) & (wanted | ALWAYS | INVALID)
                };
                entry[6..].copy_from_slice(&(ready as u16).to_le_bytes());
                count += isize::from(ready != 0);
            }
            if count > 0 { Poll::Ready(count) } else { Poll::Pending }
        });
        let ready = ready.await;
        if number == call::ppoll {
            self.put_time_left(args[2], limit, begun, 1);
        }
        let count = ready?.unwrap_or(0);
        self.poke(args[0], &all);
        Ok(count)
    }

    /// `select` and `pselect6`.
    pub(crate) async fn select(&self, number: i64, args: [u64; 6]) -> Answer {
        let limit = match (args[4], number) {
            (0, _) => None,
            (at, call::select) => {
                let [seconds, microseconds] = self.pair(at)?;
                if (seconds as i64) < 0 || (microseconds as i64) < 0 {
                    return Err(Errno(libc::EINVAL));
                }
                Some(Duration::from_secs(seconds) + Duration::from_micros(microseconds))
            }
            (at, _) => Some(self.span(at)?),
        };
        let count = usize::try_from(args[0] as i32).map_err(|_| Errno(libc::EINVAL))?;
        // Linux reads no more than its table of descriptors has, which is at least a whole `fd_set` here.
        let last = self.process.descriptors.borrow().last_key_value().map_or(0, |(last, _)| *last as usize);
        let count = count.min((last + 1).max(libc::FD_SETSIZE));
        let mut sets = Vec::new();
        for (at, events) in
            [(args[1], event::IN | ALWAYS), (args[2], event::OUT | event::ERROR), (args[3], event::URGENT)]
        {
            let set = if at == 0 { Vec::new() } else { self.peek(at, count.div_ceil(64) * 8)? };
            let members: Vec<_> = (0..count.min(set.len() * 8))
                .filter(|index| set[index / 8] >> (index % 8) & 1 == 1)
                .collect();
            if !members.iter().all(|descriptor| self.has_descriptor(*descriptor as u64)) {
                return Err(Errno(libc::EBADF));
            }
            sets.push((at, events, members, vec![0; set.len()]));
        }
        let begun = now(false);
        let ready = self.wait(limit, |context| {
            let mut count = 0;
            for (_, events, members, found) in &mut sets {
                for index in &*members {
                    let ready = self.is_ready(*index as i32, context) & (*events | INVALID) != 0;
                    found[index / 8] |= u8::from(ready) << (index % 8);
                    count += isize::from(ready);
                }
            }
            if count > 0 { Poll::Ready(count) } else { Poll::Pending }
        });
        let ready = ready.await;
        self.put_time_left(args[4], limit, begun, if number == call::select { 1000 } else { 1 });
        let count = ready?.unwrap_or(0);
        sets.iter().for_each(|(at, .., found)| self.poke(*at, found));
        Ok(count)
    }

    /// Writes what is left of a call's timeout, with fractions of a second in units of `unit_ns`.
    fn put_time_left(&self, at: u64, limit: Option<Duration>, begun: Duration, unit_ns: u32) {
        let waited = now(false).saturating_sub(begun);
        if let Some(left) = limit.filter(|_| !waited.is_zero()).map(|limit| limit.saturating_sub(waited)) {
            self.put_longs(at, &[left.as_secs(), (left.subsec_nanos() / unit_ns).into()]);
            // The timeout may be a constant.
            self.process.bad_address.set(0);
        }
    }

    fn is_ready(&self, descriptor: i32, context: &mut Context<'_>) -> u32 {
        self.process.use_stream(descriptor);
        match self.open(descriptor as u64) {
            Ok(open) => open.ready(self, context),
            Err(_) if self.has_descriptor(descriptor as u64) => event::IN | event::OUT,
            Err(_) => INVALID,
        }
    }
}

/// The timeout of `poll`; `None` if negative.
fn milliseconds(limit: u64) -> Option<Duration> {
    u64::try_from(limit as i32).ok().map(Duration::from_millis)
}
