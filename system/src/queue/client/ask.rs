//! Requests to the replicas: to the known leader, otherwise in turn with back-off.

use super::QueueError;
use crate::blobs::{Blobs, TIMEOUT};
use crate::queue::protocol::{CLIENTS_PORT, Closed, Request, Response};
use crate::rpc::{Remote, RpcError};
use bytes::Bytes;
use sim::history::Digest;
use sim::rng::Stream;
use sim::stack::Deployment;
use sim::time::{Instant, sleep, timeout};
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// The longest back-off is drawn from half of this up to this.
const PAUSE_MAX: Duration = Duration::from_millis(400);
const PAUSE_MIN: Duration = Duration::from_millis(20);

impl From<Closed> for QueueError {
    fn from(why: Closed) -> Self {
        match why {
            Closed::DiskFull => Self::DiskFull,
            Closed::OtherVersion => Self::OtherVersion,
        }
    }
}

/// The queue's replicas, as one client sees them.
pub(super) struct Replicas {
    remotes: Vec<Remote<Request, Response>>,
    blobs: Blobs,
    /// Index of the last known leader.
    leader: AtomicUsize,
    /// When the last request that it answered was begun; 0 if one has failed since.
    worked_ns: AtomicU64,
    rng: Mutex<Stream>,
}

/// A replica's progress.
pub(super) struct Standing {
    /// The replica's number, from 1.
    pub(super) number: u32,
    /// The last slot of the log that it has applied.
    pub(super) applied: u64,
    /// Number of images that it should have, and lacks.
    pub(super) missing: u64,
}

impl Replicas {
    pub(super) fn new(deployment: &Deployment) -> Self {
        let nodes = deployment.of_role("queue");
        // Two clients of one process must draw different numbers.
        let purpose = format!("queue-client/{}", Instant::now().as_nanos());
        Self {
            remotes: nodes.map(|node| Remote::new(&node.name, CLIENTS_PORT, TIMEOUT)).collect(),
            blobs: Blobs::new(deployment),
            leader: AtomicUsize::new(0),
            worked_ns: AtomicU64::new(0),
            rng: Mutex::new(sim::node::stream(&purpose)),
        }
    }

    /// A unique number.
    pub(super) fn draw(&self) -> u64 {
        self.rng.lock().unwrap_or_else(PoisonError::into_inner).next_u64()
    }

    /// Sends an idempotent request with `bytes` attached until the leader answers; returns its answer and
    /// attachment. Gives up if a majority says that it takes no part; otherwise the caller sets the deadline.
    pub(super) async fn ask(
        &self,
        request: impl Fn() -> Request,
        bytes: &Bytes,
        deadline: Instant,
    ) -> Result<(Response, Bytes), QueueError> {
        if self.remotes.is_empty() {
            return Err(QueueError::Unavailable("the plan has no node of the queue".to_owned()));
        }
        let (begun, worked_ns) = (Instant::now(), self.worked_ns.load(Ordering::Relaxed));
        let (mut failures, mut closed) = (0, BTreeSet::new());
        loop {
            let target = self.leader.load(Ordering::Relaxed) % self.remotes.len();
            let next = match self.remotes[target].call(request(), bytes.clone(), deadline).await {
                Ok((Response::NotLeader(hint), _)) => {
                    sim::sometimes!("a client of the queue asks a replica that does not lead");
                    closed.remove(&target);
                    hint.map(|hint| hint as usize)
                }
                Ok((Response::Closed(why), _)) => {
                    closed.insert(target);
                    if closed.len() > self.remotes.len() / 2 {
                        return Err(why.into());
                    }
                    None
                }
                Ok(answer) => {
                    self.worked_ns.store(begun.as_nanos(), Ordering::Relaxed);
                    return Ok(answer);
                }
                Err(RpcError::Wire(error)) => return Err(QueueError::Unavailable(error.to_string())),
                Err(error) => {
                    // Load that is shed is no failure.
                    if error == RpcError::Overloaded {
                        self.worked_ns.store(0, Ordering::Relaxed);
                    }
                    None
                }
            };
            if self.worked_ns.swap(0, Ordering::Relaxed) > 0 && worked_ns > 0 {
                crate::setback("a request is sent again", "queue", Instant::from_nanos(worked_ns));
            }
            let other = next.filter(|next| *next != target && *next < self.remotes.len());
            let guess = other.unwrap_or((target + 1) % self.remotes.len());
            // Another call may have found the leader meanwhile.
            let _ = self.leader.compare_exchange(target, guess, Ordering::Relaxed, Ordering::Relaxed);
            failures += 1;
            // Follow a redirect at once, unless two replicas redirect to each other.
            if other.is_none() || failures > 2 {
                self.pause(failures).await;
            }
        }
    }

    /// The progress of each replica that answers.
    pub(super) async fn standings(&self, deadline: Instant) -> Vec<Standing> {
        let mut standings = Vec::new();
        for (number, remote) in (1..).zip(&self.remotes) {
            let deadline = deadline.min(Instant::now() + TIMEOUT);
            let asked = timeout(TIMEOUT, remote.call(Request::Standing, Bytes::new(), deadline)).await;
            if let Ok(Ok((Response::Standing { applied, missing }, _))) = asked {
                standings.push(Standing { number, applied, missing });
            }
        }
        standings
    }

    /// Reads a blob, retrying while replicas don't answer.
    ///
    /// # Errors
    /// [`QueueError::NotFound`] if all answer and none has it.
    pub(super) async fn blob(&self, digest: Digest, deadline: Instant) -> Result<Bytes, QueueError> {
        let mut failures = 0;
        sim::sometimes!("a client of the queue reads an image from the replicas");
        loop {
            match self.blobs.get(digest, deadline).await {
                Ok(Some(bytes)) => return Ok(bytes),
                Ok(None) => return Err(QueueError::NotFound),
                Err(_) => failures += 1,
            }
            self.pause(failures).await;
        }
    }

    /// Exponential back-off with jitter.
    async fn pause(&self, failures: u32) {
        let most = PAUSE_MIN.saturating_mul(1 << failures.min(10)).min(PAUSE_MAX);
        let drawn = self.rng.lock().unwrap_or_else(PoisonError::into_inner).duration(most / 2..most);
        sleep(drawn).await;
    }
}
