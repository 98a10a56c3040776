//! TCP-like streams.

mod polled;

use super::connection::{self, State};
use super::connections::Token;
use super::handshake::Attempt;
use super::socket::nanos;
use super::{Keepalive, Peer};
use crate::simulated::faults::marks;
use crate::simulated::kernel::{self, Kernel};
use crate::simulated::names;
use bytes::{Buf, Bytes};
use std::future::poll_fn;
use std::io::{self, IoSlice};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// One end of a connection: an ordered byte stream in each direction.
///
/// Dropping it closes the connection. Written data is still sent, unless received data wasn't read; then the connection is reset.
#[derive(Debug)]
pub struct TcpStream {
    end: Arc<Handle>,
    peer: Peer,
}

/// An open end of a connection, which is closed when it is dropped.
#[derive(Debug)]
pub(super) struct Handle {
    pub(super) token: Token,
    pub(super) side: usize,
}

impl Drop for Handle {
    fn drop(&mut self) {
        kernel::try_with(|kernel| kernel.net.close(&mut kernel.event_queue, self.token, self.side));
    }
}

impl TcpStream {
    pub(super) fn new(token: Token, side: usize, peer: Peer) -> Self {
        Self { end: Arc::new(Handle { token, side }), peer }
    }

    /// Connects to `port` of `node`, a name or an address.
    ///
    /// # Errors
    /// `NotFound` for an unknown name, `ConnectionRefused` for a closed port, `TimedOut` for a host without power or behind a
    /// cut, `AddrNotAvailable` if this node has no free port.
    pub async fn connect(node: &str, port: u16) -> io::Result<Self> {
        let to = names::lookup(node).await?;
        let from = kernel::current();
        let mut attempt = Attempt::new(from, to, port);
        if node == "localhost" || node.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback()) {
            (attempt.from_ip, attempt.ip) = (Ipv4Addr::LOCALHOST.into(), Ipv4Addr::LOCALHOST.into());
        }
        let route = super::overlay::route((attempt.ip, port).into());
        let called = kernel::with(|kernel| {
            kernel.may_open(from)?;
            let attempt = attempt.on(route, kernel);
            kernel.net.call(&mut kernel.event_queue, &attempt)
        });
        let token = called?;
        let stream = Self::new(token, 0, Peer { node: node.to_owned(), port });
        poll_fn(|context| {
            kernel::with(|kernel| {
                let Some(connection) = kernel.net.connection(token) else {
                    return Poll::Ready(Err(io::Error::from(io::ErrorKind::ConnectionReset)));
                };
                match connection.state {
                    State::Established => Poll::Ready(Ok(())),
                    State::Failed(error) => Poll::Ready(Err(io::Error::from(error))),
                    State::Calling | State::Answered | State::Free => {
                        connection.caller = Some(context.waker().clone());
                        Poll::Pending
                    }
                }
            })
        })
        .await?;
        Ok(stream)
    }

    /// The other end.
    pub fn peer(&self) -> Peer {
        self.peer.clone()
    }

    /// The address and port of this end.
    ///
    /// # Errors
    /// If the connection has failed.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.end.address(self.end.side)
    }

    /// The address and port of the other end. Unlike [`TcpStream::peer`], they differ for each connection of a caller.
    ///
    /// # Errors
    /// If the connection has failed.
    pub fn peer_addr(&self) -> io::Result<SocketAddr> {
        self.end.address(1 - self.end.side)
    }

    /// Enables keep-alive. Without it, a reader waits for ever if the peer is dead; with it, the read fails with `TimedOut`.
    ///
    /// # Errors
    /// Only in the live world.
    pub fn set_keepalive(&self, keepalive: Option<Keepalive>) -> io::Result<()> {
        let keepalive = keepalive.map(connection::Keepalive::from);
        kernel::with(|kernel| {
            kernel.net.keep_alive(&mut kernel.event_queue, self.end.token, self.end.side, keepalive);
        });
        Ok(())
    }

    /// Sets the user timeout: the connection fails if data stays unacknowledged for this time. With keep-alive, it also replaces
    /// the number of probes. `None` is Linux's default of some 15 minutes.
    ///
    /// # Errors
    /// Only in the live world.
    pub fn set_user_timeout(&self, timeout: Option<Duration>) -> io::Result<()> {
        let timeout_ns = timeout.map(nanos);
        kernel::with(|kernel| {
            if let Some(connection) = kernel.net.connection(self.end.token) {
                connection.ends[self.end.side].user_timeout_ns = timeout_ns;
            }
        });
        Ok(())
    }

    /// Does nothing: small writes are never delayed here, and the live world always sets this.
    ///
    /// # Errors
    /// Only in the live world.
    pub fn set_nodelay(&self, _: bool) -> io::Result<()> {
        Ok(())
    }

    /// Sends `bytes` without copying them. Waits until the send buffer has taken all of them.
    ///
    /// # Errors
    /// If the connection has failed.
    pub async fn send(&mut self, bytes: Bytes) -> io::Result<()> {
        self.end.send(bytes).await
    }

    /// Receives the next bytes; empty at the end of the stream.
    ///
    /// # Errors
    /// If the connection has failed.
    pub async fn receive(&mut self) -> io::Result<Option<Bytes>> {
        self.end.receive().await
    }

    /// Copies the next bytes into `buffer` without consuming them. Returns their number, 0 at the end of the stream.
    ///
    /// # Errors
    /// If the connection has failed.
    pub async fn peek(&self, buffer: &mut [u8]) -> io::Result<usize> {
        poll_fn(|context| self.end.poll_arrived(Some(context.waker()), |chunk| copy(chunk, buffer))).await
    }

    /// Waits until [`TcpStream::try_read`] returns something other than `WouldBlock`.
    ///
    /// # Errors
    /// Only in the live world.
    pub async fn readable(&self) -> io::Result<()> {
        poll_fn(|context| {
            let is_readable = self.end.is_readable(context.waker());
            if is_readable { Poll::Ready(Ok(())) } else { Poll::Pending }
        })
        .await
    }

    /// Reads into `buffer` without waiting. Returns the number of bytes, 0 at the end of the stream.
    ///
    /// # Errors
    /// `WouldBlock` if nothing has arrived, and others if the connection has failed.
    pub fn try_read(&self, buffer: &mut [u8]) -> io::Result<usize> {
        match self.end.poll_take(None, buffer.len()) {
            Poll::Ready(taken) => Ok(taken?.map_or(0, |bytes| copy(&bytes, buffer))),
            Poll::Pending => Err(io::ErrorKind::WouldBlock.into()),
        }
    }

    /// Splits the stream into its directions, for two tasks. Dropping the writer sends the end of the stream; dropping both
    /// closes the connection.
    pub fn into_split(self) -> (OwnedReadHalf, OwnedWriteHalf) {
        (OwnedReadHalf(self.end.clone()), OwnedWriteHalf(self.end))
    }
}

