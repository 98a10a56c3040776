//! MariaDB, and MySQL.

use crate::description::{Product, Workload};

/// Its row.
pub const ROW: Product = Product {
    workloads: &[Workload::of_keys("mysql")],
    ..Product::store(&["mysql", "mariadb", "mysql-server", "percona"], &["mariadbd", "mysqld"])
};
