//! RabbitMQ.

use super::grammar::beside;
use super::grammar::lines::{Pairs, included};
use super::limits::Effect;
use super::releases::is_named;
use super::{Clustering, Comments, Config, Kind, Launch, Login, Product, Protocol, Seat, Security};
use std::collections::BTreeMap;
use std::fs::DirEntry;
use std::path::{Path, PathBuf};

pub(super) const PRODUCT: Product = Product {
    program: "/usr/lib/rabbitmq/bin/rabbitmq-server",
    package: "rabbitmq-server",
    port: 5672,
    configured_port,
    // The first mark is that of its files with Erlang's terms.
    comments: Comments { of_lines: &["%"], ..Comments::POSTGRES },
    security,
    data_folders: &["/var/lib/rabbitmq"],
    own_data_folder: Some("/rabbitmq"),
    configuration: &[
        "/etc/rabbitmq/rabbitmq.conf",
        "/etc/rabbitmq/conf.d/*.conf",
        "/etc/rabbitmq/enabled_plugins",
    ],
    // Debian's tools look for another node, and each call starts Erlang.
    can_run_check: |check| !check.contains("rabbitmq"),
    titles: &["RabbitMQ"],
    version: &[
        "sh",
        "-c",
        "echo ${RABBITMQ_VERSION:-${APP_VERSION:-/usr/lib/rabbitmq/lib/rabbitmq_server-*}}",
    ],
    clustering: Some(&CLUSTERING),
    start_seconds: 15,
    shows_leader: false,
    ..Product::new(&super::rows::rabbitmq::ROW, Kind::Broker, Protocol::Amqp, include_str!("rabbitmq.sh"))
};

const CLUSTERING: Clustering = Clustering {
    is_known_by_image: true,
    launch,
    client,
    limits: &["raft.wal_max_size_bytes=32768", "raft.segment_max_entries=16", "quorum_snapshot_interval=32"],
    limit: |_, name, value, _| match name.starts_with("raft.") {
        true => Effect::Line("/etc/rabbitmq/conf.d/91-limits.conf", format!("{name} = {value}")),
        // `rabbitmq.conf` has no key for it.
        false => Effect::Parameter("rabbit"),
    },
    ..Clustering::PLAIN
};

const ERLANG_OPTIONS: &str = "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS";
/// Erlang's schedulers leave the sockets to another thread, and so wake up with a fraction of the system calls.
const CHEAP: &str = "+IOs false";

/// For each RabbitMQ on the `PATH`, its start script and its version, if it is an unpacked distribution.
fn on_path() -> Vec<Option<(PathBuf, String)>> {
    let name = PRODUCT.row.programs[0];
    let version = |plugin: DirEntry| Some(plugin.file_name().to_str()?.strip_prefix("rabbit-")?.to_owned());
    let unpacked = |script: PathBuf| {
        let plugins = script.parent()?.with_file_name("plugins").read_dir().ok()?;
        Some((script.with_file_name(name), plugins.flatten().find_map(version)?))
    };
    let path = sim::host::path();
    std::env::split_paths(&path)
        .filter_map(|folder| folder.join(name).canonicalize().ok())
        .map(unpacked)
        .collect()
}

