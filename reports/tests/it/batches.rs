//! Tests batches as in CI, with the binary: killed, interrupted, resumed, sharded and merged.
#![cfg(unix)]
#![expect(clippy::disallowed_methods, reason = "tests read files of the machine and wait for processes")]
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]

use serde_json::Value;
use std::collections::BTreeSet;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::Duration;

fn scenario() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/files/feed.toml")
}

/// `hogwash fuzz` of the small scenario's failing variant, in `folder`.
fn fuzz(folder: &Path, store: &str, seeds: u64, arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
    command.arg("fuzz").arg(scenario()).args(["--variant", "unsafe", "--seeds", &seeds.to_string()]);
    command.args(["--store", store, "--message-format", "json"]).args(arguments);
    command.current_dir(folder).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

/// The finished seeds in a batch's output, and its last line.
fn printed(output: &Output) -> (Vec<u64>, Value) {
    let text = String::from_utf8(output.stdout.clone()).unwrap();
    let lines: Vec<Value> = whole(&text).lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let runs = lines.iter().filter(|line| line["type"] == "run-finished");
    (runs.map(|line| line["seed"].as_u64().unwrap()).collect(), lines.last().cloned().unwrap_or_default())
}

/// Without the last line if a killed process left that incomplete.
fn whole(text: &str) -> &str {
    text.rfind('\n').map_or("", |end| &text[..end])
}

/// The seeds in the journal of the only batch in `store`.
fn in_ledger(store: &Path) -> Vec<u64> {
    let Ok(files) = store.join(".fuzz").read_dir() else { return Vec::new() };
    let mut paths = files.map(|file| file.unwrap().path());
    let is_ledger = |path: &PathBuf| path.extension().is_some_and(|extension| extension == "jsonl");
    let Some(ledger) = paths.find(is_ledger) else { return Vec::new() };
    // It is renamed when it is finished.
    let text = std::fs::read_to_string(ledger).unwrap_or_default();
    whole(&text)
        .lines()
        .skip(1)
        .map(|line| serde_json::from_str::<Value>(line).unwrap()["run"]["seed"].as_u64().unwrap())
        .collect()
}

fn wait_for(mut condition: impl FnMut() -> bool) {
    while !condition() {
        std::thread::sleep(Duration::from_millis(2));
    }
}

fn signal(child: &Child, signal: &str) {
    let sent = Command::new("kill").args([&format!("-{signal}"), &child.id().to_string()]).status().unwrap();
    assert!(sent.success());
}

#[test]
#[ignore = "slow: it makes many runs"]
fn a_batch_killed_again_and_again_runs_each_seed_once_and_loses_none() {
    const SEEDS: u64 = 16;
    let folder = tempfile::tempdir().unwrap();
    let store = folder.path().join("store");
    for at_least in [1, 4, 7] {
        let before: BTreeSet<u64> = in_ledger(&store).into_iter().collect();
        let mut child = fuzz(folder.path(), "store", SEEDS, &["--jobs", "2"]).spawn().unwrap();
        wait_for(|| in_ledger(&store).len() >= at_least || child.try_wait().unwrap().is_some());
        // SIGKILL, so nothing is cleaned up.
        child.kill().unwrap();
        let (said_now, _) = printed(&child.wait_with_output().unwrap());
        assert!(said_now.iter().all(|seed| !before.contains(seed)), "{said_now:?} after {before:?}");
        let after: BTreeSet<u64> = in_ledger(&store).into_iter().collect();
        assert!(before.is_subset(&after), "{before:?} and then {after:?}");
    }
    let before = in_ledger(&store);
    assert!(before.len() >= 7 && before.len() < 16, "killed in the middle: {before:?}");
    let output = fuzz(folder.path(), "store", SEEDS, &["--jobs", "2"]).output().unwrap();
    let (seeds, last) = printed(&output);
    let mut all = [before, seeds].concat();
    all.sort_unstable();
    assert_eq!(all, (0..SEEDS).collect::<Vec<_>>(), "each seed once, none lost");
    assert_eq!((&last["type"], last["runs"].as_u64()), (&"fuzz-finished".into(), Some(SEEDS)));
    let uninterrupted = fuzz(folder.path(), "other", SEEDS, &[]).output().unwrap();
    assert_eq!(timeless(&printed(&uninterrupted).1), timeless(&last));
    let left = store.read_dir().unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
    assert!(left.into_iter().all(|name| !name.starts_with(".partial-")), "half-kept runs are swept");
}

/// A summary without times and paths.
fn timeless(summary: &Value) -> Value {
    let mut summary = summary.clone();
    summary["wall-ns"] = Value::Null;
    for distinct in summary["distinct"].as_array_mut().unwrap() {
        let plan = PathBuf::from(distinct["plan"].as_str().unwrap());
        distinct["plan"] = plan.parent().unwrap().file_name().unwrap().to_str().unwrap().into();
    }
    for failure in summary["failures"].as_array_mut().unwrap() {
        (failure["plan"], failure["page"]) = (Value::Null, Value::Null);
    }
    summary
}

#[test]
#[ignore = "slow: it makes many runs"]
fn shards_of_three_machines_merge_to_what_one_machine_says() {
    let folder = tempfile::tempdir().unwrap();
    let (_, alone) = printed(&fuzz(folder.path(), "alone", 9, &[]).output().unwrap());
    for (shard, store) in [("1/3", "one"), ("2/3", "two"), ("3/3", "three")] {
        fuzz(folder.path(), store, 9, &["--shard", shard]).output().unwrap();
    }
    // Artifacts of CI are usually moved.
    std::fs::rename(folder.path().join("two"), folder.path().join("moved")).unwrap();
    let merge = |arguments: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
        command.arg("merge").args(arguments).current_dir(folder.path()).output().unwrap()
    };
    let merged = merge(&["one", "moved", "three", "--message-format", "json"]);
    assert_eq!(timeless(&printed(&merged).1), timeless(&alone));
    for distinct in printed(&merged).1["distinct"].as_array().unwrap() {
        assert!(folder.path().join(distinct["plan"].as_str().unwrap()).is_file(), "{distinct}");
    }
    let human = String::from_utf8(merge(&["one", "moved", "three"]).stdout).unwrap();
    assert!(human.contains("Reproduce with: ") && human.contains("9 runs: "), "{human}");
    let missing = merge(&["one", "three"]);
    let error = String::from_utf8(missing.stderr).unwrap();
    assert_eq!(missing.status.code(), Some(2));
    assert!(error.contains("3 of 9 runs are missing: shard 2/3 has 0 of 3"), "{error}");
    let partial = merge(&["one", "three", "--partial"]);
    assert!(String::from_utf8(partial.stdout).unwrap().contains("6 runs: "));
    let doubled = String::from_utf8(merge(&["one", "one"]).stderr).unwrap();
    assert!(doubled.contains("shard 1/3 is there twice"), "{doubled}");
}

