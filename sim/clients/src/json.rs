//! Finds IDs, tokens and lists in the answers of an HTTP service.

use serde_json::{Map, Value};

/// The id in `body`, at `path` such as `data.id`. Without it there, the usual names of ids are tried.
pub(super) fn id(body: &str, path: &str) -> Option<String> {
    let body: Value = serde_json::from_str(body).ok()?;
    if let Some(id) = plain(&body) {
        return Some(id);
    }
    at(&body, path).or_else(|| outermost(&body, &["id", "_id", "uuid", "key", "slug"]))
}

/// The value of one of `names` in `body`, or else in its objects, or else in theirs.
fn outermost(body: &Value, names: &[&str]) -> Option<String> {
    fn inner(value: &Value) -> impl Iterator<Item = &Value> {
        value.as_object().into_iter().flat_map(Map::values)
    }
    let mut all = std::iter::once(body).chain(inner(body)).chain(inner(body).flat_map(inner));
    all.find_map(|value| names.iter().find_map(|name| at(value, name)))
}

/// The entries of the list in `body`, as JSON; `None` if it is none, or may be one of several pages.
pub(super) fn entries(body: &str) -> Option<Vec<String>> {
    let body: Value = serde_json::from_str(body).ok()?;
    let list = match &body {
        // As Go writes an empty list.
        Value::Null => return Some(Vec::new()),
        Value::Object(fields) => {
            let is_paging = |name: &String| {
                ["page", "pagin", "next", "total", "limit", "cursor", "meta", "more"]
                    .iter()
                    .any(|word| name.to_ascii_lowercase().contains(word))
            };
            fields.values().find(|field| field.is_array()).filter(|_| !fields.keys().any(is_paging))?
        }
        other => other,
    };
    Some(list.as_array()?.iter().map(Value::to_string).collect())
}

/// The token in the answer to a login.
pub(super) fn token(body: &str, path: &str) -> Option<String> {
    let body: Value = serde_json::from_str(body).ok()?;
    if !path.is_empty() {
        return at(&body, path);
    }
    outermost(&body, &["access_token", "accessToken", "token", "jwt", "id_token", "auth_token", "key"])
}

/// `/notes/7` is about 7.
pub(super) fn last_segment(location: &str) -> Option<String> {
    let path = location.split(['?', '#']).next()?.trim_end_matches('/');
    path.rsplit('/').next().filter(|segment| !segment.is_empty()).map(str::to_owned)
}

fn at(value: &Value, path: &str) -> Option<String> {
    path.split('.').try_fold(value, |value, name| value.get(name)).and_then(plain)
}

fn plain(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(number) => Some(number.to_string()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_and_tokens_are_found_where_services_usually_have_them() {
        assert_eq!(id(r#"{"data": {"id": 7}}"#, "data.id"), Some("7".to_owned()));
        assert_eq!(id(r#"{"note": {"_id": "a7"}}"#, "id"), Some("a7".to_owned()));
        assert_eq!(id(r#"{"data": {"note": {"_id": "a7"}}}"#, "id"), Some("a7".to_owned()));
        assert_eq!(id("[]", "id"), None);
        assert_eq!(entries(r#"{"notes": [{"id": 7}]}"#), Some(vec![r#"{"id":7}"#.to_owned()]));
        assert_eq!(entries(r#"{"notes": [], "nextPage": null}"#), None);
        assert_eq!(last_segment("http://web/notes/7/?new=1"), Some("7".to_owned()));
        assert_eq!(token(r#"{"user": {"token": "t"}}"#, ""), Some("t".to_owned()));
    }
}
