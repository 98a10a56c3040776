//! Measures which lines of a change the team's requests run, in runs with probes. Those are never judged or stored.
//!
//! ```text
//! changed files --diff--> edits --new version with probes--> outlines, hits --tally--> Reach
//! edits --conditions--> lost conditions --old version with probes--> outlines, hits --sides--> OneSided
//! ```
//!
//! Python's probes are marks that are added when a changed module is compiled, and PHP's are marks in the simulated copy of a
//! file. Ruby has `TracePoint`. Node, Go and the JVM have breakpoints, which Go's line table or a JVMTI agent places.
//!
//! A program may compile its sources itself. So in Node, the probe looks for the text of each changed file in all scripts that
//! the program compiles, whatever their names. That covers `vm.Script`, `vm.runInContext`, `vm.compileFunction`, `new Function`
//! and `eval`. The loader may put a wrapper around the text, and may drop a byte order mark, a `#!` line, or white space at
//! both ends.

mod answers;
mod conditions;
mod diff;
mod edits;
mod renames;
mod replaced;
mod sides;
mod tally;
mod tokens;
mod words;

pub use programs::stacks::coverage::Extent;

use crate::roles;
use crate::seen::{Watcher, Watching};
use crate::system::{System, unshared};
pub(crate) use diff::hunks;
pub(crate) use edits::name as name_of_file;
use edits::{Edits, OldFile};
use import::change::Comparison;
use judge::change::Confinement;
use judge::report::{Outcome, Request};
use judge::{Failure, Reply, Report};
use programs::stacks::coverage::{self, Coverage, Source};
use serde::{Deserialize, Serialize};
use sides::Sides;
use sim::plan::Plan;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

/// How much of a change has run.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Reach {
    /// The number of changed lines in the team's own code that are measured.
    pub lines: usize,
    /// The number of those that have run.
    pub reached: usize,
    /// The number of those that have run, but for no request.
    pub at_start: usize,
    /// The others. Files that no program loads come last.
    pub unreached: Vec<Unreached>,
    /// The conditions that the change removes or alters, and at which the requests aren't seen to go both ways.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub one_sided: Vec<OneSided>,
    /// The places in the team's code at which statements or decorators are removed, such as the call of an access check.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removed: Vec<Function>,
    /// The number of changed functions of libraries that have run; `None` if no library is watched.
    pub library_functions: Option<usize>,
    /// What has changed too, and is in none of these numbers.
    pub not_measured: Vec<Unmeasured>,
    /// By operation, the changed functions that it or its jobs run, also in libraries.
    pub operations: BTreeMap<String, BTreeSet<Function>>,
    /// The roles whose changed files may touch further operations: those aren't all measured, or run at the start.
    pub unknown: BTreeSet<String>,
    /// The changed writes that have no other operation to race with.
    pub lone_writes: BTreeSet<String>,
    /// The requests that the recording lacks, and that run further lines.
    pub offers: Vec<Offer>,
    /// The operations that the recording lacks, and that get a server error, whichever lines they run.
    pub server_errors: BTreeSet<String>,
    /// The number of links and operations that were too many to try.
    pub untried: usize,
    /// The recorded requests that fail.
    pub failed: Vec<Request>,
    /// The lines of the rules file that accept such a server error.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub accepted_by: Vec<judge::change::Accepted>,
    /// Why the run with probes shows nothing.
    pub error: Option<String>,
    /// Set if each changed function runs for a recorded request, and for nothing else, such as a start or a timer.
    #[serde(skip)]
    pub(crate) confinement: Option<Confinement>,
}

/// A function of the new version.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Function {
    /// From the current folder; of a library, from where that is installed.
    pub file: String,
    /// Its first changed line.
    pub line: usize,
    /// Its last line.
    #[serde(default)]
    pub last_line: usize,
    /// Empty if it has none.
    pub name: String,
    /// Whether a package manager has installed it.
    pub is_library: bool,
}

/// The changed lines of one function that haven't run.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Unreached {
    /// From the current folder.
    pub file: String,
    /// Empty if it has no name.
    pub function: String,
    /// Never empty.
    pub lines: BTreeSet<usize>,
    /// Whether a program loads the file. Otherwise these are all its changed lines.
    pub is_loaded: bool,
}

/// A condition of the old version that the new one lacks. No request shows what it was for.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct OneSided {
    /// That of the new version, from the current folder.
    pub file: String,
    /// Empty if it has no name.
    pub function: String,
    /// Its first line in the old version. The code isn't quoted, since it may have a password.
    pub old_line: usize,
    /// For which requests the old version has taken its branch.
    pub branch: Branch,
}

/// For which of the requests that get to a condition its branch is taken.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Branch {
    /// For none.
    Never,
    /// For all.
    Always,
    /// No probe can tell.
    #[default]
    Unknown,
}

/// A changed file, or a part of one.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Unmeasured {
    /// Why it isn't measured.
    pub why: Obstacle,
    /// From the current folder.
    pub file: String,
    /// Empty for all of it.
    pub lines: BTreeSet<usize>,
}

