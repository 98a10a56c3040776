//! The fault `stall` finds a race in each language, names it, and blames no correct program. The races are model-made.
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]
#![expect(clippy::disallowed_methods, reason = "tests read and write files of the machine")]

use crate::skip::skip;
use serde_json::Value;
use std::process::Command;
use tempfile::TempDir;

const SOURCES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/files/races");

struct Project(TempDir);

impl Project {
    /// Runs `build` in a new folder, with the sources' folder as `$S`. `None` if the host lacks its first word.
    fn built(build: &str) -> Option<Self> {
        let (folder, tool) = (tempfile::tempdir().unwrap(), build.split(' ').next().unwrap());
        let shell = |line: &str| {
            Command::new("sh").args(["-ec", line]).env("S", SOURCES).current_dir(&folder).output().unwrap()
        };
        if !shell(&format!("mkdir app; command -v {tool}")).status.success() {
            skip(format_args!("there is no {tool}"));
            return None;
        }
        let built = shell(build);
        assert!(built.status.success(), "{built:?}");
        Some(Self(folder))
    }

    /// Writes `case.toml`, whose one program runs once.
    fn scenario(&self, run: &str, more: &str) {
        let text = format!(
            "name = \"case\"\nduration = \"2s\"\nnodes.app = {{ run = \"{run}\", files = \"app\", once = true, restart = \"never\" }}\n{more}"
        );
        std::fs::write(self.0.path().join("case.toml"), text).unwrap();
    }

    /// The exit code, and all that it prints.
    fn hogwash(&self, line: &str) -> (i32, String) {
        let output = Command::new(env!("CARGO_BIN_EXE_hogwash"))
            .args(line.split(' '))
            .current_dir(&self.0)
            .output()
            .unwrap();
        (
            output.status.code().unwrap(),
            String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned(),
        )
    }

    /// The first seed that fails.
    fn failing_seed(&self, seeds: u32, wanted: &str) -> Option<u64> {
        let (code, text) = self
            .hogwash(&format!("fuzz --seeds {seeds} --jobs 1 --fail-fast --message-format json {wanted}"));
        let lines = text.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        let seed = lines
            .filter(|line| line["verdicts"]["processes"] == "violated")
            .find_map(|line| line["seed"].as_u64());
        assert_eq!(code, i32::from(seed.is_some()), "{text}");
        seed
    }

    /// Only stalls show the race of `run`, with `MODE` as `racy`. Returns what `shrink` prints.
    fn shows_race(&self, run: &str) -> String {
        self.scenario(&run.replace("MODE", "right"), "");
        assert_eq!(self.failing_seed(4, "case.toml --stalls --check-determinism"), None);
        self.scenario(&run.replace("MODE", "racy"), "");
        assert_eq!(self.failing_seed(2, "case.toml"), None);
        let seed = self.failing_seed(100, "case.toml --stalls").unwrap();
        let (code, text) =
            self.hogwash(&format!("shrink case.toml --seed {seed} --set stalls=on --no-explain --jobs 1"));
        assert!(code == 0 && text.contains("stall at "), "{text}");
        assert!(text.contains("meanwhile, thread "), "{text}");
        assert_eq!(self.hogwash("replay latest").0, 1);
        text
    }
}

#[test]
fn a_race_in_c_is_found_and_named_by_its_line() {
    needs_programs!();
    let Some(project) = Project::built("cc -O -g -pthread -o app/seats $S/seats.c") else { return };
    let text = project.shows_race("./seats MODE");
    assert_eq!(text.matches("stall at ").count(), 1, "{text}");
    assert!(text.contains("sell (seats.c:") && text.contains("work (seats.c:"), "{text}");
}

#[test]
#[ignore = "slow"]
fn a_race_between_static_stripped_processes_is_named_by_its_offset() {
    needs_programs!();
    let Some(project) = Project::built("cc -O -static -s -pthread -o app/seats $S/seats.c") else { return };
    let text = project.shows_race("./seats MODE processes");
    assert!(text.contains("from seats+0x"), "{text}");
}

