//! A server of ZooKeeper's protocol. Its breaches spare the plain keys, which simpler rules judge.

use crate::store::{self, Store};
use crate::{NONE, Product};
use bytes::{Buf as _, BufMut as _, Bytes};
use sim::net::{TcpListener, TcpStream};
use std::collections::BTreeMap;
use std::io;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

pub(crate) const PRODUCT: Product = Product {
    law: "store",
    settings: &[
        ("workload.client", "zookeeper"),
        ("workload.keys", "2"),
        ("workload.converge", "3s"),
        ("workload.operations", "delete multi compare ephemeral watch"),
    ],
    serve: |process, breach| Box::pin(serve(breach, process.node.name == "server-3")),
    // Sessions and watches are rare operations.
    adapt: |plan, breach| {
        plan.workload.rate_per_s = 100.0;
        if breach == "moved-session-loses-watches" {
            store::add_faults(plan);
        }
    },
    breaches: &[
        ("second-create-wins", "a condition is ignored"),
        ("set-ignores-version", "a condition is ignored"),
        ("multi-ignores-version", "a condition is ignored"),
        ("missing-node-is-deleted", "a condition is ignored"),
        ("multi-always-refused", "a refusal has no reason"),
        ("delete-always-refused", "a refusal has no reason"),
        ("refused-multi-is-half-applied", "a failed write has an effect"),
        ("versions-are-not-counted", "a key has a wrong version"),
        ("session-reads-the-past", "the revision goes back"),
        ("session-lasts-a-tenth", "a lease ends too early"),
        ("close-keeps-nodes", "a key outlives its lease"),
        ("one-replica-keeps-expired-nodes", "a key outlives its lease"),
        ("session-never-expires", "a lease never ends"),
        ("watch-never-fires", "a watch reports progress too early"),
        ("moved-session-loses-watches", "a watch reports progress too early"),
        ("watch-fires-twice", "a watch repeats a change"),
        ("watch-names-another-node", "a watch gets another key"),
        ("watch-fires-at-once", "a watch invents a change"),
    ],
};

const CREATE: i32 = 1;
const DELETE: i32 = 2;
const GET_DATA: i32 = 4;
const SET_DATA: i32 = 5;
const GET_CHILDREN: i32 = 8;
const MULTI: i32 = 14;
const SET_WATCHES: i32 = 101;
const CLOSE: i32 = -11;

const NO_NODE: i32 = -101;
const BAD_VERSION: i32 = -103;
const NODE_EXISTS: i32 = -110;

struct Change {
    kind: i32,
    path: String,
    value: Option<String>,
    /// The version that it expects, or whether a new node is ephemeral.
    number: i32,
}

struct Session {
    breach: &'static str,
    is_third: bool,
    id: u64,
    timeout: Duration,
    /// By path, the revision after which it is watched.
    watches: BTreeMap<String, u64>,
}

fn text(body: &mut Bytes) -> String {
    let length = body.get_u32() as usize;
    String::from_utf8(body.split_to(length).to_vec()).unwrap()
}

fn block(bytes: &[u8]) -> Vec<u8> {
    [&u32::try_from(bytes.len()).unwrap().to_be_bytes(), bytes].concat()
}

fn reply(number: i32, zxid: u64, error: i32, body: &[u8]) -> Vec<u8> {
    block(&[&number.to_be_bytes()[..], &zxid.to_be_bytes(), &error.to_be_bytes(), body].concat())
}

async fn frame(stream: &mut TcpStream) -> io::Result<Bytes> {
    let mut body = vec![0; stream.read_u32().await? as usize];
    stream.read_exact(&mut body).await?;
    Ok(body.into())
}

fn change(kind: i32, body: &mut Bytes) -> Change {
    let (path, value) = (text(body), (kind != DELETE).then(|| text(body)));
    if kind == CREATE {
        let _permissions = (body.get_u64(), text(body), text(body));
    }
    Change { kind, path, value, number: body.get_i32() }
}

