//! `hogwash survive` on small systems whose weaknesses are known: `tests/files/notes` and `waits`.
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]
#![expect(clippy::disallowed_methods, reason = "tests write files of the machine")]

mod capacity;
mod findings;

use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

const NOTES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/files/notes");
const WAITS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/files/waits");

/// What a survey printed and wrote.
struct Survey {
    code: Option<i32>,
    /// Both outputs.
    text: String,
    findings: Vec<Value>,
    /// By ID.
    answers: BTreeMap<String, Value>,
    end: Value,
}

impl Survey {
    #[track_caller]
    fn has(&self, code: i32, findings: &[&str]) {
        let ids: Vec<&str> = self.findings.iter().map(|finding| finding["id"].as_str().unwrap()).collect();
        assert_eq!((self.code, &ids[..]), (Some(code), findings), "{}", self.text);
    }

    #[track_caller]
    fn says(&self, words: &str) {
        assert!(self.text.contains(words), "no `{words}` in {}", self.text);
    }
}

fn survive(system: &str, folder: &Path, variables: &[(&str, &str)], arguments: &[&str]) -> Survey {
    let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
    command
        .args(["survive", system, "--jobs", "1", "--json", "answers.jsonl"])
        .args(arguments)
        .current_dir(folder);
    // Measured costs differ between hosts, and these tests are about other things.
    command.args(["--costs", "none"].into_iter().filter(|_| !arguments.contains(&"--costs")));
    // The system's Python starts faster than a version manager's.
    let path = format!("/usr/bin:{}", std::env::var("PATH").unwrap());
    let output = command
        .envs(variables.iter().copied())
        .env("PATH", path)
        .env("HOGWASH_ENGINE", "none")
        .output()
        .unwrap();
    let lines = std::fs::read_to_string(folder.join("answers.jsonl")).unwrap_or_default();
    let lines: Vec<Value> = lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let of = |kind: &'static str| lines.iter().filter(move |line| line["type"] == kind).cloned();
    Survey {
        code: output.status.code(),
        text: String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned(),
        findings: of("finding").collect(),
        answers: of("answer").map(|answer| (answer["id"].as_str().unwrap().to_owned(), answer)).collect(),
        end: of("survive-finished").next().unwrap_or_default(),
    }
}

fn only<'a>(questions: &[&'a str]) -> Vec<&'a str> {
    questions.iter().flat_map(|question| ["--only", question]).collect()
}

#[test]
#[ignore = "slow: it surveys an application"]
fn each_weakness_is_found_with_its_cause_and_nothing_else_is_blamed() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    let questions =
        ["api crashes while store is down", "store loses power", "poison", "upgrade:api", "full-disk:api"];
    let arguments = [only(&questions), vec!["--junit", "junit.xml", "--back-after", "15s"]].concat();
    let survey = survive(NOTES, folder.path(), &[], &arguments);
    let Survey { answers, text, .. } = &survey;
    survey.has(1, &["lost:/notes:upgrade", "poison:api", "no-restart"]);
    assert!(!text.contains("clients only read"), "{text}");
    for id in ["crash:api", "down:store", "power-loss:store"] {
        assert_eq!(
            [&answers[id]["outcome"], &answers[id]["kept"]],
            [&json!("survived"), &json!(["/notes"])],
            "{text}"
        );
    }
    assert_eq!(answers["crash:api"]["is-logged-out"], true, "{text}");
    assert_eq!(answers["full-disk:api"]["outcome"], "no-effect", "{text}");
    let pair = &answers["crash-while-down:api:store"];
    assert_eq!([&pair["only-together"], &pair["safeguards"][0]["survived"]], [true, true], "{text}");
    assert_eq!(pair["kept"], json!([]), "nobody could read it: {text}");
    assert!(pair["causes"][0].as_str().unwrap().contains("Name or service not known"), "{text}");
    assert!(answers["upgrade:api"]["lost"]["/notes"].as_u64() >= Some(2), "{text}");
    let junit = std::fs::read_to_string(folder.path().join("junit.xml")).unwrap();
    let junit = roxmltree::Document::parse(&junit).unwrap();
    assert_eq!(junit.descendants().filter(|node| node.has_tag_name("failure")).count(), 3);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_request_that_ends_a_process_is_named() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    let survey = survive(NOTES, folder.path(), &[], &["--only", "poison", "--set", "api.restart=never"]);
    survey.has(1, &["poison:api", "no-restart"]);
    assert!(survey.text.contains("`POST /notes {` gets no answer, and the process ends"), "{}", survey.text);
}

