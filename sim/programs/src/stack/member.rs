//! Roles of products that form clusters: what the host runs for them, and their limits.

use super::program::Keys;
use crate::Program;
use crate::keys::HOSTNAME;
use crate::known_products::limits::LIMITS;
use crate::known_products::{Config, Instance, Launch, Product, Seat};
use crate::starts::{Extent, Preparation};
use sim::description::Workload;
use sim::plan::NodePlan;
use sim::stack::{CLUSTER, CannotRun, IMAGE, program_roles};
use sim::text::fill_placeholders;
use std::collections::BTreeMap;

/// The `cluster` and `ready` of the roles whose server hogwash sets up.
pub(super) fn implied(settings: &BTreeMap<String, String>, nodes: &[NodePlan]) -> Vec<(String, String)> {
    let mut implied = Vec::new();
    // An importer says which containers belong together.
    let is_imported =
        settings.keys().any(|name| name.ends_with(".container") || name.ends_with(cluster::OBJECTS));
    for role in program_roles(settings).filter(|_| !is_imported) {
        let key = |key: &str| settings.get(&format!("{role}.{key}")).map_or("", String::as_str);
        let is_plain =
            |instance: &Instance| instance.config.command.first().is_none_or(|word| word.starts_with('-'));
        let Some(instance) = Instance::clustered_in_role(key).filter(is_plain) else { continue };
        let is_several = nodes.iter().filter(|node| node.role == role).count() > 1;
        // Only the built-in client needs nodes that can serve alone to be one cluster.
        let row = instance.product.row;
        let is_joined = row.elects || is_several && Workload::of(settings).product() == Some(row);
        if crate::images::has_image(key) || !is_joined {
            continue;
        }
        implied.extend(is_several.then(|| (format!("{role}.{CLUSTER}"), role.to_owned())));
        implied.extend(instance.port().map(|port| (format!("{role}.ready"), port.to_string())));
    }
    implied
}

/// A node of a cluster product.
pub(super) struct Member {
    pub(super) instance: Instance,
    /// What it gets beside its own configuration. It has words if the host stands in for its image.
    pub(super) launch: Launch,
    pub(super) is_launched: bool,
}

impl Member {
    /// Gives `program` the further variables and files.
    pub(super) fn furnish(&self, program: &mut Program) {
        program.environment.extend(self.launch.environment.clone());
        program.texts.extend(self.launch.texts.clone());
    }
}

impl Keys<'_> {
    /// The node as one of a cluster product, if it is one. Its setup doesn't depend on limits, so all seeds share it.
    pub(super) fn member(&self, extent: Extent) -> Result<Option<Member>, CannotRun> {
        let cannot = |reason| {
            let program = Some(self.get(IMAGE)).filter(|image| !image.is_empty()).unwrap_or(self.target.role);
            CannotRun { program: program.to_owned(), reason }
        };
        let Some(mut instance) = Instance::clustered(self.config()) else {
            let limited =
                Product::clustered().filter(|it| it.clustering.is_some_and(|it| !it.limits.is_empty()));
            let reason = format!(
                "only these products have `{LIMITS}`: {}",
                Vec::from_iter(limited.map(|it| it.titles[0])).join(", ")
            );
            return if self.get(LIMITS).trim().is_empty() { Ok(None) } else { Err(cannot(reason)) };
        };
        let versions = self.deployment.prepared::<Preparation>().map(|prepared| &prepared.versions);
        let version = versions.and_then(|versions| versions.get(self.target.role)).map(String::as_str);
        let limits = if extent == Extent::Whole { self.limits() } else { "" };
        let limited = instance.limited(limits, version).map_err(cannot)?;
        instance.config.environment.extend(limited.environment.clone());
        let is_server = |word: &String| instance.product.version.first() == Some(&word.as_str());
        let may_choose = !self.has_image()
            && (instance.needs_launch() || instance.config.command.first().is_some_and(is_server));
        let chosen =
            may_choose.then(|| super::release::installed(instance.product, self.get(IMAGE))).flatten();
        let is_launched = !self.has_image() && instance.needs_launch() || chosen.is_some();
        let mut launch =
            if is_launched { instance.launch(&self.seat()).map_err(cannot)? } else { Launch::default() };
        if let Some(path) = chosen.filter(|_| launch.words.first().is_some_and(is_server)) {
            launch.words[0] = path;
        }
        launch.environment.extend(limited.environment);
        launch.texts.extend(limited.texts);
        launch.added.extend(limited.added);
        instance.config.texts.extend(launch.texts.clone());
        Ok(Some(Member { instance, launch, is_launched }))
    }

    /// Whether the node is a broker that is told to sync each message.
    pub(super) fn syncs(&self) -> bool {
        Instance::clustered(self.config()).is_some_and(|instance| instance.syncs())
    }

    /// The role's configuration on this node.
    fn config(&self) -> Config {
        Config::of_role(|key| self.get(key)).on(&self.target)
    }

    /// The nodes of its cluster; without one, only itself.
    fn peers(&self) -> impl Iterator<Item = &NodePlan> {
        let name = Some(self.get(CLUSTER)).filter(|name| !name.is_empty());
        self.deployment.nodes.iter().filter(move |node| {
            node.name == self.target.node
                || name.is_some() && self.deployment.program(&node.role, CLUSTER) == name
        })
    }

    fn seat(&self) -> Seat {
        let host = |node: &NodePlan| {
            let own = self.deployment.program(&node.role, HOSTNAME).filter(|name| !name.is_empty());
            own.map_or(node.name.clone(), |name| fill_placeholders(name, &node.name))
        };
        let index = self.peers().position(|node| node.name == self.target.node).unwrap_or(0);
        Seat { peers: self.peers().map(host).collect(), index, is_container: self.get("container") == "true" }
    }

    /// Its own limits, or else the first of its cluster.
    pub(super) fn limits(&self) -> &str {
        let roles = [self.target.role].into_iter().chain(self.peers().map(|node| &*node.role));
        roles
            .filter_map(|role| self.deployment.program(role, LIMITS))
            .find(|limits| !limits.is_empty())
            .unwrap_or_default()
    }
}
