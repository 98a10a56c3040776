//! Ways to log in, and what stays secret.

use crate::fake::{NOW, Plain, answer, block_on, body, described, header, index, inputs, make};
use hogwash_users::{Account, Api, Explored, Request, Response};
use serde_json::{Value, json};

fn explore(api: &Api, app: impl Fn(&Request) -> Response) -> Result<Explored, String> {
    block_on(api.explore(&Plain(app), &Account::default(), NOW)).map_err(|error| error.to_string())
}

fn names(explored: &Explored) -> Vec<&str> {
    explored.api.operations.iter().map(|operation| operation.name.as_str()).collect()
}

const SIGNUP: &str = "/users: {post: {requestBody: {content: {application/json: {schema: {required: [username, password]}}}}}}";

#[test]
fn basic_authentication_is_traded_for_a_token() {
    let text = format!(
        "{{openapi: 3.0.0, components: {{securitySchemes: {{a: {{type: http, scheme: basic}}}}}}, \
          paths: {{{SIGNUP}, /tokens: {{post: {{}}}}, /notes: {{post: {{}}}}}}}}"
    );
    let app = |request: &Request| match (request.target.as_str(), header(request, "authorization")) {
        ("/users", _) | ("/notes", "Bearer fresh-token") => answer(201, &json!({})),
        ("/tokens", sent) if sent.starts_with("Basic aG9nd2FzaD") => {
            answer(200, &json!({"token": "fresh-token"}))
        }
        _ => answer(401, &json!({})),
    };
    assert!(names(&explore(&described(&text).unwrap(), app).unwrap()).contains(&"POST /notes"));
}

#[test]
fn a_registration_without_a_password_gives_an_api_key() {
    let text = "{openapi: 3.0.0, components: {securitySchemes: {a: {type: apiKey, in: header, name: X-Key}}}, \
                paths: {/customers: {post: {}}, /notes: {post: {security: [{a: []}]}}}}";
    let app = |request: &Request| match (request.target.as_str(), header(request, "x-key")) {
        ("/customers", _) => answer(201, &json!({"id": 1, "api_key": "fresh-key"})),
        ("/notes", "fresh-key") => answer(201, &json!({})),
        _ => answer(401, &json!({})),
    };
    assert!(names(&explore(&described(text).unwrap(), app).unwrap()).contains(&"POST /notes"));
}

#[test]
fn an_optional_reference_is_sent_by_an_operation_of_its_own() {
    let text = "{openapi: 3.0.0, paths: {/coupons: {post: {}}, /orders: {post: {requestBody: {content: {application/json: \
                {schema: {required: [note], properties: {note: {type: string}, coupon_id: {type: integer}}}}}}}}}}";
    let app = |request: &Request| {
        let is_valid = [Value::Null, json!(17)].contains(&body(request)["coupon_id"]);
        answer(if is_valid { 201 } else { 404 }, &json!({"id": 17}))
    };
    let explored = explore(&described(text).unwrap(), app).unwrap();
    assert_eq!(names(&explored), ["POST /coupons", "POST /orders", "POST /orders with coupon_id"]);
}

#[test]
fn to_register_alone_is_no_use_of_the_application() {
    let api = described(&format!("{{openapi: 3.0.0, paths: {{{SIGNUP}, /notes: {{post: {{}}}}}}}}")).unwrap();
    let app = |request: &Request| answer(if request.target == "/users" { 201 } else { 401 }, &json!({}));
    assert!(
        explore(&api, app)
            .unwrap_err()
            .starts_with("no write works; the first is POST /notes, and it answered 401")
    );
}

#[test]
fn bodies_that_are_not_described_are_found() {
    let text = "{openapi: 3.0.0, paths: {/signup: {post: {}}, /login: {post: {}}, /notes: {post: {}}, '/notes/{id}': {put: {}}}}";
    let app = |request: &Request| match request.target.as_str() {
        "/signup" | "/login" if body(request)["user"]["password"].is_null() => answer(400, &json!({})),
        "/signup" | "/login" => answer(200, &json!({"user": {"token": "fresh-token"}})),
        _ if header(request, "authorization") != "Bearer fresh-token" => answer(401, &json!({})),
        "/notes" if body(request)["note"]["title"].is_null() => answer(500, &json!({})),
        _ => answer(200, &json!({"id": 4})),
    };
    let explored = explore(&described(text).unwrap(), app).unwrap();
    let update = make(&Plain(app), &explored, index(&explored.api, "PUT /notes/{id}"));
    assert_eq!(body(&update.request)["note"]["title"], "mk000001");
}

