//! Systems that an Antithesis harness drives.

use super::{assert_says, crash, hogwash, with_faults};
use std::os::unix::fs::PermissionsExt;
use tempfile::TempDir;

const SET_UP: &str =
    r#"echo '{"antithesis_setup": {"status": "complete"}}' >> $ANTITHESIS_OUTPUT_DIR/sdk.jsonl"#;

/// A harness with a server that does nothing, and these scripts as its template `main`.
fn harness(entry: &str, commands: &[(&str, &str)]) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let template = folder.path().join("test/main");
    std::fs::create_dir_all(&template).unwrap();
    let entry = format!("{entry}\nexec sleep 1000");
    for (name, script) in commands.iter().chain(&[("helper_entry", entry.as_str())]) {
        std::fs::write(template.join(name), format!("#!/bin/sh\n{script}\n")).unwrap();
        std::fs::set_permissions(template.join(name), PermissionsExt::from_mode(0o755)).unwrap();
    }
    let compose = "
services:
  server: { command: sleep 1000 }
  workload: { command: /opt/antithesis/test/v1/main/helper_entry, volumes: ['./test:/opt/antithesis/test/v1'] }
";
    std::fs::write(folder.path().join("compose.yaml"), compose).unwrap();
    folder
}

fn assertion(kind: &str, message: &str, is_hit: bool, condition: bool) -> String {
    let fields = serde_json::json!({"antithesis_assert": {
        "assert_type": kind, "message": message, "hit": is_hit, "must_hit": true, "condition": condition,
        "location": {"file": "a.go", "begin_line": 7}, "details": {"n": 1},
    }});
    format!("echo '{fields}' >> $ANTITHESIS_OUTPUT_DIR/sdk.jsonl")
}

#[test]
fn commands_run_in_the_order_of_their_kinds() {
    needs_programs!();
    let commands = [
        ("first_a", "mkdir /tmp/up"),
        ("parallel_driver_b", "set -e; mkdir /tmp/up/$$; sleep 1; test ! -e /tmp/alone; rmdir /tmp/up/$$"),
        (
            "serial_driver_c",
            "set -e; mkdir /tmp/alone; sleep 0.3; test -z \"$(ls /tmp/up)\"; rmdir /tmp/alone",
        ),
        (
            "singleton_driver_d",
            "set -e; mkdir /tmp/alone; sleep 5; test -z \"$(ls /tmp/up)\"; rmdir /tmp/alone",
        ),
        ("anytime_e", "test -e /tmp/up && $ANTITHESIS_STOP_FAULTS 1"),
        ("finally_f", "test ! -e /tmp/alone && rmdir /tmp/up"),
        ("eventually_g", &assertion("sometimes", "never true", false, false)),
    ];
    let folder = harness(SET_UP, &commands);
    let batch =
        hogwash(folder.path(), &[], &["fuzz", "compose.yaml", "--seeds", "8", "--base", "0", "--jobs", "1"]);
    assert_says(&batch, 0, &["assertions and commands: 7 of 8 reached", "never true"]);
    let one = hogwash(folder.path(), &[], &["fuzz", "compose.yaml", "--seeds", "1"]);
    assert_says(&one, 0, &["never: main/"]);
}

#[test]
fn short_commands_meet_between_any_two_of_their_calls() {
    needs_programs!();
    // The shell does all this by itself, and never waits.
    let reads = "read -r first < /tmp/n; read -r second < /tmp/n; echo $$ 1<> /tmp/n; [ $first = $second ]";
    let folder = harness(SET_UP, &[("first_a", "echo 0 > /tmp/n"), ("parallel_driver_b", reads)]);
    let batch = hogwash(folder.path(), &[], &["fuzz", "compose.yaml", "--seeds=4", "--base=0", "--jobs=1"]);
    assert_says(&batch, 1, &["`main/parallel_driver_b` ends with exit code 1"]);
}

#[test]
fn a_preempted_thread_may_close_a_file_while_others_open_theirs() {
    needs_programs!();
    let work = "lambda: [os.close(os.open('/tmp', 0)) for _ in range(99)]";
    let threads =
        format!("import os, threading; [threading.Thread(target={work}).start() for _ in range(3)]");
    let folder = harness(SET_UP, &[("anytime_a", &format!("python3 -S -c \"{threads}\""))]);
    let run = ["run", "compose.yaml", "--set", "workload.drive-for=3s"];
    assert_says(&hogwash(folder.path(), &[], &run), 0, &["HELD", "anytime_a"]);
}

