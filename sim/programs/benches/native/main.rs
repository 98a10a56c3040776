//! Compares the CPU time of programs in the world with the same programs on the machine, by turns.
//!
//! `cargo bench -p hogwash-programs --bench native -- [ROUNDS] [WORKLOAD…]`. It installs nothing, and names what it skips.
//! On the machine, servers listen on loopback, and files are in `TMPDIR`.
#![expect(clippy::print_stdout, reason = "a bench prints")]
#![cfg_attr(
    all(target_os = "linux", target_arch = "x86_64", not(live)),
    expect(
        clippy::disallowed_methods,
        clippy::unwrap_used,
        reason = "a bench uses the machine, and may panic"
    )
)]

#[cfg(all(target_os = "linux", target_arch = "x86_64", not(live)))]
mod measure;
#[cfg(all(target_os = "linux", target_arch = "x86_64", not(live)))]
mod workloads;
#[cfg(all(target_os = "linux", target_arch = "x86_64", not(live)))]
#[path = "../../tests/it/worlds.rs"]
#[expect(dead_code, reason = "tests use the rest")]
mod worlds;

/// As in the program `hogwash`.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[cfg(not(all(target_os = "linux", target_arch = "x86_64", not(live))))]
fn main() {
    println!("skipped: programs run in the simulated world on Linux on x86_64 only");
}

#[cfg(all(target_os = "linux", target_arch = "x86_64", not(live)))]
fn main() {
    let words: Vec<String> = std::env::args().skip(1).filter(|word| !word.starts_with('-')).collect();
    let rounds = words.iter().find_map(|word| word.parse().ok()).unwrap_or(3_usize).max(1);
    let names: Vec<&String> = words.iter().filter(|word| word.parse::<usize>().is_err()).collect();
    let is_chosen = |name: &str| names.is_empty() || names.iter().any(|chosen| name.contains(*chosen));
    println!("seconds of CPU time, with clients and starts, median of {rounds}");
    println!("{:<16} {:>8} {:>8} {:>6}", "", "world", "machine", "ratio");
    for workload in workloads::ALL.iter().filter(|workload| is_chosen(workload.name)) {
        let name = workload.name;
        if let Some(missing) = workload.needs.iter().find(|program| !measure::is_installed(program)) {
            println!("{name:<16} skipped: there is no `{missing}`");
            continue;
        }
        let [world, machine] = measure::by_turns(workload, rounds);
        println!("{name:<16} {world:>8.2} {machine:>8.2} {:>6.2}  {}", world / machine, workload.what);
    }
}
