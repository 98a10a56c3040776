//! `test --faults config` on an API with three replicas and a store: `tests/files/misconfigured`.
#![expect(clippy::unwrap_used, reason = "a test may panic")]
#![expect(clippy::disallowed_methods, reason = "tests read variables of the host")]

use serde_json::Value;
use std::process::Command;

const FILES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/files/misconfigured");
const TEST: &str = "hogwash --message-format json test --faults config --jobs 1";
const MANIFESTS: &str = r#"rm compose.yaml
    printf -- '---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: code}\ndata:\n  app.py: |\n' >>k8s.yaml
    sed 's/^/    /' app.py >>k8s.yaml"#;

/// The exit code and the output of `script` in a copy of the system.
fn run(script: &str) -> (Option<i32>, String) {
    let folder = tempfile::tempdir().unwrap();
    let start = r#"hogwash() { "$HOGWASH" --store store "$@"; }; cp "$FILES"/* .; exec 2>&1"#;
    let mut command = Command::new("sh");
    command.args(["-ec", &format!("{}\n{start}\n{script}", crate::STRICT_SED)]).current_dir(folder.path());
    command.envs([("HOGWASH", env!("CARGO_BIN_EXE_hogwash")), ("FILES", FILES), ("HOGWASH_ENGINE", "none")]);
    // The system's Python starts faster than a version manager's.
    let output =
        command.env("PATH", format!("/usr/bin:{}", std::env::var("PATH").unwrap())).output().unwrap();
    (output.status.code(), String::from_utf8(output.stdout).unwrap())
}

/// The row that `script` prints.
#[track_caller]
fn row(script: &str) -> Value {
    let (_, text) = run(script);
    row_in(&text)
}

#[track_caller]
fn row_in(text: &str) -> Value {
    let mut lines = text.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let line = lines.find(|line| line["type"] == "shared-causes").unwrap_or_else(|| panic!("{text}"));
    line["rows"][0].clone()
}

/// How far `trial` got, and how many replicas fell.
fn outcome(trial: &Value) -> (&str, usize) {
    (trial["push"]["reach"].as_str().unwrap(), trial["falls"].as_array().unwrap().len())
}

#[track_caller]
fn outcome_of<'a>(row: &'a Value, event: &str) -> (&'a str, usize) {
    let trial = row["trials"].as_array().unwrap().iter().find(|trial| trial["event"] == event);
    outcome(trial.unwrap_or_else(|| panic!("no `{event}` in {row:#}")))
}

#[test]
fn compose_gives_a_variable_to_all_replicas_and_a_file_only_at_their_next_restart() {
    needs_programs!();
    let (code, text) = run(&format!("{TEST} compose.yaml"));
    assert_eq!(code, Some(0), "a measurement fails no test: {text}");
    let row = row_in(&text);
    assert_eq!(outcome_of(&row, "STORE_HOST of api gets a wrong host"), ("all", 3));
    assert_eq!(outcome_of(&row, "backlog in limits.conf of api gets a value of another type"), ("latent", 3));
    assert_eq!(
        outcome_of(&row, "backlog in limits.conf of api gets a number in another unit"),
        ("harmless", 0)
    );
    // The replicas with a wrong host run, so only a check that asks what users ask stops it.
    let remedies =
        Vec::from_iter(row["remedies"].as_array().unwrap().iter().map(|one| outcome(&one["then"])));
    assert_eq!(remedies, [("stopped", 1), ("all", 3)], "{row:#}");
    assert!(row["remedies"][0]["change"].as_str().unwrap().contains("`GET /`"));
}