/// Why something isn't measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Obstacle {
    /// The run with probes has failed, or was cut short.
    NoRun,
    /// The change has too many lines.
    TooLarge,
    /// Its runtime hasn't run a probe.
    NoProbe,
    /// No program can be traced back to this source.
    NoMap,
    /// Its lines are too long to mean anything.
    Minified,
    /// It isn't text.
    Binary,
    /// It is a template, a setting, or code of another runtime.
    OtherKind,
    /// These lines are no statements of a function.
    Declaration,
    /// The new version lacks it.
    Deleted,
    /// The rules file says so.
    Exempt,
    /// A program reads it, and no probe sees it compiled. Unless it is of a library, its changed lines are listed.
    OnlyRead,
}

/// A request to add to the recording.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Offer {
    /// What was sent, and what came of it.
    #[serde(flatten)]
    pub tried: judge::report::Try,
    /// The number of changed lines that it runs, and the recording doesn't.
    pub lines: usize,
    /// The functions with those.
    pub functions: BTreeSet<Function>,
}

impl System<'_> {
    /// Measures what its requests run of the files that `comparison` has found changed. `old` is the plan of the old version.
    /// `on_run` is called if that takes a run.
    pub fn reach(&self, old: &Plan, comparison: &Comparison, extent: Extent, on_run: impl FnOnce()) -> Reach {
        let mut plan = judge::touring(&self.plan_for_judge());
        let edits = Edits::of(&[&comparison.files[..], &comparison.sources].concat(), &plan);
        if edits.watched.is_empty() {
            return edits.without_run(None);
        }
        on_run();
        for role in roles::all(&plan).iter().filter(|role| role.instance.is_none()) {
            // A remembered migration wouldn't run.
            if edits.watched.iter().any(|edit| edit.roles.contains(&role.name)) {
                plan.settings.insert(role.key("remember"), false.to_string());
            }
        }
        match self.cover(&plan, edits.watched.iter().map(|edit| edit.source.clone()).collect(), extent) {
            Ok((report, coverage)) => {
                let old_files = edits.old_files(old);
                let mut reach = tally::tally(edits, &plan, &report, &coverage);
                reach.failed =
                    report.requests.into_iter().filter(|one| one.outcome == Outcome::Fails).collect();
                if !old_files.is_empty() && !reach.operations.is_empty() {
                    reach.one_sided = self.one_sided(old, &old_files);
                }
                reach
            }
            Err(_) if self.is_late() => {
                edits.without_run(Some("`--time-limit` has ended that run".to_owned()))
            }
            Err(_) if self.is_stopped() => edits.without_run(Some("that run was interrupted".to_owned())),
            Err(why) => edits.without_run(Some(why)),
        }
    }

    /// The old version gets the new one's requests, so that the change itself can add those that are missing.
    fn one_sided(&self, old: &Plan, files: &[OldFile]) -> Vec<OneSided> {
        let old = self.with_plan(import::change::with_users_of(old.clone(), &self.plan));
        let sources = files.iter().map(|one| one.source.clone()).collect();
        let run = old.cover(&judge::sending(&old.plan_for_judge()), sources, Extent::Whole);
        let mut all = Vec::new();
        for (source, OldFile { file, conditions, .. }) in files.iter().enumerate() {
            all.extend(conditions.iter().filter_map(|condition| match &run {
                Ok((report, coverage)) => Sides { report, coverage }.judge(source, file, condition),
                Err(_) => Some(sides::unseen(file, condition)),
            }));
        }
        all
    }

    fn cover(&self, plan: &Plan, sources: Vec<Source>, extent: Extent) -> Result<(Report, Coverage), String> {
        crate::system::Activity::own().set("measuring which changed lines run");
        let watching = Arc::new(Mutex::new(Watching::for_script(plan, &self.idle)));
        let covered = Arc::<Mutex<Coverage>>::default();
        let shared = covered.clone();
        let run = |limits| {
            let observers: Vec<Box<dyn sim::history::Observer>> = vec![Box::new(Watcher(watching.clone()))];
            let prepare = Box::new(move || coverage::begin(sources, extent, shared));
            sim::world::run_prepared(plan, self.stack.clone(), observers, limits, prepare).map(drop)
        };
        let ended = self.limited(&Arc::default(), run).map_err(|error| error.to_string())?;
        ended.map_err(|error| error.to_string())?;
        let report = report_in(&unshared(watching))?;
        Ok((report, std::mem::take(&mut covered.lock().unwrap_or_else(PoisonError::into_inner))))
    }
}

fn report_in(watching: &Watching) -> Result<Report, String> {
    match watching.replies.last() {
        Some(Reply::Report(report)) => Ok(Report::clone(report)),
        // The start has run all the same.
        Some(Reply::Failure(Failure::NoDescription | Failure::NoWork { .. })) => Ok(Report::default()),
        Some(Reply::Failure(why)) => Err(why.to_string()),
        _ => Err(watching.all().error.unwrap_or_else(|| "it has ended before the last request".to_owned())),
    }
}
