//! Redis, and Valkey.

use crate::description::{Product, Workload};

/// Its row.
pub const ROW: Product = Product {
    elects: true,
    workloads: &[Workload::of_keys("redis"), Workload::of_messages("redis-streams")],
    ..Product::store(
        &["redis", "redismod", "redis-stack", "redis-stack-server", "valkey"],
        &["redis-server", "valkey-server", "redis-stack-server"],
    )
};
