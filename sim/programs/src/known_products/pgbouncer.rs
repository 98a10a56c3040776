//! PgBouncer, the connection pool for PostgreSQL. It has no official image: the variables are those of edoburu's and Bitnami's.

use super::grammar::lines::{self, Pairs};
use super::{Comments, Config, Kind, Product, Protocol};
use std::collections::BTreeMap;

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
    comments: Comments::PGBOUNCER,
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

/// The sections of the user's own file, if there is such a file.
fn file(config: &Config) -> Option<BTreeMap<String, Pairs>> {
    let named = config.command.iter().map(String::as_str).filter(|word| word.ends_with(".ini"));
    Some(lines::pgbouncer(config, named.chain(FILES).find(|path| config.read(path).is_some())?))
}

pub(super) fn pools_transactions(config: &Config) -> bool {
    let is_short = |mode: &str| ["transaction", "statement"].iter().any(|own| own.eq_ignore_ascii_case(mode));
    let Some(mut sections) = file(config) else {
        return config.variable("POOL_MODE").or(config.variable("PGBOUNCER_POOL_MODE")).is_some_and(is_short);
    };
    let usual = lines::last(&sections.remove("pgbouncer").unwrap_or_default(), "pool_mode");
    // A database or a user may have its own.
    let options = sections.values().flatten().flat_map(|(_, options)| options.split_whitespace());
    options.filter_map(|option| option.strip_prefix("pool_mode=")).chain(usual.as_deref()).any(is_short)
}

fn configured_port(config: &Config) -> Option<u16> {
    if let Some(sections) = file(config) {
        return lines::last(sections.get("pgbouncer")?, "listen_port")?.parse().ok();
    }
    let first = |names: &[&str]| names.iter().find_map(|name| config.variable(name));
    let of_edoburu = first(&["DB_HOST", "DATABASE_URL", "DATABASE_URLS"]).map(|_| "5432");
    first(&["LISTEN_PORT", "PGBOUNCER_PORT"]).or(of_edoburu)?.parse().ok()
}
