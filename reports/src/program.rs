//! What all verbs share.

use crate::exit::Exit;
use crate::options::{Common, MessageFormat};
use sim::stack::Stack;
use sim::text::quoted;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The service under test and the global options.
pub(crate) struct Program {
    pub(crate) stack: Arc<dyn Stack>,
    /// Default number of nodes per role for `serve`, in the order of their ports.
    #[cfg_attr(not(live), expect(dead_code, reason = "the simulated build serves nothing"))]
    pub(crate) served: &'static [(&'static str, u32)],
    pub(crate) common: Common,
    /// Where container images come from.
    #[cfg(not(live))]
    pub(crate) images: Arc<images::Sources>,
    /// What the command's strategies have found so far.
    #[cfg(not(live))]
    pub(crate) report: std::sync::Mutex<Option<crate::finding::Report>>,
}

impl Program {
    pub(crate) fn json(&self) -> bool {
        self.common.message_format == MessageFormat::Json
    }

    /// Says `line`, unless the command has said it already, as when `test` reads a system for each strategy.
    #[cfg(not(any(live, hogwash_lean)))]
    pub(crate) fn say_once(&self, line: &str) {
        static SAID: std::sync::Mutex<Vec<String>> = std::sync::Mutex::new(Vec::new());
        let mut said = SAID.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        if !self.common.quiet && !said.iter().any(|old| old == line) {
            eprintln!("{line}");
            said.push(line.to_owned());
        }
    }

    /// The command that runs this program, for lines to copy.
    pub(crate) fn call(&self) -> String {
        Self::bare_call() + if self.common.host_version { " --host-version" } else { "" }
    }

    fn bare_call() -> String {
        let path = std::env::current_exe().and_then(|path| path.canonicalize()).unwrap_or_default();
        let here = std::env::current_dir().and_then(|folder| folder.canonicalize()).unwrap_or_default();
        let search = std::env::var_os("PATH").unwrap_or_default();
        call(&path, &here, &std::env::split_paths(&search).collect::<Vec<_>>())
    }

    /// The advice to add `flags`, with the whole command.
    pub(crate) fn advice(&self, flags: &str) -> String {
        let mut words =
            Vec::from_iter(std::env::args_os().skip(1).map(|word| quoted(&word.to_string_lossy())));
        // Nobody wants to repeat a visit, whose recording is kept.
        if words.iter().any(|word| word.starts_with("--proxy")) {
            return format!("next: add `{flags}` to the command that checks the recording");
        }
        words.insert(words.iter().position(|word| word == "--").unwrap_or(words.len()), flags.to_owned());
        format!("next: add `{flags}`: {} {}", Self::bare_call(), words.join(" "))
    }

    /// Number of parallel runs: as given, otherwise one per core.
    #[cfg(not(live))]
    pub(crate) fn jobs(&self, asked: Option<usize>) -> usize {
        asked.unwrap_or_else(|| std::thread::available_parallelism().map_or(1, usize::from))
    }

    /// The limits of one run among many.
    #[cfg(not(live))]
    pub(crate) fn budget(&self) -> scenarios::sandbox::Budget {
        self.limited(scenarios::sandbox::Budget::default())
    }

    /// `budget`, with what the command line says.
    #[cfg(not(live))]
    pub(crate) fn limited(&self, budget: scenarios::sandbox::Budget) -> scenarios::sandbox::Budget {
        let (cpu, memory_bytes) = (self.common.cpu_limit, self.common.memory_limit);
        let (cpu, memory_bytes) = (cpu.unwrap_or(budget.cpu), memory_bytes.unwrap_or(budget.memory_bytes));
        scenarios::sandbox::Budget { cpu, memory_bytes, ..budget }
    }

    #[cfg(not(live))]
    pub(crate) fn store(&self) -> scenarios::store::Store {
        scenarios::store::Store::new(&self.common.store)
    }
}

