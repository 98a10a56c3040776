//! The locks of a migration. Test tables are small, so no request waits for long: the database itself says what a statement
//! locks and scans.
//!
//! For each change of a table, hogwash asks MySQL whether it can make that change with `LOCK=NONE`. For example, MySQL can't
//! add a `FULLTEXT` index that way.

use super::migrations::Migration;
use super::script::Script;
use super::statements::{STATEMENTS_MAX, Statement};
use super::{Clues, Finding, Harm, Question, Version};
use crate::clock::now;
use crate::observe::step::Step;
use catalogue::Kind as QuestionKind;
use clients::query::Store;
use decode::{Call, Protocol, Verb};
use serde::Deserialize;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A migration that gives up a lock sooner has a timeout.
const WAIT_MAX: Duration = Duration::from_secs(15);
const EXCLUSIVE: &str = "AccessExclusiveLock";
/// The mode of a statement that changes most rows of a table, however many there are.
const ROWS: &str = "lock of each row";
/// What this session has locked and scanned. The lock that blocks reads too is the first by name.
const SESSION: &str = "select json_object_agg(relname, json_build_object(\
    'lock', (select min(mode) from pg_locks where pid = pg_backend_pid() and relation = relid \
    and mode in ('AccessExclusiveLock', 'ExclusiveLock', 'ShareLock', 'ShareRowExclusiveLock')), \
    'scans', seq_scan, 'read', seq_tup_read + coalesce(idx_tup_fetch, 0), \
    'rows', n_tup_upd + n_tup_del, 'file', pg_relation_filenode(relid)::text, 'id', relid::text, \
    'name', relid::regclass::text)) \
    from pg_stat_xact_user_tables";

#[derive(Deserialize)]
struct Table {
    id: String,
    /// As a query names it.
    name: String,
    lock: Option<String>,
    scans: u64,
    read: u64,
    rows: u64,
    file: Option<String>,
}

/// A statement that goes through a whole table while another is locked, or the same.
struct Scan {
    table: String,
    is_rewrite: bool,
    /// Modes by table.
    locks: BTreeMap<String, String>,
}

async fn ask(store: &mut Store, query: &str) -> Result<Option<String>, String> {
    store.ask_within(query, crate::supervisor::JOB_MAX).await.map_err(|error| error.why)
}

async fn session(store: &mut Store) -> Result<BTreeMap<String, Table>, String> {
    let json = ask(store, SESSION).await?.unwrap_or_else(|| "{}".to_owned());
    serde_json::from_str(&json).map_err(|error| error.to_string())
}

/// The text of `call`, with its values in place of their numbers.
fn with_values(call: &Call) -> String {
    let (text, values) =
        call.text.rsplit_once(" -- ").filter(|(text, _)| text.contains("$1")).unwrap_or((&call.text, ""));
    let values = Vec::from_iter((1..).zip(values.split(", ").filter(|_| text.len() < call.text.len())));
    values.into_iter().rev().fold(text.to_owned(), |text, (number, value): (usize, _)| {
        let literal =
            if value == "NULL" { value.to_owned() } else { format!("'{}'", value.replace('\'', "''")) };
        text.replace(&format!("${number}"), &literal)
    })
}

/// The text with which `statement` is repeated; `None` if it only reads, and holds no lock.
fn repeatable(Statement { call, .. }: &Statement) -> Option<String> {
    let is_read = call.verb == Verb::Read && !(call.in_transaction && call.action == "SELECT")
        || call.verb == Verb::Other && call.action == "SELECT";
    if is_read && !call.shape.contains("set_config")
        || ["COPY", "DEALLOCATE", "EXECUTE", "FETCH", "CLOSE"].contains(&&*call.action)
    {
        return None;
    } else if !["INSERT", "UPDATE", "DELETE", "MERGE", "SELECT"].contains(&&*call.action) {
        return Some(call.text.clone());
    }
    let text = with_values(call);
    // On a small table, the planner scans even for one row. Values are known only roughly, so an error is passed over.
    Some(format!(
        "set local jit = off; set local enable_seqscan = off; \
         do $hogwash$ begin execute $statement${text}$statement$; exception when others then null; end $hogwash$; \
         set local enable_seqscan = on"
    ))
}

