//! `record --from` and `survive --from` say which changed lines have run.
#![expect(clippy::unwrap_used, clippy::disallowed_methods, reason = "a test may panic, and has files")]

use serde_json::{Value, json};
use std::process::Command;
use tempfile::TempDir;

const RECORD: &str = "hogwash record --from ../old --json ../out";
const SURVIVE: &str = "hogwash survive --from ../old --jobs 1 --set workload.regressions=off";

/// Has the folders `old` and `new`.
struct Project(TempDir);

impl Project {
    /// The lines of `file` with `NEW` are the change. `build` runs in both versions.
    fn new(file: &str, command: &str, build: &str) -> Self {
        let project = Self(tempfile::tempdir().unwrap());
        std::fs::create_dir_all(project.0.path().join("new/app")).unwrap();
        let script = format!(
            r#"cp "$FILES/{file}" app; cp "$FILES/requests.hurl" .
            sed 's|COMMAND|{command}|' "$FILES/compose.yaml" >compose.yaml
            cp -R . ../old; if grep -q NEW app/{file}; then sed -i s/NEW/OLD/ ../old/app/{file}; fi
            for version in old new; do (cd ../$version/app; {build}); done"#
        );
        project.run(&script, 0, &[]);
        project
    }

    /// Both versions are equal.
    fn bank() -> Self {
        let build = r#"cp "$FILES/bank.hurl" ../requests.hurl; mkdir site-packages
            printf 'def fee():\n    return 1\n' >site-packages/fees.py"#;
        Self::new("bank.py", "python3 -S -B bank.py", build)
    }

    /// Asserts the exit code of `script`, and that its output has `words`.
    #[track_caller]
    fn run(&self, script: &str, code: i32, words: &[&str]) -> String {
        let start = r#"hogwash() { "$HOGWASH" --store ../store "$@"; }; exec 2>&1"#;
        let output = Command::new("sh")
            .args(["-ec", &format!("{}\n{start}\n{script}", crate::STRICT_SED)])
            .current_dir(self.0.path().join("new"))
            .env("HOGWASH", env!("CARGO_BIN_EXE_hogwash"))
            .env("FILES", concat!(env!("CARGO_MANIFEST_DIR"), "/tests/files/reach"))
            .output()
            .unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        assert_eq!(output.status.code(), Some(code), "{text}");
        words.iter().for_each(|words| assert!(text.contains(words), "no `{words}` in: {text}"));
        text
    }

    /// Each operation with its changed functions, by the last [`RECORD`].
    fn functions(&self) -> Value {
        let reach: Value =
            serde_json::from_slice(&std::fs::read(self.0.path().join("out")).unwrap()).unwrap();
        let names =
            |all: &Value| Value::from_iter(all.as_array().unwrap().iter().map(|one| one["name"].clone()));
        reach["operations"].as_object().unwrap().iter().map(|(name, all)| (name, names(all))).collect()
    }

    /// A shop changes a declaration, a branch that isn't taken, a line that runs, and a function behind a link.
    #[track_caller]
    fn assert_shop(&self, file: &str, [declaration, branch, linked]: [usize; 3]) {
        let unreached =
            format!("not reached:\n  app/{file}:{branch} in price\n  app/{file}:{linked} in refund\n\n");
        let declared = format!(
            "not judged, since hogwash can't tell whether they ran:\n  declarations: app/{file}:{declaration}\n"
        );
        let offer = "GET http://localhost:8000/refund\n  HTTP 200";
        self.run(RECORD, 0, &["? 1 of 3 changed lines;", &unreached, &declared, offer]);
        assert_eq!(self.functions(), json!({"GET /price": ["price"], "GET /total": ["price"]}));
    }

    /// The shop's condition in that `line` gets another limit. `build` makes its program.
    #[track_caller]
    fn assert_condition(&self, file: &str, line: usize, build: &str) {
        let with_limits = |[old, new]: [u8; 2]| {
            let edit = |limit| format!("sed -i -E '/^ +if |^\tif /s/> [0-9]+/> {limit}/' {file}; {build}");
            format!("(cd ../old/app; {}); (cd app; {}); {RECORD}", edit(old), edit(new))
        };
        let place = format!("both ways:\n  app/{file}:{line} in price: ");
        self.run(&with_limits([21, 30]), 0, &[&place, "no request takes its branch"]);
        self.run(&with_limits([2, 1]), 0, &[&place, "every request that gets there takes its branch"]);
    }
}

