//! hogwash in place of a test binary: as `go test -exec`, or as Cargo's runner. It prints and writes what the binary would.

use super::results::{Results, Row};
use super::unit::Unit;
use super::{Suites, build, project};
use crate::cli::{Cli, Verb};
use crate::exit::Exit;
use crate::run::witness::lock;
use anyhow::{Context, Result};
use scenarios::store::{DEFAULT_STORE, fingerprint};
use scenarios::suite::{Status, Trial};
use sim::history::NodeIndex;
use sim::inspect::{Files, Inspection, Then};
use sim::suite::Runner;
use sim::world::{self, Limits};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::{Arc, Mutex};

/// The build tool that has started hogwash.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Host {
    Go,
    Cargo,
}

/// Keeps the runs in the user's cache if a build tool has started hogwash, since that starts it in a package's sources.
pub(crate) fn move_store(mut cli: Cli) -> Cli {
    if let Some(Verb::Fuzz(arguments)) = &cli.verb
        && Host::of(&arguments.program).is_some()
        && cli.common.store == Path::new(DEFAULT_STORE)
    {
        let package = fingerprint("package", &std::env::current_dir().unwrap_or_default().to_string_lossy());
        cli.common.store =
            images::user_cache().unwrap_or_else(std::env::temp_dir).join("tests").join(package);
    }
    cli
}

/// Runs `command` on the host, if it only asks a test binary for the names of its tests.
pub(super) fn list(command: &[String], units: &[Unit]) -> Option<Result<Exit>> {
    let is_binary = matches!(units, [Unit { runner: Runner::Go | Runner::Libtest, .. }]);
    (is_binary && command.iter().any(|word| word == "--list" || word.starts_with("-test.list"))).then(|| {
        let status = std::process::Command::new(&command[0]).args(&command[1..]).status()?;
        Ok(if status.success() { Exit::Success } else { Exit::Usage })
    })
}

impl Host {
    /// The tool that has given hogwash `command`, if one has.
    pub(super) fn of(command: &[String]) -> Option<Self> {
        let is_of_cargo = std::env::var_os("CARGO_MANIFEST_DIR").is_some();
        match command.first()? {
            _ if command.iter().any(|word| word == "-test.paniconexit0") => Some(Self::Go),
            // Cargo ends the name of a test binary with a hash, in whichever folder its release builds it.
            program => {
                let (_, hash) = program.rsplit_once('-')?;
                let is_hash = hash.len() == 16 && hash.bytes().all(|digit| digit.is_ascii_hexdigit());
                (is_of_cargo && is_hash).then_some(Self::Cargo)
            }
        }
    }

    pub(super) fn unit(self, command: &[String], built: &Path) -> Result<Unit> {
        let words = project::portable(command);
        if self == Self::Go {
            return build::go_unit(words, Path::new(&command[0]), ".", built);
        }
        let mut unit = build::cargo_unit(words)?;
        unit.take_of_cargo(
            std::env::vars_os()
                .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok())),
        );
        Ok(unit)
    }

    /// Prints the output of the first seed with the verdicts of all, and writes that seed's profiles.
    pub(super) fn report(self, suites: &Suites<'_>, results: &Results<'_>) -> Result<()> {
        let first = results.all.first().and_then(|(_, examined)| examined.first.as_deref());
        let (output, words) = (first.map_or(&[][..], |first| &first.output), &suites.arguments.program);
        let lines = match self {
            Self::Go => of_go(
                results,
                output,
                words.iter().any(|word| word.starts_with("-test.v") && !word.ends_with("=false")),
            ),
            Self::Cargo => {
                of_cargo(results, output, words.iter().any(|word| word.replace('-', "") == "nocapture"))
            }
        };
        // Go's marker of its own lines must stay.
        let is_framed = words.iter().any(|word| word == "-test.v=test2json");
        for line in lines {
            let is_own = line.starts_with("=== ")
                || line.trim_start().starts_with("--- ")
                || matches!(line.as_str(), "PASS" | "FAIL");
            println!("{}{line}", if is_framed && is_own { "\x16" } else { "" });
        }
        first.map_or(Ok(()), |first| write_profiles(suites, first))
    }
}

fn told(results: &Results<'_>, row: &Row<'_>) -> Vec<String> {
    row.lines.iter().cloned().chain([results.headline(row)]).map(|line| format!("    {line}")).collect()
}

