//! etcd.

use super::limits::Effect;
use super::{Clustering, Config, Kind, Launch, Product, Protocol, Seat, Security};
use serde_json::Value;

pub(super) const PRODUCT: Product = Product {
    program: "/usr/bin/etcd",
    package: "etcd-server",
    port: 2379,
    configured_port: |config| client_url(config)?.rsplit(':').next()?.trim_end_matches('/').parse().ok(),
    data_folders: &["/etcd-data", "/var/lib/etcd", "/bitnami/etcd", "/data"],
    declares_volume: false,
    configured_folder: |config| option(config, "data-dir"),
    reads_variable: |name| {
        name.strip_prefix("ETCD_").is_some_and(|name| !OF_BITNAMI.iter().any(|start| name.starts_with(start)))
    },
    // The host may lack `etcdctl`.
    can_run_check: |check| !check.contains("etcd"),
    version: &["etcd", "--version"],
    security,
    clustering: Some(&CLUSTERING),
    is_only_in_clusters: true,
    ..Product::new(&super::rows::etcd::ROW, Kind::Store, Protocol::Own("etcd"), "")
};

/// How the variables of Bitnami's scripts begin, after `ETCD_`.
const OF_BITNAMI: [&str; 8] = [
    "ROOT_PASSWORD",
    "DISASTER_RECOVERY",
    "START_FROM_SNAPSHOT",
    "INIT_SNAPSHOT",
    "SNAPSHOTS_DIR",
    "ON_K8S",
    "CLUSTER_DOMAIN",
    "DISABLE_",
];

const CLUSTERING: Clustering = Clustering {
    scripts: &["/etcd/run.sh"],
    tools: &["gateway", "grpc-proxy"],
    launch,
    limits: &[
        "snapshot-count=20",
        "snapshot-catchup-entries=5",
        "compaction-batch-limit=2",
        "backend-batch-limit=5",
        "backend-batch-interval=1s",
        "watch-progress-notify-interval=200ms",
    ],
    limits_differ_by_version: true,
    limit,
    ..Clustering::PLAIN
};

fn variable(flag: &str) -> String {
    format!("ETCD_{}", flag.to_ascii_uppercase().replace('-', "_"))
}

/// The configuration file, beside which etcd ignores flags and variables.
fn file(config: &Config) -> Option<String> {
    config.go_flag(&["config-file"]).or_else(|| config.variable("ETCD_CONFIG_FILE").map(str::to_owned))
}

/// The value of the option `name`, from wherever etcd takes it.
fn option(config: &Config, name: &str) -> Option<String> {
    let Some(path) = file(config) else {
        return config.go_flag(&[name]).or_else(|| config.variable(&variable(name)).map(str::to_owned));
    };
    // A file has the options for TLS in two sections.
    let keys = match name.strip_prefix("peer-") {
        _ if !name.ends_with("-file") => vec![name],
        Some(name) => vec!["peer-transport-security", name],
        None => vec!["client-transport-security", name],
    };
    let root: Value = yaml_serde::from_str(&config.read(&path)?).ok()?;
    // etcd reads it as JSON, in whose keys Go ignores the case.
    let value = keys.iter().try_fold(&root, |section, key| {
        Some(section.as_object()?.iter().rfind(|(own, _)| own.eq_ignore_ascii_case(key))?.1)
    })?;
    (!value.is_null()).then(|| value.as_str().map_or_else(|| value.to_string(), str::to_owned))
}

/// The URL at which clients of other hosts reach it, at best one without TLS.
fn client_url(config: &Config) -> Option<String> {
    let rank = |url: &&str| (url.contains("//localhost") || url.contains("//127."), url.starts_with("https"));
    let urls = option(config, "listen-client-urls")?;
    urls.split(',').map(str::trim).filter(|url| url.starts_with("http")).min_by_key(rank).map(str::to_owned)
}

/// The password of `root`, with which Bitnami's image turns logins on.
fn root_password(config: &Config) -> Option<String> {
    config.secret(&["ETCD_ROOT_PASSWORD"]).filter(|_| config.is_bitnami())
}

fn security(config: &Config) -> Security {
    let value = |name: &str| option(config, name).filter(|value| !value.is_empty());
    let own = ["cert-file", "key-file", "trusted-ca-file"];
    let names = own.map(str::to_owned).into_iter().chain(own.map(|name| format!("peer-{name}")));
    Security {
        is_tls: client_url(config).is_some_and(|url| url.starts_with("https")),
        // etcd asks for one as soon as it knows an authority.
        needs_certificate: value("trusted-ca-file").is_some(),
        files: names.filter_map(|name| value(&name)).collect(),
        user: "root".to_owned(),
        password: root_password(config).unwrap_or_default(),
        ..Security::default()
    }
}

fn launch(config: &Config, seat: &Seat) -> Result<Launch, String> {
    let flags =
        config.command.iter().skip_while(|word| !word.starts_with('-')).filter(|_| config.script().is_none());
    let words = ["etcd".to_owned()].into_iter().chain(flags.cloned()).collect();
    let (mut launch, host) = (Launch { words, ..Launch::default() }, seat.host());
    let mut defaults = vec![
        ("listen-client-urls", "http://0.0.0.0:2379".to_owned()),
        ("advertise-client-urls", format!("http://{host}:2379")),
    ];
    let is_told =
        ["initial-cluster", "discovery", "discovery-srv"].iter().any(|name| option(config, name).is_some());
    if seat.is_open() && !is_told && option(config, "name").is_none() {
        defaults.extend([
            ("name", host.to_owned()),
            ("listen-peer-urls", "http://0.0.0.0:2380".to_owned()),
            ("initial-advertise-peer-urls", format!("http://{host}:2380")),
            ("initial-cluster", seat.list(|_, host| format!("{host}=http://{host}:2380"))),
        ]);
    }
    launch.added.extend(
        root_password(config).map(|_| "no login of `root`, which the image's script turns on".to_owned()),
    );
    defaults.extend(config.is_bitnami().then(|| ("data-dir", "/bitnami/etcd/data".to_owned())));
    for (name, value) in
        defaults.iter().filter(|(name, _)| file(config).is_none() && option(config, name).is_none())
    {
        launch.add_flag(&format!("--{name}"), value);
    }
    Ok(launch)
}

/// Most limits were experimental before 3.6, which refuses to get both names.
fn limit(config: &Config, name: &str, _: &str, version: Option<[u32; 3]>) -> Effect {
    let since = match name {
        _ if file(config).is_some() => return Effect::Unreachable,
        "snapshot-catchup-entries" => [3, 5, 14],
        "compaction-batch-limit" => [3, 4, 0],
        "watch-progress-notify-interval" => [3, 4, 13],
        _ => return Effect::Variable(variable(name)),
    };
    match version {
        Some(version) if version < since => Effect::Lacking,
        Some(version) if version < [3, 6, 0] => Effect::Variable(variable(&format!("experimental-{name}"))),
        _ => Effect::Variable(variable(name)),
    }
}
