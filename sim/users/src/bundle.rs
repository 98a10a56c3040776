//! Joins the files of an OpenAPI description into one document.

use crate::http::decoded;
use crate::{Error, openapi};
use serde_json::Value;

/// The key under which the document holds its other files, in a list.
const FILES: &str = "x-hogwash-files";
const MAX_FILES: usize = 5000;

/// Adds the files that `document` refers to. `name` is its own path, and `read` gets paths like it.
///
/// A reference to a URL or to a file that can't be read stays, so that only the operations that need it are left out.
pub(crate) fn bundle(
    mut document: Value,
    name: &str,
    read: &dyn Fn(&str) -> Option<String>,
) -> Result<Value, Error> {
    let mut bundler = Bundler { read, files: vec![(normal(name), String::new())] };
    bundler.rewrite(&mut document, 0);
    let mut others = Vec::new();
    while let Some((path, text)) = bundler.files.get_mut(others.len() + 1) {
        let mut other =
            openapi::parse(&std::mem::take(text)).map_err(|error| Error(format!("`{path}`: {error}")))?;
        bundler.rewrite(&mut other, others.len() + 1);
        others.push(other);
    }
    if let Some(fields) = document.as_object_mut().filter(|_| !others.is_empty()) {
        fields.insert(FILES.into(), others.into());
    }
    Ok(document)
}

struct Bundler<'a> {
    read: &'a dyn Fn(&str) -> Option<String>,
    /// Paths and texts. The first is the description itself.
    files: Vec<(String, String)>,
}

impl Bundler<'_> {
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
        let path = normal(&format!("{}/../{}", self.files[own].0, decoded(file)));
        if let Some(known) = self.files.iter().position(|(other, _)| *other == path) {
            return Some(known);
        }
        let text = (self.files.len() < MAX_FILES).then(|| (self.read)(&path))??;
        self.files.push((path, text));
        Some(self.files.len() - 1)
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
