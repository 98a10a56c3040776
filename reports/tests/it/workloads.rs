//! The workloads for brokers and transactions, on real servers.
#![expect(clippy::disallowed_methods, reason = "tests write files of the machine")]
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]

use crate::skip::skip;
use serde_json::Value;
use std::path::Path;
use std::process::{Command, Output};

/// The columns of Hermitage's table (<https://github.com/ept/hermitage>) that need no predicates.
const ANOMALIES: [&str; 8] = ["G0", "G1a", "G1b", "G1c", "OTV", "P4", "G-single", "G2-item"];

fn hogwash(folder: &Path, command: &str) -> Output {
    Command::new(env!("CARGO_BIN_EXE_hogwash")).args(command.split(' ')).current_dir(folder).output().unwrap()
}

fn lacks(program: &str) -> bool {
    let is_missing = Command::new(program).arg("--version").output().is_err();
    if is_missing {
        skip(format_args!("there is no {program}"));
    }
    is_missing
}

/// The last JSON line of `hogwash run`.
fn run(folder: &Path, arguments: &str) -> Value {
    run_any(folder, &format!("programs/{arguments}"))
}

fn run_any(folder: &Path, arguments: &str) -> Value {
    let output = hogwash(folder, &format!("run --message-format json {arguments}"));
    let text = String::from_utf8_lossy(&output.stdout);
    let line = text.lines().last().unwrap_or_else(|| panic!("{}", String::from_utf8_lossy(&output.stderr)));
    serde_json::from_str(line).unwrap()
}

/// The field `name` of each violation.
fn of_violations<'a>(run: &'a Value, name: &str) -> Vec<&'a str> {
    run["violations"].as_array().unwrap().iter().map(|one| one[name].as_str().unwrap()).collect()
}

/// Asserts a row of Hermitage's table: at `level`, the history keeps `kept` and has just the anomalies `allowed`. And `adya` finds
/// in its export what the law finds.
fn assert_row(scenario: &str, level: &str, kept: &str, allowed: &[&str]) {
    let folder = tempfile::tempdir().unwrap();
    let settings = format!("--set workload.isolation={level} --set workload.must-keep=serializable");
    let run = run(folder.path(), &format!("{scenario} {settings}"));
    let shapes = of_violations(&run, "shape");
    let is_found = |anomaly: &&str| shapes.iter().any(|shape| shape.ends_with(&format!("({anomaly})")));
    assert_eq!(ANOMALIES.into_iter().filter(is_found).collect::<Vec<_>>(), allowed, "{level}: {run}");
    let named = format!("the history keeps {kept} instead of");
    assert!(of_violations(&run, "message").iter().all(|message| message.starts_with(&named)), "{run}");
    assert_eq!(run["verdicts"]["isolation"] == "held", allowed.is_empty(), "{run}");

    let export = hogwash(folder.path(), "report latest --format elle").stdout;
    let history = adya::History::parse(&String::from_utf8(export).unwrap()).unwrap();
    let keeps = |model: &str| {
        let options = adya::Opts { models: vec![model.to_owned()], ..adya::Opts::default() };
        adya::check(&history, adya::Workload::ListAppend, &options).valid == adya::Valid::True
    };
    assert_eq!((keeps(kept), keeps("serializable")), (true, allowed.is_empty()), "{level}");
}

#[test]
#[ignore = "starts PostgreSQL three times: `.ci/nightly` runs it"]
fn postgresql_has_the_anomalies_that_hermitage_publishes() {
    if lacks("psql") {
        return;
    }
    let scenario = "postgres-isolation";
    assert_row(scenario, "read-committed", "monotonic-atomic-view", &["P4", "G-single", "G2-item"]);
    assert_row(scenario, "repeatable-read", "snapshot-isolation", &["G2-item"]);
    assert_row(scenario, "serializable", "serializable", &[]);
}

