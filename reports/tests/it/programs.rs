//! Unedited programs, run by the command line and by a test.
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]
#![expect(clippy::disallowed_methods, reason = "tests write files of the machine")]

use std::path::Path;
use std::process::{Command, Output};

const SHELL: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/files/shell.toml");

fn hogwash(folder: &Path, arguments: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_hogwash")).args(arguments).current_dir(folder).output().unwrap()
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8(bytes.to_vec()).unwrap()
}

#[test]
fn a_program_is_tested_by_one_call() {
    needs_programs!();
    hogwash::test::program("/bin/sh", SHELL, 3);
}

#[test]
#[should_panic(expected = "cannot run `no-such-server`")]
fn a_test_of_a_program_that_is_not_there_names_it() {
    let folder = tempfile::tempdir().unwrap();
    let scenario = folder.path().join("x.toml");
    let text =
        std::fs::read_to_string(SHELL).unwrap().replace("\"sh -c 'echo $GREETING", "\"no-such-server '");
    std::fs::write(&scenario, text).unwrap();
    hogwash::test::program("/bin/sh", scenario.to_str().unwrap(), 1);
}

#[test]
fn a_run_of_programs_is_replayed_and_compared_as_any_other() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    let run = hogwash(folder.path(), &["run", SHELL, "--check-determinism", "--message-format", "json"]);
    assert_eq!(run.status.code(), Some(0), "{}", text(&run.stderr));
    let replay = hogwash(folder.path(), &["replay", "latest"]);
    assert_eq!(replay.status.code(), Some(0), "{}", text(&replay.stderr));
    assert!(text(&replay.stdout).contains("same history"), "{}", text(&replay.stdout));
}

#[test]
fn a_node_that_changes_the_hosts_data_is_named() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    let log = folder.path().canonicalize().unwrap().join("log");
    std::fs::write(&log, "of a real run").unwrap();
    for (command, is_named) in [("echo more >>", true), ("cat", false), ("echo anew >", false)] {
        let run = format!("sh -c '{command} {}; sleep 9'", log.display());
        let scenario = format!("name = 'x'\nduration = '1s'\nnodes.box.run = \"{run}\"");
        std::fs::write(folder.path().join("x.toml"), scenario).unwrap();
        let warnings = text(&hogwash(folder.path(), &["run", "x.toml"]).stderr);
        let words = format!("box-1 finds the host's file `{}`", log.display());
        assert_eq!(warnings.contains(&words), is_named, "{command}: {warnings}");
    }
}

#[test]
fn what_is_not_modelled_stands_once_in_the_summary() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    let scenario = "name = 'x'\nduration = '1s'\n[nodes]\nbox = { count = 2, run = \"sh -c 'unshare -U true; unshare -U true; sleep 9'\" }";
    std::fs::write(folder.path().join("x.toml"), scenario).unwrap();
    let summary = text(&hogwash(folder.path(), &["run", "x.toml"]).stdout);
    assert_eq!(summary.matches("`unshare` in unshare (box): it fails with EPERM").count(), 1, "{summary}");
    let json = text(&hogwash(folder.path(), &["run", "x.toml", "--message-format", "json"]).stdout);
    let last: serde_json::Value = serde_json::from_str(json.lines().last().unwrap()).unwrap();
    let effect = "it fails with EPERM, as in a container";
    assert_eq!(
        last["unmodelled"],
        serde_json::json!([{"call": "unshare", "program": "unshare", "effect": effect, "roles": ["box"]}])
    );
}

