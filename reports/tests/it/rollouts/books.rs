//! A "yes" needs a step that could have noticed each difference. Each planted change has a correct twin.

use super::Place;
use std::process::Command;

const SURVIVE: &str = "survive new.yaml --from old.yaml --jobs 1";
const YES: &str = "Can it roll out? yes";
const NOT_KNOWN: &str = "Can it roll out? not judged";

const REDIS: &str = "name: store
volumes: { data: }
services:
  db:
    image: redis
    restart: always
    ports: ['6379:6379']
    volumes: ['data:/srv']
    command: redis-server --dir /srv --appendonly yes --appendfsync always --loglevel notice
";

const PIPELINE: &str = "name: shop
x-hogwash: { poison-messages: false, effects-within: 30s }
x-redis: &redis { image: redis, restart: always, command: redis-server --appendonly yes --appendfsync always }
x-own: &own { restart: always, init: true, volumes: ['./app.py:/app.py'], depends_on: [broker, db] }
services:
  broker: *redis
  db: *redis
  producer: { <<: *own, command: python3 -u /app.py produce, environment: { SENDS: key } }
  consumer: { <<: *own, command: python3 -u /app.py consume, environment: { READS: key, ACKS: late, STORES: '1' } }
";
const APP: &str = include_str!("../../files/changed-pipeline.py");

/// A place with two versions; `None` if the host lacks Redis.
fn change(old: &str, [from, to]: [&str; 2]) -> Option<Place> {
    assert!(old.contains(from), "{from}");
    Place::for_program(
        "redis-server",
        &[("old.yaml", old), ("new.yaml", &old.replace(from, to)), ("app.py", APP)],
    )
}

/// Asserts that the change is not known for this `reason`, and that the line which the result names accepts it.
fn accept(place: &Place, reason: &str) {
    let said = place.expect(SURVIVE, 4, &[NOT_KNOWN, reason]);
    let setting = said.split_once("--set '").unwrap().1.split_once('\'').unwrap().0;
    let words = Vec::from_iter(SURVIVE.split(' ').chain(["--set", setting]));
    place.expect_words(&words, 0, &[YES, "Accepted:"]);
}

#[test]
fn a_rollout_meets_a_power_loss() {
    needs_programs!();
    let Some(place) = change(REDIS, ["always --log", "no --log"]) else { return };
    place.expect(SURVIVE, 1, &["Can it roll out? no", "if the power fails", "appendfsync"]);
}

#[test]
#[ignore = "slow: it makes several rollouts"]
fn a_change_that_does_nothing_gets_a_clean_yes_also_if_both_versions_lose_writes_with_the_power() {
    needs_programs!();
    for old in [REDIS, &REDIS.replace("always --log", "no --log")] {
        let Some(place) = change(old, ["notice", "warning"]) else { return };
        let said = place.expect(SURVIVE, 0, &[YES, "rolled back? yes", "not with a power loss"]);
        assert!(!said.contains("Warning:"), "{said}");
    }
}

#[test]
#[ignore = "slow: it makes several rollouts"]
fn a_new_container_has_only_the_volumes_of_the_old_one() {
    needs_programs!();
    let Some(place) = change(&REDIS.replace("--dir /srv", "--dir /"), ["notice", "warning"]) else { return };
    place.expect(SURVIVE, 1, &["Can it roll out? no", "outside its volumes"]);
    // The volume may move with the data.
    let Some(place) = change(REDIS, ["/srv", "/store"]) else { return };
    place.expect(SURVIVE, 0, &[YES, "rolled back? yes"]);
}

#[test]
#[ignore = "slow: it makes several rollouts"]
fn what_no_step_could_notice_is_not_known_until_a_line_accepts_that_difference() {
    needs_programs!();
    let bitnami = "name: store\nservices:\n  db:\n    image: bitnami/redis\n    restart: always\n    \
        environment: { ALLOW_EMPTY_PASSWORD: 'yes', REDIS_EXTRA_FLAGS: --appendfsync always, TEAM: a }\n";
    for (old, edit, reason) in [
        (bitnami, ["'yes'", "'no'"], "ALLOW_EMPTY_PASSWORD"),
        (REDIS, ["restart: always", "restart: on-failure"], "`restart`"),
        (REDIS, ["'6379:", "'6380:"], "no longer publishes"),
    ] {
        let Some(place) = change(old, edit) else { return };
        accept(&place, reason);
        place.expect(&format!("{SURVIVE} --set workload.accept-changes=db"), 4, &[NOT_KNOWN, "Spent:"]);
    }
    let Some(place) = change(bitnami, ["always, TEAM: a", "always --hz 5, TEAM: b"]) else { return };
    place.expect(SURVIVE, 0, &[YES]);
}

#[test]
#[ignore = "slow: it makes several rollouts"]
fn a_new_certificate_is_verified_if_the_old_one_verifies() {
    needs_programs!();
    let tls = "--port 0 --tls-port 6379 --tls-cert-file /tls/own.pem --tls-key-file /tls/own.key --tls-auth-clients no";
    let old = REDIS.replace("--loglevel notice", tls).replace("/srv']", "/srv', './old:/tls']");
    let Some(place) = change(&old, ["./old", "./new"]) else { return };
    let make = |name: &str, hosts: &str, authority: &str| {
        let signer = format!("-CA {authority}.pem -CAkey {authority}.key -addext basicConstraints=CA:FALSE");
        let signer = if authority.is_empty() { "" } else { &signer };
        let script = format!(
            "mkdir -p old new && openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 9 -subj /CN={} \
             -addext subjectAltName={hosts} -keyout {name}.key -out {name}.pem {signer}",
            name.replace('/', "-")
        );
        assert!(
            Command::new("sh")
                .args(["-c", &script])
                .current_dir(place.0.path())
                .output()
                .unwrap()
                .status
                .success()
        );
    };
    ["old/ca", "other"].iter().for_each(|name| make(name, "DNS:authority", ""));
    make("old/own", "DNS:db,DNS:db.example", "old/ca");
    for (hosts, authority, code, text) in [
        ("DNS:db,DNS:db.example,DNS:more", "old/ca", 0, YES),
        ("DNS:db.example", "old/ca", 1, "isn't valid for `db`"),
        ("DNS:db,DNS:db.example", "other", 1, "doesn't vouch"),
        ("DNS:db", "old/ca", 4, "lacks `db.example`"),
    ] {
        make("new/own", hosts, authority);
        place.expect(SURVIVE, code, &[text]);
    }
    ["old/own", "new/own"].iter().for_each(|name| make(name, "DNS:db", ""));
    accept(&place, "self-signed");
}