#[test]
fn a_stream_of_redis_loses_messages_only_with_unsafe_settings() {
    needs_programs!();
    if lacks("redis-server") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let safe = run(folder.path(), "redis-streams");
    assert!(["delivery", "order", "recovers"].iter().all(|law| safe["verdicts"][law] == "held"), "{safe}");
    let early = run(folder.path(), "redis-streams --variant acknowledged-on-receipt");
    assert_eq!(of_violations(&early, "shape"), ["message not redelivered"]);
    let export = hogwash(folder.path(), "report latest --format elle");
    assert_eq!(export.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&export.stderr).contains("the run has no transactions"));
}

/// Writes a scenario with one server, and returns its run.
fn run_alone(folder: &Path, workload: &str, server: &str, rest: &str) -> Value {
    let text = format!(
        "name = 'alone'\nduration = '8s'\nworkload = {{ {workload} }}\n[nodes.server]\n{server}\n{rest}"
    );
    std::fs::write(folder.join("alone.toml"), text).unwrap();
    run_any(folder, "alone.toml --costs none")
}

#[test]
fn etcd_keeps_its_revisions_through_a_crash_and_its_old_watches_are_caught() {
    needs_programs!();
    if lacks("etcd") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let server = "run = 'etcd --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://{node}:2379'\nready = 2379";
    let run = |operations: &str, rest| {
        run_alone(folder.path(), &format!("client = 'etcd', operations = '{operations}'"), server, rest)
    };
    let crash = "[[fault]]\nat = '4s'\nfor = '1s'\ninject.graceful-stop = { role = 'server' }";
    let safe = run("delete transaction range history watch lease defragment snapshot", crash);
    assert_eq!(safe["verdicts"]["store"], "held", "{safe}");
    let version = Command::new("etcd").arg("--version").output().unwrap().stdout;
    if !String::from_utf8_lossy(&version).contains("Version: 3.4.23") {
        return skip("its half about watches needs etcd 3.4.23, which has their bugs");
    }
    let early = run("delete watch progress", "");
    let shapes = ["a watch reports progress too early", "a watch's progress goes back"];
    assert_eq!(of_violations(&early, "shape"), shapes);
}

#[test]
fn nats_loses_handled_messages_in_a_power_loss_as_documented_and_none_in_a_restart() {
    needs_programs!();
    if lacks("nats-server") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let run = |workload: &str, fault: &str| {
        let server = "run = 'nats-server -js -sd /data'\nready = 4222";
        let fault = format!("[[fault]]\nat = '5s'\nfor = '1s'\ninject.{fault} = {{ role = 'server' }}");
        run_alone(folder.path(), &format!("client = 'nats', {workload}"), server, &fault)
    };
    let safe = run("operations = 'delete get step-down', options = 'deduplicate subjects'", "graceful-stop");
    assert!(["delivery", "order", "recovers"].iter().all(|law| safe["verdicts"][law] == "held"), "{safe}");
    let skips = hogwash(folder.path(), "events latest --kind skip").stdout;
    assert!(String::from_utf8_lossy(&skips).contains("the stream has one replica"));
    let lost = run("consumer-lag = '0s', converge = '1s'", "power-loss");
    assert_eq!(of_violations(&lost, "shape"), ["message lost, as documented"]);
}

#[test]
fn a_store_whose_keys_are_written_once_is_asked_for_each_in_the_end() {
    needs_programs!();
    if lacks("redis-server") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let workload = "client = 'redis', keys = 2, writes-per-key = 1, rate = '10/s'";
    let held = run_alone(folder.path(), workload, "run = 'redis-server'\nready = 6379", "");
    assert_eq!(held["verdicts"]["store"], "held", "{held}");
    let count = |kind: &str| {
        hogwash(folder.path(), &format!("events latest --kind {kind}"))
            .stdout
            .split(|byte| *byte == b'\n')
            .count()
    };
    assert!(count("written") > 20);
    assert_eq!(count("hold"), count("written"));
}

#[test]
fn a_level_of_isolation_is_refused_with_a_client_that_has_no_transactions() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    let output = hogwash(folder.path(), "run programs/redis-power --set workload.isolation=serializable");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{errors}");
    assert!(errors.contains("needs the client `postgres` or `mysql`, not `redis`"), "{errors}");
}
