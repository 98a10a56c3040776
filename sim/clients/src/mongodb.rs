//! MongoDB's `OP_MSG`, without a login: <https://www.mongodb.com/docs/manual/reference/mongodb-wire-protocol/>.

use super::leader::{Replica, Standing};
use super::settings::{Endpoint, Settings};
use super::wire::{Wire, strange};
use super::{About, Speak, Trouble};
use serde_json::{Map, Value, json};

pub(super) const ABOUT: About =
    About { name: "mongodb", port: 27_017, has_one_writer: true, is_one_store: true };

const OP_MSG: u32 = 2013;
/// A message's length, id, the id that it answers, its kind, its flags and the kind of its section.
const HEAD_BYTES: usize = 21;
const COLLECTION: &str = "hogwash_kv";
/// How deep documents of an answer may be nested.
const DEPTH_MAX: usize = 16;

#[derive(Debug)]
pub(super) struct Connection {
    wire: Wire,
    database: String,
    /// Whether the URL has `?journal=true`, so that writes are on disk when they are confirmed.
    is_journaled: bool,
    /// Whether the node may be a secondary.
    has_others: bool,
    /// The read concern in a replica set. With a weaker one than `linearizable`, a session may go back after an election.
    read_concern: Option<String>,
}

impl Speak for Connection {
    async fn open(settings: &Settings, endpoint: &Endpoint) -> Result<Self, Trouble> {
        let wire = Wire::connect(endpoint).await.map_err(Trouble::unavailable)?;
        let given = &settings.login.database;
        let (database, options) = given.split_once('?').unwrap_or((given, ""));
        let database = if database.is_empty() { "hogwash" } else { database }.to_owned();
        let mut connection = Self {
            wire,
            database,
            is_journaled: options.contains("journal=true"),
            has_others: settings.replicas.len() > 1,
            read_concern: None,
        };
        if connection.has_others {
            let server = connection.ask("isMaster", json!({})).await.map_err(|trouble| match trouble {
                Trouble::Unknown(why) => Trouble::Unavailable(why),
                other => other,
            })?;
            // A member has no `setName` until its set is initiated, and says why in `info`.
            let is_member = ["setName", "info"].iter().any(|field| server.get(field).is_some());
            let level = options.split('&').find_map(|option| option.strip_prefix("readConcernLevel="));
            connection.read_concern = is_member.then(|| level.unwrap_or("linearizable").to_owned());
        }
        Ok(connection)
    }

    async fn get(&mut self, key: &str, is_local: bool) -> Result<Option<String>, Trouble> {
        let mut arguments = json!({"filter": {"_id": key}});
        if is_local && self.has_others {
            arguments["$readPreference"] = json!({"mode": "nearest"});
        } else if let Some(level) = &self.read_concern {
            arguments["readConcern"] = json!({"level": level});
        }
        let answer = self.ask("find", arguments).await?;
        Ok(answer["cursor"]["firstBatch"]["0"]["value"].as_str().map(str::to_owned))
    }

    async fn set(&mut self, key: &str, value: &str) -> Result<(), Trouble> {
        let update = json!({"q": {"_id": key}, "u": {"value": value}, "upsert": true});
        let arguments = json!({"updates": [update], "writeConcern": {"j": self.is_journaled}});
        self.ask("update", arguments).await.map(drop)
    }

    fn is_idle(&mut self) -> bool {
        self.wire.is_idle()
    }
}

impl Replica for Connection {
    async fn connect(settings: &Settings, endpoint: &Endpoint) -> Result<Self, Trouble> {
        Self::open(settings, endpoint).await
    }

    async fn standing(&mut self) -> Result<Standing, Trouble> {
        let set = self.ask("isMaster", json!({})).await?;
        Ok(Standing::leads_if(set.get("primary").is_some_and(|primary| *primary == set["me"])))
    }
}

