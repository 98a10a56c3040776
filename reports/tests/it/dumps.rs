//! `survive --from --dump`. `pg_dump -Fc` and `pg_dumpall` of PostgreSQL 15 wrote the dumps, whose rows name marsupials.
#![expect(clippy::unwrap_used, reason = "a test may panic")]

use std::path::Path;
use std::process::Command;
use tempfile::TempDir;

const MARKERS: &str = "quokka|wombat|numbat|bilby";

/// A folder with `old`, and with `new`, whose migration fails for the dump's rows.
fn project() -> Option<TempDir> {
    if !["/usr/lib/postgresql", "/usr/lib/python3/dist-packages/psycopg2"]
        .map(Path::new)
        .iter()
        .all(|path| path.exists())
    {
        crate::skip::skip("it needs postgresql and python3-psycopg2");
        return None;
    }
    let folder = tempfile::tempdir().unwrap();
    let script = "cp -R \"$MEMBERS\" old; mv old/club.* .; cp -R old new; mkdir out
        echo 'CREATE UNIQUE INDEX ON members (mail);' >>new/schema.sql";
    run(&folder, script, 0, "");
    Some(folder)
}

#[track_caller]
fn run(folder: &TempDir, script: &str, code: i32, words: &str) {
    let start = r#"exec 2>&1; hogwash() { "$HOGWASH" --store out/store "$@"; }
        rehearse() { hogwash survive new --from old --jobs 1 --only change:rollout --dump "$@"; }"#;
    let mut command = Command::new("bash");
    command.args(["-ec", &format!("{start}\n{script}")]).current_dir(folder);
    command.env("HOGWASH", env!("CARGO_BIN_EXE_hogwash")).env("XDG_CACHE_HOME", folder.path().join("cache"));
    let output =
        command.env("MEMBERS", concat!(env!("CARGO_MANIFEST_DIR"), "/tests/files/members")).output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.code() == Some(code) && text.contains(words), "{}: {text}", output.status);
    assert!(!MARKERS.split('|').any(|marker| text.to_lowercase().contains(marker)), "{text}");
}

/// Rehearses with `dump`, and looks for the markers in all that is written.
#[track_caller]
fn assert_private(folder: &TempDir, dump: &str, words: &str) {
    let files = ["json", "markdown", "html", "junit", "sarif", "code-quality"]
        .map(|form| format!("--{form} out/{form}"));
    run(folder, &format!("rehearse {dump} -vv {}", files.join(" ")), 1, words);
    run(folder, "hogwash events latest --kind note", 0, "read [[\"");
    run(folder, &format!("grep -rliE '{MARKERS}' out"), 1, "");
}

#[test]
fn an_archive_loads_no_log_or_error_shows_its_rows_and_a_replay_asks_for_it() {
    needs_programs!();
    let Some(folder) = project() else { return };
    assert_private(&folder, "club.dump", "could not create unique index");
    run(&folder, "hogwash replay latest || true", 0, "same");
    run(&folder, "rm club.dump; hogwash replay latest", 2, "needs the dump `");
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_whole_cluster_loads_and_no_body_shows_its_rows() {
    needs_programs!();
    let Some(folder) = project() else { return };
    run(&folder, "cp old/schema.sql new; sed -i 's/(200)/(500)/' new/web.py; gzip club.sql", 0, "");
    assert_private(&folder, "club.sql.gz", "/members fails");
}

#[test]
#[ignore = "slow: it rehearses changes"]
fn a_dump_that_is_empty_not_packed_or_of_another_database_is_an_error() {
    needs_programs!();
    let Some(folder) = project() else { return };
    run(&folder, "touch empty.sql; rehearse empty.sql", 2, "is empty");
    run(&folder, "cp club.sql a.sql.gz; rehearse a.sql.gz", 2, "can't be unpacked");
    run(&folder, "head -c -20 club.dump >cut.dump; rehearse cut.dump", 2, "cut short");
    run(
        &folder,
        "sed s/club/prod/ club.sql >PROD.SQL; rehearse PROD.SQL",
        4,
        "the dump never reaches the application",
    );
}
