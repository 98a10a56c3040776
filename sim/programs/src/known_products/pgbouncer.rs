//! PgBouncer, the connection pool for PostgreSQL. It has no official image: the variables are those of edoburu's and Bitnami's.

use super::{Config, Kind, Product, Protocol};

/// Where the images look for a configuration of the user's own. The entrypoint has the same list.
const FILES: [&str; 3] = [
    "/etc/pgbouncer/pgbouncer.ini",
    "/bitnami/pgbouncer/conf/pgbouncer.ini",
    "/opt/bitnami/pgbouncer/conf/pgbouncer.ini",
];

pub(super) const PRODUCT: Product = Product {
    program: "/usr/sbin/pgbouncer",
    package: "pgbouncer",
    port: 6432,
    configured_port,
    user: Some(65_534),
    // It refuses connections with `PGOPTIONS`.
    client_timeouts: Some("PGCONNECT_TIMEOUT=2"),
    titles: &["PgBouncer"],
    version: &["pgbouncer", "-V"],

    ..Product::new(
        &super::rows::pgbouncer::ROW,
        Kind::Proxy,
        Protocol::Postgres,
        include_str!("pgbouncer.sh"),
    )
};

/// The value of `name` in the user's own file, if there is such a file.
fn in_file(config: &Config, name: &str) -> Option<String> {
    let named = config.command.iter().map(String::as_str).filter(|word| word.ends_with(".ini"));
    let text = named.chain(FILES).find_map(|path| config.read(path))?;
    let mut settings = text.lines().filter_map(|line| line.split_once('='));
    Some(settings.find(|(own, _)| own.trim() == name).unwrap_or_default().1.trim().to_owned())
}

pub(super) fn pools_transactions(config: &Config) -> bool {
    let of_variable = || config.variable("POOL_MODE").or(config.variable("PGBOUNCER_POOL_MODE"));
    matches!(in_file(config, "pool_mode").as_deref().or_else(of_variable), Some("transaction" | "statement"))
}

fn configured_port(config: &Config) -> Option<u16> {
    if let Some(port) = in_file(config, "listen_port") {
        return port.parse().ok();
    }
    let first = |names: &[&str]| names.iter().find_map(|name| config.variable(name));
    let of_edoburu = first(&["DB_HOST", "DATABASE_URL", "DATABASE_URLS"]).map(|_| "5432");
    first(&["LISTEN_PORT", "PGBOUNCER_PORT"]).or(of_edoburu)?.parse().ok()
}
