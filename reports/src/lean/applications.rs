//! The commands that a lean build refuses.

use crate::cli::{FuzzArgs, MergeArgs};
use crate::exit::Exit;
use crate::program::Program;
use anyhow::{Result, bail};
use clap::Subcommand;
use scenarios::store::Store;

/// The commands that need the importers.
#[derive(Debug, Subcommand)]
#[non_exhaustive]
pub enum ApplicationVerb {
    /// The commands that a lean build refuses
    #[command(name = "survive", aliases = ["test", "init", "record", "import", "review"], hide = true, disable_help_flag = true)]
    LeftOut {
        /// Their arguments
        #[arg(allow_hyphen_values = true)]
        arguments: Vec<String>,
    },
}

pub(super) fn overrides(_: &mut ApplicationVerb) -> Option<&mut Vec<(String, String)>> {
    None
}

pub(super) fn run(_: &Program, _: ApplicationVerb) -> Result<Exit> {
    bail!(programs::effects::lean_lacks("this command"))
}

pub(super) fn survey_for_fuzz(_: &Program, _: &FuzzArgs) -> Option<Result<Exit>> {
    None
}

pub(super) fn merge(_: &Program, _: &MergeArgs, _: &[Store]) -> Option<Result<Exit>> {
    None
}
