//! The old version is the one that was named, and its runs replay in any clone.

use super::Project;

const GIT: &str = r#"export GIT_AUTHOR_NAME=a GIT_AUTHOR_EMAIL=a@b GIT_COMMITTER_NAME=a GIT_COMMITTER_EMAIL=a@b
    commit() { git add -A; git commit -qm next; }"#;
const LIST: &str = "hogwash survive --list --from";
const BRIEFLY: &str = "--jobs 1 --set workload.regressions=off";

#[test]
fn a_run_replays_in_another_clone_with_an_empty_cache_at_another_commit() {
    needs_programs!();
    let Some(project) = Project::new("") else { return };
    let script = format!(
        r#"{GIT}; cp -R "$CONTACTS"/new/. .; commit; hogwash survive --from HEAD~ --only 'after migrate'"#
    );
    project.run(&script, 1, &["Can it roll out? no"]);
    let script = "git clone -q . ../laptop; cd ../laptop; rm -rf ../book ../.cache; git checkout -q HEAD~
        hogwash replay latest || test $? = 1; mkdir ../book";
    project.run(script, 0, &["so that is checked out too", "same history"]);
}

#[test]
fn a_branch_with_later_changes_of_a_service_limits_the_yes() {
    needs_programs!();
    let Some(project) = Project::new("") else { return };
    let branch =
        format!("{GIT}; git checkout -qb live; echo >>app.py; commit; git checkout -q -; touch README");
    let words = ["No service changes from live, though files differ, from the merge base with live"];
    project.run(&format!("{branch}; hogwash survive --from live --strict"), 5, &words);
    let words = ["Can it roll out? yes", "live has later commits that change a service"];
    project.run(&format!("echo '# own' >>migrate.py; hogwash survive --from live {BRIEFLY}"), 0, &words);
}

#[test]
fn each_error_about_a_missing_commit_has_a_command_that_gets_it() {
    let Some(project) = Project::new("") else { return };
    let branches = "git checkout -qb live; echo a >a; commit; git tag v1; git checkout -qb topic HEAD~; echo >>app.py; commit";
    project.run(&format!("{GIT}; {branches}"), 0, &[]);
    let clone = r#"cd ..; rm -rf clone; git clone -q --depth 1 "file://$PWD/book" clone; cd clone"#;
    for (before, from) in
        [("true", "origin/live"), ("true", "HEAD~"), ("git fetch -q --depth 1 origin live", "FETCH_HEAD")]
    {
        let text =
            project.run(&format!("{clone}; {before}; {LIST} {from}"), 2, &["this shallow clone lacks"]);
        let command = text.split("run `").nth(1).unwrap().split('`').next().unwrap();
        project.run(&format!("cd ../clone; {command}; {LIST} {from}"), 0, &["changed: web: /app/app.py\n"]);
    }
    project.run(&format!("{clone}; {LIST} v1"), 2, &["run `git fetch origin tag v1`"]);
}

#[test]
fn a_checkout_has_its_own_history_and_the_working_trees_form_of_unchanged_files() {
    let Some(project) = Project::new("") else { return };
    let hidden = "git config core.autocrlf true; git update-index --skip-worktree migrate.py; sed -i s/a/b/ migrate.py";
    project.run(&format!("git tag v1; {hidden}; {LIST} HEAD"), 0, &["nothing differs"]);
    project.run(&format!("touch README; {LIST} HEAD"), 0, &["no service changes"]);
    let elsewhere = "cp -R ../.cache/hogwash/revisions/*/book ../context; mv .git ../hidden; cd ../context";
    project.run(&format!("{elsewhere}; git describe --tags; git log --format=%s"), 0, &["v1\nold\n"]);
}

#[test]
fn what_a_clone_would_lack_is_named() {
    let old = r#"sed -i 's|"./app.py:/app/app.py"|".:/app"|' compose.yaml; echo 'local_*' >.gitignore"#;
    let Some(project) = Project::new(old) else { return };
    let text = project.run(&format!("touch local_limits.py; echo >>app.py; {LIST} HEAD"), 0, &[]);
    assert!(!text.contains("not applied"), "{text}");
    let words = ["not applied: app.py: that names `local_limits.py`, which git ignores"];
    project.run(&format!("echo 'import local_limits' >>app.py; {LIST} HEAD"), 0, &words);
    let point = |digit| format!("git update-index --add --cacheinfo 160000,$(printf %040d {digit}),lib");
    let script = format!("{GIT}; mkdir lib; {}; git commit -qm lib; {LIST} HEAD", point(1));
    project.run(&script, 0, &["the submodule `lib` is empty in both versions"]);
    project.run(&format!("{}; {LIST} HEAD", point(2)), 2, &["run `git submodule update --init --recursive`"]);
}

#[test]
#[ignore = "slow"]
fn a_changed_release_phase_runs_or_is_not_applied_and_its_rollout_is_only_a_guess() {
    needs_programs!();
    let old =
        "sed -i /rollout:/d compose.yaml; echo 'release: python3 release.py' >Procfile; touch release.py";
    let Some(project) = Project::new(old) else { return };
    project.run(&format!("echo 1 >release.py; {LIST} HEAD"), 0, &["not applied: the release phase"]);
    let rename = format!(
        r#"git checkout -q .; cp -R "$CONTACTS"/new/app.py "$CONTACTS"/new/migrations .; hogwash survive --from HEAD {BRIEFLY}"#
    );
    project.run(
        &rename,
        0,
        &["step 2: start the new web beside the old one", "Can it roll out? yes, with downtime"],
    );
    project.run(&format!("{rename} --set workload.rollout=rolling --only 'after migrate'"), 1, &[]);
}

#[test]
fn a_changed_compose_file_is_validated_by_compose_or_the_result_says_that_it_is_not() {
    let Some(project) = Project::new("") else { return };
    let script = "sed -i 's/    restart: always/&\\n    labels: [team: shop]/' compose.yaml; hogwash survive --from HEAD --list";
    let has_compose = "docker compose version || docker-compose version --short | grep -v '^1[.]'";
    if std::process::Command::new("sh").args(["-c", has_compose]).output().unwrap().status.success() {
        project.run(script, 0, &["objection: compose.yaml: `docker compose config` says"]);
    } else {
        project.run(script.trim_end_matches(" --list"), 0, &["if the platform accepts the changed files"]);
    }
}
