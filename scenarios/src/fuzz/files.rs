//! Sorts files into kinds, so that `7.log` and `8.log` are one.

use sim::coverage::{Moment, Step};
use sim::fault::FilePattern;
use std::collections::{BTreeMap, BTreeSet};

/// More names in one folder and with one extension are made up by the program.
const NAMES_MAX: usize = 12;

/// The pattern of each file's kind, by path.
pub(super) fn kinds(moments: &[Moment]) -> BTreeMap<&str, String> {
    let paths: BTreeSet<&str> = moments.iter().filter_map(path).collect();
    let mut kinds: BTreeMap<&str, String> =
        paths.into_iter().map(|path| (path, FilePattern::kind_of(path))).collect();
    let all: BTreeSet<String> = kinds.values().cloned().collect();
    for pattern in kinds.values_mut() {
        if let Some(usual) = all.get(&without_hex_folders(pattern)) {
            pattern.clone_from(usual);
        }
    }
    let mut siblings: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for pattern in kinds.values() {
        siblings.entry(any_name(pattern)).or_default().insert(pattern.clone());
    }
    for pattern in kinds.values_mut() {
        if siblings[&any_name(pattern)].len() > NAMES_MAX {
            *pattern = any_name(pattern);
        }
    }
    kinds
}

/// `kinds` in their order, with one pattern for those that have the same name in several folders.
pub(super) fn names(kinds: &[String]) -> Vec<String> {
    let name = |kind: &str| kind.rsplit('/').next().unwrap_or_default().to_owned();
    let mut seen = BTreeSet::new();
    let merged = kinds.iter().map(|kind| {
        let is_shared = kinds.iter().any(|other| other != kind && name(other) == name(kind));
        if is_shared && name(kind) != "*" { name(kind) } else { kind.clone() }
    });
    merged.filter(|pattern| seen.insert(pattern.clone())).collect()
}

/// The file of a call.
pub(super) fn path(moment: &Moment) -> Option<&str> {
    match &moment.step {
        Step::Call { file, .. } => file.as_deref(),
        Step::Mark(_) => None,
    }
}

/// `pattern` with `*` for each folder that may be the start of a hash, which by chance has no digit.
fn without_hex_folders(pattern: &str) -> String {
    let is_hex = |part: &str| part.len() == 3 && part.bytes().take(2).all(|byte| byte.is_ascii_hexdigit());
    let parts = pattern.split_inclusive('/');
    parts.map(|part| if is_hex(part) && part.ends_with('/') { "*/" } else { part }).collect()
}

/// The pattern for all files in the folder of `pattern` with its extension.
fn any_name(pattern: &str) -> String {
    let (folder, name) = pattern.rsplit_once('/').unwrap_or(("", pattern));
    let extension = name.rfind('.').map_or("", |dot| &name[dot..]);
    format!("{folder}/*{extension}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use sim::history::NodeIndex;

    #[test]
    fn one_name_in_several_folders_is_one_pattern() {
        let kinds = ["/a/*.blk", "/a/meta", "/b/*.blk", "/a/*", "/b/*"].map(str::to_owned);
        assert_eq!(names(&kinds), ["*.blk", "/a/meta", "/a/*", "/b/*"]);
    }

    #[test]
    fn many_names_in_one_folder_are_one_kind_and_so_are_the_folders_of_hashes() {
        let call = |path: String| Moment {
            at_ns: 0,
            node: NodeIndex(0),
            step: Step::Call { name: "write", file: Some(path), returned: false },
        };
        let paths = ('g'..='z')
            .map(|name| format!("/keys/{name}.json"))
            .chain(["/keys/index", "/blobs/7f/data", "/blobs/cb/data", "/db/log"].map(str::to_owned));
        let moments: Vec<Moment> = paths.map(call).collect();
        let kinds: BTreeSet<String> = kinds(&moments).into_values().collect();
        assert_eq!(Vec::from_iter(kinds), ["/blobs/*/data", "/db/log", "/keys/*.json", "/keys/index"]);
    }
}
