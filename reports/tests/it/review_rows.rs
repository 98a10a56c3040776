//! The first screen of a review: its three rows, its one total, and the safeguards that do nothing.
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]
#![expect(clippy::disallowed_methods, reason = "tests run programs of the machine")]

use serde_json::Value;
use std::collections::BTreeSet;
use std::process::Command;

const SMALL: &str = include_str!("../files/review.toml");
const DB: &str = "
{apiVersion: v1, kind: Service, metadata: {name: db}, spec: {selector: {app: db}, ports: [{port: 4001}]}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  replicas: 3
  serviceName: db
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: db}}
  volumeClaimTemplates: [{metadata: {name: data}}]
  template:
    metadata: {labels: {app: db}}
    spec:
      containers: [{name: db, image: example.invalid/etcd, volumeMounts: [{name: data, mountPath: /data}]}]
      RULE
";
const SPREAD: &str = "topologySpreadConstraints: [{topologyKey: topology.kubernetes.io/zone, maxSkew: 1, \
    whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: db}}}]";
const APART: &str = "affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: \
    [{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: db}}}]}}";
const IN_RUNS: &str = "host-lost cluster-restart drain store-rollout bad-store-image";

struct Folder(tempfile::TempDir);

impl Folder {
    fn new(files: &[(&str, &str)]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        files.iter().for_each(|(name, text)| std::fs::write(folder.path().join(name), text).unwrap());
        Self(folder)
    }

    /// Manifests with this `rule` and these `others`, to which none of the `never` events happen.
    fn of_db(rule: &str, others: &str, never: &str) -> Self {
        let never = never
            .split(' ')
            .map(|kind| format!("[[event]]\nname = '{kind}'\nper-year-each = 0\nsource = 'a test'\n"));
        Self::new(&[
            ("k8s.yaml", &(DB.replace("RULE", rule) + others)),
            ("ours.toml", &String::from_iter(never)),
        ])
    }

    /// What hogwash prints if it ends with this `code`.
    #[track_caller]
    fn hogwash(&self, arguments: &str, code: i32) -> String {
        let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
        command.args(arguments.split(' ')).current_dir(&self.0).env("HOGWASH_ENGINE", "none");
        command.env("PATH", format!("{}:{}", std::env::var("PATH").unwrap(), self.0.path().display()));
        let output = command.output().unwrap();
        let [text, errors] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
        assert_eq!(output.status.code(), Some(code), "{text}{errors}");
        if code == 2 { errors } else { text }
    }

    #[track_caller]
    fn answer(&self, arguments: &str, code: i32) -> Value {
        let text = self.hogwash(&format!("review {arguments} --message-format json"), code);
        serde_json::from_str(text.lines().last().unwrap()).unwrap()
    }
}

#[track_caller]
fn has(text: &str, parts: &[&str]) {
    parts.iter().for_each(|part| assert!(text.contains(part), "no `{part}` in {text}"));
}

/// For each row: its standing, and how many replicas fell of how many.
fn rows(answer: &Value) -> String {
    let row = |row: &Value| {
        let worst = &row["trials"][0];
        let fell = worst["falls"].as_array().map(|falls| format!(" {}/{}", falls.len(), worst["replicas"]));
        format!("{} {}{}", row["cause"], row["standing"], fell.unwrap_or_default()).replace('"', "")
    };
    Vec::from_iter(answer["rows"].as_array().unwrap().iter().map(row)).join(", ")
}

fn minutes(answer: &Value, event: &str) -> f64 {
    let causes = answer["contributors"].as_array().unwrap().iter();
    let own =
        causes.filter(|one| one["measure"] == "downtime" && one["name"].as_str().unwrap().contains(event));
    own.map(|one| 60.0 * one["per-year"].as_f64().unwrap()).sum()
}

#[test]
fn a_first_screen_has_one_verdict_no_exponent_and_bars_as_long_as_their_labels() {
    let cure =
        "[[mitigation]]\nname = 'a feed each'\nwhy = 'Placement.'\nnodes.queue.domains.power = 'spread:3'\n";
    let folder = Folder::new(&[("ours.toml", &format!("{SMALL}\n{cure}"))]);
    let text = folder.hogwash("review ours.toml", 1);
    let (screen, _) = text.split_once("\ndo first: a feed each").unwrap_or_else(|| panic!("{text}"));
    has(
        screen,
        &[
            "measured: feed lost",
            "3 of 3 replicas of queue fell",
            "then 1 of 3 replicas",
            "assumed: a poison",
        ],
    );
    let verdicts =
        text.lines().filter(|line| ["met", "missed", "not judged"].iter().any(|it| line.starts_with(it)));
    assert_eq!(verdicts.count(), 1, "{text}");
    let has_exponent = |word: &str| word.contains('e') && word.parse::<f64>().is_ok();
    assert!(!screen.split(' ').any(has_exponent) && !screen.contains("month"), "{screen}");
    let bar = |line: &str| {
        let (drawn, label) = line.split_once('│')?.1.split_once(' ')?;
        Some((drawn.chars().count() as f64, label.split_once(" min")?.0.parse::<f64>().ok()?))
    };
    let bars = Vec::from_iter(screen.lines().filter_map(bar));
    let [(columns, total), parts @ ..] = &bars[..] else { panic!("{screen}") };
    assert!(
        parts.len() >= 4 && (parts.iter().map(|(_, own)| own).sum::<f64>() - total).abs() < 2.0,
        "{screen}"
    );
    assert!(parts.iter().all(|(drawn, own)| (drawn - columns * own / total).abs() < 1.5), "{screen}");
    let plan = screen.split_once(" replay ").unwrap().1.lines().next().unwrap();
    assert!(folder.0.path().join(plan).is_file(), "{plan}");
}

