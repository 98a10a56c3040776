//! A replica's process: recovery, consensus, clients and blobs.
//!
//! A disk failure ends the process, because after a failed sync it is unknown what is durable; recovery sorts
//! that out. On a full disk the process waits for room first, and tells clients.
//!
//! If durable parts of the log are damaged, the replica may have forgotten a promise. It then only serves
//! blobs, which are verified by their hash, and doesn't vote.

mod arriving;
mod clients;
mod closed;
mod disk;
mod peers;
mod pending;
mod replica;
mod rest;
mod shared;
mod value;

use super::log::{self, Durability, Log, LogError, Snapshot};
use super::paxos::{Config, Durable, Members, Paxos, Replica as ReplicaId, Slot};
use super::protocol::{CLIENTS_PORT, PEERS_PORT, Response};
use super::state::{Batching, First, Limits, State};
use crate::blobs::{self, BLOBS_PORT, Blobs, store};
use crate::config::Agent;
use crate::records::OtherVersion;
use crate::{roles, rpc};
use peers::Peers;
use replica::Replica;
use shared::Shared;
use sim::history::Fact;
use sim::net::TcpListener;
use sim::stack::{Deployment, Process};
use sim::task;
use sim::time::Instant;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::mpsc;

/// Minimum interval between compactions of blobs.
const COMPACT_PAUSE_MIN: Duration = Duration::from_millis(10);

/// Settings of the queue.
#[derive(Clone, Copy)]
struct Settings {
    me: ReplicaId,
    replicas: u32,
    spares: u32,
    replace_after_ns: u64,
    durability: Durability,
    /// Limits that this replica applies to the state when it leads.
    limits: Limits,
    lease_ns: u64,
    election_timeout: Duration,
    own_write_first: bool,
    steps_down: bool,
    /// Maximum length of blobs that go through the log.
    inline_bytes_max: usize,
    /// Size at which segments of the log and of the blob store are closed.
    segment_bytes: u64,
    blob_segment_bytes: u64,
    compact_every: Duration,
    /// Bytes of log after which a snapshot is taken, and the size of its parts on the network.
    snapshot_bytes: usize,
    part_bytes: usize,
    /// Compacted slots that stay in memory for peers that lag a little.
    kept_slots: Slot,
    /// Chosen values per message to a replica that lags.
    learn_values_max: usize,
    /// Whether a leader confirms its leadership before each read.
    reads_confirmed: bool,
    /// Whether usage is billed.
    billed: bool,
}

