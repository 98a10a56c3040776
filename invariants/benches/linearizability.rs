//! Measures checks: against Porcupine's times in the manifest of public histories, against our own plain
//! search in the same run, and on long histories of many clients.
//!
//! Each time is CPU time: the shortest of several runs of a single-threaded check. It includes building the
//! order of an `ok`, but not reading the files.
#![expect(clippy::disallowed_types, reason = "a bench measures the machine, outside any world")]
#![expect(clippy::print_stdout, reason = "a bench reports to whoever runs it")]

use std::collections::BTreeMap;
use std::hint::black_box;
use std::time::{Duration, Instant};

use hogwash_invariants::linearizability::models::{Register, RegisterCall, RegisterReturn};
use hogwash_invariants::linearizability::{Checker, History, HistoryOf, OperationId, Strategy, check};

#[path = "../tests/linearizability/nh.rs"]
#[expect(dead_code, reason = "the tests use more of it")]
mod nh;

/// The plain search gives up here; its time is then a lower bound.
const PLAIN_BUDGET_STEPS: u64 = 5_000_000;
const RUNS_MIN: u32 = 3;
const RUNS_MAX: u32 = 25;
const LONG_RUN: Duration = Duration::from_millis(30);
const TIME_PER_CHECK: Duration = Duration::from_millis(60);

fn main() {
    public_histories();
    long_registers();
}

fn public_histories() {
    let Some(folder) = nh::folder() else { return };
    let mut groups: BTreeMap<String, Group> = BTreeMap::new();
    for known in nh::manifest(&folder) {
        let recorded = nh::read(&folder.join(&known.file));
        let measure =
            |checker: Checker| shortest(|| checker.check(&recorded.register, black_box(&recorded.history)));
        let (ours, verdict) = measure(Checker::new());
        let plain = Checker::new().strategy(Strategy::Plain).budget_steps(PLAIN_BUDGET_STEPS);
        let (plain, plain_verdict) = measure(plain);
        assert_ne!(verdict.is_linearizable(), Some(!known.is_linearizable), "{} is wrong", known.file);
        let folder = known.file.split('/').next().unwrap_or_default().to_owned();
        let group = groups.entry(folder).or_default();
        group.files += 1;
        group.ours += ours;
        group.plain += plain;
        group.undecided += u32::from(verdict.is_linearizable().is_none());
        group.plain_undecided += u32::from(plain_verdict.is_linearizable().is_none());
        group.to_plain.add(ratio(ours, plain));
        if let Some(porcupine_ns) = known.porcupine_ns {
            let porcupine = Duration::from_nanos(porcupine_ns);
            group.porcupine += porcupine;
            group.to_porcupine.add(ratio(ours, porcupine));
        }
        if ours > Duration::from_millis(1) {
            println!(
                "{:60} ours {ours:>10.1?}  plain {plain:>10.1?}  Porcupine {:?} ns",
                known.file, known.porcupine_ns
            );
        }
    }
    println!("\ngeometric means of ratios, and sums of times");
    for (folder, group) in groups {
        println!(
            "{folder:8} {:3} files  to Porcupine {:>7}  to plain {:>7}  ours {:>9.1?} ({} undecided)  plain {:>9.1?} \
             ({} undecided)  Porcupine {:>9.1?}",
            group.files,
            group.to_porcupine.shown(),
            group.to_plain.shown(),
            group.ours,
            group.undecided,
            group.plain,
            group.plain_undecided,
            group.porcupine,
        );
    }
}

fn shortest<T>(mut work: impl FnMut() -> T) -> (Duration, T) {
    let begin = Instant::now();
    let mut output = work();
    let mut shortest = begin.elapsed();
    // The system counts CPU time in ticks, and reading it takes time, so use it for long runs only: there,
    // repeating can't avoid other load.
    let is_long = shortest > LONG_RUN;
    let mut runs = 1;
    while runs < RUNS_MIN || runs < RUNS_MAX && begin.elapsed() < TIME_PER_CHECK {
        let before = if is_long { cpu_time() } else { None };
        let wall = Instant::now();
        output = black_box(work());
        let mut time = wall.elapsed();
        if let (Some(before), Some(after)) = (before, before.and_then(|_| cpu_time())) {
            time = time.min(after - before);
        }
        shortest = shortest.min(time);
        runs += 1;
    }
    (shortest, output)
}

