//! Judges the runs without faults, and measures what users' requests depend on.

use super::Start;
use crate::answer::Broken;
use crate::caches::{Content, Keys};
use crate::costs::Measured;
use crate::logs::{Ending, quote, short};
use crate::roles::{self, Role};
use crate::seen::{Seen, Watching};
use crate::system::System;
use crate::timetable::Slot;
use crate::usage::{Traffic, Usage};
use crate::{setting, stores};
use anyhow::Result;
use invariants::logs::{Repeated, Severity};
use invariants::outage::Window;
use judge::map::Mapper;
use programs::costs::Meter;
use sim::plan::Plan;
use sim::secrets::Mask;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The name of what is broken without faults, in place of a law's.
const LAW: &str = "start";
/// A worker fails all its jobs if it logs an error for one in this many requests. Half of these read, and some delete.
const REQUESTS_PER_JOB: u64 = 5;
/// A process that ends this often within seconds is in a loop of restarts, whatever its exit code.
const ENDINGS_IN_LOOP: usize = 4;
const CACHES: &str = "workload.caches";

impl System<'_> {
    /// Runs the system without requests and then with them, and adds what that shows to `start`.
    pub(super) fn measure(&mut self, start: &mut Start) -> Result<()> {
        let (plan, traffic) = Traffic::plan(&self.plan, start.ready_ns);
        let (plan, busy) = (scenarios::partitions::finding_leaders(plan), traffic.busy());
        let slot =
            |from_ns, to_ns| Slot { window: Window { from_ns, healed_ns: from_ns, to_ns }, fault: None };
        let (busy_ns, slots) = (busy.start, vec![slot(0, busy.start), slot(busy.start, busy.end)]);
        let (meter, mapper) = (Meter::detailed(), Mapper::new(&plan, None));
        let (watching, traffic, (keys, routes)) =
            self.listen(&plan, slots, traffic, (meter.clone(), mapper.clone()))?;
        start.map = mapper.map();
        self.note_endings(&watching, start);
        start.led = watching.led();
        let seen = watching.finish();
        let (quiet, busy) = (&seen[0], &seen[1]);
        let measurement = meter.finish(&plan);
        let warming = measurement.warming(&plan);
        start.costs.measured = Measured { measurement, warming, busy: traffic.busy(), requests: busy.sent };
        let roles = roles::serving(&self.plan, &self.idle);
        (start.links, start.pairs) = (traffic.links(&roles), routes.pairs());
        start.usage = if quiet.sent > 0 || busy.sent == 0 {
            // The scenario's own clients set their pace, so there is nothing to compare. Their programs may work alone.
            let used = roles.iter().filter(|role| role.instance.is_none() || traffic.has(&role.name));
            Usage { roles: used.map(|role| role.name.clone()).collect(), links: start.links.clone() }
        } else {
            let stores = stores::stores(&self.plan);
            let has_application = !roles.iter().any(|role| role.is_store() && role.name == stores[0].name);
            let mut entrances = traffic.reached_by_clients();
            entrances.retain(|role| {
                !has_application || !stores.iter().any(|store| store.is_probe && store.name == *role)
            });
            if stores::has_app_users(&self.plan) {
                entrances = stores::entrances(&self.plan).into_iter().collect();
            }
            traffic.usage(&roles, entrances)
        };
        let entrances = traffic.reached_by_clients();
        let is_worker = |role: &&Role| {
            let is_called =
                entrances.contains(&role.name) || start.links.iter().any(|link| link.to == role.name);
            role.is_program
                && role.instance.is_none()
                && !is_called
                && start.links.iter().any(|link| link.from == role.name)
        };
        start.workers = roles
            .iter()
            .filter(is_worker)
            .filter(|_| quiet.sent == 0)
            .map(|role| role.name.clone())
            .collect();
        self.note_troubles(&watching, (busy, busy_ns), start);
        self.note_dead_workers(plan, &watching, busy_ns, start)?;
        note_stray_jobs(&keys, &Mask::of(&self.plan.secrets), start);
        self.adopt_contents(&keys, start);
        Ok(())
    }

    /// A thread that dies of its first job logs only once, and its process may live on. `watching` has seen the run of `plan`.
    fn note_dead_workers(
        &self,
        mut plan: Plan,
        watching: &Watching,
        busy_ns: u64,
        start: &mut Start,
    ) -> Result<()> {
        let idle = start.workers.difference(&start.usage.roles);
        let mut errors: Vec<Repeated> =
            idle.filter_map(|name| watching.logs.first_new_error(name, busy_ns)).collect();
        errors.retain(|line| !is_blamed(start, &format!("errors:{}", line.role)));
        if errors.is_empty() {
            return Ok(());
        }
        // An error that also comes without requests is a timer's, and no job's.
        plan.workload.steps.clear();
        let (unused, _) = self.run(&plan, Watching::for_script(&plan, &self.idle), &Arc::default(), false)?;
        for line in errors {
            let evidence = format!("{} logs: {}", line.role, short(&line.line));
            if unused.logs.has(&line) {
                start.warnings.push(format!("without faults, {evidence}"));
            } else {
                self.blame(
                    start,
                    ("errors", &line.role),
                    "fails at its first job and then does no work",
                    evidence,
                );
            }
        }
        Ok(())
    }

    /// Notes the requests that fail in the `busy` time, which begins at `busy_ns`, and the errors in logs.
    fn note_troubles(&self, watching: &Watching, (busy, busy_ns): (&Seen, u64), start: &mut Start) {
        let roles = roles::serving(&self.plan, &self.idle);
        let failed: u64 = busy.failed.values().sum();
        if let Some((_, last)) = busy.last_failure.as_ref().filter(|_| failed > 0) {
            let why = short(&last.detail);
            start.warnings.push(format!("{failed} of {} requests fail without faults: {why}", busy.sent));
        }
        for line in busy.new_lines.iter().filter(|line| line.severity > Severity::Plain) {
            self.note_errors(line, busy.sent, start);
        }
        // Errors of a start, such as waiting for a store, are over by the middle of the time without requests.
        for line in watching.logs.old_complaints(busy_ns, start.ready_ns.midpoint(busy_ns)) {
            if roles.iter().any(|role| role.name == line.role && role.instance.is_none()) {
                self.note_complaint(&line, start);
            }
        }
    }

    /// A store whose keys all expire gets no probes, and a cache counts as one.
    fn adopt_contents(&mut self, keys: &Keys, start: &mut Start) {
        let caches = keys.stores_of(Content::Cache);
        start.expiring = &keys.stores_of(Content::Expiring) | &caches;
        if !caches.is_empty() {
            let named = setting(&self.plan, CACHES).split_whitespace().map(str::to_owned);
            let all: BTreeSet<String> = named.chain(caches).collect();
            self.plan.settings.insert(CACHES.to_owned(), Vec::from_iter(all).join(" "));
        }
        // Users who know the application only read these stores.
        if !stores::has_app_users(&self.plan) {
            stores::stop_probes(&mut self.plan, &start.expiring);
        }
    }

    /// Takes roles that end without faults out of the survey.
    pub(super) fn note_endings(&mut self, watching: &Watching, start: &mut Start) {
        start.suspects.extend(super::fallback::of_start(&self.plan, watching));
        let endings = &watching.logs.endings;
        let is_loop = |role: &String| {
            let again = endings.iter().filter(|ending| ending.role == *role && !ending.is_for_good);
            again
                .clone()
                .any(|one| again.clone().filter(|other| other.node == one.node).count() >= ENDINGS_IN_LOOP)
        };
        let again = endings.iter().filter(|ending| ending.at_ns > start.ready_ns).cloned();
        let all: Vec<Ending> = watching.logs.down().into_iter().chain(again).collect();
        for Ending { role, why, is_success, has_error, .. } in all {
            let how = match () {
                () if !is_success || has_error => Some("ends with an error"),
                () if is_loop(&role) => Some("ends and is restarted again and again"),
                () => None,
            };
            if self.idle.insert(role.clone()) {
                start.suspects.insert(role.clone(), why.clone());
                start.warnings.push(format!("{role} ends without faults, and isn't asked: {why}"));
            }
            how.into_iter().for_each(|how| self.blame(start, ("ends", &role), how, why.clone()));
        }
    }

    /// Notes an error that users' requests make a role log. No fault can test a worker that fails all its jobs anyway.
    fn note_errors(&self, line: &Repeated, requests: u64, start: &mut Start) {
        let name = &line.role;
        start.warnings.push(format!("during {requests} requests without faults, {}", quote(line)));
        if start.workers.contains(name) && line.count as u64 * REQUESTS_PER_JOB >= requests {
            start.usage.roles.remove(name);
            start.usage.links.retain(|link| link.from != *name);
            self.blame(start, ("errors", name), "logs an error for each job", quote(line));
        }
    }

    /// Notes a complaint that a program logs with and without requests. One that does no work either is broken, such as a worker
    /// with a wrong address of its broker.
    fn note_complaint(&self, line: &Repeated, start: &mut Start) {
        let name = &line.role;
        let is_alone = start.links.iter().all(|link| link.from != *name && link.to != *name);
        let is_idle = !start.usage.roles.contains(name) && start.links.iter().all(|link| link.to != *name);
        if line.severity == Severity::Error || is_idle && is_alone {
            start.warnings.push(format!("without faults, {}", quote(line)));
            if is_idle {
                self.blame(start, ("errors", name), "keeps logging an error", quote(line));
            }
        }
    }

    /// Makes a finding of what a role does, unless its evidence names a service that is left out.
    fn blame(&self, start: &mut Start, (kind, role): (&str, &str), what: &str, evidence: String) {
        let mut absent = setting(&self.plan, "workload.absent").split_whitespace();
        let cause = format!("{kind}:{role}");
        if !absent.any(|name| roles::find(&evidence, name).is_some()) && !is_blamed(start, &cause) {
            start.broken.push(broken(cause, &format!("{role} {what}"), vec![evidence]));
        }
    }
}

