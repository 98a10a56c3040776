//! Reads the `build` of a service for an engine.

use super::yaml::{entries, items, text, texts};
use crate::variables::Variables;
use images::{Build, Dockerfile};
use std::path::{Path, PathBuf};
use yaml_serde::Value;

/// The build with the keys `build`, whose secrets `document` defines.
pub(super) fn read(build: &Value, document: &Value) -> Build {
    let get = |key: &str| build.get(key).and_then(text).filter(|value| !value.is_empty());
    let folder = PathBuf::from(get("x-folder").unwrap_or_default());
    let context = get("context").map_or(folder.clone(), PathBuf::from);
    let file = get("dockerfile").unwrap_or_else(|| "Dockerfile".to_owned());
    let is_url = |place: &str| place.contains("://") || place.starts_with("git@");
    let file = if is_url(&context.to_string_lossy()) { file.into() } else { context.join(file) };
    let place = |(name, place): (String, String)| {
        (name, if is_url(&place) { place } else { Path::new(&folder).join(place).display().to_string() })
    };
    let secret = |entry: &Value| {
        let name = text(entry.get("source").unwrap_or(entry))?;
        let (id, defined) =
            (entry.get("target").and_then(text).unwrap_or(name.clone()), document.get("secrets")?.get(name)?);
        let of = |key: &str, option: &str| Some(format!("id={id},{option}={}", text(defined.get(key)?)?));
        of("file", "src").or_else(|| of("environment", "env"))
    };
    Build {
        dockerfile: get("dockerfile_inline").map_or(Dockerfile::File(file), Dockerfile::Text),
        context,
        target: get("target"),
        arguments: table(build.get("args")),
        contexts: table(build.get("additional_contexts")).into_iter().map(place).collect(),
        secrets: items(build.get("secrets")).iter().filter_map(secret).collect(),
        network: get("network"),
    }
}

/// A table, or a list of `NAME=value`.
fn table(value: Option<&Value>) -> Variables {
    let listed = value.filter(|value| value.is_sequence()).map(texts).unwrap_or_default();
    let listed = listed
        .iter()
        .filter_map(|line| line.split_once('='))
        .map(|(name, value)| (name.to_owned(), value.to_owned()));
    entries(value).filter_map(|(name, value)| Some((name, text(value)?))).chain(listed).collect()
}
