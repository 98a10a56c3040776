//! A deadly request, and what `test` measures of the shared causes.
#![expect(clippy::unwrap_used, reason = "a test may panic")]

use crate::first_contact::Folder;
use crate::survive::is_missing;
use serde_json::{Value, json};

const HAPROXY: &str = "defaults\n  mode http\n  timeout connect 1s\n  timeout client 10s\n  timeout server 10s\n\
    listen web\n  bind :80\n  server a web1:8000\n  server b web2:8000\n  server c web3:8000\n";

fn read(path: &str) -> String {
    std::fs::read_to_string(format!("{}/{path}", env!("CARGO_MANIFEST_DIR"))).unwrap()
}

/// Three replicas behind `proxy`, which has the file `text` at `path`.
fn behind(proxy: &str, path: &str, text: &str) -> Option<Folder> {
    let compose =
        read("tests/files/replicas/compose.yaml").replace("image: nginx", &format!("image: {proxy}"));
    let (compose, server) = (
        compose.replace("nginx.conf:/etc/nginx/conf.d/default.conf", &format!("own:{path}")),
        read("tests/files/replicas/server.py"),
    );
    (!is_missing(proxy))
        .then(|| Folder::with(&[("compose.yaml", &compose), ("server.py", &server), ("own", text)]))
}

pub(crate) fn behind_nginx() -> Option<Folder> {
    behind("nginx", "/etc/nginx/conf.d/default.conf", &read("tests/files/replicas/nginx.conf"))
}

fn behind_haproxy(lines: &str) -> Option<Folder> {
    behind("haproxy", "/usr/local/etc/haproxy/haproxy.cfg", &format!("{HAPROXY}{lines}"))
}

/// The example of a pipeline without its bug, and with `old` replaced by `new` in its compose file.
fn pipeline(old: &str, new: &str) -> Option<Folder> {
    let read = |name: &str| read(&format!("../scenarios/survive/systems/pipeline/{name}"));
    let compose = read("compose.yaml").replace("${BUG:-pending}", "none").replace(old, new);
    (!is_missing("redis")).then(|| Folder::with(&[("compose.yaml", &compose), ("app.py", &read("app.py"))]))
}

/// The first row that `command` prints.
fn row(folder: &Folder, command: &str, code: i32) -> Value {
    folder.json(command, code).iter().find(|line| line["type"] == "shared-causes").unwrap()["rows"][0].clone()
}

/// The row of poison. A limit of one replica ends the command before its other strategies.
fn poison(folder: &Folder, path: &str, code: i32) -> Value {
    row(folder, &format!("test {path} --faults poison --set workload.spread-limit=1"), code)
}

/// The number of replicas that the request with this `method` takes.
fn fallen(row: &Value, method: &str) -> usize {
    let is_wanted =
        |trial: &&Value| trial["replicas"] == 3 && trial["event"].as_str().unwrap().contains(method);
    row["trials"].as_array().unwrap().iter().find(is_wanted).unwrap()["falls"].as_array().unwrap().len()
}

#[test]
fn a_program_dies_of_a_mark_in_its_own_file_and_only_while_that_is_deadly() {
    needs_programs!();
    let scenario = "name = 'log'\nduration = '9s'\n\
        [nodes.store]\nrestart = 'docker'\nrun = 'sh -c \"test -f /log || echo an-order-4711 >/log; while sleep 1; do cat /log; done\"'\n\
        [[fault]]\nname = 'bug'\nat = '2500ms'\nfor = '2s'\ninject.deadly = { role = 'store', mark = 'order-4711' }\n";
    let folder =
        Folder::with(&[("s.toml", scenario), ("short.toml", &scenario.replace("'order-4711'", "'47'"))]);
    // Without a request, no run is a pass.
    folder.says("run s.toml", 4, &["store fell: the file /log gave it to store-1, also after each restart"]);
    let events = folder.json("events latest", 0);
    let seconds = |kind: &str| {
        let own = events.iter().filter(|event| event["kind"] == kind);
        Vec::from_iter(own.map(|event| event["at-ns"].as_u64().unwrap() / 1_000_000_000))
    };
    assert_eq!((seconds("mark"), seconds("exit")), (vec![3, 4], vec![3, 4]));
    assert_eq!(events.iter().find(|event| event["kind"] == "mark").unwrap()["fields"]["file"], "/log");
    folder.says("check short.toml", 2, &["at least 6 characters"]);
}

