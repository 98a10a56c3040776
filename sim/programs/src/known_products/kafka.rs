//! Kafka, as Apache's image, Confluent's, Bitnami's and wurstmeister's configure it.

mod vendors;

use super::clustering::lines;
use super::grammar::lines::properties;
use super::jars::{self, Jars};
use super::limits::{Effect, numbers};
use super::{Clustering, Comments, Config, Kind, Launch, Login, Product, Protocol, Seat, Security};
use std::collections::BTreeMap;
use std::net::IpAddr;

pub(super) const PRODUCT: Product = Product {
    port: 9092,
    configured_port,
    comments: Comments::PROPERTIES,
    security,
    data_folders: &[
        "/var/lib/kafka",
        "/bitnami/kafka",
        "/kafka",
        "/tmp/kraft-combined-logs",
        "/tmp/kafka-logs",
    ],
    image_volume: |config| config.reference.contains("wurstmeister").then_some("/kafka"),
    configured_folder: |config| {
        let settings = settings(config);
        Some(settings.get("log.dirs").or(settings.get("log.dir"))?.split(',').next()?.trim().to_owned())
    },
    is_database: true,
    // They call the image's tools.
    can_run_check: |_| false,
    titles: &["Kafka"],
    clustering: Some(&CLUSTERING),
    is_only_in_clusters: true,
    start_seconds: 8,
    scenario_lines: "# Without a leader, controllers ask each other as often as the network allows.\nnetwork.same-rack = \"2ms\"\n",
    ..Product::new(&super::rows::kafka::ROW, Kind::Broker, Protocol::Own("kafka"), include_str!("kafka.sh"))
};

const CLUSTERING: Clustering = Clustering {
    scripts: &["/etc/confluent/docker/run", "/etc/kafka/docker/run", "/kafka/run.sh", "start-kafka.sh"],
    setups: &[("kafka-storage.sh", "format"), ("kafka-storage", "format")],
    jars: Some(&JARS),
    launch,
    client,
    topic: vendors::topic,
    syncs: |config| settings(config).get("log.flush.interval.messages").is_some_and(|count| count == "1"),
    release,
    limits: &[
        "log.roll.ms=2000",
        "log.index.interval.bytes=64",
        "replica.fetch.max.bytes=512",
        "replica.lag.time.max.ms=3000",
        "metadata.log.max.record.bytes.between.snapshots=2048",
    ],
    limit,
    ..Clustering::PLAIN
};

const JARS: Jars = Jars {
    home: "KAFKA_HOME",
    other_home: None,
    vendors_folder: "share/java/kafka",
    scripts: &["kafka-server-start.sh", "kafka-server-start"],
    name: "kafka",
    version: |jar| Some(jar.strip_prefix("kafka_2.")?.split_once('-')?.1),
    source: "unpack Apache's binary release, or copy the jars of `org.apache.kafka:kafka_2.13` with Maven",
};

/// The files that images read settings from.
const FILES: [&str; 5] = [
    "/mnt/shared/config/server.properties",
    "/bitnami/kafka/config/server.properties",
    "/opt/bitnami/kafka/config/server.properties",
    "/opt/kafka/config/server.properties",
    "/etc/kafka/server.properties",
];
/// The ID of a cluster that names none: `hogwash-cluster!` in Base64.
const CLUSTER_ID: &str = "aG9nd2FzaC1jbHVzdGVyIQ";

type Settings = BTreeMap<String, String>;

/// Confluent has its own numbers, and others begin their tags with the release of Scala or of their operator.
fn release(name: &str, tag: &str) -> Option<String> {
    if !name.starts_with("cp-") && !name.starts_with("confluent") {
        let of_scala = ["2.11-", "2.12-", "2.13-"].iter().find_map(|scala| tag.strip_prefix(scala));
        return of_scala.or(tag.split_once("kafka-").map(|(_, own)| own)).map(str::to_owned);
    }
    let mut numbers = tag.split(['.', '-']).map_while(|part| part.parse::<u32>().ok());
    Some(match (numbers.next()?, numbers.next()) {
        (5, Some(minor)) => format!("2.{minor}"),
        (6, Some(minor)) => format!("2.{}", minor + 6),
        (major @ 7.., Some(minor)) => format!("{}.{minor}", major - 4),
        (major @ 7.., None) => (major - 4).to_string(),
        _ => return None,
    })
}

