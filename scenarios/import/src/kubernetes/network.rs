//! Reads Services, and the Ingresses and routes that lead users to them.

use super::Context;
use super::document::{Field, Object};
use super::placement::has_all;
use super::workload::Declared;
use crate::model::Port;
use anyhow::Result;
use programs::cluster::{Service, ServicePort};
use std::collections::BTreeMap;

/// The label by which a Service selects one pod of a StatefulSet.
pub(super) const POD_NAME: &str = "statefulset.kubernetes.io/pod-name";
/// Where the backends of Ingresses and routes have the name of a Service, and its port.
pub(super) const BACKENDS: [[&str; 2]; 4] = [
    ["service.name", "service.port.number"],
    ["service.name", "service.port.name"],
    ["serviceName", "servicePort"],
    ["name", "port"],
];
const UNREACHED: &str =
    "so clients reach none; the annotation `hogwash/workload.target` sends them to a workload";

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

/// The field that says where a `port` of a Service leads.
pub(super) fn target<'a>(port: &Field<'a>) -> Field<'a> {
    port.at("targetPort")
        .given()
        .filter(|target| !target.is("0") && !target.is(""))
        .unwrap_or_else(|| port.at("port"))
}

/// Whether the Service with this `spec` has a balancer, or a port of the hosts.
pub(super) fn is_exposed(spec: &Field<'_>) -> bool {
    spec.at("type").is("LoadBalancer") || spec.at("type").is("NodePort")
}

pub(super) fn is_tcp(port: &Field<'_>) -> bool {
    !port.at("protocol").is("UDP") && !port.at("protocol").is("SCTP")
}

pub(super) fn services(context: &mut Context<'_>) -> Result<Vec<Service>> {
    let mut services = Vec::new();
    for object in
        context.of_kind("Service").filter(|object| object.root().at("spec.template").given().is_none())
    {
        let spec = object.root().at("spec");
        if spec.at("type").is("ExternalName") {
            let external = spec.at("externalName").needed()?.trim_end_matches('.').to_lowercase();
            let (name, namespace) = (object.name.clone(), object.namespace.clone());
            let service = Service { name, namespace, external, ..Service::default() };
            context.notes.extend(leads_outside(&service).then(|| {
                format!(
                    "{} leads outside the cluster, where only HTTP, HTTPS and SMTP are answered",
                    object.title()
                )
            }));
            services.push(service);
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
            let mut targets = BTreeMap::new();
            for workload in &selected {
                let port = port(&target(field), workload.containers.iter().map(|(.., container)| container))?;
                targets.extend(port.map(|port| (workload.role.clone(), port)));
            }
            ports.push(ServicePort { port: field.at("port").port()?, targets });
        }
        let fields = spec.at("ports").items()?;
        let is_for_metrics = |port: &Field<'_>| {
            // Some charts give that name to the port of their API, which has the metrics too.
            !port.at("port").is("80")
                && port.at("name").text().is_ok_and(|name| name.is_some_and(|name| name.contains("metrics")))
        };
        let publishes_unready = spec.at("publishNotReadyAddresses").is("true");
        let mut service = Service {
            is_entrance: false,
            is_auxiliary: is_webhook(object, context)?
                || !fields.is_empty() && fields.iter().all(is_for_metrics),
            name: object.name.clone(),
            namespace: object.namespace.clone(),
            is_headless: spec.at("clusterIP").is("None"),
            publishes_unready,
            balances_unready: publishes_unready,
            external: String::new(),
            pod,
            ports,
            roles: selected.iter().map(|workload| workload.role.clone()).collect(),
        };
        for field in fields.iter().filter(|port| is_tcp(port)) {
            service.is_entrance |= access(context, &service, field)? != Access::Closed;
        }
        services.push(service);
    }
    Ok(services)
}

