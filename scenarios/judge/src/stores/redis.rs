//! Redis. The keys of one pattern are a table, and a row's raw form is the arguments of its `RESTORE`.

use super::{Pending, Row, Snapshot, Store, Table, json, unequal};
use clients::query;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// The column with a row's key.
pub(crate) const KEY: &str = "(key)";
const EXPIRES: &str = "its keys expire";
/// Its readers would lose their place if it were restored.
const STREAM: &str = "it is a stream";

/// For each key: database, name, type, milliseconds to live, dump, and pairs of a field and its value. Texts are hexadecimal.
const READ: &str = "
local digits = {}
for byte = 0, 255 do digits[string.char(byte)] = string.format('%02x', byte) end
local function hex(text) return (text:gsub('.', digits)) end
local rows = {}
for database = 0, 15 do
  if redis.pcall('select', database).err then break end
  for _, key in ipairs(redis.call('keys', '*')) do
    local kind = redis.call('type', key).ok
    local row = {tostring(database), hex(key), kind, string.format('%d', math.max(0, redis.call('pttl', key))), ''}
    if kind ~= 'stream' then row[5] = hex(redis.call('dump', key) or '') end
    local function add(field, value) row[#row + 1] = hex(field); row[#row + 1] = hex(value) end
    local function pairs_of(list) for index = 1, #list, 2 do add(list[index], list[index + 1]) end end
    local function items(list) for _, item in ipairs(list) do add('item', item) end end
    if kind == 'string' then add('value', redis.call('get', key))
    elseif kind == 'hash' then pairs_of(redis.call('hgetall', key))
    elseif kind == 'zset' then pairs_of(redis.call('zrange', key, 0, -1, 'withscores'))
    elseif kind == 'list' then items(redis.call('lrange', key, 0, -1))
    elseif kind == 'set' then items(redis.call('smembers', key))
    else add('dump', row[5]) end
    rows[#rows + 1] = row
  end
end
if #rows == 0 then return '[]' end
return cjson.encode(rows)";

const RESTORE: &str = "
local function unhex(text) return (text:gsub('..', function(digits) return string.char(tonumber(digits, 16)) end)) end
local function delete(database, key) redis.call('select', database); redis.call('del', unhex(key)) end
local function restore(database, key, ttl, dump)
  redis.call('select', database); redis.call('restore', unhex(key), ttl, unhex(dump), 'replace')
end
";

pub(super) struct Redis(pub(super) query::Store);

/// The text that `hex` spells. Other bytes are replaced.
pub(super) fn unhex(hex: &str) -> String {
    let byte = |digits: &[u8]| u8::from_str_radix(std::str::from_utf8(digits).ok()?, 16).ok();
    String::from_utf8_lossy(&Vec::from_iter(hex.as_bytes().chunks(2).filter_map(byte))).into_owned()
}

impl Redis {
    async fn snapshot(&mut self) -> Result<Snapshot, String> {
        let mut tables: BTreeMap<String, Table> = BTreeMap::new();
        for read in json::<Vec<Vec<String>>>(&mut self.0, READ).await? {
            let [database, hex, kind, ttl, dump, pairs @ ..] = &read[..] else { continue };
            let (role, key) = (self.0.role().to_owned(), unhex(hex));
            let (caveat, suffix) = match () {
                () if kind == "stream" => (Some(STREAM), " (stream)"),
                () if ttl != "0" => (Some(EXPIRES), " (expiring)"),
                () => (None, ""),
            };
            let mut fields = vec![(KEY.to_owned(), Some(key.clone()))];
            fields.extend(pairs.chunks_exact(2).map(|pair| (unhex(&pair[0]), Some(unhex(&pair[1])))));
            fields.sort();
            let object = decode::pattern(&key);
            let table = tables.entry(format!("{role}.{object}{suffix}"));
            let table = table.or_insert(Table { role, object, has_key: true, caveat, ..Table::default() });
            let key = if database == "0" { key } else { format!("{key} in database {database}") };
            table.rows.insert(key, Row { raw: format!("'{database}','{hex}','{ttl}','{dump}'"), fields });
        }
        Ok(tables.into_iter().map(|(name, table)| (name, Rc::new(table))).collect())
    }

    async fn put_back(&mut self, now: &Snapshot, wanted: &Snapshot) -> Result<(), String> {
        let own = now
            .iter()
            .chain(wanted)
            .filter(|(_, table)| table.role == self.0.role() && table.caveat != Some(STREAM));
        let (mut deletes, mut restores) = (String::new(), String::new());
        for name in BTreeSet::from_iter(own.map(|(name, _)| name)) {
            let [stale, missing] = unequal([now.get(name), wanted.get(name)]);
            deletes.extend(stale.iter().map(|row| format!("delete({})\n", row.raw)));
            restores.extend(missing.iter().map(|row| format!("restore({})\n", row.raw)));
        }
        if !deletes.is_empty() || !restores.is_empty() {
            self.0.ask(&format!("{RESTORE}{deletes}{restores}return 1")).await.map_err(|error| error.why)?;
        }
        Ok(())
    }
}

impl Store for Redis {
    fn read(&mut self, _: bool) -> Pending<'_, Snapshot> {
        Box::pin(self.snapshot())
    }

    fn restore<'a>(&'a mut self, now: &'a Snapshot, wanted: &'a Snapshot) -> Pending<'a, ()> {
        Box::pin(self.put_back(now, wanted))
    }
}
