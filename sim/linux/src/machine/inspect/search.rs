//! Searches the memory of a node's processes.

use super::STARTS;
use crate::machine::disk::read;
use crate::machine::memory::bytes_at;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::ops::Range;

/// The bytes that are read at once, and the most of a mapping. Larger ones are pools of buffers.
const PIECE: u64 = 1 << 18;
const MAPPING_MAX: u64 = 256 << 20;

thread_local! {
    /// The starts of the mappings in which a search has succeeded. They are tried first.
    static HITS: RefCell<BTreeSet<u64>> = const { RefCell::new(BTreeSet::new()) };
}

/// The private memory of `pid` that no file backs, in the order of the search.
fn heaps(pid: i32) -> Vec<Range<u64>> {
    let heap = |line: &str| {
        let [range, "rw-p", _, _, "0", ..] = Vec::from_iter(line.split(' '))[..] else { return None };
        let (start, end) = range.split_once('-')?;
        let [start, end] = [start, end].map(|address| u64::from_str_radix(address, 16).ok());
        Some(start?..end?).filter(|heap| heap.end - heap.start <= MAPPING_MAX)
    };
    let maps = read(format!("/proc/{pid}/maps").as_ref()).unwrap_or_default();
    let mut heaps = Vec::from_iter(String::from_utf8_lossy(&maps).lines().filter_map(heap));
    HITS.with_borrow(|hits| heaps.sort_by_key(|heap| (!hits.contains(&heap.start), heap.end - heap.start)));
    heaps
}

/// Shows `is_it` the `reach` bytes on both sides of each aligned `word` in the heaps of `node`, until it accepts them.
///
/// It doesn't use the simulation, so a tap may call it.
pub fn search_memory(node: &str, word: [u8; 8], reach: u64, is_it: &mut dyn FnMut(&[u8]) -> bool) {
    let Some(host) = STARTS.with_borrow(|starts| starts.get(node)?.host.upgrade()) else { return };
    let Ok(processes) = host.processes.try_borrow() else { return };
    // A server may start a process for each connection.
    for pid in processes.values().rev().filter(|process| !process.is_over()).map(|process| process.pid.get())
    {
        for heap in heaps(pid) {
            for start in heap.clone().step_by(PIECE as usize) {
                let piece = bytes_at(pid, start, PIECE.min(heap.end - start) as usize);
                let mut places = piece.as_chunks::<8>().0.iter().enumerate().filter(|(_, own)| **own == word);
                if places.any(|(index, _)| {
                    let from = (start + 8 * index as u64).saturating_sub(reach).max(heap.start);
                    is_it(&bytes_at(pid, from, (2 * reach).min(heap.end - from) as usize))
                }) {
                    HITS.with_borrow_mut(|hits| hits.insert(heap.start));
                    return;
                }
            }
        }
    }
}
