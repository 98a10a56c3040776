//! What a power loss leaves on ext4 and XFS. In a content, each run of bytes is its length and its letter, or `_` for zeros.

use super::super::{Appends, Disk, FileSystem, Handle, Opening};
use crate::history::Down;
use crate::plan::DiskPlan;
use crate::rng::Stream;
use FileSystem::{Ext4, Xfs};
use std::collections::BTreeSet;

const SECOND_NS: u64 = 1_000_000_000;

/// A disk with the open file `/f`.
struct Trial {
    disk: Disk,
    file: Handle,
    now_ns: u64,
}

impl Trial {
    fn new(file_system: FileSystem, seed: u64) -> Self {
        let mut disk = Disk::new(&DiskPlan::default(), Stream::named(seed, "disk"));
        disk.set_file_system(file_system);
        let file = disk.open("/f", Opening { create: true, truncate: false }, 0).result.unwrap();
        Self { disk, file, now_ns: 0 }
    }

    /// What is left of `/f`.
    fn lose_power(mut self) -> String {
        self.disk.power_loss(self.now_ns, Appends::Usual);
        let file = self.open("/f", false);
        let run = |run: &[u8]| format!("{}{}", run.len(), char::from(run[0].max(b'_')));
        Vec::from_iter(self.disk.all(file).chunk_by(PartialEq::eq).map(run)).join(" ")
    }

    fn open(&mut self, path: &str, truncate: bool) -> Handle {
        self.disk.open(path, Opening { create: true, truncate }, self.now_ns).result.unwrap()
    }

    fn write(&mut self, offset: u64, length: usize, letter: u8) {
        self.disk.write(self.file, offset, &[vec![letter; length].into()], self.now_ns).result.unwrap();
    }

    fn resize(&mut self, length: u64) {
        self.disk.set_length(self.file, length, self.now_ns).result.unwrap();
    }

    fn begin_sync(&mut self) -> u64 {
        self.disk.sync(self.file, true, self.now_ns).done_ns
    }

    fn wait_until(&mut self, now_ns: u64) {
        self.now_ns = now_ns;
        self.disk.write_back(now_ns);
    }

    fn sync(&mut self) {
        let done_ns = self.begin_sync();
        self.wait_until(done_ns);
    }

    /// Another program syncs a new file.
    fn commit(&mut self) {
        let other = self.open(&format!("/other-{}", self.now_ns), false);
        let done_ns = self.disk.sync(other, false, self.now_ns).done_ns;
        self.wait_until(done_ns);
    }
}

/// The contents that `act` and a power loss leave in a file of `length` durable bytes `a`, with many seeds.
fn left(file_system: FileSystem, length: usize, act: impl Fn(&mut Trial)) -> BTreeSet<String> {
    let one = |seed| {
        let mut trial = Trial::new(file_system, seed);
        trial.write(0, length, b'a');
        trial.sync();
        act(&mut trial);
        trial.lose_power()
    };
    (0..100).map(one).collect()
}

#[track_caller]
fn leaves(file_system: FileSystem, length: usize, act: impl Fn(&mut Trial), expected: &[&str]) {
    let expected = BTreeSet::from_iter(expected.iter().map(|content| (*content).to_owned()));
    assert_eq!(left(file_system, length, act), expected, "{file_system:?}");
}

#[test]
fn a_sync_in_flight_tears_between_sectors() {
    for file_system in [Ext4, Xfs] {
        let act = |trial: &mut Trial| {
            trial.write(0, 1024, b'b');
            trial.begin_sync();
        };
        leaves(file_system, 1024, act, &["1024a", "512a 512b", "512b 512a", "1024b"]);
    }
}

