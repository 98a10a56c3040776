//! Simulated machines behave like Linux: timeouts, restarts and network costs.
#![cfg(not(live))]
#![expect(clippy::unwrap_used, reason = "a test fails by its panic")]
#![expect(clippy::disallowed_types, reason = "std's clocks are what is tried")]
#![expect(dead_code, reason = "the harness serves more tests than these")]

#[path = "disk/harness.rs"]
mod harness;

use bytes::Bytes;
use harness::{fault, note, notes, plan, run};
use sim::fault::{ClockStep, Cut, Delay, DiskError, Fault, Inject, Loss, On};
use sim::fs;
use sim::net::{Keepalive, TcpListener, TcpStream};
use sim::plan::{DiskPlan, Plan};
use sim::stack::{Process, Task};
use sim::time::{Instant, sleep, timeout};
use std::time::Duration;

extern crate hogwash_sim as sim;

const MILLISECOND: u64 = 1_000_000;
const SECOND: u64 = 1000 * MILLISECOND;

/// `server-1`, which calls, and `server-2`, which listens, for this many `seconds`.
fn pair(seconds: u64, faults: Vec<Fault>) -> Plan {
    let mut plan = plan(DiskPlan::default(), faults);
    plan.duration_ns = seconds * SECOND;
    let mut other = plan.nodes[0].clone();
    other.name = "server-2".to_owned();
    plan.nodes.insert(1, other);
    plan
}

/// The notes of both servers; `server-1` runs `caller` and `server-2` runs `listener` at each start.
fn notes_of<F, G>(plan: &Plan, caller: fn() -> F, listener: fn() -> G) -> Vec<String>
where
    F: Future<Output = ()> + Send + 'static,
    G: Future<Output = ()> + Send + 'static,
{
    let (_, events) = run(plan, move |process: Process| -> Task {
        Box::pin(async move {
            if process.node.name == "server-2" {
                listener().await
            } else {
                caller().await
            }
            std::future::pending::<()>().await;
        })
    });
    notes(&events)
}

fn links(from: &str, to: &str) -> (Vec<String>, Vec<String>) {
    (vec![from.to_owned()], vec![to.to_owned()])
}

fn cut(start_s: u64, end_s: u64, both_ways: bool) -> Fault {
    let (from, to) = links("server-2", "server-1");
    fault(start_s * SECOND, end_s * SECOND, Inject::Cut(Cut { from, to, both_ways }))
}

fn loss(probability: f64) -> Fault {
    let (from, to) = links("server-1", "server-2");
    fault(0, 10_000 * SECOND, Inject::Loss(Loss { from, to, both_ways: true, probability }))
}

fn on_other() -> On {
    On { nodes: vec!["server-2".to_owned()] }
}

/// Keeps every connection open without reading.
async fn hold() {
    let listener = TcpListener::bind(7).await.unwrap();
    let mut held = Vec::new();
    while let Ok((stream, _)) = listener.accept().await {
        note("accepted");
        held.push(stream);
    }
}

/// Answers each one-byte request with `bytes` bytes.
async fn answer_with(bytes: usize) {
    let listener = TcpListener::bind(7).await.unwrap();
    while let Ok((mut stream, _)) = listener.accept().await {
        sim::task::spawn(async move {
            while let Ok(Some(_)) = stream.receive().await {
                stream.send(Bytes::from(vec![7; bytes])).await.unwrap();
            }
        });
    }
}

async fn read(stream: &mut TcpStream, mut bytes: usize) {
    while bytes > 0 {
        bytes -= stream.receive().await.unwrap().unwrap().len();
    }
}

#[test]
fn a_call_into_a_cut_is_given_up_after_two_minutes_and_a_request_after_fifteen() {
    let notes = notes_of(
        &pair(1500, vec![cut(1, 1500, true)]),
        || async {
            sleep(Duration::from_millis(1)).await;
            let mut stream = TcpStream::connect("server-2", 7).await.unwrap();
            sleep(Duration::from_secs(2)).await;
            let begun = Instant::now();
            let error = TcpStream::connect("server-2", 7).await.unwrap_err();
            note(format!("{:?} after {} s", error.kind(), begun.elapsed().as_secs()));
            let begun = Instant::now();
            stream.send(Bytes::from_static(b"question")).await.unwrap();
            let error = stream.receive().await.unwrap_err();
            note(format!("{:?} after {} s", error.kind(), begun.elapsed().as_secs()));
        },
        hold,
    );
    assert_eq!(notes, ["accepted", "TimedOut after 130 s", "TimedOut after 924 s"]);
}

