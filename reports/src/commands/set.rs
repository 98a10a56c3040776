//! The flag `--set`: which commands take a key, and what it means to give one twice.

use crate::cli::Verb;
use anyhow::{Result, bail};
use scenarios::scope;
use sim::plan::Plan;
use sim::stack::{SettingKind, Stack};

/// The setting that only a sweep reads.
pub(super) const OF_SWEEPS: &str = "workload.skip-styles";

/// The keys of a role that are lists or maps, with a space between their items.
const LISTS: [&str; 13] = [
    "after",
    "aliases",
    "bad-env",
    "bad-setting",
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
///
/// # Errors
/// If it would ignore one.
pub(super) fn joined(mut verb: Verb, stack: &dyn Stack) -> Result<Verb> {
    let is_sweep = matches!(&verb, Verb::Fuzz(arguments) if arguments.sweep);
    let is_application = matches!(&verb, Verb::Application(_));
    let set = match &mut verb {
        Verb::Run(arguments) => &mut arguments.set,
        Verb::Replay(arguments) => &mut arguments.set,
        Verb::Fuzz(arguments) => &mut arguments.set,
        Verb::Shrink(arguments) => &mut arguments.set,
        Verb::Application(application) => match super::applications::overrides(application) {
            Some(set) => set,
            None => return Ok(verb),
        },
        _ => return Ok(verb),
    };
    if !is_sweep && set.iter().any(|(name, _)| name == OF_SWEEPS) {
        bail!("`--set {OF_SWEEPS}` needs `fuzz --sweep`, since only a sweep has chaos runs");
    }
    if !is_sweep && set.iter().any(|(name, _)| name == scope::SWEEP_RUNS) {
        bail!("`--set {}` needs `fuzz --sweep`", scope::SWEEP_RUNS);
    }
    if is_application && set.iter().any(|(name, _)| name == scope::FAULTS) {
        bail!(
            "`--set {}` is for `run` and `fuzz`: `test` has `--faults`, and `survive` has `--only`",
            scope::FAULTS
        );
    }
    *set = join(set, stack);
    Ok(verb)
}

/// Says so if the scenario of `plan` has that setting. It isn't refused, since a sweep prints commands that run its scenario.
pub(super) fn warn_without_sweep(plan: &Plan) {
    if plan.settings.get(OF_SWEEPS).is_some_and(|styles| !styles.is_empty()) {
        eprintln!("warning: `{OF_SWEEPS}` in {} has no effect without `fuzz --sweep`", plan.scenario);
    }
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
