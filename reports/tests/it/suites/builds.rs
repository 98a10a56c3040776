//! A result belongs to its build.

use super::{MODULE, PACKAGE, POM, Project};

/// The shell's line that starts `fuzz`, and runs `meanwhile` between two of its runs. It ends as `fuzz` does.
fn beside(fuzz: &str, meanwhile: &str) -> String {
    format!(
        ": >../first; hogwash fuzz --jobs 1 --message-format json {fuzz} >../first 2>&1 & own=$!
        until grep -q run-finished ../first; do kill -0 $own || break; sleep 0.01; done
        kill -STOP $own; {meanwhile}; kill -CONT $own; wait $own; code=$?; cat ../first; exit $code"
    )
}

/// The test of `command` fails as long as `file` has the number 20, and passes with 21. A second command prints `meanwhile`.
fn belongs_to_its_build(project: &Project, command: &str, file: &str, seeds: u32, meanwhile: &str) {
    let [fix, undo] = ["s/20/21/", "s/21/20/"].map(|edit| format!("sed -i {edit} {file}"));
    project.expect(&format!("hogwash fuzz --seeds 1 -- {command}"), 1, &["1 failed"]);
    let run = project.expect("ls -d target/hogwash/test-*", 0, &[]);
    let run = run.trim();
    project.expect(&format!("hogwash replay {run}"), 1, &["same history"]);
    project.expect(&fix, 0, &[]);
    project.expect(&format!("hogwash shrink {run}"), 2, &["building the tests again"]);
    project.expect(&format!("{undo}; hogwash fuzz {run} --around --seeds 1"), 1, &["FAILS"]);
    project.expect(&format!("{fix}; hogwash replay {run}"), 3, &["HELD", "DIFFERENT history"]);
    // A command from a store would be a stranger's.
    let elsewhere = format!("cp -r . ../copy; cd ../copy; hogwash replay -q {run}; true");
    let text = project.expect(&elsewhere, 0, &["this runs an older build"]);
    assert!(!text.contains("building"), "{text}");
    let second = format!("{fix}; hogwash fuzz --seeds 1 -- {command}");
    let line =
        format!("{undo}; {}", beside(&format!("--seeds {seeds} --set stalls=off -- {command}"), &second));
    project.expect(&line, 1, &[meanwhile, r#""errors":[]"#, r#""flaky":0"#, r#""passed":0"#]);
}

#[test]
#[ignore = "slow: builds tests in Go"]
fn a_result_of_go_belongs_to_its_build() {
    needs_programs!();
    let test = "package shop\nimport \"testing\"\nfunc TestPrice(t *testing.T) { if price := 20; price != 3*7 { t.Fatal(price) } }\n";
    let Some(project) = Project::with(&[MODULE, ("shop_test.go", test)], "go version") else { return };
    belongs_to_its_build(&project, "go test ./...", "shop_test.go", 40, "1 passed");
}

#[test]
#[ignore = "slow: builds tests in Rust"]
fn a_result_of_cargo_belongs_to_its_build() {
    needs_programs!();
    let files = [PACKAGE, ("src/lib.rs", "#[test]\nfn price() { assert_eq!(20, 3 * 7) }\n")];
    let Some(project) = Project::with(&files, "cargo -V") else { return };
    belongs_to_its_build(&project, "cargo test", "src/lib.rs", 40, "1 passed");
}

#[test]
#[ignore = "needs Maven: `.ci/nightly` runs it"]
fn maven_has_results_that_belong_to_their_build() {
    needs_programs!();
    let file = "src/test/java/PriceTest.java";
    let test = "class PriceTest { @org.junit.jupiter.api.Test void price() { assert 20 == 3 * 7; } }";
    let Some(project) = Project::with(&[("pom.xml", POM), (file, test)], "mvn --batch-mode test-compile")
    else {
        return;
    };
    belongs_to_its_build(&project, "mvn test", file, 3, "another command runs the classes");
}

#[test]
fn a_source_that_changes_between_two_runs_makes_no_test_flaky() {
    needs_programs!();
    let test =
        "import unittest\nclass Shop(unittest.TestCase):\n    def test_price(self): assert 20 == 3 * 7\n";
    let Some(project) = Project::with(&[("test_shop.py", test)], "/usr/bin/python3 -V") else { return };
    let line = beside("--seeds 1000 -- /usr/bin/python3 -m unittest", "sed -i s/20/21/ test_shop.py");
    project.expect(&line, 1, &["test_shop.py` has changed between two runs", r#""flaky":0"#]);
}

#[test]
#[ignore = "slow: four starts of pytest"]
fn the_caches_of_a_run_on_the_host_change_no_history() {
    needs_programs!();
    let files = [
        ("shop.py", "PRICE = 20\n"),
        ("test_shop.py", "import shop\ndef test_price(): assert shop.PRICE == 21\n"),
    ];
    let Some(project) = Project::with(&files, "/usr/bin/python3 -m pytest --version") else { return };
    let pytest = "/usr/bin/python3 -m pytest";
    project.expect(&format!("hogwash fuzz --base 1 --seeds 1 -- {pytest}"), 1, &[]);
    project.expect(&format!("env -u PYTHONDONTWRITEBYTECODE {pytest}; ls __pycache__"), 0, &["shop.cpython"]);
    project.expect("hogwash replay latest", 1, &["same history"]);
}
