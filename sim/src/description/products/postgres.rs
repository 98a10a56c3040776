//! PostgreSQL.

use crate::description::{Product, Workload};

/// Its row.
pub const ROW: Product = Product {
    workloads: &[Workload::of_keys("postgres")],
    ..Product::store(
        &["postgres", "postgresql", "postgis", "pgvector", "timescaledb", "pgautoupgrade"],
        &["postgres"],
    )
};
