//! Describes the queries and mutations of a schema as the operations of a REST API, so that one explorer serves both.
//!
//! An *entity* is a type with an `id`. An operation is about the entity that it returns.

use super::schema::{Field, Kind, Schema};
use super::{Call, Subject};
use crate::words;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

/// How many wrappers may lie around an entity, as in `edges { node }`.
const DEPTH: usize = 3;
/// The most fields that one operation selects, and the most types in which its entity is looked for.
const BUDGET: usize = 200;
/// The size of a page. Many servers refuse a connection without one.
const PAGE: usize = 20;

impl Schema {
    fn is_entity(&self, name: &str) -> bool {
        self.kind(name) == Some(Kind::Object) && self.fields(name).iter().any(|field| field.name == "id")
    }

    /// The members of a union, or none.
    fn members(&self, name: &str) -> &[String] {
        self.types.get(name).filter(|own| own.kind == Kind::Union).map_or(&[], |own| &own.members)
    }

    /// The nearest entity in what `field` returns, and whether there are several.
    fn entity<'a>(&'a self, field: &'a Field) -> Option<(&'a str, bool)> {
        self.entity_in(field.base(), field.is_list())
    }

    fn entity_in<'a>(&'a self, name: &'a str, is_list: bool) -> Option<(&'a str, bool)> {
        let mut level = vec![(name, is_list)];
        for _ in 0..DEPTH {
            if let Some(found) = level.iter().find(|(name, _)| self.is_entity(name)) {
                return Some(*found);
            }
            let inner = |(name, is_list): (&'a str, bool)| {
                let fields = self.fields(name).iter().filter(|field| field.base() != self.query);
                let fields = fields.map(move |field| (field.base(), is_list || field.is_list()));
                fields.chain(self.members(name).iter().map(move |member| (member.as_str(), is_list)))
            };
            level = level.into_iter().flat_map(inner).take(BUDGET).collect();
        }
        None
    }

    /// The member of a union that stands for success: an entity, one that has an entity, or else the first.
    fn success(&self, name: &str) -> Option<&String> {
        let members = self.members(name);
        members.iter().min_by_key(|member| (!self.is_entity(member), self.entity_in(member, false).is_none()))
    }

    /// What to ask of a value of the type `name`: nothing for a scalar. Of an entity, a write asks only the ID.
    fn selection(&self, name: &str, is_write: bool, depth: usize, budget: &mut usize) -> String {
        if let Some(member) = self.success(name) {
            let inner = if depth < DEPTH {
                self.selection(member, is_write, depth + 1, budget)
            } else {
                String::new()
            };
            let fragment = if inner.is_empty() { inner } else { format!(" ... on {member}{inner}") };
            return format!(" {{ __typename{fragment} }}");
        }
        if self.kind(name) != Some(Kind::Object) {
            return String::new();
        }
        let (is_entity, mut selected) = (self.is_entity(name), Vec::new());
        for field in self.fields(name).iter().filter(|field| !field.arguments.iter().any(Field::is_required))
        {
            let is_leaf = matches!(self.kind(field.base()), None | Some(Kind::Enum));
            let is_wanted = match is_entity {
                true => is_leaf && (field.name == "id" || !is_write && *budget > 0),
                false => *budget > 0 && (is_leaf || depth < DEPTH && field.base() != self.query),
            };
            if is_wanted {
                *budget = budget.saturating_sub(1);
                selected
                    .push(field.name.clone() + &self.selection(field.base(), is_write, depth + 1, budget));
            }
        }
        format!(" {{ {} }}", if selected.is_empty() { "__typename".to_owned() } else { selected.join(" ") })
    }

    /// The JSON Schema of a value of the type `written`.
    fn shape(&self, written: &str) -> Value {
        let name = written.trim_end_matches('!');
        if let Some(item) = name.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
            return json!({"type": "array", "items": self.shape(item)});
        }
        let is = |wanted: &[&str]| words::mentions(name, wanted);
        match self.types.get(name) {
            Some(own) if own.kind == Kind::Enum => json!({"enum": own.members}),
            Some(_) => json!({"$ref": format!("#/components/schemas/{name}")}),
            None if is(&["int", "integer", "long", "bigint", "money"]) => json!({"type": "integer"}),
            None if is(&["float", "decimal", "numeric"]) => json!({"type": "number"}),
            None if is(&["boolean"]) => json!({"type": "boolean"}),
            None if is(&["json", "jsonb", "object"]) && !is(&["id", "string"]) => json!({"type": "object"}),
            None if is(&["datetime", "timestamp", "timestamptz", "time"]) => {
                json!({"type": "string", "format": "date-time"})
            }
            None if is(&["date", "uuid", "email", "url"]) && words::split(name).len() == 1 => {
                json!({"type": "string", "format": name.to_lowercase()})
            }
            None => json!({"type": "string"}),
        }
    }

    /// The JSON Schema of an object with `fields`, but for the one at the path `without`.
    fn object(&self, fields: &[Field], without: &[String]) -> Value {
        let (mut properties, mut required) = (Map::new(), Vec::new());
        for field in fields {
            let shape = match without {
                [own] if *own == field.name => continue,
                [own, rest @ ..] if *own == field.name => self.object(self.fields(field.base()), rest),
                _ => self.shape(&field.written),
            };
            properties.insert(field.name.clone(), shape);
            required.extend(field.is_required().then_some(&field.name));
        }
        json!({"type": "object", "properties": properties, "required": required, "additionalProperties": false})
    }

    /// The arguments of `field` and the fields of its inputs, each with its path.
    fn inputs<'a>(&'a self, field: &'a Field) -> impl Iterator<Item = (Vec<String>, &'a Field)> {
        let own = field.arguments.iter().map(|argument| (vec![argument.name.clone()], argument));
        let inner = field.arguments.iter().filter(|argument| !argument.is_list()).flat_map(|argument| {
            let path = |inner: &Field| vec![argument.name.clone(), inner.name.clone()];
            self.fields(argument.base()).iter().map(move |inner| (path(inner), inner))
        });
        own.chain(inner)
    }

    /// The entity that exists already and that `field` acts on, with the argument that names it.
    fn subject<'a>(&'a self, field: &'a Field) -> Option<(&'a str, Vec<String>, &'a Field)> {
        let name = words::joined(&field.name);
        let named = self.types.keys().filter(|own| self.is_entity(own) && name.contains(&words::joined(own)));
        let entity = self.entity(field).filter(|(_, is_list)| !is_list).map(|(entity, _)| entity);
        let entity = entity.or_else(|| named.max_by_key(|own| own.len()).map(String::as_str))?;
        let is_new = words::has(&field.name, &["create", "insert", "upsert"]);
        let names = |(_, input): &(Vec<String>, &Field)| {
            let own = words::joined(&input.name);
            !input.is_list()
                && !is_new
                && match input.is_required() {
                    true => own == "id" || own == words::joined(entity) + "id",
                    false => own == "id" && !words::has(&field.name, &["add"]),
                }
        };
        // The new values may have an ID too.
        let rank = |(path, input): &(Vec<String>, &Field)| (!input.is_required(), path[0] != "where");
        self.inputs(field).filter(names).min_by_key(rank).map(|(path, input)| (entity, path, input))
    }

    fn is_login(&self, field: &Field) -> bool {
        self.inputs(field).any(|(_, input)| words::is_password(&input.name))
    }

    /// Why the mutation `field` isn't sent.
    pub(super) fn obstacle(&self, field: &Field) -> Option<&'static str> {
        let inner = self.fields(field.base());
        // To select a field of a namespace is to run it.
        let is_namespace = field.arguments.is_empty()
            && !inner.is_empty()
            && !self.is_entity(field.base())
            && (self.entity(field).is_none() || inner.iter().any(|one| !one.arguments.is_empty()));
        let is_upload = self.inputs(field).any(|(_, input)| input.is_required() && input.base() == "Upload");
        is_namespace
            .then_some("it looks like a namespace of mutations")
            .or(is_upload.then_some("it needs an upload"))
    }

    /// The method and the path that stand for `field`.
    fn route(&self, field: &Field, is_write: bool) -> (&'static str, String) {
        let (name, subject) = (&field.name, self.subject(field));
        let method = match () {
            () if !is_write => "get",
            () if subject.is_some() && words::has(name, &["delete", "remove", "destroy"]) => "delete",
            () if subject.is_some() && words::has(name, &["update", "edit"]) => "patch",
            () => "post",
        };
        let path = match (subject, self.entity(field)) {
            (Some((entity, ..)), _) if method == "post" => format!("/{entity}/{{id}}/{name}"),
            (Some((entity, ..)), _) => format!("/{name}/{entity}/{{id}}"),
            (None, Some((entity, is_list))) if !self.is_login(field) && (is_write || is_list) => {
                format!("/{name}/{entity}")
            }
            (None, _) => format!("/{name}"),
        };
        (method, path)
    }

    /// What OpenAPI says of `field`, and how it is really sent.
    fn operation(&self, field: &Field, is_write: bool) -> (Value, Call) {
        let subject = self.subject(field).map(|(_, path, input)| (path, self.shape(&input.written)));
        let without = subject.as_ref().map_or(&[][..], |(path, _)| path);
        let is_sent = |one: &&Field| is_write || one.is_required() || without.first() == Some(&one.name);
        let sent = Vec::from_iter(field.arguments.iter().filter(is_sent));
        let mut parameters = Vec::from_iter(
            subject.iter().map(|(_, shape)| json!({"name": "id", "in": "path", "schema": shape})),
        );
        let (mut operation, mut literals) = (json!({"responses": {"200": {}}}), Vec::new());
        if is_write {
            operation["requestBody"] =
                json!({"content": {"application/json": {"schema": self.object(&field.arguments, without)}}});
        }
        for one in sent.iter().filter(|one| !is_write && without.first() != Some(&one.name)) {
            let shape = self.shape(&one.written);
            literals.extend(
                ["integer", "number", "boolean"]
                    .iter()
                    .any(|kind| shape["type"] == *kind)
                    .then(|| one.name.clone()),
            );
            parameters.push(json!({"name": one.name, "in": "query", "required": true, "schema": shape}));
        }
        operation["parameters"] = parameters.into();
        if let Some((entity, false)) = self.entity(field) {
            operation["responses"]["200"]["schema"] = json!({"properties": {entity: {}}});
            // What takes no argument and returns one thing is likely to be the user's own.
            operation["security"] =
                if !is_write && sent.is_empty() { json!([{"login": []}]) } else { json!([]) };
        }
        let subject = subject.map(|(path, shape)| Subject { path, is_number: shape["type"] == "integer" });
        let success =
            self.success(field.base()).filter(|member| self.entity_in(member, false).is_some()).cloned();
        let document = self.document(field, &sent, is_write);
        (operation, Call { field: field.name.clone(), document, subject, literals, success })
    }

    /// The text of the operation, with a variable for each argument that is `sent`.
    fn document(&self, field: &Field, sent: &[&Field], is_write: bool) -> String {
        let listed =
            |all: Vec<String>| if all.is_empty() { String::new() } else { format!("({})", all.join(", ")) };
        let is_page = |one: &&Field| !is_write && one.name == "first" && one.written == "Int";
        let page = field.arguments.iter().find(is_page).map(|_| format!("first: {PAGE}"));
        format!(
            "{}{} {{ {}{}{} }}",
            if is_write { "mutation" } else { "query" },
            listed(sent.iter().map(|one| format!("${}: {}", one.name, one.written)).collect()),
            field.name,
            listed(sent.iter().map(|Field { name, .. }| format!("{name}: ${name}")).chain(page).collect()),
            self.selection(field.base(), is_write && !self.is_login(field), 0, &mut { BUDGET })
        )
    }

    /// An OpenAPI description, and the call for each of its operations, by its method and path.
    pub(super) fn as_resources(&self) -> (Value, BTreeMap<String, Call>) {
        let (mut paths, mut calls) = (json!({}), BTreeMap::new());
        for (root, is_write) in [(&self.mutation, true), (&self.query, false)] {
            for field in self.fields(root).iter().filter(|field| !is_write || self.obstacle(field).is_none())
            {
                let ((method, path), (operation, call)) =
                    (self.route(field, is_write), self.operation(field, is_write));
                calls.insert(format!("{} {path}", method.to_uppercase()), call);
                paths[path][method] = operation;
            }
        }
        let inputs = self.types.iter().filter(|(_, own)| own.kind == Kind::Input);
        let schemas = Map::from_iter(inputs.map(|(name, own)| (name.clone(), self.object(&own.fields, &[]))));
        (json!({"openapi": "3.0.0", "paths": paths, "components": {"schemas": schemas}}), calls)
    }
}
