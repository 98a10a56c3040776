//! `hogwash.toml`, `init`, and the one way from a folder to its system.

use super::Project;

const COMMIT: &str = "git add -A; git -c user.name=a -c user.email=a@b commit -qm next";
const MIGRATE: &str = "echo 'CREATE INDEX titles ON errands (title);' >app/migrations/2.sql";
const LIST: &str = "hogwash survive --from HEAD --list";
const CHANGED: &str = "changed: web: /app/migrations/2.sql";
pub(super) const DECLARE: &str =
    r#"echo 'images."example/errands".dockerfile = "docker/live/Dockerfile"' >hogwash.toml"#;

/// The example of the first tutorial, on a host without an engine.
pub(super) struct Errands(Project);

impl Errands {
    pub(super) fn new(script: &str) -> Option<Self> {
        Project::new(&format!("rm -r ./*; cp -R \"$CONTACTS\"/../errands/. .\n{script}")).map(Self)
    }

    #[track_caller]
    pub(super) fn run(&self, script: &str, code: i32, words: &[&str]) -> String {
        self.0.run(&format!("export HOGWASH_ENGINE=none\n{script}"), code, words)
    }

    #[track_caller]
    fn applies_all(&self, script: &str, words: &[&str]) {
        let text = self.run(script, 0, words);
        assert!(!text.contains("not applied"), "{text}");
    }
}

#[test]
fn init_takes_the_build_of_ci_never_overwrites_and_its_commit_gets_a_yes() {
    needs_programs!();
    let Some(project) = Errands::new("") else { return };
    let words = [
        "docker/live/Dockerfile builds example/errands",
        "`GET /` gets 200",
        "record . --proxy",
        "acme/tools/.github/actions/hogwash@v1",
    ];
    project.run("hogwash init --ci=acme/tools@v1; cat .github/workflows/hogwash.yml", 0, &words);
    project.run(
        &format!("echo '# ours' | tee -a hogwash.toml >>.github/workflows/hogwash.yml; {COMMIT}"),
        0,
        &[],
    );
    project.run("hogwash init --ci; git diff --exit-code", 0, &["hogwash.toml exists", "hogwash.yml exists"]);
    project.applies_all("hogwash survive --from HEAD~ --strict", &["Can it roll out? yes"]);
    project.applies_all(&format!("{MIGRATE}; {LIST}"), &[CHANGED]);
    project.applies_all(
        "git clone -q . ../other; git -C ../other checkout -q HEAD~; hogwash survive --from ../other --list",
        &[CHANGED],
    );
}

#[test]
fn a_tie_is_asked_at_a_terminal_and_marked_without_one() {
    needs_programs!();
    let Some(project) = Errands::new("rm -r .github") else { return };
    project.run(
        "hogwash init",
        2,
        &["open: Which Dockerfile builds example/errands?", "replace each `CHOOSE`"],
    );
    project.run("hogwash survive --list", 2, &["a choice is still open", "--> hogwash.toml:"]);
    let at_terminal = r#"rm hogwash.toml; printf '7\n2\n' | python3 -c 'import pty, sys; pty.spawn(sys.argv[1:])' "$HOGWASH" init"#;
    project.run(
        at_terminal,
        0,
        &["docker/live/Dockerfile builds example/errands, as you have chosen", "it starts"],
    );
    let two = "rm hogwash.toml; sed 's/8000:/${PORT:?}:/' compose.yaml | tee compose.a.yaml >compose.b.yaml; rm compose.yaml";
    project.run(
        &format!("{two}; hogwash record"),
        2,
        &["compose.a.yaml, ./compose.b.yaml", "`system` in hogwash.toml"],
    );
    project.run("unset PORT; hogwash init", 2, &["closest to production", "does PORT get"]);
}

#[test]
fn advice_names_the_dockerfile_of_ci_and_chooses_none_in_a_tie() {
    let Some(project) = Errands::new("") else { return };
    project.run(
        &format!("{MIGRATE}; {LIST}"),
        2,
        &["`docker/live/Dockerfile` may build example/errands", "hogwash.toml"],
    );
    let Some(project) = Errands::new(r"sed -i 's/^services:/&\n  cache: { image: redis }/' compose.yaml")
    else {
        return;
    };
    project.run(&format!("{MIGRATE}; {LIST}"), 0, &["`--build --dockerfile web=./docker/live/Dockerfile`"]);
    let words = ["`./docker/dev/Dockerfile` or `./docker/live/Dockerfile` may build it", "hogwash.toml"];
    assert!(!project.run(&format!("rm -r .github; {LIST}"), 0, &words).contains("--dockerfile"));
}

