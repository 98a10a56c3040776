//! MongoDB's `OP_MSG`, without a login: <https://www.mongodb.com/docs/manual/reference/mongodb-wire-protocol/>.

use super::leader::Leader;
use super::leader::{Replica, Standing};
use super::settings::{Endpoint, Settings};
use super::wire::{Wire, strange};
use super::{About, Speak, Trouble};
use decode::bson::{self, Element};
use serde_json::{Map, Value, json};

pub(super) const ABOUT: About = About {
    has_one_writer: true,
    leader: Some(Leader::asked_anywhere::<Connection>()),
    ..About::plain("mongodb", 27_017)
};

impl super::Operate for Connection {}

const OP_MSG: u32 = 2013;
/// A message's length, id, the id that it answers, its kind, its flags and the kind of its section.
const HEAD_BYTES: usize = 21;
const COLLECTION: &str = "hogwash_kv";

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
            let is_member = ["setName", "info"].into_iter().any(|field| text(&server, &[field]).is_some());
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
        Ok(text(&answer, &["cursor", "firstBatch", "0", "value"]))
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
        Ok(Standing::leads_if(
            text(&set, &["primary"]).is_some_and(|primary| Some(primary) == text(&set, &["me"])),
        ))
    }
}

impl Connection {
    /// The answer is a document in BSON.
    async fn ask(&mut self, command: &str, mut arguments: Value) -> Result<Vec<u8>, Trouble> {
        arguments["$db"] = self.database.as_str().into();
        let collection = json!(COLLECTION);
        // The command must be the first field.
        let others = arguments.as_object().into_iter().flatten().map(|(name, value)| (name.clone(), value));
        let body = document([(command.to_owned(), &collection)].into_iter().chain(others));
        let head = [length(HEAD_BYTES + body.len()), [0; 4], [0; 4], OP_MSG.to_le_bytes(), [0; 4]];
        self.wire.send([head.as_flattened(), &[0], &body].concat()).await.map_err(Trouble::unknown)?;
        let head = self.wire.exactly(HEAD_BYTES).await.map_err(Trouble::unknown)?;
        let rest = bson::length(&head).unwrap_or_default().saturating_sub(HEAD_BYTES);
        let body = self.wire.exactly(rest).await.map_err(Trouble::unknown)?;
        if Element(bson::DOCUMENT, &body).get("ok").is_none() {
            return Err(Trouble::unknown(strange("answer of MongoDB", &String::from_utf8_lossy(&body))));
        }
        let errors: [&[&str]; 3] =
            [&["errmsg"], &["writeErrors", "0", "errmsg"], &["writeConcernError", "errmsg"]];
        let error = errors.iter().find_map(|path| text(&body, path));
        error.map_or(Ok(body), |why| Err(Trouble::unknown(why)))
    }
}

fn length(bytes: usize) -> [u8; 4] {
    u32::try_from(bytes).unwrap_or(u32::MAX).to_le_bytes()
}

/// A document in BSON. It has no numbers.
fn document<'a>(fields: impl Iterator<Item = (String, &'a Value)>) -> Vec<u8> {
    let element = |value: &Value| match value {
        Value::String(text) => (bson::TEXT, bson::text(text)),
        Value::Object(inner) => (bson::DOCUMENT, object(inner)),
        Value::Array(items) => (bson::LIST, list(items)),
        other => (bson::FLAG, vec![u8::from(*other == true)]),
    };
    let fields = Vec::from_iter(fields.map(|(name, value)| (name, element(value))));
    bson::document(fields.iter().map(|(name, (kind, bytes))| (name, Element(*kind, bytes))))
}

fn object(fields: &Map<String, Value>) -> Vec<u8> {
    document(fields.iter().map(|(name, value)| (name.clone(), value)))
}

fn list(items: &[Value]) -> Vec<u8> {
    document(items.iter().enumerate().map(|(index, item)| (index.to_string(), item)))
}

/// The text at `path` in a `document` of BSON. The names in a list are numbers.
fn text(document: &[u8], path: &[&str]) -> Option<String> {
    let found = path.iter().try_fold(Element(bson::DOCUMENT, document), |outer, name| outer.get(name));
    found.filter(|found| found.0 == bson::TEXT)?.show()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn documents_are_bson() {
        let of = |value: Value| object(value.as_object().unwrap());
        assert_eq!(of(json!({"a": "b"})), b"\x0e\0\0\0\x02a\0\x02\0\0\0b\0\0");
        let nested = of(json!({"a": [{"b": "c"}], "d": true, "e": "f"}));
        assert_eq!(of(json!({"a": [true]})), b"\x11\0\0\0\x04a\0\x09\0\0\0\x080\0\x01\0\0");
        assert_eq!(text(&nested, &["a", "0", "b"]).as_deref(), Some("c"));
        assert_eq!([text(&nested, &["d"]), text(&nested, &["e"])], [None, Some("f".to_owned())]);
        assert_eq!(text(&nested[..12], &["a", "0", "b"]), None);
    }
}
