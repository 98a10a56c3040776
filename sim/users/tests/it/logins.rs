//! Ways to log in, and what stays secret.

use crate::fake::{NOW, Plain, answer, block_on, body, header, index, make};
use hogwash_users::{Account, Api, Explored, Request, Response};
use serde_json::{Value, json};

fn explore(api: &Api, app: impl Fn(&Request) -> Response) -> Result<Explored, String> {
    block_on(api.explore(&Plain(app), &Account::default(), NOW)).map_err(|error| error.to_string())
}

fn names(explored: &Explored) -> Vec<&str> {
    explored.api.operations.iter().map(|operation| operation.name.as_str()).collect()
}

/// A JSON request with one header as `curl -d` sends it, and its answer.
fn exchange(
    target: &str,
    (name, value): (&str, &str),
    sent: &Value,
    answered: &Value,
) -> (Request, Response) {
    let headers = vec![
        (name.into(), value.into()),
        ("content-type".into(), "application/x-www-form-urlencoded".into()),
    ];
    let request =
        Request { method: "POST".into(), target: target.into(), headers, body: sent.to_string().into() };
    (request, answer(200, answered))
}

fn stored(api: &Api) -> (String, Api) {
    let text = serde_json::to_string(api).expect("it has only texts as keys");
    let api = serde_json::from_str(&text).expect("it was just written");
    (text, api)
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
    assert!(names(&explore(&Api::from_openapi(&text).unwrap(), app).unwrap()).contains(&"POST /notes"));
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
    assert!(names(&explore(&Api::from_openapi(text).unwrap(), app).unwrap()).contains(&"POST /notes"));
}

#[test]
fn an_optional_reference_is_sent_by_an_operation_of_its_own() {
    let text = "{openapi: 3.0.0, paths: {/coupons: {post: {}}, /orders: {post: {requestBody: {content: {application/json: \
                {schema: {required: [note], properties: {note: {type: string}, coupon_id: {type: integer}}}}}}}}}}";
    let app = |request: &Request| {
        let is_valid = [Value::Null, json!(17)].contains(&body(request)["coupon_id"]);
        answer(if is_valid { 201 } else { 404 }, &json!({"id": 17}))
    };
    let explored = explore(&Api::from_openapi(text).unwrap(), app).unwrap();
    assert_eq!(names(&explored), ["POST /coupons", "POST /orders", "POST /orders with coupon_id"]);
}

#[test]
fn to_register_alone_is_no_use_of_the_application() {
    let api = Api::from_openapi(&format!("{{openapi: 3.0.0, paths: {{{SIGNUP}, /notes: {{post: {{}}}}}}}}"))
        .unwrap();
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
    let explored = explore(&Api::from_openapi(text).unwrap(), app).unwrap();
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
        names(&explore(&Api::from_openapi(text).unwrap(), app).unwrap()),
        ["GET /me", "POST /users/{id}/notes"]
    );
}

#[test]
fn a_recorded_user_is_replaced_by_the_one_who_registers() {
    let (account, plain) = (json!({"username": "susan", "password": "her-secret"}), ("accept", "*/*"));
    let visit = [
        exchange("/signup", plain, &account, &json!({})),
        exchange("/login", plain, &account, &json!({"token": "stale-token"})),
        exchange("/susan/members", plain, &json!({"name": "a friend"}), &json!({})),
        exchange("/walls/susan", plain, &json!({"text": "good morning"}), &json!({})),
    ];
    let app = |request: &Request| {
        answer(if request.target.contains("susan") { 404 } else { 200 }, &json!({"token": "new"}))
    };
    let explored = explore(&Api::from_exchanges(&visit).unwrap(), app).unwrap();
    assert_eq!(
        (names(&explored), explored.api.prelude()),
        (vec!["POST /{user}/members", "POST /walls/{user}"], 0)
    );
}

#[test]
fn the_secrets_of_a_recording_are_needed_again_and_never_stored() {
    let (key, login) = (
        ("x-api-key", "the-key"),
        json!({"username": "ann", "password": "anns-secret", "client_secret": "12-34"}),
    );
    let visit = [
        exchange("/login", key, &login, &json!({"token": "stale-token"})),
        exchange(
            "/notes?sid=stale-token",
            key,
            &json!({"text": "good morning", "pin": "987654"}),
            &json!({}),
        ),
        exchange("/verify/stale-token", key, &json!({}), &json!({})),
    ];
    let app = |request: &Request| match request.target.as_str() {
        _ if header(request, "x-api-key") != "the-key" => answer(401, &json!({})),
        "/login" if body(request) == login => answer(200, &json!({"token": "new-token"})),
        target => answer(if target.ends_with("sid=new-token") { 201 } else { 401 }, &json!({})),
    };
    let recording = Api::from_exchanges(&visit).unwrap();
    let (text, api) = stored(&explore(&recording, app).unwrap().api);
    assert!(
        ["anns-secret", "12-34", "the-key", "stale-token", "987654"]
            .iter()
            .all(|secret| !text.contains(secret)),
        "{text}"
    );
    let account = Account::default();
    assert_eq!(
        (api.missing_secrets(&account), api.prelude()),
        (vec!["password", "client_secret", "x-api-key"], 2)
    );
    assert!(block_on(api.log_in(&Plain(app), &account)).is_err());
    let api = api.with_secrets_of(&recording);
    assert_eq!(Vec::from_iter(api.secrets()), ["anns-secret", "12-34", "the-key"]);
    let session = block_on(api.log_in(&Plain(app), &account)).unwrap();
    make(&Plain(app), &Explored { api, session, left_out: Vec::new(), timed: Vec::new() }, 0);
}

#[test]
fn an_error_does_not_repeat_the_password() {
    let (plain, login) = (("accept", "*/*"), json!({"username": "ann", "password": "anns-secret"}));
    let visit =
        [exchange("/login", plain, &login, &json!({})), exchange("/notes", plain, &json!({}), &json!({}))];
    let error =
        explore(&Api::from_exchanges(&visit).unwrap(), |request| answer(401, &body(request))).unwrap_err();
    assert!(error.contains("POST /login answered 401") && !error.contains("anns-secret"), "{error}");
}

#[test]
fn one_request_may_make_the_account_and_log_in() {
    let (plain, token) = (("accept", "*/*"), json!({"token": "the-token"}));
    let visit = [
        exchange("/create", plain, &json!({"id": "ski-trip", "password": "sesame"}), &token),
        exchange("/ski-trip/bills", plain, &json!({"what": "some cheese"}), &json!({})),
    ];
    let app = |request: &Request| match (request.target.as_str(), header(request, "authorization")) {
        ("/create", _) | ("/hogwash/bills", "Bearer the-token") => answer(200, &token),
        _ => answer(404, &json!({})),
    };
    assert_eq!(names(&explore(&Api::from_exchanges(&visit).unwrap(), app).unwrap()), ["POST /{user}/bills"]);
}
