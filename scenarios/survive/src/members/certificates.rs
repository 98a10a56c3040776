//! Verifies the new certificate of each changed server, as a client would that has verified the old one.

use crate::certificates::START_S;
use crate::{SECOND_NS, setting};
use import::change::{ChangedFile, Members};
use programs::certificates::{Succession, is_for};
use programs::known_products::Instance;
use sim::plan::{NodePlan, Plan};
use std::collections::BTreeSet;
use std::path::Path;

/// What clients make of the certificate that `node` has by the plan `new`, and a text that tells this change from others.
pub(super) fn succession(members: &Members, new: &Plan, node: &NodePlan) -> (Succession, String) {
    let old = &members.plans[0];
    let named =
        ["aliases", "hostname", sim::stack::ADDRESS].map(|key| setting(old, &format!("{}.{key}", node.role)));
    let named = named.into_iter().flat_map(str::split_whitespace).chain([&*node.role, &*node.name]);
    let hosts = Vec::from_iter(named.map(str::to_owned));
    let configured = [old, new].map(|plan| Instance::certificates_of(&plan.revealed_settings(), node));
    // Of other servers, no configuration is known to name it.
    let changed = members.files.iter().filter(|file| file.service == node.role && configured[0].is_empty());
    let changed = changed.filter_map(|ChangedFile { old, new, .. }| {
        let old = old.as_ref().filter(|old| text(old).is_some_and(|pem| is_for(&pem, &hosts)))?;
        Some([old, new.as_ref()?].map(|file| with_neighbours(file)))
    });
    let now_s = START_S + node.clock_offset_ns / SECOND_NS.cast_signed();
    let judged = |[old, new]: [Vec<String>; 2]| {
        let dates =
            [&old, &new].map(|pems| pems.iter().find_map(|pem| programs::certificates::validity(pem)));
        (Succession::of([&old, &new], &hosts, now_s), format!("{dates:?}"))
    };
    let mut all = Vec::from_iter(changed).into_iter().chain([configured]).map(judged);
    all.find(|(succession, _)| *succession != Succession::Taken).unwrap_or((Succession::Taken, String::new()))
}

fn text(file: &Path) -> Option<String> {
    std::fs::read_to_string(file).ok()
}

/// The text of `file`, and those of the others in its folder, where its authority often is.
fn with_neighbours(file: &Path) -> Vec<String> {
    let entries = file.parent().and_then(|folder| folder.read_dir().ok()).into_iter().flatten().flatten();
    let others = BTreeSet::from_iter(entries.map(|entry| entry.path()).filter(|path| path.is_file()));
    text(file).into_iter().chain(others.iter().filter_map(|other| text(other))).collect()
}
