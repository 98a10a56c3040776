//! Unedited programs in scenario files: a role with a command needs no Rust.

use crate::support::Named;
use hogwash_scenarios as scenarios;
use programs::Hosting;
use scenarios::scenario::Scenario;
use scenarios::{plan_file, planner};

const REDIS: &str = r#"
name = "redis/power"
duration = "10s"
[nodes]
redis = { count = 1, run = "redis-server --appendonly yes --appendfsync no", domains = { power = "A" } }
[workload]
client = "redis"
[[fault]]
at = "3s..6s"
for = "2s"
inject.power-loss = { domain = "power=A" }
"#;

fn hosting() -> Hosting<Named> {
    Hosting::new(Named, Vec::new())
}

fn read(source: &str) -> Result<Scenario, String> {
    Scenario::parse(source.as_bytes(), "x.toml", &hosting()).map_err(|error| error.to_string())
}

#[test]
fn a_command_is_all_that_a_role_needs() {
    let plan = planner::plan(&read(REDIS).unwrap(), &hosting(), None, 0, &[]).unwrap();
    let nodes: Vec<&str> = plan.nodes.iter().map(|node| node.name.as_str()).collect();
    assert_eq!((plan.stack.as_str(), nodes), ("programs", vec!["redis-1", "client-1"]));
    assert_eq!(plan.settings["redis.run"], "redis-server --appendonly yes --appendfsync no");
    assert_eq!(plan.settings["workload.client"], "redis");
    assert!(plan.workload.clients > 0 && plan.workload.rate_per_s > 0.0);
    let kept = plan_file::write(&plan);
    assert_eq!(plan_file::read(kept.as_bytes(), "plan.toml", &hosting()).unwrap(), plan);
}

