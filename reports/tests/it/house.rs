//! Rules of the repository that the compiler doesn't check: imports between crates, restricted names, and
//! files in the root folder.
#![expect(clippy::unwrap_used, reason = "a test may panic")]

use hogwash::review::models::queueing::Queue;
use programs::Hosting;
use scenarios::{library, planner};
use sim::stack::Stack as _;
use std::collections::{BTreeSet, VecDeque};
use std::path::{Path, PathBuf};
use system::ImageStack;

pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap().to_owned()
}

fn set<'a>(words: &[&'a str]) -> BTreeSet<&'a str> {
    words.iter().copied().collect()
}

/// The Rust files of a crate, with their text.
pub(crate) fn sources(folder: &str) -> Vec<(PathBuf, String)> {
    let mut found = Vec::new();
    let mut folders = vec![root().join(folder)];
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(&folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                let text = std::fs::read_to_string(&path).unwrap();
                found.push((path, text));
            }
        }
    }
    found
}

/// Each crate's folder, and the crates of the workspace that it imports.
const IMPORTS: &[(&str, &[&str])] = &[
    ("sim", &[]),
    ("sim/madsim", &["sim", "scenarios"]),
    ("sim/images", &[]),
    ("sim/registry", &["images"]),
    ("sim/linux", &["sim", "shim", "images"]),
    ("sim/linux/shim", &[]),
    ("sim/clients", &["sim", "decode"]),
    ("sim/cluster", &["sim"]),
    ("sim/decode", &[]),
    ("sim/openapi", &[]),
    ("sim/outside", &["sim", "decode", "openapi"]),
    ("sim/programs", &["sim", "images", "linux", "clients", "cluster", "outside", "judge"]),
    ("system", &["sim"]),
    ("invariants", &["sim"]),
    ("scenarios", &["sim", "linux", "invariants"]),
    ("scenarios/catalogue", &["sim", "invariants"]),
    ("scenarios/import", &["sim", "images", "scenarios", "programs", "judge"]),
    (
        "scenarios/judge",
        &["sim", "linux", "clients", "cluster", "decode", "users", "invariants", "catalogue"],
    ),
    (
        "scenarios/survive",
        &["sim", "decode", "scenarios", "invariants", "programs", "catalogue", "judge", "import"],
    ),
    ("scenarios/users", &["decode", "openapi"]),
    ("reports/render", &["sim"]),
    ("reports/test", &[]),
    ("reports/review", &["sim", "scenarios", "invariants", "catalogue", "render"]),
    (
        "reports",
        &[
            "sim",
            "images",
            "registry",
            "programs",
            "decode",
            "system",
            "invariants",
            "scenarios",
            "import",
            "catalogue",
            "judge",
            "survive",
            "render",
            "review",
        ],
    ),
];

fn manifest(folder: &str) -> toml::Table {
    std::fs::read_to_string(root().join(folder).join("Cargo.toml")).unwrap().parse().unwrap()
}

#[test]
fn crates_import_only_what_the_design_lets_them() {
    let workspace = &manifest("")["workspace"];
    let members = workspace["members"].as_array().unwrap().iter().map(|member| member.as_str().unwrap());
    assert_eq!(members.collect::<BTreeSet<_>>(), IMPORTS.iter().map(|(folder, _)| *folder).collect());
    let is_ours =
        |name: &&str| workspace["dependencies"].get(name).is_some_and(|entry| entry.get("path").is_some());
    for (folder, allowed) in IMPORTS {
        let manifest = manifest(folder);
        let targets =
            manifest.get("target").into_iter().flat_map(|targets| targets.as_table().unwrap().values());
        let tables =
            targets.filter_map(|target| target.get("dependencies")).chain(manifest.get("dependencies"));
        let names = tables.flat_map(|table| table.as_table().unwrap().keys().map(String::as_str));
        assert_eq!(names.filter(is_ours).collect::<BTreeSet<_>>(), set(allowed), "the imports of {folder}");
    }
}

#[test]
fn each_crate_lists_its_interface_or_says_that_it_is_internal() {
    for (folder, _) in IMPORTS {
        let readme = std::fs::read_to_string(root().join(folder).join("README.md")).unwrap();
        let is_listed = root().join(folder).join("interface.txt").exists();
        assert_ne!(is_listed, readme.contains("This crate is internal"), "{folder}");
    }
}

