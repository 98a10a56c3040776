//! Turns the values of a recorded request into a template.

use crate::http::{Request, plain};
use crate::operation::Place;
use crate::shape::{Field, Range, Shape};
use crate::text::{self, Format, Wording};
use crate::{secrets, words};
use serde_json::Value;

const MAX_ITEMS: usize = 50;
const MAX_TEXT_BYTES: usize = 20_000;

/// The query, headers and body of a request. Each leaf has its recorded value as its example. Tokens are dropped.
pub(crate) fn parts(request: &Request, is_write: bool) -> Vec<(Place, Field)> {
    let query = request.target.split_once('?').map_or("", |(_, query)| query);
    let constant = |name: &str, value: &str| field(name, &value.into(), false);
    let pairs = form_urlencoded::parse(query.as_bytes())
        .filter(|(name, _)| !is_secret(name) && !secrets::is_credential(name));
    let has_body = !request.body.is_empty();
    let mut parts: Vec<_> = pairs
        .map(|(name, value)| (Place::Query, field(&name, &value.as_ref().into(), is_write && !has_body)))
        .collect();
    for (name, value) in &request.headers {
        let is_kept = ["accept", "x-requested-with", "hx-request", "prefer"]
            .contains(&name.to_ascii_lowercase().as_str());
        if is_kept || words::is_idempotency_key(name) {
            parts.push((Place::Header, constant(name, value)));
        }
    }
    if has_body {
        parts.push(body(request, is_write));
    }
    parts
}

fn body(request: &Request, is_write: bool) -> (Place, Field) {
    let media = request.header("content-type").unwrap_or("application/octet-stream");
    let text = String::from_utf8_lossy(&request.body);
    let place = Place::Body(media.split(';').next().unwrap_or_default().into());
    let object = |fields: Vec<Field>| {
        Field::new("", Shape::Object(fields.into_iter().filter(|field| !is_secret(&field.name)).collect()))
    };
    if let Some(boundary) = request.boundary() {
        let part = |part: &str| {
            let (head, content) = part.split_once("\r\n\r\n")?;
            let name = head.split_once(" name=\"")?.1.split('"').next()?;
            let Some((_, rest)) = head.split_once("filename=\"") else {
                return Some(field(name, &content.trim_end().into(), is_write));
            };
            let file = rest.split('"').next().filter(|file| !file.is_empty())?;
            Some(Field::new(name, upload(file)))
        };
        return (
            Place::Body("multipart/form-data".into()),
            object(text.split(&format!("--{boundary}")).filter_map(part).collect()),
        );
    }
    // By default, curl labels every body as a form.
    match serde_json::from_str::<Value>(&text) {
        Ok(json) if media.contains("json") => (place, field("", &json, is_write)),
        Ok(json) if json.is_object() => (Place::Body("application/json".into()), field("", &json, is_write)),
        _ if request.is_form() => (place, field("", &request.fields(), is_write)),
        _ if media.starts_with("text/") || media.contains("xml") => {
            (place, field("", &text.as_ref().into(), is_write))
        }
        _ => (place, Field::new("", upload(media))),
    }
}

/// An upload of the same sort as a file with this name or media type.
fn upload(name: &str) -> Shape {
    let name = name.to_ascii_lowercase();
    let is_image = ["png", "jpg", "jpeg", "gif", "webp"].iter().any(|ending| name.ends_with(ending));
    let known = ["pdf", "csv", "json"].into_iter().find(|ending| name.ends_with(ending));
    Shape::File(if is_image { "png" } else { known.unwrap_or("txt") }.into())
}

fn is_secret(name: &str) -> bool {
    !words::is_idempotency_key(name)
        && (words::is_csrf(name)
            || words::mentions(name, &["accesstoken", "authtoken", "refreshtoken", "apikey", "jwt"])
            || name == "token")
}

/// With `is_marked`, free text is replaced by the mark.
fn field(name: &str, value: &Value, is_marked: bool) -> Field {
    let shape = match value {
        Value::Object(_) => {
            let kept = openapi::entries(value).filter(|(name, _)| !is_secret(name));
            return Field::new(
                name,
                Shape::Object(kept.map(|(name, value)| field(name, value, is_marked)).collect()),
            );
        }
        Value::Array(items) => {
            let shape =
                Shape::Tuple(items.iter().take(MAX_ITEMS).map(|item| field(name, item, is_marked)).collect());
            return Field::new(name, shape);
        }
        _ if words::is_idempotency_key(name) => return Field::new(name, Shape::Key),
        Value::String(_) if words::is_password(name) => {
            return Field::new(name, Shape::Text(Wording::of(Format::Password)));
        }
        Value::String(_) if secrets::is_confidential(name) => {
            return Field::new(name, Shape::Text(Wording::of(Format::Word)));
        }
        Value::String(text) if text.len() > MAX_TEXT_BYTES => {
            return Field::new(name, Shape::Text(Wording::default()));
        }
        Value::String(text) if is_marked => {
            format(name, text).map_or_else(|| Shape::fixed(value), |format| Shape::Text(Wording::of(format)))
        }
        Value::Number(number)
            if is_marked
                && !words::is_id(name)
                && number.as_u64().is_some_and(|number| (1..1 << 31).contains(&number)) =>
        {
            Shape::Number(Range { usual: number.as_f64().unwrap_or_default(), ..Range::default() })
        }
        _ => Shape::fixed(value),
    };
    Field { example: Some(value.to_string()), ..Field::new(name, shape) }
}

pub(crate) fn is_uuid(text: &str) -> bool {
    text.len() == 36 && text.split('-').map(str::len).eq([8, 4, 4, 4, 12])
}

/// `None` for text that isn't free: a number, a constant, a choice or a GraphQL query.
fn format(name: &str, text: &str) -> Option<Format> {
    let has_space = text.contains(' ');
    let is_date =
        text.get(..10).is_some_and(|start| start.parse::<jiff::civil::Date>().is_ok() && start.contains('-'));
    let choices = [
        "status",
        "state",
        "type",
        "kind",
        "mode",
        "role",
        "format",
        "action",
        "method",
        "submit",
        "commit",
        "next",
        "op",
        "query",
        "visibility",
        "priority",
    ];
    let is_choice = words::ends_with(name, &choices)
        || text::well_known(name).is_some()
        || name == "operationName"
        || name.starts_with('_');
    let is_literal = ["on", "off", "true", "false", "yes", "no"].contains(&text)
        || !text.chars().any(char::is_lowercase) && text.len() < 6;
    match () {
        () if is_uuid(text) => Some(Format::Uuid),
        () if is_date && text.len() == 10 => Some(Format::Date),
        () if is_date && text.len() > 19 => Some(Format::DateTime),
        () if is_date || is_choice || is_literal || !text.chars().any(char::is_alphabetic) => None,
        () if !has_space && text.contains('@') => Some(Format::Email),
        () if !has_space && text.starts_with("http") => Some(Format::Url),
        () if words::is_id(name) || text.starts_with(['/', '{', '[']) => None,
        () if words::is_identifier(name) || words::is_user(name) => Some(Format::Word),
        () => Some(Format::Free),
    }
}

/// The value that a leaf had in the recording.
pub(crate) fn recorded(field: &Field) -> Option<String> {
    field.example.as_ref()?.parse().ok().map(|value| plain(&value))
}
