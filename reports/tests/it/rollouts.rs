//! Clusters run as they are declared, and their changes are rolled out and back.
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]
#![expect(clippy::disallowed_methods, reason = "tests run programs of the machine")]

mod books;

use std::process::Command;

const ETCD: &str = include_str!("../files/clusters/etcd.yaml");
const STATEFUL_SET: &str = include_str!("../files/stateful-set.yaml");

/// A folder with files, in which commands run.
struct Place(tempfile::TempDir);

impl Place {
    /// `None` if the host lacks etcd.
    fn with(files: &[(&str, &str)]) -> Option<Self> {
        Self::for_program("etcd", files)
    }

    /// `None` if the host lacks `program`.
    fn for_program(program: &str, files: &[(&str, &str)]) -> Option<Self> {
        if Command::new(program).arg("--version").output().is_err() {
            crate::skip::skip(format!("the host lacks {program}"));
            return None;
        }
        let folder = tempfile::tempdir().unwrap();
        files.iter().for_each(|(name, text)| std::fs::write(folder.path().join(name), text).unwrap());
        Some(Self(folder))
    }

    /// Asserts that hogwash ends with `code` after the words of `line`, and prints all `texts`. Returns what it prints.
    #[track_caller]
    fn expect(&self, line: &str, code: i32, texts: &[&str]) -> String {
        self.expect_words(&Vec::from_iter(line.split(' ')), code, texts)
    }

    #[track_caller]
    fn expect_words(&self, words: &[&str], code: i32, texts: &[&str]) -> String {
        let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
        command.args(words).current_dir(self.0.path()).env("HOGWASH_ENGINE", "none");
        let output = command.output().unwrap();
        let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        let said = Vec::from_iter(said.split_whitespace()).join(" ");
        assert!(
            output.status.code() == Some(code) && texts.iter().all(|text| said.contains(text)),
            "{words:?}: {said}"
        );
        said
    }
}

/// The file of etcd for any release, with a volume for its data, and with a further `variable`.
fn etcd_with(variable: &str) -> String {
    ETCD.replace(":v3.5.17", ":v3\n  volumes: [/etcd-data]")
        .replace("  ETCD_DATA_DIR", &format!("  {variable}\n  ETCD_DATA_DIR"))
}

#[test]
fn another_release_than_the_declared_one_gets_no_verdict() {
    needs_programs!();
    let Some(place) = Place::with(&[("compose.yaml", &ETCD.replace("v3.5.17", "v3.0.1"))]) else { return };
    for verb in ["run", "fuzz", "review"] {
        place.expect(&format!("{verb} compose.yaml"), 4, &["etcd:v3.0.1", "--host-version"]);
    }
}

#[test]
fn poison_that_a_client_cannot_send_is_refused() {
    needs_programs!();
    let Some(place) = Place::with(&[("compose.yaml", &etcd_with("A: b"))]) else { return };
    place.expect("run compose.yaml --set workload.poison-at=10s", 2, &["can't send the poison"]);
}

#[test]
fn a_service_answers_at_its_fixed_address() {
    needs_programs!();
    let scenario = r#"name = "fixed"
duration = "3s"
workload.clients = 0
nodes.etcd = { run = "etcd --listen-client-urls http://172.20.0.7:2379 --advertise-client-urls http://etcd:2379", address = "172.20.0.7" }
nodes.asks = { run = "bash -c 'until : </dev/tcp/172.20.0.7/2379; do sleep 1; done; echo reached'", once = true }
"#;
    let Some(place) = Place::with(&[("fixed.toml", scenario)]) else { return };
    place.expect("run fixed.toml", 0, &[]);
    assert!(place.expect("events latest --kind note", 0, &[]).contains("reached"));
}

#[test]
#[ignore = "slow: it rolls a cluster of etcd several times"]
fn a_harmful_push_is_named_and_a_harmless_one_rolls_out() {
    needs_programs!();
    let [old, larger, smaller] =
        [1_500_000, 2_000_000, 1_500].map(|bytes| etcd_with(&format!("ETCD_MAX_REQUEST_BYTES: {bytes}")));
    let files = [("old.yaml", &*old), ("larger.yaml", &*larger), ("smaller.yaml", &*smaller)];
    let Some(place) = Place::with(&files) else { return };
    place.expect(
        "survive larger.yaml --from old.yaml",
        0,
        &["Can it roll out? yes", "Can it be rolled back? yes"],
    );
    place.expect(
        "survive smaller.yaml --from old.yaml",
        1,
        &["Can it roll out? no", "ETCD_MAX_REQUEST_BYTES"],
    );
}

