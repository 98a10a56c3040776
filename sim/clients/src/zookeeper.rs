//! ZooKeeper, with a node below `/hogwash` for each key, and its zxids as revisions. What it promises:
//! <https://zookeeper.apache.org/doc/current/zookeeperProgrammers.html#ch_zkGuarantees>.

mod operations;
mod session;

use super::leader::Leader;
use super::leader::{Replica, Standing};
use super::mix::{self, Repertoire};
use super::reread::Reading;
use super::revisions::{self, invocation, require};
use super::settings::{Endpoint, Settings};
use super::wire::Wire;
use super::{About, Speak, Trouble, value};
use session::{Change, Conflict, Node, Session};
use sim::history::{Condition, Fact, Id, Refusal, Version};
use sim::node::record;
use std::cell::Cell;

pub(super) const ABOUT: About = About {
    has_sessions: true,
    writes_once: true,
    needs_preparation: true,
    repertoire: &REPERTOIRE,
    read_replicas: Some(|settings| Box::pin(read_replicas(settings))),
    leader: Some(Leader::asked_at_targets::<Status>()),
    ..About::plain("zookeeper", 2181)
};
pub(super) const REPERTOIRE: Repertoire =
    Repertoire { operations: operations::OPERATIONS, ..Repertoire::PLAIN };

const SESSION_TIMEOUT_MS: i32 = 30_000;

thread_local! {
    /// The newest transaction that a client has seen. Each world has its own thread.
    static NEWEST: Cell<u64> = const { Cell::new(0) };
    /// Whether the parent of all keys surely exists.
    static HAS_PARENT: Cell<bool> = const { Cell::new(false) };
}

#[derive(Debug)]
pub(super) struct Connection {
    session: Session,
    endpoint: Endpoint,
    /// The servers to which its session may move.
    targets: Vec<Endpoint>,
    value_bytes: usize,
    keys: u64,
}

impl Speak for Connection {
    async fn open(settings: &Settings, endpoint: &Endpoint) -> Result<Self, Trouble> {
        let session = Session::open(endpoint, SESSION_TIMEOUT_MS).await?;
        Ok(Self {
            session,
            endpoint: endpoint.clone(),
            targets: settings.targets.clone(),
            value_bytes: settings.value_bytes,
            keys: settings.keys,
        })
    }

    /// Any server may lag. A real client refuses one that is behind what it has seen, and so does this.
    async fn get(&mut self, key: &str, is_local: bool) -> Result<Option<String>, Trouble> {
        if is_local {
            return Ok(self.session.get(&[key], false).await?.swap_remove(0).1.map(|node| node.value));
        }
        let seen = NEWEST.get();
        let mut found = self.view(key, false).await?;
        if found.0 < seen {
            let id = mix::next_id();
            self.invoke(id, "sync");
            revisions::noting(id, self.session.sync().await).map(|()| revisions::done(id))?;
            found = self.view(key, false).await?;
        }
        if found.0 < seen {
            return Err(Trouble::unavailable(format!(
                "{} is behind what the client has seen",
                self.endpoint.node
            )));
        }
        Ok(found.1.map(|node| node.value))
    }

    async fn set(&mut self, key: &str, value: &str) -> Result<(), Trouble> {
        let id = value::owner(value, self.value_bytes);
        // A request that fails is a transaction too, so the likelier one comes first.
        let (create, set) =
            (Change::Create { key, value, is_ephemeral: false }, Change::Set { key, value, version: None });
        for change in [create, set] {
            if self.commit(id, &[change], 0).await? {
                return Ok(());
            }
        }
        self.prepare().await?;
        Err(Trouble::unavailable("the parent of all keys was missing"))
    }

    fn is_idle(&mut self) -> bool {
        self.session.wire.is_idle()
    }
}

impl Connection {
    /// Makes the parent of all keys.
    pub(super) async fn prepare(&mut self) -> Result<(), Trouble> {
        let parent = Change::Create { key: "", value: "", is_ephemeral: false };
        self.session.change(&[parent]).await.map(|_| HAS_PARENT.set(true))
    }

    fn invoke(&self, id: Id, request: impl Into<String>) {
        record(invocation(id, &self.endpoint, request));
    }

