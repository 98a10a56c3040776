//! Env files and `${VARIABLES}`, as Docker Compose reads them.

use std::cell::RefCell;
use std::collections::BTreeMap;

/// Variables by name.
pub type Variables = BTreeMap<String, String>;
/// Returns the value of a variable, if it is set.
pub type Lookup<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Maximum length of a text with its variables filled in. Linux passes no longer one to a program.
const BYTES_MAX: usize = 128 << 10;
/// Maximum length of all values of a file.
const FILE_BYTES_MAX: usize = 8 << 20;
/// How deep defaults may be nested.
const DEPTH_MAX: usize = 32;

/// A variable of an env file.
#[derive(Clone, Debug)]
pub struct Entry {
    /// Its value, or why it has none.
    pub value: Result<String, String>,
    /// The variables from outside the file that the value depends on.
    pub uses: Variables,
}

/// The variables of an env file. Values may name those of `outer`, else earlier lines, else those of `earlier` files.
///
/// # Errors
/// The line that isn't `NAME=value`, and why. It never repeats the line, which may hold a secret.
pub fn parse(text: &str, outer: Lookup<'_>, earlier: &Variables) -> Result<BTreeMap<String, Entry>, String> {
    let (mut entries, mut rest, mut bytes) = (BTreeMap::<String, Entry>::new(), text.trim_start(), 0);
    while !rest.is_empty() {
        let start = text.len() - rest.len();
        let wrong = |why: &str| format!("line {}: {why}", text[..start].matches('\n').count() + 1);
        let Statement { name, value, after } = statement(rest).map_err(wrong)?;
        rest = after.trim_start();
        let uses = RefCell::new(Variables::new());
        let lookup = |name: &str| {
            let outer = outer(name);
            if let Some(own) = entries.get(name).filter(|_| outer.is_none()) {
                uses.borrow_mut().extend(own.uses.clone());
                return own.value.clone().ok();
            }
            let value = outer.or_else(|| earlier.get(name).cloned())?;
            uses.borrow_mut().insert(name.to_owned(), value.clone());
            Some(value)
        };
        let value = match value {
            Some(template) => interpolate(&template, &lookup),
            None if !name.is_empty() && outer(name).is_some() => Ok(lookup(name).unwrap_or_default()),
            None => continue,
        };
        bytes += value.as_ref().map_or(0, String::len);
        if bytes > FILE_BYTES_MAX {
            return Err(wrong("the values are longer than 8 MiB"));
        }
        entries.insert(name.to_owned(), Entry { value, uses: uses.take() });
    }
    Ok(entries)
}

/// The variables of an env file with `format: raw`, whose values are taken as they are written.
pub fn parse_raw(text: &str, outer: Lookup<'_>) -> BTreeMap<String, Entry> {
    let entry = |line: &str| {
        let (name, value, uses) = match line.split_once('=') {
            Some((name, value)) => (name, value.to_owned(), Variables::new()),
            None => (line, outer(line)?, [(line.to_owned(), outer(line)?)].into()),
        };
        Some((name.to_owned(), Entry { value: Ok(value), uses }))
    };
    text.lines().map(str::trim_start).filter(|line| !line.starts_with('#')).filter_map(entry).collect()
}

struct Statement<'a> {
    /// Empty for a comment.
    name: &'a str,
    /// With its variables still open; `None` for a name alone.
    value: Option<String>,
    after: &'a str,
}

/// The statement that `text` begins with.
fn statement(text: &str) -> Result<Statement<'_>, &'static str> {
    if text.starts_with('#') {
        return Ok(Statement {
            name: "",
            value: None,
            after: text.split_once('\n').map_or("", |(_, after)| after),
        });
    }
    let text = text.strip_prefix("export").filter(|rest| rest.starts_with([' ', '\t'])).unwrap_or(text);
    let (name, rest) = text.split_at(text.find(['=', ':', '\n']).unwrap_or(text.len()));
    let name = name.trim();
    if !name.chars().all(|letter| letter.is_alphanumeric() || "_.-[]".contains(letter)) {
        return Err("it isn't `NAME=value`");
    }
    let Some(rest) = rest.strip_prefix(['=', ':']) else {
        return Ok(Statement { name, value: None, after: rest });
    };
    let rest = rest.trim_start_matches(|letter: char| letter.is_whitespace() && letter != '\n');
    let Some(quote) = rest.chars().next().filter(|letter| matches!(letter, '"' | '\'')) else {
        let (line, after) = rest.split_once('\n').unwrap_or((rest, ""));
        let value = line.split(" #").next().unwrap_or_default().trim_end();
        return Ok(Statement { name, value: Some(value.to_owned()), after });
    };
    let (mut value, mut letters) = (String::new(), rest[1..].chars());
    loop {
        match letters.next().ok_or("a quotation mark is never closed")? {
            '\\' => match letters.next() {
                Some(letter) if letter == quote => value.push(quote),
                Some(letter) if quote == '"' => value.push_str(&unescaped(letter)),
                other => value.extend(['\\'].into_iter().chain(other)),
            },
            letter if letter == quote => break,
            letter => value.push(letter),
        }
    }
    let value = if quote == '"' { value } else { value.replace('$', "$$") };
    Ok(Statement { name, value: Some(value), after: letters.as_str() })
}

