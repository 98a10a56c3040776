//! The command line: the verbs, and the flags that all of them take. The flags of each verb are in the modules below.

#[cfg(not(any(live, hogwash_lean)))]
mod compose;
mod help;
mod lookup;
mod reliability;
pub(crate) mod runs;
mod serve;
#[cfg(not(live))]
mod stored;
mod system;
mod values;

#[cfg(not(any(live, hogwash_lean)))]
pub use compose::*;
pub(crate) use help::command;
pub use lookup::*;
pub use reliability::*;
pub use runs::*;
pub use serve::*;
#[cfg(not(live))]
pub use stored::*;
pub use system::*;
pub(crate) use values::{duration, setting};

#[cfg(not(live))]
pub use super::applications::ApplicationVerb;
pub use crate::options::{Color, Common, MessageFormat};
use clap::{Parser, Subcommand};

/// A deterministic simulator of correlated failures. It runs your unmodified services on a simulated network, clock and
/// disk, checks that every confirmed message arrives, and replays any failure from its seed. Without a command, it runs an example.
#[derive(Debug, Parser)]
#[command(name = "hogwash", version, max_term_width = 110, after_help = EXIT_CODES)]
pub struct Cli {
    /// What to do.
    #[command(subcommand)]
    pub verb: Option<Verb>,
    /// Flags that every verb takes.
    #[command(flatten)]
    pub common: Common,
}

const EXIT_CODES: &str = "\
Exit codes: 0 all held, or failed as expected · 1 violation · 2 usage or scenario error
3 not deterministic · 4 work that isn't judged · 5 anything else not judged, with --strict
101 bug in hogwash · 130 interrupted, partial results kept";

/// What to do.
#[derive(Debug, Subcommand)]
#[cfg_attr(not(live), expect(clippy::large_enum_variant, reason = "there is only one"))]
pub enum Verb {
    /// The commands that need the importers.
    #[cfg(not(live))]
    #[command(flatten)]
    Application(ApplicationVerb),
    /// Run one scenario once
    #[cfg(not(live))]
    #[command(after_help = "\
Examples:
  hogwash run compose.yaml --seed 7
  hogwash run steady/baseline
  hogwash run correlated/shared-power-loss --variant unsafe-acks --seed 7
  hogwash run my-scenario.toml --set queue.durability=memory")]
    Run(RunArgs),
    #[cfg(not(live))]
    /// Run a stored run again and compare the two histories
    #[command(after_help = "\
Examples:
  hogwash replay latest
  hogwash replay scenarios/regressions/lost-ack.toml")]
    Replay(ReplayArgs),
    /// Run a compose file, scenarios or your own tests with many seeds, and group the violations
    #[cfg(not(live))]
    #[command(after_help = "\
Examples:
  hogwash fuzz compose.yaml
  hogwash fuzz --seeds 100 -- go test ./...
  hogwash fuzz scenarios/
  hogwash fuzz swarm/partitions --seeds 200
  hogwash fuzz my-server.toml --sweep --time-limit 2min
  hogwash fuzz scenarios/ --seeds 100 --shard 1/4 --time-limit 10min --junit junit.xml
  hogwash fuzz --seed-from-commit $(git rev-parse HEAD)

Within GitHub Actions, failures also become annotations and a job summary.")]
    Fuzz(FuzzArgs),
    /// Merge the shards of a batch, a survey or a review into one summary
    #[cfg(not(live))]
    #[command(after_help = "\
Examples:
  hogwash merge shard-1 shard-2 shard-3
  hogwash merge target/hogwash --batch 4f0c --partial
  hogwash merge s3://bucket/nightly/1 s3://bucket/nightly/2")]
    Merge(MergeArgs),
    /// Find a smaller plan with the same violation: fewer faults, requests and nodes
    #[cfg(not(live))]
    #[command(after_help = "\
Examples:
  hogwash shrink latest
  hogwash shrink latest --save
  hogwash shrink my-server.toml --seed 7")]
    Shrink(ShrinkArgs),
    /// Explain a failure: the faults that it needs, the settings that prevent it, and until when the run could be saved
    #[cfg(not(live))]
    #[command(after_help = "\
Examples:
  hogwash explain latest
  hogwash explain scenarios/regressions/lost-ack.toml")]
    Explain(ExplainArgs),
    /// Write a folder that shows a failure with real processes, for the maintainers of a server
    #[cfg(not(live))]
    #[command(after_help = "\
Examples:
  hogwash export latest bug
  hogwash export latest bug --try")]
    Export(ExportArgs),
    /// Print the events of a stored run, one per line, filtered by node, request, kind and time
    #[cfg(not(live))]
    #[command(after_help = "\
Examples:
  hogwash events latest --node queue-1 --from 15s --to 17s
  hogwash events latest --request 5.29
  hogwash events latest --kind lead,fault-start,fault-end,adopt
  hogwash events latest --link queue-1,queue-2 --from 15s --to 15.2s

Messages and disk syncs aren't stored, because there are too many. To show them (`--link`,
or the kinds `message`, `connect` and `sync`), hogwash runs the plan again.")]
    Events(EventsArgs),
    /// Replay a run up to a moment, and look at one node: its threads, its files, a command, a shell or gdb
    #[cfg(not(live))]
    #[command(after_help = "\
