//! The poison of the plans that 0.8.0 has stored.

use crate::{fields, requests};
use decode::HttpRequest as Request;
use serde_json::{Value, json};

/// The length of a text that few columns can hold.
const LONG: usize = 70_000;
/// The fields of a body that get wrong values, one at a time.
const FIELDS_MOST: usize = 4;

/// Forms of `request` with a wrong ID, a wrong body, or one wrong field.
pub(super) fn malformed(request: &Request) -> Vec<Request> {
    let mut forms = Vec::new();
    let path = requests::path(request);
    if let Some(from_end) = path.rsplit('/').position(fields::is_id) {
        for id in clients::poison::IDS {
            let mut segments = Vec::from_iter(path.split('/'));
            segments.iter_mut().rev().nth(from_end).into_iter().for_each(|segment| *segment = id);
            forms.push(Request { target: segments.join("/"), ..request.clone() });
        }
    }
    let mut bodies = Vec::from_iter(["{", "{}", "[]", "null"].map(str::to_owned));
    bodies.retain(|_| !request.body.is_empty());
    if let Ok(Value::Object(fields)) = serde_json::from_slice(&request.body) {
        for (key, usual) in fields.iter().take(FIELDS_MOST) {
            let extremes = match usual {
                Value::Number(_) => [json!(0), json!(-1), json!(1e30), json!("a")],
                _ => [json!(""), json!("a\0b"), json!("x".repeat(LONG)), json!(1)],
            };
            for value in [Value::Null, json!({"a": [1]})].into_iter().chain(extremes) {
                let mut fields = fields.clone();
                fields.insert(key.clone(), value);
                bodies.push(Value::from(fields).to_string());
            }
        }
    }
    forms.extend(bodies.into_iter().map(|body| Request { body: body.into(), ..request.clone() }));
    forms
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_bodies_and_single_fields_get_wrong_values() {
        let (method, target, body) =
            ("PUT".to_owned(), "/v1/carts/7/size".to_owned(), br#"{"a":"x","n":2}"#.into());
        let forms = malformed(&Request { method, target, body, headers: Vec::new() });
        let forms = Vec::from_iter(forms.iter().map(crate::poison::quoted));
        for form in [
            r#"no-such-id/size {"a":"x","n":2}"#,
            "7/size {",
            r#"7/size {"a":null,"n":2}"#,
            r#"7/size {"a":"x","n":0}"#,
        ] {
            assert!(forms.contains(&format!("PUT /v1/carts/{form}")), "{forms:?}");
        }
    }
}