/// Those of its file, its variables, and its `--override` flags.
fn settings(config: &Config) -> Settings {
    let words = config.words();
    let named = words.iter().map(String::as_str).filter(|word| word.ends_with(".properties"));
    // The samples in an image don't count.
    let own = Config { image: None, ..config.clone() };
    let mut settings = properties(&named.chain(FILES).find_map(|path| own.read(path)).unwrap_or_default());
    settings.extend(vendors::variables(config));
    vendors::complete(config, &mut settings);
    let overrides = words.windows(2).filter(|pair| pair[0] == "--override").map(|pair| pair[1].as_str());
    settings.extend(properties(&Vec::from_iter(overrides).join("\n")));
    settings
}

/// An entry such as `INTERNAL://kafka1:19092`.
#[derive(Clone, Copy)]
struct Listener<'a> {
    name: &'a str,
    host: &'a str,
    port: u16,
}

impl Listener<'_> {
    /// Whether other containers reach it by its host. Addresses are those of the developer's machine or network.
    fn is_reachable(&self) -> bool {
        !["localhost", "host.docker.internal"].contains(&self.host) && self.host.parse::<IpAddr>().is_err()
    }
}

fn listeners<'a>(settings: &'a Settings, key: &str) -> Vec<Listener<'a>> {
    let listener = |entry: &'a str| {
        let (name, address) = entry.trim().split_once("://")?;
        let (host, port) = address.rsplit_once(':')?;
        Some(Listener { name, host, port: port.parse().ok()? })
    };
    settings.get(key).into_iter().flat_map(|list| list.split(',')).filter_map(listener).collect()
}

fn list<'a>(settings: &'a Settings, key: &str) -> impl Iterator<Item = &'a str> {
    settings.get(key).map_or("", String::as_str).split(',').map(str::trim)
}

/// That of the listener with this `name`, such as `SASL_SSL`. The case of neither counts.
fn protocol(settings: &Settings, name: &str) -> String {
    let mut pairs = list(settings, "listener.security.protocol.map").filter_map(|pair| pair.split_once(':'));
    let own = pairs.find(|(own, _)| own.trim().eq_ignore_ascii_case(name));
    own.map_or(name, |(_, protocol)| protocol).trim().to_ascii_uppercase()
}

fn is_for_controllers(settings: &Settings, name: &str) -> bool {
    list(settings, "controller.listener.names").any(|other| other.eq_ignore_ascii_case(name))
}

/// The listener for clients: at best one without TLS and login, and with a host that they reach. It has the port that it opens.
fn for_clients(settings: &Settings) -> Option<Listener<'_>> {
    let (opened, advertised) =
        (listeners(settings, "listeners"), listeners(settings, "advertised.listeners"));
    if opened.is_empty() && advertised.is_empty() {
        return Some(Listener { name: "PLAINTEXT", host: "", port: PRODUCT.port });
    }
    let unadvertised =
        opened.iter().filter(|_| advertised.is_empty()).map(|one| Listener { host: "", ..*one });
    let all =
        advertised.iter().copied().chain(unadvertised).filter(|one| !is_for_controllers(settings, one.name));
    let best = all.min_by_key(|one| (protocol(settings, one.name) != "PLAINTEXT", !one.is_reachable()))?;
    Some(Listener {
        port: opened
            .iter()
            .find(|one| one.name.eq_ignore_ascii_case(best.name))
            .map_or(best.port, |one| one.port),
        ..best
    })
}

fn has_role(settings: &Settings, role: &str) -> bool {
    settings.get("process.roles").map_or(role == "broker", |roles| roles.contains(role))
}

fn configured_port(config: &Config) -> Option<u16> {
    let settings = settings(config);
    let listener = if has_role(&settings, "broker") { for_clients(&settings) } else { None };
    Some(listener.or_else(|| listeners(&settings, "listeners").first().copied())?.port)
}

fn client(config: &Config) -> Result<Option<Login>, String> {
    let settings = settings(config);
    match for_clients(&settings) {
        _ if !has_role(&settings, "broker") => Ok(None),
        None => Err("all its listeners are for controllers".to_owned()),
        Some(one) if !one.is_reachable() && config.image.is_some() => {
            Err(format!("it advertises only `{}`: add a listener with the name of its service", one.host))
        }
        Some(_) => Ok(Some(Login::default())),
    }
}