#[test]
fn a_lost_write_fails_unless_a_baseline_has_it_by_id_or_sentence() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    let ask = |more: &[&str]| {
        survive(NOTES, folder.path(), &[("SYNC", "no")], &[&["--only", "store loses power"], more].concat())
    };
    let survey = ask(&[]);
    survey.has(1, &["lost:/notes"]);
    survey.says("store-1 loses what it hadn't synced: ");
    ask(&["--baseline", "answers.jsonl"]).has(0, &["lost:/notes"]);
    let old = r#"{"type":"answer","question":"store loses power","outcome":"failed","lost":{"/notes":5}}"#;
    std::fs::write(folder.path().join("old.jsonl"), old).unwrap();
    ask(&["--baseline", "old.jsonl"]).has(0, &["lost:/notes"]);
}

pub(crate) fn is_missing(image: &str) -> bool {
    let is_missing = !programs::known_products::Product::find(image).unwrap().is_installed();
    if is_missing {
        crate::skip::skip(format_args!("there is no {image}"));
    }
    is_missing
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_slow_recovery_has_a_cause_and_timeouts_are_tried_if_it_is_too_slow() {
    needs_programs!();
    if is_missing("postgres") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let arguments = [
        only(&["web can't reach db for 5 min", "db restarts"]),
        vec!["--back-after", "15s", "--set", "db.start=13s"],
    ];
    let survey = survive(WAITS, folder.path(), &[], &arguments.concat());
    let Survey { answers, text, .. } = &survey;
    survey.says("web doesn't work if it starts before db");
    assert_eq!(answers["restart:db"]["outcome"], "survived", "{text}");
    survey.says("each start of db takes 13.0 s");
    survey.says("TCP resends");
    let tried = &answers["long-unreachable:web:db"]["safeguards"][0];
    assert!(
        tried["with"].as_str().unwrap().contains("PGCONNECT_TIMEOUT") && tried["survived"] == true,
        "{text}"
    );
}

#[test]
#[ignore = "slow: it surveys an application"]
fn users_reach_an_api_behind_a_proxy_whose_pages_are_left_out() {
    needs_programs!();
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
    let survey = survive(".", folder.path(), &[], &only(&["api restarts"]));
    survey.says("clients send GET /api/; left out, since they fail without faults: /\n");
}

#[test]
fn a_file_beyond_its_limit_is_refused() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    let web = "{ image: python, command: python3 -m http.server -d /usr/share/misc, ports: ['80:8000'] }";
    for (key, file, limit) in
        [("description", "a.yaml", 32), ("description", "a.har", 256), ("outside", "b.json", 256)]
    {
        let compose = format!("services: {{ web: {web} }}\nx-hogwash: {{ {key}: {file} }}");
        std::fs::write(folder.path().join("compose.yaml"), compose).unwrap();
        // A hole takes no space.
        std::fs::File::create(folder.path().join(file)).unwrap().set_len(3 << 30).unwrap();
        let survey = survive(".", folder.path(), &[], &["--only", "restart:web"]);
        survey.says(&format!("can't be read: it is larger than {limit} MB"));
        assert_eq!(survey.code, Some(2), "{}", survey.text);
    }
}

