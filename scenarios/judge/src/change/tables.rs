//! What the stores hold, in a form that can be compared across schemas.

use super::oracle::Places;
use super::script::Script;
use crate::observe::Application;
use crate::requests::html::unescaped;
use crate::requests::vary::{self, Place};
use crate::stores::{Snapshot, Table, files};
use clients::query::{Language, Store};
use invariants::outcomes::versions::Tables;
use std::collections::BTreeSet;

/// The place with the definitions of columns, indexes and constraints.
pub(super) const SCHEMA: &str = "the schema";
const POSTGRES: &str = "select string_agg(line, chr(10)) from (\
    select concat_ws(' ', attrelid::regclass, attname, format_type(atttypid, atttypmod), case when attnotnull then 'not null' end) \
    from pg_attribute join pg_class c on c.oid = attrelid \
    where attrelid > 16383 and attnum > 0 and not attisdropped and relkind in ('r', 'p', 'v') and relpersistence <> 't' \
    union all select pg_get_indexdef(indexrelid) || case when indisvalid then '' else ' invalid' end \
    from pg_index join pg_class c on c.oid = indrelid where indrelid > 16383 and relkind <> 't' \
    union all select conrelid::regclass || ' ' || pg_get_constraintdef(oid) from pg_constraint where conrelid > 16383 \
    union all select pg_get_triggerdef(oid) from pg_trigger where not tgisinternal) lines (line)";
const MYSQL: [&str; 2] = [
    "set session group_concat_max_len = 16000000",
    "select group_concat(line separator '\\n') from (\
    select convert(concat_ws(' ', table_name, column_name, is_nullable) using utf8mb4) line \
    from information_schema.columns where table_schema not in ('mysql', 'sys', 'information_schema', 'performance_schema', 'hogwash') \
    union all select convert(concat_ws(' ', table_name, index_name, column_name) using utf8mb4) \
    from information_schema.statistics where table_schema not in ('mysql', 'sys', 'information_schema', 'performance_schema', 'hogwash')) l",
];

/// What the stores hold at one point of a pass.
#[derive(Clone)]
pub(super) struct Rows {
    /// The number of requests so far.
    pub(super) sent: usize,
    /// The rows with users' values: before the rollout's steps since the last request, if it has taken any, and now.
    pub(super) before: Option<Tables>,
    pub(super) tables: Tables,
    /// At the end of a reference, all [`columns`].
    pub(super) columns: Option<Places>,
}

pub(super) async fn read(application: &Application) -> Result<Snapshot, String> {
    application.open_stores().await.0.read(true).await
}

pub(super) fn is_data(application: &Application, name: &str, table: &Table) -> bool {
    table.role != files::ROLE
        && table.caveat.is_none()
        && table.lifetime.is_none()
        && !application.exempt.tables.contains_key(name)
}

/// The rows with a value that `is_wanted`. A key that is one whole number is taken for generated.
fn rows(application: &Application, snapshot: &Snapshot, is_wanted: impl Fn(&str) -> bool) -> Tables {
    let mut all = Tables::new();
    for (name, table) in snapshot {
        let own = all.entry(name.clone()).or_default();
        own.is_transient = !is_data(application, name, table);
        own.is_large = table.is_too_large();
        let is_serial = |at: &usize| {
            table.rows.iter().all(|(key, row)| {
                key.parse::<u64>().is_ok()
                    && row.fields.get(*at).is_some_and(|(_, value)| value.as_ref() == Some(key))
            })
        };
        let serial = (0..table.rows.values().next().map_or(0, |row| row.fields.len())).find(is_serial);
        let heartbeats = application.exempt.rows.get(name);
        for (key, row) in &table.rows {
            let is_judged = heartbeats.is_none_or(|keys| !keys.contains(key));
            let fields =
                row.fields.iter().enumerate().filter(|(at, _)| Some(*at) != serial).map(|(_, field)| field);
            own.add(serial.and(key.parse().ok()), crate::fields::of_columns(fields), |value| {
                is_judged && is_wanted(value)
            });
        }
    }
    all
}

/// The rows that hold a value of a request, even if it is escaped.
pub(super) fn of_users(application: &Application, snapshot: &Snapshot, script: &Script) -> Tables {
    let mut all = rows(application, snapshot, |value| {
        script.sent.is_in(value) || value.contains('&') && script.sent.is_in(&unescaped(value))
    });
    // A pattern of keys has no table once its last key is gone.
    for (name, table) in script.exchanges.last().into_iter().flat_map(|last| last.after.iter()) {
        if table.rows.values().next().is_some_and(|row| row.redis_key().is_some())
            && is_data(application, name, table)
        {
            all.entry(name.clone()).or_default();
        }
    }
    all
}

