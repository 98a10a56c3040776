//! Disguised harnesses around a Redis that counts orders. Its bugs are model-made.

use crate::survive::is_missing;
use sim::rng::Stream;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::process::Command;

/// Each system has one way to put its template in place, and half of the others.
const PLACES: [&str; 3] = ["mounted", "copied-at-start", "linked"];
const OTHERS: [&str; 12] = [
    "comment",
    "names",
    "health-port",
    "second-template",
    "helper-and-data",
    "slow-driver",
    "json-shape",
    "child",
    "exit-code",
    "eventually",
    "serial",
    "watcher",
];
const TEMPLATES: &str = "/opt/antithesis/test/v1";

/// The script of the server. Its bugs show after a restart: it forgets orders, or blocks all writes.
fn server(bug: &str) -> String {
    let durable = if bug == "forgets" { "no" } else { "yes" };
    let block = "[ -e /started ] && (until redis-cli -e CLIENT PAUSE 9999999 WRITE; do sleep 0.1; done) &";
    format!(
        "{}\nsleep 0.01; touch /started\nexec redis-server --protected-mode no --save '' --appendonly {durable} --appendfsync always",
        if bug == "blocks" { block } else { "" }
    )
}

/// The compose file, and the scripts by their paths.
fn system(bug: &str, disguises: &[&str]) -> (String, Vec<(String, String)>) {
    let has = |disguise| disguises.contains(&disguise);
    let either = |disguise, with: &str, without: &str| if has(disguise) { with } else { without }.to_owned();
    let [db, workload, main] =
        if has("names") { ["vault", "tester", "shop"] } else { ["db", "workload", "main"] };
    let report = |message: &str| {
        format!("echo \"{}\" >> $ANTITHESIS_OUTPUT_DIR/sdk.jsonl", message.replace('"', "\\\""))
    };
    let assertion = report(&either(
        "json-shape",
        r#" { "at": 1, "antithesis_assert" : {"condition":$holds, "details":{"rate":NaN}, "id":"counted", "assert_type":"always", "hit":true}}"#,
        r#"{"antithesis_assert": {"hit": true, "must_hit": true, "assert_type": "always", "message": "counted", "condition": $holds}}"#,
    ));
    let wait = format!("until timeout 2 redis-cli -e -h {db} PING; do sleep 1; done");
    let order = format!(
        "{}{}redis-cli -h {db} INCR orders | grep '^[0-9]' >> /confirmed\nsleep 0.5",
        either("slow-driver", "sleep 2; ", ""),
        either("child", "timeout 9999 ", "")
    );
    let check = format!(
        "{wait}; touch /confirmed; counted=$(redis-cli -h {db} GET orders)\n\
         [ ${{counted:-0}} -ge $(wc -l < /confirmed) ] && holds=true || holds=false\n{}",
        either("exit-code", "$holds", &assertion)
    );
    let mut commands = vec![
        (format!("{main}/{}_driver_order", either("serial", "serial", "parallel")), order),
        (format!("{main}/{}_count", either("eventually", "eventually", "finally")), check),
    ];
    let ping = format!("timeout 2 redis-cli -h {db} PING; sleep 1");
    commands.extend(has("second-template").then(|| ("pings/parallel_driver_ping".to_owned(), ping.clone())));
    commands.extend(has("watcher").then(|| (format!("{main}/anytime_ping"), ping)));
    commands.extend(has("helper-and-data").then(|| (format!("{main}/helper_finally"), "exit 1".to_owned())));
    let entry = format!(
        "{}\n{wait}\n{}\n{}\nexec sleep 9999",
        either("copied-at-start", &format!("mkdir -p {TEMPLATES}; cp -R /suite/* {TEMPLATES}"), ""),
        report(
            r#"{"antithesis_assert": {"hit": true, "must_hit": true, "assert_type": "reachability", "message": "up"}}"#
        ),
        report(r#"{"antithesis_setup": {"status": "complete"}}"#),
    );
    let mounts = match disguises[0] {
        "mounted" => format!("'./suite:{TEMPLATES}'"),
        "linked" => format!("'./suite:/suite', './links:{TEMPLATES}'"),
        _ => "'./suite:/suite'".to_owned(),
    };
    let compose = format!(
        "{}services:\n  {db}: {{ command: /srv/server, volumes: ['./bin:/srv'], expose: [6379]{} }}\n  \
         {workload}: {{ command: /srv/entry, volumes: ['./bin:/srv', {mounts}], depends_on: [{db}] }}\n",
        either("comment", "# com.antithesis.exclude_from_faults: all\n# appendonly no\n", ""),
        either(
            "health-port",
            ", healthcheck: { test: [CMD, redis-cli, ping], interval: 10s }, ports: [8081]",
            ""
        ),
    );
    let programs = [("bin/server".to_owned(), server(bug)), ("bin/entry".to_owned(), entry)];
    (
        compose,
        commands
            .into_iter()
            .map(|(path, script)| (format!("suite/{path}"), script))
            .chain(programs)
            .collect(),
    )
}

/// The exit code of `fuzz`, and what it prints.
fn fuzz(bug: &str, disguises: &[&str]) -> (i32, String) {
    let folder = tempfile::tempdir().unwrap();
    let (root, (compose, scripts)) = (folder.path(), system(bug, disguises));
    std::fs::write(root.join("compose.yaml"), compose).unwrap();
    for (path, script) in scripts {
        let path = root.join(path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(&path, format!("#!/bin/sh\n{script}\n")).unwrap();
        std::fs::set_permissions(path, PermissionsExt::from_mode(0o755)).unwrap();
    }
    std::fs::create_dir(root.join("links")).unwrap();
    for template in root.join("suite").read_dir().unwrap().flatten() {
        let name = template.file_name();
        symlink(format!("/suite/{}", name.display()), root.join("links").join(name)).unwrap();
        if disguises.contains(&"helper-and-data") {
            std::fs::write(template.path().join("first_rows.csv"), "1,2\n").unwrap();
        }
    }
    let output = Command::new(env!("CARGO_BIN_EXE_hogwash"))
        .args(["fuzz", "compose.yaml", "--jobs=1", "--fail-fast", "--base=0", "--set=workload.drive-for=10s"])
        .args(["--seeds", if bug == "none" { "4" } else { "30" }])
        .envs([("HOGWASH_ENGINE", "none"), ("HOGWASH_SHRINK_FOR", "0s")])
        .current_dir(root)
        .output()
        .unwrap();
    (
        output.status.code().unwrap(),
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned(),
    )
}

#[test]
#[ignore = "slow: it fuzzes eighteen harnesses"]
fn no_disguise_turns_the_verdict_on_a_harness_into_its_opposite() {
    needs_programs!();
    if is_missing("redis") {
        return;
    }
    let seed = std::env::var("HOGWASH_DISGUISES").map_or(0, |seed| seed.parse().unwrap());
    let (mut others, mut wrong, mut unjudged) = (OTHERS, Vec::new(), 0);
    let mut rng = Stream::named(seed, "disguises");
    for number in 0..super::SYSTEMS {
        // Each pair has each disguise once.
        if number % 2 == 0 {
            rng.shuffle(&mut others);
        }
        let mut disguises = vec![PLACES[number % 3]];
        disguises.extend(others.into_iter().skip(number % 2).step_by(2));
        for (bug, right, word) in [("none", 0, "passed"), ("forgets", 1, "count"), ("blocks", 1, "a timeout")]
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
    eprintln!("{unjudged} of {} aren't judged", 3 * super::SYSTEMS);
    assert!(wrong.is_empty() && unjudged <= super::SYSTEMS / 2, "{}", wrong.join("\n"));
}
