//! A cluster is recognised by what its servers do, and its protocol chooses its client.

use crate::first_contact::Folder;
use crate::survive::is_missing;
use serde_json::json;
use std::collections::BTreeSet;

/// A server that greets its peers on port 7000, in a protocol of its own.
const NODE: &str = r#"
import os, socket, sys, threading, time

def greet(peer):
    while True:
        try:
            with socket.create_connection((peer, int(os.environ["PEER_PORT"]))) as link:
                while True:
                    link.sendall(b"\x01\x02hello")
                    time.sleep(1)
        except OSError as error:
            print(f"ERROR can't join {peer}: {error}", flush=True)
            time.sleep(5)

server, links = socket.create_server(("", 7000)), []
for peer in os.environ["PEERS"].split():
    threading.Thread(target=greet, args=[peer]).start()
while True:
    links.append(server.accept())
"#;

fn own_cluster(peer_port: u16) -> Folder {
    cluster_of(NODE, peer_port, "")
}

/// Three members that run `script`, and these `further` lines.
fn cluster_of(script: &str, peer_port: u16, further: &str) -> Folder {
    let member = |(name, peers)| {
        format!(
            "  {name}: {{ command: python3 -S /node.py {name}, volumes: ['./node.py:/node.py'], \
             environment: {{ PEERS: {peers}, PEER_PORT: {peer_port} }} }}\n"
        )
    };
    let members = [("north", "south west"), ("south", "north west"), ("west", "north south")].map(member);
    Folder::with(&[
        ("compose.yaml", &format!("services:\n{}{further}", members.concat())),
        ("node.py", script),
    ])
}

/// Three shards of Redis with these further `members`, which no image names, and a job that runs `create` on them.
fn shards(members: &[&str], create: &str) -> Option<Folder> {
    let names = [&["ash", "birch", "cedar"], members].concat();
    let member = |name: &&str| {
        format!(
            "  {name}: {{ restart: always, command: redis-server --cluster-enabled yes --cluster-node-timeout 2000 \
             --appendonly yes --appendfsync always --requirepass opensesame --masterauth opensesame }}\n"
        )
    };
    let addresses = String::from_iter(names.iter().map(|name| format!("{name}:6379 ")));
    let job = format!("sleep 1; redis-cli -a opensesame {}", create.replace("ALL", &addresses));
    let services = String::from_iter(names.iter().map(member));
    let compose = format!("name: trees\nservices:\n{services}  init: {{ command: [sh, -c, '{job}'] }}\n");
    (!is_missing("redis")).then(|| Folder::with(&[("compose.yaml", &compose)]))
}

#[test]
fn a_cluster_without_a_client_gets_no_verdict_and_the_skeleton_of_an_adapter() {
    needs_programs!();
    let folder = own_cluster(7000);
    let words = ["not judged: north, south, west are one cluster", "import compose.yaml --adapter"];
    for command in ["fuzz", "test", "survive", "review", "import"] {
        folder.says(&format!("{command} compose.yaml"), 4, &words);
    }
    folder.says("import compose.yaml --adapter", 0, &["target: north, south, west port: 7000"]);
    folder.says("import compose.yaml --adapter", 2, &["adapter.py` exists"]);
    folder.says("run compose.yaml -f compose.adapter.yaml", 4, &["fill in its functions"]);
}

#[test]
fn members_that_never_connect_get_no_verdict_and_their_own_errors() {
    needs_programs!();
    let words = ["name each other, but form no cluster", "north logs: ERROR can't join", "refused"];
    own_cluster(7001).says("test --faults partitions", 4, &words);
}

#[test]
fn a_cluster_that_confirms_no_write_gets_no_verdict_and_its_own_answer() {
    needs_programs!();
    let meet = "-h ash cluster meet $$(getent hosts birch | cut -d\" \" -f1) 6379";
    let Some(folder) = shards(&[], meet) else { return };
    folder.says("fuzz compose.yaml", 4, &["confirms no write of the client `redis`", "CLUSTERDOWN"]);
}

