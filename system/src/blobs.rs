//! Blobs: images and results, named by their hash, stored beside the queue's log.
//!
//! Each queue replica has its own store. The leader receives a blob with the request about it, and has a
//! majority store it before proposing anything ([`Blobs::put`]). A short blob goes through the log and is
//! stored when that is truncated ([`Store::carry`]). Readers ask the replicas in turn ([`Blobs::get`]).
//!
//! The queue's state says which blobs are needed. Replicas fetch missing ones from each other and delete
//! unneeded ones (see [`store`]).

mod reference;
mod segment;
pub mod store;

pub use reference::{AsOf, BLOB_WINDOW_NS, BlobRef};

use crate::config::Agent;
use crate::contents;
use crate::rpc::{self, Incoming, Remote, RpcError};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sim::history::Digest;
use sim::net::TcpListener;
use sim::stack::Deployment;
use sim::task;
use sim::time::{Instant, sleep};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use store::Store;

/// Port of the blob service on queue nodes.
pub const BLOBS_PORT: u16 = 73;

/// Timeout for a replica's answer.
pub const TIMEOUT: Duration = Duration::from_millis(1_500);

/// A blob that another replica has may still be on its way here; wait this long before fetching it.
const REPAIR_DELAY: Duration = Duration::from_secs(2);

/// A request to a replica's blob service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Request {
    /// Store the attached bytes.
    Put(Digest),
    /// Return the bytes.
    Get(Digest),
}

/// Its response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Response {
    /// Stored durably.
    Stored(AsOf),
    /// The bytes are attached.
    Found,
    /// Not stored here.
    Missing,
    /// A temporary error of the disk.
    Unreadable,
}

/// A client of all replicas' blob services.
#[derive(Clone)]
pub struct Blobs {
    replicas: Vec<Remote<Request, Response>>,
    /// The local store, if the caller is a replica.
    own: Option<Store>,
    /// Copies needed: a majority of the voting replicas. Any replicas will do, spares included, because
    /// readers ask all and spares know from the log what is needed.
    copies: usize,
}

impl Blobs {
    /// The blobs of `deployment`'s queue.
    pub fn new(deployment: &Deployment) -> Self {
        let nodes = deployment.of_role("queue");
        let replicas: Vec<_> = nodes.map(|node| Remote::new(&node.name, BLOBS_PORT, TIMEOUT)).collect();
        let spares = usize::try_from(deployment.number("queue.spares")).unwrap_or(usize::MAX);
        let copies = replicas.len().saturating_sub(spares) / 2 + 1;
        Self { replicas, own: None, copies }
    }

    /// The same for replica number `me`, whose local store is `store`.
    pub fn of_replica(deployment: &Deployment, me: usize, store: Store) -> Self {
        let mut all = Self::new(deployment);
        all.replicas.remove(me);
        Self { own: Some(store), ..all }
    }

    /// Stores a blob durably on a majority. Sends to all replicas before it returns; the future waits for
    /// them.
    ///
    /// # Errors
    /// If too few answer.
    pub fn put(
        &self,
        digest: Digest,
        bytes: Bytes,
        deadline: Instant,
    ) -> impl Future<Output = Result<BlobRef, RpcError>> + use<> {
        let request = Request::Put(digest);
        let stored =
            rpc::ask_all(&self.replicas, &request, &bytes, deadline, self.copies, |answer| match answer {
                Response::Stored(as_of) => Ok(as_of),
                _ => Err(RpcError::Unreachable("a replica refused a blob".to_owned())),
            });
        if let Some(own) = &self.own {
            let one_more = stored.one_more();
            own.begin_put(digest, bytes, move |as_of| one_more(Ok(as_of)));
        }
        // The reference is valid for as long as the least informed replica guarantees.
        let least = |one: AsOf, other: AsOf| AsOf {
            position: one.position.min(other.position),
            clock_ns: one.clock_ns.min(other.clock_ns),
        };
        async move {
            let as_of = stored.await?.into_iter().reduce(least).expect("a majority is one at least");
            Ok(BlobRef { digest, as_of })
        }
    }

