//! etcd's JSON gateway: <https://etcd.io/docs/latest/dev-guide/api_grpc_gateway/>. What it promises:
//! <https://etcd.io/docs/latest/learning/api_guarantees/>.

mod operations;
mod watch;

pub(super) use watch::read_replicas;

use super::leader::Leader;
use super::leader::{Replica, Standing};
use super::mix::{self, Repertoire};
use super::operations::LAST_CLIENT;
use super::settings::{Endpoint, Settings};
use super::{About, Speak, Trouble, http, value};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use sim::history::{Fact, Id, Version};
use sim::node::record;
use std::cell::RefCell;

pub(super) const ABOUT: About = About {
    repertoire: &REPERTOIRE,
    // Its revisions show a lost write even after the next one.
    choices: |_| super::mix::of_values(),
    read_replicas: Some(|settings| Box::pin(read_replicas(settings))),
    leader: Some(Leader::asked_anywhere::<Connection>()),
    ..About::plain("etcd", 2379)
};
pub(super) const REPERTOIRE: Repertoire =
    Repertoire { operations: operations::OPERATIONS, ..Repertoire::PLAIN };

/// The codes of gRPC for a request that this version lacks, and for one that needs a login.
const CANNOT_ASK: [u64; 3] = [12, 7, 16];

/// What all clients know of the store.
#[derive(Default)]
struct Known {
    newest: u64,
    compacted: u64,
    /// The write after the faults.
    last_write: Option<Id>,
}

thread_local! {
    /// Each world has its own thread.
    static KNOWN: RefCell<Known> = RefCell::default();
}

fn known<T>(work: impl FnOnce(&mut Known) -> T) -> T {
    KNOWN.with_borrow_mut(work)
}

#[derive(Debug)]
pub(super) struct Connection {
    http: http::Connection,
    endpoint: Endpoint,
    value_bytes: usize,
    keys: u64,
    records_revisions: bool,
    reads_history: bool,
    deletes: bool,
}

impl Speak for Connection {
    async fn open(settings: &Settings, endpoint: &Endpoint) -> Result<Self, Trouble> {
        Ok(Self {
            http: http::Connection::open(settings, endpoint).await?,
            endpoint: endpoint.clone(),
            value_bytes: settings.value_bytes,
            keys: settings.keys,
            records_revisions: settings.rereads,
            reads_history: settings.makes("history"),
            deletes: settings.makes("delete"),
        })
    }

    /// Any member answers for the cluster, or with `is_local` for itself.
    async fn get(&mut self, key: &str, is_local: bool) -> Result<Option<String>, Trouble> {
        let id = (self.records_revisions && !is_local).then(mix::next_id);
        id.into_iter().for_each(|id| {
            record(Fact::Propose { id, puts: String::new(), deletes: String::new(), lease: 0 })
        });
        let body = format!(r#"{{"key":"{}","serializable":{is_local}}}"#, coded(key));
        let answer = parsed(&self.http.ask("POST /v3/kv/range", &body).await?.done()?);
        if let Some(id) = id {
            record(self.viewed(id, key, revision(&answer), self.versions(&answer["kvs"])));
        }
        Ok(answer["kvs"][0].get("value").map(text))
    }

    async fn set(&mut self, key: &str, value: &str) -> Result<(), Trouble> {
        let id = self.records_revisions.then(|| value::owner(value, self.value_bytes));
        id.into_iter().for_each(|id| {
            record(Fact::Propose { id, puts: key.to_owned(), deletes: String::new(), lease: 0 })
        });
        let body = format!(r#"{{"key":"{}","value":"{}"}}"#, coded(key), coded(value));
        let answer = self.http.ask("POST /v3/kv/put", &body).await?.done()?;
        if let Some(id) = id {
            let revision = revision(&parsed(&answer));
            self.applied(id, revision, vec![Version::new(key, Some(id), revision)]);
        }
        Ok(())
    }

    fn is_idle(&mut self) -> bool {
        self.http.is_idle()
    }
}

impl Replica for Connection {
    async fn connect(settings: &Settings, endpoint: &Endpoint) -> Result<Self, Trouble> {
        Self::open(settings, endpoint).await
    }

    async fn standing(&mut self) -> Result<Standing, Trouble> {
        let status = parsed(&self.http.ask("POST /v3/maintenance/status", "{}").await?.done()?);
        Ok(Standing::leads_if(status.get("leader").is_some_and(|id| *id == status["header"]["member_id"])))
    }
}

impl Connection {
    /// The answer to a request, or the code of gRPC with which etcd has refused it.
    async fn call(&mut self, path: &str, body: &Value) -> Result<Result<Value, u64>, Trouble> {
        let answer = self.http.ask(&format!("POST /v3/{path}"), &body.to_string()).await?;
        let json = parsed(&answer.body);
        match (answer.status, json["code"].as_u64()) {
            (200, _) => Ok(Ok(json)),
            (400..=499, Some(code)) if !CANNOT_ASK.contains(&code) && json["message"] != "Not Found" => {
                Ok(Err(code))
            }
            (404 | 501, _) => Err(Trouble::refused(501, format!("this version of etcd lacks /v3/{path}"))),
            _ => answer.done().map(|body| Ok(parsed(&body))),
        }
    }

    fn version(&self, pair: &Value) -> Version {
        let value = value::owner(&text(&pair["value"]), self.value_bytes);
        Version::new(text(&pair["key"]), Some(value), number(&pair["mod_revision"]))
    }

    fn versions(&self, pairs: &Value) -> Vec<Version> {
        pairs.as_array().into_iter().flatten().map(|pair| self.version(pair)).collect()
    }

    fn viewed(&self, id: Id, keys: &str, revision: u64, versions: Vec<Version>) -> Fact {
        Fact::View { id, replica: self.endpoint.node.clone(), keys: keys.to_owned(), revision, versions }
    }

    fn applied(&self, id: Id, revision: u64, versions: Vec<Version>) {
        known(|it| {
            it.newest = it.newest.max(revision);
            it.last_write = it.last_write.or(Some(id).filter(|id| id.client() == LAST_CLIENT));
        });
        record(Fact::Apply { id, replica: self.endpoint.node.clone(), revision, versions });
    }
}

/// The fields of a request for a key, or for a prefix followed by `*`.
fn range(keys: &str) -> Value {
    let Some(prefix) = keys.strip_suffix('*') else { return json!({"key": coded(keys)}) };
    let first = if prefix.is_empty() { "\0" } else { prefix };
    // An end of one zero byte means all later keys. No key of the clients has a tilde.
    json!({"key": coded(first), "range_end": coded(&if prefix.is_empty() { first.to_owned() } else { format!("{prefix}~") })})
}

fn parsed(body: &str) -> Value {
    serde_json::from_str(body).unwrap_or_default()
}

/// The gateway writes numbers of 64 bits as texts, and leaves zeros out.
fn number(field: &Value) -> u64 {
    field.as_str().and_then(|digits| digits.parse().ok()).unwrap_or(0)
}

fn revision(answer: &Value) -> u64 {
    number(&answer["header"]["revision"])
}

fn coded(text: &str) -> String {
    STANDARD.encode(text)
}

fn text(coded: &Value) -> String {
    String::from_utf8_lossy(&STANDARD.decode(coded.as_str().unwrap_or_default()).unwrap_or_default())
        .into_owned()
}