/// Asks whether a store `db` beside a server of files keeps probe keys when it loses power.
fn beside(db: &str) -> Survey {
    let folder = tempfile::tempdir().unwrap();
    let web = "{ image: python, command: python3 -m http.server -d /usr/share/misc, ports: ['80:8000'] }";
    std::fs::write(folder.path().join("compose.yaml"), format!("services:\n  db: {db}\n  web: {web}"))
        .unwrap();
    survive(".", folder.path(), &[], &only(&["db loses power"]))
}

#[test]
#[ignore = "slow: it surveys an application"]
fn lost_probe_keys_are_not_the_applications_data_and_a_cache_may_lose_them() {
    needs_programs!();
    if is_missing("redis") {
        return;
    }
    let store = beside("{ image: redis }");
    store.has(1, &["not-durable:db"]);
    store.says("test writes to db");
    store.says("survived with `--appendonly yes --appendfsync always` for db");
    let cache = beside("{ image: redis, command: [redis-server, --save, ''] }");
    cache.has(4, &[]);
    cache.says("no question is judged");
}

#[test]
fn mongodb_loses_its_last_writes_unless_clients_wait_for_its_journal() {
    needs_programs!();
    if is_missing("mongo") {
        return;
    }
    let survey =
        beside("{ image: mongo, environment: [MONGO_INITDB_ROOT_USERNAME=a, MONGO_INITDB_ROOT_PASSWORD=b] }");
    survey.has(1, &["not-durable:db"]);
    survey.says("survived with `journal=true`");
}

#[test]
#[ignore = "slow: it surveys an application"]
fn users_find_the_port_that_answers_http_or_say_that_none_does() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    let program = "import http.server as h, socketserver as s, threading as t\n\
                   t.Thread(target=s.TCPServer(('', 7), s.BaseRequestHandler).serve_forever).start()\n\
                   h.HTTPServer(('', 8), h.SimpleHTTPRequestHandler).serve_forever()";
    let ask = |ports: [u16; 2]| {
        let service = json!({"image": "python", "command": ["python3", "-c", program], "ports": ports, "restart": "always"});
        std::fs::write(folder.path().join("compose.yaml"), json!({"services": {"app": service}}).to_string())
            .unwrap();
        survive(".", folder.path(), &[], &["--only", "crash:app"])
    };
    let found = ask([7, 8]);
    found.has(0, &[]);
    found.says("clients go to port 8 of app, since no HTTP came from 7");
    found.says("clients only read, so no write is judged: name a smoke test, as in `x-hogwash: { traffic: ");
    let none = ask([7, 9]);
    assert_eq!(none.code, Some(4));
    none.says("no port of app serves users: 7, 9\n  clients speak HTTP, and app doesn't at their port");
    // A broken application gets no table from a port for metrics.
    assert_eq!(ask([9, 8]).code, Some(4));
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_limit_that_is_reached_without_the_fault_too_is_no_finding() {
    needs_programs!();
    [429, 500].into_iter().for_each(reach_a_limit);
}

fn reach_a_limit(status: u16) {
    let folder = tempfile::tempdir().unwrap();
    let program = "import http.server as h, time\n\
                   class Limited(h.BaseHTTPRequestHandler):\n  def do_GET(self):\n    \
                   self.send_response(STATUS if time.time() % 3600 > 35 else 200); self.end_headers()\n\
                   h.HTTPServer(('', 80), Limited).serve_forever()"
        .replace("STATUS", &status.to_string());
    let service =
        json!({"image": "python", "command": ["python3", "-c", program], "ports": [80], "restart": "always"});
    std::fs::write(folder.path().join("compose.yaml"), json!({"services": {"app": service}}).to_string())
        .unwrap();
    let survey = survive(".", folder.path(), &[], &["--only", "down:app", "--set", "workload.pages=/a"]);
    survey.has(4, &[]);
    survey.says("even without the fault, requests are refused after that long");
}
