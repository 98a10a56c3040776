//! What clients and operators of ZooKeeper do beside plain reads and writes. They use keys of their own.

use super::session::{Change, Session};
use super::{Connection, SESSION_TIMEOUT_MS};
use crate::mix::{self, operations};
use crate::{Trouble, revisions, value};
use sim::history::Fact;
use sim::node::record;
use sim::rng::Stream;
use sim::time::{Instant, sleep, timeout};
use std::cell::RefCell;
use std::collections::BTreeSet;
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
/// Each server has one session that watches a key for this long, so that every fault meets one.
const LONG: Duration = Duration::from_secs(15);
const PAUSE: Duration = Duration::from_millis(500);

thread_local! {
    /// The servers at which the current long sessions have begun. Each world has its own thread.
    static WATCHED: RefCell<BTreeSet<String>> = const { RefCell::new(BTreeSet::new()) };
}

impl Connection {
    fn with_session(&self, session: Session) -> Self {
        Self { session, endpoint: self.endpoint.clone(), targets: self.targets.clone(), ..*self }
    }

    fn any_key(&self, prefix: &str, rng: &mut Stream) -> String {
        format!("{prefix}{}", rng.below(0..self.keys.min(KEYS_MOST)))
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

    async fn compare_and_set(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        let (id, key) = (mix::next_id(), &self.any_key("c", rng));
        let (value, (_, node)) = (&value::of(id, self.value_bytes), self.view(key, false).await?);
        let change = match &node {
            None => Change::Create { key, value, is_ephemeral: false },
            Some(node) => Change::Set { key, value, version: Some(node.version) },
        };
        self.commit(id, &[change], 0).await.map(drop)
    }

    /// A node must last as long as its session, and end with it.
    async fn ephemeral(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        let (begun, opening) = (Instant::now(), mix::next_id());
        self.invoke(opening, format!("open a session for {SHORT_SESSION_MS}ms"));
        let session = revisions::noting(opening, Session::open(&self.endpoint, SHORT_SESSION_MS).await)?;
        revisions::done(opening);
        let (id, length) = (mix::next_id(), session.timeout);
        // A server numbers sessions by its uptime at its start, so it can repeat their numbers after a power loss.
        let lease = u64::from(id.operation());
        // Half of its time allows for clocks that differ.
        let lasts = (length / 2).saturating_sub(begun.elapsed());
        record(Fact::Lease { lease, lasts_ns: u64::try_from(lasts.as_nanos()).unwrap_or(0) });
        let mut owner = self.with_session(session);
        let (key, value) = (&format!("e{id}"), &value::of(id, self.value_bytes));
        if !revisions::expect_expiry(key, lease, length) {
            mix::skip("the expiry of sessions", &format!("ZooKeeper grants none below {length:?}"));
        }
        owner.commit(id, &[Change::Create { key, value, is_ephemeral: true }], lease).await?;
        sleep(rng.duration(Duration::ZERO..mix::WAITS_AT_MOST / 2)).await;
        self.view(key, false).await?;
        if rng.chance(0.7) {
            let closing = mix::next_id();
            self.invoke(closing, format!("close session {}", owner.session.id));
            record(Fact::Lease { lease, lasts_ns: 0 });
            if let Some(revision) = revisions::noting(closing, owner.session.close().await)? {
                revisions::done(closing);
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
        let id = mix::next_id();
        self.invoke(
            id,
            joining.map_or_else(|| format!("remove server {number}"), |server| format!("add {server}")),
        );
        revisions::noting(id, self.session.reconfigure(joining, leaving).await).map(|()| revisions::done(id))
    }

    /// The session records whether the watch has fired by the second read.
    async fn watch(&mut self, rng: &mut Stream) -> Result<(), Trouble> {
        let prefix = mix::one_of(rng, &["x", "c", "k"]);
        let key = self.any_key(prefix, rng);
        if WATCHED.with_borrow(|servers| !servers.contains(&self.endpoint.node)) {
            let session = Session::open(&self.endpoint, SESSION_TIMEOUT_MS).await?;
            sim::task::spawn(self.with_session(session).keep_watching(self.any_key("c", rng)));
        }
        // Without other operations, nothing would change what those sessions watch.
        if rng.chance(0.5) {
            self.compare_and_set(rng).await?;
        }
        if self.view(&key, true).await?.1.is_some() {
            sleep(rng.duration(Duration::ZERO..mix::WAITS_AT_MOST / 2)).await;
            self.view(&key, false).await?;
        }
        Ok(())
    }

    /// Watches `key` again and again in one session, which outlasts its connections. Its reads keep it alive.
    async fn keep_watching(mut self, key: String) {
        let (first, begun) = (self.endpoint.node.clone(), Instant::now());
        if !WATCHED.with_borrow_mut(|servers| servers.insert(first.clone())) {
            return;
        }
        loop {
            let is_answered = matches!(timeout(mix::WAITS_AT_MOST, self.view(&key, true)).await, Ok(Ok(_)));
            let goes_on = if is_answered { begun.elapsed() < LONG } else { self.move_on().await };
            if !goes_on {
                break;
            }
            sleep(PAUSE).await;
        }
        WATCHED.with_borrow_mut(|servers| servers.remove(&first));
    }

    /// Tries one server after the other until one takes the session. Returns `false` if it has expired.
    async fn move_on(&mut self) -> bool {
        loop {
            let next =
                self.targets.iter().position(|target| *target == self.endpoint).map_or(0, |own| own + 1);
            self.endpoint = self.targets[next % self.targets.len()].clone();
            if let Ok(Ok(is_alive)) = timeout(mix::WAITS_AT_MOST, self.session.resume(&self.endpoint)).await {
                return is_alive;
            }
            sleep(PAUSE).await;
        }
    }
}
