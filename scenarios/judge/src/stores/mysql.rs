//! MySQL and MariaDB. A row's raw form has each value in hexadecimal, since neither can make one text of a row.

use super::sql::{Column, Database, Dialect, ROWS_MAX, Source, Versions};
use super::{Row, Store, json};
use clients::query;
use std::collections::{BTreeMap, BTreeSet};

const COLUMNS: &str = "select concat('[', group_concat(json_array(table_schema, table_name, column_name, data_type, column_key, extra) \
    order by ordinal_position), ']') from information_schema.columns join information_schema.tables using (table_schema, table_name) \
    where table_type = 'BASE TABLE' and table_schema not in ('mysql', 'sys', 'information_schema', 'performance_schema', 'hogwash')";
/// The types whose values are no text, by the end of their names.
const BINARY: [&str; 8] =
    ["blob", "binary", "bit", "geometry", "point", "linestring", "polygon", "collection"];
const NULL: &str = "-";

struct Mysql;

/// One connection sees all databases of the server.
pub(super) fn databases(server: query::Store) -> Box<dyn Store> {
    let prefix = server.role().to_owned();
    Box::new(Database::<Mysql>::new(server, prefix))
}

fn quoted(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

/// The SQL for the raw form of a row. A binary value is written in hexadecimal twice, so that it reads as text.
fn raw(source: &Source) -> String {
    let value = |Column { name, is_binary, .. }: &Column| {
        let name = quoted(name);
        let text = if *is_binary {
            format!("hex(cast({name} as binary))")
        } else {
            format!("convert({name} using utf8mb4)")
        };
        format!("coalesce(hex({text}), '{NULL}')")
    };
    format!("concat_ws(',', {})", Vec::from_iter(source.columns.iter().map(value)).join(", "))
}

impl Dialect for Mysql {
    const SESSION: &[&str] = &[
        "set session group_concat_max_len = 1000000000, foreign_key_checks = 0, sql_mode = 'NO_AUTO_VALUE_ON_ZERO'",
    ];

    async fn versions(_: &mut query::Store, _: bool) -> Result<Option<Versions>, String> {
        Ok(None)
    }

    async fn sources(server: &mut query::Store) -> Result<Vec<Source>, String> {
        let mut tables: BTreeMap<(String, String), Vec<Column>> = BTreeMap::new();
        for [database, table, name, kind, key, extra] in json::<Vec<[String; 6]>>(server, COLUMNS).await? {
            let is_generated = extra.contains("VIRTUAL") || extra.contains("STORED");
            let is_binary = BINARY.iter().any(|end| kind.ends_with(end));
            tables.entry((database, table)).or_default().push(Column {
                name,
                is_key: key == "PRI",
                is_generated,
                is_binary,
            });
        }
        let has_several = BTreeSet::from_iter(tables.keys().map(|(database, _)| database)).len() > 1;
        let source = |((database, table), columns): ((String, String), _)| Source {
            sql: format!("{}.{}", quoted(&database), quoted(&table)),
            name: if has_several { format!("{database}.{table}") } else { table.clone() },
            object: table,
            columns,
        };
        Ok(tables.into_iter().map(source).collect())
    }

    fn checksum(source: &Source) -> String {
        format!(
            "(select concat('\"', count(*), ':', coalesce(sum(cast(conv(left(md5(r), 15), 16, 10) as unsigned)), 0), '\"') \
             from (select {} r from {} limit {}) x)",
            raw(source),
            source.sql,
            ROWS_MAX + 1
        )
    }

    fn rows(source: &Source) -> String {
        format!(
            "(select concat('[', coalesce(group_concat('\"', {}, '\"'), ''), ']') from {})",
            raw(source),
            source.sql
        )
    }

    fn list(expressions: &[String]) -> String {
        format!("select concat('[', concat_ws(',', {}), ']')", expressions.join(", "))
    }

    fn values(raw: &str) -> Vec<Option<String>> {
        raw.split(',').map(|hex| (hex != NULL).then(|| super::redis::unhex(hex))).collect()
    }

    fn delete(source: &Source, rows: Option<&[&Row]>) -> String {
        let only = rows.map(|rows| {
            let literals = Vec::from_iter(rows.iter().map(|row| format!("'{}'", row.raw)));
            format!(" where {} in ({})", raw(source), literals.join(","))
        });
        format!("delete from {}{}", source.sql, only.unwrap_or_default())
    }

    fn insert(Source { sql, columns, .. }: &Source, rows: &[&Row]) -> String {
        let value = |(column, hex): (&Column, &str)| match hex {
            NULL => "null".to_owned(),
            _ if column.is_binary => format!("unhex(x'{hex}')"),
            _ => format!("_utf8mb4 x'{hex}'"),
        };
        let row = |row: &&Row| {
            let stored = columns.iter().zip(row.raw.split(',')).filter(|(column, _)| !column.is_generated);
            format!("({})", Vec::from_iter(stored.map(value)).join(","))
        };
        let names = columns.iter().filter(|column| !column.is_generated).map(|column| quoted(&column.name));
        format!(
            "insert into {sql} ({}) values {}",
            Vec::from_iter(names).join(","),
            Vec::from_iter(rows.iter().map(row)).join(",")
        )
    }

    fn transaction(statements: Vec<String>) -> Vec<String> {
        [vec!["start transaction".to_owned()], statements, vec!["commit".to_owned()]].concat()
    }
}
