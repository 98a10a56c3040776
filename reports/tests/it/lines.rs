//! Findings name their lines of code, tell a story, and print a command that checks a fix.
#![expect(clippy::unwrap_used, clippy::disallowed_methods, reason = "a test may panic, and has files")]

use crate::survive::is_missing;
use serde_json::{Value, json};
use std::path::Path;
use std::process::Command;
use tempfile::TempDir;

const FILES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/files/lines");
const RACE: &str = "POST /visits:at-once";
/// Its marked step begins with `is about to`.
const AT_FILE: &str = "crashes before its WRITE";

/// A counter of visits in one language.
struct Project {
    folder: TempDir,
}

impl Project {
    /// `driver` is where its driver is installed. `None` if the host lacks `program`.
    fn new(program: &str, ending: &str, driver: &str, command: &str) -> Option<Self> {
        if Command::new(program).arg("--help").output().is_err() {
            crate::skip::skip(format_args!("there is no {program}"));
            return None;
        }
        let folder = tempfile::tempdir().unwrap();
        let files = [
            ("compose.yaml".to_owned(), "compose.yaml".to_owned()),
            (format!("visits.{ending}"), format!("app/visits.{ending}")),
            (format!("redis_driver.{ending}"), format!("app/{driver}")),
        ];
        for (source, target) in files {
            let target = folder.path().join(target);
            std::fs::create_dir_all(target.parent().unwrap()).unwrap();
            std::fs::copy(Path::new(FILES).join(source), target).unwrap();
        }
        let project = Self { folder };
        project.change("compose.yaml", "COMMAND", command);
        (!is_missing("redis")).then_some(project)
    }

    fn python() -> Option<Self> {
        Self::new("python3", "py", "site-packages/redis_driver.py", "python3 -S visits.py")
    }

    fn read(&self, file: &str) -> String {
        std::fs::read_to_string(self.folder.path().join(file)).unwrap()
    }

    fn change(&self, file: &str, old: &str, new: &str) {
        assert!(self.read(file).contains(old));
        std::fs::write(self.folder.path().join(file), self.read(file).replace(old, new)).unwrap();
    }