#[test]
fn a_batch_of_programs_tries_regressions_of_programs_and_no_others() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    let run = hogwash(folder.path(), &["run", SHELL, "--message-format", "json"]);
    let last: serde_json::Value = serde_json::from_str(text(&run.stdout).lines().last().unwrap()).unwrap();
    let kept = folder.path().join("scenarios/regressions");
    std::fs::create_dir_all(&kept).unwrap();
    std::fs::copy(folder.path().join(last["plan"].as_str().unwrap()), kept.join("shell.toml")).unwrap();
    for image in Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios/regressions").read_dir().unwrap() {
        let image = image.unwrap();
        std::fs::copy(image.path(), kept.join(image.file_name())).unwrap();
    }
    let batch =
        hogwash(folder.path(), &["fuzz", SHELL, "--seeds", "1", "--jobs", "1", "--message-format", "json"]);
    let lines = text(&batch.stdout);
    let runs = lines.lines().map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap());
    let names: Vec<String> = runs.filter_map(|line| line["scenario"].as_str().map(str::to_owned)).collect();
    assert_eq!(names, ["scenarios/regressions/shell.toml", "tests/shell"], "{lines}");
}

#[test]
fn what_cannot_run_is_refused_before_a_world_is_made() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    let refused = |set: &str| {
        let output = hogwash(folder.path(), &["run", SHELL, "--set", set]);
        assert_eq!((output.status.code(), output.stdout.len()), (Some(2), 0), "{set}");
        text(&output.stderr)
    };
    assert!(refused("user.run=no-such-server --port 80").contains("no program `no-such-server` on the PATH"));
    assert!(refused("user.run=sh -c 'echo").contains("a quotation mark is never closed"));
    assert!(refused("user.files=/no/such/folder").contains("`/no/such/folder`"));
    assert!(refused("usr.run=sh").contains("usr"));
}

#[test]
fn what_would_end_at_its_start_is_refused_with_its_cause() {
    needs_programs!();
    use std::os::unix::fs::PermissionsExt;
    let folder = tempfile::tempdir().unwrap();
    let mut unlinked = std::fs::read("/bin/sh").unwrap();
    let at = unlinked.windows(9).position(|name| name == b"libc.so.6").unwrap();
    unlinked[at + 3] = b'X';
    let all: [(&[u8], u32, &str); 6] = [
        (b"#!/bin/sh\r\nsleep 9\r\n", 0o755, "Windows line ends"),
        (b"\xEF\xBB\xBF#!/bin/sh\n", 0o755, "byte order mark"),
        (b"#!/usr/bin/env python9\n", 0o755, "`python9`, which isn't installed"),
        (b"#!/bin/sh\n", 0o644, "chmod +x"),
        (&unlinked, 0o755, "needs the library libX.so.6"),
        (&unlinked[..3000], 0o755, "damaged"),
    ];
    let run = |content: &[u8], mode| {
        std::fs::write(
            folder.path().join("x.toml"),
            "name = 'x'\nduration = '1s'\n[nodes]\na = { run = './x' }",
        )
        .unwrap();
        std::fs::write(folder.path().join("x"), content).unwrap();
        std::fs::set_permissions(folder.path().join("x"), std::fs::Permissions::from_mode(mode)).unwrap();
        hogwash(folder.path(), &["run", "x.toml", "-vv"])
    };
    for (content, mode, cause) in all {
        let refused = run(content, mode);
        assert!(
            refused.status.code() == Some(2) && text(&refused.stderr).contains(cause),
            "{cause}: {refused:?}"
        );
    }
    assert!(text(&run(b"#!/bin/sh\necho it runs; sleep 9\n", 0o755).stderr).contains("it runs"));
}

#[test]
#[ignore = "slow: it makes a review"]
fn a_review_of_programs_tries_other_commands_and_environments() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("review.toml"), REVIEW).unwrap();
    let review = hogwash(folder.path(), &["review", "review.toml", "--message-format", "json"]);
    assert!(review.status.code() < Some(2), "{}", text(&review.stderr));
    let printed = text(&review.stdout);
    assert!(printed.contains("\"starts faster\""), "{printed}");
    assert!(!printed.contains("fail without any event"), "reads are served too: {printed}");
}

