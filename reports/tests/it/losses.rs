//! How a loss is explained: its count, its trail, its likely cause, rare log lines and the exits of servers.
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]
#![expect(clippy::disallowed_methods, reason = "tests write files of the machine")]

use crate::skip::skip;
use serde_json::{Value, json};
use std::path::PathBuf;
use std::process::Command;

struct Folder(tempfile::TempDir);

impl Folder {
    /// A folder with the scenario `x.toml`, and the script `server`.
    fn new(scenario: &str, server: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("x.toml"), format!("name = 'x'\n{scenario}")).unwrap();
        std::fs::write(folder.path().join("server"), server).unwrap();
        Self(folder)
    }

    fn hogwash(&self, words: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
        command.args(words.split(' ')).current_dir(self.0.path());
        command
    }

    /// What it prints, without the breaks within a sentence.
    fn says(&self, words: &str) -> String {
        let output = self.hogwash(words).output().unwrap();
        assert_ne!(output.status.code(), Some(2), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap().replace("\n            ", " ")
    }

    fn json(&self) -> Value {
        let lines = self.says("replay latest --message-format json");
        serde_json::from_str(lines.lines().last().unwrap()).unwrap()
    }

    fn page(&self) -> String {
        std::fs::read_to_string(self.0.path().join(self.says("report latest").trim())).unwrap()
    }
}

fn has(text: &str, parts: &[&str]) {
    parts.iter().for_each(|part| assert!(text.contains(part), "no `{part}` in:\n{text}"));
}

fn nats_server() -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let folders = std::env::split_paths(&path).chain([PathBuf::from("/usr/sbin")]);
    let found = folders.map(|folder| folder.join("nats-server")).find(|file| file.is_file());
    if found.is_none() {
        skip(format_args!("there is no nats-server"));
    }
    found
}

#[test]
fn lost_messages_are_counted_and_followed_with_the_programs_of_the_plan() {
    needs_programs!();
    let Some(server) = nats_server() else { return };
    let scenario = "duration = '4s'\ndrain = '40s'\nworkload = { client = 'nats', storage = 'memory' }
        nodes.nats = { run = 'own-nats --jetstream --store_dir data', ready = 4222 }
        fault = [{ at = '1s', for = '100ms', inject.pause = { role = 'nats' } }, { at = '3s', for = '100ms', inject.crash = { role = 'nats' } }]";
    let folder = Folder::new(scenario, "");
    let own = folder.0.path().join("bin");
    std::fs::create_dir(&own).unwrap();
    std::os::unix::fs::symlink(server, own.join("own-nats")).unwrap();
    let path = format!("{}:/usr/bin:/bin", own.display());
    let status = folder.hogwash("run x.toml --costs none").env("PATH", path).output().unwrap().status;
    assert_eq!(status.code(), Some(1));
    let (run, page) = (folder.json(), folder.page());
    let [lost, confirmed] = ["lost-messages", "confirmed-messages"].map(|name| run[name].as_u64().unwrap());
    assert!(0 < lost && lost < confirmed, "{run}");
    assert_eq!(run["failures"][0]["likely-cause"], json!(["crash-1"]), "{run}");
    let title = format!("✗ {lost} of {confirmed} confirmed messages were lost");
    has(
        &page,
        &[
            &title,
            &format!("<dt>lost messages</dt><dd>{lost}</dd>"),
            "It vanished between",
            "publish hogwash 0",
        ],
    );
    assert!(!page.contains("found to be lost") && !page.contains("unknown protocol"));
    assert!(page.find("id=\"overview\"") < page.find("class=\"lead\""), "the picture comes first");
    has(
        &folder.says("report latest --format ledger"),
        &[&format!("{confirmed} confirmed messages: {lost} lost")],
    );
}

/// A model-made server that complains often after its restart, says once what is wrong, and then exits.
const BROKEN: &str = r#"
echo 'WARN the cache is small'
if [ -e started ]; then
  for n in 1 2 3 4 5 6 7 8; do echo "ERROR peer $n is unreachable"; done
  if [ ! -e repaired ]; then sleep 0.2; touch repaired; echo 'WARN truncating the log below its high watermark'; fi
  sleep 0.2; echo 'FATAL the log has a hole'; exit 1
fi
touch started; sleep 1000"#;

