//! The runs of a review, with the library and with the binary: over budget, refused, killed, interrupted and
//! resumed.
#![cfg(unix)]
#![expect(clippy::disallowed_methods, reason = "tests read files of the machine and wait for processes")]
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]

use hogwash::review::batch::{Batch, Ran, Runs, Watcher};
use hogwash::review::file::Review;
use hogwash::review::restarts::share_down;
use hogwash::review::study::Study;
use scenarios::sandbox::{Budget, Cut};
use scenarios::scenario::Scenario;
use sim::plan::Plan;
use sim::stack::Stack;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

const SMALL: &str = include_str!("../files/review.toml");

/// Ignores progress.
struct Unseen;

impl Watcher for Unseen {
    fn begin(&self, _runs: u64, _done: u64) {}

    fn ended(&self) {}
}

/// Passes the small review's study, and a batch of its runs, to `with`.
fn batch<T>(budget: Budget, ledger: &Path, with: impl FnOnce(&Study<'_>, &Batch<'_>) -> T) -> T {
    let stack: Arc<dyn Stack> = Arc::new(system::ImageStack);
    let review = Review::parse(SMALL.as_bytes(), "review.toml", stack.as_ref()).unwrap();
    let study = Study::new(&review, stack.as_ref()).unwrap();
    let stop = AtomicBool::new(false);
    let batch = Batch { stack: &stack, run: &review.run, budget, jobs: 2, ledger: Some(ledger), stop: &stop };
    with(&study, &batch)
}

/// Why runs of the small review failed within this budget.
fn failures(budget: Budget, ledger: &Path) -> Vec<String> {
    batch(budget, ledger, |study, batch| {
        let runs: Runs = batch.run(&study.plans(), &Unseen).unwrap();
        study.answer(&runs).unwrap().failed
    })
}

#[test]
fn a_quick_look_is_quick_for_mitigations_too() {
    let mut review = Review::parse(SMALL.as_bytes(), "review.toml", &system::ImageStack).unwrap();
    review.mitigation_seeds = 32;
    review.set_seeds(1);
    assert_eq!((review.seeds, review.mitigation_seeds), (1, 2));
}

#[test]
#[ignore = "slow: it makes a review"]
fn a_run_past_its_budget_is_cut_off_told_and_tried_again_by_the_next_review() {
    let folder = tempfile::tempdir().unwrap();
    let ledger = folder.path().join("runs.jsonl");
    for (budget, cut) in [
        (Budget { polls: 1_000, ..Budget::default() }, Cut::Polls),
        (Budget { wall: Duration::ZERO, ..Budget::default() }, Cut::Wall),
        (Budget { memory_bytes: 0, ..Budget::default() }, Cut::Memory),
    ] {
        let failed = failures(budget, &ledger);
        assert!(!failed.is_empty(), "{cut}");
        assert!(failed.iter().all(|why| why.ends_with(&cut.to_string())), "{failed:?}");
        let kept = std::fs::read_to_string(&ledger).unwrap();
        assert!(!kept.contains(&cut.to_string()), "a run without an outcome is not done");
    }
    assert_eq!(failures(Budget::default(), &ledger), Vec::<String>::new());
}

fn planned(text: &str) -> Plan {
    let scenario = Scenario::parse(text.as_bytes(), "test.toml", &system::ImageStack).unwrap();
    scenarios::planner::plan(&scenario, &system::ImageStack, None, 7, &[]).unwrap()
}

#[test]
fn a_node_is_down_until_its_supervisor_starts_it_again_and_not_only_while_the_fault_lasts() {
    let text = r#"
name = "test/back-off"
why = "For tests."
duration = "2min"
drain = "1min"
[nodes]
api = { count = 1 }
queue = { count = 1 }
worker = { count = 1 }
[workload]
clients = 1
rate = "4/s"
[[fault]]
at = "10s"
for = "40s"
inject.disk-error = { nodes = ["queue-1"], probability = 1.0 }
"#;
    let plan = planned(text);
    let folder = tempfile::tempdir().unwrap();
    let runs = batch(Budget::default(), &folder.path().join("runs.jsonl"), |_, batch| {
        batch.run(&[&plan], &Unseen).unwrap()
    });
    let outcome = runs.of(&plan).and_then(Ran::outcome).unwrap();
    // It ends immediately each time: after 10 s, 11 s, 21 s and 41 s. The next start is 40 s later, half a
    // minute after the fault.
    assert!((29.0..40.0).contains(&outcome.recovery_seconds), "{}", outcome.recovery_seconds);
    assert!((25.0..40.0).contains(&outcome.down_after_seconds), "{}", outcome.down_after_seconds);
}

#[test]
fn a_crash_loop_is_down_for_as_long_as_its_supervisor_waits() {
    let text = r#"
name = "test/loop"
why = "For tests."
duration = "20s"
[nodes]
queue = { count = 1 }
[workload]
clients = 1
rate = "1/s"
[[fault]]
at = "5s"
for = "10s"
inject.crash-loop = { nodes = ["queue-1"], lives = "LIVES" }
"#;
    let down = |restart: &str, lives: &str| {
        let mut plan = planned(&text.replace("LIVES", lives));
        plan.settings.insert("queue.restart".to_owned(), restart.to_owned());
        let share = share_down(&mut plan, 1.0);
        (plan.faults[0].inject.word(), (share * 100.0).round())
    };
    // Kubernetes waits up to five minutes after each crash.
    assert_eq!(down("kubernetes", "2s"), ("crash", 99.0));
    assert_eq!(down("kubernetes", "4min"), ("crash", 40.0));
    assert_eq!(down("never", "4min"), ("crash", 100.0));
    assert_eq!(down("systemd", "1s"), ("crash", 100.0));
    // It never waits long, so the run shows it.
    assert_eq!(down("systemd", "4s"), ("crash-loop", 100.0));
}