/// The CPU time of this thread, if the system reports it.
fn cpu_time() -> Option<Duration> {
    let text = std::fs::read_to_string("/proc/thread-self/schedstat").ok()?;
    text.split_whitespace().next()?.parse().ok().map(Duration::from_nanos)
}

#[derive(Default)]
struct Group {
    files: u32,
    ours: Duration,
    plain: Duration,
    porcupine: Duration,
    undecided: u32,
    plain_undecided: u32,
    to_porcupine: GeometricMean,
    to_plain: GeometricMean,
}

#[derive(Default)]
struct GeometricMean {
    logarithms: f64,
    count: u32,
}

impl GeometricMean {
    fn add(&mut self, ratio: f64) {
        self.logarithms += ratio.ln();
        self.count += 1;
    }

    fn shown(&self) -> String {
        if self.count == 0 {
            "-".to_owned()
        } else {
            format!("{:.4}", (self.logarithms / f64::from(self.count)).exp())
        }
    }
}

fn ratio(one: Duration, other: Duration) -> f64 {
    one.as_secs_f64() / other.as_secs_f64()
}

/// Registers with few values, which need a search, under many clients, some of which lose replies.
fn long_registers() {
    println!();
    for (operations, clients) in [(10_000, 5), (100_000, 5), (10_000, 20), (100_000, 20), (10_000, 50)] {
        let history = register_history(operations, clients);
        let (time, verdict) = shortest(|| check(&Register::new(), black_box(&history)));
        println!(
            "register, {operations:>7} operations of {clients:>2} clients: {time:>8.1?}, {:.0} ns each{}",
            time.as_secs_f64() * 1e9 / history.len() as f64,
            if verdict.is_linearizable() == Some(true) { "" } else { ", undecided" },
        );
    }
}

/// Each operation takes effect either at its call or at its return.
fn register_history(operations: u64, clients: usize) -> HistoryOf<Register<u8>> {
    let mut history = History::new();
    let mut value = None;
    let mut under_way: Vec<(OperationId, RegisterCall<u8>, Option<RegisterReturn<u8>>)> = Vec::new();
    let mut random = 0x2545_F491_4F6C_DD1D_u64;
    for number in 0..operations {
        random ^= random << 13;
        random ^= random >> 7;
        random ^= random << 17;
        let new = u8::try_from(random >> 40 & 3).unwrap_or_default();
        let call = match random >> 50 & 7 {
            0..4 => RegisterCall::Read,
            4..7 => RegisterCall::Write(new),
            _ => RegisterCall::CompareAndSet { expected: Some(new), new: (new + 1) % 4 },
        };
        let id = history.call(call.clone());
        let returned = (random >> 12 & 1 == 0).then(|| applied(&mut value, &call));
        // Only a few, or pending operations could explain everything.
        if number % 5_000 != 7 {
            under_way.push((id, call, returned));
        }
        if under_way.len() == clients {
            let index = usize::try_from(random >> 20).unwrap_or_default() % clients;
            let (id, call, returned) = under_way.swap_remove(index);
            let returned = returned.unwrap_or_else(|| applied(&mut value, &call));
            history.returned(id, returned).expect("it returns once");
        }
    }
    history
}

fn applied(value: &mut Option<u8>, call: &RegisterCall<u8>) -> RegisterReturn<u8> {
    match call {
        RegisterCall::Read => RegisterReturn::Value(*value),
        RegisterCall::Write(new) => {
            *value = Some(*new);
            RegisterReturn::Written
        }
        RegisterCall::CompareAndSet { expected, new } if expected == value => {
            *value = Some(*new);
            RegisterReturn::Exchanged
        }
        RegisterCall::CompareAndSet { .. } => RegisterReturn::Kept,
    }
}