#[test]
fn every_exit_is_named_and_rare_lines_come_before_frequent_ones() {
    needs_programs!();
    // The disk error excuses the exits.
    let scenario = "duration = '8s'\ndrain = '1s'\nnodes.db = { count = 2, run = 'sh server', files = 'server' }
        fault = [{ at = '1s', for = '100ms', inject.disk-error = { role = 'db', probability = 1 } }, { at = '2s', for = '100ms', inject.crash = { role = 'db' } }]";
    let folder = Folder::new(scenario, BROKEN);
    let text = folder.says("run x.toml --costs none");
    has(
        &text,
        &[
            "  exit      db-1 exits ",
            "; db-2 exits ",
            "FATAL the log has a hole; then the program exited with code 1",
        ],
    );
    let [rare, frequent] = ["WARN truncating the log", "ERROR peer 1 is"].map(|line| text.find(line));
    assert!(rare.is_some() && rare < frequent && !text.contains("the cache is small"), "{text}");
    let (exits, page) = (folder.json()["exits"].as_array().unwrap().len(), folder.page());
    assert!(exits > 2 && page.matches("it ends by itself: FATAL").count() == exits, "{exits}");
    has(&page, &["Rare log lines of that time"]);
}

/// A model-made server whose checks fail after a restart, whatever its disk has kept.
const CHECKED: &str = r#"
if [ -e started ]; then
  for name in totals counts sums owners; do echo "{\"fact\": \"check\", \"name\": \"$name\", \"ok\": false}"; done
fi
touch started; sync; echo statistics >unsynced; sleep 1000"#;

#[test]
fn checks_that_fail_together_are_one_failure_and_no_fault_is_blamed_without_evidence() {
    needs_programs!();
    let scenario =
        "duration = '3s'\ndrain = '1s'\nnodes.db = { count = 2, run = 'sh server', files = 'server' }
        fault = [{ at = '1s', for = '100ms', inject.power-loss = { role = 'db' } }]";
    let folder = Folder::new(scenario, CHECKED);
    let text = folder.says("run x.toml --costs none");
    has(&text, &["the check `totals` fails", "the same failure breaks 3 checks: `counts`, `sums`, `owners`"]);
    assert_eq!(folder.json()["failures"].as_array().unwrap().len(), 1);
    for text in [text, folder.page(), folder.says("fuzz x.toml --seeds 1 --jobs 1")] {
        has(&text, &["totals", "ossibl", "(db-1 and db-2 lose power at 1s)"]);
        assert!(
            ["ikely cause", "most likely", "A shared power loss"].iter().all(|words| !text.contains(words)),
            "{text}"
        );
    }
}

#[test]
fn a_later_fault_is_no_suspect_and_a_batch_names_the_cause_and_the_next_command_first() {
    needs_programs!();
    let scenario = "duration = '3s'\ndrain = '1s'\nnodes.db = { run = 'sh server', files = 'server' }
        fault = [{ at = '2s', for = '100ms', inject.crash = { role = 'db' } }]";
    let folder = Folder::new(scenario, &format!("touch started{CHECKED}"));
    has(&folder.says("run x.toml --costs none"), &["  cause     no fault, since none took effect before"]);
    let text = folder.says("fuzz x.toml --seeds 1 --jobs 1");
    let lines = Vec::from_iter(text.lines().skip_while(|line| !line.starts_with("FAIL")).map(str::trim));
    assert!(lines[2].starts_with("Cause: no fault") && lines[3].starts_with("Next: "), "{text}");
    assert!(lines[3].ends_with(" shrink x.toml"), "{text}");
}

#[test]
fn an_exit_at_poison_is_not_blamed_on_the_restart_before_it() {
    needs_programs!();
    let scenario = "duration = '4s'\ndrain = '3s'\nfault = [{ at = '1s', for = '100ms', inject.crash = { role = 'api' } }]
        nodes.store = { run = 'python3 -S server store', files = 'server', env = { SYNC = 'yes' } }
        nodes.api = { run = 'python3 -S server api', files = 'server', env = { STORE_HOST = 'store' }, start = '200ms' }
        [workload]
        client = 'web'\ntarget = 'api'\nport = 8000\nrate = '3/s'\npaths = '/notes /auth/login /auth/register'\nfields = 'title'
        poison = 'POST /notes {'\npoison-at = '3s'";
    let text = Folder::new(scenario, include_str!("../files/notes/notes.py")).says("run x.toml --costs none");
    has(&text, &["  cause     possibly poison (`POST /notes {` is sent at", "or the fault `crash-1`"]);
}

#[test]
fn a_rise_of_the_load_is_a_suspect() {
    needs_programs!();
    let scenario = "duration = '3s'\ndrain = '1s'\nnodes.db = { run = 'sh server', files = 'server' }
        workload = { rate = '1/s', step = [{ at = '1s', rate = '9/s' }] }";
    let text =
        Folder::new(scenario, &format!("sleep 2; touch started{CHECKED}")).says("run x.toml --costs none");
    has(&text, &["  cause     possibly the load (9 requests/s from 1s on)"]);
}

