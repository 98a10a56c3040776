//! What clients and operators of ZooKeeper do beside plain reads and writes. They use keys of their own.

use super::Connection;
use super::session::{Change, Session};
use crate::mix::{self, operations};
use crate::{Trouble, value};
use sim::history::{Fact, Id, Version};
use sim::node::record;
use sim::rng::Stream;
use std::time::Duration;

operations! {
    first prepare
    users {
        "delete" 30 => create_or_delete,
        "multi" 30 => multi,
        "compare" 20 => compare_and_set,
        "ephemeral" 6 => ephemeral,
        "watch" 10 => watch,
    }
    operators {
        "members" 4 => add_or_remove_observer,
    }
}

/// So few keys meet each other's changes.
const KEYS_MOST: u64 = 8;
/// Servers raise this to two of their ticks.
const SHORT_SESSION_MS: i32 = 4_000;
/// The number of an observer that never starts, and its ports.
const OBSERVER: (&str, &str) = ("250", "2998:2999");

impl Connection {
    fn any_key(&self, prefix: &str, rng: &mut Stream) -> String {
        format!("{prefix}{}", rng.below(0..self.keys.min(KEYS_MOST)))
    }

    /// Makes `changes` as request `id`, and records what came of it.
    async fn commit(&mut self, id: Id, changes: &[Change<'_>], lease: u64) -> Result<Option<u64>, Trouble> {
        let effect = |change: &Change<'_>| match *change {
            Change::Create { key, .. } | Change::Set { key, .. } => (key.to_owned(), Some(id)),
            Change::Delete { key, .. } => (key.to_owned(), None),
        };
        let effects = Vec::from_iter(changes.iter().map(effect));
        let keys = |value| {
            Vec::from_iter(effects.iter().filter(|it| it.1 == value).map(|it| it.0.as_str())).join(" ")
        };
        record(Fact::Propose { id, puts: keys(Some(id)), deletes: keys(None), lease });
        let done = self.session.change(changes).await?;
        match done {
            Some(zxid) => self.applied(
                id,
                zxid,
                effects.into_iter().map(|(key, value)| Version::new(key, value, zxid)).collect(),
            ),
            None => record(Fact::Abort { id, failed: false }),
        }
        Ok(done)
    }

    async fn create_or_delete(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        let (id, key) = (mix::next_id(), &self.any_key("x", rng));
        let value = &value::of(id, self.value_bytes);
        let change = match rng.chance(0.5) {
            true => Change::Create { key, value, is_ephemeral: false },
            false => Change::Delete { key, version: None },
        };
        self.commit(id, &[change], 0).await.map(drop)
    }

    /// Changes a key of its own and a shared one together, unless the shared one has changed since its read.
    async fn multi(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        let (id, key) = (mix::next_id(), &self.any_key("x", rng));
        let (value, own) = (&value::of(id, self.value_bytes), format!("m{id}"));
        let shared = match self.view(key, false).await?.1 {
            None => Change::Create { key, value, is_ephemeral: false },
            Some(node) if rng.chance(0.3) => Change::Delete { key, version: Some(node.version) },
            Some(node) => Change::Set { key, value, version: Some(node.version) },
        };
        self.commit(id, &[Change::Create { key: &own, value, is_ephemeral: false }, shared], 0)
            .await
            .map(drop)
    }

    /// Its keys are never deleted, so an equal version means an equal value.
    async fn compare_and_set(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        let (id, key) = (mix::next_id(), &self.any_key("c", rng));
        let (value, (_, node)) = (&value::of(id, self.value_bytes), self.view(key, false).await?);
        let change = match &node {
            None => Change::Create { key, value, is_ephemeral: false },
            Some(node) => Change::Set { key, value, version: Some(node.version) },
        };
        if let Some(zxid) = self.commit(id, &[change], 0).await? {
            record(self.viewed(key, zxid - 1, Vec::from_iter(node.map(|node| self.version(key, &node)))));
        }
        Ok(())
    }

    /// A node must last as long as its session, and end with it.
    async fn ephemeral(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        let session = Session::open(&self.endpoint, SHORT_SESSION_MS).await?;
        let (id, lease) = (mix::next_id(), session.id);
        // The leader may have counted a part of the timeout already.
        record(Fact::Lease { lease, lasts_ns: u64::try_from(session.timeout.as_nanos() / 2).unwrap_or(0) });
        let mut owner = Self { session, endpoint: self.endpoint.clone(), ..*self };
        let (key, value) = (&format!("e{id}"), &value::of(id, self.value_bytes));
        owner.commit(id, &[Change::Create { key, value, is_ephemeral: true }], lease).await?;
        sim::time::sleep(rng.duration(Duration::ZERO..mix::WAITS_AT_MOST / 2)).await;
        self.view(key, false).await?;
        if rng.chance(0.7) {
            record(Fact::Lease { lease, lasts_ns: 0 });
            if let Some(revision) = owner.session.close().await? {
                record(Fact::Expire { lease, revision });
            }
        }
        self.view(key, false).await.map(drop)
    }

    /// An observer has no vote, so the quorum stays as it is.
    async fn add_or_remove_observer(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        let (number, ports) = OBSERVER;
        let joining = format!("server.{number}={}:{ports}:observer", self.endpoint.node);
        let (joining, leaving) = if rng.chance(0.5) { (Some(&*joining), None) } else { (None, Some(number)) };
        self.session.reconfigure(joining, leaving).await
    }

    /// A client hears of a watched change before it can read the new data. So silence says that nothing has changed.
    async fn watch(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        let (prefix, id) = (mix::one_of(rng, &["x", "c", "k"]), mix::next_id());
        let key = self.any_key(prefix, rng);
        let (from, Some(_)) = self.view(&key, true).await? else { return Ok(()) };
        // An earlier watch of this session may fire too, which only makes this one say nothing.
        self.session.is_notified = false;
        sim::time::sleep(rng.duration(Duration::ZERO..mix::WAITS_AT_MOST / 2)).await;
        let (to, _) = self.view(&key, false).await?;
        if !self.session.is_notified {
            record(Fact::Watch {
                id,
                replica: self.endpoint.node.clone(),
                keys: key,
                from: from + 1,
                to,
                versions: Vec::new(),
            });
        }
        Ok(())
    }
}