#[test]
fn one_get_takes_all_replicas_behind_nginx_and_one_line_spares_one() {
    needs_programs!();
    let Some(folder) = behind_nginx() else { return };
    let row = poison(&folder, ".", 1);
    assert_eq!([fallen(&row, "GET"), fallen(&row, "POST")], [3, 1]);
    assert_eq!(row["trials"][0]["falls"][2]["carrier"], json!({"proxy": "proxy-1"}));
    assert!(row["trials"][0]["back"]["unaided"].is_u64(), "{row}");
    let remedy = &row["remedies"][0];
    assert!(remedy["change"].as_str().unwrap().contains("proxy_next_upstream_tries 2;"), "{remedy}");
    assert_eq!(remedy["then"]["falls"].as_array().unwrap().len(), 2);
    let replayed = folder.json(&format!("events {}", row["trials"][0]["run"].as_str().unwrap()), 0);
    assert_eq!(replayed.iter().filter(|event| event["fields"]["cause"] == "mark").count(), 3);
}

#[test]
#[ignore = "slow: it measures two systems"]
fn haproxy_spreads_a_request_only_if_it_is_told_to_retry() {
    needs_programs!();
    let Some(folder) = behind_haproxy("") else { return };
    assert_eq!(fallen(&poison(&folder, ".", 0), "GET"), 1);
    let row =
        poison(&behind_haproxy("  retry-on all-retryable-errors\n  option redispatch 1\n").unwrap(), ".", 1);
    assert_eq!(fallen(&row, "POST"), 3);
    assert_eq!(row["remedies"][0]["then"]["falls"].as_array().unwrap().len(), 1);
}

#[test]
#[ignore = "slow: it runs a pipeline"]
fn a_redelivered_message_takes_its_consumer_again_and_again() {
    needs_programs!();
    let Some(folder) = pipeline("app.py consumer", "app.py consumer, deploy: { replicas: 2 }") else {
        return;
    };
    let row = poison(&folder, ".", 1);
    let trials = row["trials"].as_array().unwrap();
    let own = trials.iter().find(|trial| trial["roles"] == json!(["consumer"])).unwrap();
    // Only a consumer that starts asks for pending entries, so the other one goes on.
    assert_eq!(own["back"], "partly", "{row}");
    assert_eq!(own["falls"][0]["again"], json!({"redelivery": "broker-1"}));
}

#[test]
#[ignore = "slow: it runs a cluster"]
fn a_replicated_write_takes_the_quorum() {
    needs_programs!();
    if std::process::Command::new("etcd").arg("--version").output().is_err() {
        return crate::skip::skip("there is no etcd");
    }
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/files/clusters/etcd.yaml");
    let row = poison(&Folder::with(&[]), path, 1);
    let worst = &row["trials"][0];
    assert_eq!(worst["back"], "no", "{row}");
    // The next write differs only in its last digit, which Base64 spreads over two letters.
    assert!(!row.to_string().contains("retry\":"), "{row}");
    assert!(worst["falls"][1]["carrier"]["replication"].is_string(), "{row}");
}

#[test]
#[ignore = "slow: it runs a cluster"]
fn members_that_survive_a_write_die_of_it_at_their_next_start() {
    needs_programs!();
    if is_missing("redis") {
        return;
    }
    let compose = "x-node: &node\n  image: 'redis:7'\n  restart: always\n  \
        command: redis-server --cluster-enabled yes --protected-mode no --appendonly yes\n\
        services:\n  a1: *node\n  a2: *node\n  a3: *node\n  init:\n    image: 'redis:7'\n    \
        command: sh -c 'sleep 1; redis-cli --cluster create a1:6379 a2:6379 a3:6379 --cluster-yes'\n";
    // Shards pass no write on, so the limit isn't judged.
    let row = poison(&Folder::with(&[("compose.yaml", compose)]), ".", 4);
    let worst = &row["trials"][0];
    assert!(worst["back"] == "no" && worst["falls"][0]["carrier"]["file"].is_string(), "{row}");
}

#[test]
fn a_power_loss_takes_unsynced_writes_and_the_products_own_setting_saves_them() {
    needs_programs!();
    if is_missing("redis") {
        return;
    }
    let folder =
        Folder::with(&[("compose.yaml", "services:\n  db: { image: 'redis:7', restart: always }\n")]);
    let words = [
        "all hosts lose power: the one replica of db fell",
        "writes were lost",
        "helps most: set `--appendonly yes",
    ];
    folder.says("test --faults power", 1, &words);
}

#[test]
#[ignore = "slow: it runs a pipeline"]
fn a_store_that_syncs_once_a_second_loses_messages_unless_a_provider_runs_it() {
    needs_programs!();
    let db = "db: { <<: *redis, command: redis-server --appendonly yes }";
    let Some(own) = pipeline("db: *redis", db) else { return };
    let lossy = row(&own, "test --faults power", 1);
    assert!(lossy["trials"][0]["losses"]["writes"].as_u64() > Some(0), "{lossy}");
    assert_eq!(lossy["remedies"][0]["then"]["losses"]["writes"], 0, "{lossy}");
    let managed = pipeline(
        "services:\n  broker: *redis\n  db: *redis",
        &format!("x-hogwash: {{ managed: db }}\nservices:\n  broker: *redis\n  {db}"),
    );
    assert_eq!(row(&managed.unwrap(), "test --faults power", 0)["trials"][0]["losses"]["writes"], 0);
}

