//! What the stores hold, column by column, in a form that can be compared across schemas.

use super::oracle::Places;
use super::script::Script;
use crate::observe::Application;
use crate::requests::vary::{self, Place};
use crate::stores::files;
use clients::query::{Language, Store};
use std::collections::BTreeSet;

/// The place with the definitions of columns, indexes and constraints.
const SCHEMA: &str = "the schema";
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
    from information_schema.columns where table_schema = database() \
    union all select convert(concat_ws(' ', table_name, index_name, column_name) using utf8mb4) \
    from information_schema.statistics where table_schema = database()) l",
];

/// The values of each column, as `db.orders.total`. Keys that a sequence may have given are left out, since any sequence has gaps.
pub(super) async fn rows(application: &Application) -> Result<Places, String> {
    let (mut stores, _) = application.open_stores().await;
    let mut places = Places::default();
    for (name, table) in stores.read(true).await? {
        let is_data = table.role != files::ROLE && table.caveat.is_none() && table.lifetime.is_none();
        if !is_data || application.exempt.tables.contains_key(&name) {
            continue;
        }
        for (key, row) in &table.rows {
            let is_serial = |value: &Option<String>| {
                value.as_ref().is_some_and(|id| id == key && id.parse::<u64>().is_ok())
            };
            let own = row.fields.iter().enumerate().filter(|(at, (_, value))| *at > 0 || !is_serial(value));
            places.add(&format!("{name}."), crate::fields::of_columns(own.map(|(_, field)| field)));
        }
        places.add(&name, vec![(String::new(), Some("a row".to_owned())); table.rows.len()]);
    }
    Ok(places)
}

/// The tables that stay small, such as counters: repeated writes have only changed their rows, which have no text of any request.
pub(super) async fn small(application: &Application, script: &Script) -> Option<BTreeSet<String>> {
    let before = &script.exchanges[..script.cuts.full].last()?.after;
    let sent = script.exchanges.iter().flat_map(|exchange| vary::values(&exchange.request));
    let texts =
        sent.filter(|(place, value)| !matches!(place, Place::Segment(_)) && value.parse::<f64>().is_err());
    let (texts, mut small) = (BTreeSet::from_iter(texts.map(|(_, value)| value)), BTreeSet::new());
    for (name, table) in application.open_stores().await.0.read(true).await.ok()? {
        let Some(earlier) = before.get(&name).filter(|earlier| earlier.rows.keys().eq(table.rows.keys()))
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
    Some(small)
}

/// The [`rows`], and the schemas of the database servers.
pub(super) async fn all(application: &Application) -> Result<Places, String> {
    let mut places = rows(application).await?;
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
