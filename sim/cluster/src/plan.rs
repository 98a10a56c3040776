//! A cluster in a plan: its hosts are nodes, and the keys of the role `control-plane` hold the rest.

use crate::action::{Action, Script};
use crate::objects::Objects;
use crate::state::{Cluster, Host};
use sim::plan::{NodePlan, Plan};

/// The role of the control plane's node.
pub const CONTROL_PLANE: &str = "control-plane";
/// The role of the hosts.
pub const HOST: &str = "host";
/// The control plane's key with its [`Objects`] as JSON.
pub const OBJECTS: &str = "objects";
/// Its key with a [`Script`].
pub const ACTIONS: &str = "actions";
/// Its key with the workload that gets the worst placement.
pub const PACKED: &str = "packed";

/// The cluster of a plan.
#[derive(Clone, Debug)]
pub struct Setup {
    /// What its manifests declare.
    pub objects: Objects,
    /// Its hosts.
    pub hosts: Vec<Host>,
    /// What operators do.
    pub script: Script,
    /// The index of the workload that gets the worst placement.
    pub packed: Option<usize>,
}

impl Setup {
    /// The cluster among `nodes`, if there is one. `key` returns the value of a key of the control plane.
    ///
    /// # Errors
    /// What is wrong with a key.
    pub fn read<'a>(
        nodes: &[NodePlan],
        key: impl Fn(&str) -> Option<&'a str>,
    ) -> Result<Option<Self>, String> {
        let Some(json) = key(OBJECTS) else { return Ok(None) };
        let objects: Objects =
            serde_json::from_str(json).map_err(|error| format!("in its `{OBJECTS}`, {error}"))?;
        let host = |node: &NodePlan| {
            let zone = node.domains.get("zone").map_or("", String::as_str);
            Host::new(&node.name, zone, u64::from(node.cores) * 1000, node.memory_bytes)
        };
        let hosts: Vec<Host> = nodes.iter().filter(|node| node.role == HOST).map(host).collect();
        if hosts.is_empty() {
            return Err(format!("a cluster needs nodes of the role `{HOST}`"));
        }
        for workload in &objects.workloads {
            let count = |role: &str| nodes.iter().filter(|node| node.role == role).count();
            let is_whole = workload.containers.iter().all(|one| count(&one.role) == count(&workload.role));
            if workload.main().is_none() || count(&workload.role) == 0 || !is_whole {
                return Err(format!(
                    "each container of `{}` needs a role, all with the same `count`",
                    workload.role
                ));
            }
        }
        let script: Script =
            key(ACTIONS).unwrap_or_default().parse().map_err(|why| format!("in its `{ACTIONS}`, {why}"))?;
        let exists = |action: &Action| match action {
            Action::Change(id) | Action::Restore(id) => objects.configs.iter().any(|config| config.id == *id),
            Action::BadSetting(id) if objects.configs.iter().any(|config| config.id == *id) => true,
            Action::Drain(name) if hosts.iter().any(|host| host.name == *name) => true,
            _ => objects.index_of(action.subject()).is_some(),
        };
        if let Some((_, action)) = script.0.iter().find(|(_, action)| !exists(action)) {
            return Err(format!(
                "its `{ACTIONS}` name `{}`, which the cluster doesn't have",
                action.subject()
            ));
        }
        let index = |role: &str| {
            objects
                .index_of(role)
                .ok_or_else(|| format!("its `{PACKED}` names `{role}`, which is no workload"))
        };
        let packed = key(PACKED).filter(|role| !role.is_empty()).map(index).transpose()?;
        Ok(Some(Self { objects, hosts, script, packed }))
    }

    /// The cluster of `plan`, if it has a valid one.
    pub fn of(plan: &Plan) -> Option<Self> {
        Self::read(&plan.nodes, |key| plan.settings.get(&Self::setting(key)).map(String::as_str))
            .ok()
            .flatten()
    }

    /// The name of the setting with a `key` of the control plane.
    pub fn setting(key: &str) -> String {
        format!("{CONTROL_PLANE}.{key}")
    }

    /// The cluster once its first pods are placed.
    pub fn started(&self, seed: u64) -> Cluster {
        Cluster::started(self.objects.clone(), self.hosts.clone(), seed, self.packed)
    }
}

impl Objects {
    /// The value of [`OBJECTS`].
    pub fn json(&self) -> String {
        serde_json::to_string_pretty(self).expect("all keys are texts")
    }
}