/// The command that runs the program at `path` from the folder `here`: its name if a shell finds it, cargo's command within the
/// workspace that built it, otherwise its path. A package can have several programs, and a development build of one's own isn't
/// built again for release. hogwash's manuals use the release build.
fn call(path: &Path, here: &Path, search: &[PathBuf]) -> String {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let name = name.strip_suffix(std::env::consts::EXE_SUFFIX).unwrap_or(&name).to_owned();
    let is_this = |folder: &PathBuf| folder.join(&name).canonicalize().is_ok_and(|found| found == path);
    if let Some((folder, built)) = workspace(path)
        && here.ancestors().find(|above| above.join("Cargo.toml").is_file()) == Some(folder)
    {
        let within = |folder: &str| built.components().any(|part| part.as_os_str() == folder);
        let release = match () {
            () if within("quick") => " --profile quick",
            () if within("full") => " --profile full",
            () if within("debug") && name != "hogwash" => "",
            () => " --release",
        };
        return match (within("examples"), name.as_str()) {
            (true, _) => format!("cargo run{release} --example {name} --"),
            // Any other command would build all of it again.
            (false, "hogwash") if within("demo") => "cargo demo".to_owned(),
            (false, "hogwash") => format!("cargo run{release} --"),
            (false, _) => format!("cargo run{release} --bin {name} --"),
        };
    }
    // A shell runs the first that it finds.
    let first = search.iter().find(|folder| folder.join(&name).is_file());
    if first.is_some_and(is_this) { name } else { quoted(&path.display().to_string()) }
}

/// The workspace whose `target` folder cargo built the program into, and the path in there.
fn workspace(path: &Path) -> Option<(&Path, &Path)> {
    path.ancestors().filter(|folder| folder.file_name().is_some_and(|name| name == "target")).find_map(
        |target| {
            let (workspace, built) = (target.parent()?, path.strip_prefix(target).ok()?);
            workspace.join("Cargo.toml").is_file().then_some((workspace, built))
        },
    )
}

/// The exit code for an error: a run that reached a limit is no wrong usage.
pub(crate) fn exit(error: &anyhow::Error) -> Exit {
    #[cfg(not(live))]
    if error.is::<scenarios::sandbox::Cut>()
        || error.is::<programs::OtherRelease>()
        || error.is::<crate::exit::Unstarted>()
        || matches!(error.downcast_ref(), Some(scenarios::shrink::ShrinkError::CutOff(_)))
    {
        return Exit::NothingRan;
    }
    let _ = error;
    Exit::Usage
}

/// An error for people: a scenario's diagnostics unchanged, anything else on one line.
pub(crate) fn render(error: &anyhow::Error, coloured: bool) -> String {
    #[cfg(not(live))]
    if let Some(error) = error.downcast_ref::<scenarios::ScenarioError>() {
        return error.render(coloured);
    }
    let _ = coloured;
    sim::text::harmless(&format!("error: {error:#}"))
}

#[cfg(test)]
#[expect(clippy::disallowed_methods, reason = "programs are files")]
mod tests {
    #[test]
    fn a_command_runs_the_same_program_again() {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path().canonicalize().unwrap();
        let program = |path: &str| {
            let path = root.join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(&path, "").unwrap();
            path
        };
        program("shop/Cargo.toml");
        let search = [root.join("bin"), root.join("target")];
        let call = |path: &str, here: &str| super::call(&program(path), &root.join(here), &search);
        for (path, command) in [
            ("shop/target/release/hogwash", "cargo run --release --"),
            ("shop/target/quick/hogwash", "cargo run --profile quick --"),
            ("shop/target/demo/hogwash", "cargo demo"),
            ("shop/target/debug/shop", "cargo run --bin shop --"),
            ("shop/target/release/stock", "cargo run --release --bin stock --"),
            ("shop/target/debug/examples/both", "cargo run --example both --"),
        ] {
            assert_eq!(call(path, "shop/scenarios"), command);
            assert_eq!(
                call(path, "elsewhere"),
                root.join(path).display().to_string(),
                "cargo would find no package"
            );
        }
        assert_eq!(call("target/installed", "shop"), "installed", "a folder may be called so");
        assert_eq!(call("bin/first", "shop"), "first");
        assert_eq!(call("target/first", "shop"), root.join("target/first").display().to_string());
    }
}
