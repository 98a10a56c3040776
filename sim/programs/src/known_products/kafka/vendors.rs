//! What the entrypoint of each vendor's image makes of its variables.

use super::{Config, Settings, is_for_controllers, list, listeners, protocol};
use crate::known_products::topics::{Topic, number};

/// The starts of names that are for the image's scripts, and no settings.
const OF_SCRIPTS: &str = "home version opts heap. log4j. tools. jmx. jvm. gc. create.topics cluster.id kraft. enable.kraft initial.controllers";
/// The variables that Bitnami's image also takes without `CFG_`.
const ALIASES: &str = "ADVERTISED_LISTENERS BROKER_ID NODE_ID CONTROLLER_QUORUM_VOTERS PROCESS_ROLES DEFAULT_REPLICATION_FACTOR \
    DELETE_TOPIC_ENABLE INTER_BROKER_LISTENER_NAME LISTENERS LISTENER_SECURITY_PROTOCOL_MAP LOG_DIRS LOG_FLUSH_INTERVAL_MESSAGES \
    LOG_FLUSH_INTERVAL_MS LOG_MESSAGE_FORMAT_VERSION LOG_RETENTION_BYTES LOG_RETENTION_CHECK_INTERVALS_MS LOG_RETENTION_HOURS \
    LOG_SEGMENT_BYTES MESSAGE_MAX_BYTES NUM_IO_THREADS NUM_NETWORK_THREADS NUM_PARTITIONS NUM_RECOVERY_THREADS_PER_DATA_DIR \
    OFFSETS_TOPIC_REPLICATION_FACTOR SOCKET_RECEIVE_BUFFER_BYTES SOCKET_REQUEST_MAX_BYTES SOCKET_SEND_BUFFER_BYTES \
    SSL_ENDPOINT_IDENTIFICATION_ALGORITHM TRANSACTION_STATE_LOG_MIN_ISR TRANSACTION_STATE_LOG_REPLICATION_FACTOR \
    ZOOKEEPER_CONNECT ZOOKEEPER_CONNECTION_TIMEOUT_MS AUTO_CREATE_TOPICS_ENABLE";
/// The starts of the variables with which Bitnami's scripts set up TLS and logins.
const OF_BITNAMIS_SCRIPTS: [&str; 6] = [
    "CLIENT_",
    "INTER_BROKER_USER",
    "INTER_BROKER_PASSWORD",
    "CONTROLLER_USER",
    "CONTROLLER_PASSWORD",
    "TLS_",
];
/// Where Apache's image and Confluent's have the files that variables name, and where Bitnami's has its own.
const SECRETS: &str = "/etc/kafka/secrets";
const CERTIFICATES: [&str; 2] = ["/opt/bitnami/kafka/config/certs", "/bitnami/kafka/config/certs"];

/// The setting that `variable` would be in some image, and whether the image of `config` takes it for that.
fn setting(config: &Config, variable: &str) -> Option<(String, bool)> {
    let name = variable.strip_prefix("KAFKA_")?;
    let (name, is_read) = match name.strip_prefix("CFG_") {
        // The plain name of a scenario is no vendor's.
        Some(name) => (name, config.is_bitnami() || !config.reference.contains('/')),
        None if !config.is_bitnami() => (name, true),
        None if name == "CERTIFICATE_PASSWORD"
            || OF_BITNAMIS_SCRIPTS.iter().any(|start| name.starts_with(start)) =>
        {
            return None;
        }
        None => (name, ALIASES.split_whitespace().any(|alias| alias == name)),
    };
    let mut name = name.to_ascii_lowercase().replace('_', ".").replace("...", "-").replace("..", "_");
    if config.is_bitnami() {
        name = name.replace("sasl.ssl", "sasl_ssl").replace("sasl.plaintext", "sasl_plaintext");
    }
    (!OF_SCRIPTS.split(' ').any(|start| name.starts_with(start))).then_some((name, is_read))
}

