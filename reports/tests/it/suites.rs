//! `fuzz -- COMMAND` gives each test of a project a verdict, a cause and a command. The suites are model-made.
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]
#![expect(clippy::disallowed_methods, reason = "projects are files")]

mod builds;
mod choices;
mod results;
mod runners;

use crate::skip::skip;
use serde_json::Value;
use std::collections::BTreeMap;
use std::process::Command;
use tempfile::TempDir;

const SOURCES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/files/suites");

const PACKAGE: (&str, &str) =
    ("Cargo.toml", "[package]\nname = \"shop\"\nedition = \"2024\"\nversion = \"1.0.0\"\n[workspace]\n");
const MODULE: (&str, &str) = ("go.mod", "module shop\ngo 1.27\n");
const POM: &str = include_str!("../files/suites/java/pom.xml");

pub(crate) struct Project(TempDir);

impl Project {
    /// A copy of the suite `name`. `None` if the shell's `line` fails, since the host lacks a program.
    fn of(name: &str, line: &str) -> Option<Self> {
        let project = Self(tempfile::tempdir().unwrap());
        project.expect(&format!("mkdir shop; cp -r '{SOURCES}/{name}/.' shop"), 0, &[]);
        project.needing(line)
    }

    /// The same for a suite of these `files`.
    pub(crate) fn with(files: &[(&str, &str)], line: &str) -> Option<Self> {
        let project = Self(tempfile::tempdir().unwrap());
        files.iter().for_each(|(name, text)| project.write(name, text));
        project.needing(line)
    }

    fn needing(self, line: &str) -> Option<Self> {
        if self.shell(line).0 != 0 {
            skip(format_args!("`{line}` fails"));
            return None;
        }
        Some(self)
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.0.path().join("shop").join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }

    /// The exit code of `line`, and all that it prints.
    pub(crate) fn shell(&self, line: &str) -> (i32, String) {
        let own = std::path::Path::new(env!("CARGO_BIN_EXE_hogwash")).parent().unwrap().display();
        let mut shell = Command::new("sh");
        shell
            .args(["-c", &format!("[ ! -d shop ] || cd shop; PATH='{own}':$PATH; {line}")])
            .current_dir(&self.0);
        let output = shell.env_remove("CARGO_MANIFEST_DIR").env_remove("CARGO_TARGET_DIR").output().unwrap();
        (
            output.status.code().unwrap(),
            String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned(),
        )
    }

    #[track_caller]
    fn expect(&self, line: &str, code: i32, words: &[&str]) -> String {
        let (actual, text) = self.shell(line);
        assert_eq!(actual, code, "{line}: {text}");
        words.iter().for_each(|words| assert!(text.contains(words), "no `{words}` in: {text}"));
        text
    }

    /// The tests of a fuzzing that has failures, by name.
    #[track_caller]
    fn tests(&self, arguments: &str) -> BTreeMap<String, Value> {
        let text = self.expect(&format!("hogwash fuzz --jobs 1 --message-format json {arguments}"), 1, &[]);
        let lines = text.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        lines
            .filter(|line| line["type"] == "test")
            .map(|line| (line["name"].as_str().unwrap().to_owned(), line))
            .collect()
    }

