//! `fuzz --sweep`, and the faults that came with it, on small programs with model-made bugs.
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]
#![expect(clippy::disallowed_methods, reason = "tests write files of the machine")]

use serde_json::Value;
use std::process::Command;

/// What all programs begin with: `add FILE` appends a byte and syncs it, `size FILE` prints its length, and `serve` stands for
/// a request.
const TOOLS: &str = r#"
add() { printf x >>$1; sync $1; }
size() { wc -c <$1; }
serve() { echo "{\"fact\": \"submit\", \"id\": \"$1\"}"; echo "{\"fact\": \"receive\", \"id\": \"$1\", \"output\": \"ok\"}"; }
fail() { echo "error: $1"; exit 1; }
"#;

struct Folder(tempfile::TempDir);

impl Folder {
    /// A folder whose `x.toml` has the node `db-1` with this script, and the `rest`.
    fn new(script: &str, rest: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let scenario = format!(
            "name = 'x'\nduration = '2s'\ndrain = '1s'\n[nodes.db]\nrun = 'sh db.sh'\nfiles = 'db.sh'\n{rest}"
        );
        std::fs::write(folder.path().join("x.toml"), scenario).unwrap();
        std::fs::write(folder.path().join("db.sh"), format!("{TOOLS}{script}")).unwrap();
        Self(folder)
    }

