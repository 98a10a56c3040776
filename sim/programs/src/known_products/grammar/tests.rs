use super::super::{Config, Instance, Kind, Product, Seat};
use super::lines::properties;

/// The product of `image`, which gets this `command` and these `files`.
fn instance(image: &str, command: &str, files: &[(&str, &str)]) -> Instance {
    let config = Config {
        reference: image.to_owned(),
        command: crate::words(command).unwrap(),
        environment: [("WORD".to_owned(), "sesame".to_owned())].into(),
        texts: files.iter().map(|(path, text)| ((*path).to_owned(), (*text).to_owned())).collect(),
        ..Config::default()
    };
    let product = Product::find(image).or_else(|| Some(Instance::clustered(config.clone())?.product));
    Instance { product: product.unwrap(), config }
}

/// All that hogwash learns from its configuration.
fn knowledge(one: &Instance) -> String {
    let (security, told) = (one.security(), one.config.told());
    let limits = one.product.clustering.map_or(&[][..], |own| own.limits);
    let limits = Vec::from_iter(limits.iter().map(|limit| one.limited(limit, None).is_ok()));
    let seat = Seat { peers: vec!["a".to_owned(), "b".to_owned()], index: 0, is_container: false };
    format!(
        "{:?}",
        (
            (
                one.port(),
                one.kind(),
                one.client(),
                one.data_folder(),
                one.durable_flags(),
                one.syncs(),
                limits
            ),
            (one.replicates(), one.pools_transactions(), security.is_tls, security.files, security.user),
            (one.launch(&seat).map(|launch| launch.added), Vec::from_iter(told.split_whitespace())),
        )
    )
}

#[test]
fn a_comment_changes_nothing_that_hogwash_knows_of_a_product() {
    const TRAP: &str = "it's port: 9 port = 9 listen_port = 9 cluster { replicaof other 1 } sync_interval: always \
        fsync = off flush=0 primary_conninfo wsrep_cluster_address snapCount=5 log.roll.ms raft.segment_max_entries";
    // Each has the marks of comments that fill a line, and of those that end one.
    for (image, command, path, text, of_lines, of_ends) in [
        ("nats", "-c /n.conf", "/n.conf", "port: 7\njetstream {\nstore_dir: /d\n}", "# //", "# //"),
        ("redis", "/r.conf", "/r.conf", "port 7\nappendonly yes", "#", ""),
        ("etcd", "--config-file /e", "/e", "listen-client-urls: http://0.0.0.0:7\ndata-dir: /d", "#", "#"),
        ("zookeeper", "", "/conf/zoo.cfg", "clientPort=7\ndataDir=/d", "# !", ""),
        ("apache/kafka", "", "/etc/kafka/server.properties", "listeners=PLAINTEXT://:7", "# !", ""),
        ("rabbitmq", "", "/etc/rabbitmq/rabbitmq.conf", "listeners.tcp.a = 7\ndefault_user = u", "#", "#"),
        ("postgres", "-c config_file=/p.conf", "/p.conf", "port = 7\nfsync = on", "#", "#"),
        ("mysql", "", "/etc/my.cnf", "[mysqld]\nport = 7", "# ;", "#"),
        ("pgbouncer", "", "/etc/pgbouncer/pgbouncer.ini", "[pgbouncer]\nlisten_port = 7", "# ;", ""),
    ] {
        let plain = instance(image, command, &[(path, text)]);
        assert_eq!(plain.port(), Some(7), "{image}");
        let above = of_lines.split_whitespace().map(|mark| format!("\n  {mark}{TRAP}\n"));
        for comment in above.chain(of_ends.split_whitespace().map(|mark| format!(" {mark} {TRAP}\n"))) {
            let text = format!("{text}\n").replace('\n', &comment);
            assert_eq!(knowledge(&instance(image, command, &[(path, &text)])), knowledge(&plain), "{text}");
        }
    }
}

