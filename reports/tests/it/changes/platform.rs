//! The rules of Docker, Kubernetes and databases that only a run can apply. The importer's tests have the others.

use super::Project;
use std::path::Path;

const REHEARSE: &str = "hogwash survive --from HEAD --jobs 1 --set workload.regressions=off";

/// The address book on a claim. It calls `names` at each write, and ends well when it is asked to stop.
const CLUSTER: &str = r#"
rm compose.yaml
sed -i 's|^import json|&, os, signal, socket; signal.signal(15, lambda *_: os._exit(0))|; s|"/data/book.db"|os.environ["BOOK"]|
  s|^        contact = |        socket.create_connection(("names", 80)).close()\n&|
  s|^Threading|sqlite3.connect(os.environ["BOOK"]).execute("CREATE TABLE IF NOT EXISTS contacts (id INTEGER PRIMARY KEY, mail)")\n&|' app.py
cat >k8s.yaml <<'END'
{apiVersion: apps/v1, kind: Deployment, metadata: {name: web, annotations: {hogwash/volumes: "./app.py:/app.py", hogwash/workload.description: requests.hurl}},
  spec: {strategy: {type: Recreate}, selector: {matchLabels: {app: web}}, template: {metadata: {labels: {app: web}}, spec: {
    containers: [{name: web, image: python, command: [python3, -S, /app.py], env: [{name: BOOK, value: /data/book.db}],
      volumeMounts: [{name: book, mountPath: /data}]}], volumes: [{name: book, persistentVolumeClaim: {claimName: book}}]}}}}
---
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {type: LoadBalancer, selector: {app: web}, ports: [{port: 8000}]}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: names}, spec: {selector: {matchLabels: {app: names}}, template: {metadata: {labels: {app: names}},
  spec: {containers: [{name: names, image: python, command: [python3, -Sm, http.server, "80"]}]}}}}
---
{apiVersion: v1, kind: Service, metadata: {name: names}, spec: {selector: {app: names}, ports: [{port: 80}]}}
END"#;

const POSTGRES: &str = "IMAGE=postgres SQL='psql -h db -U postgres -c'";

/// The address book in the database `$IMAGE`, through the client `$SQL`. Each write also updates a row.
const DATABASE: &str = r#"
echo "exec $SQL \"\$1\"" >sql.sh; : >next.sql
echo 'until sh /sql.sh "CREATE TABLE IF NOT EXISTS contacts (id serial PRIMARY KEY, mail varchar(99), n int)"; do sleep 1; done
  while read -r line; do sh /sql.sh "$line" || exit; done </next.sql' >migrate.sh
sed -i 's|^import json|&, subprocess|; s|with closing.*|if values:|; s|^        try:|        status, rows = 200, []\n&|
  s|status, rows = 200, db.*|subprocess.run(["sh", "/sql.sh", statement.replace("?", repr(str(values[0]))) + "; UPDATE contacts SET n = 1 WHERE id = 1"])|' app.py
cat >compose.yaml <<END
x-hogwash: {description: requests.hurl, rollout: rolling}
services:
  db: {image: $IMAGE, environment: {POSTGRES_HOST_AUTH_METHOD: trust, MARIADB_ROOT_PASSWORD: example, MARIADB_DATABASE: book}}
  migrate: {image: debian, command: sh /migrate.sh, volumes: [./migrate.sh:/migrate.sh, ./sql.sh:/sql.sh, ./next.sql:/next.sql], depends_on: [db]}
  web:
    {image: python, command: python3 -S /app.py, volumes: [./app.py:/app.py, ./sql.sh:/sql.sh], ports: ["8000:8000"],
     depends_on: {migrate: {condition: service_completed_successfully}}}
END"#;

#[test]
fn a_refusal_is_a_finding_that_a_team_can_accept() {
    needs_programs!();
    let Some(project) = Project::new("") else { return };
    let accept = "accept rejected in the change for web";
    let script = format!("sed -i 's/restart: always/scale: 2/' compose.yaml; {REHEARSE}");
    project.run(&script, 1, &["no. The platform refuses web", "can't share the host's port 8000", accept]);
    project.run(
        &format!("echo {accept} >../rules; {REHEARSE} --rules ../rules --only change:rollout"),
        0,
        &[],
    );
}

#[test]
fn a_read_only_root_refuses_writes_outside_its_volumes() {
    needs_programs!();
    let old = r#"sed -i 's|^        contact = |        open("/tmp/upload", "w").close()\n&|' app.py"#;
    let Some(project) = Project::new(old) else { return };
    let with = |key: &str| {
        format!(
            "sed -i 's|    restart: always|&\\n    {key}|' compose.yaml; {REHEARSE} --only change:rollout"
        )
    };
    project.run(&with("read_only: true"), 1, &["POST /contacts fails", "Read-only file system"]);
    project.run(&with("tmpfs: /tmp"), 0, &[]);
}

