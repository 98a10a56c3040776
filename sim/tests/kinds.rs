//! Every kind of fault is injected and must have an effect: a new kind without one doesn't compile here.
#![cfg(not(live))]
#![expect(clippy::unwrap_used, reason = "a test fails by its panic")]
#![expect(dead_code, reason = "the harness serves more tests than these")]

#[path = "disk/harness.rs"]
mod harness;

use bytes::Bytes;
use harness::{fault, note, plan, run};
use sim::fault::{
    BadTimeSource, Bandwidth, Chance, ClockDrift, ClockLeap, ClockStep, Command, Corrupt, CrashLoop, Cut,
    Damage, Delay, DiskDeath, DiskError, FileDamage, Flap, GracefulStop, Inject, KINDS, LateNames, Links,
    Loss, MainsLoss, On, OnChance, Reorder, Share, SlowCpu, SlowDisk, StolenCpu,
};
use sim::fs;
use sim::history::{Event, Fact};
use sim::net::UdpSocket;
use sim::plan::DiskPlan;
use sim::stack::{Process, Task};
use sim::time::{Instant, interval, sleep, timeout, wall_now};
use std::io;
use std::time::Duration;

extern crate hogwash_sim as sim;

const S: u64 = 1_000_000_000;
/// Start of each fault.
const BEGIN_S: u64 = 10;
/// End of each fault.
const END_S: u64 = 20;

/// A fault of each kind on `server-1`, or on its link to `server-2`, and how the notes of `server-1` show it:
/// a word, and an unusual value.
fn of_each_kind() -> Vec<(Inject, &'static str)> {
    let nodes = || vec!["server-1".to_owned()];
    let (from, to) = (nodes, || vec!["server-2".to_owned()]);
    let both_ways = true;
    let on = || On { nodes: nodes() };
    let chance = |probability| OnChance { nodes: nodes(), probability };
    let all: Vec<Inject> = vec![
        Inject::PowerLoss(on()),
        Inject::MainsLoss(MainsLoss { nodes: nodes(), battery_ns: S, generator_fails: 1.0 }),
        Inject::Crash(on()),
        Inject::CrashLoop(CrashLoop { nodes: nodes(), lives_ns: S }),
        Inject::Restart(on()),
        Inject::GracefulStop(GracefulStop { nodes: nodes(), grace_ns: S }),
        Inject::Pause(on()),
        Inject::Cut(Cut { from: from(), to: to(), both_ways }),
        Inject::Flap(Flap { from: from(), to: to(), both_ways, down_ns: S, up_ns: S }),
        Inject::Clog(Links { from: from(), to: to(), both_ways }),
        Inject::SwizzleClog(on()),
        Inject::Delay(Delay { from: from(), to: to(), both_ways, by_ns: S / 5, jitter_ns: 0 }),
        Inject::Loss(Loss { from: from(), to: to(), both_ways, probability: 0.5 }),
        Inject::Duplicate(Chance { from: from(), to: to(), both_ways, probability: 1.0 }),
        Inject::Reorder(Reorder { from: from(), to: to(), both_ways, probability: 0.5, by_ns: S / 2 }),
        Inject::Corrupt(Corrupt { from: from(), to: to(), both_ways, probability: 0.9, undetected: 1.0 }),
        Inject::Bandwidth(Bandwidth { from: from(), to: to(), both_ways, bytes_per_second: 1000.0 }),
        Inject::SlowDisk(SlowDisk { nodes: nodes(), factor: 1000.0 }),
        Inject::StuckDisk(on()),
        Inject::FullDisk(on()),
        Inject::DiskError(DiskError { nodes: nodes(), probability: 1.0, once: false }),
        Inject::FailedSync(chance(1.0)),
        Inject::BitRot(chance(1.0)),
        Inject::MisdirectedWrite(chance(1.0)),
        Inject::TornWrite(chance(1.0)),
        Inject::LostDisk(on()),
        Inject::DiskDeath(DiskDeath { nodes: nodes(), spread_ns: 0 }),
        Inject::ClockStep(ClockStep { nodes: nodes(), by_ns: -5_000_000_000, stays: false }),
        Inject::ClockDrift(ClockDrift { nodes: nodes(), parts_per_million: 200_000.0 }),
        Inject::ClockFreeze(on()),
        Inject::ClockLeap(ClockLeap { nodes: nodes(), by_ns: 60 * S, every_ns: S }),
        Inject::BadTimeSource(BadTimeSource { nodes: nodes(), by_ns: 300_000_000_000, poll_ns: S }),
        Inject::SlowCpu(SlowCpu { nodes: nodes(), factor: 10.0 }),
        Inject::StolenCpu(StolenCpu { nodes: nodes(), share: 0.9, period_ns: S / 10 }),
        Inject::MemoryPressure(Share { nodes: nodes(), share: 0.99 }),
        Inject::NoNames(on()),
        Inject::StaleNames(on()),
        Inject::WrongNames(on()),
        Inject::LateNames(LateNames { nodes: nodes(), by_ns: S / 5 }),
        Inject::Damage(Damage {
            nodes: nodes(),
            file: "data".to_owned(),
            how: FileDamage::Flip,
            position: 0.5,
        }),
        Inject::Command(Command { nodes: nodes(), run: "compact".to_owned() }),
        Inject::Stall(sim::fault::Stall::on(nodes())),
        // Each echo begins with it.
        Inject::Deadly(sim::fault::Deadly::on(nodes(), "00000000")),
    ];
    all.into_iter().map(|inject| (inject.clone(), shows_as(&inject))).collect()
}