#[test]
fn the_next_command_for_a_compose_file_shrinks_its_seed() {
    needs_programs!();
    if Command::new("redis-server").arg("--version").output().is_err() {
        return skip(format_args!("there is no redis-server"));
    }
    let folder = Folder::new("", "");
    let compose = "services: { db: { image: redis, command: redis-server --appendonly no } }";
    std::fs::write(folder.0.path().join("compose.yaml"), compose).unwrap();
    let text = folder.says("fuzz compose.yaml --seeds 1 --jobs 1");
    let next = text.lines().find_map(|line| line.split_once("Next: ")?.1.split_once(' ')).expect(&text).1;
    has(&folder.says(&format!("{next} --no-explain --jobs 1")), &["store: ", "  from "]);
}

#[test]
fn the_cause_of_a_built_in_scenario_stands_once_on_its_page() {
    let folder = Folder::new("", "");
    let text = folder.says("run config/cloudflare-bots-2025 --variant files-are-no-code");
    has(&text, &["  cause     possibly the config push (version 2 reaches 4 balancer nodes"]);
    assert_eq!(folder.page().matches("version 2 reaches 4 balancer nodes").count(), 1);
}

#[test]
fn a_power_loss_is_blamed_for_the_writes_that_it_took() {
    needs_programs!();
    if Command::new("redis-server").arg("--version").output().is_err() {
        return skip(format_args!("there is no redis-server"));
    }
    let scenario = "duration = '4s'\ndrain = '5s'\nworkload.client = 'redis'
        nodes.redis = { run = 'redis-server --appendonly yes --appendfsync no --protected-mode no', ready = 6379 }
        fault = [{ at = '2s', for = '100ms', inject.power-loss = { role = 'redis' } }]";
    let folder = Folder::new(scenario, "");
    let text = folder.says("fuzz x.toml --seeds 1 --jobs 1 --junit junit.xml");
    // Every output has the same analyses.
    let mut outputs =
        vec![folder.page(), std::fs::read_to_string(folder.0.path().join("junit.xml")).unwrap()];
    outputs.extend(
        ["junit", "json", "issue"].map(|format| folder.says(&format!("report latest --format {format}"))),
    );
    for output in outputs.into_iter().chain([folder.json().to_string()]) {
        has(&output, &["Likely cause", "since a write was there at", "Unsynced data", "appendonly.aof"]);
    }
    has(
        &text,
        &[
            "Likely cause: the fault `power-loss-1` (redis-1 loses power at 2s), since a write was there at",
            "appendonly",
        ],
    );
}

/// A model-made client's facts: message 0.2 is confirmed and read, and after a crash its position has another.
const REPLACED: &str = r#"
say() { echo "{\"fact\": \"$1\", $2}"; }
send() {
  say publish "\"id\": \"$1\", \"queue\": \"orders\""; say confirm "\"id\": \"$1\""
  say append "\"id\": \"$1\", \"position\": $2, \"replica\": \"$3\""
}
entries() { say "$1" "\"queue\": \"orders\", \"replica\": \"$2\", \"entries\": $3"; }
send 0.1 0 db-1; sleep 1; send 0.2 1 db-1; sleep 0.5; entries fetch db-2 '[[0, "0.1"], [1, "0.2"]]'
sleep 2; send 0.3 1 db-2; sleep 2
entries contents db-1 "$FIRST"; entries contents db-2 '[[0, "0.1"], [1, "0.3"]]'"#;

#[test]
fn a_message_that_all_replicas_keep_has_not_vanished() {
    needs_programs!();
    let (functions, _) = REPLACED.split_once("send 0.1").unwrap();
    let facts =
        r#"send 0.1 0 db-1; sleep 1; say empty '"queue": "orders"'; entries contents db-1 '[[0, "0.1"]]'"#;
    let scenario = "duration = '2s'\ndrain = '1s'\nnodes.db = { run = 'sleep 1000' }
        nodes.user = { run = 'sh server', files = 'server', once = true }";
    let text = Folder::new(scenario, &format!("{functions}{facts}")).says("run x.toml --costs none");
    has(&text, &["No consumer has handled it, though in the end it is still on db-1"]);
    assert!(!text.contains("vanished"), "{text}");
}

#[test]
fn the_violation_and_the_trail_name_one_message_and_the_fault_that_follows_it_directly() {
    needs_programs!();
    // The log `returns` loses its message first, and `orders` is judged first. Both stay idle through a second fault.
    let (functions, _) = REPLACED.split_once("send 0.1").unwrap();
    let other = functions.replace("orders", "returns");
    let facts = format!(
        "{other}sleep 1; send 0.1 0 db-1\n{functions}sleep 0.1; send 0.2 0 db-1; sleep 4; entries contents db-1 []
        {other}entries contents db-1 []"
    );
    let scenario = "duration = '6s'\ndrain = '1s'\nnodes.db = { run = 'sleep 1000' }
        nodes.user = { run = 'sh server', files = 'server', once = true }
        fault = [{ at = '1500ms', for = '100ms', inject.crash = { role = 'db' } },
            { at = '4s', for = '100ms', inject.crash = { role = 'db' } }]";
    let folder = Folder::new(scenario, &facts);
    let text = folder.says("run x.toml --costs none");
    has(&text, &["delivery  message 0.2 of", "trail     message 0.2 of", "most likely the fault `crash-1` "]);
    has(&folder.page(), &["A lost message: </strong>message 0.2 of"]);
}

