//! Lets a build tool build the tests on the host, and takes the programs that it would start.
//!
//! The tool starts a script in place of each. So it reads its own flags, and chooses packages, folders and arguments as always.

use super::unit::Unit;
use anyhow::{Context, Result, bail, ensure};
use scenarios::store::fingerprint;
use sim::text::quoted;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// Notes how it was started, beside itself. The tool removes its temporary files, so `MORE` keeps those.
const SCRIPT: &str = r#"#!/bin/sh
set -e
all=$(dirname "$0")
own=$(mktemp -d "$all/call-$(printf %06d "$(ls "$all" | wc -l)")-XXXXXX")
pwd -P >"$own/folder"
printf '%s\0' "$@" >"$own/words"
cat /proc/$$/environ >"$own/variables"
MORE
"#;
/// The flags that choose the targets of `cargo test`.
const TARGETS: [&str; 10] = [
    "--all-targets",
    "--bench",
    "--benches",
    "--bin",
    "--bins",
    "--example",
    "--examples",
    "--lib",
    "--test",
    "--tests",
];

/// A start of the script.
pub(super) struct Call {
    /// The folder with what it has kept.
    pub(super) kept: PathBuf,
    pub(super) folder: PathBuf,
    pub(super) words: Vec<String>,
    pub(super) variables: BTreeMap<String, String>,
}

impl Call {
    fn read(kept: PathBuf) -> Option<Self> {
        let text = |name: &str| {
            std::fs::read(kept.join(name)).ok().map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
        };
        let pair = |text: &str| text.split_once('=').map(|(name, value)| (name.to_owned(), value.to_owned()));
        let (folder, words) = (text("folder")?.trim_end_matches('\n').into(), text("words")?);
        let variables = text("variables")?.split('\0').filter_map(pair).collect();
        Some(Self {
            folder,
            words: words.split_terminator('\0').map(str::to_owned).collect(),
            variables,
            kept,
        })
    }

    /// Its folder, as a path from the current one.
    pub(super) fn label(&self) -> String {
        match self.folder.strip_prefix(std::env::current_dir().unwrap_or_default()) {
            Ok(below) if below.as_os_str().is_empty() => ".".to_owned(),
            Ok(below) => format!("./{}", below.display()),
            Err(_) => self.folder.file_name().unwrap_or_default().to_string_lossy().into_owned(),
        }
    }
}

/// The script, in a folder that lasts as long as this does.
pub(super) struct Capture {
    pub(super) script: String,
    _folder: tempfile::TempDir,
}

impl Capture {
    /// The script is called `bin/NAME`, and ends with the lines `more`.
    pub(super) fn new(name: &str, more: &str) -> Result<Self> {
        use std::os::unix::fs::PermissionsExt;
        let write = || -> std::io::Result<Self> {
            let folder = tempfile::tempdir()?;
            let script = folder.path().join("bin").join(name);
            std::fs::create_dir(folder.path().join("bin"))?;
            std::fs::write(&script, SCRIPT.replace("MORE", more))?;
            std::fs::set_permissions(&script, PermissionsExt::from_mode(0o755))?;
            Ok(Self { script: script.display().to_string(), _folder: folder })
        };
        write().context("cannot write to the folder for temporary files")
    }

    /// Runs the tool's command `words`, and returns the calls of the script.
    pub(super) fn calls(&self, words: &[String]) -> Result<Vec<Call>> {
        let output = Command::new(&words[0]).args(&words[1..]).stdin(Stdio::null()).output();
        let output = output.with_context(|| format!("`{}` cannot be started", words[0]))?;
        if !output.status.success() {
            eprint!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
            bail!("`{}` has failed to build the tests", words[0]);
        }
        let entries = Path::new(&self.script).with_file_name("").read_dir()?.flatten();
        let mut calls = Vec::from_iter(entries.filter_map(|entry| Call::read(entry.path())));
        // Within a folder, in the tool's own order: Cargo's file names have hashes that differ between machines.
        calls.sort_by(|one, other| (&one.folder, &one.kept).cmp(&(&other.folder, &other.kept)));
        Ok(calls)
    }
}

