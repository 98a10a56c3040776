//! Reads a Hurl file.

use super::assertion::Assertion;
use super::capture::Capture;
use super::template::{Template, unescaped};
use super::{Body, CLEAR_COOKIES, Cause, Entry, Options};
use crate::requests::RUN;
use crate::requests::multipart::{self, Part};
use base64::Engine;
use std::time::Duration;

/// After a fault, experiments wait only a little longer for another replica to take a job over.
const TIMER_MAX: Duration = Duration::from_secs(60);
/// Options that change nothing in what the application gets here.
const IGNORED: &str = "cacert cert compressed connect-timeout connect-to http1.0 http1.1 http2 http3 insecure ipv4 ipv6 key \
    limit-rate max-redirs max-time output path-as-is pinnedpubkey proxy resolve verbose verbosity very-verbose";

/// Reads the file with this name, which is relative to the Hurl file.
pub(crate) type Reader<'a> = &'a dyn Fn(&str) -> Result<Vec<u8>, String>;

struct Parser<'a> {
    lines: std::iter::Peekable<std::str::Lines<'a>>,
    /// The number of the last line that was taken.
    number: usize,
    read: Reader<'a>,
}

/// An error has the number of its line.
pub(crate) fn parse(text: &str, read: Reader<'_>) -> Result<Vec<Entry>, String> {
    let mut parser = Parser { lines: text.lines().peekable(), number: 0, read };
    let entries = parser.entries().map_err(|why| format!("line {}: {why}", parser.number))?;
    if entries.is_empty() { Err("it has no request".to_owned()) } else { Ok(entries) }
}

/// The method and the rest of a line that begins a request or its answer.
fn opening(line: &str) -> Option<(&str, &str)> {
    let (word, rest) = line.split_once([' ', '\t'])?;
    let is_method = word.len() > 2 && word.bytes().all(|byte| byte.is_ascii_uppercase());
    (is_method && !rest.trim_start().starts_with(':') || word.starts_with("HTTP/")).then_some((word, rest))
}

/// The place of the first `sign` in `text` that isn't escaped.
fn plain_sign(text: &str, sign: char) -> Option<usize> {
    let mut is_escaped = false;
    text.find(|letter| {
        !std::mem::replace(&mut is_escaped, false) && {
            is_escaped = letter == '\\';
            letter == sign
        }
    })
}

fn without_comment(text: &str) -> &str {
    text[..plain_sign(text, '#').unwrap_or(text.len())].trim()
}

fn split(line: &str) -> Result<(&str, &str), String> {
    let at = plain_sign(line, ':')
        .ok_or("this is no request such as `GET http://localhost:8000/`, no `name: value`, and no body")?;
    Ok((line[..at].trim(), without_comment(&line[at + 1..])))
}

fn pair(line: &str) -> Result<(Template, Template), String> {
    let (name, value) = split(line)?;
    Ok((Template::parse(name, unescaped)?, Template::parse(value, unescaped)?))
}

fn section(line: &str) -> Option<&str> {
    let name = without_comment(line).strip_prefix('[')?.strip_suffix(']')?;
    (name.starts_with(char::is_uppercase) && name.chars().all(char::is_alphabetic)).then_some(name)
}

/// Whether `line` is a body of one number, `true`, `false`, `null` or variable.
fn is_scalar(line: &str) -> bool {
    let text = without_comment(line);
    text.strip_prefix("{{").and_then(|rest| rest.split_once("}}")).is_some_and(|(_, rest)| rest.is_empty())
        || !text.starts_with(['{', '[', '"']) && serde_json::from_str::<serde_json::Value>(text).is_ok()
}

fn is_body(line: &str) -> bool {
    is_scalar(line)
        || line.starts_with(['{', '[', '"', '<', '`']) && !line.starts_with("{{")
        || ["base64,", "hex,", "file,"].iter().any(|start| line.starts_with(start))
}

