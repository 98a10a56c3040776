//! Makes templates of requests from an OpenAPI description.

use crate::http::path_of;
use crate::login::{Login, Scheme};
use crate::operation::{Operation, Place};
use crate::schema::{self, Reader};
use crate::shape::{Field, Reference, Shape, Source};
use crate::text::{Format, Wording};
use crate::{Api, Error, graphql, link, safety, vary, words};
use openapi::{DeadEnd, entries, follow, items, resolve};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The size limit of each file of a description.
pub const MAX_DESCRIPTION_BYTES: usize = 32 << 20;
pub(crate) const MAX_OPERATIONS: usize = 2000;
const FORM: &str = "application/x-www-form-urlencoded";

impl Api {
    /// Reads an OpenAPI description: version 2.0, 3.0 or 3.1, in JSON or YAML. Or a GraphQL schema, as its definitions or its introspection.
    ///
    /// `read` gives the text of a file that it refers to, by a path that starts like `path`.
    ///
    /// # Errors
    /// If the text isn't such a description, is too large, or has no operation.
    pub fn from_file(path: &str, text: &str, read: &dyn Fn(&str) -> Option<String>) -> Result<Self, Error> {
        if graphql::is_schema(path) {
            return Self::from_sdl(text);
        }
        let document = parse(text)?;
        Self::from_introspection(&document, None)
            .unwrap_or_else(|| Self::from_document(&openapi::join(document, path, read)?))
    }

    pub(crate) fn from_document(document: &Value) -> Result<Self, Error> {
        let described = described(document)?;
        let mut api = Self::default();
        api.left_out.extend(unreadable_paths(document));
        let (mut operations, mut kept) = (Vec::new(), Vec::new());
        for entry in described {
            match entry.operation() {
                Ok(operation) => {
                    operations.push(operation);
                    kept.push(entry);
                }
                Err(reason) => {
                    api.left_out.push((format!("{} {}", entry.method.to_uppercase(), entry.path), reason))
                }
            }
        }
        let secured: Vec<bool> = kept.iter().map(Described::is_secured).collect();
        api.login = Login::find(&operations, &secured, schemes(document), token_url(document));
        let answers: Vec<Option<String>> = kept.iter().map(Described::answer_name).collect();
        link::name_kinds(&mut operations, &answers);
        apply_links(&kept, &mut operations);
        operations.retain_mut(|operation| {
            vary::select(operation, vary::Selection::Usual);
            let reason = safety::check(operation, &api.login).err();
            api.left_out.extend(reason.map(|reason| (operation.name.clone(), reason.into())));
            reason.is_none()
        });
        api.add_linked(operations);
        Ok(api)
    }
}

pub(crate) fn parse(text: &str) -> Result<Value, Error> {
    if text.len() > MAX_DESCRIPTION_BYTES {
        return Err(Error(format!(
            "the OpenAPI description is larger than {} MB: remove paths that needn't be tested",
            MAX_DESCRIPTION_BYTES >> 20
        )));
    }
    Ok(openapi::parse(text)?)
}

/// Why a request can't be made.
fn unreadable(end: DeadEnd) -> String {
    format!("its {end}: add what it names, or bundle all files into one")
}

/// The paths whose operations are unknown, each with the reason.
fn unreadable_paths(document: &Value) -> impl Iterator<Item = (String, String)> {
    openapi::paths(document)
        .filter_map(|(path, item)| Some((path.clone(), unreadable(resolve(document, item).err()?))))
}

/// One operation of the document.
struct Described<'a> {
    document: &'a Value,
    path: &'a str,
    method: &'static str,
    item: &'a Value,
    entry: &'a Value,
}

