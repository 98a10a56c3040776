//! `survive --from`, on an address book in a git repository. `.ci/changes` has the cases with real frameworks.
#![expect(clippy::unwrap_used, reason = "a test may panic")]

mod accepted;
mod books;
mod conditions;
mod declared;
mod doubts;
mod files;
mod noise;
mod past;
mod platform;
mod repositories;
mod revisions;
mod stages;
mod verdicts;
mod visits;
mod worse;

use std::process::Command;
use tempfile::TempDir;

/// Has the repository `book`, whose only commit is the old version.
struct Project(TempDir);

impl Project {
    /// `script` changes the old version. `None` without git.
    fn new(script: &str) -> Option<Self> {
        if Command::new("git").arg("--version").output().is_err() {
            crate::skip::skip(format_args!("there is no git"));
            return None;
        }
        let project = Self(tempfile::tempdir().unwrap());
        std::fs::create_dir(project.0.path().join("book")).unwrap();
        let commit = "git init -q; git add .; git -c user.name=a -c user.email=a@b commit -qm old";
        project.run(&format!("cp -R \"$CONTACTS\"/old/. .\n{script}\n{commit}"), 0, &[]);
        Some(project)
    }

    /// Asserts the exit code of `script`, and that its output has `words`.
    #[track_caller]
    fn run(&self, script: &str, code: i32, words: &[&str]) -> String {
        let start = r#"hogwash() { "$HOGWASH" --store "$HOME/store" "$@"; }; exec 2>&1"#;
        let mut command = Command::new("sh");
        command
            .args(["-ec", &format!("{}\n{start}\n{script}", crate::STRICT_SED)])
            .current_dir(self.0.path().join("book"));
        command
            .env("HOGWASH", env!("CARGO_BIN_EXE_hogwash"))
            .env("HOME", self.0.path())
            .env_remove("XDG_CACHE_HOME");
        command
            .env("CONTACTS", concat!(env!("CARGO_MANIFEST_DIR"), "/../scenarios/survive/systems/contacts"));
        let output = command.output().unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        assert_eq!(output.status.code(), Some(code), "{text}");
        words.iter().for_each(|words| assert!(text.contains(words), "no `{words}` in: {text}"));
        text
    }
}

