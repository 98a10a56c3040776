//! Draws, dense runs and portable seeds, on a small cluster with model-made bugs.
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]
#![expect(clippy::disallowed_methods, reason = "tests write files of the machine")]

use serde_json::Value;
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

/// Three nodes that talk to each other. They answer with their limit, and with whether they have restarted.
const SERVER: &str = r"
import os, socket, sys
is_back = os.path.exists('/started'); open('/started', 'w'); os.sync()
link, listener = socket.socket(type=socket.SOCK_DGRAM), socket.create_server(('', 8080))
while True:
    user = listener.accept()[0]
    for peer in ('db-1', 'db-2', 'db-3'): link.sendto(b'x', (peer, 7000))
    user.send(f'{sys.argv[1]} {is_back}'.encode()); user.close()
";

/// `compact` always fails, and so hides that `watch` fails after a restart.
const CLIENT: &str = r#"
import json, os, socket, time
say = lambda fact, **fields: print(json.dumps({'fact': fact, **fields}))
operations = os.environ['OPERATIONS'].split()
print('it has', operations, open('/seed').read())
for number in range(60):
    time.sleep(0.1); say('submit', id=number)
    try: limit, is_back = socket.create_connection((f'db-{number % 3 + 1}', 8080), 0.05).recv(99).decode().split()
    except (OSError, ValueError): say('give-up', id=number); continue
    say('receive', id=number, output=limit)
    say('check', name='compaction', ok='compact' not in operations)
    say('check', name='watches', ok='watch' not in operations or is_back == 'False')
"#;

const SCENARIO: &str = r#"
name = "x"
duration = "5s"
drain = "30s"
draw.limit = [1000, 5]
draw.operations = { some-of = ["put", "compact", "watch", "lease"] }
[nodes.db]
count = 3
run = "python3 -I -S server.py {draw:limit}"
files = "server.py"
ready = 8080
[nodes.user]
run = "python3 -I -S -u client.py"
files = "client.py"
env.OPERATIONS = "{draw:operations}"
texts."/seed" = "seed {draw:seed}"
after = "db"
once = true
"#;

struct Folder(tempfile::TempDir);

impl Folder {
    fn new(scenario: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        for (name, text) in [("x.toml", scenario), ("server.py", SERVER), ("client.py", CLIENT)] {
            std::fs::write(folder.path().join(name), text).unwrap();
        }
        Self(folder)
    }

    fn command(&self, arguments: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
        command.args(arguments.split(' ')).current_dir(&self.0);
        command
    }

    /// The exit code, and both outputs.
    fn hogwash(&self, arguments: &str) -> (i32, String) {
        ended(&mut self.command(arguments))
    }

    /// The lines of a sweep that is interrupted once `is_enough` says so of a line.
    fn sweep(&self, mut is_enough: impl FnMut(&Value) -> bool) -> Vec<Value> {
        let mut command = self.command("fuzz x.toml --sweep --jobs 2 --quiet --message-format json");
        let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
        let (mut lines, mut is_running) = (Vec::new(), true);
        for line in BufReader::new(child.stdout.take().unwrap()).lines() {
            lines.push(serde_json::from_str(&line.unwrap()).unwrap());
            if is_running && (is_enough(lines.last().unwrap()) || lines.len() > 60) {
                is_running = false;
                Command::new("sh").args(["-c", &format!("kill -INT {}", child.id())]).status().unwrap();
            }
        }
        child.wait().unwrap();
        lines
    }
}