fn described(document: &Value) -> Result<Vec<Described<'_>>, Error> {
    if document["openapi"].is_null() && document["swagger"].is_null() {
        return Err(Error(
            match () {
                () if document["log"]["entries"].is_array() => "this is a HAR file: let its name end in `.har`",
                () if document["item"].is_array() => "this is a Postman collection: name a command that runs it in `traffic`, such as `newman run FILE`",
                () => "this isn't an OpenAPI description: it has neither an `openapi` nor a `swagger` key",
            }
            .into(),
        ));
    }
    let found: Vec<_> = openapi::operations(document)
        .filter(|operation| !["head", "options"].contains(&operation.method))
        .map(|openapi::Operation { path, method, item, entry }| Described {
            document,
            path,
            method,
            item,
            entry,
        })
        .collect();
    match found.len() {
        0 => {
            let why = openapi::dead_ends(document).pop_first().map_or("add one".to_owned(), unreadable);
            Err(Error(format!("the OpenAPI description has no operation under `paths`: {why}")))
        }
        count if count > MAX_OPERATIONS => Err(Error(format!(
            "the OpenAPI description has {count} operations, and at most {MAX_OPERATIONS} are read: remove paths that needn't be tested"
        ))),
        _ => Ok(found),
    }
}

impl<'a> Described<'a> {
    fn operation(&self) -> Result<Operation, String> {
        let path =
            format!("/{}", self.path.split(['#', '?']).next().unwrap_or_default().trim_start_matches('/'));
        let mut operation = Operation::new(&self.method.to_uppercase(), &self.base(&path), &path);
        let mut reader = Reader::new(self.document);
        let mut form = Vec::new();
        resolve(self.document, self.entry).map_err(unreadable)?;
        for parameter in self.parameters().map_err(unreadable)? {
            let name = parameter["name"].as_str().unwrap_or_default();
            if parameter["in"] == "body" {
                let media =
                    self.consumes().find(|media| media.contains("json")).unwrap_or("application/json");
                operation.parts.extend(
                    reader
                        .field("", &[&parameter["schema"]], 0)
                        .map(|body| (Place::Body(media.into()), body)),
                );
                continue;
            }
            let schemas = [parameter, &parameter["schema"]];
            let Some(mut field) = reader.field(name, &schemas, 1) else { continue };
            field.is_optional =
                parameter["required"] != true && parameter["in"] != "path" && field.shape != Shape::Key;
            let is_sessions = words::is_csrf(name)
                || words::mentions(name, &["authorization", "apikey", "contenttype", "accept", "cookie"]);
            match parameter["in"].as_str().unwrap_or_default() {
                "path" => operation.parts.push((Place::Path, field)),
                "query" if operation.is_write || !field.is_optional => {
                    operation.parts.push((Place::Query, field))
                }
                "header" if !field.is_optional && !is_sessions => {
                    operation.parts.push((Place::Header, field))
                }
                "formData" => form.push(field),
                _ => {}
            }
        }
        if !form.is_empty() {
            let has_file = form.iter().any(|field| matches!(field.item().shape, Shape::File(_)));
            let is_multipart =
                has_file || self.consumes().next().is_some_and(|media| media.starts_with("multipart/"));
            let media = if is_multipart { "multipart/form-data" } else { FORM };
            operation.parts.push((Place::Body(media.into()), Field::new("", Shape::Object(form))));
        }
        if self.method != "get" {
            let body = resolve(self.document, &self.entry["requestBody"]).map_err(unreadable)?;
            operation.parts.extend(self.body(&body["content"], &mut reader));
        }
        complete_path(&mut operation);
        let answers = || self.successes().flat_map(|answer| entries(&answer["content"]));
        if answers().any(|(media, _)| media == "text/event-stream") && !operation.is_write {
            return Err("its answer is a stream that doesn't end".into());
        }
        match reader.broken {
            Some(reference) => Err(unreadable(DeadEnd::new(self.document, reference))),
            None => Ok(operation),
        }
    }

