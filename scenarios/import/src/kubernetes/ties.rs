//! Reads what ties pods to hosts and zones: selectors, node affinity, `nodeName`, and their volumes.

use super::Context;
use super::document::{Field, Object};
use super::workload::Declared;
use anyhow::Result;
use programs::cluster::{Places, Topology, Workload};

/// What the provisioners of volumes on a host's own disks have in their names.
const LOCAL: [&str; 4] = ["no-provisioner", "local", "hostpath", "lvm"];

/// The names of hosts and of zones that manifests have. The index of each is its number in the simulation.
#[derive(Default)]
pub(super) struct Names([Vec<String>; 2]);

impl Names {
    fn numbers(&mut self, topology: Topology, names: Vec<String>) -> Vec<u32> {
        let known = &mut self.0[topology as usize];
        let number = |name: String| {
            let index = known.iter().position(|other| *other == name).unwrap_or(known.len());
            known.extend((index == known.len()).then_some(name));
            u32::try_from(index).unwrap_or(u32::MAX)
        };
        names.into_iter().map(number).collect()
    }
}

/// What a label of hosts stands for, if they have it here.
pub(super) fn topology(key: &str) -> Option<Topology> {
    match key.rsplit('/').next() {
        Some("hostname" | "metadata.name") => Some(Topology::Host),
        Some("zone") => Some(Topology::Zone),
        _ => None,
    }
}

/// The hosts and the zones that a rule allows.
type Allowed = [Places; 2];

/// Narrows `places` to what `other` allows too. What would leave none is ignored.
fn narrow(places: &mut Places, other: Places) {
    if places.only.is_empty() {
        places.only = other.only;
    } else if places.only.iter().any(|number| other.only.contains(number)) {
        places.only.retain(|number| other.only.contains(number));
    }
    places.except.extend(other.except);
}

/// Narrows `allowed` by one requirement: a key, an operator and its values.
fn require(
    allowed: &mut Allowed,
    (key, operator, values): (&str, &str, Vec<String>),
    role: &str,
    context: &mut Context<'_>,
) {
    match (topology(key), operator) {
        (Some(topology), "In" | "NotIn") => {
            let numbers = context.names.numbers(topology, values);
            let (only, except) = if operator == "In" { (numbers, Vec::new()) } else { (Vec::new(), numbers) };
            narrow(&mut allowed[topology as usize], Places { only, except });
        }
        (None, _) if !key.ends_with("/os") && !key.ends_with("/arch") => context.notes.push(format!(
            "all hosts count as those that {role} asks for with `{key}`; if few have that label, or they share a zone, it fails more often"
        )),
        _ => {}
    }
}

/// Narrows `allowed` by a selector, of whose terms a host must meet one.
fn select(allowed: &mut Allowed, selector: &Field<'_>, role: &str, context: &mut Context<'_>) -> Result<()> {
    let mut terms = Vec::new();
    for term in selector.at("nodeSelectorTerms").items()? {
        let mut own = Allowed::default();
        for one in [term.at("matchExpressions").items()?, term.at("matchFields").items()?].concat() {
            let (key, operator) = (one.at("key").needed()?, one.at("operator").needed()?);
            require(
                &mut own,
                (&key, &operator, one.at("values").words()?.unwrap_or_default()),
                role,
                context,
            );
        }
        terms.push(own);
    }
    for (index, places) in allowed.iter_mut().enumerate() {
        let either = terms.iter().map(|term| term[index].clone()).reduce(|mut all, other| {
            all.except.retain(|number| other.except.contains(number));
            if all.only.is_empty() || other.only.is_empty() {
                all.only.clear();
            } else {
                all.only.extend(other.only);
                all.only.sort_unstable();
                all.only.dedup();
            }
            all
        });
        narrow(places, either.unwrap_or_default());
    }
    Ok(())
}

/// Adds the ties of `declared` to `workload`.
pub(super) fn read(
    declared: &Declared<'_>,
    context: &mut Context<'_>,
    workload: &mut Workload,
) -> Result<()> {
    let (pod, role, mut allowed) = (&declared.pod, declared.role.as_str(), Allowed::default());
    let name = pod.at("nodeName").text()?.filter(|name| !name.is_empty());
    let name = name.map(|name| (Topology::Host.key().to_owned(), name));
    for (key, value) in name.into_iter().chain(pod.at("nodeSelector").labels()) {
        require(&mut allowed, (&key, "In", vec![value]), role, context);
    }
    let required = pod.at("affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution");
    select(&mut allowed, &required, role, context)?;
    for template in declared.object.root().at("spec.volumeClaimTemplates").items()? {
        workload.has_local_claim |= has_local_class(&template.at("spec"), context);
    }
    for volume in pod.at("volumes").items()? {
        let Some(name) = volume.at("persistentVolumeClaim.claimName").text()? else { continue };
        let Some(claim) = context.find("PersistentVolumeClaim", &workload.namespace, &name) else { continue };
        let spec = claim.root().at("spec");
        let is_bound = |volume: &&Object| {
            spec.at("volumeName").is(&volume.name) || volume.root().at("spec.claimRef.name").is(&name)
        };
        if let Some(volume) = context.of_kind("PersistentVolume").find(is_bound) {
            select(&mut allowed, &volume.root().at("spec.nodeAffinity.required"), role, context)?;
            workload.has_local_claim |= is_local(volume);
        } else {
            workload.has_local_claim |= has_local_class(&spec, context);
        }
    }
    [workload.hosts, workload.zones] = allowed;
    Ok(())
}

fn is_local(volume: &Object) -> bool {
    ["spec.local", "spec.hostPath"].iter().any(|key| volume.root().at(key).given().is_some())
}

/// Whether the class of the claim with this `spec` has its volumes on hosts. Of a class that the manifests lack, the name decides.
fn has_local_class(spec: &Field<'_>, context: &Context<'_>) -> bool {
    let Ok(Some(class)) = spec.at("storageClassName").text() else { return false };
    let declared = context.of_kind("StorageClass").find(|object| object.name == class);
    let provisioner = declared.and_then(|object| object.root().at("provisioner").text().ok().flatten());
    let mut volumes = context
        .of_kind("PersistentVolume")
        .filter(|volume| volume.root().at("spec.storageClassName").is(&class))
        .peekable();
    if volumes.peek().is_some() {
        return volumes.any(is_local);
    }
    LOCAL.iter().any(|word| provisioner.as_ref().unwrap_or(&class).contains(word))
}
