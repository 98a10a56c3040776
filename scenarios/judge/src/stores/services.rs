//! Finds the stores that have no client for SQL or Redis.

use super::Store;
use super::meilisearch::Meilisearch;
use super::mongodb::Mongodb;
use super::s3::S3;
use super::server::Server;
use decode::HttpRequest;
use sim::stack::Deployment;
use std::collections::{BTreeMap, BTreeSet};

/// A store that applications call by HTTP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Product {
    S3,
    Meilisearch,
}

impl Product {
    /// The table that `request` is about, and whether it only reads.
    pub(crate) fn access(self, request: &HttpRequest) -> (String, bool) {
        let mut parts = request.target.split(['/', '?']).skip(1);
        let is_read = ["GET", "HEAD"].contains(&&*request.method);
        match self {
            Self::S3 => (parts.next().unwrap_or_default().to_owned(), is_read),
            Self::Meilisearch => {
                let index = parts.next().filter(|first| *first == "indexes").and_then(|_| parts.next());
                let path = request.target.split('?').next().unwrap_or_default();
                (
                    index.unwrap_or_default().to_owned(),
                    is_read || path.ends_with("search") || path.ends_with("/fetch"),
                )
            }
        }
    }

    /// Whether the write `request` changes what no row has, such as permissions or the ranking of an index.
    pub(crate) fn changes_settings(self, request: &HttpRequest) -> bool {
        /// The subresources with which S3 writes objects and their tags.
        const OF_OBJECTS: [&str; 3] = ["delete", "tagging", "uploads"];
        let (path, query) = request.target.split_once('?').unwrap_or((&request.target, ""));
        match self {
            Self::S3 => form_urlencoded::parse(query.as_bytes())
                .any(|(name, value)| value.is_empty() && !OF_OBJECTS.contains(&&*name)),
            Self::Meilisearch => path.split('/').nth(3) == Some("settings"),
        }
    }
}

/// The servers that speak HTTP, known by their image or their command.
fn of_http(deployment: &Deployment) -> Vec<(Product, Server)> {
    let mut roles = BTreeSet::new();
    let nodes =
        deployment.nodes.iter().filter(|node| roles.insert(&node.role) && !deployment.runs_once(&node.role));
    let server = |node: &sim::plan::NodePlan| {
        let words = |key| {
            shell_words::split(deployment.program(&node.role, key).unwrap_or_default()).unwrap_or_default()
        };
        // The command may be a line for a shell.
        let command = Vec::from_iter(
            words("run")
                .iter()
                .flat_map(|word| word.split_whitespace())
                .map(|word| word.trim_matches(['"', '\'']).to_owned()),
        );
        let is = |word: &String, name: &str| {
            word.rsplit('/').next().and_then(|last| last.split([':', '@']).next()) == Some(name)
        };
        let runs_minio = command.windows(2).any(|pair| is(&pair[0], "minio") && pair[1] == "server");
        let (product, port, flags) = match words("image").first() {
            image if runs_minio || image.is_some_and(|image| is(image, "minio")) => {
                (Product::S3, 9000, ["--address", "MINIO_ADDRESS"])
            }
            image if image.into_iter().chain(command.first()).any(|word| is(word, "meilisearch")) => {
                (Product::Meilisearch, 7700, ["--http-addr", "MEILI_HTTP_ADDR"])
            }
            _ => return None,
        };
        let server = Server {
            role: node.role.clone(),
            node: node.name.clone(),
            port,
            words: [command, words("env")].concat(),
        };
        let port = server
            .setting(&flags)
            .and_then(|address| address.rsplit(':').next()?.parse().ok())
            .unwrap_or(port);
        Some((product, Server { port, ..server }))
    };
    nodes.filter_map(server).collect()
}

/// By role.
pub(crate) fn products(deployment: &Deployment) -> BTreeMap<String, Product> {
    of_http(deployment).into_iter().map(|(product, server)| (server.role, product)).collect()
}

/// The scheme, role and port of each URL of a store that hogwash's clients can use.
pub(crate) fn beside(deployment: &Deployment) -> impl Iterator<Item = (&str, &str, Option<u16>)> {
    servers(deployment.setting("workload.beside")).chain(servers(deployment.setting(super::CACHE_URLS)))
}

/// The roles whose data may be lost.
pub(crate) fn caches(deployment: &Deployment) -> BTreeSet<&str> {
    let memcached = beside(deployment).filter(|(scheme, ..)| *scheme == "memcached");
    memcached.chain(servers(deployment.setting(super::CACHE_URLS))).map(|(_, role, _)| role).collect()
}

fn servers(urls: &str) -> impl Iterator<Item = (&str, &str, Option<u16>)> {
    urls.split_whitespace().filter_map(|url| {
        let (scheme, rest) = url.split_once("://")?;
        let mut parts = rest.rsplit('@').next()?.split([':', '/', '?']);
        Some((scheme, parts.next()?, parts.next().and_then(|port| port.parse().ok())))
    })
}

/// Each with its role.
pub(super) fn all(deployment: &Deployment) -> Vec<(String, Box<dyn Store>)> {
    let store = |(product, server): (Product, Server)| -> (String, Box<dyn Store>) {
        match product {
            Product::S3 => (server.role.clone(), Box::new(S3::new(server))),
            Product::Meilisearch => (server.role.clone(), Box::new(Meilisearch(server))),
        }
    };
    let mut all = Vec::from_iter(of_http(deployment).into_iter().map(store));
    for (_, role, port) in beside(deployment).filter(|(scheme, ..)| *scheme == "mongodb") {
        let node = deployment.nodes.iter().find(|node| node.role == role).map_or(role, |node| &node.name);
        all.push((
            role.to_owned(),
            Box::new(Mongodb::new(role.to_owned(), (node.to_owned(), port.unwrap_or(27_017)))),
        ));
    }
    all
}
