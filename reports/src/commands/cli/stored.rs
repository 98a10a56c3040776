//! Flags of the verbs that read stored runs.

use super::values::duration;
use clap::{Args, ValueEnum};
use std::path::PathBuf;

/// `events`.
#[derive(Debug, Args)]
pub struct EventsArgs {
    /// A stored run: its folder, name, the start of its name, or `latest`
    #[arg(value_name = "RUN")]
    pub run: String,
    /// Only these nodes or roles; `world` for events without a node
    #[arg(long, value_name = "NODE|ROLE", value_delimiter = ',')]
    pub node: Vec<String>,
    /// Only these requests: CLIENT.NUMBER, or CLIENT for all of one client
    #[arg(long, value_name = "ID", value_delimiter = ',')]
    pub request: Vec<crate::commands::events::Request>,
    /// Only these kinds, such as `lead`, `enqueue`, `fault-start`, `message` or `sync`
    #[arg(long, value_name = "KIND", value_delimiter = ',')]
    pub kind: Vec<String>,
    /// Only messages between these two nodes or roles
    #[arg(long, value_name = "NODE|ROLE,NODE|ROLE", value_parser = link)]
    pub link: Option<(String, String)>,
    /// From this simulated time on
    #[arg(long, value_name = "TIME", value_parser = duration)]
    pub from: Option<u64>,
    /// Up to this simulated time
    #[arg(long, value_name = "TIME", value_parser = duration)]
    pub to: Option<u64>,
}

/// `report`.
#[derive(Debug, Args)]
pub struct ReportArgs {
    /// A stored run: its folder, name, the start of its name, or `latest`
    #[arg(value_name = "RUN")]
    pub run: String,
    /// Check the stored history against every law, and compare the verdicts with the recorded ones
    #[arg(long, conflicts_with_all = ["format", "output"])]
    pub check: bool,
    /// The format to write
    #[arg(long, value_enum, default_value_t = ReportFormat::Html)]
    pub format: ReportFormat,
    /// The file to write [default: report.html in the run's folder, or stdout]
    #[arg(long, value_name = "FILE")]
    pub output: Option<PathBuf>,
}

/// `compare`.
#[derive(Debug, Args)]
pub struct CompareArgs {
    /// A stored run: its folder, name, the start of its name, or `latest`
    #[arg(value_name = "A")]
    pub one: String,
    /// Another run
    #[arg(value_name = "B")]
    pub other: String,
}

/// Formats of `report`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum ReportFormat {
    /// An HTML page with a timeline.
    Html,
    /// A trace for the viewer at <https://ui.perfetto.dev>.
    Perfetto,
    /// JUnit XML, with a case for each law.
    Junit,
    /// The run's JSON line, with its ledger and latencies.
    Json,
    /// Its transactions as a history for Elle, in EDN.
    Elle,
    /// GitHub annotations on stdout, and a summary in GITHUB_STEP_SUMMARY.
    Github,
    /// What was accepted, done, received, counted and billed by customer, and what is missing.
    Ledger,
    /// A draft of a bug report for the maintainers of a program, in Markdown.
    Issue,
}

fn link(text: &str) -> Result<(String, String), String> {
    let ends = text.split_once(',').filter(|(one, other)| !one.is_empty() && !other.is_empty());
    let (one, other) = ends.ok_or("expected two nodes or roles, such as queue-1,queue-2")?;
    Ok((one.to_owned(), other.to_owned()))
}
