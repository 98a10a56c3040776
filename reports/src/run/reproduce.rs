//! The command that reproduces a run on any machine, from scenario, variant, seed and settings.
#![expect(clippy::disallowed_methods, reason = "runs are kept on the machine's disk")]

use crate::program::Program;
use crate::run::conclusion::COLUMNS;
use scenarios::explain::WithoutVariant;
use scenarios::fuzz::Run;
use scenarios::shrink::Shrunk;
use scenarios::store::{Provenance, Store, StoredRun};
use scenarios::{library, plan_file, planner};
use serde::{Deserialize, Serialize};
use sim::plan::Plan;
use sim::stack::Stack;
use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

/// A command that needs no stored run: `run SCENARIO --variant V --seed N --set K=V --commit HASH`.
#[derive(Clone, Debug)]
pub(crate) struct Rerun {
    call: String,
    /// `run` or `shrink`, which take the same arguments.
    verb: &'static str,
    /// The scenario's name, or its file.
    scenario: String,
    variant: Option<String>,
    seed: u64,
    set: Vec<(String, String)>,
    /// The flags of a compose file, each after a space.
    system: String,
    /// The commit that it depends on, if any.
    commit: Option<String>,
}

impl fmt::Display for Rerun {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} {} {}", self.call, self.verb, operand(&self.scenario))?;
        if let Some(variant) = &self.variant {
            write!(formatter, " --variant {}", quoted(variant))?;
        }
        if self.seed != 0 {
            write!(formatter, " --seed {}", self.seed)?;
        }
        for (name, value) in &self.set {
            write!(formatter, " --set {}", quoted(&format!("{name}={value}")))?;
        }
        formatter.write_str(&self.system)?;
        self.commit.iter().try_for_each(|commit| write!(formatter, " --commit {commit}"))
    }
}

/// How a batch was started, so that each of its runs has a command even without its folder.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", default)]
pub(crate) struct Started {
    /// Scenario files by the scenario's name, without the built-in ones.
    pub(crate) files: BTreeMap<String, String>,
    /// Settings from the command line.
    pub(crate) set: Vec<(String, String)>,
    /// The first seed, if it was taken from a commit.
    pub(crate) seed_of_commit: Option<u64>,
    /// The commit of the folder.
    pub(crate) commit: Option<String>,
    /// Whether its scenarios leave kinds of faults open.
    pub(crate) open: bool,
    /// Regressions that couldn't be read, and why.
    pub(crate) unreadable: Vec<(String, String)>,
    /// The arguments of the whole batch.
    pub(crate) arguments: Vec<String>,
    /// The command of its test program, if it has one.
    pub(crate) program: Vec<String>,
    /// The flags of its compose files, each after a space.
    pub(crate) system: String,
    /// Its known failures.
    pub(crate) baseline: crate::baseline::Baseline,
}

impl Started {
    /// The file that `merge` finds it in.
    fn path(store: &Store, batch: &str) -> PathBuf {
        store.folder().join(".fuzz").join(format!("{batch}.started.json"))
    }

    /// Saves it beside the batch's journal. Reports work without it.
    pub(crate) fn keep(&self, store: &Store, batch: &str) {
        let text = serde_json::to_string(self).expect("texts and numbers are JSON");
        let _ = std::fs::create_dir_all(store.folder().join(".fuzz"));
        let _ = std::fs::write(Self::path(store, batch), text);
    }

    /// How the batch in `stores` was started whose name begins with `batch`, or the only one.
    pub(crate) fn find(stores: &[Store], batch: Option<&str>) -> Self {
        let files = stores.iter().filter_map(|store| store.folder().join(".fuzz").read_dir().ok()).flatten();
        let mut paths: Vec<PathBuf> = files.flatten().map(|file| file.path()).collect();
        paths.retain(|path| {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            name.ends_with(".started.json") && batch.is_none_or(|batch| name.starts_with(batch))
        });
        paths.sort();
        let read = |path: &PathBuf| serde_json::from_str::<Self>(&std::fs::read_to_string(path).ok()?).ok();
        paths.iter().find_map(read).unwrap_or_default()
    }

