//! A test program with its arguments, and the scenario that runs it.

use super::capture::Call;
use super::kept::Kept;
use super::project::{self, PRIVATE, Project};
use anyhow::{Context, Result};
use scenarios::scenario::Scenario;
use scenarios::store::fingerprint;
use serde_json::json;
use sim::secrets::{Value, is_harmless, password_fields, reference};
use sim::stack::Stack;
use sim::suite::Runner;
use sim::text::{escape_placeholders, quoted};
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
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
/// How the variables begin that describe a package of Cargo.
const OF_CARGO: [&str; 6] =
    ["CARGO_BIN_EXE_", "CARGO_MANIFEST_", "CARGO_PKG_", "CARGO_TARGET_TMPDIR", "LD_LIBRARY_PATH", "OUT_DIR"];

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
    /// The variables that its build tool takes away, and those that it sets to a password.
    removed: BTreeSet<String>,
    passwords: BTreeMap<String, String>,
    /// The `PATH`, if its build tool has added a folder.
    path: Option<String>,
    /// The index of the word that names its build, and the copy that runs in place of that.
    copy: Option<(usize, PathBuf, Kept)>,
}

/// The scenario of a unit, as a file has it.
pub(super) struct ScenarioFile {
    pub(super) path: PathBuf,
    text: String,
}

impl ScenarioFile {
    /// The scenario, with the passwords that only the build tool of `unit` knows.
    pub(super) fn parse(&self, unit: &Unit, stack: &dyn Stack) -> Result<Scenario> {
        let mut scenario = Scenario::parse(self.text.as_bytes(), &self.path.display().to_string(), stack)?;
        for (name, value) in &unit.passwords {
            scenario.secrets.entry(secret_name(name)).or_default().value = Some(Value::new(value));
        }
        Ok(scenario)
    }

    pub(super) fn write(&self) -> Result<()> {
        write_whole(&self.path, &self.text).with_context(|| format!("cannot write `{}`", self.path.display()))
    }
}

/// Writes a file whole or not at all, so that neither another command nor a full disk leaves a part.
fn write_whole(path: &Path, text: &str) -> std::io::Result<()> {
    use std::os::unix::fs::PermissionsExt;
    let path = std::path::absolute(path)?;
    let folder = path.parent().unwrap_or(&path);
    std::fs::create_dir_all(folder)?;
    let mut new =
        tempfile::Builder::new().permissions(PermissionsExt::from_mode(0o666)).tempfile_in(folder)?;
    new.write_all(text.as_bytes())?;
    new.persist(&path)?;
    Ok(())
}

/// The name of the secret for a `variable`. A reference can't have each letter, such as those of a function of Bash.
fn secret_name(variable: &str) -> String {
    let is_fit = variable.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_');
    if is_fit { variable.to_owned() } else { fingerprint("variable", variable) }
}

fn is_of_cargo(name: &str) -> bool {
    OF_CARGO.iter().any(|start| name.starts_with(start))
}

