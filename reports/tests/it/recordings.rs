//! Hurl files and `record`, and the stores that aren't SQL servers or Redis, on small systems whose bugs are switched on.
#![expect(clippy::unwrap_used, clippy::disallowed_methods, reason = "a test may panic, and has files")]

mod accepted;
mod branches;
mod disks;
mod formats;
mod lasting;
mod past;
mod piles;
mod pipelines;
mod severities;
mod unseen;

use serde_json::{Value, json};
use std::path::Path;
use std::process::Command;
use tempfile::TempDir;

/// A copy of a system.
fn system(name: &str) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let files = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/files").join(name).join(".");
    assert!(Command::new("cp").arg("-RL").arg(files).arg(folder.path()).status().unwrap().success());
    folder
}

fn append(folder: &TempDir, text: &str) {
    let path = folder.path().join("requests.hurl");
    std::fs::write(&path, std::fs::read_to_string(&path).unwrap() + text).unwrap();
}

/// Replaces a text in the file `name`.
fn edit(folder: &TempDir, name: &str, old: &str, new: &str) {
    let text = std::fs::read_to_string(folder.path().join(name)).unwrap();
    assert!(text.contains(old), "{text}");
    std::fs::write(folder.path().join(name), text.replace(old, new)).unwrap();
}

/// Asserts the exit code, and that the output has `words`.
#[track_caller]
fn run(folder: &TempDir, variables: &[(&str, &str)], arguments: &[&str], code: i32, words: &[&str]) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_hogwash"));
    let output =
        command.current_dir(folder).envs(variables.iter().copied()).args(arguments).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(code), "{text}");
    words.iter().for_each(|words| assert!(text.contains(words), "no `{words}` in: {text}"));
}

fn survive<'a>(only: &[&'a str]) -> Vec<&'a str> {
    ["survive", "--jobs=1"].into_iter().chain(only.iter().flat_map(|words| ["--only", words])).collect()
}