/// Whether PostgreSQL's `plan` takes a batch of rows: by a limit, a list, or a range of keys.
fn is_batch(plan: &Value) -> bool {
    let [kind, index, filter] =
        ["Node Type", "Index Cond", "Filter"].map(|key| plan[key].as_str().unwrap_or_default());
    let bounds = |condition: &str| {
        [[" < ", " <= "], [" > ", " >= "]].map(|signs| signs.iter().any(|sign| condition.contains(sign)))
    };
    ["Limit", "Values Scan", "Function Scan", "Tid Scan", "Tid Range Scan"].contains(&kind)
        || index.contains("= ANY")
        // The first and the last batch may have one bound.
        || bounds(index).contains(&true)
        || bounds(filter) == [true; 2]
        || plan["Plans"].as_array().into_iter().flatten().any(is_batch)
}

/// Whether `rows` are several, and most of the table `name`.
async fn are_most(store: &mut Store, rows: u64, name: &str) -> Result<bool, String> {
    let query = format!("select count(*) from {name}");
    Ok(rows > 1 && ask(store, &query).await?.and_then(|count| count.parse().ok()) <= Some(2 * rows))
}

/// Whether the transaction of `statement` repeats it among the `later` ones, and so keeps the locks of all its batches.
fn is_repeated(statement: &Statement, later: &[Statement]) -> bool {
    let mut before = statement;
    for next in later.iter().filter(|next| next.stream == statement.stream) {
        if !before.call.in_transaction && !before.is_joined
            || matches!(next.call.verb, Verb::Commit | Verb::Rollback)
        {
            return false;
        } else if next.call.shape == statement.call.shape {
            return true;
        }
        before = next;
    }
    false
}

/// Whether nothing bounds the rows that `call` has just changed. In a test table, one batch has all rows too.
async fn is_unbounded(store: &mut Store, call: &Call) -> Result<bool, String> {
    if !["UPDATE", "MERGE"].contains(&&*call.action) {
        // A block that doesn't commit keeps the locks of all its batches.
        return Ok(call.action == "DO");
    }
    ask(store, "set local enable_seqscan = off").await?;
    let plan = ask(store, &format!("explain (format json) {}", with_values(call))).await?;
    ask(store, "set local enable_seqscan = on").await?;
    let plan: Value = serde_json::from_str(&plan.unwrap_or_default()).map_err(|error| error.to_string())?;
    Ok(!is_batch(&plan[0]["Plan"]))
}

/// Repeats `statement` in a session of hogwash's own. The migration sends the `later` ones after it.
async fn scans_in_postgres(
    store: &mut Store,
    statement: &Statement,
    later: &[Statement],
) -> Result<Vec<Scan>, String> {
    let (call, is_last) = (&statement.call, !statement.call.in_transaction && !statement.is_joined);
    let Some(text) = repeatable(statement).filter(|_| statement.error().is_none()) else {
        return Ok(Vec::new());
    };
    if matches!(call.verb, Verb::Begin | Verb::Commit | Verb::Rollback) || call.action == "SET" {
        return ask(store, &text).await.map(|_| Vec::new());
    }
    // Within a transaction, this only warns.
    ask(store, "begin").await?;
    let before = session(store).await?;
    let has_own_transactions = match ask(store, &text).await {
        Ok(_) => false,
        Err(_) if is_last => ask(store, &text).await.map(|_| true)?,
        Err(why) => return Err(why),
    };
    let after = session(store).await?;
    let mut locks = BTreeMap::new();
    for (name, now) in &after {
        let rows = before.get(name).map_or(0, |then| now.rows.saturating_sub(then.rows));
        if let Some(mode) = &now.lock {
            locks.insert(name.clone(), mode.clone());
        } else if !has_own_transactions
            && are_most(store, rows, &now.name).await?
            && (is_repeated(statement, later) || is_unbounded(store, call).await?)
        {
            locks.insert(name.clone(), ROWS.to_owned());
        }
    }
    if is_last {
        ask(store, "commit").await?;
    }
    let scan = |(name, now): (&String, &Table)| {
        let then = before.get(name).filter(|then| then.id == now.id)?;
        let (table, is_rewrite) = (name.clone(), now.file != then.file);
        let is_scan = if call.verb == Verb::Read {
            now.read > then.read + 1
        } else {
            now.scans > then.scans || now.rows > then.rows + 1
        };
        match has_own_transactions {
            true => is_rewrite.then(|| Scan {
                table,
                is_rewrite,
                locks: [(name.clone(), EXCLUSIVE.to_owned())].into(),
            }),
            false => is_scan.then(|| Scan { table, is_rewrite, locks: locks.clone() }),
        }
    };
    Ok(after.iter().filter_map(scan).collect())
}

