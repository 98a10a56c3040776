//! `#[madsim::test]` under its variables. The tests run this program again, for one of the ignored ones.
#![cfg(all(madsim, not(live)))]
#![expect(clippy::unwrap_used, reason = "a test may panic")]
#![expect(clippy::disallowed_methods, reason = "variables name files of the machine")]

use madsim::fs;
use madsim::net::NetSim;
use madsim::runtime::Handle;
use madsim::time::{Duration, sleep};
use std::collections::BTreeSet;
use std::process::Command;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

#[madsim::test]
#[ignore = "run by the others"]
async fn fails_from_seed_5() {
    let handle = Handle::current();
    let node = handle.create_node().name("store").build();
    sleep(Duration::from_secs(2)).await;
    NetSim::current().clog_node_in(node.id());
    NetSim::current().update_config(|net| println!("seed {} loses {}", handle.seed(), net.packet_loss_rate));
    assert!(handle.seed() < 5);
}

#[madsim::test]
#[ignore = "run by the others"]
async fn counts_its_runs() {
    static RUNS: AtomicU64 = AtomicU64::new(1);
    sleep(Duration::from_secs(RUNS.fetch_add(1, Relaxed))).await;
}

#[madsim::test]
#[ignore = "run by the others"]
async fn keeps_a_file() {
    let node = Handle::current().create_node().name("store").build();
    node.spawn(async { fs::File::create("file").await?.sync_all().await }).await.unwrap().unwrap();
    sleep(Duration::from_secs(10)).await;
    node.spawn(fs::read("file")).await.unwrap().unwrap();
}

/// Whether `test` passes, and what it prints.
fn run(test: &str, variables: &[(&str, &str)]) -> (bool, String) {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args([test, "--exact", "--ignored", "--show-output"]).env_clear().env("CARGO_PKG_NAME", "mine");
    let output = command.env("MADSIM_TEST_SEED", "0").envs(variables.iter().copied()).output().unwrap();
    (output.status.success(), String::from_utf8(output.stdout).unwrap())
}

#[track_caller]
fn fails(test: &str, variables: &[(&str, &str)], texts: &[&str]) {
    let (passes, output) = run(test, variables);
    assert!(!passes && texts.iter().all(|text| output.contains(text)), "{output}");
}

fn file(name: &str, text: &str) -> String {
    let path = format!("{}/madsim-{name}.toml", env!("CARGO_TARGET_TMPDIR"));
    std::fs::write(&path, text).unwrap();
    path
}

#[test]
fn the_lowest_failing_seed_is_told_with_its_events_and_its_command() {
    let (passes, output) = run("fails_from_seed_5", &[("MADSIM_TEST_SEED", "2"), ("MADSIM_TEST_NUM", "3")]);
    assert!(passes && output.contains("seed 2 loses 0\nseed 3 loses 0\nseed 4 loses 0\n"), "{output}");
    let told = [
        "seed 5 fails at 2.0",
        "world note text=\"nothing passes from any node to store\"",
        "Reproduce with: MADSIM_TEST_SEED=5 cargo test --package mine fails_from_seed_5 -- --exact",
    ];
    fails("fails_from_seed_5", &[("MADSIM_TEST_NUM", "100"), ("MADSIM_TEST_JOBS", "4")], &told);
    fails("fails_from_seed_5", &[("HOGWASH_SEED", "9")], &["seed 9 fails"]);
}

#[test]
fn the_time_limit_and_the_configuration_apply() {
    let limit = ["time limit exceeded: 1.5s", "MADSIM_TEST_SEED=0 MADSIM_TEST_TIME_LIMIT='1.5' cargo test"];
    fails("fails_from_seed_5", &[("MADSIM_TEST_TIME_LIMIT", "1.5")], &limit);
    let config = file("config", "\u{feff}[net]\r\npacket_loss_rate = 0.25\r\n");
    let (passes, output) =
        run("fails_from_seed_5", &[("MADSIM_TEST_CONFIG", &config), ("MADSIM_TEST_TIME_LIMIT", "3")]);
    assert!(passes && output.contains("seed 0 loses 0.25"), "{output}");
}

