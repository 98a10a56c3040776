//! `hogwash test`, and the flags that all commands have for a system.
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]
#![expect(clippy::disallowed_methods, reason = "tests write files of the machine")]

use crate::survive::is_missing;
use serde_json::{Value, json};
use std::process::Command;

const SYSTEMS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../scenarios/survive/systems");
const REDIS: &str = "services:\n  db: { image: redis, restart: always, command: redis-server --appendonly yes --appendfsync SYNC }\n\
                     x-hogwash: { draw: false, rate: 5/s }\n";

pub(crate) struct Folder(pub(crate) tempfile::TempDir);

impl Folder {
    pub(crate) fn with(files: &[(&str, &str)]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        for (name, text) in files {
            let path = folder.path().join(name);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        }
        Self(folder)
    }

    /// Asserts the exit code of a command and some of what it prints, and returns its standard output.
    #[track_caller]
    pub(crate) fn says(&self, line: &str, code: i32, words: &[&str]) -> String {
        let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
        command.args(line.split(' ')).current_dir(&self.0).env("HOGWASH_ENGINE", "none");
        let output = command.env("XDG_CACHE_HOME", self.0.path().join("cache")).output().unwrap();
        let printed = String::from_utf8(output.stdout).unwrap();
        let all = format!("{printed}{}", String::from_utf8_lossy(&output.stderr));
        let flat = Vec::from_iter(all.split_whitespace()).join(" ");
        let has_words = words.iter().all(|word| flat.contains(word));
        assert!(output.status.code() == Some(code) && has_words, "{line}: {:?}\n{all}", output.status);
        printed
    }