    /// The exit code and output of a line for a shell.
    fn shell(&self, line: &str) -> (i32, String) {
        let line = format!("hogwash() {{ \"$HOGWASH_PROGRAM\" \"$@\"; }}; {line}");
        let mut command = Command::new("sh");
        command.args(["-c", &line]).current_dir(self.folder.path());
        let output = command.env("HOGWASH_PROGRAM", env!("CARGO_BIN_EXE_hogwash")).output().unwrap();
        (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    }

    fn build(&self, line: &str) {
        let (status, text) = self.shell(&format!("cd app && {line}"));
        assert_eq!(status, 0, "{text}");
    }

    /// The only finding of `question`, and all that is printed.
    fn finding(&self, question: &str, flags: &str) -> (Value, String) {
        let (status, text) =
            self.shell(&format!("hogwash survive --jobs=1 --only '{question}' --json out {flags}"));
        assert!(status == 1 && text.contains("\n1 finding\n"), "{text}");
        (serde_json::from_str(self.read("out").lines().next().unwrap()).unwrap(), text)
    }

    /// The calls of its race that have a line, each as its command, file, line and function.
    fn lines(&self) -> Vec<String> {
        self.lines_of(RACE)
    }

    fn lines_of(&self, question: &str) -> Vec<String> {
        let (finding, text) = self.finding(question, "");
        let steps = finding["story"]["steps"].as_array().unwrap().iter();
        let line = |step: &Value| {
            let (command, at) = (step["text"].as_str()?.split(' ').next()?, &step["location"]);
            Some(format!("{command} {}:{} {}", at["file"].as_str()?, at["line"], at["function"].as_str()?))
        };
        let mut lines = Vec::from_iter(steps.filter_map(line));
        lines.sort();
        lines.dedup();
        assert_eq!(lines.is_empty(), text.contains("No lines:  no source of the application"), "{text}");
        lines
    }
}

/// Asserts that `text` has each of `parts`, whatever its spaces.
#[track_caller]
fn assert_tells(text: &str, parts: &[&str]) {
    let words = |line: &str| Vec::from_iter(line.split_whitespace()).join(" ");
    let told = Vec::from_iter(text.lines().map(words)).join("\n");
    parts.iter().for_each(|part| assert!(told.contains(part), "no `{part}` in: {text}"));
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_race_in_python_is_told_in_order_and_its_lines_are_in_each_form() {
    needs_programs!();
    let Some(project) = Project::python() else { return };
    let (finding, text) =
        project.finding(RACE, "--sarif a.sarif --code-quality a.json --html a.html --markdown a.md");
    let story = [
        "1. Race between two requests to POST /visits: value is 2 instead of 3 in redis.visits [high, fails]\n",
        "at app/visits.py:10 in count_visit\n",
        "A sends POST /visits page=home\nA GET visits app/visits.py:9 in count_visit\nB sends the same request\n",
        "B gets status 200\n> A SET visits 2 app/visits.py:10 in count_visit\n",
        "Expected: one after the other, both get status 200; redis.visits is updated, with value = 3\n",
        "Usual fix: check and write in one atomic step",
    ];
    assert_tells(&text, &story);
    assert_eq!(finding["location"]["line"], 10);

    let sarif: Value = serde_json::from_str(&project.read("a.sarif")).unwrap();
    let result = &sarif["runs"][0]["results"][0];
    let place = &result["locations"][0]["physicalLocation"];
    assert_eq!(
        json!([place["artifactLocation"]["uri"], place["region"]["startLine"]]),
        json!(["app/visits.py", 10])
    );
    assert_eq!(result["ruleId"], sarif["runs"][0]["tool"]["driver"]["rules"][0]["id"]);
    let quality: Value = serde_json::from_str(&project.read("a.json")).unwrap();
    assert_eq!(quality[0]["location"], json!({"path": "app/visits.py", "lines": {"begin": 10}}));
    assert!(project.read("a.md").contains("\n        at app/visits.py:10 in count_visit\n"));

    let (_, page) = project.shell(finding["command"].as_str().unwrap());
    for page in [project.read("a.html"), project.read(page.trim())] {
        assert!(page.contains("app/visits.py:10 in count_visit") && page.contains("One after the other"));
        assert!(page.contains("&lt;/script&gt;&lt;b&gt;") && !page.contains("no fault was injected"));
    }
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_burst_is_told_once_and_github_is_told_of_a_file_with_any_name() {
    needs_programs!();
    let name = "zähler, 100% 数😀.py";
    let Some(project) =
        Project::new("python3", "py", "site-packages/redis_driver.py", &format!("python3 -S '{name}'"))
    else {
        return;
    };
    project.build(&format!("mv visits.py '{name}'"));
    let (finding, text) = project.finding("POST /visits:burst", "");
    let story = [
        "1. Race between 24 requests to POST /visits: value is ",
        "users send 24 requests such as POST /visits",
        "api GET visits (24 times)",
        "users get status 200 for 24 requests\n",
    ];
    assert_tells(&text, &story);
    assert_eq!(finding["story"]["steps"].as_array().unwrap().len(), 5, "{text}");
    let (_, text) = project.shell(
        "unset GITHUB_STEP_SUMMARY; export GITHUB_ACTIONS=true; hogwash survive --jobs=1 --only 'POST /visits:burst'",
    );
    assert!(text.contains("::error file=app/zähler%2C 100%25 数😀.py,line=10,"), "{text}");
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_call_comes_before_the_commit_that_it_causes_in_sqlite() {
    needs_programs!();
    let Some(project) = Project::python() else { return };
    project.build(&format!("cp {FILES}/tally.py ."));
    let service = "  tally: { image: example/visits, command: python3 -S /app/tally.py, volumes: [./app:/app, /data] }\n";
    project.change("compose.yaml", "services:\n", &format!("services:\n{service}"));
    project.change("app/visits.py", "import asyncio\n", "import asyncio, urllib.request\n");
    let call = r#"urllib.request.urlopen("http://tally:8000/visits", b"").close(); count ="#;
    project.change("app/visits.py", "count =", call);
    let (_, text) = project.finding("api crashes before its SET", "");
    assert_tells(
        &text,
        &[
            "api POST /visits app/visits.py:9 in count_visit\ntally COMMIT of INSERT calls app/tally.py:12 in Handler.do_POST\n",
        ],
    );
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_check_passes_only_after_a_fix_and_not_because_its_step_or_operation_is_gone() {
    needs_programs!();
    let Some(project) = Project::python() else { return };
    let (finding, _) = project.finding("crashes before its RPUSH", "--no-lines");
    let check = format!("{} --jobs=1 --no-lines", finding["check"].as_str().unwrap());
    assert!(check.contains("--check 'POST /visits:crash-before:api'"), "{check}");
    let after = |old: &str, new: &str| {
        project.change("app/visits.py", old, new);
        project.shell(&check)
    };
    let (status, text) = after(r#""RPUSH", "log""#, r#""LPUSH", "journal""#);
    assert!(status == 1 && text.contains("LPUSH journal"), "{text}");
    let (status, text) = after(r#"await call("LPUSH", "journal", "visit")"#, "");
    assert!(status == 0 && text.contains("1 survived, 0 failed"), "{text}");
    let (status, text) = after("await count_visit()", "pass");
    assert!(status > 1, "{text}");
}

#[test]
#[ignore = "slow: it surveys an application"]
fn node_has_lines_through_callbacks_and_source_maps_and_none_if_it_is_minified_or_its_map_is_wrong() {
    needs_programs!();
    let Some(project) = Project::new("node", "js", "node_modules/redis/index.js", "node bundle.js") else {
        return;
    };
    let after = |argument: &str| {
        project.build(&format!("node {FILES}/bundle.js {argument}"));
        project.lines()
    };
    assert_eq!(after("0"), ["GET app/visits.js:6 countVisit", "SET app/visits.js:7 countVisit"]);
    assert_eq!([after("4"), after("")], [[""; 0]; 2]);
    // Another thread writes the file.
    let write = "await require(\"fs/promises\").writeFile(`/data/${count}`, \"seen\");";
    project.change("app/visits.js", "1));\n", &format!("1));\n  {write}\n"));
    project.change("compose.yaml", "bundle.js", "visits.js");
    assert!(project.lines_of(AT_FILE).contains(&"is app/visits.js:8 countVisit".to_owned()));
}

#[test]
fn a_shared_helper_gives_way_to_its_caller_even_if_the_second_run_makes_other_calls() {
    needs_programs!();
    let Some(project) = Project::python() else { return };
    project.change("app/visits.py", "import asyncio\n", "import asyncio, sys\n");
    project.change("app/visits.py", r#"call("SET", "visits","#, r#"save("visits","#);
    let more = "if 'hogwash_probe' in sys.modules: await call('GET', 'other')\n\
                async def save(key, value): await redis_driver.call('SET', key, value)";
    project.change("app/visits.py", r#"await call("RPUSH", "log", "visit")"#, more);
    // Only the start shows that it is shared.
    project.change(
        "app/visits.py",
        "    await (await",
        "    await asyncio.sleep(1); await save('up', '0'); await save('up', '1'); await (await",
    );
    assert_eq!(project.lines(), ["GET app/visits.py:9 count_visit", "SET app/visits.py:10 count_visit"]);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn php_has_lines() {
    needs_programs!();
    let command = "env PHP_CLI_SERVER_WORKERS=3 php -n -S 0.0.0.0:8000 visits.php";
    let Some(project) = Project::new("php", "php", "vendor/redis_driver.php", command) else { return };
    assert_eq!(
        project.lines(),
        ["GET app/visits.php:9 Visits::count", "SET app/visits.php:10 Visits::count"]
    );
}

#[test]
#[ignore = "needs a JDK"]
fn the_jvm_has_lines() {
    needs_programs!();
    let Some(project) = Project::new("javac", "java", "vendor/Driver.java", "java -Xmx64m shop.Visits")
    else {
        return;
    };
    project.build("javac -d . visits.java vendor/Driver.java");
    assert_eq!(
        project.lines(),
        ["GET app/visits.java:11 Visits.count", "SET app/visits.java:12 Visits.count"]
    );
}

#[test]
#[ignore = "slow: it surveys an application"]
fn ruby_has_lines() {
    needs_programs!();
    let Some(project) =
        Project::new("ruby", "rb", "gems/redis-1/redis_driver.rb", "ruby -I gems/redis-1 visits.rb")
    else {
        return;
    };
    let lines = Vec::from_iter(project.lines().iter().map(|line| line.replace("Object#", "")));
    assert_eq!(lines, ["GET app/visits.rb:5 count_visit", "SET app/visits.rb:6 count_visit"]);
    project.change("app/visits.rb", "to_s)\n", "to_s)\n  File.write(\"/data/#{count}\", \"seen\")\n");
    assert!(project.lines_of(AT_FILE).iter().any(|line| line.starts_with("is app/visits.rb:7 ")));
}

#[test]
#[ignore = "slow: it surveys an application"]
fn stripped_go_has_lines_also_in_inlined_functions_unless_its_source_has_changed() {
    needs_programs!();
    let Some(project) = Project::new("go", "go", "vendor/src/redis/driver.go", "./visits") else { return };
    let build = || {
        project.build("GO111MODULE=off GOPATH=$PWD/vendor CGO_ENABLED=0 go build -ldflags '-s -w' visits.go")
    };
    build();
    assert_eq!(project.lines(), ["GET app/visits.go:17 main.countVisit", "SET app/visits.go:12 main.store"]);
    project.change("app/visits.go", "package main\n", "\n\n\n\n\n\npackage main\n");
    assert_eq!(project.lines(), [""; 0]);
    // Another goroutine sends the request.
    project.change("compose.yaml", "PYTHONPATH: /app/site-packages", "CHARGES_URL: http://pay.example.com");
    project.change(
        "app/visits.go",
        "1))\n",
        "1))\n\t\thttp.PostForm(\"http://pay.example.com/charges\", nil)\n",
    );
    build();
    assert!(
        project
            .lines_of("crashes before its POST /charges")
            .contains(&"is app/visits.go:25 main.countVisit".to_owned())
    );
}
