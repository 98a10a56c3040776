//! The configuration files that have one setting on each line. In all of them, the last of two equal names counts.

use super::super::Config;
use super::{Comments, INCLUDES_MOST, as_in_c, beside, quoted};
use std::collections::BTreeMap;

/// Names and values, in their order.
pub(crate) type Pairs = Vec<(String, String)>;

/// The value of the last of `pairs` with this `name`.
pub(crate) fn last(pairs: &[(String, String)], name: &str) -> Option<String> {
    pairs.iter().rfind(|(own, _)| own == name).map(|(_, value)| value.clone())
}

/// The files that a line of the file with the first path includes; `None` for another line.
type Includes<'a> = &'a dyn Fn(&str, &str) -> Option<Vec<String>>;

/// The lines of the file `path` without their comments, and with those of the files that they include in their place.
pub(in crate::known_products) fn included(
    config: &Config,
    path: &str,
    comments: Comments,
    includes: Includes<'_>,
    depth: usize,
) -> Vec<String> {
    let text = config.read(path).filter(|_| depth <= INCLUDES_MOST).unwrap_or_default();
    let of_line = |line: &str| match includes(path, line) {
        Some(paths) => {
            paths.iter().flat_map(|path| included(config, path, comments, includes, depth + 1)).collect()
        }
        None => vec![line.to_owned()],
    };
    comments.lines(&text).flat_map(of_line).collect()
}

/// The words of a line of Redis. A `#` within it is no comment.
pub(crate) fn redis_words(line: &str) -> Vec<String> {
    let (mut words, mut rest) = (Vec::new(), line.trim_start());
    while !rest.is_empty() {
        let is_end = |sign: char| sign.is_whitespace() || "\"'".contains(sign);
        let (start, end) = rest.split_at(rest.find(is_end).unwrap_or(rest.len()));
        let (inner, after) = match end.chars().next() {
            Some('"') => quoted(end, |sign| Some(as_in_c(sign))),
            Some('\'') => quoted(end, |sign| Some(sign).filter(|sign| *sign == '\'')),
            _ => (String::new(), end),
        };
        words.push(format!("{start}{inner}"));
        rest = after.trim_start();
    }
    words
}

/// The directives of a file of Redis, in small letters, each with its first argument. `path` may have a `*`.
pub(crate) fn redis(config: &Config, path: &str) -> Pairs {
    let pair = |line: &str| match &redis_words(line)[..] {
        [name, argument, ..] => Some((name.to_ascii_lowercase(), argument.clone())),
        _ => None,
    };
    let includes = |_: &str, line: &str| Some(config.files(&[&pair(line).filter(|it| it.0 == "include")?.1]));
    let lines = config
        .files(&[path])
        .into_iter()
        .flat_map(|path| included(config, &path, Comments::REDIS, &includes, 0));
    lines.filter_map(|line| pair(&line)).collect()
}

/// The settings of a `postgresql.conf`, in small letters. The `=` is optional.
pub(crate) fn postgres(config: &Config, path: &str) -> Pairs {
    let pair = |line: &str| {
        let (name, rest) =
            line.split_at(line.find(|sign: char| sign.is_whitespace() || "='".contains(sign))?);
        let rest = rest.trim_start().trim_start_matches('=').trim_start();
        let value = match rest.strip_prefix('\'') {
            Some(inner) => quoted(&format!("'{}", inner.replace("''", "\\'")), |sign| Some(as_in_c(sign))).0,
            None => rest.to_owned(),
        };
        Some((name.to_ascii_lowercase(), value))
    };
    let includes = |file: &str, line: &str| match pair(line)? {
        (name, path) if name == "include" || name == "include_if_exists" => Some(vec![beside(file, &path)]),
        (name, folder) if name == "include_dir" => {
            Some(config.files(&[&format!("{}/*.conf", beside(file, &folder))]))
        }
        _ => None,
    };
    included(config, path, Comments::POSTGRES, &includes, 0).iter().filter_map(|line| pair(line)).collect()
}

/// An option of MySQL, from a file or a flag. In its name, `-` is `_`, and `loose_` means nothing.
pub(crate) fn mysql_option(text: &str) -> (String, String) {
    let (name, value) = text.split_once('=').unwrap_or((text, ""));
    let (name, value) = (name.trim().to_ascii_lowercase().replace('-', "_"), value.trim());
    let inner = ['"', '\''].into_iter().find_map(|quote| value.strip_prefix(quote)?.strip_suffix(quote));
    (name.trim_start_matches("loose_").to_owned(), inner.unwrap_or(value).to_owned())
}

