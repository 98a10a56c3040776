//! Requests, answers, and the connection that the caller provides.

use crate::words;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use serde_json::Value;

const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');
const EXCERPT_CHARS: usize = 160;

/// An HTTP request, without `host` and `content-length`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Request {
    /// In upper case.
    pub method: String,
    /// The path and the query.
    pub target: String,
    /// Names and values.
    pub headers: Vec<(String, String)>,
    /// Empty if there is none.
    pub body: Vec<u8>,
}

/// An HTTP answer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Response {
    /// The status code.
    pub status: u16,
    /// Lower-case names and their values.
    pub headers: Vec<(String, String)>,
    /// Without chunking or compression.
    pub body: Vec<u8>,
}

/// The way to the application.
#[expect(async_fn_in_trait, reason = "a simulation runs on one thread, so its futures needn't be Send")]
pub trait Transport {
    /// Sends one request and doesn't follow redirects. The error says why there is no answer.
    async fn send(&self, request: &Request) -> Result<Response, String>;
    /// Waits until the application's background work is done.
    async fn settle(&self);
    /// How often the application has called a store or an outside service so far, if all such calls can be seen.
    fn calls(&self) -> Option<usize> {
        None
    }
    /// Starts its programs again, so that they forget what they have in memory.
    async fn restart(&self) {}
}

impl Request {
    pub(crate) fn get(target: &str) -> Self {
        Self { method: "GET".into(), target: target.into(), ..Self::default() }
    }

    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        header(&self.headers, name)
    }

    pub(crate) fn set_header(&mut self, name: &str, value: &str) {
        self.headers.retain(|(other, _)| !other.eq_ignore_ascii_case(name));
        self.headers.push((name.to_ascii_lowercase(), value.replace(['\r', '\n'], " ")));
    }

    pub(crate) fn path(&self) -> &str {
        path_of(&self.target)
    }

    pub(crate) fn is_form(&self) -> bool {
        self.header("content-type").is_some_and(|media| media.contains("x-www-form-urlencoded"))
    }

    pub(crate) fn boundary(&self) -> Option<&str> {
        let (_, rest) = self.header("content-type")?.split_once("boundary=")?;
        rest.split(';').next().map(|boundary| boundary.trim_matches('"'))
    }

    /// The body of a JSON or form request.
    pub(crate) fn fields(&self) -> Value {
        let json: Value = serde_json::from_slice(&self.body).unwrap_or_default();
        // By default, curl labels every body as a form.
        if self.is_form() && !json.is_object() {
            return form_urlencoded::parse(&self.body).into_owned().collect();
        }
        json
    }
}

impl Response {
    /// Whether the status is 2xx, or a form's redirect that doesn't lead to a login.
    pub fn is_success(&self) -> bool {
        (200..300).contains(&self.status) || matches!(self.status, 302 | 303) && !self.leads_to_login()
    }

    /// Whether the application asks for a login: 401, or a redirect to its login page.
    pub(crate) fn is_logged_out(&self) -> bool {
        self.status == 401 || (300..400).contains(&self.status) && self.leads_to_login()
    }

    fn leads_to_login(&self) -> bool {
        self.header("location").is_some_and(|location| words::is_login(path_of(location)))
    }

    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        header(&self.headers, name)
    }

    pub(crate) fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_default()
    }

    pub(crate) fn text(&self) -> std::borrow::Cow<'_, str> {
        String::from_utf8_lossy(&self.body)
    }

    /// The status and the first words, on one line.
    pub(crate) fn summary(&self) -> String {
        let text = self.text();
        let title = text.split_once("<title>").and_then(|(_, rest)| rest.split('<').next());
        let target = self.header("location").filter(|_| (300..400).contains(&self.status));
        let text = target.or(title).unwrap_or(&text);
        let spaced = text.split_whitespace().flat_map(|word| std::iter::once(' ').chain(word.chars()));
        let excerpt: String = spaced.filter(|letter| !letter.is_control()).take(EXCERPT_CHARS).collect();
        format!("{}{excerpt}", self.status)
    }
}

fn header<'a>(headers: &'a [(String, String)], name: &str) -> Option<&'a str> {
    headers.iter().find(|(other, _)| other.eq_ignore_ascii_case(name)).map(|(_, value)| value.as_str())
}

/// The path and query of a URL or target.
pub(crate) fn target_of(url: &str) -> &str {
    let url = url.split('#').next().unwrap_or_default();
    let after_scheme =
        url.split_once("://").filter(|(scheme, _)| !scheme.contains('/')).map(|(_, rest)| rest);
    match after_scheme.or_else(|| url.strip_prefix("//")) {
        Some(rest) => rest.find('/').map_or("/", |start| &rest[start..]),
        None => url,
    }
}

pub(crate) fn path_of(url: &str) -> &str {
    target_of(url).split('?').next().unwrap_or_default()
}

pub(crate) fn segments(path: &str) -> impl DoubleEndedIterator<Item = &str> {
    path.split('/').filter(|segment| !segment.is_empty())
}

pub(crate) fn encoded(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

pub(crate) fn decoded(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

/// A value as it appears in a path, a header or a form.
pub(crate) fn plain(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Null => String::new(),
        other => other.to_string(),
    }
}
