//! Reads Services, and the Ingresses and routes that lead users to them.

use super::Context;
use super::document::Field;
use super::placement::has_all;
use super::workload::Declared;
use crate::model::Port;
use anyhow::Result;
use programs::cluster::{Service, ServicePort};
use std::collections::BTreeMap;

/// The label by which a Service selects one pod of a StatefulSet.
const POD_NAME: &str = "statefulset.kubernetes.io/pod-name";

/// The port with the number or name in `field`, among those of `containers`; `None` for a name that none has.
pub(super) fn port<'a>(
    field: &Field<'_>,
    containers: impl IntoIterator<Item = &'a Field<'a>>,
) -> Result<Option<u16>> {
    let name = field.needed()?;
    if !name.contains(|letter: char| letter.is_ascii_alphabetic()) {
        return field.port().map(Some);
    }
    let ports =
        containers.into_iter().map(|container| container.at("ports").items()).collect::<Result<Vec<_>>>()?;
    ports
        .iter()
        .flatten()
        .find(|port| port.at("name").is(&name))
        .map(|port| port.at("containerPort").port())
        .transpose()
}

fn is_tcp(port: &Field<'_>) -> bool {
    !port.at("protocol").is("UDP") && !port.at("protocol").is("SCTP")
}

pub(super) fn services(context: &mut Context<'_>) -> Result<Vec<Service>> {
    let mut services = Vec::new();
    for object in
        context.of_kind("Service").filter(|object| object.root().at("spec.template").given().is_none())
    {
        let spec = object.root().at("spec");
        if spec.at("type").is("ExternalName") {
            context
                .notes
                .push(format!("{} is left out: it names a host outside the cluster", object.title()));
            continue;
        }
        let mut selector = spec.at("selector").labels();
        let (is_selecting, pod) = (!selector.is_empty(), selector.remove(POD_NAME).unwrap_or_default());
        let selects = |workload: &&Declared<'_>| {
            is_selecting
                && workload.object.namespace == object.namespace
                && has_all(&workload.labels, &selector)
        };
        let selected: Vec<&Declared<'_>> = context.workloads.iter().filter(selects).collect();
        if selected.is_empty() {
            context
                .notes
                .push(format!("{} selects no pods, so connections to it are refused", object.title()));
        }
        let mut ports = Vec::new();
        for field in spec.at("ports").items()?.iter().filter(|port| is_tcp(port)) {
            let target = field
                .at("targetPort")
                .given()
                .filter(|target| !target.is("0") && !target.is(""))
                .unwrap_or_else(|| field.at("port"));
            let mut targets = BTreeMap::new();
            for workload in &selected {
                let port = port(&target, workload.containers.iter().map(|(.., container)| container))?;
                targets.extend(port.map(|port| (workload.role.clone(), port)));
            }
            ports.push(ServicePort { port: field.at("port").port()?, targets });
        }
        services.push(Service {
            name: object.name.clone(),
            namespace: object.namespace.clone(),
            is_headless: spec.at("clusterIP").is("None"),
            publishes_unready: spec.at("publishNotReadyAddresses").is("true"),
            pod,
            ports,
            roles: selected.iter().map(|workload| workload.role.clone()).collect(),
        });
    }
    Ok(services)
}

/// The backends of all Ingresses and routes in `namespace`: the name of a Service, and its port.
fn backends<'a>(context: &Context<'a>, namespace: &str) -> Result<Vec<[Field<'a>; 2]>> {
    let mut found = Vec::new();
    for object in context
        .of_kind("Ingress")
        .chain(context.of_kind("HTTPRoute"))
        .filter(|object| object.namespace == namespace)
    {
        let spec = object.root().at("spec");
        let mut backends = vec![spec.at("defaultBackend"), spec.at("backend")];
        for rule in spec.at("rules").items()? {
            backends.extend(rule.at("http.paths").items()?.iter().map(|path| path.at("backend")));
            backends.extend(rule.at("backendRefs").items()?);
        }
        let forms = [
            ["service.name", "service.port.number"],
            ["service.name", "service.port.name"],
            ["serviceName", "servicePort"],
            ["name", "port"],
        ];
        found.extend(backends.iter().flat_map(|backend| forms.map(|form| form.map(|path| backend.at(path)))));
    }
    Ok(found)
}

/// The names of the Services of a workload, and the ports of its pods: those that users reach first.
pub(super) fn entrances(
    declared: &Declared<'_>,
    context: &Context<'_>,
    services: &[Service],
) -> Result<(Vec<String>, Vec<Port>)> {
    let own: Vec<&Service> =
        services.iter().filter(|service| service.roles.contains(&declared.role)).collect();
    let (backends, mut ports) = (backends(context, &declared.object.namespace)?, Vec::new());
    let has_ingress = context.of_kind("Ingress").chain(context.of_kind("HTTPRoute")).next().is_some();
    for service in &own {
        let Some(object) = context.find("Service", &service.namespace, &service.name) else { continue };
        let spec = object.root().at("spec");
        for (field, port) in spec.at("ports").items()?.iter().filter(|port| is_tcp(port)).zip(&service.ports)
        {
            let name = field.at("name").text()?.unwrap_or_default();
            let is_routed = backends
                .iter()
                .any(|[to, at]| to.is(&service.name) && (at.is(&name) || at.is(&port.port.to_string())));
            let is_open =
                !has_ingress && (spec.at("type").is("LoadBalancer") || spec.at("type").is("NodePort"));
            let is_other = ["metrics", "https", "grpc", "admin"].iter().any(|word| name.contains(word));
            let is_http =
                (is_routed || is_other || name.starts_with("http")).then_some(is_routed || !is_other);
            let target = port.targets.get(&declared.role);
            ports.extend(target.map(|number| Port {
                number: *number,
                is_published: is_routed || is_open,
                outer: None,
                is_http,
            }));
        }
    }
    ports.sort_by_key(|port| !port.is_published);
    Ok((own.iter().map(|service| service.name.clone()).collect(), ports))
}
