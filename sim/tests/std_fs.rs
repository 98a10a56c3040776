//! `std::fs` on a node is that node's disk, and gives the results that Linux gives.
#![cfg(all(has_std_fs, not(live)))]
#![expect(clippy::unwrap_used, reason = "a test fails by its panic")]
#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "std's own calls are what is tested"
)]

#[path = "disk/harness.rs"]
mod harness;

use harness::{fault, note, notes, plan, run, server};
use sim::fault::{After, Call, Cause, Fault, Inject, SlowDisk};
use sim::history::{Event, Fact};
use sim::net::{TcpListener, TcpStream};
use sim::plan::DiskPlan;
use sim::stack::Process;
use sim::time::sleep;
use sim::world::block_on;
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::{Duration, Instant};

extern crate hogwash_sim as sim;

const SECOND: u64 = 1_000_000_000;

/// Calls `start` at each start of the server.
fn run_with(seed: u64, faults: Vec<Fault>, start: fn(u32)) -> Vec<Event> {
    let plan = sim::plan::Plan { seed, ..plan(DiskPlan::default(), faults) };
    let script = move |process: Process| -> sim::stack::Task {
        Box::pin(async move {
            sleep(Duration::from_secs(1)).await;
            start(process.incarnation);
            std::future::pending().await
        })
    };
    run(&plan, script).1
}

/// All names below `folder`, with the content of files.
fn tree(folder: &Path) -> Vec<(PathBuf, Option<Vec<u8>>)> {
    let mut paths = Vec::from_iter(fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()));
    paths.sort();
    let below = |path: PathBuf| match path.is_dir() {
        true => [vec![(path.clone(), None)], tree(&path)].concat(),
        false => vec![(path.clone(), Some(fs::read(&path).unwrap()))],
    };
    paths.into_iter().flat_map(below).collect()
}

/// A folder of the host with some files.
fn fixtures() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    fs::create_dir_all(folder.path().join("a/b")).unwrap();
    for name in ["c", "a/c", "a/b/c"] {
        fs::write(folder.path().join(name), name).unwrap();
    }
    folder
}

/// Makes random calls in `folder`, and returns their results and the files in the end.
fn random_calls(seed: u64, folder: &Path) -> Vec<String> {
    let (mut rng, mut files) = (sim::rng::Stream::fixed(seed, "calls"), Vec::<File>::new());
    let mut results = Vec::new();
    for _ in 0..150 {
        let mut path = || folder.join(rng.pick(&["a", "b", "c", "a/b", "a/c", "b/c", "a/b/c"]).unwrap());
        let (one, other, number) = (path(), path(), rng.below(0..16));
        let (kind, index) = (rng.below(0..19), rng.below(0..files.len().max(1) as u64) as usize);
        let shown = |result: io::Result<()>| result.map(|()| String::new());
        let result = match (kind, files.get_mut(index)) {
            (0, _) => shown(fs::create_dir(&one)),
            (1, _) => shown(fs::remove_file(&one)),
            (2, _) => shown(fs::remove_dir(&one)),
            // Which of two errors comes first isn't promised.
            (3, _) => Ok(fs::rename(&one, &other).is_ok().to_string()),
            (4, _) => Ok(fs::hard_link(&one, &other).is_ok().to_string()),
            (5, _) => fs::copy(&one, &other).map(|length| length.to_string()),
            (6, _) if number < 4 => shown(fs::remove_dir_all(&one)),
            (6 | 7, _) => fs::metadata(&one)
                .map(|file| format!("{:?}", file.is_file().then(|| (file.len(), file.nlink())))),
            (8, _) => fs::read(&one).map(|bytes| format!("{bytes:?}")),
            (9, _) => shown(fs::write(&one, number.to_string())),
            (10 | 11, _) | (_, None) => {
                let mut options = File::options();
                options
                    .read(true)
                    .write(true)
                    .append(number & 1 == 0)
                    .create(number & 2 == 0)
                    .create_new(number < 3);
                shown(options.open(&one).map(|file| files.push(file)))
            }
            (12, Some(file)) => shown(file.write_all(b"written")),
            (13, Some(file)) => shown(file.write_all_at(b"at", number)),
            (14, Some(file)) => file.seek(SeekFrom::End(4 - number as i64)).map(|at| at.to_string()),
            (15, Some(file)) => shown(file.set_len(number).and_then(|()| file.sync_all())),
            (16, Some(file)) => file.try_clone().and_then(io::read_to_string),
            (17, Some(file)) => Ok(format!("{:?}", file.try_lock())),
            _ => Ok(files.remove(index).metadata().unwrap().len().to_string()),
        };
        results.push(format!(
            "{kind} {:?} {:?}: {:?}",
            one.strip_prefix(folder),
            other.strip_prefix(folder),
            result.map_err(|error| error.kind())
        ));
    }
    results.extend(
        tree(folder).iter().map(|(path, bytes)| format!("{:?} {bytes:?}", path.strip_prefix(folder))),
    );
    results
}

