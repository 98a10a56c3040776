//! A lending library: shelves hold copies, loans take some, and a loan is returned only after it was picked up.

use hogwash_users::{Api, Error, Explored, Inputs, Numbers, Request, Response, Text, Thing, Transport};
use serde_json::{Value, json};
use std::cell::RefCell;
use std::task::{Context, Poll, Waker};

pub(crate) const NOW: u64 = 1_800_000_000;
pub(crate) const TOKEN: &str = "t0ken-of-the-library";

pub(crate) fn block_on<T>(future: impl Future<Output = T>) -> T {
    match std::pin::pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(value) => value,
        Poll::Pending => panic!("nothing here waits"),
    }
}

pub(crate) fn described(text: &str) -> Result<Api, Error> {
    Api::from_file("openapi.yaml", text, &|_| None)
}

pub(crate) fn answer(status: u16, body: &Value) -> Response {
    Response { status, headers: Vec::new(), body: body.to_string().into_bytes() }
}

pub(crate) fn header<'a>(request: &'a Request, name: &str) -> &'a str {
    request.headers.iter().find(|(other, _)| other == name).map_or("", |(_, value)| value)
}

pub(crate) fn body(request: &Request) -> Value {
    serde_json::from_slice(&request.body).unwrap_or_default()
}

pub(crate) fn inputs<'a>(mark: &'a str, parents: &'a [Thing]) -> Inputs<'a> {
    Inputs { mark, text: Text::Plain, numbers: Numbers::Usual, parents, key: "the-key", unix_seconds: NOW }
}

pub(crate) fn index(api: &Api, name: &str) -> usize {
    let found = api.operations.iter().position(|operation| operation.name == name);
    found.unwrap_or_else(|| panic!("{name} isn't among the operations"))
}

pub(crate) fn parents<'a>(api: &'a Api, name: &str) -> Vec<&'a str> {
    api.operations[index(api, name)]
        .parents
        .iter()
        .map(|parent| api.operations[*parent].name.as_str())
        .collect()
}

pub(crate) fn send(app: &impl Transport, explored: &Explored, request: &Request) -> Response {
    let mut request = request.clone();
    explored.session.sign(&mut request);
    block_on(app.send(&request)).unwrap_or_default()
}

/// Sends an operation after its parents.
pub(crate) fn make(app: &impl Transport, explored: &Explored, operation: usize) -> Thing {
    let makers = &explored.api.operations[operation].parents;
    let parents: Vec<Thing> = makers.iter().map(|parent| make(app, explored, *parent)).collect();
    block_on(app.settle());
    let request = explored.api.request(operation, &inputs("mk000001", &parents));
    let response = send(app, explored, &request);
    assert!(response.is_success(), "{} {} got {}", request.method, request.target, response.status);
    Thing { operation, request, response, parents }
}

/// An application without background work.
pub(crate) struct Plain<F>(pub(crate) F);

impl<F: Fn(&Request) -> Response> Transport for Plain<F> {
    async fn send(&self, request: &Request) -> Result<Response, String> {
        Ok(self.0(request))
    }

    async fn settle(&self) {}
}

#[derive(Default)]
pub(crate) struct Library {
    account: RefCell<Value>,
    shelves: RefCell<Vec<Value>>,
    loans: RefCell<Vec<Value>>,
    pub(crate) exchanges: RefCell<Vec<(Request, Response)>>,
}

impl Transport for Library {
    async fn send(&self, request: &Request) -> Result<Response, String> {
        let response = self.serve(request).unwrap_or_else(|| answer(404, &json!({"error": "not found"})));
        self.exchanges.borrow_mut().push((request.clone(), response.clone()));
        Ok(response)
    }

    async fn settle(&self) {
        self.loans
            .borrow_mut()
            .iter_mut()
            .filter(|loan| loan["stage"] == "new")
            .for_each(|loan| loan["stage"] = "ready".into());
    }
}

impl Library {
    fn serve(&self, request: &Request) -> Option<Response> {
        let (mut shelves, mut loans, mut sent) =
            (self.shelves.borrow_mut(), self.loans.borrow_mut(), body(request));
        let path: Vec<&str> = request.target.strip_prefix("/v2/")?.split('/').collect();
        let position = |id: &str| id.parse::<usize>().ok()?.checked_sub(1);
        let refuse = |status, why: &str| answer(status, &json!({"error": why}));
        Some(match (request.method.as_str(), &path[..]) {
            ("POST", ["signup"]) if self.account.borrow().is_null() => {
                answer(201, &self.account.replace(sent))
            }
            ("POST", ["signup"]) => refuse(409, "taken"),
            ("POST", ["login"]) if sent == *self.account.borrow() => {
                answer(200, &json!({"data": {"token": TOKEN}}))
            }
            _ if header(request, "authorization") != format!("Bearer {TOKEN}") => refuse(401, "log in"),
            ("POST", ["racks"]) if sent["label"].is_null() => refuse(422, "label is required"),
            ("POST", ["racks"]) => {
                sent["id"] = (shelves.len() + 1).into();
                shelves.push(sent.clone());
                answer(201, &json!({"data": sent}))
            }
            ("GET", ["racks", id]) => answer(200, shelves.get(position(id)?)?),
            ("POST", ["loans"]) => {
                let shelf = shelves.get_mut(position(&sent["rackId"].to_string())?)?;
                shelf["copies"] = shelf["copies"].as_u64()?.checked_sub(sent["copies"].as_u64()?)?.into();
                sent["stage"] = "new".into();
                loans.push(sent);
                let headers = vec![("location".into(), format!("/v2/loans/{}", loans.len()))];
                Response { status: 201, headers, body: Vec::new() }
            }
            ("GET", ["loans", id]) => answer(200, loans.get(position(id)?)?),
            ("POST", ["loans", id, step]) => {
                let loan = loans.get_mut(position(id)?)?;
                if loan["stage"] != if *step == "pickup" { "ready" } else { "pickup" } {
                    return Some(refuse(409, "not now"));
                }
                loan["stage"] = (*step).into();
                answer(200, loan)
            }
            _ => return None,
        })
    }
}