impl Connection {
    async fn ask(&mut self, command: &str, mut arguments: Value) -> Result<Value, Trouble> {
        arguments["$db"] = self.database.as_str().into();
        let collection = json!(COLLECTION);
        // The command must be the first field.
        let others = arguments.as_object().into_iter().flatten().map(|(name, value)| (name.clone(), value));
        let body = document([(command.to_owned(), &collection)].into_iter().chain(others));
        let head = [length(HEAD_BYTES + body.len()), [0; 4], [0; 4], OP_MSG.to_le_bytes(), [0; 4]];
        self.wire.send([head.as_flattened(), &[0], &body].concat()).await.map_err(Trouble::unknown)?;
        let head = self.wire.exactly(HEAD_BYTES).await.map_err(Trouble::unknown)?;
        let rest = number(&head).unwrap_or_default().saturating_sub(HEAD_BYTES);
        let body = self.wire.exactly(rest).await.map_err(Trouble::unknown)?;
        let answer = fields(&body, 0)
            .ok_or_else(|| Trouble::unknown(strange("answer of MongoDB", &String::from_utf8_lossy(&body))))?;
        let errors = [&answer, &answer["writeErrors"]["0"], &answer["writeConcernError"]];
        let error = errors.iter().find_map(|error| error["errmsg"].as_str()).map(str::to_owned);
        error.map_or(Ok(answer), |why| Err(Trouble::unknown(why)))
    }
}

fn length(bytes: usize) -> [u8; 4] {
    u32::try_from(bytes).unwrap_or(u32::MAX).to_le_bytes()
}

fn number(bytes: &[u8]) -> Option<usize> {
    usize::try_from(u32::from_le_bytes(*bytes.first_chunk()?)).ok()
}

/// A document in BSON. It has no numbers.
fn document<'a>(fields: impl Iterator<Item = (String, &'a Value)>) -> Vec<u8> {
    let field = |(name, value): (String, &Value)| {
        let (kind, bytes) = match value {
            Value::String(text) => (2, [&length(text.len() + 1), text.as_bytes(), &[0]].concat()),
            Value::Object(inner) => (3, object(inner)),
            Value::Array(items) => (4, list(items)),
            other => (8, vec![u8::from(*other == true)]),
        };
        [&[kind], name.as_bytes(), &[0], &bytes].concat()
    };
    let body: Vec<u8> = fields.flat_map(field).collect();
    [&length(body.len() + 5), &body[..], &[0]].concat()
}

fn object(fields: &Map<String, Value>) -> Vec<u8> {
    document(fields.iter().map(|(name, value)| (name.clone(), value)))
}

fn list(items: &[Value]) -> Vec<u8> {
    document(items.iter().enumerate().map(|(index, item)| (index.to_string(), item)))
}

/// The texts and documents in a document of BSON, where a list is a document whose names are numbers.
fn fields(document: &[u8], depth: usize) -> Option<Value> {
    let (mut found, mut rest) = (Map::new(), document.get(4..).filter(|_| depth < DEPTH_MAX)?);
    while let [kind @ 1..=255, more @ ..] = rest {
        let end = more.iter().position(|byte| *byte == 0)?;
        let (name, more) = (String::from_utf8_lossy(&more[..end]).into_owned(), &more[end + 1..]);
        let size = match kind {
            1 | 9 | 17 | 18 => 8,
            2 => 4 + number(more)?,
            3 | 4 => number(more)?,
            5 => 5 + number(more)?,
            7 => 12,
            8 => 1,
            10 => 0,
            16 => 4,
            _ => return None,
        };
        let bytes;
        (bytes, rest) = more.split_at_checked(size)?;
        let value = match kind {
            2 => String::from_utf8_lossy(bytes.get(4..size - 1)?).into(),
            3 | 4 => fields(bytes, depth + 1)?,
            _ => continue,
        };
        found.insert(name, value);
    }
    Some(found.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn documents_are_bson() {
        let of = |value: Value| object(value.as_object().unwrap());
        assert_eq!(of(json!({"a": "b"})), b"\x0e\0\0\0\x02a\0\x02\0\0\0b\0\0");
        let nested = of(json!({"a": [{"b": "c"}], "d": true, "e": "f"}));
        assert_eq!(fields(&nested, 0), Some(json!({"a": {"0": {"b": "c"}}, "e": "f"})));
        assert_eq!(fields(&nested[..12], 0), None);
    }
}
