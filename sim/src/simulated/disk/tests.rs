use super::*;
use crate::fs::volume::Synced;

fn write_file(disk: &mut Disk, path: &str, length: usize, now_ns: u64) {
    let how = Opening { create: true, truncate: true };
    let file = disk.open(path, how, now_ns).result.unwrap();
    disk.write(file, 0, &[vec![7; length].into()], now_ns).result.unwrap();
    disk.close(file, now_ns);
}

#[test]
fn a_log_that_is_rotated_and_never_synced_takes_up_a_bounded_place() {
    let mut disk = Disk::new(&DiskPlan::default(), Stream::named(1, "disk"));
    let mut most_bytes = 0;
    for number in 0..10_000_u64 {
        let now_ns = number * 100_000_000;
        disk.write_back(now_ns);
        write_file(&mut disk, &format!("/log-{number}"), 8192, now_ns);
        if number > 0 {
            disk.remove_file(&format!("/log-{}", number - 1), now_ns).result.unwrap();
        }
        most_bytes = most_bytes.max(disk.used_bytes);
    }
    // Removed files can come back until the removal is durable: 35 s with ten files per second.
    assert!(most_bytes <= 8192 * 360, "{most_bytes}");
    let unsynced = disk.tree.contents().filter(|content| content.unsynced_since_ns.is_some());
    assert!(unsynced.count() <= 360);
}

#[test]
fn an_empty_file_has_no_synced_content() {
    let mut disk = Disk::new(&DiskPlan::default(), Stream::named(1, "disk"));
    write_file(&mut disk, "/note", 3000, 1);
    disk.sync_directory("/", 1).result.unwrap();
    write_file(&mut disk, "/marker", 0, 2);
    assert_eq!(disk.synced("/marker", 0, 1_000_000_000), Synced::Nothing);
}

#[test]
fn a_renamed_file_counts_as_synced_only_after_the_syncs_of_its_content_and_of_its_name() {
    const SECOND_NS: u64 = 1_000_000_000;
    for file_system in [FileSystem::Posix, FileSystem::Ext4] {
        for (syncs_content, syncs_name, expected) in [
            (true, true, Synced::All),
            (true, false, Synced::Content),
            (false, true, Synced::Nothing),
            (false, false, Synced::Nothing),
        ] {
            let mut disk = Disk::new(&DiskPlan::default(), Stream::named(1, "disk"));
            disk.set_file_system(file_system);
            write_file(&mut disk, "/draft", 3000, 1);
            if syncs_content {
                let file = disk.open("/draft", Opening::default(), 1).result.unwrap();
                disk.sync(file, false, 1).result.unwrap();
            }
            disk.write_back(SECOND_NS);
            disk.rename("/draft", "/note", SECOND_NS).result.unwrap();
            if syncs_name {
                disk.sync_directory("/", SECOND_NS).result.unwrap();
            }
            let case = format!("{file_system:?} {syncs_content} {syncs_name}");
            assert_ne!(disk.synced("/note", 0, SECOND_NS), Synced::All, "a sync takes time: {case}");
            assert_eq!(disk.synced("/note", 0, 2 * SECOND_NS), expected, "{case}");
            let of_removed = if syncs_name { Synced::All } else { Synced::Nothing };
            assert_eq!(disk.synced("/draft", 0, 2 * SECOND_NS), of_removed, "{case}");
        }
    }
}

#[test]
fn what_is_written_back_in_time_does_not_count_as_synced() {
    let mut disk = Disk::new(&DiskPlan::default(), Stream::named(1, "disk"));
    write_file(&mut disk, "/note", 3000, 1);
    disk.write_back(2 * WRITE_BACK_AGE_NS);
    assert_eq!(disk.synced("/note", 0, 2 * WRITE_BACK_AGE_NS), Synced::Nothing);
    assert_eq!(disk.power_loss(2 * WRITE_BACK_AGE_NS, Appends::Usual).0, 0);
}

#[test]
fn equal_streams_give_equal_disks() {
    let run = || {
        let mut disk = Disk::new(&DiskPlan::default(), Stream::named(9, "disk"));
        let mut done = Vec::new();
        for number in 0..50 {
            write_file(&mut disk, &format!("/file-{}", number % 7), 3000, number);
            let file = disk.open("/file-0", Opening::default(), number).result.unwrap();
            done.push(disk.sync(file, true, number).done_ns);
            disk.close(file, number);
        }
        let (lost_bytes, _) = disk.power_loss(1000, Appends::Usual);
        (done, lost_bytes, disk.list("/", 0).result.unwrap())
    };
    assert_eq!(run(), run());
}
