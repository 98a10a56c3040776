//! Groups recorded requests into operations, and traces IDs and tokens from answers into later requests.

use crate::description::MAX_OPERATIONS;
use crate::http::{Request, Response, decoded, path_of, plain, segments};
use crate::operation::{Operation, Place};
use crate::recorded_login::Watcher;
use crate::shape::{Field, Reference, Shape, Source};
use crate::text::{Format, Wording};
use crate::{Api, Error, login, own, safety, sample, vary, words};
use serde_json::Value;
use std::collections::BTreeMap;

const ASSETS: &[&str] = &[
    "js",
    "mjs",
    "css",
    "map",
    "png",
    "jpg",
    "jpeg",
    "gif",
    "svg",
    "ico",
    "webp",
    "woff",
    "woff2",
    "ttf",
    "webmanifest",
];
/// Words by which a link that redirects is known to change something.
const CHANGES: &[&str] = &[
    "delete", "remove", "cancel", "confirm", "approve", "reject", "toggle", "complete", "done", "archive",
    "publish", "send", "export", "start", "run", "retry", "follow", "unfollow", "like", "vote", "add",
];
/// How many origins of one value are remembered.
const MAX_ORIGINS: usize = 40;

/// Where a value first appeared.
struct Origin {
    operation: usize,
    exchange: usize,
    name: String,
    source: Source,
}

#[derive(Default)]
struct Tracer {
    watcher: Watcher,
    operations: Vec<Operation>,
    origins: BTreeMap<String, Vec<Origin>>,
    /// By name, the operations that can't be repeated, each with the reason.
    left_out: BTreeMap<String, String>,
    /// The number of exchanges up to the last one that showed something new.
    prelude: usize,
    /// Free text of each creating operation, by which the reads that list its things are known.
    texts: BTreeMap<usize, String>,
}

impl Api {
    /// Learns the operations and the login from recorded traffic.
    ///
    /// The recorded password and API keys aren't serialized: see [`Api::missing_secrets`].
    ///
    /// # Errors
    /// If no write succeeded.
    pub fn from_exchanges(exchanges: &[(Request, Response)]) -> Result<Self, Error> {
        let mut tracer = Tracer::default();
        for (index, (request, response)) in exchanges.iter().enumerate() {
            let is_asset = request.method == "GET"
                && request.path().rsplit_once('.').is_some_and(|(_, ending)| ASSETS.contains(&ending));
            let is_stream =
                response.header("content-type").is_some_and(|media| media.contains("event-stream"));
            if !is_asset
                && !is_stream
                && ["GET", "POST", "PUT", "PATCH", "DELETE"].contains(&request.method.as_str())
            {
                tracer.add(index, request, response);
            }
        }
        let Tracer { watcher, mut operations, mut left_out, prelude, .. } = tracer;
        let mut api = Self { login: watcher.finish(exchanges), prelude, ..Self::default() };
        let steps = || api.login.logins.iter().chain(&api.login.registers);
        left_out.retain(|name, _| operations.iter().chain(steps()).all(|operation| operation.name != *name));
        api.left_out.extend(left_out);
        operations.retain_mut(|operation| {
            let reason = safety::check(operation, &api.login).err();
            api.left_out.extend(reason.map(|reason| (operation.name.clone(), reason.into())));
            reason.is_none()
        });
        api.add_linked(operations, vary::relink);
        if api.operations.iter().any(|operation| operation.is_write) {
            return Ok(api);
        }
        let failed = exchanges.iter().find(|(request, response)| {
            ["POST", "PUT", "PATCH", "DELETE"].contains(&request.method.as_str()) && !response.is_success()
        });
        Err(Error(match failed {
            Some((request, response)) => {
                format!(
                    "no recorded write succeeded; {} {} answered {}: record requests that work",
                    request.method,
                    request.path(),
                    response.summary()
                )
            }
            None => format!(
                "none of the {} recorded requests is a write that can be repeated: record a visit that creates or changes something",
                exchanges.len()
            ),
        }))
    }
}

