//! Flags of the verbs that read stored runs.

use super::values::duration;
use clap::{Args, ValueEnum};
use sim::history::Id;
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

/// `inspect`.
#[derive(Clone, Debug, Args)]
pub struct InspectArgs {
    /// A stored run: its folder, name, the start of its name, or `latest`
    #[arg(value_name = "RUN")]
    pub run: String,
    /// The simulated time up to which everything has happened, or `end`
    #[arg(long, value_name = "TIME", value_parser = moment, required_unless_present = "power_loss")]
    pub at: Option<Moment>,
    /// The node, or a role that has only one [default: the only server]
    #[arg(long, value_name = "NODE")]
    pub node: Option<String>,
    /// What to do there.
    #[command(flatten)]
    pub action: InspectAction,
    /// Write its files to this new folder; with --power-loss, to `before` and `after` in there
    #[arg(long, value_name = "DIR", conflicts_with_all = ["action", "command"])]
    pub export: Option<PathBuf>,
    /// Compare its files before and after its last power loss up to --at, or else its first
    #[arg(long, conflicts_with_all = ["action", "command"])]
    pub power_loss: bool,
    /// The id or name of the process for --gdb or --hold [default for --gdb: the busiest]
    #[arg(long, value_name = "ID|NAME", requires = "debugger")]
    pub process: Option<String>,
    /// A command to run on the node; with --gdb, further arguments of gdb
    #[arg(last = true, value_name = "COMMAND", conflicts_with_all = ["threads", "files", "shell", "hold"])]
    pub command: Vec<String>,
}

/// What `inspect` does on a node; by default it lists threads.
#[derive(Clone, Debug, Args)]
#[group(id = "action", multiple = false)]
pub struct InspectAction {
    /// List its threads and what each waits for, or the tasks of a Rust service (the default)
    #[arg(long)]
    pub threads: bool,
    /// List its files
    #[arg(long)]
    pub files: bool,
    /// Run a shell on it
    #[arg(long)]
    pub shell: bool,
    /// Attach gdb to one of its processes; the run goes on when gdb steps or continues
    #[arg(long, group = "debugger")]
    pub gdb: bool,
    /// Print how to attach a debugger to its processes, and wait for Enter
    #[arg(long, group = "debugger")]
    pub hold: bool,
}

impl InspectArgs {
    /// Whether a command or a shell is to run on the node.
    pub(crate) fn runs(&self) -> bool {
        self.action.shell || !self.command.is_empty() && !self.action.gdb
    }
}

/// A moment of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    /// This simulated time, in nanoseconds.
    At(u64),
    /// Its end.
    End,
}

/// `report`.
#[derive(Debug, Args)]
pub struct ReportArgs {
    /// A stored run: its folder, name, the start of its name, or `latest`; after a rehearsal, the latest page is that of the rehearsal
    #[arg(value_name = "RUN")]
    pub run: String,
    /// Check the stored history against every law, and compare the verdicts with the recorded ones
    #[arg(long, conflicts_with_all = ["format", "output"])]
    pub check: bool,
    /// The format to write
    #[arg(long, value_enum, default_value_t = ReportFormat::Html)]
    pub format: ReportFormat,
    /// The request whose path is shown, by the page or by `--format path` [default: the first that fails, or the slowest]
    #[arg(long, value_name = "ID", value_parser = request, conflicts_with = "check")]
    pub request: Option<Id>,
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
    /// The calls that one request has caused across services, decoded.
    Path,
    /// All packets, for Wireshark or tshark. They can hold secrets.
    Pcap,
}

fn moment(text: &str) -> Result<Moment, String> {
    if text == "end" { Ok(Moment::End) } else { duration(text).map(Moment::At) }
}

fn request(text: &str) -> Result<Id, &'static str> {
    let numbers =
        text.split_once('.').and_then(|(client, number)| client.parse().ok().zip(number.parse().ok()));
    numbers.map(|(client, number)| Id::new(client, number)).ok_or("a request is CLIENT.NUMBER, such as 5.29")
}

fn link(text: &str) -> Result<(String, String), String> {
    let ends = text.split_once(',').filter(|(one, other)| !one.is_empty() && !other.is_empty());
    let (one, other) = ends.ok_or("expected two nodes or roles, such as queue-1,queue-2")?;
    Ok((one.to_owned(), other.to_owned()))
}

/// `export`.
#[derive(Debug, Args)]
#[non_exhaustive]
pub struct ExportArgs {
    /// A stored run, best a shrunk one: its folder, name, the start of its name, or `latest`
    #[arg(value_name = "RUN")]
    pub run: String,
    /// A new folder
    pub folder: PathBuf,
    /// Take the nodes' files at this simulated time [default: before the decisive step, or else before the first request]
    #[arg(long, value_name = "TIME", value_parser = duration)]
    pub from: Option<u64>,
    /// Run the script once; the exit code is 4 unless it sees the real servers fail
    #[arg(long = "try")]
    pub is_tried: bool,
}
