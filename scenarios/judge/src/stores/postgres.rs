//! PostgreSQL. A row's raw form is its text as a record, which the server reads back exactly, whatever its types.

use super::sql::{Database, Dialect, ROWS_MAX, Source, Versions, rows_max};
use super::{Row, Store, json};
use clients::query;

const DATABASES: &str =
    "select json_agg(datname order by datname) from pg_database where datallowconn and not datistemplate";
const SOURCES: &str = "select json_agg(json_build_object('sql', format('%I.%I', n.nspname, c.relname), 'object', c.relname, \
    'name', case when n.nspname = 'public' then c.relname::text else n.nspname || '.' || c.relname end, \
    'columns', (select coalesce(json_agg(json_build_object('name', a.attname, 'is_generated', a.attgenerated <> '', \
    'is_key', exists (select from pg_index i where i.indrelid = c.oid and i.indisprimary and a.attnum = any(i.indkey))) \
    order by a.attnum), '[]') from pg_attribute a where a.attrelid = c.oid and a.attnum > 0 and not a.attisdropped)) \
    order by n.nspname, c.relname) from pg_class c join pg_namespace n on n.oid = c.relnamespace \
    where c.relkind in ('r', 'p') and not c.relispartition and n.nspname !~ '^pg_' and n.nspname not in ('information_schema', 'hogwash') \
    and has_table_privilege(c.oid, 'select')";
/// Each change of a table's definition gives one of these rows a new transaction ID.
const CATALOGUE: &str = "select count(*) || ':' || sum(xmin::text::bigint) \
    from (select xmin from pg_class union all select xmin from pg_attribute where attrelid > 16383) rows";
pub(super) const OWN_LOGIN: &str = "hogwash_judge";

struct Postgres;

/// A connection sees only one of the server's databases. The tables of the login's own have the short names.
pub(super) async fn databases(mut server: query::Store) -> Result<Vec<Box<dyn Store>>, String> {
    // An operator's command may change the application's password.
    if sim::fault::has_commands() {
        drop(server.ask(&format!("create role {OWN_LOGIN} superuser login password '{OWN_LOGIN}'")).await);
        let mut own = server.with_login(OWN_LOGIN, OWN_LOGIN);
        server = if own.ask("select 1").await.is_ok() { own } else { server };
    }
    let mut names = Vec::new();
    for name in json::<Vec<String>>(&mut server, DATABASES).await? {
        let is_used =
            name == server.database() || !Postgres::sources(&mut server.in_database(&name)).await?.is_empty();
        names.extend(is_used.then_some(name));
    }
    let database = |name: &String| -> Box<dyn Store> {
        let role = server.role();
        let prefix = if name == server.database() { role.to_owned() } else { format!("{role}.{name}") };
        Box::new(Database::<Postgres>::new(server.in_database(name), prefix))
    };
    Ok(names.iter().map(database).collect())
}

fn array(rows: &[&Row]) -> String {
    let literals = rows.iter().map(|row| format!("'{}'", row.raw.replace('\'', "''")));
    format!("array[{}]", Vec::from_iter(literals).join(","))
}

fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// The columns of its primary key, each after `prefix`.
fn keys(source: &Source, prefix: &str) -> String {
    Vec::from_iter(source.keys().map(|column| format!("{prefix}{}", quoted(&column.name)))).join(", ")
}

impl Dialect for Postgres {
    const SESSION: &[&str] = &[];
    const AS_JSON: &str = "::json";
    const SEQUENCES: &str = "select json_agg(json_build_array(seqrelid::text, \
        greatest(0, coalesce(pg_sequence_last_value(seqrelid), seqstart))) order by seqrelid) \
        from pg_sequence join pg_class c on c.oid = seqrelid where relpersistence <> 't' and seqincrement > 0 \
        and seqmax >= 2147483647 and has_sequence_privilege(seqrelid, 'update')";

    fn restart(sequence: &str, number: u64) -> Vec<String> {
        vec![format!("select setval({sequence}, {number})")]
    }

    async fn versions(server: &mut query::Store, is_anew: bool) -> Result<Option<Versions>, String> {
        let catalogue = if is_anew { CATALOGUE } else { "null" };
        let query = format!(
            "select json_build_object('connection', pg_backend_pid() || ' ' || pg_postmaster_start_time(), \
             'catalogue', ({catalogue}), 'contents', txid_current_snapshot()::text)"
        );
        json(server, &query).await
    }

    async fn sources(server: &mut query::Store) -> Result<Vec<Source>, String> {
        json(server, SOURCES).await
    }

    fn checksum(Source { sql, .. }: &Source) -> String {
        let most = rows_max() + 1;
        format!(
            "(select to_json(count(*) || ':' || coalesce(sum(hashtextextended(row(x.*)::text, 0)), 0)) \
             from (select * from {sql} limit {most}) x)"
        )
    }

