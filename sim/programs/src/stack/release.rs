//! Whether the host has the release that the image of a tested cluster names.

use super::software::{Software, number, output, software};
use crate::Program;
use crate::known_products::Product;
use crate::known_products::releases::{is_named, releases};
use sim::description::{Role, System, Workload};
use sim::plan::Plan;
use sim::stack::{IMAGE, Stack, listed_roles};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Mutex, PoisonError};

/// The host's program would stand in for an image of another release, so a verdict wouldn't be about that image.
#[derive(Debug)]
#[non_exhaustive]
pub struct OtherRelease(Software);

impl fmt::Display for OtherRelease {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Software { role, product, version, image, .. } = &self.0;
        write!(
            formatter,
            "not judged: {role} names the image {image}, and this host has only {product} {}\n\
             `--pull` fetches the image, and `--host-version` tests the host's release in its place",
            version.as_deref().unwrap_or("of an unknown version")
        )
    }
}

impl std::error::Error for OtherRelease {}

/// The first server that the clients or messages of `plan` test, and that would run another product than it names, or in a cluster
/// another release.
pub fn other_release(plan: &Plan, stack: &dyn Stack) -> Option<OtherRelease> {
    let (system, setting) =
        (System::of(plan), |name: &str| plan.settings.get(name).map_or("", String::as_str));
    // An adapter may lead to any product, and so may the team's own messages.
    let is_open = [Workload::ADAPTER, Workload::MESSAGES].contains(system.workload);
    let row = |role: &Role| if is_open { Some(role.product?.value) } else { system.workload.product() };
    let targets =
        Vec::from_iter(listed_roles(setting("workload.target")).filter_map(|one| one.split(':').next()));
    let is_tested = |role: &str| {
        let Some(row) = system.role(role).and_then(row) else { return false };
        let is_used = targets.iter().all(|target| target.is_empty()) || targets.contains(&role);
        let is_cluster = Product::clustered().any(|product| product.row == row)
            || targets.len() > 1
            || plan.nodes.iter().filter(|node| node.role == role).count() > 1;
        let image = setting(&format!("{role}.{IMAGE}"));
        is_used && row.is_in(image) && (is_cluster && !releases(image).is_empty() || fork(image).is_some())
    };
    // Asking a program for its version takes a simulation.
    system.roles.iter().find(|role| is_tested(&role.name))?;
    let is_other = |Software { image, product, version, .. }: &Software| {
        fork(image).is_some_and(|fork| fork != *product)
            || !releases(image).is_empty() && !is_named(image, version.as_deref().unwrap_or_default())
    };
    let mut all = software(plan, stack).into_iter();
    all.find(|one| one.is_from_host && is_tested(&one.role) && is_other(one)).map(OtherRelease)
}

/// The name of the product of `image`, if another one may stand in for it.
fn fork(image: &str) -> Option<&'static str> {
    Some(Product::find(image)?.fork_in(image)?.title)
}

/// The program of `product` that has the release of `image`, if the host's `PATH` has that behind another.
pub(super) fn installed(product: &Product, image: &str) -> Option<String> {
    static VERSIONS: Mutex<BTreeMap<String, String>> = Mutex::new(BTreeMap::new());
    let (name, arguments) = product.version.split_first().filter(|_| !releases(image).is_empty())?;
    let name = product.fork_on_host(image).map_or(*name, |fork| fork.program);
    let mut paths = Vec::from_iter(sim::host::path().split(':').map(|folder| format!("{folder}/{name}")));
    paths.retain(|path| std::path::Path::new(path).is_file());
    let file = |path: &String| std::fs::canonicalize(path).ok();
    paths.iter().find(|path| file(path) != file(&paths[0]))?;
    let mut versions = VERSIONS.lock().unwrap_or_else(PoisonError::into_inner);
    // All are asked at once, by the check before a run: no simulation can start another.
    for path in &paths {
        let command = [path.as_str()].iter().chain(arguments).map(|word| (*word).to_owned()).collect();
        let ask = || number(&output(Program { command, ..Program::default() })?);
        versions.entry(path.clone()).or_insert_with(|| ask().unwrap_or_default());
    }
    paths
        .iter()
        .position(|path| is_named(image, &versions[path]))
        .filter(|at| *at > 0)
        .map(|at| paths[at].clone())
}
