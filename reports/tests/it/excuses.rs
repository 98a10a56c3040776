//! Nothing that happens later hides a failure, and a run waits no longer and no shorter than its reason.
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]
#![expect(clippy::disallowed_methods, reason = "tests write files of the machine")]

use crate::skip::skip;
use serde_json::Value;
use std::process::Command;

/// The exit code and the verdicts of a run of `scenario`, and its events.
fn run(scenario: &str) -> (i32, Value, String) {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("x.toml"), format!("name = 'x'\n{scenario}")).unwrap();
    let hogwash = |arguments: &str| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
        let output = command.args(arguments.split(' ')).current_dir(&folder).output().unwrap();
        let [text, errors] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
        (output.status.code().unwrap(), if text.is_empty() { errors } else { text })
    };
    let (code, text) = hogwash("run x.toml --message-format json");
    let line: Value = serde_json::from_str(text.lines().last().unwrap()).unwrap_or_else(|_| panic!("{text}"));
    (code, line["verdicts"].clone(), hogwash("events latest").1)
}

/// Three servers of Redis. At its second start, the third first runs `second`. A later crash follows.
fn restarted_twice(second: &str) -> String {
    format!(
        r#"
duration = "8s"
workload = {{ client = "redis", rate = "2/s" }}
fault = [
  {{ at = "1s", for = "100ms", inject.crash = {{ nodes = ["db-3"] }} }},
  {{ at = "4s", for = "3s", inject.crash = {{ nodes = ["db-3"] }} }},
]
[nodes.db]
count = 3
ready = 6379
run = ["sh", "-c", """echo >>/starts; [ {{node}} = db-1 ] || follow='--replicaof db-1 6379'
  [ $(wc -l </starts) = 2 ] && python3 -I -S -c 'import socket, time; port = socket.create_server(("", 6379)); {second}'
  exec redis-server --protected-mode no --hz 1 --repl-diskless-sync-delay 0 $follow"""]
"#
    )
}

#[test]
#[ignore = "slow: it runs real programs"]
fn no_fault_restarts_a_silent_replica_until_it_answers() {
    needs_programs!();
    if Command::new("redis-server").arg("--version").output().is_err() {
        return skip("there is no redis-server");
    }
    let second_start = |events: &str| {
        let line = events.lines().find(|line| line.contains("fault-start") && line.contains("fault=1"))?;
        line.split_whitespace().next()?.trim_end_matches('s').parse::<f64>().ok()
    };
    let (code, verdicts, events) = run(&restarted_twice("time.sleep(9999)"));
    assert!(code == 1 && verdicts["recovers"] == "violated", "{verdicts}");
    assert!(events.contains("waits until db-3 answers") && second_start(&events).is_none(), "{events}");

    let (code, verdicts, events) = run(&restarted_twice("time.sleep(4)"));
    assert!(code == 0 && second_start(&events) > Some(5.0), "{verdicts}\n{events}");

    let (code, verdicts, events) = run(&restarted_twice("pass"));
    assert!(code == 0 && second_start(&events) == Some(4.0), "{verdicts}\n{events}");
}

#[test]
fn a_run_uses_its_drain_for_acknowledged_jobs() {
    needs_programs!();
    let jobs_with = |workload: &str, then: &str, keys: &str| {
        let scenario = format!(
            r#"duration = "3s"
drain = "30s"
{workload}[nodes.worker]
{keys}
run = ["sh", "-c", '''say() {{ for fact in $2; do printf '\173"fact": "%s", "id": %s\175\n' $fact $1; done; }}
  sleep 1; say 1 'submit acknowledge done'; say 2 'submit acknowledge'; {then}''']"#
        );
        run(&scenario).1["jobs"].as_str().unwrap().to_owned()
    };
    let jobs = |then: &str, keys: &str| jobs_with("", then, keys);
    assert_eq!(jobs("sleep 20; say 2 done; sleep 99", ""), "held");
    assert_eq!(jobs("sleep 999", ""), "violated");
    // Only the long wait sees that it is late, and not lost.
    let accepted = "[workload]\naccept = 'jobs: late'\n";
    assert_eq!(jobs_with(accepted, "sleep 60; say 2 done; sleep 999", ""), "held");
    assert_eq!(jobs_with(accepted, "sleep 999", ""), "violated");
    assert_eq!(jobs("sleep 60; say 2 done; sleep 999", ""), "violated");
    // Nobody is left to report the end.
    assert_eq!(jobs("true", "once = true"), "undecided");
}

#[test]
fn a_fault_waits_for_its_leader() {
    needs_programs!();
    let scenario = |length: &str| {
        format!(
            "duration = '8s'\nnodes.db = {{ count = 3, run = ['sh', '-c', 'sleep 3; touch /up; sleep 99'], \
             leader = 'test -e /up -a $(hostname) = db-2' }}\n\
             [[fault]]\nat = '1s'\nfor = '{length}'\ninject.crash = {{ leader-of = 'db' }}"
        )
    };
    let crashed = |events: &str| {
        Vec::from_iter(events.lines().filter(|line| line.contains("cause=crash")).map(str::to_owned))
    };
    let (_, verdicts, events) = run(&scenario("6s"));
    assert!(matches!(&crashed(&events)[..], [line] if line.contains("db-2")), "{events}");
    assert_eq!(verdicts["processes"], "held");
    let (_, verdicts, events) = run(&scenario("1s"));
    assert!(crashed(&events).is_empty() && verdicts["processes"] == "held", "{verdicts}\n{events}");
}

/// The receiver gets a message that a cut has dropped, and never ends. So the run lasts for as long as it may.
#[test]
fn the_drain_can_count_from_the_last_retransmission() {
    needs_programs!();
    let end_s = |sends_at: u32| {
        let scenario = format!(
            r#"duration = "31s"
drain = "5s"
network.drain-after-retransmissions = true
fault = [{{ at = "1s", for = "30s", inject.cut = {{ from = "role=a", to = "role=b" }} }}]
[nodes.a]
once = true
run = ["python3", "-I", "-S", "-c", "import socket, time; link = socket.create_server(('', 80)).accept(); time.sleep(999)"]
[nodes.b]
run = ["python3", "-I", "-S", "-c", """import socket, time
time.sleep(0.5); link = socket.create_connection(('a-1', 80)); time.sleep({sends_at}); link.send(b'x'); time.sleep(999)"""]"#
        );
        let events = run(&scenario).2;
        let last = events.lines().last().and_then(|line| line.split('.').next()?.trim().parse::<u32>().ok());
        last.unwrap_or_else(|| panic!("{events}"))
    };
    // Pauses of 0.2 s that double add up to 51 s.
    assert_eq!([1, 99].map(end_s), [57, 36]);
}