impl Tracer {
    fn add(&mut self, exchange: usize, request: &Request, response: &Response) {
        // Such a link works once, and its secret mustn't be stored.
        if self.watcher.is_secret(request.path()) || request.path().contains("/eyJ") {
            return;
        }
        let mut operation =
            Operation { redirects: matches!(response.status, 302 | 303), ..self.operation(request) };
        let is_signup = login::is_signup(&operation) && (200..400).contains(&response.status);
        if !is_signup && !response.is_success() {
            let reason = format!("it answered {} in the recording", response.status);
            self.left_out.extend(operation.is_write.then_some((operation.name, reason)));
            return;
        }
        let steps = self.watcher.steps();
        if self.watcher.add(&operation, request, response) {
            self.prelude = if self.watcher.steps() > steps { exchange + 1 } else { self.prelude };
            return;
        }
        if operation.method == "GET" && operation.redirects && words::has(&operation.path, CHANGES) {
            if operation.references().next().is_none() {
                let reason = "it is a link that changes something, and its requests can't be told apart";
                self.left_out.insert(operation.name, reason.into());
                return;
            }
            operation.is_write = true;
        }
        let known = self.operations.iter().position(|other| other.name == operation.name);
        let index = known.unwrap_or(self.operations.len());
        if index >= MAX_OPERATIONS {
            return;
        }
        self.remember(&operation, index, exchange, request, response);
        if known.is_none() {
            self.operations.push(operation);
            self.prelude = exchange + 1;
        }
        let read = &self.operations[index];
        if !read.is_write && response.status == 200 {
            let (name, text) = (read.name.clone(), response.text());
            for (maker, _) in self.texts.iter().filter(|(_, marked)| text.contains(*marked)) {
                let listed_by = &mut self.operations[*maker].listed_by;
                if listed_by.is_empty() {
                    listed_by.clone_from(&name);
                }
            }
        }
    }

    /// The path with a parameter for each ID, and these parameters. `used` is as for `trace`.
    fn path(&mut self, request: &Request, used: &mut Vec<(usize, usize)>) -> (String, Vec<(Place, Field)>) {
        let (mut path, mut parts) = (String::new(), Vec::new());
        let last = segments(request.path()).count();
        for (position, segment) in segments(request.path()).enumerate() {
            let value = decoded(segment);
            let name = if parts.is_empty() { "id".into() } else { format!("id{}", parts.len() + 1) };
            if let Some(placeholder) = self.watcher.identity.placeholder(&value, &words::noun(&path)) {
                path += "/{user}";
                parts.push((Place::Path, own::field("user", placeholder)));
                continue;
            }
            let reference =
                self.trace(&value, &words::noun(&path), "", used).filter(|_| position > 0 || value.len() > 5);
            let is_number = value.parse::<u64>().is_ok();
            let is_chosen = request.method == "PUT"
                && position + 1 == last
                && position > 0
                && value.contains(|letter: char| letter.is_ascii_digit());
            if reference.is_none() && !is_chosen && (position == 0 || !is_number && !sample::is_uuid(&value))
            {
                path += &format!("/{}", segment.replace('{', "%7B"));
                continue;
            }
            let shape = match () {
                () if reference.is_some() || !is_chosen => Shape::fixed(&value.as_str().into()),
                () if is_number => Shape::Serial,
                () => Shape::Text(Wording::of(if sample::is_uuid(&value) {
                    Format::Uuid
                } else {
                    Format::Word
                })),
            };
            path += &format!("/{{{name}}}");
            parts.push((
                Place::Path,
                Field {
                    reference,
                    example: Some(Value::from(value).to_string()),
                    ..Field::new(&name, shape)
                },
            ));
        }
        if request.path().ends_with('/') || path.is_empty() {
            path.push('/');
        }
        (path, parts)
    }

