//! What hogwash adds to a runner, or takes from it, changes no verdict.

use super::{MODULE, PACKAGE, POM, Project};

const PYTHON: &str = "/usr/bin/python3 -V";
const UNITTEST: &str = "-- /usr/bin/python3 -m unittest";

#[test]
fn unittest_has_its_own_warnings_and_any_name_for_a_test() {
    needs_programs!();
    let test = r#"import unittest, warnings
class Shop(unittest.TestCase):
    def test_case(self): print('{"fact": "Cats sleep."}')
    def test_quiet(self):
        with warnings.catch_warnings(record=True) as seen: warnings.warn("old", DeprecationWarning)
        assert not seen
"#;
    let Some(project) = Project::with(&[("test_shop.py", test)], PYTHON) else { return };
    let words = ["FAILED test_shop.Shop.test_quiet", "1 passed, 1 failed"];
    project.expect(&format!("hogwash fuzz --seeds 1 {UNITTEST}"), 1, &words);
}

#[test]
fn tests_run_today_and_a_command_that_repeats_them_keeps_the_date() {
    needs_programs!();
    let test = "import time, unittest
class Shop(unittest.TestCase):
    def test_licence(self): assert abs(time.time() - int(open('now').read())) > 86400
";
    let Some(project) = Project::with(&[("test_shop.py", test)], PYTHON) else { return };
    project.expect(&format!("date +%s >now; hogwash fuzz --seeds 1 {UNITTEST}"), 1, &["--set start-date=20"]);
    project.expect(&format!("hogwash fuzz --seeds 1 --set start-date=2020-01-01 {UNITTEST}"), 0, &[]);
}

#[test]
fn a_known_failure_keeps_no_other_test_from_running() {
    needs_programs!();
    let test = "import unittest\nclass Shop(unittest.TestCase):\n    def test_a(self): self.fail()\n";
    let Some(project) = Project::with(&[("test_shop.py", test)], PYTHON) else { return };
    let fuzz = |flag: &str| format!("hogwash fuzz --seeds 1 {flag} ../known.jsonl {UNITTEST} -f");
    project.expect(&fuzz("--adopt"), 0, &[]);
    project.write("test_shop.py", &format!("{test}    def test_b(self): self.fail()\n"));
    project.expect(&fuzz("--baseline"), 1, &["FAILED test_shop.Shop.test_b"]);
    project.write("test_shop.py", &format!("{test}    def test_b(self): pass\n"));
    project.expect(&fuzz("--baseline"), 0, &["1 passed"]);
}

#[test]
#[ignore = "slow: seven runs of Python"]
fn a_new_test_may_need_those_before_it() {
    needs_programs!();
    let test = "import unittest\ncart = []\nclass Shop(unittest.TestCase):\n    def test_add(self): cart.append(1)\n";
    let Some(project) = Project::with(&[("test_shop.py", test)], PYTHON) else { return };
    let fuzz = format!("hogwash fuzz --jobs 1 --seeds 2 {UNITTEST}");
    project.expect(&fuzz, 0, &[]);
    project.write("test_shop.py", &format!("{test}    def test_pay(self): assert cart\n"));
    project.expect(&fuzz, 0, &["further seeds: test_shop.Shop.test_pay", "2 passed"]);
}

#[test]
#[ignore = "slow: two starts of pytest"]
fn pytest_passes_only_what_it_has_called() {
    needs_programs!();
    let files = [
        ("test_shop.py", "def test_price(): pass\n"),
        ("test_mail.py", "import pytest\npytest.importorskip('missing')\n"),
    ];
    let Some(project) = Project::with(&files, "/usr/bin/python3 -c 'import pytest'") else { return };
    let fuzz = "hogwash fuzz --seeds 1 -- /usr/bin/python3 -m pytest";
    project.expect(&format!("{fuzz} --setup-only"), 4, &["NOT JUDGED"]);
    project.write("test_till.py", "import missing\n");
    let words = ["FAILED test_till.py", "skipped: test_mail.py", "1 passed"];
    project.expect(&format!("{fuzz} --continue-on-collection-errors"), 1, &words);
}