#[test]
#[ignore = "slow: it runs a cluster of six"]
fn all_commands_take_servers_that_connect_as_peers_for_one_cluster() {
    needs_programs!();
    let create = "--cluster create ALL --cluster-replicas 1 --cluster-yes";
    let Some(folder) = shards(&["elm", "fir", "oak"], create) else { return };
    folder.says("survive --list --only partitions", 0, &["is cut off from its peers", "flap"]);
    folder.says("import", 0, &["ash, birch, cedar, elm, fir, oak: one cluster"]);
    let scenario = std::fs::read_to_string(folder.0.path().join("trees.toml")).unwrap();
    for line in ["client = \"redis\"", "once = true", "disk.warm", "from = { leader-of", "inject.flap"] {
        assert!(scenario.contains(line), "{line}\n{scenario}");
    }
    // A primary that is cut off goes on confirming writes, as the manual of Redis says.
    let lines = folder.json("test compose.yaml --faults partitions --jobs 1", 1);
    let tried = &lines.last().unwrap()["tried"];
    assert_eq!(tried["partitions"], json!(8), "each seed has one");
    assert!(tried["failovers"].as_u64() > Some(0) && tried["writes"].as_u64() > Some(100), "{tried}");
}

#[test]
#[ignore = "slow: it makes several long runs"]
fn a_missing_failover_shows_and_contradicts_the_guess() {
    needs_programs!();
    let Some(folder) = shards(&[], "--cluster create ALL --cluster-yes") else { return };
    let fuzz = "fuzz compose.yaml --seeds 6 --jobs 1 --set faults=partitions --set workload.draw=false";
    folder.says(fuzz, 1, &["long-cut", "that contradicts the guess that 1 of 3 may fail"]);
}

#[test]
fn each_seed_has_one_partition_and_neighbouring_seeds_have_all_shapes() {
    let etcd = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/files/clusters/etcd.yaml");
    let folder = Folder::with(&[]);
    folder.says(&format!("import {etcd} --output etcd.toml"), 0, &[]);
    let stack = programs::Hosting::new(programs::Alone, Vec::new());
    let scenario =
        scenarios::library::find(&folder.0.path().join("etcd.toml").to_string_lossy(), &stack).unwrap();
    let only = [("faults".to_owned(), "partitions".to_owned())];
    let shape = |seed| {
        let plan = scenarios::planner::plan(&scenario, &stack, None, seed, &only).unwrap();
        let [fault] = &plan.faults[..] else { panic!("{:?}", plan.faults) };
        let after = fault.after.as_ref().unwrap();
        assert!(fault.start_ns + after.delay_ns + after.length_ns < plan.duration_ns, "{fault:?}");
        fault.name.clone()
    };
    let shapes = ["bridge", "cut-of-leader", "flapping", "long-cut", "one-way-in", "one-way-out"];
    assert_eq!(BTreeSet::from_iter((0..6).map(shape)), shapes.map(str::to_owned).into());
}

#[test]
fn a_run_without_a_fault_of_the_wanted_kind_has_not_passed() {
    needs_programs!();
    if is_missing("redis") {
        return;
    }
    let folder = Folder::with(&[("compose.yaml", "services:\n  db: { image: redis, restart: always }\n")]);
    for kind in ["partitions", "poison"] {
        folder.says(&format!("fuzz compose.yaml --seeds 1 --set faults={kind}"), 4, &["0 passed"]);
    }
}

/// A member of a store that takes signatures for its own region only.
const REGIONAL: &str = r#"
import http.server, os, socket, threading, time

class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def do_GET(self):
        self.rfile.read(int(self.headers.get("content-length", 0)))
        is_own = "/moon/s3/" in self.headers.get("authorization", "")
        body = b"" if is_own else b"<Error><Code>AuthorizationHeaderMalformed</Code><Region>moon</Region></Error>"
        self.send_response(200 if is_own else 400)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)
    do_PUT = do_DELETE = do_GET

