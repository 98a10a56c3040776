//! Lists the goroutines of a process. It needs no symbols, and learns the offsets that differ between versions of Go.

use super::{SAVED, Tables};
use crate::machine::memory::bytes_at;
use crate::machine::process::elf::word;
use sim::fault::stalls::Frame;

/// The function that appends to the runtime's slice of all goroutines.
const ADDS: &str = "runtime.allgadd";
/// The start of a goroutine's record, which has its number.
const RECORD_BYTES: usize = 256;
const GOROUTINES_MAX: usize = 1 << 20;
/// States of a goroutine: it waits, or its record is free. The garbage collector may set a further bit.
const WAITING: usize = 4;
const GONE: [usize; 3] = [0, 6, 11];
const STATE_BITS: usize = 0xfff;

/// The address of that slice, and where a record has its number. Its state is one word before.
#[derive(Clone, Copy)]
pub(super) struct List {
    slice: u64,
    number_at: usize,
}

pub(in crate::machine) struct Goroutine {
    pub(in crate::machine) number: u64,
    /// Its instruction and stack pointers, if it waits.
    pub(in crate::machine) waits_at: Option<[usize; 2]>,
}

/// The first records of the slice at `slice`.
fn records(pid: i32, slice: u64, most: usize) -> impl Iterator<Item = Vec<u8>> {
    let header = bytes_at(pid, slice, 24);
    let [start, length, capacity] = [0, 8, 16].map(|at| word(&header, at, 8));
    let length = if length <= capacity && capacity <= GOROUTINES_MAX { length.min(most) } else { 0 };
    let pointers = bytes_at(pid, start as u64, 8 * length);
    (0..pointers.len() / 8)
        .map(move |index| bytes_at(pid, word(&pointers, 8 * index, 8) as u64, RECORD_BYTES))
}

impl Tables {
    /// Tries each address that [`ADDS`] may refer to. The first two goroutines have the numbers 1 and 2.
    fn find_list(&self, pid: i32) -> Option<List> {
        let (code, _) = self.functions().find(|(_, name)| *name == ADDS)?;
        let bytes = bytes_at(pid, code.start as u64, code.len());
        bytes.windows(4).enumerate().find_map(|(at, distance)| {
            let slice =
                ((code.start + at + 4) as u64).wrapping_add_signed((word(distance, 0, 4) as i32).into());
            let [first, second]: [Vec<u8>; 2] = Vec::from_iter(records(pid, slice, 2)).try_into().ok()?;
            let is_number = |at: &usize| word(&first, *at, 8) == 1 && word(&second, *at, 8) == 2;
            Some(List { slice, number_at: (SAVED..RECORD_BYTES).step_by(8).find(is_number)? })
        })
    }

    pub(in crate::machine) fn goroutines(&self, pid: i32) -> Vec<Goroutine> {
        let Some(list) = self.goroutines.get().copied().or_else(|| self.find_list(pid)) else {
            return Vec::new();
        };
        let List { slice, number_at } = *self.goroutines.get_or_init(|| list);
        let goroutine = |record: Vec<u8>| {
            let state = word(&record, number_at - 8, 4) & STATE_BITS;
            let waits_at = (state == WAITING).then(|| [SAVED + 8, SAVED].map(|at| word(&record, at, 8)));
            (!GONE.contains(&state))
                .then(|| Goroutine { number: word(&record, number_at, 8) as u64, waits_at })
        };
        records(pid, slice, GOROUTINES_MAX).filter_map(goroutine).collect()
    }

    /// The calls of a goroutine with these instruction and stack pointers, the innermost first.
    pub(in crate::machine) fn frames(&self, pid: i32, pointers: [usize; 2]) -> Vec<Frame> {
        let (frames, _) = self.unwind(pid, pointers);
        frames.into_iter().map(|(file, line, name, _)| Frame::at_line(name, file, line as u32)).collect()
    }
}
