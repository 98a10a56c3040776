//! Addresses: the first node is 10.0.0.1 and fd00::a00:1, the next 10.0.0.2 and fd00::a00:2, and so on.
//!
//! The second byte counts how often a node has changed its address. The addresses of services are in 10.250.0.0/16. A node that
//! stands in for the internet may have 11 as its first byte. A role's key `address` replaces all of that.

use crate::history::NodeIndex;
use crate::plan::Plan;
use crate::simulated::names::Address;
use std::cell::{Cell, RefCell};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

const FIRST: u32 = u32::from_be_bytes([10, 0, 0, 1]);
/// The first half of the IPv6 addresses, which end with the IPv4 address.
const V6: u128 = 0xfd00 << 112;

/// After this many changes, a node has its first address again.
const CHANGES: u32 = 200;

thread_local! {
    /// By node, how often it has changed its address. Each world has its own thread.
    static CHANGED: RefCell<Vec<u32>> = const { RefCell::new(Vec::new()) };
    static PUBLIC: Cell<Option<NodeIndex>> = const { Cell::new(None) };
    /// The addresses that the plan fixes. A node sends from its first.
    static FIXED: RefCell<Vec<(NodeIndex, Ipv4Addr)>> = const { RefCell::new(Vec::new()) };
}

/// Gives the nodes of `plan` the addresses that their roles name. A node whose usual address is among them moves to 10.249.0.0/16.
pub(crate) fn fix(plan: &Plan) {
    let mut fixed = Vec::new();
    for (index, node) in (0..).zip(&plan.nodes) {
        let own = plan.settings.get(&format!("{}.{}", node.role, crate::stack::ADDRESS));
        let own = own.into_iter().flat_map(|words| words.split_whitespace());
        fixed.extend(own.filter_map(|word| Some((NodeIndex(index), word.parse::<Ipv4Addr>().ok()?))));
    }
    let displaced = fixed.iter().filter_map(|(_, address)| address.to_bits().checked_sub(FIRST));
    let displaced = Vec::from_iter(displaced.filter(|index| (*index as usize) < plan.nodes.len()));
    for node in displaced.into_iter().map(NodeIndex) {
        if fixed.iter().all(|(own, _)| *own != node) {
            fixed.push((node, Ipv4Addr::from_bits(FIRST + (249 << 16) + node.0)));
        }
    }
    FIXED.set(fixed);
}

fn fixed(is_it: impl Fn(&(NodeIndex, Ipv4Addr)) -> bool) -> Option<(NodeIndex, Ipv4Addr)> {
    FIXED.try_with(|fixed| fixed.borrow().iter().copied().find(is_it)).ok().flatten()
}

/// Gives `node` an address that programs take for a public one. Like all others, it exists only in the simulation.
///
/// The ranges for documentation wouldn't do: libraries that refuse private addresses refuse those too.
pub fn make_public(node: NodeIndex) {
    PUBLIC.set(Some(node));
}

/// Gives `node` its next address.
pub(super) fn change(node: NodeIndex) {
    CHANGED.with_borrow_mut(|changed| {
        let index = node.0 as usize;
        changed.resize(changed.len().max(index + 1), 0);
        changed[index] = (changed[index] + 1) % CHANGES;
    });
}

/// The present address of `node`.
pub(super) fn v4_of(node: NodeIndex) -> Ipv4Addr {
    if let Some((_, address)) = fixed(|(own, _)| *own == node) {
        return address;
    }
    let changes = CHANGED.try_with(|changed| changed.borrow().get(node.0 as usize).copied());
    let first = FIRST + (u32::from(PUBLIC.get() == Some(node)) << 24);
    Ipv4Addr::from_bits(
        first.saturating_add(node.0).saturating_add(changes.ok().flatten().unwrap_or(0) << 16),
    )
}

/// The node that has `address` now, if the world has that many nodes.
pub fn node_at(address: Ipv4Addr) -> Option<NodeIndex> {
    if let Some((node, _)) = fixed(|(_, own)| *own == address) {
        return Some(node);
    }
    let node = NodeIndex(address.to_bits().checked_sub(FIRST)? & 0xFFFF);
    (v4_of(node) == address).then_some(node)
}

/// The address of the service with this `number`, which no node has.
pub fn service_address(number: u16) -> Ipv4Addr {
    Ipv4Addr::from_bits(u32::from_be_bytes([10, 250, 0, 1]) + u32::from(number))
}

/// Whether `address` belongs to the simulated network, 10.0.0.0/8 or fd00::/96.
pub(crate) fn is_simulated(address: IpAddr) -> bool {
    v4(address).is_some_and(|address| address.octets()[0] == 10)
}

/// The address of `port` on `node`.
pub(crate) fn of(node: NodeIndex, port: u16) -> SocketAddr {
    SocketAddr::new(v4_of(node).into(), port)
}

/// Like [`of`]; an address that no node has for nobody.
pub(crate) fn to(to: Address, port: u16) -> SocketAddr {
    match to {
        Address::Node(node) => of(node, port),
        Address::Nobody => of(NodeIndex(u32::from(u16::MAX)), port),
    }
}

/// The node with this `address`, seen from `asker`; `None` if there is none.
pub(crate) fn node(address: IpAddr, asker: NodeIndex, count: usize) -> Option<NodeIndex> {
    if address.is_loopback() || address.is_unspecified() {
        return Some(asker);
    }
    node_at(v4(address)?).filter(|node| (node.0 as usize) < count)
}

/// The address from which `node` calls `to`, in the same family.
pub(crate) fn source(node: NodeIndex, to: IpAddr) -> IpAddr {
    let own = v4_of(node);
    match to {
        IpAddr::V4(to) if to.is_loopback() => Ipv4Addr::LOCALHOST.into(),
        IpAddr::V6(to) if to.is_loopback() => to.into(),
        IpAddr::V4(_) => own.into(),
        IpAddr::V6(_) => Ipv6Addr::from_bits(V6 | u128::from(own.to_bits())).into(),
    }
}

/// The IPv4 address that `address` is, or stands for.
fn v4(address: IpAddr) -> Option<Ipv4Addr> {
    match address {
        IpAddr::V4(address) => Some(address),
        IpAddr::V6(address) if address.to_bits() >> 32 == V6 >> 32 => {
            Some(Ipv4Addr::from_bits(u32::try_from(address.to_bits() & u128::from(u32::MAX)).ok()?))
        }
        IpAddr::V6(address) => address.to_ipv4_mapped(),
    }
}
