//! The scout, which takes the place of all clients in the start that looks for a cluster.
//!
//! It sends nothing until the servers have connected to each other. Then it finds their open ports, greets each in the protocols
//! of the built-in clients, and tries to write a key.

use super::settings::{Endpoint, Login, Settings};
use super::wire::Wire;
use super::{Connection, Protocol, Trouble};
use futures_util::future::join_all;
use serde_json::{Value, json};
use sim::history::{Fact, NodeIndex};
use sim::net::tap::{self, Passage};
use sim::stack::Deployment;
use sim::time::{Instant, sleep, timeout};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

pub use super::settings::SCOUT as SETTING;

const POLL: Duration = Duration::from_millis(250);
/// Servers have formed their cluster once they have opened no new kind of connection for this long.
const QUIET: Duration = Duration::from_secs(3);
/// The longest wait for their connections.
const CONNECTING: Duration = Duration::from_secs(45);
const GREETING: Duration = Duration::from_secs(1);
const WRITING: Duration = Duration::from_secs(3);
/// The pauses before each round of greetings and writes, in seconds.
const PAUSES: [u64; 7] = [0, 1, 2, 4, 8, 12, 16];
/// The rounds after which the scout leaves servers that speak none of its protocols.
const ROUNDS_LEAST: usize = 3;
/// The pauses while a member doesn't answer yet where its peer has taken a write. It may still copy that one's data.
const LATE_PAUSES: [u64; 22] = [4; 22];
/// PostgreSQL's question whether the server has TLS.
const SSL_REQUEST: [u8; 8] = [0, 0, 0, 8, 4, 210, 22, 47];
/// The key of the [`Report`] in [`Fact::Discover`].
const REPORT: &str = "scout";

/// The settings of the scout.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Orders {
    /// Sets of roles that may be peers. It waits until the nodes of each set are connected.
    pub alike: Vec<Vec<String>>,
    /// The roles whose ports it tries.
    pub roles: Vec<String>,
    /// The ports that it tries, beside those that programs connect to and the usual ones of its protocols.
    pub ports: Vec<u16>,
    /// The users that the system's files name.
    pub users: Vec<String>,
    /// Their passwords.
    pub passwords: Vec<String>,
    /// Their databases.
    pub databases: Vec<String>,
}

/// An open port.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Port {
    /// The role that listens.
    pub role: String,
    /// Its number.
    pub number: u16,
    /// The built-in client whose protocol it speaks.
    pub client: Option<String>,
    /// Why the last write failed; `None` if it was confirmed, or none was tried.
    pub error: Option<String>,
}

/// What the scout has found.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Report {
    /// When it stopped waiting for the servers' connections. What they log later may be about its greetings.
    pub begun_ns: u64,
    /// The open ports. It looks for none if no set of roles has connected.
    pub ports: Vec<Port>,
    /// The client that has made a write, and its login, as [`Orders::logins`] numbers them.
    pub writer: Option<(String, usize)>,
}

impl Orders {
    /// The value of [`SETTING`].
    pub fn text(&self) -> String {
        json!([self.alike, self.roles, self.ports, self.users, self.passwords, self.databases]).to_string()
    }

    /// Those of a run that has a scout.
    pub fn of(deployment: &Deployment) -> Option<Self> {
        let (alike, roles, ports, users, passwords, databases) =
            serde_json::from_str(deployment.setting(SETTING)).ok()?;
        Some(Self { alike, roles, ports, users, passwords, databases })
    }

    /// The user, password and database of each login that `client` tries.
    pub fn logins(&self, client: &str) -> Vec<[String; 3]> {
        let with = |own: &[String], usual: &[&str]| {
            let further = usual.iter().filter(|word| !own.iter().any(|one| one == *word));
            Vec::from_iter(own.iter().cloned().chain(further.map(|word| (*word).to_owned())))
        };
        let (users, databases) = match Protocol::of(client) {
            Some(Protocol::Postgres) => {
                (with(&self.users, &["postgres", "root"]), with(&self.databases, &["postgres"]))
            }
            Some(Protocol::Mysql) => {
                (with(&self.users, &["root"]), with(&self.databases, &["test", "mysql"]))
            }
            Some(Protocol::S3) => (with(&self.users, &[""]), with(&[], &[""])),
            _ => (with(&[], &[""]), with(&[], &[""])),
        };
        let mut logins = Vec::new();
        for database in &databases {
            for password in with(&self.passwords, &[""]) {
                logins.extend(users.iter().map(|user| [user, &password, database].map(String::clone)));
            }
        }
        logins
    }
}

impl Report {
    /// The one that `fact` has.
    pub fn of(fact: &Fact) -> Option<Self> {
        let Fact::Discover { settings } = fact else { return None };
        let found = serde_json::from_str::<Value>(settings).ok()?.get_mut(REPORT)?.take();
        let (begun_ns, ports, writer): (_, Vec<_>, _) = serde_json::from_value(found).ok()?;
        let port = |(role, number, client, error)| Port { role, number, client, error };
        Some(Self { begun_ns, ports: ports.into_iter().map(port).collect(), writer })
    }

