//! Bad changes, poison, quorums and lost data in the review of `quorum.yaml`.
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]
#![expect(clippy::disallowed_methods, reason = "tests run programs of the machine")]

use serde_json::Value;
use std::process::Command;

const MANIFESTS: &str = include_str!("../files/kubernetes/quorum.yaml");
/// The kinds of event that take runs.
const IN_RUNS: &str =
    "host-lost zone-lost cluster-restart drain rollout store-rollout bad-image bad-store-image";
/// Those with a guessed rate that take none.
const GUESSED: [&str; 3] = ["bad-setting", "bad-configmap", "poison"];

struct Reviewed {
    code: Option<i32>,
    errors: String,
    answer: Value,
    page: String,
}

fn event(kind: &str, keys: &str) -> String {
    format!("[[event]]\nname = '{kind}'\nsource = 'a test'\n{}\n", keys.replace("; ", "\n"))
}

fn claim(minutes_a_year: f64) -> String {
    format!("[[claim]]\nname = 'ours'\nmeasure = 'downtime'\ntarget = {}\n", minutes_a_year / 60.0 / 8_766.0)
}

/// The review of `manifests` and their `patch` in two zones. Only the events of `inputs` happen, and those that are `kept`.
fn patched(manifests: &str, patch: Option<&str>, inputs: &str, kept: &[&str]) -> Reviewed {
    let folder = tempfile::tempdir().unwrap();
    let never: String = IN_RUNS
        .split(' ')
        .chain(GUESSED.into_iter().filter(|kind| !inputs.contains(&format!("name = '{kind}'"))))
        .filter(|kind| !kept.contains(kind))
        .map(|kind| event(kind, "per-year-each = 0"))
        .collect();
    for (name, text) in [
        ("k8s.yaml", manifests),
        ("patch.yaml", patch.unwrap_or_default()),
        ("ours.toml", &format!("{inputs}\n{never}")),
    ] {
        std::fs::write(folder.path().join(name), text).unwrap();
    }
    let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
    command.args(
        "review k8s.yaml --inputs ours.toml --zones 2 --hosts 4 --seeds 1 --message-format json".split(' '),
    );
    command.args(patch.iter().flat_map(|_| ["-f", "patch.yaml"]));
    let output = command.current_dir(folder.path()).env("HOGWASH_ENGINE", "none").output().unwrap();
    let [lines, errors] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    let answer: Value = serde_json::from_str(lines.lines().last().unwrap_or("null")).unwrap();
    let page = answer["page"].as_str().map(|page| std::fs::read_to_string(folder.path().join(page)).unwrap());
    Reviewed {
        code: output.status.code(),
        errors,
        answer,
        page: page.unwrap_or_default().replace('\u{a0}', " "),
    }
}

fn review(manifests: &str, inputs: &str, kept: &[&str]) -> Reviewed {
    patched(manifests, None, inputs, kept)
}

impl Reviewed {
    /// Asserts that the hours at `pointer` are these `minutes`, within a tenth.
    #[track_caller]
    fn has(&self, pointer: &str, minutes: f64) {
        let found = self.answer.pointer(pointer).and_then(Value::as_f64).map(|hours| hours * 60.0);
        assert!(
            found.is_some_and(|found| (found - minutes).abs() <= 0.1 * minutes),
            "{found:?} min: {}",
            self.errors
        );
    }

    /// Asserts that the page has these `parts`, in this order.
    #[track_caller]
    fn shows(&self, parts: &[&str]) {
        let rest = parts.iter().try_fold(self.page.as_str(), |rest, part| {
            rest.split_once(part).map(|(_, rest)| rest).ok_or(part)
        });
        assert!(rest.is_ok(), "{rest:?} in {}{}", self.page, self.errors);
    }
}

#[test]
fn the_rates_of_a_team_are_in_the_headline_and_in_the_exit_code() {
    let events = [
        event("bad-configmap", "per-year-each = 12; down-hours = 0.5"),
        event(
            "bad-release",
            "of = 'web'; changes-a-year = 200; failing = '4 %'; flaws = { errors = 1 }; share = 0.5",
        ),
        event("poison", "per-year-each = 1; down-hours = 0.5"),
    ];
    let reviewed = review(MANIFESTS, &(claim(100.0) + &events.concat()), &[]);
    assert_eq!(reviewed.code, Some(1), "{}", reviewed.errors);
    // The probe stops the 40 % of the configurations that never get ready.
    let each = [0.6 * 12.0 * 30.0, 8.0 * 0.5 * 15.0, 30.0];
    reviewed.has("/down-hours/value", each.iter().sum());
    (0..3).for_each(|rank| reviewed.has(&format!("/contributors/{rank}/per-year"), each[rank]));
    // A rollback after 5 min shortens the releases, and can't take a ConfigMap back that has no versions. But its new
    // pods work again for 5 min, or until the person comes, where the flaw takes 5 or 60 min.
    reviewed.has("/software/safeguards/4/hours/value", 8.0 * 0.5 * 10.0 + 12.0 * 0.2 * (5.0 + 25.0) / 3.0);
    reviewed.has("/software/safeguards/5/hours/value", 30.0);
    reviewed.shows(&[
        "web, by P^N",
        "web, by the simulation",
        "probes",
        "minReadySeconds",
        "canary",
        "versioned",
        "rollback",
        "retries",
    ]);
}

