//! Files in the format of Hurl (<https://hurl.dev>): requests in plain text, with values that are captured from earlier answers.

mod assertion;
mod callback;
mod capture;
mod filter;
mod follow;
mod json;
mod parse;
mod replay;
mod search;
mod sources;
mod template;
#[cfg(test)]
mod tests;
mod write;

pub(crate) use callback::{Callback, Cause, Served};
pub(crate) use follow::Follower;
pub(crate) use parse::parse;
pub(crate) use replay::{Captured, Capturing};
pub(crate) use sources::Seen;
pub(crate) use write::{Style, Written, write};

use super::multipart::{self, Part};
use assertion::Assertion;
use base64::Engine;
use capture::Capture;
use decode::cookies::{Jar, Policy};
use decode::{HttpRequest, HttpResponse};
use percent_encoding::{CONTROLS, percent_decode_str, utf8_percent_encode};
use serde_json::Value;
use std::collections::BTreeMap;
use std::time::Duration;
use template::{Template, Variables};

/// The comment with which Hurl forgets its cookies before a request.
const CLEAR_COOKIES: &str = "@cookie_storage_clear";
const BOUNDARY: &str = "------------------------hogwash0boundary";

type Pairs = Vec<(Template, Template)>;

/// A request, and what is taken from its answer.
#[derive(Debug, Default)]
pub(crate) struct Entry {
    pub(crate) line: usize,
    method: String,
    url: Template,
    headers: Pairs,
    query: Pairs,
    cookies: Pairs,
    login: Option<(Template, Template)>,
    body: Body,
    pub(crate) options: Options,
    /// The status that it must get.
    pub(crate) status: Option<u16>,
    captures: Vec<Capture>,
    /// What its retries wait for, by line.
    assertions: Vec<(usize, Assertion)>,
    /// The lines that they can't wait for, each with the reason.
    pub(crate) unchecked: Vec<(usize, String)>,
    /// Without retries, its assertions by line, or why they can't be read. Only a rehearsal is judged by them.
    expectations: Vec<(usize, Result<Assertion, String>)>,
}

#[derive(Debug, Default)]
pub(crate) struct Options {
    variables: Vec<(String, Template)>,
    clears_cookies: bool,
    /// As the headers that would set them.
    new_cookies: Vec<(String, String)>,
    pub(crate) follows: bool,
    pub(crate) delay: Duration,
    /// How far all clocks are set ahead before it.
    pub(crate) skipped: Duration,
    /// The period of the timer that finishes its work.
    pub(crate) timer: Duration,
    /// Whether it only prepares others, and gets no experiments.
    pub(crate) is_setup: bool,
    /// How often it is sent; `None`: once.
    pub(crate) repeat: Option<usize>,
    pub(crate) retries: usize,
    pub(crate) retry_interval: Option<Duration>,
    /// Set if a provider sends it.
    pub(crate) cause: Option<Cause>,
}

#[derive(Debug, Default)]
enum Body {
    #[default]
    None,
    /// With its media type, if that is implied.
    Text(Template, Option<&'static str>),
    Json(Template),
    /// A query, and its variables in JSON.
    Graphql(Template, Option<Template>),
    Bytes(Vec<u8>),
    Form(Pairs),
    /// Each part with its name, and with its content unless it is a file.
    Multipart(Vec<(Template, Part, Option<Template>)>),
}

impl Body {
    fn templates(&self) -> Vec<&Template> {
        match self {
            Self::None | Self::Bytes(_) => Vec::new(),
            Self::Text(text, _) | Self::Json(text) => vec![text],
            Self::Graphql(query, values) => [query].into_iter().chain(values).collect(),
            Self::Form(pairs) => pairs.iter().flat_map(|(name, value)| [name, value]).collect(),
            Self::Multipart(parts) => {
                parts.iter().flat_map(|(name, _, text)| [name].into_iter().chain(text)).collect()
            }
        }
    }
}

impl Entry {
    /// Whether it is a `# @run`.
    pub(crate) fn is_command(&self) -> bool {
        self.method == super::RUN
    }

    /// Those of its request.
    fn templates(&self) -> Vec<&Template> {
        let pairs = [&self.headers, &self.query, &self.cookies].into_iter().flatten().chain(&self.login);
        pairs
            .flat_map(|(name, value)| [name, value])
            .chain([&self.url])
            .chain(self.body.templates())
            .collect()
    }

