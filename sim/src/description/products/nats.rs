//! NATS, with JetStream.

use crate::description::{Product, Workload};

/// Its row.
pub const ROW: Product = Product {
    elects: true,
    workloads: &[Workload { asks_for_copies: true, ..Workload::of_messages("nats") }],
    ..Product::store(&["nats"], &["nats-server"])
};
