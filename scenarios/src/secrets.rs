//! Reads the table `secrets` of scenarios and plans, and finds the values on this host.
#![expect(clippy::disallowed_methods, reason = "secrets are the host's")]

use crate::dump::DumpFile;
use crate::env_file::{self, Variables};
use crate::section::Section;
use crate::value;
use base64::Engine;
use serde::Deserialize;
use sim::secrets::{Dump, Mask, Secret, Secrets, Value, references};
use std::sync::Arc;
use toml::Spanned;

/// Maximum length of a file with secrets.
const FILE_BYTES_MAX: u64 = 1 << 20;
/// The same for a manifest, which has other objects too.
const MANIFEST_BYTES_MAX: u64 = 64 << 20;

/// The secrets that a file declares, with the values that this host has.
pub(crate) fn read(root: &Section<'_>) -> Secrets {
    let Some(all) = root.section("secrets", "the secrets") else { return Secrets::new() };
    let one = |name: &str, value| {
        let section = all.table_of(name, value, "a secret")?;
        let text = |key| section.get(key, value::text).map(Spanned::into_inner);
        let path = |key| text(key).map(|path| section.log.path_of(&path));
        let flag = |value: &toml::de::DeValue<'_>| {
            value.as_bool().ok_or_else(|| value::Wrong::expected("`true` or `false`"))
        };
        let dump = path("dump");
        let secret = Secret {
            contents: dump.as_deref().and_then(read_dump),
            dump,
            file: path("file"),
            env_file: path("env-file"),
            manifest: path("manifest"),
            variable: text("variable"),
            raw: section.get("raw", flag).is_some_and(Spanned::into_inner),
            password: section.get("password", flag).is_some_and(Spanned::into_inner),
            with: section.section("with", "its variables").map(|with| variables(&with)).unwrap_or_default(),
            check: text("check"),
            value: None,
        };
        section.finish();
        Some((name.to_owned(), secret))
    };
    let mut secrets = all.entries().filter_map(|(name, value)| one(name.get_ref(), value)).collect();
    find_values(&mut secrets);
    secrets
}

/// `secrets`, and those that only `settings` name. Each of these is the variable of its name.
pub(crate) fn with_referenced(secrets: &Secrets, settings: &[(String, String)]) -> Secrets {
    let names = settings.iter().flat_map(|(_, value)| references(value)).map(|(_, name)| name);
    let mut all = Secrets::from_iter(names.map(|name| (name.to_owned(), Secret::default())));
    find_values(&mut all);
    all.extend(secrets.clone());
    all
}

/// A run refuses to start without it.
pub(crate) fn read_dump(path: &str) -> Option<Arc<Dump>> {
    DumpFile::read(path.as_ref()).ok()?.secret.contents
}

fn check(secret: &Secret) -> Option<String> {
    secret.contents.as_deref().map(Dump::check).or_else(|| secret.value.as_ref().map(Value::check))
}

fn variables(section: &Section<'_>) -> Variables {
    let text = |value: &toml::de::DeValue<'_>| {
        value.as_str().map(str::to_owned).ok_or_else(|| value::Wrong::expected("text in quotes"))
    };
    let one = |name: &str| Some((name.to_owned(), section.get(name, text)?.into_inner()));
    section.entries().filter_map(|(name, _)| one(name.get_ref())).collect()
}

/// Finds the values, those that others use first.
pub(crate) fn find_values(secrets: &mut Secrets) {
    loop {
        let (mask, mut is_done) = (Mask::of(secrets), true);
        for (name, secret) in
            secrets.iter_mut().filter(|(_, secret)| secret.value.is_none() && secret.dump.is_none())
        {
            secret.value = value_of(name, secret, &mask).map(Value::new);
            is_done &= secret.value.is_none();
        }
        if is_done {
            return;
        }
    }
}

fn value_of(name: &str, secret: &Secret, mask: &Mask) -> Option<String> {
    if let Some(file) = &secret.file {
        return text_of(file).map(|text| text.trim_end().to_owned());
    }
    let variable = secret.variable.as_deref().unwrap_or(name);
    if let Some(file) = &secret.manifest {
        return in_manifest(&read_text(file, MANIFEST_BYTES_MAX)?, variable);
    }
    let outer = |name: &str| secret.with.get(name).map(|text| mask.reveal(text));
    let entry = secret.env_file.as_deref().and_then(text_of).and_then(|text| {
        let entries = if secret.raw {
            Ok(env_file::parse_raw(&text, &outer))
        } else {
            env_file::parse(&text, &outer, &Variables::new())
        };
        entries.ok()?.remove(variable)
    });
    let is_ready =
        secret.with.values().flat_map(|text| references(text)).all(|(reference, _)| mask.knows(reference));
    match entry {
        Some(entry) => entry.value.ok().filter(|_| is_ready),
        None => std::env::var(variable).ok(),
    }
}

/// The value of `SECRET/KEY` in the Kubernetes manifest `text`.
fn in_manifest(text: &str, variable: &str) -> Option<String> {
    let (name, key) = variable.split_once('/')?;
    let documents = yaml_serde::Deserializer::from_str(text);
    let documents = documents.map_while(|document| serde_json::Value::deserialize(document).ok());
    let mut objects =
        documents.flat_map(|document| document["items"].as_array().cloned().unwrap_or(vec![document]));
    let secret = objects.find(|object| object["kind"] == "Secret" && object["metadata"]["name"] == name)?;
    let plain = Some(&secret["stringData"][key]).filter(|value| !value.is_null());
    let value = plain.map(|value| value.as_str().map_or(value.to_string(), str::to_owned)).or_else(|| {
        let encoded = secret["data"][key].as_str()?.replace(char::is_whitespace, "");
        String::from_utf8(base64::engine::general_purpose::STANDARD.decode(encoded).ok()?).ok()
    })?;
    Some(value.trim_end().to_owned())
}

fn text_of(path: &str) -> Option<String> {
    read_text(path, FILE_BYTES_MAX)
}

fn read_text(path: &str, bytes_most: u64) -> Option<String> {
    std::fs::metadata(path).ok().filter(|file| file.is_file() && file.len() <= bytes_most)?;
    Some(sim::encoding::lines(&std::fs::read(path).ok()?))
}

/// `secrets` with the checks of their present values.
pub(crate) fn checked(secrets: &Secrets) -> Secrets {
    let checked = |secret: &Secret| Secret { check: check(secret), ..secret.clone() };
    secrets.iter().map(|(name, secret)| (name.clone(), checked(secret))).collect()
}

/// The secrets whose values aren't those with which their plan was made: name, value now, value then.
#[cfg(not(live))]
pub(crate) fn changed(secrets: &Secrets) -> Vec<(&'static str, String, String)> {
    let change = |(name, secret): (&String, &Secret)| {
        let (now, then) = (check(secret), secret.check.as_ref()?);
        let state = now.as_ref().map_or("no value".to_owned(), |now| format!("another value (check {now})"));
        (now.as_ref() != Some(then))
            .then(|| ("secret", format!("{} has {state}", secret.source(name)), format!("check {then}")))
    };
    secrets.iter().filter_map(change).collect()
}
