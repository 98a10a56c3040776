//! Builds a Dockerfile without containers: each stage is a folder, in which its [steps](crate::dockerfile::steps) run with this
//! machine's [shell] and [tools]. As with Docker, a step runs again only if it or an earlier one has changed.
#![expect(clippy::disallowed_methods, reason = "files are the machine's")]

mod confined;
mod shell;
pub(crate) mod tools;

use crate::dockerfile::Recipe;
use crate::dockerfile::script::Script;
use crate::dockerfile::steps::{Run, Source, Step, VENV, is_tool};
use crate::files::{matching, within};
use anyhow::{Context, Result, bail};
use sim::history::Digest;
use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use tools::Tools;

/// Folders of a repository that its builds make anew, or don't need.
const SKIPPED: [&str; 6] = [".git", "node_modules", ".venv", "venv", "__pycache__", "target"];

const SKIPPED_FILE: &str = "skipped.json";
/// Has the [content](Recipe::content) of a finished build.
const CONTENT_FILE: &str = "content";

/// A finished build.
pub(super) struct Built {
    /// What the image has beyond its base.
    pub(super) root: PathBuf,
    /// The folders with the programs that it installed.
    pub(super) path: String,
    /// The folder of its gems, if it has any.
    pub(super) gems: Option<PathBuf>,
    /// The commands that it has skipped, by script.
    pub(super) skipped: BTreeMap<String, Vec<String>>,
}

/// The folders of hogwash, which no build copies.
pub(super) struct Places {
    pub(super) store: PathBuf,
    /// It holds the builds. They have sources, `.env` and what was made of that, and people upload their stores.
    pub(super) cache: PathBuf,
}

pub(super) struct Build<'a> {
    recipe: &'a Recipe,
    folder: PathBuf,
    places: &'a Places,
    tools: Tools<'a>,
    /// The digests of the stages that are up to date.
    done: BTreeMap<usize, String>,
    /// Whether commands may run. Only the command line can say so: a repository or a restored cache may bring any folder.
    has_consent: bool,
}

impl<'a> Build<'a> {
    /// The build of `recipe` for `service`. Services with equal recipes share one.
    pub(super) fn new(
        recipe: &'a Recipe,
        places: &'a Places,
        service: &'a str,
        say: &'a dyn Fn(&str),
    ) -> Self {
        let digest = digest(&format!("{} {}", recipe.context.display(), recipe.identity));
        let name = super::role_name(&recipe.context.file_name().unwrap_or_default().to_string_lossy())
            .unwrap_or_default();
        let folder = places.cache.join("builds").join(format!("{name}-{}", &digest[..8]));
        Self {
            recipe,
            tools: Tools::new(&folder, recipe, service, say),
            folder,
            places,
            done: BTreeMap::new(),
            has_consent: false,
        }
    }

    fn content(&self) -> String {
        self.recipe.content(&[self.places.store.clone(), self.places.cache.clone()]).to_string()
    }

    /// A finished build of the same content, whichever folder its sources were in.
    pub(super) fn equal(self, service: &'a str, say: &'a dyn Fn(&str)) -> Option<Built> {
        let (content, mut all) = (self.content(), matching(&self.places.cache.join("builds"), "*"));
        // The build that is newest is that of the other version, if that is equal.
        all.sort_by_cached_key(|folder| {
            folder.join(CONTENT_FILE).metadata().and_then(|file| file.modified()).ok()
        });
        let folder = all
            .into_iter()
            .rfind(|folder| fs::read_to_string(folder.join(CONTENT_FILE)).is_ok_and(|own| own == content))?;
        Some(Self { tools: Tools::new(&folder, self.recipe, service, say), folder, ..self })
            .filter(Self::exists)
            .map(|build| build.built())
    }

    fn built(&self) -> Built {
        let (path, gems) = (self.tools.runtime_path(), self.tools.gems());
        Built { root: self.root(self.recipe.stages.len() - 1), path, gems, skipped: self.skipped() }
    }

    /// Whether it was begun before, in files and folders of its own.
    fn exists(&self) -> bool {
        self.root(self.recipe.stages.len() - 1).with_extension("steps").is_file() && !self.has_links()
    }

    /// Links in place of its files and folders would have it write elsewhere.
    fn has_links(&self) -> bool {
        matching(&self.folder, "stage-*").iter().chain([&self.folder]).any(|path| path.is_symlink())
    }

