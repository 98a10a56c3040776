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

/// A published port that leads to another service than the front, or to another of its ports.
struct Door {
    port: u16,
    role: String,
    /// Never empty.
    addresses: Vec<Address>,
    /// Whether it has ever answered.
    has_served: Cell<bool>,
}

pub(crate) struct Front {
    /// Never empty.
    pub(crate) addresses: Vec<Address>,
    /// While it is set, all requests go there.
    pub(crate) pinned: RefCell<Option<Address>>,
    turn: Cell<usize>,
    doors: Vec<Door>,
}

impl Front {
    pub(crate) fn new(deployment: &Deployment) -> Self {
        let door = |(outer, role, port): (u16, &str, u16)| {
            let addresses = Vec::from_iter(deployment.of_role(role).map(|node| (node.name.clone(), port)));
            (!addresses.is_empty()).then(|| Door {
                port: outer,
                role: role.to_owned(),
                addresses,
                has_served: Cell::new(false),
            })
        };
        let doors = crate::settings::published_by_others(deployment).filter_map(door).collect();
        Self { doors, ..Self::at(clients::query::targets(deployment)) }
    }

    pub(crate) fn at(addresses: Vec<Address>) -> Self {
        Self { addresses, pinned: RefCell::default(), turn: Cell::new(0), doors: Vec::new() }
    }

    /// All ways in: the front as `None`, and the published ports that lead elsewhere.
    pub(super) fn ports(&self) -> Vec<Option<u16>> {
        [None].into_iter().chain(self.doors.iter().map(|door| Some(door.port))).collect()
    }

    fn door(&self, port: Option<u16>) -> Option<&Door> {
        self.doors.iter().find(|door| Some(door.port) == port)
    }

    fn door_of(&self, request: &HttpRequest) -> Option<&Door> {
        let host = request.header("host")?;
        self.door(
            host.rsplit_once(':').map_or((host == "localhost").then_some(80), |(_, port)| port.parse().ok()),
        )
    }

    /// Where one of its [ports](Self::ports) leads.
    pub(super) fn addresses_at(&self, port: Option<u16>) -> &[Address] {
        self.door(port).map_or(&self.addresses, |door| &door.addresses)
    }

    /// Such as ` of history`; nothing for the front.
    pub(super) fn words(&self, port: Option<u16>) -> String {
        self.door(port).map(|door| format!(" of {}", door.role)).unwrap_or_default()
    }

    /// The role and port that get `request`, unless that is the front.
    pub(super) fn server(&self, request: &HttpRequest) -> Option<(String, u16)> {
        self.door_of(request).map(|door| (door.role.clone(), door.addresses[0].1))
    }

    /// Whether all other services that have ever answered take connections.
    pub(super) async fn are_doors_open(&self) -> bool {
        for (node, port) in
            self.doors.iter().filter(|door| door.has_served.get()).map(|door| &door.addresses[0])
        {
            if !matches!(timeout(Duration::from_secs(1), TcpStream::connect(node, *port)).await, Ok(Ok(_))) {
                return false;
            }
        }
        true
    }

    fn next(&self, request: &HttpRequest) -> Address {
        let door = self.door_of(request);
        let addresses = door.map_or(&self.addresses, |door| &door.addresses);
        let next = || addresses[self.turn.replace(self.turn.get() + 1) % addresses.len()].clone();
        self.pinned
            .borrow()
            .clone()
            .filter(|pinned| door.is_none() || addresses.contains(pinned))
            .unwrap_or_else(next)
    }

    /// Sends `request`, and hangs up at the first bytes of its answer, or else after `limit`.
    pub(crate) async fn abort(&self, request: &HttpRequest, limit: Duration) -> io::Result<()> {
        let (node, port) = self.next(request);
        let mut stream = TcpStream::connect(&node, port).await?;
        stream.send(bytes(request, self.addresses[0].1).into()).await?;
        drop(timeout(limit, stream.receive()).await);
        Ok(())
    }

    /// The answer of the next address, and its bytes.
    pub(super) async fn exchange(&self, request: &HttpRequest) -> Result<(HttpResponse, Vec<u8>), String> {
        let answer = self.ask(request, TIMEOUT).await.map_err(|error| error.to_string())?;
        self.door_of(request).inspect(|door| door.has_served.set(true));
        Ok(answer)
    }

    /// Chooses its address at once, so that the answer can be awaited apart.
    pub(crate) fn ask(
        &self,
        request: &HttpRequest,
        within: Duration,
    ) -> impl Future<Output = io::Result<(HttpResponse, Vec<u8>)>> + use<> {
        let (node, port) = self.next(request);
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
