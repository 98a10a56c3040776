//! Recorded requests: their words, their secrets, and the few ways in which experiments change them.

mod trace;
pub(crate) mod vary;

pub(crate) use trace::Trace;

use base64::Engine;
use decode::{HttpRequest, HttpResponse};
use invariants::outcomes::Answer;
use sim::history::Digest;
use sim::secrets::{is_harmless, password_fields};

/// The most letters of an answer that a message quotes.
const BRIEF_LETTERS: usize = 120;

pub(crate) fn path(request: &HttpRequest) -> &str {
    request.target.split('?').next().unwrap_or_default()
}

/// Its method and path. The query may hold a secret.
pub(crate) fn name(request: &HttpRequest) -> String {
    format!("{} {}", request.method, path(request))
}

/// Its method, and its path without what looks generated. That is the same in each run.
pub(crate) fn kind(request: &HttpRequest) -> String {
    format!("{} {}", request.method, decode::pattern(path(request)))
}

/// Whether `response` has `text`, in any case.
pub(crate) fn shows(response: &HttpResponse, text: &str) -> bool {
    String::from_utf8_lossy(&response.body).to_lowercase().contains(&text.to_lowercase())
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
    password_fields(&body).flat_map(|(_, value)| as_sent_and_decoded(value)).collect()
}

fn as_sent_and_decoded(value: &str) -> impl Iterator<Item = String> {
    let decoded = form_urlencoded::parse(value.as_bytes()).next().map(|(text, _)| text.into_owned());
    [value.to_owned()].into_iter().chain(decoded)
}

/// An answer's status and first words.
pub(crate) fn brief(response: &HttpResponse) -> String {
    let text = String::from_utf8_lossy(&response.body);
    let words = Vec::from_iter(text.split_whitespace().take(BRIEF_LETTERS)).join(" ");
    format!("{} {}", response.status, cut(&words, BRIEF_LETTERS)).trim_end().to_owned()
}

/// The first `letters` of `text`. A secret that is cut is concealed only before the ellipsis.
pub(crate) fn cut(text: &str, letters: usize) -> String {
    text.char_indices().nth(letters).map_or_else(|| text.to_owned(), |(end, _)| format!("{}…", &text[..end]))
}

/// What the oracle gets of an answer.
pub(crate) fn answer(response: Option<&HttpResponse>) -> Answer {
    let Some(response) = response else { return Answer::default() };
    let body: serde_json::Map<_, _> = serde_json::from_slice(&response.body).unwrap_or_default();
    let fields = body
        .into_iter()
        .filter(|(name, value)| !value.is_null() && !crate::fields::is_id(name))
        .map(|(name, _)| name);
    let location =
        response.header("location").and_then(|url| url.split('?').next()).filter(|_| response.status >= 300);
    Answer { status: Some(response.status), shape: fields.chain(location.map(decode::pattern)).collect() }
}

/// The header with its idempotency key.
pub(crate) fn key_header(request: &HttpRequest) -> Option<usize> {
    request.headers.iter().position(|(name, _)| decode::is_idempotency_key(name))
}

/// Whether a header with this name says who sends a request.
fn is_credential(name: &str) -> bool {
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
        sim::node::with_mask(|mask| mask.add(&name, secret, false));
    }
}

/// Whether a header or the body of `response` has `value`.
pub(crate) fn gives(response: &HttpResponse, value: &str) -> bool {
    response.headers.iter().any(|(_, own)| own.contains(value))
        || std::str::from_utf8(&response.body).is_ok_and(|body| body.contains(value))
}

fn basic_password(token: &str) -> Option<String> {
    let login =
        String::from_utf8(base64::engine::general_purpose::STANDARD.decode(token.trim()).ok()?).ok()?;
    Some(login.split_once(':')?.1.to_owned())
}
