//! Requests as a repository shows them to people, with placeholders that earlier answers fill.
//!
//! A placeholder is kept as `{{name}}`, however its source has written it. The host's environment never fills one.

mod curl;
mod http_file;
#[cfg(test)]
mod tests;

use super::multipart::{self, Part};
use super::vary;
use crate::fields::is_id;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use decode::cookies::{self, Jar, Policy};
use decode::{HttpRequest, HttpResponse};
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use serde_json::{Map, Value};
use std::collections::BTreeMap;

const BOUNDARY: &str = "------------------------hogwash0example";
const FORM: &str = "application/x-www-form-urlencoded";
const NOT_IN_TARGET: &AsciiSet = &CONTROLS.add(b' ').add(b'"').add(b'<').add(b'>').add(b'{').add(b'}');
/// A picture of one pixel, for an upload whose file the reader is meant to bring.
const PICTURE: &str =
    "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg==";
/// Variables that are defined by each other may grow without end.
const VALUE_MAX: usize = 1 << 16;

type Variables = BTreeMap<String, String>;

/// Reads a file of the repository that an example names.
pub(crate) type Reader<'a> = &'a dyn Fn(&str) -> Option<Vec<u8>>;

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Example {
    pub(crate) line: usize,
    pub(crate) method: String,
    pub(crate) url: String,
    /// Their names are in lower case.
    pub(crate) headers: Vec<(String, String)>,
    /// As `user:password`.
    pub(crate) login: Option<String>,
    /// The pieces of its body, which `&` joins. One with a name is the field of a form.
    pub(crate) data: Vec<(Option<String>, Content)>,
    pub(crate) is_multipart: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Content {
    Text(String),
    File(String),
}

/// The host that an example names.
#[derive(Debug, PartialEq)]
pub(crate) enum Host<'a> {
    /// The reader's own, or a placeholder.
    Local,
    Named(&'a str),
}

/// Those in the file `name`.
pub(crate) fn of_file(name: &str, text: &str) -> Vec<Example> {
    let text = text.replace("\r\n", "\n");
    let is_http = [".http", ".rest"].iter().any(|end| name.to_lowercase().ends_with(end));
    let mut all = if is_http { http_file::examples(&text) } else { Vec::new() };
    all.extend(curl::examples(&text));
    all.sort_by_key(|example| example.line);
    all
}

/// The placeholder for a variable, a command or an expression. Its last word says most about it.
fn placeholder(text: &str) -> String {
    let words = text.split(|letter: char| !letter.is_ascii_alphanumeric() && !"_-".contains(letter));
    let name = words.rev().find(|word| word.starts_with(|first: char| first.is_ascii_alphabetic()));
    format!("{{{{{}}}}}", name.unwrap_or("value"))
}

/// `text` with what `value` gives for each name between `open` and `close`. Text that isn't a name stays.
fn replaced(text: &str, [open, close]: [&str; 2], value: impl Fn(&str) -> Option<String>) -> String {
    let (mut result, mut rest) = (String::new(), text);
    while let Some((before, after)) = rest.split_once(open) {
        let is_name = |name: &str| !name.is_empty() && !name.contains(['"', '\n', '{', '<']);
        let found = after.split_once(close).filter(|(name, _)| is_name(name) && result.len() < VALUE_MAX);
        let (new, after) = found
            .and_then(|(name, after)| Some((value(name.trim())?, after)))
            .unwrap_or_else(|| (open.to_owned(), after));
        result.extend([before, &new]);
        rest = after;
    }
    result + rest
}

fn filled(text: &str, value: impl Fn(&str) -> String) -> String {
    replaced(text, ["{{", "}}"], |name| Some(value(name)))
}

/// `text` with placeholders for words such as `<your token>`.
fn with_angles(text: &str) -> String {
    replaced(text, ["<", ">"], |name| Some(placeholder(&name.replace(' ', "_"))))
}

/// The lower-case letters and digits of `name`, so that `ORDER_ID` equals `orderId`.
fn plain(name: &str) -> String {
    name.chars().filter(char::is_ascii_alphanumeric).collect::<String>().to_lowercase()
}

fn is_token(name: &str) -> bool {
    ["token", "jwt"].iter().any(|word| name.contains(word)) && !name.contains("refresh")
}

/// A value for a placeholder or a field that nothing else fills.
pub(crate) fn made_up(name: &str) -> Option<&'static str> {
    let values = [
        ("mail", "ann@example.com"),
        ("pass", "Made-up-7-words"),
        ("uuid", "5d1c7a0e-3b64-4f2a-9c58-7e0b6a4d2f91"),
        ("guid", "5d1c7a0e-3b64-4f2a-9c58-7e0b6a4d2f91"),
        ("url", "https://example.com/page"),
    ];
    values.into_iter().find(|(word, _)| plain(name).contains(word)).map(|(_, value)| value)
}

