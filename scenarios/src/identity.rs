//! What a result belongs to besides its plan: the programs, files and folders of the host that its run has used.
//!
//! Batches, sweeps and reviews write these [`Input`]s beside their results. They continue only while none has [`changed`], and shards
//! are merged only without a [`difference`]. What is in the current folder is named from there, so a checkout may be anywhere.
//!
//! A batch also repeats one of its runs before it continues, since it doesn't see every file that a program opens by an
//! absolute path.

use crate::error::ScenarioError;
use crate::runner::RunReport;
use crate::store::{self, Stamp};
use serde::{Deserialize, Serialize};
use sim::plan::Plan;
use sim::secrets::{Secrets, reference};
use sim::suite::Runner;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// What separates a path from the rest of a setting.
const AROUND_PATHS: [char; 10] = [' ', '\t', '\n', '\'', '"', '=', ':', ',', ';', '@'];
/// Where a setting's path means a file of the node, whatever the host has there.
const OF_NODES: [&str; 4] = ["/proc", "/run", "/sys", "/var/log"];

/// One thing that a run has used, as it was then.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Input(Kind, String, String);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Kind {
    /// The content of what the `PATH` has under a name.
    Command,
    /// The content of a file that can be executed, and of any other.
    Program,
    File,
    /// The names in a folder.
    Folder,
    /// Where a link leads.
    Link,
}

/// A line of a journal with inputs of the results that follow.
#[derive(Serialize, Deserialize)]
#[non_exhaustive]
pub struct Line {
    /// Those that the journal didn't have yet.
    pub inputs: Vec<Input>,
}

impl Input {
    fn now(kind: Kind, name: String) -> Self {
        let path =
            if kind == Kind::Command { on_path(&name).unwrap_or_default() } else { PathBuf::from(&name) };
        let state = match kind {
            Kind::Command | Kind::Program | Kind::File => {
                format!("{} {}", store::digest(&path), path.metadata().map_or(0, |file| file.len()))
            }
            Kind::Folder => listing(&path),
            Kind::Link => {
                path.read_link().map(|target| without_place(&target.to_string_lossy())).unwrap_or_default()
            }
        };
        Self(kind, name, state)
    }

    fn words(&self) -> String {
        format!("{}`{}`", if self.0 == Kind::Folder { "the folder " } else { "" }, self.1)
    }
}

/// One of `inputs` that isn't as it was, in words.
pub fn changed<'a>(inputs: impl IntoIterator<Item = &'a Input>) -> Option<String> {
    let mut sorted = BTreeSet::from_iter(inputs).into_iter();
    sorted.find(|input| **input != Input::now(input.0, input.1.clone())).map(Input::words)
}

/// What two shards have both used, each with another content, in words. Hosts may reach the same files through other links.
pub fn difference(one: &[Input], other: &[Input]) -> Option<String> {
    fn states(all: &[Input]) -> BTreeMap<(Kind, &str), (BTreeSet<&str>, &Input)> {
        let mut states = BTreeMap::new();
        for input @ Input(kind, name, state) in all.iter().filter(|input| input.0 != Kind::Link) {
            // A program outside the checkout may be installed elsewhere.
            let is_installed = *kind == Kind::Program && name.starts_with('/');
            let name = if is_installed { name.rsplit('/').next().unwrap_or_default() } else { name };
            states.entry((*kind, name)).or_insert((BTreeSet::new(), input)).0.insert(state.as_str());
        }
        states
    }
    let other = states(other);
    let differs =
        |key, own: &BTreeSet<&str>| other.get(key).is_some_and(|(theirs, _)| own.is_disjoint(theirs));
    states(one).iter().find(|(key, (own, _))| differs(key, own)).map(|(_, (_, input))| input.words())
}

/// The inputs of the runs of one command.
#[derive(Default)]
#[non_exhaustive]
pub struct Inputs {
    /// In the order in which they were first used.
    all: Vec<Input>,
    /// `None` once a file has changed: one change is enough to make its results stale.
    stamps: BTreeMap<PathBuf, Option<Stamp>>,
    names: BTreeSet<PathBuf>,
    /// A program that has changed meanwhile.
    replaced: Option<String>,
}

impl Inputs {
    /// Adds those of a run that has just ended.
    pub fn add(&mut self, report: &RunReport) {
        for path in report.coverage.files.iter().cloned().chain(named_files(&report.plan)) {
            self.add_file(path);
        }
        for path in &report.coverage.names {
            let name = self.names.insert(path.clone()).then(|| name_of(path));
            // Logs and reports come and go in the current folder.
            let name = name.filter(|name| name != ".");
            let kind = || if path.is_symlink() { Kind::Link } else { Kind::Folder };
            self.all.extend(name.map(|name| Input::now(kind(), name)));
        }
    }