#[test]
fn random_calls_have_the_results_of_linux_and_leave_the_host_alone() {
    for seed in 0..40 {
        let folder = fixtures();
        let (before, path) = (tree(folder.path()), folder.path().to_owned());
        let simulated = block_on(seed, async move { random_calls(seed, &path) });
        assert_eq!(tree(folder.path()), before);
        let real = random_calls(seed, folder.path());
        for (number, (simulated, real)) in simulated.iter().zip(&real).enumerate() {
            assert_eq!(simulated, real, "call {number} of seed {seed}");
        }
        assert_eq!(simulated.len(), real.len());
    }
}

#[test]
fn it_is_the_disk_of_sim_and_has_modes_and_times() {
    block_on(1, async {
        sim::fs::write("/one", "1".into()).await.unwrap();
        fs::rename("/one", "/two").unwrap();
        assert_eq!(sim::fs::read("/two").await.unwrap(), "1");
        assert_eq!(fs::canonicalize("/tmp/../two").unwrap(), Path::new("/two"));
        fs::set_permissions("/two", fs::Permissions::from_mode(0o600)).unwrap();
        sleep(Duration::from_secs(60)).await;
        fs::write("/two", "2").unwrap();
        let file = fs::metadata("/two").unwrap();
        assert_eq!((file.mode(), file.modified().unwrap().elapsed().unwrap().as_secs()), (0o100_600, 0));
        assert!(fs::read_to_string("Cargo.toml").unwrap().contains("hogwash-sim"));
        fs::write("/dev/null", "gone").unwrap();
    });
    assert!(!Path::new("/two").exists());
}

#[test]
#[cfg(target_arch = "x86_64")]
fn calls_that_bypass_libc_reach_the_disk_too() {
    let folder = fixtures();
    let (before, path) = (tree(folder.path()), folder.path().to_owned());
    block_on(1, async move {
        let mut file = tempfile::NamedTempFile::new_in(&path).unwrap();
        file.write_all(b"new").unwrap();
        file.persist(path.join("c")).unwrap();
        assert_eq!(fs::read(path.join("c")).unwrap(), b"new");
        tempfile::tempfile_in(&path).unwrap().write_all(b"nameless").unwrap();
    });
    assert_eq!(tree(folder.path()), before);
}

#[test]
fn a_power_loss_keeps_what_was_synced() {
    let events = run_with(7, vec![fault(2 * SECOND, 3 * SECOND, Inject::PowerLoss(server()))], |start| {
        if start == 1 {
            let mut synced = File::create("/synced").unwrap();
            synced.write_all(&[1; 100_000]).and_then(|()| synced.sync_data()).unwrap();
            let unsynced = File::create("/unsynced").unwrap();
            File::open("/").unwrap().sync_all().unwrap();
            unsynced.write_all_at(&[1; 100_000], 0).unwrap();
        }
        note(format!("{:?}", ["/synced", "/unsynced"].map(|path| fs::read(path).unwrap() == [1; 100_000])));
    });
    assert_eq!(notes(&events), ["[true, true]", "[true, false]"]);
}

