//! The rules of the control plane. `.ci/kubernetes` compares most of them with the real one.
#![expect(clippy::unwrap_used, reason = "a test may panic")]

use hogwash_cluster::{Cluster, Copies, Cure, Host, Named, Objects, Schedule, Script, Topology};
use std::collections::BTreeSet;
use std::time::Duration;

/// One workload `api` with these fields, and the `rest` of the objects.
fn objects(fields: &str, rest: &str) -> Objects {
    let workload = format!(r#"{{"role": "api", "name": "api", "toleration-seconds": 300, {fields}}}"#);
    serde_json::from_str(&format!(r#"{{"workloads": [{workload}] {rest}}}"#)).unwrap()
}

fn started(objects: Objects, packed: Option<usize>) -> Cluster {
    let host = |index: usize| Host::new(&format!("h{index}"), ["a", "b", "c"][index % 3], 4000, 16 << 30);
    Cluster::started(objects, (0..6).map(host).collect(), 1, packed)
}

fn hosts(cluster: &Cluster) -> BTreeSet<usize> {
    cluster.pods.iter().filter_map(|pod| pod.host).collect()
}

/// Steps through these seconds, in which the hosts `lost` send no heartbeats. Returns the first in which `is_done`.
fn run(
    cluster: &mut Cluster,
    seconds: std::ops::Range<u64>,
    lost: &[usize],
    is_done: impl Fn(&Cluster) -> bool,
) -> Option<u64> {
    seconds.into_iter().find(|second| {
        let now = Duration::from_secs(*second);
        (0..6).filter(|host| !lost.contains(host)).for_each(|host| cluster.heartbeat(host, now));
        cluster.step(now);
        is_done(cluster)
    })
}

#[test]
fn replicas_are_likely_spread_and_only_a_rule_keeps_them_so() {
    let mut objects = objects(r#""replicas": 3"#, "");
    assert_eq!([None, Some(0)].map(|packed| hosts(&started(objects.clone(), packed)).len()), [3, 1]);
    let cure = Cure::Spread("api".to_owned(), Topology::Host);
    assert!(cure.apply(&mut objects).unwrap().contains("topologyKey: kubernetes.io/hostname"));
    assert_eq!(cure.apply(&mut objects), None);
    assert_eq!(hosts(&started(objects, Some(0))).len(), 3);
}

#[test]
fn a_pod_waits_if_no_host_fits() {
    let apart = started(
        objects(
            r#""replicas": 4, "affinities": [{"roles": ["api"], "topology": "zone", "is-anti": true}]"#,
            "",
        ),
        None,
    );
    assert_eq!((apart.pods.len(), apart.ready(0)), (4, 3));
    assert_eq!(started(objects(r#""replicas": 8, "cpu-millis": 3000"#, ""), None).ready(0), 6);
}

/// The numbers of new and of old pods that nobody has told to stop.
fn versions(cluster: &Cluster) -> [usize; 2] {
    [1, 0].map(|of| cluster.pods.iter().filter(|pod| pod.revision == of && pod.is_active()).count())
}

#[test]
fn a_canary_that_never_gets_ready_ends_at_its_first_step() {
    for (weights, stuck) in [("", [4, 6]), ("10, 50", [1, 8]), ("25, 50", [2, 6])] {
        let fields = format!(r#""form": "Rollout", "replicas": 8, "steps": {{"weights": [{weights}]}}"#);
        let mut cluster = started(objects(&fields, ""), None);
        cluster.roll_out(0);
        run(&mut cluster, 1..5, &[], |_| false);
        assert_eq!(versions(&cluster), stuck, "{weights}");
        cluster.roll_back(0);
        cluster.settle();
        assert_eq!(versions(&cluster), [0, 8], "{weights}");
        cluster.roll_out(0);
        cluster.settle();
        assert!(cluster.is_rolled_out(0), "{weights}");
    }
}

#[test]
fn blue_green_switches_all_traffic_at_once_and_keeps_the_old_pods_for_a_while() {
    let fields = r#""form": "Rollout", "replicas": 3, "steps": {"scale-down-seconds": 30}"#;
    let mut cluster = started(objects(fields, ""), None);
    let served = |cluster: &Cluster| {
        Vec::from_iter(cluster.pods.iter().filter(|pod| cluster.has_traffic(pod)).map(|pod| pod.revision))
    };
    cluster.roll_out(0);
    cluster.step(Duration::ZERO);
    for (index, expected) in [(3, [0; 3]), (4, [0; 3]), (5, [1; 3])] {
        cluster.report(cluster.pods[index].id, true);
        cluster.step(Duration::ZERO);
        assert_eq!((served(&cluster), versions(&cluster)), (expected.into(), [3, 3]));
    }
    assert_eq!(run(&mut cluster, 1..60, &[], |cluster| versions(cluster) == [3, 0]), Some(30));
}

#[test]
fn a_store_loses_its_data_with_the_last_pod_or_volume_that_has_it() {
    // Whether data is lost if these pods are deleted, one group after the other.
    let is_lost = |fields: &str, groups: &[usize]| {
        let mut cluster = started(objects(&format!(r#""checks-data": true, {fields}"#), ""), None);
        let mut copies = Copies::default();
        assert!(copies.follow(&cluster).is_empty());
        groups.iter().any(|count| {
            cluster.pods[..*count].to_vec().iter().for_each(|pod| cluster.delete(pod.id));
            cluster.settle();
            copies.follow(&cluster) == ["api"]
        })
    };
    assert!(is_lost(r#""replicas": 1"#, &[1]));
    assert!(!is_lost(r#""replicas": 1, "has-claim": true"#, &[1]));
    assert!(!is_lost(r#""replicas": 1, "volume": "storage""#, &[1]));
    assert!(!is_lost(r#""replicas": 1, "volume": "host", "hosts": {"only": [2]}"#, &[1, 1]));
    assert!(is_lost(r#""replicas": 1, "volume": "host""#, &[1; 8]));
    assert!(!is_lost(r#""replicas": 3"#, &[2, 2, 2]));
    assert!(is_lost(r#""replicas": 3"#, &[3]));
}

#[test]
fn a_bad_version_takes_a_quarter_of_the_pods_and_a_good_one_all() {
    let mut cluster = started(objects(r#""replicas": 8"#, ""), None);
    cluster.roll_out(0);
    run(&mut cluster, 1..5, &[], |_| false);
    assert_eq!((cluster.ready(0), cluster.pods.iter().filter(|pod| pod.revision == 1).count()), (6, 4));
    cluster.settle();
    assert!(cluster.is_rolled_out(0));
}

#[test]
fn an_ordered_stateful_set_stays_stuck_behind_its_broken_pod() {
    for is_parallel in [false, true] {
        let mut cluster = started(
            objects(&format!(r#""kind": "StatefulSet", "replicas": 3, "is-parallel": {is_parallel}"#), ""),
            None,
        );
        cluster.roll_out(0);
        cluster.step(Duration::ZERO);
        cluster.remove(cluster.pods[2].id, true);
        cluster.step(Duration::ZERO);
        cluster.roll_back(0);
        cluster.step(Duration::ZERO);
        assert_eq!((cluster.pods[2].name.as_str(), cluster.pods[2].is_active()), ("api-2", !is_parallel));
    }
}

#[test]
fn a_lost_host_loses_its_endpoints_after_55_s_and_its_pods_after_355_s() {
    for (kind, replaced) in [("Deployment", Some(355)), ("StatefulSet", None)] {
        let mut cluster = started(objects(&format!(r#""kind": "{kind}", "replicas": 1"#), ""), None);
        let lost = Vec::from_iter(hosts(&cluster));
        assert_eq!(run(&mut cluster, 1..100, &lost, |cluster| cluster.ready(0) == 0), Some(55));
        assert_eq!(run(&mut cluster, 56..1000, &lost, |cluster| cluster.pods.len() == 2), replaced);
    }
}

#[test]
fn nothing_is_evicted_while_all_hosts_are_lost() {
    let mut cluster = started(objects(r#""replicas": 1"#, ""), None);
    assert_eq!(run(&mut cluster, 1..1000, &[0, 1, 2, 3, 4, 5], |cluster| cluster.pods.len() > 1), None);
}

#[test]
fn a_budget_lets_one_pod_go_until_it_is_replaced() {
    let budget = r#", "budgets": [{"name": "two", "roles": ["api"], "min-available": {"percent": 60}}]"#;
    let mut cluster = started(objects(r#""replicas": 3"#, budget), None);
    let [first, second] = [0, 1].map(|index| cluster.pods[index].id);
    assert_eq!([first, second].map(|pod| cluster.evict(pod)), [Ok(()), Err("two".to_owned())]);
    cluster.settle();
    assert_eq!(cluster.evict(second), Ok(()));
}

#[test]
fn a_job_waits_ever_longer_and_gives_up() {
    let mut cluster = started(
        objects(r#""kind": "Job", "replicas": 1, "job": {"completions": 1, "backoff-limit": 2}"#, ""),
        None,
    );
    let mut now = 0;
    for next in [Some(10), Some(30), None] {
        cluster.remove(cluster.pods[0].id, false);
        assert_eq!(run(&mut cluster, now..200, &[], |cluster| !cluster.pods.is_empty()), next);
        now = next.unwrap_or(0);
    }
}

#[test]
fn a_cron_job_that_forbids_overlap_waits_for_its_last_job() {
    for (overlap, pods) in [("Allow", 2), ("Forbid", 1)] {
        let job = format!(
            r#""kind": "CronJob", "replicas": 1, "job": {{"completions": 1, "schedule": "*/2 * * * *", "overlap": "{overlap}"}}"#
        );
        let mut cluster = started(objects(&job, ""), None);
        assert_eq!(run(&mut cluster, 1..300, &[], |cluster| !cluster.pods.is_empty()), Some(120));
        run(&mut cluster, 121..300, &[], |_| false);
        assert_eq!(cluster.pods.len(), pods);
    }
    let is_due = |text: &str, minute| text.parse::<Schedule>().map(|schedule| schedule.is_due(minute));
    assert_eq!(
        [is_due("30 1 * jan THU", 90), is_due("30 1 * * fri", 90), is_due("@daily", 1440)],
        [Ok(true), Ok(false), Ok(true)]
    );
    assert!(is_due("61 * * * *", 0).is_err());
}

#[test]
fn an_autoscaler_grows_at_once_and_shrinks_after_five_minutes() {
    let mut cluster = started(
        objects(r#""replicas": 2, "autoscaler": {"least": 1, "most": 8, "target-millis": 100}"#, ""),
        None,
    );
    cluster.report_usage(0, 190);
    assert_eq!(run(&mut cluster, 1..100, &[], |cluster| cluster.wanted(0) == 4), Some(15));
    cluster.report_usage(0, 10);
    assert_eq!(run(&mut cluster, 16..400, &[], |cluster| cluster.wanted(0) == 1), Some(315));
}

#[test]
fn names_follow_the_search_list() {
    let objects = objects(r#""replicas": 1"#, r#", "services": [{"name": "db", "namespace": "db"}]"#);
    for name in ["db", "db.db", "db.db.svc", "db.db.svc.cluster.local"] {
        assert_eq!(objects.named(name, "db"), Some(Named::Service(0)), "{name}");
    }
    let found = ["db", "db-0.db.db", "other.db.svc", "example.com"].map(|name| objects.named(name, "shop"));
    assert_eq!(found, [None, Some(Named::Pod(0, "db-0")), Some(Named::Nothing), None]);
}

#[test]
fn an_external_name_stands_for_its_target() {
    let services = r#", "services": [{"name": "db", "namespace": "db"},
        {"name": "inside", "namespace": "shop", "external": "db.db.svc.cluster.local"},
        {"name": "outside", "namespace": "shop", "external": "db.example.com"},
        {"name": "loop", "namespace": "shop", "external": "loop.shop.svc.cluster.local"}]"#;
    let objects = objects(r#""replicas": 1"#, services);
    let found = ["inside", "outside", "loop"].map(|name| objects.named(name, "shop").unwrap());
    assert_eq!(found, [Named::Service(0), Named::External, Named::Nothing]);
}

#[test]
fn a_script_is_read_in_order_of_time() {
    let script: Script = "9s drain host-2, 3s roll-out api".parse().unwrap();
    assert_eq!(script.to_string(), "3s roll-out api, 9s drain host-2");
    assert!("3s explode api".parse::<Script>().is_err());
}
