//! Each flag for CI works for each strategy.

use super::{Folder, SCENARIO};
use std::process::Command;

const FILES: &str = "--junit junit.xml --sarif out/x.sarif";

const TESTS: &str = r#"import unittest
class Shop(unittest.TestCase):
    def test_sum(self): pass
    def test_total(self): self.fail("it's \\ wrong")
"#;

const REVIEW: &str = r#"
name = "small"
why = "Three queue replicas on one feed."
horizon = "365d"
seeds = 2
run = { at = "4s", fault = "8s", after = "4s", drain = "10s" }
[topology]
nodes.api = { count = 1, cores = 2 }
nodes.queue = { count = 3, cores = 2, domains = { power = "A" } }
nodes.worker = { count = 1, cores = 4 }
workload = { clients = 2, rate = "4/s" }
[[claim]]
name = "always up"
measure = "downtime"
role = "queue"
failures = 2
target = 1e-7
[[initiating-event]]
name = "feed lost"
per-year = 0.5
down-hours-median = 1
source = "made up for the test"
inject.power-loss = { domain = "power=A" }
[[mitigation]]
name = "syncs"
set = { "queue.durability" = "disk" }
"#;

/// A command that fails, with `FLAGS` where further flags belong.
struct Strategy {
    folder: Folder,
    command: &'static str,
}

impl Strategy {
    fn new(command: &'static str) -> Self {
        let (folder, lossy) = (Folder::new(), SCENARIO.replace("\"always\"", "\"no\""));
        let calm = lossy.split("[[fault]]").next().unwrap();
        for (name, text) in
            [("x.toml", &*lossy), ("calm.toml", calm), ("test_shop.py", TESTS), ("r.toml", REVIEW)]
        {
            std::fs::write(folder.0.path().join(name), text).unwrap();
        }
        Self { folder, command }
    }

    /// Each call has a store of its own, so that it continues no other.
    #[track_caller]
    fn expect(&self, store: &str, flags: &str, code: i32) -> String {
        self.folder.expect(&self.command.replace("FLAGS", &format!("--jobs 1 --store {store} {flags}")), code)
    }

    /// Checks that JUnit and SARIF have findings, and whether those fail. Returns their fingerprints.
    #[track_caller]
    fn findings(&self, fail: bool) -> Vec<serde_json::Value> {
        let results = self.folder.sarif()["results"].as_array().unwrap().clone();
        assert!(!results.is_empty());
        assert_eq!(results.iter().any(|result| result["level"] == "error"), fail, "{results:?}");
        assert_eq!(!self.folder.cases("failure").is_empty(), fail, "{}", self.folder.read("junit.xml"));
        ["junit.xml", "out/x.sarif"].iter().for_each(|name| self.remove(name));
        results.iter().map(|result| result["partialFingerprints"].clone()).collect()
    }

    fn remove(&self, file: &str) {
        std::fs::remove_file(self.folder.0.path().join(file)).unwrap();
    }

    /// Pastes the commands in `text` that accept its failures into a shell.
    fn accept(&self, text: &str) {
        let commands =
            Vec::from_iter(text.lines().filter_map(|line| Some(line.split_once("Accept with: ")?.1)));
        assert!(!commands.is_empty(), "{text}");
        let pasted =
            Command::new("sh").args(["-ec", &commands.join("\n")]).current_dir(&self.folder.0).status();
        assert!(pasted.unwrap().success());
    }

    fn takes_each_flag(&self) {
        let text = self.expect("whole", FILES, 1);
        let found = self.findings(true);
        self.accept(&text);
        let text = self.expect("accepted", &format!("--fail-fast {FILES}"), 0);
        assert!(!text.contains("Accept with"), "{text}");
        assert!(found.iter().all({
            let known = self.findings(false);
            move |one| known.contains(one)
        }));
        self.remove("hogwash-known.jsonl");

        self.expect("fast", &format!("--fail-fast {FILES}"), 1);
        assert_eq!(self.folder.sarif()["invocations"][0]["executionSuccessful"], false);
        self.findings(true);
        self.expect("late", "--time-limit 0s", 4);

        self.expect("adopted", "--adopt known.jsonl", 0);
        self.expect("known", &format!("--baseline known.jsonl {FILES}"), 0);
        self.findings(false);

        for (flags, code) in [("", 1), (" --baseline known.jsonl", 0)] {
            for part in 1..=2 {
                let line = self
                    .command
                    .replace("FLAGS", &format!("--jobs 1 --store {code}-{part} --shard {part}/2{flags}"));
                self.folder.run(&line);
            }
            self.folder.expect(&format!("merge {code}-1 {code}-2 --partial {FILES}"), code);
            self.findings(code == 1);
        }
    }
}

#[test]
#[ignore = "slow: it makes many runs"]
fn seeds_take_each_flag() {
    needs_programs!();
    Strategy::new("fuzz x.toml --seeds 2 FLAGS").takes_each_flag();
}

#[test]
#[ignore = "slow: it makes many runs"]
fn a_sweep_takes_each_flag() {
    needs_programs!();
    Strategy::new("fuzz calm.toml --sweep --set faults=power --set sweep-runs=4 FLAGS").takes_each_flag();
}

#[test]
#[ignore = "slow: it makes many runs"]
fn a_suite_takes_each_flag() {
    needs_programs!();
    Strategy::new("fuzz --seeds 2 --set stalls=off FLAGS -- /usr/bin/python3 -m unittest").takes_each_flag();
}

#[test]
#[ignore = "slow: it makes many runs"]
fn a_survey_takes_each_flag() {
    needs_programs!();
    Strategy::new("survive calm.toml --only power-losses --only disks --costs none FLAGS").takes_each_flag();
}

#[test]
fn a_review_takes_each_flag() {
    Strategy::new("review r.toml FLAGS").takes_each_flag();
}

#[test]
#[ignore = "slow: it makes many runs"]
fn hogwash_test_takes_each_flag() {
    needs_programs!();
    Strategy::new("test calm.toml --faults power --set workload.costs=none FLAGS").takes_each_flag();
}
