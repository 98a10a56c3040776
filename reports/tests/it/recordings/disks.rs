//! The stores on the programs' own disks: SQLite and files.

use super::{append, edit, run, survive, system};

#[test]
#[ignore = "slow: it surveys an application"]
fn sqlite_and_files_are_judged_with_either_journal() {
    needs_programs!();
    let only = survive(&[
        "POST /graphql like:at-once",
        "photos: web crashes before its RENAME",
        "theme: web crashes after its WRITE",
    ]);
    for journal in ["wal", "delete"] {
        let album = system("album");
        run(&album, &[("JOURNAL", journal)], &only, 0, &["no finding\n"]);
        let findings = [
            "album.db.photos, row 1: likes is 1 instead of 2",
            "POST /photos stays half done  [high, fails]\n      at web.py:68 in add_photo\n",
            "web.py:77 in graphql\n",
            "at web.py:80 in graphql\n",
        ];
        run(&album, &[("JOURNAL", journal), ("BUGS", "lost-update,row-first")], &only, 1, &findings);
    }
}

#[test]
#[ignore = "slow: it surveys an application"]
fn a_worker_in_another_container_is_judged_in_the_same_sqlite_file() {
    needs_programs!();
    let (comments, only) =
        (system("comments"), survive(&["worker crashes before", "POST /comments:at-once"]));
    run(&comments, &[], &only, 0, &["sets comments in blog.db.totals; finished by worker", "no finding\n"]);
    run(&comments, &[("BUGS", "two-commits")], &only, 1, &["comments is 2 instead of 1"]);
}

#[test]
fn a_held_request_that_fails_and_leaves_nothing_is_no_wrong_result() {
    needs_programs!();
    let (variables, only) =
        ([("JOURNAL", "wal"), ("BUGS", "deferred")], survive(&["POST /graphql like:at-once"]));
    run(&system("album"), &variables, &only, 0, &["can fail if requests overlap  [low, doesn't fail]"]);
}

#[test]
fn a_file_without_its_row_is_for_the_team_to_decide() {
    needs_programs!();
    let only = survive(&["crashes before its COMMIT of INSERT photos"]);
    run(&system("album"), &[], &only, 0, &["[low, doesn't fail]", "files:/data/photos"]);
}

#[test]
fn a_file_is_restored_with_its_time_and_a_query_names_the_operation() {
    needs_programs!();
    let only = survive(&["POST /index action=edit:at-once"]);
    run(&system("pages"), &[], &only, 0, &["changes 1 file in files:/data", "1 survived, 0 failed"]);
}

#[test]
fn a_reused_id_a_remembered_cursor_and_a_notice_are_no_findings() {
    needs_programs!();
    let (board, only) = (
        system("board"),
        survive(&["POST /posts:with:DELETE /posts/{id}", "pins: board.db loses power", "read before"]),
    );
    run(&board, &[], &only, 0, &["3 survived, 0 failed"]);
    run(&board, &[], &["record"], 0, &["happen again after a restore: files:/data/index for POST /pins\n"]);
}

#[test]
fn what_a_program_removes_at_each_start_is_for_the_team_to_decide() {
    needs_programs!();
    let words =
        ["[low, doesn't fail]", "links has lost row 1", "a restart does that without any request too"];
    run(&system("board"), &[], &survive(&["PUT /posts/{id}: web crashes"]), 0, &words);
}

#[test]
fn a_commit_that_a_power_loss_undoes_gets_the_setting_of_sqlite_as_its_fix() {
    needs_programs!();
    let only = survive(&["POST /posts: board.db loses power"]);
    run(&system("board"), &[], &only, 1, &["acknowledged, and then lost", "PRAGMA synchronous = EXTRA"]);
}

#[test]
#[ignore = "slow: it surveys an application"]
fn undone_commits_are_one_finding_whatever_files_the_start_writes() {
    needs_programs!();
    let board = system("board");
    edit(
        &board,
        "app.py",
        r#"first.executescript("delete from links")"#,
        r#"Path("/started").write_text("yes")"#,
    );
    let only = survive(&["POST /posts: board.db loses power", "PUT /posts/{id}: board.db loses power"]);
    run(&board, &[], &only, 1, &["1 finding\n", "acknowledged, and then lost", "2 failed"]);
}