    /// The variables in its captures and assertions.
    pub(crate) fn variables_of_answer(&self) -> impl Iterator<Item = &String> {
        let asserted = self.assertions.iter().flat_map(|(_, assertion)| assertion.templates());
        self.captures
            .iter()
            .flat_map(|capture| capture.query.templates())
            .chain(asserted)
            .flat_map(Template::variables)
    }

    /// Its method and path, as the file has them.
    pub(crate) fn name(&self) -> String {
        format!(
            "{} {}",
            self.method,
            split_url(&self.url.to_string()).1.split('?').next().unwrap_or_default()
        )
    }
}

/// The host of `url`, and its path with the query.
fn split_url(url: &str) -> (Option<&str>, &str) {
    let Some((_, rest)) = url.split_once("://").filter(|(scheme, _)| !scheme.contains('/')) else {
        return (None, url);
    };
    let (host, target) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    (Some(host), if target.is_empty() { "/" } else { target })
}

/// What lasts from one entry to the next.
#[derive(Clone, Debug, Default)]
pub(crate) struct Session {
    variables: Variables,
    jar: Jar,
}

impl Session {
    pub(crate) fn new(variables: BTreeMap<String, String>) -> Self {
        let variables = variables.into_iter().map(|(name, value)| (name, template::typed(&value))).collect();
        Self { variables, jar: Jar::default() }
    }

    pub(crate) fn variables(&self) -> BTreeMap<String, String> {
        self.variables.iter().map(|(name, value)| (name.clone(), template::text(value))).collect()
    }

    /// The request of `entry`. An error names the variable that it lacks.
    pub(crate) fn request(&mut self, entry: &Entry) -> Result<HttpRequest, String> {
        for (name, value) in &entry.options.variables {
            self.variables.insert(name.clone(), template::typed(&value.render(&self.variables)?));
        }
        self.jar.take(&entry.options.new_cookies, Policy::Browser("/"));
        if entry.options.clears_cookies {
            self.jar = Jar::default();
        }
        let (url, query) = (entry.url.render(&self.variables)?, self.form(&entry.query)?);
        let (host, target) = split_url(url.split('#').next().unwrap_or_default());
        let (account, host) = host
            .and_then(|host| host.rsplit_once('@'))
            .map_or((None, host), |(account, host)| (Some(account), Some(host)));
        if !target.starts_with('/') || target.contains(char::is_whitespace) {
            return Err(format!("`{}` is no URL", entry.url));
        }
        let sign = if query.is_empty() {
            ""
        } else if target.contains('?') {
            "&"
        } else {
            "?"
        };
        let mut headers = self.pairs(&entry.headers)?;
        headers.iter_mut().for_each(|(name, _)| name.make_ascii_lowercase());
        let (body, media) = self.body(&entry.body)?;
        let account = account.map(|account| {
            let (user, password) = account.split_once(':').unwrap_or((account, ""));
            [user, password].map(|text| percent_decode_str(text).decode_utf8_lossy().into_owned()).into()
        });
        let login = self.pairs(entry.login.as_slice())?.pop().or(account).map(|(user, password)| {
            format!(
                "Basic {}",
                base64::engine::general_purpose::STANDARD.encode(format!("{user}:{password}"))
            )
        });
        let implied = [
            ("host", host.map(str::to_owned)),
            ("accept", Some("*/*".to_owned())),
            ("user-agent", Some("hurl".to_owned())),
        ];
        for (name, value) in implied.into_iter().chain([("content-type", media), ("authorization", login)]) {
            let is_given = headers.iter().any(|(own, _)| own == name);
            headers.extend(value.filter(|_| !is_given).map(|value| (name.to_owned(), value)));
        }
        let request = HttpRequest {
            method: entry.method.clone(),
            target: format!("{}{sign}{query}", utf8_percent_encode(target, CONTROLS)),
            headers,
            body,
        };
        Ok(self.with_cookies(request, self.pairs(&entry.cookies)?))
    }

    fn with_cookies(&self, mut request: HttpRequest, own: Vec<(String, String)>) -> HttpRequest {
        let all = self
            .jar
            .of(super::path(&request))
            .into_iter()
            .chain(own)
            .map(|(name, value)| format!("{name}={value}"));
        let given = request.headers.extract_if(.., |(name, _)| name == "cookie").map(|(_, value)| value);
        let header = Vec::from_iter(all.chain(given)).join("; ");
        request.headers.extend((!header.is_empty()).then(|| ("cookie".to_owned(), header)));
        request
    }