#[test]
fn a_fault_that_never_happened_is_named_also_where_its_scenario_is_not_at_hand() {
    let folder = tempfile::tempdir().unwrap();
    let mut text = std::fs::read_to_string(scenario()).unwrap().replace("tests/feed", "tests/idle");
    text.push_str("\n[[fault]]\nname = \"second-feed\"\nafter = { exit = \"worker\" }\n");
    text.push_str("for = \"1s\"\ninject.power-loss = { domain = \"power=A\" }\n");
    let own = folder.path().join("idle.toml");
    std::fs::write(&own, text).unwrap();
    let hogwash = |arguments: &[&str], code| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
        let output = command.args(arguments).current_dir(folder.path()).output().unwrap();
        let printed = String::from_utf8(output.stdout).unwrap();
        assert_eq!(output.status.code(), Some(code), "{printed}{}", String::from_utf8_lossy(&output.stderr));
        printed
    };
    let line = "tests/idle: never happened: second-feed\n";
    for (shard, store) in [("1/2", "one"), ("2/2", "two")] {
        let fuzz = ["fuzz", "idle.toml", "--seeds", "2", "--shard", shard, "--store", store];
        assert!(hogwash(&fuzz, 0).contains(line));
    }
    std::fs::remove_file(own).unwrap();
    let merged = hogwash(&["merge", "one", "two"], 0);
    assert!(merged.contains(line), "the other fault of its kind did: {merged}");
    let json = hogwash(&["merge", "one", "two", "--strict", "--message-format", "json"], 5);
    let last: Value = serde_json::from_str(json.lines().last().unwrap()).unwrap();
    assert_eq!(last["never-happened"], serde_json::json!([["tests/idle", "second-feed"]]));
    assert_eq!(last["never-fired"], serde_json::json!([]));
}

