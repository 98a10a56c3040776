//! Stops and starts programs, and decides when they have started.
//!
//! Each start has a [`Probation`]. A rollout gives it the signs of one service, and an experiment those of the whole system.

pub(crate) mod interrupt;
mod probation;

pub(crate) use probation::{HEAD_START, JOB_MAX, Probation, Signs, accepts};

use crate::clock::{first, now};
use crate::observe::Application;
use crate::observe::idle::START;
use crate::programs::{self, Ending, Exit};
use sim::control;
use sim::history::NodeIndex;
use sim::time::sleep;
use std::time::Duration;

pub(crate) const TICK: Duration = Duration::from_millis(100);
/// The time from a restarted program's first answer until it has started all its work.
pub(crate) const WARM_UP: Duration = Duration::from_secs(3);
/// Docker's time between SIGTERM and SIGKILL.
const GRACE: Duration = Duration::from_secs(10);
/// How long a program must stay up to count as started, and how long it may take to get there.
pub(crate) const STEADY: Duration = Duration::from_secs(6);
const START_MAX: Duration = Duration::from_secs(300);
/// The pauses between the starts of a program that fails. It may lack another, or wait for a lock to expire. Its supervisor would
/// start it a dozen times meanwhile.
const PAUSES: [Duration; 2] = [Duration::from_secs(15), Duration::from_secs(120)];

/// Why programs haven't started.
pub(crate) enum NoStart {
    /// The last exit, and the number of tries.
    Ends(Exit, usize),
    Silent(String),
}

/// Waits until programs that were asked to stop, or were started, have got there.
pub(crate) async fn until(is_done: impl Fn() -> bool) {
    while !is_done() {
        sleep(TICK).await;
    }
}

impl Application {
    /// Stops `nodes` as an operator does.
    pub(crate) async fn stop(&self, nodes: &[NodeIndex]) {
        // A program may finish its job first, and a start may take the steps of one.
        self.unpark();
        nodes.iter().for_each(|node| programs::stop(*node, GRACE));
        until(|| nodes.iter().all(|node| control::process(*node).is_none())).await;
    }

    /// Kills `nodes` to empty their memory, and waits until the system serves again.
    pub(crate) async fn restart(&self, nodes: &[NodeIndex]) -> Result<(), String> {
        nodes.iter().copied().for_each(control::crash);
        // A start may take the steps of a job.
        self.unpark();
        nodes.iter().copied().for_each(control::bring_up);
        self.until_started(|| true, START, WARM_UP).await
    }

    /// Starts those of `nodes` that are down, and waits until the system has served for the time `steady`. One whose exit
    /// `is_failure` stays down.
    pub(crate) async fn start_again(
        &self,
        nodes: &[NodeIndex],
        steady: Duration,
        is_failure: impl Fn(&Exit) -> bool,
    ) -> Result<(), NoStart> {
        let mut pauses = PAUSES.iter();
        loop {
            let begun = now();
            nodes.iter().copied().for_each(programs::launch);
            let hold_failed = || {
                let mut exits = programs::exits(begun);
                exits.retain(&is_failure);
                exits.iter().for_each(|exit| control::crash(exit.node));
                // A proxy may only miss its server.
                exits.into_iter().min_by_key(|exit| programs::kind(exit.node))
            };
            let failing = async {
                while hold_failed().is_none() {
                    sleep(TICK / 2).await;
                }
                Ok(())
            };
            first(self.until_serving(nodes, steady), failing).await.map_err(NoStart::Silent)?;
            let Some(mut exit) = hold_failed() else { return Ok(()) };
            let tries = PAUSES.len() + 1 - pauses.len();
            let pause = pauses.next().filter(|_| exit.how != Ending::Endless);
            let end = now() + *pause.unwrap_or(&STEADY);
            while now() < end {
                sleep(TICK / 2).await;
                exit = hold_failed().unwrap_or(exit);
            }
            pause.ok_or(NoStart::Ends(exit, tries))?;
        }
    }

    async fn until_serving(&self, nodes: &[NodeIndex], steady: Duration) -> Result<(), String> {
        // A cluster has spare nodes, which never get a program.
        let is_up = |node: &NodeIndex| programs::kind(*node).is_none() || programs::is_up(*node);
        let are_running = || nodes.iter().all(is_up) && nodes.iter().copied().any(programs::is_up);
        self.until_started(are_running, START_MAX, steady).await
    }

    /// A system listens once its programs `are_running` and its entrance answers. The caller watches for later exits.
    async fn until_started(
        &self,
        are_running: impl Fn() -> bool,
        within: Duration,
        steady: Duration,
    ) -> Result<(), String> {
        let mut probation = Probation::lasting(now(), steady);
        let mut signs = Signs { health_delay: within.saturating_sub(START), ..Signs::default() };
        loop {
            if !signs.is_healthy && are_running() {
                self.until_up(within).await?;
                signs = Signs { is_healthy: true, listens: Some(true), ..signs };
            }
            if probation.judge(signs, now()).map_err(|how| format!("it {how}"))? {
                return Ok(());
            }
            sleep(if signs.is_healthy { steady } else { TICK }).await;
        }
    }
}
