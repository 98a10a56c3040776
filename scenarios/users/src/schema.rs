//! Turns a JSON Schema into a template.

use crate::shape::{Field, Range, Shape};
use crate::text::{self, Format, Wording};
use crate::{pattern, words};
use openapi::{entries, items, target};
use serde_json::{Map, Value};

const MAX_DEPTH: usize = 12;
/// Below this depth only required fields are kept.
const OPTIONAL_DEPTH: usize = 4;
/// How many schemas one operation may visit, and how many values one list may multiply into.
const BUDGET: usize = 3000;
const MAX_CHOICES: usize = 6;
/// The field that holds the mark in an object of any shape.
pub(crate) const ANY_FIELD: &str = "note";

/// Reads the schemas of one operation.
pub(crate) struct Reader<'a> {
    document: &'a Value,
    /// The references that lead to the current schema.
    trail: Vec<&'a str>,
    budget: usize,
    /// The first reference that leads nowhere.
    pub(crate) broken: Option<&'a str>,
}

/// A schema with its `$ref`, `allOf` and one branch of its `oneOf` merged in.
#[derive(Default)]
struct Merged<'a> {
    layers: Vec<&'a Map<String, Value>>,
    /// The property that says which branch this is, and its value.
    tag: Option<(&'a str, &'a str)>,
    is_cyclic: bool,
}

impl<'a> Merged<'a> {
    fn all(&self, key: &str) -> impl Iterator<Item = &'a Value> {
        self.layers.iter().filter_map(move |layer| layer.get(key))
    }

    fn get(&self, key: &str) -> &'a Value {
        self.all(key).next().unwrap_or(&Value::Null)
    }

    fn largest(&self, key: &str) -> Option<f64> {
        self.all(key).filter_map(Value::as_f64).reduce(f64::max)
    }

    fn smallest(&self, key: &str) -> Option<f64> {
        self.all(key).filter_map(Value::as_f64).reduce(f64::min)
    }

    fn kind(&self) -> &'a str {
        let names = self
            .all("type")
            .flat_map(|kind| kind.as_array().map_or(std::slice::from_ref(kind), Vec::as_slice));
        let declared = names.filter_map(Value::as_str).find(|name| *name != "null");
        let implied =
            [("properties", "object"), ("required", "object"), ("items", "array"), ("minimum", "number")];
        declared
            .or(implied
                .iter()
                .find(|(key, _)| !self.get(key).is_null() && !self.get(key).is_boolean())
                .map(|(_, kind)| *kind))
            .unwrap_or_default()
    }

    fn example(&self) -> Option<&'a Value> {
        let given =
            [self.get("example"), &self.get("examples")[0], self.get("x-example"), self.get("default")];
        given.into_iter().find(|value| !value.is_null() && *value != "")
    }
}

impl<'a> Reader<'a> {
    pub(crate) fn new(document: &'a Value) -> Self {
        Self { document, trail: Vec::new(), budget: BUDGET, broken: None }
    }