#[test]
fn an_event_of_a_file_replaces_the_guess_for_its_cause_and_one_host_is_no_shared_cause() {
    let alone = SMALL.replace("domain = \"power=A\"", "role = \"queue\", count = 1");
    let own = alone.replace("inject.crash", "cause = 'config'\ninject.crash");
    let folder = Folder::new(&[("ours.toml", &own), ("wrong.toml", &own.replace("'config'", "'host'"))]);
    let answer = folder.answer("ours.toml --seeds 1", 0);
    assert_eq!(rows(&answer), "power not-judged, config measured 1/3, poison assumed 3/3");
    assert_eq!(
        answer["software"]["grounds"]["guessed"],
        serde_json::json!(["a poison request crashes replicas"])
    );
    has(&folder.hogwash("review wrong.toml", 2), &["`power`, `config` or `poison`"]);
}

#[test]
fn each_safeguard_that_does_nothing_is_named() {
    let budget = |spec: &str| {
        format!(
            "---\n{{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {{name: pdb}}, spec: {{{spec}}}}}\n"
        )
    };
    let scaler = "---\n{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: grow}, \
        spec: {maxReplicas: 5, scaleTargetRef: {kind: Deployment, name: db}}}\n";
    let service = "---\n{apiVersion: v1, kind: Service, metadata: {name: old}, spec: {selector: {app: d}, ports: [{port: 1}]}}\n";
    let sound = budget("maxUnavailable: 1, selector: {matchLabels: {app: db}}");
    for (rule, others, expected) in [
        (SPREAD.to_owned(), sound.clone(), ""),
        (APART.to_owned(), String::new(), ""),
        (SPREAD.replace("app: db", "app: d"), String::new(), "the spread constraint of db selects no pod"),
        (SPREAD.replace("Skew: 1", "Skew: 3"), String::new(), "the spread constraint of db has a `maxSkew`"),
        (
            SPREAD.replace("/zone", "/zones"),
            String::new(),
            "the spread constraint of db has the topology key",
        ),
        (APART.replace("app: db", "app: d"), String::new(), "the anti-affinity of db selects no pod"),
        (APART.replace("/hostname", "/os"), String::new(), "the anti-affinity of db has the topology key"),
        (String::new(), sound.replace("app: db", "app: d"), "the disruption budget pdb selects no pod"),
        (String::new(), sound.replace(": 1", ": 100%"), "the disruption budget pdb allows all"),
        (String::new(), scaler.to_owned(), "the autoscaler grow names no workload"),
        (String::new(), service.to_owned(), "the Service old selects no pod"),
    ] {
        let folder = Folder::of_db(&rule, &others, &format!("{IN_RUNS} zone-lost"));
        let text = folder.hogwash("review k8s.yaml --inputs ours.toml --seeds 1", 0);
        let idle = Vec::from_iter(text.lines().filter_map(|line| line.strip_prefix("does nothing: ")));
        assert!(
            idle.len() == usize::from(!expected.is_empty()) && idle.concat().starts_with(expected),
            "{expected}: {text}"
        );
    }
}

#[test]
#[ignore = "slow: it makes a review"]
fn the_correction_of_a_spread_constraint_saves_what_the_corrected_manifests_do() {
    let review = |rule: &str| Folder::of_db(rule, "", IN_RUNS).answer("k8s.yaml --inputs ours.toml", 0);
    let [idle, sound] = [&SPREAD.replace("app: db", "app: d"), SPREAD].map(review);
    let saved = 60.0 * idle["software"]["grounds"]["idle"][0]["saved-hours"].as_f64().unwrap();
    let difference = minutes(&idle, "zone") - minutes(&sound, "zone");
    assert!(difference > 10.0 && (saved / difference - 1.0).abs() < 0.1, "{saved} {difference}");
    assert_eq!(idle["rows"][0]["remedies"][0]["change"], "correct the spread constraint of db");
    assert_eq!(rows(&sound), "power assumed 1/3, config assumed 3/3, poison assumed 3/3");
}

