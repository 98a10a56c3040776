//! What a power loss leaves of a file.

use super::*;
use std::collections::BTreeSet;

const SECTOR: u32 = 4;

fn left(seed: u64, make: impl Fn(&mut Content, &mut Stream)) -> Bytes {
    let mut rng = Stream::named(seed, "power");
    let mut content = Content::new(SECTOR, FileSystem::Posix);
    make(&mut content, &mut rng);
    content.lose_power(&mut rng);
    assert!(!content.is_unsynced());
    let length = index(content.length());
    content.read(0, length, 1).0
}

fn write(content: &mut Content, offset: u64, bytes: &[u8], rng: &mut Stream) {
    content.write(offset, &[Bytes::copy_from_slice(bytes)], 1, rng);
}

#[test]
fn a_sector_has_any_of_its_versions_and_no_mix_of_them() {
    let fates: BTreeSet<_> = (0..400)
        .map(|seed| {
            left(seed, |content, rng| {
                write(content, 0, b"aaaa", rng);
                let synced = content.begin_sync();
                content.end_sync(&synced);
                write(content, 0, b"bbbb", rng);
                write(content, 0, b"cccc", rng);
            })
        })
        .collect();
    assert_eq!(Vec::from_iter(fates), ["aaaa", "bbbb", "cccc"]);
}

#[test]
fn a_file_that_grew_has_any_length_on_the_way() {
    let lengths: BTreeSet<_> =
        (0..400).map(|seed| left(seed, |content, rng| write(content, 0, b"123456789", rng)).len()).collect();
    assert_eq!(lengths, (0..=9).collect());
}

#[test]
fn what_was_appended_mostly_survives_in_order() {
    let text: Vec<u8> = (1..=60).collect();
    let is_prefix = |seed: &u64| {
        let bytes = left(*seed, |content, rng| write(content, 0, &text, rng));
        text.starts_with(&bytes)
    };
    let prefixes = (0..400).filter(is_prefix).count();
    assert!((300..400).contains(&prefixes), "{prefixes} of 400");
}

#[test]
fn what_is_written_during_a_sync_is_not_part_of_it() {
    let mut seen = BTreeSet::new();
    for seed in 0..200 {
        let bytes = left(seed, |content, rng| {
            write(content, 0, b"aaaa", rng);
            let synced = content.begin_sync();
            write(content, 0, b"bbbb", rng);
            write(content, 0, b"cccc", rng);
            content.end_sync(&synced);
        });
        assert!(bytes.len() == 4 && !bytes.contains(&0), "the sync was of `aaaa`: {bytes:?}");
        seen.insert(bytes);
    }
    assert!(seen.contains(&b"aaaa"[..]) && seen.contains(&b"cccc"[..]), "{seen:?}");
}

#[test]
fn only_what_is_there_takes_up_place() {
    let mut rng = Stream::named(1, "place");
    let mut content = Content::new(SECTOR, FileSystem::Posix);
    write(&mut content, 1_000_000, b"12345", &mut rng);
    assert_eq!(content.allocated_bytes(), 72, "from the beginning of its chunk");
    assert_eq!(content.unsynced_bytes(), 8);
    content.set_length(0, &mut rng);
    assert_eq!((content.allocated_bytes(), content.length()), (0, 0));
    assert!(content.unsynced_bytes() <= 8, "what may have been written back, not the hole before it");
}

#[test]
fn writes_within_a_reservation_need_no_more_space() {
    for seed in 0..200 {
        let mut rng = Stream::named(seed, "reserve");
        let mut content = Content::new(SECTOR, FileSystem::Ext4);
        for _ in 0..8 {
            write(&mut content, rng.below(0..900), &[7; 30], &mut rng);
            let (from, length) = (rng.below(0..900), rng.below(9..400));
            let wanted_bytes = content.allocated_bytes() + content.reservation(from..from + length);
            content.reserve(from..from + length);
            assert_eq!(
                (content.allocated_bytes(), content.reservation(from..from + length)),
                (wanted_bytes, 0)
            );
            let offset = from + rng.below(0..length - 8);
            assert_eq!(content.growth(offset, 9), 0);
            write(&mut content, offset, &[7; 9], &mut rng);
            assert_eq!(content.allocated_bytes(), wanted_bytes);
        }
        content.set_length(0, &mut rng);
        assert_eq!(content.allocated_bytes(), 0);
    }
}

/// Real ext4 and XFS leave the same.
#[test]
fn a_later_write_brings_back_what_a_failed_sync_has_dropped_from_its_block() {
    let zeros_after = |file_system, first: u64| {
        let (mut content, mut rng) = (Content::new(512, file_system), Stream::named(0, "power"));
        for (bytes, fails) in [(index(first), false), (600, true), (600, false)] {
            let end = content.length();
            write(&mut content, end, &vec![1; bytes], &mut rng);
            let sync = content.begin_sync();
            if fails { content.forget_sync(&sync) } else { content.end_sync(&sync) }
        }
        content.lose_power(&mut rng);
        assert_eq!(content.length(), first + 1200);
        content.all().iter().filter(|byte| **byte == 0).count()
    };
    for file_system in [FileSystem::Ext4, FileSystem::Xfs] {
        assert_eq!([600, 3800].map(|first| zeros_after(file_system, first)), [0, 4096 - 3800]);
    }
}
