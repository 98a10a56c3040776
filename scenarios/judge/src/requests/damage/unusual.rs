//! Valid requests that nobody may have expected: each part varies within what its form and HTTP allow.

use super::{Edit, Field, Flaw, Poison, Validity, fields, has_secret, secrets_of, set};
use crate::requests;
use crate::requests::vary::{self, Place};
use decode::HttpRequest;
use serde_json::{Value, json};
use std::ops::Range;

/// A number grows in steps, so that the first that needs too much memory doesn't need all of the host's.
const FACTORS: [u64; 3] = [100, 10_000, 1_000_000];
const NUMBER_MAX: u64 = 100_000_000;
/// Just within the usual limit of a column, and within that of a body.
const LENGTHS: [usize; 2] = [250, 9000];
/// The most items and bytes of a long list.
const ITEMS_MAX: usize = 1000;
const BYTES_MAX: usize = 60_000;
/// Parsers of JSON take this depth.
const DEPTH: usize = 100;
/// Letters of four bytes, and signs that patterns and formats give a meaning.
const RARE_SIGNS: &str = "\u{1f600}\u{301}'(%{";
/// Days that calendars have, and programs may not.
const RARE_DATES: [&str; 2] = ["2028-02-29", "1900-01-01"];
/// A server chooses its answer by these, and a cache may then give that answer to all.
const HEADERS: [(&str, &str, &str); 11] = [
    ("range", "asks for one byte", "bytes=0-0"),
    ("if-none-match", "matches any version", "*"),
    ("if-modified-since", "is in the future", "Fri, 01 Jan 2100 00:00:00 GMT"),
    ("accept", "names another type", "application/xml"),
    ("accept", "names a page", "text/html"),
    ("accept-language", "names another language", "de"),
    ("accept-language", "names an unknown language", "zz-ZZ"),
    ("host", "names another host", "other.example"),
    ("x-forwarded-host", "names another host", "other.example"),
    ("x-forwarded-proto", "names another scheme", "https"),
    ("origin", "names another site", "https://other.example"),
];

type Variant = (Validity, Flaw);

fn unusual(how: &'static str, value: impl Into<Value>) -> Variant {
    (Validity::Unusual, set(how, value))
}

fn large(how: &'static str, value: impl Into<Value>) -> Variant {
    (Validity::Large, set(how, value))
}

/// The multiples of `number` that a column of 32 bits takes.
fn multiples(number: &str) -> impl Iterator<Item = u64> + use<> {
    let whole =
        number.trim_start_matches('-').split('.').next().and_then(|digits| digits.parse::<u64>().ok());
    let all = FACTORS.into_iter().filter_map(move |factor| whole?.max(1).checked_mul(factor));
    all.filter(|multiple| *multiple <= NUMBER_MAX)
}

/// Where `text` has runs of signs that are `such`.
fn runs(text: &str, such: fn(&u8) -> bool) -> Vec<Range<usize>> {
    let (mut all, mut start) = (Vec::new(), 0);
    for run in text.as_bytes().chunk_by(|one, other| such(one) == such(other)) {
        all.extend(such(&run[0]).then_some(start..start + run.len()));
        start += run.len();
    }
    all
}

fn of_text(text: &str) -> Vec<Variant> {
    let with = |at: &Range<usize>, new: &str| format!("{}{new}{}", &text[..at.start], &text[at.end..]);
    if text.parse::<f64>().is_ok() {
        return multiples(text).map(|number| large("is large", number.to_string())).collect();
    } else if text.get(..10).is_some_and(|day| day.parse::<jiff::civil::Date>().is_ok()) {
        return RARE_DATES.map(|day| unusual("is a rare date", with(&(0..10), day))).into();
    } else if crate::fields::is_id(text) && !text.contains([' ', '@', '/']) && text.len() >= 16 {
        return vec![unusual("names nothing", vary::other(text, 70_001))];
    }
    let mut words = runs(text, u8::is_ascii_alphabetic);
    // In a sentence, one word is as good as another. A path or an address begins and ends with different things.
    let inner = usize::from(!text.contains(' '))..words.len().saturating_sub(1);
    if !inner.is_empty() {
        words.drain(inner);
    }
    let other = |at: &Range<usize>| unusual("names nothing", with(at, &vary::other(&text[at.clone()], 1)));
    let mut all = Vec::from_iter(words.iter().map(other));
    for at in runs(text, u8::is_ascii_digit).iter().take(2) {
        let number = multiples(&text[at.clone()]).nth(1);
        all.extend(number.map(|number| large("has a large number", with(at, &number.to_string()))));
    }
    // An address keeps its domain.
    let end = text.find('@').unwrap_or(text.len());
    all.push(unusual("has rare signs", with(&(end..end), RARE_SIGNS)));
    let fillings = LENGTHS.into_iter().filter_map(|length| length.checked_sub(text.len()));
    all.extend(fillings.map(|length| large("is long", with(&(end..end), &"x".repeat(length)))));
    all
}

