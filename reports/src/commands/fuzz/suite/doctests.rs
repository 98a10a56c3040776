//! Rust's doctests: rustdoc builds a program for each on the host, and one script runs them all in the simulation.

use super::capture::{Call, Capture};
use super::kept::Kept;
use super::unit::Unit;
use anyhow::{Context, Result, ensure};
use scenarios::store::fingerprint;
use serde_json::json;
use sim::suite::Runner;
use sim::text::quoted;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// What the script of a capture does in place of a doctest: it keeps the program, and names that in rustdoc's output.
pub(super) const KEEP: &str = r#"if [ -n "${HOGWASH_DOCTESTS:-}" ]; then
  cp "$1" "$own/doctest"
  printf '@%s@' "${own##*/}" >>"$HOGWASH_DOCTESTS/output"
fi"#;
/// The most lines of the compiler's error.
const ERROR_LINES: usize = 12;

/// Adds a script to `capture` that stands in for rustdoc, and returns its path.
pub(super) fn rustdoc(capture: &Capture) -> Result<PathBuf> {
    let real = std::env::var_os("RUSTDOC").unwrap_or_else(|| "rustdoc".into());
    capture.add("rustdoc", &include_str!("rustdoc.sh").replace("REAL", &quoted(&real.to_string_lossy())))
}

/// Whether `call` was for a doctest.
pub(super) fn is_one(call: &Call) -> bool {
    call.kept.join("doctest").exists()
}

/// A doctest, as rustdoc reports it.
#[derive(Debug, PartialEq, Eq)]
struct Reported<'a> {
    name: &'a str,
    /// The call that has got its program, unless it is only compiled.
    call: Option<&'a str>,
    /// `ok`, `FAILED` or `ignored`. No call fails, so a test with one has failed only if it should panic.
    result: &'a str,
}

fn reported(output: &str) -> Vec<Reported<'_>> {
    let lines = output.lines().skip_while(|line| !line.starts_with("running ")).skip(1);
    let read = |line| {
        let (name, rest) = str::strip_prefix(line, "test ")?.rsplit_once(" ... ")?;
        let (call, result) = rest.strip_prefix('@').and_then(|rest| rest.split_once('@')).unzip();
        Some(Reported { name, call, result: result.unwrap_or(rest) })
    };
    lines.map_while(read).collect()
}

/// The line of the script for a doctest. `program` is the name of its file.
fn line(test: &Reported<'_>, program: usize, output: &str) -> String {
    let name = quoted(&json!(test.name).to_string());
    let command = match (test.call, test.result) {
        (Some(_), result) => format!("run {name} {program} {}", result != "ok"),
        (None, "ok") => format!("say {name} pass"),
        (None, "FAILED") => {
            let title = format!("---- {} stdout ----", test.name);
            let lines = output.lines().skip_while(|line| *line != title).skip(1).take(ERROR_LINES);
            let error =
                Vec::from_iter(lines.take_while(|line| !line.starts_with("---- ") && *line != "failures:"));
            let detail = quoted(&json!(error.join("\n")).to_string());
            format!("say {name} begin; say {name} fail {detail}")
        }
        (None, _) => format!("say {name} skip"),
    };
    format!("if is_wanted {}; then {command}; fi\n", quoted(test.name))
}

/// The doctests that rustdoc has reported in `folder`, if there are any. It takes their calls from `calls`.
fn unit(folder: &Path, calls: &mut Vec<Call>, built: &Path) -> Result<Option<Unit>> {
    let output = String::from_utf8_lossy(&std::fs::read(folder.join("output"))?).into_owned();
    let (tests, label) =
        (reported(&output), format!("{}-doc", std::fs::read_to_string(folder.join("crate"))?));
    let count =
        output.lines().find_map(|line| line.strip_prefix("running ")?.split(' ').next()?.parse().ok());
    ensure!(count.unwrap_or(0) == tests.len(), "rustdoc has counted other tests than it has named");
    let (mut script, mut files) = (include_str!("doctests.sh").to_owned(), BTreeMap::new());
    let mut first = None;
    for (number, test) in tests.iter().enumerate() {
        script.push_str(&line(test, number, &output));
        if let Some(at) =
            calls.iter().position(|call| test.call.is_some_and(|name| call.kept.ends_with(name)))
        {
            let call = calls.remove(at);
            files.insert(PathBuf::from(number.to_string()), call.kept.join("doctest"));
            first.get_or_insert(call);
        }
    }
    if tests.is_empty() {
        return Ok(None);
    }
    std::fs::write(folder.join("script"), script)?;
    files.insert("doctests.sh".into(), folder.join("script"));
    let builds = built.join(fingerprint("built", &label));
    let kept = Kept::files(&files, &builds)?;
    let words = vec!["sh".to_owned(), builds.join("doctests.sh").display().to_string()];
    let mut unit = Unit::of(words);
    (unit.label, unit.runner) = (label, Runner::Facts);
    unit.use_copy(1, kept.path.join("doctests.sh"), kept);
    first.iter().for_each(|call| unit.start_as_cargo(call));
    Ok(Some(unit))
}

/// A unit for each crate with doctests. `calls` are those for doctests.
pub(super) fn units(capture: &Capture, mut calls: Vec<Call>, built: &Path) -> Result<Vec<Unit>> {
    let mut units = Vec::new();
    for folder in capture.entries()?.iter().filter(|entry| entry.join("crate").exists()) {
        units.extend(unit(folder, &mut calls, built).context("the doctests cannot be kept")?);
    }
    ensure!(
        calls.is_empty(),
        "hogwash can't tell this rustdoc's doctests apart; `cargo test --tests` leaves them out"
    );
    units.sort_by(|one, other| one.label.cmp(&other.label));
    Ok(units)
}