#[test]
fn a_power_loss_can_meet_a_sync_in_flight_and_the_process_says_nothing_more() {
    let start = |start| {
        if start > 1 {
            return note(fs::read("/log").unwrap() == [1; 100_000]);
        }
        let mut log = File::create("/log").unwrap();
        File::open("/").unwrap().sync_all().unwrap();
        log.write_all(&[1; 100_000]).and_then(|()| log.sync_data()).unwrap();
        note("acknowledged");
    };
    let at_sync = |returned, delay_ns| {
        let call = Call { name: "fsync".to_owned(), role: None, file: Some("/log".to_owned()), returned };
        let after = After { event: Cause::Call(call), delay_ns, length_ns: SECOND };
        vec![Fault { after: Some(after), ..fault(0, 9 * SECOND, Inject::PowerLoss(server())) }]
    };
    assert_eq!(notes(&run_with(7, at_sync(false, 0), start)), ["false"]);
    assert_eq!(notes(&run_with(7, at_sync(true, 0), start)), ["true"]);
    assert_eq!(notes(&run_with(7, at_sync(true, SECOND), start)), ["acknowledged", "true"]);
    let by_time = (0..20).map(|step| {
        let loss = fault(SECOND + 600_000 + step * 100_000, 2 * SECOND, Inject::PowerLoss(server()));
        notes(&run_with(7, vec![loss], start)).join(" ")
    });
    let mut outcomes = Vec::from_iter(by_time);
    outcomes.dedup();
    assert_eq!(outcomes, ["false", "acknowledged true"]);
}

#[test]
fn ext4_leaves_zeros_after_an_append_and_nothing_of_a_file_that_was_created_again() {
    let events = run_with(7, vec![fault(9 * SECOND, 10 * SECOND, Inject::PowerLoss(server()))], |start| {
        if start > 1 {
            return note(format!("{:?}", ["/log", "/state"].map(|path| fs::read(path).unwrap())));
        }
        sim::fs::format(sim::fs::FileSystem::Ext4);
        let [mut log, _] = ["/log", "/state"].map(|path| {
            let mut file = File::create(path).unwrap();
            file.write_all(&[1]).and_then(|()| file.sync_all()).unwrap();
            file
        });
        log.write_all(&[2, 2]).unwrap();
        let mut state = File::create("/state").unwrap();
        state.write_all(&[2, 2]).unwrap();
        // It stays open.
        std::mem::forget(state);
    });
    assert_eq!(notes(&events), ["[[1, 0, 0], []]"]);
}

#[test]
fn faults_of_the_disk_apply() {
    let write = |_| {
        let begun = Instant::now();
        let written =
            File::create("/log").and_then(|mut log| log.write_all(b"x").and_then(|()| log.sync_all()));
        note(format!("{:?} {}", written.map_err(|error| error.raw_os_error()), begun.elapsed().as_secs()));
    };
    let under = |inject| notes(&run_with(7, vec![fault(0, 5 * SECOND + SECOND / 2, inject)], write)).concat();
    assert_eq!(under(Inject::FullDisk(server())), "Err(Some(28)) 0");
    assert_eq!(under(Inject::StuckDisk(server())), "Ok(()) 4");
    assert_ne!(under(Inject::SlowDisk(SlowDisk { nodes: server().nodes, factor: 20_000.0 })), "Ok(()) 0");
    let failing = sim::fault::OnChance { nodes: server().nodes, probability: 1.0 };
    assert_eq!(under(Inject::FailedSync(failing)), "Err(Some(5)) 0");
}

#[test]
fn a_sync_delays_its_nodes_answer_and_no_other_node() {
    let mut plan = plan(DiskPlan::default(), vec![fault(0, 5 * SECOND, Inject::StuckDisk(server()))]);
    plan.nodes.insert(1, sim::plan::NodePlan { name: "server-2".to_owned(), ..plan.nodes[0].clone() });
    let (_, events) = run(&plan, |process| {
        Box::pin(async move {
            if process.node.name == "server-1" {
                let (mut stream, _) = TcpListener::bind(7).await.unwrap().accept().await.unwrap();
                stream.send("before".into()).await.unwrap();
                File::open("/").unwrap().sync_all().unwrap();
                stream.send("after".into()).await.unwrap();
                return std::future::pending().await;
            }
            sleep(Duration::from_secs(1)).await;
            let mut stream = TcpStream::connect("server-1", 7).await.unwrap();
            while let Ok(Some(bytes)) = stream.receive().await {
                note(format!("{bytes:?} at {}", sim::time::Instant::now().as_nanos() / SECOND));
            }
        })
    });
    assert_eq!(notes(&events), ["b\"before\" at 1", "b\"after\" at 5"]);
}

