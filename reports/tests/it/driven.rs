//! Systems that the team's own programs drive: through an adapter, or as an Antithesis harness.
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]
#![expect(clippy::disallowed_methods, reason = "tests write files of the machine")]

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;
use tempfile::TempDir;

const REDIS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/files/driven/redis.yaml");
const SET_UP: &str =
    r#"echo '{"antithesis_setup": {"status": "complete"}}' >> $ANTITHESIS_OUTPUT_DIR/sdk.jsonl"#;

/// The exit code of `hogwash` in `folder`, and both its outputs.
fn hogwash(folder: &Path, environment: &[(&str, &str)], arguments: &[&str]) -> (i32, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
    command.env("HOGWASH_ENGINE", "none").envs(environment.iter().copied());
    let output = command.args(arguments).current_dir(folder).output().unwrap();
    (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

#[track_caller]
fn assert_says((code, text): &(i32, String), due: i32, parts: &[&str]) {
    let joined = Vec::from_iter(text.split_whitespace()).join(" ");
    assert!(
        *code == due && parts.iter().all(|part| joined.contains(part)),
        "{parts:?}, exit code {code}:\n{text}"
    );
}

/// Runs `hogwash` on the adapter for Redis, with its variables `OFFERS` and `BUG`.
fn adapted(offers: &str, bug: &str, arguments: &[&str]) -> (i32, String) {
    let folder = tempfile::tempdir().unwrap();
    hogwash(folder.path(), &[("OFFERS", offers), ("BUG", bug)], &[arguments, &[REDIS]].concat())
}

#[test]
fn the_trial_names_what_an_adapter_does_wrong() {
    needs_programs!();
    let tried = |offers, bug| adapted(offers, bug, &["check", "--adapter"]);
    assert_says(&tried("", ""), 0, &["ok cas", "ok transact", "the adapter works"]);
    assert_says(&tried("get put", "put"), 2, &[r#"gives `"two"`, where `"one"` is right"#]);
    assert_says(&tried("get put", "get"), 2, &["answers `reading` to", "log to the standard error"]);
    assert_says(&tried("add count", "count"), 2, &["where a whole number is expected"]);
    assert_says(&tried("get put delete", "delete"), 2, &["with exit code 1", "KeyError: 'name'"]);
    assert_says(&tried("get put add", ""), 2, &["offers `add` without `count`"]);
    assert_says(&tried("get put", "put:short"), 2, &["values may have 4000 bytes"]);
    assert_says(&tried("lock unlock", "unlock"), 2, &["gives `true`, where `false` is right"]);
    assert_says(&tried("add count", "count:local"), 2, &["on replica-1", "gives `4`, where `5` is right"]);
    assert_says(&tried("get put leads", "leads"), 2, &["no target says that it leads"]);
}

/// A folder with the files of the adapter for Redis. Each of `edits` replaces a text of its compose file.
fn edited(edits: &[(&str, &str)]) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let compose = std::fs::read_to_string(REDIS).unwrap();
    let compose = edits.iter().fold(compose, |compose, (old, new)| compose.replace(old, new));
    std::fs::write(folder.path().join("compose.yaml"), compose).unwrap();
    std::fs::copy(Path::new(REDIS).with_file_name("adapter.py"), folder.path().join("adapter.py")).unwrap();
    folder
}

#[test]
fn the_trial_names_what_is_wrong_with_the_servers() {
    needs_programs!();
    let tried = |edit| {
        hogwash(edited(&[edit]).path(), &[("OFFERS", "get put")], &["check", "--adapter", "compose.yaml"])
    };
    assert_says(&tried(("redis:7", "redis:2")), 4, &["names the image redis:2"]);
    let form = "services:\n  form: { command: echo formed }";
    assert_says(&tried(("services:", form)), 2, &["form-1 ends at its start", "`once = true`"]);
    let aside = "services:\n  form: { command: 'false', x-hogwash: { kind: job } }";
    assert_says(&tried(("services:", aside)), 2, &["the servers: form-1 ended by itself"]);
    let job = "services:\n  form: { command: echo formed, x-hogwash: { kind: job } }";
    assert_says(&tried(("services:", job)), 0, &["the adapter works"]);
}

#[test]
fn the_keys_of_a_compose_file_choose_operations_and_laws() {
    needs_programs!();
    let keys = "client: adapter\n  duration: 8s\n  operations: add put lock\n  expect: { linearizable: held | violated }";
    let folder = edited(&[("client: adapter", keys)]);
    let offers = [("OFFERS", "get put add count insert members")];
    let hogwash = |arguments: &[&str]| hogwash(folder.path(), &offers, arguments);
    let untested = "not judged: `lock`, since the adapter doesn't offer it";
    assert_says(&hogwash(&["run", "compose.yaml"]), 0, &["linearizable", untested]);
    let events = |kind| hogwash(&["events", "latest", "--kind", kind]).1;
    assert!(!events("write").contains("key=set") && events("add").contains("key=counter"));
    // A sweep would spare a server that makes requests.
    assert!(events("sum").contains("client-1") && !events("read").contains("primary-1"));
}

#[test]
fn a_project_file_sets_the_length_of_a_run_and_what_it_expects() {
    needs_programs!();
    let folder = edited(&[]);
    let run = |keys: &str| {
        let file = format!("system = 'compose.yaml'\n[workload]\n{keys}");
        std::fs::write(folder.path().join("hogwash.toml"), file).unwrap();
        hogwash(folder.path(), &[("OFFERS", "add count"), ("BUG", "add")], &["run", "hogwash.toml"])
    };
    assert_says(&run("duration = '4s'\nexpect = { updates = 'violated' }"), 1, &["VIOLATED, as expected"]);
    let (_, late) = hogwash(folder.path(), &[], &["events", "latest", "--kind", "add", "--from", "5s"]);
    assert!(!late.contains("key=counter"), "{late}");
    assert_says(&run("duration = 'long'"), 2, &["hogwash.toml:3"]);
    assert_says(&run("expect = { update = 'held' }"), 2, &["hogwash.toml:3", "`updates`"]);
}

#[test]
fn the_processes_of_an_adapter_open_in_the_boot() {
    needs_programs!();
    let folder = edited(&[("client: adapter", "client: adapter\n  duration: 3s\n  boot: 2s")]);
    hogwash(folder.path(), &[("OFFERS", "get put")], &["run", "compose.yaml"]);
    let (_, events) = hogwash(folder.path(), &[], &["events", "latest"]);
    let (before, _) = events.split_once(" submit ").expect(&events);
    assert_eq!(
        ["opens primary", "opens replica"].map(|line| before.matches(line).count()),
        [3, 3],
        "{before}"
    );
}

#[test]
fn the_oldest_request_to_a_node_lives_until_its_retry() {
    needs_programs!();
    let folder = edited(&[("client: adapter", "client: adapter\n  duration: 8s\n  timeout: 200ms")]);
    let variables = [("OFFERS", "add count"), ("BUG", "add:retry")];
    assert_says(&hogwash(folder.path(), &variables, &["run", "compose.yaml"]), 1, &["seed 0 updates "]);
}

#[test]
fn the_image_of_valkey_runs_valkey_or_is_refused_as_a_target() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    let scenario =
        "name = 'one'\nduration = '1s'\nnodes.db.image = 'valkey/valkey'\nworkload.client = 'redis'";
    std::fs::write(folder.path().join("one.toml"), scenario).unwrap();
    let path = std::env::var("PATH").unwrap();
    if !path.split(':').any(|folder| Path::new(folder).join("valkey-server").exists()) {
        assert_says(&hogwash(folder.path(), &[], &["run", "one.toml"]), 4, &["this host has only Redis"]);
    }
    let server = folder.path().join("valkey-server");
    let script = "#!/bin/sh\n[ $1 != --version ] || exec echo Server v=7.2.99\necho it is Valkey\nexec redis-server \"$@\"";
    std::fs::write(&server, script).unwrap();
    std::fs::set_permissions(server, PermissionsExt::from_mode(0o755)).unwrap();
    let path = format!("{}:{path}", folder.path().display());
    assert_says(
        &hogwash(folder.path(), &[("PATH", &path)], &["run", "one.toml"]),
        0,
        &["host's Valkey 7.2.99"],
    );
    assert_says(&hogwash(folder.path(), &[], &["events", "latest"]), 0, &["it is Valkey"]);
}

#[test]
fn a_broken_adapter_is_never_the_fault_of_the_system() {
    needs_programs!();
    assert_says(&adapted("get put", "get", &["run"]), 4, &["not judged", "the adapter answers `reading` to"]);
    assert_says(&adapted("get put delete", "delete", &["run"]), 4, &["not judged", "KeyError: 'name'"]);
    let silent = edited(&[("python3 -S /adapter.py", "sleep 999")]);
    assert_says(&hogwash(silent.path(), &[], &["run", "compose.yaml"]), 4, &["through the adapter"]);
}

#[test]
fn servers_that_never_connect_still_get_requests() {
    needs_programs!();
    let third = "services:\n  third: { command: redis-server --protected-mode no, expose: [6379] }";
    let folder = edited(&[
        ("services:", third),
        ("image: redis:7", "expose: [6379]"),
        ("--replicaof primary 6379", "--protected-mode no"),
        ("command: redis-server --a", "command: redis-server --protected-mode no --a"),
    ]);
    let tried = hogwash(folder.path(), &[("OFFERS", "get put")], &["check", "--adapter", "compose.yaml"]);
    assert_says(&tried, 2, &["ok open third-1", "after writes to", "gives `null`"]);
}

#[test]
#[ignore = "slow: it runs real programs"]
fn a_sweep_aims_at_the_operations_that_an_adapter_offers() {
    needs_programs!();
    let folder = edited(&[]);
    let sweep = ["fuzz", "compose.yaml", "--sweep", "--time-limit", "40s", "--jobs", "1"];
    let (_, text) = hogwash(folder.path(), &[("OFFERS", "add count insert members")], &sweep);
    let plans = std::fs::read_dir(folder.path().join("target/hogwash/.sweep")).unwrap().flatten();
    let plans = String::from_iter(plans.filter_map(|plan| std::fs::read_to_string(plan.path()).ok()));
    let aims_at = |word: &str| plans.contains(&format!("mark = \"{word}\""));
    assert!((aims_at("add") || aims_at("insert")) && !aims_at("put") && !aims_at("lock"), "{text}");
}

#[test]
#[ignore = "slow: it runs real programs"]
fn each_wrong_operation_of_an_adapter_breaks_its_law() {
    needs_programs!();
    assert_says(&adapted("", "", &["run"]), 0, &["HELD"]);
    for (offers, bug, law) in [
        ("get put cas", "cas", "updates"),
        ("add count", "add", "updates"),
        ("insert members", "insert", "store"),
        ("append read", "append", "delivery"),
        ("lock unlock", "lock", "mutex"),
        ("transact", "transact", "isolation"),
    ] {
        let said = adapted(offers, bug, &["run"]);
        assert_says(&said, 1, &[&format!(" {law} ")]);
        let first = said.1.split_once("seed 0").and_then(|(_, rest)| rest.split_whitespace().next());
        assert!(first == Some("story") || first == Some(law), "{}", said.1);
    }
}

/// Replays the run of seed 0 of the compose file in `folder`, with these `faults` in place of its own.
fn with_faults(folder: &Path, environment: &[(&str, &str)], faults: &str) -> (i32, String) {
    hogwash(folder, environment, &["run", "compose.yaml", "--store", "runs"]);
    let stored = std::fs::read_dir(folder.join("runs")).unwrap();
    let plan =
        stored.flat_map(|run| std::fs::read_to_string(run.unwrap().path().join("plan.toml"))).next().unwrap();
    let own = plan.split("[[fault]]").next().unwrap();
    std::fs::write(folder.join("own.toml"), format!("{own}{faults}")).unwrap();
    hogwash(folder, environment, &["replay", "own.toml"])
}

/// A crash of `node` from 3 s to 4 s.
fn crash(node: &str) -> String {
    format!("[[fault]]\nname = 'kill'\nstart = '3s'\nend = '4s'\ninject.crash = {{ nodes = ['{node}'] }}")
}

#[test]
fn each_kind_of_request_must_work_after_the_faults() {
    needs_programs!();
    let run = |offers, bug| {
        let folder = edited(&[("client: adapter", "client: adapter\n  duration: 6s")]);
        with_faults(folder.path(), &[("OFFERS", offers), ("BUG", bug)], &crash("primary-1"))
    };
    assert_says(&run("", ""), 0, &["HELD"]);
    for (offers, bug, words) in [
        ("get put cas", "cas:restart", "`cas works after the faults` fails"),
        ("get put add count", "add:restart", "`add` of `counter0` fails: no more"),
        ("get put lock unlock", "lock:restart", "`lock` of `lock0` fails: it gives `false`"),
        ("get put delete", "delete:restart", "`delete works after the faults` fails"),
    ] {
        assert_says(&run(offers, bug), 1, &[words]);
    }
}

#[test]
fn a_lock_lasts_as_long_as_it_was_asked_to_and_only_its_owner_frees_it() {
    needs_programs!();
    for (bug, why) in [("lock:short", "before its time is over"), ("unlock", "by another owner")] {
        let folder = edited(&[("client: adapter", "client: adapter\n  duration: 3s")]);
        let run = with_faults(folder.path(), &[("OFFERS", "lock unlock"), ("BUG", bug)], "");
        assert_says(&run, 1, &["mutex"]);
        assert_says(&hogwash(folder.path(), &[], &["events", "latest", "--kind", "note"]), 0, &[why]);
    }
}

/// A run of 6 s without faults, after these `edits` of the compose file.
fn calmly(offers: &str, bug: &str, edits: &[(&str, &str)]) -> (i32, String) {
    let folder = edited(&[&[("client: adapter", "client: adapter\n  duration: 6s")], edits].concat());
    with_faults(folder.path(), &[("OFFERS", offers), ("BUG", bug)], "")
}

#[test]
#[ignore = "slow: it runs real programs"]
fn each_answer_of_an_adapter_is_judged() {
    needs_programs!();
    for (offers, bug, words) in [
        ("get put", "put:failed", "which had failed"),
        ("insert members", "insert:failed", "which had failed"),
        ("insert members", "members:twice", "finds one twice"),
        ("append read", "append:backwards", "but is before it in"),
        ("append read", "read:page", "but an ordinary read gives 3 values"),
        ("get put cas", "cas:weak", "has the expected value, and nothing competes"),
        ("lock unlock", "unlock:idle", "`lock` of `lock0` fails: it gives `false`"),
        ("lock unlock", "lock:endless", "`a lock ends without its owner` fails"),
    ] {
        assert_says(&calmly(offers, bug, &[]), 1, &[words]);
    }
}

#[test]
#[ignore = "slow: it runs real programs"]
fn reads_of_counters_sets_and_logs_may_lag_unless_they_must_be_linearizable() {
    needs_programs!();
    let strict =
        [("client: adapter", "client: adapter\n  target: primary\n  expect: { linearizable: held }")];
    for (offers, bug) in
        [("add count", "count:late"), ("insert members", "members:late"), ("append read", "read:late")]
    {
        let alone = [("client: adapter", "client: adapter\n  target: primary")];
        assert_says(&calmly(offers, bug, &alone), 0, &["HELD"]);
        assert_says(&calmly(offers, bug, &strict), 1, &["lacks a write that was confirmed or read"]);
    }
    assert_says(&calmly("", "", &strict), 0, &["HELD"]);
}

#[test]
#[ignore = "slow: it runs real programs"]
fn a_replica_is_read_in_the_end_unless_it_never_served() {
    needs_programs!();
    assert_says(&calmly("get put", "get:follower", &[]), 0, &["not judged: what followers hold"]);
    assert_says(&calmly("get put", "get:after", &[]), 1, &["replica-1 doesn't say what it holds: no more"]);
    let aside = [("image: python:3", "image: python:3\n    depends_on: [primary]")];
    assert_says(&calmly("add count", "count:local", &aside), 1, &["`replicas have equal counters` fails"]);
}

#[test]
#[ignore = "slow: it runs real programs"]
fn slow_answers_neither_fail_a_run_nor_hide_a_short_lock() {
    needs_programs!();
    assert_says(&calmly("get put add count", "", &[(r#"["BUG"#, r#"["DELAY=0.3", "BUG"#)]), 0, &["HELD"]);
    assert_says(
        &calmly("lock unlock", "lock:short", &[(r#"["BUG"#, r#"["DELAY=0.42", "BUG"#)]),
        1,
        &["mutex"],
    );
}

#[test]
#[ignore = "slow: it runs real programs"]
fn the_unknown_additions_of_an_outage_hide_no_doubled_one() {
    needs_programs!();
    let folder = edited(&[
        ("client: adapter", "client: adapter\n  duration: 8s"),
        (r#"["BUG"#, r#"["DOUBTS=1", "BUG"#),
    ]);
    let variables = [("OFFERS", "add count"), ("BUG", "add:replay:restart")];
    assert_says(&with_faults(folder.path(), &variables, &crash("primary-1")), 1, &["add up to at most"]);
}

/// Two shards with this number of `copies` each, of which the key `lost` has only one.
fn shards(copies: usize, lost: &str) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let server = "{ command: redis-server --protected-mode no, expose: [6379], x-hogwash: { may-fail: 0 } }";
    let servers = String::from_iter((0..2 * copies).map(|number| format!("  db{number}: {server}\n")));
    let adapter = format!(
        "{{ command: python3 -S /shards.py, volumes: ['./shards.py:/shards.py'], environment: [COPIES={copies}, LOST={lost}] }}"
    );
    let compose =
        format!("services:\n{servers}  adapter: {adapter}\nx-hogwash: {{ client: adapter, duration: 14s }}");
    std::fs::write(folder.path().join("compose.yaml"), compose).unwrap();
    std::fs::copy(Path::new(REDIS).with_file_name("shards.py"), folder.path().join("shards.py")).unwrap();
    folder
}

#[test]
fn a_shard_need_not_have_the_keys_of_others_but_must_have_its_own() {
    needs_programs!();
    let single = shards(1, "none");
    assert_says(
        &hogwash(single.path(), &[], &["check", "--adapter", "compose.yaml"]),
        0,
        &["the adapter works"],
    );
    assert_says(&with_faults(single.path(), &[], ""), 0, &["HELD"]);
    assert_says(&with_faults(shards(2, "none").path(), &[], ""), 0, &["HELD"]);
    assert_says(&with_faults(shards(2, "counter1").path(), &[], ""), 1, &["`counter1` is only on db"]);
}

#[test]
fn the_dockerfile_of_an_adapter_is_no_build_of_the_servers() {
    for (client, is_guessed) in [("none", true), ("adapter", false)] {
        let root = tempfile::tempdir().unwrap();
        let folder = root.path().join("store");
        std::fs::create_dir(&folder).unwrap();
        let services = "{ db: { image: store, command: sleep 9 }, adapter: { build: . } }";
        let compose = format!("services: {services}\nx-hogwash: {{ client: {client} }}");
        std::fs::write(folder.join("compose.yaml"), compose).unwrap();
        std::fs::write(folder.join("Dockerfile"), "FROM python\nCMD cat").unwrap();
        let (code, text) = hogwash(&folder, &[], &["import", "compose.yaml"]);
        assert_eq!((code, text.contains("counts as the build of `store`")), (0, is_guessed), "{text}");
    }
}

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
        &["NOT JUDGED", "it fails after the faults too, but `main/serial_driver_a` was killed"],
    );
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
    let sweep = hogwash(folder.path(), &[], &["fuzz", "compose.yaml", "--sweep", "--jobs", "1"]);
    assert_says(&sweep, 1, &["the assertion `from the start` fails", "the assertion `one start` fails"]);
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
    assert_says(&hogwash(folder.path(), &[], &batch), 0, &told);
    assert_says(&hogwash(folder.path(), &[], &[&batch[..], &["--strict"]].concat()), 5, &[]);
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
