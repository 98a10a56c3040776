//! A session in ZooKeeper's protocol, whose records are in its file `zookeeper.jute`.

use crate::binary::{Reader, Writer};
use crate::settings::Endpoint;
use crate::wire::Wire;
use crate::{QUEUE, Trouble};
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
const CLOSE: i32 = -11;

const NO_NODE: i32 = -101;
/// A missing parent or node, another version, or a node that exists: the request had no effect.
const CONFLICTS: [i32; 3] = [NO_NODE, -103, -110];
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

impl Change<'_> {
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
    /// The timeout that the server has granted.
    pub(super) timeout: Duration,
    /// Whether a watch has fired.
    pub(super) is_notified: bool,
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
            format!("ZooKeeper's error {error}: it needs a login, which the built-in client lacks"),
        ),
        -123 => Trouble::refused(501, "ZooKeeper changes its members only with `reconfigEnabled=true`"),
        -6 => Trouble::refused(501, "this version of ZooKeeper lacks the request"),
        _ => Trouble::unknown(format!("ZooKeeper's error {error}")),
    }
}

impl Session {
    pub(super) async fn open(endpoint: &Endpoint, timeout_ms: i32) -> Result<Self, Trouble> {
        let greet = async {
            let mut wire = Wire::connect(endpoint).await?;
            wire.send(Writer::default().i32(0).i64(0).i32(timeout_ms).i64(0).block(&[0; 16]).i8(0).frame())
                .await?;
            let mut answer = Reader::frame(&mut wire).await?;
            let (_protocol, timeout_ms, id) = (answer.i32()?, answer.count()?, answer.i64()?.cast_unsigned());
            Ok(Self {
                wire,
                id,
                timeout: Duration::from_millis(timeout_ms as u64),
                is_notified: false,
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

    /// Sends `requests` together, and returns their replies.
    async fn ask_all(&mut self, requests: Vec<(i32, Writer)>) -> io::Result<Vec<Reply>> {
        let (count, mut bytes) = (requests.len(), Vec::new());
        for (kind, body) in requests {
            self.requests += 1;
            bytes.extend(Writer::default().i32(self.requests).i32(kind).bytes(&body.0).frame());
        }
        self.wire.send(bytes).await?;
        let mut replies = Vec::new();
        while replies.len() < count {
            let mut body = Reader::frame(&mut self.wire).await?;
            match (body.i32()?, body.position()?, body.i32()?) {
                (NOTIFICATION, ..) => self.is_notified = true,
                (_, zxid, error) => replies.push(Reply { zxid, error, body }),
            }
        }
        Ok(replies)
    }

    /// The reply to one request; `None` after a conflict.
    async fn ask(&mut self, request: (i32, Writer)) -> Result<Option<Reply>, Trouble> {
        let reply = self.ask_all(vec![request]).await.map_err(Trouble::unknown)?.swap_remove(0);
        match reply.error {
            0 => Ok(Some(reply)),
            error if CONFLICTS.contains(&error) => Ok(None),
            error => Err(trouble(error)),
        }
    }

    /// Makes all `changes` in one transaction, and returns its zxid; `None` after a conflict.
    pub(super) async fn change(&mut self, changes: &[Change<'_>]) -> Result<Option<u64>, Trouble> {
        if let [change] = changes {
            return Ok(self.ask(change.request()).await?.map(|reply| reply.zxid));
        }
        let add = |all: Writer, (kind, body): (i32, Writer)| all.i32(kind).i8(0).i32(-1).bytes(&body.0);
        let body = changes.iter().map(Change::request).fold(Writer::default(), add).i32(-1).i8(1).i32(-1);
        let Some(mut reply) = self.ask((MULTI, body)).await? else { return Ok(None) };
        // If one change fails, all results are errors, whose kind is -1.
        Ok((reply.body.i32().map_err(Trouble::unknown)? != -1).then_some(reply.zxid))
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
        let Some(mut reply) = self.ask((GET_CHILDREN, path("").i8(0))).await? else { return Ok(Vec::new()) };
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
        Ok(self.ask((CLOSE, Writer::default())).await?.map(|reply| reply.zxid))
    }
}
