//! The network API: streams, listeners and datagrams, named like tokio's.

pub(crate) mod address;
mod bound;
pub(crate) mod capture;
mod chunks;
mod connection;
mod connections;
mod datagram;
mod handshake;
mod keepalive;
mod link;
mod listener;
mod network;
pub mod overlay;
mod ports;
pub mod socket;
mod stream;
pub mod tap;
mod transport;
mod udp;
mod window;

pub use crate::peer::{Keepalive, Peer};
pub use listener::TcpListener;
pub use stream::{OwnedReadHalf, OwnedWriteHalf, TcpStream};
pub use udp::UdpSocket;

pub(crate) use connections::Token;
pub(crate) use link::LinkEffect;
pub(crate) use network::{NetEvent, Network};

use super::kernel::Kernel;
use super::names::{self, Address};
use crate::history::NodeIndex;
use std::io;
use std::net::{IpAddr, SocketAddr};

/// Resolves `host`, a name and a port such as `queue-1:80`. The name of a role, such as `queue`, has the addresses of all its
/// nodes.
///
/// # Errors
/// `NotFound` for an unknown name, `InvalidInput` without a port.
pub async fn lookup_host(host: &str) -> io::Result<impl Iterator<Item = SocketAddr>> {
    let (name, port) = crate::peer::split(host)?;
    let given = name.parse::<IpAddr>().ok();
    let found = names::lookup_all(name).await?;
    Ok(found.into_iter().map(move |found| match given {
        Some(address) if found == Address::Nobody => SocketAddr::new(address, port),
        _ => address::to(found, port),
    }))
}

/// Processes a network event.
pub(crate) fn process_event(kernel: &mut Kernel, event: NetEvent) {
    kernel.net.process(&mut kernel.event_queue, event);
}

/// The host of `node` lost power.
pub(crate) fn host_lost(kernel: &mut Kernel, node: NodeIndex) {
    kernel.net.host_lost(&mut kernel.event_queue, node);
}

/// The host of `node` has power again.
pub(crate) fn host_restored(kernel: &mut Kernel, node: NodeIndex) {
    kernel.net.host_restored(node);
}

/// The process of `node` ended; its host keeps running.
pub(crate) fn process_ended(kernel: &mut Kernel, node: NodeIndex) {
    kernel.net.process_ended(&mut kernel.event_queue, node);
}