fn has_password(name: &str, value: &str) -> bool {
    let has_login = value.split_once("://").is_some_and(|(_, rest)| rest.contains('@'));
    !is_harmless(name, "0") || has_login || password_fields(value).next().is_some()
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
        let (variables, results, removed, passwords) = Default::default();
        let (folder, path, copy) = (None, None, None);
        let mut unit =
            Self { label, runner, words, folder, variables, results, removed, passwords, path, copy };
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

    /// Whether a build tool has made it. Only Maven's tests run without a copy.
    pub(super) fn is_built(&self) -> bool {
        self.copy.is_some() || self.runner == Runner::Facts
    }

    /// Lets it run `file` of `kept` in place of its word `at`.
    pub(super) fn use_copy(&mut self, at: usize, file: PathBuf, kept: Kept) {
        self.copy = Some((at, file, kept));
    }

    /// The names of the variables that its build tool sets or takes away.
    pub(super) fn set_by_tool(&self) -> impl Iterator<Item = &String> {
        self.variables.keys().chain(self.passwords.keys()).chain(&self.removed)
    }

    /// Gives it the folder and the variables with which its build tool has made `call`.
    pub(super) fn start_as(&mut self, call: &Call) {
        let shell = BTreeMap::from_iter(
            std::env::vars_os()
                .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok())),
        );
        let is_passed = |name: &String| name == "HOME" || !project::OF_SIMULATION.contains(&name.as_str());
        let new =
            call.variables.iter().filter(|(name, value)| shell.get(*name) != Some(*value) && is_passed(name));
        self.variables.extend(new.map(|(name, value)| (name.clone(), value.clone())));
        self.removed = shell.keys().filter(|name| !call.variables.contains_key(*name)).cloned().collect();
        let known = Vec::from_iter(shell.get("PATH").into_iter().flat_map(|path| path.split(':')));
        self.path = call
            .variables
            .get("PATH")
            .filter(|path| path.split(':').any(|one| !known.contains(&one)))
            .cloned();
        self.folder = Some(call.folder.clone());
    }

    /// The same for Cargo, whose settings in the user's home may have passwords.
    pub(super) fn start_as_cargo(&mut self, call: &Call) {
        self.start_as(call);
        self.passwords = self
            .variables
            .extract_if(.., |name, value| !is_of_cargo(name) && has_password(name, value))
            .collect();
        self.take_of_cargo(call.variables.clone().into_iter());
    }

    /// Takes the variables from `all` that describe its package.
    pub(super) fn take_of_cargo(&mut self, all: impl Iterator<Item = (String, String)>) {
        for (name, value) in all {
            if name == LLVM_PROFILE {
                let (folder, pattern) = value.rsplit_once('/').unwrap_or((".", &value));
                self.results.push((format!("{RESULTS}llvm-"), format!("{folder}/")));
                self.variables.insert(name, format!("{RESULTS}llvm-{pattern}"));
            } else if is_of_cargo(&name) {
                self.variables.insert(name, value);
            }
        }
    }

    /// Its scenario, for a file in `folder`. That has the same name for each build.
    pub(super) fn scenario(&self, project: &Project, folder: &Path) -> ScenarioFile {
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
        let run = self.copy.as_ref().map_or(run, |(at, file, _)| {
            let file = [quoted(&project.inside(&file.to_string_lossy()))];
            escape_placeholders(&[&words[..*at], &file, &words[at + 1..]].concat().join(" "))
        });
        let of_caller = project.variables.iter().map(|(name, value)| match project::is_public(name, value) {
            true => (name.clone(), escape_placeholders(&PRIVATE.conceal_word(&project.inside(value)))),
            false => (name.clone(), format!("{{secret:{name}}}")),
        });
        let own = self.variables.iter().map(|(name, value)| {
            (name.clone(), escape_placeholders(&PRIVATE.conceal(&project.inside(value))))
        });
        let home = std::env::var("HOME").ok().map(|home| ("HOME".to_owned(), home));
        let here = escape_placeholders(
            &project.inside(&self.folder.as_ref().unwrap_or(&project.here).to_string_lossy()),
        );
        let by_name = |name: &String| (name.clone(), reference(&secret_name(name)));
        let mut variables =
            BTreeMap::from_iter(home.into_iter().chain(of_caller).chain(project.others.iter().map(by_name)));
        variables.retain(|name, _| !self.removed.contains(name));
        variables.extend(own.chain(self.passwords.keys().map(by_name)).chain([("PWD".to_owned(), here)]));
        let text = self.text(project, name, &run, &start, &variables);
        ScenarioFile { path: folder.join(format!("{name}.toml")), text }
    }

    fn text(
        &self,
        project: &Project,
        name: &str,
        run: &str,
        start: &str,
        variables: &BTreeMap<String, String>,
    ) -> String {
        let texts = variables.values().map(String::as_str).chain([run]);
        let secrets = BTreeSet::from_iter(texts.flat_map(sim::secrets::references).map(|(_, name)| name));
        let declared =
            |name: &str| match variables.keys().find(|one| *one != name && secret_name(one) == name) {
                Some(variable) => format!("secrets.{} = {{ variable = {} }}", json!(name), json!(variable)),
                None => format!("secrets.{} = {{}}", json!(name)),
            };
        // JSON's strings are TOML's.
        let mut lines = vec![
            "# Written by `hogwash fuzz -- COMMAND`. The program hangs if no test begins or ends for as long as `drain`.".to_owned(),
            format!("name = \"test/{name}\"\nduration = \"{DURATION}\"\ndrain = \"10min\"\nworkload.clients = 0\nworkload.portable = true"),
        ];
        lines.push(format!("workload.start-date = \"{}\"", *project::START_DATE));
        lines.extend(project::account().map(|line| format!("workload.host-user = {}", json!(line))));
        lines.extend(self.path.iter().map(|path| format!("workload.host-path = {}", json!(path))));
        lines.extend(secrets.into_iter().map(declared));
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
        lines.join("\n") + "\n"
    }
}