#[test]
fn record_says_why_requests_fail_and_what_none_reaches() {
    needs_programs!();
    let album = system("album");
    append(
        &album,
        "\nPOST http://localhost:8000/graphql\nAuthorization: Bearer {{key}}\n{\"query\": \"mutation { like }\", \"variables\": {\"id\": 9}}\n\
         HTTP 200\n[Captures]\nliked: jsonpath \"$.data.like\"\n\nGET http://localhost:8000/{{liked}}\n\n\
         POST http://localhost:8000/setup\n[Form]\nguard: old\n\nPOST http://localhost:8000/photos\nHTTP 401\n",
    );
    let words = [
        "works      201  POST /photos  +1 row in album.db.photos; +1 file in files:/data/photos\n",
        "FAILS      200  POST /graphql like",
        "no such photo",
        "it isn't sent, since `liked` has no value",
        "it gets 403 The form has expired.",
        "works      401  POST /photos",
        "tables that no request changes: album.db.tags, album.db.views\n",
    ];
    run(&album, &[], &["record", "--json=out"], 1, &words);
    let lines = std::fs::read_to_string(album.path().join("out")).unwrap();
    let end: Value = serde_json::from_str(lines.lines().last().unwrap()).unwrap();
    assert_eq!(
        json!([end["requests"], end["failed"], end["unreached"]["tables"][0]]),
        json!([12, 3, "album.db.tags"])
    );
    append(&album, "\nGET http://localhost:8000/{{unset}}\n");
    run(&album, &[], &["record"], 2, &["`unset` has no value", "HURL_VARIABLE_unset"]);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_written_recording_works_in_another_run_and_has_no_secret() {
    needs_programs!();
    let (album, secret) = (system("album"), "correct-horse-7");
    append(&album, "\nGET http://localhost:8000/\n[BasicAuth]\nann: {{password}}\n");
    let variables = [("HURL_VARIABLE_password", secret)];
    run(&album, &variables, &["record", "--output=copy.hurl"], 0, &["HURL_VARIABLE_password"]);
    run(&album, &variables, &["record", "--output=copy.hurl"], 2, &["add `--force`"]);
    let stored = Command::new("grep").args(["-r", secret, "."]).current_dir(&album).output().unwrap();
    assert_eq!(String::from_utf8_lossy(&stored.stdout), "");
    std::fs::rename(album.path().join("copy.hurl"), album.path().join("requests.hurl")).unwrap();
    // Each token is another one now.
    let program = std::fs::read_to_string(album.path().join("web.py")).unwrap();
    std::fs::write(album.path().join("web.py"), program.replace("token_hex(12)", "token_hex(13)")).unwrap();
    run(&album, &variables, &["record"], 0, &["9 of 9 requests work"]);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn under_load_a_refusal_with_status_200_is_no_acknowledgement() {
    needs_programs!();
    let (comments, only) =
        (system("comments"), [&survive(&["clock-behind:web"])[..], &["--costs=none"]].concat());
    run(&comments, &[], &only, 0, &["exactly once", "fail: status 200", "requests depend on web, worker"]);
    run(&comments, &[("BUGS", "lies")], &only, 1, &["acknowledged, and then lost"]);
}

#[test]
fn an_application_that_refuses_visitors_gets_its_recording_as_load() {
    needs_programs!();
    run(&system("pages"), &[], &survive(&["crash:web"]), 0, &["survived (1)"]);
}

#[test]
fn the_load_has_the_recorded_reads_if_no_write_can_be_repeated() {
    needs_programs!();
    let pages = system("pages");
    let source = pages.path().join("app.py");
    let once = std::fs::read_to_string(&source)
        .unwrap()
        .replace("not in self.path", "not in self.path and not PAGE.exists()");
    std::fs::write(
        source,
        once.replace("else 400", "else 401").replace("sent[\"version\"]", "sent.get(\"version\")"),
    )
    .unwrap();
    run(&pages, &[], &survive(&["crash:web"]), 0, &["clients have learned the application", "survived (1)"]);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_service_starts_after_all_that_its_dependency_waits_for_and_from_its_own_path() {
    needs_programs!();
    let comments = system("comments");
    let services = json!({"services": {
        "migrate": {"command": "sh -c 'sleep 3; python3 -S /app/app.py migrate'"},
        "late": {
            "command": "check-db", "depends_on": ["worker"],
            "environment": {"PATH": "/tools:/usr/bin:/bin"}, "volumes": ["./tools:/tools", "data:/data"],
        },
    }});
    std::fs::write(comments.path().join("late.yaml"), services.to_string()).unwrap();
    let tool = r"mkdir tools; printf '#!/bin/sh\ntest -e /data/blog.db && sleep infinity; echo error: no database' >tools/check-db; chmod +x tools/*";
    assert!(Command::new("sh").args(["-c", tool]).current_dir(&comments).status().unwrap().success());
    run(&comments, &[], &["record", "-f", "late.yaml"], 0, &["programs: late, "]);
    edit(&comments, "late.yaml", r#"["worker"]"#, "[]");
    run(&comments, &[], &["record", "-f", "late.yaml"], 1, &["CRASHES         late: ", "no database"]);
}

#[test]
fn an_outside_domain_has_a_mail_server() {
    needs_programs!();
    let pages = system("pages");
    let query = r"bytes(5) + b'\1' + bytes(6) + b'\7example\3com\0\0\x0f\0\1'";
    let script = format!(
        "from socket import *; s = socket(type=SOCK_DGRAM); s.sendto({query}, ('127.0.0.11', 53)); print(s.recv(512)[7], 'MX')"
    );
    append(&pages, &format!("\n# @run web: python3 -c \"{script}\"\n"));
    std::fs::write(pages.path().join("outside.yaml"), "x-hogwash: { outside: true }").unwrap();
    run(&pages, &[], &["record", "-f", "outside.yaml"], 0, &["gets 200 1 MX"]);
}

#[test]
fn record_fails_for_a_service_that_keeps_crashing() {
    needs_programs!();
    let pages = system("pages");
    let worker = json!({"command": ["sh", "-c", "echo error: no broker; exit 3"], "restart": "always"});
    std::fs::write(pages.path().join("worker.yaml"), json!({"services": {"worker": worker}}).to_string())
        .unwrap();
    run(&pages, &[], &["record", "-f", "worker.yaml"], 1, &["CRASHES         worker: ", "no broker"]);
}

#[test]
fn record_gives_up_on_a_store_that_never_starts() {
    needs_programs!();
    if crate::survive::is_missing("redis") {
        return;
    }
    let (pages, store) =
        (system("pages"), json!({"image": "redis", "command": "--no-such-option 1", "restart": "always"}));
    let services = json!({"services": {"store": store, "web": {"depends_on": ["store"]}}});
    std::fs::write(pages.path().join("store.yaml"), services.to_string()).unwrap();
    run(&pages, &[], &["record", "-f", "store.yaml"], 4, &["doesn't get ready", "store-1 ends"]);
}

#[test]
fn a_secret_with_a_key_of_letters_is_one_table_and_is_raced_for() {
    needs_programs!();
    if crate::survive::is_missing("redis") {
        return;
    }
    let (once, only) = (system("once"), survive(&["POST /secrets/{id}:at-once"]));
    let words = ["+1 row in redis.* (expiring)", "-1 row in redis.* (expiring)", "no serial order gives"];
    run(&once, &[], &only, 0, &words);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn the_load_waits_for_an_application_whose_home_page_is_served_first() {
    needs_programs!();
    if !crate::survive::is_missing("redis") {
        let only = [&survive(&["crash:web"])[..], &["--costs=none"]].concat();
        run(&system("once"), &[], &only, 0, &["web crashes: exactly once"]);
    }
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_request_that_has_expired_at_the_end_is_repeated_at_its_own_time() {
    needs_programs!();
    let pages = system("pages");
    append(
        &pages,
        "\n# @run web: test $(date +%d) = 01 && date >/data/seen\n\n# @after 48h\n# @run web: true\n",
    );
    run(&pages, &[], &survive(&["RUN /web test:at-once"]), 0, &["1 survived"]);
}

#[test]
fn a_volume_keeps_the_rights_that_a_server_needs() {
    needs_programs!();
    let pages = system("pages");
    let made = "chmod 755 .; mkdir -m 777 open; mkdir -m 775 own; chown 33:33 own";
    if !Command::new("sh").args(["-c", made]).current_dir(&pages).output().unwrap().status.success() {
        return crate::skip::skip("it needs root");
    }
    std::fs::write(
        pages.path().join("site.yaml"),
        "services: { web: { volumes: ['./open:/open', './own:/own'] } }",
    )
    .unwrap();
    append(&pages, "\n# @run web: stat --printf '%u %a, ' /open /own\n");
    run(&pages, &[], &["record", "-f", "site.yaml"], 0, &["0 777, 33 775,"]);
    let job = "services: { job: { command: sleep infinity, user: www-data } }";
    std::fs::write(pages.path().join("job.yaml"), job).unwrap();
    append(&pages, "\n# @run job: id -un\n");
    let record = ["record", "-f", "site.yaml", "-f", "job.yaml"];
    run(&pages, &[("PATH", "/usr/bin:/bin")], &record, 0, &["gets 200 www-data"]);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_scheduled_command_is_raced_with_itself() {
    needs_programs!();
    let album = system("album");
    append(&album, "\n# @after 24h\n# @run web: python3 -S /app/web.py tag\n");
    let only = survive(&["RUN /web python3 -S /app/web.py tag:at-once"]);
    run(
        &album,
        &[],
        &only,
        0,
        &["RUN /web python3 -S /app/web.py tag  +1 row in album.db.tags", "no finding\n"],
    );
    run(&album, &[("BUGS", "tag-twice")], &only, 1, &["album.db.tags"]);
}

/// Publishes a message twice, with the further compose `files`.
fn deliver_again(files: &[&str]) {
    let (credits, only) = (system("credits"), [&survive(&["it is sent again"])[..], files].concat());
    run(&credits, &[], &only, 0, &["+1 row in credits.db.credits; finished by worker", "no finding\n"]);
    let finding = ["[medium, fails]", "twice: cents = 500"];
    run(&credits, &[("BUGS", "forgets")], &only, 1, &finding);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_message_to_redis_is_delivered_again_to_a_worker_that_rests() {
    needs_programs!();
    if !crate::survive::is_missing("redis") {
        deliver_again(&[]);
    }
}

#[test]
#[ignore = "needs RabbitMQ and amqp-tools"]
fn a_message_to_rabbitmq_is_delivered_again() {
    deliver_again(&["-f", "rabbitmq.yaml"]);
}

#[test]
#[ignore = "needs mongod, minio and meilisearch, and Python's pymongo and minio in PYTHONPATH"]
fn mongodb_minio_and_meilisearch_are_judged() {
    let (library, loans) = (system("library"), "loans: equal requests come at once");
    run(
        &library,
        &[],
        &survive(&[loans]),
        0,
        &["+1 row in db.library.books", "+1 file in files:objects/texts", "no finding\n"],
    );
    let only = survive(&[loans, "titles: two come at once"]);
    run(&library, &[("BUGS", "lost-update")], &only, 1, &["loans is 1 instead of 2", "search.books"]);
}

#[test]
fn a_queue_and_a_worker_without_work_are_named() {
    needs_programs!();
    if crate::survive::is_missing("redis") {
        return;
    }
    let (folder, scenario) = (
        tempfile::tempdir().unwrap(),
        concat!(env!("CARGO_MANIFEST_DIR"), "/tests/files/effects/tasks.toml"),
    );
    std::fs::write(folder.path().join("none.hurl"), "GET http://localhost:8000/tasks\nHTTP 404\n").unwrap();
    let arguments = [
        "record",
        scenario,
        "--set=workload.description=none.hurl",
        "--set=api.env=BUG=none",
        "--set=worker.env=BUG=none",
    ];
    let lists = [
        "no request uses: POST /tasks, ",
        "queues without a job: redis.jobs\n",
        "workers without work: worker\n",
    ];
    run(&folder, &[], &arguments, 4, &lists);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_callback_comes_early_twice_and_out_of_order() {
    needs_programs!();
    let (payments, only) = (system("payments"), survive(&["the callback"]));
    for design in ["none", "keeps-unknown", "by-reference"] {
        run(&payments, &[("BUGS", design)], &only, 0, &["no finding\n", "4 survived"]);
    }
    let findings = [
        "A callback comes early, with POST /orders and POST /events/paid: ",
        "[high, fails]",
        "cents is 1500 instead of 500",
        r#"out of order, with POST /events/paid and POST /events/refunded: state is "paid" instead of "refunded""#,
    ];
    run(&payments, &[("BUGS", "drops-unknown,unchecked")], &only, 1, &findings);
    let overwritten = [r#"state is "pending" instead of "paid""#];
    run(&payments, &[("BUGS", "by-reference,overwrites")], &survive(&["before its cause"]), 1, &overwritten);
}

#[test]
fn a_written_callback_keeps_its_cause_and_one_without_a_cause_is_told_so() {
    needs_programs!();
    let payments = system("payments");
    run(&payments, &[], &["record", "--output=copy.hurl"], 0, &["3 of 3 requests work"]);
    let copy = std::fs::read_to_string(payments.path().join("copy.hurl")).unwrap();
    assert_eq!(copy.matches(r#"{"charge": "{{charge}}", "order": {{order}} }"#).count(), 2, "{copy}");
    std::fs::write(payments.path().join("requests.hurl"), copy).unwrap();
    append(&payments, "\n# @callback POST /refunds\nPOST http://localhost:8000/events/paid\n");
    let why = "no earlier request makes the call `POST /refunds`, only POST /charges to pay.example.com";
    run(&payments, &[], &["record"], 1, &["3 of 4 requests work", why]);
}

const CARTS: [&str; 3] =
    ["POST /cart:at-once", "POST /orders:at-once", "worker crashes after its XREADGROUP"];

#[test]
#[ignore = "slow: it surveys an application"]
fn sessions_locks_caches_and_limits_that_expire_are_named_and_cause_no_finding() {
    needs_programs!();
    if crate::survive::is_missing("redis") {
        return;
    }
    let words = [
        "no finding\n",
        "+1 row in redis.cart (expiring)",
        "+1 row in redis.news (stream)",
        "within a minute: redis.limit (expiring)",
        "named by sessions: redis.session:* (expiring)",
        "change them too: redis.shown (expiring)",
    ];
    run(&system("carts"), &[], &survive(&CARTS), 0, &words);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_lost_job_is_not_blamed_on_the_disk_of_a_worker_without_data() {
    needs_programs!();
    if crate::survive::is_missing("redis") {
        return;
    }
    let (carts, only) = (system("carts"), [&survive(&["lost-disk:worker"])[..], &["--costs=none"]].concat());
    run(&carts, &[("BUGS", "skips-pending")], &only, 1, &["stays half done", "[medium, fails]"]);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_key_that_expires_and_the_entries_of_streams_are_judged() {
    needs_programs!();
    if crate::survive::is_missing("redis") {
        return;
    }
    let findings = [
        "value is 1 instead of 2 in redis.cart (expiring)  [high, fails]",
        r#"state is "open" instead of "shipped""#,
    ];
    let (carts, only) = (system("carts"), ["POST /cart:at-once", "worker crashes after its XREADGROUP"]);
    run(
        &carts,
        &[("BUGS", "no-lock,skips-pending")],
        &[&survive(&only)[..], &["--no-lines"]].concat(),
        1,
        &findings,
    );
    let only = [&survive(&["can't reach redis for its XADD news"])[..], &["--no-lines"]].concat();
    run(&carts, &[("BUGS", "tells-later")], &only, 1, &["[medium, fails]", "redis.news (stream) lacks"]);
}

#[test]
#[ignore = "it waits for many periods of its timer"]
fn a_timer_and_a_command_are_judged_with_two_replicas() {
    if crate::survive::is_missing("redis") {
        return;
    }
    let only = [
        "is paused beyond",
        "crashes before its POST /notices",
        "RUN /web python3 -S /app/app.py report:at-once",
    ];
    let (reminders, only) = (system("reminders"), [&survive(&only)[..], &["--no-lines"]].concat());
    let unjudged = "not judged, since a timer does it without requests: POST /notices/alive of web";
    run(&reminders, &[("BUGS", "heartbeat")], &only, 0, &["no finding\n", unjudged]);
    let findings = ["POST /notices to post.example.com is missing", "happens twice", "redis.reports"];
    run(&reminders, &[("BUGS", "no-key,removes-first,local-lock")], &only, 1, &findings);
}

/// Races for one of `count` old wallets.
fn race_for_an_old_wallet(count: usize) {
    if crate::survive::is_missing("postgres") {
        return;
    }
    let wallets = system("wallets");
    let add = |name: &str, text: &str| {
        let path = wallets.path().join(name);
        std::fs::write(&path, std::fs::read_to_string(&path).unwrap() + text).unwrap();
    };
    add("schema.sql", &format!("insert into wallets (tokens) select 100 from generate_series(1, {count});"));
    add("smoke.sh", r#"call wallets/777.json -d '{"action":"spend","amount":3}'"#);
    let only = [&survive(&["POST /wallets/{id}.json action=spend:at-once"])[..], &["--no-lines"]].concat();
    run(&wallets, &[], &only, 0, &[" +1 row in db.wallets", "no finding\n"]);
    run(&wallets, &[("BUGS", "lost-update")], &only, 1, &["db.wallets, row 777: tokens is 97 instead of 94"]);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_large_table_is_judged_and_restored() {
    needs_programs!();
    race_for_an_old_wallet(60_000);
}

#[test]
#[ignore = "it fills a table with a million rows"]
fn a_million_rows_are_judged_and_restored() {
    race_for_an_old_wallet(1_000_000);
}

#[test]
#[ignore = "needs MariaDB"]
fn a_large_table_of_mariadb_is_judged_and_restored() {
    let (stock, only) = (system("stock"), survive(&["equal requests come at once"]));
    let words = [
        "+1 row in db.items; -1 row in db.items",
        "and no primary key: db.events",
        "no finding; 3 questions not judged\n",
    ];
    run(&stock, &[], &only, 0, &words);
    let unlocked = [("SALE", "select pieces into @pieces from items where id = 7")];
    run(&stock, &unlocked, &only, 1, &["db.items, row 7: pieces is 9 instead of 8"]);
}

#[test]
#[ignore = "needs MariaDB"]
fn a_mariadb_whose_tables_a_request_makes_is_judged() {
    let stock = system("stock");
    let setup = r#"# @run web: mariadb -h db -u root shop -e "create table notes select 1 as id""#;
    std::fs::write(stock.path().join("schema.sql"), "select 1;").unwrap();
    std::fs::write(stock.path().join("requests.hurl"), setup).unwrap();
    run(&stock, &[], &["record"], 0, &["+1 row in db.notes"]);
}

#[test]
#[ignore = "needs Python's graphql-core"]
fn a_walk_through_a_graphql_schema_ends_in_a_recording() {
    let (shelf, only) = (system("shelf"), survive(&["POST /api/graphql lend:at-once"]));
    let words =
        ["POST /api/graphql addBook  +1 row in shelf.db.books", "POST /api/graphql removeBook  -1 row"];
    run(&shelf, &[], &["record", "--output=walk.hurl"], 0, &words);
    let from_file = ["record", "--set=workload.description=schema.graphql"];
    run(&shelf, &[("BUGS", "no-introspection")], &from_file, 0, &words);
    let again = ["record", "--set=workload.description=walk.hurl"];
    run(&shelf, &[("HURL_VARIABLE_password", "correct-horse-7")], &again, 0, &words);
    run(&shelf, &[], &only, 0, &["no finding\n"]);
    run(
        &shelf,
        &[("BUGS", "lost-update")],
        &only,
        1,
        &["shelf.db.books, row 1: copies is 993 instead of 986"],
    );
}
