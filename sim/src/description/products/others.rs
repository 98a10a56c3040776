//! Products that hogwash recognises, and can't start without their image or command.

use crate::description::{Duty, Product, Workload};

const SENTINELS: &[&str] = &["redis-sentinel", "valkey-sentinel"];

pub(super) const ROWS: &[Product] = &[
    Product { mode: Some(("--sentinel", &super::redis::ROW)), ..manager(SENTINELS) },
    manager(&["patroni"]),
    manager(&["repmgrd"]),
    manager(&["pg_autoctl"]),
    manager(&["orchestrator"]),
    Product { duty: Duty::Coordinator, elects: true, ..of_majority(&["consul"]) },
    Product { workloads: &[Workload::of_keys("s3")], ..of_majority(&["minio"]) },
    of_majority(&["clickhouse-keeper"]),
    of_majority(&["cockroach"]),
    of_majority(&["elasticsearch"]),
    of_majority(&["galera", "percona-xtradb-cluster"]),
    of_majority(&["k8szk"]),
    of_majority(&["opensearch"]),
    of_majority(&["redpanda"]),
    of_majority(&["rqlite"]),
    of_majority(&["tikv"]),
    of_majority(&["yugabyte"]),
    store(&["cassandra"]),
    store(&["clickhouse"]),
    store(&["influxd"]),
    store(&["sqlite3"]),
];

const fn manager(names: &'static [&'static str]) -> Product {
    Product { duty: Duty::Manager, ..Product::plain(names, names) }
}

const fn store(names: &'static [&'static str]) -> Product {
    Product::store(names, names)
}

const fn of_majority(names: &'static [&'static str]) -> Product {
    Product { needs_majority: true, ..store(names) }
}
