//! RPC between tiers: concurrent calls share a connection, which is opened on demand and reopened after
//! failures. Pings detect silent peers sooner than TCP would.
//!
//! Deadlines are sent as remaining time ([`Remote::call`]), since clocks differ. There are no retries: the
//! caller knows whether they are safe and whom else to ask.

mod connection;
mod outlet;
mod quorum;
mod server;

pub use quorum::{Quorum, ask_all};
pub use server::{Incoming, Replier, listen};

use crate::wire::{self, Frame, WireError};
use bytes::Bytes;
use connection::Shared;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use sim::time::Instant;
use std::marker::PhantomData;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::sync::oneshot;

/// Pause before a caller asks a node again that didn't answer: it may be starting.
pub(crate) const RETRY_PAUSE: Duration = Duration::from_millis(400);

/// Why there is no reply. The request may have taken effect.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RpcError {
    /// Connecting failed, or the connection broke or fell silent.
    #[error("{0}")]
    Unreachable(String),
    /// The send queue is full.
    #[error("too many requests wait to be sent")]
    Overloaded,
    /// The request can't be encoded or the reply can't be decoded.
    #[error(transparent)]
    Wire(#[from] WireError),
}

/// A frame from the caller.
#[derive(Serialize, Deserialize)]
enum Ask<Q> {
    Ping,
    Call { number: u64, budget_ns: u64, request: Q },
    Tell(Q),
}

/// A frame from the service.
#[derive(Serialize, Deserialize)]
enum Say<R> {
    Pong,
    Reply { number: u64, reply: R },
}

/// A client of the service at one node and port. Cheap to clone; clones share a connection, which closes with
/// the last one.
pub struct Remote<Q, R> {
    shared: Arc<Mutex<Shared>>,
    types: PhantomData<fn(Q) -> R>,
}

impl<Q, R> Clone for Remote<Q, R> {
    fn clone(&self) -> Self {
        Self { shared: self.shared.clone(), types: PhantomData }
    }
}

impl<Q: Serialize, R: DeserializeOwned> Remote<Q, R> {
    /// A client for `port` of `node`. `silence_max` is the timeout of connecting, and of a connection that owes
    /// a reply.
    pub fn new(node: &str, port: u16, silence_max: Duration) -> Self {
        Self { shared: Arc::new(Mutex::new(Shared::new(node, port, silence_max))), types: PhantomData }
    }

    /// Sends a request at once; the result waits for the reply. The service is told the time left until
    /// `deadline`, but the caller must enforce it.
    pub fn call(&self, request: Q, blob: Bytes, deadline: Instant) -> Call<R> {
        let (sender, reply) = oneshot::channel();
        let budget_ns = budget_ns(deadline);
        let mut number = 0;
        connection::send(&self.shared, |shared| {
            number = shared.expect_reply(connection::Reply::Awaited(sender));
            wire::encode(&Ask::Call { number, budget_ns, request }, blob)
        });
        Call { shared: self.shared.clone(), number, is_over: false, reply, types: PhantomData }
    }

    /// Sends a message without reply. It may be lost.
    pub fn tell(&self, message: Q, blob: Bytes) {
        connection::send(&self.shared, |_| wire::encode(&Ask::Tell(message), blob));
    }

    /// Whether the last attempt to connect failed.
    pub fn is_down(&self) -> bool {
        connection::lock(&self.shared).is_down()
    }
}

/// How many messages with a blob can be told at once. They take two places each in the send queue, and leave half of it to others.
pub(crate) fn burst_max() -> usize {
    crate::limits::WAITING_MAX.get() / 4
}

/// Time left until `deadline`.
fn budget_ns(deadline: Instant) -> u64 {
    u64::try_from((deadline - Instant::now()).as_nanos()).unwrap_or(u64::MAX)
}

/// Waits for a reply. Dropping it forgets the call, which may still take effect.
#[must_use = "the reply comes to whoever awaits it"]
pub struct Call<R> {
    shared: Arc<Mutex<Shared>>,
    number: u64,
    /// Whether the reply has arrived.
    is_over: bool,
    reply: oneshot::Receiver<Result<Frame, RpcError>>,
    types: PhantomData<fn() -> R>,
}

impl<R: DeserializeOwned> Future for Call<R> {
    type Output = Result<(R, Bytes), RpcError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.reply).poll(context).map(|frame| {
            self.is_over = true;
            let lost = || RpcError::Unreachable("the connection was given up".to_owned());
            let frame = frame.map_err(|_| lost())??;
            match frame.header::<Say<R>>()? {
                Say::Reply { reply, .. } => Ok((reply, frame.blob)),
                Say::Pong => Err(lost()),
            }
        })
    }
}

impl<R> Drop for Call<R> {
    fn drop(&mut self) {
        if !self.is_over {
            connection::lock(&self.shared).forget(self.number);
        }
    }
}

/// The first reply among open calls, and its index; `None` if none is open.
pub async fn next_answer<R: DeserializeOwned>(
    calls: &mut [Option<Call<R>>],
) -> Option<(usize, Result<(R, Bytes), RpcError>)> {
    std::future::poll_fn(|context| {
        let mut waits = false;
        for (index, slot) in calls.iter_mut().enumerate() {
            let Some(call) = slot else { continue };
            match Pin::new(call).poll(context) {
                Poll::Ready(answer) => {
                    *slot = None;
                    return Poll::Ready(Some((index, answer)));
                }
                Poll::Pending => waits = true,
            }
        }
        if waits { Poll::Pending } else { Poll::Ready(None) }
    })
    .await
}