#[test]
fn a_host_that_comes_back_resets_all_it_does_not_know_whatever_is_lost() {
    let dark = fault(5 * SECOND, 7 * SECOND, Inject::PowerLoss(on_other()));
    let notes = notes_of(
        &pair(400, vec![loss(0.3), dark]),
        || async {
            for _ in 0..100 {
                sim::task::spawn(async {
                    sleep(Duration::from_millis(1)).await;
                    let Ok(mut stream) = TcpStream::connect("server-2", 7).await else { return };
                    let _ = stream.send(Bytes::from_static(b"question")).await;
                    sleep(Duration::from_secs(5)).await;
                    let _ = stream.send(Bytes::from_static(b"question")).await;
                    let heard = timeout(Duration::from_secs(300), stream.receive()).await;
                    note(if heard.is_ok() { "heard" } else { "waits for ever" });
                });
            }
        },
        hold,
    );
    let count = |what: &str| notes.iter().filter(|note| *note == what).count();
    assert_eq!(count("waits for ever"), 0);
    assert!(count("heard") > 50, "{notes:?}");
}

#[test]
fn a_process_that_closes_with_unread_bytes_is_heard_whatever_is_lost() {
    let notes = notes_of(
        &pair(400, vec![loss(0.3)]),
        || async {
            for _ in 0..100 {
                sim::task::spawn(async {
                    sleep(Duration::from_millis(1)).await;
                    let Ok(mut stream) = TcpStream::connect("server-2", 7).await else { return };
                    let _ = stream.send(Bytes::from_static(b"question")).await;
                    let heard = timeout(Duration::from_secs(300), stream.receive()).await;
                    note(if heard.is_ok() { "heard" } else { "waits for ever" });
                });
            }
        },
        || async {
            let listener = TcpListener::bind(7).await.unwrap();
            while let Ok((stream, _)) = listener.accept().await {
                sim::task::spawn(async move { drop(stream.peek(&mut [0]).await) });
            }
        },
    );
    assert!(notes.iter().all(|note| note == "heard") && notes.len() > 90, "{notes:?}");
}

#[test]
fn only_a_connection_that_stands_is_accepted() {
    let caller = || async {
        sleep(Duration::from_secs(2)).await;
        note(format!(
            "{:?}",
            TcpStream::connect("server-2", 7).await.map(drop).map_err(|error| error.kind())
        ));
    };
    let notes = notes_of(&pair(300, vec![cut(1, 200, false)]), caller, hold);
    assert_eq!(notes, ["Err(TimedOut)"], "its answers are lost, so that nobody is to be accepted");
    let (from, to) = links("server-1", "server-2");
    let cut = Inject::Cut(Cut { from, to, both_ways: false });
    // The call arrives before the cut, and its answer during it.
    let begins_ns = 2 * SECOND + 60_000;
    let notes = notes_of(&pair(300, vec![fault(begins_ns, 20 * SECOND, cut)]), caller, hold);
    assert_eq!(notes, ["Ok(())", "accepted"], "once the caller's acknowledgement gets through");
}

#[test]
fn who_only_reads_notices_a_dead_host_by_probes_alone() {
    let dark = || fault(5 * SECOND, 1000 * SECOND, Inject::PowerLoss(on_other()));
    let notes = notes_of(
        &pair(1000, vec![dark()]),
        || async {
            sleep(Duration::from_millis(1)).await;
            let mut plain = TcpStream::connect("server-2", 7).await.unwrap();
            let mut probed = TcpStream::connect("server-2", 7).await.unwrap();
            let (idle, interval) = (Duration::from_secs(30), Duration::from_secs(10));
            probed.set_keepalive(Some(Keepalive { idle, interval, probes: 3 })).unwrap();
            let error = probed.receive().await.unwrap_err().kind();
            note(format!("{error:?} at {} s", Instant::now().as_nanos() / SECOND));
            note(timeout(Duration::from_secs(800), plain.receive()).await.is_err());
        },
        hold,
    );
    assert_eq!(notes, ["accepted", "accepted", "TimedOut at 60 s", "true"]);
}