/// Whether MySQL can change a table as `call` does only while it blocks writes. Makes the change unless so.
async fn needs_lock_in_mysql(store: &mut Store, call: &Call) -> Result<bool, String> {
    let words = call.shape.to_lowercase().replace([' ', '='], "");
    if ["lockshared", "lockexclusive"].iter().any(|clause| words.contains(clause)) {
        return Ok(true);
    }
    let comma = if call.action == "ALTER" { "," } else { "" };
    match ask(store, &format!("{}\n{comma} LOCK=NONE", call.text)).await {
        Ok(_) => Ok(false),
        Err(why) if why.contains("LOCK=SHARED") => Ok(true),
        // It takes no such clause, or only an instant's lock.
        Err(_) => ask(store, &call.text).await.map(|_| false),
    }
}

/// Whether `call` changes most rows of its table, and `is_repeated` in its transaction, or has no limit or range of its primary key.
async fn is_backfill_in_mysql(store: &mut Store, call: &Call, is_repeated: bool) -> Result<bool, String> {
    let plan = ask(store, &format!("explain format=json {}", call.text)).await?.unwrap_or_default();
    ask(store, &call.text).await?;
    let rows = ask(store, "select row_count()").await?.and_then(|rows| rows.parse().ok()).unwrap_or(0);
    // In a join, the first table gives the number of rows.
    let first = plan.split("\"table_name\"").nth(1).unwrap_or_default().replace(char::is_whitespace, "");
    let is_batch = first.contains("\"possible_keys\":[\"PRIMARY\"") || call.shape.contains(" limit ");
    Ok((is_repeated || !is_batch) && are_most(store, rows, &format!("`{}`", call.object)).await?)
}

/// Repeats `statement` in a session of hogwash's own.
async fn scan_in_mysql(
    store: &mut Store,
    statement @ Statement { call, reply, .. }: &Statement,
    later: &[Statement],
) -> Result<Option<Scan>, String> {
    let Some(reply) = reply.as_ref().filter(|reply| reply.is_ok && call.verb != Verb::Read) else {
        return Ok(None);
    };
    let scan = |table: &str, mode: &str, is_rewrite| Scan {
        table: table.to_owned(),
        is_rewrite,
        locks: [(table.to_owned(), mode.to_owned())].into(),
    };
    let words = Vec::from_iter(call.shape.split(' '));
    let changed = match &*call.action {
        // Values are known only roughly, so an error is passed over.
        "UPDATE" => {
            return Ok((is_backfill_in_mysql(store, call, is_repeated(statement, later)).await == Ok(true))
                .then(|| scan(&call.object, ROWS, false)));
        }
        "ALTER" => Some(call.object.as_str()),
        "CREATE" if words.iter().take(5).any(|word| *word == "index") && call.object.is_empty() => {
            words.iter().take_while(|word| **word != "(").last().copied()
        }
        _ => None,
    };
    // It reports affected rows only if it has copied them.
    if changed.is_some() && reply.is_empty && !needs_lock_in_mysql(store, call).await? {
        return Ok(None);
    }
    drop(ask(store, &call.text).await);
    Ok(changed.map(|table| scan(table, "shared lock", !reply.is_empty)))
}

/// The operations that change or lock existing rows of `table`.
fn row_users(script: &Script, table: &str) -> Vec<String> {
    let locks_rows = |step: &Step| {
        step.is_sql
            && !step.is_background
            && step.objects.iter().any(|object| object.eq_ignore_ascii_case(table))
            && step.statement().split(' ').any(|word| ["update", "delete"].contains(&word))
    };
    let users = (0..script.cuts.end).filter(|index| script.exchanges[*index].path.iter().any(locks_rows));
    BTreeSet::from_iter(users.map(|index| script.name(index))).into_iter().collect()
}

impl Scan {
    /// A sentence for each of its locks that blocks requests. Empty if its table is small in production.
    fn blocked(&self, script: &Script, has_dump: bool, small: &BTreeSet<String>) -> Vec<String> {
        let blocked = |(locked, mode): (&String, &String)| {
            let users = if mode == ROWS {
                row_users(script, locked)
            } else {
                script.users_of(locked, mode != EXCLUSIVE)
            };
            (!users.is_empty()).then(|| format!("its {mode} on {locked} blocks {}", users.join(", ")))
        };
        // A table that requests only read is taken for a short list, unless the team's dump has it.
        let is_large = script.fills(&self.table) || !script.users_of(&self.table, !has_dump).is_empty();
        if !is_large || small.contains(&self.table) {
            return Vec::new();
        }
        self.locks.iter().filter_map(blocked).collect()
    }
}

