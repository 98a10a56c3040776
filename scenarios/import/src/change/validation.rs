//! Lets the platform's own tool read a changed description. hogwash's rules are only a part of its rules.

use super::{Declared, Description};
use crate::files::read_text;
use crate::kubernetes::release::has_schema;
use crate::model::{Document, Ruling};
use judge::change::{Objection, Rule};
use serde_json::Value;
use std::process::{Command, Output, Stdio};

/// The ways to call Compose. It needs no daemon to read a file.
const COMPOSE: [&[&str]; 2] = [&["docker", "compose"], &["docker-compose"]];

fn call(tool: &[&str], add: impl FnOnce(&mut Command) -> &mut Command) -> Option<Output> {
    add(Command::new(tool[0]).args(&tool[1..])).stdin(Stdio::null()).output().ok()
}

/// The installed Compose, unless it is the first version, which has another format.
fn compose() -> Option<&'static [&'static str]> {
    COMPOSE.into_iter().find(|tool| {
        let version = call(tool, |command| command.args(["version", "--short"]));
        version.is_some_and(|output| output.status.success() && !output.stdout.starts_with(b"1."))
    })
}

/// Why `tool` refuses the files of `version`.
fn refusal(tool: &[&str], version: &Declared) -> Option<String> {
    let output = call(tool, |command| {
        version
            .files
            .iter()
            .fold(command, |command, file| command.arg("--file").arg(file))
            .args(["config", "--quiet"])
    })?;
    let said =
        String::from_utf8_lossy(&output.stderr).replace(&format!("{}/", version.folder().display()), "");
    let errors =
        said.lines().map(str::trim).filter(|line| !line.is_empty() && !line.contains("level=warning"));
    (!output.status.success()).then(|| sim::text::harmless(&Vec::from_iter(errors).join(" ")))
}

fn has_same_fields(old: &Value, new: &Value) -> bool {
    match (old, new) {
        (Value::Object(old), Value::Object(new)) => {
            old.len() == new.len()
                && old.iter().all(|(key, old)| new.get(key).is_some_and(|new| has_same_fields(old, new)))
        }
        (Value::Array(old), Value::Array(new)) => {
            old.len() == new.len() && old.iter().zip(new).all(|(old, new)| has_same_fields(old, new))
        }
        _ => {
            [old, new].iter().all(|value| !value.is_object() && !value.is_array())
                && old.is_null() == new.is_null()
        }
    }
}

/// Adds to `ruling` what the platform has against the new files, or that nothing could ask it.
pub(super) fn validate([old, new]: [&Description; 2], ruling: &mut Ruling) {
    let [before, now] = [old, new].map(|version| &version.declared);
    if new.objects.is_some() {
        let is_known = |one: &Document| {
            before.documents.iter().any(|own| (&own.value, &own.as_sent) == (&one.value, &one.as_sent))
        };
        // The schemas don't say which fields are required, so they vouch only for new values.
        let has_only_new_values = |one: &Document| {
            before
                .documents
                .iter()
                .any(|own| own.title == one.title && has_same_fields(&own.value, &one.value))
        };
        let is_checked =
            now.documents.iter().all(|one| is_known(one) || has_schema(one) && has_only_new_values(one));
        ruling.unvalidated = (!is_checked).then(|| "kubectl apply --dry-run=server".to_owned());
        return;
    }
    let texts = |version: &Declared| Vec::from_iter(version.files.iter().map(|file| read_text(file).ok()));
    if texts(before) == texts(now) {
        return;
    }
    let tool = compose();
    let why = tool.and_then(|tool| refusal(tool, now));
    // What it refuses in both versions, such as a variable that only production has, hides all else.
    if tool.is_none_or(|tool| why.is_some() && refusal(tool, before).is_some()) {
        ruling.unvalidated = Some("docker compose config".to_owned());
    } else if let Some(why) = why {
        let subject = now.path.file_name().unwrap_or_default().to_string_lossy();
        ruling.objections.insert(Objection::new(
            Rule::Refused,
            subject,
            format!("`docker compose config` says: {why}"),
        ));
    }
}
