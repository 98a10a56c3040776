//! Follows values from answers into later requests. Where a live answer differs from the recorded one, later requests get the live value.

use super::html::{self, Page};
use super::mail::Mail;
use super::multipart;
use super::vary::{self, Place};
use decode::{HttpRequest, HttpResponse};
use serde_json::Value;

/// From this length on, a value means the same wherever it stands. A shorter one may be a quantity as well as an ID.
pub(super) const DISTINCT: usize = 8;

#[derive(Clone, Default)]
pub(crate) struct Trace {
    /// The latest last.
    pairs: Vec<Pair>,
}

#[derive(Clone, Default)]
struct Pair {
    recorded: String,
    live: String,
    /// The field that had it, and the path of the request that got it, in lower case.
    field: String,
    path: String,
}

impl Trace {
    pub(crate) fn learn(&mut self, request: &HttpRequest, recorded: &HttpResponse, live: &HttpResponse) {
        let mut fresh = values(live);
        for (place, old) in values(recorded) {
            let Some(at) = fresh.iter().position(|(other, _)| *other == place) else { continue };
            let (_, new) = fresh.remove(at);
            // An ID that is the same again still says which of several kinds a short value is of.
            if !old.is_empty() && (old != new || old.len() < DISTINCT) {
                let field = place.rsplit('/').next().unwrap_or_default().to_lowercase();
                self.pairs.push(Pair {
                    recorded: old,
                    live: new,
                    field,
                    path: super::path(request).to_lowercase(),
                });
            }
        }
    }

    /// The same if `live` may have another layout. What a read still shows has only moved. A list of another length has
    /// other entities in its places, so it says nothing of a value that `is_known` from an earlier answer.
    pub(crate) fn learn_from_other_version(
        &mut self,
        request: &HttpRequest,
        recorded: &HttpResponse,
        live: &HttpResponse,
        is_known: impl Fn(&str) -> bool,
    ) {
        let known = self.pairs.len();
        self.learn(request, recorded, live);
        let shown = if super::is_read(request) { values(live) } else { Vec::new() };
        let is_json = matches!(live.body.trim_ascii_start().first(), Some(b'{' | b'['));
        let usual = if is_json && super::is_read(request) { values(recorded) } else { Vec::new() };
        let is_displaced = |pair: &Pair| {
            let end = format!("/{}", pair.field);
            let [then, now] = [&usual, &shown]
                .map(|all| all.iter().filter(|(place, _)| place.to_lowercase().ends_with(&end)).count());
            then > 0 && then != now && is_known(&pair.recorded)
        };
        let has_moved = |pair: &mut Pair| {
            pair.recorded != pair.live
                && (shown.iter().any(|(_, value)| *value == pair.recorded) || is_displaced(pair))
        };
        self.pairs.extract_if(known.., has_moved).for_each(drop);
    }

    /// Lets later requests have the `live` value wherever they had the `recorded` one.
    pub(crate) fn follow(&mut self, recorded: String, live: String) {
        self.pairs.push(Pair { recorded, live, ..Pair::default() });
    }

    /// If `request` follows a link of the kind that one of this run's `mails` has, its tokens are those of the latest.
    pub(crate) fn learn_link(&mut self, request: &HttpRequest, mails: &[Mail]) {
        let parts = |target: &str| Vec::from_iter(target.split(['/', '?', '=', '&']).map(str::to_owned));
        let own = parts(&request.target);
        let texts = mails.iter().rev().map(|mail| format!("{} {}", mail.text, html::unescaped(&mail.html)));
        for text in texts {
            let words = text.split(|letter: char| letter.is_whitespace() || "\"'<>()".contains(letter));
            for link in words
                .filter_map(|word| word.split_once("://")?.1.split_once('/'))
                .map(|(_, rest)| parts(&format!("/{rest}")))
            {
                let differing = Vec::from_iter(own.iter().zip(&link).filter(|(old, new)| old != new));
                let is_token = |(old, new): &(&String, &String)| {
                    old.len().min(new.len()) >= DISTINCT && decode::pattern(old) != **old
                };
                let is_known =
                    |(old, _): &(&String, &String)| self.pairs.iter().any(|pair| pair.recorded == **old);
                let tokens = Vec::from_iter(differing.iter().filter(|one| is_token(one) && !is_known(one)));
                if link.len() == own.len()
                    && !tokens.is_empty()
                    && differing.iter().all(|one| is_token(one) || is_known(one))
                {
                    let pair = |(old, new): &&(&String, &String)| Pair {
                        recorded: (*old).clone(),
                        live: (*new).clone(),
                        ..Pair::default()
                    };
                    return self.pairs.extend(Vec::from_iter(tokens.iter().map(pair)));
                }
            }
        }
    }

