//! API servers: authenticate, admit, enqueue, answer.
//!
//! `system/docs/image-service-api.md` describes the HTTP API. Errors are JSON: `{code, message, retryable,
//! request_id}`. Every answer has `X-Content-Type-Options: nosniff`, so browsers don't guess its type.

mod about;
mod accounts;
mod admission;
mod asked;
pub(crate) mod checks;
mod credentials;
mod error;
mod identity;
mod jobs;
mod metrics;
pub(crate) mod origins;
mod quota;
mod signed;
mod signing;
mod upload;
pub(crate) mod version;

use crate::archive::Archive;
use crate::auth::{Edge, Management};
use crate::config::Agent;
use crate::http;
use crate::queue::QueueClient;
use crate::resize::Limits;
use crate::roles;
use crate::usage::UsageReader;
pub(crate) use admission::Admission;
use axum::Router;
use axum::routing::{MethodRouter, get, post};
pub(crate) use error::ApiError;
use metrics::Metrics;
use quota::Quota;
use sim::net::TcpListener;
use sim::stack::{Process, Setting, SettingKind};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

/// Settings of API servers; `stack.rs` has the first ones.
pub(crate) const SETTINGS: &[Setting] = &[
    Setting {
        name: "api.idempotency",
        why: "whether retries are deduplicated by their idempotency key",
        default: "true",
        kind: SettingKind::Flag,
    },
    Setting {
        name: "api.account-rate",
        why: "the rate limit in requests per second, per account and API server, with a burst of one second; 0: no limit",
        default: "200",
        kind: SettingKind::Number { least: 0, most: 1_000_000 },
    },
    Setting {
        name: "api.allowed-origins",
        why: "the origins whose web pages may use the API (CORS), such as `https://example.org`, with commas between; `*`: all",
        default: "",
        kind: SettingKind::Text,
    },
    Setting {
        name: "api.picture-pixels-max",
        why: "the most pixels that a picture may have, here and on the workers; a worker needs up to 12 bytes for each",
        default: "67108864",
        kind: SettingKind::Number { least: 1, most: 1_000_000_000 },
    },
    Setting {
        name: "api.picture-side-max",
        why: "the most pixels along a side of a picture",
        default: "16384",
        kind: SettingKind::Number { least: 1, most: 65_535 },
    },
];

/// The HTTP port.
pub const PORT: u16 = crate::http::PORT;

/// State shared by all requests.
struct Server {
    /// Prefix of generated request ids: the node and its incarnation.
    name: String,
    metrics: Metrics,
    /// Number of generated request ids.
    named: AtomicU64,
    queue: QueueClient,
    usage: UsageReader,
    archive: Archive,
    /// Authentication; `None` if everyone is let in.
    edge: Option<Arc<Edge>>,
    management: Management,
    /// Rate limits per account.
    quota: Quota,
    /// Longest validity of a signed address.
    address_for: Duration,
    limits: Limits,
    admission: Admission,
    /// The running configuration version.
    agent: Arc<Agent>,
    /// Default request deadline.
    deadline: Duration,
    /// Whether a repeated key is the same job.
    idempotency: bool,
    /// Whether a customer's jobs run one after another.
    groups_by_customer: bool,
    /// Queue length at which this server reports that it isn't ready.
    waiting_max: u64,
}

/// Serves until the process ends. When asked to stop, finishes open requests and accepts no new ones.
///
/// # Errors
/// If the port can't be opened.
pub(crate) async fn serve(process: Process, agent: Arc<Agent>) -> std::io::Result<()> {
    let listener = TcpListener::bind(PORT).await?;
    let deployment = &process.deployment;
    let server = Server {
        name: format!("{}/{}", process.node.name, process.incarnation),
        metrics: Metrics::default(),
        named: AtomicU64::new(1),
        queue: QueueClient::new(deployment),
        usage: UsageReader::new(deployment),
        archive: Archive::new(deployment),
        edge: Edge::new(deployment),
        management: Management::new(deployment),
        quota: Quota::new(deployment.number("api.account-rate")),
        address_for: deployment.duration("auth.address-key-for"),
        limits: Limits::of(deployment),
        agent: agent.clone(),
        admission: Admission::new(deployment.number("api.max-in-flight"), process.node.memory_bytes),
        deadline: deployment.duration("api.deadline"),
        idempotency: deployment.flag("api.idempotency"),
        groups_by_customer: deployment.setting("queue.groups") == "customer",
        waiting_max: deployment.number("queue.max-waiting"),
    };
    let server = Arc::new(server);
    let reporter = server.clone();
    crate::rest::report_now(deployment, move || {
        let accounts = reporter.edge.iter().flat_map(|edge| edge.kept());
        accounts.chain([reporter.admission.kept(), reporter.quota.kept()]).collect()
    });
    let mut router = router(server);
    if deployment.of_role(roles::BALANCER).next().is_none() {
        router = origins::let_in(router, deployment);
    }
    http::serve(listener, router, agent.stopping()).await;
    Ok(())
}

/// Every address. `openapi.json` describes them.
fn doors() -> [(&'static str, MethodRouter<Arc<Server>>); 14] {
    [
        ("/", get(about::home)),
        ("/openapi.json", get(about::description)),
        ("/v1/resize", post(jobs::resize)),
        ("/v1/jobs", post(jobs::create)),
        ("/v1/jobs/{id}", get(jobs::read)),
        ("/v1/jobs/{id}/redrive", post(jobs::redrive)),
        ("/v1/usage/{account}", get(accounts::usage)),
        ("/v1/bills/{period}/{account}", get(accounts::invoice)),
        ("/v1/accounts", post(identity::create)),
        ("/v1/accounts/{account}/revoke", post(identity::revoke)),
        ("/v1/signed-addresses", post(signing::sign)),
        ("/healthz", get(jobs::alive)),
        ("/readyz", get(jobs::ready)),
        ("/metrics", get(metrics::scrape)),
    ]
}

fn router(server: Arc<Server>) -> Router {
    let router = doors().into_iter().fold(Router::new(), |router, (path, door)| router.route(path, door));
    router.fallback(jobs::no_such_door).method_not_allowed_fallback(jobs::wrong_method).with_state(server)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_description_names_every_address_and_no_other() {
        let description: serde_json::Value = serde_json::from_str(include_str!("api/openapi.json")).unwrap();
        let mut described: Vec<_> = description["paths"].as_object().unwrap().keys().cloned().collect();
        let mut served = doors().map(|(path, _)| path).to_vec();
        described.sort();
        served.sort_unstable();
        assert_eq!(described, served);
    }
}