#[test]
#[ignore = "slow: it rolls a cluster of etcd"]
fn a_member_that_does_not_return_stops_the_rollout() {
    needs_programs!();
    let [old, new] = ["100", "never"].map(|time| etcd_with(&format!("ETCD_HEARTBEAT_INTERVAL: {time}")));
    let Some(place) = Place::with(&[("old.yaml", &old), ("new.yaml", &new)]) else { return };
    let texts = ["Can it roll out? no", "Can it be rolled back? yes", "ETCD_HEARTBEAT_INTERVAL"];
    let said = place.expect("survive new.yaml --from old.yaml", 1, &texts);
    assert!(!said.contains("after etcd2-1 is replaced"), "{said}");
    // Only a sweep that starts the new version can fail by it.
    place.expect(
        "fuzz new.yaml --from old.yaml --sweep --fail-fast --jobs 1 --time-limit 2min",
        1,
        &["never"],
    );
}

#[test]
fn the_pods_of_a_stateful_set_form_a_cluster_from_what_their_scripts_prepare() {
    needs_programs!();
    let prepared = STATEFUL_SET.replace("[sh, -c,", "[no-such-program,");
    let Some(place) = Place::with(&[("etcd.yaml", STATEFUL_SET), ("prepared.yaml", &prepared)]) else {
        return;
    };
    place.expect("run prepared.yaml", 2, &["the init container `settings`", "code 127"]);
    place.expect(
        "run etcd.yaml --set workload.draw=false",
        0,
        &["HELD", "store-0, store-1, store-2: the host's etcd"],
    );
}

#[test]
#[ignore = "slow: it runs three members of etcd twice"]
fn clients_show_a_certificate_and_a_missing_one_is_named() {
    needs_programs!();
    let variables = "ETCD_CERT_FILE: /tls/own.pem\n  ETCD_KEY_FILE: /tls/key.pem\n  ETCD_TRUSTED_CA_FILE: /tls/own.pem\n  ETCD_CLIENT_CERT_AUTH: 'true'";
    let mut file = etcd_with(variables).replace("[/etcd-data]", "[/etcd-data, './tls:/tls']");
    for host in ["0.0.0.0", "etcd1", "etcd2", "etcd3"] {
        file = file.replace(&format!("http://{host}:2379"), &format!("https://{host}:2379"));
    }
    let Some(place) = Place::with(&[("compose.yaml", &file)]) else { return };
    let folder = place.0.path().join("tls");
    std::fs::create_dir(&folder).unwrap();
    place.expect("run compose.yaml", 2, &["needs the file /tls/own.pem"]);
    let words = "req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out own.pem -days 3650 -subj /CN=etcd -addext subjectAltName=IP:127.0.0.1,IP:0.0.0.0";
    assert!(
        Command::new("openssl")
            .args(words.split(' '))
            .current_dir(&folder)
            .output()
            .unwrap()
            .status
            .success()
    );
    place.expect("run compose.yaml --set workload.draw=false", 0, &["HELD", "recovers, processes, store"]);
    place.expect("replay latest", 0, &[]);
}

#[test]
fn another_tag_is_a_change_even_if_the_host_has_one_release_for_both() {
    needs_programs!();
    let Some(place) = Place::with(&[("old.yaml", ETCD), ("new.yaml", &ETCD.replace("3.5.17", "3.5.18"))])
    else {
        return;
    };
    let texts = ["changed: etcd1: the image", "not applied: etcd1: the image quay.io/coreos/etcd:v3.5.18"];
    place.expect("survive new.yaml --from old.yaml --host-version --list", 0, &texts);
}

#[test]
#[ignore = "slow: it makes many runs"]
fn the_sweep_of_a_compose_file_has_the_faults_of_its_seeds_in_the_runs_of_one_style() {
    needs_programs!();
    let Some(place) = Place::with(&[("compose.yaml", &etcd_with("ETCD_LOG_LEVEL: error"))]) else { return };
    // A tab separates the styles, since a space would end the argument.
    let others = "blackout contention quick walk calls bursts relay slow".replace(' ', "\t");
    let line = "fuzz compose.yaml --sweep --jobs 1 --time-limit 20s --set workload.operations= --store runs";
    place.expect(&format!("{line} --set workload.skip-styles={others}"), 0, &["chaos runs by style: plain "]);
    let plans = std::fs::read_dir(place.0.path().join("runs/.sweep")).unwrap();
    let plans = String::from_iter(plans.map(|file| std::fs::read_to_string(file.unwrap().path()).unwrap()));
    assert!(plans.contains("name = \"sweep-1-crash"), "{plans}");
}
