//! Strategic merge patches, with one document for each object.

use crate::objects::{Objects, Workload};
use serde_json::{Map, Value};
use std::fmt;

/// Longer tables get a line for each key.
const LINE_LETTERS_MAX: usize = 64;

/// Changes of manifests.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Patch(Vec<Document>);

/// The change of one object.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Document {
    head: String,
    is_new: bool,
    /// What a team must know to apply it.
    remarks: Vec<String>,
    body: Value,
}

impl Document {
    /// The change of the object with this API version, kind, namespace and name.
    pub(crate) fn new(objects: &Objects, [version, kind, namespace, name]: [&str; 4], body: Value) -> Self {
        let (namespace, name) = objects.before_overlay(kind, namespace, name);
        let namespace = if ["", "default"].contains(&namespace) {
            String::new()
        } else {
            format!(", namespace: {namespace}")
        };
        let head = format!("apiVersion: {version}\nkind: {kind}\nmetadata: {{name: {name}{namespace}}}\n");
        Self { head, is_new: false, remarks: Vec::new(), body }
    }

    pub(crate) fn of_workload(objects: &Objects, workload: &Workload, spec: Value) -> Self {
        let (version, kind) = workload.declared_as();
        let body = Value::Object(Map::from_iter([("spec".to_owned(), spec)]));
        Self::new(objects, [version, kind, &workload.namespace, &workload.name], body)
    }

    /// The same for an object that the manifests lack.
    pub(crate) fn created(self) -> Self {
        Self { is_new: true, ..self }.with("a new object: in a kustomization, it goes under `resources`")
    }

    pub(crate) fn with(mut self, remark: &str) -> Self {
        self.remarks.push(remark.to_owned());
        self
    }
}

impl FromIterator<Document> for Patch {
    fn from_iter<T: IntoIterator<Item = Document>>(documents: T) -> Self {
        let mut all: Vec<Document> = Vec::new();
        for document in documents {
            if let Some(known) = all.iter_mut().find(|known| known.head == document.head) {
                merge(&mut known.body, document.body);
                known.remarks.extend(document.remarks);
            } else {
                all.push(document);
            }
        }
        all.sort_by_key(|document| document.is_new);
        Self(all)
    }
}

impl FromIterator<Patch> for Patch {
    fn from_iter<T: IntoIterator<Item = Patch>>(patches: T) -> Self {
        patches.into_iter().flat_map(|patch| patch.0).collect()
    }
}

impl fmt::Display for Patch {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = |Document { head, remarks, body, .. }: &Document| {
            let remarks = remarks.iter().map(|remark| format!("# {remark}\n"));
            [head.clone()].into_iter().chain(remarks).chain([yaml(body)]).collect::<String>()
        };
        formatter.write_str(&Vec::from_iter(self.0.iter().map(text)).join("---\n"))
    }
}

/// Joins two changes. Containers with one name are one.
fn merge(value: &mut Value, other: Value) {
    match (value, other) {
        (Value::Object(entries), Value::Object(others)) => {
            others
                .into_iter()
                .for_each(|(key, other)| merge(entries.entry(key).or_insert(Value::Null), other));
        }
        (Value::Array(items), Value::Array(others)) => {
            for other in others {
                match items.iter_mut().find(|item| !other["name"].is_null() && item["name"] == other["name"])
                {
                    Some(item) => merge(item, other),
                    None => items.push(other),
                }
            }
        }
        (value, other) => *value = other,
    }
}

/// A table or a list as lines of YAML.
pub fn yaml(value: &Value) -> String {
    let indented = |value: &Value| yaml(value).lines().map(|line| format!("  {line}\n")).collect::<String>();
    match value {
        Value::Object(entries) => {
            let mut entries = Vec::from_iter(entries);
            entries.sort_by_key(|(key, _)| !["name", "topologyKey"].contains(&key.as_str()));
            let entry = |(key, value): (&String, &Value)| match in_line(value) {
                Some(line) => format!("{}: {line}\n", word(key)),
                None => format!(
                    "{}:\n{}",
                    word(key),
                    if value.is_array() { yaml(value) } else { indented(value) }
                ),
            };
            entries.into_iter().map(entry).collect()
        }
        Value::Array(items) => items.iter().map(|item| format!("-{}", &indented(item)[1..])).collect(),
        Value::String(text) => word(text) + "\n",
        plain => format!("{plain}\n"),
    }
}

/// `value` in one line, if it is plain, or a short table or list of plain values.
fn in_line(value: &Value) -> Option<String> {
    let plain = |value: &Value| match value {
        Value::Object(_) | Value::Array(_) => None,
        _ => Some(yaml(value).trim_end().to_owned()),
    };
    let line = match value {
        Value::Object(entries) => {
            let entries =
                entries.iter().map(|(key, value)| Some(format!("{}: {}", word(key), plain(value)?)));
            format!("{{{}}}", entries.collect::<Option<Vec<_>>>()?.join(", "))
        }
        Value::Array(items) => {
            format!("[{}]", items.iter().map(plain).collect::<Option<Vec<_>>>()?.join(", "))
        }
        _ => return plain(value),
    };
    (line.len() <= LINE_LETTERS_MAX).then_some(line)
}

/// `text`, in quotes if YAML would take it for something else.
fn word(text: &str) -> String {
    let is_plain = text.starts_with(|letter: char| letter.is_ascii_alphabetic())
        && text.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_./".contains(letter))
        && !["true", "false", "null", "yes", "no", "on", "off", "y", "n"].contains(&&*text.to_lowercase());
    if is_plain { text.to_owned() } else { Value::from(text).to_string() }
}