/// All rows of the SQL servers, which is where a dump goes.
pub(super) async fn whole(application: &Application) -> Result<Tables, String> {
    let servers = Store::all(&application.deployment);
    let mut snapshot = read(application).await?;
    snapshot.retain(|_, table| {
        servers.iter().any(|one| one.role() == table.role && one.language() != Language::Lua)
    });
    Ok(rows(application, &snapshot, |_| true))
}

/// The values of each column, as `db.orders.total`. Keys that a sequence may have given are left out, since any sequence has gaps.
pub(super) fn columns(application: &Application, snapshot: &Snapshot) -> Places {
    let mut places = Places::default();
    for (name, table) in snapshot.iter().filter(|(name, table)| is_data(application, name, table)) {
        for (key, row) in &table.rows {
            let is_serial = |value: &Option<String>| {
                value.as_ref().is_some_and(|id| id == key && id.parse::<u64>().is_ok())
            };
            let own = row.fields.iter().enumerate().filter(|(at, (_, value))| *at > 0 || !is_serial(value));
            places.add(&format!("{name}."), crate::fields::of_columns(own.map(|(_, field)| field)));
        }
        places.add(name, vec![(String::new(), Some("a row".to_owned())); table.rows.len()]);
    }
    places
}

/// The tables that stay small, such as counters: repeated writes have only changed their rows, which have no text of any request.
pub(super) async fn small(application: &Application, script: &Script) -> Option<BTreeSet<String>> {
    let before = &script.exchanges[..script.cuts.full].last()?.after;
    Some(small_in([before, &read(application).await.ok()?], script))
}

/// The same, by the tables `before` and `after` those writes.
fn small_in([before, after]: [&Snapshot; 2], script: &Script) -> BTreeSet<String> {
    let sent = script.exchanges.iter().flat_map(|exchange| vary::values(&exchange.request));
    let texts =
        sent.filter(|(place, value)| !matches!(place, Place::Segment(_)) && value.parse::<f64>().is_err());
    let (texts, mut small) = (BTreeSet::from_iter(texts.map(|(_, value)| value)), BTreeSet::new());
    for (name, table) in after {
        let Some(earlier) = before.get(name).filter(|earlier| earlier.rows.keys().eq(table.rows.keys()))
        else {
            continue;
        };
        let is_changed =
            earlier.rows.values().zip(table.rows.values()).any(|(one, other)| one.fields != other.fields);
        let has_text = table
            .rows
            .values()
            .flat_map(|row| &row.fields)
            .any(|(_, value)| value.as_ref().is_some_and(|value| texts.contains(value)));
        // A number or a generated ID may stand for any of a million users.
        let has_ids = table.rows.keys().any(|key| key.contains(|sign: char| sign.is_ascii_digit()));
        small.extend(
            (is_changed && !has_text && !has_ids && script.fills(&table.object))
                .then(|| table.object.clone()),
        );
    }
    small
}

/// The [`columns`], and the schemas of the database servers.
pub(super) async fn all(application: &Application) -> Result<Places, String> {
    let mut places = columns(application, &read(application).await?);
    for mut store in Store::all(&application.deployment) {
        let queries = match store.language() {
            Language::Postgres => &[POSTGRES][..],
            Language::Mysql => &MYSQL,
            Language::Lua => &[],
        };
        for query in queries {
            let text = store
                .ask(query)
                .await
                .map_err(|error| format!("{} can't be read: {}", store.role(), error.why))?;
            let lines = text.iter().flat_map(|text| text.lines());
            places.add(SCHEMA, lines.map(|line| (String::new(), Some(line.to_owned()))).collect());
        }
    }
    Ok(places)
}

#[cfg(test)]
mod tests {
    use super::super::tests::script;
    use super::*;

    #[test]
    fn a_table_stays_small_if_writes_only_update_its_rows_which_have_no_ids_and_no_sent_text() {
        for (first, repeat, is_small) in [
            ("all count=1", "all count=2", true),
            ("all count=1", "more count=1", false),
            ("all count=1", "all count=1", false),
            ("7 count=1", "7 count=2", false),
            ("all count=1 of=Green_tea", "all count=2", false),
        ] {
            let once = format!("POST /like; set likes {first}; 201");
            let [once, twice] =
                [script(&once), script(&format!("{once}; POST /like; set likes {repeat}; 201"))];
            let tables = [&once, &twice].map(|one| &*one.exchanges.last().unwrap().after);
            assert_eq!(small_in(tables, &once).contains("likes"), is_small, "{first}, then {repeat}");
        }
    }
}
