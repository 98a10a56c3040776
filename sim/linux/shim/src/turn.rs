//! Switches between a thread and the world, and answers some calls from the shared page.

use crate::linux::*;
use crate::page::{DATA, PAGE_AT, PAGE_FD, Page, ROOM, STAND_IN_FD, Slot, Stream, claim, notice, order};
use crate::{call, exec, frames, own, raw, signals};
use core::sync::atomic::Ordering::{Acquire, Relaxed, Release};

/// The shared page.
pub fn page() -> *mut Page {
    PAGE_AT as *mut Page
}

/// The slot of the current thread.
pub fn slot() -> *mut Slot {
    // SAFETY: the page is mapped while the process lives, and the world writes a valid index.
    unsafe { &raw mut (*page()).slots[(*page()).running as usize] }
}

/// Lets the world run, and waits for the thread's next turn.
pub unsafe fn hand_over(slot: *mut Slot) {
    unsafe {
        let own = &mut *own();
        (own.looks, own.looked_ns, own.calls, own.calls_in_vain) = (0, 0, 0, 0);
        ((*slot).handled, (*slot).ignored, (*slot).restarted) = (own.handled, own.ignored, own.restarted);
        signals::note_mask(slot);
        (*slot).has_own_stack = own.has_own_stacks.into();
        switch(slot);
        crate::posting::learn();
    }
}

/// Waits while the world runs.
pub unsafe fn switch(slot: *mut Slot) {
    unsafe {
        wait(slot);
        // How often it has slept depends on the host. That must not show below the stack pointer, or in registers.
        core::arch::asm!(
            ".irp register, eax, ecx, edx, esi, edi, r8d, r9d, r10d, r11d",
            "xor \\register, \\register",
            ".endr",
            ".irp word, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16",
            "mov [rsp - 8 * \\word], rax",
            ".endr",
            clobber_abi("C"),
        );
    }
}

#[inline(never)]
unsafe fn wait(slot: *mut Slot) {
    static TIMEOUT: Time = Time { seconds: 2, fraction: 0 };
    unsafe {
        let turn = &(*slot).turn;
        let word = turn.as_ptr() as u64;
        turn.store(0, Release);
        raw(call::futex, [word, FUTEX_WAKE, 1, 0, 0, 0]);
        while turn.load(Acquire) != 1 {
            raw(call::futex, [word, FUTEX_WAIT, 0, &raw const TIMEOUT as u64, 0, 0]);
            // The kernel ends this process with its world, unless the world ended before that was set up.
            if turn.load(Acquire) != 1 && raw(call::kill, [(*page()).world as u64, 0, 0, 0, 0, 0]) == ESRCH {
                raw(call::exit_group, [1, 0, 0, 0, 0, 0]);
            }
        }
    }
}

/// Makes a call on a file of the host, under a [claim].
#[inline(never)]
pub unsafe fn on_file(number: i64, a: &[u64; 6]) -> isize {
    unsafe {
        let claimed = &(*slot()).claim;
        while claimed.compare_exchange(claim::NONE, claim::CALL, Acquire, Relaxed) == Err(claim::STOP) {
            core::hint::spin_loop();
        }
        let result = raw(number, *a);
        claimed.store(claim::NONE, Release);
        crate::stat::level(number, a, result)
    }
}

/// Lets others run now and then, since a program may wait by repeating calls that need no hand-over.
pub unsafe fn count_call(result: isize) {
    const CALLS_PER_TURN: u32 = 1024;
    /// What a call counts that found nothing yet.
    const IN_VAIN: u32 = 32;
    unsafe {
        let own = &mut *own();
        *if result == EAGAIN { &mut own.calls_in_vain } else { &mut own.calls } += 1;
        if own.calls + own.calls_in_vain * IN_VAIN >= CALLS_PER_TURN {
            ask(notice::LOOKED, [own.calls.saturating_sub(own.looks).into(), 0, 0, 0, 0, 0]);
        }
    }
}

