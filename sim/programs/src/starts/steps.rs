//! Chooses the steps of a deployment that can be rehearsed.

use super::Extent;
use super::rehearsal::{Job, Kind};
use crate::Program;
use crate::known_products::{Instance, Product};
use sim::description::runs_once;
use sim::plan::NodePlan;
use sim::stack::Deployment;
use std::collections::{BTreeMap, BTreeSet};

/// The job of preparing the disk of `node`; none if there is nothing to prepare.
pub(super) fn setup(
    deployment: &Deployment,
    node: &NodePlan,
    program: impl Fn(&NodePlan, Extent) -> Option<Program>,
) -> BTreeMap<String, Job> {
    let role = Role { deployment, name: &node.role };
    let has_setup = !role.option("setup").is_empty();
    let (prepares, extent, kind) = match crate::health::awaited_port(deployment, role.name) {
        _ if !role.has_image() => {
            (role.is_database() || role.is_formatted() || has_setup, Extent::Setup, Kind::Setup)
        }
        // Its own entrypoint can't be told to stop before the server.
        port @ 1.. if role.is_database() && role.after().next().is_none() => {
            (true, Extent::Whole, Kind::FirstStart(port))
        }
        _ => (has_setup, Extent::Setup, Kind::Setup),
    };
    let program = (prepares && role.is_remembered()).then(|| program(node, extent)).flatten();
    let job = |program| (node.name.clone(), Job { program, kind, after: Vec::new() });
    program.map(job).into_iter().collect()
}

/// The jobs of all migrations, and of the databases that they wait for.
pub(super) fn migrations(
    deployment: &Deployment,
    program: impl Fn(&NodePlan, Extent) -> Option<Program>,
) -> BTreeMap<String, Job> {
    let names: BTreeSet<&str> = deployment.nodes.iter().map(|node| &*node.role).collect();
    let roles = || names.iter().map(|name| Role { deployment, name });
    let awaited: BTreeSet<&str> = roles().flat_map(Role::after).map(|role| role.name).collect();
    let is_migration = |role: Role<'_>| role.ends() && awaited.contains(role.name);
    // Roles that wait only for others of these, or for known servers, which stay out.
    let mut fit = BTreeSet::new();
    while let Some(role) = roles().find(|role| {
        let is_served = |other: Role<'_>| fit.contains(other.name) || other.stays_out();
        let is_candidate = role.is_remembered() && (is_migration(*role) || role.is_database());
        !fit.contains(role.name) && is_candidate && role.after().all(is_served)
    }) {
        fit.insert(role.name);
    }
    let mut open: Vec<_> = roles().filter(|role| fit.contains(role.name) && is_migration(*role)).collect();
    let mut jobs = BTreeMap::new();
    while let Some(role) = open.pop() {
        let before = || role.after().filter(|other| fit.contains(other.name));
        open.extend(before().filter(|other| !other.nodes().any(|node| jobs.contains_key(&node.name))));
        let port = |other: Role<'_>| crate::health::awaited_port(deployment, other.name);
        let after: Vec<_> = before()
            .flat_map(|other| other.nodes().map(move |node| (node.name.clone(), port(other))))
            .collect();
        for node in role.named("remember-with").filter(|other| other.is_remembered()).flat_map(Role::nodes) {
            if let Some(program) = program(node, Extent::Whole).filter(|_| !fit.contains(&*node.role)) {
                jobs.insert(node.name.clone(), Job { program, kind: Kind::Beside, after: Vec::new() });
            }
        }
        for node in role.nodes() {
            let Some(program) = program(node, Extent::Whole) else { return BTreeMap::new() };
            let kind = if role.ends() { Kind::Migration } else { Kind::Database };
            jobs.insert(node.name.clone(), Job { program, kind, after: after.clone() });
        }
    }
    jobs
}

/// A role and its settings.
#[derive(Clone, Copy)]
struct Role<'a> {
    deployment: &'a Deployment,
    name: &'a str,
}

impl<'a> Role<'a> {
    fn option(self, key: &str) -> &'a str {
        self.deployment.program(self.name, key).unwrap_or_default().trim()
    }

    fn nodes(self) -> impl Iterator<Item = &'a NodePlan> {
        self.deployment.of_role(self.name)
    }

    /// The roles that it waits for.
    fn after(self) -> impl Iterator<Item = Self> {
        self.named("after")
    }

    fn named(self, key: &'static str) -> impl Iterator<Item = Self> {
        self.option(key).split_whitespace().map(move |name| Self { name, ..self })
    }

    fn has_image(self) -> bool {
        crate::images::has_image(|key| self.option(key))
    }

    fn is_remembered(self) -> bool {
        self.option("remember") != "false" && (self.option("shared").is_empty() || self.is_first_in_volumes())
    }

    fn volumes(self) -> BTreeSet<String> {
        let words = crate::command::words(self.option("shared")).unwrap_or_default();
        words.iter().filter_map(|word| Some(word.rsplit_once(':')?.0.to_owned())).collect()
    }

    /// Whether it has ended before any other node uses one of its shared volumes.
    fn is_first_in_volumes(self) -> bool {
        let roles = self.deployment.nodes.iter().map(|node| Self { name: &node.role, ..self });
        let sharing = roles.filter(|role| !role.volumes().is_disjoint(&self.volumes()));
        self.ends() && sharing.filter(|role| !role.waits_for(self.name)).count() == 1
    }

    /// Also by way of others.
    fn waits_for(self, name: &str) -> bool {
        let (mut open, mut awaited) = (vec![self], BTreeSet::new());
        while let Some(role) = open.pop() {
            open.extend(role.after().filter(|other| awaited.insert(other.name)));
        }
        awaited.contains(name)
    }

    /// Whether others wait for its end, and not for its port.
    fn ends(self) -> bool {
        runs_once(|key| self.option(key)) && matches!(self.option("ready"), "" | "0")
    }

    /// Whether it has all its data on its disk when it stops. `None` if it isn't a known server.
    fn is_durable(self) -> Option<bool> {
        let image = Product::of_role(|key| self.option(key)).filter(|_| !runs_once(|key| self.option(key)));
        image.map(|image| image.is_database)
    }

    fn is_database(self) -> bool {
        self.is_durable() == Some(true)
    }

    /// Whether it is a member of a cluster whose disk the host formats.
    fn is_formatted(self) -> bool {
        let instance = Instance::clustered_in_role(|key| self.option(key));
        instance.is_some_and(|instance| instance.product.is_database && instance.needs_launch())
    }

    /// Whether a rehearsal goes on without it, and fails if anybody calls it.
    fn stays_out(self) -> bool {
        self.is_durable() == Some(false)
    }
}