fn copy(from: &[u8], to: &mut [u8]) -> usize {
    let length = from.len().min(to.len());
    to[..length].copy_from_slice(&from[..length]);
    length
}

impl Handle {
    pub(super) fn address(&self, side: usize) -> io::Result<SocketAddr> {
        kernel::with(|kernel| {
            let connection = kernel.net.connection(self.token).ok_or(io::ErrorKind::NotConnected)?;
            let port = if side == 0 { connection.from_port } else { connection.port };
            Ok(SocketAddr::new(connection.ips[side], port))
        })
    }

    async fn send(&self, mut bytes: Bytes) -> io::Result<()> {
        poll_fn(|context| self.poll_send(context, &mut bytes)).await
    }

    async fn receive(&self) -> io::Result<Option<Bytes>> {
        poll_fn(|context| self.poll_take(Some(context.waker()), usize::MAX)).await
    }

    /// Moves as much of `bytes` into the send buffer as fits. Ready when all of them are there.
    fn poll_send(&self, context: &mut Context<'_>, bytes: &mut Bytes) -> Poll<io::Result<()>> {
        self.with_room(context, |room| {
            let part = bytes.split_to(bytes.len().min(room));
            (part, bytes.is_empty())
        })
    }

    /// Calls `fill` with the free space of the send buffer. It returns bytes that fit, and whether it is done.
    fn with_room(
        &self,
        context: &mut Context<'_>,
        fill: impl FnOnce(usize) -> (Bytes, bool),
    ) -> Poll<io::Result<()>> {
        kernel::with(|kernel| {
            let Some(connection) = kernel.net.connection(self.token) else {
                return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
            };
            if let Some(error) = connection.ends[self.side].take_error() {
                return Poll::Ready(Err(error.into()));
            }
            let pipe = &mut connection.pipes[self.side];
            // Also if the connection has failed.
            if pipe.finished {
                return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
            }
            let (bytes, content) = fill(pipe.send_most.saturating_sub(pipe.send_buffer_bytes()));
            if !content {
                pipe.writer = Some(context.waker().clone());
            }
            if !bytes.is_empty() {
                kernel.net.write(self.token, self.side, bytes, kernel.event_queue.now_ns());
            }
            if content { Poll::Ready(Ok(())) } else { Poll::Pending }
        })
    }