#[test]
fn kinds_of_fault_that_a_built_in_scenario_never_had_are_named_by_kind() {
    let folder = tempfile::tempdir().unwrap();
    let text = std::fs::read_to_string(scenario()).unwrap();
    let (text, _) = text.split_once("[[fault]]").unwrap();
    let text = text.replace("tests/feed", "correlated/shared-power-loss");
    std::fs::write(folder.path().join("calm.toml"), text).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
    command.args(["fuzz", "calm.toml", "--seeds", "1", "--message-format", "json"]);
    let (_, last) = printed(&command.current_dir(folder.path()).output().unwrap());
    assert_eq!(last["never-fired"], serde_json::json!([["correlated/shared-power-loss", "power-loss"]]));
    assert_eq!(last["never-happened"], serde_json::json!([]));
}

#[test]
fn a_failed_batch_on_github_tells_its_failures_everywhere() {
    let folder = tempfile::tempdir().unwrap();
    let hogwash = |arguments: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
        command.args(arguments).args(["--junit", "junit.xml"]).current_dir(folder.path());
        let output = command.env("GITHUB_ACTIONS", "true").env("GITHUB_STEP_SUMMARY", "summary.md").output();
        let output = output.unwrap();
        assert_eq!(output.status.code(), Some(1));
        let [printed, errors] = [output.stdout, output.stderr].map(|text| String::from_utf8(text).unwrap());
        let read = |name| std::fs::read_to_string(folder.path().join(name)).unwrap();
        (printed, errors, read("junit.xml"), read("summary.md"))
    };
    std::fs::copy(scenario(), folder.path().join("feed.toml")).unwrap();
    let shard = |shard, store| {
        let fuzz =
            ["fuzz", "feed.toml", "--set", "queue.durability=memory", "--seeds", "6", "--store", store];
        hogwash(&[&fuzz[..], &["--shard", shard]].concat())
    };
    // Two shards in one store: each reports only its own runs.
    let notice = [shard("1/2", "store"), shard("2/2", "store"), hogwash(&["merge", "store"])];
    for ((printed, errors, junit, summary), runs) in notice.iter().zip([3, 3, 6]) {
        let junit = roxmltree::Document::parse(junit).unwrap();
        let cases: Vec<_> = junit.descendants().filter(|node| node.has_tag_name("testcase")).collect();
        let names: BTreeSet<_> = cases.iter().map(|case| case.attribute("name").unwrap()).collect();
        assert_eq!((cases.len(), names.len()), (runs, runs));
        let failed = junit.descendants().filter(|node| node.has_tag_name("failure"));
        let failed: Vec<_> = failed.map(|failure| failure.text().unwrap()).collect();
        let suites = junit.root_element();
        assert_eq!(suites.attribute("tests").unwrap(), runs.to_string());
        assert_eq!(suites.attribute("failures").unwrap(), failed.len().to_string());
        assert!(failed[0].contains(" run feed.toml --s"), "{failed:?}");
        assert!(printed.contains(&format!(" of {runs} seeds\n")), "{printed}");
        assert!(
            printed.trim_end().lines().last().unwrap().starts_with(&format!("{runs} runs: ")),
            "{printed}"
        );
        assert!(
            errors.contains("::error file=feed.toml,") && summary.contains("| tests/feed | "),
            "{errors}{summary}"
        );
    }
    let left = folder.path().read_dir().unwrap().map(|entry| entry.unwrap().file_name());
    assert_eq!(
        left.collect::<BTreeSet<_>>(),
        ["feed.toml", "junit.xml", "store", "summary.md"].map(Into::into).into()
    );
}

