//! Turns a file into a JSON value.

use crate::{SyntaxError, entries, items};
use serde::de::{Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};
use std::io::{self, Read, Seek, SeekFrom};

/// The bytes of a file.
///
/// # Errors
/// If it can't be read, or has more than `max_bytes`. Then nothing is loaded, unless it hides its size, as a pipe does.
pub fn load(mut file: impl Read + Seek, max_bytes: usize) -> io::Result<Vec<u8>> {
    let too_large =
        || io::Error::new(io::ErrorKind::FileTooLarge, format!("it is larger than {} MB", max_bytes >> 20));
    // A folder has any size, and this gives its error.
    let _ = file.read(&mut [])?;
    if let Ok(size) = file.seek(SeekFrom::End(0)) {
        if size > max_bytes as u64 {
            return Err(too_large());
        }
        file.rewind()?;
    }
    let mut bytes = Vec::new();
    file.take(max_bytes as u64 + 1).read_to_end(&mut bytes)?;
    if bytes.len() > max_bytes { Err(too_large()) } else { Ok(bytes) }
}

/// Parses JSON or YAML.
///
/// # Errors
/// If the text is neither.
pub fn parse(text: &str) -> Result<Value, SyntaxError> {
    let text = text.trim_start_matches('\u{feff}');
    serde_json::from_str(text).or_else(|json_error| {
        yaml_serde::from_str(text).map(|Yaml(value)| value).map_err(|yaml_error| {
            let is_json = ["{\"", "{\n"].iter().any(|start| text.trim_start().starts_with(start));
            let cause = if is_json { json_error.to_string() } else { yaml_error.to_string() };
            SyntaxError { file: None, cause }
        })
    })
}

/// A value of YAML with its `<<` applied. As in JSON, integers beyond 64 bits are rounded, which [`Value`] would refuse.
struct Yaml(Value);

impl<'de> Deserialize<'de> for Yaml {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(YamlVisitor).map(Self)
    }
}

struct YamlVisitor;

impl<'de> Visitor<'de> for YamlVisitor {
    type Value = Value;

    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("a value that JSON can hold")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_none<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_i64<E>(self, value: i64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_u64<E>(self, value: u64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_i128<E>(self, value: i128) -> Result<Value, E> {
        Ok((value as f64).into())
    }

    fn visit_u128<E>(self, value: u128) -> Result<Value, E> {
        Ok((value as f64).into())
    }

    fn visit_f64<E>(self, value: f64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_str<E>(self, value: &str) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Value, A::Error> {
        let mut values = Vec::new();
        while let Some(Yaml(value)) = list.next_element()? {
            values.push(value);
        }
        Ok(values.into())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Value, A::Error> {
        let mut fields = Map::new();
        while let Some((key, Yaml(value))) = map.next_entry::<String, _>()? {
            fields.insert(key, value);
        }
        let merged = fields.remove("<<").unwrap_or_default();
        for (key, value) in entries(&merged).chain(items(&merged).iter().flat_map(entries)) {
            fields.entry(key).or_insert_with(|| value.clone());
        }
        Ok(fields.into())
    }
}
