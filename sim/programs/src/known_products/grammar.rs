//! The grammars of configuration files, each as its product reads it: comments, quotes, includes, case and repeated settings.

pub(super) mod lines;
#[cfg(test)]
mod tests;

/// Deeper includes are taken for a cycle.
pub(super) const INCLUDES_MOST: usize = 10;

/// How the comments of a kind of file begin.
#[derive(Clone, Copy, Debug)]
pub(super) struct Comments {
    /// The marks that count only as a line's first sign.
    pub(super) of_lines: &'static [&'static str],
    /// Those that also count after a setting, outside quotes.
    pub(super) of_ends: &'static [&'static str],
    /// The signs beside white space after which those count. `None`: after any.
    pub(super) after: Option<&'static str>,
    pub(super) quotes: &'static str,
}

impl Comments {
    /// Those of a shell, and of YAML.
    pub(super) const SHELL: Self = Self { of_lines: &[], of_ends: &["#"], after: Some(";"), quotes: "\"'" };
    pub(super) const NGINX: Self = Self { after: Some("{};"), ..Self::SHELL };
    pub(super) const REDIS: Self = Self { of_lines: &["#"], of_ends: &[], ..Self::SHELL };
    pub(super) const PROPERTIES: Self = Self { of_lines: &["#", "!"], ..Self::REDIS };
    pub(super) const PGBOUNCER: Self = Self { of_lines: &["#", ";"], ..Self::REDIS };
    pub(super) const MYSQL: Self = Self { of_lines: &[";"], after: None, ..Self::SHELL };
    pub(super) const POSTGRES: Self = Self { after: None, quotes: "'", ..Self::SHELL };

    /// `line` up to its comment.
    pub(super) fn cut<'a>(&self, line: &'a str) -> &'a str {
        if self.of_lines.iter().any(|mark| line.trim_start().starts_with(mark)) {
            return "";
        }
        let (mut quote, mut before, mut is_escaped) = (None, ' ', false);
        for (at, sign) in line.char_indices() {
            let may_begin = before.is_whitespace() || self.after.is_none_or(|signs| signs.contains(before));
            match quote {
                _ if is_escaped => {}
                Some(open) if sign == open => quote = None,
                None if may_begin && self.of_ends.iter().any(|mark| line[at..].starts_with(mark)) => {
                    return &line[..at];
                }
                // An apostrophe that nothing closes is part of a word.
                None if self.quotes.contains(sign) && line[at + 1..].contains(sign) => quote = Some(sign),
                _ => {}
            }
            (before, is_escaped) = (sign, sign == '\\' && !is_escaped);
        }
        line
    }

    /// The lines of `text` that say anything, without their comments.
    pub(super) fn lines(self, text: &str) -> impl Iterator<Item = &str> {
        text.lines().map(move |line| self.cut(line).trim()).filter(|line| !line.is_empty())
    }

    /// The same as one text.
    pub(super) fn removed(self, text: &str) -> String {
        Vec::from_iter(self.lines(text)).join("\n")
    }
}

/// `line` up to its comment, in a file of any product.
pub(crate) fn without_comment(line: &str) -> &str {
    Comments::NGINX.cut(line)
}

/// The path that `file` means by `path`, which may be relative to its folder.
pub(super) fn beside(file: &str, path: &str) -> String {
    let folder = std::path::Path::new(file).parent().unwrap_or(std::path::Path::new(""));
    std::path::PathBuf::from_iter(folder.join(path).components()).display().to_string()
}

/// The text between the quotes with which `text` begins, and the rest. A backslash escapes the next sign as `escaped` says.
pub(super) fn quoted(text: &str, escaped: impl Fn(char) -> Option<char>) -> (String, &str) {
    let (mut signs, mut inner) = (text.chars(), String::new());
    let quote = signs.next();
    while let Some(sign) = signs.next().filter(|sign| Some(*sign) != quote) {
        let meant = signs.clone().next().filter(|_| sign == '\\').and_then(&escaped);
        let digits = signs.as_str().get(1..3).filter(|_| meant == Some('x'));
        match digits.and_then(|digits| u8::from_str_radix(digits, 16).ok()) {
            Some(byte) => inner.extend(signs.nth(2).map(|_| char::from(byte))),
            None => inner.push(meant.inspect(|_| _ = signs.next()).unwrap_or(sign)),
        }
    }
    (inner, signs.as_str())
}

/// What `sign` means after a backslash in C.
pub(super) fn as_in_c(sign: char) -> char {
    match sign {
        'n' => '\n',
        'r' => '\r',
        't' => '\t',
        other => other,
    }
}
