//! The successful response of each operation in an OpenAPI description (2.0, 3.0 or 3.1).

use crate::answers::{Answer, JSON, Route, split_url};
use openapi::{entries, follow, items};
use serde_json::{Map, Value};

/// Schemas visited for one sample, after which references are no longer followed.
const BUDGET: usize = 500;
const MAX_REFERENCES: usize = 8;

pub(crate) fn routes(document: &Value) -> Vec<Route> {
    let server = document["servers"][0]["url"].as_str().or(document["host"].as_str());
    let (host, _) = split_url(server.unwrap_or_default());
    let route = |operation: openapi::Operation<'_>| {
        let answer = answer(document, follow(document, &operation.entry["responses"]))?;
        let (method, path) = (operation.method.to_uppercase(), operation.path.to_owned());
        Some(Route { method, host: host.to_owned(), path, answer })
    };
    openapi::operations(document).filter_map(route).collect()
}

fn answer(document: &Value, responses: &Value) -> Option<Answer> {
    let success = entries(responses).filter(|(code, _)| code.starts_with('2')).min_by_key(|(code, _)| *code);
    let (code, response) = success.or_else(|| entries(responses).find(|(code, _)| *code == "default"))?;
    let response = follow(document, response);
    let contents = || entries(&response["content"]);
    let content = contents().find(|(kind, _)| kind.contains("json")).or_else(|| contents().next());
    // Version 2.0 has the schema in the response itself.
    let (media_type, content) = content.map_or((JSON, response), |(kind, content)| (kind, content));
    let named = entries(&content["examples"]).next().map(|(name, example)| match name.contains('/') {
        true => example,
        false => &follow(document, example)["value"],
    });
    let mut sampler = Sampler { document, open: Vec::new(), visited: 0 };
    let example = content.get("example").or(named).cloned();
    let media_type = if media_type.contains('*') { JSON } else { media_type }.replace(char::is_control, "");
    let body = match example.unwrap_or_else(|| sampler.sample(&content["schema"])) {
        Value::Null => "{}".to_owned(),
        // Some descriptions give JSON as a text.
        Value::String(text) if !media_type.contains("json") || text.starts_with(['{', '[']) => text,
        other => other.to_string(),
    };
    let status = code.parse().ok().filter(|status| (200..300).contains(status)).unwrap_or(200);
    Some(Answer { status, media_type, body: body.into() })
}

/// Makes a value that fits a schema.
struct Sampler<'a> {
    document: &'a Value,
    /// The references being followed. A cycle ends in null.
    open: Vec<&'a str>,
    visited: usize,
}

impl<'a> Sampler<'a> {
    fn sample(&mut self, schema: &'a Value) -> Value {
        self.visited += 1;
        let given = [
            &schema["example"],
            &schema["examples"][0],
            &schema["const"],
            &schema["default"],
            &schema["enum"][0],
        ];
        if let Some(given) = given.into_iter().find(|given| !given.is_null()) {
            return given.clone();
        }
        if let Some(reference) = schema["$ref"].as_str() {
            if self.open.contains(&reference) || self.open.len() >= MAX_REFERENCES || self.visited > BUDGET {
                return Value::Null;
            }
            self.open.push(reference);
            let sample = self.sample(follow(self.document, schema));
            self.open.pop();
            return sample;
        }
        let choices = ["oneOf", "anyOf"].into_iter().filter_map(|key| schema[key].get(0));
        let mut fields = Map::new();
        for part in items(&schema["allOf"]).iter().chain(choices) {
            match self.sample(part) {
                Value::Object(more) => fields.extend(more),
                Value::Null => {}
                other => return other,
            }
        }
        fields.extend(entries(&schema["properties"]).map(|(name, part)| (name.clone(), self.sample(part))));
        match schema["type"].as_str().or(schema["type"][0].as_str()) {
            Some("string") => text(schema["format"].as_str().unwrap_or_default()).into(),
            Some("integer" | "number") => schema.get("minimum").cloned().unwrap_or(1.into()),
            Some("boolean") => true.into(),
            Some("array") => {
                Some(self.sample(&schema["items"])).into_iter().filter(|item| !item.is_null()).collect()
            }
            Some("object") => fields.into(),
            _ if fields.is_empty() => Value::Null,
            _ => fields.into(),
        }
    }
}

fn text(format: &str) -> &'static str {
    match format {
        "date-time" => "2026-01-01T00:00:00Z",
        "date" => "2026-01-01",
        "uuid" => "00000000-0000-4000-8000-000000000000",
        "email" => "user@example.com",
        "uri" | "url" => "https://example.com/",
        _ => "ok",
    }
}
