//! Operations that are refused at first.

use crate::fake::{NOW, Plain, answer, block_on, body, described, index, inputs, make, parents};
use hogwash_users::{Account, Explored, Inputs, Numbers, Request, Response, Transport};
use serde_json::{Value, json};
use std::cell::Cell;

fn explore(paths: &Value, app: impl Fn(&Request) -> Response) -> Explored {
    let api = described(&json!({"openapi": "3.0.0", "paths": paths}).to_string()).expect("it is valid");
    block_on(api.explore(&Plain(app), &Account::default(), NOW)).expect("a write works")
}

/// A POST with these required fields.
fn post(fields: &Value) -> Value {
    let required: Vec<&String> = fields.as_object().into_iter().flatten().map(|(name, _)| name).collect();
    json!({"post": {"requestBody": {"content": {"application/json": {"schema": {"required": required, "properties": fields}}}}}})
}

#[test]
fn the_errors_of_common_validators_name_a_missing_field() {
    let errors = [
        json!({"genre": ["This field is required."]}),
        json!({"errors": {"genre": ["can't be blank"]}}),
        json!({"messages": {"json": {"genre": ["Missing data for required field."]}}}),
        json!({"detail": [{"type": "missing", "loc": ["body", "genre"], "msg": "Field required"}]}),
        json!({"issues": [{"code": "invalid_type", "path": ["genre"], "message": "Required"}]}),
        json!({"message": ["genre should not be empty"], "error": "Bad Request"}),
        json!({"message": "body must have required property 'genre'"}),
        json!({"message": "Missing field in JSON data: genre"}),
        json!({"error": "Key: 'Book.genre' Error:Field validation for 'genre' failed on the 'required' tag"}),
    ];
    for error in errors {
        let app =
            |request: &Request| answer(if body(request)["genre"].is_null() { 400 } else { 201 }, &error);
        let explored = explore(&json!({"/books": post(&json!({"title": {}}))}), app);
        assert_eq!(
            body(&make(&Plain(app), &explored, 0).request),
            json!({"genre": "mk000001", "title": "mk000001"}),
            "{error}"
        );
    }
}

#[test]
fn each_field_is_changed_by_its_own_error() {
    let app = |request: &Request| {
        let sent = body(request);
        let errors = [
            (
                sent["story"].as_str().is_none_or(|text| text.len() < 30),
                "story must have at least 30 characters",
            ),
            (sent["pages"].as_u64() < Some(5000), "pages must be at least 5000"),
            (!sent["tags"].is_array(), "tags must be an array"),
            (sent["date"].as_str() > Some("2026"), "date must not be in the future"),
        ];
        let errors: Vec<&str> =
            errors.into_iter().filter(|(is_wrong, _)| *is_wrong).map(|(_, text)| text).collect();
        answer(if errors.is_empty() { 201 } else { 422 }, &json!({"message": errors}))
    };
    let fields = json!({"story": {}, "pages": {"type": "integer"}, "tags": {}, "date": {}});
    assert_eq!(explore(&json!({"/books": post(&fields)}), app).left_out, []);
}

#[test]
fn a_cart_is_filled_before_each_checkout() {
    let is_full = Cell::new(false);
    let app = |request: &Request| match request.target.as_str() {
        "/checkout" if !is_full.take() => answer(409, &json!({"error": "nothing to pay for"})),
        target => {
            is_full.set(is_full.get() || target == "/cart/lines");
            answer(201, &json!({"id": 1}))
        }
    };
    let paths = json!({"/goods": {"post": {}}, "/cart/lines": post(&json!({"good_id": {}})), "/checkout": {"post": {}}});
    assert_eq!(parents(&explore(&paths, app).api, "POST /checkout"), ["POST /cart/lines"]);
}

#[test]
fn a_deposit_is_made_large_enough() {
    let balance = Cell::new(0_u64);
    let app = |request: &Request| {
        let left = match request.target.as_str() {
            "/wallets" => Some(0),
            "/wallets/1/deposits" => body(request)["amount"].as_u64(),
            _ => balance.get().checked_sub(5000),
        };
        balance.set(left.unwrap_or(0));
        answer(if left.is_some() { 201 } else { 402 }, &json!({"id": 1}))
    };
    let paths = json!({"/wallets": {"post": {}}, "/wallets/{id}/deposits": post(&json!({"amount": {"type": "integer"}})),
                       "/wallets/{id}/purchases": {"post": {}}});
    let explored = explore(&paths, app);
    make(&Plain(app), &explored, index(&explored.api, "POST /wallets/{id}/purchases"));
}