#[test]
fn one_driver_runs_after_the_faults_if_its_container_was_down_until_then() {
    needs_programs!();
    let entry = format!("test -e /up || {{ {SET_UP}; touch /up; sleep 0.05; exit 1; }}");
    let folder = harness(&entry, &[("anytime_a", ""), ("finally_b", "")]);
    let compose = std::fs::read_to_string(folder.path().join("compose.yaml")).unwrap();
    let server = compose.replace("workload: {", "workload: { x-hogwash: { kind: server, exempt: kill },");
    std::fs::write(folder.path().join("compose.yaml"), server).unwrap();
    assert_says(
        &hogwash(folder.path(), &[], &["run", "compose.yaml", "-v"]),
        1,
        &["main: anytime_a, finally_b"],
    );
}

#[test]
fn one_driver_runs_in_the_end_if_a_low_load_has_started_none() {
    needs_programs!();
    let folder = harness(SET_UP, &[("anytime_a", ""), ("parallel_driver_b", "exit 3")]);
    let run = hogwash(folder.path(), &[], &["run", "compose.yaml", "--set", "workload.drive-for=1ms"]);
    assert_says(&run, 1, &["`main/parallel_driver_b` ends with exit code 3"]);
}

#[test]
fn an_anytime_command_does_not_check_the_work_of_a_killed_driver() {
    needs_programs!();
    let folder =
        harness(SET_UP, &[("anytime_a", ""), ("singleton_driver_b", "sleep 999"), ("finally_c", "")]);
    let run = with_faults(folder.path(), &[], &crash("workload-app-1"));
    assert_says(&run, 4, &["NOT JUDGED", "`main/finally_c` is left out"]);
}

#[test]
fn a_command_that_fails_after_a_kill_runs_again_after_the_faults() {
    needs_programs!();
    let run = |restart: &str| {
        let entry = format!("test -e /up && {{ {restart}; }} || {{ touch /up /ready; {SET_UP}; }}");
        let folder = harness(&entry, &[("parallel_driver_a", "test -e /ready")]);
        with_faults(folder.path(), &[], &crash("workload-app-1"))
    };
    assert_says(&run("rm /ready"), 1, &["`main/parallel_driver_a` ends with exit code 1"]);
    // It is back only after the drivers' time, and after the first further try.
    assert_says(&run("rm /ready; sleep 30; touch /ready"), 0, &["HELD", "it ended well later"]);
    // It has worked since the kill, which so explains nothing.
    assert_says(&run("sleep 10; rm /ready; sleep 3; touch /ready"), 1, &["ends with exit code 1"]);
}

#[test]
fn a_killed_command_may_be_why_others_fail_for_good() {
    needs_programs!();
    let folder = harness(SET_UP, &[("serial_driver_a", "mkdir /busy && sleep 5 && rmdir /busy")]);
    let run = with_faults(folder.path(), &[], &crash("workload-app-1"));
    assert_says(
        &run,
        4,
        &[
            "NOT JUDGED",
            "it fails after the faults too, but `main/serial_driver_a` was killed",
            r#"accept = ["unjudged: main/serial_driver_a"]"#,
        ],
    );
}

/// Runs four seeds of the harness in `folder`, with drivers for 3 s.
fn batch(folder: &TempDir) -> (i32, String) {
    let words = ["fuzz", "compose.yaml", "--seeds=4", "--base=0", "--jobs=1", "--set=workload.drive-for=3s"];
    hogwash(folder.path(), &[("HOGWASH_SHRINK_FOR", "0s")], &words)
}

