//! Reads Kubernetes manifests into the [model](crate::model): each container becomes one, and the rest becomes the cluster's objects.

mod analyses;
mod calls;
mod chart;
mod configs;
mod container;
mod document;
mod fit;
mod gitops;
mod idle;
pub(super) mod meaning;
pub(super) mod members;
mod network;
mod overlay;
mod placement;
pub(super) mod release;
mod scalars;
mod sources;
pub(super) mod stand_ins;
mod stories;
#[cfg(test)]
mod tests;
mod ties;
mod upgrade;
mod values;
mod workload;

pub(super) use fit::Cluster;
pub use idle::{IdleSafeguard, Repair};
pub(super) use sources::{are_manifests, common_folder, has_workloads, rendered_below};
pub use stories::{STORIES, Story};
pub use upgrade::Charts;
pub use values::as_values;

use crate::Selection;
use crate::model::{Document, Keys, System};
use crate::secrets::Outside;
use anyhow::{Result, ensure};
use document::Object;
use programs::cluster::{Named, Objects};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use workload::Declared;

/// Kinds that are read with the workloads, or that change nothing in a run.
const KNOWN: &str = "Service Ingress HTTPRoute ConfigMap Secret PersistentVolumeClaim PersistentVolume StorageClass PodDisruptionBudget \
    HorizontalPodAutoscaler Namespace ServiceAccount Role RoleBinding ClusterRole ClusterRoleBinding CustomResourceDefinition \
    IngressClass PodSecurityPolicy ServiceMonitor PodMonitor PrometheusRule Kustomization";
/// Kinds of Kubernetes itself that would change a run.
const NOT_MODELLED: &str = "NetworkPolicy PriorityClass LimitRange ResourceQuota Endpoints EndpointSlice APIService \
    MutatingWebhookConfiguration ValidatingWebhookConfiguration";
/// What annotations for hogwash begin with, and those of them that are keys of `[workload]`.
const ANNOTATION: &str = "hogwash/";
const OF_USERS: &str = "workload.";

/// What all objects are read with.
struct Context<'a> {
    objects: &'a [Object],
    workloads: &'a [Declared<'a>],
    outside: &'a Outside,
    notes: &'a mut Vec<String>,
    names: ties::Names,
    /// Whether they are the new version of a change. Then a broken reference is a finding of [`release`], and no error.
    is_new_version: bool,
}

impl<'a> Context<'a> {
    fn of_kind(&self, kind: &'a str) -> impl Iterator<Item = &'a Object> + use<'a> {
        self.objects.iter().filter(move |object| object.kind == kind)
    }

