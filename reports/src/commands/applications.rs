//! The commands that need the importers and surveys. A lean build has `lean/applications.rs` in their place.

use super::{import, outputs, review, survive, test};
use crate::cli::{MergeArgs, ReviewArgs};
use crate::exit::Exit;
use crate::program::Program;
use ::survive::shards::Found;
use anyhow::Result;
use clap::Subcommand;
use scenarios::store::Store;

/// The commands that need the importers.
#[derive(Debug, Subcommand)]
#[non_exhaustive]
#[expect(clippy::large_enum_variant, reason = "there is only one")]
pub enum ApplicationVerb {
    /// Test a system, a change or your own tests: find out what it is, and try all that fits it
    #[command(after_help = "\
Examples:
  hogwash test
  hogwash test compose.yaml --faults partitions --time-limit 10min
  hogwash test --from origin/main
  hogwash test -- go test ./...

It builds your images in Docker or Podman, unless --no-build forbids that. It fetches none without --pull.")]
    Test(test::TestArgs),
    /// Declare a repository's system: write hogwash.toml, which tells all commands how it is built and run, and start it once
    #[command(after_help = "\
Examples:
  hogwash init --pull
  hogwash init deploy/compose.yaml --ci

It never replaces a file. Without a terminal, it marks what it would ask, and exits with 2.")]
    Init(survive::init::InitArgs),
    /// Ask what a system survives: faults of each part, alone and together
    #[command(after_help = "\
Examples:
  hogwash survive --from origin/main
  hogwash survive docker-compose.yml --build
  hogwash survive my-system.toml --only \"loses power\"
  hogwash survive my-system.toml --baseline answers.jsonl --markdown comment.md

An interrupted survey continues with the same command.")]
    Survive(survive::SurviveArgs),
    /// Send an application's requests once: say what works, why the rest fails, and what none reaches; exit 1 if one fails
    #[command(after_help = "\
Examples:
  hogwash record
  hogwash record --proxy
  hogwash record --proxy http://localhost:3000 -- npx playwright test
  hogwash record compose.yaml --output requests.hurl
  hogwash record --set workload.description=requests.hurl --json recording.jsonl")]
    Record(survive::record::RecordArgs),
    /// Write a scenario file for the services of a compose file, or for Kubernetes manifests
    #[command(after_help = "\
Examples:
  hogwash import docker-compose.yml
  hogwash import docker-compose.yml --output shop.toml --profile workers")]
    Import(import::ImportArgs),
    /// Review a reliability claim such as P^N < R: what it is worth with shared causes, and what would help
    #[command(after_help = "\
Examples:
  hogwash review compose.yaml
  hogwash review queue
  hogwash review reports/review/reviews/region.toml
  hogwash review my-review.toml --seeds 100 --message-format json")]
    Review(ReviewArgs),
}

pub(super) fn run(program: &Program, mut verb: ApplicationVerb) -> Result<Exit> {
    if let ApplicationVerb::Test(test::TestArgs { campaign, .. })
    | ApplicationVerb::Survive(survive::SurviveArgs { campaign, .. })
    | ApplicationVerb::Review(ReviewArgs { campaign, .. }) = &mut verb
    {
        outputs::prepare(program, campaign)?;
    }
    match verb {
        ApplicationVerb::Test(arguments) => test::test(program, &arguments),
        ApplicationVerb::Init(arguments) => survive::init::init(program, &arguments),
        ApplicationVerb::Survive(arguments) => survive::survive(program, &arguments),
        ApplicationVerb::Record(arguments) => survive::record::record(program, &arguments),
        ApplicationVerb::Import(arguments) => import::import(program, &arguments),
        ApplicationVerb::Review(arguments) => review::review(program, &arguments),
    }
}

pub(super) use survive::for_fuzz::survey as survey_for_fuzz;

/// The values of `--set`, if `verb` takes that flag.
pub(super) fn overrides(verb: &mut ApplicationVerb) -> Option<&mut Vec<(String, String)>> {
    match verb {
        ApplicationVerb::Test(arguments) => Some(&mut arguments.set),
        ApplicationVerb::Survive(arguments) => Some(&mut arguments.set),
        ApplicationVerb::Record(arguments) => Some(&mut arguments.set),
        ApplicationVerb::Init(_) | ApplicationVerb::Import(_) | ApplicationVerb::Review(_) => None,
    }
}

/// Merges the shards of a survey or a review. `None` if `stores` have none, or a batch is asked for.
pub(super) fn merge(program: &Program, arguments: &MergeArgs, stores: &[Store]) -> Option<Result<Exit>> {
    match Found::in_stores(stores) {
        _ if arguments.batch.is_some() => None,
        Some(found) => Some(survive::shards::merge(program, arguments, found)),
        None => review::shards::merge(program, arguments, stores).transpose(),
    }
}