#[test]
fn a_power_loss_has_an_effect_on_a_node_that_is_down() {
    needs_programs!();
    let scenario = "duration = '4s'\ndrain = '1s'\nnodes.db = { run = 'sh server', files = 'server' }
        fault = [{ at = '1s', for = '2s', inject.crash = { role = 'db' } },
            { at = '2s', for = '1s', inject.power-loss = { role = 'db' } }]";
    let text = Folder::new(scenario, "seq 20000 >>/data; exec sleep 1000").says("run x.toml --costs none -v");
    has(&text, &["it took unsynced data"]);
}

#[test]
fn a_lost_message_is_followed_through_its_replicas() {
    needs_programs!();
    for (last, words) in [
        (
            "0.3",
            [
                "1 of 3 confirmed messages, confirmed at 1",
                "It vanished between 1.5",
                "missing on db-1 and db-2",
            ],
        ),
        (
            "0.2",
            [
                "2 of 3 confirmed messages on a replica",
                "missing on db-2, and still on db-1",
                "read from db-2",
            ],
        ),
    ] {
        let scenario = "duration = '6s'\ndrain = '5s'\nnodes.db = { count = 2, run = 'sleep 1000' }
            nodes.user = { run = 'sh server', files = 'server', once = true }
            fault = [{ at = '2s', for = '1s', inject.crash = { role = 'db' } }]";
        let folder = Folder::new(scenario, &format!("FIRST='[[0, \"0.1\"], [1, \"{last}\"]]'{REPLACED}"));
        let text = folder.says("run x.toml --costs none");
        has(&text, &words);
        has(
            &text,
            &["message 0.2 of `orders` was confirmed by db-1 at 1", "at position 1, and read from db-2"],
        );
        let steps = [
            "db-1 confirms message 0.2",
            "db-2 has another message at position 1: 0.3",
            "db-2 lacks message 0.2",
        ];
        has(&folder.page(), &steps);
        assert_eq!(text.contains("most likely the fault `crash-1`"), last == "0.3", "{text}");
    }
}

#[test]
fn the_first_lines_and_the_headline_tell_one_story_with_one_time_for_the_fault() {
    needs_programs!();
    if Command::new("redis-server").arg("--version").output().is_err() {
        return skip(format_args!("there is no redis-server"));
    }
    let scenario = "duration = '5s'\ndrain = '5s'\nworkload.client = 'redis'
        nodes.cache = { run = 'redis-server --appendonly yes --appendfsync no', ready = 6379 }
        [[fault]]
        name = 'outage'
        after = { fact = 'written', delay = '2700ms' }
        for = '1s'
        inject.power-loss = { role = 'cache' }";
    let folder = Folder::new(scenario, "");
    let text = folder.says("run x.toml --costs none");
    let lines = Vec::from_iter(text.lines().skip(1).map(|line| line.trim().split_once(' ').unwrap()));
    let mut labels = Vec::from_iter(lines.iter().map(|(label, _)| *label));
    labels.dedup();
    assert_eq!(labels[..4], ["store", "cause", "next", "fault"], "{text}");
    let after = |text: &str, start: &str, end: char| {
        let rest = text.split_once(start).unwrap_or_else(|| panic!("no `{start}` in:\n{text}")).1;
        rest.split(end).next().unwrap().to_owned()
    };
    let time = after(&text, "the fault `outage` (cache-1 loses power at ", ')');
    has(&text, &[" shrink latest\n"]);

    let page = folder.page();
    let key = after(&page, "id=\"verdict\">✗ ", ' ');
    assert_eq!(after(&text, "`", '`'), key, "{text}");
    assert_eq!(after(page.split_once("class=\"violations\"").unwrap().1, "<code>", '<'), key);
    let (shown, folded) = page.split_once("class=\"violations\"").unwrap().1.split_once("<details>").unwrap();
    assert!(shown.matches("<li>").count() == 1 && folded.starts_with("<summary>1 more violation<"));
    let fault = format!("cache-1 loses power from {time} to ");
    for text in [text, page, folder.says("fuzz x.toml --seeds 1 --jobs 1")] {
        has(&text, &[&fault]);
        assert!(!text.contains("is recorded, between"), "{text}");
    }
}