/// Puts the test binary at `path` into `built`, under a name that each build of the package `label` has.
pub(super) fn keep(path: &Path, name: &str, label: &str, built: &Path) -> Result<String> {
    let folder = built.join(fingerprint("built", label));
    let kept = folder.join(name.rsplit('/').next().unwrap_or_default());
    // A copy in place would change a program that still runs.
    let _ = std::fs::remove_file(&kept);
    std::fs::create_dir_all(&folder)
        .and_then(|()| std::fs::hard_link(path, &kept).or_else(|_| std::fs::copy(path, &kept).map(drop)))
        .with_context(|| format!("cannot write `{}`", kept.display()))?;
    Ok(kept.display().to_string())
}

/// The test binaries of `go test`, whose verb is at `verb`.
pub(super) fn go(command: &[String], verb: usize, built: &Path) -> Result<Vec<Unit>> {
    let is_flag = |word: &String, name: &str| {
        word.starts_with('-') && word.trim_start_matches('-').split('=').next() == Some(name)
    };
    ensure!(
        !command.iter().any(|word| is_flag(word, "exec")),
        "hogwash needs the flag `-exec` of `go test` for itself"
    );
    let capture = Capture::new("test", r#"ln "$1" "$own/program" 2>/dev/null || cp "$1" "$own/program""#)?;
    // `-C` must be the first flag. Without `-count`, Go would take results from its cache.
    let first = command.get(verb + 1).filter(|word| is_flag(word, "C"));
    let at = (verb + 1 + first.map_or(0, |word| if word.contains('=') { 1 } else { 2 })).min(command.len());
    let ours = ["-count=1".to_owned(), format!("-exec={}", quoted(&capture.script))];
    let unit = |mut call: Call| {
        let label = call.label();
        call.words[0] = keep(&call.kept.join("program"), &call.words[0], &label, built)?;
        Ok(Unit { label, folder: Some(call.folder), ..Unit::of(call.words) })
    };
    capture.calls(&[&command[..at], &ours, &command[at..]].concat())?.into_iter().map(unit).collect()
}

/// The test binaries of `cargo test`, whose verb is at `verb`.
pub(super) fn cargo(command: &[String], verb: usize, note: &dyn Fn(&str)) -> Result<Vec<Unit>> {
    let mut flags = command
        .iter()
        .take_while(|word| *word != "--")
        .map(|word| word.split('=').next().unwrap_or_default());
    ensure!(!flags.clone().any(|flag| flag == "--doc"), "hogwash can't run the examples in documentation");
    let capture = Capture::new("test", "")?;
    let runner = serde_json::json!([capture.script]);
    // A runner for the host's triple would win against one for a `cfg`.
    let mut ours = Vec::from_iter(
        ["gnu", "musl"].map(|libc| format!("--config=target.x86_64-unknown-linux-{libc}.runner={runner}")),
    );
    if !flags.any(|flag| TARGETS.contains(&flag)) {
        note("the examples in documentation aren't run");
        ours.push("--tests".to_owned());
    }
    let unit = |call: Call| {
        let file = call.folder.join(&call.words[0]);
        let words = [file.display().to_string()].into_iter().chain(call.words[1..].iter().cloned());
        let mut unit = Unit { folder: Some(call.folder), ..Unit::of(words.collect()) };
        // Without its hash.
        unit.label.truncate(unit.label.rfind('-').unwrap_or(unit.label.len()));
        unit.take_of_cargo(call.variables.into_iter());
        unit
    };
    Ok(capture
        .calls(&[&command[..=verb], &ours, &command[verb + 1..]].concat())?
        .into_iter()
        .map(unit)
        .collect())
}
