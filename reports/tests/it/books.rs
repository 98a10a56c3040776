//! A compose file gets a map from a run without faults, and no work in it passes unjudged.
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]
#![expect(clippy::disallowed_methods, reason = "tests write files of the machine")]

use crate::survive::is_missing;
use serde_json::{Value, json};
use std::process::Command;

const APP: &str = r#"
import json, os, socket, sys, time, uuid
from http.server import BaseHTTPRequestHandler, HTTPServer

def redis(host):
    file = socket.create_connection((host, 6379), timeout=10).makefile("rwb")
    def read():
        line = file.readline()
        if line[:1] in (b"", b"-"):
            raise ConnectionError(line)
        size = int(line[1:]) if line[:1] in b"*$" else 0
        return [read() for _ in range(size)] if line[:1] == b"*" else file.read(size + 2)[:-2] if size > 0 else None
    def call(*words):
        words = [word if isinstance(word, bytes) else str(word).encode() for word in words]
        file.write(b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words))
        file.flush()
        return read()
    return call

def every_second(work):
    while True:
        work(str(uuid.uuid4()))
        time.sleep(1)

def producer():
    broker = redis("broker")
    every_second(lambda id: broker("XADD", "orders", "*", "body", json.dumps({"id": id})))

def consumer():
    broker, db, start = redis("broker"), redis("db"), "0"
    try:
        broker("XGROUP", "CREATE", "orders", "all", "0", "MKSTREAM")
    except ConnectionError:
        pass
    while True:
        streams = broker("XREADGROUP", "GROUP", "all", "one", "BLOCK", 2000, "STREAMS", "orders", start)
        entries = streams[0][1] if streams else []
        start = start if entries else ">"
        for entry, fields in entries:
            id = json.loads(fields[1])["id"]
            db("SET", "order:" + id, 1)
            db("SET", "audit:" + id, 1)
            db("SET", "last", id)
            db("SET", "page:" + id, 1, "EX", 5)
            broker("XACK", "orders", "all", entry)

def auditor():
    db = redis("db")
    every_second(lambda id: db("SET", "audit:" + id, 1))

def heartbeat():
    db = redis("db")
    every_second(lambda id: db("SET", "alive", id))

def writer():
    db = redis("db")
    every_second(lambda id: db("SET", os.environ["TOKEN"] + ":" + id, 1))

def web():
    class Page(BaseHTTPRequestHandler):
        def do_GET(self):
            page = os.environ["PAGE"].encode()
            self.send_response(200)
            self.send_header("Content-Length", len(page))
            self.end_headers()
            self.wfile.write(page)
    HTTPServer(("", 8000), Page).serve_forever()

globals()[sys.argv[1]]()
"#;

const REDIS: &str =
    "image: redis, restart: always, command: redis-server --appendonly yes --appendfsync always";
const TOKEN: &str = "swordfishtrombone";

/// A folder with a compose file.
struct System(tempfile::TempDir);

impl System {
    /// Each of the team's `programs` is a function of the application. `others` are further lines.
    fn new(stores: &[&str], programs: &[&str], others: &str) -> Option<Self> {
        if !stores.is_empty() && is_missing("redis") {
            return None;
        }
        let own = |name: &&str| {
            format!(
                "  {name}: {{ restart: always, command: python3 -S /app.py {name}, volumes: ['./app.py:/app.py'], \
                 depends_on: {stores:?}, environment: [TOKEN, PAGE], ports: [{}] }}\n",
                if *name == "web" { "'8000:8000'" } else { "" }
            )
        };
        let stores = stores.iter().map(|name| format!("  {name}: {{ {REDIS} }}\n"));
        let services = String::from_iter(stores.chain(programs.iter().map(own)));
        let system = Self(tempfile::tempdir().unwrap());
        system.write("compose.yaml", &format!("name: shop\nservices:\n{services}{others}\n"));
        system.write("app.py", APP);
        system.write(".env", &format!("TOKEN={TOKEN}\nPAGE=Welcome\n"));
        Some(system)
    }

