//! Watches the system without requests, to tell their work from polls, heartbeats and health checks.

use super::Application;
use super::step::{Kind, Step};
use crate::clock::now;
use crate::stores::{self, Snapshot};
use decode::HttpRequest;
use invariants::outcomes::{Change, Entry};
use sim::history::NodeIndex;
use sim::time::sleep;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// How long a system may take to serve.
pub(crate) const START: Duration = Duration::from_secs(120);
/// How long the first requests wait for an answer, and the pause between them.
const HOME_MAX: Duration = Duration::from_secs(10);
pub(super) const RETRY: Duration = Duration::from_millis(500);
/// The time from the first answer until the start is over.
const WARM_UP: Duration = Duration::from_secs(8);
/// One of the two watches. What happens in both is a habit.
const WATCH: Duration = Duration::from_secs(11);
/// A poll that is rarer than this may be a sweep for what faults leave behind. A request waits for it only if it takes jobs.
pub(super) const POLL_MAX_NS: u64 = 6_000_000_000;

const GROWS: &str = "it grows without requests";

impl Application {
    /// A sentence about the timers that add rows or make calls even without requests, if there are any.
    pub(super) fn unjudged_timers(&self, catalogue: &Snapshot) -> Option<String> {
        let grows = |name: &String| self.exempt.tables.get(name) == Some(&GROWS);
        let is_work = |step: &&Step| match step.kind {
            Kind::HttpWrite | Kind::Mail => true,
            _ => {
                step.is_sql && step.is_write && !step.is_commit() && step.targets(catalogue).iter().any(grows)
            }
        };
        let wire = self.wire.borrow();
        let all =
            wire.idle.noise.values().filter(is_work).map(|step| format!("{} of {}", step.words, step.from));
        let all = Vec::from_iter(BTreeSet::from_iter(all)).join(", ");
        (!all.is_empty()).then(|| {
            format!(
                "not judged, since a timer does it without requests: {all}; start that work with `# @run`"
            )
        })
    }

    /// Waits until it serves, for `within` at most. Returns the status of `GET /`, or 200 without a web server.
    pub(crate) async fn until_up(&self, within: Duration) -> Result<u16, String> {
        let home = HttpRequest { method: "GET".to_owned(), target: "/".to_owned(), ..HttpRequest::default() };
        let end = now() + within;
        if let Some(role) = &self.portless {
            while !self.nodes(role).into_iter().any(crate::programs::is_up) {
                if now() > end {
                    return Err(format!("{role} doesn't run"));
                }
                sleep(RETRY).await;
            }
            return Ok(200);
        }
        loop {
            let why = match self.front.ask(&home, HOME_MAX).await {
                // A proxy says these while nothing is behind it.
                Ok((response, _)) if !(502..=504).contains(&response.status) => {
                    while now() < end && !self.front.are_doors_open().await {
                        sleep(RETRY).await;
                    }
                    return Ok(response.status);
                }
                Ok((response, _)) => format!("`GET /` gets status {}", response.status),
                Err(why) => format!("`GET /` gets no answer: {why}"),
            };
            if now() > end {
                // An answer may never end, such as a stream or a redirect without a length.
                let head = self.front.ask(&HttpRequest { method: "HEAD".to_owned(), ..home }, HOME_MAX).await;
                return head
                    .ok()
                    .map(|(response, _)| response.status)
                    .filter(|status| *status < 400)
                    .ok_or(why);
            }
            sleep(RETRY).await;
        }
    }

    /// Lets one replica of each role start before the others.
    pub(crate) async fn start_in_turn(&self) {
        let roles = BTreeSet::from_iter(
            self.wire.borrow().nodes.iter().filter(|node| !node.is_client()).map(|node| node.role.clone()),
        );
        let later = Vec::from_iter(roles.iter().flat_map(|role| self.nodes(role).into_iter().skip(1)));
        if !later.is_empty() {
            later.iter().copied().for_each(sim::control::pause);
            // A proxy may wait for all replicas.
            drop(self.until_up(START / 6).await);
            sleep(WARM_UP / 2).await;
            later.into_iter().for_each(sim::control::resume);
        }
    }

    /// Waits until it serves, and opens its stores. Returns why some can't be read.
    pub(super) async fn start(&mut self) -> Result<Vec<String>, String> {
        self.until_up(START).await?;
        sleep(WARM_UP).await;
        // A trap may have watched the start.
        self.clear_breakpoint();
        let (stores, reasons) = self.open_stores().await;
        self.store_roles = stores.roles();
        self.stores.set(stores);
        Ok(reasons)
    }

