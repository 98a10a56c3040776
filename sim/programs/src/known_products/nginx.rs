//! nginx.

use super::grammar::lines;
use super::{Comments, Kind, Product, Protocol, SIGQUIT, Sites};

pub(super) const PRODUCT: Product = Product {
    program: "/usr/sbin/nginx",
    package: "nginx",
    port: 80,
    sites: Some(Sites { folder: "/etc/nginx", forwards }),
    comments: Comments::NGINX,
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
