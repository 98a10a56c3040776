//! Posted calls. No time passes while a thread runs, so the world can promise what some calls return: the thread goes on, and
//! the world executes them in order at its next hand-over. That saves two switches between processes for each.

use super::open::FileKind;
use crate::machine::page::{COUNTER, FUTEXES, POST_CALLS, Posted, Room, call, may};
use crate::machine::process::thread::{CALL_NS, Call, Reply, Thread, digest};
use bytes::{Buf, Bytes};
use sim::fs::volume;
use std::task::Context;

/// Free space from which all writes of a turn fit, with the rest of their sectors.
const FREE_BYTES: u64 = 64 << 20;

impl Thread {
    /// Makes promises for the turn that begins with `reply` to the last call.
    pub(crate) fn promise(&self, reply: Reply) {
        let (process, host) = (&self.process, &self.process.host);
        let Call { number, args } = self.last_call.get();
        match (number, reply) {
            (call::open | call::openat | call::creat, Reply::Answer(descriptor @ 0..)) => {
                self.describe_file(descriptor as u64, true);
            }
            (_, Reply::Open(descriptor, _)) => self.describe_file(descriptor as u64, true),
            (call::read | call::pread64 | call::write | call::pwrite64 | call::lseek | call::ioctl, _) => {
                self.describe_file(args[0], false);
            }
            (call::epoll_wait | call::epoll_pwait, Reply::Answer(0)) if args[3] as i32 == 0 => {
                self.describe_epoll(args[0]);
            }
            (call::sendto, _) if !host.hears_all_sends() => process.use_stream(args[0] as i32),
            _ => {}
        }
        if host.is_hurried {
            self.describe_own_epoll();
        }
        // A fault that waits for a call must see each.
        let is_sound = !sim::fault::waits_for_calls()
            && sim::fault::overlap_of_marks().is_none()
            && host.watches.borrow().is_empty()
            && process.limit(libc::RLIMIT_FSIZE) == u64::MAX
            && volume::is_sound()
            && volume::space().1 >= FREE_BYTES;
        let (descriptors, sleepers) = (process.descriptors.borrow(), host.sleepers.borrow());
        host.shared.with(|page| {
            let post = &mut page.post;
            post.disk_is_sound = is_sound.into();
            if process.footprint.has_grown.get() {
                // Its memory is measured at its next call, which may be its last.
                post.calls = POST_CALLS;
            }
            for descriptor in &*process.streams.borrow() {
                let room =
                    |bytes: usize, is_socket: bool| Room { bytes: bytes as u32, is_socket: is_socket.into() };
                post.rooms[*descriptor as usize] = match descriptors
                    .get(descriptor)
                    .map(|known| &known.open.kind)
                {
                    Some(FileKind::Pipe(pipe)) => room(pipe.certain_room().min(1 << 20), false),
                    Some(FileKind::Unix(socket)) => room(socket.certain_room(), true),
                    Some(FileKind::Counter(counter)) if counter.has_room() => room(COUNTER as usize, false),
                    _ => continue,
                };
            }
            if process.host.costs.prefers_woken() {
                return;
            }
            post.futex_count = 0;
            for futex in sleepers.private(process.number).take(FUTEXES + 1) {
                if let Some(place) = post.futexes.get_mut(post.futex_count as usize) {
                    *place = futex;
                }
                post.futex_count += 1;
            }
        });
    }

    /// Tells the process what it may do with a descriptor as long as it has it, and for this turn the status of a new one.
    fn describe_file(&self, descriptor: u64, is_new: bool) {
        let Ok(open) = self.open(descriptor) else { return };
        let (may, status) = match &open.kind {
            FileKind::File(file) => {
                (file.promises(), is_new.then(|| self.status_bytes(descriptor)).flatten())
            }
            // The line with which a test begins must be heard before the test runs.
            FileKind::Lines(_) if self.process.host.stalls.reports_tests.get() => (0, None),
            FileKind::Lines(_) => (may::PRINT, None),
            FileKind::Pipe(_) => (may::DENY_TERMINAL, None),
            _ => return,
        };
        self.process.host.shared.with(|page| {
            let post = &mut page.post;
            (post.described, post.may, post.has_status) = (descriptor, may, status.is_some().into());
            if let Some([plain, extended]) = status {
                post.status.copy_from_slice(&plain);
                post.extended_status.copy_from_slice(&extended);
            }
        });
    }

