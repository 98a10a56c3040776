//! The flags that make `node --test` report its tests, and choose among them.

use super::{HOOKS, Suite, exactly, take_flag};
use std::collections::BTreeSet;

const SEPARATOR: &str = " > ";
const REPORTERS: [&str; 2] = ["--test-reporter", "--test-reporter-destination"];

/// The flags for `suite`. It takes those from `words` that they replace.
pub(super) fn flags(suite: &Suite, words: &mut Vec<String>) -> Vec<String> {
    take_flag(words, &REPORTERS);
    if !suite.only.is_empty() {
        take_flag(words, &["--test-name-pattern"]);
        choose_files(suite, words);
    }
    let reporters = [("spec".to_owned(), "stdout"), (format!("{HOOKS}/reporter.mjs"), "stderr")]
        .map(|(name, to)| [format!("--test-reporter={name}"), format!("--test-reporter-destination={to}")]);
    // Node matches each level of a name apart. The first level is the file.
    let levels = suite.only.iter().flat_map(|name| name.split(SEPARATOR).skip(1));
    let chosen = levels.map(|level| format!("--test-name-pattern={}", exactly(level)));
    reporters.into_iter().flatten().chain(chosen).chain([format!("--require={HOOKS}/preload.cjs")]).collect()
}

/// Takes the reporters from the `options` of `NODE_OPTIONS`, as from the command.
pub(super) fn drop_reporters(options: &mut String) {
    let mut words = Vec::from_iter(options.split(' ').map(str::to_owned));
    take_flag(&mut words, &REPORTERS);
    *options = words.join(" ");
}

/// Replaces the files in `words` by those of the chosen tests, since each file starts a process.
fn choose_files(suite: &Suite, words: &mut Vec<String>) {
    let files = BTreeSet::from_iter(suite.only.iter().filter_map(|name| name.split(SEPARATOR).next()));
    // Node would take those for patterns.
    if files.iter().any(|file| file.contains(['*', '?', '[', '{', '('])) {
        return;
    }
    let may_be_value = |before: &str| before.starts_with('-') && before != "--test" && !before.contains('=');
    let kept = words.array_windows().filter(|[before, word]| word.starts_with('-') || may_be_value(before));
    let kept = words.first().into_iter().chain(kept.map(|[_, word]| word)).cloned();
    *words = kept.chain(files.into_iter().map(str::to_owned)).collect();
}
