//! memcached.

use crate::description::{Duty, Product, Workload};

/// Its row.
pub const ROW: Product = Product {
    duty: Duty::Cache,
    workloads: &[Workload::of_keys("memcached")],
    ..Product::store(&["memcached"], &["memcached"])
};
