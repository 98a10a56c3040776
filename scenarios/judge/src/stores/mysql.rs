//! MySQL and MariaDB. A row's raw form has each value in hexadecimal, since neither can make one text of a row.

use super::sql::{Column, Database, Dialect, ROWS_MAX, Source, Versions, rows_max};
use super::{Row, Store, json};
use clients::query;
use std::collections::{BTreeMap, BTreeSet};

/// MariaDB's periods of versioned rows are left out, since no restore can set them.
const COLUMNS: &str = "select concat('[', group_concat(json_array(table_schema, table_name, column_name, data_type, column_key, extra) \
    order by ordinal_position), ']') from information_schema.columns join information_schema.tables using (table_schema, table_name) \
    where table_type in ('BASE TABLE', 'SYSTEM VERSIONED') \
    /*M!100304 and coalesce(generation_expression, '') not in ('ROW START', 'ROW END') */ \
    and table_schema not in ('mysql', 'sys', 'information_schema', 'performance_schema', 'hogwash')";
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
    raw_of(source, "")
}

/// The same with each column after `prefix`.
fn raw_of(source: &Source, prefix: &str) -> String {
    let value = |Column { name, is_binary, .. }: &Column| {
        let name = format!("{prefix}{}", quoted(name));
        let text = if *is_binary {
            format!("hex(cast({name} as binary))")
        } else {
            format!("convert({name} using utf8mb4)")
        };
        format!("coalesce(hex({text}), '{NULL}')")
    };
    format!("concat_ws(',', {})", Vec::from_iter(source.columns.iter().map(value)).join(", "))
}

/// The columns of its primary key, each after `prefix`.
fn keys(source: &Source, prefix: &str) -> String {
    Vec::from_iter(source.keys().map(|column| format!("{prefix}{}", quoted(&column.name)))).join(", ")
}

/// The values of those columns of `row` that are `wanted`, in brackets.
fn tuple(columns: &[Column], row: &Row, is_wanted: fn(&Column) -> bool) -> String {
    let value = |(column, hex): (&Column, &str)| match hex {
        NULL => "null".to_owned(),
        _ if column.is_binary => format!("unhex(x'{hex}')"),
        _ => format!("_utf8mb4 x'{hex}'"),
    };
    let wanted = columns.iter().zip(row.raw.split(',')).filter(|(column, _)| is_wanted(column));
    format!("({})", Vec::from_iter(wanted.map(value)).join(","))
}

impl Dialect for Mysql {
    const AS_JSON: &str = "";
    const SESSION: &[&str] = &[
        "set session group_concat_max_len = 1000000000, foreign_key_checks = 0, sql_mode = 'NO_AUTO_VALUE_ON_ZERO'",
    ];
    const SEQUENCES: &str = "select concat('[', coalesce(group_concat(json_array(concat('`', replace(table_schema, '`', '``'), \
        '`.`', replace(table_name, '`', '``'), '`'), 0) order by table_schema, table_name), ''), ']') \
        from information_schema.columns where extra like '%auto_increment%' and data_type in ('int', 'bigint') \
        and table_schema not in ('mysql', 'sys', 'information_schema', 'performance_schema', 'hogwash')";

    fn restart(table: &str, number: u64) -> Vec<String> {
        // An open transaction of the application must not hold up all its other ones.
        vec![
            "set session lock_wait_timeout = 1".to_owned(),
            format!("alter table {table} auto_increment = {number}"),
        ]
    }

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
            rows_max() + 1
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
        raw.split(',').map(|hex| (hex != NULL).then(|| super::unhex(hex))).collect()
    }

    fn delete(source: &Source, rows: Option<&[&Row]>) -> String {
        let only = rows.map(|rows| {
            let literals = Vec::from_iter(rows.iter().map(|row| format!("'{}'", row.raw)));
            format!(" where {} in ({})", raw(source), literals.join(","))
        });
        format!("delete from {}{}", source.sql, only.unwrap_or_default())
    }

    fn insert(Source { sql, columns, .. }: &Source, rows: &[&Row]) -> String {
        let row = |row: &&Row| tuple(columns, row, |column| !column.is_generated);
        let names = columns.iter().filter(|column| !column.is_generated).map(|column| quoted(&column.name));
        format!(
            "insert into {sql} ({}) values {}",
            Vec::from_iter(names).join(","),
            Vec::from_iter(rows.iter().map(row)).join(",")
        )
    }

    fn watch(source @ Source { sql, object, .. }: &Source) -> Vec<String> {
        let (shadow, [own, old, new]) =
            (source.shadow(), ["", "old.", "new."].map(|prefix| keys(source, prefix)));
        let (old, new) = (format!("({}, {old})", raw_of(source, "old.")), format!("(null, {new})"));
        let mut statements = vec![
            "create database if not exists hogwash".to_owned(),
            format!(
                "create table if not exists hogwash.{shadow} (hogwash_original longtext, primary key ({own})) select {own} from {sql} limit 0"
            ),
            format!("delete from hogwash.{shadow}"),
        ];
        for (event, rows) in [("update", format!("{old}, {new}")), ("insert", new), ("delete", old)] {
            let name =
                format!("{}hogwash_{shadow}_{event}", sql.strip_suffix(&quoted(object)).unwrap_or_default());
            statements.push(format!("drop trigger if exists {name}"));
            statements.push(format!(
                "create trigger {name} after {event} on {sql} for each row insert ignore into hogwash.{shadow} (hogwash_original, {own}) values {rows}"
            ));
        }
        statements
    }

    fn touched(source @ Source { sql, .. }: &Source) -> String {
        let (shadow, [own, noted], most) =
            (source.shadow(), ["x.", "s."].map(|prefix| keys(source, prefix)), ROWS_MAX + 1);
        format!(
            "select concat('[', coalesce(group_concat(json_array(s.hogwash_original, \
             (select {} from {sql} x where ({own}) = ({noted})))), ''), ']') from (select * from hogwash.{shadow} limit {most}) s",
            raw_of(source, "x.")
        )
    }

    fn delete_by_key(source @ Source { sql, columns, .. }: &Source, rows: &[&Row]) -> Vec<String> {
        let (shadow, plain) = (format!("hogwash.{}", source.shadow()), keys(source, ""));
        let (own, noted) = (keys(source, "x."), keys(source, &format!("{shadow}.")));
        let tuples = Vec::from_iter(rows.iter().map(|row| tuple(columns, row, |column| column.is_key)));
        vec![
            format!("delete from {sql} where ({plain}) in ({})", tuples.join(",")),
            format!(
                "delete from {shadow} where hogwash_original is null and (select 1 from {sql} x where ({own}) = ({noted})) is null"
            ),
        ]
    }

    fn transaction(statements: Vec<String>) -> Vec<String> {
        [vec!["start transaction".to_owned()], statements, vec!["commit".to_owned()]].concat()
    }
}