#[test]
fn an_edit_that_matches_nothing_fails_its_test() {
    let Some(project) = Project::new("") else { return };
    project.run("sed -i s/contacts/people/g app.py", 0, &[]);
    project.run("sed -i s/contacts/people/ app.py", 99, &["changes nothing"]);
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_rename_is_safe_only_with_downtime_and_the_working_tree_stays() {
    needs_programs!();
    let Some(project) = Project::new("") else { return };
    let status = project.run("cp -R \"$CONTACTS\"/new/. .; git status --short --ignored", 0, &[]);
    let words = ["Can it roll out? no", "at migrations/2-email.sql:1", "app.py:23"];
    project.run(
        "hogwash survive --from HEAD --only 'after migrate' --sarif ../sarif --markdown ../comment",
        1,
        &words,
    );
    project.run(
        "cat ../comment",
        0,
        &["| new | old | ✗ fails: ", "| rolled out | new | new | ✓ works", "1 | ALTER TABLE"],
    );
    project.run("cat ../sarif", 0, &["\"uri\": \"migrations/2-email.sql\""]);
    let words = ["step 1: stop web", "Can it roll out? yes", "Can it be rolled back? no"];
    project.run("hogwash survive --from HEAD --set workload.rollout=downtime", 0, &words);
    let required = "hogwash survive --from HEAD --set workload.rollout=downtime --set workload.require=rollback --only rollback";
    project.run(required, 1, &["fails after the rollback"]);
    assert_eq!(project.run("git status --short --ignored", 0, &[]), status);
}

#[test]
fn an_intended_change_is_listed_and_no_secret_is_stored() {
    needs_programs!();
    let Some(project) = Project::new(
        "echo API_TOKEN=old-horse-7391 >web.env; sed -i 's/^    restart: always/&\\n    env_file: web.env/' compose.yaml",
    ) else {
        return;
    };
    let script = r#"echo API_TOKEN=new-horse-2648 >web.env
        sed -i 's/{"id": number,/& "kind": "person",/; s/^import json/import json, os; print(os.environ, flush=True)/' app.py
        hogwash survive --from HEAD --jobs 1 --set workload.regressions=off --json ../store/answers --html ../store/page"#;
    let text = project.run(
        script,
        0,
        &["API_TOKEN", "Can it roll out? yes", "only one step", "rolled back? yes", "adds `[].kind`"],
    );
    assert!(text.contains("`regressions` is off"), "{text}");
    assert!(!text.contains("-horse-"), "{text}");
    project.run("grep -r -e -horse- ../store", 1, &[]);
    assert!(text.contains("rehearsal.html"), "{text}");
    project.run("cmp ../store/page \"$(hogwash report latest)\"", 0, &[]);
    assert!(!project.run("hogwash events latest --kind note", 0, &["API_TOKEN"]).contains("-horse-"));
}

#[test]
fn a_migration_that_is_killed_between_two_commits_is_applied_twice() {
    needs_programs!();
    let Some(project) = Project::new("") else { return };
    let script = r#"echo "CREATE TABLE IF NOT EXISTS lists (name); INSERT INTO lists VALUES ('all'); COMMIT; BEGIN;" >migrations/2-lists.sql
        hogwash survive --from HEAD --only killed"#;
    project.run(script, 1, &["migrate leaves other data if it is killed after commit 1"]);
    let script = "echo 'CREATE INDEX mails ON contacts (mail); COMMIT; BEGIN;' >migrations/2-lists.sql; hogwash survive --from HEAD --only killed";
    project.run(script, 0, &["Warning: migrate can't run again if it is killed after commit 1"]);
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_bad_config_file_fails_all_replicas_at_their_next_restart() {
    needs_programs!();
    let old = r#"echo '{"page": 10}' >settings.json
        sed -i 's|^import json|&; json.load(open("/app/settings.json"))["page"]|' app.py
        sed -i '/rollout:/d; s|"./app.py:/app/app.py"|&, "./settings.json:/app/settings.json"|; s/ports: .*/ports: ["8000"]\n    deploy: { replicas: 2 }/' compose.yaml"#;
    let Some(project) = Project::new(old) else { return };
    let words =
        ["which nothing restarts", "at the next restart", "2 of 2 replicas fail together", "settings.json:1"];
    project.run("echo '{\"pages\": 10}' >settings.json; hogwash survive --from HEAD", 1, &words);
}

#[test]
fn a_reload_that_refuses_the_pushed_file_is_a_finding() {
    needs_programs!();
    let old = r#"echo page >settings
        sed -i '/rollout:/d; s|"./app.py:/app/app.py"|&, "./settings:/settings"|; s|restart: always|&\n    x-hogwash: { reload: grep -x page /settings }|' compose.yaml"#;
    let Some(project) = Project::new(old) else { return };
    project.run(
        "echo pages >settings; hogwash survive --from HEAD --only push",
        1,
        &["the `reload` of web fails"],
    );
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn without_a_smoke_test_a_change_can_fail_but_not_pass() {
    needs_programs!();
    let Some(project) = Project::new("sed -i /description:/d compose.yaml") else { return };
    project.run(
        "echo >>app.py; hogwash survive --from HEAD --only change:rollout",
        0,
        &["Can it roll out? not judged", "only `GET /` is sent"],
    );
    project.run(
        "sed -i 's/id, mail/id, email/' app.py; hogwash survive --from HEAD",
        1,
        &["GET / fails after the rollout"],
    );
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_survey_warns_of_a_bad_configuration_that_no_health_check_stops() {
    needs_programs!();
    let old = r#"sed -i 's|^import json|import json, os|; s|"/data/book.db"|os.getenv("BOOK", &)|' app.py"#;
    let Some(project) = Project::new(old) else { return };
    let survey = "hogwash survive --set web.bad-env=BOOK=/none/book --only bad-config:web --costs none";
    project.run(survey, 0, &["no health check stops the rollout"]);
}

#[test]
fn a_system_is_compared_with_its_own_next_command_or_else_with_its_bad_configuration() {
    let Some(project) = Project::new("") else { return };
    let list = "hogwash survive . --from . --list --set web.bad-env=TZ=Mars";
    project.run(list, 0, &["changed: web: the variable TZ"]);
    let text =
        project.run(&format!("{list} --set 'web.next=python3 -u /app/app.py'"), 0, &["changed: web: "]);
    assert!(!text.contains("TZ"), "{text}");
}

/// Each start prints its version, its variable, and what earlier ones have stored.
const RELEASE: &str = r#"
echo 'echo "{\"fact\": \"check\", \"name\": \"up\", \"ok\": true}"
  printf one >>/data; sync; echo "$(hostname): one $A$B $(cat /data)"; exec sleep 999' >one.sh; sed s/one/two/g one.sh >two.sh
cat >s.toml <<'END'
name = "a/b"
duration = "60s"
expect.others = "any"
nodes.api = { count = 2, run = "sh /api.sh", volumes = ["one.sh:/api.sh"], env = { A = 1 }, after = "job" }
nodes.job = { run = "true", once = true }
[[fault]]
at = "10s"
for = "9s"
inject.change.nodes.api = { volumes = ["two.sh:/api.sh"], env = { B = 2 } }
inject.change.nodes.job.run = "sh -c 'sleep 5; echo job: migrated'"
inject.change.roll-back-after = "20s"
[[fault]]
at = "25s"
for = "1s"
inject.power-loss.nodes = ["api-2"]
END"#;

#[test]
fn a_scenario_rolls_a_change_out_and_back_in_order_and_keeps_the_data() {
    needs_programs!();
    let Some(project) = Project::new(RELEASE) else { return };
    let lines = [
        "job: migrated",
        "api-1: two 12 onetwo\n",
        "api-2: two 12 onetwo\n",
        "api-2: two 12 onetwotwo\n",
        "api-1: one 1 onetwoone\n",
        "api-2: one 1 onetwotwoone\n",
        "same history",
    ];
    let text = project.run(
        "hogwash run s.toml >../log; hogwash events latest --kind note | tr -d '\"}'; hogwash replay latest",
        0,
        &lines,
    );
    assert!(lines.map(|line| text.find(line)).is_sorted(), "{text}");
    for (edit, words) in [
        ("s/change.nodes.job/change.nodes.jab/", "did you mean `job`"),
        ("s/20s/40s/", "may end during the change"),
        ("s/job.run = .*/job.run = 'no-such-program'/", "no-such-program"),
        ("s/job.run/job.once/", "`once`"),
    ] {
        project.run(&format!("sed \"{edit}\" s.toml >bad.toml; hogwash run bad.toml"), 2, &[words]);
    }
}

/// The migration runs only in an upgrade, and the hook of a rollback fails.
const CHART: &str = r#"
rm compose.yaml; mkdir templates; echo '{apiVersion: v2, name: book, version: 1.0.0}' >Chart.yaml; echo 'release: 1' >values.yaml
job() {
  echo "{apiVersion: batch/v1, kind: Job, metadata: {name: $1, annotations: {helm.sh/hook: $2}}, spec: {backoffLimit: 0, template: {spec:
    {restartPolicy: Never, containers: [{name: $1, image: python, command: [python3, -Sc, '$3']}]}}}}"
}
job undo pre-rollback 'exit(7)' >templates/undo.yaml
{ echo '{{ if .Release.IsUpgrade }}'; job migrate pre-upgrade 'print({{ .Values.release }})'; echo '{{ end }}'; } >templates/migrate.yaml
cat >templates/web.yaml <<'END'
apiVersion: v1
kind: Secret
metadata: {name: key}
stringData:
  KEY: k{{ randAlphaNum 20 }}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {selector: {matchLabels: {app: web}}, template: {metadata: {labels: {app: web}},
  spec: {containers: [{name: web, image: python, command: [python3, -Sm, http.server, -d, /etc], envFrom: [secretRef: {name: key}]}]}}}}
