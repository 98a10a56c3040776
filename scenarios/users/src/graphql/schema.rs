//! The types of a GraphQL schema, from its definition language (SDL) or from introspection.

use crate::Error;
use apollo_parser::cst::CstNode;
use apollo_parser::{Parser, SyntaxKind, SyntaxNode};
use openapi::items;
use serde_json::Value;
use std::collections::BTreeMap;

pub(super) const INTROSPECTION: &str = "{ __schema { queryType { name } mutationType { name } types { kind name \
    fields { name type { ...T } args { name defaultValue type { ...T } } } inputFields { name defaultValue type { ...T } } \
    enumValues { name } possibleTypes { name } } } } \
    fragment T on __Type { kind name ofType { kind name ofType { kind name ofType { kind name ofType { kind name ofType { kind name } } } } } }";

#[derive(Debug, Default, PartialEq)]
pub(super) struct Schema {
    /// The names of its root types.
    pub(super) query: String,
    pub(super) mutation: String,
    /// Without scalars.
    pub(super) types: BTreeMap<String, Type>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// Or an interface.
    Object,
    Input,
    Enum,
    Union,
}

#[derive(Debug, PartialEq)]
pub(super) struct Type {
    pub(super) kind: Kind,
    pub(super) fields: Vec<Field>,
    /// The values of an enum, or the types of a union.
    pub(super) members: Vec<String>,
}

/// Also an argument.
#[derive(Debug, PartialEq)]
pub(super) struct Field {
    pub(super) name: String,
    /// Its type, such as `[Order!]!`. With a default, it has no last `!`.
    pub(super) written: String,
    pub(super) arguments: Vec<Self>,
}

impl Field {
    fn new(name: String, written: &str, has_default: bool, arguments: Vec<Self>) -> Self {
        let written = written.strip_suffix('!').filter(|_| has_default).unwrap_or(written).to_owned();
        Self { name, written, arguments }
    }

    /// The name of its type, without lists.
    pub(super) fn base(&self) -> &str {
        self.written.trim_matches(['[', ']', '!'])
    }

    pub(super) fn is_required(&self) -> bool {
        self.written.ends_with('!')
    }

    pub(super) fn is_list(&self) -> bool {
        self.written.starts_with('[')
    }
}

fn children(node: &SyntaxNode, kinds: &[SyntaxKind]) -> impl Iterator<Item = SyntaxNode> {
    node.children().filter(|child| kinds.contains(&child.kind()))
}

/// Its text, without spaces and comments.
fn text(node: &SyntaxNode) -> String {
    let tokens = node.descendants_with_tokens().filter_map(|element| element.into_token());
    let ignored = [SyntaxKind::WHITESPACE, SyntaxKind::COMMENT, SyntaxKind::COMMA];
    tokens.filter(|token| !ignored.contains(&token.kind())).map(|token| token.text().to_owned()).collect()
}

fn first(node: &SyntaxNode, kinds: &[SyntaxKind]) -> String {
    children(node, kinds).next().as_ref().map(text).unwrap_or_default()
}

/// The fields of a type, or the arguments of a field.
fn defined(node: &SyntaxNode) -> Vec<Field> {
    use SyntaxKind as S;
    let lists = children(node, &[S::FIELDS_DEFINITION, S::INPUT_FIELDS_DEFINITION, S::ARGUMENTS_DEFINITION]);
    let field = |node: SyntaxNode| {
        let written = first(&node, &[S::NAMED_TYPE, S::LIST_TYPE, S::NON_NULL_TYPE]);
        let has_default = children(&node, &[S::DEFAULT_VALUE]).next().is_some();
        Field::new(first(&node, &[S::NAME]), &written, has_default, defined(&node))
    };
    lists.flat_map(|list| list.children()).map(field).collect()
}

