//! Uses a GraphQL API. Its operations are [described as resources](resources), and each request is translated on its way out.

mod resources;
mod schema;

use crate::description::MAX_OPERATIONS;
use crate::http::{Request, Response, Transport, decoded, segments};
use crate::{Api, Error, Operation, is_default, words};
use schema::{INTROSPECTION, Schema};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;

const USUAL_PATHS: [&str; 6] = ["/graphql", "/graphql/", "/api/graphql", "/v1/graphql", "/query", "/api"];

/// Turns the requests of an [`Api`] into those that its application takes. For OpenAPI, it changes nothing.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Gateway {
    /// The path of the GraphQL API.
    endpoint: String,
    /// By method and path.
    calls: BTreeMap<String, Call>,
}

/// A query or a mutation.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Call {
    field: String,
    document: String,
    #[serde(skip_serializing_if = "is_default")]
    subject: Option<Subject>,
    /// The parameters of a query that are numbers or flags.
    #[serde(skip_serializing_if = "is_default")]
    literals: Vec<String>,
    /// The member of the union that it returns if it works.
    #[serde(skip_serializing_if = "is_default")]
    success: Option<String>,
}

/// The variable for which `{id}` stands.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Subject {
    path: Vec<String>,
    is_number: bool,
}

pub(crate) fn is_schema(path: &str) -> bool {
    [".graphql", ".graphqls", ".gql"].iter().any(|suffix| path.to_lowercase().ends_with(suffix))
}

fn post(request: &Request, endpoint: &str, body: &Value) -> Request {
    let (method, target, body) = ("POST".into(), endpoint.into(), body.to_string().into());
    let mut request = Request { method, target, body, headers: request.headers.clone() };
    request.set_header("content-type", "application/json");
    request
}

/// The first of `path`, or else of the usual ones, at which the answer to `query` has data, and that answer.
async fn ask<'a>(transport: &impl Transport, path: Option<&'a str>, query: &str) -> Option<(&'a str, Value)> {
    for endpoint in path.into_iter().chain(USUAL_PATHS.into_iter().filter(|_| path.is_none())) {
        let response = transport.send(&post(&Request::default(), endpoint, &json!({"query": query}))).await;
        let answer = response.map(|response| response.json()).unwrap_or_default();
        if answer["data"].is_object() {
            return Some((endpoint, answer));
        }
    }
    None
}

impl Api {
    pub(crate) fn from_sdl(text: &str) -> Result<Self, Error> {
        Self::from_schema(&Schema::of_text(text)?, USUAL_PATHS[0])
    }

    /// `None` if `answer` isn't that to an introspection.
    pub(crate) fn from_introspection(answer: &Value, endpoint: Option<&str>) -> Option<Result<Self, Error>> {
        Some(Self::from_schema(&Schema::of_answer(answer)?, endpoint.unwrap_or(USUAL_PATHS[0])))
    }

    /// Asks the application for its schema, at `path` or else at the usual ones.
    pub(crate) async fn introspect(
        transport: &impl Transport,
        path: Option<&str>,
    ) -> Option<Result<Self, Error>> {
        let (endpoint, answer) = ask(transport, path, INTROSPECTION).await?;
        Self::from_introspection(&answer, Some(endpoint))
    }

    fn from_schema(schema: &Schema, endpoint: &str) -> Result<Self, Error> {
        if schema.fields(&schema.mutation).is_empty() {
            return Err(Error("the GraphQL schema has no mutation: add a `type Mutation`".into()));
        }
        let count = schema.fields(&schema.mutation).len() + schema.fields(&schema.query).len();
        if count > MAX_OPERATIONS {
            return Err(Error(format!(
                "the GraphQL schema has {count} queries and mutations, and at most {MAX_OPERATIONS} are read: give a file with fewer"
            )));
        }
        let (document, calls) = schema.as_resources();
        let mut api =
            Self { gateway: Gateway { endpoint: endpoint.into(), calls }, ..Self::from_document(&document)? };
        let names = api.gateway.calls.iter().map(|(route, call)| (route.clone(), api.gateway.name(call)));
        api.rename(&names.collect());
        for field in schema.fields(&schema.mutation) {
            api.left_out
                .extend(schema.obstacle(field).map(|why| (format!("mutation {}", field.name), why.into())));
        }
        Ok(api)
    }