    /// The command that repeats `run`, whose plan may be stored in `plan`.
    pub(crate) fn command(&self, call: &str, run: &Run, plan: Option<&str>) -> String {
        if is_file(&run.scenario) {
            return format!("{call} replay {}", operand(&run.scenario));
        }
        if run.guided || run.strike.is_some() {
            // Its seed doesn't give its plan.
            let stored = plan.map(Path::new).filter(|plan| plan.is_file()).and_then(Path::parent);
            let plan = stored.or_else(|| run.strike.as_ref()?.plan.as_deref().map(Path::new));
            let folder = plan.map(|path| format!("replay {}", operand(&path.display().to_string())));
            let words: Vec<String> = self.arguments.iter().map(|word| quoted(word)).collect();
            return format!("{call} {}", folder.unwrap_or_else(|| words.join(" ")));
        }
        if !self.program.is_empty() {
            // Its scenario is only in the store.
            let set =
                self.set.iter().map(|(name, value)| format!(" --set {}", quoted(&format!("{name}={value}"))));
            let (set, words) =
                (String::from_iter(set), Vec::from_iter(self.program.iter().map(|word| quoted(word))));
            return format!("{call} fuzz --base {} --seeds 1{set} -- {}", run.seed, words.join(" "));
        }
        let scenario = self.files.get(&run.scenario).unwrap_or(&run.scenario).clone();
        let commit = self.commit.clone().filter(|_| depends_on_commit(call, &scenario));
        let (call, variant, set) = (call.to_owned(), run.variant.clone(), self.set.clone());
        let system = if crate::compose::is_file(&scenario) { self.system.clone() } else { String::new() };
        Rerun { call, verb: "run", scenario, variant, seed: run.seed, set, system, commit }.to_string()
    }
}

/// A name or a path as a word of a command, where it must not look like a flag.
fn operand(path: &str) -> String {
    if path.starts_with('-') { quoted(&format!("./{path}")) } else { quoted(path) }
}

/// Whether a scenario's name is a file: regressions are called by theirs.
pub(crate) fn is_file(name: &str) -> bool {
    Path::new(name).extension().is_some_and(|extension| extension == "toml")
}

/// Scenario files, and a program built here, change with the commit. An installed program contains its scenarios.
fn depends_on_commit(call: &str, scenario: &str) -> bool {
    call.starts_with("cargo") || is_file(scenario)
}

/// How to reproduce a run.
#[derive(Clone, Debug)]
pub(crate) struct Reproduce {
    /// The portable command; `None` for a plan that was shrunk, edited or derived from others.
    pub(crate) anywhere: Option<Rerun>,
    /// The command that replays the stored plan.
    pub(crate) here: Option<String>,
}

impl Reproduce {
    /// For a run of `plan`, which was drawn from the scenario `origin` (a file, or the name of a built-in one) and is stored in
    /// `stored`. `call` is the command that runs this program.
    pub(crate) fn of(
        program: &Program,
        plan: &Plan,
        origin: Option<&str>,
        stored: Option<&StoredRun>,
    ) -> Self {
        Self::by(&program.call(), program.stack.as_ref(), plan, origin, stored)
    }

    /// Like [`Reproduce::of`], with the command `call`.
    pub(crate) fn by(
        call: &str,
        stack: &dyn Stack,
        plan: &Plan,
        origin: Option<&str>,
        stored: Option<&StoredRun>,
    ) -> Self {
        let kept = stored.and_then(self::origin);
        let origin = origin.or(kept.as_deref());
        if let (Some(origin), Some(stored)) = (origin, stored) {
            keep_origin(origin, stored);
        }
        let anywhere = rerun(call, plan, origin, stack);
        let replay = |path: PathBuf| format!("{call} replay {}", quoted(&path.display().to_string()));
        // A committed regression is on every machine. A stored run isn't, but can be found from any folder.
        let committed = if anywhere.is_none() { committed(plan) } else { None };
        let folder =
            |stored: &StoredRun| std::path::absolute(&stored.folder).unwrap_or(stored.folder.clone());
        let here = committed.or_else(|| stored.map(folder)).map(replay);
        Self { anywhere, here }
    }