/// What `letter` means after a backslash within double quotes.
fn unescaped(letter: char) -> String {
    match "abfnrtv\\".find(letter) {
        Some(index) => "\x07\x08\x0c\n\r\t\x0b\\"[index..=index].to_owned(),
        None if letter == '$' => "$$".to_owned(),
        None => format!("\\{letter}"),
    }
}

/// `text` with `$NAME`, `${NAME}`, `${NAME:-default}`, `${NAME:+other}` and `${NAME:?error}` filled in. Without the colon, an
/// empty variable counts as set. `$$` is a dollar sign.
///
/// # Errors
/// If a `${…}` has another form, or a variable with `?` isn't set.
pub fn interpolate(text: &str, lookup: Lookup<'_>) -> Result<String, String> {
    filled(text, lookup, 0)
}

fn filled(text: &str, lookup: Lookup<'_>, depth: usize) -> Result<String, String> {
    if depth > DEPTH_MAX {
        return Err(format!("variables are nested more than {DEPTH_MAX} deep"));
    }
    let (mut result, mut rest) = (String::new(), text);
    while let Some((before, after)) = rest.split_once('$') {
        result.push_str(before);
        let length = name_length(after);
        rest = if let Some(inner) = after.strip_prefix('{') {
            let end = closing(inner).ok_or("a `${` is never closed")?;
            result.push_str(&expanded(&inner[..end], lookup, depth)?);
            &inner[end + 1..]
        } else if length == 0 {
            result.push('$');
            after.strip_prefix('$').unwrap_or(after)
        } else {
            result.push_str(&lookup(&after[..length]).unwrap_or_default());
            &after[length..]
        };
        if result.len() > BYTES_MAX.max(text.len()) {
            return Err("a value is longer than 128 KiB".to_owned());
        }
    }
    Ok(result + rest)
}

/// The length of the variable's name that `text` begins with.
fn name_length(text: &str) -> usize {
    if text.starts_with(|letter: char| letter.is_ascii_digit()) {
        return 0;
    }
    text.find(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_').unwrap_or(text.len())
}

/// The place of the `}` that closes a variable, in which others may stand.
fn closing(text: &str) -> Option<usize> {
    let mut depth = 0_usize;
    for (at, letter) in text.char_indices() {
        match letter {
            '{' => depth += 1,
            '}' if depth == 0 => return Some(at),
            '}' => depth -= 1,
            _ => {}
        }
    }
    None
}

fn expanded(inner: &str, lookup: Lookup<'_>, depth: usize) -> Result<String, String> {
    let (name, operator) = inner.split_at(name_length(inner));
    let (value, rest) = match operator.strip_prefix(':') {
        Some(rest) => (lookup(name).filter(|value| !value.is_empty()), rest),
        None => (lookup(name), operator),
    };
    match (rest.chars().next(), value) {
        _ if name.is_empty() => Err("a `${…}` has no name".to_owned()),
        (Some('-'), None) | (Some('+'), Some(_)) => filled(&rest[1..], lookup, depth + 1),
        (Some('?'), None) => Err(format!("the variable `{name}` isn't set: {}", &rest[1..])),
        (Some('-' | '+' | '?'), value) => Ok(value.unwrap_or_default()),
        (None, value) if operator.is_empty() => Ok(value.unwrap_or_default()),
        _ => Err(format!("`${{{name}…}}` has none of the forms `:-`, `:+` and `:?`; `$$` is a dollar sign")),
    }
}