    /// `None` if the field is read-only, or contains itself.
    pub(crate) fn field(&mut self, name: &str, schemas: &[&'a Value], depth: usize) -> Option<Field> {
        let outer = self.trail.len();
        let mut merged = Merged::default();
        schemas.iter().for_each(|schema| self.merge(schema, &mut merged, outer, 0));
        let is_usable =
            !merged.is_cyclic && depth < MAX_DEPTH && self.budget > 0 && merged.get("readOnly") != true;
        let shape = is_usable.then(|| self.shape(name, &merged, depth));
        self.trail.truncate(outer);
        Some(Field { example: merged.example().map(Value::to_string), ..Field::new(name, shape?) })
    }

    fn merge(&mut self, schema: &'a Value, merged: &mut Merged<'a>, outer: usize, depth: usize) {
        let Some(layer) = schema.as_object().filter(|_| depth < MAX_DEPTH && self.budget > 0) else { return };
        self.budget -= 1;
        merged.layers.push(layer);
        if let Some(reference) = schema["$ref"].as_str() {
            match (self.trail.iter().position(|seen| *seen == reference), target(self.document, reference)) {
                // Sharing a base schema with the enclosing object isn't a cycle.
                (Some(position), _) if position >= outer || depth == 0 => {
                    merged.is_cyclic |= position < outer
                }
                (_, Some(schema)) => {
                    self.trail.push(reference);
                    self.merge(schema, merged, outer, depth + 1);
                }
                (_, None) => self.broken = self.broken.or(Some(reference)),
            }
        }
        items(&schema["allOf"]).iter().for_each(|part| self.merge(part, merged, outer, depth + 1));
        for key in ["oneOf", "anyOf"] {
            let is_empty = |branch: &Value| branch["type"] == "null" || branch["maxLength"] == 0;
            let Some(branch) = items(&schema[key]).iter().find(|branch| !is_empty(branch)) else { continue };
            let discriminator = &schema["discriminator"];
            let mapped = entries(&discriminator["mapping"]).find(|(_, target)| **target == branch["$ref"]);
            let tag = mapped
                .map(|(tag, _)| tag.as_str())
                .or(branch["$ref"].as_str().and_then(|path| path.rsplit('/').next()));
            merged.tag = merged.tag.or(discriminator["propertyName"].as_str().zip(tag));
            self.merge(branch, merged, outer, depth + 1);
        }
    }

    fn shape(&mut self, name: &str, schema: &Merged<'a>, depth: usize) -> Shape {
        if let Some(constant) = schema.all("const").next() {
            return Shape::fixed(constant);
        }
        let mut choices: Vec<&Value> = items(schema.get("enum")).iter().collect();
        if !choices.is_empty() {
            let is_blank =
                |value: &Value| value.is_null() || value == "" || value.to_string().contains("UNSPECIFIED");
            choices.sort_by_key(|value| (is_blank(value), Some(*value) != schema.example()));
            return Shape::Choice(choices.iter().take(MAX_CHOICES).map(ToString::to_string).collect());
        }
        match schema.kind() {
            "object" => self.object(schema, depth),
            "array" => self.list(name, schema, depth),
            "integer" | "number" => Shape::Number(range(schema)),
            "boolean" => {
                let is_on =
                    ["active", "enabled", "accept", "accepted", "agree", "term", "confirm", "available"];
                let first = schema.get("default").as_bool().unwrap_or(words::has(name, &is_on));
                Shape::Choice(vec![first.to_string(), (!first).to_string()])
            }
            "file" => file(name),
            "" if name.is_empty() => Shape::Object(Vec::new()),
            _ => string(name, schema),
        }
    }

    fn list(&mut self, name: &str, schema: &Merged<'a>, depth: usize) -> Shape {
        let schemas: Vec<&Value> =
            schema.all("items").chain(schema.all("prefixItems").map(|items| &items[0])).collect();
        let least = schema.largest("minItems").unwrap_or(1.0).max(1.0);
        let count = least.min(schema.smallest("maxItems").unwrap_or(least)) as usize;
        let before = self.budget;
        let Some(item) = self.field(name, &schemas, depth + 1) else {
            return Shape::fixed(&Value::Array(Vec::new()));
        };
        let cost = (before - self.budget).max(1);
        let count = count.min(1 + self.budget / cost);
        self.budget -= count.saturating_sub(1) * cost;
        Shape::List(Box::new(item), count)
    }

    fn object(&mut self, schema: &Merged<'a>, depth: usize) -> Shape {
        let required: Vec<&str> = schema.all("required").flat_map(items).filter_map(Value::as_str).collect();
        let mut names: Vec<&str> = required.clone();
        if depth < OPTIONAL_DEPTH {
            names.extend(schema.all("properties").flat_map(entries).map(|(name, _)| name.as_str()));
        }
        let mut fields: Vec<Field> = Vec::new();
        for name in names.into_iter().take(BUDGET) {
            if fields.iter().any(|field| field.name == name) {
                continue;
            }
            let schemas: Vec<&Value> =
                schema.all("properties").filter_map(|properties| properties.get(name)).collect();
            let Some(mut field) = self.field(name, &schemas, depth + 1) else { continue };
            field.is_optional =
                !required.contains(&name) && schemas.iter().all(|schema| schema["required"] != true);
            if let Some((_, tag)) = schema.tag.filter(|(property, _)| *property == name) {
                let is_constant = matches!(&field.shape, Shape::Choice(values) if values.len() == 1);
                field = Field::new(name, if is_constant { field.shape } else { Shape::fixed(&tag.into()) });
            }
            let example = schema.example().and_then(|example| example.get(name));
            field.example = field.example.or(example.map(Value::to_string));
            fields.push(field);
        }
        // An object of any shape can hold the mark.
        let rest = schema.get("additionalProperties");
        if fields.is_empty()
            && schema.get("properties").as_object().is_none_or(Map::is_empty)
            && (rest.is_null() || rest == true || rest.as_object().is_some_and(Map::is_empty))
        {
            fields
                .push(Field { is_optional: true, ..Field::new(ANY_FIELD, Shape::Text(Wording::default())) });
        }
        Shape::Object(fields)
    }
}

fn range(schema: &Merged<'_>) -> Range {
    let is_integer = schema.kind() == "integer";
    let step =
        schema.largest("multipleOf").filter(|step| *step > 0.0 && (!is_integer || step.fract() == 0.0));
    let gap = if is_integer { 0.5 } else { step.unwrap_or(0.002) / 2.0 };
    // OpenAPI 3.1 gives an exclusive bound as a number, earlier versions as a flag.
    let open = |key: &str, bound: Option<f64>| {
        schema.get(key).as_f64().or(bound.filter(|_| schema.get(key) == true))
    };
    let (min, max) = (schema.largest("minimum"), schema.smallest("maximum"));
    Range {
        min: min.into_iter().chain(open("exclusiveMinimum", min).map(|min| min + gap)).reduce(f64::max),
        max: max.into_iter().chain(open("exclusiveMaximum", max).map(|max| max - gap)).reduce(f64::min),
        step,
        usual: 1.0,
        ..Range::default()
    }
}

pub(crate) fn file(name: &str) -> Shape {
    let is_image =
        words::has(name, &["image", "photo", "picture", "avatar", "logo", "icon", "thumbnail", "cover"]);
    Shape::File(if is_image { "png" } else { "txt" }.into())
}

fn string(name: &str, schema: &Merged<'_>) -> Shape {
    let format = schema.get("format").as_str().unwrap_or_default();
    let min = schema.largest("minLength").unwrap_or_default() as usize;
    let max = schema.smallest("maxLength").map(|max| max as usize);
    let regex =
        schema.get("pattern").as_str().filter(|regex| pattern::generate(regex, "a", min, max).is_some());
    let is_binary = schema.get("contentMediaType") == "application/octet-stream"
        && schema.get("contentEncoding").is_null();
    let fits = |known: &&str| regex.is_none() && (min..=max.unwrap_or(usize::MAX)).contains(&known.len());
    let example = schema.example().filter(|example| example.is_string());
    let is_described_as_key = words::ends_with(name, &["id", "key", "token", "reference", "ref"])
        && schema
            .get("description")
            .as_str()
            .is_some_and(|text| text.to_lowercase().contains("idempotency key"));
    match format {
        _ if words::is_idempotency_key(name) || is_described_as_key => return Shape::Key,
        _ if format == "binary" || is_binary => return file(name),
        "decimal" | "int64" | "uint64" | "double" => {
            return Shape::Number(Range { is_quoted: true, ..range(schema) });
        }
        "time" => return Shape::fixed(&"12:00:00".into()),
        "duration" => return Shape::fixed(example.unwrap_or(&"PT1H".into())),
        _ => {}
    }
    let declared = Format::declared(format);
    if let Some(known) =
        text::well_known(format).or(text::well_known(name)).filter(fits).filter(|_| declared.is_none())
    {
        return Shape::fixed(example.unwrap_or(&known.into()));
    }
    let format = match (declared, regex, Format::named(name)) {
        (Some(format), ..) => format,
        (None, Some(regex), Format::Email) if regex.contains('@') => Format::Email,
        (None, _, Format::Password) => Format::Password,
        (None, Some(regex), _) => Format::Pattern(regex.into()),
        (None, None, Format::Free | Format::Word) if max.is_some_and(|max| max < 8) && example.is_some() => {
            return Shape::fixed(example.unwrap_or(&Value::Null));
        }
        (None, None, _) if max.is_some_and(|max| max < 24) && !words::is_identifier(name) => Format::Free,
        (None, None, format) => format,
    };
    Shape::Text(Wording { format, min, max, is_soon: false })
}
