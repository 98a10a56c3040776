//! Secrets reach the programs, and nothing that hogwash stores or prints.
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]
#![expect(clippy::disallowed_methods, reason = "tests write files of the machine")]

use crate::survive::is_missing;
use std::fs;
use std::path::Path;
use std::process::Command;
use tempfile::TempDir;

/// Each secret has this in it, which no encoding but Base64 changes.
const PLANTED: &str = "planted";
const IN_BASE64: &str = "cGxhbnRlZC";
const COMPOSE: &str = r#"
name: shop
services:
  db:
    image: redis
    restart: always
    command: [redis-server, --requirepass, "${DB_PASSWORD}"]
  app:
    image: alpine
    restart: always
    env_file: app.env
    environment: [FROM_CI, "FORMAT=invoice-{number}", "DB=redis://:${DB_PASSWORD}@db"]
    secrets: [signing, login]
    command:
      - sh
      - -c
      - |
        env; cat /run/secrets/signing; echo; cat /run/secrets/login; echo "$$URL" | cut -d@ -f1
        echo "on $$LIMIT, $$FORMAT, lengths: $${#DB} $${#URL} $${#FROM_CI} $$(cat /run/secrets/* | wc -c)"
        exec sleep 1000
secrets: { signing: { environment: SIGNING }, login: { file: login.txt } }
"#;
const FILES: [(&str, &str); 4] = [
    ("compose.yaml", COMPOSE),
    (".env", "DB_PASSWORD=\"planted 'a'/b\"\nINNER=planted-inner\n"),
    ("app.env", "URL=redis://app:planted-url@db/$INNER\nLIMIT=8123\nOTHER=planted_other\n"),
    ("login.txt", "planted\n"),
];
const VARIABLES: [(&str, &str); 2] = [("FROM_CI", "planted-by-ci"), ("SIGNING", "plantedkey")];

/// A folder with the project, and one for all that hogwash writes.
struct Project(TempDir);

impl Project {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        FILES.iter().for_each(|(name, text)| fs::write(folder.path().join(name), text).unwrap());
        fs::create_dir(folder.path().join("out")).unwrap();
        Self(folder)
    }

    /// The exit code and both outputs of a command.
    fn hogwash(&self, line: &str, variables: &[(&str, &str)]) -> (Option<i32>, String) {
        let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
        command.args(["--store", "out/store"]).args(line.split(' ')).current_dir(self.0.path());
        let output = command.env("HOGWASH_ENGINE", "none").envs(variables.iter().copied()).output().unwrap();
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert!(!text.contains(PLANTED), "{line}: {text}");
        (output.status.code(), text)
    }
}

/// Searches all files below `path`, and returns their number.
fn search(path: &Path) -> usize {
    if path.is_dir() {
        return fs::read_dir(path).unwrap().map(|entry| search(&entry.unwrap().path())).sum();
    }
    let text = String::from_utf8_lossy(&fs::read(path).unwrap()).into_owned();
    let has_one = |line: &&str| line.contains(PLANTED) || line.contains(IN_BASE64);
    assert_eq!(text.lines().find(has_one), None, "{}", path.display());
    1
}

#[test]
fn no_planted_value_is_in_the_store_or_in_a_report() {
    needs_programs!();
    if is_missing("redis") {
        return;
    }
    let project = Project::new();
    let files = "--json out/a.jsonl --junit out/a.xml --markdown out/a.md --html out/a.html";
    let (code, text) = project.hogwash(&format!("survive --jobs 1 --only crash:db {files}"), &VARIABLES);
    assert_eq!(code, Some(1), "{text}");
    let run = text.split_whitespace().find(|word| word.starts_with("shop-db-crashes")).unwrap();
    for line in [
        format!("report {run}"),
        format!("report {run} --format issue"),
        "import --output out/shop.toml".to_owned(),
    ] {
        assert_eq!(project.hogwash(&line, &VARIABLES).0, Some(0), "{line}");
    }
    // A store is readable without its secrets.
    let (_, log) = project.hogwash(&format!("events {run} --kind note"), &[]);
    for line in ["OTHER={secret:OTHER}", "on 8123, invoice-{number}, lengths: 25 40 13 18"] {
        assert!(log.contains(line), "{line}\n{log}");
    }
    assert!(search(&project.0.path().join("out")) > 10);
}

#[test]
fn no_value_of_a_kubernetes_secret_or_a_recording_is_in_the_store_or_in_a_report() {
    needs_programs!();
    let project = Project::new();
    for name in ["k8s.yaml", "notes.har"] {
        let source = format!("{}/tests/files/secrets/{name}", env!("CARGO_MANIFEST_DIR"));
        fs::copy(source, project.0.path().join(name)).unwrap();
    }
    let users = "--set workload.client=app --set workload.description=notes.har";
    let files =
        "--json out/a.jsonl --junit out/a.xml --markdown out/a.md --html out/a.html --rules out/rules.toml";
    let line = format!("survive k8s.yaml --jobs 1 --costs none --only rollout:web {users} {files}");
    let (code, text) = project.hogwash(&line, &[]);
    assert_eq!(code, Some(1), "{text}");
    let run = text.split_whitespace().find(|word| word.starts_with("k8s-")).unwrap();
    for line in [
        format!("report {run}"),
        format!("report {run} --format issue"),
        "import k8s.yaml --output out/k8s.toml".to_owned(),
    ] {
        assert_eq!(project.hogwash(&line, &[]).0, Some(0), "{line}");
    }
    let (_, log) = project.hogwash(&format!("events {run} --kind note"), &[]);
    for line in ["app:{secret:keys_DB_PASSWORD}@", "/notes?api_key={secret:recording-"] {
        assert!(log.contains(line), "{line}\n{log}");
    }
    assert!(search(&project.0.path().join("out")) > 10);
}