    /// Brings it up to date. Without consent it only copies files, and returns `None` if it has commands and was never begun.
    pub(super) fn run(mut self, has_consent: bool) -> Result<Option<Built>> {
        self.has_consent = has_consent;
        let may_copy = if self.recipe.has_commands() { self.exists() } else { !self.has_links() };
        if !has_consent && !may_copy {
            return Ok(None);
        }
        // Commands with different stores share it.
        let lock = self.folder.with_extension("lock");
        let lock = fs::create_dir_all(&self.folder)
            .and_then(|()| fs::OpenOptions::new().create(true).append(true).open(lock));
        let lock =
            lock.with_context(|| format!("`{}` can't be made: set XDG_CACHE_HOME", self.folder.display()))?;
        lock.lock()?;
        if has_consent && self.tools.has_other_python() {
            // Every step may have used it.
            fs::remove_dir_all(&self.folder)
                .with_context(|| format!("`{}` can't be removed", self.folder.display()))?;
        }
        let _ = fs::remove_file(self.folder.join(CONTENT_FILE));
        self.stage(self.recipe.stages.len() - 1)?;
        if has_consent {
            self.tools.finish()?;
        }
        fs::write(self.folder.join(CONTENT_FILE), self.content())?;
        Ok(Some(self.built()))
    }

    /// What the scripts have skipped when they last ran.
    fn skipped(&self) -> BTreeMap<String, Vec<String>> {
        serde_json::from_slice(&fs::read(self.folder.join(SKIPPED_FILE)).unwrap_or_default())
            .unwrap_or_default()
    }

    fn root(&self, stage: usize) -> PathBuf {
        self.folder.join(format!("stage-{stage}"))
    }

    /// Brings a stage up to date, and returns a digest of its steps and their inputs.
    fn stage(&mut self, index: usize) -> Result<String> {
        if let Some(digest) = self.done.get(&index) {
            return Ok(digest.clone());
        }
        let (root, recipe) = (self.root(index), self.recipe);
        fs::create_dir_all(&root).with_context(|| format!("`{}` can't be made", root.display()))?;
        let record = root.with_extension("steps");
        let before = fs::read_to_string(&record).unwrap_or_default();
        let (mut chain, mut steps) = (String::new(), String::new());
        // Images have these folders.
        let usual = ["/tmp", "/usr/local/bin"].map(|folder| placed(&root, folder));
        let only_copies = !self.has_consent && !recipe.has_commands();
        usual.iter().filter(|_| self.has_consent || only_copies).try_for_each(fs::create_dir_all)?;
        let all = &recipe.stages[index].steps;
        let mut copies = Copies::of(&root);
        for (number, step) in all.iter().enumerate() {
            let (inputs, files) = match step {
                Step::Skipped(_) => continue,
                Step::Script(script) if only_copies => {
                    make_folders(&root, script)?;
                    continue;
                }
                Step::Script(_) | Step::Folder(_) => (String::new(), Vec::new()),
                Step::Copy { from: Source::Stage(other), .. } if recipe.is_for_browsers(*other) => continue,
                Step::Copy { from: Source::Stage(other), patterns, .. } => (
                    self.stage(*other)?,
                    patterns.iter().flat_map(|pattern| matching(&self.root(*other), pattern)).collect(),
                ),
                Step::Copy { from: Source::Folder(folder), patterns, .. } => {
                    let files = patterns.iter().flat_map(|pattern| matching(folder, pattern));
                    let files: Vec<PathBuf> = files.filter(|file| !recipe.ignored.has(file)).collect();
                    (files.iter().map(|file| self.state(file)).collect(), files)
                }
            };
            chain = digest(&format!("{chain} {step:?} {inputs}"));
            let done = steps.len();
            steps.push_str(&format!("{chain}\n"));
            if before.starts_with(&steps) {
                continue;
            }
            if !self.has_consent && matches!(step, Step::Script(_)) {
                bail!(
                    "it has changed since its build, and only `--build` runs its commands on this host again"
                );
            }
            // Later steps are undone, even if this one fails.
            fs::write(&record, &steps[..done])?;
            copies.undo_from(number)?;
            match step {
                Step::Skipped(_) => {}
                Step::Folder(folder) => {
                    check_within(&root, &placed(&root, folder))?;
                    fs::create_dir_all(placed(&root, folder))?;
                }
                Step::Script(script) => {
                    let mut skipped = self.skipped();
                    skipped.insert(script.text.clone(), shell::run(self, &root, script)?);
                    fs::write(self.folder.join(SKIPPED_FILE), serde_json::to_string(&skipped)?)?;
                }
                Step::Copy { from, target, is_executable, .. } => files.iter().try_for_each(|file| {
                    copies.add(number, with_mode(self.copy_to(file, &root, target, from)?, *is_executable)?)
                })?,
            }
            fs::write(&record, &steps)?;
        }
        copies.undo_from(all.len())?;
        self.done.insert(index, chain.clone());
        Ok(chain)
    }

