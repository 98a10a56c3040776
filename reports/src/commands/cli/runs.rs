//! Flags of the verbs that make runs.

#[cfg(not(live))]
use super::ComposeArgs;
use super::values::{duration, setting};
#[cfg(not(live))]
use crate::program::Program;
use clap::Args;
#[cfg(not(live))]
use scenarios::campaign::Campaign;
use std::path::PathBuf;
#[cfg(not(live))]
use std::{sync::Arc, sync::atomic::AtomicBool, time::Duration};

/// `run`.
#[cfg(not(live))]
#[derive(Debug, Args)]
pub struct RunArgs {
    /// A built-in scenario (see `hogwash list`), a path to a .toml file, or a compose file
    pub scenario: String,
    /// The scenario's variant
    #[arg(long)]
    pub variant: Option<String>,
    /// The seed of all randomness
    #[arg(long, default_value_t = 0)]
    pub seed: u64,
    /// Change a setting of the service, or `drain`; values for one list or map, such as `env`, add up
    #[arg(long, value_name = "KEY=VALUE", value_parser = setting)]
    pub set: Vec<(String, String)>,
    /// The longest outage that users may see, such as 5s [default: 10s, if only redundant programs fail]
    #[arg(long, value_name = "TIME", value_parser = duration)]
    pub errors_for: Option<u64>,
    /// Charge programs the CPU time in this profile, which is measured if it doesn't exist; `none`: computing is free
    #[arg(long, value_name = "FILE")]
    pub costs: Option<String>,
    /// Stop at the first violation that the scenario doesn't expect
    #[arg(long, conflicts_with = "check_determinism")]
    pub until_broken: bool,
    /// Run it again in another process, and compare the histories
    #[arg(long)]
    pub check_determinism: bool,
    /// Fail (exit 5) if a law is not judged: its check didn't finish, or the scenario names it and nothing exercised it
    #[arg(long)]
    pub strict: bool,
    /// Show what was accepted, done, received, counted and billed by customer, and what is missing
    #[arg(long)]
    pub ledger: bool,
    /// The commit that this command is for; warns if the folder is at another
    #[arg(long, value_name = "HASH")]
    pub commit: Option<String>,
    /// Flags for compose files.
    #[command(flatten)]
    pub(crate) compose: ComposeArgs,
}

/// `replay`.
#[derive(Debug, Args)]
pub struct ReplayArgs {
    /// A plan file, or a stored run: its folder, name, the start of its name, or `latest`
    pub run: PathBuf,
    /// Change a setting of the plan, such as a log level; another history is then no error
    #[arg(long, value_name = "KEY=VALUE", value_parser = setting)]
    pub set: Vec<(String, String)>,
    /// Stop at this simulated time, and show the state of all nodes
    #[arg(long, value_name = "TIME", value_parser = duration, conflicts_with = "log")]
    pub until: Option<u64>,
    /// Show what one node logs and records, such as `queue-1@15s..17s`
    #[cfg(not(live))]
    #[arg(long, value_name = "NODE@FROM..TO")]
    pub log: Option<crate::log::Window>,
    /// Fail (exit 5) if a law is not judged: its check didn't finish, or the scenario names it and nothing exercised it
    #[arg(long)]
    pub strict: bool,
}