    /// Makes `changes` as request `id`, and records all of that. Returns whether their conditions held.
    async fn commit(&mut self, id: Id, changes: &[Change<'_>], lease: u64) -> Result<bool, Trouble> {
        let value = |change: &Change<'_>| (!matches!(change, Change::Delete { .. })).then_some(id);
        let keys = |wanted| {
            Vec::from_iter(changes.iter().filter(|it| value(it) == wanted).map(Change::key)).join(" ")
        };
        self.invoke(id, Vec::from_iter(changes.iter().map(Change::to_string)).join(", "));
        record(Fact::Propose { id, puts: keys(Some(id)), deletes: keys(None), lease });
        for change in changes {
            let (condition, number) = change.condition();
            require(id, condition, change.key(), number);
        }
        let (replica, has_parent) = (self.endpoint.node.clone(), HAS_PARENT.get());
        let answer = revisions::noting(id, self.session.change(changes).await)?;
        match answer {
            Ok(revision) => {
                NEWEST.set(NEWEST.get().max(revision));
                let versions = changes.iter().map(|it| Version::new(it.key(), value(it), revision)).collect();
                record(Fact::Apply { id, replica, revision, versions });
            }
            Err(Conflict { zxid, error }) => {
                record(Fact::Return { id, error: error.to_owned() });
                // Without the parent, no key explains the conflict.
                let revision = if has_parent { zxid } else { 0 };
                record(Fact::Decline { id, replica, reason: Refusal::Conflict, revision });
            }
        }
        Ok(answer.is_ok())
    }

    fn version(&self, key: &str, node: &Node) -> Version {
        Version::new(key, Some(value::owner(&node.value, self.value_bytes)), node.zxid)
    }

    fn viewed(&self, id: Id, keys: &str, revision: u64, versions: Vec<Version>) -> Fact {
        Fact::View { id, replica: self.endpoint.node.clone(), keys: keys.to_owned(), revision, versions }
    }

    /// Reads `key`, and records that. Returns the server's last transaction too.
    async fn view(&mut self, key: &str, watched: bool) -> Result<(u64, Option<Node>), Trouble> {
        let id = mix::next_id();
        self.invoke(id, format!("get {key}{}", if watched { ", and watch it" } else { "" }));
        if self.session.seen > 0 {
            require(id, Condition::Reached, "", self.session.seen);
        }
        let (zxid, node) = revisions::noting(id, self.session.get(&[key], watched).await)?.swap_remove(0);
        NEWEST.set(NEWEST.get().max(zxid));
        record(self.viewed(id, key, zxid, Vec::from_iter(node.iter().map(|node| self.version(key, node)))));
        if let Some(node) = &node {
            revisions::count(id, &self.version(key, node), node.version.cast_unsigned().into());
        }
        match watched && node.is_some() {
            true => self.session.begin_watch(id, key, zxid),
            false => self.session.record_silence(key, zxid),
        }
        Ok((zxid, node))
    }

    /// All nodes of this server, at one moment after the last write.
    async fn contents(&mut self, settings: &Settings) -> Result<Vec<Fact>, Trouble> {
        self.session.sync().await?;
        let (begun, _) = self.session.get(&[""], false).await?.swap_remove(0);
        let mut keys = self.session.keys().await?;
        keys.sort();
        // The parent's read ends the list, so that it is never empty.
        let asked = Vec::from_iter(keys.iter().map(String::as_str).chain([""]));
        let nodes = self.session.get(&asked, false).await?;
        if begun < NEWEST.get() {
            return Err(Trouble::unavailable(format!(
                "it has only reached zxid {begun:#x} of {:#x}",
                NEWEST.get()
            )));
        } else if nodes.iter().any(|(zxid, _)| *zxid != begun) {
            return Err(Trouble::unavailable("its data still changes"));
        }
        let versions = keys.iter().zip(nodes).filter_map(|(key, (_, node))| Some(self.version(key, &node?)));
        let (id, versions) = (mix::next_id(), Vec::from_iter(versions));
        let mut facts = revisions::lapses(&self.endpoint.node, &versions, settings)?;
        facts.extend([invocation(id, &self.endpoint, "get *"), self.viewed(id, "*", begun, versions)]);
        Ok(facts)
    }
}

/// Reads all nodes from each server.
pub(super) async fn read_replicas(settings: &Settings) -> Vec<Reading> {
    let mut readings = Vec::new();
    for endpoint in &settings.replicas {
        let contents = async { Connection::open(settings, endpoint).await?.contents(settings).await };
        readings.push(Reading::of(&endpoint.node, contents).await);
    }
    readings
}

/// Asks a server with `srvr`, the only command of four letters that is allowed by default.
pub(super) struct Status(Endpoint);

impl Replica for Status {
    async fn connect(_: &Settings, endpoint: &Endpoint) -> Result<Self, Trouble> {
        let mut status = Self(endpoint.clone());
        status.standing().await.map(|_| status)
    }

    async fn standing(&mut self) -> Result<Standing, Trouble> {
        let mut wire = Wire::connect(&self.0).await.map_err(Trouble::unavailable)?;
        wire.send("srvr").await.map_err(Trouble::unavailable)?;
        let answer = wire.rest().await.map_err(Trouble::unavailable)?;
        Ok(match String::from_utf8_lossy(&answer).lines().find_map(|line| line.strip_prefix("Mode: ")) {
            Some("leader") => Standing::Leads,
            Some("standalone") => Standing::Alone,
            _ => Standing::Follows,
        })
    }
}
