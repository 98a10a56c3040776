#![expect(clippy::disallowed_methods, reason = "a configuration is a file")]

use super::*;
use std::collections::{BTreeMap, BTreeSet};

fn instance(keys: &[(&str, &str)]) -> Instance {
    let settings: BTreeMap<String, String> =
        keys.iter().map(|(key, value)| (format!("db.{key}"), (*value).to_owned())).collect();
    Instance::of_role(&settings, "db").unwrap()
}

#[test]
fn an_image_is_known_by_its_name_without_registry_and_tag() {
    let name = |reference| Product::find(reference).map(Product::name);
    assert_eq!(name("postgres:15.1-alpine"), Some("postgres"));
    assert_eq!(name("docker.io/bitnami/redis@sha256:00"), Some("redis"));
    assert_eq!(name("localhost:5000/mysql"), Some("mysql"));
    assert_eq!(name("my-postgres"), None);
}

#[test]
fn each_entrypoint_belongs_to_a_complete_product() {
    let files = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/src/known_products")).unwrap();
    let scripts =
        files.map(|file| file.unwrap().path()).filter(|path| path.extension() == Some("sh".as_ref()));
    let scripts: BTreeSet<String> = scripts.map(|path| std::fs::read_to_string(path).unwrap()).collect();
    let all = ALL.iter().filter(|product| !product.entrypoint.is_empty());
    assert!(scripts == all.map(|product| product.entrypoint.to_owned()).collect());
    for product in Product::all() {
        assert!(!product.package.is_empty(), "{}", product.name());
        assert_eq!(Product::of_program(product.program).map(Product::name), Some(product.name()));
        assert!(product.row.images.iter().all(|name| Product::find(name).unwrap().name() == product.name()));
        assert_eq!(product.data_folders.is_empty(), matches!(product.kind, Kind::Cache | Kind::Proxy));
    }
}

