//! MariaDB, which also stands in for MySQL.

use super::{Config, DurableFlags, Kind, Login, Product, Protocol};

const NAMES: &[&str] = &["mysql", "mariadb", "mysql-server", "percona"];

pub(super) const PRODUCT: Product = Product {
    program: "/usr/sbin/mariadbd",
    servers: &["mariadbd", "mysqld"],
    package: "mariadb-server",
    port: 3306,
    configured_port,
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
    own_data_folder: Some("/mysql-data"),
    is_database: true,
    file_in_image: Some((
        "/docker-entrypoint-initdb.d/zz-hogwash.sql",
        "CREATE DATABASE IF NOT EXISTS hogwash; CREATE USER IF NOT EXISTS hogwash;\n\
         GRANT ALL ON hogwash.* TO hogwash; GRANT SELECT, INSERT, DELETE ON *.* TO hogwash;\n",
    )),
    // That file or our entrypoint makes this user.
    login: |_| Some(Login { user: "hogwash".to_owned(), database: "hogwash".to_owned(), ..Login::default() }),
    durable_flags: Some(DurableFlags {
        flags: "--innodb-flush-log-at-trx-commit=1",
        are_needed: |config| {
            config.mentions("flush") || options(config).iter().any(|(name, _)| name.contains("flush"))
        },
    }),
    ..Product::new(NAMES, Kind::Store, Protocol::MySql, include_str!("mariadb.sh"))
};

fn configured_port(config: &Config) -> Option<u16> {
    let in_files = || options(config).into_iter().rfind(|(name, _)| name == "port").map(|(_, value)| value);
    config.flag("--port").or_else(|| config.flag("-P")).or_else(in_files)?.parse().ok()
}

/// The names and values that its files set for the server, in order.
fn options(config: &Config) -> Vec<(String, String)> {
    let (mut options, mut is_own) = (Vec::new(), false);
    for text in config.files(PRODUCT.configuration).iter().filter_map(|path| config.read(path)) {
        for line in text.lines().filter_map(|line| line.split('#').next()).map(str::trim) {
            if line.starts_with('[') {
                is_own =
                    ["[mysqld]", "[server]", "[mariadb]", "[mariadbd]", "[client-server]"].contains(&line);
            } else if let Some((name, value)) = line.split_once('=').filter(|_| is_own) {
                options.push((name.trim().to_owned(), value.trim().to_owned()));
            }
        }
    }
    options
}
