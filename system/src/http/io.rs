//! Streams of `sim` for hyper, with the time limits of a server.

use crate::limits::STALL;
use hyper::rt::{Read, ReadBuf, ReadBufCursor, Write};
use sim::hyper::Stream;
use sim::net::TcpStream;
use std::future::Future;
use std::io::{self, IoSlice};
use std::mem::MaybeUninit;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

/// Limits for what a closing connection still reads and discards: bytes, then time.
const LINGER_BYTES: usize = 32 << 20;
const LINGER: Duration = Duration::from_secs(5);
/// The time for a peer that still sends. If packets get lost, TCP may rest for longer than [`LINGER`] between its attempts.
const LINGER_FOR_UPLOAD: Duration = Duration::from_secs(30);
/// Bytes discarded per read.
const DISCARD_BYTES: usize = 8 * 1024;

/// A stream for hyper.
///
/// Shutdown lingers. Dropping a stream with unread bytes resets the connection, and the reset can overtake a
/// response that was sent before the request was read completely, such as a 413. So the peer gets an end of
/// stream, and what it still sends is discarded until it closes, within limits.
pub(super) struct Io {
    stream: Stream,
    linger: Option<Linger>,
    /// The timeout, while the peer reads nothing.
    stalled: Option<sim::time::Sleep>,
}

struct Linger {
    bytes_left: usize,
    end: sim::time::Sleep,
}

impl Io {
    pub(super) fn new(stream: TcpStream) -> Self {
        Self { stream: Stream::new(stream), linger: None, stalled: None }
    }

    /// Passes on the outcome of a write, or an error if the peer has stalled.
    fn written(
        &mut self,
        context: &mut Context<'_>,
        written: Poll<io::Result<usize>>,
    ) -> Poll<io::Result<usize>> {
        if written.is_ready() {
            self.stalled = None;
            return written;
        }
        let stalled = self.stalled.get_or_insert_with(|| sim::time::sleep(STALL.get()));
        let error = || {
            STALL.reach();
            Err(io::Error::new(io::ErrorKind::TimedOut, "the peer reads nothing"))
        };
        Pin::new(stalled).poll(context).map(|()| error())
    }
}

impl Read for Io {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        cursor: ReadBufCursor<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, cursor)
    }
}

impl Write for Io {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write(context, bytes);
        self.written(context, written)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write_vectored(context, slices);
        self.written(context, written)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = &mut *self;
        if this.linger.is_none() {
            ready!(Pin::new(&mut this.stream).poll_shutdown(context))?;
            this.linger = Some(Linger { bytes_left: LINGER_BYTES, end: sim::time::sleep(LINGER) });
        }
        loop {
            let mut bytes = [MaybeUninit::uninit(); DISCARD_BYTES];
            let mut buffer = ReadBuf::uninit(&mut bytes);
            let polled = Pin::new(&mut this.stream).poll_read(context, buffer.unfilled());
            let linger = this.linger.as_mut().expect("set above");
            match polled {
                Poll::Pending => return Pin::new(&mut linger.end).poll(context).map(Ok),
                Poll::Ready(Ok(())) if !buffer.filled().is_empty() && linger.bytes_left > 0 => {
                    if linger.bytes_left == LINGER_BYTES {
                        linger.end = sim::time::sleep(LINGER_FOR_UPLOAD);
                    }
                    linger.bytes_left = linger.bytes_left.saturating_sub(buffer.filled().len());
                }
                // End of stream, a dead connection, or a peer that doesn't stop.
                Poll::Ready(_) => return Poll::Ready(Ok(())),
            }
        }
    }
}
