//! Piles, leaks, damaged encodings and zeros: what one slow call or one request does to all replicas.

use super::{append, run, survive, system};
use serde_json::{Value, json};
use tempfile::TempDir;

const POOLS: &str = "../../../scenarios/survive/systems/pools";
const AT_STORE: &str = "POST /products/{id}/orders:pile:web>db";
const AT_CALL: &str = "GET /products/{id}:pile:web>tips.example.com:GET /similar/*";
const AT_JOB: &str = "POST /visits:pile:web>icons.example.com:GET /icon";

/// Asks one question with `bug`, and returns what it has measured.
#[track_caller]
fn ask(folder: &TempDir, bug: &str, id: &str, code: i32, words: &[&str]) -> Value {
    run(folder, &[("BUG", bug)], &[survive(&[id]), vec!["--json=out", "--strict"]].concat(), code, words);
    let text = std::fs::read_to_string(folder.path().join("out")).unwrap();
    let mut lines = text.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    lines.find(|line| line["id"] == id).unwrap()["strain"].take()
}

#[test]
#[ignore = "slow: it surveys an application"]
fn bounded_pools_timeouts_and_shedding_are_no_findings() {
    needs_programs!();
    let folder = system(POOLS);
    let arguments =
        [survive(&["pile up", "may leak", "its encoding"]), vec!["--strict", "--html=page"]].concat();
    run(&folder, &[], &arguments, 0, &["no finding\n", "8 (2 × 4)", "no bound at 64", "0.6 s", "10 s"]);
    let page = std::fs::read_to_string(folder.path().join("page")).unwrap();
    assert!(
        page.contains("Operations and their callees") && page.contains("tips.example.com GET /similar/*")
    );
    ask(&folder, "sheds", AT_STORE, 0, &["no finding\n"]);
}

#[test]
fn a_second_connection_within_a_transaction_stops_all_replicas() {
    needs_programs!();
    let words = [
        "web stays stuck  [high",
        "a second connection for its SELECT products",
        "2 of 2 replicas",
        "app.py:",
    ];
    let strain = ask(&system(POOLS), "nested", AT_STORE, 1, &words);
    assert_eq!(strain["harms"][0]["damage"], "stuck");
}

