//! Writes requests as a Hurl file. What an earlier answer gave is captured there, and secrets become variables.

use super::sources::{Seen, Source, Sources};
use super::{CLEAR_COOKIES, Callback, template};
use crate::requests::html::Page;
use crate::requests::mail;
use crate::requests::trace::DISTINCT;
use crate::requests::vary::Place;
use crate::requests::{self, multipart};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use decode::HttpRequest;
use decode::cookies::{self, Jar, Policy};
use serde_json::Value;
use sim::secrets::{is_harmless, password_fields};
use std::collections::{BTreeMap, BTreeSet};

/// Headers that Hurl sets, or that only describe a browser.
const IMPLIED: [&str; 10] = [
    "host",
    "cookie",
    "content-length",
    "transfer-encoding",
    "expect",
    "connection",
    "accept-encoding",
    "user-agent",
    "priority",
    "te",
];
/// What stands between the values in a header or a longer text.
const SEPARATORS: [char; 9] = [' ', '/', '?', '&', '=', ',', ';', '"', '\n'];

#[derive(Default)]
pub(crate) struct Written {
    pub(crate) text: String,
    /// The uploads that it names, by their path from its folder.
    pub(crate) files: BTreeMap<String, Vec<u8>>,
    /// The variables that stand for secrets, with their values.
    pub(crate) secrets: BTreeMap<String, String>,
}

/// What differs between the sources of a file.
#[derive(Clone, Copy)]
pub(crate) struct Style<'a> {
    /// Whether a browser has sent the requests, which takes values from anywhere in a page.
    pub(crate) is_of_browser: bool,
    /// The folder of the uploads.
    pub(crate) uploads: &'a str,
    /// What the file itself gives the variables of secrets.
    pub(crate) test_values: &'a BTreeMap<String, String>,
}

impl Default for Style<'_> {
    fn default() -> Self {
        static NONE: BTreeMap<String, String> = BTreeMap::new();
        Self { is_of_browser: false, uploads: "uploads", test_values: &NONE }
    }
}

struct Writer<'a> {
    style: Style<'a>,
    /// The names of the fields whose input a page hides.
    hidden_inputs: BTreeSet<String>,
    /// What any request sends as a password. An earlier one may send it under another name, as to rate its strength.
    passwords: BTreeSet<String>,
    sources: Sources<'a>,
    /// The index of the request that is being written.
    index: usize,
    /// For each request, the variables that it takes from a call, with their values.
    called: Vec<Vec<(&'a String, String)>>,
    captures: Vec<(Source, String)>,
    /// By value, the variable of each secret.
    secrets: BTreeMap<String, String>,
    files: BTreeMap<String, Vec<u8>>,
    jar: Jar,
}

/// Whether even a short and plain value with this name is a secret.
fn is_password(name: &str) -> bool {
    let name = name.to_lowercase();
    let last = name.rsplit(['_', '-', '[']).next().unwrap_or_default().trim_end_matches(']');
    ["password", "passwd", "passphrase", "secret"].iter().any(|word| name.contains(word))
        || ["pass", "pwd", "pw", "pin"].contains(&last)
}

/// For each request, the variables of calls that it has. A short value is one only in a callback that has it once.
fn called<'a>(seen: &[Seen<'a>]) -> Vec<Vec<(&'a String, String)>> {
    let mut known = BTreeMap::new();
    let of = |one: &Seen<'a>| {
        known.extend(one.callback.into_iter().flat_map(Callback::values));
        let sent = requests::vary::values(one.request);
        let is_own = |value: &String| {
            value.len() >= DISTINCT
                || one.callback.is_some() && sent.iter().filter(|(_, own)| own == value).count() == 1
        };
        known.clone().into_iter().filter(|(_, value)| is_own(value)).collect()
    };
    seen.iter().map(of).collect()
}

fn hidden_inputs(Seen { response, .. }: &Seen<'_>) -> Vec<String> {
    let page =
        std::str::from_utf8(&response.body).ok().filter(|text| text.contains("password")).map(Page::of);
    page.and_then(|page| page.select("//input[@type='password']/@name")).unwrap_or_default()
}