#[test]
fn a_commit_is_lost_also_if_nobody_opens_the_database_at_the_start() {
    needs_programs!();
    let board = system("board");
    edit(
        &board,
        "app.py",
        "with connect() as first:",
        "with contextlib.suppress(OSError), open('/data/once', 'x'), connect() as first:",
    );
    run(
        &board,
        &[],
        &survive(&["PUT /posts/{id}: board.db loses power"]),
        1,
        &["acknowledged, and then lost"],
    );
}

#[test]
#[ignore = "slow: it surveys an application"]
fn the_empty_files_of_a_full_disk_do_not_make_up_for_those_of_a_lost_one() {
    needs_programs!();
    let only = [&survive(&["lost-disk:web", "full-disk:web"])[..], &["--costs=none"]].concat();
    run(&system("pastes"), &[], &only, 1, &["is on one disk only"]);
}

#[test]
fn a_database_that_is_renamed_is_one_new_file() {
    needs_programs!();
    let board = system("board");
    let backup = "import os, sqlite3; sqlite3.connect('/data/board.db').backup(sqlite3.connect('/data/new')); os.rename('/data/new', '/data/old')";
    append(&board, &format!("\n# @run web: python3 -Sc \"{backup}\"\n"));
    run(&board, &[], &["record"], 0, &["-Sc  +1 file in files:/data\n"]);
}

#[test]
fn a_download_for_one_time_is_raced_for() {
    needs_programs!();
    let pages = system("pages");
    let once = "if self.path == '/page' and PAGE.exists():\n            self.path = PAGE.read_text() and '/index'\n            \
                PAGE.unlink(missing_ok=True)\n        self.send_response(200 if self.path";
    edit(&pages, "app.py", "self.send_response(200 if self.path", once);
    edit(&pages, "app.py", "HTTPServer", "ThreadingHTTPServer");
    let requests =
        "POST http://localhost:8000/index\n{\"text\": \"green\"}\n\nGET http://localhost:8000/page\n";
    std::fs::write(pages.path().join("requests.hurl"), requests).unwrap();
    run(
        &pages,
        &[],
        &survive(&["GET /page:at-once"]),
        0,
        &["-1 file in files:/data", "no serial order gives", "claim it by a rename"],
    );
}

#[test]
fn sessions_that_only_logins_write_are_left_out() {
    needs_programs!();
    let board = system("board");
    append(&board, "\nPOST http://localhost:8000/login\nCookie: id=4f9a1c77e02b5d38a6c1\n{}\n");
    run(&board, &[], &["record"], 0, &["it has sessions: files:/tmp"]);
}

#[test]
fn a_lost_disk_is_not_survived_if_no_data_is_checked() {
    needs_programs!();
    run(&system("pages"), &[], &survive(&["lost-disk:web"]), 4, &["no data was checked"]);
}

#[test]
fn a_file_that_is_appended_to_is_judged_if_it_is_read_back() {
    needs_programs!();
    let pages = system("pages");
    append(
        &pages,
        "\n# @run web: cd /data && echo one >>index; echo two >>log\n\n# @run web: cat /data/index\n",
    );
    let words = ["RUN /web echo one  +1 file in files:/data/index\n", "as to a log: files:/data/log\n"];
    run(&pages, &[], &["record"], 0, &words);
}

#[test]
fn a_transaction_stays_a_step_although_another_process_reads_meanwhile() {
    needs_programs!();
    // Its workers look for jobs every two seconds.
    let bulletins = system("../../../scenarios/survive/systems/bulletins");
    edit(
        &bulletins,
        "app.py",
        "    return 201, {\"id\": sql(",
        "    sql(\"BEGIN\")\n    made = {\"id\": sql(",
    );
    edit(
        &bulletins,
        "app.py",
        "hour)[0][0]}",
        "hour)[0][0]}\n    time.sleep(2.5)\n    db.commit()\n    return 201, made",
    );
    run(
        &bulletins,
        &[],
        &survive(&["web crashes before its COMMIT of INSERT bulletins"]),
        0,
        &["1 survived"],
    );
}
