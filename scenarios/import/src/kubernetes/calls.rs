//! What the settings of a pod say about its calls: the Services that they name, and the hosts outside the cluster.

use super::configs::MADE_UP;
use super::workload::Declared;
use crate::model::{Container, Volume};
use programs::cluster::{Check, Kind, Named, Objects, Workload};
use programs::known_products::PRODUCTS;

/// Parts of the keys whose values are hosts, even without a port or a scheme.
const KEYS: [&str; 7] = ["host", "addr", "server", "url", "uri", "endpoint", "service"];
/// The ports of HTTP, and the beginnings of its names and those of gRPC.
const WEB_PORTS: [u16; 3] = [80, 443, 8080];
const WEB_NAMES: [&str; 3] = ["http", "grpc", "web"];

/// The words of `text` that stand where a host would, in lower case, each with whether it can be nothing else.
fn hosts(text: &str) -> Vec<(String, bool)> {
    let is_part = |letter: char| letter.is_ascii_alphanumeric() || "-_.".contains(letter);
    let (text, mut found, mut key, mut at) = (text.to_ascii_lowercase(), Vec::new(), "", 0);
    let text = text.as_str();
    while let Some(start) = text[at..].find(is_part).map(|offset| at + offset) {
        let end = text[start..].find(|letter| !is_part(letter)).map_or(text.len(), |length| start + length);
        let (before, word, after) = (&text[..start], text[start..end].trim_end_matches('.'), &text[end..]);
        let is_in_url = before.ends_with("//") || before.ends_with('@');
        let is_login = after.starts_with('@')
            || is_in_url && after.split(['/', ' ', '\n']).next().is_some_and(|rest| rest.contains('@'));
        let has_port =
            after.strip_prefix(':').is_some_and(|rest| rest.starts_with(|sign: char| sign.is_ascii_digit()));
        let is_value = !before.ends_with('/')
            && (word.ends_with(".svc")
                || word.ends_with(".local")
                || KEYS.iter().any(|part| key.contains(part)));
        let is_host = !is_login && !after.starts_with("://") && (is_in_url || has_port || is_value);
        if is_host && word.parse::<u32>().is_err() {
            found.push((word.to_owned(), is_in_url || key.ends_with("host")));
        }
        // A list of hosts has one key.
        (key, at) = (
            if !is_host {
                word
            } else if after.starts_with(',') {
                key
            } else {
                ""
            },
            end,
        );
    }
    found
}

/// Whether `host`, which no Service has, is another machine.
fn is_elsewhere(host: &str, is_certain: bool) -> bool {
    if let Ok(address) = host.parse::<std::net::Ipv4Addr>() {
        return !address.is_loopback() && !address.is_unspecified();
    }
    let is_word = |text: &str| text.len() > 1 && text.chars().all(|letter| letter.is_ascii_alphabetic());
    let has_domain = host.rsplit_once('.').is_some_and(|(_, top)| is_word(top));
    (is_certain || has_domain || host.starts_with(MADE_UP)) && !["localhost", "true", "false"].contains(&host)
}

