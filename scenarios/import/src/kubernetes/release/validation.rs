//! What the API server refuses beyond its schemas. `.ci/kubernetes updates` compares them with the real one.

use super::super::document::{Field, Object};
use super::super::workload::Declared;
use super::super::{network, placement};
use super::{Version, items, text};
use std::collections::BTreeSet;

const PROBES: [&str; 3] = ["startupProbe", "livenessProbe", "readinessProbe"];
const HANDLERS: [&str; 4] = ["exec", "httpGet", "tcpSocket", "grpc"];

/// The title of each invalid object, and what is wrong with it.
#[derive(Default)]
struct Faults(BTreeSet<(String, String)>);

pub(super) fn faults(version: &Version<'_>) -> BTreeSet<(String, String)> {
    let mut faults = Faults::default();
    version.objects.iter().for_each(|object| faults.of_object(object));
    version.workloads.iter().for_each(|workload| faults.of_workload(workload));
    faults.0
}

fn has(field: &Field<'_>, path: &str) -> bool {
    field.at(path).given().is_some()
}

/// Whether `name` has at most so many letters and digits, with `signs` only between them.
fn is_name(name: &str, most: usize, signs: &str) -> bool {
    name.len() <= most
        && name.trim_matches(|sign| signs.contains(sign)) == name
        && name.chars().all(|letter| letter.is_ascii_alphanumeric() || signs.contains(letter))
}

impl Faults {
    fn unless(&mut self, holds: bool, field: &Field<'_>, is: &str) {
        self.0.extend((!holds).then(|| (field.object.title(), format!("`{}` {is}", field.name()))));
    }

    /// Checks that `field` has one of `keys`, if it is there at all.
    fn one_of(&mut self, field: &Field<'_>, keys: &[&str]) {
        self.at_most_one(field, keys);
        let holds = field.value().is_null() || keys.iter().any(|key| has(field, key));
        self.unless(holds, field, &format!("needs `{}`", keys.join("` or `")));
    }

    fn name(&mut self, field: &Field<'_>, most: usize, signs: &str) {
        let name = field.value().as_str().unwrap_or_default();
        let holds = is_name(name, most, signs) && name == name.to_lowercase();
        self.unless(holds, field, &format!("must have at most {most} lower-case letters, digits and dashes"));
    }