/// Notes the lists that requests fill and nobody reads, while a worker waits for another and gets no job.
/// Only similar names make that a finding: the one may be a log, and the other for work that no request causes.
fn note_stray_jobs(keys: &Keys, mask: &Mask, start: &mut Start) {
    let waits = start.workers.difference(&start.usage.roles).flat_map(|worker| {
        keys.lists().filter_map(move |(store, lists)| {
            let list = lists.asked_by(worker)?.concealed(mask);
            Some((format!("{worker} waits for {list} of {store}, and gets no job"), list))
        })
    });
    let waits = Vec::from_iter(waits);
    for (store, lists) in keys.lists() {
        for (list, count) in lists.unread().map(|(list, count)| (list.concealed(mask), count)) {
            let fills = format!("{list} gets {count} entries, and no program reads it");
            if let Some((waiting, _)) = waits.iter().find(|(_, asked)| asked.resembles(&list)) {
                let queue = format!("{store}.{}", short(&list.key));
                start.broken.push(piling(&queue, vec![fills, waiting.clone()]));
            } else if let Some((waiting, _)) = waits.first() {
                start.warnings.push(format!("{fills}; {waiting}"));
            }
        }
    }
}

fn is_blamed(start: &Start, cause: &str) -> bool {
    start.broken.iter().any(|known| known.cause == cause)
}

