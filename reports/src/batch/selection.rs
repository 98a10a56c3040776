//! The scenarios of a batch: built-in ones, files, folders and patterns, and the regressions beside them.

use crate::compose;
use anyhow::{Context as _, Result, bail};
use scenarios::scenario::Scenario;
use scenarios::store::{Store, StoredRun};
use scenarios::{ScenarioError, library, plan_file};
use sim::plan::Plan;
use sim::stack::Stack;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// What a batch runs.
#[derive(Default)]
pub(crate) struct Selection {
    pub(crate) scenarios: Vec<Scenario>,
    /// Their files by the scenario's name, without the built-in ones.
    pub(crate) files: BTreeMap<String, String>,
    /// Plans with the paths of their files.
    pub(crate) regressions: Vec<(String, Plan)>,
    /// Regressions that can't be read, and why.
    pub(crate) unreadable: Vec<(String, String)>,
}

/// What a file in a folder is.
enum Sort {
    Scenario,
    Plan,
    /// Another program's file, such as `Cargo.toml`.
    Other,
}

/// The scenarios that `wanted` names, or all built-in ones, without those that `excluded` names.
/// `import` reads a compose file.
pub(crate) fn select(
    stack: &dyn Stack,
    wanted: &[String],
    excluded: &[String],
    import: impl Fn(&str) -> Result<Scenario>,
) -> Result<Selection> {
    let mut selection = Selection::default();
    let is_out = |name: &str| excluded.iter().any(|pattern| is_within(pattern, name));
    if wanted.is_empty() {
        selection.scenarios = library::of_batches(stack)?;
        selection.scenarios.retain(|scenario| !is_out(&scenario.name));
    }
    let mut plans = toml_files(Path::new(library::REGRESSIONS))?;
    if wanted.is_empty() && plans.is_empty() {
        library::require_service(stack, "`fuzz` without scenario files")?;
    }
    let mut taken = BTreeSet::new();
    for word in wanted.iter().filter(|word| compose::is_file(word) && !is_out(word)) {
        selection.add(import(word)?, Some(word.clone()))?;
    }
    for word in wanted.iter().filter(|word| !compose::is_file(word)) {
        let (names, files) = found(word)?;
        for name in names.into_iter().filter(|name| !is_out(name)) {
            selection.add(library::find(&name, stack)?, None)?;
        }
        for (path, is_named) in files {
            let text = path.display().to_string();
            if is_out(&text) || !taken.insert(path.clone()) {
                continue;
            }
            match if is_named { sort(&path)?.named() } else { sort(&path)? } {
                Sort::Scenario => {
                    let scenario = library::find(&text, stack)?;
                    if !is_out(&scenario.name) {
                        selection.add(scenario, Some(text))?;
                    }
                }
                Sort::Plan => plans.push(path),
                Sort::Other => {}
            }
        }
    }
    plans.retain(|path| !is_out(&path.display().to_string()));
    plans.sort();
    plans.dedup();
    for path in plans {
        let name = path.display().to_string();
        match regression(&path, stack) {
            Ok(Some(plan)) => selection.regressions.push((name, plan)),
            Ok(None) => {}
            Err(error) => selection.unreadable.push((name, error.to_string())),
        }
    }
    if selection.scenarios.is_empty()
        && !(wanted.is_empty() && excluded.is_empty())
        && selection.regressions.is_empty()
    {
        bail!(
            "no scenario is left: `hogwash list` shows the built-in ones; a folder needs .toml files with `[nodes]`"
        );
    }
    crate::needs::require(&selection.scenarios)?;
    Ok(selection)
}

/// The plan files and stored runs that `wanted` names, with the plans in its folders.
pub(crate) fn plans(wanted: &[String]) -> Result<Vec<String>> {
    let mut plans = Vec::new();
    for word in wanted {
        if is_scenario(word) {
            bail!(
                "`{word}` is a scenario, and `--around` needs the plan of a failure: `run` or `shrink` its seed, and give `latest`"
            );
        }
        let mut files = toml_files(Path::new(word))?;
        files.retain(|path| matches!(sort(path), Ok(Sort::Plan)));
        plans.extend(files.is_empty().then(|| word.clone()));
        plans.extend(files.iter().map(|path| path.display().to_string()));
    }
    Ok(plans)
}

