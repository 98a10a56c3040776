//! The same request with one field damaged, as a careless client would send it.

mod messages;
mod unusual;

pub(crate) use messages::of_message;
pub(crate) use unusual::{of_protocol, of_relation, of_values};

use super::multipart;
use super::vary::{self, Place};
use crate::secrets;
use decode::HttpRequest;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::ops::Range;

/// Beyond the usual limits of columns and file names, and beyond 16 bits.
const LENGTHS: [usize; 2] = [300, 70_000];
/// The most numbers inside one text that are damaged.
const NUMBERS_MAX: usize = 3;
/// The most lines of a body in plain text, and the most kinds of items in one list.
const LINES_MAX: usize = 8;
const ITEMS_MAX: usize = 3;
/// The most fields of a request whose encoding is damaged. One decoder reads them all.
const ENCODED_MAX: usize = 3;
/// The most fields whose values are damaged under load.
const SAMPLED_MAX: usize = 6;
/// What a decoder of URLs may fail at, each with its flaw in words.
const ESCAPES: [(&str, &str); 3] =
    [("has a broken escape", "%E0%A"), ("has invalid UTF-8", "%C0%AF%FF"), ("has a null byte", "%00")];
/// Browsers add these to a read, so servers parse them although a smoke test has none.
const OF_BROWSERS: [(&str, &str); 5] = [
    ("cookie", "a="),
    ("accept-language", ""),
    ("referer", ""),
    ("if-modified-since", ""),
    ("range", "bytes="),
];
/// Stands in for raw bytes while a request is encoded.
const PLACEHOLDER: &str = "hogwashraw";
/// No parser of a header takes it: not as a number, a host, a list, an escape or Base64.
const MALFORMED: &str = "%E0%A[\u{e9}\";=,";
const IN_PATH: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Field {
    Segment(usize),
    Query(String),
    /// A pointer into the body, or into the message that a command publishes.
    Json(String),
    /// A field or an upload of a form.
    Form(String),
    FileName(String),
    /// Of a body in plain text, from 0.
    Line(usize),
    Body,
    /// The end of the path, whatever its route.
    Path,
    /// The path with its query.
    Target,
    Header(String),
    Method,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Edit {
    Keep,
    Remove,
    Set(Value),
    Halve,
    /// These bytes, which nothing escapes.
    Raw(&'static [u8]),
}

/// An edit, and what the field then is.
type Flaw = (&'static str, Edit);

/// Whether a route may have to accept a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Validity {
    Damaged,
    /// It is valid, and nobody may have expected it.
    Unusual,
    /// So is this, and it may rightly cause much work.
    Large,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Poison {
    pub(crate) validity: Validity,
    pub(crate) field: Field,
    /// The field's recorded value, if that is free text.
    pub(crate) usual: Option<String>,
    flaw: Flaw,
    /// What it does to other fields.
    others: Vec<(Field, Edit)>,
}

fn set(how: &'static str, value: impl Into<Value>) -> Flaw {
    (how, Edit::Set(value.into()))
}

fn of_number() -> Vec<Flaw> {
    let types = [json!("a"), json!("NaN"), json!(0.5)].map(|value| set("is of another type", value));
    [0, -1, i64::MAX].map(|number| set("is out of range", number)).into_iter().chain(types).collect()
}

fn of_text(text: &str) -> Vec<Flaw> {
    // An address keeps its domain.
    let (start, domain) = text.split_at(text.find('@').unwrap_or(text.len()));
    let middle = (0..=start.len().div_ceil(2)).rfind(|at| start.is_char_boundary(*at));
    let (head, tail) = start.split_at(middle.unwrap_or(0));
    let mut all = vec![
        set("is empty", ""),
        set("has a line break", format!("{head}\r\n{tail}x{domain}")),
        set("has a null byte", format!("{head}\0{tail}{domain}")),
        set("is cut short", head),
        set("is of another type", 7),
    ];
    // As in a date, or a line of a crontab. A generated ID has no range.
    let (mut end, is_digit) = (0, |sign: char| sign.is_ascii_digit());
    for _ in 0..NUMBERS_MAX {
        let Some(at) = text[end..].find(is_digit).map(|at| end + at) else { break };
        end = text[at..].find(|sign| !is_digit(sign)).map_or(text.len(), |length| at + length);
        let numbers = ["9".repeat((end - at).max(2)), "0".repeat(end - at)];
        let texts = numbers.map(|number| format!("{}{number}{}", &text[..at], &text[end..]));
        let is_in_word = text[..at].ends_with(char::is_alphabetic);
        all.extend(
            texts.into_iter().filter(|_| !is_in_word).map(|new| set("has a number out of range", new)),
        );
    }
    all.extend(LENGTHS.map(|length| set("is too long", format!("{start}{}{domain}", "x".repeat(length)))));
    all
}

/// A variant of a secret wouldn't be masked, so a plain word stands in for one of `secrets`.
fn flaws(field: &Field, value: &Value, secrets: &[String]) -> Vec<Flaw> {
    let mut all = match (field, value) {
        (Field::Body | Field::Form(_), Value::Null) => {
            vec![set("is empty", ""), ("is cut short", Edit::Halve), set("is of another type", "a")]
        }
        (Field::Line(_), _) => vec![("is missing", Edit::Remove), ("is cut short", Edit::Halve)],
        (Field::Body, _) => {
            let types = ["[]", "null"].map(|body| set("is of another type", body));
            [[set("is empty", ""), set("is cut short", "{")], types].concat()
        }
        (_, Value::String(text)) if text.parse::<f64>().is_ok() => {
            let as_text = |(how, edit): Flaw| set(how, edit.text("").unwrap_or_default());
            of_number().into_iter().map(as_text).chain([set("is empty", "")]).collect()
        }
        (_, Value::String(text)) => of_text(if has_secret(text, secrets) { "word" } else { text }),
        (_, Value::Number(_)) => of_number(),
        (_, Value::Array(_)) => vec![set("is empty", json!([])), set("is of another type", "a")],
        (_, Value::Object(_)) => vec![set("is empty", json!({})), set("is of another type", "a")],
        (_, Value::Bool(_) | Value::Null) => vec![set("is of another type", "a")],
    };
    if matches!(field, Field::Json(_) | Field::Form(_) | Field::Query(_)) {
        all.push(("is missing", Edit::Remove));
    }
    match field {
        Field::Json(_) => all.extend([set("is null", Value::Null), set("is of another type", json!([{}]))]),
        // That would be another route.
        Field::Segment(_) => all.retain(|(_, edit)| *edit != Edit::Set("".into())),
        _ => {}
    }
    all.retain(|(_, edit)| *edit != Edit::Set(value.clone()));
    all
}

/// Its JSON, and where that is in its body. A command has its message in single quotes.
fn json_of(request: &HttpRequest) -> Option<(Value, Range<usize>)> {
    let is_quote = |byte: &u8| request.method == super::RUN && *byte == b'\'';
    let mut start = 0;
    request.body.split(is_quote).find_map(|word| {
        let range = start..start + word.len();
        start = range.end + 1;
        let json = serde_json::from_slice::<Value>(word).ok();
        Some((json.filter(|json| json.is_object() || json.is_array())?, range))
    })
}

/// Adds all members of `value`. Of the items of a list with the same members, it takes the first.
fn members(value: &Value, pointer: &str, all: &mut Vec<(Field, Value)>) {
    let named = value.as_object().into_iter().flatten().map(|(name, member)| (name.clone(), member));
    let (items, mut kinds) = (value.as_array().into_iter().flatten().enumerate(), BTreeSet::new());
    let items =
        items.filter(|(_, item)| kinds.insert(item.as_object().map(|own| Vec::from_iter(own.keys()))));
    for (name, member) in named.chain(items.take(ITEMS_MAX).map(|(at, item)| (at.to_string(), item))) {
        let pointer = format!("{pointer}/{}", name.replace('~', "~0").replace('/', "~1"));
        all.push((Field::Json(pointer.clone()), member.clone()));
        members(member, &pointer, all);
    }
}

/// Each with its value; null for raw bytes. `name` is the operation, which has `{id}` for the values in its path.
fn fields(request: &HttpRequest, name: &str) -> Vec<(Field, Value)> {
    let (mut all, json, parts) = (Vec::new(), json_of(request), multipart::parts(request));
    if let Some((json, _)) = &json {
        members(json, "", &mut all);
        all.push((Field::Body, json.clone()));
    }
    for part in parts.iter().flatten() {
        let Some((file, _)) = &part.file else { continue };
        all.push((Field::Form(part.name.clone()), Value::Null));
        all.push((Field::FileName(part.name.clone()), file.as_str().into()));
    }
    for (place, value) in vary::values(request) {
        let is_id = |at| name.split('/').nth(at).is_some_and(|segment: &str| segment.starts_with("{id}"));
        let field = match place {
            Place::Segment(at) if is_id(at) || crate::fields::is_id(&value) => Field::Segment(at),
            Place::Query(name) => Field::Query(name),
            Place::Body(pointer) if json.is_none() => {
                Field::Form(pointer[1..].replace("~1", "/").replace("~0", "~"))
            }
            Place::Segment(_) | Place::Body(_) => continue,
        };
        all.push((field, value.into()));
    }
    let is_raw = json.is_none() && parts.is_none() && crate::fields::parsed(&request.body).is_none();
    if is_raw && !request.body.is_empty() && request.method != super::RUN {
        all.push((Field::Body, Value::Null));
        // What is left of a secret with several lines wouldn't be masked.
        let text = std::str::from_utf8(&request.body).ok().filter(|text| !secrets::is_altered(text, ""));
        let count = text.map(|text| text.lines().count()).filter(|count| *count > 1).unwrap_or(0);
        all.extend((0..count.min(LINES_MAX)).map(|at| (Field::Line(at), Value::Null)));
    }
    all
}

/// Its passwords, and the credentials in its query.
fn secrets_of(request: &HttpRequest) -> Vec<String> {
    let of_query = vary::values(request)
        .into_iter()
        .filter(|(place, _)| matches!(place, Place::Query(name) if super::is_credential(name)));
    super::secrets(request).into_iter().chain(of_query.map(|(_, value)| value)).collect()
}

/// Whether a variant of `text` would give away a part of a secret.
fn has_secret(text: &str, secrets: &[String]) -> bool {
    secrets.iter().any(|secret| !secret.is_empty() && text.contains(secret)) || secrets::is_altered(text, "")
}

/// All damaged forms of `request`, field by field.
pub(crate) fn all(request: &HttpRequest, name: &str) -> Vec<Vec<Poison>> {
    let secrets = secrets_of(request);
    let body = String::from_utf8_lossy(&request.body);
    let may_halve = super::secrets(request).is_empty() || multipart::boundary(request).is_some();
    let may_halve = may_halve && !secrets::is_altered(&body, "");
    let of_field = |(field, value): (Field, Value)| {
        let usual = value.as_str().filter(|text| vary::is_text(text)).map(str::to_owned);
        let poison = |flaw| Poison::new(field.clone(), usual.clone(), flaw);
        let flaws = flaws(&field, &value, &secrets).into_iter();
        flaws.filter(|(_, edit)| may_halve || *edit != Edit::Halve).map(poison).collect()
    };
    fields(request, name).into_iter().map(of_field).collect()
}

/// The forms of `request` with a damaged encoding or header, field by field. Any request has some.
pub(crate) fn of_encoding(request: &HttpRequest, name: &str) -> Vec<Vec<Poison>> {
    let escapes = Vec::from(ESCAPES.map(|(how, escape)| (how, Edit::Raw(escape.as_bytes()))));
    let bytes = ("has invalid UTF-8", Edit::Raw(b"a\xC0\xAF\xFF"));
    let of_field = |(field, value): (Field, Value)| {
        let flaws = match field {
            _ if !value.is_string() => return None,
            Field::Json(_) => vec![bytes.clone(), ("has half a surrogate pair", Edit::Raw(br"a\ud83d"))],
            Field::Form(_) | Field::FileName(_) if multipart::boundary(request).is_some() => {
                vec![bytes.clone()]
            }
            _ => escapes[..2].to_vec(),
        };
        Some((field, value.as_str().filter(|text| vary::is_text(text)).map(str::to_owned), flaws))
    };
    let shapes = vec![set("is too long", "x".repeat(LENGTHS[0])), set("has a further segment", "/x")];
    let mut all = vec![(Field::Path, None, [escapes.clone(), shapes].concat())];
    all.extend(fields(request, name).into_iter().filter_map(of_field).take(ENCODED_MAX));
    for (name, value) in request.headers.iter().filter(|(name, _)| !super::CARRIAGE.contains(&name.as_str()))
    {
        // With its scheme or name, the damage gets as far as the parser of the credential.
        let kept = match name.as_str() {
            "authorization" => value.find(' '),
            "cookie" => value.find('='),
            _ => None,
        };
        let malformed = format!("{}{MALFORMED}", kept.map_or("", |end| &value[..=end]));
        let absent = if name == "host" { set("is empty", "") } else { ("is missing", Edit::Remove) };
        all.push((Field::Header(name.clone()), None, vec![set("is malformed", malformed), absent]));
    }
    let poisons = |(field, usual, flaws): (Field, Option<String>, Vec<Flaw>)| {
        flaws.into_iter().map(|flaw| Poison::new(field.clone(), usual.clone(), flaw)).collect()
    };
    all.into_iter().map(poisons).collect()
}

/// The forms of a read with damage that a framework or a file server meets, whatever the route.
pub(crate) fn of_browsers(request: &HttpRequest) -> Vec<Poison> {
    let header = |name: &str| Field::Header(name.to_owned());
    let mut all = vec![(Field::Target, set("is two slashes", "//"))];
    for (name, start) in OF_BROWSERS.into_iter().filter(|(name, _)| request.header(name).is_none()) {
        all.push((header(name), set("is malformed", format!("{start}{MALFORMED}"))));
    }
    all.push((header("range"), set("is reversed", "bytes=9-1")));
    all.push((header("range"), set("is beyond the end", "bytes=9999999999-")));
    all.retain(|_| request.method == "GET");
    all.into_iter().map(|(field, flaw)| Poison::new(field, None, flaw)).collect()
}

/// `request` with all kinds of damage, but only in its first fields. A broken body comes first, since a server parses that first.
pub(crate) fn sample(request: &HttpRequest) -> Vec<HttpRequest> {
    let mut fields = all(request, "");
    fields.sort_by_key(|field| !field.iter().any(|one| matches!(one.field, Field::Body | Field::Segment(_))));
    fields.truncate(SAMPLED_MAX);
    let mut poisons = [fields, of_encoding(request, ""), vec![of_browsers(request)]].concat().concat();
    poisons.sort_by_key(|one| one.field != Field::Body || one.flaw.1 == Edit::Set("".into()));
    poisons.iter().map(|poison| poison.apply(request)).collect()
}

impl Edit {
    fn bytes(&self, old: &[u8]) -> Option<Vec<u8>> {
        match self {
            Self::Keep => Some(old.into()),
            Self::Remove => None,
            Self::Set(Value::String(text)) => Some(text.as_str().into()),
            Self::Set(other) => Some(other.to_string().into()),
            Self::Halve => Some(old[..old.len() / 2].into()),
            Self::Raw(_) => Some(PLACEHOLDER.into()),
        }
    }

    fn text(&self, old: &str) -> Option<String> {
        self.bytes(old.as_bytes()).map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
    }

    fn in_form(&self, form: &[u8], name: &str) -> String {
        let pairs = form_urlencoded::parse(form).filter_map(|(own, old)| {
            let new = if own == name { self.text(&old)? } else { old.into_owned() };
            Some((own, new))
        });
        form_urlencoded::Serializer::new(String::new()).extend_pairs(pairs).finish()
    }

    fn in_json(&self, json: &mut Value, pointer: &str) -> Option<()> {
        let (above, name) = pointer.rsplit_once('/')?;
        match (self, json.pointer_mut(above)?) {
            (Self::Remove, Value::Object(members)) => {
                _ = members.remove(&name.replace("~1", "/").replace("~0", "~"))
            }
            (Self::Remove, Value::Array(items)) => {
                _ = items.remove(name.parse().ok().filter(|at| *at < items.len())?)
            }
            (Self::Raw(_), parent) => *parent.pointer_mut(&format!("/{name}"))? = PLACEHOLDER.into(),
            (Self::Set(value), parent) => *parent.pointer_mut(&format!("/{name}"))? = value.clone(),
            _ => {}
        }
        Some(())
    }

    /// `None` if `request` lacks that field.
    fn apply(&self, request: &HttpRequest, field: &Field) -> Option<HttpRequest> {
        let mut new = request.clone();
        match (field, multipart::parts(request)) {
            _ if *self == Self::Keep => {}
            (Field::Path, _) => new.target.insert_str(super::path(request).len(), &self.text("")?),
            (Field::Method, _) => new.method = self.text("")?,
            (Field::Target, _) => new.target = self.text("")?,
            (Field::Header(name), _) => {
                new.headers.retain(|(own, _)| own != name);
                new.headers.extend(self.text("").map(|value| (name.clone(), value)));
            }
            (Field::Segment(at), _) => {
                let text = utf8_percent_encode(&self.text("")?, IN_PATH).to_string();
                new = vary::replaced(request, &Place::Segment(*at), &text);
            }
            (Field::Query(name), _) => {
                let (path, query) = request.target.split_once('?')?;
                new.target = format!("{path}?{}", self.in_form(query.as_bytes(), name));
            }
            (Field::Json(pointer), _) => {
                let (mut json, range) = json_of(request)?;
                self.in_json(&mut json, pointer)?;
                let quote = if request.method == super::RUN { r"\u0027" } else { "'" };
                new.body.splice(range, json.to_string().replace('\'', quote).into_bytes());
            }
            (Field::Body, _) => {
                let range = json_of(request).map_or(0..request.body.len(), |(_, range)| range);
                new.body.splice(range, self.bytes(&request.body)?);
            }
            (Field::Line(at), _) => {
                let lines = request.body.split(|byte| *byte == b'\n').enumerate();
                let lines = lines
                    .filter_map(|(own, line)| if own == *at { self.bytes(line) } else { Some(line.into()) });
                new.body = Vec::from_iter(lines).join(&b'\n');
            }
            (Field::Form(name), None) => new.body = self.in_form(&request.body, name).into(),
            (Field::Form(name) | Field::FileName(name), parts) => {
                let mut parts = parts?;
                let at = parts.iter().position(|part| part.name == *name)?;
                match (field, self.bytes(&parts[at].content)) {
                    (Field::FileName(_), _) => parts[at].file.as_mut()?.0 = self.text("")?,
                    (_, Some(content)) => parts[at].content = content,
                    (_, None) => drop(parts.remove(at)),
                }
                new.body = multipart::body(multipart::boundary(request)?, &parts);
            }
        }
        if let Self::Raw(bytes) = self {
            new.target = new.target.replace(PLACEHOLDER, &String::from_utf8_lossy(bytes));
            if let Some(at) =
                new.body.windows(PLACEHOLDER.len()).position(|word| word == PLACEHOLDER.as_bytes())
            {
                new.body.splice(at..at + PLACEHOLDER.len(), bytes.iter().copied());
            }
        }
        Some(new)
    }
}

impl Poison {
    fn new(field: Field, usual: Option<String>, flaw: Flaw) -> Self {
        Self { validity: Validity::Damaged, field, usual, flaw, others: Vec::new() }
    }

    /// A request without damage, which stands in for poison in a control.
    pub(crate) fn none() -> Self {
        Self::new(Field::Body, None, ("is whole", Edit::Keep))
    }

    pub(crate) fn apply(&self, request: &HttpRequest) -> HttpRequest {
        let edits =
            self.others.iter().map(|(field, edit)| (edit, field)).chain([(&self.flaw.1, &self.field)]);
        edits.fold(request.clone(), |request, (edit, field)| edit.apply(&request, field).unwrap_or(request))
    }

    /// The fields of `request` that it may do without.
    pub(crate) fn others(&self, request: &HttpRequest) -> Vec<Field> {
        let is_other = |field: &Field| match (field, &self.field) {
            (Field::Json(pointer), Field::Json(own)) => {
                pointer.rfind('/') == Some(0)
                    && pointer[1..].parse::<usize>().is_err()
                    && !format!("{own}/").starts_with(&format!("{pointer}/"))
            }
            (Field::Json(pointer), own) => pointer.rfind('/') == Some(0) && *own != Field::Body,
            (Field::Form(_) | Field::Query(_), own) => field != own,
            _ => false,
        };
        fields(request, "").into_iter().map(|(field, _)| field).filter(is_other).collect()
    }

    pub(crate) fn without(&self, fields: &[Field]) -> Self {
        let dropped = fields.iter().map(|field| (field.clone(), Edit::Remove));
        Self { others: self.others.iter().cloned().chain(dropped).collect(), ..self.clone() }
    }

    /// Such as `title is empty`.
    pub(crate) fn words(&self) -> String {
        let field = match &self.field {
            Field::Segment(_) => "ID".to_owned(),
            Field::Query(name) | Field::Form(name) => name.clone(),
            Field::Line(at) => format!("line {}", at + 1),
            Field::Json(pointer) if pointer[1..].starts_with(|sign: char| sign.is_ascii_digit()) => {
                format!("item {}", pointer[1..].replace('/', "."))
            }
            Field::Json(pointer) => pointer[1..].replace('/', "."),
            Field::FileName(_) => "file name".to_owned(),
            Field::Body => "body".to_owned(),
            Field::Path | Field::Target => "path".to_owned(),
            Field::Method => "method".to_owned(),
            Field::Header(name) => format!("header {name}"),
        };
        format!("{field} {}", self.flaw.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn damaged(method: &str, target: &str, media: &str, body: &str) -> Vec<String> {
        let headers = vec![("content-type".to_owned(), media.to_owned())];
        let request =
            HttpRequest { method: method.to_owned(), target: target.to_owned(), headers, body: body.into() };
        let all = all(&request, "").concat().into_iter().map(|poison| poison.apply(&request));
        all.map(|one| format!("{} {}", one.target, String::from_utf8_lossy(&one.body))).collect()
    }

    #[track_caller]
    fn assert_has(all: &[String], forms: &[&str]) {
        forms.iter().for_each(|form| assert!(all.iter().any(|one| one.contains(form)), "no {form}"));
    }

    #[test]
    fn each_field_of_json_a_query_and_a_path_is_damaged_alone() {
        let all = damaged("PUT", "/jobs/7?page=2", "", r#"{"at":"0 9 * * *","to":[{"n":2}]}"#);
        let forms = [
            r#"{"at":"0 99 * * *","to":[{"n":2}]}"#,
            r#"{"at":"0 9 * * *","to":[{"n":-1}]}"#,
            r#"{"to":[{"n":2}]}"#,
            r#""to":[]}"#,
            "/jobs/-1?page=2",
            "/jobs/7?page=NaN",
        ];
        assert_has(&all, &forms);
    }

    #[test]
    fn forms_uploads_and_published_messages_are_damaged() {
        assert_has(
            &damaged("POST", "/", "", "to=%C3%A9va%40b&n=1"),
            &["to=%C3%A9%0D%0Avax%40b&n=1", "/ n=1"],
        );
        let upload = "--b\r\nContent-Disposition: form-data; name=\"f\"; filename=\"a.gif\"\r\n\r\nGIF89a\r\n--b--\r\n";
        let all = damaged("POST", "/", "multipart/form-data; boundary=b", upload);
        assert_has(&all, &["\r\nGIF\r\n", "filename=\"\""]);
        let all = damaged("RUN", "/web", "", r#"publish '{"n": 5}' -v"#);
        assert_has(&all, &[r#"publish '{"n":null}' -v"#, "publish '{' -v"]);
        assert_eq!(damaged("RUN", "/web", "", "rm -r old/1"), [""; 0]);
    }

    #[test]
    fn each_line_of_a_text_and_each_kind_of_item_is_damaged() {
        assert_has(
            &damaged("POST", "/", "text/csv", "name,age\nann,30\n"),
            &["/ ann,30\n", "name,age\nann\n"],
        );
        let all = damaged("POST", "/", "", r#"[{"a":1},{"a":2},{"b":3}]"#);
        assert_has(&all, &[r#"{"a":2},{"b":null}]"#, r#"[{"a":1},{"a":2}]"#]);
        assert!(!all.iter().any(|one| one.contains(r#"{"a":1},{"a":null}"#)));
    }

    #[test]
    fn broken_encodings_are_sent_as_they_are_and_a_damaged_header_has_no_part_of_its_secret() {
        let request = HttpRequest {
            method: "POST".to_owned(),
            target: "/notes?tag=tea".to_owned(),
            headers: vec![("authorization".to_owned(), "Bearer Invented7pass9".to_owned())],
            body: r#"{"title":"green"}"#.into(),
        };
        let all = Vec::from_iter(of_encoding(&request, "").concat().iter().map(|one| one.apply(&request)));
        let text =
            |one: &HttpRequest| format!("{} {} {:?}", one.target, one.body.escape_ascii(), one.headers);
        let forms =
            ["/notes%E0%A?tag=tea ", "?tag=%C0%AF%FF ", r"a\xc0\xaf\xff", "ud83d", "Bearer %E0", "} []"];
        assert_has(&Vec::from_iter(all.iter().map(text)), &forms);
        assert!(all.iter().all(|one| one.headers == request.headers || !text(one).contains("Inv")));
    }

    #[test]
    fn no_form_has_a_part_of_a_password() {
        for form in damaged("POST", "/?token=Invented7pass9", "", r#"{"password":"Invented8pass9"}"#) {
            assert!(
                !form.replace("Invented7pass9", "").replace("Invented8pass9", "").contains("Inv"),
                "{form}"
            );
        }
    }
}