fn variants(value: &Value, secrets: &[String]) -> Vec<Variant> {
    match value {
        Value::String(text) if !has_secret(text, secrets) => of_text(text),
        Value::Number(number) => {
            multiples(&number.to_string()).map(|number| large("is large", number)).collect()
        }
        Value::Array(items) => {
            let many = |item: &Value| vec![item.clone(); ITEMS_MAX.min(BYTES_MAX / item.to_string().len())];
            let many = items.first().map(many).filter(|many| many.len() > items.len());
            Vec::from_iter(many.map(|many| large("has many items", many)))
        }
        Value::Object(members) => {
            let mut members = members.clone();
            members.insert("more".to_owned(), (0..DEPTH).fold(json!(1), |inner, _| json!({ "more": inner })));
            vec![unusual("is deeply nested", members)]
        }
        Value::String(_) | Value::Bool(_) | Value::Null => Vec::new(),
    }
}

fn poison(field: &Field, usual: Option<&str>, (validity, flaw): Variant) -> Poison {
    Poison { validity, ..Poison::new(field.clone(), usual.map(str::to_owned), flaw) }
}

/// The forms of `request` with an unusual value, for the same fields as [`all`](super::all).
pub(crate) fn of_values(request: &HttpRequest, name: &str) -> Vec<Vec<Poison>> {
    let secrets = secrets_of(request);
    let of_field = |(field, value): (Field, Value)| {
        let mut all = if field == Field::Body { Vec::new() } else { variants(&value, &secrets) };
        all.retain(|(_, (_, edit))| *edit != Edit::Set(value.clone()));
        let usual = value.as_str().filter(|text| vary::is_text(text));
        all.into_iter().map(|variant| poison(&field, usual, variant)).collect()
    };
    fields(request, name).into_iter().map(of_field).collect()
}

/// The forms of `request` in which its IDs at two `places` are equal, or swapped. That may make a cycle, such as a folder within its
/// own child.
pub(crate) fn of_relation(request: &HttpRequest, name: &str, places: [&Place; 2]) -> Vec<Poison> {
    let all = fields(request, name);
    let field_at = |place: &Place| {
        all.iter().find(|(field, _)| match (field, place) {
            (Field::Segment(own), Place::Segment(at)) => own == at,
            (Field::Query(own), Place::Query(name)) | (Field::Json(own), Place::Body(name)) => own == name,
            (Field::Form(own), Place::Body(pointer)) => *own == pointer[1..],
            _ => false,
        })
    };
    let [Some((first, one)), Some((second, other))] = places.map(field_at) else { return Vec::new() };
    // An ID is a text in a path, and may be a number in JSON.
    let like = |usual: &Value, id: &Value| match (usual, id) {
        (Value::String(_), Value::Number(id)) => id.to_string().into(),
        (Value::Number(_), Value::String(text)) => text.parse().unwrap_or_else(|_| id.clone()),
        _ => id.clone(),
    };
    let equal = poison(second, None, unusual("repeats another of its IDs", like(other, one)));
    let swapped = poison(second, None, unusual("is swapped with another of its IDs", like(other, one)));
    vec![equal, Poison { others: vec![(first.clone(), Edit::Set(like(one, other)))], ..swapped }]
}

