//! Reads lines and blocks from a connection.

use super::settings::Endpoint;
use bytes::Bytes;
use decode::{ResponseReader, Undecodable};
use rustls::ClientConnection;
use sim::net::TcpStream;
use std::future::Future;
use std::io::{self, ErrorKind, Read, Write};
use std::pin::pin;
use std::task::{Context, Poll, Waker};

/// Maximum length of an answer.
const ANSWER_BYTES_MAX: usize = 64 << 20;

/// A connection with its receive buffer.
#[derive(Debug)]
pub(super) struct Wire {
    /// `None` once it is closed.
    stream: Option<TcpStream>,
    tls: Option<Box<ClientConnection>>,
    received: Vec<u8>,
}

impl Wire {
    /// Connects, with TLS if the clients' [access](crate::access) has it.
    pub(super) async fn connect(endpoint: &Endpoint) -> io::Result<Self> {
        let mut wire = Self::connect_plainly(endpoint).await?;
        wire.secure().await?;
        Ok(wire)
    }

    pub(super) async fn connect_plainly(endpoint: &Endpoint) -> io::Result<Self> {
        let stream = TcpStream::connect(&endpoint.node, endpoint.port).await.map_err(|error| {
            io::Error::new(error.kind(), format!("{}:{}: {error}", endpoint.node, endpoint.port))
        })?;
        Ok(Self { stream: Some(stream), tls: None, received: Vec::new() })
    }

    /// Makes the handshake of TLS, if clients use that and it isn't made yet.
    pub(super) async fn secure(&mut self) -> io::Result<()> {
        let Some(config) = crate::access::get().tls.filter(|_| self.tls.is_none()) else { return Ok(()) };
        let name = std::net::IpAddr::from([0; 4]).into();
        let mut tls = Box::new(ClientConnection::new(config, name).map_err(io::Error::other)?);
        tls.set_buffer_limit(None);
        self.tls = Some(tls);
        self.flush().await?;
        while self.tls.as_ref().is_some_and(|tls| tls.is_handshaking()) {
            self.more().await?;
        }
        Ok(())
    }

    /// Sends what TLS has ready.
    async fn flush(&mut self) -> io::Result<()> {
        let mut bytes = Vec::new();
        while let Some(tls) = self.tls.as_mut().filter(|tls| tls.wants_write()) {
            tls.write_tls(&mut bytes)?;
        }
        if bytes.is_empty() { Ok(()) } else { self.stream()?.send(bytes.into()).await }
    }

