//! The locks of a migration. Test tables are small, so no request waits for long: the database itself says what a statement
//! locks and scans.

use super::migrations::Migration;
use super::statements::{STATEMENTS_MAX, Statement};
use super::{Clues, Finding, Harm, Question, Version};
use crate::clock::now;
use clients::query::Store;
use decode::{Protocol, Verb};
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A migration that gives up a lock sooner has a timeout.
const WAIT_MAX: Duration = Duration::from_secs(15);
const EXCLUSIVE: &str = "AccessExclusiveLock";
/// What this session has locked and scanned. The lock that blocks reads too is the first by name.
const SESSION: &str = "select json_object_agg(relname, json_build_object(\
    'lock', (select min(mode) from pg_locks where pid = pg_backend_pid() and relation = relid \
    and mode in ('AccessExclusiveLock', 'ExclusiveLock', 'ShareLock', 'ShareRowExclusiveLock')), \
    'scans', seq_scan, 'read', seq_tup_read + coalesce(idx_tup_fetch, 0), \
    'rows', n_tup_upd + n_tup_del, 'file', pg_relation_filenode(relid)::text, 'id', relid::text)) \
    from pg_stat_xact_user_tables";

#[derive(Deserialize)]
struct Table {
    id: String,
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
    store.ask_within(query, super::rig::JOB_MAX).await.map_err(|error| error.why)
}

async fn session(store: &mut Store) -> Result<BTreeMap<String, Table>, String> {
    let json = ask(store, SESSION).await?.unwrap_or_else(|| "{}".to_owned());
    serde_json::from_str(&json).map_err(|error| error.to_string())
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
    let (text, values) =
        call.text.rsplit_once(" -- ").filter(|(text, _)| text.contains("$1")).unwrap_or((&call.text, ""));
    let values = Vec::from_iter((1..).zip(values.split(", ").filter(|_| text.len() < call.text.len())));
    let text = values.into_iter().rev().fold(text.to_owned(), |text, (number, value): (usize, _)| {
        let literal =
            if value == "NULL" { value.to_owned() } else { format!("'{}'", value.replace('\'', "''")) };
        text.replace(&format!("${number}"), &literal)
    });
    // On a small table, the planner scans even for one row. Values are known only roughly, so an error is passed over.
    Some(format!(
        "set local jit = off; set local enable_seqscan = off; \
         do $hogwash$ begin execute $statement${text}$statement$; exception when others then null; end $hogwash$; \
         set local enable_seqscan = on"
    ))
}

/// Repeats `statement` in a session of hogwash's own.
async fn scans_in_postgres(store: &mut Store, statement: &Statement) -> Result<Vec<Scan>, String> {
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
    if is_last {
        ask(store, "commit").await?;
    }
    let locks = BTreeMap::from_iter(
        after.iter().filter_map(|(name, table)| Some((name.clone(), table.lock.clone()?))),
    );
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

/// MySQL reports affected rows for a change of a table only if it has copied them, which blocks writes.
fn copy_in_mysql(Statement { call, reply, .. }: &Statement) -> Option<Scan> {
    let has_rows = reply.as_ref().is_some_and(|reply| reply.is_ok && !reply.is_empty);
    let locks = [(call.object.clone(), "shared lock".to_owned())].into();
    (call.action == "ALTER" && has_rows).then(|| Scan { table: call.object.clone(), is_rewrite: true, locks })
}

impl Migration<'_> {
    fn store(&self, statement: &Statement) -> Option<Store> {
        let rig = &self.examiner.rig;
        let role = rig.change.name_of(rig.role(statement.callee));
        let store = Store::all(&rig.application.deployment).into_iter().find(|store| store.role() == role)?;
        Some(statement.database.as_ref().map(|name| store.in_database(name)).unwrap_or(store))
    }

    /// `statements` are all that it sends without faults.
    pub(super) async fn ask_about_locks(&mut self, statements: &[Statement]) {
        let (name, rig) = (self.name(), &self.examiner.rig);
        let scans = Question::new(&format!("scans:{name}"), format!("{name} goes through large tables"));
        let waits =
            Question::new(&format!("waits:{name}"), format!("{name} runs behind an open transaction"));
        if rig.change.has_downtime || statements.is_empty() && !self.is_beside_old_code {
            return;
        } else if statements.is_empty()
            || statements.len() == STATEMENTS_MAX
            || rig.statements.borrow().is_incomplete
        {
            let why = format!(
                "locks are judged for PostgreSQL and MySQL, in up to {STATEMENTS_MAX} statements that can be decoded"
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
        for statement in statements {
            let Some(store) = sessions.entry(statement.stream).or_insert_with(|| self.store(statement))
            else {
                continue;
            };
            let scans = match statement.call.protocol {
                Protocol::Postgres => scans_in_postgres(store, statement).await,
                _ => Ok(Vec::from_iter(copy_in_mysql(statement))),
            };
            let scans = scans.map_err(|why| format!("hogwash can't repeat `{}`: {why}", statement.text()))?;
            if let Some(finding) = scans.iter().find_map(|scan| self.blocked_by(scan, statement)) {
                return Ok(Some(finding));
            }
        }
        Ok(None)
    }

    fn blocked_by(&self, Scan { table, is_rewrite, locks }: &Scan, statement: &Statement) -> Option<Finding> {
        let script = &self.origin.book.script;
        let blocked = |(locked, mode): (&String, &String)| {
            let users = script.users_of(locked, mode != EXCLUSIVE);
            (!users.is_empty()).then(|| format!("its {mode} on {locked} blocks {}", users.join(", ")))
        };
        let wrong = Vec::from_iter(locks.iter().filter_map(blocked));
        let when = format!("while it {} {table}", if *is_rewrite { "rewrites" } else { "scans" });
        let clues = Clues { statement: Some(statement.text()), ..Clues::default() };
        // A table that requests only read is taken for a short list, unless the team's dump has it.
        let is_large =
            script.fills(table) || !script.users_of(table, !self.examiner.rig.change.has_dump).is_empty();
        (!wrong.is_empty() && is_large && !self.small.contains(table))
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
