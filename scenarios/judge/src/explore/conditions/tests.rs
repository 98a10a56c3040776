//! Which limits of a server the conditions of production reach.

use super::*;
use crate::change::tests::simulation::{node, serve, simulate};
use crate::clock::now;
use crate::{COMPARED, settings};
use sim::time::sleep;
use std::cell::Cell;
use std::time::Duration;

const REQUESTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/explore/conditions/tests/requests.hurl");

/// What a server knows when it gets a request.
#[derive(Clone, Copy, Default)]
struct Usage {
    /// The requests under way, and all so far. Both include this one.
    open: u32,
    total: u32,
    /// The time since the previous one.
    idle: Duration,
}

/// The words of the first part of `condition` that harms a server which fails whenever it `is_over_limit`.
fn harm(condition: Condition, is_over_limit: fn(Usage) -> bool) -> Option<String> {
    let settings = [("workload.target", "old:8000"), (settings::DESCRIPTION, REQUESTS), (COMPARED, "true")];
    let (rows, _) = simulate(&settings, async move |mut deployment| {
        // Users reach a single replica.
        std::sync::Arc::make_mut(&mut deployment).nodes[node("old", 1).0 as usize].role = "spare".to_owned();
        let (usage, last) = (Cell::new(Usage::default()), Cell::new(None));
        let status = async move || {
            let idle = last.replace(Some(now())).map_or(Duration::ZERO, |last| now() - last);
            let own = Usage { open: usage.get().open + 1, total: usage.get().total + 1, idle };
            usage.set(own);
            sleep(Duration::from_millis(50)).await;
            usage.update(|all| Usage { open: all.open - 1, ..all });
            Some(if is_over_limit(own) { 503 } else { 200 })
        };
        sim::control::spawn(node("old", 0), serve(status));
        let shell: crate::observe::Shell = Box::new(|_| unreachable!("no command runs"));
        let lab = Lab::open(deployment, &Default::default(), true, Box::pin(async {}), &shell).await.unwrap();
        lab.under(&condition).await.unwrap().strain.unwrap().tolerances
    });
    assert!(rows.iter().any(|row| row.sent > 0), "{rows:?}");
    rows.into_iter().find(|row| row.is_harmed()).map(|row| row.condition)
}

#[test]
fn a_crowd_reaches_a_limit_of_concurrent_requests_below_128() {
    assert!(harm(Condition::Crowd, |usage| usage.open > 4).unwrap().starts_with("8 users"));
    assert!(harm(Condition::Crowd, |usage| usage.open > 64).unwrap().starts_with("128 users"));
    assert_eq!(harm(Condition::Crowd, |usage| usage.open > 128), None);
}

#[test]
fn many_requests_in_a_row_reach_a_limit_of_a_thousand() {
    assert!(harm(Condition::Endurance, |usage| usage.total > 1000).unwrap().starts_with("1200 requests"));
    assert_eq!(harm(Condition::Endurance, |usage| usage.total > 1300), None);
}

#[test]
fn a_long_pause_reaches_an_idle_timeout_of_ten_minutes() {
    assert!(harm(Condition::Idle, |usage| usage.idle.as_secs() > 600).unwrap().ends_with("for 11 min"));
    assert_eq!(harm(Condition::Idle, |usage| usage.idle.as_secs() > 900), None);
}
