//! Limits of a run count CPU time. A run that reaches one has no verdict, and a slow or suspended host changes nothing.
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]
#![expect(clippy::disallowed_methods, reason = "tests have files and processes of the machine")]

use scenarios::sandbox::{self, Budget, Cut};
use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// `serve` stands for a request. `work` computes briefly in a process of its own, and `toil` never ends.
const TOOLS: &str = r#"
serve() { echo "{\"fact\": \"submit\", \"id\": \"$1\"}"; echo "{\"fact\": \"receive\", \"id\": \"$1\", \"output\": \"ok\"}"; }
work() { i=0; (while [ $i -lt 20000 ]; do i=$((i + 1)); done); }
toil() { while true; do work; done; }
"#;
const CRASH: &str = "[[fault]]\nat = '1s'\nfor = '100ms'\ninject.crash = { nodes = ['db-1'] }\n";
const REACHED: &str = "the run reached its limit of 1s of CPU time (`--cpu-limit`)";

struct Folder(tempfile::TempDir);

impl Folder {
    /// A folder whose `x.toml` has the node `db-1` with this script, and the `rest`.
    fn new(script: &str, rest: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let scenario = format!(
            "name = 'x'\nduration = '4s'\ndrain = '1s'\n[nodes.db]\nrun = 'sh db.sh'\nfiles = 'db.sh'\n{rest}"
        );
        std::fs::write(folder.path().join("x.toml"), scenario).unwrap();
        std::fs::write(folder.path().join("db.sh"), format!("{TOOLS}{script}")).unwrap();
        Self(folder)
    }

    fn start(&self, arguments: &str) -> Child {
        let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
        command.args(arguments.split(' ')).current_dir(&self.0);
        command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
    }

    #[track_caller]
    fn expect(&self, arguments: &str, code: i32, words: &[&str]) -> String {
        ends(self.start(arguments), code, words)
    }
}

#[track_caller]
fn ends(hogwash: Child, code: i32, words: &[&str]) -> String {
    let output = hogwash.wait_with_output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(code), "{text}");
    words.iter().for_each(|words| assert!(text.contains(words), "no `{words}` in: {text}"));
    text
}

fn shell(script: &str) -> Child {
    Command::new("sh").args(["-c", script]).stderr(Stdio::null()).spawn().unwrap()
}

/// Waits until `hogwash` has a child that runs the script, and returns its ID.
fn program_of(hogwash: &Child) -> String {
    let is_script = |id: &&str| {
        std::fs::read_to_string(format!("/proc/{id}/cmdline")).is_ok_and(|line| line.contains("db.sh"))
    };
    loop {
        let threads = std::fs::read_dir(format!("/proc/{}/task", hogwash.id())).unwrap().flatten();
        let children: String =
            threads.flat_map(|one| std::fs::read_to_string(one.path().join("children"))).collect();
        match children.split_whitespace().find(is_script) {
            Some(id) => return id.to_owned(),
            None => std::thread::sleep(Duration::from_millis(1)),
        }
    }
}

#[test]
#[ignore = "slow: it runs real programs"]
fn a_run_that_reaches_its_limit_is_an_error_and_no_failure() {
    needs_programs!();
    let folder = Folder::new("serve 1; toil", "");
    folder.expect("run x.toml --cpu-limit 1s", 4, &["not judged", REACHED]);
    let words = ["ERROR x: ", REACHED, "0 failed, 0 passed, 1 reached a limit"];
    let text = folder.expect("fuzz x.toml --seeds 1 --cpu-limit 1s", 4, &words);
    assert!(!text.contains("FAIL"), "{text}");
    folder.expect(
        "fuzz x.toml --sweep --cpu-limit 1s",
        4,
        &["without any added fault reached a limit", REACHED],
    );
    folder.expect("shrink x.toml --cpu-limit 1s --time-limit 24h", 4, &[REACHED]);
    let text = folder.expect("survive x.toml --cpu-limit 1s", 4, &["no question was asked", REACHED]);
    assert!(!text.contains("doesn't work"), "{text}");
    folder.expect("run x.toml --cpu-limit 0s", 2, &["a run needs some CPU time"]);
}

