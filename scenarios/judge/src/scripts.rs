//! Finds and reads the team's Hurl files. The setting names files, folders and patterns, one a line.
#![expect(clippy::disallowed_methods, reason = "the files and their secrets are on the host")]

use crate::host::{bytes_of, text_of};
use crate::requests::hurl::{self, Entry};
use sim::text::quoted;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};

/// One Hurl file.
pub(crate) struct Script {
    /// If there are several, its path from their common folder, which is the same on each host.
    pub(crate) name: Option<String>,
    pub(crate) entries: Vec<Entry>,
    /// What it takes from the environment, as Hurl does.
    pub(crate) variables: BTreeMap<String, String>,
    /// Its own path, and those of its uploads.
    pub(crate) files: Vec<PathBuf>,
}

fn extension(path: &Path) -> String {
    path.extension().unwrap_or_default().to_string_lossy().to_lowercase()
}

fn is_pattern(path: &Path) -> bool {
    path.to_string_lossy().contains(['*', '?']) && !path.exists()
}

/// Whether `setting` stands for files of requests, and not for one description or HAR file.
pub(crate) fn are_named_by(setting: &str) -> bool {
    let path = Path::new(setting.trim());
    setting.trim().contains('\n')
        || extension(path) == "hurl"
        || is_pattern(path)
        || path.is_dir()
        || runner(path).is_some()
}

/// The format of `path` and the command that sends its requests, if only its own runner can read it.
fn runner(path: &Path) -> Option<(&'static str, String)> {
    let word = |path: &Path| quoted(path.to_str().filter(|text| !text.is_empty()).unwrap_or("."));
    let is_collection =
        |folder: &&Path| ["bruno.json", "opencollection.yml"].iter().any(|name| folder.join(name).exists());
    match &*extension(path) {
        "http" | "rest" => Some(("an .http file", format!("httpyac send --all {}", word(path)))),
        other if other == "bru" || path.ends_with("bruno.json") || path.is_dir() && is_collection(&path) => {
            let folder = path.ancestors().find(is_collection).map_or("COLLECTION".to_owned(), word);
            Some(("in Bruno's format", format!("cd {folder} && bru run")))
        }
        _ => None,
    }
}

/// `path` if it is no pattern, and else what matches it, sorted by name.
pub fn matching(path: &Path) -> Vec<PathBuf> {
    if !is_pattern(path) {
        return vec![path.to_owned()];
    }
    // The project's own folder may have brackets in its name.
    let folder = path.ancestors().find(|folder| folder.exists()).unwrap_or(Path::new(""));
    let pattern = Path::new(&glob::Pattern::escape(&folder.to_string_lossy()))
        .join(path.strip_prefix(folder).unwrap_or(path));
    let mut found = Vec::from_iter(glob::glob(&pattern.to_string_lossy()).into_iter().flatten().flatten());
    found.sort();
    found
}

/// The Hurl files of one line of the setting; never none.
fn files(line: &str) -> Result<Vec<PathBuf>, String> {
    let within = |path: PathBuf| if path.is_dir() { matching(&path.join("**/*.hurl")) } else { vec![path] };
    let path = Path::new(line);
    let mut found =
        Vec::from_iter(matching(path).into_iter().flat_map(within).filter(|file| extension(file) == "hurl"));
    found.sort();
    found.dedup();
    match runner(path) {
        _ if !found.is_empty() => Ok(found),
        Some((format, command)) => Err(format!(
            "`{line}` is {format}: name its runner in place of `description`, as in `traffic: {command}`"
        )),
        None if path.is_dir() => Err(format!("the folder `{line}` has no file that ends in `.hurl`")),
        None if is_pattern(path) => Err(format!("`{line}` matches no file that ends in `.hurl`")),
        None => Err(format!("`{line}` is no Hurl file or folder: only those can be listed in `description`")),
    }
}

/// All files of `setting`, in the order in which they are sent.
pub(crate) fn read(setting: &str) -> Result<Vec<Script>, String> {
    let lines = setting.lines().filter(|line| !line.trim().is_empty());
    let mut paths: Vec<PathBuf> = Vec::new();
    for path in lines.map(files).collect::<Result<Vec<_>, _>>()?.concat() {
        let path = path.strip_prefix(".").unwrap_or(&path).to_owned();
        // A list may name the file that must come first, and then its folder.
        if !paths.contains(&path) {
            paths.push(path);
        }
    }
    let name = |path: &Path| {
        let common = path.ancestors().find(|folder| paths.iter().all(|other| other.starts_with(folder)));
        common.and_then(|folder| path.strip_prefix(folder).ok()).unwrap_or(path).display().to_string()
    };
    paths.iter().map(|path| read_one(path, (paths.len() > 1).then(|| name(path)))).collect()
}

/// Whether `setting` names Hurl files that have commands, and no request.
pub(crate) fn have_only_commands(setting: &str) -> bool {
    let scripts = are_named_by(setting).then(|| read(setting).ok()).flatten().unwrap_or_default();
    let mut entries = scripts.iter().flat_map(|script| &script.entries).peekable();
    entries.peek().is_some() && entries.all(Entry::is_command)
}

fn read_one(file: &Path, name: Option<String>) -> Result<Script, String> {
    let (path, files) = (file.to_string_lossy(), RefCell::new(vec![file.to_owned()]));
    let upload = |name: &str| {
        let is_inside =
            Path::new(name).components().all(|part| matches!(part, Component::Normal(_) | Component::CurDir));
        is_inside.then_some(()).ok_or_else(|| format!("`{name}` must be in the folder of the Hurl file"))?;
        files.borrow_mut().push(file.with_file_name(name));
        bytes_of(&file.with_file_name(name).to_string_lossy())
    };
    let entries = hurl::parse(&text_of(&path)?, &upload).map_err(|why| format!("`{path}`, {why}"))?;
    let variable = |name: &String| {
        let mut starts = ["HURL_VARIABLE_", "HURL_SECRET_", "HURL_"].iter();
        let of_process = || starts.find_map(|start| std::env::var(format!("{start}{name}")).ok());
        Some((name.clone(), crate::host::lent(name).or_else(of_process)?))
    };
    let mut variables =
        BTreeMap::from_iter(entries.iter().flat_map(Entry::variables_of_answer).filter_map(variable));
    for (name, line) in hurl::inputs(&entries) {
        variables.extend([variable(&name).ok_or_else(|| {
            format!("`{path}`, line {line}: `{name}` has no value: capture it from an earlier answer of this file, or set HURL_VARIABLE_{name}")
        })?]);
    }
    Ok(Script { name, entries, variables, files: files.into_inner() })
}
