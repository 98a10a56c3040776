//! hogwash's faults for a test that doesn't know of them.

use super::builder;
use serde::{Deserialize, Serialize};
use sim::control;
use sim::fault::{Fault, Member, WHERE_IT_HAPPENED};

/// Names a file of `[[fault]]`s, as plans have them.
pub(super) const FILE: &str = "HOGWASH_FAULTS";
/// Asks for the fewest of them with which a test fails.
pub(super) const SHRINK: &str = "HOGWASH_SHRINK";

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    fault: Vec<Fault>,
}

/// The faults that the environment asks for.
pub(super) fn from_env() -> Vec<Fault> {
    builder::file::<File>(FILE).map(|file| file.fault).unwrap_or_default()
}

/// Panics for a fault that the test which has just passed wasn't put to.
pub(super) fn assert_exercised(faults: &[Fault]) {
    let (names, now) = (control::node_names(), control::now());
    for Fault { name, start_ns, inject, .. } in faults {
        let is_known = |target: &&str| {
            names.iter().any(|name| name == target)
                || Member::of(target).is_some()
                || *target == WHERE_IT_HAPPENED
        };
        if let Some(unknown) = inject.targets().into_iter().find(|target| !is_known(target)) {
            panic!(
                "the fault `{name}` of `{FILE}` names `{unknown}`, but the test's nodes are {}",
                names.join(", ")
            );
        }
        assert!(
            u128::from(*start_ns) <= now.as_nanos(),
            "the fault `{name}` of `{FILE}` starts at {}, but the test has ended at {now:?}",
            sim::duration_text::readable(*start_ns)
        );
    }
}

/// Those of `faults` of which none can be left out while the test `fails`, as the text of a file.
pub(super) fn shrink(faults: &[Fault], fails: impl Fn(&[Fault]) -> bool) -> String {
    let mut needed = faults.to_vec();
    let without = |faults: &[Fault], index: usize| [&faults[..index], &faults[index + 1..]].concat();
    while let Some(fewer) = (0..needed.len()).map(|index| without(&needed, index)).find(|fewer| fails(fewer))
    {
        needed = fewer;
    }
    if needed.is_empty() {
        return "It fails without any of the faults.".to_owned();
    }
    let count = needed.len();
    let text = toml::to_string(&File { fault: needed }).expect("faults are TOML in plans");
    format!(
        "It fails with {count} of {} faults, and passes without any one of these:\n\n{text}",
        faults.len()
    )
}