#[test]
fn a_network_policy_fails_only_if_it_stops_a_call_that_is_made() {
    needs_programs!();
    let Some(project) = Project::new(CLUSTER) else { return };
    let allowing = |caller: &str| {
        let head = "apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: p}";
        let [own, other] =
            ["names", caller].map(|app| format!("podSelector: {{matchLabels: {{app: {app}}}}}"));
        format!(
            "printf -- '---\\n{{{head}, spec: {{{own}, ingress: [from: [{other}]]}}}}' >>k8s.yaml; {REHEARSE} k8s.yaml"
        )
    };
    project.run(&allowing("www"), 1, &["Service/names is cut off", "no rule allows connections from web"]);
    project.run(&format!("git checkout -q .; {}", allowing("web")), 0, &["Can it roll out? yes"]);
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn files_move_with_their_claim_and_stay_behind_without_it() {
    needs_programs!();
    let Some(project) = Project::new(CLUSTER) else { return };
    let edited = |edit: &str| {
        format!("git checkout -q .; sed -i '{edit}' k8s.yaml; {REHEARSE} k8s.yaml --only old-data")
    };
    project.run(&edited("s|/data|/srv/book|"), 0, &[]);
    project.run(&edited("s|mountPath: /data|&, subPath: book|"), 1, &["loses data"]);
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_liveness_probe_runs_for_long_enough_to_fail() {
    needs_programs!();
    let Some(project) = Project::new(CLUSTER) else { return };
    for (port, code, words) in [(8000, 0, "Nothing fails"), (8001, 1, "once its liveness probe has begun")] {
        let probe = format!("livenessProbe: {{tcpSocket: {{port: {port}}}, initialDelaySeconds: 120}}");
        let script = format!(
            "git checkout -q .; sed -i 's/env:/{probe}, &/' k8s.yaml; {REHEARSE} k8s.yaml --only probes"
        );
        project.run(&script, code, &[words]);
    }
}

/// Asserts which migrations block requests, and with which words.
fn assert_locks(server: &str, variables: &str, cases: &[(&str, Option<&str>)]) {
    if !Path::new(server).exists() {
        return crate::skip::skip(format_args!("there is no {server}"));
    }
    let Some(project) = Project::new(&format!("{variables}{DATABASE}")) else { return };
    for (lines, words) in cases {
        let script = format!("echo '{lines}' >next.sql; {REHEARSE} --only scans");
        let text = project.run(&script, words.is_some().into(), words.as_slice());
        assert!(!text.contains("can't repeat"), "{text}");
    }
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_backfill_in_postgresql_blocks_updates_unless_it_has_batches() {
    needs_programs!();
    let batches = "UPDATE contacts SET n = 2 WHERE id BETWEEN 1 AND 1000
        UPDATE contacts SET n = 3 WHERE id IN (SELECT id FROM contacts WHERE n = 2 LIMIT 1000)";
    let batch = "UPDATE contacts SET n = 4 WHERE id IN (SELECT id FROM contacts WHERE n IS DISTINCT FROM 4 LIMIT 1000)";
    let [together, apart] =
        ["", "COMMIT; BEGIN;"].map(|end| format!("BEGIN; {batch}; {end} {batch}; COMMIT"));
    let all = Some("lock of each row");
    let cases = [("UPDATE contacts SET n = 2", all), (batches, None), (&together, all), (&apart, None)];
    assert_locks("/usr/lib/postgresql", POSTGRES, &cases);
}

/// The result of a migration that sends `statements` while a transaction is open. `None` without PostgreSQL.
fn behind_a_transaction(statements: &str) -> Option<String> {
    if crate::survive::is_missing("postgres") {
        return None;
    }
    let script = format!("echo '{statements}' >next.sql; {REHEARSE} --only waits");
    Some(Project::new(&format!("{POSTGRES}{DATABASE}"))?.run(&script, 0, &["behind an open transaction"]))
}

#[test]
fn a_migration_that_waits_behind_a_transaction_warns() {
    needs_programs!();
    let Some(text) = behind_a_transaction("ALTER TABLE contacts ADD note text") else { return };
    let words = "it waits for a lock on contacts, and these wait behind it: POST /contacts";
    assert!(text.contains("Warning:") && text.contains(words), "{text}");
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_migration_with_a_lock_timeout_keeps_no_request_waiting() {
    needs_programs!();
    let statements = "SET lock_timeout = 2000; ALTER TABLE contacts ADD note text";
    let Some(text) = behind_a_transaction(statements) else { return };
    assert!(!text.contains("Warning:"), "{text}");
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn mysql_blocks_writes_for_a_fulltext_index_and_for_a_backfill_without_batches() {
    needs_programs!();
    let online = "CREATE INDEX IF NOT EXISTS mails ON contacts (mail)
        UPDATE contacts SET n = 2 WHERE id BETWEEN 1 AND 1000
        UPDATE contacts SET n = 3 WHERE n = 2 LIMIT 1000";
    let cases = [
        ("CREATE FULLTEXT INDEX IF NOT EXISTS words ON contacts (mail)", Some("shared lock")),
        ("UPDATE contacts SET n = 2", Some("lock of each row")),
        (online, None),
    ];
    assert_locks("/usr/sbin/mariadbd", "IMAGE=mariadb SQL='mariadb -h db -u root -pexample book -e'", &cases);
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_refused_change_of_the_schema_fails_although_its_program_ends_well() {
    needs_programs!();
    if !Path::new("/usr/lib/postgresql").exists() {
        return crate::skip::skip(format_args!("there is no PostgreSQL"));
    }
    let old = "sed -i '2c psql -h db -U postgres -f /next.sql' migrate.sh; echo 'ALTER TABLE contacts DROP none;' >next.sql";
    let Some(project) = Project::new(&format!("{POSTGRES}{DATABASE}\n{old}")) else {
        return;
    };
    let with = |statement: &str| format!("echo '{statement};' >>next.sql; {REHEARSE} --only change:rollout");
    project.run(&with("ALTER TABLE contacts ADD n int"), 0, &[]);
    project.run(
        &with("CREATE INDEX ON contacts (title)"),
        1,
        &["the database refuses a migration", "(title)"],
    );
}
