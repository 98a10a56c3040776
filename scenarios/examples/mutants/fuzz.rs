//! In the program with the bugs: runs seeds until a law is violated.

use hogwash_scenarios as scenarios;
use scenarios::expectation::Judgement;
use scenarios::fuzz::{Batch, Event, Events, RunResult, Shard, Target, fuzz as run_batch, sweep};
use scenarios::library;
use scenarios::sandbox::Budget;
use sim::stack::Stack;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

/// More than any hunt has time for.
const SEEDS: u64 = 1_000_000;

/// How each bug is hunted.
#[derive(Clone)]
pub(crate) struct Search {
    pub(crate) cpu_s_max: f64,
    pub(crate) scenarios: Vec<String>,
    pub(crate) sweeps: bool,
}

struct Hunt {
    runs: AtomicU64,
    /// The scenario, seed and laws of the first violation.
    caught: OnceLock<String>,
    stop: AtomicBool,
    cpu_s_max: f64,
}

impl Events for Hunt {
    fn event(&self, event: &Event<'_>) {
        let Event::Ended { run, result } = event else { return };
        self.runs.fetch_add(1, Ordering::Relaxed);
        let laws = match result {
            RunResult::Ended(summary) => {
                // What a scenario expects is no bug, and neither is `beyond-design`.
                let unexpected =
                    summary.judgements.iter().filter(|(_, judgement)| **judgement == Judgement::Unexpected);
                unexpected.map(|(law, _)| law.as_str()).collect::<Vec<_>>().join(", ")
            }
            RunResult::CutOff(cut) => format!("the budget: {cut}"),
            RunResult::Bug(_) | RunResult::NotDeterministic { .. } => "a panic of the simulator".to_owned(),
        };
        if !laws.is_empty() {
            let faults = run.strike.iter().flat_map(|strike| &strike.faults);
            let faults: String = faults.map(|fault| format!("; {fault}")).collect();
            let _ = self.caught.set(format!("{laws} ({}, seed {}{faults})", run.scenario, run.seed));
        }
        if !laws.is_empty() || cpu_s() > self.cpu_s_max {
            self.stop.store(true, Ordering::Relaxed);
        }
    }
}

/// Runs or sweeps one seed of each scenario in turn. Prints the number of runs, the CPU time and what was found, if anything.
pub(crate) fn fuzz(
    Search { cpu_s_max, scenarios: names, sweeps }: &Search,
) -> Result<(), Box<dyn std::error::Error>> {
    let stack: Arc<dyn Stack> = Arc::new(system::ImageStack);
    let target = |name: &String| Ok(Target { scenario: library::find(name, stack.as_ref())?, variant: None });
    let batch = Batch {
        targets: names.iter().map(target).collect::<Result<_, scenarios::ScenarioError>>()?,
        regressions: Vec::new(),
        base: 0,
        seeds: SEEDS,
        shard: Shard::default(),
        // Otherwise clients would convert pictures with the planted bug too.
        overrides: vec![("client.expects".to_owned(), "recorded".to_owned())],
        jobs: 1,
        time_limit: None,
        budget: Budget::default(),
        twice: false,
        store: None,
    };
    let hunt = Hunt {
        runs: AtomicU64::new(0),
        caught: OnceLock::new(),
        stop: AtomicBool::new(false),
        cpu_s_max: *cpu_s_max,
    };
    if *sweeps {
        sweep::sweep(&batch, &stack, &hunt, &hunt.stop)?;
    } else {
        run_batch(&batch, &stack, &hunt, &hunt.stop)?;
    }
    let caught = hunt.caught.get().map_or("", String::as_str);
    println!("{} {:.2} {caught}", hunt.runs.load(Ordering::Relaxed), cpu_s());
    Ok(())
}

/// The CPU time of this process; 0 where the system doesn't say.
fn cpu_s() -> f64 {
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap_or_default();
    // The program's name, in parentheses, may contain spaces. User and system time are the 12th and 13th
    // field after it.
    let fields = stat.rsplit(')').next().unwrap_or_default();
    let ticks = fields.split_whitespace().skip(11).take(2).filter_map(|field| field.parse::<f64>().ok());
    ticks.sum::<f64>() / 100.0
}
