//! A node's agent: which version its process runs, and how well.

use super::defect::{Circumstances, Symptom, Work};
use super::disk::{self, Start};
use super::document::Document;
use super::rollout::Report;
use crate::http::HttpClient;
use crate::http::PORT;
use hyper::Request;
use sim::history::Fact;
use sim::stack::{Deployment, Process, SettingError, Stack};
use sim::time::{Instant, sleep};
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::Semaphore;

/// Mean polling interval, and the timeout.
const INTERVAL: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(2);
/// Length of the probation.
const PROBATION: Duration = Duration::from_secs(8);
/// Restarts for a new version are spread over this time, so a tier's replicas don't go down together.
const SPREAD: Duration = Duration::from_secs(4);
/// Requests that count for a process's health: only recent ones, so hours of success don't hide a failure.
const RECENT_MAX: usize = 20;
/// A request that the version holds up for longer counts as failed meanwhile, since its caller may wait for long.
const HELD_UP_MAX: Duration = Duration::from_secs(5);

/// Tracks the version that a process runs.
pub(crate) struct Agent {
    /// Whether there is a config service.
    pub(super) follows: bool,
    validation: bool,
    last_known_good: bool,
    incarnation: u32,
    /// This node's delay within `SPREAD`.
    spread: Duration,
    /// Has no permits, and closes when the process must restart for another version, which wakes all waiters.
    replaced: Semaphore,
    state: Mutex<State>,
}

struct State {
    document: Document,
    /// Whether the process has its settings; other settings need a restart.
    configured: bool,
    adopted: Instant,
    /// Whether the version is still on probation.
    on_probation: bool,
    rejected: Option<u64>,
    seen: u64,
    /// Outcomes of recent requests; `true` for failed.
    recent: VecDeque<bool>,
    under_way: u64,
    /// Start of each request that meets the version's defect, by its number.
    meeting: BTreeMap<u64, Instant>,
}

/// A request that meets the version's defect.
struct Meeting<'a> {
    agent: &'a Agent,
    number: u64,
}

impl Drop for Meeting<'_> {
    fn drop(&mut self) {
        self.agent.state().meeting.remove(&self.number);
    }
}

/// A request in flight. Counts as failed if dropped without an outcome, because its caller gave up.
pub(crate) struct UnderWay {
    agent: Arc<Agent>,
    begun: Instant,
    ended: bool,
}

impl State {
    fn note(&mut self, failed: bool) {
        self.recent.push_back(failed);
        if self.recent.len() > RECENT_MAX {
            self.recent.pop_front();
        }
    }
}

impl Agent {
    /// Starts the agent, which polls the config service if there is one.
    pub(crate) async fn start(process: &Process) -> Arc<Self> {
        let deployment = &process.deployment;
        let Some(service) = deployment.of_role(super::ROLE).next().map(|node| node.name.clone()) else {
            return Self::without_service(process);
        };
        let last_known_good = deployment.flag("config.last-known-good");
        let start = disk::start(last_known_good).await.unwrap_or_default();
        let adopted_before = start.document.is_some();
        let agent = Arc::new(Self {
            follows: true,
            validation: deployment.flag("config.validation"),
            last_known_good,
            ..Self::of(process, start)
        });
        if adopted_before {
            agent.say_adopted();
        }
        // Poll before the first request, in case that kills the process.
        let http = HttpClient::default();
        agent.ask(&http, &service, &process.node.name).await;
        sim::task::spawn(agent.clone().follow(http, service, process.node.name.clone()));
        agent
    }

    /// An agent without a config service.
    pub(crate) fn without_service(process: &Process) -> Arc<Self> {
        Arc::new(Self::of(process, Start::default()))
    }

    fn of(process: &Process, Start { document, on_probation, failed }: Start) -> Self {
        let state = State {
            document: document.unwrap_or_else(Document::first),
            configured: false,
            adopted: Instant::now(),
            on_probation,
            rejected: failed,
            seen: 0,
            recent: VecDeque::new(),
            under_way: 0,
            meeting: BTreeMap::new(),
        };
        Self {
            follows: false,
            validation: true,
            last_known_good: true,
            incarnation: process.incarnation,
            spread: sim::node::stream("anew").duration(Duration::ZERO..SPREAD),
            replaced: Semaphore::new(0),
            state: Mutex::new(state),
        }
    }

