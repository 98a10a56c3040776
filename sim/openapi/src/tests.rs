use crate::{dead_ends, join, load, operations, parse};
use serde_json::{Value, json};
use std::io::{self, Cursor, Read, Seek, SeekFrom};

fn joined(text: &str, files: &[(&str, &str)]) -> Result<Value, String> {
    let read = |path: &str| files.iter().find(|(name, _)| *name == path).map(|(_, text)| (*text).to_owned());
    join(parse(text).unwrap(), "api/main.yaml", &read).map_err(|error| error.to_string())
}

#[test]
fn yaml_has_the_numbers_of_json() {
    let numbers = [
        "18446744073709551615",
        "18446744073709552000",
        "-9223372036854776000",
        "1000000000000000000000000000000000000000000",
        "-3",
        "0.5",
    ];
    for number in numbers {
        let (yaml, json) = (parse(&format!("maximum: {number}")).unwrap(), parse(number).unwrap());
        let ratio = yaml["maximum"].as_f64().unwrap() / json.as_f64().unwrap();
        assert!((ratio - 1.0).abs() < 1e-15 && yaml["maximum"].is_f64() == json.is_f64(), "{number}");
    }
}

#[test]
fn yaml_has_merge_keys_and_keys_that_are_numbers() {
    let text = "\u{feff}a: &a {x: 1, y: [true, ~]}\n200: {<<: [*a], x: 2}";
    assert_eq!(parse(text).unwrap()["200"], json!({"x": 2, "y": [true, null]}));
    assert_eq!(parse("").unwrap(), Value::Null);
}

#[test]
fn operations_are_found_in_other_files() {
    let files = [("api/paths/a b.yaml", "{get: {$ref: '../main.yaml#/x-read'}, post: {}, summary: {}}")];
    let text = "{x-read: {summary: read}, paths: {/a: {$ref: ./paths/a%20b.yaml}, x-b: {get: {}}}}";
    let document = joined(text, &files).unwrap();
    let found = Vec::from_iter(operations(&document).map(|one| (one.method, one.path, one.entry)));
    assert_eq!(found, [("post", "/a", &json!({})), ("get", "/a", &json!({"summary": "read"}))]);
}

#[test]
fn references_that_lead_nowhere_and_broken_files_are_named() {
    let text = "[{$ref: gone.yaml}, {$ref: 'https://a.example/b'}, {$ref: '#/2'}, {$ref: 'b.yaml#/A'}, {$ref: 'b.yaml#/B'}]";
    let document = joined(&format!("'2': {{$ref: '#/2'}}\nall: {text}"), &[("api/b.yaml", "A: {}")]).unwrap();
    assert_eq!(
        Vec::from_iter(dead_ends(&document).iter().map(ToString::to_string)),
        ["#/2", "api/b.yaml#/B", "gone.yaml", "https://a.example/b"]
            .map(|name| format!("`$ref` to {name} leads nowhere"))
    );
    let error = joined("a: {$ref: b.yaml}", &[("api/b.yaml", "{ [")]).unwrap_err();
    assert!(error.starts_with("`api/b.yaml` is neither JSON nor YAML"), "{error}");
}

/// A file without an end, which may not know its size.
struct Endless {
    size: Option<u64>,
    bytes_read: usize,
}

impl Read for Endless {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.bytes_read += buffer.len();
        Ok(buffer.len())
    }
}

impl Seek for Endless {
    fn seek(&mut self, _: SeekFrom) -> io::Result<u64> {
        self.size.ok_or(io::ErrorKind::NotSeekable.into())
    }
}

#[test]
fn a_file_beyond_the_limit_is_refused_before_it_is_loaded() {
    const LIMIT: usize = 1 << 20;
    for (size, bytes_read) in [(Some(3 << 30), 0), (None, LIMIT + 1)] {
        let mut file = Endless { size, bytes_read: 0 };
        assert_eq!(load(&mut file, LIMIT).unwrap_err().to_string(), "it is larger than 1 MB");
        assert_eq!(file.bytes_read, bytes_read);
    }
    assert_eq!(load(Cursor::new("abc"), 3).unwrap(), b"abc");
}
