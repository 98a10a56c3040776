//! A session in ZooKeeper's protocol, whose records are in its file `zookeeper.jute`.

use crate::access::{self, Access};
use crate::binary::{Reader, Writer};
use crate::settings::Endpoint;
use crate::wire::Wire;
use crate::{QUEUE, Trouble, mix, passwords};
use sim::history::{Condition, Fact, Id};
use sim::node::record;
use std::collections::BTreeMap;
use std::fmt;
use std::io::{self, ErrorKind};
use std::time::Duration;

const CREATE: i32 = 1;
const DELETE: i32 = 2;
const GET_DATA: i32 = 4;
const SET_DATA: i32 = 5;
const GET_CHILDREN: i32 = 8;
const SYNC: i32 = 9;
const MULTI: i32 = 14;
const RECONFIG: i32 = 16;
const SET_WATCHES: i32 = 101;
const SASL: i32 = 102;
const CLOSE: i32 = -11;

const NO_NODE: i32 = -101;
/// A missing parent or node, another version, or a node that exists: the request had no effect.
const CONFLICTS: [(i32, &str); 3] = [(NO_NODE, "NoNode"), (-103, "BadVersion"), (-110, "NodeExists")];
/// The results of a failed `multi` for the changes before and after the one that has failed.
const NOT_AT_FAULT: [i32; 2] = [0, -2];
/// The number of a message that reports a watched change.
const NOTIFICATION: i32 = -1;
const ANY_VERSION: i32 = -1;
const ALL_PERMISSIONS: i32 = 31;

/// A change of the node of a key.
pub(super) enum Change<'a> {
    Create { key: &'a str, value: &'a str, is_ephemeral: bool },
    Set { key: &'a str, value: &'a str, version: Option<i32> },
    Delete { key: &'a str, version: Option<i32> },
}

impl fmt::Display for Change<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (verb, version) = match *self {
            Self::Create { is_ephemeral, .. } => {
                (if is_ephemeral { "create ephemeral" } else { "create" }, None)
            }
            Self::Set { version, .. } => ("set", version),
            Self::Delete { version, .. } => ("delete", version),
        };
        let version = version.map(|version| format!(" if it has version {version}")).unwrap_or_default();
        write!(formatter, "{verb} {}{version}", self.key())
    }
}

impl Change<'_> {
    pub(super) fn key(&self) -> &str {
        let (Self::Create { key, .. } | Self::Set { key, .. } | Self::Delete { key, .. }) = self;
        key
    }

    /// What it requires of its node, with the number of that.
    pub(super) fn condition(&self) -> (Condition, u64) {
        match *self {
            Self::Create { .. } => (Condition::Absent, 0),
            Self::Set { version, .. } | Self::Delete { version, .. } => {
                let version = version.and_then(|version| u64::try_from(version).ok());
                version.map_or((Condition::Present, 0), |version| (Condition::Version, version))
            }
        }
    }

    fn request(&self) -> (i32, Writer) {
        match *self {
            Self::Create { key, value, is_ephemeral } => {
                let anyone = path(key)
                    .block(value.as_bytes())
                    .count(1)
                    .i32(ALL_PERMISSIONS)
                    .block(b"world")
                    .block(b"anyone");
                (CREATE, anyone.i32(is_ephemeral.into()))
            }
            Self::Set { key, value, version } => {
                (SET_DATA, path(key).block(value.as_bytes()).i32(version.unwrap_or(ANY_VERSION)))
            }
            Self::Delete { key, version } => (DELETE, path(key).i32(version.unwrap_or(ANY_VERSION))),
        }
    }
}

/// A node with its data.
#[derive(Clone, Debug)]
pub(super) struct Node {
    pub(super) value: String,
    /// The transaction that last changed it.
    pub(super) zxid: u64,
    pub(super) version: i32,
}

/// A request had no effect, since a node wasn't as it required.
pub(super) struct Conflict {
    /// The server's last transaction then.
    pub(super) zxid: u64,
    pub(super) error: &'static str,
}

/// A watch of one node, which fires once.
#[derive(Debug)]
struct Watch {
    id: Id,
    /// The first transaction that it hasn't been silent about; `None` once it has fired.
    due: Option<u64>,
}

