//! A script that a build tool starts in place of each test program.
//!
//! So the tool reads its own flags and settings, and chooses packages, folders, arguments and variables as always.

use anyhow::{Context, Result, bail};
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
const UNWRITABLE: &str = "cannot write to the folder for temporary files";

/// A start of the script.
pub(super) struct Call {
    /// The folder with what it has kept.
    pub(super) kept: PathBuf,
    pub(super) folder: PathBuf,
    pub(super) words: Vec<String>,
    /// Without those that only the capture has caused.
    pub(super) variables: BTreeMap<String, String>,
}

impl Call {
    fn read(kept: PathBuf) -> Option<Self> {
        let text = |name: &str| {
            std::fs::read(kept.join(name)).ok().map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
        };
        let pair = |text: &str| text.split_once('=').map(|(name, value)| (name.to_owned(), value.to_owned()));
        let (folder, words) = (text("folder")?.trim_end_matches('\n').into(), text("words")?);
        let capture = kept.parent()?.to_string_lossy().into_owned();
        let variables =
            text("variables")?.split('\0').filter(|one| !one.contains(&capture)).filter_map(pair).collect();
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
    folder: tempfile::TempDir,
}

impl Capture {
    /// The script is called `bin/NAME`, and ends with the lines `more`.
    pub(super) fn new(name: &str, more: &str) -> Result<Self> {
        let mut capture = Self { script: String::new(), folder: tempfile::tempdir().context(UNWRITABLE)? };
        capture.script = capture.add(name, &SCRIPT.replace("MORE", more))?.display().to_string();
        Ok(capture)
    }

    /// Writes the script `bin/NAME`, and returns its path.
    pub(super) fn add(&self, name: &str, text: &str) -> Result<PathBuf> {
        use std::os::unix::fs::PermissionsExt;
        let bin = self.folder.path().join("bin");
        std::fs::create_dir_all(&bin)
            .and_then(|()| std::fs::write(bin.join(name), text))
            .and_then(|()| std::fs::set_permissions(bin.join(name), PermissionsExt::from_mode(0o755)))
            .context(UNWRITABLE)?;
        Ok(bin.join(name))
    }

    /// The scripts, and what they have written beside themselves.
    pub(super) fn entries(&self) -> Result<Vec<PathBuf>> {
        Ok(self.folder.path().join("bin").read_dir()?.flatten().map(|entry| entry.path()).collect())
    }

    /// Runs the tool's command `words` with these further `variables`, and returns the calls of the script.
    pub(super) fn calls(&self, words: &[String], variables: &[(&str, &Path)]) -> Result<Vec<Call>> {
        Ok(self.calls_and_output(words, variables)?.0)
    }

    /// The same, with the tool's standard output.
    pub(super) fn calls_and_output(
        &self,
        words: &[String],
        variables: &[(&str, &Path)],
    ) -> Result<(Vec<Call>, String)> {
        let output = Command::new(&words[0])
            .args(&words[1..])
            .envs(variables.iter().copied())
            .stdin(Stdio::null())
            .output();
        let output = output.with_context(|| format!("`{}` cannot be started", words[0]))?;
        if !output.status.success() {
            eprint!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
            bail!("`{}` has failed to build the tests", words[0]);
        }
        let mut calls = Vec::from_iter(self.entries()?.into_iter().filter_map(Call::read));
        // Within a folder, in the tool's own order: Cargo's file names have hashes that differ between machines.
        calls.sort_by(|one, other| (&one.folder, &one.kept).cmp(&(&other.folder, &other.kept)));
        Ok((calls, String::from_utf8_lossy(&output.stdout).into_owned()))
    }
}
