//! Reads what an error says about the fields of a request, and changes them accordingly.

use crate::http::Response;
use crate::operation::{Operation, Place};
use crate::shape::{Field, Range, Shape};
use crate::text::{Format, Wording};
use crate::vary::use_example;
use crate::words;
use serde_json::Value;

/// Keys that belong to the error, and name no field.
const FRAME: &[&str] =
    &["message", "detail", "error", "title", "type", "code", "status", "name", "description", "msg"];
/// Names that errors give to the whole body, or to any field.
const ANY: &[&str] = &["field", "body", "value", "json", "form", "data", "this", "property", "parameter"];
const ABSENT: &[&str] = &["required", "missing", "blank", "empty", "mandatory", "null"];
const MAX_NAMES: usize = 20;

/// The text of an error, without the parts that only repeat the request.
fn complaint(value: &Value, text: &mut String) {
    match value {
        Value::Object(fields) => {
            for (name, value) in fields.iter().filter(|(name, _)| {
                !["input", "body", "instance", "path", "url"].contains(&name.as_str())
                    || value[name.as_str()].is_array()
            }) {
                // Keys such as `message` belong to the error, while a key with a list is a field's name.
                if !FRAME.contains(&name.as_str()) || value[0].is_string() && name != "message" {
                    *text += &format!(" {name}");
                }
                complaint(value, text);
            }
        }
        Value::Array(items) => {
            for item in items {
                complaint(item, text);
                // One line for each error, so that each field is changed by its own.
                text.extend(
                    (item.is_object() || item.as_str().is_some_and(|said| said.contains(' ')))
                        .then_some('\n'),
                );
            }
        }
        Value::String(more) => *text += &format!(" {more}"),
        _ => {}
    }
}

/// What an error says.
pub(crate) fn text(response: &Response) -> String {
    let mut text = String::new();
    match response.json() {
        Value::Null if response.text().trim_start().starts_with('<') => text = response.summary(),
        Value::Null => text = response.text().into_owned(),
        json => complaint(&json, &mut text),
    }
    text.chars().take(4000).collect()
}

/// The operation with the fields changed that an error names, if it names any.
pub(crate) fn repaired(operation: &Operation, response: &Response) -> Option<Operation> {
    let text = text(response);
    let said = format!(" {} ", words::split(&text).join(" "));
    let names = |name: &str| {
        said.contains(&format!(" {} ", words::split(name).join(" ")))
            || said.contains(&format!(" {} ", words::joined(name)))
    };
    let is_missing = words::has(&text, ABSENT) || words::has(&text, &["provide", "provided"]);
    let mut missing = Vec::new();
    missing_names(&response.json(), ["", ""], &mut missing);
    missing.extend(spoken(&text).into_iter().map(String::from));
    let is_demanded = |name: &str| missing.iter().any(|path| path.rsplit('.').next() == Some(name));
    let mut repaired = operation.clone();
    let mut known = Vec::new();
    repaired.visit(|field| {
        known.push(words::joined(&field.name));
        if field.name.is_empty() || !names(&field.name) {
            return;
        }
        if field.is_omitted {
            if is_missing {
                (field.is_omitted, field.is_optional) = (false, false);
            }
        } else if field.is_optional && !is_demanded(&field.name) {
            field.is_omitted = true;
        } else if field.reference.is_none() {
            change_value(field, &text);
        }
    });
    missing.truncate(MAX_NAMES);
    for path in &missing {
        let (outer, name) = path.rsplit_once('.').unwrap_or(("", path));
        if !known.contains(&words::joined(name)) || !outer.is_empty() {
            add_field(&mut repaired, outer.rsplit('.').next().unwrap_or_default(), name);
            known.push(words::joined(name));
        }
    }
    (repaired != *operation).then_some(repaired)
}