const PIPELINE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../scenarios/survive/systems/pipeline");

#[test]
#[ignore = "slow: it runs a pipeline"]
fn a_pipeline_keeps_its_topic_and_hides_the_tokens_that_it_logs_before_it_sends_them() {
    needs_programs!();
    if is_missing("redis") {
        return;
    }
    let project = Project::new();
    let copy = |name: &str, edits: &[(&str, &str)]| {
        let text = fs::read_to_string(Path::new(PIPELINE).join(name)).unwrap();
        let text = edits.iter().fold(text, |text, (old, new)| text.replace(old, new));
        fs::write(project.0.path().join(name), text).unwrap();
    };
    // It logs each token alone, and a further one in a message that it never sends.
    let logs = r#"print("next", order["token"], {"token": "planted" + secrets.token_hex(8)}); time.sleep(0.1); broker.call("XADD""#;
    let topic = r#"os.environ["TOPIC"]"#;
    copy("app.py", &[(r#""tok""#, r#""planted""#), (r#"broker.call("XADD""#, logs), (r#""orders""#, topic)]);
    copy("compose.yaml", &[("{ BUG:", r#"{ TOPIC: "${ROUTING_KEY}", ZONE: "${ZONE}", BUG:"#)]);
    fs::write(project.0.path().join(".env"), "ROUTING_KEY=orders.created\nZONE=Europe/Berlin\n").unwrap();
    let fuzz = "fuzz compose.yaml --seeds 4 --jobs 1 --fail-fast --set workload.poison-messages=false";
    let (code, text) = project.hogwash(fuzz, &[]);
    assert!(code == Some(1) && text.contains("of orders.created is stuck"), "{text}");
    assert!(project.hogwash("replay latest", &[]).1.contains("same history"));
    assert_eq!(project.hogwash("report latest --output out/page.html", &[]).0, Some(0));
    assert!(search(&project.0.path().join("out")) > 3);
    // An export repeats the run, and compares it with the stored history.
    let (code, text) = project.hogwash("export latest bug", &[]);
    assert!(code == Some(0) && text.contains("`ZONE` in"), "{text}");
}

#[test]
fn an_export_names_the_secret_that_it_would_give_away() {
    needs_programs!();
    let project = Project::new();
    let scenario = r#"
name = "fails"
duration = "1s"
secrets.LOGIN = {}
nodes.job = { run = "false", env = { LOGIN = "{secret:LOGIN}" }, restart = "never" }
"#;
    fs::write(project.0.path().join("fails.toml"), scenario).unwrap();
    let variables = [("LOGIN", "ann:planted")];
    assert_eq!(project.hogwash("run fails.toml", &variables).0, Some(1));
    let (code, text) = project.hogwash("export latest bug", &variables);
    assert!(code == Some(2) && text.contains("away: `LOGIN` in the environment"), "{text}");
}

const SUITE: &str = r#"
import os, unittest

class Login(unittest.TestCase):
    def test_small(self):
        os.environ["AWS_SECRET_ACCESS_KEY"]

    def test_token(self):
        token = os.environ["API_TOKEN"]
        print(token[:13] + "..." + token[-14:])
        self.assertEqual(token[:-1], "")
"#;

#[test]
fn a_suite_keeps_its_names_and_stores_no_piece_of_a_secret() {
    needs_programs!();
    let project = Project::new();
    fs::write(project.0.path().join("test_login.py"), SUITE).unwrap();
    let token = "planted4f9Kq2ZxW7m1Lp8Rt5Yv3planted6Cd0H";
    let variables = [("AWS_SECRET_ACCESS_KEY", "test"), ("API_TOKEN", token), ("DB_PASSWORD", PLANTED)];
    let fuzz = |test: &str| {
        let python = format!("python3 -Xurl=db://u:{PLANTED}@db/x?t=a{token} -m unittest");
        project.hogwash(
            &format!("fuzz --seeds 1 --jobs 1 --junit out/a.xml --test {test} -- {python}"),
            &variables,
        )
    };
    let (code, text) = fuzz("test_login.Login.test_small");
    assert_eq!(code, Some(0), "{text}");
    assert!(
        fs::read_to_string(project.0.path().join("out/a.xml"))
            .unwrap()
            .contains("test_login.Login.test_small")
    );
    let (code, text) = fuzz("test_login.Login.test_token");
    assert!(
        code == Some(1) && text.contains("test_login.py") && text.contains("{secret:API_TOKEN|piece}"),
        "{text}"
    );
    assert!(project.hogwash("replay latest", &variables).1.contains("same history"));
    assert!(search(&project.0.path().join("out")) > 3);
}

#[test]
fn a_replay_says_what_it_needs_and_notices_another_value() {
    needs_programs!();
    if is_missing("redis") {
        return;
    }
    let project = Project::new();
    project.hogwash("import", &VARIABLES);
    let scenario = project.0.path().join("shop.toml");
    fs::write(&scenario, fs::read_to_string(&scenario).unwrap().replace("\"30s\"", "\"1s\"")).unwrap();
    let (code, text) = project.hogwash("run shop.toml -vv", &VARIABLES);
    assert_eq!(code, Some(0), "{text}");
    let (_, text) = project.hogwash("replay latest", &VARIABLES);
    assert!(text.contains("same history") && !text.contains("note: secret"), "{text}");
    let (code, text) = project.hogwash("replay latest", &VARIABLES[1..]);
    assert!(code == Some(2) && text.contains("needs `FROM_CI` in the environment"), "{text}");
    let (_, text) = project.hogwash("replay latest", &[("FROM_CI", "planted-again"), VARIABLES[1]]);
    assert!(text.contains("`FROM_CI` in the environment has another value"), "{text}");
}
