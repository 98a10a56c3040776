//! Leaders, followers and partitions of a real Redis, and the explanations of runs with several faults.
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]
#![expect(clippy::disallowed_methods, reason = "tests write files of the machine")]

use crate::skip::skip;
use serde_json::Value;
use std::process::Command;

/// The second node is the primary.
const REDIS: &str = r#"
duration = "6s"
workload = { client = "redis", rate = "2/s" }
[nodes.db]
count = 3
ready = 6379
run = ["sh", "-c", """[ {node} = db-2 ] || follow='--replicaof db-2 6379'
  exec redis-server --protected-mode no --hz 1 --repl-diskless-sync-delay 0 $follow"""]
"#;

/// Answers each request, and after a restart none.
const SERVER: &str = r#"["python3", "-I", "-S", "-c", """
import os, socket, time
if os.path.exists('/started'): time.sleep(9999)
open('/started', 'w'); os.sync()
listener = socket.create_server(('', 8080))
while True:
    user = listener.accept()[0]
    if b'/bad' in user.recv(9999): print('got it', flush=True); os.environ.get('DIES') and os._exit(1)
    user.send(b'HTTP/1.1 200 OK\\r\\ncontent-length: 0\\r\\nconnection: close\\r\\n\\r\\n'); user.close()
"""]"#;

struct Folder(tempfile::TempDir);

impl Folder {
    fn new(scenario: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("x.toml"), format!("name = 'x'\n{scenario}")).unwrap();
        Self(folder)
    }

    /// The exit code, and both outputs.
    fn hogwash(&self, arguments: &str) -> (i32, String) {
        let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
        let output = command.args(arguments.split(' ')).current_dir(&self.0).output().unwrap();
        (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    }

    /// The first sweep of a batch that ends at its first failure.
    fn sweep(&self) -> Value {
        let (_, text) = self.hogwash(
            "fuzz x.toml --sweep --fail-fast --shrink-for 0s --jobs 1 --quiet --message-format json",
        );
        serde_json::from_str::<Value>(text.lines().last().unwrap()).expect(&text)["sweeps"][0].take()
    }
}

fn lacks_redis() -> bool {
    let lacks = Command::new("redis-server").arg("--version").output().is_err();
    if lacks {
        skip("no redis-server");
    }
    lacks
}

fn fault(inject: &str) -> String {
    format!("\n[[fault]]\nat = '4s'\nfor = '1s'\ninject.{inject}\n")
}

#[test]
fn the_leader_and_a_follower_of_a_known_product_are_found() {
    needs_programs!();
    if lacks_redis() {
        return;
    }
    let cut = fault("cut = { from = 'leader-of=db', to = 'follower-of=db' }");
    let (code, text) = Folder::new(&format!("{REDIS}{cut}")).hogwash("run x.toml");
    assert!(
        code == 0 && text.contains("the db leader (db-2) is cut off from a follower of db (db-1)"),
        "{text}"
    );
}

#[test]
fn a_follower_that_does_not_exist_is_an_error() {
    needs_programs!();
    let folder = |count| {
        let crash = fault("crash = { follower-of = 'db' }");
        Folder::new(&format!("duration = '6s'\nnodes.db = {{ count = {count}, run = 'sleep 99' }}{crash}"))
    };
    let (code, text) = folder(1).hogwash("run x.toml");
    assert!(code == 2 && text.contains("there is no follower of db"), "{text}");
    for (command, expected) in [("run x.toml", 4), ("check x.toml", 2)] {
        let (code, text) = folder(3).hogwash(command);
        assert!(code == expected && text.contains("no leader of db is known"), "{text}");
    }
}

#[test]
fn survive_cuts_replicas_from_each_other() {
    needs_programs!();
    if lacks_redis() {
        return;
    }
    let folder = Folder::new(REDIS);
    let (_, text) = folder.hogwash("survive x.toml --list -v");
    for kind in
        ["leader-cut-off", "follower-cut-off", "rejoin", "bridge", "one-way-in", "one-way-out", "flapping"]
    {
        assert!(text.contains(&format!("{kind}:db")), "{text}");
    }
    let (code, text) = folder.hogwash("survive x.toml --jobs 1 --costs none --only flapping:db -v");
    assert!(code == 0 && text.contains("the links of the db leader flap"), "{text}");
}

#[test]
#[ignore = "slow: it makes many runs"]
fn the_sweep_of_a_cluster_begins_with_a_dense_run_and_a_shared_power_loss() {
    needs_programs!();
    if lacks_redis() {
        return;
    }
    // It keeps nothing on disk, so the first run fails.
    let swept = Folder::new(REDIS).sweep();
    assert_eq!(swept["strikes"]["dense"]["struck"], 1, "{swept}");
    let find = &swept["finds"][0];
    assert!(
        find["family"] == "dense" && find["strike"]["faults"].to_string().contains("1 power-loss"),
        "{swept}"
    );
}

#[test]
#[ignore = "slow: it makes many runs"]
fn shrinking_cuts_a_long_run_short_and_moves_its_fault_forward() {
    needs_programs!();
    if lacks_redis() {
        return;
    }
    let folder = Folder::new(
        "duration = '200s'\ndrain = '2s'\nnodes.db.run = 'redis-server --hz 1'\n\
         workload = { client = 'redis', rate = '2/s', keys = 2 }\n\
         fault = [{ at = '100s', for = '1s', inject.crash = { role = 'db' } }]",
    );
    let (_, text) = folder.hogwash(&format!(
        "shrink x.toml --jobs 1 --no-explain --quiet --message-format json {}",
        crate::NO_LIMIT
    ));
    let shrunk: Value = serde_json::from_str(text.lines().last().unwrap()).expect(&text);
    assert!(shrunk["after"]["duration-ns"].as_u64().unwrap() < 40_000_000_000, "{text}");
}

#[test]
#[ignore = "slow: it makes many runs"]
fn the_sweep_of_a_cluster_finds_a_node_that_can_not_restart_after_it_has_caught_up() {
    needs_programs!();
    // A model-made bug: a node that has missed messages, without a restart or a pause, leaves a file that stops its next start.
    let swept = Folder::new(
        r#"duration = "4s"
drain = "1s"
[nodes.db]
count = 3
run = ["python3", "-I", "-S", "-c", """
import os, socket, time
if os.path.exists('/snapshot'): raise SystemExit('error: a bad snapshot')
own, link, missed = socket.gethostname(), socket.socket(type=socket.SOCK_DGRAM), 0
link.bind(('', 7000)); link.setblocking(False)
peers = [socket.gethostbyname(peer) for peer in ('db-1', 'db-2', 'db-3') if peer != own]
while True:
    for peer in peers: link.sendto(b'x', (peer, 7000))
    print('{"fact": "check", "name": "up", "ok": true}', flush=True)
    time.sleep(1); missed += 1
    try:
        while link.recv(9):
            if missed > 9: open('/snapshot', 'w').close()
            missed = 0
    except OSError: pass