/// Adds a field to the object `outer`, or else to the body or to the one object that it wraps.
pub(crate) fn add_field(operation: &mut Operation, outer: &str, name: &str) {
    if operation.is_write && operation.parts.iter().all(|(place, _)| !matches!(place, Place::Body(_))) {
        operation
            .parts
            .push((Place::Body("application/json".into()), Field::new("", Shape::Object(Vec::new()))));
    }
    let is_object = |field: &Field| matches!(field.shape, Shape::Object(_));
    let objects: Vec<&Field> = operation.fields().into_iter().filter(|field| is_object(field)).collect();
    let wrapped = objects.first().and_then(|body| match &body.shape {
        Shape::Object(fields) if fields.len() == 1 => fields.first().filter(|field| is_object(field)),
        _ => None,
    });
    let named = objects.iter().copied().find(|field| !outer.is_empty() && field.name == outer);
    let holder = named.or(wrapped).map(|field| field.name.clone()).unwrap_or_default();
    operation.visit(|field| {
        if let Shape::Object(fields) = &mut field.shape
            && field.name == holder
            && fields.iter().all(|field| words::joined(&field.name) != words::joined(name))
        {
            let known = crate::text::well_known(name).map(|value| Shape::fixed(&value.into()));
            fields.push(Field::new(name, known.unwrap_or(Shape::Text(Wording::of(Format::named(name))))));
        }
    });
}

/// Collects the fields that a JSON error calls required, as `outer.name`: `{"x": ["… required"]}` or `{"loc": ["body", "x"], …}`.
///
/// `keys` are the last two on the way to `json`.
fn missing_names(json: &Value, keys: [&str; 2], found: &mut Vec<String>) {
    let is_field = |name: &&str| !name.is_empty() && !ANY.contains(name);
    match json {
        Value::String(text) => {
            let is_frame = FRAME.contains(&words::joined(keys[1]).as_str()) && keys[0].is_empty();
            if words::has(text, ABSENT)
                && text.contains(' ')
                && spoken(text).is_empty()
                && !is_frame
                && is_field(&keys[1])
            {
                found.push(keys.join("."));
            }
        }
        Value::Array(items) => {
            // Lists of texts at the top are the errors of the field with that name.
            let is_keyed =
                keys[0].is_empty() && !["message", "error"].contains(&words::joined(keys[1]).as_str());
            let keys = if is_keyed { ["body", keys[1]] } else { keys };
            items.iter().for_each(|item| missing_names(item, keys, found));
        }
        Value::Object(fields) => {
            let places = ["loc", "path", "field", "param", "property", "name"];
            let place = places.iter().find_map(|key| match &json[key] {
                Value::String(name) if !name.contains([' ', '/']) && !keys[1].is_empty() => {
                    Some(name.clone())
                }
                Value::Array(path) if ["loc", "path"].contains(key) => {
                    Some(path.iter().filter_map(Value::as_str).collect::<Vec<_>>().join("."))
                }
                _ => None,
            });
            let is_absent = |value: &Value| value.as_str().is_some_and(|text| words::has(text, ABSENT));
            let is_elsewhere =
                |path: &String| ["query.", "header.", "path."].iter().any(|start| path.starts_with(start));
            match place {
                Some(path)
                    if is_elsewhere(&path)
                        || !is_field(&path.as_str())
                        || !fields.values().any(is_absent) => {}
                Some(path) => found.push(path),
                None => fields.iter().for_each(|(key, value)| missing_names(value, [keys[1], key], found)),
            }
        }
        _ => {}
    }
}

/// The fields that a sentence calls required, as in `x is required` or `missing field: x`.
fn spoken(text: &str) -> Vec<&str> {
    let tokens: Vec<&str> = text
        .split(|letter: char| !letter.is_alphanumeric() && letter != '_')
        .filter(|word| !word.is_empty())
        .collect();
    let name = |start: usize| match tokens[start..] {
        [name, "is", "required" | "missing", ..]
        | [name, "is", "a", "required", ..]
        | [name, "should" | "must" | "may", "not", "be", "empty" | "blank" | "null", ..]
        | [name, "cannot", "be", "empty" | "blank" | "null", ..]
        | [name, "failed", "on", "the", "required", ..]
        | ["required", "property" | "field", name, ..] => Some(name),
        ["missing" | "Missing", "field" | "key" | "parameter", ..] => {
            let rest = &tokens[start + 2..];
            let skipped = ["in", "the", "JSON", "json", "data", "body", "request"];
            rest.iter().copied().find(|word| !skipped.contains(word))
        }
        _ => None,
    };
    let is_name =
        |name: &&str| !ANY.contains(&name.to_lowercase().as_str()) && !name.starts_with(char::is_numeric);
    (0..tokens.len()).filter_map(name).filter(is_name).collect()
}

