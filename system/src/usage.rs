//! Usage of each customer, in an eventually consistent store on equal nodes.
//!
//! The queue records a job's usage with the command that finishes it, in numbered batches ([`crate::queue`]),
//! which this tier collects. A batch never changes, and a node holds a set of batches. Storing one twice has
//! no effect, replicas agree when they hold the same set, and sums count each batch once. A counter would
//! need exactly-once delivery.
//!
//! The design follows Dynamo (DeCandia et al. 2007): N owners per batch (section 4.2), W acknowledgements per
//! write, hinted handoff (4.6), R replies per read with read repair (4.5), and anti-entropy by hashes (4.7).
//! A node that may have lost batches doesn't count towards R until it has caught up, since others rely on
//! what it acknowledged.

mod collect;
mod protocol;
mod reader;
mod repair;
mod ring;
mod store;

pub use crate::queue::ledgers::{BYTES_LEDGER, CPU_LEDGER};
pub use protocol::Key;
pub use reader::{Settled, Total, UsageError, UsageReader};

use crate::config::Agent;
use crate::queue::ledgers::{BILLED, in_ledgers};
use crate::queue::{Amounts, Line};
use crate::records;
use crate::rpc::{self, Incoming};
use bytes::Bytes;
use protocol::{Request, Response};
use ring::Ring;
use sim::history::Fact;
use sim::net::TcpListener;
use sim::stack::{Deployment, Process};
use sim::task;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use store::{Put, Store};
use tokio::sync::mpsc;

/// The tier's role.
pub const ROLE: &str = crate::roles::USAGE;
/// The tier's port.
pub const PORT: u16 = 74;

/// Timeout for a node's answer.
const TIMEOUT: Duration = Duration::from_millis(1_500);

/// Settings of the tier.
#[derive(Clone, Debug)]
struct Settings {
    nodes: Vec<String>,
    /// N: owners of each batch.
    copies: usize,
    /// W: durable copies before a batch counts as stored.
    write_acks: usize,
    /// R: owners of each batch that a read needs.
    read_acks: usize,
    /// Whether other nodes stand in for missing owners.
    hinted_handoff: bool,
    /// Whether a repeated batch is recognized by its number.
    idempotent: bool,
    /// Interval of anti-entropy.
    compare_every: Duration,
    /// Maximum lines per batch.
    batch_lines: u64,
    /// Batches per request to the queue, and to another node.
    collect_batches: u32,
    fetch_batches: usize,
    /// Batches per answer.
    answer_batches: usize,
    /// Batches per range, the unit of the first comparison. Equal on all nodes.
    range_batches: u64,
}

impl Settings {
    fn of(deployment: &Deployment) -> Self {
        let nodes: Vec<String> = deployment.of_role(ROLE).map(|node| node.name.clone()).collect();
        let at_most = |name, most: usize| {
            usize::try_from(deployment.number(name)).unwrap_or(usize::MAX).clamp(1, most.max(1))
        };
        let copies = at_most("usage.copies", nodes.len());
        Self {
            copies,
            write_acks: at_most("usage.write-acks", copies),
            read_acks: at_most("usage.read-acks", copies),
            hinted_handoff: deployment.flag("usage.hinted-handoff"),
            idempotent: deployment.flag("usage.idempotent-batches"),
            compare_every: deployment.duration("usage.compare-every"),
            batch_lines: deployment.number("usage.batch-lines"),
            collect_batches: u32::try_from(deployment.number("usage.collect-batches")).unwrap_or(u32::MAX),
            fetch_batches: usize::try_from(deployment.number("usage.fetch-batches")).unwrap_or(usize::MAX),
            answer_batches: usize::try_from(deployment.number("usage.answer-batches")).unwrap_or(usize::MAX),
            range_batches: deployment.number("usage.range-batches"),
            nodes,
        }
    }
}

/// Records that a bill contains a job's usage.
pub(crate) fn record_billed(line: &Line, period: u64) {
    for (ledger, amount) in in_ledgers(line.amounts) {
        let (account, id) = (line.id.client(), line.id);
        let ledger = format!("{BILLED}{ledger}");
        sim::node::record(Fact::Count { ledger, account, id, amount, position: period });
    }
}

/// Records that a client asks for an account's usage.
pub(crate) fn record_question(account: u32, question: u64) {
    for (ledger, _) in in_ledgers(Amounts::default()) {
        sim::node::record(Fact::AskTotal { ledger, account, question });
    }
}