    fn write(&self, name: &str, text: &str) {
        std::fs::write(self.0.path().join(name), text).unwrap();
    }

    /// Asserts the exit code of a command and some of what it prints, and returns all of that.
    #[track_caller]
    fn says(&self, command: &str, code: i32, words: &[&str]) -> String {
        let mut hogwash = Command::new(env!("CARGO_BIN_EXE_hogwash"));
        hogwash.args(command.split(' ')).env("HOGWASH_ENGINE", "none").env_remove("TOKEN").env_remove("PAGE");
        let output = hogwash.current_dir(&self.0).output().unwrap();
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        let flat = Vec::from_iter(text.split_whitespace()).join(" ");
        let is_right = output.status.code() == Some(code) && words.iter().all(|word| flat.contains(word));
        assert!(is_right, "{:?}\n{text}", output.status);
        text
    }

    /// The JSON line of a run.
    #[track_caller]
    fn run(&self, code: i32) -> Value {
        let text = self.says("run compose.yaml --message-format json", code, &[]);
        serde_json::from_str(text.lines().find(|line| line.contains("\"books\"")).unwrap()).unwrap()
    }

    /// Pastes the line that `text` offers.
    fn accept(&self, text: &str) {
        let line = text.lines().find(|line| line.trim_start().starts_with("accept = ")).unwrap();
        self.write("hogwash.toml", &format!("[workload]\n{line}\n"));
    }
}

/// A program without a file of the team, so that the system is no pipeline.
fn beside_store(command: &str) -> String {
    format!("  aside: {{ command: [sh, -c, '{command}'], depends_on: [db] }}")
}

#[test]
fn a_program_that_does_not_start_ends_the_command_with_its_error() {
    needs_programs!();
    let Some(system) = System::new(&["db"], &[], &beside_store("echo Error: no licence >&2; exit 3")) else {
        return;
    };
    let text =
        system.says("fuzz compose.yaml --jobs 1", 4, &["aside-1 doesn't start: Error: no licence", "code 3"]);
    assert!(!text.contains("FAIL"), "{text}");
    system.says("events latest --kind note", 0, &["no licence"]);
}

#[test]
#[ignore = "slow: it waits for several restarts"]
fn a_loop_of_restarts_is_no_start_unless_it_ends() {
    needs_programs!();
    let restarted = |command| beside_store(command).replace("depends_on", "restart: always, depends_on");
    let Some(system) = System::new(&["db"], &[], &restarted("echo Error: no licence >&2; exit 3")) else {
        return;
    };
    system.says("run compose.yaml", 4, &["aside-1 doesn't start: Error: no licence"]);
    let late = restarted("test -e /tried && exec sleep 9999; touch /tried; exit 3");
    System::new(&["db"], &[], &late).unwrap().says("run compose.yaml", 1, &["aside-1 ended by itself"]);
}

#[test]
#[ignore = "slow: it starts the system twice"]
fn a_program_that_ends_well_is_a_job() {
    needs_programs!();
    let Some(system) = System::new(&["db"], &[], &beside_store("redis-cli -h db set schema 7")) else {
        return;
    };
    let line = system.run(0);
    assert_eq!(line["system"]["roles"][0]["kind"], json!({"value": "job", "basis": "observed"}));
    assert_eq!(line["map"]["programs"], json!({"aside": "job", "db": "runs"}));
}

#[test]
#[ignore = "slow: it makes several runs"]
fn work_beside_a_tested_store_passes_only_if_it_is_accepted() {
    needs_programs!();
    let writing =
        |key| beside_store(&format!("while sleep 1; do redis-cli -h db set {key} 1; done; sleep 9999"));
    let Some(system) = System::new(&["db"], &[], &writing("order:$$(date +%s)")) else { return };
    let text = system.says(
        "fuzz compose.yaml --seeds 1 --jobs 1",
        4,
        &["not judged: aside: hogwash tested only db", "0 passed"],
    );
    system.says("run compose.yaml", 4, &["NOT JUDGED"]);
    system.says("replay latest", 4, &["not judged: aside"]);
    system.says("run compose.yaml --set workload.client=redis", 0, &["the work of aside isn't judged"]);
    system.accept(&text);
    system.says("fuzz compose.yaml --seeds 1 --jobs 1", 0, &["1 passed"]);
    System::new(&["db"], &[], &writing("alive")).unwrap().says("run compose.yaml", 0, &["HELD"]);
}