#[test]
#[ignore = "slow: it surveys an application"]
fn calls_without_a_timeout_and_multiplied_retries_fail() {
    needs_programs!();
    let folder = system(POOLS);
    ask(&folder, "no-timeout", AT_CALL, 1, &["hangs while tips.example.com is silent", "none in 65 s"]);
    ask(
        &folder,
        "stuck-job",
        AT_JOB,
        1,
        &["web does no more jobs", "GET /icon to icons.example.com has no timeout"],
    );
    let strain = ask(&folder, "retries", AT_CALL, 1, &["retry in one layer only"]);
    assert_eq!(strain["dependencies"][0]["tries"], 12);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_held_transaction_and_oversized_pools_only_warn() {
    needs_programs!();
    let folder = system(POOLS);
    let row = &ask(&folder, "held", AT_CALL, 0, &["starves other operations  [low"])["dependencies"][0];
    assert_eq!(
        json!([row["holds"], row["fills"], row["wait-behind-it"]]),
        json!([["db"], 4, ["GET /products"]])
    );
    ask(&folder, "large-pool", AT_STORE, 0, &["exceed the connections of db  [low"]);
}

#[test]
fn a_leak_is_a_finding_once_a_request_fails() {
    needs_programs!();
    let folder = system(POOLS);
    ask(&folder, "leak", "GET /products/{id}:leak", 1, &["that get status 404", "4 connections to db"]);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn locks_files_and_threads_leak_too() {
    needs_programs!();
    let folder = system(POOLS);
    ask(&folder, "lock", "GET /products/{id}:leak", 1, &["503 from tips.example.com", "such as a lock"]);
    ask(&folder, "cached", "GET /products:leak", 1, &["that get status 304"]);
    ask(&folder, "files", "GET /products:leak", 1, &["that succeed", "descriptors"]);
    let strain = ask(&folder, "threads", "GET /products:leak", 0, &["no finding\n"]);
    assert_eq!(strain["growth"][0]["what"], "threads");
}

#[test]
#[ignore = "slow: it surveys an application"]
fn users_who_hang_up_and_broken_transactions_show_leaks() {
    needs_programs!();
    let folder = system(POOLS);
    ask(&folder, "hang-up", "GET /products:leak", 1, &["that their users give up"]);
    ask(&folder, "fatal-hang-up", "GET /products:leak", 1, &["hangs up during GET /products, web crashes"]);
    ask(&folder, "error", "POST /products/{id}/orders:leak", 1, &["connection within a transaction"]);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn jobs_that_throttle_themselves_or_take_a_second_connection_get_stuck_too() {
    needs_programs!();
    let folder = system(POOLS);
    ask(&folder, "throttled", AT_JOB, 1, &["web does no more jobs"]);
    ask(&folder, "nested-job", "POST /visits:pile:web>db", 1, &["no job makes progress"]);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_server_may_recycle_itself_or_compute_for_long() {
    needs_programs!();
    let folder = system(POOLS);
    ask(&folder, "computes", "GET /products:pile:web>db", 0, &["no finding\n"]);
    for id in [AT_STORE, "POST /products/{id}/orders:leak"] {
        ask(&folder, "recycles", id, 0, &["no finding\n"]);
    }
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_pile_and_a_burst_with_one_cause_are_one_finding() {
    needs_programs!();
    let arguments = survive(&[AT_STORE, "POST /products/{id}/orders:burst"]);
    run(&system(POOLS), &[("BUG", "nested")], &arguments, 1, &["1 finding", "web stays stuck  [high"]);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_path_that_ends_the_server_is_found_with_reads_alone_and_with_pages() {
    needs_programs!();
    let folder = system(POOLS);
    std::fs::write(folder.path().join("requests.hurl"), "GET http://localhost:8000/products\n").unwrap();
    ask(
        &folder,
        "escape",
        "GET /products:poison:encoding",
        1,
        &["whose path has a broken escape, web crashes"],
    );
    let pages = [survive(&["poison"]), vec!["--set=workload.pages=/", "--costs=none"]].concat();
    run(&folder, &[("BUG", "escape")], &pages, 1, &["One request ends web", "GET /%E0%A"]);
}

#[test]
fn redis_refuses_a_log_that_ends_in_zeros_and_postgres_starts() {
    needs_programs!();
    let arguments = [survive(&["as zeros"]), vec!["-v"]].concat();
    let words = ["counts no longer starts  [high, fails]", "ext4 leaves such zeros", "survived (1)"];
    run(&system(POOLS), &[], &arguments, 1, &words);
    let on_xfs = [&arguments[..], &["--set", "counts.filesystem=xfs"]].concat();
    run(&system(POOLS), &[], &on_xfs, 0, &["survived (2)"]);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn the_load_has_the_reads_after_a_repeated_write_and_names_those_that_it_lacks() {
    needs_programs!();
    let folder = system(POOLS);
    append(&folder, "\nGET http://localhost:8000/products/1/orders\n");
    let arguments = [survive(&["down:outside"]), vec!["--costs=none"]].concat();
    let words = ["once the load has written: GET /products/", "orders\n", "outside is down"];
    super::edit(
        &folder,
        "app.py",
        "        admitted.acquire()\n    return 200",
        "        pass\n    return 502",
    );
    run(&folder, &[], &arguments, 0, &[&words[..], &["502"]].concat());
}

#[test]
fn the_load_has_the_reads_of_a_recording_without_writes() {
    needs_programs!();
    let folder = system(POOLS);
    std::fs::write(folder.path().join("requests.hurl"), "GET http://localhost:8000/products\n").unwrap();
    run(
        &folder,
        &[],
        &[survive(&["down:db"]), vec!["--costs=none", "-v"]].concat(),
        0,
        &["survived (1)", "500"],
    );
}

#[test]
#[ignore = "slow: it surveys an application"]
fn an_error_with_the_usual_status_is_no_work_without_the_callee() {
    needs_programs!();
    let folder = system(POOLS);
    for (id, works) in [("GET /products:pile:web>db", false), (AT_CALL, true)] {
        assert_eq!(ask(&folder, "masks", id, 0, &[])["dependencies"][0]["works-without"], works);
    }
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_pool_that_serves_waiters_who_have_left_stays_stuck() {
    needs_programs!();
    ask(
        &system(POOLS),
        "lost-waiter",
        AT_STORE,
        1,
        &["web stays stuck", "given up while they waited for db"],
    );
}

#[test]
#[ignore = "slow: it surveys an application"]
fn aborted_downloads_use_up_even_a_raised_limit_of_descriptors() {
    needs_programs!();
    let folder = system(POOLS);
    std::fs::write(folder.path().join("requests.hurl"), "GET http://localhost:8000/\n").unwrap();
    ask(&folder, "aborted", "GET /:leak", 1, &["that their users give up", "descriptors"]);
}
