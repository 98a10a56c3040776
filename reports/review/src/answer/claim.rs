//! The answer to one claim.

use super::{ClaimVerdict, Figure};
use crate::file::{Measure, Promise};
use crate::strata::NodeFailures;
use serde::Serialize;

/// Defines [`ClaimAnswer`] with these columns.
macro_rules! claim_with_columns {
    ($($column:ident: $name:literal,)+) => {
        /// The names of a claim's columns.
        pub const COLUMNS: [&str; [$($name),+].len()] = [$($name),+];

        /// The same by field.
        pub(crate) const HEADS: Heads = Heads { $($column: $name,)+ };

        pub(crate) struct Heads {
            $(pub(crate) $column: &'static str,)+
        }

        /// A claim with its verdicts.
        #[derive(Clone, Debug, PartialEq, Serialize)]
        #[serde(rename_all = "kebab-case")]
        pub struct ClaimAnswer {
            /// The claim.
            pub name: String,
            /// Who claims it.
            pub source: Option<String>,
            /// What it is about.
            pub measure: Measure,
            /// The replicas' role.
            pub role: String,
            /// Number of replicas that must fail together.
            pub failures: u32,
            /// R.
            pub target: f64,
            /// Failures of its nodes, according to the events; `None` if there are none.
            pub nodes: Option<NodeFailures>,
            /// P, the share of time that a node is down, from the claim or the events.
            pub node_unavailability: Option<f64>,
            $(#[doc = concat!("The column \"", $name, "\".")] pub $column: Column,)+
            /// The parts of the formula, if requests need several roles or a dependency.
            pub chain: Vec<Link>,
            /// Share of time with that many replicas down: by formula, simulated with independent failures, and with all causes.
            pub replicas_down: [Figure; 3],
            /// Effective redundancy: how many independent replicas would be as good.
            pub effective_replicas: Option<f64>,
            /// Failure-free hours that would prove the target.
            pub clean_hours_needed: f64,
            /// Details of a promise for each month or other period. The columns are then shares of periods that break it.
            pub promise: Option<Kept>,
            /// Share of time below the stated share of service; `None` for losses.
            pub time_below: Option<Figure>,
            /// Mean downtime over the allowed one, at which 1 uses up the error budget; `None` for losses.
            pub burn_rate: Option<Figure>,
            /// Share of time down for planned maintenance, if there is any and it doesn't count.
            pub planned: Option<Figure>,
            /// What the verdict lacks, if there is none.
            pub open: Option<Open>,
            /// The measure's mean over the ranges of all inputs, if it is far above that at the given ones.
            pub mean_over_ranges: Option<f64>,
        }

        impl ClaimAnswer {
            /// The columns with their names.
            pub fn columns(&self) -> [(&'static str, &Column); COLUMNS.len()] {
                [$(($name, &self.$column)),+]
            }

            /// The same to change.
            pub fn columns_mut(&mut self) -> [&mut Column; COLUMNS.len()] {
                [$(&mut self.$column),+]
            }
        }
    };
}

// The one list that text, page, JSON and the files of runs follow. To add a column, add a line here, and compute it in
// `study/claims.rs`, where the compiler asks for it.
claim_with_columns! {
    formula: "independent failures, by formula (P^N)",
    twin: "independent failures, simulated",
    correlated: "with all causes, simulated",
    production: "shown by production",
}

/// One column of a claim.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Column {
    /// The number.
    pub figure: Figure,
    /// Whether it meets the target.
    pub verdict: ClaimVerdict,
    /// Plan of the run that contributes most.
    pub replay: Option<String>,
}

/// One of several services that each request needs.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Link {
    /// The nodes that must fail, or the dependency.
    pub name: String,
    /// What it alone would make of the formula's column.
    pub figure: Figure,
}

/// What would settle a claim.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case", tag = "kind")]
pub enum Open {
    /// More runs.
    Runs {
        /// Seeds per event that would be enough, if they show what these did.
        seeds: u64,
        /// The event whose runs leave most open.
        event: String,
    },
    /// A better known frequency; no number of runs would.
    Frequency {
        /// The event whose frequency matters most.
        event: String,
        /// The ends of its range.
        #[serde(rename = "per-year")]
        per_year: [f64; 2],
    },
    /// A better known duration; no number of runs would.
    Duration {
        /// The event whose duration matters most.
        event: String,
        /// The ends of its mean's range.
        hours: [f64; 2],
    },
    /// Longer runs: the service wasn't back at the end of one.
    Recovery {
        /// The event of that run.
        event: String,
    },
    /// The outcome of a run that was cut off or not made. It may be the one that fails.
    Unfinished {
        /// The event of that run.
        event: String,
    },
}

/// A promise for each period, with all causes.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Kept {
    /// The promise.
    pub promise: Promise,
    /// Allowed minutes of downtime per period.
    pub allowed_minutes: f64,
    /// Mean minutes of downtime per period.
    pub expected_minutes: Figure,
    /// Cost of breaches per year, if a price is given.
    pub breach_costs_a_year: Option<Figure>,
}