    /// The deployment with the running version's settings. A later version with other settings needs a new
    /// process.
    ///
    /// # Errors
    /// If a setting is invalid, which validation should have caught.
    pub(crate) fn configure(
        &self,
        stack: &dyn Stack,
        written: &Arc<Deployment>,
    ) -> Result<Arc<Deployment>, SettingError> {
        let mut state = self.state();
        state.configured = true;
        let settings = &state.document.settings;
        if settings.is_empty() {
            return Ok(written.clone());
        }
        Deployment::clone(written).changed(stack, settings).map(Arc::new)
    }

    /// Waits until the process must restart for another version.
    pub(crate) async fn replaced(&self) {
        // It has no permits, so it can only close.
        let _ = self.replaced.acquire().await;
        sleep(self.spread).await;
    }

    /// Whether the process must restart for another version.
    pub(crate) fn is_replaced(&self) -> bool {
        self.replaced.is_closed()
    }

    /// Waits until the process should stop accepting requests: on a graceful stop or a restart.
    pub(crate) async fn stopping(&self) {
        tokio::select! { biased;
            () = sim::node::stopping() => {}
            () = self.replaced() => {}
        }
    }

    /// Admits a request; `None` above the version's limit.
    pub(crate) fn begin(self: &Arc<Self>) -> Option<UnderWay> {
        let mut state = self.state();
        state.seen += 1;
        if state.under_way >= state.document.in_flight_max {
            state.note(true);
            return None;
        }
        state.under_way += 1;
        Some(UnderWay { agent: self.clone(), begun: Instant::now(), ended: false })
    }

    /// What it keeps at rest.
    pub(crate) fn kept(&self) -> Vec<crate::rest::Kept> {
        let state = self.state();
        let under_way = usize::try_from(state.under_way).unwrap_or(usize::MAX);
        vec![
            ("requests in flight", under_way + state.meeting.len(), 0),
            ("recent outcomes", state.recent.len(), RECENT_MAX),
        ]
    }

    /// Whether the version has a defect.
    pub(super) fn has_defect(&self) -> bool {
        self.state().document.defect.is_some()
    }

    /// Applies the version's defect to a request.
    pub(crate) async fn meet(&self, work: &Work<'_>) -> Symptom {
        let (defect, circumstances, number) = {
            let mut state = self.state();
            let Some(defect) = state.document.defect else { return Symptom::Nothing };
            let number = state.meeting.last_key_value().map_or(0, |(last, _)| last + 1);
            state.meeting.insert(number, Instant::now());
            let circumstances = Circumstances {
                adopted: state.adopted,
                seen: state.seen,
                under_way: state.under_way,
                incarnation: self.incarnation,
            };
            (defect, circumstances, number)
        };
        let _meeting = Meeting { agent: self, number };
        defect.meet(work, &circumstances).await
    }

    /// Polls the config service for ever.
    async fn follow(self: Arc<Self>, http: HttpClient, service: String, node: String) {
        let mut rng = sim::node::stream("config");
        loop {
            sleep(rng.duration(INTERVAL / 2..INTERVAL * 3 / 2)).await;
            self.ask(&http, &service, &node).await;
        }
    }

    /// Reports the process's health and applies the answer.
    async fn ask(&self, http: &HttpClient, service: &str, node: &str) {
        let body = serde_json::to_vec(&self.report(node)).expect("numbers and names").into();
        let request = Request::post("/v1/follow").header("content-type", "application/json");
        let request = request.body(body).expect("made of valid parts");
        let asked = http.request(service, PORT, request, Instant::now() + TIMEOUT).await;
        // Another server answers: the connection was opened while names were wrong, and nothing else would end it.
        if asked.as_ref().is_ok_and(|answer| answer.status() == 404) {
            http.disconnect(service);
        }
        // Errors change nothing: the node keeps its version.
        let received = asked.ok().and_then(|answer| serde_json::from_slice::<Document>(answer.body()).ok());
        if let Err(error) = self.consider(received).await {
            tracing::warn!(%error, "a version cannot be kept on disk");
        }
    }