#[test]
#[ignore = "slow: builds tests in Go"]
fn go_keeps_its_flags_and_has_no_test_that_only_a_line_names() {
    needs_programs!();
    let test = r#"package shop
import ("fmt"; "testing")
var calls int
func TestMain(m *testing.M) { fmt.Println("=== RUN migrations"); m.Run() }
func TestOnce(t *testing.T) { if calls++; calls > 1 { t.Fatal("again") } }
"#;
    let Some(project) = Project::with(&[MODULE, ("shop_test.go", test)], "go version") else { return };
    project.expect("hogwash fuzz --seeds 1 -- go test", 0, &["1 test on 1 seed: 1 passed"]);
    project.expect("GOFLAGS=-count=2 hogwash fuzz --seeds 1 -- go test", 1, &["FAILED TestOnce"]);
    project.expect("GOFLAGS=-exec=env hogwash fuzz -- go test", 2, &["`-exec`"]);
    let fails = |name: &str| format!("func Test{name}(t *testing.T) {{ t.Fatal() }}\n");
    let fuzz = |flag: &str| format!("hogwash fuzz --seeds 1 {flag} ../known.jsonl -- go test -failfast");
    project.write("shop_test.go", &format!("{test}{}{}", fails("Old"), fails("New")));
    project.expect(&format!("{} -run Old", fuzz("--adopt")), 0, &[]);
    project.expect(&fuzz("--baseline"), 1, &["FAILED TestNew"]);
}

#[test]
#[ignore = "slow: builds tests in Rust"]
fn a_runner_of_cargo_is_refused_and_not_dropped() {
    needs_programs!();
    let Some(project) = Project::with(&[PACKAGE, ("src/lib.rs", "#[test] fn price() {}")], "cargo -V") else {
        return;
    };
    let fuzz = "hogwash fuzz --seeds 1 -- cargo test --lib";
    for (target, words) in
        [("x86_64-unknown-linux-gnu", "runner `env STORE=disk`"), ("'cfg(unix)'", "cfg(unix)")]
    {
        project.write(".cargo/config.toml", &format!("target.{target}.runner = 'env STORE=disk'"));
        project.expect(fuzz, 2, &[words]);
    }
    project.expect(&format!("CARGO_TARGET_X86_64_UNKNOWN_LINUX_GNU_RUNNER=env {fuzz}"), 0, &["1 passed"]);
}

#[test]
#[ignore = "slow: two starts of Node.js"]
fn node_passes_no_file_that_an_exit_cuts_off() {
    needs_programs!();
    let test = "const { test } = require('node:test');
test('help', () => process.exit(0));
test('price', () => { throw 1 });";
    let line = "node -e 'process.exit(+(parseInt(process.versions.node) < 26))'";
    let Some(project) = Project::with(&[("cli.test.js", test)], line) else { return };
    let words = ["FAILED cli.test.js > help", "exited with code 0", "FAILED cli.test.js > price"];
    let shell = "AUTO_PIN=0 NODE_OPTIONS=--test-reporter=dot";
    project.expect(&format!("{shell} hogwash fuzz --seeds 1 -- node --test"), 1, &words);
}

#[test]
#[ignore = "needs Maven: `.ci/nightly` runs it"]
fn maven_runs_each_execution_with_its_modules_and_filters() {
    needs_programs!();
    let execution = |id: &str| {
        format!(
            "<execution><id>{id}</id><goals><goal>test</goal></goals><configuration>
            <environmentVariables><STORE>{id}</STORE></environmentVariables></configuration></execution>"
        )
    };
    let both =
        format!("<executions>{}{}</executions><configuration>", execution("default-test"), execution("disk"));
    let test = r#"package shop; import org.junit.jupiter.api.Test;
class TillTest {
    @Test void loads() { assert java.util.ServiceLoader.load(Object.class).stream().count() == 1; }
    @Test void speaks() { assert System.getProperty("user.language").equals("tr") && "I".toLowerCase().equals("i"); }
    @Test void saves() { assert !System.getenv("STORE").equals("disk"); }
}"#;
    let files = [
        (
            "pom.xml",
            &*POM
                .replace("<configuration>", &both)
                .replace("<shop.name>", "<user.language>tr</user.language><shop.name>"),
        ),
        ("src/main/java/module-info.java", "module shop { uses Object; provides Object with shop.Till; }"),
        ("src/main/java/shop/Till.java", "package shop; public class Till {}"),
        ("src/test/java/shop/TillTest.java", test),
    ];
    let Some(project) = Project::with(&files, "mvn --batch-mode test-compile") else { return };
    let fuzz = "hogwash fuzz --seeds 1 -- mvn -q test '-Dtest=*Test,!legacy/TillTest'";
    project.expect(fuzz, 1, &[":shop.TillTest#saves", "5 passed, 1 failed"]);
    project.write("pom.xml", &POM.replace("<argLine>-Dshop.size=3</argLine>", "<forkCount>0</forkCount>"));
    project.write("src/test/java/shop/TillTest.java", &test.replace("assert", "assert true ||"));
    project.expect(fuzz, 2, &["Surefire has run tests on the host"]);
}
