//! nginx.

use super::{Kind, Product, Protocol, SIGQUIT, Sites};

pub(super) const PRODUCT: Product = Product {
    program: "/usr/sbin/nginx",
    package: "nginx",
    port: 80,
    sites: Some(Sites {
        folder: "/etc/nginx",
        forwards: |text| text.contains("_pass ") && !text.contains("301 https"),
    }),
    stop_signal: Some(SIGQUIT),
    version: &["nginx", "-v"],

    ..Product::new(&super::rows::nginx::ROW, Kind::Proxy, Protocol::Http, include_str!("nginx.sh"))
};