async fn serve(breach: &'static str, is_third: bool) {
    let listener = TcpListener::bind(2181).await.unwrap();
    while let Ok((stream, _)) = listener.accept().await {
        sim::task::spawn(converse(stream, breach, is_third));
    }
}

async fn converse(mut stream: TcpStream, breach: &'static str, is_third: bool) -> io::Result<()> {
    let mut hello = frame(&mut stream).await?.slice(12..);
    let (asked_ms, resumed) = (hello.get_u32(), hello.get_u64());
    let timeout = Duration::from_millis(asked_ms.into());
    let timeout = match breach {
        "session-never-expires" => timeout * 1_000,
        "session-lasts-a-tenth" => timeout / 10,
        _ => timeout,
    };
    let id = store::with(|store| {
        if resumed != 0 {
            return if store.leases.contains_key(&resumed) { resumed } else { 0 };
        }
        store.revision += 1;
        store.leases.insert(store.revision, store.now + timeout);
        store.revision
    });
    stream
        .write_all(&block(
            &[&[0; 4][..], &asked_ms.to_be_bytes(), &id.to_be_bytes(), &block(&[0; 16])].concat(),
        ))
        .await?;
    let mut session = Session { breach, is_third, id, timeout, watches: BTreeMap::new() };
    loop {
        let mut body = frame(&mut stream).await?;
        let (number, kind) = (body.get_i32(), body.get_i32());
        if matches!(kind, SET_DATA | MULTI) {
            store::dawdle().await;
        }
        let Some(answer) = store::with(|store| session.answer(store, number, kind, &mut body)) else {
            return Ok(());
        };
        stream.write_all(&answer).await?;
    }
}

impl Session {
    /// The due notifications and the reply; `None` if the session has ended.
    fn answer(&mut self, store: &mut Store, number: i32, kind: i32, body: &mut Bytes) -> Option<Vec<u8>> {
        *store.leases.get_mut(&self.id)? = store.now + self.timeout;
        let mut notices = self.notices(store);
        let (error, result) = match kind {
            GET_DATA => {
                return Some([notices, self.get(store, number, &text(body), body.get_u8() == 1)].concat());
            }
            GET_CHILDREN => {
                let nodes = self.nodes(store, store.revision, |path| path.starts_with("/hogwash/"));
                let names = nodes.iter().flat_map(|node| block(&node.key.as_bytes()["/hogwash/".len()..]));
                (0, u32::try_from(nodes.len()).unwrap().to_be_bytes().into_iter().chain(names).collect())
            }
            CREATE | DELETE | SET_DATA => (self.write(store, &[change(kind, body)]), Vec::new()),
            MULTI => {
                let mut changes = Vec::new();
                while let (kind @ 0.., ..) = (body.get_i32(), body.get_u8(), body.get_i32()) {
                    changes.push(change(kind, body));
                }
                let result = |error: i32| {
                    [&[255, 255, 255, 255, 0][..], &error.to_be_bytes(), &error.to_be_bytes()].concat()
                };
                match self.write(store, &changes) {
                    0 => (0, CREATE.to_be_bytes().to_vec()),
                    error => (0, [result(0), result(error)].concat()),
                }
            }
            SET_WATCHES if self.breach != "moved-session-loses-watches" => {
                let (after, count) = (body.get_u64(), body.get_u32());
                self.watches.extend((0..count).map(|_| (text(body), after)));
                (0, Vec::new())
            }
            CLOSE if self.breach == "close-keeps-nodes" => {
                (store.leases.remove(&self.id).map_or(-112, |_| 0), Vec::new())
            }
            CLOSE => {
                store.end(self.id);
                (0, Vec::new())
            }
            _ => (0, Vec::new()),
        };
        notices.extend(self.notices(store));
        Some([notices, reply(number, store.revision, error, &result)].concat())
    }

