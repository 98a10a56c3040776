//! Systems that the team's own programs drive: through an adapter, or as an Antithesis harness.
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]
#![expect(clippy::disallowed_methods, reason = "tests write files of the machine")]

mod harnesses;

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;
use tempfile::TempDir;

const REDIS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/files/driven/redis.yaml");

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
