//! Reads all tables and keys of the application's stores, as a client with their logins.

use crate::state::{Row, Table, amount, marks};
use clients::query::{Language, Store};
use serde::Deserialize;
use serde_json::Value;
use sim::stack::Deployment;
use std::collections::{BTreeMap, BTreeSet};

/// A table with more rows isn't judged, since each look reads all of them.
const ROWS_MAX: usize = 50_000;

const POSTGRES_DATABASES: &str = "select json_agg(datname order by datname) from pg_database \
    where datallowconn and not datistemplate and (datname <> 'postgres' or datname = current_database())";
const POSTGRES_TABLES: &str = "select json_agg(json_build_object('source', c.oid::regclass::text, \
    'name', case when n.nspname = 'public' then c.relname::text else n.nspname || '.' || c.relname end, \
    'key', coalesce((select json_agg(a.attname order by a.attnum) from pg_index i join pg_attribute a on a.attrelid = i.indrelid \
    and a.attnum = any(i.indkey) where i.indrelid = c.oid and i.indisprimary), '[]')) order by n.nspname, c.relname) \
    from pg_class c join pg_namespace n on n.oid = c.relnamespace where c.relkind in ('r', 'p') and not c.relispartition \
    and n.nspname !~ '^pg_' and n.nspname <> 'information_schema' and has_table_privilege(c.oid, 'select')";
const MYSQL_COLUMNS: &str = "select json_arrayagg(json_array(table_schema, table_name, column_name, data_type, column_key)) \
    from information_schema.columns join information_schema.tables using (table_schema, table_name) where table_type = 'BASE TABLE' \
    and table_schema not in ('mysql', 'sys', 'information_schema', 'performance_schema', 'hogwash')";
