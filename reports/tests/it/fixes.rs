//! From a failing seed to a fix: clients on each side of a cut, the search around a failure, shards of a sweep, and gdb.
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]
#![expect(clippy::disallowed_methods, reason = "tests write files of the machine")]

use crate::skip::skip;
use serde_json::Value;
use std::process::Command;

/// A store whose first node has the data. The others pass requests on, or with `REFUSE` answer with that status. A model-made
/// bug: with `STALE`, a node that has missed the first for a while answers reads itself.
const STORE: &str = r#"
import os, select, socket
is_first, data, misses = socket.gethostname() == 'db-1', {}, 0
listener, link = socket.create_server(('', 8080)), socket.socket(type=socket.SOCK_DGRAM)
link.bind(('', 7000)); link.settimeout(0.1)
def apply(request):
    method, key = request.split()[:2]
    if method == 'PUT': data[key] = request.rsplit('\n', 1)[1]
    return '200' + data[key] if key in data else os.environ.get('MISSING', '404')
while True:
    if link in select.select([listener, link], [], [])[0]:
        request, peer = link.recvfrom(999); link.sendto(apply(request.decode()).encode(), peer); continue
    with listener.accept()[0] as user:
        request = user.recv(999).decode()
        if not request: continue
        answer = apply(request) if is_first else os.environ.get('REFUSE')
        try:
            if not answer: link.sendto(request.encode(), ('10.0.0.1', 7000)); answer, misses = link.recv(999).decode(), 0
        except OSError:
            misses += 1
            answer = '404' if 'STALE' in os.environ and misses > 4 and request[0] == 'G' else '503'
        head = f'location: http://db-1:8080{request.split()[1]}\r\nconnection: close\r\ncontent-length: {len(answer) - 3}'
        user.send(f'HTTP/1.1 {answer[:3]} X\r\n{head}\r\n\r\n{answer[3:]}'.encode())
"#;
const CLUSTER: &str = "duration = '8s'\ndrain = '5s'\nexpect.linearizable = 'held'
    workload = { client = 'http', rate = '4/s', keys = 3, converge = '1s' }
    [nodes.db]\ncount = 3\nrun = 'python3 -I -S db'\nfiles = 'db'\nready = 8080\n";

/// A model-made bug: it fails if a pause outlasts `LIMIT` seconds.
const WATCHDOG: &str = r#"
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>
void check(long took) {
    int is_ok = took <= atoi(getenv("LIMIT"));
    printf("{\"fact\": \"check\", \"name\": \"in time\", \"ok\": %s}\n", is_ok ? "true" : "false");
    fflush(stdout);
}
int main(void) {
    for (;;) { long before = time(0); usleep(500000); check(time(0) - before); }
}
"#;

struct Folder(tempfile::TempDir);

impl Folder {
    /// A folder with the scenario `x.toml` and the program `db`.
    fn new(scenario: &str, program: &str) -> Self {
        let folder = Self(tempfile::tempdir().unwrap());
        folder.write("x.toml", &format!("name = 'x'\n{scenario}"));
        folder.write("db", program);
        folder
    }

    fn watchdog(duration: &str, faults: &str) -> Self {
        let node = "nodes.db = { run = './dog', files = 'dog', env = 'LIMIT=2' }";
        let folder = Self::new(&format!("duration = '{duration}'\ndrain = '1s'\n{node}{faults}"), WATCHDOG);
        folder.compile();
        folder
    }

    fn write(&self, name: &str, text: &str) {
        std::fs::write(self.0.path().join(name), text).unwrap();
    }

    fn compile(&self) {
        assert!(
            Command::new("cc")
                .args(["-g", "-xc", "db", "-o", "dog"])
                .current_dir(&self.0)
                .status()
                .unwrap()
                .success()
        );
    }

    /// Both outputs of a command that ends with `code`, and prints all `parts`.
    #[track_caller]
    fn expect(&self, arguments: &str, code: i32, parts: &[&str]) -> String {
        let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
        let output = command.args(arguments.split(' ')).current_dir(&self.0).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(
            output.status.code() == Some(code) && parts.iter().all(|part| text.contains(part)),
            "{arguments}: {}\n{text}",
            output.status
        );
        text
    }

