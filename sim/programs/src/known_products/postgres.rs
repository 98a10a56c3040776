//! PostgreSQL.

use super::{Config, DurableFlags, Fallback, Kind, Login, Passwords, Product, Protocol, SIGINT};

/// The second name is Bitnami's, here and in the login.
const PASSWORD: &[&str] = &["POSTGRES_PASSWORD", "POSTGRESQL_PASSWORD"];
const ROTATION: &str = r#"export PGHOST=/tmp,/var/run/postgresql PGPORT="$1" PGPASSWORD="$3"
for folder in /usr/lib/postgresql/*/bin; do PATH=$folder:$PATH; done
echo "alter role current_user password :'new';
select count(pg_terminate_backend(pid)) from pg_stat_activity where usename = current_user and client_addr is not null" |
psql -qX -o /dev/null -v ON_ERROR_STOP=1 -v new="$4" -U "$2" postgres"#;

pub(super) const PRODUCT: Product = Product {
    program: "/usr/lib/postgresql/*/bin/postgres",
    package: "postgresql",
    port: 5432,
    configured_port,
    data_folders: &["/var/lib/postgresql", "/bitnami/postgresql"],
    image_volume: |config| versioned_folder(config).is_none().then_some("/var/lib/postgresql/data"),
    configured_folder,
    own_data_folder: Some("/pgdata"),
    user: Some(65_534),
    is_database: true,
    stop_signal: Some(SIGINT),
    fallback,
    login: |config| Some(login(config)),
    passwords: Some(Passwords { accounts: |config| vec![login(config)], script: ROTATION }),
    durable_flags: Some(DurableFlags {
        flags: "-c fsync=on -c synchronous_commit=on -c full_page_writes=on",
        are_needed: |config| config.mentions("=off") || config.mentions(".conf"),
    }),
    // libpq reads these, and so do the drivers that follow it.
    client_timeouts: Some("PGCONNECT_TIMEOUT=2 PGOPTIONS='-c statement_timeout=2s'"),
    titles: &["PostgreSQL"],
    version: &[
        "sh",
        "-c",
        "for folder in /usr/lib/postgresql/*/bin; do PATH=$folder:$PATH; done; postgres --version",
    ],
    replication: &["pg_basebackup", "primary_conninfo"],
    fails_over: false,
    ..Product::new(&super::rows::postgres::ROW, Kind::Store, Protocol::Postgres, include_str!("postgres.sh"))
};

fn configured_port(config: &Config) -> Option<u16> {
    let flag = ["--port", "-p", "port"].iter().find_map(|name| config.flag(name));
    flag.as_deref().or_else(|| config.variable("PGPORT"))?.parse().ok()
}

/// From version 18 on, the image has a folder for each major version.
fn versioned_folder(config: &Config) -> Option<String> {
    let (_, tag) = config.reference.split('@').next()?.rsplit_once(':')?;
    let major: u32 = config.variable("PG_MAJOR").or(tag.split(['.', '-']).next())?.parse().ok()?;
    (major >= 18 && !config.is_bitnami()).then(|| format!("/var/lib/postgresql/{major}/docker"))
}

fn configured_folder(config: &Config) -> Option<String> {
    let flag = ["data_directory", "-D"].iter().find_map(|name| config.flag(name));
    flag.or_else(|| config.secret(&["POSTGRESQL_DATA_DIR", "PGDATA"]))
        .or_else(|| versioned_folder(config))
        .or_else(|| config.is_bitnami().then(|| "/bitnami/postgresql/data".to_owned()))
}

fn login(config: &Config) -> Login {
    let user =
        config.secret(&["POSTGRES_USER", "POSTGRESQL_USERNAME"]).unwrap_or_else(|| "postgres".to_owned());
    let database = config.secret(&["POSTGRES_DB", "POSTGRESQL_DATABASE"]).unwrap_or_else(|| user.clone());
    Login { user, password: config.secret(PASSWORD).unwrap_or_default(), database }
}

/// Images from before 2020 needed no password.
fn fallback(config: &Config) -> Option<Fallback> {
    let name = "POSTGRES_HOST_AUTH_METHOD";
    let note = "has no `POSTGRES_PASSWORD`, so it accepts any password";
    config.secret(PASSWORD).or_else(|| config.secret(&[name])).is_none().then_some(Fallback {
        name,
        value: "trust",
        note,
    })
}
