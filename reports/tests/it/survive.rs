//! `hogwash survive` on small systems whose weaknesses are known: `tests/files/notes` and `waits`.
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]
#![expect(clippy::disallowed_methods, reason = "tests write files of the machine")]

use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::Path;
use std::process::{Command, Output};

const NOTES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/files/notes");

const WAITS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/files/waits");

fn survive(
    folder: &Path,
    sync: &str,
    questions: &[&str],
    more: &[&str],
) -> (Output, BTreeMap<String, Value>) {
    ask(NOTES, folder, sync, questions, more)
}

fn ask(
    system: &str,
    folder: &Path,
    sync: &str,
    questions: &[&str],
    more: &[&str],
) -> (Output, BTreeMap<String, Value>) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
    command
        .args(["survive", system, "--json", "answers.jsonl"])
        .args(questions.iter().flat_map(|question| ["--only", question]));
    // The system's Python starts faster than a version manager's.
    let path = format!("/usr/bin:{}", std::env::var("PATH").unwrap());
    let output = command.args(more).env("SYNC", sync).env("PATH", path).current_dir(folder).output().unwrap();
    let lines = std::fs::read_to_string(folder.join("answers.jsonl"));
    let lines = lines.unwrap_or_else(|_| panic!("{}", String::from_utf8_lossy(&output.stderr)));
    let answers = lines.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    (output, answers.filter_map(|answer| Some((answer["question"].as_str()?.to_owned(), answer))).collect())
}

#[test]
fn each_weakness_is_found_with_its_cause_and_nothing_else_is_blamed() {
    let folder = tempfile::tempdir().unwrap();
    let (pair, poison) = ("api crashes while store is down", "poisonous requests reach all instances");
    let harmless = ["api crashes", "store is down for 30 s", "store loses power"];
    let questions = [&harmless[..], &[pair, poison, "api is upgraded", "api has a full disk"]].concat();
    let (output, answers) = survive(folder.path(), "yes", &questions, &["--junit", "junit.xml"]);
    let table = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(1), "{table}");
    assert!(
        table.contains("POST /notes, GET /notes/{id}, PUT /notes/{id}, after POST /auth/login"),
        "{table}"
    );
    for question in harmless {
        assert_eq!(
            [&answers[question]["outcome"], &answers[question]["kept"]],
            [&json!("survived"), &json!(["/notes"])],
            "{table}"
        );
    }
    assert_eq!(answers["api crashes"]["is-logged-out"], true, "{table}");
    assert_eq!(answers["api has a full disk"]["outcome"], "no-effect", "{table}");
    let pair = &answers[pair];
    assert_eq!([&pair["only-together"], &pair["safeguards"][0]["survived"]], [true, true], "{table}");
    assert_eq!(pair["kept"], json!([]), "nobody could read it: {table}");
    assert!(pair["causes"][0].as_str().unwrap().contains("ConnectionRefusedError"), "{table}");
    assert_eq!(answers[poison]["causes"][0], "`POST /notes {` gets no answer", "{table}");
    assert_eq!(
        answers["api is upgraded"]["lost"]["/notes"].as_u64().map(|lost| lost >= 5),
        Some(true),
        "{table}"
    );
    let junit = std::fs::read_to_string(folder.path().join("junit.xml")).unwrap();
    let junit = roxmltree::Document::parse(&junit).unwrap();
    assert_eq!(junit.descendants().filter(|node| node.has_tag_name("failure")).count(), 3);
}

#[test]
fn a_lost_write_fails_unless_the_baseline_has_it() {
    let folder = tempfile::tempdir().unwrap();
    let (output, answers) = survive(folder.path(), "no", &["store loses power"], &[]);
    assert_eq!(output.status.code(), Some(1));
    assert!(answers["store loses power"]["lost"]["/notes"].as_u64() > Some(0), "{answers:?}");
    let (output, _) = survive(folder.path(), "no", &["store loses power"], &["--baseline", "answers.jsonl"]);
    assert_eq!(output.status.code(), Some(0));
}

#[expect(clippy::print_stdout, reason = "says why a test is left out")]
fn is_missing(image: &str) -> bool {
    let is_missing = !programs::images::Image::find(image).unwrap().is_installed();
    if is_missing {
        println!("left out: there is no {image}");
    }
    is_missing
}

#[test]
fn a_slow_recovery_has_a_cause_and_timeouts_are_tried_if_it_is_too_slow() {
    if is_missing("postgres") {
        return;
    }
    let (folder, cut) = (tempfile::tempdir().unwrap(), "web can't reach db for 5 min");
    let more = ["--back-after", "15s", "--set", "db.start=13s"];
    let (output, answers) = ask(WAITS, folder.path(), "", &[cut, "db crashes"], &more);
    let table = String::from_utf8_lossy(&output.stdout);
    assert!(table.contains("web doesn't work if it starts before db"), "{table}");
    assert_eq!(answers["db crashes"]["outcome"], "survived", "{table}");
    assert!(table.contains("each start of db takes 13s") && table.contains("TCP resends"), "{table}");
    let tried = &answers[cut]["safeguards"][0];
    assert!(
        tried["with"].as_str().unwrap().contains("PGCONNECT_TIMEOUT") && tried["survived"] == true,
        "{table}"
    );
}

#[test]
fn users_reach_an_api_behind_a_proxy_whose_pages_are_left_out() {
    if is_missing("nginx") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let compose = "services:\n  nginx: { image: nginx, ports: ['80:80'], volumes: ['./a.conf:/etc/nginx/conf.d/a.conf'] }\n  \
                   pages: { image: unknown }\n  api: { image: python, command: python3 -m http.server -d /usr/share }\n\
                   x-hogwash: { paths: / /api/, keys: 2 }";
    let proxy =
        "server { location / { proxy_pass http://pages; } location /api/ { proxy_pass http://api:8000/; } }";
    std::fs::write(folder.path().join("compose.yaml"), compose).unwrap();
    std::fs::write(folder.path().join("a.conf"), proxy).unwrap();
    let (output, _) = ask(".", folder.path(), "", &["api crashes"], &[]);
    let table = String::from_utf8_lossy(&output.stdout);
    assert!(table.contains("users send GET /api/; left out, since they fail without faults: /\n"), "{table}");
}

#[test]
fn mongodb_loses_its_last_writes_unless_clients_wait_for_its_journal() {
    if is_missing("mongo") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let compose = "services:\n  db: { image: mongo, environment: [MONGO_INITDB_ROOT_USERNAME=a, MONGO_INITDB_ROOT_PASSWORD=b] }\n  \
                   web: { image: python, command: python3 -m http.server -d /usr/share, ports: ['80:8000'] }";
    std::fs::write(folder.path().join("compose.yaml"), compose).unwrap();
    let (output, answers) = ask(".", folder.path(), "", &["db loses power"], &[]);
    let (answer, table) = (&answers["db loses power"], String::from_utf8_lossy(&output.stdout));
    assert!(
        answer["lost"]["db"].as_u64() > Some(0) && answer["safeguards"][0]["survived"] == true,
        "{table}"
    );
}
