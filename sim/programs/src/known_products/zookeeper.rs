//! ZooKeeper, as the official image, Bitnami's and Confluent's configure it.

use super::clustering::{is_yes, lines};
use super::grammar::lines::properties;
use super::jars::{self, Jars};
use super::limits::Effect;
use super::{Clustering, Comments, Config, Kind, Launch, Product, Protocol, Seat, Security};
use std::collections::BTreeMap;

pub(super) const PRODUCT: Product = Product {
    package: "zookeeper",
    port: 2181,
    configured_port,
    comments: Comments::PROPERTIES,
    security,
    data_folders: &["/data", "/datalog", "/var/lib/zookeeper", "/bitnami/zookeeper"],
    // They call the image's tools.
    can_run_check: |_| false,
    titles: &["ZooKeeper"],
    clustering: Some(&CLUSTERING),
    is_only_in_clusters: true,
    ..Product::new(
        &super::rows::zookeeper::ROW,
        Kind::Store,
        Protocol::Own("zookeeper"),
        include_str!("zookeeper.sh"),
    )
};

/// Each start and each snapshot begins a log, which has 64 MB otherwise.
const SMALL_LOGS: &str = "preAllocSize=16";

const CLUSTERING: Clustering = Clustering {
    scripts: &["/etc/confluent/docker/run", "/zookeeper/run.sh", "/docker-entrypoint.sh", "/entrypoint.sh"],
    jars: Some(&JARS),
    launch,
    limits: &["snapCount=20", SMALL_LOGS, "snapshotSizeFactor=0.01"],
    basic_limit: Some(SMALL_LOGS),
    limit: |_, name, _, _| Effect::Property(format!("zookeeper.{name}")),
    ..Clustering::PLAIN
};

const JARS: Jars = Jars {
    home: "ZOOKEEPER_HOME",
    // Kafka 3 brings it.
    other_home: Some("KAFKA_HOME"),
    vendors_folder: "share/java/kafka",
    scripts: &["zkServer.sh", "zkServer"],
    name: "zookeeper",
    version: |jar| jar.strip_prefix("zookeeper-").filter(|rest| rest.starts_with(char::is_numeric)),
    source: "`apt-get install zookeeper`, or unpack Apache's binary release, or copy the jars of `org.apache.zookeeper:zookeeper` with Maven",
};

/// The variables from which its images take the JVM's options.
const JVM_VARIABLES: [&str; 4] = ["JVMFLAGS", "SERVER_JVMFLAGS", "KAFKA_HEAP_OPTS", "KAFKA_OPTS"];

/// The variables of the official image and Bitnami's after `ZOO_`, and their settings.
const VARIABLES: [(&str, &str); 21] = [
    ("PORT", "clientPort"),
    ("PORT_NUMBER", "clientPort"),
    ("DATA_DIR", "dataDir"),
    ("DATA_LOG_DIR", "dataLogDir"),
    ("TICK_TIME", "tickTime"),
    ("INIT_LIMIT", "initLimit"),
    ("SYNC_LIMIT", "syncLimit"),
    ("MAX_CNXNS", "maxCnxns"),
    ("MAX_CLIENT_CNXNS", "maxClientCnxns"),
    ("MAX_SESSION_TIMEOUT", "maxSessionTimeout"),
    ("SNAPCOUNT", "snapCount"),
    ("PRE_ALLOC_SIZE", "preAllocSize"),
    ("AUTOPURGE_PURGEINTERVAL", "autopurge.purgeInterval"),
    ("AUTOPURGE_INTERVAL", "autopurge.purgeInterval"),
    ("AUTOPURGE_SNAPRETAINCOUNT", "autopurge.snapRetainCount"),
    ("AUTOPURGE_RETAIN_COUNT", "autopurge.snapRetainCount"),
    ("STANDALONE_ENABLED", "standaloneEnabled"),
    ("RECONFIG_ENABLED", "reconfigEnabled"),
    ("ADMINSERVER_ENABLED", "admin.enableServer"),
    ("LISTEN_ALLIPS_ENABLED", "quorumListenOnAllIPs"),
    ("4LW_COMMANDS_WHITELIST", "4lw.commands.whitelist"),
];