#[test]
fn the_last_setting_counts_also_in_other_case_in_quotes_or_from_an_included_file() {
    for (image, command, [path, text], [other, included]) in [
        ("nats", "-c /c/n", ["/c/n", "port: 8\ninclude ./o"], ["/c/o", "{\"P\": 7, \"PORT\": $P}"]),
        ("nats", "-p 8 --port=9 -p 7", ["", ""], ["", ""]),
        ("redis", "/r --loglevel /s", ["/r", "port 8\ninclude /d/*.conf"], ["/d/a.conf", "PORT \"\\x37\""]),
        ("redis", "/r --PORT 7", ["/r", "port 8"], ["", ""]),
        (
            "etcd",
            "-config-file /e",
            ["/e", "listen-client-urls: 'http://a:8'\n\"listen-client-urls\": >-\n  http://a:7"],
            ["", ""],
        ),
        ("zookeeper", "", ["/conf/zoo.cfg", "clientPort=8\nclientPort : \\\n  7"], ["", ""]),
        (
            "apache/kafka",
            "",
            ["/etc/kafka/server.properties", "listeners=A://:8\nlisteners plaintext\\://\\:7"],
            ["", ""],
        ),
        (
            "rabbitmq",
            "",
            ["/etc/rabbitmq/rabbitmq.conf", "listeners.tcp.a = 8"],
            ["/etc/rabbitmq/conf.d/a.conf", "listeners.tcp.a=7#8"],
        ),
        (
            "postgres",
            "--config-file=/c/p",
            ["/c/p", "port = 8\ninclude_dir 'd'"],
            ["/c/d/a.conf", "PORT '7'"],
        ),
        ("postgres", "-c config_file=/p -c port=9 -p 8 -cPort=7", ["/p", "port = 6"], ["", ""]),
        (
            "mysql",
            "",
            ["/etc/my.cnf", "[mysqld]\nport=8\n!include /o"],
            ["/o", "port=9\n[MySQLd]\nloose-port = \"7\""],
        ),
        ("mysql", "--port=8 -P 7", ["", ""], ["", ""]),
        (
            "pgbouncer",
            "/p.ini",
            ["/p.ini", "[pgbouncer]\nlisten_port=8\n%include /o\n[users]\nlisten_port=9"],
            ["/o", "listen_port=7"],
        ),
    ] {
        let port = instance(image, command, &[(path, text), (other, included)]).port();
        assert_eq!(port, Some(7), "{image} {command}: {text}");
    }
}

#[test]
fn the_mark_of_a_comment_may_be_part_of_a_value() {
    let login = |text: &str| {
        let security = instance("nats", "-c /n", &[("/n", text)]).security();
        format!("{} {}", security.user, security.password)
    };
    assert_eq!(login("authorization { user: a#b, password: \"c, d # e\" } # f"), "a#b c, d # e");
    assert_eq!(login("authorization { users = [{ pass: $WORD; user: '$WORD' }] }"), "$WORD sesame");
    let password = |image, command, path, text| {
        instance(image, command, &[(path, text)]).client().unwrap().unwrap().password
    };
    assert_eq!(password("redis", "redis-server /r", "/r", "requirepass #a\\b"), "#a\\b");
    assert_eq!(
        password("rabbitmq", "", "/etc/rabbitmq/rabbitmq.conf", "default_pass = '$(WORD)#1' # 2"),
        "sesame#1"
    );
    assert_eq!(
        properties("a=b # c\\\\\nd=e\\nf"),
        [("a", "b # c\\\\"), ("d", "e\\nf")].map(|(a, b)| (a.into(), b.into())).into()
    );
    let jaas =
        "/* Server { user_a=\"b\"; }; */ Server { // it's user_c=\"d\"\n M required user_e=\"f//g\"; };";
    assert_eq!(super::super::jars::user(jaas, "Server"), Some(("e".to_owned(), "f//g".to_owned())));
}

#[test]
fn a_later_setting_takes_an_earlier_one_back() {
    let nats = |text: &str| instance("nats", "-c /n", &[("/n", text)]);
    assert!(!nats("jetstream { sync: always }\njetstream { store_dir: /d }").syncs());
    assert!(nats("jetstream: enabled").client().is_ok());
    assert!(nats("jetstream {}\njetstream: disabled").client().is_err());
    let redis = |text: &str| instance("redis", "redis-server /r", &[("/r", text)]);
    assert!(
        redis("slaveof a 1\nreplicaof no one").login().is_some() && redis("slaveof a 1").login().is_none()
    );
    assert_eq!(redis("save 60 1\nSAVE ''").kind(), Kind::Cache);
    let is_unsafe = |text: &str| {
        instance("postgres", "-c config_file=/p.conf", &[("/p.conf", text)]).durable_flags().is_some()
    };
    assert!(is_unsafe("fsync = on\nfsync = 'False'") && !is_unsafe("fsync = off\nfsync = on\njit = off"));
}

#[test]
fn only_the_directives_of_nginx_say_whether_it_passes_requests_on() {
    let forwards = Product::find("nginx").unwrap().sites.unwrap().forwards;
    assert!(forwards("location / {proxy_pass\thttp://a;} # return 301 https://b;"));
    assert!(!forwards("root /a; # proxy_pass http://a;\nadd_header A \"; proxy_pass b\";"));
    assert!(!forwards("server { return  301\n \"https://a\"; } server { proxy_pass http://a; }"));
}

#[test]
fn a_file_that_includes_itself_or_is_cut_off_is_read_to_its_end() {
    for text in ["include n\nport: 7", "port: 7\na: [}, {b: \"c", "port: 7\n] = ("] {
        assert_eq!(instance("nats", "-c /n", &[("/n", text)]).port(), Some(7), "{text}");
    }
}
