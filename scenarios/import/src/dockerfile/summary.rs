//! What the steps of a recipe come to: its commands, what the host skips, and its files.

use super::script::Script;
use super::steps::{Source, Step, is_tool};
use super::{Recipe, Stage, image_name};
use crate::files::{matching, within};
use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// The number of ignored files that are named.
const NAMES_SHOWN: usize = 3;

impl Recipe {
    /// Whether the stage `index` builds files for browsers, which no client of hogwash needs.
    pub(crate) fn is_for_browsers(&self, index: usize) -> bool {
        let is_node = |stage: &Stage| ["node", "bun"].contains(&image_name(&stage.base));
        let is_server =
            ["nginx", "nginx-unprivileged", "python", "golang"].contains(&image_name(&self.last().base));
        is_node(&self.stages[index]) && is_server
    }

    /// The steps of its last stage, and of each stage that one copies from, once.
    fn steps(&self) -> Vec<&Step> {
        let (mut steps, mut seen, mut open) = (Vec::new(), BTreeSet::new(), vec![self.last().steps.iter()]);
        while let Some(stage) = open.last_mut() {
            let Some(step) = stage.next() else {
                open.pop();
                continue;
            };
            steps.push(step);
            if let Step::Copy { from: Source::Stage(other), .. } = step
                && !self.is_for_browsers(*other)
                && seen.insert(*other)
            {
                open.push(self.stages[*other].steps.iter());
            }
        }
        steps
    }

    /// Whether a command or a path of its steps has `text`.
    pub(crate) fn mentions(&self, text: &str) -> bool {
        self.steps().into_iter().any(|step| match step {
            Step::Copy { target: own, .. } | Step::Folder(own) | Step::Skipped(own) => own.contains(text),
            Step::Script(script) => script.text.contains(text),
        })
    }

    fn scripts(&self) -> impl Iterator<Item = &Script> {
        self.steps()
            .into_iter()
            .filter_map(|step| if let Step::Script(script) = step { Some(script) } else { None })
    }

    /// The commands that a build on the host runs, and that `counts`; each once.
    fn commands(&self, counts: impl Fn(&[String]) -> bool) -> Vec<String> {
        let commands = self.scripts().flat_map(|script| &script.commands);
        distinct(commands.filter(|words| counts(words)).map(|words| words.join(" ")))
    }

    /// The commands that install or compile something.
    pub(crate) fn work(&self) -> Vec<String> {
        self.commands(is_tool)
    }

    /// Whether it installs or compiles anything.
    pub(crate) fn has_work(&self) -> bool {
        !self.work().is_empty()
    }

    /// The commands that change or write files, such as `chmod +x`.
    pub(crate) fn edits(&self) -> Vec<String> {
        let writes = self.scripts().flat_map(|script| script.writes.clone());
        let commands = self.commands(|words| !is_tool(words) && words[0] != "mkdir");
        commands.into_iter().chain(writes).collect()
    }

    /// Whether any of its commands must run.
    pub(crate) fn has_commands(&self) -> bool {
        self.has_work() || !self.edits().is_empty()
    }

    /// Whether the `--chmod` of a copy lets a file be executed that can't be on the host.
    pub(crate) fn changes_modes(&self) -> bool {
        self.steps().into_iter().any(|step| match step {
            Step::Copy { from: Source::Folder(folder), patterns, is_executable: true, .. } => patterns
                .iter()
                .flat_map(|pattern| matching(folder, pattern))
                .any(|path| self.has_plain_file(&path)),
            Step::Copy { is_executable, .. } => *is_executable,
            _ => false,
        })
    }

    /// Whether a file at or below `path` is copied, and can't be executed.
    fn has_plain_file(&self, path: &Path) -> bool {
        match path.symlink_metadata() {
            _ if self.ignored.has(path) => false,
            Ok(entry) if entry.is_dir() => matching(path, "*").iter().any(|inner| self.has_plain_file(inner)),
            entry => entry.is_ok_and(|entry| entry.mode() & 0o111 == 0),
        }
    }