/// Names each node after its host, as the image does, and lets it join the others unless its files say how.
fn launch(config: &Config, seat: &Seat) -> Result<Launch, String> {
    let mut launch = Launch { words: config.command.clone(), ..Launch::default() };
    let all = on_path();
    let of_release = all.iter().flatten().find(|(_, version)| is_named(&config.reference, version));
    // Otherwise a single node takes Debian's if there is one.
    let first = all.first().filter(|_| seat.peers.len() > 1 || !Path::new(PRODUCT.program).is_file());
    if let Some((server, version)) = of_release.or(first.and_then(Option::as_ref)).cloned() {
        launch.environment.insert("HOGWASH_SERVER".to_owned(), server.display().to_string());
        launch.version = Some(version);
    }
    if seat.peers.len() == 1 {
        return Ok(launch);
    }
    let own = config.variable(ERLANG_OPTIONS).unwrap_or_default();
    launch.environment.insert(ERLANG_OPTIONS.to_owned(), format!("{CHEAP} {own}"));
    launch.added.push(CHEAP.to_owned());
    let own = config.variable("RABBITMQ_NODENAME").or(config.variable("RABBITMQ_NODE_NAME"));
    let name = own.and_then(|name| name.split('@').next()).unwrap_or("rabbit");
    let whole =
        own.filter(|name| name.contains('@')).map_or(format!("{name}@{}", seat.host()), str::to_owned);
    if whole.contains('.') {
        launch.environment.insert("RABBITMQ_USE_LONGNAME".to_owned(), "true".to_owned());
    }
    launch.environment.insert("RABBITMQ_NODENAME".to_owned(), whole);
    for (bitnamis, official) in [("USERNAME", "USER"), ("PASSWORD", "PASS")] {
        let value = config.variable(&format!("RABBITMQ_{bitnamis}")).filter(|_| config.is_bitnami());
        launch
            .environment
            .extend(value.map(|value| (format!("RABBITMQ_DEFAULT_{official}"), value.to_owned())));
    }
    let told = config.told();
    if told.contains("join_cluster") && !launch.words.is_empty() {
        // The host's tools change their user, and so look for another node.
        launch.words.clear();
        launch.added.push("no script that calls `join_cluster`".to_owned());
    }
    // Of containers, the first has no such script or variable, and the others join it.
    let joins =
        seat.is_open() || told.contains("join_cluster") || told.contains("RABBITMQ_CLUSTER_NODE_NAME");
    if joins && !told.contains("cluster_formation.") {
        let node =
            |(number, host)| format!("cluster_formation.classic_config.nodes.{number} = {name}@{host}\n");
        let backend = "cluster_formation.peer_discovery_backend = classic_config\n".to_owned();
        let text = [backend].into_iter().chain((1..).zip(&seat.peers).map(node)).collect();
        launch.texts.insert("/etc/rabbitmq/conf.d/90-cluster.conf".to_owned(), text);
        launch.added.push(format!(
            "cluster_formation.classic_config.nodes={}",
            seat.list(|_, host| format!("{name}@{host}"))
        ));
    }
    Ok(launch)
}

/// The settings of a `rabbitmq.conf`. `$(NAME)` is a variable of the environment.
fn of_file(config: &Config, path: &str) -> Pairs {
    let includes = |file: &str, line: &str| {
        let path = line.strip_prefix("include ").filter(|path| !path.contains('='))?;
        Some(config.files(&[&beside(file, path.trim())]))
    };
    let pair = |line: &String| {
        let (name, value) = line.split_once('=')?;
        let value = value.trim();
        let value = value.strip_prefix('\'').and_then(|inner| inner.strip_suffix('\'')).unwrap_or(value);
        let filled = |text: String, (name, own): (&String, &String)| text.replace(&format!("$({name})"), own);
        Some((name.trim().to_owned(), config.environment.iter().fold(value.to_owned(), filled)))
    };
    included(config, path, PRODUCT.comments, &includes, 0).iter().filter_map(pair).collect()
}

fn settings(config: &Config) -> BTreeMap<String, String> {
    config.files(PRODUCT.configuration).iter().flat_map(|path| of_file(config, path)).collect()
}

fn has_only_tls(settings: &BTreeMap<String, String>) -> bool {
    settings.get("listeners.tcp").is_some_and(|value| value == "none")
}

fn configured_port(config: &Config) -> Option<u16> {
    let settings = settings(config);
    let kind = if has_only_tls(&settings) { "listeners.ssl." } else { "listeners.tcp." };
    settings.iter().find(|(key, _)| key.starts_with(kind))?.1.rsplit(':').next()?.parse().ok()
}

fn security(config: &Config) -> Security {
    let settings = settings(config);
    let option = |key: &str| settings.get(&format!("ssl_options.{key}")).cloned();
    Security {
        is_tls: has_only_tls(&settings),
        needs_certificate: option("fail_if_no_peer_cert").is_some_and(|value| value == "true"),
        files: ["certfile", "keyfile", "cacertfile"].into_iter().filter_map(option).collect(),
        virtual_host: config
            .secret(&["RABBITMQ_DEFAULT_VHOST"])
            .or_else(|| settings.get("default_vhost").cloned()),
        ..Security::default()
    }
}

fn client(config: &Config) -> Result<Option<Login>, String> {
    let settings = settings(config);
    let value = |key: &str, names| config.secret(names).or_else(|| settings.get(key).cloned());
    let user = value("default_user", &["RABBITMQ_DEFAULT_USER", "RABBITMQ_USERNAME"]);
    let password = value("default_pass", &["RABBITMQ_DEFAULT_PASS", "RABBITMQ_PASSWORD"]);
    let or_guest = |text: Option<String>| text.unwrap_or_else(|| "guest".to_owned());
    Ok(Some(Login { user: or_guest(user), password: or_guest(password), ..Login::default() }))
}