/// What a test binary of Go prints. A test has failed if it has on any seed, or one of its subtests has.
fn of_go(results: &Results<'_>, output: &[String], is_verbose: bool) -> Vec<String> {
    let (mut lines, mut left) = (Vec::new(), Vec::from_iter(results.failures()));
    for line in output {
        let end =
            line.trim_start().strip_prefix("--- ").and_then(|rest| rest.split_once(": ")?.1.split_once(' '));
        let has_failed = |name: &str| {
            results.failures().any(|row| row.name == name || Runner::Go.is_below(row.name, name))
        };
        // A test that only fails in known ways mustn't fail the package.
        let is_known = |name: &str| line.trim_start().starts_with("--- FAIL") && !has_failed(name);
        match end.filter(|(name, _)| is_verbose && (has_failed(name) || is_known(name))) {
            Some((name, time)) if is_known(name) => lines.push(format!("--- SKIP: {name} {time}")),
            Some((name, time)) => {
                lines.push(format!("=== NAME  {name}"));
                lines.extend(left.extract_if(.., |row| row.name == name).flat_map(|row| told(results, row)));
                lines.push(format!("--- FAIL: {name} {time}"));
            }
            None if matches!(line.as_str(), "PASS" | "FAIL") => {}
            None if is_verbose || line.starts_with("coverage: ") || line.starts_with("testing: warning") => {
                lines.push(line.clone())
            }
            None => {}
        }
    }
    for row in left {
        let end = Vec::from_iter((!row.name.is_empty()).then(|| format!("--- FAIL: {} (0.00s)", row.name)));
        let begin = Vec::from_iter(end.iter().map(|_| format!("=== RUN   {}", row.name)));
        lines.extend(if is_verbose {
            [begin, told(results, row), end].concat()
        } else {
            [end, told(results, row)].concat()
        });
    }
    lines.extend(results.summary());
    lines.push(if results.exit() == Exit::Success { "PASS" } else { "FAIL" }.to_owned());
    lines
}

/// What a test binary of Rust prints.
fn of_cargo(results: &Results<'_>, output: &[String], shows_output: bool) -> Vec<String> {
    let mut lines =
        vec![String::new(), format!("running {}", sim::text::counted(results.rows.len(), "test"))];
    lines.extend(output.iter().filter(|_| shows_output).cloned());
    let word = |row: &Row<'_>| match row.status {
        _ if row.fails() => "FAILED",
        Status::Passed => "ok",
        _ => "ignored",
    };
    lines.extend(results.rows.iter().map(|row| format!("test {} ... {}", row.name, word(row))));
    let [passed, failed, ignored] =
        ["ok", "FAILED", "ignored"].map(|own| results.rows.iter().filter(|row| word(row) == own).count());
    if failed > 0 {
        lines.push("\nfailures:\n".to_owned());
        lines.extend(
            results
                .failures()
                .map(|row| format!("---- {} stdout ----\n{}\n", row.name, told(results, row).join("\n"))),
        );
        lines.push("failures:".to_owned());
        lines.extend(results.failures().map(|row| format!("    {}", row.name)));
    }
    let verdict = if results.exit() == Exit::Success { "ok" } else { "FAILED" };
    lines.push(format!("\n{}", results.summary().join("\n")));
    lines.push(format!("test result: {verdict}. {passed} passed; {failed} failed; {ignored} ignored; 0 measured; 0 filtered out\n"));
    lines
}

/// Repeats `trial`, and copies the profiles that its program has written to the host.
fn write_profiles(suites: &Suites<'_>, trial: &Trial) -> Result<()> {
    let wanted = &suites.units[0].results;
    if wanted.is_empty() || trial.digest.is_empty() || crate::interrupt::has_come() {
        return Ok(());
    }
    let (found, node) = (Arc::<Mutex<Option<Files>>>::default(), trial.plan.nodes[0].name.clone());
    let kept = found.clone();
    let visitor = move || {
        let mut files = sim::inspect::files(NodeIndex(0));
        programs::inspect::update(&node, &mut files);
        *lock(&kept) = Some(files);
        Then::Stop
    };
    let inspection = Inspection { visit: Some((trial.ended_ns, Box::new(visitor))), ..Inspection::default() };
    world::run_inspected(
        &trial.plan,
        suites.program.stack.clone(),
        Vec::new(),
        Limits::default(),
        inspection,
    )?;
    for (path, file) in lock(&found).iter().flat_map(|files| &files.by_path) {
        let Some(host) =
            wanted.iter().find_map(|(inside, host)| Some(format!("{host}{}", path.strip_prefix(inside)?)))
        else {
            continue;
        };
        let write = || {
            Path::new(&host).parent().map_or(Ok(()), std::fs::create_dir_all)?;
            let new = std::fs::File::create(&host)?;
            file.pieces.iter().try_for_each(|(at, piece)| new.write_all_at(piece, *at))?;
            new.set_len(file.status.length)
        };
        write().with_context(|| format!("`{host}` cannot be written"))?;
    }
    Ok(())
}
