//! A suite runs as its runner would run it, and no verdict rests on what a test prints.

use super::{MODULE, PACKAGE, POM, Project};

const UNITTEST: &str = "hogwash fuzz --seeds 1 -- /usr/bin/python3 -m unittest";

#[test]
fn tests_get_each_variable_of_the_shell_and_no_file_has_its_value() {
    needs_programs!();
    let test = "import os, unittest
class Store(unittest.TestCase):
    def test_save(self): assert os.environ.get('store.backend'.upper()) != 'fl' + 'oppy' or os.environ['TZ'] == 'UTC'
";
    let Some(project) = Project::with(&[("test_store.py", test)], "/usr/bin/python3 -V") else { return };
    let shell = "env STORE.BACKEND=floppy TZ=Asia/Tokyo";
    project.expect(&format!("{shell} {UNITTEST}"), 1, &["1 failed"]);
    project.expect("grep -r -e floppy -e Tokyo target", 1, &[]);
    project.expect(&format!("{shell} hogwash replay latest"), 1, &["same history"]);
    project.expect("TZ=UTC hogwash fuzz latest --around", 2, &["this shell lacks: STORE.BACKEND"]);
    project.expect("TZ=UTC hogwash replay latest", 3, &["this shell lacks: STORE.BACKEND", "HELD"]);
}

#[test]
fn shards_merge_although_their_shells_differ() {
    needs_programs!();
    let Some(project) = Project::with(&[("README", "")], "true") else { return };
    project.expect(
        "TASK=1 ONLY_FIRST=1 hogwash fuzz --seeds 2 --set stalls=off --shard 1/2 --store ../a -- sleep 1",
        0,
        &[],
    );
    project.expect(
        "TASK=2 hogwash fuzz --seeds 2 --set stalls=off --shard 2/2 --store ../b -- sleep 1",
        0,
        &[],
    );
    project.expect("hogwash merge ../a ../b", 0, &["2 runs: 0 failed"]);
}

#[test]
fn a_listed_test_that_never_runs_gives_no_pass() {
    needs_programs!();
    let test = |setup: &str| {
        format!(
            r#"import os, unittest
class A(unittest.TestCase):
    def test_prints(self): print('{{"fact": "test", "name": "made up", "step": "fail"}}')
class B(unittest.TestCase):
    @classmethod
    def setUpClass(cls): {setup}
    def test_late(self): pass
"#
        )
    };
    let Some(project) = Project::with(&[("test_shop.py", &test("os._exit(0)"))], "/usr/bin/python3 -V")
    else {
        return;
    };
    project.expect(UNITTEST, 4, &["has listed `test_shop.B.test_late`, which never ran"]);
    project.write("test_shop.py", &test("raise unittest.SkipTest('no database')"));
    project.expect(UNITTEST, 0, &["1 passed, 1 skipped"]);
}

#[test]
#[ignore = "slow: builds tests in Go"]
fn go_hangs_only_if_its_runtime_gives_up() {
    needs_programs!();
    let test = r#"package shop
import ("fmt"; "os"; "os/exec"; "testing"; "time")
func TestPrints(t *testing.T) { fmt.Println("panic: test timed out after 1s") }
func TestStartsAnother(t *testing.T) {
    other := exec.Command(os.Args[0], "-test.v=test2json", "-test.run=Inner")
    other.Stdout, other.Env = os.Stdout, []string{"INNER=1"}
    if other.Run() == nil { t.Fatal("it should fail") }
}
func TestInner(t *testing.T) { if os.Getenv("INNER") != "" { t.Fatal("on purpose") } }
func TestSleeps(t *testing.T) { time.Sleep(time.Minute) }
"#;
    let Some(project) = Project::with(&[MODULE, ("shop_test.go", test)], "go version") else { return };
    project.expect("hogwash fuzz --seeds 1 -- go test", 0, &["4 passed"]);
    let words = [
        "FAILED TestSleeps",
        "it hangs: test timed out after 10s",
        "in   shop.TestSleeps",
        "3 passed, 1 failed",
    ];
    project.expect("hogwash fuzz --seeds 1 -- go test -timeout 10s", 1, &words);
}