/// The next value to try for a required field that an error names.
fn change_value(field: &mut Field, complaint: &str) {
    let complaint = about(&field.name, complaint);
    let says = |wanted: &[&str]| words::mentions(complaint, wanted);
    let least =
        number_after(complaint, &["at least", "or equal to", "longer than", "greater than", "minimum"]);
    let is_small = !says(&["less", "shorter", "most", "maximum"]);
    match &mut field.shape {
        Shape::Number(_) if says(&["unique", "duplicate", "exist", "taken"]) && !says(&["not"]) => {
            field.shape = Shape::Serial
        }
        Shape::Number(range) if is_small && least.is_some_and(|least| range.min < Some(least as f64)) => {
            range.min = least.map(|least| least as f64 + 1.0);
        }
        Shape::Text(wording) if is_small && says(&["character"]) && least > Some(wording.min) => {
            wording.min = least.unwrap_or_default() + 1;
        }
        Shape::Text(Wording { format: Format::Date, .. }) if says(&["future", "past"]) => {
            field.shape = Shape::fixed(&"2024-01-15".into());
        }
        Shape::Text(Wording { format: Format::DateTime, .. }) if says(&["future", "past"]) => {
            field.shape = Shape::fixed(&"2024-01-15T12:00:00Z".into());
        }
        Shape::Choice(values) if values.len() > 1 => drop(values.remove(0)),
        Shape::Number(range) if range.is_timer && range.usual > 24.0 => range.usual /= 24.0,
        Shape::Number(range) if range.usual > 1.0 => range.usual = if range.usual > 7.0 { 7.0 } else { 1.0 },
        Shape::File(extension) if extension == "txt" => *extension = "png".into(),
        Shape::Text(wording) => {
            let hints = [
                (Format::Email, &["email"][..]),
                (Format::Url, &["url", "uri"]),
                (Format::Uuid, &["uuid", "guid"]),
                (Format::DateTime, &["datetime", "timestamp", "iso8601", "rfc3339"]),
                (Format::Date, &["date"]),
            ];
            let is_open = matches!(wording.format, Format::Free | Format::Word);
            if let Some(choice) = offered(complaint).filter(|_| is_open) {
                field.shape = Shape::fixed(&choice.into());
            } else if field.example.is_some() {
                use_example(field);
            } else if is_open && says(&["number", "integer", "numeric", "decimal"]) {
                field.shape = Shape::Number(Range { usual: 1.0, ..Range::default() });
            } else if is_open && says(&["boolean", "bool"]) {
                field.shape = Shape::fixed(&false.into());
            } else if is_open && says(&["array", "list"]) {
                // Without a name, the item isn't taken for the field again.
                field.shape = Shape::List(Box::new(Field::new("", field.shape.clone())), 1);
            } else if let Some((format, _)) = hints.into_iter().find(|(_, wanted)| is_open && says(wanted)) {
                wording.format = format;
            } else {
                wording.format = match &wording.format {
                    Format::Date => Format::DateTime,
                    Format::DateTime => Format::LocalDateTime,
                    other => other.clone(),
                };
            }
        }
        Shape::Number(_) => use_example(field),
        _ => {}
    }
}

/// The part of an error from the first line that names a field to the last.
fn about<'a>(name: &str, complaint: &'a str) -> &'a str {
    let mut lines = complaint.match_indices('\n').map(|(end, _)| end).chain([complaint.len()]);
    let Some((first, last)) = complaint.find(name).zip(complaint.rfind(name)) else { return complaint };
    let start = complaint[..first].rfind('\n').unwrap_or(0);
    let own = &complaint[start..lines.find(|end| *end > last).unwrap_or(complaint.len())];
    if own.trim().contains(' ') { own } else { complaint }
}

fn number_after(complaint: &str, starts: &[&str]) -> Option<usize> {
    starts.iter().find_map(|start| {
        let mut following = complaint.split_once(start)?.1.split(|letter: char| !letter.is_alphanumeric());
        following.by_ref().filter(|word| !word.is_empty()).take(3).find_map(|word| word.parse().ok())
    })
}

/// The first of the values that an error offers, as in `must be one of: a, b`.
fn offered(complaint: &str) -> Option<&str> {
    let (_, rest) = ["one of the following values", "one of", "should be '", "allowed values"]
        .iter()
        .find_map(|start| complaint.split_once(start))?;
    rest.split(|letter: char| !letter.is_alphanumeric() && !"_-".contains(letter))
        .find(|word| !word.is_empty() && *word != "are")
}