#[test]
fn a_second_review_on_the_same_store_is_refused_while_the_first_is_at_work() {
    let folder = tempfile::tempdir().unwrap();
    let ledger = folder.path().join("runs.jsonl");
    let held = std::fs::File::create(&ledger).unwrap();
    held.lock().unwrap();
    let refused = batch(Budget::default(), &ledger, |study, batch| {
        batch.run(&study.plans(), &Unseen).map(|_| ()).unwrap_err().to_string()
    });
    assert!(
        refused.contains("another hogwash is at work on this review") && refused.contains("--store"),
        "{refused}"
    );
}

#[test]
#[ignore = "slow: it makes a review"]
fn runs_of_another_build_are_not_taken_for_ours() {
    let folder = tempfile::tempdir().unwrap();
    let ledger = folder.path().join("runs.jsonl");
    assert_eq!(failures(Budget::default(), &ledger), Vec::<String>::new());
    let text = std::fs::read_to_string(&ledger).unwrap();
    let (header, lines) = text.split_once('\n').unwrap();
    // As if from another build.
    let other = header.replace("\"program\":\"", "\"program\":\"0");
    std::fs::write(&ledger, format!("{other}\n{}", lines.replace("\"lost\":0", "\"lost\":7"))).unwrap();
    failures(Budget::default(), &ledger);
    assert_eq!(in_order(&std::fs::read_to_string(&ledger).unwrap()), in_order(&text));
}

/// Two threads store runs in the order in which they end.
fn in_order(ledger: &str) -> BTreeSet<&str> {
    ledger.lines().collect()
}

/// A review with the binary that is long enough to be interrupted.
fn review(folder: &Path, store: &str) -> Command {
    let file = folder.join("long.toml");
    std::fs::write(&file, SMALL.replace("seeds = 2", "seeds = 4")).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
    command.arg("review").arg(&file).args(["--jobs", "2", "--store", store, "--message-format", "json"]);
    command.current_dir(folder).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

/// The plans with outcomes in the journal in `store`.
fn in_ledger(store: &Path) -> Vec<String> {
    let text = std::fs::read_to_string(ledger_of(store)).unwrap_or_default();
    // Incomplete lines don't count.
    let whole = text.rfind('\n').map_or("", |end| &text[..end]);
    let plan = |line: &str| serde_json::from_str::<serde_json::Value>(line).unwrap()["plan"].to_string();
    whole.lines().skip(1).map(plan).collect()
}

fn ledger_of(store: &Path) -> PathBuf {
    store.join("reviews/.runs.jsonl")
}

fn wait_for(child: &mut Child, mut condition: impl FnMut() -> bool) {
    while !condition() && child.try_wait().unwrap().is_none() {
        std::thread::sleep(Duration::from_millis(2));
    }
}

/// The output, without the path of the store.
fn printed(output: &Output, store: &str) -> String {
    String::from_utf8(output.stdout.clone()).unwrap().replace(store, "STORE/")
}

#[test]
#[ignore = "slow: it makes a review"]
fn a_review_killed_and_interrupted_goes_on_without_loss_and_says_the_same_in_the_same_bytes() {
    let folder = tempfile::tempdir().unwrap();
    let store = folder.path().join("store");
    let mut before = 0;
    for (at_least, signal) in [(2, "KILL"), (5, "INT"), (9, "KILL")] {
        let mut child = review(folder.path(), "store").spawn().unwrap();
        wait_for(&mut child, || in_ledger(&store).len() >= at_least);
        let id = child.id().to_string();
        assert!(Command::new("kill").args([&format!("-{signal}"), &id]).status().unwrap().success());
        let output = child.wait_with_output().unwrap();
        let done = in_ledger(&store);
        assert!(done.len() >= at_least, "what was done stays done: {done:?}");
        if signal == "INT" {
            assert_eq!(output.status.code(), Some(130), "{output:?}");
            let errors = String::from_utf8(output.stderr).unwrap();
            assert!(errors.contains("the same command continues from here"), "{errors}");
            assert!(errors.contains(&format!("{before} of them done before")), "{errors}");
            let line: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
            let failed = line["failed"].to_string();
            assert!(failed.contains("interrupted"), "what is missing is said: {failed}");
        }
        before = done.len();
    }
    let resumed = review(folder.path(), "store").output().unwrap();
    let done = in_ledger(&store);
    assert_eq!(done.iter().collect::<BTreeSet<_>>().len(), done.len(), "no run was made twice");
    let whole = review(folder.path(), "whole").output().unwrap();
    assert_eq!(whole.status.code(), resumed.status.code());
    assert!(printed(&whole, "whole/") == printed(&resumed, "store/"), "the same seeds, the same bytes");
    let page = |store: &str| {
        let page = std::fs::read_to_string(folder.path().join(store).join("reviews/small.html")).unwrap();
        page.replace(&format!("{store}/reviews"), "STORE/reviews")
    };
    assert!(page("store") == page("whole"), "and the same page");
}