/// The settings of its variables. An empty one counts only where that turns a check off.
pub(super) fn variables(config: &Config) -> Settings {
    let mut all = Vec::from_iter(&config.environment);
    // Bitnami's aliases replace its own variables.
    all.sort_by_key(|(variable, _)| variable.starts_with("KAFKA_CFG_") != config.is_bitnami());
    let read = all.into_iter().filter_map(|(variable, value)| {
        let (name, is_read) = setting(config, variable)?;
        (is_read && (!value.is_empty() || name.ends_with("identification.algorithm")))
            .then(|| (name, value.clone()))
    });
    read.collect()
}

/// The topic that the `words` of a command create. wurstmeister's image takes `NAME:PARTITIONS:REPLICAS` from a variable.
pub(super) fn topic(words: &[&str]) -> Option<Topic> {
    if let ["KAFKA_CREATE_TOPICS", lists @ ..] = words {
        let all = lists.iter().flat_map(|list| list.split(','));
        let copies = all.filter_map(|topic| topic.split(':').nth(2)?.parse().ok()).min();
        return Some(Topic { copies, in_sync: None });
    }
    let creates = words.contains(&"--create") && words.iter().any(|word| word.contains("kafka-topics"));
    let [copies, in_sync] = ["--replication-factor", "min.insync.replicas"].map(|name| number(words, name));
    creates.then_some(Topic { copies, in_sync })
}

/// The variables that only another vendor's image would read.
pub(super) fn ignored(config: &Config) -> impl Iterator<Item = &String> {
    config
        .environment
        .keys()
        .filter(|variable| setting(config, variable).is_some_and(|(_, is_read)| !is_read))
}

/// The names of its listeners whose protocol has this `part`.
fn listeners_with(settings: &Settings, part: &str) -> Vec<String> {
    let all = ["listeners", "advertised.listeners"].into_iter().flat_map(|key| listeners(settings, key));
    all.filter(|one| protocol(settings, one.name).contains(part)).map(|one| one.name.to_owned()).collect()
}

/// Adds the settings for TLS and logins that its scripts make.
pub(super) fn complete(config: &Config, settings: &mut Settings) {
    let has_tls = !listeners_with(settings, "SSL").is_empty();
    let made = match config.is_bitnami() {
        true => {
            [if has_tls { tls_of_bitnami(config) } else { Vec::new() }, logins_of_bitnami(config, settings)]
                .concat()
        }
        false => Vec::from_iter(["keystore", "truststore", "key"].into_iter().flat_map(|part| {
            let named = |key: &str| {
                Some(format!("{SECRETS}/{}", settings.get(&format!("ssl.{part}.{key}")).filter(|_| has_tls)?))
            };
            let password =
                named("credentials").and_then(|path| Some(config.read(&path)?.trim_end().to_owned()));
            let all = [("location", named("filename")), ("password", password)].into_iter();
            all.filter_map(move |(key, value)| Some((format!("ssl.{part}.{key}"), value?)))
        })),
    };
    for (name, value) in made {
        settings.entry(name).or_insert(value);
    }
}

/// The path of Bitnami's file with this `name`.
fn certificate(config: &Config, name: &str) -> String {
    let all = CERTIFICATES.map(|folder| format!("{folder}/kafka.{name}"));
    all.iter()
        .find(|path| config.host_file(path).is_some() || config.read(path).is_some())
        .unwrap_or(&all[0])
        .clone()
}

fn is_pem(config: &Config) -> bool {
    config.is_bitnami() && config.variable("KAFKA_TLS_TYPE") == Some("PEM")
}

/// The files that its scripts read.
pub(super) fn files(config: &Config, settings: &Settings) -> Vec<String> {
    match () {
        () if listeners_with(settings, "SSL").is_empty() => Vec::new(),
        () if is_pem(config) => {
            ["keystore.pem", "keystore.key", "truststore.pem"].map(|name| certificate(config, name)).into()
        }
        () => {
            let named = ["keystore", "key", "truststore"]
                .map(|part| settings.get(&format!("ssl.{part}.credentials")));
            named.into_iter().flatten().map(|name| format!("{SECRETS}/{name}")).collect()
        }
    }
}

