//! Overloads that sustain themselves, and surveys in shards. Requests have their costs by hand, so only starts differ between hosts.

use super::{Survey, is_missing, survive};
use std::process::Command;

const OVERLOAD: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../scenarios/survive/systems/overload");

/// Asks one of the three systems, with the variables `env` for one of its roles.
fn ask(name: &str, question: &str, env: &str) -> Survey {
    let folder = tempfile::tempdir().unwrap();
    let arguments = ["--only", question, "--set", env];
    survive(&format!("{OVERLOAD}/{name}.toml"), folder.path(), &[], &arguments)
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_backend_that_waits_for_50_ms_serves_20_requests_a_second_however_little_it_computes() {
    needs_programs!();
    let (folder, system) = (tempfile::tempdir().unwrap(), format!("{OVERLOAD}/retries.toml"));
    let settings = ["--set", "backend.env=KIND=work SLEEP=0.05", "--set", "backend.cost=1ms"];
    let survey = survive(&system, folder.path(), &[], &[&["--only", "capacity"], &settings[..]].concat());
    survey.has(0, &[]);
    let served = survey.answers["capacity"]["capacity"]["served-per-s"].as_f64().unwrap();
    assert!((17.0..21.0).contains(&served), "{}", survey.text);
    survey.says("CPU time isn't the limit");
}

#[test]
fn a_loop_until_a_deadline_takes_the_rounds_of_its_measured_profile() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    let scenario = r#"
        name = "deadline"
        duration = "2s"
        nodes.job.once = true
        nodes.job.run = ["/usr/bin/python3", "-c", """
import time
end, rounds = time.monotonic() + 0.02, 0
while time.monotonic() < end:
    sum(range(20000))
    rounds += 1
print('rounds', rounds, '.')"""]"#;
    std::fs::write(folder.path().join("job.toml"), scenario).unwrap();
    let hogwash = |arguments: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
        String::from_utf8(command.args(arguments).current_dir(folder.path()).output().unwrap().stdout)
            .unwrap()
    };
    hogwash(&["run", "job.toml", "--costs", "costs.toml"]);
    let measured = std::fs::read_to_string(folder.path().join("costs.toml")).unwrap();
    assert!(measured.contains("clock-loop = "), "{measured}");
    // Measured times differ between hosts. The first 32 rounds are almost free.
    std::fs::write(folder.path().join("costs.toml"), "job.clock-loop = '1ms'").unwrap();
    hogwash(&["run", "job.toml", "--costs", "costs.toml"]);
    let notes = hogwash(&["events", "latest", "--kind", "note"]);
    assert!((50..56).any(|rounds| notes.contains(&format!("rounds {rounds} ."))), "{notes}");
}

#[test]
#[ignore = "it takes a minute"]
fn a_retry_storm_is_named_and_a_budget_ends_it() {
    let env = "web.env=KIND=retry BACKEND=backend:8080";
    let storm = ask("retries", "loaded-stall", env);
    storm.has(1, &["overload:retries:web:backend"]);
    let rate = |name: &str| storm.answers["loaded-stall"]["capacity"][name].as_f64().unwrap();
    // It serves 20/s, and three tries of each request fit below a third of that.
    assert!((16.0..21.0).contains(&rate("served-per-s")) && rate("back-at-per-s") < 7.0, "{}", storm.text);
    storm.says("web sends backend 3.0 messages for each request");
    ask("retries", "loaded-stall", &format!("{env} CURE=1")).has(0, &[]);
}

#[test]
#[ignore = "it takes a minute"]
fn a_cold_cache_is_named_and_shedding_fills_it() {
    if is_missing("redis") {
        return;
    }
    let env = "web.env=KIND=look-aside BACKEND=backend:8080 CACHE=cache:6379";
    let cold = ask("cache", "loaded-restart", env);
    cold.has(1, &["overload:misses:web:backend"]);
    cold.says("/s but not at ");
    ask("cache", "loaded-restart", &format!("{env} CURE=1")).has(0, &[]);
}

#[test]
#[ignore = "it takes a minute"]
fn a_spiral_of_restarts_is_named_and_a_quick_probe_ends_it() {
    let spiral = ask("liveness", "loaded-replica-loss", "backend.env=KIND=work HEALTH=8081");
    spiral.has(1, &["overload:probe:backend"]);
    spiral.says("comes back at 11/s but not at 16/s");
    ask("liveness", "loaded-replica-loss", "backend.env=KIND=work HEALTH=8081 CURE=1").has(0, &[]);
}

#[test]
#[ignore = "it takes a minute"]
fn users_who_know_the_application_retry_as_the_workload_says() {
    if is_missing("redis") {
        return;
    }
    let (folder, system) = (
        tempfile::tempdir().unwrap(),
        concat!(env!("CARGO_MANIFEST_DIR"), "/tests/files/effects/tasks.toml"),
    );
    let settings =
        ["api.cost=50ms", "workload.retries=3", "workload.timeout=1s"].map(|setting| ["--set", setting]);
    let storm =
        survive(system, folder.path(), &[], &[settings.as_flattened(), &["--only", "loaded-stall"]].concat());
    storm.has(1, &["overload:retries:users"]);
    storm.says("survived with a retry budget of 10 % for users");
}

#[test]
#[ignore = "slow: it surveys an application"]
fn shards_share_a_measured_profile_and_merge_into_one_survey() {
    needs_programs!();
    let (folder, system) =
        (tempfile::tempdir().unwrap(), concat!(env!("CARGO_MANIFEST_DIR"), "/tests/files/flawed"));
    let shard = |shard: &str, store: &str| {
        let questions = ["--only", "restart:web", "--only", "crash:web"];
        survive(
            system,
            folder.path(),
            &[],
            &[&questions[..], &["--costs", "costs.toml", "--shard", shard, "--store", store]].concat(),
        )
    };
    let merge = |stores: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
        let output = command.arg("merge").args(stores).current_dir(folder.path()).output().unwrap();
        (output.status.code(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
    };
    let (first, second) = (shard("1/2", "a"), shard("2/2", "b"));
    assert_eq!([first.answers.len(), second.answers.len()], [1, 1], "{}", first.text);
    assert!(
        first.end["costs"]["web"]["start"].is_array() && first.end["costs"] == second.end["costs"],
        "{}",
        first.end
    );
    let (code, text) = merge(&["a"]);
    assert!(code == Some(2) && text.contains("shard 2/2 is missing"), "{text}");
    assert!(text.contains("no finding in 1 of 2 questions"), "{text}");
    std::fs::create_dir_all(folder.path().join("c/survive")).unwrap();
    std::fs::write(folder.path().join("c/survive/shard-2-of-2.json"), "{").unwrap();
    let (code, text) = merge(&["a", "c", "--partial"]);
    assert!(code == Some(4) && text.contains("survived (1)") && text.contains("isn't a shard"), "{text}");
    let (code, text) = merge(&["a", "b"]);
    assert!(code == Some(0) && text.contains("survived (2)"), "{text}");
}