/// Why a replica's process ended.
#[derive(Debug, thiserror::Error)]
enum ServeError {
    #[error("this node is not among the queue's")]
    NotAmongUs,
    #[error("of {replicas} replicas {spares} cannot be spares: somebody must vote")]
    NobodyVotes { replicas: u32, spares: u64 },
    #[error(transparent)]
    Log(#[from] LogError),
    #[error("the disk or a port failed: {0}")]
    Io(#[from] std::io::Error),
    #[error("a task of the replica ended")]
    Ended,
}

/// Runs a replica with its blob store until the process ends.
pub async fn serve(process: Process) {
    let agent = Agent::without_service(&process);
    serve_configured(process, agent).await;
}

/// Like [`serve`], with an agent for the configuration version.
pub(crate) async fn serve_configured(process: Process, agent: Arc<Agent>) {
    let replica = Arc::default();
    let Err(error) = run(&process, &agent, &replica).await else { return };
    tracing::error!(%error, "the queue's replica ends");
    sim::node::record(Fact::Note { text: format!("the queue's replica ends: {error}") });
    if let Some(why) = error.closes() {
        closed::stay(why, replica.get(), &agent).await;
        sim::node::restart();
        std::future::pending().await
    }
}

/// Runs a replica until a part fails. `replica` is set once it takes part.
async fn run(
    process: &Process,
    agent: &Arc<Agent>,
    replica: &Arc<OnceLock<Shared>>,
) -> Result<(), ServeError> {
    let settings = Settings::of(process)?;
    let deployment = &process.deployment;
    // Failures of background tasks end the process.
    let (failed, mut failures) = mpsc::unbounded_channel::<ServeError>();
    let recovered = match recover(settings).await {
        Err(error @ (LogError::Damaged { .. } | LogError::Hole(_))) => {
            let text = format!("{error}; this replica takes no part in the order any more");
            tracing::error!("{text}");
            sim::node::record(Fact::Note { text });
            None
        }
        recovered => Some(recovered?),
    };
    let empty = State::new();
    let state = recovered.as_ref().map_or(&empty, |(_, _, state)| state);
    let needed = state.needed_blobs().collect();
    let (store, writer) = store::Store::open(settings.durability, needed, state.as_of()).await?;
    let writer = writer.with_segment_bytes(settings.blob_segment_bytes);
    let blobs_port = TcpListener::bind(BLOBS_PORT).await?;
    supervise(&failed, async move { Ok(writer.run().await?) });
    supervise(&failed, {
        let store = store.clone();
        let agent = agent.clone();
        async move { Ok(blobs::serve(store, blobs_port, &agent).await?) }
    });
    task::spawn(blobs::compact(store.clone(), settings.compact_every));
    if let Some((log, durable, state)) = recovered {
        let blobs = Blobs::of_replica(deployment, settings.me as usize, store.clone());
        task::spawn(blobs::repair(store.clone(), blobs.clone()));
        let store = (store, blobs);
        supervise(
            &failed,
            take_part(
                settings,
                deployment.clone(),
                store,
                (log, durable, state),
                (failed.clone(), replica.clone()),
                agent.clone(),
            ),
        );
    }
    Err(failures.recv().await.unwrap_or(ServeError::Ended))
}

/// Runs a part of the process; its end ends the process.
fn supervise(
    failed: &mpsc::UnboundedSender<ServeError>,
    part: impl Future<Output = Result<(), ServeError>> + Send + 'static,
) {
    let failed = failed.clone();
    task::spawn(async move {
        let end = part.await.err().unwrap_or(ServeError::Ended);
        // The receiver is gone if another part failed first.
        let _ = failed.send(end);
    });
}

/// Loads the state from disk.
async fn recover(settings: Settings) -> Result<(Log, Durable, State), LogError> {
    match read_disk(settings).await {
        Err(LogError::Damaged { .. } | LogError::Hole(_)) if settings.durability == Durability::Memory => {
            // Without syncs nothing was ever durable, so gaps aren't damage: start from nothing.
            log::wipe().await?;
            read_disk(settings).await
        }
        result => result,
    }
}

async fn read_disk(settings: Settings) -> Result<(Log, Durable, State), LogError> {
    let snapshot = log::load_snapshot(settings.durability).await?;
    sim::sometimes!(snapshot.is_some(), "a replica starts from a snapshot");
    let slot = snapshot.as_ref().map_or(0, |snapshot| snapshot.slot);
    let (state, members) = match &snapshot {
        Some(Snapshot { slot, state }) => {
            read_snapshot(state).ok_or_else(|| OtherVersion(format!("the snapshot of slot {slot}")))?
        }
        None => (State::new(), None),
    };
    let mut durable = Durable::from_snapshot(slot, members);
    let log = Log::open(settings.durability, &mut durable).await?;
    if let Some((slot, _)) = durable.entries.iter().find(|(_, entry)| value::read(&entry.value).is_none()) {
        return Err(OtherVersion(format!("the entry of slot {slot}")).into());
    }
    Ok((log, durable, state))
}

/// Decodes a snapshot: the state and, if it contains them, the voters.
fn read_snapshot(bytes: &[u8]) -> Option<(State, Option<Members>)> {
    let (state, rest) = State::decode(bytes)?;
    let members = (!rest.is_empty()).then(|| postcard::from_bytes(rest).ok());
    match members {
        Some(None) => None,
        members => Some((state, members.flatten())),
    }
}

/// Runs the replica until something fails.
async fn take_part(
    settings: Settings,
    deployment: Arc<Deployment>,
    (store, blobs): (store::Store, Blobs),
    (log, durable, state): (Log, Durable, State),
    (failed, seat): (mpsc::UnboundedSender<ServeError>, Arc<OnceLock<Shared>>),
    agent: Arc<Agent>,
) -> Result<(), ServeError> {
    let (log_work, log_queue) = mpsc::unbounded_channel();
    let (saver, save_queue) = mpsc::unbounded_channel();
    let (arriving, arrivals) = mpsc::unbounded_channel();
    let peers_port = TcpListener::bind(PEERS_PORT).await?;
    let clients_port = TcpListener::bind(CLIENTS_PORT).await?;
    let now = Instant::now();
    let config = Config {
        me: settings.me,
        replicas: settings.replicas,
        spares: settings.spares,
        replace_after_ns: settings.replace_after_ns,
        election_timeout_ns: u64::try_from(settings.election_timeout.as_nanos()).unwrap_or(u64::MAX),
        own_write_first: settings.own_write_first,
        steps_down: settings.steps_down,
        learn_values_max: settings.learn_values_max,
    };
    let (applied, kept) = (durable.compacted, store.clone());
    let replica = Replica {
        settings,
        paxos: Paxos::recover(config, durable, sim::node::stream("paxos"), now.as_nanos()),
        state,
        peers: Peers::new(&deployment, settings.me, settings.election_timeout, settings.part_bytes),
        store,
        log: log_work,
        saver,
        clients: Default::default(),
        arriving,
        assembly: Default::default(),
        applied,
        members: None,
        records: Vec::new(),
        written: 0,
        chosen_bytes: 0,
        snapshot_bytes: 0,
        saving: false,
        stamped: now,
        digests: Default::default(),
        limits_proposed: false,
        closed: None,
        failed: failed.clone(),
    };
    let replica = seat.get_or_init(|| Shared::new(replica)).clone();
    replica.event(|_, _| ());
    rest::report(&deployment, replica.clone());
    supervise(&failed, arriving::keep_blobs(arrivals, blobs, replica.clone()));
    supervise(&failed, {
        let replica = replica.clone();
        let log = (log, settings.segment_bytes);
        async move { Ok(disk::write_log(log, log_queue, replica).await?) }
    });
    supervise(&failed, {
        let (replica, store) = (replica.clone(), kept);
        async move { Ok(disk::save_snapshots(settings.durability, store, save_queue, replica).await?) }
    });
    supervise(&failed, {
        let (replica, agent) = (replica.clone(), agent.clone());
        async move { Ok(peers::listen(peers_port, settings.replicas, replica, &agent).await?) }
    });
    supervise(&failed, {
        let replica = replica.clone();
        async move {
            let take = move |incoming| replica.client(incoming);
            Ok(rpc::listen(clients_port, agent.door(take, |reply| matches!(reply, Response::Overloaded)))
                .await?)
        }
    });
    replica.keep_time().await;
    Ok(())
}

impl Settings {
    fn of(process: &Process) -> Result<Self, ServeError> {
        let deployment = &process.deployment;
        let names: Vec<_> = deployment.of_role("queue").map(|node| node.name.as_str()).collect();
        let me = names.iter().position(|name| *name == process.node.name).ok_or(ServeError::NotAmongUs)?;
        let nanoseconds = |name| nanoseconds(deployment, name);
        let size = |name| usize::try_from(deployment.number(name)).unwrap_or(usize::MAX);
        let replicas = u32::try_from(names.len()).map_err(|_| ServeError::NotAmongUs)?;
        let spares = deployment.number("queue.spares");
        let votes = |spares: &u32| *spares < replicas;
        let few = u32::try_from(spares).ok().filter(votes);
        Ok(Self {
            me: u32::try_from(me).map_err(|_| ServeError::NotAmongUs)?,
            replicas,
            spares: few.ok_or(ServeError::NobodyVotes { replicas, spares })?,
            replace_after_ns: nanoseconds("queue.replace-after"),
            durability: match deployment.setting("queue.durability") {
                "memory" => Durability::Memory,
                _ => Durability::Disk,
            },
            limits: limits(deployment),
            lease_ns: nanoseconds("queue.lease"),
            election_timeout: deployment.duration("queue.election-timeout"),
            own_write_first: deployment.setting("queue.leader-write") == "first",
            steps_down: deployment.flag("queue.step-down"),
            inline_bytes_max: size("queue.inline-bytes-max"),
            segment_bytes: deployment.number("queue.segment-bytes"),
            blob_segment_bytes: deployment.number("queue.blob-segment-bytes"),
            compact_every: deployment.duration("queue.compact-every").max(COMPACT_PAUSE_MIN),
            snapshot_bytes: size("queue.snapshot-bytes"),
            part_bytes: size("queue.snapshot-part-bytes"),
            kept_slots: deployment.number("queue.kept-slots"),
            learn_values_max: size("queue.catch-up-values"),
            reads_confirmed: deployment.setting("queue.reads") == "confirmed",
            billed: deployment.of_role(roles::BILLING).next().is_some(),
        })
    }
}

fn nanoseconds(deployment: &Deployment, name: &str) -> u64 {
    u64::try_from(deployment.duration(name).as_nanos()).unwrap_or(u64::MAX)
}

/// The state's limits from the settings.
fn limits(deployment: &Deployment) -> Limits {
    Limits {
        waiting_max: deployment.number("queue.max-waiting"),
        first: match deployment.setting("queue.hands-out") {
            "newest-first" => First::Newest,
            _ => First::Oldest,
        },
        group_lock: deployment.flag("queue.group-lock"),
        deliveries_max: u32::try_from(deployment.number("queue.max-deliveries")).unwrap_or(u32::MAX),
        retention_ns: nanoseconds(deployment, "queue.retention"),
        batching: deployment.of_role(roles::USAGE).next().map(|_| Batching {
            lines_max: usize::try_from(deployment.number("usage.batch-lines")).unwrap_or(usize::MAX),
            wait_ns: nanoseconds(deployment, "usage.batch-wait"),
        }),
    }
}
