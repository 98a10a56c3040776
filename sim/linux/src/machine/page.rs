//! The world's side of the memory page that it shares with a node's processes.

pub(crate) use shim::page::{
    COUNTER, FUTEXES, GATE_ALIGNMENT, GATE_BYTES, LAPS_FREE, LINE_TRAP, PAGE_AT, PAGE_FD, POST_CALLS, Posted,
    RAISED, RANDOM_TRAP, ROOM, Raised, Room, SCRATCH, SLOTS, STALL_TRAP, STAND_IN_FD, STARVES, STREAMS, Slot,
    answered_bit, claim, may, notice, order, site,
};

use super::branch::held::Held;
pub(crate) use shim::call;
pub(crate) use shim::page::Page;
use std::fs::File;
use std::io;
use std::mem::{offset_of, size_of};
use std::os::fd::{AsRawFd, FromRawFd};
use std::ptr::NonNull;

/// The page of one host, mapped here and in each of its processes.
///
/// All access is by short borrows while the world runs, when no process writes.
pub(crate) struct Shared {
    at: NonNull<Page>,
    pub(crate) file: Held,
}

impl Shared {
    pub(crate) fn new() -> io::Result<Self> {
        let bytes = size_of::<Page>();
        // SAFETY: a new file in memory, which this value owns.
        let file = unsafe {
            let descriptor = libc::memfd_create(c"hogwash".as_ptr(), libc::MFD_CLOEXEC);
            if descriptor < 0 {
                return Err(io::Error::last_os_error());
            }
            File::from_raw_fd(descriptor)
        };
        file.set_len(bytes as u64)?;
        let access = libc::PROT_READ | libc::PROT_WRITE;
        // SAFETY: the kernel chooses the address; all zeros are a valid page.
        let at: *mut libc::c_void =
            unsafe { libc::mmap(std::ptr::null_mut(), bytes, access, libc::MAP_SHARED, file.as_raw_fd(), 0) };
        match NonNull::new(at.cast::<Page>()) {
            Some(page) if at != libc::MAP_FAILED => {
                let shared = Self { at: page, file: Held::new(file) };
                shared.with(|page| page.world = hogwash());
                Ok(shared)
            }
            _ => Err(io::Error::last_os_error()),
        }
    }

    /// Calls `use_it` with the page. Not reentrant.
    pub(crate) fn with<T>(&self, use_it: impl FnOnce(&mut Page) -> T) -> T {
        // SAFETY: mapped while `self` lives; during the world's turn nobody else writes, and the borrow ends
        // here.
        use_it(unsafe { &mut *self.at.as_ptr() })
    }

    /// Like [`Shared::with`], for one thread's slot.
    pub(crate) fn slot<T>(&self, index: usize, use_it: impl FnOnce(&mut Slot) -> T) -> T {
        self.with(|page| use_it(&mut page.slots[index]))
    }

    /// The word that determines whether the thread or the world runs. The world waits for it.
    pub(crate) fn turn(&self, index: usize) -> &std::sync::atomic::AtomicU32 {
        // SAFETY: an atomic that both sides use as such, within the mapping.
        unsafe { &(*self.at.as_ptr()).slots[index].turn }
    }

    /// The word that holds a thread's [claim].
    pub(crate) fn claim(&self, index: usize) -> &std::sync::atomic::AtomicU32 {
        // SAFETY: as above.
        unsafe { &(*self.at.as_ptr()).slots[index].claim }
    }

    /// The word that the kernel clears when the thread has ended.
    pub(crate) fn alive(&self, index: usize) -> &std::sync::atomic::AtomicU32 {
        // SAFETY: as above.
        unsafe { &(*self.at.as_ptr()).slots[index].alive }
    }
}

impl Drop for Shared {
    fn drop(&mut self) {
        // SAFETY: mapped by `new`, and nobody borrows it any more.
        unsafe { libc::munmap(self.at.as_ptr().cast(), size_of::<Page>()) };
    }
}

/// Whether a descriptor is the library's, which programs don't see.
pub(crate) fn is_own_descriptor(number: i32) -> bool {
    (PAGE_FD..=STAND_IN_FD).contains(&number)
}

/// The address of a slot's scratch memory in processes.
pub(crate) fn scratch_at(slot: usize) -> u64 {
    (PAGE_AT + offset_of!(Page, slots) + slot * size_of::<Slot>() + offset_of!(Slot, scratch)) as u64
}

/// The address of a slot's [`Shared::alive`] in processes.
pub(crate) fn alive_at(slot: usize) -> u64 {
    (PAGE_AT + offset_of!(Page, slots) + slot * size_of::<Slot>() + offset_of!(Slot, alive)) as u64
}

/// The machine's id of hogwash's process, also in a branch.
pub(crate) fn hogwash() -> i32 {
    static ID: std::sync::OnceLock<i32> = std::sync::OnceLock::new();
    // SAFETY: a system call on nothing.
    *ID.get_or_init(|| unsafe { libc::getpid() })
}