/// The flags that `test`, `fuzz`, `survive` and `review` share.
#[cfg(not(live))]
#[derive(Clone, Debug, Default, Args)]
#[non_exhaustive]
pub struct CampaignArgs {
    /// Runs at once [default: the number of cores]
    #[arg(long)]
    pub jobs: Option<usize>,
    /// Start no further run after this time; the same command continues
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub time_limit: Option<u64>,
    /// Start no further run after the first failure that isn't in the baseline
    #[arg(long)]
    pub fail_fast: bool,
    /// Do only part K of N of the work; `merge` joins the results of all parts
    #[arg(long, value_name = "K/N")]
    pub shard: Option<scenarios::campaign::Shard>,
    /// Fail (exit 5) if a run or a question was left out or not judged, or a fault or law was never tested
    #[arg(long)]
    pub strict: bool,
    /// Fail only for findings that this file doesn't have [default: hogwash-known.jsonl, if it exists]
    #[arg(long, value_name = "FILE")]
    pub baseline: Option<PathBuf>,
    /// Record today's findings as known: write this file for `--baseline`, and don't fail for them
    #[arg(long, value_name = "FILE", conflicts_with_all = ["baseline", "shard", "fail_fast"])]
    pub adopt: Option<PathBuf>,
    /// Write a JUnit file with a case for each run, test, question or claim
    #[arg(long, value_name = "FILE")]
    pub junit: Option<PathBuf>,
    /// Write the findings as SARIF, for code scanning
    #[arg(long, value_name = "FILE")]
    pub sarif: Option<PathBuf>,
    /// Write the findings as a Code Quality report, for GitLab
    #[arg(long, value_name = "FILE")]
    pub code_quality: Option<PathBuf>,
    /// The baseline, once it is read.
    #[arg(skip)]
    pub(crate) known: crate::baseline::Baseline,
}

#[cfg(not(live))]
impl CampaignArgs {
    /// Only `--jobs`.
    pub(crate) fn with_jobs(jobs: Option<usize>) -> Self {
        Self { jobs, ..Self::default() }
    }

    /// Their campaign, whose time begins now.
    pub(crate) fn begin(&self, program: &Program, stop: Arc<AtomicBool>) -> Campaign {
        Campaign::new(program.jobs(self.jobs), self.time_limit.map(Duration::from_nanos), stop)
    }
}

/// `fuzz`.
#[cfg(not(live))]
#[derive(Debug, Args)]
pub struct FuzzArgs {
    /// Scenario, compose or plan files, folders with such files, stored runs, built-in scenarios, or patterns such as 'swarm/*' [default: the system of hogwash.toml, or else all built-in ones]
    pub scenarios: Vec<String>,
    /// Leave out these scenarios, files, folders or patterns
    #[arg(long, value_name = "PATTERN")]
    pub exclude: Vec<String>,
    /// The variant of each to run
    #[arg(long)]
    pub variant: Option<String>,
    /// Inject faults at one moment after another: crashes and power losses at its system calls, also during recovery, clock steps and damaged files
    #[arg(long, requires = "scenarios", conflicts_with = "publish")]
    pub sweep: bool,
    /// With --sweep: start this older file of the system, and put the faults of chaos runs inside the rolling upgrade and its rollback
    #[cfg(not(hogwash_lean))]
    #[arg(long, value_name = "OLD", requires = "sweep", conflicts_with = "variant")]
    pub from: Option<String>,
    /// After a sweep's results, spend up to this time on the cause of each failure; 0s skips that [default: $HOGWASH_SHRINK_FOR, or 90s]
    #[arg(long, value_name = "DURATION", requires = "sweep", value_parser = duration)]
    pub shrink_for: Option<u64>,
    /// Run each plan or stored run, then vary its seed and its faults, and compare the rate of its failure with that before your change
    #[arg(long, requires = "scenarios", conflicts_with_all = ["sweep", "shard", "publish", "variant", "exclude", "errors_for", "check_determinism", "require_coverage", "junit", "baseline", "adopt", "sarif", "code_quality"])]
    pub around: bool,
    /// Hold the threads of all programs for moments, to find races between them; the same as --set stalls=on
    #[arg(long, conflicts_with = "around")]
    pub stalls: bool,
    /// The command that runs your tests, such as `go test ./...`, `cargo test`, `pytest`, `mvn test` or `node --test`; any other program is judged by its exit code
    #[arg(last = true, value_name = "COMMAND", conflicts_with_all = ["scenarios", "variant"])]
    pub program: Vec<String>,
    /// Run only this test of the command
    #[arg(long, value_name = "NAME", requires = "program", conflicts_with_all = ["shard", "publish", "require_coverage"])]
    pub test: Vec<String>,
    /// Leave out this test of the command
    #[arg(long, value_name = "NAME", requires = "program", conflicts_with_all = ["shard", "publish", "require_coverage"])]
    pub skip: Vec<String>,
    /// Fail a test of Go that leaves a goroutine which never ends
    #[arg(long, requires = "program")]
    pub leaks: bool,
    /// Seeds per scenario; with --sweep, each is a whole sweep, and the default is 1; with --around, the variations: 36 by default, and up to three times as many for a rare failure
    #[arg(
        long,
        default_value_t = 20,
        default_value_if("around", "true", "36"),
        default_value_if("sweep", "true", "1")
    )]
    pub seeds: u64,
    /// The first seed
    #[arg(long, default_value_t = 0)]
    pub base: u64,
    /// Take the first seed from a commit's hash: new for each commit, and the same on every machine
    #[arg(long, value_name = "HASH", conflicts_with = "base")]
    pub seed_from_commit: Option<String>,
    /// Change a setting of the service, or `drain`; values for one list or map, such as `env`, add up
    #[arg(long, value_name = "KEY=VALUE", value_parser = setting)]
    pub set: Vec<(String, String)>,
    /// The longest outage that users may see, such as 5s [default: 10s, if only redundant programs fail]
    #[arg(long, value_name = "TIME", value_parser = duration)]
    pub errors_for: Option<u64>,
    /// Run every plan twice and compare the histories
    #[arg(long)]
    pub check_determinism: bool,
    /// Fail (exit 1) if a coverage mark of the service was never reached
    #[arg(long)]
    pub require_coverage: bool,
    /// Copy the results to this folder of an object store, and continue from those already there: file:///… or s3://…
    #[arg(long, value_name = "URL")]
    pub publish: Option<String>,
    /// Flags for compose files.
    #[command(flatten)]
    pub(crate) compose: ComposeArgs,
    /// The flags of all searches.
    #[command(flatten)]
    pub campaign: CampaignArgs,
}

