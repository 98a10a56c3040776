//! etcd.

use crate::description::{Activity, Duty, Product, Workload};

/// Its row.
pub const ROW: Product = Product {
    duty: Duty::Coordinator,
    elects: true,
    needs_majority: true,
    can_grow: true,
    workloads: &[Workload { rereads: true, ..Workload::of_keys("etcd") }],
    activities: &[
        Activity::new("elections", &["became leader at term"])
            .after(&["is starting a new election"])
            .unless(&["became follower at term", "elected leader"]),
        Activity::new("snapshots", &["saved snapshot"]).after(&["triggering snapshot", "start to snapshot"]),
        Activity::new("catch-ups by snapshot", &["applied snapshot", "finished applying incoming snapshot"])
            .after(&["applying snapshot"]),
        Activity::new("truncations", &["found conflict at index"]),
        Activity::new("compactions", &["finished scheduled compaction"])
            .after(&["compact tree index", "store.index: compact"]),
    ],
    ..Product::store(&["etcd"], &["etcd"])
};