fn security(config: &Config) -> Security {
    let settings = settings(config);
    let Some(listener) = for_clients(&settings) else { return Security::default() };
    let (protocol, own) = (protocol(&settings, listener.name), listener.name.to_ascii_lowercase());
    let value =
        |key: &str| settings.get(&format!("listener.name.{own}.{key}")).or(settings.get(key)).cloned();
    let jaas = jars::property(config, &["KAFKA_OPTS"], jars::JAAS);
    let stores = ["ssl.keystore.location", "ssl.truststore.location"].into_iter().filter_map(value);
    let store_password = value("ssl.keystore.password").unwrap_or_default();
    let key_password = value("ssl.key.password").unwrap_or(store_password.clone());
    let keystore = value("ssl.keystore.location")
        .filter(|_| value("ssl.keystore.type").is_none_or(|kind| kind != "PEM"));
    let mut security = Security {
        is_tls: protocol.ends_with("SSL"),
        // With SASL, only the listener's own setting asks for one.
        needs_certificate: match &*protocol {
            "SSL" => value("ssl.client.auth"),
            _ => settings.get(&format!("listener.name.{own}.ssl.client.auth")).cloned(),
        }
        .is_some_and(|mode| mode.eq_ignore_ascii_case("required")),
        files: vendors::files(config, &settings).into_iter().chain(stores).chain(jaas.clone()).collect(),
        keystore: keystore.map(|path| [path, store_password, key_password]),
        ..Security::default()
    };
    if protocol.starts_with("SASL") {
        let enabled = value("sasl.enabled.mechanisms").unwrap_or_else(|| "GSSAPI".to_owned());
        let known =
            ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"].into_iter().find(|name| enabled.contains(name));
        security.mechanism = known.map_or(enabled, str::to_owned);
        let of_listener = value(&format!("{}.sasl.jaas.config", security.mechanism.to_ascii_lowercase()));
        let text = of_listener.or_else(|| config.read(&jaas?)).unwrap_or_default();
        (security.user, security.password) =
            jars::user(&text, "KafkaServer").or_else(|| vendors::client(config)).unwrap_or_default();
    }
    security
}

fn limit(config: &Config, name: &str, _: &str, _: Option<[u32; 3]>) -> Effect {
    let prefix = if config.is_bitnami() { "KAFKA_CFG_" } else { "KAFKA_" };
    // Only the scripts of images read variables.
    match config.command.is_empty() {
        true => Effect::Variable(format!("{prefix}{}", name.to_ascii_uppercase().replace('.', "_"))),
        false => Effect::Unreachable,
    }
}

fn launch(config: &Config, seat: &Seat) -> Result<Launch, String> {
    let (jars, mut settings, mut launch) = (JARS.find(config)?, settings(config), Launch::default());
    launch.note_ignored(vendors::ignored(config));
    let has_zookeeper = settings.contains_key("zookeeper.connect") && !settings.contains_key("process.roles");
    // Confluent's 8 is Apache's 4.
    if has_zookeeper && numbers(&jars.version).is_some_and(|[major, ..]| matches!(major, 4 | 8..)) {
        let Jars { home, .. } = JARS;
        return Err(format!(
            "it uses ZooKeeper, which the host's Kafka {} can't: name a Kafka 3 in {home}",
            jars.version
        ));
    }
    if !has_zookeeper && !settings.contains_key("process.roles") {
        let alone = Seat::alone(seat.host());
        form_quorum(&mut launch, &mut settings, if seat.is_open() { seat } else { &alone });
    }
    complete_listeners(&mut launch, &mut settings, seat);
    let count = settings.len();
    settings.retain(|name, value| !name.starts_with("confluent.") && !value.contains("io.confluent."));
    launch.added.extend((settings.len() < count).then(|| "none of Confluent's own settings".to_owned()));
    let folder = if config.is_bitnami() { "/bitnami/kafka/data" } else { "/var/lib/kafka/data" };
    let folder = settings.get("log.dir").map_or(folder, String::as_str).to_owned();
    let folders = settings.entry("log.dirs".to_owned()).or_insert(folder).clone();
    // The usual sizes, of 10 MB for each index and 128 MB, cost CPU time at each start.
    launch.add(&mut settings, "log.index.size.max.bytes", "65536");
    launch.add(&mut settings, "log.cleaner.dedupe.buffer.size", "4194304");
    let format = if has_zookeeper { String::new() } else { format_options(config, &settings) };
    launch.words =
        vec![lines(&settings), folders.split(',').next().unwrap_or_default().trim().to_owned(), format];
    jars.add_jvm(&mut launch, config, &["KAFKA_HEAP_OPTS", "KAFKA_OPTS"]);
    launch.words.push("-Dlog4j.configuration=file:/tmp/log4j.properties".to_owned());
    Ok(launch)
}