#[test]
fn the_image_that_a_dockerfile_only_wraps_is_built_for_both_versions() {
    let old = r"rm -r .github; printf 'FROM example/errands:latest\nCMD python3 /app/server.py\n' >docker/dev/Dockerfile
        sed -i 's|image: .*|build: docker/dev|' compose.yaml";
    let Some(project) = Errands::new(old) else { return };
    let flags = "--build --dockerfile example/errands=./docker/live/Dockerfile";
    project.run(&format!("{MIGRATE}; {LIST}"), 0, &["both versions of web are built on", flags]);
    project.applies_all(&format!("{LIST} {flags}"), &[CHANGED]);
    project.applies_all(&format!("{DECLARE}; {LIST}"), &[CHANGED]);
}

#[test]
fn all_commands_find_the_same_file_also_beside_manifests_that_run_nothing() {
    let old = r"rm compose.yaml; echo 'services: { web: { depends_on: [marker] } }' >docker/compose.prod.yaml
        printf 'apiVersion: v1\nkind: Template\nmetadata: { name: a }\n' >docker/template.yaml";
    let Some(project) = Errands::new(old) else { return };
    let declare = r#"sed s/marker/declared/ docker/compose.prod.yaml >own.yaml; echo 'system = "own.yaml"' >hogwash.toml"#;
    for (script, words) in
        [("", "depends on `marker`"), (&*format!("{declare}; {COMMIT}"), "depends on `declared`")]
    {
        project.run(script, 0, &[]);
        for command in [
            "survive",
            "survive --from HEAD",
            "record",
            "record --proxy",
            "review .",
            "fuzz .",
            "run .",
            "import",
            "init",
        ] {
            project.run(&format!("hogwash {command}"), 2, &[words]);
        }
        project.run("hogwash doctor || true", 0, &[words]);
    }
    project.run("hogwash fuzz", 2, &["depends on `declared`"]);
    project.run("hogwash survive docker", 2, &["is about another system", "depends on `marker`"]);
}

#[test]
fn the_file_outranks_the_compose_file_and_flags_outrank_the_file() {
    let old = format!(
        r#"sed -i 's/^    restart.*/    environment: {{ KEY: change-me, WORD: "${{WORD:?}}" }}/' compose.yaml; {DECLARE}
        echo 'x-hogwash: {{ rollout: downtime }}' >>compose.yaml; echo 'services: 1' >compose.override.yaml
        echo 'system = "compose.yaml"
        variables.WORD = "declared"
        workload.rollout = "rolling"
        services.web = {{ cores = 3, environment.KEY = "tested", migrate = "echo migrating" }}' >>hogwash.toml
        sed -i 's/$/\r/; 1s/^/\xef\xbb\xbf/' hogwash.toml"#
    );
    let Some(project) = Errands::new(&old) else { return };
    let import = |flags| format!("hogwash import --force --output ../s.toml {flags}; cat ../s.toml");
    project.run(
        &import("compose.yaml"),
        0,
        &["\"declared\"", "\"tested\"", "cores = 3", "echo migrating", "errands.db"],
    );
    project.run(&import("--dockerfile web=docker/dev"), 0, &[":memory:"]);
    project.applies_all(&format!("{MIGRATE}; {LIST}"), &["step 1: start the new web", "the builds took"]);
    let text =
        project.run(&format!("{LIST} --no-build --set workload.rollout=downtime"), 0, &["step 1: stop web"]);
    assert!(!text.contains("the builds took"), "{text}");
    project.run(&format!("sed -i s/change-me/other/ compose.yaml; {LIST}"), 0, &["not applied: KEY of web"]);
}

#[test]
fn a_file_of_the_flag_counts_as_not_applied_only_if_it_changes_the_system() {
    let Some(project) = Errands::new(DECLARE) else { return };
    project.applies_all(
        &format!("{MIGRATE}; echo 'x-hogwash: {{ rollout: downtime }}' >own.yaml; {LIST} -f own.yaml"),
        &[CHANGED],
    );
    project.run(
        &format!("echo 'services: {{ web: {{ environment: [A=1] }} }}' >>own.yaml; {LIST} -f own.yaml"),
        0,
        &["not applied: a change of `own.yaml`"],
    );
}

#[test]
fn all_errors_of_the_file_are_shown_at_their_lines() {
    let Some(project) = Errands::new("") else { return };
    let text = "sistem = 1\nimages.a.dockerfile = 'none'\nservices.web.enviroment = 1\n[workload]\nrolout = 1\nrate = 'much'\nrules = 'gone'";
    let words = [
        "mean `system`",
        "`none` doesn't exist",
        "mean `environment`",
        "mean `rollout`",
        "hogwash.toml:6:8",
        "`gone` doesn't exist",
    ];
    project.run(&format!("echo \"{text}\" >hogwash.toml; hogwash survive"), 2, &words);
    project.run("hogwash check hogwash.toml", 2, &words);
    for (text, words) in [
        ("[services.wab]", "unknown service `wab`"),
        ("images.other.build = false", "unknown image `other`"),
        ("[images.web]", "needs `dockerfile`"),
        ("services = 1", "expected a table"),
        ("system = 'app/server.py'", "no compose file or manifest"),
        ("[", "this is not TOML"),
    ] {
        project.run(&format!("echo \"{text}\" >hogwash.toml; hogwash record"), 2, &[words]);
    }
}

