//! What all strategies have in common.
#![expect(clippy::disallowed_methods, reason = "tests read files of the machine")]
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]

mod matrix;

use std::process::Command;

/// Redis, which keeps what it has confirmed unless `--set db.env=SYNC=no` is given.
const SCENARIO: &str = r#"
name = "x"
duration = "3s"
drain = "10s"
workload = { client = "redis" }
[nodes.db]
run = """sh -c '
test -d appendonlydir && yes | redis-check-aof --fix appendonlydir/appendonly.aof.manifest
exec redis-server --appendonly yes --appendfsync $SYNC'"""
env = { SYNC = "always" }
domains = { power = "A" }
[[fault]]
at = "2s"
for = "100ms"
inject.power-loss = { domain = "power=A" }
"#;

struct Folder(tempfile::TempDir);

impl Folder {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("x.toml"), SCENARIO).unwrap();
        Self(folder)
    }

    /// Returns the exit code and both outputs.
    fn run(&self, arguments: &str) -> (Option<i32>, String) {
        let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
        command.args(arguments.split(' ')).env("HOGWASH_SHRINK_FOR", "0s").env_remove("GITHUB_ACTIONS");
        let output = command.current_dir(&self.0).output().unwrap();
        (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    }

    #[track_caller]
    fn expect(&self, arguments: &str, code: i32) -> String {
        let (actual, text) = self.run(arguments);
        assert_eq!(actual, Some(code), "{arguments}\n{text}");
        text
    }

    fn read(&self, file: &str) -> String {
        std::fs::read_to_string(self.0.path().join(file)).unwrap()
    }

    /// The run in `out/x.sarif`.
    fn sarif(&self) -> serde_json::Value {
        serde_json::from_str::<serde_json::Value>(&self.read("out/x.sarif")).unwrap()["runs"][0].clone()
    }

    /// The names of the cases in `junit.xml` that have this `element`.
    fn cases(&self, element: &str) -> Vec<String> {
        let text = self.read("junit.xml");
        let file = roxmltree::Document::parse(&text).unwrap();
        let found = file.descendants().filter(|node| node.has_tag_name(element));
        found.map(|node| node.parent().unwrap().attribute("name").unwrap().to_owned()).collect()
    }
}

#[test]
fn a_batch_passes_with_an_unfinished_shard_but_not_with_a_lost_one() {
    needs_programs!();
    let (folder, merge) = (Folder::new(), "merge a b c --partial --junit junit.xml");
    let fuzz = |rest: &str, code| folder.expect(&format!("fuzz x.toml --seeds 4 --jobs 1 {rest}"), code);
    fuzz("--shard 2/3 --store b", 0);
    fuzz("--shard 3/3 --store c --time-limit 0s", 4);
    assert!(folder.expect(merge, 4).contains("ERROR shard 1/3 has left no result"));
    assert_eq!(folder.cases("error"), ["shard 1/3", "shard 3/3"]);
    fuzz("--shard 1/3 --store a", 0);
    fuzz("--shard 3/3 --store c", 0);
    let files = folder.0.path().join("a/.fuzz").read_dir().unwrap().map(|file| file.unwrap().path());
    for journal in files.filter(|path| path.extension().is_some_and(|ending| ending == "jsonl")) {
        let text = std::fs::read_to_string(&journal).unwrap();
        std::fs::write(journal, &text[..text.len() - 2]).unwrap();
    }
    assert!(folder.expect(merge, 0).contains("3 runs: 0 failed"));
    assert_eq!(folder.cases("error"), [""; 0]);
}

#[test]
fn a_sweep_does_not_pass_with_a_lost_shard() {
    let stored = crate::house::root().join(".ci/stored/0.11.0").display().to_string();
    let (folder, merge) = (Folder::new(), "merge --partial --junit junit.xml sweep-1 sweep-2");
    let link =
        |name: &str| std::os::unix::fs::symlink(format!("{stored}/{name}"), folder.0.path().join(name));
    link("sweep-1").unwrap();
    folder.expect(merge, 4);
    assert_eq!(folder.cases("error"), ["shard 2/2"]);
    link("sweep-2").unwrap();
    folder.expect(merge, 0);
    assert_eq!(folder.cases("error"), [""; 0]);
}

#[test]
fn a_survey_does_not_pass_with_a_lost_shard() {
    needs_programs!();
    let (folder, merge) = (Folder::new(), "merge a b --partial --junit junit.xml");
    let survive = "survive x.toml --only crash:db --only power-loss:db --costs none --jobs 1";
    folder.expect(&format!("{survive} --shard 1/2 --store a"), 0);
    folder.expect(merge, 4);
    assert_eq!(folder.cases("error"), ["shard 2/2"]);
    folder.expect(&format!("{survive} --shard 2/2 --store b"), 0);
    folder.expect(merge, 0);
    assert_eq!(folder.cases("error"), [""; 0]);
}

