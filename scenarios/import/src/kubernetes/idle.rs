//! The safeguards that manifests declare and that do nothing, since they select no pod or allow everything.

use crate::Project;
use crate::model::Document;
use programs::cluster::{Affinity, Amount, Budget, Objects, Spread, Topology, Workload};
use scenarios::diagnostics::nearest;
use serde_json::Value;

const NO_POD: &str = "selects no pod";

/// A safeguard that does nothing.
#[derive(Clone, Debug)]
pub struct IdleSafeguard {
    /// Such as `the spread constraint of db`.
    pub name: String,
    /// Such as `selects no pod`.
    pub why: String,
    /// What it is plainly meant to do.
    pub repair: Option<Repair>,
}

/// A rule that works, for the workload with this role.
#[derive(Clone, Debug)]
pub enum Repair {
    /// A spread constraint.
    Spread(String, Spread),
    /// An anti-affinity.
    Apart(String, Affinity),
    /// A budget of one unavailable pod, in place of that with this name.
    Budget(String, String),
}

impl Repair {
    /// The role of its workload.
    pub fn role(&self) -> &str {
        let (Self::Spread(role, _) | Self::Apart(role, _) | Self::Budget(role, _)) = self;
        role
    }

    /// Adds it to `objects`.
    pub fn apply(&self, objects: &mut Objects) {
        let Some(index) = objects.index_of(self.role()) else { return };
        let (workload, roles) = (&mut objects.workloads[index], vec![self.role().to_owned()]);
        match self {
            Self::Spread(_, spread) => {
                workload.spreads.retain(|other| other.topology != spread.topology);
                workload.spreads.push(Spread { roles, max_skew: 1, ..spread.clone() });
            }
            Self::Apart(_, term) => workload.affinities.push(Affinity { roles, ..term.clone() }),
            Self::Budget(_, name) => {
                objects.budgets.retain(|budget| budget.name != *name);
                let (name, max_unavailable) = (name.clone(), Some(Amount::Pods(1)));
                objects.budgets.push(Budget { name, roles, max_unavailable, ..Budget::default() });
            }
        }
    }
}

impl Project {
    /// The safeguards of its manifests that do nothing.
    pub fn idle_safeguards(&self) -> Vec<IdleSafeguard> {
        let Some(objects) = self.cluster.as_ref().map(super::Cluster::objects) else { return Vec::new() };
        let mut all = Vec::from_iter(objects.workloads.iter().flat_map(of_placement));
        all.extend(self.documents.iter().flat_map(of_topology_keys));
        all.extend(objects.budgets.iter().filter_map(|budget| of_budget(budget, objects)));
        all.extend(
            self.documents.iter().filter_map(|document| of_reference(document, &self.documents, objects)),
        );
        all
    }
}

fn idle(name: String, why: &str, repair: Option<Repair>) -> IdleSafeguard {
    IdleSafeguard { name, why: why.to_owned(), repair }
}

fn of_placement(workload: &Workload) -> Vec<IdleSafeguard> {
    let role = &workload.role;
    let most = workload.autoscaler.as_ref().map_or(workload.replicas, |one| one.most);
    let spreads = workload.spreads.iter().filter_map(|spread| {
        let why = match &spread.roles[..] {
            [] => NO_POD,
            roles if !roles.contains(role) => "selects none of its pods",
            [_] if most > 1 && spread.max_skew >= most => {
                "has a `maxSkew` that allows all its pods in one place"
            }
            _ => return None,
        };
        Some(idle(
            format!("the spread constraint of {role}"),
            why,
            Some(Repair::Spread(role.clone(), spread.clone())),
        ))
    });
    let terms = workload.affinities.iter().filter(|term| term.roles.is_empty()).map(|term| {
        idle(format!("the anti-affinity of {role}"), NO_POD, Some(Repair::Apart(role.clone(), term.clone())))
    });
    spreads.chain(terms).collect()
}

