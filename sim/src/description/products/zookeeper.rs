//! ZooKeeper.

use crate::description::{Duty, Product, Workload};

/// Its row.
pub const ROW: Product = Product {
    duty: Duty::Coordinator,
    elects: true,
    needs_majority: true,
    can_grow: true,
    workloads: &[Workload { rereads: true, ..Workload::of_keys("zookeeper") }],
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
