//! The programs in `tests/linux/`, whose checks pass on Linux.

use crate::worlds::World;
use hogwash_programs::Program;
use std::process::Command;

/// The output of a program in the world.
fn output(name: &str, arguments: &[&str]) -> Vec<String> {
    let folder = tempfile::tempdir().unwrap();
    let (source, program) = (format!("tests/linux/{name}.c"), folder.path().join(name));
    // With `-fexceptions`, a cancelled thread is unwound as in C++.
    let compiled = Command::new("cc")
        .args(["-w", "-pthread", "-fexceptions", &source, "-lrt", "-o"])
        .arg(&program)
        .status();
    assert!(compiled.unwrap().success(), "Rust needs a C compiler, too");
    let path = format!("/{name}");
    let program =
        Program { files: Some(program), ..World::program_of(&[&[path.as_str()], arguments].concat()) };
    World::new(100).program("a", program).run(1).output("a").into_iter().map(str::to_owned).collect()
}

#[test]
fn pipes_epolls_and_transfers_are_as_on_linux() {
    assert_eq!(output("descriptors", &[]), ["= exited 0"]);
}

#[test]
fn signals_timers_children_and_limits_are_as_on_linux() {
    assert_eq!(output("processes", &[]), ["= exited 0"]);
}

#[test]
fn semaphores_queues_and_shared_memory_are_as_on_linux() {
    assert_eq!(output("ipc", &[]), ["= exited 0"]);
}

#[test]
fn loopback_urgent_data_and_lingering_are_as_on_linux() {
    assert_eq!(output("sockets", &[]), ["= exited 0"]);
}

#[test]
fn loops_that_watch_the_clock_end_soon_and_see_jitter() {
    assert_eq!(output("clocks", &[]), ["= exited 0"]);
}

#[test]
fn rights_and_names_of_files_are_as_on_linux() {
    assert_eq!(output("files", &[]), ["= exited 0"]);
}

#[test]
fn every_call_with_wrong_arguments_gets_an_answer() {
    assert_eq!(output("wrong", &["1", "60"]).last_chunk().unwrap(), &["all answered", "= exited 0"]);
}