#[test]
fn a_command_that_has_worked_must_not_hang_for_good() {
    needs_programs!();
    let run =
        |commands: &[(&str, &str)]| with_faults(harness(SET_UP, commands).path(), &[], &crash("server-1"));
    let second = ("serial_driver_a", "mkdir /first || sleep 999");
    let hangs = ["`main/serial_driver_a` ends with a timeout", "although it has ended well before"];
    assert_says(&run(&[second]), 1, &hangs);
    assert_says(&batch(&harness(SET_UP, &[second, ("eventually_b", "")])), 1, &hangs);
    // Only one process hangs, as on a dead connection.
    assert_says(&run(&[("serial_driver_a", "mkdir /first || ! mkdir /second || sleep 999")]), 0, &["HELD"]);
    // It only waits for another's work.
    let waits = "rm -f /new; until [ -e /new ]; do sleep 1; done; sleep 1";
    assert_says(&run(&[("anytime_a", waits), ("serial_driver_b", "touch /new")]), 0, &["HELD"]);
}

#[test]
fn work_that_checks_only_at_its_end_may_reach_that() {
    needs_programs!();
    let late = format!("sleep 40; {}", assertion("always", "late", true, false));
    let driver = harness(SET_UP, &[("singleton_driver_a", &late), ("eventually_b", "")]);
    let service = harness(&format!("{SET_UP}; {}; {late}", assertion("sometimes", "up", true, true)), &[]);
    for folder in [driver, service] {
        assert_says(&batch(&folder), 1, &["the assertion `late` fails"]);
    }
}

#[test]
fn a_checker_that_is_gone_or_left_out_gives_no_pass() {
    needs_programs!();
    let holds = assertion("always", "holds", true, true);
    let early = harness(&format!("{SET_UP}; {holds}; sleep 1; exit"), &[]);
    assert_says(
        &with_faults(early.path(), &[], &crash("server-1")),
        4,
        &["had ended before the first fault"],
    );
    for (check, code) in [("", 4), (holds.as_str(), 0)] {
        let folder = harness(SET_UP, &[("serial_driver_a", &format!("sleep 5; {check}")), ("finally_b", "")]);
        let run = with_faults(folder.path(), &[], &crash("workload-app-1"));
        assert_says(&run, code, &["`main/finally_b`"]);
    }
    let folder = harness(SET_UP, &[("anytime_a", "")]);
    let file = folder.path().join("compose.yaml");
    let checker = "  checker: { command: 'true', volumes: ['./test:/opt/antithesis/test/v1'] }\n";
    std::fs::write(&file, std::fs::read_to_string(&file).unwrap() + checker).unwrap();
    assert_says(&hogwash(folder.path(), &[], &["run", "compose.yaml"]), 4, &["with commands must not end"]);
}

#[test]
fn commands_may_be_put_in_place_at_the_start() {
    needs_programs!();
    let script = r"mkdir /new; printf '#!/bin/sh\nexit 3\n' > /new/anytime_a; chmod +x /new/anytime_a";
    for install in ["cp -R", "ln -s"] {
        let folder = harness(&format!("{script}; {install} /new /opt/antithesis/test/v1/new; {SET_UP}"), &[]);
        let run = hogwash(folder.path(), &[], &["run", "compose.yaml", "--set=workload.drive-for=3s"]);
        assert_says(&run, 1, &["`new/anytime_a` ends with exit code 3"]);
    }
}

#[test]
fn a_killed_command_takes_its_children_along() {
    needs_programs!();
    let writes = "timeout 999 sh -c 'while sleep 1; do touch /new; done'; true";
    let folder = harness(
        SET_UP,
        &[("singleton_driver_a", writes), ("eventually_b", "rm -f /new; sleep 3; test ! -e /new")],
    );
    assert_says(&hogwash(folder.path(), &[], &["run", "compose.yaml"]), 0, &["HELD"]);
}

#[test]
fn a_data_file_may_be_named_like_a_command() {
    needs_programs!();
    let folder = harness(SET_UP, &[("anytime_a", "")]);
    let with = |name: &str, text: &str| {
        std::fs::write(folder.path().join("test/main").join(name), text).unwrap();
        hogwash(folder.path(), &[], &["run", "compose.yaml", "--set", "workload.drive-for=1s"])
    };
    assert_says(&with("first_rows.csv", "1,2\n"), 0, &["HELD"]);
    assert_says(&with("first_rows.sh", "#!/bin/sh\n"), 2, &["it isn't executable"]);
}

