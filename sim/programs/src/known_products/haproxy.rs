//! HAProxy.

use super::{Config, FewerRetries, Kind, Product, Protocol, SIGUSR1};

pub(super) const PRODUCT: Product = Product {
    program: "/usr/sbin/haproxy",
    package: "haproxy",
    fewer_retries,
    stop_signal: Some(SIGUSR1),
    titles: &["HAProxy"],
    version: &["haproxy", "-v"],

    ..Product::new(&super::rows::haproxy::ROW, Kind::Proxy, Protocol::Http, include_str!("haproxy.sh"))
};

/// By default, it retries only requests that no server has got.
fn fewer_retries(config: &Config, _: usize) -> Option<FewerRetries> {
    const LINE: &str = "retry-on conn-failure";
    let is_retry = |line: &str| line.split_whitespace().next() == Some("retry-on");
    FewerRetries::editing(config, ("-f", &["/usr/local/etc/haproxy/haproxy.cfg"]), LINE.to_owned(), |text| {
        let lines = text.lines().map(|line| format!("{}\n", if is_retry(line) { LINE } else { line }));
        text.lines().any(is_retry).then(|| lines.collect())
    })
}