#[test]
fn credit_is_added_if_the_things_of_an_operation_have_used_it_up() {
    let credit = Cell::new(2000_u64);
    let app = |request: &Request| {
        let amount = body(request)["amount"].as_u64().unwrap_or_default();
        let left = match request.target.as_str() {
            "/topups" => Some(credit.get() + amount),
            _ => credit.get().checked_sub(amount),
        };
        credit.set(left.unwrap_or(credit.get()));
        answer(if left.is_some() { 201 } else { 409 }, &json!({"id": 1}))
    };
    let paying = post(&json!({"amount": {"type": "integer"}}));
    let paths =
        json!({"/drives": paying, "/drives/{id}/gifts": paying, "/topups": paying, "/withdrawals": paying});
    assert_eq!(explore(&paths, app).left_out, []);
}

#[test]
fn timers_are_long_and_a_variant_has_a_short_one() {
    let app = |_: &Request| answer(201, &json!({"id": 1}));
    let paths = json!({
        "/holds": post(&json!({"seats": {"type": "integer"}, "hold_seconds": {"type": "integer", "minimum": 5, "maximum": 900}})),
        "/letters": post(&json!({"send_at": {"type": "string", "format": "date-time"}})),
        "/passes": post(&json!({"valid_days": {"type": "integer"}})),
    });
    let Explored { mut api, timed, .. } = explore(&paths, app);
    let seconds = Vec::from_iter(timed.iter().filter_map(|variant| Some(variant.timer?.seconds)));
    assert_eq!(seconds, [5, 4]);
    api.operations.extend(timed);
    let scarce = |name| {
        body(&api.request(index(&api, name), &Inputs { numbers: Numbers::Scarce, ..inputs("mk000001", &[]) }))
    };
    assert_eq!(scarce("POST /holds"), json!({"seats": 1, "hold_seconds": 900}));
    assert_eq!(scarce("POST /holds with hold_seconds due soon"), json!({"seats": 1, "hold_seconds": 5}));
    assert_eq!(scarce("POST /letters"), json!({"send_at": "2027-02-14T12:00:00Z"}));
    assert_eq!(scarce("POST /letters with send_at due soon"), json!({"send_at": "2027-01-15T08:00:04Z"}));
}

#[test]
fn exploring_ends_at_its_limit_and_names_the_rest() {
    let paths: Value = (100..400).map(|number| (format!("/things{number}"), json!({"post": {}}))).collect();
    let mut api = described(&json!({"openapi": "3.0.0", "paths": paths}).to_string()).unwrap();
    api.limit_exploring(50);
    let sent = Cell::new(0);
    let app = Plain(|_: &Request| {
        sent.set(sent.get() + 1);
        answer(201, &json!({}))
    });
    let explored = block_on(api.explore(&app, &Account::default(), NOW)).unwrap();
    assert_eq!((sent.get(), explored.api.operations.len(), explored.left_out.len()), (50, 25, 275));
    let [note] = &explored.notes()[..] else { panic!("one note names them all") };
    assert!(
        note.starts_with("clients don't send POST /things125: it doesn't fit into the limit of 50 requests"),
        "{note}"
    );
    assert!(note.ends_with("POST /things399"));
}

/// A server that refuses all requests once it is drained, until it restarts.
#[derive(Default)]
struct Drainable {
    is_drained: Cell<bool>,
    stored: Cell<usize>,
    counted: Cell<usize>,
}

impl Transport for Drainable {
    async fn send(&self, request: &Request) -> Result<Response, String> {
        let count = |counter: &Cell<usize>| counter.replace(counter.get() + 1);
        Ok(match &*request.target {
            "/drain" => {
                self.is_drained.set(true);
                answer(202, &json!("ok"))
            }
            _ if self.is_drained.get() => answer(500, &json!("drained")),
            "/increment" => answer(200, &json!(count(&self.counted))),
            _ => {
                count(&self.stored);
                answer(200, &json!("ok"))
            }
        })
    }

    async fn settle(&self) {}

    fn calls(&self) -> Option<usize> {
        Some(self.stored.get())
    }

    async fn restart(&self) {
        self.is_drained.set(false);
    }
}

#[test]
fn a_write_that_only_flips_a_switch_is_taken_back_and_left_out() {
    let paths = json!({"/drain": {"post": {}}, "/increment": {"post": {}}, "/publish": {"post": {}}});
    let api = described(&json!({"openapi": "3.0.0", "paths": paths}).to_string()).unwrap();
    let explored = block_on(api.explore(&Drainable::default(), &Account::default(), NOW)).unwrap();
    let kept = Vec::from_iter(explored.api.operations.iter().map(|one| one.name.as_str()));
    assert_eq!(kept, ["POST /increment", "POST /publish"]);
    let [note] = &explored.notes()[..] else { panic!("only one is left out") };
    assert!(note.starts_with("clients don't send POST /drain: it has no input"), "{note}");
}
