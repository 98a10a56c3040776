//! A test program with its arguments, and the scenario that runs it.

use super::project::{self, PRIVATE, Project};
use anyhow::{Context, Result};
use scenarios::store::fingerprint;
use serde_json::json;
use sim::suite::Runner;
use sim::text::{escape_placeholders, quoted};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// What `go test` passes by default. A long suite is no hang, so it gets the time of the whole run. Tests may ask for their deadline.
const GO_TIMEOUT: &str = "-test.timeout=10m0s";
const DURATION: &str = "24h";
/// Go's flags for the files that a test binary writes, and those for files that only `go test` itself uses.
const GO_RESULTS: [&str; 6] =
    ["blockprofile", "coverprofile", "cpuprofile", "memprofile", "mutexprofile", "trace"];
const GO_OWN: [&str; 3] = ["gocoverdir", "outputdir", "testlogfile"];
/// The variable that says where a program writes LLVM's coverage.
const LLVM_PROFILE: &str = "LLVM_PROFILE_FILE";
/// How the paths of such files begin in the simulation.
const RESULTS: &str = "/tmp/.hogwash-result-";

/// One test program.
pub(super) struct Unit {
    /// What tells it from the others of its command, such as its package.
    pub(super) label: String,
    pub(super) runner: Runner,
    pub(super) words: Vec<String>,
    /// Where it starts, unless that is the current folder.
    pub(super) folder: Option<PathBuf>,
    /// What its build tool sets for it.
    pub(super) variables: BTreeMap<String, String>,
    /// How the paths of its profiles begin in the simulation, and on the host.
    pub(super) results: Vec<(String, String)>,
}

fn has(file: &[u8], text: &str) -> bool {
    let (first, rest) = (text.as_bytes()[0], &text.as_bytes()[1..]);
    file.iter().enumerate().any(|(at, byte)| *byte == first && file[at + 1..].starts_with(rest))
}

/// The runner that the command `words` starts itself.
fn runner_of(words: &[String], file: &[u8]) -> Runner {
    let name = words[0].rsplit('/').next().unwrap_or_default();
    let module = words.windows(2).find(|pair| pair[0] == "-m").map(|pair| pair[1].as_str());
    let script = || {
        words.iter().find(|word| word.ends_with(".py")).and_then(|path| std::fs::read_to_string(path).ok())
    };
    let calls = |main: &str| module.is_none() && script().is_some_and(|text| text.contains(main));
    let is_python = name.starts_with("python") || name.ends_with(".py");
    match () {
        () if matches!(name, "pytest" | "pytest-3" | "py.test") => Runner::Pytest,
        () if is_python && (module == Some("pytest") || calls("pytest.main(")) => Runner::Pytest,
        () if is_python && (module == Some("unittest") || calls("unittest.main(")) => Runner::Unittest,
        () if matches!(name, "node" | "nodejs") && words.iter().any(|word| word == "--test") => Runner::Node,
        () if !file.starts_with(b"\x7fELF") => Runner::ExitCode,
        () if has(file, "testing.MainStart") => Runner::Go,
        () if has(file, "RUST_TEST_THREADS") && has(file, "test result: ") => Runner::Libtest,
        () => Runner::ExitCode,
    }
}

impl Unit {
    /// The program of `words`, with the runner that it is known to have.
    pub(super) fn of(words: Vec<String>) -> Self {
        let file =
            if words[0].contains('/') { std::fs::read(&words[0]).unwrap_or_default() } else { Vec::new() };
        let (runner, label) =
            (runner_of(&words, &file), words[0].rsplit('/').next().unwrap_or_default().to_owned());
        let mut unit =
            Self { label, runner, words, folder: None, variables: BTreeMap::new(), results: Vec::new() };
        if runner == Runner::Go {
            unit.settle_go_flags(has(&file, "test2json"));
        }
        unit
    }

    fn settle_go_flags(&mut self, is_framed: bool) {
        let flag = |word: &str| {
            word.strip_prefix("-test.")?
                .split_once('=')
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
        };
        let folder = self
            .words
            .iter()
            .filter_map(|word| flag(word))
            .find(|(name, _)| name == "outputdir")
            .map(|(_, folder)| folder);
        for word in std::mem::take(&mut self.words) {
            match flag(&word) {
                Some((name, path)) if GO_RESULTS.contains(&name.as_str()) => {
                    let host = Path::new(folder.as_deref().unwrap_or_default()).join(path);
                    self.words.push(format!("-test.{name}={RESULTS}{name}"));
                    self.results.push((format!("{RESULTS}{name}"), host.display().to_string()));
                }
                Some((name, _)) if name == "v" || GO_OWN.contains(&name.as_str()) => {}
                _ if word == "-test.v" => {}
                _ if word == GO_TIMEOUT => self.words.push(format!("-test.timeout={DURATION}")),
                _ => self.words.push(word),
            }
        }
        if !is_framed {
            self.words.insert(1, "-test.v".to_owned());
        }
    }

