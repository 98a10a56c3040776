//! MongoDB.

use crate::description::{Product, Workload};

/// Its row.
pub const ROW: Product = Product {
    elects: true,
    needs_majority: true,
    workloads: &[Workload::of_keys("mongodb")],
    ..Product::store(&["mongo", "mongodb", "mongodb-community-server"], &["mongod"])
};
