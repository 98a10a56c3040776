//! Programs leave nothing behind, even if hogwash is killed.

use crate::worlds::World;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

const NAME: &str = "hogwash-safety-test-marker";

/// The machine's processes with `text` in their command line.
fn processes(text: &str) -> usize {
    let entries = std::fs::read_dir("/proc").unwrap().flatten();
    let command = |path: PathBuf| std::fs::read(path.join("cmdline")).unwrap_or_default();
    entries.filter(|entry| String::from_utf8_lossy(&command(entry.path())).contains(text)).count()
}

fn folders_of(process: u32) -> usize {
    let folders = [Path::new("/dev/shm").to_owned(), std::env::temp_dir()];
    let names = folders.iter().flat_map(|folder| std::fs::read_dir(folder).unwrap().flatten());
    names
        .filter(|entry| entry.file_name().to_string_lossy().starts_with(&format!("hogwash-{process:08x}")))
        .count()
}

/// A world whose programs outlive the first process.
fn world(name: &str) -> World {
    let script = format!("sh -c 'sleep 1000; : {name}' & echo begun; sleep 1000");
    World::new(u64::from(u32::MAX)).script("a", &script)
}

#[test]
fn nothing_is_left_after_a_run() {
    needs_programs!();
    // The other test would count a name that contains its own.
    let name = "hogwash-safety-test-ended-run";
    let mut world = world(name);
    world.seconds = 2;
    assert_eq!(world.run(1).output("a"), ["begun"]);
    assert_eq!(processes(name), 0);
}

/// Runs in its own process, which [`nothing_is_left_when_hogwash_is_killed`] kills.
#[test]
#[ignore = "runs until it is killed"]
fn runs_until_it_is_killed() {
    // Time passes in the world only while something happens.
    let world = world(NAME).script("busy", "while true; do sleep 0.001; done");
    world.run(1);
}

#[test]
fn nothing_is_left_when_hogwash_is_killed() {
    needs_programs!();
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(["--ignored", "safety::runs_until_it_is_killed"]).stdout(std::process::Stdio::null());
    let mut child = command.spawn().unwrap();
    let wait = |is: &dyn Fn() -> bool| {
        // The limit only keeps a failure from hanging.
        let begun = Instant::now();
        while !is() && begun.elapsed() < Duration::from_secs(600) {
            std::thread::sleep(Duration::from_millis(20));
        }
        assert!(is());
    };
    wait(&|| processes(NAME) >= 2);
    child.kill().unwrap();
    child.wait().unwrap();
    wait(&|| processes(NAME) == 0);
    wait(&|| folders_of(child.id()) == 0);
}
