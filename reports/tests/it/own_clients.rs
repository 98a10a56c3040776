//! The first verdict on people's own programs, without objectives.
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]
#![expect(clippy::disallowed_methods, reason = "tests write files of the machine")]

use serde_json::Value;
use std::process::Command;

const EXAMPLE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../sim/clients/libraries/example.toml");

/// A server of pages that needs `store-1`. It closes each connection shortly after its answer, without saying so.
const SERVER: &str = r#"run = '''python3 -c "
import socket, time
server = socket.create_server(('', 80))
while True:
    with server.accept()[0] as link:
        path = (link.recv(9999).split() + [b'', b''])[1]
        head = {b'/': b'302 Found\r\nLocation: /a', b'/a': b'200 OK'}.get(path, b'404 No')
        with socket.socket() as store:
            head = b'503 Down' if store.connect_ex(('store-1', 80)) else head
        link.sendall(b'HTTP/1.1 ' + head + b'\r\nContent-Length: 0\r\n\r\n')
        time.sleep(0.001)
"'''"#;

/// The exit code of `hogwash` and both its outputs, where `x.toml` has `scenario`.
fn hogwash(scenario: &str, arguments: &[&str]) -> (i32, String, String) {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("x.toml"), format!("name = 'x'\n{scenario}")).unwrap();
    let output =
        Command::new(env!("CARGO_BIN_EXE_hogwash")).args(arguments).current_dir(&folder).output().unwrap();
    let [text, errors] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    (output.status.code().unwrap(), text, errors)
}

/// The exit code and the JSON of `hogwash run`.
fn run(scenario: &str, arguments: &[&str]) -> (i32, Value) {
    let (code, text, errors) = hogwash(scenario, &[&["run", "--message-format", "json"], arguments].concat());
    (code, serde_json::from_str(text.lines().last().unwrap_or_else(|| panic!("{errors}"))).unwrap())
}

#[test]
fn each_bug_of_the_example_breaks_its_law_alone() {
    needs_programs!();
    let (code, right) = run("", &[EXAMPLE]);
    assert_eq!(code, 0, "{right}");
    assert!(
        ["updates", "jobs", "store", "checks"].iter().all(|law| right["verdicts"][law] == "held"),
        "{right}"
    );
    for (variant, law) in [
        ("lost-update", "updates"),
        ("overwritten", "updates"),
        ("both-win", "updates"),
        ("dropped-job", "jobs"),
        ("undone-deletion", "store"),
        ("failed-write-stays", "store"),
        ("charged-twice", "checks"),
    ] {
        let (_, line) = run("", &[EXAMPLE, "--variant", variant]);
        let verdicts = line["verdicts"].as_object().unwrap().iter();
        let broken: Vec<_> =
            verdicts.filter(|(_, verdict)| *verdict == "violated").map(|(law, _)| law).collect();
        assert_eq!(broken, [law], "{variant}");
    }
}

#[test]
fn the_library_for_node_shows_a_lost_update() {
    needs_programs!();
    if Command::new("node").arg("--version").output().is_err() {
        return crate::skip::skip("there is no node");
    }
    assert_eq!(run("", &[EXAMPLE, "--variant", "node"]).1["verdicts"]["updates"], "held");
    assert_eq!(run("", &[EXAMPLE, "--variant", "node-lost-update"]).1["verdicts"]["updates"], "violated");
}

#[test]
#[ignore = "slow: it runs real programs"]
fn an_outage_is_a_violation_if_only_a_redundant_part_failed_or_it_misses_its_target() {
    needs_programs!();
    let scenario = |count: u32| {
        format!(
            "duration = '25s'\n[nodes.web]\nafter = 'store'\nready = 80\n{SERVER}\n\
             [nodes.store]\ncount = {count}\nready = 80\nrun = 'python3 -m http.server 80'\n\
             [workload]\nclient = 'web'\npages = '/'\ntarget = 'web'\nrate = '2/s'\nretries = 0\n\
             [[fault]]\nat = '4s'\nfor = '15s'\ninject.crash = {{ nodes = ['store-1'] }}"
        )
    };
    let (code, alone) = run(&scenario(1), &["x.toml"]);
    assert_eq!((code, &alone["verdicts"]["outages"]), (0, &"not-exercised".into()), "{alone}");
    assert!(alone["outage"]["length-ns"].as_u64().unwrap() > 12_000_000_000, "{alone}");
    assert_eq!(alone["outage"]["failed-share"], 1.0);
    assert_eq!(run(&scenario(1), &["x.toml", "--errors-for", "5s"]).0, 1);
    assert_eq!(run(&scenario(2), &["x.toml"]).1["verdicts"]["outages"], "violated");
    assert_eq!(run(&scenario(2), &["x.toml", "--errors-for", "20s"]).0, 0);
    let (code, text, _) = hogwash(&scenario(1), &["fuzz", "x.toml", "--seeds", "1"]);
    assert!(
        code == 0 && text.contains("longest outage: 1") && text.contains("(100 %), in x, seed 0"),
        "{text}"
    );
}