struct Reply {
    /// The last transaction that the server had applied.
    zxid: u64,
    error: i32,
    body: Reader,
}

#[derive(Debug)]
pub(super) struct Session {
    pub(super) wire: Wire,
    pub(super) id: u64,
    password: Vec<u8>,
    /// The timeout that the server has granted.
    pub(super) timeout: Duration,
    /// The latest transaction that a reply has named.
    pub(super) seen: u64,
    replica: String,
    /// By key, its latest watch.
    watches: BTreeMap<String, Watch>,
    requests: i32,
}

/// The path of a key's node. The empty key is the parent of the others.
fn path(key: &str) -> Writer {
    Writer::default().block(format!("/{QUEUE}/{key}").trim_end_matches('/').as_bytes())
}

fn trouble(error: i32) -> Trouble {
    match error {
        -102 | -115 | -124 => Trouble::refused(
            401,
            format!("ZooKeeper's error {error}: the client's login is missing or refused"),
        ),
        -123 => Trouble::refused(501, "ZooKeeper changes its members only with `reconfigEnabled=true`"),
        -6 => Trouble::refused(501, "this version of ZooKeeper lacks the request"),
        _ => Trouble::unknown(format!("ZooKeeper's error {error}")),
    }
}

/// The conflict of a reply with `zxid` and `error`.
fn conflict(zxid: u64, error: i32) -> Result<Conflict, Trouble> {
    let known = CONFLICTS.iter().find(|(code, _)| *code == error);
    known.map(|(_, error)| Conflict { zxid, error }).ok_or_else(|| trouble(error))
}

/// The error in the `results` of a `multi`. If one change fails, all results are errors, whose kind is -1.
fn error_of_multi(results: &mut Reader) -> io::Result<Option<i32>> {
    while results.i32()? == -1 {
        let _is_last = results.take(1)?;
        let error = results.i32()?;
        if !NOT_AT_FAULT.contains(&error) {
            return Ok(Some(error));
        }
        results.i32()?;
    }
    Ok(None)
}

impl Session {
    pub(super) async fn open(endpoint: &Endpoint, timeout_ms: i32) -> Result<Self, Trouble> {
        let hello = Writer::default().i64(0).i32(timeout_ms).i64(0).block(&[0; 16]);
        let mut session = Self::greet(endpoint, hello).await?;
        session.log_in().await?;
        Ok(session)
    }

    /// Moves it to a new connection, with its watches. Returns `false` if it has expired.
    pub(super) async fn resume(&mut self, endpoint: &Endpoint) -> Result<bool, Trouble> {
        let (seen, timeout_ms) =
            (self.seen.cast_signed(), i32::try_from(self.timeout.as_millis()).unwrap_or(i32::MAX));
        let hello =
            Writer::default().i64(seen).i32(timeout_ms).i64(self.id.cast_signed()).block(&self.password);
        let Self { wire, id, replica, .. } = Self::greet(endpoint, hello).await?;
        if id != self.id {
            return Ok(false);
        }
        (self.wire, self.replica) = (wire, replica);
        self.log_in().await?;
        let paths = Vec::from_iter(
            self.watches.iter().filter(|(_, watch)| watch.due.is_some()).map(|(key, _)| path(key).0),
        );
        // An error of an earlier attempt may have named a later transaction, and set no watch.
        let known = self
            .watches
            .values()
            .filter_map(|watch| watch.due)
            .min()
            .map_or(seen, |due| due.cast_signed() - 1);
        // The other two lists are for missing nodes and for children.
        let body = Writer::default().i64(known).count(paths.len()).bytes(&paths.concat()).count(0).count(0);
        self.ask((SET_WATCHES, body)).await.map(|_| true)
    }