#[test]
#[ignore = "slow: it takes the power several times"]
fn a_server_that_saves_its_state_after_a_minute_comes_back_once_it_is_older() {
    needs_programs!();
    let state = "import os, threading\n\
        is_lost = os.path.exists('/started') and not os.path.exists('/saved')\n\
        save = lambda name: (open(name, 'w').close(), os.sync())\n\
        save('/started')\n\
        is_lost or threading.Timer(60, save, ['/saved']).start()\n";
    let server = state.to_owned()
        + &read("tests/files/replicas/server.py").replace("(200)", "(500 if is_lost else 200)");
    let compose = "services:\n  web: { command: python3 -S /server.py, restart: always, ports: ['8000:8000'], volumes: ['./server.py:/server.py'] }\n";
    let folder = Folder::with(&[("compose.yaml", compose), ("server.py", &server)]);
    // The survey after the row takes the power of the young server.
    let trial = &row(&folder, "test --faults power", 1)["trials"][0];
    assert!(trial["back"]["unaided"].is_u64() && trial["age-ns"].as_u64() > Some(0), "{trial}");
}

/// An API that stores the paths of its POSTs, and reads them all for each GET. A checker echoes each first, and workers end without
/// their store.
const NOTES: &str = r#"
import socket, sys, time

def ask(host, port, data):
    with socket.create_connection((host, port), 2) as link:
        link.sendall(data)
        return link.recv(65536)

while sys.argv[1] == "worker":
    ask("db", 6379, b"PING\r\n")
    time.sleep(0.2)
server = socket.create_server(("", 8000))
while True:
    with server.accept()[0] as link:
        try:
            method, path = link.recv(65536).split()[:2]
            if sys.argv[1] == "web" and method == b"POST":
                ask("check", 8000, b"GET " + path + b" HTTP/1.0\r\n\r\n")
                ask("db", 6379, b"RPUSH notes " + path + b"\r\n")
            elif sys.argv[1] == "web":
                ask("db", 6379, b"LRANGE notes 0 -1\r\n")
            link.sendall(b"HTTP/1.0 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(path), path))
        except (OSError, ValueError):
            pass
"#;

#[test]
#[ignore = "slow: it tries five roles"]
fn a_stored_entry_takes_all_its_readers_and_a_store_takes_the_workers_that_need_it() {
    needs_programs!();
    if is_missing("redis") || is_missing("nginx") {
        return;
    }
    let compose = read("tests/files/replicas/compose.yaml").replace("/server.py\n", "/server.py web\n")
        + "  db: { image: 'redis:7', restart: always }\n  check: { <<: *web, command: python3 -S /server.py check }\n  \
           worker: { <<: *web, command: python3 -S /server.py worker, restart: 'no', depends_on: [db], deploy: { replicas: 2 } }\n";
    let nginx =
        read("tests/files/replicas/nginx.conf").replace("proxy_pass", "proxy_next_upstream off; proxy_pass");
    let folder = Folder::with(&[("compose.yaml", &compose), ("server.py", NOTES), ("nginx.conf", &nginx)]);
    let words = [
        "is accepted, and then kills each replica that reads it: 3 of 3 replicas of web1 to web3 fell",
        "the one replica of db fell, and then 2 of 2 replicas of worker fell",
        "one GET / kills each replica that reads it: 1 of 3 replicas",
    ];
    folder.says("test --faults poison --set workload.spread-limit=1", 1, &words);
}

#[test]
#[ignore = "slow: it makes a further run without faults"]
fn replicas_that_end_by_themselves_and_start_again_have_not_fallen() {
    needs_programs!();
    if is_missing("nginx") {
        return;
    }
    let server = read("tests/files/replicas/server.py").replace(
        "http.server.HTTPServer((\"\", 8000), Handler).serve_forever()",
        "server = http.server.HTTPServer((\"\", 8000), Handler)\nfor _ in range(60):\n    server.handle_request()",
    );
    let nginx = read("tests/files/replicas/nginx.conf")
        .replace("proxy_pass", "proxy_next_upstream_tries 2; proxy_pass");
    let compose = read("tests/files/replicas/compose.yaml");
    let row = poison(
        &Folder::with(&[("compose.yaml", &compose), ("server.py", &server), ("nginx.conf", &nginx)]),
        ".",
        1,
    );
    assert_eq!([fallen(&row, "GET"), fallen(&row, "POST")], [2, 1]);
}
