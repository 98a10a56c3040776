//! The disguises of a rollout. Both versions wear the same ones, and the new one has a model-made bug or a harmless change.

use super::{APP, OTHERS, PAYLOADS, compose};
use crate::survive::is_missing;
use sim::rng::Stream;
use std::process::Command;

/// Each store has its settings in one place, and a share of the other disguises.
const PLACES: [&str; 4] = ["flags", "file", "environment", "inline-config"];
const OF_STORES: [&str; 12] = [
    "comment",
    "names",
    "health-check",
    "key-order",
    "flow-style",
    "anchor",
    "port",
    "password",
    "labels",
    "exporter",
    "anonymous-volume",
    "second-change",
];

/// The name and the text of each file of a version.
type Files = Vec<(&'static str, String)>;
/// Makes those for a change and disguises.
type Version = fn(&str, &[&str]) -> Files;

/// A Redis in the version `change`.
fn store(change: &str, disguises: &[&str]) -> Files {
    let has = |disguise| disguises.contains(&disguise);
    let (name, port) =
        (if has("names") { "ledger" } else { "db" }, if has("port") { "7001" } else { "6379" });
    let mut settings = vec![
        ("port", port),
        ("appendonly", "yes"),
        ("appendfsync", if change == "unsynced" { "no" } else { "always" }),
        ("bind", if change == "local" { "127.0.0.1" } else { "0.0.0.0" }),
        ("hz", if change == "none" { "5" } else { "10" }),
    ];
    settings.extend(has("password").then_some(("requirepass", "open-sesame")));
    settings.extend((has("second-change") && change != "old").then_some(("loglevel", "warning")));
    let written = |write: &dyn Fn(&str, &str) -> String| {
        String::from_iter(settings.iter().map(|(name, value)| write(name, value)))
    };
    let comment = if has("comment") { "# appendfsync no\n# maxmemory 1mb\n" } else { "" };
    let lines = comment.to_owned() + &written(&|name, value| format!("{name} {value}\n"));
    let (mut top, mut volumes) =
        (String::new(), vec![if has("anonymous-volume") { "/data" } else { "data:/data" }]);
    let mut keys = vec![if has("anchor") { "<<: *usual" } else { "image: redis" }.to_owned()];
    if has("flags") {
        keys.push(format!("command: redis-server{}", written(&|name, value| format!(" --{name} {value}"))));
    } else if has("environment") {
        let flags = written(&|name, _| format!(" --{name} $${}", name.to_uppercase()));
        let variables = written(&|name, value| format!("{}: '{value}', ", name.to_uppercase()));
        keys.extend([
            format!("command: [sh, -c, 'exec redis-server{flags}']"),
            format!("environment: {{ {variables}}}"),
        ]);
    } else {
        keys.push("command: [redis-server, /redis.conf]".to_owned());
        volumes.extend(has("file").then_some("./redis.conf:/redis.conf"));
    }
    if has("inline-config") {
        top = format!("configs: {{ own: {{ content: {lines:?} }} }}\n");
        keys.push("configs: [{ source: own, target: /redis.conf }]".to_owned());
    }
    keys.extend(["restart: always".to_owned(), format!("volumes: {volumes:?}")]);
    keys.extend(has("health-check").then(|| format!("healthcheck: {{ test: redis-cli -p {port} ping }}")));
    keys.extend(has("labels").then(|| format!("labels: {{ release: {change} }}")));
    if has("key-order") && change != "old" {
        keys.reverse();
    }
    let body = match has("flow-style") {
        true => format!(" {{ {} }}", keys.join(", ")),
        false => String::from_iter(keys.iter().map(|key| format!("\n    {key}"))),
    };
    let exporter = has("exporter").then(|| {
        let pings = format!("while sleep 5; do redis-cli -h {name} -p {port} ping; done");
        format!("  meter: {{ restart: always, depends_on: [{name}], command: [sh, -c, '{pings}'] }}\n")
    });
    let file = format!(
        "{comment}name: store\nx-usual: &usual {{ image: redis }}\nvolumes: {{ data: }}\n{top}services:\n  {name}:{body}\n{}",
        exporter.unwrap_or_default()
    );
    vec![("compose.yaml", file), ("redis.conf", lines)]
}

/// The pipeline in the version `change`.
fn pipeline(change: &str, disguises: &[&str]) -> Files {
    let file = compose(change, disguises).replace("x-hogwash: {", "x-hogwash: { effects-within: 30s,");
    vec![("compose.yaml", file), ("app.py", APP.to_owned())]
}

/// The exit code of the rollout between two `versions`, and what it prints.
fn roll(versions: [Files; 2]) -> (i32, String) {
    let folder = tempfile::tempdir().unwrap();
    for (version, files) in ["old", "new"].into_iter().zip(versions) {
        let own = folder.path().join(version);
        std::fs::create_dir(&own).unwrap();
        files.iter().for_each(|(name, text)| std::fs::write(own.join(name), text).unwrap());
    }
    let output = Command::new(env!("CARGO_BIN_EXE_hogwash"))
        .args(["test", "new", "--from", "old", "--jobs", "1"])
        .env("HOGWASH_ENGINE", "none")
        .current_dir(&folder)
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    (output.status.code().unwrap(), text)
}

#[test]
#[ignore = "slow: it rehearses fifteen rollouts"]
fn no_disguise_turns_the_verdict_on_a_rollout_into_its_opposite() {
    needs_programs!();
    if is_missing("redis") {
        return;
    }
    let seed = std::env::var("HOGWASH_DISGUISES").map_or(0, |seed| seed.parse().unwrap());
    let mut rng = Stream::named(seed, "disguises/rollouts");
    let (mut of_stores, mut of_pipelines, mut payloads) = (OF_STORES, OTHERS, PAYLOADS);
    rng.shuffle(&mut of_pipelines);
    rng.shuffle(&mut payloads);
    let mut systems: Vec<(Version, _, Vec<_>)> = Vec::new();
    // Each pair of systems has each disguise once.
    for (number, place) in PLACES.into_iter().enumerate() {
        if number % 2 == 0 {
            rng.shuffle(&mut of_stores);
        }
        let share = of_stores.into_iter().skip(number % 2).step_by(2);
        systems.push((store, ["unsynced", "local"], share.chain([place]).collect()));
    }
    // One pipeline costs more than all stores.
    let share = of_pipelines.into_iter().step_by(2).chain(["stream", payloads[0]]);
    systems.push((pipeline, ["early", "twice"], share.collect()));
    let (mut wrong, mut unjudged) = (Vec::new(), 0);
    for (version, [one, other], disguises) in &systems {
        for (change, right, word) in [("none", 0, "yes"), (*one, 1, "no"), (*other, 1, "no")] {
            let (code, text) = roll(["old", change].map(|own| version(own, disguises)));
            eprintln!("{change} in {disguises:?}: exit code {code}");
            if code == 4 {
                eprintln!("{text}");
                unjudged += 1;
            } else if code != right || !text.contains(&format!("Can it roll out? {word}")) {
                wrong.push(format!("{change} in {disguises:?}:\n{text}"));
            }
        }
    }
    eprintln!("{unjudged} of {} rollouts aren't judged", 3 * systems.len());
    assert!(wrong.is_empty() && unjudged <= systems.len(), "{}", wrong.join("\n"));
}
