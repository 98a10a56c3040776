//! etcd.

use crate::description::{Duty, Product, Workload};

/// Its row.
pub const ROW: Product = Product {
    duty: Duty::Coordinator,
    elects: true,
    needs_majority: true,
    can_grow: true,
    workloads: &[Workload { rereads: true, ..Workload::of_keys("etcd") }],
    ..Product::store(&["etcd"], &["etcd"])
};