    fn rows(Source { sql, .. }: &Source) -> String {
        format!("(select json_agg(row(x.*)::text) from {sql} x)")
    }

    fn list(expressions: &[String]) -> String {
        format!("select array_to_json(array[{}])", expressions.join(", "))
    }

    fn values(raw: &str) -> Vec<Option<String>> {
        let inner = raw.strip_prefix('(').and_then(|rest| rest.strip_suffix(')')).unwrap_or(raw);
        let (mut values, mut letters, mut is_quoted) =
            (vec![None::<String>], inner.chars().peekable(), false);
        while let Some(letter) = letters.next() {
            let letter = match letter {
                ',' if !is_quoted => {
                    values.push(None);
                    continue;
                }
                '"' if is_quoted && letters.peek() == Some(&'"') => letters.next(),
                '"' => {
                    is_quoted = !is_quoted;
                    None
                }
                '\\' => letters.next(),
                other => Some(other),
            };
            values.last_mut().into_iter().for_each(|value| value.get_or_insert_default().extend(letter));
        }
        values
    }

    fn delete(Source { sql, .. }: &Source, rows: Option<&[&Row]>) -> String {
        let only = rows.map(|rows| format!(" where row(x.*)::text = any({})", array(rows)));
        format!("delete from {sql} x{}", only.unwrap_or_default())
    }

    fn insert(Source { sql, columns, .. }: &Source, rows: &[&Row]) -> String {
        let stored = columns.iter().filter(|column| !column.is_generated);
        let names = Vec::from_iter(stored.map(|column| quoted(&column.name))).join(", ");
        format!(
            "insert into {sql} ({names}) overriding system value select {names} from unnest({}::{sql}[])",
            array(rows)
        )
    }

    fn watch(source @ Source { sql, .. }: &Source) -> Vec<String> {
        let (shadow, [own, old, new]) =
            (source.shadow(), ["", "old.", "new."].map(|prefix| keys(source, prefix)));
        // Triggers fire in the order of their names, and another may change the row again.
        vec![format!(
            "create schema if not exists hogwash; drop table if exists hogwash.{shadow}; \
             create table hogwash.{shadow} as select null::text hogwash_original, {own} from {sql} with no data; \
             alter table hogwash.{shadow} add primary key ({own}); \
             create or replace function hogwash.{shadow}() returns trigger language plpgsql security definer as $hogwash$ begin \
             if tg_op <> 'INSERT' then insert into hogwash.{shadow} values (old::text, {old}) on conflict do nothing; end if; \
             if tg_op <> 'DELETE' then insert into hogwash.{shadow} values (null, {new}) on conflict do nothing; end if; \
             return null; end $hogwash$; \
             drop trigger if exists \"!hogwash\" on {sql}; \
             create trigger \"!hogwash\" after insert or update or delete on {sql} for each row execute procedure hogwash.{shadow}(); \
             alter table {sql} enable always trigger \"!hogwash\""
        )]
    }

    fn touched(source @ Source { sql, .. }: &Source) -> String {
        let (shadow, [own, noted], most) =
            (source.shadow(), ["x.", "s."].map(|prefix| keys(source, prefix)), ROWS_MAX + 1);
        // The session of the application may write times in another zone.
        format!(
            "select json_agg(json_build_array(s.hogwash_original::{sql}::text, \
             (select row(x.*)::text from {sql} x where ({own}) = ({noted})))) from (select * from hogwash.{shadow} limit {most}) s"
        )
    }

    fn delete_by_key(source @ Source { sql, .. }: &Source, rows: &[&Row]) -> Vec<String> {
        let (shadow, [plain, own, noted]) =
            (source.shadow(), ["", "x.", "s."].map(|prefix| keys(source, prefix)));
        vec![
            format!(
                "delete from {sql} x where ({own}) in (select {plain} from unnest({}::{sql}[]))",
                array(rows)
            ),
            format!(
                "delete from hogwash.{shadow} s where hogwash_original is null and (select 1 from {sql} x where ({own}) = ({noted})) is null"
            ),
        ]
    }

    fn transaction(statements: Vec<String>) -> Vec<String> {
        // As on a replica, no trigger fires and no foreign key is checked.
        vec![format!("set local session_replication_role = replica; {}", statements.join("; "))]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_tells_null_from_empty_text_and_keeps_its_signs() {
        let values = Postgres::values(r#"(7,,"","a ""b"", (c)","x\\y")"#);
        let expected = [Some("7"), None, Some(""), Some(r#"a "b", (c)"#), Some(r"x\y")];
        assert_eq!(Vec::from_iter(values.iter().map(Option::as_deref)), expected);
    }
}
