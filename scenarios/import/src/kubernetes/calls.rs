//! What the settings of a pod say about its calls: the Services that they name, and the hosts outside the cluster.

use super::configs::MADE_UP;
use super::workload::Declared;
use crate::model::{Container, Volume};
use programs::cluster::{Check, Kind, Named, Objects, Workload};
use programs::known_products::{self, Config, Instance, Product};
use std::path::Path;

/// Parts of the keys whose values are hosts, even without a port or a scheme.
const KEYS: [&str; 7] = ["host", "addr", "server", "url", "uri", "endpoint", "service"];
/// The ports of HTTP, and the beginnings of its names and those of gRPC.
const WEB_PORTS: [u16; 3] = [80, 443, 8080];
const WEB_NAMES: [&str; 3] = ["http", "grpc", "web"];

/// The host in the name of an SRV record, such as `_grpc._tcp.store`.
fn of_srv_record(name: &str) -> Option<&str> {
    let (_, rest) = name.strip_prefix('_')?.split_once('.')?;
    rest.strip_prefix("_tcp.").or(rest.strip_prefix("_udp."))
}

/// Whether `key` is for the name that a program gives itself in traces.
fn is_own_name(key: &str) -> bool {
    key.replace(['-', '_', '.'], "").trim_start_matches("otel") == "servicename"
}