threading.Thread(target=http.server.ThreadingHTTPServer(("", 9000), Handler).serve_forever).start()
"#;

#[test]
fn the_client_of_s3_signs_for_the_region_that_the_server_names() {
    needs_programs!();
    let folder = cluster_of(&format!("{REGIONAL}{NODE}"), 7000, "x-hogwash: { user: a, password: b }");
    folder.says("import", 0, &["one cluster"]);
}

/// A server that ends if two clients make its bucket at once.
const SLOW_BUCKET: &str = r#"
import http.server, os, threading, time
objects, making = {}, threading.Lock()

class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def do_GET(self):
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        if self.path.count("/") == 1:
            making.acquire(blocking=False) or os._exit(1)
            time.sleep(0.6)
            objects["bucket"] = b""
            making.release()
        elif "bucket" in objects and self.command != "GET":
            objects[self.path] = body if self.command == "PUT" else None
        found = objects.get(self.path) if self.command == "GET" else objects.get("bucket")
        self.send_response(404 if found is None else 200)
        self.send_header("content-length", str(len(found or b"")))
        self.end_headers()
        self.wfile.write(found or b"")
    do_PUT = do_DELETE = do_GET

http.server.ThreadingHTTPServer(("", 9000), Handler).serve_forever()
"#;

#[test]
fn only_one_client_of_s3_makes_the_bucket() {
    needs_programs!();
    let scenario = "name = 'bucket'\nduration = '2s'\nworkload = { client = 's3', rate = '20/s' }\n\
        nodes.store = { run = 'python3 -S /store.py', volumes = './store.py:/store.py', ready = 9000 }\n";
    Folder::with(&[("bucket.toml", scenario), ("store.py", SLOW_BUCKET)]).says(
        "run bucket.toml",
        0,
        &["HELD"],
    );
}

/// A member that knows no `ROLE`, and sends its clients to `north`. `south` joins at its second start, and `west` answers late.
const REDIRECTING: &str = r#"
import os, socketserver, sys, threading, time
name, values = sys.argv[1], {}
if name == "south" and not os.path.exists("/tried"):
    open("/tried", "w").close()
    sys.exit("ERROR no leader yet")

class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        while (line := self.rfile.readline()).startswith(b"*"):
            command, *words = [self.rfile.readline().strip() for _ in range(2 * int(line[1:]))][1::2]
            if command not in (b"GET", b"SET", b"DEL"):
                answer = b"+PONG" if command == b"PING" else b"-unknown command"
            elif name != "north":
                answer = b"-MOVED 0 north:6379"
            elif command == b"GET":
                answer = b"+" + values[words[0]] if words[0] in values else b"$-1"
            else:
                values[words[0]], answer = words[-1], b"+OK"
            self.wfile.write(answer + b"\r\n")

store = socketserver.ThreadingTCPServer(("", 6379), Handler)
threading.Timer(9 if name == "west" else 0, store.serve_forever).start()
"#;

#[test]
#[expect(clippy::disallowed_methods, reason = "it edits its own folder")]
fn members_may_join_late_or_after_a_restart_and_their_redirections_show_the_leader() {
    needs_programs!();
    let folder = cluster_of(&format!("{REDIRECTING}{NODE}"), 7000, "");
    let path = |name: &str| folder.0.path().join(name);
    let compose = std::fs::read_to_string(path("compose.yaml")).unwrap();
    std::fs::write(path("compose.yaml"), compose.replace("{ command", "{ restart: on-failure, command"))
        .unwrap();
    folder.says("import --output ring.toml", 0, &["one cluster"]);
    let scenario = std::fs::read_to_string(path("ring.toml")).unwrap();
    for line in ["north:6379, south:6379, west:6379", "leader-of"] {
        assert!(scenario.contains(line), "{line}\n{scenario}");
    }
    folder.says("run ring.toml --set faults=partitions", 0, &["HELD", "south-1 exits", "100 % succeeded"]);
    folder.says("events latest --kind invoke", 0, &["replica=north-1 request=the same, after a redirection"]);
}
