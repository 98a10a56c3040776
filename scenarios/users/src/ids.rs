//! Finds the ID of a thing in the exchange that made it.

use crate::http::{decoded, path_of, plain, segments};
use crate::shape::{Field, Reference, Shape, Source};
use crate::text::Format;
use crate::{Operation, Thing, words};
use serde_json::{Map, Value};
use std::collections::VecDeque;

/// Names of identifiers, the likeliest first.
const USUAL: &[&str] =
    &["id", "uuid", "guid", "uid", "pk", "slug", "key", "code", "sku", "number", "name", "username"];
const MAX_OBJECTS: usize = 50;

/// The value of a field that refers to one of `parents` or their ancestors.
pub(crate) fn resolve(operations: &[Operation], parents: &[Thing], field: &Field) -> Option<Value> {
    let reference = field.reference.as_ref()?;
    let id = search(operations, parents.get(reference.parent)?, field, reference)?;
    Some(match (&field.shape, &id) {
        (Shape::Text(_), Value::Number(_)) => plain(&id).into(),
        (Shape::Number(_), Value::String(text)) => text.parse::<i64>().map_or(id, Value::from),
        (Shape::Choice(recorded), _) if recorded.first().is_some_and(|json| json.starts_with('"')) => {
            plain(&id).into()
        }
        _ => id,
    })
}

fn search(operations: &[Operation], thing: &Thing, field: &Field, reference: &Reference) -> Option<Value> {
    let operation = operations.get(thing.operation)?;
    let own = || match reference.source.as_ref().and_then(|source| read(thing, source)) {
        Some(id) => Some(id),
        None => candidates(operation, thing, field).into_iter().nth(reference.rank),
    };
    let inherited = || thing.parents.iter().find_map(|parent| search(operations, parent, field, reference));
    match (operation.makes == reference.kind, operation.is_action) {
        (true, true) if !is_new(operations, thing) => inherited(),
        (true, _) => own(),
        (false, _) => inherited(),
    }
}

/// Whether a request made a thing, and didn't just return one of its ancestors.
pub(crate) fn is_new(operations: &[Operation], thing: &Thing) -> bool {
    let Some(operation) = operations.get(thing.operation) else { return false };
    if !operation.is_action {
        return !operation.makes.is_empty();
    }
    let field = Field::new("id", Shape::Choice(Vec::new()));
    let reference = Reference { kind: operation.makes.clone(), ..Reference::default() };
    let Some(id) = candidates(operation, thing, &field).into_iter().next() else { return false };
    let mut older = thing.parents.iter().filter_map(|parent| search(operations, parent, &field, &reference));
    older.all(|other| plain(&other) != plain(&id))
}

/// Whether a read's answer identifies nothing.
pub(crate) fn is_empty(operation: &Operation, thing: &Thing) -> bool {
    let is_traced = operation.makes == operation.name;
    !is_traced && candidates(operation, thing, &Field::new("id", Shape::Choice(Vec::new()))).is_empty()
}

fn read(thing: &Thing, source: &Source) -> Option<Value> {
    let segment = |path: &str, index: usize| segments(path).nth(index).map(|text| decoded(text).into());
    match source {
        Source::Answer(pointer) => thing.response.json().pointer(pointer).cloned(),
        Source::Sent(pointer) => thing.request.fields().pointer(pointer).cloned(),
        Source::Location(index) => segment(path_of(thing.response.header("location")?), *index),
        Source::Path(index) => segment(thing.request.path(), *index),
    }
    .filter(is_id_value)
}

fn is_id_value(value: &Value) -> bool {
    value.is_number() || value.as_str().is_some_and(|text| !text.is_empty())
}

