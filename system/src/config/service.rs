//! The config service: one node that runs the rollout and saves its state.

use super::document::{Document, FIRST};
use super::rollout::{Progress, Report, Rollout, Rules, Transition};
use crate::http::PORT;
use crate::http::{self, HttpClient};
use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::{get, post};
use axum::{Json, Router};
use bytes::Bytes;
use hyper::Request;
use sim::history::Fact;
use sim::net::TcpListener;
use sim::stack::{Deployment, Process};
use sim::time::{Instant, sleep};
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

const DIRECTORY: &str = "/config";
const FILE: &str = "/config/progress";
const STEP: Duration = Duration::from_secs(1);
const SETTLED: &str = "/v1/settled";
const TIMEOUT: Duration = Duration::from_secs(2);

struct Service {
    rollout: Mutex<Rollout>,
    pushed: Document,
    pushed_is_invalid: bool,
}

/// Serves until the process ends.
///
/// # Errors
/// If the port or the disk fails.
pub(crate) async fn serve(process: Process) -> io::Result<()> {
    let deployment = &process.deployment;
    let role = deployment.setting("push.role").to_owned();
    let nodes = deployment.of_role(&role).map(|node| node.name.clone()).collect();
    let rules = Rules {
        soak: deployment.duration("rollout.soak"),
        gate: deployment.flag("rollout.gate"),
        staged: deployment.flag("rollout.staged"),
    };
    let listener = TcpListener::bind(PORT).await?;
    let rollout = Rollout::new(rules, nodes, load().await?, Instant::now());
    let pushed = Document::pushed(deployment);
    let pushed_is_invalid = Document::pushed_is_invalid(deployment);
    let service = Arc::new(Service { rollout: Mutex::new(rollout), pushed, pushed_is_invalid });
    let push_at = deployment.duration("push.at");
    let router = Router::new()
        .route("/v1/follow", post(follow))
        .route(SETTLED, get(settled))
        .with_state(service.clone());
    let driven = sim::task::spawn(async move { service.drive(push_at, &role).await });
    // Stop if the state can't be saved.
    tokio::select! { biased;
        driven = driven => driven.map_err(io::Error::other)?,
        () = http::serve(listener, router, std::future::pending()) => Ok(()),
    }
}

/// `POST /v1/follow`: takes a node's report and returns the version it must run.
async fn follow(State(service): State<Arc<Service>>, Json(report): Json<Report>) -> Json<Document> {
    let version = service.rollout().hear(report, Instant::now());
    Json(if version == FIRST { Document::first() } else { service.pushed.clone() })
}

/// `GET /v1/settled`: 503 while nodes still run a version that was rolled back.
async fn settled(State(service): State<Arc<Service>>) -> StatusCode {
    if service.rollout().is_settled() { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE }
}

/// Whether no node runs a version that was rolled back, as the config service knows it.
pub(crate) async fn is_settled(deployment: &Deployment) -> bool {
    let Some(service) = deployment.of_role(super::ROLE).next() else { return true };
    let request = Request::get(SETTLED).body(Bytes::new()).expect("made of valid parts");
    let asked = HttpClient::closing().request(&service.name, PORT, request, Instant::now() + TIMEOUT).await;
    asked.is_ok_and(|answer| answer.status() == StatusCode::OK)
}

impl Service {
    /// Pushes the version at its time, and advances the rollout.
    async fn drive(&self, push_at: Duration, role: &str) -> io::Result<()> {
        let begun = Instant::now();
        loop {
            let now = Instant::now();
            let step = {
                let mut rollout = self.rollout();
                let due = !push_at.is_zero() && rollout.progress == Progress::Waiting;
                if due && now - begun >= push_at { Some(rollout.push(now)) } else { rollout.step(now) }
            };
            // Record a stage before any node can reach it, and a rollback only after it is saved.
            match step {
                Some(step @ Transition::Opened(_)) => {
                    self.tell(step, role);
                    let progress = self.rollout().progress;
                    save(progress).await?;
                }
                Some(step @ Transition::Condemned(_)) => {
                    save(Progress::Condemned).await?;
                    self.tell(step, role);
                }
                None => {}
            }
            sleep(STEP).await;
        }
    }

    fn tell(&self, step: Transition, role: &str) {
        let version = self.pushed.version;
        match step {
            Transition::Opened(percent) => {
                if self.pushed_is_invalid {
                    sim::node::record(Fact::Invalid { version });
                }
                sim::node::record(Fact::Stage { version, role: role.to_owned(), percent });
            }
            Transition::Condemned(why) => {
                sim::node::record(Fact::Note { text: format!("version {version} is taken back: {why}") });
                sim::node::record(Fact::Condemn { version });
            }
        }
    }

    fn rollout(&self) -> MutexGuard<'_, Rollout> {
        self.rollout.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Loads the rollout's state. If the file is damaged the version counts as rolled back, since its health is
/// unknown.
async fn load() -> io::Result<Progress> {
    sim::fs::create_dir_all(DIRECTORY).await?;
    // Otherwise a power loss could remove the directory with its synced files.
    sim::fs::sync_dir("/").await?;
    // The last process may have crashed before its rename was durable.
    sim::fs::sync_dir(DIRECTORY).await?;
    if !sim::fs::exists(FILE).await {
        return Ok(Progress::Waiting);
    }
    let bytes = sim::fs::read(FILE).await?;
    Ok(super::disk::unseal(&bytes).unwrap_or(Progress::Condemned))
}

async fn save(progress: Progress) -> io::Result<()> {
    super::disk::write_whole(DIRECTORY, "progress", super::disk::seal(&progress)).await
}
