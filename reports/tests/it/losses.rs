//! How a loss is explained: its story, its count, its likely cause, rare log lines and the exits of servers.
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
        &[&title, &format!("<dt>lost messages</dt><dd>{lost}</dd>"), "is killed.", "publish hogwash 0"],
    );
    assert!(!page.contains("found to be lost") && !page.contains("unknown protocol"));
    let parts = ["id=\"story", "id=\"overview", "class=\"violations"].map(|part| page.find(part));
    assert!(parts[0].is_some() && parts.is_sorted(), "the story comes first, and then the picture");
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
    let text = folder.says("run x.toml --costs none -v");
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
    has(
        &text,
        &["the config push of version 2 reaches balancer-", "aborts, and so do 3 others", "requests fail"],
    );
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
        has(
            &output,
            &["At 2s, redis-1 loses power.", "redis-1 confirms write", "Unsynced data", "appendonly.aof"],
        );
    }
    has(&text, &["At 2s, redis-1 loses power.", "appendonly"]);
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
    has(&text, &["No consumer handles the message, though it is still on db-1"]);
    assert!(!text.contains("no replica has the message"), "{text}");
}

#[test]
fn the_violation_and_the_story_name_one_message_and_the_fault_that_follows_it_directly() {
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
    has(&text, &["delivery  message 0.2 of", "db-1 confirms message 0.2 of", "At 1.5s, db-1 is killed."]);
    assert!(!text.contains("At 4s"), "{text}");
    has(&folder.page(), &["db-1 confirms message 0.2 of"]);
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
    for (last, end) in [
        ("0.3", "no replica has the message: 1 of 3 confirmed messages is lost."),
        ("0.2", "missing on db-2, and still on db-1: 2 of 3 confirmed messages are lost on a replica."),
    ] {
        let scenario = "duration = '6s'\ndrain = '5s'\nnodes.db = { count = 2, run = 'sleep 1000' }
            nodes.user = { run = 'sh server', files = 'server', once = true }
            fault = [{ at = '2s', for = '1s', inject.crash = { role = 'db' } }]";
        let folder = Folder::new(scenario, &format!("FIRST='[[0, \"0.1\"], [1, \"{last}\"]]'{REPLACED}"));
        let text = folder.says("run x.toml --costs none");
        has(
            &text,
            &[
                "db-1 confirms message 0.2 of `orders`.",
                "db-2 has message 0.3 in its place, at position 1.",
                end,
            ],
        );
        let steps = [
            "db-1 confirms message 0.2",
            "db-2 has another message at position 1: 0.3",
            "db-2 lacks message 0.2",
        ];
        has(&folder.page(), &steps);
        has(&text, &["At 2s, db-1 and db-2 are killed."]);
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
    assert_eq!(labels, ["story", "store", "unsynced", "next"], "{text}");
    let after = |text: &str, start: &str, end: char| {
        let rest = text.split_once(start).unwrap_or_else(|| panic!("no `{start}` in:\n{text}")).1;
        rest.split(end).next().unwrap().to_owned()
    };
    let time = text.split_once(", cache-1 loses power.").unwrap().0.rsplit(' ').next().unwrap().to_owned();
    has(&text, &[" shrink latest\n"]);

    let page = folder.page();
    let key = after(&page, "id=\"verdict\">✗ ", ' ');
    assert_eq!(after(&text, "`", '`'), key, "{text}");
    assert_eq!(after(page.split_once("class=\"violations\"").unwrap().1, "<code>", '<'), key);
    let (shown, folded) = page.split_once("class=\"violations\"").unwrap().1.split_once("<details>").unwrap();
    assert!(shown.matches("<li>").count() == 1 && folded.starts_with("<summary>1 more violation<"));
    let fault = format!("cache-1 loses power from {time} to ");
    for text in [folder.says("replay latest -v"), page, folder.says("fuzz x.toml --seeds 1 --jobs 1")] {
        has(&text, &[&fault]);
        assert!(!text.contains("is recorded, between"), "{text}");
    }
}

/// Three primaries with a replica each. The first is cut off for longer than its peers wait, and a later crash harms nobody.
const SHARDS: &str = r#"duration = '18s'
drain = '30s'
workload = { client = 'redis', target = 'db', rate = '40/s' }
fault = [{ at = '6s', for = '8s', inject.cut = { from = 'node=db-1', to = 'role=db' } },
    { at = '16s', for = '1s', inject.crash = { nodes = ['db-6'] } }]
nodes.init = { run = 'sh server', files = 'server', once = true, after = 'db' }
[nodes.db]
count = 6
ready = 6379
run = 'redis-server --cluster-enabled yes --cluster-node-timeout 3000 --appendonly yes --protected-mode no --repl-diskless-sync-delay 0'"#;

/// A folder in which that cluster has lost writes, and what `run` has printed.
fn failover() -> Option<(Folder, String)> {
    if Command::new("redis-server").arg("--version").output().is_err() {
        skip(format_args!("there is no redis-server"));
        return None;
    }
    let members = "$(for n in 1 2 3 4 5 6; do getent hosts db-$n | sed 's/ .*/:6379/'; done)";
    let folder = Folder::new(
        SHARDS,
        &format!("sleep 1; redis-cli --cluster create {members} --cluster-replicas 1 --cluster-yes"),
    );
    let output = folder.hogwash("run x.toml --costs none --quiet").output().unwrap();
    Some((folder, String::from_utf8(output.stdout).unwrap()))
}

#[test]
fn a_failover_that_loses_writes_is_told_on_one_screen_and_drawn_with_its_sides() {
    needs_programs!();
    let Some((folder, text)) = failover() else { return };
    let story = [
        "  story     At 6s, db-1 is cut off from db-2, db-3 and 3 others.",
        "db-1, while it is cut off, confirms write",
        "db-5 has taken over from db-1.",
        "At 14s, db-1 is back, but",
        "  next      ",
    ];
    has(&text, &story);
    assert!(story.map(|part| text.find(part)).is_sorted() && text.lines().count() <= 13, "{text}");
    assert!(!text.contains("db-6") && text.matches(" shrink ").count() == 1, "{text}");
    has(&folder.says("replay latest -v"), &["db-6 is killed", "  held      ", "Reproduce with:"]);
    assert_eq!(folder.json()["story"]["faults"], json!(["cut-1"]));
    let page = folder.page();
    let row = |node: &str| {
        page.split_once(&format!("<span>{node}</span>")).unwrap().1.split("track").next().unwrap()
    };
    has(row("db-1"), &["class=\"apart", "class=\"gone", "confirms write"]);
    has(row("db-5"), &["class=\"across", "takes over"]);
    assert!(
        !row("db-2").contains("class=\"gone"),
        "a server that has only redirected a write hasn't lost it"
    );
}

#[test]
#[ignore = "slow: it shrinks a cluster's run"]
fn the_suspects_of_a_failover_follow_its_story() {
    needs_programs!();
    let Some((folder, _)) = failover() else { return };
    let text = folder.says(&format!("shrink latest --jobs 1 {}", crate::NO_LIMIT));
    let (story, suspects) = text.split_once("suspects: code").expect(&text);
    assert!(story.starts_with("At ") && story.contains("db-5 has taken over"), "{text}");
    assert!(suspects.lines().skip(1).take(3).all(|line| line.contains(" db-5 ")), "{text}");
}

#[test]
#[ignore = "slow: it runs a real cluster"]
fn real_servers_lose_a_write_in_the_partition_of_an_export_and_none_without_it() {
    needs_programs!();
    let needs = "PATH=$PATH:/usr/sbin unshare -rnm ip link add name one type veth";
    if !Command::new("sh").args(["-c", needs]).output().unwrap().status.success() {
        return skip(format_args!("there are no network namespaces"));
    }
    let Some((folder, _)) = failover() else { return };
    let sign = "was confirmed, and in the end no server has it";
    has(&folder.says("export latest bug --from 5s --try"), &["FAILS with real processes too", sign]);
    let path = folder.0.path().join("bug/steps.json");
    let mut script: Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
    script["steps"].as_array_mut().unwrap().retain(|step| step["do"] != "cut");
    std::fs::write(&path, script.to_string()).unwrap();
    let output = Command::new("python3").arg(path.with_file_name("reproduce.py")).output().unwrap();
    has(&String::from_utf8_lossy(&output.stdout), &["The failure didn't show"]);
}

#[test]
#[ignore = "slow: it repeats a cluster's run"]
fn an_export_has_the_partition_of_its_story_or_calls_it_simulated() {
    needs_programs!();
    let Some((folder, _)) = failover() else { return };
    let exported = |words: &str| -> Value {
        serde_json::from_str(&folder.says(&format!("export latest {words} --message-format json"))).unwrap()
    };
    let whole = exported("whole");
    assert_eq!([&whole["left-out"], &whole["simulated"]], [&json!([]); 2], "{whole}");
    // The crash is still to come then, but it has taken nothing.
    has(&exported("late --from 15s")["simulated"].to_string(), &["db-1 is cut off"]);
}

#[test]
fn the_built_in_example_of_poison_says_first_what_happened_and_predicts_nothing() {
    let text = Folder::new("", "").says("run poison/arpanet-1980 --variant never-set-aside");
    let first = text.lines().nth(1).unwrap();
    has(first, &["  story     1 client sent pictures that crash each worker", "a process ends", "worker-4"]);
    has(&text, &["  replicas  all 4 worker nodes were down at once for"]);
    assert!(!text.contains("possibly") && !text.contains("P^"), "{text}");
}

#[test]
fn requests_that_fail_in_an_outage_and_succeed_later_are_told_so() {
    let scenario = "duration = '15s'\nworkload = { clients = 4, rate = '5/s' }
        fault = [{ at = '2s', for = '8s', inject.power-loss = { role = 'queue' } }]";
    let text = Folder::new(scenario, "").says("run x.toml");
    let (outage, all) = text.split_once("  requests  ").unwrap();
    has(outage, &["requests failed", "of them succeeded later"]);
    has(all, &["100 % succeeded in the end"]);
}
