//! The same request with other values. No name says what a value means: the application accepts a variant, or doesn't.

use super::{multipart, rpc};
use crate::secrets;
use decode::HttpRequest;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeSet;

/// The most letters of a value that names an action.
const WORD_MAX: usize = 40;
/// The least length of an idempotency key whose variants keep its form.
const KEY_MIN: usize = 8;

/// The fewest letters of a text that stands nowhere else by chance.
const MARK_MIN: usize = 6;
const SHORT_MARK_MIN: usize = 4;

/// Where a value stands in a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Place {
    /// Of the path, without a suffix such as `.json`.
    Segment(usize),
    Query(String),
    /// A JSON pointer. A form counts as an object.
    Body(String),
}

/// Adds the texts, numbers and flags of `value`, each with its JSON pointer.
pub(super) fn leaves(value: &Value, pointer: &str, all: &mut Vec<(String, String)>) {
    let mut inner = |name: &str, item| {
        leaves(item, &format!("{pointer}/{}", name.replace('~', "~0").replace('/', "~1")), all)
    };
    match value {
        Value::Null => {}
        Value::Array(items) => {
            items.iter().enumerate().for_each(|(index, item)| inner(&index.to_string(), item))
        }
        Value::Object(members) => members.iter().for_each(|(name, member)| inner(name, member)),
        Value::String(text) => all.push((pointer.to_owned(), text.clone())),
        other => all.push((pointer.to_owned(), other.to_string())),
    }
}

pub(super) fn stem(segment: &str) -> &str {
    segment
        .rsplit_once('.')
        .filter(|(_, suffix)| suffix.bytes().all(|byte| byte.is_ascii_lowercase()))
        .map_or(segment, |(stem, _)| stem)
}

pub(crate) fn values(request: &HttpRequest) -> Vec<(Place, String)> {
    if request.method == super::RUN {
        return Vec::new();
    }
    let (path, query) = request.target.split_once('?').unwrap_or((&request.target, ""));
    let mut body = Vec::new();
    leaves(&crate::fields::parsed(&request.body).unwrap_or_default(), "", &mut body);
    if let Some(procedure) = rpc::procedure(request) {
        body.retain(|(pointer, _)| !procedure.frame.contains(&&**pointer));
    }
    let fields = multipart::parts(request).into_iter().flatten().filter(|part| part.file.is_none());
    body.extend(
        fields.filter_map(|part| Some((format!("/{}", part.name), String::from_utf8(part.content).ok()?))),
    );
    let segments = path
        .split('/')
        .enumerate()
        .skip(1)
        .map(|(index, segment)| (Place::Segment(index), stem(segment).to_owned()));
    let query = form_urlencoded::parse(query.as_bytes())
        .into_owned()
        .map(|(name, value)| (Place::Query(name), value));
    segments
        .chain(query)
        .chain(body.into_iter().map(|(pointer, value)| (Place::Body(pointer), value)))
        .collect()
}

/// `request` with `value` at `place`, unless that would alter a declared secret.
pub(crate) fn with(request: &HttpRequest, place: &Place, value: &str) -> HttpRequest {
    let is_secret = values(request).iter().any(|(own, old)| own == place && secrets::is_altered(old, value));
    if is_secret { request.clone() } else { replaced(request, place, value) }
}

/// `request` with `value` at `place`. In JSON, it keeps its type.
pub(super) fn replaced(request: &HttpRequest, place: &Place, value: &str) -> HttpRequest {
    let mut changed = request.clone();
    let (path, query) = request.target.split_at(super::path(request).len());
    match (place, serde_json::from_slice::<Value>(&request.body)) {
        (Place::Segment(at), _) => {
            let segment = |(index, own): (usize, &str)| {
                if index == *at { own.replacen(stem(own), value, 1) } else { own.to_owned() }
            };
            changed.target = Vec::from_iter(path.split('/').enumerate().map(segment)).join("/") + query;
        }
        (Place::Query(name), _) => {
            changed.target =
                format!("{path}?{}", form_with(query.trim_start_matches('?').as_bytes(), name, value))
        }
        (Place::Body(pointer), Ok(mut json)) => {
            if let Some(leaf) = json.pointer_mut(pointer) {
                *leaf = value.parse().ok().filter(|_| !leaf.is_string()).unwrap_or_else(|| value.into());
            }
            changed.body = json.to_string().into();
        }
        (Place::Body(pointer), Err(_)) => {
            changed.body = match multipart::boundary(request).zip(multipart::parts(request)) {
                Some((boundary, mut parts)) => {
                    let own =
                        parts.iter_mut().filter(|part| part.name == pointer[1..] && part.file.is_none());
                    own.for_each(|part| part.content = value.into());
                    multipart::body(boundary, &parts)
                }
                None => form_with(&request.body, &pointer[1..].replace("~1", "/").replace("~0", "~"), value)
                    .into(),
            };
        }
    }
    changed
}