/// `word`, or the plan of the stored run that it names if it names nothing else.
pub(crate) fn or_stored(word: &str, store: &Store) -> String {
    let is_unknown = library::file(word).is_none() && found(word).is_ok_and(|(names, _)| names == [word]);
    // The start of a run's name may be a misspelled scenario.
    let is_meant = |run: &StoredRun| word.contains("-seed") || !run.name().starts_with(word);
    let run = is_unknown.then(|| store.find(word).ok()).flatten().filter(is_meant);
    run.map_or_else(|| word.to_owned(), |run| run.plan_path().display().to_string())
}

impl Selection {
    fn add(&mut self, scenario: Scenario, file: Option<String>) -> Result<()> {
        if let Some(other) = self.scenarios.iter().find(|other| other.name == scenario.name) {
            if *other == scenario {
                return Ok(());
            }
            let place =
                |file: Option<&String>| file.map_or("hogwash itself".to_owned(), |file| format!("`{file}`"));
            let (one, two) = (place(self.files.get(&scenario.name)), place(file.as_ref()));
            bail!("two scenarios are called `{}`, in {one} and in {two}: rename one", scenario.name);
        }
        if let Some(file) = file {
            self.files.insert(scenario.name.clone(), file);
        }
        self.scenarios.push(scenario);
        Ok(())
    }
}

impl Sort {
    /// A file that the command line names is a scenario if it is no plan, so that its errors are reported.
    fn named(self) -> Self {
        if matches!(self, Self::Plan) { self } else { Self::Scenario }
    }
}

/// Built-in scenarios, and files with whether each was named by itself.
type Found = (Vec<String>, Vec<(PathBuf, bool)>);

/// The built-in scenarios and the files that `word` means. Files are marked if named one by one.
fn found(word: &str) -> Result<Found> {
    let path = Path::new(word);
    let built_in = || library::BUILT_IN.iter().map(|(name, _)| (*name).to_owned());
    let all_of = |path: &Path| {
        Ok::<_, anyhow::Error>(toml_files(path)?.into_iter().map(|path| (path, false)).collect())
    };
    if path.is_dir() {
        return Ok((Vec::new(), all_of(path)?));
    }
    if word.contains(['*', '?']) {
        let names: Vec<String> = built_in().filter(|name| matches(word, name)).collect();
        // The folder before the first wildcard.
        let fixed = &word[..word.find(['*', '?']).unwrap_or(0)];
        let folder = fixed.rfind('/').map_or(".", |end| if end == 0 { "/" } else { &fixed[..end] });
        let mut files: Vec<(PathBuf, bool)> = all_of(Path::new(folder))?;
        files.retain(|(path, _)| matches(word, &path.display().to_string()));
        if names.is_empty() && files.is_empty() {
            bail!("no scenario matches `{word}`: `*` stands for letters other than `/`, `**` for any");
        }
        return Ok((names, files));
    }
    let area = format!("scenarios/{}/", word.trim_end_matches('/'));
    let is_in_area = |name: &String| library::file(name).is_some_and(|file| file.starts_with(&area));
    let of_area: Vec<String> = built_in().filter(is_in_area).collect();
    Ok(match path.extension() {
        Some(extension) if extension == "toml" => (Vec::new(), vec![(path.to_owned(), true)]),
        _ if of_area.is_empty() => (vec![word.to_owned()], Vec::new()),
        _ => (of_area, Vec::new()),
    })
}

/// All TOML files in `folder` and below, sorted, without hidden folders and those of build tools.
fn toml_files(folder: &Path) -> Result<Vec<PathBuf>> {
    let (mut files, mut folders) = (Vec::new(), vec![folder.to_owned()]);
    while let Some(folder) = folders.pop() {
        if !folder.is_dir() {
            continue;
        }
        let cannot = || format!("cannot read `{}`", folder.display());
        for entry in folder.read_dir().with_context(cannot)? {
            let entry = entry.with_context(cannot)?;
            let name = entry.file_name().to_string_lossy().into_owned();
            // Without `./`, so that each file has one name.
            let path = entry.path();
            let path = path.strip_prefix(".").map_or(path.clone(), Path::to_owned);
            // Links to folders could form a circle.
            if entry.file_type().with_context(cannot)?.is_dir() {
                if !name.starts_with('.') && !matches!(name.as_str(), "target" | "node_modules") {
                    folders.push(path);
                }
            } else if path.extension().is_some_and(|extension| extension == "toml") {
                files.push(path);
            }
        }
    }
    files.sort();
    Ok(files)
}

