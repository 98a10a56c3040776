//! An operation, and the request that it makes of given inputs.

use crate::http::{Request, Response, encoded, plain};
use crate::shape::{Field, Reference, Shape};
use crate::{Inputs, Timer, ids, is_default, text, words};
use serde::{Deserialize, Serialize};
use serde_json::Value;

const BOUNDARY: &str = "hogwash-boundary";
/// An image of one pixel. Decoders ignore the mark that follows it.
const PNG: &[u8] = b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR\0\0\0\x01\0\0\0\x01\x08\x06\0\0\0\x1f\x15\xc4\x89\
    \0\0\0\rIDATx\xdac\xfc\xcf\xc0P\x0f\0\x04\x85\x01\x80\x84\xa9\x8c!\0\0\0\0IEND\xaeB`\x82";

/// One method on one path.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Operation {
    /// Such as `POST /things/{id}/cancel`, without the base path.
    pub name: String,
    /// Whether it changes anything.
    #[serde(skip_serializing_if = "is_default")]
    pub is_write: bool,
    /// The operations that make what it needs, one for each distinct thing. Their own parents aren't repeated.
    ///
    /// A parent may be an action that must come first, or the read of a list if nothing creates such things.
    #[serde(skip_serializing_if = "is_default")]
    pub parents: Vec<usize>,
    /// Whether it has an idempotency key.
    #[serde(skip_serializing_if = "is_default")]
    pub takes_key: bool,
    /// Whether it was refused until the background work of its parents was done.
    #[serde(skip_serializing_if = "is_default")]
    pub needs_settling: bool,
    /// Set in a variant whose delay or deadline ends within seconds.
    #[serde(skip_serializing_if = "is_default")]
    pub timer: Option<Timer>,
    pub(crate) method: String,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) base: String,
    /// With `{name}` for each parameter.
    pub(crate) path: String,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) parts: Vec<(Place, Field)>,
    /// The kind of thing that its answer identifies, or nothing.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) makes: String,
    /// Whether the path names another kind than the answer has: it may make a thing, or only return one.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) is_action: bool,
    /// Whether it is a read that listed nothing when it was tried.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) is_empty_list: bool,
    /// The name of a read that showed its text in a recording. Only plans of older versions have it.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) listed_by: String,
    /// Whether the recorded answer was a redirect. Only plans of older versions have it.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) redirects: bool,
}

/// Where in the request a field goes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Place {
    Path,
    Query,
    Header,
    /// The body, with its media type.
    Body(String),
}

impl Operation {
    pub(crate) fn new(method: &str, base: &str, path: &str) -> Self {
        let is_write = method != "GET" && !(method == "POST" && words::is_query(path));
        let (method, base, path) = (method.to_owned(), base.to_owned(), path.to_owned());
        Self { name: format!("{method} {path}"), is_write, method, base, path, ..Self::default() }
    }

    /// Like [`Response::is_success`], and knows that a form which usually redirects was refused if it is shown again.
    pub fn accepts(&self, response: &Response) -> bool {
        response.is_success() && !(self.redirects && response.status == 200)
    }

    /// Whether it sends a password, as a registration does.
    pub fn has_password(&self) -> bool {
        crate::login::has_password(self)
    }

    /// Its method. For GraphQL, that is the one that a REST API would have.
    pub fn method(&self) -> &str {
        &self.method
    }

    /// Its path without the base path, with `{name}` for each parameter.
    pub fn path(&self) -> &str {
        &self.path
    }

    /// The fields that are sent, nested ones included.
    pub(crate) fn fields(&self) -> Vec<&Field> {
        let mut found = Vec::new();
        self.parts.iter().for_each(|(_, field)| field.collect(&mut found));
        found
    }

    pub(crate) fn references(&self) -> impl Iterator<Item = &Reference> {
        self.fields().into_iter().filter_map(|field| field.reference.as_ref())
    }

    /// The parameter that the path ends in.
    pub(crate) fn last_parameter(&mut self) -> Option<&mut Field> {
        let name = self.path.trim_end_matches('/').strip_suffix('}')?.rsplit('{').next()?;
        self.parts
            .iter_mut()
            .find(|(place, field)| *place == Place::Path && field.name == name)
            .map(|(_, field)| field)
    }

    /// Visits all fields, sent or not.
    pub(crate) fn visit(&mut self, mut visitor: impl FnMut(&mut Field)) {
        self.parts.iter_mut().for_each(|(_, field)| field.visit("", &mut |field, _| visitor(field)));
    }

    pub(crate) fn request(&self, operations: &[Self], inputs: &Inputs<'_>) -> Request {
        let inputs = if self.is_write { *inputs } else { Inputs { mark: "a", ..*inputs } };
        let filler = Filler { operations, inputs };
        let mut request = Request { method: self.method.clone(), ..Request::default() };
        request.set_header("accept", "application/json, */*;q=0.8");
        let (mut path, mut query) = (self.path.clone(), Vec::new());
        for (place, field) in self.parts.iter().filter(|(_, field)| filler.sends(field)) {
            match place {
                Place::Path => {
                    path =
                        path.replace(&format!("{{{}}}", field.name), &encoded(&plain(&filler.value(field))));
                }
                Place::Query => flatten(&field.name, &filler.value(field), &mut query),
                Place::Header => request.set_header(&field.name, &plain(&filler.value(field))),
                Place::Body(media) => filler.body(media, field, &mut request),
            }
        }
        let separator = if query.is_empty() { "" } else { "?" };
        request.target = format!("{}{path}{separator}{}", self.base, form(&query));
        request
    }
}

struct Filler<'a> {
    operations: &'a [Operation],
    inputs: Inputs<'a>,
}

impl Filler<'_> {
    fn sends(&self, field: &Field) -> bool {
        !(field.is_omitted || field.shape == Shape::Key && self.inputs.key.is_empty())
    }

    fn value(&self, field: &Field) -> Value {
        let inputs = &self.inputs;
        if let Some(id) = ids::resolve(self.operations, inputs.parents, field) {
            return id;
        }
        match &field.shape {
            Shape::Choice(values) => values.first().and_then(|json| json.parse().ok()).unwrap_or_default(),
            Shape::Text(wording) => wording.text(&field.name, inputs).into(),
            Shape::Number(range) => range.value(inputs.numbers),
            Shape::Serial => (1_000_000 + text::hash(inputs.mark) % 2_000_000_000).into(),
            Shape::Key => inputs.key.into(),
            Shape::File(_) => inputs.mark.into(),
            Shape::List(item, count) => (0..*count).map(|index| self.item(item, index)).collect(),
            Shape::Tuple(items) => {
                items.iter().enumerate().map(|(index, item)| self.marked(item, index)).collect()
            }
            Shape::Object(fields) => {
                let sent = fields.iter().filter(|field| self.sends(field));
                sent.map(|field| (field.name.clone(), self.value(field))).collect()
            }
        }
    }

    /// The items of a list differ where they can, since many lists are sets.
    fn item(&self, item: &Field, index: usize) -> Value {
        let mut item = item.clone();
        item.visit("", &mut |field, _| match &mut field.shape {
            Shape::Choice(values) if index < values.len() => values.swap(0, index),
            Shape::Number(range) => range.usual += index as f64 * range.step.unwrap_or(1.0),
            _ => {}
        });
        self.marked(&item, index)
    }

    fn marked(&self, item: &Field, index: usize) -> Value {
        let mark = if index == 0 { self.inputs.mark.into() } else { format!("{}x{index}", self.inputs.mark) };
        Filler { operations: self.operations, inputs: Inputs { mark: &mark, ..self.inputs } }.value(item)
    }

    fn body(&self, media: &str, field: &Field, request: &mut Request) {
        request.set_header("content-type", media);
        request.body = match &field.shape {
            Shape::Object(fields) if media.starts_with("multipart/") => {
                request.set_header("content-type", &format!("{media}; boundary={BOUNDARY}"));
                self.multipart(fields)
            }
            Shape::File(extension) => self.file(extension).1,
            _ if media.contains("json") => self.value(field).to_string().into_bytes(),
            _ if media.contains("x-www-form-urlencoded") => {
                let mut pairs = Vec::new();
                flatten("", &self.value(field), &mut pairs);
                form(&pairs).into_bytes()
            }
            _ => plain(&self.value(field)).into_bytes(),
        };
    }

    fn multipart(&self, fields: &[Field]) -> Vec<u8> {
        let mut body = Vec::new();
        for field in fields.iter().filter(|field| self.sends(field)) {
            if let Shape::File(extension) = &field.item().shape {
                let (media, content) = self.file(extension);
                let more =
                    format!("; filename=\"{}.{extension}\"\r\nContent-Type: {media}", self.inputs.mark);
                body.extend(part(BOUNDARY, &field.name, &more, &content));
                continue;
            }
            let values = match self.value(field) {
                Value::Array(values) => values,
                value => vec![value],
            };
            body.extend(
                values.iter().flat_map(|value| part(BOUNDARY, &field.name, "", plain(value).as_bytes())),
            );
        }
        body.extend(format!("--{BOUNDARY}--\r\n").bytes());
        body
    }

    /// The media type and content of an upload.
    fn file(&self, extension: &str) -> (&'static str, Vec<u8>) {
        let mark = self.inputs.mark;
        match extension {
            "png" => ("image/png", [PNG, mark.as_bytes()].concat()),
            "pdf" => ("application/pdf", format!("%PDF-1.4\n% {mark}\n%%EOF\n").into_bytes()),
            "csv" => ("text/csv", format!("name\n{mark}\n").into_bytes()),
            "json" => ("application/json", format!("{{\"name\":\"{mark}\"}}").into_bytes()),
            _ => ("text/plain", text::Wording::default().text("", &self.inputs).into_bytes()),
        }
    }
}

/// One part of a multipart body. `more` continues its `Content-Disposition` line.
pub(crate) fn part(boundary: &str, name: &str, more: &str, content: &[u8]) -> Vec<u8> {
    let head = format!("--{boundary}\r\nContent-Disposition: form-data; name=\"{name}\"{more}\r\n\r\n");
    [head.as_bytes(), content, b"\r\n"].concat()
}

/// Repeats the name for each item of a list, and writes nested names as `outer[inner]`.
fn flatten(name: &str, value: &Value, pairs: &mut Vec<(String, String)>) {
    match value {
        Value::Array(items) => items.iter().for_each(|item| flatten(name, item, pairs)),
        Value::Object(fields) => fields.iter().for_each(|(inner, value)| {
            flatten(&if name.is_empty() { inner.clone() } else { format!("{name}[{inner}]") }, value, pairs);
        }),
        value => pairs.push((name.into(), plain(value))),
    }
}

pub(crate) fn form(pairs: &[(String, String)]) -> String {
    form_urlencoded::Serializer::new(String::new()).extend_pairs(pairs).finish()
}