/// Lets the world answer a call, and executes its orders until then.
pub unsafe fn ask(number: i64, a: [u64; 6]) -> isize {
    unsafe {
        loop {
            // Again after a handler, which may have forked.
            let slot = slot();
            lend(slot, number, &a);
            let reserved = match reserve(number, &a) {
                Ok(reserved) => reserved,
                Err(error) => return error,
            };
            (*slot).reserved = reserved;
            if matches!(number, call::open | call::openat | call::creat | call::openat2) {
                (*slot).free = free_descriptor();
            }
            ((*slot).number, (*slot).args) = (number, a);
            hand_over(slot);
            let result = obey(slot);
            for index in 0..(*slot).filled as usize {
                *((*slot).fill_at as *mut u8).add(index) = (*slot).data[index];
            }
            let opened = matches!(number, call::open | call::openat) && (*slot).order == order::FINISH;
            if result >= 0 && (opened || gives_descriptor(number, &a)) {
                (*own()).set_machines(result as u64, opened);
            }
            let again = (*slot).order == order::REPEAT;
            if result < 0 || again {
                // Before the signals, whose handlers may never return.
                release(reserved);
            }
            raise(slot);
            if !again {
                return result;
            }
            if (*self::slot()).raised_count > 0 {
                return frames::RESTART;
            }
        }
    }
}

/// Executes the world's orders until one of them answers the call.
unsafe fn obey(slot: *mut Slot) -> isize {
    unsafe {
        loop {
            let (number, a) = ((*slot).number, (*slot).args);
            (*slot).result = match (*slot).order {
                order::PERFORM => raw(number, a),
                order::EXECUTE => exec::replace(slot),
                order::FINISH => return on_file(number, &a),
                order::OPEN => return open(a, (*slot).result as isize),
                order::ANSWER | order::REPEAT => return (*slot).result as isize,
                _ => ENOSYS,
            } as i64;
            (*slot).number = notice::PERFORMED;
            hand_over(slot);
        }
    }
}

/// The descriptor that the next file gets.
fn free_descriptor() -> i32 {
    let free = raw(call::fcntl, [STAND_IN_FD as u64, F_DUPFD, 0, 0, 0, 0]);
    if free >= 0 {
        raw(call::close, [free as u64, 0, 0, 0, 0, 0]);
    }
    free as i32
}

/// Opens a file that the world has as `descriptor` already.
unsafe fn open(a: [u64; 6], descriptor: isize) -> isize {
    let result = raw(call::openat, a);
    if result == descriptor {
        result
    } else {
        unsafe { ask(notice::NOT_OPENED, [result as u64, 0, 0, 0, 0, 0]) }
    }
}

/// Whether a call's result is a descriptor.
fn gives_descriptor(number: i64, a: &[u64; 6]) -> bool {
    match number {
        call::open | call::openat | call::creat | call::dup | call::dup2 | call::dup3 => true,
        call::fcntl => matches!(a[1], F_DUPFD | F_DUPFD_CLOEXEC),
        _ => false,
    }
}

/// Raises the turn's signals in the thread itself: the kernel runs their handlers, or ends the process.
pub unsafe fn raise(mut own_slot: *mut Slot) {
    unsafe {
        while (*own_slot).raised_count > 0 && !frames::are_deferred() {
            let count = core::mem::take(&mut (*own_slot).raised_count) as usize;
            // Handlers make calls of their own, whose turns bring other signals, and their faults are the program's.
            let (raised, guarded) = ((*own_slot).raised, core::mem::take(&mut (*own_slot).guarded));
            // A handler may fork, and a child has no pending signals.
            let process = (*own_slot).process;
            let are_own = |_: &_| (*slot()).process == process;
            raised[..count].iter().take_while(are_own).for_each(|raised| signals::deliver(raised));
            own_slot = slot();
            (*own_slot).guarded = guarded;
            signals::note_mask(own_slot);
            if (*own_slot).pending & !(*own_slot).blocked != 0 {
                // Those that the handlers blocked.
                ((*own_slot).number, (*own_slot).lent, (*own_slot).fill) = (notice::UNBLOCKED, 0, 0);
                hand_over(own_slot);
                obey(own_slot);
            }
        }
    }
}

