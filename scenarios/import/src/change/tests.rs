#![expect(clippy::disallowed_methods, reason = "a project's files are the host's")]

use super::{Comparison, Description, compare};
use crate::{Charts, Project, Selection};
use anyhow::Result;
use judge::change::{Condition, Objection, Update, Version};
use scenarios::scenario::Scenario;
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;

const MANIFESTS: &str = include_str!("tests/k8s.yaml");
const COMPOSE: &str = include_str!("tests/compose.yaml");

/// The version `name` of a system in `root`, whose file has `text`, and whose program has `code`.
fn described(root: &Path, name: &str, text: &str, code: &str) -> Result<Description> {
    let stack = programs::Hosting::new(programs::Alone, Vec::new());
    let folder = root.join(name);
    std::fs::create_dir_all(folder.join("app"))?;
    std::fs::write(folder.join("app/web.py"), code)?;
    std::fs::write(folder.join("system.yaml"), text)?;
    let successor = (name == "old").then(|| root.join("new/system.yaml"));
    let selection = Selection { successor, change: Some(Charts::default()), ..Selection::default() };
    let project = Project::read(&folder.join("system.yaml"), &selection)?;
    let origin = folder.join("made.toml").display().to_string();
    let mut scenario = Scenario::parse(project.scenario(&folder).as_bytes(), &origin, &stack)?;
    project.fill_secrets(&mut scenario.secrets);
    let plan = scenarios::planner::plan(&scenario, &stack, None, 0, &[])?;
    Ok(Description::new(plan, project.declared()))
}

/// Compares two versions of a file, of which the new one has this `code`.
fn compared([old, new]: [&str; 2], code: &str) -> Result<Comparison> {
    let root = tempfile::tempdir()?;
    compare(described(root.path(), "old", old, "")?, &described(root.path(), "new", new, code)?, &[])
}

fn edited(text: &str, edits: &[impl AsRef<str>]) -> String {
    edits.chunks(2).fold(text.to_owned(), |text, pair| {
        let [from, to] = [0, 1].map(|at| pair[at].as_ref());
        assert!(text.contains(from), "no `{from}`");
        if from.is_empty() { format!("{text}---\n{to}\n") } else { text.replace(from, to) }
    })
}

/// What `cases.toml` calls the result.
fn verdict(Comparison { change, unapplied, .. }: &Comparison) -> String {
    let holds = |objection: &&Objection| match &objection.condition {
        Condition::Always => true,
        Condition::OldCalls(unit, call) | Condition::NewCalls(unit, call) => {
            unit == "web" && call.port == Some(5432)
        }
        Condition::BeginsToCall(..) => false,
        Condition::Requested(lost, kept) => {
            lost.takes("/notes") && !kept.iter().any(|one| one.takes("/notes"))
        }
    };
    match change.objections.iter().find(holds) {
        Some(Objection { rule, subject, .. }) => format!("{rule:?} {subject}"),
        None if !unapplied.is_empty() => "named".to_owned(),
        None => if change.has_effect() { "applied" } else { "same" }.to_owned(),
    }
}