fn introspected(fields: &Value) -> Vec<Field> {
    fn written(of: &Value) -> String {
        match of["kind"].as_str() {
            Some("NON_NULL") => written(&of["ofType"]) + "!",
            Some("LIST") => format!("[{}]", written(&of["ofType"])),
            _ => name(of),
        }
    }
    let field = |one: &Value| {
        Field::new(
            name(one),
            &written(&one["type"]),
            !one["defaultValue"].is_null(),
            introspected(&one["args"]),
        )
    };
    items(fields).iter().map(field).collect()
}

fn name(of: &Value) -> String {
    of["name"].as_str().unwrap_or_default().to_owned()
}

impl Schema {
    /// An error names its line.
    pub(super) fn of_text(sdl: &str) -> Result<Self, Error> {
        use SyntaxKind as S;
        let tree = Parser::new(sdl).parse();
        if let Some(error) = tree.errors().next() {
            let line = sdl.bytes().take(error.index()).filter(|byte| *byte == b'\n').count() + 1;
            return Err(Error(format!("line {line} isn't GraphQL: {}", error.message())));
        }
        let mut schema = Self { query: "Query".into(), mutation: "Mutation".into(), ..Self::default() };
        for node in tree.document().syntax().children() {
            for root in children(&node, &[S::ROOT_OPERATION_TYPE_DEFINITION]) {
                match &*first(&root, &[S::OPERATION_TYPE]) {
                    "query" => schema.query = first(&root, &[S::NAMED_TYPE]),
                    "mutation" => schema.mutation = first(&root, &[S::NAMED_TYPE]),
                    _ => {}
                }
            }
            let kind = match node.kind() {
                S::OBJECT_TYPE_DEFINITION | S::OBJECT_TYPE_EXTENSION => Kind::Object,
                S::INTERFACE_TYPE_DEFINITION | S::INTERFACE_TYPE_EXTENSION => Kind::Object,
                S::INPUT_OBJECT_TYPE_DEFINITION | S::INPUT_OBJECT_TYPE_EXTENSION => Kind::Input,
                S::ENUM_TYPE_DEFINITION | S::ENUM_TYPE_EXTENSION => Kind::Enum,
                S::UNION_TYPE_DEFINITION | S::UNION_TYPE_EXTENSION => Kind::Union,
                _ => continue,
            };
            let new = Type { kind, fields: Vec::new(), members: Vec::new() };
            let own = schema.types.entry(first(&node, &[S::NAME])).or_insert(new);
            own.fields.extend(defined(&node));
            let members = children(&node, &[S::ENUM_VALUES_DEFINITION, S::UNION_MEMBER_TYPES]);
            own.members.extend(
                members.flat_map(|list| list.children()).map(|one| first(&one, &[S::ENUM_VALUE, S::NAME])),
            );
        }
        Ok(schema)
    }

    /// `None` if it isn't the answer to an introspection.
    pub(super) fn of_answer(answer: &Value) -> Option<Self> {
        let schema =
            answer.pointer("/data/__schema").or(answer.get("__schema")).filter(|one| one.is_object())?;
        let of = |one: &Value| {
            let (kind, fields, members) = match one["kind"].as_str()? {
                "OBJECT" | "INTERFACE" => (Kind::Object, "fields", ""),
                "INPUT_OBJECT" => (Kind::Input, "inputFields", ""),
                "ENUM" => (Kind::Enum, "", "enumValues"),
                "UNION" => (Kind::Union, "", "possibleTypes"),
                _ => return None,
            };
            let members = items(&one[members]).iter().map(name).collect();
            Some((name(one), Type { kind, fields: introspected(&one[fields]), members }))
        };
        let types = items(&schema["types"]).iter().filter_map(of).collect();
        Some(Self { query: name(&schema["queryType"]), mutation: name(&schema["mutationType"]), types })
    }

    /// Those of the type with this name; none for a scalar.
    pub(super) fn fields(&self, name: &str) -> &[Field] {
        self.types.get(name).map_or(&[], |own| &own.fields)
    }

    pub(super) fn kind(&self, name: &str) -> Option<Kind> {
        self.types.get(name).map(|own| own.kind)
    }
}
