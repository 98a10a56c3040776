//! Terminates TLS and STARTTLS on a public port, and relays the plain text to the inner port.

use crate::{INNER_PORT, READ, Service, Shared, lock, tls};
use rustls::ServerConnection;
use sim::history::Fact;
use sim::net::overlay;
use sim::net::socket::{Patience, Stream};
use std::future::poll_fn;
use std::io::{self, Read as _, Write as _};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::task::{Poll, Waker};

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Security {
    Plain,
    Tls,
    StartTls,
}

/// The caller's connection.
struct Outer {
    stream: Stream,
    tls: Option<Box<ServerConnection>>,
    /// Plain text for the inner connection.
    received: Vec<u8>,
    has_ended: bool,
    /// The incomplete lines of the caller and of the server, while SMTP may still start TLS.
    before_tls: Option<[Vec<u8>; 2]>,
}

/// Relays one connection to its end.
pub(crate) async fn run(
    stream: Stream,
    service: Service,
    security: Security,
    shared: Arc<Shared>,
) -> Option<()> {
    let caller = caller(&stream, &shared)?;
    let mut outer = Outer {
        stream,
        tls: if security == Security::Tls { Some(tls::accept().ok()?) } else { None },
        received: Vec::new(),
        has_ended: false,
        before_tls: (security == Security::StartTls).then(Default::default),
    };
    let Err(error) = relay(&mut outer, service, &caller, &shared).await else { return Some(()) };
    if error.kind() == io::ErrorKind::InvalidData {
        // The alert has been sent. Most often the caller doesn't trust the authority.
        sim::node::record(Fact::Note { text: format!("TLS with {caller} failed: {error}") });
    } else {
        outer.stream.abort();
    }
    None
}

/// The name of the node that called.
fn caller(stream: &Stream, shared: &Shared) -> Option<String> {
    let peer = match stream.addresses().ok()?[1].ip() {
        IpAddr::V4(ip) => ip,
        // It ends with the IPv4 address.
        IpAddr::V6(ip) => Ipv4Addr::from_bits(ip.to_bits() as u32),
    };
    Some(shared.process.deployment.nodes.get(overlay::node_at(peer)?.0 as usize)?.name.clone())
}

async fn relay(outer: &mut Outer, service: Service, caller: &str, shared: &Shared) -> io::Result<()> {
    poll_fn(|context| outer.shake_hands(context.waker())).await?;
    let own = format!("{}:{INNER_PORT}", shared.process.node.name);
    let address = sim::net::lookup_host(&own).await?.next().ok_or(io::ErrorKind::NotFound)?;
    let inner = Stream::connect((None, None), address, Patience::default())?;
    poll_fn(|context| if inner.status(context.waker()).is_calling { Poll::Pending } else { Poll::Ready(()) })
        .await;
    lock(&shared.services).insert(inner.addresses()?[0].port(), service);
    let host = outer.tls.as_ref().and_then(|tls| tls.server_name()).unwrap_or("-");
    write(&inner, format!("PROXY {caller} {host}\r\n").into())?;
    let mut finished = [false; 2];
    let result = poll_fn(|context| pump(outer, &inner, &mut finished, context.waker())).await;
    if result.is_err() {
        inner.abort();
    }
    result
}

/// Moves bytes both ways, until both directions have ended. `finished`: whether the end of the caller, and of the
/// server, has been passed on.
fn pump(outer: &mut Outer, inner: &Stream, finished: &mut [bool; 2], waker: &Waker) -> Poll<io::Result<()>> {
    loop {
        write(inner, std::mem::take(&mut outer.received))?;
        let (public, private) = (outer.stream.status(waker), inner.status(waker));
        if public.received > 0 && (private.is_writable || public.has_failed) {
            outer.receive()?;
        } else if private.received > 0 && public.is_writable && !public.has_failed {
            outer.send(&inner.read(READ))?;
        } else if public.has_failed || private.has_failed {
            return Poll::Ready(Err(io::ErrorKind::ConnectionReset.into()));
        } else if !finished[0] && (outer.has_ended || (public.has_ended && public.received == 0)) {
            finished[0] = true;
            inner.finish();
        } else if !finished[1] && private.has_ended && private.received == 0 {
            finished[1] = true;
            outer.finish()?;
        } else {
            return if *finished == [true; 2] { Poll::Ready(Ok(())) } else { Poll::Pending };
        }
    }
}

