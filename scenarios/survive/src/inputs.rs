//! The files that a plan names, such as mounted configurations: a survey continues only while they are the same.
#![expect(clippy::disallowed_methods, reason = "they are the host's")]

use sim::history::Digest;
use sim::plan::Plan;
use std::os::unix::fs::MetadataExt;
use std::path::{Component, Path, PathBuf};

/// Settings that name one file or folder.
const OF_ONE: [&str; 5] = ["files", "image", "answers", "description", "rules"];
/// Folders that change while no program does.
const SKIPPED: [&str; 2] = [".git", "__pycache__"];
/// Folders of dependencies. Like long files, their files count by length and date.
const LARGE: [&str; 5] = ["node_modules", ".venv", "venv", "target", "vendor"];
const READ_BYTES_MAX: u64 = 8 << 20;

/// A digest of the files that `plan` names, without those that the survey itself has `written`.
pub fn digest(plan: &Plan, written: &[&Path]) -> Digest {
    let mut roots = Vec::from_iter(judge::recording_files(plan).into_iter().map(|file| (file, false)));
    for (name, value) in &plan.settings {
        let (role, key) = name.rsplit_once('.').unwrap_or_default();
        if key == "volumes" {
            let volumes = programs::words(value).unwrap_or_default();
            roots
                .extend(volumes.iter().filter_map(|volume| Some((volume.rsplit_once(':')?.0.into(), false))));
        } else if OF_ONE.contains(&key) && (key != "image" || sim::stack::is_image_path(value)) {
            roots.push((value.into(), key == "image"));
        } else if role == "workload" && ["traffic", "prepare"].contains(&key) {
            // A command, which may name a script, a pattern, or a folder of tests.
            let folder = Path::new(super::setting(plan, "workload.folder"));
            let words = programs::words(value).unwrap_or_default();
            for word in words.iter().map(|word| Path::new(word.trim_end_matches(';'))) {
                let is_below = word.file_name().is_some()
                    && word.components().all(|part| matches!(part, Component::Normal(_) | Component::CurDir));
                let path = folder.join(word);
                if is_below || path.is_file() {
                    roots.extend(judge::matching(&path).into_iter().map(|path| (path, false)));
                }
            }
        }
    }
    let mut roots: Vec<_> = roots
        .into_iter()
        .filter_map(|(path, is_large)| Some((path.canonicalize().ok()?, is_large)))
        .collect();
    roots.sort();
    roots.dedup();
    let written: Vec<PathBuf> = written.iter().filter_map(|path| path.canonicalize().ok()).collect();
    let mut listing = format!("{:?}", judge::recording_variables(plan));
    // A command may find its tests by itself. Those that it has read count among the files that a run has used.
    if ["workload.traffic", "workload.prepare"].iter().any(|key| !super::setting(plan, key).is_empty())
        && let Ok(folder) = Path::new(super::setting(plan, "workload.folder")).canonicalize()
    {
        list_names(&folder, &written, &mut listing);
    }
    roots.iter().for_each(|(root, is_large)| list(root, *is_large, &written, &mut listing));
    Digest::of(listing.as_bytes())
}

/// Adds the names of the project's own files below `folder`.
fn list_names(folder: &Path, written: &[PathBuf], listing: &mut String) {
    let mut paths =
        Vec::from_iter(folder.read_dir().into_iter().flatten().flatten().map(|entry| entry.path()));
    paths.retain(|path| {
        !written.contains(path) && !SKIPPED.iter().chain(&LARGE).any(|name| path.ends_with(name))
    });
    paths.sort();
    for path in paths {
        match path.is_dir() && !path.is_symlink() {
            true => list_names(&path, written, listing),
            false => listing.push_str(&format!("{}\n", path.display())),
        }
    }
}

/// Adds a line for each file at or below `path`.
fn list(path: &Path, is_large: bool, written: &[PathBuf], listing: &mut String) {
    let Ok(file) = path.symlink_metadata() else { return };
    if file.is_dir() {
        let mut paths =
            Vec::from_iter(path.read_dir().into_iter().flatten().flatten().map(|entry| entry.path()));
        paths.sort();
        for path in paths
            .iter()
            .filter(|path| !written.contains(path) && !SKIPPED.iter().any(|name| path.ends_with(name)))
        {
            list(path, is_large || LARGE.iter().any(|name| path.ends_with(name)), written, listing);
        }
        return;
    }
    let content = match file.is_file() && !is_large && file.len() <= READ_BYTES_MAX {
        true => Digest::of(&std::fs::read(path).unwrap_or_default()).to_string(),
        false => format!("{} {} {}", file.len(), file.mtime(), file.mtime_nsec()),
    };
    listing.push_str(&format!("{} {:o} {content}\n", path.display(), file.mode()));
}

#[cfg(test)]
mod tests {
    use crate::journal::Journal;
    use std::fs::write;

    #[test]
    fn a_new_request_or_a_changed_upload_is_another_input() {
        for (key, value, changed) in [
            ("traffic", "cd tests && bru run", "new.bru"),
            ("traffic", "pytest", "test_new.py"),
            ("traffic", "httpyac send --all tests/*.http", "new.http"),
            ("description", "ROOT/tests/*.hurl", "new.hurl"),
            ("description", "ROOT/tests/a.hurl", "body"),
        ] {
            let folder = tempfile::tempdir().unwrap();
            let (root, tests) = (folder.path().to_str().unwrap(), folder.path().join("tests"));
            std::fs::create_dir(&tests).unwrap();
            write(tests.join("a.hurl"), "POST /a\nfile,body;").unwrap();
            write(tests.join("body"), "old").unwrap();
            let mut plan = crate::plan_of("nodes.db = { run = 'true' }");
            plan.settings.insert("workload.folder".to_owned(), root.to_owned());
            plan.settings.insert(format!("workload.{key}"), value.replace("ROOT", root));
            let before = super::digest(&plan, &[]);
            write(tests.join(changed), "GET /b").unwrap();
            assert_ne!(before, super::digest(&plan, &[]), "{value}");
        }
    }

    #[test]
    fn a_survey_continues_only_while_its_files_are_the_same() {
        let folder = tempfile::tempdir().unwrap();
        let [store, output, configuration] =
            ["store", "answers.jsonl", "redis.conf"].map(|name| folder.path().join(name));
        let plan = crate::plan_of(&format!(
            "nodes.db = {{ run = 'true', volumes = '{}:/app' }}",
            folder.path().display()
        ));
        let open = || Journal::of(&store, plan.clone(), "").for_files(None, &[&store, &output]);
        write(&configuration, "appendonly yes").unwrap();
        let count = |journal: Journal| journal.open().unwrap().1.len();
        let (mut file, _) = open().0.open().unwrap();
        file.add(&crate::answer::Answer::default(), &Default::default()).unwrap();
        assert!(open().0.open().is_err(), "one survey is at work");
        drop(file);
        write(&output, "the answers so far").unwrap();
        assert_eq!((count(open().0), open().1), (1, false));
        write(&configuration, "appendonly no ").unwrap();
        let (journal, has_changed) = open();
        assert_eq!((count(journal), has_changed), (0, true));
    }
}