    /// Takes the variables that Cargo sets for a test from `all`.
    pub(super) fn take_of_cargo(&mut self, all: impl Iterator<Item = (String, String)>) {
        let starts = [
            "CARGO_BIN_EXE_",
            "CARGO_MANIFEST_",
            "CARGO_PKG_",
            "CARGO_TARGET_TMPDIR",
            "LD_LIBRARY_PATH",
            "OUT_DIR",
        ];
        for (name, value) in all {
            if name == LLVM_PROFILE {
                let (folder, pattern) = value.rsplit_once('/').unwrap_or((".", &value));
                self.results.push((format!("{RESULTS}llvm-"), format!("{folder}/")));
                self.variables.insert(name, format!("{RESULTS}llvm-{pattern}"));
            } else if starts.iter().any(|start| name.starts_with(start)) {
                self.variables.insert(name, value);
            }
        }
    }

    /// Writes its scenario into `folder`, and returns the path of that.
    pub(super) fn write_scenario(&self, project: &Project, folder: &Path) -> Result<PathBuf> {
        let words = Vec::from_iter(
            self.words.iter().map(|word| quoted(&PRIVATE.conceal_word(&project.inside(word)))),
        );
        let run = escape_placeholders(&words.join(" "));
        let start = self.folder.as_ref().or(project.top.is_none().then_some(&project.here));
        let start = project.inside(start.map_or(".".into(), |folder| folder.to_string_lossy()).as_ref());
        let name = self.label.replace(|letter: char| !letter.is_ascii_alphanumeric(), "-");
        let name = format!(
            "{}{}",
            name.trim_matches('-').to_lowercase(),
            fingerprint("", &format!("{start} {run}"))
        );
        let name = name.trim_start_matches('-');
        let of_caller = project.variables.iter().map(|(name, value)| match project::is_public(name, value) {
            true => (name.clone(), escape_placeholders(&PRIVATE.conceal_word(&project.inside(value)))),
            false => (name.clone(), format!("{{secret:{name}}}")),
        });
        let own = self.variables.iter().map(|(name, value)| {
            (name.clone(), escape_placeholders(&PRIVATE.conceal(&project.inside(value))))
        });
        let home = std::env::var("HOME").ok().map(|home| ("HOME".to_owned(), home));
        let variables = BTreeMap::from_iter(home.into_iter().chain(of_caller).chain(own));
        let texts = variables.values().chain([&run]);
        let secrets =
            BTreeSet::from_iter(texts.flat_map(|text| sim::secrets::references(text)).map(|(_, name)| name));
        // JSON's strings are TOML's.
        let mut lines = vec![
            "# Written by `hogwash fuzz -- COMMAND`. The program hangs if no test begins or ends for as long as `drain`.".to_owned(),
            format!("name = \"test/{name}\"\nduration = \"{DURATION}\"\ndrain = \"10min\"\nworkload.clients = 0\nworkload.portable = true"),
        ];
        lines.extend(project::account().map(|line| format!("workload.host-user = {}", json!(line))));
        lines.extend(secrets.into_iter().map(|name| format!("secrets.{} = {{}}", json!(name))));
        lines.push(format!("\n[nodes.test]\nrun = {}\nrunner = \"{}\"", json!(run), self.runner.word()));
        lines.extend(
            project.top.iter().map(|(_, depth)| format!("checkout = {}", json!(project::upwards(*depth)))),
        );
        lines.extend(
            (start != "." || self.words[0] != project.inside(&self.words[0]))
                .then(|| format!("folder = {}", json!(start))),
        );
        lines.push("kind = \"test\"\nonce = true\nrestart = \"never\"\ncores = 4".to_owned());
        lines.extend(variables.iter().map(|(name, value)| format!("env.{} = {}", json!(name), json!(value))));
        let path = folder.join(format!("{name}.toml"));
        std::fs::write(&path, lines.join("\n") + "\n")
            .with_context(|| format!("cannot write `{}`", path.display()))?;
        Ok(path)
    }
}
