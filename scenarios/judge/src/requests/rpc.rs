//! Protocols that send all operations to one path, and answer errors with status 200: GraphQL, JSON-RPC and their like.

use super::graphql;
use decode::{HttpRequest, HttpResponse};
use serde_json::Value;

/// The members of an answer that say nothing but that it has failed, and how.
const ENVELOPE: [&str; 8] = ["error", "errors", "jsonrpc", "id", "extensions", "status", "code", "message"];

/// The members whose value `false` may say that a request has failed.
const FLAGS: [&str; 2] = ["ok", "success"];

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
    let (name, is_query) = graphql::first_field(body["query"].as_str()?, body["operationName"].as_str())?;
    Some(Procedure { name, is_query, frame: &["/query", "/operationName"] })
}

/// Whether `text` is the name or the type of a variable in a GraphQL document, and not among the variables' values.
pub(super) fn is_syntax(request: &HttpRequest, text: &str) -> bool {
    let body: Value = serde_json::from_slice(&request.body).unwrap_or_default();
    let query = body["query"].as_str().unwrap_or_default();
    graphql::is_variable_or_type(query, text) && !body["variables"].to_string().contains(text)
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
    // Any other status of success, such as 201, says more than a flag does.
    response.status == 200 && FLAGS.iter().any(|name| body.get(*name).is_some_and(|flag| *flag == false))
        || (has("error") || has("errors"))
            && body.iter().all(|(name, value)| value.is_null() || ENVELOPE.contains(&&**name))
}

/// Whether a false flag is all that speaks of a failure in `response`.
pub(super) fn has_only_flag(response: &HttpResponse) -> bool {
    let body: Value = serde_json::from_slice(&response.body).unwrap_or_default();
    FLAGS.iter().any(|name| body[name] == false)
        && ["error", "errors"].iter().all(|name| body[name].is_null())
}

/// The code of the first top-level error of GraphQL, and the first words of its message. Later words may quote values.
pub(super) fn exception(response: &HttpResponse) -> Option<String> {
    let body: Value = serde_json::from_slice(&response.body).ok()?;
    let error = &body["errors"][0];
    let words =
        error["message"].as_str()?.split(' ').take_while(|word| word.chars().all(char::is_alphabetic));
    Some(Vec::from_iter(error["extensions"]["code"].as_str().into_iter().chain(words.take(3))).join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_operation_is_named_by_its_first_field() {
        let found = |text, wanted| {
            graphql::first_field(text, wanted).map(|(name, is_query)| format!("{name} {is_query}"))
        };
        assert_eq!(found("{ me { id } }", None).as_deref(), Some("me true"));
        let two = "fragment F on Order { id } query A { orders { ...F } }\n# {\nmutation B($in: In = {n: 1}) { made: addOrder(in: $in) { id } }";
        assert_eq!(found(two, None).as_deref(), Some("orders true"));
        assert_eq!(found(two, Some("B")).as_deref(), Some("addOrder false"));
        let braces = r#"query A { find(text: "}) {") } mutation B { # pay
            ...F } fragment F on Mutation { ... { refund } }"#;
        assert_eq!(found(braces, Some("B")).as_deref(), Some("refund false"));
        assert_eq!(found("{ ...F } fragment F on Query { ...F }", None), None);
        assert_eq!(found(r#"up{job="api"}"#, None), None);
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
