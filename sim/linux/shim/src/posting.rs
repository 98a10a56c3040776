//! Answers calls whose result the world has promised, and posts them for the world to execute at the next hand-over.

use crate::linux::*;
use crate::page::{COUNTER, POST, POST_CALLS, Post, Posted, STARVES, may};
use crate::turn::page;
use crate::{call, own, raw};

/// What a process may do without a hand-over, by descriptor: bits of [`may`].
pub struct Promised([u8; 1024]);

impl Promised {
    pub const NOTHING: Self = Self([0; 1024]);

    fn of(&self, descriptor: u64) -> u8 {
        self.0.get(descriptor as usize).copied().unwrap_or(0)
    }

    /// Sets the promise for a descriptor; 0 if it is closed or reused.
    pub fn set(&mut self, descriptor: u64, may: u8) {
        if let Some(known) = self.0.get_mut(descriptor as usize) {
            *known = may;
        }
    }
}

unsafe fn post() -> &'static mut Post {
    unsafe { &mut (*page()).post }
}

/// Takes note of what the world has promised at the start of this turn.
pub unsafe fn learn() {
    unsafe {
        let may = core::mem::take(&mut post().may);
        if may != 0 {
            (*own()).promised.set(post().described, may);
        }
    }
}

/// The result of a call, if it needs no hand-over.
pub unsafe fn answer(number: i64, a: &[u64; 6]) -> Option<isize> {
    unsafe {
        let (post, promised) = (post(), (*own()).promised.of(a[0]));
        let may = |what: u8| promised & what != 0;
        if post.calls >= POST_CALLS {
            return None;
        }
        let result = match number {
            call::lseek if may(may::SEEK) && a[2] <= SEEK_END => raw(number, *a),
            call::ioctl if may(may::SEEK | may::DENY_TERMINAL) && a[1] == TCGETS => ENOTTY,
            call::epoll_wait if finds_nothing(a) => 0,
            call::epoll_pwait if a[4] == 0 && finds_nothing(a) => 0,
            call::read | call::pread64 if may(may::READ) && post.disk_is_sound != 0 => raw(number, *a),
            call::write | call::pwrite64 if may(may::WRITE) && post.disk_is_sound != 0 => {
                write_file(number, a)?
            }
            call::write if may(may::PRINT) => write(a[0], a[1], a[2], 0)?,
            call::write => write_stream(a)?,
            call::sendto if a[3] & !MSG_NOSIGNAL == 0 && a[4] == 0 && post.sockets_have(a[0]) => {
                write_stream(a)?
            }
            call::fstat => status(a[0], &post.status, a[1])?,
            call::newfstatat if is_of_descriptor(number, a) => status(a[0], &post.status, a[2])?,
            call::statx if is_of_descriptor(number, a) => status(a[0], &post.extended_status, a[4])?,
            call::futex if a[1] == FUTEX_WAKE | FUTEX_PRIVATE => wake(a[0], a[2] as i32)?,
            _ => return None,
        };
        post.calls += 1;
        Some(result)
    }
}

/// Posts that the kernel has closed a descriptor, if nothing else can follow from that.
pub unsafe fn closed(descriptor: u64) -> bool {
    unsafe {
        let is_file = (*own()).promised.of(descriptor) & may::SEEK != 0;
        (*own()).promised.set(descriptor, 0);
        if !is_file || !fits(0) {
            return false;
        }
        if post().described == descriptor {
            post().has_status = 0;
        }
        add(Posted { number: call::close, target: descriptor, value: 0, length: 0 }, 0);
        post().calls += 1;
        true
    }
}

/// Whether a call for a status asks for that of its descriptor, as libc's `fstat` does.
pub unsafe fn is_of_descriptor(number: i64, a: &[u64; 6]) -> bool {
    let flags = match number {
        call::newfstatat => a[3],
        call::statx => a[2],
        _ => return false,
    };
    flags & AT_EMPTY_PATH != 0 && a[1] != 0 && unsafe { *(a[1] as *const u8) } == 0
}