    fn find(&self, kind: &'a str, namespace: &str, name: &str) -> Option<&'a Object> {
        self.of_kind(kind).find(|object| object.namespace == namespace && object.name == name)
    }
}

/// The system of the manifests at `path`.
pub(super) fn read(path: &Path, selection: &Selection, notes: &mut Vec<String>) -> Result<System> {
    let path = &sources::rendered_folder(path).unwrap_or_else(|| path.to_owned());
    let overlay = overlay::Overlay::at(path);
    let (objects, outside) = (sources::read(path, selection, &overlay, notes)?, Outside::default());
    notes.extend(gitops::commands(&objects));
    let workloads = workload::declared(&objects)?;
    ensure!(
        !workloads.is_empty(),
        "`{}` has no Deployment, StatefulSet, DaemonSet, Job or CronJob{}",
        path.display(),
        { Vec::from_iter(notes.iter().chain(&others(&objects)).map(|note| format!("\n  {note}"))).concat() }
    );
    notes.extend(others(&objects));
    let mut context = Context {
        objects: &objects,
        workloads: &workloads,
        outside: &outside,
        notes,
        names: ties::Names::default(),
        is_new_version: selection.change.is_some() && selection.successor.is_none(),
    };
    let mut cluster = Objects {
        services: network::services(&mut context)?,
        budgets: placement::budgets(&context)?,
        operated: Vec::from_iter(left_out(&objects, false)),
        renamed: overlay.renamed(),
        ..Objects::default()
    };
    for service in &cluster.services {
        if cluster.named(&service.name, &service.namespace) == Some(Named::Nothing) {
            context.notes.push(format!(
                "Service/{} names {}, which the manifests lack",
                service.name, service.external
            ));
        }
    }
    let mut containers = Vec::new();
    for declared in &workloads {
        let (workload, own) = workload::read(declared, &mut context, &mut cluster)?;
        cluster.workloads.push(workload);
        containers.extend(own);
    }
    let name = sources::name(path);
    let mut users: Keys = objects
        .iter()
        .flat_map(annotations)
        .filter_map(|(key, value)| Some((key.strip_prefix(OF_USERS)?.to_owned(), value)))
        .collect();
    selection.file.iter().for_each(|file| file.add_workload(&mut users));
    let mut users = BTreeMap::from_iter(users);
    if let Some(target) = users.get("target").map(|target| target.trim_matches('"').to_owned()) {
        cluster.services.iter_mut().for_each(|service| service.is_entrance = service.roles.contains(&target));
    } else if !context.is_new_version {
        network::check_entrances(&context, &cluster.services)?;
    }
    if cluster.services.iter().any(network::leads_outside) {
        users.entry(crate::outside::KEY.to_owned()).or_insert_with(|| true.to_string());
    }
    Ok(System {
        documents: objects.iter().map(|object| document_of(object, &workloads)).collect(),
        project: name.clone(),
        name: Some(name),
        containers,
        workload: users.into_iter().collect(),
        cluster: Some(Cluster::new(cluster, selection)?),
        outside,
        ..System::default()
    })
}

fn document_of(object: &Object, workloads: &[Declared<'_>]) -> Document {
    let role = workloads
        .iter()
        .find(|workload| std::ptr::eq(workload.object, object))
        .map(|workload| workload.role.clone());
    Document { title: object.title(), role, value: object.value().clone(), as_sent: object.as_sent() }
}

/// The words in annotations that may be paths on the host.
pub(super) fn named_files(documents: &[Document]) -> Vec<&str> {
    let keys = ["volumes", "files", "workload.description", "workload.traffic", "workload.prepare"];
    let texts = documents.iter().flat_map(|one| {
        keys.map(|key| one.value["metadata"]["annotations"][format!("{ANNOTATION}{key}")].as_str())
    });
    texts.flatten().flat_map(|text| text.split([' ', '\n', ':'])).collect()
}

/// The annotations of `object` that are keys of a scenario, with their values in TOML.
fn annotations(object: &Object) -> Keys {
    let own = |(key, text): (String, String)| {
        let is_plain = text.parse::<u64>().is_ok() || text.parse::<bool>().is_ok();
        Some((
            key.strip_prefix(ANNOTATION)?.to_owned(),
            if is_plain { text } else { crate::write::quoted(&text) },
        ))
    };
    object.root().at("metadata.annotations").labels().into_iter().filter_map(own).collect()
}

fn is(kinds: &str, object: &Object) -> bool {
    kinds.split_whitespace().any(|kind| kind == object.kind)
}

/// Whether only an operator or a controller acts on `object`.
fn is_custom(object: &Object) -> bool {
    !is(KNOWN, object) && !is(NOT_MODELLED, object) && workload::kind(object).is_none()
}

/// The titles of the objects that are left out: those of Kubernetes itself if `is_own`, and else custom resources.
fn left_out(objects: &[Object], is_own: bool) -> BTreeSet<String> {
    objects
        .iter()
        .filter(|object| if is_own { is(NOT_MODELLED, object) } else { is_custom(object) })
        .map(Object::title)
        .collect()
}

/// Notes about the objects that are left out.
fn others(objects: &[Object]) -> Vec<String> {
    let why = [
        (true, "not modelled, and left out"),
        (false, "left out, since only an operator or a controller acts on them"),
    ];
    let note = |(is_own, why)| {
        let names = Vec::from_iter(left_out(objects, is_own));
        (!names.is_empty()).then(|| format!("{why}: {}", crate::notes::some_of(&names)))
    };
    why.into_iter().filter_map(note).collect()
}