    /// Copies `file` to `target` in the stage at `root`, and returns the files that it has written.
    fn copy_to(&self, file: &Path, root: &Path, target: &str, from: &Source) -> Result<Vec<PathBuf>> {
        let place = placed(root, target);
        let is_into = (target.ends_with('/') || place.is_dir()) && !file.is_dir();
        let place = if is_into { place.join(file.file_name().unwrap_or_default()) } else { place };
        check_within(root, &place)?;
        let copied = self.copy(file, &place, matches!(from, Source::Folder(_)));
        copied.with_context(|| format!("`{}` can't be copied to `{}`", file.display(), place.display()))
    }

    /// The entries of a folder; of a repository's, only its sources.
    fn entries(&self, folder: &Path, is_repository: bool) -> Vec<PathBuf> {
        let entries = fs::read_dir(folder).into_iter().flatten().flatten();
        let is_source = |entry: &fs::DirEntry| {
            ![&self.places.store, &self.places.cache].contains(&&entry.path())
                && !self.recipe.ignored.has(&entry.path())
                && (!SKIPPED.iter().any(|name| entry.file_name() == *name) || entry.path().is_file())
        };
        let mut paths: Vec<PathBuf> =
            entries.filter(|entry| !is_repository || is_source(entry)).map(|entry| entry.path()).collect();
        paths.sort();
        paths
    }

    /// A text that changes with the sources at `path`.
    fn state(&self, path: &Path) -> String {
        match path.symlink_metadata() {
            Ok(file) if file.is_dir() => {
                digest(&self.entries(path, true).iter().map(|entry| self.state(entry)).collect::<String>())
            }
            Ok(file) => format!("{} {} {} {}\n", path.display(), file.len(), file.mtime(), file.mtime_nsec()),
            Err(_) => String::new(),
        }
    }

    /// Copies a file or folder, and returns the files that it has written.
    fn copy(&self, from: &Path, to: &Path, is_repository: bool) -> std::io::Result<Vec<PathBuf>> {
        let kind =
            if crate::files::is_lent(from) { from.metadata() } else { from.symlink_metadata() }?.file_type();
        // Nothing is written through a link, which may lead out of the build.
        if to.symlink_metadata().is_ok_and(|known| !known.is_dir()) {
            fs::remove_file(to)?;
        }
        if kind.is_dir() {
            fs::create_dir_all(to)?;
            let below = |entry: &PathBuf| {
                self.copy(entry, &to.join(entry.file_name().unwrap_or_default()), is_repository)
            };
            let copied: std::io::Result<Vec<_>> =
                self.entries(from, is_repository).iter().map(below).collect();
            return Ok(copied?.concat());
        }
        to.parent().map_or(Ok(()), fs::create_dir_all)?;
        if kind.is_symlink() {
            std::os::unix::fs::symlink(fs::read_link(from)?, to)?;
        } else if kind.is_file() {
            fs::copy(from, to)?;
        }
        Ok(vec![to.to_owned()])
    }

    /// Runs a command in the stage at `root`, where all its absolute paths lead. Returns what it prints.
    fn command(&self, run: &Run, root: &Path) -> Result<Vec<u8>> {
        let here = |path: &str| placed(root, &within(&run.folder, path));
        if let [program, folder] = &run.words[..]
            && program == VENV
        {
            // The build's one environment is always active, but scripts source this file.
            let script = here(&format!("{folder}/bin/activate"));
            check_within(root, &script)?;
            fs::create_dir_all(here(&format!("{folder}/bin")))?;
            let _ = fs::remove_file(&script);
            fs::write(script, "")?;
            return Ok(Vec::new());
        }
        let mut words = vec![run.words[0].clone()];
        // The source of a symbolic link counts from the link's own folder.
        let is_symbolic = run.words[0] == "ln" && run.words.iter().any(|word| word.starts_with("-s"));
        let is_from_folder = !is_tool(&run.words) && !is_symbolic;
        for (number, word) in run.words.iter().enumerate().skip(1) {
            let (flag, path) =
                word.split_once("=/").map_or(("", word.as_str()), |(flag, _)| word.split_at(flag.len() + 1));
            let is_script = is_expression(&run.words, number);
            let found =
                if path.contains('*') { matching(root, &within(&run.folder, path)) } else { Vec::new() };
            if !is_script && !found.is_empty() {
                words.extend(found.iter().map(|path| path.display().to_string()));
            } else if !is_script && (path.starts_with('/') || (is_from_folder && path.contains(".."))) {
                words.push(format!(
                    "{flag}{}{}",
                    here(path).display(),
                    if path.ends_with('/') { "/" } else { "" }
                ));
            } else {
                words.push(word.clone());
            }
        }
        // The base image may have the folder above.
        words.extend((words[0] == "mkdir").then(|| "-p".to_owned()));
        fs::create_dir_all(here("."))?;
        self.tools.run(run, words, root, &here("."))
    }
}

