//! ZooKeeper.

use crate::description::{Activity, Duty, Product, Workload};

/// Its row.
pub const ROW: Product = Product {
    duty: Duty::Coordinator,
    elects: true,
    needs_majority: true,
    can_grow: true,
    workloads: &[Workload { rereads: true, ..Workload::of_keys("zookeeper") }],
    activities: &[
        Activity::new("elections", &["LEADING - LEADER ELECTION TOOK"])
            .after(&["New election. My id"])
            .unless(&["FOLLOWING - LEADER ELECTION TOOK"]),
        // The first start stores an empty tree, and only logs that it has loaded that.
        Activity::new("snapshots", &["Snapshot taken in"])
            .after(&["Snapshotting: 0x"])
            .unless(&["Snapshot loaded in"]),
        Activity::new("catch-ups by snapshot", &["Getting a snapshot from leader"]),
        Activity::new("truncations", &["Truncating log to get in sync"]),
    ],
    ..Product::store(
        &["zookeeper", "cp-zookeeper"],
        &[
            "zkServer.sh",
            "zookeeper-server-start.sh",
            "zookeeper-server-start",
            "org.apache.zookeeper.server.quorum.QuorumPeerMain",
        ],
    )
};