fn write(stream: &Stream, bytes: Vec<u8>) -> io::Result<()> {
    if bytes.is_empty() { Ok(()) } else { stream.write(&mut bytes.into(), true) }
}

/// Takes the first whole line.
fn take_line(bytes: &mut Vec<u8>) -> Option<Vec<u8>> {
    let end = bytes.iter().position(|&byte| byte == b'\n')?;
    Some(bytes.drain(..=end).collect())
}

impl Outer {
    fn shake_hands(&mut self, waker: &Waker) -> Poll<io::Result<()>> {
        while self.tls.as_ref().is_some_and(|tls| tls.is_handshaking()) {
            match self.stream.status(waker) {
                status if status.received > 0 => self.receive()?,
                status if status.has_ended || status.has_failed => {
                    let text = "it closed the connection during the handshake";
                    return Poll::Ready(Err(io::Error::new(io::ErrorKind::InvalidData, text)));
                }
                _ => return Poll::Pending,
            }
        }
        Poll::Ready(Ok(()))
    }

    fn receive(&mut self) -> io::Result<()> {
        let bytes = self.stream.read(READ);
        let Some(tls) = &mut self.tls else { return self.receive_plain(&bytes) };
        let mut rest = &bytes[..];
        while !rest.is_empty() && tls.read_tls(&mut rest)? > 0 {
            if let Err(error) = tls.process_new_packets() {
                self.flush()?;
                return Err(io::Error::new(io::ErrorKind::InvalidData, error));
            }
            // It fails with `WouldBlock` until the caller's `close_notify`.
            self.has_ended = tls.reader().read_to_end(&mut self.received).is_ok();
        }
        self.flush()
    }

    fn receive_plain(&mut self, bytes: &[u8]) -> io::Result<()> {
        let Some([commands, _]) = &mut self.before_tls else { return self.received.write_all(bytes) };
        commands.extend_from_slice(bytes);
        let mut is_too_late = commands.len() > READ;
        while !is_too_late && let Some(line) = take_line(commands) {
            if line.trim_ascii().eq_ignore_ascii_case(b"STARTTLS") {
                (self.before_tls, self.tls) = (None, Some(tls::accept()?));
                return write(&self.stream, b"220 2.0.0 Ready to start TLS\r\n".into());
            }
            is_too_late = line.get(..4).is_some_and(|verb| verb.eq_ignore_ascii_case(b"MAIL"));
            self.received.extend(line);
        }
        let Some([commands, replies]) = self.before_tls.take_if(|_| is_too_late) else { return Ok(()) };
        self.received.extend(commands);
        write(&self.stream, replies)
    }

    fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        if let Some(tls) = &mut self.tls {
            tls.writer().write_all(bytes)?;
            return self.flush();
        }
        let Some([_, replies]) = &mut self.before_tls else { return write(&self.stream, bytes.into()) };
        replies.extend_from_slice(bytes);
        let mut lines = Vec::new();
        while let Some(line) = take_line(replies) {
            if line.starts_with(b"250 AUTH") {
                lines.extend(b"250-STARTTLS\r\n");
            }
            lines.extend(line);
        }
        write(&self.stream, lines)
    }

    fn finish(&mut self) -> io::Result<()> {
        if let Some(tls) = &mut self.tls {
            tls.send_close_notify();
        }
        self.flush()?;
        self.stream.finish();
        Ok(())
    }

    fn flush(&mut self) -> io::Result<()> {
        let mut bytes = Vec::new();
        while let Some(tls) = self.tls.as_mut().filter(|tls| tls.wants_write()) {
            tls.write_tls(&mut bytes)?;
        }
        write(&self.stream, bytes)
    }
}
