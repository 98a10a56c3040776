//! What the HTTP stand-in answers: from an OpenAPI description, from a HAR file, or a default.

use crate::{examples, lock};
use base64::Engine as _;
use decode::{HttpRequest, pattern};
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

pub(crate) const JSON: &str = "application/json";
/// The size limit of a file with answers.
const MAX_BYTES: usize = 256 << 20;
/// How many dead ends a warning names.
const MAX_NAMED: usize = 5;

#[derive(Clone, Debug)]
pub(crate) struct Answer {
    pub(crate) status: u16,
    pub(crate) media_type: String,
    pub(crate) body: Vec<u8>,
}

#[derive(Debug)]
pub(crate) struct Route {
    pub(crate) method: String,
    /// Preferred among routes that fit equally well.
    pub(crate) host: String,
    /// A segment with `{` or `*` fits any.
    pub(crate) path: String,
    pub(crate) answer: Answer,
}

/// The answers of a file. By default, none.
#[derive(Debug, Default)]
pub struct Answers {
    routes: Vec<Route>,
    dead_ends: BTreeSet<openapi::DeadEnd>,
}

impl Answers {
    /// Reads an OpenAPI description or a HAR file of the host. An empty `path` gives no answers.
    ///
    /// # Errors
    /// What is wrong with the file, and what to change.
    pub fn read(path: &str) -> Result<Arc<Self>, String> {
        /// Every start of a process asks, and descriptions can have megabytes.
        type Parsed = BTreeMap<String, (Vec<u8>, Arc<Answers>)>;
        static PARSED: Mutex<Parsed> = Mutex::new(BTreeMap::new());
        if path.is_empty() {
            return Ok(Arc::default());
        }
        let bytes = load(path).map_err(|error| format!("the file in `answers` can't be read: {error}"))?;
        let mut parsed = lock(&PARSED);
        if let Some((_, answers)) = parsed.get(path).filter(|(known, _)| *known == bytes) {
            return Ok(answers.clone());
        }
        let read = |path: &str| load(path).ok().map(|bytes| sim::encoding::lines(&bytes));
        let answers = Arc::new(Self::parse(&sim::encoding::lines(&bytes), path, &read)?);
        parsed.insert(path.to_owned(), (bytes, answers.clone()));
        Ok(answers)
    }

    fn parse(text: &str, path: &str, read: &dyn Fn(&str) -> Option<String>) -> Result<Self, String> {
        let document = openapi::parse(text).and_then(|document| openapi::join(document, path, read));
        let document = document.map_err(|error| format!("in `answers`, {error}"))?;
        let routes = match document["log"]["entries"].as_array() {
            Some(entries) => entries.iter().filter_map(recorded).collect(),
            None => examples::routes(&document),
        };
        let answers = Self { routes, dead_ends: openapi::dead_ends(&document) };
        if answers.routes.is_empty() {
            let cure = "name an OpenAPI description with `paths`, or a HAR file with `log.entries`";
            let why = answers.dead_ends.first().map_or(cure.to_owned(), |end| format!("its {end}"));
            return Err(format!("the file in `answers` has no answers: {why}"));
        }
        Ok(answers)
    }

    /// Names the references of the description that lead nowhere, if there are any.
    pub(crate) fn warning(&self) -> Option<String> {
        let mut named = Vec::from_iter(self.dead_ends.iter().take(MAX_NAMED).map(|end| format!("the {end}")));
        let others = self.dead_ends.len() - named.len();
        named.extend((others > 0).then(|| format!("so do {others} more")));
        (!named.is_empty()).then(|| format!("`answers` is incomplete: {}", named.join("; ")))
    }

    /// The answer to `request`. What it creates gets an ID made from `number`.
    pub(crate) fn to(&self, request: &HttpRequest, number: u64) -> Answer {
        let id = format!("out_{number:012}");
        // The first of the best.
        let fitting = self.routes.iter().rev().filter_map(|route| Some((route.fit(request)?, route)));
        let Some((_, route)) = fitting.max_by_key(|(fit, _)| *fit) else {
            let mut fields: Map<_, _> = serde_json::from_slice(&request.body).unwrap_or_default();
            let own = [("id", id.into()), ("status", "ok".into()), ("ok", Value::Bool(true))];
            fields.extend(own.map(|(name, value)| (name.to_owned(), value)));
            let status = if request.method == "POST" { 201 } else { 200 };
            return Answer {
                status,
                media_type: JSON.to_owned(),
                body: Value::Object(fields).to_string().into(),
            };
        };
        let mut answer = route.answer.clone();
        // Callers store these IDs under unique constraints.
        if request.method == "POST"
            && let Ok(mut body) = serde_json::from_slice::<Value>(&answer.body)
            && let Some(example) = body.get_mut("id")
        {
            *example = match example.as_str() {
                Some(text) if text.len() == 36 && text.matches('-').count() == 4 => {
                    format!("00000000-0000-4000-8000-{number:012}").into()
                }
                None if example.is_number() => number.into(),
                _ => id.into(),
            };
            answer.body = body.to_string().into();
        }
        answer
    }
}

impl Route {
    /// How well it fits, if at all. A request may have a base path in front.
    fn fit(&self, request: &HttpRequest) -> Option<impl Ord + Copy> {
        let segments =
            |path| str::rsplit(path, '/').filter(|segment| !segment.is_empty()).collect::<Vec<_>>();
        let (own, asked) = (segments(&self.path), segments(request.target.split('?').next()?));
        let fixed = || own.iter().zip(&asked).filter(|(own, _)| !own.contains(['{', '*']));
        let is_long_enough = own.len() == asked.len() || (own.len() < asked.len() && fixed().count() > 0);
        let fits =
            self.method == request.method && is_long_enough && fixed().all(|(own, asked)| own == asked);
        let is_host = request.header("host") == Some(&self.host);
        fits.then(|| (own.len(), fixed().count(), is_host, self.answer.status < 400))
    }
}

