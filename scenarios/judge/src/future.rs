//! What a system does by itself after a lasting cause: its schedules fire, and their jobs write, call and log.

use crate::clock::now;
use crate::observe::Application;
use crate::observe::exchange::Exchange;
use crate::observe::step::{Kind, Step};
use crate::programs;
use crate::requests::vary;
use cluster::Schedule;
use invariants::logs::Severity;
use serde::{Deserialize, Serialize};
use sim::time::{sleep, wall_now};
use std::collections::BTreeSet;
use std::time::Duration;

/// Whatever runs each minute fires in this time.
pub(crate) const PERIOD: Duration = Duration::from_secs(70);
/// The clocks jump to this long before a rarer schedule is due.
const LEAD: Duration = Duration::from_secs(5);
/// The most rarer schedules, and the most minutes until one is due.
const RARE_MAX: usize = 3;
const MINUTES_MAX: u64 = 366 * 24 * 60;
/// The minute from which a [`Schedule`] counts: 1 January 2026.
const FIRST_MINUTE: u64 = 1_767_225_600 / 60;

/// The schedules that are known of a system.
pub(crate) struct Schedules {
    /// The lines of a crontab that aren't due each minute.
    rare: Vec<Schedule>,
    /// The time in which all others fire.
    period: Duration,
}

/// A line of a log, which stands for all with its pattern.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Logged {
    pub(crate) role: String,
    /// In a rehearsal, the role of that version of it.
    pub(crate) source: Option<String>,
    pub(crate) pattern: String,
    pub(crate) line: String,
    pub(crate) is_complaint: bool,
}

impl Logged {
    pub(crate) fn is_in<'a>(&self, all: impl IntoIterator<Item = &'a Self>) -> bool {
        all.into_iter().any(|other| (&other.role, &other.pattern) == (&self.role, &self.pattern))
    }
}

/// A write or call that no request has asked for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Work {
    pub(crate) role: String,
    /// Such as `INSERT reports`.
    pub(crate) words: String,
}

/// What happens while each schedule fires once.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Period {
    pub(crate) work: BTreeSet<Work>,
    /// The worst first.
    pub(crate) lines: Vec<Logged>,
    /// The roles whose job ends in an error, and isn't finished by a retry.
    pub(crate) failing: BTreeSet<String>,
}

/// The lines that each of `periods` has, and none of the `usual` ones.
pub(crate) fn new_lines<'a>(periods: &'a [Period], usual: &[Period]) -> Vec<&'a Logged> {
    let is_new = |line: &&Logged| {
        periods.iter().all(|period| line.is_in(&period.lines))
            && !line.is_in(usual.iter().flat_map(|period| &period.lines))
    };
    periods.last().into_iter().flat_map(|last| &last.lines).filter(is_new).collect()
}

/// The work that each of the `usual` periods has, and none of `periods`.
pub(crate) fn undone<'a>(periods: &[Period], usual: &'a [Period]) -> Vec<&'a Work> {
    // Another service may have taken it over.
    let has = |period: &Period, work: &Work| period.work.iter().any(|own| own.words == work.words);
    let is_undone = |work: &&Work| {
        usual.iter().all(|period| has(period, work)) && !periods.iter().any(|period| has(period, work))
    };
    usual.last().into_iter().flat_map(|last| &last.work).filter(is_undone).collect()
}

/// The time from the date `wall` until `schedule` is due.
fn until_due(schedule: &Schedule, wall: Duration) -> Option<Duration> {
    let minute = (wall.as_secs() / 60).checked_sub(FIRST_MINUTE)?;
    let due = (minute + 1..=minute + MINUTES_MAX).find(|minute| schedule.is_due(*minute))?;
    Duration::from_secs((FIRST_MINUTE + due) * 60).checked_sub(wall)
}