    #[track_caller]
    fn json(&self, arguments: &str, code: i32) -> Vec<Value> {
        let text = self.expect(&format!("{arguments} --quiet --message-format json"), code, &[]);
        text.lines().filter_map(|line| serde_json::from_str(line).ok()).collect()
    }
}

fn fault(at: u32, length: u32, inject: &str) -> String {
    format!("\n[[fault]]\nat = '{at}s'\nfor = '{length}s'\ninject.{inject}\n")
}

fn pause(at: u32, length: u32) -> String {
    fault(at, length, "pause = { role = 'db' }")
}

#[test]
fn a_client_stays_with_a_node_that_is_cut_off_also_in_the_plan_of_an_earlier_release() {
    needs_programs!();
    let cut = fault(3, 4, "cut = { from = 'follower-of=db', to = 'role=db' }");
    let folder = Folder::new(&format!("{CLUSTER}leader = '[ $(uname -n) = db-1 ]'{cut}"), STORE);
    let text = folder.expect("run x.toml", 0, &["minority  db-2 got", "and served 0", "100 % succeeded"]);
    assert!(!text.contains("  outage "), "{text}");
    let run = folder.json("run x.toml --set db.env=STALE=1", 1).pop().unwrap();
    assert_eq!(run["verdicts"]["linearizable"], "violated");
    let plan = std::fs::read_to_string(folder.0.path().join(run["plan"].as_str().unwrap())).unwrap();
    folder.write("old.toml", &plan.replace("settings = { ", r#"settings = { "workload.revision" = "1", "#));
    folder.expect("replay old.toml", 1, &["linearizable"]);
}

#[test]
fn followers_may_refuse_or_redirect() {
    needs_programs!();
    let folder = Folder::new(CLUSTER, STORE);
    for env in ["REFUSE=503", "REFUSE=409", "REFUSE=302", "REFUSE=303", "MISSING=200nothing"] {
        folder.expect(&format!("run x.toml --strict --set db.env={env}"), 0, &["100 % succeeded"]);
    }
}

/// [`STORE`], which runs `line` before each answer, `age` seconds after its start.
fn store_with(line: &str) -> String {
    let before = format!(
        "age, me = time.time() - begun, socket.gethostname()\n        {line}\n        answer = apply"
    );
    format!("import time; begun = time.time(){}", STORE.replace("answer = apply", &before))
}

#[test]
fn followers_may_refuse_after_a_failover_at_a_call_and_during_the_last_election() {
    needs_programs!();
    let store = store_with("is_first = me == ('db-1' if age < 4 else '' if 7.9 < age < 8.6 else 'db-2')");
    let at_call = pause(3, 1).replace("at = '3s'", "after = { call = 'accept', from = '3s' }");
    // Its next leader lacks the data.
    let cluster = CLUSTER.replace("linearizable = 'held'", "store = 'any'").replace("'5s'", "'30s'");
    let folder = Folder::new(&format!("{cluster}env = 'REFUSE=409'{at_call}"), &store);
    let run = folder.json("run x.toml", 0).pop().unwrap();
    assert_eq!(run["verdicts"]["recovers"], "held", "{run}");
}

#[test]
fn a_replica_that_stays_silent_fails_if_the_drain_allows_one_look_at_it() {
    needs_programs!();
    let store = store_with("if me == 'db-3' and age > 4: time.sleep(99)");
    Folder::new(&CLUSTER.replace("'5s'", "'10s'"), &store).expect("run x.toml", 1, &["db-3 doesn't say"]);
}

#[test]
fn a_search_minds_neither_expected_violations_nor_the_outages_of_its_longer_faults() {
    needs_programs!();
    let folder = Folder::watchdog("6s", &format!("\nexpect.checks = 'violated'{}", pause(1, 4)));
    folder.write(
        "db",
        &WATCHDOG.replace("fflush(stdout);", r#"fflush(stdout); if (!is_ok && getenv("HOT")) abort();"#),
    );
    folder.compile();
    let scenario = std::fs::read_to_string(folder.0.path().join("x.toml")).unwrap();
    folder.write("x.toml", &scenario.replace("LIMIT=2", "LIMIT=2 HOT=1"));
    folder.expect("run x.toml", 1, &["processes"]);
    folder.expect(
        "fuzz latest --around --seeds 2 --set db.env=LIMIT=2",
        0,
        &["the original run passes; 0 of 2"],
    );

    let single = CLUSTER.replace("count = 3", "");
    let folder = Folder::new(&format!("objectives.errors-for = '2s'\n{single}{}", pause(3, 1)), STORE);
    folder.expect("run x.toml", 0, &[]);
    folder.expect("fuzz latest --around --seeds 5", 0, &["the original run passes; 0 of"]);
}

#[test]
fn a_longer_timeout_is_told_from_a_fix() {
    needs_programs!();
    let folder = Folder::watchdog("6s", &pause(1, 3));
    folder.expect("fuzz x.toml --around", 2, &["is a scenario"]);
    let run = folder.json("run x.toml", 1).pop().unwrap();
    let plan = run["plan"].as_str().unwrap();
    folder.expect("fuzz latest", 1, &["1 run", "--around"]);
    folder.expect("replay latest --set db.nothing=1", 2, &["no setting"]);
    folder.expect("run x.toml --set workload.rate=5/s", 2, &["is a key of the file", r#"rate = "50/s""#]);
    folder.expect("replay latest --set db.env=LIMIT=1", 1, &["same history"]);
    assert!(!std::fs::read_to_string(folder.0.path().join(plan)).unwrap().contains("LIMIT=1"));
    folder.expect(
        &format!("replay {plan} --set db.env=LIMIT=9"),
        0,
        &["one run shows no fix", "--around --set"],
    );
    let around = format!("fuzz {plan} --around --strict");
    // So short a search must not become the rate before the change.
    folder.expect(&format!("{around} --fail-fast"), 1, &["FAILS", "1 of"]);
    folder.expect(
        &format!("{around} --set db.env=LIMIT=9 --fail-fast"),
        1,
        &["HIDDEN", "before    the original run fails; 8 of"],
    );
    // Only a very long pause outlasts this limit.
    folder.expect(&format!("{around} --set db.env=LIMIT=70"), 1, &["HIDDEN", "1 of 37"]);
    folder.write("db", &WATCHDOG.replace("took <=", "0 <="));
    folder.compile();
    folder.expect(
        &format!("{around} --seeds 20"),
        0,
        &["FIXED", "changed   dog", "0 of 20 variations fail (0 to 17 %", "faults of up to"],
    );
    folder.expect(&format!("{around} --seeds 3"), 5, &["no fix is shown"]);
    folder.expect(
        &format!("{around} --seeds 3 --store other"),
        5,
        &["the rate before the change is unknown"],
    );
}

#[test]
fn the_fault_that_lost_a_write_is_named_and_tried_first() {
    needs_programs!();
    let faults = [pause(3, 1), pause(8, 1), fault(13, 1, "crash = { role = 'db' }"), pause(18, 1)].concat();
    let folder = Folder::new(&(CLUSTER.replace("count = 3", "").replace("'8s'", "'22s'") + &faults), STORE);
    assert_eq!(folder.json("run x.toml", 1).pop().unwrap()["damage"]["faults"].as_array().unwrap().len(), 1);
    let text = folder.expect("replay latest -v", 1, &["At 13s, db-1 is killed."]);
    assert!(text.lines().find(|line| line.starts_with("  fault ")).unwrap().contains("is killed"), "{text}");
    let folder = Folder::watchdog("22s", &[pause(2, 1), pause(6, 1), pause(10, 4), pause(18, 1)].concat());
    let shrink = format!("shrink x.toml --jobs 1 --no-explain --message-format json {}", crate::NO_LIMIT);
    let text = folder.expect(&shrink, 0, &[]);
    assert!(text.lines().any(|line| line.starts_with("1 fault") && line.ends_with("after 2 runs")), "{text}");
    let shrunk: Value = text.lines().rev().find_map(|line| serde_json::from_str(line).ok()).unwrap();
    assert!(
        shrunk["after"]["faults"] == 1 && shrunk["after"]["duration-ns"].as_u64() < Some(10_000_000_000),
        "{shrunk}"
    );
}

#[test]
#[ignore = "slow: it makes many runs"]
fn shards_and_continued_sweeps_try_what_one_sweep_does() {
    needs_programs!();
    let folder = Folder::watchdog("2s", "");
    let sweep = |more: &str| folder.json(&format!("fuzz x.toml --sweep --jobs 1 --store {more}"), 1);
    let totals = |lines: &[Value]| {
        let last = lines.last().unwrap();
        [&last["runs"], &last["violated"], &last["sweeps"][0]["strikes"], &last["sweeps"][0]["state"]]
            .map(Value::clone)
    };
    let whole = sweep("whole");
    sweep("a --shard 1/2");
    folder.expect("merge a", 2, &["missing or unfinished: 2/2"]);
    let second = sweep("b --shard 2/2");
    // Each shard draws dense runs of its own.
    let known = |lines: &[Value]| {
        let [_, _, mut strikes, state] = totals(lines);
        assert!(strikes.as_object_mut().unwrap().remove("dense").is_some(), "{strikes}");
        (strikes, state)
    };
    assert_eq!(known(&folder.json("merge a b", 1)), known(&whole));
    folder.expect("merge a whole", 2, &["2 batches"]);
    folder.expect("merge a a b", 2, &["there twice"]);

    // As after a kill in the middle of a line.
    let files = std::fs::read_dir(folder.0.path().join("b/.sweep")).unwrap().map(|file| file.unwrap().path());
    let done =
        files.map(|path| path.display().to_string()).find(|path| path.ends_with(".done.jsonl")).unwrap();
    let journal = std::fs::read(&done).unwrap();
    let interrupt =
        || std::fs::write(done.replace(".done.jsonl", ".jsonl"), &journal[..journal.len() / 2]).unwrap();
    interrupt();
    let rest = sweep("b --shard 2/2");
    let continued = rest.last().unwrap()["sweeps"][0]["continued"].as_u64().unwrap() as usize;
    assert!(
        continued > 0 && continued + rest.len() == second.len() && totals(&rest) == totals(&second),
        "{rest:?}"
    );

    interrupt();
    folder.write("db", &format!("{WATCHDOG}int unused = 1;"));
    folder.compile();
    folder.expect(
        "fuzz x.toml --sweep --store b --shard 2/2 --fail-fast",
        1,
        &["began anew, since `dog` has changed"],
    );
    folder.expect("merge a b --partial", 2, &["different systems: `dog` differs"]);
}

#[test]
fn gdb_breaks_steps_and_continues_to_the_same_failure() {
    needs_programs!();
    if Command::new("gdb").arg("--version").output().is_err() {
        return skip("there is no gdb");
    }
    let folder = Folder::watchdog("6s", &pause(2, 3));
    folder.expect("run x.toml", 1, &[]);
    // A terminal sends Ctrl-C to hogwash too, which is gdb's parent.
    let interrupt = "shell kill -INT $(cut -d' ' -f4 /proc/$PPID/stat)";
    folder.write(
        "steps",
        &format!("break check if took > 2\ncontinue\n{interrupt}\nnext\nprint is_ok\nnext\nnext\ncontinue\n"),
    );
    let parts = ["Breakpoint 1, check", "$1 = 0", "with the same history", "the check `in time` fails"];
    folder.expect("inspect latest --at 1s --gdb -- -batch -x steps", 0, &parts);
}

#[test]
fn a_program_that_gives_up_for_a_missing_call_has_no_verdict() {
    needs_programs!();
    let folder = Folder::watchdog("1s", "");
    let error = "dog gives up after calling `io_uring_setup`";
    for (then, code, words) in
        [("abort()", 4, error), ("return 1", 4, error), ("sync(); return 1", 1, "VIOLATED")]
    {
        folder.write(
            "db",
            &format!(
                "#include <stdlib.h>\n#include <unistd.h>\nint main(void) {{ syscall(425, 0, 0); {then}; }}"
            ),
        );
        folder.compile();
        folder.expect("run x.toml", code, &[words]);
    }
}

#[test]
fn a_run_whose_command_fails_never_holds() {
    needs_programs!();
    let command = |at| fault(at, 1, "command = { role = 'db', run = 'false' }");
    let failed = "db-1: the operator's command has failed";
    Folder::watchdog("3s", &command(1)).expect("run x.toml", 4, &["ERROR", failed]);
    Folder::watchdog("6s", &(pause(1, 1) + &command(3))).expect(
        "run x.toml --strict",
        5,
        &["NOT JUDGED", failed],
    );
    Folder::watchdog("8s", &(command(1) + &pause(3, 4))).expect("run x.toml", 1, &["VIOLATED"]);
}
