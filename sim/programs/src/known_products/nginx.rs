//! nginx.

use super::grammar::lines;
use super::{Comments, Config, FewerRetries, Kind, Product, Protocol, SIGQUIT, Sites};

pub(super) const PRODUCT: Product = Product {
    program: "/usr/sbin/nginx",
    package: "nginx",
    port: 80,
    sites: Some(Sites { folder: "/etc/nginx", forwards }),
    comments: Comments::NGINX,
    fewer_retries,
    stop_signal: Some(SIGQUIT),
    version: &["nginx", "-v"],

    ..Product::new(&super::rows::nginx::ROW, Kind::Proxy, Protocol::Http, include_str!("nginx.sh"))
};

fn forwards(text: &str) -> bool {
    let directives = lines::nginx(text);
    let redirects = |words: &Vec<String>| matches!(&words[..], [name, code, url] if name == "return" && code == "301" && url.starts_with("https"));
    directives.iter().any(|words| words.len() > 1 && words[0].ends_with("_pass"))
        && !directives.iter().any(redirects)
}

/// A second try still gets a request past one dead replica.
fn fewer_retries(config: &Config, replicas: usize) -> Option<FewerRetries> {
    let tries = if replicas > 2 { 2 } else { 1 };
    let places = ["/etc/nginx/nginx.conf", "/etc/nginx/conf.d/*.conf", "/etc/nginx/templates/*.template"];
    let line = format!("proxy_next_upstream_tries {tries};");
    FewerRetries::editing(config, ("-c", &places), line.clone(), |text| with_tries(text, &line))
}

/// `text` with `line` before each `proxy_pass`, in place of its own limits.
fn with_tries(text: &str, line: &str) -> Option<String> {
    let text = Comments::NGINX.removed(text);
    let directive = |text: &str| match text.split_whitespace().next() {
        Some("proxy_pass") => format!("\n{line}{text}"),
        Some("proxy_next_upstream_tries") => String::new(),
        _ => text.to_owned(),
    };
    Some(String::from_iter(text.split_inclusive([';', '{', '}']).map(directive)))
        .filter(|new| new.contains(line))
}
