//! The CI templates are valid YAML, their commands exist, and the tasks of the Slurm script make up a whole
//! batch.
#![cfg(unix)]
#![expect(clippy::disallowed_methods, reason = "tests write files of the machine")]

use clap::Parser as _;
use hogwash::cli::Cli;
use std::path::{Path, PathBuf};
use std::process::Command;
use yaml_serde::Value;

fn templates() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../.ci/templates")
}

/// All texts in a YAML value, at any depth.
fn texts(value: &Value, found: &mut Vec<String>) {
    match value {
        Value::String(text) => found.push(text.clone()),
        Value::Sequence(values) => values.iter().for_each(|value| texts(value, found)),
        Value::Mapping(values) => values.iter().for_each(|(_, value)| texts(value, found)),
        _ => {}
    }
}

/// The hogwash commands in a script, with its variables replaced.
fn calls(script: &str) -> Vec<Vec<String>> {
    let variables = [
        ("${PUBLISH:+--publish \"$PUBLISH/$shard\"}", "--publish s3://bucket/2"),
        ("${{ github.sha }}", "0123456789abcdef0123"),
        ("$CI_COMMIT_SHA", "0123456789abcdef0123"),
        ("${{ matrix.shard }}", "2"),
        ("$base", "0123456789abcdef0123"),
        ("$CI_NODE_INDEX", "2"),
        ("$CI_NODE_TOTAL", "4"),
        ("$SLURM_ARRAY_TASK_COUNT", "64"),
        ("${SLURM_CPUS_PER_TASK:-1}", "2"),
        ("${SCENARIOS:-scenarios/}", "scenarios/"),
        ("$SURVIVE", "compose.yaml"),
        ("$SEEDS", "1000000"),
        ("$STORE", "store"),
        ("$shard", "2"),
        ("$run", "latest"),
        ("\"", ""),
    ];
    let script = variables.iter().fold(script.to_owned(), |text, (name, value)| text.replace(name, value));
    let commands = script.split(['\n', ';']).filter_map(|line| {
        let line = line.trim().trim_start_matches("do ").trim_start_matches("exec ");
        line.strip_prefix("$HOGWASH ").or_else(|| line.strip_prefix("/hogwash "))
    });
    commands.map(|command| command.split_whitespace().map(str::to_owned).collect()).collect()
}

#[test]
fn the_templates_are_yaml_and_their_commands_are_ours() {
    for (name, verbs) in [
        ("github.yml", ["fuzz", "merge"].as_slice()),
        ("github-cluster.yml", &["fuzz"]),
        ("gitlab.yml", &["fuzz", "survive", "survive", "merge"]),
        ("kubernetes.yaml", &["survive", "fuzz"]),
        ("slurm.sh", &["survive", "fuzz"]),
    ] {
        let text = std::fs::read_to_string(templates().join(name)).unwrap();
        let scripts = if name.ends_with(".sh") {
            vec![text]
        } else {
            let mut found = Vec::new();
            texts(&yaml_serde::from_str(&text).unwrap_or_else(|error| panic!("{name}: {error}")), &mut found);
            found
        };
        let found: Vec<_> = scripts.iter().flat_map(|script| calls(script)).collect();
        assert_eq!(found.iter().map(|call| call[0].as_str()).collect::<Vec<_>>(), verbs, "{name}");
        for call in found {
            assert!(!call.iter().any(|word| word.contains('$')), "{name}: what stands for this? {call:?}");
            let words = std::iter::once("hogwash").chain(call.iter().map(String::as_str));
            Cli::try_parse_from(words).unwrap_or_else(|error| panic!("{name}: {error}"));
        }
    }
}

/// A folder with a worker that can't start twice, so that any sweep soon has a find.
#[expect(clippy::unwrap_used, reason = "a test may panic")]
fn with_worker() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    let worker = r#"[ ! -e log ] || { echo 'error: a restart'; exit 1; }; echo a >log; sync log
        echo '{"fact": "submit", "id": "a"}'; echo '{"fact": "receive", "id": "a", "output": "ok"}'; sleep 99"#;
    std::fs::write(folder.path().join("w.sh"), worker).unwrap();
    let scenario = "name = 'w'\nduration = '2s'\ndrain = '1s'\nnodes.w = { run = 'sh w.sh', files = 'w.sh' }";
    std::fs::write(folder.path().join("w.toml"), scenario).unwrap();
    folder
}

