//! The steps of a build that this machine can repeat: copies, and the commands of package managers and compilers. Others, such as
//! `apt-get` and `useradd`, would change the machine itself.

use super::script::Script;
use crate::files::name;
use crate::variables::Variables;
use std::path::PathBuf;

/// Package managers and compilers.
const TOOLS: [&str; 27] = [
    "pip",
    "uv",
    "poetry",
    "pipenv",
    "pdm",
    "npm",
    "npx",
    "yarn",
    "pnpm",
    "bun",
    "tsc",
    "go",
    "cargo",
    "make",
    "mvn",
    "mvnw",
    "gradle",
    "gradlew",
    "bundle",
    "gem",
    "composer",
    "dotnet",
    "mix",
    "gcc",
    "cc",
    "rustc",
    "antithesis-go-instrumentor",
];
/// Commands that only change the files that they name.
const FILES: [&str; 6] = ["mkdir", "cp", "mv", "chmod", "touch", "sed"];
/// The command that stands for `python -m venv`. It takes only the folder.
pub(crate) const VENV: &str = "venv";
/// Programs that change no file, and whose output a script may use.
pub(crate) const READERS: [&str; 16] = [
    "basename",
    "cat",
    "cut",
    "dirname",
    "grep",
    "head",
    "ls",
    "mysql_config",
    "nproc",
    "pg_config",
    "pkg-config",
    "python3-config",
    "tail",
    "tr",
    "uname",
    "wc",
];
/// Second words with which a tool changes the user's settings or caches, or only checks.
const IDLE: &[&str] = &[
    "config",
    "cache",
    "store",
    "set",
    "env",
    "clean",
    "self",
    "self-update",
    "selfupdate",
    "setup",
    "global",
    "audit",
    "test",
    "vet",
    "venv",
];

/// Commands that no program misses here, and words of commands that only maintain a tool.
const CHORES: &str = "addgroup adduser chgrp chown groupadd useradd usermod rm";
const UPKEEP: &str = "--upgrade --version -U autoremove cache clean config purge update upgrade venv";

#[derive(Clone, Debug)]
pub(crate) enum Step {
    /// Copies files of the machine, or of an earlier stage, to an absolute path. It ends with a slash if it is a folder.
    Copy {
        from: Source,
        patterns: Vec<String>,
        target: String,
        is_executable: bool,
    },
    Script(Script),
    /// Makes the folder of a `WORKDIR`.
    Folder(String),
    /// A command or instruction that only an engine can run.
    Skipped(String),
}

#[derive(Clone, Debug)]
pub(crate) enum Source {
    Folder(PathBuf),
    Stage(usize),
}

/// One command of a `RUN`.
pub(crate) struct Run {
    pub(crate) words: Vec<String>,
    pub(crate) folder: String,
    pub(crate) environment: Variables,
}

/// The step `copy` with the `mode` of its `--chmod`, of which only the right to execute matters here.
pub(super) fn with_mode(mut copy: Step, mode: Option<String>) -> Step {
    if let (Step::Copy { is_executable, .. }, Some(mode)) = (&mut copy, mode) {
        *is_executable = u32::from_str_radix(&mode, 8)
            .map_or(mode.contains('x') && !mode.contains('-'), |bits| bits & 0o111 != 0);
    }
    copy
}

/// Whether the command `words` installs or compiles something.
pub(crate) fn is_tool(words: &[String]) -> bool {
    words.first().is_some_and(|program| TOOLS.contains(&name(program)))
}

/// Whether a program on the host does as well without the skipped `command`.
pub(crate) fn is_chore(command: &str) -> bool {
    let is_among =
        |list: &str, word: &str| list.split(' ').any(|known| known == word.trim_matches(['(', ')']));
    command.split(' ').take(1).any(|word| is_among(CHORES, word))
        || command.split(' ').take(3).any(|word| is_among(UPKEEP, word))
}

/// `words` as this machine runs them; `None` if it doesn't.
pub(crate) fn repeated(mut words: Vec<String>) -> Option<Vec<String>> {
    // A tool gets no input here, and Playwright would call the host's `apt-get`.
    if words.iter().any(|word| ["/dev/stdin", "--with-deps", "install-deps"].contains(&word.as_str())) {
        return None;
    }
    if name(words.first()?).starts_with("python") && words.get(1)? == "-m" {
        words.drain(..2);
        if words.first()? == VENV {
            let folder = words.into_iter().skip(1).rfind(|word| !word.starts_with('-'))?;
            return Some(vec![VENV.to_owned(), folder]);
        }
    }
    if words.len() > 3 && words[..3] == ["yarn", "global", "add"] {
        words.splice(..3, ["npm", "install", "-g"].map(str::to_owned));
    }
    let program = name(words.first()?).to_owned();
    let program = if program.starts_with("pip3") { "pip".to_owned() } else { program };
    // Other links mostly lead to files of the base image. One program is often all commands of a harness.
    let links_command = program == "ln" && words.last()?.starts_with(crate::driven::TEMPLATES);
    if FILES.contains(&program.as_str()) || links_command {
        let is_edit = program != "sed" || words.get(1).is_some_and(|word| word == "-i");
        words[0] = program;
        return is_edit.then_some(words);
    }
    if !TOOLS.contains(&program.as_str()) || words.get(1).is_some_and(|word| IDLE.contains(&word.as_str())) {
        return None;
    }
    if !program.ends_with('w') {
        words[0] = program;
    }
    if matches!(words[0].as_str(), "pip" | "uv" | "pipenv") {
        words = for_one_environment(words)?;
    }
    if words[0] == "poetry" {
        words = for_newest_poetry(words);
    }
    // Other commands of `gem`, and this flag, change the machine's Ruby.
    if words[0] == "gem" {
        words.retain(|word| word != "--user-install");
        words.get(1).filter(|word| ["install", "build"].contains(&word.as_str()))?;
    }
    // The machine's own npm will do.
    let is_npm =
        words[0] == "npm" && words.last().is_some_and(|last| last == "npm" || last.starts_with("npm@"));
    (!is_npm).then_some(words)
}

/// A command of a Python tool without the flags that say where it installs, since a build has one virtual environment.
fn for_one_environment(words: Vec<String>) -> Option<Vec<String>> {
    let places = ["--prefix", "--target", "-t", "--root", "--python"];
    let mut kept = Vec::new();
    let mut words = words.into_iter();
    while let Some(word) = words.next() {
        if places.contains(&word.as_str()) {
            words.next();
        } else if !places.iter().any(|place| word.starts_with(&format!("{place}=")))
            && !["--user", "--system", "--break-system-packages", "--no-cache-dir", "--no-cache"]
                .contains(&word.as_str())
        {
            kept.push(word);
        }
    }
    let is_only_pip = kept.iter().filter(|word| !word.starts_with('-')).eq(["pip", "install", "pip"]);
    (!is_only_pip).then_some(kept)
}

/// A command of Poetry without the flags that its version 2 has removed.
fn for_newest_poetry(mut words: Vec<String>) -> Vec<String> {
    words.retain(|word| word != "--no-update");
    let flag = |word: String| match word.as_str() {
        "--no-dev" => "--only=main".to_owned(),
        "--dev" => "--all-groups".to_owned(),
        _ => word,
    };
    words.into_iter().map(flag).collect()
}
