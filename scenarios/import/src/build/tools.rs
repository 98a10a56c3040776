//! The package managers and compilers of a build. What they install goes to the build's folder: Python's packages to one virtual
//! environment, and gems and global packages of npm beside it.
#![expect(clippy::disallowed_methods, reason = "programs and files are the machine's")]

use crate::dockerfile::steps::{Run, is_tool};
use crate::dockerfile::{Recipe, image_name};
use crate::files::matching;
use anyhow::{Result, bail};
use programs::packages::missing;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

const PYTHON: [&str; 5] = ["pip", "uv", "poetry", "pipenv", "pdm"];
/// Tools that npm can install.
const OF_NPM: [(&str, &str); 4] =
    [("yarn", "yarn@1"), ("pnpm", "pnpm@9"), ("bun", "bun"), ("tsc", "typescript")];
/// Scripts that stand in for helpers of containers.
const STAND_INS: [(&[&str], &str); 4] = [
    // The environment is complete, and active.
    (
        &["poetry", "uv", "pipenv", "pdm"],
        "[ \"$1\" = run ] || exit 0\nshift\nwhile [[ $1 = -* ]]; do shift; done\n[[ $1 = *.py ]] && exec python \"$@\"\nexec \"$@\"",
    ),
    (&["gosu", "su-exec"], "shift\nexec \"$@\""),
    (&["tini", "dumb-init"], "while [[ $1 = -* ]]; do shift; done\nexec \"$@\""),
    // Entrypoints wait for a port with it.
    (
        &["nc"],
        "for word; do [[ $word = -* ]] || { host=$port; port=$word; }; done\n(: <\"/dev/tcp/$host/$port\") 2>/dev/null",
    ),
];
/// Newer versions of Python 3 aren't looked for.
const PYTHON_MINOR_MAX: u8 = 40;
/// The lines of a failed command that are shown.
const LINES_SHOWN: usize = 12;

pub(super) struct Tools<'a> {
    folder: PathBuf,
    /// The version of Python in the Dockerfile, such as 3 and 11.
    python: Option<(u8, u8)>,
    service: &'a str,
    say: &'a dyn Fn(&str),
}

impl<'a> Tools<'a> {
    pub(super) fn new(folder: &Path, recipe: &Recipe, service: &'a str, say: &'a dyn Fn(&str)) -> Self {
        let version = |base: &str| {
            let tag =
                base.split_once(':').filter(|_| image_name(base) == "python" || base.contains(":python"))?.1;
            let mut numbers = tag.trim_start_matches("python").split(['.', '-']).map(str::parse::<u8>);
            Some((numbers.next()?.ok()?, numbers.next()?.ok()?))
        };
        let python = recipe.stages.iter().rev().find_map(|stage| version(&stage.base));
        Self { folder: folder.to_owned(), python, service, say }
    }

    /// The folders of installed programs, as in `PATH`.
    fn path(&self, first: &str) -> String {
        let folders = [first, "venv/bin", "npm/bin", "gems/bin"].map(|below| self.folder.join(below));
        folders.map(|folder| folder.display().to_string()).join(":")
    }

    fn build_path(&self) -> String {
        format!("{}:{}", self.path("python-tools/shown"), machine_path())
    }

    pub(super) fn runtime_path(&self) -> String {
        self.path("bin")
    }

    /// The folder of Ruby's gems, if any were installed.
    pub(super) fn gems(&self) -> Option<PathBuf> {
        Some(self.folder.join("gems")).filter(|gems| gems.is_dir())
    }

    /// Runs `words`, which are those of `run` for the stage at `root`, in `folder`. Returns what it prints.
    pub(super) fn run(&self, run: &Run, words: Vec<String>, root: &Path, folder: &Path) -> Result<Vec<u8>> {
        if is_tool(&run.words) {
            (self.say)(&format!("building {}: {}", self.service, run.words.join(" ")));
            self.provide(&words[0])?;
        }
        let start = |words: &[String]| {
            let mut command = self.command(words, folder);
            // Other folders are the image's.
            let own = run.environment.iter().filter(|(name, value)| {
                !value.contains('/') && *name != "PATH" && !name.starts_with("POETRY_")
            });
            command
                .envs(own)
                .env("PATH", format!("{}:{}", root.join("go/bin").display(), self.build_path()))
                .env("GOBIN", root.join("go/bin"))
                .env("ANTITHESIS_SYMBOLS_DIR", root.join("symbols"))
                .env("CARGO_INSTALL_ROOT", root.join("usr/local/cargo"));
            if words[0] == "make" {
                command.env("DESTDIR", root);
            }
            self.output(command.env_remove("CARGO_TARGET_DIR"))
        };
        let installs = words[1..].iter().all(|word| word.starts_with('-'))
            || words[1..].iter().any(|word| ["ci", "install", "i"].contains(&word.as_str()));
        let has_locks = ["npm", "yarn", "pnpm", "bun"].contains(&words[0].as_str())
            && installs
            && !words.contains(&"-g".to_owned());
        match start(&words) {
            Err(error) if has_locks => {
                // A lock file may be for another version of the tool, or name a registry that can't be reached.
                (self.say)(&format!(
                    "building {}: that failed, so npm chooses the versions by package.json",
                    self.service
                ));
                start(&["npm", "install", "--no-package-lock", "--legacy-peer-deps"].map(str::to_owned))
                    .map_err(|_| error)
            }
            Err(error) if lacks_own_package(&words, &error.to_string()) => {
                start(&[&words[..], &["--no-root".to_owned()]].concat())
            }
            result => result,
        }
    }