#[test]
fn an_invalid_variable_is_named() {
    fails(
        "keeps_a_file",
        &[("MADSIM_TEST_NUM", "0")],
        &["`MADSIM_TEST_NUM` is `0`: it must be a whole number above 0"],
    );
    fails(
        "keeps_a_file",
        &[("MADSIM_TEST_TIME_LIMIT", "-1")],
        &["`MADSIM_TEST_TIME_LIMIT` is `-1`: it must be seconds"],
    );
    fails(
        "keeps_a_file",
        &[("MADSIM_TEST_CONFIG", "missing.toml")],
        &["`MADSIM_TEST_CONFIG` names `missing.toml`"],
    );
}

#[test]
fn the_check_of_determinism_names_the_first_poll_that_differs() {
    let check = [("MADSIM_TEST_CHECK_DETERMINISM", "1")];
    assert!(run("keeps_a_file", &check).0 && run("counts_its_runs", &[]).0);
    fails(
        "counts_its_runs",
        &check,
        &[
            "after 1 equal polls",
            "first run polled a task of madsim-main",
            " at 1.0",
            " at 2.0",
            "counts_its_runs::RUNS`",
        ],
    );
}

#[test]
fn faults_from_a_file_hit_the_test_and_are_shrunk() {
    let fault = |kind: &str, node: &str, second: u32| {
        format!(
            "[[fault]]\nname = '{kind}'\nstart = '{second}s'\nend = '{second}.5s'\ninject.{kind}.nodes = ['{node}']\n"
        )
    };
    let survived = fault("power-loss", "store", 2) + &fault("crash", "store", 6);
    assert!(run("keeps_a_file", &[("HOGWASH_FAULTS", &file("survived", &survived))]).0);
    let fatal = file("fatal", &(survived + &fault("lost-disk", "store", 4)));
    fails(
        "keeps_a_file",
        &[("HOGWASH_FAULTS", &fatal)],
        &["store exit cause=power-loss", "Minimize: HOGWASH_SHRINK=1 MADSIM_TEST_SEED=0"],
    );
    fails(
        "keeps_a_file",
        &[("HOGWASH_FAULTS", &fatal), ("HOGWASH_SHRINK", "1")],
        &["with 1 of 3 faults", "name = \"lost-disk\""],
    );
    let astray = file("astray", &fault("crash", "stor", 2));
    fails(
        "keeps_a_file",
        &[("HOGWASH_FAULTS", &astray)],
        &["names `stor`, but the test's nodes are madsim-main, store"],
    );
    let late = file("late", &fault("crash", "store", 60));
    fails("keeps_a_file", &[("HOGWASH_FAULTS", &late)], &["but the test has ended at 10.0"]);
}

#[madsim::test]
#[ignore = "run by the others"]
async fn keeps_a_value_on_one_of_two_nodes() {
    let handle = Handle::current();
    let nodes = ["store-1", "store-2"].map(|name| {
        let starts = move || async move {
            println!("{name} starts at {}", madsim::hogwash::sim::control::now().as_millis());
            std::future::pending::<()>().await;
        };
        handle.create_node().name(name).init(starts).build()
    });
    for node in &nodes {
        node.spawn(async { std::fs::write("value", [7; 100_000]) }).await.unwrap().unwrap();
    }
    sleep(Duration::from_secs(10)).await;
    let mut copies = 0;
    for node in &nodes {
        let kept = node.spawn(async { std::fs::read("value").is_ok_and(|bytes| bytes == [7; 100_000]) });
        copies += u32::from(kept.await.unwrap());
    }
    assert!(copies > 0, "the value is lost");
}

