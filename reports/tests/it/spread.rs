//! A deadly request, and what `test` measures of the shared causes.
#![expect(clippy::unwrap_used, reason = "a test may panic")]

use crate::first_contact::Folder;
use crate::survive::is_missing;
use serde_json::{Value, json};

/// A server that knows nothing of marks.
const SERVER: &str = r#"
import http.server

class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    do_POST = do_GET

    def log_message(self, *_):
        pass

http.server.HTTPServer(("", 8000), Handler).serve_forever()
"#;

const NGINX: &str = "upstream web { server a:8000; server b:8000; server c:8000; }
server { listen 80; location / { LINE proxy_pass http://web; } }\n";

const HAPROXY: &str = "defaults\n  mode http\n  timeout connect 1s\n  timeout client 10s\n  timeout server 10s\n\
    listen web\n  bind :80\n  server a a:8000\n  server b b:8000\n  server c c:8000\nLINE\n";

/// Three replicas behind `proxy`, whose configuration has this `line`.
pub(crate) fn behind(proxy: &str, line: &str) -> Option<Folder> {
    let (text, path) = match proxy {
        "nginx" => (NGINX, "/etc/nginx/conf.d/default.conf"),
        _ => (HAPROXY, "/usr/local/etc/haproxy/haproxy.cfg"),
    };
    let replica = |name| {
        format!(
            "  {name}: {{ command: python3 -S /server.py, restart: always, volumes: ['./server.py:/server.py'] }}\n"
        )
    };
    let compose = format!(
        "name: shop\nx-hogwash: {{ pages: /, rate: 4/s }}\nservices:\n{}  proxy: {{ image: {proxy}, restart: always, ports: ['80:80'], \
         depends_on: [a, b, c], volumes: ['./proxy.conf:{path}'] }}\n",
        ["a", "b", "c"].map(replica).concat()
    );
    let files =
        [("compose.yaml", &*compose), ("server.py", SERVER), ("proxy.conf", &text.replace("LINE", line))];
    (!is_missing(proxy)).then(|| Folder::with(&files))
}

/// The row of poison. A limit of one replica ends the command before its other strategies.
fn poison(folder: &Folder, path: &str, code: i32) -> Value {
    let lines = folder.json(&format!("test {path} --faults poison --set workload.spread-limit=1"), code);
    lines.iter().find(|line| line["type"] == "shared-causes").unwrap()["rows"][0].clone()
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
    folder.says("run s.toml", 0, &["store-1 dies on reading `order-4711`"]);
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
    let Some(folder) = behind("nginx", "") else { return };
    let row = poison(&folder, ".", 1);
    assert_eq!([fallen(&row, "GET"), fallen(&row, "POST")], [3, 1]);
    assert_eq!(row["trials"][0]["falls"][2]["carrier"], json!({"proxy": "proxy-1"}));
    assert!(row["trials"][0]["back"]["unaided"].is_u64(), "{row}");
    let remedy = &row["remedies"][0];
    assert!(remedy["change"].as_str().unwrap().contains("proxy_next_upstream_tries 2;"), "{remedy}");
    assert_eq!(remedy["then"]["falls"].as_array().unwrap().len(), 2);
    folder.says(&format!("replay {}", row["trials"][0]["run"].as_str().unwrap()), 0, &["die on reading"]);
}

#[test]
#[ignore = "slow: it measures two systems"]
fn haproxy_spreads_a_request_only_if_it_is_told_to_retry() {
    needs_programs!();
    let Some(folder) = behind("haproxy", "") else { return };
    assert_eq!(fallen(&poison(&folder, ".", 0), "GET"), 1);
    let row =
        poison(&behind("haproxy", "  retry-on all-retryable-errors\n  option redispatch 1").unwrap(), ".", 1);
    assert_eq!(fallen(&row, "POST"), 3);
    assert_eq!(row["remedies"][0]["then"]["falls"].as_array().unwrap().len(), 1);
}

#[test]
#[ignore = "slow: it runs a pipeline"]
fn a_redelivered_message_takes_each_consumer_again_and_again() {
    needs_programs!();
    if is_missing("redis") {
        return;
    }
    let read = |name: &str| {
        std::fs::read_to_string(format!(
            "{}/../scenarios/survive/systems/pipeline/{name}",
            env!("CARGO_MANIFEST_DIR")
        ))
        .unwrap()
    };
    let compose = read("compose.yaml")
        .replace("${BUG:-pending}", "none")
        .replace("app.py consumer", "app.py consumer, deploy: { replicas: 2 }");
    let row = poison(&Folder::with(&[("compose.yaml", &compose), ("app.py", &read("app.py"))]), ".", 1);
    let worst = &row["trials"][0];
    assert_eq!((&worst["roles"], &worst["back"]), (&json!(["consumer"]), &json!("no")), "{row}");
    assert_eq!(worst["falls"][1]["again"], json!({"redelivery": "broker-1"}));
}

#[test]
#[ignore = "slow: it runs a cluster"]
fn a_replicated_write_takes_the_quorum() {
    needs_programs!();
    if is_missing("etcd") {
        return;
    }
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/files/clusters/etcd.yaml");
    let row = poison(&Folder::with(&[]), path, 1);
    let worst = &row["trials"][0];
    assert_eq!(worst["back"], "no", "{row}");
    assert!(worst["falls"][1]["carrier"]["replication"].is_string(), "{row}");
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
