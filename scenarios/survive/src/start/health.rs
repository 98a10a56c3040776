//! Judges the runs without faults, and measures what users' requests depend on.

use super::Start;
use crate::answer::Broken;
use crate::costs::Measured;
use crate::logs::{Ending, Repeated, short};
use crate::roles::{self, Role};
use crate::seen::Watching;
use crate::stores;
use crate::system::System;
use crate::timetable::Slot;
use crate::usage::{Traffic, Usage};
use anyhow::Result;
use invariants::outage::Window;
use programs::costs::Meter;

/// The name of what is broken without faults, in place of a law's.
const LAW: &str = "start";
/// A worker fails all its jobs if it logs an error for one in this many requests. Half of these read, and some delete.
const REQUESTS_PER_JOB: u64 = 5;

impl System<'_> {
    /// Runs the system without requests and then with them, and adds what that shows to `start`.
    pub(super) fn measure(&mut self, start: &mut Start) -> Result<()> {
        let (plan, traffic) = Traffic::plan(&self.plan, start.ready_ns);
        let busy = traffic.busy();
        let slot =
            |from_ns, to_ns| Slot { window: Window { from_ns, healed_ns: from_ns, to_ns }, fault: None };
        let slots = vec![slot(0, busy.start), slot(busy.start, busy.end)];
        let meter = Meter::detailed();
        let (watching, traffic) = self.listen(&plan, slots, traffic, meter.clone())?;
        self.note_endings(&watching, start);
        let seen = watching.finish();
        let (quiet, busy) = (&seen[0], &seen[1]);
        start.costs.measured =
            Measured { measurement: meter.finish(&plan), busy: traffic.busy(), requests: busy.sent };
        let roles = roles::serving(&self.plan, &self.idle);
        start.links = traffic.links(&roles);
        start.usage = if quiet.sent > 0 || busy.sent == 0 {
            // The scenario's own clients set their pace, so there is nothing to compare.
            Usage { roles: roles.iter().map(|role| role.name.clone()).collect(), links: start.links.clone() }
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
        let failed: u64 = busy.failed.values().sum();
        if let Some((_, last)) = busy.last_failure.as_ref().filter(|_| failed > 0) {
            let why = short(&last.detail);
            start.warnings.push(format!("{failed} of {} requests fail without faults: {why}", busy.sent));
        }
        for line in busy.new_lines.iter().filter(|line| line.is_error) {
            note_errors(line, busy.sent, start);
        }
        Ok(())
    }

    /// Takes roles that end without faults out of the survey.
    pub(super) fn note_endings(&mut self, watching: &Watching, start: &mut Start) {
        let again = watching.logs.endings.iter().filter(|ending| ending.at_ns > start.ready_ns).cloned();
        for Ending { role, why, is_success, has_error, .. } in watching.logs.down().into_iter().chain(again) {
            if !self.idle.insert(role.clone()) {
                continue;
            }
            start.warnings.push(format!("{role} ends without faults, and isn't asked: {why}"));
            start.broken.extend((!is_success || has_error).then(|| Broken {
                law: LAW.to_owned(),
                cause: format!("ends:{role}"),
                headline: format!("{role} ends with an error, even without faults"),
                evidence: vec![why],
                ..Broken::default()
            }));
        }
    }
}

/// A warning about the `failing` pages. Or, if users only visit the `working` ones and the home page or most pages fail, why a
/// survey would mislead.
pub(super) fn judge_pages(failing: &str, working: &str, watching: &Watching) -> Result<String, Vec<String>> {
    let (failing, working): (Vec<&str>, _) =
        (failing.split_whitespace().collect(), working.split_whitespace().count());
    let text = format!("these pages give status 500 or above: {}", failing.join(", "));
    if working == 0 || !failing.contains(&"/") && failing.len() <= working {
        return Ok(text);
    }
    let errors =
        watching.logs.last_errors().into_iter().map(|(node, line)| format!("{node} says: {}", short(&line)));
    let hint = "to ask only the pages that work, name them: `--set workload.pages=PATH`".to_owned();
    Err([text].into_iter().chain(errors).chain([hint]).collect())
}

/// Notes an error that users' requests make a role log. No fault can test a worker that fails all its jobs anyway.
fn note_errors(line: &Repeated, requests: u64, start: &mut Start) {
    let name = &line.role;
    start.warnings.push(format!("during {requests} requests without faults, {}", line.quote()));
    if start.workers.contains(name) && line.count as u64 * REQUESTS_PER_JOB >= requests {
        start.usage.roles.remove(name);
        start.usage.links.retain(|link| link.from != *name);
        start.broken.push(Broken {
            law: LAW.to_owned(),
            cause: format!("errors:{name}"),
            headline: format!("{name} logs an error for each job, even without faults"),
            evidence: vec![line.quote()],
            ..Broken::default()
        });
    }
}