#[test]
fn shrinking_concludes_nothing_from_a_run_that_reaches_its_limit() {
    needs_programs!();
    let script = "serve 1; [ ! -e begun ] || exit 1; touch begun; sleep 2; toil";
    let arguments = "shrink x.toml --cpu-limit 1s --time-limit 24h --no-explain";
    let text = Folder::new(script, CRASH).expect(arguments, 0, &["a smaller plan is not judged", REACHED]);
    assert!(!text.contains("without its faults"), "{text}");
}

#[test]
#[ignore = "slow: it runs real programs"]
fn a_survey_keeps_its_other_answers_and_is_part_only_what_reached_the_limit() {
    needs_programs!();
    let script = "[ ! -e stopped ] || toil; trap 'touch stopped; exit 0' TERM
        while true; do serve $(date +%s%N); sleep 0.5; done";
    let (folder, survey) =
        (Folder::new(script, ""), "survive x.toml --costs none --only crash:db --only restart:db");
    let words = ["no finding in 1 of 2 questions", "of CPU time", "continues with a higher `--cpu-limit`"];
    folder.expect(&format!("{survey} --cpu-limit 3s"), 4, &words);
    let words = ["continuing after 1 answer", "no finding in 1 of 2 questions", "failed by --strict"];
    folder.expect(&format!("{survey} --time-limit 0s --strict"), 5, &words);
}

#[test]
#[ignore = "slow: it runs real programs"]
fn a_suspended_hogwash_gives_the_same_verdict() {
    needs_programs!();
    let folder = Folder::new("for n in 1 2 3 4 5 6; do work; serve $n; done; exec sleep 99", "");
    let hogwash = folder.start("fuzz x.toml --seeds 1 --cpu-limit 5s");
    let both = format!("{} {}", hogwash.id(), program_of(&hogwash));
    // For longer than the limit, and than a program may hang. The program goes on last.
    let script = format!("kill -STOP {both}; sleep 10; for id in {both}; do kill -CONT $id; sleep 0.3; done");
    shell(&script).wait().unwrap();
    ends(hogwash, 0, &["0 failed, 1 passed"]);
}

#[test]
#[ignore = "slow: it runs real programs"]
fn a_twentieth_of_a_core_gives_the_same_verdict() {
    needs_programs!();
    let folder = Folder::new("for n in $(seq 60); do /bin/true; serve $n; done; exec sleep 99", "");
    let mut hogwash = folder.start("fuzz x.toml --seeds 1 --cpu-limit 2s");
    // The batch has begun. Programs get a turn only while hogwash runs.
    let mut messages = BufReader::new(hogwash.stderr.take().unwrap());
    messages.read_line(&mut String::new()).unwrap();
    let id = hogwash.id();
    let mut throttle =
        shell(&format!("while kill -STOP {id}; do sleep 0.38; kill -CONT {id}; sleep 0.02; done"));
    ends(hogwash, 0, &["0 failed, 1 passed"]);
    throttle.kill().and_then(|()| throttle.wait()).unwrap();
}

#[test]
#[ignore = "slow: it runs real programs"]
fn a_program_that_hangs_without_cpu_time_is_ended() {
    needs_programs!();
    let folder = Folder::new("serve 1; toil", "");
    let hogwash = folder.start("run x.toml");
    shell(&format!("kill -STOP {}", program_of(&hogwash))).wait().unwrap();
    ends(hogwash, 4, &["hangs: the host has blocked it for 9s"]);
}

#[test]
fn a_task_that_blocks_its_thread_is_ended() {
    needs_programs!();
    let (stop, budget) =
        (Arc::new(AtomicBool::new(false)), Budget { cpu: Duration::from_secs(1), ..Budget::default() });
    let stopped = stop.clone();
    let blocks = async move {
        while !stopped.load(Ordering::Relaxed) {
            std::thread::sleep(Duration::from_millis(200));
        }
    };
    let ((), cut) = sandbox::within(budget, &stop, &|| false, || sim::world::block_on(0, blocks));
    assert_eq!(cut, Some(Cut::Blocked { limit_ns: 1_000_000_000 }));
}