Examples:
  hogwash inspect latest --at 5.9s --node db-1
  hogwash inspect latest --at end --node db-1 --export db-files
  hogwash inspect latest --power-loss --export before-and-after
  hogwash inspect latest --at 5.9s --node db-1 -- ls -l /data
  hogwash inspect latest --at 5.9s --node db-1 --gdb -- -batch -ex 'thread apply all bt'

Exported files, and what a command or gdb prints, can hold secrets. The exit code is that of the command or gdb.")]
    Inspect(InspectArgs),
    /// Write a stored run as an HTML page, or as a file for another tool
    #[cfg(not(live))]
    #[command(after_help = "\
Examples:
  hogwash report latest
  hogwash report latest --check
  hogwash report latest --format path --request 0.25
  hogwash report latest --format pcap --output run.pcap
  hogwash report latest --format perfetto --output trace.json")]
    Report(ReportArgs),
    /// Compare two stored runs; exit 1 if their verdicts differ
    #[cfg(not(live))]
    #[command(after_help = "\
Examples:
  hogwash compare swarm-power-seed3 latest")]
    Compare(CompareArgs),
    /// Compute a reliability model; without a name, list all models
    #[command(after_help = "\
Examples:
  hogwash calc k-of-n availability=0.999 needed=2 nodes=3
  hogwash calc
  hogwash calc beta-factor failure=1% beta=5% nodes=3 --message-format json")]
    Calc(CalcArgs),
    /// Evaluate an incident log: availability, time to failure and to repair, common causes
    #[command(after_help = "\
The log is a table with the columns start, end, component and cause. An incident without
an end is still open.

Examples:
  hogwash evidence incidents.csv
  hogwash evidence incidents.csv --watched-from 2024-01-01 --components 1800
  hogwash evidence incidents.csv --initiating-events events.toml")]
    Evidence(EvidenceArgs),
    /// List scenarios and their variants, roles, faults, laws and settings
    #[cfg(not(live))]
    #[command(after_help = "\
Examples:
  hogwash list")]
    List(ListArgs),
    /// Check a compose file, manifests, hogwash.toml, or scenario, plan and review files
    #[cfg(not(live))]
    #[command(after_help = "\
Examples:
  hogwash check compose.yaml
  hogwash check my-scenario.toml
  hogwash check --about cores")]
    Check(CheckArgs),
    /// Check what this host can run and what this repository needs; say what to do about the rest, and exit 4 if it can't run programs
    #[cfg(not(live))]
    #[command(after_help = "\
Examples:
  hogwash doctor
  hogwash doctor --seccomp >seccomp.json")]
    Doctor {
        /// Print the seccomp profile that hogwash needs in a container, for `--security-opt seccomp=FILE`
        #[arg(long)]
        seccomp: bool,
    },
    /// Run the service for real, on loopback
    #[cfg(live)]
    #[command(after_help = "\
Examples:
  cargo live serve
  cargo live serve --data /tmp/stack --base-port 19000 --set queue.lease=5s")]
    Serve(ServeArgs),
    /// Print a completion script for a shell
    #[command(after_help = "\
Examples:
  hogwash completions bash")]
    Completions(CompletionsArgs),
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;

    #[test]
    fn the_command_line_is_sound() {
        Cli::command().debug_assert();
    }
}