/// Keys that expire are left out: they promise nothing.
const REDIS_KEYS: &str = "
local rows = {}
for database = 0, 15 do
  if redis.pcall('select', database).err then break end
  for _, key in ipairs(redis.call('keys', '*')) do
    if redis.call('pttl', key) == -1 then
      local kind, row = redis.call('type', key).ok, {}
      local function items(length, list) row.length = length; row.items = cjson.encode(list) end
      if kind == 'string' then row.value = redis.call('get', key)
      elseif kind == 'hash' then
        local fields = redis.call('hgetall', key)
        for index = 1, #fields, 2 do row[fields[index]] = fields[index + 1] end
        row.length = #fields / 2
      elseif kind == 'list' then items(redis.call('llen', key), redis.call('lrange', key, 0, -1))
      elseif kind == 'set' then items(redis.call('scard', key), redis.call('sort', key, 'alpha'))
      elseif kind == 'zset' then items(redis.call('zcard', key), redis.call('zrange', key, 0, -1))
      elseif kind == 'stream' then items(redis.call('xlen', key), redis.call('xrange', key, '-', '+')) end
      row['(key)'] = key
      rows[#rows + 1] = row
    end
  end
end
if #rows == 0 then return '[]' end
return cjson.encode(rows)";
pub(crate) const REDIS_KEY: &str = "(key)";
/// Begins the name of a field of a string that holds JSON.
pub(crate) const INSIDE: &str = "value->";

/// A table, and the SQL that gives its rows.
#[derive(Clone, Debug, Deserialize)]
struct Source {
    name: String,
    key: Vec<String>,
    source: String,
}

/// The stores of a run.
pub(crate) struct Stores {
    /// One for each database, once those are known.
    all: Vec<(Store, Vec<Source>)>,
    has_databases: bool,
    /// The tables that are too large to judge.
    pub(crate) too_large: BTreeSet<String>,
}

impl Stores {
    pub(crate) fn of(deployment: &Deployment) -> Self {
        let all = Store::all(deployment).into_iter().map(|store| (store, Vec::new())).collect();
        Self { all, has_databases: false, too_large: BTreeSet::new() }
    }

    /// Their roles.
    pub(crate) fn roles(&self) -> BTreeSet<String> {
        self.all.iter().map(|(store, _)| store.role().to_owned()).collect()
    }

    /// Leaves out the stores whose login is refused, and returns why.
    pub(crate) async fn without_locked(&mut self) -> Vec<String> {
        let mut reasons = Vec::new();
        for (mut store, sources) in std::mem::take(&mut self.all) {
            let nothing = if store.language() == Language::Lua { "return 1" } else { "select 1" };
            match store.ask(nothing).await {
                Err(error) if error.is_for_good => {
                    reasons.push(format!("{} can't be read: {}", store.role(), error.why))
                }
                _ => self.all.push((store, sources)),
            }
        }
        reasons
    }

    /// All tables. Their list is made anew if `is_anew`, or if there is none yet.
    pub(crate) async fn read(&mut self, is_anew: bool) -> Result<BTreeMap<String, Table>, String> {
        if !self.has_databases {
            self.find_databases().await?;
        }
        let mut tables = BTreeMap::new();
        for (store, sources) in &mut self.all {
            let role = store.role().to_owned();
            let found = match store.language() {
                Language::Lua => keys(store).await,
                _ => rows(store, sources, is_anew).await,
            };
            for (name, table) in found.map_err(|why| format!("{role} can't be read: {why}"))? {
                let name = format!("{role}.{name}");
                if table.rows.len() > ROWS_MAX {
                    self.too_large.insert(name);
                } else {
                    // Databases of one server may have tables of the same name.
                    let known: &mut Table = tables.entry(name).or_default();
                    known.key = table.key;
                    known.rows.extend(table.rows);
                    known.marks.extend(table.marks);
                }
            }
        }
        Ok(tables)
    }

    /// A connection to PostgreSQL sees only one of its databases.
    async fn find_databases(&mut self) -> Result<(), String> {
        let mut all = Vec::new();
        for (store, _) in &mut self.all {
            let names: Vec<String> = match store.language() {
                Language::Postgres => json(store, POSTGRES_DATABASES).await?,
                _ => vec![store.database().to_owned()],
            };
            all.extend(names.iter().map(|name| (store.in_database(name), Vec::new())));
        }
        (self.all, self.has_databases) = (all, true);
        Ok(())
    }
}

async fn json<T: serde::de::DeserializeOwned + Default>(store: &mut Store, query: &str) -> Result<T, String> {
    let text = store.ask(query).await.map_err(|error| error.why)?;
    text.map_or(Ok(T::default()), |text| {
        serde_json::from_str(&text).map_err(|error| format!("its answer isn't JSON: {error}"))
    })
}

fn table(key: Vec<String>, rows: Vec<Row>) -> Table {
    let mut found = BTreeSet::new();
    for value in rows.iter().flat_map(Row::values) {
        match value {
            Value::String(text) => found.extend(marks(text)),
            Value::Array(_) | Value::Object(_) => found.extend(marks(&value.to_string())),
            _ => {}
        }
    }
    Table { key, rows, marks: found }
}

async fn keys(store: &mut Store) -> Result<Vec<(String, Table)>, String> {
    let mut by_pattern: BTreeMap<String, Vec<Row>> = BTreeMap::new();
    for mut row in json::<Vec<Row>>(store, REDIS_KEYS).await? {
        row.extend(states_inside(&row));
        let pattern = decode::pattern(row.get(REDIS_KEY).and_then(Value::as_str).unwrap_or_default());
        by_pattern.entry(pattern).or_default().push(row);
    }
    Ok(by_pattern
        .into_iter()
        .map(|(pattern, rows)| (pattern, table(vec![REDIS_KEY.to_owned()], rows)))
        .collect())
}

/// The texts and flags of a string that holds a JSON object.
fn states_inside(row: &Row) -> Row {
    let object: Option<Row> = row.get("value").and_then(|text| serde_json::from_str(text.as_str()?).ok());
    let is_state = |value: &Value| value.is_boolean() || (value.is_string() && amount(value).is_none());
    let states = object.into_iter().flatten().filter(|(_, value)| is_state(value));
    states.map(|(field, value)| (format!("{INSIDE}{field}"), value)).collect()
}

/// One statement reads all tables, so it sees them at one moment.
async fn rows(
    store: &mut Store,
    sources: &mut Vec<Source>,
    is_anew: bool,
) -> Result<Vec<(String, Table)>, String> {
    let is_postgres = store.language() == Language::Postgres;
    if is_anew || sources.is_empty() {
        *sources = match is_postgres {
            true => json(store, POSTGRES_TABLES).await?,
            false => mysql_sources(json(store, MYSQL_COLUMNS).await?),
        };
    }
    if sources.is_empty() {
        return Ok(Vec::new());
    }
    let most = ROWS_MAX + 1;
    let part = |Source { source, .. }: &Source| match is_postgres {
        true => {
            format!("coalesce((select json_agg(x.*) from (select * from {source} limit {most}) x), '[]')")
        }
        false => format!(
            "coalesce((select json_arrayagg(json_extract(r, '$')) from (select {source} limit {most}) x), '[]')"
        ),
    };
    let parts = sources.iter().map(part).collect::<Vec<_>>().join(", ");
    let query = match is_postgres {
        true => format!("select array_to_json(array[{parts}])"),
        false => format!(
            "set statement group_concat_max_len = 16000000 for select concat('[', concat_ws(',', {parts}), ']')"
        ),
    };
    // A table may be gone.
    let all: Vec<Vec<Row>> = json(store, &query).await.inspect_err(|_| sources.clear())?;
    Ok(sources
        .iter()
        .zip(all)
        .map(|(source, rows)| (source.name.clone(), table(source.key.clone(), rows)))
        .collect())
}

/// MySQL can't make JSON of a whole row, so its columns are listed.
fn mysql_sources(columns: Vec<[String; 5]>) -> Vec<Source> {
    let quoted = |name: &str| format!("`{}`", name.replace('`', "``"));
    let mut tables: BTreeMap<(String, String), (Vec<String>, Vec<String>)> = BTreeMap::new();
    for [database, table, column, kind, key] in columns {
        let (fields, keys) = tables.entry((database, table)).or_default();
        let is_binary = ["blob", "binary", "bit"].iter().any(|end| kind.ends_with(end));
        let value = if is_binary { format!("hex({})", quoted(&column)) } else { quoted(&column) };
        fields.push(format!("'{}', {value}", column.replace('\\', "\\\\").replace('\'', "''")));
        keys.extend((key == "PRI").then_some(column));
    }
    let source = |((database, name), (fields, key)): ((String, String), (Vec<String>, _))| Source {
        source: format!("json_object({}) r from {}.{}", fields.join(", "), quoted(&database), quoted(&name)),
        name,
        key,
    };
    tables.into_iter().map(source).collect()
}
