//! A disguise is a harmless change of a system. No disguised bug may pass, and no disguised twin may fail.
#![expect(clippy::unwrap_used, reason = "a test ends where it cannot go on")]
#![expect(clippy::disallowed_methods, reason = "tests write files of the machine")]

mod adapters;
mod harnesses;
mod rollouts;
mod suites;

use crate::survive::is_missing;
use sim::rng::Stream;
use std::process::Command;

const APP: &str = include_str!("../files/disguised.py");
/// Each system has one carrier and one payload, and a share of the others.
const CARRIERS: [&str; 3] = ["stream", "scripts", "own-protocol"];
const PAYLOADS: [&str; 3] = ["json", "envelope", "form"];
const OTHERS: [&str; 11] = [
    "comment",
    "names",
    "health-port",
    "second-flow",
    "shared-table",
    "serial",
    "slow-poll",
    "one-store",
    "list",
    "recent",
    "filter",
];
const SYSTEMS: usize = 6;
/// One more system has these, since TLS hides all other disguises of its flow.
const ENCRYPTED: [&str; 4] = ["stream", "json", "second-flow", "tls"];
const WITH_TLS: &str = "fsync always --tls-port 6380 --tls-cert-file /tls.pem --tls-key-file /tls.pem --tls-auth-clients no, \
    volumes: ['./tls.pem:/tls.pem']";

fn compose(bug: &str, disguises: &[&str]) -> String {
    let has = |disguise| disguises.contains(&disguise);
    let redis =
        "{ image: redis, restart: always, command: redis-server --appendonly yes --appendfsync always }";
    let program = |words: &str, after: &str| {
        format!(
            "{{ restart: always, command: python3 -S /app.py {words}, volumes: ['./app.py:/app.py'], depends_on: [{after}], \
             environment: {{ BUG: {bug}, DISGUISES: {} }} }}",
            disguises.join(" ")
        )
    };
    let [producer, consumer] = if has("names") { ["till", "mailer"] } else { ["producer", "consumer"] };
    let own = |(name, words): (&str, &str)| format!("  {name}: {}\n", program(words, "queue, db"));
    let second = [("refunds", "produce refunds"), ("refunder", "consume refunds")]
        .into_iter()
        .filter(|_| has("second-flow"));
    format!(
        "{}name: shop\nservices:\n  queue: {}\n  db: {redis}\n{}x-hogwash: {{ poison-messages: false, second-consumer: false{} }}\n",
        if has("comment") { "# appendfsync no\n# ports: ['80:80']\n" } else { "" },
        match () {
            () if has("own-protocol") => program("carry", ""),
            () if has("tls") => redis.replace("fsync always", WITH_TLS),
            () => redis.to_owned(),
        },
        String::from_iter([(producer, "produce"), (consumer, "consume")].into_iter().chain(second).map(own)),
        // It keeps all in memory.
        if has("own-protocol") { ", managed: queue" } else { "" },
    )
}

/// The exit code of `fuzz`, and what it prints.
fn fuzz(bug: &str, disguises: &[&str]) -> (i32, String) {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("app.py"), APP).unwrap();
    std::fs::write(folder.path().join("compose.yaml"), compose(bug, disguises)).unwrap();
    if disguises.contains(&"tls") {
        let request =
            "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=queue -keyout -";
        let pem = Command::new("openssl").args(request.split(' ')).output().unwrap().stdout;
        std::fs::write(folder.path().join("tls.pem"), pem).unwrap();
    }
    let output = Command::new(env!("CARGO_BIN_EXE_hogwash"))
        .args(["fuzz", "compose.yaml", "--jobs", "1", "--fail-fast", "--set", "workload.effects-within=50s"])
        .args(["--seeds", if bug == "none" { "3" } else { "9" }])
        .envs([("HOGWASH_ENGINE", "none"), ("HOGWASH_SHRINK_FOR", "0s")])
        .current_dir(&folder)
        .output()
        .unwrap();
    (
        output.status.code().unwrap(),
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned(),
    )
}

#[test]
#[ignore = "slow: it fuzzes twenty-one pipelines"]
fn no_disguise_turns_the_verdict_on_a_pipeline_into_its_opposite() {
    needs_programs!();
    if is_missing("redis") {
        return;
    }
    let seed = std::env::var("HOGWASH_DISGUISES").map_or(0, |seed| seed.parse().unwrap());
    let (mut others, mut wrong, mut unjudged) = (OTHERS, Vec::new(), 0);
    let mut rng = Stream::named(seed, "disguises");
    let mut systems = vec![ENCRYPTED.to_vec()];
    for number in 0..SYSTEMS {
        // Each round of three has each disguise once.
        if number % CARRIERS.len() == 0 {
            rng.shuffle(&mut others);
        }
        let mut disguises = vec![CARRIERS[number % 3], PAYLOADS[(number + number / 3) % 3]];
        let fits = |other: &&str| *other != "one-store" || CARRIERS[number % 3] != "own-protocol";
        disguises.extend(others.into_iter().skip(number % 3).step_by(3).filter(fits));
        systems.push(disguises);
    }
    for disguises in systems {
        for (bug, right, word) in
            [("none", 0, "nothing lost"), ("early", 1, "is lost"), ("twice", 1, "is doubled")]
        {
            let (code, text) = fuzz(bug, &disguises);
            eprintln!("{bug} in {disguises:?}: exit code {code}");
            if code == 4 {
                eprintln!("{text}");
                unjudged += 1;
            } else if code != right || !text.contains(word) {
                wrong.push(format!("{bug} in {disguises:?}:\n{text}"));
            }
        }
    }
    eprintln!("{unjudged} of {} aren't judged", 3 * (SYSTEMS + 1));
    assert!(wrong.is_empty() && unjudged <= SYSTEMS, "{}", wrong.join("\n"));
}