    /// Reads a blob; `None` if no replica has it.
    ///
    /// # Errors
    /// If a replica doesn't answer or can't read it, and no other has it.
    pub async fn get(&self, digest: Digest, deadline: Instant) -> Result<Option<Bytes>, RpcError> {
        // Spreads the load over replicas; reachable ones first.
        let (start, count) = (usize::from(digest.0[0]), self.replicas.len());
        let mut order: Vec<_> = (0..count).map(|offset| &self.replicas[(start + offset) % count]).collect();
        order.sort_by_key(|replica| replica.is_down());
        let mut failed = None;
        for replica in order {
            match replica.call(Request::Get(digest), Bytes::new(), deadline).await {
                Ok((Response::Found, bytes)) if contents::digest(&bytes) == digest => return Ok(Some(bytes)),
                Ok((Response::Unreadable, _)) => {
                    failed = Some(RpcError::Unreachable("a replica cannot read a blob".to_owned()));
                }
                Ok(_) => {}
                Err(error) => failed = Some(error),
            }
        }
        failed.map_or(Ok(None), Err)
    }
}

/// Serves one replica's blobs until its port fails.
///
/// # Errors
/// If the port fails.
pub(crate) async fn serve(store: Store, listener: TcpListener, agent: &Arc<Agent>) -> io::Result<()> {
    let door = agent.door(
        move |incoming: Incoming<Request, Response>| {
            let Incoming { request, blob, replier, .. } = incoming;
            match request {
                Request::Put(_) if store.is_closed() => replier.reply(Response::Unreadable, Bytes::new()),
                // If the disk fails there is no answer: the process ends.
                Request::Put(digest) => store.begin_put(digest, blob, move |as_of| {
                    replier.reply(Response::Stored(as_of), Bytes::new());
                }),
                Request::Get(digest) => {
                    let store = store.clone();
                    task::spawn(async move {
                        match store.get(digest).await {
                            Ok(Some(bytes)) => replier.reply(Response::Found, bytes),
                            Ok(None) => replier.reply(Response::Missing, Bytes::new()),
                            Err(_) => replier.reply(Response::Unreadable, Bytes::new()),
                        }
                    });
                }
            }
        },
        |reply| matches!(reply, Response::Unreadable),
    );
    rpc::listen(listener, door).await
}

/// Fetches missing blobs from other replicas, for ever.
pub async fn repair(store: Store, others: Blobs) {
    loop {
        store.until_missing().await;
        let mut delay = REPAIR_DELAY;
        loop {
            sleep(delay).await;
            let missing = store.missing();
            if missing.is_empty() {
                break;
            }
            delay = REPAIR_DELAY.max(delay * 2).min(REPAIR_DELAY * 8);
            for digest in missing {
                let deadline = Instant::now() + TIMEOUT * 2;
                if let Ok(Some(bytes)) = others.get(digest, deadline).await
                    && store.put(digest, bytes).await.is_err()
                {
                    return;
                }
            }
        }
    }
}

/// Compacts the store periodically, for ever.
pub async fn compact(store: Store, every: Duration) {
    loop {
        sleep(every).await;
        store.compact().await;
    }
}

#[cfg(test)]
mod message_tests {
    use super::*;
    use crate::wire::messages::{are_no_reason_to_panic, is_never_misread};
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn messages_are_read_as_they_were_written_or_not_at_all(
            at: prop::sample::Index,
            bytes in prop::collection::vec(prop_oneof![0_u8..4, any::<u8>()], 0..80),
        ) {
            for message in [
                Request::Put(Digest([5; 16])),
                Request::Get(Digest([0; 16])),
            ] {
                is_never_misread(&message, at);
            }
            are_no_reason_to_panic::<Request>(&bytes);
            for message in [
                Response::Stored(AsOf { position: 300, clock_ns: 4 }),
                Response::Missing,
                Response::Unreadable,
            ] {
                is_never_misread(&message, at);
            }
            are_no_reason_to_panic::<Response>(&bytes);
        }
    }
}