#[test]
fn a_scenario_with_the_name_of_the_file_stays_a_scenario() {
    let Some(project) = Errands::new("") else { return };
    project.run("hogwash import --dockerfile web=docker/live --output hogwash.toml; hogwash survive hogwash.toml --list", 0, &["web crashes"]);
    project.run("hogwash init", 2, &["such as a scenario"]);
}

#[test]
fn manifests_get_their_builds_and_test_values_from_the_file() {
    let old = r"rm compose.yaml; mkdir deploy; echo '{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {selector: {matchLabels: {a: b}},
        template: {metadata: {labels: {a: b}}, spec: {containers: [{name: web, image: example/errands, ports: [containerPort: 8000]}]}}}}' >deploy/web.yaml
        echo '{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {a: b}, ports: [port: 8000]}}' >deploy/service.yaml";
    let Some(project) = Errands::new(&format!(
        "{old}; {DECLARE}; echo 'system = \"deploy\"\nservices.web.environment.KEY = \"tested\"' >>hogwash.toml"
    )) else {
        return;
    };
    project.run("hogwash import --output ../s.toml; cat ../s.toml", 0, &["\"tested\""]);
    project.applies_all(&format!("{MIGRATE}; {LIST}"), &[CHANGED]);
}

#[test]
fn what_a_visit_leaves_in_a_mounted_folder_reaches_no_version() {
    needs_programs!();
    let Some(project) = Errands::new(r#"sed -i 's|"data:|"./db:|' compose.yaml"#) else { return };
    let words = [r#"empty = ["db"]"#, "empty-0:/data", "book-visit-web"];
    project.run("hogwash init; cat hogwash.toml ../store/visit.yaml", 0, &words);
    project.run("mkdir db; echo 'no database at all' >db/errands.db; hogwash init", 0, &["`GET /` gets 200"]);
    assert!(!project.run(&format!("{MIGRATE}; {LIST}"), 0, &[CHANGED]).contains("errands.db"));
    project.run(r#"sed -i 's/"db"/"bd"/' hogwash.toml; hogwash record"#, 2, &["no service mounts `bd`"]);
}

#[test]
fn a_visit_gets_the_templates_of_missing_env_files() {
    needs_programs!();
    let old = r"echo A=1 | tee .env.example >web.env.sample; sed -i 's/^  web:/&\n    env_file: web.env/' compose.yaml";
    let Some(project) = Errands::new(old) else { return };
    let words = ["-visit --env-file .env.example -f", r#""env_file": !override ["#, "/web.env.sample"];
    project.run("hogwash init; cat ../store/visit.yaml", 0, &words);
}

#[test]
fn a_visit_reaches_the_target_without_the_services_that_are_left_out() {
    needs_programs!();
    let old = r#"sed -i 's/^    ports:.*//; s/^services:/&\n  front: {image: caddy, ports: ["443:443"]}/' compose.yaml"#;
    let Some(project) = Errands::new(&format!("{old}; {DECLARE}")) else { return };
    let declare = r#"sed -i '1i without = ["front"]\nworkload.target = "web:8000"' hogwash.toml"#;
    let script = format!("{declare}; hogwash init; cat ../store/visit.yaml");
    project.run(&script, 0, &["left-out", "127.0.0.1:8000:8000"]);
}

#[test]
fn a_repository_with_only_a_dockerfile_is_shown_a_compose_file_that_builds_it() {
    let Some(project) = Errands::new(
        "rm -r compose.yaml .github; printf 'FROM python:3.11\\nCMD python3 -m http.server\\n' >Dockerfile",
    ) else {
        return;
    };
    project.run("hogwash init", 2, &["save this as compose.yaml"]);
    project.run(
        "hogwash init 2>&1 | tail -n 3 >../printed; mv ../printed compose.yaml; hogwash import compose.yaml; cat book.toml",
        0,
        &["web"],
    );
}

#[test]
fn a_compose_file_of_any_name_is_offered_and_a_secret_without_a_value_names_its_variable() {
    needs_programs!();
    let old = r"mkdir deploy; rm compose.yaml
printf 'services:\n  web: { command: python3 -m http.server, ports: [8000], secrets: [key] }\n' >deploy/basic.yml
printf 'secrets:\n  key: { environment: BOOK_KEY }\n' >>deploy/basic.yml";
    let Some(project) = Errands::new(old) else { return };
    project.run("hogwash init", 2, &["name one of ./deploy/basic.yml", "`hogwash init FILE`"]);
    project.run("hogwash init deploy/basic.yml", 0, &["BOOK_KEY isn't set; give it under `[variables]`"]);
    let values = r#"echo 'services.web.environment.MODE = "trial"' >hogwash.toml
echo 'system = "deploy/basic.yml"' >>hogwash.toml; echo 'GET http://localhost:8000/' >hogwash.hurl"#;
    project.run(&format!("{values}; hogwash init; cat \"$HOME/store/visit.yaml\""), 0, &["trial"]);
}