/// The forms of `request` with another method, header or address, which HTTP allows for any route.
pub(crate) fn of_protocol(request: &HttpRequest) -> Vec<Poison> {
    let (path, query) = request.target.split_at(requests::path(request).len());
    let target = |how, target: String| (Field::Target, unusual(how, target));
    let mut all = Vec::new();
    if let Some(pairs) = query.strip_prefix('?').filter(|pairs| !has_secret(pairs, &secrets_of(request))) {
        all.push(target("has each parameter twice", format!("{path}{query}&{pairs}")));
    }
    if request.method == "GET" {
        all.extend(
            [("is HEAD", "HEAD"), ("is OPTIONS", "OPTIONS")]
                .map(|(how, name)| (Field::Method, unusual(how, name))),
        );
        all.extend(HEADERS.map(|(name, how, value)| (Field::Header(name.to_owned()), unusual(how, value))));
        let other = path.strip_suffix('/').map_or(format!("{path}/"), str::to_owned);
        all.extend((path != "/").then(|| target("ends differently", format!("{other}{query}"))));
        all.push(target(
            "has a further parameter",
            format!("{path}{query}{}more=1", if query.is_empty() { '?' } else { '&' }),
        ));
    }
    all.into_iter().map(|(field, variant)| poison(&field, None, variant)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(method: &str, target: &str, body: &str) -> HttpRequest {
        HttpRequest { method: method.into(), target: target.into(), headers: Vec::new(), body: body.into() }
    }

    fn bodies(body: &str) -> Vec<Value> {
        let request = request("POST", "/", body);
        let all = of_values(&request, "").concat().into_iter();
        all.map(|poison| serde_json::from_slice(&poison.apply(&request).body).unwrap()).collect()
    }

    #[test]
    fn values_keep_their_type_and_form() {
        let all = bodies(r#"{"n":728,"zone":"Europe/Rome","day":"2026-03-01T10:00:00Z","ids":[4]}"#);
        let others = |name: &str, usual: Value| {
            Vec::from_iter(all.iter().map(|body| body[name].clone()).filter(|value| *value != usual))
        };
        assert_eq!(others("n", json!(728)), [72_800, 7_280_000]);
        assert_eq!(others("zone", json!("Europe/Rome"))[..2], ["Europf/Rome", "Europe/Romf"]);
        assert_eq!(others("day", json!("2026-03-01T10:00:00Z"))[0], "2028-02-29T10:00:00Z");
        assert_eq!(others("ids", json!([4]))[0], json!(vec![4; 1000]));
    }

    #[test]
    fn two_ids_are_made_equal_and_swapped_and_keep_their_types() {
        let request = request("PUT", "/folders/2", r#"{"parent":1}"#);
        let places = [&Place::Segment(2), &Place::Body("/parent".into())];
        let all =
            of_relation(&request, "PUT /folders/{id}", places).into_iter().map(|one| one.apply(&request));
        let all =
            Vec::from_iter(all.map(|one| format!("{} {}", one.target, String::from_utf8_lossy(&one.body))));
        assert_eq!(all, [r#"/folders/2 {"parent":2}"#, r#"/folders/1 {"parent":2}"#]);
    }

    #[test]
    fn no_form_has_a_part_of_a_password() {
        let all = bodies(r#"{"name":"ann","password":"Invented8pass9"}"#);
        assert!(!all.is_empty() && all.iter().all(|body| body["password"] == "Invented8pass9"));
    }

    #[test]
    fn only_a_read_gets_other_methods_and_headers() {
        let forms = |method| {
            let request = request(method, "/a?b=1", "");
            let all = of_protocol(&request).into_iter().map(|poison| poison.apply(&request));
            Vec::from_iter(all.map(|one| format!("{} {}", one.method, one.target)))
        };
        assert_eq!(forms("DELETE"), ["DELETE /a?b=1&b=1"]);
        for form in ["HEAD /a?b=1", "GET /a/?b=1", "GET /a?b=1&more=1"] {
            assert!(forms("GET").contains(&form.to_owned()), "{form}");
        }
    }
}
