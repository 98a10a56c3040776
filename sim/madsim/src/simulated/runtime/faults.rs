//! hogwash's faults for a test that doesn't know of them.

use super::builder;
use scenarios::scenario::TestFaults;
use serde::{Deserialize, Serialize};
use sim::control;
use sim::fault::{Cause, Fault, Member, Trigger, WHERE_IT_HAPPENED};
use sim::plan::{CLIENT_ROLE, NodePlan};
use std::cell::RefCell;
use std::io::Write as _;
use std::time::Duration;

/// Names a file of `[[fault]]`s, as scenarios or plans have them.
pub(super) const FILE: &str = "HOGWASH_FAULTS";
/// Asks for the fewest of them with which a test fails.
pub(super) const SHRINK: &str = "HOGWASH_SHRINK";

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    fault: Vec<Fault>,
}

thread_local! {
    /// The roles that the triggers of this thread's run name.
    static TRIGGERING: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
}

/// The faults that the environment asks for.
pub(super) enum Faults {
    /// As plans have them: the same for each seed.
    Fixed(Vec<Fault>),
    /// As scenarios have them.
    Open(TestFaults),
}

impl Faults {
    /// `survey` runs the test for the names of its nodes, and its length.
    pub(super) fn from_env(survey: impl FnOnce() -> (Vec<String>, Duration)) -> Self {
        let (Some(path), Some(table)) = (builder::variable(FILE), builder::file::<toml::Table>(FILE)) else {
            return Self::Fixed(Vec::new());
        };
        if is_fixed(&table) {
            return Self::Fixed(builder::file::<File>(FILE).map(|file| file.fault).unwrap_or_default());
        }
        let (names, length) = survey();
        // The first node runs the test. As a client, it isn't among the targets that a seed draws.
        let role = |index: usize, name| if index == 0 { CLIENT_ROLE } else { role(name) }.to_owned();
        let nodes = names
            .iter()
            .enumerate()
            .map(|(index, name)| NodePlan { role: role(index, name), ..NodePlan::named(name) });
        let source = std::fs::read_to_string(&path).unwrap_or_default();
        let length_ns = length.as_nanos().try_into().unwrap_or(u64::MAX);
        let faults = TestFaults::parse(source.as_bytes(), &path, nodes.collect(), length_ns);
        Self::Open(faults.unwrap_or_else(|error| panic!("`{FILE}` doesn't fit this test:\n{error}")))
    }

    /// Those of `seed`.
    pub(super) fn of(&self, seed: u64) -> Vec<Fault> {
        match self {
            Self::Fixed(faults) => faults.clone(),
            Self::Open(faults) => faults.draw(seed),
        }
    }

    /// Panics for one of `faults` that the test which has just passed wasn't put to.
    pub(super) fn assert_exercised(&self, faults: &[Fault]) {
        let (names, now) = (control::node_names(), control::now());
        let may_be_late = matches!(self, Self::Open(faults) if faults.is_measured);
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
                may_be_late || u128::from(*start_ns) <= now.as_nanos(),
                "the fault `{name}` of `{FILE}` starts at {}, but the test has ended at {now:?}",
                sim::duration_text::readable(*start_ns)
            );
        }
    }
}

/// Whether a `file` has its faults as plans do.
fn is_fixed(file: &toml::Table) -> bool {
    let is_planned = |fault: &toml::Value| fault.get("start").is_some() && fault.get("end").is_some();
    file.get("fault")
        .and_then(toml::Value::as_array)
        .is_some_and(|all| all.is_empty() || all.iter().any(is_planned))
}

/// A test that makes its own `Runtime` can't be run again for its nodes or other seeds, and mustn't pass as if it had faults.
pub(super) fn refuse_own_runtime() {
    let Some(file) = builder::file::<toml::Table>(FILE) else { return };
    let text = format!(
        "`{FILE}` can't reach `{}`, which makes its own `Runtime`: use `#[madsim::test]` with `Handle::current()`, or leave the test out with `--skip`",
        std::thread::current().name().unwrap_or("a test")
    );
    // Suites pass with the syntax of released versions, so that only warns. libtest would hide `eprintln!`.
    assert!(is_fixed(&file), "{text}");
    let _ = writeln!(std::io::stderr(), "warning: {text}");
}

/// The role of a node: `store` for `store-1`, `store_1` and `store1`.
fn role(name: &str) -> &str {
    let role = name.trim_end_matches(|letter: char| letter.is_ascii_digit());
    if role.is_empty() || role == name { name } else { role.trim_end_matches(['-', '_', ' ']) }
}

/// This thread runs the test under `faults`.
pub(super) fn begin_run(faults: &[Fault]) {
    let events = faults.iter().filter_map(|fault| Some(Trigger::from(&fault.after.as_ref()?.event).event));
    let roles = |event: Cause| Vec::from_iter(event.parts().filter_map(Cause::role).map(str::to_owned));
    TRIGGERING.set(events.flat_map(roles).collect());
}

/// The role of a node in this thread's run: its name, unless a trigger waits for its [`role`].
pub(super) fn role_in_run(name: &str) -> String {
    let is_awaited = |role: &str| TRIGGERING.with_borrow(|all| all.iter().any(|one| one == role));
    if !is_awaited(name) && is_awaited(role(name)) { role(name) } else { name }.to_owned()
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