    fn add_file(&mut self, path: PathBuf) {
        let (stamp, known) = (Stamp::of(&path), self.stamps.get(&path).copied());
        if known.is_some_and(|known| known.is_none_or(|known| known == stamp)) {
            return;
        }
        let kind = if is_program(&path) { Kind::Program } else { Kind::File };
        let input = Input::now(kind, name_of(&path));
        let is_changed = known.is_some() && !self.all.contains(&input);
        if is_changed && kind == Kind::Program {
            self.replaced.get_or_insert_with(|| input.1.clone());
        } else if is_changed || known.is_none() {
            let name = path.file_name().and_then(|name| name.to_str()).filter(|_| kind == Kind::Program);
            let is_found = |name: &&str| {
                on_path(name).and_then(|found| found.canonicalize().ok()) == path.canonicalize().ok()
            };
            self.all.extend(name.filter(is_found).map(|name| Input::now(Kind::Command, name.to_owned())));
            self.all.push(input);
        }
        self.stamps.insert(path, (!is_changed).then_some(stamp));
    }

    /// The line for a journal that has the first `written` of them, if there are more. It then has all.
    pub fn line(&self, written: &mut usize) -> Option<Line> {
        let new = self.all.get(std::mem::replace(written, self.all.len())..)?;
        (!new.is_empty()).then(|| Line { inputs: new.to_vec() })
    }

    /// # Errors
    /// If a program has changed between two runs, so that their results don't belong together.
    pub fn check(&self) -> Result<(), ScenarioError> {
        let reason = "it has changed between two runs; the same command begins anew".to_owned();
        self.replaced.clone().map_or(Ok(()), |path| Err(ScenarioError::File { what: "use", path, reason }))
    }
}

/// `text` without the place of the current folder.
pub(crate) fn without_place(text: &str) -> String {
    let here = std::env::current_dir().ok().filter(|here| here.parent().is_some());
    here.map_or_else(|| text.to_owned(), |here| text.replace(&*here.to_string_lossy(), "."))
}

/// Removes the variables that a suite has of its shell by their names alone, and its date. Each shard has a shell of its own, with its
/// number, and may begin on another day.
pub(crate) fn without_shell(settings: &mut BTreeMap<String, String>, secrets: &mut Secrets) {
    let is_of_suite =
        |name: &&String| name.strip_suffix(".env").is_some_and(|role| Runner::of(settings, role).is_some());
    for name in Vec::from_iter(settings.keys().filter(is_of_suite).cloned()) {
        let mut words = shell_words::split(&settings[&name]).unwrap_or_default();
        secrets.retain(|name, secret| {
            let word = format!("{}={}", secret.variable.as_ref().unwrap_or(name), reference(name));
            words.extract_if(.., |own| *own == word).count() == 0
        });
        settings.insert(name, shell_words::join(words));
        settings.remove(crate::planner::START_DATE);
    }
}

/// `path` from the current folder, if it is in there.
fn name_of(path: &Path) -> String {
    let whole = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let here = std::env::current_dir().unwrap_or_default();
    let name = whole.strip_prefix(here).map_or(whole.clone(), |below| Path::new(".").join(below));
    PathBuf::from_iter(name.components()).display().to_string()
}

/// The files that the settings of programs name. Their run doesn't note those that a program opens without hogwash's help.
fn named_files(plan: &Plan) -> BTreeSet<PathBuf> {
    let has_programs = sim::stack::program_roles(&plan.settings).next().is_some();
    let words = plan.settings.values().filter(|_| has_programs).flat_map(|value| value.split(AROUND_PATHS));
    let paths = words.filter(|word| word.contains(['/', '.'])).map(PathBuf::from);
    paths.filter(|path| !OF_NODES.iter().any(|folder| path.starts_with(folder)) && path.is_file()).collect()
}

/// A digest of the names in `folder`, without those that tools add by themselves.
fn listing(folder: &Path) -> String {
    let paths = folder.read_dir().into_iter().flatten().flatten().map(|entry| entry.path());
    let names = paths.filter(|path| !sim::host::is_own_folder(path));
    let names = names.filter_map(|path| Some(path.file_name()?.to_string_lossy().into_owned()));
    let names = BTreeSet::from_iter(names.filter(|name| !name.starts_with('.') && name != "__pycache__"));
    blake3::hash(Vec::from_iter(names).join("/").as_bytes()).to_hex()[..16].to_owned()
}

fn on_path(name: &str) -> Option<PathBuf> {
    std::env::split_paths(&sim::host::path()).map(|folder| folder.join(name)).find(|path| is_program(path))
}

#[cfg(unix)]
fn is_program(path: &Path) -> bool {
    use std::os::unix::fs::MetadataExt;
    path.metadata().is_ok_and(|file| file.is_file() && file.mode() & 0o111 != 0)
}

#[cfg(not(unix))]
fn is_program(_: &Path) -> bool {
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shards_differ_only_in_what_both_have_used() {
        let input = |kind, name: &str, state: &str| Input(kind, name.to_owned(), state.to_owned());
        let one = [
            input(Kind::Program, "/ci/1/etcd", "a"),
            input(Kind::File, "./a/main.py", "b"),
            input(Kind::Link, "/bin/sh", "dash"),
        ];
        let same = [
            input(Kind::Program, "/ci/2/etcd", "a"),
            input(Kind::File, "./b/main.py", "c"),
            input(Kind::Link, "/bin/sh", "/bin/dash"),
        ];
        assert_eq!(difference(&one, &same), None);
        assert_eq!(difference(&one, &[input(Kind::Program, "/ci/2/etcd", "z")]).unwrap(), "`/ci/1/etcd`");
        assert_eq!(difference(&one, &[input(Kind::File, "./a/main.py", "z")]).unwrap(), "`./a/main.py`");
    }
}
