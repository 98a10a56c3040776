//! Sorts the rows of a team's logs: into outages of workloads, rates of events, and what matches nothing.

use super::frequencies::{self, Frequency};
use super::outages::{Outage, Period, hours};
use super::records::{Components, LogFile, nearest};
use super::{Inputs, Unsimulated};
use crate::evidence::{self, Incident, NO_CAUSE, SERVICE, deployments};
use crate::figures::time;
use crate::models::{HOURS_PER_YEAR, real};
use anyhow::{Result, ensure};
use sim::text::counted;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A log that only spans its own rows says too little about a year if it is shorter.
const WATCHED_HOURS_LEAST: f64 = 7.0 * 24.0;
/// The review draws each rollout of thousands of years, and takes them for events that never overlap.
const CHANGES_A_YEAR_MOST: f64 = 50_000.0;
/// A guess for the outages of a log that has no ends.
const USUAL_SECONDS: i64 = 900;
const UNMATCHED: &str = "no workload has that name; `components` in the file of `--inputs` maps it";

impl Inputs {
    /// Adds the `text` of a `log` about `system`.
    ///
    /// # Errors
    /// If it can't be read, or none of its rows is about that system.
    pub fn add_log(&mut self, text: &str, log: &LogFile, system: &Components) -> Result<()> {
        let is_history =
            |text| log.has_deployments.unwrap_or_else(|| deployments::is_history(text, &log.options));
        ensure!(
            !deployments::head_of_long(text).is_some_and(is_history),
            "it has {} lines, and the limit for a history of deployments is {}; keep the latest, and one row for each rollout",
            text.lines().count(),
            deployments::LINES_MOST
        );
        if is_history(text) {
            self.add_deployments(text, log, system)
        } else {
            self.add_incidents(text, log, Some(system))
        }
    }

    /// Without a `system`, all rows only give rates.
    pub(super) fn add_incidents(
        &mut self,
        text: &str,
        log: &LogFile,
        system: Option<&Components>,
    ) -> Result<()> {
        let mut outages = Vec::new();
        let mut strangers = BTreeSet::new();
        let found = evidence::relabelled(text, &log.path, &log.options, &mut |one| {
            let kind = self.records.kind(&one.cause);
            let is_workload = |system| self.records.workloads(&one.component, system).is_some();
            // The runs show what the failure of a host or a single replica does.
            if system.is_some_and(|system| {
                is_workload(system) || kind.is_none_or(frequencies::reaches_all_replicas)
            }) {
                outages.push(one.clone());
                one.cause.clear();
            } else if let Some(kind) = kind {
                strangers.extend(
                    (!frequencies::is_of_hosts(kind) && one.component != SERVICE)
                        .then(|| (one.component.clone(), kind)),
                );
                kind.clone_into(&mut one.cause);
            }
        })?;
        let mut is_used = outages.iter().any(|one| self.records.kind(&one.cause).is_some());
        for cause in found.causes.into_iter().filter(|cause| !cause.name.is_empty()) {
            is_used |= self.add_rate(cause, &log.path);
        }
        if let Some(system) = system {
            found.doubts.iter().for_each(|doubt| self.warn(log, doubt));
            for (name, kind) in strangers {
                let near = system.nearest(&name);
                self.warn(
                    log,
                    &format!("`{name}`{near} is no workload, so its rows only give the rate of `{kind}`"),
                );
            }
            let seconds =
                i64::try_from(Duration::from_secs_f64(found.watched_hours * 3_600.0 + 0.5).as_secs())?;
            let time = found.watched_from_seconds..found.watched_from_seconds + seconds;
            is_used |= self.add_outages(
                &outages,
                Period { log: log.path.clone(), time, has_all_causes: true },
                log,
                system,
            )?;
        }
        let example = outages.first().zip(system).map(|(Incident { component, cause, .. }, system)| {
            format!(
                ", and no workload; `components` and `causes` in the file of `--inputs` map words such as `{component}`{} and `{cause}`{}",
                system.nearest(component),
                nearest(cause, frequencies::kinds())
            )
        });
        ensure!(
            is_used,
            "it names none of the causes {}{}",
            Vec::from_iter(frequencies::kinds()).join(", "),
            example.unwrap_or_default()
        );
        Ok(())
    }

    fn warn(&mut self, log: &LogFile, text: &str) {
        self.records.warnings.push(format!("{}: {text}", log.path));
    }

    /// The workloads of a row's `component`. `None` among them is the whole service.
    fn roles(&self, component: &str, system: &Components) -> Option<Vec<Option<String>>> {
        let roles =
            self.records.workloads(component, system).map(|roles| roles.iter().cloned().map(Some).collect());
        roles.or_else(|| (component == SERVICE).then(|| vec![None]))
    }