    /// Adds `bytes` of the connection to the received ones, and returns whether the server may send more.
    fn receive(&mut self, mut bytes: &[u8]) -> io::Result<bool> {
        let Some(tls) = &mut self.tls else {
            self.received.extend_from_slice(bytes);
            return Ok(true);
        };
        while !bytes.is_empty() {
            tls.read_tls(&mut bytes)?;
            let state =
                tls.process_new_packets().map_err(|error| io::Error::other(format!("TLS: {error}")))?;
            let known = self.received.len();
            self.received.resize(known + state.plaintext_bytes_to_read(), 0);
            tls.reader().read_exact(&mut self.received[known..])?;
            if state.peer_has_closed() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// The server's address, while the connection is open.
    pub(super) fn peer(&self) -> Option<std::net::IpAddr> {
        Some(self.stream.as_ref()?.peer_addr().ok()?.ip())
    }

    pub(super) fn close(&mut self) {
        self.stream = None;
    }

    fn stream(&mut self) -> io::Result<&mut TcpStream> {
        self.stream.as_mut().ok_or(ErrorKind::NotConnected.into())
    }

    pub(super) async fn send(&mut self, bytes: impl Into<Bytes>) -> io::Result<()> {
        let Some(tls) = &mut self.tls else { return self.stream()?.send(bytes.into()).await };
        tls.writer().write_all(&bytes.into())?;
        self.flush().await
    }

    /// The next line, without its end.
    pub(super) async fn line(&mut self) -> io::Result<String> {
        let mut searched = 0;
        loop {
            if let Some(at) = self.received[searched..].iter().position(|byte| *byte == b'\n') {
                let line = self.take(searched + at + 1);
                let line = line.strip_suffix(b"\n").unwrap_or(&line);
                let line = line.strip_suffix(b"\r").unwrap_or(line);
                return Ok(String::from_utf8_lossy(line).into_owned());
            }
            searched = self.received.len();
            self.more().await?;
        }
    }

    /// The next `count` bytes.
    pub(super) async fn exactly(&mut self, count: usize) -> io::Result<Vec<u8>> {
        if count > ANSWER_BYTES_MAX {
            return Err(too_long());
        }
        while self.received.len() < count {
            self.more().await?;
        }
        Ok(self.take(count))
    }

    /// Passes bytes to `reader` until it has the next `part` of an HTTP response.
    pub(super) async fn http<T>(
        &mut self,
        reader: &mut ResponseReader,
        part: fn(&mut ResponseReader) -> Result<Option<T>, Undecodable>,
    ) -> io::Result<T> {
        let mut count = 0;
        while count <= ANSWER_BYTES_MAX {
            count += self.received.len();
            reader.push(&self.received);
            self.received.clear();
            match part(reader).map_err(|why| strange("answer of HTTP", &why.to_string()))? {
                Some(whole) => return Ok(whole),
                None => self.more().await?,
            }
        }
        Err(too_long())
    }

    /// The next bytes, however many.
    pub(super) async fn some(&mut self) -> io::Result<Vec<u8>> {
        while self.received.is_empty() {
            self.more().await?;
        }
        Ok(std::mem::take(&mut self.received))
    }

    /// Takes back `bytes` that a reader didn't need.
    pub(super) fn put_back(&mut self, bytes: &[u8]) {
        self.received = [bytes, &self.received].concat();
    }

    /// All bytes until the peer closes.
    pub(super) async fn rest(&mut self) -> io::Result<Vec<u8>> {
        loop {
            match self.more().await {
                Ok(()) => {}
                Err(error) if error.kind() == ErrorKind::UnexpectedEof => {
                    return Ok(std::mem::take(&mut self.received));
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Whether nothing has arrived since the last answer, not even the end, so that it can be reused.
    pub(super) fn is_idle(&mut self) -> bool {
        while let Some(stream) = self.stream.as_mut().filter(|_| self.received.is_empty()) {
            let next = pin!(stream.receive()).poll(&mut Context::from_waker(Waker::noop()));
            match next {
                Poll::Pending => return true,
                // It may be only a ticket for the next session.
                Poll::Ready(Ok(Some(bytes)))
                    if self.tls.is_some() && self.receive(&bytes).is_ok_and(|is_open| is_open) => {}
                Poll::Ready(_) => return false,
            }
        }
        false
    }

    async fn more(&mut self) -> io::Result<()> {
        if self.received.len() > ANSWER_BYTES_MAX {
            return Err(too_long());
        }
        match self.stream()?.receive().await? {
            Some(bytes) => _ = self.receive(&bytes)?,
            None => {
                let why = "the connection was closed without an answer; does the program listen on 127.0.0.1 alone?";
                return Err(io::Error::new(ErrorKind::UnexpectedEof, why));
            }
        }
        self.flush().await
    }

    fn take(&mut self, count: usize) -> Vec<u8> {
        let rest = self.received.split_off(count);
        std::mem::replace(&mut self.received, rest)
    }
}

fn too_long() -> io::Error {
    io::Error::new(ErrorKind::InvalidData, format!("an answer of more than {ANSWER_BYTES_MAX} bytes"))
}

/// The error for an answer that violates the protocol.
pub(super) fn strange(what: &str, answer: &str) -> io::Error {
    let start: String = answer.chars().take(80).collect();
    io::Error::new(ErrorKind::InvalidData, format!("no {what}: {start:?}"))
}