#[test]
fn a_user_timeout_replaces_the_number_of_keepalive_probes() {
    let (from, to) = links("server-1", "server-2");
    let cut = fault(SECOND, 60 * SECOND, Inject::Cut(Cut { from, to, both_ways: true }));
    let notes = notes_of(
        &pair(60, vec![cut]),
        || async {
            sleep(Duration::from_millis(1)).await;
            let mut streams = Vec::new();
            for user_timeout in [Some(Duration::from_secs(5)), None] {
                let stream = TcpStream::connect("server-2", 7).await.unwrap();
                let (idle, interval) = (Duration::from_secs(2), Duration::from_secs(1));
                stream.set_keepalive(Some(Keepalive { idle, interval, probes: 9 })).unwrap();
                stream.set_user_timeout(user_timeout).unwrap();
                streams.push(stream);
            }
            for mut stream in streams {
                let error = stream.receive().await.unwrap_err().kind();
                note(format!("{error:?} at {} s", Instant::now().as_nanos() / SECOND));
            }
        },
        hold,
    );
    // As `tcp_keepalive_timer` of Linux 6.18 does.
    assert_eq!(notes, ["accepted", "accepted", "TimedOut at 5 s", "TimedOut at 11 s"]);
}

#[test]
fn a_user_timeout_counts_from_the_last_probe_that_was_answered() {
    let (from, to) = links("server-1", "server-2");
    let cut = fault(21 * SECOND, 60 * SECOND, Inject::Cut(Cut { from, to, both_ways: true }));
    let idle_client = || async {
        sleep(Duration::from_millis(1)).await;
        let mut stream = TcpStream::connect("server-2", 7).await.unwrap();
        let (idle, interval) = (Duration::from_secs(2), Duration::from_secs(1));
        stream.set_keepalive(Some(Keepalive { idle, interval, probes: 9 })).unwrap();
        stream.set_user_timeout(Some(Duration::from_secs(5))).unwrap();
        let error = stream.receive().await.unwrap_err().kind();
        note(format!("{error:?} at {} s", Instant::now().as_nanos() / SECOND));
    };
    // `keepalive_time_elapsed` of Linux counts acknowledgements, too.
    assert_eq!(notes_of(&pair(60, vec![cut]), idle_client, hold), ["accepted", "TimedOut at 25 s"]);
}

#[test]
fn a_call_is_repeated_as_its_kernel_does() {
    for (linear_timeouts, after) in [(4, "5 s"), (0, "7 s")] {
        let (from, to) = links("server-1", "server-2");
        let cut = fault(0, 4 * SECOND + SECOND / 2, Inject::Cut(Cut { from, to, both_ways: true }));
        let mut plan = pair(20, vec![cut]);
        plan.network.syn_linear_timeouts = linear_timeouts;
        let call = || async {
            let _stream = TcpStream::connect("server-2", 7).await.unwrap();
            note(format!("{} s", Instant::now().as_nanos() / SECOND));
        };
        assert!(notes_of(&plan, call, hold).contains(&after.to_owned()), "{linear_timeouts}");
    }
}

#[test]
fn a_large_answer_over_a_far_and_lossy_link_is_as_slow_as_on_linux() {
    fn far(probability: f64) -> Plan {
        let (from, to) = links("server-1", "server-2");
        let by_ns = 30 * MILLISECOND;
        let delay = Inject::Delay(Delay { from, to, both_ways: true, by_ns, jitter_ns: 0 });
        pair(600, vec![fault(0, 600 * SECOND, delay), loss(probability)])
    }
    const BYTES: usize = 20_000_000;
    async fn bulk() {
        sleep(Duration::from_secs(1)).await;
        let mut stream = TcpStream::connect("server-2", 7).await.unwrap();
        let begun = Instant::now();
        stream.send(Bytes::from_static(b"?")).await.unwrap();
        read(&mut stream, BYTES).await;
        note(BYTES as u128 / begun.elapsed().as_millis());
    }
    let speed =
        |probability| -> u64 { notes_of(&far(probability), bulk, || answer_with(BYTES))[0].parse().unwrap() };
    // Linux with cubic: 16 400, 4 100 and 230 KB/s.
    let (clean, some, much) = (speed(0.0), speed(0.001), speed(0.01));
    assert!((5500..50_000).contains(&clean), "{clean}");
    assert!((400..12_000).contains(&some), "{some}");
    assert!((77..690).contains(&much), "{much}");
    async fn small() {
        sleep(Duration::from_secs(1)).await;
        let mut stream = TcpStream::connect("server-2", 7).await.unwrap();
        let begun = Instant::now();
        stream.send(Bytes::from_static(b"?")).await.unwrap();
        read(&mut stream, 35_000).await;
        note(begun.elapsed().as_millis());
    }
    let took: u64 = notes_of(&far(0.0), small, || answer_with(35_000))[0].parse().unwrap();
    assert!((110..200).contains(&took), "Linux takes 151 ms, and not {took}");
}

