//! The stages of a rehearsal are questions: they shard, and continue after an interruption.

use super::Project;

#[test]
#[ignore = "slow: it rehearses changes"]
fn the_family_of_rollouts_selects_the_stages() {
    needs_programs!();
    let Some(project) = Project::new("") else { return };
    let script = r#"cp -R "$CONTACTS"/new/. .; hogwash survive --from HEAD --only rollouts"#;
    project.run(script, 1, &["Can it roll out? no", "while both versions of web serve"]);
}

const RELEASE: &str = r#"cp -R "$CONTACTS"/new/. ."#;
/// Prints the ID and the outcome of each answer in the file `../out`, and the three answers.
const RESULT: &str = r#"python3 -c 'import json
lines = [json.loads(line) for line in open("../out")]
print(sorted((one["id"], one["outcome"]) for one in lines if one["type"] == "answer"), lines[-1]["change"]["summary"])'"#;

#[test]
#[ignore = "slow: it rehearses changes"]
fn shards_and_a_continued_call_give_the_result_of_one_call() {
    needs_programs!();
    let Some(project) = Project::new("") else { return };
    project.run(&format!("{RELEASE}; hogwash survive --from HEAD --jobs 2 --json ../out"), 1, &[]);
    let whole = project.run(RESULT, 0, &["change:both:web:old", "change:varied-data"]);

    let shard =
        |part| format!(r#""$HOGWASH" --store ../{part} survive --from HEAD --jobs 1 --shard {part}/2"#);
    project.run(&shard(1), 1, &["stages without an answer"]);
    project.run("hogwash merge ../1", 1, &["shard 2/2 is missing"]);
    project.run(&shard(2), 1, &[]);
    project.run("hogwash merge ../1 ../2 --json ../out", 1, &[]);
    assert_eq!(project.run(RESULT, 0, &[]), whole);

    let call = r#""$HOGWASH" --store ../store survive --from HEAD --jobs 1 --json ../out"#;
    let killed =
        format!("mkfifo ../log; {call} 2>../log & exec 3<../log; grep -q ' 1/' <&3; kill -KILL $!; wait $!");
    project.run(&killed, 137, &[]);
    project.run(call, 1, &["continuing after"]);
    assert_eq!(project.run(RESULT, 0, &[]), whole);
}

/// A repository's interpreter, like an image's, never runs on the host. Python warns of `is 1` only when it compiles.
#[test]
fn later_starts_reuse_what_python_has_compiled_even_without_the_right_to_write() {
    needs_programs!();
    let old = r#"mkdir lib; cp -L "$(python3 -c 'import sys; print(sys.executable)')" lib/python3; rm requests.hurl
        echo 'print("version", 1 is 1)' >lib/m.py
        echo 'services: { web: { user: "1000", ports: [8000], volumes: ["./lib:/app:ro"], working_dir: /app,
            environment: [PYTHONDONTWRITEBYTECODE=1], command: [/app/python3, -S, -c,
            "import m, http.server as h; h.test(h.SimpleHTTPRequestHandler)"] } }' >compose.yaml"#;
    let Some(project) = Project::new(old) else { return };
    project.run("sed -i s/1/2/ lib/m.py; hogwash survive --from HEAD --only change:rollout", 0, &[]);
    let log = project.run("hogwash events latest --kind note", 0, &["version True", "version False"]);
    let [old, new, compiled] =
        ["version True", "version False", "SyntaxWarning"].map(|words| log.matches(words).count());
    assert!(compiled > 0 && 2 * compiled < old + new, "{log}");
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_schema_that_the_smoke_test_installs_is_upgraded_too() {
    needs_programs!();
    let installs = r#"sed -i '/^  migrate:/,+3d; /depends_on/d; /rollout/d; s|./app.py:/app/app.py|.:/app|' compose.yaml
        sed -i '1i # @setup\n# @run web: python3 -S /app/migrate.py\n' requests.hurl"#;
    let Some(project) = Project::new(installs) else { return };
    let script = r#"echo 'ALTER TABLE contacts ADD COLUMN rank;' >migrations/2-rank.sql
        sed -i 's/(mail) VALUES (?)/(mail, rank) VALUES (?, 7)/' app.py
        hogwash survive --from HEAD --jobs 1 --set workload.regressions=off"#;
    project.run(script, 1, &["what the old one has set up: POST /contacts fails after the rollout"]);
}

