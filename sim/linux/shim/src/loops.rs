//! How long a read of the clock takes. Computing takes no simulated time, so in a loop each read stands for a round of it.
//!
//! Nothing deterministic tells how long a round is. So a loop that calibrates itself gets its time at once, and one that works until
//! a deadline gets longer rounds the longer it lasts, or those of a cost profile. Other reads take what they take on Linux.

use crate::page::{LAPS_FREE, Site};
use crate::turn::{page, slot};
use crate::{call, own};

/// Duration of a single read.
const READ_NS: u64 = 25;
/// Number of reads in a row from which a place is in a loop. Go reads the clock on its scheduler's stack, so all places look alike.
const ROW: u32 = 3;
const ROW_OF_GO: u32 = 32;
/// Duration of a read in a loop, and its jitter. With less, loops that double their work until microseconds have passed explode.
const ROUND_NS: u64 = 4_000;
const JITTER_NS: u64 = 1_024;
/// After this many rounds, each takes that much longer than the one before, up to a limit.
const ROUNDS_FREE: u32 = 256;
const GROWTH_NS: u64 = 50;
const GROWN_NS_MAX: u64 = 1_000_000;
/// What a round counts in which the thread has waited for another one, which has probably worked meanwhile.
const SHARED_ROUND: u32 = 8;

/// Notes a read of the clock, and returns the time that it takes at once. The rest is owed.
#[inline(always)]
pub unsafe fn read() -> u64 {
    unsafe {
        let depth: u64;
        core::arch::asm!("mov {}, rsp", out(reg) depth, options(nomem, nostack, preserves_flags));
        let (is_go, reads) = ((*own()).is_go, &mut (*slot()).reads);
        let index = reads.sites.iter().position(|site| site.depth == depth).unwrap_or_else(|| {
            let index = reads.next as usize % reads.sites.len();
            reads.next = index as u32 + 1;
            reads.sites[index] = Site { depth, row: 0, rounds: 0, is_loop: 0 };
            index
        });
        reads.last = index as u32;
        let site = &mut reads.sites[index];
        site.rounds = site.rounds.saturating_add(if site.row == 0 && !is_go { SHARED_ROUND } else { 1 });
        site.row = site.row.saturating_add(1);
        site.is_loop |= u32::from(site.row >= ROW && !is_go);
        if site.is_loop == 0 && site.row < ROW_OF_GO && site.rounds < ROUNDS_FREE {
            return READ_NS;
        }
        let grown_ns = (u64::from(site.rounds.saturating_sub(ROUNDS_FREE)) * GROWTH_NS).min(GROWN_NS_MAX);
        reads.laps += 1;
        reads.owed_ns += grown_ns.max(if reads.laps > LAPS_FREE { (*page()).lap_ns } else { 0 });
        ROUND_NS + draw() % JITTER_NS
    }
}

unsafe fn draw() -> u64 {
    let jitter = unsafe { &mut (*page()).jitter };
    *jitter = jitter.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
    *jitter >> 40
}

/// The time of a read that would take `read_ns`, if the page has a least time for reads. Some reads stay quick, but never two in a
/// row. Otherwise a timer of a microsecond is always due at once, and its goroutine keeps all others from their core.
pub unsafe fn lengthened(read_ns: u64) -> u64 {
    unsafe {
        let (least_ns, was_quick) = ((*page()).clock_read_ns, &mut (*slot()).reads.was_quick);
        *was_quick = u64::from(least_ns > 0 && *was_quick == 0 && draw() & 1 == 0);
        if *was_quick == 1 { READ_NS } else { read_ns.max(least_ns) }
    }
}

/// Notes that a thread tries a semaphore. CPython 3.11 and 3.12 read the clock before each lock, for a timeout that it may have.
/// Such reads wait for no deadline, so their rounds don't grow.
#[cfg(not(bare))]
pub unsafe fn note_lock() {
    // SAFETY: the loader has set the weak symbol's address, to null unless the program is CPython 3.11 or later.
    unsafe {
        let version: *const u64;
        core::arch::asm!(".weak Py_Version", "mov {}, [rip + Py_Version@GOTPCREL]", out(reg) version, options(readonly, nostack));
        if (*own()).attached && version.as_ref().is_some_and(|version| version >> 16 <= 0x030c) {
            let reads = &mut (*slot()).reads;
            reads.sites[reads.last as usize % reads.sites.len()].rounds = 0;
        }
    }
}

/// Notes a system call. A loop with input, output or growing memory has work of its own, and doesn't just wait for a time.
pub unsafe fn note_call(number: i64) {
    let goes_on = match number {
        call::clock_gettime | call::gettimeofday | call::time | call::getrusage => return,
        call::futex
        | call::sched_yield
        | call::getrandom
        | call::getpid
        | call::gettid
        | call::rt_sigprocmask
        | call::mprotect
        | call::madvise => true,
        _ => false,
    };
    let reads = unsafe { &mut (*slot()).reads };
    reads.laps *= u64::from(goes_on);
    for site in &mut reads.sites {
        (site.row, site.rounds) = (0, if goes_on { site.rounds } else { 0 });
    }
}
