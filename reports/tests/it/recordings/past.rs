//! Poison that only a control shows, and starts that meet old data.

use super::{edit, run, survive, system};

const BULLETINS: &str = "../../../scenarios/survive/systems/bulletins";
const WEB: &str = "    migrate()\n";

#[test]
#[ignore = "slow: it surveys an application"]
fn poison_that_stops_a_timer_for_others_is_found_and_a_skipped_entry_is_none() {
    needs_programs!();
    let folder = system(BULLETINS);
    let timer = r#"for turn in range(10**9):
    if turn % 15 == 14:
        sql("CREATE TABLE IF NOT EXISTS reminders (bulletin_id, text)")
        for number, title in sql("SELECT id, title FROM bulletins ORDER BY id"):
            if len(title) > 200:
                print("ERROR: too long", flush=True)
                break
            sql("INSERT INTO reminders VALUES (?, ?)", number, title)"#;
    edit(&folder, "app.py", "while True:", timer);
    let arguments = survive(&["POST /bulletins:poison"]);
    run(&folder, &[], &arguments, 1, &["whose title is too long, worker", "ERROR: too long"]);
    // Without an error, only the control shows it.
    edit(&folder, "app.py", "print(\"ERROR: too long\", flush=True)\n                break", "break");
    run(&folder, &[], &arguments, 1, &["whose title is too long", "does no more jobs", "in a control"]);
    edit(&folder, "app.py", "> 200:\n                break", "> 200:\n                continue");
    run(&folder, &[], &arguments, 0, &["no lasting harm"]);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_valid_read_must_not_change_what_others_read() {
    needs_programs!();
    let folder = system(BULLETINS);
    let language = r#"if words[0] != "POST" and words[1] == "/bulletins":
            titles = TITLES
            if headers.get(b"accept-language", b"").strip() == b"de":
                titles["title"] = "Tafel"
            value = titles
        text = json.dumps(value)"#;
    edit(&folder, "app.py", "text = json.dumps(value)", language);
    edit(&folder, "app.py", "db = sqlite3", "TITLES = {'title': 'Board'}\ndb = sqlite3");
    let arguments = survive(&["GET /bulletins:poison:encoding"]);
    run(&folder, &[], &arguments, 1, &["accept-language", "others get wrong answers from GET /bulletins"]);
    edit(&folder, "app.py", "titles = TITLES", "titles = dict(TITLES)");
    run(&folder, &[], &arguments, 0, &["no lasting harm"]);
}

#[test]
fn a_start_that_rewrites_files_without_a_sync_loses_old_data() {
    needs_programs!();
    let folder = system(BULLETINS);
    let rewrite = r#"    migrate()
    for name in filter(str.isdigit, os.listdir("/data/pages")):
        with open(f"/data/pages/{name}") as old, open("/data/pages/new", "w") as new:
            print(old.read(), end="", file=new, flush=True)
        os.remove(f"/data/pages/{name}")
        os.rename("/data/pages/new", f"/data/pages/{name}")
"#;
    edit(&folder, "app.py", WEB, rewrite);
    let words = ["old data of POST /bulletins is lost  [high, fails]", "400 days old"];
    run(&folder, &[], &survive(&["start-power-cut:web"]), 1, &words);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn an_application_that_refuses_an_earlier_date_is_tested_without_a_past() {
    needs_programs!();
    let folder = system(BULLETINS);
    let check = "    assert time.time() > 1_767_000_000, 'the licence is not yet valid'\n    return 201,";
    edit(&folder, "app.py", "    return 201,", check);
    let arguments = [survive(&["start-power-cut:web"]), vec!["-v"]].concat();
    run(&folder, &[], &arguments, 0, &["no finding\n", "earlier date"]);
}