    /// With the plan file `path`, if nothing else gives the run.
    pub(crate) fn or_replay(self, program: &Program, path: &str) -> Self {
        let given = || format!("{} replay {}", program.call(), operand(path));
        Self { here: Some(self.here.unwrap_or_else(given)), ..self }
    }

    /// The command to copy.
    pub(crate) fn line(&self) -> String {
        let anywhere = self.anywhere.as_ref().map(Rerun::to_string);
        anywhere.or_else(|| self.here.clone()).unwrap_or_default()
    }

    /// The command that shrinks the run: on any machine if possible.
    pub(crate) fn minimize(&self) -> Option<String> {
        let anywhere = self.anywhere.clone().map(|run| Rerun { verb: "shrink", ..run }.to_string());
        anywhere.or_else(|| Some(self.here.as_ref()?.replacen(" replay ", " shrink ", 1)))
    }
}

/// File in a run's folder with the path of its scenario file.
const ORIGIN: &str = "scenario.txt";

/// The scenario file of a stored run; `None` for built-in scenarios.
pub(crate) fn origin(stored: &StoredRun) -> Option<String> {
    let text = std::fs::read_to_string(stored.folder.join(ORIGIN)).ok()?;
    // A full disk leaves an incomplete line.
    text.strip_suffix('\n').map(str::to_owned)
}

/// Saves the path of the scenario file, because a plan has only the scenario's name. Reports work without it.
pub(crate) fn keep_origin(origin: &str, stored: &StoredRun) {
    let built_in = library::file(origin).is_some();
    if !built_in && self::origin(stored).is_none() {
        let _ = std::fs::write(stored.folder.join(ORIGIN), format!("{origin}\n"));
    }
}

/// The committed regression with exactly this plan.
fn committed(plan: &Plan) -> Option<PathBuf> {
    let files = Path::new(library::REGRESSIONS).read_dir().ok()?.flatten().map(|file| file.path());
    let mut files: Vec<PathBuf> = files.filter(|path| is_file(&path.display().to_string())).collect();
    files.sort();
    // What the file says beyond its first comment is the plan as written.
    let text = plan_file::write(plan);
    files.into_iter().find(|path| std::fs::read_to_string(path).is_ok_and(|file| file.ends_with(&text)))
}

/// The portable command for `plan`, if scenario, variant, seed and settings give exactly that plan.
fn rerun(call: &str, plan: &Plan, origin: Option<&str>, stack: &dyn Stack) -> Option<Rerun> {
    let plan = &sim::host::unpin(plan);
    let name = origin.unwrap_or(&plan.scenario);
    let scenario = library::find(name, stack).ok()?;
    let variant = plan.variant.as_deref();
    let draw = |set: &[(String, String)]| planner::plan(&scenario, stack, variant, plan.seed, set).ok();
    let set = settings_beside(plan, &draw(&[])?);
    if draw(&set)? != *plan {
        return None;
    }
    let commit = commit().filter(|_| depends_on_commit(call, name)).map(str::to_owned);
    let (call, scenario, variant) = (call.to_owned(), name.to_owned(), plan.variant.clone());
    Some(Rerun { call, verb: "run", scenario, variant, seed: plan.seed, set, system: String::new(), commit })
}

pub(crate) use sim::text::quoted;

/// The variant of a plan, and the plan without it.
pub(crate) struct VariantOf {
    plan: Plan,
    why: String,
    pub(crate) base: Plan,
}

impl VariantOf {
    /// `None` without a variant, or if `origin` (a file, or the name of a built-in scenario) no longer gives this plan.
    pub(crate) fn plan(program: &Program, plan: &Plan, origin: Option<&str>) -> Option<Self> {
        let (stack, name) = (program.stack.as_ref(), plan.variant.as_deref()?);
        let scenario = library::find(origin.unwrap_or(&plan.scenario), stack).ok()?;
        let draw =
            |variant, set: &[(String, String)]| planner::plan(&scenario, stack, variant, plan.seed, set).ok();
        let unpinned = sim::host::unpin(plan);
        let set = settings_beside(&unpinned, &draw(Some(name), &[])?);
        if draw(Some(name), &set)? != unpinned {
            return None;
        }
        let why = scenario.variant(name)?.why.clone();
        let mut base = draw(None, &set)?;
        // On the same host.
        base.settings.extend(settings_beside(plan, &unpinned));
        Some(Self { plan: plan.clone(), why, base })
    }