/// The host and the path of a URL.
pub(crate) fn split_url(url: &str) -> (&str, &str) {
    let rest = url.split(['?', '#']).next().unwrap_or_default();
    let rest = rest.split_once("://").map_or(rest, |(_, rest)| rest);
    rest.split_at(rest.find('/').unwrap_or(rest.len()))
}

/// An entry of a HAR file, unless it has no response.
fn recorded(entry: &Value) -> Option<Route> {
    let (request, content) = (&entry["request"], &entry["response"]["content"]);
    let (host, path) = split_url(request["url"].as_str()?);
    let status = entry["response"]["status"].as_u64().filter(|status| (200..600).contains(status))? as u16;
    let text = content["text"].as_str().unwrap_or_default();
    let body = match content["encoding"].as_str() {
        Some("base64") => base64::engine::general_purpose::STANDARD.decode(text).ok()?,
        _ => text.into(),
    };
    let media_type = content["mimeType"].as_str().unwrap_or(JSON).replace(char::is_control, "");
    let (method, host) = (request["method"].as_str()?.to_uppercase(), host.to_owned());
    Some(Route { method, host, path: pattern(path), answer: Answer { status, media_type, body } })
}

#[expect(clippy::disallowed_methods, reason = "the file is an input of the run, like a program")]
fn load(path: &str) -> std::io::Result<Vec<u8>> {
    openapi::load(std::fs::File::open(path)?, MAX_BYTES)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<Answers, String> {
        let other = "get: { responses: { 200: { example: { from: other } } } }";
        Answers::parse(text, "api/main.yaml", &|path| (path == "api/other.yaml").then(|| other.to_owned()))
    }

    fn ask(answers: &Answers, method: &str, target: &str, body: &str) -> String {
        let request = HttpRequest {
            method: method.into(),
            target: target.into(),
            headers: Vec::new(),
            body: body.into(),
        };
        let answer = answers.to(&request, 7);
        format!("{} {}", answer.status, String::from_utf8_lossy(&answer.body))
    }

    #[test]
    fn the_default_repeats_the_fields_of_the_request() {
        let answer = ask(&Answers::default(), "POST", "/x", r#"{"amount": 5, "id": 1}"#);
        assert_eq!(answer, r#"201 {"amount":5,"id":"out_000000000007","ok":true,"status":"ok"}"#);
    }

    #[test]
    fn a_description_gives_examples_and_samples_of_schemas() {
        let description = "
openapi: 3.0.0
paths:
  /charges:
    post:
      responses:
        402: {}
        202: { content: { application/json: { schema: { $ref: '#/components/schemas/Charge' } } } }
  /charges/{id}:
    get: { responses: { '200': { content: { application/json: { examples: { a: { value: [1] } } } } } } }
  /charges/latest:
    get: { responses: { '200': { examples: { application/json: { old: true } } } } }
components:
  schemas:
    Charge:
      allOf:
        - properties: { id: { type: integer }, state: { enum: [paid, failed] } }
        - properties: { parent: { $ref: '#/components/schemas/Charge' }, tags: { type: array, items: { example: a } } }
";
        let answers = parse(description).unwrap();
        assert_eq!(
            ask(&answers, "POST", "/v1/charges?a=1", ""),
            r#"202 {"id":7,"parent":null,"state":"paid","tags":["a"]}"#
        );
        assert_eq!(ask(&answers, "GET", "/charges/17", ""), "200 [1]");
        assert_eq!(ask(&answers, "GET", "/charges/latest", ""), r#"200 {"old":true}"#);
        assert!(ask(&answers, "PUT", "/charges/17", "").contains(r#""status":"ok""#));
    }

    #[test]
    fn a_description_may_have_several_files_and_a_missing_one_is_named() {
        let answers = parse("paths: { /a: { $ref: other.yaml }, /b: { $ref: gone.yaml } }").unwrap();
        assert_eq!(ask(&answers, "GET", "/a", ""), r#"200 {"from":"other"}"#);
        assert_eq!(
            answers.warning().unwrap(),
            "`answers` is incomplete: the `$ref` to gone.yaml leads nowhere"
        );
        let error = parse("paths: { /b: { $ref: gone.yaml } }").unwrap_err();
        assert!(error.ends_with("its `$ref` to gone.yaml leads nowhere"), "{error}");
    }

    #[test]
    fn a_recording_fits_other_ids_and_prefers_success() {
        let entry = |status: u16, text: &str| {
            serde_json::json!({
                "request": { "method": "GET", "url": "https://a.example/rates/17?x=1" },
                "response": { "status": status, "content": { "text": text, "encoding": "base64" } },
            })
        };
        let har =
            serde_json::json!({ "log": { "entries": [entry(0, ""), entry(500, ""), entry(200, "aGk=")] } });
        assert_eq!(ask(&parse(&har.to_string()).unwrap(), "GET", "/rates/99", ""), "200 hi");
    }

    #[test]
    fn a_bad_file_gets_a_sentence() {
        assert!(parse("{ [").unwrap_err().contains("neither JSON nor YAML"));
        for text in ["", "[]", "paths: 3", "log: { entries: [1] }", "paths: { /a: { get: 1 } }"] {
            assert!(parse(text).unwrap_err().contains("has no answers"), "{text}");
        }
    }
}