#[test]
fn each_crate_packs_with_the_licence() {
    let licence = |folder: &str| std::fs::read_to_string(root().join(folder).join("LICENSE")).ok();
    for folder in IMPORTS.iter().map(|(folder, _)| *folder).chain(["sim/madsim/tokio"]) {
        assert!(licence(folder) == licence(""), "link `{folder}/LICENSE` to the one in the root");
    }
}

#[test]
fn the_profile_of_packages_inherits_no_cheap_setting_of_an_install() {
    let profiles = &manifest("")["profile"];
    let listed = |profile: &str| profiles[profile]["package"].as_table().unwrap();
    for (name, settings) in listed("release") {
        let is_optimised = settings["opt-level"].as_integer() == Some(3);
        assert!(
            is_optimised || listed("full").contains_key(name),
            "list {name} in [profile.full.package] too"
        );
    }
}

/// The modules of a crate's top level that `text` names, which is the file of a module `depth` levels below that.
fn imported_modules(text: &str, depth: usize) -> BTreeSet<String> {
    let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap().lines();
    let code = code.filter(|line| !line.trim_start().starts_with("//")).collect::<Vec<_>>().join(" ");
    let code = code.replace(&"super::".repeat(depth), "crate::");
    let first_word = |text: &str| {
        text.trim_start().chars().take_while(|letter| letter.is_alphanumeric() || *letter == '_').collect()
    };
    let mut modules = BTreeSet::new();
    // Exported macros expand in other crates.
    for path in code.replace("$crate::", "").split("crate::").skip(1) {
        modules.insert(first_word(path));
        let mut open = 0;
        for (at, letter) in path.char_indices() {
            open += i32::from(letter == '{') - i32::from(letter == '}');
            match (open, letter) {
                (..=0, _) => break,
                (1, '{' | ',') => drop(modules.insert(first_word(&path[at + 1..]))),
                _ => {}
            }
        }
    }
    modules
}

/// Pairs of folders below a crate's `src`, of which the first imports the second.
fn folder_imports(of_crate: &str) -> BTreeSet<(String, String)> {
    let src = root().join(of_crate).join("src");
    let is_folder = |name: &str| !name.is_empty() && src.join(name).is_dir();
    let mut imports = BTreeSet::new();
    for (path, text) in sources(&format!("{of_crate}/src")) {
        let module = path.strip_prefix(&src).unwrap().with_extension("");
        let parts: Vec<&str> =
            module.iter().map(|part| part.to_str().unwrap()).filter(|part| *part != "mod").collect();
        if is_folder(parts[0]) && !parts.contains(&"tests") {
            let others = imported_modules(&text, parts.len()).into_iter();
            let others = others.filter(|other| is_folder(other) && other != parts[0]);
            imports.extend(others.map(|other| (parts[0].to_owned(), other)));
        }
    }
    imports
}

/// The shortest chain of `imports` from `start` to `end`.
fn chain<'a>(imports: &'a BTreeSet<(String, String)>, start: &'a str, end: &str) -> Option<Vec<&'a str>> {
    let (mut chains, mut seen) = (VecDeque::from([vec![start]]), set(&[start]));
    while let Some(chain) = chains.pop_front() {
        let last = *chain.last().unwrap();
        if last == end {
            return Some(chain);
        }
        let next = imports.iter().filter(|(from, to)| from == last && seen.insert(to));
        chains.extend(next.map(|(_, to)| [&chain[..], &[to.as_str()]].concat()));
    }
    None
}

#[test]
fn the_folders_of_a_crate_import_each_other_in_no_cycle() {
    let mut wrong = Vec::new();
    for (of_crate, _) in IMPORTS.iter().filter(|(folder, _)| root().join(folder).join("src").is_dir()) {
        let imports = folder_imports(of_crate);
        let cycles = imports.iter().filter_map(|(from, to)| Some((from, chain(&imports, to, from)?)));
        wrong.extend(cycles.map(|(from, back)| format!("{of_crate}: {from} -> {}", back.join(" -> "))));
    }
    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
}

/// Pairs of modules of a crate that have one parent, of which the first imports the second.
fn sibling_imports(of_crate: &str) -> BTreeSet<(String, String)> {
    let (src, mut imports) = (root().join(of_crate).join("src"), BTreeSet::new());
    for (path, text) in sources(&format!("{of_crate}/src")) {
        let module = path.strip_prefix(&src).unwrap().with_extension("");
        let parts = Vec::from_iter(module.iter().map(|part| part.to_str().unwrap()));
        for level in (0..parts.len()).filter(|_| !parts.contains(&"tests")) {
            let (parent, depth) = (
                String::from_iter(parts[..level].iter().map(|part| format!("{part}::"))),
                parts.len() - level,
            );
            // Only paths into the parent count, and they look as if it were the crate.
            let text = text.replace(&"super::".repeat(depth + 1), "above::");
            let text = text
                .replace(&format!("crate::{parent}"), &"super::".repeat(depth))
                .replace("crate::", "above::");
            let others = imported_modules(&text, depth).into_iter().filter(|other| other != parts[level]);
            imports.extend(
                others.map(|other| (format!("{parent}{}", parts[level]), format!("{parent}{other}"))),
            );
        }
    }
    imports
}