/// `request` with each value for which `new` has another. A form may have several values under one name, as checkboxes do.
pub(super) fn mapped(
    mut request: HttpRequest,
    mut new: impl FnMut(&Place, &str) -> Option<String>,
) -> HttpRequest {
    let has_form = serde_json::from_slice::<Value>(&request.body).is_err();
    for (place, value) in values(&request) {
        let is_single = matches!(place, Place::Segment(_)) || matches!(place, Place::Body(_)) && !has_form;
        if is_single && let Some(value) = new(&place, &value) {
            request = replaced(&request, &place, &value);
        }
    }
    let mut form = |form: &[u8], place: fn(String) -> Place| {
        let old = Vec::from_iter(form_urlencoded::parse(form).into_owned());
        let pairs = Vec::from_iter(
            old.iter()
                .cloned()
                .map(|(name, value)| (name.clone(), new(&place(name), &value).unwrap_or(value))),
        );
        (pairs != old).then(|| form_urlencoded::Serializer::new(String::new()).extend_pairs(pairs).finish())
    };
    if let Some((path, query)) = request.target.split_once('?')
        && let Some(query) = form(query.as_bytes(), Place::Query)
    {
        request.target = format!("{path}?{query}");
    }
    if has_form && crate::fields::parsed(&request.body).is_some() {
        request.body = form(&request.body, |name| Place::Body(format!("/{name}")))
            .map_or(request.body, String::into_bytes);
    } else if let Some((boundary, old)) = multipart::boundary(&request).zip(multipart::parts(&request)) {
        let mut parts = old.clone();
        for part in parts.iter_mut().filter(|part| part.file.is_none()) {
            if let Some(value) =
                new(&Place::Body(format!("/{}", part.name)), &String::from_utf8_lossy(&part.content))
            {
                part.content = value.into();
            }
        }
        if parts != old {
            request.body = multipart::body(boundary, &parts);
        }
    }
    request
}

/// Like [`values`], with all values of a name.
pub(crate) fn all_values(request: &HttpRequest) -> Vec<(Place, String)> {
    let mut all = Vec::new();
    mapped(request.clone(), |place, value| {
        all.push((place.clone(), value.to_owned()));
        None
    });
    all
}

fn form_with(form: &[u8], name: &str, value: &str) -> String {
    let pairs = form_urlencoded::parse(form)
        .map(|(own, old)| if own == name { (own, value.into()) } else { (own, old) });
    form_urlencoded::Serializer::new(String::new()).extend_pairs(pairs).finish()
}

/// The `turn`th other value of the same form, from 1: a higher number, the other flag, or a text with other last letters.
/// A declared secret has none, and stays as it is.
pub(crate) fn other(value: &str, turn: u32) -> String {
    Some(shifted(value, turn))
        .filter(|new| !secrets::is_altered(value, new))
        .unwrap_or_else(|| value.to_owned())
}

fn shifted(value: &str, turn: u32) -> String {
    if let Ok(flag) = value.parse::<bool>() {
        return (!flag).to_string();
    }
    if let Some(number) = value.parse::<i32>().ok().filter(|number| number.to_string() == value) {
        return (i64::from(number) + i64::from(turn)).to_string();
    }
    let (mut bytes, mut carry) = (value.as_bytes().to_vec(), turn);
    // The domain of an address stays, and so does the zone of a time.
    let end = value.find('@').unwrap_or(value.trim_end_matches('Z').len());
    for byte in bytes[..end].iter_mut().rev() {
        // Hexadecimal stays hexadecimal.
        let classes = [b'0'..=b'9', b'a'..=b'f', b'g'..=b'z', b'A'..=b'F', b'G'..=b'Z'];
        let Some(class) = classes.into_iter().find(|class| class.contains(byte)) else { continue };
        let size = u32::from(class.end() - class.start() + 1);
        *byte = class.start() + ((u32::from(*byte - class.start()) + carry % size) % size) as u8;
        carry /= size;
    }
    String::from_utf8(bytes).unwrap_or_else(|_| value.to_owned())
}