#[test]
#[ignore = "slow"]
fn a_race_in_stripped_go_is_found_with_the_default_cores() {
    needs_programs!();
    let Some(project) = Project::built("go build -ldflags=-s -o app/seats $S/seats.go") else { return };
    let text = project.shows_race("./seats MODE");
    assert!(text.contains("main.sell (seats.go:"), "{text}");
}

#[test]
#[ignore = "slow"]
fn a_race_in_python_is_found() {
    needs_programs!();
    let Some(project) = Project::built("python3 -V; cp $S/seats.py app") else { return };
    let text = project.shows_race("/usr/bin/python3 -S seats.py MODE");
    assert!(text.contains("in   take (seats.py:") && text.contains("from sell (seats.py:"), "{text}");
}

#[test]
#[ignore = "needs a JDK: `.ci/nightly` runs it"]
fn a_race_in_java_is_found() {
    needs_programs!();
    let Some(project) = Project::built("javac -d app $S/Seats.java") else { return };
    let text = project.shows_race("java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC Seats MODE");
    assert!(text.contains("Seats.sell (Seats.java:"), "{text}");
}

#[test]
fn a_test_program_needs_no_scenario() {
    needs_programs!();
    let Some(project) = Project::built("cc -O -pthread -o app/seats $S/seats.c") else { return };
    assert_eq!(project.failing_seed(4, "-- app/seats right"), None);
    let (code, text) = project.hogwash("fuzz --seeds 100 --fail-fast --jobs 1 -- app/seats racy");
    assert!(code == 1 && text.contains("a seat was sold twice"), "{text}");
    let again = text.split_once(" fuzz --base ").unwrap().1.lines().next().unwrap();
    assert_eq!(project.hogwash(&format!("fuzz --base {again}")).0, 1, "{again}");
    let (code, text) = project.hogwash("fuzz -- app/missing");
    assert!(code == 2 && text.contains("there is no test program `app/missing`"), "{text}");
}

#[test]
fn code_that_checks_itself_is_left_alone_and_named() {
    needs_programs!();
    let Some(project) = Project::built("cc -O -DCHECKS_ITSELF -pthread -o app/seats $S/seats.c") else {
        return;
    };
    project.scenario("./seats right", "");
    assert_eq!(project.hogwash("run case.toml --set stalls=on").0, 0);
    let (_, text) = project.hogwash("events latest --kind note");
    assert!(text.contains("`/seats` at which no thread stalls: it reads its own code"), "{text}");
}

