//! A result belongs to its plan, programs and files: not to a folder, a user, an earlier batch or a signal of the host.
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]
#![expect(clippy::disallowed_methods, reason = "tests have files and processes of the machine")]

use crate::skip::skip;
use serde_json::Value;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

const TOKEN: &str = "Zq81-secret-7740";
/// The start of a test program that has processes to stall.
const BUSY: &str = "#!/bin/sh\nsleep 1 & sleep 1; wait\n";

/// A folder with a project, and its user.
struct Checkout {
    folder: PathBuf,
    hogwash: PathBuf,
    user: Option<u32>,
}

/// A folder that all users may enter.
fn place() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    std::fs::set_permissions(&folder, PermissionsExt::from_mode(0o755)).unwrap();
    folder
}

/// Whether the shell's `line` fails, since the host lacks a program.
fn lacks(line: &str) -> bool {
    let is_missing = !Command::new("sh").args(["-c", line]).output().unwrap().status.success();
    if is_missing {
        skip(format_args!("`{line}` fails"));
    }
    is_missing
}

impl Checkout {
    fn new(folder: PathBuf, files: &[(&str, &str)]) -> Self {
        let checkout = Self { folder, hogwash: env!("CARGO_BIN_EXE_hogwash").into(), user: None };
        files.iter().for_each(|(name, text)| checkout.write(name, text));
        checkout
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.folder.join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(&path, text).unwrap();
        std::fs::set_permissions(path, PermissionsExt::from_mode(0o755)).unwrap();
    }

    #[track_caller]
    fn shell(&self, line: &str) {
        let output = Command::new("sh").args(["-ec", line]).current_dir(&self.folder).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    }

    /// Moves it to `folder`, and gives it to another user, if this one may.
    fn hand_over(self, folder: PathBuf) -> Self {
        std::fs::create_dir_all(folder.parent().unwrap()).unwrap();
        std::fs::rename(&self.folder, &folder).unwrap();
        // The build may be in a folder that only its owner can enter.
        let hogwash = folder.with_file_name("hogwash");
        std::fs::hard_link(&self.hogwash, &hogwash)
            .or_else(|_| std::fs::copy(&self.hogwash, &hogwash).map(drop))
            .unwrap();
        let user = (folder.metadata().unwrap().uid() == 0).then_some(54_321);
        let moved = Self { folder, hogwash, user };
        user.inspect(|user| moved.shell(&format!("chown -R {user}:{user} .")));
        moved
    }

    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(&self.hogwash);
        command.args(line.split(' ')).current_dir(&self.folder).env_clear();
        command
            .env("PATH", "/usr/bin:/bin")
            .env("TOKEN", TOKEN)
            .env("HOME", self.folder.with_file_name("none"));
        self.user.inspect(|user| _ = command.uid(*user).gid(*user));
        command
    }

    #[track_caller]
    fn expect(&self, line: &str, code: i32, words: &[&str]) -> String {
        let output = self.command(line).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(code), "{line}: {text}");
        words.iter().for_each(|words| assert!(text.contains(words), "no `{words}` in: {text}"));
        text
    }

    /// Lets the finished batch seem interrupted after its last run.
    fn reopen(&self) {
        self.shell(
            "for file in target/hogwash/.fuzz/*.done.jsonl; do mv $file ${file%.done.jsonl}.jsonl; done",
        );
    }
}

/// The digests of the runs in JSON lines.
fn digests(text: &str) -> Vec<String> {
    let lines = text.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    lines.filter_map(|line| Some(line["digest"].as_str()?.to_owned())).collect()
}