#[test]
fn each_seed_draws_its_own_faults_from_a_scenarios_syntax() {
    const TEST: &str = "keeps_a_value_on_one_of_two_nodes";
    let feeds = |placement: &str| {
        let fault = "[[fault]]\nat = '2s..4s'\nfor = '1s'\ninject.power-loss = { domain = 'power=A' }\n";
        file(
            &placement.replace(':', ""),
            &format!("\u{feff}nodes.store.domains.power = '{placement}'\r\n{fault}"),
        )
    };
    let (passes, output) = run(TEST, &[("HOGWASH_FAULTS", &feeds("spread:2")), ("MADSIM_TEST_NUM", "10")]);
    let starts = |node: &str| BTreeSet::from_iter(output.lines().filter(|line| line.starts_with(node))).len();
    assert!(passes && (starts("store-1"), starts("store-2")) == (11, 1), "{output}");
    let shared = [("HOGWASH_FAULTS", &*feeds("A")), ("HOGWASH_SHRINK", "1")];
    fails(TEST, &shared, &["the value is lost", "shared = \"power=A\""]);
    assert!(!std::path::Path::new("value").exists());

    let faults = "[[fault]]\nat = '1s'\nfor = '1s'\ninject.crash.nodes = ['store-1']\n\
        [[fault]]\nafter.boot = 'store'\nfor = '1s'\ninject.crash.nodes = ['store-2']\n\
        [[fault]]\nat = 'any'\nfor = 'any'\ninject = 'network'\n";
    let (passes, output) = run(TEST, &[("HOGWASH_FAULTS", &file("triggered", faults))]);
    assert!(passes && output.contains("store-2 starts at 3000"), "{output}");
}

#[test]
fn a_fault_that_a_test_cannot_get_is_refused_with_its_cure() {
    for (name, inject, cure) in [
        ("typo", "crash = { role = 'stor' }", "did you mean `store`?"),
        ("key", "crash = { role = 'store', cuont = 1 }", "did you mean `count`?"),
        ("change", "change.nodes.store = { run = 'new' }", "run the code as a `Service`"),
        ("leader", "crash = { leader-of = 'store' }", "let each seed draw a node"),
    ] {
        let faults = file(name, &format!("[[fault]]\nat = '1s'\nfor = '1s'\ninject.{inject}\n"));
        fails("keeps_a_value_on_one_of_two_nodes", &[("HOGWASH_FAULTS", &faults)], &[cure]);
    }
}

#[madsim::test]
#[ignore = "run by the others"]
async fn makes_a_link() {
    let link = || async { _ = std::os::unix::fs::symlink("/value", "/link") };
    Handle::current().create_node().name("store").restart_on_panic().init(link).build();
    sleep(Duration::from_secs(1)).await;
}

#[test]
fn a_call_that_is_not_simulated_fails_the_test() {
    fails("makes_a_link", &[], &["`symlink` isn't simulated in this process, for `/link`"]);
}

#[test]
#[ignore = "run by the others"]
fn makes_its_own_runtime() {
    madsim::runtime::Runtime::new().block_on(async { sleep(Duration::from_secs(5)).await });
}

#[test]
fn a_test_that_no_fault_can_reach_does_not_pass_in_silence() {
    const TEST: &str = "makes_its_own_runtime";
    let drawn = file("drawn", "[[fault]]\nat = '1s'\nfor = '1s'\ninject = 'network'\n");
    fails(
        TEST,
        &[("HOGWASH_FAULTS", &drawn)],
        &["can't reach `makes_its_own_runtime`", "use `#[madsim::test]`"],
    );
    let fixed =
        file("fixed", "[[fault]]\nname = 'a'\nstart = '1s'\nend = '2s'\ninject.crash.nodes = ['a']\n");
    assert!(run(TEST, &[]).0 && run(TEST, &[("HOGWASH_FAULTS", &fixed)]).0);
}
