//! What it means to give `--set` twice for one key.

use crate::cli::Verb;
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
pub(super) fn joined(mut verb: Verb, stack: &dyn Stack) -> Verb {
    let set = match &mut verb {
        Verb::Run(arguments) => &mut arguments.set,
        Verb::Replay(arguments) => &mut arguments.set,
        Verb::Fuzz(arguments) => &mut arguments.set,
        Verb::Shrink(arguments) => &mut arguments.set,
        Verb::Application(application) => match super::applications::overrides(application) {
            Some(set) => set,
            None => return verb,
        },
        _ => return verb,
    };
    *set = join(set, stack);
    verb
}

/// Lists add up, and otherwise the last value counts. Another text may be meant as a list too, so a note says that it is replaced.
fn join(set: &[(String, String)], stack: &dyn Stack) -> Vec<(String, String)> {
    let mut joined: Vec<(String, String)> = Vec::new();
    for (name, value) in set {
        let is_text = stack.setting(name).is_some_and(|setting| matches!(setting.kind, SettingKind::Text));
        let Some((_, first)) = joined.iter_mut().find(|(known, _)| is_text && known == name) else {
            joined.push((name.clone(), value.clone()));
            continue;
        };
        if name.rsplit_once('.').is_some_and(|(_, key)| LISTS.contains(&key)) {
            first.extend([" ", value]);
        } else if first != value {
            eprintln!("note: `--set` gives `{name}` twice, and only the last value counts");
            first.clone_from(value);
        }
    }
    joined
}
