//! How often things happen to a cluster: labelled defaults, which a file or an incident log replaces.

use crate::evidence::{self, Options};
use crate::models::real;
use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};

/// By kind of event: how often a year each host, zone, workload or cluster has it, its hours, and the source.
const DEFAULTS: [(&str, f64, f64, &str); 8] = [
    ("host-lost", 0.556, 1.0, "Dean 2008: 1000 failures a year of 1800 machines; the duration is a guess"),
    (
        "zone-lost",
        0.1,
        6.0,
        "Dean 2008: a power distribution unit is down for about 6 h; the frequency is a guess",
    ),
    ("drain", 3.0, 0.0, "Kubernetes has three minor releases a year, and each upgrade drains all hosts"),
    ("rollout", 52.0, 0.0, "a guess: one a week"),
    ("bad-image", 1.0, 0.25, "a guess: one rollout in 50, taken back after 15 min"),
    ("bad-configmap", 0.5, 0.25, "a guess"),
    ("slow-dependency", 2.0, 0.25, "a guess"),
    ("cluster-restart", 0.1, 0.0, "a guess"),
];

/// How often a kind of event happens.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub struct Frequency {
    /// Its kind, such as `host-lost`.
    pub name: String,
    /// Events a year of each host, zone or workload.
    pub per_year_each: f64,
    /// The mean time for which the cause lasts.
    #[serde(default)]
    pub down_hours: f64,
    /// Where the figures are from.
    pub source: String,
    /// Whether they are hogwash's own.
    #[serde(skip_deserializing)]
    pub is_default: bool,
    /// For figures from a log: the number of components that it names with this cause.
    #[serde(skip)]
    pub components: u64,
}

impl Frequency {
    /// The frequency for a cluster in which this number of `places` can fail. A log names only those that failed, so all share its events.
    #[must_use]
    pub fn among(&self, places: u64) -> Self {
        let share =
            if (1..places).contains(&self.components) { real(self.components) / real(places) } else { 1.0 };
        Self { per_year_each: share * self.per_year_each, ..self.clone() }
    }
}

/// The frequencies of all kinds of event.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Frequencies {
    #[serde(rename = "event")]
    all: Vec<Frequency>,
}

impl Default for Frequencies {
    fn default() -> Self {
        let one = |(name, per_year_each, down_hours, source): (&str, f64, f64, &str)| Frequency {
            name: name.to_owned(),
            per_year_each,
            down_hours,
            source: source.to_owned(),
            is_default: true,
            components: 0,
        };
        Self { all: DEFAULTS.map(one).into() }
    }
}

impl Frequencies {
    /// The frequency of the kind `name`.
    pub fn of(&self, name: &str) -> Option<&Frequency> {
        self.all.iter().find(|frequency| frequency.name == name)
    }

    /// The defaults, with those of the file `name` in their place: `[[event]]` tables, or an incident log whose causes are kinds.
    pub fn read(text: &str, name: &str) -> Result<Self> {
        let (mut frequencies, kinds) = (Self::default(), DEFAULTS.map(|(kind, ..)| kind).join(", "));
        let given = if name.ends_with(".toml") {
            toml::from_str::<Self>(text)?.all
        } else {
            frequencies.of_log(text, name)?
        };
        ensure!(!given.is_empty(), "it names none of the causes {kinds}");
        for one in given {
            let is_valid = |number: f64| (0.0..1e6).contains(&number);
            ensure!(
                is_valid(one.per_year_each) && is_valid(one.down_hours),
                "the figures of `{}` must be from 0 to a million",
                one.name
            );
            let known = frequencies.all.iter_mut().find(|known| known.name == one.name);
            let known = known.with_context(|| format!("`{}` isn't one of {kinds}", one.name))?;
            *known = one;
        }
        Ok(frequencies)
    }

    fn of_log(&self, text: &str, name: &str) -> Result<Vec<Frequency>> {
        let causes =
            evidence::evidence(text, name, &Options { with_planned: true, ..Options::default() })?.causes;
        let frequency = |cause: evidence::InitiatingEvent| {
            let usual = self.of(&cause.name.to_lowercase().replace([' ', '_'], "-"))?;
            Some(Frequency {
                name: usual.name.clone(),
                per_year_each: cause.per_year * cause.components_mean / real(cause.components_hit),
                down_hours: cause.down_hours_mean.unwrap_or(usual.down_hours),
                source: cause.source,
                is_default: false,
                components: cause.components_hit,
            })
        };
        Ok(causes.into_iter().filter_map(frequency).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_or_a_log_replaces_only_what_it_names() {
        let file = Frequencies::read(
            "[[event]]\nname = 'rollout'\nper-year-each = 300\nsource = 'our CI'",
            "a.toml",
        )
        .unwrap();
        assert!(!file.of("rollout").unwrap().is_default && file.of("drain").unwrap().is_default);
        let log = "start,end,component,cause\n2025-01-01 00:00,2025-01-01 02:00,h1,host lost\n2025-12-31 22:00,2026-01-01 00:00,h1,host lost\n";
        let host = Frequencies::read(log, "a.csv").unwrap().of("host-lost").cloned().unwrap();
        assert!((host.down_hours - 2.0).abs() < 0.01 && (1.0..2.1).contains(&host.per_year_each), "{host:?}");
        // Other components and causes change nothing, and further hosts share the two events.
        let log = format!("{log}2025-06-01 00:00,2025-06-01 00:10,api,bad image\n");
        let same = Frequencies::read(&log, "a.csv").unwrap().of("host-lost").cloned().unwrap();
        assert!((4.0 * same.among(4).per_year_each / host.per_year_each - 1.0).abs() < 0.01, "{same:?}");
        let wrong = Frequencies::read("[[event]]\nname = 'meteor'\nper-year-each = 1\nsource = ''", "a.toml");
        assert!(wrong.unwrap_err().to_string().contains("isn't one of host-lost"));
    }
}
