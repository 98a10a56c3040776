//! The way from users to the application: HTTP/1.1, with a connection for each request.

use super::wire::USER_HEADER;
use crate::requests::CARRIAGE;
use decode::{Decoder, HttpRequest, HttpResponse, Message, Reply, Side};
use sim::net::TcpStream;
use sim::stack::Deployment;
use sim::time::timeout;
use std::cell::{Cell, RefCell};
use std::io;
use std::time::Duration;

/// Longer than a late answer, and than the usual timeouts inside an application.
const TIMEOUT: Duration = Duration::from_secs(45);

/// A node and a port.
pub(crate) type Address = (String, u16);

pub(crate) struct Front {
    /// Never empty.
    pub(crate) addresses: Vec<Address>,
    /// While it is set, all requests go there.
    pub(crate) pinned: RefCell<Option<Address>>,
    turn: Cell<usize>,
}

impl Front {
    pub(crate) fn new(deployment: &Deployment) -> Self {
        Self::at(clients::query::targets(deployment))
    }

    pub(crate) fn at(addresses: Vec<Address>) -> Self {
        Self { addresses, pinned: RefCell::default(), turn: Cell::new(0) }
    }

    fn next(&self) -> Address {
        let next = || self.addresses[self.turn.replace(self.turn.get() + 1) % self.addresses.len()].clone();
        self.pinned.borrow().clone().unwrap_or_else(next)
    }

    /// Sends `request`, and hangs up at the first bytes of its answer, or else after `limit`.
    pub(crate) async fn abort(&self, request: &HttpRequest, limit: Duration) -> io::Result<()> {
        let (node, port) = self.next();
        let mut stream = TcpStream::connect(&node, port).await?;
        stream.send(bytes(request, self.addresses[0].1).into()).await?;
        drop(timeout(limit, stream.receive()).await);
        Ok(())
    }

    /// The answer of the next address, and its bytes.
    pub(super) async fn exchange(&self, request: &HttpRequest) -> Result<(HttpResponse, Vec<u8>), String> {
        self.ask(request, TIMEOUT).await.map_err(|error| error.to_string())
    }

    /// Chooses its address at once, so that the answer can be awaited apart.
    pub(crate) fn ask(
        &self,
        request: &HttpRequest,
        within: Duration,
    ) -> impl Future<Output = io::Result<(HttpResponse, Vec<u8>)>> + use<> {
        let (node, port) = self.next();
        let request = bytes(request, self.addresses[0].1);
        let length = sim::text::length(u64::try_from(within.as_nanos()).unwrap_or(u64::MAX));
        let late = move |_| io::Error::new(io::ErrorKind::TimedOut, format!("no answer within {length}"));
        async move { timeout(within, exchange(&node, port, request)).await.map_err(late)? }
    }

    pub(crate) fn count(&self) -> usize {
        self.addresses.len()
    }
}

fn bytes(request @ HttpRequest { method, target, headers, body }: &HttpRequest, port: u16) -> Vec<u8> {
    let mut head = format!("{method} {target} HTTP/1.1\r\n");
    head.extend(request.header("host").is_none().then(|| format!("host: localhost:{port}\r\n")));
    let kept = headers.iter().filter(|(name, _)| !CARRIAGE.contains(&name.as_str()));
    head.extend(kept.map(|(name, value)| format!("{name}: {value}\r\n")));
    head.extend((!body.is_empty() || method != "GET").then(|| format!("content-length: {}\r\n", body.len())));
    head += &format!("{USER_HEADER}: {}\r\n\r\n", crate::requests::path(request));
    [head.as_bytes(), body].concat()
}

async fn exchange(node: &str, port: u16, request: Vec<u8>) -> io::Result<(HttpResponse, Vec<u8>)> {
    let (mut decoder, mut raw) = (Decoder::default(), Vec::new());
    decoder.feed(Side::Client, &request);
    let mut stream = TcpStream::connect(node, port).await?;
    stream.send(request.into()).await?;
    loop {
        let received = stream.receive().await?;
        raw.extend_from_slice(received.as_deref().unwrap_or_default());
        let messages = match &received {
            Some(bytes) => decoder.feed(Side::Server, bytes),
            None => decoder.close(Side::Server),
        };
        match messages.into_iter().next() {
            Some(Message::Reply(Reply { http: Some(response), .. })) => return Ok((response, raw)),
            Some(_) => return Err(io::Error::new(io::ErrorKind::InvalidData, "the answer isn't HTTP")),
            None if received.is_none() => {
                return Err(io::Error::new(
                    io::ErrorKind::UnexpectedEof,
                    "the connection was closed without an answer",
                ));
            }
            None => {}
        }
    }
}
