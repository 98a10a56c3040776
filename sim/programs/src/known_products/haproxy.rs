//! HAProxy.

use super::{Kind, Product, Protocol, SIGUSR1};

pub(super) const PRODUCT: Product = Product {
    program: "/usr/sbin/haproxy",
    package: "haproxy",
    stop_signal: Some(SIGUSR1),
    titles: &["HAProxy"],
    version: &["haproxy", "-v"],

    ..Product::new(&super::rows::haproxy::ROW, Kind::Proxy, Protocol::Http, include_str!("haproxy.sh"))
};