const REVIEW: &str = r#"
name = "web"
why = "One small server whose process dies."
horizon = "365d"
seeds = 2
run = { at = "2s", fault = "8s", after = "2s", drain = "20s" }
[topology.nodes.web]
run = """/usr/bin/python3 -c '
import http.server, os, time
time.sleep(float(os.environ["STARTS_IN"]))
kept = {}
class Web(http.server.BaseHTTPRequestHandler):
    def answer(self, body):
        self.send_response(404 if body is None else 200)
        self.send_header("Content-Length", str(len(body or b"")))
        self.end_headers()
        self.wfile.write(body or b"")
    def do_GET(self): self.answer(kept.get(self.path))
    def do_PUT(self): self.answer(kept.setdefault(self.path, self.rfile.read(int(self.headers["Content-Length"]))))
    def log_message(self, *_): pass
http.server.ThreadingHTTPServer(("", 8080), Web).serve_forever()
'"""
env = { STARTS_IN = 1 }
ready = 8080
[topology.workload]
client = "http"
clients = 2
rate = "5/s"
[[claim]]
name = "it is up"
measure = "downtime"
role = "web"
failures = 1
target = 1e-4
[[initiating-event]]
name = "process dies"
per-year = 20
down-hours-median = 0.1
source = "made up for the test"
inject.crash = { role = "web" }
[[mitigation]]
name = "starts faster"
set = { "web.env" = "STARTS_IN=0" }
"#;

#[test]
fn what_looks_like_a_fault_is_written_up_for_the_maintainers() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    let ends = r#"user.run=sh -c 'printf "\140\140\140 bye\n"; exit 7'"#;
    let run = hogwash(folder.path(), &["run", SHELL, "--set", ends]);
    assert_eq!(run.status.code(), Some(1), "{}", text(&run.stderr));
    let issue = text(&hogwash(folder.path(), &["report", "latest", "--format", "issue"]).stdout);
    let title =
        "\n# user-1 ended by itself: the program exited with code 7; its last line was: \\`\\`\\` bye";
    assert!(issue.contains(title), "{issue}");
    let (_, plan) = issue.split_once("replay plan.toml`").unwrap();
    let (_, plan) = plan.split_once("\n```\n").unwrap();
    std::fs::write(folder.path().join("plan.toml"), plan.split("\n```\n").next().unwrap()).unwrap();
    let replay = text(&hogwash(folder.path(), &["replay", "plan.toml"]).stdout);
    assert!(replay.contains("user-1 ended by itself"), "{replay}");
}

/// Containers with `--ipc=host` share the folder of disks.
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[test]
fn a_run_in_another_container_leaves_the_disks_of_this_one_alone() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    let apart = "unshare --pid --mount --fork --kill-child --mount-proc";
    let run = |script: &str| {
        let mut command = Command::new("sh");
        command
            .args(["-c", script])
            .env("H", env!("CARGO_BIN_EXE_hogwash"))
            .current_dir(folder.path())
            .output()
            .unwrap()
    };
    if !run(&format!("{apart} true")).status.success() {
        return crate::skip::skip("it needs root");
    }
    // The shell stands for three other runs: one with the same process ID, one with an ID that isn't seen, and one that has ended.
    let script = format!(
        "mount -t tmpfs -o size=2g none /dev/shm; at=/dev/shm/hogwash
         for id in 00000001 0001869f 0001869e; do touch $at-$id; mkdir $at-$id-00000000; done
         exec 7<$at-00000001 8<$at-0001869f; flock 7; flock 8
         {apart} $H run s.toml >&2; ls -d $at-000*-*"
    );
    let scenario = "name = 's'\nduration = '1s'\nnodes.a = { run = 'true', once = true }";
    for (name, text) in [("both.sh", &*script), ("s.toml", scenario)] {
        std::fs::write(folder.path().join(name), text).unwrap();
    }
    let output = run(&format!("{apart} sh -e both.sh"));
    let kept = "/dev/shm/hogwash-00000001-00000000\n/dev/shm/hogwash-0001869f-00000000\n";
    assert_eq!(text(&output.stdout), kept, "{}", text(&output.stderr));
}