impl Migration<'_> {
    fn store(&self, statement: &Statement) -> Option<Store> {
        let rig = &self.examiner.rig;
        let role = rig.change.name_of(rig.role(statement.callee));
        let mut store =
            Store::all(&rig.application.deployment).into_iter().find(|store| store.role() == role)?;
        if statement.call.protocol == Protocol::Mysql {
            // The user of hogwash may change no table there.
            let [user, password] = rig.platform.owner(rig.role(statement.callee));
            store = store.with_login(&user, &password);
        }
        Some(statement.database.as_ref().map(|name| store.in_database(name)).unwrap_or(store))
    }

    /// `statements` are all that it sends without faults.
    pub(super) async fn ask_about_locks(&mut self, statements: &[Statement]) {
        let (name, rig) = (self.name(), &self.examiner.rig);
        let scans = Question::new(
            QuestionKind::MigrationScans.about(&name),
            format!("{name} goes through large tables"),
        );
        let waits = Question::new(
            QuestionKind::MigrationWaits.about(&name),
            format!("{name} runs behind an open transaction"),
        );
        if rig.change.has_downtime || statements.is_empty() && !self.is_beside_old_code {
            return;
        } else if statements.is_empty()
            || statements.len() == STATEMENTS_MAX
            || rig.statements.borrow().is_incomplete
        {
            let why = format!(
                "whether its locks block requests isn't known; hogwash sees that only in PostgreSQL and MySQL, for up to {STATEMENTS_MAX} readable statements"
            );
            return self.answer(scans, Err(why));
        }
        if self.examiner.begins(&scans) {
            let result = self.blocks(statements).await;
            self.answer(scans, result);
        }
        if self.examiner.begins(&waits) {
            let result = self.waits(statements).await;
            self.answer(waits, result);
        }
    }

    async fn blocks(&mut self, statements: &[Statement]) -> Result<Option<Finding>, String> {
        self.prepare().await?;
        let mut sessions = BTreeMap::new();
        for (done, statement) in (1..).zip(statements) {
            let later = &statements[done..];
            let Some(store) = sessions
                .entry((statement.stream, &statement.database))
                .or_insert_with(|| self.store(statement))
            else {
                continue;
            };
            let scans = match statement.call.protocol {
                Protocol::Postgres => scans_in_postgres(store, statement, later).await,
                _ => scan_in_mysql(store, statement, later).await.map(Vec::from_iter),
            };
            let scans = scans.map_err(|why| format!("hogwash can't repeat `{}`: {why}", statement.text()))?;
            if let Some(finding) = scans.iter().find_map(|scan| self.blocked_by(scan, statement)) {
                return Ok(Some(finding));
            }
        }
        Ok(None)
    }

    fn blocked_by(&self, scan: &Scan, statement: &Statement) -> Option<Finding> {
        let wrong = scan.blocked(&self.origin.book.script, self.examiner.rig.change.has_dump, self.small);
        let when = format!("while it {} {}", if scan.is_rewrite { "rewrites" } else { "scans" }, scan.table);
        let clues = Clues { statement: Some(statement.text()), ..Clues::default() };
        (!wrong.is_empty())
            .then(|| Finding { clues, ..self.finding(Harm::Blocks, when, self.is_beside_old_code, wrong) })
    }

    /// Runs it while a transaction is open that has read the tables of the requests, as a report or a backup does.
    async fn waits(&mut self, statements: &[Statement]) -> Result<Option<Finding>, String> {
        let script = self.origin.book.script.clone();
        let write =
            statements.iter().rfind(|statement| statement.call.verb == Verb::Write).unwrap_or(&statements[0]);
        let (Some(mut reader), Some(mut probe)) = (self.store(write), self.store(write)) else {
            return Ok(None);
        };
        self.prepare().await?;
        let quote = if write.call.protocol == Protocol::Postgres { '"' } else { '`' };
        let read = |table: &str| format!("select 1 from {quote}{table}{quote} limit 1");
        let known = script.exchanges.iter().flat_map(|exchange| exchange.after.values());
        let mut tables = Vec::new();
        for table in
            BTreeSet::from_iter(known.filter(|table| table.role == reader.role()).map(|table| &table.object))
        {
            if !script.users_of(table, false).is_empty() && ask(&mut probe, &read(table)).await.is_ok() {
                tables.push(table);
            }
        }
        ask(&mut reader, "begin").await?;
        for table in &tables {
            ask(&mut reader, &read(table)).await?;
        }
        let rig = &mut self.examiner.rig;
        let nodes = rig.group(self.unit, Version::New).map(|group| rig.nodes(group)).unwrap_or_default();
        let stuck = |rig: &super::rig::Rig| {
            let statements = rig.statements.borrow();
            statements
                .waiting(&nodes)
                .filter(|one| Duration::from_nanos(one.at_ns) + WAIT_MAX < now())
                .map(Statement::text)
        };
        rig.launch(self.unit, Version::New, None);
        // One that retries with a timeout would go on for long, and one that gives up does no harm.
        let end = now() + 4 * WAIT_MAX;
        drop(rig.await_start(self.unit, |rig| stuck(rig).is_some() || now() > end).await);
        let Some(statement) = stuck(rig) else { return Ok(None) };
        for table in tables {
            if probe.ask(&read(table)).await.is_err_and(|error| !error.is_for_good) {
                let wrong = format!(
                    "it waits for a lock on {table}, and these wait behind it: {}",
                    script.users_of(table, false).join(", ")
                );
                let when = "if a long transaction is open".to_owned();
                let finding = self.finding(Harm::Waits, when, self.is_beside_old_code, vec![wrong]);
                return Ok(Some(Finding {
                    clues: Clues { statement: Some(statement), ..Clues::default() },
                    ..finding
                }));
            }
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::script;
    use super::*;
    use serde_json::json;

    const SHARED: &str = "ShareLock";

    /// The requests that wait while a migration scans `table`, and has this `mode` on the table `locked`.
    fn waiting(table: &str, (locked, mode): (&str, &str), has_dump: bool, small: &[&str]) -> String {
        let script = script(
            "GET /notes; read notes; 200; PUT /notes/1; set notes 1 state=done; 204
            GET /lands; read lands; 200; POST /like; set likes 1 note=1; 201",
        );
        let locks = [(locked.to_owned(), mode.to_owned())].into();
        let scan = Scan { table: table.to_owned(), is_rewrite: false, locks };
        let all = scan.blocked(&script, has_dump, &small.iter().map(ToString::to_string).collect());
        all.iter().map(|sentence| sentence.split_once(" blocks ").unwrap().1).collect()
    }

    #[test]
    fn a_scan_blocks_the_requests_that_need_what_it_has_locked() {
        for (lock, expected) in [
            (("notes", EXCLUSIVE), "GET /notes, POST /notes, PUT /notes/*"),
            (("notes", SHARED), "POST /notes, PUT /notes/*"),
            (("notes", ROWS), "PUT /notes/*"),
            (("likes", ROWS), ""),
            (("lands", EXCLUSIVE), "GET /lands"),
            (("lands", SHARED), ""),
            (("tags", EXCLUSIVE), ""),
        ] {
            assert_eq!(waiting("notes", lock, false, &[]), expected, "{lock:?}");
        }
    }

    #[test]
    fn a_table_that_stays_small_may_be_scanned_and_without_a_dump_so_may_one_that_is_only_read() {
        let of = |table, has_dump, small| waiting(table, (table, EXCLUSIVE), has_dump, small);
        assert_eq!([of("lands", false, &[]), of("lands", true, &[])], ["", "GET /lands"]);
        assert_eq!([of("likes", false, &["likes"]), of("likes", false, &[])], ["", "POST /like"]);
    }

    #[test]
    fn a_backfill_has_batches_by_a_limit_a_list_or_a_range_of_keys() {
        for (scan, expected) in [
            (json!({"Node Type": "Seq Scan"}), false),
            (json!({"Node Type": "Seq Scan", "Filter": "(price > 0)"}), false),
            (json!({"Node Type": "Index Scan", "Index Cond": "(email IS NULL)"}), false),
            (json!({"Node Type": "Nested Loop", "Plans": [{"Node Type": "Limit"}]}), true),
            (json!({"Node Type": "Index Scan", "Index Cond": "(id = ANY ('{1,2}'))"}), true),
            (json!({"Node Type": "Index Scan", "Index Cond": "(id <= 1000)"}), true),
            (json!({"Node Type": "Seq Scan", "Filter": "((id >= 1) AND (id < 1000))"}), true),
        ] {
            assert_eq!(is_batch(&json!({"Node Type": "ModifyTable", "Plans": [scan]})), expected, "{scan}");
        }
    }
}