    /// What its image has and the host lacks, but for its [work](Self::work). `built` has what a build has skipped, by script.
    pub(crate) fn skipped(&self, built: Option<&BTreeMap<String, Vec<String>>>) -> Vec<String> {
        let skipped = self.steps().into_iter().flat_map(|step| match step {
            Step::Skipped(command) => vec![command.clone()],
            Step::Script(script) => {
                built.and_then(|built| built.get(&script.text)).unwrap_or(&script.skipped).clone()
            }
            Step::Copy { from: Source::Stage(other), patterns, target, .. }
                if self.is_for_browsers(*other) =>
            {
                vec![format!("COPY --from={} {} {target}", self.stages[*other].name, patterns.join(" "))]
            }
            Step::Copy { .. } | Step::Folder(_) => Vec::new(),
        });
        // A build that has only copied files has run no script.
        let folders = self.commands(|words| words[0] == "mkdir" && built.is_none_or(BTreeMap::is_empty));
        let of_build = self.edits().into_iter().chain(self.not_ignored());
        distinct(skipped.chain(folders).chain(of_build.filter(|_| built.is_none())))
    }

    /// Names the files that are on a node without a build, although `.dockerignore` keeps them from the image.
    fn not_ignored(&self) -> Option<String> {
        let ignored = self.files().into_iter().flat_map(|(source, _)| self.ignored.below(&source));
        let names = distinct(
            ignored.filter_map(|path| Some(path.strip_prefix(&self.context).ok()?.display().to_string())),
        );
        let more = if names.len() > NAMES_SHOWN { " …" } else { "" };
        (!names.is_empty())
            .then(|| format!(".dockerignore ({}{more})", names[..names.len().min(NAMES_SHOWN)].join(", ")))
    }

    /// The files of the machine that it copies, with their places, without a build.
    pub(crate) fn files(&self) -> Vec<(PathBuf, String)> {
        let mut all = Vec::new();
        for index in 0..self.stages.len() {
            all.push(self.files_of(index, &all));
        }
        all.pop().unwrap_or_default()
    }

    /// Those of the stage `index`, given those of the `earlier` ones.
    fn files_of(&self, index: usize, earlier: &[Vec<(PathBuf, String)>]) -> Vec<(PathBuf, String)> {
        let mut files: Vec<(PathBuf, String)> = Vec::new();
        for step in &self.stages[index].steps {
            let Step::Copy { from, patterns, target, .. } = step else { continue };
            let find = |pattern: &String| match from {
                Source::Folder(folder) => matching(folder, pattern),
                Source::Stage(other) => {
                    let below = |(source, place): (PathBuf, String)| {
                        Some(matching(
                            &source,
                            Path::new(&within("/", pattern)).strip_prefix(place).ok()?.to_str()?,
                        ))
                    };
                    earlier[*other].iter().cloned().filter_map(below).flatten().collect()
                }
            };
            for path in patterns.iter().flat_map(find) {
                let is_in =
                    |(_, place): &(PathBuf, String)| Path::new(place).parent() == Some(Path::new(target));
                let is_folder = target.ends_with('/')
                    || target.ends_with(".d")
                    || files.iter().any(is_in)
                    || *target == self.stages[index].folder;
                let name = path.file_name().filter(|_| is_folder && !path.is_dir()).unwrap_or_default();
                let place = within(target, &name.to_string_lossy());
                // A folder has the files of it that were copied before.
                files.retain(|(known, at)| {
                    Path::new(at).strip_prefix(&place).map_or(true, |below| path.join(below) != *known)
                });
                files.push((path, place));
            }
        }
        files
    }
}

fn distinct(texts: impl Iterator<Item = String>) -> Vec<String> {
    let mut known = BTreeSet::new();
    texts.filter(|text| known.insert(text.clone())).collect()
}