#[test]
fn stalls_keep_to_their_share_and_a_run_without_any_is_not_exercised() {
    needs_programs!();
    let Some(project) = Project::built("cc -O -pthread -o app/seats $S/seats.c") else { return };
    let fault = "[[fault]]\nat = \"0s\"\nfor = \"1s\"\ninject.stall = { role = \"app\", share = 0.003 }";
    project.scenario("./seats right", fault);
    let mut most_ns = 0;
    for seed in 0..6 {
        assert_eq!(project.hogwash(&format!("run case.toml --seed {seed}")).0, 0);
        let (_, text) = project.hogwash("events latest");
        let sum_ns = |kind: &str| -> u64 {
            let lines = text.lines().filter(|line| line.split(' ').nth(2) == Some(kind));
            lines.map(|line| sim::duration_text::parse(line.split(' ').next().unwrap()).unwrap()).sum()
        };
        most_ns = (sum_ns("resume") - sum_ns("stall")).max(most_ns);
    }
    assert!((1_000_000..=3_000_000).contains(&most_ns), "{most_ns}");
    project.scenario("sleep 0.5", fault);
    let (_, text) = project.hogwash("run case.toml --message-format json");
    assert!(text.contains(r#""processes":"not-exercised""#), "{text}");
    let (code, text) = project.hogwash("run case.toml --strict");
    assert!(code == 5 && text.starts_with("NOT JUDGED") && text.contains("no thread stalled"), "{text}");
    let (code, text) = project.hogwash("fuzz --seeds 2 --jobs 1 --stalls -- sleep 0.5");
    assert!(code == 4 && text.contains("0 passed, 2 without their fault"), "{text}");
}

#[test]
fn a_test_that_deadlocks_fails_and_shrinks() {
    needs_programs!();
    let Some(project) = Project::built("cc -O -g -pthread -o app/locks $S/locks.c") else { return };
    let (code, text) = project.hogwash("fuzz --seeds 40 --fail-fast --jobs 1 -- app/locks");
    assert!(code == 1 && text.contains("the program of test-1 hangs"), "{text}");
    let (code, text) = project.hogwash("shrink latest --no-explain --jobs 1");
    assert!(code == 0 && text.contains("transfer (locks.c:"), "{text}");
}

#[test]
fn a_program_that_serves_during_stalls_has_recovered() {
    needs_programs!();
    let Some(project) = Project::built("cc -O -pthread -o app/seats $S/seats.c") else { return };
    let script =
        r#"while ./seats right; do echo '{"fact":"check","name":"sold","ok":true}'; sleep 0.4; done"#;
    std::fs::write(project.0.path().join("app/sell"), script).unwrap();
    let scenario = "name = \"case\"\nduration = \"2s\"\nnodes.app = { run = \"sh sell\", files = \"app\" }";
    std::fs::write(project.0.path().join("case.toml"), scenario).unwrap();
    let (code, text) = project.hogwash("run case.toml --set stalls=on --strict");
    assert!(code == 0 && text.starts_with("HELD"), "{text}");
}

#[test]
#[ignore = "slow: up to 60 seeds"]
fn a_start_with_idle_threads_leaves_the_time_for_a_long_stall() {
    needs_programs!();
    let Some(project) = Project::built("cc -O -pthread -o app/late $S/late.c") else { return };
    project.scenario("./late", "[[fault]]\nat = \"0s\"\nfor = \"400ms\"\ninject.stall = { role = \"app\" }");
    assert!(project.failing_seed(60, "case.toml").is_some());
    for seed in 0..4 {
        project.hogwash(&format!("run case.toml --seed {seed}"));
        let (_, text) = project.hogwash("events latest --kind stall");
        assert!(!text.contains("count_alone"), "{text}");
    }
}

#[test]
#[ignore = "slow: builds a program in Go"]
fn a_channel_operation_in_go_is_a_site() {
    needs_programs!();
    let Some(project) = Project::built("go build -o app/closing $S/closing.go") else { return };
    let text = project.shows_race("./closing MODE");
    assert!(text.contains("a channel operation") && text.contains("main.stop (closing.go:"), "{text}");
}

#[test]
#[ignore = "needs a JDK: `.ci/nightly` runs it"]
fn java_has_sites_behind_a_large_launcher() {
    needs_programs!();
    let build = "javac -version
        { echo 'class Launcher { static int n; static void unused() {'; yes 'n++;' | head -n 1900
          echo '} public static void main(String[] all) throws Exception { Seats.main(all); } }'; } > Launcher.java
        javac -d app Launcher.java $S/Seats.java";
    let Some(project) = Project::built(build) else { return };
    project.scenario("java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC Launcher right", "");
    let has_stall_there = |seed: &u32| {
        assert_eq!(project.hogwash(&format!("run case.toml --set stalls=on --seed {seed}")).0, 0);
        project.hogwash("events latest --kind stall").1.contains("Seats.sell")
    };
    assert!((0..6).filter(has_stall_there).count() >= 4);
}

#[test]
#[ignore = "needs a JDK: `.ci/nightly` runs it"]
fn java_may_spin_through_its_sites() {
    needs_programs!();
    let Some(project) = Project::built("javac -d app $S/Turns.java") else { return };
    project.scenario("java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC Turns", "");
    assert_eq!(project.failing_seed(3, "case.toml --stalls --check-determinism --cpu-limit 20s"), None);
}
