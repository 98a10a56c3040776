//! PostgreSQL.

use super::grammar::lines::{self, Pairs};
use super::{Comments, Config, DurableFlags, Fallback, Kind, Login, Passwords, Product, Protocol, SIGINT};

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
    comments: Comments::POSTGRES,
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
        are_needed: may_confirm_early,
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

/// The settings of its flags, in small letters.
fn flags(config: &Config) -> Pairs {
    let (mut words, mut flags) = (config.words().into_iter(), Vec::new());
    while let Some(word) = words.next() {
        let mut value =
            |rest: &str| if rest.is_empty() { words.next().unwrap_or_default() } else { rest.to_owned() };
        let setting = match word.split_at_checked(2) {
            Some(("-c", rest)) => value(rest),
            Some(("--", rest)) if rest.contains('=') => rest.to_owned(),
            Some(("-p", rest)) => format!("port={}", value(rest)),
            Some(("-F", "")) => "fsync=off".to_owned(),
            _ => continue,
        };
        let pair = setting.split_once('=');
        flags.extend(
            pair.map(|(name, value)| (name.to_ascii_lowercase().replace('-', "_"), value.to_owned())),
        );
    }
    flags
}

/// The value of a setting. A flag overrides the file.
fn setting(config: &Config, name: &str) -> Option<String> {
    let flags = flags(config);
    let of_file = || lines::last(&lines::postgres(config, &lines::last(&flags, "config_file")?), name);
    lines::last(&flags, name).or_else(of_file)
}

fn may_confirm_early(config: &Config) -> bool {
    // PostgreSQL takes any start of a word that is unique.
    let is_off = |value: String| {
        let value = value.to_ascii_lowercase();
        !["", "o"].contains(&&*value)
            && ["off", "false", "no", "0"].iter().any(|word| word.starts_with(&value))
    };
    // A script may put a file in its place.
    let is_unread =
        config.mentions(".conf") && setting(config, "config_file").and_then(|it| config.read(&it)).is_none();
    is_unread
        || ["fsync", "synchronous_commit", "full_page_writes"]
            .iter()
            .filter_map(|name| setting(config, name))
            .any(is_off)
}

fn configured_port(config: &Config) -> Option<u16> {
    setting(config, "port").as_deref().or_else(|| config.variable("PGPORT"))?.parse().ok()
}

/// From version 18 on, the image has a folder for each major version.
fn versioned_folder(config: &Config) -> Option<String> {
    let (_, tag) = config.reference.split('@').next()?.rsplit_once(':')?;
    let major: u32 = config.variable("PG_MAJOR").or(tag.split(['.', '-']).next())?.parse().ok()?;
    (major >= 18 && !config.is_bitnami()).then(|| format!("/var/lib/postgresql/{major}/docker"))
}

fn configured_folder(config: &Config) -> Option<String> {
    let flag = setting(config, "data_directory").or_else(|| config.flag(&["-D"]));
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