#[test]
fn the_leader_of_programs_is_asked_for_and_never_guessed() {
    needs_programs!();
    let scenario = |leader: &str| {
        format!(
            "duration = '4s'\n[nodes.db]\ncount = 3\nrun = 'sleep 99'\n{leader}\n\
             [[fault]]\nat = '2s'\nfor = '1s'\ninject.crash = {{ leader-of = 'db' }}"
        )
    };
    let (code, line) = run(&scenario(""), &["x.toml"]);
    assert!(code == 4 && line["run-error"].as_str().unwrap().starts_with("no leader of db"), "{line}");
    let (code, _, errors) = hogwash(&scenario(""), &["check", "x.toml"]);
    assert!(code == 2 && errors.contains("no leader of db"), "{errors}");
    let (_, line) = run(&scenario("leader = 'test $(hostname) = db-2'"), &["x.toml"]);
    assert!(line["run-error"].is_null() && line["verdicts"]["processes"] == "held", "{line}");
}

#[test]
fn a_violation_names_the_files_that_a_power_loss_took_and_the_new_lines_of_logs() {
    needs_programs!();
    let scenario = r#"duration = '12s'
nodes.db.run = '''sh -c 'if [ -e /id ] && [ ! -s /id ]; then for n in 1 2 3; do echo "the id has expired $n"; done; exit 1; fi
    touch /id; sync; echo 1234 >/id; sleep 99' '''
[[fault]]
at = '2s'
for = '1s'
inject.power-loss = { role = 'db' }"#;
    let (code, text, _) = hogwash(scenario, &["run", "x.toml"]);
    assert!(
        code == 1
            && text.contains("db-1 at 2s: 5 bytes of /id")
            && text.contains("times: the id has expired 1"),
        "{text}"
    );
}

#[test]
fn a_value_that_nobody_wrote_is_shown_as_text_and_an_empty_result_is_none() {
    needs_programs!();
    let scenario = |answer: &str| {
        let server = format!(
            "import http.server as h\nclass A(h.BaseHTTPRequestHandler):\n def do_GET(a):\n  a.send_response(200); a.end_headers()\n  \
             a.wfile.write(b'{answer}')\nh.HTTPServer(('', 8080), A).serve_forever()"
        );
        format!(
            "duration = '1s'\nnodes.db = {{ run = ['python3', '-c', '''{server}'''], ready = 8080 }}\n\
             workload = {{ client = 'http', reads = 100, rate = '10/s' }}"
        )
    };
    let (code, text, _) = hogwash(&scenario("OK"), &["run", "x.toml"]);
    assert!(code == 1 && text.contains(r#""OK", which was never written"#), "{text}");
    assert_ne!(run(&scenario(r#"{"rows": []}"#), &["x.toml"]).1["verdicts"]["store"], "violated");
}

#[test]
fn connections_of_dead_peers_leak_unless_they_time_out() {
    needs_programs!();
    let example = EXAMPLE.replace("example.toml", "hub.toml");
    assert_eq!(run("", &[&example]).1["verdicts"]["leaks"], "violated");
    assert_eq!(run("", &[&example, "--variant", "timeout"]).0, 0);
}

#[test]
fn equal_runs_get_no_warning_of_nondeterminism() {
    needs_programs!();
    if Command::new("node").arg("--version").output().is_err() {
        return crate::skip::skip("there is no node");
    }
    let scenario = "duration = '1s'\nnodes.one = { once = true, run = 'node -e 1' }";
    let (code, _, errors) = hogwash(scenario, &["run", "x.toml", "--check-determinism"]);
    assert!(code == 0 && !errors.contains("nondeterminism"), "{errors}");
}

#[test]
fn var_run_is_run() {
    needs_programs!();
    let scenario = "duration = '1s'\nnodes.one = { once = true, run = ['sh', '-c', 'echo 1 >/var/run/a.pid && cat /run/a.pid'] }";
    assert_eq!(run(scenario, &["x.toml"]).0, 0);
}

#[test]
#[ignore = "it computes for a minute"]
fn a_retry_storm_that_free_computing_hides_is_found_with_measured_costs() {
    let timing = "import hashlib, time; t = time.process_time(); hashlib.pbkdf2_hmac('sha1', b'', b'', 10**6); \
                  print(int(20_000 / (time.process_time() - t)))";
    let output = Command::new("python3").args(["-c", timing]).output().unwrap();
    // Each request needs 20 ms on this host, so half a core serves them.
    let rounds = String::from_utf8(output.stdout).unwrap();
    let server = format!(
        "import hashlib, http.server as h\nclass A(h.BaseHTTPRequestHandler):\n def do_GET(a):\n  \
         hashlib.pbkdf2_hmac('sha1', b'', b'', {}); a.send_response(200); a.end_headers()\n\
         h.HTTPServer.request_queue_size = 4096\nh.HTTPServer(('', 80), A).serve_forever()",
        rounds.trim()
    );
    let scenario = |retries: u32| {
        format!(
            "duration = '25s'\ndrain = '10s'\nnodes.web = {{ run = ['python3', '-c', '''{server}'''], ready = 80 }}\n\
             workload = {{ client = 'web', pages = '/', rate = '25/s', timeout = '1s', pool = 1000, retries = {retries} }}\n\
             [[fault]]\nat = '4s'\nfor = '3s'\ninject.pause = {{ role = 'web' }}"
        )
    };
    let (code, storm) = run(&scenario(3), &["x.toml"]);
    assert!(code == 1 && storm["measured-costs"] == true, "{storm}");
    assert!(storm["reproduce"].as_str().unwrap().contains(" replay "), "{storm}");
    let (code, calm) = run(&scenario(0), &["x.toml"]);
    assert!(code == 0 && calm["measured-costs"].is_null(), "{calm}");
}
