//! Every command that hogwash prints works when pasted: on a machine with nothing but the committed files.
#![cfg(unix)]
#![expect(clippy::disallowed_methods, reason = "tests run programs of the machine")]
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]

use crate::NO_LIMIT;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

/// A folder as a project has it, with the scenario of a service that loses data, and a program installed elsewhere: in a folder
/// called `target` that isn't cargo's, and that isn't on the `PATH`.
struct Project {
    folder: tempfile::TempDir,
    program: PathBuf,
}

impl Project {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let program = folder.path().join("opt/target/hogwash");
        std::fs::create_dir_all(program.parent().unwrap()).unwrap();
        std::fs::copy(env!("CARGO_BIN_EXE_hogwash"), &program).unwrap();
        let project = Self { folder, program };
        std::fs::create_dir_all(project.path("work/scenarios")).unwrap();
        let scenario = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/files/feed.toml");
        std::fs::copy(scenario, project.path("work/scenarios/feed.toml")).unwrap();
        project
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn hogwash(&self, arguments: &str) -> String {
        let mut command = Command::new(&self.program);
        let output = command.args(arguments.split(' ')).current_dir(self.path("work")).output().unwrap();
        text(&output)
    }

    /// Pastes a command into a shell on another machine, which has the committed files and no stored runs.
    fn paste(&self, command: &str) -> (Option<i32>, String) {
        let elsewhere = self.path("elsewhere");
        let _ = std::fs::remove_dir_all(&elsewhere);
        std::fs::create_dir_all(&elsewhere).unwrap();
        let copied = Command::new("cp").arg("-r").arg(self.path("work/scenarios")).arg(&elsewhere).status();
        assert!(copied.unwrap().success());
        let output = Command::new("sh").args(["-c", command]).current_dir(&elsewhere).output().unwrap();
        (output.status.code(), text(&output))
    }
}

fn text(output: &Output) -> String {
    format!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr))
}

/// The commands after these words, with the lines that continue them.
fn commands(printed: &str, after: &str) -> Vec<String> {
    let rest = printed.split(after).skip(1);
    rest.map(|text| {
        let mut lines = text.lines();
        let mut command = lines.next().unwrap().trim().to_owned();
        while command.ends_with('\\') {
            command = format!("{}{}", command.trim_end_matches('\\'), lines.next().unwrap().trim());
        }
        command
    })
    .collect()
}

#[test]
#[ignore = "slow: it makes many runs"]
fn a_run_and_a_batch_are_repeated_on_another_machine() {
    let project = Project::new();
    let run = project.hogwash("run scenarios/feed.toml --variant unsafe --seed 1 -v");
    let batch = project.hogwash("fuzz scenarios --set queue.durability=memory --seeds 4");
    let merged = {
        // What a prune, another version or a full disk leaves.
        for entry in project.path("work/target/hogwash").read_dir().unwrap().flatten() {
            if !entry.file_name().to_string_lossy().starts_with('.') {
                std::fs::remove_dir_all(entry.path()).unwrap();
            }
        }
        project.hogwash("merge target/hogwash")
    };
    let mut tried = 0;
    for printed in [&run, &batch, &merged] {
        for command in commands(printed, "Reproduce with:") {
            let (code, again) = project.paste(&command);
            assert!(code == Some(1) && again.contains("VIOLATED"), "{command}\n{again}\n{printed}");
            tried += 1;
        }
    }
    assert!(tried >= 3, "{run}{batch}{merged}");
    let [minimize] = &commands(&run, "Minimize:")[..] else { panic!("{run}") };
    let (code, shrunk) = project.paste(&format!("{minimize} {NO_LIMIT}"));
    assert!(code == Some(0) && shrunk.contains(" is broken:"), "{minimize}\n{shrunk}");
}

#[test]
fn a_regression_is_repeated_from_its_committed_file() {
    let project = Project::new();
    let shrunk = project.hogwash(&format!(
        "shrink scenarios/feed.toml --variant unsafe --seed 1 --save --no-explain {NO_LIMIT}"
    ));
    std::fs::remove_dir_all(project.path("work/target")).unwrap();
    let unreadable = project.path("work/scenarios/regressions/old.toml");
    std::fs::write(unreadable, "version = 0\nnode = []\n").unwrap();
    let batch = project.hogwash("fuzz scenarios --seeds 1 --junit junit.xml");
    let shown = [commands(&shrunk, "Reproduce with:"), commands(&batch, "Reproduce with:")].concat();
    assert!(shown.len() >= 2, "{shrunk}{batch}");
    for command in shown.iter().filter(|command| !command.contains(" check ")) {
        assert!(command.contains(" replay scenarios/regressions/"), "{command}");
        let (code, again) = project.paste(command);
        assert!(code == Some(1) && again.contains("VIOLATED"), "{command}\n{again}");
    }
    // One that can't be read fails alone.
    assert!(batch.contains("FAIL scenarios/regressions/old.toml: it can't be read"), "{batch}");
    assert!(batch.lines().any(|line| line.starts_with("2 runs: ")), "{batch}");
    assert!(batch.contains("; 1 regression can't be read\n"), "{batch}");
    let junit = std::fs::read_to_string(project.path("work/junit.xml")).unwrap();
    let junit = roxmltree::Document::parse(&junit).unwrap();
    let errors = junit.descendants().filter(|node| node.has_tag_name("error")).count();
    assert_eq!((junit.root_element().attribute("tests"), errors), (Some("3"), 1));
}

#[test]
#[ignore = "slow: it makes many runs"]
fn a_smallest_plan_that_was_not_saved_can_be_found_again_without_its_store() {
    let project = Project::new();
    let shrunk = project
        .hogwash(&format!("shrink scenarios/feed.toml --variant unsafe --seed 1 --no-explain {NO_LIMIT}"));
    std::fs::remove_dir_all(project.path("work/target")).unwrap();
    let (code, again) =
        project.paste(&format!("{} {NO_LIMIT}", commands(&shrunk, "Without the stored run:")[0]));
    assert!(code == Some(0) && again.contains("saved as scenarios/regressions/"), "{again}");
}

#[test]
#[ignore = "slow: it makes many runs"]
fn a_store_that_cannot_be_written_costs_no_verdict_and_no_command() {
    let project = Project::new();
    project.hogwash("run scenarios/feed.toml --variant unsafe --seed 1 --store kept");
    let kept =
        project.path("work/kept").read_dir().unwrap().flatten().map(|run| run.path().join("plan.toml"));
    let plan = kept.into_iter().find(|plan| plan.is_file()).unwrap();
    let edited = std::fs::read_to_string(plan).unwrap().replace("tests/feed", "edited");
    std::fs::write(project.path("work/scenarios/plan.toml"), edited).unwrap();
    std::fs::write(project.path("work/file"), "").unwrap();
    for (verb, answer) in [
        ("run scenarios/feed.toml --variant unsafe --seed 1", "VIOLATED"),
        ("replay scenarios/plan.toml", "VIOLATED"),
        (&format!("shrink scenarios/plan.toml --no-explain {NO_LIMIT}"), "fault: "),
    ] {
        let printed = project.hogwash(&format!("{verb} --store file/store"));
        assert!(printed.contains(answer), "{printed}");
        let [command] = &commands(&printed, "Reproduce with:")[..] else { panic!("{printed}") };
        assert_eq!(project.paste(command).0, Some(1), "{printed}");
    }
    let held = format!("{} run scenarios/feed.toml --store /dev/null/store", project.program.display());
    let (code, printed) = project.paste(&held);
    assert!(code == Some(2) && printed.starts_with("HELD") && printed.contains("isn't stored"), "{printed}");
}
