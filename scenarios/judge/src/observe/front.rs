//! The way from users to the application: HTTP/1.1, with a connection for each request.

use super::wire::USER_HEADER;
use decode::{Decoder, HttpRequest, HttpResponse, Message, Reply, Side};
use sim::net::TcpStream;
use sim::stack::Deployment;
use sim::time::timeout;
use std::cell::Cell;
use std::io;
use std::time::Duration;

/// Longer than a late answer, and than the usual timeouts inside an application.
const TIMEOUT: Duration = Duration::from_secs(45);
/// Headers about how a message was carried. Without `accept-encoding`, answers can be read.
const CARRIAGE: [&str; 4] = ["content-length", "transfer-encoding", "expect", "accept-encoding"];

pub(super) struct Front {
    /// Nodes and ports; never empty.
    pub(super) addresses: Vec<(String, u16)>,
    turn: Cell<usize>,
}

impl Front {
    pub(super) fn new(deployment: &Deployment) -> Self {
        Self { addresses: clients::query::targets(deployment), turn: Cell::new(0) }
    }

    /// The answer of the next address, and its bytes.
    pub(super) async fn exchange(&self, request: &HttpRequest) -> Result<(HttpResponse, Vec<u8>), String> {
        let (node, port) = &self.addresses[self.turn.replace(self.turn.get() + 1) % self.addresses.len()];
        let answer = timeout(TIMEOUT, exchange(node, *port, bytes(request, *port))).await;
        answer
            .map_err(|_| format!("it has none after {} s", TIMEOUT.as_secs()))?
            .map_err(|error| error.to_string())
    }
}

fn bytes(request @ HttpRequest { method, target, headers, body }: &HttpRequest, port: u16) -> Vec<u8> {
    let mut head = format!("{method} {target} HTTP/1.1\r\n");
    head.extend(request.header("host").is_none().then(|| format!("host: localhost:{port}\r\n")));
    let kept = headers.iter().filter(|(name, _)| !CARRIAGE.contains(&name.as_str()));
    head.extend(kept.map(|(name, value)| format!("{name}: {value}\r\n")));
    head.extend((!body.is_empty() || method != "GET").then(|| format!("content-length: {}\r\n", body.len())));
    [head.as_bytes(), USER_HEADER.as_bytes(), b": user\r\n\r\n", body].concat()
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
            Some(_) => return Err(io::Error::other("the answer isn't HTTP")),
            None if received.is_none() => return Err(io::Error::other("the connection was closed")),
            None => {}
        }
    }
}
