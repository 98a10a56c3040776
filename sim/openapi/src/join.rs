//! Joins the files of an OpenAPI description into one document.

use crate::{SyntaxError, parse};
use percent_encoding::percent_decode_str;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The key under which the document holds its other files, in a list.
const FILES: &str = "x-hogwash-files";
/// The key of their paths.
const PATHS: &str = "x-hogwash-paths";
const MAX_FILES: usize = 5000;

/// Adds the files that `document` refers to. `path` is its own, and `read` gets paths like it.
///
/// A reference to a URL or to a file that can't be read stays, as a [dead end](crate::DeadEnd).
///
/// # Errors
/// If one of the files is neither JSON nor YAML.
pub fn join(
    mut document: Value,
    path: &str,
    read: &dyn Fn(&str) -> Option<String>,
) -> Result<Value, SyntaxError> {
    let indices = BTreeMap::from([(normal(path), Some(0))]);
    let mut joiner = Joiner { read, files: vec![(normal(path), String::new())], indices };
    joiner.rewrite(&mut document, 0);
    let mut others = Vec::new();
    while let Some((path, text)) = joiner.files.get_mut(others.len() + 1) {
        let mut other = parse(&std::mem::take(text))
            .map_err(|error| SyntaxError { file: Some(path.clone()), ..error })?;
        joiner.rewrite(&mut other, others.len() + 1);
        others.push(other);
    }
    if let Some(fields) = document.as_object_mut().filter(|_| !others.is_empty()) {
        fields.insert(FILES.into(), others.into());
        fields.insert(PATHS.into(), joiner.files[1..].iter().map(|(path, _)| json!(path)).collect());
    }
    Ok(document)
}

/// A reference into one of the other files of a joined document, with that file's path.
pub(crate) fn unjoined(document: &Value, reference: &str) -> Option<String> {
    let rest = reference.strip_prefix("#/")?.strip_prefix(FILES)?.strip_prefix('/')?;
    let (index, pointer) =
        rest.split_at(rest.find(|letter: char| !letter.is_ascii_digit()).unwrap_or(rest.len()));
    Some(format!("{}#{pointer}", document[PATHS][index.parse::<usize>().ok()?].as_str()?))
}

struct Joiner<'a> {
    read: &'a dyn Fn(&str) -> Option<String>,
    /// Paths and texts. The first is the description itself.
    files: Vec<(String, String)>,
    /// The index of each path in `files`; `None` if it can't be read.
    indices: BTreeMap<String, Option<usize>>,
}

impl Joiner<'_> {
    /// Makes the references in a value of the file with index `own` point into the joined document.
    fn rewrite(&mut self, value: &mut Value, own: usize) {
        match value {
            Value::Array(items) => items.iter_mut().for_each(|item| self.rewrite(item, own)),
            Value::Object(fields) => {
                for (key, value) in fields {
                    match value
                        .as_str()
                        .filter(|_| key == "$ref")
                        .and_then(|reference| self.joined(reference, own))
                    {
                        Some(reference) => *value = reference.into(),
                        None => self.rewrite(value, own),
                    }
                }
            }
            _ => {}
        }
    }

    fn joined(&mut self, reference: &str, own: usize) -> Option<String> {
        let (file, pointer) = reference.split_once('#').unwrap_or((reference, ""));
        let index = if file.is_empty() { own } else { self.index(file, own)? };
        Some(if index == 0 { format!("#{pointer}") } else { format!("#/{FILES}/{}{pointer}", index - 1) })
    }

    fn index(&mut self, file: &str, own: usize) -> Option<usize> {
        if file.contains("://") || file.starts_with('/') {
            return None;
        }
        let path =
            normal(&format!("{}/../{}", self.files[own].0, percent_decode_str(file).decode_utf8_lossy()));
        *self.indices.entry(path).or_insert_with_key(|path| {
            let text = (self.files.len() < MAX_FILES).then(|| (self.read)(path))??;
            self.files.push((path.clone(), text));
            Some(self.files.len() - 1)
        })
    }
}

/// A path without `.`, and with `..` only at its start.
fn normal(path: &str) -> String {
    let mut parts: Vec<&str> = Vec::new();
    for part in path.split('/').filter(|part| *part != ".") {
        if part != ".." || parts.pop_if(|last| !["", ".."].contains(last)).is_none() {
            parts.push(part);
        }
    }
    parts.join("/")
}