fn tls_of_bitnami(config: &Config) -> Vec<(String, String)> {
    let (password, path) = (config.secret(&["KAFKA_CERTIFICATE_PASSWORD"]), |name| certificate(config, name));
    let text = |name| config.read(&path(name)).map(|text| text.trim().replace('\r', "").replace('\n', "\\n"));
    let kind = Some(if is_pem(config) { "PEM" } else { "JKS" }.to_owned());
    let mut all = vec![
        ("client.auth", Some(config.variable("KAFKA_TLS_CLIENT_AUTH").unwrap_or("required").to_owned())),
        ("keystore.type", kind.clone()),
        ("truststore.type", kind),
        ("key.password", password.clone()),
    ];
    all.extend(match is_pem(config) {
        true => vec![
            ("keystore.key", text("keystore.key")),
            ("keystore.certificate.chain", text("keystore.pem")),
            ("truststore.certificates", text("truststore.pem")),
        ],
        false => vec![
            ("keystore.location", Some(path("keystore.jks"))),
            ("truststore.location", Some(path("truststore.jks"))),
            ("keystore.password", password.clone()),
            ("truststore.password", password),
        ],
    });
    all.into_iter().filter_map(|(key, value)| Some((format!("ssl.{key}"), value?))).collect()
}

/// Bitnami's users of one `kind`, each with its password.
fn users(config: &Config, kind: &str, usual: &str) -> Vec<(String, String)> {
    let end = if kind == "CLIENT" { "S" } else { "" };
    let words = |what: &str, usual: &str| {
        let text = config.secret(&[&format!("KAFKA_{kind}_{what}{end}")]).unwrap_or_else(|| usual.to_owned());
        Vec::from_iter(text.split([',', ';']).map(|word| word.trim().to_owned()))
    };
    words("USER", usual).into_iter().zip(words("PASSWORD", "bitnami")).collect()
}

/// The first user that its scripts make for clients.
pub(super) fn client(config: &Config) -> Option<(String, String)> {
    users(config, "CLIENT", "user").into_iter().next().filter(|_| config.is_bitnami())
}

fn logins_of_bitnami(config: &Config, settings: &Settings) -> Vec<(String, String)> {
    const ENABLED: &str = "sasl.enabled.mechanisms";
    let enabled = settings.get(ENABLED).map_or("PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", String::as_str);
    let mut all = Vec::new();
    for name in listeners_with(settings, "SASL") {
        let (own, mut known) = match () {
            () if is_for_controllers(settings, &name) => {
                (users(config, "CONTROLLER", "controller_user"), Vec::new())
            }
            () if list(settings, "inter.broker.listener.name")
                .any(|own| own == name || own.is_empty() && name == "INTERNAL") =>
            {
                (users(config, "INTER_BROKER", "user"), users(config, "CLIENT", "user"))
            }
            () => (Vec::new(), users(config, "CLIENT", "user")),
        };
        known.extend(own.clone());
        let login = String::from_iter(
            own.iter().map(|(user, password)| format!(" username=\"{user}\" password=\"{password}\"")),
        );
        let known =
            String::from_iter(known.iter().map(|(user, password)| format!(" user_{user}=\"{password}\"")));
        for mechanism in enabled.split(',').map(str::trim) {
            let (module, known) =
                if mechanism == "PLAIN" { ("plain.Plain", &*known) } else { ("scram.Scram", "") };
            let key = format!("listener.name.{name}.{mechanism}.sasl.jaas.config").to_ascii_lowercase();
            all.push((
                key,
                format!("org.apache.kafka.common.security.{module}LoginModule required{login}{known};"),
            ));
        }
        all.push((ENABLED.to_owned(), enabled.to_owned()));
    }
    all
}

/// The options with which Bitnami's image gives a new cluster its users of SCRAM.
pub(super) fn scram_users(config: &Config, settings: &Settings) -> String {
    let all = [users(config, "CLIENT", "user"), users(config, "INTER_BROKER", "user")].concat();
    let all = std::collections::BTreeMap::from_iter(all);
    let has_logins = config.is_bitnami() && !listeners_with(settings, "SASL").is_empty();
    let mechanisms =
        list(settings, "sasl.enabled.mechanisms").filter(|name| has_logins && name.starts_with("SCRAM"));
    let of = |mechanism| {
        all.iter().map(move |(user, password)| {
            format!(" --add-scram {mechanism}=[name={user},password={password}]")
        })
    };
    mechanisms.flat_map(of).collect()
}
