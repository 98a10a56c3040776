//! The frequencies of [`Inputs`], without their ranges.

use crate::file::{self, Inputs};
use crate::models::real;
use anyhow::Result;
use serde::{Deserialize, Serialize};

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

impl From<&file::Frequency> for Frequency {
    fn from(one: &file::Frequency) -> Self {
        Self {
            name: one.kind.to_owned(),
            per_year_each: one.rate.per_year,
            down_hours: one.lasting.map_or(0.0, |lasting| lasting.hours_mean()),
            source: one.source.clone(),
            is_default: one.is_default,
            components: one.components,
        }
    }
}

impl From<Inputs> for Frequencies {
    fn from(inputs: Inputs) -> Self {
        Self { all: inputs.frequencies.iter().map(Frequency::from).collect() }
    }
}

impl Default for Frequencies {
    fn default() -> Self {
        Inputs::default().into()
    }
}

impl Frequencies {
    /// The frequency of the kind `name`.
    pub fn of(&self, name: &str) -> Option<&Frequency> {
        self.all.iter().find(|frequency| frequency.name == name)
    }

    /// The defaults, with those of the file `name` in their place: `[[event]]` tables, or an incident log whose causes are kinds.
    pub fn read(text: &str, name: &str) -> Result<Self> {
        let mut inputs = Inputs::default();
        inputs.add(text, name)?;
        Ok(inputs.into())
    }
}
