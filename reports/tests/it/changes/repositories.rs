//! A repository as it is: its start scripts, git's diff, and where it keeps its files.

use super::Project;

/// One service, whose script migrates without looking at the status.
const SCRIPT: &str = r#"
printf 'python3 -S migrate.py\nexec python3 -S app.py\n' >start.sh
echo 'services: { web: { image: python, working_dir: /app, command: sh start.sh, ports: ["8000:8000"], volumes: [".:/app", "data:/data"] } }
volumes: { data: {} }' >compose.yaml"#;
const BREAK: &str = "echo 'CREATE INDEX titles ON contacts (title);' >migrations/2.sql";
const ROLL_OUT: &str = "hogwash survive --from HEAD --jobs 1 --only change:rollout";
const LIST: &str = "HOGWASH_ENGINE=none hogwash survive --from HEAD --list";
const COMMIT: &str = "git add -A; git -c user.name=a -c user.email=a@b commit -qm next";

#[test]
fn a_migration_fails_although_its_script_goes_on() {
    needs_programs!();
    let Some(project) = Project::new(SCRIPT) else { return };
    let words = ["Can it roll out? no", "migrate.py` ends with exit code 1 in web", "no such column: title"];
    project.run(&format!("{BREAK}; {ROLL_OUT}"), 1, &words);
    project.run(&format!("sed -i '1s|$| 2>/dev/null|' start.sh; {ROLL_OUT}"), 1, &words[..2]);
    let without_program = format!("git checkout -q .; sed -i '1s|^|PATH=/none |' start.sh; {ROLL_OUT}");
    project.run(&without_program, 1, &["web can't run `python3`"]);
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn tests_retries_and_old_failures_in_a_script_leave_a_yes_for_the_upgrade_itself() {
    needs_programs!();
    let Some(project) = Project::new(&format!("{SCRIPT}; sed -i '1i mkdir /data/once' start.sh")) else {
        return;
    };
    let script = "sed -i '1i grep -q none app.py; rm /no.pid; until python3 -S /tmp/a.py; do touch /tmp/a.py; done' start.sh
        hogwash survive --from HEAD --jobs 1 --set workload.regressions=off --json ../answers; cat ../answers";
    let words = [
        "Can it roll out? yes, for the upgrade itself",
        "it does so in the old version too",
        r#"["Can it roll out?","yes, for the upgrade itself"]"#,
        r#"{"kind":"upgrade-only"}"#,
    ];
    project.run(script, 0, &words);
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_command_that_fails_whenever_its_job_runs_again_is_not_the_changes() {
    needs_programs!();
    let old = r#"sed -i '1a import os; os.system("mkdir /data/once")' migrate.py"#;
    let Some(project) = Project::new(old) else { return };
    let words = ["Nothing fails in the chosen questions", "it does so in the old version too"];
    project.run(&format!("echo >>migrate.py; {ROLL_OUT}"), 0, &words);
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_guessed_migration_counts_only_if_it_works_with_the_old_version() {
    needs_programs!();
    // The guess calls it by this name, which Debian doesn't have.
    if std::process::Command::new("python").arg("--version").output().is_err() {
        return crate::skip::skip(format_args!("there is no python"));
    }
    let old = format!("{SCRIPT}; sed -i 1d start.sh; (cat migrate.py; echo '# django') >manage.py");
    let Some(project) = Project::new(&old) else { return };
    project.run(&format!("{BREAK}; {ROLL_OUT}"), 1, &["manage.py migrate --noinput` ends with exit code 1"]);
    project.run(
        &format!(
            "{COMMIT}; echo >>app.py; hogwash survive --from HEAD --jobs 1 --set workload.regressions=off"
        ),
        0,
        &["without its migrations", "hogwash has guessed that migration"],
    );
}

#[test]
fn a_change_that_could_be_in_code_which_both_versions_share_is_not_applied() {
    let dockerfile = |source: &str| format!(r"printf 'FROM python\nCOPY {source} /app/\n' >Dockerfile");
    let ignored = "mkdir dist; cp app.py dist; echo dist >.gitignore".to_owned();
    for (keys, old, words) in [
        ("image: acme/contacts", dockerfile("."), "`--build --dockerfile web=./Dockerfile`"),
        ("image: acme/contacts", String::new(), "could be in `acme/contacts`"),
        ("build: .", dockerfile("target/*.jar"), "`target`, which the repository lacks"),
        ("image: python, volumes: [./dist:/app/dist]", ignored.clone(), "which git ignores"),
        ("image: python, volumes: [.:/app]", ignored, "`dist/app.py`, which git ignores"),
    ] {
        let compose =
            format!("services: {{ web: {{ {keys}, command: python3 /app/dist/app.py, ports: [80] }} }}");
        let Some(project) = Project::new(&format!("echo '{compose}' >compose.yaml\n{old}")) else { return };
        let text = project.run(&format!("echo more >README.md; {LIST}"), 0, &["git: 1 changed file"]);
        assert!(!text.contains("not applied"), "{text}");
        project.run(&format!("echo >>app.py; {LIST}"), 0, &["not applied: app.py: ", words]);
        if words.contains("--dockerfile") {
            project.run(
                &format!("{LIST} --dockerfile web=."),
                0,
                &["changed: web: /app/README.md, /app/app.py"],
            );
            project.run(&format!("{LIST} --dockerfile wab=."), 2, &["there is no service `wab`"]);
        }
    }
}

#[test]
fn documents_tools_and_the_images_of_others_block_nothing() {
    let old = r"printf 'FROM python\nCOPY . /app\nRUN pip install none\n' >Dockerfile
        sed -i 's|^services:|&\n  e2e: { build: . }\n  login: { image: acme/login }|' compose.yaml";
    let Some(project) = Project::new(old) else { return };
    let words =
        ["git: 1 changed file reaches web: app.py", "git: 2 changed files reach no service: README, e2e.py"];
    let text = project.run(&format!("echo >>app.py; touch README e2e.py; {LIST}"), 0, &words);
    assert!(!text.contains("not applied"), "{text}");
    let built =
        format!("sed -i 's|image: python.*|build: .|' compose.yaml; {COMMIT}; echo more >README; {LIST}");
    project.run(&built, 0, &["no service changes"]);
    project.run(&format!("echo >>e2e.py; {LIST}"), 0, &["next: add `--build --pull`"]);
}

#[test]
fn an_upgraded_library_is_one_difference() {
    let install = |version| {
        format!("rm -rf lib; mkdir -p lib/orm lib/orm-{version}.dist-info; echo {version} | tee lib/orm/a.py >lib/orm/b.py
            echo orm/a.py,, >lib/orm-{version}.dist-info/RECORD")
    };
    let Some(project) = Project::new(&format!("{SCRIPT}; {}", install("1.4"))) else { return };
    project.run(&format!("{}; {LIST}", install("2.0")), 0, &["changed: web: the library orm 1.4 to 2.0\n"]);
}

#[test]
fn a_checkout_differs_only_by_what_the_branch_has_changed() {
    let old = r#"mkdir -p ../shared target/app target/hogwash; touch ../shared/a target/app/a; git init -q target/app; echo target >.gitignore
        sed -i 's|"./app.py:/app/app.py"|&, "../shared:/shared", "./target/app:/built"|' compose.yaml"#;
    let Some(project) = Project::new(old) else { return };
    let list = "\"$HOGWASH\" survive --list --from";
    let killed = "for index in ../.cache/hogwash/revisions/*/.index-*; do touch $index.lock; done";
    for before in ["true", "echo 2 >target/app/a", killed] {
        project.run(&format!("{before}; {list} HEAD"), 0, &["nothing differs"]);
    }
    let only_store = format!(
        "mv target/app ..; {list} HEAD; test ! -e ../.cache/hogwash/revisions/*/book/target; mv ../app target"
    );
    project.run(&only_store, 0, &[]);
    let ahead = format!("git checkout -qb live; echo >>app.py; {COMMIT}; git checkout -q -; {list} live");
    project.run(&ahead, 0, &["changed: web", "is behind live, and has nothing to merge"]);
    project.run(&format!("{list} live~0"), 0, &["changed: web", "also undoes commits"]);
    project.run(
        &format!("cp -R \"$CONTACTS\"/old live; {list} live live"),
        2,
        &["both a path and a revision"],
    );
}

#[test]
fn the_steps_follow_a_procfile_and_package_scripts_wherever_the_compose_file_is() {
    let old = r#"rm compose.yaml; mkdir -p docker/all docker/dev; touch knexfile.js; echo 'release: npm run schema' >Procfile
        echo '{"scripts": {"prestart": "npm run schema", "schema": "knex migrate:latest", "start": "node ."}}' >package.json
        echo 'services: { db: { image: postgres }, web: { image: node, command: npm start, working_dir: /app, volumes: [../..:/app], ports: [80] } }' |
            tee docker/dev/compose.yaml >docker/all/compose.yaml"#;
    let Some(project) = Project::new(old) else { return };
    let words = ["docker/all/compose.yaml", "step 1: start the new web beside the old one"];
    project.run(&format!("{BREAK}; {LIST}"), 0, &words);
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_description_that_is_found_and_does_not_work_leaves_the_first_answer() {
    needs_programs!();
    let old = r#"mkdir -p docs/swagger
        echo '{openapi: 3.0.0, paths: {/lists: {put: {responses: {"200": {description: ok}}}}}}' >docs/swagger/all.yaml"#;
    let Some(project) = Project::new(&format!("{SCRIPT}; {old}")) else { return };
    project.run(
        "echo >>app.py; hogwash survive --from HEAD --jobs 1 --set workload.regressions=off",
        0,
        &["yes, for the upgrade itself", "PUT /lists"],
    );
}

#[test]
fn a_migration_that_nothing_runs_gets_no_yes() {
    needs_programs!();
    let Some(project) = Project::new(&format!("{SCRIPT}; sed -i 1d start.sh")) else { return };
    let words = ["Can it roll out? not judged", "migrations/2.sql, which isn't seen to run"];
    project.run(&format!("{BREAK}; {ROLL_OUT}"), 0, &words);
    let unmounted = format!(
        "sed -i 's|[.]:/app|./app.py:/app/app.py|' compose.yaml; {COMMIT}; touch migrations/3.sql; {LIST}"
    );
    project.run(&unmounted, 0, &["not applied: migrations/3.sql: no service has that migration"]);
    let text = project.run(&format!("{COMMIT}; mkdir db; mv migrations db; {LIST}"), 0, &[]);
    assert!(!text.contains("not applied"), "{text}");
}

#[test]
fn a_package_script_that_only_applies_migrations_is_the_guess() {
    let old = r#"echo '{"scripts": {"migration:generate": "a", "migration:run": "b", "db:migrate:deploy": "docker exec web c"}}' >package.json"#;
    let Some(project) = Project::new(&format!("{SCRIPT}; sed -i 1d start.sh; {old}")) else { return };
    project.run(&format!("{BREAK}; {LIST}"), 0, &["`npm run migration:run` runs before it"]);
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_time_limit_that_ends_before_the_rollout_passes_nothing() {
    needs_programs!();
    let Some(project) = Project::new(SCRIPT) else { return };
    let endless = r#"sed -i '1i while python3 -c "sum(range(9999999))"; do :; done' start.sh"#;
    project.run(&format!("{endless}; hogwash survive --from HEAD --jobs 1 --time-limit 10s"), 4, &[]);
}

#[test]
fn the_first_answer_comes_before_any_recording_and_is_all_that_a_document_gets() {
    needs_programs!();
    let Some(project) = Project::new(SCRIPT) else { return };
    let call = "hogwash survive --from HEAD --jobs 1";
    let words =
        ["first answer: the upgrade itself works", "yes, for the upgrade itself", "only documents differ"];
    let of_document = project.run(&format!("echo more >README.md; {call}"), 0, &words);
    let of_failure =
        project.run(&format!("{BREAK}; {call}"), 1, &["Can it roll out? no", "no such column: title"]);
    assert!(!of_failure.contains("first answer"), "{of_failure}");
    for text in [of_document, of_failure] {
        assert!(!text.contains("serves all requests"), "{text}");
    }
}

#[test]
fn a_yes_for_the_upgrade_itself_asks_nothing_about_faults_and_is_undecided_if_strict() {
    needs_programs!();
    let Some(project) = Project::new(SCRIPT) else { return };
    let script = "echo '# a comment' >>app.py; hogwash survive --from HEAD --jobs 1 --strict";
    project.run(script, 5, &["yes, for the upgrade itself", "that needs a smoke test"]);
}

#[test]
fn a_deployment_of_the_projects_image_makes_the_rollout_a_rolling_one() {
    let old = r#"printf 'FROM python\nCOPY . /app\nCMD python3 /app/app.py\n' >Dockerfile; mkdir eks
        echo 'services: { web: { build: ., ports: [8000] } }' >compose.yaml"#;
    let Some(project) = Project::new(old) else { return };
    for (image, strategy, step) in [
        ("acme/book:1", "RollingUpdate", "step 1: start"),
        ("acme/book:1", "Recreate", "step 1: stop"),
        ("redis", "RollingUpdate", "step 1: stop"),
    ] {
        let spec = format!(
            "{{strategy: {{type: {strategy}}}, template: {{spec: {{containers: [image: {image}]}}}}}}"
        );
        project.run(
            &format!("echo '{{apiVersion: apps/v1, kind: Deployment, spec: {spec}}}' >eks/web.yaml; {LIST}"),
            0,
            &[step],
        );
    }
}

#[test]
fn the_guess_finds_a_python_projects_code_and_a_databases_upgrade_is_no_migration() {
    let old = r#"mv app.py web.py; touch manage.py migrations/alembic.ini
        echo 'services: { db: { image: mariadb, command: --upgrade }, web: { image: python, command: python3 web.py,
            working_dir: /app, volumes: [.:/app], ports: [80] } }' >compose.yaml"#;
    let Some(project) = Project::new(old) else { return };
    project.run(&format!("{BREAK}; {LIST}"), 0, &["`python manage.py db upgrade` runs", "run web-migrate"]);
    project.run(&format!("touch wsgi.py; {LIST}"), 0, &["`flask db upgrade` runs"]);
    project.run(&format!("touch alembic.ini; {LIST}"), 0, &[":. alembic upgrade heads` runs"]);
    project.run(
        &format!("echo 'prepend_sys_path = .' >alembic.ini; {LIST}"),
        0,
        &["`alembic upgrade heads` runs"],
    );
}