/// Whether `value` is free text, and no number, flag or date.
pub(crate) fn is_text(value: &str) -> bool {
    let is_date =
        value.split_once('-').is_some_and(|(year, _)| year.len() == 4 && year.parse::<u16>().is_ok());
    !is_date && value.parse::<f64>().is_err() && value.parse::<bool>().is_err() && other(value, 1) != value
}

/// Whether no store or answer would escape or shorten `text`.
pub(crate) fn is_plain(text: &str) -> bool {
    text.len() <= WORD_MAX
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b" -_.@".contains(&byte))
}

/// The text at `places` by which `request` can be recognised in a store or an answer.
pub(crate) fn mark(request: &HttpRequest, places: &[Place]) -> Option<String> {
    plain_text(request, places, MARK_MIN)
}

/// The same with a shorter text, which others may have too.
pub(crate) fn short_mark(request: &HttpRequest, places: &[Place]) -> Option<String> {
    plain_text(request, places, SHORT_MARK_MIN)
}

fn plain_text(request: &HttpRequest, places: &[Place], least: usize) -> Option<String> {
    let texts = values(request).into_iter().filter(|(place, _)| places.contains(place));
    texts.map(|(_, text)| text).find(|text| is_plain(text) && text.len() >= least)
}

/// `request` as another one of its user: with the `turn`th other value at `places`, and another idempotency key.
pub(crate) fn varied(request: &HttpRequest, places: &[Place], turn: u32) -> HttpRequest {
    let chosen = values(request).into_iter().filter(|(place, _)| places.contains(place));
    let mut varied =
        chosen.fold(request.clone(), |varied, (place, value)| with(&varied, &place, &other(&value, turn)));
    if let Some(at) = super::key_header(request) {
        // A short key has too few others for a long load.
        let key = &request.headers[at].1;
        varied.headers[at].1 =
            if key.len() < KEY_MIN && turn > 1 { format!("{key}-{turn}") } else { other(key, turn) };
    }
    varied
}

/// The first field that has another plain word in each of several `requests`. What `is_stored` is data.
pub(crate) fn telling_apart(requests: &[&HttpRequest], is_stored: impl Fn(&str) -> bool) -> Option<Place> {
    let tells = |place: &Place| {
        let word = |request: &&HttpRequest| {
            selection(request, place)
                .filter(|words| words.split_once('=').is_some_and(|(_, word)| !is_stored(word)))
        };
        requests
            .iter()
            .map(word)
            .collect::<Option<BTreeSet<_>>>()
            .is_some_and(|words| words.len() == requests.len())
    };
    values(requests.get(..2)?[0]).into_iter().map(|(place, _)| place).find(tells)
}

/// The field of `request` at `place` if it has a plain word, as in `action=move`.
pub(crate) fn selection(request: &HttpRequest, place: &Place) -> Option<String> {
    let (Place::Query(name) | Place::Body(name)) = place else { return None };
    let name = name.strip_prefix('/').unwrap_or(name);
    let (_, value) = values(request).into_iter().find(|(own, _)| own == place)?;
    let is_word = (1..=WORD_MAX).contains(&value.len())
        && value.bytes().all(|byte| byte.is_ascii_alphabetic() || b"_-.".contains(&byte));
    (is_word && !name.contains('/') && !super::is_credential(name)).then(|| format!("{name}={value}"))
}