#[test]
fn a_batch_continues_only_with_the_same_programs_and_files() {
    needs_programs!();
    let (place, fuzz) = (place(), "fuzz --seeds 2 --jobs 1 -- ./t");
    let script = format!("{BUSY}. ./code; for test in tests/*; do . $test; done");
    let ci =
        Checkout::new(place.path().join("ci"), &[("one", &script), ("code", "true"), ("tests/a", "true")]);
    ci.shell("ln -s one t");
    ci.expect(fuzz, 0, &["2 passed"]);
    ci.reopen();
    ci.expect(fuzz, 0, &["2 of them done before"]);
    for (change, what, code) in [
        ("echo 'exit 1' >code", "`./code`", 1),
        ("echo true >code", "`./code`", 0),
        ("echo 'exit 1' >tests/b", "the folder `./tests`", 1),
        ("head -2 one >two; chmod +x two; ln -sf two t", "`./t`", 0),
    ] {
        ci.reopen();
        ci.shell(change);
        ci.expect(fuzz, code, &[&format!("begins anew, since {what} has changed")]);
    }
}

#[test]
fn shards_merge_from_any_checkout_but_only_for_the_same_program() {
    needs_programs!();
    let place = place();
    let [one, two] = ["one", "two"].map(|name| Checkout::new(place.path().join(name), &[("t", BUSY)]));
    one.expect("fuzz --seeds 2 --shard 1/2 --store a -- ./t", 0, &[]);
    one.expect("merge a lost --partial --junit junit.xml", 4, &["`lost` is missing", "1 passed"]);
    assert!(std::fs::read_to_string(one.folder.join("junit.xml")).unwrap().contains("not tried"));
    one.expect("merge a lost", 2, &["lost"]);
    two.expect("fuzz --seeds 2 --shard 2/2 --store b -- ./t", 0, &[]);
    one.expect("merge a ../two/b", 0, &["2 passed"]);
    two.write("t", &format!("{BUSY}# another version"));
    two.expect("fuzz --seeds 2 --shard 2/2 --store b -- ./t", 0, &[]);
    one.expect("merge a ../two/b", 2, &["different systems: `./t` differs"]);
}

/// The processes below `id`.
fn below(id: u32) -> Vec<u32> {
    let threads = std::fs::read_dir(format!("/proc/{id}/task")).into_iter().flatten().flatten();
    let lists = threads.filter_map(|thread| std::fs::read_to_string(thread.path().join("children")).ok());
    lists.collect::<String>().split_whitespace().map(|id| id.parse().unwrap()).collect()
}

