//! Redis. The keys of one pattern are a table, and a row's raw form is the arguments of its `RESTORE`.

use super::{Pending, READS_EVERYTHING, Row, Saved, Snapshot, Store, Table, parsed, unequal};
use clients::query;
use invariants::outcomes::{EXPIRING, KEY, STREAM};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

/// Such keys are judged apart, or else the recording gives a better reason.
const EXPIRES: &str = "its keys expire, and no request names them";
/// A message may be there twice if its consumer drops the repeat.
const CONSUMED: &str = "a group consumes it, so its entries are judged by their effects";

/// By the database and name of each stream, a digest of its entries and groups, and its dump.
pub(super) type Streams = BTreeMap<String, [String; 2]>;

/// It reads from a database and a cursor on, and first says where to go on. For each key, it then has: database, name, type,
/// milliseconds to live, name and dump in hexadecimal, and pairs of a field and its value. A stream has its digest and its number of
/// consumers instead, and then a row for each entry, with the ID in place of the dump.
///
/// A script stops all other clients. So if nothing is restored, it reads only a few keys, without dumps, and without the
/// entries of a stream that has a group.
const READ: &str = "
local database, cursor, restores = tonumber(ARGV[1]), ARGV[2], ARGV[3] == 'true'
local digits = {}
for byte = 0, restores and 255 or -1 do digits[string.char(byte)] = string.format('%02x', byte) end
local function hex(text) return (text:gsub('.', digits)) end
local rows = {{}}
while restores or #rows == 1 do
  if database > 15 or redis.pcall('select', database).err then database = nil; break end
  local page = redis.call('scan', cursor, 'count', 100)
  for _, key in ipairs(page[2]) do
    local kind = redis.call('type', key).ok
    local row = {tostring(database), key, kind, string.format('%d', math.max(0, redis.call('pttl', key))), '', ''}
    if restores then row[5], row[6] = hex(key), hex(redis.call('dump', key) or '') end
    rows[#rows + 1] = row
    local function add(field, value) row[#row + 1] = field; row[#row + 1] = value end
    local function pairs_of(list) for index = 1, #list, 2 do add(list[index], list[index + 1]) end end
    local function items(list) for _, item in ipairs(list) do add('item', item) end end
    if kind == 'string' then add('value', redis.call('get', key))
    elseif kind == 'hash' then pairs_of(redis.call('hgetall', key))
    elseif kind == 'zset' then pairs_of(redis.call('zrange', key, 0, -1, 'withscores'))
    elseif kind == 'list' then items(redis.call('lrange', key, 0, -1))
    elseif kind == 'set' then items(redis.call('smembers', key))
    elseif kind == 'stream' then
      local stream, state, consumers = row, {}, 0
      for _, group in ipairs(redis.call('xinfo', 'groups', key)) do
        consumers = consumers + group[4]
        state[#state + 1] = group[2] .. ' ' .. group[6] .. ' ' .. group[8]
      end
      for _, entry in ipairs((restores or #state == 0) and redis.call('xrange', key, '-', '+') or {}) do
        state[#state + 1] = entry[1]
        row = {stream[1], key, 'entry', '0', stream[5], entry[1]}
        rows[#rows + 1] = row
        pairs_of(entry[2])
      end
      stream[7], stream[8] = redis.sha1hex(table.concat(state, ' ')), tostring(consumers)
    else add('dump', restores and row[6] or redis.call('dump', key) or '') end
  end
  cursor = page[1]
  if cursor == '0' then database = database + 1 end
end
rows[1] = database and {tostring(database), cursor} or {'end'}
return cjson.encode(rows)";

/// A stream keeps its groups, also those that are younger than the dump, since their consumers are waiting.
const RESTORE: &str = "
local function unhex(text) return (text:gsub('..', function(digits) return string.char(tonumber(digits, 16)) end)) end
local function delete(database, key) redis.call('select', database); redis.call('del', unhex(key)) end
local function restore(database, key, ttl, dump)
  redis.call('select', database); redis.call('restore', unhex(key), ttl, unhex(dump), 'replace')
end
local function stream(database, key, dump)
  redis.call('select', database)
  key = unhex(key)
  local groups = redis.call('type', key).ok == 'stream' and redis.call('xinfo', 'groups', key) or {}
  if dump ~= '' then redis.call('restore', key, 0, unhex(dump), 'replace')
  elseif #groups == 0 then redis.call('del', key)
  else redis.call('xtrim', key, 'maxlen', 0) end
  for _, group in ipairs(groups) do
    redis.pcall('xgroup', 'create', key, group[2], '$')
    for _, pending in ipairs(dump == '' and redis.call('xpending', key, group[2], '-', '+', group[6] + 1) or {}) do
      redis.call('xack', key, group[2], pending[1])
    end
  end
end
";

pub(super) struct Redis(pub(super) query::Store);

impl Redis {
    /// All that [`READ`] says of its keys.
    async fn rows(&mut self) -> Result<Vec<Vec<String>>, String> {
        let (mut rows, mut next) = (Vec::new(), vec!["0".to_owned(); 2]);
        let restores = (!READS_EVERYTHING.get()).to_string();
        while let [database, cursor] = &next[..] {
            let answer = self.0.command(&["EVAL", READ, "0", database, cursor, &restores]).await;
            let mut page = parsed::<Vec<Vec<String>>>(answer)?.into_iter();
            next = page.next().unwrap_or_default();
            rows.extend(page);
        }
        Ok(rows)
    }

    async fn snapshot(&mut self) -> Result<Snapshot, String> {
        let (mut tables, mut streams) = (BTreeMap::<String, Table>::new(), Streams::new());
        for read in self.rows().await? {
            let [database, key, kind, ttl, hex, dump, pairs @ ..] = &read[..] else { continue };
            let (role, key) = (self.0.role().to_owned(), key.clone());
            let (caveat, suffix) = match kind.as_str() {
                "stream" | "entry" => (None, STREAM),
                _ if ttl != "0" => (Some(EXPIRES), EXPIRING),
                _ => (None, ""),
            };
            let object = crate::ids::pattern(&key);
            let table = tables.entry(format!("{role}.{object}{suffix}"));
            let table = table.or_insert(Table { role, object, has_key: true, caveat, ..Table::default() });
            if let ("stream", [state, consumers]) = (kind.as_str(), pairs) {
                streams.insert(format!("'{database}','{hex}'"), [state.clone(), dump.clone()]);
                table.caveat = table.caveat.or((consumers != "0").then_some(CONSUMED));
                continue;
            }
            let mut fields = vec![(KEY.to_owned(), Some(key.clone()))];
            fields
                .extend(pairs.as_chunks::<2>().0.iter().map(|pair| (pair[0].clone(), Some(pair[1].clone()))));
            fields.sort();
            table.lifetime = table.lifetime.max(caveat.and(ttl.parse().ok().map(Duration::from_millis)));
            let key = if kind == "entry" { format!("{dump} of {key}") } else { key };
            let key = if database == "0" { key } else { format!("{key} in database {database}") };
            table.rows.insert(key, Row { raw: format!("'{database}','{hex}','{ttl}','{dump}'"), fields });
        }
        let saved = (!streams.is_empty()).then(|| Saved::Streams(streams).entry(self.0.role()));
        Ok(tables.into_iter().map(|(name, table)| (name, Rc::new(table))).chain(saved).collect())
    }

    /// The lines that turn the streams of `now` into those of `wanted`.
    fn of_streams(&self, now: &Snapshot, wanted: &Snapshot) -> String {
        let none = Streams::new();
        let [now, wanted] = [now, wanted].map(|snapshot| match Saved::of(snapshot, self.0.role()) {
            Some(Saved::Streams(streams)) => streams,
            _ => &none,
        });
        let line = |key: &String| {
            let (own, [state, dump]) =
                (now.get(key).map(|[state, _]| state), wanted.get(key).cloned().unwrap_or_default());
            (own != Some(&state)).then(|| format!("stream({key},'{dump}')\n"))
        };
        BTreeSet::from_iter(now.keys().chain(wanted.keys())).into_iter().filter_map(line).collect()
    }

    async fn put_back(&mut self, now: &Snapshot, wanted: &Snapshot) -> Result<(), String> {
        let own = now
            .iter()
            .chain(wanted)
            .filter(|(name, table)| table.role == self.0.role() && !name.ends_with(STREAM));
        let (mut deletes, mut restores) = (String::new(), self.of_streams(now, wanted));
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
        Box::pin(async {
            let read = self.snapshot().await;
            if read.is_err() && sim::fault::has_commands() {
                // A rotation of the password leaves the judge one of its own.
                let mut own = self.0.with_login("", super::postgres::OWN_LOGIN);
                if own.ask("return 1").await.is_ok() {
                    self.0 = own;
                    return self.snapshot().await;
                }
            }
            read
        })
    }

    fn restore<'a>(&'a mut self, now: &'a Snapshot, wanted: &'a Snapshot) -> Pending<'a, ()> {
        Box::pin(self.put_back(now, wanted))
    }
}