/// The options for the server in a `my.cnf`. Each file has its own groups.
pub(crate) fn mysql(config: &Config, path: &str, depth: usize) -> Pairs {
    const GROUPS: [&str; 6] = ["mysqld", "server", "mariadb", "mariadbd", "client-server", "galera"];
    let text = config.read(path).filter(|_| depth <= INCLUDES_MOST).unwrap_or_default();
    let (mut options, mut is_own) = (Vec::new(), false);
    for line in Comments::MYSQL.lines(&text) {
        let files = match line.split_once(char::is_whitespace) {
            Some(("!include", path)) => Some(vec![path.trim().to_owned()]),
            // The host's package gets only the usual folders.
            Some(("!includedir", folder)) => {
                let files = config.files(&[&format!("{}/*.cnf", folder.trim().trim_end_matches('/'))]);
                Some(files.into_iter().filter(|_| config.image.is_some()).collect())
            }
            _ => None,
        };
        if let Some(files) = files {
            options.extend(files.iter().flat_map(|path| mysql(config, path, depth + 1)));
        } else if let Some((group, _)) = line.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            is_own = GROUPS.iter().any(|own| own.eq_ignore_ascii_case(group.trim()));
        } else if is_own {
            options.push(mysql_option(line));
        }
    }
    options
}

/// The settings of a `pgbouncer.ini`, by section.
pub(crate) fn pgbouncer(config: &Config, path: &str) -> BTreeMap<String, Pairs> {
    let includes = |_: &str, line: &str| Some(vec![line.strip_prefix("%include")?.trim().to_owned()]);
    let (mut sections, mut section) = (BTreeMap::<_, Pairs>::new(), "pgbouncer".to_owned());
    for line in included(config, path, Comments::PGBOUNCER, &includes, 0) {
        if let Some((name, _)) = line.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            name.clone_into(&mut section);
        } else if let Some((name, value)) = line.split_once('=') {
            sections
                .entry(section.clone())
                .or_default()
                .push((name.trim().to_owned(), value.trim().to_owned()));
        }
    }
    sections
}

/// The settings in the `text` of Java's properties. The values keep the escapes that they need to be written again.
pub(crate) fn properties(text: &str) -> BTreeMap<String, String> {
    let (mut settings, mut lines) = (BTreeMap::new(), text.lines().map(str::trim_start));
    while let Some(first) = lines.find(|line| !Comments::PROPERTIES.cut(line).is_empty()) {
        let mut line = first.to_owned();
        while (line.len() - line.trim_end_matches('\\').len()) % 2 == 1 {
            line.pop();
            line += lines.next().unwrap_or_default();
        }
        let is_end = |(at, sign): &(usize, char)| {
            (sign.is_whitespace() || "=:".contains(*sign)) && !line[..*at].ends_with('\\')
        };
        let (name, rest) = line.split_at(line.char_indices().find(is_end).map_or(line.len(), |(at, _)| at));
        let rest = rest.trim_start();
        settings.insert(name.to_owned(), plain(rest.strip_prefix(['=', ':']).unwrap_or(rest).trim()));
    }
    settings
}

/// A property's `value` without the backslashes that change nothing, such as that of `\:`.
fn plain(value: &str) -> String {
    let (mut signs, mut plain) = (value.chars(), String::new());
    while let Some(sign) = signs.next() {
        let next = if sign == '\\' { signs.next() } else { None };
        plain
            .extend(next.is_none_or(|next| "\\nrtfu".contains(next)).then_some(sign).into_iter().chain(next));
    }
    plain
}

/// The `text` of a JAAS configuration without its comments.
pub(crate) fn jaas(text: &str) -> String {
    let (mut plain, mut rest) = (String::new(), text);
    while let Some(sign) = rest.chars().next() {
        let after = match sign {
            '"' => quoted(rest, Some).1,
            _ if rest.starts_with("//") => {
                rest = &rest[rest.find('\n').unwrap_or(rest.len())..];
                continue;
            }
            _ if rest.starts_with("/*") => {
                rest = rest[2..].split_once("*/").unwrap_or_default().1;
                continue;
            }
            _ => &rest[sign.len_utf8()..],
        };
        plain += &rest[..rest.len() - after.len()];
        rest = after;
    }
    plain
}

/// The directives in the `text` of nginx, each as its words.
pub(crate) fn nginx(text: &str) -> Vec<Vec<String>> {
    let (text, is_end) = (Comments::NGINX.removed(text), |sign: char| ";{}".contains(sign));
    let (mut directives, mut words, mut rest) = (Vec::new(), Vec::new(), text.as_str());
    while let Some(sign) = rest.chars().next() {
        let end = rest.find(|sign: char| sign.is_whitespace() || is_end(sign)).unwrap_or(rest.len());
        let (word, after) = match sign {
            '"' | '\'' => quoted(rest, Some),
            _ => (rest[..end].to_owned(), &rest[end.max(sign.len_utf8())..]),
        };
        match is_end(sign) {
            true => directives.push(std::mem::take(&mut words)),
            false => words.push(word),
        }
        rest = after.trim_start();
    }
    directives
}