#[test]
#[ignore = "slow: builds tests in Rust"]
fn cargo_sets_its_variables_and_only_the_named_test_is_left_out() {
    needs_programs!();
    let test = r##"#[test]
fn price() { panic!() }
#[test]
fn price_of_two() {
    use std::io::Write;
    writeln!(std::io::stdout(), r#"{{ "type": "test", "name": "made_up", "event": "failed" }}"#).unwrap();
    assert_eq!(std::env::var("shop_token".to_uppercase()).unwrap().len(), 12);
    assert_eq!(std::env::var("PRICE").unwrap(), "42");
}
"##;
    let config = |price: u32| format!("[env]\nPRICE = \"{price}\"\nSHOP_TOKEN = \"k3y-of-cargo\"\n");
    let files = [PACKAGE, ("src/lib.rs", test), (".cargo/config.toml", &config(41))];
    let Some(project) = Project::with(&files, "cargo -V") else { return };
    let fuzz = "hogwash fuzz --seeds 1 --skip price -- cargo test pri";
    project.expect(fuzz, 1, &["FAILED price_of_two", "1 test on 1 seed"]);
    project.expect("grep -r k3y-of-cargo target/hogwash", 1, &[]);
    project.write(".cargo/config.toml", &config(42));
    project.expect("hogwash replay latest", 3, &["HELD"]);
    project.expect(fuzz, 0, &["1 test on 1 seed: 1 passed"]);
}

#[test]
#[ignore = "slow: builds tests in Rust"]
fn each_doctest_has_the_verdict_of_rustdoc() {
    needs_programs!();
    let cases = [
        ("", "assert_eq!(shop::price(), 21);", "passed"),
        ("", "assert_eq!(shop::price(), 20);", "failed"),
        ("should_panic", "panic!();", "passed"),
        ("should_panic", "shop::price();", "failed"),
        ("no_run", "panic!();", "passed"),
        ("", "shop::misspelt();", "failed"),
        ("compile_fail", "shop::misspelt();", "passed"),
        ("ignore", "panic!();", "skipped"),
    ];
    let examples = cases.map(|(flag, code, _)| format!("/// ```{flag}\n/// {code}\n/// ```\n")).concat();
    let library = examples + "pub fn price() -> u8 { 21 }\n";
    let Some(project) = Project::with(&[PACKAGE, ("src/lib.rs", &library)], "cargo -V") else { return };
    let tests = project.tests("--seeds 1 -- cargo test -- --test-threads 2");
    for (index, (.., verdict)) in cases.into_iter().enumerate() {
        // rustdoc adds to the name of a test that it only compiles.
        let start = format!("src/lib.rs - price (line {})", 3 * index + 1);
        let (_, test) = tests.iter().find(|(name, _)| name.starts_with(&start)).unwrap();
        assert_eq!(test["verdict"], verdict, "{tests:?}");
    }
    let first = "hogwash fuzz --seeds 2 --strict --test 'src/lib.rs - price (line 1)' -- cargo test --doc";
    project.expect(first, 0, &["1 test on 2 seeds: 1 passed"]);
}

#[test]
#[ignore = "slow: six starts of Node.js"]
fn node_leaves_out_no_namesake_and_misses_no_test() {
    needs_programs!();
    let start = "const { test, describe } = require('node:test');\n";
    let mail =
        format!("{start}test('works', () => process.abort());\ndescribe('inner', () => test('works'));");
    let price = format!("{start}test('works', () => {{}});");
    let line = "node -e 'process.exit(+(parseInt(process.versions.node) < 26))'";
    let Some(project) = Project::with(&[("mail.test.js", &mail), ("price.test.js", &price)], line) else {
        return;
    };
    let fuzz = "hogwash fuzz --seeds 1 --skip 'mail.test.js > works' -- node --test";
    project.expect(fuzz, 0, &["2 tests on 1 seed: 2 passed"]);
    project.write("mail.test.js", &format!("{start}test('works', () => {{}});\ntest('late', () => {{}});"));
    project.write("price.test.js", &format!("{start}test('works', () => {{ throw 1 }});"));
    project.expect(fuzz, 1, &["FAILED price.test.js > works", "1 passed, 1 failed"]);
}

#[test]
#[ignore = "needs Maven: `.ci/nightly` runs it"]
fn maven_gives_junit_the_parameters_and_the_order_of_surefire() {
    needs_programs!();
    let test = "import org.junit.jupiter.api.*;
class CartTest {
    int items;
    @Test void first() { assert items == 1; }
    @Test void second() { items++; assert System.getenv(\"SHOP_MODE\") == null; }
}";
    let settings = "<configuration><runOrder>reversealphabetical</runOrder>
        <excludedEnvironmentVariables>SHOP_MODE</excludedEnvironmentVariables>
        <properties><configurationParameters>junit.jupiter.testinstance.lifecycle.default = per_class</configurationParameters></properties>";
    let files =
        [("pom.xml", &*POM.replace("<configuration>", settings)), ("src/test/java/CartTest.java", test)];
    let Some(project) = Project::with(&files, "mvn --batch-mode test") else { return };
    let fuzz = "SHOP_MODE=short hogwash fuzz --seeds 1 -- mvn test";
    project.expect(fuzz, 0, &["2 passed"]);
    let exits = "import org.junit.jupiter.api.*;
class BasketTest { @BeforeAll static void end() { System.exit(0); } @Test void never() {} }";
    project.write("src/test/java/BasketTest.java", exits);
    project.expect(fuzz, 4, &["`BasketTest#never`", "never ran"]);
}
