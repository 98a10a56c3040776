//! What it means to give `--set` twice for one key.

use crate::cli::Verb;
use anyhow::{Result, ensure};
use sim::stack::{SettingKind, Stack};

/// The keys of a role that are lists or maps, with a space between their items.
const LISTS: [&str; 12] = [
    "after",
    "aliases",
    "bad-env",
    "env",
    "folders",
    "networks",
    "read-only",
    "shared",
    "texts",
    "tmpfs",
    "volumes",
    "writable",
];

/// `verb` with one value for each key of `--set`.
pub(super) fn joined(mut verb: Verb, stack: &dyn Stack) -> Result<Verb> {
    let set = match &mut verb {
        Verb::Run(arguments) => &mut arguments.set,
        Verb::Replay(arguments) => &mut arguments.set,
        Verb::Fuzz(arguments) => &mut arguments.set,
        Verb::Shrink(arguments) => &mut arguments.set,
        #[cfg(not(hogwash_lean))]
        Verb::Survive(arguments) => &mut arguments.set,
        #[cfg(not(hogwash_lean))]
        Verb::Record(arguments) => &mut arguments.set,
        _ => return Ok(verb),
    };
    *set = join(set, stack)?;
    Ok(verb)
}

/// Lists add up, and the last number or choice counts. Another text may be a list too, so it can't be replaced in silence.
fn join(set: &[(String, String)], stack: &dyn Stack) -> Result<Vec<(String, String)>> {
    let mut joined: Vec<(String, String)> = Vec::new();
    for (name, value) in set {
        let is_text = stack.setting(name).is_some_and(|setting| matches!(setting.kind, SettingKind::Text));
        let Some((_, first)) = joined.iter_mut().find(|(known, _)| is_text && known == name) else {
            joined.push((name.clone(), value.clone()));
            continue;
        };
        if name.rsplit_once('.').is_some_and(|(_, key)| LISTS.contains(&key)) {
            first.extend([" ", value]);
        } else {
            ensure!(first == value, "`--set` gives `{name}` twice: give it once, with its whole value");
        }
    }
    Ok(joined)
}