impl Schedules {
    /// Those that requests and the variables of services name, and those of `# @timer`.
    pub(crate) fn of(application: &Application, exchanges: &[Exchange]) -> Self {
        let sent = exchanges.iter().flat_map(|one| vary::values(&one.request)).map(|(_, value)| value);
        let deployment = &application.deployment;
        let variables = deployment.nodes.iter().filter_map(|node| deployment.program(&node.role, "env"));
        let variables = variables.flat_map(|words| shell_words::split(words).unwrap_or_default());
        let values = variables.filter_map(|variable| Some(variable.split_once('=')?.1.to_owned()));
        let mut rare = Vec::new();
        for schedule in sent.chain(values).filter_map(|text| text.parse::<Schedule>().ok()) {
            if !(0..60).all(|minute| schedule.is_due(minute)) && !rare.contains(&schedule) {
                rare.push(schedule);
            }
        }
        rare.truncate(RARE_MAX);
        let timer = exchanges.iter().map(|one| one.label.timer).max().unwrap_or_default();
        Self { rare, period: PERIOD.max(timer + timer / 10) }
    }

    /// Lets each fire once. The clocks may stay ahead.
    pub(crate) async fn fire(&self, application: &Application) -> Period {
        let begun = now();
        application.unpark();
        application.wire.borrow_mut().clear();
        for schedule in &self.rare {
            let jump = until_due(schedule, wall_now()).unwrap_or_default().saturating_sub(LEAD);
            application.step_clocks(i64::try_from(jump.as_nanos()).unwrap_or(0));
            sleep(PERIOD).await;
        }
        sleep((begun + self.period).saturating_sub(now())).await;
        let failing = application.failed_jobs().into_iter().map(|job| job.role).collect();
        let lines = programs::logged_by_servers(begun, &application.deployment.nodes).into_iter();
        let lines = lines
            .map(|one| Logged {
                is_complaint: one.severity > Severity::Plain,
                role: one.role,
                source: None,
                pattern: one.pattern,
                line: one.line,
            })
            .collect();
        // What goes to a queue is its library's bookkeeping.
        let is_work = |step: &&Step| match step.kind {
            Kind::Sql | Kind::Disk => step.is_write && step.is_lasting,
            Kind::HttpWrite | Kind::Mail => true,
            Kind::Message | Kind::Take | Kind::HttpRead => false,
        };
        let mut work = BTreeSet::new();
        for step in application.wire.borrow().all_steps().filter(is_work) {
            work.extend(step.writes().map(|words| Work { role: step.from.clone(), words: words.to_owned() }));
        }
        Period { work, lines, failing }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn period(work: &[&str], patterns: &[&str]) -> Period {
        let work = work.iter().map(|words| Work { role: "worker".into(), words: (*words).into() }).collect();
        let line = |pattern: &&str| Logged {
            role: "worker".into(),
            source: None,
            pattern: (*pattern).into(),
            line: "".into(),
            is_complaint: true,
        };
        Period { work, lines: patterns.iter().map(line).collect(), ..Period::default() }
    }

    #[test]
    fn only_what_recurs_is_missed_or_new() {
        let usual = [period(&["run", "once"], &["tick"]), period(&["run", "sweep"], &[])];
        let broken = [period(&[], &["tick", "error", "reconnects"]), period(&[], &["tick", "error"])];
        assert_eq!(Vec::from_iter(undone(&broken, &usual).iter().map(|work| &work.words)), ["run"]);
        assert_eq!(Vec::from_iter(new_lines(&broken, &usual).iter().map(|line| &line.pattern)), ["error"]);
        assert!(undone(&[period(&[], &[]), period(&["run"], &[])], &usual).is_empty());
    }

    #[test]
    fn a_schedule_is_next_due_after_the_current_minute() {
        let at = |seconds| Duration::from_secs(FIRST_MINUTE * 60 + seconds);
        let due =
            |text: &str, seconds| until_due(&text.parse().unwrap(), at(seconds)).map(|time| time.as_secs());
        assert_eq!(due("0 9 * * *", 30), Some(9 * 3600 - 30));
        assert_eq!(due("0 9 * * *", 9 * 3600 + 10), Some(24 * 3600 - 10));
        assert_eq!(due("0 0 31 2 *", 0), None);
    }
}
