//! What a batch has reached of the assertions in its programs.

use scenarios::assertions::THROTTLED;
use sim::text::{counted, harmless};
use std::collections::BTreeMap;

/// The most names of unreached assertions, unless all are asked for.
const NAMED_MOST: usize = 10;

/// Those of `assertions` that are known, and were never reached.
pub(crate) fn never_reached(assertions: &BTreeMap<String, u64>) -> Vec<&str> {
    assertions.iter().filter(|(_, times)| **times == 0).map(|(name, _)| name.as_str()).collect()
}

/// How many were reached, in words; `None` if there are none.
fn share(assertions: &BTreeMap<String, u64>) -> Option<String> {
    let known = assertions.keys().filter(|name| *name != THROTTLED).count();
    (known > 0).then(|| format!("{} of {known} reached", known - never_reached(assertions).len()))
}

/// `assertions` has the number of runs that reached each.
pub(crate) fn show(assertions: &BTreeMap<String, u64>, names_all: bool) {
    let never = never_reached(assertions);
    let named = if names_all { never.len() } else { never.len().min(NAMED_MOST) };
    share(assertions).inspect(|share| println!("assertions and commands: {share}"));
    never[..named].iter().for_each(|name| println!("  never: {}", harmless(name)));
    if named < never.len() {
        println!("  and {} more, which `-v` lists", never.len() - named);
    }
    if let Some(runs) = assertions.get(THROTTLED) {
        println!(
            "in {}, the drivers sent so much that hogwash added latency to all messages, and paused them where that wasn't enough",
            counted(*runs, "run")
        );
    }
}