#[test]
fn the_rules_of_each_platform_hold() {
    #[derive(Deserialize)]
    struct Case {
        #[serde(default)]
        old: Vec<String>,
        new: Vec<String>,
        is: String,
    }
    let all: BTreeMap<String, BTreeMap<String, Case>> =
        toml::from_str(include_str!("tests/cases.toml")).unwrap();
    let mut wrong = Vec::new();
    for (platform, base) in [("k8s", MANIFESTS), ("compose", COMPOSE)] {
        for (name, case) in &all[platform] {
            let old = edited(base, &case.old);
            match compared([&old, &edited(&old, &case.new)], "") {
                Ok(got) if verdict(&got) == case.is => {}
                Ok(got) => {
                    wrong.push(format!("{name}: {} {:?} {:?}", verdict(&got), got.differences, got.unapplied))
                }
                Err(error) => wrong.push(format!("{name}: {error:#}")),
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// Each way to change one field of `value`, with its path: another value, none, or a key that nobody knows.
fn mutations(value: &Value) -> Vec<(String, Value)> {
    let mut all = Vec::new();
    let mut add = |path: String, change: &dyn Fn(&mut Value)| {
        let mut copy = value.clone();
        change(&mut copy);
        all.push((path, copy));
    };
    match value {
        Value::Object(members) => {
            add("/novel".to_owned(), &|copy| copy["novel"] = "a".into());
            for (key, member) in members {
                add(format!("/{key} removed"), &|copy| _ = copy.as_object_mut().unwrap().remove(key));
                mutations(member)
                    .iter()
                    .for_each(|(path, next)| add(format!("/{key}{path}"), &|copy| copy[key] = next.clone()));
            }
        }
        Value::Array(items) => {
            for (at, item) in items.iter().enumerate() {
                mutations(item)
                    .iter()
                    .for_each(|(path, next)| add(format!("/{at}{path}"), &|copy| copy[at] = next.clone()));
            }
        }
        Value::Bool(flag) => all.push((String::new(), (!flag).into())),
        Value::Number(number) => all.push((String::new(), (number.as_u64().unwrap() + 1).into())),
        Value::String(text) if text.starts_with(char::is_numeric) => {
            all.push((String::new(), format!("1{text}").into()))
        }
        other => all.push((String::new(), format!("{}x", other.as_str().unwrap()).into())),
    }
    all
}

#[test]
#[ignore = "slow: it tries many inputs"]
fn a_change_of_any_field_is_applied_inert_or_named_whatever_else_changes() {
    let inert = [
        "/2/metadata/labels",
        "/0/services/web/logging",
        "/0/services/web/labels/team",
        "/0/services/web/labels/novel",
    ];
    let file = |documents: &Value| {
        Vec::from_iter(documents.as_array().unwrap().iter().map(|one| yaml_serde::to_string(one).unwrap()))
            .join("---\n")
    };
    let mut wrong = Vec::new();
    for base in [MANIFESTS, COMPOSE] {
        let documents =
            Value::from_iter(base.split("---\n").map(|text| yaml_serde::from_str::<Value>(text).unwrap()));
        let all = mutations(&documents);
        let root = tempfile::tempdir().unwrap();
        let old = described(root.path(), "old", base, "").unwrap();
        let mut refused = 0;
        // No service has that volume.
        for (path, next) in all.iter().filter(|(path, _)| path != "/0/volumes/spare removed") {
            let new = described(root.path(), "new", &file(next), "");
            let with = |code: &str| {
                std::fs::write(root.path().join("new/app/web.py"), code).unwrap();
                compare(Description::new(old.plan.clone(), old.declared.clone()), new.as_ref().ok()?, &[])
                    .ok()
            };
            let [Some(alone), Some(beside)] = ["", "# next"].map(with) else {
                refused += 1;
                continue;
            };
            let is_inert = alone.inert.is_some() && inert.iter().any(|start| path.starts_with(start));
            let is_unknown = path.ends_with("/novel")
                && !["abels", "annotations", "ata", "selector", "environment"]
                    .iter()
                    .any(|map| path.ends_with(&format!("{map}/novel")) && !path.ends_with("metadata/novel"));
            let is_accounted = match &*verdict(&alone) {
                "same" => is_inert || path.ends_with("annotations/novel") && alone.inert.is_some(),
                "applied" => !is_unknown,
                _ => true,
            };
            let is_hidden = alone.unapplied.iter().any(|line| !beside.unapplied.contains(line))
                || alone.change.objections != beside.change.objections;
            if !is_accounted || is_hidden {
                wrong.push(format!("{path}: {} alone, {} beside code", verdict(&alone), verdict(&beside)));
            }
        }
        assert!(3 * refused < all.len(), "{refused} of {} can't be read", all.len());
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn a_hook_finds_the_configuration_of_its_moment() {
    let edits = ["pass]", "exit()]", "TITLE: Notes", "TITLE: Memos, REGION: north", "old-horse", "new-horse"];
    for (phase, expected) in [
        ("pre-upgrade", &["TITLE=Notes", "token=old-horse-7391"][..]),
        ("post-upgrade", &["REGION=north", "TITLE=Memos", "token=new-horse-7391"]),
    ] {
        let old = MANIFESTS.replace("pre-upgrade", phase);
        let plan = compared([&old, &edited(&old, &edits)], "").unwrap().plan;
        assert_eq!(programs::words(&plan.revealed_settings()["migrate_new.env"]).unwrap(), expected);
        assert!(plan.settings.values().all(|text| !text.contains("horse")));
    }
}

#[test]
fn the_old_pods_of_a_rolling_update_get_the_new_files_of_their_own_config_maps() {
    for (name, expected) in [("name: settings", &["/files/TITLE"][..]), ("name: settings-2", &[])] {
        let new = edited(MANIFESTS, &["Notes", "Memos", "name: settings", name]);
        let change = compared([MANIFESTS, &new], "# next").unwrap().change;
        assert_eq!(change.units[0].groups[&Version::New].containers[0].pushed, expected);
    }
}

#[test]
fn a_restriction_is_simulated_or_noted() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("k8s.yaml");
    std::fs::write(&file, MANIFESTS).unwrap();
    let project = Project::read(&file, &Selection::default()).unwrap();
    let note =
        "ignored keys: `securityContext.runAsNonRoot` of web; `volumes.scratch.emptyDir.sizeLimit` of web";
    assert!(project.notes.contains(&note.to_owned()), "{:?}", project.notes);
    assert!(project.scenario(folder.path()).contains("read-only = \"/\"\nwritable = \"/tmp\"\n"));
}

#[test]
fn an_unknown_field_is_refused_unless_the_deployed_manifests_have_one() {
    let edits = ["backoffLimit: 2", "backoffLimit: 2\n  novel: a"];
    let lenient = edited(MANIFESTS, &["serviceName: db", "serviceName: db\n  future: a"]);
    for (old, expected) in [(MANIFESTS, "Refused Job/migrate"), (&lenient, "named")] {
        let got = compared([old, &edited(old, &edits)], "").unwrap();
        assert_eq!(verdict(&got), expected);
        assert!(got.unvalidated.is_some());
    }
    assert_eq!(compared([MANIFESTS, &edited(MANIFESTS, &["Notes", "Memos"])], "").unwrap().unvalidated, None);
    let fewer = edited(MANIFESTS, &["backoffLimit: 2", ""]);
    assert!(compared([MANIFESTS, &fewer], "").unwrap().unvalidated.is_some(), "the field may be required");
}

fn update_of(comparison: &Comparison, name: &str) -> Update {
    comparison.change.units.iter().find(|unit| unit.name == name).unwrap().update
}

#[test]
fn compose_stops_a_container_first_unless_the_team_or_its_update_config_says_otherwise() {
    let rolling = |first, unavailable| Update::Rolling { first, unavailable };
    for (config, rollout, expected) in [
        ("", "", Update::Recreate),
        ("", "rollout: rolling", rolling(1, 0)),
        ("update_config: {order: start-first, parallelism: 2},", "", rolling(2, 0)),
        ("update_config: {parallelism: 2},", "", rolling(2, 2)),
        ("update_config: {order: start-first},", "rollout: downtime", Update::Recreate),
    ] {
        let old = format!(
            "x-hogwash: {{{rollout}}}
services: {{web: {{image: python, command: python3 a.py, ports: [80], deploy: {{{config} replicas: 3}}}}}}"
        );
        let got = compared([&old, &edited(&old, &["a.py", "b.py"])], "").unwrap();
        assert_eq!(
            (update_of(&got, "web"), got.change.stops_first),
            (expected, expected == Update::Recreate),
            "{old}"
        );
    }
}

#[test]
fn a_one_off_service_runs_again_if_it_has_changed_or_a_store_is_replaced() {
    let old = "services:
  db: {image: 'postgres:15', environment: {POSTGRES_HOST_AUTH_METHOD: trust, TZ: UTC}}
  migrate: {image: python, command: python3 migrate.py}
  web: {image: python, command: python3 web.py, depends_on: {migrate: {condition: service_completed_successfully}}}";
    for (edit, expected) in [
        (["web.py", "app.py"], Update::Never),
        (["migrate.py", "schema.py"], Update::Recreate),
        (["UTC", "CET"], Update::Recreate),
    ] {
        let got = compared([old, &edited(old, &edit)], "").unwrap();
        assert_eq!(update_of(&got, "migrate"), expected, "{edit:?}");
    }
}

#[test]
fn a_deployment_of_one_replica_rolls_and_its_liveness_probe_gets_at_most_half_an_hour() {
    for (delay, expected) in [("60", 120), ("7200", 1800)] {
        let old = edited(
            MANIFESTS,
            &["replicas: 2", "replicas: 1", "DelaySeconds: 60", &format!("DelaySeconds: {delay}")],
        );
        let got = compared([&old, &old], "# next").unwrap();
        assert_eq!(update_of(&got, "web"), Update::Rolling { first: 1, unavailable: 0 });
        assert_eq!(got.change.units[0].groups[&Version::New].liveness_seconds, expected);
    }
}

/// The change of the commands of `api` and `worker`, with these `keys` in `x-hogwash`.
fn with_keys(keys: &str) -> Result<judge::change::Change> {
    let old = format!(
        "x-hogwash: {{{keys}}}
services: {{api: {{image: python, command: python3 a.py, ports: [80]}}, worker: {{image: python, command: python3 a.py}}}}"
    );
    Ok(compared([&old, &edited(&old, &["a.py", "b.py"])], "")?.change)
}

#[test]
fn services_roll_out_in_any_order_unless_the_team_names_one() {
    let steps = |keys| {
        let change = with_keys(keys).unwrap();
        let names =
            |step: Vec<usize>| Vec::from_iter(step.iter().map(|at| &*change.units[*at].name)).join("+");
        Vec::from_iter(change.steps(|_| true).into_iter().map(names))
    };
    assert_eq!(steps(""), ["api+worker"]);
    assert_eq!(steps("rollout-order: 'worker, api'"), ["worker", "api"]);
    assert_eq!(steps("rollout-order: 'api, worker'"), ["api", "worker"]);
    assert!(with_keys("rollout-order: web").unwrap_err().to_string().contains("isn't one of api, worker"));
}

#[test]
fn require_takes_the_words_of_the_manual_and_no_others() {
    use judge::change::Requirement::{KnownValues, Links, NoWaits, Resume, Rollback};
    let required = |keys| with_keys(keys).map(|change| Vec::from_iter(change.required)).ok();
    assert_eq!(required(""), Some(Vec::new()));
    let all = required("require: 'rollback, resume, no-waits, links, known-values'");
    assert_eq!(all, Some(vec![Rollback, Resume, NoWaits, Links, KnownValues]));
    assert_eq!(required("require: speed"), None);
}

#[test]
fn another_number_of_replicas_replaces_all_of_them() {
    let old = "services: {web: {image: python, command: python3 a.py, ports: [80], deploy: {replicas: 2}}}";
    let update =
        |replicas| update_of(&compared([old, &edited(old, &["replicas: 2", replicas])], "").unwrap(), "web");
    assert_eq!(["replicas: 2", "replicas: 3"].map(update), [Update::Never, Update::Recreate]);
}
