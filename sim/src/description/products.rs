//! The list of known products. Each has its row in a file with its name.

mod others;

use super::Product;

/// Calls the macro `$then` with the products that hogwash can start from the host's programs. So `sim/programs` needs no list of
/// its own, and doesn't compile without a file for each.
#[doc(hidden)]
#[macro_export]
macro_rules! with_products {
    ($then:ident) => {
        $then! {
            postgres,
            redis,
            mariadb,
            rabbitmq,
            nginx,
            mongo,
            haproxy,
            memcached,
            pgbouncer,
            kafka,
            zookeeper,
            etcd,
            nats,
        }
    };
}

macro_rules! rows {
    ($($file:ident,)+) => {
        $(pub mod $file;)+

        const STARTED: &[Product] = &[$($file::ROW),+];
    };
}

with_products!(rows);

/// All known products.
pub fn all() -> impl Iterator<Item = &'static Product> + Clone {
    STARTED.iter().chain(others::ROWS)
}
