//! Which migrations block requests, and which go wrong in two replicas, by what their database says.

use super::super::*;
use crate::change::tests::databases::{self, MYSQL, POSTGRES, Reply, Session, migrate_and_serve};
use crate::change::tests::simulation::{Replica, Replicas, answers, of_web, simulate};
use crate::change::tests::{ROLLING, book, verdict};
use serde_json::{Value, json};
use std::cell::Cell;
use std::future::pending;
use std::time::Duration;

const REQUESTS: &str = "GET /notes; read notes; 200; PUT /notes/1; set notes 1 state=done; 204";
const ALL: &str = "GET /notes, POST /notes, PUT /notes/*";
const WRITES: &str = "POST /notes, PUT /notes/*";
const UPDATES: &str = "PUT /notes/*";
/// The number of rows in `notes`.
const ROWS: u8 = 10;

/// Lets `ask` examine the new version of `change`, which sends `script` to the database at `url` when it starts.
fn examine<S: Session + Default, T: Send + 'static>(
    (url, script): (&str, &str),
    change: Change,
    restore: fn(&S),
    ask: impl AsyncFnOnce(&mut Migration<'_>) -> T + Send + 'static,
) -> T {
    let script = script.to_owned();
    let run = simulate(&[(databases::URL, url)], async move |deployment| {
        let (session, own) = (S::default(), deployment.clone());
        databases::start(&deployment, session.clone());
        let mut replicas = Replicas::new(async move |replica: Replica| {
            migrate_and_serve(&own, if replica.version == Version::New { &script } else { "" }).await;
        });
        replicas.on_restore = Box::new(move || restore(&session));
        let (mut examiner, disks) = replicas.examiner(deployment, change, &[]).await;
        let mut migration = Migration {
            examiner: &mut examiner,
            origin: Origin { book: &book(REQUESTS), disks: &disks, clients: None },
            unit: 0,
            small: &BTreeSet::new(),
            prelude: Vec::new(),
            is_beside_old_code: true,
            usual: Places::default(),
            volatile: None,
            is_prepared: false,
        };
        ask(&mut migration).await
    });
    run.0
}

/// The answers about the locks of `script`, to the question that `only` names.
fn of_locks<S: Session + Default>(url: &str, script: &str, only: &str) -> Vec<Answer> {
    let change = Change { only: vec![only.to_owned()], ..of_web(ROLLING) };
    examine::<S, _>(
        (url, script),
        change,
        |_| {},
        async |migration| answers(collect(migration.ask_all(&[MigrationFault::Locks])).await.1),
    )
}

/// Checks for each script whether it `scans` or `rewrites` the table while requests wait, and which ones do.
#[track_caller]
fn assert_blocks<S: Session + Default>(url: &str, cases: &[(&str, Option<(&str, &str)>)]) {
    for (script, expected) in cases {
        let Answer { findings, unjudged, .. } = of_locks::<S>(url, script, "scans").remove(0);
        assert_eq!(unjudged, None, "{script}");
        let found = findings.first().map(|one| {
            assert!(one.harm == Harm::Blocks && one.fails(&of_web(ROLLING)), "{one:?}");
            (one.stage.when.split(' ').nth(2).unwrap(), one.wrong[0].split_once(" blocks ").unwrap().1)
        });
        assert_eq!(found, *expected, "{script}");
    }
}

const ADD_COLUMN: &str = "ALTER TABLE notes ADD rank int";
const NOT_NULL: &str = "ALTER TABLE notes ALTER price SET NOT NULL";
const WIDEN: &str = "ALTER TABLE notes ALTER price TYPE bigint";
const VALIDATE: &str = "ALTER TABLE notes VALIDATE CONSTRAINT paid";
const INDEX: &str = "CREATE INDEX titles ON notes (title)";
const CONCURRENT_INDEX: &str = "CREATE INDEX CONCURRENTLY titles ON notes (title)";
const VACUUM: &str = "VACUUM FULL notes";
const READ_ALL: &str = "SELECT max(price) FROM notes";
const BACKFILL: &str = "UPDATE notes SET price = 0";
const BATCH: &str = "UPDATE notes SET price = 1 WHERE id BETWEEN 1 AND 1000";
const FEW_ROWS: &str = "UPDATE notes SET price = 2 WHERE title = 'Tea'";

/// What PostgreSQL's statistics and locks show of `notes`, after the statements of the current transaction.
#[derive(Clone, Default)]
struct Postgres(serde_json::Map<String, Value>);