    /// Checks that `test` is flaky for a cause of this `kind`, and that its command fails it alone, with `words`.
    #[track_caller]
    fn is_flaky(&self, test: &Value, kind: &str, words: &str) {
        assert!(test["verdict"] == "flaky" && test["cause"]["kind"] == kind, "{test}");
        assert!(test["message"].as_str().unwrap().contains(words), "{test}");
        let report = format!("hogwash report '{}' --format json", test["run"].as_str().unwrap());
        self.expect(&report, 0, &[r#""id":"flake""#]);
        self.expect(test["reproduce"].as_str().unwrap(), 1, &[words, "1 test on 1 seed: 0 passed, 1 failed"]);
    }
}

/// Whether the pause that fails `test` is as long as the 50 ms that the test has to spare.
fn needs_its_margin(test: &Value) -> bool {
    (45_000_000..=60_000_000).contains(&test["cause"]["delay-ns"].as_u64().unwrap())
}

#[test]
fn unittest_has_a_verdict_and_a_junit_case_for_each_test() {
    needs_programs!();
    let Some(project) = Project::of("python", "/usr/bin/python3 -V") else { return };
    let fuzz = "hogwash fuzz --jobs 1 --seeds 1 --skip test_shop.Shop.test_offer --junit tests.xml -- /usr/bin/python3 -m unittest";
    let words = [
        "FAILED test_shop.Shop.test_broken",
        "test_shop.py:11: AssertionError: None != 'short'",
        "FAILED test_shop.Shop.test_hang",
        "in   test_hang (test_shop.py:14)",
        "4 tests on 1 seed: 1 passed, 2 failed, 1 skipped",
    ];
    project.expect(fuzz, 1, &words);
    project.expect(
        "cat tests.xml",
        0,
        &[r#"tests="4" failures="2""#, r#"name="test_shop.Shop.test_price""#, "no database"],
    );
    let one = |name: &str| {
        format!("hogwash fuzz --seeds 1 --test test_shop.Shop.{name} -- /usr/bin/python3 -m unittest")
    };
    project.expect(&format!("SHOP_MODE=short {}", one("test_broken")), 0, &["1 passed"]);
    project.expect(&one("test_orders"), 4, &["NOT JUDGED", "is skipped: no database"]);
    project.expect(&one("test_misspelt"), 4, &["NOT JUDGED"]);
}

#[test]
#[ignore = "slow: about 50 runs of Python"]
fn a_test_is_broken_only_after_twelve_seeds_and_timeouts_end_in_either_order() {
    needs_programs!();
    let Some(project) = Project::of("ties", "/usr/bin/python3 -V") else { return };
    let words = [
        "BROKEN test_ties.Ties.test_broken: fails 20 of 20 runs",
        "FLAKY test_ties.Ties.test_dice",
        "FLAKY test_ties.Ties.test_timeouts",
        "If it passes without hogwash",
    ];
    project.expect(
        "hogwash fuzz --jobs 1 --seeds 8 --set stalls=off -- /usr/bin/python3 -m unittest",
        1,
        &words,
    );
}

#[test]
fn a_lone_thread_gets_pauses_on_the_seeds_with_long_stalls() {
    needs_programs!();
    let Some(project) = Project::of("ties", "true") else { return };
    let text =
        project.expect("hogwash fuzz --jobs 1 --base 19 --seeds 3 -- sleep 60", 0, &["3 runs: 0 failed"]);
    assert!(!text.contains(" 0 passed"), "{text}");
}

#[test]
#[ignore = "slow: about 60 runs of pytest"]
fn pytest_says_how_slow_a_machine_must_be() {
    needs_programs!();
    let Some(project) = Project::of("python", "/usr/bin/python3 -m pytest --version") else { return };
    let tests = project.tests("--seeds 12 -- /usr/bin/python3 -m pytest -k 'offer or price'");
    let offer = &tests["test_shop.py::Shop::test_offer"];
    project.is_flaky(offer, "slow-machine", "test_shop.py:19: AssertionError");
    assert!(needs_its_margin(offer) && tests.len() == 2, "{tests:?}");
    project.expect(
        "echo 'def test(:' >test_new.py; hogwash fuzz -- /usr/bin/python3 -m pytest",
        2,
        &["SyntaxError"],
    );
}

#[test]
#[ignore = "slow: about 300 runs of Python"]
fn a_cause_tells_a_longer_sleep_from_a_fix_and_an_order_from_chance() {
    needs_programs!();
    let Some(project) = Project::of("flakes", "/usr/bin/python3 -V") else { return };
    let tests = project.tests("--seeds 24 -- /usr/bin/python3 -m unittest");
    let test = |name: &str| &tests[&format!("test_flakes.Flakes.test_{name}")];
    for (name, margin_ms) in [("sleep", 50), ("longer_sleep", 200), ("timeout", 50)] {
        project.is_flaky(test(name), "slow-machine", "AssertionError");
        let delay_ms = test(name)["cause"]["delay-ns"].as_u64().unwrap() / 1_000_000;
        assert!(delay_ms.abs_diff(margin_ms) <= margin_ms / 10, "{}", test(name));
    }
    assert_eq!(test("join")["verdict"], "passed");
    project.is_flaky(test("dice"), "chance", "not less than 0.5");
    project.is_flaky(test("no_wait"), "race", "test_flakes.py:27: ");
    let cause = &test("no_wait")["cause"];
    assert!(
        cause["passes-with-stalls"] == true && cause["stalls"].to_string().contains("test_no_wait"),
        "{cause}"
    );
}

#[test]
#[ignore = "slow: builds tests in Go"]
fn go_has_each_kind_of_flake_also_behind_long_tests() {
    needs_programs!();
    let Some(project) = Project::of("go", "go version") else { return };
    let tests = project.tests("--seeds 36 -- go test ./pool");
    project.is_flaky(&tests["TestRace"], "race", "pool_test.go:27: count = ");
    assert!(tests["TestRace"]["cause"]["stalls"].to_string().contains("(pool_test.go:21)"), "{tests:?}");
    project.is_flaky(&tests["TestLease"], "slow-machine", "the lease has run out");
    assert!(needs_its_margin(&tests["TestLease"]), "{tests:?}");
    assert!(tests["TestSlow"]["verdict"] == "passed" && !tests.contains_key("TestGroup"), "{tests:?}");
    project.is_flaky(&tests["TestGroup/dice"], "chance", "unlucky");
    project.expect("echo 'func TestNew(t *testing.T) {}' >>pool/pool_test.go", 0, &[]);
    let tests = project.tests("--seeds 36 -- go test ./pool");
    assert_eq!([&tests["TestNew"]["runs"], &tests["TestSlow"]["runs"]], [72, 36]);
    project.expect("echo 'func {' >>pool/pool.go; hogwash fuzz -- go test ./...", 2, &["pool.go:23"]);
}

#[test]
#[ignore = "slow: builds tests in Go"]
fn go_goes_on_after_a_hang_or_a_panic_and_finds_leaks() {
    needs_programs!();
    let Some(project) = Project::of("go", "go help testflag | grep -e -skip") else { return };
    let words = [
        "BROKEN TestHang",
        "receives from a channel\n         in   shop/other.TestHang (other_test.go:11)",
        "it crashes: panic: no such worker",
        "BROKEN TestLeak",
        "sends to a channel\n         in   shop/other.TestLeak.func1 (other_test.go:18)",
        "4 tests on 3 seeds: 1 passed, 3 broken",
    ];
    project.expect("SHOP_MODE=short hogwash fuzz --jobs 1 --seeds 3 --leaks -- go test ./other", 1, &words);
    project.expect("hogwash fuzz --seeds 2 -- go test ./... -run Leak", 0, &["1 test on 2 seeds: 1 passed"]);
    project.expect("hogwash fuzz --strict -- go test ./... -run Variable", 4, &["set SHOP_MODE"]);
}

#[test]
#[ignore = "slow: builds tests in Go"]
fn a_goroutine_that_stays_busy_hangs_or_leaks() {
    needs_programs!();
    let Some(project) = Project::of("go", "go version") else { return };
    let words = [
        "it hasn't ended within 5s",
        "runs\n         in   shop/busy.TestSpins (busy_test.go:1",
        "runs\n         in   shop/busy.TestYields (busy_test.go:19)",
        "it has been busy for 500ms",
        "FAILED TestRetries",
        "4 tests on 1 seed: 1 passed, 3 failed",
    ];
    project.expect("hogwash fuzz --seeds 1 --leaks --set drain=5s -- go test ./busy", 1, &words);
}

#[test]
#[ignore = "slow: builds tests in Go"]
fn goroutines_with_short_sleeps_take_turns_and_never_stall_in_the_runtime() {
    needs_programs!();
    let Some(project) = Project::of("go", "go test -c ./timing") else { return };
    project.expect("hogwash fuzz --seeds 3 --set stalls=off --test TestShortSleeps -- ./timing.test", 0, &[]);
    let run =
        "hogwash run target/hogwash/.tests/*.toml --set test.tests=TestRaceAndSleep --set stalls=on --seed";
    let line =
        format!("for seed in $(seq 12); do {run} $seed; hogwash events latest --kind stall; done; true");
    let text = project.expect(&line, 0, &["an atomic instruction stack="]);
    assert!(!text.contains("an atomic instruction stack=runtime."), "{text}");
}

#[test]
#[ignore = "slow: builds tests in Go"]
fn a_cause_does_not_depend_on_the_seed_that_fails_first() {
    needs_programs!();
    let Some(project) = Project::of("go", "go test -c ./timing") else { return };
    // These fail first by one long stall, and by five brief ones.
    for (flags, name, kind) in
        [("--base 15", "TestRaceAndSleep", "race"), ("--base 54 --stalls", "TestShortMargin", "slow-machine")]
    {
        let tests = project.tests(&format!("{flags} --fail-fast --test {name} -- ./timing.test"));
        project.is_flaky(&tests[name], kind, "not done");
    }
}

#[test]
#[ignore = "slow: builds tests in Go"]
fn go_test_keeps_its_events_and_coverage() {
    needs_programs!();
    let Some(project) = Project::of("go", "go version") else { return };
    let line = "go test -json -coverprofile=../cover.out -exec \"hogwash fuzz --jobs 1 --store $PWD/../runs --\" ./pool";
    let text = project.expect(line, 1, &["FLAKY TestRace"]);
    let events = Vec::from_iter(text.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()));
    let has = |test: &str, action: &str| {
        events.iter().any(|event| event["Test"] == test && event["Action"] == action)
    };
    assert!(has("TestRace", "fail") && has("TestGroup/fine", "pass") && !has("TestRace", "pass"), "{text}");
    project.expect("cat ../cover.out", 0, &["shop/pool/pool.go:18."]);
    assert_eq!(project.expect("ls pool", 0, &[]), "pool.go\npool_test.go\n");
    let with = |flag: &str| line.replace(" --\"", &format!(" {flag} $PWD/../known.jsonl --\""));
    project.expect(&with("--adopt"), 0, &["KNOWN TestRace"]);
    assert!(!project.expect(&with("--baseline"), 0, &["KNOWN TestRace"]).contains(r#""Action":"fail""#));
}

#[test]
#[ignore = "slow: builds tests in Rust"]
fn cargo_is_a_command_and_has_hogwash_as_its_runner() {
    needs_programs!();
    let manifest =
        r#"printf '[package]\nname = "shop"\nedition = "2021"\nversion = "1.0.0"\n' >Cargo.toml; cargo -V"#;
    let Some(project) = Project::of("rust", manifest) else { return };
    let tests = project.tests("--seeds 40 -- cargo test");
    project.is_flaky(&tests["race"], "race", "src/lib.rs:14:5: assertion");
    assert!(tests["race"]["cause"]["stalls"].to_string().contains("(lib.rs:"), "{tests:?}");
    assert_eq!([&tests["variables"]["verdict"], &tests["orders"]["verdict"]], ["passed", "skipped"]);
    let line = "XDG_CACHE_HOME=$PWD/../cache CARGO_TARGET_X86_64_UNKNOWN_LINUX_GNU_RUNNER='hogwash fuzz --jobs 1 --seeds 40 --' cargo test --lib";
    project.expect(
        &format!("rm -r target/hogwash; {line}"),
        1,
        &["test race ... FAILED", "test variables ... ok"],
    );
    project.expect("test -e target/hogwash", 1, &[]);
}

#[test]
#[ignore = "slow: about 50 runs of Node.js"]
fn node_names_a_test_by_its_file_and_groups() {
    needs_programs!();
    let Some(project) =
        Project::of("node", "node -e 'process.exit(+(parseInt(process.versions.node) < 20))'")
    else {
        return;
    };
    let tests = project.tests("--seeds 12 -- node --test");
    project.is_flaky(
        &tests["shop.test.mjs > shop > keeps an offer"],
        "slow-machine",
        "shop.test.mjs:10: the offer",
    );
    assert!(tests["shop.test.mjs > shop > adds"]["verdict"] == "passed" && tests.len() == 3, "{tests:?}");
}

#[test]
#[ignore = "slow: about ten starts of Node.js"]
fn node_blames_only_the_test_that_hangs_or_exits() {
    needs_programs!();
    let line = "node -e 'process.exit(+(parseInt(process.versions.node) < 26))'";
    let Some(project) = Project::of("node-ends", line) else { return };
    let tests = project.tests("--seeds 1 -- node --test");
    let ends = Vec::from_iter(tests.iter().map(|(name, test)| (name.as_str(), test["failure"].as_str())));
    let expected = [
        ("a.test.mjs > follows", None),
        ("a.test.mjs > hangs", Some("hang")),
        ("a.test.mjs > side by side > fast > waits", None),
        ("a.test.mjs > side by side > slow > waits", None),
        ("b.test.mjs > adds", None),
        ("b.test.mjs > exits", Some("crash")),
        ("b.test.mjs > follows", None),
    ];
    assert_eq!(ends, expected);
    project.expect("hogwash fuzz --seeds 1 -- node --test --test-name-pattern=misspelt", 4, &["NOT JUDGED"]);
}

#[test]
#[ignore = "slow: two starts of Node.js"]
fn node_blames_a_test_for_an_assertion_after_its_end() {
    needs_programs!();
    let line = "node -e 'process.exit(+(parseInt(process.versions.node) < 26))'";
    let Some(project) = Project::of("node-late", line) else { return };
    let words = [
        "FAILED late.test.mjs > ends early",
        "late.test.mjs:5: after the test's end: AssertionError",
        "1 !== 2",
        "2 tests on 1 seed: 1 passed, 1 failed",
    ];
    project.expect("hogwash fuzz --seeds 1 -- node --test", 1, &words);
}

#[test]
#[ignore = "needs Maven: `.ci/nightly` runs it"]
fn maven_gives_its_tests_what_surefire_would() {
    needs_programs!();
    let Some(project) = Project::of("java", "mvn --batch-mode test-compile") else { return };
    let tests = project.tests("--seeds 12 -- mvn test");
    project.is_flaky(&tests["shop.ShopTest#race"], "race", "ShopTest.java:23: ");
    assert_eq!(tests["shop.ShopTest#properties"]["verdict"], "passed");
}
