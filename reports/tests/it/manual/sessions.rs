//! Each command in a `console` block prints what the block shows. `…` stands for any text within a line, or on
//! its own for any number of lines.
//!
//! The commands of a page share a folder. A block whose first line is a comment with a file name in its language,
//! such as `# redis.toml`, is saved there, `cat FILE` shows a file, and `sed … >FILE` makes one. Commands run the debug
//! build, or the program in `HOGWASH`. `HOGWASH_PAGE` selects the pages of the manual whose path contains it.

use super::{Block, Page, assert_none, pages, root};
use crate::skip::skip;
use std::path::Path;
use std::process::Command;

/// Words in a command or a scenario, and the programs that it needs then.
const NEEDS: &[(&str, &[&str])] = &[
    ("redis", &["redis-server"]),
    ("adapters/python", &["python3", "redis-server"]),
    ("examples/harness", &["redis-server"]),
    ("etcd.toml", &["etcd"]),
    ("etcd.yaml", &["etcd"]),
    ("coreos/etcd", &["etcd"]),
    ("test_shop.py", &["python3"]),
    ("k8s.yaml", &["nginx"]),
    ("kubernetes/", &["python3"]),
    ("haproxy-checks", &["haproxy", "python3", "redis-server"]),
    ("levels.toml", &["psql"]),
    ("tickets.py", &["python3"]),
    ("notes.py", &["python3"]),
    ("clients/libraries", &["python3"]),
    ("curl ", &["curl"]),
    ("systems/checkout", &["python3", "redis-server"]),
    ("systems/invoices", &["python3", "redis-server"]),
    ("systems/contacts", &["python3"]),
    ("systems/wallets", &["python3"]),
    ("systems/pipeline", &["python3", "redis-server"]),
    ("systems/orders", &["python3", "redis-server", "psql"]),
];

/// A command and its expected output on stdout.
#[derive(Debug)]
struct Session {
    /// The example that it runs; `None` for hogwash itself.
    example: Option<String>,
    arguments: Vec<String>,
    output: Vec<String>,
}

fn sessions(block: &str) -> Vec<Session> {
    let mut sessions: Vec<Session> = Vec::new();
    for line in block.lines() {
        if let Some(command) = line.strip_prefix("$ ") {
            let (example, arguments) = arguments(command);
            sessions.push(Session { example, arguments, output: Vec::new() });
        } else {
            sessions.last_mut().expect("a console block begins with a command").output.push(line.to_owned());
        }
    }
    sessions
}

/// The example that a command runs, and its arguments: `hogwash …`, or `cargo run --release -- …`.
/// `cat` and `sed` stay the first argument.
fn arguments(command: &str) -> (Option<String>, Vec<String>) {
    let mut words = Vec::new();
    for (index, part) in command.split('"').enumerate() {
        let is_quoted = index % 2 == 1;
        words.extend(
            part.split(|letter| letter == ' ' && !is_quoted)
                .filter(|word| !word.is_empty())
                .map(str::to_owned),
        );
    }
    let index = words.iter().position(|word| word == "--").map_or(words.len(), |index| index + 1);
    match words[0].as_str() {
        "hogwash" => (None, words[1..].to_vec()),
        "cat" => (None, words),
        "sed" => (None, vec!["sed".to_owned(), command.to_owned()]),
        "cargo" if words[1] == "run" => {
            let example =
                words.iter().position(|word| word == "--example").map(|flag| words[flag + 1].clone());
            (example, words[index..].to_vec())
        }
        _ => panic!("`{command}` is not hogwash: show it in another block than `console`"),
    }
}

/// Whether `lines` match `patterns`.
fn fits(patterns: &[String], lines: &[&str]) -> bool {
    match patterns.split_first() {
        None => lines.is_empty(),
        Some((first, rest)) if first.trim() == "…" => {
            (0..=lines.len()).any(|skipped| fits(rest, &lines[skipped..]))
        }
        Some((first, rest)) => {
            lines.split_first().is_some_and(|(line, lines)| line_fits(first, line) && fits(rest, lines))
        }
    }
}

fn line_fits(pattern: &str, line: &str) -> bool {
    let Some((head, tail)) = pattern.split_once('…') else { return pattern == line };
    let Some(rest) = line.strip_prefix(head) else { return false };
    rest.char_indices()
        .map(|(index, _)| index)
        .chain([rest.len()])
        .any(|index| line_fits(tail, &rest[index..]))
}