fn passwords(Seen { request, .. }: &Seen<'_>) -> Vec<String> {
    let is_one = |place: &Place| matches!(place, Place::Body(name) if name.rsplit('/').next().is_some_and(is_password));
    requests::vary::values(request)
        .into_iter()
        .filter(|(place, _)| is_one(place))
        .map(|(_, value)| value)
        .collect()
}

/// `host` is that of requests that name none.
pub(crate) fn write(seen: &[Seen<'_>], host: &str, style: Style<'_>) -> Written {
    let hidden_inputs = seen.iter().filter(|_| style.is_of_browser).flat_map(hidden_inputs).collect();
    let passwords = seen.iter().filter(|_| style.is_of_browser).flat_map(passwords).collect();
    let (captures, secrets, files, jar) = Default::default();
    let called = called(seen);
    let mut writer = Writer {
        style,
        hidden_inputs,
        passwords,
        sources: Sources::new(seen),
        index: 0,
        called,
        captures,
        secrets,
        files,
        jar,
    };
    let mut requests = Vec::new();
    for (index, Seen { request, response, callback, .. }) in seen.iter().enumerate() {
        writer.index = index;
        requests.push(writer.request(request, host, callback.is_some()));
        writer.jar.take(&response.headers, Policy::Browser(requests::path(request)));
    }
    let mut text = String::new();
    for (index, (request, one @ Seen { response, comment, skipped, .. })) in
        requests.iter().zip(seen).enumerate()
    {
        let captures = |to: Option<&String>| {
            let own = writer
                .captures
                .iter()
                .filter(|(source, _)| source.index == index && source.mail_to.as_ref() == to);
            let lines = String::from_iter(own.map(|(source, name)| format!("{name}: {}\n", source.query)));
            if lines.is_empty() { lines } else { format!("[Captures]\n{lines}") }
        };
        let comment =
            if comment.is_empty() { String::new() } else { format!("# {}\n", comment.replace('\n', " ")) };
        text.extend((!skipped.is_zero()).then(|| format!("# @after {}s\n", skipped.as_secs())));
        text.extend((!one.timer.is_zero()).then(|| format!("# @timer {}ms\n", one.timer.as_millis())));
        text.extend(one.is_setup.then_some("# @setup\n"));
        text.extend(one.callback.map(Callback::comments));
        let answer = match one.request.method == requests::RUN {
            true => captures(None).lines().skip(1).map(|line| format!("# @capture {line}\n")).collect(),
            // A failure is no expectation.
            false if one.has_failed => format!("HTTP *\n{}", captures(None)),
            false => format!("HTTP {}\n{}", requests::status(response), captures(None)),
        };
        text += &format!("{comment}{request}{answer}\n");
        let mailed = writer.captures.iter().filter(|(source, _)| source.index == index);
        for to in BTreeSet::from_iter(mailed.filter_map(|(source, _)| source.mail_to.as_ref())) {
            let api = format!("GET http://localhost:{}/api/v1", mail::PORT);
            text += &format!(
                "{api}/search\n[Query]\nquery: to:{}\n[Options]\nretry: 10\nHTTP 200\n[Captures]\nmail: jsonpath \"$.messages[0].ID\"\n\n\
                 {api}/message/{{{{mail}}}}\nHTTP 200\n{}\n",
                in_value(to),
                captures(Some(to))
            );
        }
    }
    Written {
        text: text.trim_end().to_owned() + "\n",
        files: writer.files,
        secrets: writer.secrets.into_iter().map(|(value, name)| (name, value)).collect(),
    }
}

fn escaped(text: &str, signs: &str) -> String {
    let letter = |letter: char| match letter {
        '\n' => r"\n".to_owned(),
        _ if letter == '\\' || signs.contains(letter) && "#`".contains(letter) => format!("\\{letter}"),
        _ if letter.is_control() || signs.contains(letter) => format!("\\u{{{:x}}}", u32::from(letter)),
        _ => letter.to_string(),
    };
    String::from_iter(text.chars().map(letter)).replace("{{", r"\u{7b}\u{7b}")
}

fn in_value(text: &str) -> String {
    escaped(text, "#")
}

fn in_name(text: &str) -> String {
    let is_plain = |letter: &char| letter.is_alphanumeric() || "_-.[]@$".contains(*letter);
    escaped(text, &String::from_iter(text.chars().filter(|letter| !is_plain(letter))))
}

fn in_json(text: &str) -> String {
    let quoted = Value::from(text).to_string();
    quoted[1..quoted.len() - 1].replace("{{", r"\u007b\u007b")
}

fn section(name: &str, lines: Vec<String>) -> String {
    if lines.is_empty() { String::new() } else { format!("[{name}]\n{}", lines.concat()) }
}

impl Writer<'_> {
    /// A new name that begins like `words`.
    fn name(&self, words: &str) -> String {
        let words =
            words.split(|letter: char| !letter.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
        let stem = Some(Vec::from_iter(words).join("_"))
            .filter(|stem| stem.starts_with(char::is_alphabetic) && stem != "mail");
        let stem = stem.unwrap_or("value".to_owned());
        let is_free = |name: &String| {
            let called = self.called.iter().flatten().map(|(own, _)| *own);
            self.captures
                .iter()
                .map(|(_, own)| own)
                .chain(self.secrets.values())
                .chain(called)
                .all(|own| own != name)
        };
        [stem.clone()]
            .into_iter()
            .chain((2..).map(|count| format!("{stem}_{count}")))
            .find(is_free)
            .unwrap_or(stem)
    }

    /// The variable for all of `value`, if an answer gave it.
    fn captured(&mut self, name: &str, value: &str, is_in_path: bool) -> Option<String> {
        if let Some((name, _)) = self.called[self.index].iter().find(|(_, own)| own == value) {
            return Some(format!("{{{{{name}}}}}"));
        }
        // The address of a page may stand anywhere in it by chance. Only its IDs change.
        if name == "referer" && value.contains("://") {
            return None;
        }
        let find = if self.style.is_of_browser { Sources::search } else { Sources::find };
        let source = find(&self.sources, self.index, name, value, is_in_path)?;
        let known = self.captures.iter().find(|(own, _)| *own == source).map(|(_, name)| name.clone());
        let name = known.unwrap_or_else(|| {
            let name = self.name(&match (&*source.field, is_in_path) {
                ("id", true) => format!("{}_id", name.trim_end_matches('s')),
                ("" | "id", _) => name.to_owned(),
                (field, _) => field.to_owned(),
            });
            self.captures.push((source, name.clone()));
            name
        });
        Some(format!("{{{{{name}}}}}"))
    }

    fn secret(&mut self, name: &str, value: &str) -> String {
        let name = self.name(name);
        format!("{{{{{}}}}}", self.secrets.entry(value.to_owned()).or_insert(name))
    }

    /// The variable for all of `value`, if an answer gave it or it is a secret.
    fn variable(&mut self, name: &str, value: &str) -> Option<String> {
        let is_secret = !value.is_empty()
            && (is_password(name)
                || self.hidden_inputs.contains(name)
                || self.repeats_password(value)
                || requests::is_credential(name) && !is_harmless("value", value)
                || self.secrets.contains_key(value) && value.len() >= DISTINCT);
        self.captured(name, value, false).or_else(|| is_secret.then(|| self.secret(name, value)))
    }

    /// Whether a browser also sends `value` as a password, as in a field that confirms it. A word such as `admin` may be the user too.
    fn repeats_password(&self, value: &str) -> bool {
        self.passwords.contains(value)
            && !value.chars().all(|letter| letter.is_ascii_lowercase())
            && (value.len() >= DISTINCT
                || passwords(&self.sources.seen[self.index]).iter().any(|own| own == value))
    }

    /// `value` with variables for all of it or for its parts. `escape` writes the rest.
    fn text(&mut self, name: &str, value: &str, escape: fn(&str) -> String) -> String {
        if let Some(variable) = self.variable(name, value) {
            return variable;
        }
        // A query or a URL within the value may have a password.
        let inner = password_fields(value).find(|(field, secret)| {
            // GraphQL declares and uses a variable as `$password`.
            is_password(field)
                && !secret.is_empty()
                && (!secret.starts_with('$') || value.contains(&format!("\"{secret}\"")))
                && !value.contains(&format!("${field}"))
        });
        if let Some((field, secret)) = inner.filter(|_| self.style.is_of_browser) {
            let (before, rest) = value.split_at(secret.as_ptr().addr() - value.as_ptr().addr());
            return [
                self.text(name, before, escape),
                self.secret(field, secret),
                self.text(name, &rest[secret.len()..], escape),
            ]
            .concat();
        }
        let pieces = value.split_inclusive(SEPARATORS).map(|piece| {
            let word = piece.strip_suffix(SEPARATORS).unwrap_or(piece);
            let variable =
                (word.len() >= DISTINCT && word != value).then(|| self.captured(name, word, false)).flatten();
            variable.map_or_else(|| escape(piece), |variable| variable + &escape(&piece[word.len()..]))
        });
        pieces.collect()
    }

    fn line(&mut self, name: &str, value: &str) -> String {
        let text = self.text(name, value, in_value);
        // Spaces at its ends would be dropped.
        let text = text.strip_prefix(' ').map_or(text.clone(), |rest| format!(r"\u{{20}}{rest}"));
        let text = text.strip_suffix(' ').map_or(text.clone(), |rest| format!(r"{rest}\u{{20}}"));
        format!("{}: {text}", in_name(name)).trim_end().to_owned() + "\n"
    }

    fn form(&mut self, name: &str, form: &[u8]) -> String {
        section(name, form_urlencoded::parse(form).map(|(name, value)| self.line(&name, &value)).collect())
    }

    fn request(&mut self, request: &HttpRequest, host: &str, is_callback: bool) -> String {
        if request.method == requests::RUN {
            let line = self.text("value", &String::from_utf8_lossy(&request.body), str::to_owned);
            return format!("# @run {}: {line}\n", &request.target[1..]);
        }
        let (path, query) = request.target.split_once('?').unwrap_or((&request.target, ""));
        let (segments, mut url) =
            (Vec::from_iter(path.split('/')), format!("http://{}", request.header("host").unwrap_or(host)));
        for pair in segments.windows(2) {
            let (name, stem) =
                (if crate::fields::is_id(pair[0]) { "item" } else { pair[0] }, requests::vary::stem(pair[1]));
            let variable = self
                .captured(name, pair[1], true)
                .or_else(|| Some(self.captured(name, stem, true)? + &pair[1][stem.len()..]));
            url += &format!("/{}", variable.unwrap_or_else(|| in_value(pair[1])));
        }
        let (clearing, cookies) = if is_callback { Default::default() } else { self.cookies(request) };
        let (body, media) = self.body(request);
        let (mut text, mut login) = (format!("{clearing}{} {url}\n", request.method), Vec::new());
        for (name, value) in request
            .headers
            .iter()
            .filter(|(name, _)| !IMPLIED.contains(&&**name) && !name.starts_with("sec-"))
        {
            let basic = value
                .strip_prefix("Basic ")
                .and_then(|token| String::from_utf8(STANDARD.decode(token).ok()?).ok());
            match (&**name, value.split_once(' '), basic.as_ref().and_then(|login| login.split_once(':'))) {
                ("accept", ..) if value == "*/*" => {}
                ("content-type", ..)
                    if media.is_some_and(|media| {
                        value == media || media.ends_with('=') && value.starts_with(media)
                    }) => {}
                ("authorization", _, Some((user, password))) => {
                    login.push(format!(
                        "{}: {}\n",
                        self.text("user", user, in_name),
                        self.text("password", password, in_value)
                    ));
                }
                ("authorization", Some((scheme, token)), _) => {
                    let variable =
                        self.captured("token", token, false).unwrap_or_else(|| self.secret("token", token));
                    text += &format!("{name}: {scheme} {variable}\n");
                }
                _ => text += &self.line(name, value),
            }
        }
        [
            text,
            self.options(),
            self.form("Query", query.as_bytes()),
            section("BasicAuth", login),
            cookies,
            body,
        ]
        .concat()
    }

    /// The first request sets the test values.
    fn options(&self) -> String {
        let values = self.style.test_values.iter().filter(|_| self.index == 0);
        section(
            "Options",
            values.map(|(name, value)| format!("variable: {name}={}\n", in_value(value))).collect(),
        )
    }

    /// The line that empties the jar if that has cookies of another user, and the section with those that it lacks.
    fn cookies(&mut self, request: &HttpRequest) -> (String, String) {
        let headers = request.headers.iter().filter(|(name, _)| name == "cookie");
        let own = Vec::from_iter(
            headers
                .flat_map(|(_, value)| cookies::pairs(value))
                .map(|(name, value)| (name.to_owned(), value.to_owned())),
        );
        let is_others = self.jar.of(requests::path(request)).iter().any(|cookie| !own.contains(cookie));
        if is_others {
            self.jar = Jar::default();
        }
        let kept = self.jar.of(requests::path(request));
        let line = |(name, value): &(String, String)| {
            let variable = self
                .captured("cookie", value, false)
                .or_else(|| (!is_harmless(name, value)).then(|| self.secret(name, value)));
            format!("{}: {}\n", in_name(name), variable.unwrap_or_else(|| in_value(value)))
        };
        let lines = own.iter().filter(|cookie| !kept.contains(cookie)).map(line).collect();
        (if is_others { format!("# {CLEAR_COOKIES}\n") } else { String::new() }, section("Cookies", lines))
    }

    /// The body, and the media type that it implies.
    fn body(&mut self, request: &HttpRequest) -> (String, Option<&'static str>) {
        const FORM: &str = "application/x-www-form-urlencoded";
        let parts = multipart::parts(request).filter(|parts| {
            parts.iter().all(|part| part.file.is_some() || std::str::from_utf8(&part.content).is_ok())
        });
        let json = serde_json::from_slice::<Value>(&request.body)
            .ok()
            .filter(|json| json.is_object() || json.is_array());
        match (std::str::from_utf8(&request.body), parts, json) {
            (Ok(""), ..) => (String::new(), None),
            (_, Some(parts), _) => (
                section("Multipart", parts.into_iter().map(|part| self.part(part)).collect()),
                Some("multipart/form-data; boundary="),
            ),
            (Ok(original), _, Some(json)) => {
                let text = self.json("value", &json);
                // A signature may be over its very bytes.
                (
                    if text.contains("{{") || original.contains("{{") {
                        text
                    } else {
                        original.trim().to_owned()
                    } + "\n",
                    Some("application/json"),
                )
            }
            (Ok(text), ..)
                if request.header("content-type").is_some_and(|media| media.starts_with(FORM))
                    && text.contains('=') =>
            {
                (self.form("Form", &request.body), Some(FORM))
            }
            (Ok(text), ..) => (format!("`{}`\n", self.text("value", text, |text| escaped(text, "`"))), None),
            (Err(_), ..) => (format!("file,{};\n", self.file("body.bin", request.body.clone())), None),
        }
    }

    fn part(&mut self, multipart::Part { name, file, content }: multipart::Part) -> String {
        match file.filter(|(file, _)| !file.is_empty()) {
            Some((file, media)) => {
                format!("{}: file,{}; {media}\n", in_name(&name), self.file(&file, content))
            }
            None => self.line(&name, &String::from_utf8_lossy(&content)),
        }
    }

    /// The path of an upload. It keeps its name, which the application gets too.
    fn file(&mut self, name: &str, content: Vec<u8>) -> String {
        let name = name.replace(|letter: char| !letter.is_alphanumeric() && !"._-".contains(letter), "_");
        let name = name.trim_start_matches('.');
        let folder = self.style.uploads;
        let mut paths = [format!("{folder}/{name}")]
            .into_iter()
            .chain((2..).map(|count| format!("{folder}/{count}/{name}")));
        let path =
            paths.find(|path| self.files.get(path).is_none_or(|other| *other == content)).unwrap_or_default();
        self.files.insert(path.clone(), content);
        path
    }

    fn json(&mut self, name: &str, value: &Value) -> String {
        match value {
            Value::String(text) => format!("\"{}\"", self.text(name, text, in_json)),
            Value::Number(_) if is_password(name) => self.secret(name, &template::text(value)),
            Value::Number(_) => {
                self.captured(name, &template::text(value), false).unwrap_or_else(|| value.to_string())
            }
            Value::Array(items) => {
                format!("[{}]", Vec::from_iter(items.iter().map(|item| self.json(name, item))).join(", "))
            }
            Value::Object(members) => {
                let member = |(name, member): (&String, _)| {
                    format!("\"{}\": {}", in_json(name), self.json(name, member))
                };
                let text = Vec::from_iter(members.iter().map(member)).join(", ");
                // Three braces in a row would be read wrongly.
                format!("{{{text}{}}}", if text.ends_with("}}") { " " } else { "" })
            }
            Value::Null | Value::Bool(_) => value.to_string(),
        }
    }
}