    fn notices(&mut self, store: &Store) -> Vec<u8> {
        let mut notices = Vec::new();
        self.watches.retain(|path, after| {
            let has_changed =
                store.changes.iter().any(|change| change.key == *path && change.revision > *after);
            let copies = match self.breach {
                "watch-fires-at-once" => 1,
                "watch-never-fires" => 0,
                "watch-fires-twice" => 2 * usize::from(has_changed),
                _ => has_changed.into(),
            };
            let path = if self.breach == "watch-names-another-node" { "/hogwash/other" } else { path };
            let event = [&3_i32.to_be_bytes()[..], &3_i32.to_be_bytes(), &block(path.as_bytes())].concat();
            notices.extend(reply(-1, u64::MAX, 0, &event).repeat(copies));
            copies == 0
        });
        notices
    }

    fn nodes(&self, store: &Store, revision: u64, wanted: impl Fn(&str) -> bool) -> Vec<store::Change> {
        let keeps = self.is_third && self.breach == "one-replica-keeps-expired-nodes";
        let kept = store.expired.iter().filter(|node| keeps && wanted(&node.key)).cloned();
        kept.chain(store.read(revision, &wanted)).collect()
    }

    fn get(&mut self, store: &Store, number: i32, path: &str, watches: bool) -> Vec<u8> {
        let lags = self.breach == "session-reads-the-past"
            && path.starts_with("/hogwash/c")
            && !sim::fault::are_over();
        let zxid = if lags { store.revision.saturating_sub(30) } else { store.revision };
        let Some(node) = self.nodes(store, zxid, |key| key == path).pop() else {
            return reply(number, zxid, NO_NODE, &[]);
        };
        if watches {
            self.watches.entry(path.to_owned()).or_insert(zxid);
        }
        let mut body = block(node.value.unwrap().as_bytes());
        [0, node.revision, 0, 0].into_iter().for_each(|field| body.put_u64(field));
        body.put_u32(if self.breach == "versions-are-not-counted" {
            0
        } else {
            node.version.try_into().unwrap()
        });
        reply(number, zxid, 0, &body)
    }

    /// Makes all `changes` or none, and returns the error. A refusal is a transaction too.
    fn write(&self, store: &mut Store, changes: &[Change]) -> i32 {
        let error = changes.iter().find_map(|change| self.conflict(store, change, changes.len() > 1));
        let made = match error {
            None => changes,
            Some(_) if self.breach == "refused-multi-is-half-applied" => &changes[..changes.len() - 1],
            Some(_) => &[],
        };
        let is_ephemeral = matches!(changes, [Change { kind: CREATE, number: 1, .. }]);
        store.revision += u64::from(made.is_empty());
        store.write(
            made.iter().map(|it| (it.path.clone(), it.value.clone())).collect(),
            if is_ephemeral { self.id } else { 0 },
        );
        error.unwrap_or(0)
    }

    fn conflict(&self, store: &Store, change: &Change, is_multi: bool) -> Option<i32> {
        let is_shared = ["/hogwash/x", "/hogwash/c"].iter().any(|prefix| change.path.starts_with(prefix));
        match (change.kind, store.get(&change.path), if is_shared { self.breach } else { NONE }) {
            (_, _, "multi-always-refused") if is_multi => Some(BAD_VERSION),
            (DELETE, _, "delete-always-refused") => Some(NO_NODE),
            (CREATE, None, _)
            | (CREATE, _, "second-create-wins")
            | (DELETE, None, "missing-node-is-deleted") => None,
            (CREATE, Some(_), _) => Some(NODE_EXISTS),
            (_, None, _) => Some(NO_NODE),
            (_, _, "set-ignores-version") if !is_multi => None,
            (_, _, "multi-ignores-version") if is_multi => None,
            (_, Some(node), _) => {
                u64::try_from(change.number).is_ok_and(|it| it != node.version).then_some(BAD_VERSION)
            }
        }
    }
}

#[test]
fn each_breach_of_zookeeper_is_caught() {
    PRODUCT.assert_breaches_are_caught();
}

#[test]
fn requests_without_an_answer_blame_no_sound_zookeeper() {
    PRODUCT.assert_holds_with(store::add_faults);
}