#[test]
fn one_interrupt_says_what_there_is() {
    let folder = tempfile::tempdir().unwrap();
    let store = folder.path().join("store");
    let child = fuzz(folder.path(), "store", 100_000, &["--jobs", "1"]).spawn().unwrap();
    wait_for(|| in_ledger(&store).len() >= 2);
    signal(&child, "INT");
    let output = child.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(130));
    let (seeds, last) = printed(&output);
    assert_eq!((&last["type"], &last["interrupted"]), (&"fuzz-finished".into(), &true.into()));
    assert_eq!(last["runs"].as_u64().unwrap(), seeds.len() as u64);
    assert_eq!(in_ledger(&store), seeds);
    let errors = String::from_utf8(output.stderr).unwrap();
    assert!(
        errors.contains("100000 runs") && errors.contains("interrupted: the results so far follow"),
        "{errors}"
    );
}

/// Interrupts a batch `times` times during a run of several minutes. Its JUnit file is `junit.xml` in `folder`.
fn interrupted_in_a_long_run(folder: &tempfile::TempDir, times: usize) -> std::process::Output {
    let baseline = include_str!("../../../scenarios/steady/baseline.toml");
    let long = baseline.replace("duration = \"120s\"", "duration = \"10h\"").replace("50/s", "5/s");
    assert!(long.contains("10h") && long.contains("\"5/s\""));
    std::fs::write(folder.path().join("long.toml"), long).unwrap();
    let steady = ["fuzz", "long.toml", "--seeds", "1", "--jobs", "1", "--message-format", "json"];
    let mut child = Command::new(env!("CARGO_BIN_EXE_hogwash"))
        .args(steady)
        .args(["--junit", "junit.xml"])
        .current_dir(folder.path())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut errors = BufReader::new(child.stderr.take().unwrap()).lines().map(Result::unwrap);
    assert_eq!(errors.next().unwrap(), "1 run");
    // Before the run has begun, the first interrupt has nothing to wait for.
    let is_world = |thread: std::fs::DirEntry| {
        std::fs::read_to_string(thread.path().join("comm")).is_ok_and(|name| name.starts_with("world-"))
    };
    let threads = format!("/proc/{}/task", child.id());
    while std::fs::read_dir(&threads).is_ok_and(|all| !all.flatten().any(is_world)) {
        assert!(child.try_wait().unwrap().is_none(), "it ended before its run");
    }
    signal(&child, "INT");
    assert!(errors.next().unwrap().starts_with("interrupted: "));
    (1..times).for_each(|_| signal(&child, "INT"));
    child.wait_with_output().unwrap()
}

#[test]
fn an_interrupt_gives_up_the_run_under_way_and_writes_the_results() {
    let folder = tempfile::tempdir().unwrap();
    let output = interrupted_in_a_long_run(&folder, 1);
    let (seeds, last) = printed(&output);
    assert_eq!((output.status.code(), seeds.len(), &last["not-tried"]), (Some(130), 0, &1.into()));
    assert!(std::fs::read_to_string(folder.path().join("junit.xml")).unwrap().contains("not tried"));
}

#[test]
fn a_second_interrupt_ends_at_once() {
    let folder = tempfile::tempdir().unwrap();
    // Nobody reads this pipe, so the first interrupt waits for ever.
    assert!(Command::new("mkfifo").arg(folder.path().join("junit.xml")).status().unwrap().success());
    let output = interrupted_in_a_long_run(&folder, 2);
    assert_eq!(output.status.code(), Some(130));
    assert!(output.stdout.is_empty(), "the results were not waited for");
}