/// Fails if `imports` have a cycle. They must have the `known` one, which shows that they are found.
fn assert_no_cycle(imports: &BTreeSet<(String, String)>, known: [&str; 2]) {
    assert!(imports.contains(&(known[0].to_owned(), known[1].to_owned())));
    let cycles = Vec::from_iter(imports.iter().filter_map(|(from, to)| chain(imports, to, from)));
    assert!(cycles.is_empty(), "{cycles:?}");
}

#[test]
fn the_modules_of_the_judge_import_each_other_in_no_cycle() {
    assert_no_cycle(&sibling_imports("scenarios/judge"), ["explore::races", "explore::schedule"]);
}

#[test]
fn the_modules_of_survive_import_each_other_in_no_cycle() {
    assert_no_cycle(&sibling_imports("scenarios/survive"), ["worse::blame", "worse::finding"]);
}

#[test]
fn the_modules_of_scenarios_import_each_other_in_no_cycle() {
    let mut imports = sibling_imports("scenarios");
    // With `HOGWASH_BRANCH=check`, each run is made as a branch, whose trunk is a run again.
    assert!(imports.remove(&("runner".to_owned(), "trunk".to_owned())));
    assert_no_cycle(&imports, ["planner", "scenario"]);
}

/// Each paragraph of modules in its `lib.rs` is a layer, and the lowest comes first.
#[test]
fn no_module_of_survive_imports_from_a_higher_layer() {
    let text = std::fs::read_to_string(root().join("scenarios/survive/src/lib.rs")).unwrap();
    let layer = |module: &str| text.split("\n\n").position(|layer| layer.contains(&format!("mod {module};")));
    assert!(layer("roles").unwrap() < layer("ask").unwrap());
    let mut imports = sibling_imports("scenarios/survive");
    imports.retain(|(from, to)| layer(from).zip(layer(to)).is_some_and(|(from, to)| from < to));
    assert!(imports.is_empty(), "{imports:?}");
}

#[test]
fn the_judge_enters_programs_through_one_module() {
    let importing = sources("sim/programs/src").into_iter().filter(|(_, text)| text.contains("judge::"));
    let files = Vec::from_iter(importing.map(|(path, _)| path));
    assert_eq!(files, [root().join("sim/programs/src/judging.rs")]);
}

#[test]
fn imports_are_found_in_every_form() {
    let text = "use crate::{a::{x, y}, b};\n// crate::x\nuse super::super::c::X;\nfn f() { super::x(crate::d::y(), z) }";
    let found = imported_modules(text, 2);
    assert_eq!(
        found.iter().map(String::as_str).filter(|name| !name.is_empty()).collect::<Vec<_>>(),
        ["a", "b", "c", "d"]
    );
}

#[test]
fn only_sim_names_the_machine_and_only_the_resize_files_name_the_codecs() {
    for folder in ["system", "invariants", "scenarios", "reports"] {
        for (path, text) in sources(folder) {
            if path.ends_with("reports/tests/it/house.rs") {
                continue;
            }
            let code: String = text.lines().filter(|line| !line.trim_start().starts_with("//")).collect();
            for word in ["madsim::", "tokio::net", "tokio::fs", "tokio::time", "tokio::spawn", "tokio::task"]
            {
                assert!(!code.contains(word), "{} names {word}", path.display());
            }
            let resize = path.to_string_lossy().contains("system/src/resize");
            assert!(resize || !code.contains("image::"), "{} names image", path.display());
        }
    }
}

#[test]
fn a_service_has_no_idea_which_world_it_is_in() {
    for (path, text) in sources("system/src") {
        for word in ["cfg(live)", "cfg(madsim)", "cfg(not(live))", "cfg!(live)"] {
            assert!(!text.contains(word), "{} says {word}", path.display());
        }
    }
}