/// The words of `text` that stand where a host would, in lower case, each with whether it can be nothing else.
fn hosts(text: &str) -> Vec<(String, bool)> {
    let is_part = |letter: char| letter.is_ascii_alphanumeric() || "-_.".contains(letter);
    let (text, mut found, mut key, mut at) = (text.to_ascii_lowercase(), Vec::new(), "", 0);
    let text = text.as_str();
    while let Some(start) = text[at..].find(is_part).map(|offset| at + offset) {
        let end = text[start..].find(|letter| !is_part(letter)).map_or(text.len(), |length| start + length);
        let (before, word, after) = (&text[..start], text[start..end].trim_matches('.'), &text[end..]);
        // A mail address has neither a scheme nor a password.
        let is_in_url = before.ends_with("//") || before.ends_with('@') && before.contains(':');
        let is_login = after.starts_with('@')
            || is_in_url && after.split(['/', ' ', '\n']).next().is_some_and(|rest| rest.contains('@'));
        let has_port =
            after.strip_prefix(':').is_some_and(|rest| rest.starts_with(|sign: char| sign.is_ascii_digit()));
        let is_value = !before.ends_with('/')
            && (word.ends_with(".svc")
                || word.ends_with(".local")
                || KEYS.iter().any(|part| key.contains(part)) && !is_own_name(key));
        let is_variable = before.ends_with("$(") && after.starts_with(')');
        let is_host = !is_login
            && !is_variable
            && !after.starts_with("://")
            && (is_in_url || has_port || is_value || of_srv_record(word).is_some());
        if is_host && word.parse::<u32>().is_err() {
            found.push((of_srv_record(word).unwrap_or(word).to_owned(), is_in_url || key.ends_with("host")));
        }
        // A list of hosts has one key.
        (key, at) = (
            if is_variable || is_host && after.starts_with(',') {
                key
            } else if !is_host {
                word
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
    (is_certain || has_domain || host.starts_with(MADE_UP))
        && !["localhost", "cluster.local", "true", "false"].contains(&host)
}

/// A setting, by its name. Its value may be a secret.
#[derive(Clone, Copy)]
enum Setting<'a> {
    Variable(&'a String),
    Command,
    File(&'a String),
}

fn mounted(container: &Container) -> impl Iterator<Item = (&String, &String)> {
    container.volumes.iter().filter_map(|(path, volume)| match volume {
        Volume::Text(text) => Some((path, text)),
        _ => None,
    })
}

/// The texts of `container` that may name hosts.
fn settings(container: &Container) -> impl Iterator<Item = (Setting<'_>, String)> {
    // `NO_PROXY` lists all hosts of a cluster, whoever calls them.
    let variables = container
        .environment
        .iter()
        .filter(|(name, _)| !name.eq_ignore_ascii_case("no_proxy"))
        .map(|(name, value)| (Setting::Variable(name), format!("{name}={value}")));
    let command = container.entrypoint.iter().chain(&container.command);
    let lines = mounted(container).flat_map(|(path, text)| {
        let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
        lines.map(|line| (Setting::File(path), line.to_owned()))
    });
    variables.chain(command.map(|words| (Setting::Command, words.join(" ")))).chain(lines)
}

/// Whether `variable` is called after `service`, without the words that begin the name of its `owner` too.
fn is_called_after(variable: &str, service: &str, owner: &str) -> bool {
    let shared = service.split('-').zip(owner.split('-')).take_while(|(one, other)| one == other).count();
    let own = Vec::from_iter(service.split('-').skip(shared));
    let variable = variable.to_ascii_lowercase();
    let words = Vec::from_iter(variable.split('_'));
    let is_key = |word: &&str| KEYS.iter().any(|key| word.starts_with(key));
    !own.iter().all(is_key)
        && words
            .split_last()
            .is_some_and(|(last, rest)| is_key(last) && (words.ends_with(&own) || rest.ends_with(&own)))
}

/// Adds the Services after which variables without a value are called.
fn read_defaults(
    declared: &Declared<'_>,
    containers: &[Container],
    cluster: &Objects,
    workload: &mut Workload,
) {
    let variables =
        declared.containers.iter().flat_map(|(.., one)| one.at("env").items().unwrap_or_default());
    for variable in variables.filter_map(|one| one.at("name").text().ok().flatten()) {
        let mut values = containers.iter().filter_map(|one| one.environment.get(&variable));
        if values.any(|value| !value.starts_with(MADE_UP)) {
            continue;
        }
        for service in
            cluster.services.iter().filter(|one| one.namespace == workload.namespace && !one.is_auxiliary)
        {
            if is_called_after(&variable, &service.name, &workload.name)
                && !workload.call_sources.contains_key(&service.name)
            {
                workload.default_calls.push(service.name.clone());
                workload.call_sources.insert(service.name.clone(), variable.clone());
            }
        }
    }
}

/// What the known product in the main one of `containers` does.
fn product_kind(containers: &[Container], role: &str) -> Option<known_products::Kind> {
    let main = containers.iter().find(|one| one.name == role)?;
    let command = Vec::from_iter(main.entrypoint.iter().chain(&main.command).flatten().cloned());
    // An init container often copies a mounted file to where the command reads it.
    let copied = command.iter().filter_map(|word| {
        let mut files = containers.iter().flat_map(mounted);
        Some((word, files.find(|(path, _)| Path::new(path).file_name() == Path::new(word).file_name())?.1))
    });
    let config = Config {
        reference: main.image.clone(),
        environment: main.environment.clone(),
        texts: copied.chain(mounted(main)).map(|(path, text)| (path.clone(), text.clone())).collect(),
        command,
        ..Config::default()
    };
    Some(Instance { product: Product::find(&main.image)?, config }.kind())
}

fn is_of_store(port: u16) -> bool {
    Product::all().any(|product| product.kind.holds_data() && product.port == port)
}

/// Whether it has no volume, and calls another workload at a store's port, as a pool of connections does.
fn passes_on(workload: &Workload, cluster: &Objects) -> bool {
    let is_store = |host: &String| match cluster.named(host, &workload.namespace) {
        Some(Named::Service(index) | Named::Pod(index, _)) => {
            let service = &cluster.services[index];
            !service.roles.contains(&workload.role) && service.ports.iter().any(|one| is_of_store(one.port))
        }
        _ => false,
    };
    workload.kind != Kind::StatefulSet && !workload.has_claim && workload.calls.iter().any(is_store)
}

/// Adds what the settings of `containers` name to their `workload`.
pub(super) fn read(
    declared: &Declared<'_>,
    containers: &[Container],
    cluster: &Objects,
    workload: &mut Workload,
) {
    let first_pod = format!("{}-0", workload.name);
    for (setting, text) in containers.iter().flat_map(settings) {
        let mut words = text.split(|sign: char| !sign.is_alphanumeric() && sign != '-');
        workload.lists_own_pods |= workload.kind == Kind::StatefulSet && words.any(|word| word == first_pod);
        for (host, is_certain) in hosts(&text) {
            match (cluster.named(&host, &workload.namespace), setting) {
                (Some(Named::Service(_) | Named::Pod(..)), _) => {
                    workload.call_sources.entry(host.clone()).or_insert_with(|| match setting {
                        Setting::Variable(name) | Setting::File(name) => name.clone(),
                        Setting::Command => "the command".to_owned(),
                    });
                    workload.calls.push(host);
                }
                (None | Some(Named::Nothing), Setting::Variable(name)) if is_elsewhere(&host, is_certain) => {
                    workload.outside.push(name.clone())
                }
                _ => {}
            }
        }
    }
    read_defaults(declared, containers, cluster, workload);
    for names in [&mut workload.calls, &mut workload.outside] {
        names.sort();
        names.dedup();
    }
    let services = cluster.services.iter().filter(|service| service.roles.contains(&workload.role));
    let ports = services.flat_map(|service| &service.ports);
    let ports = Vec::from_iter(
        ports.flat_map(|port| port.targets.get(&workload.role).copied().into_iter().chain([port.port])),
    );
    let kind = product_kind(containers, &workload.role);
    let is_proxy = kind.map_or_else(|| passes_on(workload, cluster), |kind| !kind.holds_data());
    let may_keep_data = may_keep_data(declared, cluster, workload, &ports);
    workload.is_known_store = kind.is_some_and(|kind| kind.holds_data());
    // A StatefulSet may only want stable names.
    let is_stateful = workload.kind == Kind::StatefulSet
        && (may_keep_data || has_place_for_data(declared, containers, workload));
    workload.is_store = is_stateful || !is_proxy && ports.iter().copied().any(is_of_store);
    workload.is_cache =
        kind == Some(known_products::Kind::Cache) || workload.is_store && workload.role.contains("cache");
    workload.may_keep_data = workload.kind == Kind::StatefulSet || workload.is_store || may_keep_data;
}

/// Whether it has a volume to write to, or the image of a store, which brings its own.
fn has_place_for_data(declared: &Declared<'_>, containers: &[Container], workload: &Workload) -> bool {
    let volumes = declared.pod.at("volumes").items().unwrap_or_default();
    workload.has_lasting_volume()
        || workload.is_known_store
        || containers.iter().any(|one| {
            one.name == workload.role && sim::description::Product::image_needs_majority(&one.image)
        })
        || volumes.iter().any(|volume| volume.at("emptyDir").given().is_some())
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
            ![
                "A=http://localhost:80",
                "HOST=0.0.0.0",
                "SERVER_MODE=fast",
                "AT=12:30",
                "FROM=a@example.com",
                "HOST=$(POD_IP)"
            ]
            .into_iter()
            .any(has_one)
        );
    }

    #[test]
    fn a_variable_for_a_host_may_be_called_after_its_service() {
        assert!(is_called_after("SHOP_WEB_MAIL_SERVER", "shop-mail-server", "shop-web"));
        assert!(is_called_after("DB_URL", "db", "web"));
        assert!(!is_called_after("DB_PASSWORD", "db", "web"));
        assert!(!is_called_after("MAIL_SERVER", "shop-server", "shop-web"));
    }

    #[test]
    fn a_word_is_a_host_only_where_a_host_would_stand() {
        let hosts = |text: &str| Vec::from_iter(hosts(text).into_iter().map(|(host, _)| host));
        assert_eq!(hosts("DSN=postgres://shop:pw@DB/shop"), ["db"]);
        assert_eq!(hosts("CACHE=redis:6379 REDIS_HOSTS=hot,cold"), ["redis", "hot", "cold"]);
        assert_eq!(hosts("--store=dnssrv+_grpc._tcp.blocks.shop"), ["blocks.shop"]);
        assert_eq!(hosts("PEER=http://$(POD).db.shop:2380"), ["db.shop"]);
        assert_eq!(hosts("proxy_pass http://api/v1/web;"), ["api"]);
        assert_eq!(hosts("POSTGRES_DB=shop MODE=web /srv/api service_name: web"), [""; 0]);
    }
}