    /// The path of the first server, which is taken to be the application whatever its host.
    fn base(&self, path: &str) -> String {
        let servers = [self.entry, self.item, self.document].map(|level| &level["servers"][0]);
        let server = servers.into_iter().find(|server| server.is_object()).unwrap_or(&Value::Null);
        let mut url =
            server["url"].as_str().or(self.document["basePath"].as_str()).unwrap_or_default().to_owned();
        for (name, variable) in entries(&server["variables"]) {
            url = url.replace(&format!("{{{name}}}"), &crate::http::plain(&variable["default"]));
        }
        let is_host = |segment: &&str| !url.starts_with('/') && segment.contains(['.', ':', '{']);
        let base: String = crate::http::segments(path_of(&url))
            .skip_while(is_host)
            .flat_map(|segment| ["/", segment])
            .collect();
        if path.starts_with(&format!("{base}/")) { String::new() } else { base }
    }

    /// The operation's own parameters override those of its path. Those in the path come first, in its order.
    fn parameters(&self) -> Result<Vec<&'a Value>, DeadEnd> {
        let (mut found, mut known) = (Vec::new(), BTreeSet::new());
        for parameter in items(&self.entry["parameters"]).iter().chain(items(&self.item["parameters"])) {
            let parameter = resolve(self.document, parameter)?;
            if known.insert((parameter["name"].as_str(), parameter["in"].as_str())) {
                found.push(parameter);
            }
        }
        Ok(found)
    }

    fn consumes(&self) -> impl Iterator<Item = &'a str> {
        items(self.entry.get("consumes").unwrap_or(&self.document["consumes"]))
            .iter()
            .filter_map(Value::as_str)
    }

    fn body(&self, content: &'a Value, reader: &mut Reader<'a>) -> Option<(Place, Field)> {
        let mut bodies: Vec<(&str, Field)> = Vec::new();
        for (media, entry) in entries(content).take(8) {
            let media = if media.contains('*') && entry["schema"]["format"] != "binary" {
                "application/json"
            } else {
                media
            };
            let mut field = reader.field("", &[&entry["schema"]], 0)?;
            let named =
                entries(&entry["examples"]).map(|(_, example)| &follow(self.document, example)["value"]);
            let example = entry.get("example").into_iter().chain(named).find(|example| !example.is_null());
            field.example = example.map(Value::to_string).or(field.example);
            let is_structured = ["json", "multipart/", FORM].iter().any(|kind| media.contains(kind));
            if !is_structured && !matches!(field.shape, Shape::Text(_) | Shape::Choice(_)) {
                field.shape = schema::file(media);
            }
            bodies.push((media, field));
        }
        let rank = |(media, field): &(&str, Field)| {
            let mut fields = Vec::new();
            field.collect(&mut fields);
            let needs_file =
                fields.iter().any(|field| matches!(field.shape, Shape::File(_)) && !field.is_optional);
            let order = ["application/json", "merge-patch+json", "json", FORM, "multipart/"];
            (
                !(needs_file && media.starts_with("multipart/")),
                order.iter().position(|kind| media.contains(kind)).unwrap_or(order.len()),
            )
        };
        let (media, field) = bodies.into_iter().min_by_key(rank)?;
        let media = if media == "image/*" {
            "image/png"
        } else if media.contains('*') {
            "application/octet-stream"
        } else {
            media
        };
        Some((Place::Body(media.into()), field))
    }

    fn successes(&self) -> impl Iterator<Item = &'a Value> {
        let answers = entries(&self.entry["responses"]).filter(|(status, _)| status.starts_with('2'));
        answers.map(|(_, answer)| follow(self.document, answer))
    }

    /// Something that is equal for operations that answer with the same schema.
    fn answer_name(&self) -> Option<String> {
        let answer = self.successes().next()?;
        let schema =
            entries(&answer["content"]).next().map_or(&answer["schema"], |(_, entry)| &entry["schema"]);
        Some(schema)
            .filter(|schema| !schema["$ref"].is_null() || !schema["properties"].is_null())
            .map(Value::to_string)
    }

    fn is_secured(&self) -> bool {
        let options = items(self.entry.get("security").unwrap_or(&self.document["security"]));
        !options.is_empty() && options.iter().all(|option| entries(option).next().is_some())
    }
}

