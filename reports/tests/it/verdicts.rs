//! HELD means tested and survived, and VIOLATED doesn't blame a program that was never reached.
#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![expect(clippy::disallowed_methods, reason = "tests write files of the machine")]
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]

use std::path::Path;
use std::process::Command;

const FILES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/files/verdicts");

/// The exit code and the output.
fn hogwash(store: &Path, arguments: &[&str]) -> (i32, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
    let output = command.arg("--store").arg(store).args(arguments).current_dir(FILES).output().unwrap();
    (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

/// Each file begins with comments: the exit code, the start of the output, and other parts of it.
#[test]
#[ignore = "slow: it makes many runs"]
fn each_run_says_what_it_has_shown() {
    needs_programs!();
    let store = tempfile::tempdir().unwrap();
    let names =
        Path::new(FILES).read_dir().unwrap().map(|file| file.unwrap().file_name().into_string().unwrap());
    let names: Vec<String> = names.filter(|name| name != "client.sh").collect();
    assert!(names.len() > 10);
    for name in names {
        let text = std::fs::read_to_string(Path::new(FILES).join(&name)).unwrap();
        let expected: Vec<&str> = text.lines().map_while(|line| line.strip_prefix("# ")).collect();
        let (code, printed) = hogwash(store.path(), &["run", &name, "-v"]);
        assert_eq!(format!("exit code {code}"), expected[0], "{printed}");
        assert!(printed.starts_with(expected[1]), "{printed}");
        assert!(expected[2..].iter().all(|part| printed.contains(part)), "{printed}");
    }
}

#[test]
fn a_batch_lists_the_runs_that_served_nobody() {
    needs_programs!();
    let store = tempfile::tempdir().unwrap();
    let junit = store.path().join("junit.xml");
    let batch =
        ["fuzz", "all-refused.toml", "hangs.toml", "--seeds", "2", "--junit", junit.to_str().unwrap()];
    for arguments in [&batch[..], &["merge", store.path().to_str().unwrap()]] {
        let (code, printed) = hogwash(store.path(), arguments);
        let listed = "FAIL all-refused: nothing served on 2 of 2 seeds\n     no request succeeded: status 401\n     seeds 0 1\n";
        assert!(code == 4 && printed.contains(listed), "{printed}");
        assert!(printed.contains("4 runs: 2 failed, 0 passed, 2 not judged"), "{printed}");
    }
    let junit = std::fs::read_to_string(junit).unwrap();
    assert_eq!((junit.matches("<error ").count(), junit.matches("<skipped ").count()), (2, 2), "{junit}");
}

#[test]
fn junit_skips_a_seed_whose_faults_never_happened() {
    needs_programs!();
    let store = tempfile::tempdir().unwrap();
    let [file, junit] = ["idle.toml", "junit.xml"].map(|name| store.path().join(name).display().to_string());
    let scenario = "name = 'idle'\nduration = '1s'\nnodes.a = { run = 'true', once = true }\n\
                    [[fault]]\nafter = { call = 'fsync' }\nfor = '1s'\ninject.crash = { role = 'a' }";
    std::fs::write(&file, scenario).unwrap();
    let (_, printed) = hogwash(store.path(), &["fuzz", &file, "--seeds", "1", "--junit", &junit]);
    assert!(printed.contains("0 passed, 1 without their fault"), "{printed}");
    assert!(std::fs::read_to_string(junit).unwrap().contains("<skipped message=\"its fault never happened"));
}

#[test]
fn a_strict_batch_leaves_nothing_untested() {
    needs_programs!();
    let store = tempfile::tempdir().unwrap();
    let gaps = [
        ("never-read.toml", "never tested: store"),
        ("full-disk-without-writes.toml", "never had an effect: full-disk-1"),
        ("hangs.toml", "1 not judged"),
    ];
    for (file, gap) in gaps {
        let (code, printed) = hogwash(store.path(), &["fuzz", file, "--seeds", "1", "--strict"]);
        assert!(code == 5 && printed.contains(gap), "{printed}");
    }
}

#[test]
fn no_report_calls_a_run_good_that_served_nobody() {
    needs_programs!();
    let store = tempfile::tempdir().unwrap();
    hogwash(store.path(), &["run", "all-refused.toml"]);
    let report = |format| hogwash(store.path(), &["report", "latest", "--format", format]).1;
    let page = std::fs::read_to_string(report("html").trim()).unwrap();
    assert!(page.contains("? Nothing served: no request succeeded: status 401"));
    assert!(report("junit").contains("<failure message=\"no request succeeded"));
    assert!(report("github").starts_with("::error "));
    assert_eq!(hogwash(store.path(), &["report", "latest", "--check"]).0, 4);
}

#[test]
fn a_test_that_served_nobody_fails() {
    needs_programs!();
    let test = || hogwash::test::program("/bin/sh", &format!("{FILES}/all-refused.toml"), 1);
    let message = std::panic::catch_unwind(test).unwrap_err().downcast::<String>().unwrap();
    assert!(message.contains("nothing served: no request succeeded"), "{message}");
}

#[test]
fn each_crash_of_another_kind_or_program_is_a_failure_of_its_own() {
    needs_programs!();
    let store = tempfile::tempdir().unwrap();
    let role = |role: &str, error: &str| {
        format!(
            "[nodes.{role}]\nrun = \"sh -c 'test -e s && echo {error} && exit 1; : >s; sleep 100'\"\n\
             [[fault]]\nat = \"1s\"\nfor = \"1s\"\nchance = 0.5\ninject.crash = {{ role = \"{role}\" }}\n"
        )
    };
    let roles = role("db", "FATAL: a lock file exists") + &role("web", "KeyError: $$");
    let file = store.path().join("two.toml");
    std::fs::write(&file, format!("name = \"two\"\nduration = \"3s\"\ndrain = \"1s\"\n{roles}")).unwrap();
    let (_, printed) = hogwash(store.path(), &["fuzz", file.to_str().unwrap(), "--seeds", "16"]);
    for failure in ["\n     db-1 ended by itself: FATAL", "\n     web-1 ended by itself: KeyError"] {
        assert_eq!(printed.matches(failure).count(), 1, "{printed}");
    }
}

#[test]
fn a_known_failure_hides_no_other_way_to_break_its_law() {
    needs_programs!();
    let store = tempfile::tempdir().unwrap();
    let (code, printed) = hogwash(store.path(), &["fuzz", "known-crashes.toml", "--seeds", "1"]);
    assert_eq!(code, 0, "{printed}");
    assert!(["alpha", "beta", "gamma", "delta"].iter().all(|why| printed.contains(why)), "{printed}");
}

#[test]
fn github_is_told_of_a_known_failure_that_is_mended() {
    needs_programs!();
    let store = tempfile::tempdir().unwrap();
    let (file, summary) = (store.path().join("mended.toml"), store.path().join("summary.md"));
    let scenario = "name = 'mended'\nduration = '1s'\nnodes.a = { run = 'true', once = true }\nexpect.processes = 'violated'";
    std::fs::write(&file, scenario).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
    command.arg("--store").arg(store.path()).args(["fuzz", "--seeds", "1"]).arg(file);
    let output = command.env("GITHUB_ACTIONS", "true").env("GITHUB_STEP_SUMMARY", &summary).output().unwrap();
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(
        printed
            .lines()
            .any(|line| line.starts_with("::error file=")
                && line.contains(",title=no seed violated processes")),
        "{printed}"
    );
    assert!(std::fs::read_to_string(summary).unwrap().contains("no seed violated processes"));
}