/// `files`, which anybody may execute afterwards if each `is_executable`. A link may lead out of the build, and stays as it is.
fn with_mode(files: Vec<PathBuf>, is_executable: bool) -> std::io::Result<Vec<PathBuf>> {
    for file in files.iter().filter(|file| is_executable && !file.is_symlink() && file.is_file()) {
        fs::set_permissions(file, PermissionsExt::from_mode(file.metadata()?.mode() | 0o111))?;
    }
    Ok(files)
}

/// The files that the steps of a stage have copied, so that a deleted source leaves the build.
struct Copies<'a> {
    root: &'a Path,
    /// The number of the first step that has copied each.
    steps: BTreeMap<String, usize>,
}

impl<'a> Copies<'a> {
    fn of(root: &'a Path) -> Self {
        let text = fs::read_to_string(root.with_extension("copies")).unwrap_or_default();
        Self { root, steps: serde_json::from_str(&text).unwrap_or_default() }
    }

    fn add(&mut self, step: usize, files: Vec<PathBuf>) -> Result<()> {
        for file in files.iter().filter_map(|file| file.strip_prefix(self.root).ok()) {
            self.steps.entry(file.display().to_string()).or_insert(step);
        }
        self.save()
    }

    /// Removes the files of the steps from `first` on.
    fn undo_from(&mut self, first: usize) -> Result<()> {
        for (file, _) in self.steps.iter().filter(|(_, step)| **step >= first) {
            let place = placed(self.root, &within("/", file));
            // A later command may have moved it.
            if check_within(self.root, &place).is_ok()
                && place.symlink_metadata().is_ok_and(|file| !file.is_dir())
            {
                fs::remove_file(&place)?;
            }
        }
        self.steps.retain(|_, step| *step < first);
        self.save()
    }

    fn save(&self) -> Result<()> {
        Ok(fs::write(self.root.with_extension("copies"), serde_json::to_string(&self.steps)?)?)
    }
}

/// Whether word `number` of a command is a script of `sed` or a pattern of `grep`, and not a file.
fn is_expression(words: &[String], number: usize) -> bool {
    let is_flag = |word: &String| word == "-e" || word == "--expression";
    let is_first = || words[1..number].iter().all(|word| word.starts_with('-'));
    let is_attached =
        |word: &String| word.starts_with("--expression=") || word.len() > 2 && word.starts_with("-e");
    let has_flag = words.iter().any(|word| is_flag(word) || is_attached(word));
    ["sed", "grep"].contains(&words[0].as_str())
        && if has_flag { is_flag(&words[number - 1]) || is_attached(&words[number]) } else { is_first() }
}

/// Makes the folders of a script that has only `mkdir`, without running it. Later copies go into them.
fn make_folders(root: &Path, script: &Script) -> Result<()> {
    let words = script.commands.iter().flat_map(|words| &words[1..]);
    for word in
        words.filter(|word| !word.starts_with('-') && !word.contains(['$', '{', '*']) && !word.contains(".."))
    {
        let folder = placed(root, &Path::new(&script.folder).join(word).to_string_lossy());
        check_within(root, &folder)?;
        fs::create_dir_all(folder)?;
    }
    Ok(())
}

/// Refuses a `place` whose folder is outside the stage at `root`, because a link leads there.
fn check_within(root: &Path, place: &Path) -> Result<()> {
    let folder =
        place.ancestors().skip(usize::from(place != root)).find_map(|above| above.canonicalize().ok());
    if !folder.is_some_and(|folder| root.canonicalize().is_ok_and(|root| folder.starts_with(root))) {
        bail!(
            "`{}` is behind a link that leads out of the build: replace the link by a folder",
            place.display()
        );
    }
    Ok(())
}

/// The place of the absolute path `path` in the stage at `root`.
fn placed(root: &Path, path: &str) -> PathBuf {
    root.join(path.trim_matches('/'))
}

fn digest(text: &str) -> String {
    Digest::of(text.as_bytes()).to_string()
}

#[cfg(test)]
mod tests;
