//! The DNS server of a node, at the address that `/etc/resolv.conf` names, as containers have one. Faults of names change or
//! delay its answers.

use super::sockets::node_at;
use super::udp::MARKS;
use crate::aliases;
use crate::machine::errno::Answer;
use crate::machine::here::Here;
use crate::machine::host::Host;
use bytes::Bytes;
use sim::net::socket::{Datagrams, Listener, Scope, Stream};
use std::future::poll_fn;
use std::net::{IpAddr, Ipv4Addr};
use std::rc::Rc;
use std::task::Poll;

pub(crate) const SERVER: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 11));
pub(crate) const RESOLV_CONF: &str = "nameserver 127.0.0.11\noptions ndots:0\n";

const PORT: u16 = 53;
/// How long resolvers may keep an answer, in seconds: as long as in Kubernetes.
const KEEP_S: u32 = 30;
/// The same in Docker.
const CONTAINER_KEEP_S: u32 = 600;
/// Without extensions, a datagram has 512 bytes.
const RECORDS_MOST: usize = 25;
/// Types of records.
const A: u16 = 1;
const PTR: u16 = 12;
const MX: u16 = 15;
const NO_SUCH_NAME: u8 = 3;

/// Starts the server, unless it runs.
pub(crate) fn start(host: &Rc<Host>) -> Answer<()> {
    if host.has_dns.replace(true) {
        return Ok(());
    }
    // Programs may have a DNS server of their own at the other addresses.
    let socket = Rc::new(Datagrams::open(Scope::Only(SERVER), PORT)?);
    let listener = Listener::open(Scope::Only(SERVER), PORT, 128)?;
    let names: Rc<[String]> = host.names.clone().into();
    let known = names.clone();
    host.run_beside(async move {
        loop {
            let query = poll_fn(|context| {
                socket.status(context.waker());
                socket.receive(false).map_or(Poll::Pending, Poll::Ready)
            });
            let (query, socket, names) = (query.await, socket.clone(), known.clone());
            // A late answer doesn't keep the others waiting.
            sim::task::spawn(Here::new(async move {
                if let Some(reply) = reply(&query.bytes, &names).await {
                    let _ = socket.send(reply.into(), MARKS, Some(SERVER), query.from);
                }
            }));
        }
    });
    host.run_beside(async move {
        loop {
            let stream = poll_fn(|context| {
                listener.status(context.waker());
                match listener.accept() {
                    Ok(Some(stream)) => Poll::Ready(stream),
                    _ => Poll::Pending,
                }
            });
            let (stream, names) = (stream.await, names.clone());
            sim::task::spawn(Here::new(async move { while serve(&stream, &names).await.is_some() {} }));
        }
    });
    Ok(())
}

/// Answers a query over TCP, where each message follows its length. `None` at the end.
async fn serve(stream: &Stream, names: &[String]) -> Option<()> {
    let length = read(stream, 2).await?;
    let query = read(stream, usize::from(u16::from_be_bytes(*length.first_chunk()?))).await?;
    let reply = reply(&query, names).await?;
    let length = u16::try_from(reply.len()).ok()?;
    stream.write(&mut [&length.to_be_bytes()[..], &reply].concat().into(), true).ok()
}

async fn read(stream: &Stream, length: usize) -> Option<Bytes> {
    poll_fn(|context| {
        let status = stream.status(context.waker());
        match status.received {
            received if received >= length => Poll::Ready(Some(stream.read(length))),
            _ if status.has_ended || status.has_failed => Poll::Ready(None),
            _ => Poll::Pending,
        }
    })
    .await
}