/// Whether the API server calls `service`.
fn is_webhook(service: &Object, context: &Context<'_>) -> Result<bool> {
    let mut named =
        Vec::from_iter(context.of_kind("APIService").map(|object| object.root().at("spec.service")));
    for object in context.objects.iter().filter(|object| object.kind.ends_with("WebhookConfiguration")) {
        named
            .extend(object.root().at("webhooks").items()?.iter().map(|hook| hook.at("clientConfig.service")));
    }
    Ok(named.iter().any(|one| one.at("name").is(&service.name)))
}

/// Whether `service` stands for a host outside the cluster.
pub(super) fn leads_outside(service: &Service) -> bool {
    !service.external.is_empty() && !service.external.ends_with(".cluster.local")
}

/// Fails if users are led only to Services without endpoints. They would otherwise be sent to pods that they can't reach.
pub(super) fn check_entrances(context: &Context<'_>, services: &[Service]) -> Result<()> {
    let mut errors = Vec::new();
    for service in services {
        let Some(object) = context.find("Service", &service.namespace, &service.name) else { continue };
        let spec = object.root().at("spec");
        let (selector, labels) = (spec.at("selector"), spec.at("selector").labels());
        // Operators make pods and set labels, but seldom with the keys of a workload.
        let is_typo = context
            .workloads
            .iter()
            .any(|workload| labels.keys().all(|key| workload.labels.contains_key(key)));
        for (field, port) in spec.at("ports").items()?.iter().filter(|port| is_tcp(port)).zip(&service.ports)
        {
            match access(context, service, field)? {
                Access::Closed => {}
                _ if !port.targets.is_empty() => return Ok(()),
                // Its endpoints are written by hand.
                _ if labels.is_empty() => {}
                Access::Open if service.roles.is_empty() && !is_typo => {}
                _ if service.roles.is_empty() => {
                    errors.push(selector.error(&format!("matches no pods, {UNREACHED}")))
                }
                _ => errors
                    .push(field.at("targetPort").error(&format!("names no port of its pods, {UNREACHED}"))),
            }
        }
    }
    errors.into_iter().next().map_or(Ok(()), Err)
}

/// How users reach a port of a Service.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Access {
    Closed,
    /// Through an Ingress or a route.
    Routed,
    /// Through a balancer or a port of the hosts. That counts only in manifests without an Ingress.
    Open,
}

/// How users reach the `port` of `service`.
fn access(context: &Context<'_>, service: &Service, port: &Field<'_>) -> Result<Access> {
    let (name, number) = (port.at("name").text()?.unwrap_or_default(), port.at("port").port()?.to_string());
    let is_own = |[to, at]: &[Field<'_>; 2]| to.is(&service.name) && (at.is(&name) || at.is(&number));
    let has_ingress = context.of_kind("Ingress").chain(context.of_kind("HTTPRoute")).next().is_some();
    Ok(match () {
        () if backends(context, &service.namespace)?.iter().any(is_own) => Access::Routed,
        () if !has_ingress && is_exposed(&port.object.root().at("spec")) => Access::Open,
        () => Access::Closed,
    })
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
        found.extend(
            backends.iter().flat_map(|backend| BACKENDS.map(|form| form.map(|path| backend.at(path)))),
        );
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
    let mut ports = Vec::new();
    for service in &own {
        let Some(object) = context.find("Service", &service.namespace, &service.name) else { continue };
        let spec = object.root().at("spec");
        for (field, port) in spec.at("ports").items()?.iter().filter(|port| is_tcp(port)).zip(&service.ports)
        {
            let name = field.at("name").text()?.unwrap_or_default();
            let access = access(context, service, field)?;
            let is_routed = access == Access::Routed;
            let is_other = ["metrics", "https", "grpc", "admin"].iter().any(|word| name.contains(word));
            let is_http =
                (is_routed || is_other || name.starts_with("http")).then_some(is_routed || !is_other);
            let target = port.targets.get(&declared.role);
            ports.extend(target.map(|number| Port {
                number: *number,
                is_published: access != Access::Closed,
                outer: None,
                is_http,
            }));
        }
    }
    ports.sort_by_key(|port| !port.is_published);
    Ok((own.iter().map(|service| service.name.clone()).collect(), ports))
}
