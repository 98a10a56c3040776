//! Reads OpenAPI descriptions of the versions 2.0, 3.0 and 3.1.
//!
//! [`load`] and [`parse`] turn a file into a document, [`join`] adds the files that it refers to, and [`operations`] lists what it
//! describes. Real descriptions often break the specification, so a document stays a JSON value, and callers read what they need.

mod join;
mod parse;
mod reference;
#[cfg(test)]
mod tests;

pub use join::join;
pub use parse::{load, parse};
pub use reference::{DeadEnd, dead_ends, follow, resolve, target};

use serde_json::Value;

const METHODS: [&str; 7] = ["post", "put", "patch", "get", "delete", "head", "options"];

/// A file that is neither JSON nor YAML.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyntaxError {
    /// Its path, unless it is the description itself.
    file: Option<String>,
    cause: String,
}

impl std::fmt::Display for SyntaxError {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.file {
            Some(file) => write!(formatter, "`{file}` is neither JSON nor YAML: {}", self.cause),
            None => write!(formatter, "the description is neither JSON nor YAML: {}", self.cause),
        }
    }
}

impl std::error::Error for SyntaxError {}

/// One method at one path.
#[derive(Clone, Copy, Debug)]
pub struct Operation<'a> {
    /// As the description has it, such as `/notes/{id}`.
    pub path: &'a str,
    /// In lower case.
    pub method: &'static str,
    /// What all operations of the path share.
    pub item: &'a Value,
    /// Its own parameters, body and responses.
    pub entry: &'a Value,
}

/// Each path of a document, with its item, which may be a reference.
pub fn paths(document: &Value) -> impl Iterator<Item = (&String, &Value)> {
    entries(follow(document, &document["paths"])).filter(|(path, _)| !path.starts_with("x-"))
}

/// The operations of a document, sorted by path.
pub fn operations(document: &Value) -> impl Iterator<Item = Operation<'_>> {
    paths(document).flat_map(move |(path, item)| {
        let item = follow(document, item);
        let methods = METHODS.into_iter().filter(move |method| item[method].is_object());
        methods.map(move |method| Operation { path, method, item, entry: follow(document, &item[method]) })
    })
}

/// The items of a list; none for any other value.
pub fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// The fields of an object; none for any other value.
pub fn entries(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}