#[cfg(not(live))]
impl FuzzArgs {
    /// The first seed, if it is taken from a commit.
    pub(crate) fn seed_of_commit(&self) -> anyhow::Result<Option<u64>> {
        self.seed_from_commit
            .as_deref()
            .map(scenarios::fuzz::seed_of_commit)
            .transpose()
            .map_err(anyhow::Error::msg)
    }

    /// The settings that its flags stand for.
    pub(crate) fn overrides(&self) -> Vec<(String, String)> {
        let stalls = self.stalls.then(|| (sim::fault::stalls::KEY.to_owned(), "on".to_owned()));
        let leaks = self
            .leaks
            .then(|| (format!("{}.{}", scenarios::suite::ROLE, sim::suite::LEAKS), "true".to_owned()));
        stalls.into_iter().chain(leaks).chain(overrides(&self.set, self.errors_for)).collect()
    }
}

/// The arguments of `fuzz` without any flag.
#[cfg(not(live))]
impl Default for FuzzArgs {
    fn default() -> Self {
        let matches = Self::augment_args(clap::Command::new("fuzz")).get_matches_from(["fuzz"]);
        clap::FromArgMatches::from_arg_matches(&matches).expect("no argument is required")
    }
}

/// `merge`.
#[derive(Debug, Args)]
pub struct MergeArgs {
    /// The folders that `test`, `fuzz`, `survive` or `review` wrote with `--store DIR`, or the URLs of `--publish`, one or more shards in each
    #[arg(required = true, value_name = "DIR|URL")]
    pub stores: Vec<String>,
    /// The batch, if there are several: the start of its name
    #[arg(long)]
    pub batch: Option<String>,
    /// Merge even if runs are missing; a shard without any result still fails the merge (exit 4)
    #[arg(long)]
    pub partial: bool,
    /// Write a JUnit file with a case for each run
    #[arg(long, value_name = "FILE")]
    pub junit: Option<PathBuf>,
    /// For a survey: write its findings and answers as JSON lines
    #[arg(long, value_name = "FILE")]
    pub json: Option<PathBuf>,
    /// For a survey: write a table for a pull request
    #[arg(long, value_name = "FILE")]
    pub markdown: Option<PathBuf>,
    /// For a survey: write an HTML page
    #[arg(long, value_name = "FILE")]
    pub html: Option<PathBuf>,
    /// Write the findings as SARIF, for code scanning
    #[arg(long, value_name = "FILE")]
    pub sarif: Option<PathBuf>,
    /// Write the findings as a Code Quality report, for GitLab
    #[arg(long, value_name = "FILE")]
    pub code_quality: Option<PathBuf>,
    /// Fail (exit 1) if a coverage mark of the service was never reached
    #[arg(long)]
    pub require_coverage: bool,
    /// Fail (exit 5) if runs are missing or not judged, or a fault or law was never tested
    #[arg(long)]
    pub strict: bool,
}

