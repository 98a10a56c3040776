//! Measures how well the built-in swarms and the laws find bugs: plants those of `invariants/mutants/` and hunts each.
//!
//! ```text
//! cargo run -p hogwash-scenarios --example mutants                 every bug, with 60 s of CPU at most
//! cargo run -p hogwash-scenarios --example mutants -- paxos lease  those whose names start so
//! cargo run -p hogwash-scenarios --example mutants -- --cpu-s 10
//! cargo run -p hogwash-scenarios --example mutants -- --untargeted without the swarms that were written for a planted bug
//! cargo run -p hogwash-scenarios --example mutants -- --sweep      sweep `steady/everything` instead
//! cargo run -p hogwash-scenarios --example mutants -- --jobs 1     number of parallel hunts; default: one per core
//! cargo run -p hogwash-scenarios --example mutants -- --scenario my.toml
//! cargo run -p hogwash-scenarios --example mutants -- --check      only check that every patch can be planted
//! ```
//!
//! One optimised build, in `target/mutants`, has all bugs; `HOGWASH_PLANTED` chooses one. So a patch may change only the
//! bodies of functions. Its first line says what it plants.
#![expect(clippy::disallowed_methods, reason = "it works with the machine's files")]
#![expect(clippy::print_stdout, clippy::print_stderr, reason = "it prints a table")]

#[cfg(not(live))]
mod fuzz;
#[cfg(not(live))]
mod weave;
#[cfg(not(live))]
mod workshop;

/// As in `hogwash`, so that CPU times are comparable.
#[cfg(not(live))]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[cfg(live)]
fn main() {}

#[cfg(not(live))]
fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut arguments = std::env::args().skip(1);
    let (mut check, mut here, mut sweeps) = (false, false, false);
    let (mut names, mut scenarios) = (Vec::new(), Vec::new());
    let (mut cpu_s_max, mut is_untargeted) = (60.0, false);
    let mut jobs = std::thread::available_parallelism()?.get();
    while let Some(argument) = arguments.next() {
        match argument.as_str() {
            "--check" => check = true,
            "--cpu-s" => cpu_s_max = arguments.next().ok_or("`--cpu-s` needs a number")?.parse()?,
            "--untargeted" => is_untargeted = true,
            "--jobs" => jobs = arguments.next().ok_or("`--jobs` needs a number")?.parse()?,
            "--sweep" => sweeps = true,
            "--fuzz" => here = true,
            "--scenario" => scenarios.push(arguments.next().ok_or("`--scenario` needs a name")?),
            name if name.starts_with('-') => return Err(format!("there is no option `{name}`").into()),
            name => names.push(name.to_owned()),
        }
    }
    if scenarios.is_empty() && sweeps {
        scenarios.push(format!("{}/steady/everything.toml", env!("CARGO_MANIFEST_DIR")));
    } else if scenarios.is_empty() {
        use hogwash_scenarios::library::{BUILT_IN, file};
        let swarms =
            BUILT_IN.iter().filter(|(name, _)| name.starts_with("swarm/")).filter_map(|(name, _)| file(name));
        let swarms = swarms.filter(|file| !(is_untargeted && file.contains("/targeted/")));
        // Files of this checkout, so that a changed scenario needs no new build.
        scenarios.extend(swarms.map(|file| format!("{}/../{file}", env!("CARGO_MANIFEST_DIR"))));
    }
    let search = fuzz::Search { cpu_s_max, scenarios, sweeps };
    match (here, check) {
        (true, _) => fuzz::fuzz(&search),
        (_, true) => workshop::check(),
        _ => workshop::hunt_all(&names, &search, jobs),
    }
}