#[test]
fn within_a_zone_a_lost_packet_seldom_costs_a_timeout() {
    let notes = notes_of(
        &pair(600, vec![loss(0.01)]),
        || async {
            sleep(Duration::from_secs(1)).await;
            for _ in 0..1000 {
                let mut stream = TcpStream::connect("server-2", 7).await.unwrap();
                let begun = Instant::now();
                stream.send(Bytes::from_static(b"?")).await.unwrap();
                read(&mut stream, 35_000).await;
                note(begun.elapsed().as_millis() > 100);
            }
        },
        || answer_with(35_000),
    );
    let late = notes.iter().filter(|note| *note == "true").count();
    assert!((5..60).contains(&late), "Linux: 24 of 1000, and not {late}");
}

#[test]
fn ports_run_out_for_who_calls_one_target_too_often() {
    let notes = notes_of(
        &pair(60, vec![]),
        || async {
            sleep(Duration::from_secs(1)).await;
            for count in 0.. {
                if let Err(error) = TcpStream::connect("server-2", 7).await {
                    note(format!("{:?} after {count}", error.kind()));
                    return;
                }
            }
        },
        || async {
            let listener = TcpListener::bind(7).await.unwrap();
            while let Ok((stream, _)) = listener.accept().await {
                drop(stream);
            }
        },
    );
    assert_eq!(notes, ["AddrNotAvailable after 28232"]);
}

#[test]
fn a_process_that_has_too_much_open_can_open_no_more_until_it_closes_something() {
    let notes = notes_of(
        &pair(60, vec![]),
        || async {
            sleep(Duration::from_secs(1)).await;
            sim::node::limit_open_files(10);
            let mut held = Vec::new();
            let error = loop {
                match TcpStream::connect("server-2", 7).await {
                    Ok(stream) => held.push(stream),
                    Err(error) => break error,
                }
            };
            note(format!("{} {:?}", held.len(), error.raw_os_error()));
            note(fs::write("/file", Bytes::new()).await.is_ok());
            held.pop();
            note(fs::write("/file", Bytes::new()).await.is_ok());
        },
        || async {
            let listener = TcpListener::bind(7).await.unwrap();
            let mut held = Vec::new();
            while let Ok((stream, _)) = listener.accept().await {
                held.push(stream);
            }
        },
    );
    assert_eq!(notes, ["10 Some(24)", "false", "true"]);
}

#[test]
fn stds_clocks_are_the_nodes_own() {
    let step = ClockStep { nodes: vec!["server-1".to_owned()], by_ns: -3_600 * 1_000_000_000, stays: false };
    let dark = fault(8 * SECOND, 9 * SECOND, Inject::PowerLoss(On { nodes: vec!["server-1".to_owned()] }));
    let read = || async {
        for _ in 0..4 {
            sleep(Duration::from_secs(2)).await;
            let since = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap();
            assert_eq!(since, sim::time::wall_now());
            note(format!(
                "{} {}",
                since.as_secs() + 3600 - 1_767_225_600,
                Instant::now().as_nanos() / SECOND
            ));
        }
    };
    let plan = pair(20, vec![fault(3 * SECOND, 7 * SECOND, Inject::ClockStep(step)), dark]);
    let notes = notes_of(&plan, read, || async {});
    assert_eq!(
        notes,
        ["3602 2", "4 4", "6 6", "3611 2", "3613 4", "3615 6", "3617 8"],
        "a step back, and a boot, which begins monotonic time anew"
    );
}

#[test]
fn what_a_killed_process_would_have_done_at_its_end_is_not_done() {
    struct Last;
    impl Drop for Last {
        fn drop(&mut self) {
            use futures_util::FutureExt as _;
            note("released");
            drop(fs::write("/kept", Bytes::new()).now_or_never());
            drop(fs::remove_file("/kept").now_or_never());
            drop(TcpListener::bind(9).now_or_never());
        }
    }
    for inject in [Inject::Crash, Inject::PowerLoss] {
        let ends = fault(5 * SECOND, 7 * SECOND, inject(On { nodes: vec!["server-1".to_owned()] }));
        let notes = notes_of(
            &pair(20, vec![ends]),
            || async {
                match fs::read("/kept").await {
                    Ok(bytes) => note(format!("{} bytes", bytes.len())),
                    Err(_) => fs::replace("/kept", Bytes::from(vec![7; 100])).await.unwrap(),
                }
                TcpListener::bind(9).await.unwrap();
                let _last = Last;
                std::future::pending::<()>().await;
            },
            || async {},
        );
        assert_eq!(notes, ["100 bytes"]);
    }
}