#[test]
#[ignore = "slow: it sweeps"]
fn a_sweep_goes_on_after_a_violation_without_faults() {
    needs_programs!();
    let [always, later] = ["from the start", "one start"].map(|name| assertion("always", name, true, false));
    let folder = counting(&format!(
        "os.system({always:?})\nwhile len(ask()) < 2: time.sleep(0.2)\nos.system({later:?})"
    ));
    let sweep =
        hogwash(folder.path(), &[], &["fuzz", "compose.yaml", "--sweep", "--jobs=1", "--set=sweep-runs=8"]);
    // Each is a failure of its own, and no fault is left out for the first.
    assert_says(
        &sweep,
        1,
        &["runs the assertion `from the start` fails", "runs the assertion `one start` fails"],
    );
}

#[test]
fn two_reads_of_the_wall_clock_differ_in_a_harness() {
    needs_programs!();
    let rate = "python3 -S -c 'from time import time; [1 / (time() - time()) for _ in range(9)]'";
    let folder = harness(SET_UP, &[("singleton_driver_a", rate)]);
    assert_says(&hogwash(folder.path(), &[], &["run", "compose.yaml"]), 0, &["HELD"]);
}

#[test]
fn a_run_that_nothing_has_checked_neither_passes_nor_ends_a_batch() {
    needs_programs!();
    let batch = ["fuzz", "compose.yaml", "--seeds=6", "--base=0", "--jobs=1", "--fail-fast"];
    let silent = hogwash(harness(SET_UP, &[]).path(), &[], &batch);
    assert_says(&silent, 4, &["0 failed, 0 passed, 6 not judged", "evaluated no assertion"]);
    let hangs = "[ $(od -An -N1 -tu1 /dev/urandom) -lt 128 ] && sleep 20 || sleep 999";
    let folder = harness(SET_UP, &[("singleton_driver_a", hangs), ("finally_b", "")]);
    let told = ["0 failed", "`main/singleton_driver_a` hasn't ended", "after the faults Reproduce with:"];
    let with = |more: &[&str]| hogwash(folder.path(), &[], &[&batch[..], more].concat());
    let line = r#"accept = ["unjudged: main/singleton_driver_a"]"#;
    assert_says(&with(&[]), 4, &[&told[..], &["may be a deadlock", line]].concat());
    let accept = "--set=workload.accept=unjudged: main/singleton_driver_a";
    assert_says(&with(&[accept]), 0, &told);
    assert_says(&with(&[accept, "--strict"]), 5, &[]);
}

#[test]
fn a_fault_on_several_nodes_spares_only_the_exempt_one() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    let scenario = r#"
        name = "spared"
        duration = "3s"
        nodes.kept = { run = "sleep 1000", exempt = "kill" }
        nodes.other = { run = "sleep 1000" }
        fault = [{ at = "1s", for = "1s", inject.crash = { role = "kept, other" } }]"#;
    std::fs::write(folder.path().join("spared.toml"), scenario).unwrap();
    hogwash(folder.path(), &[], &["run", "spared.toml"]);
    let (_, exits) = hogwash(folder.path(), &[], &["events", "latest", "--kind", "exit"]);
    assert!(exits.contains("other-1") && !exits.contains("kept-1"), "{exits}");
}

#[test]
fn a_failed_assertion_is_named_and_shrinking_removes_commands() {
    needs_programs!();
    let third =
        format!("echo >> /tmp/n; [ $(wc -l < /tmp/n) -lt 3 ] || {}", assertion("always", "few", true, false));
    let folder = harness(SET_UP, &[("serial_driver_a", &third)]);
    let hogwash = |arguments: &[&str]| hogwash(folder.path(), &[], arguments);
    let failure = r#"the assertion `few` fails on workload-app-1 at a.go:7: {"n":1}"#;
    assert_says(&hogwash(&["run", "compose.yaml"]), 1, &[failure]);
    assert_says(&hogwash(&["shrink", "latest", crate::NO_LIMIT]), 0, &["0 faults, 3 requests"]);
}