impl Options {
    fn set(&mut self, line: &str) -> Result<(), String> {
        let (name, value) = split(line)?;
        let wrong = || format!("`{value}` is no value for `{name}`");
        // -1 is for ever.
        let times = || {
            value
                .parse::<i64>()
                .map(|times| usize::try_from(times).unwrap_or(usize::MAX))
                .map_err(|_| wrong())
        };
        let time = || {
            let unit = if value.ends_with(|last: char| last.is_ascii_digit()) { "ms" } else { "" };
            sim::duration_text::parse(&format!("{value}{unit}"))
                .map(Duration::from_nanos)
                .map_err(|_| wrong())
        };
        match name {
            "variable" => {
                let (name, value) = value.split_once('=').ok_or_else(wrong)?;
                self.variables.push((name.trim().to_owned(), Template::parse(value.trim(), unescaped)?));
            }
            "location" | "location-trusted" => self.follows = value.parse().map_err(|_| wrong())?,
            "skip" if value.parse().map_err(|_| wrong())? => self.repeat = Some(0),
            "repeat" if self.repeat != Some(0) => self.repeat = Some(times()?),
            "skip" | "repeat" => {}
            "delay" => self.delay = time()?,
            "retry" => self.retries = times()?,
            "retry-interval" => self.retry_interval = Some(time()?),
            _ if IGNORED.split_whitespace().any(|own| own == name) => {}
            _ => return Err(format!("the option `{name}` isn't supported")),
        }
        Ok(())
    }
}