/// Adds what the settings of `containers` name to their `workload`.
pub(super) fn read(
    declared: &Declared<'_>,
    containers: &[Container],
    cluster: &Objects,
    workload: &mut Workload,
) {
    for container in containers {
        let variables =
            container.environment.iter().map(|(name, value)| (Some(name), format!("{name}={value}")));
        let command = container.entrypoint.iter().chain(&container.command).map(|words| words.join(" "));
        let files = container.volumes.iter().filter_map(|(_, volume)| match volume {
            Volume::Text(text) => Some(text.lines().filter(|line| !line.trim_start().starts_with('#'))),
            _ => None,
        });
        let others = command.chain(files.flatten().map(str::to_owned)).map(|text| (None, text));
        for (variable, text) in variables.chain(others) {
            for (host, is_certain) in hosts(&text) {
                match cluster.named(&host, &workload.namespace) {
                    Some(Named::Service(_) | Named::Pod(..)) => workload.calls.push(host),
                    // Only the variable is kept, since its value may be a secret.
                    None | Some(Named::Nothing) if is_elsewhere(&host, is_certain) => {
                        workload.outside.extend(variable.cloned())
                    }
                    _ => {}
                }
            }
        }
    }
    for names in [&mut workload.calls, &mut workload.outside] {
        names.sort();
        names.dedup();
    }
    let services = cluster.services.iter().filter(|service| service.roles.contains(&workload.role));
    let ports = services.flat_map(|service| &service.ports);
    let ports = Vec::from_iter(
        ports.flat_map(|port| port.targets.get(&workload.role).copied().into_iter().chain([port.port])),
    );
    let is_of_store =
        |port: &u16| PRODUCTS.iter().any(|product| product.kind.holds_data() && product.port == *port);
    workload.is_store = workload.kind == Kind::StatefulSet || ports.iter().any(is_of_store);
    workload.may_keep_data = workload.is_store || may_keep_data(declared, cluster, workload, &ports);
}

/// A workload at these `ports` is taken to keep no data if it speaks HTTP, calls others, is scaled, or has no Service.
fn may_keep_data(declared: &Declared<'_>, cluster: &Objects, workload: &Workload, ports: &[u16]) -> bool {
    let volumes = declared.pod.at("volumes").items().unwrap_or_default();
    if volumes.iter().any(|volume| volume.at("hostPath").given().is_some()) {
        return true;
    }
    let main = declared.containers.iter().filter(|(role, ..)| *role == workload.role);
    let names = main.flat_map(|(.., container)| container.at("ports").items().unwrap_or_default());
    let has_web_name = names
        .filter_map(|port| port.at("name").text().ok().flatten())
        .any(|name| WEB_NAMES.iter().any(|web| name.starts_with(web)));
    let has_web_probe = workload
        .main()
        .into_iter()
        .flat_map(|main| main.readiness.iter().chain(&main.liveness))
        .any(|probe| matches!(probe.check, Check::Http { .. }));
    let has_grpc_probe = declared
        .containers
        .iter()
        .any(|(.., container)| container.at("readinessProbe.grpc").given().is_some());
    let calls_others = workload.calls.iter().any(|host| {
        matches!(cluster.named(host, &workload.namespace), Some(Named::Service(service)) if !cluster.services[service].roles.contains(&workload.role))
    });
    let speaks_http =
        has_web_name || has_web_probe || has_grpc_probe || ports.iter().any(|port| WEB_PORTS.contains(port));
    !(speaks_http || calls_others || workload.autoscaler.is_some() || ports.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_that_the_manifests_lack_is_elsewhere() {
        let has_one =
            |text: &str| hosts(text).iter().any(|(host, is_certain)| is_elsewhere(host, *is_certain));
        assert!(
            ["A=jdbc:mysql://db.shop.svc:3306/a", "A=postgres://pg-rw/a", "DB_HOST=10.1.2.3"]
                .into_iter()
                .all(has_one)
        );
        assert!(
            !["A=http://localhost:80", "HOST=0.0.0.0", "SERVER_MODE=fast", "AT=12:30"]
                .into_iter()
                .any(has_one)
        );
    }

    #[test]
    fn a_word_is_a_host_only_where_a_host_would_stand() {
        let hosts = |text: &str| Vec::from_iter(hosts(text).into_iter().map(|(host, _)| host));
        assert_eq!(hosts("DSN=postgres://shop:pw@DB/shop"), ["db"]);
        assert_eq!(hosts("CACHE=redis:6379 REDIS_HOSTS=hot,cold"), ["redis", "hot", "cold"]);
        assert_eq!(hosts("proxy_pass http://api/v1/web;"), ["api"]);
        assert_eq!(hosts("POSTGRES_DB=shop MODE=web /srv/api"), [""; 0]);
    }
}
