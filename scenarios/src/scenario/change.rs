//! `inject.change`: a release or a config push that is rolled out during a run.

use super::cause::When;
use super::{FaultSpec, programs};
use crate::diagnostics::Diagnostic;
use crate::section::{Section, unknown};
use crate::value::{self, Between};
use sim::duration_text;
use sim::stack::{IMAGE, Stack, is_image_path, program_roles};
use std::collections::BTreeMap;
use toml::Spanned;

/// Its name among the kinds of fault.
pub(crate) const CHANGE: &str = "change";
/// The keys of a role that it can change.
pub(crate) const CHANGEABLE: [&str; 10] =
    ["run", "image", "digest", "entrypoint", "env", "folder", "volumes", "files", "texts", "user"];

/// New versions of some roles.
#[derive(Clone, Debug, PartialEq)]
pub struct Change {
    /// By role, its new keys.
    pub roles: BTreeMap<String, BTreeMap<String, String>>,
    /// Whether all nodes of a role are replaced at once.
    pub is_together: bool,
    /// From the end of the rollout until the start of its rollback, if it has one.
    pub back_ns: Option<Between<u64>>,
}

/// Whether `fault` injects one, and nothing else.
pub(super) fn is_in(fault: &Section<'_>) -> bool {
    let kinds = fault.raw("inject").and_then(|inject| inject.get_ref().as_table());
    kinds.is_some_and(|kinds| kinds.len() == 1 && kinds.contains_key(CHANGE))
}

/// That of `fault`, in a scenario with these `settings`.
pub(super) fn read(
    fault: &Section<'_>,
    stack: &dyn Stack,
    settings: &BTreeMap<String, String>,
) -> Option<Change> {
    let table = fault.section("inject", "hogwash")?.section(CHANGE, "a change")?;
    let is_together = table.get("together", value::flag).is_some_and(Spanned::into_inner);
    let back_ns = table.get("roll-back-after", value::durations).map(Spanned::into_inner);
    let (nodes, mut roles) = (table.section("nodes", "the roles that change"), BTreeMap::new());
    table.finish();
    if settings.keys().any(|name| name.ends_with(".objects")) {
        let problem = Diagnostic::new(
            table.place.clone().unwrap_or_default(),
            "a cluster replaces its pods itself",
            "this restarts nodes",
        );
        table.log.push(problem.help("rehearse the change with `survive --from`"));
    }
    for (role, value) in nodes.iter().flat_map(Section::entries) {
        let name = *role.get_ref();
        if !program_roles(settings).any(|known| known == name) {
            table.log.push(unknown(role.span(), "program", name, "the scenario", program_roles(settings)));
        }
        let Some(own) = table.table_of(name, value, "a role's change") else { continue };
        let keys = stack.program_settings().iter().filter(|key| CHANGEABLE.contains(&key.name));
        let keys =
            keys.filter_map(|key| Some((key.name.to_owned(), programs::checked(&own, key.name, key)?)));
        let keys = BTreeMap::from_iter(keys);
        // The host's program would stand in for both versions.
        if keys.get(IMAGE).is_some_and(|image| !is_image_path(image)) && !keys.contains_key("digest") {
            own.missing("digest", "digest = \"sha256:…\"");
        }
        roles.insert(name.to_owned(), keys);
        own.finish();
    }
    if roles.is_empty() {
        table.missing("nodes", "nodes.api = { run = \"./api-2\" }");
    }
    Some(Change { roles, is_together, back_ns })
}

/// Rejects a `fault` whose `change` wouldn't be rolled out wholly, and once.
pub(super) fn check(section: &Section<'_>, fault: &FaultSpec, change: &Change, duration_ns: u64) {
    let refuse = |title: &str, label: String, help: &str| {
        section.log.push(Diagnostic::new(section.place.clone().unwrap_or_default(), title, label).help(help));
    };
    let (When::At(at_ns), Some(1)) = (&fault.when, fault.times.fixed()) else {
        return refuse(
            "a change is rolled out once, at a time",
            "this has `after` or `times`".to_owned(),
            "give it `at`",
        );
    };
    let length_ns = fault.length_ns.most;
    let back_ns = change.back_ns.as_ref().map_or(0, |back_ns| back_ns.most.saturating_add(length_ns));
    let end_ns = at_ns.most.saturating_add(length_ns).saturating_add(back_ns);
    if end_ns > duration_ns {
        let label = format!("it may take until {}", duration_text::format(end_ns));
        refuse("the run may end during the change", label, "begin it earlier, or raise `duration`");
    }
}