fn has(program: &str) -> bool {
    let found = Command::new(program).arg("--help").output();
    found.inspect_err(|_| crate::skip::skip(format_args!("there is no {program}"))).is_ok()
}

#[test]
fn python_is_measured_also_with_a_byte_order_mark_and_crlf() {
    needs_programs!();
    let project = Project::new("shop.py", "python3 -S shop.py", "true");
    project.run(r"sed -i '1s/^/\xef\xbb\xbf/; s/$/\r/' app/shop.py", 0, &[]);
    project.assert_shop("shop.py", [3, 8, 16]);
}

#[test]
fn node_is_measured() {
    needs_programs!();
    if has("node") {
        Project::new("shop.js", "node shop.js", "true").assert_shop("shop.js", [3, 8, 16]);
    }
}

#[test]
fn a_bundle_is_measured_through_its_source_map_and_not_without() {
    needs_programs!();
    if has("node") {
        let project =
            Project::new("shop.js", "node bundle.js", r#"mv shop.js shop.ts; node "$FILES/bundle.js""#);
        project.assert_shop("shop.ts", [3, 8, 16]);
        let words = ["minified, without a source map: app/bundle.js", "has this version: app/shop.ts"];
        project.run(&format!("rm ../*/app/bundle.js.map; {RECORD}"), 0, &words);
    }
}

#[test]
fn ruby_is_measured() {
    needs_programs!();
    if has("ruby") {
        Project::new("shop.rb", "ruby --disable-gems shop.rb", "true").assert_shop("shop.rb", [3, 7, 16]);
    }
}

#[test]
fn php_is_measured() {
    needs_programs!();
    if has("php") {
        Project::new("shop.php", "php -n -S 0.0.0.0:8000 shop.php", "true")
            .assert_shop("shop.php", [4, 9, 20]);
    }
}

#[test]
#[ignore = "slow: it measures both versions in six languages"]
fn a_changed_condition_that_goes_one_way_is_named_in_each_language() {
    needs_programs!();
    let jar = "javac -d . Shop.java; jar cfe shop.jar shop.Shop shop; rm -r shop";
    for (program, file, command, build, line) in [
        ("python3", "shop.py", "python3 -S shop.py", "true", 7),
        ("node", "shop.js", "node shop.js", "true", 7),
        ("ruby", "shop.rb", "ruby --disable-gems shop.rb", "true", 6),
        ("php", "shop.php", "php -n -S 0.0.0.0:8000 shop.php", "true", 8),
        ("go", "shop.go", "/app/shop", "go build shop.go", 12),
        ("javac", "Shop.java", "java -jar shop.jar", jar, 10),
    ] {
        if has(program) {
            Project::new(file, command, "true").assert_condition(file, line, build);
        }
    }
}

#[test]
fn a_removed_check_gets_no_plain_yes_until_a_request_meets_it() {
    needs_programs!();
    let project = Project::bank();
    let words = [
        "Can it roll out? yes, but a changed condition isn't tested both ways",
        "1 of 1 changed line; 1 changed condition not tested both ways",
        "app/bank.py:36 in Handler.do_POST: no request takes its branch",
    ];
    let check = r"sed -i '35a\        if int(wallet) > 99:\n            return self.answer(404, {})' ../old/app/bank.py";
    project.run(&format!("{check}; {SURVIVE} --json ../json"), 0, &words);
    project.run("cat ../json", 0, &[r#""kind":"one-sided""#, r#""old-line":36"#, r#""branch":"never""#]);
    let unknown = r"printf '\nPOST http://localhost:8000/wallets/100/deposit\nAuthorization: Bearer {{token}}\nHTTP 200\n'";
    let text = project.run(&format!("{unknown} >>requests.hurl; {RECORD}"), 0, &["? 1 of 1 changed line\n"]);
    assert!(!text.contains("both ways"), "{text}");
}

#[test]
fn a_check_in_one_line_is_tested_if_a_request_skips_what_follows_it() {
    needs_programs!();
    for (path, is_listed) in [("/other", true), ("/total", false)] {
        let project = Project::new("shop.py", "python3 -S shop.py", "true");
        let check = format!(r#"sed -i '7i\    if path == "{path}": return ""' ../old/app/shop.py"#);
        let text = project.run(&format!("{check}; {RECORD}"), 0, &[]);
        assert_eq!(text.contains("app/shop.py:7 in price: hogwash can't see"), is_listed, "{text}");
    }
}

#[test]
fn a_removed_check_is_named_if_the_old_version_fails_the_requests_that_would_get_there() {
    needs_programs!();
    let project = Project::new("shop.py", "python3 -S shop.py", "true");
    let refuse = r#"sed -i 's|only(200)|only(200 if route or self.path == "/about" else 404)|' app/shop.py ../old/app/shop.py"#;
    let rename = "sed -i 's|/price|/cost|; s|/total|/sum|' app/shop.py requests.hurl";
    let script = format!("{refuse}; {rename}; sed -i 7,8d app/shop.py; {RECORD}");
    project.run(&script, 0, &["app/shop.py:7: hogwash can't see"]);
}

#[test]
fn a_callback_in_a_removed_condition_does_not_hide_it() {
    needs_programs!();
    if has("node") {
        let edit = "sed -i '7s/path.length > 20/[].some((other) => other === path)/' ../old/app/shop.js";
        let words = ["app/shop.js:7 in price: no request takes its branch"];
        Project::new("shop.js", "node shop.js", "true").run(&format!("{edit}; {RECORD}"), 0, &words);
    }
}

/// A project whose `command` runs one of the loaders in `tests/files/reach`, which gets no change.
fn with_loader(file: &str, loader: &str, command: &str) -> Project {
    Project::new(file, command, &format!(r#"cp "$FILES/{loader}" ."#))
}

#[test]
fn node_is_measured_however_a_loader_compiles_the_text() {
    needs_programs!();
    if has("node") {
        for way in ["script", "context", "parameters", "function", "eval"] {
            with_loader("shop.js", "loader.js", &format!("node loader.js {way}"))
                .assert_shop("shop.js", [3, 8, 16]);
        }
    }
}

#[test]
fn a_file_that_a_loader_rewrites_is_not_measured_and_one_that_it_ignores_is_unreached() {
    needs_programs!();
    if has("node") {
        let project = with_loader("shop.js", "loader.js", "node loader.js rewritten");
        let words =
            ["whether it runs: app/shop.js:3,8,12,16\n", "app/unused.js:1, in a file that no program loads"];
        project.run(&format!("echo 'unused();' >app/unused.js; {RECORD}"), 0, &words);
        let project = with_loader("shop.js", "loader.js", "node loader.js moved");
        project.run(RECORD, 0, &["has this version: app/shop.js\n"]);
    }
}

#[test]
fn python_that_a_program_compiles_itself_is_not_measured() {
    needs_programs!();
    let build =
        r#"ln -s . link; echo 'exec(compile(open("link/shop.py").read(), "shop.py", "exec"))' >main.py"#;
    let project = Project::new("shop.py", "python3 -S main.py", build);
    let words = ["? changes in 1 file aren't measured\n", "whether it runs: app/shop.py:"];
    project.run(RECORD, 0, &words);
    project.run(&format!("{RECORD} --set workload.require=reach=1%"), 1, &["changed lines run, and 0 of "]);
}

#[test]
fn a_library_that_is_only_read_is_not_measured_and_fails_no_required_share() {
    needs_programs!();
    let script = format!(
        r"echo 'def tax(): return 2' >app/site-packages/taxes.py; sed s/2/1/ app/site-packages/taxes.py >../old/app/site-packages/taxes.py
        printf '\n# @run web: cat site-packages/taxes.py\n' >>requests.hurl; {RECORD} --set workload.require=reach=1%"
    );
    Project::bank().run(&script, 0, &["a program reads the file", "taxes.py"]);
}

#[test]
fn evaluated_ruby_is_measured_unless_it_has_a_wrapper() {
    needs_programs!();
    if has("ruby") {
        let project = |text: &str| {
            let build = format!(r#"echo 'instance_eval({text}, "shop.rb")' >main.rb"#);
            Project::new("shop.rb", "ruby --disable-gems main.rb", &build)
        };
        project(r#"File.read("shop.rb")"#).assert_shop("shop.rb", [3, 7, 16]);
        project(r#"10.chr + File.read("shop.rb")"#).run(
            RECORD,
            0,
            &["whether it runs: app/shop.rb:3,7,11,16\n"],
        );
    }
}

#[test]
fn evaluated_php_is_measured() {
    needs_programs!();
    if has("php") {
        let build = r#"echo '<?php eval(substr(file_get_contents("shop.php"), 5));' >main.php"#;
        Project::new("shop.php", "php -n -S 0.0.0.0:8000 main.php", build)
            .assert_shop("shop.php", [4, 9, 20]);
    }
}

#[test]
fn further_conditions_and_empty_functions_of_php_count() {
    needs_programs!();
    if has("php") {
        let project = Project::new("branches.php", "php -n -S 0.0.0.0:8000 branches.php", "true");
        let counts = "? 3 of 4 changed lines; 2 changed conditions not tested both ways\n";
        project.run(RECORD, 0, &[counts, "app/branches.php:16 in choose\n"]);
    }
}

#[test]
fn php_is_measured_between_html() {
    needs_programs!();
    if has("php") {
        let project = Project::new("page.php", "php -n -S 0.0.0.0:8000 page.php", "true");
        let words =
            ["? 4 of 6 changed lines;", "app/page.php:7,15 in row\n", "declarations: app/page.php:16\n"];
        let text = project.run(RECORD, 0, &words);
        assert!(!text.contains("FAILS"), "{text}");
        let altered = format!("sed -i \"s/=== 'a'/=== 'c'/\" app/page.php; {RECORD}");
        project.run(&altered, 0, &["both ways:\n  app/page.php:6 in row: no request takes its branch"]);
    }
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_jar_is_measured_unless_it_is_of_another_version() {
    needs_programs!();
    if has("javac") {
        let build = "javac -d . Shop.java; jar cfe shop.jar shop.Shop shop; rm -r shop";
        let project = Project::new("Shop.java", "java -jar shop.jar", build);
        project.assert_shop("Shop.java", [7, 11, 19]);
        project.run(&format!("sed -i 1G app/Shop.java; {RECORD}"), 0, &["has this version: app/Shop.java"]);
    }
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn packages_in_node_modules_are_libraries_only_beside_a_manifest() {
    needs_programs!();
    if has("node") {
        let build = "echo {} >package.json; mkdir -p own/node_modules; mv shop.js own/node_modules";
        let project = Project::new("shop.js", "node own/node_modules/shop.js", build);
        project.assert_shop("own/node_modules/shop.js", [3, 8, 16]);
        let script = format!("echo {{}} | tee ../old/app/own/package.json >app/own/package.json; {RECORD}");
        project.run(&script, 0, &["? 1 changed function of libraries"]);
    }
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_stripped_program_in_go_is_measured_unless_it_is_of_another_version() {
    needs_programs!();
    if has("go") {
        let project = Project::new("shop.go", "/app/shop", "go build -ldflags '-s -w' shop.go");
        project.assert_shop("shop.go", [9, 13, 22]);
        project.run(
            &format!("sed -i '9a const other = 1' app/shop.go; {RECORD}"),
            0,
            &["has this version: app/shop.go"],
        );
    }
}

#[test]
#[ignore = "slow: it compiles programs"]
fn a_committed_program_is_measured_by_sources_that_no_service_has() {
    needs_programs!();
    if has("go") && has("git") {
        let build = "mv shop.go ..; go build ../shop.go";
        let project = Project::new("shop.go", "/app/shop", build);
        let commit =
            "git init -q; git --work-tree ../old add .; git -c user.name=a -c user.email=a@b commit -qm old";
        let script = format!("{commit}; hogwash record --from HEAD");
        project.run(&script, 0, &["? 1 of 3 changed lines;", "shop.go:13 in price"]);
    }
}

#[test]
fn an_operation_knows_its_deleted_lines_its_libraries_and_its_lack_of_a_partner() {
    needs_programs!();
    let project = Project::bank();
    project.run("sed -i '/assert wallet/d' app/bank.py; sed -i s/1/2/ app/site-packages/fees.py", 0, &[]);
    let words = [
        "1 of 1 changed line; 1 changed function of libraries",
        "race with them:\n  POST /wallets/{id}/deposit",
    ];
    project.run(RECORD, 0, &words);
    assert_eq!(
        project.functions(),
        json!({"POST /wallets": ["fee"], "POST /wallets/{id}/deposit": ["deposit"]})
    );
}

#[test]
fn a_library_whose_change_does_not_run_is_said_to_be_unreached() {
    needs_programs!();
    let script = format!("echo 'def tax(): return 2' >>app/site-packages/fees.py; {RECORD}");
    Project::bank().run(&script, 0, &["? 0 changed functions of libraries"]);
}

#[test]
fn the_offered_lines_reach_the_share_that_a_team_requires() {
    needs_programs!();
    let project = Project::bank();
    project.run("sed -i 's/ 5 WHERE/ 6 WHERE/' app/bank.py", 0, &[]);
    let required = format!("{RECORD} --set workload.require=reach=80%");
    let text = project.run(&required, 1, &["1 of 2 ran", "/wallets/{{wallet}}/refund", "Bearer {{token}}"]);
    let offer = text.split_once("to the recording:").unwrap().1.split_once("error:").unwrap().0;
    let text =
        project.run(&format!("echo '{offer}' >>requests.hurl; {required}"), 0, &["2 of 2 changed lines"]);
    assert!(!text.contains("race with them"), "{text}");
    project.run(&format!("{RECORD} --set workload.require=reach=101%"), 2, &["a share such as"]);
}

#[test]
fn a_change_that_does_not_run_gets_no_plain_yes_in_any_form() {
    needs_programs!();
    let project = Project::bank();
    project.run("sed -i 's/- 5/- 6/' app/bank.py", 0, &[]);
    let command =
        format!("{SURVIVE} --strict --json ../json --sarif ../sarif --markdown ../md --html ../html");
    let words = [", but no changed line ran", "0 of 1 changed line", "app/bank.py:23 in refund"];
    project.run(&command, 0, &words);
    project.run("cat ../md", 0, &words);
    project.run("cat ../html", 0, &words);
    project.run("cat ../sarif", 0, &["change/unreached", "\"startLine\": 23"]);
    project.run("cat ../json", 0, &[r#"["Can it roll out?","yes"]"#, "not-reached", r#""lines":[23]"#]);
    project.run("grep -rl hogwash-probes ../store", 1, &[]);
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn an_unrecorded_request_fails_a_change_only_if_it_worked_before() {
    needs_programs!();
    let project = Project::bank();
    let words = ["Can it roll out? no", "refund gets status 500, and got 200 with the old version"];
    project.run(&format!("sed -i 's/- 5/- fee/' app/bank.py; {SURVIVE}"), 1, &words);
    let words = ["Can it roll out? yes", "which the recording lacks, gets status 500"];
    project.run(&format!("sed -i 's/- 5/- tax/' ../old/app/bank.py; {SURVIVE}"), 0, &words);
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn an_unrecorded_request_fails_a_change_also_if_it_runs_no_changed_line() {
    needs_programs!();
    let script = format!("sed -i 's/KEY, cents/& CHECK (cents > 0)/' app/bank.py; {SURVIVE}");
    Project::bank().run(&script, 1, &["refund gets status 500, and got 200 with the old version"]);
}

#[test]
fn migrations_and_commands_count_and_other_files_are_named() {
    needs_programs!();
    let project = Project::bank();
    let script = r#"mkdir app/tests; for name in migrate sweep unused tests/a; do echo "print('$name')" >app/$name.py; done
        echo '<p>' >app/page.html; seq 100000 >app/table.py
        echo 'accept unreached in app/tests for any' >../rules
        printf '\n# @run web: python3 -S sweep.py\n' >>requests.hurl
        sed -i 's|^services:|&\n  migrate: { command: python3 -S /app/migrate.py, volumes: ["./app:/app"] }|
            s|^    ports|    depends_on: { migrate: { condition: service_completed_successfully } }\n&|' compose.yaml"#;
    let words = [
        "2 of 3 changed lines, 1 of them without a request",
        "app/unused.py:1, in a file that no program loads",
        "too large: app/table.py",
        "can't be counted: app/page.html",
        "rules file: app/tests/a.py",
    ];
    project.run(&format!("{script}\n{RECORD} --rules ../rules"), 0, &words);
}

#[test]
fn a_compose_file_and_the_command_line_set_the_start_date() {
    needs_programs!();
    let project = Project::bank();
    let script = r"printf '\n# @run web: date +%%F; false\n' >>requests.hurl
        sed -i 's/requests.hurl/&, start-date: 2031-05-06/' compose.yaml; hogwash record";
    project.run(script, 1, &["2031-05-06"]);
    project.run("hogwash record --set start-date=2029-01-02T03:00:00", 1, &["2029-01-02"]);
    project.run("hogwash record --set start-date=soon", 2, &["it must be a date"]);
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn psql_finds_the_socket_of_its_own_service() {
    needs_programs!();
    if crate::survive::is_missing("postgres") {
        return;
    }
    let script = r##"echo "# @run db: psql -U postgres -c 'create table if not exists notes as select 1 as id'" >requests.hurl
        sed -i 's|^services:|&\n  db: { image: "postgres:15", environment: { POSTGRES_PASSWORD: secret } }|' compose.yaml
        hogwash record || true"##;
    Project::bank().run(script, 0, &["1 of 1 request work"]);
}