    fn pairs(&self, pairs: &[(Template, Template)]) -> Result<Vec<(String, String)>, String> {
        pairs
            .iter()
            .map(|(name, value)| Ok((name.render(&self.variables)?, value.render(&self.variables)?)))
            .collect()
    }

    fn form(&self, pairs: &Pairs) -> Result<String, String> {
        Ok(form_urlencoded::Serializer::new(String::new()).extend_pairs(self.pairs(pairs)?).finish())
    }

    /// The bytes, and their media type.
    fn body(&self, body: &Body) -> Result<(Vec<u8>, Option<String>), String> {
        let (variables, json) = (&self.variables, Some("application/json"));
        let (text, media) = match body {
            Body::None => (String::new(), None),
            Body::Text(text, media) => (text.render(variables)?, *media),
            Body::Json(text) => (text.render_json(variables)?, json),
            Body::Graphql(query, values) => {
                let values = values.as_ref().map(|values| values.render_json(variables)).transpose()?;
                let values = values.map(|values| format!(",\"variables\":{values}")).unwrap_or_default();
                (format!("{{\"query\":{}{values}}}", Value::from(query.render(variables)?)), json)
            }
            Body::Form(pairs) => (self.form(pairs)?, Some("application/x-www-form-urlencoded")),
            Body::Bytes(bytes) => return Ok((bytes.clone(), None)),
            Body::Multipart(parts) => {
                let part = |(name, part, text): &(Template, Part, Option<Template>)| {
                    let text = text.as_ref().map(|text| text.render(variables)).transpose()?;
                    Ok(Part {
                        name: name.render(variables)?,
                        content: text.map_or_else(|| part.content.clone(), String::into_bytes),
                        ..part.clone()
                    })
                };
                let parts: Vec<Part> = parts.iter().map(part).collect::<Result<_, String>>()?;
                return Ok((
                    multipart::body(BOUNDARY, &parts),
                    Some(format!("multipart/form-data; boundary={BOUNDARY}")),
                ));
            }
        };
        Ok((text.into_bytes(), media.map(str::to_owned)))
    }

    /// Takes the cookies of an answer, and returns the request that its redirect leads to within the application.
    pub(crate) fn receive(&mut self, request: &HttpRequest, response: &HttpResponse) -> Option<HttpRequest> {
        self.jar.take(&response.headers, Policy::Browser(super::path(request)));
        let location = response.header("location").filter(|_| (300..400).contains(&response.status))?;
        let (host, target) = split_url(location.split('#').next()?);
        host.is_none_or(|host| Some(host) == request.header("host") || host.starts_with("localhost"))
            .then_some(())?;
        let folder =
            if target.starts_with('/') { "" } else { &request.target[..=super::path(request).rfind('/')?] };
        let mut next = HttpRequest { target: format!("{folder}{target}"), ..request.clone() };
        if response.status < 307 {
            (next.method, next.body) = ("GET".to_owned(), Vec::new());
            next.headers.retain(|(name, _)| name != "content-type");
        }
        next.headers.retain(|(name, _)| name != "cookie");
        Some(self.with_cookies(next, Vec::new()))
    }

    /// Sets the variables that `entry` captures. An error names the first that has no value.
    pub(crate) fn capture(
        &mut self,
        entry: &Entry,
        request: &HttpRequest,
        response: &HttpResponse,
    ) -> Result<(), String> {
        let mut result = Ok(());
        for capture in &entry.captures {
            match capture.value(request, response, &self.variables) {
                Some(value) => drop(self.variables.insert(capture.name.clone(), value)),
                None => {
                    self.variables.remove(&capture.name);
                    result = result.and(Err(format!("its answer has nothing for `{}`", capture.text)));
                }
            }
        }
        result
    }
}

/// The variables that `entries` use before they set them, each with the line of its first use.
pub(crate) fn inputs(entries: &[Entry]) -> BTreeMap<String, usize> {
    let (mut set, mut inputs) = (std::collections::BTreeSet::new(), BTreeMap::new());
    for entry in entries {
        let mut used = entry.templates();
        used.extend(entry.options.variables.iter().map(|(_, value)| value));
        set.extend(entry.options.variables.iter().map(|(name, _)| name));
        set.extend(entry.options.cause.iter().flat_map(|cause| &cause.captures).map(|capture| &capture.name));
        for name in used.into_iter().flat_map(Template::variables).filter(|name| !set.contains(name)) {
            inputs.entry(name.clone()).or_insert(entry.line);
        }
        set.extend(entry.captures.iter().map(|capture| &capture.name));
    }
    inputs
}
