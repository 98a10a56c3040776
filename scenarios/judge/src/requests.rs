//! Recorded requests: their words, their secrets, and the few ways in which experiments change them.

pub(crate) mod damage;
pub(crate) mod examples;
mod graphql;
pub(crate) mod html;
pub(crate) mod hurl;
pub(crate) mod mail;
pub(crate) mod multipart;
mod rpc;
mod trace;
pub(crate) mod vary;

pub(crate) use trace::Trace;

use crate::fields::cut;
use base64::Engine;
use decode::{HttpRequest, HttpResponse};
use invariants::outcomes::{Answer, Fields, HIDDEN_ERROR};
use serde_json::Value;
use sim::history::Digest;
use sim::secrets::{is_harmless, password_fields};
use std::cell::RefCell;
use std::collections::BTreeSet;

/// The most letters of an answer that a message quotes.
const BRIEF_LETTERS: usize = 120;
/// The fewest letters of an ID that stands nowhere else by chance.
const ID_MIN: usize = 8;
/// The method of what is no request, but a command. Its path is the service that it runs in, and its body the line for a shell.
pub(crate) const RUN: &str = "RUN";
/// Headers about how a message was carried. Without `accept-encoding`, answers can be read.
pub(crate) const CARRIAGE: [&str; 4] = ["content-length", "transfer-encoding", "expect", "accept-encoding"];
/// The most letters of a command in its name.
const COMMAND_LETTERS: usize = 40;
/// The header with the real status of an answer that [hides an error](unmasked).
const STATUS: &str = ":status";

thread_local! {
    /// The [kinds](kind) of the requests in whose answers a false `ok` or `success` is data. Each world has its own thread.
    pub(crate) static DATA_FLAGS: RefCell<BTreeSet<String>> = RefCell::default();
}

pub(crate) fn path(request: &HttpRequest) -> &str {
    request.target.split('?').next().unwrap_or_default()
}

/// Its method and path. The query may hold a secret.
pub(crate) fn name(request: &HttpRequest) -> String {
    format!("{} {}{}", request.method, path(request), procedure(request))
}

/// Its method, and its path without what looks generated. That is the same in each run.
pub(crate) fn kind(request: &HttpRequest) -> String {
    format!("{} {}{}", request.method, decode::pattern(path(request)), procedure(request))
}

/// A space and its operation, if all operations have one path, or the start of its command.
pub(crate) fn procedure(request: &HttpRequest) -> String {
    if request.method == RUN {
        let line = String::from_utf8_lossy(&request.body);
        // Many lines of a crontab begin with their folder.
        let line =
            line.strip_prefix("cd ").and_then(|rest| rest.split_once("&&")).map_or(&*line, |(_, rest)| rest);
        let is_plain =
            |word: &&str| word.chars().all(|letter| letter.is_alphanumeric() || "-_./:".contains(letter));
        // The folder of the program tells least.
        let folder = line
            .split_whitespace()
            .next()
            .filter(is_plain)
            .and_then(|program| program.rfind('/'))
            .map_or(0, |at| at + 1);
        let words = line.trim_start()[folder..]
            .split_whitespace()
            .skip_while(|word| word.contains('=') && !word.contains(['"', '\'']))
            .take_while(is_plain)
            .map(|word| if crate::fields::is_id(word) { "*" } else { word });
        let mut words = Vec::from_iter(words);
        if words.join(" ").len() >= COMMAND_LETTERS {
            words.iter_mut().for_each(|word| *word = word.rsplit('/').next().unwrap_or(word));
        }
        return cut(&format!(" {}", words.join(" ")), COMMAND_LETTERS).trim_end().to_owned();
    }
    rpc::procedure(request).map(|procedure| format!(" {}", procedure.name)).unwrap_or_default()
}

/// Whether it isn't meant to change anything.
pub(crate) fn is_read(request: &HttpRequest) -> bool {
    request.method == "GET" || rpc::procedure(request).is_some_and(|procedure| procedure.is_query)
}

/// `response`, with a status of failure if it has an error inside.
pub(crate) fn unmasked(request: &HttpRequest, response: HttpResponse) -> HttpResponse {
    let is_data =
        || rpc::has_only_flag(&response) && DATA_FLAGS.with_borrow(|all| all.contains(&kind(request)));
    if rpc::hides_error(request, &response) && !is_data() { as_failure(response) } else { response }
}

/// The `response` to a recorded request that has had its effects. A flag alone doesn't make that a failure, now or later.
pub(crate) fn after_effects(request: &HttpRequest, response: HttpResponse) -> HttpResponse {
    if response.status != HIDDEN_ERROR || !rpc::has_only_flag(&response) {
        return response;
    }
    DATA_FLAGS.with_borrow_mut(|all| all.insert(kind(request)));
    HttpResponse { status: status(&response), ..response }
}

/// The same if it has other words in place of half of the `usual` [`wording`].
pub(crate) fn unmasked_by(usual: &BTreeSet<u16>, response: HttpResponse) -> HttpResponse {
    let is_other =
        |own: BTreeSet<u16>| !own.is_subset(usual) && 2 * usual.difference(&own).count() >= usual.len();
    if !usual.is_empty() && is_other(wording(&response)) { as_failure(response) } else { response }
}

