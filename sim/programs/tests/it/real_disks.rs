//! The simulated ext4 and XFS beside the real ones, which are mounted from image files in a private namespace.

use crate::skip::skip;
use crate::worlds::World;
use sim::fs::FileSystem;
use std::process::Command;

const PROBES: &str = include_str!("real_disks/probes.py");
/// Number of random probes.
const RANDOM: usize = 300;

/// What the probes leave on the real file system; `None` if this host can't mount it.
fn on_real_disk(kind: &str, ending: &str, count: usize) -> Option<Vec<String>> {
    let folder = tempfile::tempdir().unwrap();
    let mut command = Command::new("unshare");
    command.args(["--mount", "/usr/bin/python3", "-c", PROBES, ending, &count.to_string(), kind]);
    let output = command.current_dir(&folder).output().ok()?;
    let text = String::from_utf8(output.stdout).unwrap();
    let lines = text.strip_prefix("mounted\n")?.lines();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Some(lines.map(str::to_owned).collect())
}

fn simulated(kind: &str, ending: &str, count: usize) -> Vec<String> {
    let mut program = World::program_of(&["/usr/bin/python3", "-c", PROBES, ending, &count.to_string()]);
    program.file_system = FileSystem::named(kind);
    // The probes take less than 3 s, and ext4 commits after 5 s.
    let when = if ending == "wait" { "9s..10s" } else { "3s..4s" };
    let run = World::new(12).program("a", program).fault(when, r#"{"power-loss": {"nodes": ["a"]}}"#).run(1);
    run.output("a").into_iter().filter(|line| !line.starts_with('=')).map(str::to_owned).collect()
}

#[test]
#[ignore = "slow: it waits for real file systems"]
fn a_power_loss_leaves_what_it_leaves_on_real_file_systems() {
    needs_programs!();
    for kind in ["ext4", "xfs"] {
        for ending in ["another-file", "nothing", "folder", "another-folder", "wait"] {
            let count = if ending == "another-file" { RANDOM } else { 0 };
            let Some(real) = on_real_disk(kind, ending, count) else {
                return skip(format!("this host can't mount an image of {kind}"));
            };
            let model = simulated(kind, ending, count);
            let chosen = real.len() - count;
            assert!(chosen > 0 && model.len() == real.len(), "{kind}, {ending}: {model:#?}");
            assert_eq!(model[..chosen], real[..chosen], "{kind}, {ending}");
            // Linux caches files in pieces of several sizes, and its versions differ in how they fill a gap.
            let different = Vec::from_iter(real.iter().zip(&model).filter(|(real, model)| real != model));
            assert!(different.len() <= count / 10, "{kind}, real and simulated: {different:#?}");
        }
    }
}
