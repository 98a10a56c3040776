//! Replays runs: compares digests, and finds the first different event.

mod host;

pub use host::{FILE, relocate};

use crate::error::ScenarioError;
use crate::runner::{self, Options, RunReport};
use crate::store::{self, RunSummary, Store, StoredRun};
use crate::{library, plan_file};
use sim::duration_text;
use sim::history::{self, Event, Malformed, WORLD};
use sim::plan::Plan;
use sim::stack::Stack;
use sim::trace::{self, Divergence};
use sim::world::{self, Limits};
use std::path::Path;
use std::sync::Arc;

/// Polls of an extra run in this process before a replay: about a second.
const USED_POLLS: u64 = 500_000;

/// What to replay.
pub struct Recorded {
    /// The plan.
    pub plan: Plan,
    /// The stored run to compare with, if any.
    pub run: Option<(StoredRun, RunSummary)>,
}

/// The result of a replay.
pub struct Replay {
    /// The new run.
    pub report: RunReport,
    /// The comparison with the stored run.
    pub comparison: Comparison,
    /// What differs in the build since the stored run: name, current value, old value.
    pub changed: Vec<(&'static str, String, String)>,
    /// Where the runs differ, with tasks and random draws, if the stored run was traced.
    pub parting: Option<Divergence>,
}

/// The comparison of two runs of a plan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Comparison {
    /// There is no stored run.
    Nothing,
    /// Identical.
    Same,
    /// Different.
    Different {
        /// The stored digest.
        recorded: String,
        /// The first different event; `None` if the stored history is missing.
        first: Option<Box<Difference>>,
    },
}

/// The first difference between two histories.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// Number of equal events before it.
    pub equal: u64,
    /// The last equal event, if any.
    pub before: Option<Event>,
    /// The first history's event; `None` if that history ended.
    pub first: Option<Event>,
    /// The second history's event.
    pub second: Option<Event>,
}

/// Finds the plan file, run folder or stored run that `path` names.
///
/// A plan in a run's folder is compared with that run unless the plan was edited.
///
/// # Errors
/// If nothing is found, or it can't be read.
pub fn find(path: &str, store: &Store, stack: &dyn Stack) -> Result<Recorded, ScenarioError> {
    let file = Path::new(path);
    let is_plan = file.extension().is_some_and(|extension| extension == "toml");
    let run =
        if is_plan { file.parent().map(|folder| StoredRun { folder: folder.to_owned() }) } else { None };
    let (file, run) = match run {
        Some(run) => (file.to_owned(), run),
        None => {
            let run = store.find(path).map_err(|error| with_way_out(error, path, stack))?;
            (run.plan_path(), run)
        }
    };
    let bytes = library::read_file(&file)?;
    let plan = host::located(plan_file::read(&bytes, &file.display().to_string(), stack)?);
    let summary = match run.summary() {
        Ok(summary) => summary,
        // Other plans can be in any folder.
        Err(_) if is_plan => return Ok(Recorded { plan, run: None }),
        Err(error) => return Err(error),
    };
    // Compare the file's text, since this version may write plans differently.
    let unedited = summary.plan_digest == store::digest_of_plan(&bytes);
    Ok(Recorded { plan, run: unedited.then_some((run, summary)) })
}

/// Adds the command that repeats a run stored elsewhere, if its name is enough for that.
fn with_way_out(error: ScenarioError, path: &str, stack: &dyn Stack) -> ScenarioError {
    match error {
        ScenarioError::Unknown { sort, name, hint } => {
            let way = match made_by(path, stack) {
                Some(command) => format!("`{command}` makes it again, with the `--set`s that it had, if any"),
                None if is_digest(path) => {
                    "here, the command after `Reproduce with` in its log makes it again".to_owned()
                }
                None => return ScenarioError::Unknown { sort, name, hint },
            };
            ScenarioError::Unknown {
                sort,
                name,
                hint: format!("{hint}. A run is stored where it was made: {way}"),
            }
        }
        error => error,
    }
}

