//! Reads lines and blocks from a connection.

use super::settings::Endpoint;
use bytes::Bytes;
use decode::{ResponseReader, Undecodable};
use sim::net::TcpStream;
use std::future::Future;
use std::io::{self, ErrorKind};
use std::pin::pin;
use std::task::{Context, Waker};

/// Maximum length of an answer.
const ANSWER_BYTES_MAX: usize = 64 << 20;

/// A connection with its receive buffer.
#[derive(Debug)]
pub(super) struct Wire {
    /// `None` once it is closed.
    stream: Option<TcpStream>,
    received: Vec<u8>,
}

impl Wire {
    pub(super) async fn connect(endpoint: &Endpoint) -> io::Result<Self> {
        let stream = TcpStream::connect(&endpoint.node, endpoint.port).await.map_err(|error| {
            io::Error::new(error.kind(), format!("{}:{}: {error}", endpoint.node, endpoint.port))
        })?;
        Ok(Self { stream: Some(stream), received: Vec::new() })
    }

    pub(super) fn close(&mut self) {
        self.stream = None;
    }

    fn stream(&mut self) -> io::Result<&mut TcpStream> {
        self.stream.as_mut().ok_or(ErrorKind::NotConnected.into())
    }

    pub(super) async fn send(&mut self, bytes: impl Into<Bytes>) -> io::Result<()> {
        self.stream()?.send(bytes.into()).await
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
        if self.received.is_empty() {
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
        let Some(stream) = &mut self.stream else { return false };
        let next = pin!(stream.receive());
        self.received.is_empty() && next.poll(&mut Context::from_waker(Waker::noop())).is_pending()
    }

    async fn more(&mut self) -> io::Result<()> {
        if self.received.len() > ANSWER_BYTES_MAX {
            return Err(too_long());
        }
        match self.stream()?.receive().await? {
            Some(bytes) => self.received.extend_from_slice(&bytes),
            None => {
                let why = "the connection was closed without an answer; does the program listen on 127.0.0.1 alone?";
                return Err(io::Error::new(ErrorKind::UnexpectedEof, why));
            }
        }
        Ok(())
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