    fn command(&self, words: &[impl AsRef<str>], folder: &Path) -> Command {
        let program = words[0].as_ref();
        let mut command =
            Command::new(if program.starts_with("./") { folder.join(program) } else { program.into() });
        let venv = self.folder.join("venv");
        command.args(words[1..].iter().map(AsRef::as_ref)).current_dir(folder).stdin(Stdio::null());
        command.env("PATH", self.build_path());
        command
            .env("VIRTUAL_ENV", &venv)
            .env("UV_PROJECT_ENVIRONMENT", &venv)
            .env("UV_TOOL_DIR", self.folder.join("uv-tools"))
            .env("UV_TOOL_BIN_DIR", venv.join("bin"))
            .env("UV_PYTHON", venv.join("bin/python"));
        command
            .env("npm_config_prefix", self.folder.join("npm"))
            .env("npm_config_audit", "false")
            .env("npm_config_fund", "false");
        command
            .env("GEM_HOME", self.folder.join("gems"))
            .env("BUNDLE_USER_HOME", self.folder.join("bundler"));
        command.env_remove("BUNDLE_PATH");
        // Files have other dates in the simulation, so Python must check its compiled files by their hashes.
        command
            .env("SOURCE_DATE_EPOCH", "1735689600")
            .env("UV_COMPILE_BYTECODE", "1")
            .env("PIP_DISABLE_PIP_VERSION_CHECK", "1");
        // The folder may be in a repository, whose hooks aren't the build's to change.
        command.env("HUSKY", "0").env("GIT_CEILING_DIRECTORIES", &self.folder);
        command
    }

    fn output(&self, command: &mut Command) -> Result<Vec<u8>> {
        let program = command.get_program().to_string_lossy().into_owned();
        let Ok(output) = command.output() else {
            let why = match program.rsplit_once("/./") {
                Some((_, name)) => format!("its `./{name}` is missing, or isn't executable"),
                None => missing(&program),
            };
            bail!("{why}; `--without {}` leaves the service out", self.service)
        };
        if output.status.success() {
            return Ok(output.stdout);
        }
        let log = self.folder.join("failed.log");
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        fs::write(&log, &text)?;
        let lines: Vec<&str> = text.lines().filter(|line| !line.trim().is_empty()).collect();
        let last: String = lines[lines.len().saturating_sub(LINES_SHOWN)..]
            .iter()
            .map(|line| format!("\n  {line}"))
            .collect();
        let headers = [
            ("pg_config", "libpq-dev"),
            ("libpq-fe.h", "libpq-dev"),
            ("mysqlclient", "libmariadb-dev pkg-config"),
            ("Python.h", "python3-dev"),
            ("ensurepip", "python3-venv"),
        ];
        let header = headers.iter().find(|(sign, _)| text.contains(sign));
        let help = header
            .map_or_else(String::new, |(_, package)| format!("\nit may need `apt-get install {package}`"));
        bail!(
            "`{program}` fails:{last}{help}\nall that it said is in {}; `--without {}` leaves the service out",
            log.display(),
            self.service
        )
    }

    /// Installs `tool`, if a package manager has it.
    fn provide(&self, tool: &str) -> Result<()> {
        let run = |words: &[&str]| self.output(&mut self.command(words, &self.folder)).map(drop);
        let has = |path: &str| self.folder.join(path).exists();
        if PYTHON.contains(&tool) && !has("venv/bin/pip") && !has("python-tools") {
            run(&[&self.python(), "-m", "venv", "venv"])?;
        }
        if PYTHON[1..].contains(&tool) && !has(&format!("python-tools/shown/{tool}")) {
            // Apart from the service's packages, which these tools may remove.
            run(&["python3", "-m", "venv", "python-tools"])?;
            let export: &[&str] = if tool == "poetry" { &["poetry-plugin-export"] } else { &[] };
            run(&[&["./python-tools/bin/pip", "install", "--no-compile", tool], export].concat())?;
            fs::create_dir_all(self.folder.join("python-tools/shown"))?;
            std::os::unix::fs::symlink(
                format!("../bin/{tool}"),
                self.folder.join("python-tools/shown").join(tool),
            )?;
        }
        match OF_NPM.iter().find(|(name, _)| *name == tool) {
            Some((_, package)) if !has(&format!("npm/bin/{tool}")) && !is_installed(tool) => {
                run(&["npm", "install", "-g", package])
            }
            _ => Ok(()),
        }
    }