/// The values that may be what `field` wants, the likeliest first.
fn candidates(operation: &Operation, thing: &Thing, field: &Field) -> Vec<Value> {
    let (answer, sent) = (thing.response.json(), thing.request.fields());
    let kind = &operation.makes;
    let location = thing.response.header("location").filter(|_| operation.is_write);
    let mut found = Vec::new();
    if matches!(&field.shape, Shape::Text(wording) if wording.format == Format::Url) {
        found.extend(named(&answer, kind, &["url".into(), "href".into(), "self".into()]));
        found.extend(location.map(Value::from));
    }
    let chosen_by_client =
        operation.is_write && segments(&operation.path).next_back().is_some_and(words::is_parameter);
    if chosen_by_client && !operation.is_action {
        found.extend(segments(thing.request.path()).next_back().map(|last| Value::from(decoded(last))));
    }
    let words = words::split(&field.name);
    let suffixes: Vec<String> = (0..words.len()).map(|start| words[start..].concat()).collect();
    let usual: Vec<String> =
        USUAL.iter().flat_map(|name| [name.to_string(), format!("{kind}{name}")]).collect();
    let (assigned, others) = usual.split_at(10);
    let readable = ["slug", "login", "username", "name"].map(String::from);
    if let Some(inner) = answer.get(&field.name).filter(|_| words.concat() != *kind) {
        found.extend(named(inner, "", &readable));
    }
    found.extend(named(&answer, kind, &suffixes));
    // A string parameter such as `{project}` or `{projectName}` wants a name if the ID is a number.
    let is_in_words = matches!(&field.shape, Shape::Text(wording) if wording.format == Format::Word)
        && !words::is_id(&field.name);
    if is_in_words && named(&answer, kind, assigned).first().is_some_and(Value::is_number) {
        found.extend(named(&answer, kind, &readable));
    }
    found.extend(named(&sent, kind, &suffixes).into_iter().filter(|_| !operation.is_action));
    found.extend(named(&answer, kind, assigned));
    found.extend(location.and_then(|location| id_in(path_of(location))));
    found.extend(named(&answer, kind, others));
    if !operation.is_action {
        let first = answer.as_array().and_then(|items| items.first()).unwrap_or(&answer);
        found.extend(Some(first.clone()).filter(is_id_value));
        found.extend(
            answer
                .as_object()
                .filter(|fields| fields.len() == 1)
                .and_then(|fields| fields.values().next().filter(|value| is_id_value(value)).cloned()),
        );
        found.extend(named(&sent, kind, &usual));
    }
    let mut distinct: Vec<Value> = Vec::new();
    for id in found {
        if distinct.iter().all(|other| plain(other) != plain(&id)) {
            distinct.push(id);
        }
    }
    distinct.sort_by_key(|id| !fits(&field.shape, id));
    distinct
}

fn fits(shape: &Shape, id: &Value) -> bool {
    match shape {
        Shape::Number(_) => plain(id).parse::<i64>().is_ok(),
        Shape::Text(wording) if wording.format == Format::Uuid => plain(id).len() >= 32,
        _ => true,
    }
}

/// The last segment that has a digit, or else the last one.
fn id_in(path: &str) -> Option<Value> {
    let numbered =
        segments(path).rev().take(2).find(|segment| segment.contains(|letter: char| letter.is_ascii_digit()));
    numbered.or(segments(path).next_back()).map(|segment| decoded(segment).into())
}

/// The values with these names in the object that describes the thing, which may be inside an envelope or a list.
pub(crate) fn named(document: &Value, kind: &str, names: &[String]) -> Vec<Value> {
    let values = |object: &Map<String, Value>| -> Vec<Value> {
        let fields: Vec<(String, &Value)> =
            object.iter().map(|(key, value)| (words::joined(key), value)).collect();
        let matching = names.iter().filter_map(|name| fields.iter().find(|(key, _)| key == name));
        matching.map(|(_, value)| *value).filter(|value| is_id_value(value)).cloned().collect()
    };
    let mut queue = VecDeque::from([document]);
    let mut found = Vec::new();
    for _ in 0..MAX_OBJECTS {
        match queue.pop_front() {
            Some(Value::Array(items)) => items.iter().take(1).for_each(|item| queue.push_front(item)),
            Some(Value::Object(object)) => {
                found.extend(values(object));
                // What lies below an object with an ID belongs to other things.
                if object.iter().any(|(key, value)| words::joined(key) == "id" && is_id_value(value)) {
                    break;
                }
                for (key, value) in object.iter().filter(|(_, value)| value.is_object() || value.is_array()) {
                    let key = words::joined(key);
                    if key == kind || ["data", "result", "item"].contains(&key.as_str()) {
                        queue.push_front(value);
                    } else {
                        queue.push_back(value);
                    }
                }
            }
            _ => {}
        }
    }
    found
}