fn ended(command: &mut Command) -> (i32, String) {
    let output = command.output().unwrap();
    (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

#[test]
fn a_seed_draws_inside_commands_variables_and_files() {
    needs_programs!();
    let folder = Folder::new(SCENARIO);
    let texts =
        [1, 2, 3, 4].map(|seed| folder.hogwash(&format!("run x.toml --seed {seed} --costs none -v")).1);
    let limited = texts.iter().filter(|text| text.contains("draw:limit=5")).count();
    assert!(
        (1..4).contains(&limited) && texts.iter().any(|text| text.contains("draw:operations=")),
        "{texts:?}"
    );
    assert_eq!(folder.hogwash("run x.toml --seed 7 --costs none --set draw:operations=lease").0, 0);
    let (_, text) = folder.hogwash("events latest");
    assert!(text.contains("it has ['lease'] seed 7"), "{text}");
}

#[test]
fn a_draw_that_is_unused_unknown_or_malformed_is_refused() {
    for (old, new, message) in [
        (" {draw:limit}", "", "nothing uses the draw `limit`"),
        ("{draw:seed}", "{draw:sead}", "`sead`"),
        ("[1000, 5]", "[]", "a list of values"),
        ("\"lease\"", "\"two words\"", "words without spaces"),
    ] {
        let (code, text) = Folder::new(&SCENARIO.replace(old, new)).hogwash("check x.toml");
        assert!(code == 2 && text.contains(message), "{text}");
    }
    let (code, text) = Folder::new(SCENARIO).hogwash("run x.toml --set draw:size=1");
    assert!(code == 2 && text.contains("no such draw"), "{text}");
}

#[test]
#[ignore = "slow: it makes many runs"]
fn a_sweep_finds_the_bug_behind_a_loud_one_and_shrinking_names_its_needs() {
    needs_programs!();
    let (folder, mut found) = (Folder::new(SCENARIO), [false; 2]);
    let lines = folder.sweep(|line| {
        let failed = ["compaction", "watches"].map(|name| line["violations"].to_string().contains(name));
        found = [found[0] || failed[0], found[1] || failed == [false, true]];
        found == [true; 2]
    });
    let (last, dense) = (lines.last().unwrap(), lines[0]["strike"]["faults"][0].as_str().unwrap());
    assert!(dense.contains(" faults ("), "it begins with a chaos run: {dense}");
    assert!(last["sweeps"][0]["avoided"].as_array().is_some_and(|all| !all.is_empty()), "{last}");
    let failures = last["failures"].as_array().unwrap();
    let quiet = failures.iter().find(|one| one["message"].as_str().unwrap().contains("watches"));
    let plan = quiet.unwrap_or_else(|| panic!("{last}"))["plan"].as_str().unwrap();
    // The sweep has made it as a branch, and this is a run from the start.
    let (code, text) = folder.hogwash(&format!("replay {plan}"));
    assert!(code == 1 && text.contains("same history"), "{text}");
    let again = folder.sweep(|_| true).pop().unwrap();
    assert!(again["sweeps"][0]["continued"].as_u64().unwrap() >= lines.len() as u64 - 1, "{again}");
    assert!(again["failures"].as_array().unwrap().len() >= failures.len(), "{again}");
    let (_, text) = folder.hogwash(&format!("shrink {plan} --no-explain --jobs 2 {}", crate::NO_LIMIT));
    assert!(text.contains("needs `watch` in `draw:operations`, and 1 fault"), "{text}");
}

#[test]
fn a_cluster_that_fails_alone_or_can_not_be_branched_says_so_first() {
    needs_programs!();
    let folder = Folder::new(SCENARIO);
    let mut command = folder.command("fuzz x.toml --sweep --set draw:operations=compact");
    let (code, text) = ended(command.env("HOGWASH_BRANCH", "off"));
    assert!(code == 1 && text.contains("it fails without any added fault, so nothing was tried"), "{text}");
    assert!(text.contains("each run starts the system anew"), "{text}");
}

#[test]
fn replicas_have_the_same_history_wherever_their_program_is() {
    needs_programs!();
    let folder = Folder::new(
        "name = 'x'\nduration = '1s'\ndrain = '1s'\n[nodes.db]\ncount = 2\n\
         run = ['my-shell', '-c', 'readlink /proc/$$/exe; command -v my-shell; my-shell -c \"echo ${#PATH}\"; sleep 9']",
    );
    let [short, long] = ["a", "a/much/longer/name"].map(|name| {
        let programs = folder.0.path().join(name);
        std::fs::create_dir_all(&programs).unwrap();
        Command::new("cp").arg("/bin/sh").arg(programs.join("my-shell")).status().unwrap();
        ended(
            folder
                .command("run x.toml --costs none")
                .env("PATH", format!("{}:/usr/bin:/bin", programs.display())),
        );
        folder.hogwash("events latest").1
    });
    assert!(short.contains("/my-shell") && short.contains("1024"), "{short}");
    assert_eq!(short, long);
}
