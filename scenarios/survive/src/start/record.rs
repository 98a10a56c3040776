//! The run that only sends an application's requests, and says what they reach.

use super::{Failure, NO_WORK, reasons};
use crate::logs::short;
use crate::roles;
use crate::seen::Watching;
use crate::system::System;
use anyhow::{Result, bail};
use invariants::logs::Severity;
use judge::report::Outcome;
use judge::{Reply, Report};
use std::collections::BTreeMap;

/// The most lines of logs for one request.
const LINES_MAX: usize = 3;

/// What that run shows.
pub struct Recorded {
    /// That of the judge.
    pub report: Report,
    /// For each of its requests, the complaints that programs log for the first time while it fails.
    pub logs: Vec<Vec<String>>,
    /// By role, why its program fails, if it stays down or fails again during the requests.
    pub crashes: BTreeMap<String, String>,
    /// The name of the stored run.
    pub run: Option<String>,
}

impl System<'_> {
    /// Sends the requests once, without faults.
    pub fn record(&mut self) -> Result<Result<Recorded, Failure>> {
        if !self.may_record() {
            bail!("no service gets HTTP requests from clients: name one in `target`, and its `port`");
        }
        let plan = judge::reporting(&self.plan_for_judge());
        let (watching, report, cut) = self.run_keeping(&plan, &|_, _| {})?;
        cut.map_or(Ok(()), Err)?;
        let run = report.stored.map(|stored| stored.name());
        let report = watching.replies.iter().find_map(|reply| match reply {
            Reply::Report(report) => Some(Ok(Report::clone(report))),
            Reply::Failure(why) => Some(Err(why.clone())),
            _ => None,
        });
        let why = match report {
            Some(Ok(report)) => {
                let own = Vec::from_iter(roles::all(&plan).into_iter().map(|role| role.name));
                let logs = report.requests.iter().map(|request| {
                    let [from_ns, to_ns] = request.during_ns;
                    let lines = watching
                        .logs
                        .first_logged(from_ns, to_ns)
                        .into_iter()
                        .filter(|_| request.outcome != Outcome::Works);
                    let lines =
                        lines.filter(|line| line.severity > Severity::Plain && own.contains(&line.role));
                    lines
                        .take(LINES_MAX)
                        .map(|line| format!("{} logs: {}", line.role, short(&line.line)))
                        .collect()
                });
                let crashes = crashes(&watching, &report);
                return Ok(Ok(Recorded { logs: logs.collect(), crashes, report, run }));
            }
            Some(Err(judge::Failure::Unusable(why))) => bail!(why),
            Some(Err(judge::Failure::NoDescription)) => {
                bail!(
                    "nothing says which requests the application takes: name a Hurl file, a HAR file or an OpenAPI description in `description`, or a command in `traffic`; `record --proxy` records a visit"
                )
            }
            Some(Err(judge::Failure::NoWork { refusals, notes })) => {
                [notes, refusals, vec![NO_WORK.to_owned()]].concat()
            }
            Some(Err(judge::Failure::Down(why))) => [vec![why], reasons(&watching, &watching.all())].concat(),
            Some(Err(why)) => vec![why.to_string()],
            None => vec![
                watching.all().error.unwrap_or_else(|| "the run with the requests didn't end".to_owned()),
            ],
        };
        Ok(Err(Failure::new(why, &plan, &watching, run)))
    }
}

fn crashes(watching: &Watching, report: &Report) -> BTreeMap<String, String> {
    let begun_ns = report.requests.first().map_or(0, |first| first.during_ns[0]);
    let ended_ns = report.requests.last().map_or(0, |last| last.during_ns[1]);
    // A program may fail until its store is there, and later for what a restore does.
    let is_down = |role: &String| watching.logs.down().iter().any(|down| down.role == *role);
    let failures = watching
        .logs
        .endings
        .iter()
        .filter(|one| (!one.is_success || one.has_error && is_down(&one.role)) && one.at_ns <= ended_ns);
    failures
        .filter(|one| one.at_ns >= begun_ns || is_down(&one.role))
        .map(|one| (one.role.clone(), one.why.clone()))
        .collect()
}