    fn operation(&mut self, request: &Request) -> Operation {
        let mut used = Vec::new();
        let (path, mut parts) = self.path(request, &mut used);
        let mut operation = Operation::new(&request.method, "", &path);
        name_graphql(&mut operation, &request.fields());
        for (place, mut part) in sample::parts(request, operation.is_write) {
            part.visit("", &mut |field, holder| {
                let mut stem = words::split(&field.name);
                stem.pop_if(|last| words::is_identifier(last));
                let noun = stem.pop().unwrap_or_else(|| {
                    if holder.is_empty() { words::noun(&path) } else { words::joined(holder) }
                });
                let Some(value) = sample::recorded(field) else { return };
                let is_user = own::USERS.contains(&noun.as_str()) && !login::is_named_login(&operation);
                match self.watcher.identity.placeholder(&value, &noun).filter(|_| is_user) {
                    Some(placeholder) => *field = own::field(&field.name, placeholder),
                    None if self.watcher.is_secret(&value) => {
                        *field = Field::new(&field.name, Shape::Text(Wording::of(Format::Password)));
                    }
                    None => field.reference = self.trace(&value, &noun, &field.name, &mut used),
                }
            });
            parts.push((place, part));
        }
        let chooses_id = parts
            .iter()
            .any(|(place, field)| *place == Place::Path && !matches!(field.shape, Shape::Choice(_)));
        if operation.is_write && (request.method == "POST" || chooses_id) {
            operation.makes = operation.name.clone();
        }
        operation.parts = parts;
        Operation { uses_recorded_thing: self.uses_recorded_thing(&operation), ..operation }
    }

    /// Whether an operation has an ID that couldn't be traced, or a name that an earlier request gave.
    fn uses_recorded_thing(&self, operation: &Operation) -> bool {
        let is_fixed_id = |field: &&Field| {
            let is_id =
                words::is_identifier(&field.name) || operation.path.contains(&format!("{{{}}}", field.name));
            is_id
                && field.reference.is_none()
                && matches!(field.shape, Shape::Choice(_))
                && !own::is_own(field)
        };
        let is_above = |other: &Operation| {
            other.method == "PUT"
                && other.makes.is_empty()
                && operation.path.starts_with(&format!("{}/", other.path))
        };
        operation.fields().iter().any(is_fixed_id)
            || segments(&operation.path).any(|segment| self.origins.contains_key(&decoded(segment)))
            || self.operations.iter().any(is_above)
    }

    /// The earlier answer that a value came from. Small numbers are everywhere, so their names must fit too.
    ///
    /// `name` is empty for a path segment. `used` lists the things that the request has referred to so far.
    fn trace(
        &mut self,
        value: &str,
        noun: &str,
        name: &str,
        used: &mut Vec<(usize, usize)>,
    ) -> Option<Reference> {
        let is_rare = value.len() >= 6
            && value.contains(|letter: char| letter.is_ascii_digit())
            && value.contains(char::is_alphabetic);
        let may_be_id = words::is_identifier(name)
            || name.is_empty() && value.contains(|letter: char| letter.is_ascii_digit());
        let rank = |origin: &&Origin| {
            let maker = &self.operations[origin.operation];
            let is_own = words::split(&origin.name).len() == 1;
            let is_named = is_own && !noun.is_empty() && words::noun(&maker.path).ends_with(noun)
                || words::joined(&origin.name) == format!("{noun}id");
            let fits = is_named || is_rare || may_be_id && words::is_identifier(&origin.name);
            fits.then_some((
                is_named && is_own,
                maker.is_write,
                is_named,
                is_own,
                std::cmp::Reverse(origin.exchange),
            ))
        };
        let origin =
            self.origins.get(value)?.iter().filter(|origin| rank(origin).is_some()).max_by_key(rank)?;
        let thing = (origin.operation, origin.exchange);
        used.extend((!used.contains(&thing)).then_some(thing));
        let earlier =
            used.iter().take_while(|other| **other != thing).filter(|other| other.0 == thing.0).count();
        let maker = &mut self.operations[origin.operation];
        if !maker.is_write || maker.makes.is_empty() {
            maker.makes = maker.name.clone();
        }
        let role = if earlier == 0 { String::new() } else { earlier.to_string() };
        Some(Reference {
            kind: maker.makes.clone(),
            role,
            source: Some(origin.source.clone()),
            ..Reference::default()
        })
    }