#[test]
fn one_replica_says_so_and_gets_no_formula() {
    let folder = Folder::of_db("", "", IN_RUNS);
    std::fs::write(
        folder.0.path().join("k8s.yaml"),
        DB.replace("RULE", "").replace("replicas: 3", "replicas: 1"),
    )
    .unwrap();
    let text = folder.hogwash("review k8s.yaml --inputs ours.toml --seeds 1", 0);
    has(&text, &["db has one replica, so there is no P^N", "the one replica of db fell"]);
    assert!(!text.contains("P^N predicts"), "{text}");
}

#[test]
#[ignore = "slow: it makes a review"]
fn the_built_in_review_simulates_all_three_causes() {
    let answer = Folder::new(&[]).answer("queue --seeds 1", 1);
    assert_eq!(rows(&answer), "power measured 3/3, config measured 3/3, poison measured 3/3");
    assert_eq!(answer["software"]["causes"], serde_json::json!([]));
}

#[test]
fn each_built_in_review_has_an_event_for_each_shared_cause() {
    use hogwash::review::{file::Review, library};
    for (name, text) in library::BUILT_IN {
        let review = Review::parse(text.as_bytes(), name, &system::ImageStack).unwrap();
        let causes = BTreeSet::from_iter(review.events.iter().filter_map(|event| event.cause));
        assert_eq!(causes.len(), 3, "{name}");
    }
}

#[test]
fn without_a_change_that_helps_the_first_thing_to_do_is_a_concrete_step() {
    let useless = "[[mitigation]]\nname = 'a rack'\nwhy = 'None.'\nnodes.queue.domains.rack = 'own'\n";
    let text = Folder::new(&[("ours.toml", &format!("{SMALL}\n{useless}"))]).hogwash("review ours.toml", 1);
    has(&text, &["do first: see why the largest cause, power, costs so much: ", " replay "]);
}

#[test]
#[ignore = "slow: it makes a review of programs"]
fn a_review_has_the_power_row_of_test_and_counts_the_wait_for_a_person() {
    needs_programs!();
    let read = |name: &str| {
        std::fs::read_to_string(format!("{}/tests/files/misconfigured/{name}", env!("CARGO_MANIFEST_DIR")))
            .unwrap()
    };
    let compose = read("compose.yaml").replace("    restart: always\n", "");
    let folder = Folder::new(&[
        ("compose.yaml", &compose),
        ("app.py", &read("app.py")),
        ("limits.conf", &read("limits.conf")),
    ]);
    let answer = folder.answer(". --seeds 1", 0);
    let row = &answer["rows"][0];
    assert!(row["trials"][0]["event"] == "all hosts lose power" && row["trials"][0]["back"] == "no", "{row}");
    assert!(row["remedies"][0]["change"].as_str().unwrap().contains("`restart: always`"), "{row}");
    // The host or its zone is lost 0.656 times a year, and a person takes half an hour.
    assert!((19.0..21.0).contains(&minutes(&answer, "stays down")), "{answer}");
}

#[test]
#[ignore = "slow: it makes a review of programs"]
fn behind_nginx_the_total_takes_the_measured_poison_of_three_replicas() {
    needs_programs!();
    let Some(folder) = crate::spread::behind_nginx() else { return };
    let lines = folder.json("review . --seeds 1 --host-version", 0);
    let answer = lines.last().unwrap();
    assert!(
        rows(answer).starts_with("power measured 3/3") && rows(answer).ends_with("poison measured 3/3"),
        "{answer}"
    );
    assert_eq!(answer["software"]["grounds"]["single"], serde_json::json!(["proxy"]));
    // The replicas are back in seconds, where the model keeps each role down for half an hour, once in five years.
    assert!((1e-4..0.2).contains(&minutes(answer, "poison")), "{answer}");
}

#[test]
#[ignore = "slow: it runs a pipeline"]
fn a_pipeline_has_three_rows_and_a_total_from_them() {
    needs_programs!();
    let (folder, path) =
        (Folder::new(&[]), concat!(env!("CARGO_MANIFEST_DIR"), "/../scenarios/survive/systems/pipeline"));
    has(&folder.hogwash(&format!("review {path} --shard 1/2"), 2), &["`--shard` isn't for a pipeline"]);
    if crate::survive::is_missing("redis") {
        return;
    }
    // With a second Redis on the `PATH`, each is asked for its version.
    std::fs::copy("/bin/true", folder.0.path().join("redis-server")).unwrap();
    let answer = folder.answer(&format!("{path} --host-version"), 0);
    assert_eq!(rows(&answer).matches("measured").count(), 3, "{answer}");
    assert!((36.0..40.0).contains(&minutes(&answer, "zone")), "{answer}");
}