/// Gives each `{name}` of the path a field, described or not, and puts these first, in the path's order.
fn complete_path(operation: &mut Operation) {
    let (mut described, others): (Vec<_>, Vec<_>) =
        operation.parts.drain(..).partition(|(place, _)| *place == Place::Path);
    for name in operation.path.split('{').skip(1).filter_map(|rest| rest.split('}').next()) {
        let known =
            described.iter().position(|(_, field)| field.name == name).map(|index| described.remove(index).1);
        let mut field = known.unwrap_or_else(|| Field::new(name, Shape::Text(Wording::default())));
        if let Shape::Text(Wording { format: format @ Format::Free, .. }) = &mut field.shape {
            *format = Format::Word;
        }
        operation.parts.push((Place::Path, field));
    }
    operation.parts.extend(others);
}

/// A link of the description overrides what names suggest.
fn apply_links(described: &[Described<'_>], operations: &mut [Operation]) {
    let (mut by_pointer, mut by_id) = (BTreeMap::new(), BTreeMap::new());
    for (index, one) in described.iter().enumerate().rev() {
        by_pointer.insert(format!("#/paths/{}/{}", one.path.replace('/', "~1"), one.method), index);
        by_id.extend(one.entry["operationId"].as_str().map(|id| (id, index)));
    }
    for (maker, source) in described.iter().enumerate().filter(|(_, source)| source.method == "post") {
        for (_, link) in source.successes().flat_map(|answer| entries(&answer["links"])) {
            let link = follow(source.document, link);
            let target = match link["operationRef"].as_str() {
                Some(pointer) => by_pointer.get(&crate::http::decoded(pointer)),
                None => link["operationId"].as_str().and_then(|id| by_id.get(id)),
            };
            let kind = operations[maker].makes.clone();
            let Some(&target) = target.filter(|target| **target != maker && !kind.is_empty()) else {
                continue;
            };
            for (name, expression) in entries(&link["parameters"]) {
                let expression = expression.as_str().unwrap_or_default();
                let answer =
                    expression.strip_prefix("$response.body#").map(|pointer| Source::Answer(pointer.into()));
                let sent =
                    expression.strip_prefix("$request.body#").map(|pointer| Source::Sent(pointer.into()));
                let Some(source) = answer.or(sent) else { continue };
                let parts = operations[target].parts.iter_mut();
                for (_, field) in parts.filter(|(_, field)| name.rsplit('.').next() == Some(&field.name)) {
                    field.reference = Some(Reference {
                        kind: kind.clone(),
                        source: Some(source.clone()),
                        ..Reference::default()
                    });
                }
            }
        }
    }
}

fn definitions(document: &Value) -> impl Iterator<Item = &Value> {
    let all = entries(follow(document, &follow(document, &document["components"])["securitySchemes"]))
        .chain(entries(&document["securityDefinitions"]));
    all.map(|(_, scheme)| follow(document, scheme))
}

fn schemes(document: &Value) -> Vec<Scheme> {
    let scheme = |definition: &Value| {
        let text = |key: &str| definition[key].as_str().unwrap_or_default().to_ascii_lowercase();
        match (text("type").as_str(), text("in").as_str()) {
            ("basic", _) => Some(Scheme::Basic),
            ("http", _) if text("scheme") == "basic" => Some(Scheme::Basic),
            ("apikey", "header") => Some(Scheme::Header(text("name"), String::new())),
            ("apikey", "query") => definition["name"].as_str().map(|name| Scheme::Query(name.into())),
            ("apikey", _) => None,
            _ => Some(Scheme::bearer()),
        }
    };
    definitions(document).filter_map(scheme).collect()
}

/// The path of the OAuth2 password flow.
fn token_url(document: &Value) -> Option<String> {
    let url = definitions(document).find_map(|scheme| {
        let old = scheme["tokenUrl"].as_str().filter(|_| scheme["flow"] == "password");
        old.or(scheme["flows"]["password"]["tokenUrl"].as_str())
    })?;
    Some(format!("/{}", path_of(url).trim_start_matches('/')))
}
