//! The load balancer: forwards HTTP requests to API servers.
//!
//! It draws two servers and takes the one with fewer requests in flight. Servers that fail health checks or
//! many of their requests are left out; if that would leave out too many, it fails open, because the cause is
//! probably elsewhere. Deadlines and hang-ups are passed on. Failed requests are retried at another server if
//! that is safe and within a budget, and excess load is refused at once.

mod budget;
mod forward;
mod metrics;
mod pool;
mod window;

use crate::api::{Admission, origins};
use crate::config::Agent;
use crate::http::{self, HttpClient};
use axum::Router;
use axum::routing::get;
use budget::RetryBudget;
use pool::{Pool, check_for_ever};
use sim::net::TcpListener;
use sim::stack::{Process, Setting, SettingKind};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

/// The role's name.
pub const ROLE: &str = crate::roles::BALANCER;

/// Settings of load balancers.
pub(crate) const SETTINGS: &[Setting] = &[
    Setting {
        name: "balancer.choice",
        why: "whether a request goes to the less busy of two random servers (`two`), or to one random server (`one`)",
        default: "two",
        kind: SettingKind::Choice(&["two", "one"]),
    },
    Setting {
        name: "balancer.health-checks",
        why: "whether servers that fail health checks are left out",
        default: "true",
        kind: SettingKind::Flag,
    },
    Setting {
        name: "balancer.ejection",
        why: "whether outliers are ejected: servers that fail more requests than the others",
        default: "true",
        kind: SettingKind::Flag,
    },
    Setting {
        name: "balancer.left-out-percent-max",
        why: "the maximum share of servers to leave out; beyond it the load balancer fails open",
        default: "50",
        kind: SettingKind::Number { least: 0, most: 100 },
    },
    Setting {
        name: "balancer.attempts",
        why: "the maximum number of servers to try per request",
        default: "2",
        kind: SettingKind::Number { least: 1, most: 100 },
    },
    Setting {
        name: "balancer.attempt-timeout",
        why: "the timeout of an attempt at one server",
        default: "5s",
        kind: SettingKind::Duration,
    },
    Setting {
        name: "balancer.hedge-after",
        why: "the delay before a hedged request to a second server, which uses the retry budget; 0s: never",
        default: "2s",
        kind: SettingKind::Duration,
    },
    Setting {
        name: "balancer.retry-budget-percent",
        why: "the retry budget: retries per 100 requests",
        default: "10",
        kind: SettingKind::Number { least: 0, most: 10_000 },
    },
    Setting {
        name: "balancer.retries-saved-max",
        why: "the maximum number of retries saved up in quiet times",
        default: "10",
        kind: SettingKind::Number { least: 0, most: 1_000_000 },
    },
    Setting {
        name: "balancer.max-in-flight",
        why: "the maximum number of requests in flight per load balancer; more get 503",
        default: "4000",
        kind: SettingKind::Number { least: 1, most: 1_000_000 },
    },
];

/// State shared by all requests.
struct Balancer {
    http: HttpClient,
    pool: Arc<Pool>,
    admission: Admission,
    /// The running configuration version.
    agent: Arc<Agent>,
    retries: RetryBudget,
    attempts: u64,
    attempt_timeout: Duration,
    /// Time after which a second server is asked too; zero for never.
    hedge_after: Duration,
    /// Default request deadline.
    deadline: Duration,
    /// Prefix of the ids of requests without a key: the node and its incarnation.
    name: String,
    /// Number of such ids.
    named: AtomicU64,
}

/// Serves until the process ends. When asked to stop, finishes open requests and accepts no new ones.
///
/// # Errors
/// If the port can't be opened.
pub(crate) async fn serve(process: Process, agent: Arc<Agent>) -> std::io::Result<()> {
    let listener = TcpListener::bind(crate::api::PORT).await?;
    let deployment = &process.deployment;
    let pool = Arc::new(Pool::new(deployment, sim::node::stream("choice")));
    let (http, in_flight_max) = (HttpClient::default(), deployment.number("balancer.max-in-flight"));
    if deployment.flag("balancer.health-checks") {
        for server in 0..pool.len() {
            sim::task::spawn(check_for_ever(pool.clone(), server, http.clone()));
        }
    }
    let balancer = Balancer {
        http,
        pool,
        admission: Admission::new(in_flight_max, process.node.memory_bytes),
        agent: agent.clone(),
        retries: RetryBudget::new(
            deployment.number("balancer.retry-budget-percent"),
            deployment.number("balancer.retries-saved-max"),
        ),
        attempts: deployment.number("balancer.attempts"),
        attempt_timeout: deployment.duration("balancer.attempt-timeout"),
        hedge_after: deployment.duration("balancer.hedge-after"),
        deadline: deployment.duration("api.deadline"),
        name: format!("{}/{}", process.node.name, process.incarnation),
        named: AtomicU64::new(1),
    };
    let balancer = Arc::new(balancer);
    let reporter = balancer.clone();
    crate::rest::report_now(deployment, move || {
        let load = reporter.pool.load();
        vec![
            reporter.admission.kept(),
            ("requests at servers", load.iter().map(|server| server.under_way as usize).sum(), 0),
            ("servers left out", load.iter().filter(|server| server.left_out).count(), 0),
        ]
    });
    let router = Router::new()
        .route("/healthz", get(async || "ok\n"))
        .route("/metrics", get(metrics::scrape))
        .fallback(forward::forward)
        .method_not_allowed_fallback(forward::wrong_method)
        .with_state(balancer);
    http::serve(listener, origins::let_in(router, deployment), agent.stopping()).await;
    Ok(())
}