/// The reply to `query`; `None` if that isn't one.
async fn reply(query: &[u8], names: &[String]) -> Option<Vec<u8>> {
    let header = query.first_chunk::<12>()?;
    let (name, end) = question(query)?;
    let kind = u16::from_be_bytes(*query.get(end..)?.first_chunk()?);
    let mut found =
        if kind == PTR { pointer(&name, names).into_iter().collect() } else { addresses(&name).await };
    let code = if found.is_empty() { NO_SUCH_NAME } else { 0 };
    // Applications check that a user's domain takes mail. It is its own mail server, with the preference 10.
    if code == 0 && name.contains('.') {
        found.push((MX, vec![0, 10, 0xC0, 12]));
    }
    // A name without a record of the type that was asked for has an empty answer.
    found.retain(|(of, _)| *of == kind);
    let mut reply = header[..2].to_vec();
    reply.extend([0x80 | header[2] & 1, 0x80 | code, 0, 1, 0, found.len() as u8, 0, 0, 0, 0]);
    reply.extend(query.get(12..end + 4)?);
    for (kind, content) in found {
        // The name of the question, which is at byte 12.
        reply.extend([0xC0, 12]);
        reply.extend([kind, 1].map(u16::to_be_bytes).concat());
        reply.extend(if aliases::is_container() { CONTAINER_KEEP_S } else { KEEP_S }.to_be_bytes());
        reply.extend((content.len() as u16).to_be_bytes());
        reply.extend(content);
    }
    Some(reply)
}

/// The name that a query asks for, and the end of it in the query.
fn question(query: &[u8]) -> Option<(String, usize)> {
    let (mut labels, mut at) = (Vec::new(), 12);
    loop {
        let length = usize::from(*query.get(at)?);
        at += 1;
        if length == 0 {
            return Some((labels.join("."), at));
        }
        let label = query.get(at..at + length).filter(|_| length < 64)?;
        labels.push(String::from_utf8_lossy(label).to_lowercase());
        at += length;
    }
}

/// The records for the addresses that the node's resolver has for `name`, at most as many as fit into a datagram.
async fn addresses(name: &str) -> Vec<(u16, Vec<u8>)> {
    // An address isn't a name.
    if name.parse::<IpAddr>().is_ok() {
        return Vec::new();
    }
    if let Some(found) = sim::net::overlay::lookup(name).await {
        return found.iter().take(RECORDS_MOST).map(|ip| (A, ip.octets().to_vec())).collect();
    }
    let mut records = Vec::new();
    for target in aliases::resolve(name) {
        let host = format!("{target}:0");
        let found = sim::net::lookup_host(&host).await;
        records.extend(found.into_iter().flatten().filter_map(|address| match address.ip() {
            IpAddr::V4(ip) if node_at(ip).is_some_and(|node| aliases::is_hidden(node, &target)) => None,
            IpAddr::V4(ip) => Some((A, ip.octets().to_vec())),
            IpAddr::V6(_) => None,
        }));
    }
    records.truncate(RECORDS_MOST);
    records
}

/// The record for the name of an address, such as `1.0.0.10.in-addr.arpa`.
fn pointer(name: &str, names: &[String]) -> Option<(u16, Vec<u8>)> {
    let address: Vec<&str> = name.strip_suffix(".in-addr.arpa")?.rsplit('.').collect();
    let node = names.get(node_at(address.join(".").parse().ok()?)?)?;
    let labels = node.split('.').flat_map(|label| [&[label.len() as u8], label.as_bytes()].concat());
    Some((PTR, labels.chain([0]).collect()))
}

#[cfg(test)]
mod tests {
    use super::super::sockets::ip;
    use super::*;

    #[test]
    fn a_question_is_read_to_its_end() {
        let query = [&[0; 12][..], b"\x04Node\x011\0\0\x01\0\x01"].concat();
        assert_eq!(question(&query), Some(("node.1".to_owned(), 20)));
        assert_eq!(question(&query[..15]), None);
    }

    #[test]
    fn addresses_have_names() {
        let names = ["one".to_owned(), "two".to_owned()];
        assert_eq!(pointer("2.0.0.10.in-addr.arpa", &names), Some((PTR, b"\x03two\0".to_vec())));
        assert_eq!(pointer("9.0.0.10.in-addr.arpa", &names), None);
        assert_eq!(ip(1), Ipv4Addr::new(10, 0, 0, 2));
    }
}