/// The parts of its query that may choose the action, such as `controller=task`. What `is_stored` is data.
pub(crate) fn route(request: &HttpRequest, is_stored: impl Fn(&str) -> bool) -> Vec<String> {
    let part = |(place, value): (Place, String)| {
        let Place::Query(name) = place else { return None };
        // A flag such as `?delete` is its own value.
        let is_flag = request.target.split(['?', '&']).any(|part| part == name);
        let (before, value) =
            if is_flag { (String::new(), name.clone()) } else { (format!("{name}="), value) };
        let pattern = decode::pattern(&value);
        let is_route = pattern.len() <= WORD_MAX
            && (pattern == value || value.starts_with('/'))
            && pattern.contains(|letter: char| letter.is_ascii_alphabetic())
            && pattern.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-./*".contains(&byte));
        (is_route && !super::is_credential(&name) && !is_stored(&value)).then(|| before + &pattern)
    };
    values(request).into_iter().filter_map(part).collect()
}

/// The values of its cookies and credentials.
pub(crate) fn credentials(request: &HttpRequest) -> BTreeSet<&str> {
    let headers = request.headers.iter().filter(|(name, _)| super::is_credential(name));
    let parts = headers.flat_map(|(_, value)| value.split([';', ' ']));
    let values = parts.map(|part| part.split_once('=').map_or(part, |(_, value)| value));
    values.filter(|value| value.len() >= KEY_MIN).collect()
}

/// `request` with the cookies and credentials of `other`.
pub(crate) fn by_user_of(request: &HttpRequest, other: &HttpRequest) -> HttpRequest {
    let mut request = request.clone();
    for (name, value) in request.headers.iter_mut().filter(|(name, _)| super::is_credential(name)) {
        other.header(name).into_iter().for_each(|theirs| theirs.clone_into(value));
    }
    request
}

/// Two requests that each have some of the fields of a JSON object.
pub(crate) fn halves(request: &HttpRequest) -> Option<[HttpRequest; 2]> {
    let object: serde_json::Map<_, _> = serde_json::from_slice(&request.body).ok()?;
    let half = |is_first: bool| {
        let members = object.iter().enumerate().filter(|(index, _)| (*index == 0) == is_first);
        let body = Value::from_iter(members.map(|(_, (name, value))| (name.clone(), value.clone())));
        HttpRequest { body: body.to_string().into(), ..varied(request, &[], u32::from(is_first)) }
    };
    (object.len() > 1 && rpc::procedure(request).is_none()).then(|| [half(true), half(false)])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_values_keep_their_form_and_differ_from_each_other() {
        let others = ["ann@example.com", "7", "true", "2026-12-29T10:00:00Z", "c0ffee-0f", "", "007"]
            .map(|value| other(value, 1));
        assert_eq!(others, ["ano@example.com", "8", "false", "2026-12-29T10:00:01Z", "c0ffee-0a", "", "008"]);
        assert_eq!(BTreeSet::from_iter((0..30).map(|turn| other("Tea club", turn))).len(), 30);
    }

    #[test]
    fn a_route_has_the_words_of_a_query_and_no_data() {
        let of = |target: &str| {
            route(&HttpRequest { target: target.to_owned(), ..HttpRequest::default() }, |word| word == "tea")
        };
        assert_eq!(of("/?c=Task&a=save&id=7&item=tea&csrf_token=abc&ref=x9f3"), ["c=Task", "a=save"]);
        assert_eq!(of("/index.php?to=/v2/posts/12"), ["to=/v2/posts/*"]);
        assert_eq!(of("/script.php?end_async&note=&x9f3"), ["end_async"]);
    }

    #[test]
    fn a_short_idempotency_key_never_comes_twice() {
        let headers = vec![("idempotency-key".to_owned(), "k1".to_owned())];
        let request = HttpRequest { headers, ..HttpRequest::default() };
        assert_eq!(
            BTreeSet::from_iter((0..1000).map(|turn| varied(&request, &[], turn).headers)).len(),
            1000
        );
    }

    #[test]
    fn a_variant_changes_only_its_places_and_its_idempotency_key() {
        let request = |key: &str, body: &str| HttpRequest {
            method: "POST".to_owned(),
            target: "/orders".to_owned(),
            headers: vec![("idempotency-key".to_owned(), key.to_owned())],
            body: body.into(),
        };
        let places = [Place::Body("/items/0/count".to_owned()), Place::Body("/name".to_owned())];
        let json = varied(&request("k1", r#"{"items":[{"count":2,"id":"5"}],"name":"10"}"#), &places, 1);
        assert_eq!(json, request("k2", r#"{"items":[{"count":3,"id":"5"}],"name":"11"}"#));
        assert_eq!(
            varied(&request("k1", "name=a+b&tag=x&tag=y"), &places, 1),
            request("k2", "name=a+c&tag=x&tag=y")
        );
    }

    #[test]
    fn a_declared_secret_is_never_varied() {
        secrets::declare("licence", "InventedH2w4e6r8t0");
        let request = HttpRequest {
            body: br#"{"a":"my InventedH2w4e6r8t0","b":"tea"}"#.into(),
            ..HttpRequest::default()
        };
        let places = ["/a", "/b"].map(|pointer| Place::Body(pointer.to_owned()));
        assert_eq!(varied(&request, &places, 1).body, br#"{"a":"my InventedH2w4e6r8t0","b":"teb"}"#);
        assert_eq!(with(&request, &places[0], "MY INVENTEDH2W4E6R8T0"), request);
        assert_eq!(other("ann@InventedH2w4e6r8t0", 1), "ano@InventedH2w4e6r8t0");
    }
}