/// Runs `script` as a job of a night's sweep, and returns its exit code and what it prints.
#[expect(clippy::unwrap_used, reason = "a test may panic")]
fn of_night(folder: &Path, script: &str, variables: &[(&str, &str)]) -> (i32, String) {
    let mut command = Command::new("sh");
    command.args(["-c", script]).current_dir(folder).envs(variables.iter().copied());
    command.env("HOGWASH_SHRINK_FOR", "0s");
    let output =
        command.env("HOGWASH", env!("CARGO_BIN_EXE_hogwash")).env("SYSTEM", "w.toml").output().unwrap();
    (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

#[test]
fn the_pods_of_a_night_sweep_with_the_seed_of_their_job_and_are_merged_without_a_lost_one() {
    needs_programs!();
    let (folder, text) =
        (with_worker(), std::fs::read_to_string(templates().join("kubernetes-sweep.yaml")).unwrap());
    let job = &yaml_serde::from_str::<Value>(&text).unwrap()["spec"]["jobTemplate"]["spec"];
    let container = &job["template"]["spec"]["containers"][0];
    let shards = container["env"].as_sequence().unwrap().iter().find(|one| one["name"] == "SHARDS").unwrap();
    assert_eq!(job["completions"], shards["value"].as_str().unwrap().parse::<u64>().unwrap() + 1);
    let uid = "00000000-0000-0011-8000-000000000000";
    let pod = |index| {
        let times = [("SECONDS_OF_SEARCH", "5"), ("SECONDS_OF_GRACE", "0")];
        let own = [("STORE", "store"), ("SHARDS", "2"), ("JOB_UID", uid), ("JOB_COMPLETION_INDEX", index)];
        of_night(folder.path(), container["args"][0].as_str().unwrap(), &[&times[..], &own].concat())
    };
    assert_eq!(pod("1").0, 1);
    let (code, text) = pod("0");
    assert!(code == 1 && text.contains("w, seed 17: ") && text.contains("/2` is missing"), "{text}");
    assert!(
        ["junit.xml", "sweep.html"].iter().all(|file| folder
            .path()
            .join("store")
            .join(uid)
            .join(file)
            .exists())
    );
}

#[test]
fn the_jobs_of_a_night_on_github_sweep_with_the_seed_of_their_run_and_are_merged() {
    needs_programs!();
    let (folder, text) =
        (with_worker(), std::fs::read_to_string(templates().join("github-sweep.yml")).unwrap());
    let mut scripts = Vec::new();
    texts(&yaml_serde::from_str(&text).unwrap(), &mut scripts);
    scripts.retain(|script| script.starts_with("$HOGWASH"));
    let shard = scripts[0].replace("${{ github.run_id }}", "17").replace("${{ matrix.shard }}", "1");
    let script = format!("{shard}mkdir night; mv store-1 night\n{}", scripts[1]);
    let (code, text) = of_night(folder.path(), &script, &[("TIME_LIMIT", "5s")]);
    assert!(code == 1 && text.contains("w, seed 17: ") && text.contains("store-4` is missing"), "{text}");
    let page = std::fs::read_to_string(folder.path().join("night/sweep.html")).unwrap();
    let link =
        page.split("href=\"").find(|link| link.starts_with("store-1/")).unwrap().split('"').next().unwrap();
    assert!(folder.path().join("night").join(link).exists(), "{link}");
}

#[test]
fn the_pods_of_the_job_are_the_shards_of_the_batch() {
    let text = std::fs::read_to_string(templates().join("kubernetes.yaml")).unwrap();
    let job: Value = yaml_serde::from_str(&text).unwrap();
    let spec = &job["spec"];
    assert_eq!(spec["completionMode"], Value::from("Indexed"));
    assert_eq!(spec["completions"], Value::from(64));
    let script = spec["template"]["spec"]["containers"][0]["args"][0].as_str().unwrap();
    assert!(script.contains("--shard $shard/64 "), "{script}");
}

#[test]
fn the_tasks_of_the_array_make_a_whole_batch() {
    let folder = tempfile::tempdir().unwrap();
    let scenario = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/files/feed.toml");
    let task = |number: u32| {
        let mut command = Command::new("sh");
        command.arg(templates().join("slurm.sh")).current_dir(folder.path());
        command.env("HOGWASH", env!("CARGO_BIN_EXE_hogwash")).env("SCENARIOS", &scenario).env("SEEDS", "4");
        command.env("SLURM_ARRAY_TASK_ID", number.to_string()).env("SLURM_ARRAY_TASK_COUNT", "2");
        command.env("SLURM_CPUS_PER_TASK", "1").output().unwrap()
    };
    let merge = || {
        let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
        let stores =
            std::fs::read_dir(folder.path().join("store")).unwrap().map(|entry| entry.unwrap().path());
        command.arg("merge").args(stores).output().unwrap()
    };
    assert!(task(1).status.success());
    assert_eq!(merge().status.code(), Some(2), "a task is missing");
    assert!(task(2).status.success());
    let merged = merge();
    assert!(merged.status.success(), "{}", String::from_utf8_lossy(&merged.stderr));
    assert!(String::from_utf8(merged.stdout).unwrap().contains("4 runs: 0 failed, 4 passed"));
}

/// Runs `script` in a project, beside sources of hogwash that have no release. `cargo` prints where and how it is called.
#[cfg(target_os = "linux")]
#[expect(clippy::unwrap_used, reason = "a test may panic")]
fn in_job(script: &str) -> String {
    let folder = tempfile::tempdir().unwrap();
    let start = r#"mkdir -p sources/.github/actions/hogwash project temp; echo 1 >sources/Cargo.toml
        export GITHUB_ACTION_PATH=$PWD/sources/.github/actions/hogwash RUNNER_TEMP=$PWD/temp TMPDIR=$PWD/temp HOME=$PWD
        export GITHUB_OUTPUT=$PWD/output GITHUB_PATH=$PWD/path GITHUB_STEP_SUMMARY=$PWD/summary REFERENCE=main REPOSITORY=a/b
        gh() { return 1; }; cargo() { echo "version $(cat Cargo.toml): ${*:1:4}"; mkdir -p "${!#}"; }; export -f gh cargo
        cd project"#;
    let mut command = Command::new("bash");
    command.args(["-ec", &format!("{start}\n{script}")]).current_dir(&folder);
    let output =
        command.env("STEPS", templates().join("../../.github/actions/hogwash/steps")).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

#[test]
#[cfg(target_os = "linux")]
fn the_action_builds_its_own_sources_and_their_cache_key_follows_them() {
    let text = in_job(
        r#""$STEPS" download; echo 7 >Cargo.toml; "$STEPS" download; echo 2 >../sources/Cargo.toml; "$STEPS" download
        paste - - <../output; FOLDER=../built "$STEPS" build"#,
    );
    let lines = Vec::from_iter(text.lines());
    assert!(lines[0].starts_with("key=") && lines[0] == lines[1] && lines[0] != lines[2], "{text}");
    assert_eq!(lines.last(), Some(&"version 2: install --locked --path reports"));
}

#[test]
#[cfg(target_os = "linux")]
fn the_gitlab_job_builds_each_commit_of_hogwash_once() {
    if Command::new("git").arg("--version").output().is_err() {
        return crate::skip::skip(format_args!("there is no git"));
    }
    let text = std::fs::read_to_string(templates().join("gitlab.yml")).unwrap();
    let jobs: Value = yaml_serde::from_str(&text).unwrap();
    let build = jobs["hogwash-build"]["script"][0].as_str().unwrap();
    let text = in_job(&format!(
        "CI_PROJECT_DIR=$PWD HOGWASH_REPOSITORY=$HOME/sources
        commit() (cd ../sources; echo $1 >Cargo.toml; git init -q; git add .; git -c user.name=a -c user.email=a@b commit -qm a)
        build() ({build}); commit 1; build; build; commit 2; build"
    ));
    let install = "install --locked --path reports";
    assert_eq!(text, format!("version 1: {install}\nversion 2: {install}\n"));
}

#[test]
#[cfg(target_os = "linux")]
fn the_action_tests_a_suite_and_offers_its_findings() {
    needs_programs!();
    let program = env!("CARGO_BIN_EXE_hogwash");
    let text = in_job(&format!(
        r#"hogwash() {{ [ $1 = doctor ] || '{program}' "$@" 2>&1; }}; export -f hogwash
        export GITHUB_ACTIONS=true HOGWASH_SHRINK_FOR=0s COMMAND=test ARGUMENTS='--jobs 1 -- false' CODE_SCANNING=true
        "$STEPS" run || echo "exit code $?"; cat ../summary ../output"#
    ));
    for part in ["::error file=", "exit code 1\n", "### hogwash: 20 runs: 20 failed", "\nsarif="] {
        assert!(text.contains(part), "no `{part}` in: {text}");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn the_action_fetches_the_base_that_a_shallow_checkout_lacks() {
    if Command::new("git").arg("--version").output().is_err() {
        return crate::skip::skip(format_args!("there is no git"));
    }
    let text = in_job(
        r#"commit() (cd ../sources; git init -q; git -c user.name=a -c user.email=a@b commit --allow-empty -qm $1; git rev-parse HEAD)
        base=$(commit base) head=$(commit head); git clone -q --depth 1 "file://$HOME/sources" .
        hogwash() { [ $1 = doctor ] || echo "$1 $2 $7 $(git log --format=%s $8)"; }; export -f hogwash
        COMMAND=change FROM=$base ARGUMENTS=k8s "$STEPS" run"#,
    );
    assert_eq!(text, "survive k8s --from base\n");
}

#[test]
#[cfg(target_os = "linux")]
fn the_action_compares_a_branch_with_where_it_began_also_at_its_first_push() {
    if Command::new("git").arg("--version").output().is_err() {
        return crate::skip::skip(format_args!("there is no git"));
    }
    let text = in_job(
        r#"commit() (cd ../sources; git init -q; git checkout -qB $2; git -c user.name=a -c user.email=a@b commit --allow-empty -qm $1)
        commit base main; commit head topic; commit later 'main main'
        hogwash() { [ $1 = doctor ] || git log -1 --format=%s $7; }; export -f hogwash
        export COMMAND=change ARGUMENTS= DEFAULT_BRANCH=main; zero=$(printf %040d 0)
        for from in origin/main $zero; do
          rm -rf .git; git clone -q --depth 1 -b topic "file://$HOME/sources" .
          GITHUB_REF=refs/heads/topic FROM=$from "$STEPS" run
        done
        GITHUB_REF=refs/heads/main FROM=$zero "$STEPS" run"#,
    );
    assert!(text.starts_with("base\nbase\n::notice::"), "{text}");
}

#[test]
#[cfg(target_os = "linux")]
fn both_templates_compare_a_merge_with_its_first_parent() {
    if Command::new("git").arg("--version").output().is_err() {
        return crate::skip::skip(format_args!("there is no git"));
    }
    let jobs: Value =
        yaml_serde::from_str(&std::fs::read_to_string(templates().join("gitlab.yml")).unwrap()).unwrap();
    let find_base = jobs["hogwash-change"]["script"][0].as_str().unwrap();
    let text = in_job(&format!(
        r#"there() (cd ../sources; git init -q; git -c user.name=a -c user.email=a@b "$@")
        commit() {{ there checkout -qB $2; there commit --allow-empty -qm $1; there rev-parse HEAD; }}
        BASE=$(commit base main) PULL_REQUEST_HEAD=$(commit head topic); commit later 'main main' >/dev/null
        there checkout -qb merged; there merge -q --no-ff -m merge topic
        hogwash() {{ [ $1 = doctor ] || git log -1 --format=%s $7; }}; export -f hogwash
        export COMMAND=change ARGUMENTS= FROM= GITHUB_BASE_REF=main BASE PULL_REQUEST_HEAD
        CI_MERGE_REQUEST_DIFF_BASE_SHA=$BASE
        for pipeline in merged:merged_result topic:detached; do
          clone() {{ rm -rf .git; git clone -q --depth 1 -b ${{pipeline%:*}} "file://$HOME/sources" .; }}
          clone; "$STEPS" run
          clone; CI_MERGE_REQUEST_EVENT_TYPE=${{pipeline#*:}}
          {find_base}
          git log -1 --format=%s $base
        done"#
    ));
    assert_eq!(text, "later\nlater\nbase\nbase\n");
}

#[test]
fn the_gitlab_template_changes_nothing_in_the_pipeline_that_includes_it() {
    let text = std::fs::read_to_string(templates().join("gitlab.yml")).unwrap();
    for (name, job) in yaml_serde::from_str::<Value>(&text).unwrap().as_mapping().unwrap() {
        let name = name.as_str().unwrap();
        assert!(name == ".hogwash" || name.starts_with("hogwash-") && job["stage"].is_null(), "{name}");
    }
}
