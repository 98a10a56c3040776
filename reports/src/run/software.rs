//! Says which version of each known product ran, and which options hogwash added.

use super::analysis::{Analysis, Subject, Topic};
use crate::program::Program;
use programs::Software;
use serde_json::{Value, json};
use sim::plan::Plan;

/// Only for a run that has just been made: the host may have had other versions for a stored one.
pub(super) fn analysis(run: &Subject<'_>) -> Analysis {
    of(&run.stack.map(|stack| programs::software(run.plan, stack)).unwrap_or_default())
}

/// Refuses `plan` if the host would run another release of its cluster than it names, unless the user accepts that.
pub(crate) fn check_release(program: &Program, plan: &Plan) -> anyhow::Result<()> {
    let other = (!program.common.host_version).then(|| programs::other_release(plan, program.stack.as_ref()));
    other.flatten().map_or(Ok(()), |other| Err(other.into()))
}

/// Roles that run the same share their lines.
pub(crate) fn of(all: &[Software]) -> Analysis {
    let mut found = Analysis::new("software", Topic::Setup, "Software");
    for (text, roles) in grouped(all.iter().map(|one| (origin(one), one))) {
        found.line("software", format!("{roles}: {text}"));
    }
    let added = all.iter().filter(|one| !one.added.is_empty()).map(|one| (one.added.join(", "), one));
    for (text, roles) in grouped(added) {
        found.line("added", format!("to {roles}: {text}"));
    }
    if !all.is_empty() {
        found.field("software", json(all));
    }
    found
}

/// The same for a JSON line.
pub(crate) fn json(all: &[Software]) -> Value {
    let entry = |one: &Software| {
        json!({"role": one.role, "product": one.product, "version": one.version, "image": one.image,
            "from-host": one.is_from_host, "added": one.added})
    };
    all.iter().map(entry).collect()
}

fn origin(Software { product, version, image, is_from_host, .. }: &Software) -> String {
    let version = version.as_deref().unwrap_or("of an unknown version");
    match is_from_host {
        true if image.contains([':', '/']) => format!("the host's {product} {version}, in place of {image}"),
        true => format!("the host's {product} {version}"),
        false => format!("{product} {version}, from the image {image}"),
    }
}

/// Each text once, with the roles that have it.
fn grouped<'a>(all: impl Iterator<Item = (String, &'a Software)>) -> Vec<(String, String)> {
    let mut groups: Vec<(String, String)> = Vec::new();
    for (text, one) in all {
        match groups.iter_mut().find(|(known, _)| *known == text) {
            Some((_, roles)) => roles.extend([", ", &one.role]),
            None => groups.push((text, one.role.clone())),
        }
    }
    groups
}