    pub(crate) fn apply(&self, request: &HttpRequest) -> HttpRequest {
        let mut request = request.clone();
        let segments: Vec<String> = super::path(&request).split('/').map(str::to_lowercase).collect();
        for (place, value) in vary::values(&request) {
            let (name, needs_field) = match &place {
                Place::Segment(index) => (segments[index.saturating_sub(1)].clone(), false),
                Place::Query(name) => (name.to_lowercase(), true),
                Place::Body(pointer) => (
                    pointer
                        .rsplit('/')
                        .find(|name| name.parse::<usize>().is_err())
                        .unwrap_or_default()
                        .to_lowercase(),
                    true,
                ),
            };
            let is_fitting = |pair: &&Pair| {
                pair.recorded == value && (!needs_field || name.trim_end_matches('s').ends_with(&pair.field))
            };
            let pairs = self.pairs.iter().filter(is_fitting).filter(|_| value.len() < DISTINCT);
            let pair = pairs.max_by_key(|pair| affinity(&name, &pair.field, &pair.path));
            if let Some(pair) = pair.filter(|pair| pair.live != value) {
                request = vary::replaced(&request, &place, &pair.live);
            }
        }
        // An answer may have a token, and a part of it too.
        let mut long = Vec::from_iter(self.pairs.iter().rev().filter(|pair| pair.recorded.len() >= DISTINCT));
        long.sort_by_key(|pair| std::cmp::Reverse(pair.recorded.len()));
        for Pair { recorded, live, .. } in long {
            let encoded = |text: &str| form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>();
            let replace =
                |text: &str| text.replace(recorded, live).replace(&encoded(recorded), &encoded(live));
            request.target = replace(&request.target);
            request.headers.iter_mut().for_each(|(_, value)| *value = replace(value));
            if let Ok(body) = std::str::from_utf8(&request.body) {
                request.body = replace(body).into();
            } else if let Some(at) = multipart::find(&request.body, recorded.as_bytes()) {
                request.body.splice(at..at + recorded.len(), live.bytes());
            }
        }
        request
    }
}

/// How well a short value that came in `field` from `path` fits the place `name`: `project_id` and `/projects/7` get the ID that
/// came from `/projects`. It has whether the field names that kind, the path does, the field is `id`, and it ends so.
pub(super) fn affinity(name: &str, field: &str, path: &str) -> (bool, bool, bool, bool) {
    let kind = String::from_iter(name.chars().take(4));
    let is_of_kind = path.trim_end_matches('/').rsplit('/').next().is_some_and(|last| last.contains(&kind));
    (field.contains(&kind) && field.ends_with("id"), is_of_kind, field == "id", field.ends_with("id"))
}

/// The values of an answer by their place: in cookies, other headers, JSON, plain `name=value`, and the fields and links of a page.
fn values(response: &HttpResponse) -> Vec<(String, String)> {
    let mut all = Vec::new();
    for (name, value) in &response.headers {
        match (name.as_str(), value.split(';').next().and_then(|cookie| cookie.split_once('='))) {
            ("set-cookie", Some((cookie, value))) => {
                // A script of the page may send it back decoded.
                let decoded =
                    form_urlencoded::parse(value.replace('+', "%2B").replace('=', "%3D").as_bytes())
                        .next()
                        .map(|(text, _)| text.into_owned());
                all.extend(
                    [Some(value.to_owned()), decoded]
                        .into_iter()
                        .flatten()
                        .map(|value| (format!("cookie {cookie}"), value)),
                );
            }
            ("location", _) => {
                add_link(&mut all, value);
                // A random ID needn't look like one, but it keeps its place and length.
                let parts = super::location(response).into_iter().flat_map(|url| url.split('/')).enumerate();
                let mixed = parts.filter(|(_, part)| is_mixed(part));
                all.extend(
                    mixed.map(|(at, part)| (format!("location {at} {}/id", part.len()), part.to_owned())),
                );
            }
            ("date" | "expires" | "content-length" | "content-type", _) => {}
            _ => all.push((format!("header {name}"), value.clone())),
        }
    }
    if let Ok(json) = serde_json::from_slice::<Value>(&response.body) {
        vary::leaves(&json, "", &mut all);
        return all;
    }
    let text = String::from_utf8_lossy(&response.body);
    if !text.contains('<') {
        let pairs = text.split(['&', '\n']).filter_map(|pair| pair.split_once(['=', ':']));
        let tokens = pairs
            .map(|(name, value)| (name, value.trim()))
            .filter(|(_, value)| value.len() >= DISTINCT && !value.contains(' '));
        all.extend(tokens.map(|(name, value)| (name.to_owned(), value.to_owned())));
    }
    for element in Page::of(&text).elements {
        let attribute = |name: &str| element.attribute(name);
        let value = attribute("value").or(attribute("content")).map(str::to_owned);
        all.extend(attribute("name").map(str::to_owned).zip(value));
        attribute("href").or(attribute("action")).into_iter().for_each(|link| add_link(&mut all, link));
    }
    all
}

