//! One description says what a system is, and nothing else knows products or workloads by name.
#![expect(clippy::unwrap_used, reason = "a test may panic")]

use crate::house::{root, sources};
use programs::Hosting;
use programs::known_products::Product;
use scenarios::scenario::Scenario;
use scenarios::{library, planner};
use sim::description::{Role, System};
use sim::history::Digest;
use std::fmt::Write;
use std::path::Path;
use system::ImageStack;

fn files(folder: &str, extension: &str) -> Vec<String> {
    let all = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path().display().to_string());
    let mut all = Vec::from_iter(all.filter(|path| path.ends_with(extension)));
    all.sort();
    all
}

/// How many nodes of each role may fail and whether others take over, and then the groups of replicas.
fn design(system: &System) -> String {
    let role = |Role { name, nodes, .. }: &Role| {
        let nodes = Vec::from_iter(nodes.iter().map(String::as_str));
        let spare = (1..=nodes.len()).take_while(|count| system.can_lose(&nodes[..*count])).count();
        let set = system.replicas.iter().find(|set| set.roles.contains(name)).unwrap();
        let how = match () {
            () if set.fails_over() => " fails over",
            () if set.is_needed() => "",
            () => " unneeded",
        };
        format!("{name} {spare}/{}{how}", nodes.len())
    };
    let groups =
        system.groups().into_iter().map(|it| format!("[{}]", [it.roles, it.managers].concat().join(" ")));
    Vec::from_iter(system.roles.iter().map(role).chain(groups)).join(", ")
}

#[test]
fn shipped_systems_keep_their_faults_replicas_and_limits() {
    let stack = Hosting::new(ImageStack, Vec::new());
    let built_in = library::BUILT_IN.iter().map(|(name, _)| (*name).to_owned());
    let names = built_in.chain(files("../sim/programs/servers", ".toml"));
    let mut scenarios = Vec::from_iter(names.map(|name| library::find(&name, &stack).unwrap()));
    for path in files("tests/files/clusters", ".yaml") {
        let selection = import::Selection { tests_cluster: true, ..Default::default() };
        let project = import::Project::read(Path::new(&path), &selection).unwrap();
        let text = project.scenario(Path::new(".")) + &project.faults();
        scenarios.push(Scenario::parse(text.as_bytes(), &path, &stack).unwrap());
    }
    let mut text = String::new();
    for scenario in scenarios.iter().filter(|it| sim::stack::program_roles(&it.settings).next().is_some()) {
        let plans =
            Vec::from_iter((0..8).map(|seed| planner::plan(scenario, &stack, None, seed, &[]).unwrap()));
        let faults = serde_json::to_vec(&Vec::from_iter(plans.iter().map(|plan| &plan.faults))).unwrap();
        let faults = Digest::of(&faults).to_string();
        writeln!(text, "{} {faults:.8}: {}", scenario.name, design(&System::of(&plans[0]))).unwrap();
    }
    insta::assert_snapshot!(text);
}

/// Each line of the product's code that is no comment and no test, with its file.
fn code() -> Vec<(String, String)> {
    let mut lines = Vec::new();
    for (path, text) in ["sim", "system", "invariants", "scenarios", "reports"].into_iter().flat_map(sources)
    {
        let path = path.strip_prefix(root()).unwrap().display().to_string();
        if path.contains("/src/")
            && !path.split('/').any(|part| part.starts_with("tests") || part == "examples")
        {
            let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap().lines().map(str::trim);
            lines.extend(
                code.filter(|line| !line.starts_with("//")).map(|line| (path.clone(), line.to_owned())),
            );
        }
    }
    lines
}

#[test]
fn only_the_description_reads_the_workload_and_once_as_text() {
    let reads = |line: &str| {
        ["workload.client\"", "\"workload\", \"client\"", "}.once\"", ", \"once\")", "(\"once\")"]
            .iter()
            .any(|text| line.contains(text))
            || line.contains("Workload::KEY)") && [".get(", "setting("].iter().any(|call| line.contains(call))
    };
    let is_owner = |path: &str| path.starts_with("sim/src/description") || path == "sim/src/stack.rs";
    let readers = Vec::from_iter(code().into_iter().filter(|(path, line)| reads(line) && !is_owner(path)));
    assert!(readers.is_empty(), "ask `sim::description`: {readers:#?}");
}

#[test]
fn a_product_is_named_only_in_its_own_files_and_two_lists() {
    const LISTS: [&str; 2] = ["sim/src/description/products.rs", "sim/clients/src/lib.rs"];
    let names = Vec::from_iter(Product::clustered().map(Product::name));
    let mut strays = code();
    strays.retain(|(path, line)| {
        let words = line.split(|sign: char| !sign.is_alphanumeric());
        // One product may use another.
        let is_own = path.split(['/', '.']).any(|part| names.contains(&part));
        let is_stray = |word: &str| !is_own && names.iter().any(|name| word.eq_ignore_ascii_case(name));
        // A decoder, like a scenario, is an extension with a list of its own, and a cluster needs neither.
        // The map lists the protocols of those decoders.
        let is_other_extension = path.starts_with("sim/decode/")
            || ["scenarios/src/library.rs", "sim/src/description/map.rs"].contains(&&**path);
        let is_decoded =
            |word: &&str| line.contains(&format!("Protocol::{word}")) && !path.starts_with("sim/");
        let is_header = |word: &&str| line.contains(&format!("`{word}-"));
        words.filter(|word| !is_decoded(word) && !is_header(word)).any(is_stray)
            && !LISTS.contains(&&**path)
            && !is_other_extension
    });
    assert!(strays.is_empty(), "put what differs into the product's row: {strays:#?}");
}

/// Three replicas, whose users get no answer for 26 s after one of them was down for a moment.
const OUTAGE: &str = r#"name = "kv"
duration = "40s"
nodes.kv = { count = 3, run = "sh -c 'sleep 100000'" }
nodes.user = { run = "sh client.sh 4:ok 36:503 20:ok", files = "client.sh", kind = "client", once = true }
fault = [{ at = "2s", for = "1s", inject.crash = { nodes = ["kv-3"] } }]"#;

#[test]
fn an_ignored_argument_changes_no_verdict_and_the_result_names_the_key_that_does() {
    needs_programs!();
    let folder = tempfile::tempdir().unwrap();
    std::fs::copy("tests/files/verdicts/client.sh", folder.path().join("client.sh")).unwrap();
    #[expect(clippy::disallowed_methods, reason = "tests write files of the machine")]
    std::fs::write(folder.path().join("kv.toml"), OUTAGE).unwrap();
    let run = |set: &str| {
        let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_hogwash"));
        let output =
            command.args(["run", "kv.toml", "-v", "--set", set]).current_dir(folder.path()).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        (output.status.code().unwrap(), Vec::from_iter(text.split_whitespace()).join(" "))
    };
    let (code, text) = run("kv.run=sh -c 'sleep 100000' --no-consul etcd kv-1");
    assert!(
        code == 1 && text.contains("without a failover (a guess: set `failover`), so an outage may last 10s"),
        "{text}"
    );
    let (code, text) = run("kv.failover=election");
    assert!(
        code == 0 && text.contains("with an election, so an outage may last 45s; user: a client"),
        "{text}"
    );
    let (code, text) = run("kv.product=etcd");
    assert!(code == 0 && text.contains("with an election"), "{text}");
    let (code, text) = run("user.duty=cache");
    assert!(code == 2 && text.contains("`user` is no server"), "{text}");
}