    /// What is left of its changes in `shrunk`, and whether the law holds without it.
    pub(crate) fn effect(&self, program: &Program, shrunk: &Shrunk) -> WithoutVariant {
        WithoutVariant::left_in(shrunk, &self.plan, &self.base, &self.why, program.stack.as_ref())
    }
}

/// The settings of `plan` that `drawn` doesn't have: those of the command line.
fn settings_beside(plan: &Plan, drawn: &Plan) -> Vec<(String, String)> {
    let differs = |(name, value): &(&String, &String)| drawn.settings.get(*name) != Some(*value);
    plan.settings.iter().filter(differs).map(|(name, value)| (name.clone(), value.clone())).collect()
}

/// The version of hogwash that made a run.
pub(crate) fn holds_for(provenance: &Provenance) -> String {
    format!("hogwash {}", provenance.hogwash)
}

/// The commit of the current folder, if it is a repository.
pub(crate) fn commit() -> Option<&'static str> {
    static COMMIT: OnceLock<Option<String>> = OnceLock::new();
    let ask = || {
        let describe = ["describe", "--always", "--dirty", "--abbrev=12", "--exclude=*"];
        let output = Command::new("git").args(describe).output().ok()?;
        let text = String::from_utf8(output.status.success().then_some(output.stdout)?).ok()?;
        Some(text.trim().to_owned()).filter(|text| !text.is_empty())
    };
    COMMIT.get_or_init(ask).as_deref()
}

/// Why a command from the commit `written` may give another run here; `None` if it can't.
pub(crate) fn other_commit(written: &str) -> Option<String> {
    let clean = |commit: &str| commit.trim_end_matches("-dirty").to_owned();
    let (here, there) = (commit()?, clean(written));
    if clean(here).starts_with(&there) || there.starts_with(&clean(here)) {
        return None;
    }
    Some(format!("this command is for commit {there}, but this folder is at {here}: the run may differ"))
}

/// A label and a command, which is split into several shell lines if it is long.
pub(crate) fn pasted(label: &str, command: &str) -> String {
    let mut text = label.to_owned();
    let mut column = label.chars().count();
    for (index, part) in flags(command).into_iter().enumerate() {
        let part = format!(" {part}");
        let length = part.chars().count();
        // Space for the backslash at the end.
        if index > 0 && column + length + 2 > COLUMNS {
            text.push_str(" \\\n ");
            column = 1;
        }
        column += length;
        text.push_str(&part);
    }
    text
}

/// `command`, split before each flag. Not within quotation marks, where a backslash doesn't continue a line.
fn flags(command: &str) -> Vec<&str> {
    let (mut parts, mut from, mut is_quoted, mut is_escaped) = (Vec::new(), 0, false, false);
    for (at, letter) in command.char_indices() {
        if !is_quoted && command[at..].starts_with(" --") {
            parts.push(&command[from..at]);
            from = at + 1;
        }
        is_quoted ^= letter == '\'' && !is_escaped;
        is_escaped = letter == '\\' && !is_quoted;
    }
    parts.push(&command[from..]);
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_command_goes_on_with_its_next_flag() {
        assert_eq!(pasted("Minimize:", "hogwash shrink 1f2e"), "Minimize: hogwash shrink 1f2e");
        let command = format!("hogwash run a/b --variant {} --seed 7 --commit 20cd4d1", "v".repeat(40));
        let text = pasted("Reproduce with:", &command);
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(lines.len(), 2, "{text}");
        assert!(lines.iter().all(|line| line.chars().count() <= COLUMNS), "{text}");
        assert_eq!(lines[1], "  --commit 20cd4d1", "{text}");
        assert_eq!(text.replace(" \\\n ", ""), format!("Reproduce with: {command}"));
    }

    #[test]
    fn no_line_ends_within_quotation_marks() {
        let set = quoted(&format!("redis.run=it's {} --appendonly no --port 80", "r".repeat(80)));
        let text = pasted("Reproduce with:", &format!("hogwash run a.toml --set {set} --seed 7"));
        assert!(text.contains(&set) && text.ends_with("\n  --seed 7"), "{text}");
    }
}
