//! Takes rows, bodies and mails apart into values, so that one volatile value doesn't hide the others.

use invariants::outcomes::Fields;
use serde_json::Value;
use sim::history::Digest;

/// A longer value is kept as its start and its digest.
const VALUE_MAX: usize = 200;
/// The most texts of a page that are compared.
const TEXTS_MAX: usize = 1000;

/// The values of columns. JSON in a column has a value for each path.
pub(crate) fn of_columns<'a>(columns: impl Iterator<Item = &'a (String, Option<String>)>) -> Fields {
    let mut fields = Fields::new();
    for (column, value) in columns {
        let path = key(&mut fields, "", column);
        match value {
            Some(text) => add_text(&mut fields, &path, text),
            None => fields.push((path, None)),
        }
    }
    fields.sort();
    fields
}

/// The values of a body in JSON, of a form, or of any other text.
pub(crate) fn of_body(body: &[u8]) -> Fields {
    let mut fields = in_order(body);
    fields.sort();
    fields
}

/// The same, with lists in their order.
pub(crate) fn in_order(body: &[u8]) -> Fields {
    let mut fields = Fields::new();
    match parsed(body) {
        Some(value) => add(&mut fields, "", &value),
        None if body.is_empty() => {}
        None => add_text(&mut fields, "body", &String::from_utf8_lossy(body)),
    }
    fields
}

/// The values of each row of a CSV file, whose columns are told apart by their first cells.
pub(crate) fn of_csv(text: &str) -> Vec<Fields> {
    fn unquoted(separator: char) -> impl FnMut(char) -> bool {
        let mut is_quoted = false;
        move |sign| {
            is_quoted ^= sign == '"';
            sign == separator && !is_quoted
        }
    }
    let separator = text.chars().find(|sign| ",;\t".contains(*sign)).unwrap_or(',');
    let cell = |cell: &str| {
        short(
            &cell
                .strip_prefix('"')
                .and_then(|cell| cell.strip_suffix('"'))
                .unwrap_or(cell)
                .replace("\"\"", "\""),
        )
    };
    let lines = text.trim_start_matches('\u{feff}').split_terminator(unquoted('\n')).take(TEXTS_MAX);
    let mut rows =
        lines.map(|line| Vec::from_iter(line.trim_end_matches('\r').split(unquoted(separator)).map(cell)));
    let names = rows.next().unwrap_or_default();
    // The first row may be data too, and so private.
    let place = |name: &String| format!("[].column {}", &Digest::of(name.as_bytes()).to_string()[..4]);
    let head = names.iter().map(|name| ("head[]".to_owned(), Some(name.clone()))).collect();
    [head]
        .into_iter()
        .chain(rows.map(|row| names.iter().map(place).zip(row.into_iter().map(Some)).collect()))
        .collect()
}

/// The values that belong together in a body in JSON: those of each item of a list, with those of the items that it is in.
pub(crate) fn entities(body: &[u8]) -> Vec<Fields> {
    let mut all = Vec::new();
    let mut items = Vec::new();
    let body = parsed(body).unwrap_or_default();
    split(&mut Fields::new(), &mut items, "", &body);
    let mut open = Vec::from_iter(items.drain(..).map(|item| (Fields::new(), item)));
    while let Some((mut fields, (path, item))) = open.pop() {
        split(&mut fields, &mut items, &path, item);
        open.extend(items.drain(..).map(|item| (fields.clone(), item)));
        all.push(fields);
    }
    all
}

/// Adds the parts of `value` to `fields`, but for the objects and lists in its lists, which go to `items`.
fn split<'a>(fields: &mut Fields, items: &mut Vec<(String, &'a Value)>, path: &str, value: &'a Value) {
    match value {
        Value::Array(all) if all.iter().any(|item| item.is_object() || item.is_array()) => {
            items.extend(all.iter().map(|item| (format!("{path}[]"), item)));
        }
        Value::Object(members) => {
            for (name, member) in members {
                let path = key(fields, path, name);
                if is_id(name) { items.push((path, member)) } else { split(fields, items, &path, member) }
            }
        }
        other => add(fields, path, other),
    }
}

/// The values of a page with these texts.
pub(crate) fn of_texts<'a>(texts: impl Iterator<Item = &'a str>) -> Fields {
    let mut fields = Vec::from_iter(texts.take(TEXTS_MAX).map(|text| ("text".to_owned(), Some(short(text)))));
    fields.sort();
    fields
}

