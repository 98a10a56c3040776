//! A durable FIFO queue on 2f+1 replicas that survives f failures; with spares, f at a time.

pub mod client;
pub(crate) mod ledgers;
pub mod log;
pub mod paxos;
pub mod protocol;
pub mod server;
pub mod state;

pub use client::{Depth, Enqueued, JobStatus, Lease, NewJob, Outcome, QueueClient, QueueError};
pub use server::serve;
pub(crate) use server::serve_configured;
pub use state::{Amounts, Batch, Line};

use sim::history::Id;
use sim::stack::{Setting, SettingKind};

/// A job's lease as histories name it.
pub(crate) fn lease_name(job: Id) -> String {
    // Like `format!`, but faster; histories have many.
    ["job ", &job.client().to_string(), ".", &job.operation().to_string()].concat()
}

/// Settings of the queue.
pub const SETTINGS: &[Setting] = &[
    Setting {
        name: "queue.durability",
        why: "whether the queue syncs to disk before it acknowledges (`disk`), or acknowledges from memory",
        default: "disk",
        kind: SettingKind::Choice(&["disk", "memory"]),
    },
    Setting {
        name: "queue.lease",
        why: "the lease: how long a silent worker keeps a job before another gets it",
        default: "10s",
        kind: SettingKind::Duration,
    },
    Setting {
        name: "queue.election-timeout",
        why: "how long replicas wait for a silent leader before they elect another",
        default: "1s",
        kind: SettingKind::Duration,
    },
    Setting {
        name: "queue.spares",
        why: "the number of spare replicas (the last nodes), which vote only after they replace a lost one",
        default: "0",
        kind: SettingKind::Number { least: 0, most: 60 },
    },
    Setting {
        name: "queue.replace-after",
        why: "how long a replica is silent before a spare replaces it",
        default: "30s",
        kind: SettingKind::Duration,
    },
    Setting {
        name: "queue.leader-write",
        why: "whether any majority of disks commits a write (`parallel`), or only one with the leader's own (`first`)",
        default: "parallel",
        kind: SettingKind::Choice(&["parallel", "first"]),
    },
    Setting {
        name: "queue.step-down",
        why: "whether a leader without a majority steps down",
        default: "true",
        kind: SettingKind::Flag,
    },
    Setting {
        name: "queue.reads",
        why: "whether a majority must confirm the leader before it answers a read (`confirmed`), or it answers from local state (`unconfirmed`)",
        default: "confirmed",
        kind: SettingKind::Choice(&["confirmed", "unconfirmed"]),
    },
    Setting {
        name: "queue.max-deliveries",
        why: "the number of deliveries after which a job is quarantined as poison",
        default: "5",
        kind: SettingKind::Number { least: 1, most: 1000 },
    },
    Setting {
        name: "queue.hands-out",
        why: "which waiting job goes first: FIFO (`oldest-first`), or LIFO (`newest-first`), with which some jobs finish in time under overload",
        default: "oldest-first",
        kind: SettingKind::Choice(&["oldest-first", "newest-first"]),
    },
    Setting {
        name: "queue.groups",
        why: "whether jobs of one `customer` run one after another, or all jobs run in parallel (`none`)",
        default: "none",
        kind: SettingKind::Choice(&["none", "customer"]),
    },
    Setting {
        name: "queue.group-lock",
        why: "whether a job waits until its group's previous job has ended, or only until that was delivered",
        default: "true",
        kind: SettingKind::Flag,
    },
    Setting {
        name: "queue.max-waiting",
        why: "the maximum number of waiting jobs; more are refused",
        default: "10000",
        kind: SettingKind::Number { least: 1, most: 10_000_000 },
    },
    Setting {
        name: "queue.inline-bytes-max",
        why: "the maximum size of an image that goes through the queue's log; larger ones are stored beside it first",
        default: "4096",
        kind: SettingKind::Number { least: 0, most: 4096 },
    },
    Setting {
        name: "queue.segment-bytes",
        why: "the size at which a segment of a replica's log is closed",
        default: "1048576",
        kind: SettingKind::Number { least: 1, most: 1 << 30 },
    },
    Setting {
        name: "queue.snapshot-bytes",
        why: "the bytes of log after which a replica takes a snapshot, or twice the last one's size if that is more",
        default: "4194304",
        kind: SettingKind::Number { least: 1, most: 1 << 40 },
    },
    Setting {
        name: "queue.snapshot-part-bytes",
        why: "the part size of a snapshot sent to another replica; raised if the parts would overflow the send queue",
        default: "1048576",
        kind: SettingKind::Number { least: 1, most: 32 << 20 },
    },
    Setting {
        name: "queue.kept-slots",
        why: "the number of log entries before a snapshot that stay in memory, for replicas that lag a little",
        default: "500",
        kind: SettingKind::Number { least: 0, most: 1_000_000 },
    },
    Setting {
        name: "queue.catch-up-values",
        why: "the maximum number of log entries per message to a replica that lags",
        default: "1024",
        kind: SettingKind::Number { least: 1, most: 1024 },
    },
    Setting {
        name: "queue.blob-segment-bytes",
        why: "the size at which a file of images beside the log is closed",
        default: "16777216",
        kind: SettingKind::Number { least: 1, most: 1 << 40 },
    },
    Setting {
        name: "queue.compact-every",
        why: "how often images are moved out of files that are mostly empty",
        default: "1min",
        kind: SettingKind::Duration,
    },
    Setting {
        name: "queue.retention",
        why: "how long a finished job's key and result are kept",
        default: "5min",
        kind: SettingKind::Duration,
    },
];
