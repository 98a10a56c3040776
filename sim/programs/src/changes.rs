//! The fault `change`: a node that the plan's fault `NAME.N` has stopped starts with the keys `ROLE@NAME.KEY`, until `NAME-back.N`.

use crate::Program;
use crate::keys::{DIGEST, INHERITS, PROGRAM};
use crate::rehearsal::disks;
use linux::files::Entry;
use sim::fault::{Fault, turns};
use sim::history::Fact;
use sim::node;
use sim::stack::{Deployment, FILES, IMAGE, Process, RUN, SettingError, Stack};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The key of a change that has all variables and texts of its role, and not only further ones.
pub(crate) const WHOLE: &str = "whole";
/// The keys that a new disk is filled from.
const OF_DISK: [&str; 6] = [IMAGE, DIGEST, FILES, "volumes", "texts", INHERITS];

#[derive(Default)]
struct Installed {
    /// The changes of a node's latest process.
    names: Vec<String>,
    /// The data for its new disk, until that has it. A crash may come between.
    data: Option<Vec<(String, Entry)>>,
}

thread_local! {
    /// By node. Each world has its own thread.
    static INSTALLED: RefCell<BTreeMap<String, Installed>> = const { RefCell::new(BTreeMap::new()) };
}

/// The names of all changes of `role`.
pub(crate) fn of_role(deployment: &Deployment, role: &str) -> Vec<String> {
    deployment.program(role, "changes").and_then(crate::words).unwrap_or_default()
}

/// Those that have reached the node of `process`, in their order.
fn reached(Process { node, deployment, .. }: &Process) -> Vec<String> {
    let (all, mut names) = (of_role(deployment, &node.role), Vec::new());
    let Some(plan) = deployment.plan().filter(|_| !all.is_empty()) else {
        return names;
    };
    let now_ns = node::stamp().map_or(0, |(now_ns, _)| now_ns);
    let has_begun =
        |fault: &&Fault| turns::of(fault).map_or(fault.start_ns <= now_ns, crate::turns::is_taken);
    let mut begun = Vec::from_iter(
        plan.faults.iter().filter(has_begun).filter(|fault| fault.inject.targets().contains(&&*node.name)),
    );
    let planned = BTreeSet::from_iter(plan.faults.iter().map(|fault| &fault.name));
    begun.sort_by_key(|fault| fault.start_ns);
    // Shrinking must not leave new code without its migration.
    let is_in_turn = |(name, step): &(&str, &str)| {
        (1..step.parse().unwrap_or(0_u32)).all(|step| planned.contains(&format!("{name}.{step}")))
    };
    for (name, _) in begun.iter().filter_map(|fault| fault.name.rsplit_once('.')).filter(is_in_turn) {
        match all.iter().find(|known| *known == name) {
            Some(name) => names.push(name.clone()),
            None => names.retain(|known| Some(&**known) != name.strip_suffix("-back")),
        }
    }
    names
}

/// `deployment` after the change of `role` that has this `name`.
pub(crate) fn apply(
    deployment: &Deployment,
    stack: &dyn Stack,
    role: &str,
    name: &str,
) -> Result<Deployment, SettingError> {
    let new = |key| deployment.program(&format!("{role}@{name}"), key);
    if deployment.program(role, RUN).is_none() {
        // The environment of a service's own role is its settings.
        let words = new("env").and_then(crate::words).unwrap_or_default();
        let pairs = words.iter().map(|word| word.split_once('=').unwrap_or((word, "")));
        return deployment
            .clone()
            .changed(stack, &pairs.map(|(name, value)| (name.into(), value.into())).collect());
    }
    let value = |key| match key {
        "env" | "texts" if new(WHOLE) != Some("true") => {
            Some(format!("{} {}", deployment.program(role, key).unwrap_or_default(), new(key)?))
        }
        // The old digest would pin the old image.
        DIGEST => new(key).or(new(IMAGE).map(|_| "")).map(str::to_owned),
        _ => new(key).map(str::to_owned),
    };
    let settings = PROGRAM.iter().filter_map(|key| Some((format!("{role}.{}", key.name), value(key.name)?)));
    deployment.clone().changed(stack, &settings.collect())
}

/// `process`, which starts now, with the keys of its version.
pub(crate) fn current(mut process: Process, stack: &dyn Stack) -> Process {
    let names = reached(&process);
    if INSTALLED.with_borrow(|all| all.get(&process.node.name).is_some_and(|last| last.names != names)) {
        crate::health::forget(&process.node.name);
    }
    let role = &process.node.role;
    let is_service = process.deployment.program(role, RUN).is_none();
    for name in names {
        if is_service {
            node::record(Fact::Note { text: format!("hogwash: it starts with the change {name}") });
        }
        process.deployment =
            apply(&process.deployment, stack, role, &name).expect("`check` has applied it").into();
    }
    process
}

/// Whether `program` gets the file `path` from elsewhere, also if its predecessor has written it.
fn is_given(program: &Program, path: &str) -> bool {
    program.texts.contains_key(path)
        || program.volumes.iter().any(|(source, target)| target == path && source.is_file())
        || program.shared.iter().any(|(_, folder)| Path::new(path).starts_with(folder))
}

/// What the current node keeps of its files when it goes from the changes `before` to those of `now`.
fn inherited(
    Process { node, deployment, .. }: &Process,
    before: &[String],
    now: &[String],
) -> Vec<(String, Entry)> {
    let (is_back, name) = match now.iter().find(|name| !before.contains(name)) {
        Some(name) => (false, Some(name)),
        None => (true, before.iter().find(|name| !now.contains(name))),
    };
    let folders = name.and_then(|name| deployment.program(&format!("{}@{name}", node.role), INHERITS));
    let Some(words) = folders.and_then(crate::words) else { return disks::written(&["/".to_owned()]) };
    let pairs = words.iter().filter_map(|word| word.split_once(':'));
    pairs
        .flat_map(|(old, new)| if is_back { disks::moved(new, old) } else { disks::moved(old, new) })
        .collect()
}

/// Gives the current node the files of `program`, and keeps its data. Returns whether its last process had another version.
pub(crate) async fn install(program: &Program, process: &Process) -> bool {
    let (Process { node, deployment, incarnation }, now) = (process, reached(process));
    let has_files = |name: &&String| {
        OF_DISK.iter().any(|key| deployment.program(&format!("{}@{name}", node.role), key).is_some())
    };
    let (before, data) = INSTALLED.with_borrow_mut(|all| {
        let Installed { names, data } = all.entry(node.name.clone()).or_default();
        let is_first =
            *incarnation == 1 && of_role(deployment, &node.role).iter().any(|name| has_files(&name));
        if is_first || names.iter().filter(has_files).ne(now.iter().filter(has_files)) {
            let data = data.get_or_insert_with(|| inherited(process, names, &now));
            data.retain(|(path, _)| !is_given(program, path));
        }
        (std::mem::replace(names, now.clone()), data.clone())
    });
    if before != now {
        let changes = if now.is_empty() {
            "its first version".to_owned()
        } else {
            format!("the change {}", now.join(" and "))
        };
        node::record(Fact::Note { text: format!("hogwash: it starts with {changes}") });
    }
    if let Some(data) = data {
        if *incarnation > 1 {
            linux::inside::replace_disk();
        }
        if let Err(refusal) = linux::inside::add_files(program.clone(), data).await {
            node::record(Fact::RunError { reason: refusal.to_string() });
        }
        sim::fs::volume::settle();
        INSTALLED.with_borrow_mut(|all| all.entry(node.name.clone()).or_default().data = None);
    }
    before != now
}