#[cfg(not(live))]
impl MergeArgs {
    /// Those of its flags that its shards have too.
    pub(crate) fn campaign(&self) -> CampaignArgs {
        let [junit, sarif, code_quality] = [&self.junit, &self.sarif, &self.code_quality].map(Clone::clone);
        CampaignArgs { junit, sarif, code_quality, strict: self.strict, ..CampaignArgs::default() }
    }

    /// For the shards of anything else.
    pub(crate) fn refuse_files_of_surveys(&self) -> anyhow::Result<()> {
        anyhow::ensure!(
            [&self.json, &self.markdown, &self.html].iter().all(|path| path.is_none()),
            "`--json`, `--markdown` and `--html` are for the shards of a survey, and these folders have none"
        );
        Ok(())
    }
}

/// `shrink`.
#[cfg(not(live))]
#[derive(Debug, Args)]
pub struct ShrinkArgs {
    /// A plan file, or a stored run: its folder, name, the start of its name, or `latest`. Or a scenario, as in `run`
    pub run: PathBuf,
    /// The scenario's variant
    #[arg(long)]
    pub variant: Option<String>,
    /// The scenario's seed [default: 0]
    #[arg(long)]
    pub seed: Option<u64>,
    /// Change a setting of the service in the scenario
    #[arg(long, value_name = "KEY=VALUE", value_parser = setting)]
    pub set: Vec<(String, String)>,
    /// The commit that this command is for; warns if the folder is at another
    #[arg(long, value_name = "HASH")]
    pub commit: Option<String>,
    /// Save the smaller plan in scenarios/regressions/
    #[arg(long)]
    pub save: bool,
    /// The violation to keep, by its law or fingerprint [default: the one that the variant shows, otherwise the run's gravest]
    #[arg(long)]
    pub fingerprint: Option<String>,
    /// Stop after this time, with the smallest plan so far; `none`: after a fixed amount of work, so that a busy host gets the same plan
    #[arg(long, value_name = "DURATION", default_value = "none", value_parser = duration_or_none)]
    pub time_limit: u64,
    /// Don't explain why the smaller plan fails
    #[arg(long)]
    pub no_explain: bool,
    /// Runs at once [default: the number of cores]
    #[arg(long)]
    pub jobs: Option<usize>,
    /// Flags for compose files.
    #[command(flatten)]
    pub(crate) compose: ComposeArgs,
}

#[cfg(not(live))]
fn duration_or_none(text: &str) -> Result<u64, String> {
    if text == "none" { Ok(u64::MAX) } else { duration(text) }
}

/// `explain`.
#[cfg(not(live))]
#[derive(Debug, Args)]
#[non_exhaustive]
pub struct ExplainArgs {
    /// A plan file, or a stored run: its folder, name, the start of its name, or `latest`
    pub run: PathBuf,
    /// The violation to explain, by its fingerprint [default: the run's first]
    #[arg(long)]
    pub fingerprint: Option<String>,
    /// Runs at once [default: the number of cores]
    #[arg(long)]
    pub jobs: Option<usize>,
    /// Stop after this time, with what is known by then; or `none`
    #[arg(long, value_name = "DURATION", default_value = "2min", value_parser = duration_or_none)]
    pub time_limit: u64,
}

/// The overrides of `--set` and `--errors-for`.
pub(crate) fn overrides(set: &[(String, String)], errors_for_ns: Option<u64>) -> Vec<(String, String)> {
    let target = |ns| (scenarios::planner::ERRORS_FOR.to_owned(), sim::duration_text::format(ns));
    set.iter().cloned().chain(errors_for_ns.map(target)).collect()
}
