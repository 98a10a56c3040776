//! Everyday changes of a help desk that still answers 200, and their verdicts.

use super::Project;

const DESK: &str = r#"rm -r ./*; cp "$CONTACTS"/../../changes/desk/*.* ."#;

/// Each case is a script for `sed`, and words of the result.
fn assert_verdicts(flags: &str, code: i32, cases: &[(&str, &str)]) {
    let Some(project) = Project::new(DESK) else { return };
    for (edit, words) in cases {
        let script =
            format!("git checkout -q .; sed -i '{edit}' *.py *.hurl; hogwash survive --from HEAD {flags}");
        project.run(&script, code, &[words]);
    }
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn the_new_version_must_pass_the_assertions_of_its_test() {
    needs_programs!();
    assert_verdicts(
        "--only change:rollout",
        1,
        &[(r#"s/"hour": 900/"hour": 90/"#, "the assertion in line 21 fails")],
    );
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn the_new_version_is_not_right_by_definition() {
    needs_programs!();
    let cases = [
        ("s/if not user/if user is None/", "GET /tickets is no longer denied"),
        ("/INTO outbox/d", "the mail to ann@example.com is never sent"),
        ("/ send(address)/p", "is sent 2 times instead of 1"),
        ("/INTO bills/d", "it no longer adds a row to desk.db.bills"),
        ("/UPDATE tickets/d", "it no longer updates a row of desk.db.tickets"),
        (r#"s/body."title"./&[:8]/"#, "no read shows `Printer jams` any more"),
        ("s/tickets WHERE owner =/tickets WHERE owner >=/", "it shows `No sound`"),
        ("s/title, hours, state FROM/title, hours, NULL state FROM/", "`[].state` is empty"),
        ("s/INTO bills/INTO bils/; s/: 900}/: RATE}/", "GET /prices fails after the rollout"),
    ];
    assert_verdicts("--only change:rollout", 1, &cases);
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_count_that_is_accepted_to_differ_is_no_lost_data_among_more_rows() {
    needs_programs!();
    let old = r#"sed -i 's/"id": number/&, "of": len(rows)/' app.py
        printf '\nPOST http://localhost:8000/contacts\n{"address": "bo@example.com"}\n' >>requests.hurl"#;
    let Some(project) = Project::new(old) else { return };
    let script =
        "sed -i 's/len(rows)/& ** 2/' app.py; echo 'accept differs in the change for GET /contacts' >../rules
        hogwash survive --from HEAD --only varied-data --rules ../rules";
    project.run(script, 0, &["repeated or incomplete: works"]);
}

#[test]
fn an_access_check_that_no_recorded_request_meets_must_stay() {
    needs_programs!();
    let owners = r#"sed -i 's/x-user/authorization/' web.py smoke.hurl
sed -i '/^        return 401/r /dev/stdin' web.py <<'END'
    if path == "/tickets/1":
        row = db.execute("SELECT owner, title FROM tickets WHERE id = 1").fetchone()
        return (200, dict(row)) if row["owner"] == user else (404, {})
END
printf '\nGET http://localhost:8000/tickets/1\nauthorization: ann\n' >>smoke.hurl"#;
    let Some(project) = Project::new(&format!("{DESK}\n{owners}")) else {
        return;
    };
    for (edit, code, words) in [
        (
            "s/ == user else/ else/",
            1,
            "with the login of request 2 (POST /tickets), the answer is 200, and was 404",
        ),
        ("s/if not user/& and method != \"PUT\"/", 0, "without a login, the answer is 200, and was 401"),
        ("s/else (404/else (403/", 0, "no finding"),
    ] {
        let rehearse = "hogwash survive --from HEAD --only change:rollout";
        project.run(&format!("git checkout -q .; sed -i '{edit}' web.py; {rehearse}"), code, &[words]);
    }
}

/// Each mail has a random code, and the newest job comes first. The desk lists no tickets until Bob has confirmed his code.
const CONFIRMED: &str = r#"
sed -i 's/^import os/import os, secrets/; s/^def send.*/&\n    code = secrets.token_hex(8)\n    sqlite3.connect("\/data\/desk.db", isolation_level=None).execute("INSERT INTO codes VALUES (?, 0)", [code * ("bob" in to)])/
    s/"\\r\\nThanks/f"To: {to}\\r\\n\\r\\nCode {code}/; s/address FROM outbox/& ORDER BY id DESC/' mail.py
sed -i 's/^]/"CREATE TABLE codes (code, used)"]/; /^def route/r /dev/stdin' web.py <<'END'
    if path == "/confirm":
        return 200 if db.execute("UPDATE codes SET used = 1 WHERE code = ?", [body["code"]]).rowcount else 400, {}
    if method == "GET" and not db.execute("SELECT 1 FROM codes WHERE used").fetchall():
        return 409, {}
END
sed -i '/bob@example.com/r /dev/stdin' smoke.hurl <<'END'

GET http://localhost:8025/api/v1/message/latest
HTTP 200
[Captures]
code: jsonpath "$.Text" regex /Code (\w+)/

POST http://localhost:8000/confirm
{"code": "{{code}}"}
HTTP 200

POST http://localhost:8000/tickets
x-user: ann
{"title": "No toner", "hours": 1, "mail": "ann@example.com"}
END"#;

#[test]
#[ignore = "slow: it rehearses changes"]
fn no_request_needs_the_mail_of_a_stopped_worker_and_queued_jobs_are_still_taken_over() {
    needs_programs!();
    let Some(project) = Project::new(&format!("{DESK}{CONFIRMED}")) else { return };
    let rehearse = "hogwash survive --from HEAD --only queued-jobs";
    project.run(&format!("echo '# a comment' >>mail.py; {rehearse}"), 0, &["has queued: works"]);
    let edit = r#"sed -i 's/\(outbox.*\)body."mail"./\1"to " + body["mail"]/' web.py
        sed -i 's/send(address)/send(address[3:])/' mail.py"#;
    project.run(&format!("{edit}; {rehearse}"), 1, &["if the old version has queued it"]);
}

#[test]
fn ids_from_successive_microseconds_differ() {
    needs_programs!();
    let edit = r"sed -i 's/^import json/import json, time/
        s/^        contact = /        assert time.time_ns() \/\/ 1000 != time.time_ns() \/\/ 1000\n&/' app.py";
    let Some(project) = Project::new(edit) else { return };
    project.run("hogwash record", 0, &["2 of 2 requests work"]);
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_migration_must_keep_rows_that_no_read_shows() {
    needs_programs!();
    let cases = [
        (
            r#"s/^]/"INSERT INTO bills SELECT id + 9, address, cents FROM bills"]/"#,
            "desk.db.bills has duplicates",
        ),
        (r#"s/^]/"UPDATE bills SET cents = 0"]/"#, "desk.db.bills.cents loses data"),
        (r#"s/^]/"UPDATE bills SET cents = 4500 - cents"]/"#, "desk.db.bills mixes up its entries"),
    ];
    assert_verdicts("--only old-data", 1, &cases);
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn the_same_effects_may_come_in_another_way() {
    needs_programs!();
    let cases = [
        ("s/sleep(2)/sleep(30)/", "Can it roll out? yes"),
        (r#"s/db.*INTO outbox.*/__import__("mail").send(body["mail"].lower())/"#, "Can it roll out? yes"),
        ("s/900/950/; s/Thanks/Thank you/", "`hour` has `950` for `900`"),
        (r#"s/^]/"UPDATE tickets SET id = id + 1000"]/"#, "The rows of desk.db.tickets have other keys"),
    ];
    assert_verdicts("--set workload.regressions=off", 0, &cases);
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_broken_rule_fails_with_its_reason_as_data_until_it_is_accepted() {
    needs_programs!();
    let Some(project) = Project::new(DESK) else { return };
    let rehearse = "hogwash survive --from HEAD --only change:rollout --rules ../rules --message-format json";
    let edit = r"sed -i 's/? \* 900/? * 90/' web.py; printf '[POST /tickets]\n+1800 sum of desk.db.bills.cents\n' >../rules";
    let accept = "accept rule-fails in the change for POST /tickets";
    project.run(
        &format!("{edit}; {rehearse}"),
        1,
        &[r#""reason":"test-fails""#, &format!(r#""accept":"{accept} @"#)],
    );
    project.run(&format!("echo {accept} >>../rules; {rehearse}"), 0, &[]);
}

/// Gives the desk a login, a search by POST, and a link in its mail.
const ACCOUNTS: &str = r#"
sed -i 's|Thanks|https://desk.example.com/?token=0123456789abcdef01234567|' mail.py
sed -i 's/^]/"CREATE TABLE users (hash, level)"]/; /^def route/r /dev/stdin' web.py <<'END'
    if path == "/users":
        return 201, db.execute("INSERT INTO users VALUES (?, 'gold')", [body["password"][::-1]]).rowcount
    if path == "/login":
        return 200 if db.execute("SELECT 1 FROM users WHERE hash = ?", [body["password"][::-1]]).fetchall() else 401, {}
    if path == "/search":
        return 200, {"members": len(db.execute("SELECT 1 FROM users WHERE level = 'gold'").fetchall())}
END
for call in 'search\n{}' 'login\n{"password": "Tulip-4711"}' 'users\n{"password": "Tulip-4711"}'; do
    sed -i "1i POST http://localhost:8000/$call\n" smoke.hurl
done"#;

#[test]
#[ignore = "slow: it rehearses changes"]
fn old_passwords_reads_by_post_and_links_in_mails_must_keep_working() {
    needs_programs!();
    let Some(project) = Project::new(&format!("{DESK}{ACCOUNTS}")) else { return };
    for (edit, code, words) in [
        ("s/::-1/::-2/", 1, "POST /login fails after the rollout"),
        ("s/gold/premium/", 1, "POST /search"),
        ("s/token=[0-9a-f]*/token=/", 1, "the personal link for ann@example.com is never sent"),
        ("s/?token=/tickets#/", 0, "Warning: POST /tickets gives another value"),
    ] {
        let rehearse = "hogwash survive --from HEAD --only change:old-";
        project.run(&format!("git checkout -q .; sed -i '{edit}' *.py; {rehearse}"), code, &[words]);
    }
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn totals_order_and_passwords_are_judged_without_an_assertion() {
    needs_programs!();
    let all = r#"
sed -i '/^def route/r /dev/stdin' web.py <<'END'
    if path == "/all":
        rows = [dict(row) for row in db.execute("SELECT title FROM tickets ORDER BY id DESC")]
        return 200, {"tickets": rows, "total": len(rows), "limit": 20}
END
printf '\nGET http://localhost:8000/all\n' >>smoke.hurl; sed -i 's/::-1]/& + "$salt$1"/' web.py"#;
    let Some(project) = Project::new(&format!("{DESK}{ACCOUNTS}{all}")) else { return };
    for (edit, code, words) in [
        ("s/ DESC//", 0, "`Printer jams` now comes before `No sound`"),
        ("s/len(rows)/& - 1/", 0, "Warning: GET /all gives another value or order"),
        ("s/len(rows)/0/", 1, "it gives `0` instead of `2` in `total`"),
        ("s/.::-1. + .........//", 1, "it stores the password as plain text"),
        ("s/title FROM tickets/title, hash FROM users, tickets/", 1, "the hash of a password"),
        ("s/: 20}/: 50}/", 0, "`limit` has `50` for `20`"),
    ] {
        let rehearse = "hogwash survive --from HEAD --only change:rollout";
        project.run(&format!("git checkout -q .; sed -i '{edit}' web.py; {rehearse}"), code, &[words]);
    }
    let strict = "hogwash survive --from HEAD --only change:rollout --set workload.require=known-values";
    project.run(&format!("sed -i 's/ DESC//' web.py; {strict}"), 1, &["accept other-result"]);
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_schema_that_the_first_request_creates_is_there_before_the_upgrade() {
    needs_programs!();
    let lazy = r#"sed -i 's/^    if not user/    db.execute("CREATE TABLE IF NOT EXISTS tags (name)").execute("SELECT name FROM tags")\n&/' web.py"#;
    let Some(project) = Project::new(&format!("{DESK}; {lazy}")) else { return };
    let script = "sed -i /tags/s/name/label/g web.py; hogwash survive --from HEAD --only change:rollout";
    project.run(script, 1, &["POST /tickets fails after the rollout"]);
}
