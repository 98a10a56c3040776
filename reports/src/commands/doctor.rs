//! `hogwash doctor`: what this host can run, what the repository here needs, and what to do about the rest.

#[cfg_attr(hogwash_lean, path = "../lean/repository.rs")]
mod repository;

use crate::exit::Exit;
use crate::program::Program;
use images::Engine;
use programs::known_products::Product;
use serde_json::json;
use sim::text::harmless;
use std::env::consts::{ARCH, OS};
use std::io::Read as _;
use std::process::{Command, Stdio};
use std::time::Duration;

/// The first Linux with syscall user dispatch.
const KERNEL_MIN: (u32, u32) = (5, 11);
/// An engine gets ten seconds to answer.
const ENGINE_POLLS: u32 = 200;
const ENGINE_POLL: Duration = Duration::from_millis(50);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Ok,
    /// Only some systems need it.
    Warning,
    /// No unmodified program can run.
    Error,
}

impl State {
    fn word(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Warning => "warning",
            Self::Error => "error",
        }
    }
}

/// One requirement, and how this host meets it.
#[derive(Debug)]
struct Check {
    name: &'static str,
    state: State,
    /// What was found, and unless that is fine, what to do.
    text: String,
}

impl Check {
    /// A check that has the state `otherwise` if `result` is an error.
    fn new(name: &'static str, otherwise: State, result: Result<String, String>) -> Self {
        let (state, text) = result.map_or_else(|text| (otherwise, text), |text| (State::Ok, text));
        Self { name, state, text }
    }
}

pub(crate) fn print_seccomp() -> Exit {
    print!("{}", include_str!("seccomp.json"));
    Exit::Success
}

pub(crate) fn doctor(program: &Program) -> Exit {
    let checks = checks();
    let of_repository = repository::checks(program);
    let all = checks
        .iter()
        .map(|check| ("host", check))
        .chain(of_repository.iter().map(|check| ("repository", check)));
    for (kind, Check { name, state, text }) in all {
        if program.json() {
            println!("{}", json!({"v": 1, "type": kind, "check": name, "state": state.word(), "text": text}));
        } else if *state != State::Ok || !program.common.quiet {
            println!(
                "{:<8} {name:<11} {}",
                state.word(),
                harmless(text).replace('\n', &format!("\n{:21}", ""))
            );
        }
    }
    if checks.iter().any(|check| check.state == State::Error) { Exit::NothingRan } else { Exit::Success }
}

fn checks() -> Vec<Check> {
    let supported = programs::supported().map_err(|refusal| refusal.to_string());
    if (OS, ARCH) != ("linux", "x86_64") {
        return vec![Check::new("host", State::Error, supported.map(|()| format!("{OS} on {ARCH}")))];
    }
    let release = std::fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    let mut checks = vec![
        Check::new("kernel", State::Error, kernel(release.trim())),
        Check::new("programs", State::Error, supported.and_then(|()| trial())),
        Check::new("namespaces", State::Warning, Ok("container images need none".to_owned())),
        Check::new("engine", State::Warning, engine()),
    ];
    checks.extend(Product::all().map(|product| Check::new(product.name(), State::Warning, package(product))));
    checks
}

fn kernel(release: &str) -> Result<String, String> {
    let mut numbers = release.split(|letter: char| !letter.is_ascii_digit()).map(str::parse::<u32>);
    let (Some(Ok(major)), Some(Ok(minor))) = (numbers.next(), numbers.next()) else {
        return Err("/proc/sys/kernel/osrelease has no version: mount /proc".to_owned());
    };
    if (major, minor) < KERNEL_MIN {
        return Err(format!("Linux {release} is too old: use {}.{} or later", KERNEL_MIN.0, KERNEL_MIN.1));
    }
    Ok(format!("Linux {release} on {ARCH}"))
}

/// Runs a shell that starts a process in a simulation. This also meets limits that no single system call shows.
fn trial() -> Result<String, String> {
    let command = ["/bin/sh", "-c", "(exit 0) && exit 7"].map(str::to_owned).into();
    let shell = programs::Program { command, ..programs::Program::default() };
    let run = async { programs::run(shell, vec!["doctor".to_owned()], 0, |_| {}).await };
    match sim::world::block_on(0, run).map_err(|refusal| refusal.to_string())? {
        programs::End::Exited(7) => Ok("a shell ran in the simulation".to_owned()),
        end => Err(format!(
            "a shell failed in the simulation ({end:?}): use a host without emulation or sandbox"
        )),
    }
}

/// The first engine that answers.
fn engine() -> Result<String, String> {
    let engines = Engine::present().map_err(|error| error.to_string())?;
    let Some(first) = engines.first() else {
        return Err("none is set up: to use its images and builds, install podman or start Docker".to_owned());
    };
    let answer = |engine: &Engine| Some(format!("{} {}", engine.name(), engine_version(*engine).ok()??));
    let failure =
        || format!("`{} version` fails: start the engine, and allow this user to use it", first.name());
    engines.iter().find_map(answer).ok_or_else(failure)
}

/// The version of what does the engine's work; `None` if it fails or doesn't answer.
#[expect(clippy::disallowed_methods, reason = "waits for a process of the host")]
fn engine_version(engine: Engine) -> std::io::Result<Option<String>> {
    let template = if engine == Engine::Docker { "{{.Server.Version}}" } else { "{{.Client.Version}}" };
    let mut command = Command::new(engine.name());
    command.args(["version", "--format", template]).stdin(Stdio::null()).stderr(Stdio::null());
    let mut child = command.stdout(Stdio::piped()).spawn()?;
    for _ in 0..ENGINE_POLLS {
        if let Some(status) = child.try_wait()? {
            let mut version = String::new();
            child.stdout.take().map(|mut output| output.read_to_string(&mut version)).transpose()?;
            return Ok(status.success().then(|| version.trim().to_owned()));
        }
        std::thread::sleep(ENGINE_POLL);
    }
    child.kill()?;
    child.wait().map(|_| None)
}

fn package(product: &Product) -> Result<String, String> {
    if product.is_installed() {
        return Ok("installed".to_owned());
    }
    let source = product
        .package_source
        .map_or_else(|| format!("`apt-get install {}`", product.package), str::to_owned);
    Err(format!("not installed, so it runs only from its image: {source}"))
}

#[cfg(test)]
mod tests {
    use super::kernel;

    #[test]
    fn kernels_are_compared_by_their_numbers() {
        for new in ["5.11.0", "5.15.167.4-microsoft-standard-WSL2", "6.1-rc1", "10.0"] {
            assert!(kernel(new).is_ok(), "{new}");
        }
        for old in ["5.10.0-33-amd64", "5.4.0", "4.19.128"] {
            assert!(kernel(old).unwrap_err().contains("use 5.11 or later"), "{old}");
        }
        assert!(kernel("").unwrap_err().contains("mount /proc"));
    }
}