impl<'a> Parser<'a> {
    fn next(&mut self) -> Option<&'a str> {
        let line = self.lines.next()?;
        self.number += 1;
        Some(line)
    }

    fn entries(&mut self) -> Result<Vec<Entry>, String> {
        let (mut entries, mut part, mut is_answer, mut next) =
            (Vec::<Entry>::new(), "", false, Options::default());
        while let Some(line) = self.next().map(str::trim) {
            if line.is_empty() || line.starts_with('#') {
                self.comment(line.strip_prefix('#').unwrap_or(line).trim_start(), &mut entries, &mut next)?;
                continue;
            }
            match (opening(line), entries.last_mut()) {
                (Some((word, status)), Some(entry)) if word.starts_with("HTTP") => {
                    let status = without_comment(status);
                    entry.status = (status != "*")
                        .then(|| status.parse())
                        .transpose()
                        .map_err(|_| format!("`{status}` is no status"))?;
                    (part, is_answer) = ("", true);
                }
                (Some((method, url)), _) if !method.starts_with("HTTP") => {
                    let (url, options) =
                        (Template::parse(without_comment(url), unescaped)?, std::mem::take(&mut next));
                    entries.push(Entry {
                        line: self.number,
                        method: method.to_owned(),
                        url,
                        options,
                        ..Entry::default()
                    });
                    (part, is_answer) = ("", false);
                }
                (_, Some(Entry { method, .. })) if method == RUN => {
                    return Err("only `# @capture` may follow `# @run`".to_owned());
                }
                (_, None) => {
                    return Err(
                        "a Hurl file begins with a request, such as `GET http://localhost:8000/`".to_owned()
                    );
                }
                _ if section(line).is_some() => part = section(line).unwrap_or_default(),
                (_, Some(entry)) if is_answer => self.of_answer(entry, part, line)?,
                (_, Some(entry)) if is_body(line) => entry.body = self.body(line)?,
                (_, Some(entry)) => self.of_request(entry, part, line)?,
            }
        }
        if next.is_setup {
            return Err("a request or `# @run` must follow `# @setup`".to_owned());
        }
        if next.cause.is_some() { Err("a request must follow `# @callback`".to_owned()) } else { Ok(entries) }
    }

    /// Comments have what Hurl can't do, so that it still runs the rest. `next` has the options of the next entry.
    fn comment(&self, text: &str, entries: &mut Vec<Entry>, next: &mut Options) -> Result<(), String> {
        match text.split_once(' ').unwrap_or((text, "")) {
            (CLEAR_COOKIES, _) => next.clears_cookies = true,
            ("@cookie_storage_set:", line) => {
                let [_, _, path, _, _, name, ref value @ ..] = Vec::from_iter(line.split_whitespace())[..]
                else {
                    return Err("a cookie is written as `localhost FALSE / FALSE 0 NAME VALUE`".to_owned());
                };
                next.new_cookies
                    .push(("set-cookie".to_owned(), format!("{name}={}; Path={path}", value.join(" "))));
            }
            ("@setup", "") => next.is_setup = true,
            ("@setup", _) => return Err("`# @setup` stands alone, above a request or `# @run`".to_owned()),
            ("@after", time) => {
                let time_ns = sim::duration_text::parse(time.trim())
                    .map_err(|_| format!("`{time}` is no time such as `90s`, `5min` or `24h`"))?;
                next.skipped = Duration::from_nanos(time_ns);
            }
            ("@timer", time) => {
                let period = sim::duration_text::parse(time.trim()).map(Duration::from_nanos);
                next.timer = period.ok().filter(|period| *period <= TIMER_MAX).ok_or_else(|| {
                    format!(
                        "`{time}` is no time up to `60s`: shorten the period for the test, or use `# @run`"
                    )
                })?;
            }
            ("@run", rest) => {
                let (service, line) =
                    rest.split_once(':').ok_or("a command is written as `# @run SERVICE: COMMAND`")?;
                let (url, body) = (
                    Template::literal(&format!("/{}", service.trim())),
                    Body::Text(Template::parse(line.trim(), str::to_owned)?, None),
                );
                entries.push(Entry {
                    line: self.number,
                    method: RUN.to_owned(),
                    url,
                    body,
                    options: std::mem::take(next),
                    ..Entry::default()
                });
            }
            ("@callback", "") => {
                return Err("a callback names its cause, as in `# @callback POST /charges`".to_owned());
            }
            ("@callback", call) => {
                next.cause = Some(Cause { call: call.trim().to_owned(), captures: Vec::new() })
            }
            ("@capture", line) => {
                let command = entries.last_mut().filter(|entry| entry.method == RUN);
                let of_call = next.cause.as_mut().map(|cause| &mut cause.captures);
                let captures = of_call.or(command.map(|command| &mut command.captures));
                captures
                    .ok_or("`# @capture` must follow `# @run` or `# @callback`")?
                    .push(Capture::parse(line)?);
            }
            _ => {}
        }
        Ok(())
    }

    fn of_request(&self, entry: &mut Entry, section: &str, line: &str) -> Result<(), String> {
        match (section, &mut entry.body) {
            ("", _) => entry.headers.push(pair(line)?),
            ("Query" | "QueryStringParams", _) => entry.query.push(pair(line)?),
            ("Cookies", _) => entry.cookies.push(pair(line)?),
            ("BasicAuth", _) => entry.login = Some(pair(line)?),
            ("Options", _) => entry.options.set(line)?,
            ("Form" | "FormParams", Body::Form(pairs)) => pairs.push(pair(line)?),
            ("Form" | "FormParams", body) => *body = Body::Form(vec![pair(line)?]),
            ("Multipart" | "MultipartFormData", Body::Multipart(parts)) => parts.push(self.part(line)?),
            ("Multipart" | "MultipartFormData", body) => *body = Body::Multipart(vec![self.part(line)?]),
            ("Captures" | "Asserts", _) => {
                return Err(format!("a line such as `HTTP 200` must come before `[{section}]`"));
            }
            _ => return Err(format!("a request has no section `[{section}]`")),
        }
        Ok(())
    }

    fn of_answer(&mut self, entry: &mut Entry, section: &str, line: &'a str) -> Result<(), String> {
        let number = self.number;
        let assertion = match section {
            "Captures" if !is_body(line) => {
                return Capture::parse(line).map(|capture| entry.captures.push(capture));
            }
            _ if line.starts_with(['{', '[', '<']) && is_body(line) || line.starts_with("```") => {
                Ok(Assertion::Body(self.body(line)?))
            }
            _ if is_body(line) => self.body(line).map(Assertion::Body),
            "" => pair(line).map(|(name, value)| Assertion::Header(name, value)),
            "Asserts" if line.matches("```").count() == 1 => {
                let text = Template::parse(&self.fenced()?, str::to_owned);
                Assertion::parse(line, |_| Ok(Body::Text(text?, None)))
            }
            // A value that can't be read mustn't take the next lines with it.
            "Asserts" => Assertion::parse(line, |operand| {
                Parser { lines: "".lines().peekable(), ..*self }.body(operand)
            }),
            _ => return Err(format!("`[{section}]` must come before the line with `HTTP`")),
        };
        match assertion {
            _ if entry.options.retries == 0 => entry.expectations.push((number, assertion)),
            Ok(assertion) => entry.assertions.push((number, assertion)),
            Err(why) => entry.unchecked.push((number, why)),
        }
        Ok(())
    }

    fn part(&self, line: &str) -> Result<(Template, Part, Option<Template>), String> {
        let (name, value) = split(line)?;
        let (name, part) = (Template::parse(name, unescaped)?, Part::default());
        let Some((path, media)) = value.strip_prefix("file,").and_then(|rest| rest.split_once(';')) else {
            return Ok((name, part, Some(Template::parse(value, unescaped)?)));
        };
        let path = unescaped(path.trim());
        let media =
            Some(media.trim()).filter(|media| !media.is_empty()).unwrap_or(multipart::media_of(&path));
        let file = Some((path.rsplit('/').next().unwrap_or_default().to_owned(), media.to_owned()));
        Ok((name, Part { file, content: (self.read)(&path)?, ..part }, None))
    }

    /// The lines up to the next three backticks.
    fn fenced(&mut self) -> Result<String, String> {
        let (first, mut text) = (self.number, String::new());
        loop {
            match self.next() {
                Some(line) if line.trim_start().starts_with("```") => return Ok(text),
                Some(line) => text.extend([line, "\n"]),
                None => return Err(format!("the ``` of line {first} has no end")),
            }
        }
    }

    fn json(&mut self, mut line: &'a str) -> Result<String, String> {
        let (first, mut text) = (self.number, String::new());
        let (mut depth, mut is_in_string, mut is_escaped) = (0_usize, false, false);
        loop {
            for letter in line.chars() {
                text.push(letter);
                match letter {
                    '"' if !is_escaped => is_in_string = !is_in_string,
                    '{' | '[' if !is_in_string => depth += 1,
                    '}' | ']' if !is_in_string => depth -= 1,
                    _ => {}
                }
                is_escaped = letter == '\\' && !is_escaped;
                if depth == 0 && !is_in_string {
                    return Ok(text);
                }
            }
            text.push('\n');
            line = self.next().ok_or_else(|| format!("the JSON of line {first} has no end"))?;
        }
    }

    fn body(&mut self, line: &'a str) -> Result<Body, String> {
        let template = |text: &str| Template::parse(text, str::to_owned);
        if let Some(kind) = line.strip_prefix("```") {
            let text = self.fenced()?;
            return Ok(match kind.trim() {
                "" => Body::Text(template(&text)?, None),
                "raw" => Body::Text(Template::literal(&text), None),
                "json" => Body::Json(template(&text)?),
                "xml" => Body::Text(template(&text)?, Some("application/xml")),
                "graphql" => {
                    let (query, values) = text
                        .rsplit_once("\nvariables ")
                        .map_or((&*text, None), |(query, values)| (query, Some(values)));
                    Body::Graphql(
                        template(query.trim())?,
                        values.map(|values| template(values.trim())).transpose()?,
                    )
                }
                other => return Err(format!("a body can't be of the kind `{other}`")),
            });
        }
        let encoded = |start: &str| Some(line.strip_prefix(start)?.split(';').next()?.trim());
        Ok(if let Some(text) = line.strip_prefix('`') {
            Body::Text(Template::parse(text.rsplit_once('`').ok_or("the ` has no end")?.0, unescaped)?, None)
        } else if let Some(path) = encoded("file,") {
            Body::Bytes((self.read)(&unescaped(path))?)
        } else if let Some(text) = encoded("base64,") {
            Body::Bytes(
                base64::engine::general_purpose::STANDARD.decode(text).map_err(|_| "this isn't Base64")?,
            )
        } else if let Some(text) = encoded("hex,") {
            let byte = |at| u8::from_str_radix(text.get(at..at + 2)?, 16).ok();
            Body::Bytes(
                (0..text.len())
                    .step_by(2)
                    .map(byte)
                    .collect::<Option<_>>()
                    .ok_or("this isn't hexadecimal")?,
            )
        } else if line.starts_with('<') {
            let mut text = line.to_owned();
            while self.lines.peek().is_some_and(|next| opening(next).is_none() && !next.starts_with('#')) {
                text.extend(["\n", self.next().unwrap_or_default()]);
            }
            Body::Text(Template::literal(text.trim_end()), Some("application/xml"))
        } else if is_scalar(line) {
            Body::Json(template(without_comment(line))?)
        } else if is_body(line) {
            Body::Json(template(&self.json(line)?)?)
        } else {
            return Err("a text needs quotation marks".to_owned());
        })
    }
}