unsafe fn fits(length: u64) -> bool {
    length < POST as u64 && unsafe { post() }.length as usize + size_of::<Posted>() + length as usize <= POST
}

/// Adds a call that [`fits`], with its data at `data`. A bad address adds nothing.
unsafe fn add(posted: Posted, data: u64) {
    unsafe {
        let (post, length) = (post(), posted.length as usize);
        let to = post.calls_and_data.as_mut_ptr().add(post.length as usize);
        if length > 0 {
            core::ptr::copy_nonoverlapping(data as *const u8, to.add(size_of::<Posted>()), length);
        }
        to.cast::<Posted>().write_unaligned(posted);
        core::sync::atomic::compiler_fence(core::sync::atomic::Ordering::SeqCst);
        post.length += (size_of::<Posted>() + length) as u32;
    }
}

unsafe fn write(descriptor: u64, data: u64, length: u64, offset: u64) -> Option<isize> {
    unsafe {
        (length > 0 && fits(length)).then(|| {
            add(Posted { number: call::write, target: descriptor, value: offset, length }, data);
            length as isize
        })
    }
}

/// The kernel writes to the page cache, and the simulated disk learns of it.
unsafe fn write_file(number: i64, a: &[u64; 6]) -> Option<isize> {
    unsafe {
        let is_placed = number == call::pwrite64;
        if !fits(a[2]) || is_placed && raw(call::fcntl, [a[0], F_GETFL, 0, 0, 0, 0]) as u64 & O_APPEND != 0 {
            return None;
        }
        let written = raw(number, *a);
        if written > 0 {
            let offset = if is_placed {
                a[3]
            } else {
                (raw(call::lseek, [a[0], 0, SEEK_CUR, 0, 0, 0]) - written) as u64
            };
            post().has_status = 0;
            write(a[0], a[1], written as u64, offset);
        }
        Some(written)
    }
}

unsafe fn write_stream(a: &[u64; 6]) -> Option<isize> {
    unsafe {
        let is_certain = match post().rooms.get(a[0] as usize)?.bytes {
            COUNTER => a[2] == 8 && (a[1] as *const u64).read_unaligned() <= u64::from(u32::MAX),
            // Several descriptors may lead to one buffer, so all that was posted counts.
            bytes => u64::from(post().length).saturating_add(a[2]) <= u64::from(bytes),
        };
        post().idle_epoll = 0;
        if is_certain { write(a[0], a[1], a[2], 0) } else { None }
    }
}

impl Post {
    fn sockets_have(&self, descriptor: u64) -> bool {
        self.rooms.get(descriptor as usize).is_some_and(|room| room.is_socket != 0)
    }
}

/// Whether an `epoll_wait` doesn't wait, and nothing that the thread has done in this turn can be an event.
unsafe fn finds_nothing(a: &[u64; 6]) -> bool {
    unsafe {
        let is_described = post().is_idle != 0 && post().described == a[0] && post().length == 0;
        let is_idle = is_described || post().idle_epoll.checked_sub(1) == Some(a[0]);
        is_idle && (*page()).posted_count == 0 && a[2] as i32 > 0 && a[3] as i32 == 0
    }
}

unsafe fn status(descriptor: u64, from: &[u8], to: u64) -> Option<isize> {
    unsafe {
        let post = post();
        (post.has_status != 0 && post.described == descriptor && to != 0).then(|| {
            core::ptr::copy_nonoverlapping(from.as_ptr(), to as *mut u8, from.len());
            0
        })
    }
}

unsafe fn wake(address: u64, most: i32) -> Option<isize> {
    unsafe {
        if most <= 0 || !address.is_multiple_of(4) || !fits(0) {
            return None;
        }
        let all = post().futexes.get_mut(..post().futex_count as usize)?;
        let Some([_, sleepers]) = all.iter_mut().find(|[at, _]| *at == address) else { return Some(0) };
        if *sleepers == STARVES {
            return None;
        }
        let woken = (*sleepers).min(most as u64);
        if woken > 0 {
            *sleepers -= woken;
            add(Posted { number: call::futex, target: address, value: woken, length: 0 }, 0);
        }
        Some(woken as isize)
    }
}