/// Copies the call's input into the page if it fits, and sets the memory that the call fills.
unsafe fn lend(slot: *mut Slot, number: i64, a: &[u64; 6]) {
    unsafe {
        let (at, length) = reads(number, a);
        let length = if at == 0 || length > DATA { 0 } else { length };
        core::ptr::copy_nonoverlapping(at as *const u8, (&raw mut (*slot).data).cast(), length);
        ((*slot).lent_at, (*slot).lent) = (at, length as u64);
        let (at, length) = fills(number, a);
        ((*slot).fill_at, (*slot).fill) = (at, if at == 0 { 0 } else { length.min(DATA) as u64 });
        (*slot).filled = 0;
    }
}

/// The memory that a call reads, if it is contiguous.
unsafe fn reads(number: i64, a: &[u64; 6]) -> (u64, usize) {
    let text = |at: u64| unsafe {
        let length = if at == 0 {
            0
        } else {
            (0..4096).take_while(|index| *(at as *const u8).add(*index) != 0).count() + 1
        };
        (at, length)
    };
    match number {
        call::write | call::pwrite64 | call::sendto | call::connect | call::bind => (a[1], a[2] as usize),
        call::nanosleep => (a[0], 16),
        call::clock_nanosleep => (a[2], 16),
        call::futex if matches!(a[1] & !FUTEX_FLAGS, FUTEX_WAIT | FUTEX_WAIT_BITSET) => (a[3], 16),
        call::epoll_ctl => (a[3], 12),
        call::poll | call::ppoll => (a[0], a[1] as usize * 8),
        call::open
        | call::stat
        | call::lstat
        | call::access
        | call::readlink
        | call::execve
        | call::mkdir
        | call::rmdir
        | call::unlink
        | call::rename
        | call::chdir
        | call::truncate
        | call::chmod => text(a[0]),
        call::openat
        | call::newfstatat
        | call::statx
        | call::faccessat
        | call::faccessat2
        | call::readlinkat
        | call::mkdirat
        | call::unlinkat
        | call::renameat
        | call::renameat2
        | call::fchmodat => text(a[1]),
        _ => (0, 0),
    }
}

/// The memory that a call fills, if it is contiguous.
fn fills(number: i64, a: &[u64; 6]) -> (u64, usize) {
    match number {
        call::read | call::pread64 | call::recvfrom | call::getdents64 | call::readlink => {
            (a[1], a[2] as usize)
        }
        call::epoll_wait | call::epoll_pwait | call::epoll_pwait2 => (a[1], a[2] as usize * 12),
        call::poll | call::ppoll => (a[0], a[1] as usize * 8),
        call::getrandom | call::getcwd => (a[0], a[1] as usize),
        call::readlinkat => (a[2], a[3] as usize),
        call::stat | call::lstat | call::fstat => (a[1], 144),
        call::newfstatat => (a[2], 144),
        call::statx => (a[4], 256),
        call::pipe | call::pipe2 => (a[0], 8),
        call::socketpair => (a[3], 8),
        call::wait4 => (a[1], 4),
        _ => (0, 0),
    }
}

/// Whether a descriptor belongs to the library, which programs don't see.
pub fn is_own_descriptor(descriptor: u64) -> bool {
    (PAGE_FD as u64..=STAND_IN_FD as u64).contains(&descriptor)
}

/// Reserves descriptors for what a call creates, since the kernel assigns all numbers; -1 is none.
unsafe fn reserve(number: i64, a: &[u64; 6]) -> Result<[i32; 2], isize> {
    let (count, flags) = match number {
        call::socket | call::pipe2 | call::eventfd2 | call::timerfd_create => (1, a[1]),
        call::accept | call::epoll_create | call::eventfd => (1, 0),
        call::accept4 => (1, a[3]),
        call::epoll_create1 => (1, a[0]),
        call::pidfd_open => (1, CLOEXEC),
        call::signalfd4 if a[0] as i32 == -1 => (1, a[3]),
        call::signalfd if a[0] as i32 == -1 => (1, 0),
        call::socketpair => (2, a[1]),
        call::pipe => (2, 0),
        _ => (0, 0),
    };
    let count = if number == call::pipe2 { 2 } else { count };
    let duplicate = if flags & CLOEXEC != 0 { F_DUPFD_CLOEXEC } else { F_DUPFD };
    let mut reserved = [-1_i32; 2];
    for index in 0..count {
        let descriptor = raw(call::fcntl, [STAND_IN_FD as u64, duplicate, 0, 0, 0, 0]);
        if descriptor < 0 {
            release(reserved);
            return Err(descriptor);
        }
        reserved[index] = descriptor as i32;
        unsafe { (*own()).set_machines(descriptor as u64, false) };
    }
    Ok(reserved)
}