#[test]
fn the_stack_lists_the_marks_that_its_code_reaches() {
    let mut found = BTreeSet::new();
    for (_, text) in sources("system/src") {
        for call in text.split("sometimes!(").skip(1) {
            let name = call.split('"').nth(1).unwrap();
            assert!(
                found.insert(name.to_owned()),
                "the mark `{name}` is set in two places: which was reached?"
            );
        }
    }
    let listed: Vec<_> = found.iter().map(String::as_str).collect();
    assert_eq!(ImageStack.marks(), listed);
}

#[test]
fn every_select_is_biased() {
    // Otherwise tokio chooses a branch by its own random generator, which no seed controls.
    for folder in ["sim", "system", "scenarios", "reports"] {
        for (path, text) in sources(folder) {
            // These are built with the flag that seeds it.
            if path.starts_with(root().join("sim/madsim/examples")) {
                continue;
            }
            let mut rest = text.as_str();
            let opening = ["select!", " {"].concat();
            while let Some(start) = rest.find(&opening) {
                rest = &rest[start + opening.len()..];
                assert!(rest.trim_start().starts_with("biased;"), "{}", path.display());
            }
        }
    }
}

#[test]
fn the_visible_root_holds_the_parts_and_nothing_else() {
    let expected = set(&[
        "Cargo.lock",
        "Cargo.toml",
        "LICENSE",
        "README.md",
        "docs",
        "invariants",
        "reports",
        "scenarios",
        "sim",
        "system",
    ]);
    let entries =
        std::fs::read_dir(root()).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let visible: BTreeSet<_> = entries.filter(|name| !name.starts_with('.') && name != "target").collect();
    assert_eq!(visible.iter().map(String::as_str).collect::<BTreeSet<_>>(), expected);
}

#[test]
fn every_scenario_is_called_as_its_file_and_makes_plans() {
    let stack = Hosting::new(ImageStack, Vec::new());
    for (name, _) in library::BUILT_IN {
        let scenario = library::find(name, &stack).unwrap_or_else(|error| panic!("{error}"));
        assert_eq!(scenario.name, *name);
        assert!(scenario.why.len() > 40, "{name} does not say why");
        let variants = scenario.variants.iter().map(|variant| Some(variant.name.as_str()));
        for variant in std::iter::once(None).chain(variants) {
            for seed in 0..20 {
                let plan = planner::plan(&scenario, &stack, variant, seed, &[]).unwrap();
                assert!(plan.faults.iter().all(|fault| fault.end_ns <= plan.duration_ns));
            }
        }
    }
}

#[test]
fn every_scenario_with_variants_has_one_that_must_break_a_law() {
    let stack = Hosting::new(ImageStack, Vec::new());
    for (name, _) in library::BUILT_IN {
        let scenario = library::find(name, &stack).unwrap();
        let expected = scenario.variants.iter().flat_map(|variant| variant.expect.values());
        // In the gallery the scenario itself fails, and its variant is the cure.
        let breaks = expected
            .chain(scenario.expect.values().filter(|_| scenario.incident.is_some()))
            .map(ToString::to_string)
            .any(|expected| expected == "violated" || expected == "beyond-design");
        assert!(scenario.variants.is_empty() || breaks, "{name}: no variant must break a law");
    }
}

/// The figures of the essay's service: with 32 servers of 32 cores, utilisation is .9766, and 99 of 100
/// requests wait at most 14.7 ms (if service times were exponential). With one server less there is no steady
/// state.
#[test]
fn the_edge_of_the_region_lies_between_32_servers_and_31() {
    let scenario = library::find("scale/region-edge", &ImageStack).unwrap();
    let cores = |variant| {
        let plan = planner::plan(&scenario, &ImageStack, variant, 0, &[]).unwrap();
        plan.nodes.iter().filter(|node| node.role == "worker").map(|node| u64::from(node.cores)).sum::<u64>()
    };
    let per_core = 10.0;
    let [load] = &scenario.workload.steps[..] else { panic!("it has one step") };
    let queue = |cores| Queue::solve(load.rate_per_s, per_core, cores);
    let whole = queue(cores(None)).unwrap();
    assert!((whole.utilisation - 0.9766).abs() < 5e-5, "{}", whole.utilisation);
    let wait_ms = whole.wait_seconds_quantile(0.99).unwrap() * 1e3;
    assert!((wait_ms - 14.7).abs() < 0.05, "{wait_ms} ms");
    assert!(queue(cores(Some("one-server-less"))).is_err(), "31 servers have no steady state");
    let region = library::find("scale/region", &ImageStack).unwrap();
    let [step] = &region.workload.steps[..] else { panic!("it has one step") };
    assert!((step.rate_per_s - load.rate_per_s).abs() < f64::EPSILON);
}