    /// Whether `role` speaks no known protocol yet, although a peer has taken a write on the port with this `number`.
    fn misses(&self, orders: &Orders, role: &String, number: u16) -> bool {
        let mut speaking = self.ports.iter().filter(|port| port.client.is_some());
        let is_peer = |other| orders.alike.iter().any(|set| set.contains(role) && set.contains(other));
        speaking.clone().all(|port| port.role != *role)
            && speaking.any(|port| port.number == number && port.error.is_none() && is_peer(&port.role))
    }

    fn fact(&self) -> Fact {
        let ports = self.ports.iter().map(|port| json!([port.role, port.number, port.client, port.error]));
        let report = json!([self.begun_ns, Value::from_iter(ports), self.writer]);
        Fact::Discover { settings: json!({ REPORT: report }).to_string() }
    }
}

/// The caller, the callee and the port of each connection between two programs.
type Links = BTreeSet<(NodeIndex, NodeIndex, u16)>;

/// Follows `orders`, and records the [`Report`].
pub async fn scout(deployment: &Deployment, orders: &Orders) {
    let links = await_peers(deployment, orders).await;
    let mut report = Report { begun_ns: Instant::now().as_nanos(), ..Report::default() };
    let usual =
        [Protocol::Redis, Protocol::Postgres, Protocol::Mysql, Protocol::S3].map(|it| it.about().port);
    let called = links.iter().flatten().map(|(.., port)| *port);
    let numbers = BTreeSet::from_iter(orders.ports.iter().copied().chain(usual).chain(called));
    let nodes = deployment.nodes.iter().filter(|node| orders.roles.contains(&node.role));
    let mut closed = Vec::from_iter(nodes.flat_map(|node| {
        numbers.iter().map(|port| (node.role.clone(), Endpoint { node: node.name.clone(), port: *port }))
    }));
    let mut endpoints = Vec::new();
    for (round, pause) in (1..).zip(PAUSES.into_iter().chain(LATE_PAUSES)).filter(|_| links.is_some()) {
        sleep(Duration::from_secs(pause)).await;
        let answers = join_all(closed.iter().map(|(_, endpoint)| greet(endpoint))).await;
        for ((role, endpoint), answer) in std::mem::take(&mut closed).into_iter().zip(answers) {
            let Ok(protocol) = answer else {
                closed.push((role, endpoint));
                continue;
            };
            let client = protocol.map(|protocol| protocol.about().name.to_owned());
            if let Some(index) = endpoints.iter().position(|known| *known == endpoint) {
                report.ports[index].client = client;
            } else {
                report.ports.push(Port { role, number: endpoint.port, client, error: None });
                endpoints.push(endpoint);
            }
        }
        write_all(deployment, orders, &endpoints, &mut report).await;
        let has_client = report.ports.iter().any(|port| port.client.is_some());
        let is_late = |(role, endpoint): &(String, Endpoint)| report.misses(orders, role, endpoint.port);
        // A member may open its port long before it answers there.
        let open = report.ports.iter().map(|port| port.role.clone()).zip(endpoints.iter().cloned());
        closed.extend(Vec::from_iter(open.filter(|one| is_late(one) && !closed.contains(one))));
        let is_over = match report.writer {
            Some(_) => !closed.iter().any(is_late),
            None => round >= if has_client { PAUSES.len() } else { ROUNDS_LEAST },
        };
        if is_over {
            break;
        }
    }
    sim::node::record(report.fact());
}

/// The connections among programs, once they join the nodes of each set or the time is up; `None` if no set has any.
async fn await_peers(deployment: &Deployment, orders: &Orders) -> Option<Links> {
    let heard = Arc::new(Mutex::new(Links::new()));
    let hearing = heard.clone();
    tap::listen(move |written| {
        if written.caller != written.callee {
            let mut links = hearing.lock().unwrap_or_else(PoisonError::into_inner);
            links.insert((written.caller, written.callee, written.port));
        }
        Passage::Pass
    });
    let nodes_of = |roles: &Vec<String>| {
        let own = (0..).zip(&deployment.nodes).filter(|(_, node)| roles.contains(&node.role));
        Vec::from_iter(own.map(|(index, _)| NodeIndex(index)))
    };
    let sets = Vec::from_iter(orders.alike.iter().map(nodes_of));
    let (begun, mut changed, mut links) = (Instant::now(), Instant::now(), Links::new());
    loop {
        sleep(POLL).await;
        let now = heard.lock().unwrap_or_else(PoisonError::into_inner).clone();
        if now != links {
            (links, changed) = (now, Instant::now());
        }
        let joined = |nodes: &Vec<NodeIndex>| {
            let own = links.iter().filter(|(from, to, _)| nodes.contains(from) && nodes.contains(to));
            BTreeSet::from_iter(own.flat_map(|(from, to, _)| [*from, *to])).len()
        };
        if sets.iter().all(|nodes| joined(nodes) == nodes.len()) && changed.elapsed() >= QUIET {
            return Some(links);
        } else if begun.elapsed() >= CONNECTING {
            return sets.iter().any(|nodes| joined(nodes) > 0).then_some(links);
        }
    }
}