    fn report(&self, node: &str) -> Report {
        let state = self.state();
        let begun = state.meeting.values().filter(|since| **since >= state.adopted);
        let held_up = begun.filter(|since| since.elapsed() >= HELD_UP_MAX).count();
        let failed = state.recent.iter().filter(|failed| **failed).count();
        Report {
            node: node.to_owned(),
            incarnation: self.incarnation,
            running: state.document.version,
            rejected: state.rejected,
            requests: (state.recent.len() + held_up) as u64,
            failed: (failed + held_up) as u64,
        }
    }

    /// Adopts the version in the answer if it is new and valid; ends a passed probation.
    async fn consider(&self, received: Option<Document>) -> io::Result<()> {
        let (running, rejected, passed) = {
            let state = self.state();
            let passed = state.on_probation && state.adopted.elapsed() >= PROBATION;
            (state.document.clone(), state.rejected, passed)
        };
        if self.is_replaced() {
            // Rolled back before it started: the next process must not run it.
            let back = received.is_some_and(|received| received.version == running.version);
            return if back { disk::keep_good(&running).await } else { Ok(()) };
        }
        // Save it as good first, or it would count as failed at the next start. A disk failure must not block
        // other versions.
        if passed && disk::keep_good(&running).await.is_ok() {
            self.state().on_probation = false;
        }
        let Some(received) = received.filter(|received| received.version != running.version) else {
            return Ok(());
        };
        if self.last_known_good && rejected == Some(received.version) {
            return Ok(());
        }
        if let (true, Err(why)) = (self.validation, received.validate()) {
            self.state().rejected = Some(received.version);
            sim::sometimes!("a node refuses a version of its configuration");
            let text = format!("version {} does not pass validation: {why}", received.version);
            sim::node::record(Fact::Note { text });
            return Ok(());
        }
        self.take_up(received, &running).await
    }

    /// Runs a version in this process, or in the next one if its settings differ.
    async fn take_up(&self, received: Document, running: &Document) -> io::Result<()> {
        let back = received.version < running.version;
        let anew = self.state().configured && received.settings != running.settings;
        // Save first, so that a process killed by the version is noticed.
        let kept = match back {
            true => disk::keep_good(&received).await,
            false => disk::keep_candidate(&received, !anew).await,
        };
        // Roll back even if the disk fails: the next process asks for its version before it is configured.
        if back || kept.is_ok() {
            if anew {
                sim::sometimes!("a process ends for one with other settings");
                self.replaced.close();
            } else {
                self.run(received, !back);
            }
        }
        kept
    }

    fn run(&self, received: Document, on_probation: bool) {
        {
            let mut state = self.state();
            (state.document, state.adopted, state.on_probation) = (received, Instant::now(), on_probation);
            state.seen = 0;
            state.recent.clear();
        }
        self.say_adopted();
    }

    fn say_adopted(&self) {
        let version = self.state().document.version;
        sim::node::record(Fact::Adopt { version });
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl UnderWay {
    /// Counts the outcome, unless the request began with an earlier version.
    fn note(&self, state: &mut State, failed: bool) {
        if self.begun >= state.adopted {
            state.note(failed);
        }
    }

    /// Ends a request without counting its outcome.
    pub(super) fn forget(mut self) {
        self.ended = true;
    }

    /// Ends a request; `failed` counts against the version.
    pub(crate) fn end(mut self, failed: bool) {
        self.ended = true;
        self.note(&mut self.agent.state(), failed);
    }
}

impl Drop for UnderWay {
    fn drop(&mut self) {
        let mut state = self.agent.state();
        state.under_way = state.under_way.saturating_sub(1);
        if !self.ended {
            self.note(&mut state, true);
        }
    }
}