    /// The host's Python that is nearest to the Dockerfile's: its version and its program.
    fn nearest_python(&self) -> Option<(String, String)> {
        let (major, minor) = self.python?;
        let mut versions = by_nearness(minor).into_iter().map(|minor| format!("{major}.{minor}"));
        versions.find_map(|version| Some((version.clone(), python_of(&version)?)))
    }

    /// The program for a new virtual environment.
    fn python(&self) -> String {
        let (version, program) =
            self.nearest_python().unwrap_or_else(|| ("3".to_owned(), "python3".to_owned()));
        let wanted = self.python.map(|(major, minor)| format!("{major}.{minor}"));
        if let Some(wanted) = wanted.filter(|wanted| *wanted != version) {
            (self.say)(&format!(
                "building {}: this machine has no `python{wanted}`, so `python{version}` is used",
                self.service
            ));
        }
        program
    }

    /// Whether the build's virtual environment has another Python than a new one would have.
    pub(super) fn has_other_python(&self) -> bool {
        let libraries = self.folder.join("venv/lib");
        libraries.is_dir()
            && self
                .nearest_python()
                .is_some_and(|(version, _)| matching(&libraries, &format!("python{version}*")).is_empty())
    }

    /// Writes the scripts that stand in for helpers.
    pub(super) fn finish(&self) -> Result<()> {
        fs::create_dir_all(self.folder.join("bin"))?;
        for (names, script) in STAND_INS {
            for name in names.iter().filter(|name| **name != "nc" || !is_installed(name)) {
                let path = self.folder.join("bin").join(name);
                fs::write(&path, format!("#!/bin/bash\n{script}\n"))?;
                fs::set_permissions(&path, fs::Permissions::from_mode(0o755))?;
            }
        }
        Ok(())
    }
}

/// The minor versions of Python, the nearest to `wanted` first. Of two, the newer runs more programs.
fn by_nearness(wanted: u8) -> Vec<u8> {
    let mut minors: Vec<u8> = (0..=PYTHON_MINOR_MAX).rev().collect();
    minors.sort_by_key(|minor| minor.abs_diff(wanted));
    minors
}

/// The host's Python of a version such as `3.11`.
fn python_of(version: &str) -> Option<String> {
    let home = std::env::home_dir().unwrap_or_default();
    let patterns = [
        format!(".pyenv/versions/{version}.*/bin/python"),
        format!(".local/share/uv/python/cpython-{version}.*/bin/python"),
    ];
    let others =
        patterns.iter().flat_map(|pattern| matching(&home, pattern)).map(|path| path.display().to_string());
    let works =
        |python: &String| Command::new(python).arg("-V").output().is_ok_and(|output| output.status.success());
    others.chain([format!("python{version}")]).find(works)
}

/// Whether Poetry has failed only because the project is no package, which its version 1 accepted.
fn lacks_own_package(words: &[String], error: &str) -> bool {
    words[0] == "poetry" && error.contains("The current project could not be installed")
}

/// The `PATH` of this process.
pub(crate) fn machine_path() -> String {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let mut folders: Vec<String> = Vec::new();
    for folder in
        std::env::split_paths(&path).chain(["/usr/local/bin", "/usr/sbin", "/usr/bin"].map(PathBuf::from))
    {
        let text = folder.display().to_string();
        if folder.is_absolute() && !folders.contains(&text) {
            folders.push(text);
        }
    }
    folders.join(":")
}

pub(crate) fn is_installed(program: &str) -> bool {
    machine_path().split(':').any(|folder| Path::new(folder).join(program).is_file())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nearest_python_is_taken_and_replaces_another() {
        assert_eq!(by_nearness(14)[..4], [14, 15, 13, 16]);
        let folder = tempfile::tempdir().unwrap();
        let tools = Tools::new(folder.path(), &Recipe::of_image("python:3.99", folder.path()), "a", &|_| {});
        let (version, _) = tools.nearest_python().expect("tests need Python 3");
        assert!(!tools.has_other_python());
        fs::create_dir_all(folder.path().join("venv/lib/python3.0")).unwrap();
        assert!(tools.has_other_python());
        fs::create_dir(folder.path().join(format!("venv/lib/python{version}"))).unwrap();
        assert!(!tools.has_other_python());
    }

    #[test]
    fn poetry_is_run_again_only_if_the_project_is_no_package() {
        let words = ["poetry".to_owned()];
        assert!(lacks_own_package(&words, "Error: The current project could not be installed: no folder"));
        assert!(!lacks_own_package(&words, "version solving failed"));
    }
}
