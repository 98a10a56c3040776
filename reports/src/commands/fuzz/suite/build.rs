//! Lets Go and Cargo build the tests on the host, and takes the programs that they would start.

use super::capture::{Call, Capture};
use super::doctests;
use super::kept::Kept;
use super::unit::Unit;
use anyhow::{Result, ensure};
use scenarios::store::fingerprint;
use sim::text::quoted;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The unit of Go's command `words` for the package `label`. Go removes its binary, so it runs a copy of `program` in `built`.
pub(super) fn go_unit(mut words: Vec<String>, program: &Path, label: &str, built: &Path) -> Result<Unit> {
    let (builds, name) =
        (built.join(fingerprint("built", label)), words[0].rsplit('/').next().unwrap_or_default().to_owned());
    let kept = Kept::files(&[(PathBuf::from(&name), program.to_owned())].into(), &builds)?;
    words[0] = kept.path.join(&name).display().to_string();
    let mut unit = Unit::of(words);
    unit.words[0] = builds.join(&name).display().to_string();
    unit.use_copy(0, kept.path.join(&name), kept);
    Ok(unit)
}

/// The unit of Cargo's command `words`. It runs a copy, since the next build replaces the binary.
pub(super) fn cargo_unit(words: Vec<String>) -> Result<Unit> {
    let kept = Kept::beside(Path::new(&words[0]))?;
    let mut unit = Unit::of(words);
    unit.use_copy(0, kept.path.clone(), kept);
    Ok(unit)
}

/// What a build tool answers to `question`, unless that fails.
fn ask(question: &mut Command) -> Option<String> {
    let output = question.output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// The test binaries of `go test`, whose verb is at `verb`.
pub(super) fn go(command: &[String], verb: usize, built: &Path) -> Result<Vec<Unit>> {
    let is_flag = |word: &String, name: &str| {
        word.starts_with('-') && word.trim_start_matches('-').split('=').next() == Some(name)
    };
    let defaults = ask(Command::new(&command[0]).args(["env", "GOFLAGS"])).unwrap_or_default();
    let defaults =
        Vec::from_iter(defaults.split_whitespace().map(|word| word.trim_matches(['"', '\'']).to_owned()));
    ensure!(
        !command.iter().chain(&defaults).any(|word| is_flag(word, "exec")),
        "hogwash needs the flag `-exec` of `go test` for itself"
    );
    let capture = Capture::new("test", r#"ln "$1" "$own/program" 2>/dev/null || cp "$1" "$own/program""#)?;
    // `-C` must be the first flag. Without `-count`, Go would take results from its cache.
    let first = command.get(verb + 1).filter(|word| is_flag(word, "C"));
    let at = (verb + 1 + first.map_or(0, |word| if word.contains('=') { 1 } else { 2 })).min(command.len());
    let count = defaults.iter().rfind(|word| is_flag(word, "count")).map_or("-count=1", String::as_str);
    let ours = [count.to_owned(), format!("-exec={}", quoted(&capture.script))];
    let unit = |call: Call| {
        let label = call.label();
        let mut unit = go_unit(call.words.clone(), &call.kept.join("program"), &label, built)?;
        unit.start_as(&call);
        unit.label = label;
        Ok(unit)
    };
    capture.calls(&[&command[..at], &ours, &command[at..]].concat(), &[])?.into_iter().map(unit).collect()
}

/// Cargo's flags that make `script` its runner. They refuse a runner of the project, which tests would do without.
fn runner_flags(cargo: &[String], script: &str) -> Result<Vec<String>> {
    let (key, script) = ("target.x86_64-unknown-linux-gnu.runner", serde_json::json!([script]));
    let mut question = Command::new(&cargo[0]);
    question.args(&cargo[1..]).args(["-Zunstable-options", "config", "get", "--format=json-value", key]);
    let own = ask(question.env("RUSTC_BOOTSTRAP", "1")).unwrap_or_default();
    let words = Vec::from_iter(own.split([' ', '\n', '"', ',', '[', ']']).filter(|word| !word.is_empty()));
    ensure!(
        words == ["env"] || words.first().is_none_or(|word| word.ends_with("hogwash")),
        "hogwash can't start tests through Cargo's runner `{}`; to do without it, set CARGO_TARGET_X86_64_UNKNOWN_LINUX_GNU_RUNNER=env",
        words.join(" ")
    );
    // Cargo itself refuses a second runner for a `cfg`, unless there is one for the triple. No project spells a `cfg` like this.
    let gnu = if words.is_empty() { "target.'cfg(all(all(), target_os = \"linux\"))'.runner" } else { key };
    Ok(Vec::from([gnu, &key.replace("gnu", "musl")].map(|key| format!("--config={key}={script}"))))
}

/// The test binaries and the doctests of `cargo test`, whose verb is at `verb`.
pub(super) fn cargo(command: &[String], verb: usize, built: &Path) -> Result<Vec<Unit>> {
    let capture = Capture::new("test", doctests::KEEP)?;
    let ours = runner_flags(&command[..verb], &capture.script)?;
    let (words, rustdoc) =
        ([&command[..=verb], &ours, &command[verb + 1..]].concat(), doctests::rustdoc(&capture)?);
    let (of_doctests, calls): (Vec<_>, Vec<_>) =
        capture.calls(&words, &[("RUSTDOC", rustdoc.as_path())])?.into_iter().partition(doctests::is_one);
    let unit = |call: &Call| {
        let file = call.folder.join(&call.words[0]);
        let words = [file.display().to_string()].into_iter().chain(call.words[1..].iter().cloned());
        let mut unit = cargo_unit(words.collect())?;
        // Without its hash.
        unit.label.truncate(unit.label.rfind('-').unwrap_or(unit.label.len()));
        unit.start_as_cargo(call);
        Ok(unit)
    };
    let mut units = calls.iter().map(unit).collect::<Result<Vec<_>>>()?;
    units.extend(doctests::units(&capture, of_doctests, built)?);
    Ok(units)
}
