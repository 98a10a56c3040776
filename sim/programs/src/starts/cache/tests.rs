use super::super::Start;
use super::super::snapshot::Snapshot;
use super::*;
use sim::fs::volume::{Attributes, Status};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// A rehearsal that has read `input`, and left a file with `content`.
fn rehearsed(input: &Path, content: &str) -> Rehearsed {
    let attributes = Attributes::default();
    let status = Status { inode: 1, attributes, is_directory: false, length: 0, allocated: 0, links: 1 };
    let entries = vec![("/data".to_owned(), status, Some(Bytes::from(content.to_owned())))];
    let disk = Snapshot { root: Attributes::default(), entries };
    let start = Start { lines: Vec::new(), took: Duration::ZERO, disk, ran: Vec::new(), is_finished: false };
    Rehearsed {
        starts: [("db-1".to_owned(), Arc::new(start))].into(),
        inputs: Inputs::of(vec![(input.to_owned(), false)]),
    }
}

fn content(slot: &Slot<'_>) -> Option<Bytes> {
    slot.read()?.starts["db-1"].disk.entries[0].2.clone()
}

#[test]
fn an_entry_holds_only_for_the_same_build_description_and_content_of_inputs() {
    let folder = tempfile::tempdir().unwrap();
    let (input, cache) =
        (folder.path().join("schema.sql"), StartCache::new(folder.path().join("starts"), String::new));
    fs::write(&input, "one").unwrap();
    let slot = cache.slot("PASSWORD=hunter2", true);
    slot.write(&rehearsed(&input, "role with hunter2"));
    let stored = String::from_utf8_lossy(&fs::read(slot.path()).unwrap()).into_owned();
    assert!(!stored.contains("hunter2") && !stored.contains("schema.sql"));
    assert_eq!(content(&cache.slot("PASSWORD=other", true)), None);
    assert_eq!(
        content(&StartCache { build: || "next".to_owned(), ..cache.clone() }.slot("PASSWORD=hunter2", true)),
        None
    );
    fs::write(&input, "two").unwrap();
    assert_eq!(content(&slot), None);
    fs::remove_file(&input).and_then(|()| fs::write(&input, "one")).unwrap();
    assert_eq!(content(&slot).unwrap(), "role with hunter2", "as in a new checkout");
}

#[test]
fn no_damage_goes_unnoticed() {
    let folder = tempfile::tempdir().unwrap();
    let cache = StartCache::new(folder.path().to_owned(), String::new);
    let slot = cache.slot("", false);
    slot.write(&rehearsed(Path::new("/missing"), "rows"));
    let whole = fs::read(slot.path()).unwrap();
    for index in 0..whole.len() {
        let mut flipped = whole.clone();
        flipped[index] ^= 1;
        for damaged in [&flipped[..], &whole[..index]] {
            fs::write(slot.path(), damaged).unwrap();
            assert_eq!(content(&slot), None, "byte {index}");
        }
    }
    slot.write(&rehearsed(Path::new("/missing"), "rows"));
    assert_eq!(content(&slot).unwrap(), "rows");
}

#[test]
fn what_was_used_least_recently_makes_room() {
    let folder = tempfile::tempdir().unwrap();
    let cache = StartCache { bytes_max: 25_000, ..StartCache::new(folder.path().to_owned(), String::new) };
    let slots = ["a", "b", "c", "huge"].map(|name| cache.slot(name, false));
    let write = |slot: &Slot<'_>, bytes| slot.write(&rehearsed(Path::new("/missing"), &"x".repeat(bytes)));
    for (slot, second) in slots[..2].iter().zip(1..) {
        write(slot, 10_000);
        File::open(slot.path())
            .unwrap()
            .set_modified(SystemTime::UNIX_EPOCH + Duration::from_secs(second))
            .unwrap();
    }
    assert!(content(&slots[0]).is_some());
    write(&slots[2], 10_000);
    write(&slots[3], 30_000);
    assert_eq!(slots.map(|slot| content(&slot).is_some()), [true, false, true, false]);
}
