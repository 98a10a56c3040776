//! Applications with an OpenAPI description.

use crate::fake::{
    Library, NOW, Plain, TOKEN, answer, block_on, body, described, header, index, inputs, make, parents, send,
};
use hogwash_users::{Account, Api, Explored, Inputs, Numbers, Request, Thing, Transport};
use serde_json::json;

const LIBRARY: &str = r##"
openapi: 3.1.0
servers: [{ url: "https://library.example/v2" }]
paths:
  /signup: { post: { requestBody: { $ref: "#/components/requestBodies/Account" } } }
  /login: { post: { requestBody: { $ref: "#/components/requestBodies/Account" } } }
  /logout: { post: {} }
  /racks:
    delete: {}
    post:
      requestBody: { content: { application/json: { schema: { properties: { copies: { type: integer } } } } } }
  /racks/{id}: { get: {} }
  /racks/{id}/paint: { post: {} }
  /loans:
    post:
      parameters: [{ name: Idempotency-Key, in: header, schema: { type: string } }]
      requestBody:
        content:
          application/json:
            schema:
              allOf: [{ required: [rackId], properties: { rackId: { type: integer } } }]
              properties: { copies: { type: integer }, remark: { type: [string, "null"] } }
  /loans/{id}: { get: {} }
  /loans/{id}/pickup: { post: {} }
  /loans/{id}/give-back: { post: {} }
components:
  requestBodies:
    Account: { content: { application/json: { schema: { required: [email, password] } } } }
"##;

fn library() -> Api {
    described(LIBRARY).expect("the description is valid")
}

fn explore(api: &Api, app: &impl Transport) -> Explored {
    block_on(api.explore(app, &Account::default(), NOW)).expect("a write works")
}