    /// Finds where the application serves a schema that comes from a file: at `path`, or else at one of the usual ones.
    pub async fn locate(&mut self, transport: &impl Transport, path: Option<&str>) {
        if self.gateway.calls.is_empty() {
            return;
        }
        let found = if path.is_none() { ask(transport, None, "{ __typename }").await } else { None };
        let old = self.gateway.clone();
        path.or(found.map(|(endpoint, _)| endpoint))
            .unwrap_or(&old.endpoint)
            .clone_into(&mut self.gateway.endpoint);
        self.rename(&old.calls.values().map(|call| (old.name(call), self.gateway.name(call))).collect());
    }

    fn rename(&mut self, names: &BTreeMap<String, String>) {
        let login = &mut self.login;
        let steps = [&mut self.operations, &mut login.logins, &mut login.registers, &mut login.logouts];
        let all = steps.into_iter().flatten().map(|operation| &mut operation.name);
        for name in all.chain(self.left_out.iter_mut().map(|(name, _)| name)) {
            names.get(name).into_iter().for_each(|new| name.clone_from(new));
        }
    }
}

impl Gateway {
    fn name(&self, call: &Call) -> String {
        format!("POST {} {}", self.endpoint, call.field)
    }

    /// Whether `operation` is a query or mutation. Its name then has its field, as in `POST /graphql addOrder`.
    pub fn translates(&self, operation: &Operation) -> bool {
        self.calls.contains_key(&format!("{} {}", operation.method, operation.path))
    }

    /// The call that `request` stands for, and the ID in its path.
    fn call(&self, request: &Request) -> Option<(&Call, Option<String>)> {
        let all = Vec::from_iter(segments(request.path()));
        [None, Some(1), Some(2)].into_iter().find_map(|place| {
            let pattern =
                all.iter().enumerate().map(|(at, own)| if Some(at) == place { "{id}" } else { own });
            let call =
                self.calls.get(&format!("{} /{}", request.method, Vec::from_iter(pattern).join("/")))?;
            Some((call, place.and_then(|at| all.get(at)).map(|id| decoded(id))))
        })
    }

    /// What to send for `request`.
    pub fn outward(&self, request: &Request) -> Request {
        let Some((call, id)) = self.call(request) else { return request.clone() };
        let literal =
            |text: &str, is: bool| text.parse().ok().filter(|_| is).unwrap_or_else(|| Value::from(text));
        let mut variables = Some(request.fields()).filter(Value::is_object).unwrap_or_else(|| json!({}));
        for (name, text) in
            form_urlencoded::parse(request.target.split_once('?').unwrap_or_default().1.as_bytes())
        {
            variables[&*name] = literal(&text, call.literals.iter().any(|own| *own == name));
        }
        if let Some((Subject { path, is_number }, id)) = call.subject.as_ref().zip(id) {
            let place = path.iter().fold(&mut variables, |value, name| {
                *value = Some(value.take()).filter(Value::is_object).unwrap_or_else(|| json!({}));
                &mut value[name]
            });
            *place = literal(&id, *is_number);
        }
        post(request, &self.endpoint, &json!({"query": call.document, "variables": variables}))
    }

    /// What a REST API would answer to `request`, in place of `response`. A status of failure may stand for an error inside.
    pub fn inward(&self, request: &Request, response: Response) -> Response {
        let (Some((call, _)), answer) = (self.call(request), response.json()) else { return response };
        let (result, errors) = (&answer["data"][&call.field], openapi::items(&answer["errors"]));
        if errors.is_empty() && !answer["data"].is_object() {
            return response;
        }
        let is_other = call
            .success
            .as_ref()
            .is_some_and(|member| result["__typename"].as_str().is_some_and(|own| own != member));
        let said =
            errors.first().map(|error| format!("{} {}", error["message"], error["extensions"]["code"]));
        let status = match said {
            Some(text)
                if words::mentions(&text, &["unauthenticated", "unauthorized", "notauthenticated"]) =>
            {
                401
            }
            None if response.is_success() && !result.is_null() && !is_other => response.status,
            _ if matches!(response.status, 401 | 403 | 429 | 500..) => response.status,
            _ => 422,
        };
        let body = if errors.is_empty() { result.to_string() } else { json!({"errors": errors}).to_string() };
        Response { status, body: body.into(), ..response }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Inputs, Numbers, Text, Thing};

    const SDL: &str = r#"
        schema { query: Root mutation: Changes }
        "An order." type Order implements Node { id: ID! title: String lines(first: Int!): [Line!]! }
        type Line { id: Int! }
        type Refusal { why: String }
        union Result = Refusal | Order
        enum Size { SMALL LARGE }
        input NewOrder { title: String!, sizes: [ Size! ]!, gift: Boolean! = false }
        input Payment { id: ID! cents: Int! }
        type Made { order: Order, root: Root }
        type Root { order(id: ID!): Order }
        type Changes { pay(input: Payment!): Result! dropLine(lineId: Int!): Boolean }
        extend type Changes { open(input: NewOrder!): Made  addLine(orderId: ID!): Line }"#;

