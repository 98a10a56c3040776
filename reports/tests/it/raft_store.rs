//! The `openraft` example is deterministic, although its libraries use random generators that no seed
//! controls.
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]

#[expect(dead_code, reason = "its main is the example's")]
#[path = "../../examples/raft_store/main.rs"]
mod example;

use example::RaftStore;
use scenarios::runner::Options;
use scenarios::{library, planner, runner};
use sim::stack::Stack;
use std::sync::Arc;

const SCENARIO: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/raft-store.toml");

/// The digest of the scenario's run with `seed`.
fn digest(seed: u64) -> String {
    let stack: Arc<dyn Stack> = Arc::new(RaftStore);
    let scenario = library::find(SCENARIO, stack.as_ref()).unwrap();
    let plan = planner::plan(&scenario, stack.as_ref(), None, seed, &[]).unwrap();
    runner::run(&plan, &stack, Options::default()).unwrap().digest
}

#[test]
#[ignore = "slow: it makes many runs"]
fn a_seed_has_one_history_alone_after_others_and_beside_others() {
    let alone = digest(3);
    let other = digest(4);
    assert_eq!(digest(3), alone, "after others");
    let beside: Vec<_> = std::thread::scope(|scope| {
        let threads = [3, 4].map(|seed| scope.spawn(move || digest(seed)));
        threads.map(|thread| thread.join().unwrap()).into()
    });
    assert_eq!(beside, [alone, other]);
}

#[test]
#[ignore = "slow: it makes many runs"]
fn the_raft_store_holds() {
    hogwash::test::holds(RaftStore, SCENARIO, 3);
}

/// Why a service on `sim` can use neither an unbiased `select!` nor tokio's `watch`, which draws in the same way.
#[test]
fn which_branch_of_an_unbiased_select_is_tried_first_is_not_the_seeds_to_say() {
    let draws = || {
        sim::world::block_on(7, async {
            let mut drawn = 0_u64;
            for index in 0..64 {
                let one = std::future::ready(1);
                let other = std::future::ready(0);
                // In parentheses, since the repository's rules forbid braces.
                drawn |= tokio::select!(bit = one => bit, bit = other => bit) << index;
            }
            drawn
        })
    };
    assert_ne!(draws(), draws(), "equal by chance once in 2^64 times");
}

#[test]
fn a_stale_answer_is_found_where_anyone_may_answer() {
    let stack: Arc<dyn Stack> = Arc::new(RaftStore);
    let scenario = library::find(SCENARIO, stack.as_ref()).unwrap();
    let plan = planner::plan(&scenario, stack.as_ref(), Some("reads-from-anyone"), 1, &[]).unwrap();
    let report = runner::run(&plan, &stack, Options::default()).unwrap();
    let reads = report.laws.iter().find(|law| law.law.name == "reads").unwrap();
    assert!(!reads.finding.violations.is_empty(), "{}", reads.finding.verdict);
}
