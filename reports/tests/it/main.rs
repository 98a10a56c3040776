//! Tests of the command line, its reports and the reviews. One program, since linking several would take
//! longer than running them.
#![cfg(not(live))]

#[macro_use]
#[path = "../../../sim/tests/common/needs.rs"]
mod needs;

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod bad_config;
mod batches;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod books;
mod calc;
#[cfg(target_os = "linux")]
mod campaigns;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod causes;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod changes;
mod check;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod choice;
mod commands;
mod compare;
mod coverage;
mod description;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod disguises;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod doctor;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod driven;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod dumps;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod effects;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod engine;
mod events;
mod evidence;
mod evidence_coverage;
mod evidence_forms;
mod evidence_logs;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod excuses;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod experiments;
mod failing_runs;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod first_contact;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod fixes;
mod forms;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod gallery;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod hosts;
mod house;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod identity;
mod images;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod inspect;
mod kept;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod kubernetes;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod limits;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod lines;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod losses;
mod manual;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod messages;
mod object_store;
mod oracles;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod outside;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod own_clients;
mod page;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod partitions;
mod peers;
mod pipes;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod products;
mod programs;
mod raft_store;
mod rare_events;
mod rare_runs;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod reach;
mod recordings;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod released;
mod review;
mod review_boards;
mod review_claims;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod review_clusters;
mod review_faults;
mod review_grounds;
mod review_rows;
mod review_runs;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod review_software;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod rollouts;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod search;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod secrets;
mod seeds;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod shipped;
#[path = "../../../sim/tests/common/skip.rs"]
mod skip;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod spread;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod stalls;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod suites;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod survive;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod sweeps;
mod templates;
mod verdicts;
mod watching;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod workloads;

use ::programs::supported;

/// For `shrink`, whose usual limit would end it earlier on a busy host.
const NO_LIMIT: &str = "--time-limit=24h";

/// Replaces `sed` in a test's script. An edit that matches nothing would leave an unchanged system, which passes.
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
const STRICT_SED: &str = r#"sed() {
    [ "$1" = -i ] || { command sed "$@"; return; }
    unedited=$(shift 2; cat -- "$@" | cksum)
    command sed "$@"
    [ "$unedited" != "$(shift 2; cat -- "$@" | cksum)" ] || { echo "this edit changes nothing: sed $*"; exit 99; }
}"#;

/// As in the program, whose runs many of these tests make themselves.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