#[test]
fn redis_is_a_cache_if_it_is_told_to_save_nothing() {
    let kind = |run| instance(&[("image", "redis"), ("run", run), ("texts", r#"'/r.conf=save ""'"#)]).kind();
    for run in ["--save ''", "redis-server /r.conf", r#"sh -c 'redis-server --save ""'"#, r#"'--save ""'"#] {
        assert_eq!(kind(run), Kind::Cache, "{run}");
    }
    for run in ["", "--appendonly no", "--save '' --appendonly yes", "/r.conf --save 60 1"] {
        assert_eq!(kind(run), Kind::Store, "{run}");
    }
}

#[test]
fn durable_flags_are_offered_only_where_they_can_help() {
    let has_flags = |image, run| instance(&[("image", image), ("run", run)]).durable_flags().is_some();
    assert!(has_flags("", "/usr/bin/redis-server --appendonly yes"));
    assert!(!has_flags("redis", "--appendfsync always --appendonly yes"));
    assert!(!has_flags("redis", "sh -c redis-server"));
    assert!(has_flags("postgres", "-c fsync=off"));
    assert!(!has_flags("postgres", ""));
}

#[test]
fn a_login_comes_from_variables_flags_and_mounted_files() {
    let url = |keys: &[(&str, &str)]| instance(keys).url("db");
    let env = "POSTGRESQL_USERNAME=u POSTGRES_PASSWORD_FILE=/p PGPORT=1";
    assert_eq!(
        url(&[("image", "postgres"), ("env", env), ("texts", "/p=a@b")]).unwrap(),
        "postgres://u:a%40b@db:1/u"
    );
    let run = "sh -c 'redis-server --requirepass ${WORD}'";
    assert_eq!(
        url(&[("image", "redis"), ("run", run), ("env", "WORD=w PGPORT=1")]).unwrap(),
        "redis://:w@db:6379"
    );
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("own"), "port 7\nrequirepass \"x y\"\n").unwrap();
    let volume = format!("{}/own:/etc/r.conf", folder.path().display());
    assert_eq!(
        url(&[("run", "redis-server /etc/r.conf"), ("volumes", &volume)]).unwrap(),
        "redis://:x%20y@db:7"
    );
    assert_eq!(url(&[("image", "postgres"), ("run", "sh -c 'pg_dump -h postgres'")]), None);
    assert_eq!(url(&[("image", "redis"), ("run", "--replicaof other 6379")]), None);
}

#[test]
fn the_durable_option_is_added_to_a_url_once() {
    let with = |word| Product::find("mongo").unwrap().durable_url(word);
    assert_eq!(with("A=mongodb://db").unwrap(), "A=mongodb://db/?journal=true");
    assert_eq!(with("mongodb://db/x").unwrap(), "mongodb://db/x?journal=true");
    assert_eq!(with("mongodb://db/x?w=1").unwrap(), "mongodb://db/x?w=1&journal=true");
    assert_eq!(with("mongodb://db/x?journal=false"), None);
    assert_eq!(with("redis://db"), None);
}

#[test]
fn pgbouncer_listens_where_its_image_does() {
    let port = |key, value| instance(&[("image", "pgbouncer"), (key, value)]).port().unwrap();
    assert_eq!(port("env", "DB_HOST=db"), 5432);
    assert_eq!(port("env", "POSTGRESQL_HOST=db"), 6432);
    assert_eq!(port("env", "DB_HOST=db LISTEN_PORT=7"), 7);
    assert_eq!(port("texts", "'/etc/pgbouncer/pgbouncer.ini=listen_port = 8'"), 8);
}

#[test]
fn other_images_of_redis_take_their_settings_from_variables() {
    let of = |image, run, env| instance(&[("image", image), ("run", run), ("env", env)]);
    let run = "/opt/bitnami/scripts/redis/run.sh --port 7";
    assert_eq!(of("bitnami/redis", run, "REDIS_PASSWORD=w").url("db").unwrap(), "redis://:w@db:7");
    assert_eq!(of("bitnami/valkey", "", "VALKEY_PORT_NUMBER=8").port(), Some(8));
    assert_eq!(of("redis/redis-stack", "", "'REDIS_ARGS=--port 9'").port(), Some(9));
    assert_eq!(of("bitnami/redis", "", "REDIS_REPLICATION_MODE=replica REDIS_MASTER_HOST=a").login(), None);
    assert_eq!(
        of("bitnami/redis", "", "REDIS_AOF_ENABLED=no REDIS_RDB_POLICY_DISABLED=yes").kind(),
        Kind::Cache
    );
    for (image, run) in [("redis", ""), ("bitnami/redis", "redis-server")] {
        assert_eq!(of(image, run, "REDIS_PASSWORD=w").url("db").unwrap(), "redis://db:6379");
    }
}

#[test]
fn only_the_servers_sections_of_mariadbs_files_count() {
    let of = |text: &str| instance(&[("image", "mysql"), ("texts", &format!("'/etc/my.cnf={text}'"))]);
    let plain = of("[mysqld]\nport = 7 # own\n# flush = 0\n[client]\nport = 8");
    assert_eq!((plain.port(), plain.durable_flags()), (Some(7), None));
    assert!(of("[server]\ninnodb_flush_log_at_trx_commit = 2").durable_flags().is_some());
}

#[test]
fn the_file_of_pgbouncer_decides_its_pool_mode_before_any_variable() {
    let pools =
        |env, texts| instance(&[("image", "pgbouncer"), ("env", env), ("texts", texts)]).pools_transactions();
    assert!(pools("POOL_MODE=transaction", "") && !pools("", ""));
    assert!(!pools("POOL_MODE=transaction", "'/etc/pgbouncer/pgbouncer.ini=listen_port = 8'"));
    assert!(pools("", "'/etc/pgbouncer/pgbouncer.ini=pool_mode = statement'"));
}

fn member(keys: &[(&str, &str)]) -> Instance {
    Instance::clustered_in_role(|key| keys.iter().find(|(own, _)| *own == key).map_or("", |(_, value)| value))
        .unwrap()
}

#[test]
fn a_broker_syncs_only_if_its_own_configuration_says_so() {
    let folder = tempfile::tempdir().unwrap();
    let volume = format!("{}/own:/n.conf", folder.path().display());
    let syncs = |text: &str| {
        std::fs::write(folder.path().join("own"), text).unwrap();
        member(&[("image", "nats"), ("run", "-c /n.conf"), ("volumes", &volume)]).syncs()
    };
    assert!(
        syncs("jetstream {\r\n  sync_interval = \"always\"\r\n}") && syncs("jetstream: { sync: always }")
    );
    assert!(!syncs("jetstream {\n  # sync_interval: always\n}") && !syncs("jetstream { sync_interval: 1s }"));
    let flushes = |env| member(&[("image", "apache/kafka"), ("env", env)]).syncs();
    assert!(
        flushes("KAFKA_LOG_FLUSH_INTERVAL_MESSAGES=1") && !flushes("KAFKA_LOG_FLUSH_INTERVAL_MESSAGES=100")
    );
}

#[test]
fn frequent_snapshots_of_zookeeper_come_with_small_logs() {
    let added =
        |env, limits| member(&[("image", "zookeeper"), ("env", env)]).limited(limits, None).unwrap().added;
    assert_eq!(added("", "snapCount=20"), ["snapCount=20", "preAllocSize=16"]);
    assert_eq!(added("", "preAllocSize=8"), ["preAllocSize=8"]);
    assert_eq!(added("ZOO_PRE_ALLOC_SIZE=9", "snapCount=20"), ["snapCount=20"]);
    assert!(added("", "").is_empty());
}