/// The rules of a workload that are about a label which is neither a host's name nor its zone.
fn of_topology_keys(document: &Document) -> Vec<IdleSafeguard> {
    fn add<'a>(value: &'a Value, path: &mut Vec<&'a str>, found: &mut Vec<(Vec<&'a str>, &'a str)>) {
        found.extend(value["topologyKey"].as_str().map(|key| (path.clone(), key)));
        value.as_array().into_iter().flatten().for_each(|item| add(item, path, found));
        for (key, inner) in value.as_object().into_iter().flatten() {
            path.push(key);
            add(inner, path, found);
            path.pop();
        }
    }
    let Some(role) = &document.role else { return Vec::new() };
    let mut found = Vec::new();
    add(&document.value, &mut Vec::new(), &mut found);
    found.retain(|(path, key)| super::ties::topology(key).is_none() && !path.contains(&"podAffinity"));
    let of_key = |(path, key): (Vec<&str>, &str)| {
        let known = [Topology::Host, Topology::Zone];
        let near = nearest(key, known.map(Topology::key)).filter(|_| !key.ends_with("/region"));
        let meant = known.into_iter().find(|one| Some(one.key()) == near);
        let why = format!("has the topology key `{key}`, which tells no host or zone from another here");
        if path.contains(&"podAntiAffinity") {
            let weight = path.contains(&"podAffinityTerm").then_some(100);
            let term = |topology| Affinity { topology, is_anti: true, weight, ..Affinity::default() };
            idle(
                format!("the anti-affinity of {role}"),
                &why,
                meant.map(|one| Repair::Apart(role.clone(), term(one))),
            )
        } else {
            let spread = |topology| Spread { topology, is_required: true, ..Spread::default() };
            idle(
                format!("the spread constraint of {role}"),
                &why,
                meant.map(|one| Repair::Spread(role.clone(), spread(one))),
            )
        }
    };
    found.into_iter().map(of_key).collect()
}

fn of_budget(budget: &Budget, objects: &Objects) -> Option<IdleSafeguard> {
    let selected = Vec::from_iter(budget.roles.iter().filter_map(|role| objects.workload_of(role)));
    let pods: u32 = selected.iter().map(|one| one.replicas).sum();
    let allows_all = budget.max_unavailable.is_some_and(|amount| amount.up(pods) >= pods)
        || budget.min_available.is_some_and(|amount| amount.up(pods) == 0);
    let (why, meant) = match &selected[..] {
        // An operator may make the pods that it selects.
        [] if budget.roles.is_empty() && objects.operated.is_empty() => {
            let replicated = Vec::from_iter(objects.workloads.iter().filter(|one| one.replicas > 1));
            let named = replicated
                .iter()
                .filter(|one| budget.name.contains(&one.name))
                .max_by_key(|one| one.name.len());
            (NO_POD, named.or(replicated.first().filter(|_| replicated.len() == 1)).copied())
        }
        [first, ..] if pods > 1 && allows_all => ("allows all its pods to go at once", Some(*first)),
        _ => return None,
    };
    let repair = meant.map(|one| Repair::Budget(one.role.clone(), budget.name.clone()));
    Some(idle(format!("the disruption budget {}", budget.name), why, repair))
}

/// A Service or an autoscaler that leads to no workload.
fn of_reference(document: &Document, all: &[Document], objects: &Objects) -> Option<IdleSafeguard> {
    let (value, spec) = (&document.value, &document.value["spec"]);
    let name = value["metadata"]["name"].as_str()?;
    match value["kind"].as_str()? {
        "Service"
            if objects.operated.is_empty()
                && spec["selector"].as_object().is_some_and(|it| !it.is_empty()) =>
        {
            let is_idle = objects
                .services
                .iter()
                .filter(|one| one.name == name)
                .all(|one| one.roles.is_empty() && one.external.is_empty());
            is_idle.then(|| idle(format!("the Service {name}"), NO_POD, None))
        }
        "HorizontalPodAutoscaler" => {
            let target = &spec["scaleTargetRef"];
            let is_target = |other: &Document| {
                other.value["kind"] == target["kind"] && other.value["metadata"]["name"] == target["name"]
            };
            (!all.iter().any(is_target))
                .then(|| idle(format!("the autoscaler {name}"), "names no workload", None))
        }
        _ => None,
    }
}