/// The protocol that `endpoint` speaks, if a built-in client has it. Fails if its port is closed.
async fn greet(endpoint: &Endpoint) -> std::io::Result<Option<Protocol>> {
    let answer_to = async |greeting: Vec<u8>| {
        let mut wire =
            timeout(GREETING, Wire::connect_plainly(endpoint)).await.map_err(|_| io_timeout())??;
        let mut answer = Vec::new();
        let hearing = async {
            if !greeting.is_empty() {
                wire.send(greeting).await?;
            }
            while answer.len() < 4096 {
                answer.extend(wire.some().await?);
            }
            std::io::Result::Ok(())
        };
        let _ = timeout(GREETING, hearing).await;
        std::io::Result::Ok(answer)
    };
    let request = format!("GET / HTTP/1.1\r\nHost: {}:{}\r\n\r\n", endpoint.node, endpoint.port);
    let greetings =
        [Vec::new(), b"*1\r\n$4\r\nPING\r\n".to_vec(), SSL_REQUEST.to_vec(), request.into_bytes()];
    let answers = join_all(greetings.map(answer_to)).await;
    let answers = answers.into_iter().collect::<std::io::Result<Vec<_>>>()?;
    Ok(protocol_of([0, 1, 2, 3].map(|index| &answers[index][..])))
}

fn io_timeout() -> std::io::Error {
    std::io::ErrorKind::TimedOut.into()
}

/// The protocol of a server with these answers to silence, to a ping of Redis, to [`SSL_REQUEST`], and to a request of HTTP.
fn protocol_of([unasked, ping, ssl, http]: [&[u8]; 4]) -> Option<Protocol> {
    let page = String::from_utf8_lossy(http).to_ascii_lowercase();
    let signs = ["x-amz-request-id", "<error><code>", "<listallmybucketsresult"];
    match (unasked, ping, ssl) {
        // The first packet has the number 0, and begins with the version of the protocol.
        ([_, _, 0, 0, 10, ..], ..) => Some(Protocol::Mysql),
        ([], [b'+' | b'-', b'A'..=b'Z', .., b'\r', b'\n'], _) => Some(Protocol::Redis),
        ([], _, b"S" | b"N") => Some(Protocol::Postgres),
        _ if page.starts_with("http/") && signs.iter().any(|sign| page.contains(sign)) => Some(Protocol::S3),
        _ => None,
    }
}

/// Tries a write at each port of `report` that has a client. Once a login has worked, no other is tried.
async fn write_all(deployment: &Deployment, orders: &Orders, endpoints: &[Endpoint], report: &mut Report) {
    for (port, endpoint) in report.ports.iter_mut().zip(endpoints) {
        let Some((client, protocol)) = port.client.as_ref().and_then(|it| Some((it, Protocol::of(it)?)))
        else {
            continue;
        };
        let is_open = |index: &usize| report.writer.as_ref().is_none_or(|(_, known)| known == index);
        let logins = orders.logins(client).into_iter().enumerate().filter(|(index, _)| is_open(index));
        let mut failure: Option<Trouble> = None;
        for (index, [user, password, database]) in Vec::from_iter(logins) {
            let login = Login { user, password, database };
            let settings = Settings { login, ..Settings::as_of(deployment, protocol) };
            let write = async { Connection::open(&settings, endpoint).await?.set("scout", "1").await };
            let late = |_| Trouble::unknown("it doesn't answer in time");
            let Err(trouble) = timeout(WRITING, write).await.map_err(late).flatten() else {
                report.writer.get_or_insert((client.clone(), index));
                failure = None;
                break;
            };
            // A server that has let the scout in says more than one that hasn't. The first login is the likeliest.
            let is_refusal = |trouble: &Trouble| matches!(trouble, Trouble::Refused { .. });
            if failure.as_ref().is_none_or(|first| is_refusal(first) && !is_refusal(&trouble)) {
                failure = Some(trouble);
            }
        }
        port.error = failure.map(|trouble| trouble.why().trim().to_owned());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_protocol_is_told_by_its_answers() {
        let bad_request = b"HTTP/1.1 400 Bad Request\r\n\r\n";
        let denied = b"HTTP/1.1 403 Forbidden\r\n\r\n<Error><Code>AccessDenied</Code></Error>";
        let hello = b"\x4a\0\0\0\x0a8.4.0\0";
        assert_eq!(
            protocol_of([b"", b"-NOAUTH Authentication required.\r\n", b"", b""]),
            Some(Protocol::Redis)
        );
        assert_eq!(protocol_of([b"", b"", b"N", b""]), Some(Protocol::Postgres));
        assert_eq!(protocol_of([hello; 4]), Some(Protocol::Mysql));
        assert_eq!(protocol_of([b"", bad_request, bad_request, denied]), Some(Protocol::S3));
        assert_eq!(protocol_of([b"", bad_request, bad_request, b"HTTP/1.1 200 OK\r\n\r\n"]), None);
        assert_eq!(protocol_of([b"+OK POP3 ready\r\n"; 4]), None);
    }
}
