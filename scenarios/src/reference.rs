//! All keys of scenario files as a tree. `hogwash check --explain` prints it, and editors get a JSON schema
//! from it. A test compares it with every built-in scenario.

mod keys;

pub use keys::keys;

use serde_json::{Map, Value, json};
use sim::stack::Stack;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

/// Placeholder for keys that users choose, such as roles that run programs.
pub const OWN_NAME: &str = "NAME";

/// A key of a table.
#[derive(Clone, Debug)]
pub struct Key {
    /// Its name.
    pub name: String,
    /// Its description.
    pub why: String,
    /// Its type.
    pub shape: Shape,
    /// Whether it is required.
    pub needed: bool,
    /// Its default.
    pub default: Option<String>,
    /// An example line.
    pub example: String,
}

/// Types of values.
#[derive(Clone, Debug)]
pub enum Shape {
    /// Any text.
    Text,
    /// One of these words.
    Choice(Vec<String>),
    /// `true` or `false`.
    Flag,
    /// A number.
    Number(f64, f64),
    /// An integer.
    Whole(u64, u64),
    /// Text with this meaning, such as "a duration".
    Written(&'static str),
    /// Like [`Shape::Written`], or a number.
    WrittenOrNumber(&'static str),
    /// Like [`Shape::Written`], or a number of this type.
    WrittenOr(&'static str, Box<Shape>),
    /// A setting of this type, which can also be given as text, or as what becomes text: a number, a list, a table.
    Setting(Box<Shape>),
    /// One or several texts.
    Texts,
    /// A table with these keys.
    Table(Vec<Key>),
    /// A table with any keys, whose values have this type.
    Map(Box<Shape>),
    /// Tables with these keys, each with the header `[[name]]`.
    List(Vec<Key>),
    /// One of several types.
    Either(Vec<Shape>),
    /// This type, or a text that leaves the value open, such as `1..5` or `1 | 5`.
    Open(Box<Shape>),
}

/// The key with this dotted `path`, such as `workload.rate`.
pub(crate) fn find(stack: &dyn Stack, path: &str) -> Option<Key> {
    let mut names = path.split('.');
    let named = |keys: Vec<Key>, name: &str| keys.into_iter().find(|key| key.name == name);
    let first = named(keys(stack), names.next()?)?;
    names.try_fold(first, |table, name| match table.shape {
        Shape::Table(keys) => named(keys, name),
        _ => None,
    })
}

/// Describes the keys, with nested tables indented. A key that several tables have is described where it
/// first occurs.
pub fn explain(stack: &dyn Stack) -> String {
    explain_all(&keys(stack))
}

/// As [`explain`], for the `keys` of another file.
pub fn explain_all(keys: &[Key]) -> String {
    let mut text = "Keys that occur in several tables are explained once, at the first.\n".to_owned();
    explain_keys(&mut text, keys, 0, &mut BTreeSet::new());
    text
}

/// Describes the keys called `name` with all that they contain, below the names of the tables that they are in. Empty if there is
/// none.
pub fn explain_key(keys: &[Key], name: &str) -> String {
    let mut text = String::new();
    explain_named(&mut text, keys, name, &mut Vec::new(), &mut BTreeSet::new());
    text
}

/// The JSON schema (draft 2020-12) of scenarios for `stack`, for TOML editors.
pub fn schema(stack: &dyn Stack) -> Value {
    schema_of(&keys(stack), &format!("a hogwash scenario for the stack `{}`", stack.name()))
}

/// As [`schema`], for the `keys` of another file.
pub fn schema_of(keys: &[Key], title: &str) -> Value {
    let mut schema = table(keys);
    schema["$schema"] = json!("https://json-schema.org/draft/2020-12/schema");
    schema["title"] = json!(title);
    schema
}

impl Shape {
    /// The type in words, such as "a whole number from 1 to 8".
    pub fn words(&self) -> String {
        match self {
            Self::Text => "a text".to_owned(),
            Self::Choice(words) if words.len() > 8 => format!("a word such as `{}`", words[0]),
            Self::Choice(words) => {
                words.iter().map(|word| format!("`{word}`")).collect::<Vec<_>>().join(" or ")
            }
            Self::Flag => "`true` or `false`".to_owned(),
            Self::Number(least, most) => format!("a number from {least} to {most}"),
            Self::Whole(least, most) => format!("a whole number from {least} to {most}"),
            Self::Written(words) | Self::WrittenOrNumber(words) | Self::WrittenOr(words, _) => {
                (*words).to_owned()
            }
            Self::Texts => "a list of texts".to_owned(),
            Self::Table(_) => "a table".to_owned(),
            Self::Map(shape) => format!("a table of your own keys, each {}", shape.words()),
            Self::List(_) => "tables, each headed by the key in double brackets".to_owned(),
            Self::Either(shapes) => shapes.iter().map(Self::words).collect::<Vec<_>>().join("; or "),
            Self::Open(shape) | Self::Setting(shape) => shape.words(),
        }
    }

    /// The keys of the tables that it can be.
    pub fn keys(&self) -> &[Key] {
        match self {
            Self::Table(keys) | Self::List(keys) => keys,
            Self::Either(shapes) => {
                shapes.iter().map(Self::keys).find(|keys| !keys.is_empty()).unwrap_or(&[])
            }
            _ => &[],
        }
    }

    fn schema(&self) -> Value {
        match self {
            Self::Text | Self::Written(_) => json!({"type": "string"}),
            Self::Choice(words) => json!({"enum": words}),
            Self::Flag => json!({"type": "boolean"}),
            Self::Number(least, most) => json!({"type": "number", "minimum": least, "maximum": most}),
            Self::Whole(least, most) => json!({"type": "integer", "minimum": least, "maximum": most}),
            Self::WrittenOrNumber(_) => json!({"type": ["string", "number"]}),
            Self::WrittenOr(_, number) => json!({"anyOf": [number.schema(), {"type": "string"}]}),
            Self::Setting(shape) => {
                let also = match **shape {
                    Self::Whole(..) => json!({"type": "string", "pattern": r"^\+?[0-9]+$"}),
                    Self::Flag => json!({"enum": ["true", "false"]}),
                    Self::Text | Self::Either(_) => {
                        json!({"type": ["number", "boolean", "array", "object"]})
                    }
                    _ => return shape.schema(),
                };
                json!({"anyOf": [shape.schema(), also]})
            }
            Self::Texts => json!({"type": "array", "items": {"type": "string"}}),
            Self::Table(keys) => table(keys),
            Self::Map(shape) => json!({"type": "object", "additionalProperties": shape.schema()}),
            Self::List(keys) => json!({"type": "array", "items": table(keys)}),
            Self::Either(shapes) => json!({"anyOf": shapes.iter().map(Self::schema).collect::<Vec<_>>()}),
            Self::Open(shape) => {
                json!({"anyOf": [shape.schema(), {"type": "string", "pattern": r"\.\.|\|"}]})
            }
        }
    }
}

fn table(keys: &[Key]) -> Value {
    let mut properties = Map::new();
    let mut others = json!(false);
    for key in keys {
        let mut property = key.shape.schema();
        property["description"] = json!(format!("{}: {}", key.why, key.shape.words()));
        property["examples"] = json!([key.example]);
        if let Some(default) = &key.default {
            property["description"] =
                json!(format!("{}: {} (default: {default})", key.why, key.shape.words()));
        }
        if key.name == OWN_NAME {
            others = property;
        } else {
            properties.insert(key.name.clone(), property);
        }
    }
    // `api.deadline = …` is a table `api` with the key `deadline`.
    let mut nested: BTreeMap<&str, Vec<Key>> = BTreeMap::new();
    for key in keys {
        if let Some((first, rest)) = key.name.split_once('.') {
            nested.entry(first).or_default().push(Key { name: rest.to_owned(), ..key.clone() });
        }
    }
    for (name, mut inner) in nested {
        inner.extend(keys.iter().filter(|key| key.name == OWN_NAME).cloned());
        properties.entry(name).or_insert_with(|| table(&inner));
    }
    let needed: Vec<&str> = keys.iter().filter(|key| key.needed).map(|key| key.name.as_str()).collect();
    json!({"type": "object", "properties": properties, "required": needed, "additionalProperties": others})
}

/// Like [`explain_key`], for all keys whose explanation has `word`, such as `DNS` or `partition`.
pub fn explain_word(keys: &[Key], word: &str) -> String {
    let (mut left, mut names): (Vec<&Key>, BTreeSet<&str>) = (keys.iter().collect(), BTreeSet::new());
    while let Some(key) = left.pop() {
        if key.why.split(|letter: char| !letter.is_alphanumeric()).any(|one| one.eq_ignore_ascii_case(word)) {
            names.insert(&key.name);
        }
        left.extend(key.shape.keys());
    }
    names.into_iter().map(|name| explain_key(keys, name)).collect()
}

/// `above` has the keys that lead here, each with whether it is written already.
fn explain_named<'a>(
    text: &mut String,
    keys: &'a [Key],
    name: &str,
    above: &mut Vec<(&'a Key, bool)>,
    explained: &mut BTreeSet<(String, String)>,
) {
    for key in keys {
        if key.name != name {
            above.push((key, false));
            explain_named(text, key.shape.keys(), name, above, explained);
            above.pop();
        } else if !explained.contains(&(key.name.clone(), key.why.clone())) {
            for (depth, (outer, is_written)) in above.iter_mut().enumerate() {
                if !std::mem::replace(is_written, true) {
                    let _ = writeln!(text, "{}{}: {}", "  ".repeat(depth), outer.name, outer.why);
                }
            }
            explain_keys(text, std::slice::from_ref(key), above.len(), explained);
        }
    }
}

fn explain_keys(text: &mut String, keys: &[Key], depth: usize, explained: &mut BTreeSet<(String, String)>) {
    let indent = "  ".repeat(depth);
    for key in keys {
        if !explained.insert((key.name.clone(), key.why.clone())) {
            continue;
        }
        let need = match (&key.default, key.needed) {
            (Some(default), _) if default.is_empty() => ", empty by default".to_owned(),
            (Some(default), _) => format!(", default {default}"),
            (None, true) => ", required".to_owned(),
            (None, false) => String::new(),
        };
        let _ = writeln!(text, "{indent}{}: {}", key.name, key.why);
        let _ = writeln!(text, "{indent}    {}{need}; as in `{}`", key.shape.words(), key.example);
        explain_keys(text, key.shape.keys(), depth + 1, explained);
    }
}
