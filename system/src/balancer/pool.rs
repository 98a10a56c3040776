//! The servers behind a load balancer: requests in flight, health checks, ejections.

use super::window::{Count, Window};
use crate::api;
use crate::http::{HttpClient, HttpError};
use crate::limits::EJECTION;
use bytes::Bytes;
use hyper::Request;
use sim::history::Fact;
use sim::rng::Stream;
use sim::stack::Deployment;
use sim::time::{Instant, sleep};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Interval and timeout of health checks.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Failed checks in a row until a server is left out, and successful ones until it returns.
const CHECKS_DOWN: u32 = 3;
const CHECKS_UP: u32 = 2;
const EJECTIONS_MAX: u32 = 6;
/// "Too many open files".
const EMFILE: i32 = 24;

/// All servers.
pub(super) struct Pool {
    names: Vec<String>,
    two_choices: bool,
    ejection: bool,
    left_out_percent_max: usize,
    state: Mutex<State>,
}

struct State {
    servers: Vec<Server>,
    rng: Stream,
}

#[derive(Default)]
struct Server {
    under_way: u32,
    /// Checks in a row that contradict the current state.
    doubts: u32,
    sick: bool,
    window: Window,
    ejected_until: Option<Instant>,
    /// Ejections in a row.
    ejections: u32,
}

impl Server {
    fn ejected(&self, now: Instant) -> bool {
        self.ejected_until.is_some_and(|until| now < until)
    }
}

/// A server as its metrics show it.
pub(super) struct Load<'a> {
    pub(super) name: &'a str,
    /// Requests in flight.
    pub(super) under_way: u32,
    /// Whether it gets no requests.
    pub(super) left_out: bool,
    /// Whether it fails health checks.
    pub(super) sick: bool,
}

/// A chosen server; counts as a request in flight until dropped.
pub(super) struct Chosen {
    pool: Arc<Pool>,
    /// Index of the server.
    pub(super) server: usize,
}

impl Pool {
    pub(super) fn new(deployment: &Deployment, rng: Stream) -> Self {
        let names: Vec<_> = deployment.of_role("api").map(|node| node.name.clone()).collect();
        let servers = names.iter().map(|_| Server::default()).collect();
        Self {
            names,
            two_choices: deployment.setting("balancer.choice") == "two",
            ejection: deployment.flag("balancer.ejection"),
            left_out_percent_max: usize::try_from(deployment.number("balancer.left-out-percent-max"))
                .expect("at most 100"),
            state: Mutex::new(State { servers, rng }),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.names.len()
    }

    pub(super) fn name(&self, server: usize) -> &str {
        &self.names[server]
    }

    /// The state of each server.
    pub(super) fn load(&self) -> Vec<Load<'_>> {
        let (state, now) = (self.state(), Instant::now());
        let servers = self.names.iter().zip(&state.servers);
        servers
            .map(|(name, server)| Load {
                name,
                under_way: server.under_way,
                left_out: server.sick || server.ejected(now),
                sick: server.sick,
            })
            .collect()
    }

    /// Chooses a server that isn't in `tried`; `None` if all are.
    pub(super) fn choose(self: &Arc<Self>, tried: &BTreeSet<usize>) -> Option<Chosen> {
        let now = Instant::now();
        let mut state = self.state();
        let State { servers, rng } = &mut *state;
        let fit = |server: &Server| !server.sick && !server.ejected(now);
        let left_out = servers.iter().filter(|server| !fit(server)).count();
        let fails_open = left_out * 100 > self.left_out_percent_max * servers.len();
        sim::sometimes!(fails_open, "so many servers seem bad that none is left out");
        let untried = (0..servers.len()).filter(|server| !tried.contains(server));
        let mut open: Vec<_> = untried.filter(|server| fails_open || fit(&servers[*server])).collect();
        if open.is_empty() {
            // An unhealthy server is better than none.
            open = (0..servers.len()).filter(|server| !tried.contains(server)).collect();
        }
        let mut draw = |open: &mut Vec<usize>| {
            let index = rng.below(0..open.len() as u64);
            open.swap_remove(usize::try_from(index).expect("an index"))
        };
        if open.is_empty() {
            return None;
        }
        let mut server = draw(&mut open);
        if self.two_choices && !open.is_empty() {
            let other = draw(&mut open);
            if servers[other].under_way < servers[server].under_way {
                server = other;
            }
        }
        servers[server].under_way += 1;
        Some(Chosen { pool: self.clone(), server })
    }