#[test]
fn a_survey_stops_at_its_first_failure_unless_the_baseline_has_that() {
    needs_programs!();
    let folder = Folder::new();
    let survive =
        "survive x.toml --only power-losses --only disks --set db.env=SYNC=no --costs none --jobs 1";
    let text = folder.expect(&format!("{survive} --fail-fast --json first.jsonl"), 1);
    assert!(text.contains("stopped at the first failure") && text.contains("without an answer"), "{text}");
    let text = folder.expect(&format!("{survive} --adopt all.jsonl"), 0);
    assert!(!text.contains("continuing after"), "{text}");
    let text = folder.expect(&format!("{survive} --fail-fast --baseline all.jsonl"), 0);
    assert!(!text.contains("without an answer"), "{text}");
    let text = folder.expect("survive x.toml --from x.toml --fail-fast --baseline all.jsonl", 2);
    assert!(text.contains("leave out `--fail-fast`"), "{text}");
}

#[test]
fn check_takes_the_id_of_a_finding() {
    needs_programs!();
    let (folder, survive) = (Folder::new(), "survive x.toml --costs none --jobs 1");
    folder.expect(&format!("{survive} --set db.env=SYNC=no --only power-loss:db --json a.jsonl"), 1);
    let finding: serde_json::Value =
        serde_json::from_str(folder.read("a.jsonl").lines().next().unwrap()).unwrap();
    let check = format!("{survive} --check {}", finding["id"].as_str().unwrap());
    folder.expect(&format!("{check} --set db.env=SYNC=no"), 1);
    folder.expect(&check, 0);
}

#[test]
fn a_batch_and_its_merge_fail_only_for_what_the_baseline_lacks() {
    needs_programs!();
    let (folder, files) = (Folder::new(), "--junit junit.xml --sarif out/x.sarif");
    let fuzz = |rest: &str, code| folder.expect(&format!("fuzz x.toml --seeds 2 --jobs 1 {rest}"), code);
    let (lossy, first) = ("--set db.env=SYNC=no", || folder.sarif()["results"][0].clone());
    fuzz(&format!("--adopt none.json {files}"), 0);
    assert!(first().is_null() && folder.sarif()["invocations"][0]["executionSuccessful"] == true);
    let text = fuzz(&format!("{lossy} --baseline none.json --fail-fast {files}"), 1);
    assert!(text.contains("the baseline lacks 1 failure") && text.contains("1 run not tried"), "{text}");
    assert_eq!(folder.sarif()["invocations"][0]["executionSuccessful"], false);
    let new = first();
    assert_eq!([&new["level"], &new["ruleId"]], ["error", "law/store"]);
    assert_eq!(new["locations"][0]["physicalLocation"]["artifactLocation"]["uri"], "x.toml");
    fuzz(&format!("{lossy} --adopt known.json"), 0);
    let text = fuzz(&format!("{lossy} --baseline known.json --fail-fast --store a"), 0);
    assert!(text.contains("KNOWN x: store") && !text.contains("not tried"), "{text}");
    folder.expect(&format!("merge a {files}"), 0);
    assert_eq!((folder.cases("failure").len(), folder.cases("skipped").len()), (0, 2));
    assert!(first()["level"] == "warning" && first()["partialFingerprints"] == new["partialFingerprints"]);
    assert!(fuzz("--baseline x.toml", 2).contains("`x.toml` isn't a baseline"));
}

#[test]
fn a_sweep_of_a_fixed_size_is_complete_and_has_no_finds_of_other_faults() {
    needs_programs!();
    let (folder, sweep) = (Folder::new(), "fuzz calm.toml --sweep --jobs 1 --set db.env=SYNC=no");
    std::fs::write(folder.0.path().join("calm.toml"), SCENARIO.split("[[fault]]").next().unwrap()).unwrap();
    folder.expect(&format!("{sweep} --set faults=power --fail-fast"), 1);
    folder.expect(&format!("{sweep} --set faults=crashes --set sweep-runs=3 --sarif out/x.sarif"), 0);
    assert_eq!(folder.sarif()["invocations"][0]["executionSuccessful"], true);
}

#[test]
fn a_sweep_that_a_known_failure_keeps_from_trying_anything_does_not_pass() {
    needs_programs!();
    let (folder, sweep) = (Folder::new(), "fuzz x.toml --sweep --jobs 1 --set db.env=SYNC=no");
    let text = folder.expect(&format!("{sweep} --adopt known.json --sarif out/x.sarif"), 4);
    assert!(text.contains("it fails without any added fault"), "{text}");
    assert_eq!(folder.sarif()["invocations"][0]["executionSuccessful"], false);
}