#[test]
fn a_log_that_was_filled_with_zeros_tears_and_one_that_was_only_allocated_does_not() {
    let overwrite = |trial: &mut Trial| {
        trial.sync();
        trial.write(0, 1024, b'b');
        trial.begin_sync();
    };
    for file_system in [Ext4, Xfs] {
        let filled = |trial: &mut Trial| {
            trial.write(0, 1024, 0);
            overwrite(trial);
        };
        leaves(file_system, 0, filled, &["1024_", "512_ 512b", "512b 512_", "1024b"]);
        let allocated = |trial: &mut Trial| {
            trial.disk.reserve(trial.file, 0..1024, 0).unwrap();
            trial.resize(1024);
            overwrite(trial);
        };
        leaves(file_system, 0, allocated, &["1024_", "1024b"]);
    }
}

#[test]
fn a_sync_that_waits_for_a_stuck_disk_has_written_nothing() {
    let act = |trial: &mut Trial| {
        trial.disk.stick(1, trial.now_ns, SECOND_NS);
        trial.write(0, 1024, b'b');
        trial.begin_sync();
    };
    leaves(Ext4, 1024, act, &["1024a"]);
}

#[test]
fn the_sync_of_a_killed_process_is_completed() {
    let act = |trial: &mut Trial| {
        trial.write(0, 9000, b'b');
        trial.begin_sync();
        trial.disk.process_ended(Down::Crash, trial.now_ns);
        trial.wait_until(SECOND_NS);
    };
    leaves(Ext4, 1024, act, &["9000b"]);
}

#[test]
fn ext4_commits_the_length_of_an_append_up_to_the_end_of_the_last_block() {
    for (file_system, old, added, expected) in [
        (Ext4, 1000, 100, "1000a 100_"),
        (Ext4, 1000, 5000, "1000a 3096_"),
        (Ext4, 4096, 100, "4096a"),
        (Xfs, 1000, 100, "1000a"),
    ] {
        let append = |trial: &mut Trial| trial.write(old as u64, added, b'b');
        let then = |next: fn(&mut Trial)| {
            move |trial: &mut Trial| {
                append(trial);
                next(trial);
            }
        };
        leaves(file_system, old, append, &[&format!("{old}a")]);
        leaves(file_system, old, then(Trial::commit), &[expected]);
        leaves(file_system, old, then(|trial| trial.wait_until(7 * SECOND_NS)), &[expected]);
        let whole = format!("{old}a {added}b");
        leaves(file_system, old, then(|trial| trial.wait_until(70 * SECOND_NS)), &[&whole]);
        let synced = then(|trial| {
            trial.commit();
            trial.sync();
        });
        leaves(file_system, old, synced, &[&whole]);
    }
}

#[test]
fn a_power_loss_closes_no_file_and_so_starts_no_write() {
    let act = |trial: &mut Trial| {
        trial.resize(2000);
        trial.write(0, 9000, b'b');
    };
    leaves(Xfs, 3000, act, &["3000a"]);
}

#[test]
fn what_was_cut_off_does_not_come_back_when_the_file_grows() {
    let act = |trial: &mut Trial| {
        trial.resize(300);
        trial.resize(9000);
        trial.commit();
    };
    leaves(Ext4, 9000, act, &["300a 8700_"]);
    leaves(Xfs, 9000, act, &["300a 8700_"]);
}

#[test]
fn a_file_that_is_created_over_an_old_one_is_empty_until_its_close() {
    for (closes, expected) in [(false, ""), (true, "100b")] {
        let act = |trial: &mut Trial| {
            trial.file = trial.open("/f", true);
            trial.write(0, 100, b'b');
            if closes {
                trial.disk.close(trial.file, trial.now_ns);
            }
            trial.wait_until(SECOND_NS);
            trial.commit();
        };
        leaves(Ext4, 1000, act, &[expected]);
        leaves(Xfs, 1000, act, &[expected]);
    }
}

#[test]
fn a_commit_does_not_wait_for_the_data_of_a_renamed_file() {
    for (pause_ns, expected) in [(0, "4000000_"), (SECOND_NS, "4000000b")] {
        let mut trial = Trial::new(Ext4, 1);
        trial.file = trial.open("/draft", false);
        trial.write(0, 4_000_000, b'b');
        trial.disk.rename("/draft", "/f", 0).result.unwrap();
        trial.wait_until(pause_ns);
        trial.commit();
        assert_eq!(trial.lose_power(), expected);
    }
}