#[test]
#[ignore = "slow: it makes several rollouts"]
fn a_route_that_can_no_longer_be_followed_is_no_yes() {
    needs_programs!();
    let renamed = ["SENDS: key", "SENDS: number"];
    let Some(place) = change(PIPELINE, renamed) else { return };
    place.expect(SURVIVE, 1, &["Can it roll out? no", "lose their effect", "SENDS"]);
    let Some(place) = change(&PIPELINE.replace("READS: key", "READS: key number"), renamed) else { return };
    accept(&place, "can't follow");
    let Some(place) = change(PIPELINE, ["SENDS: key", "SENDS: key number"]) else { return };
    place.expect(SURVIVE, 0, &[YES]);
}

#[test]
#[ignore = "slow: it makes several rollouts"]
fn harm_that_the_old_version_has_too_is_compared_by_its_amount() {
    needs_programs!();
    // A consumer that loses messages needs the usual wait to show that it has no backlog.
    let old = PIPELINE.replace("ACKS: late", "ACKS: early").replace(", effects-within: 30s", "");
    let Some(place) = change(&old, ["STORES: '1'", "STORES: '0.5'"]) else { return };
    place.expect(SURVIVE, 1, &["Can it roll out? no", "`messages` is violated"]);
    let Some(place) = change(&old, ["STORES: '1'", "STORES: '1.0'"]) else { return };
    place.expect(SURVIVE, 0, &[YES, "also without the change"]);
}

#[test]
fn a_change_that_no_run_has_or_reaches_is_listed() {
    needs_programs!();
    let pipeline = PIPELINE.replace("&own {", "&own { image: 'python:3.13',");
    let limited = format!("{REDIS}    cpus: 1\n");
    for (old, edit, text) in [
        (&*pipeline, ["python:3.13", "python:2.7"], "not applied: the image of consumer"),
        (&*limited, ["cpus: 1", "cpus: 0.01"], "not applied: db: its cores and memory"),
        (REDIS, ["notice", "notice --maxmemory 16mb"], "not judged: `maxmemory` of db is a limit"),
        (REDIS, ["notice", "notice --protected-mode yes"], "not judged: hogwash overrides `protected-mode`"),
    ] {
        let Some(place) = change(old, edit) else { return };
        place.expect(&format!("{SURVIVE} --list"), 0, &[text]);
    }
}

#[test]
#[ignore = "slow: it makes several rollouts"]
fn the_operator_runs_a_health_check_for_which_no_service_waits() {
    needs_programs!();
    let old = format!("{REDIS}    healthcheck: {{ test: redis-cli -p 6379 ping }}\n");
    for (check, code, text) in [
        ("redis-cli -p 6380", 1, "doesn't pass its health check"),
        ("redis-client -p 6379", 4, "the host lacks a program"),
        ("redis-cli -h db", 0, YES),
    ] {
        let Some(place) = change(&old, ["redis-cli -p 6379", check]) else { return };
        place.expect(SURVIVE, code, &[text]);
    }
}

#[test]
#[ignore = "slow: it makes several rollouts"]
fn the_change_of_a_program_that_the_load_does_not_check_is_not_judged() {
    needs_programs!();
    let old =
        format!("{PIPELINE}  sessions: {{ image: redis, command: redis-server --appendonly yes --hz 9 }}\n");
    let Some(place) = change(&old, ["yes --hz 9", "no"]) else { return };
    accept(&place, "checks the work of sessions");
}

#[test]
#[ignore = "slow: it makes several rollouts"]
fn the_new_version_meets_faults_that_are_aimed_at_its_messages() {
    needs_programs!();
    let Some(place) = change(PIPELINE, ["ACKS: late", "ACKS: first"]) else { return };
    place.expect(SURVIVE, 1, &["Can it roll out? no", "if faults hit the new version", "ACKS"]);
}

#[test]
#[ignore = "slow: it makes several rollouts"]
fn a_consumer_with_other_habits_is_not_blamed() {
    needs_programs!();
    let Some(place) = change(PIPELINE, ["ACKS: late", "ACKS: late, KEYS: sent"]) else { return };
    accept(&place, "in place of");
    let Some(place) = change(PIPELINE, ["ACKS: late", "ACKS: late, RESTS: '8'"]) else { return };
    place.expect(SURVIVE, 0, &[YES]);
}

#[test]
#[ignore = "slow: it makes several rollouts"]
fn what_the_new_version_loses_at_a_stop_is_no_mere_harm_of_the_rollback() {
    needs_programs!();
    let old = REDIS.replace("--appendonly yes --appendfsync always", "--save '60 1'");
    let Some(place) = change(&old, ["'60 1'", "''"]) else { return };
    place.expect(SURVIVE, 1, &["Can it roll out? no", "restarts after the rollout"]);
}