fn broken(cause: String, what: &str, evidence: Vec<String>) -> Broken {
    Broken {
        law: LAW.to_owned(),
        cause,
        headline: format!("{what}, even without faults"),
        evidence,
        ..Broken::default()
    }
}

/// The finding for a queue in which jobs wait for good.
pub(super) fn pile(queue: &str, waiting: usize) -> Broken {
    let evidence = format!("{waiting} wait there, and no program has asked for one for a quarter of an hour");
    piling(queue, vec![evidence])
}

/// The finding for an operation whose job ends in an error.
pub(super) fn failed_job(operation: &str, evidence: &str) -> Broken {
    let (cause, what) =
        (format!("failed-job:{operation}"), format!("The job of {operation} ends in an error"));
    let line = invariants::outcomes::accepting(invariants::effects::Damage::Fails.word(), "jobs", operation);
    let evidence = vec![evidence.to_owned(), format!("if that is fine, add to the rules file: {line}")];
    Broken { is_new_check: true, ..broken(cause, &what, evidence) }
}

fn piling(queue: &str, evidence: Vec<String>) -> Broken {
    broken(format!("pile:{queue}"), &format!("Jobs pile up in {queue}"), evidence)
}

/// The finding for an application whose operations work, and whose home page doesn't.
pub(super) fn broken_home(evidence: Vec<String>) -> Broken {
    Broken { is_outage: true, ..broken("home-page".to_owned(), "The home page fails", evidence) }
}
