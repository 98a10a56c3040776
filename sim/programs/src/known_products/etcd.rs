//! etcd.

use super::clustering::is_yes;
use super::limits::Effect;
use super::{Clustering, Config, Kind, Launch, Login, Product, Protocol, Seat};

pub(super) const PRODUCT: Product = Product {
    program: "/usr/bin/etcd",
    package: "etcd-server",
    port: 2379,
    configured_port: |config| plain_url(config)?.rsplit(':').next()?.trim_end_matches('/').parse().ok(),
    data_folders: &["/etcd-data", "/var/lib/etcd", "/bitnami/etcd", "/data"],
    // The host may lack `etcdctl`.
    can_run_check: |check| !check.contains("etcd"),
    version: &["etcd", "--version"],
    clustering: Some(&CLUSTERING),
    is_only_in_clusters: true,
    ..Product::new(&super::rows::etcd::ROW, Kind::Store, Protocol::Own("etcd"), "")
};

const CLUSTERING: Clustering = Clustering {
    scripts: &["/etcd/run.sh"],
    launch,
    client,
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
    config.flag("--config-file").or_else(|| config.variable("ETCD_CONFIG_FILE").map(str::to_owned))
}

/// The value of the option `name`, from wherever etcd takes it.
fn option(config: &Config, name: &str) -> Option<String> {
    if let Some(path) = file(config) {
        let value =
            |line: &str| Some(line.strip_prefix(name)?.strip_prefix(':')?.trim().replace(['"', '\''], ""));
        return config.read(&path)?.lines().find_map(value);
    }
    let flag = ["--", "-"].into_iter().find_map(|dashes| config.flag(&format!("{dashes}{name}")));
    flag.or_else(|| config.variable(&variable(name)).map(str::to_owned))
}

/// The URL without TLS at which clients of other hosts reach it.
fn plain_url(config: &Config) -> Option<String> {
    let is_local = |url: &&str| url.contains("//localhost") || url.contains("//127.");
    let urls = option(config, "listen-client-urls")?;
    urls.split(',')
        .map(str::trim)
        .filter(|url| url.starts_with("http://"))
        .min_by_key(is_local)
        .map(str::to_owned)
}

fn client(config: &Config) -> Result<Option<Login>, String> {
    if option(config, "listen-client-urls").is_some() && plain_url(config).is_none() {
        return Err("it takes only connections with TLS".to_owned());
    }
    let is_open = config.variable("ALLOW_NONE_AUTHENTICATION").is_some_and(is_yes);
    if config.is_bitnami() && !is_open && config.secret(&["ETCD_ROOT_PASSWORD"]).is_some() {
        return Err("it asks for a login".to_owned());
    }
    Ok(Some(Login::default()))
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