#[test]
#[ignore = "slow: its program must run long enough to get a signal"]
fn a_run_whose_program_the_host_ends_is_never_judged() {
    needs_programs!();
    let place = place();
    let script = "#!/bin/sh\ntrap 'exit 1' TERM\nfor step in $(seq 150); do sleep 0.01; done";
    let scenario = "name = 'x'\nduration = '5s'\nnodes.app = { run = './victim', once = true }";
    let ci = Checkout::new(place.path().join("ci"), &[("victim", script), ("x.toml", scenario)]);
    let disturbed = |line: &str, signal: &str| {
        let mut child = ci.command(line).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        // The trap is set once the loop sleeps.
        let has = |id: &u32, word: &str| {
            std::fs::read_to_string(format!("/proc/{id}/cmdline")).is_ok_and(|line| line.contains(word))
        };
        let victim = loop {
            assert!(child.try_wait().unwrap().is_none(), "it ended before the signal");
            let all = below(child.id());
            if all.iter().any(|id| has(id, "0.01")) {
                break all.into_iter().filter(|id| has(id, "victim")).min().unwrap();
            }
        };
        ci.shell(&format!("kill -{signal} {victim}"));
        let output = child.wait_with_output().unwrap();
        (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    };
    let (code, text) = disturbed("run x.toml --costs none", "TERM");
    assert!(code == Some(4) && text.contains("the host has killed a process"), "{text}");
    ci.expect("replay latest", 2, &["no run"]);
    let fuzz = "fuzz --seeds 1 --jobs 1 --message-format json -- ./victim";
    let calm = digests(&ci.expect(fuzz, 0, &[]));
    for signal in ["TERM", "KILL"] {
        let (code, text) = disturbed(fuzz, signal);
        assert_eq!((code, &digests(&text)), (Some(0), &calm), "{text}");
    }
}

const GO_TEST: &str = r#"package pool
import ("os"; "testing")
func TestPool(t *testing.T) {
	if os.Getenv("REAL") == "" { t.Skip("set REAL") }
	folder, _ := os.Getwd(); self, _ := os.Executable(); rows, err := os.ReadFile("../rows")
	t.Fatal(folder, self, string(rows), err)
}"#;

#[test]
#[ignore = "slow: it builds a test of Go, and runs pytest and a cluster"]
fn a_failure_replays_in_another_checkout_as_another_user() {
    needs_programs!();
    if ["go version", "/usr/bin/python3 -m pytest --version", "/usr/sbin/nats-server --version"]
        .into_iter()
        .any(lacks)
    {
        return;
    }
    let place = place();
    let server = |name| {
        let routes = "--cluster_name c --cluster nats://0.0.0.0:6222 --routes nats://a:6222,nats://b:6222,nats://c:6222";
        format!("\n  {name}:\n    image: nats:2-alpine\n    command: -js -sd /data -n {name} {routes}")
    };
    let compose = format!("services:{}", ["a", "b", "c"].map(server).concat());
    let pytest = "import os\ndef test_fails():\n    assert not (os.getcwd(), __file__, os.listdir())";
    let ci = Checkout::new(
        place.path().join("shop"),
        &[
            ("compose.yaml", &compose),
            ("go/go.mod", "module example.test/pool\ngo 1.19"),
            ("go/rows", "the rows"),
            ("go/pool/pool_test.go", GO_TEST),
            ("python/tests/test_fails.py", pytest),
        ],
    );
    ci.shell("cd go/pool; go test -vet=off -c -o pool.test");
    let cases = [
        (".", "fuzz compose.yaml --base 1 --seeds 1 --set workload.storage=memory", "\"scenario\":\"a-b-c\""),
        ("go/pool", "fuzz --seeds 1 --set test.env=REAL=1 -- ./pool.test", "the rows <nil>"),
        ("python", "fuzz --seeds 1 -- python3 -m pytest -q", "1 failed"),
    ];
    let within = |top: &Checkout, folder: &str| Checkout {
        folder: top.folder.join(folder),
        hogwash: top.hogwash.clone(),
        ..*top
    };
    let fuzz = |top: &Checkout, (folder, line, words): (&str, &str, &str)| {
        let checkout = within(top, folder);
        // Tests run as their caller, unless the command names a user.
        let user = " --set workload.host-user=root:x:0:0::/root:/bin/sh --set test.env=HOME=/ -- ";
        let line = line.replacen(' ', " --message-format json ", 1).replacen(" -- ", user, 1);
        let text = checkout.expect(&line, 1, &[]);
        let events = checkout.expect("events latest --kind note", 0, &[]);
        assert!(text.contains(words) || events.contains(words), "{text}{events}");
        digests(&text)
    };
    let before = cases.map(|case| fuzz(&ci, case));
    let go = within(&ci, "go/pool");
    go.expect("fuzz --seeds 1 -- ./pool.test", 4, &["ran no test (`TestPool` is skipped"]);
    go.expect("fuzz --seeds 1 -- ./pool.test -test.run Misspelt", 4, &["none matches its filter"]);
    fuzz(&ci, cases[1]);
    let laptop = ci.hand_over(place.path().join("home/ann/backend"));
    for (case, before) in cases.into_iter().zip(before) {
        let checkout = within(&laptop, case.0);
        checkout.expect("replay latest", 1, &["same history"]);
        if case.0 == "." {
            checkout.shell("ls target/hogwash/*/report.html");
        }
        laptop.shell(&format!("rm -r {}/target", case.0));
        assert_eq!(fuzz(&laptop, case), before, "{}", case.1);
    }
}

/// Whether a file at or below `path` has `text`.
fn is_in(path: &Path, text: &str) -> bool {
    match path.read_dir() {
        Ok(entries) => entries.flatten().any(|entry| is_in(&entry.path(), text)),
        Err(_) => String::from_utf8_lossy(&std::fs::read(path).unwrap()).contains(text),
    }
}

#[test]
fn a_test_program_gets_all_its_variables_and_secrets() {
    needs_programs!();
    let place = place();
    let script = format!("{BUSY}echo \"$A$B ${{#TOKEN}} ${{#1}} $TOKEN in $(ls)\"; exit 1");
    let ci = Checkout::new(place.path().join("ci"), &[("t", &script)]);
    let set = "--set test.env=A=a --set test.env=B=b --set test.env=TOKEN={secret:TOKEN}";
    let fuzz = format!("fuzz --seeds 1 {set} -- {}/t {{secret:TOKEN}}", ci.folder.display());
    let text = ci.expect(&fuzz, 1, &["ab 16 16 {secret:TOKEN} in t;", " -- ./t "]);
    assert!(!text.contains(TOKEN) && !is_in(&ci.folder, TOKEN), "{text}");
    ci.expect(
        "fuzz --seeds 1 --set test.run=missing --set test.run=./t -- ./t",
        1,
        &["gives `test.run` twice"],
    );
    ci.expect("fuzz --seeds 1 --set test.env=A={secret:MISSING} -- ./t", 2, &["MISSING"]);
}

#[test]
fn a_long_test_can_follow_its_advice() {
    needs_programs!();
    let place = place();
    let ci = Checkout::new(place.path().join("ci"), &[("t", &format!("{BUSY}sleep 700"))]);
    ci.expect("fuzz --seeds 1 -- ./t", 1, &["raise `drain`"]);
    ci.expect("fuzz --seeds 1 --set drain=20min -- ./t", 0, &["1 passed"]);
}

#[test]
fn a_batch_in_which_no_run_passed_has_no_verdict() {
    let place = place();
    let fault = "[[fault]]\nafter = { fact = 'panic' }\nfor = '1s'\ninject.crash = { role = 'api' }";
    let scenario = format!(
        "name = 'x'\nduration = '2s'\nworkload = {{ clients = 1, rate = '5/s' }}\n[nodes]\napi.count = 1\nqueue.count = 1\nworker.count = 1\n{fault}"
    );
    let ci = Checkout::new(place.path().join("ci"), &[("x.toml", &scenario)]);
    ci.expect("fuzz x.toml --seeds 2", 4, &["0 passed, 2 without their fault"]);
    ci.expect("merge target/hogwash", 4, &["0 passed"]);
}

#[test]
#[ignore = "slow: its programs fill memory"]
fn memory_is_limited_for_each_run_with_its_programs() {
    needs_programs!();
    let place = place();
    // Memory is read four times in a second of real time, so the run must go on for that long.
    let writes =
        format!("{BUSY}head -c 40M /dev/zero >/data; sync; for step in $(seq 500); do sleep 0.01; done");
    let grows = format!("{BUSY}head -c 1500M /dev/zero | tail -c 1500M | wc -c");
    let ci = Checkout::new(place.path().join("ci"), &[("writes", &writes), ("grows", &grows)]);
    ci.expect("fuzz --seeds 4 --jobs 4 --memory-limit 130MiB -- ./writes", 0, &["4 passed"]);
    ci.expect("fuzz --seeds 1 --memory-limit 20MiB -- ./writes", 4, &["budget of memory"]);
    ci.expect("fuzz --seeds 1 --memory-limit 200MiB -- ./grows", 4, &["budget of memory"]);
}

#[test]
fn a_system_that_violates_a_law_without_any_event_is_not_reviewed() {
    needs_programs!();
    if lacks("redis-server --version") {
        return;
    }
    let place = place();
    let scenario = "name = 'apart'\nduration = '4s'\nworkload = { client = 'redis', rate = '4/s', keys = 4, clients = 2 }
        nodes.redis = { count = 3, run = 'redis-server --appendonly yes --appendfsync always --hz 1', ready = 6379 }";
    let ci = Checkout::new(place.path().join("ci"), &[("apart.toml", scenario)]);
    ci.expect("review apart.toml --seeds 1 --jobs 1", 4, &["without any event, the system violates `store`"]);
}