#[test]
fn a_server_that_has_failed_starts_again_for_the_last_command() {
    needs_programs!();
    let folder = harness(SET_UP, &[("anytime_a", ""), ("eventually_b", "")]);
    let compose = std::fs::read_to_string(folder.path().join("compose.yaml")).unwrap();
    let server =
        "sh -c 'test -e /up && exec sleep 1000; touch /up; sleep 2; exit 1', x-hogwash: { exempt: kill } }";
    std::fs::write(folder.path().join("compose.yaml"), compose.replacen("sleep 1000 }", server, 1)).unwrap();
    hogwash(folder.path(), &[], &["run", "compose.yaml"]);
    assert_says(
        &hogwash(folder.path(), &[], &["events", "latest", "--kind", "boot"]),
        0,
        &["server-1 boot incarnation=2"],
    );
}

/// A harness whose server counts its starts in its answers, and whose `driver` is a program in Python with a function `ask`.
fn counting(driver: &str) -> TempDir {
    let server = "import socket\nopen('/starts', 'a').write('x')\nown = socket.create_server(('', 80))\n\
                  while True: own.accept()[0].send(open('/starts', 'rb').read())";
    let ask = "import os, socket, time\ndef ask():\n  try: return socket.create_connection(('server', 80), 1).recv(99)\n  \
               except OSError: return b''\n";
    let folder = tempfile::tempdir().unwrap();
    let start = format!("{SET_UP}; exec python3 -c \"$0\"").replace('$', "$$");
    let compose = serde_json::json!({"services": {
        "server": {"command": ["python3", "-c", server], "ports": [80]},
        "test": {"command": ["sh", "-c", start, format!("{ask}{driver}").replace('$', "$$")]},
    }});
    std::fs::write(folder.path().join("compose.yaml"), compose.to_string()).unwrap();
    folder
}

#[test]
#[ignore = "slow: it sweeps"]
fn a_sweep_goes_on_without_an_evaluated_assertion_and_names_the_need_of_a_kill() {
    needs_programs!();
    let fail = assertion("always", "one start", true, false);
    let folder = counting(&format!("while len(ask()) < 2: time.sleep(0.2)\nos.system({fail:?})"));
    let sweep =
        hogwash(folder.path(), &[], &["fuzz", "compose.yaml", "--sweep", "--jobs", "1", "--fail-fast"]);
    assert_says(&sweep, 1, &["the assertion `one start` fails", "it seems to need a kill"]);
}

#[test]
#[ignore = "slow: its driver never waits"]
fn drivers_that_latency_does_not_slow_enough_are_paused() {
    needs_programs!();
    let folder = counting(
        "import threading\ndef work():\n  while time.monotonic() < end: ask()\nend = time.monotonic() + 4\n\
         for _ in range(16): threading.Thread(target=work).start()",
    );
    assert_says(
        &hogwash(folder.path(), &[], &["run", "compose.yaml"]),
        4,
        &["up to 16ms", "and paused them"],
    );
}

#[test]
fn a_harness_that_cannot_be_judged_says_why() {
    needs_programs!();
    for (entry, commands, code, words) in [
        (SET_UP, &[("driver_a", "")][..], 2, "its name must begin with one of first_"),
        (SET_UP, &[("finally_a", "")], 2, "a test template needs a driver"),
        ("", &[("anytime_a", "")], 4, "no program has reported `setup_complete`"),
        (SET_UP, &[("first_a", ""), ("anytime_b", "sleep 999")], 4, "since `main/anytime_b` hasn't ended"),
        (
            SET_UP,
            &[("anytime_a", "sleep 999"), ("finally_b", "")],
            4,
            "`main/finally_b` is left out, since `main/anytime_a` hasn't ended",
        ),
        (&format!("{SET_UP}; exit"), &[("anytime_a", "")], 4, "with commands must not end"),
        (SET_UP, &[("anytime_a", r#"echo '{"antithesis_assert": 1'"#)], 4, "must be one line of JSON"),
        (
            SET_UP,
            &[("anytime_a", r#"printf '{\n  "antithesis_assert": {\n'"#)],
            4,
            "must be one line of JSON",
        ),
        (SET_UP, &[], 4, "evaluated"),
        (SET_UP, &[("anytime_a", "echo sorry; exit 3")], 1, "`main/anytime_a` ends with exit code 3: sorry"),
        (SET_UP, &[("anytime_a", ""), ("eventually_b", "sleep 999")], 1, "`main/eventually_b` hasn't ended"),
    ] {
        assert_says(&hogwash(harness(entry, commands).path(), &[], &["run", "compose.yaml"]), code, &[words]);
    }
}
