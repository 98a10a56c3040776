//! What varies without any change is never blamed on one.

use super::Project;

const REHEARSE: &str = "hogwash survive --from HEAD --jobs 1 --set workload.regressions=off";
/// A change that does nothing.
const COMMENT: &str = "echo '# a comment' >>app.py";

#[track_caller]
fn assert_clean(text: &str) {
    assert!(text.contains("Can it roll out? yes") && !text.contains("Warning:"), "{text}");
}

#[test]
fn a_field_that_seldom_varies_is_masked_and_a_steady_one_only_if_the_team_names_it() {
    needs_programs!();
    let old = r#"sed -i 's/^import json/import json, time/
        s/"id": number/&, "fee": 20, "slow": int(time.time_ns() \/\/ 1000 % 1000 < 150)/' app.py"#;
    let Some(project) = Project::new(old) else { return };
    for seed in 0..3 {
        assert_clean(&project.run(&format!("{COMMENT}; {REHEARSE} --seed {seed}"), 0, &[]));
    }
    project.run(&format!("sed -i 's/: 20/: 40/' app.py; {REHEARSE}"), 1, &["it gives `40` instead of `20`"]);
    let named = format!("echo 'accept noise in fee for any' >../rules; {REHEARSE} --rules ../rules");
    assert_clean(&project.run(&named, 0, &[]));
}

/// By chance, each contact is stored as slow, and its request counts a visit.
const STORED_BY_CHANCE: &str = r#"
echo 'ALTER TABLE contacts ADD slow; ALTER TABLE contacts ADD fee; CREATE TABLE visits (n); INSERT INTO visits VALUES (0);' >migrations/2-slow.sql
sed -i 's/^import json/import json, time/
    s/(mail) VALUES (?)", \(.*\))$/(mail, slow, fee) VALUES (?, ?, 20)", \1, time.time_ns() \/\/ 1000 % 1000 < 400)/
    s/^        body = /        if values and time.time_ns() \/\/ 1000 % 1000 < 500:\n            sqlite3.connect("\/data\/book.db", isolation_level=None).execute("UPDATE visits SET n = n + 1")\n&/' app.py"#;

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_column_or_a_write_that_varies_is_masked_and_a_steady_one_is_not() {
    needs_programs!();
    let Some(project) = Project::new(STORED_BY_CHANCE) else { return };
    let mut log = String::new();
    for seed in 0..6 {
        log += &project.run(&format!("{COMMENT}; {REHEARSE} -v --only change:rollout --seed {seed}"), 0, &[]);
    }
    assert!(
        log.contains("it varies if the old version repeats the recording") && !log.contains("Warning:"),
        "{log}"
    );
    let script = format!("sed -i 's/, 20)/, 40)/' app.py; {REHEARSE} --only change:rollout");
    project.run(&script, 0, &["Warning:", "it has `40` instead of `20`"]);
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_write_whose_number_varies_is_still_missed_if_it_vanishes() {
    needs_programs!();
    let old = r#"echo 'CREATE TABLE visits (n);' >migrations/2-visits.sql
sed -i 's/^import json/import json, time/
    s/^        body = /        for n in range(bool(values) * (1 + time.time_ns() \/\/ 1000 % 7)):\n            sqlite3.connect("\/data\/book.db", isolation_level=None).execute("INSERT INTO visits VALUES (1)")\n&/' app.py"#;
    let Some(project) = Project::new(old) else { return };
    assert_clean(&project.run(&format!("{COMMENT}; {REHEARSE}"), 0, &[]));
    let script = format!("sed -i 's/bool(values)/0/' app.py; {REHEARSE} --only change:rollout");
    project.run(&script, 1, &["visits"]);
}

/// Mails a code, which opens a session in memory. Only that may read the contacts.
const SESSIONS: &str = r#"
sed -i 's/^import json/import json, secrets, smtplib; sessions = set()/; /^    def do_POST/r /dev/stdin' app.py <<'END'
        if self.path != "/contacts":
            sent = json.loads(self.rfile.read(int(self.headers["content-length"])))
            if self.path == "/code":
                code = str(100000 + secrets.randbelow(900000))
                open("/data/code", "a").write(code)
                with smtplib.SMTP("mail.example.com") as mail:
                    mail.sendmail("a@example.com", "ann@example.com", f"Subject: Code\n\nType {code}.")
            elif sent["digits"] not in open("/data/code").read():
                return self.send_error(400)
            sessions.add(session := secrets.token_hex(16))
            self.send_response(204)
            self.send_header("set-cookie", f"sid={session}")
            return self.end_headers()
END
sed -i 's/^    def do_GET.*/&\n        if self.headers.get("cookie", "")[4:] not in sessions:\n            return self.send_error(401)/' app.py
sed -i 's/^x-hogwash:/&\n  outside: true/' compose.yaml
cat - requests.hurl >all <<'END'
POST http://localhost:8000/code
{}

GET http://localhost:8025/api/v1/message/latest
HTTP 200
[Captures]
code: jsonpath "$.Text" regex /Type (\d+)/

POST http://localhost:8000/login
{"digits": "{{code}}", "password": "Tulip-4711"}
HTTP 204

END
mv all requests.hurl"#;

#[test]
fn a_replay_follows_a_mailed_code_and_logs_in_again_if_any_restart_ends_sessions() {
    needs_programs!();
    let Some(project) = Project::new(SESSIONS) else { return };
    assert_clean(&project.run(&format!("{COMMENT}; {REHEARSE}"), 0, &["clients log in again"]));
    let script = format!("sed -i 's/\\[4:]/[5:]/' app.py; {REHEARSE}");
    project.run(&script, 1, &["no. GET /contacts fails"]);
}

#[test]
fn keys_from_successive_microseconds_get_a_warning() {
    needs_programs!();
    let Some(project) = Project::new("") else { return };
    let edit = r"sed -i 's/^import json/import json, time/
        s/^        contact = /        assert len({time.time_ns() \/\/ 1000 for _ in range(9)}) == 9\n&/' app.py";
    let words = ["Warning: POST /contacts fails if two reads of the clock give the same microsecond"];
    project.run(&format!("{edit}; hogwash survive --from HEAD --jobs 1 --only clocks"), 0, &words);
}