/// The variables after `ZOO_` that only the official image reads, and those that only Bitnami's does.
const OFFICIAL: &str = "PORT DATA_DIR AUTOPURGE_PURGEINTERVAL AUTOPURGE_SNAPRETAINCOUNT STANDALONE_ENABLED ADMINSERVER_ENABLED CFG_EXTRA MY_ID";
const BITNAMIS: &str = "PORT_NUMBER MAX_CNXNS MAX_SESSION_TIMEOUT SNAPCOUNT PRE_ALLOC_SIZE AUTOPURGE_INTERVAL AUTOPURGE_RETAIN_COUNT \
    RECONFIG_ENABLED LISTEN_ALLIPS_ENABLED SERVER_ID";

/// Whether `variable` is for another vendor's image than that of `config`.
fn is_foreign(config: &Config, variable: &str) -> bool {
    let is_confluents = config.reference.contains("cp-");
    match variable.strip_prefix("ZOO_") {
        Some(_) if is_confluents => true,
        Some(name) => {
            (if config.is_bitnami() { OFFICIAL } else { BITNAMIS }).split_whitespace().any(|own| own == name)
        }
        None => !is_confluents && variable.starts_with("ZOOKEEPER_") && variable != JARS.home,
    }
}

/// `config` with only the variables that its image reads.
fn as_read(config: &Config) -> Config {
    let mut own = config.clone();
    own.environment.retain(|name, _| !is_foreign(config, name));
    own
}

/// The settings of the file that the command or the image names, or else those of the variables.
fn settings(config: &Config) -> BTreeMap<String, String> {
    let config = &as_read(config);
    let named =
        config.words().into_iter().filter(|word| word.ends_with(".cfg") || word.ends_with(".properties"));
    let usual = ["/conf/zoo.cfg", "/opt/bitnami/zookeeper/conf/zoo.cfg"].map(str::to_owned);
    if let Some(text) = named.chain(usual).find_map(|path| config.read(&path)) {
        return properties(&text);
    }
    let mut settings = BTreeMap::new();
    for (variable, name) in VARIABLES {
        let value =
            config.variable(&format!("ZOO_{variable}")).map(|value| match variable.ends_with("ENABLED") {
                true => is_yes(value).to_string(),
                false => value.to_owned(),
            });
        settings.extend(value.map(|value| (name.to_owned(), value)));
    }
    settings.extend(
        config.environment.iter().filter_map(|(name, value)| Some((of_confluent(name)?, value.clone()))),
    );
    let pairs = ["ZOO_SERVERS", "ZOO_CFG_EXTRA"].into_iter().filter_map(|name| config.variable(name));
    let pairs = pairs.flat_map(str::split_whitespace).filter(|pair| pair.contains('='));
    settings.extend(properties(&Vec::from_iter(pairs).join("\n")));
    // Bitnami's and Confluent's lists have only addresses. Bitnami's may end with `::ID`.
    let listed = config
        .variable("ZOO_SERVERS")
        .filter(|list| !list.contains('='))
        .or(config.variable("ZOOKEEPER_SERVERS"));
    let servers = listed.unwrap_or_default().split([',', ';', ' ', '\n']).filter(|server| !server.is_empty());
    for (number, server) in (1..).zip(servers) {
        let (address, id) = server
            .split_once("::")
            .map_or((server, format!("{number}")), |(address, id)| (address, id.to_owned()));
        settings.insert(format!("server.{id}"), address.to_owned());
    }
    settings
}

/// The setting of one of Confluent's variables: `ZOOKEEPER_TICK_TIME` is `tickTime`.
fn of_confluent(variable: &str) -> Option<String> {
    let name = variable.strip_prefix("ZOOKEEPER_")?.to_ascii_lowercase();
    if ["home", "server_id", "servers"].contains(&&*name) || name.contains("log4j") {
        return None;
    }
    let dotted = ["autopurge_", "admin_", "ssl_"]
        .into_iter()
        .find(|start| name.starts_with(start))
        .unwrap_or_default();
    let mut words = name[dotted.len()..].split('_').filter(|word| word.is_ascii() && !word.is_empty());
    let first = words.next()?;
    let rest: String = words.map(|word| word[..1].to_ascii_uppercase() + &word[1..]).collect();
    Some(format!("{}{first}{rest}", dotted.replace('_', ".")).replace("OnAllIps", "OnAllIPs"))
}

fn id(config: &Config) -> Option<String> {
    let config = &as_read(config);
    let variable = ["ZOO_MY_ID", "ZOO_SERVER_ID", "ZOOKEEPER_SERVER_ID"]
        .into_iter()
        .find_map(|name| config.variable(name));
    variable.map(str::to_owned).or_else(|| {
        Some(config.read(&format!("{}/myid", settings(config).get("dataDir")?))?.trim().to_owned())
    })
}