#[test]
#[ignore = "slow: it makes many runs"]
fn a_slow_run_names_its_busy_node_and_is_stored_when_it_is_interrupted() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    let scenario = r#"
        name = "slow"
        duration = "60s"
        nodes.idle.run = "sleep 100000"
        nodes.busy.run = ["/usr/bin/python3", "-uc", "import time\nprint('begun')\nwhile True: sum(range(100000)); time.sleep(0.001)"]"#;
    std::fs::write(folder.path().join("slow.toml"), scenario).unwrap();
    let hogwash = |arguments: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
        command.args(arguments).current_dir(folder.path()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    };
    let mut child = hogwash(&["run", "slow.toml"]).spawn().unwrap();
    let mut errors = BufReader::new(child.stderr.take().unwrap()).lines().map(Result::unwrap);
    assert!(
        errors.any(|line| line.contains("simulated; busy-1 keeps the run busy") && !line.starts_with("0 "))
    );
    signal(&child, "INT");
    assert!(errors.any(|line| line.starts_with("stopped after ")));
    errors.for_each(drop);
    assert_eq!(child.wait().unwrap().code(), Some(130));
    let events = hogwash(&["events", "latest", "--kind", "note"]).output().unwrap();
    assert!(String::from_utf8(events.stdout).unwrap().contains("begun"));
}

#[test]
fn shrinking_that_is_interrupted_keeps_the_smallest_so_far() {
    let folder = tempfile::tempdir().unwrap();
    let hogwash = |arguments: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
        command.args(arguments).current_dir(folder.path()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    };
    hogwash(&["run", scenario().to_str().unwrap(), "--variant", "unsafe", "--seed", "1"]).output().unwrap();
    let mut child =
        hogwash(&["shrink", "latest", "--message-format", "json", crate::NO_LIMIT]).spawn().unwrap();
    let mut errors = BufReader::new(child.stderr.take().unwrap()).lines().map(Result::unwrap);
    assert!(errors.next().unwrap().starts_with("shrinking 1 fault, "));
    signal(&child, "INT");
    let notice = errors.find(|line| line.starts_with("interrupted: "));
    assert_eq!(
        notice.unwrap(),
        "interrupted: the smallest plan so far is kept; press Ctrl-C again to quit now"
    );
    let output = child.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(130));
    let (_, last) = printed(&output);
    assert_eq!((&last["type"], &last["interrupted"]), (&"shrink-finished".into(), &true.into()));
    assert_eq!(last["complete"], false);
    assert!(folder.path().join(last["plan"].as_str().unwrap()).is_file());
}

#[test]
fn a_batch_that_reaches_not_every_mark_lists_the_others_and_fails_where_all_are_required() {
    let folder = tempfile::tempdir().unwrap();
    let safe = |store: &str, arguments: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
        command.arg("fuzz").arg(scenario()).args(["--seeds", "2", "--store", store]).args(arguments);
        command.args(["--message-format", "json"]).current_dir(folder.path()).output().unwrap()
    };
    let free = safe("free", &[]);
    let last = printed(&free).1;
    let reached = last["marks"].as_object().unwrap();
    let never: Vec<_> =
        last["never-reached"].as_array().unwrap().iter().map(|mark| mark.as_str().unwrap()).collect();
    // The power loss hits all replicas at once, so those that return find no leader.
    assert!(reached.contains_key("a client of the queue asks a replica that does not lead"), "{last}");
    assert!(reached.values().all(|runs| (1..=2).contains(&runs.as_u64().unwrap())), "{last}");
    assert!(never.contains(&"a job is set aside as poison"), "{last}");
    assert!(never.iter().all(|mark| !reached.contains_key(*mark)));
    assert_eq!(free.status.code(), Some(0));
    let required = safe("required", &["--require-coverage"]);
    assert_eq!(required.status.code(), Some(1));
    let mut human = Command::new(env!("CARGO_BIN_EXE_hogwash"));
    human.args(["merge", "required", "--require-coverage"]).current_dir(folder.path());
    let merged = human.output().unwrap();
    assert_eq!(merged.status.code(), Some(1));
    let text = String::from_utf8(merged.stdout).unwrap();
    let count = format!("{} of {} marks reached\n", reached.len(), reached.len() + never.len());
    assert!(text.contains(&count) && text.contains("  never: a job is set aside as poison\n"), "{text}");
}