#[test]
fn guesses_are_in_the_headline_and_change_the_exit_code_only_on_request() {
    let inputs = claim(1.0) + &event("bad-setting", "per-year-each = 0.01; down-hours = 0.25");
    let marked = review(MANIFESTS, &inputs, &GUESSED);
    let (given, guessed) = (0.01 * 0.6 * 15.0, 0.5 * 0.6 * 15.0 + 0.2 * 30.0);
    marked.has("/down-hours/value", given + guessed);
    marked.has("/software/with-guesses/down-hours/value", given + guessed);
    marked.shows(&["✗ missed with stand-ins:", "is down 11 min a year", "poison", "6 min *", "is guessed"]);
    assert!(marked.errors.contains("doesn't change the exit code"), "{}", marked.errors);
    let counted = review(MANIFESTS, &format!("count-guesses = true\n{inputs}"), &GUESSED);
    counted.has("/down-hours/value", given + guessed);
    assert_eq!([marked.code, counted.code], [Some(0), Some(1)]);
}

#[test]
fn a_safeguard_has_one_figure_in_the_advice_and_in_the_chart() {
    // The rollback shortens these releases by 10 min each.
    let reviewed = review(
        MANIFESTS,
        &event("bad-release", "of = 'web'; per-year-each = 4; flaws = { errors = 1 }"),
        &[],
    );
    reviewed.shows(&["saves 40 min a year: ", "rollback", "would save a year", "rollback", "40 min<"]);
    assert!(!reviewed.page.contains("a month"), "{}", reviewed.page);
}

#[test]
fn safeguards_count_from_manifests_and_from_inputs() {
    let bad = event("bad-release", "per-year-each = 10; flaws = { errors = 1 }");
    let steps =
        "[{setWeight: 20}, {pause: {duration: 1m30s}}, {analysis: {templates: [{templateName: errors}]}}]";
    let rollout = MANIFESTS
        .replace("apps/v1\n    kind: Deployment", "argoproj.io/v1alpha1\n    kind: Rollout")
        .replace(
            "replicas: 2",
            &format!("strategy: {{canary: {{trafficRouting: {{nginx: {{}}}}, steps: {steps}}}}}"),
        )
        + "  - {apiVersion: argoproj.io/v1alpha1, kind: AnalysisTemplate, metadata: {name: errors}, \
           spec: {metrics: [{interval: 30s, count: 5, failureLimit: 2}]}}";
    // A fifth of the requests fail during the pause and three measurements.
    review(&rollout, &bad, &[]).has("/down-hours/value", 10.0 * 0.2 * 3.0);
    let inputs = format!("safeguards = {{ canary = ['web'], rollback-after = '30s', retries = 0 }}\n{bad}");
    review(MANIFESTS, &(inputs + &event("poison", "per-year-each = 1")), &[])
        .has("/down-hours/value", 10.0 * 0.1 * 0.5);
}

#[test]
#[ignore = "slow: it makes a review"]
fn a_zone_with_two_of_three_members_takes_the_quorum() {
    let known = review(MANIFESTS, "", &["zone-lost"]);
    known.has("/down-hours/value", 36.0);
    known.shows(&["2 of 3 replicas", "too many pods of zk"]);
    let stated = review(MANIFESTS, "quorums = { zk = 'all' }", &["zone-lost"]);
    stated.has("/down-hours/value", 72.0);
    stated.has("/claims/0/formula/figure/value", 108.0 / 8_766.0);
    stated.shows(&["more optimistic than P^N"]);
}

#[test]
fn a_second_replica_buys_less_than_the_formula_promises() {
    let single = MANIFESTS.replace("replicas: 2", "replicas: 1");
    let reviewed = review(&single, "needs = { web = [] }", &["host-lost"]);
    reviewed.has("/software/replica/0/hours/value", 0.556 * 60.0);
    // The pod was replaced after 5.9 min. Now half of the requests fail for 50 s, twice as often.
    reviewed.has("/software/replica/1/hours/value", 0.556 * 5.1);
}

#[test]
#[ignore = "slow: it makes a review"]
fn lost_data_leads_the_verdict_and_its_first_fix_is_a_volume() {
    let single = MANIFESTS.replace("replicas: 3", "replicas: 1");
    let inputs = event("store-rollout", "of = 'zk'; per-year-each = 10");
    let lossy = review(&single, &inputs, &[]);
    lossy.shows(&[
        "Data is lost",
        "about 10 times a year",
        "first fix: a volume claim for zk",
        "! met with stand-ins, but data is lost",
        "a start (0 to 30 s)",
    ]);
    // Each rollout waits for the start, and so does the end of each bad change.
    lossy.has("/software/slow-start/1", 5.4);
    let fixed = patched(&single, lossy.answer["mitigations"][0]["patch"].as_str(), &inputs, &[]);
    fixed.shows(&["✓ met with stand-ins", "none seen"]);
}

#[test]
fn an_event_that_cannot_be_simulated_stands_beside_the_headline() {
    let inputs = event("slow-dependency", "per-year-each = 12; down-hours = 0.5")
        + &event("poison", "per-year-each = 1");
    review(MANIFESTS, &inputs, &[]).shows(&[
        "without some of your events",
        "not simulated",
        "slow-dependency",
        "add 6 h a year",
    ]);
}

#[test]
fn an_input_about_what_does_not_exist_is_an_error() {
    for (inputs, words) in [
        (
            event("rollout", "of = 'wep'; per-year-each = 1"),
            "no workload that runs here; did you mean `web`?",
        ),
        (event("bad-configmap", "of = 'flag'; per-year-each = 1"), "did you mean `flags`?"),
        ("quorums = { zk = 4 }".to_owned(), "it runs 3 replicas"),
    ] {
        let Reviewed { code, errors, .. } = review(MANIFESTS, &inputs, &[]);
        assert!(code == Some(2) && errors.contains(words), "{errors}");
    }
}