fn configured_port(config: &Config) -> Option<u16> {
    plain_port(config).or_else(|| settings(config).get("secureClientPort")?.parse().ok())
}

fn security(config: &Config) -> Security {
    let settings = settings(config);
    // Most settings can be system properties too.
    let setting = |name: &str| {
        settings
            .get(name)
            .cloned()
            .or_else(|| jars::property(config, &JVM_VARIABLES, &format!("zookeeper.{name}")))
    };
    let value = |name: &str| setting(&format!("ssl.{name}"));
    let jaas = jars::property(config, &JVM_VARIABLES, jars::JAAS);
    let needs_login = ["sessionRequireClientSASLAuth", "enforce.auth.enabled"]
        .into_iter()
        .any(|name| setting(name).is_some_and(|value| is_yes(&value)));
    let login =
        jaas.as_ref().filter(|_| needs_login).and_then(|path| jars::user(&config.read(path)?, "Server"));
    let (user, secret) = login.unwrap_or_default();
    let keystore = value("keyStore.location").filter(|path| !path.ends_with(".pem"));
    let password = value("keyStore.password").unwrap_or_default();
    let stores = ["keyStore", "trustStore", "quorum.keyStore", "quorum.trustStore"];
    Security {
        is_tls: settings.contains_key("secureClientPort") && plain_port(config).is_none(),
        needs_certificate: value("clientAuth").is_none_or(|mode| mode.eq_ignore_ascii_case("need")),
        files: stores.iter().filter_map(|store| value(&format!("{store}.location"))).chain(jaas).collect(),
        mechanism: if needs_login { "DIGEST-MD5" } else { "" }.to_owned(),
        user,
        password: secret,
        keystore: keystore.map(|path| [path, password.clone(), password]),
        ..Security::default()
    }
}

fn plain_port(config: &Config) -> Option<u16> {
    let mut settings = settings(config);
    let dynamic = settings.get("dynamicConfigFile").and_then(|path| config.read(path));
    settings.extend(properties(&dynamic.unwrap_or_default()));
    let of_server =
        || settings.get(&format!("server.{}", id(config)?))?.split_once(';')?.1.rsplit(':').next();
    settings.get("clientPort").map(String::as_str).or_else(of_server)?.parse().ok()
}

fn launch(config: &Config, seat: &Seat) -> Result<Launch, String> {
    let (jars, mut settings, mut launch) = (JARS.find(config)?, settings(config), Launch::default());
    launch.note_ignored(config.environment.keys().filter(|name| is_foreign(config, name)));
    let (data, log, limits) = match () {
        () if config.is_bitnami() => ("/bitnami/zookeeper/data", None, ["10", "5"]),
        () if config.reference.contains("cp-") => {
            ("/var/lib/zookeeper/data", Some("/var/lib/zookeeper/log"), ["10", "5"])
        }
        () => ("/data", Some("/datalog"), ["5", "2"]),
    };
    let log = log.filter(|_| !settings.contains_key("dataDir")).map(|log| ("dataLogDir", log));
    let port = configured_port(config).is_none().then_some(("clientPort", "2181"));
    let usual = [("dataDir", data), ("tickTime", "2000"), ("initLimit", limits[0]), ("syncLimit", limits[1])];
    for (name, value) in usual.into_iter().chain(log).chain(port) {
        settings.entry(name.to_owned()).or_insert_with(|| value.to_owned());
    }
    let has_servers = settings.keys().any(|name| name.starts_with("server.") || name == "dynamicConfigFile");
    if seat.is_open() && !has_servers && id(config).is_none() {
        for (number, host) in (1..).zip(&seat.peers) {
            launch.add(&mut settings, &format!("server.{number}"), &format!("{host}:2888:3888"));
        }
    }
    launch.words = vec![
        settings["dataDir"].clone(),
        id(config).unwrap_or_else(|| (if seat.is_open() { seat.index + 1 } else { 1 }).to_string()),
    ];
    if !config.told().contains("preAllocSize") {
        launch.add(&mut settings, "preAllocSize", "1024");
    }
    // A folder of jars may lack its web server.
    launch.add(&mut settings, "admin.enableServer", "false");
    jars.add_jvm(&mut launch, config, &JVM_VARIABLES);
    launch.texts.insert("/hogwash/zoo.cfg".to_owned(), lines(&settings));
    Ok(launch)
}