/// Whether `folder` has scenarios or plans.
pub(crate) fn has_scenarios(folder: &Path) -> bool {
    toml_files(folder).is_ok_and(|files| files.iter().any(|file| !matches!(sort(file), Ok(Sort::Other))))
}

/// Whether `name` is a built-in scenario, or a file with one.
pub(crate) fn is_scenario(name: &str) -> bool {
    library::file(name).is_some()
        || compose::is_file(name)
        || Path::new(name).extension().is_some_and(|extension| extension == "toml")
            && matches!(sort(Path::new(name)), Ok(Sort::Scenario))
}

fn sort(path: &Path) -> Result<Sort, ScenarioError> {
    let text = library::read_file(path)?;
    let text = String::from_utf8_lossy(&text);
    let lines = || text.lines().map(str::trim_start);
    let has = |keys: &[&str]| lines().any(|line| keys.iter().any(|key| line.starts_with(key)));
    // By lines, so that a file with a syntax error is reported.
    Ok(if has(&["version ", "version="]) && has(&["node ", "node=", "[[node]]"]) {
        Sort::Plan
    } else if has(&["[[claim]]", "[[initiating-event]]"]) || crate::compose::is_project_file(path) {
        Sort::Other
    } else if has(&["[nodes", "nodes ", "nodes.", "[workload", "workload ", "workload.", "[[fault]]"]) {
        Sort::Scenario
    } else {
        Sort::Other
    })
}

/// The plan in a file; `None` if it is for another service.
fn regression(path: &Path, stack: &dyn Stack) -> Result<Option<Plan>, ScenarioError> {
    let text = library::read_file(path)?;
    if library::is_of_another_stack(&text, stack) {
        return Ok(None);
    }
    plan_file::read(&text, &path.display().to_string(), stack).map(Some)
}

/// Whether `name` matches `pattern`, or is in the folder or area that it names. A pattern or a file without a folder matches in any.
fn is_within(pattern: &str, name: &str) -> bool {
    let folder = pattern.trim_end_matches('/');
    let is_anywhere = !pattern.contains('/') && pattern.contains(['*', '?', '.']);
    matches(pattern, name)
        || name.strip_prefix(folder).is_some_and(|rest| rest.starts_with('/'))
        || is_anywhere && name.rsplit('/').next().is_some_and(|last| matches(pattern, last))
}

/// Whether `text` matches `pattern`: `*` stands for letters other than `/`, `**` for any folders, `?` for one letter.
fn matches(pattern: &str, text: &str) -> bool {
    let options = glob::MatchOptions { require_literal_separator: true, ..glob::MatchOptions::new() };
    let fits =
        |pattern: &str| glob::Pattern::new(pattern).is_ok_and(|pattern| pattern.matches_with(text, options));
    // `**` may also stand within a name, as in `swarm/**.toml`, which the library refuses.
    let is_within_name = || {
        pattern.contains("**")
            && (fits(&pattern.replace("**", "*")) || fits(&pattern.replace("**", "*/**/*")))
    };
    pattern == text || fits(pattern) || is_within_name()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_are_those_of_a_shell() {
        for (pattern, text) in [
            ("swarm/*", "swarm/power"),
            ("scenarios/**/*.toml", "scenarios/a/b.toml"),
            ("scenarios/**/*.toml", "scenarios/b.toml"),
            ("**", "a/b"),
            ("scenarios/**.toml", "scenarios/a/b.toml"),
            ("a?c", "abc"),
        ] {
            assert!(matches(pattern, text), "{pattern} {text}");
        }
        for (pattern, text) in [("swarm/*", "swarm/a/b"), ("*", "a/b"), ("a?c", "ac"), ("a", "ab")] {
            assert!(!matches(pattern, text), "{pattern} {text}");
        }
        assert!(is_within("swarm/", "swarm/power") && is_within("swarm", "swarm/power"));
        assert!(!is_within("swarm", "swarms/power") && !is_within("power", "swarm/power"));
        assert!(is_within("*slow*", "scenarios/slow-disk.toml") && is_within("a.toml", "scenarios/a.toml"));
    }
}