    /// Adds what happens now to the habits. The steps in `work` stay work, also if a job of theirs comes late. It watches
    /// long enough to see a `timer` with that period.
    pub(super) async fn watch_idle(
        &mut self,
        work: &BTreeSet<(String, String)>,
        timer: Duration,
    ) -> Result<(), String> {
        let watch = WATCH.max(timer + timer / 10);
        let known = BTreeSet::from_iter(self.wire.borrow().idle.noise.keys().cloned());
        // Only the watch before the recording knows no work. A timer has its own period.
        let is_first = work.is_empty() && timer.is_zero();
        let workers = is_first.then(|| self.querying_workers());
        let first = self.snapshot(true).await?;
        self.wire.borrow_mut().is_learning_idle = true;
        sleep(watch).await;
        let second = self.snapshot(false).await?;
        sleep(watch).await;
        let third = self.snapshot(false).await?;
        if let Some(workers) = workers {
            self.learn_slow_polls(&workers).await;
        }
        let mut wire = self.wire.borrow_mut();
        wire.end_idle();
        wire.idle.noise.retain(|habit, _| known.contains(habit) || !work.contains(habit));
        let times = wire.idle.polls.values().flat_map(|(_, times)| times.values());
        let pauses = times.flat_map(|times| times.windows(2)).map(|pair| pair[1] - pair[0]);
        self.poll =
            Duration::from_nanos(pauses.filter(|pause_ns| *pause_ns <= POLL_MAX_NS).max().unwrap_or(0));
        drop(wire);
        self.poll = self.poll.max(self.slow_poll());
        self.exempt_habits(&stores::changes(&first, &second), &stores::changes(&second, &third));
        Ok(())
    }

    /// Shifts the polls of replicas against each other. Those that start together look for jobs at the same moment, and what
    /// both then do with one job would be taken for a reference.
    pub(crate) async fn stagger_polls(&self, timer: Duration) {
        self.stagger(timer, |times| times.windows(2).any(|pair| pair[1] - pair[0] > POLL_MAX_NS)).await;
        self.stagger(self.poll, |_| true).await;
    }

    /// Spreads the replicas over `period`, of each role that has a poll whose times are `such`.
    async fn stagger(&self, period: Duration, such: fn(&Vec<u64>) -> bool) {
        let looks = |(step, times): &&(Step, BTreeMap<NodeIndex, Vec<u64>>)| {
            !step.is_write && times.len() > 1 && times.values().any(such)
        };
        let roles = BTreeSet::from_iter(
            self.wire.borrow().idle.polls.values().filter(looks).map(|(step, _)| step.from.clone()),
        );
        for role in roles.iter().filter(|_| !period.is_zero()) {
            let nodes = self.nodes(role);
            nodes.iter().copied().for_each(sim::control::pause);
            sleep(period).await;
            for node in &nodes {
                sim::control::resume(*node);
                sleep(period / u32::try_from(nodes.len()).unwrap_or(1)).await;
            }
        }
    }

    fn exempt_habits(&mut self, earlier: &[Entry], later: &[Entry]) {
        for Entry { part, change, .. } in later {
            let name = part.name().to_owned();
            let mut before = earlier.iter().filter(|entry| entry.part == *part);
            match change {
                Change::Updated(key) if before.any(|entry| entry.change == *change) => {
                    self.exempt.rows.entry(name).or_default().insert(key.clone());
                }
                Change::Added if before.any(|entry| entry.change == Change::Added) => {
                    self.exempt.running.insert(name.clone());
                    self.exempt.tables.insert(name, GROWS);
                }
                _ => {}
            }
        }
    }

    /// The tables of `catalogue` in which workers look for jobs. A library for Redis keeps its books under the prefix of its lists.
    pub(super) fn queues(&self, catalogue: &Snapshot) -> BTreeSet<String> {
        const PLAIN: [&str; 8] = ["GET", "SET", "SETEX", "PSETEX", "HSET", "EXPIRE", "PEXPIRE", "INCR"];
        let idle = &self.wire.borrow().idle;
        let polls = idle.polls.values().map(|(step, _)| step);
        let mut queues = BTreeSet::new();
        for step in polls.chain(idle.noise.values().filter(|step| !step.is_sql && step.kind != Kind::Disk)) {
            let is_plain = step.words.split(' ').next().is_some_and(|command| PLAIN.contains(&command));
            let Some(object) = step.objects.first().filter(|object| !object.is_empty() && !is_plain) else {
                continue;
            };
            let prefix =
                object.find(':').filter(|_| !step.is_sql && (step.is_write || step.kind == Kind::Take));
            let is_queue =
                |own: &str| own == object || prefix.is_some_and(|end| own.starts_with(&object[..=end]));
            let tables =
                catalogue.iter().filter(|(_, table)| table.role == step.to && is_queue(&table.object));
            queues.extend(tables.map(|(name, _)| name.clone()));
        }
        queues
    }
}
