use super::*;

/// The system of `roles`, as `NAME` or `NAME*COUNT`, with one `KEY=value` on each line of `settings`.
fn system(roles: &str, settings: &str) -> System {
    let (settings, nodes) = parts(roles, settings);
    System::new(&settings, &nodes)
}

fn parts(roles: &str, settings: &str) -> (BTreeMap<String, String>, Vec<NodePlan>) {
    let pairs = settings.lines().filter_map(|line| line.trim().split_once('='));
    let mut settings = BTreeMap::from_iter(pairs.map(|(key, value)| (key.to_owned(), value.to_owned())));
    let mut nodes = Vec::new();
    for role in roles.split(' ') {
        let (role, count) = role.split_once('*').unwrap_or((role, "1"));
        settings.entry(format!("{role}.run")).or_insert_with(|| "app".to_owned());
        nodes.extend((1..=count.parse().unwrap()).map(|number: u32| NodePlan {
            name: format!("{role}-{number}"),
            role: role.to_owned(),
            cores: 1,
            memory_bytes: 1 << 30,
            domains: BTreeMap::new(),
            clock_offset_ns: 0,
            clock_drift_parts_per_million: 0.0,
        }));
    }
    (settings, nodes)
}

/// What decides the limits of the set with `role`.
fn design(system: &System, role: &str) -> (Duty, Failover, usize) {
    let set = system.replicas.iter().find(|set| set.roles.iter().any(|own| own == role)).unwrap();
    (set.duty.value, set.failover.value, set.may_fail.value)
}

#[test]
fn no_argument_variable_or_name_gives_a_program_a_failover_or_an_excuse() {
    let plain = (Duty::Serves, Failover::None, 1);
    let names = products::all().flat_map(|product| [product.images, product.programs].concat());
    for word in names.chain(["kv-1", "--sentinel"]) {
        for setting in [
            format!("kv.run=python3 kv.py {word}"),
            format!("kv.run=app --no-{word}"),
            format!("kv.run=sh -c 'app --like {word}'"),
            format!("kv.run=/opt/{word}/app"),
            format!("kv.env=PEER={word}"),
            format!("kv.image=team/{word}-exporter:1"),
        ] {
            let system = system("kv*3", &format!("workload.client=web\n{setting}"));
            assert_eq!(design(&system, "kv"), plain, "{setting}");
            assert_eq!(system.roles[0].gives_up_ns, None, "{setting}");
        }
        assert_eq!(design(&system(&format!("{word}*3 other"), ""), word).1, Failover::None, "{word}");
    }
}

#[test]
fn a_product_is_known_by_its_image_or_its_program_or_declared() {
    let product = |setting| system("a", setting).roles[0].product.map(|it| (it.value.name(), it.basis));
    assert_eq!(product("a.image=quay.io/coreos/etcd:v3.5"), Some(("etcd", Basis::Known)));
    assert_eq!(product("a.run=sh -c 'mkdir d; exec /usr/bin/etcd'"), Some(("etcd", Basis::Known)));
    assert_eq!(product("a.product=etcd"), Some(("etcd", Basis::Declared)));
    assert_eq!(product("a.run=redis-server s.conf --sentinel"), Some(("redis-sentinel", Basis::Known)));
    assert_eq!(product("a.image=redis\na.run=s.conf --sentinel"), Some(("redis-sentinel", Basis::Known)));
    assert_eq!(product("a.image=./etcd"), None);
}

#[test]
fn a_scenario_declares_what_the_rows_of_products_say() {
    let known = system(
        "db*2 watch*3 store*3 memo",
        "db.run=redis-server\nwatch.run=redis-sentinel\nstore.run=etcd\nmemo.run=memcached",
    );
    let declared = system(
        "db*2 watch*3 store*3 memo",
        "db.failover=manager\nwatch.duty=manager\nstore.duty=coordinator\nstore.failover=election\nmemo.duty=cache",
    );
    for role in ["db", "watch", "store", "memo"] {
        assert_eq!(design(&declared, role), design(&known, role), "{role}");
    }
    assert_eq!(declared.groups(), known.groups());
    let waits = |settings| system("a*3", settings).roles[0].gives_up_ns.map(|it| it.value);
    assert_eq!(waits("a.gives-up-after=60s"), waits("a.image=kafka\na.cluster=a"));
    assert_eq!(waits("a.image=kafka\na.cluster=a\na.gives-up-after=0s"), None);
    // The clients' product doesn't excuse the servers that it depends on.
    assert_eq!(waits("a.image=zookeeper\na.cluster=a\nworkload.client=kafka"), None);
}