impl Session for Postgres {
    async fn answer(&mut self, query: &str, in_transaction: bool) -> Reply {
        let effects = [
            (ADD_COLUMN, json!({"lock": "AccessExclusiveLock"})),
            (NOT_NULL, json!({"lock": "AccessExclusiveLock", "scans": 1})),
            (WIDEN, json!({"lock": "AccessExclusiveLock", "scans": 1, "file": "2"})),
            (VALIDATE, json!({"scans": 1})),
            (INDEX, json!({"lock": "ShareLock", "scans": 1})),
            (CONCURRENT_INDEX, json!({"scans": 2})),
            (VACUUM, json!({"scans": 1, "file": "2"})),
            (READ_ALL, json!({"scans": 1, "read": ROWS})),
            (BACKFILL, json!({"scans": 1, "rows": ROWS})),
            (BATCH, json!({"rows": ROWS})),
            (FEW_ROWS, json!({"scans": 1, "rows": 2})),
        ];
        if query.contains("pg_stat_xact_user_tables") {
            let mut notes =
                json!({"id": "1", "name": "notes", "scans": 0, "read": 0, "rows": 0, "file": "1"});
            notes.as_object_mut().unwrap().extend(self.0.clone());
            return Reply::Value(json!({"notes": notes}).to_string());
        } else if query.starts_with("explain") {
            let range = query.contains(BATCH).then_some("((id >= 1) AND (id <= 1000))");
            return Reply::Value(json!([{"Plan": {"Plans": [{"Index Cond": range}]}}]).to_string());
        } else if query == "select count(*) from notes" {
            return Reply::Value(ROWS.to_string());
        } else if in_transaction && [CONCURRENT_INDEX, VACUUM].contains(&query) {
            return Reply::Error("it cannot run inside a transaction block");
        } else if query.eq_ignore_ascii_case("commit") {
            self.0.clear();
        } else if let Some((_, effect)) = effects.iter().find(|(statement, _)| query.contains(statement)) {
            self.0.extend(effect.as_object().unwrap().clone());
        }
        Reply::Done(0)
    }
}

#[test]
fn a_change_of_the_schema_blocks_requests_only_if_postgresql_both_locks_and_scans_the_table() {
    let cases = [
        (NOT_NULL, Some(("scans", ALL))),
        (WIDEN, Some(("rewrites", ALL))),
        (ADD_COLUMN, None),
        (VALIDATE, None),
    ];
    assert_blocks::<Postgres>(POSTGRES, &cases);
}

#[test]
fn an_index_blocks_writes_unless_it_is_concurrent_and_a_rewrite_outside_a_transaction_blocks_all() {
    let cases =
        [(INDEX, Some(("scans", WRITES))), (CONCURRENT_INDEX, None), (VACUUM, Some(("rewrites", ALL)))];
    assert_blocks::<Postgres>(POSTGRES, &cases);
}

#[test]
fn a_scan_blocks_requests_by_the_lock_of_an_earlier_statement_only_in_the_same_transaction() {
    for scan in [VALIDATE, READ_ALL] {
        let [together, apart] =
            [format!("BEGIN; {ADD_COLUMN}; {scan}; COMMIT"), format!("{ADD_COLUMN}; {scan}")];
        assert_blocks::<Postgres>(POSTGRES, &[(&together, Some(("scans", ALL))), (&apart, None)]);
    }
}

#[test]
fn a_backfill_in_postgresql_blocks_updates_unless_it_has_batches_or_changes_few_rows() {
    assert_blocks::<Postgres>(
        POSTGRES,
        &[(BACKFILL, Some(("scans", UPDATES))), (BATCH, None), (FEW_ROWS, None)],
    );
}

const FULLTEXT_INDEX: &str = "CREATE FULLTEXT INDEX words ON notes (title)";
const COPY: &str = "ALTER TABLE notes MODIFY price bigint";

/// Has the number of rows that its last statement has changed.
#[derive(Clone, Default)]
struct Mysql(u8);

impl Session for Mysql {
    async fn answer(&mut self, query: &str, _: bool) -> Reply {
        let has = |statements: &[&str]| statements.iter().any(|statement| query.contains(statement));
        match query {
            "select row_count()" => Reply::Value(self.0.to_string()),
            "select count(*) from `notes`" => Reply::Value(ROWS.to_string()),
            _ if query.starts_with("explain") => {
                let keys = has(&[BATCH]).then_some(["PRIMARY"]);
                Reply::Value(format!(
                    r#"{{"table": {{"table_name": "notes", "possible_keys": {}}}}}"#,
                    json!(keys)
                ))
            }
            _ if query.ends_with("LOCK=NONE") && has(&[FULLTEXT_INDEX, COPY]) => {
                Reply::Error("LOCK=NONE is not supported. Try LOCK=SHARED")
            }
            _ => {
                self.0 = if has(&[BACKFILL, BATCH, COPY]) { ROWS } else { 2 * u8::from(has(&[FEW_ROWS])) };
                Reply::Done(self.0)
            }
        }
    }
}