/// Whether `word` has small letters, and digits or capitals inside.
pub(super) fn is_mixed(word: &str) -> bool {
    word.bytes().all(|letter| letter.is_ascii_alphanumeric())
        && word.bytes().any(|letter| letter.is_ascii_lowercase())
        && word.bytes().skip(1).any(|letter| !letter.is_ascii_lowercase())
}

/// Each part of a link has the link's pattern as its place.
fn add_link(all: &mut Vec<(String, String)>, link: &str) {
    let path = link
        .split_once("://")
        .and_then(|(_, rest)| rest.find('/').map(|start| &rest[start..]))
        .unwrap_or(link);
    let parts = path.split(['/', '?', '=', '&']).filter(|part| crate::fields::is_id(part));
    all.extend(parts.map(|part| (format!("{}/id", decode::pattern(path)), part.to_owned())));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(target: &str, body: &str) -> HttpRequest {
        HttpRequest {
            method: "POST".to_owned(),
            target: target.to_owned(),
            headers: Vec::new(),
            body: body.into(),
        }
    }

    fn response(cookie: &str, body: &str) -> HttpResponse {
        HttpResponse {
            status: 200,
            headers: vec![("set-cookie".to_owned(), format!("sid={cookie}; Path=/"))],
            body: body.into(),
        }
    }

    #[test]
    fn a_short_id_follows_its_kind_and_a_quantity_stays() {
        let mut trace = Trace::default();
        trace.learn(&request("/projects", ""), &response("", r#"{"id":1}"#), &response("", r#"{"id":7}"#));
        trace.learn(&request("/tasks", ""), &response("", r#"{"id":1}"#), &response("", r#"{"id":3}"#));
        let sent = trace.apply(&request("/projects/1/tasks/1.json?page=1", r#"{"count":1,"task_id":1}"#));
        assert_eq!(sent, request("/projects/7/tasks/3.json?page=1", r#"{"count":1,"task_id":3}"#));
    }

    #[test]
    fn a_token_is_replaced_before_its_last_letters() {
        let (mut trace, answer) = (Trace::default(), |end| {
            response("", &format!(r#"{{"key":"{end}-{end}5678","last":"{end}5678"}}"#))
        });
        trace.learn(&request("/tokens", ""), &answer("abcd"), &answer("wxyz"));
        assert_eq!(trace.apply(&request("/abcd-abcd5678", "")).target, "/wxyz-wxyz5678");
    }

    #[test]
    fn a_token_is_followed_from_plain_text() {
        for layout in ["Id=null\nAuth=ann/TOKEN\n", "scope=all&key=ann/TOKEN", "key: ann/TOKEN\r\n"] {
            let [recorded, live] =
                ["abcd1234", "wxyz5678"].map(|token| response("", &layout.replace("TOKEN", token)));
            let mut trace = Trace::default();
            trace.learn(&request("/login", ""), &recorded, &live);
            assert_eq!(trace.apply(&request("/ann/abcd1234", "")).target, "/ann/wxyz5678", "{layout}");
        }
    }

    #[test]
    fn an_answer_with_two_equal_ids_tells_them_apart() {
        let (mut trace, answer) =
            (Trace::default(), |id| response("", &format!(r#"{{"id":{id},"parcelId":1}}"#)));
        trace.learn(&request("/parcels/1/documents", ""), &answer(1), &answer(5));
        assert_eq!(
            ["/documents/1", "/parcels/1"].map(|path| trace.apply(&request(path, "")).target),
            ["/documents/5", "/parcels/1"]
        );
    }

    #[test]
    fn cookies_and_the_tokens_of_forms_are_those_of_this_run() {
        let page =
            |token: &str| format!(r#"<form><input type="hidden" name="guard" value="{token}"></form>"#);
        let mut trace = Trace::default();
        trace.learn(
            &request("/new", ""),
            &response("old-session", &page("old/token+1")),
            &response("new-session", &page("new/token+2")),
        );
        let with = |cookie: &str, body| HttpRequest {
            headers: vec![("cookie".to_owned(), format!("sid={cookie}"))],
            ..request("/notes", body)
        };
        assert_eq!(
            trace.apply(&with("old-session", "guard=old%2Ftoken%2B1&a=b")),
            with("new-session", "guard=new%2Ftoken%2B2&a=b")
        );
    }
}