/// What `server-1` notices during a fault.
fn shows_as(inject: &Inject) -> &'static str {
    match inject {
        Inject::PowerLoss(_)
        | Inject::MainsLoss(_)
        | Inject::Crash(_)
        | Inject::CrashLoop(_)
        | Inject::Restart(_)
        | Inject::GracefulStop(_)
        | Inject::LostDisk(_)
        | Inject::Deadly(_)
        | Inject::MemoryPressure(_) => "starts again",
        Inject::Pause(_) => "stood still",
        Inject::Cut(_)
        | Inject::Flap(_)
        | Inject::Clog(_)
        | Inject::SwizzleClog(_)
        | Inject::Loss(_)
        | Inject::StaleNames(_)
        | Inject::WrongNames(_) => "no echo",
        Inject::Delay(_) | Inject::Reorder(_) | Inject::Bandwidth(_) | Inject::LateNames(_) => "late echo",
        Inject::Duplicate(_) => "echo of before",
        Inject::Corrupt(_) => "wrong echo",
        Inject::NoNames(_) => "no such name",
        Inject::SlowDisk(_) | Inject::StuckDisk(_) => "slow disk",
        Inject::FullDisk(_) | Inject::DiskError(_) | Inject::FailedSync(_) | Inject::DiskDeath(_) => {
            "disk fails"
        }
        Inject::Command(_) => "compact",
        Inject::BitRot(_) | Inject::Damage(_) | Inject::MisdirectedWrite(_) | Inject::TornWrite(_) => {
            "wrong bytes"
        }
        Inject::ClockStep(_) | Inject::ClockLeap(_) | Inject::BadTimeSource(_) => "wrong wall clock",
        Inject::ClockDrift(_) | Inject::ClockFreeze(_) => "wrong clock",
        Inject::SlowCpu(_) | Inject::StolenCpu(_) => "slow cores",
        Inject::Stall(_) => "stalls",
    }
}

/// Returns each datagram, with this node's clock.
async fn echo() {
    let socket = UdpSocket::bind(7).await.unwrap();
    loop {
        let (question, peer) = socket.recv_from().await.unwrap();
        let answer = [&question[..], format!(" {}", clock_ms()).as_bytes()].concat();
        socket.send_to(answer.into(), &peer.node, peer.port).await.unwrap();
    }
}

fn clock_ms() -> u64 {
    Instant::now().as_nanos() / 1_000_000
}

/// Uses everything four times per second, and notes anything unusual.
async fn probe(process: Process) {
    if process.incarnation > 1 {
        note("starts again");
    }
    sim::task::spawn(async { note(&sim::fault::next_command().await) });
    // The harness's nodes have 1 GiB.
    let _memory = sim::memory::reserve(100 << 20);
    sim::task::spawn(async {
        for round in 0..=u8::MAX {
            if let Err(error) = use_disk(round).await {
                note(if error.kind() == io::ErrorKind::InvalidData { "wrong bytes" } else { "disk fails" });
            }
            sleep(Duration::from_millis(250)).await;
        }
    });
    sim::task::spawn(async {
        let socket = UdpSocket::bind(0).await.unwrap();
        let mut interval = interval(Duration::from_millis(250));
        let mut clocks = None;
        for number in 0_u64..=u64::MAX {
            interval.tick().await;
            note_echo(&socket, number, &mut clocks).await;
        }
    });
    let (wall, begun) = (wall_now(), Instant::now());
    loop {
        let busy = Instant::now();
        sim::cpu::run(Duration::from_millis(50), || ()).await;
        if busy.elapsed() > Duration::from_millis(200) {
            note("slow cores");
        }
        // Only programs have threads, and ask like this.
        if sim::fault::stalls::active().is_some() {
            note("stalls");
        }
        let asleep = Instant::now();
        sleep(Duration::from_millis(200)).await;
        if asleep.elapsed() > Duration::from_secs(1) {
            note("stood still");
        }
        if wall_now().abs_diff(wall + begun.elapsed()) > Duration::from_millis(1) {
            note("wrong wall clock");
        }
    }
}