#[test]
fn commands_print_what_the_readme_shows() {
    needs_programs!();
    assert_none(&follow(&Page::read("README.md")));
}

#[test]
#[ignore = "slow: it runs every command of the manual"]
fn commands_print_what_the_manual_shows() {
    needs_programs!();
    let selected = std::env::var("HOGWASH_PAGE").unwrap_or_default();
    let has_sessions = |page: &Page| page.blocks().any(|block| block.language == "console");
    let pages: Vec<_> =
        pages().into_iter().filter(|page| page.name.contains(&selected) && has_sessions(page)).collect();
    assert!(!pages.is_empty());
    assert_none(&pages.iter().flat_map(follow).collect::<Vec<_>>());
}

/// The name under which a reader saves a block.
fn file_name<'a>(block: &Block<'a>) -> Option<&'a str> {
    let name = block.text.lines().next()?.strip_prefix("# ")?;
    name.strip_suffix(block.language)
        .is_some_and(|stem| stem.ends_with('.') && !stem.contains(' '))
        .then_some(name)
}

/// Follows a page in one folder, like a reader, and returns what differs.
fn follow(page: &Page) -> Vec<String> {
    // So that stored runs have the paths in the manual.
    let folder = tempfile::tempdir().unwrap();
    for sources in ["scenarios", "reports", "sim"] {
        std::os::unix::fs::symlink(root().join(sources), folder.path().join(sources)).unwrap();
    }
    let mut problems = Vec::new();
    for block in page.blocks() {
        let name = file_name(&block);
        let is_run = name.is_some() || block.language == "console";
        if let Some(program) = missing_program(block.text).filter(|_| is_run) {
            skip(format_args!("the rest of {}, since there is no {program}", page.name));
            break;
        }
        if is_run && block.text.contains("busybox.tar") && !has_saved_busybox(folder.path()) {
            skip(format_args!("the rest of {}, since it needs a static BusyBox", page.name));
            break;
        }
        if let Some(name) = name {
            std::fs::write(folder.path().join(name), format!("{}\n", block.text)).unwrap();
        } else if block.language == "console" {
            let differences =
                sessions(block.text).into_iter().filter_map(|session| session.differs(folder.path()));
            problems.extend(differences.map(|difference| format!("{}: {difference}", page.name)));
        }
    }
    problems
}

/// Makes the image that readers save with their engine.
fn has_saved_busybox(folder: &Path) -> bool {
    let script = "ldd /bin/busybox && exit 1; mkdir -p box/bin; cp /bin/busybox box/bin
        for name in ls sh sleep; do ln -sf busybox box/bin/$name; done; tar -cf busybox.tar -C box .";
    Command::new("sh").args(["-ec", script]).current_dir(folder).output().unwrap().status.success()
}

impl Session {
    /// Runs it in `folder`, and describes the difference if it prints something else.
    fn differs(self, folder: &Path) -> Option<String> {
        let Self { example, arguments, output } = self;
        if arguments.first().is_some_and(|word| word == "sed") {
            let status = Command::new("sh").args(["-c", &arguments[1]]).current_dir(folder).status().unwrap();
            return (!status.success()).then(|| format!("`{}` fails", arguments[1]));
        }
        if arguments.first().is_some_and(|word| word == "cat") {
            let text = std::fs::read_to_string(folder.join(&arguments[1])).unwrap_or_default();
            return (!fits(&output, &text.lines().collect::<Vec<_>>())).then(|| {
                format!("{} has\n{text}\nand the manual shows\n{}", arguments[1], output.join("\n"))
            });
        }
        let named = std::env::var_os("HOGWASH").map(|path| root().join(path));
        let built = Path::new(env!("CARGO_BIN_EXE_hogwash"));
        let program = match example {
            // Cargo builds them with this test.
            Some(name) => built.with_file_name("examples").join(name),
            None => named.unwrap_or_else(|| built.to_owned()),
        };
        assert!(program.is_file(), "{} is not there", program.display());
        let is_limited = arguments.first().is_some_and(|verb| verb == "shrink");
        let limit = is_limited.then_some(crate::NO_LIMIT);
        let arguments = match arguments.iter().position(|word| is_limited && word == "--time-limit") {
            Some(flag) => [&arguments[..flag], &arguments[flag + 2..]].concat(),
            None => arguments,
        };
        // The manual shows the host's programs, whatever images an engine has here.
        let ran = Command::new(&program)
            .env("HOGWASH_ENGINE", "none")
            .args(&arguments)
            .args(limit)
            .current_dir(folder)
            .output()
            .unwrap();
        // Readers have the program on their `PATH`, and long commands fit into a line of the manual.
        let path = program.canonicalize().unwrap().display().to_string();
        let printed =
            String::from_utf8(ran.stdout).unwrap().replace(&path, "hogwash").replace(" \\\n  ", " ");
        (!fits(&output, &printed.lines().collect::<Vec<_>>())).then(|| {
            format!(
                "hogwash {} prints\n{printed}\nand the manual shows\n{}\n{}",
                arguments.join(" "),
                output.join("\n"),
                String::from_utf8_lossy(&ran.stderr),
            )
        })
    }
}