/// The values of a mail: its first line, its headers, and each other line.
pub(crate) fn of_mail(text: &str) -> Fields {
    let field = |line: &str| match line.split_once(": ").filter(|(name, _)| !name.contains(' ')) {
        Some((name, value)) => (name.to_lowercase(), Some(short(value))),
        None => ("line".to_owned(), Some(short(line))),
    };
    let mut fields = Vec::from_iter(text.lines().filter(|line| !line.is_empty()).map(field));
    fields.sort();
    fields
}

/// A body in JSON, or a form as an object.
pub(crate) fn parsed(body: &[u8]) -> Option<Value> {
    let json =
        serde_json::from_slice(body).ok().filter(|value: &Value| value.is_object() || value.is_array());
    let is_form =
        || body.contains(&b'=') && body.iter().all(|byte| byte.is_ascii_graphic() && !b"<{\"".contains(byte));
    json.or_else(|| is_form().then(|| form_urlencoded::parse(body).into_owned().collect()))
}

/// The path of a key. A key that is an ID becomes a value, since it may be volatile.
fn key(fields: &mut Fields, above: &str, name: &str) -> String {
    let dot = if above.is_empty() { "" } else { "." };
    if !is_id(name) {
        return format!("{above}{dot}{name}");
    }
    let path = format!("{above}{dot}{}", decode::pattern(name));
    fields.push((format!("{path} {}", invariants::outcomes::KEY), Some(short(name))));
    path
}

/// Whether `word` looks generated. A short name with a digit, such as `line1`, doesn't.
pub(crate) fn is_id(word: &str) -> bool {
    let digits = word.bytes().filter(u8::is_ascii_digit).count();
    let ends_in_number = word
        .rsplit(|letter: char| !letter.is_alphanumeric())
        .next()
        .is_some_and(|end| end.parse::<u64>().is_ok());
    decode::pattern(word) != word && (digits > 2 || word.len() >= 16 || ends_in_number || word.contains('@'))
}

fn add(fields: &mut Fields, path: &str, value: &Value) {
    match value {
        Value::Null => fields.push((path.to_owned(), None)),
        Value::String(text) => add_text(fields, path, text),
        Value::Array(items) if !items.is_empty() => {
            items.iter().for_each(|item| add(fields, &format!("{path}[]"), item))
        }
        Value::Object(members) if !members.is_empty() => {
            for (name, member) in members {
                let path = key(fields, path, name);
                add(fields, &path, member);
            }
        }
        other => fields.push((path.to_owned(), Some(other.to_string()))),
    }
}

fn add_text(fields: &mut Fields, path: &str, text: &str) {
    match text.starts_with(['{', '[']).then(|| serde_json::from_str::<Value>(text).ok()).flatten() {
        Some(value) => add(fields, path, &value),
        None => fields.push((path.to_owned(), Some(short(text)))),
    }
}

pub(crate) fn short(text: &str) -> String {
    match text.char_indices().nth(VALUE_MAX) {
        Some((end, _)) => format!("{}… {}", &text[..end], &Digest::of(text.as_bytes()).to_string()[..12]),
        None => text.to_owned(),
    }
}

/// The first `letters` of `text`. A secret that is cut is concealed only before the ellipsis.
pub(crate) fn cut(text: &str, letters: usize) -> String {
    text.char_indices().nth(letters).map_or_else(|| text.to_owned(), |(end, _)| format!("{}…", &text[..end]))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(fields: Fields) -> String {
        Vec::from_iter(
            fields.iter().map(|(path, value)| format!("{path}={}", value.as_deref().unwrap_or("null"))),
        )
        .join(" ")
    }

    #[test]
    fn lists_have_no_order_and_ids_are_no_part_of_a_path() {
        assert_eq!(of_body(br#"{"tags": ["b", "a"]}"#), of_body(br#"{"tags": ["a", "b"]}"#));
        let nested = br#"{"line1": null, "by": {"17": "{\"n\": 2}"}}"#;
        assert_eq!(shown(of_body(nested)), "by.* (key)=17 by.*.n=2 line1=null");
        assert_eq!(shown(of_body(b"amount=5&to=a%40b")), "amount=5 to=a@b");
        assert_eq!(shown(of_body(b"<p>a=b</p>")), "body=<p>a=b</p>");
    }

    #[test]
    fn a_column_of_a_csv_file_keeps_its_place_when_it_moves() {
        let [one, other] = ["a,b\r\n1,\"x,\n\"\"y\"\"\"\r\n", "\u{feff}b;a\nz;1"].map(of_csv);
        assert_eq!(one[1][1].1.as_deref(), Some("x,\n\"y\""));
        assert_eq!(one[1][0], other[1][1]);
    }

    #[test]
    fn long_values_differ_by_their_ends() {
        let long = |end: &str| of_body(format!("{} {end}", "é".repeat(300)).as_bytes());
        assert_ne!(long("a"), long("b"));
    }
}
