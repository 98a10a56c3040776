//! Redis Sentinel, as Bitnami's image configures it. Other files start it from the image of Redis.

use super::{Config, Kind, Product, Protocol, redis};
use sim::description;
use std::sync::LazyLock;

/// Its argument is the configuration, which Sentinel then rewrites.
const ENTRYPOINT: &str = r#"mkdir -p /bitnami/redis-sentinel && cd /bitnami/redis-sentinel
if ! [ -s sentinel.conf ]; then printf '%s\n' "$1" >sentinel.conf && sync; fi
exec redis-server sentinel.conf --sentinel --protected-mode no --daemonize no"#;

pub(super) fn product() -> &'static Product {
    static PRODUCT: LazyLock<Product> = LazyLock::new(|| {
        let row = description::Product::of_image("redis-sentinel").expect("Sentinel has a row");
        Product {
            program: redis::PRODUCT.program,
            package: redis::PRODUCT.package,
            port: 26_379,
            configured_port: |config| value(config, "SENTINEL_PORT_NUMBER")?.parse().ok(),
            data_folders: &["/bitnami"],
            completed: |config, _| vec![configuration(config)],
            manages_failover: |_| true,
            titles: &["Redis Sentinel"],
            version: redis::PRODUCT.version,
            fork: redis::PRODUCT.fork,
            ..Product::new(row, Kind::Store, Protocol::Redis, ENTRYPOINT)
        }
    });
    &PRODUCT
}

fn value(config: &Config, name: &str) -> Option<String> {
    let of_valkey = format!("VALKEY_{}", name.replace("MASTER", "PRIMARY"));
    config.secret(&[&format!("REDIS_{name}"), &of_valkey])
}

fn configuration(config: &Config) -> String {
    let mounted =
        ["redis", "valkey"].map(|name| format!("/opt/bitnami/{name}-sentinel/mounted-etc/sentinel.conf"));
    if let Some(text) = mounted.iter().find_map(|path| config.read(path)) {
        return text;
    }
    let or = |name: &str, default: &str| value(config, name).unwrap_or_else(|| default.to_owned());
    let set = or("MASTER_SET", "mymaster");
    let primary = format!("{} {}", or("MASTER_HOST", "redis"), or("MASTER_PORT_NUMBER", "6379"));
    let lines = [
        Some(format!("port {}", or("SENTINEL_PORT_NUMBER", "26379"))),
        Some(format!("sentinel resolve-hostnames {}", or("SENTINEL_RESOLVE_HOSTNAMES", "yes"))),
        Some(format!("sentinel announce-hostnames {}", or("SENTINEL_ANNOUNCE_HOSTNAMES", "no"))),
        Some(format!("sentinel monitor {set} {primary} {}", or("SENTINEL_QUORUM", "2"))),
        Some(format!(
            "sentinel down-after-milliseconds {set} {}",
            or("SENTINEL_DOWN_AFTER_MILLISECONDS", "60000")
        )),
        Some(format!("sentinel failover-timeout {set} {}", or("SENTINEL_FAILOVER_TIMEOUT", "180000"))),
        value(config, "MASTER_PASSWORD").map(|password| format!("sentinel auth-pass {set} {password}")),
        value(config, "SENTINEL_PASSWORD").map(|password| format!("requirepass {password}")),
        value(config, "SENTINEL_ANNOUNCE_IP").map(|address| format!("sentinel announce-ip {address}")),
    ];
    Vec::from_iter(lines.into_iter().flatten()).join("\n")
}
