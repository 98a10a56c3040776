//! The reader of SQLite's files, against the library itself.
#![expect(clippy::disallowed_methods, reason = "the library writes the host's files")]

use hogwash_decode::sqlite::Image;
use std::process::Command;

/// Fills a database, prints its rows, and ends in the middle of a transaction that is too large for the cache.
const SCRIPT: &str = r#"
import os, sqlite3, sys
db = sqlite3.connect(sys.argv[1], isolation_level=None)
db.executescript(f"""
pragma page_size = 512; pragma journal_mode = {sys.argv[2]}; pragma cache_size = 2;
create table "a b" ([x,y] integer, -- a comment, with a comma
  half as (n / 2), n decimal(10, 2) check (n > -1e18), "q""" + '""' + """" text default 'a,b', primary key ("x,y"));
create table pairs (note, b integer references "a b", a text, primary key (a, b)) without rowid;
create index by_n on "a b" (n);
with recursive all_(i) as (select 1 union all select i + 1 from all_ where i < 400)
insert into "a b" select i * 3, (i - 200) * i * i * i * i * i, substr(hex(zeroblob(900)), 1, i * 4) from all_;
insert into pairs select nullif(n % 2, 0) * 1.5, rowid, 'é' || substr(hex(zeroblob(200)), 1, rowid % 300) from "a b";
delete from "a b" where rowid % 7 = 0;
""")
for query in ['select rowid, n, "q""" from "a b"', "select * from pairs"]:
    for row in db.execute(query):
        print(*("-" if value is None else value for value in row), flush=True)
db.executescript('begin; update "a b" set n = 0; delete from pairs')
os._exit(0)
"#;

#[test]
fn rows_are_those_of_the_last_commit() {
    for mode in ["delete", "wal"] {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("db").display().to_string();
        let output = Command::new("python3").args(["-c", SCRIPT, &path, mode]).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let [main, log, journal] = ["", "-wal", "-journal"]
            .map(|suffix| std::fs::read(format!("{path}{suffix}")).unwrap_or_default());
        assert!(log.len() + journal.len() > 10_000, "the transaction has reached the files");
        let image = Image::new(main.clone(), &log, &journal).unwrap();
        let tables = image.tables().unwrap();
        let columns =
            tables.iter().flat_map(|table| &table.columns).map(|column| (&*column.name, column.is_key));
        let expected =
            [("x,y", true), ("n", false), ("q\"", false), ("note", false), ("b", true), ("a", true)];
        assert_eq!(Vec::from_iter(columns), expected);
        let rows = tables.iter().flat_map(|table| image.rows(table, usize::MAX).unwrap().all);
        let mut found = Vec::from_iter(rows.map(|(_, values)| {
            Vec::from_iter(values.iter().map(|value| value.as_deref().unwrap_or("-"))).join(" ")
        }));
        let mut expected = Vec::from_iter(std::str::from_utf8(&output.stdout).unwrap().lines());
        found.sort();
        expected.sort_unstable();
        assert!(found.len() > 700 && found == expected, "{mode}");
        for at in (0..main.len().min(20_000)).step_by(37) {
            let mut damaged = main.clone();
            damaged[at] ^= 0xA5;
            let Some(image) = Image::new(damaged, &[], &[]) else { continue };
            image.tables().iter().flatten().for_each(|table| drop(image.rows(table, 20)));
        }
    }
}
