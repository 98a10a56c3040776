//! Finds configuration files, and the settings in them, by their shape. That serves for JSON, YAML, TOML, INI, properties, and
//! lines or blocks of directives.

use super::{Found, span_in, unquoted};
use crate::known_products::{Config, without_comment};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// A larger file is data.
const BYTES_MAX: u64 = 64 << 10;
/// A folder with more files is no folder of configuration.
const FILES_MAX: usize = 32;
/// How far below a mounted folder files are searched.
const DEPTH_MAX: usize = 2;

fn read(path: &Path) -> Option<String> {
    path.metadata().ok().filter(|it| it.is_file() && it.len() <= BYTES_MAX)?;
    std::fs::read_to_string(path).ok().filter(|text| !text.contains('\0'))
}

fn within(folder: &Path, depth: usize) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let seen = entries.filter(|entry| !entry.file_name().as_encoded_bytes().starts_with(b"."));
    let below =
        |path: PathBuf| if depth > 1 && path.is_dir() { within(&path, depth - 1) } else { vec![path] };
    seen.flat_map(|entry| below(entry.path())).collect()
}

fn lines(text: &str) -> impl Iterator<Item = &str> {
    let all = text.lines().map(|line| without_comment(line).trim());
    all.filter(|line| !line.is_empty() && !line.starts_with(';') && !line.starts_with("//"))
}

/// Whether it is a script, has calls as source code and SQL do, or is markup, or a key or certificate.
fn is_code(path: &str, text: &str) -> bool {
    let calls = lines(text).filter(|line| line.contains('(') || line.starts_with('<')).count();
    path.ends_with(".sh")
        || text.starts_with("#!")
        || text.contains("-----BEGIN")
        || 5 * calls > lines(text).count()
}

/// The configuration files that a program with `config` and the key `files` is given, by their paths there.
pub(super) fn mounted(config: &Config, files: &str) -> BTreeMap<String, String> {
    let copied = (!files.is_empty()).then(|| Path::new(files)).map(|source| {
        let name = source.file_name().filter(|_| source.is_file()).unwrap_or_default();
        (source.to_owned(), format!("/{}", name.display()))
    });
    let mut all = BTreeMap::new();
    for (source, target) in copied.iter().chain(&config.volumes) {
        if !source.is_dir() {
            all.extend(read(source).map(|text| (target.clone(), text)));
            continue;
        }
        let paths = within(source, DEPTH_MAX);
        let is_named = |path: &Path| {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            config.command.iter().chain(config.environment.values()).any(|word| word.ends_with(&*name))
        };
        let file = |path: &PathBuf| {
            let inner = Path::new(target).join(path.strip_prefix(source).ok()?);
            Some((inner.display().to_string(), read(path)?))
        };
        let is_small = paths.len() <= FILES_MAX;
        let own = Vec::from_iter(paths.iter().filter(|path| is_small || is_named(path)).filter_map(file));
        // Beside code lie manuals and lists of packages.
        let has_code = own.iter().any(|(path, text)| is_code(path, text) && !text.contains("-----BEGIN"));
        all.extend(own.into_iter().filter(|(path, _)| !has_code || is_named(Path::new(path))));
    }
    all.extend(config.texts.clone());
    all.retain(|path, text| !is_code(path, text));
    all
}

/// The statements of `line`, each with whether it opens a block or a list.
fn statements(line: &str) -> Vec<(&str, bool)> {
    let (mut all, mut start, mut quote, mut is_variable) = (Vec::new(), 0, None, false);
    for (at, sign) in line.char_indices() {
        let (before, rest) = (&line[..at], &line[at + sign.len_utf8()..]);
        match sign {
            _ if quote.is_some() => quote = quote.filter(|open| *open != sign),
            '"' | '\'' if rest.contains(sign) => quote = Some(sign),
            '{' if before.ends_with('$') || rest.starts_with("node}") || rest.starts_with("number}") => {
                is_variable = true;
            }
            '}' if is_variable => is_variable = false,
            // A list such as `a:1,b:2` is one value.
            ',' if !rest.is_empty() && !rest.starts_with([' ', '"']) => {}
            ';' | '{' | '}' | ',' => {
                all.push((line[start..at].trim(), sign == '{'));
                start = at + 1;
            }
            _ => {}
        }
    }
    all.push((line[start..].trim(), false));
    all
}

/// The name with which `statement` begins, and its value. An item of a list has no name.
fn split(statement: &str) -> (Option<&str>, &str) {
    let is_of_name = |sign: char| sign.is_alphanumeric() || "_-.".contains(sign);
    let inner = statement.trim_start_matches('"');
    let (name, rest) = inner.split_at(inner.find(|sign| !is_of_name(sign)).unwrap_or(inner.len()));
    let is_quoted = inner.len() < statement.len();
    let after = if is_quoted { rest.strip_prefix('"').map(str::trim_start) } else { Some(rest) };
    let value = after.and_then(|after| match after.trim_start().strip_prefix(['=', ':']) {
        // Not so in `db:5432` and `http://db`.
        Some(value) if is_quoted || !after.starts_with(':') || value.is_empty() || value.starts_with(' ') => {
            Some(value)
        }
        None if !is_quoted && after.starts_with([' ', '\t']) => Some(after),
        _ => None,
    });
    match value.filter(|_| name.starts_with(|sign: char| sign.is_alphabetic() || sign == '_')) {
        Some(value) => (Some(name), value.trim()),
        None => (None, statement),
    }
}

/// The settings in the configuration file `text`.
pub(super) fn settings(text: &str) -> Vec<Found> {
    let whole = text.trim();
    // Such as a password, or an address.
    if !whole.is_empty()
        && !whole.contains([' ', '\n', '{'])
        && split(whole.trim_end_matches('=')).0.is_none()
    {
        return vec![(String::new(), span_in(text, whole))];
    }
    let (mut all, mut list) = (Vec::new(), None);
    for (statement, is_heading) in lines(text).flat_map(statements) {
        let item = statement.strip_prefix("- ").unwrap_or(statement).trim_start();
        if item.is_empty() || is_heading || item.starts_with('[') && !item.contains(['"', ':']) {
            continue;
        }
        let (name, value) = split(item);
        let inner = if value.starts_with('[') && !value.contains("]:") || name.is_none() {
            value.trim_matches(['[', ']', ' '])
        } else {
            value
        };
        let is_open = value.is_empty() || value.starts_with('[');
        list = if name.is_some() { name.filter(|_| is_open) } else { list };
        if let Some(name) = name.or(list).filter(|_| !inner.is_empty()) {
            all.push((name.to_owned(), span_in(text, unquoted(inner))));
        }
    }
    all
}
