//! MariaDB, which also stands in for MySQL.

use super::{DurableFlags, Kind, Login, Product, Protocol};

const NAMES: &[&str] = &["mysql", "mariadb", "mysql-server", "percona"];

pub(super) const PRODUCT: Product = Product {
    program: "/usr/sbin/mariadbd",
    servers: &["mariadbd", "mysqld"],
    package: "mariadb-server",
    port: 3306,
    configured_port: |config| config.flag("--port").or_else(|| config.flag("-P"))?.parse().ok(),
    data_folders: &["/var/lib/mysql"],
    own_data_folder: Some("/mysql-data"),
    is_database: true,
    file_in_image: Some((
        "/docker-entrypoint-initdb.d/zz-hogwash.sql",
        "CREATE DATABASE IF NOT EXISTS hogwash; CREATE USER IF NOT EXISTS hogwash;\n\
         GRANT ALL ON hogwash.* TO hogwash; GRANT SELECT ON *.* TO hogwash;\n",
    )),
    // That file or our entrypoint makes this user.
    login: |_| Some(Login { user: "hogwash".to_owned(), database: "hogwash".to_owned(), ..Login::default() }),
    durable_flags: Some(DurableFlags {
        flags: "--innodb-flush-log-at-trx-commit=1",
        are_needed: |config| config.mentions("flush") || config.mentions(".cnf"),
    }),
    ..Product::new(NAMES, Kind::Store, Protocol::MySql, include_str!("mariadb.sh"))
};