/// The same for the answer to a `GET`, if it has nothing but an error, unlike the `usual` one.
pub(crate) fn unmasked_read(usual: &HttpResponse, response: HttpResponse) -> HttpResponse {
    let fails =
        |one: &HttpResponse| rpc::hides_error(&HttpRequest::default(), one) && !rpc::has_only_flag(one);
    if fails(&response) && !fails(usual) { as_failure(response) } else { response }
}

fn as_failure(mut response: HttpResponse) -> HttpResponse {
    response.headers.push((STATUS.to_owned(), response.status.to_string()));
    HttpResponse { status: HIDDEN_ERROR, ..response }
}

/// The status that the application has sent.
pub(crate) fn status(response: &HttpResponse) -> u16 {
    response.header(STATUS).and_then(|status| status.parse().ok()).unwrap_or(response.status)
}

/// Whether `response` has `text`, in any case.
pub(crate) fn shows(response: &HttpResponse, text: &str) -> bool {
    String::from_utf8_lossy(&response.body).to_lowercase().contains(&text.to_lowercase())
}

/// The long IDs that the `live` answer to `request` gives, and the `recorded` one didn't.
pub(crate) fn new_ids(request: &HttpRequest, recorded: &HttpResponse, live: &HttpResponse) -> Vec<String> {
    let mut leaves = Vec::new();
    vary::leaves(&serde_json::from_slice(&live.body).unwrap_or_default(), "", &mut leaves);
    let (sent, old) = (vary::values(request), given(recorded));
    let is_new = |(pointer, value): &(String, String)| {
        pointer.to_lowercase().ends_with("id")
            && !is_credential(pointer)
            && value.len() >= ID_MIN
            && !old.contains(value)
            && sent.iter().all(|(_, own)| own != value)
    };
    leaves.into_iter().filter(is_new).map(|(_, value)| value).collect()
}

/// The values in the JSON of `response`.
pub(crate) fn given(response: &HttpResponse) -> Vec<String> {
    let mut leaves = Vec::new();
    vary::leaves(&serde_json::from_slice(&response.body).unwrap_or_default(), "", &mut leaves);
    leaves.into_iter().map(|(_, value)| value).collect()
}

/// The passwords and keys in the body of `request`. A variant of one wouldn't be masked, and would give it away.
pub(crate) fn secrets(request: &HttpRequest) -> Vec<String> {
    let body = String::from_utf8_lossy(&request.body);
    if let Ok(json) = serde_json::from_str(&body) {
        return passwords_in(&json, false)
            .into_iter()
            .filter(|value| !rpc::is_syntax(request, value))
            .collect();
    }
    let fields = multipart::parts(request)
        .into_iter()
        .flatten()
        .filter(|part| part.file.is_none() && is_credential(&part.name));
    let fields = fields.filter_map(|part| String::from_utf8(part.content).ok());
    password_fields(&body).flat_map(|(_, value)| as_sent_and_decoded(value)).chain(fields).collect()
}

/// The values in `json` that are named like passwords. It `is_named` so itself.
fn passwords_in(json: &Value, is_named: bool) -> Vec<String> {
    match json {
        Value::String(text) if is_named => vec![text.clone()],
        Value::Number(number) if is_named => vec![number.to_string()],
        Value::String(text) => {
            password_fields(text).flat_map(|(_, value)| as_sent_and_decoded(value)).collect()
        }
        Value::Array(items) => items.iter().flat_map(|item| passwords_in(item, is_named)).collect(),
        Value::Object(members) => {
            let names_one = |name: &str| password_fields(&format!("{name}=")).next().is_some();
            let is_named = |name: &str| match (name, members.get("key").and_then(Value::as_str)) {
                // In a pair, the key names the value.
                ("key", _) if members.contains_key("value") => false,
                ("value", Some(key)) => names_one(key),
                _ => names_one(name),
            };
            members.iter().flat_map(|(name, member)| passwords_in(member, is_named(name))).collect()
        }
        _ => Vec::new(),
    }
}

fn as_sent_and_decoded(value: &str) -> impl Iterator<Item = String> {
    let decoded = form_urlencoded::parse(value.as_bytes()).next().map(|(text, _)| text.into_owned());
    [value.to_owned()].into_iter().chain(decoded)
}

/// Where `response` leads, without the query.
pub(crate) fn location(response: &HttpResponse) -> Option<&str> {
    response.header("location")?.split(['?', '#']).next()
}

/// An answer's status, and its first words or where it redirects to.
pub(crate) fn brief(response: &HttpResponse) -> String {
    if let Some(url) = location(response).filter(|url| response.status / 100 == 3 && !url.is_empty()) {
        return format!("{} to {}", response.status, cut(url, BRIEF_LETTERS));
    }
    let mut text = String::from_utf8_lossy(&response.body);
    if text.trim_start().starts_with('<') {
        text = html::Page::of(&text).gist().into();
    }
    let words = Vec::from_iter(text.split_whitespace().take(BRIEF_LETTERS)).join(" ");
    let words = words.strip_prefix(&format!("{} ", response.status)).unwrap_or(&words);
    format!("{} {}", status(response), cut(words, BRIEF_LETTERS)).trim_end().to_owned()
}

