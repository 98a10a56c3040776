//! Lets the quiet times of a run pass faster, since even idle servers cost CPU time for each simulated second.
//!
//! The load rises by as much as such a time shrinks. So the same requests come in the same order, between the same faults.

use sim::plan::{Plan, Step};

const MILLISECOND: u64 = 1_000_000;
const FACTOR: u32 = 4;
const UNIT_NS: u64 = FACTOR as u64 * MILLISECOND;
/// Servers get this time at the usual pace after each fault, and this time after their start.
const RECOVERY_NS: u64 = 3_000 * MILLISECOND;
const START_NS: u64 = 1_000 * MILLISECOND;
/// A quiet time is at least this long.
const QUIET_NS: u64 = 2_000 * MILLISECOND;

/// The times in which no fault of `plan` waits, lasts, or has just ended.
fn quiet_times(plan: &Plan) -> Vec<[u64; 2]> {
    let mut busy =
        Vec::from_iter(plan.faults.iter().map(|fault| [fault.start_ns, fault.end_ns + RECOVERY_NS]));
    busy.push([plan.duration_ns; 2]);
    busy.sort_unstable();
    let (mut from_ns, mut all) = (plan.disk.warm_ns + START_NS, Vec::new());
    for [start_ns, end_ns] in busy {
        // A length that shrinks to whole milliseconds.
        let length_ns = start_ns.saturating_sub(from_ns) / UNIT_NS * UNIT_NS;
        all.extend((length_ns >= QUIET_NS).then_some([start_ns - length_ns, start_ns]));
        from_ns = from_ns.max(end_ns);
    }
    all
}

/// `plan` with shorter quiet times, if it has an even load of programs, and that saves a third of its time.
pub(super) fn hurried(plan: &Plan) -> Option<Plan> {
    let quiet = quiet_times(plan);
    let saved_ns = |[from_ns, to_ns]: [u64; 2]| (to_ns - from_ns) / UNIT_NS * (UNIT_NS - MILLISECOND);
    let moved = |at_ns: u64| {
        at_ns - quiet.iter().filter(|[_, to_ns]| *to_ns <= at_ns).copied().map(saved_ns).sum::<u64>()
    };
    let mut short = Plan { duration_ns: moved(plan.duration_ns), ..plan.clone() };
    let has_even_load = plan.is_programs() && plan.workload.clients > 0 && plan.workload.steps.is_empty();
    if !has_even_load || 3 * short.duration_ns > 2 * plan.duration_ns {
        return None;
    }
    for fault in &mut short.faults {
        (fault.start_ns, fault.end_ns) = (moved(fault.start_ns), moved(fault.end_ns));
    }
    let rates = [f64::from(FACTOR), 1.0].map(|factor| factor * plan.workload.rate_per_s);
    let steps = quiet.iter().flat_map(|times| times.map(moved).into_iter().zip(rates));
    let steps = steps.filter(|(at_ns, _)| *at_ns < short.duration_ns);
    short.workload.steps = steps.map(|(at_ns, rate_per_s)| Step { at_ns, rate_per_s }).collect();
    (rates[0] <= crate::limits::RATE_MAX_PER_S).then_some(short)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shrink::requests;
    use sim::plan::{DiskPlan, NetworkPlan};

    const PLAN: &str = r#"
version = 1
stack = "programs"
scenario = "quiet"
seed = 3
duration = "60s"
drain = "1min"
workload = { clients = 2, rate-per-s = 5.0 }
node = []
fault = [
    { name = "one", start = "20.001s", end = "21s", inject.crash = { nodes = ["a-1"] } },
    { name = "two", start = "47.35s", end = "48s", inject.pause = { nodes = ["a-1"] } },
]
"#;

    #[test]
    fn the_same_requests_come_before_and_during_each_fault() {
        let mut table: toml::Table = PLAN.parse().unwrap();
        table.insert("network".to_owned(), toml::Value::try_from(NetworkPlan::default()).unwrap());
        table.insert("disk".to_owned(), toml::Value::try_from(DiskPlan::default()).unwrap());
        let plan: Plan = toml::from_str(&table.to_string()).unwrap();
        let short = hurried(&plan).unwrap();
        assert!(2 * short.duration_ns < plan.duration_ns, "{}", short.duration_ns);
        let before_each = |plan: &Plan| {
            let times = plan.faults.iter().flat_map(|fault| [fault.start_ns, fault.end_ns]);
            let before =
                |at_ns| Vec::from_iter(requests(plan).filter(|one| one.at_ns < at_ns).map(|one| one.id));
            Vec::from_iter(times.chain([plan.duration_ns]).map(before))
        };
        assert_eq!(before_each(&short), before_each(&plan));
        assert_eq!(hurried(&short), None);
    }
}