/// Whether `text` is the end of a run's name, as logs have it.
fn is_digest(text: &str) -> bool {
    text.len() == 8 && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// The command that made the run whose folder had this name.
fn made_by(path: &str, stack: &dyn Stack) -> Option<String> {
    let name = Path::new(path).file_name()?.to_str()?;
    let (target, seed) = name.rsplit_once('-')?.0.rsplit_once("-seed")?;
    seed.parse::<u64>().ok()?;
    let command = |(scenario, _): &(&str, &str)| {
        let is = |variant| store::target_in_name(scenario, variant) == target;
        if is(None) {
            return Some((*scenario).to_owned());
        }
        let begins = target.starts_with(&store::target_in_name(scenario, None));
        let found = begins.then(|| library::find(scenario, stack).ok()).flatten()?;
        let variant = found.variants.iter().find(|variant| is(Some(&variant.name)))?;
        Some(format!("{scenario} --variant {}", variant.name))
    };
    // The name doesn't contain a scenario file's path.
    let what = library::BUILT_IN.iter().find_map(command).unwrap_or_else(|| "SCENARIO.toml".to_owned());
    Some(format!("hogwash run {what} --seed {seed}"))
}

/// Replays a run and keeps it in `store`.
///
/// # Errors
/// If it can't be run or stored.
pub fn replay(recorded: &Recorded, stack: &Arc<dyn Stack>, store: &Store) -> Result<Replay, ScenarioError> {
    replay_with(recorded, stack, Options { store: Some(store), ..Options::default() })
}

/// Like [`replay`], with the options of a run.
///
/// # Errors
/// Those of [`runner::run`].
pub fn replay_with(
    recorded: &Recorded,
    stack: &Arc<dyn Stack>,
    mut options: Options<'_>,
) -> Result<Replay, ScenarioError> {
    let trace = recorded.run.as_ref().and_then(|(run, _)| run.trace());
    options.limits.trace |= trace.is_some();
    let report = runner::run(&recorded.plan, stack, options)?;
    let mut changed = crate::secrets::changed(&recorded.plan.secrets);
    let Some((run, summary)) = &recorded.run else {
        return Ok(Replay { report, comparison: Comparison::Nothing, changed, parting: None });
    };
    changed.extend(store::Provenance::here().differences(&summary.provenance));
    changed.extend(host::changed(&recorded.plan, &store::digests(&report.coverage.files), summary));
    let traces = trace.as_deref().zip(report.trace.as_deref());
    let parting = traces.and_then(|(first, second)| trace::divergence(first, second).ok().flatten());
    if report.digest == summary.digest {
        return Ok(Replay { report, comparison: Comparison::Same, changed, parting });
    }
    // If a history is missing or damaged, the digests can still be compared.
    let histories = run.history().ok().zip(report.stored.as_ref().and_then(|again| again.history().ok()));
    let first = histories.and_then(|(before, again)| first_difference(&before, &again).ok()?).map(Box::new);
    if first.as_ref().is_some_and(|difference| difference.first.is_none()) {
        // The recorded run was stopped early, and is equal as far as it went.
        return Ok(Replay { report, comparison: Comparison::Nothing, changed, parting: None });
    }
    let comparison = Comparison::Different { recorded: summary.digest.clone(), first };
    Ok(Replay { report, comparison, changed, parting })
}

/// Runs the plan once more, so that the next run shows what persists in the process: `static`s and random
/// generators.
///
/// # Errors
/// If the plan has settings that the stack doesn't.
pub fn use_process(plan: &Plan, stack: &Arc<dyn Stack>) -> Result<(), ScenarioError> {
    let plan = Plan { seed: plan.seed.wrapping_add(1), ..plan.clone() };
    let limits = Limits { polls: Some(USED_POLLS), ..Limits::default() };
    world::run_within(&plan, stack.clone(), None, Vec::new(), limits)?;
    Ok(())
}

/// The first difference between two encoded histories, or `None`.
///
/// # Errors
/// If one isn't a history.
pub fn first_difference(one: &[u8], other: &[u8]) -> Result<Option<Difference>, Malformed> {
    let (mut one, mut other) = (history::read(one)?, history::read(other)?);
    let mut before = None;
    for equal in 0.. {
        let (first, second) = (one.next().transpose()?, other.next().transpose()?);
        if first != second {
            return Ok(Some(Difference { equal, before, first, second }));
        }
        if first.is_none() {
            return Ok(None);
        }
        before = first;
    }
    Ok(None)
}

/// An event on one line: time, node, name, fields.
pub fn line(event: &Event, plan: &Plan) -> String {
    let node = plan.nodes.get(event.node.0 as usize).map(|node| node.name.as_str());
    let node = if event.node == WORLD { Some("world") } else { node };
    let fields = event.fact.fields().into_iter().map(|(name, value)| format!(" {name}={value}"));
    let fields: String = fields.collect();
    format!("{} {} {}{fields}", duration_text::format(event.at_ns), node.unwrap_or("?"), event.fact.word())
}
