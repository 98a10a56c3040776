//! Lets Go and Cargo build the tests on the host, and takes the programs that they would start.

use super::capture::{Call, Capture};
use super::doctests;
use super::kept::Kept;
use super::unit::Unit;
use anyhow::{Result, ensure};
use scenarios::store::fingerprint;
use sim::text::quoted;
use std::path::{Path, PathBuf};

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
    let unit = |call: Call| {
        let label = call.label();
        let mut unit = go_unit(call.words.clone(), &call.kept.join("program"), &label, built)?;
        unit.start_as(&call);
        unit.label = label;
        Ok(unit)
    };
    capture.calls(&[&command[..at], &ours, &command[at..]].concat(), &[])?.into_iter().map(unit).collect()
}

/// The test binaries and the doctests of `cargo test`, whose verb is at `verb`.
pub(super) fn cargo(command: &[String], verb: usize, built: &Path) -> Result<Vec<Unit>> {
    let capture = Capture::new("test", doctests::KEEP)?;
    let runner = serde_json::json!([capture.script]);
    // A runner for the host's triple would win against one for a `cfg`.
    let ours =
        ["gnu", "musl"].map(|libc| format!("--config=target.x86_64-unknown-linux-{libc}.runner={runner}"));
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