    /// The exit code, and both outputs.
    fn hogwash(&self, arguments: &str) -> (i32, String) {
        let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
        command.args(arguments.split(' ')).env("TOKEN", "it's Zq81 secret").current_dir(&self.0);
        let output = command.env("HOGWASH_SHRINK_FOR", "0s").output().unwrap();
        (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    }

    /// The exit code of a batch, and its lines of JSON.
    fn fuzz(&self, arguments: &str) -> (i32, Vec<Value>) {
        let (code, text) = self.hogwash(&format!("fuzz {arguments} --quiet --message-format json"));
        (code, text.lines().map(|line| serde_json::from_str(line).expect(&text)).collect())
    }
}

/// The faults of the runs that failed with this message.
fn causes(lines: &[Value], message: &str) -> Vec<String> {
    let failed = lines.iter().filter(|line| line["violations"].to_string().contains(message));
    failed.map(|line| line["strike"]["faults"].to_string()).collect()
}

#[test]
fn a_crash_between_two_syncs_is_found_replayed_and_shrunk() {
    needs_programs!();
    let script = "touch tasks effects done
        while true; do
          if [ $(size tasks) -gt $(size done) ]; then add effects; add done; fi
          [ $(size effects) -le $(size tasks) ] || fail 'applied twice'
          serve $(size tasks); sleep 1; add tasks
        done";
    let folder = Folder::new(script, "");
    let (code, lines) = folder.fuzz("x.toml --sweep --fail-fast --jobs 1");
    assert_eq!((code, causes(&lines, "applied twice").len()), (1, 1), "{lines:?}");
    let command = lines.last().unwrap()["failures"][0]["reproduce"].as_str().unwrap();
    let run = command.split_once(" replay ").unwrap().1;
    let (code, text) = folder.hogwash(&format!("replay {run}"));
    assert!(code == 1 && text.contains("applied twice") && text.contains("same history"), "{text}");
    let (code, text) = folder.hogwash(&format!("shrink {run} --no-explain {}", crate::NO_LIMIT));
    assert!(code == 0 && text.contains("applied twice"), "{text}");
}

#[test]
#[ignore = "slow: it makes many runs"]
fn late_power_losses_clocks_recoveries_and_first_starts_each_show_their_bug() {
    needs_programs!();
    let script = "[ -e id ] || { echo 7 >id; touch parts; }
        [ -s id ] || fail 'no id'
        [ ! -e mending ] || fail 'half mended'
        [ ! -e busy ] || { touch mending; rm busy; rm mending; }
        [ ! -e moved ] || [ -s moved ] || fail 'moved too early'
        while true; do
          [ $(date +%s) -ge 1767225600 ] || fail 'time went back'
          serve $(date +%s%N); sleep 1
          [ -e moved ] || { : >busy; echo data >new; mv new moved; rm busy; }
        done";
    let (code, lines) = Folder::new(script, "").fuzz("x.toml --sweep");
    assert_eq!(code, 1);
    let has = |message, words| causes(&lines, message).iter().any(|faults| faults.contains(words));
    assert!(
        has("moved too early", "5.1s after a db node renames a file (/moved)"),
        "{:?}",
        causes(&lines, "error")
    );
    assert!(has("time went back", "stepped back for good"), "{:?}", causes(&lines, "error"));
    assert!(has("half mended", "(/mending)") && has("no id", "loses power"), "{:?}", causes(&lines, "error"));
    let swept = &lines.last().unwrap()["sweeps"][0];
    assert_eq!(swept["state"], "complete");
    // The file of the first start hides nothing.
    assert!(
        causes(&lines, "no id").len() as u64 <= swept["strikes"]["first-start"]["failed"].as_u64().unwrap()
    );
    for family in ["crash", "power-loss", "late-power-loss", "first-start", "recovery"] {
        let [struck, planned] =
            ["struck", "planned"].map(|count| swept["strikes"][family][count].as_u64().unwrap());
        assert!(struck > 0 && struck == planned, "{family}: {struck} of {planned}");
    }
}

#[test]
#[ignore = "slow: it makes many runs"]
fn each_family_strikes_within_the_first_runs() {
    needs_programs!();
    let script =
        "touch log; while true; do add log; printf %9999s >new; mv new old; serve $(size log); sleep 1; done";
    // The first step back by an hour ends the sweep.
    let script = format!("[ $(date +%s) -ge 1767225000 ] || fail 'time went back'; {script}");
    let (_, lines) = Folder::new(&script, "").fuzz("x.toml --sweep --fail-fast --jobs 1");
    let strikes = lines.last().unwrap()["sweeps"][0]["strikes"].as_object().unwrap();
    assert!(lines.len() < 25 && strikes.len() >= 10, "{strikes:?}");
    let is_tried =
        |(family, count): (&String, &Value)| count["struck"] != 0 || family == "pair" || family == "recovery";
    assert!(strikes.iter().all(is_tried), "{strikes:?}");
}

#[test]
#[ignore = "slow: it makes many runs"]
fn an_answer_before_its_sync_arrives_before_the_power_fails() {
    needs_programs!();
    let server = r"
import os, socket
log = open('log', 'a+'); log.seek(0)
data = dict(line.split() for line in log)
listener = socket.create_server(('', 8080))
while True:
    connection = listener.accept()[0]
    head, _, body = connection.recv(9999).decode().partition('\r\n\r\n')
    method, key = head.split()[:2] if head else ('', '')
    if method == 'PUT':
        data[key] = body
        print(key, body, file=log, flush=True)
    text = data.get(key, '')
    status = 200 if text else 404
    connection.send(f'HTTP/1.1 {status} X\r\nconnection: close\r\ncontent-length: {len(text)}\r\n\r\n{text}'.encode())
    os.fsync(log.fileno())
    connection.close()
";
    let script = format!("exec python3 -I -S - <<'END'{server}END");
    let folder = Folder::new(&script, "ready = 8080\n[workload]\nclient = 'http'\nrate = '5/s'");
    let (code, lines) = folder.fuzz("x.toml --sweep --fail-fast --jobs 1");
    assert!(code == 1 && causes(&lines, "store")[0].contains("100us after a db node answers"), "{lines:?}");
}

#[test]
#[ignore = "slow: it makes many runs"]
fn a_strike_that_leaves_a_test_hanging_is_shown() {
    needs_programs!();
    let script = "serve $(date +%s%N); [ $(date +%s) -ge 1767225600 ] || sleep 999; sleep 1; serve last";
    let (code, text) = Folder::new(script, "once = true").hogwash("fuzz x.toml --sweep");
    assert!(code == 0 && text.contains("recovers: not judged, also with a longer load"), "{text}");
    assert!(text.contains("stepped back for good by 5min") && text.contains(" replay "), "{text}");
}

#[test]
fn a_scenario_that_fails_by_itself_or_has_no_time_is_not_struck() {
    needs_programs!();
    let folder = Folder::new("serve 1; sleep 1; fail 'by itself'", "");
    let (code, text) = folder.hogwash("fuzz x.toml --sweep");
    assert!(
        code == 1 && text.contains("it fails without any added fault") && text.contains(" run x.toml"),
        "{text}"
    );
    let (code, text) = folder.hogwash("fuzz x.toml --sweep --time-limit 0s");
    assert!(code == 4 && text.contains("stopped before its calls were counted"), "{text}");
}

/// The digests of the runs that a command has made.
fn digests(lines: &[Value]) -> Vec<&str> {
    lines.iter().filter_map(|line| line["digest"].as_str()).collect()
}

#[test]
#[ignore = "slow: it makes many runs"]
fn a_sweep_searches_until_its_time_is_up_and_the_next_one_makes_new_runs() {
    needs_programs!();
    let folder = Folder::new("serve $(date +%s%N); sleep 999", "");
    let (_, all) = folder.fuzz("x.toml --sweep");
    let limit =
        format!("--time-limit {}s", 3 * all.last().unwrap()["wall-ns"].as_u64().unwrap() / 1_000_000_000 + 3);
    let (_, again) = folder.fuzz("x.toml --sweep");
    let repeats = [&all, &again].map(|lines| lines.last().unwrap()["sweeps"][0]["is-repeated"] == true);
    assert_eq!(repeats, [false, true]);
    let [(code, first), (_, second)] = [(); 2].map(|()| folder.fuzz(&format!("x.toml --sweep {limit}")));
    let result = first.last().unwrap();
    assert_eq!((code, &result["sweeps"][0]["state"]), (0, &"complete".into()), "{result}");
    assert!(digests(&first).len() > digests(&all).len() && !digests(&second).is_empty());
    let plans = |lines: &[Value]| {
        Vec::from_iter(lines.iter().filter_map(|line| line["strike"]["plan"].as_str().map(str::to_owned)))
    };
    assert!(plans(&second).iter().all(|plan| !plans(&first).contains(plan)));
    assert_eq!(second.last().unwrap()["runs"], digests(&first).len() + digests(&second).len());
}

#[test]
fn a_sweep_without_time_reports_the_stored_finds_of_the_same_program_and_keeps_each_plan() {
    needs_programs!();
    let folder =
        Folder::new("[ ! -e log ] || fail 'a <restart>'; add log; serve $(date +%s%N); sleep 999", "");
    let (_, first) = folder.fuzz("x.toml --sweep --time-limit 5s");
    let (code, second) = folder.fuzz("x.toml --sweep --time-limit 0s");
    let (before, after) = (first.last().unwrap(), second.last().unwrap());
    assert_eq!((code, second.len()), (1, 1), "{second:?}");
    for field in ["runs", "violated", "held", "exercised"] {
        assert_eq!(before[field], after[field], "{field}");
    }
    let page = std::fs::read_to_string(folder.0.path().join(after["page"].as_str().unwrap())).unwrap();
    assert!(page.contains("a &lt;restart&gt;") && !page.contains("<restart>"), "{page}");
    let held = first.iter().find(|line| line["violations"] == serde_json::json!([])).unwrap();
    let (_, text) =
        folder.hogwash(&format!("replay {} --message-format json", held["strike"]["plan"].as_str().unwrap()));
    assert!(text.contains(held["digest"].as_str().unwrap()), "{text}");
    std::fs::write(folder.0.path().join("db.sh"), "sleep 999").unwrap();
    assert_eq!(folder.fuzz("x.toml --sweep --time-limit 0s").0, 4);
}

#[test]
fn a_seed_whose_fault_never_happened_does_not_pass() {
    needs_programs!();
    let fault =
        "[[fault]]\nafter = { call = 'fsync', file = '*.log' }\nfor = '1s'\ninject.crash = { role = 'db' }";
    let folder = Folder::new("while true; do add data; serve $(size data); sleep 1; done", fault);
    let (_, text) = folder.hogwash("fuzz x.toml --seeds 2");
    assert!(text.contains("2 runs: 0 failed, 0 passed, 2 without their fault"), "{text}");
}

#[test]
fn only_the_named_file_is_damaged_and_in_the_named_way() {
    needs_programs!();
    let script = "[ -e a.log ] || { printf abcdefgh >a.log; printf other >b.txt; }
        echo \"it has $(cat a.log b.txt 2>/dev/null | tr '\\0' 0).\"; serve $(date +%s%N); sleep 9";
    for (how, left) in
        [("flip", "abcddfgh"), ("zero", "00000000"), ("truncate", "abcd"), ("delete", "abcdefgh")]
    {
        let fault = format!(
            "[[fault]]\nat = '1s'\nfor = '0.5s'\ninject.damage = {{ role = 'db', file = '*.log', how = '{how}' }}"
        );
        let folder = Folder::new(script, &fault);
        assert_eq!(folder.hogwash("run x.toml").0, 0);
        let (_, text) = folder.hogwash("events latest --from 1s");
        assert!(text.contains(&format!("it has {left}other.")) && text.contains("damaged 1 file"), "{text}");
    }
}

#[test]
#[ignore = "slow: it makes many runs"]
fn a_replica_that_trusts_a_damaged_file_is_found_and_a_single_node_is_spared() {
    needs_programs!();
    let script = "[ -e data ] || { echo right >data; sync; }
        grep -q right data || [ ! -s data ] || echo '{\"fact\": \"check\", \"name\": \"wrong data\", \"ok\": false}'
        serve $(date +%s%N); sleep 999";
    let (_, lines) = Folder::new(script, "count = 3").fuzz("x.toml --sweep --fail-fast --jobs 1");
    assert!(causes(&lines, "wrong data")[0].contains("a bit flips at 50 % of /data"), "{lines:?}");
    let (code, lines) = Folder::new(script, "").fuzz("x.toml --sweep");
    assert_eq!(
        (code, &lines.last().unwrap()["sweeps"][0]["strikes"]["damage"]),
        (0, &Value::Null),
        "{lines:?}"
    );
}

#[test]
fn a_command_runs_beside_the_program_with_its_secret() {
    needs_programs!();
    let rest = r#"[secrets]
        TOKEN = { password = true }
        [[fault]]
        at = '0.5s'
        for = '1s'
        inject.command = { role = 'db', run = "sh -c 'echo \"$1 got $2\"; printf %s \"$2\" >order' sh {node} {secret:TOKEN}" }"#;
    let folder = Folder::new(
        "serve 1; sleep 1; echo \"an order of $(size order) bytes\"; sleep 0.7; serve 2; sleep 9",
        rest,
    );
    let (code, text) = folder.hogwash("run x.toml");
    assert_eq!(code, 0, "{text}");
    let (_, text) = folder.hogwash("events latest");
    assert!(text.contains("db-1 got {secret:TOKEN}") && text.contains("an order of 16 bytes"), "{text}");
    assert!(!text.contains("Zq81"), "{text}");
}

#[test]
fn kinds_with_text_are_never_left_open() {
    needs_programs!();
    for (inject, message) in [
        ("inject = ['damage']", "`damage` can't be left open"),
        ("inject.command = 'any'", "`command` can't be left open"),
        ("inject.command = { role = 'db', run = 'echo \"a' }", "quotation marks"),
        ("inject.damage = { role = 'db', file = '[a', how = 'flip' }", "a pattern"),
        ("inject.damage = { role = 'db', file = 'a', how = 'any' }", "`truncate`"),
    ] {
        let (code, text) =
            Folder::new("", &format!("[[fault]]\nat = '1s'\nfor = '1s'\n{inject}")).hogwash("check x.toml");
        assert!(code == 2 && text.contains(message), "{text}");
    }
}

#[test]
#[ignore = "slow: it makes many runs"]
fn writes_that_never_come_back_after_a_full_disk_are_found_although_reads_do() {
    needs_programs!();
    let script = r#"say() { echo "{\"fact\": \"$1\", \"id\": \"$n\"${2:-}}"; }
        while true; do
          n=$(date +%s%N)
          say write ", \"key\": \"$n\", \"value\": 1"
          [ -z "$is_stuck" ] && printf %9999s >>log && sync log || is_stuck=1
          if [ -z "$is_stuck" ]; then say written; else say give-up; fi
          serve "read $n"; sleep 0.5
        done"#;
    let (code, lines) = Folder::new(script, "").fuzz("x.toml --sweep --fail-fast --jobs 1");
    let faults = causes(&lines, "no write was served");
    assert!(code == 1 && faults[0].contains("is full") && !faults[0].contains("killed"), "{lines:?}");
}

#[test]
#[ignore = "slow: it makes many runs"]
fn a_primary_whose_replicas_have_another_role_gets_flipped_bits_but_one_with_only_users_does_not() {
    needs_programs!();
    let script = "[ -e data ] || { echo right >data; sync; }
        grep -q right data || echo '{\"fact\": \"check\", \"name\": \"wrong data\", \"ok\": false}'
        serve $(date +%s%N); sleep 999";
    let replicas = "[nodes.copy]\ncount = 2\nrun = 'sh db.sh --primary db-1'\nfiles = 'db.sh'";
    let (_, lines) = Folder::new(script, replicas).fuzz("x.toml --sweep --fail-fast --jobs 1");
    assert!(causes(&lines, "wrong data")[0].contains("a bit flips at 50 % of /data"), "{lines:?}");
    let users = "[nodes.app]\ncount = 2\nrun = 'sh -c \"sleep 999\" db-1'";
    let script = format!("[ $(date +%s) -ge 1767225600 ] || fail 'time went back'; {script}");
    let (_, lines) = Folder::new(&script, users).fuzz("x.toml --sweep --fail-fast --jobs 1");
    assert_eq!(lines.last().unwrap()["sweeps"][0]["strikes"]["damage"], Value::Null, "{lines:?}");
}

#[test]
fn a_scenario_with_its_own_warm_start_is_not_struck_in_its_first_start() {
    needs_programs!();
    let script = "[ ! -e log ] || fail 'a restart'; add log; serve $(date +%s%N); sleep 999";
    let is_struck = |rest| {
        let (_, lines) = Folder::new(script, rest).fuzz("x.toml --sweep --fail-fast --jobs 1");
        lines.last().unwrap()["sweeps"][0]["strikes"]["first-start"].is_object()
    };
    assert_eq!(["", "[disk]\nwarm = '500ms'"].map(is_struck), [true, false]);
}

#[test]
#[ignore = "slow: it makes many runs"]
fn a_check_that_fails_with_other_words_is_another_find() {
    needs_programs!();
    let script = r#"say() { echo "{\"fact\": \"check\", \"name\": \"time\", \"ok\": false, \"detail\": \"$1 $now\"}"; }
        now=$(date +%s); serve $(date +%s%N)
        [ $now -ge 1767225600 ] || say behind; [ $now -le 1767229000 ] || say ahead; sleep 999"#;
    let (_, lines) = Folder::new(script, "").fuzz("x.toml --sweep");
    let finds = lines.last().unwrap()["sweeps"][0]["finds"].as_array().unwrap();
    for word in ["behind", "ahead"] {
        assert!(finds.iter().any(|find| find["message"].as_str().unwrap().contains(word)), "{finds:?}");
    }
}

#[test]
#[ignore = "slow: it makes many runs"]
fn a_dense_run_finds_what_needs_faults_of_two_kinds_that_no_other_family_has() {
    needs_programs!();
    let script = "[ ! -e log ] || is_again=1; add log
        while true; do
          read before _ </proc/uptime; add log; sleep 1; read after _ </proc/uptime
          [ $((${after%.*} - ${before%.*})) -le 2 ] || [ -z $is_again ] || fail 'a stall after a restart'
          serve $(date +%s%N)
        done";
    let (_, lines) = Folder::new(script, "").fuzz("x.toml --sweep --time-limit 1min --fail-fast --jobs 1");
    assert_eq!(lines.last().unwrap()["sweeps"][0]["finds"][0]["family"], "dense", "{lines:?}");
}

#[test]
fn a_test_that_only_checks_at_its_end_gets_a_warm_start_that_spares_the_setup() {
    needs_programs!();
    let rest = r#"setup = 'sh -c "mkdir data && sleep 0.2 && : >data/a && sync"'
        ready = 8080
        [nodes.test]
        run = ["sh", "-c", "sleep 2.5; echo '{\"fact\": \"check\", \"name\": \"a\", \"ok\": true}'"]
        once = true
        after = 'db'"#;
    let script = "[ $(date +%s) -ge 1767225600 ] || fail 'time went back'
        exec python3 -I -S -c 'import socket, time; s = socket.create_server((\"\", 8080)); time.sleep(999)'";
    let (_, lines) = Folder::new(script, rest).fuzz("x.toml --sweep --fail-fast --jobs 1");
    assert!(lines.last().unwrap()["sweeps"][0]["warm-ns"].as_u64() > Some(200_000_000), "{lines:?}");
}

#[test]
#[ignore = "slow: it makes many runs"]
fn a_series_fills_the_disk_at_the_first_write_of_each_new_file() {
    needs_programs!();
    let script = "[ ! -e failed-one ] || [ ! -e failed-two ] || fail 'both failed'
        while true; do
          serve $(date +%s%N); sleep 0.7
          for name in one two; do
            rm -f $name; printf %9999s >log 2>/dev/null || continue
            printf %9999s >$name 2>/dev/null || { sleep 0.6; : >failed-$name; }
          done
        done";
    let (_, lines) = Folder::new(script, "").fuzz("x.toml --sweep --fail-fast --jobs 1");
    let faults = causes(&lines, "both failed");
    assert!(faults[0].matches("is full").count() >= 2, "{faults:?}");
}

#[test]
#[ignore = "slow: it makes many runs"]
fn each_dense_run_prints_its_recipe_and_a_style_can_be_switched_off() {
    needs_programs!();
    let folder = Folder::new("add log; serve $(date +%s%N); sleep 999", "");
    let styles = |more: &str| {
        let (_, lines) = folder.fuzz(&format!("x.toml --sweep{more}"));
        let counts = lines.last().unwrap()["sweeps"][0]["styles"].as_object().unwrap();
        for (name, count) in counts {
            let recipes = lines.iter().filter_map(|line| line["strike"]["faults"][1].as_str());
            let own = recipes.filter(|recipe| recipe.starts_with(&format!("style {name}; ")));
            // An undecided run is made once more, with a longer load.
            let (runs, printed) = (count["runs"].as_u64().unwrap(), own.count() as u64);
            assert!((runs..=2 * runs).contains(&printed) && runs > 0, "{name}: {runs}, {printed}");
        }
        ["blackout", "calls"].map(|name| counts.contains_key(name))
    };
    assert_eq!([styles(""), styles(" --set workload.skip-styles=calls")], [[true, true], [true, false]]);
}

#[test]
fn only_a_sweep_takes_styles_to_switch_off() {
    needs_programs!();
    let (folder, flag) = (Folder::new("fail always", ""), "--set workload.skip-styles=walk");
    for command in ["run", "fuzz", "shrink", "survive"] {
        let (code, text) = folder.hogwash(&format!("{command} x.toml {flag}"));
        assert!(code == 2 && text.contains("needs `fuzz --sweep`"), "{command}: {text}");
    }
    let (code, text) = folder.hogwash(&format!("fuzz x.toml --sweep --jobs 1 {flag}"));
    let again = text.lines().find_map(|line| line.split_once("Reproduce with: ")?.1.split_once(' '));
    assert_eq!((code, folder.hogwash(again.expect(&text).1).0), (1, 1), "{text}");
    let folder = Folder::new("fail always", "[workload]\nskip-styles = 'walk'");
    for (command, warns) in
        [("run x.toml", true), ("fuzz x.toml --seeds 1", true), ("fuzz x.toml --sweep", false)]
    {
        let (code, text) = folder.hogwash(command);
        assert_eq!((code, text.contains("has no effect without `fuzz --sweep`")), (1, warns), "{text}");
    }
}

#[test]
fn a_style_that_does_not_exist_can_not_be_switched_off() {
    needs_programs!();
    let (code, text) = Folder::new("", "").hogwash("fuzz x.toml --sweep --set workload.skip-styles=wlak");
    assert!(code == 2 && text.contains("there is no style `wlak`, only blackout, walk"), "{text}");
}

#[test]
#[ignore = "slow: it makes many runs"]
fn a_folder_that_is_never_synced_fails_on_a_drawn_file_system_unless_the_scenario_names_one() {
    needs_programs!();
    let script = "[ -e log ] || { : >log; sync; }
        [ ! -s log ] || [ -e file-$(size log) ] || fail 'a synced file is gone'
        add file-$(($(size log) + 1)); add log; serve $(date +%s%N); sleep 999";
    let sweep = |rest, limit| {
        Folder::new(script, rest).fuzz(&format!("x.toml --sweep --fail-fast --time-limit {limit}"))
    };
    let (code, lines) = sweep("", "1min");
    assert!(code == 1 && causes(&lines, "is gone")[0].contains("with db.filesystem = posix"), "{lines:?}");
    let (_, lines) = sweep("filesystem = 'ext4'", "10s");
    assert!(!format!("{lines:?}").contains("posix") && causes(&lines, "is gone").is_empty(), "{lines:?}");
}