fn release(reserved: [i32; 2]) {
    for held in reserved.into_iter().filter(|held| *held >= 0) {
        raw(call::close, [held as u64, 0, 0, 0, 0, 0]);
    }
}

/// The result of a call on a stream that the page can answer without a hand-over.
pub unsafe fn at_hand(number: i64, a: &[u64; 6]) -> Option<isize> {
    unsafe {
        let streams = &raw mut (*page()).streams;
        if a[0] as usize >= (*streams).len() {
            return None;
        }
        let stream = &mut (*streams)[a[0] as usize];
        if stream.known == 0 {
            return None;
        }
        if number == call::fcntl {
            return control(stream, a[1], a[2]);
        }
        let single = [Piece { at: a[1], length: a[2] }];
        let pieces = match number {
            call::read | call::write => &single[..],
            call::recvfrom if a[3] == 0 && a[4] == 0 => &single[..],
            call::sendto if a[3] & !MSG_NOSIGNAL == 0 && a[4] == 0 => &single[..],
            call::readv | call::writev => core::slice::from_raw_parts(a[1] as *const Piece, a[2] as usize),
            call::sendmsg if a[2] & !MSG_NOSIGNAL == 0 => {
                let message = &*(a[1] as *const Message);
                if message.name != 0 {
                    return None;
                }
                core::slice::from_raw_parts(message.pieces as *const Piece, message.count as usize)
            }
            _ => return None,
        };
        let total = pieces.iter().map(|piece| piece.length as usize).sum();
        if matches!(number, call::read | call::recvfrom | call::readv) {
            take(stream, pieces, total)
        } else {
            put(stream, pieces, total)
        }
    }
}

/// Reads or sets `O_NONBLOCK`, which some servers do for each request.
fn control(stream: &mut Stream, operation: u64, value: u64) -> Option<isize> {
    let flags = u64::try_from(stream.flags).ok()?;
    match operation {
        F_GETFL => Some((flags | if stream.nonblocking != 0 { O_NONBLOCK } else { 0 }) as isize),
        F_SETFL if (value ^ flags) & (O_APPEND | O_ASYNC) == 0 => {
            stream.nonblocking = (value & O_NONBLOCK != 0).into();
            Some(0)
        }
        _ => None,
    }
}

unsafe fn take(stream: &mut Stream, pieces: &[Piece], total: usize) -> Option<isize> {
    let have = (stream.arrived - stream.taken) as usize;
    if have < total {
        stream.drained = 1;
    }
    if have == 0 && total > 0 {
        return (stream.nonblocking != 0).then_some(EAGAIN);
    }
    let mut left = have.min(total);
    let got = left as isize;
    for piece in pieces {
        let part = left.min(piece.length as usize);
        // SAFETY: the program's own memory, and only received data.
        unsafe {
            let from = stream.inbox.as_ptr().add(stream.taken as usize);
            core::ptr::copy_nonoverlapping(from, piece.at as *mut u8, part);
        }
        stream.taken += part as u32;
        left -= part;
    }
    Some(got)
}

unsafe fn put(stream: &mut Stream, pieces: &[Piece], total: usize) -> Option<isize> {
    if stream.is_charged != 0 || stream.sent as usize + total > ROOM {
        return None;
    }
    for piece in pieces {
        // SAFETY: the program's own memory, and the outbox has room.
        unsafe {
            let to = stream.outbox.as_mut_ptr().add(stream.sent as usize);
            core::ptr::copy_nonoverlapping(piece.at as *const u8, to, piece.length as usize);
        }
        stream.sent += piece.length as u32;
    }
    Some(total as isize)
}
