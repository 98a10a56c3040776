//! Protocols that send all operations to one path, and answer errors with status 200: GraphQL, JSON-RPC and their like.

use decode::{HttpRequest, HttpResponse};
use serde_json::Value;

/// The members of an answer that say nothing but that it has failed, and how.
const ENVELOPE: [&str; 8] = ["error", "errors", "jsonrpc", "id", "extensions", "status", "code", "message"];

/// A request in such a protocol.
pub(crate) struct Procedure {
    /// The first field of a query or mutation, or the method.
    pub(crate) name: String,
    pub(crate) is_query: bool,
    /// The JSON pointers of what belongs to the protocol, and is no value.
    pub(super) frame: &'static [&'static str],
}

pub(crate) fn procedure(request: &HttpRequest) -> Option<Procedure> {
    let body: Value =
        serde_json::from_slice(Some(&request.body).filter(|body| body.trim_ascii().starts_with(b"{"))?)
            .ok()?;
    if body["jsonrpc"].is_string() {
        let name = body["method"].as_str()?.to_owned();
        return Some(Procedure { name, is_query: false, frame: &["/jsonrpc", "/method", "/id"] });
    }
    let (name, is_query) = graphql(body["query"].as_str()?, body["operationName"].as_str())?;
    Some(Procedure { name, is_query, frame: &["/query", "/operationName"] })
}

/// The first field of the operation with the name `wanted`, or else of the first one, and whether that is a query.
fn graphql(document: &str, wanted: Option<&str>) -> Option<(String, bool)> {
    let text = Vec::from_iter(document.lines().filter(|line| !line.trim_start().starts_with('#'))).join(" ");
    let words = |text: &str| {
        let all = text.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
        Vec::from_iter(all.filter(|word| !word.is_empty()).take(2).map(str::to_owned))
    };
    let (mut start, mut depth) = (0, 0_usize);
    for (at, sign) in text.match_indices(['{', '(', '}', ')']) {
        let head = if sign == "{" && depth == 0 { Some(words(&text[start..at])) } else { None };
        depth = if "{(".contains(sign) { depth + 1 } else { depth.checked_sub(1)? };
        start = if sign == "}" && depth == 0 { at } else { start };
        let Some(head) = head else { continue };
        let kind = head.first().map_or("query", String::as_str);
        if ["query", "mutation"].contains(&kind)
            && wanted.is_none_or(|wanted| head.get(1).is_some_and(|name| name == wanted))
        {
            let (fields, rest) = (words(&text[at..]), text[at + 1..].trim_start());
            let has_alias = rest.strip_prefix(fields.first()?)?.trim_start().starts_with(':');
            return Some((fields.get(usize::from(has_alias))?.clone(), kind == "query"));
        }
    }
    None
}

/// Whether `text` is the name or the type of a variable in a GraphQL document, and not among the variables' values.
pub(super) fn is_syntax(request: &HttpRequest, text: &str) -> bool {
    let body: Value = serde_json::from_slice(&request.body).unwrap_or_default();
    let query = body["query"].as_str().unwrap_or_default();
    let is_of_variable = |(at, _): (usize, &str)| {
        let Some(name) = query[..at].trim_end().strip_suffix(':') else { return false };
        let before = name.trim_end_matches(|letter: char| letter.is_alphanumeric() || letter == '_');
        text.starts_with('$') || before.ends_with('$')
    };
    procedure(request).is_some()
        && query.match_indices(text).any(is_of_variable)
        && !body["variables"].to_string().contains(text)
}

/// Whether `response` has a status of success, and says that `request` has failed.
pub(crate) fn hides_error(request: &HttpRequest, response: &HttpResponse) -> bool {
    let is_said = |value: &Value| match value {
        Value::Array(items) => !items.is_empty(),
        Value::Object(members) => !members.is_empty(),
        Value::String(text) => !text.is_empty(),
        other => *other == true,
    };
    let may_fail = request.method != "GET" && (200..300).contains(&response.status);
    let Some(Value::Object(body)) = may_fail.then(|| serde_json::from_slice(&response.body).ok()).flatten()
    else {
        return false;
    };
    let has = |name: &str| body.get(name).is_some_and(is_said);
    if procedure(request).is_some() {
        // Schemas put the errors of users into the result of a mutation.
        let mut results =
            body.get("data").and_then(Value::as_object).into_iter().flat_map(|data| data.values());
        let is_mutation = procedure(request).is_some_and(|procedure| !procedure.is_query);
        let fails =
            |result: &Value| ["errors", "userErrors", "errorCode"].iter().any(|name| is_said(&result[name]));
        return has("error") || has("errors") || is_mutation && results.any(fails);
    }
    ["ok", "success"].iter().any(|name| body.get(*name).is_some_and(|flag| *flag == false))
        || (has("error") || has("errors"))
            && body.iter().all(|(name, value)| value.is_null() || ENVELOPE.contains(&&**name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_operation_is_named_by_its_first_field() {
        let found = |text, wanted| graphql(text, wanted).map(|(name, is_query)| format!("{name} {is_query}"));
        assert_eq!(found("{ me { id } }", None).as_deref(), Some("me true"));
        let two = "fragment F on Order { id } query A { orders { ...F } }\n# {\nmutation B($in: In = {n: 1}) { made: addOrder(in: $in) { id } }";
        assert_eq!(found(two, None).as_deref(), Some("orders true"));
        assert_eq!(found(two, Some("B")).as_deref(), Some("addOrder false"));
        assert_eq!(found("green tea", None), None);
    }

    #[test]
    fn the_type_and_the_variable_of_a_password_are_no_secrets() {
        let body = r#"{"query": "mutation($password: String!) { a(password: $password) }", "variables": {"password": "String"}}"#;
        let mut secrets =
            crate::requests::secrets(&HttpRequest { body: body.into(), ..HttpRequest::default() });
        secrets.dedup();
        assert_eq!(secrets, ["String"]);
        let body = r#"{"query": "mutation { a(token: 48291537, b: 1) }"}"#;
        let secrets = crate::requests::secrets(&HttpRequest { body: body.into(), ..HttpRequest::default() });
        assert_eq!(secrets[0], "48291537");
    }

    #[test]
    fn an_error_inside_a_success_is_told_from_data_about_errors() {
        let hides = |body: &str, answer: &str| {
            let request =
                HttpRequest { method: "POST".to_owned(), body: body.into(), ..HttpRequest::default() };
            hides_error(&request, &HttpResponse { status: 200, headers: Vec::new(), body: answer.into() })
        };
        let mutation = r#"{"query": "mutation { pay { errors { field } } }"}"#;
        assert!(hides(mutation, r#"{"data": null, "errors": [{"message": "no"}]}"#));
        assert!(hides(mutation, r#"{"data": {"pay": {"errors": [{"field": "card"}]}}}"#));
        assert!(!hides(mutation, r#"{"data": {"pay": {"errors": []}}}"#));
        assert!(hides(
            r#"{"jsonrpc": "2.0", "method": "pay"}"#,
            r#"{"jsonrpc": "2.0", "error": {"code": 1}}"#
        ));
        assert!(hides("", r#"{"ok": false}"#) && hides("", r#"{"error": "no credit", "code": 7}"#));
        assert!(
            !hides("", r#"{"id": 3, "error": "disk full", "level": "fatal"}"#)
                && !hides("", r#"{"error": null}"#)
        );
    }
}