impl Example {
    pub(crate) fn is_read(&self) -> bool {
        ["GET", "HEAD", "OPTIONS"].contains(&&*self.method)
    }

    /// Its account, its host with the port, and its path with the query.
    fn parts(&self) -> (Option<&str>, &str, &str) {
        let url = self.url.split('#').next().unwrap_or_default();
        let rest =
            url.split_once("://").filter(|(scheme, _)| !scheme.contains('/')).map_or(url, |(_, rest)| rest);
        let (site, target) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
        site.rsplit_once('@').map_or((None, site, target), |(account, site)| (Some(account), site, target))
    }

    /// Its host and port. A URL without a port has that of its scheme, unless a placeholder may hold one.
    pub(crate) fn host(&self) -> (Host<'_>, Option<u16>) {
        let site = self.parts().1;
        let (name, port) = site.rsplit_once(':').filter(|_| !site.ends_with(']')).unwrap_or((site, "80"));
        let is_open = name.is_empty() || name.starts_with(['{', '<']);
        let is_local = ["localhost", "0.0.0.0", "[::1]", "host.docker.internal"]
            .contains(&&*name.to_lowercase())
            || name.starts_with("127.")
            || name.ends_with(".localhost");
        let port = port.parse().ok().filter(|_| !is_open || name != site);
        (if is_open || is_local { Host::Local } else { Host::Named(name) }, port)
    }

    /// Its method and path. The query may hold a secret.
    pub(crate) fn name(&self) -> String {
        let path = self.parts().2.split('?').next().filter(|path| !path.is_empty());
        format!("{} {}", self.method, path.unwrap_or("/"))
    }

    /// Whether `other` shows the same request, maybe with other options or in another file.
    pub(crate) fn is_like(&self, other: &Self) -> bool {
        (&self.method, self.host(), self.parts().2, &self.data)
            == (&other.method, other.host(), other.parts().2, &other.data)
    }

    pub(crate) fn files(&self) -> impl Iterator<Item = &str> {
        self.data.iter().filter_map(|(_, content)| match content {
            Content::File(path) => Some(path.as_str()),
            Content::Text(_) => None,
        })
    }
}

/// A value in the JSON of an answer.
#[derive(Clone)]
struct Given {
    /// The path of its request.
    path: String,
    /// [Plain](plain).
    field: String,
    value: String,
}

/// A reader who tries the examples in turn, and keeps the cookies, tokens and IDs of their answers.
#[derive(Clone, Default)]
pub(crate) struct Visitor {
    jar: Jar,
    /// The likeliest come last.
    given: Vec<Given>,
}

impl Visitor {
    /// Takes note of an answer. Returns whether it has a cookie or a token.
    pub(crate) fn hear(&mut self, request: &HttpRequest, response: &HttpResponse) -> bool {
        let path = super::path(request);
        self.jar.take(&response.headers, Policy::Browser(path));
        let (mut leaves, known) = (Vec::new(), self.given.len());
        vary::leaves(&serde_json::from_slice(&response.body).unwrap_or_default(), "", &mut leaves);
        let created = super::location(response).and_then(|url| url.trim_end_matches('/').rsplit('/').next());
        leaves.extend(created.filter(|id| is_id(id)).map(|id| ("/id".to_owned(), id.to_owned())));
        leaves.retain(|(_, value)| {
            response.status < 400 && !value.is_empty() && !value.contains(char::is_control)
        });
        leaves.sort_by_key(|(pointer, _)| std::cmp::Reverse(pointer.matches('/').count()));
        self.given.extend(leaves.into_iter().map(|(pointer, value)| Given {
            path: path.trim_end_matches('/').to_owned(),
            field: plain(pointer.rsplit('/').next().unwrap_or_default()),
            value,
        }));
        cookies::set_by(&response.headers).next().is_some()
            || self.given[known..].iter().any(|given| is_token(&given.field))
    }

