//! Flags of the verbs of the reliability review.

use super::{duration, setting};
use clap::{Args, ValueEnum};
use std::path::PathBuf;

/// `calc`.
#[derive(Debug, Args)]
pub struct CalcArgs {
    /// The model; `hogwash calc` alone lists all
    pub model: Option<String>,
    /// Its arguments
    #[arg(value_name = "KEY=VALUE", value_parser = argument)]
    pub arguments: Vec<(String, String)>,
}

/// `evidence`.
#[derive(Debug, Args)]
pub struct EvidenceArgs {
    /// The incident log, a .csv or .json file
    pub log: PathBuf,
    /// Start of the observation [default: the first incident's start]
    #[arg(long, value_name = "INSTANT")]
    pub watched_from: Option<String>,
    /// End of the observation [default: the last time in the log]
    #[arg(long, value_name = "INSTANT")]
    pub watched_until: Option<String>,
    /// Number of components, including those that never failed [default: those in the log]
    #[arg(long, value_name = "COUNT")]
    pub components: Option<u64>,
    /// Incidents that start within this time of the one before have a common cause
    #[arg(long, value_name = "DURATION", default_value = "120s", value_parser = duration)]
    pub burst: u64,
    /// Confidence level of the intervals
    #[arg(long, value_name = "SHARE", default_value_t = 0.95)]
    pub confidence: f64,
    /// The log's name for a column: start, end, duration, component, cause, state, detected, responded, installed, removed or age [default: the usual names]
    #[arg(long, value_name = "COLUMN=NAME", value_parser = setting)]
    pub column: Vec<(String, String)>,
    /// Whether day or month comes first in dates such as 01/02/2024 [default: found out from the log]
    #[arg(long, value_name = "ORDER")]
    pub date_format: Option<DateFormat>,
    /// Time zone of times that name none, such as Europe/Berlin [default: UTC]
    #[arg(long, value_name = "ZONE")]
    pub time_zone: Option<String>,
    /// Unit of bare numbers: durations, or times of the log's own clock [default: from the column's name]
    #[arg(long, value_name = "UNIT")]
    pub duration_unit: Option<DurationUnit>,
    /// What an outage is called in the column `state` [default: the usual words, such as down and CRITICAL]
    #[arg(long, value_name = "WORD")]
    pub down: Vec<String>,
    /// Count planned maintenance as failures
    #[arg(long)]
    pub with_planned: bool,
    /// Leave out rows that can't be read, and count them
    #[arg(long)]
    pub skip_bad_rows: bool,
    /// Write a review with the causes as initiating events, which `hogwash review FILE` runs
    #[arg(long, value_name = "FILE")]
    pub initiating_events: Option<PathBuf>,
}

/// The unit of durations.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum DurationUnit {
    /// Seconds
    S,
    /// Minutes
    Min,
    /// Hours
    H,
    /// Days
    D,
}

impl DurationUnit {
    /// Seconds per unit.
    pub fn seconds(self) -> f64 {
        match self {
            Self::S => 1.0,
            Self::Min => 60.0,
            Self::H => 3_600.0,
            Self::D => 86_400.0,
        }
    }
}

/// What comes first in a date.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum DateFormat {
    /// The day
    Dmy,
    /// The month
    Mdy,
}

fn argument(text: &str) -> Result<(String, String), String> {
    let (name, value) = text.split_once('=').ok_or("expected KEY=VALUE, such as nodes=3")?;
    Ok((name.to_owned(), value.to_owned()))
}
