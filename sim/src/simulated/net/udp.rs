//! Datagram sockets.

use super::bound::{Place, Scope};
use super::datagram::{Datagram, MARKS, Socket};
use super::{Peer, address};
use crate::history::NodeIndex;
use crate::simulated::kernel::{self, Kernel};
use crate::simulated::names::{self, Address};
use bytes::Bytes;
use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::task::Poll;

/// Sends and receives datagrams at a port; dropping it closes the port.
#[derive(Debug)]
pub struct UdpSocket {
    pub(super) node: NodeIndex,
    pub(super) place: Place,
}

impl UdpSocket {
    /// Opens `port` on this node for datagrams; 0 is any free one.
    ///
    /// # Errors
    /// `AddrInUse` if it is open already.
    #[expect(clippy::unused_async, reason = "the live world's waits")]
    pub async fn bind(port: u16) -> io::Result<Self> {
        let node = kernel::current();
        kernel::with(|kernel| {
            kernel.may_open(node)?;
            Ok(Self { node, place: kernel.net.host(node).sockets.open(port, Socket::default())? })
        })
    }

    /// Opens `port` at the addresses of `scope`, where others may receive already.
    pub(super) fn share(port: u16, scope: Scope) -> io::Result<Self> {
        let node = kernel::current();
        kernel::with(|kernel| {
            kernel.may_open(node)?;
            Ok(Self { node, place: kernel.net.host(node).sockets.share(port, scope, Socket::default()) })
        })
    }

    /// The node's address and the port.
    ///
    /// # Errors
    /// Only in the live world.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(address::of(self.node, self.place.port))
    }

    /// Sends `bytes` to `port` of `node`. They may get lost.
    ///
    /// # Errors
    /// `NotFound` for an unknown name, `InvalidInput` if the bytes don't fit into a datagram.
    pub async fn send_to(&self, bytes: Bytes, node: &str, port: u16) -> io::Result<()> {
        let to = names::lookup(node).await?;
        kernel::with(|kernel| {
            self.send_through(kernel, (bytes, MARKS, false), self.local_addr()?, (to, address::to(to, port)))
        })
    }

    /// Connects to `port` of `node`: [`UdpSocket::send`] sends there, and only its datagrams are received.
    ///
    /// # Errors
    /// `NotFound` for an unknown name.
    pub async fn connect(&self, node: &str, port: u16) -> io::Result<()> {
        let to = names::lookup(node).await?;
        self.with(|socket| socket.peer = Some((to, address::to(to, port))))
    }

    /// Calls `use_it` with its state in the network.
    pub(super) fn with<T>(&self, use_it: impl FnOnce(&mut Socket) -> T) -> io::Result<T> {
        kernel::with(|kernel| {
            let socket = kernel.net.host(self.node).sockets.get(self.place);
            Ok(use_it(socket.ok_or(io::ErrorKind::NotConnected)?))
        })
    }

    /// Sends `bytes` to the connected node. They may get lost.
    ///
    /// # Errors
    /// `NotConnected` before [`UdpSocket::connect`], `ConnectionRefused` if an earlier datagram found no socket at that port,
    /// `InvalidInput` if the bytes don't fit into a datagram.
    #[expect(clippy::unused_async, reason = "the live world's waits")]
    pub async fn send(&self, bytes: Bytes) -> io::Result<()> {
        let (refused, peer) = self.with(|socket| (std::mem::take(&mut socket.refused), socket.peer))?;
        if refused {
            return Err(io::ErrorKind::ConnectionRefused.into());
        }
        let peer = peer.ok_or(io::ErrorKind::NotConnected)?;
        kernel::with(|kernel| self.send_through(kernel, (bytes, MARKS, false), self.local_addr()?, peer))
    }

    pub(super) fn send_through(
        &self,
        kernel: &mut Kernel,
        (bytes, marks, is_in_order): (Bytes, [u8; 2], bool),
        from: SocketAddr,
        (to, target): (Address, SocketAddr),
    ) -> io::Result<()> {
        if bytes.len() > 65_507 {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, "a datagram holds at most 65507 bytes"));
        }
        kernel.alive(self.node)?;
        let Address::Node(to) = to else { return Ok(()) };
        let datagram = Datagram {
            nodes: [self.node, to],
            addresses: [from, target],
            marks,
            bytes,
            refuses: false,
            is_in_order,
        };
        kernel.net.send_datagram(&mut kernel.event_queue, &datagram);
        Ok(())
    }

    /// Waits for the next datagram of the connected node.
    ///
    /// # Errors
    /// `ConnectionRefused` if an earlier datagram found no socket at its port; if this port was closed.
    pub async fn recv(&self) -> io::Result<Bytes> {
        self.recv_from().await.map(|(bytes, _)| bytes)
    }

    /// Waits for the next datagram. Returns it with its sender.
    ///
    /// # Errors
    /// If the port was closed, and those of [`UdpSocket::recv`].
    pub async fn recv_from(&self) -> io::Result<(Bytes, Peer)> {
        poll_fn(|context| {
            if self.with(|socket| std::mem::take(&mut socket.refused))? {
                return Poll::Ready(Err(io::ErrorKind::ConnectionRefused.into()));
            }
            kernel::with(|kernel| {
                if let Some(datagram) = super::datagram::read(kernel, self.node, self.place) {
                    let node = kernel.node(datagram.nodes[0]).plan.name.clone();
                    return Poll::Ready(Ok((
                        datagram.bytes,
                        Peer { node, port: datagram.addresses[0].port() },
                    )));
                }
                if let Some(socket) = kernel.net.host(self.node).sockets.get(self.place) {
                    socket.waker = Some(context.waker().clone());
                }
                Poll::Pending
            })
        })
        .await
    }
}

impl Drop for UdpSocket {
    fn drop(&mut self) {
        kernel::try_with(|kernel| kernel.net.host(self.node).sockets.remove(self.place));
    }
}