#[test]
#[ignore = "slow: it runs a pipeline"]
fn a_program_beside_all_flows_is_not_judged_and_its_shared_table_is() {
    needs_programs!();
    let with = |third| {
        System::new(
            &["broker", "db"],
            &["producer", "consumer", third],
            "x-hogwash: { poison-messages: false }",
        )
    };
    let Some(shared) = with("auditor") else { return };
    let text = shared.says("run compose.yaml", 4, &["not judged: auditor: ", "value in db.audit:*"]);
    assert!(text.contains(r#"accept = ["unjudged: auditor"]"#), "{text}");
    let page = shared.says("report latest", 0, &[]);
    let page = page.split_whitespace().find(|word| word.ends_with(".html")).unwrap();
    let page = std::fs::read_to_string(shared.0.path().join(page)).unwrap();
    assert!(
        page.contains("Not judged: auditor") && page.contains("? auditor") && page.contains("✓ consumer")
    );
    with("heartbeat").unwrap().says("run compose.yaml", 0, &["HELD"]);
}

#[test]
#[ignore = "slow: it runs a pipeline"]
fn the_map_is_the_same_in_any_folder_and_has_no_secret() {
    needs_programs!();
    let made = || {
        let keys = "x-hogwash: { poison-messages: false }";
        Some(System::new(&["broker", "db"], &["producer", "consumer", "writer"], keys)?.run(4)["map"].take())
    };
    let Some(map) = made() else { return };
    let text = map.to_string();
    assert!(text.contains("{secret:TOKEN}:*") && !text.contains(TOKEN), "{text}");
    let link =
        json!({"from": "producer", "to": "broker", "port": 6379, "protocol": "redis", "traffic": "messages"});
    assert!(map["links"].as_array().unwrap().contains(&link), "{text}");
    assert_eq!(made(), Some(map));
}

#[test]
#[ignore = "slow: it makes two surveys"]
fn reads_alone_do_not_judge_a_server_with_a_form() {
    needs_programs!();
    let system = System::new(&[], &["web"], "").unwrap();
    let commands = ["run compose.yaml", "survive --only crash:web --no-lines --jobs 1 --costs none"];
    commands.iter().for_each(|command| drop(system.says(command, 0, &[])));
    system.write(".env", "TOKEN=none\nPAGE='<form method=post></form>'\n");
    commands.iter().for_each(|command| {
        drop(system.says(command, 4, &["not judged: web: clients found no way to write"]))
    });
    system.says("run compose.yaml --set workload.pages=/", 0, &["HELD"]);
}

#[test]
fn a_pipeline_gets_no_verdict_with_another_product_than_its_image() {
    needs_programs!();
    let fork = "  broker: { image: 'valkey/valkey:1.0', command: valkey-server }";
    let Some(system) = System::new(&["db"], &["producer", "consumer"], fork) else { return };
    system.says("run compose.yaml", 4, &["broker names the image valkey/valkey:1.0", "--host-version"]);
}

#[test]
#[ignore = "slow: it makes several runs"]
fn an_imported_scenario_passes_no_more_than_its_compose_file() {
    needs_programs!();
    let writing = beside_store("while sleep 1; do redis-cli -h db set order:$$(date +%s) 1; done");
    let Some(system) = System::new(&["db"], &[], &writing) else { return };
    system.says("import compose.yaml", 0, &["shop.toml"]);
    for command in ["run shop.toml", "fuzz shop.toml --seeds 1", "survive shop.toml --only crash:db"] {
        system.says(command, 4, &["not judged: aside"]);
    }
    system.says("run shop.toml --set workload.client=redis", 0, &["HELD"]);
}