#[test]
fn destructors_of_a_killed_process_change_nothing() {
    let (_, events) =
        run(&plan(DiskPlan::default(), vec![fault(SECOND, 2 * SECOND, Inject::Crash(server()))]), |_| {
            Box::pin(async {
                note(format!("{:?}", fs::read("/log").ok()));
                let mut log = io::BufWriter::new(File::create("/log").unwrap());
                log.write_all(b"buffered").unwrap();
                std::future::pending().await
            })
        });
    assert_eq!(notes(&events), ["None", "Some([])"]);
}

#[test]
#[expect(unsafe_code, reason = "std has no memory maps")]
fn what_is_not_simulated_is_refused_with_its_call_and_file() {
    static KEPT: Mutex<Option<File>> = Mutex::new(None);
    let events = run_with(7, vec![fault(2 * SECOND, 3 * SECOND, Inject::Crash(server()))], |_| {
        let mut kept = KEPT.lock().unwrap();
        if let Some(file) = kept.as_mut() {
            return assert!(file.write_all(b"late").is_err());
        }
        let file = std::os::fd::AsRawFd::as_raw_fd(kept.insert(File::create("/map").unwrap()));
        // SAFETY: nothing is read there.
        let map =
            unsafe { libc::mmap(std::ptr::null_mut(), 4096, libc::PROT_READ, libc::MAP_SHARED, file, 0) };
        assert_eq!(map, libc::MAP_FAILED);
        assert!(std::os::unix::fs::symlink("/map", "/link").is_err());
    });
    let reasons = events.iter().filter_map(|event| match &event.fact {
        Fact::RunError { reason } => {
            Some(reason.split(':').next()?.replace(" isn't simulated in this process", ""))
        }
        _ => None,
    });
    let kept = "a file that a `static` kept open over a restart, for `/map`";
    assert_eq!(
        Vec::from_iter(reasons),
        ["a memory map (`mmap`), for `/map`", "`symlink`, for `/link`", kept]
    );
}

#[test]
fn entropy_through_syscall_and_the_device_follows_the_seed() {
    let drawn = |seed| {
        block_on(seed, async {
            let mut bytes = [0; 8];
            File::open("/dev/urandom").unwrap().read_exact(&mut bytes).unwrap();
            (rand_08::random::<u64>(), bytes)
        })
    };
    assert_eq!(drawn(1), drawn(1));
    assert!(drawn(1).0 != drawn(2).0 && drawn(1).1 != drawn(2).1);
}

#[test]
fn a_node_can_keep_the_hosts_files() {
    let folder = fixtures();
    let path = folder.path().join("result");
    let to_write = path.clone();
    block_on(1, async {
        sim::fs::use_host_files();
        fs::write(to_write, "kept").unwrap();
    });
    assert_eq!(fs::read(path).unwrap(), b"kept");
}

#[test]
fn statics_that_have_changed_are_named() {
    static LINES: Mutex<String> = Mutex::new(String::new());
    static UNTOUCHED: Mutex<String> = Mutex::new(String::new());
    thread_local!(static COUNT: std::cell::Cell<u32> = const { std::cell::Cell::new(0) });
    struct Own;
    sim::world::watch_statics::<Own>();
    let changed = block_on(1, async {
        LINES.lock().unwrap().push('x');
        drop(UNTOUCHED.lock());
        COUNT.set(1);
        sim::world::changed_statics()
    });
    let own =
        changed.iter().filter_map(|name| name.strip_prefix("std_fs::statics_that_have_changed_are_named::"));
    assert_eq!(Vec::from_iter(own), ["COUNT", "LINES"], "{changed:?}");
}