    fn latest(&self, fits: impl Fn(&Given) -> bool) -> Option<String> {
        self.given.iter().rfind(|given| fits(given)).map(|given| given.value.clone())
    }

    /// What an answer has given under a name like `name`.
    fn known(&self, name: &str) -> Option<String> {
        self.known_among(name, |_| true)
    }

    fn known_among(&self, name: &str, counts: impl Fn(&Given) -> bool) -> Option<String> {
        let (name, latest) =
            (plain(name), |fits: &dyn Fn(&Given) -> bool| self.latest(|given| counts(given) && fits(given)));
        // As `ORDER_ID` for the `id` that `/orders` has given.
        let kind = |given: &Given| name.strip_suffix(&given.field).filter(|_| !given.field.is_empty());
        latest(&|given| given.field == name)
            .or_else(|| latest(&|given| is_token(&name) && is_token(&given.field)))
            .or_else(|| latest(&|given| kind(given).is_some_and(|kind| plain(&given.path).contains(kind))))
    }

    /// The JSON `body` of a request to `path`, if a field such as `customerId` gets the ID that another path has given.
    fn with_given_ids(&self, body: &[u8], path: &str) -> Option<Vec<u8>> {
        let (mut fields, mut is_changed) = (serde_json::from_slice::<Map<String, Value>>(body).ok()?, false);
        for (name, value) in
            fields.iter_mut().filter(|(name, _)| name.len() > 2 && plain(name).ends_with("id"))
        {
            let id = self.known_among(name, |given| given.path != path.trim_end_matches('/'));
            let new = match value {
                Value::Number(_) => id.and_then(|id| id.parse().ok()).map(Value::Number),
                Value::String(_) => id.map(Value::String),
                _ => None,
            };
            if let Some(new) = new.filter(|new| new != value) {
                (*value, is_changed) = (new, true);
            }
        }
        is_changed.then(|| Value::Object(fields).to_string().into_bytes())
    }

    fn value(&self, name: &str) -> String {
        // A number is valid in a path, and in JSON with or without quotes.
        self.known(name).unwrap_or_else(|| made_up(name).unwrap_or("1").to_owned())
    }

    /// The ID that a request to `path` has given.
    fn id_below(&self, path: &str) -> Option<String> {
        self.latest(|given| given.path == path && given.field == "id")
            .or_else(|| self.latest(|given| given.path == path && given.field.ends_with("id")))
    }

    /// An ID in a document is that of its author's data, so one that this system has given comes first.
    fn target(&self, written: &str) -> String {
        let written = with_angles(written);
        let (path, query) = written.split_at(written.find('?').unwrap_or(written.len()));
        let mut target = String::new();
        for segment in path.split('/').skip(1) {
            let name = segment.strip_prefix([':', '{']).map(|name| name.trim_matches(['{', '}']));
            let name = name.filter(|name| !name.contains('}'));
            let given = self.id_below(&target).filter(|_| name.is_some() || is_id(segment));
            let text = given.or_else(|| name.map(|name| self.value(name)));
            target.extend(["/", &text.unwrap_or_else(|| segment.to_owned())]);
        }
        let target = filled(&format!("{}{query}", if target.is_empty() { "/" } else { &target }), |name| {
            self.value(name)
        });
        utf8_percent_encode(&target, NOT_IN_TARGET).to_string()
    }

