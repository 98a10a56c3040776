//! Remembers rehearsals while hogwash runs, and repeats those whose inputs have changed.

use super::rehearsal::{Rehearsal, Rehearsed, lock};
use super::{Start, StartCache};
use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};

/// Limits of what is remembered: rehearsals, and bytes on their disks.
const ENTRIES_MAX: usize = 1024;
const BYTES_MAX: u64 = 2 << 30;

/// The most recently used first.
static ENTRIES: Mutex<VecDeque<Arc<Entry>>> = Mutex::new(VecDeque::new());

#[derive(Default)]
struct Entry {
    /// The whole rehearsal as a text.
    key: String,
    /// Locked while it runs, so that other jobs wait for its result.
    result: Mutex<Option<Rehearsed>>,
    bytes: AtomicU64,
}

/// The starts that `rehearsal` gives, by node; none if it fails or is interrupted.
pub(super) fn starts(
    rehearsal: Rehearsal,
    cache: Option<&StartCache>,
    interrupt: Option<&Arc<AtomicBool>>,
) -> BTreeMap<String, Arc<Start>> {
    // Relative paths, commands without a folder and the owners of files depend on these.
    let surroundings = (std::env::current_dir().ok(), sim::host::path(), sim::host::account());
    let entry = entry(format!("{rehearsal:?} {surroundings:?}"));
    let mut result = lock(&entry.result);
    if !result.as_ref().is_some_and(|known| known.inputs.are_unchanged()) {
        let slot = cache.map(|cache| cache.slot(&entry.key, rehearsal.has_secrets()));
        *result = slot.as_ref().and_then(|slot| slot.read()).or_else(|| {
            let rehearsed = rehearsal.run(interrupt)?;
            slot.inspect(|slot| slot.write(&rehearsed));
            Some(rehearsed)
        });
    }
    let starts = result.as_ref().map(|result| result.starts.clone()).unwrap_or_default();
    entry.bytes.store(starts.values().map(|start| start.disk.bytes()).sum(), Relaxed);
    starts
}

/// Finds or adds an entry, and drops those beyond the limits.
fn entry(key: String) -> Arc<Entry> {
    let mut entries = lock(&ENTRIES);
    let known = entries.iter().position(|entry| entry.key == key).and_then(|index| entries.remove(index));
    let entry = known.unwrap_or_else(|| Arc::new(Entry { key, ..Entry::default() }));
    entries.truncate(ENTRIES_MAX - 1);
    let mut bytes = 0;
    entries.retain(|entry| {
        bytes += entry.bytes.load(Relaxed);
        bytes <= BYTES_MAX
    });
    entries.push_front(entry.clone());
    entry
}