    /// Connects. `hello` has the last transaction that the client has seen, and its session's timeout, ID and password.
    async fn greet(endpoint: &Endpoint, hello: Writer) -> Result<Self, Trouble> {
        let greet = async {
            let mut wire = Wire::connect(endpoint).await?;
            wire.send(Writer::default().i32(0).bytes(&hello.0).i8(0).frame()).await?;
            let mut answer = Reader::frame(&mut wire).await?;
            let (_protocol, timeout_ms, id) = (answer.i32()?, answer.count()?, answer.i64()?.cast_unsigned());
            Ok(Self {
                wire,
                id,
                password: answer.block()?.to_vec(),
                timeout: Duration::from_millis(timeout_ms as u64),
                seen: 0,
                replica: endpoint.node.clone(),
                watches: BTreeMap::new(),
                requests: 0,
            })
        };
        greet.await.map_err(|error: io::Error| match error.kind() {
            ErrorKind::Unsupported => Trouble::refused(501, error),
            ErrorKind::UnexpectedEof => {
                Trouble::unavailable(format!("{} grants no session, as without a quorum", endpoint.node))
            }
            _ => Trouble::unavailable(error),
        })
    }

    /// Logs in by SASL, if the clients have a mechanism. Without Kerberos, ZooKeeper has only DIGEST-MD5.
    async fn log_in(&mut self) -> Result<(), Trouble> {
        let Access { mechanism, user, password, .. } = access::get();
        if mechanism.is_empty() {
            return Ok(());
        }
        let challenge = self.prove("").await?;
        let answer = passwords::digest_md5([&user, &password], "zookeeper/zk-sasl-md5", &challenge)
            .ok_or_else(|| Trouble::refused(401, "ZooKeeper offers no login by DIGEST-MD5"))?;
        self.prove(&answer).await.map(drop)
    }

    /// Sends one `message` of a login, and returns the server's.
    async fn prove(&mut self, message: &str) -> Result<String, Trouble> {
        let replies = self.ask_all(vec![(SASL, Writer::default().block(message.as_bytes()))]).await;
        let Reply { error, mut body, .. } = replies.map_err(Trouble::unavailable)?.swap_remove(0);
        if error == 0 { body.text().map_err(Trouble::unavailable) } else { Err(trouble(error)) }
    }

    /// Sends `requests` together, and returns their replies.
    async fn ask_all(&mut self, requests: Vec<(i32, Writer)>) -> io::Result<Vec<Reply>> {
        let (count, mut bytes) = (requests.len(), Vec::new());
        for (kind, body) in requests {
            self.requests += 1;
            bytes.extend(Writer::default().i32(self.requests).i32(kind).bytes(&body.0).frame());
        }
        self.wire.send(bytes).await?;
        let (mut replies, mut notices) = (Vec::new(), Vec::new());
        while replies.len() < count {
            let mut body = Reader::frame(&mut self.wire).await?;
            match (body.i32()?, body.position()?, body.i32()?) {
                (NOTIFICATION, ..) => {
                    let (_kind, _state, path) = (body.i32()?, body.i32()?, body.text()?);
                    notices.push(path.strip_prefix(&format!("/{QUEUE}/")).unwrap_or(&path).to_owned());
                }
                (_, zxid, error) => {
                    self.seen = self.seen.max(zxid);
                    // A notification names no transaction, but the next reply comes after it.
                    notices.drain(..).filter(|_| zxid > 0).for_each(|key| self.fire(key, zxid));
                    replies.push(Reply { zxid, error, body });
                }
            }
        }
        Ok(replies)
    }

    fn fire(&mut self, key: String, revision: u64) {
        let id = self.watches.get_mut(&key).map_or_else(mix::next_id, |watch| {
            watch.due = None;
            watch.id
        });
        record(Fact::Notify { id, replica: self.replica.clone(), key, revision });
    }

    /// Request `id` has watched `key` after transaction `zxid`. The server keeps one watch of a key for each session.
    pub(super) fn begin_watch(&mut self, id: Id, key: &str, zxid: u64) {
        if self.watches.get(key).is_none_or(|watch| watch.due.is_none()) {
            self.watches.insert(key.to_owned(), Watch { id, due: Some(zxid + 1) });
        }
        self.record_silence(key, zxid);
    }