/// Records the answer.
pub(crate) fn record_total(account: u32, question: u64, total: Amounts) {
    for (ledger, amount) in in_ledgers(total) {
        sim::node::record(Fact::Total { ledger, account, question, amount });
    }
}

/// Records an account's usage as stated in a period's bill.
pub(crate) fn record_invoice(account: u32, period: u64, total: Amounts) {
    for (ledger, amount) in in_ledgers(total) {
        let ledger = format!("{BILLED}{ledger}@{period}");
        sim::node::record(Fact::Total { ledger, account, question: period, amount });
    }
}

/// Serves until the process ends, or its disk or port fails.
pub(crate) async fn serve(process: Process, agent: Arc<Agent>) {
    if let Err(error) = run(&process, &agent).await {
        records::end("the usage node", &error).await;
    }
}

async fn run(process: &Process, agent: &Arc<Agent>) -> io::Result<()> {
    let settings = Arc::new(Settings::of(&process.deployment));
    let me = settings.nodes.iter().position(|name| *name == process.node.name);
    let me = me.ok_or_else(|| io::Error::other("this node is not of the tier"))?;
    let ring = Arc::new(Ring::new(&settings.nodes, settings.copies));
    let (store, damage) = Store::open().await?;
    if let Some(damage) = damage {
        // The other owners have the lost batches.
        sim::node::record(Fact::Note { text: damage });
    }
    let listener = TcpListener::bind(PORT).await?;
    let (failed, mut failures) = mpsc::unbounded_channel();
    let node = Arc::new(repair::Node::new(me, settings, ring, store, failed));
    let reporter = node.clone();
    crate::rest::report_now(&process.deployment, move || {
        vec![("batches of other nodes", reporter.store.hints().len(), 0)]
    });
    task::spawn(repair::hand_over(node.clone()));
    task::spawn(repair::compare(node.clone()));
    task::spawn(repair::catch_up(node.clone()));
    task::spawn(collect::run(node.clone(), process.deployment.clone()));
    task::spawn({
        let node = node.clone();
        let door = agent.door(
            move |incoming: Incoming<Request, Response>| {
                // One slow disk operation must not delay other requests.
                task::spawn(answer(node.clone(), incoming));
            },
            |reply| matches!(reply, Response::Unsure),
        );
        async move {
            let served = rpc::listen(listener, door);
            if let Err(error) = served.await {
                tracing::debug!(%error, "the port failed");
            }
        }
    });
    Err(failures.recv().await.unwrap_or_else(|| io::Error::other("a task ended")))
}

async fn answer(node: Arc<repair::Node>, incoming: Incoming<Request, Response>) {
    let Incoming { request, replier, .. } = incoming;
    let (from, request) = match request {
        Request::From { number, request } => (number, *request),
        request => (0, request),
    };
    let most = node.settings.answer_batches;
    let response = match request {
        Request::Put { key, lines, hint } => match node.keep(key, lines, hint).await {
            Some(Put::New | Put::There) => Response::Stored,
            Some(Put::ForAnother) => Response::Taken,
            // The process is ending.
            None => return,
        },
        Request::Get(keys) => Response::Batches(node.store.get(&keys)),
        Request::Fetch { key, from } => {
            node.fetch(vec![key], from).await;
            Response::Stored
        }
        Request::Compare { from, root } => {
            let stored = node.stored();
            if node.root(from) == root {
                node.agrees_with(from, stored);
                Response::Same
            } else {
                Response::Ranges(node.ranges(from))
            }
        }
        Request::Keys { from, ranges } => Response::Keys(node.keys(from, &ranges)),
        Request::Everything => {
            let (keys, until) = node.store.keys(from, most);
            Response::Keys(keys).until(until)
        }
        Request::Totals { .. } | Request::Ended { .. } | Request::Accounts if !node.store.is_sure() => {
            Response::Unsure
        }
        Request::Totals { accounts } => {
            let (parts, until) = node.store.parts(&accounts, from, most);
            Response::Parts(parts).until(until)
        }
        Request::Ended { from_ns, until_ns } => {
            let (keys, until) = node.store.ended(&(from_ns..until_ns), from, most);
            Response::Keys(keys).until(until)
        }
        // Only the outer one counts.
        Request::From { .. } => return,
        Request::Tell(keys) => {
            node.store.tell(&keys);
            Response::Stored
        }
        Request::Accounts => {
            let settled = node.is_settled();
            // Not needed before, and there may be a hundred thousand.
            let (accounts, last_ended_ns) = if settled { node.store.accounts() } else { Default::default() };
            Response::Accounts { accounts, last_ended_ns, settled }
        }
    };
    replier.reply(response, Bytes::new());
}