/// What the oracle gets of an answer.
pub(crate) fn answer(response: Option<&HttpResponse>) -> Answer {
    let Some(response) = response else { return Answer::default() };
    let body: serde_json::Map<_, _> = serde_json::from_slice(&response.body).unwrap_or_default();
    let fields = body
        .into_iter()
        .filter(|(name, value)| !value.is_null() && !crate::fields::is_id(name))
        .map(|(name, _)| name);
    let location = location(response).filter(|_| response.status >= 300);
    let shape = fields.chain(location.map(crate::ids::pattern)).collect();
    let error = (response.status == HIDDEN_ERROR).then(|| rpc::exception(response)).flatten();
    Answer { status: Some(response.status), shape, wording: wording(response), error, ..Answer::default() }
}

/// See [`Answer::wording`].
pub(crate) fn wording(response: &HttpResponse) -> BTreeSet<u16> {
    let digest = |text: &str| {
        let Digest([low, high, ..]) = Digest::of(text.as_bytes());
        u16::from_le_bytes([low, high])
    };
    let mut wording = BTreeSet::new();
    for (path, value) in (response.status == 200).then(|| values(response)).into_iter().flatten() {
        let Some(value) = value else { continue };
        let is_text = !value.bytes().any(|byte| byte.is_ascii_digit()) && !is_credential(&path);
        wording.insert(digest(&path));
        wording.extend(is_text.then(|| digest(&format!("{path}={value}"))));
    }
    wording
}

/// The values of an answer. A page has one for each text, so that a token or a time in it doesn't hide the others.
pub(crate) fn values(response: &HttpResponse) -> Fields {
    let text = String::from_utf8_lossy(&response.body);
    match text.trim_start().starts_with('<') {
        true => crate::fields::of_texts(html::Page::of(&text).texts()),
        false => crate::fields::of_body(&response.body),
    }
}

/// The header with its idempotency key.
pub(crate) fn key_header(request: &HttpRequest) -> Option<usize> {
    request.headers.iter().position(|(name, _)| decode::is_idempotency_key(name))
}

/// Whether a header with this name says who sends a request.
pub(crate) fn is_credential(name: &str) -> bool {
    ["authorization", "cookie"].contains(&name)
        || !is_harmless(name, "0") && !decode::is_idempotency_key(name)
}

/// Keeps the credentials of `request` out of the history, unless one of the `earlier` answers of this run gave them.
pub(crate) fn conceal(request: &HttpRequest, earlier: &[&HttpResponse]) {
    // The application stores and logs what it has decoded.
    let in_target = password_fields(&request.target).flat_map(|(_, value)| as_sent_and_decoded(value));
    let mut secrets = Vec::from_iter(self::secrets(request).into_iter().chain(in_target));
    secrets.dedup();
    for (name, value) in request.headers.iter().filter(|(name, _)| is_credential(name)) {
        match (name.as_str(), value.split_once(' ')) {
            ("authorization", Some((_, token))) => {
                secrets.extend(basic_password(token).into_iter().chain([token.to_owned()]))
            }
            ("cookie", _) => secrets
                .extend(value.split(';').filter_map(|cookie| Some(cookie.split_once('=')?.1.to_owned()))),
            _ => secrets.push(value.clone()),
        }
    }
    let is_given = |secret: &str| earlier.iter().rev().any(|response| gives(response, secret));
    for secret in secrets.iter().filter(|secret| !is_given(secret)) {
        let name = format!("recording-{}", &Digest::of(secret.as_bytes()).to_string()[..3]);
        // Plain words stay, since they may be part of a path too.
        crate::secrets::hide(&name, secret, false);
    }
}

/// Whether a header or the body of `response` has `value`.
pub(crate) fn gives(response: &HttpResponse, value: &str) -> bool {
    response.headers.iter().any(|(_, own)| own.contains(value))
        || std::str::from_utf8(&response.body).is_ok_and(|body| body.contains(value))
}

pub(crate) fn basic_password(token: &str) -> Option<String> {
    let login =
        String::from_utf8(base64::engine::general_purpose::STANDARD.decode(token.trim()).ok()?).ok()?;
    Some(login.split_once(':')?.1.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_redirect_is_known_by_its_path_alone() {
        let shape = |location: &str| {
            let headers = vec![("location".to_owned(), location.to_owned())];
            answer(Some(&HttpResponse { status: 302, headers, body: Vec::new() })).shape
        };
        assert_eq!(shape("/links#viuFkA"), shape("/links?page=two"));
        assert_ne!(shape("/links"), shape("/login"));
    }

    #[test]
    fn a_password_is_found_whole_and_the_key_of_a_pair_is_none() {
        let body = br#"{"password":"Invented7\"pass9","token":null,"tags":[{"key":"colour","value":"red"}]}"#;
        assert_eq!(
            secrets(&HttpRequest { body: body.into(), ..HttpRequest::default() }),
            ["Invented7\"pass9"]
        );
    }
}
