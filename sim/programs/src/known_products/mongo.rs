//! MongoDB.

use super::{Config, Kind, Login, Product, Protocol, UrlOption};

pub(super) const PRODUCT: Product = Product {
    program: "/usr/bin/mongod",
    package: "mongodb-org-server",
    package_source: Some("MongoDB's own repository has it, and conda-forge as `mongodb`"),
    port: 27_017,
    configured_port: |config| config.flag(&["--port"])?.parse().ok(),
    data_folders: &["/data/db"],
    configured_folder: |config| config.flag(&["--dbpath"]),
    // Its shell is a package of its own. A check that starts the replica set can't be left out.
    can_run_check: |check| !check.contains("mongo") || check.contains("rs.initiate"),
    login,
    durable_option: Some(UrlOption { option: "journal=true", implied_by: &["w=majority"] }),
    advice: ", unless clients ask for `journal=true`",
    titles: &["MongoDB"],
    version: &["mongod", "--version"],
    replication: &["replset"],
    start_seconds: 15,
    ..Product::new(&super::rows::mongo::ROW, Kind::Store, Protocol::MongoDb, include_str!("mongo.sh"))
};

/// hogwash's clients neither log in nor look for a primary.
fn login(config: &Config) -> Option<Login> {
    let is_open = !config.has_flag(&["--auth", "--keyFile", "--replSet", "--config", "-f"])
        // With this user, the real image asks for a login.
        && (config.image.is_none() || config.secret(&["MONGO_INITDB_ROOT_USERNAME", "MONGODB_ROOT_PASSWORD"]).is_none());
    is_open.then(|| Login { database: "hogwash".to_owned(), ..Login::default() })
}