    /// Returns whether any of the `rows` is about `system`.
    fn add_outages(
        &mut self,
        rows: &[Incident],
        period: Period,
        log: &LogFile,
        system: &Components,
    ) -> Result<bool> {
        let lengths =
            Vec::from_iter(rows.iter().filter_map(|one| Some(one.end_seconds? - one.start_seconds)));
        let usual =
            lengths.iter().sum::<i64>().checked_div(lengths.len().try_into()?).unwrap_or(USUAL_SECONDS);
        let open = rows.len() - lengths.len();
        if open > 0 {
            self.warn(
                log,
                &format!(
                    "an outage without an end counts with {} ({})",
                    time(hours(&(0..usual))),
                    counted(open, "row")
                ),
            );
        }
        let known = self.records.outages.all.len();
        let mut unmatched = BTreeMap::<&str, f64>::new();
        let mut words = BTreeSet::new();
        for one in rows {
            let time = one.start_seconds
                ..one.end_seconds.unwrap_or(one.start_seconds + usual).max(one.start_seconds + 1);
            let kind = self.records.kind(&one.cause);
            let roles = self.roles(&one.component, system);
            if kind.is_none() && one.cause != NO_CAUSE && roles.as_ref().is_none_or(|roles| !roles.is_empty())
            {
                words.insert(&one.cause);
            }
            let outage = |role| Outage { role, kind, time: time.clone(), log: log.path.clone() };
            match roles {
                Some(roles) => self.records.outages.all.extend(roles.into_iter().map(outage)),
                None => *unmatched.entry(&one.component).or_default() += hours(&time),
            }
        }
        for word in words {
            let near = nearest(word, frequencies::kinds());
            self.warn(log, &format!("the cause `{word}`{near} is no kind of event, so it replaces no guess; `causes` in the file of `--inputs` maps it"));
        }
        self.unsimulated.extend(unmatched.into_iter().map(|(name, down)| Unsimulated {
            what: format!("`{name}` in {}{}", log.path, system.nearest(name)),
            why: UNMATCHED,
            hours: Some(down * HOURS_PER_YEAR / hours(&period.time)),
        }));
        let is_used = self.records.outages.all.len() > known;
        if is_used {
            check_length(&period, log)?;
            self.records.outages.logs.push(period);
        }
        Ok(is_used)
    }

    fn add_deployments(&mut self, text: &str, log: &LogFile, system: &Components) -> Result<()> {
        let history = deployments::read(text, &log.options)?;
        history.doubts.iter().for_each(|doubt| self.warn(log, doubt));
        let period = Period { log: log.path.clone(), time: history.period, has_all_causes: false };
        check_length(&period, log)?;
        let failures = history.changes.iter().filter(|(_, has_failed)| *has_failed);
        let failures = Vec::from_iter(
            failures.map(|(one, _)| Incident { cause: "bad-release".to_owned(), ..one.clone() }),
        );
        // Without a time of recovery, a failed change may have harmed no user.
        let are_outages = failures.iter().any(|one| one.end_seconds.is_some());
        let mut results = BTreeMap::<Option<String>, Vec<bool>>::new();
        let mut strangers = BTreeSet::new();
        for (Incident { component, .. }, has_failed) in &history.changes {
            match self.roles(component, system) {
                Some(roles) => {
                    roles.into_iter().for_each(|role| results.entry(role).or_default().push(*has_failed))
                }
                None => _ = strangers.insert(component),
            }
        }
        for name in strangers {
            let text = format!("`{name}`{}: {UNMATCHED}", system.nearest(name));
            ensure!(!results.is_empty(), text);
            self.warn(log, &text);
        }
        for (role, results) in results {
            let all = results.len() as u64;
            let per_year = real(all) * HOURS_PER_YEAR / hours(&period.time);
            ensure!(
                per_year <= CHANGES_A_YEAR_MOST,
                "it has {per_year:.0} changes a year of {}, and the limit is {CHANGES_A_YEAR_MOST}, about one in ten minutes; keep one row for each rollout",
                role.as_deref().unwrap_or(SERVICE)
            );
            let failed = results.iter().filter(|has_failed| **has_failed).count() as u64;
            let is_store = role.as_ref().is_some_and(|role| system.stores.contains(role));
            let [rollout, bad] =
                if is_store { ["store-rollout", "bad-store-release"] } else { ["rollout", "bad-release"] };
            let mut source =
                format!("{}: {} in {}", log.path, counted(all, "change"), time(hours(&period.time)));
            source.extend(history.has_results.then(|| {
                format!(", of which {failed} failed ({})", crate::figures::percent(real(failed) / real(all)))
            }));
            let has_bad_rate = history.has_results && !(are_outages && failed > 0);
            for (kind, count) in [(rollout, all)].into_iter().chain(has_bad_rate.then_some((bad, failed))) {
                let Some(usual) = self.frequency(kind).cloned() else { continue };
                self.replace(Frequency {
                    rate: frequencies::counted_rate(count, hours(&period.time) / HOURS_PER_YEAR),
                    source: source.clone(),
                    is_default: false,
                    of: role.clone(),
                    components: 1,
                    ..usual
                });
            }
        }
        if are_outages {
            self.add_outages(&failures, period, log, system)?;
        }
        Ok(())
    }
}

fn check_length(period: &Period, log: &LogFile) -> Result<()> {
    ensure!(
        hours(&period.time) >= WATCHED_HOURS_LEAST || log.options.watched_from.is_some(),
        "its rows span only {}; `--watched-from DATE` and `--watched-until DATE` say what it covers",
        time(hours(&period.time))
    );
    Ok(())
}
