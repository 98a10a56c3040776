//! Reads label selectors, and what uses them to place and keep pods: affinity, spreading and budgets.

use super::Context;
use super::document::Field;
use super::workload::{Declared, amount};
use anyhow::Result;
use programs::cluster::{Affinity, Budget, Spread, Topology, Workload};
use std::collections::BTreeMap;

/// Whether `selector` selects `labels`. A missing one selects nothing, an empty one all.
pub(super) fn matches(selector: &Field<'_>, labels: &BTreeMap<String, String>) -> Result<bool> {
    let mut is_match =
        selector.clone().given().is_some() && has_all(labels, &selector.at("matchLabels").labels());
    for expression in selector.at("matchExpressions").items()? {
        let (value, values) = (labels.get(&expression.at("key").needed()?), expression.at("values").words()?);
        let is_in = value.is_some_and(|value| values.unwrap_or_default().contains(value));
        let operator = expression.at("operator").choice(&["In", "NotIn", "Exists", "DoesNotExist"])?;
        is_match &= [is_in, !is_in, value.is_some(), value.is_none()][operator];
    }
    Ok(is_match)
}

pub(super) fn has_all(labels: &BTreeMap<String, String>, wanted: &BTreeMap<String, String>) -> bool {
    wanted.iter().all(|(key, value)| labels.get(key) == Some(value))
}

/// The workloads that `selector` selects in the namespaces that count.
fn roles(
    selector: &Field<'_>,
    context: &Context<'_>,
    counts: impl Fn(&String) -> bool,
) -> Result<Vec<String>> {
    let mut roles = Vec::new();
    for workload in context.workloads.iter().filter(|workload| counts(&workload.object.namespace)) {
        roles.extend(matches(selector, &workload.labels)?.then(|| workload.role.clone()));
    }
    Ok(roles)
}

/// The topology of a term; `None`, with a note, if hosts have no such label here.
fn topology(term: &Field<'_>, context: &mut Context<'_>) -> Result<Option<Topology>> {
    let key = term.at("topologyKey").needed()?;
    let topology = super::ties::topology(&key);
    context.notes.extend(
        topology
            .is_none()
            .then(|| format!("rules about `{key}` are left out: hosts have only names and zones")),
    );
    Ok(topology)
}

fn is_per_revision(term: &Field<'_>) -> Result<bool> {
    Ok(term.at("matchLabelKeys").words()?.unwrap_or_default().iter().any(|key| key.ends_with("-hash")))
}

/// Adds the rules of `declared` to `workload`.
pub(super) fn read(
    declared: &Declared<'_>,
    context: &mut Context<'_>,
    workload: &mut Workload,
) -> Result<()> {
    let (pod, own) = (&declared.pod, &declared.object.namespace);
    for (key, is_anti) in [("podAffinity", false), ("podAntiAffinity", true)] {
        let rules = pod.at("affinity").at(key);
        let mut terms = Vec::from_iter(
            rules
                .at("requiredDuringSchedulingIgnoredDuringExecution")
                .items()?
                .into_iter()
                .map(|term| (term, None)),
        );
        for preferred in rules.at("preferredDuringSchedulingIgnoredDuringExecution").items()? {
            terms.push((preferred.at("podAffinityTerm"), Some(preferred.at("weight").number_or(1)?)));
        }
        for (term, weight) in terms {
            let namespaces = term.at("namespaces").words()?.unwrap_or_else(|| vec![own.clone()]);
            let is_anywhere = term.at("namespaceSelector").given().is_some();
            let roles = roles(&term.at("labelSelector"), context, |namespace| {
                is_anywhere || namespaces.contains(namespace)
            })?;
            let is_per_revision = is_per_revision(&term)?;
            let topology = topology(&term, context)?;
            workload.affinities.extend(topology.map(|topology| Affinity {
                roles,
                topology,
                is_anti,
                weight,
                is_per_revision,
            }));
        }
    }
    for term in pod.at("topologySpreadConstraints").items()? {
        let Some(topology) = topology(&term, context)? else { continue };
        workload.spreads.push(Spread {
            roles: roles(&term.at("labelSelector"), context, |namespace| namespace == own)?,
            topology,
            max_skew: term.at("maxSkew").number_or(1)?.max(1),
            is_required: term.at("whenUnsatisfiable").choice(&["DoNotSchedule", "ScheduleAnyway"])? == 0,
            is_per_revision: is_per_revision(&term)?,
            honors_taints: term.at("nodeTaintsPolicy").choice(&["Ignore", "Honor"])? == 1,
            ignores_selector: term.at("nodeAffinityPolicy").choice(&["Honor", "Ignore"])? == 1,
            min_domains: term.at("minDomains").number_or(0)?,
        });
    }
    let ports = declared
        .containers
        .iter()
        .flat_map(|(.., container)| container.at("ports").items().unwrap_or_default());
    if ports.into_iter().any(|port| {
        port.at("hostPort").given().is_some_and(|port| !port.is("0")) || pod.at("hostNetwork").is("true")
    }) {
        // Two pods can't have one port of a host.
        workload.affinities.push(Affinity {
            roles: vec![declared.role.clone()],
            is_anti: true,
            ..Affinity::default()
        });
    }
    super::ties::read(declared, context, workload)
}

pub(super) fn budgets(context: &Context<'_>) -> Result<Vec<Budget>> {
    let budget = |object: &super::Object| {
        let spec = object.root().at("spec");
        let budget = Budget {
            name: object.name.clone(),
            roles: roles(&spec.at("selector"), context, |namespace| *namespace == object.namespace)?,
            min_available: amount(&spec.at("minAvailable"))?,
            max_unavailable: amount(&spec.at("maxUnavailable"))?,
            always_evicts_unready: spec.at("unhealthyPodEvictionPolicy").is("AlwaysAllow"),
        };
        if budget.min_available.is_some() && budget.max_unavailable.is_some() {
            return Err(spec.at("maxUnavailable").error("can't be set together with `minAvailable`"));
        }
        Ok(budget)
    };
    context.of_kind("PodDisruptionBudget").map(budget).collect()
}