#[test]
#[ignore = "slow: it makes ten rolling updates"]
fn an_update_config_stops_what_ends_the_program_and_no_secret_is_stored() {
    needs_programs!();
    let script = format!(
        r#"sed -i 's/replicas: 3/&, update_config: {{ parallelism: 1 }}/; s/STORE_HOST: store/&, BACKLOG: 8, TOKEN: "${{TOKEN}}"/' compose.yaml
        sed -i 's|, "./limits.conf[^"]*"||' compose.yaml; sed -i 's/^backlog = .*/&; print(os.getenv("TOKEN"))/' app.py
        echo TOKEN=4f9Kq2ZxW7m1 >.env; {TEST} compose.yaml
        for plan in store/*/plan.toml; do cat $plan; hogwash events $(basename $(dirname $plan)) --kind note; done"#
    );
    let (_, text) = run(&script);
    assert!(text.contains("wrong-{secret:TOKEN}") && !text.contains("4f9Kq2"), "{text}");
    let row = row_in(&text);
    assert_eq!(outcome_of(&row, "BACKLOG of api gets a value of another type"), ("stopped", 1));
    assert_eq!(outcome_of(&row, "STORE_HOST of api gets a wrong host"), ("all", 3));
    assert_eq!(outcome_of(&row, "TOKEN of api gets a wrong password"), ("harmless", 0));
}

#[test]
fn a_file_that_is_read_for_each_request_strikes_at_once() {
    needs_programs!();
    let edit = r#"echo 'host = store' >limits.conf; sed -i '/environment/d' compose.yaml
        sed -i 's|os.environ\["STORE_HOST"\]|open("/etc/api/limits.conf").read().split()[2]|; s/^if os.path.exists.*/if False:/' app.py"#;
    let row = row(&format!("{edit}\n{TEST} compose.yaml"));
    assert_eq!(outcome_of(&row, "host in limits.conf of api gets a wrong host"), ("all", 3));
}

#[test]
#[ignore = "slow: it rolls out a dozen values"]
fn a_readiness_probe_stops_only_what_it_sees_and_a_configmap_passes_it_by() {
    needs_programs!();
    let row = row(&format!("{MANIFESTS}\n{TEST} k8s.yaml"));
    assert_eq!(outcome_of(&row, "BACKLOG of api gets a value of another type"), ("stopped", 1));
    assert_eq!(outcome_of(&row, "BACKLOG of api gets a number in another unit"), ("harmless", 0));
    assert_eq!(outcome_of(&row, "STORE_HOST of api gets a wrong host"), ("all", 3));
    assert_eq!(outcome_of(&row, "backlog in limits.conf of api gets a value of another type"), ("latent", 3));
    assert_eq!(outcome(&row["remedies"][0]["then"]), ("stopped", 1), "{row:#}");
}

/// An entrypoint that writes the store's host to `FOLDER/host`, unless that file is there.
const WRITES_ONCE: &str = r#"sed -i 's|os.environ\["STORE_HOST"\]|open("FOLDER/host").read()|' app.py
    printf 'import os\nos.makedirs("FOLDER", exist_ok=True)\nif not os.path.exists("FOLDER/host"):\n' >first.py
    printf '    open("FOLDER/host", "w").write(os.getenv("STORE_HOST", ""))\n' >>first.py
    cat app.py >>first.py; mv first.py app.py"#;

#[test]
fn a_new_container_writes_its_configuration_anew_unless_that_is_on_a_volume() {
    needs_programs!();
    for (folder, expected) in [("/conf", ("all", 3)), ("/kept", ("harmless", 0))] {
        let volume = r#"sed -i 's|"./limits.conf[^"]*"|/kept|' compose.yaml"#;
        let row = row(&format!("{}\n{volume}\n{TEST} compose.yaml", WRITES_ONCE.replace("FOLDER", folder)));
        assert_eq!(outcome_of(&row, "STORE_HOST of api gets a wrong host"), expected, "{folder}");
    }
}

#[test]
#[ignore = "slow: it rolls out a dozen values"]
fn a_container_that_restarts_in_its_pod_writes_its_configuration_anew() {
    needs_programs!();
    let edit = r#"sed -i 's|value: store}|valueFrom: {configMapKeyRef: {name: hosts, key: store}}}|' k8s.yaml
        printf -- '---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: hosts}, data: {store: store}}\n' >>k8s.yaml"#;
    let row =
        row(&format!("{}\n{edit}\n{MANIFESTS}\n{TEST} k8s.yaml", WRITES_ONCE.replace("FOLDER", "/conf")));
    assert_eq!(outcome_of(&row, "STORE_HOST in configmap/hosts of api gets a wrong host"), ("latent", 3));
}

#[test]
#[ignore = "slow: it lets a program retry without a pause"]
fn a_value_that_keeps_a_program_busy_is_not_judged() {
    needs_programs!();
    let edit = r#"sed -i 's|, "./limits.conf[^"]*"||' compose.yaml
        sed -i 's|^backlog = .*|&\nwhile os.getenv("STORE_HOST") == "": socket.socket().connect_ex(("store", 1))|' app.py"#;
    let row = row(&format!("{edit}\n{TEST} compose.yaml"));
    assert_eq!(outcome_of(&row, "STORE_HOST of api gets a wrong host"), ("all", 3));
    assert!(row["unjudged"][0]["why"].as_str().unwrap().contains("so busy"), "{row:#}");
}

#[test]
fn a_system_without_settings_has_nothing_to_push() {
    needs_programs!();
    let edit = r#"sed -i '/environment/d; s|, "./limits.conf[^"]*"||' compose.yaml
        sed -i 's|os.environ\["STORE_HOST"\]|"store"|' app.py"#;
    assert_eq!(row(&format!("{edit}\n{TEST} compose.yaml"))["standing"], "nothing-to-push");
}

#[test]
fn a_bad_setting_that_names_no_setting_is_refused() {
    needs_programs!();
    let (code, text) = run("hogwash run compose.yaml --set api.bad-setting=STORE=empty");
    assert!(code != Some(0) && text.contains("it has no setting `STORE`"), "{text}");
}