    fn is_idle_epoll(&self, descriptor: u64) -> bool {
        let context = &mut Context::from_waker(&self.process.host.waker);
        self.open(descriptor)
            .is_ok_and(|open| matches!(&open.kind, FileKind::Epoll(epoll) if !epoll.is_ready(self, context)))
    }

    /// Tells the process if an epoll still has no events. Event loops ask for that between all their tasks.
    fn describe_epoll(&self, descriptor: u64) {
        if self.is_idle_epoll(descriptor) {
            self.process.host.shared.with(|page| (page.post.described, page.post.is_idle) = (descriptor, 1));
        }
    }

    /// The same before each turn, for the epoll that this thread has last asked without waiting. Go asks before each wait.
    fn describe_own_epoll(&self) {
        let Call { number, args } = self.last_call.get();
        if matches!(number, call::epoll_wait | call::epoll_pwait) && args[3] as i32 == 0 {
            self.polled.set(Some(args[0]));
        }
        if let Some(descriptor) = self.polled.get().filter(|descriptor| self.is_idle_epoll(*descriptor)) {
            self.process.host.shared.with(|page| page.post.idle_epoll = descriptor + 1);
        }
    }

    /// Withdraws the promises of this turn, and executes what was posted.
    pub(crate) fn execute_posted(&self) {
        let (calls, mut rest) = self.process.host.shared.with(|page| {
            let post = &mut page.post;
            (post.may, post.has_status, post.is_idle, post.disk_is_sound) = (0, 0, 0, 0);
            (post.futex_count, post.idle_epoll) = (u32::MAX, 0);
            for descriptor in &*self.process.streams.borrow() {
                post.rooms[*descriptor as usize] = Room { bytes: 0, is_socket: 0 };
            }
            let posted = post.calls_and_data.get(..std::mem::take(&mut post.length) as usize);
            (std::mem::take(&mut post.calls), Bytes::copy_from_slice(posted.unwrap_or_default()))
        });
        // A process that has grown began its turn without any calls left.
        let calls = calls.saturating_sub(if self.process.footprint.has_grown.get() { POST_CALLS } else { 0 });
        if calls > 0 {
            self.rests();
            self.works(u64::from(calls) * CALL_NS);
        }
        while rest.len() >= size_of::<Posted>() {
            let (number, target, value) = (rest.get_i64_le(), rest.get_u64_le(), rest.get_u64_le());
            let length = rest.get_u64_le() as usize;
            let data = rest.split_to(length.min(rest.len()));
            sim::trace::saw(|| {
                let words =
                    [number as u64, target, value].into_iter().chain(data.iter().copied().map(u64::from));
                (self.describe(Call { number, args: [0; 6] }), digest(words))
            });
            self.note_call_meanwhile(number);
            match number {
                call::close => self.forget(target as i32),
                call::futex => self.wake_private(target, value as usize),
                _ => self.write_posted(target, value, data),
            }
        }
    }

    fn write_posted(&self, descriptor: u64, offset: u64, mut data: Bytes) {
        let Ok(open) = self.open(descriptor) else { return };
        if let FileKind::File(file) = &open.kind {
            // A copy, since the disk would keep all that was posted with it.
            file.was_written(offset, Bytes::copy_from_slice(&data));
        } else if !self.takes_for_dump(descriptor, &data) {
            let written = open.poll_write(self, &mut data);
            debug_assert!(written.is_ready() && data.is_empty(), "the room was promised");
        }
    }
}
