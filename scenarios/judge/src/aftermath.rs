//! The aftermath of what stays, such as a release or a poisonous row: ordinary requests must work at once, after all connections
//! were cut, and after all programs have restarted together.

use crate::clock::{first, now};
use crate::observe::Application;
use crate::programs::{self, Ending, Exit};
use crate::service::Kind;
use sim::control;
use sim::history::NodeIndex;
use sim::net::tap;
use sim::time::{sleep, timeout};
use std::time::Duration;

pub(crate) const TICK: Duration = Duration::from_millis(100);
/// How long requests may fail after a cut or a restart: pools have dead connections, and proxies have marked servers as down.
pub(crate) const RECOVERY: Duration = Duration::from_secs(40);
/// Docker's time between SIGTERM and SIGKILL.
const GRACE: Duration = Duration::from_secs(10);
/// How long a program must stay up to count as started, and how long it may take to get there.
pub(crate) const STEADY: Duration = Duration::from_secs(6);
const START_MAX: Duration = Duration::from_secs(300);
/// The pauses between the starts of a program that fails. It may lack another, or wait for a lock to expire. Its supervisor would
/// start it a dozen times meanwhile.
const PAUSES: [Duration; 2] = [Duration::from_secs(15), Duration::from_secs(120)];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    AtOnce,
    Reconnected,
    Restarted,
}

/// The programs that go through an aftermath: those of a survey, or the versions that a rehearsal has launched.
pub(crate) trait Programs {
    type Failure;

    async fn disconnect(&mut self) -> Result<(), Self::Failure>;

    /// Stops all but the stores, and then starts them together.
    async fn restart(&mut self) -> Result<(), Self::Failure>;

    /// Starts them again if one has ended.
    async fn revive(&mut self) -> Result<(), Self::Failure>;
}

impl Phase {
    pub(crate) const ALL: [Self; 3] = [Self::AtOnce, Self::Reconnected, Self::Restarted];

    pub(crate) async fn enter<P: Programs>(self, programs: &mut P) -> Result<(), P::Failure> {
        match self {
            Self::AtOnce => Ok(()),
            Self::Reconnected => {
                programs.disconnect().await?;
                // A program may end at a broken connection.
                programs.revive().await
            }
            Self::Restarted => programs.restart().await,
        }
    }

    /// What begins it.
    pub(crate) fn event(self) -> Option<&'static str> {
        match self {
            Self::AtOnce => None,
            Self::Reconnected => Some("all connections are cut"),
            Self::Restarted => Some("all programs restart together"),
        }
    }
}

/// Why programs haven't started.
pub(crate) enum NoStart {
    /// The last exit, and the number of tries.
    Ends(Exit, usize),
    Silent(String),
}

impl Application {
    /// Resets the connections of all programs but the stores.
    pub(crate) async fn cut_connections(&self) {
        let mut all = self.wire.borrow().connections();
        all.retain(|(_, caller, _)| programs::kind(*caller) != Some(Kind::Store));
        all.into_iter().for_each(|(stream, ..)| tap::reset(stream));
        sleep(STEADY).await;
    }

    /// Stops `nodes` as an operator does.
    pub(crate) async fn stop(&self, nodes: &[NodeIndex]) {
        // A program may finish its job first, and a start may take the steps of one.
        self.unpark();
        nodes.iter().for_each(|node| programs::stop(*node, GRACE));
        while nodes.iter().any(|node| control::process(*node).is_some()) {
            sleep(TICK).await;
        }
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
        let running = async {
            // A cluster has spare nodes, which never get a program.
            let is_up = |node: &NodeIndex| programs::kind(*node).is_none() || programs::is_up(*node);
            while !nodes.iter().all(is_up) || !nodes.iter().copied().any(programs::is_up) {
                sleep(TICK).await;
            }
        };
        timeout(START_MAX, running).await.map_err(|_| "it is still under way".to_owned())?;
        self.until_up(START_MAX).await?;
        sleep(steady).await;
        Ok(())
    }
}
