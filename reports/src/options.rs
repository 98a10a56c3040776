//! The flags that every command takes.

use clap::{Args, ValueEnum};
use std::path::PathBuf;
use std::time::Duration;

/// Flags that every verb takes.
#[derive(Clone, Debug, Args)]
pub struct Common {
    /// How results are written to stdout
    #[arg(long, global = true, value_enum, default_value_t = MessageFormat::Human, help_heading = "Output")]
    pub message_format: MessageFormat,
    /// Where runs are kept
    #[arg(
        long,
        global = true,
        value_name = "DIR",
        default_value = scenarios::store::DEFAULT_STORE,
        help_heading = "Output"
    )]
    pub store: PathBuf,
    /// Whether to use colour
    #[arg(long, global = true, value_enum, default_value_t = Color::Auto, help_heading = "Output")]
    pub color: Color,
    /// Log more to stderr: -v for hogwash itself, -vv for the service too
    #[arg(short, long, global = true, action = clap::ArgAction::Count, help_heading = "Output")]
    pub verbose: u8,
    /// Print only results and errors
    #[arg(short, long, global = true, help_heading = "Output")]
    pub quiet: bool,
    /// Fetch the container images that aren't on this host from their registries
    #[arg(long, global = true, help_heading = "Images")]
    pub pull: bool,
    /// Test a cluster on the host's release of its product, even if its image names another
    #[arg(long, global = true, help_heading = "Images")]
    pub host_version: bool,
    /// The CPU time that one run may use, with its programs [default: 10min; none for `run` and `replay`]
    #[arg(long, global = true, value_name = "DURATION", value_parser = cpu_limit, help_heading = "Limits")]
    pub cpu_limit: Option<Duration>,
    /// The memory that one run may use, with its programs [default: 4GiB; most of the host's for `run` and `replay`; none for surveys]
    #[arg(long, global = true, value_name = "SIZE", value_parser = memory_limit, help_heading = "Limits")]
    pub memory_limit: Option<u64>,
}

/// The options of a command line without flags.
impl Default for Common {
    fn default() -> Self {
        let matches = Self::augment_args(clap::Command::new("hogwash")).get_matches_from(["hogwash"]);
        <Self as clap::FromArgMatches>::from_arg_matches(&matches).expect("no flag is required")
    }
}

fn memory_limit(text: &str) -> Result<u64, String> {
    let bytes = scenarios::value::size(text).filter(|bytes| *bytes > 0);
    bytes.ok_or_else(|| "expected a size such as `8GiB`".to_owned())
}

fn cpu_limit(text: &str) -> Result<Duration, String> {
    match sim::duration_text::parse(text).map_err(|error| error.to_string())? {
        0 => Err("a run needs some CPU time: give a limit such as `20min`".to_owned()),
        limit_ns => Ok(Duration::from_nanos(limit_ns)),
    }
}

/// How results are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum MessageFormat {
    /// For people.
    Human,
    /// JSON lines.
    Json,
}

/// When to use colour.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Color {
    /// On a terminal, unless NO_COLOR is set.
    Auto,
    /// Always.
    Always,
    /// Never.
    Never,
}