---
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {type: LoadBalancer, selector: {app: web}, ports: [{port: 8000}]}}
END"#;

#[test]
fn a_chart_keeps_its_random_values_and_runs_the_hooks_of_upgrades_and_rollbacks() {
    needs_programs!();
    if Command::new("helm").arg("version").output().is_err() {
        return crate::skip::skip(format_args!("there is no helm"));
    }
    let Some(project) = Project::new(CHART) else { return };
    project.run("hogwash survive --from HEAD --list", 0, &["nothing differs", "the same random values"]);
    let words = ["step 1: run migrate", "undo fails after the rollback"];
    project.run("echo 'release: 2' >values.yaml; hogwash survive --from HEAD --only rollback", 0, &words);
}

#[test]
fn a_migration_that_drops_repeated_rows_loses_data() {
    needs_programs!();
    let Some(project) = Project::new("") else { return };
    let script = "echo 'DELETE FROM contacts WHERE id NOT IN (SELECT min(id) FROM contacts GROUP BY mail);' >migrations/2-unique.sql
        hogwash survive --from HEAD --only varied-data";
    project.run(script, 1, &["GET /contacts loses data on rows that are repeated or incomplete"]);
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_rollback_is_not_called_safe_if_old_code_cant_write_to_the_new_schema() {
    needs_programs!();
    let Some(project) = Project::new("") else { return };
    let script = r#"echo "ALTER TABLE contacts ADD kind; UPDATE contacts SET kind = 1; CREATE TRIGGER required BEFORE INSERT ON contacts
        WHEN new.kind IS NULL BEGIN SELECT raise(ABORT, 'no kind'); END;" >migrations/2-kind.sql
        sed -i 's/(mail) VALUES (?)/(mail, kind) VALUES (?, 1)/' app.py
        hogwash survive --from HEAD --only rollback-at-once"#;
    project.run(script, 1, &["Can it be rolled back? no. POST /contacts fails after the rollback"]);
    project.run("hogwash replay latest", 1, &["`POST /contacts` fails: after the rollback", "same history"]);
}

#[test]
fn each_difference_is_applied_or_named() {
    let old =
        r#"sed -i 's|"./app.py|"${PWD}/app.py|' compose.yaml; ln -s . migrations/a; ln -s . migrations/b"#;
    let Some(project) = Project::new(old) else { return };
    for (change, flags, words) in [
        ("echo >>app.py", "", "changed: web: /app/app.py\n"),
        ("echo >>migrations/1-contacts.sql", "", "changed: migrate: /app/migrations/1-contacts.sql\n"),
        ("sed -i 's/data: {}/data: { name: empty }/' compose.yaml", "", "not applied: volumes.data.name"),
        (
            "echo 'services: { web: { environment: [A=1] } }' >new.yml",
            "-f new.yml",
            "not applied: a change of `new.yml`",
        ),
    ] {
        project.run(
            &format!("git checkout -q .; {change}; hogwash survive --from HEAD --list {flags}"),
            0,
            &[words],
        );
    }
}

#[test]
fn the_build_of_the_old_version_leaves_ignored_folders_alone() {
    needs_programs!();
    let old = r"printf 'FROM python:3.11-slim\nWORKDIR /src\nCOPY . .\nRUN rm small/mine large/mine\n' >Dockerfile
        printf 'small\nlarge\n' >.gitignore; mkdir small large; touch small/mine large/mine; truncate -s 65M large/file
        sed -i '0,/image: .*/s//build: ./' compose.yaml";
    let Some(project) = Project::new(old) else { return };
    project.run("hogwash survive --from HEAD --build; ls small/mine large/mine", 0, &["Nothing differs"]);
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn the_next_version_of_a_job_is_rehearsed_and_never_ignored() {
    needs_programs!();
    let Some(project) = Project::new("") else { return };
    project.run(
        "hogwash survive --set migrate.next=false --only upgrade:migrate --costs none --message-format json",
        1,
        &["The new migrate fails", r#""outcome":"failed""#],
    );
    project.run("hogwash survive --set migrate.next=false --from .", 1, &["The new migrate fails"]);
}

#[test]
fn an_old_version_that_is_the_same_or_unusable_is_no_pass_of_a_change() {
    needs_programs!();
    let Some(project) = Project::new("echo 'exit(3)' >migrate.py") else { return };
    project.run("touch app.py; hogwash survive --from HEAD", 0, &["Nothing differs from HEAD"]);
    project.run("hogwash survive --from nowhere", 2, &["run `git fetch`"]);
    let shallow =
        "git clone -q --depth 1 \"file://$PWD\" ../shallow; cd ../shallow; hogwash survive --from HEAD~1";
    project.run(shallow, 2, &["this shallow clone lacks `HEAD~1`"]);
    project.run(
        "cp \"$CONTACTS\"/old/migrate.py .; hogwash survive --from HEAD",
        4,
        &["the old version doesn't work"],
    );
}