#[test]
fn a_path_can_name_the_user_but_the_account_is_never_deleted() {
    let text = "{openapi: 3.0.0, paths: {/me: {get: {}}, '/users/{id}': {delete: {}}, \
                '/users/{id}/notes': {post: {requestBody: {content: {application/json: {schema: {required: [text]}}}}}}}}";
    let app = |request: &Request| {
        assert_ne!(request.target, "/users/41");
        answer(
            if ["/me", "/users/41/notes"].contains(&request.target.as_str()) { 200 } else { 403 },
            &json!({"id": 41}),
        )
    };
    assert_eq!(
        names(&explore(&described(text).unwrap(), app).unwrap()),
        ["GET /me", "POST /users/{id}/notes"]
    );
}

#[test]
fn an_error_does_not_repeat_the_password() {
    let login = SIGNUP.replace("/users", "/login");
    let api = described(&format!("{{openapi: 3.0.0, paths: {{{login}, /notes: {{post: {{}}}}}}}}")).unwrap();
    let account = Account { user: "ann".into(), password: Some("anns-secret".into()), ..Account::default() };
    let app = Plain(|request: &Request| answer(401, &body(request)));
    let error = block_on(api.explore(&app, &account, NOW)).unwrap_err().to_string();
    assert!(error.contains("POST /login answered 401") && !error.contains("anns-secret"), "{error}");
}

/// Forms with a session cookie, and a CSRF token that changes with the login.
fn guest_book(request: &Request) -> Response {
    let sent = String::from_utf8_lossy(&request.body);
    let is_known = header(request, "cookie") == "sid=live";
    let page = |token: &str| Response {
        status: 200,
        headers: Vec::new(),
        body: format!("<form><input name=\"csrf_token\" value='{token}'>").into(),
    };
    let redirect = |headers: &[(&str, &str)]| Response {
        status: 302,
        headers: headers.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect(),
        body: Vec::new(),
    };
    match (request.method.as_str(), request.target.as_str()) {
        ("GET", "/csrf") => page(if is_known { "after" } else { "before" }),
        ("POST", "/login") if sent == "password=given&username=ann&csrf_token=before" => {
            redirect(&[("location", "/"), ("set-cookie", "sid=live; HttpOnly")])
        }
        _ if !is_known => redirect(&[("location", "/login?next=/")]),
        ("POST", "/greetings") if sent.ends_with("&csrf_token=after") => {
            redirect(&[("location", "/greetings/77")])
        }
        ("GET", "/greetings/77") => answer(200, &json!({})),
        _ => answer(400, &json!({})),
    }
}

#[test]
fn forms_are_sent_with_the_cookie_and_the_token_of_the_session() {
    let form = |fields: &[&str]| {
        let content = json!({"application/x-www-form-urlencoded": {"schema": {"required": fields}}});
        json!({"post": {"requestBody": {"content": content}}})
    };
    let paths = json!({
        "/csrf": {"get": {}},
        "/login": form(&["username", "password"]),
        "/greetings": form(&["words"]),
        "/greetings/{id}": {"get": {}},
    });
    let api = described(&json!({"openapi": "3.0.0", "paths": paths}).to_string()).unwrap();
    let account = Account { user: "ann".into(), password: Some("given".into()), ..Account::default() };
    let app = Plain(guest_book);
    let explored = block_on(api.explore(&app, &account, NOW)).unwrap();
    let greeting = make(&app, &explored, index(&explored.api, "POST /greetings"));
    assert_eq!(greeting.request.body, b"words=mk000001");
    assert_eq!(explored.api.views(&greeting)[0].request.target, "/greetings/77");
}

#[test]
fn an_api_that_an_older_version_made_of_a_recording_still_makes_requests() {
    let items = json!([{"shape": {"choice": ["7"]}}, {"shape": {"text": {}}}]);
    let operation = json!({
        "name": "POST /notes", "is_write": true, "method": "POST", "path": "/notes", "redirects": true,
        "parts": [[{"body": "application/json"}, {"shape": {"tuple": items}}]],
    });
    let old = json!({"operations": [operation], "login": {"needs": ["password"]}, "prelude": 2, "has_failure_states": true});
    let api: Api = serde_json::from_value(old).unwrap();
    assert_eq!(body(&api.request(0, &inputs("mk000001", &[]))), json!([7, "mk000001"]));
    assert!(!api.operations[0].accepts(&answer(200, &json!({}))), "a form that is shown again was refused");
}