/// Reads what the last round wrote, writes something else and reads that back.
async fn use_disk(round: u8) -> io::Result<()> {
    let begun = Instant::now();
    if !fs::exists("/data").await {
        fs::write("/data", Bytes::from(vec![round; 4096])).await?;
    }
    let file = fs::OpenOptions::new().read(true).write(true).open("/data").await?;
    let is_whole = |bytes: &Bytes| bytes.len() == 4096 && bytes.iter().all(|byte| *byte == bytes[0]);
    let mut wrong = !is_whole(&file.read_at(0, 4096).await?);
    for offset in [0, 2048] {
        file.write_at(offset, Bytes::from(vec![round.wrapping_add(1); 2048])).await?;
    }
    wrong |= !is_whole(&file.read_at(0, 4096).await?);
    file.sync_all().await?;
    fs::write("/more", Bytes::from(vec![1; 10_000])).await?;
    fs::remove_file("/more").await?;
    if begun.elapsed() > Duration::from_millis(100) {
        note("slow disk");
    }
    if wrong { Err(io::ErrorKind::InvalidData.into()) } else { Ok(()) }
}

/// `clocks` are the times of both nodes at the last echo.
async fn note_echo(socket: &UdpSocket, number: u64, clocks: &mut Option<(u64, u64)>) {
    let begun = Instant::now();
    let question = format!("{number:050}");
    match socket.send_to(question.clone().into(), "server-2", 7).await {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return note("no such name"),
        sent => sent.unwrap(),
    }
    loop {
        let Ok(answer) = timeout(Duration::from_secs(1), socket.recv_from()).await else {
            return note("no echo");
        };
        let answer = String::from_utf8_lossy(&answer.unwrap().0).into_owned();
        let (asked, clock) = answer.split_once(' ').unwrap_or_default();
        let (Ok(asked), Ok(theirs)) = (asked.parse::<u64>(), clock.parse::<u64>()) else {
            return note("wrong echo");
        };
        if asked < number {
            note("echo of before");
            continue;
        }
        if asked > number {
            return note("wrong echo");
        }
        if begun.elapsed() > Duration::from_millis(50) {
            note("late echo");
        }
        let mine = clock_ms();
        if clocks.is_some_and(|(before, then)| (mine - before).abs_diff(theirs.saturating_sub(then)) > 20) {
            note("wrong clock");
        }
        *clocks = Some((mine, theirs));
        return;
    }
}

/// The notes of `server-1`, with their second of true time.
fn symptoms(faults: Vec<sim::fault::Fault>) -> Vec<(u64, String)> {
    let mut plan = plan(DiskPlan::default(), faults);
    plan.duration_ns = 30 * S;
    let mut second = plan.nodes[0].clone();
    second.name = "server-2".to_owned();
    plan.nodes.insert(1, second);
    let (_, events) = run(&plan, |process: Process| -> Task {
        Box::pin(async move {
            if process.node.name == "server-2" {
                echo().await;
            } else {
                probe(process).await;
            }
        })
    });
    let note = |event: &Event| match &event.fact {
        Fact::Note { text } if event.node.0 == 0 => Some((event.at_ns / S, text.clone())),
        _ => None,
    };
    events.iter().filter_map(note).collect()
}

#[test]
fn every_file_of_a_kind_is_a_kind() {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/src/fault/kinds");
    for file in std::fs::read_dir(folder).unwrap() {
        let word = file.unwrap().path().file_stem().unwrap().to_str().unwrap().replace('_', "-");
        let is_known = KINDS.iter().any(|kind| kind.word == word);
        assert!(is_known, "`{word}` has a file, but no line in `inject!` of src/fault.rs");
    }
}

#[test]
#[ignore = "slow: it makes many runs"]
fn every_kind_has_its_effect_while_it_lasts() {
    let all = of_each_kind();
    let tried = |word: &str| all.iter().any(|(inject, _)| inject.word() == word);
    let untried: Vec<&str> = KINDS.iter().map(|kind| kind.word).filter(|word| !tried(word)).collect();
    assert!(untried.is_empty(), "`of_each_kind` has none of {untried:?}");
    let calm = symptoms(Vec::new());
    assert!(calm.is_empty(), "without a fault nothing is out of the ordinary: {calm:?}");
    for (inject, expected) in all {
        let kind = inject.word();
        let noted = symptoms(vec![fault(BEGIN_S * S, END_S * S, inject)]);
        // After a pause or a lack of CPU time, its effects are noticed.
        let during = noted.iter().filter(|(at_s, _)| (BEGIN_S..=END_S + 1).contains(at_s));
        assert!(
            during.clone().any(|(_, text)| text == expected),
            "{kind} must show as `{expected}`: {noted:?}"
        );
        assert!(noted.iter().all(|(at_s, _)| *at_s >= BEGIN_S), "{kind} shows before it begins: {noted:?}");
        let late: Vec<_> = noted.iter().filter(|(at_s, _)| *at_s > END_S + 3).collect();
        assert!(late.is_empty(), "{kind} isn't undone: {late:?}");
    }
}