    #[track_caller]
    pub(crate) fn json(&self, line: &str, code: i32) -> Vec<Value> {
        let printed = self.says(&format!("{line} --message-format json"), code, &[]);
        printed.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    fn has_file(&self, name: &str) -> bool {
        let pattern = format!("{}/**/{name}", self.0.path().display());
        glob::glob(&pattern).unwrap().next().is_some()
    }
}

/// The kinds of fault that the batches in `lines` have injected.
fn injected(lines: &[Value]) -> Vec<&str> {
    let batches = lines.iter().filter(|line| line["type"] == "fuzz-finished");
    let kinds = batches.flat_map(|batch| batch["faults"].as_object().unwrap().keys().map(String::as_str));
    std::collections::BTreeSet::from_iter(kinds).into_iter().collect()
}

#[test]
fn only_the_command_line_lets_a_dockerfile_run_on_the_host() {
    needs_programs!();
    let folder = Folder::with(&[
        ("compose.yaml", "services:\n  web: { build: ., ports: ['8000:8000'] }\n"),
        (
            "Dockerfile",
            "FROM python:3\nWORKDIR /app\nCOPY Makefile .\nRUN make\nCMD [\"python3\", \"/app/absent.py\"]\n",
        ),
        ("Makefile", "all:\n\ttouch made\n"),
        ("hogwash.toml", "build = true\n"),
    ]);
    for command in [
        "run .",
        "fuzz . --seeds 1",
        "shrink compose.yaml",
        "check .",
        "survive --list",
        "import --force",
        "test",
    ] {
        for flag in ["", " --no-build"] {
            let mut hogwash = Command::new(env!("CARGO_BIN_EXE_hogwash"));
            hogwash
                .args(format!("{command}{flag}").split(' '))
                .current_dir(&folder.0)
                .env("HOGWASH_ENGINE", "none");
            let output = hogwash.env("XDG_CACHE_HOME", folder.0.path().join("cache")).output().unwrap();
            let said = String::from_utf8_lossy(&output.stderr);
            assert!(
                !said.contains("unexpected argument") && !folder.has_file("made"),
                "{command}{flag}: {said}"
            );
        }
    }
    folder.says("check . --build", 0, &["building web", "a valid system"]);
    assert!(folder.has_file("made"));
}

#[test]
fn the_flags_of_a_system_reach_its_files_and_are_refused_for_anything_else() {
    let compose = "services:\n  web: { command: python3 -m http.server, ports: ['8000:8000'] }\n";
    let folder = Folder::with(&[("compose.yaml", compose), ("broken.yaml", "services: [")]);
    folder.says("check compose.yaml -f broken.yaml", 2, &["broken.yaml"]);
    folder.says("fuzz compose.yaml -f broken.yaml", 2, &["broken.yaml"]);
    folder.says("run steady/baseline --profile more", 2, &["`--profile` is for compose files"]);
    folder.says("fuzz steady/baseline --build", 2, &["`--build` is for compose files"]);
    folder.says("test --without web -- true", 2, &["`--without` is for compose files"]);
}

#[test]
fn a_folder_without_one_system_is_a_usage_error_that_says_what_was_looked_for() {
    Folder::with(&[]).says("test", 2, &["has no compose file (compose.yaml"]);
    let several = Folder::with(&[("one/compose.yaml", REDIS), ("two/compose.yaml", REDIS)]);
    several.says("test", 2, &["one/compose.yaml", "two/compose.yaml"]);
    several.says("test one --faults partition", 2, &["partitions, crashes, power"]);
}

#[test]
fn a_kind_of_fault_that_cannot_apply_gives_no_pass() {
    needs_programs!();
    if is_missing("redis") {
        return;
    }
    let words = ["nothing to push", "NOT JUDGED: no run had a fault of the kind config"];
    let folder = Folder::with(&[("compose.yaml", "services:\n  db: { image: 'redis:7' }\n")]);
    folder.says("test --faults config", 4, &words);
}

#[test]
#[ignore = "slow: it runs a pipeline"]
fn a_pipeline_is_recognised_and_gets_only_the_chosen_faults() {
    needs_programs!();
    if is_missing("redis") {
        return;
    }
    let lines = Folder::with(&[]).json(&format!("test {SYSTEMS}/pipeline --faults crashes"), 1);
    assert_eq!((&lines[0]["subject"], injected(&lines)), (&json!("pipeline"), vec!["crash"]));
    let results = json!([{"name": "seeds", "result": "failed"}, {"name": "sweep", "result": "skipped"}]);
    assert_eq!(lines.last().unwrap()["strategies"], results);
}

#[test]
#[ignore = "slow: it sweeps a server"]
fn a_server_that_syncs_late_fails_for_power_losses_and_passes_crashes() {
    needs_programs!();
    if is_missing("redis") {
        return;
    }
    let folder = Folder::with(&[("compose.yaml", &REDIS.replace("SYNC", "everysec"))]);
    folder.says("test --faults power", 1, &["FAILED"]);
    let lines = folder.json("test --faults crashes --junit all.xml", 0);
    let sweep = lines.iter().rfind(|line| line["type"] == "fuzz-finished").unwrap();
    assert_eq!(injected(&lines), ["crash"]);
    assert!((2..=30).contains(&sweep["runs"].as_u64().unwrap()), "{sweep}");
    let junit = std::fs::read_to_string(folder.0.path().join("all.xml")).unwrap();
    let junit = roxmltree::Document::parse(&junit).unwrap();
    let count = |tag: &str| junit.descendants().filter(|node| node.has_tag_name(tag)).count();
    assert!(count("testsuite") >= 2, "each strategy has a suite");
    assert_eq!(junit.root_element().attribute("tests"), Some(&*count("testcase").to_string()));
}

#[test]
#[ignore = "slow: it rehearses a change"]
fn a_change_is_rehearsed_and_a_command_is_run_as_a_suite() {
    needs_programs!();
    let test =
        "import unittest\nclass T(unittest.TestCase):\n    def test_sum(self): self.assertEqual(1 + 1, 3)\n";
    let folder = Folder::with(&[("test_sum.py", test)]);
    folder.says(
        &format!("test {SYSTEMS}/contacts/new --from {SYSTEMS}/contacts/old"),
        1,
        &["Can it roll out? no."],
    );
    folder.says("test -- python3 -m unittest", 1, &["BROKEN test_sum.T.test_sum"]);
}