#[test]
fn the_line_ends_of_windows_change_no_command_and_an_escaped_one_stays() {
    let with = r#"run = """server --port 1
  --quiet""", env = { END = "\r\n" }"#;
    let variant = "[[variant]]\nname = 'other'\nset.'redis.run' = '''\nother\n  --loud'''\n";
    let source = REDIS.replace(r#"run = "redis-server --appendonly yes --appendfsync no""#, with) + variant;
    for variant in [None, Some("other")] {
        let [unix, windows] = [source.clone(), source.replace('\n', "\r\n")].map(|source| {
            planner::plan(&read(&source).unwrap(), &hosting(), variant, 0, &[]).unwrap().settings
        });
        assert_eq!(windows, unix);
        assert!(windows["redis.run"].contains('\n') && windows["redis.env"].contains("\r\n"), "{windows:?}");
    }
}

#[test]
fn a_variant_and_a_flag_change_a_command() {
    let variant = r#"
[[variant]]
name = "always"
set = { "redis.run" = "redis-server --appendfsync always" }
[[variant]]
name = "same"
nodes.redis = { run = "redis-server --appendfsync always", count = 2 }
[[variant]]
name = "more"
nodes.redis.count = 2
"#;
    let scenario = read(&format!("{REDIS}{variant}")).unwrap();
    let set = [("redis.run".to_owned(), "redis-server --port 7".to_owned())];
    let run = |variant, set: &[_]| {
        let plan = planner::plan(&scenario, &hosting(), variant, 0, set).unwrap();
        (plan.settings["redis.run"].clone(), plan.nodes.len())
    };
    assert_eq!(run(Some("always"), &[]), ("redis-server --appendfsync always".to_owned(), 2));
    assert_eq!(run(Some("same"), &[]), ("redis-server --appendfsync always".to_owned(), 3));
    assert_eq!(run(Some("more"), &[]), (run(None, &[]).0, 3), "other nodes keep the command");
    assert_eq!(run(None, &set), ("redis-server --port 7".to_owned(), 2));
}

#[test]
fn an_environment_and_a_user_are_written_as_people_do() {
    let with = r#"run = ["server", ""], env = { PORT = 80, GREETING = "it's me", X = "" }, user = 1000, once = true"#;
    let scenario =
        read(&REDIS.replace(r#"run = "redis-server --appendonly yes --appendfsync no""#, with)).unwrap();
    let setting = |key: &str| scenario.settings[&format!("redis.{key}")].as_str();
    assert_eq!(setting("env"), r"GREETING='it'\''s me' PORT=80 X=''");
    assert_eq!(setting("run"), "server ''");
    assert_eq!((setting("user"), setting("once")), ("1000", "true"));
}

#[test]
fn what_names_no_program_is_told_so() {
    let wrong = |from: &str, to: &str| {
        let changed = REDIS.replace(from, to);
        assert_ne!(changed, REDIS);
        read(&changed).expect_err(to)
    };
    let messages = [
        wrong("run = ", "runs = "),
        wrong("redis = {", "client = {"),
        wrong("redis = {", "\"my redis\" = {"),
        wrong("[workload]", "[settings]\n\"valkey.run\" = \"valkey-server\"\n[workload]"),
        wrong("client = \"redis\"", "client = \"mongo\""),
    ];
    insta::assert_snapshot!(messages.join("\n"));
}

#[test]
fn files_are_found_beside_the_scenario() {
    let source = REDIS.replace("run = ", "files = \"data\", run = ");
    let variant = "[[variant]]\nname = \"other\"\nset = { \"redis.files\" = \"/other\" }";
    let of = |origin| {
        let scenario = Scenario::parse(format!("{source}{variant}").as_bytes(), origin, &hosting()).unwrap();
        (scenario.settings["redis.files"].clone(), scenario.variants[0].settings["redis.files"].clone())
    };
    assert_eq!(of("x.toml"), ("data".to_owned(), "/other".to_owned()));
    assert_eq!(of("tests/x.toml"), ("tests/data".to_owned(), "/other".to_owned()));
}

#[test]
fn any_role_says_who_restarts_its_processes() {
    let source = REDIS.replace("run = ", "restart = \"never\", run = ");
    let own = source.replace("[workload]", "queue = { restart = \"systemd\" }\n[workload]");
    let settings = read(&own).unwrap().settings;
    assert_eq!((&*settings["redis.restart"], &*settings["queue.restart"]), ("never", "systemd"));
    let set = |name: &str| {
        let set = [(name.to_owned(), "never".to_owned())];
        planner::plan(&read(&own).unwrap(), &hosting(), None, 0, &set).map(|plan| plan.settings[name].clone())
    };
    assert_eq!(set("queue.restart").unwrap(), "never");
    assert!(set("web.restart").unwrap_err().to_string().contains("no node runs a program as `web`"));
    assert!(
        read(&source.replace("never", "sometimes"))
            .unwrap_err()
            .contains("`kubernetes` or `docker` or `on-failure` or `systemd`")
    );
}

#[test]
fn open_faults_go_through_what_every_operator_has_seen() {
    let text = r#"
        name = "shop/any"
        duration = "20s"
        [nodes]
        db = { run = "postgres", ready = 5432 }
        sessions = { run = "redis-server", ready = 6379 }
        web = { run = "node app.js", env = { DB = "db-1", SESSIONS = "redis://sessions-1" }, after = "db" }
        user = { run = "python3 user.py", once = true, after = "web" }
        [[fault]]
        at = "any"
        for = "any"
        times = "1..3"
        inject = "any"
    "#;
    let scenario = read(text).unwrap();
    let mut hit = std::collections::BTreeMap::<(String, String), u32>::new();
    for seed in 0..20 {
        for fault in planner::plan(&scenario, &hosting(), None, seed, &[]).unwrap().faults {
            let kind = fault.inject.word();
            assert!(!["slow-cpu", "stolen-cpu", "memory-pressure"].contains(&kind), "no effect here");
            let nodes = match fault.inject.links() {
                Some((from, _)) => from.to_vec(),
                None => fault.inject.targets().iter().map(|node| (*node).to_owned()).collect(),
            };
            for node in nodes {
                assert!(!node.starts_with("user") && !node.starts_with("client"), "{node} is the test");
                *hit.entry((kind.to_owned(), node)).or_default() += 1;
            }
        }
    }
    for kind in ["crash", "power-loss", "cut"] {
        for node in ["db-1", "sessions-1", "web-1"] {
            let times = hit.get(&(kind.to_owned(), node.to_owned())).copied().unwrap_or(0);
            assert!(times >= 1, "{kind} of {node}: {times} in {hit:?}");
        }
    }
}

/// The kind and the first node of the only fault of each of `seeds`.
fn drawn(nodes: &str, inject: &str, seeds: std::ops::Range<u64>) -> Vec<(&'static str, String)> {
    let fault = format!("[[fault]]\nat = \"any\"\nfor = \"any\"\ninject = {inject}");
    let scenario = read(&format!("name = \"any\"\nduration = \"20s\"\n[nodes]\n{nodes}\n{fault}")).unwrap();
    let of = |seed| {
        let inject = planner::plan(&scenario, &hosting(), None, seed, &[]).unwrap().faults.remove(0).inject;
        (inject.word(), inject.targets()[0].to_owned())
    };
    seeds.map(of).collect()
}

#[test]
fn a_program_of_ones_own_meets_all_kinds_that_can_matter_and_all_that_are_listed() {
    let kinds = |node: &str, inject: &str, seeds: u64| -> std::collections::BTreeSet<&str> {
        drawn(node, inject, 0..seeds).into_iter().map(|(kind, _)| kind).collect()
    };
    let own = r#"app = { run = "./app" }"#;
    assert_eq!(
        kinds(own, r#"["crash", "full-disk", "slow-cpu"]"#, 8),
        ["crash", "full-disk", "slow-cpu"].into()
    );
    let all = kinds(own, r#""any""#, 160);
    assert!(
        ["crash", "full-disk", "slow-disk", "pause", "loss"].iter().all(|kind| all.contains(kind)),
        "{all:?}"
    );
    assert!(!all.contains("memory-pressure") && !all.contains("slow-cpu"), "{all:?}");
    assert!(
        kinds(r#"app = { run = "./app", memory = "256MiB" }"#, r#""any""#, 160).contains("memory-pressure")
    );
}

#[test]
fn two_blocks_of_open_faults_meet_in_all_ways() {
    let block = "[[fault]]\nat = 'any'\nfor = 'any'\ninject = 'any'\n";
    let nodes = "nodes = { db = { run = 'redis-server' }, web = { run = './web' } }";
    let text = format!("name = 'two'\nduration = '9s'\n{nodes}\n{block}name = 'a'\n{block}name = 'b'");
    let scenario = read(&text).unwrap();
    let of = |seed| {
        let faults = planner::plan(&scenario, &hosting(), None, seed, &[]).unwrap().faults;
        let is_likely =
            |fault: &sim::fault::Fault| ["crash", "power-loss", "cut"].contains(&fault.inject.word());
        faults.iter().map(|fault| is_likely(fault).then(|| fault.inject.targets()[0].to_owned())).collect()
    };
    let pairs: std::collections::BTreeSet<Vec<Option<String>>> = (0..100).map(of).collect();
    assert_eq!(pairs.len(), 9, "each is on db, on web, or of a rare kind: {pairs:?}");
}

#[test]
fn nodes_that_hold_data_come_first_among_many() {
    let idle: String = ('a'..='j').map(|role| format!("{role} = {{ run = \"sleep 99\" }}\n")).collect();
    let nodes = format!("{idle}store = {{ run = \"redis-server\" }}");
    for base in [0, 17, 1_000_003] {
        let drawn = drawn(&nodes, r#""any""#, base..base + 20);
        for kind in ["crash", "power-loss", "cut"] {
            assert!(drawn.contains(&(kind, "store-1".to_owned())), "{kind}: {drawn:?}");
        }
    }
    let all = drawn(&nodes, r#""any""#, 0..80);
    assert!(('a'..='j').all(|role| all.contains(&("power-loss", format!("{role}-1")))), "{all:?}");
}

#[test]
fn a_program_starts_while_others_have_over_a_thousand_files_open() {
    needs_programs!();
    let source = r#"
name = "files"
duration = "2s"
[nodes]
many = { count = 2, run = "bash -c 'for n in {1..550}; do exec {file}>/$n; done; sleep 9'" }
pause = { run = "sleep 1", once = true }
late = { run = "true", once = true, after = "pause many" }
"#;
    let plan = planner::plan(&read(source).unwrap(), &hosting(), None, 0, &[]).unwrap();
    let stack: std::sync::Arc<dyn sim::stack::Stack> = std::sync::Arc::new(hosting());
    let report = scenarios::runner::run(&plan, &stack, Default::default()).unwrap();
    assert!(!report.is_error, "{:?}", report.nothing_served);
}