    /// Records a request's outcome, and ejects the server if it fails far more than the others.
    pub(super) fn answered(&self, server: usize, failed: bool) {
        let now = Instant::now();
        let mut state = self.state();
        let servers = &mut state.servers;
        servers[server].window.add(now, failed);
        if !failed || !self.ejection || servers[server].ejected(now) {
            return;
        }
        let own = servers[server].window.count(now);
        let others = (0..servers.len()).filter(|other| *other != server);
        let others = others.fold(Count::default(), |sum, other| sum + servers[other].window.count(now));
        let left_out = 1 + servers.iter().filter(|server| server.sick || server.ejected(now)).count();
        if !own.is_outlier(others) || left_out * 100 > self.left_out_percent_max * servers.len() {
            return;
        }
        sim::sometimes!("a server is ejected");
        let ejected = &mut servers[server];
        let again = ejected.ejected_until.is_some_and(|until| now - until < EJECTION.get() * EJECTIONS_MAX);
        ejected.ejections = if again { (ejected.ejections + 1).min(EJECTIONS_MAX) } else { 1 };
        ejected.ejected_until = Some(now + EJECTION.get() * ejected.ejections);
        ejected.window.clear();
        EJECTION.reach();
        let text = format!(
            "{} is ejected for {} s: it failed {} of its last {} requests, the others {} of {}",
            self.names[server],
            (EJECTION.get() * ejected.ejections).as_secs(),
            own.failed,
            own.all,
            others.failed,
            others.all,
        );
        sim::node::record(Fact::Note { text });
    }

    /// Records a check's outcome.
    fn checked(&self, server: usize, well: bool) {
        let mut state = self.state();
        let checked = &mut state.servers[server];
        if well != checked.sick {
            checked.doubts = 0;
            return;
        }
        checked.doubts += 1;
        if checked.doubts >= if checked.sick { CHECKS_UP } else { CHECKS_DOWN } {
            (checked.sick, checked.doubts) = (!checked.sick, 0);
            let does = if checked.sick { "does not answer checks" } else { "answers checks again" };
            sim::node::record(Fact::Note { text: format!("{} {does}", self.names[server]) });
            if checked.sick {
                let first_ns = Instant::now()
                    .as_nanos()
                    .saturating_sub(crate::nanoseconds(CHECK_INTERVAL * CHECKS_DOWN));
                crate::setback("health checks fail", &self.names[server], Instant::from_nanos(first_ns));
            }
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Chosen {
    fn drop(&mut self) {
        self.pool.state().servers[self.server].under_way -= 1;
    }
}

/// Checks a server periodically.
pub(super) async fn check_for_ever(pool: Arc<Pool>, server: usize, http: HttpClient) {
    let mut rng = sim::node::stream(&format!("check/{}", pool.name(server)));
    // Desynchronizes balancers that start together.
    sleep(rng.duration(Duration::ZERO..CHECK_INTERVAL)).await;
    loop {
        let begun = Instant::now();
        let request = Request::get("/healthz").body(Bytes::new()).expect("made of valid parts");
        let asked = http.request(pool.name(server), api::PORT, request, begun + CHECK_INTERVAL).await;
        // DNS may have led to another node, and a kept connection would lead there for ever.
        if asked.as_ref().is_ok_and(|answer| answer.status() == 404) {
            http.disconnect(pool.name(server));
        }
        // That the balancer has no descriptor left says nothing of the server.
        if !matches!(&asked, Err(HttpError::Connect(error)) if error.raw_os_error() == Some(EMFILE)) {
            pool.checked(server, asked.is_ok_and(|answer| answer.status() == 200));
        }
        sleep((begun + CHECK_INTERVAL) - Instant::now()).await;
    }
}