#[test]
fn a_stuck_disk_holds_up_names_and_lengths_and_writes_nothing_back() {
    let disk = On { nodes: vec!["server-1".to_owned()] };
    let stuck = fault(5 * SECOND, 80 * SECOND, Inject::StuckDisk(disk.clone()));
    let notes = notes_of(
        &pair(100, vec![stuck.clone()]),
        || async {
            fs::write("/one", Bytes::from_static(b"1")).await.unwrap();
            let file = fs::OpenOptions::new().read(true).write(true).open("/one").await.unwrap();
            sleep(Duration::from_secs(10)).await;
            let begun = Instant::now();
            file.write_at(0, Bytes::from_static(b"2")).await.unwrap();
            file.read_at(0, 1).await.unwrap();
            note(begun.elapsed().as_secs());
            fs::rename("/one", "/two").await.unwrap();
            note(begun.elapsed().as_secs());
        },
        || async {},
    );
    assert_eq!(notes, ["0", "69"]);
    let mut lost = 0;
    for seed in 0..8 {
        let dark = fault(60 * SECOND, 90 * SECOND, Inject::PowerLoss(disk.clone()));
        let mut plan = pair(100, vec![stuck.clone(), dark]);
        plan.seed = seed;
        let notes = notes_of(
            &plan,
            || async {
                match fs::read("/one").await {
                    Ok(bytes) => note(bytes.iter().filter(|byte| **byte == 7).count()),
                    Err(_) => {
                        fs::replace("/one", Bytes::from(vec![0; 50_000])).await.unwrap();
                        fs::write("/one", Bytes::from(vec![7; 50_000])).await.unwrap();
                    }
                }
            },
            || async {},
        );
        lost += usize::from(notes != ["50000"]);
    }
    assert!(lost > 0, "what was never synced is kept on all of 8 seeds");
}

#[test]
fn a_dead_disk_is_noticed_by_a_sync_or_later() {
    let death = sim::fault::DiskDeath { nodes: vec!["server-1".to_owned()], spread_ns: 0 };
    let notes = notes_of(
        &pair(20, vec![fault(5 * SECOND, 15 * SECOND, Inject::DiskDeath(death))]),
        || async {
            fs::write("/one", Bytes::from_static(b"1")).await.unwrap();
            let file = fs::OpenOptions::new().read(true).write(true).open("/one").await.unwrap();
            sleep(Duration::from_secs(6)).await;
            note(file.write_at(0, Bytes::from_static(b"2")).await.is_ok());
            note(file.sync_all().await.is_ok());
            note(file.write_at(0, Bytes::from_static(b"3")).await.is_ok());
        },
        || async {},
    );
    assert_eq!(notes, ["true", "false", "false"]);
}

#[test]
fn a_write_that_only_the_cache_took_fails_at_the_sync() {
    let error = DiskError { nodes: vec!["server-1".to_owned()], probability: 1.0, once: true };
    let notes = notes_of(
        &pair(20, vec![fault(5 * SECOND, 15 * SECOND, Inject::DiskError(error))]),
        || async {
            fs::replace("/one", Bytes::from_static(b"1")).await.unwrap();
            let file = fs::OpenOptions::new().read(true).write(true).open("/one").await.unwrap();
            sleep(Duration::from_secs(6)).await;
            file.write_at(0, Bytes::from_static(b"2")).await.unwrap();
            note(String::from_utf8_lossy(&file.read_at(0, 1).await.unwrap()));
            note(file.sync_all().await.is_ok());
            note(file.sync_all().await.is_ok());
        },
        || async {},
    );
    assert_eq!(notes, ["2", "false", "true"]);
}

#[test]
fn what_a_process_has_written_arrives_after_its_end() {
    let notes = notes_of(
        &pair(20, vec![]),
        || async {
            sleep(Duration::from_secs(1)).await;
            let mut stream = TcpStream::connect("server-2", 7).await.unwrap();
            let mut length = 0;
            while let Some(bytes) = stream.receive().await.unwrap() {
                length += bytes.len();
            }
            note(length);
        },
        || async {
            let (mut stream, _) = TcpListener::bind(7).await.unwrap().accept().await.unwrap();
            stream.send(Bytes::from(vec![7; 5_120_000])).await.unwrap();
            drop(stream);
            sim::node::abort();
        },
    );
    assert_eq!(notes, ["5120000"]);
}
