//! memcached.

use super::{Kind, Product, Protocol};

pub(super) const PRODUCT: Product = Product {
    program: "/usr/bin/memcached",
    package: "memcached",
    port: 11_211,
    configured_port: |config| config.flag(&["--port", "-p"])?.parse().ok(),
    version: &["memcached", "-V"],
    fails_over: false,
    ..Product::new(
        &super::rows::memcached::ROW,
        Kind::Cache,
        Protocol::Memcached,
        include_str!("memcached.sh"),
    )
};
