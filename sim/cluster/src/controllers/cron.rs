//! CronJobs and their schedules. A simulation begins on Thursday, 1 January 2026, at midnight.

use super::job::Run;
use crate::objects::Overlap;
use crate::state::Cluster;
use std::str::FromStr;

const NAMES: [(&str, &str); 7] = [
    ("@yearly", "0 0 1 1 *"),
    ("@annually", "0 0 1 1 *"),
    ("@monthly", "0 0 1 * *"),
    ("@weekly", "0 0 * * 0"),
    ("@daily", "0 0 * * *"),
    ("@midnight", "0 0 * * *"),
    ("@hourly", "0 * * * *"),
];
const MONTHS: &str = "jan feb mar apr may jun jul aug sep oct nov dec";
const DAYS: &str = "sun mon tue wed thu fri sat";
const MONTH_DAYS: [u64; 12] = [31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];

/// A schedule such as `*/5 * * * *`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Schedule {
    /// A bit for each minute, hour, day, month and day of the week.
    fields: [u64; 5],
    /// Whether both kinds of day are named, so that either counts.
    has_both_days: bool,
}

impl FromStr for Schedule {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = NAMES.iter().find(|(name, _)| *name == text.trim()).map_or(text, |(_, fields)| fields);
        let wrong = || format!("`{text}` isn't a schedule such as `*/5 * * * *`");
        let words: [&str; 5] = Vec::from_iter(text.split_whitespace()).try_into().map_err(|_| wrong())?;
        let ranges = [(0, 59, ""), (0, 23, ""), (1, 31, ""), (1, 12, MONTHS), (0, 6, DAYS)];
        let mut fields = [0; 5];
        for ((field, word), range) in fields.iter_mut().zip(words).zip(ranges) {
            *field =
                word.split(',').try_fold(0, |all, part| Some(all | bits(part, range)?)).ok_or_else(wrong)?;
        }
        Ok(Self { fields, has_both_days: [words[2], words[4]].iter().all(|word| !["*", "?"].contains(word)) })
    }
}

/// The values of `part`, such as `1-5/2`, in a field with this range and these names.
fn bits(part: &str, (least, most, names): (usize, usize, &str)) -> Option<u64> {
    let (range, step) = part.split_once('/').map_or((part, None), |(range, step)| (range, Some(step)));
    let value = |word: &str| {
        let named = names.split_whitespace().position(|name| name.eq_ignore_ascii_case(word));
        named.map(|index| index + least).or(word.parse().ok()).filter(|value| (least..=most).contains(value))
    };
    let (from, to) = match range.split_once('-') {
        _ if ["*", "?"].contains(&range) => (least, most),
        Some((from, to)) => (value(from)?, value(to)?),
        None => (value(range)?, if step.is_some() { most } else { value(range)? }),
    };
    let step = step.map_or(Some(1), |step| step.parse().ok().filter(|step| *step > 0))?;
    Some((from..=to).step_by(step).map(|value| 1 << value).sum())
}

impl Schedule {
    /// Whether it names this `minute` of the simulation.
    pub fn is_due(&self, minute: u64) -> bool {
        let days = minute / (24 * 60);
        let (mut day, mut month) = (days % 365, 0);
        while day >= MONTH_DAYS[month] {
            (day, month) = (day - MONTH_DAYS[month], month + 1);
        }
        let values = [minute % 60, minute / 60 % 24, day + 1, month as u64 + 1, (days + 4) % 7];
        let [minute, hour, day, month, weekday] =
            std::array::from_fn(|at| self.fields[at] >> values[at] & 1 == 1);
        minute && hour && month && if self.has_both_days { day || weekday } else { day && weekday }
    }
}

pub(super) fn step(cluster: &mut Cluster, workload: usize) {
    let (job, now) = (&cluster.objects.workloads[workload].job, cluster.now);
    let progress = &mut cluster.progress[workload];
    while progress.minute < now.as_secs() / 60 {
        progress.minute += 1;
        progress.is_due |=
            job.schedule.parse().is_ok_and(|schedule: Schedule| schedule.is_due(progress.minute));
    }
    if !progress.is_due || job.overlap == Overlap::Forbid && !progress.jobs.is_empty() {
        return;
    }
    if job.overlap == Overlap::Replace {
        progress.jobs.clear();
    }
    (progress.is_due, progress.last_revision) = (false, progress.last_revision + 1);
    progress.jobs.push(Run::new(progress.last_revision, now));
}