/// Makes each member both a broker and a controller, with the replication that Kafka's manual recommends.
fn form_quorum(launch: &mut Launch, settings: &mut Settings, seat: &Seat) {
    let copies = seat.peers.len().min(3);
    let id = settings.get("broker.id").cloned().unwrap_or_else(|| (seat.index + 1).to_string());
    let voters = seat.list(|number, host| match seat.peers.len() {
        1 => format!("{id}@{host}:9093"),
        _ => format!("{number}@{host}:9093"),
    });
    for (name, value) in [
        ("process.roles", "broker,controller"),
        ("node.id", &id),
        ("controller.quorum.voters", &voters),
        ("controller.listener.names", "CONTROLLER"),
        ("listeners", "PLAINTEXT://:9092,CONTROLLER://:9093"),
        ("advertised.listeners", &format!("PLAINTEXT://{}:9092", seat.host())),
        ("default.replication.factor", &copies.to_string()),
        ("offsets.topic.replication.factor", &copies.to_string()),
        ("transaction.state.log.replication.factor", &copies.to_string()),
        ("transaction.state.log.min.isr", &copies.div_ceil(2).to_string()),
        ("min.insync.replicas", &copies.div_ceil(2).to_string()),
    ] {
        launch.add(settings, name, value);
    }
}

/// Opens the advertised ports, as Confluent's image does, and advertises the node itself if no listener can be reached.
fn complete_listeners(launch: &mut Launch, settings: &mut Settings, seat: &Seat) {
    let advertised = listeners(settings, "advertised.listeners");
    let opened =
        Vec::from_iter(advertised.iter().map(|one| format!("{}://:{}", one.name, one.port))).join(",");
    let moved = for_clients(settings).filter(|one| !one.is_reachable()).map(|own| {
        let entry = |one: &Listener<'_>| match one.name == own.name {
            true => format!("{}://{}:{}", own.name, seat.host(), own.port),
            false => format!("{}://{}:{}", one.name, one.host, one.port),
        };
        Vec::from_iter(advertised.iter().map(entry)).join(",")
    });
    if !opened.is_empty() {
        settings.entry("listeners".to_owned()).or_insert(opened);
    }
    if let Some(moved) = moved {
        settings.remove("advertised.listeners");
        launch.add(settings, "advertised.listeners", &moved);
    }
}

/// The options with which a new disk is formatted.
fn format_options(config: &Config, settings: &Settings) -> String {
    if let Some(own) = config.variable("HOGWASH_SETUP") {
        // The host has the settings in another file.
        let is_file = |before: &str, word: &str| {
            [before, word].iter().any(|one| ["-c", "--config"].contains(one)) || word.starts_with("--config=")
        };
        let pairs = [""].into_iter().chain(own.split(' ')).zip(own.split(' '));
        return Vec::from_iter(pairs.filter(|(before, word)| !is_file(before, word)).map(|pair| pair.1))
            .join(" ");
    }
    let id = ["CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID", "KAFKA_CLUSTER_ID"]
        .into_iter()
        .find_map(|name| config.variable(name));
    let is_dynamic = has_role(settings, "controller") && !settings.contains_key("controller.quorum.voters");
    let is_alone =
        settings.get("controller.quorum.bootstrap.servers").is_none_or(|servers| !servers.contains(','));
    let quorum = match config.variable("KAFKA_INITIAL_CONTROLLERS") {
        _ if !is_dynamic => String::new(),
        Some(controllers) => format!("--initial-controllers {controllers}"),
        None if is_alone => "--standalone".to_owned(),
        None => "--no-initial-controllers".to_owned(),
    };
    format!("--cluster-id={} {quorum}{}", id.unwrap_or(CLUSTER_ID), vendors::scram_users(config, settings))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_is_formatted_with_the_options_of_its_script() {
        for file in ["-c /own.properties", "--config /own.properties", "--config=/own.properties"] {
            let environment = [("HOGWASH_SETUP".to_owned(), format!("-t abc {file} --standalone"))].into();
            let config = Config { environment, ..Config::default() };
            assert_eq!(format_options(&config, &Settings::new()), "-t abc --standalone");
        }
    }
}