    fn remember(
        &mut self,
        operation: &Operation,
        index: usize,
        exchange: usize,
        request: &Request,
        response: &Response,
    ) {
        let mut found = Vec::new();
        identifiers(&response.json(), "", "id", &mut |name, pointer, value| {
            found.push((name.to_owned(), Source::Answer(pointer.into()), value))
        });
        if operation.is_write && !operation.makes.is_empty() {
            let location = segments(path_of(response.header("location").unwrap_or_default())).enumerate();
            let new = location.filter(|(position, segment)| {
                *position > 0 && segments(request.path()).nth(*position) != Some(segment)
            });
            found.extend(
                new.map(|(position, segment)| ("id".into(), Source::Location(position), decoded(segment))),
            );
            identifiers(&request.fields(), "", "", &mut |name, pointer, value| {
                found.push((name.to_owned(), Source::Sent(pointer.into()), value))
            });
            let last = segments(request.path()).enumerate().last().filter(|_| request.method == "PUT");
            found.extend(
                last.map(|(position, segment)| ("id".into(), Source::Path(position), decoded(segment))),
            );
            let is_free =
                |field: &&Field| matches!(&field.shape, Shape::Text(text) if text.format == Format::Free);
            let text = operation
                .fields()
                .into_iter()
                .filter(is_free)
                .filter_map(sample::recorded)
                .find(|text| text.len() > 4);
            self.texts.extend(text.map(|text| (index, text)));
        }
        // What a request was told by an earlier answer doesn't originate from it.
        let traced: Vec<(&Field, String)> = operation
            .fields()
            .into_iter()
            .filter(|field| field.reference.is_some())
            .filter_map(|field| Some((field, sample::recorded(field)?)))
            .collect();
        for (name, source, value) in found {
            let is_new_id = operation.method == "POST" && name == "id" && value.len() < 6;
            let is_echo = traced.iter().any(|(_, other)| *other == value) && !is_new_id;
            let origins = self.origins.entry(value).or_default();
            if !is_echo
                && origins.len() < MAX_ORIGINS
                && origins.iter().all(|other| (other.operation, &other.source) != (index, &source))
            {
                origins.push(Origin { operation: index, exchange, name, source });
            }
        }
    }
}

/// Calls `found` with the name, JSON pointer and value of everything that may identify a thing.
fn identifiers(value: &Value, pointer: &str, name: &str, found: &mut impl FnMut(&str, &str, String)) {
    match value {
        _ if pointer.matches('/').count() > 5 => {}
        Value::Object(fields) => {
            for (name, value) in fields {
                identifiers(
                    value,
                    &format!("{pointer}/{}", name.replace('~', "~0").replace('/', "~1")),
                    name,
                    found,
                );
            }
        }
        Value::Array(items) => {
            items
                .iter()
                .take(20)
                .enumerate()
                .for_each(|(index, item)| identifiers(item, &format!("{pointer}/{index}"), name, found));
        }
        Value::String(_) | Value::Number(_)
            if words::is_identifier(name) || ["name", "username"].contains(&name) =>
        {
            Some(plain(value))
                .filter(|text| (1..200).contains(&text.len()))
                .into_iter()
                .for_each(|text| found(name, pointer, text));
        }
        _ => {}
    }
}

/// GraphQL sends all operations to one path, and reads with POST.
fn name_graphql(operation: &mut Operation, body: &Value) {
    let Some(query) = body["query"].as_str().map(str::trim_start).filter(|query| query.contains('{')) else {
        return;
    };
    let mut names = query.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
    let name = names.find(|word| !["", "query", "mutation"].contains(word)).unwrap_or_default();
    operation.name += &format!(" {name}");
    operation.is_write = query.starts_with("mutation");
}