    fn unique(&mut self, all: &[Field<'_>], key: &str) {
        let mut known = BTreeSet::new();
        for item in all.iter().filter(|item| has(item, key)) {
            self.unless(known.insert(text(item, key)), &item.at(key), "is used twice");
        }
    }

    fn at_most_one(&mut self, field: &Field<'_>, keys: &[&str]) {
        let given =
            Vec::from_iter(keys.iter().copied().filter(|key| has(field, key) && !field.at(key).is("")));
        self.unless(given.len() < 2, field, &format!("can't have both `{}`", given.join("` and `")));
    }

    fn metadata(&mut self, metadata: &Field<'_>) {
        metadata.at("annotations").entries().iter().for_each(|(key, value)| self.key(key, value));
        self.labels(&metadata.at("labels"));
    }

    /// That of a label or an annotation.
    fn key(&mut self, key: &str, field: &Field<'_>) {
        let (prefix, name) = key.split_once('/').unwrap_or(("", key));
        let holds = is_name(prefix, 253, "-.") && is_name(name, 63, "-_.") && !name.is_empty();
        self.unless(
            holds,
            field,
            "needs a key of at most 63 letters, digits, `-`, `_` and `.`, after any `domain/`",
        );
    }

    fn labels(&mut self, labels: &Field<'_>) {
        for (key, label) in labels.entries() {
            self.key(&key, &label);
            let holds = is_name(label.value().as_str().unwrap_or_default(), 63, "-_.");
            self.unless(holds, &label, "must have at most 63 letters, digits, `-`, `_` and `.`");
        }
    }

    fn of_object(&mut self, object: &Object) {
        let root = object.root();
        let spec = root.at("spec");
        self.metadata(&root.at("metadata"));
        // Files such as a kustomization have a kind and no name.
        if ["ConfigMap", "Secret", "Service", "Ingress"].contains(&&*object.kind) {
            self.unless(
                has(&root, "metadata.name") || has(&root, "metadata.generateName"),
                &root.at("metadata.name"),
                "is missing",
            );
        }
        match object.kind.as_str() {
            "ConfigMap" | "Secret" => {
                self.name(&root.at("metadata.name"), 253, "-.");
                for (key, value) in
                    ["data", "stringData", "binaryData"].iter().flat_map(|key| root.at(key).entries())
                {
                    let holds =
                        key.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_.".contains(letter));
                    self.unless(holds, &value, "needs a key of letters, digits, `-`, `_` and `.`");
                }
            }
            "Service" => {
                self.name(&root.at("metadata.name"), 63, "-");
                self.of_service(&spec);
            }
            "Ingress" if root.at("apiVersion").is("networking.k8s.io/v1") => {
                self.name(&root.at("metadata.name"), 253, "-.");
                for path in items(&spec, "rules").iter().flat_map(|rule| items(rule, "http.paths")) {
                    self.unless(has(&path, "pathType"), &path.at("pathType"), "is missing");
                    self.unless(
                        text(&path, "path")
                            .chars()
                            .next()
                            .map_or(path.at("pathType").is("ImplementationSpecific"), |first| first == '/'),
                        &path.at("path"),
                        "must begin with `/`",
                    );
                    self.at_most_one(&path.at("backend.service.port"), &["name", "number"]);
                }
            }
            "PodDisruptionBudget" => self.at_most_one(&spec, &["minAvailable", "maxUnavailable"]),
            "HorizontalPodAutoscaler" => {
                let [least, most] = ["minReplicas", "maxReplicas"].map(|key| spec.at(key).number_or(1).ok());
                self.unless(least <= most, &spec.at("maxReplicas"), "is below `minReplicas`");
            }
            _ => {}
        }
    }

    fn of_service(&mut self, spec: &Field<'_>) {
        let ports = items(spec, "ports");
        self.labels(&spec.at("selector"));
        let has_address = !spec.at("clusterIP").is("None") && !spec.at("type").is("ExternalName");
        self.unless(!has_address || !ports.is_empty(), &spec.at("ports"), "is missing");
        let is_exposed = network::is_exposed(spec);
        self.unique(&ports, "name");
        self.unique(&Vec::from_iter(ports.iter().filter(|port| network::is_tcp(port)).cloned()), "port");
        self.unless(
            !is_exposed || !spec.at("clusterIP").is("None"),
            &spec.at("clusterIP"),
            "can't be None with this `type`",
        );
        for port in &ports {
            self.name(&port.at("name"), 63, "-");
            self.unless(ports.len() == 1 || has(port, "name"), port, "needs a name, since there are several");
            self.port(&port.at("targetPort"));
        }
    }

    /// A number, or the name of a container's port.
    fn port(&mut self, field: &Field<'_>) {
        let is_quoted = field.value().as_str().is_some_and(|name| name.parse::<u32>().is_ok());
        self.unless(!is_quoted, field, "must be a name, or a number without quotation marks");
    }

    fn of_workload(&mut self, Declared { object, kind, labels, pod, containers, .. }: &Declared<'_>) {
        let spec = object.root().at("spec");
        let longest = match object.kind.as_str() {
            "Job" => 63,
            "CronJob" => 52,
            _ => 253,
        };
        self.name(&object.root().at("metadata.name"), longest, "-.");
        self.metadata(&spec.at("template.metadata"));
        self.labels(&pod.at("nodeSelector"));
        let selects =
            !has(&spec, "selector") || placement::matches(&spec.at("selector"), labels).unwrap_or(false);
        self.unless(selects, &spec.at("selector"), "doesn't match the labels of its template");
        let rolling = spec.at("strategy.rollingUpdate");
        for limit in ["maxSurge", "maxUnavailable"].map(|key| rolling.at(key)) {
            let holds = limit.value().as_str().is_none_or(|text| text.ends_with('%'));
            self.unless(holds, &limit, "must be a percentage, or a number without quotation marks");
        }
        let is_zero = |key: &str| rolling.at(key).is("0") || rolling.at(key).is("0%");
        self.unless(
            !is_zero("maxSurge") || !is_zero("maxUnavailable"),
            &rolling,
            "allows neither a surge nor a missing pod",
        );
        self.unless(
            !spec.at("strategy.type").is("Recreate") || rolling.value().is_null(),
            &rolling,
            "can't go with Recreate",
        );
        let policies = if kind.ends() { ["Never", "OnFailure"] } else { ["", "Always"] };
        let wanted = if kind.ends() { "must be Never or OnFailure" } else { "must be Always" };
        self.unless(policies.contains(&&*text(pod, "restartPolicy")), &pod.at("restartPolicy"), wanted);
        let volumes = items(pod, "volumes");
        self.unique(&volumes, "name");
        volumes.iter().for_each(|volume| self.name(&volume.at("name"), 63, "-"));
        let claims =
            items(&spec, "volumeClaimTemplates").into_iter().map(|claim| text(&claim, "metadata.name"));
        let names = Vec::from_iter(volumes.iter().map(|volume| text(volume, "name")).chain(claims));
        let containers = Vec::from_iter(containers.iter().map(|(.., container)| container.clone()));
        self.unique(&containers, "name");
        containers.iter().for_each(|container| self.of_container(container, &names));
        let grace = pod.at("terminationGracePeriodSeconds").number_or(30).ok();
        for hook in containers
            .iter()
            .flat_map(|one| ["lifecycle.postStart", "lifecycle.preStop"].map(|key| one.at(key)))
        {
            self.one_of(&hook, &["exec", "httpGet", "tcpSocket", "sleep"]);
            let sleep = hook.at("sleep.seconds");
            self.unless(
                sleep.number().ok().flatten() <= grace,
                &sleep,
                "exceeds `terminationGracePeriodSeconds`",
            );
        }
    }

    fn of_container(&mut self, container: &Field<'_>, volumes: &[String]) {
        self.name(&container.at("name"), 63, "-");
        for variable in items(container, "env") {
            self.at_most_one(&variable, &["value", "valueFrom"]);
            self.one_of(
                &variable.at("valueFrom"),
                &["configMapKeyRef", "secretKeyRef", "fieldRef", "resourceFieldRef", "fileKeyRef"],
            );
            self.name(&variable.at("valueFrom.secretKeyRef.name"), 253, "-.");
        }
        for source in items(container, "envFrom") {
            self.one_of(&source, &["configMapRef", "secretRef"]);
            self.name(&source.at("secretRef.name"), 253, "-.");
        }
        for (resource, limit) in container.at("resources.limits").entries() {
            let request = container.at("resources.requests").at(&resource);
            let [least, most] = [&request, &limit].map(|field| field.quantity(1000.0).ok().flatten());
            self.unless(most.is_none() || least <= most, &limit, "is below its request");
        }
        let ports = items(container, "ports");
        self.unique(&ports, "name");
        for port in &ports {
            self.name(&port.at("name"), 15, "-");
        }
        let mounts = items(container, "volumeMounts");
        self.unique(&mounts, "mountPath");
        for mount in &mounts {
            self.unless(volumes.contains(&text(mount, "name")), mount, "names no volume of its pod");
            self.unless(
                !text(mount, "subPath").starts_with('/'),
                &mount.at("subPath"),
                "must be a relative path",
            );
        }
        for key in PROBES {
            let probe = container.at(key);
            self.one_of(&probe, &HANDLERS);
            let successes = probe.at("successThreshold");
            self.unless(
                key == "readinessProbe" || successes.number().ok().flatten() <= Some(1),
                &successes,
                "must be 1",
            );
            for port in ["httpGet.port", "tcpSocket.port"].iter().filter_map(|path| probe.at(path).given()) {
                self.port(&port);
                // The API server takes this, and the kubelet can't run the probe.
                self.unless(
                    !matches!(network::port(&port, [container]), Ok(None)),
                    &port,
                    "names no port of its container",
                );
            }
        }
    }
}