"""]"#,
    )
    .sweep();
    assert!(swept["finds"][0]["message"].as_str().unwrap().contains("a bad snapshot"), "{swept}");
    assert_eq!(swept["strikes"]["clock"]["struck"], 0, "it is among the first runs: {swept}");
}

#[test]
fn a_loss_that_needs_only_a_crash_is_not_booked_under_clock_steps() {
    needs_programs!();
    if lacks_redis() {
        return;
    }
    let swept = Folder::new(
        "duration = '2s'\ndrain = '2s'\nnodes.db.run = 'redis-server --hz 1'\nworkload = { client = 'redis', rate = '10/s' }",
    )
    .sweep();
    let find = &swept["finds"][0];
    assert!(find["family"] == "outage" && find["strike"]["faults"].as_array().unwrap().len() == 1, "{swept}");
    assert_eq!(swept["strikes"]["clock"]["failed"], 0);
}

#[test]
fn nodes_that_run_and_serve_nobody_count_as_down() {
    needs_programs!();
    let folder = Folder::new(&format!(
        "duration = '20s'\ndrain = '1s'\nworkload = {{ client = 'web', pages = '/', port = 8080, rate = '1/s' }}\n\
         [nodes.db]\ncount = 2\nready = 8080\nrun = {SERVER}{}",
        fault("power-loss = { role = 'db' }")
    ));
    let (_, text) = folder.hogwash("run x.toml");
    assert!(text.contains("down at once for 16.0 s of 20s"), "{text}");
}

#[test]
#[ignore = "slow: it makes many runs"]
fn poison_is_sent_once_and_named() {
    needs_programs!();
    let scenario = |env: &str| {
        Folder::new(&format!(
            "duration = '2s'\ndrain = '1s'\n[workload]\nclient = 'web'\npages = '/'\ntarget = 'api'\nrate = '2/s'\n\
             poison = 'PUT /bad {{}}'\npoison-at = '1s'\n\
             [nodes.idle]\ncount = 3\nrun = 'sleep 99'\n[nodes.api]\nready = 8080\nenv = '{env}'\nrun = {SERVER}"
        ))
    };
    let folder = scenario("A=1");
    let (_, text) = folder.hogwash("run x.toml");
    assert!(text.contains("poison    `PUT /bad {}` is sent at 1"), "{text}");
    let (_, text) = folder.hogwash("events latest");
    assert_eq!(["got it", "PUT /bad"].map(|part| text.matches(part).count()), [1, 1], "{text}");
    let (_, text) = scenario("DIES=1").hogwash(&format!("shrink x.toml --jobs 1 {}", crate::NO_LIMIT));
    assert!(text.contains("a client sends the poisonous request `PUT /bad {}`"), "{text}");
}

#[test]
fn a_plan_that_can_not_be_shrunk_is_still_the_latest_run() {
    needs_programs!();
    let folder = Folder::new("duration = '1s'\ndrain = '1s'\nnodes.app.run = 'false'");
    let shrink =
        |what: &str| folder.hogwash(&format!("shrink {what} --jobs 1 --no-explain {}", crate::NO_LIMIT));
    let (_, text) = shrink("x.toml");
    let smallest = text.split_once(" replay ").expect(&text).1.split_whitespace().next().unwrap();
    std::fs::write(folder.0.path().join("y.toml"), "name = 'y'\nduration = '1s'\nnodes.app.run = 'sleep 99'")
        .unwrap();
    folder.hogwash("run y.toml");
    shrink(smallest);
    let (code, text) = folder.hogwash("replay latest");
    assert_eq!(code, 1, "{text}");
}

#[test]
fn a_stand_in_knows_a_node_whose_address_has_changed() {
    needs_programs!();
    let folder = Folder::new(&format!(
        "duration = '7s'\ndrain = '1s'\nnodes.outside.outside = true\n[nodes.shop]\nnew-address = true\n\
         run = ['python3', '-I', '-S', '-c', '''import socket, time\n\
         peer = socket.create_connection(('pay.example.com', 80)); peer.send(b'GET / HTTP/1.1\\r\\nhost: pay.example.com\\r\\n\\r\\n')\n\
         print('answer', peer.recv(12).decode(), flush=True); time.sleep(99)''']{}",
        fault("crash = { role = 'shop' }")
    ));
    folder.hogwash("run x.toml");
    let (_, text) = folder.hogwash("events latest");
    assert_eq!(text.matches("answer HTTP/1.1 2").count(), 2, "{text}");
}
