//! Reviews that find their own number of seeds, and those of real clusters without a review file.
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]
#![expect(clippy::disallowed_methods, reason = "tests run programs of the machine")]

use serde_json::Value;
use std::process::Command;

const SMALL: &str = include_str!("../files/review.toml");
const ETCD: &str = include_str!("../files/clusters/etcd.yaml");

/// The exit code, the messages and the last JSON line of a review of the first of `files`.
fn review(files: &[(&str, &str)], flags: &str) -> (Option<i32>, String, Value) {
    let folder = tempfile::tempdir().unwrap();
    files.iter().for_each(|(name, text)| std::fs::write(folder.path().join(name), text).unwrap());
    let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
    command
        .args(["review", files[0].0, "--host-version", "--message-format", "json"])
        .args(flags.split_whitespace());
    let output = command.current_dir(folder.path()).env("HOGWASH_ENGINE", "none").output().unwrap();
    let [lines, errors] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    (output.status.code(), errors, serde_json::from_str(lines.lines().last().unwrap_or("null")).unwrap())
}

fn has_etcd() -> bool {
    let is_there = Command::new("etcd").arg("--version").output().is_ok();
    if !is_there {
        crate::skip::skip("the host lacks etcd");
    }
    is_there
}

/// The hours a year of the largest cause of downtime.
fn longest(answer: &Value) -> &Value {
    &answer["contributors"].as_array().unwrap().iter().find(|one| one["measure"] == "downtime").unwrap()["per-year"]
}

#[track_caller]
fn near(found: &Value, expected: f64) {
    let is_near = |found: f64| (found / expected - 1.0).abs() < 0.05;
    assert!(found.as_f64().is_some_and(is_near), "{found}, not {expected}");
}

#[test]
fn without_stated_seeds_runs_go_to_the_event_that_keeps_a_claim_open() {
    // The feed costs 30 min a year, and the claim allows 13.
    let start = SMALL.find("[[claim]]").unwrap()..SMALL.rfind("[[claim]]").unwrap();
    let mut stated = SMALL.replace("1e-4", "2.5e-5").replace("per-year-each = 20", "per-year-each = 0.1");
    stated.replace_range(start, "");
    let runs = |answer: &Value| [0, 1].map(|event| answer["events"][event]["runs"].as_u64().unwrap());
    let (code, errors, answer) = review(&[("ours.toml", &stated.replace("seeds = 2\n", ""))], "");
    assert_eq!(code, Some(1), "{errors}");
    assert_eq!(runs(&answer), [8, 3 * 2]);
    near(longest(&answer), 0.5);
}

#[test]
fn what_a_cluster_has_no_use_for_is_refused() {
    let single = "name = 'one'\nduration = '10s'\nworkload.client = 'redis'\nnodes.db = { run = 'true' }\n";
    // It is a cluster although it names no target.
    let lists = "name = 'three'\nduration = '10s'\nworkload = { client = 'postgres', isolation = 'serializable' }\n\
                 nodes.db = { run = 'true', count = 3 }\n";
    for (files, flags, words) in [
        (&[("one.toml", single)][..], "", "has no cluster to review"),
        (&[("three.toml", lists)], "", "remove `isolation`"),
        (
            &[("etcd.yaml", ETCD), ("ours.toml", "stand-ins = true")],
            "--inputs ours.toml",
            "is for an application",
        ),
        (&[("etcd.yaml", ETCD)], "--zones 0", "at least 1"),
    ] {
        let (code, errors, _) = review(files, flags);
        assert!(code == Some(2) && errors.contains(words), "{errors}");
    }
}

#[test]
fn a_compose_file_with_entrances_is_reviewed_as_an_application() {
    let files = [("etcd.yaml", ETCD), ("ours.toml", "entrances = ['nowhere']")];
    let (_, errors, _) = review(&files, "--inputs ours.toml");
    assert!(
        errors.contains("because of `entrances`, this cluster is reviewed as an application"),
        "{errors}"
    );
}

#[test]
#[ignore = "slow: it runs three members of etcd a dozen times"]
fn etcd_on_one_feed_is_down_with_it_and_loses_writes_only_without_syncs() {
    needs_programs!();
    if !has_etcd() {
        return;
    }
    let (code, errors, answer) = review(&[("etcd.yaml", ETCD)], "--seeds 1");
    assert_eq!(code, Some(0), "{errors}");
    // Each member is down for 0.556 h and 0.6 h a year, and two of three must be.
    near(&answer["claims"][0]["formula"]["figure"]["value"], 3.0 * (1.156_f64 / 8_766.0).powi(2));
    near(longest(&answer), 0.6);
    // The feed takes all three.
    let rows = answer["rows"].as_array().unwrap();
    assert!(
        rows.iter().all(|row| row["standing"] == "measured" && row["trials"][0]["replicas"] == 3),
        "{rows:?}"
    );
    let fallen = |trial: &Value| trial["falls"].as_array().unwrap().len();
    assert_eq!([&rows[0]["trials"][0], &rows[0]["remedies"][0]["then"]].map(fallen), [3, 1]);
    assert_eq!(answer["mitigations"][0]["names"][0], "3 separate feeds");
    near(&answer["mitigations"][0]["down-hours"]["value"], -0.6);
    assert_eq!(answer["loss"]["kind"], "below");
    let causes = answer["software"]["causes"].as_array().unwrap();
    for kind in ["bad-store-release", "bad-setting"] {
        assert!(causes.iter().any(|one| one["kind"] == kind && one["in-headline"] == true), "{causes:?}");
    }
    assert!(
        answer["events"]
            .as_array()
            .unwrap()
            .iter()
            .all(|one| one["source"].as_str().unwrap().starts_with("default"))
    );
    let unsynced = ETCD.replace("  ETCD_DATA_DIR", "  ETCD_UNSAFE_NO_FSYNC: 'true'\n  ETCD_DATA_DIR");
    let inputs = "[[claim]]\nname = 'ours'\nmeasure = 'loss'\ntarget = 1e-6\n";
    let (code, errors, answer) =
        review(&[("etcd.yaml", &unsynced), ("ours.toml", inputs)], "--seeds 1 --inputs ours.toml");
    assert_eq!(code, Some(1), "{errors}");
    near(&answer["loss"]["value"], 1.0 - (-0.2_f64).exp());
}
