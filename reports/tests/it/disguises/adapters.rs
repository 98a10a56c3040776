//! The disguises of a store behind an adapter. The planted bugs are model-made.

use super::{Command, Stream, is_missing};
use serde_json::json;

const FILES: [(&str, &str); 2] = [
    ("adapter.py", include_str!("../../files/driven/adapter.py")),
    ("disguised.py", include_str!("../../files/driven/disguised.py")),
];
const DISGUISES: [&str; 15] = [
    "comment",
    "names",
    "health-port",
    "other-port",
    "proxy",
    "replica",
    "depends-on",
    "slow-answer",
    "slow-start",
    "noise",
    "json-shape",
    "key-prefix",
    "coded-values",
    "large-values",
    "further-group",
];
/// Each with the operations that it needs, and the words of its finding.
const BUGS: [(&str, &str, &str); 8] = [
    ("put:failed", "get put", "which had failed"),
    ("cas:weak", "get put cas", "nothing competes"),
    ("add:restart", "add count", "`add` of `counter0` fails"),
    ("insert:failed", "insert members", "which had failed"),
    ("append:backwards", "append read", "but is before it in"),
    ("read:page", "append read", "an ordinary read gives"),
    ("lock:short", "lock unlock", "mutex"),
    ("lock:endless", "lock unlock", "it gives `false`"),
];
/// Each has two bugs, and their twin.
const SYSTEMS: usize = BUGS.len() / 2;

fn compose(bug: &str, offers: &str, disguises: &[&str]) -> String {
    let has = |disguise| disguises.contains(&disguise);
    let [db, copy, adapter] =
        if has("names") { ["vault", "annex", "bridge"] } else { ["db", "replica", "adapter"] };
    let (port, volumes) =
        (if has("other-port") { 7000 } else { 6379 }, FILES.map(|(name, _)| format!("./{name}:/{name}")));
    let redis = |words: &str| format!("redis-server --port {port} --protected-mode no {words}");
    let mut server = redis("--appendonly yes --appendfsync always --repl-diskless-sync-delay 0");
    if has("health-port") {
        server = format!("sh -c 'python3 -S /disguised.py health & exec {server}'");
    }
    let ports = if has("health-port") { vec![8080, port] } else { vec![port] };
    let mut file = json!({
        "services": {
            db: {"image": "redis", "command": server, "expose": ports, "volumes": volumes},
            adapter: {"command": "python3 -S /disguised.py", "volumes": volumes, "environment": {
                "BUG": bug,
                "OFFERS": format!("{offers}{}", if has("further-group") { " transact" } else { "" }),
                "DELAY": if has("slow-answer") { "0.05" } else { "0" },
                "DISGUISES": disguises.join(" "),
            }},
        },
        "x-hogwash": {"client": "adapter", "adapter": adapter, "port": port},
    });
    if has("replica") {
        // A replica of Redis needs a minute to notice that its primary has lost power.
        file["x-hogwash"]["converge"] = json!("90s");
        file["services"][copy] =
            json!({"image": "redis", "command": redis(&format!("--replicaof {db} {port}"))});
    }
    if has("depends-on") {
        file["services"][adapter]["depends_on"] = json!([db]);
    }
    if has("proxy") {
        let command = format!("python3 -S /disguised.py proxy {db} {port}");
        file["services"]["front"] = json!({"command": command, "volumes": volumes});
        file["x-hogwash"]["target"] = json!("front");
        file["x-hogwash"]["replicas"] =
            json!(if has("replica") { format!("{db}, {copy}") } else { db.to_owned() });
    }
    if has("large-values") {
        file["x-hogwash"]["value-bytes"] = json!(4000);
    }
    format!("{}{file:#}\n", if has("comment") { "# appendfsync no\n# client: harness\n" } else { "" })
}

/// The exit code of `fuzz`, and what it prints, with single spaces.
fn fuzz(bug: &str, offers: &str, disguises: &[&str]) -> (i32, String) {
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in FILES.into_iter().chain([("compose.yaml", &*compose(bug, offers, disguises))]) {
        std::fs::write(folder.path().join(name), text).unwrap();
    }
    let output = Command::new(env!("CARGO_BIN_EXE_hogwash"))
        .args(["fuzz", "compose.yaml", "--jobs", "1", "--fail-fast"])
        .args(["--seeds", if bug == "none" { "3" } else { "9" }])
        .envs([("HOGWASH_ENGINE", "none"), ("HOGWASH_SHRINK_FOR", "0s")])
        .current_dir(&folder)
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    (output.status.code().unwrap(), Vec::from_iter(text.split_whitespace()).join(" "))
}

#[test]
#[ignore = "slow: it fuzzes twelve stores"]
fn no_disguise_turns_the_verdict_on_an_adapter_into_its_opposite() {
    needs_programs!();
    if is_missing("redis") {
        return;
    }
    let seed = std::env::var("HOGWASH_DISGUISES").map_or(0, |seed| seed.parse().unwrap());
    let mut rng = Stream::named(seed, "disguises of adapters");
    let (mut all, mut bugs, mut wrong, mut unjudged) = (DISGUISES, BUGS, Vec::new(), 0);
    rng.shuffle(&mut bugs);
    for (number, bugs) in bugs.chunks(2).enumerate() {
        // Each round of two has each disguise once.
        if number % 2 == 0 {
            rng.shuffle(&mut all);
        }
        let disguises = Vec::from_iter(all.into_iter().skip(number % 2).step_by(2));
        let both = format!("{} {}", bugs[0].1, bugs[1].1);
        for (bug, offers, words) in [("none", &*both, "0 failed"), bugs[0], bugs[1]] {
            let (code, text) = fuzz(bug, offers, &disguises);
            eprintln!("{bug} in {disguises:?}: exit code {code}");
            if code == 4 {
                eprintln!("{text}");
                unjudged += 1;
            } else if code != i32::from(bug != "none") || !text.contains(words) {
                wrong.push(format!("{bug} in {disguises:?}:\n{text}"));
            }
        }
    }
    eprintln!("{unjudged} of {} aren't judged", 3 * SYSTEMS);
    assert!(wrong.is_empty() && unjudged <= SYSTEMS, "{}", wrong.join("\n"));
}
