//! The address space that a library takes in a program. `build.rs` uses this file too.
//!
//! It decides the addresses of all later mappings, and programs act on those: jemalloc seeds its timers with them. So stored plans
//! keep their histories only while these numbers stay.

pub(crate) const PAGE_BYTES: usize = 4096;
pub(crate) const LIBRARY_PAGES: usize = 19;
pub(crate) const AGENT_PAGES: usize = 20;
pub(crate) const STALL_AGENT_PAGES: usize = 96;

fn word(file: &[u8], at: usize, bytes: usize) -> Option<usize> {
    Some(file.get(at..at + bytes)?.iter().rev().fold(0, |word, byte| word << 8 | usize::from(*byte)))
}

/// Where `file` has the header of its last loaded segment.
fn last_segment(file: &[u8]) -> Option<usize> {
    const LOAD: usize = 1;
    let first = word(file, 32, 8)?;
    (0..word(file, 56, 2)?).map(|index| first + 56 * index).rfind(|at| word(file, *at, 4) == Some(LOAD))
}

/// The number of pages that the loader reserves for `file`.
pub(crate) fn pages(file: &[u8]) -> Option<usize> {
    let header = last_segment(file)?;
    Some((word(file, header + 16, 8)? + word(file, header + 40, 8)?).div_ceil(PAGE_BYTES))
}

/// Adds zeroed memory to `file`, so that it takes `wanted` pages. `None` if it has more.
pub(crate) fn pad(file: &mut [u8], wanted: usize) -> Option<()> {
    let at = last_segment(file)? + 40;
    let bytes = word(file, at, 8)? + wanted.checked_sub(pages(file)?)? * PAGE_BYTES;
    file[at..at + 8].copy_from_slice(&(bytes as u64).to_le_bytes());
    Some(())
}
