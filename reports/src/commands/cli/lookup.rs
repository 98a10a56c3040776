//! Flags of the verbs that list, check and explain files and commands.

use super::ComposeArgs;
use clap::{Args, ValueEnum};
use std::path::PathBuf;

/// `list`.
#[derive(Debug, Default, Args)]
pub struct ListArgs {
    /// List only the scenarios with these words, such as `poison` or `config push`
    #[arg(conflicts_with_all = ["gallery", "schema", "review_schema", "markdown"])]
    pub words: Vec<String>,
    /// List only the gallery of known failures by symptom; with TEXT, all scenarios with these words or this line in their log
    #[arg(long, value_name = "TEXT", num_args = 0..=1, default_missing_value = "", conflicts_with_all = ["schema", "review_schema", "markdown"])]
    pub gallery: Option<String>,
    /// Print a JSON schema of scenario files instead, for editors
    #[arg(long)]
    pub schema: bool,
    /// Print a JSON schema of review files instead, for editors
    #[arg(long, conflicts_with = "schema")]
    pub review_schema: bool,
    /// Print a reference page of the manual instead, as Markdown
    #[arg(long, value_name = "PAGE", conflicts_with_all = ["schema", "review_schema"])]
    pub markdown: Option<ReferencePage>,
}

/// The pages of the manual that the program writes.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum ReferencePage {
    /// Commands and their flags
    Commands,
    /// Keys of scenario files
    ScenarioKeys,
    /// Keys of review files
    ReviewKeys,
    /// Kinds of faults and their fields
    Faults,
    /// Laws and what they must survive
    Laws,
    /// Settings of the service
    Settings,
    /// Known failures of public software, by symptom
    Gallery,
    /// Questions of surveys and rehearsals, and their families
    Questions,
}

/// `check`.
#[derive(Debug, Args, Default)]
pub struct CheckArgs {
    /// Scenario, plan or review files, compose files, manifests, or their folders
    #[arg(required_unless_present_any = ["explain", "about"])]
    pub files: Vec<PathBuf>,
    /// Run the adapter of each scenario or compose file without faults, and say what is wrong with it
    #[arg(long, requires = "files")]
    pub adapter: bool,
    /// Explain every key of scenario and review files, with examples
    #[arg(long)]
    pub explain: bool,
    /// Explain this key or kind of fault, such as `drain` or `power-loss`
    #[arg(long, value_name = "KEY")]
    pub about: Option<String>,
    /// Flags for compose files.
    #[command(flatten)]
    pub compose: ComposeArgs,
}

/// `completions`.
#[derive(Debug, Args)]
pub struct CompletionsArgs {
    /// The shell
    pub shell: clap_complete::Shell,
}
