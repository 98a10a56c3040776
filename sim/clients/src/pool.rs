//! A client's connections, and the node that it sends writes to.

use super::settings::{Endpoint, Settings};
use super::{Connection, Trouble};
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use tokio::sync::{Semaphore, SemaphorePermit};

#[derive(Debug)]
pub(super) struct Pool {
    idle: Mutex<BTreeMap<Endpoint, Vec<Connection>>>,
    /// Index of the target that took the last write.
    writer: Mutex<usize>,
    room: Semaphore,
}

impl Pool {
    /// The pool of client number `client`.
    pub(super) fn new(settings: &Settings, client: u32) -> Self {
        let room = Semaphore::new(settings.pool.min(Semaphore::MAX_PERMITS));
        // If all nodes take writes, clients spread over them.
        let first = if settings.protocol.about().has_one_writer { 0 } else { client as usize };
        Self { idle: Mutex::default(), writer: Mutex::new(first % settings.targets.len().max(1)), room }
    }

    /// Waits until another connection may be used.
    pub(super) async fn room(&self) -> SemaphorePermit<'_> {
        self.room.acquire().await.expect("it is never closed")
    }

    pub(super) fn writer(&self) -> usize {
        *lock(&self.writer)
    }

    /// Target `index` of `count` doesn't take writes.
    pub(super) fn avoid(&self, index: usize, count: usize) {
        let mut writer = lock(&self.writer);
        if *writer == index {
            *writer = (index + 1) % count.max(1);
        }
    }

    /// A connection to `endpoint`, reused if possible.
    pub(super) async fn take(&self, settings: &Settings, endpoint: &Endpoint) -> Result<Connection, Trouble> {
        loop {
            let kept = lock(&self.idle).get_mut(endpoint).and_then(Vec::pop);
            let Some(mut connection) = kept else { return Connection::open(settings, endpoint).await };
            if connection.is_idle() {
                return Ok(connection);
            }
        }
    }

    /// Returns a connection to the pool after a complete answer.
    pub(super) fn give_back(&self, endpoint: &Endpoint, connection: Connection) {
        lock(&self.idle).entry(endpoint.clone()).or_default().push(connection);
    }

    /// `answer` with its connection. One to a standby of PostgreSQL is kept after its refusal: each new one costs the run a process,
    /// and clients ask all standbys again and again during a failover.
    pub(super) fn after<T>(
        &self,
        answer: Result<T, Trouble>,
        settings: &Settings,
        endpoint: &Endpoint,
        connection: Connection,
    ) -> Result<(T, Connection), Trouble> {
        match (answer, connection) {
            (Err(trouble @ Trouble::Unavailable(_)), kept @ Connection::Postgres(_))
                if settings.is_spread =>
            {
                self.give_back(endpoint, kept);
                Err(trouble)
            }
            (answer, connection) => Ok((answer?, connection)),
        }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
