//! MariaDB, which also stands in for MySQL.

use super::grammar::lines::{self, Pairs};
use super::{Comments, Config, DurableFlags, Kind, Login, Passwords, Product, Protocol};

/// Each user may change its own password, and end its own sessions. One of them may end by itself meanwhile.
const ROTATION: &str = r#"port=$1 cli=$(command -v mariadb || command -v mysql)
sql() { MYSQL_PWD=$2 "$cli" --no-defaults -h127.0.0.1 -P"$port" -u"$1" -NB $3; }
shift
while [ $# -gt 0 ]; do
  new=$(printf %s "$3" | sed "s/[\\\\']/&&/g")
  printf "set password = password('%s')" "$new" | sql "$1" "$2" 2>/dev/null ||
    printf "set password = '%s'" "$new" | sql "$1" "$2" || exit
  echo "select concat('kill ', id, ';') from information_schema.processlist
    where user = substring_index(user(), '@', 1) and host not like '127.0.0.1:%'" | sql "$1" "$3" | sql "$1" "$3" --force
  shift 3
done"#;

pub(super) const PRODUCT: Product = Product {
    program: "/usr/sbin/mariadbd",
    package: "mariadb-server",
    port: 3306,
    configured_port: |config| lines::last(&options(config), "port")?.parse().ok(),
    comments: Comments::MYSQL,
    configuration: &[
        "/etc/my.cnf",
        "/etc/my.cnf.d/*.cnf",
        "/etc/mysql/my.cnf",
        "/etc/mysql/mariadb.cnf",
        "/etc/mysql/mariadb.conf.d/*.cnf",
        "/etc/mysql/mysql.conf.d/*.cnf",
        "/etc/mysql/conf.d/*.cnf",
        "/opt/bitnami/mariadb/conf/my_custom.cnf",
        "/opt/bitnami/mysql/conf/my_custom.cnf",
    ],
    data_folders: &["/var/lib/mysql", "/bitnami/mariadb", "/bitnami/mysql"],
    configured_folder: |config| lines::last(&options(config), "datadir"),
    own_data_folder: Some("/mysql-data"),
    is_database: true,
    file_in_image: Some((
        "/docker-entrypoint-initdb.d/zz-hogwash.sql",
        "CREATE DATABASE IF NOT EXISTS hogwash; CREATE USER IF NOT EXISTS hogwash;\n\
         GRANT ALL ON hogwash.* TO hogwash; GRANT SELECT, INSERT, DELETE ON *.* TO hogwash;\n",
    )),
    // That file or our entrypoint makes this user.
    login: |_| Some(Login { user: "hogwash".to_owned(), database: "hogwash".to_owned(), ..Login::default() }),
    passwords: Some(Passwords { accounts, script: ROTATION }),
    durable_flags: Some(DurableFlags {
        flags: "--innodb-flush-log-at-trx-commit=1",
        are_needed: |config| {
            lines::last(&options(config), "innodb_flush_log_at_trx_commit").is_some_and(|mode| mode != "1")
        },
    }),
    titles: &["MySQL", "MariaDB"],
    version: &["sh", "-c", "mariadbd --version 2>/dev/null || mysqld --version"],
    replication: &["wsrep_cluster_address", "wsrep-cluster-address"],
    start_seconds: 15,
    shows_leader: false,
    ..Product::new(&super::rows::mariadb::ROW, Kind::Store, Protocol::MySql, include_str!("mariadb.sh"))
};

fn accounts(config: &Config) -> Vec<Login> {
    let value = |name: &str| config.secret(&[&format!("MARIADB_{name}"), &format!("MYSQL_{name}")]);
    let login = |user, name| {
        Some(Login { user, password: value(name)?, database: value("DATABASE").unwrap_or_default() })
    };
    let own = value("USER").filter(|user| user != "root").and_then(|user| login(user, "PASSWORD"));
    own.into_iter().chain(login("root".to_owned(), "ROOT_PASSWORD")).collect()
}

/// The options that its files and then its flags set for the server.
fn options(config: &Config) -> Pairs {
    let files = match config.flag(&["--defaults-file"]) {
        Some(only) => vec![only],
        None => config.files(PRODUCT.configuration),
    };
    let files = files.into_iter().chain(config.flag(&["--defaults-extra-file"]));
    let words = config.words();
    let flags = words.iter().enumerate().filter_map(|(index, word)| {
        let flag = if word == "-P" { "port" } else { word.strip_prefix("--")? };
        let next = words.get(index + 1).filter(|next| !flag.contains('=') && !next.starts_with('-'));
        Some(lines::mysql_option(&next.map_or(flag.to_owned(), |value| format!("{flag}={value}"))))
    });
    files.flat_map(|path| lines::mysql(config, &path, 0)).chain(flags).collect()
}