    /// Calls `use_it` with the first received bytes, which are empty at the end of the stream. If there are none yet, `waker` is
    /// woken later. An error is returned once; afterwards the stream is at its end.
    fn poll_arrived(
        &self,
        waker: Option<&Waker>,
        use_it: impl FnOnce(&[u8]) -> usize,
    ) -> Poll<io::Result<usize>> {
        kernel::with(|kernel| {
            let Some(connection) = kernel.net.connection(self.token) else { return Poll::Ready(Ok(0)) };
            match connection.pipes[1 - self.side].chunks.peek() {
                Some(chunk) => Poll::Ready(Ok(use_it(chunk))),
                None => connection.poll_end(self.side, waker).map_ok(|()| 0),
            }
        })
    }

    /// Takes at most `most` received bytes; `None` at the end of the stream. Otherwise like [`Handle::poll_arrived`].
    fn poll_take(&self, waker: Option<&Waker>, most: usize) -> Poll<io::Result<Option<Bytes>>> {
        kernel::with(|kernel| {
            let Some(connection) = kernel.net.connection(self.token) else { return Poll::Ready(Ok(None)) };
            let pipe = &mut connection.pipes[1 - self.side];
            let Some(bytes) = pipe.chunks.read(most) else {
                return connection.poll_end(self.side, waker).map_ok(|()| None);
            };
            // The peer may send more.
            pipe.full_since_ns = None;
            if pipe.chunks.unsent_bytes() > 0 {
                kernel.net.pump(&mut kernel.event_queue, self.token, 1 - self.side);
            }
            if self.is_deadly(kernel, &bytes) { Poll::Pending } else { Poll::Ready(Ok(Some(bytes))) }
        })
    }

    /// Whether its process dies of reading `bytes`.
    #[inline]
    pub(super) fn is_deadly(&self, kernel: &mut Kernel, bytes: &[u8]) -> bool {
        if !kernel.armed.has_marks {
            return false;
        }
        let Some(connection) = kernel.net.connection(self.token) else { return false };
        let [node, peer] = [self.side, 1 - self.side].map(|side| connection.ends[side].node);
        let mut read = std::mem::take(&mut connection.ends[self.side].last_read);
        if !kernel.node(node).marks.are_watched() {
            return false;
        }
        let dies = marks::read(kernel, node, marks::Source::Peer(peer), &read, bytes);
        let overlap = kernel.node(node).marks.overlap();
        read.extend_from_slice(&bytes[bytes.len().saturating_sub(overlap)..]);
        read.drain(..read.len().saturating_sub(overlap));
        kernel
            .net
            .connection(self.token)
            .into_iter()
            .for_each(|one| one.ends[self.side].last_read.clone_from(&read));
        dies
    }

