//! Stand-ins for services outside the system: HTTP, HTTPS and SMTP. Nothing reaches the real network.
//!
//! The public ports only terminate TLS. Each of their connections is relayed in plain text to [`INNER_PORT`] of the
//! same node, where a network tap can decode it and aim faults at it.
#![cfg(not(live))]

mod answers;
mod authority;
pub mod certificates;
pub mod client;
mod examples;
mod http;
mod relay;
mod smtp;
mod tls;

pub use answers::Answers;
pub use authority::certificate_pem;

use bytes::Bytes;
use relay::Security;
use sim::net::socket::{Listener, Scope, Stream};
use sim::stack::{Deployment, Process};
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::Poll;

/// The key that makes a role the stand-in.
pub const KEY: &str = "outside";
/// The key of its OpenAPI description or HAR file.
pub const ANSWERS: &str = "answers";

/// The port of the plain connections. Each starts with a write of `PROXY <caller's node> <SNI name or ->\r\n`.
pub const INNER_PORT: u16 = 9;

const PORTS: [(u16, Service, Security); 9] = [
    (80, Service::Http, Security::Plain),
    (8080, Service::Http, Security::Plain),
    (443, Service::Http, Security::Tls),
    (25, Service::Smtp, Security::StartTls),
    (587, Service::Smtp, Security::StartTls),
    (2525, Service::Smtp, Security::StartTls),
    // Those of mail servers for developers, which have no certificate.
    (1025, Service::Smtp, Security::Plain),
    (2500, Service::Smtp, Security::Plain),
    (465, Service::Smtp, Security::Tls),
];
const BACKLOG: usize = 4096;
/// Most bytes of one read.
const READ: usize = 64 << 10;

#[derive(Clone, Copy)]
enum Service {
    Http,
    Smtp,
}

/// Whether `role` is a stand-in.
pub fn is_stand_in(deployment: &Deployment, role: &str) -> bool {
    deployment.program(role, KEY) == Some("true")
}

/// What the tasks of a process share.
struct Shared {
    process: Process,
    answers: Arc<Answers>,
    /// The service that each inner connection is for, by its source port. In SMTP the server speaks first.
    services: Mutex<BTreeMap<u16, Service>>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Runs the stand-ins as the process of this node.
pub async fn serve(process: Process, answers: Arc<Answers>) {
    if let Some(text) = answers.warning() {
        sim::node::record(sim::history::Fact::Note { text });
    }
    let shared = Arc::new(Shared { process, answers, services: Mutex::default() });
    for (port, service, security) in PORTS {
        let shared = shared.clone();
        sim::task::spawn(listen(port, move |outer| relay::run(outer, service, security, shared.clone())));
    }
    listen(INNER_PORT, move |stream| answer(stream, shared.clone())).await;
}

async fn listen<F>(port: u16, handle: impl Fn(Stream) -> F)
where
    F: Future<Output = Option<()>> + Send + 'static,
{
    let Ok(listener) = Listener::open(Scope::All, port, BACKLOG) else { return };
    loop {
        let accepted = poll_fn(|context| {
            listener.status(context.waker());
            listener.accept().ok().flatten().map_or(Poll::Pending, Poll::Ready)
        });
        let stream = accepted.await;
        sim::task::spawn(handle(stream));
    }
}

/// Serves an inner connection.
async fn answer(stream: Stream, shared: Arc<Shared>) -> Option<()> {
    let mut session = Session { stream, unread: Bytes::new() };
    session.line().await?;
    let [_, relay] = session.stream.addresses().ok()?;
    let service = lock(&shared.services).remove(&relay.port())?;
    match service {
        Service::Http => http::serve(session, &shared.answers).await,
        Service::Smtp => smtp::serve(session).await,
    }
}

/// A connection whose methods give `None` once it is over.
struct Session {
    stream: Stream,
    unread: Bytes,
}

impl Session {
    async fn receive(&mut self) -> Option<Bytes> {
        if !self.unread.is_empty() {
            return Some(std::mem::take(&mut self.unread));
        }
        poll_fn(|context| match self.stream.status(context.waker()) {
            status if status.has_failed => Poll::Ready(None),
            // A caller that doesn't read mustn't fill the memory.
            status if !status.is_writable => Poll::Pending,
            status if status.received > 0 => Poll::Ready(Some(self.stream.read(READ))),
            status if status.has_ended => Poll::Ready(None),
            _ => Poll::Pending,
        })
        .await
    }

    /// The start of the next line, without the line end.
    async fn line(&mut self) -> Option<String> {
        let mut line = Vec::new();
        loop {
            let mut bytes = self.receive().await?;
            let end = bytes.iter().position(|&byte| byte == b'\n');
            self.unread = bytes.split_off(end.map_or(bytes.len(), |end| end + 1));
            line.extend_from_slice(&bytes);
            line.truncate(READ);
            if end.is_some() {
                return Some(String::from_utf8_lossy(&line).trim_end_matches(['\r', '\n']).to_owned());
            }
        }
    }

    fn send(&self, bytes: impl Into<Bytes>) -> Option<()> {
        self.stream.write(&mut bytes.into(), true).ok()
    }
}