    /// Sends the operation `field` for `parents`, and gives it `data`. Returns what is sent too.
    fn send(api: &Api, field: &str, parents: &[Thing], data: &Value) -> (Value, Thing) {
        let operation =
            api.operations.iter().position(|one| one.name == format!("POST /graphql {field}")).unwrap();
        let inputs = Inputs {
            mark: "marked",
            text: Text::Plain,
            numbers: Numbers::Scarce,
            parents,
            key: "",
            unix_seconds: 0,
        };
        let request = api.request(operation, &inputs);
        let response = Response {
            status: 200,
            headers: Vec::new(),
            body: json!({"data": {field: data}}).to_string().into(),
        };
        let (sent, response) = (api.gateway.outward(&request), api.gateway.inward(&request, response));
        (sent.fields(), Thing { operation, request, response, parents: parents.to_vec() })
    }

    #[test]
    fn ids_pass_from_a_payload_into_arguments_and_inputs_with_their_types() {
        let api = Api::from_sdl(SDL).unwrap();
        let (sent, order) = send(&api, "open", &[], &json!({"order": {"id": "a/7"}}));
        assert_eq!(sent["query"], "mutation($input: NewOrder!) { open(input: $input) { order { id } } }");
        assert_eq!(sent["variables"]["input"]["sizes"], json!(["SMALL"]));
        let order = [order];
        let (sent, refused) = send(&api, "pay", &order, &json!({"__typename": "Refusal"}));
        assert_eq!(
            (&sent["variables"], refused.response.status),
            (&json!({"input": {"cents": 1, "id": "a/7"}}), 422)
        );
        assert_eq!(
            send(&api, "order", &order, &json!({})).0["query"],
            "query($id: ID!) { order(id: $id) { id title } }"
        );
        let (sent, line) = send(&api, "addLine", &order, &json!({"id": 3}));
        assert_eq!(sent["variables"], json!({"orderId": "a/7"}));
        assert_eq!(send(&api, "dropLine", &[line], &json!(true)).0["variables"], json!({"lineId": 3}));
    }

    #[test]
    fn namespaces_and_uploads_are_left_out() {
        let sdl = "type Admin { wipe: Boolean } type Mutation { admin: Admin put(file: Upload!): Int add(n: Int!): Int }";
        let api = Api::from_sdl(sdl).unwrap();
        assert_eq!(
            Vec::from_iter(api.left_out.iter().map(|(name, _)| name)),
            ["mutation admin", "mutation put"]
        );
        assert_eq!(api.operations.len(), 1);
    }

    #[test]
    fn the_subject_is_the_id_that_selects_and_success_is_what_leads_to_an_entity() {
        let sdl = "type Book { id: ID! } type Refusal { why: String } type Made { book: Book } union Result = Refusal | Made
            input Set { id: ID title: String } input Key { id: ID! }
            type Mutation { addBook(input: Set!): Result updateBook(set: Set, key: Key!): Book }";
        let api = Api::from_sdl(sdl).unwrap();
        assert_eq!(send(&api, "addBook", &[], &json!({"__typename": "Refusal"})).1.response.status, 422);
        let (_, book) = send(&api, "addBook", &[], &json!({"__typename": "Made", "book": {"id": "7"}}));
        assert_eq!(send(&api, "updateBook", &[book], &json!({})).0["variables"]["key"], json!({"id": "7"}));
    }

    #[test]
    fn a_login_asks_for_its_token() {
        let sdl = "type User { id: ID! token: String } type Mutation { login(name: String!, password: String!): User }";
        let (_, calls) = Schema::of_text(sdl).unwrap().as_resources();
        assert!(calls["POST /login"].document.ends_with("{ id token } }"));
    }

    #[test]
    fn a_bad_schema_gets_a_sentence() {
        let error = |text: &str| Api::from_sdl(text).unwrap_err().0;
        assert!(error("type Query {\n  a: }").starts_with("line 2 isn't GraphQL"));
        assert!(error("type Query { a: Int }").contains("has no mutation"));
        assert!(error(&format!("type Mutation {{ a: {} }}", "[".repeat(100_000))).contains("isn't GraphQL"));
        assert!(Api::from_sdl("type A { id: A } type Mutation { a: A }").is_ok());
        assert!(Api::from_sdl("union A = A input B { b: B! } type Mutation { a(b: B!): A }").is_ok());
    }
}