    fn is_readable(&self, waker: &Waker) -> bool {
        kernel::with(|kernel| {
            let Some(connection) = kernel.net.connection(self.token) else { return true };
            let error = connection.ends[self.side].error;
            let pipe = &mut connection.pipes[1 - self.side];
            let is_readable = pipe.chunks.received_bytes() > 0 || pipe.ended || error.is_some();
            if !is_readable {
                pipe.reader = Some(waker.clone());
            }
            is_readable
        })
    }

    fn poll_read(&self, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if buffer.remaining() == 0 {
            return Poll::Ready(Ok(()));
        }
        self.poll_take(Some(context.waker()), buffer.remaining()).map_ok(|bytes| {
            if let Some(bytes) = bytes {
                buffer.put_slice(bytes.chunk());
            }
        })
    }

    /// Sends as much of `slices` as fits, at once.
    fn poll_write(&self, context: &mut Context<'_>, slices: &[IoSlice<'_>]) -> Poll<io::Result<usize>> {
        let length = slices.iter().map(|slice| slice.len()).sum::<usize>();
        let mut taken = 0;
        let written = self.with_room(context, |room| {
            taken = length.min(room);
            let mut piece = Vec::with_capacity(taken);
            for slice in slices {
                piece.extend_from_slice(&slice[..slice.len().min(taken - piece.len())]);
            }
            (piece.into(), taken > 0 || length == 0)
        });
        written.map_ok(|()| taken)
    }

    fn shutdown(&self) {
        kernel::try_with(|kernel| kernel.net.finish(&mut kernel.event_queue, self.token, self.side));
    }
}

/// The reader of a [`TcpStream`].
#[derive(Debug)]
pub struct OwnedReadHalf(Arc<Handle>);

/// The writer of a [`TcpStream`]. Dropping it sends the end of the stream.
#[derive(Debug)]
pub struct OwnedWriteHalf(Arc<Handle>);

impl OwnedReadHalf {
    /// Like [`TcpStream::receive`].
    ///
    /// # Errors
    /// If the connection has failed.
    pub async fn receive(&mut self) -> io::Result<Option<Bytes>> {
        self.0.receive().await
    }
}

impl OwnedWriteHalf {
    /// Like [`TcpStream::send`].
    ///
    /// # Errors
    /// If the connection has failed.
    pub async fn send(&mut self, bytes: Bytes) -> io::Result<()> {
        self.0.send(bytes).await
    }

    /// Moves as much of `bytes` into the send buffer as fits. Ready when all of them are there.
    ///
    /// # Errors
    /// If the connection has failed.
    pub fn poll_send(&mut self, context: &mut Context<'_>, bytes: &mut Bytes) -> Poll<io::Result<()>> {
        self.0.poll_send(context, bytes)
    }
}

impl Drop for OwnedWriteHalf {
    fn drop(&mut self) {
        self.0.shutdown();
    }
}

impl AsyncRead for TcpStream {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.end.poll_read(context, buffer)
    }
}

impl AsyncRead for OwnedReadHalf {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.0.poll_read(context, buffer)
    }
}

macro_rules! write_through {
    ($type:ty, $handle:tt) => {
        impl AsyncWrite for $type {
            fn poll_write(
                self: Pin<&mut Self>,
                context: &mut Context<'_>,
                bytes: &[u8],
            ) -> Poll<io::Result<usize>> {
                self.$handle.poll_write(context, &[IoSlice::new(bytes)])
            }

            fn poll_write_vectored(
                self: Pin<&mut Self>,
                context: &mut Context<'_>,
                slices: &[IoSlice<'_>],
            ) -> Poll<io::Result<usize>> {
                self.$handle.poll_write(context, slices)
            }

            fn is_write_vectored(&self) -> bool {
                true
            }

            /// Does nothing: written data is sent when the task yields.
            fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
                Poll::Ready(Ok(()))
            }

            fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
                self.$handle.shutdown();
                Poll::Ready(Ok(()))
            }
        }
    };
}

write_through!(TcpStream, end);
write_through!(OwnedWriteHalf, 0);