#[test]
fn exploring_finds_the_login_missing_fields_and_the_order_of_actions() {
    let Explored { api, left_out, .. } = explore(&library(), &Library::default());
    assert_eq!(parents(&api, "POST /loans"), ["POST /racks"]);
    assert_eq!(parents(&api, "POST /loans/{id}/give-back"), ["POST /loans/{id}/pickup"]);
    assert!(api.operations[index(&api, "POST /loans/{id}/pickup")].needs_settling);
    assert!(api.operations[index(&api, "POST /loans")].takes_key);
    let mut names: Vec<&str> = left_out.iter().map(|(name, _)| name.as_str()).collect();
    names.sort_unstable();
    assert_eq!(
        names,
        ["DELETE /racks", "POST /login", "POST /logout", "POST /racks/{id}/paint", "POST /signup"]
    );
    assert!(left_out.iter().any(|(_, why)| why == r#"it answered 404 {"error":"not found"}"#));
}

#[test]
fn dangerous_operations_are_never_sent() {
    let app = Library::default();
    explore(&library(), &app);
    assert!(
        app.exchanges
            .borrow()
            .iter()
            .all(|(request, _)| request.method != "DELETE" && request.target != "/v2/logout")
    );
}

#[test]
fn a_stored_api_has_no_token_and_works_on_a_new_instance() {
    let explored = explore(&library(), &Library::default());
    let stored = serde_json::to_string(&explored.api).unwrap();
    assert!(!stored.contains(TOKEN));
    let (api, app): (Api, _) = (serde_json::from_str(&stored).unwrap(), Library::default());
    assert_eq!(api, explored.api);
    let session = block_on(api.log_in(&app, &Account::default())).unwrap();
    let explored = Explored { api, session, left_out: Vec::new(), timed: Vec::new() };
    make(&app, &explored, index(&explored.api, "POST /loans/{id}/give-back"));
}

#[test]
fn numbers_shrink_with_depth_and_views_show_the_thing_and_its_parent() {
    let app = Library::default();
    let explored = explore(&library(), &app);
    let api = &explored.api;
    let loan = make(&app, &explored, index(api, "POST /loans"));
    assert_eq!(body(&loan.parents[0].request), json!({"copies": 1000, "label": "mk000001"}));
    assert_eq!(
        (&body(&loan.request)["copies"], header(&loan.request, "idempotency-key")),
        (&json!(7), "the-key")
    );
    let scarce = api
        .request(loan.operation, &Inputs { numbers: Numbers::Scarce, ..inputs("mk000002", &loan.parents) });
    assert_eq!(body(&scarce)["copies"], 1);
    let views = api.views(&loan);
    let names: Vec<_> = views.iter().map(|view| api.operations[view.operation].name.as_str()).collect();
    assert_eq!(names, ["GET /loans/{id}", "GET /racks/{id}"]);
    assert!(
        String::from_utf8_lossy(&send(&app, &explored, &views[1].request).body).contains(r#""copies":993"#)
    );
    let returned = make(&app, &explored, index(api, "POST /loans/{id}/give-back"));
    assert_eq!(
        api.views(&returned).iter().map(|view| view.operation).collect::<Vec<_>>(),
        [index(api, "GET /loans/{id}")]
    );
}

#[test]
fn parents_are_distinct_leaves() {
    let api = described(
        r#"{"swagger": "2.0", "paths": {
        "/farms": {"post": {}}, "/farms/{f}/pens": {"post": {}}, "/farms/{f}/pens/{p}": {"get": {}, "delete": {}},
        "/moves": {"post": {"parameters": [{"in": "formData", "name": "from_pen_id", "type": "integer", "required": true},
                                           {"in": "formData", "name": "to_pen_id", "type": "integer", "required": true}]}}}}"#,
    )
    .unwrap();
    assert_eq!(parents(&api, "DELETE /farms/{f}/pens/{p}"), ["POST /farms/{f}/pens"]);
    let thing = |name: &str, id: u32, parents: Vec<Thing>| Thing {
        operation: index(&api, name),
        request: Request::default(),
        response: answer(201, &json!({"id": id})),
        parents,
    };
    let pens =
        [3, 4].map(|id| thing("POST /farms/{f}/pens", id, vec![thing("POST /farms", 10 * id, Vec::new())]));
    assert_eq!(
        api.request(index(&api, "POST /moves"), &inputs("mk000001", &pens)).body,
        b"from_pen_id=3&to_pen_id=4"
    );
    let views = api.views(&thing("POST /moves", 1, pens.to_vec()));
    let views: Vec<_> = views.iter().map(|view| view.request.target.as_str()).collect();
    assert_eq!(views, ["/farms/30/pens/3", "/farms/40/pens/4"]);
}

#[test]
fn what_nothing_creates_is_taken_from_its_list_and_never_replaced() {
    let text = "{openapi: 3.0.0, paths: {/rooms: {get: {}}, '/rooms/{id}': {post: {}, patch: {}, delete: {}}, '/signs/{name}': {put: {}}}}";
    let app = Plain(|request: &Request| match request.target.as_str() {
        "/rooms" => answer(200, &json!({"count": 1, "results": [{"id": 12}]})),
        path if path == "/rooms/12" || path.starts_with("/signs/m") => answer(200, &json!({})),
        _ => answer(404, &json!({})),
    });
    let explored = explore(&described(text).unwrap(), &app);
    assert_eq!(parents(&explored.api, "POST /rooms/{id}"), ["GET /rooms"]);
    assert_eq!(
        make(&app, &explored, index(&explored.api, "PUT /signs/{name}")).request.target,
        "/signs/mk000001"
    );
    assert_eq!(
        explored.left_out.iter().map(|(name, _)| name).collect::<Vec<_>>(),
        ["PATCH /rooms/{id}", "DELETE /rooms/{id}"]
    );
}

#[test]
fn a_description_is_discovered_behind_a_page_that_answers_everything() {
    let description = json!({"openapi": "3.0.0", "paths": {"/notes": {"post": {}}}});
    let app = Plain(|request: &Request| {
        answer(200, if request.target == "/v3/api-docs" { &description } else { &serde_json::Value::Null })
    });
    assert_eq!(block_on(Api::discover(&app, None)).unwrap().unwrap().operations[0].name, "POST /notes");
    assert!(
        block_on(Api::discover(&app, Some("/docs")))
            .unwrap()
            .unwrap_err()
            .to_string()
            .starts_with("GET /docs answered with")
    );
    assert!(block_on(Api::discover(&Plain(|_: &Request| answer(404, &json!({}))), None)).is_none());
}

#[test]
fn failures_name_the_request_and_what_to_change() {
    let error = |status: u16, account: &Account| {
        block_on(library().explore(&Plain(|_: &Request| answer(status, &json!("no"))), account, NOW))
            .unwrap_err()
            .to_string()
    };
    let account = Account { user: "ann".into(), password: Some("secret".into()), headers: Vec::new() };
    assert!(
        error(401, &account)
            .starts_with(r#"can't log in, since POST /login answered 401 "no": give the user"#)
    );
    let keyed = Account { headers: vec![("x-api-key".into(), "secret".into())], ..Account::default() };
    assert_eq!(
        error(404, &keyed),
        r#"no write works; the first is POST /v2/racks, and it answered 404 "no": check the port and the base path"#
    );
}

#[test]
fn bad_descriptions_are_refused() {
    let laughs: String =
        (1..30).map(|level| format!("a{level}: &a{level} [*a{0}, *a{0}, *a{0}]\n", level - 1)).collect();
    let cases = [
        ("", "neither an `openapi` nor"),
        ("{\"openapi\": ", "neither JSON nor YAML"),
        ("{\"log\": {\"entries\": []}}", "let its name end in `.har`"),
        ("openapi: 3.0.0\npaths: 7", "has no operation"),
        (&"[".repeat(10_000), "neither JSON nor YAML"),
        (&format!("a0: &a0 x\n{laughs}"), "neither JSON nor YAML"),
    ];
    for (text, expected) in cases {
        let error = described(text).unwrap_err().to_string();
        assert!(error.contains(expected) && !error.contains('\n'), "{error}");
    }
}

#[test]
fn a_wrong_base_path_is_corrected_and_a_search_is_a_read() {
    let text =
        "{swagger: '2.0', basePath: /proxy, paths: {/notes: {get: {}, post: {}}, /notes/search: {post: {}}}}";
    let app = Plain(|request: &Request| {
        answer(if request.target.starts_with("/api/notes") { 200 } else { 404 }, &json!([]))
    });
    let explored = explore(&described(text).unwrap(), &app);
    assert_eq!(make(&app, &explored, index(&explored.api, "POST /notes")).request.target, "/api/notes");
    assert!(!explored.api.operations[index(&explored.api, "POST /notes/search")].is_write);
}

#[test]
fn a_busy_application_is_asked_again() {
    let is_busy = std::cell::Cell::new(true);
    let app = Plain(|_: &Request| answer(if is_busy.take() { 503 } else { 201 }, &json!({})));
    assert_eq!(
        explore(&described("{openapi: 3.0.0, paths: {/notes: {post: {}}}}").unwrap(), &app).left_out,
        []
    );
}

#[test]
fn a_description_may_be_split_into_files_and_merge_keys() {
    let read = |path: &str| {
        match path {
        "api/paths/notes.yaml" => Some("post: {requestBody: {content: {application/json: {schema: {$ref: '../types.json#/Note'}}}}}".into()),
        "api/types.json" => Some(r##"{"Note": {"allOf": [{"$ref": "#/Text"}, {"$ref": "main.yaml#/x-tagged"}]}, "Text": {"required": ["text"]}}"##.into()),
        _ => None,
    }
    };
    let text = "{openapi: 3.0.0, x-base: &base {required: [tag]}, x-tagged: {<<: *base}, paths: {/notes: {$ref: ./paths/notes.yaml}}}";
    let api = Api::from_file("api/main.yaml", text, &read).unwrap();
    assert_eq!(
        body(&api.request(0, &inputs("mk000001", &[]))),
        json!({"tag": "mk000001", "text": "mk000001"})
    );
}

#[test]
fn each_reference_that_leads_nowhere_is_named() {
    let text = "
openapi: 3.1.0
paths:
  /orders: {post: {}}
  /payments: {$ref: paths/payments.yaml}
  /refunds: {$ref: 'https://specs.example/refunds.yaml'}
  /notes: {post: {requestBody: {$ref: note.yaml}}, put: {$ref: '#/put'}}
  /tags: {parameters: [{$ref: '#/tag'}], post: {}}
  /pins: {post: {requestBody: {content: {application/json: {schema: {$ref: 'types.yaml#/Pin'}}}}}}";
    let api = Api::from_file("main.yaml", text, &|path| (path == "types.yaml").then(|| "{}".into())).unwrap();
    let left_out = explore(&api, &Plain(|_: &Request| answer(201, &json!({})))).left_out;
    let expected = [
        ("/payments", "paths/payments.yaml"),
        ("/refunds", "https://specs.example/refunds.yaml"),
        ("POST /notes", "note.yaml"),
        ("PUT /notes", "#/put"),
        ("POST /pins", "types.yaml#/Pin"),
        ("POST /tags", "#/tag"),
    ];
    assert_eq!(left_out.len(), expected.len(), "{left_out:?}");
    for (name, reference) in expected {
        let start = format!("its `$ref` to {reference} leads nowhere");
        assert!(left_out.iter().any(|(one, why)| one == name && why.starts_with(&start)), "{left_out:?}");
    }
    let error = Api::from_file("a.yaml", "{openapi: 3.1.0, paths: {$ref: b.yaml}}", &|_| None).unwrap_err();
    assert!(error.to_string().contains("its `$ref` to b.yaml leads nowhere"), "{error}");
}

#[test]
fn bounds_beyond_64_bits_are_read() {
    let count = "{type: integer, minimum: -9223372036854776000, maximum: 18446744073709552000}";
    let schema = format!("{{required: [count], properties: {{count: {count}}}}}");
    let text = format!(
        "openapi: 3.0.3\npaths: {{/orders: {{post: {{requestBody: {{content: {{application/json: {{schema: {schema}}}}}}}}}}}}}"
    );
    let api = Api::from_file("a.yaml", &text, &|_| None).unwrap();
    assert_eq!(body(&api.request(0, &inputs("mk000001", &[]))), json!({"count": 1000}));
}

#[test]
fn in_the_largest_description_each_operation_follows_its_parent() {
    let noun = |number: u32| -> String {
        [1, 26, 676].iter().filter_map(|unit| char::from_u32(97 + number / unit % 26)).chain(['q']).collect()
    };
    let mut paths = serde_json::Map::new();
    for number in 0..500 {
        paths.insert(format!("/{}s", noun(number)), json!({"post": {}}));
        paths.insert(format!("/{}s/{{id}}", noun(number)), json!({"get": {}, "put": {}, "delete": {}}));
    }
    let text = json!({"openapi": "3.0.0", "paths": paths}).to_string();
    let api = Api::from_file("a.json", &text, &|_| None).unwrap();
    assert_eq!(api.operations.len(), 2000);
    for name in (0..500).map(noun) {
        assert_eq!(parents(&api, &format!("PUT /{name}s/{{id}}")), [format!("POST /{name}s")]);
    }
}

#[test]
fn a_description_is_found_through_the_page_that_shows_it() {
    let app = Plain(|request: &Request| match request.target.as_str() {
        "/docs" => hogwash_users::Response {
            status: 200,
            headers: Vec::new(),
            body: b"<redoc spec-url='/shop/v7.json'>".into(),
        },
        "/shop/v7.json" => answer(200, &json!({"openapi": "3.0.0", "paths": {"/notes": {"post": {}}}})),
        _ => answer(404, &json!({})),
    });
    assert_eq!(block_on(Api::discover(&app, None)).unwrap().unwrap().operations[0].name, "POST /notes");
}