#[test]
fn mixed_stages_are_skipped_only_if_both_versions_do_the_same() {
    needs_programs!();
    let Some(project) = Project::new("") else { return };
    let rehearse = "hogwash survive --from HEAD --jobs 1 --set workload.regressions=off";
    let mixed = "while both versions of web serve";
    let words = ["Can it roll out? yes", "rolled back? yes", "Skipped: 3 mixed stages, since both versions"];
    let text = project.run(&format!("sed -i 's/\\brows\\b/found/' app.py; {rehearse}"), 0, &words);
    assert!(!text.contains(mixed), "{text}");
    // The answers stay the same, and the rows don't.
    let edit = r#"sed -i 's/contact.get("address")/"to " + &/; s/: address}/: address.removeprefix("to ")}/' app.py"#;
    let text = project.run(&format!("{edit}; {rehearse}"), 1, &[mixed]);
    assert!(!text.contains("Skipped:"), "{text}");
}

#[test]
fn a_stage_is_skipped_only_if_no_changed_code_runs_in_it() {
    needs_programs!();
    let Some(project) = Project::new("") else { return };
    let rehearse = "hogwash survive --from HEAD --jobs 1 --set workload.regressions=off";
    let words = ["Can it roll out? yes", "rolled back? yes", "and 2 stages without changed code"];
    let text = project.run(&format!("sed -i 's/\\bcontact\\b/sent/' app.py; {rehearse}"), 0, &words);
    assert!(!text.contains("repeated or incomplete"), "{text}");
    // The read now fails on a contact without an address, which the recording lacks.
    let edit = "sed -i 's/: address}/: address.strip()}/' app.py";
    project.run(&format!("{edit}; {rehearse}"), 1, &["on rows that are"]);
}

/// As gunicorn does, the master listens, and replaces each worker that ends. A worker refuses a newer schema.
const MASTER: &str = r#"sed -i '$d' app.py; cat >>app.py <<'END'
import os, sys, time
server = ThreadingHTTPServer(("", 8000), Handler)
while os.fork():
    os.wait()
time.sleep(0.1)
if sqlite3.connect("/data/book.db").execute("SELECT 1 FROM sqlite_master WHERE name = 'lists'").fetchall():
    sys.exit("error: the schema is unknown")
server.serve_forever()
END"#;

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_master_that_keeps_replacing_its_workers_has_not_started() {
    needs_programs!();
    let Some(project) = Project::new(MASTER) else { return };
    project.run(
        "echo 'CREATE TABLE lists (name);' >migrations/2-lists.sql; sed -i s/lists/later/ app.py",
        0,
        &[],
    );
    let words = ["Can it be rolled back? no", "keeps replacing workers", "the schema is unknown"];
    project.run("hogwash survive --from HEAD --jobs 1 --only rollback", 0, &words);
}

#[test]
#[ignore = "slow: its workers start many times"]
fn a_master_whose_workers_fail_only_for_some_seconds_has_started() {
    needs_programs!();
    let Some(project) = Project::new(MASTER) else { return };
    let edit = r"sed -i 's/^while os.fork/begun = time.time()\n&/; s/^if sqlite3.*/if time.time() < begun + 9:/' app.py";
    let rehearse = "hogwash survive --from HEAD --jobs 1 --only change:rollout";
    project.run(&format!("{edit}; {rehearse}"), 0, &["Nothing fails in the chosen questions"]);
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_request_that_only_the_new_version_serves_is_no_failure_of_the_change() {
    needs_programs!();
    let old = r#"printf '\nGET http://localhost:8000/news\nHTTP 200\n' >>requests.hurl
sed -i 's/^    def do_GET.*/&\n        if self.path == "\/news":\n            return self.send_error(403)/' app.py"#;
    let Some(project) = Project::new(old) else { return };
    let script =
        "sed -i 's/news/older/' app.py; hogwash survive --from HEAD --jobs 1 --set workload.regressions=off";
    project.run(script, 4, &["Can it roll out? not judged", "record the requests with the old one"]);
}

#[test]
fn a_request_for_a_route_that_the_change_adds_is_no_gap() {
    needs_programs!();
    let old = r#"printf '\nGET http://localhost:8000/news\nHTTP 200\n' >>requests.hurl
sed -i 's/^    def do_GET.*/&\n        if self.path == "\/news":\n            return self.send_error(404)/' app.py"#;
    let Some(project) = Project::new(old) else { return };
    let rehearse = "hogwash survive --from HEAD --jobs 1 --set workload.regressions=off";
    project.run(&format!("echo '# a comment' >>app.py; {rehearse}"), 4, &["Can it roll out? not judged"]);
    project.run(&format!("sed -i 's/news/older/' app.py; {rehearse}"), 0, &["Can it roll out? yes"]);
}