/// A program that a command or a scenario needs, and that isn't on the `PATH`.
fn missing_program(text: &str) -> Option<&'static str> {
    let path = sim::host::path();
    let needs = NEEDS.iter().filter(|(word, _)| text.contains(word));
    let mut programs = needs.flat_map(|(_, programs)| programs.iter().copied());
    programs.find(|program| !std::env::split_paths(&path).any(|folder| folder.join(program).is_file()))
}

fn scenarios_of(page: &Page) -> impl Iterator<Item = &str> {
    let blocks =
        page.blocks().filter(|block| block.language == "toml" && block.text.contains("\nduration ="));
    blocks.map(|block| block.text)
}

#[test]
fn scenarios_are_valid() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("scenario.toml");
    let mut checked = 0;
    for page in pages() {
        for scenario in scenarios_of(&page).filter(|scenario| missing_program(scenario).is_none()) {
            if scenario.contains("busybox.tar") && !has_saved_busybox(folder.path()) {
                continue;
            }
            std::fs::write(&file, scenario).unwrap();
            let check = Command::new(env!("CARGO_BIN_EXE_hogwash")).arg("check").arg(&file).output().unwrap();
            assert!(check.status.success(), "{}: {}", page.name, String::from_utf8_lossy(&check.stderr));
            checked += 1;
        }
    }
    assert!(checked > 0);
}

#[test]
fn the_scenario_of_an_incident_holds_and_its_variant_fails() {
    let page = Page::read("docs/reference/scenario-files.md");
    let text = scenarios_of(&page).next().unwrap();
    let scenario = scenarios::scenario::Scenario::parse(text.as_bytes(), &page.name, &system::ImageStack);
    let scenario = scenario.unwrap_or_else(|error| panic!("{error}"));
    let stack: std::sync::Arc<dyn sim::stack::Stack> = std::sync::Arc::new(system::ImageStack);
    let delivery = |variant: Option<&str>, seed| {
        let plan = scenarios::planner::plan(&scenario, stack.as_ref(), variant, seed, &[]).unwrap();
        let report = scenarios::runner::run(&plan, &stack, scenarios::runner::Options::default()).unwrap();
        report.laws.iter().find(|law| law.law.name == "delivery").unwrap().finding.verdict
    };
    let held = (0..2).all(|seed| delivery(None, seed) == invariants::Verdict::Held);
    assert!(held, "the default does not hold");
    let variant = Some(scenario.variants[0].name.as_str());
    let broken = (0..10).any(|seed| delivery(variant, seed) == invariants::Verdict::Violated);
    assert!(broken, "no seed of ten breaks the variant");
}

#[test]
fn a_line_fits_where_the_text_around_its_gaps_is_there() {
    assert!(line_fits("a … c", "a b c") && line_fits("a…", "a") && line_fits("…", "") && line_fits("x", "x"));
    assert!(!line_fits("a … c", "a b d") && !line_fits("x", "xy") && !line_fits("a…b", "ba"));
    let pattern = |lines: &[&str]| lines.iter().map(|line| (*line).to_owned()).collect::<Vec<_>>();
    assert!(fits(&pattern(&["one", "…", "four"]), &["one", "two", "three", "four"]));
    assert!(!fits(&pattern(&["one", "…", "four"]), &["one", "two", "three"]) && !fits(&[], &["more"]));
}
