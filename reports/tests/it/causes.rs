//! From a failing run to its cause: exact cuts, the twin and its suspects, and the export.
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]
#![expect(clippy::disallowed_methods, reason = "tests have files and processes of the machine")]

use crate::skip::skip;
use serde_json::Value;
use std::process::Command;

/// A store that speaks memcached's protocol. It rewrites its file in place, so a kill after the truncation loses its keys.
const STORE: &str = r#"
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
struct { char key[64], value[64]; } all[64];
int count;
void begin_anew(void) { fputs("warning: the file is empty\n", stderr); }
void load(void) {
    int file = open("/store", O_RDONLY), length = file < 0 ? -1 : read(file, all, sizeof all);
    if (length == 0) begin_anew();
    count = length > 0 ? length / sizeof *all : 0;
}
void save(void) {
    int file = open("/store", O_WRONLY | O_CREAT | O_TRUNC, 0644);
    fsync(file), write(file, all, count * sizeof *all), fdatasync(file), close(file);
}
int answer(int line) {
    char text[256] = {0}, key[64], value[64];
    if (read(line, text, sizeof text - 1) <= 0) return 0;
    int is_set = sscanf(text, "set %63s %*s %*s %*s %63s", key, value) == 2, at = 0;
    if (!is_set) sscanf(text, "get %63s", key);
    while (at < count && strcmp(all[at].key, key)) at++;
    if (is_set) strcpy(all[at].key, key), strcpy(all[at].value, value), count += at == count, save();
    if (is_set) return dprintf(line, "STORED\r\n");
    if (at == count) return dprintf(line, "END\r\n");
    return dprintf(line, "VALUE %s 0 %zu\r\n%s\r\nEND\r\n", key, strlen(all[at].value), all[at].value);
}
int main(void) {
    struct pollfd lines[64] = {{socket(AF_INET, SOCK_STREAM, 0), POLLIN}};
    struct sockaddr_in address = {AF_INET, htons(11211)};
    load(), setsockopt(lines[0].fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    bind(lines[0].fd, (void *)&address, sizeof address), listen(lines[0].fd, 16);
    for (int open = 1; poll(lines, open, -1);) {
        for (int at = open - 1; at > 0; at--)
            if (lines[at].revents && answer(lines[at].fd) <= 0) close(lines[at].fd), lines[at] = lines[--open];
        if (lines[0].revents) lines[open++] = (struct pollfd){accept(lines[0].fd, 0, 0), POLLIN};
    }
}
"#;

/// The same store for the JVM.
const JAVA_STORE: &str = r#"
import java.io.*;
import java.net.*;
import java.util.*;
public class Store {
    Properties all = new Properties();
    File file = new File("/store");
    int wipes;
    void beginAnew() { System.err.println("warning: the file is empty"); }
    void load() throws IOException {
        if (!file.exists()) return;
        if (file.length() == 0) {
            wipes++;
            beginAnew();
        }
        all.load(new FileInputStream(file));
    }
    synchronized void save(String key, String value) throws IOException {
        all.put(key, value);
        try (var out = new FileOutputStream(file)) { out.getFD().sync(); all.store(out, ""); out.getChannel().force(false); }
    }
    void answer(Socket line) {
        try (line) {
            var in = new BufferedReader(new InputStreamReader(line.getInputStream()));
            for (String text; (text = in.readLine()) != null; ) {
                String key = text.split(" ")[1], value = all.getProperty(key), said = "END";
                if (text.startsWith("set")) { save(key, in.readLine()); said = "STORED"; }
                else if (value != null) said = "VALUE " + key + " 0 " + value.length() + "\r\n" + value + "\r\nEND";
                line.getOutputStream().write((said + "\r\n").getBytes());
            }
        } catch (IOException error) {}
    }
    public static void main(String[] words) throws IOException {
        var store = new Store();
        store.load();
        for (var door = new ServerSocket(11211); ; ) {
            var line = door.accept();
            new Thread(() -> store.answer(line)).start();
        }
    }
}
"#;

const KILLED: &str = r#"
name = "killed"
duration = "4s"
nodes.store = { run = "./server", ready = 11211 }
workload = { client = "memcached", rate = "4/s", clients = 1, reads = 0 }
fault = [{ after = { call = "fsync", from = "2s" }, for = "100ms", inject.crash = { role = "store" } }]
"#;

const CLUSTER: &str = r#"
name = "cluster"
duration = "9s"
nodes.etcd = { image = "etcd", count = 3 }
workload = { client = "etcd", rate = "5/s", operations = "compact" }
fault = [
    { at = "4s", for = "300ms", inject.crash = { nodes = ["etcd-1"] } },
    { after = { mark = "compact", from = "6s" }, for = "1s", inject.pause = { nodes = ["etcd-2"] } },
]
"#;

struct Folder(tempfile::TempDir);

impl Folder {
    /// `None` if the shell's `line` fails in it, since the host lacks a program.
    fn with(files: &[(&str, &str)], line: &str) -> Option<Self> {
        let folder = Self(tempfile::tempdir().unwrap());
        files.iter().for_each(|(name, text)| std::fs::write(folder.0.path().join(name), text).unwrap());
        if crate::supported().is_err() || folder.shell(line).0 != 0 {
            skip(format_args!("programs can't run, or `{line}` fails"));
            return None;
        }
        Some(folder)
    }

    fn shell(&self, line: &str) -> (i32, String) {
        let mut command = Command::new("sh");
        command.args(["-ec", &format!("exec 2>&1; {line}")]).current_dir(&self.0);
        let output =
            command.env("H", env!("CARGO_BIN_EXE_hogwash")).env("HOGWASH_ENGINE", "none").output().unwrap();
        (output.status.code().unwrap(), String::from_utf8_lossy(&output.stdout).into_owned())
    }

    #[track_caller]
    fn expect(&self, line: &str, code: i32, words: &[&str]) -> String {
        let (own, text) = self.shell(line);
        assert_eq!(own, code, "{line}: {text}");
        words.iter().for_each(|words| assert!(text.contains(words), "no `{words}` in: {text}"));
        text
    }

    /// Shrinks the latest run, and returns its comparison with its twins.
    fn twin(&self) -> Value {
        let text = self.expect("$H shrink latest --quiet --message-format json", 0, &[]);
        let lines = text.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        lines.filter(|line| line["type"] == "compared").map(|line| line["twin"].clone()).next().unwrap()
    }

    /// One with a failing run of [`STORE`], which is compiled with these `flags`.
    fn failing(flags: &str) -> Option<Self> {
        let folder = Self::with(
            &[("server.c", STORE), ("killed.toml", KILLED)],
            &format!("cc -w {flags} -o server server.c"),
        )?;
        folder.expect("$H run killed.toml", 1, &["store"]);
        Some(folder)
    }
}

#[test]
#[ignore = "slow: starts a JVM dozens of times"]
fn shrinking_names_the_lines_of_a_jvm_and_keeps_its_history() {
    let scenario =
        KILLED.replace("./server\"", r#"java -XX:TieredStopAtLevel=1 Store", files = "Store.class""#);
    let files = [("Store.java", JAVA_STORE), ("killed.toml", &scenario)];
    let Some(folder) = Folder::with(&files, "javac Store.java") else { return };
    folder.expect("$H run killed.toml", 1, &["store"]);
    let twin = folder.twin();
    assert_eq!(
        [0, 1].map(|index| twin["functions"][index]["name"].as_str()),
        [Some("Store.load"), Some("Store.beginAnew")],
        "{twin}"
    );
    assert_eq!(twin["functions"][0]["places"], serde_json::json!(["13", "14"]), "{twin}");
    assert_eq!(twin["calls"][0]["stack"][0], "Store.save (Store.java:20)", "{twin}");
    assert!(!twin["gaps"].to_string().contains("history"), "{twin}");
}

#[test]
fn shrinking_names_the_function_that_only_the_failing_run_executes() {
    let Some(folder) = Folder::failing("") else { return };
    let twin = folder.twin();
    assert_eq!(twin["decisive"]["nodes"][0], "store-1", "{twin}");
    assert!(twin["harmless-after-ns"].is_u64(), "{twin}");
    assert_eq!(
        [0, 1].map(|index| twin["functions"][index]["name"].as_str()),
        [Some("load"), Some("begin_anew")],
        "{twin}"
    );
    assert_eq!(twin["functions"][2]["name"], "save", "{twin}");
    assert_eq!(twin["functions"][2]["is-interrupted"], true, "{twin}");
    assert_eq!(twin["logged"][0]["line"], "warning: the file is empty", "{twin}");
    assert!(twin["calls"][0]["stack"][0].as_str().unwrap().starts_with("save "), "{twin}");
    // Tracing has kept the history.
    assert_eq!(twin["gaps"], Value::Array(Vec::new()));
    folder.expect(
        "$H report latest; cat target/hogwash/*/report.html",
        0,
        &["The decisive step", "begin_anew"],
    );
}

#[test]
fn a_program_without_symbols_gets_addresses_and_the_reason() {
    let Some(folder) = Folder::failing("-s") else { return };
    folder.expect("$H shrink latest", 0, &["decisive step: at 2.", "server+0x", "`server` lacks symbols"]);
}

#[test]
fn a_late_power_loss_that_needs_only_a_kill_becomes_an_early_kill() {
    let scenario = r#"
name = "forgets"
duration = "26s"
nodes.redis = { run = "redis-server --protected-mode no --appendonly no", ready = 6379 }
workload = { client = "redis", rate = "1/s", clients = 1, reads = 0 }
fault = [{ at = "25s", for = "100ms", inject.power-loss = { role = "redis" } }]
"#;
    let Some(folder) = Folder::with(&[("forgets.toml", scenario)], "redis-server --version") else { return };
    let said =
        folder.expect("$H shrink forgets.toml", 0, &["1 fault, 1 request", "redis-1 is killed from 7s"]);
    assert!(!said.contains("the load changes"), "{said}");
}

#[test]
#[ignore = "slow: starts etcd dozens of times"]
fn shrinking_takes_back_the_operations_that_a_scenario_names() {
    let scenario = r#"
name = "unsynced"
duration = "5s"
disk.warm = "2s"
workload = { client = "etcd", rate = "5/s", operations = "delete range" }
fault = [{ at = "4s", for = "100ms", inject.power-loss = { role = "etcd" } }]

[nodes.etcd]
run = "etcd --unsafe-no-fsync --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://{node}:2379"
ready = 2379
"#;
    let Some(folder) = Folder::with(&[("unsynced.toml", scenario)], "etcd --version") else { return };
    folder.expect("$H shrink unsynced.toml --fingerprint store --no-explain", 0, &["1 fault, 1 request"]);
    let settings = folder.expect("grep -h ^settings target/hogwash/*/plan.toml", 0, &[]);
    assert!(!settings.contains("range"), "{settings}");
}

#[test]
fn an_export_begins_after_a_kill_that_waits_for_a_call() {
    let Some(folder) = Folder::failing("") else { return };
    folder.expect("$H export latest after; ! grep KILL after/steps.json", 0, &[]);
    folder.expect("$H export latest before --from 1s; grep KILL before/steps.json", 0, &[]);
}

#[test]
fn an_export_looks_for_an_end_of_a_server_that_only_the_outage_shows() {
    let scenario = r#"
name = "failed-sync"
duration = "5s"
drain = "2s"
disk.warm = "1s"
nodes.redis = { run = "redis-server --protected-mode no --appendonly yes --appendfsync always --dir /", ready = 6379 }
workload = { client = "redis", rate = "10/s", value-bytes = 3000 }
fault = [
    { at = "2s", for = "300ms", inject.failed-sync = { role = "redis", probability = 1.0 } },
    { at = "4s", for = "200ms", inject.power-loss = { role = "redis" } },
]
"#;
    let Some(folder) = Folder::with(&[("hole.toml", scenario)], "redis-server --version") else { return };
    folder.expect("$H run hole.toml", 1, &["recovers"]);
    folder.expect("$H export latest bug; cat bug/steps.json", 0, &["\"exit\": true"]);
}

#[test]
fn an_export_fails_with_real_processes_until_the_bug_is_fixed() {
    let scenario = r#"
name = "forgets"
duration = "2s"
nodes.redis = { run = "redis-server --protected-mode no --appendonly no", ready = 6379 }
workload = { client = "redis", rate = "4/s", clients = 1, reads = 0 }
fault = [{ at = "1.5s", for = "100ms", inject.crash = { role = "redis" } }]
"#;
    let needs = "redis-server --version; PATH=$PATH:/usr/sbin unshare -rnm ip link add name one type veth; python3 --version";
    let Some(folder) = Folder::with(&[("forgets.toml", scenario)], needs) else { return };
    folder.expect("$H run forgets.toml", 1, &[]);
    folder.expect("$H export latest bug --try", 0, &["redis-1: KILL", "FAILS with real processes too"]);
    folder.expect("$H export latest bug", 2, &["isn't empty"]);
    let fix = r#"sed -i '/--appendonly/{n;s/"no"/"yes"/}' bug/steps.json"#;
    folder.expect(&format!("{fix}; python3 bug/reproduce.py"), 0, &["didn't show"]);
}

#[test]
#[ignore = "slow: starts a real server"]
fn an_export_confirms_nothing_by_reading_what_a_simulated_power_loss_has_left() {
    let scenario = r#"
name = "unsynced"
duration = "2s"
nodes.redis = { run = "redis-server --protected-mode no --appendonly yes --appendfsync no --dir /", ready = 6379 }
workload = { client = "redis", rate = "10/s", clients = 1, reads = 0 }
fault = [{ at = "1.5s", for = "100ms", inject.power-loss = { role = "redis" } }]
"#;
    let needs = "redis-server --version; PATH=$PATH:/usr/sbin unshare -rnm ip link add name one type veth; python3 --version";
    let Some(folder) = Folder::with(&[("unsynced.toml", scenario)], needs) else { return };
    folder.expect("$H run unsynced.toml", 1, &[]);
    let text = folder.expect("$H export latest bug --try", 4, &["NOT CONFIRMED", "power"]);
    assert!(!text.contains("FAILS with real"), "{text}");
}

#[test]
#[ignore = "takes 8 s"]
fn a_later_fault_or_request_changes_no_earlier_event() {
    let Some(folder) = Folder::with(&[("cluster.toml", CLUSTER)], "etcd --version") else { return };
    folder.shell("$H run cluster.toml --store whole; cp whole/*/plan.toml whole.toml");
    let without_last = r#"awk '/^\[\[fault\]\]/ && ++n == 2 { exit } 1' whole.toml"#;
    let without_all = r#"sed '/^\[\[fault\]\]/,$d' whole.toml"#;
    let ended = format!(r#"{without_last} | sed 's/^duration = .*/duration = "5s"/'"#);
    for (edit, until) in [(without_last, "5.999s"), (without_all, "3.999s"), (&ended, "4.999s")] {
        folder.shell(&format!("{edit} >edited.toml; rm -rf edited; $H replay edited.toml --store edited"));
        let events = |store: &str| {
            folder.expect(&format!("$H events latest --store {store} --to {until}"), 0, &["invoke"])
        };
        assert!(events("whole") == events("edited"), "{edit}");
    }
}
