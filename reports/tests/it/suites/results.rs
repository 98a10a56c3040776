//! Verdicts come before further runs, and outlast limits, signals and a store that can't be written.

use super::Project;

const UNITTEST: &str = "-- /usr/bin/python3 -m unittest";
const ALL_FAIL: &str = "import unittest
class Orders(unittest.TestCase): pass
for number in range(300): setattr(Orders, f'test_{number}', lambda self: self.fail('no database'))
";

fn project() -> Option<Project> {
    Project::with(&[("test_orders.py", ALL_FAIL)], "/usr/bin/python3 -V")
}

#[test]
fn a_run_that_fails_many_tests_is_stored_once_and_within_the_time_limit() {
    needs_programs!();
    let Some(project) = project() else { return };
    let text = project.expect(&format!("hogwash fuzz --seeds 1 {UNITTEST}"), 1, &["0 passed, 300 failed"]);
    assert_eq!(text.matches("See it: ").count(), 300);
    assert_eq!(project.expect("ls -A target/hogwash | grep -c 'partial\\|^test-'", 0, &[]), "1\n");
    project.expect("hogwash replay latest", 1, &["same history"]);
    // Without the limit, 3600 further runs would show that each test is broken.
    let text = project.expect(
        &format!("hogwash fuzz --jobs 1 --seeds 2 --time-limit 1s {UNITTEST}"),
        1,
        &[" failed\n"],
    );
    assert_eq!(text.matches("See it: ").count(), 300);
}

#[test]
fn verdicts_are_written_before_further_runs_and_a_signal_ends_those() {
    needs_programs!();
    let Some(project) = project() else { return };
    let line = format!(
        ": >../out; hogwash fuzz --jobs 1 --seeds 2 --junit ../tests.xml {UNITTEST} >../out 2>&1 & own=$!
        until grep -q 'so far: 300 tests' ../out; do kill -0 $own || break; sleep 0.01; done
        cp ../tests.xml ../early.xml; kill $own; wait $own; code=$?; cat ../out ../early.xml; exit $code"
    );
    let words = [
        "so far: FAILED test_orders.Orders.test_7:",
        "\n300 tests on 2 seeds: 0 passed",
        r#"tests="300" failures="300""#,
    ];
    project.expect(&line, 130, &words);
}

#[test]
fn a_store_that_cannot_be_written_loses_no_verdict() {
    needs_programs!();
    let Some(project) = project() else { return };
    let fuzz = "hogwash fuzz --seeds 1 --store test_orders.py/runs";
    project.expect(&format!("{fuzz} --junit ../tests.xml {UNITTEST}"), 1, &["isn't stored", "300 failed"]);
    project.expect("cat ../tests.xml", 0, &[r#"failures="300""#]);
    project.expect(&format!("{fuzz} --junit /dev/full {UNITTEST}"), 1, &["cannot be written", "300 failed"]);
}