    /// The request of `example`, for the service that publishes `port`, or else for the front. An error says what it lacks.
    pub(crate) fn request(
        &self,
        example: &Example,
        port: Option<u16>,
        read: Reader<'_>,
    ) -> Result<HttpRequest, String> {
        let (account, site, target) = example.parts();
        let (target, (body, media)) = (self.target(target), self.body(example, read)?);
        let text =
            |text: &str| filled(&with_angles(text), |name| self.value(name)).replace(['\r', '\n'], " ");
        let mut headers =
            Vec::from_iter(example.headers.iter().map(|(name, value)| (name.clone(), text(value))));
        for (_, value) in
            headers.iter_mut().filter(|(name, value)| name == "authorization" && value.starts_with("Bearer"))
        {
            self.known("token").into_iter().for_each(|token| *value = format!("Bearer {token}"));
        }
        headers.retain(|(name, _)| !example.is_multipart || name != "content-type");
        // A proxy may choose its service by the host's name.
        let named = headers.extract_if(.., |(name, _)| name == "host").last().map(|(_, value)| value);
        let name = named
            .as_deref()
            .or(site.contains(".localhost").then_some(site))
            .and_then(|site| site.split(':').next());
        let host =
            port.map(|port| format!("{}:{port}", name.unwrap_or("localhost"))).or(name.map(str::to_owned));
        let login = example
            .login
            .as_deref()
            .or(account)
            .map(|login| format!("Basic {}", STANDARD.encode(text(login))));
        let path = target.split('?').next().unwrap_or_default();
        let (cookies, body) = (self.jar.header(path), self.with_given_ids(&body, path).unwrap_or(body));
        let implied = [
            ("host", host),
            ("accept", Some("*/*".to_owned())),
            ("content-type", media),
            ("authorization", login),
            ("cookie", cookies),
        ];
        for (name, value) in implied {
            let is_given = headers.iter().any(|(own, _)| own == name);
            headers.extend(value.filter(|_| !is_given).map(|value| (name.to_owned(), value)));
        }
        Ok(HttpRequest { method: example.method.clone(), target, headers, body })
    }

    /// The bytes, and their media type unless the example names one.
    fn body(&self, example: &Example, read: Reader<'_>) -> Result<(Vec<u8>, Option<String>), String> {
        let text = |text: &str| {
            let is_json = text.trim_start().starts_with(['{', '[']);
            let text = replaced(text, ["<", ">"], |name| self.known(name).filter(|_| is_json));
            filled(&text, |name| self.value(name)).into_bytes()
        };
        if example.is_multipart {
            let part = |(name, content): &(Option<String>, Content)| {
                let part = match content {
                    Content::Text(own) => Part { content: text(own), ..Part::default() },
                    Content::File(path) => upload(path, read),
                };
                Part { name: name.clone().unwrap_or_default(), ..part }
            };
            let body = multipart::body(BOUNDARY, &Vec::from_iter(example.data.iter().map(part)));
            return Ok((body, Some(format!("multipart/form-data; boundary={BOUNDARY}"))));
        }
        let encoded = |bytes: &[u8]| String::from_iter(form_urlencoded::byte_serialize(bytes));
        let mut pieces = Vec::new();
        for (name, content) in &example.data {
            let bytes = match content {
                Content::Text(own) => text(own),
                Content::File(path) => {
                    read(path).ok_or_else(|| format!("the repository lacks its file `{path}`"))?
                }
            };
            let field = name.as_ref().map(|name| format!("{}={}", encoded(name.as_bytes()), encoded(&bytes)));
            pieces.push(field.map_or(bytes, String::into_bytes));
        }
        Ok((pieces.join(&b'&'), (!pieces.is_empty()).then(|| FORM.to_owned())))
    }
}

/// The file at `path`, or a made-up one of its kind.
fn upload(path: &str, read: Reader<'_>) -> Part {
    let name = path.rsplit(['/', '\\']).next().unwrap_or_default();
    let media = multipart::media_of(name);
    let (name, media, content) = match read(path) {
        Some(content) => (name, media, content),
        None if media.starts_with("image/") => {
            ("example.png", "image/png", STANDARD.decode(PICTURE).unwrap_or_default())
        }
        None => (name, media, b"an example\n".to_vec()),
    };
    Part { name: String::new(), file: Some((name.to_owned(), media.to_owned())), content }
}