#[test]
fn a_failover_needs_its_managers_and_their_quorum() {
    let system =
        system("db*2 watch store*3", "db.failover=manager\nwatch.duty=manager\nstore.duty=coordinator");
    for nodes in [&["db-1"][..], &["db-1", "store-1"], &["store-1", "store-2", "store-3"]] {
        assert!(system.can_lose(nodes), "{nodes:?}");
    }
    for nodes in [&["db-1", "db-2"][..], &["db-1", "watch-1"], &["db-1", "store-1", "store-2"], &["client-1"]]
    {
        assert!(!system.can_lose(nodes), "{nodes:?}");
    }
}

#[test]
fn a_quorum_can_lose_less_than_half_and_shards_nothing() {
    let may_fail = |settings| design(&system("a*4", settings), "a").2;
    assert_eq!(
        ["", "a.run=etcd", "a.cluster=x", "a.may-fail=0", "a.may-fail=9"].map(may_fail),
        [2, 1, 1, 0, 4]
    );
}

#[test]
fn numbered_roles_are_a_cluster_only_if_they_name_a_common_node() {
    let sets = |settings| system("n1 n2 n3", settings).replicas.len();
    assert_eq!(sets("n2.env=JOIN=tcp://n1:7\nn3.run=app --join n1-1"), 1);
    for apart in [
        "",
        "n2.env=JOIN=n1\nn3.env=JOIN=n2",
        "n2.env=A_MASTER=n1\nn3.env=A=n1",
        "n2.env=A=my-n1\nn3.env=A=n1x",
    ] {
        assert_eq!(sets(apart), 3, "{apart}");
    }
}

#[test]
fn a_guessed_cluster_gives_its_system_no_more_time_to_recover() {
    let has_failover = |settings| system("n1 n2 n3", settings).has_failover();
    assert!(!has_failover("n2.run=app --x n1\nn3.run=app --x n1"));
    assert!(has_failover("n2.run=etcd --x n1\nn3.run=etcd --x n1\nn1.run=etcd"));
}

#[test]
fn neither_a_name_nor_a_cluster_overrides_what_a_role_declares() {
    assert_eq!(
        design(&system("cache*3 b", "cache.failover=election"), "cache"),
        (Duty::Serves, Failover::Election, 1)
    );
    assert_eq!(design(&system("a*3 b", "a.duty=coordinator\na.cluster=x"), "a").2, 3);
}

#[test]
fn a_program_that_ends_is_a_job_a_client_or_a_test() {
    let settings = "a.once=true\nb.after=a\nc.once=true\nc.after=b\nd.once=true\ne.kind=job\nf.kind=client";
    let roles = system("a b c d e f", settings).roles;
    let kinds = Vec::from_iter(roles.iter().map(|role| (role.kind.value.word(), role.ends)));
    let right = [
        ("job", true),
        ("server", false),
        ("client", true),
        ("test", true),
        ("job", true),
        ("client", false),
    ];
    assert_eq!(kinds, right);
}

#[test]
fn keys_that_contradict_each_other_or_do_nothing_are_refused() {
    for (settings, why) in [
        ("a.kind=server\na.once=true", "a server doesn't end"),
        ("a.kind=job\na.once=false", "a job or a test ends"),
        ("a.may-fail=half", "must be a number"),
        ("a.kind=test\na.duty=cache", "is no server"),
        ("a.duty=cache\na.failover=election", "is a cache"),
        ("a.cluster=x\nb.cluster=x\na.may-fail=0\nb.may-fail=1", "need the same `may-fail`"),
    ] {
        assert!(check_keys(&parts("a b", settings).0).unwrap_err().contains(why), "{settings}");
    }
    assert_eq!(check_keys(&parts("a b", "a.cluster=x\nb.cluster=x\na.may-fail=0\nb.kind=server").0), Ok(()));
}

#[test]
fn a_product_has_its_quorum_and_its_tools_have_none() {
    let products = ["zookeeper:3.9", "confluentinc/cp-zookeeper", "host:5000/coreos/etcd@sha256:0"];
    assert!(products.into_iter().all(Product::image_needs_majority));
    assert!(
        !["mongo-express", "etcd/web", "netcd", "redis", ""].into_iter().any(Product::image_needs_majority)
    );
}