#[test]
fn a_change_of_the_schema_blocks_writes_if_mysql_copies_the_table_or_needs_a_lock() {
    let locked = format!("{ADD_COLUMN}, LOCK=SHARED");
    let cases = [
        (COPY, Some(("rewrites", WRITES))),
        (FULLTEXT_INDEX, Some(("scans", WRITES))),
        (&locked, Some(("scans", WRITES))),
        (INDEX, None),
        (ADD_COLUMN, None),
    ];
    assert_blocks::<Mysql>(MYSQL, &cases);
}

#[test]
fn a_backfill_in_mysql_blocks_updates_unless_it_has_batches_or_changes_few_rows() {
    let limited = format!("{BACKFILL} LIMIT 1000");
    let cases = [(BACKFILL, Some(("scans", UPDATES))), (BATCH, None), (&limited, None), (FEW_ROWS, None)];
    assert_blocks::<Mysql>(MYSQL, &cases);
}

#[test]
fn the_locks_of_a_migration_whose_statements_are_not_seen_are_not_judged() {
    let is_judged = |script| of_locks::<Postgres>(POSTGRES, script, "scans")[0].unjudged.is_none();
    assert_eq!(["", ADD_COLUMN].map(is_judged), [false, true]);
}

/// The queue for the locks of `notes`.
#[derive(Clone, Default)]
struct Queue {
    has_reader: Rc<Cell<bool>>,
    has_waiting_writer: Rc<Cell<bool>>,
    has_lock_timeout: bool,
}

impl Session for Queue {
    async fn answer(&mut self, query: &str, in_transaction: bool) -> Reply {
        self.has_lock_timeout |= query.starts_with("SET lock_timeout");
        if query == ADD_COLUMN && self.has_reader.get() {
            self.has_waiting_writer.set(true);
            sim::time::sleep(Duration::from_secs(if self.has_lock_timeout { 2 } else { 3600 })).await;
            self.has_waiting_writer.set(false);
            return Reply::Error("canceling statement due to lock timeout");
        } else if query.contains(r#"from "notes""#) {
            if self.has_waiting_writer.get() {
                return pending().await;
            }
            self.has_reader.set(self.has_reader.get() || in_transaction);
        }
        Reply::Done(0)
    }
}

#[test]
fn requests_wait_behind_a_migration_that_waits_for_a_transaction_unless_it_has_a_lock_timeout() {
    let impatient = format!("SET lock_timeout = 2000; {ADD_COLUMN}");
    for (script, expected) in [(ADD_COLUMN, "warns: waits"), (&impatient, "passes"), (BACKFILL, "passes")] {
        let Answer { findings, unjudged, .. } = of_locks::<Queue>(POSTGRES, script, "waits").remove(0);
        assert_eq!((&*verdict(&findings, &of_web(ROLLING)), unjudged), (expected, None), "{script}");
    }
}

/// The tables and indexes that exist. An index without a name may exist twice.
#[derive(Clone, Default)]
struct Objects(Rc<RefCell<Vec<String>>>);

impl Session for Objects {
    async fn answer(&mut self, query: &str, _: bool) -> Reply {
        let mut all = self.0.borrow_mut();
        let exists = all.iter().any(|own| own == query);
        if query.contains("pg_get_indexdef") && query.starts_with("select string_agg(line") {
            return Reply::Value(all.join("\n"));
        } else if exists && query.starts_with("CREATE TABLE tags") {
            return Reply::Error("the table already exists");
        } else if query.starts_with("CREATE") && !(exists && query.contains("IF NOT EXISTS")) {
            all.push(query.to_owned());
        }
        Reply::Done(0)
    }
}

#[test]
fn a_migration_that_goes_wrong_in_two_replicas_fails_only_if_the_rollout_starts_two() {
    let surge = Update::Rolling { first: 2, unavailable: 0 };
    for (script, update, expected) in [
        ("CREATE TABLE tags (name text)", surge, "fails: at-once"),
        ("CREATE TABLE tags (name text)", ROLLING, "passes"),
        ("CREATE INDEX ON notes (title)", surge, "fails: at-once"),
        ("CREATE INDEX ON notes (title)", ROLLING, "warns: at-once"),
        ("CREATE TABLE IF NOT EXISTS tags (name text)", surge, "passes"),
    ] {
        let restore = |objects: &Objects| objects.0.borrow_mut().clear();
        let found = examine((POSTGRES, script), of_web(update), restore, async |migration| {
            (.., migration.usual) = migration.undisturbed().await.unwrap();
            // Nothing in this database varies by chance.
            migration.volatile = Some(BTreeSet::new());
            migration.at_once().await.unwrap()
        });
        assert_eq!(verdict(found.as_slice(), &of_web(update)), expected, "{script} {update:?}");
    }
}