    /// A client hears of a watched change before it can read the new data. So unless the watch of `key` has fired, the key hasn't
    /// changed up to transaction `to`, which a reply has named.
    pub(super) fn record_silence(&mut self, key: &str, to: u64) {
        if let Some(Watch { id, due: Some(due) }) = self.watches.get_mut(key) {
            let (replica, keys, from) = (self.replica.clone(), key.to_owned(), *due);
            record(Fact::Watch { id: *id, replica, keys, from, to, versions: Vec::new() });
            *due = from.max(to + 1);
        }
    }

    /// The reply to one request.
    async fn ask(&mut self, request: (i32, Writer)) -> Result<Result<Reply, Conflict>, Trouble> {
        let reply = self.ask_all(vec![request]).await.map_err(Trouble::unknown)?.swap_remove(0);
        if reply.error == 0 { Ok(Ok(reply)) } else { conflict(reply.zxid, reply.error).map(Err) }
    }

    /// Makes all `changes` in one transaction, and returns its zxid.
    pub(super) async fn change(&mut self, changes: &[Change<'_>]) -> Result<Result<u64, Conflict>, Trouble> {
        if let [change] = changes {
            return Ok(self.ask(change.request()).await?.map(|reply| reply.zxid));
        }
        let add = |all: Writer, (kind, body): (i32, Writer)| all.i32(kind).i8(0).i32(-1).bytes(&body.0);
        let body = changes.iter().map(Change::request).fold(Writer::default(), add).i32(-1).i8(1).i32(-1);
        let mut reply = match self.ask((MULTI, body)).await? {
            Ok(reply) => reply,
            Err(conflict) => return Ok(Err(conflict)),
        };
        let error = error_of_multi(&mut reply.body).map_err(Trouble::unknown)?;
        error.map_or(Ok(Ok(reply.zxid)), |error| conflict(reply.zxid, error).map(Err))
    }

    /// The node of each key, with the server's last transaction at that moment. A node that exists can be `watched`.
    pub(super) async fn get(
        &mut self,
        keys: &[&str],
        watched: bool,
    ) -> Result<Vec<(u64, Option<Node>)>, Trouble> {
        let requests = keys.iter().map(|key| (GET_DATA, path(key).i8(watched.into()))).collect();
        let node = |body: &mut Reader| {
            let (value, _created, zxid) = (body.text()?, body.i64()?, body.position()?);
            // The times of its creation and its last change.
            body.take(16)?;
            Ok::<_, io::Error>(Node { value, zxid, version: body.i32()? })
        };
        let read = |mut reply: Reply| match reply.error {
            0 => Ok((reply.zxid, Some(node(&mut reply.body).map_err(Trouble::unknown)?))),
            NO_NODE => Ok((reply.zxid, None)),
            error => Err(trouble(error)),
        };
        self.ask_all(requests).await.map_err(Trouble::unknown)?.into_iter().map(read).collect()
    }

    /// All keys.
    pub(super) async fn keys(&mut self) -> Result<Vec<String>, Trouble> {
        let Ok(mut reply) = self.ask((GET_CHILDREN, path("").i8(0))).await? else { return Ok(Vec::new()) };
        reply.body.list(Reader::text).map_err(Trouble::unknown)
    }

    /// Waits until the server has caught up with its leader.
    pub(super) async fn sync(&mut self) -> Result<(), Trouble> {
        self.ask((SYNC, path(""))).await.map(drop)
    }

    /// Changes the members of the ensemble.
    pub(super) async fn reconfigure(
        &mut self,
        joining: Option<&str>,
        leaving: Option<&str>,
    ) -> Result<(), Trouble> {
        let add = |body: Writer, servers: Option<&str>| match servers {
            Some(servers) => body.block(servers.as_bytes()),
            None => body.i32(-1),
        };
        // The third list would replace all members.
        let body = [joining, leaving, None].into_iter().fold(Writer::default(), add);
        self.ask((RECONFIG, body.i64(ANY_VERSION.into()))).await.map(drop)
    }

    /// Ends the session, and returns the transaction that did so.
    pub(super) async fn close(&mut self) -> Result<Option<u64>, Trouble> {
        Ok(self.ask((CLOSE, Writer::default())).await?.ok().map(|reply| reply.zxid))
    }
}
