//! A release meets old rows, and its schedules fire.

use super::Project;

const DATED: &str =
    r#"sed -i 's/mail TEXT/mail TEXT, made DEFAULT CURRENT_TIMESTAMP/' migrations/1-contacts.sql"#;
const VARIED: &str = "hogwash survive --from HEAD --jobs 1 --only change:varied-data";

#[test]
fn a_release_that_deletes_only_old_rows_gets_no_plain_yes() {
    needs_programs!();
    let Some(project) = Project::new(DATED) else { return };
    let purge =
        r#"echo "DELETE FROM contacts WHERE made < date('now', '-90 days');" > migrations/2-purge.sql"#;
    let words = ["on rows that are up to 400 days old", "that doesn't happen with recent rows only"];
    let text = project.run(&format!("{purge}; {VARIED} || true"), 0, &words);
    assert!(!text.contains("Can it roll out? yes\n"), "{text}");
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn an_old_version_that_refuses_an_earlier_date_is_rehearsed_without_a_past() {
    needs_programs!();
    let check = r#"sed -i 's/^        contact = /        assert __import__("time").time() > 1_767_000_000\n&/' app.py"#;
    let Some(project) = Project::new(check) else { return };
    project.run(&format!("echo >> app.py; {VARIED}"), 0, &["earlier date", "no finding"]);
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_job_that_fails_only_with_the_release_stops_it() {
    needs_programs!();
    let timer = r#"cat > timer.py <<'END'
import sqlite3, threading, time, traceback
def count() -> None:
    db = sqlite3.connect("/data/book.db", isolation_level=None)
    while True:
        time.sleep(60)
        try:
            db.execute("INSERT INTO counts SELECT count(mail) FROM contacts")
        except sqlite3.Error as error:
            print("ERROR: the count fails:", error, flush=True)
threading.Thread(target=count, daemon=True).start()
END
cat timer.py app.py > both; mv both app.py; rm timer.py
echo 'CREATE TABLE counts (number);' >> migrations/1-contacts.sql"#;
    let Some(project) = Project::new(timer) else { return };
    let rehearse = "hogwash survive --from HEAD --jobs 1 --only change:rollout";
    project.run(&format!("echo >> app.py; {rehearse}"), 0, &["no finding"]);
    let words =
        ["Can it roll out? no", "fails at its next scheduled runs", "new web  ERROR", "no such column: male"];
    project.run(&format!("sed -i 's/count(mail)/count(male)/' app.py; {rehearse}"), 1, &words);
}
